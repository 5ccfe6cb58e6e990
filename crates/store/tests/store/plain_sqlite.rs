//! Tests that random transactions on a cluster show and leave what plain SQLite shows and leaves.

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

use std::sync::Arc;

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use command::entry::TransactionStatement;
use command::request::{Kind, OutcomeKind, ReadLevel, SessionCounters, Statement, StatementResult, Value};
use parking_lot::Mutex;
use rusqlite::functions::FunctionFlags;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, params};
use store::Error;
use store::node::transaction::{CommitOutcome, TransactionMode};

use crate::support::{Cluster, LOOK_AGAIN, PATIENCE, query, succeed};
use crate::transactions::key;

const TRANSACTIONS: usize = 80;

const SCHEMA: &[&str] = &[
    "CREATE TABLE account(id INTEGER PRIMARY KEY, name TEXT UNIQUE, balance INTEGER CHECK(balance >= 0))",
    "CREATE TABLE child(id INTEGER PRIMARY KEY, parent REFERENCES account(id) DEFERRABLE INITIALLY DEFERRED, \
     at DEFAULT CURRENT_TIMESTAMP)",
    "CREATE TABLE journal(id INTEGER PRIMARY KEY AUTOINCREMENT, what, value)",
    "CREATE TRIGGER changed AFTER UPDATE ON account BEGIN \
     INSERT INTO journal(what, value) VALUES('changed', new.balance - old.balance); END",
    "CREATE TRIGGER limited BEFORE INSERT ON account WHEN new.balance > 80 BEGIN SELECT RAISE(ABORT, 'too much'); END",
];

/// The statements that transactions consist of. `#` is a small number.
const STATEMENTS: &[&str] = &[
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
    "INSERT INTO x#(a) VALUES(#), (#)",
    "CREATE INDEX i# ON x#(a)",
    "ALTER TABLE x# ADD COLUMN c DEFAULT '#'",
    "DROP TABLE IF EXISTS x#",
    "SELECT * FROM missing",
];

/// SQLite with the clock and the random numbers of the statement that runs, and nothing else of ours.
struct PlainSqlite {
    connection: Connection,
    random: Arc<Mutex<ChaCha8Rng>>,
}

impl PlainSqlite {
    fn new() -> Self {
        let connection = sqlite::clock::plain_database().unwrap();
        let random = Arc::new(Mutex::new(ChaCha8Rng::seed_from_u64(0)));
        let source = Arc::clone(&random);
        let draw = move |_: &mut rusqlite::functions::Context<'_>| {
            let number = source.lock().next_u64().cast_signed();
            Ok(if number < 0 { -(number & i64::MAX) } else { number })
        };
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
        connection.create_scalar_function("random", 0, flags, draw).unwrap();
        connection.execute_batch("PRAGMA foreign_keys = ON").unwrap();
        Self { connection, random }
    }

    fn counters(&self) -> SessionCounters {
        let counters = "SELECT last_insert_rowid(), changes(), total_changes()";
        let counters = self.connection.query_row(counters, params![], |row| {
            Ok(SessionCounters {
                last_insert_rowid: row.get(0)?,
                changes: row.get(1)?,
                total_changes: row.get(2)?,
            })
        });
        counters.unwrap()
    }

    /// Runs a statement at the time at which the cluster has run it, and returns what a client sees.
    fn run(&self, statement: &TransactionStatement) -> String {
        *self.random.lock() = ChaCha8Rng::seed_from_u64(statement.seed);
        let sql = &statement.statement.as_ref().unwrap().sql;
        let rows = sqlite::clock::at(statement.clock_us, || self.rows(sql));
        match rows {
            Err(rusqlite::Error::SqliteFailure(_, Some(text))) => format!("error: {text}"),
            Err(rusqlite::Error::SqlInputError { msg, .. }) => format!("error: {msg}"),
            Err(error) => panic!("{sql}: {error}"),
            Ok(rows) if !rows.is_empty() => rows.join(" "),
            Ok(_) if is_counted(sql) => {
                let connection = &self.connection;
                format!("{} after {}", connection.changes(), connection.last_insert_rowid())
            }
            Ok(_) => String::new(),
        }
    }

    /// Returns the rows as [`query`] does.
    fn rows(&self, sql: &str) -> rusqlite::Result<Vec<String>> {
        let mut statement = self.connection.prepare(sql)?;
        let columns = statement.column_count();
        let mut rows = statement.raw_query();
        let mut shown = Vec::new();
        while let Some(row) = rows.next()? {
            let cells = (0..columns).map(|column| {
                Ok(match row.get_ref(column)? {
                    ValueRef::Null => "NULL".to_owned(),
                    ValueRef::Integer(value) => value.to_string(),
                    ValueRef::Real(value) => value.to_string(),
                    ValueRef::Text(bytes) | ValueRef::Blob(bytes) => String::from_utf8_lossy(bytes).into_owned(),
                })
            });
            shown.push(cells.collect::<rusqlite::Result<Vec<_>>>()?.join("|"));
        }
        Ok(shown)
    }
}

