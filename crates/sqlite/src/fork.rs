//! Forks: private copy-on-write views of the database, in which interactive transactions run.
//!
//! An interactive transaction must see its own writes before they are replicated. For example, after `BEGIN; INSERT
//! INTO t VALUES(1)`, a `SELECT` in the same transaction returns the new row, but no other client sees it. A fork reads
//! pages from a snapshot of the replicated database and writes changed pages to a private WAL.
//!
//! ```text
//!  ForkPool ──open──► Fork ──run, run, …──► drop: roll back, and return the connections to the pool
//!                      │
//!                      ├─ connection     an ordinary WAL database with a private WAL (`ffi::fork_vfs`)
//!                      └─ ForkSnapshot   a read transaction on the replicated database; any thread can abort it
//! ```
//!
//! A fork never commits. Instead, the leader replays the transaction's statements
//! ([`crate::validate_transaction`]), and appends them to the Raft log with its verdict.
//!
//! A fork can also start at the *head*, which includes the leader's pending commits (`ffi::head`). Raft may still lose
//! those commits, so the fork tracks which of their pages it reads. The caller must withhold each result until
//! [`ForkHandle::unpublished_read_index`] returns `None`. This is the *page gate* (invariant D14). For example, while
//! an update of row 1 is being replicated, a transaction can read row 5000 at once, but must wait to read row 1.
//!
//! Invariants:
//!
//! * A fork produces the same results as the writer would at the same log position (invariant D3). It uses the writer's
//!   functions, limits, authorizer and settings.
//! * After a node failure or a failure to read the snapshot, the fork runs no more statements. SQLite may have rolled
//!   back the transaction, and would then run later statements in autocommit mode.
//! * A connection on which such a failure has occurred is not reused.

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use common::sqlite_header;
use memory::Share;
use parking_lot::Mutex;
use protocol::entry::SchemaPolicy;
use protocol::request::{RequestKind, SessionCounters, Statement, StatementDescription};
use protocol::rows::CellRef;
use protocol::version::ClusterVersion;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags, ffi};
use sql_syntax::Setting;

use crate::callbacks::time_zone::SharedTimeZone;
use crate::clock::MonotonicClock;
use crate::connection::open;
use crate::connection::open::{DatabaseOptions, READER_BUSY_TIMEOUT};
use crate::error::Error;
use crate::ffi::fork_snapshot::{ForkSnapshot, Protection, SELECT_PAGE};
use crate::ffi::head::{Head, PendingPages};
use crate::ffi::statement::{CachedConnection, ControlStatement, SqlError};
use crate::ffi::vfs::VfsClock;
use crate::ffi::{fork_vfs, vfs};
use crate::limits::accounting;
use crate::limits::accounting::{MemoryScope, ReadDenial};
use crate::limits::interrupt::Interrupt;
use crate::limits::sizes::SqlLimits;
use crate::read::authorizer::describe_prepared;
use crate::read::pool::ReaderPool;
use crate::read::profiles::StatementProfiles;
use crate::statistics::recorder::StatementRecorder;
use crate::storage::disk;
use crate::storage::generations::Generation;
use crate::system_tables;
use crate::write::ddl::alter_column::AlterColumn;
use crate::write::ddl::reload::reload_schema;
use crate::write::engine::Engine;
use crate::write::engine::authorizer_state::{Finality, WriterMode};
use crate::write::engine::context::WriterContext;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;
use crate::write::interactive::run::{ForkStatementResult, TimedStatement, TransactionRun};
use crate::write::rules::apply_rules;
use crate::write::schema_guard::SchemaGuard;
use crate::write::statement::results::RowSpool;
use crate::write::statement::validation::deferred_violation_error;
use crate::write::writer;
use crate::write::writer::DatabaseWriter;

mod dry_run;
mod inline;
#[cfg(test)]
mod tests;

/// Size of a fork's prepared statement cache.
const CACHED_STATEMENTS_MAX: usize = 64;
/// Page cache size, in pages, of the connection that reads a fork's snapshot. It can be small, because the fork's own
/// connection caches the same pages.
const SNAPSHOT_CACHE_PAGES: &str = "16";

