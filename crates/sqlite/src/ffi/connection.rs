//! Connection-level SQLite calls that rusqlite does not provide.
//!
//! | Feature | Used by |
//! | --- | --- |
//! | passive checkpoints | the checkpointer |
//! | hooks and counters | the writer |
//! | the tracking allocator and the stack limit | the whole process |
//! | placeholders for unknown collations | checks and transfers |
//! | C extensions | all connections |
//! | direct access to the database file, the WAL and the WAL index | readers, the writer, transfers |
#![allow(unsafe_code)]

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::mem::MaybeUninit;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::{ptr, slice};

use protocol::request::RowidState;
use protocol::version::ClusterVersion;
use rusqlite::{Connection, DEFAULT_NAME, LoadExtensionGuard, ffi};

use crate::error;
use crate::error::Error;
use crate::ffi::head::Head;
use crate::ffi::{file, platform};
use crate::limits::accounting;
use crate::storage::disk;
use crate::storage::disk::{FailureCause, LocalFailure};
use crate::storage::wal::index::{IndexRegion, REGION_BYTES, WalState, region_number};

/// Progress of a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckpointProgress {
    /// Number of frames in the WAL.
    pub log_frames: u32,
    /// Number of frames that have been copied to the database file.
    pub backfilled: u32,
}

impl CheckpointProgress {
    /// Returns whether a reader prevented some frames from being copied.
    pub fn is_blocked_by_reader(&self) -> bool {
        self.backfilled < self.log_frames
    }
}

/// Copies as many WAL frames to the database as readers allow, and fsyncs both files. Never waits for a lock. Returns
/// `None` if another checkpoint is running.
///
/// # Errors
///
/// Returns SQLite's result code.
pub(crate) fn checkpoint_passive(connection: &Connection) -> Result<Option<CheckpointProgress>, i32> {
    let mut log = -1;
    let mut done = -1;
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
        (ffi::SQLITE_OK, Ok(log_frames), Ok(backfilled)) => Ok(Some(CheckpointProgress { log_frames, backfilled })),
        (ffi::SQLITE_OK | ffi::SQLITE_BUSY, _, _) => Ok(None),
        (code, _, _) => Err(code),
    }
}

/// Returns whether `table` in the `main` database of `connection` is declared with AUTOINCREMENT.
pub(crate) fn is_autoincrement_table(connection: &Connection, table: &str) -> bool {
    // SAFETY: the handle is alive, and `Connection` is used by one thread at a time.
    CString::new(table).is_ok_and(|table| unsafe { has_autoincrement(connection.handle(), c"main", &table) })
}

/// Returns whether `table` in `database` is declared with AUTOINCREMENT. This only looks up the parsed schema, so it
/// can be called from a hook.
///
/// # Safety
///
/// `db` must be an open connection that no other thread is using.
pub(super) unsafe fn has_autoincrement(db: *mut ffi::sqlite3, database: &CStr, table: &CStr) -> bool {
    // An ordinary column can have one of these names, which then no longer refers to the rowid.
    [c"rowid", c"_rowid_", c"oid"].iter().any(|rowid| {
        let mut is_autoincrement = 0;
        // SAFETY: guaranteed by the caller. The names are NUL-terminated, and SQLite skips null out pointers.
        let code = unsafe {
            ffi::sqlite3_table_column_metadata(
                db,
                database.as_ptr(),
                table.as_ptr(),
                rowid.as_ptr(),
                ptr::null_mut(),
                ptr::null_mut(),
                ptr::null_mut(),
                ptr::null_mut(),
                &raw mut is_autoincrement,
            )
        };
        code == ffi::SQLITE_OK && is_autoincrement != 0
    })
}

/// Sets the result of `last_insert_rowid()`.
pub(crate) fn set_last_insert_rowid(connection: &Connection, rowid: i64) {
    // SAFETY: the handle is alive.
    unsafe { ffi::sqlite3_set_last_insert_rowid(connection.handle(), rowid) }
}

/// Sets the result of `sqlite3_changes()`; see `set-changes.patch`.
pub(crate) fn set_changes(connection: &Connection, changes: i64) {
    unsafe extern "C" {
        fn quorlite_set_changes(db: *mut ffi::sqlite3, changes: i64);
    }
    // SAFETY: the handle is alive, and only this thread uses it.
    unsafe { quorlite_set_changes(connection.handle(), changes) }
}

