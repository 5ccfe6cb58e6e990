//! Users (`-auth`): real processes that let some in.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Method;
use tempfile::TempDir;

use crate::server::{Addresses, Answer, Server, folder, run};

/// The users of these tests. Everybody may ask how a node is, and nodes join as `ada`, `replica` or `copy`.
const USERS: &str = r#"[
    {"username":"ada","password":"s3cret","perms":["all"]},
    {"username":"robo","password":"hunter3","perms":["query","execute"]},
    {"username":"reader","password":"r","perms":["query"]},
    {"username":"replica","password":"x","perms":["join-read-replica"]},
    {"username":"copy","password":"y","perms":["join-read-only"]},
    {"username":"*","perms":["status","ready"]}]"#;

const CREATE: &str = r#"["CREATE TABLE IF NOT EXISTS t (a)"]"#;

/// Nodes whose users are known, by a file each.
struct World {
    held: TempDir,
    folders: Vec<TempDir>,
}

impl World {
    fn new() -> Self {
        Self {
            held: tempfile::tempdir().unwrap(),
            folders: Vec::new(),
        }
    }

    fn file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.held.path().join(name);
        std::fs::write(&path, text).unwrap();
        path
    }

    fn launch(&mut self, name: &str, users: &str, words: &[&str]) -> Server {
        let file = self.file(name, users);
        let (held, dir) = folder();
        self.folders.push(held);
        let own = ["-node-id", name, "-auth", file.to_str().unwrap()];
        Server::launch(&dir, &Addresses::free(), &[&own, words].concat())
    }

    async fn start(&mut self, name: &str, users: &str, words: &[&str]) -> Server {
        let server = self.launch(name, users, words);
        server.until_ready().await;
        server
    }
}

async fn post(server: &Server, user: &str, target: &str, body: &str) -> Answer {
    let shown = format!("Basic {}", STANDARD.encode(user));
    server
        .send(Method::POST, target, &[("authorization", &shown)], body)
        .await
}

#[tokio::test]
async fn joining_needs_a_user_who_may() {
    let mut world = World::new();
    let leader = world.start("n1", USERS, &[]).await;
    let join = ["-join", leader.raft.as_str(), "-join-attempts", "1"];
    for (name, words) in [
        ("anonymous", &[][..]),
        ("unknown", &["-join-as", "eve"]),
        ("voter", &["-join-as", "replica"]),
        ("reader", &["-join-as", "reader", "-raft-non-voter"]),
    ] {
        let mut refused = world.launch(name, USERS, &[&join, words].concat());
        assert_eq!(refused.exit().await.code(), Some(1), "{name}");
        assert!(refused.log().contains("-join-as"), "{}", refused.log());
    }
    let _replica = world
        .start(
            "r1",
            USERS,
            &[&join[..], &["-join-as", "replica", "-raft-non-voter"]].concat(),
        )
        .await;
    let _copy = world
        .start(
            "r2",
            USERS,
            &[&join[..], &["-join-as", "copy", "-raft-non-voter"]].concat(),
        )
        .await;
    let leaves = ["-join-as", "ada", "-raft-cluster-remove-shutdown"];
    let voter = world.start("n2", USERS, &[&join[..], &leaves].concat()).await;
    let count = |answer: &Answer| answer.json().as_object().map_or(0, serde_json::Map::len);
    leader.until("/nodes?nonvoters", |answer| count(answer) == 4).await;
    voter.stop().await;
    leader.until("/nodes?nonvoters", |answer| count(answer) == 3).await;
}

#[tokio::test]
async fn nodes_form_a_cluster_as_a_user_who_may() {
    let mut world = World::new();
    let file = world.file("users", USERS);
    let addresses = [Addresses::free(), Addresses::free()];
    let join = addresses
        .iter()
        .map(|addresses| addresses.raft.as_str())
        .collect::<Vec<_>>()
        .join(",");
    let nodes = addresses.each_ref().map(|addresses| {
        let (held, dir) = folder();
        world.folders.push(held);
        let auth = ["-auth", file.to_str().unwrap(), "-join-as", "ada"];
        Server::launch(
            &dir,
            addresses,
            &[&auth[..], &["-bootstrap-expect", "2", "-join", &join]].concat(),
        )
    });
    for node in &nodes {
        node.until_ready().await;
    }
}

