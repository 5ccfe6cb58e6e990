//! Tests change data capture against a real endpoint, the change feed and live queries.

use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};

use crate::cluster::Trio;
use crate::server::{Addresses, Answer, PATIENCE, Server, folder};

const CREATE: &str = r#"["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)"]"#;

/// The behaviour of the endpoint for the next request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mood {
    Fine,
    Failing,
    Hanging,
}

/// A webhook that keeps what it has accepted.
#[derive(Clone)]
struct Sink {
    documents: Arc<Mutex<Vec<Value>>>,
    mood: Arc<Mutex<Mood>>,
    url: String,
}

impl Sink {
    async fn start(mood: Mood) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let sink = Self {
            documents: Arc::default(),
            mood: Arc::new(Mutex::new(mood)),
            url: format!("http://{}/ingest", listener.local_addr().unwrap()),
        };
        let serving = sink.clone();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                let sink = serving.clone();
                let service = service_fn(move |request| sink.clone().answer(request));
                tokio::spawn(
                    hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(socket), service),
                );
            }
        });
        sink
    }

    async fn answer(self, request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
        assert_eq!(request.headers()["content-type"], "application/json");
        let body = request.into_body().collect().await.unwrap().to_bytes();
        let mood = *self.mood.lock().unwrap();
        let mut response = Response::new(Full::default());
        match mood {
            Mood::Fine => self
                .documents
                .lock()
                .unwrap()
                .push(serde_json::from_slice(&body).unwrap()),
            Mood::Failing => *response.status_mut() = hyper::StatusCode::INTERNAL_SERVER_ERROR,
            Mood::Hanging => std::future::pending().await,
        }
        Ok(response)
    }

    fn set(&self, mood: Mood) {
        *self.mood.lock().unwrap() = mood;
    }

    fn groups(&self) -> Vec<Value> {
        let documents = self.documents.lock().unwrap();
        documents
            .iter()
            .flat_map(|document| document["payload"].as_array().unwrap().clone())
            .collect()
    }

    /// Waits until `count` groups have arrived.
    async fn until(&self, count: usize, server: &Server) -> Vec<Value> {
        let arrived = async {
            let mut pace = tokio::time::interval(Duration::from_millis(10));
            while self.groups().len() < count {
                pace.tick().await;
            }
        };
        let arrived = tokio::time::timeout(PATIENCE, arrived).await;
        assert!(arrived.is_ok(), "only {:?} arrived:\n{}", self.groups(), server.log());
        self.groups()
    }
}

