//! Tests that no result depends on what the connection ran earlier, or on the build of SQLite.

use protocol::request::{Parameter, RequestKind, Value};
use rusqlite::Connection;

use super::{Fixture, format_reply, make_write_request};
use crate::connection::extensions::{BuiltIn, Extensions, LocalExtension};
use crate::connection::open::DatabaseOptions;
use crate::write::writer::DatabaseWriter;

fn create_database() -> Fixture {
    let mut db = Fixture::with_options(DatabaseOptions {
        extensions: Extensions::new(vec![LocalExtension::BuiltIn(BuiltIn::Vec)]),
        ..DatabaseOptions::default()
    });
    db.execute("CREATE TABLE t(a); INSERT INTO t VALUES(1), (2), (3)");
    db
}

/// Returns the result of the last statement, without restarts and with a restart before each statement.
fn run_with_and_without_restarts(statements: &[&str]) -> [String; 2] {
    [false, true].map(|restarts| {
        let mut db = create_database();
        let mut result = String::new();
        for sql in statements {
            if restarts {
                db = db.reopen();
            }
            result = db.request(sql);
        }
        result
    })
}

#[track_caller]
fn assert_independent_of_restarts(statements: &[&str]) {
    let [running, restarted] = run_with_and_without_restarts(statements);
    assert_eq!(running, restarted, "{statements:?}");
}

#[test]
fn analyze_keeps_the_change_count() {
    let setup = "CREATE VIEW v AS SELECT 1; CREATE VIRTUAL TABLE f USING fts5(a); ANALYZE";
    for sql in [
        "ANALYZE v",
        "ANALYZE f",
        "; /**/ analyze sqlite_schema",
        "ANALYZE json_each",
    ] {
        assert_independent_of_restarts(&[setup, sql]);
    }
}

#[test]
fn check_constraint_reads_the_replicated_change_count() {
    assert_independent_of_restarts(&["CREATE TABLE c(a CHECK(changes() = 3))", "INSERT INTO c VALUES(1)"]);
}

#[test]
fn new_constraint_cannot_call_the_built_in_nondeterministic_functions() {
    assert_independent_of_restarts(&["ALTER TABLE t ADD CHECK(total_changes() > 2)"]);
    let mut db = create_database();
    for call in ["random()", "sqlite_version()"] {
        let result = db.execute(&format!("ALTER TABLE t ADD CHECK({call} > 0)"));
        assert!(result.contains("can differ between nodes"), "{result}");
    }
    let sql = "CREATE TABLE e(a DEFAULT (random())); ALTER TABLE e ADD b DEFAULT (randomblob(4)); \
               ALTER TABLE e ADD CHECK(a <> b); ALTER TABLE e ADD c; ALTER TABLE e DROP c; ALTER TABLE e RENAME TO f";
    assert_eq!(db.execute(sql), "3/3");
}

#[test]
fn view_with_an_unknown_collation_fails_every_time() {
    let insert = "INSERT INTO t SELECT count(*) FROM v";
    for earlier in [insert, "PRAGMA table_list"] {
        assert_independent_of_restarts(&["CREATE VIEW v AS SELECT a COLLATE unknown FROM t", earlier, insert]);
    }
}

#[test]
fn unknown_tokenizer_fails_only_its_statement() {
    let Fixture { writer, dir, options } = Fixture::new();
    drop(writer);
    let path = dir.path().join("db.sqlite");
    let schema = "CREATE TABLE t(a); CREATE TABLE post(a); CREATE VIRTUAL TABLE f USING fts5(a, tokenize=porter);
                  INSERT INTO f VALUES('old');
                  CREATE TRIGGER index_post AFTER INSERT ON post BEGIN INSERT INTO f VALUES(new.a); END;
                  PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql=replace(sql, 'porter', 'custom')";
    Connection::open(&path).unwrap().execute_batch(schema).unwrap();
    let writer = DatabaseWriter::open(&path, &options).unwrap();
    let mut db = Fixture { writer, dir, options };

    let read_index = "SELECT (SELECT count(*) FROM post), * FROM f_content";
    let before = db.request(read_index);
    for failing in [
        "INSERT INTO f VALUES('new')",
        "INSERT OR FAIL INTO f VALUES('new')",
        "INSERT INTO post VALUES('new')",
        "DELETE FROM f WHERE rowid = 1",
    ] {
        let statements = ["INSERT INTO t VALUES(1)", failing, "INSERT INTO t VALUES(2)"];
        let reply = format_reply(&db.apply(&make_write_request(RequestKind::Execute, false, &statements)));
        assert!(reply.contains("no such tokenizer"), "{failing}: {reply}");
        assert_eq!(db.request(read_index), before, "{failing}");
    }
    assert_eq!(db.execute("DELETE FROM t"), "8/8");
}

#[test]
fn fts5_option_ends_with_its_rollback() {
    assert_independent_of_restarts(&[
        "CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('one'), ('two')",
        "INSERT INTO f(f, rank) VALUES('automerge', 8)",
        "BEGIN; INSERT INTO f(f, rank) VALUES('secure-delete', 1); ROLLBACK",
        "DELETE FROM f WHERE rowid = 1",
        "SELECT * FROM f_config",
    ]);
}

