//! Captures the row changes of log entries with SQLite's preupdate hook, and buffers the changes until the entry has
//! finished.
//!
//! ```text
//!  hook ──► memory ──► temporary file (beyond 4 MiB) ──► one group per entry, or several for a large entry
//!              ▲
//!              └─ truncated when SQLite rolls back a statement, a savepoint or the transaction
//! ```
//!
//! The hook does not report rollbacks. For example, `INSERT INTO t VALUES(2), (3), (1)` reports two rows before it
//! fails on a duplicate 1, and keeps those rows only with `OR FAIL`. SQLite reports its savepoints separately
//! ([`crate::ffi::hooks`]). This module records the buffer length at each savepoint, and truncates the buffer to
//! that length when SQLite rolls back to the savepoint.
//!
//! A virtual table appears as the shadow tables in which it stores its data, except for the
//! [layout tables](crate::schema::fts5_layout) of FTS5. TEMP tables are not captured.
//!
//! If a table is not among the [`CapturedTables`], one marker takes the place of all its rows in an entry.
//!
//! For apply to be deterministic (invariant D3), capture must be enabled on all replicas or on none. With capture,
//! SQLite deletes rows one by one instead of truncating a table, which changes the
//! [row hash](crate::callbacks::row_hash) and can leave a different page layout.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::io::Read;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::{io, iter, mem};

use parking_lot::Mutex;
use prost::Message;
use protocol::capture::CapturedTables;
use protocol::changes::{Change, ChangeGroup, ChangeKind, ChangeRef, ChangedTable};
use protocol::fault;
use protocol::rows::CellRef;

use crate::callbacks::table_filter::TableFilter;
use crate::schema::fts5_layout::Fts5Tables;
use crate::storage::disk;
use crate::storage::disk::TemporaryFile;

/// Target size of a part. A log entry's changes are split into parts, each of which becomes one [`ChangeGroup`]. A part
/// ends once it reaches this many encoded bytes.
const PART_TARGET_BYTES: usize = 4 * 1024 * 1024;

/// A part also ends once it contains this many column values. This limits memory use, because even a short value takes
/// about 200 bytes when it is decoded and rendered as JSON.
const PART_TARGET_VALUES: usize = 200_000;

/// The fixed cost of one change, expressed as a number of column values. The cost counts toward [`PART_TARGET_VALUES`]
/// in addition to the values in the changed row.
const CHANGE_OVERHEAD_VALUES: usize = 4;

/// A reader over an encoded [`ChangeGroup`]. The reader's `limit()` is the group's length in bytes. Streaming avoids
/// loading a group with a very large row into memory.
pub type EncodedGroup<'g> = io::Take<&'g mut dyn Read>;

/// The current entry's row changes, shared between the writer and SQLite's hook.
#[derive(Default)]
pub(crate) struct RowChanges {
    is_enabled: AtomicBool,
    captured: Mutex<CapturedChanges>,
    /// Whether the changes are recorded for an undo; see `undo::recording`.
    is_recording: AtomicBool,
    recording: Mutex<Recording>,
}

#[derive(Default)]
struct Recording {
    /// The changes of each committed transaction, which a later rollback must not discard.
    committed: Vec<CapturedChanges>,
    writes: BTreeSet<TableWrite>,
}

/// An INSERT, UPDATE or DELETE that SQLite has compiled.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TableWrite {
    pub table: String,
    /// The trigger that contains the statement.
    pub trigger: Option<String>,
}

/// Changes that have been captured but not yet drained by [`RowChanges::drain_groups`].
#[derive(Default)]
struct CapturedChanges {
    /// The directory for temporary files.
    dir: PathBuf,
    spool: Spool,
    /// Without a filter, as while recording, the changes of all tables are kept.
    filter: Option<TableFilter>,
    /// The modified tables. Changes refer to them by index.
    tables: Vec<ModifiedTable>,
    /// Index of the first element of `tables` that was added since the last schema change. Earlier elements list the
    /// columns from before that change, so they must not be used for new row changes.
    tables_valid_from: usize,
    /// Cache of encoded [`ChangedTable`]s (a table's name and columns) by table name. Cleared on every schema change.
    encoded_tables: HashMap<Vec<u8>, Vec<u8>>,
    /// The length of `spool` at the time each savepoint was opened, indexed by the savepoint's nesting depth.
    savepoints: Vec<u64>,
    /// See [`RowChanges::add_pending_virtual_table`].
    pending_fts5_tables: Fts5Tables,
    /// The error that caused changes to be lost, if any.
    failure: Option<io::Error>,
}

