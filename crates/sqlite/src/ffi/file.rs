//! Implements the files of our VFS: calls SQLite's unix files, records every failure, and asks the simulator first.
//!
//! ```text
//!  File │ methods │ state │        then, in the same allocation: the unix VFS's own file
//! ```
//!
//! Invariants:
//! * A failed read, write, truncate, flush, size or shared-memory call is recorded for its thread (D4).
//! * After a failed flush of a file no flush of it succeeds (D5).
//! * The first flush of a file makes its name durable as well, and fails when that fails. SQLite's own flush of the
//!   folder of a new WAL or journal drops its result, so it is compiled out (`SQLITE_DISABLE_DIRSYNC`). `vfs` flushes
//!   the folder after deletions.
//! * A checkpoint copies frames to the writer's database only below a high-water mark that is durable (D7).
//! * The WAL's index is read only while SQLite has it mapped for this file: `shm_map` and `shm_unmap` record that.
#![allow(unsafe_code)]

use std::cell::Cell;
use std::ffi::{c_int, c_void};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{io, ptr, slice};

use rusqlite::ffi::{self, sqlite3_file, sqlite3_int64, sqlite3_io_methods};

use crate::disk::{self, Action, Failure, FileFaults};
use crate::ffi::vfs::{DatabaseFolder, TemporaryName};
use crate::wal::{self, WalHighWater};
use crate::write::budget;

/// Bytes of [`File`], before the unix VFS's own file.
pub(super) const HEADER_BYTES: c_int = size_of::<File>() as c_int;

/// Bytes of a region of the WAL's index. The first region begins with a header, which is there twice, and with what
/// checkpoints note.
///
/// Source: <https://sqlite.org/walformat.html#the_wal_index_file_format>
pub(super) const INDEX_REGION_BYTES: c_int = 32 * 1024;
/// Words of one copy of the header.
const INDEX_HEADER_WORDS: usize = 12;
/// Word of the header with the number of committed frames.
const INDEX_FRAMES_AT: usize = 4;
/// Word of the region with the number of frames that checkpoints have copied.
const INDEX_BACKFILLED_AT: usize = 2 * INDEX_HEADER_WORDS;
/// Byte of the region at which the salts of the WAL begin.
const INDEX_SALTS_AT: usize = 32;
/// Byte of the region with the number of frames that the running checkpoint copies at most.
const INDEX_ATTEMPTED_AT: usize = 128;

/// Bytes that are written to a temporary file before it is first flushed, and between two flushes after that.
const TEMPORARY_UNFLUSHED_BYTES: u64 = 64 << 20;
const TEMPORARY_PIECE_BYTES: u64 = 8 << 20;

/// A state of a WAL, for comparison with another: the header of its index, which changes with every commit and whenever
/// the WAL starts over, and the number of frames that checkpoints have copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WalState {
    header: [u32; INDEX_HEADER_WORDS],
    backfilled: u32,
}

impl WalState {
    /// Returns the number of committed frames.
    pub(crate) fn frames(&self) -> u32 {
        self.header[INDEX_FRAMES_AT]
    }

    /// Returns the number of frames that checkpoints have copied.
    pub(crate) fn backfilled(&self) -> u32 {
        self.backfilled
    }
}

/// The header of a file's memory, in which SQLite finds the file's methods.
#[repr(C)]
struct File {
    methods: *const sqlite3_io_methods,
    state: *mut State,
}

/// The name under which a file was opened, and the kind of connection that opened it.
pub(super) struct FileOpener {
    /// `None` for a temporary file.
    pub(super) path: Option<PathBuf>,
    /// The name that a temporary file was given.
    pub(super) temporary: Option<TemporaryName>,
    /// The folder of the file.
    pub(super) folder: &'static DatabaseFolder,
    /// Set for the database of the writer and of its checkpointer.
    pub(super) keeps_high_water: bool,
    pub(super) watcher: Option<Arc<dyn FileFaults>>,
}

