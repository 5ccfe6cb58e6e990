//! Locks and maps a database's `-shm` file, the WAL index that all connections and all processes share.
#![allow(unsafe_code)]

use std::ffi::c_int;
use std::ptr::NonNull;
use std::time::{Duration, Instant};
use std::{ptr, thread};

use rusqlite::{Connection, ffi};

use crate::error::Error;
use crate::storage::disk;
use crate::storage::wal::index::{IndexRegion, REGION_BYTES};

/// The first lock and the number of locks in a call to `xShmLock`.
///
/// Source: <https://sqlite.org/walformat.html#wal_locks>
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct LockRange {
    pub offset: c_int,
    pub count: c_int,
}

const WRITE_LOCK: LockRange = LockRange { offset: 0, count: 1 };
/// The checkpoint lock, which recovery also takes.
pub(super) const CHECKPOINT_LOCK_OFFSET: c_int = 1;
/// Read mark 0, which a checkpoint must lock exclusively to copy frames.
pub(super) const BACKFILL_LOCK: LockRange = LockRange { offset: 3, count: 1 };
/// Read marks 1 to 4, which SQLite locks together only to restart the WAL.
pub(super) const RESTART_LOCK: LockRange = LockRange { offset: 4, count: 4 };

/// How long opening the index waits for another connection to release the write lock.
const WRITE_LOCK_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait for another program's checkpoint, whose progress cannot be observed.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(60);
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(5);

/// The `-shm` file and its write lock.
pub(crate) struct SharedIndex {
    /// Keeps `file` open and `regions` mapped.
    anchor: Connection,
    file: NonNull<ffi::sqlite3_file>,
    regions: Vec<NonNull<IndexRegion>>,
    is_locked: bool,
    has_backfill_lock: bool,
}

// SAFETY: the pointers belong to the connection, which can move between threads.
unsafe impl Send for SharedIndex {}

impl SharedIndex {
    /// Takes the write lock through `anchor`, which must have opened the WAL and must not be in a transaction.
    pub(crate) fn lock(anchor: Connection) -> Result<Self, Error> {
        let mut file: *mut ffi::sqlite3_file = ptr::null_mut();
        // SAFETY: the handle is alive, and `file` is writable.
        unsafe {
            let operation = ffi::SQLITE_FCNTL_FILE_POINTER;
            ffi::sqlite3_file_control(anchor.handle(), c"main".as_ptr(), operation, (&raw mut file).cast());
        }
        let mut index = Self {
            anchor,
            file: NonNull::new(file).ok_or_else(|| index_error("the database file is not open"))?,
            regions: Vec::new(),
            is_locked: false,
            has_backfill_lock: false,
        };
        let deadline = Instant::now() + WRITE_LOCK_TIMEOUT;
        loop {
            match index.change_lock(WRITE_LOCK, ffi::SQLITE_SHM_LOCK) {
                ffi::SQLITE_OK => break,
                ffi::SQLITE_BUSY if Instant::now() < deadline => thread::sleep(LOCK_RETRY_DELAY),
                ffi::SQLITE_BUSY => return Err(index_error("the database is in use by another process")),
                code => return Err(index_error(ffi::code_to_str(code))),
            }
        }
        index.is_locked = true;
        Ok(index)
    }

    /// Waits until no other program is running a checkpoint, and keeps them from starting one.
    pub(crate) fn wait_for_checkpoints(&mut self) -> Result<(), Error> {
        let deadline = Instant::now() + CHECKPOINT_TIMEOUT;
        while !self.block_checkpoints() {
            if Instant::now() >= deadline {
                return Err(index_error(
                    "another process is checkpointing the database; stop that process",
                ));
            }
            thread::sleep(LOCK_RETRY_DELAY);
        }
        Ok(())
    }

    /// Releases the write lock, so that another connection of this process can take it. Checkpoints remain blocked.
    pub(crate) fn unlock(&mut self) {
        if std::mem::take(&mut self.is_locked) {
            self.change_lock(WRITE_LOCK, ffi::SQLITE_SHM_UNLOCK);
        }
    }

