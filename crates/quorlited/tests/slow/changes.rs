//! Tests CDC delivery to a local webhook, the change feed and live queries.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use launcher::{Addresses, TestResponse, TestServer};
use parking_lot::Mutex;
use serde_json::{Value, json};
use test_wait::{TEST_TIMEOUT, Wait, wait_for};
use tokio::net::TcpListener;

use crate::support::cluster::TestCluster;
use crate::support::server::{peak_memory_mib, run_quorlited, temp_data_dir};
use crate::support::streams::JsonLineStream;

const CREATE_TABLE: &str = r#"["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)"]"#;

/// How the webhook handles the next request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum WebhookMode {
    Healthy,
    Failing,
    Hanging,
    /// Fails one request, and is then healthy.
    FailingOnce,
    /// Redirects to `/moved` with this status, and is healthy there.
    Redirecting(u16),
}

/// A webhook endpoint that records the JSON documents that it accepts.
#[derive(Clone)]
pub struct TestWebhook {
    documents: Arc<Mutex<Vec<Value>>>,
    mode: Arc<Mutex<WebhookMode>>,
    pub url: String,
}

impl TestWebhook {
    pub async fn start(mode: WebhookMode) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let sink = Self {
            documents: Arc::default(),
            mode: Arc::new(Mutex::new(mode)),
            url: format!("http://{}/ingest", listener.local_addr().unwrap()),
        };
        let serving = sink.clone();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                let sink = serving.clone();
                let service = service_fn(move |request| sink.clone().handle(request));
                tokio::spawn(
                    hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(socket), service),
                );
            }
        });
        sink
    }

    async fn handle(self, request: Request<Incoming>) -> Result<Response<Full<Bytes>>, !> {
        assert_eq!(request.headers()["content-type"], "application/json");
        assert!(!request.headers().contains_key("referer"));
        let is_redirected = request.uri().path() == "/moved";
        let body = request.into_body().collect().await.unwrap().to_bytes();
        let mode = if is_redirected {
            WebhookMode::Healthy
        } else {
            *self.mode.lock()
        };
        let mut response = Response::new(Full::default());
        match mode {
            WebhookMode::Healthy => self.documents.lock().push(serde_json::from_slice(&body).unwrap()),
            WebhookMode::Failing => *response.status_mut() = hyper::StatusCode::INTERNAL_SERVER_ERROR,
            WebhookMode::Hanging => std::future::pending().await,
            WebhookMode::FailingOnce => {
                self.set_mode(WebhookMode::Healthy);
                *response.status_mut() = hyper::StatusCode::SERVICE_UNAVAILABLE;
            }
            WebhookMode::Redirecting(status) => {
                *response.status_mut() = status.try_into().unwrap();
                response.headers_mut().insert("location", "/moved".parse().unwrap());
            }
        }
        Ok(response)
    }

    pub fn set_mode(&self, mode: WebhookMode) {
        *self.mode.lock() = mode;
    }

    fn groups(&self) -> Vec<Value> {
        let documents = self.documents.lock();
        documents
            .iter()
            .flat_map(|document| document["payload"].as_array().unwrap().clone())
            .collect()
    }

    /// Waits until at least `count` change groups have arrived, and returns all groups. A group contains the row
    /// changes of one write.
    async fn wait_for_groups(&self, count: usize) -> Vec<Value> {
        let wait = Wait::start();
        while self.groups().len() < count {
            wait.pause(format!("{count} groups: {:?}", self.groups())).await;
        }
        self.groups()
    }
}

/// Writes a CDC configuration with short retry delays, and returns its path. A delivery that takes longer than
/// `transmit_timeout` is repeated.
fn write_cdc_config(dir: &std::path::Path, sink: &TestWebhook, transmit_timeout: &str) -> String {
    let path = dir.join("cdc.json");
    let config = json!({"endpoint": sink.url, "service_id": "eu-1", "transmit_min_backoff": "20ms",
        "transmit_timeout": transmit_timeout, "max_batch_delay": "10ms", "high_watermark_interval": "100ms"});
    std::fs::write(&path, config.to_string()).unwrap();
    path.to_str().unwrap().to_owned()
}

