//! The row changes made by a log entry, as delivered by change data capture (CDC) and the change feed.
//!
//! ```text
//!  sqlite: row changes ──► ChangeGroup (one or more per entry) ──► file ──► webhook, change feed, live queries
//! ```
//!
//! A single row can be 64 MiB, so this module avoids copies. [`ChangeRef`] encodes a change incrementally, directly
//! from SQLite's memory. [`ChangeGroup::decode_changes`] decodes only the values that the reader needs, and lets the
//! caller reserve memory for each table, change or value before decoding it.

use bytes::Buf;
use bytes::buf::Take;
use prost::encoding::{self, DecodeContext, WireType, message};
use prost::{DecodeError, Message};

use crate::request::{Cell, Value};
use crate::rows::CellRef;

#[cfg(test)]
mod tests;

/// The changes made by one log entry. If the entry makes many changes, they are split into several groups with the same
/// index.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ChangeGroup {
    /// The log index of the entry that made the changes.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// The entry's timestamp, in microseconds since the Unix epoch; 0 if it has none.
    #[prost(sint64, tag = "2")]
    pub clock_us: i64,
    /// Whether another group of the same entry follows.
    #[prost(bool, tag = "3")]
    pub has_more: bool,
    /// Whether the entry replaced the whole database. If so, the group contains no changes.
    #[prost(bool, tag = "4")]
    pub is_reset: bool,
    /// The tables that the changes refer to.
    #[prost(message, repeated, tag = "5")]
    pub tables: Vec<ChangedTable>,
    /// The changes, in the order in which they were made.
    #[prost(message, repeated, tag = "6")]
    pub changes: Vec<Change>,
}

/// A table's name and columns at the time of the change.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ChangedTable {
    /// Table name.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Names of the stored columns, in order.
    #[prost(string, repeated, tag = "2")]
    pub columns: Vec<String>,
}

/// A change to one row or to the schema.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Change {
    /// The kind of the change.
    #[prost(enumeration = "ChangeKind", tag = "1")]
    pub kind: i32,
    /// Index of the affected table in [`ChangeGroup::tables`].
    #[prost(uint32, tag = "2")]
    pub table: u32,
    /// The rowid before the change; 0 if there is none.
    #[prost(sint64, tag = "3")]
    pub old_row_id: i64,
    /// The rowid after the change; 0 if there is none.
    #[prost(sint64, tag = "4")]
    pub new_row_id: i64,
    /// The values before the change; empty for an INSERT.
    #[prost(message, repeated, tag = "5")]
    pub before: Vec<Cell>,
    /// The values after the change; empty for a DELETE.
    #[prost(message, repeated, tag = "6")]
    pub after: Vec<Cell>,
    /// For a schema change, the SQL statement that made it; otherwise empty.
    #[prost(string, tag = "7")]
    pub sql: String,
}

/// The kind of a [`Change`]. The discriminants are part of the on-disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum ChangeKind {
    /// A row was inserted.
    Insert = 0,
    /// A row was updated.
    Update = 1,
    /// A row was deleted.
    Delete = 2,
    /// The schema changed.
    Schema = 3,
    /// The preceding schema change altered, renamed or dropped this table. The change has no values.
    Redefined = 4,
    /// The preceding schema change renamed a table to this name, so earlier changes to the same rows were reported
    /// under the old name. The change has no values.
    Renamed = 5,
    /// The entry has changed rows of this table, which was not [captured](crate::capture). The change has no values.
    Omitted = 6,
}

impl ChangeKind {
    /// Returns whether the change inserts, updates or deletes a row.
    pub fn is_row(self) -> bool {
        matches!(self, Self::Insert | Self::Update | Self::Delete)
    }
}

// Protobuf field numbers in `ChangeGroup`, `Change` and `Cell`. They must match the `prost` attributes of those types.
const TABLES_TAG: u32 = 5;
const CHANGES_TAG: u32 = 6;
const BEFORE_TAG: u32 = 5;
const AFTER_TAG: u32 = 6;
const SQL_TAG: u32 = 7;
const TEXT_TAG: u32 = 3;
const BLOB_TAG: u32 = 4;
const INVALID_TEXT_TAG: u32 = 6;

/// Maximum encoded size of the numeric fields of a [`Change`], or of a numeric [`Cell`].
const NUMERIC_FIELDS_BYTES_MAX: usize = 48;

