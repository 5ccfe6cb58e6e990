//! End-to-end tests that send libSQL requests over HTTP to a real node. Most of the requests were recorded from
//! published client libraries.

use futures_util::{SinkExt, StreamExt};
use protocol::request::WriteReply;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::handshake::client::Response;
use tokio_tungstenite::tungstenite::{self, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::libsql::results::{GroupOutcome, HranaError, ResultFormat, ResultWriter, add_reply};
use crate::tests::TestServer;

mod chains;
mod drivers;
mod resend;
mod rollback;

/// Sends requests on one stream and returns the response.
async fn post_pipeline(server: &TestServer, baton: &Value, requests: Value) -> Value {
    let body = json!({ "baton": baton, "requests": requests });
    let http_response = server.post("/v2/pipeline", &body.to_string()).await;
    assert_eq!(http_response.status, 200, "{}", http_response.body);
    assert_eq!(http_response.header("content-type"), Some("application/json"));
    serde_json::from_str(&http_response.body).unwrap()
}

/// Runs one statement on a new stream and returns its result or error.
async fn execute_sql(server: &TestServer, sql: &str, args: Value) -> Value {
    let statement = json!({ "sql": sql, "args": args, "named_args": [], "want_rows": true });
    let requests = json!([{ "type": "execute", "stmt": statement }, { "type": "close" }]);
    let response = post_pipeline(server, &Value::Null, requests).await;
    assert_eq!(response["baton"], Value::Null);
    let result = &response["results"][0];
    match result["type"].as_str() {
        Some("ok") => result["response"]["result"].clone(),
        _ => result["error"].clone(),
    }
}

fn batch_step(sql: &str, condition: Value) -> Value {
    json!({ "stmt": { "sql": sql }, "condition": condition })
}

/// Builds a batch as `@libsql/client` sends it: the statement `before`, a transaction that contains `statements`, and
/// the statement `after`.
fn make_transaction_batch(before: &str, statements: &[&str], after: &str) -> Value {
    let mut steps = vec![
        batch_step(before, Value::Null),
        batch_step("BEGIN DEFERRED", Value::Null),
    ];
    for sql in statements {
        steps.push(batch_step(sql, json!({ "type": "ok", "step": steps.len() - 1 })));
    }
    let commit = steps.len();
    steps.push(batch_step("COMMIT", json!({ "type": "ok", "step": commit - 1 })));
    let failed = json!({ "type": "not", "cond": { "type": "ok", "step": commit } });
    steps.push(batch_step("ROLLBACK", failed));
    steps.push(batch_step(after, Value::Null));
    json!([{ "type": "batch", "batch": { "steps": steps } }, { "type": "close" }])
}

#[tokio::test]
async fn all_value_types_round_trip() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(id INTEGER PRIMARY KEY, a Text)", json!([])).await;
    let args = json!([
        { "type": "null" },
        { "type": "integer", "value": "9007199254740993" },
        { "type": "float", "value": 1 },
        { "type": "float", "value": 0.1 },
        { "type": "text", "value": "<é>\"" },
        { "type": "blob", "base64": "AQ==" },
        { "type": "blob", "base64": "AQI" },
    ]);
    let result = execute_sql(&server, "SELECT ?, ?, ?, ?, ?, ?, ?; -- all types", args).await;
    assert_eq!(
        result["rows"][0],
        json!([
            { "type": "null" },
            { "type": "integer", "value": "9007199254740993" },
            { "type": "float", "value": 1.0 },
            { "type": "float", "value": 0.1 },
            { "type": "text", "value": "<é>\"" },
            { "type": "blob", "base64": "AQ" },
            { "type": "blob", "base64": "AQI" },
        ])
    );
    let inserted = execute_sql(&server, "INSERT INTO t(a) VALUES('x'), ('y')", json!([])).await;
    assert_eq!(inserted["affected_row_count"], 2);
    assert_eq!(inserted["last_insert_rowid"], "2");
    let selected = execute_sql(&server, "SELECT a, 1 FROM t", json!([])).await;
    assert_eq!(
        selected["cols"],
        json!([{ "name": "a", "decltype": "TEXT" }, { "name": "1", "decltype": null }])
    );
    assert_eq!(selected["last_insert_rowid"], Value::Null);
    let returned = execute_sql(&server, "INSERT INTO t(id) VALUES(7), (9) RETURNING a", json!([])).await;
    assert_eq!(returned["rows"], json!([[{ "type": "null" }], [{ "type": "null" }]]));
    assert_eq!(returned["last_insert_rowid"], "9");
    execute_sql(&server, "DELETE FROM t WHERE id > 2", json!([])).await;
    let returned = execute_sql(&server, "UPDATE t SET a='z' RETURNING id", json!([])).await;
    assert_eq!(returned["affected_row_count"], 2);
    assert_eq!(returned["rows"][1][0]["value"], "2");
}

#[tokio::test]
async fn errors_have_the_codes_that_clients_expect() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a UNIQUE, b REFERENCES t(a))", json!([])).await;
    execute_sql(&server, "INSERT INTO t(a) VALUES(1)", json!([])).await;
    for (sql, code, text) in [
        (
            "INSERT INTO t(a) VALUES(1)",
            "SQLITE_CONSTRAINT",
            "UNIQUE constraint failed: t.a",
        ),
        // Foreign keys are enforced by default, unlike in SQLite.
        (
            "INSERT INTO t VALUES(2, 3)",
            "SQLITE_CONSTRAINT",
            "FOREIGN KEY constraint failed",
        ),
        (
            "SELECT * FROM missing",
            "SQLITE_UNKNOWN",
            "SQLite error: no such table: missing",
        ),
        (
            "SELECT missing FROM t",
            "SQL_INPUT_ERROR",
            "SQL input error: no such column: missing",
        ),
        (
            "DELETE FROM missing",
            "SQLITE_UNKNOWN",
            "SQLite error: no such table: missing",
        ),
        ("SELEC 1", "SQL_INPUT_ERROR", "near \"SELEC\": syntax error"),
        ("SELECT ?", "ARGS_INVALID", "not enough args"),
        ("SELECT 1; SELECT 2", "SQL_MANY_STATEMENTS", "several statements"),
        (" -- ", "SQL_NO_STATEMENT", "no statement"),
        ("COMMIT", "SQLITE_UNKNOWN", "no transaction is active"),
    ] {
        let error = execute_sql(&server, sql, json!([])).await;
        assert_eq!(error["code"], code, "{sql}: {error}");
        assert!(error["message"].as_str().unwrap().contains(text), "{sql}: {error}");
    }
}

