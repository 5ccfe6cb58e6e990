//! Hostile SQL and connections against nodes with 1 GiB of memory, one and three: they answer, go on, and start again after `kill -9`.

use std::fs;
use std::io::Write as _;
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
