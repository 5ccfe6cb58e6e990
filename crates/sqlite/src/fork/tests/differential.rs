//! Differential tests that compare the results and final content of random transactions with plain SQLite. A follower
//! applies each verdict.

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use protocol::request::SessionCounters;
use protocol::rows::CellRef;

use super::{TestClient, TestDatabase, dump_content, format_result, format_value};
use crate::clock;
use crate::ffi::connection;
use crate::ffi::statement::{CachedConnection, SqlError, StepStatus};
use crate::write::interactive::run::ForkStatementResult;

const TRANSACTIONS_PER_SEED: usize = 60;
const SCHEMA: &[&str] = &[
    "CREATE TABLE account(id INTEGER PRIMARY KEY, name TEXT UNIQUE, balance INTEGER CHECK(balance>=0))",
    "CREATE TABLE child(id INTEGER PRIMARY KEY, parent INTEGER REFERENCES account(id) DEFERRABLE INITIALLY DEFERRED, \
     at TEXT DEFAULT CURRENT_TIMESTAMP)",
    "CREATE TABLE strict_child(id INTEGER PRIMARY KEY, parent INTEGER REFERENCES account(id) ON DELETE CASCADE)",
    "CREATE TABLE cart(id INT PRIMARY KEY)",
    "CREATE TABLE item(cart REFERENCES cart ON DELETE CASCADE)",
    "INSERT INTO cart VALUES(1), (3), (5), (7), (9)",
    "INSERT INTO item VALUES(3), ('5')",
    "CREATE TABLE journal(id INTEGER PRIMARY KEY AUTOINCREMENT, what TEXT, old, new)",
    "CREATE TRIGGER changed AFTER UPDATE ON account BEGIN \
     INSERT INTO journal(what, old, new) VALUES('update', old.balance, new.balance); END",
    "CREATE TRIGGER limited BEFORE INSERT ON account WHEN new.balance>900 BEGIN SELECT RAISE(ABORT, 'too much'); END",
];

/// Statement templates for the random transactions. Each `#` is replaced by a random digit.
const STATEMENT_TEMPLATES: &[&str] = &[
    "INSERT INTO account(name, balance) VALUES('n#', #00)",
    "INSERT INTO account(name, balance) VALUES('n#', #0), ('n#', #0) RETURNING id, name",
    "INSERT OR REPLACE INTO account(name, balance) VALUES('n#', #0)",
    "INSERT OR IGNORE INTO account(name, balance) VALUES('n#', #0)",
    "INSERT OR FAIL INTO account(name, balance) VALUES('n#', 1), ('n#', 2), ('n#', 3), ('n#', 4)",
    "INSERT OR ROLLBACK INTO account(id, balance) VALUES(#, #0)",
    "INSERT INTO account(name, balance) VALUES('m#', 5) ON CONFLICT(name) DO UPDATE SET balance=balance+1 RETURNING balance",
    "UPDATE account SET balance=balance-#0 WHERE id=#",
    "UPDATE account SET balance=balance+#0 WHERE id>=# RETURNING id, balance",
    "UPDATE account SET name='all'",
    "DELETE FROM account WHERE id=#",
    "INSERT INTO child(parent) VALUES(#)",
    "INSERT INTO child(parent) VALUES(last_insert_rowid()) RETURNING parent, at",
    "DELETE FROM child WHERE parent>#",
    "INSERT INTO strict_child(parent) VALUES(#)",
    "INSERT OR IGNORE INTO cart VALUES(#)",
    "DELETE FROM cart WHERE id>=#",
    "PRAGMA defer_foreign_keys=ON",
    "SELECT * FROM account ORDER BY id",
    "SELECT count(*), sum(balance) FROM account",
    "SELECT changes(), total_changes(), last_insert_rowid()",
    "INSERT INTO journal(what, old, new) VALUES('counts', changes(), total_changes())",
    "SELECT strftime('%Y-%m-%d %H:%M:%f', 'now'), CURRENT_TIMESTAMP",
    "INSERT INTO journal(what, new) VALUES('time', julianday('now')) RETURNING new",
    "INSERT INTO journal(what, new) VALUES('random', random()) RETURNING new",
    "SAVEPOINT s#",
    "SAVEPOINT s#",
    "ROLLBACK TO s#",
    "RELEASE s#",
    "CREATE TABLE x#(a, b DEFAULT (1+#))",
    "CREATE TABLE IF NOT EXISTS x# AS SELECT id AS a, balance AS b FROM account",
    "INSERT INTO x#(a) VALUES(#), (#)",
    "CREATE INDEX i# ON x#(a)",
    "ALTER TABLE x# ADD COLUMN c DEFAULT '#'",
    "DROP TABLE IF EXISTS x#",
    "PRAGMA user_version=#",
    "PRAGMA user_version",
    "SELECT * FROM missing",
    "SELECT json_extract('{', '$.a') FROM account",
    "INSERT INTO account(id, balance) VALUES('text', 1)",
];

