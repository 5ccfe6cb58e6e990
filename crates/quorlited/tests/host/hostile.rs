//! Sends malicious SQL and connections to single nodes and clusters. A cgroup limits the memory of each node, so
//! these tests need root. The nodes must keep serving requests, and must be able to restart after `kill -9`.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};

use http_wire::{Request, Response};
use hyper::Method;
use launcher::{Addresses, TestServer};
use serde_json::json;

use crate::support::server::{assert_same_content, assert_unauthenticated_peer_can_only_join, send_get, temp_data_dir};

/// A cgroup that limits a node's memory. The cgroup is removed on drop, so drop it only after the node has exited.
struct MemoryCgroup {
    path: PathBuf,
    limit: &'static str,
}

impl MemoryCgroup {
    /// Creates a cgroup (v1 or v2) with a memory limit of `megabytes` MiB.
    fn new(name: &str, megabytes: u64) -> Self {
        let roots = [
            ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            ("/sys/fs/cgroup", "memory.max"),
        ];
        let group = roots.into_iter().find_map(|(root, limit)| {
            let path = Path::new(root).join(format!("quorlite-test-{}-{name}", std::process::id()));
            fs::create_dir(&path).ok()?;
            let group = Self { path, limit };
            fs::write(group.path.join(limit), (megabytes << 20).to_string()).ok()?;
            Some(group)
        });
        group.unwrap_or_else(|| panic!("could not create a memory cgroup; run this test as root"))
    }

    /// Returns shell commands that move the shell into this cgroup.
    fn shell_command_to_enter(&self) -> String {
        format!(
            "test -e {0}/{1}; echo $$ > {0}/cgroup.procs",
            self.path.display(),
            self.limit
        )
    }
}

impl Drop for MemoryCgroup {
    fn drop(&mut self) {
        // This fails if the node is still exiting, which leaves an empty cgroup behind.
        let _ = fs::remove_dir(&self.path);
    }
}

/// Returns `CREATE VIEW` statements for a chain of 60 views, each of which reads the previous view through 80 nested
/// subqueries.
fn deeply_nested_views() -> Vec<String> {
    let open = "SELECT max(a) a FROM (".repeat(80);
    let close = ")".repeat(80);
    let view = |number| format!("CREATE VIEW z{number} AS {open}SELECT a FROM z{}{close}", number - 1);
    (1..=60).map(view).collect()
}

async fn execute_sql(node: &TestServer, sql: &str) -> String {
    let body = serde_json::to_string(&[sql]).unwrap();
    node.post_text("/db/execute?timeout=30s", &body).await
}

async fn query_sql(node: &TestServer, sql: &str) -> String {
    let body = serde_json::to_string(&[sql]).unwrap();
    node.post_text("/db/query?level=none", &body).await
}

