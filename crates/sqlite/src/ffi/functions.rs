//! Overrides SQL functions that are nondeterministic across replicas or can take too long.
//!
//! | Functions | Replacement | Connections |
//! | --- | --- | --- |
//! | `random()`, `randomblob()` | a generator seeded by the log entry | the writer |
//! | `changes()`, `total_changes()` | the replicated counters | the writer |
//! | `sqlite_version()`, etc. | the same results, but an error in a write | the writer |
//! | `instr()`, `replace()`, `trim()`, etc. | linear-time implementations with the same results | all connections |
//! | `sin()`, `exp()`, `log()`, etc. | the bundled `libm` | all connections |
//!
//! `last_insert_rowid()` needs no override, because SQLite provides a setter for it.
#![allow(unsafe_code)]

use std::ffi::{CStr, c_int, c_void};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::{ptr, slice};

use memchr::memmem;
use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::{Connection, ffi};

use self::trim::{CharacterSet, Span, is_continuation_byte};
use crate::callbacks::state::CallbackState;
use crate::error::Error;

#[cfg(test)]
mod tests;
mod trim;

/// The context of a function call, as SQLite passes it to the callback.
type Call = *mut ffi::sqlite3_context;
/// A function argument.
type Value = *mut ffi::sqlite3_value;
/// The callback that implements a function.
type Callback = unsafe extern "C" fn(Call, c_int, *mut Value);

/// Flags shared by all overrides. `SQLITE_INNOCUOUS` allows defaults, views and triggers to use a function.
const FUNCTION_FLAGS: c_int = ffi::SQLITE_UTF8 | ffi::SQLITE_INNOCUOUS;

/// The linear-time functions, as name, argument count and callback.
///
/// Their results are byte-for-byte identical to those of SQLite's built-in versions, which take quadratic time in the
/// worst case. They spend all of that time in a single VM step, so neither a timeout nor a cancellation can stop them.
static LINEAR_TIME_FUNCTIONS: &[(&CStr, c_int, Callback)] = &[
    (c"instr", 2, instr),
    (c"replace", 3, replace),
    (c"ltrim", 2, trim_start),
    (c"rtrim", 2, trim_end),
    (c"trim", 2, trim_both_ends),
];

/// The memory that SQLite's `trim()` needs on 64 bits for each character to remove. It fails if the total exceeds the
/// length limit.
const TRIM_BYTES_PER_CHARACTER: usize = 12;

/// Installs the functions in [`LINEAR_TIME_FUNCTIONS`].
pub(crate) fn install_linear_time_functions(connection: &Connection) -> Result<(), Error> {
    for (name, arguments, callback) in LINEAR_TIME_FUNCTIONS {
        register_pure_function(connection, name, *arguments, ptr::null(), *callback)?;
    }
    Ok(())
}

/// Installs the writer's versions of `random()`, `randomblob()`, `changes()` and `total_changes()`, which use the state
/// in `context`.
pub(crate) fn install_functions(connection: &Connection, context: &Arc<CallbackState>) -> Result<(), Error> {
    // These are not marked deterministic, so SQLite still rejects them in indexes and generated columns.
    register_function(connection, context, c"random", 0, FUNCTION_FLAGS, random)?;
    register_function(connection, context, c"randomblob", 1, FUNCTION_FLAGS, random_blob)?;
    register_function(connection, context, c"changes", 0, FUNCTION_FLAGS, changes)?;
    register_function(connection, context, c"total_changes", 0, FUNCTION_FLAGS, total_changes)
}

/// The functions without arguments that describe the build, and the flags with which they are originally registered.
const BUILD_CONSTANTS: [(&str, FunctionFlags); 5] = [
    ("sqlite_version", FunctionFlags::empty()),
    ("sqlite_source_id", FunctionFlags::empty()),
    ("fts5_source_id", FunctionFlags::SQLITE_DETERMINISTIC),
    ("vec_version", FunctionFlags::SQLITE_DETERMINISTIC),
    ("vec_debug", FunctionFlags::SQLITE_DETERMINISTIC),
];

