//! Tests that executing entries ahead of the log never changes the result of applying the log.

use sqlite::Error;

use super::{Entry, Fixture, make_execute_request, make_write_entry, without_timings};
use crate::apply::open_batch::BatchStep;

const ENDLESS_INSERT: &str =
    "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT -x FROM c";

fn make_fixture() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a UNIQUE)");
    fixture
}

fn make_entry(index: u64, sql: &str) -> Entry {
    make_write_entry(index, make_execute_request(&[sql]))
}

/// Returns an entry that inserts `value`, and also the results of `total_changes()`, `last_insert_rowid()` and
/// `random()`. A rollback must restore the state behind these functions.
fn make_insert(index: u64, value: u64) -> Entry {
    let counters = "total_changes() || '/' || last_insert_rowid() || '/' || random()";
    make_entry(index, &format!("INSERT INTO t VALUES({value}), ({counters})"))
}

/// Applies `log`, and asserts that the result is the same as on a follower.
fn assert_applies_like_follower(leader: &mut Fixture, log: &[Entry]) {
    let apply = |fixture: &mut Fixture| {
        let replies = fixture.applier().apply(log).unwrap();
        let replies: Vec<_> = replies.into_iter().map(without_timings).collect();
        (replies, fixture.applier().applied().effect, fixture.content_hash())
    };
    assert_eq!(apply(leader), apply(&mut make_fixture()));
}

#[test]
fn open_batch_is_invisible_and_committed_log_takes_precedence() {
    let executed = || [make_insert(2, 1), make_insert(3, 2)];
    let logs = [
        vec![make_insert(2, 1), make_insert(3, 2)],
        vec![make_insert(2, 1), make_insert(3, 2), make_insert(4, 2)],
        vec![make_insert(2, 1)],
        vec![make_insert(2, 1), make_insert(3, 7)],
        vec![make_insert(2, 2)],
    ];
    for log in logs {
        let mut leader = make_fixture();
        let before = leader.content_hash();
        for entry in executed() {
            leader.applier().execute_ahead(entry, i64::MAX).unwrap();
        }
        leader.applier().suspend_open_batch().unwrap();
        assert_eq!((leader.content_hash(), leader.next_index()), (before, 2));
        assert_applies_like_follower(&mut leader, &log);
    }
}

#[test]
fn interrupted_batch_leaves_no_trace() {
    let mut leader = make_fixture();
    let applier = leader.applier();
    applier.execute_ahead(make_insert(2, 1), i64::MAX).unwrap();
    applier.interrupt_handle().request_after(20);
    let result = applier.execute_ahead(make_entry(3, ENDLESS_INSERT), i64::MAX);
    assert!(matches!(result, Err(Error::Interrupted)), "{result:?}");
    applier.interrupt_handle().clear();
    applier.discard_open_batch().unwrap();
    assert_applies_like_follower(&mut leader, &[make_insert(2, 1), make_insert(3, 2)]);
}

#[test]
fn entry_that_rolls_back_the_transaction_must_be_first_in_its_batch() {
    let conflict = |index| make_entry(index, "INSERT OR ROLLBACK INTO t VALUES(5), (5)");
    let mut leader = make_fixture();
    let applier = leader.applier();
    applier.execute_ahead(make_insert(2, 1), i64::MAX).unwrap();
    let step = applier.execute_ahead(conflict(3), i64::MAX).unwrap();
    assert_eq!(step, BatchStep::NeedsEmptyBatch);
    applier.discard_open_batch().unwrap();
    assert_eq!(
        applier.execute_ahead(conflict(2), i64::MAX).unwrap(),
        BatchStep::Executed
    );
    applier.execute_ahead(make_insert(3, 1), i64::MAX).unwrap();
    assert_applies_like_follower(&mut leader, &[conflict(2), make_insert(3, 1)]);
}

#[test]
fn batch_whose_only_entry_failed_is_never_committed() {
    let mut leader = make_fixture();
    let applier = leader.applier();
    applier.interrupt_handle().request_after(20);
    assert!(applier.execute_ahead(make_entry(2, ENDLESS_INSERT), i64::MAX).is_err());
    applier.interrupt_handle().clear();
    assert_applies_like_follower(&mut leader, &[make_insert(2, 1)]);
}