/// How the last rowid was set. The discriminants are defined in `withheld-rowid.patch`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RowidKind {
    /// No insert has set it.
    Unchanged = 0,
    /// No insert has set it, and `last_insert_rowid()` fails.
    Unknown = 1,
    /// By an insert into a virtual table, or into a table with an `INTEGER PRIMARY KEY`.
    Visible = 2,
    /// By an insert into any other table that has rowids.
    Hidden = 3,
}

impl RowidKind {
    /// Returns the kind with which a statement begins.
    pub(crate) fn before_statement(state: RowidState) -> Self {
        match state {
            RowidState::Known | RowidState::Withheld => Self::Unchanged,
            RowidState::Unknown => Self::Unknown,
        }
    }
}

/// Sets the kind of the last rowid, and returns the previous kind.
pub(crate) fn swap_rowid_kind(connection: &Connection, kind: RowidKind) -> RowidKind {
    unsafe extern "C" {
        fn quorlite_swap_rowid_kind(db: *mut ffi::sqlite3, kind: c_int) -> c_int;
    }
    // SAFETY: the handle is alive, and only this thread uses it.
    match unsafe { quorlite_swap_rowid_kind(connection.handle(), kind as c_int) } {
        1 => RowidKind::Unknown,
        2 => RowidKind::Visible,
        3 => RowidKind::Hidden,
        _ => RowidKind::Unchanged,
    }
}

/// Makes the connection compute the results of `version`: SQLite's known bugs are fixed from version 9; see
/// `bug-fix-switch.patch`. A change expires all prepared statements. Otherwise, the call costs almost nothing.
pub(crate) fn set_bug_fixes(connection: &Connection, version: ClusterVersion) {
    unsafe extern "C" {
        fn quorlite_set_bug_fixes(db: *mut ffi::sqlite3, is_enabled: c_int);
    }
    // SAFETY: the handle is alive, and only this thread uses it.
    unsafe { quorlite_set_bug_fixes(connection.handle(), c_int::from(version >= ClusterVersion::V9)) }
}

/// Returns one line for each table, view and index in the schema that `connection` has loaded, with the estimates that
/// the query planner uses. The format is only meant for comparing connections in tests.
pub fn describe_estimates(connection: &Connection) -> BTreeSet<String> {
    unsafe extern "C" {
        fn quorlite_describe_estimates(db: *mut ffi::sqlite3) -> *mut c_char;
    }
    // SAFETY: the handle is alive, and only this thread uses it. The caller owns the result.
    let text = unsafe { take_string(quorlite_describe_estimates(connection.handle())) };
    text.lines().map(str::to_owned).collect()
}

/// Copies and frees a string that SQLite has allocated. A null pointer yields an empty string.
///
/// # Safety
///
/// `text` must be null, or a NUL-terminated string from `sqlite3_malloc` that is not used afterward.
pub(super) unsafe fn take_string(text: *mut c_char) -> String {
    if text.is_null() {
        return String::new();
    }
    // SAFETY: guaranteed by the caller.
    unsafe {
        let copy = CStr::from_ptr(text).to_string_lossy().into_owned();
        ffi::sqlite3_free(text.cast());
        copy
    }
}

/// Unregisters the virtual table module `name`, if it exists. Its destructor runs when the connection closes; see
/// `library-functions.patch`.
pub(crate) fn remove_module(connection: &Connection, name: &str) {
    let name = CString::new(name).unwrap_or_default();
    // SAFETY: the handle is alive and the name ends with NUL. Removing a module allocates nothing, so it cannot fail.
    unsafe { ffi::sqlite3_create_module_v2(connection.handle(), name.as_ptr(), ptr::null(), ptr::null_mut(), None) };
}

/// Returns whether SQLite has opened the TEMP database, which it does for the first statement that uses it.
pub(crate) fn has_temp_database(connection: &Connection) -> bool {
    // SAFETY: the handle is alive, and the returned name is not read.
    unsafe { !ffi::sqlite3_db_filename(connection.handle(), c"temp".as_ptr()).is_null() }
}

/// Returns whether a deferred foreign key violation would make the commit fail.
pub(crate) fn has_deferred_violations(connection: &Connection) -> bool {
    let mut current = 0;
    let mut highest = 0;
    // SAFETY: the handle is alive and both out pointers are valid.
    unsafe {
        let op = ffi::SQLITE_DBSTATUS_DEFERRED_FKS;
        ffi::sqlite3_db_status(connection.handle(), op, &raw mut current, &raw mut highest, 0);
    }
    current != 0
}

