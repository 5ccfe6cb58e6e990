//! Streams query results from SQLite to a [`RowSink`], and encodes them for transfer between nodes.
//!
//! ```text
//!  SQLite ──► RowSink: JSON, …
//!        └──► RowEncoder ──chunks──► another node ──replay──► RowSink
//! ```
//!
//! For example, when a follower forwards a query, the leader writes the rows to a [`RowEncoder`]. The follower passes
//! each chunk to [`replay`], which makes the same calls on the follower's JSON sink. The buffered results of a write use
//! the same encoding, and are read with a [`RowReader`].
//!
//! Invariants:
//!
//! * A sink receives one row at a time, so a result never has to be buffered in full (invariant D12).
//! * [`replay`] reproduces exactly what the encoder received, including text that is not valid UTF-8.
//! * The decoder allocates memory only for bytes that it has actually received, never on the basis of a length prefix
//!   alone (invariant D12).

use std::ops::ControlFlow;
use std::time::Duration;

use prost::Message as _;
use prost::encoding::{decode_varint, encode_varint};

use crate::error::SqlError;

#[cfg(test)]
mod tests;

/// Receives the results of a query, one statement at a time.
///
/// The call sequence for each statement is `columns (row)* end`, or only `end` if the statement could not be prepared.
/// Returning [`ControlFlow::Break`] stops the whole query, e.g. because the client disconnected or a limit was reached.
pub trait RowSink: Send {
    /// Receives the columns of a statement's result, before any of its rows.
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()>;
    /// Receives the next row, with one cell per column.
    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()>;
    /// Ends the result of a statement. `elapsed` is the execution time in SQLite.
    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()>;
}

/// A cell, borrowed from SQLite or from a stored reply.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum CellRef<'a> {
    /// NULL.
    Null,
    /// A 64-bit signed integer.
    Integer(i64),
    /// A double.
    Real(f64),
    /// Text as stored. SQLite does not guarantee valid UTF-8.
    Text(&'a [u8]),
    /// A BLOB.
    Blob(&'a [u8]),
}

impl CellRef<'_> {
    /// Returns the length in bytes of a text or BLOB value, or 0 for other values.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Null | Self::Integer(_) | Self::Real(_) => 0,
            Self::Text(bytes) | Self::Blob(bytes) => bytes.len(),
        }
    }
}

/// The columns of a result.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Columns {
    /// SQLite's result-column names.
    pub names: Vec<String>,
    /// Declared types in lower case, with inner whitespace preserved; empty for a column without one.
    pub types: Vec<String>,
    /// The source table of each column; empty for an expression. Only populated if the query requested qualified column
    /// names.
    pub tables: Vec<String>,
}

impl Columns {
    /// Returns the total length in bytes of all column, type and table names.
    pub fn bytes(&self) -> usize {
        let strings = self.names.iter().chain(&self.types).chain(&self.tables);
        strings.map(String::len).sum()
    }
}

/// How a statement's result ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResultEnd {
    /// All rows were returned.
    Complete,
    /// The statement failed, either before its columns were known or partway through its rows.
    Failed(SqlError),
}

/// The final event of a read request, sent after the results of all its statements.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReadEnd {
    /// The error, if the whole read failed after it had started to return results.
    pub error: Option<String>,
    /// For a read at consistency level `strong`, the index of the empty log entry that was committed to confirm
    /// leadership; 0 for other consistency levels.
    pub index: u64,
}

// The first byte of each encoded event, which identifies the kind of event.
const EVENT_COLUMNS: u8 = 1;
const EVENT_ROW: u8 = 2;
const EVENT_COMPLETE: u8 = 3;
const EVENT_FAILED: u8 = 4;
const EVENT_READ_END: u8 = 5;

// The first byte of each encoded cell, which identifies the type of the value.
const CELL_NULL: u8 = 0;
const CELL_INTEGER: u8 = 1;
const CELL_REAL: u8 = 2;
const CELL_TEXT: u8 = 3;
const CELL_BLOB: u8 = 4;

/// The error that [`replay`] returns if a chunk is not a valid encoding of row events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed query results received from another node")]
pub struct MalformedRows;

/// The state of a read after [`replay`] has processed one chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplayProgress {
    /// The chunk was fully processed, and more chunks follow.
    More,
    /// The sink stopped the read by returning [`ControlFlow::Break`].
    Stopped,
    /// The read has ended.
    Ended(ReadEnd),
}

/// Encodes results into a buffer as a sequence of events, one for each [`RowSink`] call. The caller may take the buffer
/// between any two events and send it as a chunk.
#[derive(Debug, Default)]
pub struct RowEncoder {
    /// Encoded events that the caller has not taken yet.
    pub bytes: Vec<u8>,
    /// Whether to encode execution times. If false, they are encoded as zero, so equal results have identical
    /// encodings.
    pub is_timed: bool,
}

