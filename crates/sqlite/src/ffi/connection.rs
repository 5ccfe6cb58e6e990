//! Makes the calls on a connection that rusqlite lacks.
//!
//! | part | used by |
//! | --- | --- |
//! | passive checkpoints | the writer and the checkpointer |
//! | hooks and counters | the writer |
//! | SQLite's allocator | the whole process |
//! | collations that stand in for unknown ones | checks and transfers |
//! | extensions in C | all connections |
//! | the database file, the WAL and its index | readers, the writer, transfers |
#![allow(unsafe_code)]

use std::cmp::Ordering;
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::mem::{self, MaybeUninit};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::{ptr, slice};

use command::changes::{ChangeKind, ChangeRef};
use command::rows::CellRef;
use rusqlite::{Connection, DEFAULT_NAME, LoadExtensionGuard, ffi};

use crate::disk::{self, Failure};
use crate::error::{self, Error};
use crate::ffi::file::{self, INDEX_REGION_BYTES, WalState};
use crate::limits;
use crate::write::changes::{self, RowChanges};
use crate::write::engine::Context;

/// Progress of a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backfill {
    /// Frames in the WAL.
    pub log_frames: u32,
    /// Frames of them that the database file has.
    pub backfilled: u32,
}

impl Backfill {
    /// Returns whether a reader still needs some of the frames, so that they could not be copied.
    pub fn is_held(&self) -> bool {
        self.backfilled < self.log_frames
    }
}

/// Copies frames of the WAL to the database as far as no reader is in the way, and flushes both. Never waits for a
/// lock.
///
/// # Errors
///
/// SQLite's result code, except BUSY: another checkpoint runs then.
pub(crate) fn checkpoint_passive(connection: &Connection) -> Result<Option<Backfill>, i32> {
    let (mut log, mut done) = (-1, -1);
    // SAFETY: the handle is alive and both out pointers are valid.
    let code = unsafe {
        ffi::sqlite3_wal_checkpoint_v2(
            connection.handle(),
            c"main".as_ptr(),
            ffi::SQLITE_CHECKPOINT_PASSIVE,
            &raw mut log,
            &raw mut done,
        )
    };
    match (code, u32::try_from(log), u32::try_from(done)) {
        (ffi::SQLITE_OK, Ok(log_frames), Ok(backfilled)) => Ok(Some(Backfill { log_frames, backfilled })),
        (ffi::SQLITE_OK | ffi::SQLITE_BUSY, _, _) => Ok(None),
        (code, _, _) => Err(code),
    }
}

/// Installs the hooks by which `connection` reports to `context`: the length of the WAL after a commit, rows at the
/// last rowid, and the rows of a table that is dropped.
///
/// The functions of the connection ([`install_functions`](crate::ffi::functions::install_functions)) own a reference to
/// `context` until the connection is closed.
pub(crate) fn install_hooks(connection: &Connection, context: &Arc<Context>) {
    let data = Arc::as_ptr(context).cast_mut().cast::<c_void>();
    // SAFETY: the handle is alive; the context outlives the connection, whose functions share it.
    unsafe {
        ffi::sqlite3_wal_hook(connection.handle(), Some(after_commit), data);
        ffi::sqlite3_update_hook(connection.handle(), Some(on_row), data);
    }
}

unsafe extern "C" fn after_commit(data: *mut c_void, _: *mut ffi::sqlite3, _: *const c_char, frames: c_int) -> c_int {
    // SAFETY: `data` is the context that `install_hooks` was given.
    let context = unsafe { &*data.cast::<Context>() };
    context.wal_frames.store(u32::try_from(frames).unwrap_or(0), Relaxed);
    ffi::SQLITE_OK
}

unsafe extern "C" fn on_row(data: *mut c_void, operation: c_int, _: *const c_char, table: *const c_char, rowid: i64) {
    // SAFETY: `data` is the context that `install_hooks` was given.
    let context = unsafe { &*data.cast::<Context>() };
    if rowid == i64::MAX && operation != ffi::SQLITE_DELETE {
        context.last_rowid_used.store(true, Relaxed);
    }
    if context.dropped.is_watched() {
        // SAFETY: SQLite shows the table's name, which ends with NUL.
        context.dropped.count_row(unsafe { CStr::from_ptr(table) }.to_bytes());
    }
}