#[tokio::test]
async fn batch_is_atomic() {
    let server = TestServer::start_leader().await;
    let schema = [
        "CREATE TABLE p(id INTEGER PRIMARY KEY);\n",
        "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
    ];
    let response = post_pipeline(
        &server,
        &Value::Null,
        make_transaction_batch("PRAGMA foreign_keys=off", &schema, "PRAGMA foreign_keys=on"),
    )
    .await;
    let result = &response["results"][0]["response"]["result"];
    assert_eq!(result["step_errors"], json!([null, null, null, null, null, null, null]));
    assert_eq!(
        result["step_results"][5],
        Value::Null,
        "the ROLLBACK step should have been skipped"
    );

    let statements = [
        "INSERT INTO p VALUES(1)",
        "SELECT * FROM p",
        "INSERT INTO p VALUES(1)",
        "INSERT INTO p VALUES(2)",
    ];
    let response = post_pipeline(
        &server,
        &Value::Null,
        make_transaction_batch("SELECT 1", &statements, "SELECT count(*) FROM p"),
    )
    .await;
    let result = &response["results"][0]["response"]["result"];
    assert_eq!(result["step_results"][3]["rows"][0][0]["value"], "1", "{response}");
    assert_eq!(result["step_errors"][4]["code"], "SQLITE_CONSTRAINT");
    assert_eq!(result["step_results"][5], Value::Null);
    assert_eq!(result["step_results"][8]["rows"][0][0]["value"], "0");

    // The constraint is deferred, so the missing parent is only detected at COMMIT.
    let response = post_pipeline(
        &server,
        &Value::Null,
        make_transaction_batch(
            "SELECT 1",
            &["INSERT INTO c VALUES(7)", "SELECT 1"],
            "SELECT count(*) FROM c",
        ),
    )
    .await;
    let result = &response["results"][0]["response"]["result"];
    assert_eq!(
        result["step_errors"][4]["extended_code"], "SQLITE_CONSTRAINT_FOREIGNKEY",
        "{response}"
    );
    assert_eq!(result["step_results"][6]["rows"][0][0]["value"], "0");
}

#[tokio::test]
async fn stream_keeps_settings_and_stored_sql() {
    let server = TestServer::start_leader().await;
    let requests = json!([
        { "type": "sequence", "sql": "CREATE TABLE t(a PRIMARY KEY, b REFERENCES t); PRAGMA foreign_keys=0; INSERT INTO t VALUES(1, 2);" },
        { "type": "store_sql", "sql_id": 7, "sql": "INSERT INTO t VALUES(:a, $b)" },
        { "type": "get_autocommit" },
    ]);
    let response = post_pipeline(&server, &Value::Null, requests).await;
    assert_eq!(
        response["results"][0],
        json!({ "type": "ok", "response": { "type": "sequence" } })
    );
    assert_eq!(response["results"][2]["response"]["is_autocommit"], true);
    let named = json!([
        { "name": "b", "value": { "type": "integer", "value": "9" } },
        { "name": ":a", "value": { "type": "integer", "value": "3" } },
    ]);
    let requests = json!([
        { "type": "execute", "stmt": { "sql_id": 7, "named_args": named } },
        { "type": "execute", "stmt": { "sql": "PRAGMA foreign_keys" } },
        { "type": "execute", "stmt": { "sql": "PRAGMA journal_mode=DELETE" } },
        { "type": "close_sql", "sql_id": 7 },
        { "type": "execute", "stmt": { "sql_id": 7 } },
    ]);
    let response = post_pipeline(&server, &response["baton"], requests).await;
    let results = &response["results"];
    assert_eq!(results[0]["response"]["result"]["affected_row_count"], 1, "{response}");
    assert_eq!(results[1]["response"]["result"]["rows"][0][0]["value"], "0");
    assert_eq!(results[2]["response"]["result"]["rows"][0][0]["value"], "wal");
    assert_eq!(results[4]["type"], "error");
}

#[tokio::test]
async fn cursor_responds_with_json_lines() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let steps = json!([
        batch_step("INSERT INTO t VALUES(5)", Value::Null),
        batch_step("SELECT a FROM t", Value::Null),
        batch_step("SELECT 1", json!({ "type": "error", "step": 0 })),
        batch_step("SELECT x", Value::Null),
    ]);
    let http_response = server
        .post("/v3/cursor", &json!({ "batch": { "steps": steps } }).to_string())
        .await;
    assert_eq!(http_response.header("content-type"), Some("text/plain"));
    let lines: Vec<Value> = http_response
        .body
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert!(lines[0]["baton"].is_string());
    assert_eq!(
        lines[1..7],
        [
            json!({ "type": "step_begin", "step": 0, "cols": [] }),
            json!({ "type": "step_end", "affected_row_count": 1, "last_insert_rowid": 1 }),
            json!({ "type": "step_begin", "step": 1, "cols": [{ "name": "a", "decltype": null }] }),
            json!({ "type": "row", "row": [{ "type": "integer", "value": "5" }] }),
            json!({ "type": "step_end", "affected_row_count": 0, "last_insert_rowid": null }),
            json!({ "type": "step_error", "step": 3, "error": { "message": "SQL input error: no such column: x", "code": "SQL_INPUT_ERROR", "extended_code": "SQLITE_ERROR" } }),
        ]
    );
    assert_eq!(
        lines[7],
        json!({ "type": "replication_index", "replication_index": null })
    );
}

#[tokio::test]
async fn cursor_keeps_the_chunks_of_a_batch_that_finishes_at_once() {
    let server = TestServer::start_leader().await;
    let body = json!({ "batch": { "steps": [batch_step("SELECT zeroblob(100000)", Value::Null)] } }).to_string();
    // A query runs without yielding only after it has proved to be fast.
    for _ in 0..50 {
        let response = server.post("/v3/cursor", &body).await;
        assert!(response.body.starts_with("{\"baton\":"), "{:.100}", response.body);
        assert_eq!(response.body.lines().count(), 5);
    }
}

