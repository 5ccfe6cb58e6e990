//! End-to-end transaction tests. Statements run in a fork, and `validate_transaction` commits them.

use std::sync::Arc;
use std::time::Instant;

use protocol::Position;
use protocol::entry::{TransactionCommit, TransactionStatement, TransactionVerdict};
use protocol::request::{OutcomeKind, RequestKind, SessionCounters, Statement, Value, WriteRequest};
use protocol::version::ClusterVersion;
use rusqlite::Connection;

use super::{Fork, ForkError, ForkOptions, ForkPool};
use crate::connection::open::DatabaseOptions;
use crate::read::pool::{ReaderPool, ReaderPoolOptions};
use crate::storage::disk;
use crate::storage::generations::GenerationStore;
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::interactive::replay::{ReplayOutcome, ValidationOutcome, apply_verdict, validate_transaction};
use crate::write::interactive::run::ForkStatementResult;
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

mod differential;
mod failed_writes;
mod inline;
mod replayed_queries;
mod withheld_rowids;

const CLOCK_US: i64 = 1_700_000_000_123_000;

/// A database with its writer and fork pool.
struct TestDatabase {
    writer: DatabaseWriter,
    pool: ForkPool,
    index: u64,
    generations: GenerationStore,
    /// A second database that applies each write and each verdict, and must stay identical.
    follower: Option<Box<TestDatabase>>,
    _dir: tempfile::TempDir,
}

/// A client's open transaction.
struct TestClient {
    fork: Fork,
    entry: TransactionCommit,
    clock_us: i64,
}

impl TestDatabase {
    fn new() -> Self {
        Self::with_fork_limit(64)
    }

    fn with_follower() -> Self {
        Self {
            follower: Some(Box::new(Self::new())),
            ..Self::new()
        }
    }

    fn with_fork_limit(open_max: usize) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let options = DatabaseOptions::default();
        let generation = generations.current().clone();
        let writer = DatabaseWriter::open(&generation.database(), &options).unwrap();
        let clock = Arc::new(Instant::now);
        let readers = ReaderPool::new(generation, options.clone(), ReaderPoolOptions::default(), clock);
        Self {
            writer,
            pool: ForkPool::new(Arc::new(readers), options, open_max, Arc::new(std::time::Instant::now)),
            index: 0,
            generations,
            follower: None,
            _dir: dir,
        }
    }

    fn begin_transaction(&self) -> TestClient {
        self.begin_transaction_with_counters(SessionCounters::default())
    }

    fn begin_transaction_with_counters(&self, counters: SessionCounters) -> TestClient {
        self.begin_transaction_with_options(ForkOptions {
            foreign_keys: true,
            counters,
            ..ForkOptions::default()
        })
    }

    fn begin_transaction_with_options(&self, options: ForkOptions) -> TestClient {
        let fork = self.pool.open(&options).unwrap();
        TestClient {
            entry: TransactionCommit {
                base: fork.base_index(),
                foreign_keys: options.foreign_keys,
                withholds_hidden_rowids: options.withholds_hidden_rowids,
                ..TransactionCommit::with_counters(options.counters)
            },
            fork,
            clock_us: CLOCK_US + self.index as i64 * 1_000_000,
        }
    }

    /// Applies an ordinary write.
    fn apply_write(&mut self, sql: &str) {
        let request = WriteRequest {
            statements: vec![Statement::new(sql)],
            ..WriteRequest::default()
        };
        let mut transaction = WriteTransaction::begin(&mut self.writer).unwrap();
        let run = transaction.run(&request, SavepointPolicy::Always, RetryState::default());
        let AttemptOutcome::Done(ran) = run.unwrap() else {
            panic!("{sql}");
        };
        assert!(
            !matches!(ran.reply.outcomes[0].kind, Some(OutcomeKind::Error(_))),
            "{sql}: {:?}",
            ran.reply
        );
        commit_next_index(transaction, &mut self.index, ran.effect);
        if let Some(follower) = &mut self.follower {
            follower.apply_write(sql);
        }
    }

    /// Applies a transaction's log entry, and returns whether the transaction committed. If `is_unchanged` is true, the
    /// writer assumes that the database has not changed since the fork was opened.
    fn apply_commit(&mut self, entry: &TransactionCommit, is_unchanged: bool) -> bool {
        let mut retry_state = RetryState::default();
        loop {
            let mut transaction = WriteTransaction::begin(&mut self.writer).unwrap();
            match validate_transaction(&mut transaction, entry, is_unchanged, retry_state).unwrap() {
                ValidationOutcome::Decided(ran, verdict) => {
                    commit_next_index(transaction, &mut self.index, ran.effect);
                    self.replicate_verdict(entry, &verdict);
                    return verdict.is_committed;
                }
                ValidationOutcome::RolledBack(state) => retry_state = state,
            }
            self.writer.rollback().unwrap();
        }
    }

    fn replicate_verdict(&mut self, entry: &TransactionCommit, verdict: &TransactionVerdict) {
        let Some(follower) = &mut self.follower else { return };
        let mut transaction = WriteTransaction::begin(&mut follower.writer).unwrap();
        let outcome = apply_verdict(&mut transaction, entry, verdict, RetryState::default());
        let ReplayOutcome::Reproduced(ran) = outcome.unwrap() else {
            panic!("the follower did not reproduce {entry:?}");
        };
        commit_next_index(transaction, &mut follower.index, ran.effect);
        assert_eq!(follower.writer.committed(), self.writer.committed(), "{entry:?}");
        let content = follower.dump_content();
        assert_eq!(content, self.dump_content(), "{entry:?}");
    }

    /// Returns the schema and all rows.
    fn dump_content(&self) -> String {
        dump_content(&Connection::open(self.writer.path()).unwrap())
    }
}

