//! Keeps the row changes that an undo depends on in a temporary database, because they may not fit in memory (invariant
//! D12).

use std::path::Path;

use common::responses::undo::{ConflictKind, NewId};
use prost::Message as _;
use protocol::changes::Change;
use protocol::request::Cell;
use rusqlite::types::{FromSqlError, Value};
use rusqlite::{Connection, OptionalExtension as _, Params, Row};

use crate::connection::open;
use crate::error::Error;
use crate::limits::interrupt::Interrupt;
use crate::storage::disk::ScratchDir;
use crate::undo::row::{
    Operation, RaceOutcome, RowChange, UndoRow, decode_conflict, encode_cells, hash_visible_cells, read_rowid,
};
use crate::undo::schema::Table;
use crate::write::writer::DatabaseWriter;

/// `undone` has one [`UndoRow`] per row that the selected entries changed. It has a `key` if the row exists after the last
/// of them, and a `hash` if they deleted the row. If they updated it first, `last_hash` covers the updated values.
/// `events` has the [`Event`]s. The transaction is never committed.
const CREATE_TABLES: &str = "BEGIN;
    CREATE TABLE undone(n INTEGER PRIMARY KEY, tbl, key, hash, last_hash, first_index, has_later_change, conflict, kept,
                        has_twin DEFAULT 0, is_pinned DEFAULT 0, orphan_bits DEFAULT 0, race, change);
    CREATE INDEX undone_table ON undone(tbl);
    CREATE INDEX undone_key ON undone(tbl, key) WHERE key NOT NULL;
    CREATE INDEX undone_last_hash ON undone(tbl, last_hash, has_twin) WHERE last_hash NOT NULL;
    CREATE TABLE events(entry, tbl, is_selected, change);
    CREATE INDEX events_table ON events(tbl, entry);
    CREATE TABLE checksums(entry INTEGER PRIMARY KEY, checksum);
    CREATE TABLE new_ids(tbl, old, new);";

/// Sorting all hashes at once is much faster than inserting them in random order.
const CREATE_HASH_INDEX: &str =
    "CREATE INDEX IF NOT EXISTS undone_hash ON undone(tbl, hash, has_twin) WHERE hash NOT NULL";

/// A single change. Selected changes are kept in this form only if they insert or delete a row of a parent table.
pub(super) struct Event {
    /// The index of the entry.
    pub index: u64,
    pub is_selected: bool,
    pub change: RowChange,
}

/// When later changes happened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Period {
    /// Between two selected entries.
    InBetween,
    BeforePlanning,
    AfterPlanning,
}

pub(super) struct Journal {
    connection: Connection,
    /// Ends a scan early.
    pub interrupt: Interrupt,
    /// Declared after `connection`, so that it is removed afterward.
    _dir: ScratchDir,
}

impl Journal {
    /// Creates an empty journal next to the database of `writer`.
    pub fn create(writer: &DatabaseWriter) -> Result<Self, Error> {
        let dir = ScratchDir::new(writer.path().parent().unwrap_or(Path::new("")))?;
        let connection = open::create_private(&dir.file_path("undo.sqlite"), writer.options(), "UTF-8")?;
        connection.execute_batch(CREATE_TABLES).map_err(to_error)?;
        Ok(Self {
            connection,
            interrupt: writer.interrupt_handle(),
            _dir: dir,
        })
    }

    /// Adds a change of the selected entry `index`, and merges it with the earlier selected changes to the same row. A row
    /// that is inserted with the key of a deleted row is another row.
    pub fn add_undone_change(&self, index: u64, table: &Table, change: RowChange) -> Result<(), Error> {
        let mut last_hash = None;
        let row = match self.find_by_key(table, &change.before)? {
            Some(mut row) => {
                self.execute("DELETE FROM undone WHERE n=?1", [row.number])?;
                if change.inverse() == Operation::Insert {
                    last_hash = Some(hash_visible_cells(table, &change.before));
                }
                row.add_selected_change(change);
                row
            }
            None => UndoRow {
                change,
                first_index: index,
                ..UndoRow::default()
            },
        };
        let change = row.change;
        if row.conflict.is_none() && !change.has_effect() {
            return Ok(());
        }
        let values = (
            &table.name,
            encode_key(table, &change.after),
            (change.inverse() == Operation::Insert).then(|| hash_visible_cells(table, &change.before)),
            last_hash,
            row.first_index as i64,
            row.has_later_change,
            row.conflict.map(|kind| kind as i64),
            encode_change(change),
        );
        let sql = "INSERT INTO undone(tbl, key, hash, last_hash, first_index, has_later_change, conflict, change) \
                   VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)";
        self.execute(sql, values).map(drop)
    }

