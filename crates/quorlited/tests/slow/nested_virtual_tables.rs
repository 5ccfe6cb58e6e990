//! Tests loads and backups with a chain of FTS4 tables, each of which takes its content from the previous table.

use bytes::Bytes;
use launcher::TestServer;
use rusqlite::Connection;
use serde_json::json;

use crate::support::server::temp_data_dir;

/// Connecting a table takes this many levels of stack, because its view has such a deep expression.
const VIEW_DEPTH: usize = 700;

/// Returns a database with `length` tables in a chain. Each table reads the table whose name has the previous number.
fn make_chain(length: usize, make_name: fn(usize) -> String) -> Bytes {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("chain.db");
    let connection = Connection::open(&path).unwrap();
    let mut sql = format!("BEGIN; CREATE TABLE empty(a); CREATE TABLE {}(a);", make_name(0));
    for number in 1..=length {
        let name = make_name(number);
        sql += &format!(
            "CREATE VIEW v{number} AS SELECT 1 AS a; CREATE VIRTUAL TABLE {name} USING fts4(content=v{number});"
        );
    }
    connection.execute_batch(&(sql + "PRAGMA writable_schema=ON")).unwrap();
    let (open, close) = ("abs(".repeat(VIEW_DEPTH), ")".repeat(VIEW_DEPTH));
    for number in 1..=length {
        let previous = make_name(number - 1);
        let view = format!("CREATE VIEW v{number} AS SELECT {open}(SELECT a FROM {previous}){close} AS a FROM empty");
        let update = "UPDATE sqlite_schema SET sql=?1 WHERE name=?2";
        connection.execute(update, [view, format!("v{number}")]).unwrap();
    }
    connection.execute_batch("COMMIT").unwrap();
    drop(connection);
    std::fs::read(path).unwrap().into()
}

async fn assert_schema_can_change(node: &TestServer) {
    let change = json!(["CREATE TABLE t(a)", "ALTER TABLE t ADD b", "DROP TABLE t"]);
    let response = node.post_text("/db/execute", &change.to_string()).await;
    assert!(!response.contains("error"), "{response}");
}

#[tokio::test]
async fn long_chain_can_be_loaded_dumped_and_hashed() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let (status, text) = node
        .post_bytes("/db/load", make_chain(300, |number| format!("f{number:03}")))
        .await;
    assert!(status == 200 && !text.contains("error"), "{text}");
    assert!(node.download("/db/backup?fmt=sql").await.ends_with(b"COMMIT;\n"));
    node.download("/quorlite/hash").await;
}

#[tokio::test]
async fn chain_that_would_prevent_schema_changes_is_rejected() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    for length in [60, 300] {
        let file = make_chain(length, |number| format!("f{}", 999 - number));
        let (_, text) = node.post_bytes("/db/load", file).await;
        assert!(text.contains("too many virtual tables read from each other"), "{text}");
    }
    assert_schema_can_change(&node).await;
}
