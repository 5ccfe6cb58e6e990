//! Tests that a client cannot reach Quorlite's system tables through any endpoint.

use hyper::Method;
use serde_json::json;

use crate::support::server::{TestServer, temp_data_dir};
use crate::support::streams::{open_authenticated_stream, send_and_receive};

/// Statements that read or change a system table, directly or indirectly.
const FORBIDDEN_STATEMENTS: [&str; 12] = [
    "SELECT reply FROM sqlite_quorlite_replies",
    "SELECT count(*) FROM main.\"SQLITE_QUORLITE_KEYS\"",
    "SELECT * FROM through_view",
    "SELECT 1 FROM t JOIN sqlite_quorlite_keys USING(idx)",
    "SELECT data FROM sqlite_dbpage",
    "INSERT INTO t SELECT idx FROM sqlite_quorlite_keys RETURNING idx",
    "INSERT INTO through_trigger VALUES(1)",
    "INSERT INTO sqlite_quorlite_replies VALUES(1, 1, x'00')",
    "UPDATE sqlite_quorlite SET idx=7",
    "DELETE FROM sqlite_quorlite_keys",
    "ALTER TABLE sqlite_quorlite RENAME TO stolen",
    "CREATE TABLE sqlite_quorlite_other(idx)",
];

/// The ways in which a client can run a statement.
#[derive(Clone, Copy, Debug)]
enum Route {
    Post(&'static str),
    Transaction,
    Dump,
    LibsqlHttp,
    LibsqlWebSocket,
}

impl Route {
    /// Runs `sql`, and returns the response body.
    async fn run(self, server: &TestServer, sql: &str) -> String {
        let statements = json!([sql]).to_string();
        let execute = json!({"type": "execute", "stream_id": 1, "stmt": {"sql": sql}});
        match self {
            Self::Post(target) => server.post_text(target, &statements).await,
            Self::Transaction => {
                let begun = server.post("/db/transaction", r#"{"mode":"write"}"#).await.json();
                let token = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
                let response = server.send(Method::POST, "/db/request", &token, &statements).await;
                server.send(Method::POST, "/db/transaction/commit", &token, "").await;
                response.body
            }
            Self::Dump => server.post_text("/db/load", &format!("{sql};")).await,
            Self::LibsqlHttp => {
                let pipeline = json!({"requests": [execute, {"type": "close"}]});
                server.post_text("/v2/pipeline", &pipeline.to_string()).await
            }
            Self::LibsqlWebSocket => {
                let mut socket = open_authenticated_stream(server, None).await;
                let request = json!({"type": "request", "request_id": 1, "request": execute});
                send_and_receive(&mut socket, &request).await.unwrap().to_string()
            }
        }
    }
}

#[tokio::test]
async fn statements_are_rejected_on_every_route() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    // A view or trigger is not checked until a statement uses it.
    let setup = json!([
        "CREATE TABLE t(idx)",
        "CREATE VIEW through_view AS SELECT reply FROM sqlite_quorlite_replies",
        "CREATE TABLE through_trigger(idx)",
        "CREATE TRIGGER g AFTER INSERT ON through_trigger BEGIN DELETE FROM sqlite_quorlite_keys; END",
    ]);
    let created = server.post_text("/db/execute", &setup.to_string()).await;
    assert!(!created.contains("error"), "{created}");
    for route in [
        Route::Post("/db/query"),
        Route::Post("/db/execute"),
        Route::Post("/db/execute?dry_run"),
        Route::Post("/db/request"),
        Route::Transaction,
        Route::Dump,
        Route::LibsqlHttp,
        Route::LibsqlWebSocket,
    ] {
        let allowed = route.run(&server, "SELECT idx FROM t").await;
        assert!(!allowed.contains("error"), "{route:?}: {allowed}");
        for sql in FORBIDDEN_STATEMENTS {
            let body = route.run(&server, sql).await;
            assert!(body.contains("error"), "{route:?}: {sql}: {body}");
        }
    }
}
