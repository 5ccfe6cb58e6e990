//! Tests which queries a reader runs, rejects and interrupts. The tests use a real SQLite database.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use protocol::request::{Parameter, Statement, Value};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use rusqlite::Connection;

use crate::clock::MonotonicClock;
use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::connection::values::NO_VALUES_HINT;
use crate::error::Error;
use crate::read::monitor::QueryCancelToken;
use crate::read::reader::{QueryOptions, Reader, ReaderShared};

const ENDLESS_QUERY: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT max(i) FROM n";

/// A temporary database with a writer connection and a manually advanced clock.
pub(crate) struct Fixture {
    pub(super) dir: tempfile::TempDir,
    pub(crate) writer: Connection,
    millis: Arc<AtomicU64>,
}

/// A sink that records one line per call, and calls `on_row` for each row.
pub(crate) struct RecordingSink<F: FnMut() -> ControlFlow<()> + Send> {
    pub(crate) lines: Vec<String>,
    pub(crate) on_row: F,
}

impl Fixture {
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let writer = Connection::open(dir.path().join("db.sqlite")).unwrap();
        writer
            .execute_batch(
                "PRAGMA journal_mode=WAL;
                 CREATE TABLE pet(id INTEGER PRIMARY KEY, nick VarChar(36), weight REAL, pic BLOB);
                 INSERT INTO pet VALUES(1,'Momo',4.25,NULL),(2,'Rex',NULL,x'8950')",
            )
            .unwrap();
        Self {
            dir,
            writer,
            millis: Arc::default(),
        }
    }

    fn clock(&self) -> MonotonicClock {
        let start = Instant::now();
        let millis = Arc::clone(&self.millis);
        Arc::new(move || start + Duration::from_millis(millis.load(Ordering::Relaxed)))
    }

    pub(crate) fn open_reader(&self) -> Reader {
        let connection = open::open_reader(&self.dir.path().join("db.sqlite"), &DatabaseOptions::default()).unwrap();
        Reader::new(
            connection,
            self.clock(),
            Duration::from_secs(60),
            ReaderShared::default(),
        )
        .unwrap()
    }
}

impl<F: FnMut() -> ControlFlow<()> + Send> RowSink for RecordingSink<F> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let mut line = format!("{}: {}", columns.names.join(","), columns.types.join(","));
        if !columns.tables.is_empty() {
            line = format!("{line}: {}", columns.tables.join(","));
        }
        self.lines.push(line);
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let cells: Vec<String> = cells.iter().map(|cell| format_cell(*cell)).collect();
        self.lines.push(cells.join(" "));
        (self.on_row)()
    }

    fn end(&mut self, end: ResultEnd, _: Duration) -> ControlFlow<()> {
        self.lines.push(match end {
            ResultEnd::Complete => ".".to_owned(),
            ResultEnd::Failed(text) => format!("! {text}"),
        });
        ControlFlow::Continue(())
    }
}

fn format_cell(cell: CellRef<'_>) -> String {
    match cell {
        CellRef::Null => "NULL".to_owned(),
        CellRef::Integer(value) => value.to_string(),
        CellRef::Real(value) => format!("{value:?}"),
        CellRef::Text(text) => String::from_utf8_lossy(text).into_owned(),
        CellRef::Blob(bytes) => format!("{bytes:x?}"),
    }
}

pub(crate) fn run_query(reader: &mut Reader, statements: &[Statement], options: &QueryOptions) -> Vec<String> {
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: || ControlFlow::Continue(()),
    };
    reader
        .query(statements, options, &mut sink, &QueryCancelToken::new())
        .unwrap();
    assert!(reader.connection().is_autocommit());
    sink.lines
}

fn run_sql(reader: &mut Reader, texts: &[&str]) -> Vec<String> {
    let statements: Vec<Statement> = texts.iter().map(|text| Statement::new(*text)).collect();
    run_query(reader, &statements, &QueryOptions::default())
}

