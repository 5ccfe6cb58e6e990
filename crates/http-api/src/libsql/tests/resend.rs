//! Sends the same request several times with one idempotency key, as `quorlite proxy` does.
//!
//! Each attempt is labeled `first`, `resend` or `resolve` (which only returns stored results). Sending `first` after
//! `resend` simulates a node that was paused and processes the original request late.

use hyper::Method;
use serde_json::{Value, json};

use super::{batch_step, execute_sql, make_transaction_batch, post_pipeline};
use crate::tests::TestServer;

async fn start_server() -> TestServer {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    server
}

/// Returns the values in the table, separated by commas.
async fn read_values(server: &TestServer) -> Value {
    let result = execute_sql(server, "SELECT coalesce(group_concat(a), '') FROM t", json!([])).await;
    result["rows"][0][0]["value"].clone()
}

/// Sends one attempt of a request. Returns the status and the first line of the body.
async fn send_attempt(server: &TestServer, path: &str, key: &str, attempt: &str, body: &Value) -> (u16, Value) {
    let headers = [("x-quorlite-proxy-key", key), ("x-quorlite-attempt", attempt)];
    let response = server.send(Method::POST, path, &headers, &body.to_string()).await;
    let first_line = response.body.lines().next().unwrap();
    (response.status, serde_json::from_str(first_line).unwrap())
}

async fn send_pipeline(server: &TestServer, key: &str, attempt: &str, body: &Value) -> (u16, Value) {
    send_attempt(server, "/v2/pipeline", key, attempt, body).await
}

fn execute(sql: &str) -> Value {
    json!({ "type": "execute", "stmt": { "sql": sql } })
}

