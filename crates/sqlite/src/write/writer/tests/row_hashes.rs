//! Tests that the row hash covers exactly the changes that an entry leaves behind.

use super::{DatabaseDir, Fixture};
use crate::connection::open::DatabaseOptions;
use crate::undo::recording::record_changes;
use crate::write::entry_scope::{EntryOptions, EntryScope};
use crate::write::writer::DatabaseWriter;

const SCHEMA: &str = "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE, r REAL, v AS (a));
    CREATE TABLE u(id INTEGER PRIMARY KEY, a UNIQUE, r REAL, v AS (a));
    CREATE TABLE k(a, b, PRIMARY KEY(b)) WITHOUT ROWID;
    CREATE VIRTUAL TABLE notes USING fts5(body); CREATE TABLE notes_archive(body);
    CREATE VIRTUAL TABLE old_notes USING fts4(body); CREATE VIRTUAL TABLE boxes USING rtree(id, low, high);
    INSERT INTO t(id, a) VALUES(1, 'one'), (2, 'two'); INSERT INTO k VALUES('one', 1), ('two', 2)";

/// Writes whose row hashes must all differ.
const DISTINCT_WRITES: &[&str] = &[
    "SELECT 1",
    "INSERT INTO t(id, a) VALUES(3, 1)",
    "INSERT INTO u(id, a) VALUES(3, 1)",
    "INSERT INTO t(id, a) VALUES(4, 1)",
    "INSERT INTO t(id, a) VALUES(3, 1.0)",
    "INSERT INTO t(id, a) VALUES(3, '1')",
    "INSERT INTO t(id, a) VALUES(3, x'31')",
    "INSERT INTO t(id, a) VALUES(3, '')",
    "INSERT INTO t(id, a) VALUES(3, zeroblob(300))",
    "INSERT INTO t(id, a) VALUES(3, 'grüße')",
    "INSERT INTO t(id, a) VALUES(3, NULL)",
    "INSERT INTO t(id, r) VALUES(3, 1)",
    "INSERT INTO t(a) VALUES('x'), ('y')",
    "INSERT INTO t(a) VALUES('y'), ('x')",
    "INSERT INTO u SELECT id, a, r FROM t",
    "REPLACE INTO t(id, a) VALUES(3, 'one')",
    "UPDATE t SET a = 'grüße' WHERE id = 1",
    "UPDATE t SET a = 'grüße' WHERE id = 2",
    "UPDATE t SET id = 5 WHERE id = 2",
    "DELETE FROM t WHERE id = 1",
    "DELETE FROM t WHERE id = 2",
    "INSERT INTO k VALUES('one', 3)",
    "UPDATE k SET a = 'x' WHERE b = 1",
    "DELETE FROM k WHERE b = 1",
    "DELETE FROM k WHERE b = 2",
    "CREATE TABLE copy AS SELECT a FROM t ORDER BY id",
    "CREATE TABLE copy AS SELECT a FROM t ORDER BY id DESC",
    "INSERT INTO notes VALUES('red')",
    "INSERT INTO notes VALUES('green')",
    "INSERT INTO notes_archive VALUES('red')",
    "INSERT INTO old_notes VALUES('red')",
    "INSERT INTO boxes VALUES(1, 2, 3)",
    "INSERT INTO boxes VALUES(1, 2, 4)",
];

impl Fixture {
    fn with_schema(encoding: &str) -> Self {
        let dir = DatabaseDir::new();
        let path = dir.path().join("db.sqlite");
        let create = format!("PRAGMA encoding='{encoding}'; CREATE TABLE x(a); DROP TABLE x");
        rusqlite::Connection::open(&path)
            .unwrap()
            .execute_batch(&create)
            .unwrap();
        let options = DatabaseOptions::default();
        let writer = DatabaseWriter::open(&path, &options).unwrap();
        let mut db = Self { writer, dir, options };
        assert!(!db.execute(SCHEMA).starts_with('!'));
        db
    }

    fn hash_rows(&mut self, sql: &str) -> u64 {
        self.try_hash_rows(sql).unwrap()
    }

    fn try_hash_rows(&mut self, sql: &str) -> Option<u64> {
        let options = EntryOptions {
            hashes_rows: true,
            ..EntryOptions::default()
        };
        let scope = EntryScope::begin(self.writer.context(), options);
        self.execute(sql);
        scope.finish()
    }
}