#[tokio::test]
async fn write_is_delivered_to_a_webhook() {
    let sink = TestWebhook::start(WebhookMode::Healthy).await;
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-cdc-config", &sink.url, "-node-id", "n1"]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    let body = r#"[["INSERT INTO t(name) VALUES(?)", "x"], ["UPDATE t SET name='y'"], ["DELETE FROM t"]]"#;
    let written = server.post_text("/db/execute?raft_index", body).await;
    let index = serde_json::from_str::<Value>(&written).unwrap()["raft_index"].clone();
    let groups = sink.wait_for_groups(1).await;
    let time = &groups[0]["commit_timestamp"];
    assert!(time.as_i64().unwrap() > 1_700_000_000_000, "{time}");
    let row = |name: &str| json!({"id": 1, "name": name});
    let expected = json!({"index": index, "commit_timestamp": time, "events": [
        {"op": "INSERT", "table": "t", "new_row_id": 1, "after": row("x")},
        {"op": "UPDATE", "table": "t", "new_row_id": 1, "old_row_id": 1, "before": row("x"), "after": row("y")},
        {"op": "DELETE", "table": "t", "old_row_id": 1, "before": row("y")},
    ]});
    assert_eq!(groups, [expected]);
    assert_eq!(sink.documents.lock()[0]["node_id"], "n1");
    let status = server.wait_for("/status", |response| response.json()["cdc"]["highwater_mark"] == index);
    let status = status.await.json();
    assert_eq!(status["cdc"]["fifo"], json!({"has_next": false, "length": 0}));
    assert_eq!(status["store"]["cdc"], json!({"enabled": true, "registered": true}));
}