/// Begins or ends to count in `context` the bytes of text and BLOBs that rows gain and lose.
///
/// Counted only while a statement runs: with a preupdate hook SQLite prepares statements differently.
pub(crate) fn count_bytes(connection: &Connection, context: &Context, is_on: bool) {
    context.counts_bytes.store(is_on, Relaxed);
    install_preupdate_hook(connection, context);
}

/// Installs the preupdate hook if `context` counts bytes or captures changes, and removes it otherwise.
pub(crate) fn install_preupdate_hook(connection: &Connection, context: &Context) {
    let is_needed = context.counts_bytes.load(Relaxed) || context.row_changes.is_on();
    let hook = is_needed.then_some(on_change as Preupdate);
    let data = ptr::from_ref(context).cast_mut().cast::<c_void>();
    // SAFETY: the handle is alive, and the context outlives the connection, whose functions share it.
    unsafe { ffi::sqlite3_preupdate_hook(connection.handle(), hook, data) };
}

/// Signature of a preupdate hook.
type Preupdate = unsafe extern "C" fn(*mut c_void, *mut ffi::sqlite3, c_int, *const c_char, *const c_char, i64, i64);

/// Signature of the functions that return a value of the changed row, before or after the change.
type Values = unsafe extern "C" fn(*mut ffi::sqlite3, c_int, *mut *mut ffi::sqlite3_value) -> c_int;

unsafe extern "C" fn on_change(
    data: *mut c_void,
    db: *mut ffi::sqlite3,
    operation: c_int,
    database: *const c_char,
    table: *const c_char,
    old_row_id: i64,
    new_row_id: i64,
) {
    // SAFETY: `data` is the context that `install_preupdate_hook` was given; these calls are for within the hook, and
    // both names end with NUL.
    unsafe {
        let context = &*data.cast::<Context>();
        // SQLite copies rows for this hook, which not every replica sets: the copies must not count as memory.
        limits::without_counting(|| {
            if context.counts_bytes.load(Relaxed) {
                let added = match operation {
                    ffi::SQLITE_INSERT => row_bytes(db, ffi::sqlite3_preupdate_new),
                    ffi::SQLITE_DELETE => -row_bytes(db, ffi::sqlite3_preupdate_old),
                    _ => row_bytes(db, ffi::sqlite3_preupdate_new) - row_bytes(db, ffi::sqlite3_preupdate_old),
                };
                if context.budget.store(added) {
                    ffi::sqlite3_interrupt(db);
                }
            }
            // DROP TABLE deletes the rows that others refer to; a table's end is a change of the schema alone. A BLOB
            // that is written in place, as sqlite-vec does in its own tables, is reported as a DELETE.
            let is_captured = context.row_changes.is_on()
                && !context.dropped.is_watched()
                && CStr::from_ptr(database) == c"main"
                && ffi::sqlite3_preupdate_blobwrite(db) < 0;
            let table = CStr::from_ptr(table).to_bytes();
            if is_captured && changes::is_captured(table) {
                capture_row(db, &context.row_changes, operation, table, (old_row_id, new_row_id));
            }
        });
    }
}

/// Adds the change of the row that changes to `row_changes`.
///
/// # Safety
///
/// Called within a preupdate hook of `db`, with its operation and rowids.
unsafe fn capture_row(
    db: *mut ffi::sqlite3,
    row_changes: &RowChanges,
    operation: c_int,
    table: &[u8],
    (old_row_id, new_row_id): (i64, i64),
) {
    let mut change = ChangeRef {
        kind: match operation {
            ffi::SQLITE_INSERT => ChangeKind::Insert,
            ffi::SQLITE_DELETE => ChangeKind::Delete,
            _ => ChangeKind::Update,
        },
        ..ChangeRef::default()
    };
    let (before, after);
    // SAFETY: promised by the caller. The cells are gone when this function returns.
    unsafe {
        if change.kind != ChangeKind::Insert {
            before = row_cells(db, ffi::sqlite3_preupdate_old);
            (change.old_row_id, change.before) = (old_row_id, &before);
        }
        if change.kind != ChangeKind::Delete {
            after = row_cells(db, ffi::sqlite3_preupdate_new);
            (change.new_row_id, change.after) = (new_row_id, &after);
        }
    }
    row_changes.add_row(table, change);
}