    /// Returns the number of frames that checkpoints have copied.
    pub(crate) fn count_backfilled(&mut self) -> Result<u32, Error> {
        let region = self.map(0).map_err(|code| index_error(ffi::code_to_str(code)))?;
        Ok(region.backfilled())
    }

    /// Returns the connection that holds the locks. It must not run a statement.
    pub(crate) fn anchor(&self) -> &Connection {
        &self.anchor
    }

    /// Takes or releases exclusive locks. `action` is `SQLITE_SHM_LOCK` or `SQLITE_SHM_UNLOCK`.
    pub(super) fn change_lock(&self, range: LockRange, action: c_int) -> c_int {
        self.call_shm_lock(range, action | ffi::SQLITE_SHM_EXCLUSIVE)
    }

    /// Tries to take a shared lock that keeps checkpoints from copying frames, and returns whether that has succeeded.
    pub(super) fn block_checkpoints(&mut self) -> bool {
        if !self.has_backfill_lock {
            let code = self.call_shm_lock(BACKFILL_LOCK, ffi::SQLITE_SHM_LOCK | ffi::SQLITE_SHM_SHARED);
            self.has_backfill_lock = code == ffi::SQLITE_OK;
        }
        self.has_backfill_lock
    }

    pub(super) fn unblock_checkpoints(&mut self) {
        if std::mem::take(&mut self.has_backfill_lock) {
            self.call_shm_lock(BACKFILL_LOCK, ffi::SQLITE_SHM_UNLOCK | ffi::SQLITE_SHM_SHARED);
        }
    }

    fn call_shm_lock(&self, range: LockRange, flags: c_int) -> c_int {
        let LockRange { offset, count } = range;
        let file = self.file.as_ptr();
        // SAFETY: the file stays open as long as the anchor, which runs no statements and so holds no locks itself.
        unsafe {
            let Some(lock) = (*(*file).pMethods).xShmLock else {
                return ffi::SQLITE_IOERR_SHMLOCK;
            };
            lock(file, offset, count, flags)
        }
    }

    /// Returns whether another process has locked a read mark.
    pub(super) fn has_outside_reader(&self) -> bool {
        let mut has_reader: c_int = 0;
        // SAFETY: the handle is alive, and `has_reader` is writable.
        let code = unsafe {
            let operation = ffi::SQLITE_FCNTL_EXTERNAL_READER;
            ffi::sqlite3_file_control(
                self.anchor.handle(),
                c"main".as_ptr(),
                operation,
                (&raw mut has_reader).cast(),
            )
        };
        code == ffi::SQLITE_OK && has_reader != 0
    }

    /// Maps the regions up to `number`, extending the file if necessary, and returns region `number`.
    pub(super) fn map(&mut self, number: usize) -> Result<&IndexRegion, c_int> {
        while self.regions.len() <= number {
            let file = self.file.as_ptr();
            let mut region = ptr::null_mut();
            let next = self.regions.len() as c_int;
            // SAFETY: the file stays open as long as the anchor, and `region` is writable.
            let code = unsafe {
                let map = (*(*file).pMethods).xShmMap.ok_or(ffi::SQLITE_IOERR_SHMMAP)?;
                map(file, next, REGION_BYTES, 1, &raw mut region)
            };
            match NonNull::new(region.cast()) {
                Some(region) if code == ffi::SQLITE_OK => self.regions.push(region),
                _ => return Err(code.max(ffi::SQLITE_IOERR)),
            }
        }
        Ok(self.region(number))
    }

    /// Returns a region that has been mapped, as each region of the private index has.
    pub(super) fn region(&self, number: usize) -> &IndexRegion {
        // SAFETY: a region stays mapped as long as the anchor. It is page-aligned and consists only of atomics.
        unsafe { self.regions[number].as_ref() }
    }
}

impl Drop for SharedIndex {
    fn drop(&mut self) {
        // Closing the anchor would not release the lock while other connections of this process use the same file.
        self.unblock_checkpoints();
        self.unlock();
    }
}

pub(super) fn index_error(message: &str) -> Error {
    let what = "update the WAL index";
    let error = Error::NodeFailure {
        what: what.to_owned(),
        message: message.to_owned(),
    };
    disk::take_exhaustion_error_or(what, error)
}
