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

#[test]
fn changed_names_omit_the_tables_that_are_only_read() {
    for (sql, names) in [
        ("INSERT OR IGNORE INTO main.a SELECT * FROM b JOIN c ON c.x", "a"),
        (r#"UPDATE OR FAIL "a""b" SET x = 1 FROM c"#, "a\"b"),
        (r#"DELETE FROM ["a"] WHERE x IN (SELECT x FROM b)"#, "\"a\""),
        ("CREATE TABLE IF NOT EXISTS main.a(x REFERENCES b)", "a"),
        ("DROP INDEX IF EXISTS i", "i"),
        ("ALTER TABLE a RENAME TO b", "a b"),
        ("INSERT INTO if DEFAULT VALUES", "if"),
        (
            "CREATE TRIGGER t AFTER DELETE ON a BEGIN REPLACE INTO b SELECT * FROM a; DELETE FROM c; END",
            "b c",
        ),
    ] {
        assert_eq!(list_changed_names(sql).join(" "), names, "{sql}");
    }
}