/// Makes the functions that describe the build fail while [`CallbackState::is_writing`]. The authorizer could not do
/// that, because it does not see the calls in CHECK constraints, indexes and generated columns. Call this after loading
/// the extensions.
pub(crate) fn install_build_functions(connection: &Connection, context: &Arc<CallbackState>) -> Result<(), Error> {
    for (name, flags) in BUILD_CONSTANTS {
        let value: rusqlite::types::Value =
            match connection.query_row(&format!("SELECT {name}()"), [], |row| row.get(0)) {
                Ok(value) => value,
                // The function's extension is not enabled.
                Err(rusqlite::Error::SqlInputError { error, .. } | rusqlite::Error::SqliteFailure(error, _))
                    if error.extended_code.get() == ffi::SQLITE_ERROR =>
                {
                    continue;
                }
                Err(error) => return Err(Error::sqlite("read the version of SQLite")(error)),
            };
        let context = Arc::clone(context);
        let function = move |_: &mut Context<'_>| {
            if context.is_writing() {
                return Err(rusqlite::Error::UserFunctionError(build_function_message(name).into()));
            }
            Ok(value.clone())
        };
        let flags = flags | FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
        connection
            .create_scalar_function(name, 0, flags, function)
            .map_err(Error::sqlite("register a SQL function"))?;
    }
    register_function(
        connection,
        context,
        c"sqlite_compileoption_get",
        1,
        FUNCTION_FLAGS,
        get_compile_option,
    )?;
    register_function(
        connection,
        context,
        c"sqlite_compileoption_used",
        1,
        FUNCTION_FLAGS,
        has_compile_option,
    )
}

fn build_function_message(name: &str) -> String {
    format!(
        "{name}() can differ between nodes and cannot be used in a write; compute its value in a query and write the \
         result"
    )
}

unsafe extern "C" fn get_compile_option(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered with `register_function` as a one-argument function. SQLite copies the message.
    // The option is a static string or null.
    unsafe {
        if callback_state(call).is_writing() {
            let message = build_function_message("sqlite_compileoption_get");
            return ffi::sqlite3_result_error(call, message.as_ptr().cast(), message.len() as c_int);
        }
        let option = ffi::sqlite3_compileoption_get(ffi::sqlite3_value_int(*values));
        ffi::sqlite3_result_text(call, option, -1, ffi::SQLITE_STATIC());
    }
}

unsafe extern "C" fn has_compile_option(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered with `register_function` as a one-argument function. SQLite copies the message.
    // The name is NUL-terminated unless it is null.
    unsafe {
        if callback_state(call).is_writing() {
            let message = build_function_message("sqlite_compileoption_used");
            return ffi::sqlite3_result_error(call, message.as_ptr().cast(), message.len() as c_int);
        }
        let name = ffi::sqlite3_value_text(*values);
        if !name.is_null() {
            ffi::sqlite3_result_int(call, ffi::sqlite3_compileoption_used(name.cast()));
        }
    }
}

fn register_function(
    connection: &Connection,
    context: &Arc<CallbackState>,
    name: &CStr,
    arguments: c_int,
    flags: c_int,
    callback: Callback,
) -> Result<(), Error> {
    let data = Arc::into_raw(Arc::clone(context)).cast_mut().cast::<c_void>();
    // SAFETY: the handle is alive. SQLite takes ownership of `data` and passes it to `release_context` exactly once,
    // even on failure.
    let code = unsafe {
        ffi::sqlite3_create_function_v2(
            connection.handle(),
            name.as_ptr(),
            arguments,
            flags,
            data,
            Some(callback),
            None,
            None,
            Some(release_context),
        )
    };
    match code {
        ffi::SQLITE_OK => Ok(()),
        code => Err(Error::sqlite("register a SQL function")(
            rusqlite::Error::SqliteFailure(ffi::Error::new(code), None),
        )),
    }
}

