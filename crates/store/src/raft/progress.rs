//! Holds what the state machine publishes to the rest of the node, and the reason why apply waits.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use command::Position;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tracing::{error, info, warn};

use crate::apply::Shown;
use crate::apply::skip::Skips;
use crate::environment::{Clock, Clocks};
use crate::health::ReplicaHealth;
use crate::metrics::Metrics;

/// Time for which the log that follows a database is still kept after the database was sent.
const STREAM_AFTERMATH: Duration = Duration::from_secs(5);

/// First pause before a batch is tried again. Each further pause is twice as long.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// Longest pause before a batch is tried again. An operator who has made room waits no longer than this.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// State that the state machine publishes to the rest of the node.
pub(crate) struct NodeProgress {
    /// The last applied index, published after its commit.
    pub applied: watch::Sender<u64>,
    /// The reason why the node stopped applying; set once.
    pub stopped: watch::Sender<Option<String>>,
    /// Number of snapshots made.
    pub snapshots: AtomicU64,
    /// Number of snapshots installed.
    pub restores: AtomicU64,
    /// Term and index of the last snapshot made or installed, as (term, index).
    pub last_snapshot: watch::Sender<(u64, u64)>,
    /// Index through which a purge of the log was last requested.
    pub purge_through: AtomicU64,
    /// See [`NodeProgress::keep_from`].
    keep_from: AtomicU64,
    /// Number of databases that are being sent, and the time at which the last one was complete: its follower still needs the
    /// log from there on.
    streams: Mutex<(usize, Option<Instant>)>,
    /// Index of the last entry that consensus has handed to apply. May be ahead of `applied` in quarantine.
    pub fed: AtomicU64,
    /// The last term in which this node may have led before its process started.
    pub led_term: AtomicU64,
    /// Cloned by each proposal whose sender waits for the reply.
    pub proposers: Arc<()>,
    /// The metrics of this node.
    pub metrics: Arc<Metrics>,
    /// Known differences between this node's database and those of others.
    pub health: Arc<ReplicaHealth>,
    /// State that apply publishes.
    pub shown: Shown,
    /// The reason why apply waits, if it does.
    pub apply_wait: ApplyWait,
}

impl NodeProgress {
    pub(crate) fn new(health: ReplicaHealth, clock: Arc<dyn Clock>) -> Self {
        let applied = 0;
        Self {
            applied: watch::Sender::new(applied),
            stopped: watch::Sender::new(None),
            snapshots: AtomicU64::new(0),
            restores: AtomicU64::new(0),
            last_snapshot: watch::Sender::new((0, 0)),
            purge_through: AtomicU64::new(0),
            keep_from: AtomicU64::new(0),
            streams: Mutex::new((0, None)),
            fed: AtomicU64::new(applied),
            led_term: AtomicU64::new(0),
            proposers: Arc::default(),
            metrics: Arc::default(),
            health: Arc::new(health),
            shown: Shown {
                known_keys: Arc::default(),
                enforces_foreign_keys: Arc::default(),
                clocks: Arc::new(Clocks::new(clock)),
                extensions_waiting: Arc::default(),
                last_upkeep: Arc::default(),
                delivered: Arc::default(),
                captures_changes: Arc::default(),
                wants_changes: Arc::default(),
            },
            apply_wait: ApplyWait::default(),
        }
    }

    /// Records that a database is being sent, until the guard is dropped.
    pub(crate) fn streaming(self: &Arc<Self>) -> Streaming {
        self.streams.lock().0 += 1;
        Streaming(self.clone())
    }

    /// Checks whether a database is being sent, or was sent in the last seconds.
    pub(crate) fn is_streaming(&self) -> bool {
        let (running, ended) = *self.streams.lock();
        running > 0 || ended.is_some_and(|at| at.elapsed() < STREAM_AFTERMATH)
    }

    /// Returns the index below which the log is not kept for any follower: one that has less gets the database. 0 means that the
    /// log is kept for all.
    pub(crate) fn keep_from(&self) -> u64 {
        self.keep_from.load(Ordering::Relaxed)
    }

    /// Stops keeping the log for followers that have less than `index`.
    pub(crate) fn stop_keeping(&self, index: u64) {
        self.keep_from.store(index, Ordering::Relaxed);
    }

    /// Records a snapshot, made or installed, that makes the database durable through `at`.
    pub(super) fn note_snapshot(&self, at: Option<Position>) {
        let Some(at) = at else { return };
        self.last_snapshot.send_if_modified(|last| {
            // A snapshot that was made may be reported after a later one was installed.
            let newer = last.1 < at.index;
            if newer {
                *last = (at.term, at.index);
            }
            newer
        });
    }

    /// Records the reason why the node stops. The first reason stays.
    pub(crate) fn stop(&self, reason: String) {
        self.stopped.send_if_modified(|stopped| {
            if stopped.is_some() {
                return false;
            }
            error!(%reason, "node stops to protect data");
            *stopped = Some(reason);
            true
        });
    }
}

/// The guard that [`NodeProgress::streaming`] returns.
pub(crate) struct Streaming(Arc<NodeProgress>);

impl Drop for Streaming {
    fn drop(&mut self) {
        let mut streams = self.0.streams.lock();
        *streams = (streams.0 - 1, Some(Instant::now()));
    }
}

/// The reason why apply waits, if it does, and the signals that end the wait.
///
/// Apply waits when it has too little room, or must not apply an entry. Consensus goes on meanwhile: the node votes, and appends
/// to its log. Only committed entries wait to be applied here.
pub(crate) struct ApplyWait {
    waiting: Mutex<Option<Waiting>>,
    /// Signal that ends a pause early.
    retry: Notify,
    retry_mode: watch::Sender<ApplyRetryMode>,
}

