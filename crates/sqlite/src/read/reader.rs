//! Runs queries on a read-only connection and streams their results.
//!
//! Results are never buffered here. Cells are passed from SQLite to the caller's [`RowSink`] without copying (invariant
//! D12).
//!
//! A query is a list of SQL strings, each of which produces one result. A string may contain several statements. For
//! example, `SELECT 1; SELECT 2` runs both statements but returns only the rows of the second.
//!
//! ```text
//!  SQL ──► statement ──► statement ──► last statement ──rows──► sink
//!           run, rows discarded             │
//!                                           └── on failure, the result is the error and the next SQL string runs
//! ```
//!
//! Invariants:
//!
//! * The snapshot is taken before a SQL string is prepared, so it includes every write that was applied before
//!   [`Reader::query`] was called (invariant D8).
//! * A statement is prepared and authorized against the schema and statistics of the snapshot in which it runs.
//! * A reader keeps no snapshot or lock between queries, except between inline queries (see [`SnapshotReuse`]).
//! * A SQL error is passed to the sink as the statement's result. A disk or memory failure is additionally returned as
//!   an [`Error`] (invariant D4), unless the node has only run out of a resource such as disk space.

use std::cell::{Cell, RefCell};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::grants::TableGrants;
use protocol::request::{SessionContext, StatementDescription};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use protocol::{fault, request};
use rusqlite::{Connection, ffi};

use crate::clock::MonotonicClock;
use crate::connection::extensions::loading;
use crate::connection::open::{LengthLimitGuard, LengthLimits, READER_BUSY_TIMEOUT};
use crate::connection::values::{Bindings, ReportedCount};
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{CachedConnection, CachedStatement, ControlStatement, SqlError, StepStatus, to_sql_error};
use crate::limits::accounting;
use crate::limits::accounting::MemoryScope;
use crate::limits::sizes::INLINE_VALUE_BYTES_MAX;
use crate::read::authorizer;
use crate::read::authorizer::{DenyReason, PrepareError, ReadAuthorizer, SqlClass};
use crate::read::monitor::{InterruptReason, QueryCancelToken, QueryLimits, QueryMonitor, RunningQueries};
use crate::read::profiles::StatementProfiles;
use crate::read::scheduler::QueryScheduler;
use crate::read::session_settings::SessionSettings;
use crate::statistics::StatementStatistics;
use crate::statistics::recorder::{Sample, StatementRecorder};
use crate::storage::disk;
use crate::storage::disk::{ReadDiskBudget, ReadDiskScope};
use crate::storage::wal::index::WalState;

#[cfg(test)]
pub(crate) mod tests {
    pub(crate) mod reader;
    mod snapshot_reuse;
    mod stale_state;
    mod table_permissions;
}

/// Prepared statement cache size for each reader. Enough for the statements that an application typically repeats.
const CACHED_STATEMENTS_MAX: usize = 64;

/// Number of rows between two checks of a query's limits. In addition, the limits are checked after each of the first
/// 16 rows. A check costs about as much as reading one cell.
const ROWS_BETWEEN_CHECKS: u64 = 16;

/// Error message for a write that was sent as a query.
const WRITE_IN_QUERY_MESSAGE: &str = "attempt to change database via query operation";

/// Error message for a PRAGMA that clients may not use.
const DISALLOWED_PRAGMA_MESSAGE: &str = "disallowed pragma";

/// Error message for a statement that is still running at [`QueryOptions::deadline`], which the client sets with
/// `db_timeout`.
const QUERY_TIMEOUT_MESSAGE: &str = "query timeout";

/// Error message for a query that ran out of disk space, memory or file descriptors.
const OUT_OF_RESOURCES_MESSAGE: &str = "this node ran out of resources for the query's temporary data; free up disk space or memory on this node, or \
     query another node";

/// A read-only connection that runs queries.
pub struct Reader {
    pub(super) cached_connection: CachedConnection,
    pub(crate) monitor: Arc<QueryMonitor>,
    pub(crate) authorizer: Arc<ReadAuthorizer>,
    pub(super) shared: ReaderShared,
    pub(super) recorder: RefCell<StatementRecorder>,
    open_snapshot: SnapshotReuse,
    /// The version of the schema that the connection and its authorizer have loaded, if any.
    schema_version: Cell<Option<i32>>,
    /// How long SQLite waits for a lock.
    busy_timeout: Duration,
    /// Maximum time to keep a snapshot open.
    age_max: Duration,
    settings: SessionSettings,
}

