//! A prepared statement cache with zero-copy parameter binding and row access.
//!
//! ```text
//!  CachedConnection ──prepare──► CachedStatement ──begin──► Execution ──bind, step──► cells
//!         ▲                          │                          │
//!         └──────cached by SQL───────┘◄──reset, unbound─────────┘
//! ```
//!
//! Invariants:
//! * A statement that is not executing is reset, so it keeps no lock or snapshot.
//! * Text and BLOBs are bound by pointer and are never read after their [`Execution`] ends. Only an execution can step
//!   a statement, and it unbinds them before it starts.

#![allow(unsafe_code)]

use std::cell::{Cell, RefCell};
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::marker::PhantomData;
use std::ptr::NonNull;
use std::sync::Arc;
use std::{ptr, slice};

use hashlink::LruCache;
use memory::{Reservation, Share};
use protocol::rows::{CellRef, Columns};
use rusqlite::{Connection, ffi};

use crate::error;
use crate::error::Error;
use crate::ffi::connection;
use crate::limits::accounting::MemoryScope;
use crate::limits::{accounting, complexity};
use crate::statistics::normalized::{ColumnNames, NormalizedStatement};
use crate::storage::disk;

pub use protocol::error::SqlError;

/// Tag that marks a prepared statement as internal, so that a user statement with the same SQL does not reuse it from
/// the statement cache.
pub(crate) const INTERNAL_STATEMENT_TAG: u32 = u32::MAX;

/// Maximum SQL length of a cached statement. Longer statements are usually bulk loads, which are rarely repeated and
/// would evict many short statements.
const CACHED_SQL_BYTES_MAX: usize = 16 * 1024;

/// Maximum memory for a cached statement. Short SQL can compile to a large program if it uses a large view or trigger.
const CACHED_STATEMENT_BYTES_MAX: c_int = 256 * 1024;

/// Memory allowance for a connection's parsed schema and prepared statements. An ordinary connection stays within this
/// allowance. Any usage beyond it is subtracted from the memory limit of a write, and can cause the connection to be
/// closed when memory is low.
const MEMORY_ALLOWANCE_BYTES: usize = 1 << 20;

/// A connection's memory usage is measured again once it may have changed by more than this many bytes.
const REMEASURE_THRESHOLD_BYTES: u64 = 256 * 1024;

/// A connection with a prepared statement cache.
pub struct CachedConnection {
    // Declared before `connection`, so that the statements are finalized before the connection closes.
    cache: RefCell<LruCache<Arc<str>, RawStatement>>,
    /// The prepared BEGIN, COMMIT and `PRAGMA schema_version` statements. They are kept outside the cache, so that a
    /// user statement with the same SQL cannot reuse them and thereby skip authorization.
    control_statements: RefCell<ControlStatements>,
    connection: Connection,
    /// The last measured memory usage of the schema and statements, minus [`MEMORY_ALLOWANCE_BYTES`].
    retained: Cell<usize>,
    /// This connection's reservation in the node's memory budget. It covers the last measured size of the schema, the
    /// statements and the page cache.
    reservation: RefCell<Reservation>,
    /// See [`Self::set_extra_dirty_kib`].
    extra_dirty_kib: Cell<i64>,
    /// Upper estimate of how much the memory usage has changed since the last measurement.
    unmeasured_bytes: Cell<u64>,
    /// Number of calls to [`Self::clear_cache`], which wraps around.
    cache_version: Cell<i32>,
    unbind_policy: UnbindPolicy,
}

/// Which parameters are unbound after an execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UnbindPolicy {
    /// All parameters. If the planner has examined one of them, e.g. in a join or in `LIMIT ?`, SQLite compiles the
    /// statement for every execution, so its plan never depends on earlier values (invariant D3).
    All,
    /// Integers stay bound, so that SQLite compiles the statement again only if a new value can change its plan.
    KeepIntegers,
}

#[derive(Default)]
struct ControlStatements {
    begin: Option<RawStatement>,
    commit: Option<RawStatement>,
    schema_version: Option<RawStatement>,
}

/// A statement that begins or ends a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ControlStatement {
    /// `BEGIN`. The read snapshot is not taken until the transaction's first read.
    Begin,
    /// `COMMIT`
    Commit,
}

/// A prepared statement that returns to its connection's cache on drop.
pub struct CachedStatement<'s> {
    cached_connection: &'s CachedConnection,
    /// `None` only while the statement is being dropped.
    raw: Option<RawStatement>,
    /// The cache key, or `None` if the statement is not cached.
    key: Option<Arc<str>>,
    /// The connection's [`CachedConnection::cache_version`] when the statement was prepared or taken from the cache.
    cache_version: i32,
}

/// One execution of a statement, from binding its parameters to resetting it.
pub struct Execution<'a> {
    raw: &'a mut RawStatement,
    values: PhantomData<&'a [u8]>,
}

/// The result of stepping a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepStatus {
    /// A row is ready.
    Row,
    /// The statement has finished.
    Done,
}

impl CachedConnection {
    /// Wraps `connection` with a cache of up to `statements_max` statements.
    pub fn new(connection: Connection, statements_max: usize) -> Self {
        Self {
            cache: RefCell::new(LruCache::new(statements_max)),
            control_statements: RefCell::default(),
            connection,
            retained: Cell::new(0),
            reservation: RefCell::new(Reservation::new(Share::Caches)),
            extra_dirty_kib: Cell::new(0),
            unmeasured_bytes: Cell::new(u64::MAX),
            cache_version: Cell::new(0),
            unbind_policy: UnbindPolicy::All,
        }
    }

