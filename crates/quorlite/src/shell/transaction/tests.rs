//! Tests for buffering a script's statements between BEGIN and COMMIT.

use super::*;

#[test]
fn an_oversized_transaction_is_rejected() {
    let mut open = BufferedTransaction::default();
    open.push("INSERT 1", None).unwrap();
    open.bytes = TRANSACTION_BYTES_MAX;
    let error = open.push("INSERT 2", None).unwrap_err().to_string();
    assert!(error.contains(".restore FILE"), "{error}");
    assert_eq!(open.statements, ["INSERT 1"]);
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