/// State of an open file.
struct State {
    path: Option<PathBuf>,
    /// Kept because SQLite's own file points at the name.
    _temporary: Option<TemporaryName>,
    folder: &'static DatabaseFolder,
    /// Number of bytes that the file is known to have. Writing below it takes no free space.
    size: Cell<u64>,
    /// Bytes that may still be written to a temporary file before it is flushed.
    flush_after: Cell<u64>,
    keeps_high_water: bool,
    is_wal: bool,
    /// Set when nothing may be copied to the file, because its high-water mark could not be written.
    is_barred: Cell<bool>,
    /// Set once the folder was flushed after the file was opened.
    is_named: Cell<bool>,
    /// The first region of the WAL's index, as long as it is mapped; null otherwise.
    index: Cell<*const u32>,
    watcher: Option<Arc<dyn FileFaults>>,
}

static METHODS: sqlite3_io_methods = sqlite3_io_methods {
    iVersion: 3,
    xClose: Some(close),
    xRead: Some(read),
    xWrite: Some(write),
    xTruncate: Some(truncate),
    xSync: Some(sync),
    xFileSize: Some(file_size),
    xLock: Some(lock),
    xUnlock: Some(unlock),
    xCheckReservedLock: Some(check_reserved_lock),
    xFileControl: Some(file_control),
    xSectorSize: Some(sector_size),
    xDeviceCharacteristics: Some(device_characteristics),
    xShmMap: Some(shm_map),
    xShmLock: Some(shm_lock),
    xShmBarrier: Some(shm_barrier),
    xShmUnmap: Some(shm_unmap),
    xFetch: Some(fetch),
    xUnfetch: Some(unfetch),
};

/// Returns the unix VFS's file inside of ours.
///
/// # Safety
///
/// `file` is memory that SQLite allocated for a file of our VFS.
pub(super) unsafe fn inner(file: *mut sqlite3_file) -> *mut sqlite3_file {
    // SAFETY: promised by the caller; the allocation is `HEADER_BYTES` larger than the unix file.
    unsafe { file.byte_add(HEADER_BYTES as usize) }
}

/// Puts our methods over a file that the unix VFS has just opened.
///
/// # Safety
///
/// As for [`inner`], and the inner file is open.
pub(super) unsafe fn adopt(file: *mut sqlite3_file, opened: FileOpener) {
    let FileOpener {
        path,
        temporary,
        folder,
        keeps_high_water,
        watcher,
    } = opened;
    let is_wal = path
        .as_ref()
        .is_some_and(|path| path.as_os_str().as_encoded_bytes().ends_with(b"-wal"));
    let state = Box::into_raw(Box::new(State {
        path,
        is_wal,
        _temporary: temporary,
        folder,
        size: Cell::new(0),
        flush_after: Cell::new(TEMPORARY_UNFLUSHED_BYTES),
        keeps_high_water,
        is_barred: Cell::new(false),
        is_named: Cell::new(false),
        index: Cell::new(ptr::null()),
        watcher,
    }));
    // SAFETY: promised by the caller.
    unsafe {
        file.cast::<File>().write(File {
            methods: &raw const METHODS,
            state,
        });
    }
}

/// Returns the state of `file`.
///
/// # Safety
///
/// `file` is an open file of our VFS.
unsafe fn state<'a>(file: *mut sqlite3_file) -> &'a State {
    // SAFETY: `adopt` put a boxed state there, and `close` alone frees it.
    unsafe { &*(*file.cast::<File>()).state }
}

