//! Captures the row changes of log entries, from SQLite's preupdate hook until their transaction commits.
//!
//! ```text
//!  hook ──► memory ──► temporary file, beyond 4 MiB ──► one group for each entry, or several parts of one
//!              ▲
//!              └─ cut back when SQLite undoes a statement, a savepoint or the transaction
//! ```
//!
//! Either all replicas capture or none (D3). With a preupdate hook SQLite deletes row by row where it otherwise empties
//! a table, which takes more steps of the budget.

use std::collections::HashMap;
use std::io::{self, Read};
use std::iter;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use command::changes::{ChangeGroup, ChangeKind, ChangeRef, ChangedTable};
use command::fault;
use command::rows::CellRef;
use command::sql;
use parking_lot::Mutex;
use prost::Message;

use crate::disk::{self, TemporaryFile};
use crate::error::Error;
use crate::system_tables;
use crate::write::engine::{Engine, StatementFlags};
use crate::write::execute::{Answer, Entry, Failed};

#[cfg(test)]
mod tests;

/// Bytes of encoded changes from which an entry has several groups.
const PART_BYTES: usize = 4 * 1024 * 1024;

/// Number of values from which an entry has several groups: decoded and as JSON, each takes some 200 bytes, however short it is.
const PART_VALUES: usize = 200_000;

/// Number of values that a change counts as, beside those of its row.
const CHANGE_VALUES: usize = 4;

/// The columns that are stored, in their order.
const COLUMNS: &str = "SELECT name FROM pragma_table_xinfo(?1) WHERE hidden<>2 ORDER BY cid";

/// The last row of the schema.
const LAST_OBJECT: &str = "SELECT coalesce(max(rowid), 0) FROM sqlite_schema";

/// The table that was created after a row of the schema.
const NEW_TABLE: &str = "SELECT name, sql FROM sqlite_schema WHERE rowid>?1";

/// A reader of the bytes of a [`ChangeGroup`], whose limit is their number. A group with a long row is never in memory as a whole.
pub type EncodedGroup<'g> = io::Take<&'g mut dyn Read>;

/// The changes of the running entry, which the writer shares with SQLite's hook.
#[derive(Default)]
pub(crate) struct RowChanges {
    is_on: AtomicBool,
    captured: Mutex<Captured>,
}

/// The changes that were captured and not taken yet.
#[derive(Default)]
struct Captured {
    /// The folder for temporary files.
    folder: PathBuf,
    spool: Spool,
    /// Tables with changes, by their number in the group.
    tables: Vec<UsedTable>,
    /// The first of `tables` since the schema last changed. A table before it may have other columns now.
    tables_valid_from: usize,
    /// Encoded tables by name, until the schema changes.
    known_tables: HashMap<Vec<u8>, Vec<u8>>,
    /// Names of the open savepoints, and the length of the changes before each.
    savepoints: Vec<(String, u64)>,
    /// Length of the changes before the running statement.
    statement_start: u64,
    /// The last row of the schema before the running statement, if that is a `CREATE TABLE … AS`.
    object_before_copy: Option<i64>,
    /// The reason why changes were lost.
    failure: Option<io::Error>,
}

struct UsedTable {
    name: Vec<u8>,
    /// The encoded [`ChangedTable`]; `None` until the columns were read.
    encoded: Option<Vec<u8>>,
}

impl RowChanges {
    /// Returns whether changes are captured.
    pub(crate) fn is_on(&self) -> bool {
        self.is_on.load(Relaxed)
    }

    /// Begins or ends to capture changes. Large ones go to files in `folder`.
    pub(crate) fn switch(&self, is_on: bool, folder: &Path) {
        *self.captured.lock() = Captured {
            folder: folder.to_owned(),
            ..Captured::default()
        };
        self.is_on.store(is_on, Relaxed);
    }

    /// Adds the change of a row of `table`, for which [`is_captured`] is true.
    pub(crate) fn add_row(&self, table: &[u8], change: ChangeRef<'_>) {
        let mut captured = self.captured.lock();
        let table = captured.place(table);
        captured.append(&ChangeRef { table, ..change });
    }

    /// Adds a change of the schema by the statement `sql`.
    pub(crate) fn add_schema(&self, sql: &str) {
        if !self.is_on() {
            return;
        }
        let sql = sql.trim_matches(|c: char| c.is_whitespace() || c == ';' || c == '\0');
        self.captured.lock().append(&ChangeRef {
            kind: ChangeKind::Schema,
            sql,
            ..ChangeRef::default()
        });
    }