/// Writes a configuration that tries again soon.
fn config(dir: &std::path::Path, sink: &Sink) -> String {
    let path = dir.join("cdc.json");
    let config = json!({"endpoint": sink.url, "service_id": "eu-1", "transmit_min_backoff": "20ms",
        "transmit_timeout": "200ms", "max_batch_delay": "10ms", "high_watermark_interval": "100ms"});
    std::fs::write(&path, config.to_string()).unwrap();
    path.to_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_write_arrives_at_a_webhook() {
    let sink = Sink::start(Mood::Fine).await;
    let (_held, dir) = folder();
    let server = Server::start(&dir, &["-cdc-config", &sink.url, "-node-id", "n1"]).await;
    server.say("/db/execute", CREATE).await;
    let body = r#"[["INSERT INTO t(name) VALUES(?)", "x"], ["UPDATE t SET name='y'"], ["DELETE FROM t"]]"#;
    let written = server.say("/db/execute?raft_index", body).await;
    let index = serde_json::from_str::<Value>(&written).unwrap()["raft_index"].clone();
    let groups = sink.until(1, &server).await;
    let time = &groups[0]["commit_timestamp"];
    assert!(time.as_i64().unwrap() > 1_700_000_000_000, "{time}");
    let row = |name: &str| json!({"id": 1, "name": name});
    let expected = json!({"index": index, "commit_timestamp": time, "events": [
        {"op": "INSERT", "table": "t", "new_row_id": 1, "after": row("x")},
        {"op": "UPDATE", "table": "t", "new_row_id": 1, "old_row_id": 1, "before": row("x"), "after": row("y")},
        {"op": "DELETE", "table": "t", "old_row_id": 1, "before": row("y")},
    ]});
    assert_eq!(groups, [expected]);
    assert_eq!(sink.documents.lock().unwrap()[0]["node_id"], "n1");
    let status = server.until("/status", |answer| answer.json()["cdc"]["highwater_mark"] == index);
    let status = status.await.json();
    assert_eq!(status["cdc"]["fifo"], json!({"has_next": false, "length": 0}));
    assert_eq!(status["store"]["cdc"], json!({"enabled": true, "registered": true}));
}

#[tokio::test]
async fn a_write_arrives_on_standard_output() {
    let (held, dir) = folder();
    let out = held.path().join("out");
    let first = format!("exec >'{}'", out.display());
    let server = Server::start_after(&first, &[], &dir, &["-cdc-config", "stdout"]).await;
    server.say("/db/execute", CREATE).await;
    server
        .say("/db/execute", r#"["INSERT INTO t(name) VALUES('x')"]"#)
        .await;
    let found = |text: String| text.lines().find(|line| line.starts_with('{')).map(str::to_owned);
    let mut pace = tokio::time::interval(Duration::from_millis(10));
    let line = tokio::time::timeout(PATIENCE, async {
        loop {
            match found(std::fs::read_to_string(&out).unwrap()) {
                Some(line) => return line,
                None => pace.tick().await,
            };
        }
    });
    let document: Value = serde_json::from_str(&line.await.unwrap()).unwrap();
    assert_eq!(
        document["payload"][0]["events"][0]["after"],
        json!({"id": 1, "name": "x"})
    );
}

#[tokio::test]
async fn everything_arrives_in_order_after_failures_and_a_crash() {
    let sink = Sink::start(Mood::Failing).await;
    let (held, dir) = folder();
    let config = config(held.path(), &sink);
    let mut server = Server::start(&dir, &["-cdc-config", &config]).await;
    server.say("/db/execute", CREATE).await;
    let mut indexes = Vec::new();
    for round in 0..30 {
        let body = format!(r#"["INSERT INTO t(name) VALUES('{round}')"]"#);
        let written: Value = serde_json::from_str(&server.say("/db/execute?raft_index", &body).await).unwrap();
        indexes.push(written["raft_index"].clone());
        match round {
            5 => sink.set(Mood::Hanging),
            10 => sink.set(Mood::Fine),
            15 => sink.set(Mood::Failing),
            20 => {
                server.signal("KILL");
                server.exit().await;
                server = Server::start(&dir, &["-cdc-config", &config]).await;
            }
            _ => {}
        }
    }
    sink.set(Mood::Fine);
    sink.until(30, &server).await;
    server
        .until("/status?key=cdc.highwater_mark", |answer| answer.json() == indexes[29])
        .await;
    assert_eq!(first_arrivals(&sink), indexes);
}

/// Returns the indexes of the writes that have arrived, each of one row. A write may come again: then it has an index that
/// came before.
fn first_arrivals(sink: &Sink) -> Vec<Value> {
    let mut seen = Vec::new();
    for group in sink.groups() {
        assert_eq!(group["events"].as_array().unwrap().len(), 1);
        let is_new = |last: &Value| group["index"].as_u64() > last.as_u64();
        if seen.last().is_none_or(is_new) {
            seen.push(group["index"].clone());
        }
    }
    seen
}

/// Inserts rows, and returns their indexes.
async fn insert(server: &Server, count: usize) -> Vec<Value> {
    let mut indexes = Vec::new();
    for _ in 0..count {
        let body = r#"["INSERT INTO t(name) VALUES('x')"]"#;
        let written: Value = serde_json::from_str(&server.say("/db/execute?raft_index", body).await).unwrap();
        assert!(written["raft_index"].is_u64(), "{written}");
        indexes.push(written["raft_index"].clone());
    }
    indexes
}

#[tokio::test]
async fn the_next_leader_sends_what_the_last_one_could_not() {
    let sink = Sink::start(Mood::Fine).await;
    let (held, _) = folder();
    let config = config(held.path(), &sink);
    let trio = Trio::form_with(&["-cdc-config", &config]).await;
    let [first, second, third] = &trio.nodes[..] else {
        panic!("three nodes")
    };
    second.say("/db/execute", CREATE).await;
    let mut indexes = insert(second, 10).await;
    let groups = sink.until(10, first).await;
    for node in &trio.nodes {
        // Also those that have not sent it.
        let is_last = |answer: &Answer| answer.json() == indexes[9];
        node.until("/status?key=cdc.highwater_mark", is_last).await;
    }
    // Each write comes once, from the leader alone.
    assert_eq!((groups.len(), first_arrivals(&sink)), (10, indexes.clone()));
    assert!(
        sink.documents
            .lock()
            .unwrap()
            .iter()
            .all(|document| document["node_id"] == "n1")
    );

    sink.set(Mood::Failing);
    indexes.extend(insert(second, 5).await);
    first.signal("KILL");
    let leads = |answer: &Answer| ["n2", "n3"].iter().any(|name| answer.json()["node_id"] == *name);
    third.until("/status?key=store.leader", leads).await;
    sink.set(Mood::Hanging);
    indexes.extend(insert(third, 5).await);
    sink.set(Mood::Fine);
    let is_last = |answer: &Answer| answer.json() == indexes[19];
    for node in [second, third] {
        node.until("/status?key=cdc.highwater_mark", is_last).await;
    }
    assert_eq!(first_arrivals(&sink), indexes);
}

/// Reads a stream of JSON lines.
struct Lines {
    body: Incoming,
    rest: Vec<u8>,
}

impl Lines {
    async fn open(server: &Server, target: &str) -> Self {
        let socket = TcpStream::connect(&server.http).await.unwrap();
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(socket))
            .await
            .unwrap();
        tokio::spawn(connection);
        let request = Request::get(target)
            .header("host", &server.http)
            .body(Empty::<Bytes>::new());
        let response = sender.send_request(request.unwrap()).await.unwrap();
        assert_eq!(response.status(), 200, "{target}");
        // The connection ends with its last sender.
        tokio::spawn(async move {
            std::future::pending::<()>().await;
            drop(sender);
        });
        Self {
            body: response.into_body(),
            rest: Vec::new(),
        }
    }

    /// Returns the next message.
    async fn next(&mut self) -> Value {
        loop {
            if let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.rest.drain(..=end).collect();
                if line.len() > 1 {
                    return serde_json::from_slice(&line).unwrap();
                }
                continue;
            }
            let frame = tokio::time::timeout(PATIENCE, self.body.frame()).await.unwrap();
            let frame = frame.unwrap().unwrap();
            self.rest.extend_from_slice(&frame.into_data().unwrap());
        }
    }
}

#[tokio::test]
async fn the_change_feed_resumes_from_any_entry() {
    let (_held, dir) = folder();
    let server = Server::start(&dir, &[]).await;
    let mut feed = Lines::open(&server, "/db/changes").await;
    let from = feed.next().await["through"].as_u64().unwrap();
    server.say("/db/execute", CREATE).await;
    let schema = feed.next().await;
    assert_eq!(schema["sql"], "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)");
    assert!(schema["schema"].as_u64().unwrap() > from);
    server
        .say("/db/execute", r#"["INSERT INTO t(name) VALUES('x')"]"#)
        .await;
    server
        .say("/db/execute", r#"["CREATE TABLE u(a)", "INSERT INTO u VALUES(1)"]"#)
        .await;
    let (first, second, third) = (feed.next().await, feed.next().await, feed.next().await);
    assert_eq!(first["events"][0]["after"], json!({"id": 1, "name": "x"}));
    assert_eq!(
        (&second["part"], &second["sql"]),
        (&json!(1), &json!("CREATE TABLE u(a)"))
    );
    assert_eq!((&third["part"], &third["last"]), (&json!(2), &json!(true)));
    let mut again = Lines::open(
        &server,
        &format!("/db/changes?from={}&tables=U&values=false", first["index"]),
    )
    .await;
    again.next().await;
    assert_eq!(again.next().await, second);
    assert_eq!(
        again.next().await["events"],
        json!([{"op": "INSERT", "table": "u", "new_row_id": 1}])
    );
    // The client has followed another cluster.
    let refused = server.get("/db/changes?from=1000000").await;
    assert_eq!(refused.status, 409);
    assert!(refused.body.contains("begin again from a backup"), "{}", refused.body);
    // A node that stops ends its streams, and is not held up by them.
    server.stop().await;
}

/// Returns the most memory that the node has had so far.
fn peak_mib(server: &Server) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.process_id())).unwrap();
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    kib.trim_end_matches("kB").trim().parse::<u64>().unwrap() >> 10
}

