//! SQLite's commit, update and preupdate hooks, which report commits and row changes on a write connection.

use std::ffi::{CStr, c_char, c_int, c_void};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::{ptr, slice};

use protocol::changes::{ChangeKind, ChangeRef};
use protocol::rows::CellRef;
use rusqlite::{Connection, ffi};

use crate::callback_state::CallbackState;
use crate::ffi::connection::has_autoincrement;
use crate::row_changes::{RowChanges, is_captured_table};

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
    if rowid == i64::MAX && operation != ffi::SQLITE_DELETE {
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

/// Installs the preupdate hook if `context` captures changes, and removes it otherwise.
pub(crate) fn install_preupdate_hook(connection: &Connection, context: &CallbackState) {
    let hook = context
        .row_changes
        .is_enabled()
        .then_some(on_preupdate as PreupdateHook);
    let data = ptr::from_ref(context).cast_mut().cast::<c_void>();
    // SAFETY: the handle is alive. The context outlives the connection, because the connection's SQL functions hold
    // references to the context.
    unsafe { ffi::sqlite3_preupdate_hook(connection.handle(), hook, data) };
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

/// Signature of a preupdate hook.
type PreupdateHook =
    unsafe extern "C" fn(*mut c_void, *mut ffi::sqlite3, c_int, *const c_char, *const c_char, i64, i64);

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
    // SAFETY: `data` is the context passed to `install_preupdate_hook`, the preupdate calls are valid inside this hook,
    // and both names are NUL-terminated.
    unsafe {
        let context = &*data.cast::<CallbackState>();
        // Two kinds of row change are not captured. With foreign keys enabled, DROP TABLE first deletes the table's
        // rows, but the statement must be captured only as a schema change. In-place BLOB writes, which sqlite-vec
        // uses in its shadow tables, are skipped because SQLite reports them as a DELETE.
        let is_captured = context.row_changes.is_enabled()
            && !context.dropped_table.is_counting()
            && CStr::from_ptr(database) == c"main"
            && ffi::sqlite3_preupdate_blobwrite(db) < 0;
        let table = CStr::from_ptr(table).to_bytes();
        if is_captured && is_captured_table(table) {
            capture_row(db, &context.row_changes, operation, table, old_row_id, new_row_id);
        }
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
    // SAFETY: guaranteed by the caller. SQLite keeps a separate value for each column until the hook returns
    // (sqlite.org/c3ref/preupdate_blobwrite.html).
    unsafe {
        let count = ffi::sqlite3_preupdate_count(db);
        let mut cells = Vec::with_capacity(usize::try_from(count).unwrap_or(0));
        for column in 0..count {
            let mut value = ptr::null_mut();
            match values(db, column, &raw mut value) {
                // `SQLITE_RANGE` indicates a virtual generated column, which has no stored value.
                ffi::SQLITE_RANGE => {}
                ffi::SQLITE_OK if !value.is_null() => cells.push(borrow(value)),
                _ => cells.push(CellRef::Null),
            }
        }
        cells
    }
}

/// Borrows a SQLite value as a cell.
///
/// # Safety
///
/// `value` must be valid, and must not be converted or freed while the cell is in use.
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

// rusqlite's bindings omit the UTF-16 functions.
unsafe extern "C" {
    fn sqlite3_value_bytes16(value: *mut ffi::sqlite3_value) -> c_int;
}

/// Like [`borrow_value`], but does not convert UTF-16 text to UTF-8, which cannot represent every stored string.
///
/// # Safety
///
/// See [`borrow_value`].
unsafe fn borrow_stored_value<'v>(value: *mut ffi::sqlite3_value) -> CellRef<'v> {
    // SAFETY: guaranteed by the caller. For UTF-16 text, `sqlite3_value_blob` and `sqlite3_value_bytes16` return the
    // existing buffer and its length, whatever the byte order.
    unsafe {
        if ffi::sqlite3_value_type(value) != ffi::SQLITE_TEXT || ffi::sqlite3_value_encoding(value) == ffi::SQLITE_UTF8
        {
            return borrow_value(value);
        }
        let start = ffi::sqlite3_value_blob(value).cast::<u8>();
        CellRef::Text(match usize::try_from(sqlite3_value_bytes16(value)) {
            Ok(length) if !start.is_null() => slice::from_raw_parts(start, length),
            _ => &[],
        })
    }
}