    /// Like [`Self::new`], but integers stay bound between executions, so every execution must bind all parameters. A
    /// plan can then depend on earlier executions, which is not acceptable for the writer or a fork (invariant D3).
    pub(crate) fn for_reader(connection: Connection, statements_max: usize) -> Self {
        Self {
            unbind_policy: UnbindPolicy::KeepIntegers,
            ..Self::new(connection, statements_max)
        }
    }

    /// Charges the memory that the connection keeps after a query, such as its parsed schema and page cache, to
    /// [`Share::Caches`]. Call this just before `memory_scope` ends.
    pub(crate) fn reserve_retained_memory(&self, memory_scope: &MemoryScope) {
        self.add_unmeasured_bytes(memory_scope.used().unsigned_abs());
        self.retained_bytes();
    }

    /// Lets a transaction keep `extra_kib` more of modified pages before it spills them to the WAL. A larger `cache_size`
    /// would also enlarge the buffers of sorts, and would keep its memory after the commit.
    pub(crate) fn set_extra_dirty_kib(&self, extra_kib: i64) -> Result<(), SqlError> {
        if extra_kib != self.extra_dirty_kib.get() {
            let kib = accounting::CACHE_KIB_MAX as i64 + extra_kib;
            let set = self.connection.execute_batch(&format!("PRAGMA cache_spill=-{kib}"));
            set.map_err(to_sql_error)?;
            self.extra_dirty_kib.set(extra_kib);
        }
        Ok(())
    }

    /// Runs `write` with a memory limit. The limit is `bytes_max`, reduced by the memory that the schema and cached
    /// statements already use beyond [`MEMORY_ALLOWANCE_BYTES`]. Nested statements may use `stack_bytes_max`.
    ///
    /// # Errors
    ///
    /// Fails if `write` fails, and also if it reached the limit without noticing. For example, `geopoly_area()` returns
    /// NULL if it cannot allocate the polygon, and a node with a higher limit would compute another result (invariant
    /// D4).
    pub(crate) fn with_memory_limit<T>(
        &self,
        bytes_max: i64,
        stack_bytes_max: u64,
        write: impl FnOnce() -> Result<T, Error>,
    ) -> Result<T, Error> {
        let memory_scope = MemoryScope::for_write((bytes_max - self.retained_bytes() as i64).max(0), stack_bytes_max);
        let result = write().and_then(|output| disk::check_failure("run a statement").map(|()| output));
        // A failure rolls back the transaction, including any schema changes, so force a new measurement.
        self.add_unmeasured_bytes(result.as_ref().map_or(u64::MAX, |_| memory_scope.used().unsigned_abs()));
        result
    }

    fn add_unmeasured_bytes(&self, bytes: u64) {
        self.unmeasured_bytes
            .set(self.unmeasured_bytes.get().saturating_add(bytes));
    }

    /// Returns the memory usage of the schema and statements beyond [`MEMORY_ALLOWANCE_BYTES`]. Measures the usage
    /// again if it may have changed significantly.
    fn retained_bytes(&self) -> usize {
        if self.unmeasured_bytes.get() > REMEASURE_THRESHOLD_BYTES {
            self.unmeasured_bytes.set(0);
            let bytes = connection::retained_bytes(&self.connection);
            self.retained.set(bytes.saturating_sub(MEMORY_ALLOWANCE_BYTES));
            let cache_bytes = connection::page_cache_bytes(&self.connection);
            self.reservation.borrow_mut().resize(bytes + cache_bytes);
        }
        self.retained.get()
    }

    /// Returns whether the schema and statements exceed [`MEMORY_ALLOWANCE_BYTES`].
    pub(crate) fn is_large(&self) -> bool {
        self.retained.get() > 0
    }

    /// Returns whether the connection should be closed instead of returned to its pool, to free memory.
    pub(crate) fn should_close(&self) -> bool {
        self.is_large() && (accounting::are_caches_full() || memory::is_under_pressure())
    }

    /// Returns the underlying connection.
    pub fn connection(&self) -> &Connection {
        &self.connection
    }

    #[cfg(test)]
    pub(crate) fn connection_mut(&mut self) -> &mut Connection {
        &mut self.connection
    }

    /// Prepares the first statement in `sql`, or takes it from the cache. Also returns the remaining SQL.
    ///
    /// The statement is `None` if `sql` contains only whitespace, comments and semicolons. Only SQL that consists of a
    /// single statement is cached.
    pub fn prepare<'s, 'q>(&'s self, sql: &'q str) -> Result<(Option<CachedStatement<'s>>, &'q str), SqlError> {
        match self.take_cached(sql) {
            Some(statement) => Ok((Some(statement), "")),
            None => self.prepare_new(sql),
        }
    }

