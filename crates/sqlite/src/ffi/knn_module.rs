//! Replaces SpatiaLite's `VirtualKNN` module with a module whose tables cannot be scanned.
//!
//! The original passes our connection to `sqlite3_rtree_query_callback` in the system's SQLite library, which crashes the
//! process. The module must still exist, because `InitSpatialMetadata()` creates a table with it.

use std::ffi::{CStr, c_char, c_int, c_void};
use std::{mem, ptr};

use rusqlite::ffi::{sqlite3, sqlite3_index_info, sqlite3_module, sqlite3_vtab, sqlite3_vtab_cursor};
use rusqlite::{Connection, ffi};

/// The name of the module.
pub(crate) const NAME: &CStr = c"VirtualKNN";

/// The columns of the original, so that queries and views still compile.
const DEFINITION: &CStr = c"CREATE TABLE x(f_table_name TEXT, f_geometry_column TEXT, ref_geometry BLOB, \
    max_items INTEGER, pos INTEGER, fid INTEGER, distance DOUBLE)";

const SCAN_ERROR: &CStr =
    c"SpatiaLite's KNN tables are not supported; use ORDER BY ST_Distance(...) with LIMIT instead";

/// No cursor is ever opened, so the module has no methods for cursors.
static MODULE: sqlite3_module = sqlite3_module {
    xCreate: Some(connect),
    xConnect: Some(connect),
    xBestIndex: Some(keep_default_plan),
    xDisconnect: Some(disconnect),
    xDestroy: Some(disconnect),
    xOpen: Some(reject_scan),
    // SAFETY: the other fields are the version number and optional function pointers.
    ..unsafe { mem::zeroed() }
};

/// Registers the replacement on `connection`.
pub(crate) fn replace(connection: &Connection) -> rusqlite::Result<()> {
    // SAFETY: the handle is alive, the name ends with NUL, and the module is static.
    let code =
        unsafe { ffi::sqlite3_create_module_v2(connection.handle(), NAME.as_ptr(), &MODULE, ptr::null_mut(), None) };
    match code {
        ffi::SQLITE_OK => Ok(()),
        code => Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), None)),
    }
}

unsafe extern "C" fn connect(
    db: *mut sqlite3,
    _: *mut c_void,
    _: c_int,
    _: *const *const c_char,
    table: *mut *mut sqlite3_vtab,
    _: *mut *mut c_char,
) -> c_int {
    // SAFETY: SQLite passes a valid handle and out pointer, and initializes the table itself.
    unsafe {
        let code = ffi::sqlite3_declare_vtab(db, DEFINITION.as_ptr());
        if code != ffi::SQLITE_OK {
            return code;
        }
        *table = ffi::sqlite3_malloc64(size_of::<sqlite3_vtab>() as u64).cast();
        if (*table).is_null() { ffi::SQLITE_NOMEM } else { code }
    }
}

unsafe extern "C" fn keep_default_plan(_: *mut sqlite3_vtab, _: *mut sqlite3_index_info) -> c_int {
    ffi::SQLITE_OK
}

unsafe extern "C" fn disconnect(table: *mut sqlite3_vtab) -> c_int {
    // SAFETY: `connect` allocated the table, and SQLite does not use it again.
    unsafe { ffi::sqlite3_free(table.cast()) };
    ffi::SQLITE_OK
}

unsafe extern "C" fn reject_scan(table: *mut sqlite3_vtab, _: *mut *mut sqlite3_vtab_cursor) -> c_int {
    // SAFETY: the table is alive. SQLite takes and frees the message after every call.
    unsafe { (*table).zErrMsg = ffi::sqlite3_mprintf(c"%s".as_ptr(), SCAN_ERROR.as_ptr()) };
    ffi::SQLITE_ERROR
}
