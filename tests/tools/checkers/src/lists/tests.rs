//! Tests the list checker on known valid and invalid histories.

use super::{ListStep, ListTransaction, ObservedOutcome, check};
use crate::identifiers::WriteId;

fn append(list: u64, value: i64) -> ListStep {
    ListStep::Append { list, value }
}

fn read(list: u64, seen: &[i64]) -> ListStep {
    ListStep::Read {
        list,
        seen: Some(seen.to_vec()),
    }
}

fn make_transaction(sequence: u64, begin: u64, end: u64, steps: Vec<ListStep>) -> ListTransaction {
    ListTransaction {
        id: WriteId { client: 1, sequence },
        steps,
        begin,
        end,
        outcome: ObservedOutcome::Committed,
    }
}

fn with_outcome(outcome: ObservedOutcome, transaction: ListTransaction) -> ListTransaction {
    ListTransaction { outcome, ..transaction }
}

fn run_checker(transactions: &[ListTransaction]) -> String {
    check(transactions, true).join("\n")
}

#[test]
fn serial_transactions_are_valid() {
    let history = [
        make_transaction(1, 1, 2, vec![append(1, 10), append(2, 11)]),
        make_transaction(2, 3, 4, vec![read(1, &[10]), append(1, 12), read(1, &[10, 12])]),
        make_transaction(3, 5, 6, vec![read(2, &[11]), read(1, &[10, 12])]),
    ];
    assert_eq!(run_checker(&history), "");
}

#[test]
fn concurrent_transactions_may_commit_in_either_order() {
    for seen in [&[10, 11][..], &[11, 10]] {
        let history = [
            make_transaction(1, 1, 9, vec![append(1, 10)]),
            make_transaction(2, 2, 8, vec![append(1, 11)]),
            make_transaction(3, 10, 11, vec![read(1, seen)]),
        ];
        assert_eq!(run_checker(&history), "");
    }
}

#[test]
fn transaction_with_unknown_outcome_may_commit_late_or_never() {
    let unknown = with_outcome(
        ObservedOutcome::Unknown,
        make_transaction(1, 1, 2, vec![append(1, 10), append(2, 11)]),
    );
    let before = make_transaction(2, 3, 4, vec![read(1, &[]), read(2, &[])]);
    let after = make_transaction(3, 5, 6, vec![read(1, &[10]), read(2, &[11])]);
    let never = make_transaction(4, 7, 8, vec![read(1, &[]), read(2, &[])]);
    assert_eq!(run_checker(&[unknown.clone(), before.clone(), after]), "");
    assert_eq!(run_checker(&[unknown, before, never]), "");
}

#[test]
fn detects_partially_applied_transaction() {
    let unknown = with_outcome(
        ObservedOutcome::Unknown,
        make_transaction(1, 1, 2, vec![append(1, 10), append(2, 11)]),
    );
    let half = make_transaction(2, 3, 4, vec![read(1, &[10]), read(2, &[])]);
    let whole = make_transaction(3, 5, 6, vec![read(2, &[11])]);
    let violations = run_checker(&[unknown, half, whole]);
    assert!(violations.contains("not strictly serializable"), "{violations}");
}

#[test]
fn detects_intermediate_read() {
    let history = [
        make_transaction(1, 1, 9, vec![append(1, 10), append(1, 11)]),
        make_transaction(2, 2, 8, vec![read(1, &[10])]),
        make_transaction(3, 10, 12, vec![read(1, &[10, 11])]),
    ];
    assert!(
        run_checker(&history).contains("not strictly serializable"),
        "{}",
        run_checker(&history)
    );
}

#[test]
fn detects_write_skew() {
    let history = [
        make_transaction(1, 1, 9, vec![read(2, &[]), append(1, 10)]),
        make_transaction(2, 2, 8, vec![read(1, &[]), append(2, 11)]),
        make_transaction(3, 10, 11, vec![read(1, &[10]), read(2, &[11])]),
    ];
    assert!(run_checker(&history).contains("Rw"), "{}", run_checker(&history));
}

