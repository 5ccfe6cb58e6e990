//! Tests the number of log entries that are predicted for a request.

use super::{EntryPlanner, PlannedEntries};
use crate::session::SessionState;
use crate::transaction::TransactionToken;

/// Plans `script`, in which `?` marks a conditional statement.
fn plan(state: &SessionState, script: &str) -> PlannedEntries {
    let mut planner = EntryPlanner::new(state);
    for statement in script.split("; ") {
        match statement.strip_prefix('?') {
            Some(statement) => planner.add_conditional(&sql_syntax::classify(statement)),
            None => planner.add(&sql_syntax::classify(statement)),
        }
    }
    planner.finish()
}

#[test]
fn request_outside_a_transaction() {
    for (script, expected) in [
        ("SELECT 1; PRAGMA foreign_keys=on; COMMIT", PlannedEntries::None),
        ("BEGIN; SELECT 1; COMMIT", PlannedEntries::None),
        ("BEGIN; INSERT; ?INSERT", PlannedEntries::None),
        ("BEGIN; SAVEPOINT a; INSERT; RELEASE a; INSERT", PlannedEntries::None),
        ("SELECT 1; ?INSERT; BEGIN; SELECT 1; COMMIT", PlannedEntries::Write),
        ("BEGIN; ?INSERT; ?INSERT; ?COMMIT; ?ROLLBACK", PlannedEntries::Commit),
        ("SAVEPOINT a; INSERT; INSERT; RELEASE a", PlannedEntries::Commit),
        ("INSERT; ?INSERT", PlannedEntries::Several),
        ("?BEGIN; INSERT; INSERT", PlannedEntries::Several),
        ("BEGIN; INSERT; ?ROLLBACK; INSERT", PlannedEntries::Several),
        ("BEGIN; INSERT; COMMIT; BEGIN; INSERT; COMMIT", PlannedEntries::Several),
    ] {
        assert_eq!(plan(&SessionState::new_connection(), script), expected, "{script}");
    }
}

#[test]
fn request_in_an_open_transaction() {
    let mut state = SessionState::new_connection();
    state.set_transaction(Some(TransactionToken::default()));
    for (script, expected) in [
        ("INSERT; INSERT; ROLLBACK", PlannedEntries::None),
        ("INSERT; INSERT; COMMIT", PlannedEntries::CommitOfOpenTransaction),
        ("COMMIT; BEGIN; INSERT", PlannedEntries::CommitOfOpenTransaction),
        ("ROLLBACK; BEGIN; INSERT; COMMIT", PlannedEntries::Commit),
        ("ROLLBACK; INSERT", PlannedEntries::Write),
        ("COMMIT; INSERT", PlannedEntries::Several),
    ] {
        assert_eq!(plan(&state, script), expected, "{script}");
    }
}
