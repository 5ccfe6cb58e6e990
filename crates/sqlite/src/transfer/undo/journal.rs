//! Keeps the row changes that an undo depends on in a temporary database, because they may not fit in memory (invariant
//! D12).

use std::path::Path;

use common::responses::undo::NewId;
use prost::Message as _;
use protocol::changes::Change;
use protocol::request::Cell;
use rusqlite::types::{FromSqlError, Value};
use rusqlite::{Connection, OptionalExtension as _, Params, Row};

use crate::disk::ScratchDir;
use crate::error::Error;
use crate::interrupt::Interrupt;
use crate::open;
use crate::transfer::undo::row::{
    Operation, RowChange, UndoRow, decode_conflict, encode_cells, hash_visible_cells, read_rowid,
};
use crate::transfer::undo::schema::Table;
use crate::write::writer::DatabaseWriter;

/// `undone` has one [`UndoRow`] per row that the entry changed, with a `key` if the row exists afterward, and otherwise
/// with a `hash`. The transaction is never committed.
const CREATE_TABLES: &str = "BEGIN;
    CREATE TABLE undone(n INTEGER PRIMARY KEY, tbl, key, hash, conflict, kept, has_twin DEFAULT 0, is_pinned DEFAULT 0,
                        has_raced DEFAULT 0, change);
    CREATE INDEX undone_table ON undone(tbl);
    CREATE INDEX undone_key ON undone(tbl, key) WHERE key NOT NULL;
    CREATE TABLE later(entry, tbl, change);
    CREATE INDEX later_table ON later(tbl, entry);
    CREATE TABLE checksums(entry INTEGER PRIMARY KEY, checksum);
    CREATE TABLE new_ids(tbl, old, new);";

/// Sorting all hashes at once is much faster than inserting them in random order.
const CREATE_HASH_INDEX: &str = "CREATE INDEX undone_hash ON undone(tbl, hash, has_twin) WHERE hash NOT NULL";

