//! SQLite's hooks, which report commits, row changes, writes to virtual tables and savepoints on a write connection.

use std::ffi::{CStr, c_char, c_int, c_void};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::{ptr, slice};

use protocol::changes::{ChangeKind, ChangeRef};
use protocol::fault;
use protocol::rows::CellRef;
use protocol::version::ClusterVersion;
use rusqlite::{Connection, ffi};

use crate::callbacks::row_changes::{RowChanges, is_captured_table};
use crate::callbacks::row_hash::{DELETED_RECORD_BYTES_MAX, RowDigest, RowHash, SEQUENCE_TABLE};
use crate::callbacks::state::CallbackState;
use crate::ffi::connection::has_autoincrement;

/// Installs the update hook. It reports the following to `context`: writes that use the largest possible rowid, and the
/// rows modified in a table that is being dropped.
///
/// The connection's functions ([`install_functions`](crate::ffi::functions::install_functions)) keep `context` alive
/// until the connection is closed.
pub(crate) fn install_update_hook(connection: &Connection, context: &Arc<CallbackState>) {
    let data = Arc::as_ptr(context).cast_mut().cast::<c_void>();
    // SAFETY: the handle is alive. The context outlives the connection, because the connection's SQL functions hold
    // references to the context.
    unsafe {
        context.connection.store(connection.handle(), Relaxed);
        ffi::sqlite3_update_hook(connection.handle(), Some(on_update), data);
    }
}

unsafe extern "C" fn on_update(
    data: *mut c_void,
    operation: c_int,
    database: *const c_char,
    table: *const c_char,
    rowid: i64,
) {
    // SAFETY: `data` is the context that `install_update_hook` was given.
    let context = unsafe { &*data.cast::<CallbackState>() };
    if rowid == i64::MAX && operation != ffi::SQLITE_DELETE && context.version() < ClusterVersion::V9 {
        // With AUTOINCREMENT, the next insert fails with `SQLITE_FULL` instead of picking a random rowid. Check the
        // table now, because a later statement of the same SQL string may give its name to another table.
        let db = context.connection.load(Relaxed);
        // SAFETY: `db` is the connection that is calling this hook, and SQLite passes NUL-terminated names.
        let is_allowed = unsafe { has_autoincrement(db, CStr::from_ptr(database), CStr::from_ptr(table)) };
        context.max_rowid_used.fetch_or(!is_allowed, Relaxed);
    }
    if context.dropped_table.is_counting() {
        // SAFETY: SQLite passes a NUL-terminated table name.
        context
            .dropped_table
            .count_row(unsafe { CStr::from_ptr(table) }.to_bytes());
    }
}

// `row-hooks.patch` adds these functions.
unsafe extern "C" {
    fn quorlite_savepoint_hook(db: *mut ffi::sqlite3, hook: SavepointHook, data: *mut c_void);
    fn quorlite_allow_truncation(db: *mut ffi::sqlite3, is_allowed: c_int);
    fn quorlite_vtab_write_hook(db: *mut ffi::sqlite3, before: BeforeWrite, after: AfterWrite, data: *mut c_void);
    fn quorlite_preupdate_exceeds(db: *mut ffi::sqlite3, bytes: u32) -> c_int;
    fn quorlite_schema_cookie(db: *mut ffi::sqlite3) -> u32;
}

type SavepointHook = unsafe extern "C" fn(*mut c_void, c_int, c_int);
type BeforeWrite = unsafe extern "C" fn(*mut c_void, *const c_char, c_int, *const *mut ffi::sqlite3_value) -> u64;
type AfterWrite = unsafe extern "C" fn(*mut c_void, u64, i64);

/// Returns `PRAGMA main.schema_version` in the open transaction, without the cost of a statement.
pub(crate) fn read_schema_version(connection: &Connection) -> u32 {
    // SAFETY: the handle is alive.
    unsafe { quorlite_schema_cookie(connection.handle()) }
}

