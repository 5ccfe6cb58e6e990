//! A pool of read-only connections to the current database.
//!
//! Readers are opened on demand, up to a limit, and a few are kept open while idle. Each database generation has its
//! own pool. When a load or snapshot replaces the database, running queries finish on the old generation, and new
//! queries use the new one.
//!
//! ```text
//!  ReaderPool ── current ──► GenerationPool ── idle or new ──► ReaderLease ── dropped ──► idle or closed
//!                                 │                                │
//!                                 └────────── Generation ◄─────────┘  its directory is deleted with the last reference
//! ```
//!
//! Inline queries have their own readers, but cannot open one or load its schema, which takes milliseconds with hundreds
//! of tables. An inline query without a usable reader is rerun on a query thread, and the next reader that such a thread
//! returns is reserved for inline queries.
//!
//! Invariants:
//!
//! * A lease that is acquired after [`ReaderPool::switch`] has returned reads the new database (invariant D8).
//! * A reader with modified settings or an open transaction is closed instead of being reused.
//! * A reader with a table restriction is reused only for queries with the same restriction.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::grants::TableGrants;
use parking_lot::{Condvar, Mutex, RwLock};
use protocol::request;
use protocol::rows::RowSink;

use crate::clock::MonotonicClock;
use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::limits::accounting;
use crate::limits::accounting::MemoryScope;
use crate::read::inline::InlineOutcome;
use crate::read::monitor::{QueryCancelToken, RunningQueries};
use crate::read::profiles::StatementProfiles;
use crate::read::reader::{QueryOptions, Reader, ReaderShared};
use crate::read::scheduler::QueryScheduler;
use crate::read::snapshot::{SnapshotGuard, SnapshotLimits};
use crate::storage::generations::Generation;

#[cfg(test)]
mod tests;

/// The number of readers that may be open even if their schemas exceed the memory for caches.
const READERS_MIN: usize = 2;

/// Limits on the number of readers and the duration of their queries.
#[derive(Clone, Copy, Debug)]
pub struct ReaderPoolOptions {
    /// Maximum number of open connections, or 0 for no limit. When all connections are in use, further queries wait.
    /// The limit does not include inline queries (short queries that run on the calling thread), which have separate
    /// connections, one for each thread that runs them.
    pub connections_max: usize,
    /// Maximum number of idle connections to keep. Each has its own page cache.
    pub idle_max: usize,
    /// Maximum number of queries that run concurrently, excluding inline queries. If more queries are ready to run,
    /// they are time-sliced.
    pub running_max: usize,
    /// Maximum time to wait for a connection.
    pub wait_max: Duration,
    /// Maximum time that a query may keep a snapshot open (invariant D10).
    pub read_age_max: Duration,
}

/// A thread-safe pool of readers for the current database.
pub struct ReaderPool {
    current: RwLock<Arc<GenerationPool>>,
    pub(crate) database: DatabaseOptions,
    options: ReaderPoolOptions,
    pub(crate) clock: MonotonicClock,
    scheduler: Arc<QueryScheduler>,
}

/// A reader that has been checked out. Dropping the lease returns the reader to its pool.
pub struct ReaderLease {
    /// `None` only during `drop`.
    reader: Option<Reader>,
    pool: Arc<GenerationPool>,
}

/// The readers of one generation.
struct GenerationPool {
    generation: Generation,
    /// The revision of the extension set that these readers have loaded.
    extensions_revision: u64,
    options: ReaderPoolOptions,
    statement_profiles: Arc<StatementProfiles>,
    running_queries: Arc<RunningQueries>,
    state: Mutex<PoolState>,
    /// Notified when a reader is returned or closed.
    reader_available: Condvar,
}

/// Whether a query may add a reader to those that are in use.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Growth {
    Allowed,
    /// The query waits until a reader is idle, or none is open.
    Denied,
}