#[test]
fn columns_have_names_and_lowercase_declared_types() {
    let fixture = Fixture::new();
    let lines = run_sql(
        &mut fixture.open_reader(),
        &["SELECT *, count(*) OVER () AS n FROM pet ORDER BY id"],
    );
    let expected = [
        "id,nick,weight,pic,n: integer,varchar(36),real,blob,",
        "1 Momo 4.25 NULL 2",
        "2 Rex NULL [89, 50] 2",
        ".",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn sql_without_rows_columns_or_statements_succeeds() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    assert_eq!(
        run_sql(&mut reader, &["SELECT id FROM pet WHERE 0"]),
        ["id: integer", "."]
    );
    assert_eq!(run_sql(&mut reader, &["PRAGMA foreign_keys=ON"]), [": ", "."]);
    assert_eq!(run_sql(&mut reader, &["-- note"]), [": ", "."]);
    assert_eq!(run_sql(&mut reader, &[" ; "]), [": ", "."]);
    assert!(run_sql(&mut reader, &["", ""]).is_empty());
}

#[test]
fn failed_statement_reports_its_error_and_next_statement_runs() {
    let fixture = Fixture::new();
    let lines = run_sql(
        &mut fixture.open_reader(),
        &[
            "SELECT * FROM pets",
            "SELECT abs(-9223372036854775808)",
            "SELECT 1 AS one",
            "SELEC",
        ],
    );
    let expected = [
        "! no such table: pets",
        "abs(-9223372036854775808): ",
        "! integer overflow",
        "one: ",
        "1",
        ".",
        "! near \"SELEC\": syntax error",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn error_is_reported_after_the_rows_that_preceded_it() {
    let fixture = Fixture::new();
    let sql = "SELECT abs(column1) AS a FROM (VALUES(1),(-9223372036854775808))";
    assert_eq!(
        run_sql(&mut fixture.open_reader(), &[sql]),
        ["a: ", "1", "! integer overflow"]
    );
}

#[test]
fn writes_are_rejected_and_change_nothing() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    for sql in [
        "INSERT INTO pet(id) VALUES(3)",
        "INSERT INTO pet(id) VALUES(3) RETURNING id",
        "UPDATE pet SET nick='x'",
        "DELETE FROM pet",
        "CREATE TABLE t(a)",
        "CREATE TEMP TABLE t(a)",
        "CREATE TABLE IF NOT EXISTS pet(a)",
        "DROP TABLE pet",
        "VACUUM",
        "VACUUM INTO 'copy.sqlite'",
        "PRAGMA user_version=7",
        "PRAGMA optimize",
        "PRAGMA wal_checkpoint(TRUNCATE)",
        "SELECT 1; DELETE FROM pet",
        "DELETE FROM pet; SELECT 1",
    ] {
        let lines = run_sql(&mut reader, &[sql]);
        assert_eq!(
            lines.last().unwrap(),
            "! attempt to change database via query operation",
            "{sql}"
        );
    }
    assert_eq!(
        run_sql(&mut reader, &["SELECT count(*) AS n FROM pet"]),
        ["n: ", "2", "."]
    );
    assert!(!fixture.dir.path().join("copy.sqlite").exists());
}

#[test]
fn statements_with_lasting_side_effects_are_rejected() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    for (sql, text) in [
        (
            "BEGIN",
            "a query cannot open a transaction; send BEGIN, the statements and COMMIT as a single write",
        ),
        (
            "SELECT 1; SAVEPOINT x",
            "a query cannot open a transaction; send BEGIN, the statements and COMMIT as a single write",
        ),
        ("ATTACH ':memory:' AS x", "ATTACH and DETACH are not supported"),
        ("PRAGMA hard_heap_limit=1", "disallowed pragma"),
        ("EXPLAIN PRAGMA hard_heap_limit=1", "disallowed pragma"),
        ("PRAGMA main . 'query_only' (0)", "disallowed pragma"),
        ("PRAGMA journal_mode=DELETE", "disallowed pragma"),
        ("PRAGMA secure_delete=FAST", "disallowed pragma"),
        ("SELECT load_extension('x')", "not authorized"),
    ] {
        assert_eq!(
            run_sql(&mut reader, &[sql]).last().unwrap(),
            &format!("! {text}"),
            "{sql}"
        );
    }
    assert!(reader.is_reusable());
    assert_eq!(
        run_sql(&mut reader, &["PRAGMA journal_mode"]),
        ["journal_mode: ", "wal", "."]
    );
    assert_eq!(
        run_sql(&mut reader, &["PRAGMA hard_heap_limit"]),
        ["hard_heap_limit: ", "0", "."]
    );
}

#[test]
fn setting_that_affects_results_is_applied_and_prevents_reuse() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let lines = run_sql(
        &mut reader,
        &["PRAGMA case_sensitive_like=ON", "SELECT 'a' LIKE 'A' AS x"],
    );
    assert_eq!(lines, [": ", ".", "x: ", "0", "."]);
    assert!(!reader.is_reusable());
    let mut reader = fixture.open_reader();
    assert_eq!(
        run_sql(&mut reader, &["PRAGMA cache_size=1", "PRAGMA cache_size"])[2..],
        ["cache_size: ", "-2048", "."]
    );
    assert!(reader.is_reusable());
}