    fn take_cached(&self, sql: &str) -> Option<CachedStatement<'_>> {
        // `sql` can be the rest of a long script, and hashing it for every statement would take quadratic time.
        if sql.len() > CACHED_SQL_BYTES_MAX {
            return None;
        }
        let (key, raw) = self.cache.borrow_mut().remove_entry(sql)?;
        Some(CachedStatement {
            cached_connection: self,
            raw: Some(raw),
            key: Some(key),
            cache_version: self.cache_version(),
        })
    }

    /// Like [`Self::prepare`], for an internal statement. Never reuses a client's statement with the same SQL, which
    /// would not see the system tables. Whether one is cached also differs between replicas (invariant D3).
    fn prepare_internal(&self, sql: &str) -> Result<Option<CachedStatement<'_>>, SqlError> {
        if let Some(mut cached) = self.take_cached(sql) {
            if cached.tag() == Some(INTERNAL_STATEMENT_TAG) {
                return Ok(Some(cached));
            }
            cached.exclude_from_cache();
        }
        let (mut statement, _) = self.prepare_new(sql)?;
        if let Some(statement) = &mut statement {
            statement.set_tag(INTERNAL_STATEMENT_TAG);
        }
        Ok(statement)
    }

    fn prepare_new<'s, 'q>(&'s self, sql: &'q str) -> Result<(Option<CachedStatement<'s>>, &'q str), SqlError> {
        let is_cached = sql.len() <= CACHED_SQL_BYTES_MAX;
        let (raw, tail) = self.prepare_raw(sql, is_cached)?;
        let key = (is_cached && tail.is_empty()).then(|| Arc::from(sql));
        let mut statement = raw.map(|raw| CachedStatement {
            cached_connection: self,
            raw: Some(raw),
            key,
            cache_version: self.cache_version(),
        });
        if let Some(statement) = statement.as_mut().filter(|statement| statement.is_explain()) {
            // SQLite does not recompile an EXPLAIN after a schema change, so a cached statement would show a stale
            // program.
            statement.exclude_from_cache();
        }
        Ok((statement, tail))
    }

    /// Begins or commits a transaction.
    pub(crate) fn run_control_statement(&self, control: ControlStatement) -> Result<(), SqlError> {
        let mut control_statements = self.control_statements.borrow_mut();
        let (statement, sql) = match control {
            ControlStatement::Begin => (&mut control_statements.begin, "BEGIN"),
            ControlStatement::Commit => (&mut control_statements.commit, "COMMIT"),
        };
        if statement.is_none() {
            *statement = self.prepare_raw(sql, true)?.0;
        }
        match statement {
            Some(raw) => raw.begin().step().map(drop),
            None => Err(SqlError::new("no statement")),
        }
    }

    /// Reads the schema version from the database. If this is the first read after `BEGIN`, it also makes SQLite take
    /// the transaction's snapshot.
    pub(crate) fn schema_version(&self) -> Result<i32, SqlError> {
        let statement = &mut self.control_statements.borrow_mut().schema_version;
        if statement.is_none() {
            *statement = self.prepare_raw("PRAGMA schema_version", true)?.0;
        }
        let mut execution = statement.as_mut().ok_or_else(|| SqlError::new("no statement"))?.begin();
        execution.step()?;
        match execution.row()? {
            [CellRef::Integer(version)] => Ok(*version as i32),
            _ => Err(SqlError::new("could not read the schema version")),
        }
    }

    /// Finalizes all cached statements.
    pub fn clear_cache(&self) {
        self.cache.borrow_mut().clear();
        self.cache_version.set(self.cache_version.get().wrapping_add(1));
    }

    /// Returns a number that changes whenever the cache is cleared, e.g. after a schema change.
    pub(crate) fn cache_version(&self) -> i32 {
        self.cache_version.get()
    }

    /// Returns whether the cache contains `sql` as a client's statement, as opposed to an internal one.
    pub(crate) fn has_cached_user_statement(&self, sql: &str) -> bool {
        let cache = self.cache.borrow();
        cache
            .peek(sql)
            .is_some_and(|raw| raw.tag != Some(INTERNAL_STATEMENT_TAG))
    }

    fn prepare_raw<'q>(&self, sql: &'q str, persistent: bool) -> Result<(Option<RawStatement>, &'q str), SqlError> {
        let Ok(length) = c_int::try_from(sql.len()) else {
            return Err(SqlError::with_code(ffi::SQLITE_TOOBIG, "string or blob too big"));
        };
        complexity::check_statement_size(sql).map_err(SqlError::new)?;
        let flags = if persistent { ffi::SQLITE_PREPARE_PERSISTENT } else { 0 };
        let text = sql.as_ptr().cast::<c_char>();
        let mut statement = ptr::null_mut();
        let mut tail = ptr::null();
        ColumnNames::begin_prepare();
        // SAFETY: the connection is open as long as `self` lives; `text` holds `length` readable bytes; both out
        // pointers are valid for the call.
        let code = unsafe {
            let db = self.connection.handle();
            ffi::sqlite3_prepare_v3(db, text, length, flags, &raw mut statement, &raw mut tail)
        };
        if code != ffi::SQLITE_OK {
            // SAFETY: the connection is open as long as `self` lives.
            let offset = unsafe { ffi::sqlite3_error_offset(self.connection.handle()) };
            return Err(SqlError {
                is_prepare_error: true,
                // After another kind of error, the offset can refer to an earlier statement.
                has_position: code == ffi::SQLITE_ERROR && offset >= 0,
                ..self.last_error(code)
            });
        }
        // `tail` points into `sql` or just past its end, always at a token boundary.
        let consumed = (tail as usize).saturating_sub(text as usize).min(sql.len());
        let tail = sql.get(consumed..).unwrap_or_default();
        let blank = |byte: u8| byte.is_ascii_whitespace() || byte == b';';
        let tail = if tail.bytes().all(blank) { "" } else { tail };
        let columns = ColumnNames::end_prepare(sql.get(..consumed).unwrap_or_default());
        Ok((
            NonNull::new(statement).map(|statement| RawStatement::new(statement, columns, self.unbind_policy)),
            tail,
        ))
    }

    fn last_error(&self, code: c_int) -> SqlError {
        // SAFETY: the connection is open as long as `self` lives.
        unsafe { last_error(self.connection.handle(), code) }
    }

    /// Runs an internal statement that returns no rows.
    pub(crate) fn run_statement(&self, sql: &str, values: &[CellRef<'_>]) -> Result<(), SqlError> {
        self.for_each_row(sql, values, |_| ())
    }

    /// Runs an internal statement, and calls `on_row` for each row.
    pub(crate) fn for_each_row(
        &self,
        sql: &str,
        values: &[CellRef<'_>],
        mut on_row: impl FnMut(&[CellRef<'_>]),
    ) -> Result<(), SqlError> {
        let Some(mut statement) = self.prepare_internal(sql)? else {
            return Ok(());
        };
        let mut execution = statement.begin();
        for (index, value) in values.iter().enumerate() {
            execution.bind(index + 1, *value)?;
        }
        while execution.step()? == StepStatus::Row {
            on_row(execution.row()?);
        }
        Ok(())
    }
}

impl CachedStatement<'_> {
    /// Starts an execution. No parameters are bound, except for the integers that a reader keeps.
    pub fn begin(&mut self) -> Execution<'_> {
        self.raw_mut().begin()
    }

    /// Excludes the statement from the cache, so that it is finalized on drop.
    pub fn exclude_from_cache(&mut self) {
        self.key = None;
    }

    /// Returns whether the statement makes no direct changes to the database (`sqlite3_stmt_readonly`). Also true for
    /// BEGIN, ATTACH and some PRAGMAs.
    pub fn is_readonly(&self) -> bool {
        // SAFETY: the statement is alive.
        unsafe { ffi::sqlite3_stmt_readonly(self.pointer()) != 0 }
    }

    /// Returns whether the statement is an EXPLAIN or EXPLAIN QUERY PLAN.
    pub fn is_explain(&self) -> bool {
        // SAFETY: the statement is alive.
        unsafe { ffi::sqlite3_stmt_isexplain(self.pointer()) != 0 }
    }

    /// Passes each instruction of the statement's bytecode to `on_instruction`, as a row of EXPLAIN. SQLite may compile
    /// the statement again to do so. After an error, the statement must not be run.
    pub(crate) fn for_each_instruction(
        &mut self,
        mut on_instruction: impl FnMut(&[CellRef<'_>]),
    ) -> Result<(), SqlError> {
        // SAFETY: the statement is alive.
        let mode = unsafe { ffi::sqlite3_stmt_isexplain(self.pointer()) };
        let key = self.key.take();
        self.set_explain_mode(1)?;
        let mut execution = self.begin();
        while execution.step()? == StepStatus::Row {
            on_instruction(execution.row()?);
        }
        drop(execution);
        self.set_explain_mode(mode)?;
        self.key = key;
        Ok(())
    }

    fn set_explain_mode(&mut self, mode: c_int) -> Result<(), SqlError> {
        // SAFETY: the statement is alive, and it is reset because no execution borrows it.
        match unsafe { ffi::sqlite3_stmt_explain(self.pointer(), mode) } {
            ffi::SQLITE_OK => Ok(()),
            code => Err(self.cached_connection.last_error(code)),
        }
    }

    /// Returns the value that was stored with [`Self::set_tag`], possibly during an earlier use of this cached
    /// statement. Returns `None` if no tag has been set.
    pub fn tag(&self) -> Option<u32> {
        self.raw.as_ref().and_then(|raw| raw.tag)
    }

    /// Attaches a caller-defined value that stays with the statement in the cache.
    pub fn set_tag(&mut self, tag: u32) {
        self.raw_mut().tag = Some(tag);
    }

    /// Returns how many times SQLite has automatically recompiled the statement after a schema change.
    pub fn reprepare_count(&self) -> u32 {
        self.raw.as_ref().map_or(0, RawStatement::reprepare_count)
    }

    /// Returns the statement without its values, or `None` for an EXPLAIN, which the statement statistics do not count.
    /// The result is computed once, and stays with the statement in the cache.
    pub(crate) fn normalized(&mut self) -> Option<&Arc<NormalizedStatement>> {
        if self.is_explain() {
            return None;
        }
        let raw = self.raw_mut();
        let pointer = raw.pointer();
        Some(raw.normalized.get_or_insert_with(|| {
            // SAFETY: the statement is alive, and it owns its NUL-terminated text.
            let sql = unsafe { borrow_c_string(ffi::sqlite3_sql(pointer)) };
            NormalizedStatement::new(&String::from_utf8_lossy(sql), &std::mem::take(&mut raw.used_columns))
        }))
    }

    /// Returns whether the statement has stepped through a table or an index without a search key since the last call.
    pub(crate) fn take_full_scan_flag(&mut self) -> bool {
        // SAFETY: the statement is alive.
        unsafe { ffi::sqlite3_stmt_status(self.pointer(), ffi::SQLITE_STMTSTATUS_FULLSCAN_STEP, 1) != 0 }
    }

    /// Calls `visit` with each table that the statement's own text uses, and the sum of its actions on that table. Only
    /// a write connection records them; see `table-access.patch`.
    pub(crate) fn visit_tables(&mut self, has_run: bool, mut visit: &mut dyn FnMut(&str, u32)) {
        type Visitor = unsafe extern "C" fn(*mut c_void, *const c_char, u32);
        unsafe extern "C" {
            fn quorlite_visit_tables(statement: *mut ffi::sqlite3_stmt, has_run: c_int, on: Visitor, data: *mut c_void);
        }
        unsafe extern "C" fn on_table(data: *mut c_void, table: *const c_char, actions: u32) {
            // SAFETY: `data` points to `visit` in the running `visit_tables` call, and `table` is NUL-terminated.
            let (visit, table) = unsafe { (&mut *data.cast::<&mut dyn FnMut(&str, u32)>(), CStr::from_ptr(table)) };
            visit(&table.to_string_lossy(), actions);
        }
        // SAFETY: the statement is alive, and `visit` outlives the call.
        unsafe { quorlite_visit_tables(self.pointer(), has_run.into(), on_table, (&raw mut visit).cast()) };
    }

    /// Returns whether the statement returns to the cache on drop.
    pub fn is_cached(&self) -> bool {
        self.key.is_some()
    }

    /// Returns the number of result columns.
    pub fn column_count(&self) -> usize {
        // SAFETY: the statement is alive.
        usize::try_from(unsafe { ffi::sqlite3_column_count(self.pointer()) }).unwrap_or(0)
    }

    fn pointer(&self) -> *mut ffi::sqlite3_stmt {
        self.raw.as_ref().map_or(ptr::null_mut(), RawStatement::pointer)
    }

    #[expect(
        clippy::expect_used,
        reason = "only `drop` takes the raw statement out of its `Option`"
    )]
    fn raw_mut(&mut self) -> &mut RawStatement {
        self.raw
            .as_mut()
            .expect("the raw statement should be present until its `CachedStatement` is dropped")
    }
}

impl Drop for CachedStatement<'_> {
    fn drop(&mut self) {
        let Some(mut raw) = self.raw.take() else { return };
        raw.reset();
        // A statement such as DROP VIEW clears the cache while it is in use. If it returned to the cache, its next use
        // would fail while running, but while being prepared on a replica that has restarted (invariant D3).
        if let Some(key) = self.key.take()
            && self.cache_version == self.cached_connection.cache_version()
            && raw.is_small_enough_to_cache()
        {
            self.cached_connection.cache.borrow_mut().insert(key, raw);
        }
    }
}

