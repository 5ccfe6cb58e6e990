//! Keeps the copies of the database that the leader is sending, and the log entries that their receivers need.
//!
//! A receiver needs its copy until it has installed it, and then the entries that were written in the meantime:
//!
//! ```text
//!  lease ──► receiving ──► installed ──► catching up from the log ──► an ordinary follower
//!               │  ▲
//!               ▼  │ the next attempt resumes
//!           interrupted
//!
//!  retained:  the copy, and the log after it │ the log after the follower's last entry
//! ```
//!
//! Followers that need the database at the same time share one copy. A second copy is pinned only for a node that
//! cannot use the first, e.g. a node that resyncs and has already applied later entries. Once a copy has used so much
//! of the [disk budget](crate::database::budget) that another transfer might not finish, new receivers wait for their
//! turn.
//!
//! Everything is released when the term or the database changes, when the disk budget is exceeded, and when the
//! receivers have been absent for [`ABSENCE_TIMEOUT`].
//!
//! Invariant: the log is never purged beyond the index at which openraft will continue after a transfer.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, Registry};
use parking_lot::Mutex;
use protocol::Position;
use sqlite::QueryCancelToken;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::database::Databases;
use crate::database::budget::DiskClaim;
use crate::environment::Runner;
use crate::member::NodeId;
use crate::raft::dialer::AbortOnDrop;
use crate::raft::snapshot::copy;
use crate::raft::snapshot::copy::SharedCopy;
use crate::raft::status::RaftStatus;

/// How long the copy and the log are kept for a receiver that is disconnected or makes no progress in the log. This is
/// enough for its machine to reboot.
pub(super) const ABSENCE_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// How long the absent receivers of a copy can make other nodes wait for their turn.
const TURN_TIMEOUT: Duration = Duration::from_secs(10);

/// Determines which copies a receiver can use.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CopyRequirement {
    /// The copy must include this entry, and openraft will continue with the next entry after the transfer.
    LogContinuesAfter(u64),
    /// The copy must include this entry. The receiver obtains the later entries without depending on the copy.
    Includes(u64),
}

/// The receiver for which a copy is needed.
#[derive(Clone, Copy)]
pub(super) struct CopyRequest {
    pub peer: NodeId,
    /// The term in which this node is the leader.
    pub term: u64,
    pub requirement: CopyRequirement,
}

/// The transfers of one node to other nodes.
pub(crate) struct OutgoingTransfers {
    /// Locked while a copy is chosen or pinned, so that concurrent transfers do not pin one copy each.
    choosing: tokio::sync::Mutex<()>,
    state: Mutex<TransferState>,
    /// See [`Self::retain_from`]. Not part of `state`, because every acknowledgment of a follower reads it.
    retain_from: watch::Sender<u64>,
    pub(super) sent_bytes: Counter,
    /// Counts the transfers that replace a log entry; see [`crate::raft::replication::large_entries`].
    pub(crate) withheld_entries: Counter,
}

#[derive(Default)]
struct TransferState {
    /// The copies, oldest first.
    copies: Vec<CopyEntry>,
    catching_up: BTreeMap<NodeId, CatchUp>,
    /// The index through which the log would be purged if there were no transfers.
    purge_requested: u64,
    /// The index through which openraft has been told to purge the log.
    purged_through: u64,
}

struct CopyEntry {
    copy: Arc<SharedCopy>,
    term: u64,
    /// The log is retained after this index.
    retained_after: u64,
    receivers: BTreeMap<NodeId, Receiver>,
    /// False once the copy's pages have been released, or have turned out to be unreadable or invalid.
    accepts_receivers: bool,
    spill_task: Option<AbortOnDrop<()>>,
    /// Dropping this sender aborts the running transfers.
    alive: watch::Sender<()>,
}

struct Receiver {
    /// Number of [`CopyLease`]s.
    leases: usize,
    /// When the last lease ended.
    absent_since: Instant,
    has_all_pages: bool,
}

/// A follower that has installed a copy, and is receiving the entries that were written during the transfer.
struct CatchUp {
    term: u64,
    retained_after: u64,
    advanced_at: Instant,
    claim: DiskClaim,
}

impl OutgoingTransfers {
    pub(crate) fn new(registry: &Registry) -> Self {
        Self {
            choosing: tokio::sync::Mutex::default(),
            state: Mutex::default(),
            retain_from: watch::Sender::new(0),
            sent_bytes: registry.counter(
                "quorlite_transfer_sent_bytes_total",
                "Total number of database bytes sent to other nodes, before compression.",
            ),
            withheld_entries: registry.counter(
                "quorlite_raft_entries_withheld_total",
                "Total number of times that a log entry was too large for a follower's memory and was not sent to it.",
            ),
        }
    }

