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

#[tokio::test]
async fn a_write_fails_if_its_pipeline_closes_the_stream_in_an_earlier_transaction() {
    let server = start_server().await;
    let (write, rejected) = ("INSERT INTO t VALUES(2)", "SQLITE_MISUSE");
    for (begin, statements, codes, values) in [
        ("BEGIN", &[write][..], &[rejected][..], ""),
        ("BEGIN", &["SELECT 1", "DROP TABLE t"], &["ok", rejected], ""),
        (
            "BEGIN",
            &["SAVEPOINT s", write, "RELEASE s"],
            &["ok", rejected, "ok"],
            "",
        ),
        ("BEGIN", &[write, "COMMIT"], &["ok"; 2], "1,2"),
        ("BEGIN", &[write, "ROLLBACK"], &["ok"; 2], ""),
        ("BEGIN", &[write, "COMMIT", "BEGIN", write], &["ok"; 4], "1,2"),
        ("SAVEPOINT s", &[write, "ROLLBACK TO s"], &[rejected, "ok"], ""),
        ("SAVEPOINT s", &[write, "RELEASE s"], &["ok"; 2], "1,2"),
        ("SELECT 1", &["BEGIN", write], &["ok"; 2], "1"),
    ] {
        let (_, baton) = run_one_by_one(&server, "/v3/pipeline", &[begin, "INSERT INTO t VALUES(1)"]).await;
        let mut requests: Vec<_> = statements.iter().map(|sql| make_execute_request(sql)).collect();
        requests.extend([json!({ "type": "get_autocommit" }), json!({ "type": "close" })]);
        let response = post_pipeline(&server, &baton, json!(requests)).await;
        for (index, expected) in codes.iter().enumerate() {
            let code = response["results"][index]["error"]["code"].as_str();
            assert_eq!(code.unwrap_or("ok"), *expected, "{statements:?}: {response}");
        }
        assert_eq!(take_values(&server).await, values, "{statements:?}");
    }
}

#[tokio::test]
async fn a_commit_in_stored_sql_allows_writes_before_the_stream_is_closed() {
    let server = start_server().await;
    let (_, baton) = run_one_by_one(&server, "/v3/pipeline", &["BEGIN"]).await;
    let requests = json!([
        { "type": "store_sql", "sql_id": 1, "sql": "INSERT INTO t VALUES(1); END" },
        { "type": "sequence", "sql_id": 1 },
        { "type": "close" },
    ]);
    post_pipeline(&server, &baton, requests).await;
    assert_eq!(take_values(&server).await, "1");
}
