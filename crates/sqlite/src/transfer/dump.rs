//! Writes a snapshot as SQL that any SQLite can load. Only one row and an output buffer are kept in memory.
//!
//! A dump has this layout:
//!
//! ```text
//!  PRAGMA foreign_keys=OFF;
//!  BEGIN TRANSACTION;
//!  each table, by name:   its schema, then INSERT INTO "name" VALUES(…); for each row, in key order
//!     a virtual table:    a row inserted into sqlite_schema under PRAGMA writable_schema=ON, as in SQLite's shell;
//!                         its module must not run yet, because its shadow tables are restored afterward
//!     sqlite_sequence:    DELETE, then its rows; placed after the AUTOINCREMENT tables, which create it;
//!                         a dump of selected tables replaces only the rows of those tables
//!     sqlite_stat1:       ANALYZE "sqlite_master", then its rows
//!  indexes, triggers and views, in creation order; only for the requested tables and views
//!  user_version and application_id; only if they are not 0, and all tables are requested
//!  a check that the database uses UTF-8; only if some text is not valid UTF-8
//!  COMMIT;
//! ```
//!
//! Invariants:
//! * A dump never contains Quorlite's internal tables, or any SQLite-internal table not listed above.
//! * Every value is restored bit for bit. SQLite's `quote()` truncates text at the first NUL, so NULs are escaped.
//!   Invalid UTF-8 cannot appear in SQL, so such text is written as `CAST(X'…' AS TEXT)`. Valid text never is, because
//!   a UTF-16 database would read those bytes as UTF-16. For the same reason, a dump that contains such a cast fails in
//!   a UTF-16 database.
//! * Hidden rowids are restored too, because other rows and indexes can refer to them. A row names its rowid only if
//!   SQLite would otherwise assign another.
//! * No value contains a raw line break, because SQLite's shell and Git convert CR LF to LF.

use std::mem;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use protocol::rows::CellRef;
use sql_syntax::TokenKind;

use crate::clock::MonotonicClock;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{CachedStatement, SqlError, to_sql_error};
use crate::limits::accounting;
use crate::read::snapshot::{SnapshotGuard, SnapshotLimits};
use crate::schema::identifier::quote_identifier;
use crate::schema::objects::{COLUMNS_MAX, TableList, TableOptions, find_hidden_rowid};
use crate::schema::virtual_tables;
use crate::storage::generations::Generation;
use crate::system_tables::ReplicaState;
use crate::transfer::strip;
use crate::write::script::virtual_tables::defines_virtual_table;

#[cfg(test)]
mod tests {
    mod dump;
}

/// Output is buffered up to this size before it is passed to the sink.
const CHUNK_BYTES: usize = 64 * 1024;

const HEX_DIGITS: &[u8; 16] = b"0123456789ABCDEF";

/// The characters that never appear in a string literal, and their escape sequences.
const CONTROL_ESCAPES: [(u8, &str); 3] = [(b'\r', r"\r"), (b'\n', r"\n"), (0, r"\0")];

const BACKSLASH_ESCAPE: (u8, &str) = (b'\\', r"\b");

/// Statements that fail in a UTF-16 database, where `'a'` takes two bytes. SQLite has no `RAISE` outside of triggers,
/// so the name of the constraint serves as the error message.
const REQUIRE_UTF8_DATABASE: &str = "CREATE TEMP TABLE quorlite_encoding(a CONSTRAINT \
    \"the dump contains text that is not valid UTF-8, which a UTF-16 database cannot store\" \
    CHECK(length(CAST(a AS BLOB))=1));\n\
    INSERT INTO temp.quorlite_encoding VALUES('a');\n\
    DROP TABLE temp.quorlite_encoding;\n";

const SELECT_TABLES: &str = "SELECT name, sql FROM sqlite_schema WHERE type='table' AND sql IS NOT NULL ORDER BY name";

/// Query for the insertable columns, which excludes generated columns and the hidden columns of virtual tables.
const SELECT_COLUMNS: &str = "SELECT name FROM pragma_table_xinfo(?1, 'main') WHERE hidden=0 ORDER BY cid";

/// Query for the indexes, triggers and views, excluding any that are defined on Quorlite's system tables.
const SELECT_OTHER_OBJECTS: &str = "SELECT tbl_name, sql FROM sqlite_schema WHERE type IN ('index', 'trigger', 'view') AND sql IS NOT NULL \
                    AND tbl_name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' ORDER BY rowid";

