//! Tests the sessions of clients that insert rows in `BEGIN CONCURRENT`.

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

const SCHEMA: &str = r#"["CREATE TABLE hidden(k TEXT PRIMARY KEY)", "CREATE TABLE keyed(id INTEGER PRIMARY KEY, n)",
    "CREATE VIRTUAL TABLE search USING fts5(k)", "INSERT INTO keyed VALUES(77, 0)"]"#;
const INSERT: &str = "INSERT INTO hidden VALUES(hex(randomblob(16)))";
const UPDATE: &str = "UPDATE keyed SET n = n + 1";

/// The value of the header `X-Quorlite-Session`.
#[derive(Clone)]
struct Session(String);

impl Session {
    async fn begin_concurrent(node: &TestServer) -> Self {
        let mut session = Self("new".to_owned());
        session.run_ok(node, "BEGIN CONCURRENT").await;
        session
    }

    /// Returns the result of `sql`, or the whole response if the request has failed.
    async fn run(&mut self, node: &TestServer, sql: &str, key: Option<&str>) -> Value {
        let mut headers = vec![("x-quorlite-session", self.0.as_str())];
        headers.extend(key.map(|key| ("idempotency-key", key)));
        let response = node
            .send(Method::POST, "/db/request", &headers, &json!([sql]).to_string())
            .await;
        if let Some(state) = response.header("x-quorlite-session") {
            state.clone_into(&mut self.0);
        }
        let body = response.json();
        body["results"].get(0).unwrap_or(&body).clone()
    }

    async fn run_ok(&mut self, node: &TestServer, sql: &str) -> Value {
        let result = self.run(node, sql, None).await;
        assert!(result["error"].is_null(), "{sql}: {result}");
        result
    }

    async fn assert_unknown_rowid(&mut self, node: &TestServer) {
        for sql in ["SELECT last_insert_rowid()", "UPDATE keyed SET n = last_insert_rowid()"] {
            let result = self.run(node, sql, None).await;
            assert!(result.to_string().contains("RETURNING rowid"), "{sql}: {result}");
        }
    }
}

fn withheld_result() -> Value {
    json!({"rows_affected": 1, "row_id_withheld": true})
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_rowid_survives_a_rollback_and_a_rebase_on_every_node() {
    let cluster = TestCluster::form().await;
    let node = &cluster.nodes[1];
    node.post("/db/execute", SCHEMA).await;
    for end in ["COMMIT", "ROLLBACK"] {
        let mut session = Session::begin_concurrent(node).await;
        assert_eq!(session.run_ok(node, INSERT).await, withheld_result());
        node.post("/db/execute", &json!([INSERT]).to_string()).await;
        session.run_ok(node, end).await;
        for node in &cluster.nodes {
            session.assert_unknown_rowid(node).await;
        }

        session.run_ok(node, "BEGIN").await;
        session.run_ok(node, "SELECT 1").await;
        // This write makes the transaction move to a new fork when it takes the write lock.
        let sessionless = r#"["UPDATE keyed SET n = n", "INSERT INTO search VALUES('a')"]"#;
        let response = node.post_text("/db/execute", sessionless).await;
        assert!(!response.contains("withheld"), "{response}");
        assert_eq!(session.run_ok(node, UPDATE).await, withheld_result());
        session.assert_unknown_rowid(node).await;
        session.run_ok(node, "COMMIT").await;
        session.run_ok(node, "VACUUM").await;
        session.assert_unknown_rowid(node).await;

        let inserted = session.run_ok(node, INSERT).await;
        let read = session.run_ok(node, "SELECT last_insert_rowid()").await;
        assert_eq!(read["values"], json!([[inserted["last_insert_id"]]]));
    }
    let query = r#"["SELECT n, (SELECT max(rowid) FROM hidden) FROM keyed"]"#;
    for node in &cluster.nodes {
        let read = node.post("/db/query?level=linearizable", query).await;
        assert_eq!(read.json()["results"][0]["values"], json!([[2, 5]]));
    }
}

#[tokio::test]
async fn unknown_rowid_survives_a_stored_reply_and_a_restart() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post("/db/execute", SCHEMA).await;
    let mut session = Session::begin_concurrent(&node).await;
    session.run_ok(&node, INSERT).await;
    session.run_ok(&node, "COMMIT").await;
    session.assert_unknown_rowid(&node).await;
    assert_eq!(
        session.clone().run(&node, UPDATE, Some("once")).await,
        withheld_result()
    );
    drop(node);

    let node = TestServer::start(&dir, &[]).await;
    assert_eq!(session.run(&node, UPDATE, Some("once")).await, withheld_result());
    session.assert_unknown_rowid(&node).await;
    assert_eq!(
        session.run_ok(&node, "SELECT n FROM keyed").await["values"],
        json!([[1]])
    );
}

#[tokio::test]
async fn conflict_over_a_generated_id_names_its_cause() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post("/db/execute", SCHEMA).await;
    for (sql, cause) in [
        ("INSERT INTO keyed(n) VALUES(0)", "generated ID"),
        ("INSERT INTO keyed(n) VALUES(0) RETURNING id", "generated ID"),
        ("INSERT INTO hidden VALUES(random()) RETURNING rowid", "generated ID"),
        ("INSERT INTO search VALUES('a')", "generated ID"),
        ("INSERT INTO hidden VALUES('same')", "changed data"),
        ("INSERT OR IGNORE INTO keyed VALUES(5, 0)", "changed data"),
        ("UPDATE keyed SET n = n + 1 RETURNING n", "changed data"),
    ] {
        let mut session = Session::begin_concurrent(&node).await;
        session.run_ok(&node, sql).await;
        node.post("/db/execute", &json!([sql]).to_string()).await;
        let response = session.run(&node, "COMMIT", None).await;
        assert_eq!(response["code"], "transaction_conflict", "{sql}: {response}");
        assert!(response.to_string().contains(cause), "{sql}: {response}");
    }
}

#[tokio::test]
async fn vacuum_keeps_the_rowid_of_its_session() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post("/db/execute", SCHEMA).await;
    let mut session = Session("new".to_owned());
    session.run_ok(&node, "INSERT INTO keyed VALUES(5, 0)").await;
    session.run_ok(&node, "VACUUM").await;
    let read = session.run_ok(&node, "SELECT last_insert_rowid()").await;
    assert_eq!(read["values"], json!([[5]]));
}