/// Returns the state of a database's WAL, as the last commit or checkpoint has left it in shared memory.
///
/// `None` when there is no WAL, when nothing was read from it yet, and when the file is not one of our VFS.
///
/// # Safety
///
/// `file` is the open database file of a connection that no other thread uses now.
pub(super) unsafe fn wal_state(file: *mut sqlite3_file) -> Option<WalState> {
    // SAFETY: promised by the caller. While `index` is set the region is mapped, and longer than what is read of it.
    // Others write to it at the same time, hence volatile: what is torn equals no state that was ever whole.
    unsafe {
        if !ptr::eq((*file).pMethods, &raw const METHODS) {
            return None;
        }
        let index = state(file).index.get();
        if index.is_null() {
            return None;
        }
        Some(WalState {
            header: index.cast::<[u32; INDEX_HEADER_WORDS]>().read_volatile(),
            backfilled: index.add(INDEX_BACKFILLED_AT).read_volatile(),
        })
    }
}

/// Calls a method of the unix file; evaluates to `$missing` when it has none.
macro_rules! call {
    ($file:expr, $method:ident, $missing:expr $(, $argument:expr)*) => {{
        let inner = inner($file);
        match (*(*inner).pMethods).$method {
            Some(method) => method(inner $(, $argument)*),
            None => $missing,
        }
    }};
}

impl State {
    /// Records `code` as this thread's failure, and returns it.
    fn record(&self, operation: &'static str, code: c_int) -> c_int {
        let error = match code & 0xff {
            ffi::SQLITE_FULL => io::ErrorKind::StorageFull.into(),
            ffi::SQLITE_NOMEM => io::Error::from_raw_os_error(libc::ENOMEM),
            _ => io::Error::last_os_error(),
        };
        // Neither takes free space: if another call has failed before, `errno` may be left over from that.
        let takes_none = matches!(operation, "read" | "sync");
        disk::note(Failure {
            operation,
            path: Some(self.path.as_ref().unwrap_or(&self.folder.path).clone()),
            message: format!("{error} (code {code})"),
            is_shortage: !takes_none && disk::is_shortage(&error),
        });
        code
    }

    /// Takes the free space for the file to end at `end`. Returns false when there is not enough, beyond what is
    /// reserved for other uses of the disk.
    fn has_room(&self, end: u64) -> bool {
        let Some(more) = end.checked_sub(self.size.get()).filter(|more| *more > 0) else {
            return true;
        };
        let has_room = disk::take_free_space(&self.folder.path, more);
        if has_room {
            self.size.set(end);
        }
        has_room
    }

    /// Counts `bytes` that were written, and returns whether this is a temporary file that must be flushed now.
    ///
    /// Nothing of it needs to be durable. But a sort can write gigabytes, and the log's flushes would wait for them: see
    /// [`disk::PacedFlush`].
    fn is_flush_due(&self, bytes: u64) -> bool {
        let left = self.flush_after.get().checked_sub(bytes);
        self.flush_after.set(left.unwrap_or(TEMPORARY_PIECE_BYTES));
        left.is_none() && self.path.is_none()
    }

    /// Makes the file's name durable, once.
    fn sync_name(&self) -> io::Result<()> {
        if let Some(path) = self.path.as_deref().filter(|_| !self.is_named.get()) {
            disk::sync_folder_of(path, self.watcher.as_deref())?;
            self.is_named.set(true);
        }
        Ok(())
    }

    fn ask(&self, question: impl FnOnce(&dyn FileFaults, &Path) -> Action) -> Action {
        match (&self.watcher, &self.path) {
            (Some(watcher), Some(path)) => question(watcher.as_ref(), path),
            (Some(_) | None, _) => Action::Proceed,
        }
    }
}

unsafe extern "C" fn close(file: *mut sqlite3_file) -> c_int {
    // SAFETY: `file` is open and SQLite forgets it with this call.
    unsafe {
        let code = call!(file, xClose, ffi::SQLITE_OK);
        drop(Box::from_raw((*file.cast::<File>()).state));
        (*file).pMethods = ptr::null();
        code
    }
}

