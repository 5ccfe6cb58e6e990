//! Builds and sends requests, and reads them in fake servers.

use std::io::{self, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::head::{self, HEADERS_MAX, Headers};
use crate::response::Response;

/// How long a connection from [`Request::start`] waits for data. It is longer than any startup or election takes, even
/// on a heavily loaded machine.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// An HTTP request. It is sent exactly as given, except that missing `Host` and `Content-Length` headers are added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The method, e.g. `GET`.
    pub method: String,
    /// The path and query string.
    pub target: String,
    /// The headers.
    pub headers: Headers,
    /// The body.
    pub body: Vec<u8>,
}

impl Request {
    /// Creates a request without headers.
    pub fn new(method: &str, target: &str, body: impl Into<Vec<u8>>) -> Self {
        Self {
            method: method.to_owned(),
            target: target.to_owned(),
            headers: Headers::default(),
            body: body.into(),
        }
    }

    /// Creates a GET request.
    pub fn get(target: &str) -> Self {
        Self::new("GET", target, "")
    }

    /// Creates a POST request.
    pub fn post(target: &str, body: impl Into<Vec<u8>>) -> Self {
        Self::new("POST", target, body)
    }

    /// Creates the request that opens a WebSocket.
    pub fn websocket_upgrade(target: &str) -> Self {
        Self::get(target).with_headers([
            ("Connection", "Upgrade"),
            ("Upgrade", "websocket"),
            ("Sec-WebSocket-Version", "13"),
            ("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="),
        ])
    }

    /// Adds a header.
    pub fn with_header(mut self, name: &str, value: impl ToString) -> Self {
        self.headers.push(name, value);
        self
    }

    /// Adds a header for each pair of name and value.
    pub fn with_headers<'h>(self, headers: impl IntoIterator<Item = (&'h str, &'h str)>) -> Self {
        let add = |request: Self, (name, value)| request.with_header(name, value);
        headers.into_iter().fold(self, add)
    }

    /// Returns the bytes of the request. The default host is `localhost`.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_with_defaults(&[])
    }

    fn encode_with_defaults(&self, defaults: &[(&str, &str)]) -> Vec<u8> {
        let mut headers = self.headers.clone();
        for (name, value) in defaults.iter().chain(&[("Host", "localhost")]) {
            headers.push_if_missing(name, value);
        }
        if self.method != "GET" || !self.body.is_empty() {
            headers.push_if_missing("Content-Length", self.body.len());
        }
        let mut bytes = headers.encode_after(&format!("{} {} HTTP/1.1", self.method, self.target));
        bytes.extend_from_slice(&self.body);
        bytes
    }

    /// Sends the request on a new connection to `address`, and returns the connection without reading the response.
    pub fn start(&self, address: &str) -> io::Result<TcpStream> {
        let mut stream = connect(address)?;
        stream.write_all(&self.encode_with_defaults(&[("Host", address)]))?;
        Ok(stream)
    }

    /// Sends the request on a new connection to `address`, and reads the response.
    pub fn send(&self, address: &str) -> io::Result<Response> {
        self.exchange(connect(address)?, &[("Host", address), ("Connection", "close")])
    }

    /// Sends the request as the last one on `stream`, and reads the response.
    pub fn send_on(&self, stream: impl Read + Write) -> io::Result<Response> {
        self.exchange(stream, &[("Connection", "close")])
    }

    /// Like [`Self::send_on`], for an asynchronous stream.
    pub async fn send_on_async(&self, mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<Response> {
        let request = self.encode_with_defaults(&[("Connection", "close")]);
        stream.write_all(&request).await?;
        let mut received = Vec::new();
        stream.read_to_end(&mut received).await?;
        self.read_last_response(received.as_slice())
    }

    fn exchange(&self, mut stream: impl Read + Write, defaults: &[(&str, &str)]) -> io::Result<Response> {
        stream.write_all(&self.encode_with_defaults(defaults))?;
        self.read_last_response(BufReader::new(stream))
    }

    /// Reads the response to this request, and checks that the connection closes after it.
    fn read_last_response(&self, mut stream: impl Read) -> io::Result<Response> {
        let response = match self.method.as_str() {
            "HEAD" => Response::read_head(&mut stream)?,
            _ => Response::read(&mut stream)?,
        };
        match stream.read_to_end(&mut Vec::new())? {
            0 => Ok(response),
            count => Err(io::Error::other(format!("{count} bytes follow the response"))),
        }
    }

    /// Reads the next request from a client. Chunked requests are not supported.
    ///
    /// # Errors
    ///
    /// Fails with [`io::ErrorKind::UnexpectedEof`] if the client has closed the connection.
    pub fn read(stream: &mut impl Read) -> io::Result<Self> {
        let mut request = Self::parse_head(&head::read(stream)?)?;
        stream.read_exact(&mut request.body)?;
        Ok(request)
    }

    /// Like [`Self::read`], for an asynchronous stream.
    pub async fn read_async(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let mut request = Self::parse_head(&head::read_async(stream).await?)?;
        stream.read_exact(&mut request.body).await?;
        Ok(request)
    }

    /// Returns a request whose body has the declared length and is filled with zeros.
    fn parse_head(head: &[u8]) -> io::Result<Self> {
        let mut slots = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut parsed = httparse::Request::new(&mut slots);
        let status = parsed.parse(head).map_err(io::Error::other)?;
        let (Some(method), Some(target), true) = (parsed.method, parsed.path, status.is_complete()) else {
            return Err(io::Error::other("missing request line"));
        };
        let headers = Headers::from_parsed(parsed.headers)?;
        if headers.is_chunked() {
            return Err(io::Error::other("chunked requests are not supported"));
        }
        let length = usize::try_from(headers.content_length()?.unwrap_or(0)).map_err(io::Error::other)?;
        Ok(Self {
            headers,
            ..Self::new(method, target, vec![0; length])
        })
    }
}

fn connect(address: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    Ok(stream)
}