impl<'a> Execution<'a> {
    /// Returns the largest parameter index in the statement.
    pub fn parameter_count(&self) -> usize {
        // SAFETY: the statement is alive.
        usize::try_from(unsafe { ffi::sqlite3_bind_parameter_count(self.raw.pointer()) }).unwrap_or(0)
    }

    /// Returns the 1-based index of the parameter `name`, or `None` if there is no such parameter. `name` must include
    /// its prefix character, as in `:id`.
    pub fn parameter_index(&self, name: &str) -> Option<usize> {
        let name = CString::new(name).ok()?;
        // SAFETY: the statement is alive and `name` ends with NUL.
        let index = unsafe { ffi::sqlite3_bind_parameter_index(self.raw.pointer(), name.as_ptr()) };
        usize::try_from(index).ok().filter(|index| *index > 0)
    }

    /// Returns the name of the parameter at the 1-based `index`, including its prefix character. Empty for an unnamed
    /// parameter.
    pub fn parameter_name(&self, index: usize) -> String {
        let index = c_int::try_from(index).unwrap_or(c_int::MAX);
        // SAFETY: the statement is alive, and it owns the NUL-terminated names.
        unsafe { copy_c_string(ffi::sqlite3_bind_parameter_name(self.raw.pointer(), index)) }
    }

