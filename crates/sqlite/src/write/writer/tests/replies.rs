//! Tests the contents of write replies: counters, rows, errors and atomicity.

use protocol::request::{Parameter, RequestKind, RowCondition, Statement, Value};
use protocol::version::ClusterVersion;

use super::{Fixture, format_reply, make_write_request, query_with_plain_sqlite};
use crate::connection::open::DatabaseOptions;

#[test]
fn non_dml_statements_report_the_previous_counters() {
    let mut db = Fixture::new();
    assert_eq!(db.execute("CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT)"), "0/0");
    assert_eq!(db.execute("INSERT INTO pet(nick) VALUES('a')"), "1/1");
    assert_eq!(db.execute("CREATE TABLE other(x)"), "1/1");
    assert_eq!(db.execute("DROP TABLE other"), "1/1");
    let mut db = db.reopen();
    assert_eq!(db.execute("UPDATE pet SET nick='b'"), "1/1");
    assert_eq!(db.execute("DELETE FROM pet WHERE id=99"), "1/0");
    assert_eq!(db.execute("SELECT * FROM pet"), "1/0");
    assert_eq!(db.execute("-- nothing"), "0/0");
    assert_eq!(db.execute(";"), "0/0");
}

#[test]
fn creating_an_existing_virtual_table_keeps_the_counters() {
    const CREATE_VIRTUAL_TABLE_SQL: &str = "CREATE VIRTUAL TABLE IF NOT EXISTS words USING fts5(word)";
    let mut db = Fixture::new();
    db.execute(CREATE_VIRTUAL_TABLE_SQL);
    db.execute("CREATE TABLE t(a)");
    db.execute("INSERT INTO t VALUES(1),(2)");
    assert_eq!(db.execute(CREATE_VIRTUAL_TABLE_SQL), "2/2");
    // A replica that has restarted must report the same counters.
    let mut db = db.reopen();
    assert_eq!(db.execute(CREATE_VIRTUAL_TABLE_SQL), "2/2");
}

#[test]
fn last_rowid_survives_the_flush_of_a_full_text_table() {
    for module in ["fts3", "fts4", "fts5"] {
        let mut db = Fixture::new();
        db.execute(&format!("CREATE VIRTUAL TABLE words USING {module}(word)"));
        assert_eq!(db.execute("INSERT INTO words VALUES('a'),('b')"), "2/2");
        assert_eq!(db.request("SELECT last_insert_rowid() AS id"), "[id: 2]", "{module}");
    }
}

#[test]
fn change_counters_survive_a_restart() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    db.execute("INSERT INTO t VALUES(1),(2),(3)");
    let mut db = db.reopen();
    assert_eq!(
        db.request("SELECT changes(), total_changes(), last_insert_rowid()"),
        "[changes(),total_changes(),last_insert_rowid(): 3,3,3]"
    );
    assert_eq!(db.execute("INSERT INTO t SELECT changes()"), "4/1");
    assert_eq!(db.request("SELECT max(rowid), a FROM t"), "[max(rowid),a: 4,3]");
    assert_eq!(
        db.request("SELECT changes(), total_changes()"),
        "[changes(),total_changes(): 1,4]"
    );
}

#[test]
fn execute_returns_rows_for_returning_but_not_select() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a INTEGER, b TEXT)");
    assert_eq!(db.execute("INSERT INTO t VALUES(1,'x') RETURNING a, b"), "[a,b: 1,x]");
    assert_eq!(db.execute("INSERT INTO t VALUES(2,'y')\nRETURNING\n*"), "[a,b: 2,y]");
    assert_eq!(db.execute("SELECT 'returning '"), "2/1");
    assert_eq!(db.execute("EXPLAIN INSERT INTO t VALUES(1,2)"), "2/1");
    assert_eq!(db.execute("DELETE FROM t WHERE a=7 RETURNING a"), "[a: ]");
}

