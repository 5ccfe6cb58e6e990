//! Tests loading SQL dumps, whether written by SQLite's shell, by Quorlite or by hand.

use std::fmt::Write as _;

use protocol::request::{OutcomeKind, RequestKind, Statement, WriteReply, WriteRequest};
use rusqlite::Connection;

use super::ScriptOutcome;
use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::limits::sizes::SqlLimits;
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::engine::authorizer_state::Finality;
use crate::write::entry_scope::EntryOptions;
use crate::write::statement::session;
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

mod refill;

const NOT_A_VIRTUAL_TABLE: &str = "only virtual table definitions can be inserted into sqlite_schema";

struct Fixture {
    writer: DatabaseWriter,
    dir: tempfile::TempDir,
    options: DatabaseOptions,
}

impl Fixture {
    fn new() -> Self {
        Self::with_options(DatabaseOptions::default())
    }

    fn with_options(options: DatabaseOptions) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let writer = DatabaseWriter::open(&dir.path().join("db.sqlite"), &options).unwrap();
        Self { writer, dir, options }
    }

    /// Loads a dump in its own transaction, as apply does.
    fn load(&mut self, text: &str) -> String {
        self.load_with(text, EntryOptions::default())
    }

    fn load_with(&mut self, text: &str, options: EntryOptions) -> String {
        let mut transaction = WriteTransaction::begin(&mut self.writer).unwrap();
        let scope = transaction.begin_entry(options);
        let executed = match transaction
            .run_script(&mut text.as_bytes(), 1_000_000, 7, Default::default())
            .unwrap()
        {
            ScriptOutcome::Done(executed) => executed,
            ScriptOutcome::RolledBack(executed) => {
                transaction.rollback().unwrap();
                transaction = WriteTransaction::begin(&mut self.writer).unwrap();
                executed
            }
        };
        drop(scope);
        transaction.state_mut().effect = executed.effect;
        transaction.commit_and_publish().unwrap().unwrap();
        format_reply(&executed.reply)
    }

    /// Runs an ordinary write.
    fn execute(&mut self, sql: &str) -> String {
        let write = WriteRequest {
            statements: vec![Statement::new(sql)],
            kind: RequestKind::Execute.into(),
            ..WriteRequest::default()
        };
        let mut transaction = WriteTransaction::begin(&mut self.writer).unwrap();
        let AttemptOutcome::Done(executed) = transaction
            .run(&write, SavepointPolicy::Always, RetryState::default())
            .unwrap()
        else {
            panic!("an attempt with savepoints should not need a retry");
        };
        transaction.commit_and_publish().unwrap().unwrap();
        format_reply(&executed.reply)
    }

    /// Runs a query on a separate connection.
    fn query(&self, sql: &str) -> String {
        let reader = open::open_reader(&self.dir.path().join("db.sqlite"), &self.options).unwrap();
        let mut statement = reader.prepare(sql).unwrap();
        let mut rows = statement.query([]).unwrap();
        let mut text = String::new();
        while let Some(row) = rows.next().unwrap() {
            let value: rusqlite::types::Value = row.get(0).unwrap();
            match value {
                rusqlite::types::Value::Text(cell) => text.push_str(&cell),
                rusqlite::types::Value::Integer(cell) => write!(text, "{cell}").unwrap(),
                other => write!(text, "{other:?}").unwrap(),
            }
            text.push(' ');
        }
        text.trim_end().to_owned()
    }

    fn table_names(&self) -> String {
        self.query("SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite_%' ORDER BY name")
    }
}

/// Formats a dump's reply: `last_insert_id/rows_affected` on success, or the error message.
fn format_reply(reply: &WriteReply) -> String {
    assert_eq!(reply.error, None);
    match reply.outcomes.as_slice() {
        [] => "nothing".to_owned(),
        [outcome] => match outcome.kind.as_ref().unwrap() {
            OutcomeKind::Changes(changes) => format!("{}/{}", changes.last_insert_id, changes.rows_affected),
            OutcomeKind::Error(error) => error.message.clone(),
            OutcomeKind::Rows(_) => "rows".to_owned(),
        },
        several => panic!("{several:?}"),
    }
}

