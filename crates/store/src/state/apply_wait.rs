//! Pauses the application of log entries while this node cannot apply the next one.

use std::time::Duration;

use common::Backoff;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tracing::{info, warn};

/// Initial backoff before retrying a batch of entries that could not be applied. The backoff doubles with each retry.
const BACKOFF_MIN: Duration = Duration::from_millis(100);

/// Maximum backoff before retrying a batch. This bounds how long an operator waits after freeing disk space.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// Pauses the application of log entries ("apply"), records why, and provides the signals that resume it.
///
/// Apply pauses when the node is out of disk space or memory, or when it must not apply the next entry, e.g. because
/// that entry has crashed the process. Raft keeps running, so the node still votes and appends to its log.
pub(crate) struct ApplyWait {
    paused: Mutex<Option<PausedEntry>>,
    /// Ends the current backoff early.
    retry: Notify,
    retry_mode: watch::Sender<ApplyRetryMode>,
}

/// The entry that could not be applied and is waiting to be retried.
struct PausedEntry {
    reason: String,
    is_disk_full: bool,
    /// The entry's index if the entry is blocked, which means that it crashed the process or needs more memory than
    /// this node has. A resync may be the only way for the node to get past such an entry.
    blocked_index: Option<u64>,
}

/// Whether the state machine may wait and retry a batch that it could not apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ApplyRetryMode {
    /// The state machine must not wait, because Raft has not started yet.
    Starting,
    /// The state machine may wait and retry.
    Running,
    /// The state machine must not wait, because the node is shutting down.
    Closing,
}

/// Exponential backoff between attempts to apply one batch.
pub(crate) struct RetryBackoff {
    delays: Backoff,
    attempt_started: Instant,
}

impl Default for ApplyWait {
    fn default() -> Self {
        Self {
            paused: Mutex::new(None),
            retry: Notify::new(),
            retry_mode: watch::Sender::new(ApplyRetryMode::Starting),
        }
    }
}

impl RetryBackoff {
    pub(crate) fn new() -> Self {
        Self {
            delays: Backoff::new(BACKOFF_MIN, BACKOFF_MAX),
            attempt_started: Instant::now(),
        }
    }
}

impl ApplyWait {
    /// Returns why this node has paused applying entries, or `None` if it has not.
    pub(crate) fn reason(&self) -> Option<String> {
        self.paused.lock().as_ref().map(|paused| paused.reason.clone())
    }

    /// Returns whether this node has paused applying entries because its disk is full.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.paused.lock().as_ref().is_some_and(|paused| paused.is_disk_full)
    }

    /// Returns the index of the blocked entry, if an entry has crashed the process or needs more memory than this node
    /// has.
    pub(crate) fn blocked_index(&self) -> Option<u64> {
        self.paused.lock().as_ref()?.blocked_index
    }

    /// Ends the current backoff, so that the batch is retried immediately.
    pub(crate) fn retry(&self) {
        self.retry.notify_one();
    }

    pub(crate) fn set_retry_mode(&self, retry_mode: ApplyRetryMode) {
        self.retry_mode.send_replace(retry_mode);
    }

    pub(crate) fn retry_mode(&self) -> ApplyRetryMode {
        *self.retry_mode.borrow()
    }

    /// Returns whether the node is shutting down and has paused applying entries. The remaining entries are then
    /// applied after the next startup.
    pub(crate) fn is_paused_during_shutdown(&self) -> bool {
        self.retry_mode() == ApplyRetryMode::Closing && self.paused.lock().is_some()
    }

    /// Records that apply is paused at `index` because of `error`.
    pub(crate) fn record_pause(&self, error: &sqlite::Error, index: u64) {
        let paused = PausedEntry {
            reason: describe_pause(error, index),
            is_disk_full: error.is_disk_full(),
            blocked_index: matches!(
                error,
                sqlite::Error::EntryBlocked { .. } | sqlite::Error::OutOfMemory(_) | sqlite::Error::StackExhausted
            )
            .then_some(index),
        };
        if self.paused.lock().replace(paused).is_none() {
            warn!(index, %error, "could not apply log entry; this node will keep retrying the entry and can still vote");
        }
    }

    /// Waits before retrying the entry at `index`, which failed with `error`. Returns false if the entry must not be
    /// retried because the node is starting or shutting down.
    pub(crate) async fn wait_before_retry(
        &self,
        backoff: &mut RetryBackoff,
        error: &sqlite::Error,
        index: u64,
    ) -> bool {
        self.record_pause(error, index);
        // An attempt that ran for a long time has probably written a lot of data. Wait at least as long as the attempt
        // took, up to `BACKOFF_MAX`, to leave disk bandwidth for other work.
        let delay = backoff
            .delays
            .next_delay()
            .max(backoff.attempt_started.elapsed().min(BACKOFF_MAX));
        let mut retry_mode = self.retry_mode.subscribe();
        let should_retry = tokio::select! {
            biased;
            _ = retry_mode.wait_for(|retry_mode| *retry_mode != ApplyRetryMode::Running) => false,
            () = tokio::time::sleep(delay) => true,
            () = self.retry.notified() => true,
        };
        backoff.attempt_started = Instant::now();
        should_retry
    }

    /// Records that this node is applying entries again.
    pub(crate) fn record_resume(&self) {
        if self.paused.lock().take().is_some() {
            info!("apply resumed");
        }
    }
}

/// Explains to an operator why apply is paused at `index`, and how to resume it.
fn describe_pause(error: &sqlite::Error, index: u64) -> String {
    let cause = std::error::Error::source(error).map_or_else(String::new, |cause| format!(": {cause}"));
    if let sqlite::Error::MissingExtensions { .. } = error {
        return format!(
            "entry {index} and all later writes are waiting: {error}; restart this node with the required extensions"
        );
    }
    if let sqlite::Error::OutOfMemory(_) = error {
        return format!(
            "entry {index} and all later writes are waiting: {error}; this node will resync automatically once \
             another voter has applied the entry; otherwise restart this node with more memory"
        );
    }
    if let sqlite::Error::StackExhausted = error {
        return format!(
            "entry {index} and all later writes are waiting, because the entry exceeds this node's stack depth limit; \
             this node will resync automatically once another voter has applied the entry"
        );
    }
    if let sqlite::Error::EntryBlocked { .. } = error {
        return format!(
            "entry {index} is blocked and all later writes are waiting: {error}; this node will resync \
             automatically once another voter has applied the entry; otherwise restart this node to try again, after \
             upgrading it or giving it more memory; see docs/operations/troubleshooting.md"
        );
    }
    format!(
        "entry {index} and all later writes are waiting: {error}{cause}; free some disk space for the data \
         directory or give this node more memory"
    )
}