/// Installs the hooks that report row changes and their rollbacks to `context`. Must be called again after capture has
/// been turned on or off, because SQLite may truncate a table without reporting its rows only while capture is off.
pub(crate) fn install_row_hooks(connection: &Connection, context: &CallbackState) {
    let data = ptr::from_ref(context).cast_mut().cast::<c_void>();
    // SAFETY: the handle is alive. The context outlives the connection, because the connection's SQL functions hold
    // references to the context.
    unsafe {
        let db = connection.handle();
        ffi::sqlite3_preupdate_hook(db, Some(on_preupdate), data);
        quorlite_savepoint_hook(db, on_savepoint, data);
        quorlite_vtab_write_hook(db, before_virtual_write, after_virtual_write, data);
        quorlite_allow_truncation(db, c_int::from(!context.row_changes.is_enabled()));
    }
}

unsafe extern "C" fn on_savepoint(data: *mut c_void, is_rollback: c_int, depth: c_int) {
    // SAFETY: `data` is the context that `install_row_hooks` was given.
    let context = unsafe { &*data.cast::<CallbackState>() };
    let Ok(depth) = usize::try_from(depth) else { return };
    if is_rollback == 0 {
        context.row_hash.lock().open_savepoint(depth);
        context.row_changes.open_savepoint(depth);
    } else {
        context.row_hash.lock().roll_back_to(depth);
        context.row_changes.roll_back_to(depth);
    }
}

/// Hashes the arguments of a write to a virtual table, before the module can convert them.
unsafe extern "C" fn before_virtual_write(
    data: *mut c_void,
    table: *const c_char,
    count: c_int,
    arguments: *const *mut ffi::sqlite3_value,
) -> u64 {
    // SAFETY: `data` is the context that `install_row_hooks` was given, and `table` is NUL-terminated. `arguments` has
    // `count` elements, each of which is null or a value that is valid until this function returns.
    unsafe {
        let context = &*data.cast::<CallbackState>();
        if !context.row_hash.lock().is_started() {
            return 0;
        }
        let mut digest = RowDigest::new(CStr::from_ptr(table).to_bytes(), 0);
        for &argument in slice::from_raw_parts(arguments, usize::try_from(count).unwrap_or(0)) {
            digest = if argument.is_null() {
                digest.add_unassigned()
            } else {
                digest.add_value(borrow_stored_value(argument))
            };
        }
        digest.0
    }
}

/// Adds a write to a virtual table that has succeeded. `digest` is the result of [`before_virtual_write`].
unsafe extern "C" fn after_virtual_write(data: *mut c_void, digest: u64, inserted_row_id: i64) {
    fault!(UnhashedVirtualTables, return);
    // SAFETY: `data` is the context that `install_row_hooks` was given.
    let context = unsafe { &*data.cast::<CallbackState>() };
    let digest = RowDigest(digest).add_value(CellRef::Integer(inserted_row_id));
    context.row_hash.lock().add_row(digest);
}

/// Calls `commit`, which runs COMMIT on `connection`. SQLite calls `hook` after the virtual tables have made their
/// final changes, and before it writes the commit to the WAL. `hook` must not use the connection.
pub(crate) fn with_commit_hook<H: FnOnce(), T>(connection: &Connection, hook: H, commit: impl FnOnce() -> T) -> T {
    unsafe extern "C" fn on_commit<H: FnOnce()>(data: *mut c_void) -> c_int {
        // SAFETY: `data` points to the hook of the running `with_commit_hook` call.
        if let Some(hook) = unsafe { &mut *data.cast::<Option<H>>() }.take() {
            hook();
        }
        ffi::SQLITE_OK
    }
    struct RemoveOnDrop<'c>(&'c Connection);
    impl Drop for RemoveOnDrop<'_> {
        fn drop(&mut self) {
            // SAFETY: the handle is alive.
            unsafe { ffi::sqlite3_commit_hook(self.0.handle(), None, ptr::null_mut()) };
        }
    }
    let mut hook = Some(hook);
    let _guard = RemoveOnDrop(connection);
    // SAFETY: the handle is alive, and `RemoveOnDrop` unregisters the commit hook before `hook` is dropped.
    unsafe { ffi::sqlite3_commit_hook(connection.handle(), Some(on_commit::<H>), (&raw mut hook).cast()) };
    commit()
}

/// Signature of `sqlite3_preupdate_old` and `sqlite3_preupdate_new`.
type PreupdateAccessor = unsafe extern "C" fn(*mut ffi::sqlite3, c_int, *mut *mut ffi::sqlite3_value) -> c_int;

