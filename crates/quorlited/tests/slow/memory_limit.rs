//! Tests the memory budget of a node that is started with `-memory-limit`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use http_wire::{Request, Response};
use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};
use test_wait::TEST_TIMEOUT;

use crate::support::server::{assert_same_content, peak_memory_mib, temp_data_dir};
use crate::support::streams::JsonLineStream;

const MB: usize = 1 << 20;

async fn start_with_limit(megabytes: usize, flags: &[&str]) -> (TestServer, tempfile::TempDir) {
    let (temp_dir, dir) = temp_data_dir();
    let limit = (megabytes * MB).to_string();
    let common_flags = ["-memory-limit", &limit, "-http-stall-timeout", "1h"];
    let server = TestServer::start(&dir, &[&common_flags, flags].concat()).await;
    execute_ok(&server, "CREATE TABLE t(a)").await;
    (server, temp_dir)
}

async fn execute_ok(server: &TestServer, sql: &str) {
    let response = server.post_text("/db/execute", &json!([sql]).to_string()).await;
    assert!(!response.contains("error"), "{sql}: {response}");
}

/// Opens a connection and sends `request`, without waiting for a response.
fn send_raw(server: &TestServer, request: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(&server.http).unwrap();
    stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    // The write fails if the node rejects the request early.
    stream.write_all(request).ok();
    stream
}

/// Returns the status of the next response, or 0 if the connection was closed.
fn read_status(stream: &mut TcpStream) -> u16 {
    Response::read_head(stream).map_or(0, |response| response.status)
}

async fn wait_for_memory_usage(server: &TestServer, share: &str, predicate: impl Fn(usize) -> bool) {
    let target = format!("/status?key=memory.shares.{share}.used");
    let is_expected = |response: &launcher::TestResponse| predicate(response.body.trim().parse().unwrap());
    server.wait_for(&target, is_expected).await;
}

async fn run_pipeline(server: &TestServer, requests: Vec<Value>) -> Value {
    let body = json!({ "requests": requests }).to_string();
    server.post("/v2/pipeline", &body).await.json()
}

#[tokio::test]
async fn status_and_metrics_show_shares_that_fit_in_the_limit() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    let memory = server.get("/status?key=memory").await.json();
    assert_eq!(memory["limit"], 128 * MB);
    let shares = memory["shares"].as_object().unwrap();
    let metrics = server.get("/metrics").await.body;
    let total: u64 = shares.values().map(|share| share["limit"].as_u64().unwrap()).sum();
    assert!((1..128 << 20).contains(&total), "{total}");
    for (name, share) in shares {
        let sample = format!(
            "quorlite_memory_share_limit_bytes{{share=\"{name}\"}} {}",
            share["limit"]
        );
        assert!(metrics.contains(&sample), "{sample}");
    }
}

#[tokio::test]
async fn excess_uploads_are_rejected_and_small_writes_continue() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    let make_upload = |bytes| json!([["INSERT INTO t VALUES(?)", "a".repeat(bytes)]]).to_string();
    assert_eq!(server.post("/db/execute", &make_upload(7 * MB)).await.status, 413);

    let upload = make_upload(3 * MB);
    let request = Request::post("/db/execute", upload.as_str()).encode();
    let (start, end) = request.split_at(request.len() - 1);
    let mut unfinished = send_raw(&server, start);
    wait_for_memory_usage(&server, "requests", |used| used >= 6 * MB).await;
    let rejected = server.post("/db/execute", &upload).await;
    assert_eq!((rejected.status, rejected.header("retry-after")), (503, Some("1")));
    execute_ok(&server, "INSERT INTO t VALUES(1)").await;
    unfinished.write_all(end).unwrap();
    assert_eq!(read_status(&mut unfinished), 200);

    let responses = join_all((0..16).map(|_| server.post("/db/execute", &upload))).await;
    assert!(responses.iter().all(|response| [200, 503].contains(&response.status)));
    let stored = responses.iter().filter(|response| response.status == 200).count();
    let count = server.get("/db/query?q=SELECT+count(*)+FROM+t").await.json();
    assert_eq!(count["results"][0]["values"], json!([[stored + 2]]));
    wait_for_memory_usage(&server, "requests", |used| used == 0).await;
}

#[tokio::test]
async fn byte_array_counts_by_its_size_and_a_parameter_list_by_its_length() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    let numbers = json!(vec![255; 1_000_000]);
    let blob = json!([["INSERT INTO t VALUES(?)", numbers]]).to_string();
    let response = server.post_text("/db/execute", &blob).await;
    assert!(response.contains("\"rows_affected\":1"), "{response}");
    assert_eq!(server.post("/db/execute?queue&wait", &blob).await.status, 200);

    let list = json!([{"sql": "SELECT 1", "params": numbers}]).to_string();
    assert_eq!(server.post("/db/execute", &list).await.status, 413);
    assert_eq!(server.post("/v2/pipeline", &blob).await.status, 413);
}

