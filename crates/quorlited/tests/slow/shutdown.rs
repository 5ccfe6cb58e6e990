//! Tests that a node with the default shutdown flags finishes its open transactions and flushes its queued writes after
//! SIGTERM, despite slow writes.

use std::time::{Duration, Instant};

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

const ENDLESS_WRITE: &str =
    r#"["INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT max(x) FROM c"]"#;

/// The documented limit. Docker kills a process 10 seconds after SIGTERM.
const SHUTDOWN_TIME_MAX: Duration = Duration::from_secs(8);

async fn create_table(server: &TestServer) {
    let created = server.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    assert!(!created.contains("error"), "{created}");
}

async fn queue_write(server: &TestServer, body: &str) {
    assert_eq!(server.post("/db/execute?queue&noleader", body).await.status, 200);
}

async fn wait_for_running_write(leader: &TestServer) {
    let is_listed = |listed: Value| listed["queries"][0]["kind"] == "write";
    leader
        .wait_for("/quorlite/queries", |response| is_listed(response.json()))
        .await;
}

/// Sends SIGTERM, and returns when it was sent.
fn terminate(server: &TestServer) -> Instant {
    server.send_signal("TERM");
    Instant::now()
}

async fn assert_exits_in_time(server: &mut TestServer, terminated_at: Instant, code: i32) {
    assert_eq!(server.wait_for_exit().await.code(), Some(code), "{}", server.log());
    assert!(terminated_at.elapsed() < SHUTDOWN_TIME_MAX, "{}", server.log());
}

async fn read_rows(server: &TestServer) -> Value {
    let rows = server.get("/db/query?level=linearizable&q=SELECT+a+FROM+t").await;
    rows.json()["results"][0]["values"].take()
}

