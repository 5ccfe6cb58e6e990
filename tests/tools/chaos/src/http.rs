//! A minimal blocking HTTP/1.1 client with deadlines.
//!
//! Its errors distinguish a request that was never sent from a request that may have been executed; see [`SendError`].

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddrV4, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::secure::{ClientStream, SecuritySettings};

const CONNECT_TIMEOUT: Duration = Duration::from_millis(1000);

/// Maximum size of a response body.
const BODY_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Why a request has no response.
#[derive(Debug)]
pub enum SendError {
    /// The connection could not be established, so nothing was sent.
    NotSent,
    /// The request may have been sent, but no complete response arrived.
    NoResponse,
}

/// An HTTP response.
#[derive(Debug)]
pub struct ClientResponse {
    /// The status code.
    pub status: u16,
    /// The Raft log index from the `X-Quorlite-Index` header, if present.
    pub index: Option<u64>,
    /// The body.
    pub body: Vec<u8>,
}

/// An HTTP request.
#[derive(Debug, Clone, Copy)]
pub struct ClientRequest<'r> {
    /// The method.
    pub method: &'r str,
    /// Path and query.
    pub path: &'r str,
    /// The body.
    pub body: &'r str,
    /// The names and values of additional headers.
    pub headers: &'r [(&'r str, &'r str)],
}

/// A connection to one address, opened on demand.
pub struct HttpConnection {
    address: SocketAddrV4,
    security: Option<Arc<SecuritySettings>>,
    stream: Option<BufReader<ClientStream>>,
}

impl HttpConnection {
    /// Creates a connection without opening it. It uses TLS and authentication if `security` is set.
    pub fn new(address: SocketAddrV4, security: Option<Arc<SecuritySettings>>) -> HttpConnection {
        HttpConnection {
            address,
            security,
            stream: None,
        }
    }

    /// Sends a request and waits up to `timeout` for the response. After an error, the next request opens a new
    /// connection.
    pub fn send(&mut self, request: ClientRequest<'_>, timeout: Duration) -> Result<ClientResponse, SendError> {
        let deadline = Instant::now() + timeout;
        let mut stream = match self.stream.take() {
            // Do not reuse a connection that the node has closed. The request would fail after being sent, and its
            // outcome would have to be treated as unknown.
            Some(stream) if is_reusable(stream.get_ref().socket()) => stream,
            Some(_) | None => BufReader::new(self.connect().map_err(|_| SendError::NotSent)?),
        };
        let (response, should_close) = self
            .send_and_read_response(&mut stream, request, deadline)
            .ok_or(SendError::NoResponse)?;
        if !should_close {
            self.stream = Some(stream);
        }
        Ok(response)
    }

    /// Passes each line of a streaming response to `on_line`, until `deadline` passes, `on_line` returns `false`, or
    /// the connection closes.
    pub fn stream_lines(&mut self, path: &str, deadline: Instant, mut on_line: impl FnMut(&[u8]) -> bool) {
        let Ok(socket) = self.connect() else { return };
        let mut stream = BufReader::new(socket);
        let request = ClientRequest {
            method: "GET",
            path,
            body: "",
            headers: &[],
        };
        let Some((200, ResponseHeaders { is_chunked: true, .. })) =
            self.send_and_read_headers(&mut stream, request, deadline)
        else {
            return;
        };
        let mut rest = Vec::new();
        while let Some(chunk) = read_chunk(&mut stream, deadline).filter(|chunk| !chunk.is_empty()) {
            rest.extend(chunk);
            while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = rest.drain(..=end).collect();
                if line.len() > 1 && !on_line(&line) {
                    return;
                }
            }
        }
    }

    fn connect(&self) -> std::io::Result<ClientStream> {
        let socket = TcpStream::connect_timeout(&self.address.into(), CONNECT_TIMEOUT)?;
        socket.set_nodelay(true)?;
        let Some(security) = &self.security else {
            return Ok(ClientStream::Plain(socket));
        };
        socket.set_read_timeout(Some(CONNECT_TIMEOUT))?;
        socket.set_write_timeout(Some(CONNECT_TIMEOUT))?;
        security.handshake(self.address, socket)
    }

    /// Sends a request and reads the whole response. Returns the response, and whether the server will close the
    /// connection afterwards.
    fn send_and_read_response(
        &self,
        stream: &mut BufReader<ClientStream>,
        request: ClientRequest<'_>,
        deadline: Instant,
    ) -> Option<(ClientResponse, bool)> {
        let (status, headers) = self.send_and_read_headers(stream, request, deadline)?;
        let body = if headers.is_chunked {
            read_chunked_body(stream, deadline)?
        } else {
            read_bytes(stream, headers.length, deadline)?
        };
        let response = ClientResponse {
            status,
            index: headers.index,
            body,
        };
        Some((response, headers.should_close))
    }

    /// Sends a request and reads the status and headers of the response.
    fn send_and_read_headers(
        &self,
        stream: &mut BufReader<ClientStream>,
        request: ClientRequest<'_>,
        deadline: Instant,
    ) -> Option<(u16, ResponseHeaders)> {
        let ClientRequest {
            method,
            path,
            body,
            headers,
        } = request;
        let lines: Vec<_> = headers
            .iter()
            .map(|(name, value)| format!("{name}: {value}\r\n"))
            .collect();
        let header = lines.concat();
        let user = self
            .security
            .as_ref()
            .map_or("", |security| security.authorization_header());
        let (address, length) = (self.address, body.len());
        let text = format!(
            "{method} {path} HTTP/1.1\r\nHost: {address}\r\n{user}{header}Content-Length: {length}\r\n\r\n{body}"
        );
        stream
            .get_ref()
            .socket()
            .set_write_timeout(Some(time_left(deadline)?))
            .ok()?;
        stream.get_mut().write_all(text.as_bytes()).ok()?;
        let status = read_line(stream, deadline)?.split(' ').nth(1)?.parse().ok()?;
        let mut headers = ResponseHeaders::default();
        loop {
            let line = read_line(stream, deadline)?;
            if line.is_empty() {
                break;
            }
            headers.parse_line(&line);
        }
        Some((status, headers))
    }
}

