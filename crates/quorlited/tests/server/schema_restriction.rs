//! Tests that a user with `no_schema_changes` can write rows, but cannot change the schema in any way.

use std::path::PathBuf;

use auth::users::hash_token;
use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::cluster::TestCluster;
use crate::support::server::assert_same_content;

const REJECTION: &str = "cannot change the schema";

const SETUP: [&str; 8] = [
    "CREATE TABLE pet(nick)",
    "CREATE INDEX by_nick ON pet(nick)",
    "CREATE VIRTUAL TABLE search USING fts5(body)",
    "CREATE VIRTUAL TABLE old_search USING fts3(body)",
    // The leader may have cached these statements when the restricted user sends them.
    "DROP TABLE IF EXISTS extra",
    "CREATE TABLE extra(a)",
    "PRAGMA user_version=3",
    "ANALYZE",
];

const ALLOWED: [&str; 9] = [
    "INSERT INTO pet VALUES('plain')",
    "CREATE TABLE IF NOT EXISTS pet(nick)",
    "DROP TABLE IF EXISTS absent",
    "PRAGMA user_version=3",
    "PRAGMA recursive_triggers=ON; DELETE FROM pet WHERE 0",
    "CREATE TEMP TABLE work(a); INSERT INTO pet SELECT a FROM work; DROP TABLE work",
    "REINDEX",
    "INSERT INTO search(search) VALUES('optimize')",
    "INSERT INTO search(search, rank) VALUES('automerge', 8)",
];

const CHANGES: [&str; 11] = [
    "DROP TABLE IF EXISTS extra",
    "CREATE TABLE IF NOT EXISTS other(a)",
    "ALTER TABLE pet ADD COLUMN age",
    "ALTER TABLE pet ALTER COLUMN nick TO nick DEFAULT 7",
    "CREATE TRIGGER spy AFTER INSERT ON pet BEGIN SELECT 1; END",
    "PRAGMA user_version=4",
    "PRAGMA application_id=4",
    "DELETE FROM pet; /* injected */ DROP TABLE search",
    "ANALYZE",
    "DELETE FROM sqlite_stat1",
    // FTS3 creates a table for this setting.
    "INSERT INTO old_search(old_search) VALUES('automerge=2')",
];

/// A cluster with the users `admin` and `app`, whose tokens are their names.
struct Fixture {
    cluster: TestCluster,
    users_path: PathBuf,
    _dir: TempDir,
}

fn format_users(restricted: &str) -> String {
    let make_user = |name: &str| {
        json!({
            "username": name,
            "token_hash": hash_token(name),
            "perms": ["query", "execute"],
            "no_schema_changes": name == restricted,
        })
    };
    let public = json!({"username": "*", "perms": ["ready", "status", "join"]});
    json!([public, make_user("admin"), make_user("app")]).to_string()
}

impl Fixture {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let users_path = dir.path().join("users.json");
        std::fs::write(&users_path, format_users("app")).unwrap();
        let flags = [
            "-auth",
            users_path.to_str().unwrap(),
            "-write-queue-batch-size=3",
            "-write-queue-timeout=1h",
        ];
        let cluster = TestCluster::form_with(&flags).await;
        assert_succeeded(&send(&cluster.nodes[0], "admin", "/db/execute", json!(SETUP)).await);
        Self {
            cluster,
            users_path,
            _dir: dir,
        }
    }

    fn follower(&self) -> &TestServer {
        &self.cluster.nodes[1]
    }

    async fn query(&self, sql: &str) -> Value {
        let mut response = send(self.follower(), "admin", "/db/query?level=linearizable", json!([sql])).await;
        assert_succeeded(&response);
        response["results"][0]["values"].take()
    }
}

async fn send(node: &TestServer, user: &str, target: &str, body: Value) -> Value {
    let authorization = format!("Bearer {user}");
    let headers = [("authorization", authorization.as_str())];
    let response = node.send(Method::POST, target, &headers, &body.to_string()).await;
    serde_json::from_str(&response.body).unwrap_or_else(|_| json!({"error": response.body}))
}

fn assert_succeeded(response: &Value) {
    assert!(!response.to_string().contains("\"error\""), "{response}");
}

/// A libSQL stream that sends each SQL string in its own request.
struct Stream<'n> {
    node: &'n TestServer,
    user: &'static str,
    baton: Value,
}

impl<'n> Stream<'n> {
    fn open(node: &'n TestServer, user: &'static str) -> Self {
        let baton = Value::Null;
        Self { node, user, baton }
    }

    /// Returns the error, or null.
    async fn run(&mut self, sql: &str) -> Value {
        let body = json!({"baton": self.baton, "requests": [{"type": "sequence", "sql": sql}]});
        let mut response = send(self.node, self.user, "/v2/pipeline", body).await;
        assert!(response["results"].is_array(), "{response}");
        self.baton = response["baton"].take();
        response["results"][0]["error"].take()
    }