/// Returns the memory used by the connection's parsed schema and planner statistics. Traverses the whole schema.
pub(crate) fn schema_bytes(connection: &Connection) -> usize {
    read_counter(connection, ffi::SQLITE_DBSTATUS_SCHEMA_USED, 0)
}

/// Returns [`schema_bytes`] plus the memory used by all prepared statements.
pub(crate) fn retained_bytes(connection: &Connection) -> usize {
    schema_bytes(connection) + read_counter(connection, ffi::SQLITE_DBSTATUS_STMT_USED, 0)
}

/// Returns the memory used by the page cache.
pub(crate) fn page_cache_bytes(connection: &Connection) -> usize {
    read_counter(connection, ffi::SQLITE_DBSTATUS_CACHE_USED, 0)
}

/// Returns whether SQLite has tried to write pages to the WAL since the last call to [`reset_write_count`], for a commit
/// or because the page cache was full.
pub(crate) fn has_written_pages(connection: &Connection) -> bool {
    read_counter(connection, ffi::SQLITE_DBSTATUS_CACHE_WRITE, 0) > 0
}

/// Resets the counter that [`has_written_pages`] checks.
pub(crate) fn reset_write_count(connection: &Connection) {
    read_counter(connection, ffi::SQLITE_DBSTATUS_CACHE_WRITE, 1);
}

/// Returns the number of pages that the connection has read from its files. A page that was evicted from the page cache
/// and read again counts twice.
pub(crate) fn pages_read(connection: &Connection) -> u64 {
    read_counter(connection, ffi::SQLITE_DBSTATUS_CACHE_MISS, 0) as u64
}

/// Runs `work`, and passes [`pages_read`] to `should_continue` about every `steps` VM steps. The running statement is
/// interrupted if that returns false. Replaces any progress handler of the connection.
pub(crate) fn with_page_progress<T>(
    connection: &Connection,
    steps: c_int,
    should_continue: &mut dyn FnMut(u64) -> bool,
    work: impl FnOnce() -> T,
) -> T {
    // The callback must not use the `Connection`, which rusqlite borrows exclusively while it prepares a statement.
    struct Handler<'h>(*mut ffi::sqlite3, &'h mut dyn FnMut(u64) -> bool);
    struct Uninstall<'c>(&'c Connection);

    impl Drop for Uninstall<'_> {
        fn drop(&mut self) {
            // SAFETY: the handle is alive, and a null callback removes the handler.
            unsafe { ffi::sqlite3_progress_handler(self.0.handle(), 0, None, ptr::null_mut()) };
        }
    }

    unsafe extern "C" fn on_progress(handler: *mut c_void) -> c_int {
        // SAFETY: the pointer refers to the `Handler` below, which nothing else accesses while it is installed.
        let Handler(db, should_continue) = unsafe { &mut *handler.cast::<Handler<'_>>() };
        // SAFETY: SQLite is calling the handler of this handle, so the handle is alive.
        let pages = unsafe { read_handle_counter(*db, ffi::SQLITE_DBSTATUS_CACHE_MISS, 0) };
        c_int::from(!should_continue(pages as u64))
    }

    // SAFETY: only the callback uses the handle, and `_uninstall` removes it while `connection` is still borrowed.
    let mut handler = Handler(unsafe { connection.handle() }, should_continue);
    let _uninstall = Uninstall(connection);
    // SAFETY: the handle is alive, and `_uninstall` removes the callback before `handler` is dropped. The callback only
    // reads a counter, so it does not modify the connection.
    unsafe { ffi::sqlite3_progress_handler(connection.handle(), steps, Some(on_progress), (&raw mut handler).cast()) };
    work()
}

fn read_counter(connection: &Connection, status_counter: c_int, reset_flag: c_int) -> usize {
    // SAFETY: the handle is alive.
    unsafe { read_handle_counter(connection.handle(), status_counter, reset_flag) }
}

/// # Safety
///
/// `db` must be an open connection that no other thread is using.
unsafe fn read_handle_counter(db: *mut ffi::sqlite3, status_counter: c_int, reset_flag: c_int) -> usize {
    let mut current = 0;
    let mut highest = 0;
    // SAFETY: the caller guarantees that the handle is alive, and both out pointers are valid.
    unsafe { ffi::sqlite3_db_status(db, status_counter, &raw mut current, &raw mut highest, reset_flag) };
    usize::try_from(current).unwrap_or(usize::MAX / 4)
}