#[tokio::test]
async fn cursor_streams_results_beyond_the_buffer_limit() {
    const ROWS: usize = 70;
    let server = TestServer::start_leader().await;
    let sql = format!(
        "WITH r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < {ROWS}) SELECT zeroblob(1000000) FROM r"
    );
    let steps = json!([
        batch_step(&sql, Value::Null),
        batch_step("SELECT 1", json!({ "type": "is_autocommit" }))
    ]);
    let body = json!({ "batch": { "steps": steps } }).to_string();
    let http_response = server.post("/v3/cursor", &body).await;
    assert_eq!(http_response.header("content-length"), None);
    let kinds: Vec<_> = http_response.body.lines().map(|line| &line[..16]).collect();
    assert_eq!(kinds.len(), 1 + 2 + ROWS + 3 + 1);
    assert_eq!(kinds.last(), Some(&"{\"type\":\"replica"));
    // A pipeline buffers its results, so the same query exceeds the limit.
    let body = json!({ "requests": [make_execute_request(&sql)] }).to_string();
    let http_response = server.post("/v3/pipeline", &body).await;
    assert!(http_response.body.contains("RESPONSE_TOO_LARGE"));
}

#[tokio::test]
async fn describe_returns_parameters_and_columns() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a INTEGER)", json!([])).await;
    let describe = |sql: &str| json!({ "type": "describe", "sql": sql, "sql_id": null });
    let requests = json!([
        describe("SELECT a, ? FROM t WHERE a=:a; SELECT 2"),
        describe("INSERT INTO t VALUES(@a)"),
        describe("BEGIN;"),
        describe("SELECT * FROM missing"),
        describe("SELECT missing FROM t"),
    ]);
    let response = post_pipeline(&server, &Value::Null, requests).await;
    let result = |index: usize| response["results"][index]["response"]["result"].clone();
    assert_eq!(
        result(0),
        json!({
            "params": [{ "name": null }, { "name": ":a" }],
            "cols": [{ "name": "a", "decltype": "INTEGER" }, { "name": "?", "decltype": null }],
            "is_explain": false,
            "is_readonly": true,
        })
    );
    assert_eq!(result(1)["is_readonly"], false);
    assert_eq!(result(2)["params"], json!([]));
    assert_eq!(response["results"][3]["error"]["code"], "SQLITE_UNKNOWN");
    assert_eq!(response["results"][4]["error"]["code"], "SQL_INPUT_ERROR");
}

#[tokio::test]
async fn legacy_endpoints_are_supported() {
    let server = TestServer::start_leader().await;
    let statements = json!({ "statements": ["CREATE TABLE t(a)", { "q": "INSERT INTO t VALUES(?)", "params": [1.5] }, "SELECT *, x'01', 7 FROM t"] });
    let http_response = server.post("/", &statements.to_string()).await;
    let response: Value = serde_json::from_str(&http_response.body).unwrap();
    assert_eq!(response[1]["results"]["rows_written"], 1, "{response}");
    assert_eq!(response[2]["results"]["rows"], json!([[1.5, { "base64": "AQ" }, 7]]));
    let failing = json!({ "statements": ["DELETE FROM t", "SELECT * FROM u"] });
    let http_response = server.post("/", &failing.to_string()).await;
    assert_eq!(http_response.status, 400);
    assert!(
        http_response.body.contains("no such table: u"),
        "{}",
        http_response.body
    );

    let statement = json!({ "stmt": { "sql": "SELECT count(*) FROM t", "args": [] } });
    let http_response = server.post("/v1/execute", &statement.to_string()).await;
    let response: Value = serde_json::from_str(&http_response.body).unwrap();
    assert_eq!(response["result"]["rows"][0][0]["value"], "1");
    let batch = json!({ "batch": { "steps": [batch_step("SELECT 1", Value::Null)] } });
    let http_response = server.post("/v1/batch", &batch.to_string()).await;
    let response: Value = serde_json::from_str(&http_response.body).unwrap();
    assert_eq!(response["result"]["step_results"][0]["rows"][0][0]["value"], "1");
    assert_eq!(server.get("/version").await.status, 200);
}

#[tokio::test]
async fn cross_origin_requests_are_rejected() {
    let server = TestServer::start_leader().await;
    let body = json!({ "requests": [] }).to_string();
    for headers in [
        &[("origin", "http://evil.example")][..],
        // The node has no users file, so it cannot verify this token, and the token does not exempt the request from
        // the cross-site check.
        &[("origin", "http://evil.example"), ("authorization", "Bearer invented")],
        &[("sec-fetch-site", "cross-site")],
    ] {
        let http_response = server.send(hyper::Method::POST, "/v2/pipeline", headers, &body).await;
        assert_eq!(http_response.status, 403, "{headers:?}");
    }
    let headers = [
        ("origin", "http://evil.example"),
        ("access-control-request-method", "POST"),
    ];
    let http_response = server.send(hyper::Method::OPTIONS, "/v2/pipeline", &headers, "").await;
    assert_eq!(http_response.header("access-control-allow-origin"), None);
}

#[tokio::test]
async fn protocol_violation_rejects_the_whole_request() {
    let server = TestServer::start_leader().await;
    let self_referencing_batch = json!([{ "type": "batch", "batch": { "steps": [batch_step("SELECT 1", json!({ "type": "ok", "step": 0 }))] } }]);
    for body in [
        "[]".to_owned(),
        json!({ "baton": "x" }).to_string(),
        json!({ "requests": [{ "type": "dance" }] }).to_string(),
        json!({ "requests": [{ "type": "execute", "stmt": {} }] }).to_string(),
        json!({ "requests": self_referencing_batch }).to_string(),
    ] {
        let http_response = server.post("/v3/pipeline", &body).await;
        assert_eq!(http_response.status, 400, "{body}");
        assert_eq!(http_response.header("content-type"), Some("application/json"));
        let error: Value = serde_json::from_str(&http_response.body).unwrap();
        assert!(error["error"].is_string() && error["error"] == error["message"] && error["code"].is_string());
    }
}

#[tokio::test]
async fn allowed_origin_is_accepted() {
    let allowed_origin = "https://app.example";
    let server = TestServer::start_leader_with(|api, _| {
        api.allow_origin = Some(format!("{allowed_origin}, https://other.example"))
    })
    .await;
    for (origin, allowed) in [(allowed_origin, Some(allowed_origin)), ("http://evil.example", None)] {
        let headers = [("origin", origin), ("access-control-request-method", "POST")];
        let http_response = server.send(hyper::Method::OPTIONS, "/v2/pipeline", &headers, "").await;
        assert_eq!(http_response.header("access-control-allow-origin"), allowed);
        let body = json!({ "requests": [] }).to_string();
        let http_response = server
            .send(hyper::Method::POST, "/v2/pipeline", &[("origin", origin)], &body)
            .await;
        assert_eq!(http_response.status == 200, allowed.is_some());
        assert_eq!(
            connect_websocket(&server, "/", &[("origin", origin)]).await.is_ok(),
            allowed.is_some()
        );
    }
}