#[tokio::test]
async fn node_returns_the_largest_value_that_it_can_store() {
    let (server, _temp_dir) = start_with_limit(64, &[]).await;
    let insert = |bytes: usize| format!("INSERT INTO t VALUES(CAST(printf('%.*c', {bytes}, '<') AS BLOB))");
    let rejected = server
        .post_text("/db/execute", &json!([insert(12 * MB)]).to_string())
        .await;
    assert!(rejected.contains("write_discarded"), "{rejected}");
    execute_ok(&server, &format!("INSERT INTO t VALUES(zeroblob({}))", 4 * MB)).await;
    // As an escaped JSON string, the value is larger than the entire memory budget for results.
    let response = server.download("/db/query?q=SELECT+a+FROM+t").await;
    assert!(
        response.len() > 14 * MB && response.ends_with(b"\"]]}]}"),
        "{}",
        response.len()
    );
}

#[tokio::test]
async fn query_and_write_results_that_do_not_fit_fail_with_an_error() {
    let (server, _temp_dir) = start_with_limit(64, &[]).await;
    let escaped = "SELECT CAST(zeroblob(3000000) AS TEXT)";
    let pipeline = json!({"requests": [{"type": "execute", "stmt": {"sql": escaped}}]});
    let returning = "INSERT INTO t VALUES(zeroblob(1000000)) RETURNING a";
    for (target, body) in [
        ("/db/query", json!(["SELECT hex(zeroblob(20000000))"])),
        // Escaping the value takes almost a second of CPU time in a debug build, on a thread with a lowered priority.
        // On a busy machine, that can exceed the default timeout for a live query's first result.
        ("/db/subscribe?timeout=10m", json!([escaped])),
        ("/v2/pipeline", pipeline),
        ("/db/execute?stored_values&pretty", json!([returning])),
    ] {
        let response = server.post(target, &body.to_string()).await.body;
        assert!(
            response.contains("more memory than this node has left"),
            "{target}: {response:.300}"
        );
    }
    let count = server.get("/db/query?q=SELECT+count(*)+FROM+t").await.json();
    assert_eq!(count["results"][0]["values"], json!([[1]]));
}

#[tokio::test]
async fn idle_read_only_transactions_do_not_starve_other_transactions() {
    let (server, _temp_dir) = start_with_limit(128, &["-txn-idle-timeout", "10m"]).await;
    // Together, the parameters of these queries exceed the memory budget for transactions.
    let query = json!([["SELECT ? IS NULL", "a".repeat(2 * MB)]]).to_string();
    for _ in 0..4 {
        let started = server.post("/db/transaction", r#"{"mode":"read"}"#).await.json();
        let within = [("x-quorlite-transaction", started["transaction"].as_str().unwrap())];
        assert_eq!(
            server.send(Method::POST, "/db/query", &within, &query).await.status,
            200
        );
    }
    let insert = format!("INSERT INTO t VALUES('{}')", "b".repeat(MB));
    let execute = |sql| json!({"type": "execute", "stmt": {"sql": sql}});
    let results = run_pipeline(&server, ["BEGIN", &insert, "COMMIT"].map(execute).to_vec()).await;
    assert!(!results.to_string().contains("error"), "{results}");
}

#[tokio::test]
async fn parameters_of_subscriptions_are_counted_until_the_subscriptions_end() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    let mut streams = Vec::new();
    let mut statuses = Vec::new();
    for number in 0..3 {
        let body = json!([[format!("SELECT {number}, ? IS NULL"), "a".repeat(MB)]]).to_string();
        let mut stream = send_raw(&server, &Request::post("/db/subscribe", body).encode());
        statuses.push(read_status(&mut stream));
        streams.push(stream);
    }
    assert_eq!(statuses, [200, 200, 503]);
    drop(streams);
    wait_for_memory_usage(&server, "subscriptions", |used| used == 0).await;
}

/// Returns a statement that inserts `count` rows into `t`. The expression `value` can use the row number `i`.
fn make_bulk_insert(count: usize, value: &str) -> String {
    format!("WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<{count}) INSERT INTO t SELECT {value} FROM n")
}

#[tokio::test]
async fn live_query_is_rejected_at_once_unless_its_update_fits() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    execute_ok(&server, &make_bulk_insert(3000, "printf('%01000d', i)")).await;
    let target = |rows: usize| format!("/db/subscribe?q=SELECT+a+FROM+t+LIMIT+{rows}");
    let assert_rejected = |rows| {
        let mut stream = send_raw(&server, &Request::get(&target(rows)).encode());
        let head = Response::read_head(&mut stream).unwrap();
        assert!(
            head.headers.get("Transfer-Encoding").is_none(),
            "{rows} rows were accepted"
        );
        let error = std::io::read_to_string(head.body_reader(stream).unwrap()).unwrap();
        assert!(error.contains("select fewer rows"), "{error}");
    };
    assert_rejected(3000);
    wait_for_memory_usage(&server, "subscriptions", |used| used == 0).await;
    let mut live = JsonLineStream::open(&server, &target(2000)).await;
    assert_eq!(live.next().await["rows"].as_array().unwrap().len(), 2000);
    // This result fits beside the first one, but its update does not.
    assert_rejected(1500);
    wait_for_memory_usage(&server, "subscriptions", |used| used < 3 * MB).await;
    execute_ok(&server, "UPDATE t SET a = 'changed' WHERE rowid = 1").await;
    assert_eq!(live.next().await["added"], json!([["changed"]]));
}

