//! Tests the messages of the change feed.

use command::changes::{Change, ChangeGroup, ChangeKind, ChangedTable};
use command::request::{Cell, Value};
use service::changes::ChangeSelection;

use super::{Feed, Parts, View};
use crate::json::writer::{Pretty, Writer};

fn group(changes: Vec<Change>, has_more: bool) -> ChangeGroup {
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

fn row(table: u32, values: [Option<Value>; 2]) -> Change {
    Change {
        kind: ChangeKind::Insert.into(),
        table,
        new_row_id: 5,
        after: values.map(|value| Cell { value }).into(),
        ..Change::default()
    }
}

fn schema(sql: &str) -> Change {
    Change {
        kind: ChangeKind::Schema.into(),
        sql: sql.to_owned(),
        ..Change::default()
    }
}

fn texts(feed: &mut Feed, group: &ChangeGroup) -> Vec<(String, Option<u64>)> {
    let text = |json: Vec<u8>| String::from_utf8(json).unwrap();
    let messages = feed.messages(group).into_iter();
    messages
        .map(|message| (text(message.json), message.resumes_after))
        .collect()
}

#[test]
fn a_write_is_one_message() {
    let values = [
        Some(Value::Real(1.0)),
        Some(Value::Blob(vec![0xde, 0xad, 0xbe, 0xef].into())),
    ];
    let expected = r#"{"index":812,"commit_timestamp":1785500000123,"events":[{"op":"INSERT","table":"orders","new_row_id":5,"after":{"id":1,"raw":"3q2+7w=="}}]}"#;
    let mut feed = Feed::new(View::all());
    assert_eq!(
        texts(&mut feed, &group(vec![row(0, values)], false)),
        [(expected.to_owned(), Some(812))]
    );
}

#[test]
fn an_entry_with_several_messages_has_numbered_parts() {
    let view = View {
        tables: Box::new(|table| table == "orders"),
        has_schema: true,
        row_ids_only: true,
    };
    let mut feed = Feed::new(view);
    let first = group(vec![row(0, [None, None]), schema("CREATE TABLE x(a)")], true);
    let told = texts(&mut feed, &first);
    assert!(told[0].0.ends_with(r#""new_row_id":5}],"part":1}"#), "{told:?}");
    assert_eq!(
        told[1],
        (r#"{"schema":812,"sql":"CREATE TABLE x(a)","part":2}"#.to_owned(), None)
    );
    // Nothing of it is for this client, who waits for the end.
    let told = texts(&mut feed, &group(vec![row(1, [None, None])], false));
    let expected = r#"{"index":812,"commit_timestamp":1785500000123,"events":[],"part":3,"last":true}"#;
    assert_eq!(told, [(expected.to_owned(), Some(812))]);
    assert_eq!(texts(&mut feed, &group(vec![row(1, [None, None])], false)), []);
}

#[test]
fn a_webhook_can_tell_the_parts_of_a_write() {
    let (view, mut parts) = (View::all(), Parts::default());
    let mut write = |rows: Vec<Change>, has_more| {
        let mut json = Writer::new(Pretty::No);
        view.write_group(&mut json, &group(rows, has_more), &mut parts);
        let json = String::from_utf8(json.out).unwrap();
        json.split_once(']').map(|(_, end)| end.to_owned())
    };
    let row = || vec![row(0, [None, None])];
    assert_eq!(write(row(), true).unwrap(), ",\"part\":1}");
    assert_eq!(write(Vec::new(), true), None);
    assert_eq!(write(Vec::new(), false).unwrap(), ",\"part\":2,\"last\":true}");
    assert_eq!(write(row(), false).unwrap(), "}");
}

#[test]
fn messages_take_no_more_memory_than_was_counted() {
    let text = |text: &str| Some(Value::Text(text.repeat(1000)));
    let rows = [
        [text("\0"), text("\u{2028}")],
        [Some(Value::Real(-f64::MIN_POSITIVE)), Some(Value::Integer(i64::MIN))],
        [None, Some(Value::Blob(vec![0; 1000].into()))],
    ];
    for values in rows {
        let mut update = row(0, values);
        (update.old_row_id, update.new_row_id) = (i64::MIN, i64::MIN);
        update.before = update.after.clone();
        let mut group = group(vec![update.clone(), schema("<"), update], true);
        group.index = u64::MAX;
        for name in ["id".to_owned(), "<".repeat(5000)] {
            group.tables[0].columns[0] = name;
            let mut feed = Feed::new(View::all());
            let bytes: usize = feed.messages(&group).iter().map(|message| message.json.len()).sum();
            assert!(2 * bytes <= feed.view.output_bytes(&group), "{bytes}");
        }
    }
}
