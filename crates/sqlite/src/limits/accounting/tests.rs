//! Tests running out of memory as SQLite does: the first allocation of a statement fails, then the second, and so on.
//!
//! Each statement runs as a write and, if it is a query, on a reader. Every failure must be reported as a lack of
//! memory, and the connection must then return the same result as before.
//!
//! Source: <https://sqlite.org/testing.html#out_of_memory_testing>

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::request::{Parameter, RequestKind, Statement, Value, WriteRequest};

use super::failure_injection::{AllocationFault, with_fault};
use crate::connection::extensions::{BuiltIn, LocalExtension};
use crate::read::reader::tests::reader::run_query;
use crate::write::entry_scope::EntryOptions;
use crate::write::transaction::WriteTransaction;
use crate::{
    AttemptOutcome, DatabaseOptions, DatabaseWriter, Error, Extensions, ForkError, ForkOptions, ForkPool,
    GenerationStore, QueryOptions, ReaderPool, ReaderPoolOptions, RetryState, SavepointPolicy,
};

mod stack;

/// The outcome of a statement: its formatted result, or `None` if it ran out of memory.
type Outcome = Option<String>;

struct TestDatabase {
    writer: DatabaseWriter,
    readers: Arc<ReaderPool>,
    forks: ForkPool,
    _generations: GenerationStore,
    _dir: tempfile::TempDir,
}

fn run_write(transaction: &mut WriteTransaction<'_>, statement: &Statement) -> Outcome {
    let request = WriteRequest {
        statements: vec![statement.clone()],
        kind: RequestKind::Request.into(),
        ..WriteRequest::default()
    };
    let _scope = transaction.begin_entry(EntryOptions {
        memory_bytes_max: Some(1 << 30),
        ..EntryOptions::default()
    });
    match transaction.run(&request, SavepointPolicy::Always, RetryState::default()) {
        Ok(AttemptOutcome::Done(executed)) => Some(format!("{:?}", executed.reply.outcomes[0].kind)),
        Ok(_) => Some("rolled back".to_owned()),
        Err(Error::OutOfMemory(_)) => None,
        Err(error) => panic!("{}: {error}", statement.sql),
    }
}

impl TestDatabase {
    fn new(schema: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let options = DatabaseOptions {
            extensions: Extensions::new(BuiltIn::ALL.iter().copied().map(LocalExtension::BuiltIn).collect()),
            ..DatabaseOptions::default()
        };
        let generation = generations.current().clone();
        let writer = DatabaseWriter::open(&generation.database(), &options).unwrap();
        let clock = Arc::new(Instant::now);
        let readers = Arc::new(ReaderPool::new(
            generation,
            options.clone(),
            ReaderPoolOptions::default(),
            clock,
        ));
        let mut database = Self {
            writer,
            forks: ForkPool::new(Arc::clone(&readers), options, 1, Arc::new(std::time::Instant::now)),
            readers,
            _generations: generations,
            _dir: dir,
        };
        let mut transaction = WriteTransaction::begin(&mut database.writer).unwrap();
        let created = run_write(&mut transaction, &Statement::new(schema)).unwrap();
        assert!(!created.contains("SqlError"), "{created}");
        transaction.commit_and_publish().unwrap().unwrap();
        // Change capture adds the preupdate hook and the savepoint table to every write.
        database.writer.set_change_capture(true);
        database
    }

    fn write(&mut self, statement: &Statement) -> Outcome {
        let mut transaction = WriteTransaction::begin(&mut self.writer).unwrap();
        let outcome = run_write(&mut transaction, statement);
        transaction.rollback().unwrap();
        outcome
    }

    fn check_write(&mut self, statement: &Statement) {
        fail_each_allocation(statement, |fault| with_fault(fault, || self.write(statement)));
    }

    fn check_transaction(&self, statement: &Statement) {
        fail_each_allocation(statement, |fault| {
            let mut fork = self.forks.open(&ForkOptions::default()).unwrap();
            with_fault(fault, || match fork.run(statement, RequestKind::Request, 0, 0) {
                Ok(output) => Some(format!("{:?}", output.result.kind)),
                Err(ForkError::OutOfMemory(_)) => None,
                Err(error) => panic!("{}: {error}", statement.sql),
            })
        });
    }

    /// A reader reloads its schema after each failure. Unless `warm_up` is empty, it does so before the fault is active.
    fn check_read(&self, statement: &Statement, warm_up: &[Statement]) {
        fail_each_allocation(statement, |fault| {
            let mut reader = self.readers.check_out(Duration::ZERO).unwrap();
            run_query(&mut reader, warm_up, &QueryOptions::default());
            let statements = std::slice::from_ref(statement);
            let (lines, has_failed) =
                with_fault(fault, || run_query(&mut reader, statements, &QueryOptions::default()));
            let is_out_of_memory = lines.last().unwrap().contains("memory");
            ((!is_out_of_memory).then(|| lines.join("\n")), has_failed)
        });
    }