/// The state that a reader shares with other readers. The default suits a reader outside a pool.
#[derive(Default)]
pub struct ReaderShared {
    /// Shared by the readers of one database, like `running_queries`. The other fields are shared by the whole node.
    pub(super) statement_profiles: Arc<StatementProfiles>,
    pub(super) running_queries: Arc<RunningQueries>,
    /// `None` if queries are not time-sliced.
    pub(super) scheduler: Option<Arc<QueryScheduler>>,
    pub(super) disk_budget: Option<Arc<dyn ReadDiskBudget>>,
    pub(super) statistics: StatementStatistics,
}

/// Options for a query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueryOptions {
    /// If true, all statements run in one read transaction and see the same snapshot.
    pub transaction: bool,
    /// The query's deadline. Once it has passed, the running statement and all later statements fail with `query
    /// timeout`.
    pub deadline: Option<Instant>,
    /// If true, only the first statement of each SQL string runs, and the rest of the string is ignored.
    pub first_only: bool,
    /// The tables and views that may be read, or `None` for all. A reader keeps its restriction permanently.
    pub tables: Option<Arc<TableGrants>>,
    /// Whether the node runs the query for itself, e.g. for `/status`. The statement statistics then omit it.
    pub is_internal: bool,
    /// The settings and counters of the client's session.
    pub session: SessionContext,
}

/// Why execution of a SQL string stopped early.
enum StopReason {
    Statement(SqlError),
    /// Quorlite rejected the statement, rather than SQLite.
    Rejected(SqlError),
    Interrupted(InterruptReason),
    /// The sink does not accept any more output.
    SinkClosed,
}

/// A prepared statement that is ready to run.
pub(crate) struct ReadyStatement<'s, 'q> {
    pub(crate) statement: CachedStatement<'s>,
    /// The SQL that the statement was prepared from, including any statements that follow it.
    pub(crate) text: &'q str,
    is_write: bool,
}

impl From<SqlError> for StopReason {
    fn from(error: SqlError) -> Self {
        Self::Statement(error)
    }
}

impl Reader {
    /// Wraps a connection from [`open_reader`](crate::connection::open::open_reader).
    ///
    /// A statement is canceled if its snapshot stays open for longer than `age_max` (invariant D10). A statement cannot
    /// be canceled while its sink is blocking, so a sink must not block for longer than `age_max`.
    pub fn new(
        mut connection: Connection,
        clock: MonotonicClock,
        age_max: Duration,
        shared: ReaderShared,
    ) -> Result<Self, Error> {
        let monitor = QueryMonitor::install(&mut connection, clock)?;
        let authorizer = ReadAuthorizer::install(&mut connection)?;
        let settings = SessionSettings::install(&connection)?;
        Ok(Self {
            settings,
            cached_connection: CachedConnection::for_reader(connection, CACHED_STATEMENTS_MAX),
            monitor,
            authorizer,
            recorder: RefCell::new(StatementRecorder::new(shared.statistics.clone())),
            shared,
            open_snapshot: SnapshotReuse::default(),
            schema_version: Cell::new(None),
            busy_timeout: READER_BUSY_TIMEOUT,
            age_max,
        })
    }

    /// Runs `statements` and streams their results to `sink`. Each SQL string produces one result, except that
    /// zero-length strings are skipped.
    ///
    /// A failed statement does not prevent the next statement from running. If the sink returns `ControlFlow::Break`,
    /// this returns `Ok` early. Blocks on SQLite, the sink and the query scheduler. Each result's `elapsed` time
    /// includes the time spent in the sink.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Interrupted`] if the query is canceled through `cancel`, without a final call to the sink.
    /// Returns [`Error::NodeFailure`] after a disk or memory failure and [`Error::CorruptDatabase`] for a corrupt page.
    /// In those two cases, the sink has already received SQLite's error message.
    pub fn query(
        &mut self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
        cancel: &QueryCancelToken,
    ) -> Result<(), Error> {
        let memory_scope = MemoryScope::for_read();
        let _listed = self.shared.running_queries.add(cancel, self.monitor.now());
        // Wait until the scheduler lets this query run before taking a snapshot, so that the snapshot is not open
        // during the wait.
        let permit = self.shared.scheduler.as_ref().map(QueryScheduler::acquire);
        self.release_snapshot()?;
        self.set_busy_timeout(READER_BUSY_TIMEOUT)?;
        if let Some(tables) = &options.tables
            && self.restriction().is_none()
        {
            // Cached statements were authorized without this restriction, because SQLite calls the authorizer only when
            // it prepares a statement. Force a schema reload, which clears the statement cache.
            self.schema_version.set(None);
            self.authorizer.restrict_to_tables(tables);
            loading::disable_functions_for_restricted_user(self.connection());
        }
        debug_assert_eq!(
            self.restriction(),
            options.tables.as_deref(),
            "the reader belongs to other users"
        );
        let result = self.query_with_limits(statements, options, sink, cancel);
        self.finish_recording(options);
        self.monitor.clear_limits();
        let commit_result = if options.transaction {
            self.end_transaction()
        } else {
            Ok(())
        };
        drop(permit);
        self.cached_connection.reserve_retained_memory(&memory_scope);
        result.and(commit_result)
    }

