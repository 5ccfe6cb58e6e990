//! Tests for the history file format.

use super::super::*;

#[test]
fn multi_line_entries_round_trip() {
    let entries = ["SELECT 1;", ".tables", ".tables", "SELECT 'a'\n  FROM t;"].map(str::to_owned);
    let text = format_history(&entries, 100);
    assert_eq!(text, "SELECT 1;\n.tables\nSELECT 'a'\x0c  FROM t;\n");
    assert_eq!(parse_history(&text), ["SELECT 1;", ".tables", "SELECT 'a'\n  FROM t;"]);
    assert_eq!(parse_history(&format_history(&entries, 1)), ["SELECT 'a'\n  FROM t;"]);
}
