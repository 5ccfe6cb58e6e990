//! Tests the ways to stop a write that would never finish: a timeout, cancellation, a disconnect and a shutdown.

use launcher::TestServer;

use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

/// A write that never finishes. Each SQLite virtual machine instruction in it is slow, so a limit on the number of
/// instructions would not stop the write before the test times out.
const ENDLESS_WRITE: &str = "[\"INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) \
                       SELECT sum(length(printf('%.900000c', 'x') || x)) FROM c\"]";

/// Waits until `leader` is executing a write, and returns the write's ID.
async fn wait_for_running_write(leader: &TestServer) -> u64 {
    let listed = leader
        .wait_for("/quorlite/queries", |response| {
            response.json()["queries"][0]["kind"] == "write"
        })
        .await;
    listed.json()["queries"][0]["id"].as_u64().unwrap()
}

/// Sends an endless write to `node`, and closes the connection once `leader` is executing the write.
async fn abandon_endless_write(node: &TestServer, leader: &TestServer) {
    tokio::select! {
        response = node.post("/db/execute", ENDLESS_WRITE) => panic!("the write finished: {}", response.body),
        _ = wait_for_running_write(leader) => {}
    }
}

#[tokio::test]
async fn endless_write_can_be_stopped_through_any_node() {
    let cluster = TestCluster::form().await;
    let leader = &cluster.nodes[0];
    leader.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    for node in &cluster.nodes[..2] {
        let timed_out = node.post_text("/db/execute?db_timeout=100ms", ENDLESS_WRITE).await;
        assert!(timed_out.contains("execute timeout"), "{timed_out}");

        let dump = format!(
            "INSERT INTO t VALUES(0); {};",
            &ENDLESS_WRITE[2..ENDLESS_WRITE.len() - 2]
        );
        let timed_out = node.post_text("/db/load?db_timeout=100ms", &dump).await;
        assert!(timed_out.contains("execute timeout"), "{timed_out}");

        let cancel = async {
            let target = format!("/quorlite/queries?id={}", wait_for_running_write(leader).await);
            assert_eq!(leader.send(hyper::Method::DELETE, &target, &[], "").await.status, 200);
        };
        let (canceled, ()) = tokio::join!(node.post("/db/execute", ENDLESS_WRITE), cancel);
        assert!(canceled.body.contains("write_discarded"), "{}", canceled.body);

        abandon_endless_write(node, leader).await;
        let written = node.post_text("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
        assert!(!written.contains("error"), "{written}");
    }
    let rows = cluster.nodes[2].post_text("/db/query", r#"["SELECT a FROM t"]"#).await;
    assert!(rows.contains("[[1],[1]]"), "{rows}");
}

#[tokio::test]
async fn timeout_after_an_rtree_write_does_not_stop_the_node() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let create = r#"["CREATE VIRTUAL TABLE place USING rtree(id, x0, x1)"]"#;
    server.post_text("/db/execute", create).await;
    let request = r#"["INSERT INTO place VALUES(1, 0, 1)",
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) FROM c"]"#;
    let timed_out = server.post_text("/db/request?db_timeout=200ms", request).await;
    assert!(timed_out.contains("timeout"), "{timed_out}");
    let request = r#"["INSERT INTO place VALUES(2, 0, 1)", "SELECT id FROM place"]"#;
    let rows = server.post_text("/db/request", request).await;
    assert!(rows.contains(r#""values":[[2]]"#), "{rows}");
    server.stop().await;
}

#[tokio::test]
async fn default_timeout_applies_unless_the_request_sets_its_own() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-db-write-timeout=1ms"]).await;
    let created = server
        .post_text("/db/execute?db_timeout=1m", r#"["CREATE TABLE t(a)"]"#)
        .await;
    assert!(!created.contains("error"), "{created}");
    let timed_out = server.post_text("/db/execute", ENDLESS_WRITE).await;
    assert!(timed_out.contains("execute timeout"), "{timed_out}");
    server.stop().await;
}

#[tokio::test]
async fn default_timeout_does_not_apply_to_a_load() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-db-write-timeout=1ms"]).await;
    let dump = "CREATE TABLE t(a); INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c \
                LIMIT 300000) SELECT max(x) FROM c;";
    let loaded = server.post_text("/db/load", dump).await;
    assert!(!loaded.contains("error"), "{loaded}");
    let rows = server.post_text("/db/query", r#"["SELECT a FROM t"]"#).await;
    assert!(rows.contains("[[300000]]"), "{rows}");
    server.stop().await;
}

/// Waits until `leader` lists exactly `count` running or waiting writes.
async fn wait_for_write_count(leader: &TestServer, count: usize) {
    leader
        .wait_for("/quorlite/queries", |response| {
            response.json()["queries"].as_array().map(Vec::len) == Some(count)
        })
        .await;
}

#[tokio::test]
async fn retry_waits_for_the_attempt_whose_client_disconnected() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-db-write-timeout=0s"]).await;
    server.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let target = "/db/execute?timeout=10m";
    let insert = r#"["INSERT INTO t VALUES(1)"]"#;
    let send_with_key = || server.send(hyper::Method::POST, target, &[("idempotency-key", "once")], insert);

    // The endless write keeps all later writes in the queue until it is canceled.
    let disconnect_and_retry = async {
        let endless_id = wait_for_running_write(&server).await;
        tokio::select! {
            response = send_with_key() => panic!("the first attempt finished: {}", response.body),
            response = server.post(target, insert) => panic!("the write without a key finished: {}", response.body),
            () = wait_for_write_count(&server, 3) => {}
        }
        // Both clients have disconnected, but only the write without a key is canceled.
        wait_for_write_count(&server, 2).await;
        let cancel_endless_write = async {
            wait_for_write_count(&server, 3).await;
            let target = format!("/quorlite/queries?id={endless_id}");
            assert_eq!(server.send(hyper::Method::DELETE, &target, &[], "").await.status, 200);
        };
        tokio::join!(send_with_key(), cancel_endless_write).0
    };
    let (_, retried) = tokio::join!(server.post(target, ENDLESS_WRITE), disconnect_and_retry);
    assert!(retried.body.contains(r#""last_insert_id":1,"#), "{}", retried.body);
    // The attempts can run in either order, so wait for both before counting the rows.
    wait_for_write_count(&server, 0).await;
    let rows = server
        .post_text("/db/query?level=strong", r#"["SELECT a FROM t"]"#)
        .await;
    assert!(rows.contains("[[1]]"), "{rows}");
    server.stop().await;
}

#[tokio::test]
async fn running_write_does_not_block_shutdown_or_restart() {
    let (_temp_dir, dir) = temp_data_dir();
    let args = ["-drain-timeout=0s"];
    let mut server = TestServer::start(&dir, &args).await;
    server.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let json = [("content-type", "application/json")];
    let stop = async {
        wait_for_running_write(&server).await;
        server.send_signal("TERM");
    };
    let _ = tokio::join!(
        server.try_send(hyper::Method::POST, "/db/execute", &json, ENDLESS_WRITE),
        stop
    );
    assert_eq!(server.wait_for_exit().await.code(), Some(0), "{}", server.log());
    let server = TestServer::start(&dir, &args).await;
    let written = server.post_text("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
    assert!(!written.contains("error"), "{written}");
    server.stop().await;
}
