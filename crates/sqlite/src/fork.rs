//! Runs the statements of a transaction in a fork: a private, writable view of the database at one log index.
//!
//! ```text
//!  ForkPool ──open──► Fork ──run, run, …──► dropped: all is undone, and the connections wait for the next fork
//!                      │
//!                      ├─ connection   an ordinary WAL database, whose WAL is private (`ffi::fork_vfs`)
//!                      └─ Snapshot     a read transaction on the replicated database; any thread may give it up
//! ```
//!
//! A fork never commits. Its statements run again in apply, on every replica ([`Writer::run_transaction`]).
//!
//! Invariants:
//! * A fork computes what the writer would at the same place in the log (D3): functions, limits, authorizer and settings are the
//!   writer's.
//! * After a failure of this node or of the snapshot nothing runs in the fork any more. SQLite would run the next statement outside
//!   of a transaction.
//! * A connection that saw such a failure serves no other fork.
//!
//! [`Writer::run_transaction`]: crate::Writer::run_transaction

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use command::request::{Kind, SessionCounters, Statement, StatementResult};
use command::rows::CellRef;
use parking_lot::Mutex;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags, ffi};

use crate::disk::{self, Failure};
use crate::error::Error;
use crate::extensions::FillRandom;
use crate::ffi::fork_vfs;
use crate::ffi::statement::{CachedConnection, Control, StatementError};
use crate::ffi::vfs::{self, Clock};
use crate::generations::Generation;
use crate::limits::{self, Accounting};
use crate::open::{self, Options, READER_BUSY};
use crate::read::pool::Readers;
use crate::system_tables;
use crate::write::authorizer::{Setting, Settings};
use crate::write::engine::{Context, Engine, StatementFlags};
use crate::write::transaction::{self, StatementEnd, TimedStatement, TransactionRun};
use crate::write::writer::{self, Interrupt};

#[cfg(test)]
mod tests;

/// Prepared statements that a fork caches.
const CACHED_STATEMENTS_MAX: usize = 64;
/// Pages that the connection of a snapshot caches. The fork has a cache of its own.
const SNAPSHOT_CACHE_PAGES: &str = "16";

/// Message for a transaction that has used up [`ForkLimits::wal_bytes_max`].
const TOO_MANY_BYTES: &str = "it has written more than a transaction may: commit in smaller steps";

const APPLIED: &str = "SELECT idx, effect, clock_us FROM sqlite_quorlite WHERE id=1";
const PAGE_COUNT: &str = "PRAGMA page_count";
const PAGE: &str = "SELECT data FROM sqlite_dbpage WHERE pgno=?1";
/// Place of the schema's version in the first page.
///
/// Source: <https://sqlite.org/fileformat2.html#the_database_header>
const SCHEMA_VERSION_AT: usize = 40;

/// Limits on forks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForkLimits {
    /// Most forks open at once.
    pub open_max: usize,
    /// Bytes that a fork may write beyond its page cache. The first MiB is in memory, the rest in a temporary file.
    pub wal_bytes_max: u64,
}

impl Default for ForkLimits {
    fn default() -> Self {
        Self {
            open_max: 256,
            wal_bytes_max: 1 << 30,
        }
    }
}

/// Options of a fork.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ForkOptions {
    /// Writes are refused.
    pub is_read_only: bool,
    /// Foreign keys are enforced: [`State::settings`](crate::State::settings) says so.
    pub foreign_keys: bool,
    /// Counters of the client's session at BEGIN.
    pub counters: SessionCounters,
    /// Virtual-machine steps that all writes together may take; 0 means the usual number.
    pub steps_max: u64,
}

/// Limits on one statement of a fork.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunLimits {
    /// Virtual-machine steps that the statement may take; 0 means the usual number for a query, and for a write what is left.
    pub steps_max: u64,
}

/// The forks of the current database, and the connections for them.
pub struct ForkPool {
    readers: Arc<Readers>,
    database: Options,
    limits: ForkLimits,
    state: Arc<Mutex<PoolState>>,
}

