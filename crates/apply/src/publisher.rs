//! Publishes SQLite commits, which makes them visible to readers, to the change feed and to crash recovery.
//!
//! A follower publishes each commit at once. The leader commits entries before it proposes them (see
//! `applier::pipeline`), so its commits wait here until Raft has committed the same entries:
//!
//! ```text
//!  apply thread ──► push ──► │ 5 6 │ 7 │ 8 9 │ ──► publish_committed ◄── state machine
//!                             pending commits
//! ```
//!
//! The state machine publishes without using the apply thread. Otherwise a slow write would delay the acknowledgment of
//! the writes before it.
//!
//! Invariant: a commit is published only after Raft has committed every entry in it (invariant D1).

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use protocol::fault;
use protocol::request::WriteReply;
use sqlite::{Error, PendingCommit};

use crate::changes::PendingChanges;
use crate::entry::{Entry, EntryBody, EntryResult};
use crate::hooks::ClockObserver;
use crate::idempotency::KnownKeys;
use crate::status::ApplyStatus;

/// The pending commits of a node, shared by the apply thread and the state machine.
pub struct Publisher {
    status: Arc<ApplyStatus>,
    observer: Option<Arc<dyn ClockObserver>>,
    /// Locked while a commit is being published, which writes to the disk.
    state: Mutex<State>,
    /// See [`Self::last_pending_index`]. 0 means `None`.
    last_pending_index: AtomicU64,
}

#[derive(Default)]
struct State {
    /// Oldest first.
    pending: VecDeque<(Publication, ExecutedEntries)>,
    /// The error that prevented a commit from being published. The apply thread reports it.
    failure: Option<Error>,
}

/// A SQLite commit, and everything that becomes visible together with it.
pub(crate) struct Publication {
    pub commit: PendingCommit,
    pub known_keys: KnownKeys,
    /// The timestamp of the previous commit, in microseconds since the Unix epoch.
    pub previous_clock_us: i64,
    pub changes: Option<PendingChanges>,
}

/// The entries that the leader has executed in one transaction, and their replies.
#[derive(Default)]
pub(crate) struct ExecutedEntries {
    pub entries: Vec<Entry>,
    pub replies: Vec<WriteReply>,
    pub reply_bytes: usize,
    pub command_bytes: usize,
    /// The result of the last entry, if it runs client SQL.
    pub last_result: Option<EntryResult>,
}

/// How the committed entries that follow the published ones must be handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remainder {
    /// They are the first entries of a pending commit, or there are none. Raft can commit part of a batch, but SQLite
    /// cannot publish part of a commit. The caller must pass them again, together with the next committed entries.
    Incomplete,
    /// They must be applied with [`crate::Applier::apply`], which discards any pending commits.
    Unexecuted,
}

impl Publisher {
    pub(crate) fn new(status: Arc<ApplyStatus>, observer: Option<Arc<dyn ClockObserver>>) -> Self {
        Self {
            status,
            observer,
            state: Mutex::default(),
            last_pending_index: AtomicU64::new(0),
        }
    }

    /// Publishes a commit of entries that Raft has already committed. No commit may be pending.
    pub(crate) fn publish(&self, publication: &Publication) -> Result<(), Error> {
        debug_assert!(self.last_pending_index().is_none(), "a commit is still pending (D1)");
        publication.commit.publish()?;
        self.announce(publication);
        Ok(())
    }

    /// Adds a commit of entries that have not been proposed yet.
    pub(crate) fn push(&self, publication: Publication, executed: ExecutedEntries) {
        fault!(PublishBeforeQuorum, drop(publication.commit.publish()));
        let mut state = self.state.lock();
        let last = executed.entries.last().map_or(0, |entry| entry.position.index);
        debug_assert_eq!(
            executed.entries.len(),
            executed.replies.len(),
            "every entry needs one reply"
        );
        debug_assert_eq!(
            publication.commit.state().applied.map(|at| at.index),
            Some(last),
            "a commit must store the index of its last entry (D2)"
        );
        debug_assert!(
            self.last_pending_index()
                .is_none_or(|previous| previous + executed.entries.len() as u64 == last),
            "pending commits must be consecutive"
        );
        self.last_pending_index.store(last, Ordering::Release);
        state.pending.push_back((publication, executed));
    }