unsafe extern "C" fn on_preupdate(
    data: *mut c_void,
    db: *mut ffi::sqlite3,
    operation: c_int,
    database: *const c_char,
    table: *const c_char,
    old_row_id: i64,
    new_row_id: i64,
) {
    // SAFETY: `data` is the context passed to `install_row_hooks`, the preupdate calls are valid inside this hook, and
    // both names are NUL-terminated.
    unsafe {
        let context = &*data.cast::<CallbackState>();
        let table = CStr::from_ptr(table).to_bytes();
        // Two kinds of row change are ignored. With foreign keys enabled, DROP TABLE first deletes the table's rows, but
        // the statement must be captured only as a schema change. In-place BLOB writes, which sqlite-vec uses in its
        // shadow tables, are skipped because SQLite reports them as a DELETE.
        let is_sequence = table == SEQUENCE_TABLE;
        fault!(UnhashedSequences, let is_sequence = false);
        let is_relevant = (is_captured_table(table) || is_sequence)
            && !context.dropped_table.is_counting()
            && CStr::from_ptr(database) == c"main"
            && ffi::sqlite3_preupdate_blobwrite(db) < 0;
        if !is_relevant {
            return;
        }
        // Hash the row first, because capture converts its text to UTF-8.
        let mut row_hash = context.row_hash.lock();
        // A full-text table can truncate its content on the leader, but deletes row by row while an undo records it.
        if operation == ffi::SQLITE_DELETE && context.row_changes.is_recording() && table.ends_with(b"_content") {
            row_hash.finish();
        }
        if row_hash.covers(table) {
            hash_row(db, &mut row_hash, operation, table, old_row_id, new_row_id);
        }
        if context.row_changes.is_enabled() && !is_sequence {
            capture_row(db, &context.row_changes, operation, table, old_row_id, new_row_id);
        }
    }
}

/// Adds the current row change to `row_hash`.
///
/// # Safety
///
/// Must be called inside a preupdate hook of `db`, with the hook's operation and rowids.
unsafe fn hash_row(
    db: *mut ffi::sqlite3,
    row_hash: &mut RowHash,
    operation: c_int,
    table: &[u8],
    old_row_id: i64,
    new_row_id: i64,
) {
    let hash_id = |row_id| RowDigest::new(table, if table == SEQUENCE_TABLE { 0 } else { row_id });
    let hash_version = |row_id, values: PreupdateAccessor| {
        let mut digest = hash_id(row_id);
        // SAFETY: guaranteed by the caller. The accessors below are valid for their operations.
        unsafe { for_each_cell(db, values, borrow_stored_value, |cell| digest = digest.add_value(cell)) };
        digest
    };
    let is_delete = operation == ffi::SQLITE_DELETE;
    // SAFETY: guaranteed by the caller.
    let omits_values = is_delete && unsafe { quorlite_preupdate_exceeds(db, DELETED_RECORD_BYTES_MAX) } != 0;
    fault!(UnhashedDeletedValues, let omits_values = is_delete && old_row_id != 0);
    if omits_values {
        row_hash.remove_row(hash_id(old_row_id));
    } else if operation != ffi::SQLITE_INSERT {
        row_hash.remove_row(hash_version(old_row_id, ffi::sqlite3_preupdate_old));
    }
    if !is_delete {
        row_hash.add_row(hash_version(new_row_id, ffi::sqlite3_preupdate_new));
    }
}

/// Adds the current row change to `row_changes`.
///
/// # Safety
///
/// Must be called inside a preupdate hook of `db`, with the hook's operation and rowids.
unsafe fn capture_row(
    db: *mut ffi::sqlite3,
    row_changes: &RowChanges,
    operation: c_int,
    table: &[u8],
    old_row_id: i64,
    new_row_id: i64,
) {
    let mut change = ChangeRef {
        kind: match operation {
            ffi::SQLITE_INSERT => ChangeKind::Insert,
            ffi::SQLITE_DELETE => ChangeKind::Delete,
            _ => ChangeKind::Update,
        },
        has_stored_text: row_changes.is_recording(),
        ..ChangeRef::default()
    };
    let borrow = if change.has_stored_text {
        borrow_stored_value
    } else {
        borrow_value
    };
    let (before, after);
    // SAFETY: guaranteed by the caller. The cells do not outlive this function.
    unsafe {
        if change.kind != ChangeKind::Insert {
            before = row_cells(db, ffi::sqlite3_preupdate_old, borrow);
            change.old_row_id = old_row_id;
            change.before = &before;
        }
        if change.kind != ChangeKind::Delete {
            after = row_cells(db, ffi::sqlite3_preupdate_new, borrow);
            change.new_row_id = new_row_id;
            change.after = &after;
        }
    }
    row_changes.add_row(table, change);
}

