//! Tests that the row hash covers exactly the changes that an entry leaves behind.

use protocol::request::RequestKind;

use super::{DatabaseDir, Fixture, make_write_request};
use crate::connection::extensions::{BuiltIn, Extensions, LocalExtension};
use crate::connection::open::DatabaseOptions;
use crate::undo::recording::record_changes;
use crate::write::attempt::RetryState;
use crate::write::entry_scope::{EntryOptions, EntryScope};
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

const SCHEMA: &str = "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE, r REAL, v AS (a));
    CREATE TABLE u(id INTEGER PRIMARY KEY, a UNIQUE, r REAL, v AS (a));
    CREATE TABLE k(a, b, PRIMARY KEY(b)) WITHOUT ROWID;
    CREATE VIRTUAL TABLE notes USING fts5(body); CREATE TABLE notes_archive(body);
    CREATE VIRTUAL TABLE old_notes USING fts4(body); CREATE VIRTUAL TABLE boxes USING rtree(id, low, high);
    CREATE VIRTUAL TABLE terms USING fts5(a, b, content='', contentless_delete=1);
    CREATE VIRTUAL TABLE vectors USING vec0(e float[1], price integer, chunk_size=8);
    CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT);
    INSERT INTO vectors(rowid, e, price) VALUES(1, '[1]', 1), (2, '[2]', 2);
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
    "REPLACE INTO t(id, a) VALUES(3, 'x'), (3, 'y')",
    "REPLACE INTO t(id, a) VALUES(3, 'y'), (3, 'x')",
    "INSERT INTO terms VALUES('grüße', NULL)",
    "INSERT INTO terms VALUES(NULL, 'grüße')",
    "INSERT INTO notes(notes, rank) VALUES('automerge', 2)",
    "INSERT INTO vectors(rowid, e, price) VALUES(3, '[3]', 3)",
    "INSERT INTO vectors(rowid, e, price) VALUES(3, '[4]', 3)",
    "UPDATE vectors SET price = 5 WHERE rowid = 1",
    "UPDATE vectors SET price = 5 WHERE rowid = 2",
    "UPDATE vectors SET e = '[5]' WHERE rowid = 2",
    "DELETE FROM vectors WHERE rowid = 1",
    "INSERT INTO counted VALUES(5); DELETE FROM counted WHERE id = 5",
    "INSERT INTO counted VALUES(6); DELETE FROM counted WHERE id = 6",
    "INSERT INTO sqlite_sequence VALUES('counted', 7)",
    "INSERT INTO counted VALUES(8); UPDATE sqlite_sequence SET seq = 9",
    "INSERT INTO counted VALUES(8); DELETE FROM sqlite_sequence WHERE name = 'counted'",
    "CREATE INDEX by_r ON t(r)",
    "CREATE INDEX by_r ON t(r DESC)",
    "ALTER TABLE u ADD COLUMN b DEFAULT 'grüße'",
    "ALTER TABLE u RENAME TO renamed",
    "DROP TABLE u",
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
        let options = DatabaseOptions {
            extensions: Extensions::new(vec![LocalExtension::BuiltIn(BuiltIn::Vec)]),
            ..DatabaseOptions::default()
        };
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
    // The record has a header of five bytes. It is the largest whose values a delete hashes, and then one byte larger.
    for bytes in [(1 << 20) - 5, (1 << 20) - 4] {
        let mut db = Fixture::with_schema("UTF-8");
        let inserted = db.hash_rows(&format!("INSERT INTO notes_archive VALUES(zeroblob({bytes}))"));
        let deleted = db.hash_rows("DELETE FROM notes_archive WHERE rowid = 1");
        assert_eq!(deleted == inserted.wrapping_neg(), bytes + 5 <= 1 << 20, "{bytes}");
        encodings.push((format!("DELETE of {bytes} bytes"), deleted.to_be_bytes().to_vec()));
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
fn delete_subtracts_what_the_insert_has_added() {
    for (insert, delete) in [
        ("INSERT INTO t VALUES(0, 'grüße', 1)", "DELETE FROM t WHERE id = 0"),
        (
            "INSERT INTO t VALUES(3, zeroblob(1000000), 1)",
            "DELETE FROM t WHERE id = 3",
        ),
        (
            "INSERT INTO k VALUES(zeroblob(2000000), 3)",
            "DELETE FROM k WHERE b = 3",
        ),
    ] {
        for encoding in ["UTF-8", "UTF-16be"] {
            let mut db = Fixture::with_schema(encoding);
            let inserted = db.hash_rows(insert);
            assert_ne!(inserted, 0, "{insert}");
            assert_eq!(db.hash_rows(delete), inserted.wrapping_neg(), "{insert}");
        }
    }
}

#[test]
fn row_above_one_mebibyte_is_deleted_without_being_loaded() {
    for id in [0, 3] {
        let hashes = [2_000_000, 8_000_000].map(|bytes| {
            let mut db = Fixture::with_schema("UTF-8");
            db.execute(&format!(
                "INSERT INTO notes_archive(rowid, body) VALUES({id}, zeroblob({bytes}))"
            ));
            db.hash_rows(&format!("DELETE FROM notes_archive WHERE rowid = {id}"))
        });
        assert_ne!(hashes[0], 0);
        assert_eq!(hashes[0], hashes[1]);
    }
}

#[test]
fn row_that_predates_a_column_has_the_value_that_a_query_reads() {
    let mut db = Fixture::new();
    db.execute(
        "CREATE TABLE old(a); INSERT INTO old VALUES(1), (2);
        ALTER TABLE old ADD COLUMN r REAL DEFAULT 7; ALTER TABLE old ADD COLUMN c DEFAULT 42",
    );
    // In a loaded file, an edit of the schema can have left a default that is not a constant.
    let transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    let engine = transaction.writer().engine();
    engine.set_schema_writable(true).unwrap();
    let edit = "UPDATE sqlite_schema SET sql = replace(sql, '42', 'CURRENT_TIME') WHERE name = 'old'";
    engine.run_internal(edit).unwrap();
    transaction.commit_and_publish().unwrap().unwrap();
    let mut db = db.reopen();
    assert_eq!(db.hash_rows("UPDATE old SET a = a WHERE a = 1"), 0);
    assert_ne!(db.hash_rows("DELETE FROM old WHERE a = 2"), 0);
}

#[test]
fn query_plan_of_a_write_to_a_virtual_table_does_not_matter() {
    for [one, other] in [
        [
            "INSERT INTO terms(rowid, a) VALUES(1, 'x'), (2, 'y')",
            "INSERT INTO terms(rowid, a) VALUES(2, 'y'), (1, 'x')",
        ],
        [
            "UPDATE vectors SET price = 5 WHERE rowid = 1",
            "UPDATE vectors SET price = 5 WHERE e MATCH '[0]' AND k = 1",
        ],
        [
            "UPDATE vectors SET price = 5 WHERE rowid + 0 = 1",
            "UPDATE vectors SET price = 5 FROM t WHERE vectors.rowid = t.id AND t.a = 'one'",
        ],
        [
            "INSERT INTO notes VALUES('red'); UPDATE notes SET body = 'green' WHERE rowid = 1",
            "INSERT INTO notes VALUES('red'); UPDATE notes SET body = 'green' WHERE notes MATCH 'red'",
        ],
    ] {
        assert_ne!(hash_rows(one), 0, "{one}");
        assert_eq!(hash_rows(one), hash_rows(other), "{other}");
    }
}

#[test]
fn statements_that_a_module_runs_itself_do_not_count() {
    // FTS4 runs `INSERT … VALUES('flush')` at each savepoint that follows a write.
    assert_eq!(
        hash_rows("INSERT INTO old_notes VALUES('red'); INSERT INTO old_notes VALUES('green')"),
        hash_rows("INSERT INTO old_notes VALUES('red'); BEGIN; INSERT INTO old_notes VALUES('green'); COMMIT")
    );
}

#[test]
fn text_for_a_virtual_table_is_hashed_in_utf8() {
    let sql = "INSERT INTO terms(rowid, a) SELECT id, 'grüße' FROM t";
    assert_eq!(Fixture::with_schema("UTF-16le").hash_rows(sql), hash_rows(sql));
}

#[test]
fn order_of_the_schema_and_of_the_counters_does_not_matter() {
    let hash_after = |[first, second]: [&str; 2]| {
        let mut db = Fixture::with_schema("UTF-8");
        for table in [first, second] {
            db.execute(&format!(
                "CREATE TABLE {table}(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO {table} VALUES(1)"
            ));
        }
        db.hash_rows("INSERT INTO a VALUES(2); ALTER TABLE b ADD COLUMN c")
    };
    assert_eq!(hash_after(["a", "b"]), hash_after(["b", "a"]));
}

#[test]
fn schema_that_was_rolled_back_is_not_mistaken_for_one_with_the_same_version() {
    let mut db = Fixture::with_schema("UTF-8");
    let options = EntryOptions {
        hashes_rows: true,
        ..EntryOptions::default()
    };
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    let scope = transaction.begin_entry(options);
    let write = make_write_request(RequestKind::Execute, false, &["CREATE TABLE discarded(a)"]);
    transaction
        .run(&write, SavepointPolicy::AsNeeded, RetryState::default())
        .unwrap();
    drop(scope);
    transaction.rollback().unwrap();
    db.execute("CREATE TABLE kept(a)");
    assert_eq!(
        db.hash_rows("DROP TABLE kept"),
        hash_rows("CREATE TABLE kept(a)").wrapping_neg()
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
        "BEGIN; INSERT INTO counted VALUES(1); UPDATE vectors SET price = 3; DROP TABLE u; ROLLBACK",
        "INSERT INTO vectors(rowid, e, price) VALUES(3, '[3]', 3), (1, '[1]', 1)",
        "BEGIN; CREATE TEMP TABLE c(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO c VALUES(1); DROP TABLE c; COMMIT",
        "CREATE TABLE x(a); DROP TABLE x; CREATE TABLE IF NOT EXISTS t(a); REINDEX",
        "VACUUM",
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
        assert_ne!(captured.hash_rows("DELETE FROM t"), plain.hash_rows("DELETE FROM t"));
    }
}

#[test]
fn trigger_deletes_row_by_row() {
    for table in ["t", "k"] {
        let mut db = Fixture::with_schema("UTF-8");
        db.execute(&format!(
            "CREATE VIEW relay(n) AS SELECT 0;
            CREATE TRIGGER clear INSTEAD OF INSERT ON relay BEGIN DELETE FROM {table}; END"
        ));
        let expected = hash_rows(&format!("DELETE FROM {table} WHERE a IS NOT NULL"));
        assert_ne!(expected, 0, "{table}");
        assert_eq!(db.hash_rows("INSERT INTO relay VALUES(1)"), expected, "{table}");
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
fn an_undo_records_rows_with_the_same_hash_unless_the_leader_may_truncate() {
    let mut leader = Fixture::with_schema("UTF-8");
    let mut copy = Fixture::with_schema("UTF-8");
    record_changes(&mut copy.writer);
    for (sql, is_hashed) in [
        ("CREATE TABLE u AS SELECT 1 AS a", true),
        ("INSERT INTO u VALUES(2), (3)", true),
        ("UPDATE u SET a = a + 1", true),
        ("DELETE FROM u WHERE a = 2", true),
        ("WITH q AS (SELECT 1 WHERE 1) DELETE FROM u", false),
        ("INSERT INTO old_notes VALUES('red')", true),
        ("DELETE FROM old_notes WHERE rowid > 0", false),
    ] {
        let logged = leader.try_hash_rows(sql).filter(|_| is_hashed);
        assert_eq!(copy.try_hash_rows(sql), logged, "{sql}");
    }
}
