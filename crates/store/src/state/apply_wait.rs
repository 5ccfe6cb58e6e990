//! Pauses the application of log entries while this node cannot apply the next one.
//!
//! | Cause | The entry is | Ends with |
//! | --- | --- | --- |
//! | A full disk, or a missing extension | retried with backoff | a successful retry |
//! | Too little memory or stack | blocked, and retried with backoff | a successful retry, or a resync |
//! | Repeated crashes | blocked | a restart, or a resync |
//! | Another result than the logged one | blocked | a restart, a resync, or an override |

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use common::Backoff;
use parking_lot::Mutex;
use protocol::Position;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tracing::{info, warn};

use crate::error::Error;
use crate::health::blocked::BlockedEntry;

/// Initial backoff before retrying a batch of entries that could not be applied. The backoff doubles with each retry.
const BACKOFF_MIN: Duration = Duration::from_millis(100);

/// Maximum backoff before retrying a batch. This bounds how long an operator waits after freeing disk space.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// Pauses the application of log entries ("apply"), records why, and provides the signals that resume it.
///
/// Apply pauses when the node is out of disk space or memory, or when it must not apply the next entry, e.g. because
/// that entry has crashed the process. Raft keeps running, so the node still votes and appends to its log.
pub(crate) struct ApplyWait {
    paused: watch::Sender<Option<PausedEntry>>,
    /// How many calls of [`Self::abandon`] have not ended yet.
    abandonments: AtomicUsize,
    /// The blocked entry and the last entry of an override that has been allowed, but has not begun.
    allowed_override: Mutex<Option<(u64, Position)>>,
    /// Ends the current backoff early.
    retry: Notify,
    retry_mode: watch::Sender<ApplyRetryMode>,
}

/// The entry that could not be applied and is waiting to be retried.
struct PausedEntry {
    reason: String,
    is_disk_full: bool,
    blocked: Option<BlockedEntry>,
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
            paused: watch::Sender::new(None),
            abandonments: AtomicUsize::new(0),
            allowed_override: Mutex::new(None),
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
        self.paused.borrow().as_ref().map(|paused| paused.reason.clone())
    }

    /// Returns whether this node has paused applying entries because its disk is full.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.paused.borrow().as_ref().is_some_and(|paused| paused.is_disk_full)
    }

    /// Returns the entry that this node cannot apply, if there is one.
    pub(crate) fn blocked_entry(&self) -> Option<BlockedEntry> {
        self.paused.borrow().as_ref()?.blocked
    }

    /// Fails with [`Error::Blocked`] if this node has a blocked entry.
    pub(crate) fn check_not_blocked(&self) -> Result<(), Error> {
        match self.blocked_entry() {
            Some(blocked) => Err(Error::Blocked { index: blocked.index }),
            None => Ok(()),
        }
    }

    /// Waits until this node has a blocked entry, and returns its index.
    pub(crate) async fn wait_until_blocked(&self) -> u64 {
        let mut changes = self.paused.subscribe();
        loop {
            if let Some(blocked) = self.blocked_entry() {
                return blocked.index;
            }
            // The channel cannot close, because `self` has the sender.
            changes.changed().await.ok();
        }
    }

    /// Makes the state machine drop its batch and all later entries, so that its task can handle another request.
    /// The state machine calls [`Self::end_abandonment`] before it applies those entries from the log.
    pub(crate) fn abandon(&self) {
        self.abandonments.fetch_add(1, Ordering::AcqRel);
        self.retry();
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        self.abandonments.load(Ordering::Acquire) > 0
    }

    pub(crate) fn end_abandonment(&self) {
        let count = self.abandonments.fetch_sub(1, Ordering::AcqRel);
        debug_assert!(count > 0, "each abandonment ends once");
    }

    /// Lets the state machine apply the entries from `blocked_index` through `last` with this node's own results.
    pub(crate) fn allow_override(&self, blocked_index: u64, last: Position) {
        *self.allowed_override.lock() = Some((blocked_index, last));
        self.retry();
    }

    /// Returns the last entry of the override that has been allowed for the entry at `blocked_index`, once.
    pub(crate) fn take_override(&self, blocked_index: u64) -> Option<Position> {
        let allowed = self.allowed_override.lock().take();
        allowed
            .filter(|(index, _)| *index == blocked_index)
            .map(|(_, last)| last)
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
        self.retry_mode() == ApplyRetryMode::Closing && self.paused.borrow().is_some()
    }

    /// Records that apply is paused at `index` because of `error`.
    pub(crate) fn record_pause(&self, error: &sqlite::Error, index: u64) {
        let paused = PausedEntry {
            reason: describe_pause(error, index),
            is_disk_full: error.is_disk_full(),
            blocked: BlockedEntry::from_error(error, index),
        };
        if self.paused.send_replace(Some(paused)).is_none() {
            warn!(index, %error, "could not apply log entry; this node has paused applying, but can still vote");
        }
    }

    /// Waits before the paused entry is retried. Returns false if the entry must not be retried because the node is
    /// starting or shutting down.
    pub(crate) async fn wait_before_retry(&self, backoff: &mut RetryBackoff) -> bool {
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
        // Receivers wait only for a blocked entry, and this runs after every batch.
        let mut was_paused = false;
        self.paused.send_if_modified(|paused| {
            was_paused = paused.take().is_some();
            false
        });
        if was_paused {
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
    if let sqlite::Error::DifferentResult { .. } = error {
        return format!("{error}, so this node has stopped before it; run `quorlite doctor` for the next step");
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