    /// Binds `value` to the parameter at the 1-based `index`, without copying it.
    ///
    /// # Errors
    ///
    /// `SQLITE_TOOBIG` or `SQLITE_RANGE`, with SQLite's message.
    pub fn bind(&mut self, index: usize, value: CellRef<'a>) -> Result<(), SqlError> {
        let index = c_int::try_from(index).unwrap_or(c_int::MAX);
        let statement = self.raw.pointer();
        if self.raw.unbind_policy == UnbindPolicy::KeepIntegers && !matches!(value, CellRef::Integer(_) | CellRef::Null)
        {
            self.raw.parameters_to_unbind.push(index);
        }
        // SAFETY: the statement is alive. Text and BLOBs are bound by pointer and live for `'a`, which outlasts this
        // execution. No later execution reads them, because they are unbound before the next execution starts.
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
        Err(self.raw.last_error(code))
    }

    /// Returns the statement's text.
    pub(crate) fn sql(&self) -> String {
        // SAFETY: the statement is alive, and owns its text.
        unsafe { copy_c_string(ffi::sqlite3_sql(self.raw.pointer())) }
    }

    /// Returns the statement's text with the bound values as literals, or nothing if that text would be too large.
    pub(crate) fn expanded_sql(&self) -> String {
        // SAFETY: the statement is alive, and so are its bound values. The caller owns the result.
        unsafe { connection::take_string(ffi::sqlite3_expanded_sql(self.raw.pointer())) }
    }