unsafe extern "C" fn read(file: *mut sqlite3_file, buffer: *mut c_void, length: c_int, offset: sqlite3_int64) -> c_int {
    // SAFETY: `file` is open, `buffer` has `length` writable bytes.
    unsafe {
        let state = state(file);
        let code = match state.ask(|watcher, path| watcher.on_read(path, offset as u64, length as usize)) {
            Action::Proceed | Action::Pretend => call!(file, xRead, ffi::SQLITE_IOERR_READ, buffer, length, offset),
            Action::Fail | Action::Full => ffi::SQLITE_IOERR_READ,
        };
        match code {
            ffi::SQLITE_OK | ffi::SQLITE_IOERR_SHORT_READ => code,
            code => state.record("read", code),
        }
    }
}

unsafe extern "C" fn write(
    file: *mut sqlite3_file,
    buffer: *const c_void,
    length: c_int,
    offset: sqlite3_int64,
) -> c_int {
    // SAFETY: `file` is open, `buffer` has `length` readable bytes.
    unsafe {
        let state = state(file);
        let data = slice::from_raw_parts(buffer.cast::<u8>(), length as usize);
        if state.is_barred.get() {
            // The reason is recorded already.
            return ffi::SQLITE_IOERR_WRITE;
        }
        if state.size.get() == 0 {
            let mut size = 0;
            if call!(file, xFileSize, ffi::SQLITE_OK, &raw mut size) == ffi::SQLITE_OK {
                state.size.set(size as u64);
            }
        }
        let code = match state.ask(|watcher, path| watcher.on_write(path, offset as u64, data)) {
            Action::Proceed if state.is_wal && !budget::write_to_wal(data.len() as u64) => {
                // Not recorded as a shortage: the statement runs again, with its bytes counted.
                return ffi::SQLITE_FULL;
            }
            Action::Proceed if !state.has_room(offset as u64 + data.len() as u64) => ffi::SQLITE_FULL,
            Action::Proceed => call!(file, xWrite, ffi::SQLITE_IOERR_WRITE, buffer, length, offset),
            Action::Pretend => ffi::SQLITE_OK,
            Action::Fail => ffi::SQLITE_IOERR_WRITE,
            Action::Full => ffi::SQLITE_FULL,
        };
        let code = match code {
            ffi::SQLITE_OK if state.is_flush_due(data.len() as u64) => {
                call!(
                    file,
                    xSync,
                    ffi::SQLITE_IOERR_FSYNC,
                    ffi::SQLITE_SYNC_NORMAL | ffi::SQLITE_SYNC_DATAONLY
                )
            }
            code => code,
        };
        match code {
            ffi::SQLITE_OK => code,
            code => state.record("write", code),
        }
    }
}

unsafe extern "C" fn truncate(file: *mut sqlite3_file, size: sqlite3_int64) -> c_int {
    // SAFETY: `file` is open.
    unsafe {
        let state = state(file);
        if state.is_barred.get() {
            // The reason is recorded already.
            return ffi::SQLITE_IOERR_TRUNCATE;
        }
        state.size.set(size as u64);
        let code = match state.ask(|watcher, path| watcher.on_truncate(path, size as u64)) {
            Action::Proceed => call!(file, xTruncate, ffi::SQLITE_IOERR_TRUNCATE, size),
            Action::Pretend => ffi::SQLITE_OK,
            Action::Fail | Action::Full => ffi::SQLITE_IOERR_TRUNCATE,
        };
        match code {
            ffi::SQLITE_OK => code,
            code => state.record("truncate", code),
        }
    }
}

