//! Tests for a follower that restarts with fewer entries than it acknowledged, and for a log that changes during the
//! check.

use std::cell::Cell;

use openraft::impls::leader_id_std::LeaderId;
use protocol::Position;
use raft_log::LogStatus;

use crate::raft::log::check::{AckedIndexes, LogConsistencyCheck, LogView, StartupLogExtent};
use crate::raft::proposal::{AppendRequest, Vote, log_id};

/// Term of the leader that replaces an entry.
const NEW_LEADER_TERM: u64 = 3;

/// Index of the entry that is replaced.
const REPLACED_INDEX: u64 = 5;

/// A log that changes during the check. Between the second and third call to its methods, an uncommitted entry is
/// replaced and the replacement is committed.
#[derive(Default)]
struct ChangingLog {
    calls: Cell<u64>,
}

impl ChangingLog {
    fn count_call_and_check_replaced(&self) -> bool {
        self.calls.replace(self.calls.get() + 1) >= 2
    }
}

impl LogView for ChangingLog {
    fn status(&self) -> LogStatus {
        let index = if self.count_call_and_check_replaced() {
            REPLACED_INDEX
        } else {
            REPLACED_INDEX - 1
        };
        LogStatus {
            committed: Some(Position {
                term: NEW_LEADER_TERM,
                index,
            }),
            ..LogStatus::default()
        }
    }

    fn position_at(&self, index: u64) -> Option<Position> {
        let term = if self.count_call_and_check_replaced() {
            NEW_LEADER_TERM
        } else {
            NEW_LEADER_TERM - 1
        };
        Some(Position { term, index })
    }
}

/// A log that ends with an uncommitted entry, which the new leader does not have.
struct StaleLog;

impl LogView for StaleLog {
    fn status(&self) -> LogStatus {
        LogStatus {
            last: self.position_at(REPLACED_INDEX),
            ..LogStatus::default()
        }
    }

    fn position_at(&self, index: u64) -> Option<Position> {
        let term = NEW_LEADER_TERM - 1;
        (index <= REPLACED_INDEX).then_some(Position { term, index })
    }
}

/// Returns a request that shows that the new leader has its own entry at [`REPLACED_INDEX`].
fn make_replacing_request() -> AppendRequest {
    let leader_id = LeaderId {
        term: NEW_LEADER_TERM,
        voted_for: 1,
    };
    AppendRequest {
        vote: Vote {
            leader_id,
            committed: true,
        },
        prev_log_id: Some(log_id(Position {
            term: NEW_LEADER_TERM,
            index: REPLACED_INDEX,
        })),
        entries: Vec::new(),
        leader_commit: None,
    }
}

#[test]
fn stale_entry_below_a_snapshot_that_is_being_installed_is_not_reported_as_lost() {
    let log_check = LogConsistencyCheck::new(StaleLog).expect("a log without a vote");
    let request = make_replacing_request();
    assert_eq!(log_check.check(&request, 0, REPLACED_INDEX + 100), Ok(()));
    assert!(
        log_check.check(&request, 0, REPLACED_INDEX).is_err(),
        "the entry itself was applied"
    );
}

#[test]
fn entry_replaced_during_the_check_is_not_reported_as_lost() {
    let log_check = LogConsistencyCheck::new(ChangingLog::default()).expect("a log without a vote");
    let request = make_replacing_request();
    assert_eq!(log_check.check(&request, 0, REPLACED_INDEX - 1), Ok(()));
}

#[test]
fn lost_acknowledged_entries_are_detected_on_the_first_request() {
    assert!(StartupLogExtent::new(4, 10).check(4, 11).is_err());
    assert!(StartupLogExtent::new(4, 10).check(4, 10).is_ok());
    // This log has lost the vote for term 4, which must have been durable before any entry was acknowledged in that
    // term.
    assert!(StartupLogExtent::new(3, 10).check(4, 5).is_err());
    // The check passes for a new leader that has not received any acknowledgments yet.
    assert!(StartupLogExtent::new(3, 10).check(4, 0).is_ok());
}

#[test]
fn acks_from_earlier_terms_or_this_process_are_not_checked() {
    let extent = StartupLogExtent::new(4, 10);
    assert!(
        extent.check(3, 50).is_ok(),
        "that leader's entries may have been truncated"
    );
    assert!(extent.check(4, 10).is_ok());
    assert!(extent.check(4, 20).is_ok(), "acknowledged by this process");
    let fresh = StartupLogExtent::new(4, 10);
    assert!(fresh.check(3, 50).is_ok());
    assert!(
        fresh.check(4, 11).is_err(),
        "a stale leader's request does not complete the check"
    );
}

#[test]
fn acknowledgments_are_tracked_per_term() {
    let acknowledged = AckedIndexes::default();
    acknowledged.record(7, 2, 90);
    acknowledged.record(7, 2, 80);
    assert_eq!(acknowledged.acked_index(7, 2), 90);
    assert_eq!((acknowledged.acked_index(7, 3), acknowledged.acked_index(8, 2)), (0, 0));
    acknowledged.record(7, 3, 5);
    assert_eq!((acknowledged.acked_index(7, 3), acknowledged.acked_index(7, 2)), (5, 0));
}