#[derive(Default)]
struct PoolState {
    /// Connections for the next forks. The one that was used last is taken first.
    idle: Vec<ForkConnection>,
    /// Lowest number of them since the last [`ForkPool::trim`].
    idle_min: usize,
    /// Number of forks that are open.
    open: usize,
    snapshots: Vec<Weak<Snapshot>>,
    /// Number of calls of [`ForkPool::clear`].
    cleared: u64,
}

impl ForkPool {
    /// Creates the pool for the generation that `readers` read, also after they switch to another.
    pub fn new(readers: Arc<Readers>, database: Options, limits: ForkLimits) -> Self {
        Self {
            readers,
            database,
            limits,
            state: Arc::default(),
        }
    }

    /// Opens a fork of the database as it is now.
    ///
    /// # Errors
    ///
    /// [`Error::Busy`] while as many are open as may be, or there is no memory for another; otherwise the failure to open or read the database.
    pub fn open(&self, options: &ForkOptions) -> Result<Fork, Error> {
        let place = Place::take(&self.state, &self.limits)?;
        let idle = self.take_idle();
        disk::forget();
        // Each connection reads the whole schema.
        let accounting = Accounting::read();
        let connection = idle.map_or_else(|| self.connect(), Ok);
        let mut connection = connection.map_err(limits::busy_if_refused)?;
        let pin = connection.pin.take().ok_or(Error::Busy)?;
        let interrupt = connection.context.budget.interrupt.clone();
        let (snapshot, schema_version) = Snapshot::take(pin, interrupt).map_err(limits::busy_if_refused)?;
        let snapshot = Arc::new(snapshot);
        let begun = connection.begin(&snapshot, schema_version, options, &self.limits);
        begun.map_err(limits::busy_if_refused)?;
        // `begin` ignores a virtual table that it cannot connect, even if the reason was a lack of memory.
        if limits::memory_refusal().is_some() {
            connection.end(&snapshot);
            return Err(Error::Busy);
        }
        connection.cached_connection.count_retained(&accounting);
        if let Some(pin) = &*snapshot.pin.lock() {
            pin.count_retained(&accounting);
        }
        let mut state = self.state.lock();
        state.snapshots.retain(|known| known.strong_count() > 0);
        state.snapshots.push(Arc::downgrade(&snapshot));
        drop(state);
        Ok(Fork {
            connection: Some(connection),
            run: TransactionRun::new(options.counters, options.steps_max, options.is_read_only),
            limits: self.database.limits,
            snapshot,
            is_over: false,
            place,
        })
    }

    /// Gives up all forks that were opened before the entry at `index` was applied, and returns their number.
    pub fn give_up_before(&self, index: u64) -> usize {
        let snapshots = self.state.lock().snapshots.clone();
        let old = snapshots
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|snapshot| snapshot.applied < index && !snapshot.is_given_up());
        old.map(|snapshot| snapshot.give_up()).count()
    }

    /// Replaces the connections that wait for the next forks. Call it after an ANALYZE: they would plan by the old statistics.
    pub fn clear(&self) {
        // They are closed when the next fork is opened: apply, which calls this, has no time for it.
        self.state.lock().cleared += 1;
    }

    /// Closes the connections that no fork has needed since the last call, except for one. Call it every few seconds.
    pub fn trim(&self) {
        let unneeded: Vec<_> = {
            let mut state = self.state.lock();
            let count = state.idle_min.saturating_sub(1);
            let unneeded = state.idle.drain(..count).collect();
            state.idle_min = state.idle.len();
            unneeded
        };
        // Closing may touch the disk: outside the lock.
        drop(unneeded);
    }

    /// Returns the number of open forks.
    pub fn open_count(&self) -> usize {
        self.state.lock().open
    }

    /// Takes a connection to the current generation, with the extensions in force. Closes those that have others.
    fn take_idle(&self) -> Option<ForkConnection> {
        let generation = self.readers.generation().number();
        let revision = self.database.extensions.revision();
        loop {
            let (idle, cleared) = {
                let mut state = self.state.lock();
                let idle = state.idle.pop()?;
                state.idle_min = state.idle_min.min(state.idle.len());
                (idle, state.cleared)
            };
            if idle.generation.number() == generation && idle.revision == revision && idle.cleared == cleared {
                return Some(idle);
            }
        }
    }

    fn connect(&self) -> Result<ForkConnection, Error> {
        let cleared = self.state.lock().cleared;
        ForkConnection::open(self.readers.generation(), &self.database, cleared)
    }
}