#[tokio::test]
async fn a_long_row_is_not_copied_for_those_who_do_not_read_it() {
    let (_held, dir) = folder();
    let server = Server::start(&dir, &[]).await;
    server.say("/db/execute", CREATE).await;
    let insert = r#"["INSERT INTO t(name) VALUES(zeroblob(60000000))"]"#;
    server.say("/db/execute", insert).await;
    let without_capture = peak_mib(&server);
    let mut feed = Lines::open(&server, "/db/changes?values=false").await;
    let mut live = Lines::open(&server, "/db/subscribe?q=SELECT+max(id)+FROM+t").await;
    feed.next().await;
    assert_eq!(live.next().await["rows"], json!([[1]]));
    server.say("/db/execute", insert).await;
    assert_eq!(feed.next().await["events"][0]["new_row_id"], 2);
    assert_eq!(live.next().await["added"], json!([[2]]));
    // SQLite itself makes one copy for its hook.
    let with_capture = peak_mib(&server);
    assert!(with_capture < without_capture + 100, "{with_capture} {without_capture}");
}

#[tokio::test]
async fn changes_that_are_too_large_for_the_memory_wait_and_say_so() {
    let (_held, dir) = folder();
    let sink = Sink::start(Mood::Fine).await;
    let config = config(dir.parent().unwrap(), &sink);
    let server = Server::start(&dir, &["-cdc-config", &config]).await;
    let mut feed = Lines::open(&server, "/db/changes?tables=wide").await;
    let from = feed.next().await["through"].clone();
    // Each row repeats the name of its column: 600 GB of JSON.
    let create = format!("CREATE TABLE wide(\"{}\")", "<".repeat(1_000_000));
    let rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<100000) INSERT INTO wide SELECT i FROM n";
    server.say("/db/execute", CREATE).await;
    let before = insert(&server, 1).await;
    for sql in [&create, rows] {
        server.say("/db/execute", &json!([sql]).to_string()).await;
    }
    let after = insert(&server, 1).await;

    let refusal = "more memory than this node has left for reads";
    assert!(feed.next().await["schema"].is_u64() && feed.next().await["schema"].is_u64());
    let ended = feed.next().await;
    assert!(ended["error"].as_str().unwrap().contains(refusal), "{ended}");
    let status = "/status?key=cdc.last_error";
    server.until(status, |answer| answer.body.contains(refusal)).await;
    assert_eq!(first_arrivals(&sink), before);

    for (selection, events) in [("values=false", 100_002), ("tables=t", 2)] {
        let mut feed = Lines::open(&server, &format!("/db/changes?from={from}&{selection}")).await;
        let mut count = 0;
        loop {
            let message = feed.next().await;
            count += message["events"].as_array().map_or(0, Vec::len);
            if message["index"] == after[0] {
                break;
            }
        }
        assert_eq!(count, events, "{selection}");
    }
}

