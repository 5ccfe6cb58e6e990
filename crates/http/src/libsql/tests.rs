//! Requests as clients send them, over real HTTP to a real node. Most were recorded from published clients.

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::handshake::client::Response;
use tokio_tungstenite::tungstenite::{self, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::tests::World;

/// Sends requests on one stream, and returns the answer.
async fn pipeline(world: &World, baton: &Value, requests: Value) -> Value {
    let body = json!({ "baton": baton, "requests": requests });
    let answered = world.post("/v2/pipeline", &body.to_string()).await;
    assert_eq!(answered.status, 200, "{}", answered.body);
    assert_eq!(answered.header("content-type"), Some("application/json"));
    serde_json::from_str(&answered.body).unwrap()
}

/// Runs one statement on a stream of its own, and returns its result or its error.
async fn execute(world: &World, sql: &str, args: Value) -> Value {
    let statement = json!({ "sql": sql, "args": args, "named_args": [], "want_rows": true });
    let requests = json!([{ "type": "execute", "stmt": statement }, { "type": "close" }]);
    let answer = pipeline(world, &Value::Null, requests).await;
    assert_eq!(answer["baton"], Value::Null);
    let result = &answer["results"][0];
    match result["type"].as_str() {
        Some("ok") => result["response"]["result"].clone(),
        _ => result["error"].clone(),
    }
}

fn step(sql: &str, condition: Value) -> Value {
    json!({ "stmt": { "sql": sql }, "condition": condition })
}

/// A batch as `@libsql/client` sends it: a transaction of these statements, between two others.
fn batch(before: &str, statements: &[&str], after: &str) -> Value {
    let mut steps = vec![step(before, Value::Null), step("BEGIN DEFERRED", Value::Null)];
    for sql in statements {
        steps.push(step(sql, json!({ "type": "ok", "step": steps.len() - 1 })));
    }
    let commit = steps.len();
    steps.push(step("COMMIT", json!({ "type": "ok", "step": commit - 1 })));
    let failed = json!({ "type": "not", "cond": { "type": "ok", "step": commit } });
    steps.push(step("ROLLBACK", failed));
    steps.push(step(after, Value::Null));
    json!([{ "type": "batch", "batch": { "steps": steps } }, { "type": "close" }])
}

#[tokio::test]
async fn each_type_comes_back_as_it_was_sent() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(id INTEGER PRIMARY KEY, a Text)", json!([])).await;
    let args = json!([
        { "type": "null" },
        { "type": "integer", "value": "9007199254740993" },
        { "type": "float", "value": 1 },
        { "type": "float", "value": 0.1 },
        { "type": "text", "value": "<é>\"" },
        { "type": "blob", "base64": "AQ==" },
        { "type": "blob", "base64": "AQI" },
    ]);
    let result = execute(&world, "SELECT ?, ?, ?, ?, ?, ?, ?; -- all types", args).await;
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
    let inserted = execute(&world, "INSERT INTO t(a) VALUES('x'), ('y')", json!([])).await;
    assert_eq!(inserted["affected_row_count"], 2);
    assert_eq!(inserted["last_insert_rowid"], "2");
    let selected = execute(&world, "SELECT a, 1 FROM t", json!([])).await;
    assert_eq!(
        selected["cols"],
        json!([{ "name": "a", "decltype": "TEXT" }, { "name": "1", "decltype": null }])
    );
    assert_eq!(selected["last_insert_rowid"], Value::Null);
    let returned = execute(&world, "INSERT INTO t(id) VALUES(7), (9) RETURNING a", json!([])).await;
    assert_eq!(returned["rows"], json!([[{ "type": "null" }], [{ "type": "null" }]]));
    assert_eq!(returned["last_insert_rowid"], "9");
    execute(&world, "DELETE FROM t WHERE id > 2", json!([])).await;
    let returned = execute(&world, "UPDATE t SET a='z' RETURNING id", json!([])).await;
    assert_eq!(returned["affected_row_count"], 2);
    assert_eq!(returned["rows"][1][0]["value"], "2");
}

