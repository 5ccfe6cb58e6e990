//! Tests that a chain of writes in a transaction has the results of the same writes in separate requests.

use serde_json::{Value, json};

use super::{batch_step, execute_on_one_stream, execute_sql, make_execute_request, post_pipeline};
use crate::tests::TestServer;

/// Runs `statements` in a transaction, in batches of `batch_length` steps, until one fails. Commits, and returns the
/// results, the errors and the table.
async fn run_in_batches(server: &TestServer, begin: &str, statements: &[String], batch_length: usize) -> Value {
    let table = "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)";
    execute_on_one_stream(server, &["DROP TABLE IF EXISTS t", table]).await;
    let mut response = post_pipeline(server, &Value::Null, json!([make_execute_request(begin)])).await;
    let mut results = Vec::new();
    let mut errors = Vec::new();
    for batch in statements.chunks(batch_length) {
        let mut steps = vec![batch_step(&batch[0], Value::Null)];
        for sql in &batch[1..] {
            steps.push(batch_step(sql, json!({ "type": "ok", "step": steps.len() - 1 })));
        }
        let requests = json!([{ "type": "batch", "batch": { "steps": steps } }]);
        response = post_pipeline(server, &response["baton"], requests).await;
        let result = &response["results"][0]["response"]["result"];
        results.extend(result["step_results"].as_array().unwrap().clone());
        errors.extend(result["step_errors"].as_array().unwrap().clone());
        if errors.iter().any(Value::is_object) {
            break;
        }
    }
    results.resize(statements.len(), Value::Null);
    errors.resize(statements.len(), Value::Null);
    let committed = post_pipeline(server, &response["baton"], json!([make_execute_request("COMMIT")])).await;
    let rows = execute_sql(server, "SELECT count(*), sum(id * a) FROM t", json!([])).await;
    json!({ "results": results, "errors": errors, "commit": committed["results"][0]["type"], "rows": rows["rows"] })
}

#[tokio::test]
async fn a_chain_stops_at_its_first_error_and_keeps_the_earlier_writes() {
    let server = TestServer::start_leader().await;
    let cases = [
        ("UPDATE t SET a = -a WHERE a < 10", "60"),
        ("DELETE FROM t WHERE a > 1000", "60"),
        ("INSERT INTO t(a) VALUES(1000) RETURNING id", "61"),
        ("SELECT count(*) FROM t", "60"),
        ("INSERT INTO t(a) VALUES(1000), (1)", "40"),
        ("INSERT OR FAIL INTO t(a) VALUES(1000), (1)", "41"),
        ("INSERT OR ROLLBACK INTO t(a) VALUES(1)", "0"),
        ("INSERT INTO missing VALUES(1)", "40"),
        ("INSERT INTO t(a) VALUES(?)", "40"),
    ];
    for begin in ["BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT"] {
        for (sql, row_count) in cases {
            let mut statements: Vec<_> = (0..60).map(|a| format!("INSERT INTO t(a) VALUES({a})")).collect();
            statements.insert(40, sql.to_owned());
            let chained = run_in_batches(&server, begin, &statements, statements.len()).await;
            assert_eq!(chained["rows"][0][0]["value"], row_count, "{begin}; {sql}");
            assert_eq!(
                chained,
                run_in_batches(&server, begin, &statements, 1).await,
                "{begin}; {sql}"
            );
        }
    }
}
