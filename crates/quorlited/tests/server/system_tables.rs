//! Tests that a client can neither see nor reach Quorlite's system tables through any endpoint.

use hyper::Method;
use launcher::TestServer;
use rusqlite::Connection;
use rusqlite::types::ValueRef;
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;
use crate::support::server::{assert_same_content, temp_data_dir};
use crate::support::streams::{JsonLineStream, open_authenticated_stream, send_and_receive};

/// Statements that read or change a system table, directly or indirectly.
const FORBIDDEN_STATEMENTS: [&str; 12] = [
    "SELECT reply FROM sqlite_quorlite_replies",
    "SELECT count(*) FROM main.\"SQLITE_QUORLITE_KEYS\"",
    "SELECT * FROM through_view",
    "SELECT 1 FROM t JOIN sqlite_quorlite_keys USING(idx)",
    "SELECT data FROM sqlite_dbpage",
    "INSERT INTO t SELECT idx FROM sqlite_quorlite_keys RETURNING idx",
    "INSERT INTO through_trigger VALUES(1)",
    "INSERT INTO sqlite_quorlite_replies VALUES(1, 1, x'00')",
    "UPDATE sqlite_quorlite SET idx=7",
    "DELETE FROM sqlite_quorlite_keys",
    "ALTER TABLE sqlite_quorlite RENAME TO stolen",
    "CREATE TABLE sqlite_quorlite_other(idx)",
];