const SELECT_ROWS: &str = "SELECT change, n, conflict, kept, has_twin, is_pinned, has_raced FROM undone";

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

    /// Adds a change of the entry to undo, and merges it with that entry's earlier changes to the same row. A row that is
    /// inserted with the key of a deleted row is another row.
    pub fn add_undone_change(&self, table: &Table, mut change: RowChange) -> Result<(), Error> {
        if let Some(earlier) = self.find_by_key(table, &change.before)? {
            self.execute("DELETE FROM undone WHERE n=?1", [earlier.number])?;
            change.before = earlier.change.before;
        }
        if !(0..table.columns.len()).any(|column| change.changes(column)) {
            return Ok(());
        }
        let key = encode_key(table, &change.after);
        let hash = (change.inverse() == Operation::Insert).then(|| hash_visible_cells(table, &change.before));
        let sql = "INSERT INTO undone(tbl, key, hash, change) VALUES(?1, ?2, ?3, ?4)";
        self.execute(sql, (&table.name, key, hash, encode_change(change)))
            .map(drop)
    }

    /// Must be called after the last change of the entry to undo.
    pub fn finish_undone_entry(&self) -> Result<(), Error> {
        self.execute(CREATE_HASH_INDEX, ()).map(drop)
    }

    pub fn has_rows(&self, table: &Table) -> Result<bool, Error> {
        Ok(self.find_row("tbl=?1", [&table.name])?.is_some())
    }

    /// Returns the row that had the key in `cells` after the entry.
    pub fn find_by_key(&self, table: &Table, cells: &[Cell]) -> Result<Option<UndoRow>, Error> {
        self.find_row("tbl=?1 AND key=?2", (&table.name, encode_key(table, cells)))
    }

    /// Returns a deleted row that equals `cells`, and that has no twin yet.
    pub fn find_twin(&self, table: &Table, cells: &[Cell]) -> Result<Option<UndoRow>, Error> {
        self.find_row(
            "tbl=?1 AND hash=?2 AND has_twin=0",
            (&table.name, hash_visible_cells(table, cells)),
        )
    }

    pub fn find_by_number(&self, number: i64) -> Result<Option<UndoRow>, Error> {
        self.find_row("n=?1", [number])
    }

    /// Returns the first row after `number` that the committed script has put back.
    pub fn find_next_inserted(&self, table: &Table, number: i64) -> Result<Option<UndoRow>, Error> {
        let condition = "tbl=?1 AND n>?2 AND key IS NULL AND (conflict IS NULL OR has_raced) ORDER BY n";
        self.find_row(condition, (&table.name, number))
    }

    /// Stores everything about `row` except its change.
    pub fn update_row(&self, row: &UndoRow) -> Result<(), Error> {
        let sql = "UPDATE undone SET conflict=?2, kept=?3, has_twin=?4, is_pinned=?5, has_raced=?6 WHERE n=?1";
        let conflict = row.conflict.map(|kind| kind as i64);
        let kept = Vec::from_iter(row.kept.iter().flat_map(|column| column.to_le_bytes()));
        self.execute(
            sql,
            (row.number, conflict, kept, row.has_twin, row.is_pinned, row.has_raced),
        )
        .map(drop)
    }

    pub fn for_each_row(&self, table: &Table, visit: impl FnMut(UndoRow) -> Result<(), Error>) -> Result<(), Error> {
        self.scan(
            &format!("{SELECT_ROWS} WHERE tbl=?1 ORDER BY n"),
            [&table.name],
            decode_row,
            visit,
        )
    }

    pub fn for_each_conflict(
        &self,
        table: &Table,
        visit: impl FnMut(UndoRow) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let sql = format!("{SELECT_ROWS} WHERE tbl=?1 AND (conflict NOT NULL OR length(kept)) ORDER BY n");
        self.scan(&sql, [&table.name], decode_row, visit)
    }

    pub fn add_later_change(&self, entry: u64, table: &Table, change: RowChange) -> Result<(), Error> {
        let values = (entry as i64, &table.name, encode_change(change));
        self.execute("INSERT INTO later VALUES(?1, ?2, ?3)", values).map(drop)
    }

    /// Ends a later entry, whose changes have the total [`RowChange::checksum`] `checksum`. If it is an undo that exactly
    /// reverts the entry `undone`, neither entry counts anymore.
    pub fn finish_later_entry(&self, entry: u64, checksum: u128, undone: Option<u64>) -> Result<(), Error> {
        if let Some(undone) = undone {
            let inverse = (undone as i64, checksum.wrapping_neg().to_le_bytes());
            if self.execute("DELETE FROM checksums WHERE entry=?1 AND checksum=?2", inverse)? > 0 {
                return self
                    .execute(
                        "DELETE FROM later WHERE entry IN (?1, ?2)",
                        [undone as i64, entry as i64],
                    )
                    .map(drop);
            }
        }
        self.execute(
            "INSERT INTO checksums VALUES(?1, ?2)",
            (entry as i64, checksum.to_le_bytes()),
        )
        .map(drop)
    }

    /// Visits the changes to `table` after the entry `index`, in order.
    pub fn for_each_later_change(
        &self,
        table: &Table,
        index: u64,
        visit: impl FnMut(RowChange) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let sql = "SELECT change FROM later WHERE tbl=?1 AND entry>?2 ORDER BY entry, rowid";
        self.scan(sql, (&table.name, index as i64), decode_change, visit)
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
        let sql = format!("{SELECT_ROWS} WHERE {condition}");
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
    let Change { before, after, .. } = Change::decode(row.get_ref(0)?.as_blob()?).map_err(FromSqlError::other)?;
    Ok(RowChange { before, after })
}

fn decode_row(row: &Row<'_>) -> rusqlite::Result<UndoRow> {
    let (kept, _) = row.get_ref(3)?.as_blob_or_null()?.unwrap_or_default().as_chunks();
    Ok(UndoRow {
        change: decode_change(row)?,
        number: row.get(1)?,
        conflict: row.get::<_, Option<i64>>(2)?.map(decode_conflict),
        kept: kept.iter().copied().map(usize::from_le_bytes).collect(),
        has_twin: row.get(4)?,
        is_pinned: row.get(5)?,
        has_raced: row.get(6)?,
    })
}

fn to_error(error: rusqlite::Error) -> Error {
    Error::sqlite("access the temporary database of the undo")(error)
}
