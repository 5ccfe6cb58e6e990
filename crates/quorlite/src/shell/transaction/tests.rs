//! Tests of the statements that are collected between BEGIN and COMMIT.

use super::*;

fn add(open: &mut OpenTransaction, statements: &[&str]) {
    for statement in statements {
        open.add(statement, sql::control(statement)).unwrap();
    }
}

#[test]
fn savepoints_undo_what_follows_them() {
    let mut open = OpenTransaction::default();
    add(
        &mut open,
        &["INSERT 1", "SAVEPOINT a", "INSERT 2", "SAVEPOINT \"B\"", "INSERT 3"],
    );
    add(&mut open, &["ROLLBACK TO b", "INSERT 4", "RELEASE b", "INSERT 5"]);
    assert_eq!(open.statements, ["INSERT 1", "INSERT 2", "INSERT 4", "INSERT 5"]);
    assert!(open.add("RELEASE b", Some(Control::Release("b"))).is_err());
    add(
        &mut open,
        &["ROLLBACK TRANSACTION TO SAVEPOINT a", "INSERT 6", "ROLLBACK TO a"],
    );
    assert_eq!(open.statements, ["INSERT 1"]);
    assert!(!open.is_committed_by(Some(Control::Release("a"))));
    open.is_savepoint = true;
    assert!(open.is_committed_by(Some(Control::Release("A"))));
}

#[test]
fn what_is_too_large_is_refused_and_forgotten() {
    let mut open = OpenTransaction::default();
    let statement = "x".repeat(1_000);
    add(&mut open, &[&statement]);
    open.bytes = TRANSACTION_BYTES_MAX;
    let error = open.add(&statement, None).unwrap_err().to_string();
    assert!(error.contains(".restore FILE"), "{error}");
    open.fail(&error);
    add(&mut open, &["INSERT 1"]);
    assert!(open.statements.is_empty() && open.error.is_some());
}

#[test]
fn texts_that_end_their_transaction_are_sent_as_they_are() {
    for (text, expected) in [
        ("SELECT 1", true),
        ("BEGIN; UPDATE t SET a = 1; ROLLBACK", true),
        ("BEGIN IMMEDIATE; UPDATE t SET a = 1; END; SELECT 1", true),
        ("COMMIT", true),
        ("BEGIN; UPDATE t SET a = 1", false),
        ("COMMIT; BEGIN", false),
        ("BEGIN CONCURRENT; DELETE FROM t; COMMIT", false),
        ("BEGIN; SAVEPOINT a; COMMIT", false),
        ("CREATE TRIGGER a AFTER DELETE ON t BEGIN DELETE FROM b; END", true),
    ] {
        assert_eq!(is_whole(&sql::split(text).0), expected, "{text}");
    }
}
