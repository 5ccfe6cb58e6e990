//! Streams rows: from SQLite into a [`RowSink`], and as bytes to another node.
//!
//! ```text
//!  SQLite ──► RowSink: JSON, …
//!        └──► RowEncoder ──chunks──► another node ──replay──► RowSink
//! ```
//!
//! Invariants:
//! * A result is never collected in memory: a sink receives SQLite's cells one row at a time (D12).
//! * [`replay`] shows exactly what the encoder was shown, text that is not UTF-8 included.
//! * Memory follows the bytes received, never a length that they claim (D12).
//!
//! The bytes are drawn in `docs/internals/formats.md`, section "Rows".

use std::ops::ControlFlow;
use std::time::Duration;

use prost::encoding::{decode_varint, encode_varint};

use crate::request::{Cell, Value};

#[cfg(test)]
mod tests;

/// Receives the results of a query, statement after statement.
///
/// Calls come as `columns (row)* end` for a statement that could be prepared, and as a lone `end` for one that could
/// not. [`ControlFlow::Break`] stops the whole query: the client has gone, or a limit is reached.
pub trait RowSink: Send {
    /// Begins a result.
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()>;
    /// Receives the next row; `cells` has as many items as there are columns.
    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()>;
    /// Ends the result, which took `elapsed` inside SQLite.
    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()>;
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
    /// Text as stored; SQLite does not promise UTF-8.
    Text(&'a [u8]),
    /// Bytes.
    Blob(&'a [u8]),
}

impl CellRef<'_> {
    /// Returns the length of a text or BLOB; 0 for other values.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Null | Self::Integer(_) | Self::Real(_) => 0,
            Self::Text(bytes) | Self::Blob(bytes) => bytes.len(),
        }
    }
}

impl<'a> From<&'a Cell> for CellRef<'a> {
    fn from(cell: &'a Cell) -> Self {
        match &cell.value {
            None => CellRef::Null,
            Some(Value::Integer(value)) => CellRef::Integer(*value),
            Some(Value::Real(value)) => CellRef::Real(*value),
            Some(Value::Text(text)) => CellRef::Text(text.as_bytes()),
            Some(Value::Blob(bytes)) => CellRef::Blob(bytes),
        }
    }
}

/// The columns of a result.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Columns {
    /// SQLite's result-column names.
    pub names: Vec<String>,
    /// Declared types, lower-cased, inner blanks kept; empty where there is none.
    pub types: Vec<String>,
    /// The table that a column comes from unchanged; empty for an expression. Filled only when asked for.
    pub tables: Vec<String>,
}

impl Columns {
    /// Returns the length of all names, types and tables.
    pub fn bytes(&self) -> usize {
        let texts = self.names.iter().chain(&self.types).chain(&self.tables);
        texts.map(String::len).sum()
    }
}

/// The end of a result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// All rows were shown.
    Complete,
    /// The statement failed: before its columns were known, or in the middle of its rows. The text is SQLite's.
    Failed(String),
}

/// The end of a read, after all of its results.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReadEnd {
    /// The read failed as a whole, after results were shown.
    pub error: Option<String>,
    /// The log index of a strong read; 0 otherwise.
    pub index: u64,
}

// Tags of events.
const COLUMNS: u8 = 1;
const ROW: u8 = 2;
const COMPLETE: u8 = 3;
const FAILED: u8 = 4;
const READ_END: u8 = 5;

// Tags of cells.
const NULL: u8 = 0;
const INTEGER: u8 = 1;
const REAL: u8 = 2;
const TEXT: u8 = 3;
const BLOB: u8 = 4;

/// The error for bytes that are no rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed rows")]
pub struct Malformed;

/// The state of a replay after a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replayed {
    /// More chunks follow.
    More,
    /// The sink has stopped the read.
    Stopped,
    /// The read has ended.
    Ended(ReadEnd),
}

/// Encodes results into a buffer, which its owner may take at any time: any number of whole events makes a chunk.
#[derive(Debug, Default)]
pub struct RowEncoder {
    /// Encoded events that the owner has not taken yet.
    pub bytes: Vec<u8>,
    /// Encodes the time that each result took. Without it, equal results have equal bytes.
    pub is_timed: bool,
}

impl RowEncoder {
    /// Encodes the end of the read, after all results.
    pub fn read_end(&mut self, end: &ReadEnd) {
        self.bytes.push(READ_END);
        encode_varint(end.index, &mut self.bytes);
        self.bytes.push(end.error.is_some().into());
        if let Some(error) = &end.error {
            self.text(error.as_bytes());
        }
    }

    fn text(&mut self, text: &[u8]) {
        encode_varint(text.len() as u64, &mut self.bytes);
        self.bytes.extend_from_slice(text);
    }

