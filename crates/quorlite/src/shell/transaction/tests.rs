//! Tests for deciding which statements are sent together.

use super::*;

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
            can_send_in_one_request(&sql_syntax::split_statements(text).collect::<Vec<_>>()),
            expected,
            "{text}"
        );
    }
}
