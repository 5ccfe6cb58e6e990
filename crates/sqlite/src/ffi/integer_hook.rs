//! Lets a closure replace a number that SQLite would otherwise take from the machine that it runs on.
//!
//! A patch looks up the hook in the connection's client data, and calls the function pointer at its start.

use std::ffi::{CStr, c_void};

use rusqlite::{Connection, ffi};

use crate::callbacks::time_zone::SharedTimeZone;
use crate::error::Error;

/// A number that a hook replaces.
#[derive(Clone, Copy, Debug)]
pub(crate) enum IntegerHook {
    /// Adds the time zone's offset to a Unix time in seconds; see `local-time.patch`.
    LocalTime,
    /// Chooses a rowid for a table that contains the largest one; see `random-rowid.patch`.
    RandomRowid,
}

#[repr(C)]
struct InstalledHook<F> {
    call: unsafe extern "C" fn(*mut c_void, i64) -> i64,
    replace: F,
}

/// Makes `connection` use `zone`, and follow its changes.
pub(crate) fn install_time_zone(connection: &Connection, zone: SharedTimeZone) -> Result<(), Error> {
    let installed = IntegerHook::LocalTime.install(connection, move |time_s| zone.to_local_time(time_s));
    installed.map_err(Error::sqlite("set the time zone"))
}

impl IntegerHook {
    /// Makes `connection` call `replace`, instead of any earlier closure. Fails only if memory runs out.
    pub(crate) fn install<F>(self, connection: &Connection, replace: F) -> rusqlite::Result<()>
    where
        F: Fn(i64) -> i64 + Send + 'static,
    {
        unsafe extern "C" fn call<F: Fn(i64) -> i64>(hook: *mut c_void, number: i64) -> i64 {
            // SAFETY: the patch passes the client data, which is the box below.
            unsafe { ((*hook.cast::<InstalledHook<F>>()).replace)(number) }
        }
        unsafe extern "C" fn destroy<F>(hook: *mut c_void) {
            // SAFETY: SQLite passes the box below exactly once.
            drop(unsafe { Box::from_raw(hook.cast::<InstalledHook<F>>()) });
        }
        let hook = Box::into_raw(Box::new(InstalledHook {
            call: call::<F>,
            replace,
        }));
        // SAFETY: the handle is alive, and the key ends with NUL. SQLite owns the hook even if the call fails.
        match unsafe {
            ffi::sqlite3_set_clientdata(
                connection.handle(),
                self.key().as_ptr(),
                hook.cast(),
                Some(destroy::<F>),
            )
        } {
            ffi::SQLITE_OK => Ok(()),
            code => Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), None)),
        }
    }

    fn key(self) -> &'static CStr {
        match self {
            Self::LocalTime => c"quorlite_local_time",
            Self::RandomRowid => c"quorlite_random_rowid",
        }
    }
}