#[tokio::test]
async fn the_leader_decides_about_a_forwarded_request() {
    let mut world = World::new();
    let leader = world.start("n1", USERS, &[]).await;
    // Its own file lets `reader` do everything, and does not know `robo`.
    let others = USERS
        .replace(r#""perms":["query"]"#, r#""perms":["all"]"#)
        .replace("robo", "nobody");
    let join = ["-join", leader.raft.as_str(), "-join-as", "ada"];
    let follower = world.start("n2", &others, &join).await;

    assert_eq!(
        post(&leader, "robo:hunter3", "/db/execute", CREATE).await.body,
        r#"{"results":[{}]}"#
    );
    assert_eq!(
        post(&follower, "ada:s3cret", "/db/execute", CREATE).await.body,
        r#"{"results":[{}]}"#
    );
    for (method, target, body, text) in [
        (Method::POST, "/db/execute", CREATE, "remote Execute not authorized\n"),
        (Method::POST, "/db/request", CREATE, "remote Request not authorized\n"),
        (
            Method::POST,
            "/db/load",
            "CREATE TABLE u (a);",
            "remote load not authorized\n",
        ),
        (
            Method::DELETE,
            "/remove",
            r#"{"id":"n2"}"#,
            "remote remove node not authorized\n",
        ),
        (Method::POST, "/leader", "", "remote stepdown not authorized\n"),
        (Method::POST, "/quorlite/verify", "", "remote verify not authorized\n"),
    ] {
        let shown = format!("Basic {}", STANDARD.encode("reader:r"));
        let refused = follower.send(method, target, &[("authorization", &shown)], body).await;
        assert_eq!((refused.status, refused.body.as_str()), (401, text), "{target}");
    }
    let read = post(&follower, "reader:r", "/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert!(read.body.ends_with("[[0]]}]}"), "{}", read.body);
    let unknown = post(&follower, "robo:hunter3", "/db/execute", CREATE).await;
    assert_eq!((unknown.status, unknown.body.as_str()), (401, ""));

    // What was queued is its client's until it is written.
    let insert = r#"["INSERT INTO t VALUES(1)"]"#;
    let (queued, refused) = tokio::join!(
        post(&follower, "ada:s3cret", "/db/execute?queue&wait", insert),
        post(&follower, "reader:r", "/db/execute?queue&wait", insert),
    );
    assert!(queued.header("x-quorlite-index").is_some(), "{}", queued.body);
    assert!(
        refused.body.contains("remote Execute not authorized"),
        "{}",
        refused.body
    );
    let read = post(&follower, "reader:r", "/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert!(read.body.ends_with("[[1]]}]}"), "{}", read.body);
}

#[tokio::test]
async fn only_nodes_that_know_the_secret_get_in() {
    let mut world = World::new();
    let secret = world.file("secret-file", "correct horse battery staple\n");
    let other = world.file("other-file", "correct horse battery stapler\n");
    let short = world.file("short-file", "horse");
    let guarded = ["-cluster-secret-file", secret.to_str().unwrap()];
    let leader = world.start("n1", USERS, &guarded).await;
    let join = ["-join", leader.raft.as_str(), "-join-as", "ada", "-join-attempts", "1"];
    for (name, words, text) in [
        ("open", &[][..], "only one of the two nodes has a -cluster-secret-file"),
        (
            "other",
            &["-cluster-secret-file", other.to_str().unwrap()],
            "does not know the secret",
        ),
        (
            "short",
            &["-cluster-secret-file", short.to_str().unwrap()],
            "at least 16 characters",
        ),
    ] {
        let mut refused = world.launch(name, USERS, &[&join, words].concat());
        assert_eq!(refused.exit().await.code(), Some(1), "{name}");
        let log = refused.log();
        assert!(log.contains(text), "{name}: {log}");
    }
    let follower = world.start("n2", USERS, &[&join[..], &guarded].concat()).await;
    assert_eq!(
        post(&follower, "ada:s3cret", "/db/execute", CREATE).await.body,
        r#"{"results":[{}]}"#
    );
}

