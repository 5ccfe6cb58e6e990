//! Receives a SQLite file that a user loads, validates it, and prepares it to replace the current database.
//!
//! There are two steps, so that the slow step can run before the load is in the Raft log. [`validate`] reads the whole
//! file, and its result depends only on the file's content. `adopt` then adds this cluster's internal tables, which
//! changes just a few pages, and computes the page checksums. Neither step modifies the current database. The file
//! arrives either directly ([`DatabaseUpload`]) or in chunks through the Raft log ([`super::staging`]).
//!
//! ```text
//!  upload ──write──► temporary file ──validate──► intact, with nothing that would stop a replica
//!                                   ──link──► db/8/db.sqlite
//!                                   ──adopt──► its WAL: existing sqlite_quorlite tables replaced with this cluster's
//!                                                 └──► GenerationStore::switch
//! ```
//!
//! Invariants:
//!
//! * All replicas accept the same files (invariant D3).
//! * After `adopt`, the file is durable. It is identical to the received file, except for the two header bytes that
//!   select the journal mode. All other changes are in its WAL.

use std::fs;
use std::fs::{File, OpenOptions};
use std::io::ErrorKind;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use common::sqlite_header;
use common::sqlite_header::HEADER_BYTES;
use rusqlite::types::Value;
use rusqlite::{Connection, ErrorCode};

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::durability::checksums::build_checksums;
use crate::error::Error;
use crate::ffi::connection;
use crate::integrity::pages::{CheckDepth, FULL_TEXT_REPAIR_HINT, STEPS_PER_PROGRESS_CALLBACK};
use crate::integrity::{content_hash, pages};
use crate::limits::accounting::ScanDenial;
use crate::limits::{accounting, complexity};
use crate::schema::identifier::quote_identifier;
use crate::schema::{fts5_layout, virtual_tables};
use crate::storage::disk::IncrementalSync;
use crate::storage::generations::PendingGeneration;
use crate::storage::{disk, wal};
use crate::system_tables::ReplicaState;
use crate::transfer::stream::{FORMAT_VERSIONS_OFFSET, JournalMode};
use crate::transfer::strip;
use crate::write::writer::DatabaseWriter;
use crate::{error, system_tables};

#[cfg(test)]
mod tests;

/// The prefix that identifies a request body as a SQLite file.
const SQLITE_MAGIC_PREFIX: &[u8] = b"SQLite format";
/// Offset of the text encoding in the database header: 1 for UTF-8, 2 or 3 for UTF-16, or 0 if it is not set yet.
const TEXT_ENCODING_OFFSET: usize = 56;

/// Query for a user table with a foreign key that references an internal table.
const SELECT_INTERNAL_REFERENCE: &str = "SELECT s.name FROM sqlite_schema AS s, pragma_foreign_key_list(s.name) AS f \
                              WHERE s.type='table' AND f.\"table\" LIKE 'sqlite\\_quorlite%' ESCAPE '\\' \
                              AND s.name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' LIMIT 1";

/// Query for a schema row that SQLite accepts but would never write, e.g. one with the type `TABLE` or with a BLOB as
/// its name. Such a row would hide its object from every query that searches the schema. `printf` returns its argument
/// unchanged only if that is text without a NUL character.
const SELECT_MALFORMED_SCHEMA_ROW: &str = "SELECT printf('%s', name) FROM sqlite_schema \
     WHERE (type IN ('table', 'index', 'view', 'trigger')) IS NOT TRUE OR name IS NOT printf('%s', name) \
     OR tbl_name IS NOT printf('%s', tbl_name) OR sql <> printf('%s', sql) LIMIT 1";