/// The place of an open fork among those that may be open.
struct Place(Arc<Mutex<PoolState>>);

impl Place {
    fn take(pool: &Arc<Mutex<PoolState>>, limits: &ForkLimits) -> Result<Self, Error> {
        let mut state = pool.lock();
        if state.open >= limits.open_max {
            return Err(Error::Busy);
        }
        state.open += 1;
        drop(state);
        Ok(Self(Arc::clone(pool)))
    }

    fn give_back(&self, connection: ForkConnection) {
        let mut state = self.0.lock();
        if state.cleared == connection.cleared {
            state.idle.push(connection);
        } else {
            drop(state);
            drop(connection);
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.0.lock().open -= 1;
    }
}

/// The connection of a fork, and the one that reads its snapshot.
struct ForkConnection {
    // Before the context, so that it is closed first: its callbacks refer to the context.
    cached_connection: CachedConnection,
    context: Arc<Context>,
    /// The connection for the next snapshot; `None` while one is open.
    pin: Option<CachedConnection>,
    /// Version of the schema that the connection has read; `None` if it may have changed that itself.
    schema_version: Option<[u8; 4]>,
    generation: Generation,
    /// Revision of the extensions that the connection has loaded.
    revision: u64,
    /// Value of [`PoolState::cleared`] when the connection was opened.
    cleared: u64,
}

impl ForkConnection {
    fn open(generation: Generation, options: &Options, cleared: u64) -> Result<Self, Error> {
        let revision = options.extensions.revision();
        let path = generation.database();
        let pin = open_pin(&path)?;
        let context = Arc::new(Context::new(options));
        context.has_savepoints.store(true, Ordering::Relaxed);
        // SQLite reads the schema while the connection is configured.
        let (snapshot, _) = Snapshot::take(pin, Interrupt::default())?;
        let snapshot = Arc::new(snapshot);
        let mut connection = open::open_fork(&path, options, &snapshot)?;
        context
            .budget
            .bound_values(snapshot.page_bytes as u64, options.limits.held_bytes_max);
        let random = Arc::clone(&context);
        let random: FillRandom = Arc::new(move |bytes| random.fill_random(bytes));
        options.extensions.install_for_writes(&connection, &random)?;
        writer::install_callbacks(&mut connection, &context)?;
        fork_vfs::attach(&connection, None, 0);
        Ok(Self {
            cached_connection: CachedConnection::new(connection, CACHED_STATEMENTS_MAX),
            context,
            pin: snapshot.end(),
            schema_version: None,
            generation,
            revision,
            cleared,
        })
    }

    fn engine(&self) -> Engine<'_> {
        Engine {
            cached_connection: &self.cached_connection,
            context: &self.context,
        }
    }

    /// Begins a transaction on `snapshot`.
    fn begin(
        &mut self,
        snapshot: &Arc<Snapshot>,
        schema_version: [u8; 4],
        options: &ForkOptions,
        limits: &ForkLimits,
    ) -> Result<(), Error> {
        let connection = self.cached_connection.connection();
        fork_vfs::attach(connection, Some(Arc::clone(snapshot)), limits.wal_bytes_max);
        let engine = self.engine();
        engine.set(Settings::default().with(Setting::ForeignKeys, options.foreign_keys))?;
        engine.own("BEGIN")?;
        if self.schema_version != Some(schema_version) {
            engine.reload_schema(StatementFlags::SCHEMA)?;
        }
        self.context.schema_changed.store(false, Ordering::Relaxed);
        self.schema_version = Some(schema_version);
        Ok(())
    }

