//! Tests permanent node loss: recovery from quorum loss, and automatic removal of unreachable nodes.

use std::process::{Command, Stdio};

use launcher::{Addresses, TestServer};

use crate::support::cluster::TestCluster;
use crate::support::server::{assert_same_content, run_quorlited, temp_data_dir, write_users_file};

#[tokio::test]
async fn recover_does_not_discard_an_entry_that_is_not_in_the_log() {
    let (_temp_dir, dir) = temp_data_dir();
    TestServer::start(&dir, &[]).await.stop().await;
    let path = dir.to_str().unwrap();
    let (code, _, rejected) = run_quorlited(&["recover", "--yes", "--single-node", "--discard-from", "1000", path]);
    assert!(
        code == Some(1) && rejected.contains("cannot discard entry 1000"),
        "{rejected}"
    );
    assert!(!dir.join("raft/peers.json").exists());
}

#[tokio::test]
async fn sole_survivor_is_recovered_and_others_rejoin_with_empty_directories() {
    let mut cluster = TestCluster::form().await;
    let first = &cluster.nodes[0];
    let statements = r#"["CREATE TABLE t (a)","INSERT INTO t VALUES(7)"]"#;
    let written = first.post_text("/db/execute", statements).await;
    assert!(written.contains("last_insert_id"), "{written}");
    let old = first.get("/status?key=store.cluster_id").await.body;
    let addresses: Vec<Addresses> = cluster
        .nodes
        .iter()
        .map(|node| Addresses {
            http: node.http.clone(),
            raft: node.raft.clone(),
        })
        .collect();
    let dir = cluster.dir(0);
    let args = ["recover", "--single-node", dir.to_str().unwrap()];
    let (code, _, rejected) = run_quorlited(&args);
    assert!(
        code == Some(1) && rejected.contains("nothing was changed"),
        "while the node is running: {rejected}"
    );
    cluster.nodes.clear();

    // Standard input is empty, so the command receives no confirmation at its prompt and must fail.
    let unconfirmed = Command::new(env!("CARGO_BIN_EXE_quorlited"))
        .args(args)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let output = String::from_utf8(unconfirmed.stdout).unwrap();
    assert!(
        !unconfirmed.status.success() && output.contains(&format!("n2 at {}", addresses[1].raft)),
        "{output}"
    );
    let (code, output, error) = run_quorlited(&["recover", "--yes", "--single-node", dir.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{output}{error}");

    // In practice, an operator restarts the node with its original `-join` flag, whose addresses are now unreachable.
    let others = format!("{},{}", addresses[1].raft, addresses[2].raft);
    let as_before = ["-node-id", "n1", "-join", &others];
    let survivor = TestServer::spawn(&dir, &addresses[0], &as_before);
    survivor.wait_ready().await;
    survivor.wait_for_log("not joining other nodes").await;
    let read = survivor
        .post_text("/db/query?level=strong", r#"["SELECT a FROM t"]"#)
        .await;
    assert!(read.contains(r#""values":[[7]]"#), "{read}");
    let id = survivor.get("/status?key=store.cluster_id").await.body;
    assert_ne!(id, old);
    assert_eq!(
        survivor.get("/metrics").await.metric("quorlite_recoveries_total"),
        Some(1)
    );
    let counters = survivor.get("/debug/vars?key=store").await.json();
    assert_eq!(counters["store"]["num_restores_start_skipped"], 1);
    assert!(dir.join("raft/peers.info").exists() && !dir.join("raft/peers.json").exists());

    // The recovery removed n2 from the cluster, so n2 is rejected when it tries to join with its old data. It can
    // rejoin with an empty data directory.
    let returned = TestServer::spawn(
        &cluster.dir(1),
        &addresses[1],
        &["-node-id", "n2", "-join", &addresses[0].raft, "-join-attempts", "1"],
    );
    returned.wait_for_log("peer belongs to cluster").await;
    assert!(!returned.log().contains("empty"), "{}", returned.log());
    drop(returned);
    // Restart the recovered node while the removed node is running.
    let returned = TestServer::spawn(&cluster.dir(1), &addresses[1], &["-node-id", "n2"]);
    returned
        .wait_for("/readyz?noleader", |response| response.status == 200)
        .await;
    survivor.stop().await;
    let survivor = TestServer::spawn(&dir, &addresses[0], &as_before);
    survivor.wait_ready().await;
    drop(returned);
    let (_temp_dir, empty) = temp_data_dir();
    let joined = TestServer::spawn(&empty, &addresses[1], &["-node-id", "n2", "-join", &addresses[0].raft]);
    joined.wait_ready().await;
    assert_eq!(joined.get("/status?key=store.cluster_id").await.body, id);
}

#[tokio::test]
async fn single_node_with_data_cannot_join_another_cluster() {
    let (_temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    TestServer::spawn(&dir, &addresses, &[]).wait_ready().await;
    let (_other_temp_dir, foreign) = temp_data_dir();
    let other = TestServer::start(&foreign, &[]).await;
    let mut rejected = TestServer::spawn(&dir, &addresses, &["-join", &other.raft]);
    assert_eq!(rejected.wait_for_exit().await.code(), Some(1));
    let output = rejected.log();
    assert!(
        output.contains("this node already has its own data")
            && output.contains("start without -join or -disco-mode to use the existing data"),
        "{output}"
    );
    TestServer::spawn(&dir, &addresses, &[]).wait_ready().await;
}

#[tokio::test]
async fn clones_that_start_together_do_not_all_serve() {
    let (_temp_dir, image) = temp_data_dir();
    TestServer::start(&image, &[]).await.stop().await;
    let addresses = [(); 2].map(|()| Addresses::free());
    let join = format!("{},{}", addresses[0].raft, addresses[1].raft);
    let dirs = ["first", "second"].map(|name| image.with_extension(name));
    for dir in &dirs {
        let copied = std::process::Command::new("cp").arg("-R").args([&image, dir]).status();
        assert!(copied.unwrap().success());
    }
    let args = ["-join", &join, "-bootstrap-expect", "2"];
    let [mut first, mut second] = [0, 1].map(|place| TestServer::spawn(&dirs[place], &addresses[place], &args));
    let (place, status) = tokio::select! {
        status = first.wait_for_exit() => (0, status),
        status = second.wait_for_exit() => (1, status),
    };
    let log = [first, second][place].log();
    assert_eq!(status.code(), Some(1), "{log}");
    assert!(
        log.contains("a clone") && log.contains("move this data directory aside"),
        "{log}"
    );
    TestServer::spawn(&dirs[place], &addresses[place], &[])
        .wait_ready()
        .await;
}

#[tokio::test]
async fn peers_file_moves_all_nodes_to_new_addresses() {
    let mut cluster = TestCluster::form().await;
    let written = cluster.nodes[0]
        .post_text("/db/execute", r#"["CREATE TABLE t (a)","INSERT INTO t VALUES(7)"]"#)
        .await;
    assert!(written.contains("last_insert_id"), "{written}");
    cluster.nodes.clear();
    let addresses = [(); 3].map(|()| Addresses::free());
    let names = ["n1", "n2", "n3"];
    let member = |(name, at): (&str, &Addresses)| format!(r#"{{"id": "{name}", "address": "{}"}}"#, at.raft);
    let members: Vec<String> = names.into_iter().zip(&addresses).map(member).collect();
    let nodes: Vec<TestServer> = (0..3)
        .map(|position| {
            let dir = cluster.dir(position);
            std::fs::write(dir.join("raft/peers.json"), format!("[{}]", members.join(", "))).unwrap();
            TestServer::spawn(&dir, &addresses[position], &["-node-id", names[position]])
        })
        .collect();
    for node in &nodes {
        node.wait_ready().await;
        let read = node
            .post_text("/db/query?level=linearizable", r#"["SELECT a FROM t"]"#)
            .await;
        assert!(read.contains(r#""values":[[7]]"#), "{read}");
    }
}

#[tokio::test]
async fn misspelled_field_in_peers_file_is_reported() {
    let (_temp_dir, dir) = temp_data_dir();
    TestServer::start(&dir, &["-node-id", "n1"]).await.stop().await;
    let addresses = Addresses::free();
    let members = format!(
        r#"[{{"id": "n1", "address": "{}", "nonvoter": false}}]"#,
        addresses.raft
    );
    std::fs::write(dir.join("raft/peers.json"), members).unwrap();
    let node = TestServer::spawn(&dir, &addresses, &["-node-id", "n1"]);
    node.wait_ready().await;
    node.wait_for_log("unknown field `nonvoter`; did you mean `non_voter`?")
        .await;
}

#[tokio::test]
async fn unreachable_voter_is_removed_after_the_reap_timeout() {
    let mut cluster = TestCluster::form_with(&["-raft-reap-node-timeout", "4s"]).await;
    drop(cluster.nodes.pop());
    let left = |count: usize| {
        move |response: &launcher::TestResponse| response.json().as_array().is_some_and(|nodes| nodes.len() == count)
    };
    cluster.nodes[0].wait_for("/status?key=store.nodes", left(2)).await;
    cluster.nodes[1].wait_for("/status?key=store.nodes", left(2)).await;
    // The new membership is visible as soon as it is in the log, but the leader counts the removal only after it
    // commits.
    let is_counted =
        |response: &launcher::TestResponse| response.metric(r#"quorlite_member_reaps_total{outcome="ok"}"#) == Some(1);
    tokio::select! {
        _ = cluster.nodes[0].wait_for("/metrics", is_counted) => {}
        _ = cluster.nodes[1].wait_for("/metrics", is_counted) => {}
    }
    assert_eq!(
        cluster.nodes[0].get("/status?key=store.reap_timeout").await.json(),
        "4s"
    );
}

#[tokio::test]
async fn member_keeps_serving_local_reads_while_its_cluster_is_unreachable() {
    let mut cluster = TestCluster::form().await;
    let create = r#"["CREATE TABLE t AS SELECT 250 AS a"]"#;
    cluster.nodes[0].post_text("/db/execute", create).await;
    assert_same_content(&cluster.nodes).await;
    for node in &mut cluster.nodes {
        node.send_signal("KILL");
        node.wait_for_exit().await;
    }
    let restart = |place: usize, args: &[&str]| {
        let http = cluster.nodes[place].http.clone();
        let raft = cluster.nodes[place].raft.clone();
        let name = format!("-node-id=n{}", place + 1);
        let args = [&[name.as_str(), "-join", &cluster.nodes[0].raft], args].concat();
        TestServer::spawn(&cluster.dir(place), &Addresses { http, raft }, &args)
    };
    let join = ["-join-attempts=2", "-join-interval=100ms"];
    let bootstrap = ["-bootstrap-expect=3", "-bootstrap-expect-timeout=1ms"];
    for args in [join, bootstrap] {
        let member = restart(1, &args);
        member.wait_for_log("this node is a member, so it keeps trying").await;
        let rows = member.get("/db/query?level=none&q=SELECT+a+FROM+t").await.body;
        assert!(rows.contains("[[250]]"), "{rows}");
        // With a second member, the cluster has a quorum again.
        let other = restart(2, &args);
        member.wait_ready().await;
        drop(other);
        member.stop().await;
    }
    // A member that has moved keeps trying too, until the other members can admit it at its new address.
    let moved_at = Addresses::free();
    let restart_moved = |args: &[&str]| {
        let args = [&["-node-id=n2", "-join", &cluster.nodes[0].raft], args].concat();
        TestServer::spawn(&cluster.dir(1), &moved_at, &args)
    };
    for args in [bootstrap, join] {
        let mut moved = restart_moved(&args);
        moved.wait_for_log("this node is a member, so it keeps trying").await;
        let rows = moved.get("/db/query?level=none&q=SELECT+a+FROM+t").await.body;
        assert!(rows.contains("[[250]]"), "{rows}");
        if args == join {
            let http = cluster.nodes[0].http.clone();
            let raft = cluster.nodes[0].raft.clone();
            let _first = TestServer::spawn(&cluster.dir(0), &Addresses { http, raft }, &["-node-id=n1"]);
            let _third = restart(2, &[]);
            moved.wait_ready().await;
        }
        moved.send_signal("KILL");
        moved.wait_for_exit().await;
    }
}

#[tokio::test]
async fn existing_member_can_restart_while_its_join_target_is_down() {
    let mut cluster = TestCluster::form().await;
    for place in [0, 2] {
        cluster.nodes[place].send_signal("KILL");
        cluster.nodes[place].wait_for_exit().await;
    }
    let at = Addresses {
        http: cluster.nodes[2].http.clone(),
        raft: cluster.nodes[2].raft.clone(),
    };
    let back = TestServer::spawn(
        &cluster.dir(2),
        &at,
        &[
            "-node-id",
            "n3",
            "-join",
            &cluster.nodes[0].raft,
            "-join-interval=100ms",
        ],
    );
    back.wait_for_log("could not join through these addresses; continuing")
        .await;
    back.wait_ready().await;
    let written = back.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    assert_eq!(written, r#"{"results":[{}]}"#);
}

#[tokio::test]
async fn recovered_cluster_with_authentication_keeps_its_secret() {
    let (temp_dir, empty) = temp_data_dir();
    let users = write_users_file(&temp_dir);
    let auth_args = users.each_ref().map(String::as_str);
    let mut cluster = TestCluster::form_with(&auth_args).await;
    let gone = cluster.nodes[0].raft.clone();
    let dir = cluster.dir(1);
    let at = Addresses {
        http: cluster.nodes[1].http.clone(),
        raft: cluster.nodes[1].raft.clone(),
    };
    let secret = std::fs::read(dir.join("secret")).unwrap();
    cluster.nodes.clear();
    let (code, output, error) = run_quorlited(&["recover", "--yes", "--single-node", dir.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{output}{error}");
    let survivor = TestServer::spawn(
        &dir,
        &at,
        &[&auth_args[..], &["-node-id", "n2", "-join", &gone]].concat(),
    );
    survivor.wait_ready().await;
    let _joined = TestServer::start(
        &empty,
        &[&auth_args[..], &["-node-id", "n4", "-join", &at.raft]].concat(),
    )
    .await;
    for dir in [dir, empty] {
        assert_eq!(std::fs::read(dir.join("secret")).unwrap(), secret);
    }
}
