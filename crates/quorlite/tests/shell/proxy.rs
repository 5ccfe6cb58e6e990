//! Tests a failover behind `quorlite proxy`. The proxy's other tests are in the `slow` target.

use std::sync::atomic::{AtomicU64, Ordering};

use launcher::Node;
use rustix::process::Signal;
use serde_json::Value;
use test_wait::poll_until;

use crate::node::{send_signal, wait_until};
use crate::proxy_process::{Proxy, run_under_write_load, send_request};

fn fetch_leader_id(address: &str) -> Option<String> {
    let (status, response) = send_request(address, "GET /leader", "");
    let response: Value = serde_json::from_str(&response).ok()?;
    (status == 200)
        .then(|| response["id"].as_str().map(str::to_owned))
        .flatten()
}

/// Waits until more than 50 additional writes have started.
fn wait_for_writes(numbers: &AtomicU64, description: &str) {
    let before = numbers.load(Ordering::Relaxed);
    wait_until(description, || numbers.load(Ordering::Relaxed) > before + 50);
}

#[test]
fn clients_see_no_errors_when_the_leader_freezes_or_crashes() {
    let mut nodes = Node::start_cluster();
    let proxy = Proxy::start_for_cluster(nodes[0].port, "127.0.0.1:0", 3);
    let address = proxy.address.as_str();
    run_under_write_load(address, |numbers| {
        wait_for_writes(numbers, "writing");
        // The proxy was configured with only the first node. It can fail over because it has discovered the other nodes
        // from that node.
        let first = poll_until("a leader", || fetch_leader_id(address)).unwrap();
        let frozen = nodes.iter().position(|node| node.id() == first).unwrap();
        nodes[frozen].pause().unwrap();
        wait_for_writes(numbers, "writing without the frozen leader");
        send_signal(nodes[frozen].pid(), Signal::CONT);
        let second = poll_until("another leader", || fetch_leader_id(address).filter(|id| *id != first)).unwrap();
        let dead = nodes.iter().position(|node| node.id() == second).unwrap();
        drop(nodes.remove(dead));
        wait_for_writes(numbers, "writing without the dead leader");
    });
}
