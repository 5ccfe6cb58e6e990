//! Runs jobs on the [`Applier`] one at a time, either on the apply thread or on the caller's thread.
//!
//! In production the applier has a dedicated thread, because a write can take a long time. Short batches run inline on
//! the caller's thread ([`Executor::try_run_inline`]), and a [`Watchdog`] detects when they block. The simulator runs
//! everything on one thread. The applier behaves the same in all cases. After a node failure in a job, such as a disk
//! error, no further entries are applied (invariant D4).
//!
//! ```text
//!  state machine ─┬─ short batch ────────┐
//!  purge ─────────┼──► jobs ──► thread ──┴─► Applier, one job at a time
//!  maintenance ───┘
//! ```

#[cfg(debug_assertions)]
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

use bytes::Bytes;
use command::Position;
use command::request::WriteReply;
use parking_lot::Mutex;
use sqlite::limits::STACK_BYTES;
use sqlite::{Error, RetryState, SavepointPolicy};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use crate::apply::{Applier, CommitOutcome, Entry, EntryOutcome, runs_outside_transaction};
use crate::environment::Runner;
use crate::shape::{FingerprintSet, WriteFingerprint};

#[cfg(test)]
mod tests;

/// Capacity of the job queue. Senders wait when the queue is full, which is acceptable because Raft applies only one
/// batch at a time.
const QUEUED_JOBS_MAX: usize = 16;

/// The slot that stores the applier between jobs. It is `None` after [`Executor::close`], or after a job has panicked
/// or failed to replace the database.
type SharedApplier = Option<Box<Applier>>;

type Job = Box<dyn FnOnce(&mut SharedApplier) + Send>;

/// A handle for running jobs on the [`Applier`]. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Executor {
    applier: Arc<Mutex<SharedApplier>>,
    /// `None` if all jobs run on the caller's thread.
    thread: Option<ApplyThread>,
    /// All entries below this index are known to be durable in SQLite, so they can be purged from the log without
    /// waiting for the applier.
    ///
    /// Replacing the database does not invalidate this bound, because the new database is already durable and has a
    /// higher applied index.
    durable_below: Arc<AtomicU64>,
}

/// A handle to the apply thread.
#[derive(Clone)]
struct ApplyThread {
    jobs: mpsc::Sender<Job>,
    /// `None` if jobs must not run inline.
    watchdog: Option<Arc<Watchdog>>,
}

impl Executor {
    /// Starts an executor for `applier`. With a `watchdog`, short jobs may run inline.
    ///
    /// # Errors
    ///
    /// If the apply thread cannot be spawned.
    pub(crate) fn start(applier: Applier, runner: Runner, watchdog: Option<Arc<Watchdog>>) -> io::Result<Self> {
        let shared = Arc::new(Mutex::new(Some(Box::new(applier))));
        let thread = match runner {
            Runner::Inline => None,
            Runner::Threads => {
                let (tx, mut rx) = mpsc::channel::<Job>(QUEUED_JOBS_MAX);
                let shared = shared.clone();
                let thread = thread::Builder::new().name("apply".to_owned());
                thread.stack_size(STACK_BYTES).spawn(move || {
                    while let Some(job) = rx.blocking_recv() {
                        job(&mut shared.lock());
                    }
                })?;
                Some(ApplyThread { jobs: tx, watchdog })
            }
        };
        Ok(Self {
            applier: shared,
            thread,
            durable_below: Arc::default(),
        })
    }

