//! Tests loading databases into a real node.

use http_wire::{Request, Response};
use hyper::Method;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::request::UPLOAD_CHUNK_BYTES;
use crate::tests::{TestResponse, TestServer};

fn status_and_body(response: &TestResponse) -> (u16, &str) {
    (response.status, &response.body)
}

async fn query_table_summary(server: &TestServer) -> String {
    server
        .get("/db/query?q=SELECT+count(*),+max(length(b))+FROM+t")
        .await
        .body
}

#[tokio::test]
async fn file_is_uploaded_in_chunks_and_loaded() {
    let source = TestServer::start_leader().await;
    let long = "x".repeat(3 * UPLOAD_CHUNK_BYTES);
    let body = format!("[\"CREATE TABLE t(b)\", [\"INSERT INTO t VALUES(?)\", \"{long}\"]]");
    assert_eq!(source.post("/db/execute", &body).await.status, 200);
    let file = source.get("/db/backup?fmt=delete").await.bytes;
    assert!(file.len() > 3 * UPLOAD_CHUNK_BYTES);

    let server = TestServer::start_leader().await;
    let response = server.post_bytes("/db/load", &file).await;
    assert_eq!(status_and_body(&response), (200, "{\"results\":[]}"));
    assert_eq!(response.header("x-rqlite-served-by"), Some("here:4001"));
    assert_eq!(query_table_summary(&server).await, query_table_summary(&source).await);
}

#[tokio::test]
async fn sql_load_returns_the_last_statements_result() {
    let server = TestServer::start_leader().await;
    let response = server
        .post("/db/load", "CREATE TABLE t(b); INSERT INTO t VALUES(1), (2)")
        .await;
    assert_eq!(
        status_and_body(&response),
        (200, "{\"results\":[{\"last_insert_id\":2,\"rows_affected\":2}]}")
    );
    let response = server.post("/db/load", "INSERT INTO nowhere VALUES(1)").await;
    assert_eq!(
        status_and_body(&response),
        (
            200,
            r#"{"results":[{"error":"no such table: nowhere","error_v2":{"message":"no such table: nowhere","sqlite":{"code":1,"extended_code":1}}}]}"#
        )
    );
}

#[tokio::test]
async fn sql_load_ignores_journal_mode_and_vacuum() {
    let server = TestServer::start_leader().await;
    let text = "PRAGMA journal_mode=MEMORY; CREATE TABLE t(b); INSERT INTO t VALUES('a'); VACUUM;";
    let response = server.post("/db/load", text).await;
    assert_eq!(
        status_and_body(&response),
        (200, "{\"results\":[{\"last_insert_id\":1,\"rows_affected\":1}]}")
    );
    assert!(query_table_summary(&server).await.contains("[[1,1]]"));
}

#[tokio::test]
async fn invalid_bodies_are_rejected_with_specific_errors() {
    let server = TestServer::start_leader().await;
    let nothing = server.post("/db/load", "").await;
    assert_eq!(nothing.status, 400);
    assert!(nothing.body.starts_with("the body is empty"), "{}", nothing.body);
    for target in ["/db/load", "/boot"] {
        let compressed = server
            .post_bytes(target, &[b"\x1f\x8b\x08\x00", [0; 40].as_slice()].concat())
            .await;
        assert_eq!(compressed.status, 400, "{target}");
        assert!(compressed.body.contains("gunzip -c FILE"), "{}", compressed.body);
    }
    let response = server.post_bytes("/db/load", b"SELECT '\xff'").await;
    let expected = "{\"results\":[{\"error\":\"string field contains invalid UTF-8\",\"error_v2\":{\"message\":\"string field contains invalid UTF-8\"}}],\"error\":\"string field contains invalid UTF-8\"}";
    assert_eq!(status_and_body(&response), (200, expected));
    let response = server.post_bytes("/db/load", b"SELECT 1;\n\nSELECT 'Z\xfcrich'").await;
    assert!(response.body.contains("invalid UTF-8 (line 3)"), "{}", response.body);
    for (dump, message) in [
        (
            "CREATE TABLE t(a);\n/* a *\nCREATE TABLE u(a);",
            "line 2: the comment has no closing",
        ),
        (
            "BEGIN; CREATE TABLE t(a);\nROLLBACK;",
            "line 2: the dump ends with ROLLBACK",
        ),
        ("-- DumpCREATE TABLE t(a);", "only comments"),
    ] {
        let response = server.post("/db/load", dump).await;
        assert!(response.body.contains(message), "{}", response.body);
    }
    // The rejected dumps have not created the table.
    let utf16: Vec<u8> = "\u{feff}CREATE TABLE t(é)"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    let response = server.post_bytes("/db/load", &utf16).await;
    assert!(
        response.status == 200 && !response.body.contains("error"),
        "{}",
        response.body
    );
    let response = server
        .post("/db/load", &format!("SQLite format 3\0{}", "x".repeat(5000)))
        .await;
    assert_eq!(response.status, 500);
    let prefix = "error swapping databases: invalid SQLite data";
    assert!(response.body.starts_with(prefix), "{}", response.body);
}

#[tokio::test]
async fn body_too_large_for_the_disk_is_rejected_before_upload() {
    let server = TestServer::start_leader().await;
    for target in ["/db/load", "/boot"] {
        let mut socket = TcpStream::connect(server.address().await).await.unwrap();
        let head = Request::post(target, "").with_header("Content-Length", "9000000000000000");
        socket.write_all(&head.encode()).await.unwrap();
        let response = Response::read_async(&mut socket).await.unwrap();
        assert_eq!(response.status, 507, "{response}");
        assert!(
            response.text().contains("not enough disk space on this node"),
            "{response}"
        );
    }
}

#[tokio::test]
async fn load_with_same_idempotency_key_runs_once_and_requires_same_body() {
    let server = TestServer::start_leader().await;
    let headers = [("idempotency-key", "once")];
    server.post("/db/load", "CREATE TABLE t(b)").await;
    for (text, status) in [
        ("INSERT INTO t VALUES('a')", 200),
        ("INSERT INTO t VALUES('a')", 200),
        ("INSERT INTO t VALUES('b')", 422),
    ] {
        let response = server.send(Method::POST, "/db/load", &headers, text).await;
        assert_eq!(response.status, status, "{}", response.body);
    }
    assert!(query_table_summary(&server).await.contains("[[1,1]]"));
}

#[tokio::test]
async fn boot_validates_the_body_before_checking_leadership() {
    let server = TestServer::without_leader().await;
    for (body, status, text) in [
        ("SQLite format 3\0".to_owned(), 503, "EOF\n"),
        (String::new(), 503, "EOF\n"),
        ("x".repeat(100), 400, "invalid SQLite data\n"),
        ("SQLite format 3\0 and some more bytes".to_owned(), 503, "not leader\n"),
    ] {
        assert_eq!(status_and_body(&server.post("/boot", &body).await), (status, text));
    }
}
