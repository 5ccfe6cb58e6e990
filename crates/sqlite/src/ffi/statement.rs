//! Runs prepared statements: caches them by their text, binds values and returns cells without copying them.
//!
//! ```text
//!  CachedConnection ──prepare──► Statement ──begin──► Execution ──bind, step──► cells
//!         ▲                          │                    │
//!         └──────cached by text──────┘◄──reset, cleared───┘
//! ```
//!
//! Invariants:
//! * A statement that is not being executed is reset: it holds no lock and no snapshot.
//! * Values are bound by pointer, and never read after the [`Execution`] that they were bound for. Only an execution
//!   steps, and each clears the bindings before it begins.

#![allow(unsafe_code)]

use std::cell::{Cell, RefCell};
use std::ffi::{CStr, CString, c_char, c_int};
use std::marker::PhantomData;
use std::ptr::{self, NonNull};
use std::slice;
use std::sync::Arc;

use command::rows::{CellRef, Columns};
use rusqlite::{Connection, ffi};

use crate::ffi::connection;
use crate::limits::{Accounting, HeldMemory};
use crate::read::inline::LruCache;
use crate::{error, limits};

/// Longer texts are not cached. They are bulk loads, which are rarely sent twice, and would replace many short ones.
const CACHED_TEXT_BYTES_MAX: usize = 16 * 1024;

/// Maximum memory of a cached statement. A short text has a long program if it uses a large view or trigger.
const CACHED_STATEMENT_BYTES_MAX: c_int = 256 * 1024;

/// Bytes of schema and statements that a connection may keep without being counted.
const UNCOUNTED_BYTES: usize = 1 << 20;

/// Bytes by which the memory of a connection may have changed before it is measured again.
const DRIFT_BYTES_MAX: u64 = 256 * 1024;

/// A connection with a cache of its prepared statements.
pub struct CachedConnection {
    // Before the connection, so that its statements are finalized before it closes.
    cache: RefCell<LruCache<Raw>>,
    /// BEGIN and COMMIT. They are not in the cache, where a user's text would find them.
    controls: RefCell<Controls>,
    connection: Connection,
    /// Bytes of the schema and the statements beyond [`UNCOUNTED_BYTES`], as last measured.
    retained: Cell<usize>,
    /// The reservation of `retained` among the memory for reads; empty for the writer.
    held: RefCell<HeldMemory>,
    /// Bytes that were taken or given back since they were measured.
    drift: Cell<u64>,
}

#[derive(Default)]
struct Controls {
    begin: Option<Raw>,
    commit: Option<Raw>,
}

/// A statement that opens or closes a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Control {
    /// `BEGIN`, which takes no snapshot yet.
    Begin,
    /// `COMMIT`
    Commit,
}

/// A prepared statement, which returns to the cache of its connection when it is dropped.
pub struct Statement<'s> {
    cached_connection: &'s CachedConnection,
    /// `None` only while it is being dropped.
    raw: Option<Raw>,
    /// The text to cache the statement under; `None` when it is not cached.
    key: Option<Arc<str>>,
}

/// A run of a statement, from its bindings to its reset.
pub struct Execution<'a> {
    raw: &'a mut Raw,
    values: PhantomData<&'a [u8]>,
}

/// Result of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// A row is ready.
    Row,
    /// The statement has run to its end.
    Done,
}

impl CachedConnection {
    /// Wraps `connection`; caches at most `statements_max` statements.
    pub fn new(connection: Connection, statements_max: usize) -> Self {
        Self {
            cache: RefCell::new(LruCache::new(statements_max)),
            controls: RefCell::default(),
            connection,
            retained: Cell::new(0),
            held: RefCell::default(),
            drift: Cell::new(u64::MAX),
        }
    }

    /// Counts the schema and the cached statements among the memory for reads, until the connection is closed. Call it at the end of
    /// the work for which `accounting` was begun.
    pub(crate) fn count_retained(&self, accounting: &Accounting) {
        self.add_drift(accounting.used().unsigned_abs());
        self.held.borrow_mut().set(self.retained_bytes());
    }