/// Commits `transaction` as the entry after `index`, and advances that index.
fn commit_next_index(mut transaction: WriteTransaction<'_>, index: &mut u64, effect: u64) {
    *index += 1;
    let state = transaction.state_mut();
    state.effect = effect;
    state.applied = Some(Position { term: 1, index: *index });
    transaction.commit_and_publish().unwrap().unwrap();
}

impl TestClient {
    fn try_run(&mut self, sql: &str) -> Result<ForkStatementResult, ForkError> {
        self.clock_us += 1_234_000;
        let clock_us = self.clock_us;
        let seed = self.clock_us as u64;
        let statement = Statement::new(sql);
        let result = self.fork.run(&statement, RequestKind::Request, clock_us, seed)?;
        self.entry.clock_us = clock_us;
        self.entry.requires_unchanged_base |= result.requires_unchanged;
        self.entry.statements.push(TransactionStatement {
            statement: Some(statement),
            kind: RequestKind::Request.into(),
            clock_us,
            seed,
            can_skip: result.can_skip,
            digest: result.digest.to_vec().into(),
            revealed_rowid: result.revealed_rowid,
        });
        Ok(result)
    }

    fn run(&mut self, sql: &str) -> String {
        format_result(&self.try_run(sql).unwrap())
    }
}

/// Formats a result on one line: `[rows]`, `last_insert_id/rows_affected`, or `!code message` for an error.
fn format_result(result: &ForkStatementResult) -> String {
    match result.result.kind.as_ref().unwrap() {
        OutcomeKind::Changes(changes) if changes.is_rowid_withheld => format!("withheld/{}", changes.rows_affected),
        OutcomeKind::Changes(changes) => format!("{}/{}", changes.last_insert_id, changes.rows_affected),
        OutcomeKind::Error(error) => format!("!{} {error}", error.code),
        OutcomeKind::Rows(rows) => {
            let cells = rows.to_rows().unwrap().into_iter().map(|row| {
                let cells: Vec<_> = row.cells.iter().map(|cell| format_value(cell.value.as_ref())).collect();
                cells.join(",")
            });
            format!("[{}]", cells.collect::<Vec<_>>().join(";"))
        }
    }
}

fn format_value(cell: Option<&Value>) -> String {
    match cell {
        None => "NULL".to_owned(),
        Some(Value::Integer(cell)) => cell.to_string(),
        Some(Value::Real(cell)) => format!("{cell:?}"),
        Some(Value::Text(text)) => format!("'{text}'"),
        Some(Value::Blob(bytes) | Value::InvalidText(bytes)) => format!("x{bytes:?}"),
    }
}

