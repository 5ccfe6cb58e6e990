//! Encodes captured row changes as JSON, in rqlite's change data capture format.
//!
//! | message | meaning |
//! | --- | --- |
//! | `{"index":812,"commit_timestamp":…,"events":[…]}` | rows changed |
//! | `{"schema":813,"sql":"…"}` | the schema changed (change feed only) |
//! | `{"reset":814}` | the client must reload its copy (change feed only) |
//! | `{"gap":{"from":815,"to":820}}` | the changes of these entries are no longer retained |
//!
//! If a log entry produces several messages, they are numbered with `"part"`, and the final one has `"last":true`.

use std::sync::Arc;

use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use memory::{Exhausted, OutputBuffer};
use protocol::changes::{Change, ChangeGroup, ChangeKind};
use protocol::request::Cell;
use protocol::rows::CellRef;
use service::changes::{ChangeSelection, EventIdSource};
use service::read::run_cpu_bound;

use crate::json::results::{ResponseStyle, push_stored_real, write_plain_value};
use crate::json::writer::{self, JsonWriter, Pretty};

#[cfg(test)]
mod tests;

/// Microseconds per millisecond. Timestamps are reported in milliseconds.
const US_PER_MS: i64 = 1000;

/// A predicate that takes a table name and returns whether the client receives changes to that table.
pub type TableFilter = Box<dyn Fn(&str) -> bool + Send + Sync>;

/// The subset of changes that a client sees.
pub struct ChangeView {
    /// Selects the visible tables.
    pub tables: TableFilter,
    /// Whether the `tables` predicate may reject some tables. False if the client sees all tables.
    pub is_filtered: bool,
    /// Whether the change feed includes schema changes.
    pub includes_schema: bool,
    /// If true, events identify rows only by rowid and omit the column values.
    pub row_ids_only: bool,
    /// How column values are encoded.
    pub format: CellFormat,
}

/// How a stream encodes column values. Unlike a query, a stream always ignores the declared type of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CellFormat {
    /// rqlite's format, in which a BLOB is a Base64 string and looks like text.
    Base64Blobs,
    /// `blob_array`: a BLOB is an array of bytes.
    BlobArrays,
    /// `stored_values`: in addition, a REAL never looks like an INTEGER or text, and a live query rejects invalid UTF-8.
    Stored,
    /// `stored_values` with `lossy_text`: invalid UTF-8 is replaced with U+FFFD.
    StoredLossy,
    /// The change feed's `exact`: text that is not valid UTF-8 is written as `{"text":[BYTE,…]}`.
    Exact,
    /// `/db/watch`: the format of libSQL's `plain_rows`, which the drivers decode.
    Plain,
}

impl From<ResponseStyle> for CellFormat {
    fn from(style: ResponseStyle) -> Self {
        if style.stored_values && style.lossy_text {
            Self::StoredLossy
        } else if style.stored_values {
            Self::Stored
        } else if style.blob_array {
            Self::BlobArrays
        } else {
            Self::Base64Blobs
        }
    }
}

impl CellFormat {
    /// Returns false if `cell` must end a live query instead of being written. A change feed cannot skip a value, so it
    /// does not check this.
    pub(crate) fn can_represent(self, cell: CellRef<'_>) -> bool {
        match cell {
            CellRef::Text(text) if self == Self::Stored => str::from_utf8(text).is_ok(),
            _ => true,
        }
    }

