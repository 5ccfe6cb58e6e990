//! Tests the reader pool's limits, connection reuse, and switching to a new database.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use protocol::request::Statement;
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use rusqlite::Connection;

use super::{ReaderPool, ReaderPoolOptions};
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::connection;
use crate::read::monitor::QueryCancelToken;
use crate::read::reader::{QueryOptions, Reader};
use crate::storage::generations::{Generation, GenerationStore};

struct LastValueSink(Option<i64>);

impl RowSink for LastValueSink {
    fn columns(&mut self, _: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        if let [CellRef::Integer(value)] = cells {
            self.0 = Some(*value);
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _: Duration) -> ControlFlow<()> {
        assert_eq!(end, ResultEnd::Complete);
        ControlFlow::Continue(())
    }
}

fn query_integer(reader: &mut Reader, sql: &str) -> Option<i64> {
    let mut last = LastValueSink(None);
    reader
        .query(
            &[Statement::new(sql)],
            &QueryOptions::default(),
            &mut last,
            &QueryCancelToken::new(),
        )
        .unwrap();
    last.0
}

fn create_database_with_value(database: &std::path::Path, value: i64) -> Connection {
    let writer = Connection::open(database).unwrap();
    writer
        .execute_batch(&format!(
            "PRAGMA journal_mode=WAL; CREATE TABLE t(a); INSERT INTO t VALUES({value})"
        ))
        .unwrap();
    writer
}

fn new_pool(generation: &Generation, connections_max: usize, idle_max: usize) -> ReaderPool {
    let options = ReaderPoolOptions {
        connections_max,
        idle_max,
        ..ReaderPoolOptions::default()
    };
    new_pool_with_options(generation, options)
}

fn new_pool_with_options(generation: &Generation, options: ReaderPoolOptions) -> ReaderPool {
    ReaderPool::new(
        generation.clone(),
        DatabaseOptions::default(),
        options,
        Arc::new(Instant::now),
    )
}

const NO_WAIT: Duration = Duration::ZERO;

#[test]
fn check_out_fails_with_busy_at_connection_limit() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let _writer = create_database_with_value(&generations.current().database(), 7);
    let readers = new_pool(generations.current(), 2, 1);
    let mut one = readers.check_out(NO_WAIT).unwrap();
    let two = readers.check_out(NO_WAIT).unwrap();
    assert!(matches!(readers.check_out(NO_WAIT), Err(Error::Busy)));
    assert_eq!(query_integer(&mut one, "SELECT a FROM t"), Some(7));
    drop(one);
    let three = readers.check_out(NO_WAIT).unwrap();
    assert_eq!(readers.open_count(), 2);
    drop((two, three));
    assert_eq!(readers.open_count(), 1, "one idle reader should be kept");
}

#[test]
fn waiting_query_gets_next_returned_reader() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let _writer = create_database_with_value(&generations.current().database(), 7);
    let readers = new_pool(generations.current(), 1, 1);
    let lease = readers.check_out(NO_WAIT).unwrap();
    let (started, start_signal) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            started.send(()).unwrap();
            let mut lease = readers.check_out(Duration::from_secs(60)).unwrap();
            assert_eq!(query_integer(&mut lease, "SELECT a FROM t"), Some(7));
        });
        start_signal.recv().unwrap();
        drop(lease);
    });
    assert_eq!(readers.open_count(), 1);
}

#[test]
fn reader_with_modified_settings_is_not_reused() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let _writer = create_database_with_value(&generations.current().database(), 7);
    let readers = new_pool(generations.current(), 1, 1);
    query_integer(
        &mut readers.check_out(NO_WAIT).unwrap(),
        "PRAGMA case_sensitive_like=ON",
    );
    assert_eq!(
        query_integer(&mut readers.check_out(NO_WAIT).unwrap(), "SELECT 'a' LIKE 'A'"),
        Some(1)
    );
}

#[test]
fn failed_open_does_not_count_against_connection_limit() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let readers = new_pool(generations.current(), 1, 1);
    assert!(matches!(readers.check_out(NO_WAIT), Err(Error::Sqlite { .. })));
    let _writer = create_database_with_value(&generations.current().database(), 7);
    assert!(readers.check_out(NO_WAIT).is_ok());
}

#[test]
fn generation_switch_affects_new_leases_but_not_existing_leases() {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    let writer = create_database_with_value(&generations.current().database(), 1);
    let readers = new_pool(generations.current(), 4, 4);
    let mut old = readers.check_out(NO_WAIT).unwrap();
    drop(readers.check_out(NO_WAIT).unwrap());
    let old_dir = generations.current().dir().to_owned();

    let pending = generations.begin_generation().unwrap();
    drop(create_database_with_value(&pending.database(), 2));
    readers.switch(generations.switch(pending).unwrap());
    assert_eq!(
        query_integer(&mut readers.check_out(NO_WAIT).unwrap(), "SELECT a FROM t"),
        Some(2)
    );
    assert_eq!(query_integer(&mut old, "SELECT a FROM t"), Some(1));
    assert_eq!(old.generation().number(), 1);
    assert!(old_dir.exists());
    drop(writer);
    drop(old);
    assert!(!old_dir.exists());
    assert_eq!(readers.generation().number(), 2);
}

