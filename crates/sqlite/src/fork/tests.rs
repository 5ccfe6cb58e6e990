//! Tests transactions end to end: their statements run in a fork, and `Writer::run_transaction` commits them.

use std::sync::Arc;
use std::time::Instant;

use command::Position;
use command::entry::{Transaction, TransactionStatement};
use command::request::{Kind, OutcomeKind, SessionCounters, Statement, Value, WriteRequest};
use rusqlite::Connection;

use super::{Fork, ForkError, ForkLimits, ForkOptions, ForkPool, RunLimits, ShownResult};
use crate::disk;
use crate::generations::GenerationStore;
use crate::open::Options;
use crate::read::pool::{Readers, ReadersOptions};
use crate::write::execute::{Conclusion, RetryState, SavepointPolicy};
use crate::write::transaction::TransactionEnd;
use crate::write::writer::Writer;

mod differential;

const CLOCK_US: i64 = 1_700_000_000_123_000;

/// A database with its writer, and the pool of its forks.
struct Database {
    writer: Writer,
    pool: ForkPool,
    index: u64,
    _generations: GenerationStore,
    _dir: tempfile::TempDir,
}

/// A transaction of a client.
struct Client {
    fork: Fork,
    entry: Transaction,
    clock_us: i64,
}

impl Database {
    fn new() -> Self {
        Self::with(ForkLimits::default())
    }

    fn with(limits: ForkLimits) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let options = Options::default();
        let generation = generations.current().clone();
        let writer = Writer::open(&generation.database(), &options).unwrap();
        let clock = Arc::new(Instant::now);
        let readers = Readers::new(generation, options.clone(), ReadersOptions::default(), clock);
        Self {
            writer,
            pool: ForkPool::new(Arc::new(readers), options, limits),
            index: 0,
            _generations: generations,
            _dir: dir,
        }
    }

    fn begin(&self) -> Client {
        self.begin_with(SessionCounters::default())
    }

    fn begin_with(&self, counters: SessionCounters) -> Client {
        let options = ForkOptions {
            foreign_keys: true,
            counters,
            ..ForkOptions::default()
        };
        let fork = self.pool.open(&options).unwrap();
        Client {
            entry: Transaction {
                base: fork.base(),
                foreign_keys: true,
                last_insert_rowid: counters.last_insert_rowid,
                changes: counters.changes,
                total_changes: counters.total_changes,
                ..Transaction::default()
            },
            fork,
            clock_us: CLOCK_US + self.index as i64 * 1_000_000,
        }
    }

    /// Applies an ordinary write.
    fn write(&mut self, sql: &str) {
        let request = WriteRequest {
            statements: vec![Statement::new(sql)],
            ..WriteRequest::default()
        };
        self.writer.begin().unwrap();
        let run = self
            .writer
            .run(&request, SavepointPolicy::Careful, RetryState::default());
        let Conclusion::Done(ran) = run.unwrap() else {
            panic!("{sql}");
        };
        assert!(
            !matches!(ran.reply.outcomes[0].kind, Some(OutcomeKind::Error(_))),
            "{sql}: {:?}",
            ran.reply
        );
        self.commit(ran.effect);
    }

    fn commit(&mut self, effect: u64) {
        self.index += 1;
        let state = self.writer.state_mut();
        state.effect = effect;
        state.applied = Some(Position {
            term: 1,
            index: self.index,
        });
        self.writer.commit().unwrap().unwrap();
    }

    /// Applies the COMMIT of a transaction, and returns whether it has committed.
    fn apply(&mut self, entry: &Transaction, is_unchanged: bool) -> bool {
        let mut retry_state = RetryState::default();
        loop {
            self.writer.begin().unwrap();
            match self.writer.run_transaction(entry, is_unchanged, retry_state).unwrap() {
                TransactionEnd::Committed(ran) => {
                    self.commit(ran.effect);
                    return true;
                }
                TransactionEnd::Conflict(ran) => {
                    self.commit(ran.effect);
                    return false;
                }
                TransactionEnd::RolledBack(state) => retry_state = state,
            }
            self.writer.rollback().unwrap();
        }
    }

    /// Returns the schema and all rows.
    fn content(&self) -> String {
        content(&Connection::open(self.writer.path()).unwrap())
    }
}

