//! Tests that grants restrict a user's writes on every route.

use auth::users::hash_token;
use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;

async fn send(node: &TestServer, user: &str, method: Method, target: &str, body: &Value) -> String {
    let authorization = format!("Bearer {user}");
    let headers = [("authorization", authorization.as_str())];
    let response = node.send(method, target, &headers, &body.to_string()).await;
    format!("{} {}", response.status, response.body)
}

#[tokio::test]
async fn device_can_only_insert_into_its_table() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("users.json");
    let users = json!([
        {"username": "*", "perms": ["ready", "status", "join"]},
        {"username": "admin", "token_hash": hash_token("admin"), "perms": ["all"]},
        {"username": "device", "token_hash": hash_token("device"), "perms": ["reading:insert", "ui"]},
        {"username": "listed", "token_hash": hash_token("listed"), "perms": ["all"], "tables": ["reading"]},
    ]);
    std::fs::write(&path, users.to_string()).unwrap();
    let cluster = TestCluster::form_with(&["-auth", path.to_str().unwrap()]).await;
    let follower = &cluster.nodes[1];
    let post = async |user, target, body| send(follower, user, Method::POST, target, &body).await;
    let schema =
        "CREATE TABLE reading(v CHECK(v > 0)); CREATE TABLE customer(name); INSERT INTO customer VALUES('private')";
    post("admin", "/db/execute", json!([schema])).await;

    let insert = "INSERT INTO reading VALUES(1)";
    let steal = "DELETE FROM customer RETURNING name";
    let pipeline = |sql: &[&str]| {
        let requests = sql.iter().map(|sql| json!({"type": "execute", "stmt": {"sql": sql}}));
        json!({"requests": Vec::from_iter(requests)})
    };
    let unchecked = ["PRAGMA ignore_check_constraints=ON", "INSERT INTO reading VALUES(0)"];
    for (user, target, body, expected) in [
        ("device", "/db/execute", json!([insert]), "\"rows_affected\":1"),
        ("listed", "/db/request", json!([insert]), "\"rows_affected\":1"),
        (
            "device",
            "/v2/pipeline",
            pipeline(&["PRAGMA foreign_keys=ON", insert]),
            "\"affected_row_count\":1",
        ),
        (
            "device",
            "/db/query?level=strong",
            json!(["PRAGMA table_info(reading)"]),
            "\"v\"",
        ),
        (
            "device",
            "/db/query?level=strong",
            json!(["SELECT * FROM reading"]),
            "not authorized",
        ),
        (
            "device",
            "/db/execute",
            json!([insert, steal]),
            "grant customer:select; the write had no effect",
        ),
        (
            "listed",
            "/db/request",
            json!([insert, "SELECT * FROM customer"]),
            "write_discarded",
        ),
        (
            "listed",
            "/db/request",
            json!(["SELECT * FROM customer"]),
            "not authorized",
        ),
        ("device", "/v2/pipeline", pipeline(&[steal]), "SQLITE_AUTH"),
        (
            "device",
            "/v2/pipeline",
            pipeline(&unchecked),
            "cannot write after changing a PRAGMA",
        ),
        (
            "device",
            "/v2/pipeline",
            pipeline(&["BEGIN", steal]),
            "cannot use transactions",
        ),
        ("device", "/db/execute", json!(["VACUUM"]), "cannot change the schema"),
        ("device", "/db/execute?queue", json!([insert]), "cannot queue writes"),
        ("device", "/db/execute?dry_run", json!([insert]), "cannot use dry runs"),
        ("listed", "/db/load", json!(null), "401 "),
    ] {
        let response = post(user, target, body).await;
        assert!(
            response.contains(expected) && !response.contains("private"),
            "{user} {target}: {response}"
        );
    }
    let counts = json!(["SELECT (SELECT count(*) FROM reading), count(*) FROM customer"]);
    let response = post("admin", "/db/query?level=strong", counts).await;
    assert!(response.contains("[[3,1]]"), "{response}");

    let get = async |user, target| send(follower, user, Method::GET, target, &Value::Null).await;
    assert!(get("listed", "/db/backup").await.starts_with("401"));
    assert!(
        get("device", "/quorlite/me")
            .await
            .contains(r#""grants":["reading:insert"]"#)
    );
    assert!(follower.log().contains("user listed is restricted to specific tables"));
}