    fn check_write_and_read(&mut self, statement: &Statement) {
        self.check_write(statement);
        if statement.sql.starts_with("SELECT") {
            self.check_read(statement, &[Statement::new("SELECT 1")]);
        }
    }
}

/// Calls `run` with ever later allocation failures, until it completes without one.
fn fail_each_allocation(statement: &Statement, mut run: impl FnMut(AllocationFault) -> (Outcome, bool)) {
    let sql = &statement.sql;
    let (expected, _) = run(AllocationFault {
        successes: u32::MAX,
        is_persistent: false,
    });
    assert!(expected.is_some(), "{sql}");
    for is_persistent in [false, true] {
        for successes in test_size::sample(5, 0..) {
            let fault = AllocationFault {
                successes,
                is_persistent,
            };
            let (outcome, has_failed) = run(fault);
            if !has_failed {
                assert_eq!(outcome, expected, "{sql}: {fault:?}");
                break;
            }
            assert_eq!(outcome, None, "{sql}: {fault:?}");
        }
    }
}

fn check_statements(schema: &str, statements: &[&str]) {
    let mut database = TestDatabase::new(schema);
    for sql in statements {
        let statement = Statement::new(*sql);
        let result = database.write(&statement).unwrap();
        assert!(!result.contains("SqlError"), "{sql}: {result}");
        database.check_write_and_read(&statement);
    }
}

/// Returns the name and argument count of every function that Quorlite overrides or adds. The functions of SQLite's
/// modules and of sqlite-vec are tested with their virtual tables.
fn list_own_functions(database: &TestDatabase) -> Vec<(String, u32)> {
    const SELECT_FUNCTIONS: &str = "SELECT DISTINCT name, narg FROM pragma_function_list WHERE NOT builtin";
    let list = |connection: &rusqlite::Connection| -> Vec<(String, i32)> {
        let mut statement = connection.prepare(SELECT_FUNCTIONS).unwrap();
        let rows = statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?)));
        rows.unwrap().map(Result::unwrap).collect()
    };
    let plain = list(&crate::clock::open_plain_database().unwrap());
    let functions = database.writer.without_authorizer(list).into_iter();
    let own = functions.filter(|function| !plain.contains(function) && !function.0.starts_with("vec_"));
    own.map(|(name, count)| (name, count.try_into().unwrap())).collect()
}

#[test]
fn own_functions_survive_allocation_failures() {
    let mut database = TestDatabase::new("CREATE TABLE t(a)");
    let functions = list_own_functions(&database);
    for name in ["instr", "randomblob", "regexp", "uuid_str", "sin"] {
        assert!(functions.iter().any(|function| function.0 == name), "{name}");
    }
    // SQLite takes small values from a preallocated buffer, so these must be long. A parameter is not NUL-terminated,
    // so reading it as text makes a copy.
    let text = "?1";
    let blob = "zeroblob(2000)";
    let parameter = Parameter {
        value: Some(Value::Text(format!("{:>2000}", "2000"))),
        ..Parameter::default()
    };
    for (name, count) in functions {
        let lists = [
            [text, text, text],
            [blob, text, blob],
            [text, blob, text],
            [blob, blob, blob],
        ];
        // Compiling a long pattern takes far longer than the rest of this test.
        let lists = lists.map(|mut arguments| {
            if name.starts_with("regexp") {
                arguments[0] = "'2'";
            }
            arguments
        });
        let calls = lists.map(|arguments| format!("{name}({})", arguments[..count as usize].join(", ")));
        for call in BTreeSet::from(calls) {
            // A reader's random values differ each time.
            let is_random = name.starts_with("random") || name == "uuid";
            let column = if is_random { format!("typeof({call})") } else { call };
            database.check_write_and_read(&Statement {
                parameters: vec![parameter.clone()],
                ..Statement::new(format!("SELECT {column}"))
            });
        }
    }
}

/// A transaction has the functions of a write, but the memory limit of a read, and reads pages through its own VFS.
#[test]
fn transactions_survive_allocation_failures() {
    let database = TestDatabase::new("CREATE TABLE t(a); INSERT INTO t VALUES(zeroblob(9000))");
    for sql in ["SELECT instr(a, 'a') FROM t", "UPDATE t SET a = replace(a, x'01', 'b')"] {
        database.check_transaction(&Statement::new(sql));
    }
}

#[test]
fn loading_the_schema_survives_allocation_failures() {
    let database = TestDatabase::new("CREATE TABLE t(a UNIQUE); CREATE VIEW v AS SELECT a FROM t");
    database.check_read(&Statement::new("SELECT * FROM v"), &[]);
}

