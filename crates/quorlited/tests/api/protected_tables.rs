//! Tests that a user without the `run` permission cannot reach the tables of `quorlite run` through any endpoint.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Method;
use serde_json::json;
use tempfile::TempDir;

use crate::support::server::{Addresses, TestResponse, TestServer, temp_data_dir};
use crate::support::streams::{JsonLineStream, open_authenticated_stream, send_and_receive};

/// Anonymous clients have every permission that involves data, except for `run`.
const USERS_JSON: &str = r#"[
    {"username":"runner","password":"r","perms":["run"]},
    {"username":"*","perms":["query","execute","load","backup","ready"]}]"#;

const SECRET: &str = "hunter2";
const SELECT_SECRET: &str = "SELECT id FROM quorlite_run_app";

/// Statements that read or change the table, directly or indirectly.
const FORBIDDEN_STATEMENTS: [&str; 13] = [
    SELECT_SECRET,
    "SELECT count(*) FROM main.\"QUORLITE_RUN_APP\"",
    "SELECT * FROM through_view",
    "SELECT 1 FROM t JOIN quorlite_run_app USING(id)",
    "SELECT data FROM sqlite_dbpage",
    "INSERT INTO t SELECT id FROM quorlite_run_app RETURNING id",
    "INSERT INTO through_trigger VALUES(1)",
    "INSERT INTO quorlite_run_app VALUES('planted')",
    "UPDATE quorlite_run_app SET id='changed'",
    "DELETE FROM quorlite_run_app",
    "ALTER TABLE quorlite_run_app RENAME TO stolen",
    "DROP TABLE quorlite_run_app",
    "CREATE TABLE quorlite_run_other(id)",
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
    /// Runs `sql` as an anonymous client, and returns the response body.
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

async fn select_secret_as_runner(server: &TestServer, target: &str) -> TestResponse {
    let authorization = format!("Basic {}", STANDARD.encode("runner:r"));
    let headers = [("authorization", &*authorization)];
    let body = json!([SELECT_SECRET]).to_string();
    server.send(Method::POST, target, &headers, &body).await
}

async fn assert_secret_is_unchanged(server: &TestServer) {
    let response = select_secret_as_runner(server, "/db/query?run").await;
    let values = &response.json()["results"][0]["values"];
    assert_eq!(*values, json!([[SECRET]]), "{}", response.body);
}

async fn store_secret(server: &TestServer) {
    let setup = json!([
        "CREATE TABLE quorlite_run_app(id TEXT PRIMARY KEY)",
        format!("INSERT INTO quorlite_run_app VALUES('{SECRET}')"),
        "CREATE TABLE t(id)",
        "CREATE VIEW through_view AS SELECT id FROM quorlite_run_app",
        "CREATE TABLE through_trigger(id)",
        "CREATE TRIGGER g AFTER INSERT ON through_trigger BEGIN DELETE FROM quorlite_run_app; END",
    ]);
    let created = server.post_text("/db/execute?run", &setup.to_string()).await;
    assert!(!created.contains("error"), "{created}");
}

/// Stores the secret, and restarts the server with [`USERS_JSON`].
async fn start_server_with_secret() -> (TempDir, TestServer) {
    let (temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    let server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    store_secret(&server).await;
    server.stop().await;
    let users = temp_dir.path().join("users.json");
    std::fs::write(&users, USERS_JSON).unwrap();
    let server = TestServer::spawn(&dir, &addresses, &["-auth", users.to_str().unwrap()]);
    server.wait_ready().await;
    (temp_dir, server)
}

#[tokio::test]
async fn statements_are_rejected_on_every_route() {
    let (_temp_dir, server) = start_server_with_secret().await;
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
        let allowed = route.run(&server, "SELECT id FROM t").await;
        assert!(!allowed.contains("error"), "{route:?}: {allowed}");
        for sql in FORBIDDEN_STATEMENTS {
            let body = route.run(&server, sql).await;
            assert!(body.contains("error"), "{route:?}: {sql}: {body}");
            assert!(!body.contains(SECRET), "{route:?}: {sql}: {body}");
            // This also gives the next statement a connection that has just been allowed to read the table.
            assert_secret_is_unchanged(&server).await;
        }
    }
    server
        .post("/db/execute?queue&wait", r#"["DELETE FROM quorlite_run_app"]"#)
        .await;
    assert_secret_is_unchanged(&server).await;
}

#[tokio::test]
async fn access_requires_both_the_parameter_and_the_permission() {
    let (_temp_dir, server) = start_server_with_secret().await;
    let statements = json!([SELECT_SECRET, "DELETE FROM quorlite_run_app"]).to_string();
    for target in [
        "/db/query?run",
        "/db/execute?run",
        "/db/execute?run&dry_run",
        "/db/request?run",
    ] {
        let response = server.post(target, &statements).await;
        assert_eq!(response.status, 401, "{target}: {}", response.body);
    }
    server.post("/db/execute?run&queue&wait", &statements).await;
    let begun = server.post("/db/transaction", r#"{"mode":"write"}"#).await.json();
    let token = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    let in_transaction = server.send(Method::POST, "/db/request?run", &token, &statements).await;
    assert!(!in_transaction.body.contains(SECRET), "{}", in_transaction.body);
    server.send(Method::POST, "/db/transaction/commit", &token, "").await;
    let without_parameter = select_secret_as_runner(&server, "/db/query").await;
    assert_eq!(
        without_parameter.json()["results"][0]["error"],
        "not authorized to read table quorlite_run_app"
    );
    assert_secret_is_unchanged(&server).await;
}

/// Even a client that has all permissions gets no rows from these sources.
#[tokio::test]
async fn streams_and_statistics_reveal_no_rows() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    store_secret(&server).await;
    for table in ["quorlite_run_app", "through_view", "quorlite_run_app&run"] {
        let live = server.get(&format!("/db/subscribe?q=SELECT+id+FROM+{table}")).await;
        assert!(live.body.contains("not authorized"), "{table}: {}", live.body);
    }

    let mut feed = JsonLineStream::open(&server, "/db/changes").await;
    feed.next().await;
    let writes = json!([
        "CREATE TABLE quorlite_run_log(id)",
        "INSERT INTO quorlite_run_log SELECT id FROM quorlite_run_app",
    ]);
    let written = server.post_text("/db/execute?run", &writes.to_string()).await;
    assert!(!written.contains("error"), "{written}");
    server
        .post("/db/execute", r#"["INSERT INTO t VALUES('public')"]"#)
        .await;
    let first_change = feed.next().await.to_string();
    assert!(first_change.contains("public"), "{first_change}");

    let statistics = json!([
        "ANALYZE",
        "SELECT CAST(sample AS TEXT) FROM sqlite_stat4",
        "SELECT * FROM dbstat"
    ]);
    let body = server.post_text("/db/request", &statistics.to_string()).await;
    assert!(!body.contains(SECRET), "{body}");
}

/// A backup is a copy of the whole database, so the `backup` permission covers these tables too.
#[tokio::test]
async fn backup_contains_the_tables_and_replaces_them_only_if_forced() {
    let (_temp_dir, server) = start_server_with_secret().await;
    let dump = server.get("/db/backup?fmt=sql").await;
    assert!(dump.body.contains(SECRET), "{}", dump.body);
    let backup = server.download("/db/backup").await;
    for target in ["/db/load", "/boot"] {
        let (status, body) = server.post_bytes(target, backup.clone()).await;
        assert!(status == 400 && body.contains("?force"), "{target}: {status} {body}");
    }
    assert_eq!(server.post_bytes("/db/load?force", backup).await.0, 200);
    assert_secret_is_unchanged(&server).await;
}
