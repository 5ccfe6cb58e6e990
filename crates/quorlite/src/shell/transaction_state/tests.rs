//! Tests for buffering a script's statements between BEGIN and COMMIT.

use super::*;

#[test]
fn an_oversized_transaction_is_rejected() {
    let mut open = BufferedTransaction::default();
    open.push("INSERT 1", None).unwrap();
    open.bytes = TRANSACTION_BYTES_MAX;
    let error = open.push("INSERT 2", None).unwrap_err().to_string();
    assert!(error.contains("quorlite restore file"), "{error}");
    assert_eq!(open.statements, ["INSERT 1"]);
}
