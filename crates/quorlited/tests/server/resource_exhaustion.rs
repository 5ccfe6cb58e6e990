//! Tests a node with too few file descriptors. The system tests cover full and read-only disks.

use http_wire::Request;
use launcher::TestServer;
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
