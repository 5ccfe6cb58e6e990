//! The inter-node port and those who do not belong to the cluster.

use std::time::Duration;

use net::{Channel, Dial as _, NodeSecrets, TcpTransport};
use tokio::net::TcpStream;
use tokio::runtime::Handle;

use crate::cluster::Trio;
use crate::server::{Addresses, Server, folder};

/// Everybody may work with the data, and nobody may join but `node`.
const USERS: &str = r#"[
    {"username":"node","password":"s3cret","perms":["all"]},
    {"username":"*","perms":["status","ready","query","execute"]}]"#;

/// A file of [`USERS`] below `held`, as flags.
pub fn users(held: &tempfile::TempDir) -> [String; 4] {
    let path = held.path().join("users.json");
    std::fs::write(&path, USERS).unwrap();
    ["-auth", path.to_str().unwrap(), "-join-as", "node"].map(str::to_owned)
}

/// Checks that a stranger gets no other channel to `node` than the one for joins.
pub async fn assert_only_joins(node: &Server) {
    let stranger = TcpTransport::new(Duration::from_secs(20), Handle::current, NodeSecrets::default());
    for channel in [Channel::Control, Channel::Append, Channel::Bulk, Channel::Service] {
        let refused = stranger.dial(&node.raft, channel).await.unwrap_err();
        assert!(refused.to_string().contains("do not share the secret"), "{refused}");
    }
    stranger.dial(&node.raft, Channel::Admission).await.unwrap();
}

#[tokio::test]
async fn a_stranger_can_only_ask_to_join() {
    let (held, dir) = folder();
    let users = users(&held);
    for words in [&[][..], &users.each_ref().map(String::as_str)] {
        let node = Server::start(&dir, words).await;
        assert_only_joins(&node).await;
        let secret = std::fs::read(dir.join("secret")).unwrap();
        assert!(!secret.is_empty());
        node.stop().await;
    }
}