type Socket = WebSocketStream<TcpStream>;

/// Opens a WebSocket with additional headers.
async fn connect_websocket(
    server: &TestServer,
    path: &str,
    headers: &[(&'static str, &str)],
) -> Result<(Socket, Response), tungstenite::Error> {
    let mut request = format!("ws://here:4001{path}").into_client_request().unwrap();
    for (name, value) in headers {
        request.headers_mut().insert(*name, value.parse().unwrap());
    }
    let socket = TcpStream::connect(server.address().await).await.unwrap();
    client_async(request, socket).await
}

#[tokio::test]
async fn websocket_multiplexes_streams() {
    let server = TestServer::start_leader().await;
    let (mut socket, response) = connect_websocket(&server, "/", &[("sec-websocket-protocol", "hrana3,hrana2,hrana1")])
        .await
        .unwrap();
    assert_eq!(response.headers()["sec-websocket-protocol"], "hrana2");
    let request = |id: i32, request: Value| json!({ "type": "request", "request_id": id, "request": request });
    // Clients pipeline requests without waiting for responses.
    for message in [
        json!({ "type": "hello", "jwt": null }),
        request(0, json!({ "type": "open_stream", "stream_id": 5 })),
        request(1, json!({ "type": "store_sql", "sql_id": 1, "sql": "SELECT ?" })),
        request(
            2,
            json!({ "type": "execute", "stream_id": 5, "stmt": { "sql_id": 1, "args": [{ "type": "text", "value": "x" }] } }),
        ),
        request(
            3,
            json!({ "type": "execute", "stream_id": 5, "stmt": { "sql": "SELECT * FROM missing" } }),
        ),
        request(
            4,
            json!({ "type": "execute", "stream_id": 6, "stmt": { "sql": "SELECT 1" } }),
        ),
        request(5, json!({ "type": "close_stream", "stream_id": 5 })),
    ] {
        socket.send(Message::text(message.to_string())).await.unwrap();
    }
    let mut responses = Vec::new();
    while responses.len() < 7 {
        let message = socket.next().await.unwrap().unwrap();
        responses.push(serde_json::from_str::<Value>(message.to_text().unwrap()).unwrap());
    }
    assert_eq!(responses[0], json!({ "type": "hello_ok" }));
    responses.sort_by_key(|message_json| message_json["request_id"].as_i64());
    assert_eq!(responses[1]["response"]["type"], "open_stream");
    assert_eq!(responses[3]["response"]["result"]["rows"][0][0]["value"], "x");
    assert_eq!(responses[4]["error"]["code"], "SQLITE_UNKNOWN");
    assert_eq!(responses[5]["error"]["code"], "STREAM_EXPIRED");
    assert_eq!(responses[6]["response"]["type"], "close_stream");
}

#[tokio::test]
async fn unpaired_surrogates_are_replaced_as_in_the_http_api() {
    let server = TestServer::start_leader().await;
    let text = r"\ud83e\ud83e\udd80\uDD80\\ud83e\ud83e\u0041\ud83e";
    let expected = "\u{fffd}🦀\u{fffd}\\\\ud83e\u{fffd}A\u{fffd}".repeat(2);
    let encode = |message: Value| message.to_string().replace("TEXT", text);
    let sql = "SELECT 'TEXT' || ? AS v";
    let statement = json!({ "sql": sql, "args": [{ "type": "text", "value": "TEXT" }] });
    let execute = json!({ "type": "execute", "stream_id": 1, "stmt": statement });
    let batch = json!({ "batch": { "steps": [{ "stmt": statement }] } });
    for (path, body) in [
        ("/db/query", json!([[sql, "TEXT"]])),
        ("/", json!({ "statements": [{ "q": sql, "params": ["TEXT"] }] })),
        ("/v1/execute", json!({ "stmt": statement })),
        ("/v1/batch", batch.clone()),
        ("/v2/pipeline", json!({ "requests": [execute] })),
        ("/v3/cursor", batch),
    ] {
        let response = server.post(path, &encode(body)).await;
        assert!(response.body.contains(&expected), "{path}: {}", response.body);
    }
    for truncated in [r#"{"baton":"\"#, r#"{"baton":"\ud83e\ud"#] {
        assert_eq!(server.post("/v2/pipeline", truncated).await.status, 400);
    }

    let protocol = [("sec-websocket-protocol", "hrana2")];
    let (mut socket, _) = connect_websocket(&server, "/", &protocol).await.unwrap();
    let mut response = String::new();
    for message in [
        json!({ "type": "hello" }),
        json!({ "type": "request", "request_id": 1, "request": { "type": "open_stream", "stream_id": 1 } }),
        json!({ "type": "request", "request_id": 2, "request": execute }),
    ] {
        socket.send(Message::text(encode(message))).await.unwrap();
        response = socket.next().await.unwrap().unwrap().to_string();
    }
    assert!(response.contains(&expected), "{response}");
}

#[tokio::test]
async fn other_namespaces_are_rejected_at_every_entrance() {
    let server = TestServer::start_leader().await;
    server.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let statement = json!({"sql": "INSERT INTO t VALUES(1)"});
    let pipeline = json!({"requests": [{"type": "execute", "stmt": statement}, {"type": "close"}]});
    let batch = json!({"batch": {"steps": [{"stmt": statement}]}});
    let requests = [
        ("POST", "/v2/pipeline", pipeline.to_string()),
        ("POST", "/v3/pipeline", pipeline.to_string()),
        ("POST", "/v3/cursor", batch.to_string()),
        ("POST", "/v1/batch", batch.to_string()),
        ("POST", "/v1/execute", json!({"stmt": statement}).to_string()),
        ("POST", "/", json!({"statements": [statement["sql"]]}).to_string()),
        ("GET", "/dump", String::new()),
    ];
    for (namespace, status, rows) in [("test", 400, "0"), ("default", 200, "6")] {
        let headers = [("x-namespace", namespace)];
        for (method, path, body) in &requests {
            let response = server.send(method.parse().unwrap(), path, &headers, body).await;
            assert_eq!(response.status, status, "{path}: {}", response.body);
            assert_eq!(response.body.contains("x-namespace"), status == 400, "{path}");
        }
        for path in ["/", "/readyz"] {
            match connect_websocket(&server, path, &headers).await {
                Err(tungstenite::Error::Http(rejected)) => assert_eq!(rejected.status(), status, "{path}"),
                connected => assert!(connected.is_ok() && status == 200, "{path}"),
            }
        }
        let counted = server.get("/db/query?q=SELECT+count(*)+FROM+t").await.body;
        assert!(counted.contains(&format!("[[{rows}]]")), "{counted}");
    }
}

#[tokio::test]
async fn cross_origin_websocket_is_rejected() {
    let server = TestServer::start_leader().await;
    for headers in [
        &[("origin", "http://evil.example")][..],
        &[("origin", "http://evil.example"), ("authorization", "Bearer invented")],
    ] {
        for path in ["/", "/readyz"] {
            let Err(tungstenite::Error::Http(rejected)) = connect_websocket(&server, path, headers).await else {
                panic!("{path} {headers:?}: upgrade should have been rejected");
            };
            assert_eq!(rejected.status(), 403);
        }
    }
    assert!(
        connect_websocket(&server, "/", &[("origin", "http://here:4001")])
            .await
            .is_ok()
    );
}

#[tokio::test]
async fn alter_column_statement_from_drizzle_orm_is_supported() {
    let server = TestServer::start_leader().await;
    let run = async |sql: &str| execute_sql(&server, sql, json!([])).await;
    run("CREATE TABLE `t` (`id` integer PRIMARY KEY, `name` text, CHECK(id > 0))").await;
    run("CREATE INDEX i ON t(name)").await;
    run("INSERT INTO t(name) VALUES('a'), (NULL)").await;
    let add_not_null = "ALTER TABLE `t` ALTER COLUMN \"name\" TO \"name\" text NOT NULL DEFAULT 'x';";
    let rejected = run(add_not_null).await;
    assert!(
        rejected["message"]
            .as_str()
            .unwrap()
            .contains("violate the new definition"),
        "{rejected}"
    );
    let table_sql = async || run("SELECT sql FROM sqlite_schema WHERE name='t'").await["rows"][0][0]["value"].clone();
    assert_eq!(
        table_sql().await,
        "CREATE TABLE `t` (`id` integer PRIMARY KEY, `name` text, CHECK(id > 0))"
    );
    run("UPDATE t SET name='b' WHERE name IS NULL").await;
    let altered = run(add_not_null).await;
    assert_eq!(altered["affected_row_count"], 0, "{altered}");
    run("INSERT INTO t(id) VALUES(9)").await;
    assert_eq!(run("SELECT name FROM t WHERE id=9").await["rows"][0][0]["value"], "x");
    assert_eq!(
        run("INSERT INTO t(name) VALUES(NULL)").await["code"],
        "SQLITE_CONSTRAINT"
    );
    assert_eq!(
        run("ALTER TABLE t ALTER COLUMN id TO id text").await["code"],
        "SQLITE_UNKNOWN"
    );
    assert_eq!(run("PRAGMA integrity_check").await["rows"][0][0]["value"], "ok");
}

fn make_execute_request(sql: &str) -> Value {
    json!({ "type": "execute", "stmt": { "sql": sql } })
}

#[tokio::test]
async fn transaction_stays_open_across_http_requests() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a PRIMARY KEY, b REFERENCES t)", json!([])).await;
    let begun = post_pipeline(
        &server,
        &Value::Null,
        json!([
            make_execute_request("BEGIN IMMEDIATE"),
            make_execute_request("INSERT INTO t(a) VALUES(1)")
        ]),
    )
    .await;
    assert_eq!(
        begun["results"][1]["response"]["result"]["affected_row_count"], 1,
        "{begun}"
    );
    let inner = json!([
        make_execute_request("SAVEPOINT s"),
        make_execute_request("DELETE FROM t"),
        make_execute_request("ROLLBACK TO s"),
        make_execute_request("INSERT INTO t VALUES(2, 9)")
    ]);
    let response = post_pipeline(&server, &begun["baton"], inner).await;
    assert_eq!(
        response["results"][3]["error"]["code"], "SQLITE_CONSTRAINT",
        "{response}"
    );
    let count = "SELECT count(*) FROM t";
    assert_eq!(execute_sql(&server, count, json!([])).await["rows"][0][0]["value"], "0");
    let requests = json!([make_execute_request(count), { "type": "get_autocommit" }, make_execute_request("COMMIT"), { "type": "get_autocommit" }]);
    let response = post_pipeline(&server, &response["baton"], requests).await;
    assert_eq!(
        response["results"][0]["response"]["result"]["rows"][0][0]["value"], "1",
        "{response}"
    );
    assert_eq!(response["results"][1]["response"]["is_autocommit"], false);
    assert_eq!(response["results"][3]["response"]["is_autocommit"], true);
    assert_eq!(execute_sql(&server, count, json!([])).await["rows"][0][0]["value"], "1");
}