/// A dump from SQLite's shell that contains every kind of table.
const SQLITE_SHELL_DUMP: &str = "PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE child(id INTEGER PRIMARY KEY AUTOINCREMENT, p REFERENCES parent(id), t TEXT DEFAULT 'a;b');
INSERT INTO child VALUES(1,7,'it''s; here');
INSERT INTO child VALUES(2,8,'no parent');
CREATE TABLE parent(id INTEGER PRIMARY KEY);
INSERT INTO parent VALUES(7);
PRAGMA writable_schema=ON;
INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','notes','notes',0,'CREATE VIRTUAL TABLE notes USING fts5(body)');
CREATE TABLE IF NOT EXISTS 'notes_data'(id INTEGER PRIMARY KEY, block BLOB);
INSERT INTO notes_data VALUES(1,X'');
INSERT INTO notes_data VALUES(10,X'00000000000000');
CREATE TABLE IF NOT EXISTS 'notes_idx'(segid, term, pgno, PRIMARY KEY(segid, term)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS 'notes_content'(id INTEGER PRIMARY KEY, c0);
CREATE TABLE IF NOT EXISTS 'notes_docsize'(id INTEGER PRIMARY KEY, sz BLOB);
CREATE TABLE IF NOT EXISTS 'notes_config'(k PRIMARY KEY, v) WITHOUT ROWID;
INSERT INTO notes_config VALUES('version',4);
ANALYZE sqlite_schema;
INSERT INTO sqlite_stat1 VALUES('child',NULL,'2');
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('child',40);
CREATE TRIGGER log AFTER INSERT ON parent BEGIN INSERT INTO notes VALUES('parent ' || new.id); SELECT CASE WHEN 1 THEN 2 END; END;
CREATE VIEW v AS SELECT * FROM child;
PRAGMA writable_schema=OFF;
COMMIT;
";

#[test]
fn sqlite_shell_dump_loads_completely() {
    for foreign_keys in [false, true] {
        let mut db = Fixture::with_options(DatabaseOptions {
            foreign_keys,
            ..DatabaseOptions::default()
        });
        // COMMIT reports the counters of the last INSERT, whose table has no triggers.
        assert_eq!(db.load(SQLITE_SHELL_DUMP), "1/1");
        assert_eq!(db.query("SELECT t FROM v ORDER BY id"), "it's; here no parent");
        assert_eq!(db.execute("INSERT INTO parent VALUES(9)"), "9/1");
        assert_eq!(db.query("SELECT body FROM notes('parent')"), "parent 9");
        assert_eq!(db.execute("INSERT INTO child(p) VALUES(9)"), "41/1");
        assert_eq!(db.query("PRAGMA integrity_check"), "ok");
        let orphan = db.execute("INSERT INTO child(p) VALUES(1000)");
        let expected = if foreign_keys {
            "FOREIGN KEY constraint failed"
        } else {
            "42/1"
        };
        assert_eq!(orphan, expected, "foreign_keys=OFF must not outlast the dump");
    }
}

#[test]
fn loaded_virtual_table_works_before_and_after_reopening() {
    let mut db = Fixture::new();
    db.load(SQLITE_SHELL_DUMP);
    assert_eq!(db.execute("INSERT INTO notes VALUES('a dog')"), "1/1");
    drop(db.writer);
    db.writer = DatabaseWriter::open(&db.dir.path().join("db.sqlite"), &db.options).unwrap();
    assert_eq!(db.execute("INSERT INTO notes VALUES('a cat')"), "2/1");
    assert_eq!(db.query("SELECT body FROM notes('cat OR dog')"), "a dog a cat");
}

#[test]
fn loaded_dump_matches_plain_sqlite() {
    let plain = tempfile::tempdir().unwrap();
    let path = plain.path().join("plain.sqlite");
    Connection::open(&path)
        .unwrap()
        .execute_batch(SQLITE_SHELL_DUMP)
        .unwrap();
    let plain = Connection::open(&path).unwrap();
    let mut db = Fixture::new();
    db.load(SQLITE_SHELL_DUMP);
    for sql in [
        "SELECT group_concat(sql, ';') FROM (SELECT sql FROM sqlite_schema WHERE tbl_name NOT LIKE 'sqlite_%' ORDER BY name)",
        "SELECT group_concat(id || p || t) FROM child",
        "SELECT group_concat(id || hex(block)) FROM notes_data",
        "SELECT group_concat(tbl || stat) FROM sqlite_stat1",
        "SELECT seq || '' FROM sqlite_sequence",
    ] {
        let expected: String = plain.query_row(sql, [], |row| row.get(0)).unwrap();
        assert_eq!(db.query(sql), expected, "{sql}");
    }
}

#[test]
fn dump_returns_the_result_of_its_last_statement() {
    let mut db = Fixture::new();
    assert_eq!(db.load("CREATE TABLE t(a); INSERT INTO t VALUES(1), (2)"), "2/2");
    assert_eq!(db.load("INSERT INTO t VALUES(3); -- done"), "0/0");
    assert_eq!(db.load("SELECT 1; UPDATE t SET a=a+1;\n"), "0/3");
    assert_eq!(db.load(" ;; \n"), "nothing");
}

#[test]
fn failure_rolls_back_the_whole_dump() {
    let mut db = Fixture::new();
    db.load("CREATE TABLE t(a PRIMARY KEY)");
    let failed = db.load("BEGIN; INSERT INTO t VALUES(1); COMMIT; CREATE TABLE u(b); INSERT INTO t VALUES(1);");
    assert_eq!(failed, "UNIQUE constraint failed: t.a");
    assert_eq!(
        (db.table_names(), db.query("SELECT count(*) FROM t")),
        ("t".to_owned(), "0".to_owned())
    );
    assert_eq!(
        db.load("CREATE TABLE u(b); nonsense; CREATE TABLE v(b)"),
        "near \"nonsense\": syntax error"
    );
    assert_eq!(db.table_names(), "t");
    assert_eq!(
        db.load("CREATE TABLE u(b); INSERT INTO u VALUES(1)"),
        "1/1",
        "the writer is still usable"
    );
}

#[test]
fn dump_ending_inside_a_transaction_is_rejected() {
    let mut db = Fixture::new();
    let truncated = &SQLITE_SHELL_DUMP[..SQLITE_SHELL_DUMP.len() - "COMMIT;\n".len()];
    assert_eq!(db.load(truncated), super::TRUNCATED_DUMP_MESSAGE);
    assert_eq!(db.table_names(), "");
    let middle = &SQLITE_SHELL_DUMP[..SQLITE_SHELL_DUMP.len() / 2];
    assert_ne!(db.load(middle), "0/0");
    assert_eq!(db.table_names(), "");
}

#[test]
fn transactions_inside_a_dump_commit_and_roll_back() {
    let mut db = Fixture::new();
    let text =
        "BEGIN; CREATE TABLE a(x); COMMIT; BEGIN; CREATE TABLE b(x); ROLLBACK; BEGIN EXCLUSIVE; CREATE TABLE c(x); END";
    assert_eq!(db.load(text), "0/0");
    assert_eq!(db.table_names(), "a c");
    assert_eq!(db.load("BEGIN; BEGIN"), session::NESTED_BEGIN_MESSAGE);
    assert_eq!(db.load("COMMIT"), session::NOTHING_TO_COMMIT_MESSAGE);
    assert_eq!(db.load("ROLLBACK"), session::NOTHING_TO_ROLL_BACK_MESSAGE);
    assert!(db.load("SAVEPOINT x").starts_with("SAVEPOINT"));
}

#[test]
fn insert_or_rollback_fails_the_dump() {
    let mut db = Fixture::new();
    db.load("CREATE TABLE t(a PRIMARY KEY); INSERT INTO t VALUES(1)");
    assert_eq!(
        db.load("CREATE TABLE u(b); INSERT OR ROLLBACK INTO t VALUES(1)"),
        "UNIQUE constraint failed: t.a"
    );
    assert_eq!(db.table_names(), "t");
    assert_eq!(db.load("INSERT INTO t VALUES(2)"), "2/1");
}

#[test]
fn leader_rejects_a_virtual_table_without_its_shadow_tables() {
    let without = |text: &str| {
        let lines: Vec<&str> = SQLITE_SHELL_DUMP.lines().filter(|line| !line.contains(text)).collect();
        lines.join("\n")
    };
    let define = |module: &str| {
        format!(
            "CREATE TABLE t(a); PRAGMA writable_schema=ON; INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)\
             VALUES('table','x','x',0,'CREATE VIRTUAL TABLE x USING {module}');"
        )
    };
    let mut db = Fixture::new();
    let tentative = EntryOptions {
        finality: Finality::Tentative,
        ..EntryOptions::default()
    };
    for (dump, expected) in [
        (without("notes_"), "shadow table notes_data is missing"),
        (without("notes_docsize"), "shadow table notes_docsize is missing"),
        (
            without("INSERT INTO notes_config"),
            "could not load virtual table notes",
        ),
        (define("rtree(id, a, b)"), "is missing"),
        (define("fts3(a)"), "x_content is missing"),
        (define("fts4(content=t)"), "x_segments is missing"),
        (define("json_each"), "is a table-valued function"),
    ] {
        let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
        let _scope = transaction.begin_entry(tentative);
        let error = transaction
            .run_script(&mut dump.as_bytes(), 1_000_000, 7, Default::default())
            .err()
            .expect(&dump);
        assert!(error.to_string().contains(expected), "{error}");
        db.writer.rollback().unwrap();
    }
    for dump in [
        SQLITE_SHELL_DUMP,
        &define("fts5vocab(notes, row)"),
        &define("from_an_extension"),
    ] {
        let mut db = Fixture::new();
        assert!(!db.load_with(dump, tentative).starts_with('!'), "{dump}");
    }
    // Only the leader checks a dump. A committed entry is final.
    assert!(!Fixture::new().load(&without("notes_")).starts_with('!'));
}

#[test]
fn only_virtual_tables_can_be_inserted_into_the_schema() {
    let mut db = Fixture::new();
    db.load("CREATE TABLE t(a)");
    let row = |values: &str| {
        format!(
            "PRAGMA writable_schema=ON; INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES({values});"
        )
    };
    for (values, expected) in [
        ("'table','x','x',2,'CREATE TABLE x(a)'", NOT_A_VIRTUAL_TABLE),
        ("'table','x','x',0,'CREATE TABLE x(a)'", NOT_A_VIRTUAL_TABLE),
        (
            "'trigger','x','t',0,'CREATE TRIGGER x AFTER INSERT ON sqlite_quorlite BEGIN SELECT 1; END'",
            NOT_A_VIRTUAL_TABLE,
        ),
        (
            "'table','x','y',0,'CREATE VIRTUAL TABLE x USING fts5(a)'",
            NOT_A_VIRTUAL_TABLE,
        ),
        (
            "'table','sqlite_x','sqlite_x',0,'CREATE VIRTUAL TABLE sqlite_x USING fts5(a)'",
            NOT_A_VIRTUAL_TABLE,
        ),
        (
            "'table','x','x',0,'CREATE VIRTUAL TABLE x USING fts5(a); DROP TABLE t'",
            NOT_A_VIRTUAL_TABLE,
        ),
        (
            "'table','x','x',0,'CREATE VIRTUAL TABLE x USING sqlite_dbpage'",
            "cannot be used in a replicated schema",
        ),
        (
            "'table','x','x',0,'CREATE VIRTUAL TABLE y USING fts5(a)'",
            "malformed database schema",
        ),
        (
            "'table','t','t',0,'CREATE VIRTUAL TABLE t USING fts5(a)'",
            "table t already exists",
        ),
    ] {
        let result = db.load(&row(values));
        assert!(result.contains(expected), "{values}: {result}");
        assert_eq!(db.table_names(), "t", "{values}");
        assert_eq!(
            db.execute("DELETE FROM t"),
            "0/0",
            "{values}: the writer is still usable"
        );
    }
    let without_writable_schema =
        "INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','x','x',0,'')";
    assert_eq!(db.load(without_writable_schema), super::SCHEMA_NOT_WRITABLE_MESSAGE);
    let other = db.load("PRAGMA writable_schema=ON; DELETE FROM sqlite_schema; ");
    assert_eq!(other, "table sqlite_master may not be modified");
    assert_eq!(
        db.load("DELETE FROM sqlite_quorlite"),
        "table sqlite_quorlite is reserved for Quorlite and cannot be used in a write"
    );
}

#[test]
fn deferred_foreign_keys_are_checked_at_the_end_of_the_dump_unless_disabled() {
    let mut db = Fixture::with_options(DatabaseOptions {
        foreign_keys: true,
        ..DatabaseOptions::default()
    });
    let tables =
        "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED);";
    assert_eq!(
        db.load(&format!("{tables} INSERT INTO c VALUES(1)")),
        "FOREIGN KEY constraint failed"
    );
    assert_eq!(
        db.load(&format!("{tables} INSERT INTO c VALUES(1); INSERT INTO p VALUES(1)")),
        "1/1"
    );
    assert_eq!(db.load("PRAGMA foreign_keys=0; INSERT INTO c VALUES(2)"), "2/1");
    assert_eq!(db.load("INSERT INTO c VALUES(3)"), "FOREIGN KEY constraint failed");
    assert_eq!(
        db.load("PRAGMA foreign_keys=0; PRAGMA foreign_keys=1; INSERT INTO c VALUES(3)"),
        "FOREIGN KEY constraint failed"
    );
    assert_eq!(
        db.load("CREATE TABLE bad(x REFERENCES sqlite_quorlite(id))"),
        system_tables::FOREIGN_KEY_MESSAGE
    );
}

#[test]
fn node_local_statements_in_a_dump_are_ignored() {
    let mut db = Fixture::new();
    let text = "PRAGMA synchronous=OFF; PRAGMA main.journal_mode=MEMORY; PRAGMA user_version=9; CREATE TABLE t(a); VACUUM; \
                PRAGMA wal_checkpoint(TRUNCATE); PRAGMA optimize";
    assert_eq!(db.load(text), "0/0");
    assert_eq!(db.query("PRAGMA user_version"), "9");
    assert_eq!(db.query("PRAGMA journal_mode"), "wal");
}

#[test]
fn each_statement_has_its_own_random_seed() {
    let mut db = Fixture::new();
    let mut text = "CREATE TABLE t(a);".to_owned();
    for _ in 0..20 {
        text.push_str(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 2000) INSERT INTO t SELECT random() FROM n;",
        );
    }
    assert_eq!(db.load(&text), "40000/2000");
    assert_eq!(db.query("SELECT count(DISTINCT a) FROM t"), "40000");
}

