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
fn suggests_the_closest_name() {
    let names = ["pet", "owner", "flights"];
    for (typed, suggestion) in [("pets", Some("pet")), ("Flihgts", Some("flights")), ("invoice", None)] {
        assert_eq!(closest_match(typed, names.into_iter()), suggestion, "{typed}");
    }
}

#[test]
fn recognizes_transaction_control() {
    for (statement, expected) in [
        ("begin", Some(TransactionControl::Begin)),
        (
            "-- all or nothing\n/* now */ BEGIN IMMEDIATE TRANSACTION",
            Some(TransactionControl::Begin),
        ),
        ("COMMIT", Some(TransactionControl::Commit)),
        ("END TRANSACTION", Some(TransactionControl::Commit)),
        ("ROLLBACK", Some(TransactionControl::Rollback)),
        ("START TRANSACTION", Some(TransactionControl::Begin)),
        ("ABORT", Some(TransactionControl::Rollback)),
        ("BEGIN TRANSACTION move", Some(TransactionControl::Begin)),
        (
            "BEGIN ISOLATION LEVEL READ UNCOMMITTED",
            Some(TransactionControl::Begin),
        ),
        ("ROLLBACK TRANSACTION move", Some(TransactionControl::Rollback)),
        (
            "ROLLBACK TRANSACTION move TO a",
            Some(TransactionControl::RollbackTo("a")),
        ),
        ("ROLLBACK TO SAVEPOINT a", Some(TransactionControl::RollbackTo("a"))),
        ("SAVEPOINT \"a\"", Some(TransactionControl::Savepoint("a"))),
        ("RELEASE a", Some(TransactionControl::Release("a"))),
        ("CREATE TRIGGER a AFTER DELETE ON t BEGIN DELETE FROM b; END", None),
        ("INSERT INTO t VALUES('BEGIN')", None),
        ("", None),
    ] {
        assert_eq!(parse_transaction_control(statement), expected, "{statement}");
    }
}

#[test]
fn recognizes_session_pragmas() {
    for (statement, expected) in [
        ("PRAGMA foreign_keys=OFF", Some("foreign_keys")),
        ("pragma main.Recursive_Triggers (1)", Some("recursive_triggers")),
        ("PRAGMA foreign_keys", None),
        ("PRAGMA user_version=7", None),
        ("SELECT foreign_keys = 1", None),
    ] {
        assert_eq!(session_pragma_name(statement).as_deref(), expected, "{statement}");
    }
    for value in ["=ON", " = 1", "(true)", "='yes'"] {
        assert!(
            pragma_enables_setting(&format!("PRAGMA foreign_keys{value}")),
            "{value}"
        );
    }
    for value in ["=OFF", " = 0", "(false)", "=no"] {
        assert!(
            !pragma_enables_setting(&format!("PRAGMA foreign_keys{value}")),
            "{value}"
        );
    }
}

#[test]
fn begin_determines_the_transaction_mode() {
    for (statement, mode) in [
        ("BEGIN", "deferred"),
        ("begin immediate transaction", "write"),
        ("BEGIN CONCURRENT", "concurrent"),
        ("BEGIN READONLY", "read"),
        ("BEGIN ISOLATION LEVEL SERIALIZABLE", "deferred"),
        ("START TRANSACTION READ ONLY", "read"),
    ] {
        assert_eq!(transaction_mode(statement), mode, "{statement}");
    }
}

#[test]
fn a_missing_semicolon_does_not_hide_a_statement() {
    for statement in [
        "COMMIT\nINSERT INTO t VALUES(2)",
        "COMMIT AND CHAIN",
        "ROLLBACK DELETE FROM t",
        "ROLLBACK TO a DELETE FROM t",
        "ROLLBACK TRANSACTION VACUUM",
        "RELEASE",
    ] {
        assert_eq!(parse_transaction_control(statement), None, "{statement}");
    }
    for statement in ["BEGIN INSERT INTO t VALUES(1)", "BEGIN IMEDIATE", "SAVEPOINT a b"] {
        assert_eq!(
            parse_transaction_control(statement),
            Some(TransactionControl::InvalidBegin),
            "{statement}"
        );
    }
}