/// Query for the applied index, the two inputs of [`system_tables::content_id`], and the cluster version.
const SELECT_APPLIED_STATE: &str = "SELECT idx, effect, clock_us, format FROM sqlite_quorlite WHERE id=1";
const SELECT_PAGE_COUNT: &str = "PRAGMA page_count";
/// Offset of the schema version in the first page.
///
/// Source: <https://sqlite.org/fileformat2.html#the_database_header>
const SCHEMA_VERSION_OFFSET: usize = 40;
/// The bytes of the first page that change in ordinary writes: the change counter, the size, the freelist, and the
/// SQLite version that wrote them.
const HEADER_COUNTERS: [Range<usize>; 2] = [24..40, 92..100];
/// A query that only makes a connection begin reading.
const BEGIN_READ: &str = "PRAGMA schema_version";

/// Options for opening a fork.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ForkOptions {
    /// Whether writes are rejected.
    pub is_read_only: bool,
    /// Whether the fork should include the pending commits. It cannot include them if they are large or change the
    /// schema; see [`Fork::head_index`]. Only the holder of the write lock requests them, so the fork is also protected
    /// until [`Fork::protect_while`] limits that.
    pub starts_at_head: bool,
    /// Whether foreign keys are enforced. The caller takes this value from the cluster settings in
    /// [`ReplicaState::settings`](crate::ReplicaState::settings).
    pub foreign_keys: bool,
    /// The client session's values of `last_insert_rowid()`, `changes()` and `total_changes()` at BEGIN.
    pub counters: SessionCounters,
    /// Whether results withhold hidden rowids; see [`RowidState`](protocol::request::RowidState).
    pub withholds_hidden_rowids: bool,
}

impl ForkOptions {
    fn mode(&self) -> WriterMode {
        if self.is_read_only {
            WriterMode::ReadOnlyTransaction
        } else {
            WriterMode::Transaction(Finality::Tentative)
        }
    }
}

/// Opens forks of the current database and pools their connections.
pub struct ForkPool {
    readers: Arc<ReaderPool>,
    database: DatabaseOptions,
    open_max: usize,
    clock: MonotonicClock,
    state: Arc<Mutex<PoolState>>,
}

#[derive(Default)]
struct PoolState {
    /// Idle connections, reused in LIFO order by forks of the same [`WriterMode`].
    idle: Vec<ForkConnection>,
    /// The lowest value of `idle.len()` since the last [`ForkPool::close_unused_connections`], i.e. the number of
    /// connections that no fork has needed since then.
    idle_min: usize,
    /// Number of open forks.
    open: usize,
    /// The snapshots of open forks, and when each was taken.
    snapshots: Vec<(Weak<ForkSnapshot>, Instant)>,
    head: Weak<Head>,
}

impl ForkPool {
    /// Creates an empty pool for up to `open_max` forks.
    /// Each fork is opened on the database generation that `readers` is using at that time. `clock` measures the age of
    /// forks.
    pub fn new(readers: Arc<ReaderPool>, database: DatabaseOptions, open_max: usize, clock: MonotonicClock) -> Self {
        Self {
            readers,
            database,
            open_max,
            clock,
            state: Arc::default(),
        }
    }

    /// Sets the writer whose pending commits a fork can include.
    pub fn set_writer(&self, writer: &DatabaseWriter) {
        self.state.lock().head = Arc::downgrade(writer.wal().head());
    }

    /// Opens a fork of the current state of the database.
    ///
    /// # Errors
    ///
    /// [`Error::Busy`] if the maximum number of forks is open or there is not enough memory for another, and
    /// [`Error::SchemaMemoryExhausted`] if the size of the schema is the reason. Other errors mean that the database
    /// could not be opened or read.
    pub fn open(&self, options: &ForkOptions) -> Result<Fork, Error> {
        self.open_with(options, None)
    }

