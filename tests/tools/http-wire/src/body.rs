//! Finds the end of a response body, and removes the chunked encoding (RFC 9112, §6.3 and §7.1).

use std::io::{self, ErrorKind, Read};

use crate::head::{self, Headers};

const LINE_END: &[u8] = b"\r\n";

/// Reads a response body as it arrives, e.g. an endless change feed. A read fails with [`ErrorKind::UnexpectedEof`] if
/// the connection closes before the end of the body.
pub struct BodyReader<R> {
    stream: R,
    position: Position,
}

#[derive(Clone, Copy)]
enum Position {
    /// This many bytes of the body are left.
    InBody(u64),
    /// The size of a chunk is next.
    BeforeChunk,
    /// This many bytes of the current chunk are left.
    InChunk(u64),
    /// The body ends when the connection closes.
    UntilClose,
}

impl<R: Read> BodyReader<R> {
    pub(crate) fn new(stream: R, status: u16, headers: &Headers) -> io::Result<Self> {
        let position = match headers.content_length()? {
            _ if matches!(status, 100..200 | 204 | 304) => Position::InBody(0),
            None if headers.is_chunked() => Position::BeforeChunk,
            None => Position::UntilClose,
            Some(length) => Position::InBody(length),
        };
        Ok(Self { stream, position })
    }

    /// Reads at least one and at most `left` bytes.
    fn read_part(&mut self, buffer: &mut [u8], left: u64) -> io::Result<usize> {
        match self.stream.by_ref().take(left).read(buffer)? {
            0 => Err(ErrorKind::UnexpectedEof.into()),
            count => Ok(count),
        }
    }

    fn read_chunk_size(&mut self) -> io::Result<u64> {
        match httparse::parse_chunk_size(&head::read_through(&mut self.stream, LINE_END)?) {
            Ok(httparse::Status::Complete((_, size))) => Ok(size),
            Ok(httparse::Status::Partial) | Err(_) => Err(io::Error::other("invalid chunk size")),
        }
    }

    fn read_chunk_end(&mut self) -> io::Result<()> {
        match head::read_through(&mut self.stream, LINE_END)?.as_slice() {
            LINE_END => Ok(()),
            _ => Err(io::Error::other("chunk is longer than its declared size")),
        }
    }
}

impl<R: Read> Read for BodyReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.position {
                _ if buffer.is_empty() => return Ok(0),
                Position::UntilClose => return self.stream.read(buffer),
                Position::InBody(0) => return Ok(0),
                Position::InBody(left) => {
                    let count = self.read_part(buffer, left)?;
                    self.position = Position::InBody(left - count as u64);
                    return Ok(count);
                }
                Position::BeforeChunk => {
                    self.position = match self.read_chunk_size()? {
                        0 => self.read_chunk_end().map(|()| Position::InBody(0))?,
                        size => Position::InChunk(size),
                    };
                }
                Position::InChunk(0) => {
                    self.read_chunk_end()?;
                    self.position = Position::BeforeChunk;
                }
                Position::InChunk(left) => {
                    let count = self.read_part(buffer, left)?;
                    self.position = Position::InChunk(left - count as u64);
                    return Ok(count);
                }
            }
        }
    }
}
