//! Tests libraries that share state between their functions and modules, as sqlite-vector and sqlite-vss do.

use launcher::TestServer;
use serde_json::json;

use super::nested_sql::run_in_transaction;
use crate::support::extension::compile_extension;
use crate::support::server::temp_data_dir;

/// `freed()` returns how many of the library's destructors have run on its connection. They belong to functions that
/// Quorlite disables or replaces, and to modules that it removes or replaces. The last destructor prints a line.
const SOURCE: &str = r#"
#include <stdio.h>
#include <stdlib.h>
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static const char *FUNCTIONS[] = {"owner", "readfile", "define", "uuid", "changes", "vec_version"};
static const char *MODULES[] = {"vsv", "vec0"};
static sqlite3_module module;
static void release(void *state) {
  if (++*(int *)state == 8) { fputs("all destructors have run\n", stderr); free(state); }
}
static void report(sqlite3_context *call, int count, sqlite3_value **values) {
  sqlite3_result_int(call, *(int *)sqlite3_user_data(call));
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  int *state = calloc(1, sizeof(int));
  for (int i = 0; i < 6; i++) sqlite3_create_function_v2(db, FUNCTIONS[i], 0, SQLITE_UTF8, state, report, 0, 0, release);
  for (int i = 0; i < 2; i++) sqlite3_create_module_v2(db, MODULES[i], &module, state, release);
  sqlite3_create_function(db, "any_encoding", 0, SQLITE_ANY, state, report, 0, 0);
  return sqlite3_create_function(db, "freed", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC, state, report, 0, 0);
}"#;

const NOT_DETERMINISTIC: &str = "is not deterministic and cannot be used in a write";

async fn start_node() -> (tempfile::TempDir, TestServer) {
    let (temp_dir, dir) = temp_data_dir();
    let library = compile_extension(temp_dir.path(), "shared", SOURCE);
    let flags = ["-extensions", "uuid,vec", "-extensions-path", library.to_str().unwrap()];
    let node = TestServer::start(&dir, &flags).await;
    (temp_dir, node)
}

#[tokio::test]
async fn destructors_run_only_when_the_connection_closes() {
    let (_temp_dir, node) = start_node().await;
    let write = r#"["CREATE TABLE t AS SELECT freed() AS a"]"#;
    node.post_text("/db/execute", write).await;
    let found = node.post("/db/query", r#"["SELECT a, freed() FROM t"]"#).await;
    assert_eq!(found.json()["results"][0]["values"], json!([[0, 0]]), "{}", found.body);
    for mode in ["read", "write"] {
        let result = run_in_transaction(&node, mode, json!("SELECT freed()")).await;
        assert_eq!(result["values"], json!([[0]]), "{mode}: {result}");
    }
    // The node has closed the connection on which it tested the library.
    node.wait_for_log("all destructors have run").await;
}

#[tokio::test]
async fn function_is_disabled_in_constraints_and_in_every_encoding() {
    let (temp_dir, node) = start_node().await;
    let path = temp_dir.path().join("utf16.sqlite");
    let schema = "PRAGMA encoding='UTF-16le'; CREATE TABLE t(a)";
    rusqlite::Connection::open(&path)
        .unwrap()
        .execute_batch(schema)
        .unwrap();
    let (status, body) = node.post_bytes("/db/load", std::fs::read(path).unwrap().into()).await;
    assert_eq!(status, 200, "{body}");
    for sql in [
        "INSERT INTO t VALUES(any_encoding())",
        "CREATE TABLE checked(a CHECK (owner() = 0)); INSERT INTO checked VALUES(1)",
    ] {
        let response = node.post_text("/db/execute", &json!([sql]).to_string()).await;
        assert!(response.contains(NOT_DETERMINISTIC), "{sql}: {response}");
    }
}

#[tokio::test]
async fn only_a_read_only_transaction_can_call_a_nondeterministic_function() {
    let (_temp_dir, node) = start_node().await;
    let result = run_in_transaction(&node, "read", json!("SELECT owner()")).await;
    assert_eq!(result["values"], json!([[0]]), "{result}");
    let result = run_in_transaction(&node, "read", json!("SELECT define()")).await;
    assert_eq!(result["error"], "not authorized to use function: define");
    for mode in ["write", "deferred", "concurrent"] {
        let result = run_in_transaction(&node, mode, json!("SELECT owner()")).await;
        assert!(result["error"].as_str().unwrap().contains(NOT_DETERMINISTIC), "{mode}");
    }
}