    /// Runs `job` on the applier after all previously submitted jobs.
    ///
    /// # Errors
    ///
    /// If the executor has stopped.
    pub(crate) async fn run<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Applier) -> R + Send + 'static,
    ) -> io::Result<R> {
        let Some(ApplyThread { jobs, .. }) = &self.thread else {
            return run_job(&mut self.applier.lock(), job).ok_or_else(stopped_error);
        };
        let (tx, rx) = oneshot::channel();
        let boxed: Job = Box::new(move |shared| {
            // The caller may have been canceled. The job runs regardless.
            let _ = tx.send(run_job(shared, job));
        });
        jobs.send(boxed).await.map_err(|_| stopped_error())?;
        rx.await.ok().flatten().ok_or_else(stopped_error)
    }

    /// Runs a short `job` on the current thread. Returns `None` without running the job if the applier is busy or
    /// closed, if another job is already running inline, or if inline jobs are disabled because there is no watchdog.
    pub(crate) fn try_run_inline<R>(&self, job: impl FnOnce(&mut Applier) -> R) -> Option<R> {
        let run = || run_job(&mut *self.applier.try_lock()?, job);
        match &self.thread {
            None => run(),
            Some(thread) => {
                let _guard = thread.watchdog.as_ref()?.begin_inline_job()?;
                run()
            }
        }
    }

    /// Makes the applied entries durable in SQLite. Returns the last durable position and the membership at that
    /// position.
    ///
    /// # Errors
    ///
    /// If the fsync fails. The node must then stop (invariant D5).
    pub(crate) async fn make_durable(&self) -> io::Result<(Option<Position>, Option<Bytes>)> {
        // Use a single job, so that no entry is applied between reading the membership and the position.
        let result = self.run(|applier| {
            let membership = applier.applied().membership;
            applier.make_durable().map(|durable| (durable, membership))
        });
        let (durable, membership) = result.await?.map_err(io::Error::other)?;
        if let Some(at) = durable {
            self.durable_below.fetch_max(at.index + 1, Ordering::AcqRel);
        }
        Ok((durable, membership))
    }

    /// Makes the entries up to `through` durable in SQLite. Returns immediately if they are already known to be
    /// durable.
    ///
    /// # Errors
    ///
    /// If the fsync fails or `through` has not been applied yet. The log must not be purged in that case (invariant
    /// D6).
    pub(crate) async fn make_durable_through(&self, through: Position) -> io::Result<()> {
        if self.durable_below.load(Ordering::Acquire) > through.index {
            return Ok(());
        }
        let (durable, _) = self.make_durable().await?;
        if durable.is_some_and(|at| at.index >= through.index) {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "could not purge the log through entry {}: the database is durable only through entry {}",
            through.index,
            durable.map_or(0, |at| at.index)
        )))
    }

    /// Drops the applier and its database connection after all previously submitted jobs have run.
    pub(crate) async fn close(&self) {
        let Some(ApplyThread { jobs, .. }) = &self.thread else {
            drop(self.applier.lock().take());
            return;
        };
        let (tx, rx) = oneshot::channel();
        let job: Job = Box::new(move |shared| {
            drop(shared.take());
            // The caller may have been canceled.
            let _ = tx.send(());
        });
        if jobs.send(job).await.is_ok() {
            // An error means that the thread has already exited.
            let _ = rx.await;
        }
    }
}

/// Runs `job` on the applier, or returns `None` if the applier has been dropped. If the job panics or fails to replace
/// the database, the applier is not put back into `shared`, so no further entries can be applied.
fn run_job<R>(shared: &mut SharedApplier, job: impl FnOnce(&mut Applier) -> R) -> Option<R> {
    let mut applier = shared.take()?;
    let result = job(&mut applier);
    if applier.is_open() {
        *shared = Some(applier);
    }
    Some(result)
}

fn stopped_error() -> io::Error {
    io::Error::other("this node has stopped applying log entries")
}

/// Maximum number of entries in an inline batch. Larger batches gain little from running inline, because the cost of
/// waking the apply thread is shared by many entries.
const INLINE_ENTRIES_MAX: usize = 8;

/// Maximum number of interrupt checks per inline batch, which limits how long the batch can run. SQLite's progress
/// handler checks for an interrupt every 4,096 VM steps, and each entry counts as one more check.
const INLINE_INTERRUPT_CHECKS_MAX: u32 = 16;

