//! Tests the extensions to the libSQL protocol that exist for drivers.

use serde_json::{Value, json};

use super::{batch_step, execute_sql, make_execute_request, post_pipeline};
use crate::tests::TestServer;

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
