//! Tests authentication and authorization (`-auth`) with real servers.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Method;
use launcher::{Addresses, TestResponse, TestServer};
use tempfile::TempDir;

use crate::support::cluster::QUICK_JOIN_FLAGS;
use crate::support::server::{run_quorlited, temp_data_dir};
use crate::support::streams::JsonLineStream;

/// The test users. Any client may read a node's status, and nodes join as `ada`, `replica` or `copy`.
const USERS_JSON: &str = r#"[
    {"username":"ada","password":"s3cret","perms":["all"]},
    {"username":"robo","password":"hunter3","perms":["query","execute"]},
    {"username":"reader","password":"r","perms":["query"]},
    {"username":"replica","password":"x","perms":["join-read-replica"]},
    {"username":"copy","password":"y","perms":["join-read-only"]},
    {"username":"*","perms":["status","ready"]}]"#;

const CREATE_TABLE: &str = r#"["CREATE TABLE IF NOT EXISTS t (a)"]"#;

/// Starts nodes that each have their own users file.
struct AuthFixture {
    temp_dir: TempDir,
    temp_dirs: Vec<TempDir>,
}

impl AuthFixture {
    fn new() -> Self {
        Self {
            temp_dir: tempfile::tempdir().unwrap(),
            temp_dirs: Vec::new(),
        }
    }

    fn write_file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.temp_dir.path().join(name);
        std::fs::write(&path, text).unwrap();
        path
    }

    fn spawn(&mut self, name: &str, users: &str, args: &[&str]) -> TestServer {
        let file = self.write_file(name, users);
        let (temp_dir, dir) = temp_data_dir();
        self.temp_dirs.push(temp_dir);
        let own = ["-node-id", name, "-auth", file.to_str().unwrap()];
        TestServer::spawn(&dir, &Addresses::free(), &[&own, args].concat())
    }

    async fn start(&mut self, name: &str, users: &str, args: &[&str]) -> TestServer {
        let server = self.spawn(name, users, args);
        server.wait_ready().await;
        server
    }
}

async fn post_as_user(server: &TestServer, user: &str, target: &str, body: &str) -> TestResponse {
    let authorization = format!("Basic {}", STANDARD.encode(user));
    server
        .send(Method::POST, target, &[("authorization", &authorization)], body)
        .await
}