/// Additional templates, which are used only in transactions that do not call `changes()` or `total_changes()`. Some of
/// these statements write to virtual tables, which in turn modify their shadow tables. The number of shadow table
/// changes depends on when savepoints are created, so the two functions would return different values than on plain
/// SQLite.
const EXTRA_STATEMENT_TEMPLATES: &[&str] = &[
    "INSERT INTO words(word) VALUES('w# w#')",
    "INSERT INTO words(words) VALUES('optimize')",
    "UPDATE words SET word='w#' WHERE word MATCH 'w#'",
    "DELETE FROM words WHERE word MATCH 'w#'",
    "SELECT rowid, word FROM words WHERE word MATCH 'w#' ORDER BY rowid",
    "INSERT INTO boxes VALUES(#, #, 1#)",
    "SELECT * FROM boxes WHERE low>=# ORDER BY id",
    "CREATE VIEW v# AS SELECT id, balance*# AS b FROM account",
    "SELECT * FROM v# ORDER BY id",
    "DROP VIEW v#",
    "ALTER TABLE x# RENAME TO x#",
    "ALTER TABLE x# DROP COLUMN b",
    "ANALYZE",
    "REINDEX",
    "PRAGMA case_sensitive_like=ON",
    "SELECT count(*) FROM account WHERE name LIKE 'N#%'",
    "PRAGMA recursive_triggers=ON",
    "PRAGMA foreign_key_check",
    "WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i+1 FROM n WHERE i<#000) SELECT sum(i) FROM n",
    "INSERT INTO journal(what, new) SELECT 'sorted', id FROM account ORDER BY balance, id",
];

/// Runs a statement on plain SQLite, and formats the result like `format_result`.
fn run_on_plain_sqlite(plain: &CachedConnection, sql: &str) -> String {
    let run = || -> Result<String, SqlError> {
        let (statement, _) = plain.prepare(sql)?;
        let mut statement = statement.unwrap();
        statement.exclude_from_cache();
        let has_rows = statement.column_count() > 0 || statement.is_readonly();
        let mut execution = statement.begin();
        let mut rows = Vec::new();
        while execution.step()? == StepStatus::Row {
            let cells = execution.row()?.iter().map(|cell| match cell {
                CellRef::Null => format_value(None),
                CellRef::Integer(number) => number.to_string(),
                CellRef::Real(number) => format!("{number:?}"),
                CellRef::Text(text) => format!("'{}'", String::from_utf8_lossy(text)),
                CellRef::Blob(blob) => format!("x{blob:?}"),
            });
            rows.push(cells.collect::<Vec<_>>().join(","));
        }
        drop(execution);
        let connection = plain.connection();
        Ok(if has_rows {
            format!("[{}]", rows.join(";"))
        } else {
            format!("{}/{}", connection.last_insert_rowid(), connection.changes())
        })
    };
    // SQLite would keep the changes of a DELETE whose cascade has missed a child.
    let has_savepoint = sql.starts_with("DELETE FROM cart");
    if has_savepoint {
        plain.connection().execute_batch("SAVEPOINT step").unwrap();
    }
    let result = run();
    if has_savepoint {
        let end = if result.is_ok() {
            "RELEASE step"
        } else {
            "ROLLBACK TO step; RELEASE step"
        };
        plain.connection().execute_batch(end).unwrap();
    }
    result.unwrap_or_else(|error| format!("!{} {}", error.code, error.message))
}

/// Runs a statement on plain SQLite with the timestamp that the fork used.
fn replay_on_plain_sqlite(
    plain: &CachedConnection,
    sql: &str,
    clock_us: i64,
    fork_result: &ForkStatementResult,
) -> String {
    // Plain SQLite would generate a different random number, so replace `random()` with the value that the fork
    // returned.
    let random_value = format_result(fork_result);
    let random_value = match fork_result.result.error() {
        Some(_) => "0",
        None => random_value.trim_matches(['[', ']']),
    };
    clock::with_sqlite_clock(clock_us, || {
        run_on_plain_sqlite(plain, &sql.replace("random()", random_value))
    })
}

