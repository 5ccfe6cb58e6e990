//! Skips log entries that block apply, at the request of an operator or the leader.
//!
//! To skip entry N, the leader first *blocks* N locally and then commits a `Skip` entry at a later index M. Apply is
//! stuck at N and would never reach M, so every node *announces* the skip to its applier as soon as M is committed:
//!
//! ```text
//!  operator ─► block N (leader) ─► Skip(N) committed at M ─► announce N on every node
//!                  │                                          │ N is running: interrupt it and roll back
//!                  └ N is rolled back and waits for M         │ N has not started: skip it
//!                                                             └ N is sealed: it has run here, so M stops this node
//! ```
//!
//! Invariants:
//! * An entry is *sealed* once its SQLite commit has begun. A sealed entry can no longer be skipped.
//! * A leader that commits a skip has not applied the skipped entry, so at least one node has the correct state.
//! * The database lists the most recently skipped entries. If a `Skip` entry targets an earlier entry that is not in
//!   that list, this node has executed the target. The node has diverged and must resync.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use command::entry::CommandAction;
use command::request::WriteReply;
use parking_lot::{Condvar, Mutex};
use sqlite::{Error, Interrupt};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::apply::{Applier, Entry};

#[cfg(test)]
mod tests;

const DIVERGED_MESSAGE: &str = "the cluster skipped this entry after this node had already executed it; this node has diverged and must resync \
     from another node";

/// Maximum number of entry indexes in the database's skip list, which contains entries that were skipped or will be
/// skipped.
const SKIPS_MAX: usize = 64;

/// Maximum number of announced skips to keep. In practice far fewer are pending at a time, because an entry is skipped
/// only while it blocks all later entries.
const ANNOUNCED_MAX: usize = 64;

/// Tracks the entries to skip and the entry being applied. Shared by the apply thread, the log and the tasks that
/// request skips.
#[derive(Default)]
pub(crate) struct Skips {
    state: Mutex<State>,
    /// Notified when a skip is announced or an entry is unblocked.
    skips_changed: Condvar,
    /// Async counterpart of `skips_changed`, for the Raft state machine task, which must not block.
    changed: Notify,
}

#[derive(Default)]
struct State {
    /// Entries whose `Skip` entry has been committed.
    announced: BTreeSet<u64>,
    /// Entries whose skip is requested but not yet committed, each with its number of requests.
    blocked: BTreeMap<u64, usize>,
    /// The index of the entry that is being applied, and when its first attempt started.
    running: Option<(u64, Instant)>,
    /// How long the running entry may wait for memory before it counts as overdue. `None` while the entry is executing
    /// or is waiting for another resource, such as disk space.
    memory_wait_max: Option<Duration>,
    /// Entries up to this index are committed or being committed in SQLite, and can no longer be skipped.
    sealed_index: u64,
    /// Set while a batch is applied inline on an async worker thread, where [`Skips::begin_entry`] must not block.
    is_nonblocking: bool,
    interrupt: Interrupt,
}

/// Blocks an entry from being applied on this node until the guard is dropped.
pub(crate) struct EntryBlock {
    skips: Arc<Skips>,
    index: u64,
}

impl Skips {
    /// Resets the state for a newly opened database. `applied` is the database's applied index, and `interrupt`
    /// interrupts its write connection.
    pub(crate) fn attach_database(&self, applied: u64, interrupt: Interrupt) {
        let mut state = self.state.lock();
        state.sealed_index = applied;
        state.running = None;
        state.interrupt = interrupt;
    }

    /// Sets whether [`Self::begin_entry`] returns immediately instead of waiting for a blocked entry.
    pub(crate) fn set_nonblocking(&self, is_nonblocking: bool) {
        self.state.lock().is_nonblocking = is_nonblocking;
    }

    /// Marks entry `index` as running, and returns whether it must be skipped. Waits while the entry is blocked by a
    /// pending skip request. In nonblocking mode, requests an interrupt and returns false instead of waiting.
    pub(crate) fn begin_entry(&self, index: u64) -> bool {
        let mut state = self.state.lock();
        state.memory_wait_max = None;
        while state.blocked.contains_key(&index) && !state.announced.contains(&index) {
            if state.is_nonblocking {
                state.interrupt.request();
                return false;
            }
            state.running = Some((index, Instant::now()));
            self.skips_changed.wait(&mut state);
        }
        state.interrupt.clear();
        // A retry keeps the start time of the first attempt.
        if state.running.is_none_or(|(running, _)| running != index) {
            state.running = Some((index, Instant::now()));
        }
        state.announced.contains(&index)
    }