    /// Adds the statements of a query that has ended to the statement statistics.
    pub(super) fn finish_recording(&mut self, options: &QueryOptions) {
        if options.is_internal {
            self.recorder.get_mut().discard()
        } else {
            self.recorder.get_mut().publish()
        }
    }

    /// Calls `work`, which classifies or describes statements, with the scheduling and the limits of a query. Blocks on
    /// SQLite and the query scheduler.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Interrupted`] after a cancellation through `cancel`. The inner error reports a time limit.
    pub fn inspect<T>(
        &self,
        deadline: Option<Instant>,
        cancel: &QueryCancelToken,
        work: impl FnOnce(&Self) -> T,
    ) -> Result<Result<T, SqlError>, Error> {
        let _listed = self.shared.running_queries.add(cancel, self.monitor.now());
        let _permit = self.shared.scheduler.as_ref().map(QueryScheduler::acquire);
        self.begin_monitoring(deadline, cancel);
        let output = work(self);
        let reason = self.monitor.check();
        self.monitor.clear_limits();
        match reason {
            Some(reason) => self.interrupt_error(reason).map(Err),
            None => Ok(Ok(output)),
        }
    }

    /// Classifies `sql` against the current schema. A later write may change the classification.
    pub fn classify(&self, sql: &str) -> SqlClass {
        let memory_scope = MemoryScope::for_read();
        let should_stop = || self.monitor.check_and_yield().is_some();
        let class = match self.begin_read() {
            Ok(_transaction) => authorizer::classify(&self.cached_connection, &self.authorizer, sql, should_stop),
            Err(error) => SqlClass::Unprepared(error),
        };
        self.cached_connection.reserve_retained_memory(&memory_scope);
        class
    }

    /// Describes the first statement of `sql` against the current schema. Fails if SQLite cannot prepare it.
    pub fn describe(&self, sql: &str) -> Result<StatementDescription, SqlError> {
        let memory_scope = MemoryScope::for_read();
        let described = self
            .begin_read()
            .and_then(|_transaction| authorizer::describe(&self.cached_connection, &self.authorizer, sql));
        let described = described.map_err(|error| {
            accounting::take_memory_error().map_or(error, |message| SqlError::with_code(ffi::SQLITE_NOMEM, message))
        });
        self.cached_connection.reserve_retained_memory(&memory_scope);
        described
    }

    /// Returns the underlying SQLite connection.
    pub fn connection(&self) -> &Connection {
        self.cached_connection.connection()
    }

    /// Returns whether the reader can be reused for another client: no setting has changed, and no transaction is open
    /// other than a snapshot kept for inline queries.
    pub(crate) fn is_reusable(&self) -> bool {
        fault!(OldTransaction, return true);
        !self.authorizer.is_tainted() && (self.connection().is_autocommit() || self.open_snapshot.is_open)
    }

    /// Returns the [`QueryOptions::tables`] of an earlier query, which all later queries must have too.
    pub(super) fn restriction(&self) -> Option<&TableGrants> {
        self.authorizer.restriction()
    }

    /// Returns whether the reader has loaded a schema, and has not yet found it to be outdated.
    pub(super) fn has_schema(&self) -> bool {
        self.schema_version.get().is_some()
    }