    /// Returns the lowest index from which a follower may still catch up from the log. A follower that is further
    /// behind receives a snapshot. Zero means that the log is retained for all followers.
    pub(crate) fn retain_from(&self) -> u64 {
        *self.retain_from.borrow()
    }

    /// Stops retaining the log for followers that have not reached `index`.
    pub(crate) fn set_retain_from(&self, index: u64) {
        self.retain_from
            .send_if_modified(|old| std::mem::replace(old, index) != index);
    }

    /// Waits until the log is no longer retained for a follower whose last entry is `index`, and returns the error that
    /// ends its stream. A follower that does not respond would otherwise postpone the purge until the stream times out.
    pub(crate) async fn wait_until_not_retained(&self, index: u64) -> io::Error {
        // The channel cannot close, because `self` has the sender.
        self.retain_from.subscribe().wait_for(|from| index < *from).await.ok();
        io::Error::other(format!(
            "follower is at entry {index}, too far behind to catch up from the log"
        ))
    }

    /// Returns the position of the oldest copy from which a follower can continue with the log.
    pub(crate) fn oldest_position(&self) -> Option<Position> {
        let state = self.state.lock();
        let mut positions = state.copies.iter().map(|entry| entry.copy.header.position);
        positions.find(|at| at.index >= state.purged_through)
    }

    /// Returns the copy to send for `request`. If no existing copy is suitable, pins a new one with the ID `new_id`.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::WouldBlock`] if openraft should request the transfer again later.
    pub(super) async fn lease(
        self: &Arc<Self>,
        request: CopyRequest,
        databases: &Arc<Databases>,
        new_id: u64,
        runner: Runner,
    ) -> io::Result<CopyLease> {
        let _choosing = self.choosing.lock().await;
        let generation = databases.current().number();
        {
            let mut state = self.state.lock();
            state
                .copies
                .retain(|entry| entry.term >= request.term && entry.is_valid(generation));
            if let Some(chosen) = state.choose_copy(request)? {
                return Ok(state.copies[chosen].add_receiver(self, request));
            }
        }
        let databases = databases.clone();
        let pinned = runner.run_blocking(move || copy::pin(&databases, new_id)).await;
        let (header, pages) = pinned.map_err(io::Error::other)?.map_err(io::Error::other)?;
        let copy = SharedCopy::new(header, pages, runner);
        if copy.header.position.index < request.requirement.index_min() {
            return Err(io::Error::other(
                "could not send database: its applied index is behind the snapshot that was requested",
            ));
        }
        let mut entry = CopyEntry {
            term: request.term,
            retained_after: copy.header.position.index,
            copy: Arc::new(copy),
            receivers: BTreeMap::new(),
            accepts_receivers: true,
            spill_task: None,
            alive: watch::Sender::new(()),
        };
        let mut state = self.state.lock();
        state.check_log_is_retained(request.requirement)?;
        let lease = entry.add_receiver(self, request);
        state.copies.push(entry);
        Ok(lease)
    }

    /// Records that the log should be purged through `index`, as soon as no transfer needs those entries.
    pub(crate) fn request_purge(&self, index: u64) {
        let mut state = self.state.lock();
        state.purge_requested = state.purge_requested.max(index);
    }

    /// Returns the index through which the caller must now purge the log, which is at most `limit`, or `None` if that
    /// index has not advanced.
    pub(crate) fn advance_purge(&self, limit: u64) -> Option<u64> {
        let mut state = self.state.lock();
        debug_assert!(
            state.purged_through <= state.purge_requested,
            "the log was purged further than requested (D6)"
        );
        let through = state.purgeable_through().min(limit);
        (through > state.purged_through).then(|| {
            state.purged_through = through;
            through
        })
    }

    /// Returns the index through which a purge has been requested and no transfer needs the log.
    pub(crate) fn purgeable_through(&self) -> u64 {
        self.state.lock().purgeable_through()
    }

    /// Returns the last result of [`Self::advance_purge`], or 0.
    pub(crate) fn purged_through(&self) -> u64 {
        self.state.lock().purged_through
    }

    /// Charges the entries that are retained only for transfers to the disk budget. `estimate_bytes` converts a number
    /// of entries to their size.
    pub(crate) fn record_log_usage(&self, estimate_bytes: impl Fn(u64) -> u64) {
        let state = self.state.lock();
        for (retained_after, claim) in state.retentions() {
            claim.set_log_bytes(estimate_bytes(state.purge_requested.saturating_sub(retained_after)));
        }
    }