/// Query for a schema row that would make `adopt` corrupt the file, or add a schema that SQLite cannot read. The
/// conditions match, in order:
///
/// * An automatic index whose name does not match its table, or another index with such a name. It could be dropped
///   along with an internal table, or collide with the index of one.
/// * An internal object that has a root page but no b-tree. Dropping it would free another table's pages.
/// * A name that is used twice. SQLite uses only one of the rows, and does not check the root page of the other.
/// * A rowid so large that later rows could get random rowids. SQLite reads the schema in rowid order.
const SELECT_INCONSISTENT_SCHEMA_ROW: &str = "SELECT name FROM sqlite_schema \
     WHERE iif(ifnull(sql, '')='', \
       type<>'index' OR lower(rtrim(name, '0123456789'))<>lower('sqlite_autoindex_' || tbl_name || '_'), \
       name LIKE 'sqlite\\_autoindex\\_%' ESCAPE '\\') \
     OR ((name LIKE 'sqlite\\_quorlite%' ESCAPE '\\' OR tbl_name LIKE 'sqlite\\_quorlite%' ESCAPE '\\') \
       AND rootpage>0 AND type<>'index' AND sql NOT LIKE 'CREATE TABLE%') \
     OR rowid IN (SELECT max(rowid) FROM sqlite_schema GROUP BY lower(name), type='trigger' HAVING count(*)>1) \
     OR rowid>1<<62 LIMIT 1";

/// Query for a statistics table that differs from SQLite's own definition, and for any trigger or index on such a table.
/// Every DROP TABLE deletes rows from these tables, so it could fail, and so could every backup.
const SELECT_MALFORMED_STATISTICS_ROW: &str = "SELECT name FROM sqlite_schema \
     WHERE (lower(name) GLOB 'sqlite_stat[1-4]' OR lower(tbl_name) GLOB 'sqlite_stat[1-4]') \
     AND replace(replace(lower(ifnull(sql, '')), ' ', ''), '\"', '') NOT IN ( \
       'createtablesqlite_stat1(tbl,idx,stat)', 'createtablesqlite_stat2(tbl,idx,sampleno,sample)', \
       'createtablesqlite_stat3(tbl,idx,neq,nlt,ndlt,sample)', 'createtablesqlite_stat4(tbl,idx,neq,nlt,ndlt,sample)') \
     LIMIT 1";

/// Query for an object that would hide one of the table-valued functions that the writer and snapshots depend on.
const SELECT_RESERVED_NAME: &str = "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND lower(name) IN \
     ('pragma_foreign_key_list', 'pragma_table_list', 'pragma_table_xinfo', 'sqlite_dbpage') LIMIT 1";

/// Repair instructions that are appended to the error message for a corrupt file.
const REPAIR_HINT: &str = "run `sqlite3 FILE REINDEX` to rebuild corrupt indexes; if that fails, run `sqlite3 FILE .recover | sqlite3 \
     NEW_FILE` to salvage the readable data";

/// Replaces [`REPAIR_HINT`] if only an index is wrong. Versions of SQLite can compute different values for an indexed
/// expression, e.g. the text of a float, and `REINDEX` with the version that wrote the file then changes nothing.
const INDEX_REPAIR_HINT: &str = "run `sqlite3 FILE REINDEX` to rebuild the indexes, or load the output of `sqlite3 FILE \
     .dump`, which also works if another version of SQLite has built them";

const NESTED_TABLES_MESSAGE: &str = "stack depth limit exceeded, because too many virtual tables read from each other; \
     drop some of them with `sqlite3 FILE`";

/// Internal tables whose rows are carried over into a loaded database. Without the idempotency state in these tables, a
/// write that is retried after the load would run twice.
const PRESERVED_TABLES: [&str; 4] = [
    "sqlite_quorlite_keys",
    "sqlite_quorlite_replies",
    "sqlite_quorlite_windows",
    "sqlite_quorlite_loads",
];

/// A database file that is being received for a load. The file is deleted if the `DatabaseUpload` is dropped before
/// [`DatabaseUpload::finish`] succeeds.
pub struct DatabaseUpload {
    path: PathBuf,
    file: File,
    incremental_sync: IncrementalSync,
    bytes: u64,
    is_finished: bool,
}

/// Returns whether `body` is a SQLite file rather than SQL text. Only the first 14 bytes are needed.
pub fn is_database(body: &[u8]) -> bool {
    body.len() > SQLITE_MAGIC_PREFIX.len() && body.starts_with(SQLITE_MAGIC_PREFIX)
}

