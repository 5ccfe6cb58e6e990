//! Tests the extensions to the libSQL protocol that exist for drivers.

use hyper::Method;
use serde_json::{Value, json};
use service::{Error, FailureKind, TruncatedBody};
use store::error::{DiscardedWrite, TransactionError, TransactionLimit};

use super::{batch_step, execute_sql, make_execute_request, post_pipeline};
use crate::libsql::results::HranaError;
use crate::tests::{TestResponse, TestServer};

/// Runs `statements` on the stream of `baton`. Returns the next baton, and the result of the last statement.
async fn run_on_stream(server: &TestServer, baton: &Value, statements: &[&str]) -> (Value, Value) {
    let requests = statements.iter().map(|sql| make_execute_request(sql)).collect();
    let mut response = post_pipeline(server, baton, requests).await;
    (
        response["baton"].take(),
        response["results"][statements.len() - 1].take(),
    )
}

fn error_codes(result: &Value) -> [&Value; 2] {
    [&result["error"]["code"], &result["error"]["extended_code"]]
}

/// Returns a batch in which each statement runs only if the previous one has succeeded, as our drivers send it.
fn make_chained_batch(statements: &[&str]) -> Value {
    let condition = |step: usize| step.checked_sub(1).map(|step| json!({ "type": "ok", "step": step }));
    let steps = statements.iter().enumerate();
    let steps: Value = steps
        .map(|(step, sql)| batch_step(sql, json!(condition(step))))
        .collect();
    json!({ "type": "batch", "batch": { "steps": steps } })
}

fn reported_index(response: &TestResponse) -> Option<u64> {
    response.header("x-quorlite-index").map(|index| index.parse().unwrap())
}

#[tokio::test]
async fn plain_rows_preserve_every_value_and_its_storage_class() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let values = "9e999, -9e999, CAST(x'61ff' AS TEXT), 'é', NULL, 1, 1.0, -0.0, 9223372036854775807, \
        -9223372036854775808, x'', x'0001', '', CAST(x'61000a' AS TEXT), CAST(x'eda080' AS TEXT)";
    let plain = concat!(
        r#"[{"real":"Infinity"},{"real":"-Infinity"},{"text":"Yf8="},"é",null,1,1.0,-0.0,9223372036854775807,"#,
        r#"-9223372036854775808,{"blob":""},{"blob":"AAE="},"","a\u0000\n",{"text":"7aCA"}]"#
    );
    let standard = concat!(
        r#"[{"type":"float","value":null},{"type":"float","value":null},"#,
        r#"{"type":"text","value":"a\ufffd"},{"type":"text","value":"é"},{"type":"null"},"#
    );
    let read = format!("SELECT {values}");
    let write = format!("INSERT INTO t VALUES(1) RETURNING {values}");
    // Rows come from a reader, from the log, and from an interactive transaction.
    for statements in [&[&*read][..], &[&*write], &["BEGIN", &*read, "ROLLBACK"]] {
        let requests: Value = statements.iter().map(|sql| make_execute_request(sql)).collect();
        let steps: Value = statements.iter().map(|sql| batch_step(sql, Value::Null)).collect();
        let batch = json!({ "type": "batch", "batch": { "steps": steps } });
        for (path, body) in [
            ("/v2/pipeline", json!({ "requests": requests })),
            ("/v3/pipeline", json!({ "requests": [batch] })),
            ("/v3/cursor", batch.clone()),
        ] {
            for (query, expected) in [("?plain_rows", plain), ("", standard)] {
                let response = server.post(&format!("{path}{query}"), &body.to_string()).await.body;
                assert!(response.contains(expected), "{path}{query} {statements:?}: {response}");
            }
        }
    }
}