    /// Opens a fork on the connection `idle`, or else on any idle or new connection.
    fn open_with(&self, options: &ForkOptions, idle: Option<ForkConnection>) -> Result<Fork, Error> {
        if memory::is_under_pressure() {
            return Err(Error::Busy);
        }
        let slot = ForkSlot::acquire(&self.state, self.open_max)?;
        // Each connection keeps its own parsed copy of the schema, so with a very large schema, memory limits the
        // number of forks. Read-only forks may use only three quarters of the memory budget for caches, so that idle
        // read-only transactions cannot prevent write transactions from starting.
        let quarters = if options.is_read_only { 3 } else { 4 };
        let is_full = Share::Caches.used() > Share::Caches.limit() / 4 * quarters && self.open_count() > 1;
        let idle = idle.or_else(|| self.take_idle(options.mode()));
        disk::clear_failure();
        // Each connection parses the whole schema when it is opened. Account for that memory in the same way as for a
        // read.
        let memory_scope = MemoryScope::for_read();
        let connection = idle.map_or_else(|| self.open_connection(options.mode()), Ok);
        let mut connection = connection.map_err(accounting::busy_if_out_of_memory)?;
        let reader = connection.reader.take().ok_or(Error::Busy)?;
        let interrupt = connection.context.interrupt.clone();
        let head = self.state.lock().head.upgrade();
        let head = head.filter(|head| options.starts_at_head && head.belongs_to(&connection.generation.database()));
        let (snapshot, schema_version) =
            take_snapshot(reader, interrupt, head).map_err(accounting::busy_if_out_of_memory)?;
        let snapshot = Arc::new(snapshot);
        if options.starts_at_head {
            *snapshot.protection.lock() = Protection::Indefinite;
        }
        let begin_result = connection.begin_transaction(&snapshot, schema_version, options, &self.database.time_zone);
        begin_result.map_err(accounting::busy_if_out_of_memory)?;
        // `begin_transaction` succeeds even if a virtual table runs out of memory while connecting, so check separately
        // whether the memory limit was hit.
        connection.cached_connection.reserve_retained_memory(&memory_scope);
        if accounting::take_memory_error().is_some() {
            connection.roll_back(&snapshot);
            return Err(Error::Busy);
        }
        if is_full && connection.cached_connection.is_large() {
            connection.roll_back(&snapshot);
            return Err(Error::SchemaMemoryExhausted);
        }
        if let Some(reader) = &*snapshot.reader.lock() {
            reader.reserve_retained_memory(&memory_scope);
        }
        let mut state = self.state.lock();
        state.snapshots.retain(|(known, _)| known.strong_count() > 0);
        state.snapshots.push((Arc::downgrade(&snapshot), (self.clock)()));
        drop(state);
        let mut run = TransactionRun::new(options.counters, options.is_read_only);
        run.is_measured = true;
        run.withholds_hidden_rowids = options.withholds_hidden_rowids;
        Ok(Fork {
            connection: Some(connection),
            run,
            limits: self.database.limits,
            schema_policy: SchemaPolicy::AllowChanges,
            readers: Arc::clone(&self.readers),
            snapshot,
            has_ended: false,
            execution_time: Duration::ZERO,
            slot,
        })
    }

    /// Aborts all forks that were opened before the entry at `index` was applied, and returns how many there were.
    pub fn abort_before(&self, index: u64) -> usize {
        let outdated = self
            .open_snapshots()
            .filter(|(snapshot, _)| snapshot.applied_index < index);
        outdated.map(|(snapshot, _)| snapshot.abort()).count()
    }

    /// Aborts the unprotected forks that have been open for at least `age_min`, and returns how many there were.
    pub fn abort_older_than(&self, age_min: Duration) -> usize {
        let old = self
            .open_snapshots()
            .filter(|(snapshot, age)| *age >= age_min && !snapshot.protection.lock().is_active());
        old.map(|(snapshot, _)| snapshot.abort()).count()
    }

    /// Returns whether any fork has an open snapshot, which can prevent the WAL from restarting.
    pub fn has_open_snapshots(&self) -> bool {
        self.open_snapshots().next().is_some()
    }

    /// Returns each open snapshot and its age.
    fn open_snapshots(&self) -> impl Iterator<Item = (Arc<ForkSnapshot>, Duration)> {
        let snapshots = self.state.lock().snapshots.clone();
        let now = (self.clock)();
        snapshots.into_iter().filter_map(move |(snapshot, taken_at)| {
            let snapshot = snapshot.upgrade().filter(|snapshot| snapshot.is_open())?;
            Some((snapshot, now.saturating_duration_since(taken_at)))
        })
    }

    /// Closes the idle connections that have not been used since the last call, but keeps one of them as a spare for
    /// read-only forks and one for writable forks, because a new connection must parse the schema. Also closes the idle
    /// connections to a replaced database, which keep its files on disk. Call this every few seconds.
    pub fn close_unused_connections(&self) {
        let generation = self.readers.generation().number();
        let unneeded = {
            let mut state = self.state.lock();
            let mut unneeded = Vec::new();
            let mut spare_modes = Vec::new();
            for position in (0..state.idle_min).rev() {
                let mode = state.idle[position].context.authorizer.mode();
                if spare_modes.contains(&mode) {
                    unneeded.push(state.idle.remove(position));
                } else {
                    spare_modes.push(mode);
                }
            }
            unneeded.extend(state.idle.extract_if(.., |idle| idle.generation.number() != generation));
            state.idle_min = state.idle.len();
            unneeded
        };
        // Closing a connection can do disk I/O, so do it outside the lock.
        drop(unneeded);
    }