    /// Runs `write` within `bytes_max` of memory, less what the schema and the cached statements hold already.
    ///
    /// # Errors
    ///
    /// The error that `write` returns.
    pub(crate) fn write_within<T, E>(&self, bytes_max: i64, write: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        let accounting = Accounting::write((bytes_max - self.retained_bytes() as i64).max(0));
        let written = write();
        // After a failure the transaction is undone, and with it changes of the schema.
        self.add_drift(written.as_ref().map_or(u64::MAX, |_| accounting.used().unsigned_abs()));
        written
    }

    fn add_drift(&self, bytes: u64) {
        self.drift.set(self.drift.get().saturating_add(bytes));
    }

    /// Returns the bytes of schema and statements that count. Measures them if they may have changed much.
    fn retained_bytes(&self) -> usize {
        if self.drift.get() > DRIFT_BYTES_MAX {
            self.drift.set(0);
            let bytes = connection::retained_bytes(&self.connection);
            self.retained.set(bytes.saturating_sub(UNCOUNTED_BYTES));
        }
        self.retained.get()
    }

    /// Returns whether the connection should be closed rather than kept idle, since others need the memory that it retains.
    pub(crate) fn is_costly(&self) -> bool {
        !self.held.borrow().is_empty() && limits::is_read_memory_scarce()
    }

    /// The connection underneath.
    pub fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Prepares the first statement of `sql`, or takes it from the cache, and returns the text after it.
    ///
    /// The statement is `None` when the text has none: blanks, comments, semicolons. Only a text that is one statement
    /// without a tail is cached.
    ///
    /// # Errors
    ///
    /// SQLite's, when it cannot prepare the text.
    pub fn prepare<'s, 'q>(&'s self, sql: &'q str) -> Result<(Option<Statement<'s>>, &'q str), StatementError> {
        if let Some((key, raw)) = self.cache.borrow_mut().take(sql) {
            let statement = Statement {
                cached_connection: self,
                raw: Some(raw),
                key: Some(key),
            };
            return Ok((Some(statement), ""));
        }
        let is_cached = sql.len() <= CACHED_TEXT_BYTES_MAX;
        let (raw, tail) = self.prepare_raw(sql, is_cached)?;
        let key = (is_cached && tail.is_empty()).then(|| Arc::from(sql));
        let mut statement = raw.map(|raw| Statement {
            cached_connection: self,
            raw: Some(raw),
            key,
        });
        if let Some(statement) = statement.as_mut().filter(|statement| statement.is_explain()) {
            // SQLite does not notice that the schema has changed since, and would explain the old program.
            statement.release();
        }
        Ok((statement, tail))
    }

    /// Opens or closes a transaction.
    ///
    /// # Errors
    ///
    /// SQLite's, such as that there is no transaction.
    pub(crate) fn control(&self, control: Control) -> Result<(), StatementError> {
        let mut controls = self.controls.borrow_mut();
        let (statement, sql) = match control {
            Control::Begin => (&mut controls.begin, "BEGIN"),
            Control::Commit => (&mut controls.commit, "COMMIT"),
        };
        if statement.is_none() {
            *statement = self.prepare_raw(sql, true)?.0;
        }
        match statement {
            Some(raw) => raw.begin().step().map(drop),
            None => Err(StatementError::new("no statement")),
        }
    }

    /// Finalizes all cached statements.
    pub fn forget(&self) {
        self.cache.borrow_mut().clear();
    }

