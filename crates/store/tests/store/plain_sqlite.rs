//! Differential test: random transactions must return the same results and leave the same data as in plain SQLite.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use std::sync::Arc;

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use parking_lot::Mutex;
use protocol::entry::TransactionStatement;
use protocol::request::{OutcomeKind, ReadLevel, RequestKind, SessionCounters, Statement, StatementResult, Value};
use rusqlite::functions::FunctionFlags;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, params};
use store::Error;
use store::node::transaction::{BeginOptions, CommitOutcome, RequestOptions, TransactionMode};
use test_wait::Wait;

use crate::support::{Cluster, TIMEOUT, execute_ok, query};
use crate::transactions::make_commit_key;

const TRANSACTION_COUNT: usize = 80;

const SCHEMA: &[&str] = &[
    "CREATE TABLE account(id INTEGER PRIMARY KEY, name TEXT UNIQUE, balance INTEGER CHECK(balance >= 0))",
    "CREATE TABLE child(id INTEGER PRIMARY KEY, parent REFERENCES account(id) DEFERRABLE INITIALLY DEFERRED, \
     at DEFAULT CURRENT_TIMESTAMP)",
    "CREATE TABLE journal(id INTEGER PRIMARY KEY AUTOINCREMENT, what, value)",
    "CREATE TRIGGER changed AFTER UPDATE ON account BEGIN \
     INSERT INTO journal(what, value) VALUES('changed', new.balance - old.balance); END",
    "CREATE TRIGGER limited BEFORE INSERT ON account WHEN new.balance > 80 BEGIN SELECT RAISE(ABORT, 'too much'); END",
];

/// Statement templates. Each `#` is replaced with a random digit. Only hidden rowids are negative.
const STATEMENT_TEMPLATES: &[&str] = &[
    "INSERT INTO account(name, balance) VALUES('n#', #0)",
    "INSERT INTO account(name, balance) VALUES('n#', #0), ('n#', #0) RETURNING id, name",
    "INSERT OR REPLACE INTO account(name, balance) VALUES('n#', #0)",
    "INSERT OR FAIL INTO account(name, balance) VALUES('n#', 1), ('n#', 2), ('n#', 3)",
    "INSERT OR ROLLBACK INTO account(id, balance) VALUES(#, #0)",
    "INSERT INTO account(name, balance) VALUES('n#', 5) ON CONFLICT(name) DO UPDATE SET balance = balance + 1 RETURNING balance",
    "UPDATE account SET balance = balance - #0 WHERE id = #",
    "UPDATE account SET balance = balance + # WHERE id >= # RETURNING id, balance",
    "UPDATE account SET name = 'all'",
    "DELETE FROM account WHERE id = #",
    "INSERT INTO child(parent) VALUES(#)",
    "INSERT INTO child(parent) VALUES(last_insert_rowid()) RETURNING parent, at",
    "DELETE FROM child WHERE parent > #",
    "SELECT * FROM account ORDER BY id",
    "SELECT changes(), total_changes(), last_insert_rowid()",
    "INSERT INTO journal(what, value) VALUES('counts', total_changes())",
    "INSERT INTO journal(what, value) VALUES('time', julianday('now')), ('time', CURRENT_TIMESTAMP) RETURNING value",
    "INSERT INTO journal(what, value) VALUES('random', random()), ('random', random() % #) RETURNING value",
    "SELECT strftime('%Y-%m-%d %H:%M:%f', 'now'), random()",
    "SAVEPOINT s#",
    "ROLLBACK TO s#",
    "RELEASE s#",
    "CREATE TABLE x#(a, b DEFAULT (1 + #))",
    "CREATE TABLE IF NOT EXISTS x# AS SELECT id AS a, balance AS b FROM account",
    "INSERT OR REPLACE INTO x#(rowid, a) VALUES(-#, #)",
    "CREATE INDEX i# ON x#(a)",
    "ALTER TABLE x# ADD COLUMN c DEFAULT '#'",
    "DROP TABLE IF EXISTS x#",
    "SELECT * FROM missing",
];

/// The reference implementation: a plain SQLite connection whose clock and random numbers come from each statement's
/// recorded timestamp and seed.
struct PlainSqlite {
    connection: Connection,
    random: Arc<Mutex<ChaCha8Rng>>,
}

