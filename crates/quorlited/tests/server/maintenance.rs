//! Tests what keeps an unattended node working: stable query plans, the limits on the WAL and on idempotency keys, and
//! the end of outdated streams.

use hyper::Method;
use launcher::TestServer;
use serde_json::json;
use test_wait::TEST_TIMEOUT;

use crate::support::server::temp_data_dir;
use crate::support::streams::JsonLineStream;

const NUMBERS: &str = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

async fn execute_ok(node: &TestServer, sql: &str) {
    let written = node.post_text("/db/execute", &json!([sql]).to_string()).await;
    assert!(!written.contains("error"), "{written}");
}

#[tokio::test]
async fn only_analyze_collects_statistics() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    execute_ok(
        &node,
        &format!("CREATE TABLE t(a UNIQUE); {NUMBERS} INSERT INTO t SELECT i FROM n LIMIT 1000"),
    )
    .await;
    execute_ok(&node, "PRAGMA optimize=0x10002").await;
    let headers = [("x-quorlite-session", "new")];
    let optimized = node
        .send(Method::POST, "/db/request", &headers, r#"["PRAGMA optimize=0x10002"]"#)
        .await;
    assert!(!optimized.body.contains("error"), "{optimized:?}");
    let select_statistics = "/db/query?q=SELECT+stat+FROM+sqlite_stat1";
    let before = node.get(select_statistics).await;
    assert!(before.body.contains("no such table"), "{before:?}");

    execute_ok(&node, "ANALYZE").await;
    let after = node.get(select_statistics).await;
    assert!(after.body.contains("1000 1"), "{after:?}");
}

#[tokio::test]
async fn query_that_holds_the_wal_beyond_its_limit_receives_a_retryable_error() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &["-raft-snap-wal-size=65536", "-disk-budget=1048576"]).await;
    execute_ok(&node, "CREATE TABLE t AS SELECT 0 AS v").await;
    let endless = json!([format!("{NUMBERS} SELECT max(i) FROM n")]).to_string();
    let write = async {
        loop {
            execute_ok(&node, "UPDATE t SET v = randomblob(50000)").await;
        }
    };
    let response = tokio::select! {
        response = node.post("/db/query", &endless) => response,
        _ = tokio::time::timeout(TEST_TIMEOUT, write) => panic!("the query is still running"),
    };
    assert_eq!(response.status, 503, "{}", response.body);
    assert!(response.body.contains("the WAL grew too large"), "{}", response.body);
}

#[tokio::test]
async fn keys_expire_early_on_a_full_disk_and_no_retry_applies_twice() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    execute_ok(&node, "CREATE TABLE t AS SELECT 0 AS n").await;
    node.stop().await;
    let node = TestServer::start(&dir, &["-disk-watermark=1000000000000000000"]).await;
    let update = async |key: usize, since: &str, attempt: &str| {
        let key = key.to_string();
        let headers = [
            ("idempotency-key", key.as_str()),
            ("x-quorlite-key-since", since),
            ("x-quorlite-attempt", attempt),
        ];
        let body = r#"["UPDATE t SET n = n + 1 RETURNING hex(zeroblob(300))"]"#;
        node.send(Method::POST, "/db/execute", &headers, body).await
    };
    let mut since_indexes = vec!["1".to_owned()];
    for key in 0..120 {
        let response = update(key, &since_indexes[key], "first").await;
        assert!(!response.body.contains("error"), "{key}: {}", response.body);
        since_indexes.push(response.header("x-quorlite-key-since").unwrap().to_owned());
    }
    let expired = update(0, "1", "resend").await.body;
    assert!(expired.contains("key_expired"), "{expired}");
    for key in (9..120).step_by(10) {
        update(key, &since_indexes[key], "resend").await;
    }
    let count = node.get("/db/query?q=SELECT+n+FROM+t").await.body;
    assert!(count.contains("[[120]]"), "{count}");
}

#[tokio::test]
async fn removed_node_ends_and_rejects_streams_except_at_level_none() {
    let (temp_dir, dir) = temp_data_dir();
    let leader = TestServer::start(&dir, &[]).await;
    let targets = ["/db/changes?values=false", "/db/subscribe?q=SELECT+1"];
    JsonLineStream::open(&leader, targets[0]).await;
    let flags = [
        "-node-id=r",
        "-raft-non-voter",
        "-default-read-level=none",
        "-join",
        &leader.raft,
    ];
    let replica = TestServer::start(&temp_dir.path().join("replica"), &flags).await;
    let mut streams = Vec::new();
    for target in targets {
        for parameter in ["level=weak", "freshness=1h"] {
            let target = format!("{target}&{parameter}");
            streams.push((JsonLineStream::open(&replica, &target).await, target));
        }
    }
    leader.send(Method::DELETE, "/remove", &[], r#"{"id": "r"}"#).await;
    for (stream, target) in streams {
        // A client would treat an error as final.
        assert!(!stream.read_to_end().await.contains("error"));
        assert_eq!(replica.get(&target).await.status, 503, "{target}");
    }
    for target in targets {
        let first = JsonLineStream::open(&replica, target).await.next().await;
        assert_eq!(first.get("error"), None);
    }
}