/// SQLite's default allocator.
static DEFAULT_ALLOCATOR: OnceLock<AllocatorMethods> = OnceLock::new();

type AllocateFn = unsafe extern "C" fn(c_int) -> *mut c_void;
type ReallocateFn = unsafe extern "C" fn(*mut c_void, c_int) -> *mut c_void;
type FreeFn = unsafe extern "C" fn(*mut c_void);
type AllocationSizeFn = unsafe extern "C" fn(*mut c_void) -> c_int;

struct AllocatorMethods {
    allocate: AllocateFn,
    reallocate: ReallocateFn,
    free: FreeFn,
    size: AllocationSizeFn,
}

/// Wraps SQLite's allocator to enforce memory limits ([`crate::limits::accounting`]) and to record failed allocations.
/// A failed allocation depends on the node, so it must be treated as a node failure and not as the statement's result
/// (invariant D4).
///
/// SQLite also returns `SQLITE_NOMEM` when no allocation has failed, e.g. for a request above 2 GiB and for some
/// malformed virtual tables. Those errors are deterministic results. Callers distinguish the two cases by whether a
/// failure was recorded.
///
/// The allocator cannot be replaced once SQLite is initialized, so call this function before the first connection is
/// opened.
pub(super) fn install_allocator() {
    platform::limit_free_memory();
    // SAFETY: `SQLITE_CONFIG_GETMALLOC` and `SQLITE_CONFIG_MALLOC` both take a pointer to a `sqlite3_mem_methods`, and
    // SQLite copies the struct instead of keeping the pointer. Once SQLite is initialized, it rejects both options.
    unsafe {
        let mut methods = MaybeUninit::<ffi::sqlite3_mem_methods>::zeroed().assume_init();
        let code = ffi::sqlite3_config(ffi::SQLITE_CONFIG_GETMALLOC, &raw mut methods);
        let (Some(allocate), Some(reallocate)) = (methods.xMalloc, methods.xRealloc) else {
            return;
        };
        let (Some(free), Some(size)) = (methods.xFree, methods.xSize) else {
            return;
        };
        let original = AllocatorMethods {
            allocate,
            reallocate,
            free,
            size,
        };
        if code != ffi::SQLITE_OK || DEFAULT_ALLOCATOR.set(original).is_err() {
            return;
        }
        methods.xMalloc = Some(tracked_allocate);
        methods.xRealloc = Some(tracked_reallocate);
        methods.xFree = Some(tracked_free);
        ffi::sqlite3_config(ffi::SQLITE_CONFIG_MALLOC, &raw const methods);
    }
}

/// Allocates memory and charges it to the memory limits. Like [`tracked_reallocate`] and [`tracked_free`], this
/// function is called only after [`install_allocator`] has set [`DEFAULT_ALLOCATOR`].
unsafe extern "C" fn tracked_allocate(bytes: c_int) -> *mut c_void {
    let Some(original) = DEFAULT_ALLOCATOR.get() else {
        return ptr::null_mut();
    };
    let length = bytes as usize;
    if !accounting::try_charge_memory(length) {
        return ptr::null_mut();
    }
    // SAFETY: the arguments are forwarded unchanged from SQLite.
    let memory = unsafe { (original.allocate)(bytes) };
    record_allocation(memory, length);
    memory
}

/// Resizes an allocation. The old block stays charged to the memory limits until the new block has been allocated,
/// because both blocks may exist at the same time.
unsafe extern "C" fn tracked_reallocate(old: *mut c_void, bytes: c_int) -> *mut c_void {
    let Some(original) = DEFAULT_ALLOCATOR.get() else {
        return ptr::null_mut();
    };
    let length = bytes as usize;
    if !accounting::try_charge_memory(length) {
        return ptr::null_mut();
    }
    // SAFETY: the arguments are forwarded unchanged from SQLite, and the size is read before `old` is reallocated.
    let (old_length, memory) = unsafe { ((original.size)(old) as usize, (original.reallocate)(old, bytes)) };
    if !memory.is_null() {
        accounting::record_free(old_length);
    }
    record_allocation(memory, length);
    memory
}

unsafe extern "C" fn tracked_free(memory: *mut c_void) {
    let Some(original) = DEFAULT_ALLOCATOR.get() else {
        return;
    };
    // SAFETY: the argument is forwarded unchanged from SQLite, which never passes null.
    unsafe {
        accounting::record_free((original.size)(memory) as usize);
        (original.free)(memory);
    }
}