#[tokio::test]
async fn an_error_has_the_code_that_programs_look_for() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(a UNIQUE, b REFERENCES t(a))", json!([])).await;
    execute(&world, "INSERT INTO t(a) VALUES(1)", json!([])).await;
    for (sql, code, text) in [
        (
            "INSERT INTO t(a) VALUES(1)",
            "SQLITE_CONSTRAINT",
            "UNIQUE constraint failed: t.a",
        ),
        // On by default, unlike in SQLite.
        (
            "INSERT INTO t VALUES(2, 3)",
            "SQLITE_CONSTRAINT",
            "FOREIGN KEY constraint failed",
        ),
        ("SELECT * FROM missing", "SQL_INPUT_ERROR", "no such table: missing"),
        ("SELEC 1", "SQL_PARSE_ERROR", "near \"SELEC\": syntax error"),
        ("SELECT ?", "ARGS_INVALID", "not enough args"),
        ("SELECT 1; SELECT 2", "SQL_MANY_STATEMENTS", "several statements"),
        (" -- ", "SQL_NO_STATEMENT", "no statement"),
        ("COMMIT", "SQLITE_UNKNOWN", "no transaction is active"),
    ] {
        let error = execute(&world, sql, json!([])).await;
        assert_eq!(error["code"], code, "{sql}: {error}");
        assert!(error["message"].as_str().unwrap().contains(text), "{sql}: {error}");
    }
}

#[tokio::test]
async fn a_batch_commits_as_a_whole_or_not_at_all() {
    let world = World::leading().await;
    let schema = [
        "CREATE TABLE p(id INTEGER PRIMARY KEY);\n",
        "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
    ];
    let answer = pipeline(
        &world,
        &Value::Null,
        batch("PRAGMA foreign_keys=off", &schema, "PRAGMA foreign_keys=on"),
    )
    .await;
    let result = &answer["results"][0]["response"]["result"];
    assert_eq!(result["step_errors"], json!([null, null, null, null, null, null, null]));
    assert_eq!(result["step_results"][5], Value::Null, "the ROLLBACK did not run");

    let statements = [
        "INSERT INTO p VALUES(1)",
        "SELECT * FROM p",
        "INSERT INTO p VALUES(1)",
        "INSERT INTO p VALUES(2)",
    ];
    let answer = pipeline(
        &world,
        &Value::Null,
        batch("SELECT 1", &statements, "SELECT count(*) FROM p"),
    )
    .await;
    let result = &answer["results"][0]["response"]["result"];
    assert_eq!(result["step_results"][3]["rows"][0][0]["value"], "1", "{answer}");
    assert_eq!(result["step_errors"][4]["code"], "SQLITE_CONSTRAINT");
    assert_eq!(result["step_results"][5], Value::Null);
    assert_eq!(result["step_results"][8]["rows"][0][0]["value"], "0");

    // Only COMMIT finds that this one has no parent.
    let answer = pipeline(
        &world,
        &Value::Null,
        batch(
            "SELECT 1",
            &["INSERT INTO c VALUES(7)", "SELECT 1"],
            "SELECT count(*) FROM c",
        ),
    )
    .await;
    let result = &answer["results"][0]["response"]["result"];
    assert_eq!(
        result["step_errors"][4]["extended_code"], "SQLITE_CONSTRAINT_FOREIGNKEY",
        "{answer}"
    );
    assert_eq!(result["step_results"][6]["rows"][0][0]["value"], "0");
}

#[tokio::test]
async fn a_stream_keeps_its_settings_and_texts() {
    let world = World::leading().await;
    let requests = json!([
        { "type": "sequence", "sql": "CREATE TABLE t(a PRIMARY KEY, b REFERENCES t); PRAGMA foreign_keys=0; INSERT INTO t VALUES(1, 2);" },
        { "type": "store_sql", "sql_id": 7, "sql": "INSERT INTO t VALUES(:a, $b)" },
        { "type": "get_autocommit" },
    ]);
    let answer = pipeline(&world, &Value::Null, requests).await;
    assert_eq!(
        answer["results"][0],
        json!({ "type": "ok", "response": { "type": "sequence" } })
    );
    assert_eq!(answer["results"][2]["response"]["is_autocommit"], true);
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
    let answer = pipeline(&world, &answer["baton"], requests).await;
    let results = &answer["results"];
    assert_eq!(results[0]["response"]["result"]["affected_row_count"], 1, "{answer}");
    assert_eq!(results[1]["response"]["result"]["rows"][0][0]["value"], "0");
    assert_eq!(results[2]["response"]["result"]["rows"][0][0]["value"], "wal");
    assert_eq!(results[4]["type"], "error");
}