#[derive(Default)]
struct PoolState {
    idle: Vec<Reader>,
    /// Idle readers reserved for inline queries. They are kept separate from `idle`, so that long queries cannot occupy
    /// all of them.
    idle_inline: Vec<Reader>,
    /// Set if an inline query has found no usable reader, until a leased reader moves to `idle_inline`.
    needs_inline_reader: bool,
    /// Number of idle and leased readers, excluding readers for inline queries.
    open: usize,
    /// Whether the schema of the most recently opened reader was large enough for memory to limit the number of readers.
    has_large_schema: bool,
    /// Set once this pool has been replaced.
    is_retired: bool,
}

impl PoolState {
    fn can_keep_inline(&self, reader: &Reader) -> bool {
        !self.is_retired
            && reader.is_reusable()
            && reader.restriction().is_none()
            && !reader.cached_connection.should_close()
    }
}

impl Default for ReaderPoolOptions {
    fn default() -> Self {
        Self {
            connections_max: 256,
            idle_max: 16,
            running_max: default_running_max(),
            wait_max: Duration::from_secs(5),
            read_age_max: Duration::from_secs(60),
        }
    }
}

impl ReaderPool {
    /// Creates an empty pool for `generation`.
    pub fn new(
        generation: Generation,
        database: DatabaseOptions,
        options: ReaderPoolOptions,
        clock: MonotonicClock,
    ) -> Self {
        Self {
            current: RwLock::new(GenerationPool::new(generation, database.extensions.revision(), options)),
            database,
            options,
            scheduler: QueryScheduler::new(options.running_max, Arc::clone(&clock)),
            clock,
        }
    }

    /// Checks out a reader. If all readers are in use, and the connection limit or the memory allows no other, blocks for
    /// at most `wait` or [`ReaderPoolOptions::wait_max`], whichever is shorter.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Busy`] on timeout or if there is not enough memory for even one reader, and [`Error::Sqlite`] if
    /// a connection cannot be opened.
    pub fn check_out(&self, wait: Duration) -> Result<ReaderLease, Error> {
        self.check_out_for_tables(None, wait)
    }

    /// Like [`Self::check_out`], for a query whose [`QueryOptions::tables`] are `tables`.
    pub fn check_out_for_tables(&self, tables: Option<&TableGrants>, wait: Duration) -> Result<ReaderLease, Error> {
        let deadline = Instant::now() + wait.min(self.options.wait_max);
        let mut growth = Growth::Allowed;
        loop {
            match self.take_or_open_reader(tables, deadline, growth) {
                // Concurrent queries have used up the memory while this query was opening a reader. That can happen again
                // if it has to replace a reader with another restriction.
                Err(Error::Busy) if growth == Growth::Allowed || self.open_count() > 0 && Instant::now() < deadline => {
                    growth = Growth::Denied;
                }
                result => return result,
            }
        }
    }

    fn take_or_open_reader(
        &self,
        tables: Option<&TableGrants>,
        deadline: Instant,
        growth: Growth,
    ) -> Result<ReaderLease, Error> {
        let pool = self.current_pool();
        let reader = match pool.take_idle(tables, deadline, growth)? {
            Some(reader) => reader,
            None => self.open_reader(&pool).inspect_err(|_| pool.release_slot())?,
        };
        Ok(ReaderLease::new(reader, pool))
    }

