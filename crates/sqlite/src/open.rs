//! Opens connections with the options that make replicas equal.
//!
//! | connection | used by | may |
//! | --- | --- | --- |
//! | [`open_reader`] | queries, snapshots | read |
//! | `open_writer` | the one writer that apply drives, checkpoints | write; its clock is that of the log entry |
//! | `open_fork` | transactions over several requests | write to a private copy |
//! | `open_private` | loads, backups, checks of a stopped node | rework a file that no other connection has open |
//!
//! All have the same functions, so that a read computes what a write would. `limits` says which limits differ, and why.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::limits::Limit;
use rusqlite::{Connection, OpenFlags};

use crate::error::Error;
use crate::extensions::Extensions;
use crate::ffi::vfs::{self, Clock};
use crate::ffi::{fork_vfs, functions};
use crate::fork::Snapshot;
use crate::limits;

#[cfg(test)]
mod tests;

/// Longest wait of a reader for the rare exclusive locks (recovery of the WAL, the last moment of a checkpoint).
pub(crate) const READER_BUSY: Duration = Duration::from_millis(5000);

/// Longest wait of the writer for recovery by another connection; nothing else may delay the writer.
const WRITER_BUSY: Duration = Duration::from_millis(5000);

/// Greatest number of bytes of a value, a row or a text that SQLite itself allows. A loaded file may hold values of this length:
/// they can be read, hashed, dumped and loaded again.
pub(crate) const BYTES_MAX: i32 = 1_000_000_000;

/// Options for opening a database. Those that change results are the same on every node of a cluster.
#[derive(Clone, Debug)]
pub struct Options {
    /// Enforces foreign keys (`-fk`); cluster state.
    pub foreign_keys: bool,
    /// Extensions that each connection loads; cluster state.
    pub extensions: Extensions,
    /// Limits that no statement may exceed; cluster state.
    pub limits: Limits,
    /// Page cache of one connection, in KiB; local.
    pub cache_kib: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            foreign_keys: false,
            extensions: Extensions::default(),
            limits: Limits::default(),
            cache_kib: 2048,
        }
    }
}

/// Limits that no statement of a write may exceed. They are the same everywhere, since exceeding one is a result (D13).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Bytes of one string, BLOB or row.
    pub length_max: i32,
    /// Bytes of one SQL text.
    pub sql_length_max: i32,
    /// Virtual-machine steps of a write request that sets no limit of its own.
    pub steps_max: u64,
    /// Bytes of text and BLOBs that each statement of a write request may add, however few steps it takes. This is far more than
    /// the page cache of a connection.
    pub stored_bytes_max: u64,
    /// Time that an entry may take on the leader, which then has it skipped: steps say little about statements that work on virtual
    /// tables, or on long values. A `db_timeout` allows three times as long. Changes of the schema are not bounded.
    pub entry_time_max: Duration,
    /// Bytes of long values that a statement of a write may hold in memory at once: as many as the smallest node has room for
    /// (docs/reference/limits.md).
    pub held_bytes_max: u64,
    /// Bytes of memory that an entry may take on this node, however it uses them. One that needs more waits, and the leader has it
    /// skipped if no voter has the memory.
    pub entry_memory_max: i64,
    /// Bytes of the schema that the changes of one write request may have read anew: SQLite reads all of it after each change. The
    /// default takes some seconds.
    pub schema_bytes_max: u64,
    /// Bytes of the rows that a write request may return; beyond them the request fails.
    pub reply_bytes_max: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            length_max: 64 << 20,
            sql_length_max: 64 << 20,
            // As many as `db_timeout=1s` allows.
            steps_max: 100_000_000,
            stored_bytes_max: 1_000_000_000,
            entry_time_max: Duration::from_secs(30),
            held_bytes_max: 320 << 20,
            entry_memory_max: i64::MAX,
            schema_bytes_max: 200_000_000,
            reply_bytes_max: 32 << 20,
        }
    }
}

/// Opens a read-only connection to the database at `path`.
///
/// Blocks for the recovery of the WAL when this is the first connection after a crash.
///
/// # Errors
///
/// [`Error::Sqlite`] when the file cannot be opened or an option is refused.
pub fn open_reader(path: &Path, options: &Options) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = vfs::beside(path, Clock::Wall)?;
    let connection =
        Connection::open_with_flags_and_vfs(path, flags, vfs.as_c_str()).map_err(Error::sqlite("open a reader"))?;
    connection
        .busy_timeout(READER_BUSY)
        .map_err(Error::sqlite("set the busy timeout"))?;
    configure(&connection, options)?;
    options.extensions.install(&connection)?;
    set_limits(&connection, limits::reader_limits(&options.limits))?;
    pragma(&connection, "query_only", "ON")?;
    Ok(connection)
}

