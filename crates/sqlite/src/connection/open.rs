//! Opens SQLite connections with the settings that keep replicas deterministic.
//!
//! | Function | Used for | Access |
//! | --- | --- | --- |
//! | [`open_reader`] | queries, snapshots | read-only |
//! | `open_writer` | checkpoints, WAL recovery | read-write |
//! | `open_head_writer` | apply | commits to the head (`ffi::head`), with the log entry's clock |
//! | `open_fork` | interactive transactions | writes go to a private copy |
//! | `open_private` | loads, backups | exclusive access to the file |
//! | `create_private`, `open_in_memory` | table restores | a new, temporary database |
//! | `open_for_inspection` | offline checks | read-only, without locks |
//!
//! All connections have the same SQL functions, so a read computes the same values as a write. The `limits` module
//! explains which limits differ and why.

use std::ffi::{CStr, OsString};
use std::fs::File;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use protocol::version::ClusterVersion;
use rusqlite::config::DbConfig;
use rusqlite::limits::Limit;
use rusqlite::{Connection, OpenFlags};

use crate::callbacks::time_zone::SharedTimeZone;
use crate::connection::extensions::Extensions;
use crate::error::Error;
use crate::ffi::fork_snapshot::ForkSnapshot;
use crate::ffi::head::Head;
use crate::ffi::integer_hook::install_time_zone;
use crate::ffi::vfs::VfsClock;
use crate::ffi::{connection, fork_vfs, functions, vfs};
use crate::limits::accounting::{CACHE_KIB_MAX, PageCacheBudget};
use crate::limits::sizes;
use crate::limits::sizes::{SQLITE_LENGTH_MAX, SqlLimits};
use crate::statistics::StatementStatistics;
use crate::storage::disk::ReadDiskBudget;

#[cfg(test)]
mod tests;

/// Busy timeout for readers. Exclusive locks are rare: they occur during WAL recovery and at the very end of a
/// checkpoint.
pub(crate) const READER_BUSY_TIMEOUT: Duration = Duration::from_millis(5000);

/// Busy timeout for the writer. Only WAL recovery on another connection can block the writer.
const WRITER_BUSY_TIMEOUT: Duration = Duration::from_millis(5000);

/// Options for opening a database. Options that affect results are the same on every node.
#[derive(Clone, Debug, Default)]
pub struct DatabaseOptions {
    /// Whether foreign keys are enforced (`-fk`). Cluster-wide.
    pub foreign_keys: bool,
    /// The extensions that each connection loads. Cluster-wide.
    pub extensions: Extensions,
    /// Limits on statements. Cluster-wide.
    pub limits: SqlLimits,
    /// The table in which all connections count their clients' statements.
    pub statistics: StatementStatistics,
    /// Limits the temporary files of queries, including those in interactive transactions.
    pub read_disk_budget: Option<Arc<dyn ReadDiskBudget>>,
    /// The cluster version of a new database, or `None` for the newest version.
    pub initial_version: Option<ClusterVersion>,
    /// The time zone of reads. The writer replaces it with the cluster's zone, once the database has one.
    pub time_zone: SharedTimeZone,
}

/// Opens a read-only connection to the database at `path`.
///
/// The first connection after a crash blocks during WAL recovery.
pub fn open_reader(path: &Path, options: &DatabaseOptions) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = vfs::ensure_registered(path, VfsClock::Wall)?;
    let mut connection = Connection::open_with_flags_and_vfs(path, flags, vfs.as_c_str())
        .map_err(Error::sqlite("open a read connection"))?;
    connection
        .busy_timeout(READER_BUSY_TIMEOUT)
        .map_err(Error::sqlite("set the busy timeout"))?;
    apply_common_settings(&connection, options, PageCacheBudget::for_readers().cache_kib)?;
    options.extensions.install(&mut connection)?;
    set_limits(&connection, sizes::reader_limits(&options.limits))?;
    set_pragma(&connection, "query_only", "ON")?;
    Ok(connection)
}

/// Opens an ordinary read-write connection, creating the database if necessary. It cannot write while a [`Head`] is
/// open, but it can run checkpoints.
pub(crate) fn open_writer(path: &Path, options: &DatabaseOptions) -> Result<Connection, Error> {
    open_read_write(path, options, None)
}

