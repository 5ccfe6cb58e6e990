//! The VFS for forks, the private copy-on-write views in which interactive transactions run. The database file is a
//! [`ForkSnapshot`], and all writes go to a private WAL.
//!
//! ```text
//!  fork ──► xOpen ─┬─ database         read from the snapshot, never written
//!                  ├─ WAL              in memory, spilling to a temporary file
//!                  ├─ unnamed file     a temporary file of the writer's VFS
//!                  └─ any other file   rejected, which rules out ATTACH and VACUUM INTO
//! ```
//!
//! The clock and time zone are the same as in the writer's VFS.
//!
//! Invariant: a snapshot is attached before the connection runs a statement, and is never replaced during a
//! transaction.
#![allow(unsafe_code)]

use std::cell::RefCell;
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{io, ptr, slice};

use rusqlite::ffi::{sqlite3_file, sqlite3_int64, sqlite3_io_methods, sqlite3_vfs};
use rusqlite::{Connection, ffi};

use crate::error::Error;
use crate::ffi::fork_snapshot::ForkSnapshot;
use crate::ffi::vfs::VfsClock;
use crate::ffi::{connection, vfs};
use crate::storage::disk;
use crate::storage::disk::{FailureCause, LocalFailure, TemporaryFile};
use crate::storage::wal::index::{IndexHeader, IndexRegion};

#[cfg(test)]
mod tests;

/// The database file name that every fork uses.
pub(crate) const DATABASE_NAME: &str = "quorlite-fork";

/// Bytes of a private WAL that are kept in memory before it spills to disk. The limit is small because hundreds of
/// forks can be open.
const WAL_MEMORY_BYTES_MAX: u64 = 1 << 20;

/// The data that the fork VFS of one database directory stores in `sqlite3_vfs.pAppData`.
struct ForkVfsData {
    path: PathBuf,
    /// The writer's VFS for the same directory.
    writer: *mut sqlite3_vfs,
}

/// The `sqlite3_file` subclass of this VFS. SQLite expects the method table to be the first field. A fork's WAL file
/// and database file share one `state`.
#[repr(C)]
struct File {
    methods: *const sqlite3_io_methods,
    state: *mut ForkFileState,
}

/// The state that a fork's database file and WAL file share.
struct ForkFileState {
    snapshot: RefCell<Option<Arc<ForkSnapshot>>>,
    /// The WAL index regions. SQLite keeps pointers to them, so they are freed only when the file is closed.
    index: RefCell<Vec<Box<IndexRegion>>>,
    wal: RefCell<PrivateWal>,
}

/// The private WAL of a fork.
struct PrivateWal {
    dir: &'static Path,
    memory: Vec<u8>,
    /// Holds the data beyond the first [`WAL_MEMORY_BYTES_MAX`] bytes.
    file: Option<TemporaryFile>,
    bytes: u64,
}

static DATABASE_METHODS: sqlite3_io_methods = sqlite3_io_methods {
    iVersion: 2,
    xClose: Some(close_database),
    xRead: Some(read_database),
    xWrite: Some(reject_write),
    xTruncate: Some(reject_truncate),
    xSync: Some(do_nothing),
    xFileSize: Some(database_size),
    xLock: Some(do_nothing),
    xUnlock: Some(do_nothing),
    xCheckReservedLock: Some(check_reserved_lock),
    xFileControl: Some(file_control),
    xSectorSize: Some(sector_size),
    xDeviceCharacteristics: Some(device_characteristics),
    xShmMap: Some(map_wal_index),
    xShmLock: Some(lock_wal_index),
    xShmBarrier: Some(barrier),
    xShmUnmap: Some(do_nothing),
    xFetch: None,
    xUnfetch: None,
};

static WAL_METHODS: sqlite3_io_methods = sqlite3_io_methods {
    iVersion: 1,
    xClose: Some(close_wal),
    xRead: Some(read_wal),
    xWrite: Some(write_wal),
    xTruncate: Some(truncate_wal),
    xFileSize: Some(wal_size),
    xShmMap: None,
    xShmLock: None,
    xShmBarrier: None,
    xShmUnmap: None,
    ..DATABASE_METHODS
};