unsafe extern "C" fn release_context(data: *mut c_void) {
    // SAFETY: `data` came from `Arc::into_raw` and is released only once.
    drop(unsafe { Arc::from_raw(data.cast::<CallbackState>().cast_const()) });
}

/// Returns the [`CallbackState`] that the called SQL function was registered with.
///
/// # Safety
///
/// `call` must be the `sqlite3_context` of a function registered with [`register_function`].
unsafe fn callback_state<'a>(call: Call) -> &'a CallbackState {
    // SAFETY: the function's user data is a `CallbackState`, which stays alive as long as the function is registered.
    unsafe { &*ffi::sqlite3_user_data(call).cast::<CallbackState>() }
}

unsafe extern "C" fn random(call: Call, _: c_int, _: *mut Value) {
    // SAFETY: this callback is registered with `register_function`, as `callback_state` requires.
    unsafe { ffi::sqlite3_result_int64(call, callback_state(call).next_random()) }
}

unsafe extern "C" fn random_blob(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered with `register_function` as a one-argument function, so `values` has one
    // element. SQLite takes ownership of the blob and frees it with `sqlite3_free`.
    unsafe {
        let length = usize::try_from(ffi::sqlite3_value_int64(*values).max(1)).unwrap_or(usize::MAX);
        if length > value_length_max(call) {
            return ffi::sqlite3_result_error_toobig(call);
        }
        let blob = ffi::sqlite3_malloc64(length as u64).cast::<u8>();
        if blob.is_null() {
            return ffi::sqlite3_result_error_nomem(call);
        }
        blob.write_bytes(0, length);
        callback_state(call).fill_random(slice::from_raw_parts_mut(blob, length));
        ffi::sqlite3_result_blob64(call, blob.cast(), length as u64, Some(free));
    }
}

unsafe extern "C" fn free(memory: *mut c_void) {
    // SAFETY: `memory` was allocated with `sqlite3_malloc64`.
    unsafe { ffi::sqlite3_free(memory) }
}

/// Implements `changes()`. The writer sets SQLite's own counter to the session's value before each statement.
unsafe extern "C" fn changes(call: Call, _: c_int, _: *mut Value) {
    // SAFETY: this callback is registered with `register_function`, as `callback_state` requires.
    unsafe {
        let local = ffi::sqlite3_changes64(ffi::sqlite3_context_db_handle(call));
        let count = if local == 0 {
            callback_state(call).changes_instead_of_zero.load(Relaxed)
        } else {
            local
        };
        ffi::sqlite3_result_int64(call, count);
    }
}

unsafe extern "C" fn total_changes(call: Call, _: c_int, _: *mut Value) {
    // SAFETY: this callback is registered with `register_function`, as `callback_state` requires.
    unsafe {
        let local = ffi::sqlite3_total_changes64(ffi::sqlite3_context_db_handle(call));
        let offset = callback_state(call).total_changes_offset.load(Relaxed);
        ffi::sqlite3_result_int64(call, local.wrapping_add(offset));
    }
}

/// A function of one double.
type UnaryMathFunction = fn(f64) -> f64;
/// A function of two doubles.
type BinaryMathFunction = fn(f64, f64) -> f64;

/// Math functions with one argument. Each is registered with a pointer to its function in this table as the SQLite user
/// data, so that one callback can serve them all.
static UNARY_FUNCTIONS: &[(&CStr, UnaryMathFunction)] = &[
    (c"exp", libm::exp),
    (c"acos", libm::acos),
    (c"asin", libm::asin),
    (c"atan", libm::atan),
    (c"cos", libm::cos),
    (c"sin", libm::sin),
    (c"tan", libm::tan),
    (c"cosh", libm::cosh),
    (c"sinh", libm::sinh),
    (c"tanh", libm::tanh),
    (c"acosh", libm::acosh),
    (c"asinh", libm::asinh),
    (c"atanh", libm::atanh),
];
/// Math functions with two arguments.
static BINARY_FUNCTIONS: &[(&CStr, BinaryMathFunction)] =
    &[(c"pow", libm::pow), (c"power", libm::pow), (c"atan2", libm::atan2)];
