//! Runs queries on one read-only connection and streams their results.
//!
//! Results are never collected: cells go from SQLite to the sink without a copy (D12).
//!
//! ```text
//!  text ──► statement ──► statement ──► last statement ──rows──► sink
//!             run, rows dropped              │
//!                                            └── on failure the text's element has the error, and the next text runs
//! ```
//!
//! Invariants:
//! * A snapshot is taken at a statement's first step, which is after [`Reader::query`] was called (D8).
//! * Between two queries a reader holds no snapshot and no lock, except between brief ones: see [`SnapshotReuse`].
//! * A statement's failure is a result; a failure of disk or memory is an [`Error`] as well (D4).

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use command::rows::{Columns, End, RowSink};
use command::{fault, request};
use parking_lot::Mutex;
use rusqlite::{Connection, ffi};

use crate::disk;
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::file::WalState;
use crate::ffi::statement::{CachedConnection, Control, Statement, StatementError, Step};
use crate::limits::{self, Accounting};
use crate::open::READER_BUSY;
use crate::read::authorizer::{self, Class, Denied, Guard, Prepared, StatementDescription, Unprepared};
use crate::read::inline::StatementProfiles;
use crate::read::scheduler::{self, QueryScheduler};
use crate::write::values::{Bindings, Got};

#[cfg(test)]
pub(crate) mod tests {
    pub(crate) mod reader;
    mod snapshot_reuse;
}

/// Prepared statements that one reader caches: enough for those that an application repeats.
const CACHED_STATEMENTS_MAX: usize = 64;

/// Rows between two checks of a query's bounds, once that many rows were checked one by one. A check costs as much as a
/// cell.
const ROWS_BETWEEN_CHECKS: u64 = 16;

/// Steps of SQLite's virtual machine between two calls of the progress handler: some microseconds. The calls take about
/// a hundredth of the time.
pub(crate) const STEPS_BETWEEN_QUESTIONS: i32 = 500;

/// Message for a user who writes through a read path.
const WRITE_THROUGH_READ: &str = "attempt to change database via query operation";

/// Message for a PRAGMA that no client may use.
const DISALLOWED_PRAGMA: &str = "disallowed pragma";

/// Message for a statement that `db_timeout` stopped.
const TIMEOUT: &str = "query timeout";

/// Message for a read that this node had no room for.
const NO_ROOM: &str = "this node has no room for what the query sorts or keeps; free some, or ask another node";

/// A read-only connection that runs queries.
pub struct Reader {
    pub(super) cached_connection: CachedConnection,
    pub(crate) watch: Arc<Watch>,
    pub(crate) guard: Arc<Guard>,
    pub(crate) statement_profiles: Arc<StatementProfiles>,
    /// `None` for a reader that waits for no turn.
    scheduler: Option<Arc<QueryScheduler>>,
    open_snapshot: SnapshotReuse,
    /// Longest time that SQLite waits for a lock.
    busy_timeout: Duration,
    /// Longest time that a snapshot is held.
    age_max: Duration,
}

/// Options of a query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueryOptions {
    /// All statements see one snapshot.
    pub transaction: bool,
    /// Fills [`Columns::tables`].
    pub qualify_columns: bool,
    /// The time at which running statements fail with `query timeout`, as do those that begin later.
    pub deadline: Option<Instant>,
    /// Runs only the first statement of each text.
    pub first_only: bool,
    /// The tables and views that may be read; all when unset. The connection serves no other query then.
    pub tables: Option<Arc<[String]>>,
    /// Whether the tables in which `quorlite run` keeps the files of applications may be read.
    pub application_tables: bool,
}

/// The reason why a text ended early: a failure, or a sink that wants no more.
enum Halt {
    Statement(StatementError),
    Message(String),
    Cut(CutReason),
    /// The sink wants no more.
    Broken,
}