/// Opens a change feed, and returns all of its messages, including the heartbeats. Only the iterator reads the socket.
fn open_feed(server: &TestServer, parameters: &str) -> impl Iterator<Item = Value> + use<> {
    let mut stream = send_raw(server, &Request::get(&format!("/db/changes?{parameters}")).encode());
    let head = Response::read_head(&mut stream).unwrap();
    let lines = BufReader::new(head.body_reader(stream).unwrap()).lines();
    lines.map(|line| serde_json::from_str(&line.unwrap()).unwrap())
}

/// Checks that `messages` are the numbered parts of one write, which inserts the rows 1 to `count` in order.
fn assert_complete_insert(messages: impl Iterator<Item = Value>, count: u64) {
    let mut row_ids = Vec::new();
    for (message, part) in messages.filter(|message| message["through"].is_null()).zip(1..) {
        assert_eq!(message["part"], part, "{}", message["error"]);
        let events = message["events"].as_array().unwrap();
        row_ids.extend(events.iter().map(|event| event["new_row_id"].as_u64().unwrap()));
        assert_eq!(message["id"].is_string(), message["last"] == true);
        if message["last"] == true {
            break;
        }
    }
    assert_eq!(row_ids, Vec::from_iter(1..=count));
}

#[tokio::test]
async fn change_feed_delivers_a_bulk_insert_of_embeddings() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    let feed = open_feed(&server, "stored_values");
    execute_ok(&server, &make_bulk_insert(1500, "randomblob(3072)")).await;
    assert_complete_insert(feed, 1500);
}

#[tokio::test]
async fn change_feed_waits_in_the_middle_of_a_write_while_memory_is_short() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    execute_ok(&server, "CREATE TABLE hidden(a)").await;
    let mut feed = open_feed(&server, "tables=t");
    let first_id = feed.next().unwrap()["id"].clone();
    // The first write advances the stream's position without a message. The second exceeds the socket buffers.
    execute_ok(&server, "INSERT INTO hidden VALUES(1)").await;
    execute_ok(&server, &make_bulk_insert(16, "hex(zeroblob(1500000))")).await;
    wait_for_memory_usage(&server, "results", |used| used > MB).await;

    let query = Request::get("/db/query?q=SELECT+randomblob(1000000)+FROM+t,t+u").encode();
    let mut stalled_reads = Vec::new();
    let used = async || server.get("/status?key=memory.shares.results.used").await.json();
    let mut messages = Vec::new();
    let heartbeat = loop {
        // Also occupy the memory that the stream has released in the meantime.
        while used().await.as_u64().unwrap() < 22 * MB as u64 {
            let mut stream = send_raw(&server, &query);
            read_status(&mut stream);
            stalled_reads.push(stream);
        }
        let message = feed.next().unwrap();
        assert!(message["error"].is_null(), "{message}");
        assert!(message["last"].is_null(), "the stream should have run out of memory");
        if message["through"].is_u64() && !messages.is_empty() {
            break message;
        }
        messages.push(message);
    };
    // A new ID would make a client commit half of the write.
    assert_eq!(heartbeat["id"], first_id);
    drop(stalled_reads);
    assert_complete_insert(messages.into_iter().chain(feed), 16);
}

#[tokio::test]
async fn change_feed_delivers_a_row_whose_json_fits_twice() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    let mut feed = open_feed(&server, "").filter(|message| message["through"].is_null());
    execute_ok(&server, "INSERT INTO t VALUES(zeroblob(9000000))").await;
    let message = feed.next().unwrap();
    assert_eq!(message["events"][0]["new_row_id"], 1, "{}", message["error"]);
}

#[tokio::test]
async fn stalled_change_feeds_do_not_block_another_stream_forever() {
    let (server, _temp_dir) = start_with_limit(128, &["-http-stall-timeout", "1s"]).await;
    let id = open_feed(&server, "").next().unwrap()["id"].clone();
    let parameters = format!("stored_values&from={}", id.as_str().unwrap());
    execute_ok(&server, &make_bulk_insert(3000, "randomblob(3072)")).await;
    execute_ok(&server, "INSERT INTO t VALUES(randomblob(1000000))").await;
    // Each of these streams keeps a chunk in memory after it has filled the socket buffers.
    let _stalled: Vec<_> = (0..40).map(|_| open_feed(&server, &parameters)).collect();
    wait_for_memory_usage(&server, "results", |used| used > 23 * MB).await;

    // The second heartbeat would mean that the stream has been blocked for 15 seconds.
    let mut feed = open_feed(&server, &parameters)
        .skip(1)
        .inspect(|message| assert!(message["through"].is_null(), "the stream is blocked"));
    assert_complete_insert(&mut feed, 3000);
    let error = feed.next().unwrap()["error"].to_string();
    assert!(error.contains("need more memory"), "{error}");
}

#[tokio::test]
async fn client_that_sends_its_whole_body_first_learns_of_a_lowered_body_limit() {
    let (server, _temp_dir) = start_with_limit(128, &["-http-body-bytes-max", "1000000"]).await;
    let body = format!("[\"SELECT '{}'\"]", "x".repeat(30 * MB));
    let response = Request::post("/db/execute", body).send(&server.http).unwrap();
    assert_eq!(response.status, 413);
}

