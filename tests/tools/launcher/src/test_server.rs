//! Runs a server process and sends HTTP requests to it from asynchronous tests.

use std::path::Path;
use std::process::{Command, ExitStatus};

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{HeaderMap, Method, Request};
use hyper_util::rt::TokioIo;
use rustix::process::{Resource, Signal, getrlimit, setrlimit};
use serde_json::Value;
use test_wait::{Wait, wait_for, wait_until};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::ports::Addresses;
use crate::process::ServerProcess;
use crate::programs::find_program;

/// A server process, which is killed when dropped.
pub struct TestServer {
    process: ServerProcess,
    tls: Option<TlsConnector>,
    /// The `host:port` address of the HTTP API.
    pub http: String,
    /// The `host:port` address for connections from other nodes.
    pub raft: String,
}

/// A complete HTTP response.
#[derive(Debug)]
pub struct TestResponse {
    /// The status code.
    pub status: u16,
    /// The response headers.
    pub headers: HeaderMap,
    /// The body, decoded as UTF-8.
    pub body: String,
}

impl TestResponse {
    /// Returns the first value of the header `name`.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap())
    }

    /// Parses the body. Panics if it is not JSON.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.body))
    }

    /// Returns the integer value of a series in a response of `/metrics`, e.g. of `quorlite_reads_total{level="weak"}`.
    pub fn metric(&self, series: &str) -> Option<u64> {
        let mut lines = self.body.lines();
        lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
    }
}

/// Raises this process's soft limit on open files to the hard limit. Several tests open hundreds of connections each,
/// and can exceed the usual soft limit of 1,024 when they run concurrently.
fn raise_open_file_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    // macOS can reject a soft limit above `OPEN_MAX`, whatever the hard limit is.
    limit.current = if cfg!(target_os = "macos") {
        Some(10_240)
    } else {
        limit.maximum
    };
    setrlimit(Resource::Nofile, limit).unwrap();
}

impl TestServer {
    /// Starts a server on free ports and waits until it is ready.
    pub async fn start(dir: &Path, args: &[&str]) -> Self {
        let server = Self::spawn(dir, &Addresses::free(), args);
        server.wait_ready().await;
        server
    }

    /// Starts a server without waiting for it to become ready.
    pub fn spawn(dir: &Path, addresses: &Addresses, args: &[&str]) -> Self {
        Self::spawn_command(Command::new(find_program("quorlited")), dir, addresses, args)
    }

    /// Runs the shell commands `setup`, starts a server in the same shell, and waits until the server is ready. If
    /// `wrapper` is not empty, it is a command such as `unshare -m` that runs the shell.
    pub async fn start_in_shell(setup: &str, wrapper: &[&str], dir: &Path, args: &[&str]) -> Self {
        let server = Self::spawn_in_shell(setup, wrapper, dir, args);
        server.wait_ready().await;
        server
    }

    /// Like [`Self::start_in_shell`], but does not wait for the server to become ready.
    pub fn spawn_in_shell(setup: &str, wrapper: &[&str], dir: &Path, args: &[&str]) -> Self {
        let shell = [wrapper, &["sh", "-ec"]].concat();
        let mut command = Command::new(shell[0]);
        command
            .args(&shell[1..])
            .arg(format!("{setup}; exec \"$0\" \"$@\""))
            .arg(find_program("quorlited"));
        Self::spawn_command(command, dir, &Addresses::free(), args)
    }

    /// Returns the process ID.
    pub fn process_id(&self) -> u32 {
        self.process.id()
    }

    fn spawn_command(command: Command, dir: &Path, addresses: &Addresses, args: &[&str]) -> Self {
        raise_open_file_limit();
        Self {
            process: ServerProcess::start_node(command, addresses, args, dir).unwrap(),
            tls: None,
            http: addresses.http.clone(),
            raft: addresses.raft.clone(),
        }
    }

    /// Sets the TLS connector for requests to this server. `None` selects plain HTTP.
    pub fn with_tls(mut self, tls: Option<TlsConnector>) -> Self {
        self.tls = tls;
        self
    }

    /// See [`ServerProcess::expect_alarms`].
    pub fn expect_alarms(&mut self) {
        self.process.expect_alarms();
    }

    /// Returns everything that the server has logged so far.
    pub fn log(&self) -> String {
        self.process.log()
    }

    /// Waits until the log contains `text`.
    pub async fn wait_for_log(&self, text: &str) {
        wait_until(&format!("{text:?} in the log"), || self.log().contains(text)).await;
    }