    fn query_with_limits(
        &mut self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
        cancel: &QueryCancelToken,
    ) -> Result<(), Error> {
        self.begin_monitoring(options.deadline, cancel);
        let begins = options.transaction;
        fault!(OldTransaction, let begins = begins && self.connection().is_autocommit());
        if begins {
            self.run_control(ControlStatement::Begin)?;
        }
        for statement in statements.iter().filter(|statement| !statement.sql.is_empty()) {
            // Without a transaction, each SQL string gets a new snapshot, so restart the timer that limits the
            // snapshot's age.
            if !options.transaction {
                self.begin_monitoring(options.deadline, cancel);
            }
            let _disk_scope = self.shared.disk_budget.as_ref().map(ReadDiskScope::begin);
            if self.run_and_report_result(statement, options, sink)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Applies the query's limits and starts measuring the snapshot's age.
    fn begin_monitoring(&self, deadline: Option<Instant>, cancel: &QueryCancelToken) {
        let age_limit = self.monitor.now().checked_add(self.age_max);
        cancel.set_expires_at(deadline.into_iter().chain(age_limit).min());
        self.monitor.set_limits(QueryLimits {
            cancel: Some(cancel.clone()),
            deadline,
            age_limit,
            quantum: None,
        });
    }

    fn end_transaction(&self) -> Result<(), Error> {
        fault!(OldTransaction, return Ok(()));
        if self.connection().is_autocommit() {
            return Ok(());
        }
        self.run_control(ControlStatement::Commit)
    }

    fn run_control(&self, control: ControlStatement) -> Result<(), Error> {
        self.step_control(control).map_err(|error| Error::Sqlite {
            what: "begin or end a read transaction",
            source: rusqlite::Error::SqliteFailure(ffi::Error::new(error.code), Some(error.message)),
        })
    }

    fn step_control(&self, control: ControlStatement) -> Result<(), SqlError> {
        let step = || self.cached_connection.run_control_statement(control);
        self.monitor.run_uninterrupted(|| self.authorizer.bypass(step))
    }

    pub(crate) fn set_busy_timeout(&mut self, busy_timeout: Duration) -> Result<(), Error> {
        if self.busy_timeout != busy_timeout {
            let result = self.connection().busy_timeout(busy_timeout);
            result.map_err(Error::sqlite("set the busy timeout"))?;
            self.busy_timeout = busy_timeout;
        }
        Ok(())
    }

    /// Runs one SQL string and passes its result to `sink`.
    pub(crate) fn run_and_report_result(
        &mut self,
        statement: &request::Statement,
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<ControlFlow<()>, Error> {
        disk::clear_failure();
        self.settings
            .apply_session(self.cached_connection.connection(), &self.authorizer, &options.session)?;
        let started = self.monitor.now();
        let run = match self.monitor.check_at(started) {
            Some(reason) => Err(StopReason::Interrupted(reason)),
            None => self
                .run_sql(statement, options, sink)
                .and_then(|()| stop_if_denied_memory()),
        };
        debug_assert!(
            !connection::has_leaked_handle(self.connection()),
            "a handle has outlived its statement"
        );
        let run = stop_if_corrupt(run);
        if accounting::was_denied_memory() {
            // What the connection has cached may be incomplete, e.g. a statement's column names.
            self.schema_version.set(None);
        }
        let elapsed = self.monitor.now().saturating_duration_since(started);
        match run {
            Ok(()) => Ok(sink.end(ResultEnd::Complete, elapsed)),
            Err(StopReason::SinkClosed) => Ok(ControlFlow::Break(())),
            Err(StopReason::Rejected(error)) => Ok(sink.end(ResultEnd::Failed(error), elapsed)),
            Err(StopReason::Interrupted(reason)) => {
                Ok(sink.end(ResultEnd::Failed(self.interrupt_error(reason)?), elapsed))
            }
            Err(StopReason::Statement(error)) => {
                // Running out of memory or disk space fails only this query. It does not mean that the node is faulty.
                if let Some(error) = take_resource_error(&error) {
                    return Ok(sink.end(ResultEnd::Failed(error), elapsed));
                }
                let flow = sink.end(ResultEnd::Failed(self.client_error(&error)?), elapsed);
                let Some(failure) = node_failure(&error) else {
                    return Ok(flow);
                };
                if matches!(failure, Error::CorruptDatabase { .. }) {
                    self.shared.statement_profiles.report_corruption();
                }
                Err(failure)
            }
        }
    }

    /// Runs all statements in one SQL string against a single snapshot. Only the last statement's rows go to `sink`.
    fn run_sql(
        &self,
        statement: &request::Statement,
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<(), StopReason> {
        let mut bindings = Bindings::new(&statement.parameters, ReportedCount::Remaining)?;
        let _transaction = self.begin_read()?;
        if statement.is_visible_index_query && options.tables.is_some() {
            return self.report_visible_index(sink);
        }
        // Taking the snapshot may have revealed a schema change to this reader. Another reader may also have discarded
        // the statement's cost profile.
        if self.monitor.is_inline() && !(self.has_schema() && self.shared.statement_profiles.is_short(&statement.sql)) {
            return Err(StopReason::Interrupted(InterruptReason::StepQuantum));
        }
        let (first, tail) = self.prepare_next(&statement.sql)?;
        let Some(first) = first else {
            return stop_if_sink_closed(sink.columns(&Columns::default()));
        };
        // Lower the limits only now, so that they do not apply to preparing the statement.
        let inline_limits = LengthLimits {
            value_bytes_max: INLINE_VALUE_BYTES_MAX,
            sql_bytes_max: INLINE_VALUE_BYTES_MAX,
        };
        let _length_guard = self
            .monitor
            .is_inline()
            .then(|| LengthLimitGuard::set(self.connection(), inline_limits))
            .transpose()
            .map_err(|_| StopReason::Interrupted(InterruptReason::StepQuantum))?;
        let last = if tail.is_empty() || options.first_only {
            first
        } else {
            self.run_all_but_last(first, tail, &mut bindings)?
        };
        self.measure(last, |ready, row_count| {
            self.stream_rows(ready, row_count, &mut bindings, statement, sink)
        })
    }

    /// Runs [`request::Statement::visible_index_query`] despite a table restriction.
    ///
    /// The SQL in the request is ignored, because a user with access to the Raft port could choose it. The statement is
    /// not cached, because the client's next statement could then reuse it without being authorized.
    fn report_visible_index(&self, sink: &mut dyn RowSink) -> Result<(), StopReason> {
        let sql = request::Statement::VISIBLE_INDEX_SQL;
        let read_index = || self.connection().query_row(sql, [], |row| row.get(0));
        let index = self.authorizer.bypass(read_index).map_err(to_sql_error)?;
        stop_if_sink_closed(sink.columns(&Columns {
            names: vec!["idx".to_owned()],
            types: vec!["integer".to_owned()],
            tables: Vec::new(),
        }))?;
        stop_if_sink_closed(sink.row(&[CellRef::Integer(index)]))
    }

    /// Calls `run`, which executes a statement and counts its rows, and records the execution for the statement
    /// statistics.
    fn measure(
        &self,
        mut ready: ReadyStatement<'_, '_>,
        run: impl FnOnce(&mut ReadyStatement<'_, '_>, &mut u64) -> Result<(), StopReason>,
    ) -> Result<(), StopReason> {
        let started_at = Instant::now();
        let mut rows = 0;
        let result = run(&mut ready, &mut rows);
        let sample = Sample {
            elapsed: started_at.elapsed(),
            rows,
            is_error: result.is_err(),
            is_full_scan: ready.statement.take_full_scan_flag(),
        };
        if !ready.is_write {
            self.recorder.borrow_mut().record(ready.statement.normalized(), sample);
        }
        result
    }

    /// Takes a snapshot, unless one is already open, and brings the connection's schema up to date with it.
    ///
    /// SQLite itself notices a schema change only when it runs a statement. That is too late for PRAGMAs, EXPLAIN and
    /// column descriptions, whose results are computed during preparation, and for the authorizer.
    ///
    /// An inline query only marks the schema as outdated, because loading it could exceed the quantum.
    fn begin_read(&self) -> Result<Option<ReadTransaction<'_>>, SqlError> {
        let transaction = self.connection().is_autocommit().then(|| ReadTransaction::begin(self));
        let transaction = transaction.transpose()?;
        let version = self.authorizer.bypass(|| self.cached_connection.schema_version())?;
        if self.schema_version.get() != Some(version) {
            self.schema_version.set(None);
            if self.monitor.is_inline() {
                return Ok(transaction);
            }
            self.cached_connection.clear_cache();
            self.authorizer.load_schema(&self.cached_connection)?;
            self.shared.statement_profiles.discard_if_stale(version);
            self.schema_version.set(Some(version));
        }
        Ok(transaction)
    }

    /// Runs all statements except the last, and returns the last statement prepared but not yet run. Each statement is
    /// prepared before its predecessor runs, because that is the only way to find out whether the predecessor is the
    /// last statement.
    fn run_all_but_last<'s, 'q>(
        &'s self,
        first: ReadyStatement<'s, 'q>,
        mut tail: &'q str,
        bindings: &mut Bindings<'_>,
    ) -> Result<ReadyStatement<'s, 'q>, StopReason> {
        let mut current = first;
        loop {
            let (next, rest) = self.prepare_next(tail)?;
            let Some(next) = next else { return Ok(current) };
            self.measure(current, |ready, _| run_and_discard_rows(ready, bindings))?;
            if let Some(reason) = self.monitor.check_and_yield() {
                return Err(StopReason::Interrupted(reason));
            }
            current = next;
            tail = rest;
        }
    }

    /// Runs a statement, streams its rows to `sink`, and counts them in `row_count`.
    ///
    /// The sink always receives the columns first, even if binding or the first step fails.
    fn stream_rows(
        &self,
        ready: &mut ReadyStatement<'_, '_>,
        row_count: &mut u64,
        bindings: &mut Bindings<'_>,
        statement: &request::Statement,
        sink: &mut dyn RowSink,
    ) -> Result<(), StopReason> {
        let reprepare_count = ready.statement.reprepare_count();
        let mut execution = ready.statement.begin();
        execution.reset_step_count();
        let mut step = match bindings.bind(&mut execution) {
            Ok(()) if ready.is_write => Err(StopReason::Rejected(write_in_query_error())),
            Ok(()) => execution.step().map_err(StopReason::from),
            Err(error) => Err(StopReason::from(error)),
        };
        stop_if_sink_closed(if statement.qualifies_columns {
            sink.columns(&execution.columns_with_tables())
        } else {
            sink.columns(&execution.columns())
        })?;
        while step? == StepStatus::Row {
            let row = execution.row()?;
            stop_if_denied_memory()?;
            stop_if_sink_closed(sink.row(row))?;
            *row_count += 1;
            step = execution.step().map_err(StopReason::from);
            // Check the limits between rows too. The sink may have been slow, and the progress handler is triggered by
            // steps rather than by time.
            let is_check_due = *row_count <= ROWS_BETWEEN_CHECKS || row_count.is_multiple_of(ROWS_BETWEEN_CHECKS);
            if is_check_due
                && matches!(step, Ok(StepStatus::Row))
                && let Some(reason) = self.monitor.check()
            {
                return Err(StopReason::Interrupted(reason));
            }
        }
        let steps = execution.steps();
        drop(execution);
        self.update_profile(ready, steps, ready.statement.reprepare_count() != reprepare_count);
        Ok(())
    }

    /// Prepares the first statement of `sql`.
    fn prepare_next<'s, 'q>(&'s self, sql: &'q str) -> Result<(Option<ReadyStatement<'s, 'q>>, &'q str), StopReason> {
        if sql.is_empty() {
            return Ok((None, ""));
        }
        let mut prepared = self.authorizer.prepare(&self.cached_connection, sql);
        if prepared.as_ref().is_ok_and(|prepared| prepared.uses_settings) && !self.settings.has_changed() {
            // The statement depends on the session's settings, which have not been applied yet. SQLite evaluates a
            // PRAGMA while preparing it, so apply the settings and then prepare the statement again.
            drop(prepared);
            self.authorizer
                .bypass(|| self.settings.apply_pragma_settings(self.connection()))
                .map_err(to_sql_error)?;
            prepared = self.authorizer.prepare(&self.cached_connection, sql);
            self.settings.set_changed(self.authorizer.is_tainted());
        }
        if prepared.as_ref().is_ok_and(|prepared| prepared.checks_integrity) {
            drop(prepared);
            // In an integrity check, FTS5 would compare the table with the index structure that it cached during an
            // earlier query, and report a false mismatch. Reset the schema, which disconnects all virtual tables and
            // discards that cache. The new schema includes the CHECK constraints, which no other query needs.
            connection::load_check_constraints(self.connection()).map_err(to_sql_error)?;
            self.schema_version.set(None);
            let reset = || self.connection().execute_batch("PRAGMA writable_schema=RESET");
            self.authorizer.bypass(reset).map_err(to_sql_error)?;
            self.begin_read()?;
            prepared = self.authorizer.prepare(&self.cached_connection, sql);
        }
        match prepared {
            Ok(prepared) => {
                let ready = prepared.statement.map(|statement| ReadyStatement {
                    is_write: authorizer::is_write(&statement, prepared.is_pragma),
                    statement,
                    text: sql,
                });
                Ok((ready, prepared.tail))
            }
            Err(PrepareError::Statement(error)) => {
                self.recorder.borrow_mut().record_invalid_statement();
                Err(StopReason::Statement(error))
            }
            Err(PrepareError::Denied(denied)) => Err(StopReason::Rejected(match denied {
                DenyReason::Forbidden(forbidden) => SqlError::with_code(ffi::SQLITE_AUTH, forbidden.to_string()),
                DenyReason::Write => write_in_query_error(),
                DenyReason::Pragma => SqlError::with_code(ffi::SQLITE_AUTH, DISALLOWED_PRAGMA_MESSAGE),
                DenyReason::Table(name) => {
                    SqlError::with_code(ffi::SQLITE_AUTH, format!("not authorized to read table {name}"))
                }
            })),
        }
    }

    /// Returns the error to send to the client for `error`. This is SQLite's error, except for an attempted write
    /// or an exceeded limit, which have their own messages. Returns [`Error::Interrupted`] if the query was canceled or
    /// cannot continue inline.
    fn client_error(&self, error: &SqlError) -> Result<SqlError, Error> {
        match (error.primary_code(), self.monitor.check()) {
            (ffi::SQLITE_READONLY, _) => Ok(write_in_query_error()),
            (ffi::SQLITE_INTERRUPT, Some(reason)) => self.interrupt_error(reason),
            // An inline query must not wait for a lock or process a large value. It is rerun on another thread. So is
            // a query whose function fails, because SQLite discards an error message that exceeds the length limit.
            (ffi::SQLITE_BUSY | ffi::SQLITE_TOOBIG | ffi::SQLITE_ERROR, _) if self.monitor.is_inline() => {
                Err(Error::Interrupted)
            }
            _ => Ok(error.clone()),
        }
    }

    fn interrupt_error(&self, reason: InterruptReason) -> Result<SqlError, Error> {
        let message = match reason {
            InterruptReason::Cancelled | InterruptReason::StepQuantum => return Err(Error::Interrupted),
            InterruptReason::Deadline => QUERY_TIMEOUT_MESSAGE.to_owned(),
            InterruptReason::SnapshotTooOld => format!(
                "query canceled because its snapshot was open for more than {:?}",
                self.age_max
            ),
        };
        Ok(SqlError::with_code(ffi::SQLITE_INTERRUPT, message))
    }
}

/// A read transaction that gives all statements in one SQL string the same snapshot.
struct ReadTransaction<'r>(&'r Reader);

impl<'r> ReadTransaction<'r> {
    fn begin(reader: &'r Reader) -> Result<Self, SqlError> {
        reader.step_control(ControlStatement::Begin).map(|()| Self(reader))
    }
}

impl Drop for ReadTransaction<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.0.end_transaction() {
            // Logging is enough, because the pool closes a reader that is still in a transaction instead of reusing it.
            let cause = std::error::Error::source(&error).map(tracing::field::display);
            tracing::warn!(%error, cause, "could not end read transaction");
        }
    }
}