/// Returns the name of the VFS for forks of the database at `path`, registering the VFS on first use.
pub(crate) fn ensure_registered(path: &Path) -> Result<CString, Error> {
    let writer = vfs::ensure_registered(path, VfsClock::Entry)?;
    let dir = path.parent().unwrap_or(Path::new(""));
    let invalid_path_error = |_| Error::NodeFailure {
        what: "register the fork VFS".to_owned(),
        message: "path contains a NUL byte".to_owned(),
    };
    let name = CString::new([b"quorlite-fork:", dir.as_os_str().as_bytes()].concat()).map_err(invalid_path_error)?;
    let _guard = vfs::REGISTRATION_LOCK.lock();
    // SAFETY: `name` and `writer` are NUL-terminated strings, and the writer's VFS is registered.
    let is_registered = unsafe {
        !ffi::sqlite3_vfs_find(name.as_ptr()).is_null()
            || register_vfs(&name, dir, ffi::sqlite3_vfs_find(writer.as_ptr()))
    };
    if is_registered {
        return Ok(name);
    }
    Err(Error::NodeFailure {
        what: "register the fork VFS".to_owned(),
        message: "SQLite rejected the VFS".to_owned(),
    })
}

/// Registers the fork VFS for `dir` under `name`, and returns whether that succeeded. Leaks a few hundred bytes,
/// because the VFS must exist for the lifetime of the process.
///
/// # Safety
///
/// `writer` must be null or a registered VFS, and the caller must hold [`vfs::REGISTRATION_LOCK`].
unsafe fn register_vfs(name: &CStr, dir: &Path, writer: *mut sqlite3_vfs) -> bool {
    if writer.is_null() {
        return false;
    }
    let dir = Box::leak(Box::new(ForkVfsData {
        path: dir.to_owned(),
        writer,
    }));
    // SAFETY: guaranteed by the caller. The new VFS is leaked on purpose. The inherited methods do not use `pAppData`.
    unsafe {
        let copy = Box::leak(Box::new(*writer));
        copy.zName = name.to_owned().into_raw();
        copy.pAppData = (&raw mut *dir).cast();
        copy.szOsFile = copy.szOsFile.max(size_of::<File>() as c_int);
        copy.pNext = ptr::null_mut();
        copy.xOpen = Some(open);
        copy.xDelete = Some(delete);
        copy.xAccess = Some(access);
        copy.xFullPathname = Some(full_pathname);
        ffi::sqlite3_vfs_register(copy, 0) == ffi::SQLITE_OK
    }
}

/// Makes `snapshot` the database file of the fork `connection` and clears the fork's WAL.
/// If `snapshot` is `None`, the fork releases its current snapshot. The connection must not be
/// in a transaction. Returns false if the connection is not a fork.
pub(crate) fn attach_snapshot(connection: &Connection, snapshot: Option<Arc<ForkSnapshot>>) -> bool {
    with_state(connection, |state| {
        // Zeroing the header of the WAL index invalidates it, which makes SQLite reread the WAL and the database.
        if let Some(region) = state.index.borrow().first() {
            region.set_header(&IndexHeader::default());
        }
        state.wal.borrow_mut().clear();
        *state.snapshot.borrow_mut() = snapshot;
    })
    .is_some()
}

/// Calls `work` with the state of the fork `connection`. Returns `None` if the connection is not a fork.
fn with_state<T>(connection: &Connection, work: impl FnOnce(&ForkFileState) -> T) -> Option<T> {
    let file = connection::database_file(connection)?;
    // SAFETY: the file is open as long as the connection, which no other thread uses.
    unsafe { ptr::eq((*file).pMethods, &raw const DATABASE_METHODS).then(|| work(state(file))) }
}

/// Returns the state of `file`.
///
/// # Safety
///
/// `file` must be an open database file or WAL file of this VFS.
unsafe fn state<'a>(file: *mut sqlite3_file) -> &'a ForkFileState {
    // SAFETY: `open` stored a pointer to a boxed state in `file`. Only `close_database` frees the state, and SQLite
    // closes the WAL before the database file.
    unsafe { &*(*file.cast::<File>()).state }
}

