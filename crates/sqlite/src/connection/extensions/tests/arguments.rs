//! Calls every SQL function that Quorlite adds to SQLite with every type of argument.
//!
//! A call may fail with an ordinary error, but must not crash or panic. The `sanitizers` group also detects invalid
//! memory accesses and leaks.

use std::sync::Arc;

use rusqlite::Connection;

use super::open_connection_with_encoding;
use crate::callbacks::state::CallbackState;
use crate::ffi::functions;

const ARGUMENTS: &[&str] = &[
    "NULL",
    "0",
    "8",
    "-1",
    "9223372036854775807",
    "-9223372036854775808",
    "0.5",
    "1e999",
    "''",
    "'unit'",
    "'['",
    "'[1, 2, 3, 4, 5, 6, 7, nan]'",
    "'a0eebc999c0b4ef8bb6d6bb9bd380a11'",
    "CAST(x'5bff00c3' AS TEXT)",
    "x''",
    "x'ff'",
    "zeroblob(16)",
    "json('[[0, 0], [1, 0], [1, 1], [0, 0]]')",
    "vec_f32(x'0000c07f')",
    "vec_int8(x'807f000102030405')",
    "vec_bit(x'ff')",
    "vec_bit(zeroblob(8))",
];

/// Selects the functions of extensions and the overrides of SQLite's functions. Variadic functions get up to two
/// arguments.
const SELECT_ADDED_FUNCTIONS: &str = "SELECT DISTINCT name, iif(narg < 0, value, narg)
    FROM pragma_function_list, json_each('[0, 1, 2]')
    WHERE NOT builtin OR name = 'median' OR name LIKE 'percentile%'";

/// Returns all combinations of `count` arguments. From the fourth on, the arguments repeat.
fn list_argument_combinations(count: u32) -> Vec<String> {
    let base = ARGUMENTS.len();
    let mut combinations = Vec::new();
    for number in 0..base.pow(count.min(3)) {
        let arguments: Vec<_> = (0..count)
            .map(|position| ARGUMENTS[number / base.pow(position % 3) % base])
            .collect();
        combinations.push(arguments.join(", "));
    }
    combinations
}

fn check_query(connection: &Connection, sql: &str) {
    let mut statement = connection.prepare(sql).expect(sql);
    if let Err(error) = statement.query_row([], |_| Ok(())) {
        let code = error.sqlite_error().expect(sql).extended_code.get();
        let is_ordinary = matches!(code, rusqlite::ffi::SQLITE_ERROR | rusqlite::ffi::SQLITE_TOOBIG);
        assert!(is_ordinary && !error.to_string().contains("panic"), "{sql}: {error:?}");
    }
}

#[test]
fn functions_accept_or_reject_every_type_of_argument() {
    call_all_functions("UTF-8");
}

#[test]
fn functions_accept_or_reject_every_type_of_argument_in_utf16() {
    call_all_functions("UTF-16le");
}

fn call_all_functions(encoding: &str) {
    let connection = open_connection_with_encoding(encoding);
    let state = Arc::new(CallbackState::new());
    functions::install_functions(&connection, &state).unwrap();
    functions::install_build_functions(&connection, &state).unwrap();
    functions::install_linear_time_functions(&connection).unwrap();
    functions::install_math_functions(&connection).unwrap();

    let mut statement = connection.prepare(SELECT_ADDED_FUNCTIONS).unwrap();
    let rows = statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?))).unwrap();
    let added: Vec<(String, u32)> = rows.map(Result::unwrap).collect();
    for expected in ["vec_slice", "uuid_str", "regexpi", "replace", "pow", "median"] {
        assert!(added.iter().any(|(name, _)| name == expected), "{expected}");
    }
    for (name, count) in added {
        for arguments in list_argument_combinations(count) {
            check_query(&connection, &format!("SELECT \"{name}\"({arguments})"));
        }
    }
    for argument in ARGUMENTS {
        check_query(&connection, &format!("SELECT total(value) FROM vec_each({argument})"));
    }
}
