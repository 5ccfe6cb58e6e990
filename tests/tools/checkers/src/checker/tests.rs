//! Tests the checker on known valid and invalid histories.

use std::collections::BTreeMap;

use super::check_history;
use crate::history::{Effect, FinalState, HashSample, Outcome, RecordedHistory, RecordedRead, RecordedWrite};
use crate::identifiers::WriteId;

const ACKNOWLEDGED: Outcome = Outcome::Acknowledged { index: 5, value: None };

fn write_id(sequence: u64) -> WriteId {
    WriteId { client: 1, sequence }
}

fn make_write(sequence: u64, outcome: Outcome) -> RecordedWrite {
    let begin = sequence * 10;
    RecordedWrite {
        id: write_id(sequence),
        effect: Effect::Row,
        begin,
        end: begin + 5,
        outcome,
    }
}

fn make_increment(sequence: u64, value: i64) -> RecordedWrite {
    let outcome = Outcome::Acknowledged {
        index: sequence,
        value: Some(value),
    };
    RecordedWrite {
        effect: Effect::Increment { counter: 7 },
        ..make_write(sequence, outcome)
    }
}

fn make_history(writes: Vec<RecordedWrite>) -> RecordedHistory {
    RecordedHistory {
        writes,
        ..RecordedHistory::default()
    }
}

fn make_final_state(rows: Vec<(WriteId, Effect)>) -> FinalState {
    let counted = i64::try_from(rows.len()).unwrap();
    FinalState {
        node: "n1".to_owned(),
        rows,
        trigger_row_count: counted,
        ..FinalState::default()
    }
}

fn make_read(begin: u64, rows: Vec<u64>, counters: &[(u64, i64)]) -> RecordedRead {
    RecordedRead {
        node: "n2".to_owned(),
        is_linearizable: true,
        client: 1,
        begin,
        end: begin + 5,
        rows,
        counters: counters.iter().copied().collect(),
        balance_sum: 4000,
    }
}

fn run_checker(history: &RecordedHistory, states: &[FinalState]) -> String {
    check_history(history, states).join("\n")
}

#[test]
fn writes_with_unknown_outcome_may_be_present_or_absent() {
    let writes = vec![
        make_write(1, ACKNOWLEDGED),
        make_write(2, Outcome::Unknown),
        make_write(3, Outcome::Unknown),
        make_write(4, Outcome::Rejected),
    ];
    let state = make_final_state(vec![(write_id(1), Effect::Row), (write_id(2), Effect::Row)]);
    assert_eq!(run_checker(&make_history(writes), &[state]), "");
}

#[test]
fn detects_lost_write() {
    let violations = run_checker(
        &make_history(vec![make_write(1, ACKNOWLEDGED)]),
        &[make_final_state(vec![])],
    );
    assert_eq!(violations, "n1 lost write 1-1, acknowledged at index 5");
}

#[test]
fn detects_duplicated_write() {
    let rows = vec![(write_id(1), Effect::Row), (write_id(1), Effect::Row)];
    assert_eq!(
        run_checker(
            &make_history(vec![make_write(1, ACKNOWLEDGED)]),
            &[make_final_state(rows)]
        ),
        "n1 has write 1-1 2 times"
    );
}

#[test]
fn detects_rejected_write_that_was_applied() {
    let violations = run_checker(
        &make_history(vec![make_write(1, Outcome::Rejected)]),
        &[make_final_state(vec![(write_id(1), Effect::Row)])],
    );
    assert_eq!(violations, "n1 has write 1-1 1 times, although it was rejected");
}

#[test]
fn detects_row_that_no_client_sent() {
    let violations = run_checker(
        &make_history(vec![]),
        &[make_final_state(vec![(write_id(9), Effect::Row)])],
    );
    assert_eq!(violations, "n1 has write 1-9, which no client sent");
}

#[test]
fn detects_lost_increment() {
    let effect = Effect::Increment { counter: 7 };
    let mut state = make_final_state(vec![(write_id(1), effect), (write_id(2), effect)]);
    state.counters = BTreeMap::from([(7, 1)]);
    let violations = run_checker(
        &make_history(vec![make_increment(1, 1), make_increment(2, 2)]),
        &[state],
    );
    assert_eq!(violations, "n1 has counters {7: 1}, but its rows imply {7: 2}");
}