#[tokio::test]
async fn a_browser_comes_again_when_there_is_no_leader() {
    let (_held, dir) = folder();
    let addresses = Addresses::free();
    let waits = ["-bootstrap-expect", "3", "-join", &addresses.raft];
    let server = Server::launch(&dir, &addresses, &waits);
    server.until("/readyz?noleader", |answer| answer.status == 200).await;
    let target = "/db/changes?timeout=50ms";
    // It would take any other status for final.
    let answer = server
        .send(Method::GET, target, &[("accept", "text/event-stream")], "")
        .await;
    assert_eq!((answer.status, answer.body.as_str()), (200, "retry: 1000\n\n"));
    assert_eq!(server.get(target).await.status, 503);
}

#[tokio::test]
async fn a_live_query_tells_what_changes() {
    let (_held, dir) = folder();
    let server = Server::start(&dir, &[]).await;
    server.say("/db/execute", CREATE).await;
    server
        .say(
            "/db/execute",
            r#"["INSERT INTO t(name) VALUES('a'),('b')", "CREATE TABLE u(a)"]"#,
        )
        .await;
    let target = "/db/subscribe?key=id&q=SELECT%20id,name%20FROM%20t%20WHERE%20name%3C%27x%27";
    let mut live = Lines::open(&server, target).await;
    let whole = live.next().await;
    assert_eq!(whole["columns"], json!(["id", "name"]));
    assert_eq!(whole["rows"], json!([[1, "a"], [2, "b"]]));
    // Neither another table nor a row outside of the result is a message.
    server.say("/db/execute", r#"["INSERT INTO u VALUES(1)"]"#).await;
    server
        .say("/db/execute", r#"["INSERT INTO t(name) VALUES('z')"]"#)
        .await;
    let body =
        r#"["INSERT INTO t(name) VALUES('c')", "UPDATE t SET name='bb' WHERE id=2", "DELETE FROM t WHERE id=1"]"#;
    let written: Value = serde_json::from_str(&server.say("/db/execute?raft_index", body).await).unwrap();
    assert_eq!(
        live.next().await,
        json!({"index": written["raft_index"], "added": [[4, "c"]], "changed": [[2, "bb"]], "removed": [[1, "a"]]})
    );
    let refused = server.get("/db/subscribe?q=SELECT%20missing").await;
    assert!(refused.body.contains("no such column: missing"), "{}", refused.body);
}

#[tokio::test]
async fn a_subscription_that_cannot_be_meant_is_refused() {
    let (_held, dir) = folder();
    let server = Server::start(&dir, &[]).await;
    for (query, error) in [
        ("q=SELECT+1+AS+id&key=nope", "key names nope"),
        ("q=SELECT+1%3BSELECT+2", "has one query"),
    ] {
        let refused = server.get(&format!("/db/subscribe?{query}")).await;
        assert!(refused.body.contains(error), "{}", refused.body);
    }
}

#[tokio::test]
async fn a_read_names_the_entry_after_which_its_consumer_goes_on() {
    let trio = Trio::form().await;
    let follower = &trio.nodes[1];
    follower.say("/db/execute", CREATE).await;
    let indexes = insert(follower, 2).await;
    for level in ["weak", "linearizable"] {
        let target = format!("/db/query?shown_index&level={level}&q=SELECT+count(*)+FROM+t");
        let read = follower.get(&target).await.json();
        assert_eq!(
            read["results"],
            json!([{"columns": ["count(*)"], "types": ["integer"], "values": [[2]]}])
        );
        assert_eq!(read["raft_index"], indexes[1]);
    }
}

#[tokio::test]
async fn nobody_waits_in_vain_once_capture_is_switched_off() {
    let sink = Sink::start(Mood::Fine).await;
    let (_held, dir) = folder();
    let off = r#"{"changes":false}"#;
    let sending = Server::start(&dir, &["-cdc-config", &sink.url]).await;
    sending.say("/db/execute", CREATE).await;
    insert(&sending, 1).await;
    sink.until(1, &sending).await;
    sending.say("/quorlite/settings", off).await;
    // The configuration asks for it again.
    let is_on = |answer: &Answer| answer.json()["changes"] == true;
    sending.until("/quorlite/settings", is_on).await;

    let (_held, dir) = folder();
    let server = Server::start(&dir, &[]).await;
    let mut live = Lines::open(&server, "/db/subscribe?q=SELECT+1").await;
    live.next().await;
    let mut pace = tokio::time::interval(Duration::from_millis(100));
    let switching = async {
        loop {
            // The wish of the subscription may switch it on once more.
            server.say("/quorlite/settings", off).await;
            pace.tick().await;
        }
    };
    let last = tokio::select! {
        last = live.next() => last,
        never = switching => never,
    };
    assert!(last["error"].as_str().unwrap().contains("switched off"), "{last}");
}

#[tokio::test]
async fn changes_go_when_they_are_too_old_or_too_many() {
    for flag in ["-changes-age-max=200ms", "-changes-bytes-max=400"] {
        let (_held, dir) = folder();
        let server = Server::start(&dir, &[flag]).await;
        server.say("/db/execute", CREATE).await;
        server.say("/quorlite/settings", r#"{"changes":true}"#).await;
        let indexes = insert(&server, 20).await;
        let target = format!("/db/changes?from={}", indexes[0]);
        let gone = async {
            loop {
                let mut feed = Lines::open(&server, &target).await;
                feed.next().await;
                if feed.next().await.get("gap").is_some() {
                    return;
                }
            }
        };
        assert!(tokio::time::timeout(PATIENCE, gone).await.is_ok(), "{flag}");
    }
}
