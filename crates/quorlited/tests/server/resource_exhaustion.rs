//! Tests a node with too few file descriptors. The system tests cover full and read-only disks.

use http_wire::Request;
use launcher::TestServer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::support::server::temp_data_dir;

const CREATE_TABLE: &str = r#"["CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)"]"#;
const INSERT_ROWS: &str =
    r#"["INSERT INTO t(a) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 30000) SELECT x FROM c"]"#;
/// A write that needs a temporary file for its statement journal, which SQLite uses to roll the statement back.
const UPDATE_ALL_ROWS: &str = r#"["UPDATE t SET a=a+100000"]"#;

#[tokio::test]
async fn idle_connections_do_not_starve_the_store_of_descriptors() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start_in_shell("ulimit -n 256", &[], &dir, &[]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    server.post_text("/db/execute", INSERT_ROWS).await;
    let mut idle = Vec::new();
    for _ in 0..300 {
        idle.push(TcpStream::connect(&server.http).await.unwrap());
    }
    // Use the newest connection. The server has reached its connection limit, so it closes older idle connections to
    // accept this one.
    let newest = idle.last_mut().unwrap();

    let request = Request::post("/db/execute", UPDATE_ALL_ROWS);
    let response = request.send_on_async(newest).await.unwrap();
    assert!(
        response.text().contains(r#""rows_affected":30000"#),
        "{response}\n{}",
        server.log()
    );
    drop(idle);
    server.wait_for("/readyz", |response| response.status == 200).await;
    server.stop().await;
}

#[tokio::test]
async fn streams_and_downloads_beyond_their_descriptors_are_rejected() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start_in_shell("ulimit -n 256", &[], &dir, &[]).await;
    // A backup of this size does not fit in the socket buffers, so its download stays open.
    let create = r#"["CREATE TABLE t AS SELECT zeroblob(8000000) FROM (VALUES(1), (2), (3))"]"#;
    server.post_text("/db/execute", create).await;
    let mut clients = Vec::new();
    for (path, count_max) in [("/db/changes", 64), ("/db/backup", 4)] {
        for number in 0..=count_max {
            let mut client = TcpStream::connect(&server.http).await.unwrap();
            let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n");
            client.write_all(request.as_bytes()).await.unwrap();
            let mut status_line = [0; 12];
            client.read_exact(&mut status_line).await.unwrap();
            let expected = if number < count_max { "200" } else { "503" };
            assert_eq!(str::from_utf8(&status_line[9..]), Ok(expected), "{path} {number}");
            clients.push(client);
        }
    }
    let written = server.post_text("/db/execute", r#"["CREATE TABLE u(a)"]"#).await;
    assert!(!written.contains("error"), "{written}");
    drop(clients);
    server
        .wait_for("/db/backup?fmt=sql&tables=u", |response| response.status == 200)
        .await;
}