/// Runs a statement and discards its rows.
fn run_and_discard_rows(ready: &mut ReadyStatement<'_, '_>, bindings: &mut Bindings<'_>) -> Result<(), StopReason> {
    if ready.is_write {
        return Err(StopReason::Rejected(write_in_query_error()));
    }
    let mut execution = ready.statement.begin();
    bindings.bind(&mut execution)?;
    while execution.step()? == StepStatus::Row {}
    Ok(())
}

fn write_in_query_error() -> SqlError {
    SqlError::with_code(ffi::SQLITE_READONLY, WRITE_IN_QUERY_MESSAGE)
}

/// Fails the query if it was denied memory, because SQLite may then have computed a wrong result without an error.
fn stop_if_denied_memory() -> Result<(), StopReason> {
    if accounting::was_denied_memory() {
        Err(SqlError::with_code(ffi::SQLITE_NOMEM, "out of memory").into())
    } else {
        Ok(())
    }
}

/// Fails the query if it has read a corrupt page, because a virtual table may have ignored or replaced that error.
fn stop_if_corrupt(run: Result<(), StopReason>) -> Result<(), StopReason> {
    match (run, disk::describe_checksum_failure()) {
        (Ok(()) | Err(StopReason::Statement(_)), Some(message)) => {
            Err(SqlError::with_code(ffi::SQLITE_CORRUPT, message).into())
        }
        (run, _) => run,
    }
}