/// Records the outcome of an attempt to allocate `bytes` bytes. If `memory` is null, the allocation failed: the bytes
/// that were charged for it are released, and the failure is recorded on this thread.
fn record_allocation(memory: *mut c_void, bytes: usize) {
    if !memory.is_null() {
        return;
    }
    accounting::record_free(bytes);
    if bytes > 0 {
        disk::record_failure(LocalFailure {
            operation: "allocate",
            path: None,
            message: format!("out of memory ({bytes} bytes)"),
            cause: FailureCause::ResourceExhausted,
        });
    }
}

/// Limits the stack that nested statements use; see `stack-limit.patch`. Call this function before the first connection
/// is opened.
pub(super) fn install_stack_limit() {
    unsafe extern "C" {
        fn quorlite_stack_hook(hook: extern "C" fn(u64) -> c_int);
    }
    extern "C" fn on_nested_statement(stack_bytes: u64) -> c_int {
        accounting::try_use_stack(stack_bytes).into()
    }
    // SAFETY: the declaration matches the patch, and no connection reads the hook yet.
    unsafe { quorlite_stack_hook(on_nested_statement) }
}

/// Name prefix of a marker collation. A marker is registered along with each placeholder collation, so that
/// [`placeholder_collations`] can find the placeholders in `pragma_collation_list`.
const PLACEHOLDER_MARKER: &str = "quorlite_stand_in ";

/// Substitutes a bytewise placeholder for each unknown collation, so that `connection` can read databases that use
/// application-defined collations.
///
/// Use such a connection only to scan rows in storage order. In an index with an unknown collation, lookups would miss
/// rows and writes would break the sort order.
pub(crate) fn use_placeholder_collations(connection: &Connection) {
    // SAFETY: the handle is alive, and `on_collation_needed` uses only the arguments that SQLite passes.
    unsafe { ffi::sqlite3_collation_needed(connection.handle(), ptr::null_mut(), Some(on_collation_needed)) };
}

/// Returns the unknown collations that `connection` has encountered since [`use_placeholder_collations`].
pub(crate) fn placeholder_collations(connection: &Connection) -> rusqlite::Result<Vec<String>> {
    let sql = "SELECT substr(name, length(?1)+1) FROM pragma_collation_list WHERE substr(name, 1, length(?1))=?1";
    let mut statement = connection.prepare(sql)?;
    statement.query_map([PLACEHOLDER_MARKER], |row| row.get(0))?.collect()
}

unsafe extern "C" fn on_collation_needed(_: *mut c_void, db: *mut ffi::sqlite3, _: c_int, name: *const c_char) {
    // SAFETY: SQLite passes a NUL-terminated name.
    let name = unsafe { CStr::from_ptr(name) };
    // SQLite defines these collations only for UTF-8. In a UTF-16 database, it calls this hook before it adapts them.
    if matches!(&name.to_bytes().to_ascii_uppercase()[..], b"NOCASE" | b"RTRIM") {
        return;
    }
    // `CString::new` cannot fail, because neither part contains a NUL. Without the marker, callers would mistake the
    // placeholder for the real collation and search indexes that use it.
    let marker = CString::new([PLACEHOLDER_MARKER.as_bytes(), name.to_bytes()].concat()).unwrap_or_default();
    for name in [name, &marker] {
        // SAFETY: SQLite passes an open connection. On failure, the collation stays unknown and the statement fails.
        unsafe {
            let no_data = ptr::null_mut();
            ffi::sqlite3_create_collation_v2(db, name.as_ptr(), ffi::SQLITE_UTF8, no_data, Some(compare_bytes), None);
        }
    }
}

unsafe extern "C" fn compare_bytes(
    _: *mut c_void,
    a_length: c_int,
    a_text: *const c_void,
    b_length: c_int,
    b_text: *const c_void,
) -> c_int {
    let bytes = |length: c_int, text: *const c_void| match usize::try_from(length) {
        Ok(length) if length > 0 => {
            // SAFETY: SQLite passes two strings with these lengths.
            unsafe { slice::from_raw_parts(text.cast::<u8>(), length) }
        }
        _ => &[],
    };
    match bytes(a_length, a_text).cmp(bytes(b_length, b_text)) {
        Ordering::Less => -1,
        Ordering::Equal => 0,
        Ordering::Greater => 1,
    }
}