#[test]
fn request_with_reads_and_writes_returns_rows_for_the_reads() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a INTEGER)");
    let reply = db.apply(&make_write_request(
        RequestKind::Request,
        true,
        &[
            "INSERT INTO t VALUES(5)",
            "SELECT a FROM t",
            "PRAGMA table_info(t)",
            "PRAGMA user_version=3",
        ],
    ));
    assert_eq!(
        format_reply(&reply),
        "1/1 | [a: 5] | [cid,name,type,notnull,dflt_value,pk: 0,a,INTEGER,0,NULL,0] | 1/1"
    );
    assert_eq!(db.request("SELECT abs(-9223372036854775808)"), "!integer overflow");
    assert_eq!(
        db.request("SELECT abs(a) FROM (SELECT 1 AS a UNION ALL SELECT -9223372036854775808)"),
        "[abs(a): 1 !integer overflow]"
    );
    assert_eq!(db.request("SELEC 1"), "!near \"SELEC\": syntax error");
}

#[test]
fn atomic_request_stops_and_rolls_back_at_the_first_error() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a PRIMARY KEY)");
    let reply = db.execute_atomic(&[
        "INSERT INTO t VALUES(1)",
        "INSERT INTO t VALUES(1)",
        "INSERT INTO t VALUES(2)",
    ]);
    assert_eq!(reply, "1/1 | !UNIQUE constraint failed: t.a");
    assert_eq!(db.request("SELECT count(*) FROM t"), "[count(*): 0]");
    let reply = db.execute_atomic(&[
        "CREATE TABLE u(x)",
        "INSERT INTO u VALUES(1)",
        "INSERT INTO nowhere VALUES(1)",
    ]);
    assert!(reply.ends_with("!no such table: nowhere"), "{reply}");
    assert_eq!(db.request("SELECT * FROM u"), "!no such table: u");
}

#[test]
fn sql_strings_of_a_non_atomic_request_fail_independently() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a PRIMARY KEY)");
    let reply = db.apply(&make_write_request(
        RequestKind::Execute,
        false,
        &[
            "INSERT INTO t VALUES(1)",
            "",
            "INSERT INTO t VALUES(1)",
            "INSERT INTO t VALUES(2)",
        ],
    ));
    assert_eq!(format_reply(&reply), "1/1 | !UNIQUE constraint failed: t.a | 2/1");
}

#[test]
fn multi_statement_string_is_atomic_and_has_one_result() {
    let mut db = Fixture::new();
    assert_eq!(
        db.execute("CREATE TABLE t(a PRIMARY KEY); INSERT INTO t VALUES(1); INSERT INTO t VALUES(2);\n"),
        "2/1"
    );
    assert_eq!(
        db.execute("INSERT INTO t VALUES(3); INSERT INTO t VALUES(3); INSERT INTO t VALUES(4)"),
        "!UNIQUE constraint failed: t.a"
    );
    assert_eq!(db.request("SELECT group_concat(a) FROM t"), "[group_concat(a): 1,2]");
    assert_eq!(db.execute("INSERT INTO t VALUES(5); -- done"), "0/0");
    assert_eq!(db.request("SELECT group_concat(a) FROM t"), "[group_concat(a): 1,2,5]");
}

#[test]
fn statements_consume_parameter_values_in_order() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    let mut request = make_write_request(
        RequestKind::Execute,
        false,
        &["INSERT INTO t VALUES(?); INSERT INTO t VALUES(?)"],
    );
    request.statements[0].parameters = vec![
        Parameter::positional(Value::Integer(1)),
        Parameter::positional(Value::Text("two".into())),
    ];
    assert_eq!(format_reply(&db.apply(&request)), "2/1");
    assert_eq!(db.request("SELECT group_concat(a) FROM t"), "[group_concat(a): 1,two]");
    request.statements[0].parameters.pop();
    assert_eq!(
        format_reply(&db.apply(&request)),
        "!not enough args to execute query: want 1 got 1"
    );
    assert_eq!(db.request("SELECT count(*) FROM t"), "[count(*): 2]");
}