/// A write counts as short, and may be applied inline next time, if it takes at most this long.
const SHORT_WRITE_TIME_MAX: Duration = Duration::from_micros(200);

/// Selects the batches that are applied inline, i.e. on the thread that received them instead of the apply thread.
///
/// Switching to another thread and back takes longer than writing a row. But the thread that runs Raft must not block,
/// so a batch is applied inline only if all of its writes were short the last time they ran. If an inline batch turns
/// out to be long, the batch is rolled back and handed to the apply thread.
///
/// ```text
///  batch ──► few writes, short last time, no checkpoint due? ──yes──► one transaction, limited steps ──► replies
///                          │ no                                            │ too long, or needs a retry
///                          └──────────► apply thread ◄── rolled back ◄─────┘
/// ```
///
/// Durations are tracked per [`WriteFingerprint`]. The limit on interrupt checks bounds only the number of VM steps. A
/// single slow step or a disk read can still block the thread once, after which writes with that fingerprint no longer
/// count as short.
pub(crate) enum InlineApplyPolicy {
    /// The fingerprints of the writes that were short when last measured.
    Learned(FingerprintSet),
    /// A pseudo-random choice for the simulator. Most batches are applied inline, and some of those are interrupted at
    /// an arbitrary entry. The value is a per-node seed.
    Random(u64),
}

impl InlineApplyPolicy {
    /// Returns a measurement-based policy with no measurements yet.
    pub(crate) fn learned() -> Self {
        Self::Learned(FingerprintSet::default())
    }

    /// Returns the number of interrupt checks that `batch` may use inline, or `None` if the batch must run on the apply
    /// thread.
    fn interrupt_checks_allowed(&self, batch: &[Entry]) -> Option<u32> {
        match self {
            Self::Learned(short_fingerprints) => batch
                .iter()
                .all(|entry| {
                    write_fingerprint(entry).is_some_and(|fingerprint| short_fingerprints.contains(fingerprint))
                })
                .then_some(INLINE_INTERRUPT_CHECKS_MAX),
            Self::Random(seed) => {
                let first = batch.first().map_or(0, |entry| entry.position.index);
                // Knuth's multiplicative hash. The high bits are the best mixed.
                let hash = (first ^ seed).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 60;
                (hash > 1).then_some(hash as u32)
            }
        }
    }

    /// Records whether the writes in `batch` were short, given the total time that the batch took.
    pub(super) fn record_duration(&mut self, batch: &[Entry], elapsed: Duration) {
        let Self::Learned(short_fingerprints) = self else {
            return;
        };
        if batch.len() > INLINE_ENTRIES_MAX {
            return;
        }
        let per_entry = elapsed / batch.len().max(1) as u32;
        for fingerprint in batch.iter().filter_map(write_fingerprint) {
            match per_entry <= SHORT_WRITE_TIME_MAX {
                true => short_fingerprints.insert(fingerprint),
                false => short_fingerprints.remove(fingerprint),
            }
        }
    }
}

impl Applier {
    pub(crate) fn set_inline_policy(&mut self, inline_policy: InlineApplyPolicy) {
        self.inline_policy = inline_policy;
    }

