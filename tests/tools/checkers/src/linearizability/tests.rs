//! Tests the checker on histories that are known to be linearizable or not.

use super::{LinearizabilityResult, RegisterAction, RegisterOperation, check};

fn make_operation(action: RegisterAction, begin: u64, end: u64) -> RegisterOperation {
    RegisterOperation {
        register: 1,
        action,
        begin,
        end: Some(end),
    }
}

fn read(value: i64, begin: u64, end: u64) -> RegisterOperation {
    make_operation(RegisterAction::Read(value), begin, end)
}

fn write(value: i64, begin: u64, end: u64) -> RegisterOperation {
    make_operation(RegisterAction::Write(value), begin, end)
}

fn compare_and_set(from: i64, to: i64, succeeded: bool, begin: u64, end: u64) -> RegisterOperation {
    let succeeded = Some(succeeded);
    make_operation(RegisterAction::CompareAndSet { from, to, succeeded }, begin, end)
}

/// Returns the same operation with an unknown outcome.
fn with_unknown_outcome(operation: RegisterOperation) -> RegisterOperation {
    let action = match operation.action {
        RegisterAction::CompareAndSet { from, to, .. } => RegisterAction::CompareAndSet {
            from,
            to,
            succeeded: None,
        },
        action @ (RegisterAction::Read(_) | RegisterAction::Write(_)) => action,
    };
    RegisterOperation {
        action,
        end: None,
        ..operation
    }
}

fn check_single_register(operations: &[RegisterOperation]) -> LinearizabilityResult {
    let results = check(operations, 0);
    assert_eq!(results.len(), 1);
    results[&1]
}

#[track_caller]
fn assert_linearizable(operations: &[RegisterOperation]) {
    assert_eq!(check_single_register(operations), LinearizabilityResult::Linearizable);
}

#[track_caller]
fn assert_not_linearizable(operations: &[RegisterOperation]) {
    assert_eq!(check_single_register(operations), LinearizabilityResult::Violated);
}

#[test]
fn sequential_operations_take_effect_in_order() {
    assert_linearizable(&[read(0, 1, 2), write(5, 3, 4), read(5, 5, 6)]);
    assert_not_linearizable(&[read(0, 1, 2), write(5, 3, 4), read(0, 5, 6)]);
    assert_not_linearizable(&[read(5, 1, 2), write(5, 3, 4)]);
}

#[test]
fn concurrent_operations_may_take_effect_in_any_order() {
    assert_linearizable(&[write(5, 1, 10), read(0, 2, 3), read(5, 4, 5)]);
    assert_linearizable(&[write(5, 1, 10), write(6, 2, 9), read(5, 11, 12)]);
    assert_linearizable(&[write(5, 1, 10), write(6, 2, 9), read(6, 11, 12)]);
    assert_not_linearizable(&[write(5, 1, 10), write(6, 2, 9), read(6, 11, 12), read(5, 13, 14)]);
}

#[test]
fn reads_must_be_monotonic() {
    assert_not_linearizable(&[write(5, 1, 10), read(5, 2, 3), read(0, 4, 5)]);
    assert_not_linearizable(&[
        write(5, 1, 20),
        write(6, 2, 20),
        read(5, 3, 4),
        read(6, 5, 6),
        read(5, 7, 8),
    ]);
}

#[test]
fn write_with_unknown_outcome_may_apply_late_or_never() {
    assert_linearizable(&[with_unknown_outcome(write(5, 1, 2)), read(0, 3, 4), read(5, 5, 6)]);
    assert_linearizable(&[with_unknown_outcome(write(5, 1, 2)), read(0, 3, 4), read(0, 5, 6)]);
    assert_not_linearizable(&[with_unknown_outcome(write(5, 1, 2)), read(5, 3, 4), read(0, 5, 6)]);
    assert_not_linearizable(&[read(5, 1, 2), with_unknown_outcome(write(5, 3, 4))]);
    assert_not_linearizable(&[
        with_unknown_outcome(write(5, 1, 2)),
        read(5, 3, 4),
        write(6, 5, 6),
        read(5, 7, 8),
    ]);
}