/// A statement about to run.
pub(crate) struct Ready<'s, 'q> {
    pub(crate) statement: Statement<'s>,
    /// The text that the statement was prepared from; more statements may follow in it.
    pub(crate) text: &'q str,
    is_write: bool,
}

impl From<StatementError> for Halt {
    fn from(error: StatementError) -> Self {
        Self::Statement(error)
    }
}

impl Reader {
    /// Makes a reader of a connection from [`open_reader`](crate::open::open_reader).
    ///
    /// `age_max` bounds how long one snapshot is held: past it the statement is cut (D10). A sink that blocks holds the
    /// snapshot too, so it must not block for longer.
    ///
    /// # Errors
    ///
    /// [`Error::Sqlite`] when the watch cannot be installed.
    pub fn new(mut connection: Connection, clock: Clock, age_max: Duration) -> Result<Self, Error> {
        let watch = Watch::install(&mut connection, clock)?;
        let guard = Guard::install(&mut connection)?;
        Ok(Self {
            cached_connection: CachedConnection::new(connection, CACHED_STATEMENTS_MAX),
            watch,
            guard,
            statement_profiles: Arc::default(),
            scheduler: None,
            open_snapshot: SnapshotReuse::default(),
            busy_timeout: READER_BUSY,
            age_max,
        })
    }

    /// Shares `statement_profiles` with the other readers of the database, and `scheduler` with all readers of the
    /// node.
    pub(crate) fn sharing(
        mut self,
        statement_profiles: Arc<StatementProfiles>,
        scheduler: Arc<QueryScheduler>,
    ) -> Self {
        self.statement_profiles = statement_profiles;
        self.scheduler = Some(scheduler);
        self
    }

    /// Runs `statements` and passes their results to `sink`, one element for each text that is not exactly empty.
    ///
    /// A statement that fails does not stop the next one. Ends early, with `Ok`, when the sink breaks. Blocks as long
    /// as SQLite, the sink and the turns of other queries take. `elapsed` of an element includes the time of the sink.
    ///
    /// # Errors
    ///
    /// [`Error::Interrupted`] once `cancel` was used, without a last call to the sink. [`Error::Node`] when disk or
    /// memory failed, or a page is damaged; the sink has received SQLite's text before.
    pub fn query(
        &mut self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
        cancel: &Cancel,
    ) -> Result<(), Error> {
        let accounting = Accounting::read();
        // Waits before a snapshot is taken, which would have to wait as well.
        let turn = self.scheduler.as_ref().map(QueryScheduler::take);
        self.release_snapshot()?;
        self.set_busy_timeout(READER_BUSY)?;
        if let Some(tables) = &options.tables {
            // SQLite calls the authorizer while it prepares, so cached statements would not be checked.
            self.cached_connection.forget();
            self.guard.restrict(tables);
        }
        self.guard.open_application_tables(options.application_tables);
        let result = self.query_watched(statements, options, sink, cancel);
        self.guard.open_application_tables(false);
        self.watch.end();
        let close = if options.transaction {
            self.end_transaction()
        } else {
            Ok(())
        };
        drop(turn);
        self.cached_connection.count_retained(&accounting);
        result.and(close)
    }

    /// Classifies `sql` against the database as it is now. The next write may change the result.
    pub fn classify(&self, sql: &str) -> Class {
        let accounting = Accounting::read();
        let class = authorizer::classify(&self.cached_connection, &self.guard, sql);
        self.cached_connection.count_retained(&accounting);
        class
    }

    /// Describes the first statement of `sql`, as the database is now.
    ///
    /// # Errors
    ///
    /// SQLite's, when the statement cannot be prepared.
    pub fn describe(&self, sql: &str) -> Result<StatementDescription, StatementError> {
        let accounting = Accounting::read();
        let described = authorizer::describe(&self.cached_connection, &self.guard, sql);
        let described = described.map_err(|error| limits::memory_refusal().map_or(error, StatementError::new));
        self.cached_connection.count_retained(&accounting);
        described
    }

