//! Disables functions that shared libraries have registered; see `library-functions.patch`.
//!
//! A disabled function keeps its registration, and only its callback is replaced. The library's destructor therefore
//! runs when the connection closes, as the library expects. Every call fails, including calls that an authorizer would
//! not see, e.g. in a CHECK constraint.

use std::ffi::{CStr, c_char, c_int, c_void};

use rusqlite::{Connection, ffi};

type Callback = unsafe extern "C" fn(*mut ffi::sqlite3_context, c_int, *mut *mut ffi::sqlite3_value);

/// One variant of a library's function. Each argument count and text encoding is a variant of its own.
pub(crate) struct LibraryFunction<'a> {
    /// The name in lowercase.
    pub(crate) name: &'a str,
    pub(crate) is_scalar: bool,
    pub(crate) is_deterministic: bool,
}

/// Why a function is disabled, which determines its error message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DisableReason {
    /// No client may call the function.
    Unsafe,
    /// The connection executes writes, and the function is not deterministic.
    Nondeterministic,
    /// The connection belongs to users with a table restriction, and the function is not deterministic.
    RestrictedUser,
}

/// Returns the reason to disable a function, or `None` to leave it unchanged.
pub(crate) type DisableRule = fn(&LibraryFunction<'_>) -> Option<DisableReason>;

/// Disables the libraries' functions that `rule` selects. They become nondeterministic scalar functions. No statement
/// may be running on `connection`.
pub(crate) fn disable(connection: &Connection, mut rule: DisableRule) {
    type Select = unsafe extern "C" fn(*mut c_void, *const c_char, c_int, c_int) -> Option<Callback>;
    unsafe extern "C" {
        fn quorlite_swap_library_functions(db: *mut ffi::sqlite3, select: Select, rule: *mut c_void);
    }
    // SAFETY: the handle is alive, and only this thread uses it. `rule` is used only during the call.
    unsafe { quorlite_swap_library_functions(connection.handle(), select_callback, (&raw mut rule).cast()) }
}

unsafe extern "C" fn select_callback(
    rule: *mut c_void,
    name: *const c_char,
    is_scalar: c_int,
    is_deterministic: c_int,
) -> Option<Callback> {
    // SAFETY: `disable` passes a pointer to its rule, and SQLite passes a NUL-terminated name.
    let (rule, name) = unsafe { (*rule.cast::<DisableRule>(), CStr::from_ptr(name)) };
    let function = LibraryFunction {
        name: &name.to_string_lossy(),
        is_scalar: is_scalar != 0,
        is_deterministic: is_deterministic != 0,
    };
    Some(match rule(&function)? {
        DisableReason::Unsafe => reject_unsafe,
        DisableReason::Nondeterministic => reject_nondeterministic,
        DisableReason::RestrictedUser => reject_restricted,
    })
}

unsafe extern "C" fn reject_unsafe(call: *mut ffi::sqlite3_context, _: c_int, _: *mut *mut ffi::sqlite3_value) {
    // SAFETY: only `select_callback` returns this callback.
    unsafe { fail_call(call, |name| format!("not authorized to use function: {name}")) }
}

unsafe extern "C" fn reject_nondeterministic(
    call: *mut ffi::sqlite3_context,
    _: c_int,
    _: *mut *mut ffi::sqlite3_value,
) {
    let describe = |name: &str| {
        format!(
            "{name}() is not deterministic and cannot be used in a write; compute its value in a query and write the \
             result"
        )
    };
    // SAFETY: only `select_callback` returns this callback.
    unsafe { fail_call(call, describe) }
}

unsafe extern "C" fn reject_restricted(call: *mut ffi::sqlite3_context, _: c_int, _: *mut *mut ffi::sqlite3_value) {
    let describe = |name: &str| {
        format!(
            "not authorized to use function: {name}; users restricted to specific tables can call only the \
             deterministic functions of a library"
        )
    };
    // SAFETY: only `select_callback` returns this callback.
    unsafe { fail_call(call, describe) }
}

/// Fails `call` with the message that `describe` derives from the function's name.
///
/// # Safety
///
/// `call` must be the running call of a function that [`disable`] has disabled.
unsafe fn fail_call(call: *mut ffi::sqlite3_context, describe: fn(&str) -> String) {
    // SAFETY: the user data of a disabled function is its NUL-terminated name. SQLite copies the message.
    unsafe {
        let message = describe(&CStr::from_ptr(ffi::sqlite3_user_data(call).cast()).to_string_lossy());
        ffi::sqlite3_result_error(call, message.as_ptr().cast(), message.len() as c_int);
    }
}
