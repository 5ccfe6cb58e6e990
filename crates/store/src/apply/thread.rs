//! Runs the apply core, one job at a time: on a thread of its own, or on the thread of the caller.
//!
//! In production the core has a thread, since a write may take long. Short batches run on the thread of the caller
//! ([`Executor::run_at_once`]), while a [`Watchdog`] looks whether they block. The simulator runs everything on one
//! thread. The core does not depend on this. A job that fails as a node ends the executor: nothing is applied any more
//! (D4).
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
use crate::shape::{Shape, Shapes};

#[cfg(test)]
mod tests;

/// Maximum number of jobs that wait for the thread. A full queue blocks the sender: consensus applies one batch at a
/// time anyway.
const JOBS_MAX: usize = 16;

/// The apply core, while no job runs on it; `None` after [`Executor::close`], or after a job that panicked.
type SharedApplier = Option<Box<Applier>>;

type Job = Box<dyn FnOnce(&mut SharedApplier) + Send>;

/// A handle to the apply core; cheap to clone.
#[derive(Clone)]
pub(crate) struct Executor {
    applier: Arc<Mutex<SharedApplier>>,
    /// `None` if the caller runs all jobs.
    thread: Option<Thread>,
    /// Index below which all entries are known to be durable in SQLite: a purge of them need not wait for apply.
    ///
    /// A database that replaces another one is durable, and ahead of it, so the index stays valid.
    durable: Arc<AtomicU64>,
}

/// A handle to the thread for jobs that may take long.
#[derive(Clone)]
struct Thread {
    jobs: mpsc::Sender<Job>,
    /// `None` if no other thread may block.
    watchdog: Option<Arc<Watchdog>>,
}

impl Executor {
    /// Starts to run `applier`. With a `watchdog`, short jobs may run on the threads of their callers.
    ///
    /// # Errors
    ///
    /// If the operating system refuses a thread.
    pub(crate) fn start(applier: Applier, runner: Runner, watchdog: Option<Arc<Watchdog>>) -> io::Result<Self> {
        let shared = Arc::new(Mutex::new(Some(Box::new(applier))));
        let thread = match runner {
            Runner::Inline => None,
            Runner::Threads => {
                let (tx, mut rx) = mpsc::channel::<Job>(JOBS_MAX);
                let shared = shared.clone();
                let thread = thread::Builder::new().name("apply".to_owned());
                thread.stack_size(STACK_BYTES).spawn(move || {
                    while let Some(job) = rx.blocking_recv() {
                        job(&mut shared.lock());
                    }
                })?;
                Some(Thread { jobs: tx, watchdog })
            }
        };
        Ok(Self {
            applier: shared,
            thread,
            durable: Arc::default(),
        })
    }

    /// Runs `job` on the apply core, after the earlier jobs.
    ///
    /// # Errors
    ///
    /// If the core was closed.
    pub(crate) async fn run<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Applier) -> R + Send + 'static,
    ) -> io::Result<R> {
        let Some(Thread { jobs, .. }) = &self.thread else {
            return run_in(&mut self.applier.lock(), job).ok_or_else(closed);
        };
        let (tx, rx) = oneshot::channel();
        let boxed: Job = Box::new(move |shared| {
            // The caller may have given up; the work is done all the same.
            let _ = tx.send(run_in(shared, job));
        });
        jobs.send(boxed).await.map_err(|_| closed())?;
        rx.await.ok().flatten().ok_or_else(closed)
    }

    /// Runs `job`, which must be short, on the apply core and the current thread. Returns `None` without running it if
    /// the core is busy or closed, or if this thread may not block.
    pub(crate) fn run_at_once<R>(&self, job: impl FnOnce(&mut Applier) -> R) -> Option<R> {
        let run = || run_in(&mut *self.applier.try_lock()?, job);
        match &self.thread {
            None => run(),
            Some(thread) => {
                let _turn = thread.watchdog.as_ref()?.begin()?;
                run()
            }
        }
    }

    /// Makes the applied entries durable in SQLite. Returns the position of the last one, and the membership there.
    ///
    /// # Errors
    ///
    /// If the flush failed; the node must stop (D5).
    pub(crate) async fn make_durable(&self) -> io::Result<(Option<Position>, Option<Bytes>)> {
        // One job: the membership belongs to the index, whatever is applied before and after.
        let made = self.run(|applier| {
            let membership = applier.applied().membership;
            applier.make_durable().map(|durable| (durable, membership))
        });
        let (durable, membership) = made.await?.map_err(io::Error::other)?;
        if let Some(at) = durable {
            self.durable.fetch_max(at.index + 1, Ordering::AcqRel);
        }
        Ok((durable, membership))
    }

    /// Makes the entries through `through` durable in SQLite. Returns at once if they are known to be.
    ///
    /// # Errors
    ///
    /// If the flush failed, or if SQLite has not applied that far: the log must not be purged then (D6).
    pub(crate) async fn make_durable_through(&self, through: Position) -> io::Result<()> {
        if self.durable.load(Ordering::Acquire) > through.index {
            return Ok(());
        }
        let (durable, _) = self.make_durable().await?;
        if durable.is_some_and(|at| at.index >= through.index) {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "purge through {} refused: the database is durable only through {}",
            through.index,
            durable.map_or(0, |at| at.index)
        )))
    }

    /// Drops the core and its database connection, after the earlier jobs.
    pub(crate) async fn close(&self) {
        let Some(Thread { jobs, .. }) = &self.thread else {
            drop(self.applier.lock().take());
            return;
        };
        let (tx, rx) = oneshot::channel();
        let job: Job = Box::new(move |shared| {
            drop(shared.take());
            // The caller may have given up.
            let _ = tx.send(());
        });
        if jobs.send(job).await.is_ok() {
            // An error means that the thread has ended.
            let _ = rx.await;
        }
    }
}