#[tokio::test]
async fn plain_rows_of_a_cursor_are_lines_with_exact_reals() {
    let server = TestServer::start_leader().await;
    // Every power of two, from the smallest subnormal number to the largest.
    let powers = "WITH RECURSIVE p(n, x) AS (VALUES (0, ?) UNION ALL SELECT n + 1, x * 2 FROM p WHERE n < 2097) \
        SELECT x FROM p";
    let statement = json!({ "sql": powers, "args": [{ "type": "float", "value": f64::from_bits(1) }] });
    let body = json!({ "batch": { "steps": [{ "stmt": statement }] } });
    let response = server.post("/v3/cursor?plain_rows", &body.to_string()).await.body;
    let rows = response
        .lines()
        .filter_map(|line| line.strip_prefix('[')?.strip_suffix(']'));
    let mut expected = f64::from_bits(1);
    for number in rows {
        assert!(number.contains(['.', 'e']), "{number} looks like an integer");
        assert_eq!(number.parse::<f64>().unwrap().to_bits(), expected.to_bits(), "{number}");
        expected *= 2.0;
    }
    assert!(expected.is_infinite(), "{response}");
}

#[tokio::test]
async fn responses_report_the_index_that_they_have_read_or_written() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let streamed = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 50000) SELECT i FROM n";
    for statements in [
        &["INSERT INTO t VALUES(1)"][..],
        &["SELECT * FROM t"],
        &[streamed],
        &["BEGIN", "SELECT * FROM t", "ROLLBACK"],
        &["BEGIN IMMEDIATE", "INSERT INTO t VALUES(2)", "COMMIT"],
    ] {
        let batch = make_chained_batch(statements);
        for (path, body) in [
            ("/v3/pipeline", json!({ "requests": [batch] })),
            ("/v3/cursor", batch.clone()),
        ] {
            let before = server.service().node().applied();
            let response = server.post(path, &body.to_string()).await;
            let writes = u64::from(statements.iter().any(|sql| sql.starts_with("INSERT")));
            let expected = before + writes..=server.service().node().applied();
            let index = reported_index(&response);
            assert!(
                index.is_some_and(|index| expected.contains(&index)),
                "{path} {statements:?}: {index:?}"
            );
        }
    }
}

#[tokio::test]
async fn a_statement_that_follows_begin_does_not_run_after_a_lock_timeout() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let (impatient, _) = run_on_stream(&server, &Value::Null, &["PRAGMA busy_timeout=1"]).await;
    let (holder, _) = run_on_stream(&server, &Value::Null, &["BEGIN IMMEDIATE"]).await;
    let (_, lone_begin) = run_on_stream(&server, &impatient, &["BEGIN IMMEDIATE"]).await;
    let batch = make_chained_batch(&["BEGIN IMMEDIATE", "INSERT INTO t VALUES(1)"]);
    let body = json!({ "baton": impatient, "requests": [batch, { "type": "get_autocommit" }] }).to_string();
    let send = async |key: &str, attempt: &str, number: &str| {
        let headers = [
            ("idempotency-key", key),
            ("x-quorlite-attempt", attempt),
            ("x-quorlite-attempt-number", number),
        ];
        let response = server.send(Method::POST, "/v3/pipeline", &headers, &body).await;
        assert_eq!(response.header("x-quorlite-next"), Some("done"), "{}", response.body);
        serde_json::from_str::<Value>(&response.body).unwrap()
    };
    for (attempt, number) in [("first", "0"), ("resend", "1")] {
        let response = send("blocked", attempt, number).await;
        let steps = &response["results"][0]["response"]["result"];
        assert_eq!(steps["step_results"], json!([null, null]), "{response}");
        assert_eq!(steps["step_errors"], json!([lone_begin["error"], null]));
        assert_eq!(response["results"][1]["response"]["is_autocommit"], true);
    }
    run_on_stream(&server, &holder, &["ROLLBACK"]).await;

    // The resend replaces the transaction of the first attempt, although it does not wait for the lock.
    send("lost", "first", "0").await;
    let resent = send("lost", "resend", "1").await;
    let (_, committed) = run_on_stream(&server, &resent["baton"], &["COMMIT"]).await;
    assert_eq!(committed["type"], "ok", "{resent} {committed}");
    let count = execute_sql(&server, "SELECT count(*) FROM t", json!([])).await;
    assert_eq!(count["rows"][0][0]["value"], "1");
}

