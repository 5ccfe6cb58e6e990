//! Defines the row changes of a log entry, which change data capture and the change feed show to clients.
//!
//! ```text
//!  sqlite: row changes ──► ChangeGroup, one for each entry ──► file ──► webhook, change feed, live queries
//! ```
//!
//! A row may have 64 MiB. So it is encoded piece by piece from SQLite's own memory ([`ChangeRef`]), and decoded only as far as its
//! reader needs it and has the memory ([`ChangeGroup::decode_changes`]).

use bytes::Buf;
use bytes::buf::Take;
use prost::encoding::{self, DecodeContext, WireType, message};
use prost::{DecodeError, Message};

use crate::request::{Cell, Value};
use crate::rows::CellRef;

#[cfg(test)]
mod tests;

/// The changes of one entry. A large entry has several groups with the same index.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ChangeGroup {
    /// The log index of the entry.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// The time of the entry, in microseconds since 1970 UTC; 0 when it has none.
    #[prost(sint64, tag = "2")]
    pub clock_us: i64,
    /// Whether another group of the same entry follows.
    #[prost(bool, tag = "3")]
    pub has_more: bool,
    /// Whether the entry has replaced the whole database. The group has no changes then.
    #[prost(bool, tag = "4")]
    pub is_reset: bool,
    /// The tables that the changes name.
    #[prost(message, repeated, tag = "5")]
    pub tables: Vec<ChangedTable>,
    /// The changes, in the order in which they were made.
    #[prost(message, repeated, tag = "6")]
    pub changes: Vec<Change>,
}

/// A table, as it was when its rows changed.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ChangedTable {
    /// The name.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Names of the columns that are stored, in their order.
    #[prost(string, repeated, tag = "2")]
    pub columns: Vec<String>,
}

/// A change of one row, or of the schema.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Change {
    /// The kind of the change.
    #[prost(enumeration = "ChangeKind", tag = "1")]
    pub kind: i32,
    /// The place of the row's table in [`ChangeGroup::tables`].
    #[prost(uint32, tag = "2")]
    pub table: u32,
    /// The rowid before the change; 0 where there is none.
    #[prost(sint64, tag = "3")]
    pub old_row_id: i64,
    /// The rowid after the change; 0 where there is none.
    #[prost(sint64, tag = "4")]
    pub new_row_id: i64,
    /// The values before the change; none for an INSERT.
    #[prost(message, repeated, tag = "5")]
    pub before: Vec<Cell>,
    /// The values after the change; none for a DELETE.
    #[prost(message, repeated, tag = "6")]
    pub after: Vec<Cell>,
    /// The statement that changed the schema.
    #[prost(string, tag = "7")]
    pub sql: String,
}

/// The kind of a [`Change`]. The numbers are those in files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum ChangeKind {
    /// A new row.
    Insert = 0,
    /// Another content of a row.
    Update = 1,
    /// A row that is gone.
    Delete = 2,
    /// Another schema.
    Schema = 3,
}

const TABLES_TAG: u32 = 5;
const CHANGES_TAG: u32 = 6;
const BEFORE_TAG: u32 = 5;
const AFTER_TAG: u32 = 6;
const SQL_TAG: u32 = 7;
const TEXT_TAG: u32 = 3;
const BLOB_TAG: u32 = 4;

/// Bytes of the fields of a [`Change`] that are numbers, or of a [`Cell`] with a number, at most.
const NUMBERS_BYTES_MAX: usize = 48;

/// The reason why a group was not decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undecoded {
    /// The bytes are no group.
    Damaged,
    /// The memory for it was refused.
    TooLarge,
}

impl From<DecodeError> for Undecoded {
    fn from(_: DecodeError) -> Self {
        Self::Damaged
    }
}

impl ChangeGroup {
    /// Returns the bytes which, after those of a group, add `table` to it.
    pub fn encode_table(table: &ChangedTable) -> Vec<u8> {
        let mut encoded = Vec::new();
        message::encode(TABLES_TAG, table, &mut encoded);
        encoded
    }