/// Logarithms with one argument. They return NULL unless the argument is positive.
static LOGARITHMS: &[(&CStr, UnaryMathFunction)] = &[
    (c"ln", libm::log),
    (c"log", libm::log10),
    (c"log10", libm::log10),
    (c"log2", libm::log2),
];

/// Replaces the connection's math functions with the bundled `libm` implementations.
///
/// The C library selects CPU-specific code for `sin`, `exp`, `pow` and similar functions, and the results can differ in
/// the last bit. That would make replicas diverge (invariant D3). `sqrt`, `ceil`, `floor`, `trunc`, `mod`, `radians`,
/// `degrees` and `pi` are exact or use only basic IEEE 754 arithmetic, so they are not replaced. Types, NULLs and
/// numeric text are handled as in SQLite's `math1Func`, `math2Func` and `logFunc`.
pub(crate) fn install_math_functions(connection: &Connection) -> Result<(), Error> {
    for (name, function) in UNARY_FUNCTIONS {
        register_pure_function(connection, name, 1, ptr::from_ref(function).cast(), call_unary)?;
    }
    for (name, function) in BINARY_FUNCTIONS {
        register_pure_function(connection, name, 2, ptr::from_ref(function).cast(), call_binary)?;
    }
    for (name, function) in LOGARITHMS {
        register_pure_function(connection, name, 1, ptr::from_ref(function).cast(), call_logarithm)?;
    }
    register_pure_function(connection, c"log", 2, ptr::null(), logarithm_to_base)
}

fn register_pure_function(
    connection: &Connection,
    name: &CStr,
    arguments: c_int,
    data: *const c_void,
    callback: Callback,
) -> Result<(), Error> {
    let flags = FUNCTION_FLAGS | ffi::SQLITE_DETERMINISTIC;
    // SAFETY: the handle is alive while `connection` is borrowed, `data` is null or points into a static table, the
    // callbacks have the signature that SQLite expects, and there is no destructor.
    let code = unsafe {
        ffi::sqlite3_create_function_v2(
            connection.handle(),
            name.as_ptr(),
            arguments,
            flags,
            data.cast_mut(),
            Some(callback),
            None,
            None,
            None,
        )
    };
    if code == ffi::SQLITE_OK {
        return Ok(());
    }
    Err(Error::sqlite("register a SQL function")(
        rusqlite::Error::SqliteFailure(ffi::Error::new(code), None),
    ))
}

/// Returns the number in `value`, or `None` if the value is not numeric, in which case SQLite's own math functions
/// return NULL.
///
/// # Safety
///
/// `value` must be an argument of the SQL function call that is currently executing.
unsafe fn numeric_value(value: Value) -> Option<f64> {
    // SAFETY: the caller passes a function argument, which stays valid until the callback returns (a "protected"
    // `sqlite3_value` in SQLite's terms).
    unsafe {
        match ffi::sqlite3_value_numeric_type(value) {
            ffi::SQLITE_INTEGER | ffi::SQLITE_FLOAT => Some(ffi::sqlite3_value_double(value)),
            _ => None,
        }
    }
}

unsafe extern "C" fn call_unary(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a one-argument function, so `values` has one element. The user data points
    // to a `UnaryMathFunction` in a static table.
    unsafe {
        let function = *ffi::sqlite3_user_data(call).cast::<UnaryMathFunction>();
        if let Some(x) = numeric_value(*values) {
            ffi::sqlite3_result_double(call, function(x));
        }
    }
}

unsafe extern "C" fn call_binary(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a two-argument function, so `values` has two elements. The user data
    // points to a `BinaryMathFunction` in a static table.
    unsafe {
        let function = *ffi::sqlite3_user_data(call).cast::<BinaryMathFunction>();
        if let (Some(x), Some(y)) = (numeric_value(*values), numeric_value(*values.add(1))) {
            ffi::sqlite3_result_double(call, function(x, y));
        }
    }
}

