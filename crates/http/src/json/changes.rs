//! Writes captured row changes as JSON, in the format of rqlite's change data capture.
//!
//! | message | when |
//! | --- | --- |
//! | `{"index":812,"commit_timestamp":…,"events":[…]}` | rows have changed |
//! | `{"schema":813,"sql":"…"}` | the schema has changed; in the change feed alone |
//! | `{"reset":814}` | the whole database was replaced; in the change feed alone |
//! | `{"gap":{"from":815,"to":820}}` | changes are no longer kept |

use base64::engine::general_purpose::STANDARD;
use command::changes::{Change, ChangeGroup, ChangeKind};
use command::request::Cell;
use command::rows::CellRef;
use service::changes::ChangeSelection;

use crate::json::writer::{self, Pretty, Writer};

#[cfg(test)]
mod tests;

/// Microseconds of a millisecond, in which timestamps are told.
const MS_US: i64 = 1000;

/// Bytes of JSON for a change without its names and values, at most, if it is a message of its own.
const CHANGE_BYTES_MAX: usize = 256;

/// Bytes of JSON for a number, at most.
const NUMBER_BYTES_MAX: usize = 32;

/// Selects the tables that a client sees.
pub type TableFilter = Box<dyn Fn(&str) -> bool + Send + Sync>;

/// The part of the changes that a client sees.
pub struct View {
    /// The tables.
    pub tables: TableFilter,
    /// Shows changes of the schema, in the change feed.
    pub has_schema: bool,
    /// Leaves out the values of columns.
    pub row_ids_only: bool,
}

/// A message of the change feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedMessage {
    /// The message as JSON.
    pub json: Vec<u8>,
    /// The entry after which a client can go on that has got this message; `None` within an entry.
    pub resumes_after: Option<u64>,
}

/// Turns groups into the messages of one client's feed. Numbers the parts of an entry that has several.
pub struct Feed {
    /// The client's part of the changes.
    pub view: View,
    parts: Parts,
}

/// Numbers the messages of an entry that has several. The default is the state between two entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Parts {
    /// Number of messages that were written of the entry whose end is still to come.
    count: u32,
}

impl Parts {
    /// Checks whether `group` is the end of an entry of which a client has got the beginning.
    fn ends_with(self, group: &ChangeGroup) -> bool {
        self.count > 0 && !group.has_more
    }

    /// Adds the number of a message, unless it is the only one of its entry.
    fn write_next(&mut self, json: &mut Writer, is_last: bool) {
        if is_last && self.count == 0 {
            return;
        }
        self.count += 1;
        json.key("part");
        json.integer(self.count);
        if is_last {
            json.key("last");
            json.boolean(true);
            self.count = 0;
        }
    }
}

impl View {
    /// Creates a view of all changes.
    pub fn all() -> Self {
        Self {
            tables: Box::new(|_| true),
            has_schema: true,
            row_ids_only: false,
        }
    }

    /// Writes the changes of rows in `group` as an object. Returns false, and writes nothing, if there are none to see.
    pub fn write_group(&self, json: &mut Writer, group: &ChangeGroup, parts: &mut Parts) -> bool {
        let rows: Vec<&Change> = self.rows(group).collect();
        if rows.is_empty() && !parts.ends_with(group) {
            return false;
        }
        json.begin_object();
        self.write_rows(json, group, &rows);
        parts.write_next(json, !group.has_more);
        json.end_object();
        true
    }

    fn rows<'g>(&'g self, group: &'g ChangeGroup) -> impl Iterator<Item = &'g Change> {
        let is_seen =
            |change: &&Change| change.kind() != ChangeKind::Schema && (self.tables)(table_name(group, change));
        group.changes.iter().filter(is_seen)
    }

    fn write_rows(&self, json: &mut Writer, group: &ChangeGroup, rows: &[&Change]) {
        json.key("index");
        json.integer(group.index);
        if group.clock_us / MS_US != 0 {
            json.key("commit_timestamp");
            json.integer(group.clock_us / MS_US);
        }
        json.key("events");
        json.begin_array();
        rows.iter().for_each(|change| self.write_event(json, group, change));
        json.end_array();
    }

    fn write_event(&self, json: &mut Writer, group: &ChangeGroup, change: &Change) {
        json.begin_object();
        json.key("op");
        json.string(match change.kind() {
            ChangeKind::Insert => "INSERT",
            ChangeKind::Update => "UPDATE",
            ChangeKind::Delete => "DELETE",
            ChangeKind::Schema => "SCHEMA",
        });
        json.key("table");
        json.string(table_name(group, change));
        for (name, row_id) in [("new_row_id", change.new_row_id), ("old_row_id", change.old_row_id)] {
            if row_id != 0 {
                json.key(name);
                json.integer(row_id);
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
                    write_row(json, columns, cells);
                }
            }
        }
        json.end_object();
    }
}

impl ChangeSelection for View {
    fn has_values(&self, table: &str) -> bool {
        !self.row_ids_only && (self.tables)(table)
    }