#[test]
fn fts4_option_ends_with_its_rollback() {
    let insert = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300) \
                  INSERT INTO f SELECT (SELECT count(*) FROM f) || hex(randomblob(500)) FROM n";
    assert_independent_of_restarts(&[
        "CREATE VIRTUAL TABLE f USING fts4(a)",
        insert,
        insert,
        "INSERT INTO f(f) VALUES('merge=1000,2')",
        "BEGIN; INSERT INTO f(f) VALUES('automerge=2'); ROLLBACK",
        insert,
        insert,
        "SELECT level, idx FROM f_segdir",
    ]);
}

#[test]
fn write_cannot_reach_a_value_that_depends_on_the_build() {
    let writes = [
        "INSERT INTO t VALUES(sqlite_version())",
        "UPDATE t SET a = sqlite_source_id()",
        "DELETE FROM t WHERE sqlite_compileoption_used('ENABLE_FTS5')",
        "DELETE FROM t RETURNING sqlite_compileoption_get(0)",
        "CREATE TABLE c AS SELECT vec_version()",
        "CREATE TEMP TABLE c AS SELECT vec_debug()",
        "CREATE VIEW v AS SELECT sqlite_version(); INSERT INTO t SELECT * FROM v",
        "CREATE TRIGGER r AFTER DELETE ON t BEGIN SELECT sqlite_version(); END; DELETE FROM t",
        "CREATE TABLE c(a DEFAULT (sqlite_version())); INSERT INTO c DEFAULT VALUES",
        "CREATE TABLE c(a CHECK(a <> sqlite_version())); INSERT INTO c VALUES(1)",
        "CREATE TABLE c(a, b AS (fts5_source_id()) STORED); INSERT INTO c VALUES(1)",
        "CREATE INDEX i ON t(a || fts5_source_id())",
        "ALTER TABLE t ADD b DEFAULT 1 CHECK(b <> sqlite_version())",
        "ALTER TABLE t ALTER COLUMN a TO a CHECK(a <> sqlite_version())",
        "CREATE VIEW v AS SELECT 1 AS id, sqlite_version() AS a; \
         CREATE VIRTUAL TABLE f USING fts5(a, content=v, content_rowid=id); INSERT INTO t SELECT a FROM f",
        "INSERT INTO t SELECT name FROM pragma_function_list",
        "INSERT INTO t SELECT count(*) FROM pragma_pragma_list",
        "INSERT INTO t SELECT name FROM (SELECT 'RTRIM' AS name) JOIN pragma_collation_list USING(name)",
    ];
    let mut db = create_database();
    for sql in writes {
        let result = db.request(sql);
        assert!(result.contains("between nodes"), "{sql}: {result}");
        assert_eq!(db.request("SELECT a FROM t"), "[a: 1;2;3]");
    }
    let query = "SELECT sqlite_version() AS v, sqlite_compileoption_used('ENABLE_FTS5') AS u, \
                 sqlite_compileoption_get(9999) AS g FROM pragma_function_list LIMIT 1";
    assert_eq!(db.request(query), format!("[v,u,g: {},1,NULL]", crate::version()));
}

#[test]
fn fts5_hidden_column_does_not_count_earlier_statements() {
    for source in ["notes", "notes('*id')", "notes('*reads')"] {
        assert_independent_of_restarts(&[
            "CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES('red')",
            "SELECT * FROM notes('red')",
            &format!("INSERT INTO t SELECT notes FROM {source} RETURNING a"),
        ]);
    }
}

#[test]
fn plan_does_not_depend_on_the_clock() {
    let bill = make_write_request(
        RequestKind::Request,
        false,
        &["INSERT INTO invoice SELECT customer FROM subscription WHERE due <= datetime('now') RETURNING id"],
    );
    let [cached, new] = [false, true].map(|restarts| {
        let mut db = Fixture::new();
        db.execute(
            "CREATE TABLE invoice(id); CREATE TABLE subscription(id INTEGER PRIMARY KEY, due, customer);
             CREATE INDEX by_due ON subscription(due);
             WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200)
             INSERT INTO subscription SELECT i, datetime('now', (1000 - i) || ' seconds'), i FROM n;
             ANALYZE",
        );
        assert_eq!(format_reply(&db.apply(&bill)), "[id: ]");
        if restarts {
            db = db.reopen();
        }
        let mut later = bill.clone();
        later.clock_us += 3_600_000_000;
        format_reply(&db.apply(&later))
    });
    assert_eq!(cached, new);
}

#[test]
fn planner_does_not_call_a_function_that_fails_in_a_write() {
    // SQLite compiles this statement again, while the write runs, if its parameter changes to or from 0 or 1.
    let make_request = |value| {
        let sql = "INSERT INTO t SELECT a FROM empty CROSS JOIN pair WHERE a = fts5_source_id() AND b = ?";
        let mut request = make_write_request(RequestKind::Request, true, &[sql]);
        request.statements[0].parameters = vec![Parameter::positional(Value::Integer(value))];
        request
    };
    let [cached, new] = [false, true].map(|restarts| {
        let mut db = create_database();
        db.execute(
            "CREATE TABLE empty(c); CREATE TABLE pair(a, b); CREATE INDEX by_a ON pair(a);
             INSERT INTO pair VALUES('a', 1), ('b', 2), ('c', 3); ANALYZE",
        );
        db.apply(&make_request(5));
        db.apply(&make_request(1));
        if restarts {
            db = db.reopen();
        }
        format_reply(&db.apply(&make_request(5)))
    });
    assert_eq!(cached, new);
}