/// Opens the connection that writes, and creates the database if there is none. The caller sets its hooks, and loads the
/// extensions that the database names.
///
/// # Errors
///
/// [`Error::Sqlite`] when the file cannot be opened or an option is refused.
pub(crate) fn open_writer(path: &Path, options: &Options) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = vfs::beside(path, Clock::Entry)?;
    let connection =
        Connection::open_with_flags_and_vfs(path, flags, vfs.as_c_str()).map_err(Error::sqlite("open the writer"))?;
    connection
        .busy_timeout(WRITER_BUSY)
        .map_err(Error::sqlite("set the busy timeout"))?;
    configure(&connection, options)?;
    set_limits(&connection, limits::writer_limits(&options.limits))?;
    pragma(&connection, "journal_mode", "WAL")?;
    pragma(&connection, "synchronous", "NORMAL")?;
    pragma(&connection, "wal_autocheckpoint", "0")?;
    Ok(connection)
}

/// Opens a connection that writes to a private copy of `snapshot`, a state of the database at `path`. It computes what the writer
/// would. The caller sets its hooks, and loads the extensions.
///
/// # Errors
///
/// [`Error::Sqlite`] when an option is refused.
pub(crate) fn open_fork(path: &Path, options: &Options, snapshot: &Arc<Snapshot>) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = fork_vfs::beside(path)?;
    let connection = Connection::open_with_flags_and_vfs(fork_vfs::NAME, flags, vfs.as_c_str())
        .map_err(Error::sqlite("open a fork"))?;
    // Before anything else: the options read the schema.
    fork_vfs::attach(&connection, Some(Arc::clone(snapshot)), 0);
    configure(&connection, options)?;
    set_limits(&connection, limits::writer_limits(&options.limits))?;
    pragma(&connection, "synchronous", "OFF")?;
    Ok(connection)
}

/// Opens a database that no other connection has open, to rework it. A crash may destroy the file.
///
/// # Errors
///
/// [`Error::Sqlite`] when the file cannot be opened or an option is refused.
pub(crate) fn open_private(path: &Path, options: &Options) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = vfs::beside(path, Clock::Wall)?;
    let connection = Connection::open_with_flags_and_vfs(path, flags, vfs.as_c_str())
        .map_err(Error::sqlite("open a database to rework"))?;
    // Before anything else: alone with the file, SQLite needs no shared memory for a WAL.
    pragma(&connection, "locking_mode", "EXCLUSIVE")?;
    configure(&connection, options)?;
    // The limits of a reader, but for the one on attached databases: VACUUM attaches one.
    limit_lengths(&connection, (BYTES_MAX, options.limits.sql_length_max))?;
    options.extensions.install(&connection)?;
    pragma(&connection, "synchronous", "OFF")?;
    Ok(connection)
}

/// Sets the options that all connections share.
fn configure(connection: &Connection, options: &Options) -> Result<(), Error> {
    for (setting, on) in [
        (DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true),
        (DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, options.foreign_keys),
        (DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true),
        (DbConfig::SQLITE_DBCONFIG_DQS_DML, true),
        (DbConfig::SQLITE_DBCONFIG_DQS_DDL, true),
    ] {
        connection
            .set_db_config(setting, on)
            .map_err(Error::sqlite("configure a connection"))?;
    }
    pragma(connection, "cache_size", &format!("-{}", options.cache_kib))?;
    functions::install_math(connection)
}

/// Limits the bytes of a value or row, and of a SQL text.
pub(crate) fn limit_lengths(connection: &Connection, (value, text): (i32, i32)) -> Result<(), Error> {
    set_limits(
        connection,
        [
            (Limit::SQLITE_LIMIT_LENGTH, value),
            (Limit::SQLITE_LIMIT_SQL_LENGTH, text),
        ],
    )
}

/// Returns the limits that [`limit_lengths`] has set.
pub(crate) fn lengths(connection: &Connection) -> Result<(i32, i32), Error> {
    let of = |limit| connection.limit(limit).map_err(Error::sqlite("read a limit"));
    Ok((of(Limit::SQLITE_LIMIT_LENGTH)?, of(Limit::SQLITE_LIMIT_SQL_LENGTH)?))
}

fn set_limits<const N: usize>(connection: &Connection, limits: [(Limit, i32); N]) -> Result<(), Error> {
    limits.into_iter().try_for_each(|(limit, value)| {
        let set = connection.set_limit(limit, value);
        set.map(drop).map_err(Error::sqlite("set a limit"))
    })
}

/// Sets a pragma, and drops its result.
pub(crate) fn pragma(connection: &Connection, name: &str, value: &str) -> Result<(), Error> {
    connection
        .execute_batch(&format!("PRAGMA {name}={value}"))
        .map_err(Error::sqlite("set a pragma"))
}