    /// Decodes the fields before the tables and the changes. Those stay in `encoded`, which is empty if there are none.
    ///
    /// # Errors
    ///
    /// [`Undecoded::Damaged`]
    pub fn decode_head(encoded: &mut impl Buf) -> Result<Self, Undecoded> {
        let mut group = Self::default();
        while (encoded.chunk().first()).is_some_and(|key| u32::from(key >> 3) < TABLES_TAG) {
            let (tag, wire_type) = encoding::decode_key(encoded)?;
            group.merge_field(tag, wire_type, encoded, DecodeContext::default())?;
        }
        Ok(group)
    }

    /// Decodes what [`Self::decode_head`] has left. Rows have values only in the tables that `has_values` selects.
    ///
    /// Calls `reserve` with the bytes of memory that each part takes, before it decodes that part.
    ///
    /// # Errors
    ///
    /// [`Undecoded::TooLarge`] as soon as `reserve` returns false; [`Undecoded::Damaged`].
    pub fn decode_changes(
        &mut self,
        encoded: &mut impl Buf,
        has_values: impl Fn(&str) -> bool,
        mut reserve: impl FnMut(usize) -> bool,
    ) -> Result<(), Undecoded> {
        let mut reserve = |bytes| reserve(bytes).then_some(()).ok_or(Undecoded::TooLarge);
        let mut selected = Vec::new();
        while encoded.has_remaining() {
            let (tag, _) = encoding::decode_key(encoded)?;
            let mut field = delimited(encoded)?;
            match tag {
                TABLES_TAG => {
                    reserve(field.remaining())?;
                    let table = ChangedTable::decode(field)?;
                    reserve(table.columns.capacity() * size_of::<String>())?;
                    selected.push(has_values(&table.name));
                    self.tables.push(table);
                }
                CHANGES_TAG => self.changes.push(decode_change(&mut field, &selected, &mut reserve)?),
                _ => field.advance(field.remaining()),
            }
        }
        Ok(())
    }
}

/// Decodes a change, with its values if its table is among the `selected` ones.
fn decode_change(
    encoded: &mut impl Buf,
    selected: &[bool],
    reserve: &mut impl FnMut(usize) -> Result<(), Undecoded>,
) -> Result<Change, Undecoded> {
    // A vector may have room for twice its elements.
    reserve(2 * size_of::<Change>())?;
    let mut change = Change::default();
    while encoded.has_remaining() {
        let (tag, wire_type) = encoding::decode_key(encoded)?;
        let cells = match tag {
            BEFORE_TAG => &mut change.before,
            AFTER_TAG => &mut change.after,
            _ => {
                if tag == SQL_TAG {
                    reserve(encoded.remaining())?;
                }
                change.merge_field(tag, wire_type, encoded, DecodeContext::default())?;
                continue;
            }
        };
        let mut cell = delimited(encoded)?;
        if selected.get(change.table as usize) == Some(&true) {
            reserve(2 * size_of::<Cell>() + cell.remaining())?;
            cells.push(Cell::decode(cell)?);
        } else {
            cell.advance(cell.remaining());
        }
    }
    Ok(change)
}

/// Reads the length of a field, and returns the bytes of that field.
fn delimited<B: Buf>(encoded: &mut B) -> Result<Take<&mut B>, Undecoded> {
    let length = prost::decode_length_delimiter(&mut *encoded)?;
    match length <= encoded.remaining() {
        true => Ok(encoded.take(length)),
        false => Err(Undecoded::Damaged),
    }
}