#[tokio::test]
async fn stored_statement_count_and_expanded_batch_size_are_limited() {
    let (server, _temp_dir) = start_with_limit(1024, &[]).await;
    let store = |id: usize, sql: &str| json!({"type": "store_sql", "sql_id": id, "sql": sql});
    // If the cost of `store_sql` grew with the number of stored statements, this request would run for minutes.
    let results = run_pipeline(&server, (0..132_000).map(|id| store(id, "")).collect()).await;
    assert_eq!(results["results"][131_000]["type"], "ok");
    assert_eq!(results["results"][131_999]["error"]["code"], "SQL_STORE_TOO_LARGE");

    let stored = run_pipeline(&server, vec![store(1, &format!("SELECT 1{}", ",1".repeat(100_000)))]).await;
    let steps = vec![json!({"stmt": {"sql_id": 1}}); 8000];
    let cursor = json!({"baton": stored["baton"], "batch": {"steps": steps}});
    let rejected = server.post("/v3/cursor", &cursor.to_string()).await;
    assert!(rejected.body.contains("bytes of stored SQL"), "{:.300}", rejected.body);
}

#[tokio::test]
async fn large_request_heads_are_limited() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    let request = Request::get("/readyz").with_header("X", "x".repeat(700_000)).encode();
    let send_unfinished = || send_raw(&server, request.strip_suffix(b"\r\n\r\n").unwrap());
    let mut first = send_unfinished();
    let others = [(); 4].map(|()| send_unfinished());
    wait_for_memory_usage(&server, "headers", |used| used >= 5 * 700_000).await;
    assert_ne!(read_status(&mut send_raw(&server, &request)), 200);
    drop(others);
    wait_for_memory_usage(&server, "headers", |used| used < 2 * 700_000).await;
    first.write_all(b"\r\n\r\n").unwrap();
    assert_eq!(read_status(&mut first), 200);
    wait_for_memory_usage(&server, "headers", |used| used == 0).await;
}

#[tokio::test]
async fn websocket_client_that_stops_reading_does_not_keep_its_results() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-http-stall-timeout", "3s"]).await;
    let mut socket = send_raw(&server, &Request::websocket_upgrade("/").encode());
    assert_eq!(read_status(&mut socket), 101);
    let request = |request: Value| json!({"type": "request", "request_id": 0, "request": request});
    let statement = json!({"sql": "SELECT zeroblob(12000000)"});
    for message in [
        json!({"type": "hello"}),
        request(json!({"type": "open_stream", "stream_id": 0})),
        request(json!({"type": "execute", "stream_id": 0, "stmt": statement})),
    ] {
        let text = message.to_string();
        // A masked text frame of less than 126 bytes. With a mask of zeros, the payload needs no masking.
        let header = [0x81, 0x80 | u8::try_from(text.len()).unwrap(), 0, 0, 0, 0];
        socket.write_all(&[&header[..], text.as_bytes()].concat()).unwrap();
    }
    wait_for_memory_usage(&server, "results", |used| used > 0).await;
    wait_for_memory_usage(&server, "results", |used| used == 0).await;
}

#[tokio::test]
async fn queued_writes_are_limited() {
    let flags = ["-write-queue-timeout", "10m", "-write-queue-batch-size", "1000"];
    let (server, _temp_dir) = start_with_limit(128, &flags).await;
    let mut statuses = Vec::new();
    for bytes in [3 * MB, 900_000, 900_000, 900_000] {
        let write = json!([["INSERT INTO t VALUES(?)", "a".repeat(bytes)]]).to_string();
        statuses.push(server.post("/db/execute?queue", &write).await.status);
    }
    assert_eq!(statuses, [413, 200, 200, 503]);
}

#[tokio::test]
async fn follower_does_not_queue_a_write_that_exceeds_the_leaders_memory_limit() {
    let (leader, _leader_dir) = start_with_limit(64, &["-node-id", "small"]).await;
    let (_temp_dir, dir) = temp_data_dir();
    let limit = (1024 * MB).to_string();
    let flags = ["-node-id", "large", "-memory-limit", &limit, "-join", &leader.raft];
    let follower = TestServer::start(&dir, &flags).await;
    let write = json!([["INSERT INTO t VALUES(?)", "a".repeat(3 * MB)]]).to_string();
    // The follower learns the leader's limit from its first health report.
    let deadline = Instant::now() + TEST_TIMEOUT;
    let mut ticker = tokio::time::interval(Duration::from_millis(250));
    while follower.post("/db/execute?queue", &write).await.status != 413 {
        assert!(Instant::now() < deadline, "the follower keeps accepting the write");
        ticker.tick().await;
    }
}