#[test]
fn ordinary_tables_survive_allocation_failures() {
    check_statements(
        "CREATE TABLE t(a UNIQUE, b); INSERT INTO t VALUES(1, hex(zeroblob(2000)))",
        &[
            "INSERT INTO t VALUES(2, zeroblob(3000)) RETURNING *",
            "UPDATE t SET b = b || b",
            "CREATE INDEX i ON t(instr(b, x'30'))",
            "SELECT b, zeroblob(2000) FROM t",
            "SELECT value FROM t, json_each(json_array(b, b))",
            "SELECT name FROM pragma_table_info('t')",
        ],
    );
}

#[test]
fn full_text_tables_survive_allocation_failures() {
    for module in ["fts4", "fts5"] {
        check_statements(
            &format!("CREATE VIRTUAL TABLE f USING {module}(a); INSERT INTO f VALUES('one two')"),
            &[
                "INSERT INTO f VALUES('two three')",
                "DELETE FROM f WHERE f MATCH 'one'",
                "SELECT a FROM f WHERE f MATCH 'tw*'",
            ],
        );
    }
}

#[test]
fn spatial_tables_survive_allocation_failures() {
    check_statements(
        "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1); INSERT INTO r VALUES(1, 0, 1)",
        &["INSERT INTO r VALUES(2, 1, 2)", "SELECT id FROM r WHERE x0 < 1"],
    );
    check_statements(
        "CREATE VIRTUAL TABLE g USING geopoly(); INSERT INTO g VALUES(geopoly_regular(0, 0, 1, 3))",
        &[
            "INSERT INTO g VALUES('[[0,0],[1,0],[1,1],[0,0]]')",
            "SELECT rowid FROM g WHERE geopoly_overlap(_shape, '[[0,0],[1,0],[1,1],[0,0]]')",
            // This function returns NULL without an error if it runs out of memory.
            "SELECT geopoly_area('[[0,0],[1,0],[1,1],[0,0]]')",
        ],
    );
}

#[test]
fn vector_functions_survive_allocation_failures() {
    check_statements(
        "CREATE TABLE t(a)",
        &[
            "SELECT vec_f32('[1, 2]'), vec_int8('[1, 2]'), vec_bit(x'01'), vec_length('[1]'), vec_type('[1]')",
            "SELECT vec_add('[1]', '[2]'), vec_sub('[1]', '[2]'), vec_normalize('[1]'), vec_slice('[1, 2]', 0, 1)",
            "SELECT vec_distance_l1('[1]', '[2]'), vec_distance_l2('[1]', '[2]'), vec_distance_cosine('[1]', '[2]')",
            "SELECT vec_distance_hamming(vec_bit(x'01'), vec_bit(x'02')), vec_to_json(vec_f32('[1]'))",
            "SELECT vec_quantize_binary('[1, 2, 3, 4, 5, 6, 7, 8]'), vec_quantize_int8('[1]', 'unit')",
            "SELECT value FROM vec_each('[1, 2]')",
        ],
    );
}

#[test]
fn vector_key_filters_survive_allocation_failures() {
    check_statements(
        "CREATE VIRTUAL TABLE v USING vec0(id text primary key, shard text partition key, at float[1], chunk_size=8); \
         INSERT INTO v VALUES('1', '2', '[1]')",
        &[
            "SELECT id FROM v WHERE at MATCH '[1]' AND k = 1 AND id IN (1, 'unknown') AND id > 0 AND shard IN (2, 3)",
            "SELECT id FROM v WHERE id = 1",
        ],
    );
}

#[test]
fn vector_tables_survive_allocation_failures() {
    check_statements(
        "CREATE VIRTUAL TABLE v USING vec0(at float[2], tag text, +note text, chunk_size=8); \
         INSERT INTO v VALUES(1, '[1, 2]', 'a long tag that is stored separately', 'note')",
        &[
            "SELECT rowid, note FROM v WHERE at MATCH '[1, 1]' AND k = 1 AND tag > 'a'",
            "SELECT rowid FROM v WHERE at MATCH '[1, 1]' AND k = 1 AND tag IN ('a', 'a long tag that is stored separately')",
            "SELECT * FROM v",
            "INSERT INTO v VALUES(2, '[3, 4]', 'tag', 'note')",
            "DELETE FROM v; INSERT INTO v VALUES(2, '[3, 4]', 'a long tag in a new chunk', 'note')",
            "UPDATE v SET at = '[5, 6]' WHERE rowid = 1",
            "UPDATE v SET tag = 'short', note = 'changed' WHERE rowid = 1",
            "DELETE FROM v WHERE rowid = 1",
            "CREATE VIRTUAL TABLE w USING vec0(at float[2])",
        ],
    );
}