    /// Returns the number of open forks.
    pub fn open_count(&self) -> usize {
        self.state.lock().open
    }

    /// Takes an idle connection that was opened in `mode`, on the current database generation and with the currently
    /// enabled extensions. Closes any stale connections that it finds first.
    fn take_idle(&self, mode: WriterMode) -> Option<ForkConnection> {
        let generation = self.readers.generation().number();
        let revision = self.database.extensions.revision();
        loop {
            let idle = {
                let mut state = self.state.lock();
                let position = state
                    .idle
                    .iter()
                    .rposition(|idle| idle.context.authorizer.mode() == mode)?;
                let idle = state.idle.remove(position);
                state.idle_min = state.idle_min.min(state.idle.len());
                idle
            };
            if idle.generation.number() == generation && idle.extensions_revision == revision {
                return Some(idle);
            }
        }
    }

    fn open_connection(&self, mode: WriterMode) -> Result<ForkConnection, Error> {
        ForkConnection::open(self.readers.generation(), &self.database, mode)
    }
}

/// A permit for one open fork, which counts toward the pool's limit until it is dropped.
struct ForkSlot(Arc<Mutex<PoolState>>);

impl ForkSlot {
    fn acquire(pool: &Arc<Mutex<PoolState>>, open_max: usize) -> Result<Self, Error> {
        let mut state = pool.lock();
        if state.open >= open_max {
            return Err(Error::Busy);
        }
        state.open += 1;
        drop(state);
        Ok(Self(Arc::clone(pool)))
    }

    fn return_connection(&self, connection: ForkConnection) {
        self.0.lock().idle.push(connection);
    }
}

impl Drop for ForkSlot {
    fn drop(&mut self) {
        self.0.lock().open -= 1;
    }
}

/// A fork's connection, paired with the connection that reads its snapshot.
struct ForkConnection {
    // Declared before `context` so that it is closed first, because its callbacks refer to the context.
    cached_connection: CachedConnection,
    context: Arc<WriterContext>,
    /// The read connection on which the next snapshot is taken, or `None` while a [`ForkSnapshot`] owns that
    /// connection.
    reader: Option<CachedConnection>,
    /// The schema version for which the connection has cached the schema and the query planner statistics, or `None` if
    /// a transaction may have changed either of them.
    schema_version: Option<[u8; 4]>,
    generation: Generation,
    /// The revision of the enabled extension set at the time the connection loaded its extensions.
    extensions_revision: u64,
    profiles: StatementProfiles,
}

impl ForkConnection {
    fn open(generation: Generation, options: &DatabaseOptions, mode: WriterMode) -> Result<Self, Error> {
        let revision = options.extensions.revision();
        let path = generation.database();
        let reader = open_snapshot_reader(&path)?;
        let mut context = WriterContext::new(options, mode);
        context.read_disk_budget.clone_from(&options.read_disk_budget);
        let context = Arc::new(context);
        // Configuring the fork's connection reads the schema, so take a temporary snapshot to read it from.
        let (snapshot, _) = take_snapshot(reader, Interrupt::default(), None)?;
        let snapshot = Arc::new(snapshot);
        let mut connection = open::open_fork(&path, options, &snapshot)?;
        writer::install_callbacks(&mut connection, options, &context)?;
        fork_vfs::attach_snapshot(&connection, None);
        Ok(Self {
            cached_connection: CachedConnection::new(connection, CACHED_STATEMENTS_MAX),
            context,
            reader: snapshot.end(),
            schema_version: None,
            generation,
            extensions_revision: revision,
            profiles: StatementProfiles::default(),
        })
    }

