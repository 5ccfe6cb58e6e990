//! Tests the uses of `vec0` tables that the property test does not generate: joins, and statements that fail.

use rusqlite::Connection;

use super::{open_connection, query_as_text};

fn open_with_tables() -> Connection {
    let connection = open_connection();
    let sql = "CREATE VIRTUAL TABLE v USING vec0(shard integer partition key, e float[1], tag text, +note text);
        INSERT INTO v(e, tag, note) VALUES('[1]', 'a', 'x'), ('[2]', 'b', 'y'), ('[3]', 'c', 'z');
        CREATE TABLE doc(id INTEGER PRIMARY KEY, target);
        INSERT INTO doc VALUES(1, '[3]'), (2, '[0]'), (3, '[2]')";
    connection.execute_batch(sql).unwrap();
    connection
}

fn list_rows(connection: &Connection) -> String {
    query_as_text(connection, "SELECT group_concat(concat(rowid, tag, note)) FROM v")
}

#[test]
fn joins_use_the_result_of_the_search() {
    let connection = open_with_tables();
    let nearest = "(SELECT rowid, tag FROM v WHERE e MATCH '[0]' AND k = 2) AS nearest";
    for join in ["JOIN", "CROSS JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"] {
        let sql = format!("SELECT group_concat(tag ORDER BY tag) FROM doc {join} {nearest} ON nearest.rowid = id");
        assert_eq!(query_as_text(&connection, &sql), "a,b", "{sql}");
    }
    for sql in [
        format!("SELECT max(tag) FROM doc CROSS JOIN {nearest} WHERE nearest.rowid = id AND id = 3"),
        format!("SELECT (SELECT max(tag) FROM {nearest} WHERE nearest.rowid = id + 0) FROM doc WHERE id = 3"),
    ] {
        assert_eq!(
            query_as_text(&connection, &format!("SELECT ({sql}) IS NULL")),
            "1",
            "{sql}"
        );
    }
}

#[test]
fn joins_can_supply_the_arguments_of_a_search() {
    let connection = open_with_tables();
    for (condition, expected) in [
        ("e MATCH target AND k = 1", "1c,2a,3b"),
        ("e MATCH target AND k = 1 AND v.rowid = 2", "1b,2b,3b"),
        ("e MATCH '[0]' AND k = id - 1", "2a,3a,3b"),
    ] {
        let sql = format!("SELECT group_concat(id || tag ORDER BY id, tag) FROM v, doc WHERE {condition}");
        assert_eq!(query_as_text(&connection, &sql), expected, "{sql}");
    }
}

#[test]
fn nearest_rows_can_be_sorted_in_another_order() {
    let connection = open_with_tables();
    for order in ["distance DESC", "tag", "shard, rowid"] {
        let sql = format!("SELECT tag FROM v WHERE e MATCH '[3]' AND k = 2 ORDER BY {order}");
        assert_eq!(query_as_text(&connection, &sql), "b", "{sql}");
    }
}

#[test]
fn limit_applies_to_the_k_nearest_rows() {
    let connection = open_with_tables();
    let search = "SELECT tag FROM v WHERE e MATCH '[3]' AND k = 2";
    for (sql, expected) in [
        (format!("SELECT ({search})"), "c"),
        (format!("{search} ORDER BY tag LIMIT 1"), "b"),
        (format!("{search} ORDER BY distance LIMIT 1 OFFSET 1"), "b"),
        (format!("SELECT count(*) FROM ({search} LIMIT 3)"), "2"),
    ] {
        assert_eq!(query_as_text(&connection, &sql), expected, "{sql}");
    }
}

#[test]
fn renamed_table_keeps_its_rows() {
    let connection = open_with_tables();
    connection.execute_batch("CREATE TABLE taken_auxiliary(a)").unwrap();
    let error = query_as_text(&connection, "ALTER TABLE v RENAME TO taken");
    assert!(error.contains("taken_auxiliary"), "{error}");
    assert_eq!(list_rows(&connection), "1ax,2by,3cz");

    let sql = "ALTER TABLE v RENAME TO w; INSERT INTO w(e, tag) VALUES('[4]', 'longer than a prefix')";
    connection.execute_batch(sql).unwrap();
    let search = "SELECT group_concat(concat(tag, note)) FROM w WHERE e MATCH '[4]' AND k = 2";
    assert_eq!(query_as_text(&connection, search), "longer than a prefix,cz");

    connection.execute_batch("DROP TABLE w").unwrap();
    let tables = "SELECT count(*) FROM sqlite_schema WHERE name GLOB '[vw]*'";
    assert_eq!(query_as_text(&connection, tables), "0");
}

#[test]
fn writes_can_use_joins_and_searches() {
    let connection = open_with_tables();
    let sql = "UPDATE v SET tag = target FROM doc WHERE id = v.rowid;
        UPDATE v SET tag = 'far' WHERE e MATCH '[9]' AND k = 1;
        DELETE FROM v WHERE e MATCH '[0]' AND k = 1";
    connection.execute_batch(sql).unwrap();
    assert_eq!(list_rows(&connection), "2[0]y,3farz");
}