    /// Publishes the pending commits whose entries are a prefix of `committed`, which must directly follow the last
    /// published entry. Returns the replies to those entries. Can block on the disk.
    pub fn publish_committed(&self, committed: &[Entry]) -> (Vec<WriteReply>, Remainder) {
        debug_assert!(
            committed.is_sorted_by(|one, next| one.position.index + 1 == next.position.index),
            "committed entries must be consecutive (D2)"
        );
        let mut state = self.state.lock();
        let mut replies = Vec::new();
        while replies.len() < committed.len() {
            let rest = &committed[replies.len()..];
            if state.failure.is_some() {
                return (replies, Remainder::Unexecuted);
            }
            let Some((publication, executed)) = state.pending.front() else {
                return (replies, Remainder::Unexecuted);
            };
            let mut pairs = executed.entries.iter().zip(rest);
            if !pairs.all(|(executed, committed)| is_same_entry(executed, committed)) {
                return (replies, Remainder::Unexecuted);
            }
            if executed.entries.len() > rest.len() {
                break;
            }
            let published = publication.commit.publish();
            fault!(PublishBeforeQuorum, let published = Ok(()));
            if let Err(error) = published {
                state.failure = Some(error);
                return (replies, Remainder::Unexecuted);
            }
            self.announce(publication);
            #[cfg(all(debug_assertions, feature = "mutations"))]
            crate::batch_listener::notify_batch_listener(&executed.entries);
            replies.extend(state.pending.pop_front().into_iter().flat_map(|(_, it)| it.replies));
            if state.pending.is_empty() {
                self.last_pending_index.store(0, Ordering::Release);
            }
        }
        (replies, Remainder::Incomplete)
    }

    /// Updates the rest of the node after a commit has been published.
    fn announce(&self, publication: &Publication) {
        let state = publication.commit.state();
        let index = state.applied.map_or(0, |at| at.index);
        if state.clock_us < publication.previous_clock_us
            && let Some(observer) = &self.observer
        {
            observer.on_time_went_backward(index, publication.previous_clock_us, state.clock_us);
        }
        self.status
            .report_published(&publication.commit, publication.known_keys);
        if publication.commit.has_changed_schema() {
            self.status.report_schema_change(index);
        }
        if let Some(changes) = &publication.changes {
            changes.publish();
        }
    }

    /// Removes the pending commits, so that they can no longer be published.
    pub(crate) fn take_pending(&self) -> Vec<Publication> {
        let mut state = self.state.lock();
        debug_assert_eq!(
            self.last_pending_index(),
            state
                .pending
                .back()
                .and_then(|(_, executed)| Some(executed.entries.last()?.position.index)),
            "the lock-free index must match the pending commits"
        );
        self.last_pending_index.store(0, Ordering::Release);
        state.pending.drain(..).map(|(publication, _)| publication).collect()
    }

    pub(crate) fn take_failure(&self) -> Option<Error> {
        self.state.lock().failure.take()
    }

    /// Returns the index of the last pending entry, or `None` if no commit is pending. Never blocks.
    pub fn last_pending_index(&self) -> Option<u64> {
        Some(self.last_pending_index.load(Ordering::Acquire)).filter(|index| *index > 0)
    }

    /// Returns the total size of the pending entries and their replies, in bytes.
    pub(crate) fn pending_bytes(&self) -> usize {
        let state = self.state.lock();
        state
            .pending
            .iter()
            .map(|(_, it)| it.command_bytes + it.reply_bytes)
            .sum()
    }

    /// Returns whether a pending commit contains an entry that satisfies `predicate`.
    pub(crate) fn has_pending_entry(&self, predicate: impl Fn(&Entry) -> bool) -> bool {
        let state = self.state.lock();
        state.pending.iter().any(|(_, it)| it.entries.iter().any(&predicate))
    }
}

fn is_same_entry(executed: &Entry, committed: &Entry) -> bool {
    let has_same_body = match (&executed.body, &committed.body) {
        (EntryBody::Command(one), EntryBody::Command(other)) => Arc::ptr_eq(one, other) || one == other,
        (EntryBody::Blank, EntryBody::Blank) => true,
        _ => false,
    };
    executed.position == committed.position && has_same_body
}