/// Returns the stored values of the row that changes.
///
/// # Safety
///
/// Called within a preupdate hook of `db`, with one of its functions that has such a row. The cells must not outlive the hook.
unsafe fn row_cells<'hook>(db: *mut ffi::sqlite3, values: Values) -> Vec<CellRef<'hook>> {
    // SAFETY: promised by the caller. SQLite has a value of its own for each column, until the hook returns
    // (sqlite.org/c3ref/preupdate_blobwrite.html).
    unsafe {
        let count = ffi::sqlite3_preupdate_count(db);
        let mut cells = Vec::with_capacity(usize::try_from(count).unwrap_or(0));
        for column in 0..count {
            let mut value = ptr::null_mut();
            match values(db, column, &raw mut value) {
                // A generated column that is not stored.
                ffi::SQLITE_RANGE => {}
                ffi::SQLITE_OK if !value.is_null() => cells.push(borrowed(value)),
                _ => cells.push(CellRef::Null),
            }
        }
        cells
    }
}

/// Borrows a value.
///
/// # Safety
///
/// `value` is a value that SQLite shows, and that is neither converted nor freed while the cell lives.
unsafe fn borrowed<'v>(value: *mut ffi::sqlite3_value) -> CellRef<'v> {
    // SAFETY: promised by the caller. Lengths are asked after the pointers, as SQLite demands.
    unsafe {
        let bytes = |start: *const u8| match usize::try_from(ffi::sqlite3_value_bytes(value)) {
            Ok(length) if length > 0 && !start.is_null() => slice::from_raw_parts(start, length),
            _ => &[],
        };
        match ffi::sqlite3_value_type(value) {
            ffi::SQLITE_INTEGER => CellRef::Integer(ffi::sqlite3_value_int64(value)),
            ffi::SQLITE_FLOAT => CellRef::Real(ffi::sqlite3_value_double(value)),
            ffi::SQLITE_TEXT => CellRef::Text(bytes(ffi::sqlite3_value_text(value))),
            ffi::SQLITE_BLOB => CellRef::Blob(bytes(ffi::sqlite3_value_blob(value).cast::<u8>())),
            _ => CellRef::Null,
        }
    }
}

/// Returns the bytes of the texts and BLOBs of the row that changes.
///
/// # Safety
///
/// Called within a preupdate hook of `db`, with one of its functions that has such a row.
unsafe fn row_bytes(db: *mut ffi::sqlite3, values: Values) -> i64 {
    let mut bytes = 0;
    // SAFETY: promised by the caller; a value is only asked for its type and length.
    unsafe {
        for column in 0..ffi::sqlite3_preupdate_count(db) {
            let mut value = ptr::null_mut();
            let is_there = values(db, column, &raw mut value) == ffi::SQLITE_OK && !value.is_null();
            if is_there && matches!(ffi::sqlite3_value_type(value), ffi::SQLITE_TEXT | ffi::SQLITE_BLOB) {
                bytes += i64::from(ffi::sqlite3_value_bytes(value));
            }
        }
    }
    bytes
}

/// Sets the result of `last_insert_rowid()`.
pub(crate) fn set_last_insert_rowid(connection: &Connection, rowid: i64) {
    // SAFETY: the handle is alive.
    unsafe { ffi::sqlite3_set_last_insert_rowid(connection.handle(), rowid) }
}

/// Checks whether foreign keys are violated in a way that would fail the commit.
pub(crate) fn has_deferred_violations(connection: &Connection) -> bool {
    let (mut current, mut highest) = (0, 0);
    // SAFETY: the handle is alive and both out pointers are valid.
    unsafe {
        let op = ffi::SQLITE_DBSTATUS_DEFERRED_FKS;
        ffi::sqlite3_db_status(connection.handle(), op, &raw mut current, &raw mut highest, 0);
    }
    current != 0
}

