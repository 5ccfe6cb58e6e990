//! Tests the messages of the change feed.

use protocol::changes::{Change, ChangeGroup, ChangeKind, ChangedTable};
use protocol::request::{Cell, Value};

use super::{CellFormat, ChangeView, FeedEncoder, PartCounter};
use crate::json::writer::{JsonWriter, Pretty};

fn make_group(changes: Vec<Change>, has_more: bool) -> ChangeGroup {
    let table = |name: &str| ChangedTable {
        name: name.to_owned(),
        columns: vec!["id".to_owned(), "raw".to_owned()],
    };
    ChangeGroup {
        index: 812,
        clock_us: 1_785_500_000_123_456,
        has_more,
        tables: vec![table("orders"), table("items")],
        changes,
        ..ChangeGroup::default()
    }
}

fn make_insert(table: u32, values: [Option<Value>; 2]) -> Change {
    Change {
        kind: ChangeKind::Insert.into(),
        table,
        new_row_id: 5,
        after: values.map(|value| Cell { value }).into(),
        ..Change::default()
    }
}

fn make_schema_change(sql: &str) -> Change {
    Change {
        kind: ChangeKind::Schema.into(),
        sql: sql.to_owned(),
        ..Change::default()
    }
}

fn encode_messages(feed: &mut FeedEncoder, group: &ChangeGroup) -> Vec<(String, Option<u64>)> {
    let text = |json: Vec<u8>| String::from_utf8(json).unwrap();
    let messages = feed.encode_group(group).unwrap().into_iter();
    messages
        .map(|message| (text(message.json.to_vec()), message.resumes_after))
        .collect()
}

#[test]
fn single_row_insert_is_encoded_as_one_message() {
    let values = [
        Some(Value::Real(1.0)),
        Some(Value::Blob(vec![0xde, 0xad, 0xbe, 0xef].into())),
    ];
    let expected = r#"{"index":812,"commit_timestamp":1785500000123,"events":[{"op":"INSERT","table":"orders","new_row_id":5,"after":{"id":1,"raw":"3q2+7w=="}}]}"#;
    let mut feed = FeedEncoder::new(ChangeView::all());
    assert_eq!(
        encode_messages(&mut feed, &make_group(vec![make_insert(0, values)], false)),
        [(expected.to_owned(), Some(812))]
    );
}

#[test]
fn stored_format_distinguishes_every_storage_class() {
    let mut feed = FeedEncoder::new(ChangeView {
        format: CellFormat::Stored,
        ..ChangeView::all()
    });
    for (value, expected) in [
        (Value::Integer(1), "1"),
        (Value::Real(1.0), "1.0"),
        (Value::Real(f64::NEG_INFINITY), "-9.0e+999"),
        (Value::Text(String::new()), r#""""#),
        (Value::Blob(Vec::new().into()), "[]"),
    ] {
        let group = make_group(vec![make_insert(0, [None, Some(value)])], false);
        let (json, _) = &encode_messages(&mut feed, &group)[0];
        assert!(json.contains(&format!(r#"{{"id":null,"raw":{expected}}}"#)), "{json}");
    }
}

#[test]
fn an_entry_with_several_messages_has_numbered_parts() {
    let view = ChangeView {
        tables: Box::new(|table| table == "orders"),
        is_filtered: true,
        includes_schema: true,
        row_ids_only: true,
        format: CellFormat::Base64Blobs,
    };
    let mut feed = FeedEncoder::new(view);
    let first = make_group(
        vec![make_insert(0, [None, None]), make_schema_change("CREATE TABLE x(a)")],
        true,
    );
    let messages = encode_messages(&mut feed, &first);
    assert!(messages[0].0.ends_with(r#""new_row_id":5}],"part":1}"#), "{messages:?}");
    assert_eq!(
        messages[1],
        (r#"{"schema":812,"sql":"CREATE TABLE x(a)","part":2}"#.to_owned(), None)
    );
    // The client sees nothing in this group, but still needs the entry's last part.
    let messages = encode_messages(&mut feed, &make_group(vec![make_insert(1, [None, None])], false));
    let expected = r#"{"index":812,"commit_timestamp":1785500000123,"events":[],"part":3,"last":true}"#;
    assert_eq!(messages, [(expected.to_owned(), Some(812))]);
    assert_eq!(
        encode_messages(&mut feed, &make_group(vec![make_insert(1, [None, None])], false)),
        []
    );
}

#[test]
fn webhook_messages_have_numbered_parts() {
    let view = ChangeView::all();
    let mut parts = PartCounter::default();
    let mut write = |rows: Vec<Change>, has_more| {
        let mut json = JsonWriter::new(Pretty::No);
        view.write_group(&mut json, &make_group(rows, has_more), &mut parts);
        let json = String::from_utf8(json.out.to_vec()).unwrap();
        json.split_once(']').map(|(_, end)| end.to_owned())
    };
    let row = || vec![make_insert(0, [None, None])];
    assert_eq!(write(row(), true).unwrap(), ",\"part\":1}");
    assert_eq!(write(Vec::new(), true), None);
    assert_eq!(write(Vec::new(), false).unwrap(), ",\"part\":2,\"last\":true}");
    assert_eq!(write(row(), false).unwrap(), "}");
}

#[test]
fn client_without_schema_changes_is_reset_when_its_table_is_redefined() {
    for (includes_schema, table, count) in [(false, 0, 1), (false, 1, 0), (true, 0, 0)] {
        let mut feed = FeedEncoder::new(ChangeView {
            tables: Box::new(|table| table == "orders"),
            is_filtered: true,
            includes_schema,
            row_ids_only: false,
            format: CellFormat::Base64Blobs,
        });
        let change = Change {
            kind: ChangeKind::Redefined.into(),
            table,
            ..Change::default()
        };
        let expected = vec![(r#"{"reset":812}"#.to_owned(), Some(812)); count];
        assert_eq!(encode_messages(&mut feed, &make_group(vec![change], false)), expected);
    }
}
