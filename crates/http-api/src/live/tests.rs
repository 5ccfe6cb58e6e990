//! Tests the diff messages and the rate limit of live queries.

use std::time::Duration;

use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};

use super::{
    MessageRateLimiter, ResultLineEncoder, ResultSet, make_diff_message, make_full_result_message, parse_results,
};
use crate::json::changes::CellFormat;

fn make_result(key: &str, rows: &[(i64, &str)]) -> Result<ResultSet, String> {
    let mut lines = ResultLineEncoder::new(key, CellFormat::Base64Blobs);
    let columns = Columns {
        names: vec!["id".to_owned(), "name".to_owned()],
        ..Columns::default()
    };
    assert!(lines.columns(&columns).is_continue());
    for (id, name) in rows {
        let cells = [CellRef::Integer(*id), CellRef::Text(name.as_bytes())];
        assert!(lines.row(&cells).is_continue());
    }
    assert!(lines.end(ResultEnd::Complete, Duration::ZERO).is_continue());
    parse_results(&lines.out.take()).remove(0)
}

fn diff_json(key: &str, before: &[(i64, &str)], after: &[(i64, &str)]) -> String {
    String::from_utf8(make_diff_message(&make_result(key, before), &make_result(key, after)).to_vec()).unwrap()
}

#[test]
fn diff_lists_added_and_removed_rows() {
    let before = [(1, "a"), (2, "b"), (2, "b")];
    assert_eq!(diff_json("", &before, &before), "");
    assert_eq!(
        diff_json("", &before, &[(2, "b"), (1, "a\n\t")]),
        r#"{"index":0,"added":[[1,"a\n\t"]],"removed":[[1,"a"],[2,"b"]]}"#
    );
}

#[test]
fn row_with_the_same_key_is_reported_as_changed() {
    assert_eq!(
        diff_json("ID", &[(1, "a"), (2, "b")], &[(1, "x"), (3, "c")]),
        r#"{"index":0,"added":[[3,"c"]],"changed":[[1,"x"]],"removed":[[2,"b"]]}"#
    );
}

#[test]
fn query_error_is_reported_once() {
    let failed = Err("no such table: t".to_owned());
    let message = make_diff_message(&make_result("", &[]), &failed);
    assert_eq!(
        String::from_utf8(message.to_vec()).unwrap(),
        r#"{"error":"no such table: t"}"#
    );
    assert!(make_diff_message(&failed, &failed).is_empty());
    let again = make_diff_message(&failed, &make_result("", &[(1, "a")]));
    assert_eq!(again, make_full_result_message(&make_result("", &[(1, "a")]), 0));
}

#[test]
fn all_queries_share_one_rate_limit() {
    let rate_limiter = MessageRateLimiter::default();
    let now = tokio::time::Instant::now();
    let ms = Duration::from_millis;
    assert_eq!(rate_limiter.charge(500, now), now + ms(50));
    assert_eq!(rate_limiter.charge(500, now), now + ms(100));
    // Unused budget does not accumulate while no messages are sent.
    assert_eq!(rate_limiter.charge(10, now + ms(900)), now + ms(901));
}