/// Returns the bytes that `connection` holds for its copy of the schema, with the planner's statistics. Visits all of it.
pub(crate) fn schema_bytes(connection: &Connection) -> usize {
    used_bytes(connection, ffi::SQLITE_DBSTATUS_SCHEMA_USED)
}

/// Returns [`schema_bytes`] and the bytes of all prepared statements.
pub(crate) fn retained_bytes(connection: &Connection) -> usize {
    schema_bytes(connection) + used_bytes(connection, ffi::SQLITE_DBSTATUS_STMT_USED)
}

fn used_bytes(connection: &Connection, purpose: c_int) -> usize {
    let (mut current, mut highest) = (0, 0);
    // SAFETY: the handle is alive and both out pointers are valid.
    unsafe { ffi::sqlite3_db_status(connection.handle(), purpose, &raw mut current, &raw mut highest, 0) };
    usize::try_from(current).unwrap_or(usize::MAX / 4)
}

/// Bytes of free memory that the C library may keep for each of its arenas, and that a request may leave there.
///
/// By default glibc keeps up to 64 MiB in each arena, and has one for each thread, up to eight for each processor. A node that had
/// run long statements on several threads held 400 MB while it was idle.
pub(crate) const KEPT_FREE_BYTES: c_int = 4 << 20;

/// Returns the C library's free pages to the kernel. Takes up to some milliseconds.
///
/// Source: `malloc_trim(3)`.
pub(crate) fn release_free_memory() {
    // SAFETY: it takes no pointer, and locks each arena.
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    unsafe {
        libc::malloc_trim(0);
    }
}

/// SQLite's own allocator.
static ORIGINAL: OnceLock<Methods> = OnceLock::new();

type Allocate = unsafe extern "C" fn(c_int) -> *mut c_void;
type Reallocate = unsafe extern "C" fn(*mut c_void, c_int) -> *mut c_void;
type Free = unsafe extern "C" fn(*mut c_void);
type Size = unsafe extern "C" fn(*mut c_void) -> c_int;

struct Methods {
    allocate: Allocate,
    reallocate: Reallocate,
    free: Free,
    size: Size,
}

/// Wraps SQLite's allocator: bounds the memory of a statement ([`crate::limits`]), and notes a failed allocation, which
/// is the node's failure, not the statement's (D4).
///
/// SQLite also returns `SQLITE_NOMEM` where no allocation failed: for a request beyond 2 GiB, and for some malformed
/// virtual tables. That is a result, the same on every replica. The note tells the two apart.
///
/// Has no effect once SQLite is running, so this is called before the first connection.
pub(super) fn install_allocator() {
    // SAFETY: it takes no pointer. `malloc_trim` leaves the end of an arena alone: these thresholds bound that.
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    unsafe {
        libc::mallopt(libc::M_TRIM_THRESHOLD, KEPT_FREE_BYTES);
        libc::mallopt(libc::M_MMAP_THRESHOLD, KEPT_FREE_BYTES);
    }
    // SAFETY: both controls take a pointer to the methods, which SQLite copies; it refuses them once it is running.
    unsafe {
        let mut methods = MaybeUninit::<ffi::sqlite3_mem_methods>::zeroed().assume_init();
        let code = ffi::sqlite3_config(ffi::SQLITE_CONFIG_GETMALLOC, &raw mut methods);
        let (Some(allocate), Some(reallocate)) = (methods.xMalloc, methods.xRealloc) else {
            return;
        };
        let (Some(free), Some(size)) = (methods.xFree, methods.xSize) else {
            return;
        };
        let original = Methods {
            allocate,
            reallocate,
            free,
            size,
        };
        if code != ffi::SQLITE_OK || ORIGINAL.set(original).is_err() {
            return;
        }
        methods.xMalloc = Some(watched_allocate);
        methods.xRealloc = Some(watched_reallocate);
        methods.xFree = Some(watched_free);
        ffi::sqlite3_config(ffi::SQLITE_CONFIG_MALLOC, &raw const methods);
    }
}

