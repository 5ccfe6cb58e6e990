//! Renders the large values of a row one chunk at a time.
//!
//! JSON can be 29 times as large as the value that it encodes. For example, a BLOB of 20 MB in a column without a type
//! becomes an escaped string of 80 MB, which a node with 256 MB cannot keep in memory. The encoder therefore writes
//! only the *skeleton* of a large row, such as `[7,""]`, and keeps a copy of each value along with its position in the
//! skeleton. The values are rendered as the client consumes the response.

use std::collections::VecDeque;

use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use memory::{OutputBuffer, Reservation};
use service::read::CHUNK_BYTES;

use crate::json::writer::{JsonWriter, push_unquoted_base64, push_unquoted_string};

/// The number of bytes of a value that are rendered at a time. It is a multiple of 3, so base64 needs no padding
/// between two parts.
const PART_BYTES: usize = 6 * 1024;

/// How a text or BLOB value appears in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueFormat {
    String,
    Base64,
    ByteArray,
}

/// The large values of a row that were left out of its skeleton (the row's JSON with empty placeholders) and have yet
/// to be rendered.
#[derive(Debug)]
pub(super) struct LargeRow {
    values: VecDeque<DeferredValue>,
    /// The number of bytes of the row's skeleton that have already been rendered.
    skeleton_position: usize,
    _memory: Reservation,
}

#[derive(Debug)]
struct DeferredValue {
    skeleton_position: usize,
    /// The bytes that have not been rendered yet.
    rest: Bytes,
    format: ValueFormat,
    /// The separator, such as a comma, that is written before each remaining item of a [`ValueFormat::ByteArray`].
    separator: Vec<u8>,
}

impl LargeRow {
    /// Creates a row without deferred values. `memory` is the reservation for the copies of its values, and is released
    /// when the row is dropped.
    pub(super) fn new(memory: Reservation) -> Self {
        Self {
            values: VecDeque::new(),
            skeleton_position: 0,
            _memory: memory,
        }
    }

    /// Writes a placeholder for a value to `json`, e.g. `""` for a string, and keeps a copy of the unwritten bytes for
    /// [`Self::render_chunk`].
    pub(super) fn defer(&mut self, json: &mut JsonWriter, bytes: &[u8], format: ValueFormat) {
        let (skeleton_position, rest, separator) = match (format, bytes) {
            (ValueFormat::ByteArray, []) => return json.raw(b"[]"),
            (ValueFormat::ByteArray, [first, rest @ ..]) => {
                json.begin_array();
                json.integer(*first);
                let deferred = (json.out.len(), rest, json.item_separator());
                json.end_array();
                deferred
            }
            (ValueFormat::String | ValueFormat::Base64, _) => {
                json.string("");
                (json.out.len() - 1, bytes, Vec::new())
            }
        };
        self.values.push_back(DeferredValue {
            skeleton_position,
            rest: Bytes::copy_from_slice(rest),
            format,
            separator,
        });
    }

    /// Returns the next chunk of `skeleton` with the values filled in, and whether it is the last chunk.
    pub(super) fn render_chunk(&mut self, skeleton: &[u8]) -> (Bytes, bool) {
        let mut out = OutputBuffer::default();
        while let Some(value) = self.values.front_mut() {
            if out.len() >= CHUNK_BYTES {
                return (out.take(), false);
            }
            out.extend_from_slice(&skeleton[self.skeleton_position..value.skeleton_position]);
            self.skeleton_position = value.skeleton_position;
            value.render_part(&mut out);
            if value.rest.is_empty() {
                self.values.pop_front();
            }
        }
        out.extend_from_slice(&skeleton[self.skeleton_position..]);
        (out.take(), true)
    }
}

impl DeferredValue {
    fn render_part(&mut self, out: &mut OutputBuffer) {
        let mut length = self.rest.len().min(PART_BYTES);
        if self.format == ValueFormat::String {
            // Do not split a UTF-8 character, which has at most three continuation bytes.
            let is_continuation = |byte: &&u8| **byte & 0xc0 == 0x80;
            length += self.rest[length..].iter().take(3).take_while(is_continuation).count();
        }
        let part = self.rest.split_to(length);
        match self.format {
            ValueFormat::String => push_unquoted_string(out, &part),
            ValueFormat::Base64 => push_unquoted_base64(out, &STANDARD, &part),
            ValueFormat::ByteArray => part.iter().for_each(|byte| {
                out.extend_from_slice(&self.separator);
                out.extend_from_slice(itoa::Buffer::new().format(*byte).as_bytes());
            }),
        }
    }
}