    fn engine(&self) -> Engine<'_> {
        Engine {
            cached_connection: &self.cached_connection,
            context: &self.context,
        }
    }

    /// Begins a transaction on `snapshot`.
    fn begin_transaction(
        &mut self,
        snapshot: &Arc<ForkSnapshot>,
        schema_version: [u8; 4],
        options: &ForkOptions,
        read_time_zone: &SharedTimeZone,
    ) -> Result<(), Error> {
        let connection = self.cached_connection.connection();
        fork_vfs::attach_snapshot(connection, Some(Arc::clone(snapshot)));
        let engine = self.engine();
        engine.apply_settings(EnabledSettings::default().with(Setting::ForeignKeys, options.foreign_keys))?;
        engine.run_internal("BEGIN")?;
        // A read-only transaction is never replayed, so it has the same rules as any other read.
        let version = if options.is_read_only {
            ClusterVersion::NEWEST
        } else {
            snapshot.version
        };
        let time_zone = if version >= ClusterVersion::V9 {
            read_time_zone.get()
        } else {
            None
        };
        apply_rules(engine, version, time_zone.as_ref())?;
        if self.schema_version != Some(schema_version) {
            reload_schema(engine, StatementFlags::SCHEMA)?;
        }
        self.context.history.begin_fork_transaction();
        self.schema_version = Some(schema_version);
        Ok(())
    }

    /// Rolls back the transaction and releases the snapshot. Returns false if the connection cannot be reused.
    fn roll_back(&mut self, snapshot: &ForkSnapshot) -> bool {
        if self.context.history.has_changed_schema() {
            self.schema_version = None;
        }
        if self.context.history.take_deferring_statements_flag() {
            self.cached_connection.clear_cache();
        }
        let is_rolled_back = matches!(self.engine().try_rollback(), Ok(true));
        self.reader = snapshot.end();
        if !is_rolled_back {
            return false;
        }
        fork_vfs::attach_snapshot(self.cached_connection.connection(), None);
        // A virtual table may have cached data that is later discarded.
        let has_only_published_data = snapshot.unpublished_read_index().is_none() && !snapshot.is_discarded();
        has_only_published_data && self.reader.is_some() && !self.context.history.has_replaced_like()
    }
}

/// Opens the connection that reads a snapshot's pages.
fn open_snapshot_reader(path: &Path) -> Result<CachedConnection, Error> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let vfs = vfs::ensure_registered(path, VfsClock::Wall)?;
    let connection = Connection::open_with_flags_and_vfs(path, flags, vfs.as_c_str())
        .map_err(Error::sqlite("open a read connection for an interactive transaction"))?;
    connection
        .busy_timeout(READER_BUSY_TIMEOUT)
        .map_err(Error::sqlite("set the busy timeout"))?;
    // A read-only connection must not attempt a checkpoint on close, because it cannot take the lock.
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .map_err(Error::sqlite(
            "configure a read connection for an interactive transaction",
        ))?;
    open::set_pragma(&connection, "cache_size", SNAPSHOT_CACHE_PAGES)?;
    Ok(CachedConnection::new(connection, 4))
}

/// Begins a read transaction on `reader`. Returns the snapshot and its schema version. If possible, the snapshot includes
/// the pending commits of `head`.
fn take_snapshot(
    reader: CachedConnection,
    interrupt: Interrupt,
    head: Option<Arc<Head>>,
) -> Result<(ForkSnapshot, [u8; 4]), Error> {
    let convert_error = |error: SqlError| {
        let source = rusqlite::Error::SqliteFailure(ffi::Error::new(error.code), Some(error.message));
        disk::take_exhaustion_error_or("take a snapshot", Error::sqlite("take a snapshot")(source))
    };
    reader
        .run_control_statement(ControlStatement::Begin)
        .map_err(convert_error)?;
    let pending = head.map_or(Ok(None), |head| {
        head.pin_pending_pages(|| reader.for_each_row(BEGIN_READ, &[], |_| {}))
    });
    let mut pending = pending.map_err(convert_error)?;
    let mut applied = 0;
    let mut content_id = 0;
    let mut version = None;
    reader
        .for_each_row(SELECT_APPLIED_STATE, &[], |row| {
            if let [
                index,
                CellRef::Integer(effect),
                CellRef::Integer(clock_us),
                CellRef::Integer(format),
            ] = row
            {
                version = system_tables::to_version(*format).ok();
                // The index is NULL until the first entry is applied.
                applied = if let CellRef::Integer(index) = index {
                    *index as u64
                } else {
                    0
                };
                content_id = system_tables::content_id(*effect as u64, *clock_us);
            }
        })
        .map_err(convert_error)?;
    // The version was valid when the writer opened the database.
    let invalid_state = || SqlError::with_code(ffi::SQLITE_CORRUPT, "sqlite_quorlite is malformed");
    let version = version.ok_or_else(invalid_state).map_err(convert_error)?;
    let mut page_bytes = 0;
    let mut declared_bytes = None;
    let mut schema_version = [0; 4];
    reader
        .for_each_row(SELECT_PAGE, &[CellRef::Integer(1)], |row| {
            if let [CellRef::Blob(page)] = row {
                page_bytes = page.len();
                declared_bytes = page.first_chunk().and_then(sqlite_header::declared_bytes);
                schema_version.copy_from_slice(&page[SCHEMA_VERSION_OFFSET..][..4]);
                pending.take_if(|pending| !changes_only_counters(pending, page));
            }
        })
        .map_err(convert_error)?;
    // Like SQLite itself, prefer the size in the header. The PRAGMA would have to be compiled each time it runs.
    let page_count = match declared_bytes {
        Some(bytes) => bytes / page_bytes as u64,
        None => query_page_count(&reader).map_err(convert_error)?,
    };
    let last_commit = pending.as_ref().map(PendingPages::last_commit);
    let snapshot = ForkSnapshot {
        reader: Mutex::new(Some(reader)),
        is_aborted: AtomicBool::new(false),
        protection: Mutex::new(Protection::None),
        interrupt,
        applied_index: applied,
        content_id: last_commit.map_or(content_id, |commit| commit.content_id),
        version,
        page_bytes,
        page_count: last_commit.map_or(page_count, |commit| commit.page_count().into()),
        pending,
    };
    Ok((snapshot, schema_version))
}

