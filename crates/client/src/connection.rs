//! A single keep-alive connection without TLS, for load generators.
//!
//! A load generator needs exactly one connection per simulated client, and shares its CPU with the server under test.
//! It therefore uses hyper directly, without the connection pool and URL handling of reqwest.

use bytes::Bytes;
use common::root_cause;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue};
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use crate::nodes::NodeList;
use crate::retry::TransportError;
use crate::settings::Credentials;

/// A connection to one of several nodes, which is opened by the first request. It never retries a request.
pub struct Connection {
    nodes: NodeList,
    /// The path prefix, without a trailing slash.
    prefix: String,
    authorization: Option<String>,
    sender: Option<SendRequest<Full<Bytes>>>,
}

impl Connection {
    /// Creates a connection that initially uses `hosts[first % hosts.len()]`. Each host has the form `HOST:PORT`, and
    /// `hosts` must not be empty.
    pub fn new(hosts: &[String], first: usize, credentials: Option<&Credentials>) -> Connection {
        Connection {
            nodes: NodeList::new(hosts, first % hosts.len()),
            prefix: String::new(),
            authorization: credentials.map(Credentials::header_value),
            sender: None,
        }
    }

    /// Adds `prefix`, such as `/quorlite/`, to the path of each request.
    #[must_use]
    pub fn with_prefix(mut self, prefix: &str) -> Connection {
        prefix.trim_end_matches('/').clone_into(&mut self.prefix);
        self
    }

    /// Returns the index of the host that receives the next request.
    pub fn node(&self) -> usize {
        self.nodes.current
    }

    /// Closes the connection and selects the next host, which will receive the next request.
    pub fn fail_over(&mut self) {
        self.sender = None;
        self.nodes.switch_to_next();
    }

    /// Posts JSON to `path`, which includes the query string. Returns the response's status and body.
    pub async fn post(&mut self, path: &'static str, body: Bytes) -> Result<(StatusCode, Bytes), TransportError> {
        let lost = |error: &dyn std::error::Error| TransportError::ConnectionLost(root_cause(error));
        let host = self.nodes.current_host();
        let request = match self.prefix.as_str() {
            "" => Request::post(Uri::from_static(path)),
            prefix => Request::post(format!("{prefix}{path}")),
        };
        let mut request = request
            .header(HOST, host)
            .header(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        let request = request.body(Full::new(body)).map_err(|error| lost(&error))?;
        // The node may have closed the connection after the previous response.
        if let Some(sender) = &mut self.sender
            && sender.ready().await.is_err()
        {
            self.sender = None;
        }
        let sender = match &mut self.sender {
            Some(sender) => sender,
            closed => {
                let opened = open(host).await;
                closed.insert(opened.map_err(|error| TransportError::Connect(format!("{host}: {error}")))?)
            }
        };
        let response = sender.send_request(request).await.map_err(|error| lost(&error))?;
        let status = response.status();
        let body = response.into_body().collect().await.map_err(|error| lost(&error))?;
        Ok((status, body.to_bytes()))
    }
}

async fn open(host: &str) -> std::io::Result<SendRequest<Full<Bytes>>> {
    let stream = TcpStream::connect(host).await?;
    stream.set_nodelay(true)?;
    let handshake = http1::handshake(TokioIo::new(stream)).await;
    let (sender, connection) = handshake.map_err(std::io::Error::other)?;
    // The task ends when `sender` is dropped. Its errors are also reported to the request in progress.
    tokio::spawn(connection);
    Ok(sender)
}
