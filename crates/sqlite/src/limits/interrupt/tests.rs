//! Calls `sqlite3_interrupt` at many points of a write, for each virtual table module that stores data.
//!
//! A timer can fire at any time, e.g. in a module's nested statement or right before RELEASE. These tests count virtual
//! machine steps instead, so they are deterministic. `store`'s tests cover every module with real timers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;

use protocol::entry::{TransactionCommit, TransactionStatement};
use protocol::request::{RequestKind, Statement, WriteRequest};

use crate::connection::extensions::{BuiltIn, Extensions, LocalExtension};
use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::fork::{ForkOptions, ForkPool};
use crate::read::pool::{ReaderPool, ReaderPoolOptions};
use crate::storage::generations::{Generation, GenerationStore};
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::engine::authorizer_state::Finality;
use crate::write::entry_scope::EntryOptions;
use crate::write::interactive::replay::{ValidationOutcome, validate_transaction};
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

/// Number of points at which each write is interrupted.
const POINTS: u32 = 24;

/// Each module's definition, the rest of an INSERT, and a condition that uses the module's index.
const MODULES: [[&str; 3]; 7] = [
    ["fts3(a)", "VALUES('word')", "a MATCH 'word'"],
    ["fts4(a)", "VALUES('word')", "a MATCH 'word'"],
    ["fts5(a)", "VALUES('word')", "a MATCH 'word'"],
    ["geopoly()", "(_shape) VALUES('[[0,0],[1,0],[0,1],[0,0]]')", "rowid = 1"],
    ["rtree(id, x0, x1)", "(x0, x1) VALUES(0, 1)", "x0 >= 0"],
    ["rtree_i32(id, x0, x1)", "(x0, x1) VALUES(0, 1)", "x0 >= 0"],
    [
        "vec0(a float[2], b text, chunk_size=8)",
        "(a, b) VALUES('[1,2]', 'b')",
        "a MATCH '[1,2]' AND k = 2 AND b = 'b'",
    ],
];

enum Write {
    Request(WriteRequest),
    Transaction(TransactionCommit),
}

impl Write {
    fn request(statements: &[&str]) -> Self {
        Self::Request(make_request(statements))
    }

    fn atomic_request(statements: &[&str]) -> Self {
        Self::Request(WriteRequest {
            atomic: true,
            ..make_request(statements)
        })
    }

    /// Runs `statements` in a fork, and returns the entry that commits them.
    fn transaction(generation: &Generation, options: &DatabaseOptions, statements: &[&str]) -> Self {
        let clock = Arc::new(Instant::now);
        let readers = ReaderPool::new(
            generation.clone(),
            options.clone(),
            ReaderPoolOptions::default(),
            clock.clone(),
        );
        let forks = ForkPool::new(Arc::new(readers), options.clone(), 1, clock);
        let mut fork = forks.open(&ForkOptions::default()).unwrap();
        let run = |sql: &&str| {
            let statement = Statement::new(*sql);
            let result = fork.run(&statement, RequestKind::Request, 0, 0).unwrap();
            assert_eq!(result.result.error(), None, "{sql}");
            TransactionStatement {
                statement: Some(statement),
                kind: RequestKind::Request.into(),
                digest: result.digest.to_vec().into(),
                ..TransactionStatement::default()
            }
        };
        Self::Transaction(TransactionCommit {
            statements: statements.iter().map(run).collect(),
            ..TransactionCommit::default()
        })
    }

    /// Runs the write in a new transaction. Unless it returns an error, all of its statements must have succeeded.
    fn run<'w>(&self, writer: &'w mut DatabaseWriter, finality: Finality) -> Result<WriteTransaction<'w>, Error> {
        let mut write = WriteTransaction::begin(writer)?;
        let _scope = write.begin_entry(EntryOptions {
            finality,
            ..EntryOptions::default()
        });
        match self {
            Self::Request(request) => {
                let outcome = write.run(request, SavepointPolicy::AsNeeded, RetryState::default())?;
                let AttemptOutcome::Done(executed) = outcome else {
                    panic!("{request:?} needs a retry");
                };
                let reply = executed.reply;
                let has_error = reply.error.is_some() || reply.outcomes.iter().any(|it| it.error().is_some());
                assert!(!has_error, "{reply:?}");
            }
            Self::Transaction(transaction) => {
                let outcome = validate_transaction(&mut write, transaction, false, RetryState::default())?;
                assert!(
                    matches!(outcome, ValidationOutcome::Decided(_, verdict) if verdict.is_committed),
                    "{transaction:?}"
                );
            }
        }
        Ok(write)
    }
}

