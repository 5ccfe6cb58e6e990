//! Tests for the hints that need no server.

use super::*;

#[test]
fn functions_are_corrected_only_after_a_typing_error() {
    for (typed, function) in [
        ("cuont", Some("count")),
        ("LENGHT", Some("length")),
        ("colaesce", Some("coalesce")),
        ("smu", Some("sum")),
        ("ocunt", Some("count")),
        ("json_extrat", Some("json_extract")),
        ("now", None),
        ("md5", None),
        ("tax", None),
        ("sun", None),
        ("rate", None),
        ("json_query", None),
        ("date_bin", None),
    ] {
        assert_eq!(correct_function(typed), function, "{typed}");
    }
}

#[test]
fn functions_of_other_databases_have_equivalents() {
    assert_eq!(find_equivalent_function("NOW"), Some("datetime('now')"));
    assert_eq!(find_equivalent_function("rand"), Some("random()"));
    for name in FUNCTION_EQUIVALENTS.iter().flat_map(|(names, _)| *names) {
        assert!(!FUNCTIONS.contains(name), "SQLite has {name}");
    }
}

#[test]
fn statements_of_other_databases_are_explained() {
    for (statement, hint) in [
        ("CREATE USER ada", "-auth"),
        ("/* roles */ drop role admin", "-auth"),
        ("GRANT ALL ON pet TO ada", "-auth"),
        ("show tables", ".tables"),
        ("TRUNCATE pet", "DELETE FROM"),
    ] {
        let found = explain_unsupported_statement(statement).unwrap();
        assert!(found.contains(hint), "{statement}: {found}");
    }
    assert_eq!(explain_unsupported_statement("CREATE TABLE user(a b c"), None);
}

#[test]
fn corrections_cover_the_reported_word_and_the_word_before_it() {
    let list = |statement: &str, reported| list_corrections(statement, statement.find(reported).unwrap());
    assert_eq!(list("selct 1, 2", "selct"), [("SELECT", "SELECT 1".to_owned())]);
    assert!(list("SELECT a FORM pet WHERE b", "pet").contains(&("FROM", "SELECT a FROM pet WHERE".to_owned())));
    assert_eq!(list("CREATE USER ada", "USER"), []);
}