    /// Returns one line for each instruction that [`Self::step`] would use with the bound values, or nothing if the
    /// statement no longer compiles. The format is only meant for comparing connections in tests.
    pub(crate) fn describe_bytecode(&mut self) -> String {
        unsafe extern "C" {
            fn quorlite_describe_bytecode(statement: *mut ffi::sqlite3_stmt) -> *mut c_char;
        }
        // SAFETY: the statement is alive, and so are its bound values. The caller owns the result.
        unsafe { connection::take_string(quorlite_describe_bytecode(self.raw.pointer())) }
    }

    /// Resets the VM step counter, so that the progress handler fires at the same points as for a newly prepared
    /// statement.
    pub fn reset_step_count(&mut self) {
        // SAFETY: the statement is alive.
        unsafe { ffi::sqlite3_stmt_status(self.raw.pointer(), ffi::SQLITE_STMTSTATUS_VM_STEP, 1) };
    }

    /// Returns the number of VM steps since [`Self::reset_step_count`].
    pub fn steps(&self) -> u32 {
        // SAFETY: the statement is alive.
        let steps = unsafe { ffi::sqlite3_stmt_status(self.raw.pointer(), ffi::SQLITE_STMTSTATUS_VM_STEP, 0) };
        u32::try_from(steps).unwrap_or(u32::MAX)
    }

    /// Runs the statement until it produces a row or finishes. After an error, the statement has stopped and produces
    /// no more rows.
    pub fn step(&mut self) -> Result<StepStatus, SqlError> {
        // SAFETY: the statement is alive. No cells from the previous row exist, because they borrow this execution.
        match unsafe { ffi::sqlite3_step(self.raw.pointer()) } {
            ffi::SQLITE_ROW => Ok(StepStatus::Row),
            ffi::SQLITE_DONE => Ok(StepStatus::Done),
            code => Err(self.raw.last_error(code)),
        }
    }

    /// Returns the cells of the current row, or an empty slice if the last step produced no row.
    ///
    /// # Errors
    ///
    /// `SQLITE_NOMEM` if SQLite runs out of memory while producing a text value.
    pub fn row(&mut self) -> Result<&[CellRef<'_>], SqlError> {
        self.raw.row(read_value)
    }

    /// Like [`Self::row`], but a text cell contains the stored bytes, which may be UTF-16. Call this only once per row,
    /// because SQLite may report such a cell as a BLOB afterward.
    pub(crate) fn row_in_database_encoding(&mut self) -> Result<&[CellRef<'_>], SqlError> {
        self.raw.row(read_stored_value)
    }

    /// Returns the column names and types. The same `Arc` is returned until the schema changes.
    ///
    /// The columns are final only after the first step, which may detect a schema change and recompile the statement.
    pub fn columns(&mut self) -> Arc<Columns> {
        self.raw.columns()
    }

    /// Returns the total length of the column names and types in bytes, without copying them.
    pub fn columns_bytes(&self) -> usize {
        let pointer = self.raw.pointer();
        // SAFETY: the statement is alive, and each string is measured before the next call.
        unsafe {
            let column_bytes = |column| {
                borrow_c_string(ffi::sqlite3_column_name(pointer, column)).len()
                    + borrow_c_string(ffi::sqlite3_column_decltype(pointer, column)).len()
            };
            (0..ffi::sqlite3_column_count(pointer)).map(column_bytes).sum()
        }
    }

    /// Returns the total length of the names of the columns' source tables in bytes, without copying them.
    pub fn source_tables_bytes(&self) -> usize {
        let pointer = self.raw.pointer();
        // SAFETY: the statement is alive, and each string is measured before the next call.
        unsafe {
            let table_bytes = |column| borrow_c_string(ffi::sqlite3_column_table_name(pointer, column)).len();
            (0..ffi::sqlite3_column_count(pointer)).map(table_bytes).sum()
        }
    }

    /// Like [`Self::columns`], but also reports the table that each result column comes from.
    pub fn columns_with_tables(&mut self) -> Columns {
        let mut columns = Columns::clone(&self.raw.columns());
        columns.tables = self.raw.read_source_tables();
        columns
    }
}

impl Drop for Execution<'_> {
    fn drop(&mut self) {
        self.raw.reset();
    }
}

/// Maximum length of an error message. SQLite quotes names and values in full, and they can be many megabytes long.
const MESSAGE_BYTES_MAX: usize = 16 * 1024;

/// Converts an error from rusqlite.
pub(crate) fn to_sql_error(error: rusqlite::Error) -> SqlError {
    let code = error
        .sqlite_error()
        .map_or(ffi::SQLITE_ERROR, |known| known.extended_code.get());
    SqlError::with_code(code, error::sqlite_message(&error))
}