impl DatabaseUpload {
    /// Creates the file at `path`, which must not exist.
    pub fn new(path: PathBuf) -> Result<Self, Error> {
        let created = disk::open_file(&path, OpenOptions::new().write(true).create_new(true));
        let file = created.map_err(Error::io(format!("create {}", path.display())))?;
        Ok(Self {
            path,
            file,
            incremental_sync: IncrementalSync::default(),
            bytes: 0,
            is_finished: false,
        })
    }

    /// Returns the number of bytes received so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Appends `chunk` to the file. Blocks on the disk. After an error, the upload cannot be continued.
    pub fn write(&mut self, chunk: &[u8]) -> Result<(), Error> {
        disk::write_at(&self.file, &self.path, self.bytes, chunk)
            .and_then(|()| self.incremental_sync.record_write(&self.file, chunk.len()))
            .map_err(Error::io("write the uploaded database"))?;
        self.bytes += chunk.len() as u64;
        Ok(())
    }

    /// Validates the file and makes it durable. Blocks until the whole file has been checked.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`validate`], and then deletes the file.
    pub fn finish(
        mut self,
        options: &DatabaseOptions,
        should_continue: impl FnMut() -> bool + Send + 'static,
    ) -> Result<PathBuf, Error> {
        validate(&self.path, options, should_continue)?;
        disk::sync_file(&self.path)
            .and_then(|()| disk::sync_parent_dir(&self.path, disk::injector_for(&self.path).as_deref()))
            .map_err(Error::io(format!("fsync {}", self.path.display())))?;
        self.is_finished = true;
        Ok(self.path.clone())
    }
}

impl Drop for DatabaseUpload {
    fn drop(&mut self) {
        if self.is_finished {
            return;
        }
        for path in [self.path.clone(), disk::sidecar_path(&self.path, "-journal")] {
            if let Err(error) = disk::remove_if_exists(&path) {
                tracing::warn!(%error, "could not remove abandoned database upload");
            }
        }
    }
}

/// Checks that the file at `path` is safe to use as the database on every replica. No other connection may have the
/// file open. Calls `should_continue` periodically, and stops early if that returns `false`.
///
/// All replicas would have the same corruption as the file, and none could resync from an intact copy. This function
/// therefore runs SQLite's full integrity check, which reads the whole file and looks up each row in each index. The
/// file is not modified, except that it is switched to rollback journal mode.
///
/// # Errors
///
/// Returns [`Error::InvalidDatabase`] with the reason if the file is invalid, including a repair hint if it is corrupt.
pub fn validate(
    path: &Path,
    options: &DatabaseOptions,
    mut should_continue: impl FnMut() -> bool + Send + 'static,
) -> Result<ValidatedFile, Error> {
    check_header(path)?;
    set_journal_mode(path, JournalMode::Rollback)?;
    let mut connection = open_for_validation(path, options)?;
    connection
        .progress_handler(STEPS_PER_PROGRESS_CALLBACK, Some(move || !should_continue()))
        .map_err(Error::sqlite("install the progress handler"))?;
    // Rows that violate a CHECK constraint are not corruption. The database's owner may have stored them deliberately.
    open::set_pragma(&connection, "ignore_check_constraints", "ON")?;
    connection::use_placeholder_collations(&connection);
    accounting::run_scan(CHECK_SCAN_NAME, || check_content(&connection)).map_err(|error| match error {
        Error::OutOfMemory(message) => Error::InvalidDatabase(message),
        Error::StackExhausted => Error::InvalidDatabase(NESTED_TABLES_MESSAGE.to_owned()),
        error => error,
    })
}

/// What [`validate`] has found in a file that can be loaded.
#[derive(Debug)]
pub struct ValidatedFile {
    /// Describes a corrupt FTS5 index and its repair. Such a file is loaded anyway, because SQL can repair the index.
    pub full_text_corruption: Option<String>,
    /// A table without AUTOINCREMENT that contains the largest rowid, which cluster version 8 does not support.
    pub table_with_largest_rowid: Option<String>,
}

/// Names the checks of [`validate`] in the error message if they run out of memory.
const CHECK_SCAN_NAME: &str = "checking the file";