#[test]
fn loading_is_deterministic() {
    let scripts = [
        SQLITE_SHELL_DUMP,
        "INSERT INTO child(t) VALUES(random() || datetime('now'));",
        "INSERT INTO nobody VALUES(1)",
    ];
    let state_after = || -> (ReplicaState, String) {
        let mut db = Fixture::new();
        for text in scripts {
            db.load(text);
        }
        (
            db.writer.committed().clone(),
            db.query("SELECT group_concat(t) FROM child"),
        )
    };
    assert_eq!(state_after(), state_after());
}

#[test]
fn failed_dump_reports_the_line_number_and_is_rolled_back() {
    let mut db = Fixture::new();
    for (text, expected) in [
        (
            "CREATE TABLE t(a);\r\n\r\n-- more;\r\nINSERT INTO t VALUES(1,\r\n2);",
            "table t has 1 columns but 2 values were supplied (line 4)",
        ),
        (
            "CREATE TABLE t(a PRIMARY KEY);;\n;\nINSERT INTO t VALUES('x\ny');\nINSERT OR ROLLBACK INTO t VALUES('x\ny');",
            "UNIQUE constraint failed: t.a (line 5)",
        ),
        (
            "CREATE TABLE t(a);\nINSERT INTO t VALUES('a\0b');",
            "NUL character, which is not valid in SQL (line 2)",
        ),
        (
            "-- MySQL dump 10.13\n/*!40101 SET NAMES utf8 */;\nCREATE TABLE `t` (\n  `a` int\n) ENGINE=InnoDB;",
            "syntax error (line 3; this is a dump of MySQL",
        ),
        (
            "--\n-- PostgreSQL database dump\n--\nCREATE TABLE t(a);\nCOPY t (a) FROM stdin;\n1\n\\.\n",
            "near \"COPY\": syntax error (line 5; this is a dump of PostgreSQL",
        ),
        (
            "BEGIN TRANSACTION;\nCREATE TABLE t(a);\n/****** CORRUPTION ERROR *******/\nROLLBACK; -- due to errors\n",
            "taken from a corrupt database",
        ),
    ] {
        let result = db.load(text);
        assert!(result.contains(expected), "{result}");
        assert_eq!(db.table_names(), "", "{text}");
    }
    // A byte order mark is treated as whitespace.
    let with_bom = "\u{feff}CREATE TEMP TABLE x(a); SELECT 1;\n";
    assert!(!db.load(with_bom).contains("syntax"), "{}", db.load(with_bom));
    let trigger = "\u{feff}CREATE TABLE t(a); CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END;";
    assert_eq!(db.load(trigger), "0/0");
}

