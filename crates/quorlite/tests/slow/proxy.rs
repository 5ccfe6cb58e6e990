//! Runs `quorlite proxy` in front of real nodes, and tests what an ordinary client sees when a node fails.

use std::io::{BufRead, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::sync::Arc;

use http_wire::{BodyReader, Headers, Request, Response};
use launcher::Node;
use parking_lot::Mutex;
use rustix::process::Signal;
use serde_json::Value;
use test_wait::poll_until;

use crate::node::{http_get, send_signal, wait_until};
use crate::proxy_process::{Proxy, send_request};

/// Returns the address of the node that runs a read at `level`. That node is the one that has received the read.
fn find_reading_node(proxy: &Proxy, level: &str) -> Option<String> {
    let request = Request::get(&format!("/db/query?q=SELECT+1&level={level}"));
    let response = request.send(&proxy.address).unwrap();
    response.headers.get("X-RQLITE-SERVED-BY").map(str::to_owned)
}

#[test]
fn sql_follows_the_leader_but_local_reads_stay_on_the_configured_node() {
    let nodes = Node::start_cluster();
    let proxy = Proxy::start_for_cluster(nodes[1].port, "127.0.0.1:0", 3);
    let (gateway, requests) = start_response_dropping_relay(nodes[1].port, 0);
    let behind_gateway = Proxy::start_for_cluster(gateway, "127.0.0.1:0", 4);
    for leader in [&nodes[2], &nodes[0]] {
        let transfer = Request::post("/leader?wait", format!(r#"{{"id":"{}"}}"#, leader.id()));
        assert_eq!(transfer.send(&nodes[1].http_address()).unwrap().status, 200);
        wait_until("the proxy to follow the leader", || {
            find_reading_node(&proxy, "linearizable") == Some(leader.http_address())
        });
        wait_until("local reads to run on the configured node", || {
            find_reading_node(&proxy, "none") == Some(nodes[1].http_address())
        });
    }
    wait_until("a request to pass through the gateway", || {
        send_request(&behind_gateway.address, "POST /db/query", "[\"SELECT 1\"]");
        !requests.lock().is_empty()
    });
}

#[test]
fn a_follower_stops_waiting_for_a_frozen_leader() {
    let nodes = Node::start_cluster();
    nodes[0].execute("CREATE TABLE t (n)");
    // The relay's address is not a voter's, so the proxy does not follow the leader.
    let (relay, _) = start_response_dropping_relay(nodes[1].port, 0);
    let proxy = Proxy::start_for_cluster(relay, "127.0.0.1:0", 4);
    // Forward one write first, so that the follower has an open connection to the leader. After the leader is frozen,
    // the next request on that connection receives no response.
    assert_eq!(
        send_request(&proxy.address, "POST /v2/pipeline", PIPELINE_INSERT).0,
        200
    );
    nodes[0].pause().unwrap();
    let mut health_check = Request::get("/readyz?timeout=1h")
        .start(&nodes[1].http_address())
        .unwrap();
    let (status, response) = send_request(&proxy.address, "POST /v2/pipeline?timeout=1h", PIPELINE_INSERT);
    assert!(status == 200 && !response.contains("error"), "{status} {response}");
    let count = "[\"SELECT count(*) FROM t\"]";
    let (_, response) = send_request(&proxy.address, "POST /db/query?level=strong", count);
    assert!(response.contains("[[2]]"), "{response}");
    let health = Response::read(&mut health_check).unwrap();
    assert!(health.text().contains("[+]node ok"), "{health}");
}

#[test]
fn writes_wait_while_the_cluster_has_no_leader() {
    let mut nodes = Node::start_cluster_with(2, &[]);
    nodes[0].execute("CREATE TABLE t (n)");
    let proxy = Proxy::start(nodes[1].port, "127.0.0.1:0");
    let follower = nodes[1].http_address();
    let count_rejected_requests = || {
        let (_, metrics) = send_request(&follower, "GET /metrics", "");
        let count = metrics
            .lines()
            .find_map(|line| line.strip_prefix("quorlite_http_leader_not_found_total "));
        count.unwrap().parse::<u64>().unwrap()
    };
    let writers = nodes[0].restart_after(|| {
        wait_until("the follower to lose its leader", || {
            send_request(&follower, "GET /readyz", "")
                .1
                .contains("leader does not exist")
        });
        let before = count_rejected_requests();
        let writes = [
            ("POST /v2/pipeline", PIPELINE_INSERT),
            ("POST /db/execute", "[\"INSERT INTO t VALUES(7)\"]"),
        ];
        let writers = writes.map(|(line, body)| {
            let address = proxy.address.clone();
            std::thread::spawn(move || send_request(&address, line, body))
        });
        wait_until("several rejected attempts", || count_rejected_requests() > before + 3);
        writers
    });
    for writer in writers {
        let (status, response) = writer.join().unwrap();
        assert!(status == 200 && !response.contains("error"), "{status} {response}");
    }
    assert_eq!(nodes[1].execute("SELECT count(*) AS n FROM t"), "n\n2\n");
}

/// Runs one statement on the libSQL connection that `baton` identifies, and updates `baton`. Returns the statement's
/// error, or `None` if it succeeded.
fn execute_on_connection(address: &str, baton: &mut Value, sql: &str) -> Option<Value> {
    let body = serde_json::json!({ "baton": baton, "requests": [{ "type": "execute", "stmt": { "sql": sql } }] });
    let (status, response) = send_request(address, "POST /v2/pipeline", &body.to_string());
    assert_eq!(status, 200, "{sql}: {response}");
    let response: Value = serde_json::from_str(&response).unwrap();
    *baton = response["baton"].clone();
    response["results"][0].get("error").cloned()
}

#[test]
fn a_leader_change_aborts_a_write_transaction_that_wrote_nothing() {
    let nodes = Node::start_cluster();
    let proxy = Proxy::start_for_cluster(nodes[0].port, "127.0.0.1:0", 3);
    let mut baton = Value::Null;
    let mut execute = |sql: &str| execute_on_connection(&proxy.address, &mut baton, sql);
    assert_eq!(execute("CREATE TABLE t (n)"), None);
    let assert_ended = |error: &Value| match error["reason_code"].as_str() {
        Some("TRANSACTION_LOST") => assert_eq!(error["code"], "SQLITE_BUSY", "{error}"),
        _ => assert_eq!(error["code"], "TRANSACTION_TIMEOUT", "{error}"),
    };
    // On a busy machine, the transfer can time out, the transaction can expire, or its read can be confirmed by a
    // quorum in advance. Repeat the scenario until the leader change is what aborts the transaction.
    let was_aborted_by_leader_change = (0..20).any(|_| {
        assert_eq!(execute("BEGIN IMMEDIATE"), None);
        if let Some(error) = execute("SELECT count(*) FROM t") {
            assert_ended(&error);
        }
        send_request(&proxy.address, "POST /leader?wait", "");
        let Some(error) = execute("COMMIT") else { return false };
        assert_ended(&error);
        assert_eq!(execute("ROLLBACK"), None);
        error["message"].as_str().unwrap().contains("no longer the leader")
            && error["reason_code"] == "TRANSACTION_LOST"
    });
    assert!(was_aborted_by_leader_change);
    // The connection is in autocommit mode again, so another client sees its write.
    assert_eq!(execute("INSERT INTO t VALUES(1)"), None);
    let count = "[\"SELECT count(*) FROM t\"]";
    let (_, response) = send_request(&proxy.address, "POST /db/query?level=strong", count);
    assert!(response.contains("[[1]]"), "{response}");
}

/// The headers of each POST request that a relay has received.
type RelayedRequests = Arc<Mutex<Vec<Headers>>>;

/// Starts a TCP relay that forwards requests to `port`, but drops the responses to the first `lost_count` POST
/// requests, as a node that crashes would. Returns the relay's port.
fn start_response_dropping_relay(port: u16, lost_count: usize) -> (u16, RelayedRequests) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let relay = listener.local_addr().unwrap().port();
    let requests = RelayedRequests::default();
    let shared = Arc::clone(&requests);
    std::thread::spawn(move || {
        for client in listener.incoming() {
            let requests = Arc::clone(&shared);
            std::thread::spawn(move || relay_request(client.unwrap(), port, lost_count, &requests));
        }
    });
    (relay, requests)
}

/// Relays one request from `client` to the node at `port`, and relays the response back unless it is to be lost.
fn relay_request(mut client: TcpStream, port: u16, lost_count: usize, requests: &RelayedRequests) -> Option<()> {
    let request = Request::read(&mut client).ok()?.with_header("Connection", "close");
    let mut response = Vec::new();
    let mut node = request.start(&format!("127.0.0.1:{port}")).unwrap();
    node.read_to_end(&mut response).unwrap();
    if request.method == "POST" {
        let mut requests = requests.lock();
        requests.push(request.headers);
        if requests.len() <= lost_count {
            return None;
        }
    }
    client.write_all(&response).ok()
}

const PIPELINE_INSERT: &str = r#"{"requests":[{"type":"execute","stmt":{"sql":"INSERT INTO t VALUES(7)"}}]}"#;

#[test]
fn retries_need_only_the_query_and_execute_permissions() {
    let mut users = tempfile::NamedTempFile::new().unwrap();
    let text = r#"[{"username": "*", "perms": ["ready", "query", "execute"]}]"#;
    users.write_all(text.as_bytes()).unwrap();
    let node = Node::start_with(&["-auth", users.path().to_str().unwrap()]);
    send_request(&node.http_address(), "POST /db/execute", "[\"CREATE TABLE t (n)\"]");
    let (relay, requests) = start_response_dropping_relay(node.port, 1);
    let proxy = Proxy::start(relay, "127.0.0.1:0");
    let (status, response) = send_request(&proxy.address, "POST /v2/pipeline", PIPELINE_INSERT);
    assert!(status == 200 && !response.contains("error"), "{status} {response}");
    let resend = requests.lock()[1].clone();
    assert_eq!(resend.get("x-quorlite-attempt-number"), Some("1"), "{resend:?}");
    let (_, response) = send_request(&proxy.address, "POST /db/query", "[\"SELECT count(*) FROM t\"]");
    assert!(response.contains("[[1]]"), "{response}");
}

#[test]
fn the_largest_libsql_request_is_retried() {
    let node = Node::start();
    node.execute("CREATE TABLE t (n)");
    let (relay, requests) = start_response_dropping_relay(node.port, 1);
    let proxy = Proxy::start(relay, "127.0.0.1:0");
    let largest = PIPELINE_INSERT.to_owned() + &" ".repeat((32 << 20) - PIPELINE_INSERT.len());
    let (status, response) = send_request(&proxy.address, "POST /v2/pipeline", &largest);
    assert_eq!(status, 200, "{response}");
    assert_eq!(requests.lock().len(), 2);
    assert_eq!(node.execute("SELECT count(*) AS n FROM t"), "n\n1\n");

    // The proxy's buffer must grow if nodes ever accept larger requests.
    let (status, response) = send_request(&proxy.address, "POST /v2/pipeline", &(largest + " "));
    assert!(
        status == 400 && response.contains("request body exceeds"),
        "{status} {response}"
    );
}

#[test]
fn a_read_that_may_crash_nodes_is_resent_once() {
    let node = Node::start();
    let (relay, requests) = start_response_dropping_relay(node.port, usize::MAX);
    let proxy = Proxy::start(relay, "127.0.0.1:0");
    assert_eq!(send_request(&proxy.address, "POST /db/query", "[\"SELECT 1\"]").0, 502);
    assert_eq!(requests.lock().len(), 2);
}

#[test]
fn a_frozen_node_holds_a_request_only_until_the_retry_timeout() {
    let node = Node::start();
    let proxy = Proxy::start_with(node.port, "127.0.0.1:0", 1, &["--retry-timeout", "1s"]);
    node.pause().unwrap();
    let response = Request::get("/db/query?q=SELECT+1").send(&proxy.address).unwrap();
    assert_eq!(response.status, 502, "{response}");
    assert_eq!(
        response.headers.get("X-Quorlite-Next"),
        Some("resend-here"),
        "{response}"
    );
}

#[test]
fn writes_succeed_after_the_keys_of_an_idle_proxy_have_expired() {
    let node = Node::start_with(&["-idempotency-age-max", "1ms"]);
    node.execute("CREATE TABLE t (n)");
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let insert = "[\"INSERT INTO t VALUES(1)\"]";
    for round in 0..2 {
        // Expire all keys, until the node rejects a first attempt with an index from before this round.
        let since = Request::post("/db/execute", insert).send(&node.http_address()).unwrap();
        let since = since.headers.get("X-Quorlite-Index").unwrap();
        let mut number = 0;
        wait_until("the keys to expire", || {
            number += 1;
            let key = format!("{round}-{number}");
            let headers = [
                ("Idempotency-Key", key.as_str()),
                ("X-Quorlite-Attempt", "first"),
                ("X-Quorlite-Key-Since", since),
            ];
            let request = Request::post("/db/execute", insert).with_headers(headers);
            request.send(&node.http_address()).unwrap().status == 412
        });
        let (status, response) = send_request(&proxy.address, "POST /v2/pipeline", PIPELINE_INSERT);
        assert!(status == 200 && !response.contains("error"), "{status} {response}");
    }
    assert_eq!(node.execute("SELECT count(*) AS n FROM t WHERE n = 7"), "n\n2\n");
}

/// Starts a gateway that serves the node at `port` under the prefix `/ql/`. Like Envoy after a broken connection, it
/// replaces the response to a request that contains `lost` with status 503. Returns the gateway's port.
fn start_gateway(port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let gateway = listener.local_addr().unwrap().port();
    let forward = move |mut client: TcpStream| {
        let mut request = Request::read(&mut client).ok()?.with_header("Connection", "close");
        request.target = request.target.strip_prefix("/ql")?.to_owned();
        let mut response = Vec::new();
        let mut node = request.start(&format!("127.0.0.1:{port}")).ok()?;
        node.read_to_end(&mut response).ok()?;
        if String::from_utf8_lossy(&request.body).contains("lost") {
            let error = Response::new(503, "upstream connect error");
            response = error.with_header("Connection", "close").encode();
        }
        client.write_all(&response).ok()
    };
    std::thread::spawn(move || {
        for client in listener.incoming() {
            std::thread::spawn(move || forward(client.unwrap()));
        }
    });
    gateway
}

#[test]
fn commands_work_behind_a_gateway_and_do_not_trust_its_errors() {
    let node = Node::start();
    node.execute("CREATE TABLE t (n)");
    let gateway = start_gateway(node.port);
    let host = format!("127.0.0.1:{gateway}");
    let url = format!("http://{host}/ql");
    let run = |args: &[&str]| {
        Command::new(env!("CARGO_BIN_EXE_quorlite"))
            .args(args)
            .output()
            .unwrap()
    };
    for args in [
        ["backup", "download", &node.path("a.db"), "-H", &url].as_slice(),
        &[
            "backup",
            "download",
            &node.path("b.db"),
            "-H",
            &host,
            "--prefix",
            "/ql/",
        ],
        &["bench", "write", "--duration", "10ms", "-H", &host, "--prefix", "/ql/"],
    ] {
        let output = run(args);
        assert!(output.status.success(), "{args:?}: {output:?}");
    }
    let output = run(&["-H", &url, "-e", "INSERT INTO t VALUES('lost')"]);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("may or may not have taken effect"), "{output:?}");

    let proxy = Proxy::start_with(
        gateway,
        "127.0.0.1:0",
        1,
        &["--prefix", "/ql/", "--retry-timeout", "1s"],
    );
    for line in ["POST /db/execute", "POST /db/execute?queue&wait"] {
        let (status, response) = send_request(&proxy.address, line, "[\"INSERT INTO t VALUES('lost')\"]");
        assert_eq!(status, 502, "{line}: {response}");
    }
    assert_eq!(node.execute("SELECT count(*) AS n FROM t"), "n\n3\n");
}

#[test]
fn a_disconnect_from_the_proxy_cancels_the_write() {
    let node = Node::start();
    node.execute("CREATE TABLE t (n)");
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let body =
        "[\"INSERT INTO t WITH RECURSIVE c(n) AS (VALUES(1) UNION ALL SELECT n FROM c) SELECT count(*) FROM c\"]";
    let request = Request::post("/db/execute?db_timeout=1h", body);
    let stream = request.start(&proxy.address).unwrap();
    wait_until("the endless write", || {
        http_get(node.port, "/quorlite/queries").is_some_and(|response| response.contains("RECURSIVE"))
    });
    drop(stream);
    // This write cannot run until the endless write has been canceled.
    let (status, response) = send_request(&proxy.address, "POST /db/execute", "[\"INSERT INTO t VALUES(1)\"]");
    assert!(status == 200 && !response.contains("error"), "{status} {response}");
}

const ACCEPT_EVENTS: (&str, &str) = ("Accept", "text/event-stream");

/// Sends a GET request with one additional `header`, asserts that it succeeds, and returns the streaming body.
fn open_stream(address: &str, target: &str, header: (&str, &str)) -> BufReader<BodyReader<TcpStream>> {
    let mut stream = Request::get(target).with_headers([header]).start(address).unwrap();
    let head = Response::read_head(&mut stream).unwrap();
    assert_eq!(head.status, 200, "{target}");
    BufReader::new(head.body_reader(stream).unwrap())
}

/// Returns everything up to and including the first line that contains `text`.
fn read_until(stream: &mut impl BufRead, text: &str) -> String {
    let mut received = String::new();
    while !received.contains(text) {
        assert!(stream.read_line(&mut received).unwrap() > 0, "no {text} in {received}");
    }
    received
}

#[test]
fn change_feeds_and_live_queries_continue_on_another_node() {
    let mut nodes = Node::start_cluster();
    nodes[0].execute("CREATE TABLE t (n)");
    let proxy = Proxy::start_for_cluster(nodes[0].port, "127.0.0.1:0", 3);
    let insert = |value: &str| {
        let body = format!("[\"INSERT INTO t VALUES('{value}')\"]");
        // A follower must not redirect the client to the leader.
        let (status, response) = send_request(&proxy.address, "POST /db/execute?redirect", &body);
        assert!(status == 200 && !response.contains("error"), "{status} {response}");
    };
    let mut live = open_stream(&proxy.address, "/db/subscribe?q=SELECT+n+FROM+t", ACCEPT_EVENTS);
    read_until(&mut live, "columns");
    let mut feeds = [ACCEPT_EVENTS, ("Accept", "application/jsonl")]
        .map(|accept| open_stream(&proxy.address, "/db/changes", accept));
    insert("row-1");
    for stream in feeds.iter_mut().chain([&mut live]) {
        read_until(stream, "row-1");
    }
    drop(nodes.remove(0));
    insert("row-2");
    insert("row-3");
    for feed in &mut feeds {
        let received = read_until(feed, "row-3");
        let counts = ["row-1", "row-2"].map(|value| received.matches(value).count());
        assert_eq!(counts, [0, 1], "{received}");
    }
    read_until(&mut live, "row-3");
}

#[test]
fn authenticated_live_queries_continue_on_another_node() {
    const READER: (&str, &str) = ("Authorization", "Basic cmVhZGVyOnIzYWQ=");
    let mut users = tempfile::NamedTempFile::new().unwrap();
    let text = r#"[{"username": "ada", "password": "s3cret", "perms": ["all"]},
                   {"username": "reader", "password": "r3ad", "perms": ["query"]},
                   {"username": "*", "perms": ["ready", "status", "execute"]}]"#;
    users.write_all(text.as_bytes()).unwrap();
    let flags = ["-auth", users.path().to_str().unwrap(), "-join-as", "ada"];
    let mut nodes = Node::start_cluster_with(3, &flags);
    let proxy = Proxy::start_for_cluster(nodes[0].port, "127.0.0.1:0", 3);
    let execute = |sql: &str| {
        let (status, response) = send_request(&proxy.address, "POST /db/execute", &format!("[\"{sql}\"]"));
        assert!(status == 200 && !response.contains("error"), "{status} {response}");
    };
    execute("CREATE TABLE t (n); INSERT INTO t VALUES('row-1')");

    let request = Request::post("/db/ticket?q=SELECT+n+FROM+t", "").with_headers([READER]);
    let issued: Value = serde_json::from_slice(&request.send(&proxy.address).unwrap().body).unwrap();
    let target = "/db/subscribe?q=SELECT+n+FROM+t";
    assert_eq!(send_request(&proxy.address, &format!("GET {target}"), "").0, 401);
    let with_ticket = format!("{target}&ticket={}", issued["ticket"].as_str().unwrap());
    let mut streams = [(with_ticket.as_str(), ACCEPT_EVENTS), (target, READER)].map(|(target, header)| {
        let mut stream = open_stream(&proxy.address, target, header);
        read_until(&mut stream, "row-1");
        stream
    });

    drop(nodes.remove(0));
    execute("INSERT INTO t VALUES('row-2')");
    for stream in &mut streams {
        read_until(stream, "row-2");
    }
}

