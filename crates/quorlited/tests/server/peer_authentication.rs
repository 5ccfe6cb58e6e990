//! Tests authentication on the inter-node port.

use launcher::{Addresses, TestServer};
use tokio::net::TcpStream;

use crate::support::cluster::{QUICK_JOIN_FLAGS, TestCluster};
use crate::support::server::{assert_unauthenticated_peer_can_only_join, temp_data_dir, write_users_file};

#[tokio::test]
async fn unauthenticated_peer_can_only_request_to_join() {
    let (temp_dir, dir) = temp_data_dir();
    let users = write_users_file(&temp_dir);
    for args in [&[][..], &users.each_ref().map(String::as_str)] {
        let node = TestServer::start(&dir, args).await;
        assert_unauthenticated_peer_can_only_join(&node).await;
        let secret = std::fs::read(dir.join("secret")).unwrap();
        assert!(!secret.is_empty());
        node.stop().await;
    }
}

#[tokio::test]
async fn idle_inter_node_connections_do_not_block_joins() {
    let (_temp_dir, dir) = temp_data_dir();
    let first = TestServer::start(&dir, &[]).await;
    let mut silent = Vec::new();
    for _ in 0..600 {
        silent.push(TcpStream::connect(&first.raft).await.unwrap());
    }
    let (_other_temp_dir, other) = temp_data_dir();
    let second = TestServer::start(&other, &["-node-id", "n2", "-join", &first.raft]).await;
    let written = second.post_text("/db/execute", r#"["CREATE TABLE t (a)"]"#).await;
    assert_eq!(written, r#"{"results":[{}]}"#);
    drop(silent);
}

#[tokio::test]
async fn auth_can_be_enabled_on_one_node_at_a_time() {
    let (temp_dir, dir) = temp_data_dir();
    let users = write_users_file(&temp_dir);
    let auth_args = users.each_ref().map(String::as_str);
    let addresses = Addresses::free();
    let first = TestServer::spawn(&dir, &addresses, &[&auth_args[..], &["-node-id", "n1"]].concat());
    first.wait_ready().await;
    // A node without credentials cannot join.
    let (_other_temp_dir, other) = temp_data_dir();
    let join = ["-node-id", "n2", "-join", &first.raft];
    let mut rejected = TestServer::spawn(&other, &Addresses::free(), &[&join[..], &QUICK_JOIN_FLAGS].concat());
    assert_eq!(rejected.wait_for_exit().await.code(), Some(1));
    assert!(rejected.log().contains("-join-as"), "{}", rejected.log());
    first.stop().await;

    // An existing cluster keeps working when authentication is enabled on one of its members.
    let mut cluster = TestCluster::form().await;
    let last = cluster.nodes.pop().unwrap();
    let addresses = Addresses {
        http: last.http.clone(),
        raft: last.raft.clone(),
    };
    last.stop().await;
    let back = TestServer::spawn(
        &cluster.dir(2),
        &addresses,
        &[&auth_args[..], &["-node-id", "n3"]].concat(),
    );
    back.wait_ready().await;
    let created = back.post_text("/db/execute", r#"["CREATE TABLE t (a)"]"#).await;
    assert_eq!(created, r#"{"results":[{}]}"#);
    for node in [&cluster.nodes[0], &back] {
        let read = node
            .post_text("/db/query?level=linearizable", r#"["SELECT count(*) FROM t"]"#)
            .await;
        assert!(read.contains("[[0]]"), "{read}");
    }
}

#[tokio::test]
async fn rejoining_restores_a_lost_cluster_secret() {
    let mut cluster = TestCluster::form().await;
    let last = cluster.nodes.pop().unwrap();
    let addresses = Addresses {
        http: last.http.clone(),
        raft: last.raft.clone(),
    };
    last.stop().await;
    let first = cluster.nodes[0].raft.clone();
    let dir = cluster.dir(2);
    let secret = std::fs::read(dir.join("secret")).unwrap();
    std::fs::remove_file(dir.join("secret")).unwrap();
    let lost = TestServer::spawn(&dir, &addresses, &["-node-id", "n3"]);
    lost.wait_for_log("restart with -join").await;
    drop(lost);
    let back = TestServer::spawn(&dir, &addresses, &["-node-id", "n3", "-join", &first]);
    back.wait_ready().await;
    assert_eq!(std::fs::read(dir.join("secret")).unwrap(), secret);
}

#[tokio::test]
async fn secret_file_can_be_added_with_a_rolling_restart() {
    let mut cluster = TestCluster::form().await;
    let path = cluster.dir(0).join("../cluster.secret");
    std::fs::write(&path, "correct horse battery staple\n").unwrap();
    let file = ["-cluster-secret-file", path.to_str().unwrap()];
    for position in 0..3 {
        let node = cluster.nodes.remove(position);
        let addresses = Addresses {
            http: node.http.clone(),
            raft: node.raft.clone(),
        };
        node.stop().await;
        let name = format!("n{}", position + 1);
        let node = TestServer::spawn(
            &cluster.dir(position),
            &addresses,
            &[&file[..], &["-node-id", &name]].concat(),
        );
        node.wait_ready().await;
        let written = node
            .post_text("/db/execute", r#"["CREATE TABLE IF NOT EXISTS t (a)"]"#)
            .await;
        assert_eq!(written, r#"{"results":[{}]}"#);
        cluster.nodes.insert(position, node);
    }
    let (_temp_dir, dir) = temp_data_dir();
    let join = ["-node-id", "n4", "-join", &cluster.nodes[0].raft];
    let mut rejected = TestServer::spawn(&dir, &Addresses::free(), &[&join[..], &QUICK_JOIN_FLAGS].concat());
    assert_eq!(rejected.wait_for_exit().await.code(), Some(1));
    assert!(rejected.log().contains("-cluster-secret-file"), "{}", rejected.log());
    TestServer::start(&dir, &[&join[..], &file].concat()).await;
}

#[tokio::test]
async fn cluster_secret_appears_only_in_its_own_file() {
    let cluster = TestCluster::form().await;
    let node = &cluster.nodes[0];
    node.post_text("/db/execute", r#"["CREATE TABLE t (a)"]"#).await;
    let mut haystacks = vec![node.log().into_bytes()];
    for target in ["/db/backup", "/status", "/debug/vars", "/nodes", "/metrics"] {
        haystacks.push(node.download(target).await.to_vec());
    }
    let secret_file = cluster.dir(0).join("secret");
    let mut paths = vec![cluster.dir(0)];
    while let Some(path) = paths.pop() {
        match std::fs::read_dir(&path) {
            Ok(entries) => paths.extend(entries.flatten().map(|entry| entry.path())),
            // Search only the first 256 KiB of each file, because most of a new log segment is empty.
            Err(_) if path != secret_file => {
                haystacks.extend(std::fs::read(path).map(|bytes| bytes[..bytes.len().min(1 << 18)].to_vec()))
            }
            Err(_) => {}
        }
    }
    // The `secret` file stores the cluster secret between a header and a checksum. Take 16 bytes of the secret, and
    // search for them in both raw and hexadecimal form.
    let record = std::fs::read(secret_file).unwrap();
    let part = &record[record.len() - 24..][..16];
    let hex = hex::encode(part);
    for haystack in haystacks {
        assert!(!haystack.windows(16).any(|bytes| bytes == part) && !String::from_utf8_lossy(&haystack).contains(&hex));
    }
}