#[test]
fn dump_with_invalid_utf8_is_rejected() {
    let mut db = Fixture::new();
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    let text = b"CREATE TABLE t(a); \x1f\x8b\x08\xff";
    let ScriptOutcome::Done(executed) = transaction
        .run_script(&mut text.as_slice(), 0, 0, Default::default())
        .unwrap()
    else {
        panic!("the transaction should still be open");
    };
    assert_eq!(format_reply(&executed.reply), "string field contains invalid UTF-8");
}

/// Oversized values in a dump can be loaded and read, and survive statements that rewrite the whole table.
#[test]
fn values_over_the_length_limit_can_be_loaded_and_preserved() {
    let limits = SqlLimits {
        length_max: 100_000,
        sql_length_max: 100_000,
        ..SqlLimits::default()
    };
    let mut db = Fixture::with_options(DatabaseOptions {
        limits,
        ..DatabaseOptions::default()
    });
    let long = "ab".repeat(300_000);
    let text = format!("CREATE TABLE t(a, b, c); INSERT INTO t VALUES(1, x'{long}', 2);");
    assert_eq!(db.load(&text), "1/1");
    let error = db.execute("UPDATE t SET b=zeroblob(200000)");
    assert!(error.contains("string or blob too big"), "{error}");
    for sql in ["ALTER TABLE t DROP COLUMN a", "CREATE INDEX i ON t(b)", "DROP INDEX i"] {
        let done = db.execute(sql);
        assert!(!done.contains("too big"), "{sql}: {done}");
    }
    let again = db.execute("UPDATE t SET b=zeroblob(200000)");
    assert!(
        again.contains("string or blob too big"),
        "the limit applies again: {again}"
    );
    let reader = open::open_reader(&db.dir.path().join("db.sqlite"), &db.options).unwrap();
    let read: String = reader
        .query_row("SELECT lower(hex(b)) FROM t", [], |row| row.get(0))
        .unwrap();
    assert_eq!(read, long);
}