unsafe extern "C" fn call_logarithm(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a one-argument function, so `values` has one element. The user data points
    // to a `UnaryMathFunction` in a static table.
    unsafe {
        let function = *ffi::sqlite3_user_data(call).cast::<UnaryMathFunction>();
        if let Some(x) = numeric_value(*values).filter(|x| *x > 0.0) {
            ffi::sqlite3_result_double(call, function(x));
        }
    }
}

/// Implements `log(B, X)`, the base-B logarithm of X. As in SQLite's version, both arguments must be numeric.
unsafe extern "C" fn logarithm_to_base(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a two-argument function, so `values` has two elements.
    unsafe {
        let Some(base) = numeric_value(*values).filter(|base| *base > 0.0).map(libm::log) else {
            return;
        };
        if let Some(x) = numeric_value(*values.add(1))
            && base != 0.0
            && x > 0.0
        {
            ffi::sqlite3_result_double(call, libm::log(x) / base);
        }
    }
}

/// A copy of an argument, which can be converted to another type without modifying the original.
struct ArgumentCopy(Value);

impl ArgumentCopy {
    /// Copies `value`. Returns `None` if there is not enough memory.
    ///
    /// # Safety
    ///
    /// `value` must be an argument of the SQL function call that is currently executing.
    unsafe fn new(value: Value) -> Option<Self> {
        // SAFETY: guaranteed by the caller.
        let copy = unsafe { ffi::sqlite3_value_dup(value) };
        (!copy.is_null()).then(|| Self(copy))
    }
}

impl Drop for ArgumentCopy {
    fn drop(&mut self) {
        // SAFETY: the value came from `sqlite3_value_dup`.
        unsafe { ffi::sqlite3_value_free(self.0) }
    }
}

/// Returns a value as text, or `None` if it is NULL or the conversion runs out of memory.
///
/// # Safety
///
/// `value` must be valid, and must not be converted to another type while the text is in use.
unsafe fn value_text<'a>(value: Value) -> Option<&'a [u8]> {
    // SAFETY: guaranteed by the caller. The length is read after the pointer, as SQLite requires.
    unsafe {
        let text = ffi::sqlite3_value_text(value);
        let length = ffi::sqlite3_value_bytes(value);
        (!text.is_null()).then(|| slice::from_raw_parts(text, length as usize))
    }
}

/// Returns a value as a BLOB. The result is empty if expanding a `zeroblob()` runs out of memory, which SQLite then
/// reports as the statement's error.
///
/// # Safety
///
/// Same as [`value_text`].
unsafe fn value_blob<'a>(value: Value) -> &'a [u8] {
    // SAFETY: guaranteed by the caller.
    unsafe {
        let blob = ffi::sqlite3_value_blob(value).cast::<u8>();
        let length = ffi::sqlite3_value_bytes(value);
        if blob.is_null() {
            return &[];
        }
        slice::from_raw_parts(blob, length as usize)
    }
}

/// Returns the connection's maximum length of a string or BLOB in bytes (`SQLITE_LIMIT_LENGTH`).
///
/// # Safety
///
/// `call` must be the `sqlite3_context` of the SQL function call that is currently executing.
unsafe fn value_length_max(call: Call) -> usize {
    // SAFETY: guaranteed by the caller. A negative value reads the limit without changing it.
    let limit = unsafe { ffi::sqlite3_limit(ffi::sqlite3_context_db_handle(call), ffi::SQLITE_LIMIT_LENGTH, -1) };
    usize::try_from(limit).unwrap_or(0)
}