unsafe extern "C" fn open(
    vfs: *mut sqlite3_vfs,
    name: ffi::sqlite3_filename,
    target: *mut sqlite3_file,
    flags: c_int,
    flags_out: *mut c_int,
) -> c_int {
    // SAFETY: SQLite provides `szOsFile` writable bytes at `target`, and `vfs` was created by `register_vfs`. When
    // SQLite opens a WAL, the corresponding database file is already open, so `sqlite3_database_file_object` can be
    // called on `name`.
    unsafe {
        let data: &'static ForkVfsData = &*(*vfs).pAppData.cast::<ForkVfsData>();
        (*target).pMethods = ptr::null();
        if name.is_null() {
            return match (*data.writer).xOpen {
                Some(open) => open(data.writer, name, target, flags, flags_out),
                None => ffi::SQLITE_CANTOPEN,
            };
        }
        let opened =
            if flags & ffi::SQLITE_OPEN_MAIN_DB != 0 && CStr::from_ptr(name).to_bytes() == DATABASE_NAME.as_bytes() {
                File {
                    methods: &raw const DATABASE_METHODS,
                    state: Box::into_raw(Box::new(ForkFileState::new(&data.path))),
                }
            } else if flags & ffi::SQLITE_OPEN_WAL != 0 {
                let database = ffi::sqlite3_database_file_object(name);
                if !ptr::eq((*database).pMethods, &raw const DATABASE_METHODS) {
                    return ffi::SQLITE_CANTOPEN;
                }
                File {
                    methods: &raw const WAL_METHODS,
                    state: (*database.cast::<File>()).state,
                }
            } else {
                return ffi::SQLITE_CANTOPEN;
            };
        target.cast::<File>().write(opened);
        if !flags_out.is_null() {
            *flags_out = flags;
        }
        ffi::SQLITE_OK
    }
}

unsafe extern "C" fn delete(_: *mut sqlite3_vfs, _: *const c_char, _: c_int) -> c_int {
    ffi::SQLITE_OK
}

/// Reports that the WAL exists and no other file does.
unsafe extern "C" fn access(_: *mut sqlite3_vfs, name: *const c_char, _: c_int, out: *mut c_int) -> c_int {
    // SAFETY: `name` ends with NUL, and `out` is writable.
    unsafe { *out = c_int::from(CStr::from_ptr(name).to_bytes().ends_with(b"-wal")) };
    ffi::SQLITE_OK
}

/// Copies `name` to `out` unchanged, because the name is not a real path.
unsafe extern "C" fn full_pathname(_: *mut sqlite3_vfs, name: *const c_char, bytes: c_int, out: *mut c_char) -> c_int {
    // SAFETY: `name` ends with NUL, and `out` has `bytes` writable bytes.
    unsafe {
        let name = CStr::from_ptr(name).to_bytes_with_nul();
        if name.len() > bytes as usize {
            return ffi::SQLITE_CANTOPEN;
        }
        ptr::copy_nonoverlapping(name.as_ptr().cast(), out, name.len());
    }
    ffi::SQLITE_OK
}

unsafe extern "C" fn close_database(file: *mut sqlite3_file) -> c_int {
    // SAFETY: `file` is open, and SQLite does not use it after this call.
    unsafe {
        drop(Box::from_raw((*file.cast::<File>()).state));
        (*file).pMethods = ptr::null();
    }
    ffi::SQLITE_OK
}

unsafe extern "C" fn read_database(
    file: *mut sqlite3_file,
    buffer: *mut c_void,
    length: c_int,
    offset: sqlite3_int64,
) -> c_int {
    // SAFETY: `file` is open, `buffer` has `length` writable bytes.
    unsafe {
        let buffer = slice::from_raw_parts_mut(buffer.cast::<u8>(), length as usize);
        match &*state(file).snapshot.borrow() {
            Some(snapshot) => match snapshot.read(offset as u64, buffer) {
                Ok(filled) => finish_read(buffer, filled),
                // If the read failed because of a disk failure or a corrupt page, `ForkSnapshot::read` has already
                // recorded that failure on this thread.
                Err(_) if disk::describe_checksum_failure().is_some() => ffi::SQLITE_CORRUPT,
                Err(_) => ffi::SQLITE_IOERR_READ,
            },
            // SQLite reads the header while opening the connection, before a snapshot is attached.
            None => finish_read(buffer, 0),
        }
    }
}

