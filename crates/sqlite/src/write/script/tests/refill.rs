//! Tests dumps that create a virtual table, and then refill its shadow tables.

use std::fmt::Write as _;

use protocol::version::ClusterVersion;
use rusqlite::Connection;

use super::Fixture;
use crate::connection::open::DatabaseOptions;
use crate::write::engine::authorizer_state::Finality;
use crate::write::entry_scope::EntryOptions;

const NOT_WRITABLE: &str = "may not be modified";

/// Runs `create` and `fill` in plain SQLite, and dumps the result in rqlite's form.
fn make_dump(create: &str, fill: &str) -> String {
    let source = Connection::open_in_memory().unwrap();
    source.execute_batch(&format!("{create}; {fill}")).unwrap();
    let list = |sql: &str| -> Vec<String> {
        let mut statement = source.prepare(sql).unwrap();
        statement
            .query_map([], |row| row.get(0))
            .unwrap()
            .map(Result::unwrap)
            .collect()
    };
    let mut dump = format!("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n{create};\n");
    for table in list("SELECT name FROM pragma_table_list WHERE type = 'shadow' ORDER BY name") {
        writeln!(dump, "DELETE FROM \"{table}\";").unwrap();
        let values = list(&format!(
            "SELECT 'quote(' || name || ')' FROM pragma_table_info('{table}')"
        ));
        for row in list(&format!("SELECT {} FROM {table}", values.join(" || ',' || "))) {
            writeln!(dump, "INSERT INTO \"{table}\" VALUES({row});").unwrap();
        }
    }
    dump + "COMMIT;\n"
}

fn make_fts5_dump() -> String {
    make_dump("CREATE VIRTUAL TABLE v USING fts5(a)", "INSERT INTO v VALUES('old')")
}

fn load_as_leader(db: &mut Fixture, dump: &str) -> String {
    let options = EntryOptions {
        finality: Finality::Tentative,
        ..EntryOptions::default()
    };
    db.load_with(dump, options)
}

#[test]
fn every_kind_of_index_is_refilled_and_stays_writable() {
    let search = "SELECT rowid FROM v WHERE v MATCH 'word'";
    for (module, columns, row, query) in [
        ("fts5(a)", "rowid, a", "'word'", search),
        ("fts5(a, content='')", "rowid, a", "'word'", search),
        ("fts4(a)", "rowid, a", "'word'", search),
        ("fts3(a)", "rowid, a", "'word'", search),
        (
            "rtree(id, x0, x1)",
            "id, x0, x1",
            "1, 2",
            "SELECT id FROM v WHERE x0 < 5 ORDER BY id",
        ),
    ] {
        let insert = |id: u32| format!("INSERT INTO v({columns}) VALUES({id}, {row})");
        let mut db = Fixture::new();
        let dump = make_dump(&format!("CREATE VIRTUAL TABLE v USING {module}"), &insert(3));
        let result = load_as_leader(&mut db, &format!("{dump}{};", insert(4)));
        assert_eq!(result, "4/1", "{module}");
        db.execute(&insert(5));
        assert_eq!(db.query(query), "3 4 5", "{module}");
        assert_eq!(db.query("PRAGMA integrity_check"), "ok", "{module}");
    }
}

#[test]
fn shadow_tables_of_an_earlier_table_stay_protected() {
    let mut db = Fixture::new();
    load_as_leader(&mut db, &make_fts5_dump());
    for script in [
        "DELETE FROM v_data;",
        "CREATE VIRTUAL TABLE IF NOT EXISTS v USING fts5(a); DELETE FROM v_data;",
        "CREATE VIRTUAL TABLE w USING fts5(a); DELETE FROM w_content; DELETE FROM v_data;",
        "BEGIN; DROP TABLE v; CREATE VIRTUAL TABLE v USING fts5(a); ROLLBACK; DELETE FROM v_data;",
    ] {
        let result = load_as_leader(&mut db, script);
        assert!(result.contains(NOT_WRITABLE), "{script}: {result}");
    }
    assert!(db.execute("DELETE FROM v_data").contains(NOT_WRITABLE));
    assert_eq!(db.query("SELECT a FROM v('old')"), "old");
}

#[test]
fn version_8_rejects_a_refill() {
    let mut db = Fixture::with_options(DatabaseOptions {
        initial_version: Some(ClusterVersion::V8),
        ..DatabaseOptions::default()
    });
    assert!(db.load(&make_fts5_dump()).contains(NOT_WRITABLE));
    assert_eq!(db.table_names(), "");
}