#[tokio::test]
async fn slow_write_is_canceled_and_the_queue_is_flushed() {
    let (_temp_dir, dir) = temp_data_dir();
    let mut server = TestServer::start(&dir, &[]).await;
    create_table(&server).await;
    let stop = async {
        wait_for_running_write(&server).await;
        queue_write(&server, r#"["INSERT INTO t VALUES(1)"]"#).await;
        terminate(&server)
    };
    let key = [("idempotency-key", "slow")];
    let (slow, terminated_at) = tokio::join!(server.send(Method::POST, "/db/execute", &key, ENDLESS_WRITE), stop);
    assert!(slow.body.contains("write_discarded"), "{}", slow.body);
    assert_exits_in_time(&mut server, terminated_at, 0).await;
    assert_eq!(read_rows(&TestServer::start(&dir, &[]).await).await, json!([[1]]));
}

#[tokio::test]
async fn queue_is_flushed_while_a_transaction_holds_the_write_lock() {
    let (_temp_dir, dir) = temp_data_dir();
    let mut server = TestServer::start(&dir, &["-txn-lock-idle-timeout=10m"]).await;
    create_table(&server).await;
    let started = server.post("/db/transaction", r#"{"mode":"write"}"#).await.json();
    let within = [("x-quorlite-transaction", started["transaction"].as_str().unwrap())];
    let insert = r#"["INSERT INTO t VALUES(1)"]"#;
    assert_eq!(
        server.send(Method::POST, "/db/execute", &within, insert).await.status,
        200
    );
    queue_write(&server, r#"["INSERT INTO t VALUES(2)"]"#).await;
    let terminated_at = terminate(&server);
    assert_exits_in_time(&mut server, terminated_at, 0).await;
    assert_eq!(read_rows(&TestServer::start(&dir, &[]).await).await, json!([[2]]));
}

#[tokio::test]
async fn follower_flushes_its_queue_ahead_of_a_slow_write_on_the_leader() {
    let mut cluster = TestCluster::form().await;
    let mut follower = cluster.nodes.remove(1);
    let leader = &cluster.nodes[0];
    create_table(leader).await;
    let stop = async {
        wait_for_running_write(leader).await;
        queue_write(&follower, r#"["INSERT INTO t VALUES(1)"]"#).await;
        let terminated_at = terminate(&follower);
        assert_exits_in_time(&mut follower, terminated_at, 0).await;
        assert_eq!(read_rows(leader).await, json!([[1]]));
    };
    tokio::select! {
        response = leader.post("/db/execute", ENDLESS_WRITE) => panic!("the slow write ended: {}", response.body),
        () = stop => {}
    }
}

#[tokio::test]
async fn only_the_slow_write_in_the_queue_is_lost() {
    let mut cluster = TestCluster::form().await;
    let mut leader = cluster.nodes.remove(0);
    create_table(&leader).await;
    for body in [
        r#"["INSERT INTO t VALUES(1)"]"#,
        ENDLESS_WRITE,
        r#"["INSERT INTO t VALUES(2)"]"#,
    ] {
        queue_write(&leader, body).await;
    }
    let terminated_at = terminate(&leader);
    assert_exits_in_time(&mut leader, terminated_at, 1).await;
    leader.wait_for_log("could not apply 1 of the queued writes").await;
    assert_eq!(read_rows(&cluster.nodes[0]).await, json!([[1], [2]]));
}

#[tokio::test]
async fn node_without_a_leader_reports_its_lost_writes() {
    let mut cluster = TestCluster::form().await;
    cluster.nodes[0].send_signal("KILL");
    cluster.nodes[1].send_signal("KILL");
    cluster.nodes[0].wait_for_exit().await;
    let follower = &mut cluster.nodes[2];
    queue_write(follower, r#"["CREATE TABLE t(a)"]"#).await;
    let terminated_at = terminate(follower);
    assert_exits_in_time(follower, terminated_at, 1).await;
}

#[tokio::test]
async fn node_flushes_its_queue_before_it_leaves_the_cluster() {
    let mut cluster = TestCluster::form_with(&["-raft-cluster-remove-shutdown", "-write-queue-timeout=1h"]).await;
    create_table(&cluster.nodes[0]).await;
    let follower = &mut cluster.nodes[2];
    queue_write(follower, r#"["INSERT INTO t VALUES(1)"]"#).await;
    let terminated_at = terminate(follower);
    assert_exits_in_time(follower, terminated_at, 0).await;
    assert_eq!(read_rows(&cluster.nodes[0]).await, json!([[1]]));
}

/// Waits until a node that has received SIGTERM rejects new transactions.
async fn wait_until_draining(server: &TestServer) {
    let script = r#"{"requests": [{"type": "sequence", "sql": "BEGIN READONLY; ROLLBACK"}]}"#;
    while server.post("/v2/pipeline", script).await.status != 503 {}
}

#[tokio::test]
async fn open_transaction_finishes_before_its_node_exits() {
    // The leader owns the transaction, and the follower only forwards its requests.
    for position in [0, 1] {
        let mut cluster = TestCluster::form().await;
        let mut stopping = cluster.nodes.remove(position);
        let other = &cluster.nodes[1];
        create_table(other).await;
        let started = stopping.post("/db/transaction", r#"{"mode":"write"}"#).await.json();
        let within = [("x-quorlite-transaction", started["transaction"].as_str().unwrap())];
        let terminated_at = terminate(&stopping);
        wait_until_draining(&stopping).await;
        let finish = async {
            for body in [r#"["INSERT INTO t VALUES(1)"]"#, r#"["COMMIT"]"#] {
                let response = stopping.send(Method::POST, "/db/execute", &within, body).await;
                assert!(
                    response.status == 200 && !response.body.contains("error"),
                    "{}",
                    response.body
                );
            }
        };
        // A client of another node waits for the next leader, and sees no error.
        let (begun, ()) = tokio::join!(other.post("/db/transaction", ""), finish);
        assert_eq!(begun.status, 200, "{}", begun.body);
        assert_exits_in_time(&mut stopping, terminated_at, 0).await;
        assert!(!stopping.log().contains("timed out"), "{}", stopping.log());
        assert_eq!(read_rows(other).await, json!([[1]]));
    }
}

#[tokio::test]
async fn leader_hands_over_after_the_lock_holder_and_before_other_transactions() {
    let mut cluster = TestCluster::form_with(&["-drain-timeout=2m", "-txn-lock-idle-timeout=2m"]).await;
    let mut leader = cluster.nodes.remove(0);
    let other = &cluster.nodes[0];
    create_table(other).await;
    let begin = async |mode: &str| {
        let begun = other.post("/db/transaction", &format!(r#"{{"mode":"{mode}"}}"#)).await;
        begun.json()["transaction"].as_str().unwrap().to_owned()
    };
    let run = async |token: &str, sql: &str| {
        let within = [("x-quorlite-transaction", token)];
        let response = other
            .send(Method::POST, "/db/request", &within, &json!([sql]).to_string())
            .await;
        assert!(
            response.status == 200 && !response.body.contains("error"),
            "{sql}: {}",
            response.body
        );
    };
    let idle = begin("deferred").await;
    run(&idle, "SELECT 1").await;
    let holder = begin("write").await;
    run(&holder, "INSERT INTO t VALUES(1)").await;
    terminate(&leader);
    wait_until_draining(&leader).await;

    let finish_holder = async {
        run(&holder, "INSERT INTO t VALUES(2)").await;
        assert!(!leader.log().contains("transferring leadership"), "{}", leader.log());
        run(&holder, "COMMIT").await;
    };
    let (next, ()) = tokio::join!(begin("write"), finish_holder);
    run(&next, "INSERT INTO t VALUES(3)").await;
    run(&next, "COMMIT").await;
    run(&idle, "INSERT INTO t VALUES(4)").await;
    run(&idle, "COMMIT").await;
    assert_exits_in_time(&mut leader, Instant::now(), 0).await;
    assert_eq!(read_rows(other).await, json!([[1], [2], [3], [4]]));
}

#[tokio::test]
async fn leader_exits_in_time_if_the_other_nodes_stop_too() {
    let mut cluster = TestCluster::form().await;
    let terminated_at = Instant::now();
    for node in cluster.nodes.iter().rev() {
        terminate(node);
    }
    for node in &mut cluster.nodes {
        assert_exits_in_time(node, terminated_at, 0).await;
    }
}