/// Zeroes `buffer` after the first `filled` bytes, as SQLite requires for a short read, and returns the result code.
fn finish_read(buffer: &mut [u8], filled: usize) -> c_int {
    buffer[filled..].fill(0);
    if filled == buffer.len() {
        ffi::SQLITE_OK
    } else {
        ffi::SQLITE_IOERR_SHORT_READ
    }
}

unsafe extern "C" fn reject_write(_: *mut sqlite3_file, _: *const c_void, _: c_int, _: sqlite3_int64) -> c_int {
    ffi::SQLITE_READONLY
}

unsafe extern "C" fn reject_truncate(_: *mut sqlite3_file, _: sqlite3_int64) -> c_int {
    ffi::SQLITE_READONLY
}

unsafe extern "C" fn database_size(file: *mut sqlite3_file, out: *mut sqlite3_int64) -> c_int {
    // SAFETY: `file` is open, `out` is writable.
    unsafe {
        let snapshot = state(file).snapshot.borrow();
        *out = snapshot.as_ref().map_or(0, |snapshot| snapshot.bytes()) as sqlite3_int64;
    }
    ffi::SQLITE_OK
}

/// A no-op implementation of `xLock`, `xUnlock`, `xSync` and `xShmUnmap`. A fork's files are private to one connection
/// and do not need to be durable.
unsafe extern "C" fn do_nothing(_: *mut sqlite3_file, _: c_int) -> c_int {
    ffi::SQLITE_OK
}

unsafe extern "C" fn check_reserved_lock(_: *mut sqlite3_file, out: *mut c_int) -> c_int {
    // SAFETY: `out` is writable.
    unsafe { *out = 0 };
    ffi::SQLITE_OK
}

unsafe extern "C" fn file_control(_: *mut sqlite3_file, _: c_int, _: *mut c_void) -> c_int {
    ffi::SQLITE_NOTFOUND
}

unsafe extern "C" fn sector_size(_: *mut sqlite3_file) -> c_int {
    4096
}

unsafe extern "C" fn device_characteristics(_: *mut sqlite3_file) -> c_int {
    ffi::SQLITE_IOCAP_POWERSAFE_OVERWRITE
}

unsafe extern "C" fn map_wal_index(
    file: *mut sqlite3_file,
    region: c_int,
    _: c_int,
    extend: c_int,
    out: *mut *mut c_void,
) -> c_int {
    // SAFETY: `file` is open, and `out` is writable. The regions are boxed, so their addresses are stable.
    unsafe {
        let mut index = state(file).index.borrow_mut();
        let region = region as usize;
        while extend != 0 && index.len() <= region {
            index.push(IndexRegion::allocate());
        }
        *out = index.get(region).map_or(ptr::null_mut(), |region| {
            ptr::from_ref::<IndexRegion>(region).cast_mut().cast()
        });
    }
    ffi::SQLITE_OK
}

unsafe extern "C" fn lock_wal_index(_: *mut sqlite3_file, _: c_int, _: c_int, _: c_int) -> c_int {
    ffi::SQLITE_OK
}

/// Implements `xShmBarrier` as a no-op, because only one thread uses the WAL index at a time.
unsafe extern "C" fn barrier(_: *mut sqlite3_file) {}

unsafe extern "C" fn close_wal(file: *mut sqlite3_file) -> c_int {
    // SAFETY: `file` is open, and SQLite does not use it after this call. The database file owns the shared state.
    unsafe {
        state(file).wal.borrow_mut().clear();
        (*file).pMethods = ptr::null();
    }
    ffi::SQLITE_OK
}

unsafe extern "C" fn read_wal(
    file: *mut sqlite3_file,
    buffer: *mut c_void,
    length: c_int,
    offset: sqlite3_int64,
) -> c_int {
    // SAFETY: `file` is open, `buffer` has `length` writable bytes.
    let (state, buffer) = unsafe {
        (
            state(file),
            slice::from_raw_parts_mut(buffer.cast::<u8>(), length as usize),
        )
    };
    let wal = state.wal.borrow();
    match wal.read(offset as u64, buffer) {
        Ok(filled) => finish_read(buffer, filled),
        Err(error) => wal.record_failure("read", &error, ffi::SQLITE_IOERR_READ),
    }
}

