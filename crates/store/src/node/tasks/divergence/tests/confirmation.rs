//! Tests what confirms or condemns an unconfirmed database.

use crate::health::condition::Condition;
use crate::health::report::HealthReport;
use crate::health::state_hash::{CORRUPT, HashKind, INTACT, StateHash};
use crate::member::NodeId;
use crate::node::tasks::divergence::confirmation::{Verdict, VoterReports, judge_content};

const ME: NodeId = NodeId(1);
const INDEX: u64 = 100;

/// Returns the report of a confirmed node whose verification has found `content`, with the result `check`.
fn verified(content: u64, check: u64) -> HealthReport {
    let hashes = [
        (HashKind::Content, content),
        (HashKind::InternalState, 1),
        (HashKind::IntegrityCheck, check),
    ];
    let hashes = hashes.map(|(kind, hash)| StateHash {
        kind,
        index: INDEX,
        hash,
    });
    HealthReport::new(&Condition::healthy(INDEX), hashes.into(), String::new())
}

fn unconfirmed(content: u64) -> HealthReport {
    let condition = Condition {
        is_confirmed: false,
        ..Condition::healthy(INDEX)
    };
    HealthReport::new(&condition, verified(content, INTACT).hashes(), String::new())
}

/// Numbers the voters from 1.
fn number_voters<'r>(reports: &[Option<&'r HealthReport>]) -> VoterReports<'r> {
    (1..).map(NodeId).zip(reports.iter().copied()).collect()
}

/// Evaluates an unconfirmed voter with the content 7.
fn judge(others: &[Option<&HealthReport>]) -> Verdict {
    let own = unconfirmed(7);
    judge_content(ME, &own, &number_voters(&[&[Some(&own)], others].concat()))
}

#[test]
fn sole_voter_is_confirmed_immediately() {
    assert_eq!(judge(&[]), Verdict::Confirmed);
}

#[test]
fn one_confirmed_and_intact_voter_decides() {
    assert_eq!(judge(&[None, Some(&verified(7, INTACT))]), Verdict::Confirmed);
    let differs = Verdict::Differs {
        point: (HashKind::Content, INDEX),
        voter: NodeId(3),
    };
    assert_eq!(judge(&[Some(&unconfirmed(7)), Some(&verified(8, INTACT))]), differs);
}

#[test]
fn corrupt_voter_decides_nothing() {
    for content in [7, 8] {
        assert_eq!(judge(&[None, Some(&verified(content, CORRUPT))]), Verdict::Undecided);
    }
}

#[test]
fn unconfirmed_voters_confirm_each_other_only_if_all_voters_match() {
    let (same, other) = (unconfirmed(7), unconfirmed(8));
    assert_eq!(judge(&[Some(&same), Some(&same)]), Verdict::Confirmed);
    assert_eq!(judge(&[Some(&same), None]), Verdict::Undecided);
    assert_eq!(judge(&[Some(&same), Some(&other)]), Verdict::Undecided);
}