    fn prepare_raw<'q>(&self, sql: &'q str, persistent: bool) -> Result<(Option<Raw>, &'q str), StatementError> {
        let Ok(length) = c_int::try_from(sql.len()) else {
            return Err(StatementError {
                code: ffi::SQLITE_TOOBIG,
                message: "string or blob too big".to_owned(),
            });
        };
        limits::check(sql).map_err(StatementError::new)?;
        let flags = if persistent { ffi::SQLITE_PREPARE_PERSISTENT } else { 0 };
        let text = sql.as_ptr().cast::<c_char>();
        let mut statement = ptr::null_mut();
        let mut tail = ptr::null();
        // SAFETY: the connection is open as long as `self` lives; `text` holds `length` readable bytes; both out
        // pointers are valid for the call.
        let code = unsafe {
            let db = self.connection.handle();
            ffi::sqlite3_prepare_v3(db, text, length, flags, &raw mut statement, &raw mut tail)
        };
        if code != ffi::SQLITE_OK {
            return Err(self.failure(code));
        }
        // `tail` points into `sql`, or just past it, always behind a complete token.
        let consumed = (tail as usize).saturating_sub(text as usize).min(sql.len());
        let tail = sql.get(consumed..).unwrap_or_default();
        let blank = |byte: u8| byte.is_ascii_whitespace() || byte == b';';
        let tail = if tail.bytes().all(blank) { "" } else { tail };
        Ok((NonNull::new(statement).map(Raw::new), tail))
    }

    fn failure(&self, code: c_int) -> StatementError {
        // SAFETY: the connection is open as long as `self` lives.
        unsafe { failure(self.connection.handle(), code) }
    }
}

impl Statement<'_> {
    /// Begins a run, with nothing bound.
    pub fn begin(&mut self) -> Execution<'_> {
        self.raw_mut().begin()
    }

    /// Excludes the statement from the cache: it is finalized when it is dropped.
    pub fn release(&mut self) {
        self.key = None;
    }

    /// Returns whether SQLite says that the statement changes no database. True for BEGIN, ATTACH and some PRAGMAs,
    /// too.
    pub fn is_readonly(&self) -> bool {
        // SAFETY: the statement is alive.
        unsafe { ffi::sqlite3_stmt_readonly(self.pointer()) != 0 }
    }

    /// Checks whether the statement is an EXPLAIN or EXPLAIN QUERY PLAN.
    pub fn is_explain(&self) -> bool {
        // SAFETY: the statement is alive.
        unsafe { ffi::sqlite3_stmt_isexplain(self.pointer()) != 0 }
    }

    /// Returns the note that [`Self::set_note`] has left on the statement, at this or an earlier use. `None` for a
    /// statement that was just prepared.
    pub fn note(&self) -> Option<u32> {
        self.raw.as_ref().and_then(|raw| raw.note)
    }

    /// Stores a number of the caller's own with the statement, also while it is cached.
    pub fn set_note(&mut self, note: u32) {
        self.raw_mut().note = Some(note);
    }

    /// Returns how often SQLite has prepared the statement again by itself, because the schema had changed.
    pub fn reprepared(&self) -> u32 {
        self.raw.as_ref().map_or(0, Raw::reprepared)
    }

    /// Checks whether the statement returns to the cache when it is dropped.
    pub fn is_cached(&self) -> bool {
        self.key.is_some()
    }

    /// Virtual-machine steps since [`Execution::forget_steps`], also after the run.
    pub fn steps(&self) -> u32 {
        // SAFETY: the statement is alive.
        let steps = unsafe { ffi::sqlite3_stmt_status(self.pointer(), ffi::SQLITE_STMTSTATUS_VM_STEP, 0) };
        u32::try_from(steps).unwrap_or(u32::MAX)
    }

    /// Number of result columns.
    pub fn column_count(&self) -> usize {
        // SAFETY: the statement is alive.
        usize::try_from(unsafe { ffi::sqlite3_column_count(self.pointer()) }).unwrap_or(0)
    }

    fn pointer(&self) -> *mut ffi::sqlite3_stmt {
        self.raw.as_ref().map_or(ptr::null_mut(), Raw::pointer)
    }

    #[expect(clippy::expect_used, reason = "only drop takes the statement out")]
    fn raw_mut(&mut self) -> &mut Raw {
        self.raw.as_mut().expect("a statement is whole until it is dropped")
    }
}

