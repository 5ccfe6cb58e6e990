//! Tests which batches are applied at once, and that nothing is left of one that was broken off.

use command::request::WriteRequest;

use super::{Body, Entry, Fixture, Position, entry, error_of, execute};
use crate::apply::thread::InlineApplyPolicy;

/// Returns a write whose text differs from others only in a number.
fn fill(rows: u32) -> WriteRequest {
    let rows = format!("WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM s LIMIT {rows})");
    execute(&[&format!("{rows} INSERT INTO t SELECT x FROM s")])
}

impl Fixture {
    /// Applies one write at once if the policy selects it. Returns whether it did.
    fn at_once(&mut self, write: WriteRequest) -> bool {
        let entry = entry(self.next_index(), write);
        let replies = self.applier().apply_at_once(&[entry]).unwrap();
        replies.is_some_and(|replies| {
            assert_eq!(error_of(&replies[0]), None);
            true
        })
    }

    /// Applies `write` again and again until that happens at once: a busy machine may hold up any.
    fn learn(&mut self, write: &WriteRequest) {
        let is_learned = (0..10_000).any(|_| {
            let at_once = self.at_once(write.clone());
            if !at_once {
                self.write(write.clone());
            }
            at_once
        });
        assert!(is_learned, "never brief: {write:?}");
    }
}

#[test]
fn a_write_is_applied_at_once_when_one_like_it_was_brief() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a, b)");
    assert!(!it.at_once(execute(&["INSERT INTO t VALUES(1, 'x')"])), "unknown");
    it.execute("INSERT INTO t VALUES(2, 'two')");
    it.learn(&execute(&["INSERT INTO t VALUES(3, 'it''s 1')"]));
    assert!(
        !it.at_once(execute(&["INSERT INTO u VALUES(3, 'it''s 1')"])),
        "another table"
    );
    assert!(it.ask("SELECT max(b='it''s 1') FROM t").contains('1'));
}

#[test]
fn what_turns_out_to_be_long_is_undone() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    it.learn(&fill(1));
    let before = it.ask("SELECT count(*) FROM t");
    let applied = it.applier().applied();
    assert!(!it.at_once(fill(100_000)), "100,000 rows are not brief");
    assert_eq!(it.applier().applied(), applied);
    assert_eq!(it.ask("SELECT count(*) FROM t"), before);

    let reply = it.write(fill(100_000));
    assert_eq!(error_of(&reply), None, "it runs to its end elsewhere");
    assert!(!it.at_once(fill(1)), "its like was long last time");
}

#[test]
fn a_batch_is_applied_at_once_or_not_at_all() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    let (mut whole, mut broken) = (0, 0);
    for number in 0..64 {
        it.applier().set_inline_policy(InlineApplyPolicy::Scattered(number));
        let first = it.next_index();
        let batch: Vec<Entry> = (first..first + 6)
            .map(|index| entry(index, execute(&["INSERT INTO t VALUES(1)"])))
            .collect();
        match it.applier().apply_at_once(&batch).unwrap() {
            Some(replies) => {
                assert_eq!(replies.len(), batch.len());
                whole += 1;
            }
            None => {
                assert_eq!(it.next_index(), first, "nothing of it is applied");
                it.applier().apply(&batch).unwrap();
                broken += 1;
            }
        }
    }
    assert!(whole > 0 && broken > 0, "{whole} {broken}");
    assert!(it.ask("SELECT count(*) FROM t").contains("384"));
}

#[test]
fn nobody_who_must_not_wait_waits_for_an_operator() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    it.applier().set_inline_policy(InlineApplyPolicy::Scattered(0));
    let next = it.next_index();
    let hold = it.applier().skips().hold(next).unwrap();
    for _ in 0..16 {
        assert!(!it.at_once(execute(&["INSERT INTO t VALUES(1)"])), "held");
    }
    let blank = Entry {
        position: Position { term: 1, index: next },
        body: Body::Blank,
    };
    assert!(it.applier().apply_at_once(&[blank]).unwrap().is_none(), "held");
    drop(hold);
    it.execute("INSERT INTO t VALUES(1)");
    assert!(it.ask("SELECT count(*) FROM t").contains('1'));
}
