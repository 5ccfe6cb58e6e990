//! Transactions over several requests, through any node of three.

use hyper::Method;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::cluster::Trio;
use crate::server::{Answer, Server, folder};

const BALANCES: &str = r#"["SELECT group_concat(balance) AS b FROM account"]"#;

async fn begin(node: &Server, mode: &str) -> String {
    let begun = node.post("/db/transaction", &format!(r#"{{"mode":"{mode}"}}"#)).await;
    assert_eq!(begun.status, 200, "{}", begun.body);
    begun.json()["transaction"].as_str().unwrap().to_owned()
}

async fn within(node: &Server, token: &str, target: &str, body: &str) -> Answer {
    node.send(Method::POST, target, &[("x-quorlite-transaction", token)], body)
        .await
}

async fn balances(node: &Server) -> String {
    let read = node.post("/db/query?level=linearizable", BALANCES).await;
    read.json()["results"][0]["values"][0][0].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_takes_each_request_of_a_transaction() {
    let trio = Trio::form().await;
    let [first, second, third] = &trio.nodes[..] else {
        panic!("three nodes")
    };
    let made = r#"["CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)", "INSERT INTO account VALUES(1,100),(2,0)"]"#;
    assert!(!first.say("/db/execute", made).await.contains("error"));
    for (mode, commit) in [
        ("write", "/db/transaction/commit"),
        ("deferred", "/db/transaction/commit"),
        ("concurrent", "/db/execute"),
    ] {
        let token = begin(second, mode).await;
        let before = balances(first).await;
        let read = within(
            third,
            &token,
            "/db/query",
            r#"["SELECT balance FROM account WHERE id = 1"]"#,
        )
        .await;
        let balance = read.json()["results"][0]["values"][0][0].as_i64().unwrap();
        let update = format!(r#"[["UPDATE account SET balance = ? WHERE id = 1", {}]]"#, balance - 10);
        let written = within(first, &token, "/db/execute", &update).await;
        assert_eq!(
            written.json()["results"][0]["rows_affected"],
            1,
            "{mode}: {}",
            written.body
        );
        assert_eq!(balances(third).await, before, "{mode}");
        let committed = within(third, &token, commit, r#"["COMMIT;"]"#).await;
        assert_eq!(committed.status, 200, "{mode}: {}", committed.body);
        // The client had no answer, and asks another node.
        let again = within(first, &token, commit, r#"["COMMIT;"]"#).await;
        assert_eq!(again.body, committed.body, "{mode}");
        assert_eq!(balances(second).await, format!("{},0", balance - 10), "{mode}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_ends_with_its_node_and_the_others_say_so() {
    let mut trio = Trio::form().await;
    assert!(
        !trio.nodes[0]
            .say("/db/execute", r#"["CREATE TABLE t(a)"]"#)
            .await
            .contains("error")
    );
    // The third node holds it, and a COMMIT has not come.
    let token = begin(&trio.nodes[2], "concurrent").await;
    let insert = r#"["INSERT INTO t VALUES(1)"]"#;
    let inserted = within(&trio.nodes[0], &token, "/db/execute", insert).await;
    assert!(inserted.body.contains("rows_affected"), "{}", inserted.body);
    drop(trio.nodes.pop());
    let lost = within(&trio.nodes[0], &token, "/db/execute", insert).await;
    assert!(lost.body.contains("error"), "{}", lost.body);
    for node in &trio.nodes {
        let commit = within(node, &token, "/db/transaction/commit", "").await;
        assert_eq!(
            (commit.status, commit.json()["code"].as_str()),
            (409, Some("transaction_aborted"))
        );
    }
    let rollback = within(&trio.nodes[1], &token, "/db/transaction/rollback", "").await;
    assert_eq!(rollback.status, 200, "{}", rollback.body);
    let count = trio.nodes[1].post("/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert_eq!(count.json()["results"][0]["values"][0][0], 0);
}

#[tokio::test]
async fn a_statement_ends_when_its_client_has_gone_however_short_it_was_before() {
    let (_held, dir) = folder();
    let node = Server::start(&dir, &[]).await;
    let token = begin(&node, "read").await;
    let endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) FROM c";
    let body = |is_short: u8| format!(r#"[["SELECT CASE WHEN ? THEN 1 ELSE ({endless}) END", {is_short}]]"#);
    for _ in 0..20 {
        assert_eq!(within(&node, &token, "/db/query", &body(1)).await.status, 200);
    }
    let long = body(0);
    let head = format!("POST /db/query?timeout=1h HTTP/1.1\r\nHost: localhost\r\nX-Quorlite-Transaction: {token}");
    let mut socket = TcpStream::connect(&node.http).await.unwrap();
    let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{long}", long.len());
    socket.write_all(request.as_bytes()).await.unwrap();
    // Other requests of the transaction are refused while it runs.
    while within(&node, &token, "/db/query?timeout=200ms", &body(1)).await.status == 200 {}
    drop(socket);
    let next = within(&node, &token, "/db/query?timeout=10s", &body(1)).await;
    assert_eq!(next.json()["code"], "transaction_aborted", "{}", next.body);
}