struct ModifiedTable {
    name: Vec<u8>,
    /// The encoded [`ChangedTable`], or `None` until the table's column names have been read from the schema.
    encoded: Option<Vec<u8>>,
    is_omitted: bool,
    /// The offset of the table's [`ChangeKind::Omitted`] marker in the spool, if it has one.
    marker_offset: Option<u64>,
}

impl RowChanges {
    /// Returns whether changes are captured.
    pub(crate) fn is_enabled(&self) -> bool {
        self.is_enabled.load(Relaxed)
    }

    /// Enables or disables capture, and discards any buffered changes. Changes that do not fit in the memory buffer
    /// spill to a temporary file in `dir`.
    pub(crate) fn set_enabled(&self, is_enabled: bool, dir: &Path) {
        *self.captured.lock() = CapturedChanges {
            dir: dir.to_owned(),
            ..CapturedChanges::default()
        };
        self.is_enabled.store(is_enabled, Relaxed);
        self.is_recording.store(false, Relaxed);
    }

    /// Keeps only the row changes of `tables` until the next call of [`Self::set_enabled`], except while recording.
    pub(crate) fn select_tables(&self, tables: CapturedTables) {
        if !self.is_recording() {
            self.captured.lock().filter = Some(TableFilter::new(tables));
        }
    }

    /// Returns the argument of [`Self::select_tables`], if it is in effect.
    pub(crate) fn selected_tables(&self) -> Option<Arc<CapturedTables>> {
        Some(Arc::clone(&self.captured.lock().filter.as_ref()?.tables))
    }

    /// Records the captured changes until the next call of [`Self::set_enabled`].
    pub(crate) fn start_recording(&self) {
        self.is_recording.store(true, Relaxed);
    }

    pub(crate) fn is_recording(&self) -> bool {
        self.is_recording.load(Relaxed)
    }

    /// While recording, notes a write that the authorizer has seen.
    pub(crate) fn record_write(&self, table: &str, trigger: Option<&str>) {
        if self.is_recording() {
            self.recording.lock().writes.insert(TableWrite {
                table: table.to_owned(),
                trigger: trigger.map(str::to_owned),
            });
        }
    }

    /// Records that `sql`, which is a DELETE or an UPDATE of `table`, has matched no rows. It is buffered like a change,
    /// so that a rollback discards it; see [`read_unmatched_table`].
    pub(crate) fn record_unmatched(&self, table: &str, sql: &str) {
        assert!(self.is_recording(), "the change feed would show the statement as a row");
        self.captured.lock().append(&ChangeRef {
            kind: ChangeKind::Update,
            sql,
            after: &[CellRef::Text(table.as_bytes())],
            ..ChangeRef::default()
        });
    }

    pub(crate) fn take_writes(&self) -> BTreeSet<TableWrite> {
        mem::take(&mut self.recording.lock().writes)
    }

    /// While recording, keeps the changes of the transaction that has just committed for [`Self::drain_recorded`].
    pub(crate) fn record_commit(&self) {
        if !self.is_recording() {
            return;
        }
        let mut captured = self.captured.lock();
        let empty = CapturedChanges {
            dir: captured.dir.clone(),
            encoded_tables: mem::take(&mut captured.encoded_tables),
            ..CapturedChanges::default()
        };
        self.recording.lock().committed.push(mem::replace(&mut captured, empty));
    }