/// An owned `sqlite3_stmt` with its cached metadata.
struct RawStatement {
    statement: NonNull<ffi::sqlite3_stmt>,
    /// The result columns, and the value of `reprepare_count` when they were read. They are read again after SQLite
    /// recompiles the statement.
    columns: Option<(u32, Arc<Columns>)>,
    /// Whether the statement is reset and borrows no values.
    is_reset: bool,
    unbind_policy: UnbindPolicy,
    /// With [`UnbindPolicy::KeepIntegers`], the indexes of the parameters that have other values.
    parameters_to_unbind: Vec<c_int>,
    /// See [`CachedStatement::set_tag`].
    tag: Option<u32>,
    /// The value of `reprepare_count` when the statement was last found small enough to cache. The size is measured
    /// again only after SQLite recompiles the statement.
    size_checked_at: Option<u32>,
    /// Buffer for the current row's cells. The cells are valid only while the result of [`RawStatement::row`] is
    /// borrowed.
    cells: Vec<CellRef<'static>>,
    /// See [`CachedStatement::normalized`].
    normalized: Option<Arc<NormalizedStatement>>,
    /// Needed only to compute `normalized`.
    used_columns: ColumnNames,
}

// SAFETY: SQLite's multi-thread mode lets a connection and its statements move between threads, as long as one thread
// uses them at a time. A `RawStatement` never leaves the `CachedConnection` that owns its connection, which is not
// `Sync`.
unsafe impl Send for RawStatement {}

impl RawStatement {
    fn new(statement: NonNull<ffi::sqlite3_stmt>, used_columns: ColumnNames, unbind_policy: UnbindPolicy) -> Self {
        Self {
            statement,
            columns: None,
            is_reset: true,
            unbind_policy,
            parameters_to_unbind: Vec::new(),
            tag: None,
            size_checked_at: None,
            cells: Vec::new(),
            normalized: None,
            used_columns,
        }
    }

    fn pointer(&self) -> *mut ffi::sqlite3_stmt {
        self.statement.as_ptr()
    }

    fn begin(&mut self) -> Execution<'_> {
        // The reset matters only if an earlier execution was leaked. That execution's bound values may have been freed,
        // and must not be read.
        self.reset();
        self.is_reset = false;
        Execution {
            raw: self,
            values: PhantomData,
        }
    }

    /// Resets the statement and unbinds its parameters according to its [`UnbindPolicy`].
    fn reset(&mut self) {
        if self.is_reset {
            return;
        }
        self.is_reset = true;
        self.cells.clear();
        // SAFETY: the statement is alive. `sqlite3_reset` only repeats the last step's error, which was already
        // reported. After a reset, binding NULL fails only for a parameter that does not exist.
        unsafe {
            ffi::sqlite3_reset(self.pointer());
            match self.unbind_policy {
                UnbindPolicy::All => {
                    ffi::sqlite3_clear_bindings(self.pointer());
                }
                UnbindPolicy::KeepIntegers => {
                    while let Some(index) = self.parameters_to_unbind.pop() {
                        ffi::sqlite3_bind_null(self.pointer(), index);
                    }
                }
            }
        }
    }

    fn last_error(&self, code: c_int) -> SqlError {
        // SAFETY: the statement is alive, so its connection is still open.
        unsafe { last_error(ffi::sqlite3_db_handle(self.pointer()), code) }
    }

    #[inline]
    fn row(&mut self, read: ValueReader) -> Result<&[CellRef<'_>], SqlError> {
        self.cells.clear();
        // SAFETY: the statement is alive.
        let count = unsafe { ffi::sqlite3_data_count(self.pointer()) };
        for column in 0..count {
            // SAFETY: the column exists in the current row. Its bytes stay valid until the next step or reset. Stepping
            // and resetting both need `&mut self`, so neither can happen while the returned slice borrows `self`.
            // `sqlite3_column_value` returns an "unprotected" value, which means that the connection's mutex is not
            // locked. Quorlite opens its connections without a mutex (`crate::connection::open`), so such a value is as
            // safe to use as a protected value.
            let cell = unsafe { read(ffi::sqlite3_column_value(self.pointer(), column)) };
            let Some(cell) = cell else {
                return Err(self.last_error(ffi::SQLITE_NOMEM));
            };
            self.cells.push(cell);
        }
        Ok(&self.cells)
    }

    fn reprepare_count(&self) -> u32 {
        // SAFETY: the statement is alive.
        let count = unsafe { ffi::sqlite3_stmt_status(self.pointer(), ffi::SQLITE_STMTSTATUS_REPREPARE, 0) };
        u32::try_from(count).unwrap_or(0)
    }

    /// Returns whether the statement is small enough to cache.
    fn is_small_enough_to_cache(&mut self) -> bool {
        let reprepare_count = Some(self.reprepare_count());
        // SAFETY: the statement is alive.
        let bytes = || unsafe { ffi::sqlite3_stmt_status(self.pointer(), ffi::SQLITE_STMTSTATUS_MEMUSED, 0) };
        if self.size_checked_at != reprepare_count && bytes() <= CACHED_STATEMENT_BYTES_MAX {
            self.size_checked_at = reprepare_count;
        }
        self.size_checked_at == reprepare_count
    }

    fn columns(&mut self) -> Arc<Columns> {
        let reprepare_count = self.reprepare_count();
        match &self.columns {
            Some((at, columns)) if *at == reprepare_count => Arc::clone(columns),
            Some(_) | None => {
                let columns = Arc::new(self.read_columns());
                self.columns = Some((reprepare_count, Arc::clone(&columns)));
                columns
            }
        }
    }

    fn read_columns(&self) -> Columns {
        let mut columns = Columns::default();
        // SAFETY: the statement is alive.
        for column in 0..unsafe { ffi::sqlite3_column_count(self.pointer()) } {
            // SAFETY: the column exists, and each string is copied before the next call to SQLite.
            unsafe {
                columns
                    .names
                    .push(copy_c_string(ffi::sqlite3_column_name(self.pointer(), column)));
                let declared = copy_c_string(ffi::sqlite3_column_decltype(self.pointer(), column));
                columns.types.push(declared.to_lowercase());
            }
        }
        columns
    }

    fn read_source_tables(&self) -> Vec<String> {
        // SAFETY: the statement is alive, each column exists, and each table name is copied before the next call to
        // SQLite.
        unsafe {
            (0..ffi::sqlite3_column_count(self.pointer()))
                .map(|column| copy_c_string(ffi::sqlite3_column_table_name(self.pointer(), column)))
                .collect()
        }
    }
}