    /// Returns whether the entry that was started by [`Self::begin_entry`] may have been interrupted. If so, the
    /// entry's result must be discarded.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.state.lock().interrupt.is_requested()
    }

    /// Seals the entries up to `through`, so that they can no longer be skipped. Must be called just before the SQLite
    /// transaction that applies these entries commits.
    ///
    /// `is_skipped` reports whether that transaction skipped a given entry. Returns false if the
    /// transaction executed an entry that is blocked or has an announced skip. The transaction must then be rolled
    /// back.
    pub(crate) fn seal(&self, through: u64, is_skipped: impl Fn(u64) -> bool) -> bool {
        let mut state = self.state.lock();
        let range = state.sealed_index + 1..=through;
        let must_skip = |index: &u64| range.contains(index) && !is_skipped(*index);
        if state.announced.iter().any(must_skip) || state.blocked.keys().any(must_skip) {
            return false;
        }
        state.sealed_index = state.sealed_index.max(through);
        state.running = None;
        true
    }

    /// Unseals the entries after `applied`, because their SQLite transaction was rolled back.
    pub(crate) fn unseal(&self, applied: u64) {
        let mut state = self.state.lock();
        state.sealed_index = state.sealed_index.min(applied);
    }

    /// Marks entry `index` as still running while it waits for a retry. If `memory_wait_max` is set,
    /// [`Self::overdue_entry`] reports the entry once that much time has passed since its first attempt started.
    pub(crate) fn mark_waiting(&self, index: u64, memory_wait_max: Option<Duration>) {
        let mut state = self.state.lock();
        state.running.get_or_insert((index, Instant::now()));
        state.memory_wait_max = memory_wait_max;
    }

    /// Waits until a skip is announced or an entry is unblocked.
    pub(crate) async fn wait_for_change(&self) {
        self.changed.notified().await;
    }

    /// If entry `index` is blocked, waits until it is either skipped or unblocked.
    pub(crate) async fn wait_for_decision(&self, index: u64) {
        let is_pending = |state: &State| state.blocked.contains_key(&index) && !state.announced.contains(&index);
        while is_pending(&self.state.lock()) {
            self.wait_for_change().await;
        }
    }

    /// Notifies the applier that Raft has committed a `Skip` entry whose target is entry `index`.
    pub(crate) fn announce(&self, index: u64) {
        let mut state = self.state.lock();
        state.announced.insert(index);
        if state.announced.len() > ANNOUNCED_MAX {
            state.announced.pop_first();
        }
        state.interrupt_if_running(index);
        self.skips_changed.notify_all();
        self.changed.notify_one();
    }

    /// Blocks entry `index` from being applied on this node, and interrupts it if it is running. Returns `None` if the
    /// entry is already sealed.
    pub(crate) fn block(self: &Arc<Self>, index: u64) -> Option<EntryBlock> {
        let mut state = self.state.lock();
        if index <= state.sealed_index {
            return None;
        }
        *state.blocked.entry(index).or_default() += 1;
        state.interrupt_if_running(index);
        Some(EntryBlock {
            skips: self.clone(),
            index,
        })
    }

    /// Returns the index of the running entry if it has exceeded its time limit.
    pub(crate) fn overdue_entry(&self) -> Option<u64> {
        let state = self.state.lock();
        let (index, since) = state.running?;
        let time_max = state.memory_wait_max.or_else(|| state.interrupt.entry_time_max())?;
        (since.elapsed() > time_max).then_some(index)
    }

    /// Returns the index of the running entry and its elapsed time.
    pub(crate) fn running_entry(&self) -> Option<(u64, Duration)> {
        let running = self.state.lock().running;
        running.map(|(index, since)| (index, since.elapsed()))
    }
}

impl State {
    fn interrupt_if_running(&self, index: u64) {
        if self.running.is_some_and(|(running, _)| running == index) {
            self.interrupt.request();
        }
    }
}

impl EntryBlock {
    /// Keeps the entry blocked until `skip_request` completes, even if the caller is canceled. Otherwise this node
    /// could execute the entry while Raft may still commit the `Skip` entry, and no node would have the correct state.
    ///
    /// Returns the result of `skip_request`, or `None` if the Tokio runtime shuts down first.
    pub(crate) async fn release_after<T: Send + 'static>(
        self,
        skip_request: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let skipped = tokio::spawn(async move {
            let skipped = skip_request.await;
            drop(self);
            skipped
        });
        skipped.await.ok()
    }
}

impl Drop for EntryBlock {
    fn drop(&mut self) {
        let mut state = self.skips.state.lock();
        if let Some(count) = state.blocked.get_mut(&self.index) {
            *count -= 1;
            if *count == 0 {
                state.blocked.remove(&self.index);
            }
        }
        self.skips.skips_changed.notify_all();
        self.skips.changed.notify_one();
    }
}

impl Applier {
    /// Returns the skip list stored in the database: the indexes of entries that were recently skipped or will be
    /// skipped.
    pub(crate) fn skipped_indexes(&self) -> Vec<u64> {
        self.database().writer.committed().skips.clone()
    }

    /// Applies a `Skip` entry whose target is entry `index`.
    ///
    /// If the target comes later in the log, it is recorded so that it will be skipped. If the target comes earlier,
    /// this node must already have skipped it in response to [`Skips::announce`]. Otherwise this node has executed the
    /// target and diverged, and an error is returned.
    pub(super) fn apply_skip(&mut self, entry: &Entry, index: u64) -> Result<WriteReply, Error> {
        let is_listed = self.database().writer.state().skips.contains(&index);
        if !is_listed && index < entry.position.index {
            return Err(Error::CorruptDatabase {
                what: format!("skip entry {index}"),
                message: DIVERGED_MESSAGE.to_owned(),
            });
        }
        self.mark_skipped(index);
        Ok(WriteReply::default())
    }

    pub(super) fn mark_skipped(&mut self, index: u64) {
        let skips = &mut self.database_mut().writer.state_mut().skips;
        if !skips.contains(&index) {
            skips.push(index);
            skips.sort_unstable();
        }
        if skips.len() > SKIPS_MAX {
            skips.remove(0);
        }
    }

    /// Marks `entry` as running, and returns whether it must be skipped. If a request to skip the entry is pending,
    /// waits for the outcome of that request.
    pub(super) fn begin_entry_and_check_skip(&self, entry: &Entry) -> bool {
        let index = entry.position.index;
        self.skips.begin_entry(index) || self.database().writer.state().skips.contains(&index)
    }
}

/// Returns whether `entry` operates on user data. Only such entries may be skipped, because skipping any other entry
/// would make this node inconsistent with its log.
pub(super) fn is_skippable(entry: &Entry) -> bool {
    matches!(
        entry.action(),
        Some(CommandAction::Write(_) | CommandAction::Load(_) | CommandAction::Transaction(_))
    )
}