#[test]
fn a_file_that_cannot_be_used_ends_the_start() {
    let world = World::new();
    let file = world.file("users", r#"[{"username":"ada","password":"s3cret","perms":"all"}]"#);
    let mistyped = world.file("mistyped", r#"[{"username":"ada","passwrd":"s3cret","perms":["all"]}]"#);
    for (path, text) in [
        ("/nowhere/users", "read the users of /nowhere/users: No such file"),
        (file.to_str().unwrap(), "is no list of users"),
        (
            mistyped.to_str().unwrap(),
            "has the member \"passwrd\": write \"password\"",
        ),
    ] {
        let (exit, _, err) = run(&[
            "-auth",
            path,
            "-http-addr",
            "localhost:1",
            "-raft-addr",
            "localhost:2",
            "/nowhere",
        ]);
        assert_eq!(exit, Some(1));
        assert!(err.contains(text) && !err.contains("s3cret"), "{err}");
    }
}

#[tokio::test]
async fn a_reader_neither_writes_by_a_transaction_nor_keeps_writers_from_theirs() {
    let mut world = World::new();
    let server = world.start("n1", USERS, &["-txn-max-open", "2"]).await;
    let begin = async |user, mode| post(&server, user, "/db/transaction", &format!(r#"{{"mode":"{mode}"}}"#)).await;
    let reading = begin("reader:r", "read").await.json();
    assert_eq!(begin("reader:r", "read").await.status, 503);
    let writing = begin("robo:hunter3", "write").await.json();
    let reader = format!("Basic {}", STANDARD.encode("reader:r"));
    let as_reader = async |target, token: &str, body| {
        let headers = [("authorization", reader.as_str()), ("x-quorlite-transaction", token)];
        server.send(Method::POST, target, &headers, body).await.status
    };
    let leaked = writing["transaction"].as_str().unwrap();
    assert_eq!(as_reader("/db/query", leaked, r#"["SELECT 1"]"#).await, 401);
    assert_eq!(as_reader("/db/transaction/commit", leaked, "").await, 401);
    let last_index = async || server.get("/status?key=store.raft.last_log_index").await.body;
    let before = last_index().await;
    let mut invented = reading["transaction"].as_str().unwrap().to_owned();
    invented.replace_range(16..32, "0123456789abcdef");
    assert_eq!(as_reader("/db/transaction/rollback", &invented, "").await, 200);
    assert_eq!(last_index().await, before);
    let metrics = server.get("/metrics").await.body;
    assert!(metrics.contains("quorlite_transactions_open 2"), "{metrics}");
}

#[tokio::test]
async fn users_come_and_go_without_a_restart() {
    let mut world = World::new();
    let server = world.start("n1", USERS, &[]).await;
    let status = server.get("/status?key=http.auth").await;
    assert_eq!(status.body, "\"enabled\"");
    assert_eq!(status.header("www-authenticate"), Some("Basic realm=\"rqlite\""));
    assert_eq!(
        status.header("access-control-allow-headers"),
        Some("Content-Type, Authorization")
    );
    assert_eq!(status.header("access-control-allow-credentials"), Some("true"));

    let hash = quorlited("password", "n3w one\n");
    let made = quorlited("token", "");
    let word = |name: &str| {
        let mut lines = made.lines().filter_map(|line| line.split_once(' '));
        lines.find(|(found, _)| *found == name).unwrap().1.trim().to_owned()
    };
    let text = format!(
        r#"[{{"username":"eve","password_hash":"{hash}","perms":["all"]}},
            {{"username":"cron","token_hash":"{}","expires":"2999-12-31","perms":["execute"]}},
            {{"username":"*","perms":["ready"]}}]"#,
        word("token_hash")
    );
    world.file("n1", &text);
    server.until("/status", |answer| answer.status == 401).await;
    assert_eq!(post(&server, "ada:s3cret", "/db/execute", CREATE).await.status, 401);
    assert_eq!(post(&server, "eve:n3w one", "/db/execute", CREATE).await.status, 200);
    let bearer = format!("Bearer {}", word("token"));
    let bearer = &[("authorization", bearer.as_str())];
    assert_eq!(
        server.send(Method::POST, "/db/execute", bearer, CREATE).await.status,
        200
    );
    assert_eq!(
        server
            .send(Method::POST, "/db/query", bearer, r#"["SELECT 1"]"#)
            .await
            .status,
        401
    );
    // A file with an error changes nothing, and an alarm says so.
    let refused = "quorlite_users_file_refused";
    let shown = format!("Basic {}", STANDARD.encode("eve:n3w one"));
    let shown = &[("authorization", shown.as_str())];
    world.file("n1", &text.replace("expires", "expiry"));
    let told = "write \"expires\"";
    server.until("/readyz", |_| server.log().contains(told)).await;
    let metrics = server.send(Method::GET, "/metrics", shown, "").await;
    assert!(metrics.body.contains(&format!("{refused} 1")), "{}", metrics.body);
    assert_eq!(post(&server, "eve:n3w one", "/db/execute", CREATE).await.status, 200);
    let log = server.log();
    assert!(!log.contains("s3cret") && !log.contains(&hash), "{log}");
}

#[tokio::test]
async fn a_user_queries_his_tables_and_what_is_done_is_noted() {
    let mut world = World::new();
    let users = r#"[{"username":"ada","password":"s3cret","perms":["all"]},
        {"username":"reports","password":"r","perms":["query"],"tables":["pet"]},
        {"username":"*","perms":["ready"]}]"#;
    let log = world.held.path().join("audit");
    let leader = world.start("n1", users, &["-audit-log", log.to_str().unwrap()]).await;
    let join = ["-join", leader.raft.as_str(), "-join-as", "ada"];
    let follower = world.start("n2", users, &join).await;
    let schema = r#"["CREATE TABLE pet (a)","CREATE TABLE secret (a)","INSERT INTO pet VALUES(7)"]"#;
    assert_eq!(post(&leader, "ada:s3cret", "/db/execute", schema).await.status, 200);
    for node in [&leader, &follower] {
        for level in ["weak", "linearizable"] {
            let target = format!("/db/query?level={level}");
            // Somebody else has asked the same before.
            for user in ["ada:s3cret", "reports:r"] {
                let read = post(node, user, &target, r#"["SELECT a FROM pet"]"#).await;
                assert!(read.body.ends_with("[[7]]}]}"), "{}", read.body);
            }
            assert_eq!(
                post(node, "ada:s3cret", &target, r#"["SELECT a FROM secret"]"#)
                    .await
                    .status,
                200
            );
            let refused = post(node, "reports:r", &target, r#"["SELECT a FROM secret"]"#).await;
            let expected = r#"{"results":[{"error":"not authorized to read table secret"}]}"#;
            assert_eq!(refused.body, expected);
        }
    }
    let shown = format!("Basic {}", STANDARD.encode("ada:s3cret"));
    let shown = &[("authorization", shown.as_str())];
    assert_eq!(
        leader
            .send(Method::DELETE, "/remove", shown, r#"{"id":"n2"}"#)
            .await
            .status,
        200
    );
    assert_eq!(post(&leader, "ada:wrong", "/db/execute", schema).await.status, 401);
    let noted = std::fs::read_to_string(&log).unwrap();
    for (user, action, outcome) in [
        ("ada", format!("join node n2 at {}", follower.raft), "done"),
        ("ada", "remove node n2".to_owned(), "done"),
        ("ada", "log in".to_owned(), "refused"),
    ] {
        let is_noted = noted.lines().any(|line| {
            let line: serde_json::Value = serde_json::from_str(line).unwrap();
            line["user"] == user && line["action"] == action.as_str() && line["outcome"] == outcome
        });
        assert!(is_noted, "{action}: {noted}");
    }
    assert!(!noted.contains("s3cret") && !noted.contains("wrong"), "{noted}");
}

/// Runs a subcommand that prints one text.
pub fn quorlited(word: &str, input: &str) -> String {
    let mut child = Command::new(env!("CARGO_BIN_EXE_quorlited"))
        .arg(word)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success());
    String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
}
