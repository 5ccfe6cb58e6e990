//! Tests the statement statistics and the list of recent events.

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

const CREATE_PETS: &[&str] = &[
    "CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT UNIQUE)",
    "INSERT INTO pet VALUES(1, 'Momo'), (2, 'Rex'), (3, 'Ada')",
];

async fn send_sql(node: &TestServer, target: &str, statements: &[&str]) -> String {
    node.post_text(target, &json!(statements).to_string()).await
}

async fn list_statements(node: &TestServer, parameters: &str) -> Vec<Value> {
    let listed = node.get(&format!("/quorlite/statements?{parameters}")).await;
    serde_json::from_value(listed.json()["statements"].take()).unwrap()
}

/// Asserts the calls, rows, errors and full scans of each normalized statement.
async fn assert_counters(node: &TestServer, expected: &[(&str, [u64; 4])]) {
    let statements = list_statements(node, "").await;
    for (sql, counters) in expected {
        let found = statements.iter().find(|statement| statement["sql"] == *sql);
        let found = found.unwrap_or_else(|| panic!("{sql} is not in {statements:?}"));
        let actual = ["calls", "rows", "errors", "full_scans"].map(|name| found[name].as_u64().unwrap());
        assert_eq!(actual, *counters, "{sql}");
    }
}

async fn begin_transaction(node: &TestServer) -> String {
    let started = node.post("/db/transaction", r#"{"mode":"deferred"}"#).await;
    started.json()["transaction"].as_str().unwrap().to_owned()
}

async fn send_in_transaction(node: &TestServer, token: &str, target: &str, sql: &str) -> String {
    let headers = [("x-quorlite-transaction", token)];
    let body = json!([sql]).to_string();
    node.send(Method::POST, target, &headers, &body).await.body
}

#[tokio::test]
async fn any_node_reports_the_statements_of_the_whole_cluster_once() {
    let mut cluster = TestCluster::form().await;
    let leader = &cluster.nodes[0];
    let follower = &cluster.nodes[1];
    send_sql(follower, "/db/execute", CREATE_PETS).await;
    for node in &cluster.nodes {
        for id in 1..=3 {
            let body = json!([["SELECT nick FROM pet WHERE id = ?", id]]).to_string();
            node.post_text("/db/query?level=linearizable", &body).await;
        }
        send_sql(node, "/db/request", &["SELECT * FROM pet; SELECT 1"]).await;
        send_sql(node, "/db/request", &["UPDATE pet SET nick = nick || '!'"]).await;
        send_sql(node, "/db/execute", &["INSERT INTO pet VALUES(1, 'Dup')"]).await;
    }
    let expected = [
        ("SELECT nick FROM pet WHERE id = ?", [9, 9, 0, 0]),
        ("SELECT * FROM pet", [3, 0, 0, 3]),
        ("SELECT ?", [3, 3, 0, 0]),
        ("UPDATE pet SET nick = nick || ?", [3, 9, 0, 3]),
        ("INSERT INTO pet VALUES(?, ?)", [4, 3, 3, 0]),
    ];
    assert_counters(follower, &expected).await;
    let top = list_statements(leader, "sort=errors&limit=1").await;
    assert_eq!((top.len(), &top[0]["errors"]), (1, &json!(3)));
    let seconds = |name: &str| top[0][name].as_f64().unwrap();
    assert!(0.0 < seconds("mean_time") && seconds("mean_time") <= seconds("max_time"));
    assert!(seconds("max_time") < seconds("total_time"));
    assert!(top[0]["max_time_at"].as_str().is_some_and(|time| time.ends_with('Z')));
    let history = follower.get("/quorlite/reads").await.json();
    for name in ["n1", "n2", "n3"] {
        assert_eq!(history["reads"][name][0][1], 0, "{history}");
    }
    assert_eq!(list_statements(leader, "node=n3&sort=calls").await[0]["calls"], 3);
    for parameters in ["sort=speed", "limit=-1", "node=n9"] {
        let rejected = leader.get(&format!("/quorlite/statements?{parameters}")).await;
        assert_eq!(rejected.status, 400, "{parameters}");
    }

    follower.send(Method::DELETE, "/quorlite/statements", &[], "").await;
    for target in ["/status", "/readyz"] {
        leader.get(target).await;
    }
    assert_eq!(list_statements(leader, "").await, [Value::Null; 0]);
    cluster.nodes.pop().unwrap().stop().await;
    let partial = cluster.nodes[1].get("/quorlite/statements").await.json();
    assert_eq!(partial["nodes"][0], json!({"id": "n1"}));
    assert!(partial["nodes"][2]["error"].is_string(), "{partial}");
}

#[tokio::test]
async fn statistics_contain_no_values_and_their_statements_can_be_explained() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    send_sql(&server, "/db/execute", CREATE_PETS).await;
    for sql in [
        r#"/* secret */ select "nick" from "pet" where "nick" in ("secret", 'secret') and "id" <> 424242 -- secret"#,
        r#"insert into "pet" ("nick") values ("secret") on conflict ("nick") do update set "nick" = x'424242'"#,
        r#"WITH unused AS (SELECT "secret") DELETE FROM pet WHERE 0 AND nick = "secret""#,
        r#"CREATE VIEW v AS SELECT "secret""#,
        "INSERT INTO pet VALUES(9, 'O'secret')",
        "SELECT * FROM pet WHERE nick = secret",
    ] {
        for target in ["/db/query", "/db/request"] {
            send_sql(&server, target, &[sql]).await;
        }
    }
    let body = json!([["SELECT :value", {"value": "secret"}]]).to_string();
    server.post_text("/db/query", &body).await;
    let select = r#"select "nick" from "pet" where "nick" in (?, ?) and "id" <> ?"#;
    let insert = r#"insert into "pet" ("nick") values (?) on conflict ("nick") do update set "nick" = ?"#;
    let expected = [
        (select, [2, 0, 0, 0]),
        (insert, [1, 1, 0, 0]),
        ("(invalid statements)", [4, 0, 4, 0]),
    ];
    assert_counters(&server, &expected).await;
    for statement in list_statements(&server, "").await {
        let sql = statement["sql"].as_str().unwrap();
        assert!(!sql.contains("secret") && !sql.contains("424242"), "{sql}");
        assert_eq!(statement["has_plan"], !sql.starts_with(['(', 'C']), "{sql}");
        if statement["has_plan"] == true {
            let body = json!([[format!("EXPLAIN QUERY PLAN {sql}"), null, null, null]]).to_string();
            let plan = server.post_text("/db/query", &body).await;
            assert!(!plan.contains("error"), "{sql}: {plan}");
        }
    }
    assert!(!server.get("/quorlite/statements").await.body.contains("EXPLAIN"));
}