/// Returns the schema and all rows of a database, excluding the system tables.
fn dump_content(connection: &Connection) -> String {
    let names =
        "SELECT name, coalesce(sql, '') FROM sqlite_schema WHERE tbl_name NOT LIKE 'sqlite_quorlite%' ORDER BY name";
    let mut content = query_rows(connection, names);
    // Shadow tables are not dumped, because their content is visible through their virtual tables. The `sqlite_stat`
    // tables are excluded, because the order of their rows depends on which other tables exist.
    let tables = "SELECT name FROM pragma_table_list WHERE schema='main' AND type IN ('table', 'virtual') \
                  AND name NOT LIKE 'sqlite_quorlite%' AND name NOT LIKE 'sqlite_stat%' AND name<>'sqlite_schema' \
                  ORDER BY name";
    for table in query_rows(connection, tables).lines() {
        let columns = query_rows(
            connection,
            &format!("SELECT iif(wr, '*', 'rowid, *') FROM pragma_table_list('{table}') WHERE schema='main'"),
        );
        content += &format!(
            "{table}\n{}",
            query_rows(connection, &format!("SELECT {columns} FROM {table}"))
        );
    }
    content + &query_rows(connection, "PRAGMA user_version")
}

fn query_rows(connection: &Connection, sql: &str) -> String {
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
fn transaction_writes_take_effect_only_at_commit() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)");
    database.apply_write("INSERT INTO account VALUES(1, 100), (2, 0)");
    let mut client = database.begin_transaction();
    assert_eq!(client.run("SELECT balance FROM account WHERE id=1"), "[100]");
    assert_eq!(client.run("UPDATE account SET balance=70 WHERE id=1"), "0/1");
    assert_eq!(
        client.run("UPDATE account SET balance=30 WHERE id=2 RETURNING balance"),
        "[30]"
    );
    assert_eq!(client.run("SELECT sum(balance) FROM account"), "[100]");
    assert!(
        database.dump_content().contains("Integer(100)"),
        "nothing is written before the COMMIT"
    );
    assert!(database.apply_commit(&client.entry, true));
    assert!(database.dump_content().contains("Integer(70)"));
}

#[test]
fn commit_conflicts_and_changes_nothing_if_a_read_row_was_modified() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)");
    database.apply_write("INSERT INTO account VALUES(1, 100), (2, 0)");
    let mut same = database.begin_transaction();
    let mut other = database.begin_transaction();
    for (client, row) in [(&mut same, 1), (&mut other, 2)] {
        client.run(&format!("SELECT balance FROM account WHERE id={row}"));
        client.run("CREATE TABLE t(a)");
        client.run("DROP TABLE t");
        client.run(&format!("UPDATE account SET balance=balance+1 WHERE id={row}"));
    }
    database.apply_write("UPDATE account SET balance=50 WHERE id=1");
    let before = database.dump_content();
    assert!(!database.apply_commit(&same.entry, false));
    assert_eq!(database.dump_content(), before);
    assert!(
        database.apply_commit(&other.entry, false),
        "the rows that it read are unchanged"
    );
    assert!(database.dump_content().contains("Integer(2),Integer(2),Integer(1)"));
}

#[test]
fn conflict_caused_by_insert_or_rollback_has_no_effect() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(a UNIQUE)");
    let mut client = database.begin_transaction();
    client.run("INSERT INTO t VALUES(1)");
    assert_eq!(client.run("INSERT OR ROLLBACK INTO t VALUES(2)"), "2/1");
    database.apply_write("INSERT INTO t VALUES(2)");
    let before = database.dump_content();
    assert!(!database.apply_commit(&client.entry, false));
    assert_eq!(database.dump_content(), before);
    database.apply_write("INSERT INTO t VALUES(3)");
}

#[test]
fn statements_are_classified_for_replay() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(a)");
    database.apply_write("CREATE VIRTUAL TABLE words USING fts5(word)");
    database.apply_write("INSERT INTO words VALUES('one')");
    let mut client = database.begin_transaction();
    for (sql, can_skip, requires_unchanged, has_written) in [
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
        let result = client.try_run(sql).unwrap();
        let flags = (result.can_skip, result.requires_unchanged, result.has_written);
        assert_eq!(
            flags,
            (can_skip, requires_unchanged, has_written),
            "{sql}: {}",
            format_result(&result)
        );
    }
    assert_eq!(
        client.run("PRAGMA foreign_keys"),
        "[1]",
        "as in SQLite, the setting cannot change inside a transaction"
    );
    assert!(
        !database.apply_commit(&client.entry, false),
        "the results may differ between nodes"
    );
    assert!(database.apply_commit(&client.entry, true));
}

