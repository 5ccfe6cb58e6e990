//! Starts `quorlite proxy`, and sends requests through it as an ordinary client would.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use http_wire::Request;
use parking_lot::Mutex;
use serde_json::Value;

use crate::node::wait_until;

/// A running proxy, which is killed when the test ends.
pub struct Proxy {
    pub child: Child,
    /// Address for clients, as the proxy prints it.
    pub address: String,
}

impl Proxy {
    /// Starts a proxy that listens on `listen`, in front of the single node at `port`.
    pub fn start(port: u16, listen: &str) -> Proxy {
        Proxy::start_for_cluster(port, listen, 1)
    }

    /// Starts a proxy that is configured with only the node at `port`, and waits until it knows `node_count` nodes.
    pub fn start_for_cluster(port: u16, listen: &str, node_count: usize) -> Proxy {
        Proxy::start_with(port, listen, node_count, &[])
    }

    /// Like [`Self::start_for_cluster`], with further command-line `options`.
    pub fn start_with(port: u16, listen: &str, node_count: usize, options: &[&str]) -> Proxy {
        // With this limit, the proxy accepts 100 connections.
        let child = Command::new("sh")
            .args([
                "-c",
                r#"ulimit -n 300 && exec "$0" "$@""#,
                env!("CARGO_BIN_EXE_quorlite"),
            ])
            .args(["proxy", "-l", listen, "-H", &format!("127.0.0.1:{port}")])
            .args(options)
            .env_remove("RQLITE_HOST")
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut proxy = Proxy {
            child,
            address: String::new(),
        };
        let stderr = proxy.child.stderr.take().unwrap();
        let log = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::clone(&log);
        // Keep draining stderr, so that the proxy can continue to write log lines to the pipe.
        let lines = BufReader::new(stderr).lines().map_while(Result::ok);
        std::thread::spawn(move || lines.for_each(|line| shared.lock().push(line)));
        wait_until("the proxy to listen and to discover the nodes", || {
            let log = log.lock();
            let logged = |prefix: &'static str| log.iter().filter_map(move |line| line.strip_prefix(prefix));
            if let Some((address, _)) = logged("[proxy] listening on ").find_map(|rest| rest.split_once(',')) {
                proxy.address = address.trim_start_matches("http://").to_owned();
            }
            let mut known = logged("[proxy] known nodes: ");
            !proxy.address.is_empty() && known.any(|hosts| hosts.split(',').count() >= node_count)
        });
        proxy
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends a request on a new connection, without retries or an idempotency key. `line` is the method and the target.
pub fn send_request(address: &str, line: &str, body: &str) -> (u16, String) {
    let (method, target) = line.split_once(' ').unwrap();
    let response = Request::new(method, target, body).send(address).unwrap();
    (response.status, response.text().into_owned())
}

/// Inserts consecutive numbers from the shared counter `numbers` until `should_stop` is set. Panics if an insert fails.
fn insert_until_stopped(address: &str, numbers: &AtomicU64, should_stop: &AtomicBool) {
    while !should_stop.load(Ordering::Relaxed) {
        let number = numbers.fetch_add(1, Ordering::Relaxed);
        let insert = format!("[\"INSERT INTO t VALUES({number})\"]");
        let (status, response) = send_request(address, "POST /db/execute", &insert);
        assert!(
            status == 200 && !response.contains("error"),
            "{number}: {status} {response}"
        );
    }
}

/// Runs `scenario` while four clients write through the proxy at `address`. `scenario` receives the count of started
/// writes. Asserts that no client sees an error and that each write is applied exactly once.
pub fn run_under_write_load(address: &str, scenario: impl FnOnce(&AtomicU64)) {
    assert_eq!(
        send_request(address, "POST /db/execute", "[\"CREATE TABLE t (n)\"]").0,
        200
    );
    let numbers = AtomicU64::new(0);
    let should_stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writers = [(); 4].map(|()| scope.spawn(|| insert_until_stopped(address, &numbers, &should_stop)));
        // Stop the writers even if the scenario panics.
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| scenario(&numbers)));
        should_stop.store(true, Ordering::Relaxed);
        writers.into_iter().for_each(|writer| writer.join().unwrap());
        result.unwrap();
    });
    let count = "[\"SELECT count(*), count(DISTINCT n), max(n) + 1 FROM t\"]";
    let (_, response) = send_request(address, "POST /db/query?level=strong", count);
    let response: Value = serde_json::from_str(&response).unwrap();
    let all = numbers.load(Ordering::Relaxed);
    assert_eq!(response["results"][0]["values"][0], serde_json::json!([all, all, all]));
}
