//! Tests that the system tables are hidden from clients, but not from SQLite or from the writer itself. The process
//! tests in `system_tables.rs` compare many queries with plain SQLite.

use protocol::rows::CellRef;

use super::{DatabaseDir, *};

const COUNT_SQL: &str = "SELECT count(*) AS n FROM sqlite_schema";
const SYSTEM_ROW_COUNT: i64 = 6;

#[test]
fn clients_and_internal_code_do_not_share_cached_statements() {
    let mut db = Fixture::new();
    for _ in 0..2 {
        assert_eq!(db.request(COUNT_SQL), "[n: 0]");
        let mut is_complete = false;
        let read = db.writer.engine().without_authorizer(|connection| {
            connection.for_each_row(COUNT_SQL, &[], |row| {
                is_complete = row == [CellRef::Integer(SYSTEM_ROW_COUNT)];
            })
        });
        read.unwrap();
        assert!(is_complete);
    }
}

#[test]
fn system_tables_survive_vacuum_and_the_moves_of_auto_vacuum() {
    let dir = DatabaseDir::new();
    let path = dir.path().join("db.sqlite");
    // The system tables come last, so DROP TABLE moves one of their root pages.
    let connection = rusqlite::Connection::open(&path).unwrap();
    let setup = "PRAGMA auto_vacuum=FULL; CREATE TABLE a(x); CREATE TABLE b(x)";
    connection.execute_batch(setup).unwrap();
    crate::system_tables::create(&connection, &crate::ReplicaState::default()).unwrap();
    drop(connection);
    let options = DatabaseOptions::default();
    let writer = DatabaseWriter::open(&path, &options).unwrap();
    let mut db = Fixture { writer, dir, options };
    for (sql, tables) in [("DROP TABLE a", 1), ("VACUUM", 1), ("DROP TABLE b", 0)] {
        assert!(!db.execute(sql).contains('!'), "{sql}");
        assert_eq!(db.request(COUNT_SQL), format!("[n: {tables}]"));
        db = db.reopen();
        let all = format!("Integer({})", SYSTEM_ROW_COUNT + tables);
        assert_eq!(query_with_plain_sqlite(&path, COUNT_SQL), all, "{sql}");
        let checked = query_with_plain_sqlite(&path, "PRAGMA integrity_check");
        assert_eq!(checked, "Text(\"ok\")", "{sql}");
    }
}
