//! Tests transactions that end without a ROLLBACK statement, which drivers may not notice.

use serde_json::{Value, json};

use super::{execute_on_one_stream, execute_sql, make_execute_request, make_transaction_batch, post_pipeline};
use crate::tests::TestServer;

/// Begins a transaction, and makes a trigger roll it back.
const ROLLED_BACK: [&str; 3] = ["BEGIN", "INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(-1)"];

async fn start_server() -> TestServer {
    let server = TestServer::start_leader().await;
    let trigger = "CREATE TRIGGER r BEFORE INSERT ON t WHEN new.a < 0 BEGIN SELECT RAISE(ROLLBACK, 'negative'); END";
    execute_on_one_stream(&server, &["CREATE TABLE t(a)", trigger]).await;
    server
}

/// Runs each statement in its own request to `path`. Returns the error codes, and the last baton.
async fn run_one_by_one(server: &TestServer, path: &str, statements: &[&str]) -> (Vec<String>, Value) {
    let mut codes = Vec::new();
    let mut baton = Value::Null;
    for sql in statements {
        let body = json!({ "baton": baton, "requests": [make_execute_request(sql)] });
        let response: Value = serde_json::from_str(&server.post(path, &body.to_string()).await.body).unwrap();
        let code = response["results"][0]["error"]["code"].as_str();
        codes.push(code.unwrap_or("ok").to_owned());
        baton = response["baton"].clone();
    }
    (codes, baton)
}

/// Returns the values in the table, separated by commas, and empties the table.
async fn take_values(server: &TestServer) -> Value {
    let result = execute_sql(server, "SELECT coalesce(group_concat(a), '') FROM t", json!([])).await;
    execute_sql(server, "DELETE FROM t", json!([])).await;
    result["rows"][0][0]["value"].clone()
}

#[tokio::test]
async fn version_2_rejects_writes_after_an_implicit_rollback() {
    let server = start_server().await;
    let rest = [
        ("INSERT INTO t VALUES(2)", "SQLITE_ABORT"),
        ("SELECT count(*) FROM t", "ok"),
        ("ROLLBACK TO outer_savepoint", "SQLITE_UNKNOWN"),
        ("SAVEPOINT nested", "SQLITE_ABORT"),
        ("INSERT INTO t VALUES(3)", "SQLITE_ABORT"),
        ("RELEASE nested", "SQLITE_UNKNOWN"),
        ("DROP TABLE t", "SQLITE_ABORT"),
    ];
    for (end, end_codes) in [
        (&["ROLLBACK"][..], &["ok"][..]),
        (&["COMMIT"], &["SQLITE_UNKNOWN"]),
        (&["BEGIN", "COMMIT"], &["ok", "ok"]),
    ] {
        let statements = [
            &ROLLED_BACK[..],
            &rest.map(|step| step.0),
            end,
            &["INSERT INTO t VALUES(4)"],
        ]
        .concat();
        let (codes, _) = run_one_by_one(&server, "/v2/pipeline", &statements).await;
        let expected = [&["SQLITE_CONSTRAINT"][..], &rest.map(|step| step.1), end_codes, &["ok"]].concat();
        assert_eq!(codes[2..], expected, "{end:?}");
        assert_eq!(take_values(&server).await, "4", "{end:?}");
    }
}

#[tokio::test]
async fn a_batch_with_its_own_transaction_runs_after_an_implicit_rollback() {
    let server = start_server().await;
    let (_, baton) = run_one_by_one(&server, "/v2/pipeline", &ROLLED_BACK).await;
    let [before, inside, after] = [2, 3, 4].map(|value| format!("INSERT INTO t VALUES({value})"));
    post_pipeline(&server, &baton, make_transaction_batch(&before, &[&inside], &after)).await;
    assert_eq!(take_values(&server).await, "3,4");
}

#[tokio::test]
async fn version_3_continues_in_autocommit_mode_after_an_implicit_rollback() {
    let server = start_server().await;
    let statements = [&ROLLED_BACK[..], &["INSERT INTO t VALUES(2)"]].concat();
    let (codes, _) = run_one_by_one(&server, "/v3/pipeline", &statements).await;
    assert_eq!(codes[2..], ["SQLITE_CONSTRAINT", "ok"]);
    assert_eq!(take_values(&server).await, "2");
}

#[tokio::test]
async fn autocommit_is_reported_if_the_stream_is_closed_next() {
    let server = start_server().await;
    let mut requests = vec![make_execute_request("SAVEPOINT s"), json!({ "type": "get_autocommit" })];
    for is_autocommit in [false, true] {
        let response = post_pipeline(&server, &Value::Null, json!(requests)).await;
        assert_eq!(response["results"][0]["type"], "ok", "{response}");
        assert_eq!(response["results"][1]["response"]["is_autocommit"], is_autocommit);
        requests.push(json!({ "type": "close" }));
    }
}
