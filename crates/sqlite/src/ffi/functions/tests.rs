//! Differential tests: Quorlite's functions must return the same values, types and errors as SQLite's built-in
//! functions.

use proptest::prelude::*;
use rusqlite::limits::Limit;
use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};

use crate::ffi::functions;

/// The connections' length limit for values, in bytes. It is small enough that results often approach it.
const VALUE_LENGTH_MAX: i32 = 40;

/// The text encodings of a database. A function receives UTF-8 in all of them, but a BLOB is converted from the
/// encoding.
const ENCODINGS: [&str; 3] = ["UTF-8", "UTF-16le", "UTF-16be"];

/// Returns two connections: one with Quorlite's function overrides, and one with only SQLite's built-in functions.
fn open_overridden_and_plain_connections(encoding: &str) -> (Connection, Connection) {
    let open = || {
        let connection = Connection::open_in_memory().unwrap();
        connection.pragma_update(None, "encoding", encoding).unwrap();
        connection
    };
    let overridden = open();
    let built_in = open();
    functions::install_linear_time_functions(&overridden).unwrap();
    (overridden, built_in)
}

fn query(connection: &Connection, sql: &str, values: &[Value]) -> Result<(String, Value), String> {
    let row = |row: &rusqlite::Row<'_>| Ok((row.get(0)?, row.get(1)?));
    let mut statement = connection.prepare(sql).unwrap();
    connection
        .set_limit(Limit::SQLITE_LIMIT_LENGTH, VALUE_LENGTH_MAX)
        .unwrap();
    let result = statement.query_row(params_from_iter(values), row);
    result.map_err(|error| error.to_string())
}

/// Generates byte strings from a small alphabet, so that they contain repeats, valid and invalid UTF-8, and NULs.
fn any_byte_string() -> impl Strategy<Value = Vec<u8>> {
    let fragment = prop::sample::select(vec![
        &b"a"[..],
        b"b",
        b"ab",
        b"aab",
        b"A",
        b"\xc3\xa9",
        b"\xe2\x82\xac",
        b"\x80",
        b"\xbf",
        b"\xff",
        b"\0",
        b"1",
        b"\xc0",
        b"\xf8\x88",
        b"\xef\xbf\xbe",
    ]);
    prop::collection::vec(fragment, 0..14).prop_map(|fragments| fragments.concat())
}

/// Generates a value and the SQL expression that binds it. Arbitrary text is bound as a BLOB and then cast.
fn any_argument() -> impl Strategy<Value = (&'static str, Value)> {
    prop_oneof![
        1 => Just(("?", Value::Null)),
        1 => (-200_i64..200).prop_map(|number| ("?", Value::Integer(number))),
        1 => (-9_i32..9).prop_map(|number| ("?", Value::Real(f64::from(number) / 4.0))),
        1 => (0_i64..12).prop_map(|length| ("zeroblob(?)", Value::Integer(length))),
        6 => any_byte_string().prop_map(|any_bytes| ("CAST(? AS TEXT)", Value::Blob(any_bytes))),
        3 => any_byte_string().prop_map(|any_bytes| ("?", Value::Blob(any_bytes))),
    ]
}

/// Asserts that Quorlite's version of the function `name` and SQLite's built-in version return the same result for
/// `arguments`. The results are compared as bytes, because text may be invalid UTF-8. The types of the arguments after
/// the call are compared too.
fn assert_matches_sqlite(name: &str, arguments: &[(&'static str, Value)]) {
    let columns: Vec<String> = (1..=arguments.len()).map(|number| format!("a{number}")).collect();
    let casts: Vec<String> = arguments
        .iter()
        .zip(&columns)
        .map(|((cast, _), column)| format!("{cast} AS {column}"))
        .collect();
    let types: Vec<String> = columns.iter().map(|column| format!("typeof({column})")).collect();
    let sql = format!(
        "WITH v AS MATERIALIZED (SELECT {}) SELECT typeof(r)||{}, CAST(r AS BLOB) \
         FROM (SELECT {name}({}) AS r, * FROM v LIMIT 1)",
        casts.join(","),
        types.join("||"),
        columns.join(",")
    );
    let values: Vec<Value> = arguments.iter().map(|(_, value)| value.clone()).collect();
    for encoding in ENCODINGS {
        let (overridden, built_in) = open_overridden_and_plain_connections(encoding);
        let overridden = query(&overridden, &sql, &values);
        let built_in = query(&built_in, &sql, &values);
        assert_eq!(overridden, built_in, "{name} of {arguments:?} in {encoding}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1500))]

    #[test]
    fn instr_matches_sqlite(value in any_argument(), pattern in any_argument()) {
        assert_matches_sqlite("instr", &[value, pattern]);
    }

    #[test]
    fn replace_matches_sqlite(value in any_argument(), pattern in any_argument(), replacement in any_argument()) {
        assert_matches_sqlite("replace", &[value, pattern, replacement]);
    }

    #[test]
    fn trim_matches_sqlite(
        name in prop::sample::select(vec!["trim", "ltrim", "rtrim"]),
        value in any_argument(),
        characters in any_argument(),
    ) {
        assert_matches_sqlite(name, &[value, characters]);
    }
}

#[test]
fn instr_matches_sqlite_if_a_blob_becomes_an_empty_string() {
    for value in ["", "a", "añb", "a\0b"] {
        let arguments = [("?", Value::Text(value.to_owned())), ("?", Value::Blob(vec![0x0a]))];
        assert_matches_sqlite("instr", &arguments);
    }
}

/// The order of the characters matters if one of them is the beginning or the end of another.
#[test]
fn trim_matches_sqlite_for_overlapping_characters() {
    // Only a UTF-8 database can contain such characters.
    let (overridden, built_in) = open_overridden_and_plain_connections("UTF-8");
    let sql = "WITH RECURSIVE byte(b) AS (VALUES('a'), (x'c3'), (x'80'), (x'a9')),
                   text(t, n) AS (SELECT '', 0 UNION ALL SELECT t || b, n + 1 FROM text, byte WHERE n < 4)
               SELECT hex(v.t) || ' ' || hex(c.t),
                   hex(trim(v.t, c.t)) || ' ' || hex(ltrim(v.t, c.t)) || ' ' || hex(rtrim(v.t, c.t))
               FROM text v, text c";
    let [actual, expected] = [overridden, built_in].map(|connection| {
        let mut statement = connection.prepare(sql).unwrap();
        let rows = statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?))).unwrap();
        rows.collect::<Result<Vec<(String, String)>, _>>().unwrap()
    });
    assert_eq!(actual.len(), 341 * 341);
    for (actual, expected) in actual.iter().zip(&expected) {
        assert_eq!(actual, expected);
    }
}

#[test]
fn worst_case_search_takes_linear_time() {
    let value = vec![b'a'; 8 << 20];
    let mut pattern = vec![b'a'; 4 << 20];
    pattern.push(b'b');
    // A naive search would need 4 million × 4 million comparisons, which takes hours.
    assert_eq!(super::char_position(&value, &pattern), 0);
    assert_eq!(super::replaced_length(&value, &pattern, b""), value.len());
}