    /// The connection underneath.
    pub fn connection(&self) -> &Connection {
        self.cached_connection.connection()
    }

    /// Checks whether the reader may serve another query: no setting was changed, and no transaction was left open.
    pub(crate) fn is_clean(&self) -> bool {
        fault!(OldTransaction, return true);
        !self.guard.is_soiled() && (self.connection().is_autocommit() || self.open_snapshot.is_open)
    }

    fn query_watched(
        &mut self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
        cancel: &Cancel,
    ) -> Result<(), Error> {
        self.begin_watch(options, cancel);
        let begins = options.transaction;
        fault!(OldTransaction, let begins = begins && self.connection().is_autocommit());
        if begins {
            self.control(Control::Begin)?;
        }
        for statement in statements.iter().filter(|statement| !statement.sql.is_empty()) {
            if !options.transaction {
                self.begin_watch(options, cancel);
            }
            if self.element(statement, options, sink)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Starts the age of a snapshot.
    fn begin_watch(&self, options: &QueryOptions, cancel: &Cancel) {
        self.watch.begin(Bounds {
            cancel: Some(cancel.clone()),
            deadline: options.deadline,
            age_limit: self.watch.now().checked_add(self.age_max),
            quantum: None,
        });
    }

    fn end_transaction(&self) -> Result<(), Error> {
        fault!(OldTransaction, return Ok(()));
        if self.connection().is_autocommit() {
            return Ok(());
        }
        self.control(Control::Commit)
    }

    fn control(&self, control: Control) -> Result<(), Error> {
        let done = self.guard.own(|| self.cached_connection.control(control));
        done.map_err(|error| Error::Sqlite {
            what: "control a read transaction",
            source: rusqlite::Error::SqliteFailure(ffi::Error::new(error.code), Some(error.message)),
        })
    }

    pub(crate) fn set_busy_timeout(&mut self, busy_timeout: Duration) -> Result<(), Error> {
        if self.busy_timeout != busy_timeout {
            let set = self.connection().busy_timeout(busy_timeout);
            set.map_err(Error::sqlite("set the busy timeout"))?;
            self.busy_timeout = busy_timeout;
        }
        Ok(())
    }

    /// Runs one text and passes its element to `sink`.
    pub(crate) fn element(
        &mut self,
        statement: &request::Statement,
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<ControlFlow<()>, Error> {
        disk::forget();
        let begun = self.watch.now();
        let run = match self.watch.check_at(begun) {
            Some(cut) => Err(Halt::Cut(cut)),
            None => self.run_text(statement, options, sink),
        };
        let elapsed = self.watch.now().saturating_duration_since(begun);
        match run {
            Ok(()) => Ok(sink.end(End::Complete, elapsed)),
            Err(Halt::Broken) => Ok(ControlFlow::Break(())),
            Err(Halt::Message(message)) => Ok(sink.end(End::Failed(message), elapsed)),
            Err(Halt::Cut(cut)) => Ok(sink.end(End::Failed(self.cut_message(cut)?), elapsed)),
            Err(Halt::Statement(error)) => {
                if let Some(message) = limits::memory_refusal() {
                    return Ok(sink.end(End::Failed(message), elapsed));
                }
                if let Some(message) = shortage_message(&error) {
                    return Ok(sink.end(End::Failed(message), elapsed));
                }
                let message = self.message(&error)?;
                let flow = sink.end(End::Failed(message), elapsed);
                let Some(failure) = node_failure(&error) else {
                    return Ok(flow);
                };
                if matches!(failure, Error::Unsound { .. }) {
                    self.statement_profiles.suspect();
                }
                Err(failure)
            }
        }
    }

    /// Runs all statements of one text. They see one snapshot, and only the rows of the last one go to `sink`.
    fn run_text(
        &self,
        statement: &request::Statement,
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<(), Halt> {
        let mut bindings = Bindings::new(&statement.parameters, Got::Left)?;
        let (first, tail) = self.next(&statement.sql)?;
        let Some(first) = first else {
            return broken(sink.columns(&Columns::default()));
        };
        if tail.is_empty() || options.first_only {
            return self.show(first, &mut bindings, options, sink);
        }
        let transaction = self
            .connection()
            .is_autocommit()
            .then(|| ReadTransaction::begin(self))
            .transpose()?;
        let last = self.run_but_last(first, tail, &mut bindings)?;
        self.show(last, &mut bindings, options, sink)?;
        drop(transaction);
        Ok(())
    }

    /// Runs the statements of a text except for the last one, and returns that one. To know which is the last, each is
    /// prepared before its predecessor runs.
    fn run_but_last<'s, 'q>(
        &'s self,
        first: Ready<'s, 'q>,
        mut tail: &'q str,
        bindings: &mut Bindings<'_>,
    ) -> Result<Ready<'s, 'q>, Halt> {
        let mut current = first;
        loop {
            let (next, rest) = self.next(tail)?;
            let Some(next) = next else { return Ok(current) };
            drain(current, bindings)?;
            current = next;
            tail = rest;
        }
    }

    /// Runs a statement and passes its rows to `sink`.
    ///
    /// The sink receives the columns first, even when binding or the first step fails. They are read after that step,
    /// which may find the schema changed.
    fn show(
        &self,
        mut ready: Ready<'_, '_>,
        bindings: &mut Bindings<'_>,
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<(), Halt> {
        let prepared = ready.statement.reprepared();
        let mut execution = ready.statement.begin();
        execution.forget_steps();
        let mut step = match bindings.bind(&mut execution) {
            Ok(()) if ready.is_write => Err(Halt::Message(WRITE_THROUGH_READ.to_owned())),
            Ok(()) => execution.step().map_err(Halt::from),
            Err(error) => Err(Halt::from(error)),
        };
        if matches!(&step, Err(Halt::Statement(error)) if error.primary() == ffi::SQLITE_ERROR) {
            // A cached statement must fail like a new one, which perhaps can no longer be prepared.
            self.next(ready.text)?;
        }
        broken(if options.qualify_columns {
            sink.columns(&execution.columns_with_tables())
        } else {
            sink.columns(&execution.columns())
        })?;
        let mut shown = 0_u64;
        while step? == Step::Row {
            broken(sink.row(execution.row()?))?;
            shown += 1;
            step = execution.step().map_err(Halt::from);
            // The sink may have taken long, and SQLite calls the progress handler only every so many steps.
            let is_due = shown <= ROWS_BETWEEN_CHECKS || shown.is_multiple_of(ROWS_BETWEEN_CHECKS);
            if let (true, Ok(Step::Row)) = (is_due, &step)
                && let Some(cut) = self.watch.check()
            {
                return Err(Halt::Cut(cut));
            }
        }
        let steps = execution.steps();
        drop(execution);
        self.learn(&ready, steps, ready.statement.reprepared() != prepared);
        Ok(())
    }

    /// Prepares the first statement of `sql`.
    fn next<'s, 'q>(&'s self, sql: &'q str) -> Result<(Option<Ready<'s, 'q>>, &'q str), Halt> {
        if sql.is_empty() {
            return Ok((None, ""));
        }
        let mut prepared = self.guard.prepare(&self.cached_connection, sql);
        let is_explain = |prepared: &Prepared<'_, '_>| prepared.statement.as_ref().is_some_and(Statement::is_explain);
        if prepared.as_ref().is_ok_and(is_explain) {
            drop(prepared);
            // SQLite notices a change of the schema only when a statement runs, and an explained one does not.
            let looked = self
                .guard
                .own(|| self.connection().execute_batch("SELECT 1 FROM sqlite_schema LIMIT 1"));
            looked.map_err(|error| Halt::Statement(error.into()))?;
            prepared = self.guard.prepare(&self.cached_connection, sql);
        }
        match prepared {
            Ok(prepared) => {
                let ready = prepared.statement.map(|statement| Ready {
                    is_write: authorizer::is_write(&statement, prepared.is_pragma),
                    statement,
                    text: sql,
                });
                Ok((ready, prepared.tail))
            }
            Err(Unprepared::Statement(error)) => Err(Halt::Statement(error)),
            Err(Unprepared::Denied(denied)) => Err(Halt::Message(match denied {
                Denied::Refused(refusal) => refusal.to_string(),
                Denied::Write => WRITE_THROUGH_READ.to_owned(),
                Denied::Pragma => DISALLOWED_PRAGMA.to_owned(),
                Denied::Table(name) => format!("not authorized to read table {name}"),
            })),
        }
    }

    /// Returns the message that the user gets for a failure: SQLite's text, except for failures that this crate causes.
    fn message(&self, error: &StatementError) -> Result<String, Error> {
        match (error.primary(), self.watch.check()) {
            (ffi::SQLITE_READONLY, _) => Ok(WRITE_THROUGH_READ.to_owned()),
            (ffi::SQLITE_INTERRUPT, Some(cut)) => self.cut_message(cut),
            // A query that may wait for a lock does so within SQLite.
            (ffi::SQLITE_BUSY, _) if self.watch.is_hasty() => Err(Error::Interrupted),
            _ => Ok(error.message.clone()),
        }
    }

    fn cut_message(&self, cut: CutReason) -> Result<String, Error> {
        match cut {
            CutReason::Cancelled | CutReason::StepQuantum => Err(Error::Interrupted),
            CutReason::Deadline => Ok(TIMEOUT.to_owned()),
            CutReason::Age => Ok(format!(
                "query cut: it held its snapshot for more than {:?}",
                self.age_max
            )),
        }
    }
}

/// A read transaction that gives all statements of one text the same snapshot.
struct ReadTransaction<'r>(&'r Reader);

impl<'r> ReadTransaction<'r> {
    fn begin(reader: &'r Reader) -> Result<Self, Halt> {
        match reader.control(Control::Begin) {
            Ok(()) => Ok(Self(reader)),
            Err(error) => Err(Halt::Message(error.to_string())),
        }
    }
}

impl Drop for ReadTransaction<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.0.end_transaction() {
            // The pool does not take back a reader that is in a transaction.
            tracing::warn!(%error, "read transaction did not end");
        }
    }
}

/// Runs a statement and discards its rows.
fn drain(mut ready: Ready<'_, '_>, bindings: &mut Bindings<'_>) -> Result<(), Halt> {
    if ready.is_write {
        return Err(Halt::Message(WRITE_THROUGH_READ.to_owned()));
    }
    let mut execution = ready.statement.begin();
    bindings.bind(&mut execution)?;
    while execution.step()? == Step::Row {}
    Ok(())
}

/// Turns a break of the sink into [`Halt::Broken`].
fn broken(flow: ControlFlow<()>) -> Result<(), Halt> {
    match flow {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => Err(Halt::Broken),
    }
}

/// Returns the message for a statement that had too little disk space, memory or descriptors. The node is sound then.
fn shortage_message(error: &StatementError) -> Option<String> {
    match error.primary() {
        ffi::SQLITE_FULL | ffi::SQLITE_IOERR | ffi::SQLITE_CANTOPEN | ffi::SQLITE_NOMEM => {
            let shortage = disk::take_shortage()?;
            Some(format!("{}: {NO_ROOM}: {shortage}", error.message))
        }
        _ => None,
    }
}

/// Returns the failure of disk or memory behind `error`, if it is one: no statement can cause these. A wrong command to
/// a virtual table can cause its "corrupt", which is none.
pub(crate) fn node_failure(error: &StatementError) -> Option<Error> {
    let (what, message) = ("read the database".to_owned(), error.message.clone());
    match error.primary() {
        ffi::SQLITE_CORRUPT if error.code == ffi::SQLITE_CORRUPT_VTAB => None,
        ffi::SQLITE_CORRUPT | ffi::SQLITE_NOTADB => Some(Error::Unsound { what, message }),
        ffi::SQLITE_IOERR | ffi::SQLITE_NOMEM => Some(Error::Node { what, message }),
        _ => None,
    }
}

/// The monotonic clock, an argument so that a simulator can replace it.
pub type Clock = Arc<dyn Fn() -> Instant + Send + Sync>;

/// A handle by which another thread stops a query; cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Cancel {
    asked: Arc<AtomicBool>,
}

/// The reason why a statement was cut short.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CutReason {
    /// [`Cancel::cancel`] was called.
    Cancelled,
    /// The deadline has passed.
    Deadline,
    /// The read transaction has reached its greatest age.
    Age,
    /// The statement was expected to be short, and has used up its quantum.
    StepQuantum,
}