    /// Sends the signal `name`, e.g. `TERM`.
    pub fn send_signal(&self, name: &str) {
        let sent = match name {
            "STOP" => self.process.pause(),
            "CONT" => self.process.send_signal(Signal::CONT),
            "HUP" => self.process.send_signal(Signal::HUP),
            "INT" => self.process.send_signal(Signal::INT),
            "KILL" => self.process.send_signal(Signal::KILL),
            "TERM" => self.process.send_signal(Signal::TERM),
            _ => panic!("unknown signal {name}"),
        };
        sent.unwrap();
    }

    /// Waits for the process to exit.
    pub async fn wait_for_exit(&mut self) -> ExitStatus {
        wait_for("the server to exit", || self.process.try_wait().unwrap()).await
    }

    /// Returns whether the process has exited, without waiting.
    pub fn has_exited(&mut self) -> bool {
        self.process.try_wait().unwrap().is_some()
    }

    /// Sends SIGTERM and asserts that the server exits successfully.
    pub async fn stop(mut self) {
        self.send_signal("TERM");
        let status = self.wait_for_exit().await;
        assert!(status.success(), "{status}");
    }

    /// Waits until `/readyz` returns 200.
    pub async fn wait_ready(&self) {
        self.wait_for("/readyz", |response| response.status == 200).await;
    }

    /// Sends GET requests for `target` until a response satisfies `predicate`, and returns that response. Panics after
    /// [`test_wait::TEST_TIMEOUT`].
    pub async fn wait_for(&self, target: &str, predicate: impl Fn(&TestResponse) -> bool) -> TestResponse {
        let wait = Wait::start();
        loop {
            let last = match self.try_send(Method::GET, target, &[], "").await {
                Ok(response) if predicate(&response) => return response,
                Ok(response) => format!("{} {}", response.status, response.body),
                Err(error) => error.to_string(),
            };
            wait.pause(format!("{}{target}: {last}", self.http)).await;
        }
    }

    /// Sends a GET request.
    pub async fn get(&self, target: &str) -> TestResponse {
        self.send(Method::GET, target, &[], "").await
    }

    /// Sends a POST request.
    pub async fn post(&self, target: &str, body: &str) -> TestResponse {
        self.send(Method::POST, target, &[], body).await
    }

    /// Sends a POST request and returns the response body.
    pub async fn post_text(&self, target: &str, body: &str) -> String {
        self.post(target, body).await.body
    }

    /// Sends a GET request, asserts that it succeeds, and returns the body as bytes.
    pub async fn download(&self, target: &str) -> Bytes {
        let response = self.send_request_bytes(Method::GET, target, &[], Bytes::new()).await;
        let (status, _, body) = response.unwrap_or_else(|error| panic!("{target}: {error}"));
        assert_eq!(status, 200, "{target}");
        body
    }

    /// Sends a POST request with a binary body, and returns the status and the response body.
    pub async fn post_bytes(&self, target: &str, body: Bytes) -> (u16, String) {
        let response = self.send_request_bytes(Method::POST, target, &[], body).await;
        let (status, _, body) = response.unwrap_or_else(|error| panic!("{target}: {error}"));
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    /// Sends a request on a new connection. Panics if there is no response.
    pub async fn send(&self, method: Method, target: &str, headers: &[(&str, &str)], body: &str) -> TestResponse {
        match self.try_send(method, target, headers, body).await {
            Ok(response) => response,
            Err(error) => panic!("{target}: {error}"),
        }
    }

    /// Sends a request, and returns an error instead of panicking if there is no response.
    pub async fn try_send(
        &self,
        method: Method,
        target: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<TestResponse, Box<dyn std::error::Error>> {
        let body = Bytes::copy_from_slice(body.as_bytes());
        let (status, headers, body) = self.send_request_bytes(method, target, headers, body).await?;
        Ok(TestResponse {
            status,
            headers,
            body: String::from_utf8(body.to_vec())?,
        })
    }

    async fn send_request_bytes(
        &self,
        method: Method,
        target: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Result<(u16, HeaderMap, Bytes), Box<dyn std::error::Error>> {
        let socket = TcpStream::connect(&self.http).await?;
        let mut sender = match &self.tls {
            Some(tls) => {
                let host = self.http.split(':').next().unwrap_or_default().to_owned();
                open_http_connection(tls.connect(ServerName::try_from(host)?, socket).await?).await?
            }
            None => open_http_connection(socket).await?,
        };
        let mut request = Request::builder().method(method).uri(target).header("host", &self.http);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Full::new(body))?;
        let (head, body) = sender.send_request(request).await?.into_parts();
        let body = body.collect().await?.to_bytes();
        Ok((head.status.as_u16(), head.headers, body))
    }
}

/// Opens an HTTP connection over `stream`.
async fn open_http_connection<S>(stream: S) -> hyper::Result<SendRequest<Full<Bytes>>>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (sender, connection) = handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    Ok(sender)
}