impl PlainSqlite {
    fn new() -> Self {
        let connection = sqlite::clock::open_plain_database().unwrap();
        let random = Arc::new(Mutex::new(ChaCha8Rng::seed_from_u64(0)));
        let source = Arc::clone(&random);
        let random_function = move |_: &mut rusqlite::functions::Context<'_>| {
            let number = source.lock().next_u64().cast_signed();
            Ok(if number < 0 { -(number & i64::MAX) } else { number })
        };
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
        connection
            .create_scalar_function("random", 0, flags, random_function)
            .unwrap();
        connection.execute_batch("PRAGMA foreign_keys = ON").unwrap();
        Self { connection, random }
    }

    /// Replaces a hidden last rowid, which would be unknown in the next transaction of a session.
    fn set_visible_rowid(&self) {
        let insert = "CREATE TEMP TABLE IF NOT EXISTS visible(id INTEGER PRIMARY KEY); REPLACE INTO visible VALUES(1)";
        if self.connection.last_insert_rowid() < 0 {
            self.connection.execute_batch(insert).unwrap();
        }
    }

    fn counters(&self) -> SessionCounters {
        let counters = "SELECT last_insert_rowid(), changes(), total_changes()";
        let counters = self.connection.query_row(counters, params![], |row| {
            Ok(SessionCounters {
                last_insert_rowid: row.get(0)?,
                changes: row.get(1)?,
                total_changes: row.get(2)?,
                ..SessionCounters::default()
            })
        });
        counters.unwrap()
    }

    /// Runs a statement with its recorded timestamp and seed, and returns the client-visible result.
    fn run(&self, statement: &TransactionStatement) -> String {
        *self.random.lock() = ChaCha8Rng::seed_from_u64(statement.seed);
        let sql = &statement.statement.as_ref().unwrap().sql;
        let rows = sqlite::clock::with_sqlite_clock(statement.clock_us, || self.query_rows(sql));
        match rows {
            Err(rusqlite::Error::SqliteFailure(_, Some(text))) => format!("error: {text}"),
            Err(rusqlite::Error::SqlInputError { msg, .. }) => format!("error: {msg}"),
            Err(error) => panic!("{sql}: {error}"),
            Ok(rows) if !rows.is_empty() => rows.join(" "),
            // A statement that changes no rows does not report the rowid of an earlier one.
            Ok(_) if reports_change_counters(sql) && self.connection.changes() == 0 => "0 after 0".to_owned(),
            Ok(_) if reports_change_counters(sql) && self.connection.last_insert_rowid() < 0 => {
                format!("{} after a hidden rowid", self.connection.changes())
            }
            Ok(_) if reports_change_counters(sql) => {
                let connection = &self.connection;
                format!("{} after {}", connection.changes(), connection.last_insert_rowid())
            }
            Ok(_) => String::new(),
        }
    }

    /// Returns the rows in the same format as [`query`].
    fn query_rows(&self, sql: &str) -> rusqlite::Result<Vec<String>> {
        let mut statement = self.connection.prepare(sql)?;
        let columns = statement.column_count();
        let mut rows = statement.raw_query();
        let mut formatted = Vec::new();
        while let Some(row) = rows.next()? {
            let cells = (0..columns).map(|column| {
                Ok(match row.get_ref(column)? {
                    ValueRef::Null => "NULL".to_owned(),
                    ValueRef::Integer(value) => value.to_string(),
                    ValueRef::Real(value) => value.to_string(),
                    ValueRef::Text(bytes) | ValueRef::Blob(bytes) => String::from_utf8_lossy(bytes).into_owned(),
                })
            });
            formatted.push(cells.collect::<rusqlite::Result<Vec<_>>>()?.join("|"));
        }
        Ok(formatted)
    }
}

/// Returns whether `sql` is an INSERT, UPDATE or DELETE without RETURNING. The test compares `changes()` and
/// `last_insert_rowid()` only for these statements. Other statements return rows, or report the counters of an earlier
/// statement.
fn reports_change_counters(sql: &str) -> bool {
    let is_write = ["INSERT", "UPDATE", "DELETE"].iter().any(|word| sql.starts_with(word));
    is_write && !sql.contains("RETURNING")
}

