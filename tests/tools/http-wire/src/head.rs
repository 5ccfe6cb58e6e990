//! Reads and writes the head of a message: its first line and its headers.

use std::io::{self, Read};

use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Maximum number of headers in a message that is parsed.
pub(crate) const HEADERS_MAX: usize = 64;

const HEAD_END: &[u8] = b"\r\n\r\n";

/// The headers of a message, in their original order and case.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Headers(Vec<(String, String)>);

impl Headers {
    /// Returns the value of the first header called `name`, ignoring case.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.iter()
            .find_map(|(found, value)| found.eq_ignore_ascii_case(name).then_some(value))
    }

    /// Returns the name and value of each header.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(crate) fn push(&mut self, name: &str, value: impl ToString) {
        self.0.push((name.to_owned(), value.to_string()));
    }

    pub(crate) fn push_if_missing(&mut self, name: &str, value: impl ToString) {
        if self.get(name).is_none() {
            self.push(name, value);
        }
    }

    pub(crate) fn from_parsed(parsed: &[httparse::Header<'_>]) -> io::Result<Self> {
        let mut headers = Self::default();
        for header in parsed {
            headers.push(header.name, str::from_utf8(header.value).map_err(io::Error::other)?);
        }
        Ok(headers)
    }

    pub(crate) fn content_length(&self) -> io::Result<Option<u64>> {
        let length = self.get("Content-Length").map(str::parse);
        length.transpose().map_err(io::Error::other)
    }

    pub(crate) fn is_chunked(&self) -> bool {
        self.get("Transfer-Encoding")
            .is_some_and(|encoding| encoding.eq_ignore_ascii_case("chunked"))
    }

    /// Encodes a head that consists of `first_line` and these headers.
    pub(crate) fn encode_after(&self, first_line: &str) -> Vec<u8> {
        let mut head = first_line.to_owned();
        for (name, value) in self.iter() {
            head.extend(["\r\n", name, ": ", value]);
        }
        [head.as_bytes(), HEAD_END].concat()
    }
}

/// Reads up to and including `end`. Reads one byte at a time, so that whatever follows stays in the stream.
pub(crate) fn read_through(stream: &mut impl Read, end: &[u8]) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    while !bytes.ends_with(end) {
        let mut byte = [0];
        stream.read_exact(&mut byte)?;
        bytes.extend(byte);
    }
    Ok(bytes)
}

pub(crate) fn read(stream: &mut impl Read) -> io::Result<Vec<u8>> {
    read_through(stream, HEAD_END)
}

pub(crate) async fn read_async(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    while !head.ends_with(HEAD_END) {
        head.push(stream.read_u8().await?);
    }
    Ok(head)
}
