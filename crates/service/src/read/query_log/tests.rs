//! Tests the text that the query log shows for a statement.

use protocol::request::{Parameter, Value};

use super::expand::expand_sql;

fn number(value: i64) -> Parameter {
    Parameter::positional(Value::Integer(value))
}

#[test]
fn values_are_assigned_like_bound_values() {
    let named = |name, value| Parameter::named(name, Value::Integer(value));
    for (sql, values, expected) in [
        (
            "SELECT ?, '?', ? -- ?",
            vec![number(1), number(2)],
            "SELECT 1, '?', 2 -- ?",
        ),
        (
            "SELECT ?2, ?1, ?",
            vec![number(1), number(2), number(3)],
            "SELECT 2, 1, 3",
        ),
        ("SELECT :a, @b, :a", vec![number(1), number(2)], "SELECT 1, 2, 1"),
        ("SELECT :a, $b", vec![named("b", 1), named("a", 2)], "SELECT 2, 1"),
        ("SELECT ?; SELECT ?1", vec![number(1), number(2)], "SELECT 1; SELECT 2"),
        ("SELECT ?, ?0, :a; SELECT ?", vec![], "SELECT ?, ?0, :a; SELECT ?"),
        (
            "SELECT ?18446744073709551615, ?",
            vec![],
            "SELECT ?18446744073709551615, ?",
        ),
    ] {
        assert_eq!(expand_sql(sql, &values), expected);
    }
}

#[test]
fn values_become_literals() {
    let values = [
        Parameter::positional(None),
        Parameter::positional(Value::Real(1.0)),
        Parameter::positional(Value::Text("O'Brien".into())),
        Parameter::positional(Value::Blob(vec![10, 27].into())),
    ];
    assert_eq!(expand_sql("?, ?, ?, ?", &values), "NULL, 1.0, 'O''Brien', x'0a1b'");
}

#[test]
fn long_values_and_statements_are_truncated() {
    let values = [Parameter::positional(Value::Text("a".repeat(1000))), number(7)];
    let expected = format!("'{}'/*+744 bytes*/, 7", "a".repeat(256));
    assert_eq!(expand_sql("?, ?", &values), expected);

    let text = expand_sql(&format!("SELECT '{}'", "€".repeat(100_000)), &[]);
    assert!(text.len() < 8200 && text.ends_with("€..."), "{}", text.len());
}