/// Something that a patch can hide from the statements of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Hideable {
    /// All tables and views, except for the schema tables; see `library-loading.patch`.
    Tables,
    /// The paths and TEMP, in a `PRAGMA database_list` that another statement runs; see `hide-database-paths.patch`.
    DatabasePaths,
}

impl Hideable {
    /// Returns the name of the client data that the patch looks up.
    fn key(self) -> &'static CStr {
        match self {
            Self::Tables => c"quorlite_hide_tables",
            Self::DatabasePaths => c"quorlite_hide_database_paths",
        }
    }
}

/// Hides `subject` from the statements that `connection` compiles from now on. Fails only if memory runs out.
pub(crate) fn hide(connection: &Connection, subject: Hideable) -> rusqlite::Result<()> {
    set_mark(connection, subject.key())
}

/// Makes a read-only connection keep the CHECK constraints when it next loads the schema; see `reader-checks.patch`.
/// Fails only if memory runs out.
pub(crate) fn load_check_constraints(connection: &Connection) -> rusqlite::Result<()> {
    set_mark(connection, c"quorlite_load_checks")
}

/// Gives `connection` client data with the name `key`.
fn set_mark(connection: &Connection, key: &'static CStr) -> rusqlite::Result<()> {
    let key = key.as_ptr();
    // SAFETY: the handle is alive, and the key ends with NUL. The data only has to be non-null, and is never read.
    match unsafe { ffi::sqlite3_set_clientdata(connection.handle(), key, key.cast_mut().cast(), None) } {
        ffi::SQLITE_OK => Ok(()),
        code => Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), None)),
    }
}

/// Reverts [`hide`].
pub(crate) fn reveal(connection: &Connection, subject: Hideable) {
    // SAFETY: the handle is alive, and the key ends with NUL. Removing data allocates nothing, so it cannot fail.
    unsafe { ffi::sqlite3_set_clientdata(connection.handle(), subject.key().as_ptr(), ptr::null_mut(), None) };
}

/// The name of the client data of a connection that has loaded a shared library.
const HAS_LIBRARY_KEY: &CStr = c"quorlite_has_library";

/// Returns whether a built-in module has left a BLOB handle or a statement open, given that no other statement is
/// running. Later statements would then depend on it; see `rtree-handles.patch`. Returns false if the connection has
/// loaded a shared library, which may keep handles.
pub(crate) fn has_leaked_handle(connection: &Connection) -> bool {
    // SAFETY: the handle is alive, and the key ends with NUL.
    let mark = unsafe { ffi::sqlite3_get_clientdata(connection.handle(), HAS_LIBRARY_KEY.as_ptr()) };
    mark.is_null() && connection.is_busy()
}

/// Loads the shared library at `path` into `connection`. The SQL function `load_extension()` stays disabled.
///
/// # Errors
///
/// [`Error::UnrecognizedFile`] with the message from the dynamic loader or the library's entry point.
pub(crate) fn load_extension(connection: &Connection, path: &Path) -> Result<(), Error> {
    set_mark(connection, HAS_LIBRARY_KEY).map_err(Error::sqlite("prepare to load an extension"))?;
    // SAFETY: the operator chose the library and is responsible for its code. No user SQL runs while loading is
    // enabled.
    let loaded =
        unsafe { LoadExtensionGuard::new(connection).and_then(|_guard| connection.load_extension(path, DEFAULT_NAME)) };
    loaded.map_err(|error| {
        let cause = find_loader_error(path).unwrap_or_else(|| error::sqlite_message(&error));
        Error::UnrecognizedFile {
            path: path.to_owned(),
            reason: format!("could not load extension: {cause}"),
        }
    })
}

/// Returns why the dynamic loader cannot open the library at `path`, e.g. a missing dependency. SQLite reports only its
/// second attempt, for which it has appended `.so` to the path.
fn find_loader_error(path: &Path) -> Option<String> {
    let path = CString::new(path.as_os_str().as_bytes()).ok()?;
    // SAFETY: the operator chose the library, and `path` ends with NUL. The result of `dlerror` is null, or a string
    // that stays valid until this thread calls the loader again.
    unsafe {
        let library = libc::dlopen(path.as_ptr(), libc::RTLD_NOW);
        if !library.is_null() {
            libc::dlclose(library);
            return None;
        }
        let message = libc::dlerror();
        (!message.is_null()).then(|| CStr::from_ptr(message).to_string_lossy().into_owned())
    }
}

