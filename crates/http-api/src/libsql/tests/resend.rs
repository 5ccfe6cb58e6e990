//! Tests the retry contract: sends the same request several times with one idempotency key.
//!
//! Each attempt is labeled `first`, `resend` or `resolve` (which only returns stored results), optionally followed by
//! its number. Sending `first` after `resend` simulates a node that was frozen and processes the original request late.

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
    let (attempt, number) = attempt.split_once(' ').unwrap_or((attempt, "0"));
    let headers = [
        ("idempotency-key", key),
        ("x-quorlite-attempt", attempt),
        ("x-quorlite-attempt-number", number),
    ];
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

/// Returns a pipeline with one request for each statement of `script`.
fn make_pipeline(script: &str) -> Value {
    json!({ "requests": script.split("; ").map(execute).collect::<Vec<_>>() })
}

fn make_batch(steps: &[Value]) -> Value {
    json!({ "requests": [{ "type": "batch", "batch": { "steps": steps } }] })
}

fn if_ok(sql: &str, step: usize) -> Value {
    batch_step(sql, json!({ "type": "ok", "step": step }))
}

/// Returns the error code of each result, or `ok`.
fn result_codes(response: &Value) -> Vec<&str> {
    let results = response["results"].as_array().unwrap().iter();
    results
        .map(|result| result["error"]["code"].as_str().unwrap_or("ok"))
        .collect()
}

fn last_log_index(server: &TestServer) -> u64 {
    server.service().node().status().committed
}

fn assert_undeterminable((status, response): (u16, Value)) {
    assert_eq!(
        (status, response["code"].as_str()),
        (422, Some("TRANSACTION_UNKNOWN")),
        "{response}"
    );
}

#[tokio::test]
async fn every_attempt_returns_the_same_results_and_writes_once() {
    let server = start_server().await;
    let insert = "INSERT INTO t VALUES(1)";
    let returning = make_pipeline("SELECT 1; INSERT INTO t VALUES(1) RETURNING rowid, random()");
    let atomic = make_transaction_batch("PRAGMA foreign_keys=off", &[insert, insert], "PRAGMA foreign_keys=on");
    let stored = json!({ "requests": [
        { "type": "store_sql", "sql_id": 1, "sql": insert },
        { "type": "execute", "stmt": { "sql_id": 1 } },
    ]});
    let batch = json!({ "batch": { "steps": [batch_step("SELECT 1", Value::Null), if_ok(insert, 0)] } });
    let requests = [
        ("/v2/pipeline", returning, 1),
        ("/v2/pipeline", json!({ "requests": atomic }), 2),
        ("/v3/pipeline", stored, 1),
        ("/v3/cursor", batch.clone(), 1),
        ("/v1/batch", batch, 1),
        ("/v1/execute", json!({ "stmt": { "sql": insert } }), 1),
        ("/", json!({ "statements": [insert, insert] }), 2),
        ("/db/execute", json!([insert, insert]), 2),
    ];
    for (number, (path, body, rows)) in requests.into_iter().enumerate() {
        for attempts in [["first", "resend", "resend"], ["resend", "resend", "first"]] {
            let key = format!("{number}-{}", attempts[0]);
            let expected = send_attempt(&server, path, &key, attempts[0], &body).await;
            assert_eq!(expected.0, 200, "{path}: {}", expected.1);
            for attempt in &attempts[1..] {
                assert_eq!(
                    send_attempt(&server, path, &key, attempt, &body).await,
                    expected,
                    "{path}"
                );
            }
            assert_eq!(read_values(&server).await, vec!["1"; rows].join(","), "{path}");
            execute_sql(&server, "DELETE FROM t", json!([])).await;
        }
    }
}

#[tokio::test]
async fn reads_are_never_logged_and_a_transaction_costs_one_entry() {
    let server = start_server().await;
    for (script, entries) in [
        ("SELECT * FROM t; SELECT * FROM missing", 0),
        ("BEGIN; SELECT * FROM t; COMMIT", 0),
        ("BEGIN IMMEDIATE; INSERT INTO t VALUES(1); ROLLBACK", 0),
        ("SELECT 1; INSERT INTO t VALUES(1)", 1),
        ("BEGIN; INSERT INTO t VALUES(1); INSERT INTO t VALUES(1); COMMIT", 1),
    ] {
        for attempt in ["first", "resend"] {
            let before = last_log_index(&server);
            let key = format!("{attempt}-{}", script.len());
            assert_eq!(
                send_pipeline(&server, &key, attempt, &make_pipeline(script)).await.0,
                200
            );
            assert_eq!(last_log_index(&server) - before, entries, "{attempt}: {script}");
        }
    }
    let before = last_log_index(&server);
    for attempt in ["first", "resend", "resolve"] {
        send_attempt(&server, "/db/request", "read", attempt, &json!(["SELECT 1"])).await;
    }
    let mut baton = Value::Null;
    for (key, sql) in [("a", "BEGIN"), ("b", "INSERT INTO t VALUES(1)"), ("c", "COMMIT")] {
        let body = json!({ "baton": baton, "requests": [execute(sql)] });
        baton = send_pipeline(&server, key, "resend", &body).await.1["baton"].clone();
    }
    assert_eq!(last_log_index(&server) - before, 1);
}