#[test]
fn node_local_and_transaction_control_statements_are_rejected() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(a INTEGER PRIMARY KEY)");
    let mut client = database.begin_transaction();
    for (sql, error) in [
        ("SAVEPOINT Quorlite_unit", "reserved"),
        ("BEGIN", "within a transaction"),
        ("INSERT INTO t VALUES(1); COMMIT", "send them separately"),
        ("ATTACH 'other' AS other", "not supported"),
        ("CREATE TEMP VIEW u AS SELECT 1", "TEMP views"),
        ("VACUUM", "VACUUM"),
        ("UPDATE sqlite_quorlite SET idx=1", "reserved for Quorlite"),
    ] {
        let result = client.run(sql);
        assert!(result.starts_with('!') && result.contains(error), "{sql}: {result}");
    }
    assert_eq!(
        client.run("SELECT * FROM t"),
        "[1]",
        "as in SQLite, statements before the failing statement keep their effect"
    );
    assert!(database.apply_commit(&client.entry, false));
}

#[test]
fn replay_picks_the_same_rowids_after_the_largest_one() {
    let mut database = TestDatabase::with_follower();
    database.apply_write("CREATE TABLE t(a INTEGER PRIMARY KEY); INSERT INTO t VALUES(9223372036854775807)");
    let mut client = database.begin_transaction();
    for _ in 0..1000 {
        client.run("INSERT INTO t VALUES(NULL) RETURNING a");
    }
    assert_eq!(client.run("SELECT count(*) FROM t"), "[1001]");
    database.apply_write("CREATE TABLE unrelated(a)");
    assert!(database.apply_commit(&client.entry, false));
}

#[test]
fn transaction_follows_the_cluster_version() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(a INTEGER PRIMARY KEY)");
    for (version, is_allowed) in [(ClusterVersion::V8, false), (ClusterVersion::V9, true)] {
        let mut transaction = WriteTransaction::begin(&mut database.writer).unwrap();
        transaction.state_mut().version = version;
        commit_next_index(transaction, &mut database.index, 0);
        let result = database
            .begin_transaction()
            .run("INSERT INTO t VALUES(9223372036854775807)");
        assert_eq!(!result.contains("is not allowed"), is_allowed, "{result}");
    }
}

#[test]
fn aborted_fork_rejects_further_statements() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(a)");
    let mut client = database.begin_transaction();
    let mut running = database.begin_transaction();
    client.run("INSERT INTO t VALUES(1)");
    client.fork.handle().abort();
    for sql in ["SELECT * FROM t", "INSERT INTO t VALUES(2)"] {
        assert!(matches!(client.try_run(sql), Err(ForkError::Aborted)), "{sql}");
    }
    let handle = running.fork.handle();
    let endless = std::thread::spawn(move || {
        let endless =
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) INSERT INTO t SELECT i FROM n WHERE i<0";
        let outcome = running.try_run(endless);
        assert!(matches!(outcome, Err(ForkError::Aborted)), "{outcome:?}");
        running
    });
    handle.abort();
    let late = endless.join().unwrap();
    drop((client, late));
    assert_eq!(database.pool.open_count(), 0);
    handle.abort();
    assert_eq!(database.begin_transaction().run("SELECT count(*) FROM t"), "[0]");
    database.apply_write("INSERT INTO t VALUES(3)");
    let recent = database.begin_transaction();
    assert_eq!(database.pool.abort_before(database.index), 0);
    assert_eq!(database.pool.abort_before(database.index + 1), 1);
    drop(recent);
}

#[test]
fn pool_closes_unused_connections_but_keeps_a_spare() {
    let database = TestDatabase::new();
    let idle = || database.pool.state.lock().idle.len();
    drop((
        database.begin_transaction(),
        database.begin_transaction(),
        database.begin_transaction(),
    ));
    assert_eq!(idle(), 3);
    database.pool.close_unused_connections();
    assert_eq!(idle(), 3, "all connections were used since the last trim");
    drop((database.begin_transaction(), database.begin_transaction()));
    database.pool.close_unused_connections();
    assert_eq!(idle(), 3, "one connection was unused, but one is always kept");
    disk::clear_failure();
    database.pool.close_unused_connections();
    assert_eq!(idle(), 1);
    disk::check_failure("close connections").unwrap();
}