/// A [`Change`] that borrows its values.
#[derive(Clone, Copy, Debug, Default)]
pub struct ChangeRef<'a> {
    /// The kind of the change.
    pub kind: ChangeKind,
    /// See [`Change::table`].
    pub table: u32,
    /// The rowid before the change; 0 where there is none.
    pub old_row_id: i64,
    /// The rowid after the change; 0 where there is none.
    pub new_row_id: i64,
    /// The values before the change; none for an INSERT.
    pub before: &'a [CellRef<'a>],
    /// The values after the change; none for a DELETE.
    pub after: &'a [CellRef<'a>],
    /// The statement that changed the schema.
    pub sql: &'a str,
}

impl ChangeRef<'_> {
    /// Passes to `put`, piece by piece, the bytes which add this change to a group if they follow those of the group. Copies no
    /// value. In a text, U+FFFD replaces what is not UTF-8.
    pub fn encode(&self, put: &mut impl FnMut(&[u8])) {
        let mut length = 0;
        self.encode_fields(&mut |piece| length += piece.len());
        put_length(CHANGES_TAG, length, put);
        self.encode_fields(put);
    }

    fn encode_fields(&self, put: &mut impl FnMut(&[u8])) {
        let numbers = Change {
            kind: self.kind.into(),
            table: self.table,
            old_row_id: self.old_row_id,
            new_row_id: self.new_row_id,
            ..Change::default()
        };
        put_numbers(put, |out| numbers.encode_raw(out));
        for (tag, cells) in [(BEFORE_TAG, self.before), (AFTER_TAG, self.after)] {
            cells.iter().for_each(|cell| put_cell(tag, *cell, put));
        }
        if !self.sql.is_empty() {
            put_length(SQL_TAG, self.sql.len(), put);
            put(self.sql.as_bytes());
        }
    }
}

fn put_cell(tag: u32, cell: CellRef<'_>, put: &mut impl FnMut(&[u8])) {
    let value = match cell {
        CellRef::Null => None,
        CellRef::Integer(value) => Some(Value::Integer(value)),
        CellRef::Real(value) => Some(Value::Real(value)),
        CellRef::Text(text) => {
            let mut length = 0;
            put_utf8(text, &mut |piece| length += piece.len());
            put_cell_length(tag, TEXT_TAG, length, put);
            return put_utf8(text, put);
        }
        CellRef::Blob(bytes) => {
            put_cell_length(tag, BLOB_TAG, bytes.len(), put);
            return put(bytes);
        }
    };
    put_numbers(put, |out| message::encode(tag, &Cell { value }, out));
}

/// Passes what stands before a text or a BLOB of `length` bytes.
fn put_cell_length(cell_tag: u32, value_tag: u32, length: usize, put: &mut impl FnMut(&[u8])) {
    let cell_length = encoding::key_len(value_tag) + prost::length_delimiter_len(length) + length;
    put_length(cell_tag, cell_length, put);
    put_length(value_tag, length, put);
}

/// Passes what stands before a field of `length` bytes.
fn put_length(tag: u32, length: usize, put: &mut impl FnMut(&[u8])) {
    put_numbers(put, |out| {
        encoding::encode_key(tag, WireType::LengthDelimited, out);
        encoding::encode_varint(length as u64, out);
    });
}

/// Passes the few bytes that `encode` writes.
fn put_numbers(put: &mut impl FnMut(&[u8]), encode: impl FnOnce(&mut &mut [u8])) {
    let mut buffer = [0; NUMBERS_BYTES_MAX];
    let mut rest = &mut buffer[..];
    encode(&mut rest);
    let length = NUMBERS_BYTES_MAX - rest.len();
    put(&buffer[..length]);
}

/// Passes the pieces of what [`String::from_utf8_lossy`] would return.
fn put_utf8(text: &[u8], put: &mut impl FnMut(&[u8])) {
    if std::str::from_utf8(text).is_ok() {
        return put(text);
    }
    for chunk in text.utf8_chunks() {
        put(chunk.valid().as_bytes());
        if !chunk.invalid().is_empty() {
            put("\u{fffd}".as_bytes());
        }
    }
}