    /// Must be called after the last change of a selected entry.
    pub fn finish_undone_entry(&self) -> Result<(), Error> {
        // The entry has seen the effects of the earlier writes, so their undo no longer cancels them.
        self.execute("DELETE FROM checksums", ())?;
        self.execute(CREATE_HASH_INDEX, ()).map(drop)
    }

    /// Compares the rows of `table` with its later changes after the entry `index`, and notes the conflicts.
    pub fn compare_later_changes(&self, table: &Table, index: u64, period: Period) -> Result<(), Error> {
        self.for_each_later_change(table, index, |later| {
            if later.before.is_empty() {
                if let Some(mut row) = self.find_twin(table, &later.after)? {
                    row.has_twin = true;
                    self.update_row(&row)?;
                }
            } else if let Some(mut row) = self.find_by_key(table, &later.before)? {
                if row.add_later_change(table, &later) && period == Period::AfterPlanning {
                    // The committed script cannot keep single cells.
                    row.conflict.get_or_insert(ConflictKind::ChangedSince);
                    row.race = Some(RaceOutcome::Reverted);
                }
                self.update_row(&row)?;
                if period == Period::InBetween {
                    // The next selected entry must find this row, and must not mistake its successor for it.
                    self.execute(
                        "UPDATE undone SET key=?2 WHERE n=?1",
                        (row.number, encode_key(table, &later.after)),
                    )?;
                }
            }
            Ok(())
        })
    }

    pub fn has_rows(&self, table: &Table) -> Result<bool, Error> {
        Ok(self.find_row("tbl=?1", [&table.name])?.is_some())
    }

    /// Returns the row that had the key in `cells` after the last selected entry.
    pub fn find_by_key(&self, table: &Table, cells: &[Cell]) -> Result<Option<UndoRow>, Error> {
        self.find_row("tbl=?1 AND key=?2", (&table.name, encode_key(table, cells)))
    }

    /// Returns a deleted row whose first or last values equal `cells`, and that has no twin yet.
    fn find_twin(&self, table: &Table, cells: &[Cell]) -> Result<Option<UndoRow>, Error> {
        let values = (&table.name, hash_visible_cells(table, cells));
        match self.find_row("tbl=?1 AND hash=?2 AND has_twin=0", values)? {
            None => self.find_row("tbl=?1 AND last_hash=?2 AND has_twin=0", values),
            twin => Ok(twin),
        }
    }

    /// Returns whether a row that is going to be reverted has a later change in another cell.
    pub fn has_edited_rows(&self, table: &Table) -> Result<bool, Error> {
        let condition = "tbl=?1 AND conflict IS NULL AND has_later_change";
        Ok(self.find_row(condition, [&table.name])?.is_some())
    }

    pub fn has_later_changes(&self, table: &Table) -> Result<bool, Error> {
        let sql = "SELECT 1 FROM events WHERE tbl=?1 AND NOT is_selected";
        let mut statement = self.connection.prepare_cached(sql).map_err(to_error)?;
        statement.exists([&table.name]).map_err(to_error)
    }

    /// Describes three rows, preferably without conflicts.
    pub fn list_samples(&self, table: &Table, encoding: &str) -> Result<Vec<String>, Error> {
        let mut samples = Vec::new();
        let sql = "SELECT * FROM undone WHERE tbl=?1 ORDER BY conflict NOT NULL, n LIMIT 3";
        self.scan(sql, [&table.name], decode_row, |row| {
            samples.push(row.describe_sample(table, encoding));
            Ok(())
        })?;
        Ok(samples)
    }

    pub fn find_by_number(&self, number: i64) -> Result<Option<UndoRow>, Error> {
        self.find_row("n=?1", [number])
    }