impl Client {
    fn try_run(&mut self, sql: &str) -> Result<ShownResult, ForkError> {
        self.clock_us += 1_234_000;
        let (clock_us, seed) = (self.clock_us, self.clock_us as u64);
        let statement = Statement::new(sql);
        let shown = self
            .fork
            .run(&statement, Kind::Request, clock_us, seed, RunLimits::default())?;
        self.entry.clock_us = clock_us;
        self.entry.is_once |= shown.is_once;
        self.entry.statements.push(TransactionStatement {
            statement: Some(statement),
            kind: Kind::Request.into(),
            clock_us,
            seed,
            can_skip: shown.can_skip,
            digest: shown.digest.to_vec().into(),
        });
        Ok(shown)
    }

    fn run(&mut self, sql: &str) -> String {
        show(&self.try_run(sql).unwrap())
    }
}

/// Returns a result on one line: rows, `ok`, or an error.
fn show(shown: &ShownResult) -> String {
    match shown.result.kind.as_ref().unwrap() {
        OutcomeKind::Changes(changes) => format!("{}/{}", changes.last_insert_id, changes.rows_affected),
        OutcomeKind::Error(error) => format!("!{} {error}", shown.error_code.unwrap()),
        OutcomeKind::Rows(rows) => {
            let cells = rows.rows.iter().map(|row| {
                let cells: Vec<_> = row.cells.iter().map(|cell| value(cell.value.as_ref())).collect();
                cells.join(",")
            });
            format!("[{}]", cells.collect::<Vec<_>>().join(";"))
        }
    }
}

fn value(value: Option<&Value>) -> String {
    match value {
        None => "NULL".to_owned(),
        Some(Value::Integer(value)) => value.to_string(),
        Some(Value::Real(value)) => format!("{value:?}"),
        Some(Value::Text(text)) => format!("'{text}'"),
        Some(Value::Blob(bytes)) => format!("x{bytes:?}"),
    }
}

/// Returns the schema and all rows of a database, without our own tables.
fn content(connection: &Connection) -> String {
    let names =
        "SELECT name, coalesce(sql, '') FROM sqlite_schema WHERE tbl_name NOT LIKE 'sqlite_quorlite%' ORDER BY name";
    let mut content = rows(connection, names);
    // Virtual tables show the content of the tables that they keep. The order of statistics depends on all tables that there are.
    let tables = "SELECT name FROM pragma_table_list WHERE schema='main' AND type IN ('table', 'virtual') \
                  AND name NOT LIKE 'sqlite_quorlite%' AND name NOT LIKE 'sqlite_stat%' AND name<>'sqlite_schema' \
                  ORDER BY name";
    for table in rows(connection, tables).lines() {
        content += &format!(
            "{table}\n{}",
            rows(connection, &format!("SELECT rowid, * FROM {table}"))
        );
    }
    content + &rows(connection, "PRAGMA user_version")
}

fn rows(connection: &Connection, sql: &str) -> String {
    let mut statement = connection.prepare(sql).unwrap();
    let columns = statement.column_count();
    let lines = statement.query_map([], |row| {
        let cells = (0..columns).map(|column| match row.get_unwrap::<_, rusqlite::types::Value>(column) {
            rusqlite::types::Value::Text(text) => text,
            other => format!("{other:?}"),
        });
        Ok(cells.collect::<Vec<_>>().join(",") + "\n")
    });
    lines.unwrap().map(Result::unwrap).collect()
}

#[test]
fn a_transaction_reads_decides_and_writes() {
    let mut database = Database::new();
    database.write("CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)");
    database.write("INSERT INTO account VALUES(1, 100), (2, 0)");
    let mut client = database.begin();
    assert_eq!(client.run("SELECT balance FROM account WHERE id=1"), "[100]");
    assert_eq!(client.run("UPDATE account SET balance=70 WHERE id=1"), "0/1");
    assert_eq!(
        client.run("UPDATE account SET balance=30 WHERE id=2 RETURNING balance"),
        "[30]"
    );
    assert_eq!(client.run("SELECT sum(balance) FROM account"), "[100]");
    assert!(
        database.content().contains("Integer(100)"),
        "nothing is written before the COMMIT"
    );
    assert!(database.apply(&client.entry, true));
    assert!(database.content().contains("Integer(70)"));
}