fn query_page_count(reader: &CachedConnection) -> Result<u64, SqlError> {
    let mut page_count = 0;
    reader.for_each_row(SELECT_PAGE_COUNT, &[], |row| {
        if let [CellRef::Integer(count)] = row {
            page_count = *count as u64;
        }
    })?;
    Ok(page_count)
}

/// Returns whether the pending commits have left the first page as it is in `published`, except for its counters. In
/// particular, they have then changed neither the schema nor the `user_version`.
fn changes_only_counters(pending: &PendingPages, published: &[u8]) -> bool {
    if !pending.contains(1) {
        return true;
    }
    let mut page = vec![0; published.len()];
    let read = pending.read(1, 0, &mut page);
    for range in HEADER_COUNTERS {
        page[range.clone()].copy_from_slice(&published[range]);
    }
    read.is_ok() && page == published
}

/// A private, writable view of the database at one log index. Dropping it discards all changes.
pub struct Fork {
    /// `None` after [`Self::close`].
    connection: Option<ForkConnection>,
    run: TransactionRun,
    limits: SqlLimits,
    schema_policy: SchemaPolicy,
    /// Receives reports of corruption.
    readers: Arc<ReaderPool>,
    snapshot: Arc<ForkSnapshot>,
    /// Whether the transaction has ended, so that no more statements can run.
    has_ended: bool,
    /// The total time that the transaction's statements have taken.
    execution_time: Duration,
    slot: ForkSlot,
}

impl Fork {
    /// Returns the index of a log entry after which the database contained everything that the fork has read.
    pub fn base_index(&self) -> u64 {
        let required = self.snapshot.pending.as_ref().and_then(PendingPages::required_commit);
        required.map_or(self.snapshot.applied_index, |commit| commit.index)
    }

    /// Returns the index of the last entry that the fork includes, which may not have been published.
    pub fn head_index(&self) -> u64 {
        let pending = self.snapshot.pending.as_ref();
        pending.map_or(self.snapshot.applied_index, |it| it.last_commit().index)
    }

    /// Returns whether all entries that the fork includes have been published.
    pub fn is_published(&self) -> bool {
        self.snapshot
            .pending
            .as_ref()
            .is_none_or(|it| it.last_commit().is_published())
    }

    /// Returns the snapshot's [`ReplicaState::content_id`](crate::ReplicaState::content_id).
    pub fn content_id(&self) -> u64 {
        self.snapshot.content_id
    }

    /// Runs a statement in the fork. `clock_us` is the time that SQL date functions see, in microseconds since the Unix
    /// epoch, and `seed` determines the random numbers that the statement generates.
    ///
    /// A SQL error is an ordinary result. The transaction continues unless [`ForkStatementResult::ended_transaction`]
    /// is set, as it is after SQLite has reported corruption.
    ///
    /// # Errors
    ///
    /// After any [`ForkError`], the transaction can only be rolled back.
    pub fn run(
        &mut self,
        statement: &Statement,
        kind: RequestKind,
        clock_us: i64,
        seed: u64,
    ) -> Result<ForkStatementResult, ForkError> {
        let outcome = self.execute(statement, kind, clock_us, seed);
        self.with_recorder(StatementRecorder::publish);
        outcome
    }

    /// Protects the fork from [`ForkPool::abort_older_than`] for exactly as long as `grant` exists.
    pub fn protect_while(&self, grant: Weak<()>) {
        *self.snapshot.protection.lock() = Protection::While(grant);
    }

    /// Sets the spool that receives the large results of later statements, if the fork is read-only. A statement's result
    /// then contains only what the spool has not received. There must be no spool during [`Self::run_inline`].
    pub fn set_row_spool(&mut self, spool: Option<Arc<dyn RowSpool>>) {
        self.run.row_spool = spool;
    }