#[test]
fn websockets_are_passed_through() {
    let node = Node::start();
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let upgrade = Request::websocket_upgrade("/").with_header("Sec-WebSocket-Protocol", "hrana2");
    let mut stream = BufReader::new(upgrade.start(&proxy.address).unwrap());
    let head = Response::read_head(&mut stream).unwrap();
    assert_eq!(
        (head.status, head.headers.get("Sec-WebSocket-Protocol")),
        (101, Some("hrana2"))
    );
    // Build a WebSocket text frame with the FIN bit set. The masking key is zero, so the payload is unchanged.
    let hello = br#"{"type":"hello"}"#;
    let frame = [&[0x81, 0x80 | hello.len() as u8, 0, 0, 0, 0][..], hello].concat();
    stream.get_mut().write_all(&frame).unwrap();
    let mut response = Vec::new();
    stream.read_until(b'}', &mut response).unwrap();
    assert!(String::from_utf8_lossy(&response).contains("hello_ok"));
    // When the node exits, the proxy must close the client's connection.
    drop(node);
    stream.read_to_end(&mut response).unwrap();
}

#[test]
fn websocket_that_the_node_closes_ends_without_the_client() {
    let node = Node::start();
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let mut stream = BufReader::new(Request::websocket_upgrade("/").start(&proxy.address).unwrap());
    assert_eq!(Response::read_head(&mut stream).unwrap().status, 101);
    // The node closes the socket after this invalid message.
    let frame = [0x81, 0x81, 0, 0, 0, 0, b'?'];
    stream.get_mut().write_all(&frame).unwrap();
    stream.read_to_end(&mut Vec::new()).unwrap();
    // The proxy discards further frames for a short time. A proxy that has closed only its sending side would accept
    // them forever.
    poll_until("the reset of the connection", || {
        stream.get_mut().write_all(&frame).err()
    })
    .unwrap();
}

