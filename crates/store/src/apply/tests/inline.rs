//! Tests which batches are applied inline, and that an interrupted batch has no effect.

use command::request::WriteRequest;

use super::{Entry, EntryBody, Fixture, Position, first_statement_error, make_execute_request, make_write_entry};
use crate::apply::thread::InlineApplyPolicy;

/// Returns a write that inserts `rows` rows. All such writes have the same fingerprint.
fn make_insert_request(rows: u32) -> WriteRequest {
    let rows = format!("WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM s LIMIT {rows})");
    make_execute_request(&[&format!("{rows} INSERT INTO t SELECT x FROM s")])
}

impl Fixture {
    /// Applies one write inline if the policy allows it, and returns whether the write was applied.
    fn try_write_inline(&mut self, write: WriteRequest) -> bool {
        let entry = make_write_entry(self.next_index(), write);
        let replies = self.applier().try_apply_inline(&[entry]).unwrap();
        replies.is_some_and(|replies| {
            assert_eq!(first_statement_error(&replies[0]), None);
            true
        })
    }

    /// Repeats `write` until it is applied inline. On a busy machine, any single attempt may be measured as slow.
    fn repeat_until_inline(&mut self, write: &WriteRequest) {
        let is_learned = (0..10_000).any(|_| {
            let is_inline = self.try_write_inline(write.clone());
            if !is_inline {
                self.apply_write(write.clone());
            }
            is_inline
        });
        assert!(is_learned, "never applied inline: {write:?}");
    }
}

#[test]
fn write_is_applied_inline_if_a_similar_write_was_short() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a, b)");
    assert!(
        !fixture.try_write_inline(make_execute_request(&["INSERT INTO t VALUES(1, 'one')"])),
        "a write with an unknown fingerprint is not applied inline"
    );
    fixture.execute("INSERT INTO t VALUES(2, 'two')");
    fixture.repeat_until_inline(&make_execute_request(&["INSERT INTO t VALUES(3, 'it''s 1')"]));
    assert!(
        !fixture.try_write_inline(make_execute_request(&["INSERT INTO u VALUES(3, 'it''s 1')"])),
        "a write to another table has a different fingerprint"
    );
    assert!(fixture.query_value("SELECT max(b='it''s 1') FROM t").contains('1'));
}

#[test]
fn long_inline_write_is_rolled_back() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    fixture.repeat_until_inline(&make_insert_request(1));
    let before = fixture.query_value("SELECT count(*) FROM t");
    let applied = fixture.applier().applied();
    assert!(
        !fixture.try_write_inline(make_insert_request(100_000)),
        "inserting 100,000 rows is not a short write"
    );
    assert_eq!(fixture.applier().applied(), applied);
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), before);

    let reply = fixture.apply_write(make_insert_request(100_000));
    assert_eq!(
        first_statement_error(&reply),
        None,
        "the write completes when it is not applied inline"
    );
    assert!(
        !fixture.try_write_inline(make_insert_request(1)),
        "a write with the same fingerprint was slow last time"
    );
}

#[test]
fn inline_batch_is_atomic() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    let (mut inline, mut interrupted) = (0, 0);
    for seed in 0..64 {
        fixture.applier().set_inline_policy(InlineApplyPolicy::Random(seed));
        let first = fixture.next_index();
        let batch: Vec<Entry> = (first..first + 6)
            .map(|index| make_write_entry(index, make_execute_request(&["INSERT INTO t VALUES(1)"])))
            .collect();
        match fixture.applier().try_apply_inline(&batch).unwrap() {
            Some(replies) => {
                assert_eq!(replies.len(), batch.len());
                inline += 1;
            }
            None => {
                assert_eq!(fixture.next_index(), first, "no entry of the batch is applied");
                fixture.applier().apply(&batch).unwrap();
                interrupted += 1;
            }
        }
    }
    assert!(inline > 0 && interrupted > 0, "{inline} {interrupted}");
    assert!(fixture.query_value("SELECT count(*) FROM t").contains("384"));
}

#[test]
fn inline_apply_does_not_wait_for_a_blocked_entry() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    fixture.applier().set_inline_policy(InlineApplyPolicy::Random(0));
    let next = fixture.next_index();
    let block = fixture.applier().skips().block(next).unwrap();
    for _ in 0..16 {
        assert!(
            !fixture.try_write_inline(make_execute_request(&["INSERT INTO t VALUES(1)"])),
            "the entry is blocked"
        );
    }
    let blank = Entry {
        position: Position { term: 1, index: next },
        body: EntryBody::Blank,
    };
    assert!(
        fixture.applier().try_apply_inline(&[blank]).unwrap().is_none(),
        "the entry is blocked"
    );
    drop(block);
    fixture.execute("INSERT INTO t VALUES(1)");
    assert!(fixture.query_value("SELECT count(*) FROM t").contains('1'));
}
