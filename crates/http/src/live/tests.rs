//! Tests the messages between two results of a live query.

use std::time::Duration;

use command::rows::{CellRef, Columns, End, RowSink};

use super::{MessagePace, ResultLines, ResultSet, change_message, parse, whole_message};

fn result(key: &str, rows: &[(i64, &str)]) -> Result<ResultSet, String> {
    let mut lines = ResultLines::new(key);
    let columns = Columns {
        names: vec!["id".to_owned(), "name".to_owned()],
        ..Columns::default()
    };
    assert!(lines.columns(&columns).is_continue());
    for (id, name) in rows {
        let cells = [CellRef::Integer(*id), CellRef::Text(name.as_bytes())];
        assert!(lines.row(&cells).is_continue());
    }
    assert!(lines.end(End::Complete, Duration::ZERO).is_continue());
    parse(&lines.out).remove(0)
}

fn change(key: &str, before: &[(i64, &str)], after: &[(i64, &str)]) -> String {
    String::from_utf8(change_message(&result(key, before), &result(key, after))).unwrap()
}

#[test]
fn a_change_names_the_rows_that_came_and_went() {
    let before = [(1, "a"), (2, "b"), (2, "b")];
    assert_eq!(change("", &before, &before), "");
    assert_eq!(
        change("", &before, &[(2, "b"), (1, "a\n\t")]),
        r#"{"index":0,"added":[[1,"a\n\t"]],"removed":[[1,"a"],[2,"b"]]}"#
    );
}

#[test]
fn a_row_with_the_same_key_has_changed() {
    assert_eq!(
        change("ID", &[(1, "a"), (2, "b")], &[(1, "x"), (3, "c")]),
        r#"{"index":0,"added":[[3,"c"]],"changed":[[1,"x"]],"removed":[[2,"b"]]}"#
    );
}

#[test]
fn a_query_that_fails_says_so_once() {
    let gone = Err("no such table: t".to_owned());
    let message = change_message(&result("", &[]), &gone);
    assert_eq!(String::from_utf8(message).unwrap(), r#"{"error":"no such table: t"}"#);
    assert!(change_message(&gone, &gone).is_empty());
    let again = change_message(&gone, &result("", &[(1, "a")]));
    assert_eq!(again, whole_message(&result("", &[(1, "a")])));
}

#[test]
fn all_queries_together_keep_to_one_rate_of_messages() {
    let (pace, now) = (MessagePace::default(), tokio::time::Instant::now());
    let ms = Duration::from_millis;
    assert_eq!(pace.spend(500, now), now + ms(50));
    assert_eq!(pace.spend(500, now), now + ms(100));
    // Nothing is saved up while no message is sent.
    assert_eq!(pace.spend(10, now + ms(900)), now + ms(901));
}
