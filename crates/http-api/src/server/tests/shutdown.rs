//! Tests connection handling and graceful shutdown.

use http_wire::{Request, Response};
use hyper::Method;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::tests::TestServer;

#[tokio::test]
async fn shutdown_finishes_running_requests_and_stops_accepting() {
    let server = TestServer::start_leader().await;
    // The query runs long enough to be observed, even on a busy machine.
    let count =
        "WITH+RECURSIVE+c(n)+AS+(SELECT+1+UNION+ALL+SELECT+n%2B1+FROM+c+WHERE+n%3C3000000)+SELECT+count(*)+FROM+c";
    let target = format!("/db/query?q={count}");
    let request = server.send(Method::GET, &target, &[], "");
    let stopped = async {
        server.wait_until(|service| service.reads().queries.count() == 1).await;
        server.stop();
        while server.is_listening().await {
            tokio::task::yield_now().await;
        }
        server.wait_until_stopped().await;
    };
    let (response, ()) = tokio::join!(request, stopped);
    assert_eq!(response.status, 200);
    assert!(response.body.contains("[[3000000]]"), "{}", response.body);
}

#[tokio::test]
async fn unread_body_does_not_close_the_connection() {
    let server = TestServer::start_leader().await;
    let mut socket = TcpStream::connect(server.address().await).await.unwrap();
    for (method, target) in [("OPTIONS", "/db/query"), ("OPTIONS", "/nowhere"), ("POST", "/status")] {
        let head = Request::new(method, target, "").with_header("Content-Length", 6);
        socket.write_all(&head.encode()).await.unwrap();
        Response::read_head_async(&mut socket).await.unwrap();
        // Send the body only after the response has arrived.
        socket.write_all(b"a body").await.unwrap();
    }
}