#[test]
fn changed_data_ends_in_a_conflict_with_nothing_done() {
    let mut database = Database::new();
    database.write("CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)");
    database.write("INSERT INTO account VALUES(1, 100), (2, 0)");
    let (mut same, mut other) = (database.begin(), database.begin());
    for (client, row) in [(&mut same, 1), (&mut other, 2)] {
        client.run(&format!("SELECT balance FROM account WHERE id={row}"));
        client.run("CREATE TABLE t(a)");
        client.run("DROP TABLE t");
        client.run(&format!("UPDATE account SET balance=balance+1 WHERE id={row}"));
    }
    database.write("UPDATE account SET balance=50 WHERE id=1");
    let before = database.content();
    assert!(!database.apply(&same.entry, false));
    assert_eq!(database.content(), before);
    assert!(database.apply(&other.entry, false), "it has read nothing that changed");
    assert!(database.content().contains("Integer(2),Integer(2),Integer(1)"));
}

#[test]
fn a_conflict_that_rolls_back_the_writer_leaves_nothing() {
    let mut database = Database::new();
    database.write("CREATE TABLE t(a UNIQUE)");
    let mut client = database.begin();
    client.run("INSERT INTO t VALUES(1)");
    assert_eq!(client.run("INSERT OR ROLLBACK INTO t VALUES(2)"), "2/1");
    database.write("INSERT INTO t VALUES(2)");
    let before = database.content();
    assert!(!database.apply(&client.entry, false));
    assert_eq!(database.content(), before);
    database.write("INSERT INTO t VALUES(3)");
}

#[test]
fn statements_are_marked() {
    let mut database = Database::new();
    database.write("CREATE TABLE t(a)");
    database.write("CREATE VIRTUAL TABLE words USING fts5(word)");
    database.write("INSERT INTO words VALUES('one')");
    let mut client = database.begin();
    for (sql, can_skip, is_once, has_written) in [
        ("SELECT * FROM t", true, false, false),
        ("VALUES(1)", true, false, false),
        ("EXPLAIN INSERT INTO t VALUES(1)", true, true, false),
        ("SELECT rank FROM words WHERE words MATCH 'one'", true, true, false),
        ("SELECT * FROM sqlite_schema", true, true, false),
        ("SELECT name FROM sqlite_schema", true, false, false),
        ("SAVEPOINT a", false, false, false),
        ("ROLLBACK TO a", false, false, false),
        ("PRAGMA page_count", false, true, false),
        ("PRAGMA user_version", false, false, false),
        ("PRAGMA user_version=7", false, false, true),
        ("PRAGMA foreign_keys=OFF", false, false, false),
        ("SELECT * FROM missing", false, false, false),
        ("SELECT 1; INSERT INTO t VALUES(1)", false, false, true),
        ("INSERT INTO t VALUES(1)", false, false, true),
        ("CREATE TABLE u(a)", false, false, true),
    ] {
        let shown = client.try_run(sql).unwrap();
        let marks = (shown.can_skip, shown.is_once, shown.has_written);
        assert_eq!(marks, (can_skip, is_once, has_written), "{sql}: {}", show(&shown));
    }
    assert_eq!(
        client.run("PRAGMA foreign_keys"),
        "[1]",
        "as in SQLite, it does not change within a transaction"
    );
    let reads = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<600000) SELECT sum(i) FROM n";
    assert!(client.try_run(reads).unwrap().is_once, "it takes long to run again");
    assert!(
        !database.apply(&client.entry, false),
        "the results may differ between nodes"
    );
    assert!(database.apply(&client.entry, true));
}

#[test]
fn what_belongs_to_a_node_or_ends_the_transaction_is_refused() {
    let mut database = Database::new();
    database.write("CREATE TABLE t(a INTEGER PRIMARY KEY)");
    let mut client = database.begin();
    for (sql, error) in [
        ("SAVEPOINT Quorlite_unit", "reserved"),
        ("BEGIN", "within a transaction"),
        ("INSERT INTO t VALUES(1); COMMIT", "send them alone"),
        ("ATTACH 'other' AS other", "not supported"),
        ("CREATE TEMP TABLE u(a)", "TEMP objects"),
        ("VACUUM", "VACUUM"),
        ("UPDATE sqlite_quorlite SET idx=1", "Quorlite's own"),
        ("INSERT INTO t VALUES(9223372036854775807)", "rowid 9223372036854775807"),
    ] {
        let shown = client.run(sql);
        assert!(shown.starts_with('!') && shown.contains(error), "{sql}: {shown}");
    }
    assert_eq!(
        client.run("SELECT * FROM t"),
        "[1]",
        "statements before the one that fails stay, as in SQLite"
    );
    assert!(database.apply(&client.entry, false));
}