/// Bounds on what runs on a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct Bounds {
    pub(crate) cancel: Option<Cancel>,
    pub(crate) deadline: Option<Instant>,
    pub(crate) age_limit: Option<Instant>,
    pub(crate) quantum: Option<StepQuantum>,
}

/// Steps and time that a statement may take when it runs where others wait for the thread.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StepQuantum {
    /// Calls of the progress handler that are left, one for each [`STEPS_BETWEEN_QUESTIONS`] steps.
    pub(crate) questions: u32,
    /// Time that the statement may take, from the first check on.
    pub(crate) time: Duration,
    /// The end of that time; `None` before the first check.
    pub(crate) until: Option<Instant>,
}

/// Stops a read whose client has gone, whose deadline has passed, or whose snapshot has grown too old (D10).
///
/// SQLite's progress handler checks the bounds every few hundred steps. No other thread interrupts the connection, so a
/// cut that was meant for one query never hits the next one. The handler also lets other queries run
/// ([`scheduler::pass_on`]).
pub(crate) struct Watch {
    state: Mutex<WatchState>,
    clock: Clock,
}

#[derive(Default)]
struct WatchState {
    bounds: Bounds,
    cut: Option<CutReason>,
}

impl Cancel {
    /// Creates a handle that has not been used.
    pub fn new() -> Self {
        Self::default()
    }