    /// Undoes the transaction. Returns false if the connection must be closed.
    fn end(&mut self, snapshot: &Snapshot) -> bool {
        if self.context.schema_changed.load(Ordering::Relaxed) {
            self.schema_version = None;
        }
        let is_undone = self.engine().is_rolled_back() || self.engine().own("ROLLBACK").is_ok();
        self.pin = snapshot.end();
        fork_vfs::attach(self.cached_connection.connection(), None, 0);
        is_undone && self.pin.is_some()
    }
}

/// Opens the connection that reads the pages of a snapshot.
fn open_pin(path: &Path) -> Result<CachedConnection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = vfs::beside(path, Clock::Wall)?;
    let connection =
        Connection::open_with_flags_and_vfs(path, flags, vfs.as_c_str()).map_err(Error::sqlite("open a snapshot"))?;
    connection
        .busy_timeout(READER_BUSY)
        .map_err(Error::sqlite("set the busy timeout"))?;
    // A read-only connection cannot even try a checkpoint: its file refuses the lock.
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .map_err(Error::sqlite("configure a snapshot"))?;
    open::pragma(&connection, "cache_size", SNAPSHOT_CACHE_PAGES)?;
    Ok(CachedConnection::new(connection, 4))
}

/// A read transaction on the replicated database, whose pages are the database file of a fork.
pub(crate) struct Snapshot {
    /// `None` once the fork was dropped.
    pin: Mutex<Option<CachedConnection>>,
    is_given_up: AtomicBool,
    /// Stops the statement that runs in the fork.
    interrupt: Interrupt,
    /// The log index that was applied.
    applied: u64,
    /// The identity of the content: see [`crate::State::content_id`].
    content_id: u64,
    page_bytes: usize,
    page_count: u64,
}

/// The failure to read a page: the snapshot was given up, or the node has failed, which is recorded.
pub(crate) struct Unread;

impl Snapshot {
    /// Begins a read transaction on `pin`. Returns the version of the schema too.
    fn take(pin: CachedConnection, interrupt: Interrupt) -> Result<(Self, [u8; 4]), Error> {
        let failed = |error: StatementError| {
            let source = rusqlite::Error::SqliteFailure(ffi::Error::new(error.code), Some(error.message));
            disk::explain("take a snapshot", Error::sqlite("take a snapshot")(source))
        };
        pin.control(Control::Begin).map_err(failed)?;
        let number = |sql: &str| {
            let mut number = 0;
            system_tables::visit(&pin, sql, &[], |row| {
                if let [CellRef::Integer(found)] = row {
                    number = *found as u64;
                }
            })
            .map(|()| number)
        };
        let (mut applied, mut content_id) = (0, 0);
        system_tables::visit(&pin, APPLIED, &[], |row| {
            if let [index, CellRef::Integer(effect), CellRef::Integer(clock_us)] = row {
                // NULL before the first entry.
                applied = if let CellRef::Integer(index) = index {
                    *index as u64
                } else {
                    0
                };
                content_id = system_tables::content_id(*effect as u64, *clock_us);
            }
        })
        .map_err(failed)?;
        let page_count = number(PAGE_COUNT).map_err(failed)?;
        let (mut page_bytes, mut schema_version) = (0, [0; 4]);
        system_tables::visit(&pin, PAGE, &[CellRef::Integer(1)], |row| {
            if let [CellRef::Blob(page)] = row {
                page_bytes = page.len();
                schema_version.copy_from_slice(&page[SCHEMA_VERSION_AT..][..4]);
            }
        })
        .map_err(failed)?;
        let snapshot = Self {
            pin: Mutex::new(Some(pin)),
            is_given_up: AtomicBool::new(false),
            interrupt,
            applied,
            content_id,
            page_bytes,
            page_count,
        };
        Ok((snapshot, schema_version))
    }

    /// Returns the length of the database file.
    pub(crate) fn bytes(&self) -> u64 {
        self.page_count * self.page_bytes as u64
    }

