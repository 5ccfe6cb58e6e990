//! Registers scalar SQL functions that are written in safe Rust.
//!
//! SQLite may have to allocate memory to return a text argument, and that allocation fails whenever the statement has
//! reached its memory limit. rusqlite panics in this case, so functions that take arguments use this module instead.

use std::any::Any;
use std::ffi::{CStr, c_int, c_void};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::{ptr, slice};

use protocol::rows::CellRef;
use rusqlite::types::Value;
use rusqlite::{Connection, ffi};

use crate::ffi::statement;

/// The implementation of a function.
pub(crate) type ScalarFunction = fn(&Call<'_>) -> Result<Value, CallError>;

/// Why a call fails.
pub(crate) enum CallError {
    /// The statement fails with this message on every node.
    Message(String),
    /// The statement has reached its memory limit, and fails as if SQLite had been denied an allocation (invariant D4).
    OutOfMemory,
}

type CachedValue = Arc<dyn Any + Send + Sync>;

/// One call of a function.
pub(crate) struct Call<'a> {
    context: *mut ffi::sqlite3_context,
    /// The function's arguments.
    pub(crate) arguments: &'a [CellRef<'a>],
}

impl Call<'_> {
    /// Returns the state that belongs to the first argument, which `compute` creates. SQLite keeps it for later calls as
    /// long as that argument stays the same.
    pub(crate) fn cached<T: Any + Send + Sync>(&self, compute: impl FnOnce() -> T) -> Arc<T> {
        // SAFETY: the context is valid during the call, and only this method stores auxiliary data in it.
        let stored = unsafe { ffi::sqlite3_get_auxdata(self.context, 0).cast::<CachedValue>().as_ref() };
        if let Some(value) = stored.and_then(|stored| Arc::clone(stored).downcast().ok()) {
            return value;
        }
        let value = Arc::new(compute());
        let stored = Box::into_raw(Box::new(Arc::clone(&value) as CachedValue));
        // SAFETY: SQLite passes `stored` to `drop_cached` exactly once, at once if it runs out of memory.
        unsafe { ffi::sqlite3_set_auxdata(self.context, 0, stored.cast(), Some(drop_cached)) };
        value
    }
}

unsafe extern "C" fn drop_cached(stored: *mut c_void) {
    // SAFETY: `Call::cached` allocated the box, and SQLite does not use it again.
    drop(unsafe { Box::from_raw(stored.cast::<CachedValue>()) });
}

/// Registers `function` as the deterministic SQL function `name`, which takes `argument_count` arguments.
pub(crate) fn register(
    connection: &Connection,
    name: &CStr,
    argument_count: c_int,
    function: &'static ScalarFunction,
) -> rusqlite::Result<()> {
    let flags = ffi::SQLITE_UTF8 | ffi::SQLITE_DETERMINISTIC | ffi::SQLITE_INNOCUOUS;
    let data = ptr::from_ref(function).cast_mut().cast();
    // SAFETY: the handle is alive, and `data` is static and is only read.
    let code = unsafe {
        let db = connection.handle();
        let name = name.as_ptr();
        ffi::sqlite3_create_function_v2(db, name, argument_count, flags, data, Some(call), None, None, None)
    };
    match code {
        ffi::SQLITE_OK => Ok(()),
        code => Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), None)),
    }
}

unsafe extern "C" fn call(context: *mut ffi::sqlite3_context, count: c_int, values: *mut *mut ffi::sqlite3_value) {
    // SAFETY: `register` made a `ScalarFunction` the user data. SQLite passes `count` arguments, which stay valid until
    // this function returns, and copies the result.
    unsafe {
        let function = *ffi::sqlite3_user_data(context).cast::<ScalarFunction>();
        let values = slice::from_raw_parts(values, count as usize);
        let arguments: Option<Vec<_>> = values.iter().map(|value| statement::read_value(*value)).collect();
        let Some(arguments) = &arguments else {
            return ffi::sqlite3_result_error_nomem(context);
        };
        let result = panic::catch_unwind(AssertUnwindSafe(|| function(&Call { context, arguments })));
        let copy = ffi::SQLITE_TRANSIENT();
        match result.unwrap_or_else(|_| Err(CallError::Message("the function panicked".to_owned()))) {
            Ok(Value::Null) => {}
            Ok(Value::Integer(number)) => ffi::sqlite3_result_int64(context, number),
            Ok(Value::Real(number)) => ffi::sqlite3_result_double(context, number),
            Ok(Value::Text(text)) => {
                let encoding = ffi::SQLITE_UTF8 as u8;
                ffi::sqlite3_result_text64(context, text.as_ptr().cast(), text.len() as u64, copy, encoding);
            }
            Ok(Value::Blob(blob)) => ffi::sqlite3_result_blob64(context, blob.as_ptr().cast(), blob.len() as u64, copy),
            Err(CallError::OutOfMemory) => ffi::sqlite3_result_error_nomem(context),
            Err(CallError::Message(message)) => {
                let length = c_int::try_from(message.len()).unwrap_or(c_int::MAX);
                ffi::sqlite3_result_error(context, message.as_ptr().cast(), length);
            }
        }
    }
}