/// Sets the result of the SQL function to a string of `length` bytes. `fill` writes the content of the string.
///
/// # Safety
///
/// `call` must be the `sqlite3_context` of the SQL function call that is currently executing.
unsafe fn set_text_result(call: Call, length: usize, fill: impl FnOnce(&mut [u8])) {
    // SAFETY: guaranteed by the caller. SQLite takes ownership of the string and frees it with `sqlite3_free`.
    unsafe {
        let text = ffi::sqlite3_malloc64(length as u64 + 1).cast::<u8>();
        if text.is_null() {
            return ffi::sqlite3_result_error_nomem(call);
        }
        text.write_bytes(0, length + 1);
        fill(slice::from_raw_parts_mut(text, length));
        ffi::sqlite3_result_text64(call, text.cast(), length as u64, Some(free), ffi::SQLITE_UTF8 as u8);
    }
}

unsafe extern "C" fn instr(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a two-argument function, so `values` has two elements. Any `ArgumentCopy`
    // outlives the slices that are borrowed from it.
    unsafe {
        let value = *values;
        let pattern = *values.add(1);
        let types = (ffi::sqlite3_value_type(value), ffi::sqlite3_value_type(pattern));
        if types.0 == ffi::SQLITE_NULL || types.1 == ffi::SQLITE_NULL {
            return;
        }
        if ffi::sqlite3_value_bytes(pattern) == 0 {
            return ffi::sqlite3_result_int(call, 1);
        }
        let at = match (types.0 == ffi::SQLITE_BLOB, types.1 == ffi::SQLITE_BLOB) {
            (true, true) => {
                let value = value_blob(value);
                let pattern = value_blob(pattern);
                byte_position(value, pattern)
            }
            (is_blob, other_is_blob) => {
                // Reading a BLOB as text converts it in place. If only one argument is a BLOB, work on copies so that
                // the original arguments keep their types.
                let copies = if is_blob == other_is_blob {
                    None
                } else {
                    let Some(copies) = ArgumentCopy::new(value).zip(ArgumentCopy::new(pattern)) else {
                        return ffi::sqlite3_result_error_nomem(call);
                    };
                    Some(copies)
                };
                let (value, pattern) = copies
                    .as_ref()
                    .map_or((value, pattern), |copies| (copies.0.0, copies.1.0));
                let (Some(value), Some(pattern)) = (value_text(value), value_text(pattern)) else {
                    return ffi::sqlite3_result_error_nomem(call);
                };
                char_position(value, pattern)
            }
        };
        ffi::sqlite3_result_int64(call, at as i64);
    }
}

unsafe extern "C" fn replace(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a three-argument function, so `values` has three elements.
    unsafe {
        let Some(value) = value_text(*values) else { return };
        let Some(pattern) = value_text(*values.add(1)) else {
            return;
        };
        // Like SQLite, treat a pattern that starts with NUL as empty.
        if pattern.first().is_none_or(|first| *first == 0) {
            return ffi::sqlite3_result_text64(
                call,
                value.as_ptr().cast(),
                value.len() as u64,
                ffi::SQLITE_TRANSIENT(),
                ffi::SQLITE_UTF8 as u8,
            );
        }
        let Some(replacement) = value_text(*values.add(2)) else {
            return;
        };
        // As in SQLite's `replace()`, the input must fit within the length limit including its terminating NUL, while
        // the result must fit only without the NUL.
        let limit = value_length_max(call);
        let fits = value.len() < limit;
        let length = if fits {
            replaced_length(value, pattern, replacement)
        } else {
            0
        };
        if !fits || length > limit {
            return ffi::sqlite3_result_error_toobig(call);
        }
        set_text_result(call, length, |text| replace_bytes(value, pattern, replacement, text));
    }
}

unsafe extern "C" fn trim_start(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a two-argument function.
    unsafe { trim_with(call, values, |set, value| set.trim_start(value)) }
}

unsafe extern "C" fn trim_end(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a two-argument function.
    unsafe { trim_with(call, values, |set, value| set.trim_end(value)) }
}

unsafe extern "C" fn trim_both_ends(call: Call, _: c_int, values: *mut Value) {
    // SAFETY: this callback is registered as a two-argument function.
    unsafe { trim_with(call, values, |set, value| set.trim_end(set.trim_start(value))) }
}