/// Query for the tables and views that a user can request by name.
const SELECT_TABLES_AND_VIEWS: &str =
    "SELECT name, sql FROM sqlite_schema WHERE type IN ('table', 'view') AND sql IS NOT NULL ORDER BY name";

/// Query for the shadow tables of `?1`, if that is a virtual table. SQLite recognizes a shadow table only if its module
/// reports the name, which sqlite-vec does not do for its vectors. If a module reports no names, e.g. because it is not
/// loaded, every table with the prefix counts. The auxiliary full-text modules have no shadow tables.
const SELECT_SHADOW_TABLES: &str = "WITH candidate AS MATERIALIZED (\
      SELECT list.name, list.type, owner.sql FROM sqlite_schema AS owner CROSS JOIN pragma_table_list AS list \
      WHERE owner.name=?1 COLLATE NOCASE AND owner.type='table' AND ifnull(owner.rootpage, 0)=0 \
      AND list.schema='main' AND list.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' \
      AND lower(substr(list.name, 1, length(owner.name) + 1))=lower(owner.name) || '_'), \
    own AS (SELECT * FROM candidate WHERE type IN ('table', 'shadow') AND NOT EXISTS(\
      SELECT 1 FROM candidate AS other WHERE other.type='virtual' \
      AND lower(substr(candidate.name, 1, length(other.name) + 1))=lower(other.name) || '_')) \
    SELECT name FROM own WHERE type='shadow' OR substr(name, length(?1) + 1) GLOB '_vector_chunks[0-9]*' \
      OR sql NOT LIKE '%USING fts%' AND NOT EXISTS(SELECT 1 FROM own WHERE type='shadow')";

const SELECT_HAS_SEQUENCE: &str = "SELECT 1 FROM sqlite_schema WHERE name='sqlite_sequence'";

const SELECT_SEQUENCE: &str = "SELECT name, seq FROM sqlite_sequence";

/// Query that formats a floating-point value exactly as SQLite does.
const SELECT_QUOTED_VALUE: &str = "SELECT quote(?1)";

/// A database snapshot that can be written as SQL.
pub struct Dump {
    snapshot_guard: SnapshotGuard,
    /// The requested tables and views, and their shadow tables. Empty means all.
    requested: Vec<String>,
    progress: Arc<DumpProgress>,
}

/// How much of the database a [`Dump`] has read. The size of the output is not known in advance.
#[derive(Debug)]
pub struct DumpProgress {
    page_size: u64,
    page_count: u64,
    pages_read: AtomicU64,
}

impl DumpProgress {
    /// Returns the size of the database in bytes. A dump does not read indexes and free pages, so it can end earlier.
    pub fn total_bytes(&self) -> u64 {
        self.page_count * self.page_size
    }

    /// Returns the number of bytes of the database that the dump has read.
    pub fn read_bytes(&self) -> u64 {
        self.pages_read.load(Ordering::Relaxed).min(self.page_count) * self.page_size
    }
}

impl Dump {
    /// Takes a snapshot of the database. The dump of that snapshot can be written later, from any thread.
    ///
    /// `tables` selects the tables and views to dump, including their indexes, triggers and shadow tables. If `tables`
    /// is empty, everything is dumped.
    pub fn pin(
        generation: &Generation,
        options: &DatabaseOptions,
        clock: MonotonicClock,
        limits: SnapshotLimits,
        tables: &[String],
    ) -> Result<Self, Error> {
        let snapshot_guard = SnapshotGuard::take(generation, options, clock, limits)?;
        let progress = DumpProgress {
            page_size: strip::query_number(snapshot_guard.connection(), "PRAGMA page_size")?,
            page_count: strip::query_number(snapshot_guard.connection(), "PRAGMA page_count")?,
            pages_read: AtomicU64::new(0),
        };
        let requested =
            add_shadow_tables(&snapshot_guard, tables).map_err(|error| snapshot_guard.convert_error(error))?;
        Ok(Self {
            snapshot_guard,
            requested,
            progress: Arc::new(progress),
        })
    }

    /// Returns the progress, which [`Self::write`] updates before each call to its sink.
    pub fn progress(&self) -> Arc<DumpProgress> {
        self.progress.clone()
    }

    /// Returns the replica state stored in this snapshot.
    pub fn state(&self) -> &ReplicaState {
        self.snapshot_guard.state()
    }