#[tokio::test]
async fn extended_code_shows_whether_to_run_the_transaction_again() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let (baton, _) = run_on_stream(&server, &Value::Null, &["BEGIN", "SELECT * FROM t"]).await;
    execute_sql(&server, "INSERT INTO t VALUES(1)", json!([])).await;
    let (_, conflict) = run_on_stream(&server, &baton, &["INSERT INTO t VALUES(2)"]).await;
    assert_eq!(error_codes(&conflict), ["SQLITE_BUSY", "SQLITE_BUSY_SNAPSHOT"]);

    for (kind, codes) in [
        (
            FailureKind::TransactionAborted,
            ("TRANSACTION_TIMEOUT", Some("SQLITE_BUSY_SNAPSHOT")),
        ),
        (
            FailureKind::TransactionLost,
            ("SQLITE_BUSY", Some("SQLITE_BUSY_SNAPSHOT")),
        ),
        (FailureKind::Busy, ("SQLITE_BUSY", None)),
        (FailureKind::NoLeader, ("SQLITE_BUSY", None)),
        (FailureKind::Unknown, ("TRANSACTION_UNKNOWN", None)),
    ] {
        let error = HranaError::from(Error::from(kind));
        assert_eq!((error.code, error.extended_code), codes);
    }
}

#[test]
fn limits_keep_their_code_and_do_not_invite_a_retry() {
    let exceed = |limit| {
        store::Error::Transaction(TransactionError::ExceedsLimit {
            limit,
            reason: String::new(),
        })
    };
    for (error, code) in [
        (
            store::Error::Discarded(DiscardedWrite::OutOfDiskSpace(String::new())),
            "SQLITE_FULL",
        ),
        (store::Error::ApplyOutOfDiskSpace(String::new()), "SQLITE_FULL"),
        (store::Error::ApplyPaused(String::new()), "SQLITE_BUSY"),
        (exceed(TransactionLimit::DiskSpace), "SQLITE_FULL"),
        (exceed(TransactionLimit::Memory), "SQLITE_INTERRUPT"),
        (exceed(TransactionLimit::Size), "SQLITE_TOOBIG"),
    ] {
        let error = HranaError::from(Error::from(error));
        assert_eq!((error.code, error.extended_code, error.reason_code), (code, None, None));
    }
}

#[test]
fn only_a_lost_leader_invites_a_resend_of_a_truncated_result() {
    let reason_code = |error: TruncatedBody| HranaError::from(error).reason_code;
    assert_eq!(reason_code(TruncatedBody::leader_lost()), Some("LEADER_LOST"));
    assert_eq!(reason_code(TruncatedBody("result exceeds the limit".to_owned())), None);
}

#[tokio::test]
async fn busy_timeout_limits_every_wait_for_the_write_lock() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let (waiter, set) = run_on_stream(&server, &Value::Null, &["PRAGMA busy_timeout=20"]).await;
    let (_, read) = run_on_stream(&server, &waiter, &["PRAGMA busy_timeout"]).await;
    for result in [set, read] {
        assert_eq!(result["response"]["result"]["rows"][0][0]["value"], "20", "{result}");
    }
    let insert = "INSERT INTO t VALUES(1)";
    for statements in [
        &[insert][..],
        &["BEGIN IMMEDIATE"],
        &["BEGIN", insert],
        &["BEGIN CONCURRENT", insert, "COMMIT"],
    ] {
        // Without the busy timeout, the waiter would get the lock after the holder has been idle for 5 seconds.
        let (holder, _) = run_on_stream(&server, &Value::Null, &["BEGIN IMMEDIATE", "SELECT 1"]).await;
        let (_, result) = run_on_stream(&server, &waiter, statements).await;
        assert_eq!(
            error_codes(&result),
            ["SQLITE_BUSY", "SQLITE_BUSY_SNAPSHOT"],
            "{statements:?}"
        );
        run_on_stream(&server, &holder, &["ROLLBACK"]).await;
    }
    let (_, result) = run_on_stream(&server, &waiter, &[insert, "SELECT count(*) FROM t"]).await;
    assert_eq!(result["response"]["result"]["rows"][0][0]["value"], "1");

    // In a session of the HTTP API, the PRAGMA also applies to the request that contains it.
    run_on_stream(&server, &Value::Null, &["BEGIN IMMEDIATE", "SELECT 1"]).await;
    let body = json!(["PRAGMA busy_timeout=0", insert]).to_string();
    let response = server
        .send(Method::POST, "/db/execute", &[("x-quorlite-session", "new")], &body)
        .await;
    assert_eq!(response.status, 409, "{}", response.body);
}