#[test]
fn detects_stale_read() {
    let history = [
        make_transaction(1, 1, 2, vec![append(1, 10)]),
        make_transaction(2, 3, 4, vec![read(1, &[])]),
        make_transaction(3, 5, 6, vec![read(1, &[10])]),
    ];
    assert!(run_checker(&history).contains("Time"), "{}", run_checker(&history));
}

#[test]
fn read_may_miss_concurrent_append() {
    let history = [
        make_transaction(1, 1, 5, vec![append(1, 10)]),
        make_transaction(2, 3, 4, vec![read(1, &[])]),
        make_transaction(3, 6, 7, vec![read(1, &[10])]),
    ];
    assert_eq!(run_checker(&history), "");
}

#[test]
fn detects_incompatible_list_orders() {
    let history = [
        make_transaction(1, 1, 2, vec![append(1, 10)]),
        make_transaction(2, 1, 2, vec![append(1, 11)]),
        make_transaction(3, 3, 4, vec![read(1, &[10])]),
        make_transaction(4, 5, 6, vec![read(1, &[11, 10])]),
    ];
    assert!(
        run_checker(&history).contains("not a prefix"),
        "{}",
        run_checker(&history)
    );
}

#[test]
fn detects_lost_append_only_with_final_reads() {
    let history = [
        make_transaction(1, 1, 2, vec![append(1, 10)]),
        make_transaction(2, 1, 4, vec![read(1, &[])]),
    ];
    assert!(run_checker(&history).contains("lost 10"), "{}", run_checker(&history));
    assert_eq!(check(&history, false), Vec::<String>::new());
}

#[test]
fn detects_duplicate_unsent_and_rejected_values() {
    let sent = make_transaction(1, 1, 2, vec![append(1, 10)]);
    let twice = make_transaction(2, 3, 4, vec![read(1, &[10, 10])]);
    assert!(run_checker(&[sent.clone(), twice]).contains("twice"));
    let unsent = make_transaction(2, 3, 4, vec![read(1, &[10, 99])]);
    assert!(run_checker(&[sent.clone(), unsent]).contains("no client appended"));
    let seen = make_transaction(2, 3, 4, vec![read(1, &[10])]);
    assert!(run_checker(&[with_outcome(ObservedOutcome::Rejected, sent), seen]).contains("was rejected"));
}

#[test]
fn detects_transaction_that_misses_its_own_append() {
    let history = [make_transaction(1, 1, 2, vec![append(1, 10), read(1, &[])])];
    assert!(run_checker(&history).contains("itself"), "{}", run_checker(&history));
}

#[test]
fn long_valid_history_has_no_violations() {
    let mut history = Vec::new();
    let mut seen = Vec::new();
    for number in 0..4000_u64 {
        let list = 1 + number / 100;
        let value = number.cast_signed();
        if number % 100 == 0 {
            seen.clear();
        }
        seen.push(value);
        let steps = vec![append(list, value), read(list, &seen)];
        history.push(make_transaction(number + 1, number * 3, number * 3 + 4, steps));
    }
    assert_eq!(run_checker(&history), "");
}

#[test]
fn aborted_transaction_may_read_stale_data_but_not_a_lost_append() {
    let check_read = |seen: &[i64]| {
        let aborted = make_transaction(4, 7, 8, vec![append(1, 13), read(1, seen)]);
        run_checker(&[
            make_transaction(1, 1, 2, vec![append(1, 10)]),
            make_transaction(2, 3, 4, vec![append(1, 11)]),
            with_outcome(ObservedOutcome::Unknown, make_transaction(3, 5, 6, vec![append(1, 12)])),
            with_outcome(ObservedOutcome::Rejected, aborted),
            make_transaction(5, 9, 10, vec![read(1, &[10, 11])]),
        ])
    };
    assert_eq!(check_read(&[10, 13]), "");
    assert!(check_read(&[10, 11, 12, 13]).contains("did not commit, but saw list 1 as [10, 11, 12]"));
}