#[tokio::test]
async fn restarted_executions_are_counted_once() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    send_sql(&server, "/db/execute", CREATE_PETS).await;
    // The last of these reads starts inline, and is restarted on another thread.
    let count = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ?) SELECT max(x) FROM c";
    for limit in [1, 1, 1, 100_000] {
        let body = json!(["SELECT 1", [count, limit]]).to_string();
        server.post_text("/db/query", &body).await;
    }
    // The second statement needs a savepoint, and the third rolls back the transaction. Both restart the request.
    let writes = [
        "DELETE FROM pet WHERE id = 3",
        "UPDATE pet SET nick = json('{') WHERE id = 1",
        "INSERT OR ROLLBACK INTO pet VALUES(1, 'Dup')",
    ];
    send_sql(&server, "/db/execute?atomic=false", &writes).await;
    let endless =
        "INSERT INTO pet(id) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT max(x) FROM c";
    send_sql(&server, "/db/execute?db_timeout=100ms", &[endless]).await;
    // The write in between makes the transaction replay its read in a new fork. The commit replays it again.
    let token = begin_transaction(&server).await;
    send_in_transaction(&server, &token, "/db/query", "SELECT nick FROM pet WHERE id = 1").await;
    send_sql(&server, "/db/execute", &["INSERT INTO pet VALUES(4, 'Bo')"]).await;
    for nick in ["a", "b", "c", "d"] {
        let body = json!([["UPDATE pet SET nick = ? WHERE id = 2", nick]]).to_string();
        let headers = [("x-quorlite-transaction", token.as_str())];
        server.send(Method::POST, "/db/execute", &headers, &body).await;
    }
    let committed = send_in_transaction(&server, &token, "/db/execute", "COMMIT").await;
    assert!(!committed.contains("error"), "{committed}");
    let expected = [
        ("SELECT ?", [4, 4, 0, 0]),
        (&count.replace('1', "?"), [4, 4, 0, 0]),
        ("DELETE FROM pet WHERE id = ?", [1, 1, 0, 0]),
        ("UPDATE pet SET nick = json(?) WHERE id = ?", [1, 0, 1, 0]),
        ("INSERT OR ROLLBACK INTO pet VALUES(?, ?)", [1, 0, 1, 0]),
        (&endless.replace('1', "?"), [1, 0, 1, 0]),
        ("SELECT nick FROM pet WHERE id = ?", [1, 1, 0, 0]),
        ("UPDATE pet SET nick = ? WHERE id = ?", [4, 4, 0, 0]),
    ];
    assert_counters(&server, &expected).await;
}

#[tokio::test]
async fn events_of_all_nodes_are_merged_and_outlive_the_leader() {
    let mut cluster = TestCluster::form().await;
    let find_event = |events: Value, text: &str| {
        let mut events = events["events"].as_array().unwrap().iter();
        events
            .find(|event| event["summary"].as_str().unwrap().contains(text))
            .cloned()
    };
    let has_all_voters = |events: Value| events.to_string().matches("joined the cluster").count() >= 2;
    let follower = &cluster.nodes[1];
    follower
        .wait_for("/quorlite/events", |events| has_all_voters(events.json()))
        .await;
    follower.download("/db/backup?noleader").await;
    // A follower reports an election only if it has observed the previous leader.
    for follower in &cluster.nodes[1..] {
        follower.wait_for_log("following leader term=1").await;
    }
    cluster.nodes.remove(0).stop().await;
    let find_election = |events| find_event(events, "was elected leader in term 2");
    let is_reported_twice = |event: Value| event["reported_by"].as_array().unwrap().len() == 2;
    let listed = cluster.nodes[0]
        .wait_for("/quorlite/events", |events| {
            find_election(events.json()).is_some_and(is_reported_twice)
        })
        .await;
    let election = find_election(listed.json()).unwrap();
    assert_eq!(
        (&election["kind"], &election["level"]),
        (&json!("election"), &json!("info"))
    );
    assert_eq!(
        election["detail"],
        "n1 transferred leadership because n1 is shutting down"
    );
    assert_eq!(listed.body.matches("in term 2").count(), 1, "{}", listed.body);
    assert_eq!(
        find_event(listed.json(), "download").unwrap()["reported_by"],
        json!(["n2"])
    );
    assert!(listed.json()["nodes"][0]["error"].is_string(), "{}", listed.body);
}
