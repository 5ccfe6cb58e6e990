//! Tests the bounds on measured memory, in a process of their own: its statements share them.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use command::request::{Kind, OutcomeKind, Statement, WriteRequest};
use command::rows::{CellRef, Columns, End, RowSink};
use sqlite::open::open_reader;
use sqlite::{
    Cancel, Conclusion, Extensions, Limits, Options, QueryOptions, Reader, RetryState, SavepointPolicy, Writer, limits,
};

/// The number of rows, and how the last element ended.
#[derive(Default)]
struct Ended {
    rows: usize,
    failure: Option<String>,
}

impl RowSink for Ended {
    fn columns(&mut self, _: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, _: &[CellRef<'_>]) -> ControlFlow<()> {
        self.rows += 1;
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: End, _: Duration) -> ControlFlow<()> {
        self.failure = match end {
            End::Complete => None,
            End::Failed(text) => Some(text),
        };
        ControlFlow::Continue(())
    }
}

fn write(sql: &str) -> WriteRequest {
    WriteRequest {
        statements: vec![Statement::new(sql)],
        kind: Kind::Execute as i32,
        ..WriteRequest::default()
    }
}

#[test]
fn a_read_fails_and_a_write_waits_where_memory_is_short() {
    // The least that each may have: 64 MiB.
    let entry_memory_max = limits::share_memory(0);
    let dir = tempfile::tempdir().unwrap();
    // As a node does first of all.
    Extensions::open(Vec::new(), dir.path()).unwrap();
    let path = dir.path().join("db.sqlite");
    let options = Options {
        limits: Limits {
            // Nothing but what is measured counts.
            held_bytes_max: u64::MAX,
            entry_memory_max,
            ..Limits::default()
        },
        ..Options::default()
    };
    let mut writer = Writer::open(&path, &options).unwrap();
    let connection = open_reader(&path, &options).unwrap();
    let mut reader = Reader::new(connection, Arc::new(Instant::now), Duration::from_secs(60)).unwrap();
    let mut ask = |sql: &str| {
        let mut ended = Ended::default();
        let statements = [Statement::new(sql)];
        reader
            .query(&statements, &QueryOptions::default(), &mut ended, &Cancel::new())
            .unwrap();
        ended
    };
    for _ in 0..3 {
        let refused = ask("SELECT hex(zeroblob(40000000))").failure.unwrap();
        assert!(
            refused.contains("more memory than this node has left for reads, 64 MB"),
            "{refused}"
        );
        let ended = ask("SELECT hex(zeroblob(10000000))");
        assert_eq!((ended.rows, ended.failure), (1, None));
    }

    let long = write("CREATE TABLE t AS SELECT hex(zeroblob(30000000)) a, hex(zeroblob(30000001)) b");
    let short = write("CREATE TABLE t AS SELECT hex(zeroblob(3000000)) a");
    let mut run = |write: &WriteRequest| {
        writer.begin().unwrap();
        let ran = writer.run(write, SavepointPolicy::Careful, RetryState::default());
        let ran = ran.map(|ended| matches!(ended, Conclusion::Done(ran) if ran.reply.error.is_none()));
        writer.rollback().unwrap();
        ran
    };
    for _ in 0..3 {
        let error = run(&long).unwrap_err();
        assert!(error.may_succeed_later(), "{error}");
        assert!(error.to_string().contains("memory"), "{error}");
        assert!(run(&short).unwrap());
    }
}

#[test]
fn a_statement_holds_no_more_long_values_than_it_may() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options {
        limits: Limits {
            held_bytes_max: 20_000_000,
            ..Limits::default()
        },
        ..Options::default()
    };
    let mut writer = Writer::open(&dir.path().join("db.sqlite"), &options).unwrap();
    let mut execute = |sql: &str, care| {
        writer.begin().unwrap();
        let ended = writer.run(&write(sql), care, RetryState::default()).unwrap();
        let reply = match ended {
            Conclusion::Done(ran) => ran.reply,
            // SQLite has undone the transaction: the entry has its reply already.
            Conclusion::RolledBack(left) => {
                writer.rollback().unwrap();
                writer.begin().unwrap();
                match writer.run(&write(sql), SavepointPolicy::Careful, left).unwrap() {
                    Conclusion::Done(ran) => ran.reply,
                    _ => panic!("an entry runs again and again"),
                }
            }
            Conclusion::NeedsCare => panic!("{sql} needs care"),
        };
        writer.commit().unwrap().unwrap();
        match reply.outcomes[0].kind.clone().unwrap() {
            OutcomeKind::Changes(changes) => Ok(changes.rows_affected),
            OutcomeKind::Rows(_) => Ok(0),
            OutcomeKind::Error(text) => Err(text),
        }
    };
    let sum = |count: usize| {
        let lengths: Vec<String> = (0..count)
            .map(|number| format!("length(group_concat(x,'{number}'))"))
            .collect();
        format!("INSERT INTO t SELECT {} FROM long", lengths.join("+"))
    };
    for sql in ["CREATE TABLE t(a)", "CREATE TABLE long(x)"] {
        execute(sql, SavepointPolicy::Quick).unwrap();
    }
    execute(
        "INSERT INTO long VALUES(hex(zeroblob(1000000)))",
        SavepointPolicy::Quick,
    )
    .unwrap();
    for care in [SavepointPolicy::Quick, SavepointPolicy::Careful, SavepointPolicy::Quick] {
        let refused = execute(&sum(40), care).unwrap_err();
        assert!(refused.contains("long values"), "{refused}");
        assert_eq!(execute(&sum(2), care), Ok(1));
    }
}
