//! Decodes the text files that users write, such as configurations, passwords, scripts and CSV files.
//!
//! Windows programs often start a file with a byte order mark, and PowerShell's `>` writes UTF-16. `encoding_rs` selects
//! the encoding from that mark and removes it. Malformed bytes are an error, because replacing them would lose data.

use std::io::{self, BufRead, Read};
use std::path::Path;

use encoding_rs::{Decoder, DecoderResult};
pub use encoding_rs::{Encoding, UTF_8};

#[cfg(test)]
mod tests;

/// The position of bytes that are invalid in the encoding of their text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: invalid {}", encoding.name())]
pub struct MalformedText {
    /// The number of the line, starting at 1.
    pub line: usize,
    /// The encoding that was expected.
    pub encoding: &'static Encoding,
}

impl From<MalformedText> for io::Error {
    fn from(error: MalformedText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// Decodes text that arrives in chunks.
pub struct TextDecoder {
    decoder: Decoder,
    line: usize,
}

impl TextDecoder {
    /// Creates a decoder that uses `encoding`, unless the text starts with a byte order mark.
    pub fn new(encoding: &'static Encoding) -> Self {
        let decoder = encoding.new_decoder();
        Self { decoder, line: 1 }
    }

    /// Appends the characters in `chunk` to `text`. An empty chunk ends the input, and must be the last one.
    ///
    /// # Errors
    ///
    /// Fails at the first malformed byte, after it has appended the preceding characters.
    pub fn decode(&mut self, chunk: &[u8], text: &mut String) -> Result<(), MalformedText> {
        let start = text.len();
        let bytes_max = self.decoder.max_utf8_buffer_length_without_replacement(chunk.len());
        text.reserve(bytes_max.unwrap_or(usize::MAX));
        let is_last = chunk.is_empty();
        let (result, _) = self.decoder.decode_to_string_without_replacement(chunk, text, is_last);
        self.line += memchr::memchr_iter(b'\n', &text.as_bytes()[start..]).count();
        match result {
            DecoderResult::InputEmpty => Ok(()),
            DecoderResult::OutputFull => unreachable!("the capacity suffices for any input"),
            DecoderResult::Malformed(..) => Err(MalformedText {
                line: self.line,
                encoding: self.decoder.encoding(),
            }),
        }
    }
}

/// Reads a stream as UTF-8 without a byte order mark. Its I/O errors can wrap a [`MalformedText`].
pub struct TextReader<R> {
    /// The source of the undecoded bytes.
    pub input: R,
    decoder: TextDecoder,
    text: String,
    consumed_bytes: usize,
    /// The result of every read that follows `text`, once the input has ended or was malformed.
    end: Option<Result<(), MalformedText>>,
}

impl<R: BufRead> TextReader<R> {
    /// Creates a reader that uses `encoding`, unless `input` starts with a byte order mark.
    pub fn new(input: R, encoding: &'static Encoding) -> Self {
        Self {
            input,
            decoder: TextDecoder::new(encoding),
            text: String::new(),
            consumed_bytes: 0,
            end: None,
        }
    }

    /// Returns the text that can be read without waiting for the input.
    pub fn buffer(&self) -> &[u8] {
        &self.text.as_bytes()[self.consumed_bytes..]
    }
}

impl<R: BufRead> BufRead for TextReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.buffer().is_empty() {
            if let Some(end) = self.end {
                end?;
                break;
            }
            self.text.clear();
            self.consumed_bytes = 0;
            let chunk = self.input.fill_buf()?;
            let length = chunk.len();
            let result = self.decoder.decode(chunk, &mut self.text);
            self.input.consume(length);
            self.end = (length == 0 || result.is_err()).then_some(result);
        }
        Ok(self.buffer())
    }

    fn consume(&mut self, bytes: usize) {
        self.consumed_bytes += bytes;
    }
}

impl<R: BufRead> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}

/// Decodes the content of a file.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    io::read_to_string(TextReader::new(bytes, UTF_8))
}

/// Reads and decodes a file.
pub fn read_file(path: impl AsRef<Path>) -> io::Result<String> {
    decode(&std::fs::read(path)?)
}

/// Reads a PEM file. A bundle is a concatenation of files, and the byte order mark of each would hide its first block.
/// The comments between the blocks can be in any encoding.
pub fn read_pem_file(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    Ok(UTF_8
        .decode(&std::fs::read(path)?)
        .0
        .replace('\u{feff}', "")
        .into_bytes())
}