/// Opens the write connection, which commits to `head`. The caller installs the hooks and loads the enabled extensions.
pub(crate) fn open_head_writer(path: &Path, options: &DatabaseOptions, head: &Arc<Head>) -> Result<Connection, Error> {
    open_read_write(path, options, Some(head))
}

fn open_read_write(path: &Path, options: &DatabaseOptions, head: Option<&Arc<Head>>) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_CREATE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = vfs::ensure_registered(path, VfsClock::Entry)?;
    let connection = Connection::open_with_flags_and_vfs(path, flags, vfs.as_c_str())
        .map_err(Error::sqlite("open the write connection"))?;
    if let Some(head) = head {
        connection::attach_head(&connection, head)?;
    }
    connection
        .busy_timeout(WRITER_BUSY_TIMEOUT)
        .map_err(Error::sqlite("set the busy timeout"))?;
    apply_common_settings(&connection, options, CACHE_KIB_MAX)?;
    set_limits(&connection, sizes::writer_limits(&options.limits))?;
    set_pragma(&connection, "journal_mode", "WAL")?;
    set_pragma(&connection, "synchronous", "NORMAL")?;
    set_pragma(&connection, "wal_autocheckpoint", "0")?;
    Ok(connection)
}

/// Opens the connection of a fork. It reads from `snapshot`, a snapshot of the database at `path`, and writes to a
/// private WAL. Statements produce the same results as on the writer. The caller installs the hooks and loads the
/// extensions.
pub(crate) fn open_fork(
    path: &Path,
    options: &DatabaseOptions,
    snapshot: &Arc<ForkSnapshot>,
) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = fork_vfs::ensure_registered(path)?;
    let connection = Connection::open_with_flags_and_vfs(fork_vfs::DATABASE_NAME, flags, vfs.as_c_str())
        .map_err(Error::sqlite("open a connection for an interactive transaction"))?;
    // Attach the snapshot first, because configuring the connection reads the schema.
    fork_vfs::attach_snapshot(&connection, Some(Arc::clone(snapshot)));
    apply_common_settings(&connection, options, PageCacheBudget::for_forks().cache_kib)?;
    set_limits(&connection, sizes::writer_limits(&options.limits))?;
    set_pragma(&connection, "synchronous", "OFF")?;
    Ok(connection)
}

/// Opens a database in exclusive locking mode, so that no other connection can use it concurrently. Writes are not
/// fsynced, so an operating system crash or power loss can corrupt the file.
pub(crate) fn open_private(path: &Path, options: &DatabaseOptions) -> Result<Connection, Error> {
    open_exclusive(path, options, &vfs::ensure_registered(path, VfsClock::Wall)?)
}

/// Like [`open_private`], but creates an empty database whose `PRAGMA encoding` is `encoding`.
pub(crate) fn create_private(path: &Path, options: &DatabaseOptions, encoding: &str) -> Result<Connection, Error> {
    File::create_new(path).map_err(Error::io(format!("create {}", path.display())))?;
    let connection = open_private(path, options)?;
    set_pragma(&connection, "encoding", &format!("'{encoding}'"))?;
    Ok(connection)
}

/// Opens an empty in-memory database for compiling statements. It does not enforce foreign keys.
pub(crate) fn open_in_memory(options: &DatabaseOptions) -> Result<Connection, Error> {
    let connection = open_private(Path::new(":memory:"), options)?;
    // Every table and index occupies at least one page.
    set_pragma(&connection, "page_size", "512")?;
    set_pragma(&connection, "foreign_keys", "OFF")?;
    Ok(connection)
}

/// Opens a database that is not in use, including its WAL. The connection cannot modify any of its files.
pub(crate) fn open_for_inspection(path: &Path) -> Result<Connection, Error> {
    open_exclusive(
        path,
        &DatabaseOptions::default(),
        &vfs::ensure_read_only_registered(path)?,
    )
}

/// Opens only the database file at `path`, for reading. SQLite takes no locks and ignores the WAL.
pub(crate) fn open_immutable(path: &Path, vfs: &CStr) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX | OpenFlags::SQLITE_OPEN_URI;
    let connection = Connection::open_with_flags_and_vfs(immutable_uri(path), flags, vfs)
        .map_err(Error::sqlite("open a database"))?;
    connection::set_bug_fixes(&connection, ClusterVersion::NEWEST);
    Ok(connection)
}