/// The ways in which a client can run a statement.
#[derive(Clone, Copy, Debug)]
enum Route {
    Post(&'static str),
    Transaction,
    Dump,
    LibsqlHttp,
    LibsqlWebSocket,
}

impl Route {
    /// Runs `sql`, and returns the response body.
    async fn run(self, server: &TestServer, sql: &str) -> String {
        let statements = json!([sql]).to_string();
        let execute = json!({"type": "execute", "stream_id": 1, "stmt": {"sql": sql}});
        match self {
            Self::Post(target) => server.post_text(target, &statements).await,
            Self::Transaction => {
                let begun = server.post("/db/transaction", r#"{"mode":"write"}"#).await.json();
                let token = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
                let response = server.send(Method::POST, "/db/request", &token, &statements).await;
                server.send(Method::POST, "/db/transaction/commit", &token, "").await;
                response.body
            }
            Self::Dump => server.post_text("/db/load", &format!("{sql};")).await,
            Self::LibsqlHttp => {
                let pipeline = json!({"requests": [execute, {"type": "close"}]});
                server.post_text("/v2/pipeline", &pipeline.to_string()).await
            }
            Self::LibsqlWebSocket => {
                let mut socket = open_authenticated_stream(server, None).await;
                let request = json!({"type": "request", "request_id": 1, "request": execute});
                send_and_receive(&mut socket, &request).await.unwrap().to_string()
            }
        }
    }
}

#[tokio::test]
async fn statements_are_rejected_on_every_route() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    // A view or trigger is not checked until a statement uses it.
    let setup = json!([
        "CREATE TABLE t(idx)",
        "CREATE VIEW through_view AS SELECT reply FROM sqlite_quorlite_replies",
        "CREATE TABLE through_trigger(idx)",
        "CREATE TRIGGER g AFTER INSERT ON through_trigger BEGIN DELETE FROM sqlite_quorlite_keys; END",
    ]);
    let created = server.post_text("/db/execute", &setup.to_string()).await;
    assert!(!created.contains("error"), "{created}");
    for route in [
        Route::Post("/db/query"),
        Route::Post("/db/execute"),
        Route::Post("/db/execute?dry_run"),
        Route::Post("/db/request"),
        Route::Transaction,
        Route::Dump,
        Route::LibsqlHttp,
        Route::LibsqlWebSocket,
    ] {
        let allowed = route.run(&server, "SELECT idx FROM t").await;
        assert!(!allowed.contains("error"), "{route:?}: {allowed}");
        for sql in FORBIDDEN_STATEMENTS {
            let body = route.run(&server, sql).await;
            assert!(body.contains("error"), "{route:?}: {sql}: {body}");
        }
    }
}

/// Each of these creates or changes objects that the [`SCHEMA_QUERIES`] report.
const SCHEMA_CHANGES: [&str; 8] = [
    "CREATE TABLE first(a); CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, name UNIQUE, type)",
    "INSERT INTO t(name, type) VALUES('t', 'table'), ('sqlite_quorlite', 'table'), ('other', 'index')",
    "CREATE VIEW names AS SELECT name FROM sqlite_master; CREATE TABLE seen(what)",
    "CREATE TRIGGER g AFTER INSERT ON first BEGIN INSERT INTO seen SELECT count(*) FROM sqlite_schema; END",
    "INSERT INTO first VALUES(1); INSERT INTO seen SELECT name FROM pragma_table_list ORDER BY name",
    "CREATE TABLE copy AS SELECT type, name, sql FROM sqlite_schema; DELETE FROM t WHERE name NOT IN names",
    "CREATE TABLE pragma_notes(a); INSERT INTO pragma_notes VALUES(1); INSERT INTO seen SELECT a FROM pragma_notes",
    "CREATE VIRTUAL TABLE search USING fts5(name); INSERT INTO search SELECT name FROM sqlite_master",
];

const SCHEMA_QUERIES: [&str; 22] = [
    "SELECT type, name, tbl_name, sql FROM sqlite_master",
    "SELECT type FROM main.sqlite_schema ORDER BY rowid DESC",
    "SELECT count(*) FROM sqlite_schema",
    "SELECT count(*) FROM sqlite_schema WHERE rowid BETWEEN 1 AND 99",
    "SELECT count(*) FROM generated WHERE i IN (SELECT rowid FROM sqlite_schema)",
    "SELECT count(*) FROM generated JOIN sqlite_schema s ON s.rowid=i OR s.rowid=-i",
    "SELECT EXISTS(SELECT 1 FROM sqlite_schema WHERE name='sqlite_quorlite')",
    "SELECT name, type, ncol FROM pragma_table_list ORDER BY name",
    "SELECT count(*) FROM pragma_table_list('sqlite_quorlite')",
    "SELECT count(*) FROM pragma_table_info('sqlite_quorlite')",
    "SELECT count(*) FROM pragma_index_list('SQLITE_QUORLITE_KEYS')",
    "SELECT count(*) FROM pragma_index_xinfo('sqlite_autoindex_sqlite_quorlite_keys_1')",
    "SELECT m.name, c.name FROM sqlite_master m, pragma_table_info(m.name) c",
    "SELECT t.name, s.name FROM t JOIN sqlite_schema s USING(type)",
    "SELECT t.name, s.name FROM t LEFT JOIN sqlite_schema s ON s.name=t.name",
    "SELECT t.name, s.name FROM t FULL JOIN sqlite_schema s ON s.name=t.name",
    "SELECT a.name, b.name FROM sqlite_schema a JOIN sqlite_schema b ON a.type=b.type",
    "SELECT count(*) FROM names",
    "SELECT what FROM seen",
    "SELECT * FROM copy",
    "SELECT count(*) FROM search('quorlite')",
    "SELECT tbl FROM sqlite_stat1 ORDER BY 1",
];

/// Runs a query on plain SQLite, and returns its rows as `/db/query` does, or `None` if the query fails.
fn query_plain_sqlite(plain: &Connection, sql: &str) -> Option<Value> {
    let mut statement = plain.prepare(sql).ok()?;
    let column_count = statement.column_count();
    let rows = statement.query_map([], |row| {
        let cells = (0..column_count).map(|column| match row.get_ref_unwrap(column) {
            ValueRef::Integer(number) => json!(number),
            value => json!(value.as_str_or_null().unwrap()),
        });
        Ok(cells.collect::<Value>())
    });
    let rows: Vec<Value> = rows.unwrap().map(Result::unwrap).collect();
    Some(if rows.is_empty() { Value::Null } else { rows.into() })
}

/// Asserts that the schema looks the same as in `plain` to a reader, to the writer and to a transaction.
async fn assert_same_schema(server: &TestServer, plain: &Connection, step: &str) {
    let with = "WITH RECURSIVE generated(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM generated WHERE i<99)";
    let begun = server.post("/db/transaction", r#"{"mode":"read"}"#).await.json();
    let token = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    for query in SCHEMA_QUERIES.map(|query| format!("{with} {query}")) {
        let expected = query_plain_sqlite(plain, &query);
        for (target, headers, statements) in [
            ("/db/query?level=linearizable", &[][..], json!([query])),
            ("/db/query", &token[..], json!([query])),
            ("/db/request", &[][..], json!([query, "PRAGMA user_version=1"])),
        ] {
            let body = server
                .send(Method::POST, target, headers, &statements.to_string())
                .await
                .json();
            let result = &body["results"][0];
            let actual = result.get("error").is_none().then(|| result["values"].clone());
            assert_eq!(actual, expected, "after {step}: {target}: {query}: {body}");
        }
    }
    server.send(Method::POST, "/db/transaction/rollback", &token, "").await;
}

#[tokio::test]
async fn schema_equals_that_of_plain_sqlite() {
    let mut cluster = TestCluster::form().await;
    let [leader, follower, _] = &cluster.nodes[..] else {
        panic!("three nodes")
    };
    let temp_dir = tempfile::tempdir().unwrap();
    let path = temp_dir.path().join("plain.sqlite");
    let plain = Connection::open(&path).unwrap();
    assert_same_schema(follower, &plain, "the start").await;

    // A load adds the system tables after this table, so dropping it moves one of their root pages.
    plain
        .execute_batch("PRAGMA auto_vacuum=FULL; CREATE TABLE early(a)")
        .unwrap();
    let (status, body) = leader
        .post_bytes("/db/load", std::fs::read(&path).unwrap().into())
        .await;
    assert!(status == 200 && !body.contains("error"), "{body}");
    for change in SCHEMA_CHANGES
        .into_iter()
        .chain(["DROP TABLE early; ANALYZE", "VACUUM"])
    {
        plain.execute_batch(change).unwrap();
        let body = leader.post_text("/db/execute", &json!([change]).to_string()).await;
        assert!(!body.contains("error"), "{change}: {body}");
        if !change.starts_with("CREATE T") {
            assert_same_schema(follower, &plain, change).await;
        }
    }
    let sql = "SELECT DISTINCT name FROM dbstat ORDER BY 1";
    let body = leader.post("/db/query", &json!([sql]).to_string()).await.json();
    assert_eq!(
        Some(&body["results"][0]["values"]),
        query_plain_sqlite(&plain, sql).as_ref()
    );

    let backup = leader.download("/db/backup").await;
    assert_eq!(leader.post_bytes("/db/load", backup).await.0, 200);
    assert_same_schema(follower, &plain, "a restore").await;

    // The new node receives the database as a snapshot, as in a resync.
    assert!(leader.post("/snapshot?trailing_logs=1", "").await.status < 300);
    let raft = leader.raft.clone();
    let joined = cluster.spawn_node("n4", &["-join", &raft]);
    joined.wait_ready().await;
    assert_same_schema(&joined, &plain, "a join").await;
    cluster.nodes.push(joined);
    assert_same_content(&cluster.nodes).await;
}

#[tokio::test]
async fn live_query_of_a_hidden_table_reruns_after_every_write() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    server
        .post("/db/execute", r#"["CREATE TABLE t(a)", "CREATE TABLE u(a)"]"#)
        .await;
    let target = "/db/subscribe?q=SELECT+idx,(SELECT+count(*)+FROM+u)+FROM+sqlite_quorlite";
    let mut stream = JsonLineStream::open(&server, target).await;
    stream.next().await;
    let written = server
        .post("/db/execute?raft_index", r#"["INSERT INTO t VALUES(1)"]"#)
        .await;
    let expected = format!("[{},0]", written.json()["raft_index"]);
    while !stream.next().await.to_string().contains(&expected) {}
}