/// Sends small requests whose results or SQL text expand to more memory than the node has.
async fn attack_memory(node: &TestServer) {
    // A transaction that may write keeps its results in memory.
    let started = node.post("/db/transaction", r#"{"mode":"deferred"}"#).await.json();
    let within = [("x-quorlite-transaction", started["transaction"].as_str().unwrap())];
    let reads = json!(vec!["SELECT zeroblob(30000000)"; 100]).to_string();
    let steps = vec![json!({"stmt": {"sql_id": 1}}); 1000];
    let copies = json!({"requests": [
        {"type": "store_sql", "sql_id": 1, "sql": format!("SELECT 1 -- {}", "x".repeat(2_000_000))},
        {"type": "batch", "batch": {"steps": steps}},
        {"type": "close"},
    ]});
    // A follower renders the leader's rows as JSON a few at a time. Each row repeats the long column name, so rendering
    // all rows together would take 10 GB.
    let rows = "WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 50000)";
    let named = json!([format!("{rows} SELECT NULL AS {} FROM c", "n".repeat(200_000))]).to_string();
    let request = Request::post("/db/query?associative&level=weak", named);
    let mut client = request.start(&node.http).unwrap();
    client.read_exact(&mut vec![0; 1_000_000]).unwrap();
    drop(client);
    let response = node.send(Method::POST, "/db/query", &within, &reads).await.body;
    assert!(
        response.contains("more memory than this node has left"),
        "{response:.500}"
    );
    let response = node.post("/v2/pipeline", &copies.to_string()).await.body;
    assert!(response.contains("bytes of stored SQL"), "{response:.500}");
}

/// Sends the requests that a malicious web site or an unauthenticated peer could send, and asserts that they are
/// rejected. Then opens and returns connections that send nothing or never finish their request, so that the caller can
/// keep them open.
async fn attack_ports(node: &TestServer) -> Vec<TcpStream> {
    let image = [("Sec-Fetch-Site", "cross-site")];
    for headers in [&image[..], &[("Host", "other.example"), ("Accept-Language", "en")]] {
        let rejected = send_get(node, "/db/query?q=SELECT+1", headers);
        assert_eq!(rejected.status, 403, "{rejected}");
    }
    assert_unauthenticated_peer_can_only_join(node).await;
    let request = Request::get("/readyz").encode();
    let mut sockets = Vec::new();
    for _ in 0..50 {
        let mut endless = TcpStream::connect(&node.http).unwrap();
        endless.write_all(request.strip_suffix(b"\r\n\r\n").unwrap()).unwrap();
        sockets.extend([endless, TcpStream::connect(&node.raft).unwrap()]);
    }
    sockets
}

/// Sends requests that crashed nodes in earlier versions, and checks that writes still succeed afterward.
async fn run_all_attacks(nodes: &[TestServer]) {
    let first = &nodes[0];
    for sql in [
        "CREATE TABLE kept(a)",
        "CREATE TABLE zz(a)",
        "CREATE TABLE long(x)",
        "CREATE VIEW z0 AS SELECT a FROM kept",
        "INSERT INTO long VALUES(hex(zeroblob(30000000)))",
    ] {
        let response = execute_sql(first, sql).await;
        assert!(!response.contains("error"), "{sql}: {response}");
    }
    let mut writes = deeply_nested_views();
    writes.push("INSERT INTO zz SELECT a FROM z60".to_owned());
    let mut rejected = 0;
    for sql in writes {
        rejected += usize::from(execute_sql(first, &sql).await.contains("nested too deeply"));
    }
    // The statements that use the rejected view fail with a different error, because the view does not exist.
    assert_eq!(rejected, 1);
    let length = |number| format!("length(group_concat(x,'{number}'))");
    let lengths: Vec<String> = (0..40).map(length).collect();
    let response = execute_sql(first, &format!("INSERT INTO zz SELECT {} FROM long", lengths.join("+"))).await;
    assert!(response.contains("write_discarded"), "{response}");
    for node in nodes {
        let pointer = node.post(
            "/db/query?level=none",
            r#"[["SELECT hex(fts3_tokenizer(?))", "simple"]]"#,
        );
        let pointer = pointer.await.body;
        assert!(pointer.contains("not authorized to use function"), "{pointer}");
        let replies = query_sql(node, "SELECT * FROM sqlite_quorlite_replies").await;
        assert!(replies.contains("not authorized to read table"), "{replies}");
        let like = "SELECT replace(hex(zeroblob(24999)),'00','a') LIKE replace(hex(zeroblob(24999)),'00','%a') AS y";
        let like = query_sql(node, like).await;
        assert!(like.contains("[[1]]"), "{like}");
        let long = query_sql(node, "SELECT hex(zeroblob(499999999))").await;
        assert!(
            long.contains("more memory than this node has left"),
            "{}",
            &long[..long.len().min(500)]
        );
        attack_memory(node).await;
        let _sockets = attack_ports(node).await;
        let written = execute_sql(node, "INSERT INTO kept VALUES(1)").await;
        assert!(written.contains(r#""rows_affected":1"#), "{written}\n{}", node.log());
    }
}

/// Starts a cluster of `count` nodes, runs [`run_all_attacks`] against it, and then kills and restarts all nodes.
/// Asserts that the restarted cluster still has its data and accepts writes.
async fn assert_survives_attack(count: usize) {
    let groups: Vec<MemoryCgroup> = (1..=count)
        .map(|number| MemoryCgroup::new(&format!("{count}-{number}"), 1024))
        .collect();
    let temp_dirs: Vec<_> = (0..count).map(|_| temp_data_dir()).collect();
    let mut nodes: Vec<TestServer> = Vec::new();
    for (number, (_, dir)) in temp_dirs.iter().enumerate() {
        let name = format!("n{}", number + 1);
        let mut args = vec!["-node-id", &name];
        let first = nodes.first().map(|first| first.raft.clone());
        if let Some(first) = &first {
            args.extend(["-join", first]);
        }
        let enter = groups[number].shell_command_to_enter();
        nodes.push(TestServer::start_in_shell(&enter, &[], dir, &args).await);
    }
    run_all_attacks(&nodes).await;

    for node in &nodes {
        node.send_signal("KILL");
    }
    let mut again = Vec::new();
    for (number, (mut node, (_, dir))) in nodes.into_iter().zip(&temp_dirs).enumerate() {
        node.wait_for_exit().await;
        let addresses = Addresses {
            http: node.http.clone(),
            raft: node.raft.clone(),
        };
        again.push(TestServer::spawn(
            dir,
            &addresses,
            &["-node-id", &format!("n{}", number + 1)],
        ));
    }
    for node in &again {
        node.wait_ready().await;
    }
    let written = execute_sql(&again[0], "INSERT INTO kept VALUES(1)").await;
    assert!(written.contains(r#""rows_affected":1"#), "{written}");
    let rows = again[0]
        .post_text("/db/query", r#"["SELECT count(*) FROM kept"]"#)
        .await;
    assert!(rows.contains(&format!("[[{}]]", count + 1)), "{rows}");
    assert_same_content(&again).await;
}

#[tokio::test]
async fn node_survives_responses_much_larger_than_their_values() {
    let group = MemoryCgroup::new("responses", 256);
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start_in_shell(
        &group.shell_command_to_enter(),
        &[],
        &dir,
        &["-http-stall-timeout", "1h"],
    )
    .await;
    execute_sql(&node, "CREATE TABLE b(x BLOB)").await;
    execute_sql(
        &node,
        &format!("CREATE TABLE c(\"{}\" NOT NULL)", "c".repeat(1_000_000)),
    )
    .await;
    // Each zero byte expands to six bytes in JSON.
    let escaped = "SELECT CAST(zeroblob(15000000) AS TEXT)";
    let returning = "INSERT INTO b VALUES(zeroblob(8000000)) RETURNING x";
    let mut names = vec!["INSERT INTO b VALUES(1)"];
    names.extend(["SELECT * FROM c"; 500]);
    let pipeline = json!({"requests": [{"type": "execute", "stmt": {"sql": escaped}}]});
    let no_memory = "more memory than this node has left";
    let has_run = "the request was applied";
    for (path, body, expected) in [
        ("/db/subscribe?timeout=10m", json!([escaped]), no_memory),
        ("/v2/pipeline", pipeline, no_memory),
        ("/", json!({"statements": [escaped]}), no_memory),
        ("/db/execute?pretty&blob_array", json!([returning]), has_run),
        (
            "/db/request?atomic=false&db_timeout=10m",
            json!(names),
            "exceed the reply size limit",
        ),
        (
            "/db/query",
            json!(["SELECT json_extract('1', printf('%.*c', 12000000, 'x'))"]),
            "xxx...\"",
        ),
        ("/db/execute", json!(vec![";"; 150_000]), "is too large"),
        ("/", json!({"statements": vec![";"; 500_000]}), no_memory),
    ] {
        let response = node.post(path, &body.to_string()).await.body;
        assert!(response.contains(expected), "{path}: {response:.300}");
    }
    let rows = query_sql(&node, "SELECT count(*) FROM b").await;
    assert!(rows.contains("[[2]]"), "{rows}");

    // The eight rows of the following query together exceed the memory that the node reserves for results, so the
    // server must wait until the client has received one row before it produces the next.
    execute_sql(&node, "UPDATE b SET x=zeroblob(7500000)").await;
    let rows = query_sql(&node, "SELECT p.x FROM b p, b, b").await;
    assert!(rows.len() > 8 * 10_000_000 && rows.ends_with("]]}]}"), "{}", rows.len());

    // A read-only transaction writes its results to a temporary file, so they can exceed the memory of the node.
    let started = node.post("/db/transaction", r#"{"mode":"read"}"#).await.json();
    let within = [("x-quorlite-transaction", started["transaction"].as_str().unwrap())];
    let reads = json!(vec!["SELECT x FROM b"; 20]).to_string();
    let rows = node.send(Method::POST, "/db/query", &within, &reads).await.body;
    assert!(rows.len() > 40 * 10_000_000 && rows.ends_with("]]}]}"), "{rows:.300}");

    let mut idle = Vec::new();
    let rejection = loop {
        let request = Request::get("/db/query?q=SELECT+x+FROM+b+LIMIT+1");
        let mut client = request.start(&node.http).unwrap();
        let head = Response::read_head(&mut client).unwrap();
        if head.headers.get("Transfer-Encoding").is_none() {
            break std::io::read_to_string(head.body_reader(client).unwrap()).unwrap();
        }
        idle.push(client);
    };
    assert!(rejection.contains(no_memory), "{rejection}");
}

#[tokio::test]
async fn node_survives_a_large_schema() {
    let group = MemoryCgroup::new("schema", 1024);
    let (_temp_dir, dir) = temp_data_dir();
    let enter = group.shell_command_to_enter();
    let node = TestServer::start_in_shell(&enter, &[], &dir, &[]).await;
    execute_sql(&node, "CREATE TABLE t(a)").await;
    // Each SQLite connection needs 30 MB to parse one of these views, and a transaction uses two connections.
    let view = |name: &str| format!("CREATE VIEW {name} AS SELECT a IN (1{}) FROM t", ",a".repeat(450_000));
    // Creating such a view takes several seconds of CPU time in a debug build, and can take minutes on a busy machine.
    let target = "/db/execute?timeout=10m&db_timeout=10m";
    let created = node.post_text(target, &json!([view("first")]).to_string()).await;
    assert!(!created.contains("error"), "{created}");
    let rejected = node.post_text(target, &json!([view("second")]).to_string()).await;
    assert!(rejected.contains("schema is too large"), "{rejected}");
    let mut open = Vec::new();
    let rejected = loop {
        // A transaction that may write keeps its results in memory.
        let started = node.post("/db/transaction", r#"{"mode":"deferred"}"#).await.json();
        let token = started["transaction"].as_str().unwrap();
        let within = [("x-quorlite-transaction", token)];
        let read = node
            .send(Method::POST, "/db/query", &within, r#"["SELECT a FROM t"]"#)
            .await;
        open.push(token.to_owned());
        if read.status != 200 {
            break read;
        }
        assert!(open.len() < 6, "schema copies are not counted toward the memory limit");
    };
    assert_eq!(rejected.status, 503, "{}", rejected.body);
    for token in &open {
        let within = [("x-quorlite-transaction", token.as_str())];
        node.send(Method::POST, "/db/transaction/rollback", &within, "").await;
    }
    let written = execute_sql(&node, "INSERT INTO t VALUES(7)").await;
    assert!(written.contains(r#""rows_affected":1"#), "{written}");
    let read = query_sql(&node, "SELECT a FROM t").await;
    assert!(read.contains("[[7]]"), "{read}");
}

#[tokio::test]
async fn node_survives_hostile_sql() {
    assert_survives_attack(1).await;
}

#[tokio::test]
async fn cluster_survives_hostile_sql() {
    assert_survives_attack(3).await;
}

/// The leader has the machine's memory, with which a single node would keep all of these modified pages.
#[tokio::test]
async fn small_followers_survive_the_large_writes_of_a_large_leader() {
    let temp_dirs = [(); 3].map(|()| temp_data_dir());
    let groups = ["follower-1", "follower-2"].map(|name| MemoryCgroup::new(name, 128));
    let mut nodes = vec![TestServer::start(&temp_dirs[0].1, &[]).await];
    for (group, (_, dir)) in groups.iter().zip(&temp_dirs[1..]) {
        let join = ["-join", &nodes[0].raft.clone()];
        nodes.push(TestServer::start_in_shell(&group.shell_command_to_enter(), &[], dir, &join).await);
    }
    for sql in [
        "CREATE TABLE t(id INTEGER PRIMARY KEY, tag, body)",
        "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 50000) \
         SELECT i, randomblob(8), zeroblob(3000) FROM n",
        "CREATE INDEX by_tag ON t(tag)",
        "UPDATE t SET tag = randomblob(8)",
        "DELETE FROM t WHERE id % 2",
    ] {
        let target = "/db/execute?timeout=10m&db_timeout=10m";
        let response = nodes[0].post_text(target, &json!([sql]).to_string()).await;
        assert!(!response.contains("error"), "{sql}: {response}");
    }
    assert_same_content(&nodes).await;
    for follower in &nodes[1..] {
        let count = query_sql(follower, "SELECT count(*) FROM t").await;
        assert!(count.contains("[[25000]]"), "{count}");
        assert!(!follower.log().contains("severity=critical"), "{}", follower.log());
    }
    for node in nodes {
        node.stop().await;
    }
}
