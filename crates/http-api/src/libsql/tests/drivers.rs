//! Tests the extensions to the libSQL protocol that exist for drivers.

use serde_json::{Value, json};
use service::{Error, FailureKind};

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
    let (read, write) = (
        format!("SELECT {values}"),
        format!("INSERT INTO t VALUES(1) RETURNING {values}"),
    );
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