#[test]
fn detects_partial_transfer() {
    let effect = Effect::Transfer { from: 1, to: 2 };
    let mut state = make_final_state(vec![(write_id(1), effect)]);
    state.accounts = BTreeMap::from([(1, 999), (2, 1000)]);
    let writes = vec![RecordedWrite {
        effect,
        ..make_write(1, ACKNOWLEDGED)
    }];
    assert!(run_checker(&make_history(writes), &[state]).contains("its rows imply {1: 999, 2: 1001}"));
}

#[test]
fn detects_repeated_and_decreasing_counter_values() {
    assert!(
        run_checker(&make_history(vec![make_increment(1, 4), make_increment(2, 4)]), &[]).contains("returned 4 twice")
    );
    assert!(
        run_checker(&make_history(vec![make_increment(1, 5), make_increment(2, 4)]), &[])
            .contains("and a lower value to a later write")
    );
    assert_eq!(
        run_checker(&make_history(vec![make_increment(1, 4), make_increment(2, 5)]), &[]),
        ""
    );
}

#[test]
fn detects_diverged_replicas() {
    let sample = |node: &str, index, hash| HashSample {
        node: node.to_owned(),
        index,
        hash,
    };
    let mut history = make_history(vec![]);
    history.samples = vec![sample("n1", 4, 1), sample("n2", 5, 2), sample("n2", 4, 1)];
    assert_eq!(run_checker(&history, &[]), "");
    history.samples.push(sample("n3", 5, 3));
    assert!(run_checker(&history, &[]).starts_with("n2 and n3 differ at index 5"));
    let other = FinalState {
        hash: 1,
        ..make_final_state(vec![])
    };
    assert!(run_checker(&RecordedHistory::default(), &[make_final_state(vec![]), other]).contains("differ in the end"));
}

#[test]
fn detects_read_that_misses_acknowledged_write() {
    let mut history = make_history(vec![make_write(1, ACKNOWLEDGED), make_write(2, Outcome::Unknown)]);
    history.reads = vec![make_read(16, vec![1], &[]), make_read(26, vec![1, 2], &[])];
    assert_eq!(run_checker(&history, &[]), "");
    history.reads = vec![make_read(16, vec![], &[])];
    assert_eq!(
        run_checker(&history, &[]),
        "a read on n2 at 16 missed write 1-1, which was acknowledged earlier"
    );
}

#[test]
fn detects_read_of_future_or_rejected_write() {
    let mut history = make_history(vec![make_write(1, Outcome::Rejected), make_write(9, ACKNOWLEDGED)]);
    history.reads = vec![make_read(16, vec![1, 9], &[])];
    let violations = run_checker(&history, &[]);
    assert!(
        violations.contains("saw write 1-1, which was rejected or not yet sent")
            && violations.contains("saw write 1-9, which was rejected or not yet sent")
    );
}

#[test]
fn detects_stale_counter() {
    let mut history = make_history(vec![make_increment(1, 1), make_increment(2, 2)]);
    history.reads = vec![make_read(16, vec![1], &[(7, 1)]), make_read(26, vec![1, 2], &[(7, 2)])];
    assert_eq!(run_checker(&history, &[]), "");
    history.reads = vec![make_read(26, vec![1, 2], &[(7, 1)])];
    assert!(run_checker(&history, &[]).contains("saw counter 7 at 1, not in 2..=2"));
}

#[test]
fn detects_non_monotonic_read() {
    let unknown = |sequence| RecordedWrite {
        outcome: Outcome::Unknown,
        ..make_increment(sequence, 0)
    };
    let mut history = make_history(vec![unknown(1), unknown(2)]);
    history.reads = vec![
        make_read(40, vec![1, 2], &[(7, 2)]),
        make_read(50, vec![1, 2], &[(7, 1)]),
    ];
    assert!(run_checker(&history, &[]).contains("at 1, but an earlier read saw 2"));
}

#[test]
fn detects_read_of_partial_transfer() {
    let mut history = make_history(vec![]);
    history.reads = vec![RecordedRead {
        balance_sum: 3999,
        ..make_read(10, vec![], &[])
    }];
    assert!(run_checker(&history, &[]).contains("saw a partial transfer"));
}