#[test]
fn rollback_forced_by_sqlite_affects_only_the_failing_sql_string() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a PRIMARY KEY)");
    db.execute("CREATE TRIGGER no BEFORE INSERT ON t WHEN new.a<0 BEGIN SELECT RAISE(ROLLBACK, 'no'); END");
    let reply = db.apply(&make_write_request(
        RequestKind::Execute,
        false,
        &[
            "INSERT INTO t VALUES(1)",
            "INSERT INTO t VALUES(-1)",
            "INSERT INTO t VALUES(abs(random()))",
            "INSERT OR ROLLBACK INTO t VALUES(1)",
            "INSERT INTO t VALUES(4)",
        ],
    ));
    assert_eq!(
        format_reply(&reply),
        "1/1 | !no | 2/1 | !UNIQUE constraint failed: t.a | 3/1"
    );
    assert_eq!(db.request("SELECT count(*) FROM t"), "[count(*): 3]");
    let reply = db.execute_atomic(&[
        "INSERT INTO t VALUES(8)",
        "INSERT INTO t VALUES(-1)",
        "INSERT INTO t VALUES(9)",
    ]);
    assert_eq!(reply, "4/1 | !no");
    assert_eq!(db.request("SELECT count(*) FROM t"), "[count(*): 3]");
}

#[test]
fn deferred_foreign_keys_are_checked_after_each_string_or_atomic_request() {
    let mut db = Fixture::with_options(DatabaseOptions {
        foreign_keys: true,
        ..DatabaseOptions::default()
    });
    db.execute("CREATE TABLE p(id INTEGER PRIMARY KEY)");
    db.execute("CREATE TABLE c(p REFERENCES p(id) DEFERRABLE INITIALLY DEFERRED)");
    assert_eq!(db.execute("INSERT INTO c VALUES(1)"), "!FOREIGN KEY constraint failed");
    assert_eq!(
        db.execute_atomic(&["INSERT INTO c VALUES(1)", "INSERT INTO p VALUES(1)"]),
        "1/1 | 1/1"
    );
    assert_eq!(
        db.execute_atomic(&["INSERT INTO c VALUES(2)", "INSERT INTO c VALUES(1)"]),
        "!!FOREIGN KEY constraint failed"
    );
    assert_eq!(
        db.execute_atomic(&["PRAGMA defer_foreign_keys=ON", "SELECT 1", "INSERT INTO c VALUES(3)"]),
        "!!FOREIGN KEY constraint failed"
    );
    assert_eq!(db.request("SELECT count(*) FROM c"), "[count(*): 1]");
}

#[test]
fn vacuum_must_be_the_only_statement_and_preserves_system_tables() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    db.execute("INSERT INTO t VALUES(1)");
    assert_eq!(db.execute(" -- tidy\n VACUUM"), "0/0");
    assert_eq!(
        db.execute("VACUUM; SELECT 1"),
        "!cannot VACUUM from within a transaction"
    );
    let endless = "VACUUM into (WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT max(x) FROM c)";
    assert!(db.execute(endless).starts_with("!ATTACH"));
    assert!(db.execute("VACUUM INTO '/tmp/never'").starts_with("!ATTACH"));
    assert_eq!(db.execute("INSERT INTO t VALUES(2)"), "2/1");
    assert_eq!(
        query_with_plain_sqlite(&db.path(), "PRAGMA integrity_check"),
        "Text(\"ok\")"
    );
    let db = db.reopen();
    assert_eq!(db.writer.committed().last_rowid, 2);
}