    /// Like [`Self::drain_groups`], for the recorded transactions.
    pub(crate) fn drain_recorded(
        &self,
        mut on_group: impl FnMut(EncodedGroup<'_>) -> io::Result<()>,
    ) -> io::Result<()> {
        let committed = mem::take(&mut self.recording.lock().committed);
        committed
            .into_iter()
            .try_for_each(|mut changes| changes.drain_groups(0, 0, &mut on_group))
    }

    /// Records a change to a table. [`is_captured_table`] must be true for `table`.
    pub(crate) fn add_row(&self, table: &[u8], change: ChangeRef<'_>) {
        let mut captured = self.captured.lock();
        let pending = &captured.pending_fts5_tables;
        if !pending.is_empty() && pending.is_layout_table(&String::from_utf8_lossy(table)) {
            return;
        }
        let table = captured.table_index(table);
        let offset = captured.spool.len();
        let modified = &mut captured.tables[table as usize];
        if !modified.is_omitted || !change.kind.is_row() {
            captured.append(&ChangeRef { table, ..change });
        } else if modified.marker_offset.is_none() {
            modified.marker_offset = Some(offset);
            captured.append(&ChangeRef {
                kind: ChangeKind::Omitted,
                table,
                ..ChangeRef::default()
            });
        }
    }

    /// Omits the layout tables of a virtual table that a dump has declared. SQLite treats them as ordinary tables until
    /// the `definition` is in the schema.
    pub(crate) fn add_pending_virtual_table(&self, name: &str, definition: &str) {
        self.captured.lock().pending_fts5_tables.add_if_fts5(name, definition);
    }

    /// Ends the effect of [`Self::add_pending_virtual_table`].
    pub(crate) fn clear_pending_virtual_tables(&self) {
        self.captured.lock().pending_fts5_tables = Fts5Tables::default();
    }

    /// Records the schema change made by `sql`.
    pub(crate) fn add_schema_change(&self, sql: &str) {
        if !self.is_enabled() {
            return;
        }
        let sql = sql.trim_matches(|c: char| c.is_whitespace() || c == ';' || c == '\0');
        self.captured.lock().append(&ChangeRef {
            kind: ChangeKind::Schema,
            sql,
            ..ChangeRef::default()
        });
    }

    /// Records that SQLite has opened a savepoint. `depth` is the number of savepoints that enclose it.
    pub(crate) fn open_savepoint(&self, depth: usize) {
        if !self.is_enabled() {
            return;
        }
        let mut captured = self.captured.lock();
        let length = captured.spool.len();
        captured.savepoints.truncate(depth);
        captured.savepoints.resize(depth + 1, length);
    }

    /// Discards the changes made since the savepoint at `depth` was opened.
    pub(crate) fn roll_back_to(&self, depth: usize) {
        fault!(KeepRolledBackChanges, return);
        let mut captured = self.captured.lock();
        if let Some(&length) = captured.savepoints.get(depth) {
            captured.truncate(length);
        }
    }

    /// Returns the encoded size of the buffered changes.
    pub(crate) fn buffered_bytes(&self) -> u64 {
        self.captured.lock().spool.len()
    }

    /// Discards the changes that were added since [`Self::buffered_bytes`] returned `bytes`.
    pub(crate) fn truncate(&self, bytes: u64) {
        self.captured.lock().truncate(bytes);
    }

    /// Invalidates the cached columns of all tables after a possible schema change.
    pub(crate) fn invalidate_columns(&self) {
        let mut captured = self.captured.lock();
        captured.encoded_tables.clear();
        captured.tables_valid_from = captured.tables.len();
    }

    /// Returns the name of a modified table whose columns have not been read yet, if there is such a table.
    pub(crate) fn table_without_columns(&self) -> Option<Vec<u8>> {
        let captured = self.captured.lock();
        let unknown = captured.tables.iter().find(|table| table.encoded.is_none());
        unknown.map(|table| table.name.clone())
    }

    /// Returns whether the columns of `table` have been set since the last schema change.
    pub(crate) fn has_columns(&self, table: &[u8]) -> bool {
        self.captured.lock().encoded_tables.contains_key(table)
    }

    /// Sets the columns of a table, e.g. one returned by [`Self::table_without_columns`].
    pub(crate) fn set_columns(&self, name: &[u8], columns: Vec<String>) {
        let encoded = ChangeGroup::encode_table(&ChangedTable {
            name: String::from_utf8_lossy(name).into_owned(),
            columns,
        });
        let mut captured = self.captured.lock();
        for table in &mut captured.tables {
            if table.encoded.is_none() && table.name == name {
                table.encoded = Some(encoded.clone());
            }
        }
        captured.encoded_tables.insert(name.to_owned(), encoded);
    }

    /// Discards all changes after the transaction was rolled back.
    pub(crate) fn clear(&self) {
        if self.is_enabled() {
            self.captured.lock().clear();
        }
    }

    /// Drains the changes of the log entry that just ran, and passes them to `on_group` as encoded [`ChangeGroup`]s.
    /// Each group is labeled with the entry's log `index` and its timestamp `clock_us`.
    ///
    /// # Errors
    ///
    /// Fails if changes were lost during capture, e.g. because the disk was full, or if `on_group` fails. The caller
    /// must then discard any groups that it has already received for this entry.
    pub(crate) fn drain_groups(
        &self,
        index: u64,
        clock_us: i64,
        on_group: impl FnMut(EncodedGroup<'_>) -> io::Result<()>,
    ) -> io::Result<()> {
        if self.is_recording() {
            return Ok(());
        }
        self.captured.lock().drain_groups(index, clock_us, on_group)
    }
}

/// Returns the table if `change` is from [`RowChanges::record_unmatched`]. No other row change has SQL.
pub(crate) fn read_unmatched_table(change: &Change) -> Option<Cow<'_, str>> {
    match change.after.first()?.into() {
        CellRef::Text(table) if !change.sql.is_empty() => Some(String::from_utf8_lossy(table)),
        _ => None,
    }
}

/// Returns whether changes to `table` are captured. SQLite's internal tables and the system tables are excluded.
pub(crate) fn is_captured_table(table: &[u8]) -> bool {
    let is_internal = table
        .get(..7)
        .is_some_and(|start| start.eq_ignore_ascii_case(b"sqlite_"));
    !is_internal
}

impl CapturedChanges {
    /// Returns the index of `table` in `self.tables`. Adds the table if it has not been added since the last schema
    /// change.
    fn table_index(&mut self, table: &[u8]) -> u32 {
        let from = self.tables_valid_from;
        let known = self.tables[from..].iter().position(|known| known.name == table);
        let index = known.map_or(self.tables.len(), |index| from + index);
        if known.is_none() {
            let name = String::from_utf8_lossy(table);
            let is_omitted = self.filter.as_ref().is_some_and(|filter| !filter.selects(&name));
            let encoded = if is_omitted {
                Some(ChangeGroup::encode_table(&ChangedTable {
                    name: name.into_owned(),
                    columns: Vec::new(),
                }))
            } else {
                self.encoded_tables.get(table).cloned()
            };
            self.tables.push(ModifiedTable {
                name: table.to_owned(),
                encoded,
                is_omitted,
                marker_offset: None,
            });
        }
        index as u32
    }