/// Returns whether the fork's result matches `expected`, the result from plain SQLite. The last insert rowid and the
/// number of affected rows are compared only for INSERT, UPDATE and DELETE, because for other statements they are left
/// over from an earlier statement. So is the rowid of a statement that has changed no rows.
fn results_match(sql: &str, fork_result: &ForkStatementResult, expected: &str) -> bool {
    let fork_result = format_result(fork_result);
    let is_write = ["INSERT", "UPDATE", "DELETE"].iter().any(|word| sql.starts_with(word));
    let has_counters = |text: &str| !text.starts_with(['[', '!']);
    let changes_nothing = fork_result == "0/0" && expected.ends_with("/0");
    fork_result == expected || changes_nothing || !is_write && has_counters(&fork_result) && has_counters(expected)
}

/// Runs a statement in the fork and on plain SQLite, and asserts that the results match. Returns whether the
/// transaction is still open.
fn run_on_both_and_compare(client: &mut TestClient, plain: &CachedConnection, sql: &str, seed: u64) -> bool {
    let fork_result = client.try_run(sql).unwrap();
    let expected = replay_on_plain_sqlite(plain, sql, client.clock_us, &fork_result);
    assert!(
        results_match(sql, &fork_result, &expected),
        "seed {seed}: {sql}: {} instead of {expected}",
        format_result(&fork_result)
    );
    let is_autocommit = plain.connection().is_autocommit();
    assert_eq!(fork_result.ended_transaction, is_autocommit, "seed {seed}: {sql}");
    !fork_result.ended_transaction
}

/// Generates a random statement from the templates.
fn random_statement(statements: &[&str], pick: &mut impl FnMut(usize) -> usize) -> String {
    let parts = statements[pick(statements.len())].split('#').collect::<Vec<_>>();
    let rest = parts[1..].iter().map(|part| format!("{}{part}", pick(9) + 1));
    parts[0].to_owned() + &rest.collect::<String>()
}

/// Opens a plain SQLite database, and creates the schema in it and in `database`.
fn create_schema_in_both(database: &mut TestDatabase, seed: u64) -> CachedConnection {
    let plain = clock::open_plain_database().unwrap();
    plain.execute_batch("PRAGMA foreign_keys=ON; BEGIN").unwrap();
    let plain = CachedConnection::new(plain, 8);
    let mut client = database.begin_transaction();
    for sql in SCHEMA {
        assert!(run_on_both_and_compare(&mut client, &plain, sql, seed));
    }
    assert!(database.apply_commit(&client.entry, true));
    plain.connection().execute_batch("COMMIT").unwrap();
    plain
}

fn compare_serial_transactions(seed: u64) {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut pick = |below: usize| random.next_u32() as usize % below;
    let mut database = TestDatabase::with_follower();
    let plain = create_schema_in_both(&mut database, seed);
    let counters = SessionCounters {
        last_insert_rowid: plain.connection().last_insert_rowid(),
        changes: plain.connection().changes() as i64,
        total_changes: plain.connection().total_changes() as i64,
        ..SessionCounters::default()
    };
    let mut client = database.begin_transaction_with_counters(counters);
    plain.connection().execute_batch("BEGIN").unwrap();
    let mut committed = 0;
    for _ in 0..TRANSACTIONS_PER_SEED {
        let mut is_open = true;
        for _ in 0..pick(14) {
            let sql = random_statement(STATEMENT_TEMPLATES, &mut pick);
            is_open = run_on_both_and_compare(&mut client, &plain, &sql, seed);
            if !is_open {
                break;
            }
        }
        if is_open {
            let violation = client.fork.check_deferred_foreign_keys().err();
            let end = if pick(5) == 0 { "ROLLBACK" } else { "COMMIT" };
            let ended = plain.connection().execute_batch(end);
            if end == "COMMIT" {
                assert_eq!(
                    violation.is_some(),
                    ended.is_err(),
                    "seed {seed}: {violation:?} {ended:?}"
                );
            }
            if ended.is_err() {
                plain.connection().execute_batch("ROLLBACK").unwrap();
            } else if end == "COMMIT" {
                assert!(
                    database.apply_commit(&client.entry, pick(2) == 0),
                    "seed {seed}: nothing has changed"
                );
                committed += 1;
            }
        }
        assert_eq!(database.dump_content(), dump_content(plain.connection()), "seed {seed}");
        client = database.begin_transaction_with_counters(client.fork.counters());
        plain.connection().execute_batch("BEGIN").unwrap();
    }
    assert!(
        committed > TRANSACTIONS_PER_SEED / 4,
        "seed {seed}: only {committed} have committed"
    );
}

