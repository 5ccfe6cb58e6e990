//! Tests libraries whose entry point runs SQL, as those of sqlean and sqlite-vector do.

use launcher::{Addresses, TestServer};
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;
use crate::support::extension::compile_extension;
use crate::support::server::{assert_same_content, temp_data_dir};

/// This library fails to load if it cannot create its table, or if it can read a row. It also tries to change the database.
const SOURCE: &str = r#"
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static const char *ATTEMPTS[] = {
  "INSERT INTO state VALUES('new')", "UPDATE state SET name = 'changed'", "DELETE FROM state", "DROP TABLE state",
  "CREATE INDEX by_name ON state(name)", "ALTER TABLE state ADD extra", "CREATE TEMP TABLE state(a)", "ANALYZE",
  "CREATE VIRTUAL TABLE notes USING fts5(body)", "CREATE VIEW one AS SELECT 1", "PRAGMA user_version = 7", "VACUUM",
  "REINDEX", "ATTACH ':memory:' AS other", "SAVEPOINT open", "BEGIN IMMEDIATE", 0
};
static int count_row(void *rows, int count, char **values, char **names) { ++*(int *)rows; return 0; }
static void loaded(sqlite3_context *call, int count, sqlite3_value **values) { sqlite3_result_int(call, 1); }
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  int rows = 0;
  if (sqlite3_exec(db, "CREATE TABLE IF NOT EXISTS state(name TEXT PRIMARY KEY)", 0, 0, error)) return SQLITE_ERROR;
  if (sqlite3_exec(db, "SELECT sqlite_version()", count_row, &rows, error)) return SQLITE_ERROR;
  sqlite3_exec(db, "SELECT name FROM state", count_row, &rows, 0);
  if (rows != 1) return SQLITE_ERROR;
  for (int i = 0; ATTEMPTS[i]; i++) sqlite3_exec(db, ATTEMPTS[i], 0, 0, 0);
  return sqlite3_create_function(db, "loaded", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, loaded, 0, 0);
}"#;

const FAILING_SOURCE: &str = r#"
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_exec(db, "CREATE TABLE state(name); INSERT INTO state VALUES('new')", 0, 0, error);
}"#;

async fn execute(node: &TestServer, sql: &str) {
    let response = node.post_text("/db/execute", &json!([sql]).to_string()).await;
    assert!(!response.contains("error"), "{sql}: {response}");
}

async fn assert_rows(node: &TestServer, sql: &str, expected: Value) {
    let response = node
        .post("/db/query?level=linearizable", &json!([sql]).to_string())
        .await;
    assert_eq!(response.json()["results"][0]["values"], expected, "{}", response.body);
}

#[tokio::test]
async fn library_that_creates_a_table_works_on_new_nodes_and_after_a_load() {
    let dir = tempfile::tempdir().unwrap();
    let library = compile_extension(dir.path(), "stateful", SOURCE);
    let flags = ["-extensions-path", library.to_str().unwrap()];
    let mut cluster = TestCluster::form_with(&flags).await;
    execute(&cluster.nodes[0], "CREATE TABLE t AS SELECT loaded() AS a").await;
    let backup = cluster.nodes[0].download("/db/backup").await;
    execute(
        &cluster.nodes[0],
        "CREATE TABLE state(name); INSERT INTO state VALUES('kept')",
    )
    .await;

    cluster.nodes[0].post_text("/snapshot?trailing_logs=0", "").await;
    let raft = cluster.nodes[0].raft.clone();
    let joiner = cluster.spawn_node("n4", &[&flags[..], &["-join", &raft]].concat());
    joiner.wait_ready().await;
    assert_rows(&joiner, "SELECT loaded(), * FROM state", json!([[1, "kept"]])).await;
    cluster.nodes.push(joiner);
    assert_same_content(&cluster.nodes).await;

    let (status, body) = cluster.nodes[0].post_bytes("/db/load", backup).await;
    assert_eq!(status, 200, "{body}");
    execute(&cluster.nodes[1], "INSERT INTO t VALUES(loaded())").await;
    for node in &cluster.nodes {
        assert_rows(
            node,
            "SELECT name, (SELECT sum(a) FROM t) FROM sqlite_schema",
            json!([["t", 2]]),
        )
        .await;
    }
    assert_same_content(&cluster.nodes).await;
}

#[tokio::test]
async fn adding_a_library_leaves_the_database_unchanged() {
    let (temp_dir, dir) = temp_data_dir();
    let library = compile_extension(temp_dir.path(), "stateful", SOURCE);
    let node = TestServer::start(&dir, &[]).await;
    let setup = "CREATE TABLE state(name); INSERT INTO state VALUES('kept'); CREATE TABLE pragma_function_list(a)";
    execute(&node, setup).await;
    node.stop().await;
    // The first start enables the library with a log entry, and the second start finds it enabled.
    for _ in 0..2 {
        let node = TestServer::start(&dir, &["-extensions-path", library.to_str().unwrap()]).await;
        execute(&node, "UPDATE state SET name = name WHERE loaded()").await;
        assert_rows(&node, "SELECT * FROM state, pragma_user_version", json!([["kept", 0]])).await;
        assert_rows(&node, "SELECT count(*) FROM sqlite_schema", json!([[2]])).await;
        node.stop().await;
    }
}

#[tokio::test]
async fn library_that_needs_the_database_to_load_is_refused_by_name() {
    let (temp_dir, dir) = temp_data_dir();
    let library = compile_extension(temp_dir.path(), "needy", FAILING_SOURCE);
    let mut node = TestServer::spawn(
        &dir,
        &Addresses::free(),
        &["-extensions-path", library.to_str().unwrap()],
    );
    assert_eq!(node.wait_for_exit().await.code(), Some(1));
    node.wait_for_log("needy.so: could not load extension: ").await;
}

#[tokio::test]
async fn error_names_what_a_library_is_missing() {
    let (temp_dir, dir) = temp_data_dir();
    // The dynamic loader reports a missing symbol in the same way as a missing library.
    let source = "int absent_helper(void); int sqlite3_extension_init(void) { return absent_helper(); }";
    let library = compile_extension(temp_dir.path(), "demo", source);
    let flags = ["-extensions-path", library.to_str().unwrap()];
    let mut node = TestServer::spawn(&dir, &Addresses::free(), &flags);
    assert!(!node.wait_for_exit().await.success());
    assert!(node.log().contains("absent_helper"), "{}", node.log());
}
