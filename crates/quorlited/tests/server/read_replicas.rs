//! Tests the consistency levels of a read replica whose leader is gone.

use hyper::Method;
use launcher::TestServer;
use serde_json::json;
use tempfile::TempDir;
use test_wait::TEST_TIMEOUT;

use crate::support::server::{run_quorlited, temp_data_dir};

const QUERY: &str = "SELECT v FROM t";

/// Starts a replica with `flags` whose table `t` contains the text `stored`, and then stops its only voter.
async fn start_offline_replica(flags: &[&str]) -> (TempDir, TestServer) {
    let (temp_dir, dir) = temp_data_dir();
    let leader = TestServer::start(&dir, &[]).await;
    let setup = r#"["CREATE TABLE t(v)", "INSERT INTO t VALUES('stored')"]"#;
    leader.post("/db/execute", setup).await;
    let flags = [flags, &["-raft-non-voter", "-join", &leader.raft]].concat();
    let replica = TestServer::start(&temp_dir.path().join("replica"), &flags).await;
    let probe = "/db/query?level=none&freshness=1h&freshness_strict&q=SELECT+v+FROM+t";
    replica.wait_for(probe, |response| has_succeeded(&response.body)).await;
    leader.send_signal("KILL");
    replica.wait_for("/readyz", |response| response.status == 503).await;
    (temp_dir, replica)
}

/// Reads in every way that has a consistency level, and asserts that the response to each read `is_expected`.
async fn check_reads(node: &TestServer, parameters: &str, is_expected: impl Fn(&str) -> bool) {
    let check = |what: &str, body: &str| assert!(is_expected(body), "{what} with {parameters:?}: {body}");
    let path = format!("/db/query?{parameters}");
    let query = json!([QUERY]).to_string();
    check("query", &node.post(&path, &query).await.body);

    let begun = node
        .post(&format!("/db/transaction?{parameters}"), r#"{"mode": "read"}"#)
        .await
        .json();
    let headers = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    check(
        "transaction",
        &node.send(Method::POST, &path, &headers, &query).await.body,
    );

    let headers = [("x-quorlite-session", "new")];
    let begun = node.send(Method::POST, &path, &headers, r#"["BEGIN READONLY"]"#).await;
    let headers = [("x-quorlite-session", begun.header("x-quorlite-session").unwrap())];
    check("session", &node.send(Method::POST, &path, &headers, &query).await.body);

    let path = format!("/v3/pipeline?{parameters}");
    let execute = |sql| json!({"type": "execute", "stmt": {"sql": sql}});
    for requests in [
        vec![execute(QUERY)],
        ["BEGIN READONLY", QUERY, "COMMIT"].map(execute).to_vec(),
        vec![json!({"type": "describe", "sql": "SELECT v AS stored FROM t"})],
    ] {
        let body = json!({ "requests": requests }).to_string();
        let key = format!("read:{parameters}");
        // A driver resends a request if the replica has restarted.
        for attempt in ["first", "resend"] {
            let headers = [("idempotency-key", key.as_str()), ("x-quorlite-attempt", attempt)];
            check(&body, &node.send(Method::POST, &path, &headers, &body).await.body);
        }
    }
}

fn has_succeeded(body: &str) -> bool {
    body.contains(r#""stored""#) && !body.contains("error")
}

fn is_stale(body: &str) -> bool {
    body.contains("stale read")
}

fn needs_leader(body: &str) -> bool {
    body.contains("leader not found")
}

#[tokio::test]
async fn reads_outside_write_transactions_obey_the_requested_level() {
    let (_temp_dir, replica) = start_offline_replica(&[]).await;
    check_reads(&replica, "level=none", has_succeeded).await;
    check_reads(&replica, "level=auto&freshness=1h&freshness_strict", has_succeeded).await;
    // A replica notices the leader's failure in less than a second, so its data may still be fresh.
    let probe = "/db/query?level=none&freshness=1s&q=SELECT+1";
    replica.wait_for(probe, |response| is_stale(&response.body)).await;
    check_reads(&replica, "level=none&freshness=1s", is_stale).await;
    check_reads(&replica, "", needs_leader).await;
}

#[tokio::test]
async fn default_level_applies_only_to_reads_that_specify_none() {
    let (_temp_dir, replica) = start_offline_replica(&["-default-read-level", "none"]).await;
    check_reads(&replica, "", has_succeeded).await;
    check_reads(&replica, "level=weak", needs_leader).await;
    check_reads(&replica, "level=linearizable", needs_leader).await;

    let begun = replica
        .post("/db/transaction", r#"{"mode": "concurrent"}"#)
        .await
        .json();
    let headers = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    let read = replica
        .send(Method::POST, "/db/query", &headers, &json!([QUERY]).to_string())
        .await;
    assert!(needs_leader(&read.body), "{}", read.body);
}

#[test]
fn unknown_default_level_is_rejected() {
    let (_temp_dir, dir) = temp_data_dir();
    let (code, _, stderr) = run_quorlited(&["-default-read-level", "local", dir.to_str().unwrap()]);
    assert_eq!(code, Some(1));
    assert!(stderr.contains("-default-read-level must be none, weak"), "{stderr}");
}

#[tokio::test]
async fn offline_replica_finishes_starting_and_stops_cleanly() {
    let (temp_dir, replica) = start_offline_replica(&[]).await;
    let raft_address = replica.raft.clone();
    replica.stop().await;
    let socket = temp_dir.path().join("notify");
    let systemd = tokio::net::UnixDatagram::bind(&socket).unwrap();
    let setup = format!("export NOTIFY_SOCKET='{}'", socket.display());
    let unreachable = format!("127.0.0.1:{}", launcher::free_port());
    let flags = ["-raft-non-voter", "-raft-addr", &raft_address, "-join", &unreachable];
    let mut replica = TestServer::spawn_in_shell(&setup, &[], &temp_dir.path().join("replica"), &flags);
    let mut text = [0; 64];
    let length = tokio::time::timeout(TEST_TIMEOUT, systemd.recv(&mut text))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(&text[..length], b"READY=1");
    let response = replica.get("/db/query?level=none&q=SELECT+v+FROM+t").await;
    assert!(has_succeeded(&response.body), "{}", response.body);
    replica.send_signal("TERM");
    assert_eq!(replica.wait_for_exit().await.code(), Some(0));
}
