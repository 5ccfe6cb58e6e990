//! Tests for buffering a script's statements between BEGIN and COMMIT.

use super::*;

fn add_statements(open: &mut BufferedTransaction, statements: &[&str]) {
    for statement in statements {
        open.add_statement(statement, syntax::parse_transaction_control(statement))
            .unwrap();
    }
}

#[test]
fn rollback_to_discards_later_statements() {
    let mut open = BufferedTransaction::default();
    add_statements(
        &mut open,
        &["INSERT 1", "SAVEPOINT a", "INSERT 2", "SAVEPOINT \"B\"", "INSERT 3"],
    );
    add_statements(&mut open, &["ROLLBACK TO b", "INSERT 4", "RELEASE b", "INSERT 5"]);
    assert_eq!(open.statements, ["INSERT 1", "INSERT 2", "INSERT 4", "INSERT 5"]);
    assert!(
        open.add_statement("RELEASE b", Some(TransactionControl::Release("b")))
            .is_err()
    );
    add_statements(
        &mut open,
        &["ROLLBACK TRANSACTION TO SAVEPOINT a", "INSERT 6", "ROLLBACK TO a"],
    );
    assert_eq!(open.statements, ["INSERT 1"]);
    assert!(!open.is_committed_by(Some(TransactionControl::Release("a"))));
    open.started_by_savepoint = true;
    assert!(open.is_committed_by(Some(TransactionControl::Release("A"))));
}

#[test]
fn an_oversized_transaction_is_rejected_and_discarded() {
    let mut open = BufferedTransaction::default();
    let statement = "x".repeat(1_000);
    add_statements(&mut open, &[&statement]);
    open.bytes = TRANSACTION_BYTES_MAX;
    let error = open.add_statement(&statement, None).unwrap_err().to_string();
    assert!(error.contains(".restore FILE"), "{error}");
    open.mark_failed(&error);
    add_statements(&mut open, &["INSERT 1"]);
    assert!(open.statements.is_empty() && open.error.is_some());
}

#[test]
fn self_contained_transactions_are_sent_unchanged() {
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
        assert_eq!(
            can_send_in_one_request(&sql::split_statements(text).collect::<Vec<_>>()),
            expected,
            "{text}"
        );
    }
}
