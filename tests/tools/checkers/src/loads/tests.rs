//! Tests the load checker on known valid and invalid histories.

use super::{RecordedLoad, check};
use crate::lists::ObservedOutcome;

fn count_violations(outcome: ObservedOutcome, loaded: &[(u64, u64)]) -> usize {
    let load = RecordedLoad {
        number: 7,
        rows: 2,
        outcome,
    };
    check(&[load], "n1", loaded).len()
}

#[test]
fn complete_or_absent_load_is_valid() {
    let whole = [(7, 1), (7, 0)];
    assert_eq!(count_violations(ObservedOutcome::Committed, &whole), 0);
    assert_eq!(count_violations(ObservedOutcome::Unknown, &whole), 0);
    assert_eq!(count_violations(ObservedOutcome::Unknown, &[]), 0);
    assert_eq!(count_violations(ObservedOutcome::Rejected, &[]), 0);
}

#[test]
fn detects_partial_lost_and_duplicated_loads() {
    assert_eq!(count_violations(ObservedOutcome::Committed, &[]), 1);
    assert_eq!(count_violations(ObservedOutcome::Committed, &[(7, 0)]), 1);
    assert_eq!(count_violations(ObservedOutcome::Unknown, &[(7, 1)]), 1);
    assert_eq!(
        count_violations(ObservedOutcome::Committed, &[(7, 0), (7, 1), (7, 1)]),
        1
    );
    assert_eq!(count_violations(ObservedOutcome::Rejected, &[(7, 0), (7, 1)]), 1);
}

#[test]
fn detects_rows_that_no_client_sent() {
    assert_eq!(
        count_violations(ObservedOutcome::Committed, &[(7, 0), (7, 1), (8, 0)]),
        1
    );
}