    /// Fills `buffer` from the database file at `offset`, and returns the number of bytes that there were.
    pub(crate) fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, Unread> {
        let pin = self.pin.lock();
        let Some(pin) = pin.as_ref().filter(|_| !self.is_given_up()) else {
            return Err(Unread);
        };
        let mut filled = 0;
        while filled < buffer.len() && offset + (filled as u64) < self.bytes() {
            let at = offset + filled as u64;
            let (number, within) = (at / self.page_bytes as u64 + 1, (at % self.page_bytes as u64) as usize);
            let mut copied = 0;
            // The statement of the client that needs the page must not be charged for this one's memory.
            let read = limits::without_counting(|| {
                system_tables::visit(pin, PAGE, &[CellRef::Integer(number as i64)], |row| {
                    if let [CellRef::Blob(page)] = row {
                        copied = page.len().saturating_sub(within).min(buffer.len() - filled);
                        buffer[filled..][..copied].copy_from_slice(&page[within..][..copied]);
                    }
                })
            });
            let message = match read {
                Ok(()) if copied > 0 => {
                    filled += copied;
                    continue;
                }
                Ok(()) => "the page is missing".to_owned(),
                Err(error) => error.message,
            };
            disk::note(Failure {
                operation: "read a page of a snapshot",
                path: None,
                message,
                is_shortage: false,
            });
            return Err(Unread);
        }
        Ok(filled)
    }

    /// Checks whether [`Self::give_up`] was called before [`Self::end`].
    fn is_given_up(&self) -> bool {
        self.is_given_up.load(Ordering::Acquire)
    }

    /// Ends the read transaction, and stops what runs in the fork.
    fn give_up(&self) {
        // Within the lock, so that the interrupt cannot meet the next fork on the same connection.
        let pin = self.pin.lock();
        if let Some(pin) = pin.as_ref().filter(|_| !self.is_given_up()) {
            self.is_given_up.store(true, Ordering::Release);
            if let Err(error) = pin.control(Control::Commit) {
                tracing::warn!(%error, "snapshot did not end before its fork");
            }
            self.interrupt.ask();
        }
    }

    /// Ends the read transaction, and returns its connection for the next; `None` if it was given up or fails.
    fn end(&self) -> Option<CachedConnection> {
        let pin = self.pin.lock().take()?;
        (!self.is_given_up() && pin.control(Control::Commit).is_ok()).then_some(pin)
    }
}

/// A private, writable view of the database at one log index. Dropping it undoes everything.
pub struct Fork {
    /// `None` only while the fork is being dropped.
    connection: Option<ForkConnection>,
    run: TransactionRun,
    limits: open::Limits,
    snapshot: Arc<Snapshot>,
    /// Set once nothing may run any more.
    is_over: bool,
    place: Place,
}

impl Fork {
    /// Returns the log index that was applied when the fork was opened.
    pub fn base(&self) -> u64 {
        self.snapshot.applied
    }

    /// Returns [`State::content_id`](crate::State::content_id) of the snapshot.
    pub fn content_id(&self) -> u64 {
        self.snapshot.content_id
    }

    /// Runs a statement at the time `clock_us`, with random numbers from `seed`.
    ///
    /// The failure of a statement is a result, and the transaction goes on, unless [`ShownResult::ended_transaction`].
    ///
    /// # Errors
    ///
    /// The reason why the transaction is over, and can only be rolled back.
    pub fn run(
        &mut self,
        statement: &Statement,
        kind: Kind,
        clock_us: i64,
        seed: u64,
        limits: RunLimits,
    ) -> Result<ShownResult, ForkError> {
        if self.snapshot.is_given_up() {
            return Err(ForkError::GivenUp);
        }
        let Some(connection) = self.connection.as_ref().filter(|_| !self.is_over) else {
            return Err(ForkError::Ended);
        };
        let accounting = Accounting::read();
        disk::forget();
        let timed = TimedStatement {
            text: statement,
            kind,
            clock_us,
            seed,
            steps_max: limits.steps_max,
        };
        let ended = self.run.run(connection.engine(), &self.limits, &timed);
        let ended = self.judge(connection, ended);
        connection.cached_connection.count_retained(&accounting);
        self.is_over = ended.as_ref().map_or(true, |shown| shown.ended_transaction);
        ended
    }