#[tokio::test]
async fn pragma_write_lock_acquires_the_lock_in_an_open_transaction() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t AS SELECT 1 AS a", json!([])).await;
    let try_write = async || {
        let write = ["PRAGMA busy_timeout=0", "UPDATE t SET a = a + 1"];
        run_on_stream(&server, &Value::Null, &write).await.1["type"] == "ok"
    };
    let (baton, _) = run_on_stream(&server, &Value::Null, &["BEGIN", "SELECT 1"]).await;
    assert!(try_write().await);
    // The transaction continues on the latest data, and other writers now wait.
    let (baton, read) = run_on_stream(&server, &baton, &["PRAGMA write_lock", "SELECT a FROM t"]).await;
    assert_eq!(read["response"]["result"]["rows"][0][0]["value"], "2", "{read}");
    assert!(!try_write().await);
    let (_, committed) = run_on_stream(&server, &baton, &["UPDATE t SET a = 7", "COMMIT"]).await;
    assert_eq!(committed["type"], "ok", "{committed}");

    let (baton, read) = run_on_stream(&server, &Value::Null, &["BEGIN", "SELECT a FROM t"]).await;
    assert_eq!(read["response"]["result"]["rows"][0][0]["value"], "7", "{read}");
    assert!(try_write().await);
    let (_, conflict) = run_on_stream(&server, &baton, &["PRAGMA write_lock"]).await;
    assert_eq!(error_codes(&conflict), ["SQLITE_BUSY", "SQLITE_BUSY_SNAPSHOT"]);

    for before in ["SELECT 1", "BEGIN READONLY", "BEGIN CONCURRENT"] {
        let (_, result) = run_on_stream(&server, &Value::Null, &[before, "PRAGMA write_lock"]).await;
        assert_eq!(result["type"], "ok", "{before}: {result}");
        assert!(try_write().await, "{before}");
    }
}

#[tokio::test]
async fn version_has_the_cluster_id_once_the_node_has_one() {
    let server = TestServer::start_leader().await;
    let expected: String = serde_json::from_str(&server.get("/status?key=store.cluster_id").await.body).unwrap();
    let response = server.get("/version").await;
    assert_eq!(response.header("x-quorlite-cluster-id"), Some(expected.as_str()));
    for other in [TestServer::without_leader().await, TestServer::with_unopened_store()] {
        assert_eq!(other.get("/version").await.header("x-quorlite-cluster-id"), None);
    }
}

#[tokio::test]
async fn no_endpoint_advises_deleting_the_rows_of_a_parent_table() {
    let server = TestServer::start_leader().await;
    let schema = [
        "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
        "CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE)",
        "INSERT INTO parent VALUES(1)",
        "INSERT INTO child VALUES(1)",
    ];
    run_on_stream(&server, &Value::Null, &schema).await;
    let script = "PRAGMA foreign_keys=ON; DROP TABLE parent;";
    let drop = make_execute_request("DROP TABLE parent");
    let transaction = [make_execute_request("BEGIN"), drop.clone(), json!({ "type": "close" })];
    for (path, body) in [
        ("/db/execute", json!([script]).to_string()),
        ("/db/execute?dry_run", json!([script]).to_string()),
        ("/db/request", json!([script]).to_string()),
        ("/db/load", script.to_owned()),
        ("/", json!({ "statements": ["DROP TABLE parent"] }).to_string()),
        ("/v3/pipeline", json!({ "requests": [drop] }).to_string()),
        ("/v3/pipeline", json!({ "requests": transaction }).to_string()),
    ] {
        let body = server.post(path, &body).await.body;
        assert!(
            body.contains("separate connection with foreign_keys=false"),
            "{path}: {body}"
        );
        assert!(!body.contains("rows first"), "{path}: {body}");
    }
}