#[test]
fn sessions_dry_runs_and_migrations_work_through_the_proxy() {
    let node = Node::start();
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let run = |args: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        let output = command.args(args).args(["-H", &proxy.address]).output().unwrap();
        assert!(output.status.success(), "{args:?}: {output:?}");
    };
    let directory = node.path("migrations");
    std::fs::create_dir(&directory).unwrap();
    node.write_file("migrations/001_create.sql", "CREATE TABLE t (n);");
    run(&["migrate", "--dry-run", &directory]);
    assert_eq!(
        node.execute("SELECT count(*) AS n FROM sqlite_schema WHERE name='t'"),
        "n\n0\n"
    );
    run(&["migrate", &directory]);
    let (status, response) = send_request(
        &proxy.address,
        "POST /db/execute?dry_run",
        "[\"INSERT INTO t VALUES(0)\"]",
    );
    assert!(status == 200 && response.contains("\"rows_affected\":1"), "{response}");
    run(&[
        "-e",
        "BEGIN; INSERT INTO t VALUES(1); SAVEPOINT s; INSERT INTO t VALUES(2); SELECT * FROM t; ROLLBACK TO s; COMMIT; \
         INSERT INTO t VALUES(last_insert_rowid());",
    ]);
    assert_eq!(node.execute("SELECT n FROM t"), "n\n1\n2\n");
}