#[tokio::test]
async fn a_cursor_answers_in_lines() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(a)", json!([])).await;
    let steps = json!([
        step("INSERT INTO t VALUES(5)", Value::Null),
        step("SELECT a FROM t", Value::Null),
        step("SELECT 1", json!({ "type": "error", "step": 0 })),
        step("SELECT x", Value::Null),
    ]);
    let answered = world
        .post("/v3/cursor", &json!({ "batch": { "steps": steps } }).to_string())
        .await;
    assert_eq!(answered.header("content-type"), Some("text/plain"));
    let lines: Vec<Value> = answered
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
            json!({ "type": "step_error", "step": 3, "error": { "message": "SQL input error: no such column: x", "code": "SQL_INPUT_ERROR" } }),
        ]
    );
    assert_eq!(
        lines[7],
        json!({ "type": "replication_index", "replication_index": null })
    );
}

#[tokio::test]
async fn a_cursor_is_longer_than_what_fits_into_memory() {
    const ROWS: usize = 70;
    let world = World::leading().await;
    let sql = format!(
        "WITH r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < {ROWS}) SELECT zeroblob(1000000) FROM r"
    );
    let steps = json!([
        step(&sql, Value::Null),
        step("SELECT 1", json!({ "type": "is_autocommit" }))
    ]);
    let body = json!({ "batch": { "steps": steps } }).to_string();
    let answered = world.post("/v3/cursor", &body).await;
    assert_eq!(answered.header("content-length"), None);
    let kinds: Vec<_> = answered.body.lines().map(|line| &line[..16]).collect();
    assert_eq!(kinds.len(), 1 + 2 + ROWS + 3 + 1);
    assert_eq!(kinds.last(), Some(&"{\"type\":\"replica"));
    // In one piece its results must fit.
    let body = json!({ "requests": [run(&sql)] }).to_string();
    let answered = world.post("/v3/pipeline", &body).await;
    assert!(answered.body.contains("RESPONSE_TOO_LARGE"));
}

#[tokio::test]
async fn a_statement_is_described_before_it_runs() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(a INTEGER)", json!([])).await;
    let describe = |sql: &str| json!({ "type": "describe", "sql": sql, "sql_id": null });
    let requests = json!([
        describe("SELECT a, ? FROM t WHERE a=:a; SELECT 2"),
        describe("INSERT INTO t VALUES(@a)"),
        describe("BEGIN;"),
        describe("SELECT * FROM missing"),
    ]);
    let answer = pipeline(&world, &Value::Null, requests).await;
    let result = |place: usize| answer["results"][place]["response"]["result"].clone();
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
    assert_eq!(answer["results"][3]["error"]["code"], "SQL_INPUT_ERROR");
}

#[tokio::test]
async fn old_versions_are_answered() {
    let world = World::leading().await;
    let statements = json!({ "statements": ["CREATE TABLE t(a)", { "q": "INSERT INTO t VALUES(?)", "params": [1.5] }, "SELECT *, x'01', 7 FROM t"] });
    let answered = world.post("/", &statements.to_string()).await;
    let answer: Value = serde_json::from_str(&answered.body).unwrap();
    assert_eq!(answer[1]["results"]["rows_written"], 1, "{answer}");
    assert_eq!(answer[2]["results"]["rows"], json!([[1.5, { "base64": "AQ" }, 7]]));
    let failing = json!({ "statements": ["DELETE FROM t", "SELECT * FROM u"] });
    let answered = world.post("/", &failing.to_string()).await;
    assert_eq!(answered.status, 400);
    assert!(answered.body.contains("no such table: u"), "{}", answered.body);

    let statement = json!({ "stmt": { "sql": "SELECT count(*) FROM t", "args": [] } });
    let answered = world.post("/v1/execute", &statement.to_string()).await;
    let answer: Value = serde_json::from_str(&answered.body).unwrap();
    assert_eq!(answer["result"]["rows"][0][0]["value"], "1");
    let batch = json!({ "batch": { "steps": [step("SELECT 1", Value::Null)] } });
    let answered = world.post("/v1/batch", &batch.to_string()).await;
    let answer: Value = serde_json::from_str(&answered.body).unwrap();
    assert_eq!(answer["result"]["step_results"][0]["rows"][0][0]["value"], "1");
    assert_eq!(world.get("/version").await.status, 200);
}

