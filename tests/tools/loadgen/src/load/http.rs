//! A minimal HTTP/1.1 client with one keep-alive connection.

use std::io::Write as _;

use anyhow::ensure;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// A keep-alive connection with at most one request in flight.
pub struct HttpConnection {
    stream: TcpStream,
    host: String,
    /// The current request, and then its response.
    buffer: Vec<u8>,
}

impl HttpConnection {
    /// Wraps a connected socket. `host` is the value of the `Host` header.
    pub fn new(stream: TcpStream, host: &str) -> Self {
        Self {
            stream,
            host: host.to_owned(),
            buffer: Vec::with_capacity(4096),
        }
    }

    /// Sends a JSON request and returns the response body. Fails unless the status is 200.
    ///
    /// The chunk sizes are not removed from a chunked body. Only responses to bulk writes and scans are large enough
    /// to be chunked, and they are searched rather than parsed.
    pub async fn post(&mut self, path: &str, body: &str) -> anyhow::Result<&str> {
        let host = &self.host;
        let length = body.len();
        self.buffer.clear();
        write!(
            self.buffer,
            "POST {path} HTTP/1.1\r\nHost: {host}\r\nContent-Type: application/json\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        )?;
        self.stream.write_all(&self.buffer).await?;
        self.buffer.clear();
        let body_offset = loop {
            let count = self.stream.read_buf(&mut self.buffer).await?;
            ensure!(count > 0, "the server closed the connection");
            if let Some(offset) = find_complete_body(&self.buffer) {
                break offset;
            }
        };
        let response = str::from_utf8(&self.buffer)?;
        ensure!(
            response.starts_with("HTTP/1.1 200"),
            "request to {path} failed: {response}"
        );
        Ok(&response[body_offset..])
    }
}

/// Returns the offset of the response's body, or `None` if the response is incomplete.
fn find_complete_body(received: &[u8]) -> Option<usize> {
    let offset = received.windows(4).position(|bytes| bytes == b"\r\n\r\n")? + 4;
    let length = str::from_utf8(&received[..offset]).ok()?.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("content-length").then_some(value)
    });
    let is_complete = match length {
        Some(length) => received.len() >= offset + length.trim().parse::<usize>().ok()?,
        None => received.ends_with(b"\r\n0\r\n\r\n"),
    };
    is_complete.then_some(offset)
}