    /// Stops the query, within some tens of microseconds of running, or when its sink returns.
    pub fn cancel(&self) {
        self.asked.store(true, Ordering::Release);
    }

    /// Checks whether [`Self::cancel`] was called.
    pub fn is_cancelled(&self) -> bool {
        self.asked.load(Ordering::Acquire)
    }
}

impl Watch {
    /// Installs the progress handler of `connection`, without bounds yet.
    pub(crate) fn install(connection: &mut Connection, clock: Clock) -> Result<Arc<Self>, Error> {
        let watch = Arc::new(Self {
            state: Mutex::default(),
            clock,
        });
        let asked = Arc::clone(&watch);
        connection
            .progress_handler(STEPS_BETWEEN_QUESTIONS, Some(move || asked.question().is_some()))
            .map_err(Error::sqlite("watch a connection"))?;
        Ok(watch)
    }

    /// Sets the `bounds` for what begins now.
    pub(crate) fn begin(&self, bounds: Bounds) {
        *self.state.lock() = WatchState { bounds, cut: None };
    }

    /// Removes the bounds, and drops the handle in them.
    pub(crate) fn end(&self) {
        self.begin(Bounds::default());
    }

    /// Answers SQLite's progress handler; `Some` stops the statement.
    fn question(&self) -> Option<CutReason> {
        let mut state = self.state.lock();
        if let Some(quantum) = &mut state.bounds.quantum {
            quantum.questions = quantum.questions.saturating_sub(1);
        }
        drop(state);
        match self.check() {
            // A bound may have been passed while this query waited for its turn.
            None if scheduler::pass_on() => self.check(),
            cut => cut,
        }
    }