impl Drop for Statement<'_> {
    fn drop(&mut self) {
        let Some(mut raw) = self.raw.take() else { return };
        raw.rest();
        if let Some(key) = self.key.take()
            && raw.is_small()
        {
            self.cached_connection.cache.borrow_mut().put(key, raw);
        }
    }
}

impl<'a> Execution<'a> {
    /// Number of parameters: the largest index in the statement.
    pub fn parameter_count(&self) -> usize {
        // SAFETY: the statement is alive.
        usize::try_from(unsafe { ffi::sqlite3_bind_parameter_count(self.raw.pointer()) }).unwrap_or(0)
    }

    /// Index, from 1, of the parameter `name`, which is given with its prefix character.
    pub fn parameter_index(&self, name: &str) -> Option<usize> {
        let name = CString::new(name).ok()?;
        // SAFETY: the statement is alive and `name` ends with NUL.
        let index = unsafe { ffi::sqlite3_bind_parameter_index(self.raw.pointer(), name.as_ptr()) };
        usize::try_from(index).ok().filter(|index| *index > 0)
    }

    /// Name, with its prefix character, of the parameter `index`, from 1; empty if it has none.
    pub fn parameter_name(&self, index: usize) -> String {
        let index = c_int::try_from(index).unwrap_or(c_int::MAX);
        // SAFETY: the statement is alive, and with it its names, which end with NUL.
        unsafe { text(ffi::sqlite3_bind_parameter_name(self.raw.pointer(), index)) }
    }

    /// Binds `value` to the parameter `index`, from 1, without copying it.
    ///
    /// # Errors
    ///
    /// `SQLITE_TOOBIG` and `SQLITE_RANGE`, as SQLite words them.
    pub fn bind(&mut self, index: usize, value: CellRef<'a>) -> Result<(), StatementError> {
        let index = c_int::try_from(index).unwrap_or(c_int::MAX);
        let statement = self.raw.pointer();
        // SAFETY: the statement is alive. Bytes are bound by pointer: they live for 'a, which outlasts this execution,
        // and no later one reads them (the second invariant at the head of this file).
        let code = unsafe {
            match value {
                CellRef::Null => ffi::sqlite3_bind_null(statement, index),
                CellRef::Integer(value) => ffi::sqlite3_bind_int64(statement, index, value),
                CellRef::Real(value) => ffi::sqlite3_bind_double(statement, index, value),
                CellRef::Text(text) => ffi::sqlite3_bind_text64(
                    statement,
                    index,
                    text.as_ptr().cast(),
                    text.len() as u64,
                    ffi::SQLITE_STATIC(),
                    ffi::SQLITE_UTF8 as u8,
                ),
                CellRef::Blob(bytes) => ffi::sqlite3_bind_blob64(
                    statement,
                    index,
                    bytes.as_ptr().cast(),
                    bytes.len() as u64,
                    ffi::SQLITE_STATIC(),
                ),
            }
        };
        if code == ffi::SQLITE_OK {
            return Ok(());
        }
        Err(self.raw.failure(code))
    }

    /// Starts the count of virtual-machine steps at zero, so that a progress handler's ticks fall where they would fall
    /// in a statement without a past.
    pub fn forget_steps(&mut self) {
        // SAFETY: the statement is alive.
        unsafe { ffi::sqlite3_stmt_status(self.raw.pointer(), ffi::SQLITE_STMTSTATUS_VM_STEP, 1) };
    }

    /// Virtual-machine steps since [`Self::forget_steps`].
    pub fn steps(&self) -> u32 {
        // SAFETY: the statement is alive.
        let steps = unsafe { ffi::sqlite3_stmt_status(self.raw.pointer(), ffi::SQLITE_STMTSTATUS_VM_STEP, 0) };
        u32::try_from(steps).unwrap_or(u32::MAX)
    }