#[test]
fn multi_statement_sql_returns_rows_of_last_statement() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    assert_eq!(
        run_sql(&mut reader, &["SELECT 1; SELECT id FROM pet; -- note"]),
        ["id: integer", "1", "2", "."]
    );
    assert_eq!(
        run_sql(&mut reader, &["SELECT abs(-9223372036854775808); SELECT 1"]),
        ["! integer overflow"]
    );
    assert_eq!(
        run_sql(&mut reader, &["SELECT 1; SELECT * FROM missing"]),
        ["! no such table: missing"]
    );
    let mut statement = Statement::new("SELECT ?; SELECT ?, :b AS b");
    statement.parameters = vec![
        Parameter::positional(Value::Integer(1)),
        Parameter::positional(Value::Integer(2)),
        Parameter::named("b", Value::Integer(3)),
    ];
    assert_eq!(
        run_query(&mut reader, &[statement], &QueryOptions::default()),
        ["?,b: ,", "2 3", "."]
    );
}

#[test]
fn bind_error_is_reported_after_the_columns() {
    let fixture = Fixture::new();
    let lines = run_sql(&mut fixture.open_reader(), &["SELECT ? AS a"]);
    let expected_error = format!("! not enough args to execute query: want 1 got 0{NO_VALUES_HINT}");
    assert_eq!(lines, ["a: ", expected_error.as_str()]);
}

#[test]
fn qualify_columns_reports_source_tables() {
    let fixture = Fixture::new();
    let sql = "WITH o AS (SELECT nick AS nm, id+1 AS x FROM pet AS p WHERE id=1) SELECT nm, x, 7 FROM o";
    let statement = Statement {
        qualifies_columns: true,
        ..Statement::new(sql)
    };
    let lines = run_query(&mut fixture.open_reader(), &[statement], &QueryOptions::default());
    assert_eq!(lines, ["nm,x,7: varchar(36),,: pet,,", "Momo 2 7", "."]);
}

/// SQLite counts the steps of the cached COMMIT across queries, so some of these queries call the progress handler
/// during their COMMIT.
#[test]
fn canceled_query_always_ends_its_transaction() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let statements = [Statement::new("SELECT id FROM pet")];
    for attempt in 0..crate::read::monitor::STEPS_PER_PROGRESS_CALL {
        let cancel = QueryCancelToken::new();
        let mut sink = RecordingSink {
            lines: Vec::new(),
            on_row: || {
                cancel.cancel();
                ControlFlow::Continue(())
            },
        };
        let result = reader.query(&statements, &QueryOptions::default(), &mut sink, &cancel);
        assert!(matches!(result, Err(Error::Interrupted)), "{attempt}: {result:?}");
        assert!(reader.is_reusable(), "{attempt}");
    }
}

#[test]
fn cached_statement_sees_schema_change() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let sql = "SELECT * FROM pet WHERE id=1";
    assert_eq!(run_sql(&mut reader, &[sql])[1], "1 Momo 4.25 NULL");
    fixture.writer.execute_batch("ALTER TABLE pet DROP COLUMN pic").unwrap();
    assert_eq!(
        run_sql(&mut reader, &[sql]),
        ["id,nick,weight: integer,varchar(36),real", "1 Momo 4.25", "."]
    );
    fixture.writer.execute_batch("DROP TABLE pet").unwrap();
    assert_eq!(run_sql(&mut reader, &[sql]), ["! no such table: pet"]);
}

/// Runs the SQL strings in `texts`, and inserts a row on another connection as soon as the first result row arrives.
/// Returns the counts that the queries reported.
fn query_counts_with_concurrent_insert(fixture: &Fixture, texts: &[&str], transaction: bool) -> Vec<String> {
    let writer = parking_lot::Mutex::new(Connection::open(fixture.dir.path().join("db.sqlite")).unwrap());
    let mut inserted = false;
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: || {
            if !std::mem::replace(&mut inserted, true) {
                writer
                    .lock()
                    .execute_batch("INSERT INTO pet(nick) VALUES('new')")
                    .unwrap();
            }
            ControlFlow::Continue(())
        },
    };
    let statements: Vec<Statement> = texts.iter().map(|text| Statement::new(*text)).collect();
    let options = QueryOptions {
        transaction,
        ..QueryOptions::default()
    };
    fixture
        .open_reader()
        .query(&statements, &options, &mut sink, &QueryCancelToken::new())
        .unwrap();
    sink.lines.retain(|line| line.parse::<i64>().is_ok());
    sink.lines
}