#[test]
fn compare_and_set_result_must_match_current_value() {
    assert_linearizable(&[
        compare_and_set(0, 1, true, 1, 2),
        compare_and_set(1, 2, true, 3, 4),
        read(2, 5, 6),
    ]);
    assert_linearizable(&[compare_and_set(7, 1, false, 1, 2), read(0, 3, 4)]);
    assert_not_linearizable(&[compare_and_set(0, 1, false, 1, 2), read(0, 3, 4)]);
    assert_not_linearizable(&[compare_and_set(7, 1, true, 1, 2)]);
    // Only one of two concurrent compare-and-set operations that expect the same value can succeed.
    assert_not_linearizable(&[compare_and_set(0, 1, true, 1, 10), compare_and_set(0, 2, true, 1, 10)]);
    assert_linearizable(&[compare_and_set(0, 1, true, 1, 10), compare_and_set(0, 2, false, 1, 10)]);
}

#[test]
fn compare_and_set_with_unknown_outcome_may_succeed_or_fail() {
    assert_linearizable(&[with_unknown_outcome(compare_and_set(0, 1, true, 1, 2)), read(1, 3, 4)]);
    assert_linearizable(&[with_unknown_outcome(compare_and_set(0, 1, true, 1, 2)), read(0, 3, 4)]);
    assert_not_linearizable(&[with_unknown_outcome(compare_and_set(7, 1, true, 1, 2)), read(1, 3, 4)]);
    // A compare-and-set with an unknown outcome can explain why another compare-and-set failed.
    assert_linearizable(&[
        with_unknown_outcome(compare_and_set(0, 1, true, 1, 2)),
        compare_and_set(0, 2, false, 3, 4),
    ]);
}

#[test]
fn unknown_compare_and_sets_that_never_match_do_not_exhaust_the_search() {
    let mut operations: Vec<RegisterOperation> = (0..40)
        .map(|at| with_unknown_outcome(compare_and_set(7, 100 + at, true, 1, 2)))
        .collect();
    operations.push(write(5, 3, 4));
    assert_linearizable(&operations);
    operations.push(read(6, 5, 6));
    assert_not_linearizable(&operations);
}

#[test]
fn registers_are_checked_independently() {
    let other = |operation: RegisterOperation| RegisterOperation {
        register: 2,
        ..operation
    };
    let results = check(&[write(5, 1, 2), read(5, 3, 4), other(read(5, 3, 4))], 0);
    assert_eq!(results[&1], LinearizabilityResult::Linearizable);
    assert_eq!(results[&2], LinearizabilityResult::Violated);
}

#[test]
fn many_unknown_writes_do_not_exhaust_the_search() {
    let mut operations: Vec<RegisterOperation> =
        (0..60).map(|at| with_unknown_outcome(write(100 + at, 1, 2))).collect();
    let writes = (0..300_u64).map(|at| write(at.cast_signed() + 1000, 10 + at * 10, 18 + at * 10));
    let reads = (0..300_u64).map(|at| read(at.cast_signed() + 1000, 19 + at * 10, 20 + at * 10));
    operations.extend(writes.chain(reads));
    assert_linearizable(&operations);
    operations.push(read(130, 3050, 3060));
    assert_linearizable(&operations);
    operations.push(read(1299, 3070, 3080));
    assert_ne!(check_single_register(&operations), LinearizabilityResult::Linearizable);
}

/// The register contains 1. A failed compare-and-set then proves that the value is no longer 1, and a later read
/// returns 1 again, although 1 was written only once. Before the search can report this violation, it must rule out
/// every operation with an unknown outcome. Trying those operations in every order would exceed the step limit.
#[test]
fn unobserved_unknown_writes_are_interchangeable() {
    let unknown_writes = (0..30).map(|nth| with_unknown_outcome(write(100 + nth, 3 + nth as u64, 0)));
    let unknown_swaps = (0..30).map(|nth| with_unknown_outcome(compare_and_set(1, 200 + nth, true, 3 + nth as u64, 0)));
    let mut history: Vec<RegisterOperation> = [write(1, 1, 2)]
        .into_iter()
        .chain(unknown_writes)
        .chain(unknown_swaps)
        .collect();
    history.extend([read(1, 50, 51), compare_and_set(1, 2, false, 52, 53)]);
    assert_linearizable(&history);
    history.push(read(1, 54, 55));
    assert_not_linearizable(&history);
}