#[test]
fn serves_a_unix_socket_and_rejects_foreign_host_names() {
    let node = Node::start();
    let path = node.path("proxy.sock");
    // The proxy replaces a stale socket file.
    drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
    let mut proxy = Proxy::start(node.port, &path);
    assert_eq!(proxy.address, path);
    let request = Request::post("/db/query", "[\"SELECT 6*7\"]");
    let response = request.send_on(UnixStream::connect(&path).unwrap()).unwrap();
    assert!(
        response.status == 200 && response.text().contains("[[42]]"),
        "{response}"
    );
    send_signal(proxy.child.id(), Signal::TERM);
    assert!(proxy.child.wait().unwrap().success());
    assert!(!std::path::Path::new(&path).exists());
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let request = Request::get("/db/query?q=SELECT+1").with_header("Host", "evil.example");
    let response = request.send(&proxy.address).unwrap();
    assert_eq!(response.status, 403, "{response}");
}

#[test]
fn a_regular_file_is_not_replaced_by_the_socket() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    let output = command.args(["proxy", "-l"]).arg(file.path()).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("is not a socket"));
    assert!(!output.status.success() && file.path().is_file());
}

#[test]
fn dns_rebinding_is_rejected_on_a_public_address() {
    let node = Node::start_with(&["-http-allow-origin", "https://db.example"]);
    let proxy = Proxy::start(node.port, "0.0.0.0:0");
    let address = proxy.address.replace("0.0.0.0", "127.0.0.1");
    for (host, status) in [("evil.example:4000", 403), ("db.example", 200), ("10.0.0.5:4000", 200)] {
        let from_program = || Request::get("/db/query?q=SELECT+1").with_header("Host", host);
        let from_page = || from_program().with_header("Referer", format!("http://{host}/"));
        let forged = from_page().with_headers([("X-Quorlite-Proxy-Host", "localhost"), ("X-Quorlite-Console", "1")]);
        let statuses = [from_program(), from_page(), forged].map(|request| request.send(&address).unwrap().status);
        assert_eq!(statuses, [200, status, status], "{host}");
    }
}