#[tokio::test]
async fn follower_does_not_forward_a_request_that_exceeds_the_leaders_memory_limit() {
    let (leader, _leader_dir) = start_with_limit(64, &["-node-id", "small"]).await;
    let (follower, _follower_dir) = join_with_limit(&leader, 1024).await;
    let read = json!([["SELECT length(?)", "a".repeat(5 * MB)]]).to_string();
    let rejected = follower.post("/db/query", &read).await;
    assert_eq!(rejected.status, 413, "{}", rejected.body);
    let metrics = leader.get("/metrics").await;
    assert_eq!(
        metrics.metric(r#"quorlite_peer_requests_received_total{type="query"}"#),
        Some(0)
    );
}

/// Starts a read replica with a memory limit of `megabytes` MiB.
async fn join_with_limit(leader: &TestServer, megabytes: usize) -> (TestServer, tempfile::TempDir) {
    let (temp_dir, dir) = temp_data_dir();
    let limit = (megabytes * MB).to_string();
    let flags = [
        "-node-id",
        "replica",
        "-raft-non-voter=true",
        "-memory-limit",
        &limit,
        "-join",
        &leader.raft,
    ];
    (TestServer::start(&dir, &flags).await, temp_dir)
}

#[tokio::test]
async fn lagging_replica_does_not_keep_its_backlog_in_memory() {
    const PAIRS: usize = 300;
    let (leader, _leader_dir) = start_with_limit(128, &["-node-id", "leader"]).await;
    let (replica, _replica_dir) = join_with_limit(&leader, 128).await;
    let insert = json!([["INSERT INTO t VALUES(length(?))", "a".repeat(400_000)]]).to_string();
    // A small entry can share its buffer with a large one.
    let write_pair = async || {
        assert!(!leader.post_text("/db/execute", &insert).await.contains("error"));
        execute_ok(&leader, "INSERT INTO t VALUES(1)").await;
    };
    let wait_for_rows = async |count: usize| {
        let has_rows = |response: &launcher::TestResponse| response.body.contains(&format!("[[{count}]]"));
        let query = "/db/query?level=none&q=SELECT+count(*)+FROM+t";
        replica.wait_for(query, has_rows).await;
    };
    write_pair().await;
    wait_for_rows(2).await;
    let initial_mib = peak_memory_mib(&replica);

    // The replica receives the large writes while it is still applying the slow one.
    replica.send_signal("STOP");
    let numbers = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 10000000)";
    execute_ok(&leader, &format!("{numbers} INSERT INTO t SELECT count(*) FROM c")).await;
    for _ in 0..PAIRS {
        write_pair().await;
    }
    replica.send_signal("CONT");
    wait_for_rows(2 * PAIRS + 3).await;
    let growth_mib = peak_memory_mib(&replica) - initial_mib;
    assert!(growth_mib < 64, "the replica's memory grew by {growth_mib} MiB");
}

#[tokio::test]
async fn regexp_patterns_leave_a_small_replica_the_memory_for_a_logged_write() {
    let (leader, _leader_dir) = start_with_limit(1024, &["-node-id", "large"]).await;
    let (replica, _replica_dir) = join_with_limit(&leader, 64).await;
    // The patterns alone would exceed the replica's limit for a write, and the BLOB needs most of that limit.
    let matches = Vec::from_iter((0..50).map(|number| format!("('a' REGEXP 'a{{20000}}{number}')")));
    let sum = matches.join(" + ");
    execute_ok(
        &leader,
        &format!("INSERT INTO t VALUES({sum} + length(randomblob(24000000)))"),
    )
    .await;
    let count = "/db/query?level=none&q=SELECT+count(*)+FROM+t";
    replica
        .wait_for(count, |response| response.body.contains("[[1]]"))
        .await;
    assert!(!replica.log().contains("blocked"), "{}", replica.log());
}

#[tokio::test]
async fn small_replica_compiles_the_largest_regexp_pattern_once_per_statement() {
    let (leader, _leader_dir) = start_with_limit(1024, &["-node-id", "large"]).await;
    let (replica, _replica_dir) = join_with_limit(&leader, 64).await;
    // Compiling either pattern for each row would take far longer than the test may wait. The search cache of the second
    // pattern does not fit on the replica.
    for (pattern, rows) in [(r"^\w{3,83}$", 50_000), ("a{0,50000}b", 3_000)] {
        let numbers = format!("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT {rows})");
        let count = format!("SELECT count(*) FROM c WHERE 'aab' || n REGEXP '{pattern}'");
        execute_ok(&leader, &format!("{numbers} INSERT INTO t {count}")).await;
        let is_applied = |response: &launcher::TestResponse| response.body.contains(&format!("[{rows}]"));
        replica
            .wait_for("/db/query?level=none&q=SELECT+a+FROM+t", is_applied)
            .await;
    }
}

#[tokio::test]
async fn read_reserves_the_memory_for_compiling_a_large_regexp_pattern() {
    let (server, _temp_dir) = start_with_limit(64, &[]).await;
    let read = async |sql: &str| server.post_text("/db/query", &json!([sql]).to_string()).await;
    let largest = read(r"SELECT 'José' REGEXP '^\w{3,83}$'").await;
    assert!(largest.contains("[[1]]"), "{largest}");
    // Both compiled patterns would fit, but the first leaves too little memory for compiling the second.
    let both = read(r"SELECT 'José' REGEXP '^\w{3,83}$', 'José' REGEXP '^\w{3,50}$'").await;
    assert!(both.contains("has left for results"), "{both}");
    wait_for_memory_usage(&server, "results", |used| used == 0).await;
}