/// Connects the virtual tables with the same stack limit as the leader does after a schema change. This accepts every
/// chain of tables that writes can build, and rejects a chain that would fail every schema change.
fn connect_virtual_tables(connection: &Connection) -> Result<(), Error> {
    accounting::run_with_tentative_stack_limit(|| virtual_tables::connect_in_name_order(connection, "main"));
    match accounting::take_scan_denial() {
        Some(ScanDenial::Heap) => Err(accounting::scan_memory_error(CHECK_SCAN_NAME)),
        Some(ScanDenial::Stack) => Err(Error::StackExhausted),
        None => Ok(()),
    }
}

/// Runs the checks of [`validate`] that read the file's pages.
fn check_content(connection: &Connection) -> Result<ValidatedFile, Error> {
    connect_virtual_tables(connection)?;
    let checked = pages::check_integrity(connection, CheckDepth::Indexes, 1).map_err(|error| {
        match error.sqlite_error_code() {
            Some(ErrorCode::DatabaseCorrupt) => {
                Error::InvalidDatabase(format!("{}; {REPAIR_HINT}", error::sqlite_message(&error)))
            }
            _ => classify_error(error),
        }
    })?;
    if checked.is_out_of_memory {
        return Err(accounting::scan_memory_error(CHECK_SCAN_NAME));
    }
    if let Some(problem) = checked.corruption.into_iter().next() {
        let hint = match pages::check_integrity(connection, CheckDepth::Pages, 1) {
            Ok(pages) if pages.corruption.is_empty() => INDEX_REPAIR_HINT,
            Ok(_) | Err(_) => REPAIR_HINT,
        };
        return Err(Error::InvalidDatabase(format!("{problem}; {hint}")));
    }
    let mut full_text_corruption = None;
    for problem in checked.virtual_table_problems {
        tracing::warn!(
            problem,
            "a virtual table in the loaded database is inconsistent; {FULL_TEXT_REPAIR_HINT}"
        );
        if pages::is_fts5_corruption(&problem) {
            full_text_corruption = Some(format!("{problem}; {FULL_TEXT_REPAIR_HINT}"));
        }
    }
    check_schema_rows(connection)?;
    if checked.skip_reason.is_some()
        && let Some(problem) = find_page_allocation_problem(connection).map_err(classify_error)?
    {
        return Err(Error::InvalidDatabase(format!("{problem}; {REPAIR_HINT}")));
    }
    if let Some(table) = query_text(connection, SELECT_INTERNAL_REFERENCE)? {
        return Err(Error::InvalidDatabase(format!(
            "a foreign key of table {table} refers to sqlite_quorlite"
        )));
    }
    if let Some(message) = fts5_layout::find_dependency(connection).map_err(classify_error)? {
        return Err(Error::InvalidDatabase(message));
    }
    if let Some(view) = complexity::find_too_deep_view(connection).map_err(classify_error)? {
        return Err(Error::InvalidDatabase(format!(
            "view {view} is nested too deeply; reduce the number of nested views"
        )));
    }
    Ok(ValidatedFile {
        full_text_corruption,
        table_with_largest_rowid: find_table_with_largest_rowid(connection)?,
    })
}