/// Returns SQLite's compile options, as `PRAGMA compile_options` lists them. This does not initialize SQLite.
pub(crate) fn compile_options() -> Vec<String> {
    let read_option = |index| {
        // SAFETY: the result is a static NUL-terminated string, or null after the last option.
        unsafe {
            let option = ffi::sqlite3_compileoption_get(index);
            (!option.is_null()).then(|| CStr::from_ptr(option).to_string_lossy().into_owned())
        }
    };
    (0..).map_while(read_option).collect()
}

/// Registers the functions and virtual tables of the bundled sqlite-vec, except for the functions that read files.
pub(crate) fn install_sqlite_vec(connection: &Connection) -> Result<(), Error> {
    unsafe extern "C" {
        fn sqlite3_vec_init(
            db: *mut ffi::sqlite3,
            message: *mut *mut c_char,
            api: *const ffi::sqlite3_api_routines,
        ) -> c_int;
    }
    let mut message = ptr::null_mut();
    // SAFETY: the declaration matches `sqlite-vec.h`. A statically linked extension ignores the last argument. The
    // error message must be freed with `sqlite3_free`.
    let (code, message) = unsafe {
        let code = sqlite3_vec_init(connection.handle(), &raw mut message, ptr::null());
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

/// Fills `bytes` from SQLite's random number generator.
pub(crate) fn fill_random(bytes: &mut [u8]) {
    let length = c_int::try_from(bytes.len()).unwrap_or(c_int::MAX);
    // SAFETY: `bytes` has at least `length` writable bytes.
    unsafe { ffi::sqlite3_randomness(length, bytes.as_mut_ptr().cast()) }
}

/// Maximum size of one read from the database file. This is the largest page size, and SQLite itself never reads more
/// in one call.
const DATABASE_READ_BYTES_MAX: usize = 64 * 1024;

/// Returns the `sqlite3_file` that the connection has open for its database or WAL, or `None` if that file is not open.
/// `operation` is the file control opcode that selects the file.
///
/// Opening and closing a second descriptor for the file would release SQLite's POSIX locks. Using SQLite's file also
/// means that the VFS records any failures.
fn sqlite_file(connection: &Connection, operation: c_int) -> Option<*mut ffi::sqlite3_file> {
    let mut file: *mut ffi::sqlite3_file = ptr::null_mut();
    // SAFETY: the handle is alive, and the out pointer is valid for the call.
    let code = unsafe {
        let data = (&raw mut file).cast();
        ffi::sqlite3_file_control(connection.handle(), c"main".as_ptr(), operation, data)
    };
    // SAFETY: a non-null `file` points to memory that the connection owns.
    let is_open = code == ffi::SQLITE_OK && !file.is_null() && unsafe { !(*file).pMethods.is_null() };
    is_open.then_some(file)
}

pub(super) fn database_file(connection: &Connection) -> Option<*mut ffi::sqlite3_file> {
    sqlite_file(connection, ffi::SQLITE_FCNTL_FILE_POINTER)
}

/// Returns the current state of the WAL without locking. See [`crate::ffi::file::wal_state`].
pub(crate) fn wal_state(connection: &Connection) -> Option<WalState> {
    // SAFETY: the connection is not `Sync`, so no other thread is using it, and the file stays open as long as the
    // connection.
    unsafe { file::wal_state(database_file(connection)?) }
}

/// Sets the applied index that the checkpoints of `connection` record in the WAL floor.
pub(crate) fn set_floor_applied_index(connection: &Connection, index: u64) {
    let Some(file) = database_file(connection) else { return };
    // SAFETY: the file stays open as long as the connection, which no other thread is using.
    unsafe { file::set_floor_applied_index(file, index) }
}

/// Makes the checkpoints of `connection` call `before_copy`.
pub(crate) fn set_before_copy(connection: &Connection, before_copy: file::BeforeCopy) {
    let Some(file) = database_file(connection) else { return };
    // SAFETY: the file stays open as long as the connection, which no other thread is using.
    unsafe { file::set_before_copy(file, before_copy) }
}

/// Lets the checkpoints of `connection` copy the frames of `head`, which blocks all other checkpoints.
pub(crate) fn allow_checkpoints(connection: &Connection, head: Arc<Head>) {
    let Some(file) = database_file(connection) else { return };
    // SAFETY: the file stays open as long as the connection, which no other thread is using.
    unsafe { file::allow_checkpoints(file, head) }
}

/// Makes `connection` the write connection of `head`. Must be called before the connection reads the database.
pub(crate) fn attach_head(connection: &Connection, head: &Arc<Head>) -> Result<(), Error> {
    // SAFETY: the connection is not `Sync`, so no other thread is using it, and the file stays open as long as the
    // connection.
    let is_attached = database_file(connection).is_some_and(|file| unsafe { file::attach_head(file, head.clone()) });
    is_attached.then_some(()).ok_or_else(|| Error::NodeFailure {
        what: "open the write connection".to_owned(),
        message: "SQLite has already opened the WAL".to_owned(),
    })
}

/// Fsyncs the database file. The VFS records a failure.
pub(crate) fn sync_database_file(connection: &Connection) {
    let Some(file) = database_file(connection) else { return };
    // SAFETY: the file stays open as long as the connection, which no other thread is using.
    unsafe {
        if let Some(sync) = (*(*file).pMethods).xSync {
            sync(file, ffi::SQLITE_SYNC_NORMAL);
        }
    }
}

/// Fills `buffer` from the database file, ignoring the WAL. Returns false on an error or a short read.
pub(crate) fn read_database_file(connection: &Connection, offset: u64, buffer: &mut [u8]) -> bool {
    let Some(file) = database_file(connection) else {
        return false;
    };
    let mut offset = offset as i64;
    for chunk in buffer.chunks_mut(DATABASE_READ_BYTES_MAX) {
        // SAFETY: the file stays open as long as the connection, which no other thread is using, and `chunk` is
        // writable.
        let code = unsafe {
            let Some(read) = (*(*file).pMethods).xRead else {
                return false;
            };
            read(file, chunk.as_mut_ptr().cast(), chunk.len() as c_int, offset)
        };
        if code != ffi::SQLITE_OK {
            return false;
        }
        offset += chunk.len() as i64;
    }
    true
}

/// Truncates the WAL file to `bytes` if it is longer. Only the writer may call this, and only outside a transaction.
/// Returns false on failure, which the VFS records.
pub(crate) fn truncate_wal(connection: &Connection, bytes: u64) -> bool {
    let Some(file) = sqlite_file(connection, ffi::SQLITE_FCNTL_JOURNAL_POINTER) else {
        return true;
    };
    // SAFETY: the file is open as long as the connection, which no other thread uses; the out pointer is valid for the
    // call.
    unsafe {
        let (Some(file_size), Some(truncate)) = ((*(*file).pMethods).xFileSize, (*(*file).pMethods).xTruncate) else {
            return true;
        };
        let mut size = 0;
        if file_size(file, &raw mut size) != ffi::SQLITE_OK {
            return false;
        }
        u64::try_from(size).unwrap_or(0) <= bytes || truncate(file, bytes as i64) == ffi::SQLITE_OK
    }
}

/// Returns the page numbers stored in the given WAL `frames` (zero-based), in frame order.
///
/// Returns `None` if the WAL index does not exist or is too short. For a frame that is still being written, the page
/// number is arbitrary.
pub(crate) fn pages_in_wal(connection: &Connection, frames: Range<u32>) -> Option<Vec<u32>> {
    // Check that SQLite has already mapped the index, because `xShmMap` would otherwise create it.
    wal_state(connection)?;
    let mut pages = Vec::with_capacity(frames.len());
    let mut frames = (frames.start + 1..=frames.end).peekable();
    while let Some(number) = frames.peek().copied().map(region_number) {
        let region = map_index_region(connection, number)?;
        while let Some(frame) = frames.next_if(|frame| region_number(*frame) == number) {
            pages.push(region.page_in(frame));
        }
    }
    Some(pages)
}

/// Returns region `number` of the WAL index, or `None` if the region does not exist.
fn map_index_region(connection: &Connection, number: usize) -> Option<&IndexRegion> {
    let file = database_file(connection)?;
    let mut region = ptr::null_mut();
    // SAFETY: the file is open, and the out pointer is valid for the call. A region consists only of atomics, and stays
    // mapped until the connection closes its WAL. The caller runs no statement while it uses the region.
    unsafe {
        let map = (*(*file).pMethods).xShmMap?;
        if map(file, number as c_int, REGION_BYTES, 0, &raw mut region) != ffi::SQLITE_OK {
            return None;
        }
        region.cast::<IndexRegion>().as_ref()
    }
}