    /// Discards the changes from the spool offset `length` on.
    fn truncate(&mut self, length: u64) {
        self.spool.truncate(length);
        for table in &mut self.tables {
            table.marker_offset.take_if(|offset| *offset >= length);
        }
    }

    fn append(&mut self, change: &ChangeRef<'_>) {
        if self.failure.is_none()
            && let Err(error) = self.spool.append(change, &self.dir)
        {
            self.failure = Some(error);
        }
    }

    fn drain_groups(
        &mut self,
        index: u64,
        clock_us: i64,
        mut on_group: impl FnMut(EncodedGroup<'_>) -> io::Result<()>,
    ) -> io::Result<()> {
        let failure = self.failure.take().map_or(Ok(()), Err);
        let taken = failure.and_then(|()| {
            self.spool.parts().try_for_each(|part| {
                let head = ChangeGroup {
                    index,
                    clock_us,
                    has_more: part.bytes.end < self.spool.len(),
                    ..ChangeGroup::default()
                };
                let mut head = head.encode_to_vec();
                for table in &self.tables {
                    head.extend_from_slice(table.encoded.as_deref().unwrap_or_default());
                }
                let length = head.len() as u64 + part.bytes.end - part.bytes.start;
                on_group(Read::take(&mut head.as_slice().chain(part), length))
            })
        });
        self.clear();
        taken
    }

    fn clear(&mut self) {
        self.spool.truncate(0);
        self.spool.values = 0;
        self.tables.clear();
        self.tables_valid_from = 0;
        self.savepoints.clear();
        self.failure = None;
    }
}

/// A buffer of encoded changes that spills to disk. The newest bytes are in memory, and older bytes are in a file.
#[derive(Default)]
struct Spool {
    /// The newest bytes, which have not been written to the file. At most [`PART_TARGET_BYTES`] long.
    memory: Vec<u8>,
    file: Option<TemporaryFile>,
    file_len: u64,
    /// End offsets of the completed parts. Each part becomes one [`ChangeGroup`].
    part_ends: Vec<u64>,
    /// Number of values in the current part, including rolled-back values.
    values: usize,
}

impl Spool {
    fn len(&self) -> u64 {
        self.file_len + self.memory.len() as u64
    }