/// Allocates memory. Like the two functions below, called only after [`install_allocator`] has set [`ORIGINAL`].
unsafe extern "C" fn watched_allocate(bytes: c_int) -> *mut c_void {
    let Some(original) = ORIGINAL.get() else {
        return ptr::null_mut();
    };
    let length = bytes as usize;
    if !limits::take_memory(length) {
        return ptr::null_mut();
    }
    // SAFETY: called as SQLite would call it.
    let memory = unsafe { (original.allocate)(bytes) };
    record_allocation(memory, length);
    memory
}

/// Resizes memory. The old memory counts until the new one is there, since SQLite may hold both.
unsafe extern "C" fn watched_reallocate(old: *mut c_void, bytes: c_int) -> *mut c_void {
    let Some(original) = ORIGINAL.get() else {
        return ptr::null_mut();
    };
    let length = bytes as usize;
    if !limits::take_memory(length) {
        return ptr::null_mut();
    }
    // SAFETY: called as SQLite would call it; the size is asked before `old` is given away.
    let (old_length, memory) = unsafe { ((original.size)(old) as usize, (original.reallocate)(old, bytes)) };
    if !memory.is_null() {
        limits::memory_given_back(old as usize, old_length);
    }
    record_allocation(memory, length);
    memory
}

unsafe extern "C" fn watched_free(memory: *mut c_void) {
    let Some(original) = ORIGINAL.get() else { return };
    // SAFETY: called as SQLite would call it, never with null.
    unsafe {
        limits::memory_given_back(memory as usize, (original.size)(memory) as usize);
        (original.free)(memory);
    }
}

/// Accounts for an allocation of `bytes`; `memory` is null when it failed.
fn record_allocation(memory: *mut c_void, bytes: usize) {
    if !memory.is_null() {
        return limits::memory_taken(memory as usize, bytes);
    }
    limits::memory_given_back(0, bytes);
    if bytes > 0 {
        disk::note(Failure {
            operation: "allocate",
            path: None,
            message: format!("out of memory ({bytes} bytes)"),
            is_shortage: true,
        });
    }
}

/// Prefix of the name of a second collation, registered beside each that stands in: `pragma_collation_list` lists both.
const MARK: &str = "quorlite_stand_in ";

/// Lets `connection` read databases whose collations only the program that made them has: from now on unknown
/// collations compare bytes.
///
/// Use it only to read rows in the order in which they are stored. A search by such an index would not find them, and
/// an index written by it would be out of order.
pub(crate) fn stand_in(connection: &Connection) {
    // SAFETY: the handle is alive, and `needed` uses nothing but what SQLite gives it.
    unsafe { ffi::sqlite3_collation_needed(connection.handle(), ptr::null_mut(), Some(needed)) };
}

/// Returns the unknown collations that statements of `connection` have met since [`stand_in`].
pub(crate) fn stand_ins(connection: &Connection) -> rusqlite::Result<Vec<String>> {
    let sql = "SELECT substr(name, length(?1)+1) FROM pragma_collation_list WHERE substr(name, 1, length(?1))=?1";
    let mut statement = connection.prepare(sql)?;
    statement.query_map([MARK], |row| row.get(0))?.collect()
}

unsafe extern "C" fn needed(_: *mut c_void, db: *mut ffi::sqlite3, _: c_int, name: *const c_char) {
    // SAFETY: SQLite lends the name, which ends with NUL.
    let name = unsafe { CStr::from_ptr(name) };
    // Neither part has a NUL inside. Without this second collation, the index would be taken for one that can be
    // searched.
    let mark = CString::new([MARK.as_bytes(), name.to_bytes()].concat()).unwrap_or_default();
    for name in [name, &mark] {
        // SAFETY: SQLite lends the connection. A failure leaves the collation unknown, and fails the statement.
        unsafe {
            let nothing = ptr::null_mut();
            ffi::sqlite3_create_collation_v2(db, name.as_ptr(), ffi::SQLITE_UTF8, nothing, Some(compare), None);
        }
    }
}