    /// Marks the place to which [`Self::undo_statement`] returns.
    pub(crate) fn begin_statement(&self) {
        if self.is_on() {
            let mut captured = self.captured.lock();
            captured.statement_start = captured.spool.len();
        }
    }

    /// Takes back the changes of a statement that SQLite has undone.
    pub(crate) fn undo_statement(&self) {
        let mut captured = self.captured.lock();
        let start = captured.statement_start;
        captured.spool.truncate(start);
    }

    /// Follows `sql`, a statement that has just run, if it opens, undoes or releases a savepoint.
    pub(crate) fn follow_savepoint(&self, sql: &str) {
        if !self.is_on() {
            return;
        }
        let mut words = sql::words(sql);
        let verb = words.next().unwrap_or_default().to_ascii_uppercase();
        if !matches!(verb.as_str(), "SAVEPOINT" | "ROLLBACK" | "RELEASE") {
            return;
        }
        let fillers = ["TRANSACTION", "TO", "SAVEPOINT"];
        let is_filler = |word: &&str| fillers.iter().any(|filler| word.eq_ignore_ascii_case(filler));
        let Some(name) = words.find(|word| !is_filler(word)) else {
            return;
        };
        let name = sql::unquoted(name).to_ascii_lowercase();
        let mut captured = self.captured.lock();
        let place = captured.savepoints.iter().rposition(|(known, _)| *known == name);
        match (verb.as_str(), place) {
            ("SAVEPOINT", _) => {
                let before = captured.spool.len();
                captured.savepoints.push((name, before));
            }
            ("ROLLBACK", Some(place)) => {
                fault!(KeepUndoneChanges, return);
                let before = captured.savepoints[place].1;
                captured.savepoints.truncate(place + 1);
                captured.spool.truncate(before);
            }
            (_, Some(place)) => captured.savepoints.truncate(place),
            (_, None) => {}
        }
    }

    /// Forgets the columns of all tables, because the schema may have changed.
    pub(crate) fn forget_columns(&self) {
        let mut captured = self.captured.lock();
        captured.known_tables.clear();
        captured.tables_valid_from = captured.tables.len();
    }

    /// Returns the next table whose columns are needed.
    pub(crate) fn table_without_columns(&self) -> Option<Vec<u8>> {
        let captured = self.captured.lock();
        let unknown = captured.tables.iter().find(|table| table.encoded.is_none());
        unknown.map(|table| table.name.clone())
    }

    /// Sets the columns of a table that [`Self::table_without_columns`] has returned.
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
        captured.known_tables.insert(name.to_owned(), encoded);
    }

    /// Takes back all changes, because the transaction was undone.
    pub(crate) fn clear(&self) {
        if self.is_on() {
            self.captured.lock().clear();
        }
    }

    /// Removes the changes of the entry that has just run, and passes them to `take` as encoded [`ChangeGroup`]s.
    ///
    /// # Errors
    ///
    /// The reason why changes were lost, such as a full disk, or an error of `take`. None of the others count then.
    pub(crate) fn take(
        &self,
        index: u64,
        clock_us: i64,
        mut take: impl FnMut(EncodedGroup<'_>) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut captured = self.captured.lock();
        let failure = captured.failure.take().map_or(Ok(()), Err);
        let taken = failure.and_then(|()| {
            captured.spool.parts().try_for_each(|part| {
                let head = ChangeGroup {
                    index,
                    clock_us,
                    has_more: part.bytes.end < captured.spool.len(),
                    ..ChangeGroup::default()
                };
                let mut head = head.encode_to_vec();
                for table in &captured.tables {
                    head.extend_from_slice(table.encoded.as_deref().unwrap_or_default());
                }
                let length = head.len() as u64 + part.bytes.end - part.bytes.start;
                take(Read::take(&mut head.as_slice().chain(part), length))
            })
        });
        captured.clear();
        taken
    }
}

/// Checks whether the changes of `table` are captured. SQLite's own tables, ours and those of `quorlite run` are left out.
pub(crate) fn is_captured(table: &[u8]) -> bool {
    let is_internal = table
        .get(..7)
        .is_some_and(|start| start.eq_ignore_ascii_case(b"sqlite_"));
    !is_internal && !std::str::from_utf8(table).is_ok_and(system_tables::is_application_table)
}