    fn append(&mut self, change: &ChangeRef<'_>, dir: &Path) -> io::Result<()> {
        let mut written = Ok(());
        change.encode(&mut |chunk| {
            if written.is_ok() {
                written = self.write(chunk, dir);
            }
        });
        self.values += CHANGE_OVERHEAD_VALUES + change.before.len() + change.after.len();
        if self.values >= PART_TARGET_VALUES
            || self.len() - self.part_ends.last().unwrap_or(&0) >= PART_TARGET_BYTES as u64
        {
            self.values = 0;
            self.part_ends.push(self.len());
        }
        written
    }

    fn write(&mut self, chunk: &[u8], dir: &Path) -> io::Result<()> {
        if self.memory.len() + chunk.len() <= PART_TARGET_BYTES {
            self.memory.extend_from_slice(chunk);
            return Ok(());
        }
        disk::check_floor(dir, self.memory.len() + chunk.len())?;
        let end = self.len();
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(disk::create_unlinked_file(dir)?),
        };
        file.write_all_at(&self.memory, self.file_len)?;
        file.write_all_at(chunk, end)?;
        self.memory.clear();
        self.file_len = end + chunk.len() as u64;
        Ok(())
    }

    /// Truncates the spool to `length` bytes, which must be on a change boundary.
    fn truncate(&mut self, length: u64) {
        self.part_ends.retain(|end| *end <= length);
        if length >= self.file_len {
            self.memory.truncate((length - self.file_len) as usize);
            return;
        }
        self.memory = Vec::new();
        self.file_len = length;
        if length == 0 {
            self.file = None;
        }
    }

    /// Returns the non-empty parts.
    fn parts(&self) -> impl Iterator<Item = SpoolPartReader<'_>> {
        let starts = iter::once(0).chain(self.part_ends.iter().copied());
        let ends = self.part_ends.iter().copied().chain([self.len()]);
        let parts = starts.zip(ends).filter(|(start, end)| start < end);
        parts.map(|(start, end)| SpoolPartReader {
            spool: self,
            bytes: start..end,
        })
    }
}

/// A reader over one part of the spool, i.e. the encoded changes of one [`ChangeGroup`].
struct SpoolPartReader<'s> {
    spool: &'s Spool,
    /// The range of the spool that has not been read yet.
    bytes: Range<u64>,
}

impl Read for SpoolPartReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let spool = self.spool;
        let Range { start, end } = self.bytes.clone();
        let count = match &spool.file {
            Some(file) if start < spool.file_len => {
                let count = (end.min(spool.file_len) - start).min(buffer.len() as u64) as usize;
                file.read_exact_at(&mut buffer[..count], start)?;
                count
            }
            _ if start == end => 0,
            _ => (&spool.memory[(start - spool.file_len) as usize..(end - spool.file_len) as usize]).read(buffer)?,
        };
        self.bytes.start += count as u64;
        Ok(count)
    }
}