#[test]
fn leases_are_send_and_pools_are_sync() {
    fn assert_send<T: Send>() {}
    fn assert_sync<T: Sync>() {}
    assert_send::<super::ReaderLease>();
    assert_send::<Reader>();
    assert_send::<crate::integrity::content_hash::ContentSnapshot>();
    assert_send::<crate::transfer::stream::DatabaseStream>();
    assert_sync::<ReaderPool>();
}

fn query_integer_inline(readers: &ReaderPool, sql: &str) -> Option<i64> {
    let mut last = LastValueSink(None);
    let is_done = readers.query_inline(&[Statement::new(sql)], &QueryOptions::default(), &mut last);
    is_done.then_some(last.0).flatten()
}

#[test]
fn inline_queries_ignore_connection_limit_and_see_new_generation() {
    const SQL: &str = "SELECT a FROM t";
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    let _writer = create_database_with_value(&generations.current().database(), 1);
    let options = ReaderPoolOptions {
        connections_max: 2,
        idle_max: 2,
        ..ReaderPoolOptions::default()
    };
    // The clock never advances, so that a stalled thread cannot exceed the time limit for inline queries.
    let now = Instant::now();
    let readers = ReaderPool::new(
        generations.current().clone(),
        DatabaseOptions::default(),
        options,
        Arc::new(move || now),
    );
    let mut one = readers.check_out(NO_WAIT).unwrap();
    let mut two = readers.check_out(NO_WAIT).unwrap();
    assert_eq!(
        query_integer_inline(&readers, SQL),
        None,
        "the statement has no profile yet"
    );
    assert_eq!(query_integer(&mut one, SQL), Some(1));
    assert_eq!(query_integer(&mut two, SQL), Some(1), "readers share profiles");
    assert_eq!(
        query_integer_inline(&readers, SQL),
        None,
        "an inline query opens no reader"
    );
    drop(two);
    let _three = readers.check_out(NO_WAIT).unwrap();
    assert!(matches!(readers.check_out(NO_WAIT), Err(Error::Busy)));
    assert_eq!(query_integer_inline(&readers, SQL), Some(1));
    assert_eq!(readers.open_count(), 2, "inline queries use a separate connection");

    let pending = generations.begin_generation().unwrap();
    drop(create_database_with_value(&pending.database(), 2));
    readers.switch(generations.switch(pending).unwrap());
    assert_eq!(
        query_integer_inline(&readers, SQL),
        None,
        "the new database has no profiles"
    );
    for _ in 0..3 {
        assert_eq!(query_integer_inline(&readers, SQL), None);
        assert_eq!(query_integer(&mut readers.check_out(NO_WAIT).unwrap(), SQL), Some(2));
    }
    assert_eq!(query_integer_inline(&readers, SQL), Some(2));
}

#[test]
fn queries_run_inline_with_a_large_schema_and_after_a_migration() {
    const SQL: &str = "SELECT a FROM t";
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let writer = create_database_with_value(&generations.current().database(), 7);
    let tables = Vec::from_iter((0..200).map(|number| format!("CREATE TABLE t{number}(a UNIQUE, b UNIQUE);")));
    let now = Instant::now();
    let readers = ReaderPool::new(
        generations.current().clone(),
        DatabaseOptions::default(),
        ReaderPoolOptions::default(),
        Arc::new(move || now),
    );
    for migration in [tables.concat().as_str(), "ALTER TABLE t ADD b;"] {
        writer.execute_batch(&format!("BEGIN; {migration} COMMIT")).unwrap();
        assert_eq!(
            query_integer_inline(&readers, SQL),
            None,
            "only a query thread loads the schema"
        );
        for _ in 0..3 {
            if query_integer_inline(&readers, SQL).is_none() {
                query_integer(&mut readers.check_out(NO_WAIT).unwrap(), SQL);
            }
        }
        assert_eq!(query_integer_inline(&readers, SQL), Some(7));
        assert!(!readers.has_leases());
    }
}

/// A sink that signals each row on `row_received`, then yields its time slice and blocks on `resume`.
struct SlowSink {
    row_received: std::sync::mpsc::Sender<()>,
    resume: std::sync::mpsc::Receiver<()>,
}