    /// Runs to the next row or to the end.
    ///
    /// # Errors
    ///
    /// SQLite's; the run is over then.
    pub fn step(&mut self) -> Result<Step, StatementError> {
        // SAFETY: the statement is alive, and the cells shown before are not: they borrow this execution.
        match unsafe { ffi::sqlite3_step(self.raw.pointer()) } {
            ffi::SQLITE_ROW => Ok(Step::Row),
            ffi::SQLITE_DONE => Ok(Step::Done),
            code => Err(self.raw.failure(code)),
        }
    }

    /// Returns the cells of the current row; none when the last step returned no row.
    ///
    /// # Errors
    ///
    /// `SQLITE_NOMEM` when SQLite could not show a text.
    pub fn row(&mut self) -> Result<&[CellRef<'_>], StatementError> {
        self.raw.row()
    }

    /// Returns the names and types of the columns; the same `Arc` until the schema changes.
    ///
    /// Final only after the first step, which may find the schema changed.
    pub fn columns(&mut self) -> Arc<Columns> {
        self.raw.columns()
    }

    /// Returns the length of the names and types of the columns, without copying them.
    pub fn columns_bytes(&self) -> usize {
        let pointer = self.raw.pointer();
        // SAFETY: the statement is alive, and each text is measured before the next call.
        unsafe {
            let column_bytes = |column| {
                text_bytes(ffi::sqlite3_column_name(pointer, column)).len()
                    + text_bytes(ffi::sqlite3_column_decltype(pointer, column)).len()
            };
            (0..ffi::sqlite3_column_count(pointer)).map(column_bytes).sum()
        }
    }

    /// Returns the columns with the tables that they come from.
    pub fn columns_with_tables(&mut self) -> Columns {
        let mut columns = Columns::clone(&self.raw.columns());
        columns.tables = self.raw.read_tables();
        columns
    }
}

impl Drop for Execution<'_> {
    fn drop(&mut self) {
        self.raw.rest();
    }
}

/// Bytes of an error message. SQLite quotes names and values in full, which may have many megabytes.
const MESSAGE_BYTES_MAX: usize = 16 * 1024;

/// An error that SQLite reports for a statement. Such an error is a result for the user, with the text unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct StatementError {
    /// SQLite's extended result code.
    pub code: i32,
    /// SQLite's text.
    pub message: String,
}

impl StatementError {
    /// Cuts a message that is longer than `bytes_max`, and marks the cut with `...`.
    #[must_use]
    pub(crate) fn shortened(mut self, bytes_max: usize) -> Self {
        if self.message.len() > bytes_max {
            let end = (0..=bytes_max).rfind(|end| self.message.is_char_boundary(*end));
            self.message = format!("{}...", &self.message[..end.unwrap_or(0)]);
        }
        self
    }

    /// Creates the error for a failure that this crate finds, not SQLite.
    pub fn new(message: impl Into<String>) -> Self {
        Self {
            code: ffi::SQLITE_ERROR,
            message: message.into(),
        }
    }

    /// Returns the primary result code, such as `SQLITE_READONLY`.
    pub fn primary(&self) -> i32 {
        self.code & 0xff
    }
}

impl From<rusqlite::Error> for StatementError {
    fn from(error: rusqlite::Error) -> Self {
        Self {
            code: error
                .sqlite_error()
                .map_or(ffi::SQLITE_ERROR, |known| known.extended_code),
            message: error::text(&error),
        }
    }
}

/// A `sqlite3_stmt` with what is cached for it.
struct Raw {
    statement: NonNull<ffi::sqlite3_stmt>,
    /// Columns, and the number of automatic re-preparations at which they were read.
    columns: Option<(u32, Arc<Columns>)>,
    /// Set when the statement is reset and has no values bound.
    is_at_rest: bool,
    /// See [`Statement::set_note`].
    note: Option<u32>,
    /// The number of automatic re-preparations at which the statement was last found to be small.
    small_at: Option<u32>,
    /// Buffer for the cells of the current row. They are valid only as long as the result of [`Raw::row`].
    cells: Vec<CellRef<'static>>,
}