#[test]
fn statements_share_a_snapshot_only_in_a_transaction() {
    let count = "SELECT count(*) FROM pet";
    assert_eq!(
        query_counts_with_concurrent_insert(&Fixture::new(), &[count, count], true),
        ["2", "2"]
    );
    assert_eq!(
        query_counts_with_concurrent_insert(&Fixture::new(), &[count, count], false),
        ["2", "3"]
    );
    let failing = [
        "SELECT * FROM missing",
        count,
        "SELECT abs(-9223372036854775808)",
        count,
    ];
    assert_eq!(
        query_counts_with_concurrent_insert(&Fixture::new(), &failing, true),
        ["2", "2"]
    );
}

#[test]
fn finished_or_aborted_query_does_not_block_checkpoint() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    run_sql(&mut reader, &["SELECT * FROM pet", "SELECT 1; SELECT * FROM pet"]);
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: || ControlFlow::Break(()),
    };
    let statements = [Statement::new("SELECT * FROM pet"), Statement::new("SELECT 1")];
    reader
        .query(
            &statements,
            &QueryOptions::default(),
            &mut sink,
            &QueryCancelToken::new(),
        )
        .unwrap();
    assert_eq!(
        sink.lines.len(),
        2,
        "a sink must not be called again after it returns Break"
    );
    fixture
        .writer
        .execute_batch("INSERT INTO pet(nick) VALUES('new')")
        .unwrap();
    let busy: i64 = fixture
        .writer
        .query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0))
        .unwrap();
    assert_eq!(busy, 0);
}

#[test]
fn deadline_fails_running_and_later_statements() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let clock = fixture.clock();
    let millis = Arc::clone(&fixture.millis);
    let options = QueryOptions {
        deadline: Some(clock() + Duration::from_millis(50)),
        ..QueryOptions::default()
    };
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: move || {
            millis.store(60, Ordering::Relaxed);
            ControlFlow::Continue(())
        },
    };
    let statements = [
        Statement::new("SELECT 1 AS a"),
        Statement::new(ENDLESS_QUERY),
        Statement::new("SELECT 2"),
    ];
    reader
        .query(&statements, &options, &mut sink, &QueryCancelToken::new())
        .unwrap();
    assert_eq!(sink.lines, ["a: ", "1", ".", "! query timeout", "! query timeout"]);
}

#[test]
fn deadline_interrupts_running_statement() {
    let fixture = Fixture::new();
    let connection = open::open_reader(&fixture.dir.path().join("db.sqlite"), &DatabaseOptions::default()).unwrap();
    // Each clock read advances the time by one millisecond.
    let start = Instant::now();
    let clock_reads = AtomicU64::new(0);
    let clock: MonotonicClock =
        Arc::new(move || start + Duration::from_millis(clock_reads.fetch_add(1, Ordering::Relaxed)));
    let mut reader = Reader::new(connection, clock, Duration::from_secs(60), ReaderShared::default()).unwrap();
    let options = QueryOptions {
        deadline: Some(start + Duration::from_millis(500)),
        ..QueryOptions::default()
    };
    let lines = run_query(&mut reader, &[Statement::new(ENDLESS_QUERY)], &options);
    assert_eq!(lines, ["max(i): ", "! query timeout"]);
}

#[test]
fn query_is_canceled_at_maximum_snapshot_age() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let millis = Arc::clone(&fixture.millis);
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: move || {
            millis.fetch_add(60_001, Ordering::Relaxed);
            ControlFlow::Continue(())
        },
    };
    let statements = [
        Statement::new("VALUES(1),(2),(3)"),
        Statement::new("SELECT 'fresh' AS f"),
    ];
    reader
        .query(
            &statements,
            &QueryOptions::default(),
            &mut sink,
            &QueryCancelToken::new(),
        )
        .unwrap();
    let expected = [
        "column1: ",
        "1",
        "! query canceled because its snapshot was open for more than 60s",
        "f: ",
        "fresh",
        ".",
    ];
    assert_eq!(sink.lines, expected);
}

#[test]
fn cancel_from_another_thread_stops_only_the_running_query() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let cancel = QueryCancelToken::new();
    let started = std::sync::Barrier::new(2);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            started.wait();
            cancel.cancel();
        });
        started.wait();
        let mut sink = RecordingSink {
            lines: Vec::new(),
            on_row: || ControlFlow::Continue(()),
        };
        let result = reader.query(
            &[Statement::new(ENDLESS_QUERY)],
            &QueryOptions::default(),
            &mut sink,
            &cancel,
        );
        assert!(matches!(result, Err(Error::Interrupted)));
    });
    assert_eq!(run_sql(&mut reader, &["SELECT 1 AS a"]), ["a: ", "1", "."]);
}