impl Captured {
    /// Returns the number of `table` within the group.
    fn place(&mut self, table: &[u8]) -> u32 {
        let from = self.tables_valid_from;
        let known = self.tables[from..].iter().position(|known| known.name == table);
        let place = known.map_or(self.tables.len(), |place| from + place);
        if known.is_none() {
            self.tables.push(UsedTable {
                name: table.to_owned(),
                encoded: self.known_tables.get(table).cloned(),
            });
        }
        place as u32
    }

    fn append(&mut self, change: &ChangeRef<'_>) {
        if self.failure.is_none()
            && let Err(error) = self.spool.append(change, &self.folder)
        {
            self.failure = Some(error);
        }
    }

    fn clear(&mut self) {
        self.spool.truncate(0);
        self.spool.values = 0;
        self.tables.clear();
        self.tables_valid_from = 0;
        self.savepoints.clear();
        self.statement_start = 0;
        self.failure = None;
    }
}

/// Checks whether `sql` begins with `CREATE TABLE … AS`.
fn is_table_copy(sql: &str) -> bool {
    let mut words = sql::words(sql);
    words.accept("CREATE")
        && words.accept("TABLE")
        && words
            .take_while(|word| !["(", ";"].contains(word))
            .any(|word| word.eq_ignore_ascii_case("AS"))
}

impl Engine<'_> {
    /// Prepares [`Self::record_statement`] for the user's statement with which `sql` begins, and which is about to run.
    pub(crate) fn expect_statement(&self, flags: StatementFlags, sql: &str) -> Result<(), Error> {
        let row_changes = &self.context.row_changes;
        if !flags.has(StatementFlags::SCHEMA) || !row_changes.is_on() {
            return Ok(());
        }
        let mut last = None;
        if is_table_copy(sql) {
            self.ours("read the schema", |cached_connection| {
                system_tables::visit(cached_connection, LAST_OBJECT, &[], |row| {
                    if let [CellRef::Integer(rowid)] = row {
                        last = Some(*rowid);
                    }
                })
            })?;
        }
        row_changes.captured.lock().object_before_copy = last;
        Ok(())
    }

    /// Completes the captured changes of the statement that has just ended: takes them back if it has failed and SQLite
    /// has undone them, and reads the columns of tables that changed for the first time.
    pub(crate) fn settle_changes(&self, has_failed: bool) -> Result<(), Error> {
        let row_changes = &self.context.row_changes;
        if !row_changes.is_on() {
            return Ok(());
        }
        // `OR FAIL` keeps the rows before the one that failed, and SQLite counts them.
        if has_failed && self.changes() == 0 {
            row_changes.undo_statement();
        }
        row_changes.begin_statement();
        while let Some(table) = row_changes.table_without_columns() {
            let mut columns = Vec::new();
            self.ours("read the columns of a table", |cached_connection| {
                system_tables::visit(cached_connection, COLUMNS, &[CellRef::Text(&table)], |row| {
                    if let [CellRef::Text(name)] = row {
                        columns.push(String::from_utf8_lossy(name).into_owned());
                    }
                })
            })?;
            row_changes.set_columns(&table, columns);
        }
        Ok(())
    }

    /// Records a user's statement that has succeeded among the captured changes, if it changes the schema or undoes
    /// changes.
    pub(crate) fn record_statement(&self, flags: StatementFlags, sql: &str) -> Result<(), Error> {
        let row_changes = &self.context.row_changes;
        if flags.has(StatementFlags::SCHEMA.and(StatementFlags::APPLICATIONS)) {
            // Whoever reads the changes cannot read these tables.
        } else if flags.has(StatementFlags::SCHEMA) {
            let object_before_copy = row_changes.captured.lock().object_before_copy.take();
            match object_before_copy {
                Some(last) => self.record_table_copy(last)?,
                None => row_changes.add_schema(sql),
            }
        } else if !flags.has(StatementFlags::COUNTS) {
            row_changes.follow_savepoint(sql);
        }
        Ok(())
    }

    /// Records the table that `CREATE TABLE … AS` has added after the row `last` of the schema: its definition, then its rows. SQLite's
    /// hook does not report them, and the query may give other rows elsewhere.
    fn record_table_copy(&self, last: i64) -> Result<(), Error> {
        let row_changes = &self.context.row_changes;
        self.ours("read a new table", |cached_connection| {
            let mut table = None;
            system_tables::visit(cached_connection, NEW_TABLE, &[CellRef::Integer(last)], |row| {
                if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                    row_changes.add_schema(&String::from_utf8_lossy(sql));
                    table = Some(String::from_utf8_lossy(name).into_owned());
                }
            })?;
            // `IF NOT EXISTS` may have done nothing.
            let Some(table) = table.filter(|table| is_captured(table.as_bytes())) else {
                return Ok(());
            };
            let rows = format!("SELECT * FROM main.\"{}\"", table.replace('"', "\"\""));
            // Counted, since a column may have the name `rowid`.
            let mut new_row_id = 0;
            system_tables::visit(cached_connection, &rows, &[], |row| {
                new_row_id += 1;
                let change = ChangeRef {
                    kind: ChangeKind::Insert,
                    new_row_id,
                    after: row,
                    ..ChangeRef::default()
                };
                row_changes.add_row(table.as_bytes(), change);
            })
        })?;
        self.settle_changes(false)
    }
}