/// Returns whether a client is shown the counters of `sql`, and not rows or the counters of a statement before it.
fn is_counted(sql: &str) -> bool {
    let is_write = ["INSERT", "UPDATE", "DELETE"].iter().any(|word| sql.starts_with(word));
    is_write && !sql.contains("RETURNING")
}

/// Returns what a client sees of a result.
fn shown(sql: &str, result: &StatementResult) -> String {
    match &result.kind {
        Some(OutcomeKind::Error(text)) => format!("error: {text}"),
        Some(OutcomeKind::Changes(changes)) if is_counted(sql) => {
            format!("{} after {}", changes.rows_affected, changes.last_insert_id)
        }
        Some(OutcomeKind::Rows(rows)) if !rows.rows.is_empty() => {
            let row = |row: &command::request::Row| {
                let cells = row.cells.iter().map(|cell| match &cell.value {
                    None => "NULL".to_owned(),
                    Some(Value::Integer(value)) => value.to_string(),
                    Some(Value::Real(value)) => value.to_string(),
                    Some(Value::Text(text)) => text.clone(),
                    Some(Value::Blob(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
                });
                cells.collect::<Vec<_>>().join("|")
            };
            rows.rows.iter().map(row).collect::<Vec<_>>().join(" ")
        }
        Some(OutcomeKind::Changes(_) | OutcomeKind::Rows(_)) | None => String::new(),
    }
}

/// Draws a statement.
fn draw_statement(draw: &mut impl FnMut(usize) -> usize) -> String {
    let parts: Vec<&str> = STATEMENTS[draw(STATEMENTS.len())].split('#').collect();
    let rest = parts[1..].iter().map(|part| format!("{}{part}", draw(9) + 1));
    parts[0].to_owned() + &rest.collect::<String>()
}

/// The transactions run on both followers, and the leader commits them: what plain SQLite is given is the entry of each.
#[tokio::test(flavor = "multi_thread")]
async fn random_transactions_show_and_leave_what_plain_sqlite_does() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    succeed(&cluster.leader().await, SCHEMA).await;
    let plain = PlainSqlite::new();
    plain.connection.execute_batch(&SCHEMA.join(";")).unwrap();
    let mut random = ChaCha8Rng::seed_from_u64(7);
    let mut draw = |below: usize| random.next_u32() as usize % below;
    let (mut committed, mut index) = (0, 0);
    let mut looks = tokio::time::interval(LOOK_AGAIN);
    let deadline = tokio::time::Instant::now() + PATIENCE;
    for number in 0..TRANSACTIONS {
        let leader = cluster.leader().await;
        let mut followers = cluster.nodes.iter().filter(|node| node.peer() != leader.peer());
        let follower = followers.nth(number % 2).unwrap();
        let begun = follower.begin(TransactionMode::Concurrent, plain.counters(), PATIENCE);
        let mut transaction = begun.await.unwrap();
        transaction.enforce_foreign_keys(true);
        let mut results = Vec::new();
        for _ in 0..=draw(9) {
            let sql = draw_statement(&mut draw);
            let ran = loop {
                let statement = vec![Statement::new(&sql)];
                match transaction.run(statement, Kind::Request, PATIENCE).await {
                    // The lease ran out on a busy machine, and the transaction has not begun yet.
                    Err(Error::NotLeader { .. }) if results.is_empty() => {
                        assert!(looks.tick().await < deadline, "no lease")
                    }
                    ran => break ran.unwrap(),
                }
            };
            results.push(shown(&sql, &ran[0]));
            if transaction.aborted().is_some() {
                break;
            }
        }
        if cluster.leader().await.peer() == follower.peer() {
            // Elected meanwhile: it would commit the transaction itself.
            continue;
        }
        // It has no entry if a statement has rolled it back, if it has written nothing, or if a foreign key is violated.
        let Err(Error::NotLeader { .. }) = transaction.commit(key(&format!("{number}")), PATIENCE).await else {
            continue;
        };
        let entry = transaction.take_entry().unwrap();
        plain.connection.execute_batch("BEGIN").unwrap();
        for (statement, shown) in entry.statements.iter().zip(&results) {
            assert_eq!(*shown, plain.run(statement), "{number}: {statement:?}");
        }
        plain.connection.execute_batch("COMMIT").unwrap();
        index = loop {
            let leader = cluster.leader().await;
            match leader.commit_transaction(entry.clone(), PATIENCE).await {
                Ok(CommitOutcome::Committed(at)) => break at,
                // Certain: nothing happened.
                Err(Error::NotLeader { .. }) => assert!(looks.tick().await < deadline, "no lease"),
                outcome => panic!("{number}: {outcome:?}"),
            }
        };
        committed += 1;
    }
    assert!(committed > TRANSACTIONS / 4, "only {committed} have committed");
    cluster.converged(index).await;
    let tables = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%' ORDER BY name";
    let names = plain.rows(tables).unwrap();
    let contents = names.iter().map(|name| format!("SELECT * FROM {name}"));
    let schema = "SELECT type, name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY name".to_owned();
    for sql in contents.chain([schema]) {
        let held = query(&cluster.nodes[0], &sql, ReadLevel::None).await.unwrap();
        assert_eq!(held, plain.rows(&sql).unwrap(), "{sql}");
    }
}
