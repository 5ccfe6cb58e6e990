//! Runs `quorlite proxy` in front of real nodes, and tests what an ordinary client sees when a node fails.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use rustix::process::Signal;
use serde_json::Value;

use crate::node::{Node, WAIT_TIMEOUT, send_signal, wait_until};

/// A running proxy, which is killed when the test ends.
pub struct Proxy {
    child: Child,
    /// Address for clients, as the proxy prints it.
    pub address: String,
}

impl Proxy {
    /// Starts a proxy that listens on `listen`. The only node given on its command line is the node at `port`.
    pub fn start(port: u16, listen: &str) -> Proxy {
        let child = Command::new(env!("CARGO_BIN_EXE_quorlite"))
            .args(["proxy", "-l", listen, "-H", &format!("127.0.0.1:{port}")])
            .env_remove("RQLITE_HOST")
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut proxy = Proxy {
            child,
            address: String::new(),
        };
        let mut lines = BufReader::new(proxy.child.stderr.take().unwrap()).lines();
        let address = lines.by_ref().map_while(Result::ok).find_map(|line| {
            let (address, _) = line.strip_prefix("[proxy] listening on ")?.split_once(',')?;
            Some(address.trim_start_matches("http://").to_owned())
        });
        proxy.address = address.unwrap();
        // Keep draining stderr, so that the proxy can continue to write log lines to the pipe.
        std::thread::spawn(move || lines.for_each(drop));
        proxy
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn send_request_on_stream(mut stream: impl std::io::Read + std::io::Write, line: &str, body: &str) -> (u16, String) {
    let length = body.len();
    let head =
        format!("{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}");
    stream.write_all(head.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let status = response.split(' ').nth(1).unwrap().parse().unwrap();
    (status, response.split_once("\r\n\r\n").unwrap().1.to_owned())
}

/// Sends a request on a new connection, without retries or an idempotency key.
fn send_request(address: &str, line: &str, body: &str) -> (u16, String) {
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    send_request_on_stream(stream, line, body)
}

fn fetch_leader_id(address: &str) -> Option<String> {
    let (status, response) = send_request(address, "GET /leader", "");
    let response: Value = serde_json::from_str(&response).ok()?;
    (status == 200)
        .then(|| response["id"].as_str().map(str::to_owned))
        .flatten()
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
    let (numbers, should_stop) = (AtomicU64::new(0), AtomicBool::new(false));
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

/// Waits until more than 50 additional writes have started.
fn wait_for_writes(numbers: &AtomicU64, description: &str) {
    let before = numbers.load(Ordering::Relaxed);
    wait_until(description, || numbers.load(Ordering::Relaxed) > before + 50);
}

#[test]
fn clients_see_no_errors_when_the_leader_freezes_or_crashes() {
    let mut nodes = Node::start_cluster();
    let proxy = Proxy::start(nodes[0].port, "127.0.0.1:0");
    let address = proxy.address.as_str();
    run_under_write_load(address, |numbers| {
        wait_for_writes(numbers, "writing");
        // The proxy was configured with only the first node. It can fail over because it has discovered the other nodes
        // from that node.
        let first = fetch_leader_id(address).unwrap();
        let frozen = nodes.iter().position(|node| node.id() == first).unwrap();
        send_signal(nodes[frozen].pid(), Signal::STOP);
        wait_for_writes(numbers, "writing without the frozen leader");
        send_signal(nodes[frozen].pid(), Signal::CONT);
        let mut second = None;
        wait_until("another leader", || {
            second = fetch_leader_id(address).filter(|name| *name != first);
            second.is_some()
        });
        let dead = nodes.iter().position(|node| Some(node.id()) == second).unwrap();
        drop(nodes.remove(dead));
        wait_for_writes(numbers, "writing without the dead leader");
    });
}

/// Starts a TCP relay that forwards requests to `port`, but drops the response to the first write. Returns the relay's
/// port.
fn start_response_dropping_relay(port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let relay = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        let has_dropped = Arc::new(AtomicBool::new(false));
        for client in listener.incoming() {
            let has_dropped = Arc::clone(&has_dropped);
            std::thread::spawn(move || relay_request(client.unwrap(), port, &has_dropped));
        }
    });
    relay
}

/// Relays one request from `client` to the node at `port`, and relays the response back, except for the response to the
/// first write. Returns `None` if the client sent no request or the response was dropped.
fn relay_request(mut client: TcpStream, port: u16, has_dropped: &AtomicBool) -> Option<()> {
    let mut reader = BufReader::new(client.try_clone().unwrap());
    let mut line = String::new();
    reader.read_line(&mut line).ok().filter(|length| *length > 0)?;
    let (mut headers, mut length) = ("connection: close\r\n".to_owned(), 0);
    while !headers.ends_with("\r\n\r\n") {
        let before = headers.len();
        reader.read_line(&mut headers).unwrap();
        let header = headers[before..].to_lowercase();
        length = header
            .strip_prefix("content-length: ")
            .map_or(length, |text| text.trim().parse().unwrap());
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).unwrap();
    let mut node = TcpStream::connect(("127.0.0.1", port)).unwrap();
    node.write_all(&[line.as_bytes(), headers.as_bytes(), &body].concat())
        .unwrap();
    let mut response = Vec::new();
    node.read_to_end(&mut response).unwrap();
    let should_drop = line.contains("/db/execute") && !has_dropped.swap(true, Ordering::SeqCst);
    (!should_drop).then(|| client.write_all(&response).unwrap())
}

#[test]
fn a_write_whose_response_is_lost_runs_once() {
    let node = Node::start();
    node.execute("CREATE TABLE t (n)");
    let proxy = Proxy::start(start_response_dropping_relay(node.port), "127.0.0.1:0");
    let (status, response) = send_request(&proxy.address, "POST /db/execute", "[\"INSERT INTO t VALUES(7)\"]");
    assert!(
        status == 200 && response.contains("\"rows_affected\":1"),
        "{status} {response}"
    );
    assert_eq!(node.execute("SELECT count(*) AS n FROM t"), "n\n1\n");
}

#[test]
fn serves_a_unix_socket_and_rejects_foreign_host_names() {
    let node = Node::start();
    let path = node.path("proxy.sock");
    // The proxy replaces a stale socket file.
    drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
    let mut proxy = Proxy::start(node.port, &path);
    assert_eq!(proxy.address, path);
    let (status, response) = send_request_on_stream(
        UnixStream::connect(&path).unwrap(),
        "POST /db/query",
        "[\"SELECT 6*7\"]",
    );
    assert!(status == 200 && response.contains("[[42]]"), "{response}");
    send_signal(proxy.child.id(), Signal::TERM);
    assert!(proxy.child.wait().unwrap().success());
    assert!(!std::path::Path::new(&path).exists());
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let request = "GET /db/query?q=SELECT+1 HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n";
    let mut stream = TcpStream::connect(&proxy.address).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.1 403"), "{response}");
}
