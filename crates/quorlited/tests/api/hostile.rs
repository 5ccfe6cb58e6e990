//! Hostile SQL and connections against nodes with 1 GiB of memory, one and three: they answer, go on, and start again after `kill -9`.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};

use hyper::Method;
use serde_json::json;

use crate::access::ask;
use crate::cluster::assert_same_content;
use crate::server::{Addresses, Server, folder};
use crate::strangers::assert_only_joins;

/// The memory of the smallest node that takes every write.
const MEMORY_BYTES: &str = "1073741824";

/// A control group that bounds the memory of a node; removed when dropped, after the node has ended.
struct MemoryGroup {
    path: PathBuf,
    limit: &'static str,
}

impl MemoryGroup {
    /// Makes one, in either version of control groups; `None` where this machine lets nobody.
    fn new(name: &str) -> Option<Self> {
        let roots = [
            ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            ("/sys/fs/cgroup", "memory.max"),
        ];
        roots.into_iter().find_map(|(root, limit)| {
            let path = Path::new(root).join(format!("quorlite-test-{}-{name}", std::process::id()));
            fs::create_dir(&path).ok()?;
            let group = Self { path, limit };
            fs::write(group.path.join(limit), MEMORY_BYTES).ok()?;
            Some(group)
        })
    }

    /// Returns the shell commands that enter it.
    fn enter(&self) -> String {
        format!(
            "test -e {0}/{1}; echo $$ > {0}/cgroup.procs",
            self.path.display(),
            self.limit
        )
    }
}

impl Drop for MemoryGroup {
    fn drop(&mut self) {
        // Its node may be ending still: an empty group is left then.
        let _ = fs::remove_dir(&self.path);
    }
}

/// Views each of which reads the one before it through eighty subqueries.
fn views() -> Vec<String> {
    let (open, close) = ("SELECT max(a) a FROM (".repeat(80), ")".repeat(80));
    let view = |number| format!("CREATE VIEW z{number} AS {open}SELECT a FROM z{}{close}", number - 1);
    (1..=60).map(view).collect()
}

async fn execute(node: &Server, sql: &str) -> String {
    let body = serde_json::to_string(&[sql]).unwrap();
    node.say("/db/execute?timeout=30s", &body).await
}

async fn query(node: &Server, sql: &str) -> String {
    let body = serde_json::to_string(&[sql]).unwrap();
    node.say("/db/query?level=none", &body).await
}