/// See [`ValidatedFile::table_with_largest_rowid`].
fn find_table_with_largest_rowid(connection: &Connection) -> Result<Option<String>, Error> {
    for (name, rowid) in content_hash::list_rowid_tables(connection).map_err(classify_error)? {
        let table = quote_identifier(&name);
        let query = format!(
            "SELECT 1 WHERE (SELECT max({rowid}) FROM main.{table} NOT INDEXED)={}",
            i64::MAX
        );
        if query_text(connection, &query)?.is_some() && !connection::is_autoincrement_table(connection, &name) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// Rejects the rows of `sqlite_schema` that pass SQLite's integrity check but would stop a replica.
fn check_schema_rows(connection: &Connection) -> Result<(), Error> {
    for query in [
        SELECT_MALFORMED_SCHEMA_ROW,
        SELECT_INCONSISTENT_SCHEMA_ROW,
        SELECT_MALFORMED_STATISTICS_ROW,
    ] {
        if let Some(name) = query_text(connection, query)? {
            return Err(Error::InvalidDatabase(format!(
                "the sqlite_schema row for {name} is malformed; correct the row, or load a SQL dump of the file"
            )));
        }
    }
    if let Some(name) = query_text(connection, SELECT_RESERVED_NAME)? {
        return Err(Error::InvalidDatabase(format!(
            "the name {name} is reserved; rename or drop that table or view"
        )));
    }
    Ok(())
}

/// Checks the freelist, and that no page is used twice. SQLite does neither when it has to check one table at a time,
/// and `adopt` would then allocate pages that are missing or in use.
fn find_page_allocation_problem(connection: &Connection) -> rusqlite::Result<Option<String>> {
    // SQLite checks the freelist along with this table, so the loop below can rely on its structure.
    let result: String = connection.query_row("PRAGMA quick_check(sqlite_schema)", [], |row| row.get(0))?;
    if result != "ok" {
        return Ok(Some(result));
    }
    let page_count: u32 = connection.query_row("PRAGMA page_count", [], |row| row.get(0))?;
    let mut is_used = vec![false; page_count as usize + 1];
    let mut mark_used = |page: u32| match is_used.get_mut(page as usize).map(|used| std::mem::replace(used, true)) {
        Some(false) => None,
        Some(true) | None => Some(format!("page {page} is used twice or does not exist")),
    };
    let read_page = |page: u32| -> rusqlite::Result<Vec<u8>> {
        connection.query_row("SELECT data FROM sqlite_dbpage WHERE pgno=?1", [page], |row| row.get(0))
    };
    let mut trunk = wal::read_u32_be(&read_page(1)?, strip::FREELIST_OFFSET);
    while trunk != 0 {
        // A trunk page contains the number of the next trunk page, a count of free pages, and their numbers.
        let data = read_page(trunk)?;
        let numbers = data.chunks(4).map(|number| wal::read_u32_be(number, 0));
        let free_pages = numbers.skip(2).take(wal::read_u32_be(&data, 4) as usize);
        if let Some(problem) = free_pages.chain([trunk]).find_map(&mut mark_used) {
            return Ok(Some(problem));
        }
        trunk = wal::read_u32_be(&data, 0);
    }
    // The `temp` qualifier selects the built-in `dbstat`, even if the file has a table with that name.
    let mut statement = connection.prepare("SELECT pageno FROM temp.dbstat")?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        if let Some(problem) = mark_used(row.get(0)?) {
            return Ok(Some(problem));
        }
    }
    Ok(None)
}

/// Opens a file to be loaded, and rejects it if its schema is too large. SQLite parses the whole schema when it opens a
/// file.
fn open_for_validation(path: &Path, options: &DatabaseOptions) -> Result<Connection, Error> {
    let memory_scope = accounting::MemoryScope::for_read();
    let connection = open::open_private(path, options).map_err(|error| match accounting::take_memory_error() {
        Some(_) => Error::InvalidDatabase("the file's schema needs more memory than this node has left".to_owned()),
        None => classify_if_sqlite_error(error),
    })?;
    drop(memory_scope);
    let size = complexity::check_schema_size(&connection).map_err(classify_error)?;
    size.map_err(|message| Error::InvalidDatabase(message.to_owned()))?;
    Ok(connection)
}

/// Turns the [validated](validate) file at `path` into a Quorlite database. Stores `state` in the file, and copies
/// the idempotency keys and the loads in progress of `writer`, including any that its open transaction has added.
///
/// All changes go to the file's WAL, so this call can be repeated if it is interrupted. The WAL floor (the number
/// of frames that must be intact at startup) is raised to cover the changes, so that the file is never opened
/// without them.
///
/// The file and its WAL are fsynced before this returns, but the caller must fsync their directory. Blocks while it
/// reads the whole file to compute the page checksums.
///
/// # Errors
///
/// Returns [`Error::InvalidDatabase`] if the file's schema prevents the change, and [`Error::CorruptDatabase`] if
/// the writer's system tables are corrupt. To retry after running out of disk space or memory, call
/// [`link_or_copy`] on the same file again, and then call this function again.
pub fn adopt(path: &Path, state: &ReplicaState, writer: &DatabaseWriter) -> Result<(), Error> {
    disk::clear_failure();
    writer
        .without_authorizer(|current| create_system_tables(path, state, Some(current), writer.options()))
        .map_err(|error| disk::take_exhaustion_error_or("prepare the loaded database for replication", error))
}

/// Implements [`adopt`]. If `current` is given, the rows of [`PRESERVED_TABLES`] are copied from that
/// database.
pub(crate) fn create_system_tables(
    path: &Path,
    state: &ReplicaState,
    current: Option<&Connection>,
    options: &DatabaseOptions,
) -> Result<(), Error> {
    set_journal_mode(path, JournalMode::Wal)?;
    let connection = open::open_private(path, options)?;
    open::set_pragma(&connection, "wal_autocheckpoint", "0")?;
    strip::drop_internal_tables(&connection).map_err(classify_if_sqlite_error)?;
    system_tables::create(&connection, state)?;
    if let Some(current) = current {
        copy_preserved_tables(current, &connection)?;
    }
    connection
        .close()
        .map_err(|(_, error)| Error::sqlite("close a loaded database")(error))?;
    for file in [path.to_owned(), disk::sidecar_path(path, "-wal")] {
        // A failed fsync is never retried, even if it failed because the disk was full (invariant D5).
        let synced = disk::sync_file(&file).map_err(Error::io(format!("fsync {}", file.display())));
        synced.map_err(Error::into_fatal)?;
    }
    // The internal tables exist only in the WAL. Raise the WAL floor, so that startup rejects the file if any of those
    // frames are lost.
    wal::raise_floor_to_end(path, state.applied.map_or(0, |at| at.index))?;
    build_checksums(path, path, |_| Ok(()))
}

/// Installs the file at `path` as the database file of the pending generation, which must be on the same file system.
/// The file also remains at `path`.
///
/// Creates a hard link if possible. Makes a copy instead if the file is open elsewhere (`is_in_use`) or the file system
/// does not support links.
pub fn link_or_copy(path: &Path, pending: &PendingGeneration, is_in_use: bool) -> Result<(), Error> {
    let database = pending.database();
    let copy = || fs::copy(path, &database).map(drop);
    let result = if is_in_use {
        copy()
    } else {
        fs::hard_link(path, &database).or_else(|error| match error.kind() {
            ErrorKind::Unsupported | ErrorKind::PermissionDenied => copy(),
            _ => Err(error),
        })
    };
    if let Some(injector) = disk::injector_for(path) {
        injector.after_link(path, &database);
    }
    result.map_err(Error::io(format!("link or copy {}", path.display())))
}

/// Copies the rows of [`PRESERVED_TABLES`].
fn copy_preserved_tables(from: &Connection, to: &Connection) -> Result<(), Error> {
    let copy = |table: &str| -> rusqlite::Result<()> {
        let mut rows = from.prepare(&format!("SELECT * FROM {table}"))?;
        let width = rows.column_count();
        let placeholders = vec!["?"; width].join(",");
        let mut insert = to.prepare(&format!("INSERT INTO {table} VALUES({placeholders})"))?;
        let mut rows = rows.query([])?;
        while let Some(row) = rows.next()? {
            let values: Vec<Value> = (0..width).map(|column| row.get(column)).collect::<Result<_, _>>()?;
            insert.execute(rusqlite::params_from_iter(values))?;
        }
        Ok(())
    };
    let copy_all = || -> rusqlite::Result<()> {
        to.execute_batch("BEGIN")?;
        PRESERVED_TABLES.iter().try_for_each(|table| copy(table))?;
        // Startup takes a commit that leaves this row's page unchanged as a write by another program.
        to.execute_batch("UPDATE sqlite_quorlite SET effect=~effect; UPDATE sqlite_quorlite SET effect=~effect; COMMIT")
    };
    let what = "copy the idempotency keys";
    copy_all().map_err(|error| match error.sqlite_error_code() {
        // Both databases were created with the same table definitions, so intact rows can always be read and inserted.
        // `Unknown` is SQLite's generic error, e.g. for a wrong number of columns, and `None` is e.g. invalid UTF-8.
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::ConstraintViolation | ErrorCode::Unknown) | None => {
            Error::corrupt_content(what, error::sqlite_message(&error))
        }
        Some(_) => Error::sqlite(what)(error),
    })
}