impl Drop for RawStatement {
    fn drop(&mut self) {
        // SAFETY: the statement is alive and nothing refers to it any more.
        unsafe { ffi::sqlite3_finalize(self.pointer()) };
    }
}

/// Signature of [`read_value`] and [`read_stored_value`].
type ValueReader = unsafe fn(*mut ffi::sqlite3_value) -> Option<CellRef<'static>>;

/// Like [`read_value`], but does not convert text to UTF-8.
///
/// # Safety
///
/// See [`read_value`].
unsafe fn read_stored_value(value: *mut ffi::sqlite3_value) -> Option<CellRef<'static>> {
    // SAFETY: guaranteed by the caller. After `sqlite3_value_blob`, `sqlite3_value_bytes` returns the length of that
    // BLOB, and converts nothing (sqlite.org/c3ref/column_blob.html).
    unsafe {
        if ffi::sqlite3_value_type(value) != ffi::SQLITE_TEXT {
            return read_value(value);
        }
        let text = ffi::sqlite3_value_blob(value).cast::<u8>();
        Some(CellRef::Text(borrow_bytes(text, ffi::sqlite3_value_bytes(value))))
    }
}

/// Borrows a value as a cell. Returns `None` if SQLite runs out of memory for a text value.
///
/// # Safety
///
/// `value` must be valid, and must not be converted or freed while the cell is in use.
pub(super) unsafe fn read_value(value: *mut ffi::sqlite3_value) -> Option<CellRef<'static>> {
    // SAFETY: guaranteed by the caller. Each length is read after its pointer, as SQLite requires.
    unsafe {
        Some(match ffi::sqlite3_value_type(value) {
            ffi::SQLITE_INTEGER => CellRef::Integer(ffi::sqlite3_value_int64(value)),
            ffi::SQLITE_FLOAT => CellRef::Real(ffi::sqlite3_value_double(value)),
            ffi::SQLITE_TEXT => {
                let text = NonNull::new(ffi::sqlite3_value_text(value).cast_mut())?;
                CellRef::Text(borrow_bytes(text.as_ptr(), ffi::sqlite3_value_bytes(value)))
            }
            ffi::SQLITE_BLOB => {
                let blob = ffi::sqlite3_value_blob(value).cast::<u8>();
                CellRef::Blob(borrow_bytes(blob, ffi::sqlite3_value_bytes(value)))
            }
            _ => CellRef::Null,
        })
    }
}

/// Borrows the `length` bytes at `pointer` as a slice. A null pointer yields an empty slice.
///
/// # Safety
///
/// `pointer` must be null, or point to `length` bytes that stay readable for as long as the result is used.
unsafe fn borrow_bytes(pointer: *const u8, length: c_int) -> &'static [u8] {
    let length = usize::try_from(length).unwrap_or(0);
    if pointer.is_null() || length == 0 {
        return &[];
    }
    // SAFETY: guaranteed by the caller.
    unsafe { slice::from_raw_parts(pointer, length) }
}

/// Copies a C string.
///
/// # Safety
///
/// `pointer` must be null or point to a NUL-terminated string.
unsafe fn copy_c_string(pointer: *const c_char) -> String {
    // SAFETY: guaranteed by the caller.
    String::from_utf8_lossy(unsafe { borrow_c_string(pointer) }).into_owned()
}

/// Builds a [`SqlError`] from `code` and SQLite's message for the last call on `db`. Truncates a very long message.
///
/// # Safety
///
/// `db` must be an open connection whose last call failed with `code`.
unsafe fn last_error(db: *mut ffi::sqlite3, code: c_int) -> SqlError {
    // SAFETY: guaranteed by the caller. The message is copied immediately.
    let whole = unsafe { borrow_c_string(ffi::sqlite3_errmsg(db)) };
    let message = String::from_utf8_lossy(&whole[..whole.len().min(MESSAGE_BYTES_MAX + 1)]).into_owned();
    SqlError::with_code(code, message).truncated(MESSAGE_BYTES_MAX)
}

/// Borrows a C string from SQLite. A null pointer yields an empty slice.
///
/// # Safety
///
/// `pointer` must be null, or point to a NUL-terminated string that does not change while the result is in use.
unsafe fn borrow_c_string<'t>(pointer: *const c_char) -> &'t [u8] {
    if pointer.is_null() {
        return &[];
    }
    // SAFETY: guaranteed by the caller.
    unsafe { CStr::from_ptr(pointer) }.to_bytes()
}