    async fn run_successfully(&mut self, sql: &str) {
        assert_eq!(self.run(sql).await, Value::Null, "{sql}");
    }

    async fn assert_rejected(&mut self, sql: &str) {
        let error = self.run(sql).await;
        assert!(
            error["code"] == "SQLITE_AUTH" && error.to_string().contains(REJECTION),
            "{sql}: {error}"
        );
    }
}

#[tokio::test]
async fn requests_and_dry_runs_cannot_change_the_schema() {
    let fixture = Fixture::start().await;
    let version = fixture.query("PRAGMA schema_version").await;
    for node in &fixture.cluster.nodes[..2] {
        for target in ["/db/execute", "/db/request?transaction", "/db/execute?dry_run"] {
            for sql in ALLOWED {
                assert_succeeded(&send(node, "app", target, json!([sql])).await);
            }
            for sql in CHANGES {
                let response = send(node, "app", target, json!(["INSERT INTO pet VALUES('lost')", sql])).await;
                assert_eq!(response["code"], "write_discarded", "{target} {sql}: {response}");
                assert!(response.to_string().contains(REJECTION), "{target} {sql}: {response}");
            }
            let response = send(node, "app", target, json!(["VACUUM"])).await;
            assert!(response.to_string().contains(REJECTION), "{target}: {response}");
        }
        for sql in ["DROP TABLE extra", "BEGIN; DROP TABLE extra; COMMIT", "VACUUM"] {
            Stream::open(node, "app").assert_rejected(sql).await;
        }
    }
    assert_eq!(fixture.query("PRAGMA schema_version").await, version);
    assert_eq!(
        fixture.query("SELECT nick, count(*) FROM pet GROUP BY 1").await,
        json!([["plain", 4]])
    );
    assert_same_content(&fixture.cluster.nodes).await;
}

#[tokio::test]
async fn other_queued_requests_survive() {
    let fixture = Fixture::start().await;
    for (target, sql) in [
        ("/db/execute?queue", "INSERT INTO extra VALUES(1)"),
        ("/db/execute?queue", "DROP TABLE extra"),
        ("/db/execute?queue&wait", "INSERT INTO extra VALUES(2)"),
    ] {
        send(fixture.follower(), "app", target, json!([sql])).await;
    }
    assert_eq!(fixture.query("SELECT a FROM extra").await, json!([[1], [2]]));
}

#[tokio::test]
async fn transaction_is_rolled_back_at_its_schema_change() {
    let fixture = Fixture::start().await;
    for begin in ["BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT"] {
        let mut stream = Stream::open(fixture.follower(), "app");
        for sql in CHANGES {
            stream.run_successfully(begin).await;
            stream.run_successfully("INSERT INTO pet VALUES('lost')").await;
            stream.assert_rejected(sql).await;
            assert_ne!(stream.run("COMMIT").await, Value::Null, "{sql}");
        }
        for sql in [begin].into_iter().chain(ALLOWED).chain(["COMMIT"]) {
            stream.run_successfully(sql).await;
        }
    }
    assert_eq!(
        fixture.query("SELECT nick, count(*) FROM pet GROUP BY 1").await,
        json!([["plain", 3]])
    );
}

#[tokio::test]
async fn leader_checks_a_transaction_again_at_commit() {
    let fixture = Fixture::start().await;
    for node in &fixture.cluster.nodes[..2] {
        assert_succeeded(&send(node, "admin", "/db/execute", json!(["CREATE TABLE gone(a)"])).await);
        let mut stream = Stream::open(node, "app");
        stream.run_successfully("BEGIN CONCURRENT").await;
        stream.run_successfully("INSERT INTO pet VALUES('lost')").await;
        // The statement has no effect in the fork, but would have one when the leader replays it.
        stream.run_successfully("CREATE TABLE IF NOT EXISTS gone(a)").await;
        assert_succeeded(&send(node, "admin", "/db/execute", json!(["DROP TABLE gone"])).await);
        stream.assert_rejected("COMMIT").await;
    }
    assert_eq!(fixture.query("SELECT count(*) FROM pet").await, json!([[0]]));
}

#[tokio::test]
async fn new_restriction_applies_to_an_open_transaction() {
    let fixture = Fixture::start().await;
    let leader = &fixture.cluster.nodes[0];
    let mut stream = Stream::open(leader, "admin");
    stream.run_successfully("BEGIN CONCURRENT").await;
    stream.run_successfully("DROP TABLE extra").await;
    std::fs::write(&fixture.users_path, format_users("admin")).unwrap();
    leader.wait_for_log("reloaded users file").await;
    assert_ne!(stream.run("COMMIT").await, Value::Null);
    assert_eq!(fixture.query("SELECT count(*) FROM extra").await, json!([[0]]));
}
