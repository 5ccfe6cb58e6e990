//! Pools the readers of the current database.
//!
//! Readers are opened when a query needs them, up to a bound, and a few stay open.
//!
//! ```text
//!  Readers ── current ──► Pool ── idle, or opened ──► ReaderLease ── dropped ──► idle again, or closed
//!                          │                            │
//!                          └──────── Generation ◄───────┘   its folder is deleted with the last of them
//! ```
//!
//! Invariants:
//! * A lease given after [`Readers::switch`] returned reads the new database (D8).
//! * A reader whose settings were changed, or that is inside a transaction, is closed instead of kept.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

use command::request;
use command::rows::RowSink;
use parking_lot::{Condvar, Mutex, RwLock};

use crate::content_hash::Content;
use crate::error::Error;
use crate::generations::Generation;
use crate::limits::{self, Accounting};
use crate::open::{self, Options};
use crate::read::inline::{AtOnce, StatementProfiles};
use crate::read::reader::{Clock, QueryOptions, Reader};
use crate::read::scheduler::QueryScheduler;
use crate::transfer::stream::SnapshotLimits;

#[cfg(test)]
mod tests;

/// Limits on the number of readers, and on the time of their queries.
#[derive(Clone, Copy, Debug)]
pub struct ReadersOptions {
    /// Most connections open at once; 0 = no limit. Beyond it a query waits. Brief queries have connections of their
    /// own, one for each thread that runs them.
    pub connections_max: usize,
    /// Most connections kept open while they are idle: each has its page cache.
    pub idle_max: usize,
    /// Most queries that run at the same time, without the brief ones. If there are more, they take turns.
    pub running_max: usize,
    /// Longest wait for a connection.
    pub wait_max: Duration,
    /// Longest time that one snapshot is held (D10).
    pub read_age_max: Duration,
}

/// The readers of the current database. Threads share it by reference.
pub struct Readers {
    current: RwLock<Arc<Pool>>,
    database: Options,
    options: ReadersOptions,
    clock: Clock,
    scheduler: Arc<QueryScheduler>,
}

/// A reader on loan, which returns to its pool when this is dropped.
pub struct ReaderLease {
    /// `None` only while it is being dropped.
    reader: Option<Reader>,
    pool: Arc<Pool>,
}

/// The readers of one generation.
struct Pool {
    generation: Generation,
    /// Revision of the extensions that the readers have loaded.
    revision: u64,
    options: ReadersOptions,
    statement_profiles: Arc<StatementProfiles>,
    state: Mutex<PoolState>,
    /// Notified when a reader came back or was closed.
    freed: Condvar,
}

#[derive(Default)]
struct PoolState {
    idle: Vec<Reader>,
    /// Idle readers for brief queries. They are apart from the others, so that no long query takes them.
    idle_for_brief: Vec<Reader>,
    /// Number of readers that are idle or on loan, without those for brief queries.
    open: usize,
    /// Set once another pool is the current one.
    is_retired: bool,
}

impl Default for ReadersOptions {
    fn default() -> Self {
        Self {
            connections_max: 256,
            idle_max: 16,
            running_max: running_max_of_this_machine(),
            wait_max: Duration::from_secs(5),
            read_age_max: Duration::from_secs(60),
        }
    }
}

impl Readers {
    /// Creates the pool for `generation`, without a reader yet.
    pub fn new(generation: Generation, database: Options, options: ReadersOptions, clock: Clock) -> Self {
        Self {
            current: RwLock::new(Pool::new(generation, database.extensions.revision(), options)),
            database,
            options,
            scheduler: QueryScheduler::new(options.running_max, Arc::clone(&clock)),
            clock,
        }
    }