unsafe extern "C" fn compare(_: *mut c_void, a: c_int, at: *const c_void, b: c_int, bt: *const c_void) -> c_int {
    let bytes = |length: c_int, text: *const c_void| match usize::try_from(length) {
        Ok(length) if length > 0 => {
            // SAFETY: SQLite shows two texts of these lengths.
            unsafe { slice::from_raw_parts(text.cast::<u8>(), length) }
        }
        _ => &[],
    };
    match bytes(a, at).cmp(bytes(b, bt)) {
        Ordering::Less => -1,
        Ordering::Equal => 0,
        Ordering::Greater => 1,
    }
}

/// Signature of an extension's entry point.
type Init = unsafe extern "C" fn(*mut ffi::sqlite3, *mut *mut c_char, *const c_void) -> c_int;

/// Loads the shared library at `path` into `connection`; SQL's own `load_extension()` stays off.
///
/// # Errors
///
/// [`Error::Foreign`] with what the loader or the library's entry point says.
pub(crate) fn load(connection: &Connection, path: &Path) -> Result<(), Error> {
    // SAFETY: the operator names the library and answers for its code; no SQL of a user runs while loading is on.
    let loaded =
        unsafe { LoadExtensionGuard::new(connection).and_then(|_guard| connection.load_extension(path, DEFAULT_NAME)) };
    loaded.map_err(|error| Error::Foreign {
        path: path.to_owned(),
        reason: format!("load extension: {}", error::text(&error)),
    })
}

/// Registers the functions and tables of sqlite-vec, which is compiled in, except for those that read files.
///
/// # Errors
///
/// [`Error::Sqlite`] when SQLite refuses one.
pub(crate) fn install_vec(connection: &Connection) -> Result<(), Error> {
    let init: unsafe extern "C" fn() = sqlite_vec::sqlite3_vec_init;
    let mut message = ptr::null_mut();
    // SAFETY: the crate declares its entry point without arguments; in C it is an `Init`, which ignores the last one
    // when it is compiled in. The message is SQLite's to free.
    let (code, message) = unsafe {
        let init = mem::transmute::<unsafe extern "C" fn(), Init>(init);
        let code = init(connection.handle(), &raw mut message, ptr::null());
        let text = (!message.is_null()).then(|| CStr::from_ptr(message).to_string_lossy().into_owned());
        ffi::sqlite3_free(message.cast());
        (code, text)
    };
    match code {
        ffi::SQLITE_OK => Ok(()),
        code => Err(Error::sqlite("register sqlite-vec")(rusqlite::Error::SqliteFailure(
            ffi::Error::new(code),
            message,
        ))),
    }
}

/// Fills `bytes` from SQLite's own generator.
pub(crate) fn fill_random(bytes: &mut [u8]) {
    let length = c_int::try_from(bytes.len()).unwrap_or(c_int::MAX);
    // SAFETY: as many bytes are writable.
    unsafe { ffi::sqlite3_randomness(length, bytes.as_mut_ptr().cast()) }
}

/// Largest read from the database file: like SQLite's own, a page of the largest size.
const READ_BYTES_MAX: usize = 64 * 1024;

/// Number of frames that a region of the WAL's index describes, with one word each.
const REGION_FRAMES: u64 = 4096;
/// Words before those of the frames in the first region.
const HEADER_WORDS: u64 = 34;

/// Returns a file that SQLite has open for `connection`: `operation` asks for the database or for the WAL.
///
/// Opening the file a second time, and closing that, would drop SQLite's locks. Failures of this file are recorded by
/// our VFS, like those of SQLite's own calls.
fn open_file(connection: &Connection, operation: c_int) -> Option<*mut ffi::sqlite3_file> {
    let mut file: *mut ffi::sqlite3_file = ptr::null_mut();
    // SAFETY: the handle is alive, and the out pointer is valid for the call.
    let code = unsafe {
        let data = (&raw mut file).cast();
        ffi::sqlite3_file_control(connection.handle(), c"main".as_ptr(), operation, data)
    };
    // SAFETY: SQLite's file, if it gave one, is memory of the connection's own.
    let is_open = code == ffi::SQLITE_OK && !file.is_null() && unsafe { !(*file).pMethods.is_null() };
    is_open.then_some(file)
}