#[tokio::test]
async fn a_page_of_another_site_gets_nothing() {
    let world = World::leading().await;
    let body = json!({ "requests": [] }).to_string();
    for headers in [
        &[("origin", "http://evil.example")][..],
        // Nobody has checked this token: the node has no users.
        &[("origin", "http://evil.example"), ("authorization", "Bearer invented")],
        &[("sec-fetch-site", "cross-site")],
    ] {
        let answered = world.send(hyper::Method::POST, "/v2/pipeline", headers, &body).await;
        assert_eq!(answered.status, 403, "{headers:?}");
    }
    let headers = [
        ("origin", "http://evil.example"),
        ("access-control-request-method", "POST"),
    ];
    let answered = world.send(hyper::Method::OPTIONS, "/v2/pipeline", &headers, "").await;
    assert_eq!(answered.header("access-control-allow-origin"), None);
}

#[tokio::test]
async fn a_request_that_breaks_the_protocol_is_refused_whole() {
    let world = World::leading().await;
    let later =
        json!([{ "type": "batch", "batch": { "steps": [step("SELECT 1", json!({ "type": "ok", "step": 0 }))] } }]);
    for body in [
        "[]".to_owned(),
        json!({ "baton": "x" }).to_string(),
        json!({ "requests": [{ "type": "dance" }] }).to_string(),
        json!({ "requests": [{ "type": "execute", "stmt": {} }] }).to_string(),
        json!({ "requests": later }).to_string(),
    ] {
        let answered = world.post("/v3/pipeline", &body).await;
        assert_eq!(answered.status, 400, "{body}");
        assert_eq!(answered.header("content-type"), Some("application/json"));
        let error: Value = serde_json::from_str(&answered.body).unwrap();
        assert!(error["error"].is_string() && error["error"] == error["message"] && error["code"].is_string());
    }
}

#[tokio::test]
async fn a_page_of_an_allowed_site_is_let_in() {
    let site = "https://app.example";
    let world = World::leading_with(|api, _| api.allow_origin = Some(format!("{site}, https://other.example"))).await;
    for (origin, allowed) in [(site, Some(site)), ("http://evil.example", None)] {
        let headers = [("origin", origin), ("access-control-request-method", "POST")];
        let answered = world.send(hyper::Method::OPTIONS, "/v2/pipeline", &headers, "").await;
        assert_eq!(answered.header("access-control-allow-origin"), allowed);
        let body = json!({ "requests": [] }).to_string();
        let answered = world
            .send(hyper::Method::POST, "/v2/pipeline", &[("origin", origin)], &body)
            .await;
        assert_eq!(answered.status == 200, allowed.is_some());
        assert_eq!(
            connect(&world, "/", &[("origin", origin)]).await.is_ok(),
            allowed.is_some()
        );
    }
}

type Socket = WebSocketStream<TcpStream>;

