//! Tests the stack limit with a function that calls itself through SQL.

use hyper::Method;
use launcher::TestServer;
use serde_json::json;

use crate::support::extension::compile_extension;
use crate::support::server::temp_data_dir;

const MESSAGE: &str = "stack depth limit exceeded";

/// `nest(n)` runs `SELECT nest(n - 1)`, and ignores its errors. Each level uses 64 KiB of stack, or three times as much
/// if the environment variable `LARGE_FRAMES` is set.
const SOURCE: &str = r#"
#include <stdlib.h>
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void nest(sqlite3_context *call, int count, sqlite3_value **values) {
  char sql[(getenv("LARGE_FRAMES") ? 3 : 1) * 65536];
  int levels = sqlite3_value_int(values[0]);
  sqlite3_snprintf(100, sql, "SELECT nest(%d)", levels - 1);
  if (levels > 0) sqlite3_exec(sqlite3_context_db_handle(call), sql, 0, 0, 0);
  sqlite3_result_int(call, levels);
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "nest", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, nest, 0, 0);
}"#;

#[tokio::test]
async fn unbounded_recursion_fails_without_an_effect() {
    let (temp_dir, dir) = temp_data_dir();
    let library = compile_extension(temp_dir.path(), "nest", SOURCE);
    let node = TestServer::start(&dir, &["-extensions-path", library.to_str().unwrap()]).await;
    node.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let query = r#"["SELECT nest(1000000)"]"#;
    let write = r#"["INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(nest(1000000))"]"#;
    for (target, body) in [
        ("/db/query", query),
        ("/db/execute", write),
        ("/db/execute?dry_run", write),
    ] {
        let response = node.post(target, body).await;
        assert!(response.body.contains(MESSAGE), "{target}: {}", response.body);
    }
    for (mode, body) in [("read", query), ("write", write)] {
        let begun = node.post("/db/transaction", &json!({"mode": mode}).to_string()).await;
        let begun = begun.json();
        let headers = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
        let response = node.send(Method::POST, "/db/request", &headers, body).await;
        assert!(response.body.contains(MESSAGE), "{mode}: {}", response.body);
    }

    // The leader has discarded the whole write, instead of logging the error as one statement's result.
    let found = node.post("/db/query", r#"["SELECT count(*), nest(20) FROM t"]"#).await;
    assert_eq!(found.json()["results"][0]["values"], json!([[0, 20]]));
    node.stop().await;
}

#[tokio::test]
async fn replica_applies_an_entry_that_needs_more_stack_than_on_the_leader() {
    let (temp_dir, dir) = temp_data_dir();
    let library = compile_extension(temp_dir.path(), "nest", SOURCE);
    let flags = ["-extensions-path", library.to_str().unwrap()];
    let leader = TestServer::start(&dir, &flags).await;
    let join = ["-node-id", "replica", "-raft-non-voter", "-join", &leader.raft];
    let replica_dir = temp_dir.path().join("replica");
    let replica_flags = [&flags[..], &join].concat();
    let replica = TestServer::start_in_shell("export LARGE_FRAMES=1", &[], &replica_dir, &replica_flags).await;

    let rejected = replica.post("/db/query?level=none", r#"["SELECT nest(25)"]"#).await;
    assert!(rejected.body.contains(MESSAGE), "{}", rejected.body);
    let rejected = leader.post("/db/execute", r#"["SELECT nest(40)"]"#).await;
    assert!(rejected.body.contains(MESSAGE), "{}", rejected.body);

    let write = r#"["CREATE TABLE t AS SELECT nest(25) AS a"]"#;
    leader.post_text("/db/execute", write).await;
    let found = replica
        .post("/db/query?level=linearizable", r#"["SELECT a FROM t"]"#)
        .await;
    assert_eq!(found.json()["results"][0]["values"], json!([[25]]), "{}", found.body);
    assert!(!replica.log().contains(MESSAGE), "{}", replica.log());
}