#[tokio::test]
async fn a_request_with_several_entries_runs_only_as_a_first_attempt() {
    let server = start_server().await;
    for (key, script) in [
        ("writes", "INSERT INTO t VALUES(1); INSERT INTO t VALUES(2)"),
        (
            "commit",
            "BEGIN; INSERT INTO t VALUES(1); COMMIT; INSERT INTO t VALUES(2)",
        ),
    ] {
        let body = make_pipeline(script);
        let before = last_log_index(&server);
        for attempt in ["resend", "resolve"] {
            assert_undeterminable(send_pipeline(&server, key, attempt, &body).await);
        }
        assert_eq!(last_log_index(&server), before);
        assert_eq!(send_pipeline(&server, key, "first", &body).await.0, 200);
        // A resend that the client has not marked must not write again either.
        for attempt in ["resend", "first"] {
            assert_undeterminable(send_pipeline(&server, key, attempt, &body).await);
        }
    }
    assert_eq!(read_values(&server).await, "1,2,1,2");
}

#[tokio::test]
async fn keys_are_separate_for_each_user() {
    let users = r#"[{"username": "a", "password": "p", "perms": ["query", "execute"]},
                    {"username": "b", "password": "p", "perms": ["query", "execute"]}]"#;
    let mut server = TestServer::with_users(users);
    server.open_store().await.bootstrap().await;
    let [a, b] = ["Basic YTpw", "Basic Yjpw"];
    let send = async |user: &str, key: &str, path: &str, body: &str| {
        let headers = [
            ("authorization", user),
            ("idempotency-key", key),
            ("x-quorlite-attempt", "resend"),
        ];
        let response = server.send(Method::POST, path, &headers, body).await;
        assert_eq!(response.status, 200, "{}", response.body);
        response.body
    };
    send(a, "create", "/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let pipeline = make_pipeline("INSERT INTO t VALUES(1)").to_string();
    for user in [a, b, a, b] {
        send(user, "native", "/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
        send(user, "libsql", "/v3/pipeline", &pipeline).await;
    }
    let count = send(a, "count", "/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert!(count.contains("[[4]]"), "{count}");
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
    let script = "BEGIN IMMEDIATE; INSERT INTO t VALUES(1); COMMIT";
    let body = json!({ "requests": [{ "type": "sequence", "sql": script }, { "type": "close" }] });
    for attempt in ["first", "resend", "resend", "resolve"] {
        let (status, response) = send_pipeline(&server, "a", attempt, &body).await;
        assert_eq!((status, result_types(&response)), (200, vec!["ok", "ok"]), "{response}");
    }
    assert_eq!(read_values(&server).await, "1");
    for attempt in ["resend", "first"] {
        send_pipeline(&server, "b", attempt, &body).await;
        assert_eq!(read_values(&server).await, "1,1");
    }
}

#[tokio::test]
async fn a_resend_does_not_report_the_results_of_a_transaction_that_did_not_commit() {
    let server = start_server().await;
    execute_sql(&server, "CREATE UNIQUE INDEX by_a ON t(a)", json!([])).await;
    // In the resend's own transaction, the first INSERT would return another value, and the second would fail.
    for (key, insert) in [
        ("random", "INSERT INTO t VALUES(random()) RETURNING a"),
        ("unique", "INSERT INTO t VALUES(1)"),
    ] {
        let body = make_pipeline(&format!("BEGIN; {insert}; COMMIT"));
        assert_eq!(
            result_codes(&send_pipeline(&server, key, "first", &body).await.1),
            ["ok"; 3]
        );
        let (_, resent) = send_pipeline(&server, key, "resend", &body).await;
        assert_eq!(result_codes(&resent), ["ok", "RESPONSE_TOO_LARGE", "ok"], "{key}");
    }
    assert_eq!(read_values(&server).await.as_str().unwrap().split(',').count(), 2);
    assert_eq!(server.service().transactions().open_count(), 0);
}

#[tokio::test]
async fn delayed_attempt_cannot_apply_a_write_reported_as_skipped() {
    let server = start_server().await;
    let guard = "SELECT * FROM later";
    let insert = "INSERT INTO t VALUES(1)";
    let write = [batch_step(guard, Value::Null), if_ok(insert, 0)];
    // Without a final ROLLBACK, these steps do not form an atomic batch.
    let commit = [
        batch_step("BEGIN CONCURRENT", Value::Null),
        if_ok(guard, 0),
        if_ok(insert, 1),
        if_ok("COMMIT", 2),
    ];
    for (key, steps) in [("write", &write[..]), ("commit", &commit)] {
        let body = make_batch(steps);
        let (_, response) = send_pipeline(&server, key, "resend", &body).await;
        let results = &response["results"][0]["response"]["result"]["step_results"];
        assert!(results.is_array() && results[steps.len() - 1].is_null(), "{response}");
        execute_sql(&server, "CREATE TABLE later(a)", json!([])).await;
        for attempt in ["first", "resend"] {
            send_pipeline(&server, key, attempt, &body).await;
        }
        assert_eq!(read_values(&server).await, "", "{key}");
        execute_sql(&server, "DROP TABLE later", json!([])).await;
    }
}

#[tokio::test]
async fn a_resend_does_not_report_an_applied_write_as_skipped() {
    let server = start_server().await;
    execute_sql(&server, "CREATE TABLE old(a)", json!([])).await;
    let guarded = [batch_step("SELECT * FROM old", Value::Null), if_ok("DROP TABLE old", 0)];
    let fallback = [
        batch_step("BEGIN", Value::Null),
        batch_step("INSERT INTO missing VALUES(1)", Value::Null),
        batch_step("INSERT INTO t VALUES(2)", json!({ "type": "error", "step": 1 })),
        batch_step("COMMIT", Value::Null),
    ];
    for (key, steps) in [("guarded", &guarded[..]), ("fallback", &fallback)] {
        assert_eq!(send_pipeline(&server, key, "first", &make_batch(steps)).await.0, 200);
        assert_undeterminable(send_pipeline(&server, key, "resend", &make_batch(steps)).await);
    }
    assert_eq!(read_values(&server).await, "2");
}

#[tokio::test]
async fn delayed_attempt_cannot_apply_a_write_that_timed_out_in_the_resend() {
    let server = start_server().await;
    let count = "INSERT INTO t WITH c(n) AS (VALUES(1) UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c";
    let (_, resent) = send_attempt(&server, "/db/execute?db_timeout=10ms", "a", "resend", &json!([count])).await;
    assert!(resent["results"][0]["error"].is_string(), "{resent}");
    // This statement would never end if it were executed.
    let (_, delayed) = send_attempt(&server, "/db/execute", "a", "first", &json!([count])).await;
    assert_eq!(delayed["code"], "write_discarded", "{delayed}");
}

#[tokio::test]
async fn writes_of_a_lost_transaction_do_not_commit_by_themselves() {
    let server = start_server().await;
    execute_sql(&server, "CREATE UNIQUE INDEX by_a ON t(a)", json!([])).await;
    let script = "BEGIN; INSERT OR ROLLBACK INTO t VALUES(1), (1); INSERT INTO t VALUES(2); SAVEPOINT s; \
                  INSERT INTO t VALUES(3); RELEASE s";
    let (_, response) = send_attempt(&server, "/v3/pipeline", "a", "first", &make_pipeline(script)).await;
    assert_eq!(result_codes(&response)[2..5], ["SQLITE_ABORT"; 3]);
    assert_eq!(read_values(&server).await, "");
}

#[tokio::test]
async fn a_resent_begin_aborts_earlier_attempts_but_not_later_ones() {
    let server = start_server().await;
    let body = make_pipeline("BEGIN IMMEDIATE; INSERT INTO t VALUES(1)");
    let mut batons = Vec::new();
    for attempt in ["first", "resend 1", "resend 3"] {
        let (_, response) = send_pipeline(&server, "a", attempt, &body).await;
        assert_eq!(result_codes(&response), ["ok", "ok"], "{attempt}");
        assert_eq!(server.service().transactions().open_count(), 1, "{attempt}");
        batons.push(response["baton"].clone());
    }
    for attempt in ["first", "resend 2"] {
        let (_, response) = send_pipeline(&server, "a", attempt, &body).await;
        assert_eq!(
            result_codes(&response),
            ["TRANSACTION_TIMEOUT", "SQLITE_ABORT"],
            "{attempt}"
        );
    }
    for (baton, expected) in batons.iter().zip(["error", "error", "ok"]) {
        let committed = post_pipeline(&server, baton, json!([execute("COMMIT")])).await;
        assert_eq!(result_types(&committed), [expected]);
    }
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
    assert_eq!(response["results"][0]["error"]["code"], "SQLITE_BUSY");
    assert_eq!(response["results"][0]["error"]["reason_code"], "TRANSACTION_LOST");
    // A loop that repeats a statement after SQLITE_BUSY must end.
    let describe = json!({ "type": "describe", "sql": "SELECT 1" });
    let requests = json!([execute("SELECT 1"), describe, execute("COMMIT"), execute("COMMIT")]);
    let later = post_pipeline(&server, &response["baton"], requests).await;
    assert_eq!(result_codes(&later), ["TRANSACTION_TIMEOUT"; 4]);
    for request in [execute("COMMIT"), describe] {
        let repeated = post_pipeline(&server, &baton, json!([request, request])).await;
        assert_eq!(result_codes(&repeated), ["SQLITE_BUSY", "TRANSACTION_TIMEOUT"]);
    }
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
    assert_eq!(send_pipeline(&server, "a", "first", &body).await.1, response);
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
    let (_, delayed) = send_pipeline(&server, "lost", "first", &body).await;
    assert_eq!(result_codes(&delayed), ["SQLITE_INTERRUPT"]);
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
async fn a_resend_that_cannot_reach_the_log_reports_an_unknown_outcome() {
    let server = TestServer::without_leader().await;
    let insert = "INSERT INTO t VALUES(1)";
    for (path, body, code) in [
        (
            "/v2/pipeline?timeout=100ms",
            make_pipeline(insert),
            "TRANSACTION_UNKNOWN",
        ),
        ("/db/execute?timeout=100ms", json!([insert]), "outcome_unknown"),
    ] {
        for attempt in ["resend", "resolve"] {
            let (status, response) = send_attempt(&server, path, "a", attempt, &body).await;
            assert_eq!(
                (status, response["code"].as_str()),
                (504, Some(code)),
                "{path} {attempt}"
            );
        }
    }
}

#[tokio::test]
async fn invalid_attempt_headers_are_rejected() {
    let server = TestServer::without_leader().await;
    for header in [("x-quorlite-attempt", "again"), ("x-quorlite-attempt-number", "-1")] {
        let response = server
            .send(Method::POST, "/v2/pipeline", &[("idempotency-key", "a"), header], "{}")
            .await;
        assert!(
            response.status == 400 && response.body.contains("X-Quorlite-Attempt"),
            "{}",
            response.body
        );
    }
}

#[tokio::test]
async fn resolve_attempt_for_a_write_requires_the_execute_permission() {
    let mut server = TestServer::with_users(r#"[{"username": "*", "perms": ["query"]}]"#);
    server.open_store().await;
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
        batch_step("SELECT 'failed'", json!({ "type": "error", "step": 2 })),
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
async fn a_resent_script_does_not_claim_success_for_statements_that_it_skipped() {
    let server = start_server().await;
    let script = json!({ "type": "sequence", "sql": "BEGIN; INSERT INTO t VALUES(1); INSERT INTO missing VALUES(2)" });
    let body = json!({ "requests": [script, execute("COMMIT")] });
    for (attempt, code) in [("first", "SQLITE_UNKNOWN"), ("resend", "RESPONSE_TOO_LARGE")] {
        let (_, response) = send_pipeline(&server, "a", attempt, &body).await;
        assert_eq!(result_codes(&response), [code, "ok"]);
    }
    assert_eq!(read_values(&server).await, "1");
}

/// Creates a table `child` whose rows need a row in `parent` by the time of COMMIT.
async fn create_deferred_foreign_key(server: &TestServer) {
    let child = "CREATE TABLE child(parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED)";
    for sql in ["CREATE TABLE parent(id INTEGER PRIMARY KEY)", child] {
        execute_sql(server, sql, json!([])).await;
    }
}

#[tokio::test]
async fn a_late_commit_does_not_commit_a_transaction_that_has_continued() {
    let server = start_server().await;
    create_deferred_foreign_key(&server).await;
    let send = async |key: &str, attempt: &str, previous: &Value, script: &str| {
        let mut body = make_pipeline(script);
        body["baton"] = previous["baton"].clone();
        send_pipeline(&server, key, attempt, &body).await.1
    };
    let script = "PRAGMA foreign_keys=on; BEGIN; INSERT INTO t VALUES(1); INSERT INTO child VALUES(1)";
    let begun = send("begin", "first", &Value::Null, script).await;
    let rejected = send("commit", "resend", &begun, "COMMIT").await;
    assert_eq!(result_types(&rejected), ["error"]);
    let repaired = send("repair", "first", &rejected, "INSERT INTO parent VALUES(1)").await;
    assert_eq!(
        result_types(&send("commit", "first", &begun, "COMMIT").await),
        ["error"]
    );
    assert_eq!(read_values(&server).await, "");
    let committed = send("finish", "first", &repaired, "INSERT INTO t VALUES(2); COMMIT").await;
    assert_eq!(result_types(&committed), ["ok", "ok"]);
    assert_eq!(read_values(&server).await, "1,2");
}

#[tokio::test]
async fn an_unmarked_resend_does_not_repeat_a_write_that_follows_a_rejected_commit() {
    let server = start_server().await;
    create_deferred_foreign_key(&server).await;
    let script =
        "PRAGMA foreign_keys=on; BEGIN; INSERT INTO child VALUES(1); COMMIT; ROLLBACK; INSERT INTO t VALUES(1)";
    let body = make_pipeline(script).to_string();
    for status in [200, 422] {
        let key = [("idempotency-key", "a")];
        let response = server.send(Method::POST, "/v2/pipeline", &key, &body).await;
        assert_eq!(response.status, status, "{}", response.body);
    }
    assert_eq!(read_values(&server).await, "1");
}

#[tokio::test]
async fn a_transaction_that_timed_out_is_not_reported_as_lost() {
    let server = start_server().await;
    let endless = "WITH c(n) AS (VALUES(1) UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c";
    let body = make_pipeline(&format!("PRAGMA db_timeout=10; BEGIN; {endless}"));
    let (_, response) = send_pipeline(&server, "a", "first", &body).await;
    assert_eq!(result_codes(&response), ["ok", "ok", "TRANSACTION_TIMEOUT"]);
    assert_eq!(response["results"][2]["error"].get("reason_code"), None);
}

#[tokio::test]
async fn a_stopping_node_finishes_open_transactions_and_rejects_new_ones() {
    let server = start_server().await;
    let open = post_pipeline(&server, &Value::Null, json!([execute("BEGIN")])).await;
    assert!(!server.service().transactions().drain(tokio::time::Instant::now()).await);

    let transaction = make_pipeline("SELECT 1; BEGIN; INSERT INTO t VALUES(9); COMMIT; INSERT INTO t VALUES(9)");
    assert_eq!(server.post("/v2/pipeline", &transaction.to_string()).await.status, 503);
    assert_eq!(server.post("/db/transaction", "").await.status, 503);
    let begin = make_pipeline("BEGIN");
    assert_eq!(send_pipeline(&server, "a", "first", &begin).await.0, 503);
    assert_eq!(send_pipeline(&server, "a", "resend", &begin).await.0, 504);
    // Status 503 would deny the first write. The write that was meant for the transaction must not commit by itself.
    let script = ["INSERT INTO t VALUES(1)", "BEGIN", "INSERT INTO t VALUES(9)"].map(execute);
    let response = post_pipeline(&server, &Value::Null, json!(script)).await;
    assert_eq!(result_codes(&response), ["ok", "SQLITE_BUSY", "SQLITE_ABORT"]);

    let rest = ["INSERT INTO t VALUES(2)", "COMMIT"].map(execute);
    let response = post_pipeline(&server, &open["baton"], json!(rest)).await;
    assert_eq!(result_codes(&response), ["ok", "ok"]);
    assert!(server.service().transactions().drain(tokio::time::Instant::now()).await);
    assert_eq!(read_values(&server).await, "1,2");
}

#[tokio::test]
async fn reads_accept_the_consistency_parameters() {
    let server = TestServer::without_leader().await;
    let pipeline = make_pipeline("SELECT 42").to_string();
    let batch = json!({ "batch": { "steps": [batch_step("SELECT 42", Value::Null)] } }).to_string();
    for (path, body) in [
        ("/v3/pipeline", &pipeline),
        ("/v3/cursor", &batch),
        ("/v1/batch", &batch),
    ] {
        for (parameters, expected) in [
            ("", "SQLITE_BUSY"),
            ("level=none", r#""value":"42""#),
            ("level=none&freshness=1ms", "stale read"),
        ] {
            let response = server.post(&format!("{path}?timeout=100ms&{parameters}"), body).await;
            assert!(
                response.body.contains(expected),
                "{path}?{parameters}: {}",
                response.body
            );
        }
    }
}