#[test]
fn pool_keeps_a_spare_connection_for_each_mode() {
    let database = TestDatabase::new();
    let modes = [false, true].map(|is_read_only| ForkOptions {
        is_read_only,
        ..ForkOptions::default()
    });
    for options in &modes {
        drop((
            database.pool.open(options).unwrap(),
            database.pool.open(options).unwrap(),
        ));
    }
    for _ in 0..3 {
        database.pool.close_unused_connections();
    }
    assert_eq!(database.pool.state.lock().idle.len(), 2);
    for options in &modes {
        assert!(database.pool.open_inline(options).is_some(), "{options:?}");
    }
}

#[test]
fn pool_keeps_no_spare_connection_to_a_replaced_database() {
    let mut database = TestDatabase::new();
    drop(database.begin_transaction());
    let pending = database.generations.begin_generation().unwrap();
    drop(DatabaseWriter::open(&pending.database(), &DatabaseOptions::default()).unwrap());
    let next = database.generations.switch(pending).unwrap();
    database.pool.readers.switch(next);
    assert_eq!(database.pool.state.lock().idle.len(), 1);
    database.pool.close_unused_connections();
    assert_eq!(database.pool.state.lock().idle.len(), 0);
}

#[test]
fn transaction_spills_to_disk_and_open_forks_are_limited() {
    let mut database = TestDatabase::with_fork_limit(2);
    database.apply_write("CREATE TABLE t(a)");
    let mut client = database.begin_transaction();
    let other = database.begin_transaction();
    assert!(
        database.pool.open(&ForkOptions::default()).is_err(),
        "two forks are already open"
    );
    // Exceed the in-memory part of the private WAL, so that it spills to a file.
    for _ in 0..3 {
        client.run("INSERT INTO t SELECT randomblob(5000000)");
    }
    let hash = "SELECT count(*), sum(length(a)), hex(substr(a, 4000000, 8)) FROM t";
    let result = client.run(hash);
    assert!(result.starts_with("[3,15000000,"), "{result}");
    assert!(database.apply_commit(&client.entry, true));
    drop((client, other));
    assert_eq!(
        database
            .begin_transaction()
            .run("SELECT count(*), sum(length(a)) FROM t"),
        "[3,15000000]"
    );
}

#[test]
fn reused_fork_connection_sees_latest_content_and_schema() {
    let mut database = TestDatabase::new();
    for round in 0..20 {
        database.apply_write(&format!("CREATE TABLE t{round}(a)"));
        database.apply_write(&format!("INSERT INTO t{round} VALUES({round})"));
        let mut client = database.begin_transaction();
        assert_eq!(client.fork.base_index(), database.index);
        assert_eq!(
            client.run("SELECT changes(), total_changes(), last_insert_rowid()"),
            "[0,0,0]"
        );
        assert_eq!(client.run(&format!("SELECT * FROM t{round}")), format!("[{round}]"));
        client.run(&format!("DROP TABLE t{round}"));
        client.run("INSERT INTO t0 VALUES(1)");
    }
}

#[test]
fn pooled_fork_uses_the_current_statistics() {
    let claim = "SELECT id FROM job WHERE queue=1 AND state=1 LIMIT 1";
    let fill =
        "WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c WHERE x<200) INSERT INTO job SELECT x, x, 1, x, -x FROM c";
    let mut db = TestDatabase::new();
    db.apply_write(
        "CREATE TABLE job(id INTEGER PRIMARY KEY, queue, state, due, priority);
         CREATE INDEX by_queue ON job(queue, due); CREATE INDEX by_state ON job(state, priority)",
    );
    db.apply_write(&format!("{fill}; ANALYZE"));
    db.apply_write("UPDATE job SET queue=1, state=iif(id<=3, 1, id)");
    assert_eq!(db.begin_transaction().run(claim), "[1]");
    db.apply_write("analyze job;");
    assert_eq!(db.begin_transaction().run(claim), "[3]");
    // When a fork modifies the query planner statistics and rolls back, the next fork must not see the modified values.
    let invert = "DELETE FROM sqlite_stat4; UPDATE sqlite_stat1 SET stat=iif(idx='by_queue', '200 1 1', '200 200 1')";
    assert_eq!(db.begin_transaction().run(&format!("{invert}; {claim}")), "[1]");
    assert_eq!(db.begin_transaction().run(claim), "[3]");
    db.apply_write(invert);
    assert_eq!(db.begin_transaction().run(claim), "[1]");
}