fn make_request(statements: &[&str]) -> WriteRequest {
    WriteRequest {
        statements: statements.iter().map(|sql| Statement::new(*sql)).collect(),
        kind: RequestKind::Request.into(),
        ..WriteRequest::default()
    }
}

/// Runs `write`, requests an interrupt at virtual machine step `step`, and rolls back. Returns the result of the write
/// and its number of steps.
fn run_and_roll_back(
    writer: &mut DatabaseWriter,
    write: &Write,
    finality: Finality,
    step: u32,
) -> (Result<(), Error>, u32) {
    let steps = Arc::new(AtomicU32::new(0));
    let counter = Arc::clone(&steps);
    let interrupt = writer.interrupt_handle();
    let on_step = move || {
        if counter.fetch_add(1, Ordering::Relaxed) == step {
            interrupt.request();
        }
        false
    };
    writer.observe_steps(Some(on_step));
    let result = write.run(writer, finality).map(drop);
    writer.observe_steps(None::<fn() -> bool>);
    writer.interrupt_handle().clear();
    writer.rollback().unwrap();
    (result, steps.load(Ordering::Relaxed))
}

#[test]
fn interrupt_at_any_point_undoes_only_the_open_transaction() {
    for [module, values, condition] in MODULES {
        let dir = tempfile::tempdir().unwrap();
        let generation = GenerationStore::open(dir.path()).unwrap().current().clone();
        let options = DatabaseOptions {
            extensions: Extensions::new(vec![LocalExtension::BuiltIn(BuiltIn::Vec)]),
            ..DatabaseOptions::default()
        };
        let mut writer = DatabaseWriter::open(&generation.database(), &options).unwrap();
        let insert = &format!("INSERT INTO v {values}");
        let select = &format!("SELECT count(*) FROM v WHERE {condition}");
        let schema = format!(
            "CREATE VIRTUAL TABLE v USING {module}; CREATE TABLE t(a); CREATE TABLE pending(a);
             CREATE TRIGGER g AFTER INSERT ON t BEGIN {insert}; END; {insert}"
        );
        let transaction = Write::request(&[&schema])
            .run(&mut writer, Finality::Committed)
            .unwrap();
        transaction.commit_and_publish().unwrap().unwrap();
        let delete = "DELETE FROM v WHERE rowid = 1";
        let with_savepoint = [insert, "SAVEPOINT s", delete, select, "ROLLBACK TO s", select];
        let writes = [
            Write::request(&[insert, &format!("{insert}; {select}"), delete]),
            Write::atomic_request(&[
                "PRAGMA recursive_triggers=ON",
                "INSERT INTO t VALUES(1)",
                select,
                delete,
            ]),
            Write::transaction(&generation, &options, &with_savepoint),
        ];
        let transaction = Write::request(&["INSERT INTO pending VALUES(1)"])
            .run(&mut writer, Finality::Committed)
            .unwrap();
        let pending = transaction.commit().unwrap().unwrap();
        let head_users = Arc::strong_count(writer.wal().head());

        for (number, write) in writes.iter().enumerate() {
            let (result, steps) = run_and_roll_back(&mut writer, write, Finality::Committed, u32::MAX);
            result.unwrap();
            for point in 0..POINTS {
                // A quarantined node also interrupts committed entries.
                let finality = [Finality::Tentative, Finality::Committed][point as usize % 2];
                let step = steps * point / POINTS;
                let (result, steps_run) = run_and_roll_back(&mut writer, write, finality, step);
                // The number of steps varies slightly with what the connection has cached.
                assert!(
                    matches!(result, Err(Error::Interrupted)) || steps_run <= step,
                    "{module}, write {number}, step {step}: {result:?}"
                );
            }
        }
        assert!(!writer.take_corruption_flag(), "{module}");
        assert_eq!(
            Arc::strong_count(writer.wal().head()),
            head_users,
            "{module} leaked a connection"
        );

        pending.publish().unwrap();
        let transaction = Write::request(&[insert]).run(&mut writer, Finality::Committed).unwrap();
        transaction.commit_and_publish().unwrap().unwrap();
        let reader = open::open_reader(&generation.database(), &options).unwrap();
        let summary = "SELECT concat_ws(' ', (SELECT count(*) FROM v), (SELECT count(*) FROM t),
                       (SELECT count(*) FROM pending), (SELECT * FROM pragma_integrity_check))";
        let summary: String = reader.query_row(summary, [], |row| row.get(0)).unwrap();
        assert_eq!(summary, "2 0 1 ok", "{module}");
    }
}