#[tokio::test]
async fn delivery_is_retried_once_and_follows_only_redirects_that_keep_the_body() {
    let sink = TestWebhook::start(WebhookMode::Healthy).await;
    let (temp_dir, dir) = temp_data_dir();
    let path = temp_dir.path().join("cdc.json");
    let config = json!({"endpoint": sink.url, "transmit_max_retries": 1, "transmit_min_backoff": "20ms", "max_batch_delay": "1ms"});
    std::fs::write(&path, config.to_string()).unwrap();
    let server = TestServer::start(&dir, &["-cdc-config", path.to_str().unwrap()]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    let mut expected = Vec::new();
    for (mode, is_delivered) in [
        (WebhookMode::FailingOnce, true),
        (WebhookMode::Redirecting(307), true),
        (WebhookMode::Redirecting(302), false),
        (WebhookMode::Redirecting(308), true),
    ] {
        sink.set_mode(mode);
        let index = insert_rows(&server, 1).await.remove(0);
        server
            .wait_for("/status", |response| response.json()["cdc"]["highwater_mark"] == index)
            .await;
        expected.extend(is_delivered.then_some(index));
        assert_eq!(delivered_indexes(&sink), expected);
    }
}

#[tokio::test]
async fn write_is_delivered_to_stdout() {
    let (temp_dir, dir) = temp_data_dir();
    let out = temp_dir.path().join("out");
    let setup = format!("exec >'{}'", out.display());
    let server = TestServer::start_in_shell(&setup, &[], &dir, &["-cdc-config", "stdout"]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    server
        .post_text("/db/execute", r#"["INSERT INTO t(name) VALUES('x')"]"#)
        .await;
    let found = |text: String| text.lines().find(|line| line.starts_with('{')).map(str::to_owned);
    let line = wait_for("a document", || found(std::fs::read_to_string(&out).unwrap())).await;
    let document: Value = serde_json::from_str(&line).unwrap();
    assert_eq!(
        document["payload"][0]["events"][0]["after"],
        json!({"id": 1, "name": "x"})
    );
}

#[tokio::test]
async fn delivery_is_complete_and_ordered_after_failures_and_a_crash() {
    let sink = TestWebhook::start(WebhookMode::Failing).await;
    let (temp_dir, dir) = temp_data_dir();
    let config = write_cdc_config(temp_dir.path(), &sink, "200ms");
    let mut server = TestServer::start(&dir, &["-cdc-config", &config]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    let mut indexes = Vec::new();
    for round in 0..30 {
        let body = format!(r#"["INSERT INTO t(name) VALUES('{round}')"]"#);
        let written: Value = serde_json::from_str(&server.post_text("/db/execute?raft_index", &body).await).unwrap();
        indexes.push(written["raft_index"].clone());
        match round {
            5 => sink.set_mode(WebhookMode::Hanging),
            10 => sink.set_mode(WebhookMode::Healthy),
            15 => sink.set_mode(WebhookMode::Failing),
            20 => {
                server.send_signal("KILL");
                server.wait_for_exit().await;
                server = TestServer::start(&dir, &["-cdc-config", &config]).await;
            }
            _ => {}
        }
    }
    sink.set_mode(WebhookMode::Healthy);
    sink.wait_for_groups(30).await;
    server
        .wait_for("/status?key=cdc.highwater_mark", |response| {
            response.json() == indexes[29]
        })
        .await;
    assert_eq!(delivered_indexes(&sink), indexes);
}

/// Returns the log indexes of the writes that the webhook has received, and asserts that each write changed exactly one
/// row. A write is skipped as a redelivery if its index is not higher than every index received before it.
fn delivered_indexes(sink: &TestWebhook) -> Vec<Value> {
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

/// Inserts rows one at a time, and returns their log indexes.
async fn insert_rows(server: &TestServer, count: usize) -> Vec<Value> {
    let mut indexes = Vec::new();
    for _ in 0..count {
        let body = r#"["INSERT INTO t(name) VALUES('x')"]"#;
        let written: Value = serde_json::from_str(&server.post_text("/db/execute?raft_index", body).await).unwrap();
        assert!(written["raft_index"].is_u64(), "{written}");
        indexes.push(written["raft_index"].clone());
    }
    indexes
}

#[tokio::test]
async fn new_leader_delivers_pending_changes() {
    let sink = TestWebhook::start(WebhookMode::Healthy).await;
    let (temp_dir, _) = temp_data_dir();
    let config = write_cdc_config(temp_dir.path(), &sink, "5s");
    let args = ["-cdc-config", config.as_str()];
    let cluster = TestCluster::form_with(&args).await;
    let [first, second, third] = &cluster.nodes[..] else {
        panic!("three nodes")
    };
    second.post_text("/db/execute", CREATE_TABLE).await;
    let mut indexes = insert_rows(second, 10).await;
    let groups = sink.wait_for_groups(10).await;
    for node in &cluster.nodes {
        // Followers also learn the high-water mark, which is the index of the last delivered entry.
        let is_last = |response: &TestResponse| response.json() == indexes[9];
        node.wait_for("/status?key=cdc.highwater_mark", is_last).await;
    }
    // Only the leader delivers, so each write arrives once.
    assert_eq!((groups.len(), delivered_indexes(&sink)), (10, indexes.clone()));
    assert!(sink.documents.lock().iter().all(|document| document["node_id"] == "n1"));

    sink.set_mode(WebhookMode::Failing);
    indexes.extend(insert_rows(second, 5).await);
    first.send_signal("KILL");
    let has_new_leader = |response: &TestResponse| ["n2", "n3"].iter().any(|name| response.json()["node_id"] == *name);
    third.wait_for("/status?key=store.leader", has_new_leader).await;
    sink.set_mode(WebhookMode::Hanging);
    indexes.extend(insert_rows(third, 5).await);
    sink.set_mode(WebhookMode::Healthy);
    let is_last = |response: &TestResponse| response.json() == indexes[19];
    for node in [second, third] {
        node.wait_for("/status?key=cdc.highwater_mark", is_last).await;
    }
    assert_eq!(delivered_indexes(&sink), indexes);
}

#[tokio::test]
async fn change_feed_resumes_from_a_given_log_index() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let mut feed = JsonLineStream::open(&server, "/db/changes").await;
    let from = feed.next().await["through"].as_u64().unwrap();
    server.post_text("/db/execute", CREATE_TABLE).await;
    let schema = feed.next().await;
    assert_eq!(schema["sql"], "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)");
    assert!(schema["schema"].as_u64().unwrap() > from);
    server
        .post_text("/db/execute", r#"["INSERT INTO t(name) VALUES('x')"]"#)
        .await;
    server
        .post_text("/db/execute", r#"["CREATE TABLE u(a)", "INSERT INTO u VALUES(1)"]"#)
        .await;
    let first = feed.next().await;
    let second = feed.next().await;
    let third = feed.next().await;
    assert_eq!(first["events"][0]["after"], json!({"id": 1, "name": "x"}));
    assert_eq!(
        (&second["part"], &second["sql"]),
        (&json!(1), &json!("CREATE TABLE u(a)"))
    );
    assert_eq!((&third["part"], &third["last"]), (&json!(2), &json!(true)));
    let mut again = JsonLineStream::open(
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
    // An index beyond the end of the log is rejected, because the client must have obtained it from another cluster.
    let rejected = server.get("/db/changes?from=1000000").await;
    assert_eq!(rejected.status, 409);
    assert!(rejected.body.contains("start again from a backup"), "{}", rejected.body);
    // Open streams are closed at shutdown and do not delay it.
    server.stop().await;
}

#[tokio::test]
async fn large_row_is_not_copied_for_consumers_that_skip_values() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    let insert = r#"["INSERT INTO t(name) VALUES(zeroblob(60000000))"]"#;
    server.post_text("/db/execute", insert).await;
    let without_capture = peak_memory_mib(&server);
    let mut feed = JsonLineStream::open(&server, "/db/changes?values=false").await;
    let mut live = JsonLineStream::open(&server, "/db/subscribe?q=SELECT+max(id)+FROM+t").await;
    feed.next().await;
    assert_eq!(live.next().await["rows"], json!([[1]]));
    server.post_text("/db/execute", insert).await;
    let inserted = feed.next().await;
    assert_eq!(inserted["events"][0]["new_row_id"], 2, "{inserted}");
    assert_eq!(live.next().await["added"], json!([[2]]));
    // SQLite itself makes one copy of the row for the preupdate hook.
    let with_capture = peak_memory_mib(&server);
    assert!(with_capture < without_capture + 100, "{with_capture} {without_capture}");
}

#[tokio::test]
async fn changes_that_exceed_memory_pause_delivery_with_an_error() {
    let (_temp_dir, dir) = temp_data_dir();
    let sink = TestWebhook::start(WebhookMode::Healthy).await;
    let config = write_cdc_config(dir.parent().unwrap(), &sink, "5s");
    let server = TestServer::start(&dir, &["-cdc-config", &config, "-memory-limit", "268435456"]).await;
    let mut feed = JsonLineStream::open(&server, "/db/changes?tables=wide").await;
    let from = feed.next().await["through"].clone();
    // In JSON, each `<` is escaped as six bytes, so the column name takes 6 MB. Each of the 100,000 rows repeats the
    // name, which adds up to 600 GB.
    let create = format!("CREATE TABLE wide(\"{}\")", "<".repeat(1_000_000));
    let rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<100000) INSERT INTO wide SELECT i FROM n";
    server.post_text("/db/execute", CREATE_TABLE).await;
    let before = insert_rows(&server, 1).await;
    for sql in [&create, rows] {
        server.post_text("/db/execute", &json!([sql]).to_string()).await;
    }
    let after = insert_rows(&server, 1).await;

    let rejection = "need more memory than this node has left";
    assert!(feed.next().await["schema"].is_u64() && feed.next().await["schema"].is_u64());
    let ended = feed.next().await;
    assert!(ended["error"].as_str().unwrap().contains(rejection), "{ended}");
    let status = "/status?key=cdc.last_error";
    server
        .wait_for(status, |response| response.body.contains(rejection))
        .await;
    assert_eq!(delivered_indexes(&sink), before);

    for (selection, events) in [("values=false", 100_002), ("tables=t", 2)] {
        let mut feed = JsonLineStream::open(&server, &format!("/db/changes?from={from}&{selection}")).await;
        let mut count = 0;
        loop {
            let message = feed.next().await;
            assert!(message["error"].is_null(), "{selection}: {message}");
            count += message["events"].as_array().map_or(0, Vec::len);
            if message["index"] == after[0] {
                break;
            }
        }
        assert_eq!(count, events, "{selection}");
    }
}

#[tokio::test]
async fn event_stream_tells_the_browser_to_reconnect_when_there_is_no_leader() {
    let (_temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    let waits = ["-bootstrap-expect", "3", "-join", &addresses.raft];
    let server = TestServer::spawn(&dir, &addresses, &waits);
    server
        .wait_for("/readyz?noleader", |response| response.status == 200)
        .await;
    let target = "/db/changes?timeout=50ms";
    // A browser's `EventSource` stops reconnecting after any status other than 200.
    let response = server
        .send(Method::GET, target, &[("accept", "text/event-stream")], "")
        .await;
    assert_eq!((response.status, response.body.as_str()), (200, "retry: 1000\n\n"));
    assert_eq!(server.get(target).await.status, 503);
}

#[tokio::test]
async fn live_query_reports_added_changed_and_removed_rows() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    server
        .post_text(
            "/db/execute",
            r#"["INSERT INTO t(name) VALUES('a'),('b')", "CREATE TABLE u(a)"]"#,
        )
        .await;
    let target = "/db/subscribe?key=id&q=SELECT%20id,name%20FROM%20t%20WHERE%20name%3C%27x%27";
    let mut live = JsonLineStream::open(&server, target).await;
    let whole = live.next().await;
    assert_eq!(whole["columns"], json!(["id", "name"]));
    assert_eq!(whole["rows"], json!([[1, "a"], [2, "b"]]));
    // Changes to other tables, or to rows outside the result, produce no message.
    server.post_text("/db/execute", r#"["INSERT INTO u VALUES(1)"]"#).await;
    server
        .post_text("/db/execute", r#"["INSERT INTO t(name) VALUES('z')"]"#)
        .await;
    let body =
        r#"["INSERT INTO t(name) VALUES('c')", "UPDATE t SET name='bb' WHERE id=2", "DELETE FROM t WHERE id=1"]"#;
    let written: Value = serde_json::from_str(&server.post_text("/db/execute?raft_index", body).await).unwrap();
    assert_eq!(
        live.next().await,
        json!({"index": written["raft_index"], "added": [[4, "c"]], "changed": [[2, "bb"]], "removed": [[1, "a"]]})
    );
    let rejected = server.get("/db/subscribe?q=SELECT%20missing").await;
    assert!(rejected.body.contains("no such column: missing"), "{}", rejected.body);
}

#[tokio::test]
async fn invalid_subscription_is_rejected() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    for (query, error) in [
        ("q=SELECT+1+AS+id&key=nope", "key column nope"),
        ("q=SELECT+1%3BSELECT+2", "requires exactly one query"),
        ("query=SELECT+1", "missing query"),
    ] {
        let rejected = server.get(&format!("/db/subscribe?{query}")).await;
        assert!(rejected.body.contains(error), "{}", rejected.body);
    }
}

#[tokio::test]
async fn query_returns_the_index_from_which_to_resume_the_change_feed() {
    let cluster = TestCluster::form().await;
    let follower = &cluster.nodes[1];
    follower.post_text("/db/execute", CREATE_TABLE).await;
    let indexes = insert_rows(follower, 2).await;
    for level in ["weak", "linearizable"] {
        let target = format!("/db/query?visible_index&level={level}&q=SELECT+count(*)+FROM+t");
        let read = follower.get(&target).await.json();
        assert_eq!(
            read["results"],
            json!([{"columns": ["count(*)"], "types": ["integer"], "values": [[2]]}])
        );
        assert_eq!(read["raft_index"], indexes[1]);
    }
}

#[tokio::test]
async fn cdc_reenables_capture_and_disabling_capture_ends_live_queries() {
    let sink = TestWebhook::start(WebhookMode::Healthy).await;
    let (_temp_dir, dir) = temp_data_dir();
    let off = r#"{"changes":false}"#;
    let sending = TestServer::start(&dir, &["-cdc-config", &sink.url]).await;
    sending.post_text("/db/execute", CREATE_TABLE).await;
    insert_rows(&sending, 1).await;
    sink.wait_for_groups(1).await;
    sending.post_text("/quorlite/settings", off).await;
    // A node with `-cdc-config` re-enables change capture automatically.
    let is_on = |response: &TestResponse| response.json()["changes"] == true;
    sending.wait_for("/quorlite/settings", is_on).await;

    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let mut live = JsonLineStream::open(&server, "/db/subscribe?q=SELECT+1").await;
    live.next().await;
    let mut ticker = tokio::time::interval(Duration::from_millis(100));
    let switching = async {
        loop {
            // The live query may re-enable change capture, so keep disabling the setting.
            server.post_text("/quorlite/settings", off).await;
            ticker.tick().await;
        }
    };
    let last = tokio::select! {
        last = live.next() => last,
        never = switching => never,
    };
    assert!(last["error"].as_str().unwrap().contains("was disabled"), "{last}");
}

#[tokio::test]
async fn changes_expire_by_age_and_size() {
    for flag in ["-changes-age-max=200ms", "-changes-bytes-max=400"] {
        let (_temp_dir, dir) = temp_data_dir();
        let server = TestServer::start(&dir, &[flag]).await;
        server.post_text("/db/execute", CREATE_TABLE).await;
        server.post_text("/quorlite/settings", r#"{"changes":true}"#).await;
        let indexes = insert_rows(&server, 20).await;
        let target = format!("/db/changes?from={}", indexes[0]);
        let gone = async {
            loop {
                let mut feed = JsonLineStream::open(&server, &target).await;
                feed.next().await;
                if feed.next().await.get("gap").is_some() {
                    return;
                }
            }
        };
        assert!(tokio::time::timeout(TEST_TIMEOUT, gone).await.is_ok(), "{flag}");
    }
}

#[tokio::test]
async fn filtered_feed_is_reset_when_its_table_is_rebuilt() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    let mut filtered = JsonLineStream::open(&server, "/db/changes?tables=t").await;
    let mut unfiltered = JsonLineStream::open(&server, "/db/changes").await;
    let rebuild = r#"["CREATE TABLE u(id)", "INSERT INTO u VALUES(1)", "DROP TABLE t", "ALTER TABLE u RENAME TO t"]"#;
    server.post_text("/db/execute", rebuild).await;
    for (feed, is_reset) in [(&mut filtered, true), (&mut unfiltered, false)] {
        let mut message = feed.next().await;
        while message["last"] != true {
            assert!(message.get("reset").is_none(), "{message}");
            message = feed.next().await;
        }
        assert_eq!(message.get("reset").is_some(), is_reset, "{message}");
    }
}

#[tokio::test]
async fn live_query_of_a_pragma_is_updated() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let mut live = JsonLineStream::open(&server, "/db/subscribe?q=PRAGMA%20user_version").await;
    assert_eq!(live.next().await["rows"], json!([[0]]));
    server.post_text("/db/execute", r#"["PRAGMA user_version=4"]"#).await;
    assert_eq!(live.next().await["added"], json!([[4]]));
}

#[tokio::test]
async fn event_id_is_rejected_by_another_cluster() {
    let mut servers = Vec::new();
    let mut ids = Vec::new();
    let mut temp_dirs = Vec::new();
    for rows in [1, 10] {
        let (temp_dir, dir) = temp_data_dir();
        let server = TestServer::start(&dir, &[]).await;
        server.post_text("/db/execute", CREATE_TABLE).await;
        let mut feed = JsonLineStream::open(&server, "/db/changes").await;
        feed.next().await;
        insert_rows(&server, rows).await;
        ids.push(feed.next().await["id"].as_str().unwrap().to_owned());
        servers.push(server);
        temp_dirs.push(temp_dir);
    }
    let mut resumed = JsonLineStream::open(&servers[1], &format!("/db/changes?from={}", ids[1])).await;
    assert_eq!(resumed.next().await["id"], ids[1]);
    assert_eq!(resumed.next().await["events"][0]["new_row_id"], 2);
    // The second cluster has an entry with the same index, but the entry belongs to a different history.
    let headers = [("accept", "text/event-stream"), ("last-event-id", ids[0].as_str())];
    let rejected = servers[1].send(Method::GET, "/db/changes", &headers, "").await;
    assert_eq!(rejected.status, 409, "{}", rejected.body);
    assert_eq!(servers[1].get("/db/changes?from=x-1").await.status, 400);
}

#[tokio::test]
async fn event_id_survives_failover_but_not_quorum_loss_recovery() {
    let mut cluster = TestCluster::form().await;
    let id = JsonLineStream::open(&cluster.nodes[0], "/db/changes")
        .await
        .next()
        .await["id"]
        .clone();
    let target = format!("/db/changes?from={}", id.as_str().unwrap());
    for node in &cluster.nodes {
        assert_eq!(JsonLineStream::open(node, &target).await.next().await["id"], id);
    }
    let addresses = Addresses {
        http: cluster.nodes[0].http.clone(),
        raft: cluster.nodes[0].raft.clone(),
    };
    cluster.nodes.clear();
    let dir = cluster.dir(0);
    let (code, _, error) = run_quorlited(&["recover", "--yes", "--single-node", dir.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{error}");
    let survivor = TestServer::spawn(&dir, &addresses, &["-node-id", "n1"]);
    survivor.wait_ready().await;
    assert_eq!(survivor.get(&target).await.status, 409);
}

#[tokio::test]
async fn event_id_survives_a_restart_but_not_a_start_from_an_older_copy() {
    let (temp_dir, dir) = temp_data_dir();
    let copy = temp_dir.path().join("copy");
    let resume = |id: &Value| format!("/db/changes?from={}", id.as_str().unwrap());
    let server = TestServer::start(&dir, &[]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    let shared = JsonLineStream::open(&server, "/db/changes").await.next().await["id"].clone();
    server.stop().await;
    assert!(
        Command::new("cp")
            .arg("-a")
            .args([&dir, &copy])
            .status()
            .unwrap()
            .success()
    );

    let server = TestServer::start(&dir, &[]).await;
    let mut feed = JsonLineStream::open(&server, &resume(&shared)).await;
    assert_eq!(feed.next().await["id"], shared);
    insert_rows(&server, 1).await;
    let lost = feed.next().await["id"].clone();
    server.stop().await;

    let server = TestServer::start(&copy, &[]).await;
    insert_rows(&server, 5).await;
    let rejected = server.get(&resume(&lost)).await;
    assert_eq!(rejected.status, 409, "{}", rejected.body);
    // The second ID is in the format of cluster version 8, and the third precedes every remembered leadership.
    let parts = Vec::from_iter(shared.as_str().unwrap().split('-'));
    let [cluster, leadership, index] = parts[..] else {
        panic!("{shared}")
    };
    for id in [
        shared.clone(),
        json!(format!("{cluster}-{index}")),
        json!(format!("{cluster}-{leadership}-0")),
    ] {
        let mut feed = JsonLineStream::open(&server, &resume(&id)).await;
        let mut message = feed.next().await;
        while message["events"].is_null() {
            message = feed.next().await;
        }
        assert_eq!(message["events"][0]["new_row_id"], 1);
        assert_eq!(message["id"].as_str().unwrap().split('-').count(), 3, "{message}");
    }
    assert_eq!(server.get("/db/changes?from=1-2-3-4").await.status, 400);
}

/// Returns the tables of a message's events.
fn list_event_tables(message: &Value) -> Vec<&str> {
    let events = message["events"].as_array().unwrap_or_else(|| panic!("{message}"));
    events.iter().map(|event| event["table"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn feed_adds_its_tables_and_has_one_gap_where_they_were_not_captured() {
    let cluster = TestCluster::form().await;
    let (leader, follower) = (&cluster.nodes[0], &cluster.nodes[1]);
    let target = "/db/execute?raft_index&atomic=false";
    let write = async |body: &str| leader.post(target, body).await.json()["raft_index"].clone();
    write(r#"["CREATE TABLE a(v UNIQUE)", "CREATE TABLE B(v UNIQUE)"]"#).await;
    let mut live = JsonLineStream::open(follower, "/db/subscribe?q=SELECT+count(*)+FROM+b").await;
    live.next().await;
    assert_eq!(
        follower.get("/quorlite/settings").await.json()["changes_tables"],
        json!([])
    );
    let mut only_a = JsonLineStream::open(follower, "/db/changes?tables=a").await;
    let start = only_a.next().await["through"].clone();

    // The first row is rolled back together with its marker, so the second row must write another.
    let omitted = write(r#"["INSERT INTO b VALUES(1), (1)", "INSERT INTO b VALUES(1)"]"#).await;
    assert_eq!(live.next().await["added"], json!([[1]]));
    write(r#"["INSERT INTO b VALUES(2)", "INSERT INTO a VALUES(2)"]"#).await;
    let mut only_b = JsonLineStream::open(follower, "/db/changes?tables=b").await;
    let added = only_b.next().await["through"].clone();
    write(r#"["INSERT INTO b VALUES(3)", "INSERT INTO a VALUES(3)"]"#).await;
    assert_eq!(list_event_tables(&only_b.next().await), ["B"]);
    for _ in 0..2 {
        assert_eq!(list_event_tables(&only_a.next().await), ["a"]);
    }
    for node in [leader, follower] {
        let mut resumed = JsonLineStream::open(node, &format!("/db/changes?tables=a,b&from={start}")).await;
        resumed.next().await;
        assert_eq!(resumed.next().await["gap"], json!({"from": omitted, "to": added}));
        assert_eq!(list_event_tables(&resumed.next().await), ["B", "a"]);
    }

    leader
        .post_text("/quorlite/settings", r#"{"changes_tables":["a"]}"#)
        .await;
    let ended = only_b.next().await;
    assert!(ended["error"].as_str().unwrap().contains("changes=+b"), "{ended}");
    write(r#"["INSERT INTO a VALUES(4)"]"#).await;
    assert_eq!(list_event_tables(&only_a.next().await), ["a"]);
}

#[tokio::test]
async fn webhook_filter_selects_future_tables_and_survives_a_new_table_list() {
    let sink = TestWebhook::start(WebhookMode::Healthy).await;
    let (temp_dir, dir) = temp_data_dir();
    let config = temp_dir.path().join("cdc.json");
    std::fs::write(
        &config,
        json!({"endpoint": sink.url, "table_filter": "^t$"}).to_string(),
    )
    .unwrap();
    let server = TestServer::start(&dir, &["-cdc-config", config.to_str().unwrap()]).await;
    let large = r#"["CREATE TABLE big(v)", "INSERT INTO big VALUES(zeroblob(1000000))"]"#;
    server.post_text("/db/execute", large).await;
    server
        .post_text("/quorlite/settings", r#"{"changes_tables":["u"]}"#)
        .await;
    let settings = server.get("/quorlite/settings").await.json();
    assert_eq!(settings["changes_tables"], json!(["u", "/^t$/"]));
    server.post_text("/db/execute", CREATE_TABLE).await;
    insert_rows(&server, 1).await;
    sink.wait_for_groups(1).await;
    assert_eq!(list_event_tables(&sink.documents.lock()[0]["payload"][0]), ["t"]);
    let files = std::fs::read_dir(dir.join("cdc")).unwrap();
    let bytes: u64 = files
        .flatten()
        .flat_map(|file| file.metadata())
        .map(|file| file.len())
        .sum();
    assert!(bytes < 10_000, "{bytes}");
}
