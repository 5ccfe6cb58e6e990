//! Tests that one table-restricted user cannot crash or exhaust a node, or change its settings.

use hyper::Method;
use launcher::TestResponse;
use serde_json::json;
use service::read::CHUNK_BYTES;
use test_wait::Wait;

use super::{ENDLESS_QUERY, OpenRequest, Server};

/// Single function calls that take far longer than a test, and that nothing can interrupt.
const UNINTERRUPTIBLE_QUERIES: [&str; 2] = [
    "SELECT printf('%.*c', 9000000, 'a') LIKE '%' || printf('%.*c', 45000, 'a') || 'b'",
    "SELECT unhex(printf('%.*c', 2000000, '-'), printf('%.*c', 900000, '+') || '-')",
];

/// Sends `sql` as the user `thief`, and returns once it can no longer be canceled.
async fn start_uninterruptible(server: &Server, sql: &str) -> OpenRequest {
    // The first row fills a chunk of the response, and SQLite continues without checking for a cancellation.
    let sql = format!("SELECT printf('%.*c', {CHUNK_BYTES}, 'a') UNION ALL {sql}");
    let mut request = server.send("thief", "/db/query", &json!([sql])).await;
    request.read_until("values").await;
    request
}

/// Returns a query with `count` levels that each apply `operator` 990 times.
fn nest_subqueries(count: usize, operator: &str) -> String {
    let terms = operator.repeat(990);
    let wrap = |below, _| format!("SELECT a{terms} AS a FROM ({below})");
    (0..count).fold("SELECT v AS a FROM orders".to_owned(), wrap)
}

#[tokio::test]
async fn nested_statements_do_not_overflow_the_stack() {
    let server = Server::start(&[]).await;
    let nested = nest_subqueries(80, " AND 1.5");
    let read = server.post("thief", "/db/query", &json!([nested])).await;
    assert_eq!(read.json()["results"][0]["values"], json!([[1]]));
    assert_eq!(server.post("thief", "/db/sql", &json!([nested])).await.status, 200);
    server.execute(&format!("INSERT INTO orders {nested}")).await;

    server.execute("ALTER TABLE orders ADD g0 AS (v)").await;
    for number in 1..=40 {
        let terms = " AND 1.5".repeat(900);
        server
            .execute(&format!("ALTER TABLE orders ADD g{number} AS (g{}{terms})", number - 1))
            .await;
    }
    for (target, sql) in [
        ("/db/query", "SELECT g40 FROM orders"),
        ("/db/execute", "DELETE FROM orders WHERE g40"),
    ] {
        assert_eq!(server.post("thief", "/db/sql", &json!([sql])).await.status, 200);
        let response = server.post("app", target, &json!([sql])).await;
        assert!(response.body.contains("nested too deeply"), "{}", response.body);
    }
    assert_eq!(server.count_orders("thief").await, 2);
}

#[tokio::test]
async fn abandoned_reads_leave_connections_for_other_users() {
    for sql in UNINTERRUPTIBLE_QUERIES {
        let server = Server::start(&["-db-max-ro-conns", "2"]).await;
        server.enable_capture().await;
        let live_query = json!(["SELECT max(v) FROM orders"]);
        let mut of_thief = server.send("thief", "/db/subscribe", &live_query).await;
        of_thief.read_until("[[1]]").await;
        let mut of_device = server.send("device", "/db/subscribe", &live_query).await;
        of_device.read_until("[[1]]").await;

        let mut requests = vec![start_uninterruptible(&server, sql).await];
        for target in ["/db/query", "/db/sql", "/db/subscribe"] {
            requests.push(server.send("thief", target, &json!([sql])).await);
            server.wait_for_queries(requests.len()).await;
        }
        drop(requests);
        server.wait_for_queries(1).await;
        let waiting = server
            .post("thief", "/db/query?timeout=100ms", &json!(["SELECT 1"]))
            .await;
        assert_eq!(waiting.status, 503, "{}", waiting.body);
        assert_eq!(server.count_orders("device").await, 1);
        server.execute("INSERT INTO orders VALUES(77)").await;
        of_device.read_until("[[77]]").await;
    }
}

#[tokio::test]
async fn live_query_waits_for_its_users_connection() {
    let server = Server::start(&["-db-max-ro-conns", "4"]).await;
    server.enable_capture().await;
    let mut live = server
        .send("device", "/db/subscribe", &json!(["SELECT max(v) FROM orders"]))
        .await;
    live.read_until("[[1]]").await;
    let read = server.send("device", "/db/query", &json!([ENDLESS_QUERY])).await;
    server.wait_for_queries(1).await;
    server.execute("INSERT INTO orders VALUES(77)").await;
    server.wait_for_queries(2).await;
    drop(read);
    live.read_until("[[77]]").await;
}

/// Returns a query that takes minutes to compile, because SQLite compares each constant with all earlier constants.
fn list_many_constants() -> String {
    let terms: Vec<String> = (0..300_000).map(|number| format!("v+{number}")).collect();
    format!("SELECT v IN ({}) FROM orders", terms.join(","))
}