impl RowSink for SlowSink {
    fn columns(&mut self, _: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, _: &[CellRef<'_>]) -> ControlFlow<()> {
        self.row_received.send(()).unwrap();
        crate::read::scheduler::wait_without_slot(|| self.resume.recv()).unwrap();
        ControlFlow::Continue(())
    }

    fn end(&mut self, _: ResultEnd, _: Duration) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

#[test]
fn short_query_is_not_starved_by_endless_queries() {
    const ENDLESS_QUERY: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT max(i) FROM n";
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let _writer = create_database_with_value(&generations.current().database(), 7);
    let options = ReaderPoolOptions {
        running_max: 2,
        ..ReaderPoolOptions::default()
    };
    let readers = new_pool_with_options(generations.current(), options);
    let cancel = QueryCancelToken::new();
    std::thread::scope(|scope| {
        for _ in 0..2 * options.running_max {
            scope.spawn(|| {
                let result = readers.check_out(NO_WAIT).unwrap().query(
                    &[Statement::new(ENDLESS_QUERY)],
                    &QueryOptions::default(),
                    &mut LastValueSink(None),
                    &cancel,
                );
                assert!(matches!(result, Err(Error::Interrupted)));
            });
        }
        for _ in 0..20 {
            assert_eq!(
                query_integer(&mut readers.check_out(NO_WAIT).unwrap(), "SELECT a FROM t"),
                Some(7)
            );
        }
        cancel.cancel();
    });
}

#[test]
fn query_waiting_for_its_client_lets_others_run() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let _writer = create_database_with_value(&generations.current().database(), 7);
    let options = ReaderPoolOptions {
        running_max: 1,
        ..ReaderPoolOptions::default()
    };
    let readers = new_pool_with_options(generations.current(), options);
    let (row_received, row_signal) = std::sync::mpsc::channel();
    let (resume_sender, resume) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut slow = SlowSink { row_received, resume };
            let mut lease = readers.check_out(NO_WAIT).unwrap();
            let query = [Statement::new("SELECT a FROM t")];
            lease.query(&query, &QueryOptions::default(), &mut slow, &QueryCancelToken::new())
        });
        row_signal.recv().unwrap();
        assert_eq!(
            query_integer(&mut readers.check_out(NO_WAIT).unwrap(), "SELECT a FROM t"),
            Some(7)
        );
        resume_sender.send(()).unwrap();
    });
}

/// An open snapshot prevents the WAL from restarting, and continuous inline queries almost always have one open. The
/// WAL must restart anyway, because idle readers release their snapshots around each checkpoint, and active readers
/// release theirs soon afterward.
#[test]
fn wal_restarts_despite_continuous_inline_queries() {
    const COMMITS: u32 = 4_000;
    const COMMITS_PER_CHECKPOINT: u32 = 50;

    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let writer = create_database_with_value(&generations.current().database(), 7);
    writer.execute_batch("PRAGMA wal_autocheckpoint=0").unwrap();
    let readers = new_pool(generations.current(), 4, 4);
    let query = [Statement::new("SELECT a FROM t")];
    for _ in 0..2 {
        query_integer(&mut readers.check_out(NO_WAIT).unwrap(), &query[0].sql);
    }
    let is_finished = AtomicBool::new(false);
    let inline_count = AtomicU64::new(0);
    let mut frames = 0;
    let mut restarts = 0;
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                while !is_finished.load(Ordering::Relaxed) {
                    let mut last = LastValueSink(None);
                    if readers.query_inline(&query, &QueryOptions::default(), &mut last) {
                        assert!(last.0.is_some());
                        inline_count.fetch_add(1, Ordering::Relaxed);
                    } else {
                        // On a loaded machine, a query can exceed the time limit for inline queries. Rerun it on a
                        // leased reader, as the server does.
                        query_integer(&mut readers.check_out(NO_WAIT).unwrap(), &query[0].sql);
                    }
                    // A real server's threads do other work between queries.
                    std::thread::yield_now();
                }
            });
        }
        for commit in 1..=COMMITS {
            writer.execute_batch("UPDATE t SET a=a+1").unwrap();
            if commit.is_multiple_of(COMMITS_PER_CHECKPOINT) {
                readers.release_idle_snapshots();
                let done = connection::checkpoint_passive(&writer).unwrap();
                readers.release_idle_snapshots();
                let now = done.map_or(frames, |done| done.log_frames);
                restarts += u32::from(now < frames);
                frames = now;
            }
        }
        is_finished.store(true, Ordering::Relaxed);
    });
    assert!(inline_count.into_inner() > 0, "no query ran inline");
    assert!(restarts > 0, "the WAL never restarted");
}

#[test]
fn restricted_reader_is_reused_only_for_the_same_tables() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let writer = create_database_with_value(&generations.current().database(), 7);
    writer.execute_batch("CREATE TABLE u AS SELECT a FROM t").unwrap();
    let readers = new_pool(generations.current(), 2, 2);
    // The third restriction evicts the least recently used reader.
    for (table, is_reused) in [
        (Some("t"), false),
        (Some("t"), true),
        (None, false),
        (Some("t"), true),
        (None, true),
        (Some("u"), false),
        (None, true),
        (Some("t"), false),
    ] {
        let options = QueryOptions {
            tables: table.map(|table| Arc::new(common::grants::TableGrants::for_reading([table]))),
            ..QueryOptions::default()
        };
        let mut reader = readers
            .check_out_for_tables(options.tables.as_deref(), NO_WAIT)
            .unwrap();
        assert_eq!(reader.has_schema(), is_reused, "{table:?}");
        let statement = Statement::new(format!("SELECT a FROM {}", table.unwrap_or("t JOIN u USING(a)")));
        let mut last = LastValueSink(None);
        reader
            .query(&[statement], &options, &mut last, &QueryCancelToken::new())
            .unwrap();
        assert_eq!(last.0, Some(7));
        assert!(readers.open_count() <= 2);
    }
}