    fn cell(&mut self, cell: CellRef<'_>) {
        match cell {
            CellRef::Null => self.bytes.push(NULL),
            CellRef::Integer(value) => {
                self.bytes.push(INTEGER);
                encode_varint(((value << 1) ^ (value >> 63)) as u64, &mut self.bytes);
            }
            CellRef::Real(value) => {
                self.bytes.push(REAL);
                self.bytes.extend_from_slice(&value.to_le_bytes());
            }
            CellRef::Text(text) => {
                self.bytes.push(TEXT);
                self.text(text);
            }
            CellRef::Blob(bytes) => {
                self.bytes.push(BLOB);
                self.text(bytes);
            }
        }
    }
}

impl RowSink for RowEncoder {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.bytes.push(COLUMNS);
        for texts in [&columns.names, &columns.types, &columns.tables] {
            encode_varint(texts.len() as u64, &mut self.bytes);
            texts.iter().for_each(|text| self.text(text.as_bytes()));
        }
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        self.bytes.push(ROW);
        encode_varint(cells.len() as u64, &mut self.bytes);
        cells.iter().for_each(|cell| self.cell(*cell));
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()> {
        let error = match &end {
            End::Complete => None,
            End::Failed(error) => Some(error),
        };
        self.bytes.push(if error.is_some() { FAILED } else { COMPLETE });
        let elapsed = if self.is_timed { elapsed } else { Duration::ZERO };
        encode_varint(u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX), &mut self.bytes);
        if let Some(error) = error {
            self.text(error.as_bytes());
        }
        ControlFlow::Continue(())
    }
}

/// Decodes a chunk and shows its events to `sink`, which may stop the replay.
///
/// # Errors
///
/// [`Malformed`]: the events before the malformed one were shown.
pub fn replay(mut chunk: &[u8], sink: &mut dyn RowSink) -> Result<Replayed, Malformed> {
    replay_part(&mut chunk, sink)
}

/// Replays like [`replay`]. If `sink` stops the replay, `chunk` is left with the events that were not shown.
///
/// # Errors
///
/// See [`replay`].
pub fn replay_part(chunk: &mut &[u8], sink: &mut dyn RowSink) -> Result<Replayed, Malformed> {
    let mut reader = Reader(chunk);
    let mut cells = Vec::new();
    while let Some((event, rest)) = reader.0.split_first() {
        reader.0 = rest;
        let flow = match *event {
            COLUMNS => sink.columns(&Columns {
                names: reader.texts()?,
                types: reader.texts()?,
                tables: reader.texts()?,
            }),
            ROW => {
                cells.clear();
                for _ in 0..reader.number()? {
                    cells.push(reader.cell()?);
                }
                sink.row(&cells)
            }
            COMPLETE => {
                let elapsed = Duration::from_nanos(reader.number()?);
                sink.end(End::Complete, elapsed)
            }
            FAILED => {
                let elapsed = Duration::from_nanos(reader.number()?);
                sink.end(End::Failed(reader.string()?), elapsed)
            }
            READ_END => {
                let index = reader.number()?;
                let error = (reader.byte()? != 0).then(|| reader.string()).transpose()?;
                return Ok(Replayed::Ended(ReadEnd { error, index }));
            }
            _ => return Err(Malformed),
        };
        if flow.is_break() {
            *chunk = reader.0;
            return Ok(Replayed::Stopped);
        }
    }
    Ok(Replayed::More)
}

/// The unread rest of a chunk.
struct Reader<'c>(&'c [u8]);

impl<'c> Reader<'c> {
    fn byte(&mut self) -> Result<u8, Malformed> {
        let (byte, rest) = self.0.split_first().ok_or(Malformed)?;
        self.0 = rest;
        Ok(*byte)
    }

    fn number(&mut self) -> Result<u64, Malformed> {
        decode_varint(&mut self.0).map_err(|_| Malformed)
    }

    fn bytes(&mut self) -> Result<&'c [u8], Malformed> {
        let length = usize::try_from(self.number()?).map_err(|_| Malformed)?;
        let (bytes, rest) = self.0.split_at_checked(length).ok_or(Malformed)?;
        self.0 = rest;
        Ok(bytes)
    }

    fn string(&mut self) -> Result<String, Malformed> {
        let text = str::from_utf8(self.bytes()?).map_err(|_| Malformed)?;
        Ok(text.to_owned())
    }

    fn texts(&mut self) -> Result<Vec<String>, Malformed> {
        // Not collected by its count, which may lie.
        let mut texts = Vec::new();
        for _ in 0..self.number()? {
            texts.push(self.string()?);
        }
        Ok(texts)
    }

    fn cell(&mut self) -> Result<CellRef<'c>, Malformed> {
        Ok(match self.byte()? {
            NULL => CellRef::Null,
            INTEGER => {
                let folded = self.number()?;
                CellRef::Integer((folded >> 1) as i64 ^ -((folded & 1) as i64))
            }
            REAL => {
                let (bytes, rest) = self.0.split_first_chunk().ok_or(Malformed)?;
                self.0 = rest;
                CellRef::Real(f64::from_le_bytes(*bytes))
            }
            TEXT => CellRef::Text(self.bytes()?),
            BLOB => CellRef::Blob(self.bytes()?),
            _ => return Err(Malformed),
        })
    }
}
