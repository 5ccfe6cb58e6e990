//! Tests connection handling and graceful shutdown.

use bytes::Bytes;
use futures_util::stream;
use http_guard::stream::configure_http1;
use http_wire::{Request, Response};
use hyper::Method;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use service::TruncatedBody;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::server::ResponseBody;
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

#[tokio::test]
async fn body_that_fails_at_once_is_truncated_after_the_head() {
    let service = service_fn(async |_| {
        let chunks = stream::iter([Ok(Bytes::from("rows")), Err(TruncatedBody::leader_lost())]);
        let payload = service::ResponseBody::Stream(Box::pin(chunks)).into();
        Ok::<_, !>(hyper::Response::new(ResponseBody::new(payload, None)))
    });
    let (mut client, server) = tokio::io::duplex(4096);
    let request = Request::new("GET", "/db/query", "");
    client.write_all(&request.encode()).await.unwrap();

    let served = configure_http1().serve_connection(TokioIo::new(server), service).await;

    assert!(served.is_err());
    let mut received = String::new();
    client.read_to_string(&mut received).await.unwrap();
    assert!(received.starts_with("HTTP/1.1 200 OK\r\n"), "{received:?}");
    // The empty chunk that ends a complete body is missing.
    assert!(received.ends_with("\r\n\r\n4\r\nrows\r\n"), "{received:?}");
}
