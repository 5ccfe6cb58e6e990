//! A blocking keep-alive connection to a node, with a deadline for each request.
//!
//! Its errors distinguish a request that was never sent from a request that may have been executed; see [`SendError`].

use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::net::{SocketAddrV4, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use http_wire::{Request, Response};

use crate::secure::{AUTHORIZATION, ClientStream, SecuritySettings};

const CONNECT_TIMEOUT: Duration = Duration::from_millis(1000);

/// Why a request has no response.
#[derive(Debug)]
pub enum SendError {
    /// The connection could not be established, so nothing was sent.
    NotSent,
    /// The request may have been sent, but no complete response arrived.
    NoResponse,
}

/// A connection to one address, opened on demand.
pub struct HttpConnection {
    address: SocketAddrV4,
    security: Option<Arc<SecuritySettings>>,
    stream: Option<ClientStream>,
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
    pub fn send(&mut self, request: Request, timeout: Duration) -> Result<Response, SendError> {
        let deadline = Instant::now() + timeout;
        let mut stream = match self.stream.take() {
            // Do not reuse a connection that the node has closed. The request would fail after being sent, and its
            // outcome would have to be treated as unknown.
            Some(stream) if is_reusable(stream.socket()) => stream,
            Some(_) | None => self.connect().map_err(|_| SendError::NotSent)?,
        };
        let response = self
            .start_request(&mut stream, request, deadline)
            .and_then(|mut reader| Response::read(&mut reader))
            .map_err(|_| SendError::NoResponse)?;
        let connection = response.headers.get("Connection");
        if !connection.is_some_and(|value| value.eq_ignore_ascii_case("close")) {
            self.stream = Some(stream);
        }
        Ok(response)
    }

    /// Passes each line of a streaming response to `on_line`, until `deadline` passes, `on_line` returns `false`, or
    /// the connection closes.
    pub fn stream_lines(&mut self, path: &str, deadline: Instant, mut on_line: impl FnMut(&[u8]) -> bool) {
        let mut follow = || -> io::Result<()> {
            let mut stream = self.connect()?;
            let mut reader = self.start_request(&mut stream, Request::get(path), deadline)?;
            let head = Response::read_head(&mut reader)?;
            let mut body = BufReader::new(head.body_reader(reader)?);
            let mut line = Vec::new();
            while head.status == 200 && body.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
                if line.len() > 1 && !on_line(&line) {
                    break;
                }
                line.clear();
            }
            Ok(())
        };
        // Faults break streams all the time. The caller resumes after the last line that it has received.
        _ = follow();
    }

    fn connect(&self) -> io::Result<ClientStream> {
        let socket = TcpStream::connect_timeout(&self.address.into(), CONNECT_TIMEOUT)?;
        socket.set_nodelay(true)?;
        let Some(security) = &self.security else {
            return Ok(ClientStream::Plain(socket));
        };
        socket.set_read_timeout(Some(CONNECT_TIMEOUT))?;
        socket.set_write_timeout(Some(CONNECT_TIMEOUT))?;
        security.handshake(self.address, socket)
    }

    /// Sends a request, and returns a reader for its response.
    fn start_request<'s>(
        &self,
        stream: &'s mut ClientStream,
        request: Request,
        deadline: Instant,
    ) -> io::Result<BufReader<DeadlineReader<'s>>> {
        let authorization = self.security.as_ref().map(|_| ("Authorization", AUTHORIZATION));
        let request = request.with_header("Host", self.address).with_headers(authorization);
        stream.socket().set_write_timeout(Some(time_left(deadline)?))?;
        stream.write_all(&request.encode())?;
        Ok(BufReader::new(DeadlineReader { stream, deadline }))
    }
}

/// Reads from a stream until a deadline.
struct DeadlineReader<'s> {
    stream: &'s mut ClientStream,
    deadline: Instant,
}

impl Read for DeadlineReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.socket().set_read_timeout(Some(time_left(self.deadline)?))?;
        self.stream.read(buffer)
    }
}

/// Returns whether an idle connection can be reused: the peer has neither closed it nor sent unexpected data.
fn is_reusable(stream: &TcpStream) -> bool {
    let mut byte = [0];
    let peeked = stream.set_nonblocking(true).and_then(|()| stream.peek(&mut byte));
    let is_waiting = peeked.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
    is_waiting && stream.set_nonblocking(false).is_ok()
}

fn time_left(deadline: Instant) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() {
        return Err(io::ErrorKind::TimedOut.into());
    }
    Ok(left)
}

#[cfg(test)]
mod tests;