/// An error from decoding a [`ChangeGroup`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeDecodeError {
    /// The bytes are not a valid encoding.
    Corrupt,
    /// The decoded changes would need more memory than the caller could reserve.
    TooLarge,
}

impl From<DecodeError> for ChangeDecodeError {
    fn from(_: DecodeError) -> Self {
        Self::Corrupt
    }
}

impl ChangeGroup {
    /// Encodes `table` as a protobuf field of a [`ChangeGroup`]. Appending the result to an encoded group adds the
    /// table to that group.
    pub fn encode_table(table: &ChangedTable) -> Vec<u8> {
        let mut encoded = Vec::new();
        message::encode(TABLES_TAG, table, &mut encoded);
        encoded
    }

    /// Decodes the fields that precede the tables and changes, and leaves the rest in `encoded`. If the group has no
    /// tables or changes, `encoded` is empty afterward.
    pub fn decode_header(encoded: &mut impl Buf) -> Result<Self, ChangeDecodeError> {
        let mut group = Self::default();
        // A protobuf key is `tag << 3 | wire type`. Peek at the tag without consuming the key, so that the first table
        // remains in `encoded`.
        while encoded
            .chunk()
            .first()
            .is_some_and(|key| u32::from(key >> 3) < TABLES_TAG)
        {
            let (tag, wire_type) = encoding::decode_key(encoded)?;
            group.merge_field(tag, wire_type, encoded, DecodeContext::default())?;
        }
        Ok(group)
    }

    /// Decodes the tables and changes that remain in `encoded` after [`Self::decode_header`]. `needs_values` is called
    /// with each table's name. If it returns false, the row values of that table are skipped.
    ///
    /// Stops before the next change once the decoded changes occupy `change_bytes_max` bytes of memory. The tables
    /// precede the changes, so a limit of 0 decodes only the tables. Another call continues with the rest of `encoded`.
    ///
    /// Before decoding each table, change or value, calls `reserve` with the number of bytes of memory that the decoded
    /// item needs.
    ///
    /// # Errors
    ///
    /// Returns [`ChangeDecodeError::TooLarge`] as soon as `reserve` returns false.
    pub fn decode_changes(
        &mut self,
        encoded: &mut impl Buf,
        needs_values: impl Fn(&str) -> bool,
        change_bytes_max: usize,
        mut reserve: impl FnMut(usize) -> bool,
    ) -> Result<(), ChangeDecodeError> {
        let mut reserve = |bytes| reserve(bytes).then_some(()).ok_or(ChangeDecodeError::TooLarge);
        let mut selected: Vec<bool> = self.tables.iter().map(|table| needs_values(&table.name)).collect();
        let mut change_bytes = 0;
        while let Some(key) = encoded.chunk().first()
            && (u32::from(key >> 3) != CHANGES_TAG || change_bytes < change_bytes_max)
        {
            let (tag, _) = encoding::decode_key(encoded)?;
            let mut field = take_length_delimited(encoded)?;
            match tag {
                TABLES_TAG => {
                    reserve(field.remaining())?;
                    let table = ChangedTable::decode(field)?;
                    reserve(table.columns.capacity() * size_of::<String>())?;
                    selected.push(needs_values(&table.name));
                    self.tables.push(table);
                }
                CHANGES_TAG => self.changes.push(decode_change(&mut field, &selected, &mut |bytes| {
                    change_bytes += bytes;
                    reserve(bytes)
                })?),
                _ => field.advance(field.remaining()),
            }
        }
        Ok(())
    }
}

/// Decodes one change. `selected` has one flag for each table of the group. The row values are decoded only if the flag
/// for the change's table is true.
fn decode_change(
    encoded: &mut impl Buf,
    selected: &[bool],
    reserve: &mut impl FnMut(usize) -> Result<(), ChangeDecodeError>,
) -> Result<Change, ChangeDecodeError> {
    // Reserve twice the size, because a growing `Vec` may allocate twice the capacity that it uses.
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
        let mut cell = take_length_delimited(encoded)?;
        if selected.get(change.table as usize) == Some(&true) {
            reserve(2 * size_of::<Cell>() + cell.remaining())?;
            cells.push(Cell::decode(cell)?);
        } else {
            cell.advance(cell.remaining());
        }
    }
    Ok(change)
}