#[tokio::test]
async fn timeout_applies_while_a_request_is_classified() {
    let server = Server::start(&[]).await;
    let statements = json!([list_many_constants()]);
    let timed = server.post("app", "/db/request?db_timeout=100ms", &statements).await;
    assert_eq!(timed.json()["error"], "query timeout");
    assert_eq!(timed.json()["results"][0]["error"], "query timeout");
}

#[tokio::test]
async fn logging_a_long_write_has_the_limits_of_a_read() {
    let server = Server::start(&["-db-read-age-max", "1s"]).await;
    let statements = json!([format!("INSERT INTO orders {}", list_many_constants())]);
    let _request = server.send("app", "/db/execute", &statements).await;
    server.node.wait_for_log("(statement that could not be prepared)").await;
}

#[tokio::test]
async fn inspections_are_listed_timed_and_canceled() {
    let server = Server::start(&[]).await;
    let slow = nest_subqueries(19, "=1");
    let statements = json!(vec![&slow; 100]);
    let timed = server.post("thief", "/db/sql?db_timeout=100ms", &statements).await;
    assert!(timed.body.contains("query timeout"), "{:.200}", timed.body);

    let columns = vec!["a"; 30].join(",");
    let describe = json!({"requests": [{"type": "describe", "sql": format!("SELECT {columns} FROM ({slow})")}]});
    for (target, body) in [("/db/sql", &statements), ("/v2/pipeline", &describe)] {
        let mut request = server.send("app", target, body).await;
        let id = &server.wait_for_queries(1).await[0]["id"];
        server
            .node
            .send(Method::DELETE, &format!("/quorlite/queries?id={id}"), &[], "")
            .await;
        request.read_until("canceled by an operator").await;
    }
}

#[tokio::test]
async fn string_functions_take_linear_time_in_reads_and_writes() {
    let server = Server::start(&[]).await;
    let (value, other) = ("printf('%.*c', 2000000, 'a')", "printf('%.*c', 900000, 'a') || 'b'");
    let characters = "printf('%.*c', 900000, 'b') || 'a'";
    let sql = format!(
        "SELECT instr({value}, {other}) + length(replace({value}, {other}, '')) + length(trim({value}, {characters})
             || ltrim({value}, {characters}) || rtrim({value}, {characters}))"
    );
    let read = server.post("thief", "/db/query", &json!([sql])).await;
    assert_eq!(read.json()["results"][0]["values"], json!([[2_000_000]]));
    server.execute(&format!("INSERT INTO orders {sql}")).await;
}

#[tokio::test]
async fn stalled_uploads_leave_memory_for_other_users() {
    let server = Server::start(&["-memory-limit", "256MB"]).await;
    let padding = " ".repeat(200_000);
    let mut uploads = Vec::new();
    for _ in 0..70 {
        let mut upload = server.send_head("thief", "/db/query", padding.len() + 1).await;
        upload.write(&padding).await;
        uploads.push(upload);
    }
    let large = json!([format!("SELECT 1{padding}")]);
    let wait = Wait::start();
    while server.post("thief", "/db/query", &large).await.status != 503 {
        wait.pause("the rejection of a further request").await;
    }
    assert_eq!(server.post("device", "/db/query", &large).await.status, 200);
    server
        .execute(&format!("INSERT INTO orders VALUES('{}')", padding.repeat(10)))
        .await;
    drop(uploads);
    while server.post("thief", "/db/query", &large).await.status != 200 {
        wait.pause("the release of the memory").await;
    }
}

#[tokio::test]
async fn abandoned_read_still_counts_toward_the_memory_of_its_user() {
    let server = Server::start(&["-memory-limit", "256MB"]).await;
    let padding = " ".repeat(1_300_000);
    drop(start_uninterruptible(&server, &format!("{}{padding}", UNINTERRUPTIBLE_QUERIES[0])).await);
    let large = json!([format!("SELECT 1{padding}")]);
    assert_eq!(server.post("thief", "/db/query", &large).await.status, 503);
    assert_eq!(server.post("device", "/db/query", &large).await.status, 200);
}

#[tokio::test]
async fn restricted_user_does_not_turn_capture_on() {
    let server = Server::start(&[]).await;
    let ticket = server
        .post("thief", "/db/ticket?tables=orders", &json!({}))
        .await
        .json();
    let with_ticket = format!(
        "/db/changes?tables=orders&ticket={}",
        ticket["ticket"].as_str().unwrap()
    );
    let thief = [("authorization", "Bearer thief")];
    let names_setting = |response: TestResponse| response.status == 401 && response.body.contains("changes=on");
    assert!(names_setting(server.node.get(&with_ticket).await));
    assert!(names_setting(
        server.node.send(Method::GET, "/db/changes", &thief, "").await
    ));
    assert!(names_setting(
        server.post("thief", "/db/subscribe", &json!(["nonsense"])).await
    ));
    // The capture of another table is enough for a live query, but not for the feed.
    let other_table = json!({"changes_tables": ["other"]});
    assert_eq!(server.post("app", "/quorlite/settings", &other_table).await.status, 200);
    let rejected = server.node.get(&with_ticket).await;
    assert!(rejected.status == 401 && rejected.body.contains("changes=+orders"));
    let mut live = server
        .send("thief", "/db/subscribe", &json!(["SELECT v FROM orders"]))
        .await;
    live.read_until("[[1]]").await;
}