/// Sends small requests whose results or texts take more memory than the node has.
async fn attack_memory(node: &Server) {
    let begun = node.post("/db/transaction", r#"{"mode":"read"}"#).await.json();
    let within = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    let reads = json!(vec!["SELECT zeroblob(30000000)"; 100]).to_string();
    let steps = vec![json!({"stmt": {"sql_id": 1}}); 1000];
    let copies = json!({"requests": [
        {"type": "store_sql", "sql_id": 1, "sql": format!("SELECT 1 -- {}", "x".repeat(2_000_000))},
        {"type": "batch", "batch": {"steps": steps}},
        {"type": "close"},
    ]});
    // A follower renders the rows that the leader sends, a few at a time: these would take 10 GB.
    let rows = "WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 50000)";
    let named = json!([format!("{rows} SELECT NULL AS {} FROM c", "n".repeat(200_000))]).to_string();
    let mut client = TcpStream::connect(&node.http).unwrap();
    let head = "POST /db/query?associative&level=weak HTTP/1.1\r\nHost: localhost\r\nContent-Length";
    write!(client, "{head}: {}\r\n\r\n{named}", named.len()).unwrap();
    client.read_exact(&mut vec![0; 1_000_000]).unwrap();
    drop(client);
    for answer in [
        node.send(Method::POST, "/db/query", &within, &reads).await,
        node.post("/v2/pipeline", &copies.to_string()).await,
    ] {
        assert!(
            answer.body.contains("more memory than this node has left"),
            "{:.500}",
            answer.body
        );
    }
}

/// Sends what other web sites and strangers can. Returns the connections that say nothing, or never end their request.
async fn attack_ports(node: &Server) -> Vec<TcpStream> {
    let image = format!("Host: {}\r\nSec-Fetch-Site: cross-site", node.http);
    for headers in [&image, "Host: other.example\r\nAccept-Language: en"] {
        let refused = ask(node, "/db/query?q=SELECT+1", headers);
        assert!(refused.starts_with("HTTP/1.1 403"), "{refused}");
    }
    assert_only_joins(node).await;
    let mut held = Vec::new();
    for _ in 0..50 {
        let mut endless = TcpStream::connect(&node.http).unwrap();
        endless.write_all(b"GET /readyz HTTP/1.1\r\nHost: ").unwrap();
        held.extend([endless, TcpStream::connect(&node.raft).unwrap()]);
    }
    held
}

/// Sends what once ended nodes, and checks that others can write after each.
async fn attack(nodes: &[Server], has_limit: bool) {
    let first = &nodes[0];
    for sql in [
        "CREATE TABLE kept(a)",
        "CREATE TABLE zz(a)",
        "CREATE TABLE long(x)",
        "CREATE VIEW z0 AS SELECT a FROM kept",
        "INSERT INTO long VALUES(hex(zeroblob(30000000)))",
    ] {
        let answer = execute(first, sql).await;
        assert!(!answer.contains("error"), "{sql}: {answer}");
    }
    let lengths: Vec<String> = (0..40)
        .map(|number| format!("length(group_concat(x,'{number}'))"))
        .collect();
    let mut writes = views();
    writes.push("INSERT INTO zz SELECT a FROM z60".to_owned());
    writes.push(format!("INSERT INTO zz SELECT {} FROM long", lengths.join("+")));
    let mut refused = 0;
    for sql in writes {
        let answer = execute(first, &sql).await;
        refused += usize::from(answer.contains("nests too deeply") || answer.contains("long values"));
    }
    // A view, and the sum of lengths. What reads the view finds none.
    assert_eq!(refused, 2);
    for node in nodes {
        let pointer = node.post(
            "/db/query?level=none",
            r#"[["SELECT hex(fts3_tokenizer(?))", "simple"]]"#,
        );
        let pointer = pointer.await.body;
        assert!(pointer.contains("not authorized to use function"), "{pointer}");
        let replies = query(node, "SELECT * FROM sqlite_quorlite_replies").await;
        assert!(replies.contains("not authorized to read table"), "{replies}");
        let like = "SELECT replace(hex(zeroblob(24999)),'00','a') LIKE replace(hex(zeroblob(24999)),'00','%a') AS y";
        let like = query(node, like).await;
        assert!(like.contains("[[1]]"), "{like}");
        if has_limit {
            let long = query(node, "SELECT hex(zeroblob(499999999))").await;
            assert!(
                long.contains("more memory than this node has left"),
                "{}",
                &long[..long.len().min(500)]
            );
            attack_memory(node).await;
        }
        let _held = attack_ports(node).await;
        let written = execute(node, "INSERT INTO kept VALUES(1)").await;
        assert!(written.contains(r#""rows_affected":1"#), "{written}\n{}", node.log());
    }
}

/// Starts nodes, attacks them, ends them all at once, and starts them again.
async fn survive(count: usize) {
    let groups: Vec<MemoryGroup> = (1..=count)
        .filter_map(|number| MemoryGroup::new(&format!("{count}-{number}")))
        .collect();
    let folders: Vec<_> = (0..count).map(|_| folder()).collect();
    let mut nodes: Vec<Server> = Vec::new();
    for (number, (_, dir)) in folders.iter().enumerate() {
        let name = format!("n{}", number + 1);
        let mut words = vec!["-node-id", &name];
        let first = nodes.first().map(|first| first.raft.clone());
        if let Some(first) = &first {
            words.extend(["-join", first]);
        }
        let enter = groups.get(number).map_or_else(|| "true".to_owned(), MemoryGroup::enter);
        nodes.push(Server::start_after(&enter, &[], dir, &words).await);
    }
    attack(&nodes, groups.len() == count).await;

    for node in &nodes {
        node.signal("KILL");
    }
    let mut again = Vec::new();
    for (number, (mut node, (_, dir))) in nodes.into_iter().zip(&folders).enumerate() {
        node.exit().await;
        let addresses = Addresses {
            http: node.http.clone(),
            raft: node.raft.clone(),
        };
        again.push(Server::launch(
            dir,
            &addresses,
            &["-node-id", &format!("n{}", number + 1)],
        ));
    }
    for node in &again {
        node.until_ready().await;
    }
    let written = execute(&again[0], "INSERT INTO kept VALUES(1)").await;
    assert!(written.contains(r#""rows_affected":1"#), "{written}");
    let rows = again[0].say("/db/query", r#"["SELECT count(*) FROM kept"]"#).await;
    assert!(rows.contains(&format!("[[{}]]", count + 1)), "{rows}");
    assert_same_content(&again).await;
}

#[tokio::test]
async fn answers_that_are_much_longer_than_their_values_leave_a_node_alive() {
    let Some(group) = MemoryGroup::new("answers") else {
        return;
    };
    let (_held, dir) = folder();
    let node = Server::start_after(&group.enter(), &[], &dir, &[]).await;
    execute(&node, "CREATE TABLE b(x BLOB)").await;
    execute(
        &node,
        &format!("CREATE TABLE c(\"{}\" NOT NULL)", "c".repeat(1_000_000)),
    )
    .await;
    // Each of these bytes takes six in JSON.
    let escaped = "SELECT CAST(zeroblob(60000000) AS TEXT)";
    let returning = "INSERT INTO b VALUES(zeroblob(33000000)) RETURNING x";
    let mut names = vec!["INSERT INTO b VALUES(1)"];
    names.extend(["SELECT * FROM c"; 2000]);
    let pipeline = json!({"requests": [{"type": "execute", "stmt": {"sql": escaped}}]});
    let (no_memory, has_run) = ("more memory than this node has left", "the request has run");
    for (path, body, expected) in [
        ("/db/query", json!([escaped]), no_memory),
        ("/db/subscribe", json!([escaped]), no_memory),
        ("/v2/pipeline", pipeline, no_memory),
        ("/", json!({"statements": [escaped]}), no_memory),
        ("/db/execute?pretty&blob_array", json!([returning]), has_run),
        ("/db/request?atomic=false", json!(names), "more than a reply may hold"),
        (
            "/db/query",
            json!(["SELECT json_extract('1', printf('%.*c', 50000000, 'x'))"]),
            "xxx...\"",
        ),
        ("/db/execute", json!(vec![";"; 600_000]), "too many statements"),
        (
            "/",
            json!({"statements": vec![";"; 1_100_000]}),
            "more than 1000000 items",
        ),
    ] {
        let answer = node.post(path, &body.to_string()).await.body;
        assert!(answer.contains(expected), "{path}: {answer:.300}");
    }
    let rows = query(&node, "SELECT count(*) FROM b").await;
    assert!(rows.contains("[[2]]"), "{rows}");

    // Together these rows take more than the memory for reads, so each must wait until the client has taken the one before.
    execute(&node, "UPDATE b SET x=zeroblob(30000000)").await;
    let rows = query(&node, "SELECT p.x FROM b p, b, b").await;
    assert!(rows.len() > 8 * 40_000_000 && rows.ends_with("]]}]}"), "{}", rows.len());
    let mut idle = Vec::new();
    let refusal = loop {
        let mut client = TcpStream::connect(&node.http).unwrap();
        let request = "GET /db/query?q=SELECT+x+FROM+b+LIMIT+1 HTTP/1.1\r\nHost: localhost\r\n\r\n";
        client.write_all(request.as_bytes()).unwrap();
        let mut first = [0; 4096];
        let length = client.read(&mut first).unwrap();
        let first = String::from_utf8_lossy(&first[..length]).into_owned();
        if !first.contains("chunked") {
            break first;
        }
        idle.push(client);
    };
    assert!(refusal.contains(no_memory), "{refusal}");
}

#[tokio::test]
async fn a_large_schema_leaves_a_node_alive() {
    let group = MemoryGroup::new("schema");
    let (_held, dir) = folder();
    let enter = group.as_ref().map_or_else(|| "true".to_owned(), MemoryGroup::enter);
    let node = Server::start_after(&enter, &[], &dir, &[]).await;
    execute(&node, "CREATE TABLE t(a)").await;
    // Each connection holds 30 MB for such a view, and a transaction has two.
    let view = |name: &str| format!("CREATE VIEW {name} AS SELECT a IN (1{}) FROM t", ",a".repeat(450_000));
    assert!(!execute(&node, &view("first")).await.contains("error"));
    let refused = execute(&node, &view("second")).await;
    assert!(refused.contains("the schema is too large"), "{refused}");
    if group.is_some() {
        let mut open = Vec::new();
        let refused = loop {
            let begun = node.post("/db/transaction", r#"{"mode":"read"}"#).await.json();
            let token = begun["transaction"].as_str().unwrap();
            let within = [("x-quorlite-transaction", token)];
            let read = node
                .send(Method::POST, "/db/query", &within, r#"["SELECT a FROM t"]"#)
                .await;
            open.push(token.to_owned());
            if read.status != 200 {
                break read;
            }
            assert!(open.len() < 6, "their copies of the schema are not counted");
        };
        assert_eq!(refused.status, 503, "{}", refused.body);
        for token in &open {
            let within = [("x-quorlite-transaction", token.as_str())];
            node.send(Method::POST, "/db/transaction/rollback", &within, "").await;
        }
    }
    let written = execute(&node, "INSERT INTO t VALUES(7)").await;
    assert!(written.contains(r#""rows_affected":1"#), "{written}");
    let read = query(&node, "SELECT a FROM t").await;
    assert!(read.contains("[[7]]"), "{read}");
}

#[tokio::test]
async fn hostile_sql_leaves_a_node_alive() {
    survive(1).await;
}

#[tokio::test]
async fn hostile_sql_leaves_a_cluster_alive() {
    survive(3).await;
}