/// Reads a length prefix and returns the field that follows it.
fn take_length_delimited<B: Buf>(encoded: &mut B) -> Result<Take<&mut B>, ChangeDecodeError> {
    let length = prost::decode_length_delimiter(&mut *encoded)?;
    if length <= encoded.remaining() {
        Ok(encoded.take(length))
    } else {
        Err(ChangeDecodeError::Corrupt)
    }
}

/// A [`Change`] that borrows its values.
#[derive(Clone, Copy, Debug, Default)]
pub struct ChangeRef<'a> {
    /// The kind of the change.
    pub kind: ChangeKind,
    /// See [`Change::table`].
    pub table: u32,
    /// The rowid before the change; 0 if there is none.
    pub old_row_id: i64,
    /// The rowid after the change; 0 if there is none.
    pub new_row_id: i64,
    /// The values before the change; empty for an INSERT.
    pub before: &'a [CellRef<'a>],
    /// The values after the change; empty for a DELETE.
    pub after: &'a [CellRef<'a>],
    /// For a schema change, the SQL statement that made it; otherwise empty.
    pub sql: &'a str,
    /// Whether text is in the database's encoding, and is encoded unchanged as [`Value::InvalidText`].
    pub has_stored_text: bool,
}

impl ChangeRef<'_> {
    /// Encodes this change and passes the output to `put` in several slices, without copying any value. Appending the
    /// output to an encoded [`ChangeGroup`] adds the change to that group.
    pub fn encode(&self, put: &mut impl FnMut(&[u8])) {
        // The length prefix comes first, so encode twice: once to measure and once to write.
        let mut length = 0;
        self.encode_fields(&mut |part| length += part.len());
        put_key_and_length(CHANGES_TAG, length, put);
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
        put_via_stack_buffer(put, |out| numbers.encode_raw(out));
        for (tag, cells) in [(BEFORE_TAG, self.before), (AFTER_TAG, self.after)] {
            for cell in cells {
                put_cell(tag, *cell, self.has_stored_text, put);
            }
        }
        if !self.sql.is_empty() {
            put_key_and_length(SQL_TAG, self.sql.len(), put);
            put(self.sql.as_bytes());
        }
    }
}

fn put_cell(tag: u32, cell: CellRef<'_>, has_stored_text: bool, put: &mut impl FnMut(&[u8])) {
    let value = match cell {
        CellRef::Null => None,
        CellRef::Integer(value) => Some(Value::Integer(value)),
        CellRef::Real(value) => Some(Value::Real(value)),
        CellRef::Text(text) => {
            let is_utf8 = !has_stored_text && str::from_utf8(text).is_ok();
            put_cell_header(tag, if is_utf8 { TEXT_TAG } else { INVALID_TEXT_TAG }, text.len(), put);
            return put(text);
        }
        CellRef::Blob(bytes) => {
            put_cell_header(tag, BLOB_TAG, bytes.len(), put);
            return put(bytes);
        }
    };
    put_via_stack_buffer(put, |out| message::encode(tag, &Cell { value }, out));
}

/// Writes the protobuf keys and length prefixes that precede a text or BLOB value of `length` bytes.
fn put_cell_header(cell_tag: u32, value_tag: u32, length: usize, put: &mut impl FnMut(&[u8])) {
    let cell_length = encoding::key_len(value_tag) + prost::length_delimiter_len(length) + length;
    put_key_and_length(cell_tag, cell_length, put);
    put_key_and_length(value_tag, length, put);
}

/// Writes the key and length prefix of a field of `length` bytes.
fn put_key_and_length(tag: u32, length: usize, put: &mut impl FnMut(&[u8])) {
    put_via_stack_buffer(put, |out| {
        encoding::encode_key(tag, WireType::LengthDelimited, out);
        encoding::encode_varint(length as u64, out);
    });
}

/// Runs `encode` on a small stack buffer and passes the output to `put`.
fn put_via_stack_buffer(put: &mut impl FnMut(&[u8]), encode: impl FnOnce(&mut &mut [u8])) {
    let mut buffer = [0; NUMERIC_FIELDS_BYTES_MAX];
    let mut rest = &mut buffer[..];
    encode(&mut rest);
    let length = NUMERIC_FIELDS_BYTES_MAX - rest.len();
    put(&buffer[..length]);
}