    /// Releases what is no longer needed or has exceeded the disk budget, and spills copies whose snapshots have become
    /// expensive.
    pub(crate) fn review(&self, status: &RaftStatus, databases: &Databases) {
        let generation = databases.current().number();
        let is_member = |id: &NodeId| status.membership.contains(id.0);
        let mut state = self.state.lock();
        state.copies.retain_mut(|entry| {
            entry.receivers.retain(|id, receiver| {
                receiver.leases > 0 || is_member(id) && receiver.absent_since.elapsed() < ABSENCE_TIMEOUT
            });
            entry.term >= status.term && entry.is_valid(generation) && !entry.receivers.is_empty()
        });
        state.copies.iter_mut().for_each(CopyEntry::release_or_spill);
        let purge_requested = state.purge_requested;
        state.catching_up.retain(|id, follower| {
            let matched = status.match_index(id.0).unwrap_or(0);
            if matched > follower.retained_after {
                follower.retained_after = matched;
                follower.advanced_at = Instant::now();
            }
            let has_caught_up = matched >= follower.retained_after.max(purge_requested);
            let is_absent = !is_member(id) || follower.advanced_at.elapsed() >= ABSENCE_TIMEOUT;
            follower.term >= status.term && !has_caught_up && !is_absent && !follower.claim.is_revoked()
        });
    }

    /// Treats the followers that have installed a copy like any other follower, because an operator requested a purge.
    pub(crate) fn stop_retaining_for_catch_up(&self) {
        self.state.lock().catching_up.clear();
    }

    /// Aborts all transfers and releases their copies.
    pub(crate) fn discard_all(&self) {
        self.state.lock().copies.clear();
    }
}

impl CopyRequirement {
    fn index_min(self) -> u64 {
        let (Self::LogContinuesAfter(index) | Self::Includes(index)) = self;
        index
    }
}

impl TransferState {
    /// Returns each index after which the log is retained, with the claim that pays for it.
    fn retentions(&self) -> impl Iterator<Item = (u64, &DiskClaim)> {
        let copies = self
            .copies
            .iter()
            .map(|entry| (entry.retained_after, &entry.copy.header.claim));
        let followers = self
            .catching_up
            .values()
            .map(|follower| (follower.retained_after, &follower.claim));
        copies.chain(followers)
    }

    fn purgeable_through(&self) -> u64 {
        let retained = self.retentions().map(|(retained_after, _)| retained_after);
        retained.fold(self.purge_requested, u64::min)
    }

    fn check_log_is_retained(&self, requirement: CopyRequirement) -> io::Result<()> {
        match requirement {
            CopyRequirement::LogContinuesAfter(index) if index < self.purged_through => {
                Err(postpone("the log has been purged since the snapshot was requested"))
            }
            CopyRequirement::LogContinuesAfter(_) | CopyRequirement::Includes(_) => Ok(()),
        }
    }

    /// Returns the position in `copies` of the copy to send, or `None` if a new copy must be pinned.
    fn choose_copy(&mut self, request: CopyRequest) -> io::Result<Option<usize>> {
        self.check_log_is_retained(request.requirement)?;
        let index = |entry: &CopyEntry| entry.copy.header.position.index;
        let is_suitable =
            |entry: &CopyEntry| entry.term == request.term && index(entry) >= request.requirement.index_min();
        let can_resume = |entry: &CopyEntry| is_suitable(entry) && entry.receivers.contains_key(&request.peer);
        let can_join =
            |entry: &CopyEntry| is_suitable(entry) && entry.accepts_receivers && entry.copy.header.claim.can_double();
        let copies = || self.copies.iter();
        let chosen = copies().position(can_resume).or_else(|| copies().position(can_join));
        if chosen.is_some() || matches!(request.requirement, CopyRequirement::Includes(_)) {
            return Ok(chosen);
        }
        // A copy that is still shared is either too old to join, or was pinned after openraft requested this snapshot.
        // In the second case, the next request will fit the copy.
        let purged_through = self.purged_through;
        let is_shared = |entry: &CopyEntry| entry.accepts_receivers && index(entry) >= purged_through;
        if !copies().any(is_shared) {
            return Ok(None);
        }
        self.copies.retain(|entry| !is_suitable(entry) || !entry.is_deserted());
        Err(postpone("waiting for the transfers to other nodes"))
    }
}

fn postpone(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::WouldBlock, reason)
}

impl CopyEntry {
    fn is_valid(&self, current_generation: u64) -> bool {
        self.copy.header.generation >= current_generation && !self.copy.header.claim.is_revoked()
    }

    /// Returns whether all receivers have been absent for [`TURN_TIMEOUT`].
    fn is_deserted(&self) -> bool {
        let is_absent = |receiver: &Receiver| receiver.leases == 0 && receiver.absent_since.elapsed() >= TURN_TIMEOUT;
        self.receivers.values().all(is_absent)
    }

