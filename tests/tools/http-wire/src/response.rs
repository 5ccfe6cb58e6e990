//! Reads responses, and builds them in fake servers.

use std::borrow::Cow;
use std::fmt;
use std::io::{self, Read};

use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::body::BodyReader;
use crate::head::{self, HEADERS_MAX, Headers};

/// An HTTP response. It is displayed as its status and body, for the messages of assertions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The status code.
    pub status: u16,
    /// The headers.
    pub headers: Headers,
    /// The body, without any chunked encoding.
    pub body: Vec<u8>,
}

impl Response {
    /// Creates a response without headers.
    pub fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self {
            status,
            headers: Headers::default(),
            body: body.into(),
        }
    }

    /// Adds a header.
    pub fn with_header(mut self, name: &str, value: impl ToString) -> Self {
        self.headers.push(name, value);
        self
    }

    /// Returns the body as text, with invalid UTF-8 replaced.
    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.body)
    }

    /// Returns the bytes of the status line and the headers. Adds `Content-Length` if it is missing.
    pub fn encode_head(&self) -> Vec<u8> {
        let mut headers = self.headers.clone();
        headers.push_if_missing("Content-Length", self.body.len());
        headers.encode_after(&format!("HTTP/1.1 {} -", self.status))
    }

    /// Returns the bytes of the whole response.
    pub fn encode(&self) -> Vec<u8> {
        [self.encode_head().as_slice(), &self.body].concat()
    }

    /// Reads the next response from a server.
    pub fn read(stream: &mut impl Read) -> io::Result<Self> {
        let mut response = Self::read_head(stream)?;
        response.body_reader(stream)?.read_to_end(&mut response.body)?;
        Ok(response)
    }

    /// Like [`Self::read`], for an asynchronous stream. The response must have a `Content-Length` header.
    pub async fn read_async(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let mut response = Self::read_head_async(stream).await?;
        let length = response.headers.content_length()?;
        let length = length.ok_or_else(|| io::Error::other("missing Content-Length header"))?;
        response.body = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        stream.read_exact(&mut response.body).await?;
        Ok(response)
    }

    /// Reads only the status and the headers of the next response. The body stays in the stream.
    pub fn read_head(stream: &mut impl Read) -> io::Result<Self> {
        Self::parse_head(&head::read(stream)?)
    }

    /// Like [`Self::read_head`], for an asynchronous stream.
    pub async fn read_head_async(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        Self::parse_head(&head::read_async(stream).await?)
    }

    /// Returns a reader for the body, after [`Self::read_head`] has read this response from `stream`.
    pub fn body_reader<R: Read>(&self, stream: R) -> io::Result<BodyReader<R>> {
        BodyReader::new(stream, self.status, &self.headers)
    }

    fn parse_head(head: &[u8]) -> io::Result<Self> {
        let mut slots = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut parsed = httparse::Response::new(&mut slots);
        let is_complete = parsed.parse(head).map_err(io::Error::other)?.is_complete();
        let status = if is_complete { parsed.code } else { None };
        Ok(Self {
            status: status.ok_or_else(|| io::Error::other("missing status line"))?,
            headers: Headers::from_parsed(parsed.headers)?,
            body: Vec::new(),
        })
    }
}

impl fmt::Display for Response {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.status, self.text())
    }
}