    /// Lends a reader. While all are on loan, blocks for at most `wait`, or [`ReadersOptions::wait_max`] if that is
    /// shorter.
    ///
    /// # Errors
    ///
    /// [`Error::Busy`] when none came back in time, or there is no memory for another; [`Error::Sqlite`] when one cannot be opened.
    pub fn check_out(&self, wait: Duration) -> Result<ReaderLease, Error> {
        let pool = self.current();
        if let Some(reader) = pool.take_idle(wait.min(self.options.wait_max))? {
            return Ok(ReaderLease::new(reader, pool));
        }
        match self.open(&pool) {
            Ok(reader) => Ok(ReaderLease::new(reader, pool)),
            Err(error) => {
                pool.closed();
                Err(error)
            }
        }
    }

    /// Runs `statements` on this thread if all are known to be brief. Returns false if they must run on another thread,
    /// from the start; the caller then discards what `sink` has received.
    ///
    /// Takes some tens of microseconds, and at most about a millisecond. Never waits for a lock or for a reader on
    /// loan.
    pub fn query_at_once(
        &self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> bool {
        let pool = self.current();
        if !pool.statement_profiles.all_brief(statements, options) {
            return false;
        }
        let idle = pool.state.lock().idle_for_brief.pop();
        if idle.is_none() && limits::is_read_memory_scarce() {
            return false;
        }
        // Opening one is rare: they stay open, as many as threads have been here at the same time.
        let Ok(mut reader) = idle.map_or_else(|| self.open(&pool), Ok) else {
            return false;
        };
        // A failure is not reported here, but by the other thread, where it occurs again.
        let is_done = matches!(reader.query_at_once(statements, options, sink), Ok(AtOnce::Done));
        pool.give_back_brief(reader);
        is_done
    }

    /// Checks whether all of `statements` are known to be brief reads, which [`Self::query_at_once`] would run.
    pub fn are_brief(&self, statements: &[request::Statement]) -> bool {
        let pool = self.current();
        pool.statement_profiles.all_brief(statements, &QueryOptions::default())
    }

    /// Releases the snapshots that idle readers keep open for the next brief query.
    ///
    /// Call it several times a second: until then an idle reader keeps the WAL from starting over. Does not block.
    pub fn release_snapshot(&self) {
        self.current().release_snapshot();
    }

    /// Switches to another generation. Readers of the old one finish their query, then close.
    pub fn switch(&self, generation: Generation) {
        let next = Pool::new(generation, self.database.extensions.revision(), self.options);
        let mut current = self.current.write();
        let previous = std::mem::replace(&mut *current, next);
        drop(current);
        previous.retire();
    }

    /// Returns the generation that new leases read.
    pub fn generation(&self) -> Generation {
        self.current().generation.clone()
    }

    /// Takes a snapshot of the current content, to be hashed, on a connection of its own.
    ///
    /// # Errors
    ///
    /// Those of opening the connection and of reading.
    pub fn pin_content(&self, bounds: SnapshotLimits) -> Result<Content, Error> {
        Content::pin(&self.generation(), &self.database, Arc::clone(&self.clock), bounds)
    }

    /// Returns whether SQLite has reported damaged pages to a reader of the current generation since the last call.
    pub fn take_suspicion(&self) -> bool {
        self.current().statement_profiles.take_suspicion()
    }

    /// Returns the number of open connections to the current generation, without those for brief queries.
    pub fn open_count(&self) -> usize {
        self.current().state.lock().open
    }

    /// Returns the limits.
    pub fn options(&self) -> &ReadersOptions {
        &self.options
    }

    fn current(&self) -> Arc<Pool> {
        let pool = Arc::clone(&self.current.read());
        if pool.revision == self.database.extensions.revision() {
            return pool;
        }
        self.reopen(&pool)
    }

    /// Replaces the pool `stale`, whose readers have loaded other extensions than those in force now.
    fn reopen(&self, stale: &Arc<Pool>) -> Arc<Pool> {
        let next = Pool::new(
            stale.generation.clone(),
            self.database.extensions.revision(),
            self.options,
        );
        let mut current = self.current.write();
        // Another thread may have replaced it already, or switched to another generation.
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

    fn open(&self, pool: &Pool) -> Result<Reader, Error> {
        // Each connection reads the whole schema.
        let accounting = Accounting::read();
        let reader = open::open_reader(&pool.generation.database(), &self.database)
            .and_then(|connection| Reader::new(connection, Arc::clone(&self.clock), self.options.read_age_max))
            .map_err(limits::busy_if_refused)?;
        reader.cached_connection.count_retained(&accounting);
        Ok(reader.sharing(Arc::clone(&pool.statement_profiles), Arc::clone(&self.scheduler)))
    }
}

/// Returns two for each processor, since one query may wait for the disk; and at least four, since a step may take
/// long.
fn running_max_of_this_machine() -> usize {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    (2 * processors).max(4)
}

impl Pool {
    fn new(generation: Generation, revision: u64, options: ReadersOptions) -> Arc<Self> {
        Arc::new(Self {
            generation,
            revision,
            options,
            statement_profiles: Arc::default(),
            state: Mutex::default(),
            freed: Condvar::new(),
        })
    }

    /// Takes the idle reader that was used last. `None` lets the caller open another one, which is counted already.
    fn take_idle(&self, wait: Duration) -> Result<Option<Reader>, Error> {
        let is_full = |state: &mut PoolState| {
            state.idle.is_empty() && self.options.connections_max != 0 && state.open >= self.options.connections_max
        };
        let mut state = self.state.lock();
        if self.freed.wait_while_for(&mut state, is_full, wait).timed_out() {
            return Err(Error::Busy);
        }
        let reader = state.idle.pop();
        if reader.is_none() {
            state.open += 1;
        }
        Ok(reader)
    }

    fn give_back(&self, reader: Reader) {
        let mut state = self.state.lock();
        let idle_max = if reader.cached_connection.is_costly() {
            1
        } else {
            usize::MAX
        };
        if state.is_retired || state.idle.len() >= self.options.idle_max.min(idle_max) || !reader.is_clean() {
            drop(state);
            // Closing may touch the disk: outside the lock.
            drop(reader);
            self.closed();
        } else {
            state.idle.push(reader);
            drop(state);
            self.freed.notify_one();
        }
    }

    /// Takes back a reader for brief queries.
    fn give_back_brief(&self, reader: Reader) {
        let mut state = self.state.lock();
        if state.is_retired || !reader.is_clean() || reader.cached_connection.is_costly() {
            drop(state);
            drop(reader);
        } else {
            state.idle_for_brief.push(reader);
        }
    }

    fn release_snapshot(&self) {
        let mut state = self.state.lock();
        let closed: Vec<Reader> = state
            .idle_for_brief
            .extract_if(.., |reader| {
                reader.release_snapshot().is_err() || reader.cached_connection.is_costly()
            })
            .collect();
        drop(state);
        // Outside the lock, as above.
        drop(closed);
    }

    /// Counts a reader as closed.
    fn closed(&self) {
        self.state.lock().open -= 1;
        self.freed.notify_one();
    }

    fn retire(&self) {
        let mut state = self.state.lock();
        state.is_retired = true;
        let idle = std::mem::take(&mut state.idle);
        let brief = std::mem::take(&mut state.idle_for_brief);
        state.open -= idle.len();
        drop(state);
        drop((idle, brief));
        self.freed.notify_all();
    }
}

impl ReaderLease {
    fn new(reader: Reader, pool: Arc<Pool>) -> Self {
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

    #[expect(clippy::expect_used, reason = "only drop takes the reader out")]
    fn deref(&self) -> &Reader {
        self.reader
            .as_ref()
            .expect("a lease holds its reader until it is dropped")
    }
}

impl DerefMut for ReaderLease {
    #[expect(clippy::expect_used, reason = "only drop takes the reader out")]
    fn deref_mut(&mut self) -> &mut Reader {
        self.reader
            .as_mut()
            .expect("a lease holds its reader until it is dropped")
    }
}

impl Drop for ReaderLease {
    fn drop(&mut self) {
        if let Some(reader) = self.reader.take() {
            self.pool.give_back(reader);
        }
    }
}