// SAFETY: SQLite's multi-thread mode lets a connection and its statements move between threads, used by one at a time;
// a `Raw` never leaves the `CachedConnection` that owns its connection, which is not `Sync`.
unsafe impl Send for Raw {}

impl Raw {
    fn new(statement: NonNull<ffi::sqlite3_stmt>) -> Self {
        Self {
            statement,
            columns: None,
            is_at_rest: true,
            note: None,
            small_at: None,
            cells: Vec::new(),
        }
    }

    fn pointer(&self) -> *mut ffi::sqlite3_stmt {
        self.statement.as_ptr()
    }

    fn begin(&mut self) -> Execution<'_> {
        // Needed only after an execution that was leaked: its values may be gone, and must not be read.
        self.rest();
        self.is_at_rest = false;
        Execution {
            raw: self,
            values: PhantomData,
        }
    }

    /// Resets, and forgets the bound values.
    fn rest(&mut self) {
        if self.is_at_rest {
            return;
        }
        self.is_at_rest = true;
        self.cells.clear();
        // SAFETY: the statement is alive. The code of `reset` repeats the failure of the last step, already reported.
        unsafe {
            ffi::sqlite3_reset(self.pointer());
            ffi::sqlite3_clear_bindings(self.pointer());
        }
    }

    fn failure(&self, code: c_int) -> StatementError {
        // SAFETY: the statement is alive, so its connection is.
        unsafe { failure(ffi::sqlite3_db_handle(self.pointer()), code) }
    }

    fn row(&mut self) -> Result<&[CellRef<'_>], StatementError> {
        self.cells.clear();
        // SAFETY: the statement is alive.
        let count = unsafe { ffi::sqlite3_data_count(self.pointer()) };
        for column in 0..count {
            // SAFETY: the column exists in the current row. The bytes shown stay valid until the next step or reset;
            // both need `&mut self`, while the slice returned below borrows it.
            let cell = unsafe { cell(self.pointer(), column) };
            let Some(cell) = cell else {
                return Err(self.failure(ffi::SQLITE_NOMEM));
            };
            self.cells.push(cell);
        }
        Ok(&self.cells)
    }

    fn reprepared(&self) -> u32 {
        // SAFETY: the statement is alive.
        let count = unsafe { ffi::sqlite3_stmt_status(self.pointer(), ffi::SQLITE_STMTSTATUS_REPREPARE, 0) };
        u32::try_from(count).unwrap_or(0)
    }

    /// Checks whether the statement takes so little memory that it may be cached.
    fn is_small(&mut self) -> bool {
        let prepared = Some(self.reprepared());
        // SAFETY: the statement is alive.
        let bytes = || unsafe { ffi::sqlite3_stmt_status(self.pointer(), ffi::SQLITE_STMTSTATUS_MEMUSED, 0) };
        if self.small_at != prepared && bytes() <= CACHED_STATEMENT_BYTES_MAX {
            self.small_at = prepared;
        }
        self.small_at == prepared
    }

    fn columns(&mut self) -> Arc<Columns> {
        let prepared = self.reprepared();
        match &self.columns {
            Some((at, columns)) if *at == prepared => Arc::clone(columns),
            Some(_) | None => {
                let columns = Arc::new(self.read_columns());
                self.columns = Some((prepared, Arc::clone(&columns)));
                columns
            }
        }
    }

    fn read_columns(&self) -> Columns {
        let mut columns = Columns::default();
        // SAFETY: the statement is alive.
        for column in 0..unsafe { ffi::sqlite3_column_count(self.pointer()) } {
            // SAFETY: the column exists; each text is copied before the next call.
            unsafe {
                columns
                    .names
                    .push(text(ffi::sqlite3_column_name(self.pointer(), column)));
                let declared = text(ffi::sqlite3_column_decltype(self.pointer(), column));
                columns.types.push(declared.to_lowercase());
            }
        }
        columns
    }

    fn read_tables(&self) -> Vec<String> {
        // SAFETY: the statement is alive, and the column exists; the text is copied before the next call.
        unsafe {
            (0..ffi::sqlite3_column_count(self.pointer()))
                .map(|column| text(ffi::sqlite3_column_table_name(self.pointer(), column)))
                .collect()
        }
    }
}