    /// Writes a value according to its storage class. Text that is not valid UTF-8 is written like a BLOB.
    pub(crate) fn write_cell(self, json: &mut JsonWriter, cell: CellRef<'_>) {
        match (cell, self) {
            (_, Self::Plain) => json.value(|out| write_plain_value(out, cell)),
            (CellRef::Null, _) => json.null(),
            (CellRef::Integer(value), _) => json.integer(value),
            (CellRef::Real(value), Self::Stored | Self::StoredLossy | Self::Exact) => {
                json.value(|out| push_stored_real(out, value))
            }
            (CellRef::Real(value), _) => json.value(|out| writer::push_float(out, value)),
            (CellRef::Text(text), _) if self == Self::StoredLossy || str::from_utf8(text).is_ok() => json.string(text),
            (CellRef::Text(bytes), Self::Exact) => {
                json.begin_object();
                self.write_cell(json.key("text"), CellRef::Blob(bytes));
                json.end_object();
            }
            (CellRef::Text(bytes) | CellRef::Blob(bytes), Self::Base64Blobs) => {
                json.value(|out| writer::push_base64(out, &STANDARD, bytes))
            }
            (CellRef::Text(bytes) | CellRef::Blob(bytes), _) => {
                json.begin_array();
                bytes.iter().for_each(|byte| json.integer(*byte));
                json.end_array();
            }
        }
    }
}

/// A message of the change feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedMessage {
    /// The message as JSON.
    pub json: Bytes,
    /// The log index from which the client can resume after this message, or `None` if more messages for the same log
    /// entry follow.
    pub resumes_after: Option<u64>,
}

/// How a stream delimits its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    /// Server-Sent Events.
    EventStream,
    /// One JSON object per line.
    JsonLines,
}

impl Framing {
    /// Like [`Self::render`], but leaves `chunk` unchanged if the messages do not fit in memory. Without this check,
    /// many stalled clients could each keep a large chunk in memory.
    pub fn try_render(
        self,
        messages: &[FeedMessage],
        ids: Option<&EventIdSource>,
        chunk: &mut OutputBuffer,
    ) -> Result<(), Exhausted> {
        chunk.begin_attempt();
        // Rendering only copies bytes, which is an estimated 100 times faster than encoding JSON. Divide the size by
        // 100, so that `run_cpu_bound` does not treat this cheap work as long-running.
        run_cpu_bound(json_bytes(messages) as u64 / 100, || self.render(messages, ids, chunk));
        chunk
            .end_attempt()
            .map_err(|denial| add_held_messages(denial, messages))
    }

    /// Appends `messages` to `chunk`. Only a change feed has `ids`.
    pub fn render(self, messages: &[FeedMessage], ids: Option<&EventIdSource>, chunk: &mut OutputBuffer) {
        for message in messages {
            let id = ids.zip(message.resumes_after).map(|(ids, index)| ids.make_id(index));
            let (head, json) = match (id, self) {
                (Some(id), Self::EventStream) => (format!("id: {id}\ndata: "), &message.json[..]),
                // A change feed message is a non-empty JSON object. Insert the ID as its first field.
                (Some(id), Self::JsonLines) => (format!("{{\"id\":\"{id}\","), &message.json[1..]),
                (None, Self::EventStream) => ("data: ".to_owned(), &message.json[..]),
                (None, Self::JsonLines) => (String::new(), &message.json[..]),
            };
            chunk.extend_from_slice(head.as_bytes());
            chunk.extend_from_slice(json);
            chunk.extend_from_slice(if self == Self::EventStream { b"\n\n" } else { b"\n" });
        }
    }
}

fn json_bytes(messages: &[FeedMessage]) -> usize {
    messages.iter().map(|message| message.json.len()).sum()
}

fn add_held_messages(mut denial: Exhausted, messages: &[FeedMessage]) -> Exhausted {
    denial.needed_bytes += json_bytes(messages);
    denial
}

/// Converts captured changes ([`ChangeGroup`]s) into the messages of one client's change feed.
#[derive(Clone)]
pub struct FeedEncoder {
    /// The changes that the client sees.
    pub view: Arc<ChangeView>,
    parts: PartCounter,
}

/// Numbers the messages of a log entry that produces more than one message. The default value means that no entry is in
/// progress.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartCounter {
    /// Number of messages written so far for the current, unfinished entry.
    count: u32,
}

impl PartCounter {
    /// Checks whether `group` is the last group of changes in a log entry for which the client has already received
    /// messages.
    fn is_completed_by(self, group: &ChangeGroup) -> bool {
        self.count > 0 && !group.has_more
    }

