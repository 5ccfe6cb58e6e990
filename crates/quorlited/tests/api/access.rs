//! Clients that are kept out, pages of other web sites among them, and one that would keep out everybody else.

use std::io::{Read, Write};
use std::net::TcpStream;

use hyper::Method;

use crate::server::{Addresses, Server, folder};

#[tokio::test]
async fn a_page_of_another_site_cannot_write() {
    let (_held, dir) = folder();
    let server = Server::start(&dir, &[]).await;
    let text = ("content-type", "text/plain");
    let foreign = &[text, ("origin", "http://other.example")];
    let refused = server
        .send(Method::POST, "/db/execute", foreign, "CREATE TABLE x(a)")
        .await;
    assert_eq!(refused.status, 403);
    assert!(
        refused.body.contains("-http-allow-origin http://other.example"),
        "{}",
        refused.body
    );
    let own = format!("http://{}", server.http);
    let own = &[text, ("origin", own.as_str())];
    let created = server.send(Method::POST, "/db/execute", own, "CREATE TABLE x(a)").await;
    assert_eq!(created.body, r#"{"results":[{}]}"#);

    // The name of a site that resolves to this machine.
    let answer = ask(&server, "/db/query?q=SELECT+1", "Host: other.example");
    assert!(answer.starts_with("HTTP/1.1 403"), "{answer}");
    assert!(answer.contains("-http-allow-origin"), "{answer}");
    // A load balancer.
    let answer = ask(&server, "/readyz", "Host: other.example");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

/// Sends a GET with these headers and no others, and returns the whole answer.
pub fn ask(server: &Server, target: &str, headers: &str) -> String {
    let mut socket = TcpStream::connect(&server.http).unwrap();
    let request = format!("GET {target} HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n");
    socket.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).unwrap();
    answer
}

#[tokio::test]
async fn an_image_of_another_site_runs_no_sql() {
    let (_held, dir) = folder();
    let server = Server::start(&dir, &[]).await;
    // The headers of Chromium for <img src="http://localhost:4001/db/query?q=…">.
    let image = format!(
        "Host: {}\r\nAccept: image/avif,image/webp,*/*;q=0.8\r\nSec-Fetch-Site: cross-site\r\nSec-Fetch-Mode: no-cors\r\n\
         Sec-Fetch-Dest: image\r\nReferer: http://other.example/\r\nAccept-Language: en-US,en;q=0.9",
        server.http
    );
    for target in ["/db/query?q=SELECT+1", "/db/backup", "/db/sql?q=SELECT+1"] {
        let refused = ask(&server, target, &image);
        assert!(refused.starts_with("HTTP/1.1 403"), "{refused}");
        assert!(refused.contains("-http-allow-origin http://other.example"), "{refused}");
    }
    for target in ["/console/", "/status", "/nodes", "/metrics", "/readyz"] {
        let linked = ask(&server, target, &image);
        assert!(linked.starts_with("HTTP/1.1 200"), "{linked}");
    }
}

#[tokio::test]
async fn a_rebound_name_gets_nowhere_on_a_node_of_the_network() {
    let (_held, dir) = folder();
    let addresses = Addresses::free();
    let everywhere = addresses.http.replace("127.0.0.1", "0.0.0.0");
    let words = ["-http-addr", &everywhere, "-http-adv-addr", "n1.example:4001"];
    let server = Server::launch(&dir, &addresses, &words);
    server.until_ready().await;
    // A page sends neither Origin nor Sec-Fetch-Site to its own name over plain HTTP.
    let answer_to = |headers: &str| ask(&server, "/db/query?q=SELECT+1", headers);
    let refused = answer_to("Host: other.example\r\nAccept-Language: en");
    assert!(refused.starts_with("HTTP/1.1 403"), "{refused}");
    assert!(
        refused.contains("-http-allow-origin https://other.example"),
        "{refused}"
    );
    for headers in [
        "Host: n1.example\r\nAccept-Language: en",
        "Host: quorlite:4001\r\nAccept-Language: en",
        "Host: other.example",
        "Host: other.example\r\nAccept-Language: *\r\nSec-Fetch-Mode: cors",
    ] {
        let answered = answer_to(headers);
        assert!(answered.starts_with("HTTP/1.1 200"), "{headers}: {answered}");
    }
}

#[tokio::test]
async fn a_site_that_is_allowed_can_write() {
    let (_held, dir) = folder();
    let sites = "https://app.example, http://other.example";
    let server = Server::start(&dir, &["-http-allow-origin", sites]).await;
    let foreign = &[("content-type", "text/plain"), ("origin", "http://other.example")];
    let created = server
        .send(Method::POST, "/db/execute", foreign, "CREATE TABLE x(a)")
        .await;
    assert_eq!(created.body, r#"{"results":[{}]}"#);
    assert_eq!(
        created.header("access-control-allow-origin"),
        Some("http://other.example")
    );
}

#[tokio::test]
async fn a_client_that_takes_all_connections_keeps_nobody_out() {
    const BEGINNINGS: [&[u8]; 3] = [
        b"",
        b"GET /readyz HTTP/1.1\r\nHost: ",
        b"POST /db/execute HTTP/1.1\r\nHost: n\r\nContent-Length: 9\r\n\r\n[",
    ];
    let (_held, dir) = folder();
    // Half of the files are for connections.
    let server = Server::start_after("ulimit -n 256", &[], &dir, &["-http-stall-timeout", "1s"]).await;
    let mut held = Vec::new();
    for beginning in BEGINNINGS.iter().cycle().take(300) {
        let mut socket = TcpStream::connect(&server.http).unwrap();
        // It may have been refused.
        socket.write_all(beginning).ok();
        held.push(socket);
    }
    server.until_ready().await;
    let created = server.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    assert_eq!(created.body, r#"{"results":[{}]}"#);
}
