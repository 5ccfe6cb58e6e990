//! Tests that changes are encoded and decoded piece by piece as prost does it at once.

use super::*;

const ROW: [CellRef<'static>; 7] = [
    CellRef::Null,
    CellRef::Integer(i64::MIN),
    CellRef::Real(0.0),
    CellRef::Text(b""),
    CellRef::Text(b"a\xff\xf0\x9fb\xc3"),
    CellRef::Text("\u{e4}".as_bytes()),
    CellRef::Blob(&[7; 300]),
];

fn cells() -> Vec<Cell> {
    let values = [
        None,
        Some(Value::Integer(i64::MIN)),
        Some(Value::Real(0.0)),
        Some(Value::Text(String::new())),
        Some(Value::Text("a\u{fffd}\u{fffd}b\u{fffd}".to_owned())),
        Some(Value::Text("\u{e4}".to_owned())),
        Some(Value::Blob(vec![7; 300].into())),
    ];
    values.into_iter().map(|value| Cell { value }).collect()
}

/// Returns a group with an update in each of the tables `a` and `b`, and a change of the schema.
fn group() -> ChangeGroup {
    let table = |name: &str| ChangedTable {
        name: name.to_owned(),
        columns: vec!["x".to_owned()],
    };
    let update = |table| Change {
        kind: ChangeKind::Update.into(),
        table,
        old_row_id: i64::MIN,
        new_row_id: i64::MAX,
        before: cells(),
        after: cells(),
        sql: String::new(),
    };
    let schema = Change {
        kind: ChangeKind::Schema.into(),
        sql: "DROP TABLE a".to_owned(),
        ..Change::default()
    };
    ChangeGroup {
        index: 300,
        clock_us: -1,
        has_more: true,
        is_reset: false,
        tables: vec![table("a"), table("b")],
        changes: vec![update(0), update(1), schema],
    }
}

fn decode(mut encoded: &[u8], has_values: fn(&str) -> bool, mut left: usize) -> Result<ChangeGroup, Undecoded> {
    let mut group = ChangeGroup::decode_head(&mut encoded)?;
    let reserve = |bytes| left.checked_sub(bytes).map(|rest| left = rest).is_some();
    group.decode_changes(&mut encoded, has_values, reserve)?;
    Ok(group)
}

#[test]
fn borrowed_changes_have_the_bytes_of_owned_ones() {
    let group = group();
    let head = ChangeGroup {
        changes: Vec::new(),
        ..group.clone()
    };
    let mut encoded = head.encode_to_vec();
    for change in &group.changes {
        let row = if change.sql.is_empty() { &ROW[..] } else { &[] };
        let borrowed = ChangeRef {
            kind: change.kind(),
            table: change.table,
            old_row_id: change.old_row_id,
            new_row_id: change.new_row_id,
            before: row,
            after: row,
            sql: &change.sql,
        };
        borrowed.encode(&mut |piece| encoded.extend_from_slice(piece));
    }
    assert_eq!(encoded, group.encode_to_vec());
}

#[test]
fn only_selected_values_are_decoded_and_take_memory() {
    let mut group = group();
    let encoded = group.encode_to_vec();
    assert_eq!(decode(&encoded, |_| true, usize::MAX).as_ref(), Ok(&group));
    assert_eq!(decode(&encoded, |_| true, 3000), Err(Undecoded::TooLarge));
    group.changes[0].before.clear();
    group.changes[0].after.clear();
    assert_eq!(decode(&encoded, |table| table == "b", 3000), Ok(group));
}

#[test]
fn damaged_bytes_cause_no_panic() {
    let encoded = group().encode_to_vec();
    assert_eq!(
        decode(&encoded[..encoded.len() - 1], |_| true, usize::MAX),
        Err(Undecoded::Damaged)
    );
    for place in 0..encoded.len() {
        for byte in [0, 0x2a, 0x7f, 0xff] {
            let mut damaged = encoded.clone();
            damaged[place] = byte;
            decode(&damaged, |table| table == "a", usize::MAX).ok();
        }
    }
}