/// Runs `job` on the core, if there is one. After a panic there is none, and neither after a failed replacement of the
/// database: nothing may be applied any more.
fn run_in<R>(shared: &mut SharedApplier, job: impl FnOnce(&mut Applier) -> R) -> Option<R> {
    let mut applier = shared.take()?;
    let result = job(&mut applier);
    if applier.is_open() {
        *shared = Some(applier);
    }
    Some(result)
}

fn closed() -> io::Error {
    io::Error::other("apply has stopped")
}

/// Maximum number of entries in a batch that is applied inline. Larger ones come under load, when the other thread is
/// worth its wake-up.
const INLINE_ENTRIES_MAX: usize = 8;

/// Maximum number of looks for one batch. The progress handler looks every 4,096 steps of SQLite's virtual machine, and
/// each entry counts as one look.
const LOOKS_MAX: u32 = 16;

/// Maximum duration of a short write.
const SHORT_TIME_MAX: Duration = Duration::from_micros(200);

/// The policy that selects the batches that are applied inline: on the thread that received them, not on the apply
/// thread.
///
/// Waking a thread, and being woken by it, takes longer than applying a row. But the thread that runs consensus must
/// not be blocked, so a batch is applied there only if all of its writes are known to be short. It is undone if they
/// are not.
///
/// ```text
///  batch ──► few writes, short last time, no checkpoint due? ──yes──► one transaction, limited looks ──► replies
///                          │ no                                             │ longer, or out of the ordinary
///                          └──────────► apply thread ◄── undone, without effect ◄┘
/// ```
///
/// Durations are remembered by the [`Shape`] of a write. The looks limit computation. A single step that takes long, or pages that
/// must be read from a disk, block the thread once: their shape does not count as short the next time.
pub(crate) enum InlineApplyPolicy {
    /// The writes that were short last time, as measured.
    Learned(Shapes),
    /// Pseudo-random choice for the simulator: most batches are applied inline, and some of them are interrupted at any
    /// entry. The number tells nodes apart.
    Scattered(u64),
}

impl InlineApplyPolicy {
    /// Returns a policy that has learned nothing yet.
    pub(crate) fn learned() -> Self {
        Self::Learned(Shapes::default())
    }

    /// Returns the number of looks that `batch` may take; `None` if it is for the apply thread.
    fn looks(&self, batch: &[Entry]) -> Option<u32> {
        match self {
            Self::Learned(short_shapes) => batch
                .iter()
                .all(|entry| shape(entry).is_some_and(|shape| short_shapes.contains(shape)))
                .then_some(LOOKS_MAX),
            Self::Scattered(number) => {
                let first = batch.first().map_or(0, |entry| entry.position.index);
                // Knuth's multiplicative hash; its upper bits are the good ones.
                let draw = (first ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 60;
                (draw > 1).then_some(draw as u32)
            }
        }
    }

    /// Remembers whether the writes of `batch`, which took this long together, were short.
    pub(super) fn learn(&mut self, batch: &[Entry], took: Duration) {
        let Self::Learned(short_shapes) = self else { return };
        if batch.len() > INLINE_ENTRIES_MAX {
            return;
        }
        let each = took / batch.len().max(1) as u32;
        for shape in batch.iter().filter_map(shape) {
            match each <= SHORT_TIME_MAX {
                true => short_shapes.insert(shape),
                false => short_shapes.remove(shape),
            }
        }
    }
}

impl Applier {
    /// Sets the policy that selects the batches to apply inline.
    pub(crate) fn set_inline_policy(&mut self, inline_policy: InlineApplyPolicy) {
        self.inline_policy = inline_policy;
    }

