//! Tests the membership, leadership and readiness endpoints on a single-node cluster.

use hyper::Method;

use crate::tests::TestServer;

const OK: u16 = 200;

#[tokio::test]
async fn nodes_endpoint_supports_both_response_formats() {
    let server = TestServer::start_leader().await;
    let node = r#"{"id":"here","api_addr":"http://here:4001","addr":"here:4002","version":"v"#;
    let legacy = server.get("/nodes").await;
    assert!(
        legacy.body.starts_with(&format!("{{\"here\":{node}")),
        "{}",
        legacy.body
    );
    let list = server.get("/nodes?ver=2&nonvoters").await;
    assert!(list.body.starts_with(&format!("{{\"nodes\":[{node}")), "{}", list.body);
    assert!(list.body.contains("\"applied_index\":"), "{}", list.body);
    let leader = server.get("/leader").await;
    assert!(
        leader.body.starts_with(node) && leader.body.contains("\"leader\":true"),
        "{}",
        leader.body
    );
}

#[tokio::test]
async fn step_down_validates_its_target() {
    let json = "application/json";
    let server = TestServer::start_leader().await;
    for (target, kind, body, status, text) in [
        ("/leader", "", "", OK, ""),
        ("/leader?wait", "", "", 500, r#"{"error":"cannot find peer"}"#),
        ("/leader?wait", json, "null", 500, r#"{"error":"cannot find peer"}"#),
        (
            "/leader",
            json,
            "{\"id\":\"nobody\"}",
            404,
            r#"{"error":"node not found in cluster"}"#,
        ),
        (
            "/leader?wait",
            json,
            "{\"id\":\"here\"}",
            500,
            r#"{"error":"cannot step down to the current Leader"}"#,
        ),
    ] {
        let response = server.send(Method::POST, target, &[("content-type", kind)], body).await;
        assert_eq!(
            (response.status, response.body.as_str()),
            (status, text),
            "{target} {body}"
        );
    }
    let response = server
        .send(Method::POST, "/leader", &[("content-type", json)], "{\"id\":")
        .await;
    assert_eq!(response.status, 400);
    assert!(response.body.starts_with("invalid JSON: "), "{}", response.body);
}

#[tokio::test]
async fn remove_validates_its_body() {
    let server = TestServer::start_leader().await;
    let mistyped = server.send(Method::DELETE, "/remove", &[], "{\"id\":\"ther\"}").await;
    let text = "no node has the id \"ther\", so nothing was removed; current members: here\n";
    assert_eq!((mistyped.status, mistyped.body.as_str()), (OK, text));
    for (body, status) in [
        ("", 400),
        ("{}", 400),
        ("[]", 400),
        ("{\"id\":1}", 400),
        ("{\"id\":\"a\",\"b\":\"c\"}", 400),
        ("{\"name\":\"a\"}", 400),
    ] {
        let response = server.send(Method::DELETE, "/remove", &[], body).await;
        assert_eq!((response.status, response.body.as_str()), (status, ""), "{body}");
    }
}

#[tokio::test]
async fn endpoints_report_a_missing_leader() {
    let server = TestServer::without_leader().await;
    for (method, target, body, status) in [
        (Method::DELETE, "/remove", "{\"id\":\"x\"}", 503),
        (Method::POST, "/promote", "{\"id\":\"x\"}", 503),
        (Method::POST, "/demote", "{\"id\":\"x\"}", 503),
        (Method::GET, "/leader", "", 503),
        (Method::POST, "/leader?wait", "", 503),
        (Method::POST, "/leader", "", 503),
    ] {
        let response = server.send(method, target, &[], body).await;
        let text = r#"{"error":"leader not found"}"#;
        assert_eq!((response.status, response.body.as_str()), (status, text), "{target}");
    }
    for (method, target, body, status) in [
        (Method::POST, "/quorlite/verify", "", 503),
        (Method::GET, "/db/backup", "", 503),
        (Method::GET, "/db/backup?redirect", "", 500),
        (Method::POST, "/db/load", "SELECT 1", 503),
        (Method::POST, "/db/load?redirect", "SELECT 1", 500),
    ] {
        let response = server.send(method, target, &[], body).await;
        let text = "leader not found\n";
        assert_eq!((response.status, response.body.as_str()), (status, text), "{target}");
    }
    assert_eq!(server.get("/readyz").await.body, "[+]node ok\n[+]leader does not exist");
    assert_eq!(server.get("/readyz?noleader").await.status, OK);
}

#[tokio::test]
async fn endpoints_report_that_the_store_is_not_open() {
    let server = TestServer::with_unopened_store();
    for (method, target, body, status, text) in [
        (Method::GET, "/readyz?noleader", "", OK, "[+]node ok"),
        (Method::GET, "/readyz", "", 503, "[+]node ok\n[+]leader does not exist"),
        (Method::GET, "/nodes", "", 503, "store nodes: store not open\n"),
        (Method::GET, "/leader", "", 503, r#"{"error":"leader not found"}"#),
        (Method::POST, "/leader", "", 503, r#"{"error":"store not open"}"#),
        (
            Method::DELETE,
            "/remove",
            "{\"id\":\"x\"}",
            503,
            r#"{"error":"store not open"}"#,
        ),
        (Method::GET, "/db/backup", "", 503, "store not open\n"),
        (Method::POST, "/db/load", "SELECT 1", 503, "store not open\n"),
        (Method::POST, "/snapshot", "", 503, "store not open\n"),
    ] {
        let response = server.send(method, target, &[], body).await;
        assert_eq!((response.status, response.body.as_str()), (status, text), "{target}");
    }
    let tree: serde_json::Value = serde_json::from_str(&server.get("/status").await.body).unwrap();
    let keys: Vec<&String> = tree.as_object().unwrap().keys().collect();
    assert_eq!(keys, ["build", "http", "memory", "node", "os", "runtime", "store"]);
    assert_eq!(tree["store"], serde_json::json!({"open": false}));
}

#[tokio::test]
async fn readyz_lists_each_check() {
    let server = TestServer::start_leader().await;
    let ready = server.get("/readyz?sync").await;
    assert_eq!(
        (ready.status, ready.body.as_str()),
        (OK, "[+]node ok\n[+]leader ok\n[+]store ok\n[+]sync ok\n[+]db ok")
    );
    assert_eq!(ready.header("content-type"), Some("text/plain; charset=utf-8"));
}

#[tokio::test]
async fn single_node_serves_operator_endpoints_but_rejects_resync() {
    let server = TestServer::start_leader().await;
    let json = |body: &str| serde_json::from_str::<serde_json::Value>(body).unwrap();
    let verified = server.post("/quorlite/verify", "").await;
    assert!(json(&verified.body)["index"].as_u64() > Some(0), "{}", verified.body);
    assert_eq!(verified.header("x-rqlite-served-by"), Some("here:4001"));
    let settings = |body: &str| json(body)["foreign_keys"].clone();
    assert_eq!(settings(&server.get("/quorlite/settings").await.body), false);
    let changed = server.post("/quorlite/settings", "{\"foreign_keys\":true}").await;
    assert_eq!(settings(&changed.body), true, "{}", changed.body);
    assert_eq!(settings(&server.get("/quorlite/settings").await.body), true);
    for unknown in ["{\"fk\":true}", "{}"] {
        assert_eq!(server.post("/quorlite/settings", unknown).await.status, 400);
    }
    let changed = server.post("/quorlite/settings", "{\"auto_backups\":false}").await;
    assert_eq!(json(&changed.body)["auto_backups"], false, "{}", changed.body);
    let now = json(&server.get("/quorlite/settings").await.body);
    assert_eq!(
        now,
        serde_json::json!({"foreign_keys": true, "auto_backups": false, "changes": false, "time_zone": "UTC", "writes": "on"})
    );
    let rejected = server.post("/quorlite/resync", "").await;
    assert_eq!(
        rejected.status, 409,
        "a single node has no peer to resync from: {}",
        rejected.body
    );
    assert_eq!(server.post("/snapshot?node=here", "").await.status, OK);
    for path in ["/snapshot", "/quorlite/resync"] {
        let misdirected = server.post(&format!("{path}?node=there"), "").await;
        assert_eq!(misdirected.status, 409);
        assert!(misdirected.body.contains("meant for node there"), "{path}");
    }
    let hash = server.get("/quorlite/hash").await;
    assert!(json(&hash.body)["hash"].is_string(), "{}", hash.body);
    let reaped = server.post("/reap", "").await;
    assert_eq!(reaped.body, "{\"snapshots_reaped\":0,\"wals_checkpointed\":0}\n");
}

#[tokio::test]
async fn status_includes_the_fields_that_rqlite_tools_read() {
    let server = TestServer::start_leader().await;
    let tree: serde_json::Value = serde_json::from_str(&server.get("/status?pretty").await.body).unwrap();
    let store = &tree["store"];
    assert_eq!(
        store["leader"],
        serde_json::json!({"node_id": "here", "addr": "here:4002"})
    );
    assert_eq!(store["raft"]["state"], "Leader");
    for key in [
        "voter",
        "commit_index",
        "applied_index",
        "fsm_pending",
        "last_log_index",
        "last_snapshot_index",
    ] {
        assert!(!store["raft"][key].is_null(), "{key}");
    }
    for key in ["fsm_index", "db_applied_index", "node_id", "nodes", "dir_size", "disk"] {
        assert!(!store[key].is_null(), "{key}");
    }
    assert!(store["sqlite3"]["path"].is_string() && store["sqlite3"]["pragmas"]["rw"].is_object());
    assert!(tree["extensions"]["names"].is_array());
    assert_eq!(server.get("/status?key=store.raft.state").await.body, "\"Leader\"");
    assert_eq!(server.get("/status?key=nothing").await.body, "{}");
    let metrics = server.get("/metrics").await.body;
    assert!(metrics.contains("\nquorlite_raft_is_leader 1\n"), "{metrics}");
    let line = "\nquorlite_http_requests_total{path=\"/status\"} 3\n";
    assert!(metrics.contains(line), "{metrics}");
}
