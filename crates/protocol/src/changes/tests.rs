//! Tests that the hand-written incremental encoder and decoder for row changes agree with the code that prost
//! generates.

use super::*;

const SAMPLE_ROW: [CellRef<'static>; 7] = [
    CellRef::Null,
    CellRef::Integer(i64::MIN),
    CellRef::Real(0.0),
    CellRef::Text(b""),
    CellRef::Text(b"a\xff\xf0\x9fb\xc3"),
    CellRef::Text("\u{e4}".as_bytes()),
    CellRef::Blob(&[7; 300]),
];

fn sample_cells() -> Vec<Cell> {
    let values = [
        None,
        Some(Value::Integer(i64::MIN)),
        Some(Value::Real(0.0)),
        Some(Value::Text(String::new())),
        Some(Value::InvalidText(b"a\xff\xf0\x9fb\xc3"[..].into())),
        Some(Value::Text("\u{e4}".to_owned())),
        Some(Value::Blob(vec![7; 300].into())),
    ];
    values.into_iter().map(|value| Cell { value }).collect()
}

/// Returns a group with one update in each of the tables `a` and `b`, and one schema change.
fn sample_group() -> ChangeGroup {
    let table = |name: &str| ChangedTable {
        name: name.to_owned(),
        columns: vec!["x".to_owned()],
    };
    let update = |table| Change {
        kind: ChangeKind::Update.into(),
        table,
        old_row_id: i64::MIN,
        new_row_id: i64::MAX,
        before: sample_cells(),
        after: sample_cells(),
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

fn decode_with_memory_limit(
    mut encoded: &[u8],
    needs_values: fn(&str) -> bool,
    mut bytes_left: usize,
) -> Result<ChangeGroup, ChangeDecodeError> {
    let mut group = ChangeGroup::decode_header(&mut encoded)?;
    let reserve = |bytes| bytes_left.checked_sub(bytes).map(|rest| bytes_left = rest).is_some();
    group.decode_changes(&mut encoded, needs_values, usize::MAX, reserve)?;
    Ok(group)
}

#[test]
fn borrowed_and_owned_changes_encode_identically() {
    let group = sample_group();
    let group_without_changes = ChangeGroup {
        changes: Vec::new(),
        ..group.clone()
    };
    let mut encoded = group_without_changes.encode_to_vec();
    for change in &group.changes {
        let row = if change.sql.is_empty() { &SAMPLE_ROW[..] } else { &[] };
        let borrowed = ChangeRef {
            kind: change.kind(),
            table: change.table,
            old_row_id: change.old_row_id,
            new_row_id: change.new_row_id,
            before: row,
            after: row,
            sql: &change.sql,
            has_stored_text: false,
        };
        borrowed.encode(&mut |part| encoded.extend_from_slice(part));
    }
    assert_eq!(encoded, group.encode_to_vec());
}

#[test]
fn values_of_unselected_tables_are_skipped_and_use_no_memory() {
    let mut group = sample_group();
    let encoded = group.encode_to_vec();
    assert_eq!(
        decode_with_memory_limit(&encoded, |_| true, usize::MAX).as_ref(),
        Ok(&group)
    );
    assert_eq!(
        decode_with_memory_limit(&encoded, |_| true, 3000),
        Err(ChangeDecodeError::TooLarge)
    );
    group.changes[0].before.clear();
    group.changes[0].after.clear();
    assert_eq!(
        decode_with_memory_limit(&encoded, |table| table == "b", 3000),
        Ok(group)
    );
}

#[test]
fn corrupt_input_does_not_panic() {
    let encoded = sample_group().encode_to_vec();
    assert_eq!(
        decode_with_memory_limit(&encoded[..encoded.len() - 1], |_| true, usize::MAX),
        Err(ChangeDecodeError::Corrupt)
    );
    for offset in 0..encoded.len() {
        for byte in [0, 0x2a, 0x7f, 0xff] {
            let mut corrupt = encoded.clone();
            corrupt[offset] = byte;
            decode_with_memory_limit(&corrupt, |table| table == "a", usize::MAX).ok();
        }
    }
}