#[test]
fn random_transactions_match_plain_sqlite() {
    for seed in 0..test_size::choose(2, 6) {
        compare_serial_transactions(seed);
    }
}

/// A statement that was executed in a fork.
struct ExecutedStatement {
    sql: String,
    clock_us: i64,
    result: ForkStatementResult,
    counters: SessionCounters,
}

impl ExecutedStatement {
    /// Replays the statement on plain SQLite, and returns whether the client would have received the same result.
    fn is_repeatable(&self, plain: &CachedConnection) -> bool {
        let expected = replay_on_plain_sqlite(plain, &self.sql, self.clock_us, &self.result);
        let connection = plain.connection();
        let updates_change_count = ["INSERT", "UPDATE", "DELETE"]
            .iter()
            .any(|word| self.sql.starts_with(word));
        let updates_change_count = updates_change_count && self.result.result.error().is_none();
        results_match(&self.sql, &self.result, &expected)
            && !connection.is_autocommit()
            && connection.last_insert_rowid() == self.counters.last_insert_rowid
            && (!updates_change_count || connection.changes() as i64 == self.counters.changes)
    }
}

/// Runs pairs of concurrent transactions and applies them in order. The second transaction must commit if serial
/// execution on plain SQLite gives the results that its client saw, and must conflict otherwise. Returns the numbers of
/// commits and conflicts.
fn compare_concurrent_pairs(seed: u64) -> (usize, usize) {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut pick = |below: usize| random.next_u32() as usize % below;
    let mut database = TestDatabase::with_follower();
    let plain = create_schema_in_both(&mut database, seed);
    for sql in [
        "CREATE VIRTUAL TABLE words USING fts5(word)",
        "CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)",
    ] {
        database.apply_write(sql);
        plain.connection().execute_batch(sql).unwrap();
    }
    let statements = [STATEMENT_TEMPLATES, EXTRA_STATEMENT_TEMPLATES].concat();
    let mut committed = 0;
    let mut conflicts = 0;
    for _ in 0..TRANSACTIONS_PER_SEED {
        let pair = [database.begin_transaction(), database.begin_transaction()];
        let mut is_first = true;
        let executed = pair.map(|mut client| {
            let mut statements_run = Vec::new();
            for _ in 0..=pick(5) {
                let sql = random_statement(&statements, &mut pick);
                // Plain SQLite runs both transactions in one session, so its change counters would differ.
                if !sql.contains("changes()") {
                    let result = client.try_run(&sql).unwrap();
                    let has_ended = result.ended_transaction;
                    statements_run.push(ExecutedStatement {
                        sql,
                        clock_us: client.clock_us,
                        result,
                        counters: client.fork.counters(),
                    });
                    if has_ended {
                        return None;
                    }
                }
            }
            let may_commit = client.fork.check_deferred_foreign_keys().is_ok();
            may_commit.then_some((client.entry, statements_run))
        });
        for (entry, statements_run) in executed.into_iter().flatten() {
            // Quorlite resets these settings after each transaction, while SQLite keeps them for the whole connection.
            let begin = "PRAGMA case_sensitive_like=OFF; PRAGMA recursive_triggers=OFF; BEGIN";
            plain.connection().execute_batch(begin).unwrap();
            connection::set_last_insert_rowid(plain.connection(), 0);
            let is_same = statements_run.iter().all(|executed| executed.is_repeatable(&plain));
            let may_commit = is_same && plain.connection().execute_batch("COMMIT").is_ok();
            if !plain.connection().is_autocommit() {
                plain.connection().execute_batch("ROLLBACK").unwrap();
            }
            let history: Vec<_> = statements_run
                .iter()
                .map(|executed| (&executed.sql, format_result(&executed.result)))
                .collect();
            assert_eq!(
                database.apply_commit(&entry, false),
                may_commit,
                "seed {seed}: {history:#?}"
            );
            assert!(
                may_commit || !is_first,
                "seed {seed}: the first transaction cannot conflict"
            );
            is_first = false;
            committed += usize::from(may_commit);
            conflicts += usize::from(!may_commit);
        }
        assert_eq!(database.dump_content(), dump_content(plain.connection()), "seed {seed}");
    }
    (committed, conflicts)
}

#[test]
fn concurrent_transactions_commit_if_serializable() {
    let ended = (100..106).map(compare_concurrent_pairs);
    let (committed, conflicts) = ended.fold((0, 0), |sum, ended| (sum.0 + ended.0, sum.1 + ended.1));
    assert!(
        committed > 100 && conflicts > 10,
        "{committed} committed, {conflicts} conflicts"
    );
}