    /// Sets whether later statements may change the schema. A violation fails with [`Error::SchemaChangeRejected`].
    pub fn set_schema_policy(&mut self, policy: SchemaPolicy) {
        self.schema_policy = policy;
    }

    /// Leaves subsequent statements out of the statement statistics, e.g. because they have already run in another fork.
    pub fn pause_statistics(&mut self) {
        self.run.is_measured = false;
    }

    /// Ends the effect of [`Self::pause_statistics`].
    pub fn resume_statistics(&mut self) {
        self.run.is_measured = true;
    }

    fn with_recorder(&self, action: fn(&mut StatementRecorder)) {
        if let Some(connection) = &self.connection {
            action(&mut connection.context.recorder.lock());
        }
    }

    /// Like [`Self::run`], but the caller must publish or discard the statement statistics.
    fn execute(
        &mut self,
        statement: &Statement,
        kind: RequestKind,
        clock_us: i64,
        seed: u64,
    ) -> Result<ForkStatementResult, ForkError> {
        self.check_snapshot()?;
        if self.has_ended {
            return Err(ForkError::Ended);
        }
        let Some(connection) = self.connection.as_ref() else {
            return Err(ForkError::Ended);
        };
        let memory_scope = MemoryScope::for_read();
        let timed = TimedStatement {
            text: statement,
            kind,
            clock_us,
            seed,
            statements_max: None,
        };
        let started_at = Instant::now();
        let engine = connection.engine();
        let outcome = disk::fail_on_corrupt_page("run a statement", || {
            let guard = SchemaGuard::begin_on_engine(engine, self.schema_policy)?;
            let result = self.run.execute_sql(engine, &self.limits, &timed)?;
            guard.check_on_engine(engine).map(|()| result)
        });
        // The commit could not replay such a failure with the same result on every replica, so the transaction ends.
        let outcome = outcome.or_else(|error| {
            engine
                .attribute_to_statement(error)
                .map(ForkStatementResult::ending_transaction)
        });
        let outcome = self.classify_outcome(outcome);
        // A result that can differ between nodes may depend on the first page, e.g. that of `PRAGMA page_count`.
        if let Some(pending) = &self.snapshot.pending
            && outcome.as_ref().is_ok_and(|result| result.requires_unchanged)
        {
            pending.require_all();
        }
        let elapsed = started_at.elapsed();
        self.execution_time += elapsed;
        if outcome.as_ref().is_ok_and(|result| !result.ended_transaction) {
            connection.record_run(&statement.sql, elapsed);
        }
        connection.cached_connection.reserve_retained_memory(&memory_scope);
        self.has_ended = outcome.as_ref().map_or(true, |result| result.ended_transaction);
        outcome
    }

    /// Returns the parameters and result columns of the first statement in `text`, using the fork's schema. Returns
    /// `None` for a PRAGMA. A PRAGMA does not depend on the schema, and must not be prepared here, because some PRAGMAs
    /// take effect as soon as they are prepared.
    pub fn describe(&self, text: &str) -> Option<Result<StatementDescription, SqlError>> {
        let verb =
            sql_syntax::tokenize(text).find(|word| !sql_syntax::is_one_of(word, &["EXPLAIN", "QUERY", "PLAN"]))?;
        if verb.eq_ignore_ascii_case("PRAGMA") {
            return None;
        }
        let connection = self.connection.as_ref()?;
        let memory_scope = MemoryScope::for_read();
        let described = match connection.engine().prepare(text) {
            Ok((statement, ..)) => Ok(statement.map_or_else(StatementDescription::default, |mut statement| {
                let is_readonly = statement.is_readonly() || statement.is_explain();
                StatementDescription {
                    is_readonly,
                    ..describe_prepared(&mut statement)
                }
            })),
            // SQLite cannot parse libSQL's ALTER COLUMN, but the statement is valid, because Quorlite implements it.
            Err(_) if AlterColumn::parse(text).is_some() => Ok(StatementDescription::default()),
            Err(error) => Err(connection
                .context
                .authorizer
                .take_denial_reason()
                .map_or(error, |reason| SqlError::with_code(ffi::SQLITE_AUTH, reason))),
        };
        let described = described.map_err(|error| {
            accounting::take_memory_error().map_or(error, |message| SqlError::with_code(ffi::SQLITE_NOMEM, message))
        });
        connection.cached_connection.reserve_retained_memory(&memory_scope);
        Some(described)
    }

