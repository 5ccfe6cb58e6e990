//! A minimal HTTP/1.1 client that sends the method, path, headers and body of a request exactly as they are given. It
//! never follows redirects, retries requests or normalizes paths.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// The request to send.
#[derive(Debug, Default)]
pub struct Request<'a> {
    /// The HTTP method, e.g. `GET`.
    pub method: &'a str,
    /// The path and query string, exactly as they are sent.
    pub target: &'a str,
    /// Headers to send unchanged. [`send`] adds `Host`, `Content-Length` and `Connection` headers after them.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
}

/// A complete HTTP response.
#[derive(Debug)]
pub struct Response {
    /// The status code.
    pub status: u16,
    /// The headers, in the order and case in which they were received.
    pub headers: Vec<(String, String)>,
    /// The body, with any chunked encoding removed.
    pub body: Vec<u8>,
}

impl Response {
    /// Returns the value of the first header called `name`, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(found, _)| found.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }
}

/// Sends a GET request.
pub fn get(addr: &str, target: &str) -> Result<Response> {
    send(
        addr,
        &Request {
            method: "GET",
            target,
            ..Request::default()
        },
    )
}

/// Sends `request` to `addr` on a new connection and reads the complete response.
pub fn send(addr: &str, request: &Request<'_>) -> Result<Response> {
    let mut stream = TcpStream::connect(addr).with_context(|| format!("connect to {addr}"))?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    let mut head = format!("{} {} HTTP/1.1\r\n", request.method, request.target);
    for (name, value) in &request.headers {
        head += &format!("{name}: {value}\r\n");
    }
    head += &format!(
        "Host: {addr}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        request.body.len()
    );
    stream.write_all(head.as_bytes())?;
    stream.write_all(&request.body)?;
    let mut raw = Vec::new();
    stream.read_to_end(&mut raw).context("could not read the response")?;
    parse_response(&raw, request.method == "HEAD")
}

fn parse_response(raw: &[u8], is_head: bool) -> Result<Response> {
    let end = raw
        .windows(4)
        .position(|window| window == b"\r\n\r\n")
        .context("response headers are not terminated")?;
    let head = std::str::from_utf8(&raw[..end]).context("headers are not valid UTF-8")?;
    let mut lines = head.split("\r\n");
    let status = lines
        .next()
        .and_then(|line| line.split(' ').nth(1))
        .context("no status line")?;
    let headers = lines
        .map(|line| {
            line.split_once(':')
                .map(|(name, value)| (name.to_owned(), value.trim().to_owned()))
        })
        .collect::<Option<_>>()
        .context("a header without a colon")?;
    let mut response = Response {
        status: status.parse().context("no status")?,
        headers,
        body: Vec::new(),
    };
    let rest = &raw[end + 4..];
    response.body = match response.header("Transfer-Encoding") {
        _ if is_head => rest.to_vec(),
        Some("chunked") => decode_chunked(rest)?,
        _ => rest.to_vec(),
    };
    if let (false, Some(length)) = (is_head, response.header("Content-Length")) {
        ensure!(
            length == response.body.len().to_string(),
            "Content-Length is {length}, but the body has {} bytes",
            response.body.len()
        );
    }
    Ok(response)
}

fn decode_chunked(mut rest: &[u8]) -> Result<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let at = rest
            .windows(2)
            .position(|window| window == b"\r\n")
            .context("the body ends before its last chunk")?;
        let size = std::str::from_utf8(&rest[..at]).context("chunk size is not valid UTF-8")?;
        let size = usize::from_str_radix(size, 16).context("chunk size is not a number")?;
        let chunk = rest.get(at + 2..at + 2 + size).context("truncated chunk")?;
        if size == 0 {
            return Ok(body);
        }
        body.extend(chunk);
        rest = rest.get(at + 2 + size + 2..).context("unterminated chunk")?;
    }
}