#[tokio::test]
async fn savepoint_outside_a_transaction_begins_a_transaction() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let insert = |value: i32| make_execute_request(&format!("INSERT INTO t VALUES({value})"));
    let autocommit = json!({ "type": "get_autocommit" });
    let requests = json!([
        make_execute_request("SAVEPOINT a"),
        insert(1),
        make_execute_request("SAVEPOINT A"),
        insert(2),
        make_execute_request("RELEASE a"),
        make_execute_request("SAVEPOINT b"),
        insert(3),
        make_execute_request("ROLLBACK TO b"),
        autocommit,
    ]);
    let response = post_pipeline(&server, &Value::Null, requests).await;
    assert_eq!(response["results"][8]["response"]["is_autocommit"], false, "{response}");
    let count = "SELECT count(*) FROM t";
    assert_eq!(execute_sql(&server, count, json!([])).await["rows"][0][0]["value"], "0");
    let requests = json!([
        make_execute_request("RELEASE SAVEPOINT a"),
        autocommit,
        make_execute_request("RELEASE a"),
        make_execute_request("ROLLBACK TO a")
    ]);
    let response = post_pipeline(&server, &response["baton"], requests).await;
    assert_eq!(response["results"][1]["response"]["is_autocommit"], true, "{response}");
    for index in [2, 3] {
        let error = response["results"][index]["error"]["message"].as_str().unwrap();
        assert!(error.contains("no such savepoint: a"), "{error}");
    }
    assert_eq!(execute_sql(&server, count, json!([])).await["rows"][0][0]["value"], "2");
}

