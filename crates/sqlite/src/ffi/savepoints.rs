//! Reports SQLite's savepoints and partial rollbacks to the code that captures row changes, so that changes that were
//! rolled back can be discarded.
//!
//! SQLite has no hook for the rollback of a statement or a savepoint, but it notifies every virtual table that has been
//! written in the current transaction. This module provides an empty virtual table for that purpose. After the writer
//! has run [`JOIN_TRANSACTION_SQL`], SQLite reports each savepoint, including the implicit one around a statement.
//!
//! Source: <https://sqlite.org/vtab.html#the_xsavepoint_xrelease_and_xrollbackto_methods>

#![allow(unsafe_code)]

use std::ffi::{c_char, c_int, c_void};
use std::mem::MaybeUninit;
use std::sync::Arc;

use rusqlite::{Connection, ffi};

use crate::callback_state::CallbackState;
use crate::error::Error;

/// Makes SQLite report savepoints until the current transaction ends. The statement stores nothing.
pub(crate) const JOIN_TRANSACTION_SQL: &str = "INSERT INTO sqlite_quorlite_savepoints VALUES(NULL)";

static MODULE: ffi::sqlite3_module = ffi::sqlite3_module {
    iVersion: 2,
    xConnect: Some(connect),
    xDisconnect: Some(disconnect),
    xBestIndex: Some(reject_scan),
    xUpdate: Some(ignore_row),
    xBegin: Some(begin),
    xSavepoint: Some(on_savepoint),
    xRollbackTo: Some(on_rollback_to),
    // SAFETY: the remaining fields are optional function pointers, for which all zero bits mean `None`.
    ..unsafe { MaybeUninit::zeroed().assume_init() }
};

#[repr(C)]
struct SavepointTable {
    base: ffi::sqlite3_vtab,
    context: *const CallbackState,
}

/// Registers the virtual table on `connection`.
pub(crate) fn install(connection: &Connection, context: &Arc<CallbackState>) -> Result<(), Error> {
    let data = Arc::as_ptr(context).cast_mut().cast::<c_void>();
    let name = c"sqlite_quorlite_savepoints";
    // SAFETY: the handle is alive and the module is static. The context outlives the connection, because the
    // connection's SQL functions hold references to the context.
    match unsafe { ffi::sqlite3_create_module_v2(connection.handle(), name.as_ptr(), &raw const MODULE, data, None) } {
        ffi::SQLITE_OK => Ok(()),
        code => Err(Error::sqlite("register the savepoint table")(
            rusqlite::Error::SqliteFailure(ffi::Error::new(code), None),
        )),
    }
}

unsafe extern "C" fn connect(
    db: *mut ffi::sqlite3,
    data: *mut c_void,
    _: c_int,
    _: *const *const c_char,
    table: *mut *mut ffi::sqlite3_vtab,
    _: *mut *mut c_char,
) -> c_int {
    // SAFETY: SQLite passes an open connection and a valid out pointer, and expects a zeroed `sqlite3_vtab`.
    unsafe {
        let code = ffi::sqlite3_declare_vtab(db, c"CREATE TABLE x(unused)".as_ptr());
        if code == ffi::SQLITE_OK {
            let base = MaybeUninit::zeroed().assume_init();
            let context = data.cast_const().cast();
            *table = Box::into_raw(Box::new(SavepointTable { base, context })).cast();
        }
        code
    }
}

unsafe extern "C" fn disconnect(table: *mut ffi::sqlite3_vtab) -> c_int {
    // SAFETY: `connect` allocated the table, and SQLite does not use it again.
    drop(unsafe { Box::from_raw(table.cast::<SavepointTable>()) });
    ffi::SQLITE_OK
}

/// Implements `xBestIndex` by returning an error. A statement that reads the table therefore cannot be prepared, and
/// the module needs no cursor methods.
extern "C" fn reject_scan(_: *mut ffi::sqlite3_vtab, _: *mut ffi::sqlite3_index_info) -> c_int {
    ffi::SQLITE_AUTH
}

extern "C" fn ignore_row(_: *mut ffi::sqlite3_vtab, _: c_int, _: *mut *mut ffi::sqlite3_value, _: *mut i64) -> c_int {
    ffi::SQLITE_OK
}

extern "C" fn begin(_: *mut ffi::sqlite3_vtab) -> c_int {
    ffi::SQLITE_OK
}

unsafe extern "C" fn on_savepoint(table: *mut ffi::sqlite3_vtab, depth: c_int) -> c_int {
    // SAFETY: `connect` allocated the table, and its context outlives the connection.
    let context = unsafe { &*(*table.cast::<SavepointTable>()).context };
    if let Ok(depth) = usize::try_from(depth) {
        context.row_changes.open_savepoint(depth);
    }
    ffi::SQLITE_OK
}

unsafe extern "C" fn on_rollback_to(table: *mut ffi::sqlite3_vtab, depth: c_int) -> c_int {
    // SAFETY: `connect` allocated the table, and its context outlives the connection.
    let context = unsafe { &*(*table.cast::<SavepointTable>()).context };
    if let Ok(depth) = usize::try_from(depth) {
        context.row_changes.roll_back_to(depth);
    }
    ffi::SQLITE_OK
}