/// Sets the result to the first argument, after `remove` has removed the characters of the second argument from it.
///
/// # Safety
///
/// `call` and `values` must belong to the call of a two-argument SQL function that is currently executing.
unsafe fn trim_with(call: Call, values: *mut Value, remove: for<'v> fn(&CharacterSet<'_>, &'v [u8]) -> &'v [u8]) {
    // SAFETY: guaranteed by the caller. `memory` is aligned to 8 bytes and zeroed, which makes valid `Span`s, and is
    // freed after their last use. SQLite copies the result.
    unsafe {
        let Some(value) = value_text(*values) else { return };
        let Some(characters) = value_text(*values.add(1)) else {
            return;
        };
        // Like SQLite, ignore the characters after a NUL.
        let characters = &characters[..memchr::memchr(0, characters).unwrap_or(characters.len())];
        if trim::split_characters(characters).count() > value_length_max(call) / TRIM_BYTES_PER_CHARACTER {
            return ffi::sqlite3_result_error_toobig(call);
        }
        // Allocate through SQLite, so that the memory counts toward the statement's limit.
        let count = trim::count_sequences(characters);
        let memory = ffi::sqlite3_malloc64((size_of::<Span>() * count.max(1)) as u64).cast::<Span>();
        if memory.is_null() {
            return ffi::sqlite3_result_error_nomem(call);
        }
        memory.write_bytes(0, count);
        let set = CharacterSet::new(characters, slice::from_raw_parts_mut(memory, count));
        let trimmed = remove(&set, value);
        ffi::sqlite3_free(memory.cast());
        ffi::sqlite3_result_text64(
            call,
            trimmed.as_ptr().cast(),
            trimmed.len() as u64,
            ffi::SQLITE_TRANSIENT(),
            ffi::SQLITE_UTF8 as u8,
        );
    }
}

/// Returns the 1-based byte position of the first occurrence of `pattern` in `value`, or 0 if there is none.
///
/// `pattern` must not be empty. The same applies to [`replaced_length`] and [`replace_bytes`].
fn byte_position(value: &[u8], pattern: &[u8]) -> usize {
    memmem::find(value, pattern).map_or(0, |at| at + 1)
}

/// Returns the 1-based character position of the first occurrence of `pattern` in `value`, or 0 if there is none.
///
/// As in SQLite, a match can start only at a character boundary: the first byte, or any byte that is not a UTF-8
/// continuation byte.
fn char_position(value: &[u8], pattern: &[u8]) -> usize {
    let at = match pattern.first() {
        // In a UTF-16 database, a BLOB of one byte becomes an empty string. SQLite then searches for the NUL at its
        // end.
        None => Some(memchr::memchr(0, value).unwrap_or(value.len())),
        Some(first) if is_continuation_byte(*first) => value.starts_with(pattern).then_some(0),
        Some(_) => memmem::find(value, pattern),
    };
    match at {
        None => 0,
        Some(0) => 1,
        Some(at) => 2 + value[1..at].iter().filter(|byte| !is_continuation_byte(**byte)).count(),
    }
}

/// Returns the length of `value` after replacing every `pattern` with `replacement`, at most `usize::MAX`.
fn replaced_length(value: &[u8], pattern: &[u8], replacement: &[u8]) -> usize {
    let count = memmem::find_iter(value, pattern).count();
    (value.len() - count * pattern.len()).saturating_add(count.saturating_mul(replacement.len()))
}

/// Writes `value` to `out` with every `pattern` replaced. The length of `out` must be [`replaced_length`].
fn replace_bytes(value: &[u8], pattern: &[u8], replacement: &[u8], out: &mut [u8]) {
    let mut from = 0;
    let mut to = 0;
    let mut put = |bytes: &[u8]| {
        out[to..to + bytes.len()].copy_from_slice(bytes);
        to += bytes.len();
    };
    for at in memmem::find_iter(value, pattern) {
        put(&value[from..at]);
        put(replacement);
        from = at + pattern.len();
    }
    put(&value[from..]);
}