#[tokio::test]
async fn statements_in_aborted_transaction_fail_until_commit_or_rollback() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    let begun = post_pipeline(
        &server,
        &Value::Null,
        json!([
            make_execute_request("BEGIN"),
            make_execute_request("INSERT INTO t VALUES(1)")
        ]),
    )
    .await;
    // End the transaction from another connection, as a timeout would.
    post_pipeline(&server, &begun["baton"], json!([{ "type": "close" }])).await;
    let insert = make_execute_request("INSERT INTO t VALUES(2)");
    let requests = json!([insert, { "type": "get_autocommit" }, make_execute_request("COMMIT"), make_execute_request("ROLLBACK"), insert]);
    let response = post_pipeline(&server, &begun["baton"], requests).await;
    let results = &response["results"];
    assert_eq!(results[0]["error"]["code"], "TRANSACTION_TIMEOUT", "{response}");
    assert_eq!(results[1]["response"]["is_autocommit"], false);
    assert_eq!(results[2]["type"], "error");
    assert_eq!(results[3]["type"], "ok", "{response}");
    assert_eq!(results[4]["type"], "ok", "{response}");
    let rows = execute_sql(&server, "SELECT a FROM t", json!([])).await["rows"].clone();
    assert_eq!(rows, json!([[{ "type": "integer", "value": "2" }]]));
}

#[tokio::test]
async fn describe_sees_uncommitted_tables() {
    let server = TestServer::start_leader().await;
    let requests = json!([
        make_execute_request("BEGIN"),
        make_execute_request("CREATE TABLE t(a INTEGER)"),
        { "type": "describe", "sql": "SELECT a FROM t WHERE a=?" },
        { "type": "describe", "sql": "INSERT INTO t VALUES(:a)" },
        { "type": "close" },
    ]);
    let response = post_pipeline(&server, &Value::Null, requests).await;
    let described = &response["results"][2]["response"]["result"];
    assert_eq!(
        described["cols"],
        json!([{ "name": "a", "decltype": "INTEGER" }]),
        "{response}"
    );
    assert_eq!(described["params"], json!([{ "name": null }]));
    assert_eq!(
        response["results"][3]["response"]["result"]["params"],
        json!([{ "name": ":a" }])
    );
    assert_eq!(
        execute_sql(&server, "SELECT * FROM t", json!([])).await["message"],
        "SQLite error: no such table: t"
    );
}

#[tokio::test]
async fn last_insert_rowid_and_changes_are_per_stream() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(id INTEGER PRIMARY KEY, a)", json!([])).await;
    let run = |sql: &str| json!([{ "type": "execute", "stmt": { "sql": sql } }]);
    let first = post_pipeline(&server, &Value::Null, run("INSERT INTO t VALUES(10, 'x')")).await;
    execute_sql(&server, "INSERT INTO t VALUES(500, 'another client')", json!([])).await;
    let second = post_pipeline(
        &server,
        &first["baton"],
        run("INSERT INTO t(a) VALUES(last_insert_rowid())"),
    )
    .await;
    let read = run("SELECT a, last_insert_rowid(), changes() FROM t ORDER BY id DESC LIMIT 1");
    let third = post_pipeline(&server, &second["baton"], read).await;
    let row = &third["results"][0]["response"]["result"]["rows"][0];
    let values: Vec<_> = row
        .as_array()
        .unwrap()
        .iter()
        .map(|cell| cell["value"].clone())
        .collect();
    assert_eq!(values, ["10", "501", "1"]);
}

#[tokio::test]
async fn failed_batch_has_no_effect() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a UNIQUE)", json!([])).await;
    let failing = make_transaction_batch("SELECT 1", &["INSERT OR FAIL INTO t VALUES(1), (2), (1)"], "SELECT 1");
    post_pipeline(&server, &Value::Null, failing).await;
    let single = json!({ "statements": ["INSERT OR FAIL INTO t VALUES(4), (4)"] });
    assert_eq!(server.post("/", &single.to_string()).await.status, 400);
    // The legacy endpoint is also atomic when a statement reads a connection setting.
    let legacy_batch =
        json!({ "statements": ["INSERT INTO t VALUES(3)", "PRAGMA foreign_keys", "INSERT INTO missing VALUES(1)"] });
    assert_eq!(server.post("/", &legacy_batch.to_string()).await.status, 400);
    for statements in [
        ["INSERT INTO t VALUES(3)", "ROLLBACK", "SELECT 1"],
        ["INSERT INTO t VALUES(3)", "SAVEPOINT a", "bad"],
    ] {
        let body = json!({ "statements": statements }).to_string();
        assert_eq!(server.post("/", &body).await.status, 400);
    }
    let temp_batch = json!({ "statements": ["CREATE TEMP TABLE copy(a)", "INSERT INTO t SELECT a FROM copy"] });
    assert_eq!(server.post("/", &temp_batch.to_string()).await.status, 200);
    let uncommitted_batch = json!({ "statements": ["BEGIN", "INSERT INTO t VALUES(4)"] });
    assert_eq!(server.post("/", &uncommitted_batch.to_string()).await.status, 400);
    let read = "WITH all_rows AS (SELECT a FROM t) SELECT replace(count(*), '0', 'none') AS a FROM all_rows";
    let remaining_rows = execute_sql(&server, read, json!([])).await;
    assert_eq!(remaining_rows["rows"][0][0]["value"], "none");
}

/// Runs statements on one stream, and returns the result or the error of each.
async fn execute_on_one_stream(server: &TestServer, statements: &[&str]) -> Vec<Value> {
    let requests = statements.iter().map(|sql| make_execute_request(sql)).collect();
    let response = post_pipeline(server, &Value::Null, requests).await;
    let outcome = |result: &Value| result.get("error").unwrap_or(&result["response"]["result"]).clone();
    response["results"].as_array().unwrap().iter().map(outcome).collect()
}

