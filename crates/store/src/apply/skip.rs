//! Skips the entries that an operator or the leader wants skipped.
//!
//! ```text
//!  operator ─► hold N (leader) ─► Skip(N) committed at M ─► announce N, on every node
//!                  │                                          │ N runs: it is interrupted and undone
//!                  └ N is undone, and waits for M             │ N is still to come: it is skipped
//!                                                             └ N is sealed: this node has run it, and M stops the node
//! ```
//!
//! Invariants:
//! * A sealed entry is committed to the database, or is being committed. It can no longer be skipped.
//! * A leader that has a skip committed has not run its entry: at least one node is right afterwards.
//! * The database names the entries that it skipped last. An entry that the log wants skipped and that is not among
//!   them has run here: this node differs from the others, and must get the database of another one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use command::entry::Action;
use command::request::WriteReply;
use parking_lot::{Condvar, Mutex};
use sqlite::{Error, Interrupt};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::apply::{Applier, Entry};

#[cfg(test)]
mod tests;

const DIFFERS: &str = "this entry was skipped, but this node has run it before it learned of that: it now \
                       differs from its cluster, and must have the database of another node";

/// Number of entries that the database names as skipped, or to be skipped.
const SKIPS_MAX: usize = 64;

/// Number of announcements that are kept: more than can be under way, since each entry held up all others.
const ANNOUNCED_MAX: usize = 64;

/// The entries to skip, and the one that is being applied; shared by the apply thread, the log and those who ask.
#[derive(Default)]
pub(crate) struct Skips {
    state: Mutex<State>,
    settled: Condvar,
    /// Signals the same as `settled` to the one task that must not block.
    changed: Notify,
}

#[derive(Default)]
struct State {
    /// Entries that a committed entry skips.
    announced: BTreeSet<u64>,
    /// Entries whose skip is requested and not committed yet, and the number of requests.
    held: BTreeMap<u64, usize>,
    running: Option<(u64, Instant)>,
    /// Time for which an entry may wait for memory; `None` while one runs, and while one waits for anything else.
    wait_max: Option<Duration>,
    /// Index through which entries count as applied.
    sealed: u64,
    /// Set while [`Skips::begin`] must not wait.
    is_nonblocking: bool,
    interrupt: Interrupt,
}

/// Keeps an entry from being applied on this node until it is dropped.
pub(crate) struct Hold {
    skips: Arc<Skips>,
    index: u64,
}

impl Skips {
    /// Sets the state of the database that was opened: `applied` is its last entry, and `interrupt` stops its writer.
    pub(crate) fn attach(&self, applied: u64, interrupt: Interrupt) {
        let mut state = self.state.lock();
        state.sealed = applied;
        state.running = None;
        state.interrupt = interrupt;
    }

    /// Sets whether [`Self::begin`] must return at once instead of waiting while an entry is held.
    pub(crate) fn set_nonblocking(&self, is_nonblocking: bool) {
        self.state.lock().is_nonblocking = is_nonblocking;
    }

    /// Begins to apply the entry at `index`, and returns whether it must be skipped instead. Waits while the entry is
    /// held; after [`Self::set_nonblocking`] it counts as interrupted instead.
    pub(crate) fn begin(&self, index: u64) -> bool {
        let mut state = self.state.lock();
        state.wait_max = None;
        while state.held.contains_key(&index) && !state.announced.contains(&index) {
            if state.is_nonblocking {
                state.interrupt.ask();
                return false;
            }
            state.running = Some((index, Instant::now()));
            self.settled.wait(&mut state);
        }
        state.interrupt.withdraw();
        // An entry that is tried again has been running since its first attempt.
        if state.running.is_none_or(|(running, _)| running != index) {
            state.running = Some((index, Instant::now()));
        }
        state.announced.contains(&index)
    }

    /// Returns whether the work since [`Self::begin`] may have been interrupted. Its result must not be used then.
    pub(crate) fn has_stopped(&self) -> bool {
        self.state.lock().interrupt.is_asked()
    }

    /// Seals the entries after the last seal and through `through`, which are about to be committed. Returns false if
    /// one of them must be undone instead: one whose skip is announced or requested, unless `is_skipped` says that it
    /// was skipped.
    pub(crate) fn seal(&self, through: u64, is_skipped: impl Fn(u64) -> bool) -> bool {
        let mut state = self.state.lock();
        let range = state.sealed + 1..=through;
        let refused = |index: &u64| range.contains(index) && !is_skipped(*index);
        if state.announced.iter().any(refused) || state.held.keys().any(refused) {
            return false;
        }
        state.sealed = state.sealed.max(through);
        state.running = None;
        true
    }

    /// Unseals the entries after `applied`, which were not committed in the end and have been undone.
    pub(crate) fn unseal(&self, applied: u64) {
        let mut state = self.state.lock();
        state.sealed = state.sealed.min(applied);
    }