#[tokio::test]
async fn small_replica_catches_up_by_snapshot_and_reports_what_it_cannot_read() {
    let (leader, _leader_dir) = start_with_limit(1024, &["-node-id", "large"]).await;
    let (replica, _replica_dir) = join_with_limit(&leader, 64).await;
    let write = json!([["INSERT INTO t VALUES(zeroblob(4 * length(?)))", "a".repeat(9 * MB)]]).to_string();
    let response = leader.post_text("/db/execute", &write).await;
    assert!(!response.contains("error"), "{response}");
    execute_ok(&leader, "INSERT INTO t VALUES(1)").await;
    let count = "/db/query?level=none&q=SELECT+count(*)+FROM+t";
    replica
        .wait_for(count, |response| response.body.contains("[[2]]"))
        .await;
    leader.wait_for_log("needed_memory_mb=73").await;

    let dump = replica.get("/db/backup?fmt=sql&noleader").await.body;
    assert!(dump.contains("dumping the database needs more memory"), "{dump:.300}");
}

/// Increments each of the rows that [`insert_counters`] creates, and returns 15 MB, which exceeds both the `results` and
/// the `apply` share of a node with 64 MiB.
const UPDATE_WITH_LARGE_RESULT: &str = "UPDATE t SET a = a + 1 RETURNING a, zeroblob(500000)";

async fn insert_counters(server: &TestServer) {
    execute_ok(server, &format!("INSERT INTO t VALUES(0){}", ",(0)".repeat(29))).await;
}

/// Returns how often [`UPDATE_WITH_LARGE_RESULT`] has taken effect.
async fn count_updates(server: &TestServer) -> Value {
    let mut response = server.get("/db/query?q=SELECT+max(a)+FROM+t").await.json();
    response["results"][0]["values"][0][0].take()
}

fn make_execute(sql: &str) -> Value {
    json!({"type": "execute", "stmt": {"sql": sql}})
}

/// Checks that [`UPDATE_WITH_LARGE_RESULT`] aborts a transaction that runs through `server`.
async fn assert_large_result_aborts_transaction(server: &TestServer) {
    let requests = ["BEGIN", UPDATE_WITH_LARGE_RESULT, "COMMIT"].map(make_execute);
    let response = run_pipeline(server, requests.to_vec()).await;
    let results = &response["results"];
    assert_eq!(results[1]["error"]["code"], "TRANSACTION_TIMEOUT");
    assert!(results[1]["error"].to_string().contains("more memory"), "{response}");
    assert_eq!(results[2]["error"]["code"], "TRANSACTION_TIMEOUT");
}

#[tokio::test]
async fn leader_discards_a_write_whose_results_do_not_fit() {
    let (server, _temp_dir) = start_with_limit(64, &[]).await;
    insert_counters(&server).await;
    // None of the results in the second request is large, but their sum is.
    let mut small_results = vec!["SELECT zeroblob(15000)"; 1000];
    small_results[0] = "UPDATE t SET a = a + 1";
    for body in [json!([UPDATE_WITH_LARGE_RESULT]), json!(small_results)] {
        let response = server.post("/db/request", &body.to_string()).await.json();
        assert_eq!(response["code"], "write_discarded");
        assert!(response["error"].to_string().contains("had no effect"), "{response}");
    }
    assert_large_result_aborts_transaction(&server).await;
    assert_eq!(count_updates(&server).await, 0);
    wait_for_memory_usage(&server, "results", |used| used == 0).await;
}

#[tokio::test]
async fn uncommitted_write_whose_response_does_not_fit_is_not_reported_as_applied() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    insert_counters(&server).await;
    // The rows fit in the `results` share, but not together with their encoding.
    let body = json!([UPDATE_WITH_LARGE_RESULT]).to_string();
    let response = server.post("/db/request?dry_run", &body).await.json();
    assert_eq!(response["code"], "write_discarded");
    assert!(response["error"].to_string().contains("dry run"), "{response}");

    let begun = server.post("/db/transaction", r#"{"mode":"write"}"#).await.json();
    let token = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    let response = server.send(Method::POST, "/db/request", &token, &body).await.json();
    assert_eq!(response["code"], "reply_not_kept");
    assert!(response["error"].to_string().contains("not committed"), "{response}");
    assert_eq!(count_updates(&server).await, 0);
}

#[tokio::test]
async fn small_replica_forwards_and_applies_writes_whose_results_do_not_fit() {
    let (leader, _leader_dir) = start_with_limit(1024, &["-node-id", "large"]).await;
    let (replica, _replica_dir) = join_with_limit(&leader, 64).await;
    insert_counters(&leader).await;
    let body = json!([UPDATE_WITH_LARGE_RESULT]).to_string();
    let key = [("idempotency-key", "large"), ("x-quorlite-attempt", "first")];
    for reason in ["its results need more memory", "its results are too large to store"] {
        let response = replica.send(Method::POST, "/db/execute", &key, &body).await.json();
        assert_eq!(response["code"], "reply_not_kept");
        let expected = format!("the request was applied, but {reason}");
        assert!(response["error"].to_string().contains(&expected), "{response}");
    }
    let response = run_pipeline(&replica, vec![make_execute(UPDATE_WITH_LARGE_RESULT)]).await;
    assert_eq!(response["results"][0]["error"]["code"], "RESPONSE_TOO_LARGE");
    assert_large_result_aborts_transaction(&replica).await;
    assert_eq!(count_updates(&leader).await, 2);

    // The replica replays this transaction, and must compute the same digest without keeping the rows.
    let requests = ["BEGIN", UPDATE_WITH_LARGE_RESULT, "COMMIT"].map(make_execute);
    let response = run_pipeline(&leader, requests.to_vec()).await;
    assert_eq!(response["results"][2]["type"], "ok");
    let count = "/db/query?level=none&q=SELECT+max(a)+FROM+t";
    replica
        .wait_for(count, |response| response.body.contains("[[3]]"))
        .await;
    wait_for_memory_usage(&replica, "results", |used| used == 0).await;
    assert_same_content(&[leader, replica]).await;
}

