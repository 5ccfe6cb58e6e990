//! Keeps other programs from deleting or recreating a database's WAL while the node validates it.
//!
//! The last connection that closes a database checkpoints the WAL and deletes it, and the next connection creates an empty
//! one. If the `sqlite3` shell did so between two steps of the validation, an intact database would appear
//! to have lost its WAL. Opening a connection normally takes the locks that prevent this, but it also runs SQLite's
//! recovery, which must not happen before the validation.
//!
//! Source: <https://sqlite.org/walformat.html#locking_matrix>
#![allow(unsafe_code)]

use std::ffi::c_int;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rusqlite::{Connection, OpenFlags, ffi};

use crate::error::Error;
use crate::ffi::vfs::VfsClock;
use crate::ffi::{connection, vfs};
use crate::storage::wal::FileAccess;

/// How long to wait for another program's exclusive lock, e.g. while it checkpoints the WAL on close. The progress of
/// that program cannot be observed.
const LOCK_TIMEOUT: Duration = Duration::from_secs(60);
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(5);

/// One of SQLite's locks on a database file, released on drop.
pub(crate) struct DatabaseLock {
    /// Never runs a statement, so SQLite itself neither locks nor unlocks its file.
    connection: Connection,
    access: FileAccess,
}

impl DatabaseLock {
    /// Locks the existing database at `path`. The lock is exclusive unless another connection has the database open.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be opened, or if another program does not release its exclusive lock.
    pub(crate) fn acquire(path: &Path) -> Result<Self, Error> {
        let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let vfs = vfs::ensure_registered(path, VfsClock::Wall)?;
        let connection = Connection::open_with_flags_and_vfs(path, flags, vfs.as_c_str())
            .map_err(Error::sqlite("open the database"))?;
        let mut lock = Self {
            connection,
            access: FileAccess::Shared,
        };
        let deadline = Instant::now() + LOCK_TIMEOUT;
        loop {
            match lock.raise_to(ffi::SQLITE_LOCK_SHARED) {
                ffi::SQLITE_OK => break,
                ffi::SQLITE_BUSY if Instant::now() < deadline => thread::sleep(LOCK_RETRY_DELAY),
                code => return Err(lock_error(code)),
            }
        }
        match lock.raise_to(ffi::SQLITE_LOCK_EXCLUSIVE) {
            ffi::SQLITE_OK => lock.access = FileAccess::Exclusive,
            ffi::SQLITE_BUSY => {}
            code => return Err(lock_error(code)),
        }
        Ok(lock)
    }

    /// Returns whether another connection may have the database open.
    pub(crate) fn access(&self) -> FileAccess {
        self.access
    }

    /// Returns the connection that holds the lock. It must not run a statement.
    pub(crate) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Tries once to raise the lock to `level`, and returns SQLite's result code.
    fn raise_to(&self, level: c_int) -> c_int {
        // SAFETY: the file stays open as long as the connection, which no other thread is using.
        let code = connection::database_file(&self.connection)
            .and_then(|file| unsafe { Some((*(*file).pMethods).xLock?(file, level)) });
        code.unwrap_or(ffi::SQLITE_IOERR_LOCK)
    }
}

fn lock_error(code: c_int) -> Error {
    let message = match code {
        ffi::SQLITE_BUSY => "another process has locked it exclusively; stop that process",
        code => ffi::code_to_str(code),
    };
    Error::NodeFailure {
        what: "lock the database".to_owned(),
        message: message.to_owned(),
    }
}