/// Asks for a WebSocket, with more headers.
async fn connect(
    world: &World,
    path: &str,
    headers: &[(&'static str, &str)],
) -> Result<(Socket, Response), tungstenite::Error> {
    let mut request = format!("ws://here:4001{path}").into_client_request().unwrap();
    for (name, value) in headers {
        request.headers_mut().insert(*name, value.parse().unwrap());
    }
    let socket = TcpStream::connect(world.address().await).await.unwrap();
    client_async(request, socket).await
}

#[tokio::test]
async fn a_socket_has_many_streams() {
    let world = World::leading().await;
    let (mut socket, response) = connect(&world, "/", &[("sec-websocket-protocol", "hrana3,hrana2,hrana1")])
        .await
        .unwrap();
    assert_eq!(response.headers()["sec-websocket-protocol"], "hrana2");
    let request = |id: i32, request: Value| json!({ "type": "request", "request_id": id, "request": request });
    // Clients do not wait for an answer before they go on.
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
    let mut answers = Vec::new();
    while answers.len() < 7 {
        let message = socket.next().await.unwrap().unwrap();
        answers.push(serde_json::from_str::<Value>(message.to_text().unwrap()).unwrap());
    }
    assert_eq!(answers[0], json!({ "type": "hello_ok" }));
    answers.sort_by_key(|answer| answer["request_id"].as_i64());
    assert_eq!(answers[1]["response"]["type"], "open_stream");
    assert_eq!(answers[3]["response"]["result"]["rows"][0][0]["value"], "x");
    assert_eq!(answers[4]["error"]["code"], "SQL_INPUT_ERROR");
    assert_eq!(answers[5]["error"]["code"], "STREAM_EXPIRED");
    assert_eq!(answers[6]["response"]["type"], "close_stream");
}

#[tokio::test]
async fn a_page_of_another_site_gets_no_socket() {
    let world = World::leading().await;
    for headers in [
        &[("origin", "http://evil.example")][..],
        &[("origin", "http://evil.example"), ("authorization", "Bearer invented")],
    ] {
        for path in ["/", "/readyz"] {
            let Err(tungstenite::Error::Http(refused)) = connect(&world, path, headers).await else {
                panic!("{path} {headers:?}: a socket");
            };
            assert_eq!(refused.status(), 403);
        }
    }
    assert!(connect(&world, "/", &[("origin", "http://here:4001")]).await.is_ok());
}

#[tokio::test]
async fn a_column_changes_as_drizzle_asks() {
    let world = World::leading().await;
    let run = async |sql: &str| execute(&world, sql, json!([])).await;
    run("CREATE TABLE `t` (`id` integer PRIMARY KEY, `name` text, CHECK(id > 0))").await;
    run("CREATE INDEX i ON t(name)").await;
    run("INSERT INTO t(name) VALUES('a'), (NULL)").await;
    let strict = "ALTER TABLE `t` ALTER COLUMN \"name\" TO \"name\" text NOT NULL DEFAULT 'x';";
    let refused = run(strict).await;
    assert!(
        refused["message"]
            .as_str()
            .unwrap()
            .contains("do not fit the new definition"),
        "{refused}"
    );
    let text = async || run("SELECT sql FROM sqlite_schema WHERE name='t'").await["rows"][0][0]["value"].clone();
    assert_eq!(
        text().await,
        "CREATE TABLE `t` (`id` integer PRIMARY KEY, `name` text, CHECK(id > 0))"
    );
    run("UPDATE t SET name='b' WHERE name IS NULL").await;
    let altered = run(strict).await;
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

fn run(sql: &str) -> Value {
    json!({ "type": "execute", "stmt": { "sql": sql } })
}

#[tokio::test]
async fn a_transaction_lasts_over_requests() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(a PRIMARY KEY, b REFERENCES t)", json!([])).await;
    let begun = pipeline(
        &world,
        &Value::Null,
        json!([run("BEGIN IMMEDIATE"), run("INSERT INTO t(a) VALUES(1)")]),
    )
    .await;
    assert_eq!(
        begun["results"][1]["response"]["result"]["affected_row_count"], 1,
        "{begun}"
    );
    let inner = json!([
        run("SAVEPOINT s"),
        run("DELETE FROM t"),
        run("ROLLBACK TO s"),
        run("INSERT INTO t VALUES(2, 9)")
    ]);
    let answer = pipeline(&world, &begun["baton"], inner).await;
    assert_eq!(answer["results"][3]["error"]["code"], "SQLITE_CONSTRAINT", "{answer}");
    let count = "SELECT count(*) FROM t";
    assert_eq!(execute(&world, count, json!([])).await["rows"][0][0]["value"], "0");
    let requests = json!([run(count), { "type": "get_autocommit" }, run("COMMIT"), { "type": "get_autocommit" }]);
    let answer = pipeline(&world, &answer["baton"], requests).await;
    assert_eq!(
        answer["results"][0]["response"]["result"]["rows"][0][0]["value"], "1",
        "{answer}"
    );
    assert_eq!(answer["results"][1]["response"]["is_autocommit"], false);
    assert_eq!(answer["results"][3]["response"]["is_autocommit"], true);
    assert_eq!(execute(&world, count, json!([])).await["rows"][0][0]["value"], "1");
}

#[tokio::test]
async fn a_savepoint_alone_begins_a_transaction() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(a)", json!([])).await;
    let insert = |value: i32| run(&format!("INSERT INTO t VALUES({value})"));
    let autocommit = json!({ "type": "get_autocommit" });
    let requests = json!([
        run("SAVEPOINT a"),
        insert(1),
        run("SAVEPOINT A"),
        insert(2),
        run("RELEASE a"),
        run("SAVEPOINT b"),
        insert(3),
        run("ROLLBACK TO b"),
        autocommit,
    ]);
    let answer = pipeline(&world, &Value::Null, requests).await;
    assert_eq!(answer["results"][8]["response"]["is_autocommit"], false, "{answer}");
    let count = "SELECT count(*) FROM t";
    assert_eq!(execute(&world, count, json!([])).await["rows"][0][0]["value"], "0");
    let requests = json!([
        run("RELEASE SAVEPOINT a"),
        autocommit,
        run("RELEASE a"),
        run("ROLLBACK TO a")
    ]);
    let answer = pipeline(&world, &answer["baton"], requests).await;
    assert_eq!(answer["results"][1]["response"]["is_autocommit"], true, "{answer}");
    for place in [2, 3] {
        let error = answer["results"][place]["error"]["message"].as_str().unwrap();
        assert!(error.contains("no such savepoint: a"), "{error}");
    }
    assert_eq!(execute(&world, count, json!([])).await["rows"][0][0]["value"], "2");
}

#[tokio::test]
async fn a_lost_transaction_fails_until_its_end() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(a)", json!([])).await;
    let begun = pipeline(
        &world,
        &Value::Null,
        json!([run("BEGIN"), run("INSERT INTO t VALUES(1)")]),
    )
    .await;
    // Another connection of the client ends it, as a time-out would.
    pipeline(&world, &begun["baton"], json!([{ "type": "close" }])).await;
    let insert = run("INSERT INTO t VALUES(2)");
    let requests = json!([insert, { "type": "get_autocommit" }, run("COMMIT"), run("ROLLBACK"), insert]);
    let answer = pipeline(&world, &begun["baton"], requests).await;
    let results = &answer["results"];
    assert_eq!(results[0]["error"]["code"], "TRANSACTION_TIMEOUT", "{answer}");
    assert_eq!(results[1]["response"]["is_autocommit"], false);
    assert_eq!(results[2]["type"], "error");
    assert_eq!(results[3]["type"], "ok", "{answer}");
    assert_eq!(results[4]["type"], "ok", "{answer}");
    let rows = execute(&world, "SELECT a FROM t", json!([])).await["rows"].clone();
    assert_eq!(rows, json!([[{ "type": "integer", "value": "2" }]]));
}