#[tokio::test]
async fn duplicate_users_are_logged() {
    let [first, second] = ["a", "b"].map(|digit| digit.repeat(64));
    // `app` has a password and a token, and neither replaces the other. `copy` replaces the token of `reports`.
    let users = serde_json::json!([
        {"username": "*", "perms": ["status"]},
        {"username": "ada", "password": "s3cret", "perms": ["all"]},
        {"username": "app", "password": "hunter3", "perms": ["query"]},
        {"username": "app", "token_hash": first, "perms": ["query"]},
        {"username": "reports", "token_hash": second, "perms": ["query"]},
        {"username": "copy", "token_hash": second.to_uppercase(), "perms": ["query"]},
        {"username": "ada", "password": "s3cret", "perms": ["query"]},
        {"username": "*", "perms": ["ready"]},
    ]);
    let mut fixture = AuthFixture::new();
    let server = fixture.start("n1", &users.to_string(), &[]).await;
    server.wait_for_log("duplicate users").await;
    let log = server.log();
    let warning = log.lines().find(|line| line.contains("duplicate users"));
    assert!(warning.is_some_and(|line| line.contains(r#""*, ada, copy""#)), "{log}");
}

#[tokio::test]
async fn use_of_an_expired_token_is_logged_once() {
    let [expired, unknown] = [(); 2].map(|()| auth::users::generate_token().unwrap());
    let hash = auth::users::hash_token(&expired);
    let users = serde_json::json!([
        {"username": "*", "perms": ["ready"]},
        {"username": "billing", "token_hash": hash, "expires": "2020-02-29", "perms": ["query"]},
    ]);
    let mut fixture = AuthFixture::new();
    let server = fixture.start("n1", &users.to_string(), &[]).await;
    let mut bodies = Vec::new();
    for token in [&unknown, &expired, &expired] {
        let bearer = format!("Bearer {token}");
        let headers = [("authorization", bearer.as_str())];
        let response = server.send(Method::GET, "/db/query?q=SELECT+1", &headers, "").await;
        assert_eq!(response.status, 401);
        bodies.push(response.body);
    }
    assert_eq!(bodies[0], bodies[1]);
    server.wait_for_log("token has expired").await;
    let log = server.log();
    let warnings = Vec::from_iter(log.lines().filter(|line| line.contains("token has expired")));
    assert!(matches!(warnings[..], [only] if only.contains("billing")), "{log}");
    assert!(!log.contains(&expired) && !log.contains(&hash), "{log}");
}

#[tokio::test]
async fn joining_requires_permission() {
    let mut fixture = AuthFixture::new();
    let leader = fixture.start("n1", USERS_JSON, &[]).await;
    let join = ["-join", leader.raft.as_str()];
    for (name, args) in [
        ("anonymous", &[][..]),
        ("unknown", &["-join-as", "eve"]),
        ("voter", &["-join-as", "replica"]),
        ("reader", &["-join-as", "reader", "-raft-non-voter"]),
    ] {
        let mut rejected = fixture.spawn(name, USERS_JSON, &[&join[..], &QUICK_JOIN_FLAGS, args].concat());
        assert_eq!(rejected.wait_for_exit().await.code(), Some(1), "{name}");
        assert!(rejected.log().contains("-join-as"), "{}", rejected.log());
    }
    let _replica = fixture
        .start(
            "r1",
            USERS_JSON,
            &[&join[..], &["-join-as", "replica", "-raft-non-voter"]].concat(),
        )
        .await;
    let _copy = fixture
        .start(
            "r2",
            USERS_JSON,
            &[&join[..], &["-join-as", "copy", "-raft-non-voter"]].concat(),
        )
        .await;
    let leaves = ["-join-as", "ada", "-raft-cluster-remove-shutdown"];
    let voter = fixture.start("n2", USERS_JSON, &[&join[..], &leaves].concat()).await;
    let count = |response: &TestResponse| response.json().as_object().map_or(0, serde_json::Map::len);
    leader
        .wait_for("/nodes?nonvoters", |response| count(response) == 4)
        .await;
    voter.stop().await;
    leader
        .wait_for("/nodes?nonvoters", |response| count(response) == 3)
        .await;
}

#[tokio::test]
async fn failed_logins_on_the_raft_port_are_throttled_by_address() {
    let mut fixture = AuthFixture::new();
    let audit = fixture.temp_dir.path().join("audit");
    let leader = fixture
        .start("n1", USERS_JSON, &["-audit-log", audit.to_str().unwrap()])
        .await;
    let join = ["-join", leader.raft.as_str(), "-join-as", "ada"];
    let attempts = ["-join-attempts", "2", "-join-interval", "1ms"];
    let began = Instant::now();
    let mut guesser = fixture.spawn(
        "guesser",
        &USERS_JSON.replace("s3cret", "guess"),
        &[join, attempts].concat(),
    );
    assert_eq!(guesser.wait_for_exit().await.code(), Some(1));
    assert!(began.elapsed() >= Duration::from_secs(2));
    assert!(guesser.log().contains("unauthorized"), "{}", guesser.log());
    let audit = std::fs::read_to_string(audit).unwrap();
    assert!(audit.contains(r#""client":"127."#), "{audit}");
    fixture.start("n2", USERS_JSON, &join).await;
}

#[tokio::test]
async fn nodes_bootstrap_as_an_authorized_user() {
    let mut fixture = AuthFixture::new();
    let file = fixture.write_file("users", USERS_JSON);
    let addresses = [Addresses::free(), Addresses::free()];
    let join = addresses
        .iter()
        .map(|addresses| addresses.raft.as_str())
        .collect::<Vec<_>>()
        .join(",");
    let nodes = addresses.each_ref().map(|addresses| {
        let (temp_dir, dir) = temp_data_dir();
        fixture.temp_dirs.push(temp_dir);
        let auth = ["-auth", file.to_str().unwrap(), "-join-as", "ada"];
        TestServer::spawn(
            &dir,
            addresses,
            &[&auth[..], &["-bootstrap-expect", "2", "-join", &join]].concat(),
        )
    });
    for node in &nodes {
        node.wait_ready().await;
    }
}

#[tokio::test]
async fn leader_authorizes_forwarded_requests() {
    let mut fixture = AuthFixture::new();
    let leader = fixture.start("n1", USERS_JSON, &[]).await;
    // The follower's users file grants `reader` all permissions, and does not contain the user `robo`.
    let others = USERS_JSON
        .replace(r#""perms":["query"]"#, r#""perms":["all"]"#)
        .replace("robo", "nobody");
    let join = ["-join", leader.raft.as_str(), "-join-as", "ada"];
    let follower = fixture.start("n2", &others, &join).await;

    assert_eq!(
        post_as_user(&leader, "robo:hunter3", "/db/execute", CREATE_TABLE)
            .await
            .body,
        r#"{"results":[{}]}"#
    );
    assert_eq!(
        post_as_user(&follower, "ada:s3cret", "/db/execute", CREATE_TABLE)
            .await
            .body,
        r#"{"results":[{}]}"#
    );
    for (method, target, body, text) in [
        (
            Method::POST,
            "/db/execute",
            CREATE_TABLE,
            "remote Execute not authorized",
        ),
        (
            Method::POST,
            "/db/request",
            CREATE_TABLE,
            "remote Request not authorized",
        ),
        (
            Method::POST,
            "/db/load",
            "CREATE TABLE u (a);",
            "remote load not authorized",
        ),
        (Method::POST, "/quorlite/verify", "", "remote verify not authorized"),
    ] {
        let authorization = format!("Basic {}", STANDARD.encode("reader:r"));
        let rejected = follower
            .send(method, target, &[("authorization", &authorization)], body)
            .await;
        let expected = format!("{text}; the nodes' users files may differ\n");
        assert_eq!((rejected.status, rejected.body), (401, expected), "{target}");
    }
    for (method, target) in [
        (Method::DELETE, "/remove"),
        (Method::POST, "/demote"),
        (Method::POST, "/leader"),
    ] {
        let authorization = format!("Basic {}", STANDARD.encode("reader:r"));
        let rejected = follower
            .send(method, target, &[("authorization", &authorization)], r#"{"id":"n2"}"#)
            .await;
        assert_eq!(
            (rejected.status, rejected.body.as_str()),
            (401, r#"{"error":"unauthorized"}"#),
            "{target}"
        );
    }
    let read = post_as_user(&follower, "reader:r", "/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert!(read.body.ends_with("[[0]]}]}"), "{}", read.body);
    let unknown = post_as_user(&follower, "robo:hunter3", "/db/execute", CREATE_TABLE).await;
    assert_eq!((unknown.status, unknown.body.as_str()), (401, ""));

    // A queued write is authorized as the user who sent it, even though it is executed later.
    let insert = r#"["INSERT INTO t VALUES(1)"]"#;
    let (queued, rejected) = tokio::join!(
        post_as_user(&follower, "ada:s3cret", "/db/execute?queue&wait", insert),
        post_as_user(&follower, "reader:r", "/db/execute?queue&wait", insert),
    );
    assert!(queued.header("x-quorlite-index").is_some(), "{}", queued.body);
    assert!(
        rejected.body.contains("remote Execute not authorized"),
        "{}",
        rejected.body
    );
    let read = post_as_user(&follower, "reader:r", "/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert!(read.body.ends_with("[[1]]}]}"), "{}", read.body);
}

#[tokio::test]
async fn joining_requires_the_pre_shared_secret() {
    let mut fixture = AuthFixture::new();
    let secret = fixture.write_file("secret-file", "correct horse battery staple\n");
    let other = fixture.write_file("other-file", "correct horse battery stapler\n");
    let short = fixture.write_file("short-file", "horse");
    let secret_args = ["-cluster-secret-file", secret.to_str().unwrap()];
    let leader = fixture.start("n1", USERS_JSON, &secret_args).await;
    let join = ["-join", leader.raft.as_str(), "-join-as", "ada"];
    for (name, args, text) in [
        ("open", &[][..], "only one of the two nodes has a -cluster-secret-file"),
        (
            "other",
            &["-cluster-secret-file", other.to_str().unwrap()],
            "secret does not match",
        ),
        (
            "short",
            &["-cluster-secret-file", short.to_str().unwrap()],
            "at least 16 characters",
        ),
    ] {
        let mut rejected = fixture.spawn(name, USERS_JSON, &[&join[..], &QUICK_JOIN_FLAGS, args].concat());
        assert_eq!(rejected.wait_for_exit().await.code(), Some(1), "{name}");
        let log = rejected.log();
        assert!(log.contains(text), "{name}: {log}");
    }
    let follower = fixture
        .start("n2", USERS_JSON, &[&join[..], &secret_args].concat())
        .await;
    assert_eq!(
        post_as_user(&follower, "ada:s3cret", "/db/execute", CREATE_TABLE)
            .await
            .body,
        r#"{"results":[{}]}"#
    );
}

#[test]
fn invalid_users_file_fails_startup() {
    let fixture = AuthFixture::new();
    let file = fixture.write_file("users", r#"[{"username":"ada","password":"s3cret","perms":"all"}]"#);
    let mistyped = fixture.write_file("mistyped", r#"[{"username":"ada","passwrd":"s3cret","perms":["all"]}]"#);
    for (path, text) in [
        (
            "/nowhere/users",
            "could not read users file /nowhere/users: No such file",
        ),
        (file.to_str().unwrap(), "invalid users file"),
        (
            mistyped.to_str().unwrap(),
            "has unknown field \"passwrd\"; did you mean \"password\"?",
        ),
    ] {
        let (exit, _, err) = run_quorlited(&[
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
async fn read_only_user_cannot_use_or_starve_write_transactions() {
    let mut fixture = AuthFixture::new();
    let server = fixture.start("n1", USERS_JSON, &["-txn-open-max", "2"]).await;
    let begin =
        async |user, mode| post_as_user(&server, user, "/db/transaction", &format!(r#"{{"mode":"{mode}"}}"#)).await;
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
    // Forge a token for a transaction that does not exist. Change only some of the token's random digits, so that the
    // token still passes the check that binds it to the user.
    invented.replace_range(40..47, "0123456");
    assert_eq!(as_reader("/db/transaction/rollback", &invented, "").await, 200);
    assert_eq!(last_index().await, before);
    let metrics = server.get("/metrics").await.body;
    assert!(metrics.contains("quorlite_transactions_open 2"), "{metrics}");
}

#[tokio::test]
async fn users_file_is_reloaded_without_a_restart() {
    let mut fixture = AuthFixture::new();
    let server = fixture.start("n1", USERS_JSON, &[]).await;
    let status = server.get("/status?key=http.auth").await;
    assert_eq!(status.body, "\"enabled\"");
    assert_eq!(status.header("www-authenticate"), Some("Basic realm=\"rqlite\""));
    assert_eq!(
        status.header("access-control-allow-headers"),
        Some("Content-Type, Authorization")
    );
    assert_eq!(status.header("access-control-allow-credentials"), Some("true"));

    let hash = auth::users::hash_password("n3w one").unwrap();
    let token = auth::users::generate_token().unwrap();
    let text = format!(
        r#"[{{"username":"eve","password_hash":"{hash}","perms":["all"]}},
            {{"username":"cron","token_hash":"{}","expires":"2999-12-31","perms":["execute"]}},
            {{"username":"*","perms":["ready"]}}]"#,
        auth::users::hash_token(&token)
    );
    fixture.write_file("n1", &text);
    server.wait_for("/status", |response| response.status == 401).await;
    assert_eq!(
        post_as_user(&server, "ada:s3cret", "/db/execute", CREATE_TABLE)
            .await
            .status,
        401
    );
    assert_eq!(
        post_as_user(&server, "eve:n3w one", "/db/execute", CREATE_TABLE)
            .await
            .status,
        200
    );
    let bearer = format!("Bearer {token}");
    let bearer = &[("authorization", bearer.as_str())];
    assert_eq!(
        server
            .send(Method::POST, "/db/execute", bearer, CREATE_TABLE)
            .await
            .status,
        200
    );
    assert_eq!(
        server
            .send(Method::POST, "/db/query", bearer, r#"["SELECT 1"]"#)
            .await
            .status,
        401
    );
    // If the users file becomes invalid, the node keeps its previous users, and a metric reports the problem.
    let metric = "quorlite_users_file_invalid";
    let authorization = format!("Basic {}", STANDARD.encode("eve:n3w one"));
    let authorization = &[("authorization", authorization.as_str())];
    fixture.write_file("n1", &text.replace("expires", "expiry"));
    let hint = "did you mean \"expires\"";
    server.wait_for("/readyz", |_| server.log().contains(hint)).await;
    let metrics = server.send(Method::GET, "/metrics", authorization, "").await;
    assert!(metrics.body.contains(&format!("{metric} 1")), "{}", metrics.body);
    assert_eq!(
        post_as_user(&server, "eve:n3w one", "/db/execute", CREATE_TABLE)
            .await
            .status,
        200
    );
    let log = server.log();
    assert!(!log.contains("s3cret") && !log.contains(&hash), "{log}");
}

#[tokio::test]
async fn table_permissions_are_enforced_and_actions_are_audited() {
    let mut fixture = AuthFixture::new();
    let users = r#"[{"username":"ada","password":"s3cret","perms":["all"]},
        {"username":"reports","password":"r","perms":["query"],"tables":["pet"]},
        {"username":"*","perms":["ready"]}]"#;
    let log = fixture.temp_dir.path().join("audit");
    let leader = fixture.start("n1", users, &["-audit-log", log.to_str().unwrap()]).await;
    let join = ["-join", leader.raft.as_str(), "-join-as", "ada"];
    let follower = fixture.start("n2", users, &join).await;
    let schema = r#"["CREATE TABLE pet (a)","CREATE TABLE secret (a)","INSERT INTO pet VALUES(7)"]"#;
    assert_eq!(
        post_as_user(&leader, "ada:s3cret", "/db/execute", schema).await.status,
        200
    );
    for node in [&leader, &follower] {
        for level in ["weak", "linearizable"] {
            let target = format!("/db/query?level={level}");
            // Run the query as another user first, to check that caching does not bypass authorization.
            for user in ["ada:s3cret", "reports:r"] {
                let read = post_as_user(node, user, &target, r#"["SELECT a FROM pet"]"#).await;
                assert!(read.body.ends_with("[[7]]}]}"), "{}", read.body);
            }
            assert_eq!(
                post_as_user(node, "ada:s3cret", &target, r#"["SELECT a FROM secret"]"#)
                    .await
                    .status,
                200
            );
            let rejected = post_as_user(node, "reports:r", &target, r#"["SELECT a FROM secret"]"#).await;
            let expected = r#"{"results":[{"error":"not authorized to read table secret","error_v2":{"message":"not authorized to read table secret","sqlite":{"code":23,"extended_code":23}}}]}"#;
            assert_eq!(rejected.body, expected);
        }
    }
    let authorization = format!("Basic {}", STANDARD.encode("ada:s3cret"));
    let authorization = &[("authorization", authorization.as_str())];
    assert_eq!(
        leader
            .send(Method::DELETE, "/remove", authorization, r#"{"id":"n2"}"#)
            .await
            .status,
        200
    );
    assert_eq!(
        post_as_user(&leader, "ada:wrong", "/db/execute", schema).await.status,
        401
    );
    let audit = std::fs::read_to_string(&log).unwrap();
    for (user, action, outcome) in [
        ("ada", format!("join node n2 at {}", follower.raft), "done"),
        ("ada", "remove node n2".to_owned(), "done"),
        ("ada", "login".to_owned(), "denied"),
    ] {
        let is_recorded = audit.lines().any(|line| {
            let line: serde_json::Value = serde_json::from_str(line).unwrap();
            line["user"] == user && line["action"] == action.as_str() && line["outcome"] == outcome
        });
        assert!(is_recorded, "{action}: {audit}");
    }
    assert!(!audit.contains("s3cret") && !audit.contains("wrong"), "{audit}");
}

#[tokio::test]
async fn transaction_token_is_bound_to_its_user() {
    let mut fixture = AuthFixture::new();
    let server = fixture.start("n1", USERS_JSON, &[]).await;
    let begun = post_as_user(&server, "robo:hunter3", "/db/transaction", "{}")
        .await
        .json();
    let token = begun["transaction"].as_str().unwrap();
    for (user, target, status) in [
        ("ada:s3cret", "/db/execute", 401),
        ("ada:s3cret", "/db/transaction/commit", 401),
        ("ada:s3cret", "/db/transaction/rollback", 401),
        ("robo:hunter3", "/db/execute", 200),
        ("robo:hunter3", "/db/transaction/commit", 200),
        ("ada:s3cret", "/db/transaction/commit", 401),
    ] {
        let authorization = format!("Basic {}", STANDARD.encode(user));
        let headers = [
            ("authorization", authorization.as_str()),
            ("x-quorlite-transaction", token),
        ];
        let body = if target == "/db/execute" { CREATE_TABLE } else { "{}" };
        let response = server.send(Method::POST, target, &headers, body).await;
        assert_eq!(response.status, status, "{user} {target}: {}", response.body);
    }
}

#[tokio::test]
async fn ticket_opens_only_its_own_stream_on_any_node() {
    let mut fixture = AuthFixture::new();
    let verbose = ["-raft-log-level", "DEBUG"];
    let leader = fixture.start("n1", USERS_JSON, &verbose).await;
    let join = ["-join", leader.raft.as_str(), "-join-as", "ada"];
    let follower = fixture.start("n2", USERS_JSON, &[&join[..], &verbose].concat()).await;
    let issue = async |parameters: &str| {
        let issued = post_as_user(&leader, "reader:r", &format!("/db/ticket?{parameters}"), "").await;
        issued.json()["ticket"].as_str().unwrap().to_owned()
    };
    let for_query = issue("q=SELECT+1").await;
    let for_feed = issue("tables=t&values=false").await;
    let mut live = JsonLineStream::open(&follower, &format!("/db/subscribe?q=SELECT%201&ticket={for_query}")).await;
    assert_eq!(live.next().await["rows"], serde_json::json!([[1]]));
    JsonLineStream::open(
        &follower,
        &format!("/db/changes?tables=t&values=false&ticket={for_feed}"),
    )
    .await;
    for (method, target, ticket) in [
        (Method::GET, "/db/subscribe?q=SELECT+2&", &for_query),
        (Method::POST, "/db/subscribe?q=SELECT+1&", &for_query),
        (Method::GET, "/db/query?q=SELECT+1&", &for_query),
        (Method::POST, "/db/ticket?q=SELECT+1&", &for_query),
        (Method::GET, "/db/changes?", &for_query),
        (Method::GET, "/db/changes?values=false&", &for_feed),
        (Method::GET, "/db/changes?tables=t&", &for_feed),
    ] {
        let rejected = follower
            .send(method, &format!("{target}ticket={ticket}"), &[], "")
            .await;
        assert_eq!(
            (rejected.status, rejected.header("www-authenticate")),
            (401, None),
            "{target}"
        );
    }
    // Changing the password revokes the ticket, and ends the stream that the ticket has opened.
    fixture.write_file("n2", &USERS_JSON.replace(r#""password":"r""#, r#""password":"new""#));
    let ended = live.next().await;
    assert!(ended["error"].as_str().unwrap().contains("ticket"), "{ended}");
    assert!(!leader.log().contains(&for_query) && !follower.log().contains(&for_query));
}

#[tokio::test]
async fn ticket_needs_a_scope_and_reveals_no_other_table() {
    let mut fixture = AuthFixture::new();
    let server = fixture.start("n1", USERS_JSON, &[]).await;
    let issue = async |query, body| post_as_user(&server, "reader:r", &format!("/db/ticket?{query}"), body).await;
    for query in [
        "",
        "tables=",
        "tables=,+",
        "table=t",
        "q=+",
        "q=SELECT+1&tables=t",
        "tables=t&value=false",
        "tables=t&values=0",
        "tables=t&values=true&values=false",
    ] {
        assert_eq!(issue(query, "").await.status, 400, "{query}");
    }
    assert_eq!(issue("tables=t", "values=false").await.status, 400);
    let issued = issue("tables=t&ttl=1m&pretty", "").await.json();
    let target = format!("/db/changes?tables=t&ticket={}", issued["ticket"].as_str().unwrap());
    let mut feed = JsonLineStream::open(&server, &target).await;
    let writes =
        r#"["CREATE TABLE staff(salary)", "CREATE TABLE t(a REFERENCES staff)", "INSERT INTO t VALUES(NULL)"]"#;
    post_as_user(&server, "ada:s3cret", "/db/execute", writes).await;
    loop {
        let message = feed.next().await;
        assert!(!message.to_string().contains("staff"), "{message}");
        if message["events"][0]["table"] == "t" {
            break;
        }
    }
}
