//! Clusters that lose nodes for good: one that goes on alone, and one that removes the dead by itself.

use std::process::{Command, Stdio};

use crate::cluster::Trio;
use crate::server::{Addresses, Server, folder, run};
use crate::strangers::users;

#[tokio::test]
async fn the_last_node_goes_on_alone_and_the_others_come_back_empty() {
    let mut trio = Trio::form().await;
    let first = &trio.nodes[0];
    let written = first
        .say("/db/execute", r#"["CREATE TABLE t (a)","INSERT INTO t VALUES(7)"]"#)
        .await;
    assert!(written.contains("last_insert_id"), "{written}");
    let old = first.get("/status?key=store.cluster_id").await.body;
    let addresses: Vec<Addresses> = trio
        .nodes
        .iter()
        .map(|node| Addresses {
            http: node.http.clone(),
            raft: node.raft.clone(),
        })
        .collect();
    let dir = trio.dir(0);
    let words = ["recover", "--only-me", dir.to_str().unwrap()];
    let (code, _, refused) = run(&words);
    assert!(
        code == Some(1) && refused.contains("nothing was changed"),
        "while it runs: {refused}"
    );
    trio.nodes.clear();

    // Nobody answers the question.
    let asked = Command::new(env!("CARGO_BIN_EXE_quorlited"))
        .args(words)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let told = String::from_utf8(asked.stdout).unwrap();
    assert!(
        !asked.status.success() && told.contains(&format!("n2 at {}", addresses[1].raft)),
        "{told}"
    );
    let (code, told, error) = run(&["recover", "--yes", "--only-me", dir.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{told}{error}");

    // As before: most nodes are started with -join. Nobody answers there any more.
    let others = format!("{},{}", addresses[1].raft, addresses[2].raft);
    let as_before = ["-node-id", "n1", "-join", &others];
    let alone = Server::launch(&dir, &addresses[0], &as_before);
    alone.until_ready().await;
    alone.until_logged("joins no other node").await;
    let read = alone.say("/db/query?level=strong", r#"["SELECT a FROM t"]"#).await;
    assert!(read.contains(r#""values":[[7]]"#), "{read}");
    let id = alone.get("/status?key=store.cluster_id").await.body;
    assert_ne!(id, old);
    let counted = alone.get("/debug/vars?key=store").await.json()["store"].take();
    assert_eq!(
        [&counted["num_recoveries"], &counted["num_restores_start_skipped"]],
        [1, 1]
    );
    assert!(dir.join("raft/peers.info").exists() && !dir.join("raft/peers.json").exists());

    // One that was given up comes back with its data, and is refused; then with an empty directory.
    let mut returned = Server::launch(
        &trio.dir(1),
        &addresses[1],
        &["-node-id", "n2", "-join", &addresses[0].raft, "-join-attempts", "1"],
    );
    assert_eq!(returned.exit().await.code(), Some(1), "{}", returned.log());
    assert!(!returned.log().contains("empty"), "{}", returned.log());
    // While it runs, the one that goes on is started once more.
    let returned = Server::launch(&trio.dir(1), &addresses[1], &["-node-id", "n2"]);
    returned.until("/readyz?noleader", |answer| answer.status == 200).await;
    alone.stop().await;
    let alone = Server::launch(&dir, &addresses[0], &as_before);
    alone.until_ready().await;
    drop(returned);
    let (_held, empty) = folder();
    let joined = Server::launch(&empty, &addresses[1], &["-node-id", "n2", "-join", &addresses[0].raft]);
    joined.until_ready().await;
    assert_eq!(joined.get("/status?key=store.cluster_id").await.body, id);
}

#[tokio::test]
async fn a_lone_node_with_data_joins_no_other_cluster_and_is_not_told_to_delete_them() {
    let (_held, dir) = folder();
    let addresses = Addresses::free();
    Server::launch(&dir, &addresses, &[]).until_ready().await;
    let (_held_too, foreign) = folder();
    let other = Server::start(&foreign, &[]).await;
    let mut refused = Server::launch(&dir, &addresses, &["-join", &other.raft]);
    assert_eq!(refused.exit().await.code(), Some(1));
    let told = refused.log();
    assert!(
        told.contains("this node holds data of its own: start it without -join to use them"),
        "{told}"
    );
    Server::launch(&dir, &addresses, &[]).until_ready().await;
}

#[tokio::test]
async fn all_nodes_go_on_at_other_addresses() {
    let mut trio = Trio::form().await;
    let written = trio.nodes[0]
        .say("/db/execute", r#"["CREATE TABLE t (a)","INSERT INTO t VALUES(7)"]"#)
        .await;
    assert!(written.contains("last_insert_id"), "{written}");
    trio.nodes.clear();
    let addresses = [(); 3].map(|()| Addresses::free());
    let names = ["n1", "n2", "n3"];
    let member = |(name, at): (&str, &Addresses)| format!(r#"{{"id": "{name}", "address": "{}"}}"#, at.raft);
    let members: Vec<String> = names.into_iter().zip(&addresses).map(member).collect();
    let nodes: Vec<Server> = (0..3)
        .map(|nth| {
            let dir = trio.dir(nth);
            std::fs::write(dir.join("raft/peers.json"), format!("[{}]", members.join(", "))).unwrap();
            Server::launch(&dir, &addresses[nth], &["-node-id", names[nth]])
        })
        .collect();
    for node in &nodes {
        node.until_ready().await;
        let read = node.say("/db/query?level=linearizable", r#"["SELECT a FROM t"]"#).await;
        assert!(read.contains(r#""values":[[7]]"#), "{read}");
    }
}

#[tokio::test]
async fn a_dead_voter_is_reaped_but_never_the_last_but_one() {
    let mut trio = Trio::form_with(&["-raft-reap-node-timeout", "4s"]).await;
    drop(trio.nodes.pop());
    let left = |count: usize| {
        move |answer: &crate::server::Answer| answer.json().as_array().is_some_and(|nodes| nodes.len() == count)
    };
    trio.nodes[0].until("/status?key=store.nodes", left(2)).await;
    trio.nodes[1].until("/status?key=store.nodes", left(2)).await;
    let counted =
        async |node: &Server| node.get("/debug/vars?key=store").await.json()["store"]["nodes_reaped_ok"].clone();
    let reaped = [counted(&trio.nodes[0]).await, counted(&trio.nodes[1]).await];
    assert!(reaped.contains(&1.into()), "{reaped:?}");
    assert_eq!(trio.nodes[0].get("/status?key=store.reap_timeout").await.json(), "4s");
}

#[tokio::test]
async fn a_member_goes_on_although_the_node_that_it_has_joined_is_gone() {
    let mut trio = Trio::form().await;
    for place in [0, 2] {
        trio.nodes[place].signal("KILL");
        trio.nodes[place].exit().await;
    }
    let at = Addresses {
        http: trio.nodes[2].http.clone(),
        raft: trio.nodes[2].raft.clone(),
    };
    let back = Server::launch(&trio.dir(2), &at, &["-node-id", "n3", "-join", &trio.nodes[0].raft]);
    back.until_logged("it goes on, although it could not join").await;
    let written = back.say("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    assert!(!written.contains("error"), "{written}");
}

#[tokio::test]
async fn a_cluster_with_users_is_recovered_and_keeps_its_secret() {
    let (held, empty) = folder();
    let users = users(&held);
    let guarded = users.each_ref().map(String::as_str);
    let mut trio = Trio::form_with(&guarded).await;
    let (gone, dir) = (trio.nodes[0].raft.clone(), trio.dir(1));
    let at = Addresses {
        http: trio.nodes[1].http.clone(),
        raft: trio.nodes[1].raft.clone(),
    };
    let secret = std::fs::read(dir.join("secret")).unwrap();
    trio.nodes.clear();
    let (code, told, error) = run(&["recover", "--yes", "--only-me", dir.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{told}{error}");
    let alone = Server::launch(&dir, &at, &[&guarded[..], &["-node-id", "n2", "-join", &gone]].concat());
    alone.until_ready().await;
    let _joined = Server::start(&empty, &[&guarded[..], &["-node-id", "n4", "-join", &at.raft]].concat()).await;
    for dir in [dir, empty] {
        assert_eq!(std::fs::read(dir.join("secret")).unwrap(), secret);
    }
}