    /// Checks whether a quantum is set, so that the query must not wait for anything.
    pub(crate) fn is_hasty(&self) -> bool {
        self.state.lock().bounds.quantum.is_some()
    }

    /// Returns the bound that is passed, if there is one. It stays passed until the next [`Self::begin`].
    pub(crate) fn check(&self) -> Option<CutReason> {
        self.check_by(&*self.clock)
    }

    /// Does the same as [`Self::check`] for a caller that has just read the clock.
    fn check_at(&self, now: Instant) -> Option<CutReason> {
        self.check_by(&|| now)
    }

    fn check_by(&self, clock: &dyn Fn() -> Instant) -> Option<CutReason> {
        let mut state = self.state.lock();
        if state.cut.is_none() {
            state.cut = state.bounds.passed(clock);
        }
        state.cut
    }

    pub(crate) fn now(&self) -> Instant {
        (self.clock)()
    }
}

impl Bounds {
    fn passed(&mut self, clock: &dyn Fn() -> Instant) -> Option<CutReason> {
        if self.cancel.as_ref().is_some_and(Cancel::is_cancelled) {
            return Some(CutReason::Cancelled);
        }
        if self.quantum.is_some_and(|quantum| quantum.questions == 0) {
            return Some(CutReason::StepQuantum);
        }
        if self.deadline.is_none() && self.age_limit.is_none() && self.quantum.is_none() {
            return None;
        }
        let now = clock();
        let has_passed = |limit: Option<Instant>| limit.is_some_and(|limit| now >= limit);
        if has_passed(self.deadline) {
            Some(CutReason::Deadline)
        } else if has_passed(self.age_limit) {
            Some(CutReason::Age)
        } else {
            let quantum = self.quantum.as_mut()?;
            (now >= *quantum.until.get_or_insert(now + quantum.time)).then_some(CutReason::StepQuantum)
        }
    }
}