    /// Writes the dump to `sink` in chunks. Blocks until the whole database has been read.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NoSuchTable`], before writing anything, if a requested table does not exist. Returns
    /// [`Error::Interrupted`] if the sink returns `Break` or [`SnapshotLimits::cancel`] is triggered, and
    /// [`Error::SnapshotExpired`] if the snapshot exceeds its maximum age. An incomplete dump has no final COMMIT.
    pub fn write(self, sink: &mut dyn FnMut(&[u8]) -> ControlFlow<()>) -> Result<(), Error> {
        let mut writer = DumpWriter {
            buffer: Vec::with_capacity(CHUNK_BYTES),
            snapshot_guard: &self.snapshot_guard,
            progress: &self.progress,
            sink,
            has_invalid_utf8: false,
        };
        accounting::run_scan("dumping the database", || {
            virtual_tables::connect_in_name_order(self.snapshot_guard.connection(), "main");
            self.write_all(&mut writer).map_err(|failure| match failure {
                DumpError::Statement(error) => self.snapshot_guard.convert_error(error),
                DumpError::Aborted(error) => error,
            })
        })
    }

    fn write_all(&self, writer: &mut DumpWriter<'_>) -> Result<(), DumpError> {
        self.check_requested_tables_exist()?;
        writer.push(b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n")?;
        let table_list = TableList::read(self.snapshot_guard.connection()).map_err(to_sql_error)?;
        let mut is_schema_writable = false;
        for table in self.list_tables()? {
            match table.kind {
                TableKind::Virtual => {
                    if !is_schema_writable {
                        writer.push(b"PRAGMA writable_schema=ON;\n")?;
                        is_schema_writable = true;
                    }
                    writer.write_virtual_table(&table)?;
                    continue;
                }
                TableKind::Ordinary => writer.write_definition(&table.sql)?,
                TableKind::Sequence => writer.push(b"DELETE FROM \"sqlite_sequence\";")?,
                TableKind::Statistics => writer.push(b"ANALYZE \"sqlite_master\";")?,
            }
            writer.push(b";\n")?;
            let options = table_list.find_options(&table.name).map_err(to_sql_error)?;
            let rowid_name = if table.kind == TableKind::Ordinary {
                find_hidden_rowid(self.snapshot_guard.connection(), &table.name, options).map_err(to_sql_error)?
            } else {
                None
            };
            self.write_rows(&table, options, rowid_name, writer)?;
        }
        if !self.is_requested(b"sqlite_sequence") {
            self.write_requested_sequences(writer)?;
        }
        self.for_each_row(SELECT_OTHER_OBJECTS, None, |cells| {
            if let [CellRef::Text(table), CellRef::Text(sql)] = cells
                && self.is_requested(table)
            {
                writer.write_definition(sql)?;
                writer.push(b";\n")?;
            }
            Ok(())
        })?;
        if is_schema_writable {
            writer.push(b"PRAGMA writable_schema=OFF;\n")?;
        }
        if self.requested.is_empty() {
            self.write_header_fields(writer)?;
        }
        if writer.has_invalid_utf8 {
            writer.push(REQUIRE_UTF8_DATABASE.as_bytes())?;
        }
        writer.push(b"COMMIT;\n")?;
        writer.flush()
    }

    /// Writes the numbers that an application can store in the database's header.
    fn write_header_fields(&self, writer: &mut DumpWriter<'_>) -> Result<(), DumpError> {
        for name in ["application_id", "user_version"] {
            self.for_each_row(&format!("PRAGMA {name}"), None, |cells| match cells {
                [CellRef::Integer(value)] if *value != 0 => writer.push(format!("PRAGMA {name}={value};\n").as_bytes()),
                _ => Ok(()),
            })?;
        }
        Ok(())
    }

    /// Writes the AUTOINCREMENT counters of the requested tables. Without its counter, a restored table would reuse the
    /// IDs of deleted rows.
    fn write_requested_sequences(&self, writer: &mut DumpWriter<'_>) -> Result<(), DumpError> {
        self.for_each_row(SELECT_HAS_SEQUENCE, None, |_| {
            self.for_each_row(SELECT_SEQUENCE, None, |cells| match cells {
                [CellRef::Text(name), CellRef::Integer(counter)] if self.is_requested(name) => {
                    writer.push(b"DELETE FROM \"sqlite_sequence\" WHERE name=")?;
                    writer.write_text(name)?;
                    writer.push(b";\nINSERT INTO \"sqlite_sequence\" VALUES(")?;
                    writer.write_text(name)?;
                    writer.push(format!(",{counter});\n").as_bytes())
                }
                _ => Ok(()),
            })
        })
    }

    /// Checks that all requested tables exist. Otherwise a mistyped name would silently produce an incomplete dump.
    fn check_requested_tables_exist(&self) -> Result<(), DumpError> {
        let mut existing = Vec::new();
        self.for_each_row(SELECT_TABLES_AND_VIEWS, None, |cells| {
            if let [CellRef::Text(name), CellRef::Text(sql)] = cells
                && TableKind::classify(name, sql).is_some()
            {
                existing.push(lossy_string(name));
            }
            Ok(())
        })?;
        let is_missing = |wanted: &&String| !existing.iter().any(|name| name.eq_ignore_ascii_case(wanted));
        let Some(missing) = self.requested.iter().find(is_missing).cloned() else {
            return Ok(());
        };
        existing.retain(|name| !name.starts_with("sqlite_"));
        Err(DumpError::Aborted(Error::NoSuchTable {
            missing,
            available: existing,
        }))
    }

    /// Returns the tables to dump, in output order.
    fn list_tables(&self) -> Result<Vec<Table>, DumpError> {
        let mut tables = Vec::new();
        self.for_each_row(SELECT_TABLES, None, |cells| {
            if let [CellRef::Text(name), CellRef::Text(sql)] = cells
                && let Some(kind) = TableKind::classify(name, sql)
                && self.is_requested(name)
            {
                let name = lossy_string(name);
                let sql = sql.to_vec();
                tables.push(Table { name, sql, kind });
            }
            Ok(())
        })?;
        // `sqlite_sequence` exists only after an AUTOINCREMENT table has been created, so move it after the last such
        // table.
        let sequence = tables.iter().position(|table| table.kind == TableKind::Sequence);
        let last = tables.iter().rposition(Table::may_use_autoincrement);
        if let (Some(sequence), Some(last)) = (sequence, last)
            && last > sequence
        {
            tables[sequence..=last].rotate_left(1);
        }
        Ok(tables)
    }

    fn is_requested(&self, name: &[u8]) -> bool {
        let is_name = |wanted: &String| name.eq_ignore_ascii_case(wanted.as_bytes());
        self.requested.is_empty() || self.requested.iter().any(is_name)
    }

    /// Writes the rows of `table`. If `rowid_name` is set, they keep their rowids, which have that name.
    fn write_rows(
        &self,
        table: &Table,
        options: TableOptions,
        rowid_name: Option<&str>,
        writer: &mut DumpWriter<'_>,
    ) -> Result<(), DumpError> {
        let mut columns = Vec::new();
        self.for_each_row(SELECT_COLUMNS, Some(&table.name), |cells| {
            if let [CellRef::Text(column)] = cells {
                columns.push(quote_identifier(&lossy_string(column)));
            }
            Ok(())
        })?;
        // NOT INDEXED makes SQLite scan the table in key order, rather than use a covering index.
        let not_indexed = if options.has_rowid { " NOT INDEXED" } else { "" };
        let rowid_name = rowid_name.filter(|_| columns.len() < COLUMNS_MAX);
        columns.extend(rowid_name.map(str::to_owned));
        let columns = columns.join(",");
        let name = quote_identifier(&table.name);
        let insert = format!("INSERT INTO {name} VALUES(");
        let insert_with_rowid = format!("INSERT INTO {name}({columns}) VALUES(");
        let select = format!("SELECT {columns} FROM main.{name}{not_indexed}");
        let (Some(mut quote), _) = self.snapshot_guard.cached_connection().prepare(SELECT_QUOTED_VALUE)? else {
            return Ok(());
        };
        let mut previous_rowid = 0;
        self.for_each_row(&select, None, |cells| {
            let (insert, cells) = match (rowid_name, cells) {
                (Some(_), [values @ .., CellRef::Integer(rowid)]) => {
                    let is_next = rowid.checked_sub(mem::replace(&mut previous_rowid, *rowid)) == Some(1);
                    if is_next {
                        (&insert, values)
                    } else {
                        (&insert_with_rowid, cells)
                    }
                }
                _ => (&insert, cells),
            };
            writer.push(insert.as_bytes())?;
            writer.write_cells(cells, &mut quote)?;
            writer.push(b");\n")
        })
    }

    /// Calls [`SnapshotGuard::for_each_row`] with [`DumpError`] as the error type.
    fn for_each_row(
        &self,
        sql: &str,
        parameter: Option<&str>,
        visit: impl FnMut(&[CellRef<'_>]) -> Result<(), DumpError>,
    ) -> Result<(), DumpError> {
        self.snapshot_guard.for_each_row(sql, parameter, visit)
    }
}

/// Returns `tables`, followed by the shadow tables that store the data of the virtual tables among them.
fn add_shadow_tables(snapshot_guard: &SnapshotGuard, tables: &[String]) -> Result<Vec<String>, SqlError> {
    let mut names = tables.to_vec();
    for table in tables {
        snapshot_guard.for_each_row::<SqlError>(SELECT_SHADOW_TABLES, Some(table.as_str()), |cells| {
            if let [CellRef::Text(name)] = cells {
                names.push(lossy_string(name));
            }
            Ok(())
        })?;
    }
    Ok(names)
}

/// Why a dump stopped early.
enum DumpError {
    /// SQLite reported an error.
    Statement(SqlError),
    /// The snapshot exceeded its limits, the sink returned `Break`, or a requested table does not exist.
    Aborted(Error),
}

impl From<SqlError> for DumpError {
    fn from(error: SqlError) -> Self {
        Self::Statement(error)
    }
}

/// The kind of a table, which determines how a dump writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TableKind {
    Ordinary,
    Virtual,
    /// SQLite's `sqlite_sequence` table.
    Sequence,
    /// SQLite's `sqlite_stat1` table.
    Statistics,
}

impl TableKind {
    /// Returns the kind of table `name`, or `None` if the table is never dumped.
    fn classify(name: &[u8], sql: &[u8]) -> Option<Self> {
        match name.to_ascii_lowercase().as_slice() {
            b"sqlite_sequence" => Some(Self::Sequence),
            b"sqlite_stat1" => Some(Self::Statistics),
            name if name.starts_with(b"sqlite_") => None,
            _ if defines_virtual_table(sql) => Some(Self::Virtual),
            _ => Some(Self::Ordinary),
        }
    }
}

/// A table to dump.
struct Table {
    name: String,
    sql: Vec<u8>,
    kind: TableKind,
}

impl Table {
    /// Returns whether the table may use AUTOINCREMENT, in which case creating it also creates `sqlite_sequence`.
    fn may_use_autoincrement(&self) -> bool {
        self.kind == TableKind::Ordinary
            && sql_syntax::contains_word(&String::from_utf8_lossy(&self.sql), "autoincrement")
    }
}

/// Buffers SQL output for the sink.
struct DumpWriter<'s> {
    buffer: Vec<u8>,
    snapshot_guard: &'s SnapshotGuard,
    progress: &'s DumpProgress,
    sink: &'s mut dyn FnMut(&[u8]) -> ControlFlow<()>,
    has_invalid_utf8: bool,
}

impl DumpWriter<'_> {
    fn push(&mut self, bytes: &[u8]) -> Result<(), DumpError> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= CHUNK_BYTES {
            self.flush()
        } else {
            Ok(())
        }
    }

    fn flush(&mut self) -> Result<(), DumpError> {
        let pages_read = connection::pages_read(self.snapshot_guard.connection());
        self.progress.pages_read.store(pages_read, Ordering::Relaxed);
        if (self.sink)(&self.buffer).is_break() {
            return Err(DumpError::Aborted(Error::Interrupted));
        }
        self.buffer.clear();
        // The sink may have blocked for long enough that the snapshot has expired.
        self.snapshot_guard.check_limits().map_err(DumpError::Aborted)
    }

    /// Writes a definition from `sqlite_schema`. SQLite can store a trailing comment as part of a definition, e.g.
    /// `CREATE INDEX i ON t(a) -- note`. Such a comment is closed, so that it does not hide the semicolon that follows.
    fn write_definition(&mut self, sql: &[u8]) -> Result<(), DumpError> {
        self.push(sql)?;
        let text = String::from_utf8_lossy(sql);
        let last = sql_syntax::lex(&text).last();
        match last.map(|token| (token.kind, token.text)) {
            Some((TokenKind::Comment { is_unterminated: true }, _)) => self.push(b"*/"),
            Some((TokenKind::Comment { .. }, comment)) if comment.starts_with("--") => self.push(b"\n"),
            _ => Ok(()),
        }
    }

    /// Writes an INSERT that adds a virtual table's definition directly to `sqlite_schema`. Unlike CREATE VIRTUAL
    /// TABLE, this does not create the shadow tables, which the dump restores separately.
    fn write_virtual_table(&mut self, table: &Table) -> Result<(), DumpError> {
        self.push(b"INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table',")?;
        self.write_string_literal(table.name.as_bytes(), &[])?;
        self.push(b",")?;
        self.write_string_literal(table.name.as_bytes(), &[])?;
        self.push(b",0,")?;
        self.write_string_literal(&table.sql, &[])?;
        self.push(b");\n")
    }

    /// Writes the values of a row. `quote` is the prepared [`SELECT_QUOTED_VALUE`] statement.
    fn write_cells(&mut self, cells: &[CellRef<'_>], quote: &mut CachedStatement<'_>) -> Result<(), DumpError> {
        for (position, cell) in cells.iter().enumerate() {
            if position > 0 {
                self.push(b",")?;
            }
            self.write_cell(*cell, quote)?;
        }
        Ok(())
    }

    fn write_cell(&mut self, cell: CellRef<'_>, quote: &mut CachedStatement<'_>) -> Result<(), DumpError> {
        match cell {
            CellRef::Null => self.push(b"NULL"),
            CellRef::Integer(value) => self.push(value.to_string().as_bytes()),
            // `quote()` omits the sign.
            CellRef::Real(value) if value == 0.0 && value.is_sign_negative() => self.push(b"-0.0"),
            CellRef::Real(_) => {
                let mut execution = quote.begin();
                execution.bind(1, cell)?;
                execution.step()?;
                match execution.row()? {
                    [CellRef::Text(number)] => self.push(number),
                    _ => Ok(()),
                }
            }
            CellRef::Text(text) => self.write_text(text),
            CellRef::Blob(bytes) => self.write_blob_literal(bytes),
        }
    }

    /// Writes an expression for `text` on a single line, e.g. `replace('a\nb','\n',char(10))`.
    fn write_text(&mut self, text: &[u8]) -> Result<(), DumpError> {
        let Ok(valid) = str::from_utf8(text) else {
            self.has_invalid_utf8 = true;
            self.push(b"CAST(")?;
            self.write_blob_literal(text)?;
            return self.push(b" AS TEXT)");
        };
        let mut escapes = Vec::from_iter(CONTROL_ESCAPES.into_iter().filter(|(byte, _)| text.contains(byte)));
        // If the text already contains an escape sequence, such as a backslash followed by `n`, `replace()` would turn
        // that sequence into a line break too. Escape the backslashes in that case, and restore them last.
        if escapes.iter().any(|(_, escape)| valid.contains(escape)) {
            escapes.push(BACKSLASH_ESCAPE);
        }
        escapes.iter().try_for_each(|_| self.push(b"replace("))?;
        self.write_string_literal(text, &escapes)?;
        for (byte, escape) in escapes {
            self.push(format!(",'{escape}',char({byte}))").as_bytes())?;
        }
        Ok(())
    }

    /// Writes a string literal, and replaces each byte in `escapes` with its escape sequence.
    fn write_string_literal(&mut self, text: &[u8], escapes: &[(u8, &str)]) -> Result<(), DumpError> {
        self.push(b"'")?;
        for chunk in text.chunks(CHUNK_BYTES / 2) {
            for &byte in chunk {
                match escapes.iter().find(|(escaped, _)| *escaped == byte) {
                    Some((_, escape)) => self.buffer.extend_from_slice(escape.as_bytes()),
                    None if byte == b'\'' => self.buffer.extend_from_slice(b"''"),
                    None => self.buffer.push(byte),
                }
            }
            // An empty push flushes the buffer if it is full.
            self.push(b"")?;
        }
        self.push(b"'")
    }

    /// Writes a BLOB literal.
    fn write_blob_literal(&mut self, bytes: &[u8]) -> Result<(), DumpError> {
        self.push(b"X'")?;
        for chunk in bytes.chunks(CHUNK_BYTES / 2) {
            let digits = chunk.iter().flat_map(|byte| [byte >> 4, byte & 15]);
            self.buffer.extend(digits.map(|digit| HEX_DIGITS[usize::from(digit)]));
            // An empty push flushes the buffer if it is full.
            self.push(b"")?;
        }
        self.push(b"'")
    }
}

fn lossy_string(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