unsafe extern "C" fn sync(file: *mut sqlite3_file, flags: c_int) -> c_int {
    // SAFETY: `file` is open.
    unsafe {
        let state = state(file);
        if let Some(path) = state.path.as_deref().filter(|path| disk::is_poisoned(path)) {
            disk::note(Failure {
                operation: "sync",
                path: Some(path.to_owned()),
                message: "an earlier flush of this file failed".to_owned(),
                is_shortage: false,
            });
            return ffi::SQLITE_IOERR_FSYNC;
        }
        if let Err(error) = state.sync_name() {
            disk::note(Failure {
                operation: "sync",
                path: state.path.clone(),
                message: error.to_string(),
                is_shortage: false,
            });
            return ffi::SQLITE_IOERR_DIR_FSYNC;
        }
        let code = match state.ask(|watcher, path| watcher.on_sync(path)) {
            Action::Proceed => call!(file, xSync, ffi::SQLITE_IOERR_FSYNC, flags),
            Action::Pretend => ffi::SQLITE_OK,
            Action::Fail | Action::Full => ffi::SQLITE_IOERR_FSYNC,
        };
        if code != ffi::SQLITE_OK {
            if let Some(path) = &state.path {
                disk::poison(path);
            }
            return state.record("sync", code);
        }
        if let (Some(watcher), Some(path)) = (&state.watcher, &state.path) {
            watcher.synced(path);
        }
        code
    }
}

unsafe extern "C" fn file_size(file: *mut sqlite3_file, size: *mut sqlite3_int64) -> c_int {
    // SAFETY: `file` is open, `size` is writable.
    unsafe {
        match call!(file, xFileSize, ffi::SQLITE_IOERR_FSTAT, size) {
            ffi::SQLITE_OK => ffi::SQLITE_OK,
            code => state(file).record("stat", code),
        }
    }
}

unsafe extern "C" fn lock(file: *mut sqlite3_file, level: c_int) -> c_int {
    // SAFETY: `file` is open.
    unsafe { watched(file, "lock", call!(file, xLock, ffi::SQLITE_OK, level)) }
}

unsafe extern "C" fn unlock(file: *mut sqlite3_file, level: c_int) -> c_int {
    // SAFETY: `file` is open.
    unsafe { watched(file, "unlock", call!(file, xUnlock, ffi::SQLITE_OK, level)) }
}

unsafe extern "C" fn check_reserved_lock(file: *mut sqlite3_file, out: *mut c_int) -> c_int {
    // SAFETY: `file` is open, `out` is writable.
    unsafe { watched(file, "lock", call!(file, xCheckReservedLock, ffi::SQLITE_OK, out)) }
}

unsafe extern "C" fn file_control(file: *mut sqlite3_file, operation: c_int, argument: *mut c_void) -> c_int {
    // SAFETY: `file` is open; the argument is passed on as it came.
    unsafe {
        if operation == ffi::SQLITE_FCNTL_CKPT_START {
            before_backfill(file);
        }
        call!(file, xFileControl, ffi::SQLITE_NOTFOUND, operation, argument)
    }
}

/// Makes the new high-water mark durable after a checkpoint has flushed the WAL, and before it copies frames.
///
/// SQLite ignores the result of this call, so a failure bars the file from writes.
///
/// # Safety
///
/// `file` is an open file of our VFS, and a checkpoint of this thread begins on it.
unsafe fn before_backfill(file: *mut sqlite3_file) {
    // SAFETY: promised by the caller.
    unsafe {
        let state = state(file);
        let Some(database) = state.path.as_deref().filter(|_| state.keeps_high_water) else {
            return;
        };
        let raised = match next_high_water(file) {
            Some(high_water) => {
                wal::raise(database, high_water).map_err(|error| (error.may_succeed_later(), error.to_string()))
            }
            None => Err((false, "the WAL's index is not there".to_owned())),
        };
        state.is_barred.set(raised.is_err());
        if let Err((is_shortage, message)) = raised {
            disk::note(Failure {
                operation: "raise the floor of",
                path: state.path.clone(),
                message,
                is_shortage,
            });
        }
    }
}