impl RowEncoder {
    /// Encodes the end of the read, after all results.
    pub fn encode_read_end(&mut self, end: &ReadEnd) {
        self.bytes.push(EVENT_READ_END);
        encode_varint(end.index, &mut self.bytes);
        self.bytes.push(end.error.is_some().into());
        if let Some(error) = &end.error {
            self.put_bytes(error.as_bytes());
        }
    }

    fn put_bytes(&mut self, bytes: &[u8]) {
        encode_varint(bytes.len() as u64, &mut self.bytes);
        self.bytes.extend_from_slice(bytes);
    }
}

/// Encodes the event for a result's columns, and passes it to `put` in pieces.
pub fn encode_columns(columns: &Columns, mut put: impl FnMut(&[u8])) {
    put(&[EVENT_COLUMNS]);
    for strings in [&columns.names, &columns.types, &columns.tables] {
        put_varint(None, strings.len() as u64, &mut put);
        for text in strings {
            put_string(None, text.as_bytes(), &mut put);
        }
    }
}

/// Encodes the event for a row, and passes it to `put` in pieces. Text and BLOB values are not copied, so the caller
/// can measure or hash a large row without memory for it.
pub fn encode_row(cells: &[CellRef<'_>], mut put: impl FnMut(&[u8])) {
    put_varint(Some(EVENT_ROW), cells.len() as u64, &mut put);
    for cell in cells {
        match *cell {
            CellRef::Null => put(&[CELL_NULL]),
            // Zigzag encoding keeps small negative integers short.
            CellRef::Integer(value) => put_varint(Some(CELL_INTEGER), ((value << 1) ^ (value >> 63)) as u64, &mut put),
            CellRef::Real(value) => {
                put(&[CELL_REAL]);
                put(&value.to_le_bytes());
            }
            CellRef::Text(text) => put_string(Some(CELL_TEXT), text, &mut put),
            CellRef::Blob(bytes) => put_string(Some(CELL_BLOB), bytes, &mut put),
        }
    }
}

/// Passes the `kind` byte, if there is one, and the varint `value` to `put`.
#[inline]
fn put_varint(kind: Option<u8>, mut value: u64, put: &mut impl FnMut(&[u8])) {
    kind.into_iter().for_each(|kind| put(&[kind]));
    while value >= 0x80 {
        put(&[value as u8 | 0x80]);
        value >>= 7;
    }
    put(&[value as u8]);
}

#[inline]
fn put_string(kind: Option<u8>, bytes: &[u8], put: &mut impl FnMut(&[u8])) {
    put_varint(kind, bytes.len() as u64, put);
    put(bytes);
}

impl RowSink for RowEncoder {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        encode_columns(columns, |part| self.bytes.extend_from_slice(part));
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        encode_row(cells, |part| self.bytes.extend_from_slice(part));
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        let error = match &end {
            ResultEnd::Complete => None,
            ResultEnd::Failed(error) => Some(error),
        };
        self.bytes
            .push(if error.is_some() { EVENT_FAILED } else { EVENT_COMPLETE });
        let elapsed = if self.is_timed { elapsed } else { Duration::ZERO };
        encode_varint(u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX), &mut self.bytes);
        if let Some(error) = error {
            self.put_bytes(&error.encode_to_vec());
        }
        ControlFlow::Continue(())
    }
}

/// Decodes a chunk and passes its events to `sink`, which may stop the replay.
///
/// # Errors
///
/// Returns [`MalformedRows`] for an invalid event. The sink has already received the preceding events.
pub fn replay(mut chunk: &[u8], sink: &mut dyn RowSink) -> Result<ReplayProgress, MalformedRows> {
    replay_resumable(&mut chunk, sink)
}

/// Like [`replay`], but resumable: if `sink` stops the replay, `chunk` is advanced to the first undelivered event.
pub fn replay_resumable(chunk: &mut &[u8], sink: &mut dyn RowSink) -> Result<ReplayProgress, MalformedRows> {
    let mut reader = ChunkReader(chunk);
    let mut cells = Vec::new();
    while let Some((event, rest)) = reader.0.split_first() {
        reader.0 = rest;
        let flow = match *event {
            EVENT_COLUMNS => sink.columns(&reader.read_columns()?),
            EVENT_ROW => {
                reader.read_cells(&mut cells)?;
                sink.row(&cells)
            }
            EVENT_COMPLETE => {
                let elapsed = Duration::from_nanos(reader.read_varint()?);
                sink.end(ResultEnd::Complete, elapsed)
            }
            EVENT_FAILED => {
                let elapsed = Duration::from_nanos(reader.read_varint()?);
                let error = SqlError::decode(reader.read_bytes()?).map_err(|_| MalformedRows)?;
                sink.end(ResultEnd::Failed(error), elapsed)
            }
            EVENT_READ_END => {
                let index = reader.read_varint()?;
                let error = (reader.read_byte()? != 0).then(|| reader.read_string()).transpose()?;
                return Ok(ReplayProgress::Ended(ReadEnd { error, index }));
            }
            _ => return Err(MalformedRows),
        };
        if flow.is_break() {
            *chunk = reader.0;
            return Ok(ReplayProgress::Stopped);
        }
    }
    Ok(ReplayProgress::More)
}