pub(super) fn database_file(connection: &Connection) -> Option<*mut ffi::sqlite3_file> {
    open_file(connection, ffi::SQLITE_FCNTL_FILE_POINTER)
}

/// Returns the current state of the WAL, without a lock; see [`crate::ffi::file::wal_state`].
pub(crate) fn wal_state(connection: &Connection) -> Option<WalState> {
    // SAFETY: no other thread uses the connection, which is not `Sync`, and the file is open as long as it.
    unsafe { file::wal_state(database_file(connection)?) }
}

/// Fills `buffer` from the database file, without regard to the WAL. Returns false when not all of it could be read.
pub(crate) fn read_database(connection: &Connection, offset: u64, buffer: &mut [u8]) -> bool {
    let Some(file) = database_file(connection) else {
        return false;
    };
    let mut offset = offset as i64;
    for piece in buffer.chunks_mut(READ_BYTES_MAX) {
        // SAFETY: the file is open as long as the connection, which no other thread uses; `piece` is writable.
        let code = unsafe {
            let Some(read) = (*(*file).pMethods).xRead else {
                return false;
            };
            read(file, piece.as_mut_ptr().cast(), piece.len() as c_int, offset)
        };
        if code != ffi::SQLITE_OK {
            return false;
        }
        offset += piece.len() as i64;
    }
    true
}

/// Cuts the file of the WAL to `bytes`, if it is longer. Only the writer may call this, outside of a transaction.
/// Returns false when it failed; the VFS has recorded the reason.
pub(crate) fn cut_wal(connection: &Connection, bytes: u64) -> bool {
    let Some(file) = open_file(connection, ffi::SQLITE_FCNTL_JOURNAL_POINTER) else {
        return true;
    };
    // SAFETY: the file is open as long as the connection, which no other thread uses; the out pointer is valid for the
    // call.
    unsafe {
        let (Some(measure), Some(truncate)) = ((*(*file).pMethods).xFileSize, (*(*file).pMethods).xTruncate) else {
            return true;
        };
        let mut size = 0;
        if measure(file, &raw mut size) != ffi::SQLITE_OK {
            return false;
        }
        u64::try_from(size).unwrap_or(0) <= bytes || truncate(file, bytes as i64) == ffi::SQLITE_OK
    }
}

/// Returns the numbers of the pages that `frames` of the WAL hold, in the order of the frames, which count from 0.
///
/// `None` when there is no index, or it does not go that far. For a frame that a writer may be writing, the number is
/// arbitrary.
///
/// ```text
///  WAL's index, region 0:   136 bytes │ pages of frames 1 to 4062      │ hash table      32 KiB each
///               region n:             │ pages of the next 4096 frames  │ hash table
/// ```
///
/// Source: <https://sqlite.org/walformat.html#the_wal_index_file_format>
pub(crate) fn pages_in_wal(connection: &Connection, frames: Range<u32>) -> Option<Vec<u32>> {
    // Without an index that SQLite has mapped for itself, asking for one would make one.
    wal_state(connection)?;
    let file = database_file(connection)?;
    let mut pages = Vec::with_capacity(frames.len());
    let mut words = u64::from(frames.start) + HEADER_WORDS..u64::from(frames.end) + HEADER_WORDS;
    while !words.is_empty() {
        let (region, first) = (words.start / REGION_FRAMES, words.start % REGION_FRAMES);
        let count = (words.end - words.start).min(REGION_FRAMES - first);
        let mut index = ptr::null_mut();
        // SAFETY: the file is open, and the out pointer valid for the call. A region stays mapped until the connection
        // lets go of its WAL, which it does not while we hold it; it is longer than what is read of it. Others may
        // write to it at the same time, hence volatile.
        unsafe {
            let map = (*(*file).pMethods).xShmMap?;
            let code = map(file, region as c_int, INDEX_REGION_BYTES, 0, &raw mut index);
            if code != ffi::SQLITE_OK || index.is_null() {
                return None;
            }
            let index = index.cast::<u32>().add(first as usize);
            pages.extend((0..count as usize).map(|place| index.add(place).read_volatile()));
        }
        words.start += count;
    }
    Some(pages)
}