#[test]
fn rows_without_a_partition_key_share_a_chunk() {
    assert_eq!(query_as_text(&open_with_tables(), "SELECT count(*) FROM v_chunks"), "1");
}

/// `docs/guides/extensions.md` lists these searches.
#[test]
fn unsupported_searches_fail() {
    let connection = open_with_tables();
    for (clauses, expected) in [
        ("AND k = 4097", "the limit is 4096"),
        ("AND k = -1", "greater than or equal to 0"),
        ("AND k = 1 AND e MATCH '[1]'", "only 1 MATCH"),
        ("AND k = 1 AND tag LIKE 'a%'", "against a pattern"),
        ("AND k = 1 AND note = 'x'", "auxiliary column"),
        ("ORDER BY tag LIMIT 1", "ORDER BY distance"),
        ("ORDER BY distance DESC LIMIT 1", "ORDER BY distance"),
        ("LIMIT 1 OFFSET 1", "'k = ?' constraint is required"),
        ("AND tag NOT IN ('a', 'b') LIMIT 1", "'k = ?' constraint is required"),
        (
            &format!("AND k = 1{}", " AND tag > ''".repeat(15)),
            "unable to use function MATCH",
        ),
    ] {
        let error = query_as_text(&connection, &format!("SELECT tag FROM v WHERE e MATCH '[0]' {clauses}"));
        assert!(error.contains(expected), "{clauses}: {error}");
    }
}

#[test]
fn invalid_statements_fail_without_an_effect() {
    let connection = open_with_tables();
    connection.execute_batch("BEGIN").unwrap();
    for (sql, expected) in [
        ("INSERT INTO v(e) VALUES('[0]')", "Expected text"),
        ("INSERT INTO v(e, tag, note) VALUES('[0]', 'd', 1)", "type mismatch"),
        (
            "INSERT INTO v(e, tag) VALUES(vec_int8('[0]'), 'd')",
            "\"e\" column is expected to be of type float32",
        ),
        ("UPDATE v SET rowid = 7 WHERE rowid = 1", "primary key"),
        ("UPDATE v SET tag = 'd', e = NULL WHERE rowid = 1", "found NULL"),
        ("UPDATE v SET note = 'w', tag = NULL", "Expected text"),
        ("CREATE VIRTUAL TABLE w USING vec0(\"e\" float[1])", "Could not parse"),
        ("SELECT * FROM vec_each(NULL)", "found NULL"),
        ("SELECT vec_bit(zeroblob(1 << 28))", "too long"),
    ] {
        let error = query_as_text(&connection, sql);
        assert!(error.contains(expected), "{sql}: {error}");
        assert_eq!(list_rows(&connection), "1ax,2by,3cz", "{sql}");
    }
}

#[test]
fn table_is_usable_after_a_failed_drop() {
    let connection = open_with_tables();
    // SQLite cannot drop the shadow tables while a query is running.
    let dropped = connection.query_row("SELECT * FROM doc", [], |_| connection.execute_batch("DROP TABLE v"));
    assert!(dropped.is_err());
    assert_eq!(list_rows(&connection), "1ax,2by,3cz");
}

#[test]
fn whole_floats_are_stored_as_integers() {
    for key in ["rowid", "id"] {
        let connection = open_connection();
        let key_column = if key == "id" { "id integer primary key," } else { "" };
        let columns = format!("{key}, shard, year, is_new, pages");
        let sql = format!(
            "CREATE VIRTUAL TABLE v USING vec0(
                 {key_column} shard integer partition key, e float[1], year integer, is_new boolean, +pages integer);
             INSERT INTO v(e, {columns}) VALUES('[1]', 1.0, 2.0, 2020.0, 1.0, -1e15), ('[2]', 7, 2, 2021, 0, 5);
             UPDATE v SET year = 1999.0, is_new = 1.0 WHERE {key} = 7.0"
        );
        connection.execute_batch(&sql).unwrap();
        for values in [
            "3.5, 2, 3, 0, 5",
            "1e19, 2, 3, 0, 5",
            "3, 2.5, 3, 0, 5",
            "3, 2, 3.5, 0, 5",
            "3, 2, 9e999, 0, 5",
            "3, 2, 3, 0.5, 5",
            "3, 2, 3, 2.0, 5",
            "3, 2, 3, 0, 5.5",
        ] {
            let sql = format!("INSERT INTO v(e, {columns}) VALUES('[3]', {values})");
            assert!(connection.execute_batch(&sql).is_err(), "{sql}");
        }
        let sql = format!(
            "SELECT group_concat(json_array({columns}), '') FROM v WHERE e MATCH '[0]' AND k = 3.0 AND shard = 2.0"
        );
        assert_eq!(
            query_as_text(&connection, &sql),
            "[1,2,2020,1,-1000000000000000][7,2,1999,1,5]"
        );
        assert_eq!(query_as_text(&connection, "SELECT count(*) FROM v_chunks"), "1");
    }
}