    fn add_receiver(&mut self, transfers: &Arc<OutgoingTransfers>, request: CopyRequest) -> CopyLease {
        debug_assert_eq!(
            self.term, request.term,
            "a copy is valid only in the term in which it was pinned"
        );
        debug_assert!(
            self.copy.header.position.index >= request.requirement.index_min(),
            "the copy lacks an entry that the receiver needs"
        );
        if let CopyRequirement::LogContinuesAfter(index) = request.requirement {
            self.retained_after = self.retained_after.min(index);
        }
        let receiver = self.receivers.entry(request.peer).or_insert_with(|| Receiver {
            leases: 0,
            absent_since: Instant::now(),
            has_all_pages: false,
        });
        receiver.leases += 1;
        CopyLease {
            copy: self.copy.clone(),
            alive: self.alive.subscribe(),
            transfers: transfers.clone(),
            request,
        }
    }

    fn release_or_spill(&mut self) {
        debug_assert!(
            self.retained_after <= self.copy.header.position.index,
            "the log must continue where the copy ends"
        );
        let copy = self.copy.clone();
        if self.receivers.values().all(|receiver| receiver.has_all_pages) {
            // The receivers may need a long time for their integrity checks, so do not wait for them.
            if std::mem::take(&mut self.accepts_receivers) {
                self.spill_task = Some(AbortOnDrop(tokio::spawn(async move { copy.release_pages().await })));
            }
        } else if self.spill_task.is_none() && copy.header.claim.should_spill(copy.header.bytes) {
            self.spill_task = Some(AbortOnDrop(tokio::spawn(async move { copy.spill().await })));
        }
    }
}

/// One attempt to send a copy to a receiver. Dropping the lease keeps the copy for the next attempt, unless the
/// receiver has been removed.
pub(crate) struct CopyLease {
    pub(super) copy: Arc<SharedCopy>,
    alive: watch::Receiver<()>,
    transfers: Arc<OutgoingTransfers>,
    request: CopyRequest,
}

impl CopyLease {
    /// Waits until the copy has been discarded, and returns the reason.
    pub(super) async fn wait_discarded(&self) -> io::Error {
        // Nothing is ever sent on the channel, so this returns when the sender is dropped.
        self.alive.clone().changed().await.ok();
        match self.copy.header.claim.explain_error(sqlite::Error::Interrupted) {
            sqlite::Error::Interrupted => io::Error::other("this node's database or Raft term has changed"),
            over_budget => io::Error::other(over_budget),
        }
    }

    /// Passes the copy's entry to `change`, unless the copy has been discarded. Releases a copy without receivers.
    fn update(&self, change: impl FnOnce(&mut CopyEntry)) {
        let copies = &mut self.transfers.state.lock().copies;
        if let Some(entry) = copies.iter_mut().find(|entry| Arc::ptr_eq(&entry.copy, &self.copy)) {
            change(entry);
        }
        copies.retain(|entry| !entry.receivers.is_empty());
    }

    fn update_receiver(&self, change: impl FnOnce(&mut Receiver)) {
        self.update(|entry| {
            if let Some(receiver) = entry.receivers.get_mut(&self.request.peer) {
                change(receiver);
            }
        });
    }

    /// Records that the receiver has stored the whole database.
    pub(super) fn record_all_pages_received(&self) {
        self.update_receiver(|receiver| receiver.has_all_pages = true);
    }

    /// Records that the receiver no longer needs the copy, and retains the log until the receiver has caught up.
    pub(super) fn complete(&self, databases: &Databases) {
        if let CopyRequirement::LogContinuesAfter(retained_after) = self.request.requirement {
            let follower = CatchUp {
                term: self.request.term,
                retained_after,
                advanced_at: Instant::now(),
                claim: databases.budget.claim(QueryCancelToken::new()),
            };
            self.transfers
                .state
                .lock()
                .catching_up
                .insert(self.request.peer, follower);
        }
        self.remove_receiver();
    }

    /// Records that the receiver will not resume from this copy.
    pub(super) fn remove_receiver(&self) {
        self.update(|entry| entry.receivers.retain(|id, _| *id != self.request.peer));
    }

    /// Like [`Self::remove_receiver`], for a copy that could not be read or is invalid. No further receiver will get
    /// the copy. The current receivers check it themselves, because the fault may be in this receiver's disk.
    pub(super) fn reject_copy(&self) {
        self.update(|entry| entry.accepts_receivers = false);
        self.remove_receiver();
    }
}

impl Drop for CopyLease {
    fn drop(&mut self) {
        self.update_receiver(|receiver| {
            receiver.leases = receiver.leases.saturating_sub(1);
            receiver.absent_since = Instant::now();
        });
    }
}
