//! Checks the function and table restrictions against the bundled SQLite, and calls every function with extreme
//! arguments.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::request::{Parameter, RequestKind, Statement, Value, WriteRequest};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use rusqlite::Connection;
use rusqlite::limits::Limit;

use crate::connection::allowlist::{AllowedOn, LINEAR_FUNCTIONS, OTHER_FUNCTIONS, function_allowed_on};
use crate::connection::open::{DatabaseOptions, open_reader};
use crate::limits::sizes::SqlLimits;
use crate::read::monitor::QueryCancelToken;
use crate::read::reader::{QueryOptions, Reader, ReaderShared};
use crate::write::attempt::RetryState;
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

/// Functions that exist only with `SQLITE_DEBUG`, which the `sanitizers` group defines.
const DEBUG_FUNCTIONS: &[&str] = &[
    "datedebug",
    "fpdecode",
    "json_parse",
    "oom",
    "parseuri",
    "rtree_round",
    "sqlite_filestat",
    "sqlite_walstat",
];

/// A row sink that discards rows and collects error messages.
#[derive(Default)]
struct ErrorCollector(Vec<String>);

impl RowSink for ErrorCollector {
    fn columns(&mut self, _: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, _: &[CellRef<'_>]) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _: Duration) -> ControlFlow<()> {
        if let ResultEnd::Failed(text) = end {
            self.0.push(text.message);
        }
        ControlFlow::Continue(())
    }
}

/// Lists a connection's functions with their argument counts.
fn list_functions(connection: &Connection) -> Vec<(String, i64)> {
    let sql = "SELECT DISTINCT name, narg FROM pragma_function_list ORDER BY name, narg";
    let mut statement = connection.prepare(sql).unwrap();
    let rows = statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?))).unwrap();
    let mut functions: Vec<(String, i64)> = rows.collect::<Result<_, _>>().unwrap();
    if cfg!(sanitizers) {
        functions.retain(|(name, _)| !DEBUG_FUNCTIONS.contains(&name.as_str()));
    }
    functions
}

fn extreme_values() -> Vec<Option<Value>> {
    let text = |text: &str| Value::Text(text.to_owned());
    let values = [
        Value::Integer(i64::MIN),
        Value::Integer(i64::MAX),
        Value::Integer(-1),
        Value::Real(f64::MAX),
        Value::Real(f64::NEG_INFINITY),
        text(""),
        text("simple"),
        text("%.2000000000f%*d%n%s%q"),
        text(&"[".repeat(100_000)),
        text("$[2147483648].a"),
        Value::Blob(vec![0x41; 8].into()),
        Value::Blob(vec![0xff; 100_000].into()),
        Value::Blob((0..=255).collect::<Vec<u8>>().into()),
    ];
    std::iter::once(None).chain(values.map(Some)).collect()
}

/// Builds calls to the function `name` with each extreme value, alone and combined with other values.
fn build_calls(name: &str, arguments: i64) -> Vec<Statement> {
    let counts = if arguments < 0 { 0..=4 } else { arguments..=arguments };
    let values = extreme_values();
    let mut calls = Vec::new();
    for count in counts {
        let placeholders = vec!["?"; count as usize].join(",");
        for first in 0..values.len() {
            for over in ["", " OVER ()"] {
                // The stride of 3 is coprime with the number of values, so each argument gets a different value.
                let picked = (0..count as usize).map(|position| values[(first + position * 3) % values.len()].clone());
                calls.push(Statement {
                    sql: format!("SELECT \"{name}\"({placeholders}){over}"),
                    parameters: picked.map(Parameter::positional).collect(),
                    ..Statement::default()
                });
            }
        }
    }
    calls
}

#[test]
fn every_sqlite_function_is_classified_as_linear_restricted_or_other() {
    let connection = Connection::open_in_memory().unwrap();
    let is_listed = |name: &str| {
        let lists = [LINEAR_FUNCTIONS, OTHER_FUNCTIONS];
        function_allowed_on(name) != AllowedOn::Both
            || lists.iter().any(|list| list.split(' ').any(|known| known == name))
    };
    let missing: Vec<String> = list_functions(&connection)
        .into_iter()
        .map(|(name, _)| name)
        .filter(|name| !is_listed(name))
        .collect();
    assert!(
        missing.is_empty(),
        "add these functions to one of the lists in allowlist.rs: {missing:?}"
    );
}

#[test]
fn all_functions_survive_extreme_arguments() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let options = DatabaseOptions {
        // Large values would make the test slow.
        limits: SqlLimits {
            length_max: 10_000_000,
            ..SqlLimits::default()
        },
        ..DatabaseOptions::default()
    };
    let mut writer = DatabaseWriter::open(&path, &options).unwrap();
    let reader = open_reader(&path, &options).unwrap();
    reader.set_limit(Limit::SQLITE_LIMIT_LENGTH, 10_000_000).unwrap();
    let all = list_functions(&reader);
    let mut reader = Reader::new(
        reader,
        Arc::new(Instant::now),
        Duration::from_secs(60),
        ReaderShared::default(),
    )
    .unwrap();
    for (name, arguments) in all {
        let statements = build_calls(&name, arguments);
        let mut failures = ErrorCollector::default();
        reader
            .query(
                &statements,
                &QueryOptions::default(),
                &mut failures,
                &QueryCancelToken::new(),
            )
            .unwrap();
        if function_allowed_on(&name) == AllowedOn::Neither {
            let rejected = |text: &String| text.contains("not authorized to use function");
            assert!(
                failures.0.len() == statements.len() && failures.0.iter().all(rejected),
                "{failures:?}",
                failures = failures.0
            );
        }
        let write = WriteRequest {
            statements,
            atomic: false,
            kind: RequestKind::Request as i32,
            clock_us: 1_700_000_000_000_000,
            seed: 7,
            ..WriteRequest::default()
        };
        let mut transaction = WriteTransaction::begin(&mut writer).unwrap();
        transaction
            .run(&write, SavepointPolicy::Always, RetryState::default())
            .unwrap();
        writer.rollback().unwrap();
    }
}

#[test]
fn reader_cannot_access_raw_pages_or_stored_replies() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let options = DatabaseOptions::default();
    let _writer = DatabaseWriter::open(&path, &options).unwrap();
    let connection = open_reader(&path, &options).unwrap();
    let mut reader = Reader::new(
        connection,
        Arc::new(Instant::now),
        Duration::from_secs(60),
        ReaderShared::default(),
    )
    .unwrap();
    let mut query_error = |sql: &str| {
        let mut failures = ErrorCollector::default();
        let statements = [Statement::new(sql)];
        reader
            .query(
                &statements,
                &QueryOptions::default(),
                &mut failures,
                &QueryCancelToken::new(),
            )
            .unwrap();
        failures.0.pop()
    };
    for table in [
        "sqlite_quorlite_replies",
        "SQLITE_QUORLITE_keys",
        "sqlite_quorlite_windows",
        "sqlite_quorlite_loads",
    ] {
        for columns in ["*", "count(*)"] {
            let rejected = query_error(&format!("SELECT {columns} FROM {table}")).unwrap_or_default();
            assert!(
                rejected.starts_with("not authorized to read table"),
                "{table}: {rejected}"
            );
        }
    }
    let raw_pages = query_error("SELECT * FROM sqlite_dbpage");
    assert_eq!(raw_pages.as_deref(), Some("no such table: sqlite_dbpage"));
    assert_eq!(query_error("SELECT idx FROM sqlite_quorlite"), None);
    assert_eq!(query_error("SELECT count(*) FROM dbstat"), None);
}