    /// Runs `statements` on the current thread if they are all known to be short. If this returns `false`, the caller
    /// must discard anything that `sink` has received and rerun the statements on another thread.
    ///
    /// Typically takes tens of microseconds, and at most about a millisecond. Never waits for a lock or for a leased
    /// reader.
    pub fn query_inline(
        &self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> bool {
        let pool = self.current_pool();
        if !pool.statement_profiles.can_run_inline(statements, options) {
            return false;
        }
        let Some(mut reader) = pool.take_inline() else {
            return false;
        };
        // Ignore errors here. The caller reruns the query on another thread, and that run reports the error if it
        // occurs again.
        let is_done = matches!(reader.query_inline(statements, options, sink), Ok(InlineOutcome::Done));
        pool.check_in_inline(reader);
        is_done
    }

    /// Returns whether all `statements` are known to be short reads, which [`Self::query_inline`] would run.
    pub fn are_all_short(&self, statements: &[request::Statement]) -> bool {
        let pool = self.current_pool();
        pool.statement_profiles
            .can_run_inline(statements, &QueryOptions::default())
    }

    /// Releases the snapshots that idle readers keep open for the next inline query. Does not block.
    ///
    /// Call this several times per second, because an open snapshot prevents the WAL from restarting.
    pub fn release_idle_snapshots(&self) {
        self.current_pool().release_idle_snapshots();
    }

    /// Makes new queries read from `generation`. Readers of the previous generation finish their queries and then
    /// close.
    pub fn switch(&self, generation: Generation) {
        let next = GenerationPool::new(generation, self.database.extensions.revision(), self.options);
        let mut current = self.current.write();
        let previous = std::mem::replace(&mut *current, next);
        drop(current);
        previous.retire();
    }

    /// Returns the generation that new leases read.
    pub fn generation(&self) -> Generation {
        self.current_pool().generation.clone()
    }

    /// Records that SQLite has reported corruption to a fork.
    pub(crate) fn report_corruption(&self) {
        self.current_pool().statement_profiles.report_corruption();
    }

    /// Returns whether SQLite has reported a corrupt page to a reader of the current generation since the last call.
    pub fn take_corruption_flag(&self) -> bool {
        self.current_pool().statement_profiles.take_corruption_flag()
    }

    /// Returns the size of the database's free pages, in bytes. Uses its own connection, so it never waits for a
    /// reader.
    ///
    /// # Errors
    ///
    /// Fails if the database cannot be read.
    pub fn measure_free_page_bytes(&self) -> Result<u64, Error> {
        let limits = SnapshotLimits {
            age_max: Duration::MAX,
            cancel: QueryCancelToken::new(),
        };
        let snapshot = SnapshotGuard::take(&self.generation(), &self.database, Arc::clone(&self.clock), limits)?;
        let read_pragma = |name| {
            let value = snapshot.connection().pragma_query_value(None, name, |row| row.get(0));
            value
                .map(i64::unsigned_abs)
                .map_err(Error::sqlite("count the free pages"))
        };
        Ok(read_pragma("freelist_count")? * read_pragma("page_size")?)
    }

    /// Returns the number of open connections to the current generation, excluding connections for inline queries.
    pub fn open_count(&self) -> usize {
        self.current_pool().state.lock().open
    }

    /// Returns whether a reader of the current generation is checked out, and may therefore have a snapshot open.
    pub fn has_leases(&self) -> bool {
        let pool = self.current_pool();
        let state = pool.state.lock();
        state.open > state.idle.len()
    }

    /// Cancels the queries that have run for at least `age_min`, so that the WAL can restart. Returns their number.
    pub fn cancel_older_than(&self, age_min: Duration) -> usize {
        let pool = self.current_pool();
        pool.running_queries.cancel_older_than(age_min, (self.clock)())
    }

    /// Returns the pool's limits.
    pub fn options(&self) -> &ReaderPoolOptions {
        &self.options
    }

    fn current_pool(&self) -> Arc<GenerationPool> {
        let pool = Arc::clone(&self.current.read());
        if pool.extensions_revision == self.database.extensions.revision() {
            return pool;
        }
        self.replace_stale_pool(&pool)
    }

    /// Replaces the `stale` pool, whose readers were opened with a different set of extensions than is now enabled.
    fn replace_stale_pool(&self, stale: &Arc<GenerationPool>) -> Arc<GenerationPool> {
        let next = GenerationPool::new(
            stale.generation.clone(),
            self.database.extensions.revision(),
            self.options,
        );
        let mut current = self.current.write();
        // Another thread may already have replaced the pool or switched to a new generation.
        let is_stale = Arc::ptr_eq(&current, stale);
        if is_stale {
            *current = next;
        }
        let pool = Arc::clone(&current);
        drop(current);
        if is_stale {
            stale.retire();
        }
        pool
    }

    fn open_reader(&self, pool: &GenerationPool) -> Result<Reader, Error> {
        let shared = ReaderShared {
            statement_profiles: Arc::clone(&pool.statement_profiles),
            running_queries: Arc::clone(&pool.running_queries),
            scheduler: Some(Arc::clone(&self.scheduler)),
            disk_budget: self.database.read_disk_budget.clone(),
            statistics: self.database.statistics.clone(),
        };
        // Account for the memory of the schema, which each connection parses in full.
        let memory_scope = MemoryScope::for_read();
        let reader = open::open_reader(&pool.generation.database(), &self.database)
            .and_then(|connection| Reader::new(connection, Arc::clone(&self.clock), self.options.read_age_max, shared))
            .map_err(accounting::busy_if_out_of_memory)?;
        let were_caches_full = accounting::are_caches_full();
        reader.cached_connection.reserve_retained_memory(&memory_scope);
        let mut state = pool.state.lock();
        state.has_large_schema = reader.cached_connection.is_large();
        // `open` includes this reader.
        let is_excess = were_caches_full && state.has_large_schema && state.open > READERS_MIN;
        drop(state);
        if is_excess { Err(Error::Busy) } else { Ok(reader) }
    }
}

/// Returns the default for [`ReaderPoolOptions::running_max`]: two queries per CPU, because one of the two may be
/// waiting for the disk. The minimum is four, because a query cannot be preempted during a long SQLite VM step, and a
/// few such queries must not block all others.
fn default_running_max() -> usize {
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    (2 * cpus).max(4)
}

impl GenerationPool {
    fn new(generation: Generation, revision: u64, options: ReaderPoolOptions) -> Arc<Self> {
        Arc::new(Self {
            generation,
            extensions_revision: revision,
            options,
            statement_profiles: Arc::default(),
            running_queries: Arc::default(),
            state: Mutex::default(),
            reader_available: Condvar::new(),
        })
    }

