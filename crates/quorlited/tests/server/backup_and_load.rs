//! Tests backing up a whole database from one server, and importing it into other servers with `/db/load` or `/boot`.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use bytes::Bytes;
use launcher::{Addresses, TestServer};
use serde_json::Value;

use crate::support::cluster::TestCluster;
use crate::support::server::{assert_same_content, temp_data_dir};

/// A request that creates an ordinary table, a `WITHOUT ROWID` table, a virtual table, an index, a trigger and a view.
/// It inserts about 5,000 rows, which take more than a megabyte.
const SETUP_REQUEST: &str = r#"[
    "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a TEXT, b BLOB, c REAL)",
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 5000) INSERT INTO t(a, b, c) SELECT 'it''s; é ' || i, randomblob(200), i / 7.0 FROM n",
    "CREATE INDEX t_a ON t(a)",
    "CREATE TABLE w(k TEXT PRIMARY KEY, v) WITHOUT ROWID",
    "INSERT INTO w VALUES('x', 1), ('y', NULL)",
    "CREATE VIRTUAL TABLE f USING fts5(body)",
    "INSERT INTO f SELECT a FROM t WHERE id % 50 = 0",
    "CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO f VALUES(old.a); END",
    "CREATE VIEW v AS SELECT count(*) FROM t"
]"#;

/// Starts a server and runs [`SETUP_REQUEST`] on it. Returns the temporary directory, the server and the database's
/// content hash.
async fn start_server_with_data() -> (tempfile::TempDir, TestServer, Value) {
    let (temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let created = server.post_text("/db/execute", SETUP_REQUEST).await;
    assert!(!created.contains("error"), "{created}");
    let hash = fetch_content_hash(&server).await;
    (temp_dir, server, hash)
}

async fn fetch_content_hash(server: &TestServer) -> Value {
    server.get("/quorlite/hash").await.json()["hash"].clone()
}

async fn load_database(server: &TestServer, bytes: Bytes) {
    let (status, response) = server.post_bytes("/db/load", bytes).await;
    assert!(
        status == 200 && !response.contains("error"),
        "{status}: {response}\n{}",
        server.log()
    );
}

#[tokio::test]
async fn every_backup_format_loads_with_identical_content() {
    let (_temp_dir, source, expected) = start_server_with_data().await;
    let cluster = TestCluster::form().await;
    for (target, node) in [
        ("/db/backup", 0),
        ("/db/backup?fmt=delete", 1),
        ("/db/backup?vacuum", 2),
    ] {
        let response = cluster.nodes[node]
            .post_text("/db/execute", r#"["CREATE TABLE other(x)"]"#)
            .await;
        assert!(!response.contains("error"), "{response}");
        load_database(&cluster.nodes[node], source.download(target).await).await;
        assert_same_content(&cluster.nodes).await;
        assert_eq!(fetch_content_hash(&cluster.nodes[0]).await, expected, "{target}");
    }
    let backup = cluster.nodes[2].download("/db/backup").await;
    let (_other, other) = start_empty_server().await;
    load_database(&other, backup).await;
    assert_eq!(fetch_content_hash(&other).await, expected);
    let (_text, text) = start_empty_server().await;
    load_database(&text, source.download("/db/backup?fmt=sql").await).await;
    let count = text
        .post_text(
            "/db/query",
            r#"["SELECT count(*) FROM f('\"4950\"')", "SELECT * FROM v"]"#,
        )
        .await;
    assert!(count.contains("[[1]]") && count.contains("[[5000]]"), "{count}");
    assert_eq!(
        text.download("/db/backup?fmt=sql").await,
        source.download("/db/backup?fmt=sql").await
    );
}

#[tokio::test]
async fn follower_serves_backups_locally_with_all_acknowledged_writes() {
    let cluster = TestCluster::form().await;
    cluster.nodes[0]
        .post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#)
        .await;
    for number in 0..20 {
        let response = cluster.nodes[0]
            .post_text("/db/execute", &format!(r#"["INSERT INTO t VALUES({number})"]"#))
            .await;
        assert!(!response.contains("error"), "{response}");
        let dump = cluster.nodes[1 + number % 2].download("/db/backup?fmt=sql").await;
        let row = format!("VALUES({number});");
        assert!(String::from_utf8_lossy(&dump).contains(&row), "{row}");
    }
    let metrics = cluster.nodes[0].get("/metrics").await;
    assert_eq!(
        metrics.metric(r#"quorlite_peer_requests_received_total{type="backup"}"#),
        Some(0)
    );
}

async fn start_empty_server() -> (tempfile::TempDir, TestServer) {
    let (temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    (temp_dir, server)
}

#[tokio::test]
async fn boot_import_is_replicated_to_a_joining_node_and_survives_a_restart() {
    let (_temp_dir, source, expected) = start_server_with_data().await;
    let backup = source.download("/db/backup").await;
    let (temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    let first = TestServer::spawn(&dir, &addresses, &["-node-id", "n1"]);
    first.wait_ready().await;
    first.post_text("/db/execute", r#"["CREATE TABLE old(x)"]"#).await;
    assert_eq!(
        first.post_bytes("/boot", backup.clone()).await,
        (200, String::new()),
        "{}",
        first.log()
    );
    assert_eq!(fetch_content_hash(&first).await, expected);
    let (_joined, joiner_dir) = temp_data_dir();
    let joiner = TestServer::spawn(
        &joiner_dir,
        &Addresses::free(),
        &["-node-id", "n2", "-join", &first.raft],
    );
    joiner.wait_ready().await;
    joiner
        .wait_for("/quorlite/hash", |response| response.json()["hash"] == expected)
        .await;
    let rejected = first.post_bytes("/boot", backup).await;
    assert_eq!(rejected, (503, "not single-node\n".to_owned()));
    drop(joiner);
    first.stop().await;
    let again = TestServer::spawn(&dir, &addresses, &["-node-id", "n1"]);
    again
        .wait_for("/db/query?level=none&q=SELECT+*+FROM+v", |response| {
            response.body.contains("[[5000]]")
        })
        .await;
    assert_eq!(fetch_content_hash(&again).await, expected);
    drop(temp_dir);
}

#[tokio::test]
async fn only_an_interrupted_download_is_logged_as_a_failure() {
    const FAILURE: &str = "backup failed while streaming";
    let (_temp_dir, server, _) = start_server_with_data().await;
    for _ in 0..30 {
        server.download("/db/backup").await;
    }
    assert!(!server.log().contains(FAILURE), "{}", server.log());

    // The database must not fit in the sockets' buffers.
    let large = r#"["CREATE TABLE large AS SELECT zeroblob(30000000)"]"#;
    server.post_text("/db/execute", large).await;
    let mut stream = TcpStream::connect(&server.http).unwrap();
    write!(stream, "GET /db/backup HTTP/1.1\r\nHost: {}\r\n\r\n", server.http).unwrap();
    stream.read_exact(&mut [0; 1000]).unwrap();
    drop(stream);
    server.wait_for_log(FAILURE).await;
}
