//! Tests SQLite's compile options and the settings of each connection type.

use rusqlite::Connection;

use super::{DatabaseOptions, create_private, open_reader, open_writer};

/// A build without these options would produce different query results.
#[test]
fn sqlite_has_the_required_compile_options() {
    let connection = Connection::open_in_memory().unwrap();
    let mut statement = connection.prepare("PRAGMA compile_options").unwrap();
    let options: Vec<String> = statement
        .query_map([], |row| row.get(0))
        .unwrap()
        .collect::<Result<_, _>>()
        .unwrap();
    for expected in [
        "DEFAULT_MEMSTATUS=0",
        "DEFAULT_WAL_SYNCHRONOUS=1",
        "DISABLE_DIRSYNC",
        "ENABLE_COLUMN_METADATA",
        "ENABLE_DBPAGE_VTAB",
        "ENABLE_DBSTAT_VTAB",
        "ENABLE_FTS3",
        "ENABLE_FTS3_PARENTHESIS",
        "ENABLE_FTS5",
        "ENABLE_GEOPOLY",
        "ENABLE_MATH_FUNCTIONS",
        "ENABLE_PREUPDATE_HOOK",
        "ENABLE_RTREE",
        "ENABLE_SESSION",
        "THREADSAFE=2",
    ] {
        assert!(
            options.iter().any(|option| option == expected),
            "{expected}: {options:?}"
        );
    }
    for unexpected in ["ENABLE_API_ARMOR", "OMIT_LOCALTIME", "UNTESTABLE"] {
        assert!(!options.iter().any(|option| option == unexpected), "{unexpected}");
    }
    let foreign_keys = connection.pragma_query_value(None, "foreign_keys", |row| row.get::<_, bool>(0));
    assert!(!foreign_keys.unwrap(), "foreign keys are off by default");
    assert!(
        rusqlite::version_number() >= 3_051_003,
        "older SQLite versions can corrupt the database when the WAL restarts"
    );
}

#[test]
fn readers_and_writer_share_settings() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let options = DatabaseOptions {
        foreign_keys: true,
        ..DatabaseOptions::default()
    };
    let writer = open_writer(&path, &options).unwrap();
    let reader = open_reader(&path, &options).unwrap();
    let query = |connection: &Connection, pragma: &str| -> String {
        let value = connection.pragma_query_value(None, pragma, |row| row.get::<_, rusqlite::types::Value>(0));
        format!("{:?}", value.unwrap())
    };
    for connection in [&writer, &reader] {
        assert_eq!(query(connection, "journal_mode"), "Text(\"wal\")");
        assert_eq!(query(connection, "synchronous"), "Integer(1)");
        assert_eq!(query(connection, "foreign_keys"), "Integer(1)");
        assert_eq!(query(connection, "cache_size"), "Integer(-2048)");
    }
    assert_eq!(query(&writer, "wal_autocheckpoint"), "Integer(0)");
    assert_eq!(query(&reader, "query_only"), "Integer(1)");
}

/// Compares the bundled math functions with SQLite's, which call the C library. Types and NULLs must match, and values
/// may differ only by rounding.
#[test]
fn math_functions_match_sqlite_up_to_rounding() {
    for encoding in ["UTF-8", "UTF-16le", "UTF-16be"] {
        assert_math_functions_match_sqlite(encoding);
    }
}

fn assert_math_functions_match_sqlite(encoding: &str) {
    let dir = tempfile::tempdir().unwrap();
    let bundled = create_private(&dir.path().join("db.sqlite"), &DatabaseOptions::default(), encoding).unwrap();
    let plain = Connection::open_in_memory().unwrap();
    plain.pragma_update(None, "encoding", encoding).unwrap();
    let values = [
        "NULL", "0", "1", "-1", "2", "0.5", "-0.5", "1e300", "-1e-300", "10", "'4'", "'4.5'", "'x'", "x'34'", "9e999",
        "-9e999", "7.25", "1000003",
    ];
    let unary = [
        "acos", "acosh", "asin", "asinh", "atan", "atanh", "cos", "cosh", "exp", "ln", "log", "log10", "log2", "sin",
        "sinh", "sqrt", "tan", "tanh", "ceil", "floor", "trunc", "radians", "degrees",
    ];
    let mut calls: Vec<String> = Vec::new();
    for value in values {
        calls.extend(unary.iter().map(|name| format!("{name}({value})")));
        for other in values {
            calls.extend(["atan2", "log", "pow", "power", "mod"].map(|name| format!("{name}({value}, {other})")));
        }
    }
    for call in calls {
        let sql = format!("SELECT {call}");
        let query = |connection: &Connection| {
            connection
                .query_row(&sql, [], |row| row.get::<_, Option<f64>>(0))
                .unwrap()
        };
        let close = match (query(&bundled), query(&plain)) {
            (None, None) => true,
            (Some(one), Some(other)) => one == other || ((one - other) / other).abs() < 1e-14,
            (Some(_), None) | (None, Some(_)) => false,
        };
        assert!(close, "{call}: {:?}, SQLite {:?}", query(&bundled), query(&plain));
    }
}
