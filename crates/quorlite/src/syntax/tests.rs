//! Tests for quoting and error locations.

use super::*;

#[test]
fn identifiers_are_quoted_only_when_necessary() {
    for (bare, quoted) in [
        ("pet", "pet"),
        ("order", "\"order\""),
        ("my \"pet\"", "\"my \"\"pet\"\"\""),
        ("1a", "\"1a\""),
        ("", "\"\""),
    ] {
        assert_eq!(quote_identifier(bare), quoted);
    }
}

#[test]
fn error_messages_map_to_spans() {
    for (message, subject) in [
        ("near \"FRM\": syntax error", Some(ErrorSubject::Syntax("FRM"))),
        ("no such table: main.pets", Some(ErrorSubject::Table("pets"))),
        ("no such column: p.nik", Some(ErrorSubject::Column("nik"))),
        (
            "no such column: \"nik\" - should this be a string literal in single-quotes?",
            Some(ErrorSubject::Column("\"nik\"")),
        ),
        ("table pet has no column named nik", Some(ErrorSubject::Column("nik"))),
        ("incomplete input", Some(ErrorSubject::EndOfInput)),
        ("UNIQUE constraint failed: pet.id", None),
    ] {
        assert_eq!(parse_error_subject(message), subject, "{message}");
    }
    let sql = "SELECT nik\nFROM pets -- pets\nWHERE x";
    let found = find_error_spans(sql, ErrorSubject::Table("pets"));
    assert_eq!(found, [(16, 20)]);
    assert_eq!(underline_span(sql, found[0]), "  FROM pets -- pets\n       ^^^^");
    assert_eq!(
        underline_span("SELECT", find_error_spans("SELECT", ErrorSubject::EndOfInput)[0]),
        "  SELECT\n        ^"
    );
}

#[test]
fn postgresql_transaction_control_is_translated() {
    for (statement, translated) in [
        ("START TRANSACTION", "BEGIN"),
        ("-- now\nBEGIN ISOLATION LEVEL READ UNCOMMITTED", "BEGIN"),
        ("START TRANSACTION READ ONLY", "BEGIN READONLY"),
        ("commit work", "COMMIT"),
        ("ABORT", "ROLLBACK"),
    ] {
        assert_eq!(to_sqlite_syntax(statement), translated, "{statement}");
    }
    for statement in [
        "BEGIN IMMEDIATE",
        "BEGIN INSERT INTO t VALUES(1)",
        "COMMIT AND CHAIN",
        "ROLLBACK TRANSACTION TO a",
        "SELECT 1",
    ] {
        assert_eq!(to_sqlite_syntax(statement), statement);
    }
}