fn result_types(response: &Value) -> Vec<&str> {
    let results = response["results"].as_array().unwrap();
    results.iter().map(|result| result["type"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn every_attempt_returns_the_same_results_and_writes_once() {
    let server = start_server().await;
    let insert = "INSERT INTO t VALUES(1)";
    let pipeline = json!({ "requests": [
        execute("INSERT INTO t VALUES(1) RETURNING rowid, random()"),
        execute("INSERT INTO missing VALUES(0)"),
        { "type": "sequence", "sql": "INSERT INTO t VALUES(1); SELECT 1; INSERT INTO t VALUES(1)" },
        make_transaction_batch(insert, &[insert, insert], insert)[0],
    ]});
    let batch = json!({ "batch": { "steps": [batch_step(insert, Value::Null), batch_step(insert, Value::Null)] } });
    let requests = [
        ("/v2/pipeline", pipeline, 7),
        ("/v3/cursor", batch.clone(), 2),
        ("/v1/batch", batch, 2),
        ("/v1/execute", json!({ "stmt": { "sql": insert } }), 1),
        ("/", json!({ "statements": [insert, insert] }), 2),
    ];
    for (path, body, rows) in requests {
        let first = send_attempt(&server, path, path, "first", &body).await;
        assert_eq!(first.0, 200, "{path}: {}", first.1);
        for attempt in ["resend", "resend", "first"] {
            assert_eq!(send_attempt(&server, path, path, attempt, &body).await, first, "{path}");
        }
        assert_eq!(read_values(&server).await, vec!["1"; rows].join(","), "{path}");
        execute_sql(&server, "DELETE FROM t", json!([])).await;
    }
}

#[tokio::test]
async fn client_key_deduplicates_retries_and_rejects_a_different_request() {
    let server = start_server().await;
    for (value, status) in [(1, 200), (1, 200), (2, 422)] {
        let body = json!({ "requests": [execute(&format!("INSERT INTO t VALUES({value})"))] }).to_string();
        let headers = [("idempotency-key", "order-17")];
        let response = server.send(Method::POST, "/v2/pipeline", &headers, &body).await;
        assert_eq!(response.status, status, "{}", response.body);
    }
    assert_eq!(read_values(&server).await, "1");
}

#[tokio::test]
async fn a_transaction_within_one_request_commits_once() {
    let server = start_server().await;
    let script = "BEGIN IMMEDIATE; INSERT INTO t VALUES(1); COMMIT; INSERT INTO t VALUES(2)";
    let body = json!({ "requests": [{ "type": "sequence", "sql": script }, { "type": "close" }] });
    for attempt in ["first", "resend", "resend"] {
        let (status, response) = send_pipeline(&server, "a", attempt, &body).await;
        assert_eq!((status, result_types(&response)), (200, vec!["ok", "ok"]), "{response}");
    }
    assert_eq!(read_values(&server).await, "1,2");
    assert_eq!(send_pipeline(&server, "b", "resend", &body).await.0, 200);
    assert_eq!(send_pipeline(&server, "b", "first", &body).await.0, 422);
    assert_eq!(read_values(&server).await, "1,2,1,2");
}

#[tokio::test]
async fn delayed_attempt_cannot_apply_a_write_reported_as_skipped() {
    let server = start_server().await;
    // A read inside a transaction is not logged, so the attempts can take different branches.
    let steps = [
        batch_step("BEGIN", Value::Null),
        batch_step("SELECT * FROM later", Value::Null),
        batch_step("ROLLBACK", Value::Null),
        batch_step("INSERT INTO t VALUES(1)", json!({ "type": "ok", "step": 1 })),
    ];
    let body = json!({ "requests": [{ "type": "batch", "batch": { "steps": steps } }] });
    let (_, response) = send_pipeline(&server, "a", "resend", &body).await;
    let results = &response["results"][0]["response"]["result"]["step_results"];
    assert!(results[2].is_object() && results[3].is_null(), "{response}");
    execute_sql(&server, "CREATE TABLE later(a)", json!([])).await;
    for attempt in ["first", "resend"] {
        assert_eq!(send_pipeline(&server, "a", attempt, &body).await.0, 422);
    }
    assert_eq!(read_values(&server).await, "");
    // In the opposite order, the resend must not report that the write was skipped.
    assert_eq!(send_pipeline(&server, "b", "first", &body).await.0, 200);
    execute_sql(&server, "DROP TABLE later", json!([])).await;
    let (status, response) = send_pipeline(&server, "b", "resend", &body).await;
    assert_eq!((status, &response["code"]), (422, &json!("TRANSACTION_UNKNOWN")));
    assert_eq!(read_values(&server).await, "1");
}

#[tokio::test]
async fn resent_statement_aborts_an_open_transaction() {
    let server = start_server().await;
    let baton = post_pipeline(&server, &Value::Null, json!([execute("BEGIN")])).await["baton"].clone();
    let body = json!({ "baton": baton, "requests": [execute("INSERT INTO t VALUES(1)")] });
    assert_eq!(
        result_types(&send_pipeline(&server, "a", "first", &body).await.1),
        ["ok"]
    );
    let (_, response) = send_pipeline(&server, "a", "resend", &body).await;
    assert_eq!(response["results"][0]["error"]["code"], "TRANSACTION_TIMEOUT");
    let committed = post_pipeline(&server, &response["baton"], json!([execute("COMMIT")])).await;
    assert_eq!(committed["results"][0]["error"]["code"], "TRANSACTION_TIMEOUT");
    assert_eq!(read_values(&server).await, "");
}

#[tokio::test]
async fn a_resent_commit_reports_its_true_outcome() {
    let server = start_server().await;
    let baton = post_pipeline(&server, &Value::Null, json!([execute("BEGIN")])).await["baton"].clone();
    let requests = ["INSERT INTO t VALUES(1)", "INSERT INTO t VALUES(2)", "COMMIT"].map(execute);
    let body = json!({ "baton": baton, "requests": requests });
    assert_eq!(
        result_types(&send_pipeline(&server, "a", "first", &body).await.1),
        ["ok"; 3]
    );
    let (_, response) = send_pipeline(&server, "a", "resend", &body).await;
    assert_eq!(result_types(&response), ["error", "error", "ok"]);
    assert_eq!(response["results"][1]["error"]["code"], "RESPONSE_TOO_LARGE");
    assert_eq!(send_pipeline(&server, "a", "first", &body).await.0, 422);
    assert_eq!(read_values(&server).await, "1,2");
}

#[tokio::test]
async fn resolve_attempt_returns_only_stored_results() {
    let server = start_server().await;
    let body = json!({ "requests": [execute("INSERT INTO t VALUES(1)")] });
    let first = send_pipeline(&server, "applied", "first", &body).await;
    assert_eq!(send_pipeline(&server, "applied", "resolve", &body).await, first);
    let query = json!({ "requests": [execute("SELECT 1")] });
    for (key, body) in [("lost", &body), ("lost", &body), ("read", &query)] {
        let (_, response) = send_pipeline(&server, key, "resolve", body).await;
        assert_eq!(
            response["results"][0]["error"]["code"], "SQLITE_INTERRUPT",
            "{response}"
        );
    }
    assert_eq!(send_pipeline(&server, "lost", "first", &body).await.0, 422);
    assert_eq!(read_values(&server).await, "1");
}

#[tokio::test]
async fn a_temporary_failure_stops_the_whole_request() {
    let server = TestServer::without_leader().await;
    for sql in ["SELECT 1", "INSERT INTO t VALUES(1)"] {
        let body = json!({ "requests": [execute(sql), { "type": "close" }] });
        let (status, response) = send_attempt(&server, "/v2/pipeline?timeout=100ms", "a", "first", &body).await;
        assert_eq!((status, &response["code"]), (503, &json!("SQLITE_BUSY")), "{sql}");
    }
}

#[tokio::test]
async fn resolve_attempt_for_a_write_requires_the_execute_permission() {
    let server = TestServer::with_users(r#"[{"username": "*", "perms": ["query"]}]"#);
    let body = json!({ "requests": [execute("INSERT INTO t VALUES(1)")] });
    let (_, response) = send_pipeline(&server, "a", "resolve", &body).await;
    assert_eq!(response["results"][0]["error"]["code"], "SQLITE_AUTH", "{response}");
}

#[tokio::test]
async fn a_resent_batch_does_not_take_the_failure_branch_of_a_committed_transaction() {
    let server = start_server().await;
    let steps = [
        batch_step("BEGIN", Value::Null),
        batch_step("INSERT INTO t VALUES(1)", json!({ "type": "ok", "step": 0 })),
        batch_step("COMMIT", json!({ "type": "ok", "step": 1 })),
        batch_step("INSERT INTO t VALUES('failed')", json!({ "type": "error", "step": 2 })),
    ];
    let body = json!({ "requests": [{ "type": "batch", "batch": { "steps": steps } }] });
    for attempt in ["first", "resend"] {
        let (_, response) = send_pipeline(&server, "a", attempt, &body).await;
        let results = &response["results"][0]["response"]["result"]["step_results"];
        assert!(results[2].is_object() && results[3].is_null(), "{response}");
    }
    assert_eq!(read_values(&server).await, "1");
}

#[tokio::test]
async fn a_resent_batch_reports_its_true_outcome_if_its_results_were_too_large_to_store() {
    let server = start_server().await;
    let large = "INSERT INTO t VALUES(7) RETURNING zeroblob(20000)";
    for (key, last, values) in [("failed", "SELECT * FROM missing", ""), ("committed", "SELECT 1", "7")] {
        let batch = make_transaction_batch("SELECT 1", &[large, last], "SELECT last_insert_rowid()");
        let body = json!({ "requests": batch });
        let (_, first) = send_pipeline(&server, key, "first", &body).await;
        let (_, resent) = send_pipeline(&server, key, "resend", &body).await;
        let [first, resent] = [&first, &resent].map(|response| &response["results"][0]["response"]["result"]);
        assert_eq!(resent["step_errors"][2]["code"], "RESPONSE_TOO_LARGE", "{resent}");
        assert_eq!(resent["step_results"][4].is_object(), key == "committed", "{resent}");
        // COMMIT, ROLLBACK and the final query.
        for step in 4..=6 {
            assert_eq!(resent["step_results"][step], first["step_results"][step], "{resent}");
        }
        if key == "failed" {
            assert_eq!(resent["step_errors"][3], first["step_errors"][3]);
        }
        assert_eq!(read_values(&server).await, values);
    }
}

#[tokio::test]
async fn resolving_a_partly_applied_request_reports_the_outcome_of_each_statement() {
    let server = start_server().await;
    // Step 2 fails only when the request is resolved. The first attempt therefore ends early, as if its node had failed.
    let if_resolving = |sql| batch_step(sql, json!({ "type": "error", "step": 2 }));
    let steps = [
        batch_step("INSERT INTO t VALUES(1)", Value::Null),
        batch_step("BEGIN READONLY", Value::Null),
        batch_step("SELECT 1", Value::Null),
        batch_step("ROLLBACK", Value::Null),
        if_resolving("INSERT INTO t VALUES(2)"),
        if_resolving("BEGIN"),
        if_resolving("INSERT INTO t VALUES(3)"),
        if_resolving("COMMIT"),
    ];
    let body = json!({ "requests": [{ "type": "batch", "batch": { "steps": steps } }] });
    assert_eq!(send_pipeline(&server, "a", "first", &body).await.0, 200);
    for _ in 0..2 {
        let (_, response) = send_pipeline(&server, "a", "resolve", &body).await;
        let result = &response["results"][0]["response"]["result"];
        assert_eq!(result["step_results"][0]["affected_row_count"], 1, "{response}");
        let codes = [4, 6, 7].map(|step| result["step_errors"][step]["code"].as_str().unwrap());
        assert_eq!(
            codes,
            ["SQLITE_INTERRUPT", "TRANSACTION_TIMEOUT", "TRANSACTION_TIMEOUT"]
        );
    }
    assert_eq!(read_values(&server).await, "1");
}

#[tokio::test]
async fn a_read_that_guards_a_write_has_the_same_result_in_every_attempt() {
    let server = start_server().await;
    let script = ["SELECT count(*) FROM old", "DROP TABLE old", "INSERT INTO t VALUES(1)"];
    let steps = [
        batch_step(script[0], Value::Null),
        batch_step(script[1], json!({ "type": "ok", "step": 0 })),
        batch_step(script[2], json!({ "type": "ok", "step": 1 })),
    ];
    for (key, request) in [
        ("batch", json!({ "type": "batch", "batch": { "steps": steps } })),
        ("sequence", json!({ "type": "sequence", "sql": script.join(";") })),
    ] {
        execute_sql(&server, "CREATE TABLE old(a)", json!([])).await;
        let body = json!({ "requests": [request] });
        let first = send_pipeline(&server, key, "first", &body).await;
        for attempt in ["resend", "resolve"] {
            assert_eq!(send_pipeline(&server, key, attempt, &body).await, first, "{key}");
        }
    }
    assert_eq!(read_values(&server).await, "1,1");
}

#[tokio::test]
async fn a_write_after_a_rollback_is_resent() {
    let server = start_server().await;
    let script = "BEGIN; INSERT INTO t VALUES(0); ROLLBACK; BEGIN; ROLLBACK; INSERT INTO t VALUES(1); BEGIN";
    let body = json!({ "requests": [{ "type": "sequence", "sql": script }] });
    let mut baton = Value::Null;
    for attempt in ["first", "resend", "resend"] {
        let (status, response) = send_pipeline(&server, "a", attempt, &body).await;
        assert_eq!(status, 200, "{response}");
        assert_eq!(result_types(&response), ["ok"], "{response}");
        baton = response["baton"].clone();
    }
    post_pipeline(
        &server,
        &baton,
        json!(["INSERT INTO t VALUES(2)", "COMMIT"].map(execute)),
    )
    .await;
    assert_eq!(read_values(&server).await, "1,2");
}

#[tokio::test]
async fn a_resend_cannot_commit_a_transaction_that_an_earlier_attempt_rolled_back() {
    let server = start_server().await;
    let steps = [
        batch_step("BEGIN", Value::Null),
        batch_step("INSERT INTO later VALUES(1)", Value::Null),
        batch_step("COMMIT", json!({ "type": "ok", "step": 1 })),
        batch_step(
            "ROLLBACK",
            json!({ "type": "not", "cond": { "type": "ok", "step": 2 } }),
        ),
        batch_step("CREATE TABLE later(a)", json!({ "type": "ok", "step": 3 })),
    ];
    let body = json!({ "requests": [{ "type": "batch", "batch": { "steps": steps } }] });
    for attempt in ["first", "resend"] {
        let (_, response) = send_pipeline(&server, "a", attempt, &body).await;
        let results = &response["results"][0]["response"]["result"]["step_results"];
        assert!(results[2].is_null() && results[4].is_object(), "{response}");
    }
    let rows = execute_sql(&server, "SELECT * FROM later", json!([])).await;
    assert_eq!(rows["rows"], json!([]));
}

#[tokio::test]
async fn a_resend_writes_nothing_if_a_statement_of_the_committed_transaction_failed() {
    let server = start_server().await;
    let rejected_commit = "BEGIN; CREATE TEMP TABLE c(a); COMMIT; INSERT INTO t VALUES(1); DROP TABLE c; COMMIT";
    let steps = [
        batch_step("BEGIN", Value::Null),
        batch_step("INSERT INTO missing VALUES(1)", Value::Null),
        batch_step("INSERT INTO t VALUES(2)", Value::Null),
        batch_step("COMMIT", Value::Null),
        batch_step("DELETE FROM t", json!({ "type": "ok", "step": 1 })),
    ];
    for (key, requests) in [
        ("commit", rejected_commit.split("; ").map(execute).collect()),
        ("insert", vec![json!({ "type": "batch", "batch": { "steps": steps } })]),
    ] {
        let body = json!({ "requests": requests });
        assert_eq!(send_pipeline(&server, key, "first", &body).await.0, 200);
        let (status, response) = send_pipeline(&server, key, "resend", &body).await;
        assert_eq!((status, &response["code"]), (422, &json!("TRANSACTION_UNKNOWN")));
    }
    assert_eq!(read_values(&server).await, "1,2");
}

#[tokio::test]
async fn a_read_that_guards_a_write_may_use_what_only_readers_support() {
    let server = start_server().await;
    let script = "PRAGMA integrity_check; SELECT count(*) FROM dbstat; PRAGMA page_count; INSERT INTO t VALUES(1)";
    let body = json!({ "requests": [{ "type": "sequence", "sql": script }] });
    for attempt in ["first", "resend"] {
        let (_, response) = send_pipeline(&server, "a", attempt, &body).await;
        assert_eq!(result_types(&response), ["ok"], "{response}");
    }
    assert_eq!(read_values(&server).await, "1");
}