#[tokio::test]
async fn committed_batch_is_not_reported_as_rolled_back_if_a_result_is_too_large() {
    let server = TestServer::start_leader().await;
    execute_sql(&server, "CREATE TABLE t(a)", json!([])).await;
    // The result contains 13 MB of control characters, which JSON escaping expands to 78 MB.
    let large =
        "WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 130) SELECT printf('%.100000c', char(1)) FROM c";
    let batch = make_transaction_batch(
        "SELECT 1",
        &["INSERT INTO t VALUES(1)", large],
        "SELECT count(*) FROM t",
    );
    let response = post_pipeline(&server, &Value::Null, batch).await;
    let result = &response["results"][0]["response"]["result"];
    let message = result["step_errors"][3]["message"].as_str().unwrap();
    assert!(message.starts_with("the transaction was committed"), "{message}");
    assert!(result["step_results"][4].is_object(), "COMMIT should succeed");
    assert!(result["step_results"][5].is_null(), "ROLLBACK should be skipped");
    assert_eq!(result["step_results"][6]["rows"][0][0]["value"], "1");
}

#[test]
fn reply_without_an_outcome_reports_every_step_as_unknown() {
    let kinds = ["BEGIN", "DELETE FROM t", "COMMIT"].map(sql_syntax::classify);
    let add = |code: &str| {
        let mut results = ResultWriter::new(ResultFormat::Pipeline);
        let outcome = add_reply(&WriteReply::failed("", code), &kinds, &mut results);
        let to_code = |step: Option<Result<(), HranaError>>| step.map(|step| step.err().map(|error| error.code));
        (outcome, results.outcomes.into_iter().map(to_code).collect::<Vec<_>>())
    };
    for code in [protocol::request::REPLY_NOT_KEPT, protocol::request::KEY_EXPIRED] {
        let (outcome, steps) = add(code);
        assert!(matches!(outcome, GroupOutcome::Unknown(_)));
        assert_eq!(steps, [Some(Some("TRANSACTION_UNKNOWN")); 3]);
    }
}

#[tokio::test]
async fn read_only_batch_cannot_write() {
    let server = TestServer::start_leader().await;
    execute_on_one_stream(&server, &["CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"]).await;
    let mut batch = make_transaction_batch("SELECT 1", &["DELETE FROM t"], "SELECT count(*) FROM t");
    batch[0]["batch"]["steps"][1]["stmt"]["sql"] = json!("BEGIN TRANSACTION READONLY");
    let response = post_pipeline(&server, &Value::Null, batch).await;
    let result = &response["results"][0]["response"]["result"];
    assert_eq!(result["step_errors"][2]["code"], "SQLITE_READONLY", "{response}");
    assert_eq!(result["step_results"][5]["rows"][0][0]["value"], "1");
}

#[tokio::test]
async fn last_insert_rowid_is_unchanged_by_statements_that_insert_no_rowid() {
    let server = TestServer::start_leader().await;
    let schema = [
        "CREATE TABLE post(id INTEGER PRIMARY KEY)",
        "CREATE TABLE tag(name PRIMARY KEY) WITHOUT ROWID",
        "CREATE VIEW last AS SELECT last_insert_rowid()",
    ];
    execute_on_one_stream(&server, &schema).await;
    let insert = json!([make_execute_request("INSERT INTO post VALUES(1)")]);
    let first = post_pipeline(&server, &Value::Null, insert).await;
    execute_sql(&server, "INSERT INTO post VALUES(4242)", json!([])).await;
    let statements = [
        "INSERT INTO tag VALUES('a')",
        "CREATE INDEX by_name ON tag(name)",
        "SELECT * FROM last",
    ];
    let response = post_pipeline(&server, &first["baton"], json!(statements.map(make_execute_request))).await;
    assert_eq!(response["results"][0]["response"]["result"]["last_insert_rowid"], "1");
    assert_eq!(response["results"][2]["response"]["result"]["rows"][0][0]["value"], "1");
}

#[tokio::test]
async fn transaction_control_follows_sqlite() {
    let server = TestServer::start_leader().await;
    let steps = [
        ("CREATE TABLE t(a UNIQUE)", None),
        ("BEGIN", None),
        ("INSERT INTO t VALUES(1)", None),
        ("COMMIT these words", Some("SQL_INPUT_ERROR")),
        ("INSERT OR ROLLBACK INTO t VALUES(1)", Some("SQLITE_CONSTRAINT")),
        ("ROLLBACK", None),
        ("CREATE TEMP TABLE copy(a)", Some("SQLITE_MISUSE")),
        ("BEGIN", None),
        ("CREATE TEMP TABLE copy(a)", None),
        ("INSERT INTO t VALUES(1)", None),
        ("COMMIT", Some("SQLITE_MISUSE")),
        ("DROP TABLE copy", None),
        ("COMMIT", None),
    ];
    let results = execute_on_one_stream(&server, &steps.map(|(sql, _)| sql)).await;
    for ((sql, code), result) in steps.iter().zip(&results) {
        assert_eq!(result["code"].as_str(), *code, "{sql}: {result}");
    }
    assert!(results[6]["message"].as_str().unwrap().contains("run BEGIN"));
}

#[tokio::test]
async fn commit_fails_while_a_temp_table_exists() {
    let server = TestServer::start_leader().await;
    let create = "CREATE TEMP TABLE copy(a INTEGER PRIMARY KEY AUTOINCREMENT)";
    for (script, is_rejected) in [
        ("BEGIN; #; COMMIT", true),
        ("SAVEPOINT a; #; RELEASE a", true),
        ("BEGIN; #; SAVEPOINT a; DROP TABLE copy; ROLLBACK TO a; COMMIT", true),
        ("BEGIN; #; ALTER TABLE copy RENAME TO b; DROP TABLE b; COMMIT", false),
        ("BEGIN; SAVEPOINT a; #; ROLLBACK TO a; COMMIT", false),
        ("BEGIN; #; ROLLBACK; BEGIN; COMMIT", false),
    ] {
        let script = format!("{}; SELECT * FROM copy; ROLLBACK", script.replace('#', create));
        let statements: Vec<_> = script.split("; ").collect();
        let results = execute_on_one_stream(&server, &statements).await;
        let codes: Vec<_> = results.iter().map(|result| result["code"].as_str()).collect();
        // After a rejected COMMIT, the table and the transaction still exist.
        let mut expected = vec![None; statements.len() - 3];
        expected.extend(if is_rejected {
            [Some("SQLITE_MISUSE"), None, None]
        } else {
            [None, Some("SQLITE_UNKNOWN"), Some("SQLITE_UNKNOWN")]
        });
        assert_eq!(codes, expected, "{script}");
    }
}