/// Rejects a truncated file, and files that SQLite would reject with a less helpful message, or only on the first write.
fn check_header(path: &Path) -> Result<(), Error> {
    let file = File::open(path).map_err(Error::io(format!("open {}", path.display())))?;
    let mut header = [0; HEADER_BYTES];
    if file.read_exact_at(&mut header, 0).is_err() || !header.starts_with(sqlite_header::MAGIC) {
        return Err(Error::InvalidDatabase("not a SQLite database".to_owned()));
    }
    if header[FORMAT_VERSIONS_OFFSET..FORMAT_VERSIONS_OFFSET + 2]
        .iter()
        .any(|version| !(1..=2).contains(version))
    {
        return Err(Error::InvalidDatabase(
            "its file format is newer than this SQLite version supports".to_owned(),
        ));
    }
    if wal::read_u32_be(&header, TEXT_ENCODING_OFFSET) > 3 {
        return Err(Error::InvalidDatabase(
            "its text encoding is neither UTF-8 nor UTF-16".to_owned(),
        ));
    }
    let metadata = file.metadata().map_err(Error::io(format!("read {}", path.display())))?;
    let bytes = metadata.len();
    // If the header contains no size, the file must at least consist of whole pages.
    let needed_bytes = sqlite_header::declared_bytes(&header)
        .or_else(|| sqlite_header::page_bytes(&header).map(|page_bytes| bytes.next_multiple_of(page_bytes)));
    match needed_bytes {
        Some(needed_bytes) if bytes < needed_bytes => Err(Error::InvalidDatabase(format!(
            "the file is truncated: it has {bytes} bytes, but its header requires {needed_bytes}; copy or download \
             the file again"
        ))),
        Some(_) | None => Ok(()),
    }
}

