//! Tests backups of a real node.

use std::io::Read;

use flate2::read::GzDecoder;

use crate::tests::TestServer;

async fn start_server_with_tables() -> TestServer {
    let server = TestServer::start_leader().await;
    let created = server
        .post(
            "/db/execute",
            r#"["CREATE TABLE a(x)", "CREATE TABLE b(x)", "INSERT INTO a VALUES(7)"]"#,
        )
        .await;
    assert_eq!(created.status, 200);
    server
}

#[tokio::test]
async fn dump_is_an_alias_of_the_sql_backup() {
    let server = start_server_with_tables().await;
    let expected = server.get("/db/backup?fmt=sql").await.body;
    for target in ["/dump", "/dump?preserve_row_ids=true", "/dump?fmt=binary"] {
        let response = server.get(target).await;
        assert_eq!((response.status, &response.body), (200, &expected), "{target}");
    }
}

#[tokio::test]
async fn each_format_has_its_content_type() {
    let server = start_server_with_tables().await;
    for (query, prefix, content_type) in [
        ("", "SQLite format 3\0", "application/octet-stream"),
        ("?fmt=binary", "SQLite format 3\0", "application/octet-stream"),
        ("?fmt=delete", "SQLite format 3\0", "application/octet-stream"),
        ("?vacuum", "SQLite format 3\0", "application/octet-stream"),
        ("?noleader", "SQLite format 3\0", "application/octet-stream"),
        ("?fmt=sql", "PRAGMA foreign_keys=OFF;", "application/sql"),
    ] {
        let response = server.get(&format!("/db/backup{query}")).await;
        assert_eq!(response.status, 200, "{query}");
        assert_eq!(response.header("content-type"), Some(content_type), "{query}");
        assert!(response.bytes.starts_with(prefix.as_bytes()), "{query}");
        let length = (query != "?fmt=sql").then(|| response.bytes.len().to_string());
        assert_eq!(response.header("content-length"), length.as_deref(), "{query}");
    }
    let text = server.get("/db/backup?fmt=sql&tables=a,%20,").await.body;
    assert!(text.contains("INSERT INTO") && !text.contains("TABLE b"), "{text}");
    let mistyped = server.get("/db/backup?fmt=sql&tables=a,nowhere").await;
    assert_eq!(mistyped.status, 400, "{}", mistyped.body);
    assert!(
        mistyped.body.contains("no such table: nowhere; available tables: a, b"),
        "{}",
        mistyped.body
    );
    let rejected = server.get("/db/backup?at=7").await;
    assert!(
        rejected.status == 400 && rejected.body.contains("automatic backups are not enabled"),
        "{}",
        rejected.body
    );
    let status = server.get("/status?key=last_backup_time").await;
    assert!(status.body.contains("20"), "{}", status.body);
}

#[tokio::test]
async fn compressed_backup_matches_the_uncompressed_backup() {
    let server = start_server_with_tables().await;
    let response = server.get("/db/backup?fmt=sql&compress").await;
    assert_eq!(response.header("content-type"), Some("application/sql"));
    assert_eq!(response.header("content-encoding"), None);
    let mut plain = String::new();
    GzDecoder::new(&response.bytes[..]).read_to_string(&mut plain).unwrap();
    assert_eq!(plain, server.get("/db/backup?fmt=sql").await.body);
}

#[tokio::test]
async fn vacuum_with_sql_or_delete_format_is_rejected() {
    let server = TestServer::start_leader().await;
    for query in ["vacuum&fmt=sql", "vacuum&fmt=delete"] {
        let response = server.get(&format!("/db/backup?{query}")).await;
        assert_eq!((response.status, &*response.body), (500, "invalid backup format\n"));
    }
}

#[tokio::test]
async fn unknown_format_and_tables_without_sql_format_are_rejected() {
    let server = TestServer::start_leader().await;
    for (query, text) in [
        (
            "fmt=csv",
            "unknown fmt \"csv\"; valid formats are binary, delete and sql\n",
        ),
        ("tables=a", "the tables parameter requires fmt=sql\n"),
    ] {
        let response = server.get(&format!("/db/backup?{query}")).await;
        assert_eq!((response.status, &*response.body), (400, text));
    }
}

#[tokio::test]
async fn backup_without_a_leader_requires_the_noleader_parameter() {
    let server = TestServer::without_leader().await;
    assert_eq!(server.get("/db/backup").await.status, 503);
    assert_eq!(server.get("/db/backup?noleader").await.status, 200);
}
