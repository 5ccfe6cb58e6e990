//! Tests that the functions of libraries cannot bypass a table restriction.

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::extension::compile_extension;
use crate::support::server::temp_data_dir;

/// Every function runs its argument, and returns the last value. Only `run` and the stored procedures are declared as
/// deterministic.
const SOURCE: &str = r#"
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static const char *NAMES[] = {
  "run", "SqlProc_Execute", "SqlProc_ExecuteLoop", "StoredProc_Execute", "StoredProc_ExecuteLoop",
  "eval", "peek", "vector_init", "vector_as_f32", "vector_quantize", 0
};
static int keep(void *call, int count, char **values, char **names) {
  sqlite3_result_text(call, values[0], -1, SQLITE_TRANSIENT);
  return 0;
}
static void run(sqlite3_context *call, int count, sqlite3_value **values) {
  sqlite3 *db = sqlite3_context_db_handle(call);
  if (sqlite3_exec(db, (const char *)sqlite3_value_text(values[0]), keep, call, 0)) {
    sqlite3_result_error(call, sqlite3_errmsg(db), -1);
  }
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  for (int i = 0; NAMES[i]; i++) {
    sqlite3_create_function(db, NAMES[i], 1, SQLITE_UTF8 | (i < 5 ? SQLITE_DETERMINISTIC : 0), 0, run, 0, 0);
  }
  return SQLITE_OK;
}"#;

async fn start_node() -> (tempfile::TempDir, TestServer) {
    let (temp_dir, dir) = temp_data_dir();
    let library = compile_extension(temp_dir.path(), "nested", SOURCE);
    let token_hash = auth::users::hash_token;
    let users = json!([
        {"username": "*", "perms": ["ready"]},
        {"username": "admin", "token_hash": token_hash("admin"), "perms": ["all"]},
        {"username": "device", "token_hash": token_hash("device"), "perms": ["query"],
         "tables": ["orders", "peeking", "pragma_table_info"]},
    ]);
    let users_path = temp_dir.path().join("users.json");
    std::fs::write(&users_path, users.to_string()).unwrap();
    let [users_path, library] = [&users_path, &library].map(|path| path.to_str().unwrap());
    let flags = ["-auth", users_path, "-extensions=uuid", "-extensions-path", library];
    let node = TestServer::start(&dir, &flags).await;
    let schema = "CREATE TABLE orders(salary); INSERT INTO orders VALUES(7); CREATE TABLE staff(salary);
        INSERT INTO staff VALUES(7); CREATE VIEW peeking AS SELECT peek('SELECT 1')";
    let created = send(&node, "admin", "/db/execute", json!(schema)).await;
    assert_eq!(created["error"], Value::Null);
    (temp_dir, node)
}

/// Sends `statement` with the token of `user`, and returns its result.
async fn send(node: &TestServer, user: &str, target: &str, statement: Value) -> Value {
    let authorization = format!("Bearer {user}");
    let headers = [("authorization", authorization.as_str())];
    let body = json!([statement]).to_string();
    node.send(Method::POST, target, &headers, &body).await.json()["results"][0].clone()
}

async fn call(node: &TestServer, user: &str, function: &str, sql: &str) -> Value {
    send(node, user, "/db/query", json!([format!("SELECT {function}(?)"), sql])).await
}

fn assert_error(result: &Value, expected: &str) {
    let error = result["error"].as_str().unwrap_or_default();
    assert!(error.contains(expected), "{result}");
}

#[tokio::test]
async fn functions_that_evaluate_sql_are_disabled_for_everyone() {
    let (_temp_dir, node) = start_node().await;
    for function in [
        "eval",
        "SqlProc_Execute",
        "SqlProc_ExecuteLoop",
        "StoredProc_Execute",
        "StoredProc_ExecuteLoop",
    ] {
        for user in ["admin", "device"] {
            let result = call(&node, user, function, "SELECT 1").await;
            assert_error(&result, "not authorized to use function");
        }
        let sql = format!("CREATE TABLE t(a DEFAULT ({function}('SELECT 1'))); INSERT INTO t DEFAULT VALUES");
        let result = send(&node, "admin", "/db/execute", json!(sql)).await;
        assert_error(&result, "not authorized to use function");
    }
}

#[tokio::test]
async fn restricted_user_can_call_only_deterministic_and_search_functions() {
    let (_temp_dir, node) = start_node().await;
    for function in ["peek", "vector_quantize"] {
        let denied = format!("not authorized to use function: {function}; users restricted");
        assert_error(&call(&node, "device", function, "SELECT 1").await, &denied);
        let nested = format!("SELECT {function}('SELECT 1')");
        assert_error(&call(&node, "device", "run", &nested).await, &denied);
        let result = call(&node, "admin", function, "SELECT 1").await;
        assert_eq!(result["values"], json!([["1"]]), "{result}");
    }
    let result = send(&node, "device", "/db/query", json!("SELECT * FROM peeking")).await;
    assert_error(&result, "not authorized to use function: peek");
    for function in ["run", "vector_init", "vector_as_f32"] {
        let result = call(&node, "device", function, "SELECT length(uuid()) + changes()").await;
        assert_eq!(result["values"], json!([["36"]]), "{function}: {result}");
    }
}

#[tokio::test]
async fn nested_statement_cannot_join_an_unlisted_table() {
    let (_temp_dir, node) = start_node().await;
    for join in [
        "orders JOIN staff USING (salary)",
        "staff JOIN orders USING (salary)",
        "orders NATURAL JOIN staff",
        "orders NATURAL FULL JOIN staff NATURAL FULL JOIN orders AS other",
    ] {
        let sql = format!("SELECT count(*) FROM {join}");
        assert_error(&call(&node, "device", "run", &sql).await, "staff.salary is prohibited");
        assert_eq!(call(&node, "admin", "run", &sql).await["values"], json!([["1"]]));
    }
    let sql = "SELECT count(*) FROM orders NATURAL JOIN (SELECT 7 AS salary)";
    assert_eq!(call(&node, "device", "run", sql).await["values"], json!([["1"]]));
}

#[tokio::test]
async fn nested_statement_can_list_the_columns_of_a_listed_table() {
    let (_temp_dir, node) = start_node().await;
    let result = call(
        &node,
        "device",
        "vector_init",
        "SELECT name FROM pragma_table_info('orders')",
    )
    .await;
    assert_eq!(result["values"], json!([["salary"]]), "{result}");
    let result = call(
        &node,
        "device",
        "vector_init",
        "SELECT name FROM pragma_table_info('staff')",
    )
    .await;
    assert_error(&result, "not authorized");
    let result = send(&node, "device", "/db/query", json!("PRAGMA table_info(staff)")).await;
    assert_error(&result, "disallowed pragma");
}