#[tokio::test]
async fn small_nodes_return_many_small_rows() {
    let (leader, _leader_dir) = start_with_limit(64, &["-node-id", "small"]).await;
    let (replica, _replica_dir) = join_with_limit(&leader, 64).await;
    // At 40 bytes per decoded value, these rows would exceed the `results` share.
    let insert = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 40000) \
                  INSERT INTO t SELECT x FROM c RETURNING a, 1, 2, 3, 4, 5, 6, 7, 8, 9";
    let response = replica.post("/db/execute", &json!([insert]).to_string()).await.json();
    assert_eq!(response["results"][0]["values"].as_array().map(Vec::len), Some(40_000));
}

#[tokio::test]
async fn dump_with_a_statement_that_exceeds_the_memory_limit_is_discarded() {
    let (server, _temp_dir) = start_with_limit(64, &[]).await;
    // SQLite needs no memory for the comment, so only the loader's own buffers can exceed the limit.
    let dump = format!(
        "INSERT INTO t VALUES(1); /* {} */ INSERT INTO t VALUES(2);",
        "a".repeat(12 * MB)
    );
    let response = server.post("/db/load", &dump).await.body;
    assert!(response.contains("the limit for a write"), "{response}");
    let count = server.get("/db/query?q=SELECT+count(*)+FROM+t").await.json();
    assert_eq!(count["results"][0]["values"], json!([[0]]));
}

#[tokio::test]
async fn file_with_a_row_that_exceeds_the_memory_limit_is_rejected() {
    let (large, _large_dir) = start_with_limit(1024, &[]).await;
    execute_ok(&large, "CREATE INDEX by_prefix ON t(substr(a, 1, 1))").await;
    execute_ok(&large, &format!("INSERT INTO t VALUES(zeroblob({}))", 36 * MB)).await;
    let (small, _small_dir) = start_with_limit(64, &[]).await;
    let (_, response) = small.post_bytes("/boot", large.download("/db/backup").await).await;
    assert!(response.contains("checking the file needs more memory"), "{response}");
    execute_ok(&small, "INSERT INTO t VALUES(1)").await;
}

#[tokio::test]
async fn stalled_loads_and_backups_are_limited() {
    let (server, _temp_dir) = start_with_limit(64, &[]).await;
    // The database must be larger than the socket buffers, so that a backup stalls.
    for _ in 0..8 {
        execute_ok(&server, &format!("INSERT INTO t VALUES(zeroblob({}))", 3 * MB)).await;
    }
    let request_backup = || send_raw(&server, &Request::get("/db/backup").encode());
    let mut backups: Vec<TcpStream> = (0..6).map(|_| request_backup()).collect();
    let mut statuses: Vec<u16> = backups.iter_mut().map(read_status).collect();
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 200, 200, 200, 503, 503]);
    drop(backups);
    wait_for_memory_usage(&server, "results", |used| used == 0).await;

    let load = Request::post("/db/load", "SELECT 1;").encode();
    let loads: Vec<TcpStream> = (0..11).map(|_| send_raw(&server, &load[..load.len() - 1])).collect();
    wait_for_memory_usage(&server, "requests", |used| used >= 11 * MB / 2).await;
    assert_eq!(read_status(&mut send_raw(&server, &load)), 503);
    drop(loads);
    wait_for_memory_usage(&server, "requests", |used| used == 0).await;
}

#[tokio::test]
async fn only_dedicated_threads_have_a_lower_priority() {
    let (server, _temp_dir) = start_with_limit(1024, &[]).await;
    let execute = |sql| json!({"type": "execute", "stmt": {"sql": sql}});
    let long_query = "SELECT hex(zeroblob(100000))";
    run_pipeline(&server, [long_query, "BEGIN", long_query].map(execute).to_vec()).await;
    let read_thread = |entry: std::io::Result<std::fs::DirEntry>| {
        let stat = std::fs::read_to_string(entry.ok()?.path().join("stat")).ok()?;
        let (name, fields) = stat.split_once('(')?.1.rsplit_once(')')?;
        Some((name.to_owned(), fields.split_whitespace().nth(16)?.parse::<i32>().ok()?))
    };
    let tasks = std::fs::read_dir(format!("/proc/{}/task", server.process_id())).unwrap();
    let threads: Vec<(String, i32)> = tasks.filter_map(read_thread).collect();
    let (_, normal_niceness) = threads[0];
    let mut workers = threads.iter().filter(|(name, _)| name.starts_with("tokio")).peekable();
    assert!(workers.peek().is_some(), "{threads:?}");
    assert!(workers.all(|(_, niceness)| *niceness == normal_niceness), "{threads:?}");
}