#[tokio::test]
async fn connections_that_say_nothing_keep_no_node_out() {
    let (_held, dir) = folder();
    let first = Server::start(&dir, &[]).await;
    let mut silent = Vec::new();
    for _ in 0..600 {
        silent.push(TcpStream::connect(&first.raft).await.unwrap());
    }
    let (_held_too, other) = folder();
    let second = Server::start(&other, &["-node-id", "n2", "-join", &first.raft]).await;
    let written = second.say("/db/execute", r#"["CREATE TABLE t (a)"]"#).await;
    assert_eq!(written, r#"{"results":[{}]}"#);
    drop(silent);
}

#[tokio::test]
async fn one_node_has_users_and_two_have_none() {
    let (held, dir) = folder();
    let users = users(&held);
    let guarded = users.each_ref().map(String::as_str);
    let addresses = Addresses::free();
    let first = Server::launch(&dir, &addresses, &[&guarded[..], &["-node-id", "n1"]].concat());
    first.until_ready().await;
    // Without a user of its own a node may not join there.
    let (_held_too, other) = folder();
    let join = ["-node-id", "n2", "-join", &first.raft, "-join-attempts", "1"];
    let mut refused = Server::launch(&other, &Addresses::free(), &join);
    assert_eq!(refused.exit().await.code(), Some(1));
    assert!(refused.log().contains("-join-as"), "{}", refused.log());
    first.stop().await;

    // Members of a cluster of three go on together when one of them is given users.
    let mut trio = Trio::form().await;
    let last = trio.nodes.pop().unwrap();
    let addresses = Addresses {
        http: last.http.clone(),
        raft: last.raft.clone(),
    };
    last.stop().await;
    let back = Server::launch(&trio.dir(2), &addresses, &[&guarded[..], &["-node-id", "n3"]].concat());
    back.until_ready().await;
    let created = back.say("/db/execute", r#"["CREATE TABLE t (a)"]"#).await;
    assert_eq!(created, r#"{"results":[{}]}"#);
    for node in [&trio.nodes[0], &back] {
        let read = node
            .say("/db/query?level=linearizable", r#"["SELECT count(*) FROM t"]"#)
            .await;
        assert!(read.contains("[[0]]"), "{read}");
    }
}

#[tokio::test]
async fn a_node_that_lost_the_secret_gets_it_again_when_it_joins() {
    let mut trio = Trio::form().await;
    let last = trio.nodes.pop().unwrap();
    let addresses = Addresses {
        http: last.http.clone(),
        raft: last.raft.clone(),
    };
    last.stop().await;
    let (first, dir) = (trio.nodes[0].raft.clone(), trio.dir(2));
    let secret = std::fs::read(dir.join("secret")).unwrap();
    std::fs::remove_file(dir.join("secret")).unwrap();
    let lost = Server::launch(&dir, &addresses, &["-node-id", "n3"]);
    lost.until_logged("start it with -join").await;
    drop(lost);
    let back = Server::launch(&dir, &addresses, &["-node-id", "n3", "-join", &first]);
    back.until_ready().await;
    assert_eq!(std::fs::read(dir.join("secret")).unwrap(), secret);
}

#[tokio::test]
async fn a_secret_in_a_file_is_introduced_node_by_node() {
    let mut trio = Trio::form().await;
    let path = trio.dir(0).join("../cluster.secret");
    std::fs::write(&path, "correct horse battery staple\n").unwrap();
    let file = ["-cluster-secret-file", path.to_str().unwrap()];
    for nth in 0..3 {
        let node = trio.nodes.remove(nth);
        let addresses = Addresses {
            http: node.http.clone(),
            raft: node.raft.clone(),
        };
        node.stop().await;
        let name = format!("n{}", nth + 1);
        let node = Server::launch(&trio.dir(nth), &addresses, &[&file[..], &["-node-id", &name]].concat());
        node.until_ready().await;
        let written = node.say("/db/execute", r#"["CREATE TABLE IF NOT EXISTS t (a)"]"#).await;
        assert_eq!(written, r#"{"results":[{}]}"#);
        trio.nodes.insert(nth, node);
    }
    let (_held, dir) = folder();
    let join = ["-node-id", "n4", "-join", &trio.nodes[0].raft, "-join-attempts", "1"];
    let mut refused = Server::launch(&dir, &Addresses::free(), &join);
    assert_eq!(refused.exit().await.code(), Some(1));
    assert!(refused.log().contains("-cluster-secret-file"), "{}", refused.log());
    Server::start(&dir, &[&join[..], &file].concat()).await;
}

#[tokio::test]
async fn the_secret_stands_in_its_own_file_alone() {
    let trio = Trio::form().await;
    let node = &trio.nodes[0];
    node.say("/db/execute", r#"["CREATE TABLE t (a)"]"#).await;
    let mut places = vec![node.log().into_bytes()];
    for target in ["/db/backup", "/status", "/debug/vars", "/nodes", "/metrics"] {
        places.push(node.fetch(target).await.to_vec());
    }
    let (secret_file, mut paths) = (trio.dir(0).join("secret"), vec![trio.dir(0)]);
    while let Some(path) = paths.pop() {
        match std::fs::read_dir(&path) {
            Ok(entries) => paths.extend(entries.flatten().map(|entry| entry.path())),
            // Most of a new segment of the log is empty.
            Err(_) if path != secret_file => {
                places.extend(std::fs::read(path).map(|bytes| bytes[..bytes.len().min(1 << 18)].to_vec()))
            }
            Err(_) => {}
        }
    }
    // The record has a header and a checksum around the secret.
    let record = std::fs::read(secret_file).unwrap();
    let part = &record[record.len() - 24..][..16];
    let hex: String = part.iter().map(|byte| format!("{byte:02x}")).collect();
    for place in places {
        assert!(!place.windows(16).any(|bytes| bytes == part) && !String::from_utf8_lossy(&place).contains(&hex));
    }
}