    /// Returns the first row after `number` that the committed script has put back.
    pub fn find_next_inserted(&self, table: &Table, number: i64) -> Result<Option<UndoRow>, Error> {
        let condition = "tbl=?1 AND n>?2 AND key IS NULL AND (conflict IS NULL OR race NOT NULL) ORDER BY n";
        self.find_row(condition, (&table.name, number))
    }

    /// Stores everything about `row` except its change.
    pub fn update_row(&self, row: &UndoRow) -> Result<(), Error> {
        let sql = "UPDATE undone SET conflict=?2, kept=?3, has_twin=?4, is_pinned=?5, race=?6, orphan_bits=?7, \
                   has_later_change=?8 WHERE n=?1";
        let conflict = row.conflict.map(|kind| kind as i64);
        let kept = Vec::from_iter(row.kept.iter().flat_map(|column| column.to_le_bytes()));
        self.execute(
            sql,
            (
                row.number,
                conflict,
                kept,
                row.has_twin,
                row.is_pinned,
                row.race.map(|race| race as i64),
                row.orphan_bits,
                row.has_later_change,
            ),
        )
        .map(drop)
    }

    pub fn for_each_row(&self, table: &Table, visit: impl FnMut(UndoRow) -> Result<(), Error>) -> Result<(), Error> {
        let sql = "SELECT * FROM undone WHERE tbl=?1 ORDER BY n";
        self.scan(sql, [&table.name], decode_row, visit)
    }

    pub fn for_each_conflict(
        &self,
        table: &Table,
        visit: impl FnMut(UndoRow) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let sql = "SELECT * FROM undone WHERE tbl=?1 AND (conflict NOT NULL OR length(kept)) ORDER BY n";
        self.scan(sql, [&table.name], decode_row, visit)
    }

    pub fn add_event(&self, table: &Table, event: Event) -> Result<(), Error> {
        let values = (
            event.index as i64,
            &table.name,
            event.is_selected,
            encode_change(event.change),
        );
        self.execute("INSERT INTO events VALUES(?1, ?2, ?3, ?4)", values)
            .map(drop)
    }

    pub fn add_later_change(&self, index: u64, table: &Table, change: RowChange) -> Result<(), Error> {
        self.add_event(
            table,
            Event {
                index,
                is_selected: false,
                change,
            },
        )
    }

    /// Ends a later entry, whose changes have the total [`RowChange::checksum`] `checksum`. If it is an undo that exactly
    /// reverts the entries `undone`, none of these entries counts anymore.
    pub fn finish_later_entry(&self, entry: u64, checksum: u128, undone: &[u64]) -> Result<(), Error> {
        let mut total = checksum;
        let mut canceled = Vec::new();
        for index in undone {
            let sql = "SELECT checksum FROM checksums WHERE entry=?1";
            self.scan(
                sql,
                [*index as i64],
                |row| row.get("checksum"),
                |bytes| {
                    total = total.wrapping_add(u128::from_le_bytes(bytes));
                    canceled.push(index.to_string());
                    Ok(())
                },
            )?;
        }
        if total == 0 && !canceled.is_empty() {
            for table in ["checksums", "events"] {
                self.execute(
                    &format!("DELETE FROM {table} WHERE entry IN ({}, {entry})", canceled.join(", ")),
                    (),
                )?;
            }
            return Ok(());
        }
        self.execute(
            "INSERT INTO checksums VALUES(?1, ?2)",
            (entry as i64, checksum.to_le_bytes()),
        )
        .map(drop)
    }

    /// Visits the changes to `table` after the entry `index` that are not selected, in order.
    pub fn for_each_later_change(
        &self,
        table: &Table,
        index: u64,
        visit: impl FnMut(RowChange) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let sql = "SELECT change FROM events WHERE tbl=?1 AND entry>?2 AND NOT is_selected ORDER BY entry, rowid";
        self.scan(sql, (&table.name, index as i64), decode_change, visit)
    }

