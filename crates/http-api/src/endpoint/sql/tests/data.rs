//! Tests writes and reads through the HTTP API.

use hyper::Method;

use crate::tests::TestServer;

const OK: u16 = 200;

/// Returns a query that counts from 1 to `row_count`.
fn counting_query(row_count: u32) -> String {
    format!("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM c WHERE n<{row_count}) SELECT n FROM c")
}

async fn start_server_with_table() -> TestServer {
    let server = TestServer::start_leader().await;
    let created = server
        .post("/db/execute", r#"["CREATE TABLE t(a INTEGER PRIMARY KEY)"]"#)
        .await;
    assert_eq!((created.status, created.body.as_str()), (OK, r#"{"results":[{}]}"#));
    server
}

async fn count_rows(server: &TestServer) -> String {
    let counted = server.get("/db/query?q=SELECT+count(*)+FROM+t").await.body;
    let (_, values) = counted.split_once("\"values\":").unwrap();
    values.trim_matches(['[', ']', '}', '{']).to_owned()
}

#[tokio::test]
async fn write_on_the_leader_returns_its_result_and_index() {
    let server = start_server_with_table().await;
    let response = server
        .post("/db/execute?raft_index", "[[\"INSERT INTO t VALUES(?)\", 7]]")
        .await;
    let index = response.header("x-quorlite-index").unwrap();
    assert_eq!(
        response.body,
        format!(r#"{{"results":[{{"last_insert_id":7,"rows_affected":1}}],"raft_index":{index}}}"#)
    );
    assert_eq!(response.header("content-type"), Some("application/json; charset=utf-8"));
    assert_eq!(response.header("x-rqlite-served-by"), Some("here:4001"));
}

#[tokio::test]
async fn atomic_and_transaction_parameters_override_the_default_atomicity() {
    for (by_default, target, is_atomic) in [
        (true, "/db/execute", true),
        (true, "/db/execute?atomic=false", false),
        (true, "/db/execute?atomic=false&transaction", true),
        (false, "/db/execute", false),
        (false, "/db/execute?atomic", true),
        (false, "/db/execute?transaction=", true),
        (false, "/db/request?transaction", true),
        (false, "/db/request", false),
    ] {
        let server = TestServer::start_leader_with(|api, _| api.atomic_requests = by_default).await;
        server
            .post("/db/execute", r#"["CREATE TABLE t(a INTEGER PRIMARY KEY)"]"#)
            .await;
        server
            .post(target, r#"["INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(1)"]"#)
            .await;
        let remaining = if is_atomic { "0" } else { "1" };
        assert_eq!(count_rows(&server).await, remaining, "{by_default} {target}");
    }
}

#[tokio::test]
async fn single_statement_keeps_rows_after_fail_only_in_autocommit_mode() {
    let server = start_server_with_table().await;
    let schema = r#"["CREATE VIEW v AS SELECT a FROM t",
        "CREATE TRIGGER stop INSTEAD OF INSERT ON v BEGIN INSERT INTO t VALUES(1); SELECT RAISE(FAIL, 'no'); END"]"#;
    server.post("/db/execute", schema).await;
    let duplicate = "UNIQUE constraint failed: t.a";
    for (target, remaining) in [
        ("/db/execute?transaction", "0"),
        ("/db/execute?atomic", "0"),
        ("/db/request?transaction", "0"),
        ("/db/execute", "1"),
        ("/db/execute?atomic=false", "1"),
    ] {
        for (sql, error) in [
            ("INSERT OR FAIL INTO t VALUES(1), (1)", duplicate),
            (
                "WITH c AS (VALUES(1), (1)) INSERT OR FAIL INTO t SELECT * FROM c",
                duplicate,
            ),
            ("; INSERT OR FAIL INTO t VALUES(1), (1);", duplicate),
            ("INSERT INTO v VALUES(1)", "no"),
        ] {
            let response = server.post(target, &format!(r#"["{sql}"]"#)).await;
            assert!(
                response
                    .body
                    .starts_with(&format!(r#"{{"results":[{{"error":"{error}","#)),
                "{}",
                response.body
            );
            assert_eq!(count_rows(&server).await, remaining, "{target} {sql}");
            server.post("/db/execute", r#"["DELETE FROM t"]"#).await;
        }
    }
}

#[tokio::test]
async fn retry_with_same_idempotency_key_returns_stored_response() {
    let server = start_server_with_table().await;
    let insert = async |key: &str, body: &str| {
        let headers = [("Idempotency-Key", key)];
        server.send(Method::POST, "/db/execute", &headers, body).await
    };
    let body = r#"["INSERT INTO t DEFAULT VALUES"]"#;
    let first = insert("k", body).await;
    assert_eq!(insert("k", body).await.body, first.body);
    assert_eq!(count_rows(&server).await, "1");
    let reused = insert("k", r#"["DELETE FROM t"]"#).await;
    assert_eq!(reused.status, 422);
    assert!(reused.body.ends_with(r#""code":"key_reused"}"#), "{}", reused.body);
    for key in ["", "k".repeat(256).as_str()] {
        assert_eq!(insert(key, body).await.status, 400, "{key}");
    }
}

#[tokio::test]
async fn disallowed_pragmas_are_rejected_even_without_a_leader() {
    let server = TestServer::without_leader().await;
    for target in ["/db/execute", "/db/query", "/db/request", "/db/query?associative"] {
        let response = server
            .post(target, "[\"SELECT 1\", \" pragma journal_mode = off\"]")
            .await;
        assert_eq!(response.status, OK);
        assert_eq!(response.body, r#"{"results":[],"error":"disallowed pragma"}"#);
    }
}

#[tokio::test]
async fn requests_report_a_missing_leader() {
    let server = TestServer::without_leader().await;
    for (target, status) in [
        ("/db/execute", 503),
        ("/db/execute?redirect", 500),
        ("/db/query", 503),
        ("/db/query?level=strong&redirect", 500),
        ("/db/request", 503),
        ("/db/query?level=none", OK),
    ] {
        let response = server.post(target, "[\"SELECT 1\"]").await;
        assert_eq!(response.status, status, "{target}");
        if status != OK {
            assert_eq!(response.body, "leader not found\n");
            assert_eq!(response.header("retry-after"), (status == 503).then_some("1"));
        }
    }
}

#[tokio::test]
async fn requests_fail_until_the_store_is_open() {
    let server = TestServer::with_unopened_store();
    for target in ["/db/execute", "/db/query", "/db/request"] {
        let response = server.post(target, "[\"SELECT 1\"]").await;
        assert_eq!(
            (response.status, response.body.as_str(), response.header("retry-after")),
            (503, "store not open\n", Some("1"))
        );
    }
}

#[tokio::test]
async fn large_results_are_streamed_and_small_results_are_buffered() {
    let server = TestServer::start_leader().await;
    let body = format!("[\"{}\", \"\", \"SELECT * FROM nowhere\"]", counting_query(2));
    let response = server.post("/db/query", &body).await;
    assert_eq!(
        response.body,
        r#"{"results":[{"columns":["n"],"types":["integer"],"values":[[1],[2]]},{"error":"no such table: nowhere","error_v2":{"message":"no such table: nowhere","sqlite":{"code":1,"extended_code":1}}}]}"#
    );
    assert_eq!(
        response.header("content-length"),
        Some(response.body.len().to_string().as_str())
    );

    let long = server
        .post("/db/query", &format!("[\"{}\"]", counting_query(100_000)))
        .await;
    assert_eq!(long.header("content-length"), None);
    let tree: serde_json::Value = serde_json::from_str(&long.body).unwrap();
    assert_eq!(tree["results"][0]["values"].as_array().unwrap().len(), 100_000);
}

#[tokio::test]
async fn read_error_follows_the_rows_already_sent() {
    let server = TestServer::start_leader().await;
    // `abs` overflows on the last row.
    let text = counting_query(100_000).replace(
        "SELECT n FROM",
        "SELECT abs(iif(n=100000, -9223372036854775807-1, n)) AS n FROM",
    );
    let response = server.post("/db/query", &format!("[\"{text}\"]")).await;
    assert_eq!(response.status, OK);
    let tree: serde_json::Value = serde_json::from_str(&response.body).unwrap();
    assert_eq!(tree["results"][0]["values"].as_array().unwrap().len(), 99_999);
    assert_eq!(tree["results"][0]["error"], "integer overflow");
}

#[tokio::test]
async fn client_disconnect_cancels_its_query() {
    let server = TestServer::start_leader().await;
    let endless = "WITH+RECURSIVE+c(n)+AS+(SELECT+1+UNION+ALL+SELECT+n%2B1+FROM+c)+SELECT+sum(n)+FROM+c";
    let client = server.start_get(&format!("/db/query?q={endless}")).await;
    server.wait_until(|service| service.reads().queries.count() == 1).await;
    drop(client);
    server.wait_until(|service| service.reads().queries.count() == 0).await;
}

#[tokio::test]
async fn plain_text_bodies_are_parsed_as_sql() {
    let server = TestServer::start_leader().await;
    let plain = &[("content-type", "text/plain; charset=utf-8")];
    let response = server.send(Method::POST, "/db/query", plain, "SELECT 7").await;
    assert!(response.body.contains(r#""values":[[7]]"#), "{}", response.body);
    for (method, target) in [
        (Method::POST, "/db/query"),
        (Method::POST, "/db/execute"),
        (Method::GET, "/db/query"),
    ] {
        let response = server.send(method, target, plain, "").await;
        assert_eq!((response.status, response.body.as_str()), (OK, r#"{"results":[]}"#));
    }
    let form = &[("content-type", "application/x-www-form-urlencoded")];
    let response = server.send(Method::POST, "/db/query", form, "[\"SELECT 7\"]").await;
    assert!(response.body.contains("[[7]]"), "{}", response.body);
    assert_eq!(
        server.get("/db/query?q=%ff").await.body,
        r#"{"results":[{"error":"string field contains invalid UTF-8","error_v2":{"message":"string field contains invalid UTF-8"}}],"error":"string field contains invalid UTF-8"}"#
    );
    assert_eq!(
        server.send(Method::POST, "/db/request", plain, "SELECT 7").await.status,
        400
    );
}

#[tokio::test]
async fn strong_read_reports_its_raft_index() {
    let server = TestServer::start_leader().await;
    let response = server.post("/db/query?level=strong&raft_index", "[\"SELECT 1\"]").await;
    assert!(response.body.contains(r#"]]}],"raft_index":"#), "{}", response.body);
}

#[tokio::test]
async fn mixed_requests_use_the_log_only_for_writes() {
    let server = start_server_with_table().await;
    let send = async |body: &str| {
        let response = server.post("/db/request", body).await;
        response.header("x-quorlite-index").unwrap().parse::<u64>().unwrap()
    };
    let uses_log = async |body: &str| {
        let index = send("[\"INSERT INTO t VALUES(0)\"]").await;
        send(body).await > index
    };
    assert!(!uses_log("[\"SELECT 1\"]").await);
    assert!(uses_log("[\"SELECT 1\", \"INSERT INTO t VALUES(1)\"]").await);
    assert!(uses_log("[\"WITH x AS (SELECT 2) INSERT INTO t SELECT * FROM x\"]").await);
    assert!(!uses_log("[\"WITH x AS (SELECT 2) SELECT * FROM x\"]").await);
}