/// Returns the stored values of the row being changed.
///
/// # Safety
///
/// Must be called inside a preupdate hook of `db`, with an accessor that is valid for the operation. The cells must not
/// outlive the hook.
unsafe fn row_cells<'hook>(
    db: *mut ffi::sqlite3,
    values: PreupdateAccessor,
    borrow: unsafe fn(*mut ffi::sqlite3_value) -> CellRef<'hook>,
) -> Vec<CellRef<'hook>> {
    // SAFETY: guaranteed by the caller.
    unsafe {
        let mut cells = Vec::with_capacity(usize::try_from(ffi::sqlite3_preupdate_count(db)).unwrap_or(0));
        for_each_cell(db, values, borrow, |cell| cells.push(cell));
        cells
    }
}

/// Calls `on_cell` with each stored value of the row being changed.
///
/// # Safety
///
/// See [`row_cells`].
unsafe fn for_each_cell<'hook>(
    db: *mut ffi::sqlite3,
    values: PreupdateAccessor,
    borrow: unsafe fn(*mut ffi::sqlite3_value) -> CellRef<'hook>,
    mut on_cell: impl FnMut(CellRef<'hook>),
) {
    // SAFETY: guaranteed by the caller. SQLite keeps a separate value for each column until the hook returns
    // (sqlite.org/c3ref/preupdate_blobwrite.html).
    unsafe {
        for column in 0..ffi::sqlite3_preupdate_count(db) {
            let mut value = ptr::null_mut();
            match values(db, column, &raw mut value) {
                // `SQLITE_RANGE` indicates a virtual generated column, which has no stored value.
                ffi::SQLITE_RANGE => {}
                ffi::SQLITE_OK => on_cell(borrow(value)),
                // SQLite fails the statement with this error when the hook returns.
                _ => return,
            }
        }
    }
}

/// Borrows a SQLite value as a cell.
///
/// # Safety
///
/// `value` must be valid, and must not be converted or freed while the cell is in use.
#[inline(always)]
unsafe fn borrow_value<'v>(value: *mut ffi::sqlite3_value) -> CellRef<'v> {
    // SAFETY: guaranteed by the caller. Each length is read after its pointer, as SQLite requires.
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

/// Makes `connection` set [`CallbackState::has_missed_collation`]. An extension that is loaded later can replace the hook
/// in order to supply the collations. `context` must outlive the connection.
pub(crate) fn install_collation_hook(connection: &Connection, context: &Arc<CallbackState>) {
    let data = Arc::as_ptr(context).cast_mut().cast();
    // SAFETY: the handle is alive, and `context` outlives it. The call cannot fail on an open connection.
    unsafe { ffi::sqlite3_collation_needed(connection.handle(), data, Some(on_missing_collation)) };
}

unsafe extern "C" fn on_missing_collation(data: *mut c_void, _: *mut ffi::sqlite3, _: c_int, _: *const c_char) {
    // SAFETY: `install_collation_hook` has passed a `CallbackState` that outlives the connection.
    let context = unsafe { &*data.cast::<CallbackState>() };
    context.has_missed_collation.store(true, Relaxed);
}

/// Like [`borrow_value`], but neither copies text nor converts it from UTF-16 to UTF-8, which cannot represent every
/// stored string.
///
/// # Safety
///
/// See [`borrow_value`].
unsafe fn borrow_stored_value<'v>(value: *mut ffi::sqlite3_value) -> CellRef<'v> {
    // SAFETY: guaranteed by the caller. For text, `sqlite3_value_blob` returns the existing buffer, and
    // `sqlite3_value_bytes` then returns the length of that buffer, whatever the encoding.
    unsafe {
        if ffi::sqlite3_value_type(value) != ffi::SQLITE_TEXT {
            return borrow_value(value);
        }
        let start = ffi::sqlite3_value_blob(value).cast::<u8>();
        CellRef::Text(match usize::try_from(ffi::sqlite3_value_bytes(value)) {
            Ok(length) if !start.is_null() => slice::from_raw_parts(start, length),
            _ => &[],
        })
    }
}
