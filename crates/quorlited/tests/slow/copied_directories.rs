//! Tests that copying or moving a data directory does not lose acknowledged writes.

use std::path::Path;
use std::process::Command;

use hyper::Method;
use launcher::{Addresses, TestServer};

use crate::support::server::{run_quorlited, temp_data_dir};

fn copy_dir(from: &Path, to: &Path) {
    let status = Command::new("cp").arg("-r").args([from, to]).status();
    assert!(status.unwrap().success());
}

/// Starts a node in `dir` that tries to join once, and asserts that it is rejected with `reason`.
async fn assert_join_is_rejected(dir: &Path, args: &[&str], reason: &str) {
    let mut node = TestServer::spawn(dir, &Addresses::free(), &[args, &["-join-attempts", "1"]].concat());
    assert_eq!(node.wait_for_exit().await.code(), Some(1));
    assert!(node.log().contains(reason), "{}", node.log());
}

#[tokio::test]
async fn copy_of_a_running_node_is_rejected_and_no_write_is_lost() {
    let (temp_dir, a_dir) = temp_data_dir();
    let [b_dir, c_dir, copied] = ["b", "c", "c2"].map(|name| temp_dir.path().join(name));
    let [a_at, b_at, c_at] = [Addresses::free(), Addresses::free(), Addresses::free()];
    let join = ["-join", a_at.raft.as_str()];
    let a = TestServer::spawn(&a_dir, &a_at, &["-node-id", "A"]);
    a.wait_ready().await;
    let args = |name: &'static str| [&["-node-id", name], &join[..]].concat();
    let b = TestServer::spawn(&b_dir, &b_at, &args("B"));
    b.wait_ready().await;
    let c = TestServer::spawn(&c_dir, &c_at, &args("C"));
    c.wait_ready().await;
    a.post_text("/db/execute", r#"["CREATE TABLE t(x)"]"#).await;

    c.stop().await;
    copy_dir(&c_dir, &copied);
    let c = TestServer::spawn(&c_dir, &c_at, &args("C"));
    c.wait_ready().await;
    for (name, reason) in [
        ("C", "node ID C is in use by a live node at"),
        ("D", "was copied from node C, which is running at"),
    ] {
        assert_join_is_rejected(&copied, &args(name), &format!("{reason} {}", c_at.raft)).await;
    }
    let mut duplicate = TestServer::spawn(&copied, &Addresses::free(), &["-node-id", "C"]);
    assert_eq!(duplicate.wait_for_exit().await.code(), Some(1));
    assert!(duplicate.log().contains("-join"), "{}", duplicate.log());

    // Simulate another machine that runs the copy under the original node's host name.
    let args = ["-node-id", "C", "-raft-adv-addr", c_at.raft.as_str()];
    let mut duplicate = TestServer::spawn(&copied, &Addresses::free(), &args);
    assert_eq!(duplicate.wait_for_exit().await.code(), Some(1));
    assert!(
        duplicate.log().contains("another process is running at"),
        "{}",
        duplicate.log()
    );

    b.stop().await;
    let written = a.post_text("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
    assert!(!written.contains("error"), "{written}");
    a.send_signal("KILL");
    let b = TestServer::spawn(&b_dir, &b_at, &["-node-id", "B"]);
    b.wait_ready().await;
    let rows = b
        .get("/db/query?level=linearizable&q=SELECT%20count(*)%20FROM%20t")
        .await;
    assert!(rows.body.ends_with(r#""values":[[1]]}]}"#), "{}", rows.body);
}

#[tokio::test]
async fn node_with_the_last_copy_of_a_write_does_not_restart_and_can_be_recovered() {
    let (temp_dir, voter_dir) = temp_data_dir();
    let [replica_dir, old_copy] = ["replica", "old"].map(|name| temp_dir.path().join(name));
    let [voter_at, replica_at] = [Addresses::free(), Addresses::free()];
    let start_voter = async |dir: &Path| {
        let voter = TestServer::spawn(dir, &voter_at, &[]);
        voter.wait_ready().await;
        voter
    };
    let replica_args = ["-node-id=replica", "-raft-non-voter", "-join", voter_at.raft.as_str()];
    let voter = start_voter(&voter_dir).await;
    let replica = TestServer::spawn(&replica_dir, &replica_at, &replica_args);
    replica.wait_ready().await;
    voter.post_text("/db/execute", r#"["CREATE TABLE t(x)"]"#).await;
    voter.stop().await;
    copy_dir(&voter_dir, &old_copy);
    let voter = start_voter(&voter_dir).await;
    voter
        .post_text("/db/execute", r#"["INSERT INTO t VALUES('last copy')"]"#)
        .await;
    let query = "/db/query?level=none&q=SELECT%20x%20FROM%20t";
    replica.wait_for(query, |rows| rows.body.contains("last copy")).await;
    replica.stop().await;
    voter.stop().await;

    // The second start of the old copy begins a term that the replica has not seen.
    start_voter(&old_copy).await.stop().await;
    let voter = start_voter(&old_copy).await;
    let assert_replica_exits = async |addresses: &Addresses| {
        let mut replica = TestServer::spawn(&replica_dir, addresses, &replica_args);
        assert_eq!(replica.wait_for_exit().await.code(), Some(3), "{}", replica.log());
        assert!(replica.log().contains("quorlited recover"), "{}", replica.log());
    };
    assert_replica_exits(&replica_at).await;
    // Without the voter, only the recorded stop can keep the replica from running.
    voter.stop().await;
    assert_replica_exits(&replica_at).await;
    assert_replica_exits(&Addresses::free()).await;

    let dir = replica_dir.to_str().unwrap();
    let (code, output, _) = run_quorlited(&["check", dir]);
    assert_eq!(code, Some(0), "{output}");
    assert!(output.contains("the node does not start"), "{output}");
    let (code, _, errors) = run_quorlited(&["recover", "--single-node", "--yes", dir]);
    assert_eq!(code, Some(0), "{errors}");
    let recovered = TestServer::spawn(&replica_dir, &replica_at, &["-node-id=replica"]);
    recovered.wait_ready().await;
    assert!(recovered.get(query).await.body.contains("last copy"));
}

#[tokio::test]
async fn copy_from_before_the_other_voters_joined_does_not_lead_beside_the_cluster() {
    let (temp_dir, a_dir) = temp_data_dir();
    let [b_dir, c_dir, first_copy, second_copy] = ["b", "c", "old1", "old2"].map(|name| temp_dir.path().join(name));
    let [a_at, b_at, c_at] = [Addresses::free(), Addresses::free(), Addresses::free()];
    let start = async |dir: &Path, addresses: &Addresses, args: &[&str]| {
        let node = TestServer::spawn(dir, addresses, args);
        node.wait_ready().await;
        node
    };
    let a = start(&a_dir, &a_at, &["-node-id=a"]).await;
    a.post_text("/db/execute", r#"["CREATE TABLE t(x)"]"#).await;
    a.stop().await;
    copy_dir(&a_dir, &first_copy);
    copy_dir(&a_dir, &second_copy);
    let a = start(&a_dir, &a_at, &["-node-id=a"]).await;
    let b = start(&b_dir, &b_at, &["-node-id=b", "-join", &a_at.raft]).await;
    let _c = start(&c_dir, &c_at, &["-node-id=c", "-join", &a_at.raft]).await;
    // Without a leadership transfer, the next leader has no acknowledgments from `a`, and lets the copy catch up.
    a.send_signal("KILL");
    drop(a);
    let insert = r#"["INSERT INTO t VALUES('later')"]"#;
    b.wait_for("/db/query?level=strong&q=SELECT%201", |rows| {
        rows.body.contains("values")
    })
    .await;
    b.post_text("/db/execute", insert).await;

    let args = ["-node-id=a", "-join", b_at.raft.as_str()];
    let copy = start(&first_copy, &a_at, &args).await;
    let rows = copy.get("/db/query?level=none&q=SELECT%20x%20FROM%20t").await;
    assert!(rows.body.contains("later"), "{}", copy.log());
    assert!(!copy.log().contains("became leader"), "{}", copy.log());
    copy.stop().await;

    // Once `a` has been removed, no leader contacts a copy, so only the -join address reveals the cluster.
    let removed = b.send(Method::DELETE, "/remove", &[], r#"{"id":"a"}"#).await;
    assert_eq!(removed.status, 200, "{}", removed.body);
    let copy = TestServer::spawn(&second_copy, &a_at, &args);
    copy.wait_for_log("leads the same cluster").await;
    assert_eq!(copy.get("/readyz").await.status, 503);
    assert!(!copy.log().contains("became leader"), "{}", copy.log());
    // An address that does not respond only delays the node.
    b.send_signal("STOP");
    copy.wait_ready().await;
}

#[tokio::test]
async fn single_node_can_change_address_and_accept_joins() {
    let (temp_dir, dir) = temp_data_dir();
    let first = TestServer::start(&dir, &[]).await;
    first.post_text("/db/execute", r#"["CREATE TABLE t(x)"]"#).await;
    first.stop().await;
    let moved = TestServer::start(&dir, &[]).await;
    let joiner = TestServer::start(&temp_dir.path().join("joiner"), &["-join", &moved.raft]).await;
    let nodes = joiner.get("/nodes").await.json();
    let mut nodes: Vec<String> = nodes.as_object().unwrap().keys().cloned().collect();
    nodes.sort();
    let mut expected = [moved.raft.clone(), joiner.raft.clone()];
    expected.sort();
    assert_eq!(nodes, expected, "the old address should be gone");
}

#[tokio::test]
async fn original_stays_restorable_after_its_clone_has_taken_backups() {
    // The clone keeps the original's backup until its second process takes one.
    for (clone_starts, is_continuous) in [(1, false), (2, false), (2, true)] {
        let (temp_dir, dir) = temp_data_dir();
        let [clone_dir, backups, config] = ["clone", "backups", "backup.json"].map(|name| temp_dir.path().join(name));
        let fields = serde_json::json!({
            "type": "file", "interval": "24h", "keep_last": 1, "continuous": is_continuous,
            "sub": {"dir": backups, "name": "db.gz"},
        });
        std::fs::write(&config, fields.to_string()).unwrap();
        let args = ["-node-id=n1", "-auto-backup", config.to_str().unwrap()];
        let write_and_back_up = async |dir: &Path, sql: &str| {
            let node = TestServer::start(dir, &args).await;
            node.post_text("/db/execute", sql).await;
            node.post_text("/quorlite/backups", "").await;
            node.stop().await;
        };
        let list_backups = || {
            let files = std::fs::read_dir(backups.join("db.gz.archive/data")).unwrap();
            Vec::from_iter(files.map(|file| file.unwrap().file_name()))
        };
        write_and_back_up(&dir, r#"["CREATE TABLE t(x)", "INSERT INTO t VALUES('original')"]"#).await;
        let stored = list_backups();
        copy_dir(&dir, &clone_dir);
        for _ in 0..clone_starts {
            write_and_back_up(&clone_dir, r#"["UPDATE t SET x = random()"]"#).await;
        }
        let kept = list_backups();
        assert_eq!(
            (kept.len(), kept.iter().any(|file| stored.contains(file))),
            (2, clone_starts == 1)
        );

        let original = TestServer::start(&dir, &args).await;
        original
            .wait_for("/quorlite/problems", |problems| {
                problems.body.contains("several histories")
            })
            .await;
        let copy = temp_dir.path().join("copy");
        let (code, _, error) = run_quorlited(&["restore", "--from", args[2], copy.to_str().unwrap()]);
        assert!(code == Some(1) && error.contains("several histories"), "{error}");
        let listing = original.get("/quorlite/backups").await.json();
        let mut histories = listing["histories"].as_array().unwrap().iter();
        let own = histories.find(|history| history["is_own"] == true).unwrap()["id"]
            .as_str()
            .unwrap();
        let (code, _, error) = run_quorlited(&["restore", "--from", args[2], "--history", own, copy.to_str().unwrap()]);
        assert_eq!(code, Some(0), "{error}");
        let rows = TestServer::start(&copy, &[])
            .await
            .get("/db/query?q=SELECT+x+FROM+t")
            .await;
        assert!(rows.body.contains("original"), "{}", rows.body);
    }
}