    /// Like [`Self::apply`], but only for a batch whose writes are all known to be short. Returns `None` without any
    /// effect if the batch is not eligible or turns out to be long. The caller must then use the apply thread.
    pub(crate) fn try_apply_inline(&mut self, batch: &[Entry]) -> Result<Option<Vec<WriteReply>>, Error> {
        if batch.len() > INLINE_ENTRIES_MAX || batch.iter().any(runs_outside_transaction) || self.has_extra_work(batch)
        {
            return Ok(None);
        }
        let Some(interrupt_checks_allowed) = self.inline_policy.interrupt_checks_allowed(batch) else {
            return Ok(None);
        };
        let first = batch.first().map_or(0, |entry| entry.position.index);
        if self.crash_guard.allowed_batch_len(first, batch.len()).ok() != Some(batch.len()) {
            return Ok(None);
        }
        let started = Instant::now();
        let interrupt = self.database().writer.interrupt_handle();
        interrupt.request_after(interrupt_checks_allowed);
        self.skips.set_nonblocking(true);
        let applied = self.try_apply_atomically(batch);
        self.skips.set_nonblocking(false);
        interrupt.request_after(0);
        interrupt.clear();
        let applied = match applied {
            // Leave the retry to the apply thread. If that thread gets the same error, it waits for resources to become
            // available.
            Err(error) if error.is_retryable() => self.rollback_for_retry().map(|()| None),
            applied => applied,
        };
        if !matches!(applied, Ok(Some(_))) {
            self.crash_guard.abort_batch();
        }
        // Notify the simulator's listener even after a node failure, because the batch may have been committed. For a
        // batch that was rolled back, the listener is notified when the apply thread applies the batch.
        #[cfg(debug_assertions)]
        if !matches!(applied, Ok(None)) {
            notify_batch_listener(batch);
        }
        if matches!(applied, Ok(Some(_))) {
            self.inline_policy.record_duration(batch, started.elapsed());
        }
        applied
    }

    /// Returns whether applying `batch` involves more than its writes: a checkpoint is due or in progress, each entry
    /// needs its own transaction, or an extension is missing.
    fn has_extra_work(&self, batch: &[Entry]) -> bool {
        let open = self.database();
        let is_extension_missing = self.options.extensions.check_none_missing().is_err();
        let needs_own_transactions = batch.len() > 1 && open.writer.needs_own_transaction();
        is_extension_missing || needs_own_transactions || open.checkpoints.is_due(&open.writer)
    }

    /// Applies `batch` in one transaction. Returns `None` without any effect if an entry needs a retry or the batch is
    /// interrupted for taking too long.
    fn try_apply_atomically(&mut self, batch: &[Entry]) -> Result<Option<Vec<WriteReply>>, Error> {
        let mut replies = Vec::with_capacity(batch.len());
        self.record_in_crash_guard(batch);
        self.begin_transaction()?;
        for entry in batch {
            let is_interrupted = self.database().writer.interrupt_handle().poll();
            let outcome = match is_interrupted {
                true => None,
                false => Some(self.apply_entry(entry, SavepointPolicy::AsNeeded, RetryState::default())?),
            };
            let Some(EntryOutcome::Applied(reply)) = outcome else {
                self.rollback()?;
                return Ok(None);
            };
            self.record_effect_hash();
            replies.push(reply);
        }
        let needs_own_transactions = batch.len() > 1 && self.database().writer.needs_own_transaction();
        if needs_own_transactions || !matches!(self.commit()?, CommitOutcome::Committed) {
            self.rollback()?;
            return Ok(None);
        }
        Ok(Some(replies))
    }
}

fn write_fingerprint(entry: &Entry) -> Option<WriteFingerprint> {
    WriteFingerprint::from_action(entry.action()?)
}

/// How long an inline job may block before the watchdog wakes another Tokio worker to serve the sockets.
const WATCHDOG_INTERVAL: Duration = Duration::from_millis(5);

/// Wakes another runtime worker when an inline job blocks on disk I/O.
///
/// Handing a microsecond of work to another thread costs tens of microseconds, so short jobs run inline. But even a
/// write to a cached page can wait for the disk, and only one Tokio worker polls the sockets. If that worker blocks in
/// a task while the other workers are parked, no requests are served.
///
/// The watchdog thread therefore checks every few milliseconds while there are inline jobs. If the same job is running
/// at two consecutive checks, the watchdog wakes another worker, which takes over polling (invariant D10).
///
/// ```text
///  job ──► no other job running? ──► run inline ──► done
///                 │ no                   └─ still running after 5 ms ──► wake another worker
///                 └──► apply thread
/// ```
///
/// Invariant: at most one job runs inline at a time, and only if the runtime has other workers.
pub(crate) struct Watchdog {
    state: Arc<WatchdogState>,
    thread: thread::Thread,
}

