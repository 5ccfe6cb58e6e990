//! Reads a JSON document of any size, one small value at a time.
//!
//! `serde_json` parses a reader byte by byte, which is several times slower than parsing a slice. This reader therefore only
//! steps through the outer objects and arrays, and passes each value in them to `serde_json` as a slice of its buffer.

use std::io::Read;

use serde::de::{DeserializeOwned, Error as _};

use crate::client::ClientError;

const READ_BYTES: usize = 64 * 1024;

type Result<T> = std::result::Result<T, ClientError>;

pub struct JsonStream<'r> {
    reader: &'r mut dyn Read,
    buffer: Vec<u8>,
    /// The number of bytes in `buffer` that have been parsed.
    position: usize,
}

impl<'r> JsonStream<'r> {
    pub fn new(reader: &'r mut dyn Read) -> Self {
        Self {
            reader,
            buffer: Vec::new(),
            position: 0,
        }
    }

    /// Calls `read_field` with each key of an object. It must read that key's value.
    pub fn read_object(&mut self, mut read_field: impl FnMut(&mut Self, &str) -> Result<()>) -> Result<()> {
        self.read_list(*b"{}", |json| {
            let mut key = String::new();
            json.read_into(&mut key)?;
            json.expect(b':')?;
            read_field(json, &key)
        })
    }

    /// Calls `read_element` for each element of an array.
    pub fn read_array(&mut self, read_element: impl FnMut(&mut Self) -> Result<()>) -> Result<()> {
        self.read_list(*b"[]", read_element)
    }

    /// Reads a value inside an object or an array.
    pub fn read_into<T: DeserializeOwned>(&mut self, target: &mut T) -> Result<()> {
        *target = self.read_value(|text| {
            let mut values = serde_json::Deserializer::from_slice(text).into_iter();
            // A number at the end of the buffer may have more digits.
            let parsed = values.next()?.map(|value| (value, values.byte_offset()));
            (values.byte_offset() < text.len()).then_some(parsed)
        })?;
        Ok(())
    }

    /// Calls `parse` with more and more text, until it returns a value and that value's length.
    pub fn read_value<T>(
        &mut self,
        mut parse: impl FnMut(&[u8]) -> Option<serde_json::Result<(T, usize)>>,
    ) -> Result<T> {
        loop {
            let text = &self.buffer[self.position..];
            // `serde_json` reports a truncated number such as `1.` as invalid.
            let may_end_in_number = matches!(text.last(), Some(b'-' | b'+' | b'.' | b'e' | b'E'));
            match parse(text) {
                Some(Ok((value, length))) => {
                    self.position += length;
                    return Ok(value);
                }
                Some(Err(error)) if !error.is_eof() && !may_end_in_number => return Err(ClientError::Json(error)),
                Some(Err(_)) | None => self.fill_buffer()?,
            }
        }
    }

    fn read_list(&mut self, [open, close]: [u8; 2], mut read_item: impl FnMut(&mut Self) -> Result<()>) -> Result<()> {
        self.expect(open)?;
        if self.accept(close)? {
            return Ok(());
        }
        loop {
            read_item(self)?;
            if !self.accept(b',')? {
                return self.expect(close);
            }
        }
    }

    fn accept(&mut self, symbol: u8) -> Result<bool> {
        self.read_value(|text| {
            let at = text.iter().position(|byte| !byte.is_ascii_whitespace())?;
            Some(Ok((text[at] == symbol, at + usize::from(text[at] == symbol))))
        })
    }

    fn expect(&mut self, symbol: u8) -> Result<()> {
        let is_found = self.accept(symbol)?;
        is_found.ok_or_else(|| reject(&format!("expected `{}`", char::from(symbol))))
    }

    fn fill_buffer(&mut self) -> Result<()> {
        self.buffer.drain(..std::mem::take(&mut self.position));
        let length = self.buffer.len();
        // Each attempt parses the value from its start, so a large value needs growing steps.
        let count = if length > READ_BYTES {
            self.reader.take(length as u64).read_to_end(&mut self.buffer)?
        } else {
            self.buffer.resize(length + READ_BYTES, 0);
            let count = self.reader.read(&mut self.buffer[length..])?;
            self.buffer.truncate(length + count);
            count
        };
        (count > 0).ok_or_else(|| reject("unexpected end of the response"))
    }
}

fn reject(reason: &str) -> ClientError {
    ClientError::Json(serde_json::Error::custom(reason))
}
