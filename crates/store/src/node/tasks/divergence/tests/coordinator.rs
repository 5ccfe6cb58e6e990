//! Tests which range of a pass the leader proposes next.

use tokio::time::Instant;

use crate::health::verification::PassReport;
use crate::member::NodeId;
use crate::node::tasks::divergence::coordinator::{Participant, PassAction, PassCoordinator, STALL_TIMEOUT};

/// Returns the report of a node that has seen entry 30, and has finished the range at `finished_index`.
fn make_report(finished_index: u64) -> PassReport {
    PassReport {
        pass_index: 10,
        finished_index,
        wants_range: true,
        entry_index: 30,
        ..PassReport::default()
    }
}

/// Describes the decision for a voter and another node.
fn decide(coordinator: &mut PassCoordinator, reports: [&PassReport; 2], is_voter: bool, now: Instant) -> String {
    let nodes = [0, 1].map(|id| Participant {
        id: NodeId(id as u64),
        is_voter: is_voter || id == 0,
        opened_at_index: 0,
        report: reports[id],
    });
    match coordinator.decide(&nodes, 1, now) {
        PassAction::Propose(entry) => format!("after {}", entry.previous_index),
        action => format!("{action:?}"),
    }
}

#[test]
fn pass_continues_from_the_slowest_node() {
    let given_up = PassReport {
        wants_range: false,
        ..make_report(20)
    };
    let complete = PassReport {
        is_complete: true,
        wants_range: false,
        ..make_report(30)
    };
    let earlier_pass = PassReport {
        pass_index: 5,
        ..make_report(5)
    };
    for (reports, is_voter, expected) in [
        ([&make_report(30), &make_report(30)], true, "after 30"),
        ([&make_report(30), &make_report(10)], false, "after 10"),
        ([&make_report(30), &given_up], true, "after 30"),
        ([&make_report(30), &earlier_pass], true, "after 30"),
        ([&complete, &make_report(20)], true, "after 20"),
        ([&complete, &make_report(20)], false, "Idle"),
        ([&complete, &complete], true, "Idle"),
    ] {
        let action = decide(&mut PassCoordinator::default(), reports, is_voter, Instant::now());
        assert_eq!(action, expected, "{reports:?}");
    }
}

#[test]
fn leader_waits_only_for_nodes_that_make_progress() {
    let mut coordinator = PassCoordinator::default();
    let mut now = Instant::now();
    for (entry_index, reads, expected) in [
        (20, None, "Wait"),
        (20, None, "after 30"),
        (30, Some(1), "Wait"),
        (30, Some(2), "Wait"),
        (30, Some(3), "Wait"),
        (30, Some(3), "after 30"),
    ] {
        let slow = PassReport {
            entry_index,
            reads,
            ..make_report(20)
        };
        assert_eq!(decide(&mut coordinator, [&make_report(30), &slow], true, now), expected);
        now += STALL_TIMEOUT;
    }
}