#[test]
fn invalid_utf8_is_returned_as_stored() {
    let fixture = Fixture::new();
    fixture
        .writer
        .execute_batch("INSERT INTO pet(id,nick) VALUES(9, CAST(x'ff00fe' AS TEXT))")
        .unwrap();
    let lines = run_sql(
        &mut fixture.open_reader(),
        &["SELECT nick, hex(nick) AS h FROM pet WHERE id=9"],
    );
    assert_eq!(lines[1], "\u{fffd}\0\u{fffd} FF00FE");
}

#[test]
fn corrupt_page_is_reported_to_client_and_node() {
    let fixture = Fixture::new();
    fixture
        .writer
        .execute_batch(
            "CREATE TABLE big(a);
             WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 500)
             INSERT INTO big SELECT hex(zeroblob(100)) FROM n;
             PRAGMA wal_checkpoint(TRUNCATE)",
        )
        .unwrap();
    let path = fixture.dir.path().join("db.sqlite");
    let mut bytes = std::fs::read(&path).unwrap();
    let middle = bytes.len() / 4096 / 2 * 4096;
    bytes[middle..middle + 4096].fill(0xff);
    std::fs::write(&path, bytes).unwrap();
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: || ControlFlow::Continue(()),
    };
    let statements = [
        Statement::new("SELECT sum(length(a)) AS s FROM big"),
        Statement::new("SELECT 1"),
    ];
    let result = fixture.open_reader().query(
        &statements,
        &QueryOptions::default(),
        &mut sink,
        &QueryCancelToken::new(),
    );
    assert!(matches!(result, Err(Error::CorruptDatabase { .. })));
    assert_eq!(sink.lines, ["s: ", "! database disk image is malformed"]);
}

#[test]
fn restricted_query_can_read_only_listed_tables() {
    let fixture = Fixture::new();
    let schema = "CREATE TABLE secret(id INTEGER PRIMARY KEY, word);
                  INSERT INTO secret VALUES(1,'xyzzy');
                  CREATE TABLE toy(name);
                  CREATE VIEW sizes AS SELECT count(*) AS size FROM pet;
                  CREATE VIEW hints AS SELECT length(word) AS size FROM secret";
    fixture.writer.execute_batch(schema).unwrap();
    let mut reader = fixture.open_reader();
    // Cache the statement on this connection, as another user's query would.
    run_sql(&mut reader, &["SELECT word FROM secret"]);
    let mut tables = common::grants::TableGrants::for_reading(["PET", "sizes", "hints"]);
    tables.add("toy", &[common::grants::TableAction::Insert]);
    let options = QueryOptions {
        tables: Some(tables.into()),
        ..QueryOptions::default()
    };
    let mut query = |sql: &str| run_query(&mut reader, &[Statement::new(sql)], &options);
    for (sql, row) in [
        ("SELECT nick FROM pet WHERE id=1", "Momo"),
        ("SELECT count(*) FROM pet", "2"),
        ("SELECT size FROM sizes", "2"),
        ("WITH c AS (SELECT 7 AS a) SELECT a FROM c", "7"),
    ] {
        assert_eq!(query(sql)[1..], [row, "."], "{sql}");
    }
    for (sql, table) in [
        ("SELECT word FROM secret", "secret"),
        ("SELECT count(*) FROM secret", "secret"),
        ("SELECT 1 FROM secret", "secret"),
        ("SELECT nick FROM pet WHERE nick IN (SELECT word FROM secret)", "secret"),
        ("SELECT nick FROM pet JOIN toy", "toy"),
        ("WITH pet AS (SELECT word FROM secret) SELECT * FROM pet", "secret"),
        ("SELECT size FROM hints", "secret"),
        ("EXPLAIN SELECT word FROM secret", "secret"),
        ("SELECT sql FROM sqlite_master", "sqlite_master"),
        ("SELECT * FROM pragma_table_list", "pragma_table_list"),
    ] {
        assert_eq!(query(sql), [format!("! not authorized to read table {table}")], "{sql}");
    }
    assert_eq!(query("PRAGMA table_info(secret)"), ["! disallowed pragma"]);
    assert_eq!(query("SELECT * FROM toy"), ["! not authorized to read table toy"]);
    for own in ["PRAGMA table_xinfo(toy)", "SELECT name FROM pragma_table_info('toy')"] {
        assert!(query(own)[1].contains("name"), "{:?}", query(own));
    }
    let other = query("SELECT name FROM pragma_table_info('secret')").concat();
    assert!(other.contains('!') && !other.contains("word"), "{other}");
    assert_eq!(reader.restriction(), options.tables.as_deref());
}