    /// Writes the `part` field with the next part number, and also `"last":true` if `is_last` is true. Writes nothing
    /// if this is the log entry's only message.
    fn write_next_part_number(&mut self, json: &mut JsonWriter, is_last: bool) {
        if is_last && self.count == 0 {
            return;
        }
        self.count += 1;
        json.key("part").integer(self.count);
        if is_last {
            json.key("last").boolean(true);
            self.count = 0;
        }
    }
}

impl ChangeView {
    /// Creates a view of all changes.
    pub fn all() -> Self {
        Self {
            tables: Box::new(|_| true),
            is_filtered: false,
            includes_schema: true,
            row_ids_only: false,
            format: CellFormat::Base64Blobs,
        }
    }

    /// Writes the visible row changes in `group` as a JSON object, and returns whether anything was written. If no
    /// changes are visible, the object is written only if the client is still waiting for the last part of this log
    /// entry.
    pub fn write_group(&self, json: &mut JsonWriter, group: &ChangeGroup, parts: &mut PartCounter) -> bool {
        let rows: Vec<&Change> = self.visible_rows(group).collect();
        if rows.is_empty() && !parts.is_completed_by(group) {
            return false;
        }
        json.begin_object();
        self.write_rows(json, group, &rows);
        parts.write_next_part_number(json, !group.has_more);
        json.end_object();
        true
    }

    /// Returns a visible table whose rows are missing from `group`, because the table was not captured at the time.
    pub fn find_omitted_table<'g>(&self, group: &'g ChangeGroup) -> Option<&'g str> {
        let omitted = group
            .changes
            .iter()
            .filter(|change| change.kind() == ChangeKind::Omitted);
        omitted
            .map(|change| table_name(group, change))
            .find(|table| (self.tables)(table))
    }

    fn visible_rows<'g>(&'g self, group: &'g ChangeGroup) -> impl Iterator<Item = &'g Change> {
        let is_visible = |change: &&Change| change.kind().is_row() && (self.tables)(table_name(group, change));
        group.changes.iter().filter(is_visible)
    }

    fn write_rows(&self, json: &mut JsonWriter, group: &ChangeGroup, rows: &[&Change]) {
        json.key("index").integer(group.index);
        if group.clock_us / US_PER_MS != 0 {
            json.key("commit_timestamp").integer(group.clock_us / US_PER_MS);
        }
        json.key("events").begin_array();
        rows.iter().for_each(|change| self.write_event(json, group, change));
        json.end_array();
    }

    fn write_event(&self, json: &mut JsonWriter, group: &ChangeGroup, change: &Change) {
        json.begin_object();
        json.key("op").string(match change.kind() {
            ChangeKind::Insert => "INSERT",
            ChangeKind::Update => "UPDATE",
            ChangeKind::Delete => "DELETE",
            ChangeKind::Schema | ChangeKind::Redefined | ChangeKind::Renamed | ChangeKind::Omitted => "SCHEMA",
        });
        json.key("table").string(table_name(group, change));
        for (name, row_id) in [("new_row_id", change.new_row_id), ("old_row_id", change.old_row_id)] {
            if row_id != 0 {
                json.key(name).integer(row_id);
            }
        }
        if !self.row_ids_only {
            let columns = group
                .tables
                .get(change.table as usize)
                .map_or(&[][..], |table| &table.columns);
            for (name, cells) in [("before", &change.before), ("after", &change.after)] {
                if !cells.is_empty() {
                    json.key(name);
                    write_row(json, columns, cells, self.format);
                }
            }
        }
        json.end_object();
    }
}

impl ChangeSelection for ChangeView {
    fn needs_values(&self, table: &str) -> bool {
        !self.row_ids_only && (self.tables)(table)
    }
}

fn table_name<'g>(group: &'g ChangeGroup, change: &Change) -> &'g str {
    group
        .tables
        .get(change.table as usize)
        .map_or("", |table| table.name.as_str())
}

fn write_row(json: &mut JsonWriter, columns: &[String], cells: &[Cell], format: CellFormat) {
    json.begin_object();
    for (name, cell) in columns.iter().zip(cells) {
        json.key(name);
        format.write_cell(json, cell.into());
    }
    json.end_object();
}