impl Entry<'_> {
    /// Completes the captured changes of `sql`, a statement with this answer.
    pub(super) fn settle_changes(
        &self,
        answer: &Result<Answer, Failed>,
        flags: StatementFlags,
        sql: &str,
    ) -> Result<(), Error> {
        self.engine.settle_changes(answer.is_err())?;
        if answer.as_ref().is_ok_and(|answer| !answer.is_explain) {
            self.engine.record_statement(flags, sql)?;
        }
        Ok(())
    }
}

/// Encoded changes: the last bytes in memory, those before in a file.
#[derive(Default)]
struct Spool {
    /// Never more than [`PART_BYTES`].
    memory: Vec<u8>,
    file: Option<TemporaryFile>,
    file_len: u64,
    /// Ends of the parts that are full.
    cuts: Vec<u64>,
    /// Number of values since the last cut, with those that were undone.
    values: usize,
}

impl Spool {
    fn len(&self) -> u64 {
        self.file_len + self.memory.len() as u64
    }

    fn append(&mut self, change: &ChangeRef<'_>, folder: &Path) -> io::Result<()> {
        let mut written = Ok(());
        change.encode(&mut |piece| {
            if written.is_ok() {
                written = self.write(piece, folder);
            }
        });
        self.values += CHANGE_VALUES + change.before.len() + change.after.len();
        if self.values >= PART_VALUES || self.len() - self.cuts.last().unwrap_or(&0) >= PART_BYTES as u64 {
            self.values = 0;
            self.cuts.push(self.len());
        }
        written
    }

    fn write(&mut self, piece: &[u8], folder: &Path) -> io::Result<()> {
        if self.memory.len() + piece.len() <= PART_BYTES {
            self.memory.extend_from_slice(piece);
            return Ok(());
        }
        let end = self.len();
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(disk::nameless_file(folder)?),
        };
        file.write_all_at(&self.memory, self.file_len)?;
        file.write_all_at(piece, end)?;
        self.memory.clear();
        self.file_len = end + piece.len() as u64;
        Ok(())
    }

    /// Cuts the changes to `length` bytes, which must be the end of a change.
    fn truncate(&mut self, length: u64) {
        self.cuts.retain(|cut| *cut <= length);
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

    /// Returns the parts, none of which is empty.
    fn parts(&self) -> impl Iterator<Item = Part<'_>> {
        let starts = iter::once(0).chain(self.cuts.iter().copied());
        let ends = self.cuts.iter().copied().chain([self.len()]);
        let parts = starts.zip(ends).filter(|(start, end)| start < end);
        parts.map(|(start, end)| Part {
            spool: self,
            bytes: start..end,
        })
    }
}

/// A reader of the changes that form one group.
struct Part<'s> {
    spool: &'s Spool,
    /// The places of the bytes that are still to be read.
    bytes: Range<u64>,
}

impl Read for Part<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (spool, Range { start, end }) = (self.spool, self.bytes.clone());
        let count = match &spool.file {
            Some(file) if start < spool.file_len => {
                let count = buffer.len().min((end.min(spool.file_len) - start) as usize);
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