/// Converts a `Break` from the sink into [`StopReason::SinkClosed`].
fn stop_if_sink_closed(flow: ControlFlow<()>) -> Result<(), StopReason> {
    match flow {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => Err(StopReason::SinkClosed),
    }
}

/// Returns the error to report if the statement ran out of disk space, memory or file descriptors. The node itself is
/// still healthy in that case.
fn take_resource_error(error: &SqlError) -> Option<SqlError> {
    if let Some(message) = accounting::take_memory_error() {
        return Some(SqlError::with_code(error.code, message));
    }
    match error.primary_code() {
        ffi::SQLITE_FULL | ffi::SQLITE_IOERR | ffi::SQLITE_CANTOPEN | ffi::SQLITE_NOMEM | ffi::SQLITE_INTERRUPT => {
            let cause = disk::take_exhaustion()?;
            if cause.is_over_budget() {
                return Some(SqlError::with_code(ffi::SQLITE_FULL, cause.message));
            }
            let message = format!("{}: {OUT_OF_RESOURCES_MESSAGE}: {cause}", error.message);
            Some(SqlError::with_code(error.code, message))
        }
        _ => None,
    }
}

/// Converts `error` into a node-level error if it indicates corruption, an I/O error or a memory failure, and returns
/// `None` for an ordinary SQL error. `SQLITE_CORRUPT_VTAB` counts as an ordinary error, because an invalid command to a
/// virtual table can cause it.
pub(crate) fn node_failure(error: &SqlError) -> Option<Error> {
    let what = "read the database".to_owned();
    let message = error.message.clone();
    match error.primary_code() {
        ffi::SQLITE_CORRUPT if error.code == ffi::SQLITE_CORRUPT_VTAB => None,
        ffi::SQLITE_CORRUPT | ffi::SQLITE_NOTADB => Some(Error::corrupt_content(what, message)),
        ffi::SQLITE_IOERR | ffi::SQLITE_NOMEM => Some(Error::NodeFailure { what, message }),
        _ => None,
    }
}