#[tokio::test]
async fn a_request_can_leave_a_temp_table_behind_only_at_the_end_of_its_session() {
    let server = TestServer::start_leader().await;
    execute_on_one_stream(&server, &["CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"]).await;
    let copy = ["CREATE TEMP TABLE copy AS SELECT * FROM t", "DELETE FROM t"];
    let count = "SELECT count(*) FROM t";
    for path in [
        "/db/execute?sqlite_code&transaction",
        "/db/execute?sqlite_code&transaction=false",
    ] {
        let session = [("x-quorlite-session", "new")];
        let body = json!(copy).to_string();
        let response = server.send(hyper::Method::POST, path, &session, &body).await;
        assert!(response.body.contains("SQLITE_MISUSE"), "{}", response.body);
    }
    let batch = |after| make_transaction_batch("SELECT 1", &copy, after);
    for (requests, commit_error, rows) in [
        (json!([batch(count)[0]]), Some("SQLITE_MISUSE"), "1"),
        (batch("INSERT INTO t SELECT * FROM copy"), Some("SQLITE_MISUSE"), "1"),
        (batch(count), None, "0"),
    ] {
        let response = post_pipeline(&server, &Value::Null, requests).await;
        let errors = &response["results"][0]["response"]["result"]["step_errors"];
        assert_eq!(errors[4]["code"].as_str(), commit_error, "{response}");
        let counted = execute_sql(&server, count, json!([])).await;
        assert_eq!(counted["rows"][0][0]["value"], rows, "{response}");
    }
}

#[tokio::test]
async fn a_read_only_batch_reports_the_settings_of_its_stream() {
    let server = TestServer::start_leader().await;
    let read = "SELECT foreign_keys || recursive_triggers FROM pragma_foreign_keys, pragma_recursive_triggers";
    for (setting, expected) in [("recursive_triggers=ON", "11"), ("foreign_keys=OFF", "00")] {
        let statements = ["BEGIN", "PRAGMA foreign_keys", read, "COMMIT", "ROLLBACK"];
        let ok = |step: usize| json!({ "type": "ok", "step": step });
        let conditions = [
            Value::Null,
            ok(0),
            ok(1),
            ok(2),
            json!({ "type": "not", "cond": ok(3) }),
        ];
        let to_step = |(sql, condition)| json!({ "stmt": { "sql": sql }, "condition": condition });
        let steps: Vec<Value> = statements.into_iter().zip(conditions).map(to_step).collect();
        let batch = json!({ "type": "batch", "batch": { "steps": steps } });
        let requests = json!([make_execute_request(&format!("PRAGMA {setting}")), batch]);
        let response = post_pipeline(&server, &Value::Null, requests).await;
        let results = &response["results"][1]["response"]["result"]["step_results"];
        assert_eq!(results[1]["rows"][0][0]["value"], expected[..1], "{response}");
        assert_eq!(results[2]["rows"][0][0]["value"], expected, "{response}");
    }
}

#[tokio::test]
async fn arguments_must_match_the_parameters() {
    let server = TestServer::start_leader().await;
    let value = json!({ "type": "integer", "value": "7" });
    let named = |name: &str| json!({ "sql": "SELECT $1", "named_args": [{ "name": name, "value": value }] });
    let statements = [
        named("$1"),
        named("$2"),
        json!({ "sql": "SELECT ?", "args": [value, value] }),
        json!({ "sql": "SELECT :a", "named_args": [{ "name": "a", "value": value }, { "name": "b", "value": value }] }),
    ];
    let requests = json!(statements.map(|statement| json!({ "type": "execute", "stmt": statement })));
    let results = &post_pipeline(&server, &Value::Null, requests).await["results"];
    assert_eq!(results[0]["response"]["result"]["rows"][0][0], value);
    assert_eq!(results[1]["error"]["code"], "ARGS_INVALID");
    assert_eq!(results[2]["error"]["code"], "ARGS_INVALID");
    assert_eq!(results[3]["error"]["message"], "too many args: expected 1, got 2");
}

#[tokio::test]
async fn cors_preflight_allows_idempotency_transaction_and_session_headers() {
    let origin = "https://app.example";
    let server = TestServer::start_leader_with(|api, _| api.allow_origin = Some(origin.to_owned())).await;
    let headers = [
        ("origin", origin),
        ("access-control-request-headers", "idempotency-key"),
    ];
    let response = server.send(hyper::Method::OPTIONS, "/db/execute", &headers, "").await;
    let allowed = response.header("access-control-allow-headers").unwrap();
    for name in ["Idempotency-Key", "X-Quorlite-Transaction", "X-Quorlite-Session"] {
        assert!(allowed.contains(name), "{allowed}");
    }
    let exposed = response.header("access-control-expose-headers").unwrap();
    for name in [
        "X-Quorlite-Leader",
        "X-Quorlite-Next",
        "X-Quorlite-Replica",
        "X-Quorlite-Session",
    ] {
        assert!(exposed.contains(name), "{exposed}");
    }
}

#[tokio::test]
async fn case_sensitive_like_applies_to_the_queries_of_its_stream_only() {
    let server = TestServer::start_leader().await;
    let query = "SELECT 'a' LIKE 'A'";
    let results = execute_on_one_stream(&server, &["PRAGMA case_sensitive_like=ON", query]).await;
    assert_eq!(results[1]["rows"][0][0]["value"], "0");
    // A SQLite connection that has run `PRAGMA case_sensitive_like` cannot parse this index definition.
    let index = "CREATE INDEX i ON t(a) WHERE a LIKE 'x%'";
    let results = execute_on_one_stream(&server, &["CREATE TABLE t(a)", index, "SELECT * FROM t", query]).await;
    assert_eq!(results[2]["rows"], json!([]), "{results:?}");
    assert_eq!(results[3]["rows"][0][0]["value"], "1");
}

#[tokio::test]
async fn timeout_pragma_limits_the_statements_of_its_stream() {
    let server = TestServer::start_leader().await;
    let endless =
        "INSERT INTO t WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i FROM n) SELECT i FROM n WHERE i = 0";
    let steps = [
        "CREATE TABLE t(a)",
        "PRAGMA db_timeout=200",
        endless,
        "BEGIN",
        endless,
        "PRAGMA db_timeout",
    ];
    let results = execute_on_one_stream(&server, &steps).await;
    for result in [&results[2], &results[4]] {
        assert!(result["message"].as_str().unwrap().contains("timeout"), "{result}");
    }
    assert_eq!(results[5]["rows"][0][0]["value"], "200");
}