    /// Counts the entry at `index` as running: it was undone, and will be tried again. If it takes longer than `wait_max` since its
    /// first attempt, it is overdue.
    pub(crate) fn wait_for(&self, index: u64, wait_max: Option<Duration>) {
        let mut state = self.state.lock();
        state.running.get_or_insert((index, Instant::now()));
        state.wait_max = wait_max;
    }

    /// Waits until another entry is to be skipped, or an entry is no longer held.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Waits until it is decided whether the entry at `index` is skipped, if it is held.
    pub(crate) async fn decided(&self, index: u64) {
        let is_open = |state: &State| state.held.contains_key(&index) && !state.announced.contains(&index);
        while is_open(&self.state.lock()) {
            self.changed().await;
        }
    }

    /// Announces that a committed entry skips the one at `index`.
    pub(crate) fn announce(&self, index: u64) {
        let mut state = self.state.lock();
        state.announced.insert(index);
        if state.announced.len() > ANNOUNCED_MAX {
            state.announced.pop_first();
        }
        state.stop(index);
        self.settled.notify_all();
        self.changed.notify_one();
    }

    /// Keeps the entry at `index` from being applied here, and interrupts it if it runs. Returns `None` if it is
    /// sealed.
    pub(crate) fn hold(self: &Arc<Self>, index: u64) -> Option<Hold> {
        let mut state = self.state.lock();
        if index <= state.sealed {
            return None;
        }
        *state.held.entry(index).or_default() += 1;
        state.stop(index);
        Some(Hold {
            skips: self.clone(),
            index,
        })
    }

    /// Returns the entry that is being applied, if it has run for longer than it may.
    pub(crate) fn overdue(&self) -> Option<u64> {
        let state = self.state.lock();
        let (index, since) = state.running?;
        let time_max = state.wait_max.or_else(|| state.interrupt.entry_time_max())?;
        (since.elapsed() > time_max).then_some(index)
    }

    /// Returns the entry that is being applied, and for how long.
    pub(crate) fn running(&self) -> Option<(u64, Duration)> {
        let running = self.state.lock().running;
        running.map(|(index, since)| (index, since.elapsed()))
    }
}

impl State {
    fn stop(&self, index: u64) {
        if self.running.is_some_and(|(running, _)| running == index) {
            self.interrupt.ask();
        }
    }
}

impl Hold {
    /// Runs `skipping` to its end while the entry is held, even if the caller gives up. Otherwise the entry could be
    /// released while its skip may still be committed: this node would run it as well, and no node would be right.
    /// Returns `None` if the runtime ends first.
    pub(crate) async fn until<T: Send + 'static>(
        self,
        skipping: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let skipped = tokio::spawn(async move {
            let skipped = skipping.await;
            drop(self);
            skipped
        });
        skipped.await.ok()
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let mut state = self.skips.state.lock();
        if let Some(holders) = state.held.get_mut(&self.index) {
            *holders -= 1;
            if *holders == 0 {
                state.held.remove(&self.index);
            }
        }
        self.skips.settled.notify_all();
        self.skips.changed.notify_one();
    }
}

impl Applier {
    /// Returns the latest entries that the database names as skipped, or to be skipped.
    pub(crate) fn passed_over(&self) -> Vec<u64> {
        self.as_open().writer.committed().skips.clone()
    }

    /// Applies an entry that skips the one at `index`. That one is still to come, or was skipped already, because the
    /// commit of this entry was seen before it ran.
    pub(super) fn apply_skip(&mut self, entry: &Entry, index: u64) -> Result<WriteReply, Error> {
        let known = self.as_open().writer.state().skips.contains(&index);
        if !known && index < entry.position.index {
            return Err(Error::Unsound {
                what: format!("skip entry {index}"),
                message: DIFFERS.to_owned(),
            });
        }
        self.mark_skipped(index);
        Ok(WriteReply::default())
    }

    pub(super) fn mark_skipped(&mut self, index: u64) {
        let skips = &mut self.as_open_mut().writer.state_mut().skips;
        if !skips.contains(&index) {
            skips.push(index);
            skips.sort_unstable();
        }
        if skips.len() > SKIPS_MAX {
            skips.remove(0);
        }
    }

    /// Returns whether `entry`, which is about to be applied, must be skipped instead. Waits while that is being
    /// decided.
    pub(super) fn is_skipped(&self, entry: &Entry) -> bool {
        let index = entry.position.index;
        self.skips.begin(index) || self.as_open().writer.state().skips.contains(&index)
    }
}

/// Returns whether `entry` works on the user's data. Only such an entry may be skipped: skipping any other would make
/// this node differ from its log.
pub(super) fn is_skippable(entry: &Entry) -> bool {
    matches!(
        entry.action(),
        Some(Action::Write(_) | Action::Load(_) | Action::Transaction(_))
    )
}