#[test]
fn dump_cannot_depend_on_the_layout_of_a_full_text_index() {
    let add = |sql: &str| SQLITE_SHELL_DUMP.replace("ANALYZE", &format!("{sql}; ANALYZE"));
    let mut db = Fixture::new();
    for dump in [
        add("CREATE INDEX i ON notes_idx(pgno)"),
        add("CREATE TRIGGER r AFTER INSERT ON notes_data BEGIN DELETE FROM child; END"),
        add("CREATE TABLE c(a REFERENCES notes_data)"),
        SQLITE_SHELL_DUMP.replace("block BLOB", "block BLOB REFERENCES parent"),
        SQLITE_SHELL_DUMP.replace("block BLOB", "block BLOB UNIQUE"),
    ] {
        let result = db.load(&dump);
        assert!(result.contains("layout of an FTS5 index"), "{result}");
        assert_eq!(db.table_names(), "");
    }
}

/// The first chunk of this table has been deleted, so its chunk IDs differ from the rowids that a load assigns.
#[test]
fn dump_without_rowids_restores_the_chunks_of_a_vector_table() {
    let mut db = Fixture::new();
    let dump = "PRAGMA writable_schema=ON;
        INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)
          VALUES('table','V','V',0,'CREATE VIRTUAL TABLE V USING vec0(e float[1], tag text)');
        CREATE TABLE V_metadatachunks00(rowid PRIMARY KEY, data BLOB NOT NULL);
        CREATE TABLE V_vector_chunks00(rowid PRIMARY KEY,vectors BLOB NOT NULL);
        CREATE TABLE other_vector_chunks00(rowid PRIMARY KEY,vectors BLOB NOT NULL);
        INSERT INTO V_metadatachunks00 VALUES(2,X'02'),(3,X'03');
        INSERT INTO V_vector_chunks00 VALUES(2,X'02'),(3,X'03');
        INSERT INTO other_vector_chunks00 VALUES(7,X'07');";
    assert_eq!(db.load(dump), "1/1");
    assert_eq!(
        db.query("SELECT _rowid_ || ':' || hex(data) FROM V_metadatachunks00"),
        "2:02 3:03"
    );
    assert_eq!(
        db.query("SELECT _rowid_ || ':' || hex(vectors) FROM V_vector_chunks00"),
        "2:02 3:03"
    );
    assert_eq!(db.query("SELECT _rowid_ FROM other_vector_chunks00"), "1");
}