/// Formats the client-visible part of a result.
fn format_result(sql: &str, result: &StatementResult) -> String {
    match &result.kind {
        Some(OutcomeKind::Error(text)) => format!("error: {text}"),
        Some(OutcomeKind::Changes(changes)) if reports_change_counters(sql) && changes.is_rowid_withheld => {
            format!("{} after a hidden rowid", changes.rows_affected)
        }
        Some(OutcomeKind::Changes(changes)) if reports_change_counters(sql) => {
            format!("{} after {}", changes.rows_affected, changes.last_insert_id)
        }
        Some(OutcomeKind::Rows(rows)) => {
            let row = |row: &protocol::request::Row| {
                let cells = row.cells.iter().map(|cell| match &cell.value {
                    None => "NULL".to_owned(),
                    Some(Value::Integer(value)) => value.to_string(),
                    Some(Value::Real(value)) => value.to_string(),
                    Some(Value::Text(text)) => text.clone(),
                    Some(Value::Blob(bytes) | Value::InvalidText(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
                });
                cells.collect::<Vec<_>>().join("|")
            };
            rows.to_rows().unwrap().iter().map(row).collect::<Vec<_>>().join(" ")
        }
        Some(OutcomeKind::Changes(_)) | None => String::new(),
    }
}

fn random_statement(random_below: &mut impl FnMut(usize) -> usize) -> String {
    let parts: Vec<&str> = STATEMENT_TEMPLATES[random_below(STATEMENT_TEMPLATES.len())]
        .split('#')
        .collect();
    let rest = parts[1..].iter().map(|part| format!("{}{part}", random_below(9) + 1));
    parts[0].to_owned() + &rest.collect::<String>()
}

/// Transactions run on the two followers and commit on the leader. Plain SQLite then replays the statements of each
/// committed transaction, and must return the same results.
#[tokio::test(flavor = "multi_thread")]
async fn random_transactions_match_plain_sqlite() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    execute_ok(&cluster.leader().await, SCHEMA).await;
    let plain = PlainSqlite::new();
    plain.connection.execute_batch(&SCHEMA.join(";")).unwrap();
    let mut random = ChaCha8Rng::seed_from_u64(7);
    let mut random_below = |below: usize| random.next_u32() as usize % below;
    let mut committed = 0;
    let mut index = 0;
    for number in 0..TRANSACTION_COUNT {
        let wait = Wait::start();
        let leader = cluster.leader().await;
        let mut followers = cluster.nodes.iter().filter(|node| node.peer() != leader.peer());
        let follower = followers.nth(number % 2).unwrap();
        let options = BeginOptions {
            counters: plain.counters(),
            foreign_keys: Some(true),
            consistency: None,
        };
        let begin_result = follower
            .transactions()
            .begin(TransactionMode::Concurrent, options, TIMEOUT);
        let mut transaction = begin_result.await.unwrap();
        let mut results = Vec::new();
        for _ in 0..=random_below(9) {
            let sql = random_statement(&mut random_below);
            let result = loop {
                let statement = vec![Statement::new(&sql)];
                match transaction
                    .run(statement, RequestOptions::new(RequestKind::Request, TIMEOUT))
                    .await
                {
                    // On a busy machine, the leader's lease can expire before the transaction starts. Retry until it is
                    // renewed.
                    Err(Error::NotLeader { .. }) if results.is_empty() => wait.pause("a lease").await,
                    result => break result.unwrap(),
                }
            };
            results.push(format_result(&sql, &result[0]));
            if transaction.abort_reason().is_some() {
                break;
            }
        }
        if cluster.leader().await.peer() == follower.peer() {
            // The follower has become the leader and would commit the transaction itself, so the test could not capture
            // the entry. Skip this transaction.
            continue;
        }
        // A follower returns `NotLeader` only if there is an entry to commit. There is none if the transaction rolled
        // back, wrote nothing or violates a foreign key.
        let Err(Error::NotLeader { .. }) = transaction.commit(make_commit_key(&format!("{number}")), TIMEOUT).await
        else {
            continue;
        };
        let entry = transaction.take_entry().unwrap();
        plain.connection.execute_batch("BEGIN").unwrap();
        for (statement, formatted) in entry.statements.iter().zip(&results) {
            assert_eq!(*formatted, plain.run(statement), "{number}: {statement:?}");
        }
        plain.connection.execute_batch("COMMIT").unwrap();
        plain.set_visible_rowid();
        index = loop {
            let leader = cluster.leader().await;
            match leader.transactions().commit(entry.clone(), None, TIMEOUT).await {
                Ok(CommitOutcome::Committed(at)) => break at,
                // The entry was definitely not appended, so it is safe to retry.
                Err(Error::NotLeader { .. }) => wait.pause("a lease").await,
                outcome => panic!("{number}: {outcome:?}"),
            }
        };
        committed += 1;
    }
    assert!(
        committed > TRANSACTION_COUNT / 4,
        "only {committed} transactions committed"
    );
    cluster.assert_converged(index).await;
    let tables = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%' ORDER BY name";
    let names = plain.query_rows(tables).unwrap();
    let contents = names.iter().map(|name| format!("SELECT * FROM {name}"));
    let schema = "SELECT type, name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY name".to_owned();
    for sql in contents.chain([schema]) {
        let actual = query(&cluster.nodes[0], &sql, ReadLevel::None).await.unwrap();
        assert_eq!(actual, plain.query_rows(&sql).unwrap(), "{sql}");
    }
}