/// Loads `count` tables, each with three indexes and 30 rows.
async fn load_application_tables(server: &TestServer, count: usize) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let connection = rusqlite::Connection::open(file.path()).unwrap();
    connection.execute_batch("PRAGMA page_size=1024; BEGIN").unwrap();
    for number in 0..count {
        let sql = format!(
            "CREATE TABLE t{number}(id INTEGER PRIMARY KEY, uid TEXT NOT NULL UNIQUE, owner INTEGER REFERENCES t0,
                name TEXT, state TEXT DEFAULT 'new', amount REAL, body TEXT, created TEXT, updated TEXT);
            CREATE INDEX t{number}_owner ON t{number}(owner);
            CREATE INDEX t{number}_state ON t{number}(state, created);
            WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 30)
            INSERT INTO t{number}(uid, owner, created) SELECT printf('%032x', n), n, datetime(n, 'unixepoch') FROM c"
        );
        connection.execute_batch(&sql).unwrap();
    }
    connection.execute_batch("COMMIT").unwrap();
    let bytes = std::fs::read(file.path()).unwrap();
    let (status, response) = server.post_bytes("/db/load", bytes.into()).await;
    assert_eq!(status, 200, "{response}");
}

#[tokio::test]
async fn reads_wait_for_a_connection_if_the_schema_is_large() {
    let (server, _temp_dir) = start_with_limit(128, &[]).await;
    load_application_tables(&server, 1000).await;
    let numbers = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 20000)";
    let query = json!([format!("{numbers} SELECT count(*), (SELECT count(*) FROM t0) FROM c")]).to_string();
    let run_client = async || {
        for _ in 0..4 {
            let response = server.post_text("/db/query", &query).await;
            assert!(response.contains("[[20000,30]]"), "{response}");
        }
    };
    join_all((0..16).map(|_| run_client())).await;
}

#[tokio::test]
async fn reads_of_users_with_different_tables_wait_for_a_connection_too() {
    let names = ["t1", "t2", "t3", "t4"];
    let mut users = vec![json!({"username": "*", "perms": ["status", "ready", "execute", "load"]})];
    for name in names {
        let hash = auth::users::hash_token(name);
        users.push(json!({"username": name, "token_hash": hash, "perms": ["query"], "tables": ["t0", name]}));
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, json!(users).to_string()).unwrap();
    let (server, _temp_dir) = start_with_limit(128, &["-auth", file.path().to_str().unwrap()]).await;
    load_application_tables(&server, 1000).await;
    let query = json!(["SELECT count(*) FROM t0, t0 a, t0 b"]).to_string();
    let run_client = async |name: &str| {
        let header = ("Authorization", &*format!("Bearer {name}"));
        for _ in 0..8 {
            let response = server.send(Method::POST, "/db/query", &[header], &query).await;
            assert!(response.body.contains("[[27000]]"), "{}", response.body);
        }
    };
    join_all(names.repeat(4).into_iter().map(run_client)).await;
}

/// Opens as many transactions as a node with 256 MB allows, and then rolls them back. Returns the first rejection.
async fn open_all_transactions(server: &TestServer) -> Result<(), String> {
    // On a slow machine, one more transaction would not be rejected, but would evict the first as idle.
    const OPEN_MAX: usize = 75;
    let mut batons = Vec::new();
    let mut outcome = Ok(());
    while outcome.is_ok() && batons.len() < OPEN_MAX {
        let response = run_pipeline(server, ["BEGIN", "SELECT count(*) FROM t1"].map(make_execute).to_vec()).await;
        batons.push(response["baton"].clone());
        if response.to_string().contains("\"error\"") {
            outcome = Err(format!("transaction {}: {response}", batons.len()));
        }
    }
    for baton in &batons {
        let close = json!({"baton": baton, "requests": [{"type": "close"}]});
        assert_eq!(server.post("/v2/pipeline", &close.to_string()).await.status, 200);
    }
    outcome
}

#[tokio::test]
async fn statistics_leave_room_for_the_transactions_of_an_application() {
    let (server, _temp_dir) = start_with_limit(256, &[]).await;
    load_application_tables(&server, 160).await;
    execute_ok(&server, "ANALYZE").await;
    open_all_transactions(&server).await.unwrap();
}

#[tokio::test]
async fn transaction_that_a_large_schema_prevents_is_rejected_with_a_remedy() {
    let (server, _temp_dir) = start_with_limit(256, &[]).await;
    load_application_tables(&server, 250).await;
    execute_ok(&server, "ANALYZE").await;
    let error = open_all_transactions(&server).await.unwrap_err();
    assert!(error.contains("large schema"), "{error}");
    assert!(error.contains("DELETE FROM sqlite_stat4"), "{error}");

    execute_ok(&server, "DELETE FROM sqlite_stat4").await;
    open_all_transactions(&server).await.unwrap();
}