#[test]
fn a_fork_that_was_given_up_runs_nothing_more() {
    let mut database = Database::new();
    database.write("CREATE TABLE t(a)");
    let (mut client, mut running) = (database.begin(), database.begin());
    client.run("INSERT INTO t VALUES(1)");
    client.fork.handle().give_up();
    for sql in ["SELECT * FROM t", "INSERT INTO t VALUES(2)"] {
        assert!(matches!(client.try_run(sql), Err(ForkError::GivenUp)), "{sql}");
    }
    let handle = running.fork.handle();
    let endless = std::thread::spawn(move || {
        let endless =
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) INSERT INTO t SELECT i FROM n WHERE i<0";
        let ended = running.try_run(endless);
        assert!(matches!(ended, Err(ForkError::GivenUp)), "{ended:?}");
        running
    });
    handle.give_up();
    let late = endless.join().unwrap();
    drop((client, late));
    assert_eq!(database.pool.open_count(), 0);
    handle.give_up();
    assert_eq!(database.begin().run("SELECT count(*) FROM t"), "[0]");
    database.write("INSERT INTO t VALUES(3)");
    let young = database.begin();
    assert_eq!(database.pool.give_up_before(database.index), 0);
    assert_eq!(database.pool.give_up_before(database.index + 1), 1);
    drop(young);
}

#[test]
fn connections_that_nobody_needs_are_closed() {
    let database = Database::new();
    let idle = || database.pool.state.lock().idle.len();
    drop((database.begin(), database.begin(), database.begin()));
    assert_eq!(idle(), 3);
    database.pool.trim();
    assert_eq!(idle(), 3, "all were in use since the last call");
    drop((database.begin(), database.begin()));
    database.pool.trim();
    assert_eq!(idle(), 3, "one was not, and one always stays");
    disk::forget();
    database.pool.trim();
    assert_eq!(idle(), 1);
    disk::check("close connections").unwrap();
}

#[test]
fn limits_end_a_transaction() {
    let mut database = Database::with(ForkLimits {
        open_max: 2,
        wal_bytes_max: 20 << 20,
    });
    database.write("CREATE TABLE t(a)");
    let (mut client, mut large) = (database.begin(), database.begin());
    assert!(database.pool.open(&ForkOptions::default()).is_err(), "two are open");
    // More than the memory of the private WAL, which goes on in a file.
    for _ in 0..3 {
        client.run("INSERT INTO t SELECT randomblob(5000000)");
    }
    let hash = "SELECT count(*), sum(length(a)), hex(substr(a, 4000000, 8)) FROM t";
    let shown = client.run(hash);
    assert!(shown.starts_with("[3,15000000,"), "{shown}");
    let ended = (0..6).map(|_| large.try_run("INSERT INTO t SELECT zeroblob(5000000)"));
    let ended = ended.filter_map(Result::err).next().unwrap();
    assert!(ended.to_string().contains("smaller steps"), "{ended}");
    assert!(matches!(
        large.try_run("INSERT INTO t VALUES(1)"),
        Err(ForkError::Ended)
    ));
    assert!(database.apply(&client.entry, true));
    drop((client, large));
    assert_eq!(
        database.begin().run("SELECT count(*), sum(length(a)) FROM t"),
        "[3,15000000]"
    );
    let mut short = database.begin();
    let (statement, steps_max) = (
        Statement::new("SELECT count(*) FROM t, t, t, t, t, t, t, t, t, t"),
        10_000,
    );
    let ended = short
        .fork
        .run(&statement, Kind::Request, CLOCK_US, 1, RunLimits { steps_max });
    assert!(
        matches!(&ended, Err(ForkError::Exceeded(why)) if why == "execute timeout"),
        "{ended:?}"
    );
}

#[test]
fn a_pooled_fork_sees_the_latest_content_and_schema() {
    let mut database = Database::new();
    for round in 0..20 {
        database.write(&format!("CREATE TABLE t{round}(a)"));
        database.write(&format!("INSERT INTO t{round} VALUES({round})"));
        let mut client = database.begin();
        assert_eq!(client.fork.base(), database.index);
        assert_eq!(
            client.run("SELECT changes(), total_changes(), last_insert_rowid()"),
            "[0,0,0]"
        );
        assert_eq!(client.run(&format!("SELECT * FROM t{round}")), format!("[{round}]"));
        client.run(&format!("DROP TABLE t{round}"));
        client.run("INSERT INTO t0 VALUES(1)");
    }
}