fn hash_rows(sql: &str) -> u64 {
    Fixture::with_schema("UTF-8").hash_rows(sql)
}

#[test]
fn frozen_format_of_row_hashes() {
    let mut encodings = Vec::new();
    for sql in DISTINCT_WRITES {
        let hash = hash_rows(sql).to_be_bytes().to_vec();
        assert!(encodings.iter().all(|(_, other)| *other != hash), "{sql}");
        encodings.push(((*sql).to_owned(), hash));
    }
    for encoding in ["UTF-16le", "UTF-16be"] {
        let hash = Fixture::with_schema(encoding).hash_rows("UPDATE t SET a = 'grüße' WHERE id = 1");
        encodings.push((format!("UPDATE in {encoding}"), hash.to_be_bytes().to_vec()));
    }
    fixtures::check_encodings("row-hashes", encodings);
}

#[test]
fn order_and_intermediate_values_do_not_matter() {
    assert_eq!(
        hash_rows("INSERT INTO t(id, a) VALUES(3, 'x'), (4, 'y')"),
        hash_rows("INSERT INTO t(id, a) VALUES(4, 'y'), (3, 'z'); UPDATE t SET a = 'x' WHERE id = 3")
    );
}

#[test]
fn changes_that_are_rolled_back_or_left_out_do_not_count() {
    for sql in [
        "INSERT INTO t(a) VALUES('x'), ('one')",
        "INSERT OR ROLLBACK INTO t(a) VALUES('x'), ('one')",
        "INSERT INTO t(a) VALUES('x'); INSERT INTO missing VALUES(1)",
        "BEGIN; INSERT INTO notes VALUES('red'); CREATE TABLE copy AS SELECT 1; ROLLBACK",
        "INSERT INTO notes_archive SELECT json(column1) FROM (VALUES('1'), ('{'))",
        "BEGIN; CREATE TEMP TABLE scratch AS SELECT 1; INSERT INTO scratch VALUES(2); DROP TABLE scratch; COMMIT",
        "INSERT INTO notes(notes, rank) VALUES('automerge', 2); INSERT INTO old_notes(old_notes) VALUES('optimize')",
        "ANALYZE",
        "DELETE FROM t",
    ] {
        assert_eq!(hash_rows(sql), 0, "{sql}");
    }
}

#[test]
fn rows_that_a_failed_statement_keeps_count() {
    assert_eq!(
        hash_rows("INSERT OR FAIL INTO t(a) VALUES('x'), ('one')"),
        hash_rows("INSERT INTO t(a) VALUES('x')")
    );
}

#[test]
fn capture_changes_only_the_hash_of_a_truncation() {
    for encoding in ["UTF-8", "UTF-16be"] {
        let mut plain = Fixture::with_schema(encoding);
        let mut captured = Fixture::with_schema(encoding);
        captured.writer.set_change_capture(true);
        for sql in DISTINCT_WRITES {
            assert_eq!(captured.hash_rows(sql), plain.hash_rows(sql), "{encoding}: {sql}");
        }
        assert_ne!(captured.hash_rows("DELETE FROM u"), plain.hash_rows("DELETE FROM u"));
    }
}

#[test]
fn statements_that_a_virtual_table_keeps_follow_the_capture_setting() {
    // FTS4 truncates its shadow tables when its last row is deleted.
    let hash_truncation = |db: &mut Fixture| {
        db.hash_rows("INSERT INTO old_notes VALUES('red')");
        db.hash_rows("DELETE FROM old_notes")
    };
    for is_on in [true, false] {
        let mut switched = Fixture::with_schema("UTF-8");
        switched.writer.set_change_capture(!is_on);
        hash_truncation(&mut switched);
        switched.writer.set_change_capture(is_on);
        let mut new = Fixture::with_schema("UTF-8");
        new.writer.set_change_capture(is_on);
        assert_eq!(hash_truncation(&mut switched), hash_truncation(&mut new), "{is_on}");
    }
}

#[test]
fn rows_are_not_hashed_while_an_undo_records_them() {
    let mut db = Fixture::with_schema("UTF-8");
    record_changes(&mut db.writer);
    assert_eq!(db.try_hash_rows("DELETE FROM t"), None);
}
