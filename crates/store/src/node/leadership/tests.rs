//! Tests for choosing the successor of a leader.

use super::*;

fn healthy_voter(name: &str, priority: i64) -> Voter {
    Voter {
        peer: Peer {
            id: NodeId(1),
            name: name.to_owned(),
            address: String::new(),
        },
        fitness: Fitness {
            priority,
            is_healthy: true,
            healthy_for_ms: 60_000,
            has_disk_headroom: true,
            ..Fitness::default()
        },
        is_reachable: true,
        is_quarantined: false,
        is_blocked: false,
        is_known_intact: true,
        has_committed_entries: true,
    }
}

/// Returns the successor of a leader with priority 0, given a healthy voter `b` with priority -1, and a voter `c` with
/// priority 5 that `change` has modified.
fn successor(problem: Option<Problem>, change: impl Fn(&mut Voter)) -> Option<String> {
    let mut voters = [healthy_voter("b", -1), healthy_voter("c", 5)];
    change(&mut voters[1]);
    choose_successor(problem, 0, &voters).map(|voter| voter.peer.name.clone())
}

#[test]
fn priority_counts_only_after_a_healthy_minute() {
    assert_eq!(successor(None, |_| {}).as_deref(), Some("c"));
    assert_eq!(successor(None, |c| c.fitness.healthy_for_ms = 59_000), None);
    assert_eq!(successor(None, |c| c.fitness.priority = 0), None);
    assert_eq!(successor(None, |c| c.is_reachable = false), None);
}

#[test]
fn health_outranks_priority() {
    let full = Some(Problem::DiskFull);
    assert_eq!(successor(full, |c| c.fitness.healthy_for_ms = 0).as_deref(), Some("c"));
    assert_eq!(successor(full, |c| c.fitness.is_healthy = false).as_deref(), Some("b"));
    assert_eq!(
        successor(full, |c| c.has_committed_entries = false).as_deref(),
        Some("b")
    );
    assert_eq!(
        successor(full, |c| c.fitness.has_disk_headroom = false).as_deref(),
        Some("b")
    );
}

#[test]
fn quarantined_leader_prefers_an_intact_copy() {
    let quarantined = Some(Problem::Quarantined);
    assert_eq!(
        successor(quarantined, |c| c.is_known_intact = false).as_deref(),
        Some("b")
    );
    assert_eq!(successor(None, |c| c.is_known_intact = false).as_deref(), Some("c"));
}

#[test]
fn only_a_leader_that_cannot_apply_gives_way_to_an_unhealthy_voter() {
    let mut voter = healthy_voter("b", 0);
    voter.fitness.is_healthy = false;
    let voters = [voter];
    for (problem, gives_way) in [
        (Problem::Quarantined, true),
        (Problem::Blocked, true),
        (Problem::DiskStalled, false),
        (Problem::ApplyPaused, false),
        (Problem::DiskFull, false),
        (Problem::ReplicationStalled, false),
    ] {
        assert_eq!(
            choose_successor(Some(problem), 0, &voters).is_some(),
            gives_way,
            "{problem:?}"
        );
    }
}
