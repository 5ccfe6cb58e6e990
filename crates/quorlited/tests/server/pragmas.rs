//! Tests the PRAGMAs of programs that were written for SQLite, in sessions and on libSQL streams.

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use crate::support::cluster::TestCluster;
use crate::support::server::{assert_same_content, temp_data_dir};

const READ_ONLY_MESSAGE: &str = "attempt to write a readonly database";

/// A client's connection, with the state that it sends in its next request.
#[derive(Clone, Debug)]
enum Connection {
    Session { path: &'static str, header: String },
    Stream { baton: Value },
}

impl Connection {
    fn open_session(path: &'static str) -> Self {
        let header = "new".to_owned();
        Self::Session { path, header }
    }

    fn open_both() -> [Self; 2] {
        [Self::open_session("/db/request"), Self::Stream { baton: Value::Null }]
    }

    /// Runs `sql`, and returns the first value of its result or its error message.
    async fn run(&mut self, server: &TestServer, sql: &str) -> Result<String, String> {
        let (value, error) = match self {
            Self::Session { path, header } => {
                let headers = [("x-quorlite-session", header.as_str())];
                let response = server
                    .send(Method::POST, path, &headers, &json!([sql]).to_string())
                    .await;
                response.header("x-quorlite-session").unwrap().clone_into(header);
                let body = response.json();
                let result = &body["results"][0];
                let error = body.get("error").or_else(|| result.get("error"));
                (result["values"][0][0].clone(), error.cloned())
            }
            Self::Stream { baton } => {
                let pipeline = json!({"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": sql}}]});
                let body = server.post("/v3/pipeline", &pipeline.to_string()).await.json();
                baton.clone_from(&body["baton"]);
                let result = &body["results"][0];
                let value = &result["response"]["result"]["rows"][0][0]["value"];
                (value.clone(), result["error"].get("message").cloned())
            }
        };
        match error {
            Some(error) => Err(error.as_str().unwrap().to_owned()),
            None => Ok(value.to_string().trim_matches('"').to_owned()),
        }
    }
}

#[tokio::test]
async fn every_pragma_succeeds_or_is_rejected_by_name() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    // `PRAGMA foreign_key_check=0` names a table.
    server.post("/db/execute", r#"["CREATE TABLE [0](a)"]"#).await;
    let listed = server.post("/db/query", r#"["PRAGMA pragma_list"]"#).await.json();
    for row in listed["results"][0]["values"].as_array().unwrap() {
        let name = row[0].as_str().unwrap();
        let is_protected = ["max_page_count", "schema_version", "short_column_names"].contains(&name);
        let is_check = ["integrity_check", "quick_check", "module_list"].contains(&name);
        for mut connection in Connection::open_both() {
            for is_in_transaction in [false, true] {
                if is_in_transaction {
                    connection.run(&server, "BEGIN").await.unwrap();
                }
                for value in ["", "=0"] {
                    let outcome = connection.run(&server, &format!("PRAGMA {name}{value}")).await;
                    let must_fail = is_protected && !value.is_empty() || is_check && is_in_transaction;
                    let is_named = outcome.as_ref().err().map(|error| error.contains(name));
                    assert_eq!(is_named, must_fail.then_some(true), "{name}{value}: {outcome:?}");
                }
            }
            connection.run(&server, "COMMIT").await.unwrap();
        }
    }
}

#[tokio::test]
async fn harmless_pragmas_return_plausible_rows_only_in_a_session() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let [session, stream] = Connection::open_both();
    for mut connection in [session, stream, Connection::open_session("/db/query")] {
        for (sql, value) in [
            ("PRAGMA wal_checkpoint(TRUNCATE)", "0"),
            ("PRAGMA main.journal_mode = DELETE", "wal"),
            ("PRAGMA synchronous = OFF", "null"),
            ("PRAGMA optimize", "null"),
        ] {
            assert_eq!(connection.run(&server, sql).await.as_deref(), Ok(value), "{sql}");
        }
        for name in ["secure_delete", "writable_schema", "count_changes", "key"] {
            let error = connection.run(&server, &format!("PRAGMA {name}=ON")).await.unwrap_err();
            assert!(error.contains(&format!("cannot set PRAGMA {name}: ")), "{error}");
        }
    }
    let script =
        "PRAGMA journal_mode=WAL; CREATE TABLE t(a) -- comment\n; PRAGMA synchronous=1; SELECT count(*) FROM t";
    let counted = Connection::open_session("/db/request").run(&server, script).await;
    assert_eq!(counted.as_deref(), Ok("0"));

    let begun = server.post("/db/transaction", "").await.json();
    let token = [("x-quorlite-transaction", begun["transaction"].as_str().unwrap())];
    for sql in ["PRAGMA wal_checkpoint", "PRAGMA query_only=1", "PRAGMA synchronous=0"] {
        for headers in [&token[..], &[]] {
            let response = server
                .send(Method::POST, "/db/execute", headers, &json!([sql]).to_string())
                .await;
            assert_eq!(response.json()["error"], "disallowed pragma", "{sql}");
        }
        for prefix in ["SELECT 1;", "EXPLAIN", "SELECT 1; EXPLAIN QUERY PLAN"] {
            let later = json!([format!("{prefix} {sql}")]).to_string();
            let response = server.post("/db/execute", &later).await.json();
            assert_eq!(response["error"], "disallowed pragma", "{later}");
        }
    }
}