#[test]
fn time_random_and_math_functions_are_deterministic() {
    let table = "CREATE TABLE t(a DEFAULT CURRENT_TIMESTAMP, r DEFAULT (random()), b DEFAULT (randomblob(4)))";
    let mut db = Fixture::new();
    db.execute(table);
    let mut other = Fixture::new();
    other.execute(table);
    let sql = "INSERT INTO t DEFAULT VALUES RETURNING a, r, hex(b), datetime('now'), date('now','localtime'), exp(1.5)";
    let first = db.execute(sql);
    assert_eq!(first, other.execute(sql));
    assert!(first.contains("2023-11-14 22:13:20"), "{first}");
    let mut earlier_clock_request = make_write_request(
        RequestKind::Request,
        false,
        &["SELECT unixepoch('now'), typeof(randomblob(0)), length(randomblob(-4))"],
    );
    earlier_clock_request.clock_us -= 900_000;
    assert_eq!(
        format_reply(&db.apply(&earlier_clock_request)),
        "[unixepoch('now'),typeof(randomblob(0)),length(randomblob(-4)): 1700000000,blob,1]",
        "a slightly earlier timestamp must not move time backward"
    );
}

#[test]
fn cached_statement_behaves_like_a_new_one() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    for n in 1..4 {
        let mut insert = make_write_request(RequestKind::Execute, false, &["INSERT INTO t VALUES(?) RETURNING a"]);
        insert.statements[0] = Statement {
            sql: insert.statements[0].sql.clone(),
            parameters: vec![Parameter::positional(Value::Integer(n))],
            ..Statement::default()
        };
        assert_eq!(format_reply(&db.apply(&insert)), format!("[a: {n}]"));
    }
    db.execute("ALTER TABLE t RENAME COLUMN a TO b");
    assert!(
        db.execute("INSERT INTO t VALUES(?) RETURNING a")
            .starts_with("!no such column")
    );
}

#[test]
fn all_built_in_virtual_table_modules_are_writable() {
    let mut db = Fixture::new();
    for (module, row) in [
        ("fts3(a)", "('x')"),
        ("fts4(a)", "('x')"),
        ("fts5(a)", "('x')"),
        ("rtree(id, a, b)", "(1, 2, 3)"),
        ("geopoly(a)", "('[[0,0],[1,0],[0,1],[0,0]]', 1)"),
    ] {
        let created = db.execute(&format!("CREATE VIRTUAL TABLE v USING {module}"));
        assert!(!created.starts_with('!'), "{module}: {created}");
        let inserted = db.execute(&format!("INSERT INTO v VALUES{row}"));
        assert!(inserted.ends_with("/1"), "{module}: {inserted}");
        db.execute("DROP TABLE v");
    }
    let error = db.execute("CREATE TABLE t AS SELECT * FROM pragma_page_size");
    assert!(error.starts_with('!'), "{error}");
}

#[test]
fn unmet_row_condition_rolls_back_the_request() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)");
    db.execute("INSERT INTO account VALUES(1, 10),(2, 0)");
    let mut transfer = |id: i64, condition: RowCondition| {
        let debit_sql = format!("UPDATE account SET balance=balance-7 WHERE id={id} AND balance>=7");
        // The request is not marked atomic. The condition makes it atomic.
        let mut request = make_write_request(
            RequestKind::Execute,
            false,
            &["UPDATE account SET balance=balance+7 WHERE id=2", &debit_sql],
        );
        request.statements[1].condition = Some(condition);
        let reply = db.apply(&request);
        let code = reply.error.as_ref().map(|error| error.code.clone()).unwrap_or_default();
        (
            format_reply(&reply),
            code,
            query_with_plain_sqlite(&db.path(), "SELECT sum(balance * 100 / id) FROM account"),
        )
    };
    let exactly_one = RowCondition { min: 1, max: Some(1) };
    let at_least_one = RowCondition { min: 1, max: None };
    let done = |reply: &str, balances: &str| (reply.to_owned(), String::new(), balances.to_owned());
    assert_eq!(transfer(1, exactly_one), done("2/1 | 2/1", "Integer(650)"));
    let (reply, code, balances) = transfer(1, exactly_one);
    assert!(reply.contains("statement 2 changed 0 rows instead of 1;"), "{reply}");
    assert_eq!((code.as_str(), balances.as_str()), ("condition_failed", "Integer(650)"));
    let (reply, code, _) = transfer(3, at_least_one);
    assert!(reply.contains("instead of at least 1;"), "{reply}");
    assert_eq!(code, "condition_failed");
}

