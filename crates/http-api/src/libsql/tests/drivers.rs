//! Tests the extensions to the libSQL protocol that exist for drivers.

use hyper::Method;
use serde_json::{Value, json};
use service::{Error, FailureKind, TruncatedBody};
use store::error::TransactionLimit;

use super::{batch_step, execute_sql, make_execute_request, post_pipeline};
use crate::libsql::results::HranaError;
use crate::tests::TestServer;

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

#[tokio::test]
async fn stored_values_returns_infinities_and_invalid_text_exactly() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let values = "9e999, -9e999, CAST(x'61ff' AS TEXT), 'é'";
    let stored = concat!(
        r#"[{"type":"float","value":9.0e+999},{"type":"float","value":-9.0e+999},"#,
        r#"{"type":"text","base64":"Yf8"},{"type":"text","value":"é"}]"#
    );
    let standard = concat!(
        r#"[{"type":"float","value":null},{"type":"float","value":null},"#,
        r#"{"type":"text","value":"a\ufffd"},{"type":"text","value":"é"}]"#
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
            for (query, expected) in [("?stored_values", stored), ("", standard)] {
                let response = server.post(&format!("{path}{query}"), &body.to_string()).await.body;
                assert!(response.contains(expected), "{path}{query} {statements:?}: {response}");
            }
        }
    }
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
    let exceed = |limit| store::Error::TransactionExceedsLimit {
        limit,
        reason: String::new(),
    };
    for (error, code) in [
        (store::Error::WriteOutOfDiskSpace(String::new()), "SQLITE_FULL"),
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