/// Returns the URI that opens the database at `path` as an immutable file.
fn immutable_uri(path: &Path) -> OsString {
    let mut name = b"file:".to_vec();
    for byte in path.as_os_str().as_bytes() {
        match byte {
            b'%' | b'?' | b'#' => name.extend(format!("%{byte:02x}").bytes()),
            byte => name.push(*byte),
        }
    }
    name.extend(b"?immutable=1");
    OsString::from_vec(name)
}

fn open_exclusive(path: &Path, options: &DatabaseOptions, vfs: &CStr) -> Result<Connection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let mut connection = Connection::open_with_flags_and_vfs(path, flags, vfs)
        .map_err(Error::sqlite("open a database in exclusive locking mode"))?;
    // Set the locking mode before anything reads the database. In exclusive mode, SQLite needs no shared memory for the
    // WAL.
    set_pragma(&connection, "locking_mode", "EXCLUSIVE")?;
    apply_common_settings(&connection, options, CACHE_KIB_MAX)?;
    // Use a reader's length limits, but not the other reader limits. In particular, attaching databases must stay
    // allowed, because VACUUM attaches a temporary database.
    let limits = LengthLimits {
        value_bytes_max: SQLITE_LENGTH_MAX,
        sql_bytes_max: options.limits.sql_length_max,
    };
    set_length_limits(&connection, limits)?;
    options.extensions.install(&mut connection)?;
    set_pragma(&connection, "synchronous", "OFF")?;
    Ok(connection)
}

/// Applies the settings that all connections share.
fn apply_common_settings(connection: &Connection, options: &DatabaseOptions, cache_kib: usize) -> Result<(), Error> {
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
    connection::set_bug_fixes(connection, ClusterVersion::NEWEST);
    set_pragma(connection, "cache_size", &format!("-{cache_kib}"))?;
    install_time_zone(connection, options.time_zone.clone())?;
    functions::install_linear_time_functions(connection)?;
    functions::install_math_functions(connection)
}

/// The length limits of a connection.
#[derive(Clone, Copy)]
pub(crate) struct LengthLimits {
    /// Maximum size of a value or row.
    pub value_bytes_max: i32,
    /// Maximum length of a SQL string.
    pub sql_bytes_max: i32,
}

/// Sets the maximum size of a value or row, and the maximum length of a SQL string.
pub(crate) fn set_length_limits(connection: &Connection, limits: LengthLimits) -> Result<(), Error> {
    set_limits(
        connection,
        [
            (Limit::SQLITE_LIMIT_LENGTH, limits.value_bytes_max),
            (Limit::SQLITE_LIMIT_SQL_LENGTH, limits.sql_bytes_max),
        ],
    )
}

/// Returns the limits set by [`set_length_limits`].
pub(crate) fn length_limits(connection: &Connection) -> Result<LengthLimits, Error> {
    let read_limit = |limit| connection.limit(limit).map_err(Error::sqlite("read a limit"));
    Ok(LengthLimits {
        value_bytes_max: read_limit(Limit::SQLITE_LIMIT_LENGTH)?,
        sql_bytes_max: read_limit(Limit::SQLITE_LIMIT_SQL_LENGTH)?,
    })
}

/// Overrides the limits of [`set_length_limits`] until it is dropped.
pub(crate) struct LengthLimitGuard<'a> {
    connection: &'a Connection,
    previous_limits: LengthLimits,
}

impl<'a> LengthLimitGuard<'a> {
    pub(crate) fn set(connection: &'a Connection, limits: LengthLimits) -> Result<Self, Error> {
        let previous_limits = length_limits(connection)?;
        set_length_limits(connection, limits)?;
        Ok(Self {
            connection,
            previous_limits,
        })
    }
}

impl Drop for LengthLimitGuard<'_> {
    fn drop(&mut self) {
        // Cannot fail, because SQLite accepted these limits before.
        let _ = set_length_limits(self.connection, self.previous_limits);
    }
}

fn set_limits<const N: usize>(connection: &Connection, limits: [(Limit, i32); N]) -> Result<(), Error> {
    limits.into_iter().try_for_each(|(limit, value)| {
        let result = connection.set_limit(limit, value);
        result.map(drop).map_err(Error::sqlite("set a limit"))
    })
}

/// Sets a PRAGMA and discards its result.
pub(crate) fn set_pragma(connection: &Connection, name: &str, value: &str) -> Result<(), Error> {
    connection
        .execute_batch(&format!("PRAGMA {name}={value}"))
        .map_err(Error::sqlite("set a pragma"))
}