    /// Visits the events of `table` through the entry `last`, in order.
    pub fn for_each_event(
        &self,
        table: &Table,
        last: u64,
        visit: impl FnMut(Event) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let sql = "SELECT change, entry, is_selected FROM events WHERE tbl=?1 AND entry<=?2 ORDER BY entry, rowid";
        let decode = |row: &Row<'_>| {
            Ok(Event {
                index: row.get("entry").map(i64::unsigned_abs)?,
                is_selected: row.get("is_selected")?,
                change: decode_change(row)?,
            })
        };
        self.scan(sql, (&table.name, last as i64), decode, visit)
    }

    pub fn add_new_id(&self, table: &Table, old: i64, new: i64) -> Result<(), Error> {
        self.execute("INSERT INTO new_ids VALUES(?1, ?2, ?3)", (&table.name, old, new))
            .map(drop)
    }

    pub fn for_each_new_id(&self, visit: impl FnMut(NewId) -> Result<(), Error>) -> Result<(), Error> {
        let decode = |row: &Row<'_>| row.try_into().map(|(table, old, new)| NewId { table, old, new });
        self.scan("SELECT tbl, old, new FROM new_ids ORDER BY rowid", (), decode, visit)
    }

    fn execute(&self, sql: &str, params: impl Params) -> Result<usize, Error> {
        let mut statement = self.connection.prepare_cached(sql).map_err(to_error)?;
        statement.execute(params).map_err(to_error)
    }

    fn find_row(&self, condition: &str, params: impl Params) -> Result<Option<UndoRow>, Error> {
        let sql = format!("SELECT * FROM undone WHERE {condition}");
        let mut statement = self.connection.prepare_cached(&sql).map_err(to_error)?;
        statement.query_row(params, decode_row).optional().map_err(to_error)
    }

    fn scan<T>(
        &self,
        sql: &str,
        params: impl Params,
        decode: impl Fn(&Row<'_>) -> rusqlite::Result<T>,
        mut visit: impl FnMut(T) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut statement = self.connection.prepare_cached(sql).map_err(to_error)?;
        for item in statement.query_map(params, decode).map_err(to_error)? {
            if self.interrupt.is_requested() {
                return Err(Error::Interrupted);
            }
            visit(item.map_err(to_error)?)?;
        }
        Ok(())
    }
}

fn encode_key(table: &Table, cells: &[Cell]) -> Value {
    match read_rowid(table, cells) {
        Some(rowid) => Value::Integer(rowid),
        None if cells.is_empty() => Value::Null,
        None => Value::Blob(encode_cells(cells, table.key_positions())),
    }
}

fn encode_change(RowChange { before, after }: RowChange) -> Vec<u8> {
    let change = Change {
        before,
        after,
        ..Change::default()
    };
    change.encode_to_vec()
}

fn decode_change(row: &Row<'_>) -> rusqlite::Result<RowChange> {
    let Change { before, after, .. } =
        Change::decode(row.get_ref("change")?.as_blob()?).map_err(FromSqlError::other)?;
    Ok(RowChange { before, after })
}

fn decode_row(row: &Row<'_>) -> rusqlite::Result<UndoRow> {
    let (kept, _) = row.get_ref("kept")?.as_blob_or_null()?.unwrap_or_default().as_chunks();
    let conflict: Option<i64> = row.get("conflict")?;
    Ok(UndoRow {
        change: decode_change(row)?,
        number: row.get("n")?,
        conflict: conflict.map(decode_conflict).transpose()?,
        kept: kept.iter().copied().map(usize::from_le_bytes).collect(),
        has_twin: row.get("has_twin")?,
        is_pinned: row.get("is_pinned")?,
        race: match row.get::<_, Option<i64>>("race")? {
            None => None,
            Some(code) if code == RaceOutcome::Skipped as i64 => Some(RaceOutcome::Skipped),
            Some(code) if code == RaceOutcome::Reverted as i64 => Some(RaceOutcome::Reverted),
            Some(code) => return Err(FromSqlError::OutOfRange(code).into()),
        },
        orphan_bits: row.get("orphan_bits")?,
        first_index: row.get("first_index").map(i64::unsigned_abs)?,
        has_later_change: row.get("has_later_change")?,
    })
}

fn to_error(error: rusqlite::Error) -> Error {
    Error::sqlite("access the temporary database of the undo")(error)
}