#[test]
fn pooled_fork_sees_new_rows_of_a_full_text_table() {
    let mut db = TestDatabase::new();
    db.apply_write("CREATE VIRTUAL TABLE ft USING fts5(body)");
    for count in 1..4 {
        db.apply_write("INSERT INTO ft VALUES('word')");
        assert_eq!(
            db.begin_transaction().run("SELECT count(*) FROM ft('word')"),
            format!("[{count}]")
        );
    }
}

#[test]
fn temp_table_lasts_until_the_end_of_the_transaction() {
    let mut db = TestDatabase::new();
    db.apply_write("CREATE TABLE copied(n)");
    for count in 1..3 {
        let mut client = db.begin_transaction();
        for sql in [
            "CREATE TEMP TABLE kept AS SELECT 7 AS n",
            "INSERT INTO copied SELECT n FROM kept",
        ] {
            assert!(!client.run(sql).starts_with('!'), "{sql}");
        }
        assert_eq!(
            client.run("SELECT count(*) FROM copied JOIN kept USING(n)"),
            format!("[{count}]")
        );
        assert!(db.apply_commit(&client.entry, false));
    }
    assert_eq!(
        db.begin_transaction().run("SELECT * FROM kept"),
        "!1 no such table: kept"
    );
}

#[test]
fn failed_alter_column_leaves_the_transaction_unchanged() {
    let mut db = TestDatabase::new();
    db.apply_write("CREATE TABLE tag(a TEXT); CREATE UNIQUE INDEX by_a ON tag(a); INSERT INTO tag VALUES('x'), ('X')");
    let mut client = db.begin_transaction();
    assert!(
        client
            .run("ALTER TABLE tag ALTER COLUMN a TO a TEXT COLLATE NOCASE")
            .starts_with("!2067 ")
    );
    assert_eq!(
        client.run("SELECT count(*) FROM sqlite_schema WHERE sql LIKE '%NOCASE%'"),
        "[0]"
    );
}

/// If a release computed other digests, transactions would conflict during a rolling upgrade.
#[test]
fn frozen_format_of_result_digests() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE TABLE t(id INTEGER PRIMARY KEY, value NOT NULL)");
    let mut client = database.begin_transaction();
    let statements = [
        "INSERT INTO t VALUES(3, -7), (4, 1.5)",
        "INSERT INTO t VALUES(5, 'é'), (6, x'00ff') RETURNING id",
        "SELECT id, value, NULL AS missing FROM t ORDER BY id",
        "SELECT id FROM t WHERE id > 6",
        "INSERT INTO t VALUES(7, NULL)",
    ];
    let digests = statements.map(|sql| (sql, client.try_run(sql).unwrap().digest.to_vec()));
    fixtures::check_encodings("result-digests", digests);
}

#[test]
fn deferring_foreign_keys_does_not_affect_the_next_fork_on_the_connection() {
    let mut database = TestDatabase::new();
    database.apply_write(
        "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE RESTRICT DEFERRABLE INITIALLY \
         DEFERRED); INSERT INTO p VALUES(1); INSERT INTO c VALUES(1)",
    );
    let mut client = database.begin_transaction();
    client.try_run("PRAGMA defer_foreign_keys=ON").unwrap();
    assert!(client.try_run("DELETE FROM p").unwrap().result.error().is_none());
    drop(client);
    let mut client = database.begin_transaction();
    assert!(client.try_run("DELETE FROM p").unwrap().result.error().is_some());
}

#[test]
fn read_only_transaction_can_read_the_layout_of_a_full_text_index() {
    let mut database = TestDatabase::new();
    database.apply_write("CREATE VIRTUAL TABLE f USING fts5(a)");
    let options = ForkOptions {
        is_read_only: true,
        ..ForkOptions::default()
    };
    let mut fork = database.pool.open(&options).unwrap();
    let sql = "SELECT id FROM f_data";
    let result = fork.run(&Statement::new(sql), RequestKind::Request, CLOCK_US, 1);
    assert_eq!(format_result(&result.unwrap()), "[1;10]");
    assert!(
        database
            .begin_transaction()
            .run(sql)
            .contains("layout of an FTS5 index")
    );
}
