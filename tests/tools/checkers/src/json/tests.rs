//! Tests request encoding and response decoding.

use serde_json::json;

use super::{Envelope, encode_request_body, integer_column, parse_list_items, parse_log_row, values_by_id};
use crate::history::Effect;
use crate::identifiers::WriteId;
use crate::workload;

#[test]
fn encodes_sql_and_parameters() {
    let id = WriteId { client: 3, sequence: 4 };
    let statements = workload::write_statements(id, Effect::Row);
    let sql = &statements[0].sql;
    assert_eq!(encode_request_body(&statements), json!([[sql, 3, 4, 0, 0]]).to_string());
}

#[test]
fn parses_rows_and_statement_error() {
    let text =
        br#"{"results":[{"columns":["id","n"],"types":["integer","integer"],"values":[[1,7],[2,9]]},{"error":"no"}]}"#;
    let envelope = Envelope::parse(text).unwrap();
    assert_eq!(envelope.statement_error().as_deref(), Some("no"));
    assert_eq!(values_by_id(&envelope.rows()[0]), [(1, 7), (2, 9)].into());
    assert_eq!(integer_column(&[], 0), i64::MIN);
}

#[test]
fn parses_request_error() {
    let envelope = Envelope::parse(br#"{"results":[],"error":"lost","code":"outcome_unknown"}"#).unwrap();
    assert_eq!(envelope.error.as_deref(), Some("lost"));
    assert_eq!(envelope.code.as_deref(), Some("outcome_unknown"));
    assert_eq!(Envelope::parse(b"leader not found\n"), None);
}

#[test]
fn parses_lists_and_log_rows() {
    assert_eq!(parse_list_items(Some(&json!("1,22,"))), [1, 22]);
    assert_eq!(parse_list_items(Some(&json!(""))), Vec::<i64>::new());
    assert_eq!(parse_list_items(Some(&json!("1,x"))), [i64::MIN]);
    let row = [json!(1), json!(2), json!("move"), json!(3), json!(4)];
    let id = WriteId { client: 1, sequence: 2 };
    assert_eq!(parse_log_row(&row), (id, Effect::Transfer { from: 3, to: 4 }));
}

#[test]
fn repeated_request_error_is_not_a_statement_error() {
    let envelope = Envelope::parse(br#"{"results":[{"error":"timeout"}],"error":"timeout"}"#).unwrap();
    assert_eq!(envelope.statement_error(), None);
}
