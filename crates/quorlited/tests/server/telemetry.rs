//! Tests the readings, their history and the query log.

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};
use telemetry::readings::{READINGS, Source};

use crate::support::server::temp_data_dir;

async fn list_samples(server: &TestServer, query: &str) -> Vec<Value> {
    let response = server.get(&format!("/metrics/samples{query}")).await;
    assert_eq!(response.header("cache-control"), Some("no-store"), "{response:?}");
    response.json()["values"].as_array().unwrap().clone()
}

#[tokio::test]
async fn history_survives_a_graceful_restart() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-node-id", "n1"]).await;
    let first = list_samples(&server, "").await.remove(0);
    assert_eq!(first["errors"], json!({"raft": "store not open"}));
    assert_eq!(first["values"]["http"]["queries"], 0);
    server.stop().await;

    let server = TestServer::start(&dir, &["-node-id", "n1"]).await;
    let samples = list_samples(&server, "").await;
    assert_eq!(samples[0], first);
    let time = first["timestamp"].as_str().unwrap();
    assert_eq!(list_samples(&server, &format!("?since={time}")).await[0], samples[1]);
    assert_eq!(list_samples(&server, &format!("?at={time}")).await, samples[..1]);
    for (query, status, message) in [
        ("at=2001-01-01T00:00:00Z", 404, "no retained sample"),
        ("at=", 400, "at must be an RFC3339 timestamp"),
        ("since=yesterday", 400, "since must be an RFC3339 timestamp"),
        ("at=&since=", 400, "at and since are mutually exclusive"),
    ] {
        let response = server.get(&format!("/metrics/samples?{query}")).await;
        assert_eq!(response.status, status, "{query}");
        assert!(response.body.starts_with(message), "{response:?}");
    }
}

#[tokio::test]
async fn readings_count_statements_and_errors() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    server.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    server.post("/db/execute", r#"["DROP TABLE missing"]"#).await;
    server
        .post("/db/query", r#"["SELECT 1", "SELECT b", "SELECT c"]"#)
        .await;
    server.post("/db/request", r#"["SELECT 1"]"#).await;
    server
        .post("/db/execute?queue&wait", r#"["DELETE FROM t", "DELETE FROM t"]"#)
        .await;
    let vars = server.get("/debug/vars").await.json();
    for (group, name, expected) in [
        ("http", "executions", 3),
        ("http", "execute_stmts_rx", 2),
        ("http", "query_stmts_rx", 3),
        ("http", "request_stmts_rx", 1),
        ("http", "queued_executions_num_stmts_rx", 2),
        ("db", "execution_errors", 1),
        ("db", "query_errors", 2),
    ] {
        assert_eq!(vars[group][name], expected, "{group}.{name}");
    }
    assert_eq!(vars["raft"]["role"], "Leader");
    assert_eq!(vars["cmdline"], Value::Null);
    for (group, name) in [
        ("memstats", "HeapAlloc"),
        ("process", "cpu_time"),
        ("store.files", "dir_size"),
    ] {
        assert!(vars[group][name].as_u64() > Some(0), "{group}.{name}");
    }
}

/// A counter with a mistyped source would silently stay at 0.
#[tokio::test]
async fn every_reading_has_an_existing_source() {
    let (temp_dir, dir) = temp_data_dir();
    let config = temp_dir.path().join("backup.json");
    let bucket = json!({"dir": temp_dir.path().join("bucket"), "name": "main.sqlite"});
    std::fs::write(
        &config,
        json!({"type": "file", "interval": "1h", "sub": bucket}).to_string(),
    )
    .unwrap();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let collector = format!("-otlp-endpoint={}", listener.local_addr().unwrap());
    let backup = format!("-auto-backup={}", config.display());
    let flags = [
        &*backup,
        &collector,
        "-otlp-insecure",
        "-cdc-config=stdout",
        "-auto-optimize-int=1h",
    ];
    let server = TestServer::start(&dir, &flags).await;
    for reading in READINGS {
        let selectors = match &reading.source {
            Source::Sum(selectors) => *selectors,
            Source::Max(selector) | Source::Seconds(selector) => std::slice::from_ref(selector),
            Source::Role => &[],
        };
        for selector in selectors {
            // These families have no series on a healthy single node.
            let is_empty = ["quorlite_problem{", "quorlite_raft_follower_"]
                .iter()
                .any(|name| selector.starts_with(name));
            let expected = match selector.split_once('{') {
                Some(_) if !is_empty => format!("\n{selector} "),
                Some((name, _)) => format!("# TYPE {name} "),
                None => format!("# TYPE {selector} "),
            };
            server
                .wait_for("/metrics", |response| response.body.contains(&expected))
                .await;
        }
    }
}

#[tokio::test]
async fn query_log_has_one_line_for_each_statement() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-query-log=stderr", "-raft-log-level=ERROR"]).await;
    let insert = |value: &str| json!([["INSERT INTO pet VALUES(?)", value]]).to_string();
    server
        .post("/db/execute", r#"["CREATE TABLE pet(nick)", "", "DELETE FROM pet"]"#)
        .await;
    server.post("/db/execute", &insert("two\nlines")).await;
    server.post("/db/execute?queue&wait", &insert("queued")).await;
    let begun = server.post("/db/transaction", "").await.json();
    let headers = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    let statements = r#"[["INSERT INTO pet VALUES(?)", "in a transaction"], "SELECT 7"]"#;
    server.send(Method::POST, "/db/request", &headers, statements).await;
    server.send(Method::POST, "/db/transaction/commit", &headers, "").await;
    for path in ["/db/execute", "/db/query"] {
        server.post(path, r#"["SELECT unprepared"]"#).await;
    }
    // The first read runs on a thread, and later ones can run inline.
    for nick in ["a", "b", "c"] {
        server
            .post(
                "/db/query",
                &json!([["SELECT 1 FROM pet WHERE nick = :nick", {"nick": nick}]]).to_string(),
            )
            .await;
    }
    server.wait_for_log("nick = 'c'").await;
    let log = server.log();
    assert!(!log.contains("unprepared"), "{log}");
    for sql in [
        "CREATE TABLE pet",
        "DELETE FROM pet",
        "'queued'",
        "'in a transaction'",
        "SELECT 7",
        "= 'a'",
        "= 'b'",
        "'two\\nlines'",
    ] {
        assert_eq!(
            log.lines()
                .filter(|line| line.contains(sql) && line.contains("duration="))
                .count(),
            1,
            "{sql}\n{log}"
        );
    }
}

#[tokio::test]
async fn query_log_applies_its_threshold_to_each_statement() {
    let (temp_dir, dir) = temp_data_dir();
    let config = temp_dir.path().join("query-log.json");
    std::fs::write(&config, r#"{"min_duration": "200ms", "no_expanded_sql": true}"#).unwrap();
    let server = TestServer::start(&dir, &["-query-log", config.to_str().unwrap()]).await;
    let endless = "WITH n(i) AS (SELECT ? UNION ALL SELECT i FROM n) SELECT count(*) FROM n";
    // The empty statement needs no time even on a saturated machine.
    let statements = json!([["-- at once"], [endless, "hunter2"]]).to_string();
    server.post("/db/query?db_timeout=1s", &statements).await;
    server.wait_for_log(endless).await;
    let log = server.log();
    assert!(!log.contains("hunter2") && !log.contains("-- at once"), "{log}");
}