/// Writes a gap message, which reports that the changes of log entries `from` through `to` are no longer retained.
pub fn write_gap(json: &mut JsonWriter, from: u64, to: u64) {
    json.begin_object();
    json.key("gap").begin_object();
    json.key("from").integer(from);
    json.key("to").integer(to);
    json.end_object();
    json.end_object();
}

impl FeedEncoder {
    /// Creates an encoder for one client.
    pub fn new(view: ChangeView) -> Self {
        Self {
            view: Arc::new(view),
            parts: PartCounter::default(),
        }
    }

    /// Returns whether the client has received some messages of a log entry, but not its last message.
    pub fn is_inside_entry(&self) -> bool {
        self.parts.count > 0
    }

    /// Returns a message that reports that the changes of log entries `from` through `to` are no longer retained.
    pub fn encode_gap(&mut self, from: u64, to: u64) -> FeedMessage {
        self.parts = PartCounter::default();
        let mut json = JsonWriter::new(Pretty::No);
        write_gap(&mut json, from, to);
        FeedMessage {
            json: json.out.take(),
            resumes_after: Some(to),
        }
    }

    /// Returns the messages for `group`, preserving the order of row changes and schema changes.
    ///
    /// # Errors
    ///
    /// Fails if the messages do not fit in memory. The call can then be repeated.
    pub fn encode_group(&mut self, group: &ChangeGroup) -> Result<Vec<FeedMessage>, Exhausted> {
        let mut contents = Vec::<MessageContent<'_>>::new();
        if group.is_reset {
            contents.push(MessageContent::Reset);
        }
        for change in &group.changes {
            match (change.kind(), contents.last_mut()) {
                (ChangeKind::Schema, _) if self.view.includes_schema => {
                    contents.push(MessageContent::Schema(&change.sql))
                }
                (ChangeKind::Schema, _) => {}
                _ if !(self.view.tables)(table_name(group, change)) => {}
                // Send a reset message, which makes the client reload its copy, if the client cannot derive the table's
                // new content. This happens if the client does not receive schema changes, or if its table filter may
                // have hidden the rows of a renamed table under the previous name.
                (ChangeKind::Redefined, _) if !self.view.includes_schema => contents.push(MessageContent::Reset),
                (ChangeKind::Renamed, _) if self.view.is_filtered => contents.push(MessageContent::Reset),
                (ChangeKind::Redefined | ChangeKind::Renamed | ChangeKind::Omitted, _) => {}
                (_, Some(MessageContent::Rows(rows))) => rows.push(change),
                (_, _) => contents.push(MessageContent::Rows(vec![change])),
            }
        }
        if contents.is_empty() && self.parts.is_completed_by(group) {
            // No change in this group is visible, but the client is waiting for the entry's last part.
            contents.push(MessageContent::Rows(Vec::new()));
        }
        let count = contents.len();
        let mut messages = Vec::with_capacity(count);
        let mut parts = self.parts;
        for (position, content) in contents.into_iter().enumerate() {
            let is_last = position + 1 == count && !group.has_more;
            let mut json = JsonWriter::new(Pretty::No);
            json.begin_object();
            json.try_write(|json| self.write_content(json, group, &content))
                .map_err(|denial| add_held_messages(denial, &messages))?;
            parts.write_next_part_number(&mut json, is_last);
            json.end_object();
            messages.push(FeedMessage {
                json: json.out.take(),
                resumes_after: is_last.then_some(group.index),
            });
        }
        self.parts = parts;
        Ok(messages)
    }

    fn write_content(&self, json: &mut JsonWriter, group: &ChangeGroup, content: &MessageContent<'_>) {
        match content {
            MessageContent::Rows(rows) => self.view.write_rows(json, group, rows),
            MessageContent::Schema(sql) => {
                json.key("schema").integer(group.index);
                json.key("sql").string(sql);
            }
            MessageContent::Reset => {
                json.key("reset").integer(group.index);
            }
        }
    }
}

enum MessageContent<'g> {
    Rows(Vec<&'g Change>),
    Schema(&'g str),
    Reset,
}