/// Returns how far the checkpoint that begins on `file` copies at most, as SQLite has written it to the WAL's index.
///
/// # Safety
///
/// As for [`before_backfill`].
unsafe fn next_high_water(file: *mut sqlite3_file) -> Option<WalHighWater> {
    let mut index = ptr::null_mut();
    // SAFETY: `file` is open, and `index` writable. The region is of SQLite's own size, and mapped: a checkpoint has
    // read its header, and holds the locks that keep others from changing what is read here.
    unsafe {
        let code = call!(
            file,
            xShmMap,
            ffi::SQLITE_IOERR_SHMMAP,
            0,
            INDEX_REGION_BYTES,
            0,
            &raw mut index
        );
        if code != ffi::SQLITE_OK || index.is_null() {
            return None;
        }
        Some(WalHighWater {
            salts: index.byte_add(INDEX_SALTS_AT).cast::<[u8; 8]>().read_volatile(),
            frames: index.byte_add(INDEX_ATTEMPTED_AT).cast::<u32>().read_volatile(),
        })
    }
}

unsafe extern "C" fn sector_size(file: *mut sqlite3_file) -> c_int {
    // SAFETY: `file` is open.
    unsafe { call!(file, xSectorSize, 4096) }
}

unsafe extern "C" fn device_characteristics(file: *mut sqlite3_file) -> c_int {
    // SAFETY: `file` is open.
    unsafe { call!(file, xDeviceCharacteristics, 0) }
}

unsafe extern "C" fn shm_map(
    file: *mut sqlite3_file,
    region: c_int,
    bytes: c_int,
    extend: c_int,
    out: *mut *mut c_void,
) -> c_int {
    // SAFETY: `file` is open, `out` is writable.
    unsafe {
        let code = call!(file, xShmMap, ffi::SQLITE_IOERR_SHMMAP, region, bytes, extend, out);
        if region == 0 && code == ffi::SQLITE_OK {
            state(file).index.set((*out).cast::<u32>());
        }
        watched(file, "map shared memory", code)
    }
}

unsafe extern "C" fn shm_lock(file: *mut sqlite3_file, offset: c_int, count: c_int, flags: c_int) -> c_int {
    // SAFETY: `file` is open.
    unsafe {
        let code = call!(file, xShmLock, ffi::SQLITE_IOERR_SHMLOCK, offset, count, flags);
        watched(file, "lock shared memory", code)
    }
}

unsafe extern "C" fn shm_barrier(file: *mut sqlite3_file) {
    // SAFETY: `file` is open.
    unsafe { call!(file, xShmBarrier, ()) }
}

unsafe extern "C" fn shm_unmap(file: *mut sqlite3_file, delete: c_int) -> c_int {
    // SAFETY: `file` is open.
    unsafe {
        state(file).index.set(ptr::null());
        call!(file, xShmUnmap, ffi::SQLITE_OK, delete)
    }
}

unsafe extern "C" fn fetch(
    file: *mut sqlite3_file,
    offset: sqlite3_int64,
    length: c_int,
    out: *mut *mut c_void,
) -> c_int {
    // SAFETY: `file` is open, `out` is writable. Without a mapping SQLite reads instead.
    unsafe {
        *out = ptr::null_mut();
        call!(file, xFetch, ffi::SQLITE_OK, offset, length, out)
    }
}

unsafe extern "C" fn unfetch(file: *mut sqlite3_file, offset: sqlite3_int64, mapping: *mut c_void) -> c_int {
    // SAFETY: `file` is open; `mapping` came from `fetch`.
    unsafe { call!(file, xUnfetch, ffi::SQLITE_OK, offset, mapping) }
}

/// Records `code` if it is an I/O error, and returns it. The call may also have returned BUSY and the like.
///
/// # Safety
///
/// `file` is an open file of our VFS.
unsafe fn watched(file: *mut sqlite3_file, operation: &'static str, code: c_int) -> c_int {
    match code & 0xff {
        ffi::SQLITE_IOERR | ffi::SQLITE_FULL | ffi::SQLITE_NOMEM => {
            // SAFETY: promised by the caller.
            unsafe { state(file) }.record(operation, code)
        }
        _ => code,
    }
}