    /// Takes the most recently used idle reader whose restriction is `tables`, waiting until `deadline` if there is no
    /// room for another. `Ok(None)` means that the caller should open a new reader, which has already been counted
    /// toward the limit.
    fn take_idle(
        &self,
        tables: Option<&TableGrants>,
        deadline: Instant,
        growth: Growth,
    ) -> Result<Option<Reader>, Error> {
        let is_full = |state: &mut PoolState| match growth {
            Growth::Allowed => state.idle.is_empty() && !self.has_room(state),
            Growth::Denied => state.idle.is_empty() && state.open > 0,
        };
        let mut state = self.state.lock();
        if self
            .reader_available
            .wait_while_until(&mut state, is_full, deadline)
            .timed_out()
        {
            return Err(Error::Busy);
        }
        if let Some(position) = state.idle.iter().rposition(|reader| reader.restriction() == tables) {
            return Ok(Some(state.idle.remove(position)));
        }
        // The idle readers have other restrictions, and must not use up the memory or the limits.
        let evicted_count = if accounting::are_caches_full() {
            state.idle.len()
        } else if growth == Growth::Denied || !self.has_room(&state) || state.idle.len() >= self.options.idle_max {
            state.idle.len().min(1)
        } else {
            0
        };
        let evicted = Vec::from_iter(state.idle.drain(..evicted_count));
        state.open = state.open + 1 - evicted_count;
        drop(state);
        // Close the readers outside the lock, because closing may access the disk.
        drop(evicted);
        Ok(None)
    }

    /// Returns whether the connection limit and the memory allow another reader. Each connection keeps its own parsed
    /// copy of the schema.
    fn has_room(&self, state: &PoolState) -> bool {
        let is_out_of_memory = state.has_large_schema && state.open >= READERS_MIN && accounting::are_caches_full();
        !is_out_of_memory && (self.options.connections_max == 0 || state.open < self.options.connections_max)
    }