impl Drop for Raw {
    fn drop(&mut self) {
        // SAFETY: the statement is alive and nothing refers to it any more.
        unsafe { ffi::sqlite3_finalize(self.pointer()) };
    }
}

/// Reads one cell; `None` when SQLite had no memory for its text.
///
/// # Safety
///
/// `statement` is alive with a current row that has `column`; the cell is dropped before the next step or reset.
unsafe fn cell(statement: *mut ffi::sqlite3_stmt, column: c_int) -> Option<CellRef<'static>> {
    // SAFETY: promised by the caller. Length is asked after the pointer, as SQLite demands. No connection here has a
    // mutex (`crate::open`): without one, values of columns are as good as any others.
    unsafe {
        let value = ffi::sqlite3_column_value(statement, column);
        Some(match ffi::sqlite3_value_type(value) {
            ffi::SQLITE_INTEGER => CellRef::Integer(ffi::sqlite3_value_int64(value)),
            ffi::SQLITE_FLOAT => CellRef::Real(ffi::sqlite3_value_double(value)),
            ffi::SQLITE_TEXT => {
                let text = NonNull::new(ffi::sqlite3_value_text(value).cast_mut())?;
                CellRef::Text(bytes(text.as_ptr(), ffi::sqlite3_value_bytes(value)))
            }
            ffi::SQLITE_BLOB => {
                let blob = ffi::sqlite3_value_blob(value).cast::<u8>();
                CellRef::Blob(bytes(blob, ffi::sqlite3_value_bytes(value)))
            }
            _ => CellRef::Null,
        })
    }
}

/// Returns `length` bytes at `pointer`.
///
/// # Safety
///
/// `pointer` is null, or has `length` readable bytes for as long as the result is used.
unsafe fn bytes(pointer: *const u8, length: c_int) -> &'static [u8] {
    let length = usize::try_from(length).unwrap_or(0);
    if pointer.is_null() || length == 0 {
        return &[];
    }
    // SAFETY: promised by the caller.
    unsafe { slice::from_raw_parts(pointer, length) }
}

/// Copies a text.
///
/// # Safety
///
/// `pointer` is null or a text that ends with NUL.
unsafe fn text(pointer: *const c_char) -> String {
    // SAFETY: promised by the caller.
    String::from_utf8_lossy(unsafe { text_bytes(pointer) }).into_owned()
}

/// Returns SQLite's code and message for the last call.
///
/// # Safety
///
/// `db` is an open connection whose last call failed with `code`.
unsafe fn failure(db: *mut ffi::sqlite3, code: c_int) -> StatementError {
    // SAFETY: promised by the caller; the text is copied at once.
    let whole = unsafe { text_bytes(ffi::sqlite3_errmsg(db)) };
    let message = String::from_utf8_lossy(&whole[..whole.len().min(MESSAGE_BYTES_MAX + 1)]).into_owned();
    StatementError { code, message }.shortened(MESSAGE_BYTES_MAX)
}

/// Borrows a text of SQLite; empty for a null pointer.
///
/// # Safety
///
/// `pointer` is null, or points to a text with a NUL at its end that does not change while the result is used.
unsafe fn text_bytes<'t>(pointer: *const c_char) -> &'t [u8] {
    if pointer.is_null() {
        return &[];
    }
    // SAFETY: promised by the caller.
    unsafe { CStr::from_ptr(pointer) }.to_bytes()
}