#[tokio::test]
async fn a_table_of_the_transaction_is_described() {
    let world = World::leading().await;
    let requests = json!([
        run("BEGIN"),
        run("CREATE TABLE t(a INTEGER)"),
        { "type": "describe", "sql": "SELECT a FROM t WHERE a=?" },
        { "type": "describe", "sql": "INSERT INTO t VALUES(:a)" },
        { "type": "close" },
    ]);
    let answer = pipeline(&world, &Value::Null, requests).await;
    let described = &answer["results"][2]["response"]["result"];
    assert_eq!(
        described["cols"],
        json!([{ "name": "a", "decltype": "INTEGER" }]),
        "{answer}"
    );
    assert_eq!(described["params"], json!([{ "name": null }]));
    assert_eq!(
        answer["results"][3]["response"]["result"]["params"],
        json!([{ "name": ":a" }])
    );
    assert_eq!(
        execute(&world, "SELECT * FROM t", json!([])).await["code"],
        "SQL_INPUT_ERROR"
    );
}

#[tokio::test]
async fn counters_belong_to_a_stream() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(id INTEGER PRIMARY KEY, a)", json!([])).await;
    let run = |sql: &str| json!([{ "type": "execute", "stmt": { "sql": sql } }]);
    let first = pipeline(&world, &Value::Null, run("INSERT INTO t VALUES(10, 'x')")).await;
    execute(&world, "INSERT INTO t VALUES(500, 'another client')", json!([])).await;
    let second = pipeline(
        &world,
        &first["baton"],
        run("INSERT INTO t(a) VALUES(last_insert_rowid())"),
    )
    .await;
    let read = run("SELECT a, last_insert_rowid(), changes() FROM t ORDER BY id DESC LIMIT 1");
    let third = pipeline(&world, &second["baton"], read).await;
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
async fn a_batch_that_fails_leaves_nothing() {
    let world = World::leading().await;
    execute(&world, "CREATE TABLE t(a UNIQUE)", json!([])).await;
    let failing = batch("SELECT 1", &["INSERT OR FAIL INTO t VALUES(1), (2), (1)"], "SELECT 1");
    pipeline(&world, &Value::Null, failing).await;
    // The oldest form of the protocol, with a statement that concerns the connection.
    let old =
        json!({ "statements": ["INSERT INTO t VALUES(3)", "PRAGMA foreign_keys", "INSERT INTO missing VALUES(1)"] });
    assert_eq!(world.post("/", &old.to_string()).await.status, 400);
    let open = json!({ "statements": ["BEGIN", "INSERT INTO t VALUES(4)"] });
    world.post("/", &open.to_string()).await;
    let read = "WITH all_rows AS (SELECT a FROM t) SELECT replace(count(*), '0', 'none') AS a FROM all_rows";
    let left = execute(&world, read, json!([])).await;
    assert_eq!(left["rows"][0][0]["value"], "none");
}