    /// Applies `batch` like [`Self::apply`], if all of its writes are known to be short. Returns `None`, without any
    /// effect, if they are not or turn out not to be.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`].
    ///
    /// # Panics
    ///
    /// See [`Self::apply`].
    pub(crate) fn apply_at_once(&mut self, batch: &[Entry]) -> Result<Option<Vec<WriteReply>>, Error> {
        if batch.len() > INLINE_ENTRIES_MAX || batch.iter().any(runs_outside_transaction) || self.has_more_to_do(batch)
        {
            return Ok(None);
        }
        let Some(looks) = self.inline_policy.looks(batch) else {
            return Ok(None);
        };
        let first = batch.first().map_or(0, |entry| entry.position.index);
        if self.guard.admit(first, batch.len()).ok() != Some(batch.len()) {
            return Ok(None);
        }
        let began = Instant::now();
        let interrupt = self.as_open().writer.interrupt();
        interrupt.after(looks);
        self.skips.set_nonblocking(true);
        let applied = self.apply_whole(batch);
        self.skips.set_nonblocking(false);
        interrupt.after(0);
        interrupt.withdraw();
        let applied = match applied {
            // The apply thread runs into the same shortage, or there is room by then.
            Err(error) if error.may_succeed_later() => self.undo_short().map(|()| None),
            applied => applied,
        };
        if !matches!(applied, Ok(Some(_))) {
            self.guard.end();
        }
        // A batch that failed as a node may have been committed. One that was undone is shown when it is applied.
        #[cfg(debug_assertions)]
        if !matches!(applied, Ok(None)) {
            show_to_listener(batch);
        }
        if matches!(applied, Ok(Some(_))) {
            self.inline_policy.learn(batch, began.elapsed());
        }
        applied
    }

    /// Returns whether the next batch takes longer than its writes: a checkpoint is due or under way, each entry needs
    /// a transaction of its own, or entries have to wait for an extension.
    fn has_more_to_do(&self, batch: &[Entry]) -> bool {
        let open = self.as_open();
        let lacks_extensions = self.options.extensions.check().is_err();
        let needs_several = batch.len() > 1 && open.writer.needs_own_transaction();
        lacks_extensions || needs_several || open.checkpoints.is_due(&open.writer)
    }

