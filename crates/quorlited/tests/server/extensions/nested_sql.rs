//! Tests functions that run their own SQL, as the management functions of SpatiaLite do.

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;
use crate::support::extension::compile_extension;
use crate::support::server::assert_same_content;

/// `run(sql)` executes its argument, and returns the error or all values, each followed by `|`.
const SOURCE: &str = r#"
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static int append_row(void *text, int count, char **values, char **names) {
  for (int i = 0; i < count; i++) sqlite3_str_appendf(text, "%s|", values[i]);
  return 0;
}
static void run(sqlite3_context *call, int count, sqlite3_value **values) {
  sqlite3 *db = sqlite3_context_db_handle(call);
  sqlite3_str *text = sqlite3_str_new(db);
  if (sqlite3_exec(db, (const char *)sqlite3_value_text(values[0]), append_row, text, 0)) {
    sqlite3_str_appendall(text, sqlite3_errmsg(db));
  }
  sqlite3_result_text(call, sqlite3_str_finish(text), -1, sqlite3_free);
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "run", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, run, 0, 0);
}"#;

async fn form_cluster() -> (tempfile::TempDir, TestCluster) {
    let dir = tempfile::tempdir().unwrap();
    let library = compile_extension(dir.path(), "run", SOURCE);
    let cluster = TestCluster::form_with(&["-extensions-path", library.to_str().unwrap()]).await;
    (dir, cluster)
}

/// Runs `statement` in its own interactive transaction, and returns its result.
pub(super) async fn run_in_transaction(node: &TestServer, mode: &str, statement: Value) -> Value {
    let begun = node
        .post("/db/transaction", &json!({"mode": mode}).to_string())
        .await
        .json();
    let headers = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    let body = json!([statement]).to_string();
    let response = node.send(Method::POST, "/db/request", &headers, &body).await;
    let committed = node.send(Method::POST, "/db/transaction/commit", &headers, "").await;
    assert!(
        committed.status == 200 && !committed.body.contains("error"),
        "{}",
        committed.body
    );
    response.json()["results"][0].clone()
}

#[tokio::test]
async fn schema_change_of_a_function_is_committed() {
    let (_dir, cluster) = form_cluster().await;
    for mode in ["write", "deferred", "concurrent"] {
        for (sql, expected) in [
            ("CREATE TABLE t(a)", "CREATE TABLE t(a)"),
            ("ALTER TABLE t ADD b", "CREATE TABLE t(a, b)"),
            ("DROP TABLE t", "none"),
        ] {
            let call = json!(["SELECT ifnull(run(?), 'ok')", sql]);
            let result = run_in_transaction(&cluster.nodes[1], mode, call).await;
            assert_eq!(result["values"], json!([["ok"]]), "{mode}: {sql}");
            for node in &cluster.nodes {
                let query = r#"["SELECT ifnull(max(sql), 'none') FROM sqlite_schema"]"#;
                let found = node.post("/db/query?level=linearizable", query).await.json();
                assert_eq!(found["results"][0]["values"], json!([[expected]]), "{mode}: {sql}");
            }
        }
    }
    assert_same_content(&cluster.nodes).await;

    let result = run_in_transaction(&cluster.nodes[0], "read", json!("SELECT run('CREATE TABLE t(a)')")).await;
    assert_eq!(result["error"], "attempt to write a readonly database");
}

#[tokio::test]
async fn function_in_a_write_finds_only_the_main_database_without_a_path() {
    let (_dir, cluster) = form_cluster().await;
    let node = &cluster.nodes[0];
    node.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let insert = "INSERT INTO t VALUES(run(?)) RETURNING a";
    for sql in [r#"PRAGMA "main".database_list"#, "SELECT * FROM pragma_database_list"] {
        let statements = json!(["CREATE TEMP TABLE scratch(a)", ["SELECT run(?)", sql], [insert, sql]]);
        let response = node.post("/db/request", &statements.to_string()).await.json();
        for position in [1, 2] {
            assert_eq!(
                response["results"][position]["values"],
                json!([["0|main||"]]),
                "{response}"
            );
        }
        assert_eq!(
            run_in_transaction(node, "write", json!([insert, sql])).await["values"],
            json!([["0|main||"]])
        );
    }
    assert_same_content(&cluster.nodes).await;

    // A client's own statements are not affected.
    let stored = node
        .post_text(
            "/db/execute",
            r#"["INSERT INTO t SELECT file FROM pragma_database_list"]"#,
        )
        .await;
    assert!(stored.contains("cannot be used in a write"), "{stored}");
    let result = run_in_transaction(node, "write", json!("PRAGMA database_list")).await;
    assert_ne!(result["values"][0][2].as_str().unwrap(), "");
}