/// Sets the journal mode in the header of the file at `path`, and deletes any old journal files.
fn set_journal_mode(path: &Path, journal: JournalMode) -> Result<(), Error> {
    for suffix in ["-wal", "-shm", "-journal"] {
        disk::remove_if_exists(&disk::sidecar_path(path, suffix))?;
    }
    disk::open_file(path, OpenOptions::new().write(true))
        .and_then(|file| disk::write_at(&file, path, FORMAT_VERSIONS_OFFSET as u64, &journal.versions()))
        .map_err(Error::io(format!("write {}", path.display())))
}

/// Runs `sql` and returns the first column of its first row as text, or `None` if there are no rows.
fn query_text(connection: &Connection, sql: &str) -> Result<Option<String>, Error> {
    let row = connection.prepare(sql).and_then(|mut statement| {
        let mut rows = statement.query([])?;
        let value = rows.next()?.map(|row| row.get::<_, Value>(0)).transpose()?;
        Ok(value.map(|value| match value {
            Value::Text(text) => text,
            other => format!("{other:?}"),
        }))
    });
    row.map_err(classify_error)
}

/// Converts a SQLite error into [`Error::InvalidDatabase`], which reports a problem with the loaded file. A local
/// failure, such as a disk or memory error, becomes [`Error::Sqlite`] instead, because it does not depend on the file
/// (invariant D4).
fn classify_error(error: rusqlite::Error) -> Error {
    match error.sqlite_error_code() {
        Some(
            ErrorCode::SystemIoFailure
            | ErrorCode::OutOfMemory
            | ErrorCode::DiskFull
            | ErrorCode::CannotOpen
            | ErrorCode::DatabaseBusy,
        ) => Error::sqlite("validate the database to load")(error),
        Some(_) | None => Error::InvalidDatabase(error::sqlite_message(&error)),
    }
}

/// Applies [`classify_error`] to errors that come from SQLite, and returns other errors unchanged.
fn classify_if_sqlite_error(error: Error) -> Error {
    match error {
        Error::Sqlite { source, .. } => classify_error(source),
        other => other,
    }
}