    /// Applies `batch` in one transaction. Returns `None`, without any effect, if that needs more than one attempt or
    /// takes too long.
    fn apply_whole(&mut self, batch: &[Entry]) -> Result<Option<Vec<WriteReply>>, Error> {
        let mut replies = Vec::with_capacity(batch.len());
        self.note_running(batch);
        self.begin()?;
        for entry in batch {
            let is_over = self.as_open().writer.interrupt().look();
            let ended = match is_over {
                true => None,
                false => Some(self.apply_entry(entry, SavepointPolicy::Quick, RetryState::default())?),
            };
            let Some(EntryOutcome::In(reply)) = ended else {
                self.rollback()?;
                return Ok(None);
            };
            self.record_hash();
            replies.push(reply);
        }
        let needs_several = batch.len() > 1 && self.as_open().writer.needs_own_transaction();
        if needs_several || !matches!(self.commit()?, CommitOutcome::Yes) {
            self.rollback()?;
            return Ok(None);
        }
        Ok(Some(replies))
    }
}

fn shape(entry: &Entry) -> Option<Shape> {
    Shape::of(entry.action()?)
}

/// Time that a piece of work may block before another thread serves the sockets.
const WATCH_INTERVAL: Duration = Duration::from_millis(5);

/// Runs short pieces of work that may block on the disk, one at a time, and wakes another thread if one does.
///
/// Handing a microsecond of work to another thread costs tens of microseconds. But a write to a page in memory can wait
/// for the disk, and a single thread of tokio's runtime waits for all sockets. If that thread takes up a task and
/// blocks in it while the others sleep, no request is served. So a thread checks every few milliseconds, as long as
/// there is such work. If it finds the same piece twice, it wakes another thread of the runtime, which then waits for
/// the sockets (D10).
///
/// ```text
///  piece of work ──► none under way? ──► runs here ──► done
///                       │ no                └─ still the same after 5 ms ──► another thread is woken
///                       └──► to the apply thread
/// ```
///
/// Invariant: one piece runs at a time, and only if the runtime has other threads.
pub(crate) struct Watchdog {
    watched_job: Arc<WatchedJob>,
    thread: thread::Thread,
}

/// The state of the work that a [`Watchdog`] runs.
#[derive(Default)]
struct WatchedJob {
    /// Number of pieces begun and ended, together: odd while one is under way.
    turns: AtomicU64,
    /// Set while the watching thread sleeps until it is woken.
    is_unwatched: AtomicBool,
    /// Set once no more work comes.
    is_over: AtomicBool,
}

impl Watchdog {
    /// Starts a thread that watches the current runtime. Returns `None` if the runtime has only one thread.
    ///
    /// # Errors
    ///
    /// If the operating system refuses a thread.
    pub(crate) fn start() -> io::Result<Option<Self>> {
        let runtime = Handle::current();
        if runtime.metrics().num_workers() < 2 {
            return Ok(None);
        }
        let watched_job = Arc::<WatchedJob>::default();
        let watched = watched_job.clone();
        let started = thread::Builder::new()
            .name("watchdog".to_owned())
            .spawn(move || watch(&watched, &runtime))?;
        Ok(Some(Self {
            watched_job,
            thread: started.thread().clone(),
        }))
    }

    /// Begins a piece of work on this thread, which ends when the result is dropped. Returns `None` while another is under way.
    pub(crate) fn begin(&self) -> Option<WatchedTurn<'_>> {
        let watched_job = &self.watched_job;
        let turn = watched_job.turns.load(Ordering::Relaxed);
        let is_free = turn.is_multiple_of(2)
            && watched_job
                .turns
                .compare_exchange(turn, turn + 1, Ordering::SeqCst, Ordering::Relaxed)
                .is_ok();
        if !is_free {
            return None;
        }
        if watched_job.is_unwatched.swap(false, Ordering::SeqCst) {
            self.thread.unpark();
        }
        Some(WatchedTurn(&watched_job.turns))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.watched_job.is_over.store(true, Ordering::SeqCst);
        self.thread.unpark();
    }
}

/// A piece of work that is under way until this is dropped, also by a panic.
pub(crate) struct WatchedTurn<'w>(&'w AtomicU64);

impl Drop for WatchedTurn<'_> {
    fn drop(&mut self) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

fn watch(watched_job: &WatchedJob, runtime: &Handle) {
    let mut before = 0;
    while !watched_job.is_over.load(Ordering::SeqCst) {
        let now = watched_job.turns.load(Ordering::SeqCst);
        if now != before {
            before = now;
            thread::sleep(WATCH_INTERVAL);
        } else if now.is_multiple_of(2) {
            watched_job.is_unwatched.store(true, Ordering::SeqCst);
            // A piece that begins after this wakes the thread. One that began before is seen here.
            if watched_job.turns.load(Ordering::SeqCst) == now {
                thread::park();
            }
        } else {
            // The thread that is woken for this waits for the sockets next.
            runtime.spawn(async {});
            thread::sleep(WATCH_INTERVAL);
        }
    }
}

/// A function that receives each batch before it is applied. For the simulator, which runs all nodes on one thread.
#[cfg(debug_assertions)]
type Listener = Box<dyn FnMut(&[Entry])>;

#[cfg(debug_assertions)]
thread_local! {
    static LISTENER: RefCell<Option<Listener>> = const { RefCell::new(None) };
}

/// Shows `listener` each batch that any node of this thread applies from now on, also those that are applied again
/// after a crash or once there is room.
#[cfg(debug_assertions)]
pub fn listen(listener: impl FnMut(&[Entry]) + 'static) {
    LISTENER.set(Some(Box::new(listener)));
}

#[cfg(debug_assertions)]
pub(super) fn show_to_listener(batch: &[Entry]) {
    LISTENER.with_borrow_mut(|listener| {
        if let Some(listener) = listener {
            listener(batch);
        }
    });
}