#[tokio::test]
async fn query_only_survives_a_failure_in_its_sql_string_and_blocks_no_writer() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    server.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    for begin in ["SELECT 1", "BEGIN"] {
        let mut connection = Connection::open_session("/db/request");
        connection.run(&server, begin).await.unwrap();
        for script in [
            "PRAGMA query_only=1; SELECT missing",
            "SELECT missing; PRAGMA query_only=1",
            "PRAGMA query_only=0; SELECT missing",
        ] {
            connection.run(&server, script).await.unwrap_err();
            let error = connection.run(&server, "INSERT INTO t VALUES(1)").await.unwrap_err();
            assert!(error.contains(READ_ONLY_MESSAGE), "{begin}, {script}: {error}");
        }
        connection.run(&server, "PRAGMA write_lock").await.unwrap();
        let inserted = server
            .post("/db/execute", r#"["INSERT INTO t VALUES(2)"]"#)
            .await
            .json();
        assert_eq!(inserted["results"][0]["rows_affected"], 1, "{inserted}");
    }
}

#[tokio::test]
async fn query_only_prevents_writes_on_every_node_until_it_is_turned_off() {
    let cluster = TestCluster::form().await;
    let [leader, follower, _] = &cluster.nodes[..] else {
        panic!("three nodes")
    };
    leader.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    for mut connection in Connection::open_both() {
        assert_eq!(connection.run(leader, "PRAGMA query_only").await.as_deref(), Ok("0"));
        connection.run(leader, "PRAGMA query_only=ON").await.unwrap();
        for (begin, end) in [("SELECT 1", "SELECT 1"), ("BEGIN IMMEDIATE", "COMMIT")] {
            connection.run(follower, begin).await.unwrap();
            for sql in [
                "INSERT INTO t VALUES(1) RETURNING a",
                "DROP TABLE t",
                "CREATE TEMP TABLE u(a)",
                "ALTER TABLE t ALTER COLUMN a TO a TEXT",
                "PRAGMA user_version=1",
                "VACUUM",
            ] {
                let error = connection.run(follower, sql).await.unwrap_err();
                assert!(error.contains(READ_ONLY_MESSAGE), "{begin}, {sql}: {error}");
            }
            assert_eq!(connection.run(follower, "PRAGMA query_only").await.as_deref(), Ok("1"));
            assert_eq!(
                connection.run(follower, "SELECT count(*) FROM t").await.as_deref(),
                Ok("0")
            );
            connection.run(follower, end).await.unwrap();
        }
        if let Connection::Session { header, .. } = &connection {
            let headers = [("x-quorlite-session", header.as_str())];
            for path in ["/db/load", "/boot"] {
                let loaded = leader.send(Method::POST, path, &headers, "DROP TABLE t;").await;
                assert!(loaded.body.contains(READ_ONLY_MESSAGE), "{path}: {}", loaded.body);
            }
        }
        // The replay at COMMIT must reject and accept the same statements.
        connection.run(follower, "BEGIN").await.unwrap();
        connection.run(follower, "INSERT INTO t VALUES(1)").await.unwrap_err();
        for sql in [
            "PRAGMA query_only=OFF",
            "INSERT INTO t VALUES(2)",
            "PRAGMA query_only=ON",
            "COMMIT",
        ] {
            connection.run(follower, sql).await.unwrap();
        }
        connection.run(leader, "DELETE FROM t").await.unwrap_err();
        assert_eq!(connection.run(leader, "SELECT sum(a) FROM t").await.as_deref(), Ok("2"));
        let deleted = leader.post("/db/execute", r#"["DELETE FROM t"]"#).await.json();
        assert_eq!(deleted["results"][0]["rows_affected"], 1);
    }
    assert_same_content(&cluster.nodes).await;
}
