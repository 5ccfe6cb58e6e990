//! Tests that executing entries ahead of the log never changes the result of applying the log.

use protocol::request::{ForwardKey, KeyOrigin};
use sqlite::Error;

use super::{Entry, Fixture, make_execute_request, make_write_entry, with_key, without_timings};
use crate::publisher::Remainder;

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
        let replies = super::publish_or_apply(fixture.applier(), log);
        let replies: Vec<_> = replies.into_iter().map(without_timings).collect();
        (replies, fixture.applier().applied().effect, fixture.content_hash())
    };
    assert_eq!(apply(leader), apply(&mut make_fixture()));
}

#[test]
fn pending_commits_are_invisible_and_committed_log_takes_precedence() {
    let executed = || [make_insert(2, 1), make_insert(3, 2)];
    let logs = [
        vec![make_insert(2, 1), make_insert(3, 2)],
        vec![make_insert(2, 1), make_insert(3, 2), make_insert(4, 2)],
        vec![make_insert(2, 1)],
        vec![make_insert(2, 1), make_insert(3, 7)],
        vec![make_insert(2, 2)],
    ];
    for (log, commits_each_entry) in logs.iter().flat_map(|log| [(log, false), (log, true)]) {
        let mut leader = make_fixture();
        let before = leader.content_hash();
        for entries in executed().chunks(if commits_each_entry { 1 } else { 2 }) {
            commit_ahead(&mut leader, entries);
        }
        assert_eq!((leader.content_hash(), leader.next_index()), (before, 2));
        assert_applies_like_follower(&mut leader, log);
    }
}

#[test]
fn interrupted_batch_leaves_no_trace() {
    let mut leader = make_fixture();
    let applier = leader.applier();
    let transaction = applier.execute_ahead(make_insert(2, 1), i64::MAX).unwrap();
    transaction.writer().interrupt_handle().request_after(20);
    let error = transaction.execute(make_entry(3, ENDLESS_INSERT), i64::MAX).err();
    assert!(matches!(error, Some(Error::Interrupted)), "{error:?}");
    applier.interrupt_handle().clear();
    applier.undo_transaction().unwrap();
    assert_applies_like_follower(&mut leader, &[make_insert(2, 1), make_insert(3, 2)]);
}

#[test]
fn entry_that_rolls_back_the_transaction_must_be_first_in_its_batch() {
    let conflict = |index| make_entry(index, "INSERT OR ROLLBACK INTO t VALUES(5), (5)");
    let mut leader = make_fixture();
    let applier = leader.applier();
    let transaction = applier.execute_ahead(make_insert(2, 1), i64::MAX).unwrap();
    assert!(transaction.execute(conflict(3), i64::MAX).unwrap().is_none());
    applier.undo_transaction().unwrap();
    commit_ahead(&mut leader, &[conflict(2), make_insert(3, 1)]);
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

fn commit_ahead(leader: &mut Fixture, entries: &[Entry]) {
    let mut transaction = leader.applier().execute_ahead(entries[0].clone(), i64::MAX).unwrap();
    for entry in &entries[1..] {
        assert!(!transaction.is_full());
        transaction = transaction.execute(entry.clone(), i64::MAX).unwrap().unwrap();
    }
    assert!(transaction.commit().unwrap());
}

#[test]
fn commit_is_published_only_when_all_of_its_entries_are_committed() {
    let log = [make_insert(2, 1), make_insert(3, 2), make_insert(4, 3)];
    let mut leader = make_fixture();
    commit_ahead(&mut leader, &log[..1]);
    commit_ahead(&mut leader, &log[1..]);
    let (replies, remainder) = leader.applier().publisher().publish_committed(&log[..2]);
    assert_eq!((replies.len(), remainder), (1, Remainder::Incomplete));
    assert_eq!(leader.applier().make_durable().unwrap(), Some(log[0].position));
    let (replies, _) = leader.applier().publisher().publish_committed(&log[1..]);
    assert_eq!((replies.len(), leader.next_index()), (2, 5));
}

#[test]
fn pending_commits_survive_an_interrupt_but_not_a_restart() {
    let mut leader = make_fixture();
    commit_ahead(&mut leader, &[make_insert(2, 1)]);
    commit_ahead(&mut leader, &[make_insert(3, 2)]);
    let applier = leader.applier();
    applier.interrupt_handle().request_after(20);
    assert!(applier.execute_ahead(make_entry(4, ENDLESS_INSERT), i64::MAX).is_err());
    applier.interrupt_handle().clear();
    applier.undo_transaction().unwrap();
    assert_eq!(applier.publisher().publish_committed(&[make_insert(2, 1)]).0.len(), 1);
    applier.make_durable().unwrap();
    leader.reopen();
    assert_eq!(leader.next_index(), 3);
    assert_eq!(
        leader.query_value("SELECT group_concat(a) FROM t WHERE typeof(a)='integer'"),
        "1"
    );
}

#[test]
fn discarded_schema_change_does_not_affect_another_with_the_same_version() {
    let mut leader = make_fixture();
    let discarded = "CREATE VIRTUAL TABLE u USING fts5(x); INSERT INTO u VALUES('lost')";
    commit_ahead(&mut leader, &[make_entry(2, discarded)]);
    let log = [
        make_entry(2, "CREATE VIRTUAL TABLE u USING fts5(y, z)"),
        make_entry(3, "INSERT INTO u VALUES('a', 'b')"),
    ];
    assert_applies_like_follower(&mut leader, &log);
}

#[test]
fn discard_forgets_only_the_forward_keys_of_discarded_entries() {
    let forwarded = |index, sequence| {
        let key = ForwardKey {
            incarnation: 1,
            sequence,
            ..ForwardKey::default()
        };
        let write = make_execute_request(&[&format!("INSERT INTO t VALUES({sequence})")]);
        make_write_entry(index, with_key(write, KeyOrigin::Forward(key)))
    };
    let mut leader = make_fixture();
    commit_ahead(&mut leader, &[forwarded(2, 1)]);
    commit_ahead(&mut leader, &[forwarded(3, 2)]);
    assert_applies_like_follower(&mut leader, &[forwarded(2, 1), forwarded(3, 1), forwarded(4, 2)]);
}

#[test]
fn discard_during_a_transaction_also_removes_the_pending_commits() {
    let mut leader = make_fixture();
    commit_ahead(&mut leader, &[make_insert(2, 1)]);
    leader.applier().execute_ahead(make_insert(3, 2), i64::MAX).unwrap();
    leader.applier().discard_pending_commits().unwrap();
    assert_applies_like_follower(&mut leader, &[make_insert(2, 1)]);
}

/// A quarantined node interrupts a committed entry, and keeps maintaining its database until it has resynced.
#[test]
fn interrupted_committed_entry_leaves_the_connection_usable() {
    let mut follower = make_fixture();
    follower.execute("CREATE VIRTUAL TABLE place USING rtree(id, x0, x1)");
    let endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) FROM c";
    let write = make_execute_request(&["INSERT INTO place VALUES(1, 0, 1)", endless]);
    let applier = follower.applier();
    applier.interrupt_handle().request_after(20);
    let result = applier.apply(&[make_write_entry(3, write)]);
    assert!(matches!(result, Err(Error::Interrupted)), "{result:?}");
    assert_eq!(applier.database().staged_bytes(1).unwrap(), None);
    assert_eq!(applier.make_durable().unwrap().map(|at| at.index), Some(2));
}
