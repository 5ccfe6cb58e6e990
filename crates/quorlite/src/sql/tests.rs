//! Tests of tokens, of the ends of statements, and of the places of errors.

use super::*;

#[test]
fn statements_end_at_their_semicolons() {
    for (text, statements, has_ended) in [
        ("SELECT 1", vec!["SELECT 1"], false),
        ("SELECT 1;", vec!["SELECT 1"], true),
        (
            "SELECT ';' ; ;\n SELECT 2; -- done",
            vec!["SELECT ';'", "SELECT 2"],
            true,
        ),
        ("SELECT 'a;", vec!["SELECT 'a;"], false),
        ("SELECT 1; /* open", vec!["SELECT 1"], false),
        ("SELECT \"a\"\";\" -- ;", vec!["SELECT \"a\"\";\" -- ;"], false),
        (
            "CREATE TEMP TRIGGER t AFTER DELETE ON a BEGIN DELETE FROM b; SELECT CASE WHEN 1 THEN 2 END; END; SELECT 1;",
            vec![
                "CREATE TEMP TRIGGER t AFTER DELETE ON a BEGIN DELETE FROM b; SELECT CASE WHEN 1 THEN 2 END; END",
                "SELECT 1",
            ],
            true,
        ),
        ("", vec![], true),
        ("  -- nothing", vec![], true),
    ] {
        assert_eq!(split(text), (statements, has_ended), "{text}");
    }
}

#[test]
fn tokens_cover_each_byte_once() {
    let text = "SELECT a.\"b\", 'ü''x' FROM [t u] /* c */ WHERE x>=1.5e3 AND é=?1 -- end\n";
    let joined: String = tokens(text).map(|token| token.text(text)).collect();
    assert_eq!(joined, text);
    let words: Vec<&str> = tokens(text)
        .filter(|token| token.kind == Kind::Word)
        .map(|token| token.text(text))
        .collect();
    assert_eq!(words, ["SELECT", "a", "FROM", "WHERE", "x", "AND", "é"]);
}

#[test]
fn names_are_quoted_where_they_must_be() {
    for (bare, quoted) in [
        ("pet", "pet"),
        ("order", "\"order\""),
        ("my \"pet\"", "\"my \"\"pet\"\"\""),
        ("1a", "\"1a\""),
        ("", "\"\""),
    ] {
        assert_eq!(name(bare), quoted);
    }
}

#[test]
fn messages_point_at_a_place() {
    for (message, about) in [
        ("near \"FRM\": syntax error", Some(Fault::Syntax("FRM"))),
        ("no such table: main.pets", Some(Fault::Table("pets"))),
        ("no such column: p.nik", Some(Fault::Column("nik"))),
        (
            "no such column: \"nik\" - should this be a string literal in single-quotes?",
            Some(Fault::Column("\"nik\"")),
        ),
        ("table pet has no column named nik", Some(Fault::Column("nik"))),
        ("incomplete input", Some(Fault::End)),
        ("UNIQUE constraint failed: pet.id", None),
    ] {
        assert_eq!(fault(message), about, "{message}");
    }
    let sql = "SELECT nik\nFROM pets -- pets\nWHERE x";
    let found = places(sql, Fault::Table("pets"));
    assert_eq!(found, [(16, 20)]);
    assert_eq!(marked(sql, found[0]), "  FROM pets -- pets\n       ^^^^");
    assert_eq!(marked("SELECT", places("SELECT", Fault::End)[0]), "  SELECT\n        ^");
}

#[test]
fn a_mistyped_name_finds_its_like() {
    let names = ["pet", "owner", "flights"];
    for (typed, meant) in [("pets", Some("pet")), ("Flihgts", Some("flights")), ("invoice", None)] {
        assert_eq!(nearest(typed, names.into_iter()), meant, "{typed}");
    }
}

#[test]
fn statements_that_control_transactions_are_known() {
    for (statement, expected) in [
        ("begin", Some(Control::Begin)),
        (
            "-- all or nothing\n/* now */ BEGIN IMMEDIATE TRANSACTION",
            Some(Control::Begin),
        ),
        ("COMMIT", Some(Control::Commit)),
        ("END TRANSACTION", Some(Control::Commit)),
        ("ROLLBACK", Some(Control::Rollback)),
        ("START TRANSACTION", Some(Control::Begin)),
        ("ABORT", Some(Control::Rollback)),
        ("BEGIN TRANSACTION move", Some(Control::Begin)),
        ("BEGIN ISOLATION LEVEL READ UNCOMMITTED", Some(Control::Begin)),
        ("ROLLBACK TRANSACTION move", Some(Control::Rollback)),
        ("ROLLBACK TRANSACTION move TO a", Some(Control::RollbackTo("a"))),
        ("ROLLBACK TO SAVEPOINT a", Some(Control::RollbackTo("a"))),
        ("SAVEPOINT \"a\"", Some(Control::Savepoint("a"))),
        ("RELEASE a", Some(Control::Release("a"))),
        ("CREATE TRIGGER a AFTER DELETE ON t BEGIN DELETE FROM b; END", None),
        ("INSERT INTO t VALUES('BEGIN')", None),
        ("", None),
    ] {
        assert_eq!(control(statement), expected, "{statement}");
    }
}

#[test]
fn pragmas_that_change_later_statements_are_known() {
    for (statement, expected) in [
        ("PRAGMA foreign_keys=OFF", Some("foreign_keys")),
        ("pragma main.Recursive_Triggers (1)", Some("recursive_triggers")),
        ("PRAGMA foreign_keys", None),
        ("PRAGMA user_version=7", None),
        ("SELECT foreign_keys = 1", None),
    ] {
        assert_eq!(switch(statement).as_deref(), expected, "{statement}");
    }
    for value in ["=ON", " = 1", "(true)", "='yes'"] {
        assert!(is_on(&format!("PRAGMA foreign_keys{value}")), "{value}");
    }
    for value in ["=OFF", " = 0", "(false)", "=no"] {
        assert!(!is_on(&format!("PRAGMA foreign_keys{value}")), "{value}");
    }
}

#[test]
fn the_mode_of_a_transaction_follows_its_begin() {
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
fn a_lost_semicolon_hides_no_statement() {
    for statement in [
        "COMMIT\nINSERT INTO t VALUES(2)",
        "COMMIT AND CHAIN",
        "ROLLBACK DELETE FROM t",
        "ROLLBACK TO a DELETE FROM t",
        "ROLLBACK TRANSACTION VACUUM",
        "RELEASE",
    ] {
        assert_eq!(control(statement), None, "{statement}");
    }
    for statement in ["BEGIN INSERT INTO t VALUES(1)", "BEGIN IMEDIATE", "SAVEPOINT a b"] {
        assert_eq!(control(statement), Some(Control::InvalidBegin), "{statement}");
    }
}
