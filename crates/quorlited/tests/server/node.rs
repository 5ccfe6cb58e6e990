//! Tests the HTTP API of a single node.

use hyper::Method;
use launcher::{Addresses, TestServer};
use test_wait::TEST_TIMEOUT;

use crate::support::server::temp_data_dir;

const CREATE_PET_TABLE: &str = r#"["CREATE TABLE pet (id INTEGER PRIMARY KEY, nick TEXT, weight REAL, pic BLOB)"]"#;

async fn start_with_pet_table() -> (tempfile::TempDir, TestServer) {
    let (temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    assert_eq!(
        server.post_text("/db/execute", CREATE_PET_TABLE).await,
        r#"{"results":[{}]}"#
    );
    (temp_dir, server)
}

#[tokio::test]
async fn written_rows_are_returned_with_columns_and_types() {
    let (_temp_dir, server) = start_with_pet_table().await;
    let body = r#"[["INSERT INTO pet(nick, weight) VALUES(?, ?)", "Momo", 4.25],
        ["INSERT INTO pet(nick, weight) VALUES(:n, :w)", {"n": "Rex", "w": null}],
        ["UPDATE pet SET pic=? WHERE nick=?", [137,80,78,71], "Rex"]]"#;
    assert_eq!(
        server.post_text("/db/execute", body).await,
        r#"{"results":[{"last_insert_id":1,"rows_affected":1},{"last_insert_id":2,"rows_affected":1},{"last_insert_id":2,"rows_affected":1}]}"#
    );
    let all = r#"["SELECT * FROM pet", "SELECT id, nick FROM pet WHERE 0", "SELECT * FROM pets"]"#;
    assert_eq!(
        server.post_text("/db/query", all).await,
        concat!(
            r#"{"results":[{"columns":["id","nick","weight","pic"],"types":["integer","text","real","blob"],"#,
            r#""values":[[1,"Momo",4.25,null],[2,"Rex",null,"iVBORw=="]]},"#,
            r#"{"columns":["id","nick"],"types":["integer","text"]},{"error":"no such table: pets","error_v2":{"message":"no such table: pets","sqlite":{"code":1,"extended_code":1}}}]}"#
        )
    );
    assert_eq!(
        server.get("/db/query?associative&q=SELECT+id,nick+FROM+pet").await.body,
        r#"{"results":[{"types":{"id":"integer","nick":"text"},"rows":[{"id":1,"nick":"Momo"},{"id":2,"nick":"Rex"}]}]}"#
    );
    for (sql, types) in [
        ("SELECT count(*), avg(weight) FROM pet", r#"["integer","real"]"#),
        ("SELECT nick || '!' FROM pet", r#"["text"]"#),
        ("SELECT NULL", r#"[""]"#),
        ("SELECT 1 WHERE 0", r#"[""]"#),
        ("SELECT * FROM sqlite_master", r#"["text","text","text","int","text"]"#),
        (
            "PRAGMA table_info(\\\"pet\\\")",
            r#"["integer","text","text","integer","","integer"]"#,
        ),
    ] {
        let response = server.post_text("/db/query", &format!("[\"{sql}\"]")).await;
        assert!(response.contains(&format!("\"types\":{types}")), "{sql}: {response}");
    }
    assert_eq!(
        server
            .post_text(
                "/db/query?qualify_columns",
                r#"["SELECT p.nick, 1 FROM pet AS p WHERE id=1"]"#
            )
            .await,
        r#"{"results":[{"columns":["pet.nick","1"],"types":["text","integer"],"values":[["Momo",1]]}]}"#
    );
}

#[tokio::test]
async fn query_endpoint_rejects_writes() {
    let (_temp_dir, server) = start_with_pet_table().await;
    for sql in [
        "INSERT INTO pet(nick) VALUES('x')",
        "DROP TABLE pet",
        "CREATE TEMP TABLE x(a)",
    ] {
        assert_eq!(
            server.post_text("/db/query", &format!("[\"{sql}\"]")).await,
            r#"{"results":[{"error":"attempt to change database via query operation","error_v2":{"message":"attempt to change database via query operation","sqlite":{"code":8,"extended_code":8}}}]}"#,
            "{sql}"
        );
    }
}

#[tokio::test]
async fn write_requests_are_atomic_unless_atomic_is_false() {
    let (_temp_dir, server) = start_with_pet_table().await;
    let body = r#"[["INSERT INTO pet(id,nick) VALUES(1,'a')"],["INSERT INTO pet(id,nick) VALUES(1,'b')"],["INSERT INTO pet(id,nick) VALUES(2,'c')"]]"#;
    let failed = |message: &str| {
        let codes = r#"{"code":19,"extended_code":1555}"#;
        format!(r#"{{"error":"{message}","error_v2":{{"message":"{message}","sqlite":{codes}}}}}"#)
    };
    let count = r#"["SELECT count(*) FROM pet"]"#;
    let cause = "UNIQUE constraint failed: pet.id";
    let other = failed(&format!(
        "{cause}; another statement has this error, so this statement had no effect"
    ));
    let cause = failed(cause);
    let stopped = &*format!(r#"{{"results":[{{"last_insert_id":1,"rows_affected":1}},{cause}]}}"#);
    let all_failed = format!(r#"{{"results":[{other},{cause},{other}]}}"#);
    for (target, expected) in [
        ("/db/execute", all_failed.as_str()),
        ("/db/execute?transaction", stopped),
        ("/db/execute?atomic=false&transaction", stopped),
    ] {
        assert_eq!(server.post_text(target, body).await, expected, "{target}");
        assert!(
            server.post_text("/db/query", count).await.ends_with("[[0]]}]}"),
            "{target}"
        );
    }
    assert_eq!(
        server.post_text("/db/execute?atomic=false", body).await,
        r#"{"results":[{"last_insert_id":1,"rows_affected":1},{"error":"UNIQUE constraint failed: pet.id","error_v2":{"message":"UNIQUE constraint failed: pet.id","sqlite":{"code":19,"extended_code":1555}}},{"last_insert_id":2,"rows_affected":1}]}"#
    );
    assert!(server.post_text("/db/query", count).await.ends_with("[[2]]}]}"));
}

#[tokio::test]
async fn atomic_requests_can_be_disabled_by_flag() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-atomic-requests=false"]).await;
    server.post_text("/db/execute", CREATE_PET_TABLE).await;
    let body = r#"["INSERT INTO pet(id) VALUES(1)","INSERT INTO pet(id) VALUES(1)","INSERT INTO pet(id) VALUES(2)"]"#;
    let response: serde_json::Value = serde_json::from_str(&server.post_text("/db/execute", body).await).unwrap();
    assert_eq!(response["results"].as_array().unwrap().len(), 3);
}

#[tokio::test]
async fn request_endpoint_mixes_reads_and_writes() {
    let (_temp_dir, server) = start_with_pet_table().await;
    let body = r#"[["INSERT INTO pet(nick) VALUES(?)","Kiki"],["SELECT nick FROM pet"],["SELECT * FROM nowhere"]]"#;
    assert_eq!(
        server.post_text("/db/request?associative&atomic=false", body).await,
        r#"{"results":[{"last_insert_id":1,"rows_affected":1,"rows":null},{"types":{"nick":"text"},"rows":[{"nick":"Kiki"}]},{"error":"no such table: nowhere","error_v2":{"message":"no such table: nowhere","sqlite":{"code":1,"extended_code":1}}}]}"#
    );
    assert_eq!(
        server.post_text("/db/request", r#"["SELECT nick FROM pet"]"#).await,
        r#"{"results":[{"columns":["nick"],"types":["text"],"values":[["Kiki"]]}]}"#
    );
    assert_eq!(
        server
            .post_text(
                "/db/execute",
                r#"["INSERT INTO pet(nick) VALUES('Zoe') RETURNING id, nick"]"#
            )
            .await,
        r#"{"results":[{"columns":["id","nick"],"types":["integer","text"],"values":[[2,"Zoe"]]}]}"#
    );
}

#[tokio::test]
async fn every_consistency_level_sees_acknowledged_writes() {
    let (_temp_dir, server) = start_with_pet_table().await;
    for (count, level) in (1..).zip(["none", "weak", "linearizable", "strong", "auto"]) {
        let written = server
            .post("/db/execute?raft_index", r#"["INSERT INTO pet(nick) VALUES('x')"]"#)
            .await;
        let index = written.header("x-quorlite-index").unwrap();
        assert_eq!(written.json()["raft_index"].to_string(), index);
        let target = format!("/db/query?level={level}&min_index={index}&timeout=5s");
        let response = server.post_text(&target, r#"["SELECT count(*) FROM pet"]"#).await;
        assert!(response.ends_with(&format!("[[{count}]]}}]}}")), "{level}: {response}");
    }
}

#[tokio::test]
async fn values_are_rendered_according_to_their_column_types() {
    let (_temp_dir, server) = start_with_pet_table().await;
    server
        .post_text(
            "/db/execute",
            r#"["CREATE TABLE v (a, d date, b boolean, i integer, r real)"]"#,
        )
        .await;
    let body = r#"[["INSERT INTO v VALUES(?,?,?,?,?)", "x'00ff'", "2031-05-06", 1, 9223372036854775807, 3.0],
        ["INSERT INTO v VALUES(?,?,?,?,?)", "<&>", "next tuesday", false, -9223372036854775808, 1e-7]]"#;
    server.post_text("/db/execute", body).await;
    assert_eq!(
        server.post_text("/db/query?blob_array", r#"["SELECT * FROM v"]"#).await,
        concat!(
            r#"{"results":[{"columns":["a","d","b","i","r"],"types":["text","date","boolean","integer","real"],"#,
            r#""values":[[[0,255],"2031-05-06T00:00:00Z",true,9223372036854775807,3],"#,
            r#"["\u003c\u0026\u003e","next tuesday",false,-9223372036854775808,1e-7]]}]}"#
        )
    );
}

#[tokio::test]
async fn large_results_are_streamed() {
    let (_temp_dir, server) = start_with_pet_table().await;
    let sql = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<200000) SELECT i, 'text' FROM n";
    let response = server.post("/db/query", &format!("[\"{sql}\"]")).await;
    assert_eq!(
        response.json()["results"][0]["values"].as_array().unwrap().len(),
        200_000
    );
    assert_eq!(response.header("transfer-encoding"), Some("chunked"));
    let timeout = server
        .post(
            "/db/query?db_timeout=1ms",
            &format!("[\"{}\"]", sql.replace("200000", "1e9")),
        )
        .await;
    assert_eq!(timeout.json()["results"][0]["error"], "query timeout");
}

#[tokio::test]
async fn invalid_input_returns_an_error_and_has_no_effect() {
    let (_temp_dir, server) = start_with_pet_table().await;
    let deep = "[".repeat(100_000);
    for (body, status, text) in [
        ("", 400, "invalid JSON body: "),
        ("[\"SELECT 1\"", 400, "invalid JSON body: "),
        (deep.as_str(), 400, "invalid request: "),
        ("{}", 400, "invalid request: "),
        ("[]", 400, "no statements: "),
        (
            "[[\"SELECT ?\",{\"a\":{}}]]",
            400,
            "unsupported type map[string]interface {}: list the parameters directly after",
        ),
    ] {
        let response = server.post("/db/execute", body).await;
        assert_eq!(response.status, status);
        assert!(response.body.starts_with(text), "{}", response.body);
    }
    for sql in [
        "PRAGMA journal_mode=DELETE",
        "PRAGMA synchronous=OFF",
        "PRAGMA wal_checkpoint",
    ] {
        for target in ["/db/execute", "/db/query", "/db/request"] {
            assert_eq!(
                server.post_text(target, &format!("[\"{sql}\"]")).await,
                r#"{"results":[],"error":"disallowed pragma"}"#
            );
        }
    }
    for sql in ["BEGIN", "COMMIT", "SAVEPOINT a", "ATTACH 'x' AS y"] {
        for target in ["/db/execute", "/db/query", "/db/request"] {
            let response = server.post(target, &format!("[\"{sql}\"]")).await.json();
            assert!(
                response["results"][0]["error"].is_string() || response["error"].is_string(),
                "{target} {sql}: {response}"
            );
        }
    }
    assert_eq!(server.get("/readyz").await.status, 200);
    assert_eq!(
        server
            .post_text("/db/execute", r#"["INSERT INTO pet(id) VALUES(5)"]"#)
            .await,
        r#"{"results":[{"last_insert_id":5,"rows_affected":1}]}"#
    );
}

#[tokio::test]
async fn idempotency_key_makes_a_retry_safe() {
    let (_temp_dir, server) = start_with_pet_table().await;
    let key = &[("idempotency-key", "order-7")];
    let body = r#"[["INSERT INTO pet(nick) VALUES(?)", "once"]]"#;
    let first = server.send(Method::POST, "/db/execute", key, body).await;
    let again = server.send(Method::POST, "/db/execute", key, body).await;
    assert_eq!(first.body, again.body);
    let other = server
        .send(Method::POST, "/db/execute", key, &body.replace("once", "twice"))
        .await;
    assert_eq!(other.status, 422, "{}", other.body);
    assert!(
        server
            .post_text("/db/query", r#"["SELECT count(*) FROM pet"]"#)
            .await
            .ends_with("[[1]]}]}")
    );
}

#[tokio::test]
async fn no_data_is_lost_after_sigterm_sigint_or_sigkill() {
    for signal in ["TERM", "INT", "KILL"] {
        let (_temp_dir, dir) = temp_data_dir();
        let mut server = TestServer::start(&dir, &["-node-id", "n1"]).await;
        server.post_text("/db/execute", CREATE_PET_TABLE).await;
        server
            .post_text("/db/execute", r#"["INSERT INTO pet(nick) VALUES('kept')"]"#)
            .await;
        let hash = server.get("/quorlite/hash").await.json()["hash"].clone();
        server.send_signal(signal);
        let status = server.wait_for_exit().await;
        assert_eq!(status.code(), (signal != "KILL").then_some(0), "{signal}");
        let addresses = Addresses {
            http: server.http.clone(),
            raft: server.raft.clone(),
        };
        let server = TestServer::spawn(&dir, &addresses, &["-node-id", "n1"]);
        server.wait_ready().await;
        assert_eq!(server.get("/quorlite/hash").await.json()["hash"], hash, "{signal}");
        let response = server.post_text("/db/query", r#"["SELECT nick FROM pet"]"#).await;
        assert!(response.contains("kept"), "{signal}: {response}");
    }
}

#[tokio::test]
async fn systemd_is_notified_of_readiness_and_shutdown() {
    let (temp_dir, dir) = temp_data_dir();
    let socket = temp_dir.path().join("notify");
    let systemd_socket = std::os::unix::net::UnixDatagram::bind(&socket).unwrap();
    systemd_socket.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let receive = || {
        let mut text = [0; 64];
        let length = systemd_socket.recv(&mut text).unwrap();
        String::from_utf8_lossy(&text[..length]).into_owned()
    };
    let setup = format!("export NOTIFY_SOCKET='{}'", socket.display());
    let mut server = TestServer::start_in_shell(&setup, &[], &dir, &[]).await;
    assert_eq!(receive(), "READY=1");
    server.send_signal("TERM");
    assert_eq!(receive(), "STOPPING=1");
    assert_eq!(server.wait_for_exit().await.code(), Some(0));
}

/// Source: <https://www.freedesktop.org/software/systemd/man/latest/sd_notify.html>.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn systemd_is_notified_through_an_abstract_socket() {
    let (_temp_dir, dir) = temp_data_dir();
    let name = dir.display().to_string();
    let address =
        <std::os::unix::net::SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name).unwrap();
    let systemd = std::os::unix::net::UnixDatagram::bind_addr(&address).unwrap();
    systemd.set_nonblocking(true).unwrap();
    let systemd = tokio::net::UnixDatagram::from_std(systemd).unwrap();
    let setup = format!("export NOTIFY_SOCKET='@{}'", dir.display());
    let _server = TestServer::start_in_shell(&setup, &[], &dir, &[]).await;
    let mut text = [0; 64];
    let received = tokio::time::timeout(TEST_TIMEOUT, systemd.recv(&mut text)).await;
    assert_eq!(&text[..received.unwrap().unwrap()], b"READY=1");
}

#[tokio::test]
async fn queued_writes_are_drained_at_shutdown() {
    let (_temp_dir, dir) = temp_data_dir();
    let args = ["-node-id", "n1", "-write-queue-timeout", "1h"];
    let mut server = TestServer::start(&dir, &args).await;
    server.post_text("/db/execute", CREATE_PET_TABLE).await;
    for _ in 0..3 {
        let response = server
            .post_text("/db/execute?queue", r#"["INSERT INTO pet(nick) VALUES('queued')"]"#)
            .await;
        assert!(response.contains("sequence_number"), "{response}");
    }
    server.send_signal("TERM");
    assert_eq!(server.wait_for_exit().await.code(), Some(0));
    let addresses = Addresses {
        http: server.http.clone(),
        raft: server.raft.clone(),
    };
    let server = TestServer::spawn(&dir, &addresses, &args);
    server.wait_ready().await;
    let response = server
        .post_text("/db/query", r#"["SELECT count(*) FROM pet WHERE nick='queued'"]"#)
        .await;
    assert!(response.contains("[[3]]"), "{response}");
}

#[tokio::test]
async fn snapshot_endpoint_takes_a_snapshot_only_after_changes() {
    let (_temp_dir, server) = start_with_pet_table().await;
    assert_eq!(server.post("/snapshot", "").await.status, 200);
    assert_eq!(server.post("/snapshot", "").await.status, 204);
    let status = server.get("/status?key=store.snapshot_store.snapshots").await;
    assert_eq!(status.json().as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn foreign_keys_flag_applies_only_when_it_is_added() {
    let (_temp_dir, dir) = temp_data_dir();
    let restart = async |args: &[&str], is_enforced: bool| {
        let server = TestServer::start(&dir, args).await;
        let settings = server.get("/quorlite/settings").await.json();
        assert_eq!(settings["foreign_keys"], is_enforced, "{args:?}");
        server
    };
    let server = restart(&[], false).await;
    server.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    server.stop().await;
    let server = restart(&["-fk"], true).await;
    server
        .post_text("/quorlite/settings", r#"{"foreign_keys": false}"#)
        .await;
    server.stop().await;
    // As after an upgrade, nothing shows that the flag is new.
    restart(&["-fk"], false).await.stop().await;
    restart(&[], false).await.stop().await;
    restart(&["-fk"], true).await.stop().await;
    restart(&["-fk=false"], true).await.stop().await;
}
