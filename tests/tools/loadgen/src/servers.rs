//! The baseline servers, called "bare" servers in the report. Each is a single-threaded hyper server that does the
//! minimum work needed to handle a request.
//!
//! Do not change what these servers do, because Quorlite's performance is measured relative to them.

pub mod read;
pub mod replicated;
pub mod write;

use std::io::Write;
use std::net::TcpListener;
use std::rc::Rc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;

/// The request handler of a baseline server.
pub trait Handler: 'static {
    /// Handles a request to `path` and returns the response body.
    fn handle(&self, path: &str, body: Bytes) -> impl Future<Output = anyhow::Result<Bytes>>;
}

/// Listens on a free loopback port, prints `listening ADDRESS`, and serves requests until the process exits.
pub fn serve<H: Handler>(create_handler: impl FnOnce() -> anyhow::Result<H>) -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(tokio::task::LocalSet::new().run_until(async {
        let handler = Rc::new(create_handler()?);
        let address = listener.local_addr()?;
        let listener = tokio::net::TcpListener::from_std(listener)?;
        writeln!(std::io::stdout(), "listening {address}")?;
        loop {
            let (stream, _) = listener.accept().await?;
            stream.set_nodelay(true)?;
            let handler = Rc::clone(&handler);
            let service = service_fn(move |request| handle_request(Rc::clone(&handler), request));
            tokio::task::spawn_local(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    }))
}

async fn handle_request<H: Handler>(
    handler: Rc<H>,
    request: Request<Incoming>,
) -> anyhow::Result<Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();
    let response_body = handler.handle(head.uri.path(), body).await?;
    let content_type = hyper::header::HeaderValue::from_static("application/json; charset=utf-8");
    let mut response = Response::new(Full::new(response_body));
    response.headers_mut().insert(hyper::header::CONTENT_TYPE, content_type);
    Ok(response)
}
