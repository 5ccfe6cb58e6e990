//! Tests the patches in `patched-sqlite` that keep SQLite's own random number generator and the CPU's choice of NaN
//! out of results.

use super::Fixture;

/// Runs `statements` on two databases, asserts that the results are the same, and returns them.
fn run_on_two_replicas(statements: &[&str]) -> Vec<String> {
    let [one, other] = [Fixture::new(), Fixture::new()].map(|mut db| {
        let results = statements.iter().map(|sql| db.request(sql));
        results.collect::<Vec<_>>()
    });
    assert_eq!(one, other);
    one
}

#[test]
fn duplicate_column_names_get_the_same_suffixes() {
    let results = run_on_two_replicas(&[
        "CREATE TABLE a(id)",
        "CREATE TABLE report AS SELECT * FROM a, a b, a c, a d, a e, a f, a g",
        "SELECT * FROM report",
        "CREATE VIEW v AS SELECT id, id, id, id, id, id, id FROM a",
        "SELECT * FROM v",
        "SELECT * FROM (SELECT id AS \"id:12\", id, id, id, id, id, id, id FROM a)",
    ]);
    assert_eq!(results[2], "[id,id:1,id:2,id:3,id:4,id:10,id:11: ]");
    assert_eq!(results[4], results[2]);
    assert_eq!(results[5], "[id:12,id,id:1,id:2,id:3,id:4,id:11,id:20: ]");
}

#[test]
fn locale_values_are_the_same() {
    let results = run_on_two_replicas(&[
        "SELECT hex(fts5_locale('en', 'word'))",
        "CREATE VIRTUAL TABLE f USING fts5(a, locale=1); INSERT INTO f VALUES(fts5_locale('en', 'word'))",
        "SELECT a, fts5_get_locale(f, 0) AS locale FROM f('word')",
    ]);
    assert_eq!(results[2], "[a,locale: word,en]");
}

#[test]
fn computed_polygons_contain_only_the_canonical_nan() {
    let results = run_on_two_replicas(&[
        "SELECT hex(geopoly_xform('[[0,0],[1,0],[0,1],[0,0]]', 9e999, 0, 0, 1, 0, 0)) AS shape",
        "SELECT hex(geopoly_xform(x'010000030100C0FF00000000000000000000000000000000000080BF', 1, 0, 0, 1, 0, 0)) AS shape",
        "SELECT geopoly_xform('none', 1, 0, 0, 1, 0, 0) IS NULL AS is_null",
    ]);
    let nan = "0000C07F";
    let infinity = "0000807F";
    let zero = "00000000";
    let one = "0000803F";
    let minus_one = "000080BF";
    assert_eq!(
        results[0],
        format!("[shape: 01000003{nan}{zero}{infinity}{zero}{nan}{one}]")
    );
    assert_eq!(
        results[1],
        format!("[shape: 01000003{nan}{nan}{zero}{zero}{zero}{minus_one}]")
    );
    assert_eq!(results[2], "[is_null: 1]");
}