    /// Takes a reader for an inline query, or requests one for later queries. The pool ends up with about as many of
    /// these readers as the peak number of concurrent inline queries.
    fn take_inline(&self) -> Option<Reader> {
        let mut state = self.state.lock();
        let reader = state.idle_inline.pop();
        if reader.is_none() {
            state.needs_inline_reader = !accounting::are_caches_full();
        }
        reader
    }

    fn check_in(&self, reader: Reader) {
        let mut state = self.state.lock();
        if state.needs_inline_reader && reader.has_schema() && state.can_keep_inline(&reader) {
            state.needs_inline_reader = false;
            state.idle_inline.push(reader);
            drop(state);
            self.release_slot();
            return;
        }
        // Keep one idle reader even if memory is short, so that not every query has to parse a large schema.
        let idle_max = if reader.cached_connection.should_close() {
            1
        } else {
            usize::MAX
        };
        if state.is_retired || state.idle.len() >= self.options.idle_max.min(idle_max) || !reader.is_reusable() {
            drop(state);
            // Close the reader outside the lock, because closing may access the disk.
            drop(reader);
            self.release_slot();
        } else {
            state.idle.push(reader);
            drop(state);
            self.reader_available.notify_one();
        }
    }

    /// Puts a reader that is reserved for inline queries back into the pool, or closes it if it cannot be reused.
    fn check_in_inline(&self, mut reader: Reader) {
        let mut state = self.state.lock();
        if reader.has_schema() && state.can_keep_inline(&reader) {
            state.idle_inline.push(reader);
            return;
        }
        if !reader.has_schema() && self.has_room(&state) && reader.release_snapshot().is_ok() {
            // The query is rerun on the most recently returned reader, which then loads the schema and moves back.
            state.needs_inline_reader = true;
            state.open += 1;
            drop(state);
            self.check_in(reader);
        } else {
            drop(state);
            drop(reader);
        }
    }

    fn release_idle_snapshots(&self) {
        let mut state = self.state.lock();
        let closed: Vec<Reader> = state
            .idle_inline
            .extract_if(.., |reader| {
                reader.release_snapshot().is_err() || reader.cached_connection.should_close()
            })
            .collect();
        drop(state);
        // Close the readers outside the lock, because closing may access the disk.
        drop(closed);
    }

    /// Stops counting a reader toward the connection limit, e.g. after it was closed or could not be opened.
    fn release_slot(&self) {
        self.state.lock().open -= 1;
        // Not every waiting query may open a reader; see `Growth`.
        self.reader_available.notify_all();
    }

    /// Closes the idle readers of a pool that has been replaced. Leased readers are closed when they are returned.
    fn retire(&self) {
        let mut state = self.state.lock();
        state.is_retired = true;
        let idle = std::mem::take(&mut state.idle);
        let inline = std::mem::take(&mut state.idle_inline);
        state.open -= idle.len();
        drop(state);
        drop((idle, inline));
        self.reader_available.notify_all();
    }
}

impl ReaderLease {
    fn new(reader: Reader, pool: Arc<GenerationPool>) -> Self {
        Self {
            reader: Some(reader),
            pool,
        }
    }

    /// Returns the generation that the reader reads.
    pub fn generation(&self) -> &Generation {
        &self.pool.generation
    }
}

impl Deref for ReaderLease {
    type Target = Reader;

    #[expect(clippy::expect_used, reason = "only `drop` takes the reader out of its `Option`")]
    fn deref(&self) -> &Reader {
        self.reader
            .as_ref()
            .expect("a lease should hold its read connection until the lease is dropped")
    }
}

impl DerefMut for ReaderLease {
    #[expect(clippy::expect_used, reason = "only `drop` takes the reader out of its `Option`")]
    fn deref_mut(&mut self) -> &mut Reader {
        self.reader
            .as_mut()
            .expect("a lease should hold its read connection until the lease is dropped")
    }
}

impl Drop for ReaderLease {
    fn drop(&mut self) {
        if let Some(reader) = self.reader.take() {
            self.pool.check_in(reader);
        }
    }
}