#[test]
fn column_names_count_toward_the_reply_limit() {
    let mut fixture = Fixture::with_limits(crate::SqlLimits {
        reply_bytes_max: 10_000,
        ..crate::SqlLimits::default()
    });
    fixture.execute(&format!("CREATE TABLE t({})", "c".repeat(4000)));
    let reply = fixture.apply(&make_write_request(
        RequestKind::Request,
        false,
        &["INSERT INTO t VALUES(1) RETURNING *"; 3],
    ));
    let shown = format_reply(&reply);
    assert_eq!(shown.matches("exceed the reply size limit").count(), 1, "{shown}");
    assert!(
        fixture
            .request("SELECT 'rows: ' || count(*) FROM t")
            .contains("rows: 2")
    );
}

#[test]
fn long_error_messages_are_truncated() {
    let mut fixture = Fixture::new();
    fixture.execute(&format!("CREATE TABLE t({} NOT NULL)", "é".repeat(50_000)));
    for (count, bytes_max) in [(1, 16 * 1024), (256, 4096)] {
        let reply = fixture.apply(&make_write_request(
            RequestKind::Execute,
            false,
            &vec!["INSERT INTO t VALUES(NULL)"; count],
        ));
        assert_eq!(reply.outcomes.len(), count);
        for outcome in reply.outcomes {
            let Some(protocol::request::OutcomeKind::Error(crate::SqlError { message, .. })) = outcome.kind else {
                panic!("no error")
            };
            assert!(
                message.starts_with("NOT NULL constraint failed: t.é") && message.ends_with("é..."),
                "{message}"
            );
            assert!(
                (bytes_max..=bytes_max + 3).contains(&message.len()),
                "{}",
                message.len()
            );
        }
    }
}

/// SQLite does not expect these statements to fail, and opens no statement journal for them. It therefore cannot roll
/// back the rows that they wrote before the failure, and Quorlite must do so.
#[test]
fn failed_statement_without_statement_journal_is_rolled_back() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a INT) STRICT; CREATE TABLE src(j); INSERT INTO src VALUES('[1,2]'), ('oops')");
    for sql in [
        "INSERT INTO t SELECT value FROM src, json_each(src.j)",
        "INSERT INTO t VALUES(1), ('x')",
    ] {
        assert!(db.execute(sql).starts_with('!'), "{sql}");
        assert_eq!(db.request("SELECT a FROM t"), "[a: ]", "{sql}");
    }
}

#[test]
fn single_atomic_statement_keeps_no_rows_after_or_fail() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a UNIQUE)");
    let insert = "INSERT OR FAIL INTO t VALUES(1), (1)";
    let count = "SELECT count(*) AS n FROM t";
    assert!(db.execute_atomic(&[insert]).contains("UNIQUE"));
    assert_eq!(db.request(count), db.request("SELECT 0 AS n"));
    assert!(db.execute(insert).contains("UNIQUE"));
    assert_eq!(db.request(count), db.request("SELECT 1 AS n"));
}

#[test]
fn changes_in_a_trigger_counts_the_previous_statement() {
    // Version 8 returns the count from before the triggering statement instead of 0.
    for (version, expected) in [(ClusterVersion::V8, "a=1"), (ClusterVersion::V9, "a=1 b=2 c=1")] {
        let mut db = Fixture::with_version(version);
        db.execute(
            "CREATE TABLE visit(page); CREATE TABLE total(page PRIMARY KEY, n);
             CREATE TRIGGER counted AFTER INSERT ON visit BEGIN
               UPDATE total SET n = n + 1 WHERE page = new.page;
               INSERT INTO total SELECT new.page, 1 WHERE changes() = 0;
             END",
        );
        for page in ["a", "b", "c", "b"] {
            db.execute(&format!("INSERT INTO visit VALUES('{page}')"));
        }
        assert_eq!(
            db.request("SELECT group_concat(page || '=' || n, ' ') AS totals FROM total"),
            format!("[totals: {expected}]")
        );
    }
}
