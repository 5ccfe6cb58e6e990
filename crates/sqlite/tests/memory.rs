//! Tests the memory limits. The limits are shared by all statements in a process, so these tests have their own binary.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::request::{RequestKind, Statement, WriteRequest};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use sqlite::connection::open::open_reader;
use sqlite::{
    AttemptOutcome, DatabaseOptions, DatabaseWriter, EntryOptions, Extensions, QueryCancelToken, QueryOptions, Reader,
    ReaderShared, RetryState, SavepointPolicy, SqlLimits, WriteTransaction,
};

/// Records the row count and the error of the last result.
#[derive(Default)]
struct ResultSummary {
    rows: usize,
    failure: Option<String>,
}

impl RowSink for ResultSummary {
    fn columns(&mut self, _: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, _: &[CellRef<'_>]) -> ControlFlow<()> {
        self.rows += 1;
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _: Duration) -> ControlFlow<()> {
        self.failure = match end {
            ResultEnd::Complete => None,
            ResultEnd::Failed(error) => Some(error.message),
        };
        ControlFlow::Continue(())
    }
}

fn make_write_request(sql: &str) -> WriteRequest {
    WriteRequest {
        statements: vec![Statement::new(sql)],
        kind: RequestKind::Execute as i32,
        ..WriteRequest::default()
    }
}

#[test]
fn out_of_memory_fails_a_read_and_is_retryable_for_a_write() {
    memory::set_limit(300 << 20);
    let entry_memory_max = 64 << 20;
    let dir = tempfile::tempdir().unwrap();
    // Initialize SQLite through `Extensions::open`, as a node does at startup.
    Extensions::open(Vec::new(), dir.path()).unwrap();
    let path = dir.path().join("db.sqlite");
    let options = DatabaseOptions {
        limits: SqlLimits {
            entry_memory_max,
            ..SqlLimits::default()
        },
        ..DatabaseOptions::default()
    };
    let mut writer = DatabaseWriter::open(&path, &options).unwrap();
    let connection = open_reader(&path, &options).unwrap();
    let mut reader = Reader::new(
        connection,
        Arc::new(Instant::now),
        Duration::from_secs(60),
        ReaderShared::default(),
    )
    .unwrap();
    let mut query = |sql: &str| {
        let mut summary = ResultSummary::default();
        let statements = [Statement::new(sql)];
        reader
            .query(
                &statements,
                &QueryOptions::default(),
                &mut summary,
                &QueryCancelToken::new(),
            )
            .unwrap();
        summary
    };
    for _ in 0..3 {
        let failure = query("SELECT hex(zeroblob(40000000))").failure.unwrap();
        assert!(
            failure.contains("more memory than this node has left for results (66 MB"),
            "{failure}"
        );
        let summary = query("SELECT hex(zeroblob(10000000))");
        assert_eq!((summary.rows, summary.failure), (1, None));
    }

    let oversized_write =
        make_write_request("CREATE TABLE t AS SELECT hex(zeroblob(30000000)) a, hex(zeroblob(30000001)) b");
    let small_write = make_write_request("CREATE TABLE t AS SELECT hex(zeroblob(3000000)) a");
    let mut run = |write: &WriteRequest| {
        let mut transaction = WriteTransaction::begin(&mut writer).unwrap();
        let result = transaction.run(write, SavepointPolicy::Always, RetryState::default());
        let result =
            result.map(|summary| matches!(summary, AttemptOutcome::Done(result) if result.reply.error.is_none()));
        writer.rollback().unwrap();
        result
    };
    for _ in 0..3 {
        let error = run(&oversized_write).unwrap_err();
        assert!(error.is_retryable(), "{error}");
        assert!(error.to_string().contains("memory"), "{error}");
        assert!(run(&small_write).unwrap());
    }
}

#[test]
fn a_write_keeps_modified_pages_in_proportion_to_its_limit_and_in_addition_to_it() {
    let dir = tempfile::tempdir().unwrap();
    Extensions::open(Vec::new(), dir.path()).unwrap();
    let options = DatabaseOptions {
        limits: SqlLimits {
            entry_memory_max: 8 << 30,
            ..SqlLimits::default()
        },
        ..DatabaseOptions::default()
    };
    let mut writer = DatabaseWriter::open(&dir.path().join("db.sqlite"), &options).unwrap();
    let write = make_write_request(
        "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 10000) \
         SELECT zeroblob(1000) FROM n",
    );
    // A leader uses such limits if its followers have little memory.
    for (memory_bytes_max, spills) in [
        (None, false),
        (Some(64 << 20), true),
        (Some(4 << 20), true),
        (None, false),
    ] {
        let mut transaction = WriteTransaction::begin(&mut writer).unwrap();
        let scope = transaction.begin_entry(EntryOptions {
            memory_bytes_max,
            ..EntryOptions::default()
        });
        let outcome = transaction.run(&write, SavepointPolicy::Always, RetryState::default());
        assert!(matches!(outcome, Ok(AttemptOutcome::Done(result)) if result.reply.error.is_none()));
        drop(scope);
        assert_eq!(writer.has_written_frames(), spills, "{memory_bytes_max:?}");
        writer.rollback().unwrap();
    }
}