    fn check_snapshot(&self) -> Result<(), ForkError> {
        if self.snapshot.is_discarded() {
            return Err(ForkError::Discarded);
        }
        if self.snapshot.is_aborted() {
            Err(ForkError::Aborted)
        } else {
            Ok(())
        }
    }

    /// Determines whether a statement's outcome is a result for the client, or was caused by an aborted fork or an
    /// exceeded limit. The result code cannot distinguish these cases, because SQLite may return any code after an
    /// abort or an exceeded limit.
    fn classify_outcome<T>(&self, outcome: Result<T, Error>) -> Result<T, ForkError> {
        self.check_snapshot()?;
        match accounting::take_memory_denial() {
            Some(ReadDenial::Heap(denial)) => return Err(ForkError::OutOfMemory(denial)),
            Some(ReadDenial::Stack) => return Err(ForkError::Node(Error::StackExhausted)),
            None => {}
        }
        let take_flag =
            |connection: &ForkConnection| connection.context.has_seen_corruption.swap(false, Ordering::Relaxed);
        if self.connection.as_ref().is_some_and(take_flag) {
            self.readers.report_corruption();
        }
        outcome.map_err(ForkError::Node)
    }

    /// Checks that no deferred foreign key violation would prevent a commit.
    ///
    /// # Errors
    ///
    /// Returns SQLite's `FOREIGN KEY constraint failed`. The transaction stays open.
    pub fn check_deferred_foreign_keys(&self) -> Result<(), SqlError> {
        let violation = self.connection.as_ref().and_then(|connection| {
            let connection = connection.cached_connection.connection();
            deferred_violation_error(connection)
        });
        violation.map_or(Ok(()), Err)
    }

    /// Returns the client session's values of `last_insert_rowid()`, `changes()` and `total_changes()` after the last
    /// statement. They never contain a withheld rowid, which can still change.
    pub fn counters(&self) -> SessionCounters {
        self.run.session.counters().without_withheld_rowid()
    }

    /// Returns a handle that can abort the fork from any thread.
    pub fn handle(&self) -> ForkHandle {
        ForkHandle {
            snapshot: Arc::clone(&self.snapshot),
        }
    }

    /// Returns whether [`Self::close`] has been called.
    pub fn is_closed(&self) -> bool {
        self.connection.is_none()
    }

    /// Discards all changes and releases the snapshot. No statement can run afterward.
    pub fn close(&mut self) {
        let Some(mut connection) = self.connection.take() else {
            return;
        };
        // Reuse the connection only if no statement ended the transaction early, e.g. because of a node failure. Reuse
        // would be safe if the cause was an `OR ROLLBACK` conflict clause, but that case is too rare to handle
        // separately.
        if connection.roll_back(&self.snapshot) && !self.has_ended && !connection.cached_connection.should_close() {
            self.slot.return_connection(connection);
        }
    }
}

impl Drop for Fork {
    fn drop(&mut self) {
        self.close();
    }
}

/// A cheaply cloneable handle that can abort a [`Fork`] from any thread.
#[derive(Clone)]
pub struct ForkHandle {
    snapshot: Arc<ForkSnapshot>,
}

impl ForkHandle {
    /// Releases the fork's snapshot and interrupts its running statement. Has no effect after the fork has been
    /// dropped.
    pub fn abort(&self) {
        self.snapshot.abort();
    }

    /// Returns the index of the entry that must be published before the fork's results and errors can be revealed, or
    /// `None` if they depend only on published data.
    pub fn unpublished_read_index(&self) -> Option<u64> {
        self.snapshot.unpublished_read_index()
    }

    /// Returns whether the fork includes a commit that will never be published.
    pub fn is_discarded(&self) -> bool {
        self.snapshot.is_discarded()
    }
}

/// The reason why a fork can no longer run statements.
#[derive(Debug, thiserror::Error)]
pub enum ForkError {
    /// [`ForkHandle::abort`], [`ForkPool::abort_before`] or [`ForkPool::abort_older_than`] was called.
    #[error("the transaction's database snapshot was released, e.g. because the WAL grew too large")]
    Aborted,
    /// The fork includes a pending commit that has been discarded.
    #[error(
        "the transaction was based on writes that had not been replicated when the leader or the membership changed"
    )]
    Discarded,
    /// The transaction was denied memory.
    #[error(transparent)]
    OutOfMemory(memory::Exhausted),
    /// An earlier statement ended the transaction.
    #[error("an earlier statement rolled back the transaction")]
    Ended,
    /// This node had a disk or memory failure, or ran out of resources.
    #[error(transparent)]
    Node(Error),
}
