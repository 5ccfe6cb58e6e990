//! Tests protection against cross-site requests, DNS rebinding, connection exhaustion and other local users.

use std::fs::Permissions;
use std::io::Write;
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;

use http_wire::Request;
use hyper::Method;
use launcher::{Addresses, TestServer};

use crate::support::server::{run_quorlited, send_get, temp_data_dir};

#[tokio::test]
async fn cross_origin_write_is_rejected() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let text = ("content-type", "text/plain");
    let cross_origin_headers = &[text, ("origin", "http://other.example")];
    let rejected = server
        .send(Method::POST, "/db/execute", cross_origin_headers, "CREATE TABLE x(a)")
        .await;
    assert_eq!(rejected.status, 403);
    assert!(
        rejected.body.contains("-http-allow-origin http://other.example"),
        "{}",
        rejected.body
    );
    let own = format!("http://{}", server.http);
    let own = &[text, ("origin", own.as_str())];
    let created = server.send(Method::POST, "/db/execute", own, "CREATE TABLE x(a)").await;
    assert_eq!(created.body, r#"{"results":[{}]}"#);

    // DNS rebinding: an attacker's host name resolves to this machine.
    let response = send_get(&server, "/db/query?q=SELECT+1", &[("Host", "other.example")]);
    assert_eq!(response.status, 403, "{response}");
    assert!(response.text().contains("-http-allow-origin"), "{response}");
    // Load balancer health checks may use any host name.
    let response = send_get(&server, "/readyz", &[("Host", "other.example")]);
    assert_eq!(response.status, 200, "{response}");
}

#[tokio::test]
async fn cross_site_image_request_runs_no_sql() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    // The headers that Chromium sends for `<img src="http://localhost:4001/db/query?q=…">`.
    let image = [
        ("Accept", "image/avif,image/webp,*/*;q=0.8"),
        ("Sec-Fetch-Site", "cross-site"),
        ("Sec-Fetch-Mode", "no-cors"),
        ("Sec-Fetch-Dest", "image"),
        ("Referer", "http://other.example/"),
        ("Accept-Language", "en-US,en;q=0.9"),
    ];
    for target in ["/db/query?q=SELECT+1", "/db/backup", "/db/sql?q=SELECT+1"] {
        let rejected = send_get(&server, target, &image);
        assert_eq!(rejected.status, 403, "{rejected}");
        assert!(
            rejected.text().contains("-http-allow-origin http://other.example"),
            "{rejected}"
        );
    }
    for target in ["/console/", "/status", "/nodes", "/metrics", "/readyz"] {
        let linked = send_get(&server, target, &image);
        assert_eq!(linked.status, 200, "{linked}");
    }
}

