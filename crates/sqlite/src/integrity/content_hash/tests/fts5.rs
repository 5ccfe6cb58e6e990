//! Tests that the hashes cover the content of an FTS5 index, but not its layout.

use std::sync::Arc;

use rusqlite::config::DbConfig;

use super::Fixture;
use crate::integrity::content_hash::range::HashedRange;
use crate::read::monitor::QueryCancelToken;

/// Creates an index with several segments, pages and deleted rows.
fn create_index(options: &str) -> Fixture {
    Fixture::new(&format!(
        "CREATE VIRTUAL TABLE Notes USING \"FTS5\"(a, b{options}); INSERT INTO notes(notes, rank) VALUES('pgsz', 32);
         WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30)
         INSERT INTO notes SELECT 'word' || i, 'some common text' FROM n;
         DELETE FROM notes WHERE rowid IN (3, 4); UPDATE notes SET a = 'zebra', b = NULL WHERE rowid = 5;"
    ))
}

fn modify_shadow_table(fixture: &Fixture, sql: &str) {
    fixture
        .writer
        .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, false)
        .unwrap();
    fixture.execute_sql(sql);
}

/// Returns each range with the hash of its postings.
fn hash_small_ranges(fixture: &Fixture) -> Vec<(HashedRange, Option<u64>)> {
    let snapshot = fixture.pin_snapshot(&QueryCancelToken::new());
    let mut ranges = Vec::new();
    let mut start = None;
    while ranges.is_empty() || start.is_some() {
        let range = snapshot.hash_range(start.as_ref(), 200, &Arc::default()).unwrap();
        start = range.next.clone();
        let postings = snapshot.hash_postings(&range, &Arc::default()).unwrap();
        ranges.push((range, postings.map(|postings| postings.hash)));
    }
    ranges
}

#[test]
fn layout_affects_neither_hashes_nor_ranges() {
    for options in [
        "",
        ", prefix=2",
        ", detail=none",
        ", detail=column",
        ", content='', contentless_delete=1",
    ] {
        let fixture = create_index(options);
        let hash = fixture.hash();
        let ranges = hash_small_ranges(&fixture);
        assert_eq!(ranges.iter().filter(|(_, postings)| postings.is_some()).count(), 1);
        fixture.execute_sql("INSERT INTO notes(notes) VALUES('optimize')");
        assert_eq!(fixture.hash(), hash, "{options}");
        assert_eq!(hash_small_ranges(&fixture), ranges, "{options}");
    }
}

#[test]
fn postings_are_hashed_separately_from_the_range() {
    let [one, other] = ["red green", "green red"].map(|text| {
        Fixture::new(&format!(
            "CREATE VIRTUAL TABLE f USING fts5(a, content=''); INSERT INTO f VALUES('{text}')"
        ))
    });
    assert_eq!(one.verify().content_hash, other.verify().content_hash);
    assert_ne!(one.verify().postings, other.verify().postings);
    assert_ne!(one.hash(), other.hash());
}

#[test]
fn all_corrupt_indexes_have_the_same_hash() {
    let hashes = [
        "UPDATE notes_idx SET pgno = pgno + 2",
        "DELETE FROM notes_data WHERE id > 10",
        "UPDATE notes_data SET block = x'ff' WHERE id = 10",
        "UPDATE notes_data SET block = unhex(replace(hex(block), hex('zebra'), hex('zebru')))",
    ]
    .map(|sql| {
        let fixture = create_index("");
        modify_shadow_table(&fixture, sql);
        let postings = fixture.verify().postings.unwrap();
        assert_eq!(postings.corrupt_tables, ["Notes"], "{sql}");
        postings.hash
    });
    assert_eq!(hashes, [hashes[0]; 4]);
    let intact = create_index("").verify().postings.unwrap();
    assert_ne!(hashes[0], intact.hash);
    assert_eq!(intact.describe_corruption(), None);
}

#[test]
fn totals_and_tables_with_similar_names_are_hashed() {
    let fixture = Fixture::new(
        "CREATE VIRTUAL TABLE f USING fts5(a); CREATE VIRTUAL TABLE x USING fts4(fts5);
         CREATE TABLE x_data(a); CREATE TABLE f_x_idx(a);",
    );
    for sql in [
        "INSERT INTO x_data(rowid) VALUES(2)",
        "INSERT INTO f_x_idx VALUES(1)",
        "UPDATE f_data SET block = x'0101' WHERE id = 1",
    ] {
        let hash = fixture.hash();
        let range_hash = fixture.verify().content_hash;
        modify_shadow_table(&fixture, sql);
        assert_ne!(fixture.hash(), hash, "{sql}");
        assert_ne!(fixture.verify().content_hash, range_hash, "{sql}");
    }
}

#[test]
fn frozen_format_of_full_text_hashes() {
    let fixture = create_index("");
    let verified = fixture.verify();
    let hashes = [
        ("content", fixture.hash()),
        ("range", verified.content_hash),
        ("postings", verified.postings.unwrap().hash),
    ];
    let encodings = hashes.map(|(name, hash)| (name.to_owned(), hash.to_be_bytes().to_vec()));
    fixtures::check_encodings("fts5-hashes", encodings.to_vec());
}