/// State shared with the [`Watchdog`] thread.
#[derive(Default)]
struct WatchdogState {
    /// Incremented when a job starts and when it ends, so it is odd while a job is running.
    sequence: AtomicU64,
    /// Set while the watchdog thread is parked.
    is_parked: AtomicBool,
    /// Set when the watchdog is dropped.
    is_stopped: AtomicBool,
}

impl Watchdog {
    /// Starts a watchdog thread for the current runtime. Returns `None` if the runtime has only one worker.
    ///
    /// # Errors
    ///
    /// If the thread cannot be spawned.
    pub(crate) fn start() -> io::Result<Option<Self>> {
        let runtime = Handle::current();
        if runtime.metrics().num_workers() < 2 {
            return Ok(None);
        }
        let state = Arc::<WatchdogState>::default();
        let watched = state.clone();
        let started = thread::Builder::new()
            .name("watchdog".to_owned())
            .spawn(move || run_watchdog(&watched, &runtime))?;
        Ok(Some(Self {
            state,
            thread: started.thread().clone(),
        }))
    }

    /// Marks a job as running on this thread until the returned guard is dropped. Returns `None` if another job is
    /// running.
    pub(crate) fn begin_inline_job(&self) -> Option<InlineJobGuard<'_>> {
        let state = &self.state;
        let sequence = state.sequence.load(Ordering::Relaxed);
        let is_free = sequence.is_multiple_of(2)
            && state
                .sequence
                .compare_exchange(sequence, sequence + 1, Ordering::SeqCst, Ordering::Relaxed)
                .is_ok();
        if !is_free {
            return None;
        }
        if state.is_parked.swap(false, Ordering::SeqCst) {
            self.thread.unpark();
        }
        Some(InlineJobGuard(&state.sequence))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.state.is_stopped.store(true, Ordering::SeqCst);
        self.thread.unpark();
    }
}

/// Marks the inline job as finished when dropped, including during a panic.
pub(crate) struct InlineJobGuard<'w>(&'w AtomicU64);

impl Drop for InlineJobGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

fn run_watchdog(state: &WatchdogState, runtime: &Handle) {
    let mut before = 0;
    while !state.is_stopped.load(Ordering::SeqCst) {
        let now = state.sequence.load(Ordering::SeqCst);
        if now != before {
            before = now;
            thread::sleep(WATCHDOG_INTERVAL);
        } else if now.is_multiple_of(2) {
            state.is_parked.store(true, Ordering::SeqCst);
            // A job that starts after `is_parked` is set unparks this thread. A job that started earlier is detected by
            // reading `sequence` again here.
            if state.sequence.load(Ordering::SeqCst) == now {
                thread::park();
            }
        } else {
            // Spawning an empty task wakes a parked worker, which then polls the sockets.
            runtime.spawn(async {});
            thread::sleep(WATCHDOG_INTERVAL);
        }
    }
}

/// A simulator hook that observes each batch. It is thread-local because the simulator runs all nodes on one thread.
#[cfg(debug_assertions)]
type BatchListener = Box<dyn FnMut(&[Entry])>;

#[cfg(debug_assertions)]
thread_local! {
    static LISTENER: RefCell<Option<BatchListener>> = const { RefCell::new(None) };
}

/// Calls `listener` with every batch that any node on this thread applies, including batches that are reapplied after a
/// crash or after resource exhaustion.
#[cfg(debug_assertions)]
pub fn set_batch_listener(listener: impl FnMut(&[Entry]) + 'static) {
    LISTENER.set(Some(Box::new(listener)));
}

#[cfg(debug_assertions)]
pub(super) fn notify_batch_listener(batch: &[Entry]) {
    LISTENER.with_borrow_mut(|listener| {
        if let Some(listener) = listener {
            listener(batch);
        }
    });
}