unsafe extern "C" fn write_wal(
    file: *mut sqlite3_file,
    buffer: *const c_void,
    length: c_int,
    offset: sqlite3_int64,
) -> c_int {
    // SAFETY: `file` is open, `buffer` has `length` readable bytes.
    let (state, data) = unsafe { (state(file), slice::from_raw_parts(buffer.cast::<u8>(), length as usize)) };
    let mut wal = state.wal.borrow_mut();
    match wal.write(offset as u64, data) {
        Ok(()) => ffi::SQLITE_OK,
        Err(error) => wal.record_failure("write", &error, ffi::SQLITE_IOERR_WRITE),
    }
}

unsafe extern "C" fn truncate_wal(file: *mut sqlite3_file, size: sqlite3_int64) -> c_int {
    // SAFETY: `file` is open.
    let state = unsafe { state(file) };
    let mut wal = state.wal.borrow_mut();
    wal.bytes = wal.bytes.min(size as u64);
    ffi::SQLITE_OK
}

unsafe extern "C" fn wal_size(file: *mut sqlite3_file, out: *mut sqlite3_int64) -> c_int {
    // SAFETY: `file` is open, `out` is writable.
    unsafe { *out = state(file).wal.borrow().bytes as sqlite3_int64 };
    ffi::SQLITE_OK
}

impl ForkFileState {
    fn new(dir: &'static Path) -> Self {
        Self {
            snapshot: RefCell::default(),
            index: RefCell::default(),
            wal: RefCell::new(PrivateWal {
                dir,
                memory: Vec::new(),
                file: None,
                bytes: 0,
            }),
        }
    }
}

impl PrivateWal {
    /// Discards the WAL's content and frees its memory and temporary file.
    fn clear(&mut self) {
        self.memory = Vec::new();
        self.file = None;
        self.bytes = 0;
    }

    /// Reads at `offset`, and returns the number of bytes read.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let end = self.bytes.min(offset + buffer.len() as u64);
        let length = end.saturating_sub(offset) as usize;
        let in_memory = WAL_MEMORY_BYTES_MAX.saturating_sub(offset).min(length as u64) as usize;
        let (first, rest) = buffer[..length].split_at_mut(in_memory);
        if !first.is_empty() {
            first.copy_from_slice(&self.memory[offset as usize..][..first.len()]);
        }
        if let Some(file) = &self.file
            && !rest.is_empty()
        {
            file.read_exact_at(rest, offset + in_memory as u64 - WAL_MEMORY_BYTES_MAX)?;
        }
        Ok(length)
    }

    /// Writes `data` at `offset`, which must not be past the end of the WAL.
    fn write(&mut self, offset: u64, data: &[u8]) -> io::Result<()> {
        let in_memory = WAL_MEMORY_BYTES_MAX.saturating_sub(offset).min(data.len() as u64) as usize;
        let (first, rest) = data.split_at(in_memory);
        if !first.is_empty() {
            let range = offset as usize..offset as usize + first.len();
            if self.memory.len() < range.end {
                self.memory.resize(range.end, 0);
            }
            self.memory[range].copy_from_slice(first);
        }
        let end = offset + data.len() as u64;
        if !rest.is_empty() {
            if end > self.bytes && !disk::try_claim_space(self.dir, end - self.bytes) {
                return Err(io::ErrorKind::StorageFull.into());
            }
            let file = match &mut self.file {
                Some(file) => file,
                none => none.insert(disk::create_unlinked_file(self.dir)?),
            };
            file.write_all_at(rest, offset + in_memory as u64 - WAL_MEMORY_BYTES_MAX)?;
        }
        self.bytes = self.bytes.max(end);
        Ok(())
    }

    /// Records, as this thread's local failure, that `operation` failed on the temporary file that holds the overflow
    /// of the WAL. Returns the SQLite result code `code` unchanged.
    fn record_failure(&self, operation: &'static str, error: &io::Error, code: c_int) -> c_int {
        disk::record_failure(LocalFailure {
            operation,
            path: Some(self.dir.to_owned()),
            message: error.to_string(),
            cause: FailureCause::from_io_error(error),
        });
        code
    }
}