#[test]
fn unfinished_bodies_do_not_block_other_clients() {
    let node = Node::start();
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let mut stalled = Vec::new();
    // The first round only announces its bodies. The second round fills the proxy's buffers.
    for sent_bytes in [0, (32 << 20) - 1] {
        let request = Request::post("/db/execute", vec![b' '; sent_bytes]).with_header("Content-Length", 32 << 20);
        stalled.extend([(); 8].map(|()| request.start(&proxy.address).unwrap()));
        for padding in [0, 2 << 20] {
            let body = format!("[{}\"SELECT 6*7\"]", " ".repeat(padding));
            let (status, response) = send_request(&proxy.address, "POST /db/query", &body);
            assert!(status == 200 && response.contains("[[42]]"), "{status} {response}");
        }
    }
}

#[test]
fn a_connection_closes_after_a_large_head() {
    let node = Node::start();
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    for (bytes, connection) in [(1000, None), (900_000, Some("close"))] {
        let request = Request::get("/readyz").with_header("X", "x".repeat(bytes));
        let mut stream = TcpStream::connect(&proxy.address).unwrap();
        stream.write_all(&request.encode()).unwrap();
        let response = Response::read(&mut stream).unwrap();
        assert_eq!((response.status, response.headers.get("Connection")), (200, connection));
    }
}

#[test]
fn an_earlier_request_does_not_protect_a_stalled_connection_from_eviction() {
    let node = Node::start();
    let proxy = Proxy::start(node.port, "127.0.0.1:0");
    let unfinished = Request::post("/db/execute", "[").with_header("Content-Length", 1000);
    let mut stalled = Vec::new();
    for _ in 0..150 {
        let mut stream = TcpStream::connect(&proxy.address).unwrap();
        stream.write_all(&Request::get("/health").encode()).unwrap();
        assert_eq!(Response::read(&mut stream).unwrap().status, 200);
        stream.write_all(&unfinished.encode()).unwrap();
        stalled.push(stream);
    }
    assert_eq!(Response::read(&mut stalled[0]).unwrap().status, 503);
}