/// Reuses the open snapshot of a reader for the next brief query, until there is a commit.
///
/// Taking and releasing a snapshot costs SQLite two locks on a file, under a mutex that all connections to the database
/// share. That is more than a point read costs.
///
/// ```text
///  closed ──WAL unchanged since the query before──► open ──WAL unchanged──► open
///     ▲                                               │
///     └──── the WAL has changed, a query broke off, ◄─┘
///           or `Readers::release_snapshot` was called
/// ```
///
/// Invariants:
/// * A query joins a transaction only if the WAL is as it was before that transaction took its snapshot: nothing was
///   committed since. A write that was acknowledged before the query began was committed before, so the snapshot has it
///   (D8).
/// * Frames that a checkpoint has copied count as a change: the next snapshot then needs less of the WAL. So readers
///   that never pause do not keep the WAL from starting over.
#[derive(Default)]
struct SnapshotReuse {
    /// The WAL as the last brief query found it, before it took a snapshot.
    found: Option<WalState>,
    /// Set while there is a transaction, also when a failure has ended it.
    is_open: bool,
}

impl Reader {
    /// Prepares for a brief query, which uses the open snapshot if a new one would be the same.
    pub(super) fn reuse_snapshot(&mut self) -> Result<(), Error> {
        let now = connection::wal_state(self.connection());
        let is_quiet = now.is_some() && now == self.open_snapshot.found;
        fault!(OldTransaction, let is_quiet = true);
        if !is_quiet {
            self.release_snapshot()?;
            self.open_snapshot.found = now;
        } else if !self.open_snapshot.is_open {
            // Two queries without a commit between them: a third is likely.
            self.control(Control::Begin)?;
            self.open_snapshot.is_open = true;
        }
        Ok(())
    }

    /// Ends the transaction that a brief query has left open, if one has.
    ///
    /// # Errors
    ///
    /// SQLite's; the reader is not clean then.
    pub(crate) fn release_snapshot(&mut self) -> Result<(), Error> {
        fault!(OldTransaction, return Ok(()));
        if std::mem::take(&mut self.open_snapshot.is_open) {
            self.end_transaction()?;
        }
        Ok(())
    }
}