/// Returns whether an idle connection can be reused: the peer has neither closed it nor sent unexpected data.
fn is_reusable(stream: &TcpStream) -> bool {
    let mut byte = [0];
    let peeked = stream.set_nonblocking(true).and_then(|()| stream.peek(&mut byte));
    let is_waiting = peeked.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock);
    is_waiting && stream.set_nonblocking(false).is_ok()
}

/// The response headers that this client uses.
#[derive(Default)]
struct ResponseHeaders {
    length: usize,
    is_chunked: bool,
    should_close: bool,
    index: Option<u64>,
}

impl ResponseHeaders {
    fn parse_line(&mut self, line: &str) {
        let Some((name, value)) = line.split_once(':') else {
            return;
        };
        let value = value.trim();
        match name.to_ascii_lowercase().as_str() {
            "content-length" => self.length = value.parse().unwrap_or(0),
            "transfer-encoding" => self.is_chunked = value.eq_ignore_ascii_case("chunked"),
            "connection" => self.should_close = value.eq_ignore_ascii_case("close"),
            "x-quorlite-index" => self.index = value.parse().ok(),
            _ => {}
        }
    }
}

fn time_left(deadline: Instant) -> Option<Duration> {
    deadline
        .checked_duration_since(Instant::now())
        .filter(|left| !left.is_zero())
}

/// Reads a line and strips its CRLF.
fn read_line(stream: &mut BufReader<ClientStream>, deadline: Instant) -> Option<String> {
    let mut line = Vec::new();
    stream
        .get_ref()
        .socket()
        .set_read_timeout(Some(time_left(deadline)?))
        .ok()?;
    let length = stream.read_until(b'\n', &mut line).ok()?;
    let text = line[..length].strip_suffix(b"\r\n")?;
    String::from_utf8(text.to_vec()).ok()
}

fn read_bytes(stream: &mut BufReader<ClientStream>, length: usize, deadline: Instant) -> Option<Vec<u8>> {
    let mut bytes = vec![0; Some(length).filter(|length| *length <= BODY_BYTES_MAX)?];
    let mut filled = 0;
    while filled < length {
        stream
            .get_ref()
            .socket()
            .set_read_timeout(Some(time_left(deadline)?))
            .ok()?;
        let more @ 1.. = stream.read(&mut bytes[filled..]).ok()? else {
            return None;
        };
        filled += more;
    }
    Some(bytes)
}

fn read_chunked_body(stream: &mut BufReader<ClientStream>, deadline: Instant) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let chunk = read_chunk(stream, deadline)?;
        if chunk.is_empty() {
            return Some(body);
        }
        body.extend(chunk);
        if body.len() > BODY_BYTES_MAX {
            return None;
        }
    }
}

/// Reads the next chunk of a body. An empty chunk marks the end.
fn read_chunk(stream: &mut BufReader<ClientStream>, deadline: Instant) -> Option<Vec<u8>> {
    let length = usize::from_str_radix(&read_line(stream, deadline)?, 16).ok()?;
    let chunk = read_bytes(stream, length, deadline)?;
    read_line(stream, deadline)?;
    Some(chunk)
}

#[cfg(test)]
mod tests;