/// Keeps a reader's snapshot open for the next inline query, as long as nothing has been committed.
///
/// To take and release a snapshot, SQLite performs two file lock operations under a mutex that all connections to the
/// database share. That costs more than a point read.
///
/// ```text
///  closed ──WAL unchanged since the previous query──► open ──WAL unchanged──► open
///     ▲                                                 │
///     └──── the WAL changed, a query was aborted, ◄─────┘
///           or `ReaderPool::release_idle_snapshots` was called
/// ```
///
/// Invariants:
///
/// * A query reuses a snapshot only if the WAL has not changed since before that snapshot was taken, which means that
///   nothing has been committed since. Any write that was acknowledged before the query began was already committed, so
///   the snapshot includes it (invariant D8).
/// * Checkpoint progress also counts as a change to the WAL, because a snapshot taken after a checkpoint depends on
///   less of the WAL. Continuously busy readers therefore do not prevent the WAL from restarting.
#[derive(Default)]
struct SnapshotReuse {
    /// The WAL state that the last inline query observed before taking its snapshot.
    last_wal_state: Option<WalState>,
    /// Whether this reader has run BEGIN to keep a snapshot open for inline queries. The flag stays set even if SQLite
    /// ends that transaction because of an error.
    is_open: bool,
}

impl Reader {
    /// Prepares the reader for an inline query. Keeps the open snapshot if a new snapshot would be identical, and
    /// releases it otherwise.
    pub(super) fn reuse_or_release_snapshot(&mut self) -> Result<(), Error> {
        let wal_state = connection::wal_state(self.connection());
        let is_wal_unchanged = wal_state.is_some() && wal_state == self.open_snapshot.last_wal_state;
        fault!(OldTransaction, let is_wal_unchanged = true);
        if !is_wal_unchanged {
            self.release_snapshot()?;
            self.open_snapshot.last_wal_state = wal_state;
        } else if !self.open_snapshot.is_open {
            // Two inline queries have arrived without a commit in between, so a third is likely. Keep the snapshot open
            // for that query.
            self.run_control(ControlStatement::Begin)?;
            self.open_snapshot.is_open = true;
        }
        Ok(())
    }

    /// Ends the transaction that an inline query left open, if any. After an error, the reader cannot be reused.
    pub(crate) fn release_snapshot(&mut self) -> Result<(), Error> {
        fault!(OldTransaction, return Ok(()));
        if std::mem::take(&mut self.open_snapshot.is_open) {
            self.end_transaction()?;
        }
        Ok(())
    }
}