    /// Decides whether the end of a statement is a result. SQLite's code does not tell: after a failure it may be any.
    fn judge(&self, connection: &ForkConnection, ended: Result<StatementEnd, Error>) -> Result<ShownResult, ForkError> {
        if self.snapshot.is_given_up() {
            return Err(ForkError::GivenUp);
        }
        if let Some(refusal) = limits::memory_refusal() {
            return Err(ForkError::Exceeded(refusal));
        }
        if fork_vfs::is_full(connection.cached_connection.connection()) {
            return Err(ForkError::Exceeded(TOO_MANY_BYTES.to_owned()));
        }
        let ended = ended.map_err(ForkError::Node)?;
        match ended.exceeded {
            Some(limit) => Err(ForkError::Exceeded(limit.to_owned())),
            None => Ok(ended.shown),
        }
    }

    /// Checks whether the transaction may commit. The text is SQLite's: `FOREIGN KEY constraint failed`.
    ///
    /// # Errors
    ///
    /// The violation; the transaction is still open.
    pub fn check_deferred_foreign_keys(&self) -> Result<(), StatementError> {
        let violation = self.connection.as_ref().and_then(|connection| {
            let connection = connection.cached_connection.connection();
            transaction::deferred_violation(connection)
        });
        violation.map_or(Ok(()), Err)
    }

    /// Returns the counters of the client's session after the last statement.
    pub fn counters(&self) -> SessionCounters {
        self.run.counters()
    }

    /// Returns a handle by which any thread can end the fork.
    pub fn handle(&self) -> ForkHandle {
        ForkHandle {
            snapshot: Arc::clone(&self.snapshot),
        }
    }
}

impl Drop for Fork {
    fn drop(&mut self) {
        let Some(mut connection) = self.connection.take() else {
            return;
        };
        // One that `OR ROLLBACK` has ended is sound, but rare.
        if connection.end(&self.snapshot) && !self.is_over && !connection.cached_connection.is_costly() {
            self.place.give_back(connection);
        }
    }
}

/// A handle by which any thread can end a [`Fork`]; cheap to clone.
#[derive(Clone)]
pub struct ForkHandle {
    snapshot: Arc<Snapshot>,
}

impl ForkHandle {
    /// Releases the snapshot of the fork, and stops its running statement. Does nothing to a fork that was dropped.
    pub fn give_up(&self) {
        self.snapshot.give_up();
    }
}

/// A result that the client of a transaction was shown.
#[derive(Clone, Debug, PartialEq)]
pub struct ShownResult {
    /// The result of the statement.
    pub result: StatementResult,
    /// SQLite's extended result code if the statement failed.
    pub error_code: Option<i32>,
    /// Hash of the result, for [`command::entry::TransactionStatement`].
    pub digest: [u8; 16],
    /// The statement only reads: it may be left out when the transaction commits, if no content has changed.
    pub can_skip: bool,
    /// The transaction may only commit if no content has changed: the result may differ between nodes, or the reads took too many
    /// steps to run again.
    pub is_once: bool,
    /// The statement has written, or tried to.
    pub has_written: bool,
    /// The statement has rolled back the transaction, as `OR ROLLBACK` does. The fork is over.
    pub ended_transaction: bool,
    /// Virtual-machine steps that the statement took.
    pub steps: u64,
}

/// The reason why a fork is over, though no statement asked for it.
#[derive(Debug, thiserror::Error)]
pub enum ForkError {
    /// [`ForkHandle::give_up`] or [`ForkPool::give_up_before`] was called.
    #[error("its snapshot of the database was given up")]
    GivenUp,
    /// The transaction has exceeded a limit.
    #[error("{0}")]
    Exceeded(String),
    /// An earlier statement has ended the transaction.
    #[error("an earlier statement has rolled it back")]
    Ended,
    /// The disk or memory of this node has failed, or has no room.
    #[error(transparent)]
    Node(Error),
}