#[tokio::test]
async fn node_warns_once_if_it_is_open_to_the_network() {
    for (host, has_users, count) in [("0.0.0.0", false, 1), ("0.0.0.0", true, 0), ("127.0.0.1", false, 0)] {
        let (temp_dir, dir) = temp_data_dir();
        let users = temp_dir.path().join("users.json");
        std::fs::write(&users, r#"[{"username": "*", "perms": ["ready"]}]"#).unwrap();
        let addresses = Addresses::free();
        let address = addresses.http.replace("127.0.0.1", host);
        let mut args = vec!["-http-addr", &address, "-http-adv-addr", &addresses.http];
        if has_users {
            args.extend(["-auth", users.to_str().unwrap()]);
        }
        let server = TestServer::spawn(&dir, &addresses, &args);
        server.wait_ready().await;
        assert_eq!(
            server.log().matches("authentication is disabled").count(),
            count,
            "{args:?}"
        );
    }
}

#[tokio::test]
async fn dns_rebinding_is_rejected_on_a_public_address() {
    let (_temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    let wildcard_addr = addresses.http.replace("127.0.0.1", "0.0.0.0");
    let args = ["-http-addr", &wildcard_addr, "-http-adv-addr", "n1.example:4001"];
    let server = TestServer::spawn(&dir, &addresses, &args);
    server.wait_ready().await;
    // Over plain HTTP, a same-origin request has neither an Origin nor a Sec-Fetch-Site header.
    let query_with = |headers: &[(&str, &str)]| send_get(&server, "/db/query?q=SELECT+1", headers);
    let rejected = query_with(&[("Host", "other.example"), ("Accept-Language", "en")]);
    assert_eq!(rejected.status, 403, "{rejected}");
    assert!(
        rejected.text().contains("-http-allow-origin https://other.example"),
        "{rejected}"
    );
    for headers in [
        &[("Host", "n1.example"), ("Referer", "http://n1.example/")][..],
        &[("Host", "quorlite:4001"), ("Referer", "http://quorlite:4001/")],
        &[("Host", "other.example")],
        &[
            ("Host", "other.example"),
            ("Accept-Language", "*"),
            ("Sec-Fetch-Mode", "cors"),
        ],
    ] {
        let response = query_with(headers);
        assert_eq!(response.status, 200, "{headers:?}: {response}");
    }
}

#[tokio::test]
async fn allowed_origin_can_write() {
    let (_temp_dir, dir) = temp_data_dir();
    let sites = "https://app.example, http://other.example";
    let server = TestServer::start(&dir, &["-http-allow-origin", sites]).await;
    let cross_origin_headers = &[("content-type", "text/plain"), ("origin", "http://other.example")];
    let created = server
        .send(Method::POST, "/db/execute", cross_origin_headers, "CREATE TABLE x(a)")
        .await;
    assert_eq!(created.body, r#"{"results":[{}]}"#);
    assert_eq!(
        created.header("access-control-allow-origin"),
        Some("http://other.example")
    );
}

#[tokio::test]
async fn connection_flood_does_not_lock_out_other_clients() {
    let request = Request::post("/db/execute", "[]").encode();
    // Send nothing, a part of the head, or a part of the body.
    let partial_requests = [0, 32, request.len() - 1].map(|length| &request[..length]);
    let (_temp_dir, dir) = temp_data_dir();
    // Only some of the 256 file descriptors are available for HTTP connections, so 300 connections exceed the limit.
    let server = TestServer::start_in_shell("ulimit -n 256", &[], &dir, &["-http-stall-timeout", "1s"]).await;
    let mut sockets = Vec::new();
    for partial in partial_requests.iter().cycle().take(300) {
        let mut socket = TcpStream::connect(&server.http).unwrap();
        // The server may already have closed the connection.
        socket.write_all(partial).ok();
        sockets.push(socket);
    }
    server.wait_ready().await;
    let created = server.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    assert_eq!(created.body, r#"{"results":[{}]}"#);
}

#[tokio::test]
async fn only_a_new_data_directory_is_made_private() {
    let (_temp_dir, dir) = temp_data_dir();
    for expected in [0o750, 0o755] {
        let server = TestServer::start_in_shell("umask 022", &[], &dir, &["-node-id", "n1"]).await;
        assert_eq!(dir.metadata().unwrap().permissions().mode() & 0o777, expected);
        server.stop().await;
        std::fs::remove_dir_all(&dir).unwrap();
        std::fs::create_dir(&dir).unwrap();
        std::fs::set_permissions(&dir, Permissions::from_mode(0o755)).unwrap();
    }
}

#[tokio::test]
async fn only_the_group_can_read_the_rows_in_an_existing_data_directory() {
    let (_temp_dir, dir) = temp_data_dir();
    let mode = |name: &str| dir.join(name).metadata().unwrap().permissions().mode() & 0o777;
    // An earlier release has left `db` open to everyone.
    std::fs::create_dir_all(dir.join("db")).unwrap();
    std::fs::set_permissions(dir.join("db"), Permissions::from_mode(0o755)).unwrap();
    let server = TestServer::start_in_shell("umask 022", &[], &dir, &["-node-id", "n1"]).await;
    server.post_text("/quorlite/settings", r#"{"changes": true}"#).await;
    server
        .post_text("/db/execute", r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"]"#)
        .await;
    server.stop().await;
    assert_eq!(
        ["db", "log", "cdc", "db.sqlite"].map(mode),
        [0o750, 0o750, 0o750, 0o640]
    );
}

#[test]
fn fatal_errors_do_not_quote_inline_json() {
    for flag in ["-auth", "-auto-backup", "-auto-restore", "-cdc-config"] {
        let (_temp_dir, dir) = temp_data_dir();
        let (exit, _, log) = run_quorlited(&[flag, r#"{"key":"s3cret"}"#, dir.to_str().unwrap()]);
        assert!(exit == Some(1) && !log.contains("s3cret"), "{flag}: {log}");
    }
}