/// Decodes the rows of one buffered result, one at a time.
pub struct RowReader<'c> {
    reader: ChunkReader<'c>,
    column_count: usize,
    cells: Vec<CellRef<'c>>,
}

impl<'c> RowReader<'c> {
    /// Decodes the columns at the start of `encoded`, and returns them with a reader for the rows that follow.
    pub(crate) fn new(encoded: &'c [u8]) -> Result<(Columns, Self), MalformedRows> {
        let mut reader = ChunkReader(encoded);
        let columns = match reader.read_byte().ok() {
            None => Columns::default(),
            Some(EVENT_COLUMNS) => reader.read_columns()?,
            Some(_) => return Err(MalformedRows),
        };
        let rows = Self {
            reader,
            column_count: columns.names.len(),
            cells: Vec::new(),
        };
        Ok((columns, rows))
    }

    /// Returns the next row, with one cell per column, or `None` after the last row.
    ///
    /// # Errors
    ///
    /// Returns [`MalformedRows`] if the next event is not such a row.
    pub fn next_row(&mut self) -> Result<Option<&[CellRef<'c>]>, MalformedRows> {
        match self.reader.read_byte().ok() {
            None => return Ok(None),
            Some(EVENT_ROW) => self.reader.read_cells(&mut self.cells)?,
            Some(_) => return Err(MalformedRows),
        }
        if self.cells.len() != self.column_count {
            return Err(MalformedRows);
        }
        Ok(Some(&self.cells))
    }
}

/// A cursor over the unread part of a chunk.
struct ChunkReader<'c>(&'c [u8]);

impl<'c> ChunkReader<'c> {
    fn read_byte(&mut self) -> Result<u8, MalformedRows> {
        let (byte, rest) = self.0.split_first().ok_or(MalformedRows)?;
        self.0 = rest;
        Ok(*byte)
    }

    fn read_varint(&mut self) -> Result<u64, MalformedRows> {
        decode_varint(&mut self.0).map_err(|_| MalformedRows)
    }

    fn read_bytes(&mut self) -> Result<&'c [u8], MalformedRows> {
        let length = usize::try_from(self.read_varint()?).map_err(|_| MalformedRows)?;
        let (bytes, rest) = self.0.split_at_checked(length).ok_or(MalformedRows)?;
        self.0 = rest;
        Ok(bytes)
    }

    fn read_string(&mut self) -> Result<String, MalformedRows> {
        let text = str::from_utf8(self.read_bytes()?).map_err(|_| MalformedRows)?;
        Ok(text.to_owned())
    }

    fn read_strings(&mut self) -> Result<Vec<String>, MalformedRows> {
        // The count is untrusted, so do not preallocate from it.
        let mut strings = Vec::new();
        for _ in 0..self.read_varint()? {
            strings.push(self.read_string()?);
        }
        Ok(strings)
    }

    fn read_columns(&mut self) -> Result<Columns, MalformedRows> {
        Ok(Columns {
            names: self.read_strings()?,
            types: self.read_strings()?,
            tables: self.read_strings()?,
        })
    }

    /// Replaces the content of `cells` with the cells of a row.
    fn read_cells(&mut self, cells: &mut Vec<CellRef<'c>>) -> Result<(), MalformedRows> {
        cells.clear();
        for _ in 0..self.read_varint()? {
            cells.push(self.read_cell()?);
        }
        Ok(())
    }

    fn read_cell(&mut self) -> Result<CellRef<'c>, MalformedRows> {
        Ok(match self.read_byte()? {
            CELL_NULL => CellRef::Null,
            CELL_INTEGER => {
                let zigzag = self.read_varint()?;
                CellRef::Integer((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
            }
            CELL_REAL => {
                let (bytes, rest) = self.0.split_first_chunk().ok_or(MalformedRows)?;
                self.0 = rest;
                CellRef::Real(f64::from_le_bytes(*bytes))
            }
            CELL_TEXT => CellRef::Text(self.read_bytes()?),
            CELL_BLOB => CellRef::Blob(self.read_bytes()?),
            _ => return Err(MalformedRows),
        })
    }
}