    /// Returns twice the length of the JSON, which is copied once on its way out. Each row repeats the names of its table and
    /// columns, so that short rows may have long JSON.
    fn output_bytes(&self, group: &ChangeGroup) -> usize {
        let string_bytes = |text: &String| writer::string_bytes_max(text.as_bytes());
        let names: Vec<Option<(usize, usize)>> = (group.tables.iter())
            .map(|table| {
                let columns = table.columns.iter().map(|name| string_bytes(name) + ":,".len());
                (self.tables)(&table.name).then(|| (string_bytes(&table.name), columns.sum()))
            })
            .collect();
        let change_bytes = |change: &Change| {
            if change.kind() == ChangeKind::Schema {
                return CHANGE_BYTES_MAX + string_bytes(&change.sql);
            }
            let Some(Some((table, columns))) = names.get(change.table as usize) else {
                return 0;
            };
            let rows = [&change.before, &change.after]
                .into_iter()
                .filter(|cells| !cells.is_empty());
            let rows = rows.map(|cells| columns + cells.iter().map(cell_bytes_max).sum::<usize>());
            CHANGE_BYTES_MAX + table + rows.sum::<usize>()
        };
        let bytes = group.changes.iter().map(change_bytes);
        bytes.fold(0, usize::saturating_add).saturating_mul(2)
    }
}

/// Returns the bytes that [`write_cell`] writes at most.
fn cell_bytes_max(cell: &Cell) -> usize {
    match cell.into() {
        CellRef::Null => "null".len(),
        CellRef::Integer(_) | CellRef::Real(_) => NUMBER_BYTES_MAX,
        CellRef::Text(text) => writer::string_bytes_max(text),
        CellRef::Blob(bytes) => bytes.len().div_ceil(3) * 4 + 2,
    }
}

fn table_name<'g>(group: &'g ChangeGroup, change: &Change) -> &'g str {
    group
        .tables
        .get(change.table as usize)
        .map_or("", |table| table.name.as_str())
}

fn write_row(json: &mut Writer, columns: &[String], cells: &[Cell]) {
    json.begin_object();
    for (name, cell) in columns.iter().zip(cells) {
        json.key(name);
        write_cell(json, cell.into());
    }
    json.end_object();
}

/// Writes a value by its storage class, whatever its column declares.
pub fn write_cell(json: &mut Writer, cell: CellRef<'_>) {
    match cell {
        CellRef::Null => json.null(),
        CellRef::Integer(value) => json.integer(value),
        // JSON has no infinity.
        CellRef::Real(value) if !value.is_finite() => json.null(),
        CellRef::Real(value) => json.value(|out| writer::push(out, value)),
        CellRef::Text(text) => json.string(text),
        CellRef::Blob(bytes) => json.value(|out| writer::push_base64(out, &STANDARD, bytes)),
    }
}

/// Writes that the changes of some entries are no longer kept.
pub fn write_gap(json: &mut Writer, from: u64, to: u64) {
    json.begin_object();
    json.key("gap");
    json.begin_object();
    json.key("from");
    json.integer(from);
    json.key("to");
    json.integer(to);
    json.end_object();
    json.end_object();
}

impl Feed {
    /// Creates the feed of a client.
    pub fn new(view: View) -> Self {
        Self {
            view,
            parts: Parts::default(),
        }
    }

    /// Returns the message that tells of a gap.
    pub fn gap(&mut self, from: u64, to: u64) -> FeedMessage {
        self.parts = Parts::default();
        let mut json = Writer::new(Pretty::No);
        write_gap(&mut json, from, to);
        FeedMessage {
            json: json.out,
            resumes_after: Some(to),
        }
    }

    /// Returns the messages for `group`. Rows and changes of the schema keep their order.
    pub fn messages(&mut self, group: &ChangeGroup) -> Vec<FeedMessage> {
        let mut pieces = Vec::<Piece<'_>>::new();
        if group.is_reset {
            pieces.push(Piece::Reset);
        }
        for change in &group.changes {
            if change.kind() == ChangeKind::Schema {
                if self.view.has_schema {
                    pieces.push(Piece::Schema(&change.sql));
                }
            } else if (self.view.tables)(table_name(group, change)) {
                match pieces.last_mut() {
                    Some(Piece::Rows(rows)) => rows.push(change),
                    _ => pieces.push(Piece::Rows(vec![change])),
                }
            }
        }
        if pieces.is_empty() && self.parts.ends_with(group) {
            // The client waits for the end of this entry.
            pieces.push(Piece::Rows(Vec::new()));
        }
        let count = pieces.len();
        let mut messages = Vec::with_capacity(count);
        for (place, piece) in pieces.into_iter().enumerate() {
            let is_last = place + 1 == count && !group.has_more;
            messages.push(self.message(group, &piece, is_last));
        }
        messages
    }

    fn message(&mut self, group: &ChangeGroup, piece: &Piece<'_>, is_last: bool) -> FeedMessage {
        let mut json = Writer::new(Pretty::No);
        json.begin_object();
        match piece {
            Piece::Rows(rows) => self.view.write_rows(&mut json, group, rows),
            Piece::Schema(sql) => {
                json.key("schema");
                json.integer(group.index);
                json.key("sql");
                json.string(sql);
            }
            Piece::Reset => {
                json.key("reset");
                json.integer(group.index);
            }
        }
        self.parts.write_next(&mut json, is_last);
        json.end_object();
        FeedMessage {
            json: json.out,
            resumes_after: is_last.then_some(group.index),
        }
    }
}

/// The content of one message.
enum Piece<'g> {
    Rows(Vec<&'g Change>),
    Schema(&'g str),
    Reset,
}