/// An entry that waits to be applied.
struct Waiting {
    reason: String,
    /// Index of the entry, if only another node's database may help: it has ended the process, or takes more memory than there is.
    held: Option<u64>,
}

/// Mode that says whether apply may wait and try again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ApplyRetryMode {
    /// Apply must not wait, since consensus has not started.
    Starting,
    /// Apply may wait.
    Running,
    /// Apply must not wait, since the node closes.
    Closing,
}

/// The pauses between the attempts to apply one batch.
pub(super) struct Pauses {
    next: Duration,
    began: Instant,
}

impl Default for ApplyWait {
    fn default() -> Self {
        Self {
            waiting: Mutex::new(None),
            retry: Notify::new(),
            retry_mode: watch::Sender::new(ApplyRetryMode::Starting),
        }
    }
}

impl Pauses {
    pub(super) fn new() -> Self {
        Self {
            next: PAUSE_MIN,
            began: Instant::now(),
        }
    }
}

impl ApplyWait {
    /// Returns the reason why apply waits; `None` while it does not.
    pub(crate) fn reason(&self) -> Option<String> {
        self.waiting.lock().as_ref().map(|waiting| waiting.reason.clone())
    }

    /// Returns the index of the entry that this node cannot apply: it has ended the process, or takes more memory than there is.
    pub(crate) fn held(&self) -> Option<u64> {
        self.waiting.lock().as_ref()?.held
    }

    /// Ends the pause before the next attempt.
    pub(crate) fn retry(&self) {
        self.retry.notify_one();
    }

    /// Sets whether apply may wait from now on.
    pub(crate) fn set_retry_mode(&self, retry_mode: ApplyRetryMode) {
        self.retry_mode.send_replace(retry_mode);
    }

    pub(super) fn retry_mode(&self) -> ApplyRetryMode {
        *self.retry_mode.borrow()
    }

    /// Checks whether the node has begun to close while apply waits. The next process applies the rest then.
    pub(super) fn is_given_up(&self) -> bool {
        self.retry_mode() == ApplyRetryMode::Closing && self.waiting.lock().is_some()
    }

    /// Records the reason why the entry at `index` has to wait.
    pub(super) fn note(&self, error: &sqlite::Error, index: u64) {
        let waiting = Waiting {
            reason: waiting_reason(error, index),
            held: matches!(error, sqlite::Error::Held { .. } | sqlite::Error::NoMemory(_)).then_some(index),
        };
        if self.waiting.lock().replace(waiting).is_none() {
            warn!(index, %error, "apply waits; the node votes on, and tries again");
        }
    }

    /// Waits before the next attempt to apply the entry at `index`, which has failed with `error`. Returns false if apply must not
    /// try again. An operator's decision about the entry ends the wait.
    pub(super) async fn pause(&self, pauses: &mut Pauses, error: &sqlite::Error, index: u64, skips: &Skips) -> bool {
        self.note(error, index);
        // A long attempt writes much, so the pause is at least as long, to leave the disk to others.
        let pause = pauses.next.max(pauses.began.elapsed().min(PAUSE_MAX));
        pauses.next = (pauses.next * 2).min(PAUSE_MAX);
        let mut retry_mode = self.retry_mode.subscribe();
        let may_go_on = tokio::select! {
            biased;
            _ = retry_mode.wait_for(|retry_mode| *retry_mode != ApplyRetryMode::Running) => false,
            () = sleep_or_decision(pause, index, skips) => true,
            () = self.retry.notified() => true,
        };
        pauses.began = Instant::now();
        may_go_on
    }

    /// Records that apply goes on.
    pub(super) fn end(&self) {
        if self.waiting.lock().take().is_some() {
            info!("apply goes on");
        }
    }
}

/// Sleeps for `pause`, or until the skips change. Then waits until it is decided whether the entry at `index` is skipped.
async fn sleep_or_decision(pause: Duration, index: u64, skips: &Skips) {
    tokio::select! {
        () = tokio::time::sleep(pause) => {}
        () = skips.changed() => {}
    }
    skips.decided(index).await;
}

/// Describes for an operator why the entry at `index` waits, and what can be done about it.
fn waiting_reason(error: &sqlite::Error, index: u64) -> String {
    let cause = std::error::Error::source(error).map_or_else(String::new, |cause| format!(": {cause}"));
    if let sqlite::Error::NoExtension { .. } = error {
        return format!("entry {index} waits, and all writes after it: {error}. Restart this node with them");
    }
    if let sqlite::Error::NoMemory(_) = error {
        return format!(
            "entry {index} waits, and all writes after it: {error}. Once another voter has applied it, this node fetches that one's \
             database by itself. If none can, the leader skips it after a while"
        );
    }
    if let sqlite::Error::Held { .. } = error {
        return format!(
            "entry {index} is held, and all writes after it wait: {error}. Once another voter has applied it, this node \
             fetches that one's database by itself. Otherwise upgrade this node or give it more memory, try once more with \
             /quorlite/retry?index={index} here, or skip the entry: /quorlite/skip?index={index}"
        );
    }
    format!(
        "entry {index} waits, and all writes after it: {error}{cause}. Free some space on the disk of the data directory, or give this node more memory if it lacks that; or, if \
         the entry itself is too large for it, skip it: /quorlite/skip?index={index}"
    )
}
