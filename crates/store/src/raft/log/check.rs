//! Detects lost log entries, by comparing each request from the leader with the local log before openraft sees it.
//!
//! Raft is only safe if nodes never lose fsynced data. For example, suppose that a follower acknowledges entry 100 and
//! is then restored from a copy of its data directory that ends at entry 90. It could now help elect a leader that is
//! missing committed entries. The follower cannot detect this locally, so the leader sends it the index that it has
//! acknowledged:
//!
//! ```text
//!  leader:    append responses ──► AckedIndexes ──► sent with heartbeats and with the first append on a stream
//!  follower:  first request after startup ──► StartupLogExtent: did the log contain that index at startup?
//!             every request ──► LogConsistencyCheck: do its entries match the locally committed entries?
//! ```
//!
//! A read replica's acknowledgments count toward no quorum, so the leader does not send them, and resends the entries.
//!
//! The [`evidence`](crate::raft::log::evidence) covers what these checks cannot see: snapshots, reused terms and leader
//! changes.
//!
//! Invariant: if two processes could disagree about a committed entry, one of them stops and preserves its data. If
//! the leader has lost the entry, the stop [survives restarts](crate::last_copy).

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use protocol::Position;
use raft_log::{Log, LogStatus};

use crate::raft::codec;
use crate::raft::log::storage;
use crate::raft::proposal::{AppendRequest, position};

/// Evidence that a node has lost durable entries. Each variant contains a description for the operator.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum LogLoss {
    /// This node has lost entries that it had acknowledged.
    Local(String),
    /// The leader has lost entries that are committed on this node.
    Leader(String),
}

/// Compares the leader's requests with the local log.
///
/// Raft assumes that the leader's log contains every entry that is committed on this node. That is true only if no
/// committed entry is ever lost. Without this check, a node could silently keep serving rows that no other node has.
pub(crate) struct LogConsistencyCheck<L = Log> {
    log: L,
    startup_extent: StartupLogExtent,
}

impl<L: LogView> LogConsistencyCheck<L> {
    /// Creates the check and records where `log` currently ends. Must be called before openraft modifies the log.
    pub(crate) fn new(log: L) -> io::Result<Self> {
        let state = log.status();
        let last = state.last.map_or(0, |at| at.index);
        let startup_extent = StartupLogExtent::new(storage::voted_term(&state)?, last);
        Ok(Self { log, startup_extent })
    }

    /// Records that this process has granted its vote in `term`.
    pub(crate) fn record_vote(&self, term: u64) {
        self.startup_extent.record_vote(term);
    }

    /// Returns the index of the last entry that is durable on this node.
    pub(crate) fn flushed_index(&self) -> u64 {
        self.log.status().flushed.map_or(0, |end| end.index)
    }

    /// Returns the index of the last local entry if that entry conflicts with the position `other`, i.e. if the entry
    /// has a lower index but a higher term.
    pub(crate) fn conflicting_index(&self, other: Position) -> Option<u64> {
        let state = self.log.status();
        let end = state.last.filter(|end| state.purged < Some(*end))?;
        (end.index < other.index && end.term > other.term).then_some(end.index)
    }

    /// Compares a leader's `request` with the local log. `acknowledged` is the index that this node has acknowledged to
    /// that leader, and `applied` is this node's applied index.
    ///
    /// # Errors
    ///
    /// Fails if this node or the leader has lost entries.
    pub(in crate::raft) fn check(
        &self,
        request: &AppendRequest,
        acknowledged: u64,
        applied: u64,
    ) -> Result<(), LogLoss> {
        let term = request.vote.leader_id.term;
        self.startup_extent.check(term, acknowledged).map_err(LogLoss::Local)?;
        // Read the log's status before its entries. An uncommitted entry can be replaced, and its replacement
        // committed, while this check runs. If the status were read afterward, the old entry would appear to be
        // committed.
        let state = self.log.status();
        let sent = request
            .prev_log_id
            .iter()
            .chain(request.entries.iter().map(|entry| &entry.log_id));
        for sent in sent.map(position) {
            let conflicting = match self.log.position_at(sent.index) {
                Some(local) => (local.term != sent.term).then_some(local),
                // This entry and all later ones are new, so there is nothing left to compare. Usually this already
                // happens at the request's first entry.
                None if sent.index > applied => break,
                // The local entry has been purged. Terms never decrease along a log, so the leader's log cannot contain
                // the last purged entry if it has a higher term at an earlier index.
                None => state
                    .purged
                    .filter(|purged| sent.index < purged.index && sent.term > purged.term),
            };
            if let Some(local) = conflicting
                && has_leader_lost_entry(&state, term, local, applied)
            {
                return Err(LogLoss::Leader(format!(
                    "entry {} was committed on this node in term {}, but the leader of term {term} has entry {} from \
                     term {}",
                    local.index, local.term, sent.index, sent.term
                )));
            }
        }
        Ok(())
    }
}

/// Read access to a log that openraft modifies concurrently, so consecutive calls can observe different states.
pub(crate) trait LogView {
    /// Returns the state of the log, including the committed position and the vote.
    fn status(&self) -> LogStatus;

    /// Returns the position of the entry at `index`.
    fn position_at(&self, index: u64) -> Option<Position>;
}

impl LogView for Log {
    fn status(&self) -> LogStatus {
        Log::status(self)
    }

    fn position_at(&self, index: u64) -> Option<Position> {
        Log::position_at(self, index)
    }
}

/// Returns whether the leader of `term` has lost a committed entry, given that its log does not contain the entry
/// `local`. That is the case if `local` is committed according to `state` or `applied`, and this node has not
/// voted in a later term. A leader of an earlier term may legitimately have a different entry.
fn has_leader_lost_entry(state: &LogStatus, term: u64, local: Position, applied: u64) -> bool {
    let voted = state.vote.as_ref().and_then(|bytes| codec::decode_vote(bytes).ok());
    let is_deposed = voted.is_some_and(|vote| vote.leader_id.term > term);
    let committed = state.committed.max(state.purged).map_or(0, |at| at.index);
    // While a snapshot is being installed, the database is ahead of the log, whose tail may never have been committed.
    let is_applied = local.index <= applied && state.last.is_some_and(|last| last.index >= applied);
    !is_deposed && (local.index <= committed || is_applied)
}

/// For each peer, the highest log index that the peer has acknowledged to this node. Only the latest term in which this
/// node was the peer's leader is kept.
#[derive(Debug, Default)]
pub(crate) struct AckedIndexes(Mutex<BTreeMap<u64, Acknowledgment>>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Acknowledgment {
    /// The term of the leader that received the acknowledgment.
    term: u64,
    index: u64,
}

impl AckedIndexes {
    /// Records that `peer` acknowledged all entries through `index` in `term`.
    pub(crate) fn record(&self, peer: u64, term: u64, index: u64) {
        let mut acknowledgments = self.0.lock();
        let latest = acknowledgments.entry(peer).or_default();
        *latest = (*latest).max(Acknowledgment { term, index });
    }

    /// Returns the highest index that `peer` has acknowledged in `term`, or 0.
    pub(crate) fn acked_index(&self, peer: u64, term: u64) -> u64 {
        let latest = self.0.lock().get(&peer).copied();
        latest
            .filter(|latest| latest.term == term)
            .map_or(0, |latest| latest.index)
    }
}

/// Where the local log ended when the process started. A follower stops if it had acknowledged entries beyond that
/// point.
///
/// A follower acknowledges entries only after fsyncing them, and a leader never truncates them within its term. A
/// follower that restarts with a shorter log in the same term has therefore lost durable data, because its data
/// directory was restored from an old copy or its disk ignored an fsync. The follower must not vote or acknowledge
/// entries again, because the lost entries counted toward a quorum.
///
/// See the Raft dissertation, §3.8, "Persisted state and server restarts".
#[derive(Debug)]
pub(crate) struct StartupLogExtent {
    /// The term of the stored vote.
    term: u64,
    /// Index of the last entry.
    last: u64,
    /// Set after the first request from a leader has been checked. Later requests are not checked, because they can
    /// report acknowledgments that this process sent after startup.
    is_checked: AtomicBool,
    /// The first term after the stored one in which this process granted its vote.
    first_vote_term: AtomicU64,
}

impl StartupLogExtent {
    /// Describes a log whose stored vote is from `term` and whose last entry has the index `last`.
    pub(crate) fn new(term: u64, last: u64) -> Self {
        Self {
            term,
            last,
            is_checked: AtomicBool::new(false),
            first_vote_term: AtomicU64::new(u64::MAX),
        }
    }

    /// Records that this process has granted its vote in `term`. A vote reports the end of the log, which the winner
    /// treats as an acknowledgment. From that term on, every acknowledgment therefore comes from this process.
    pub(crate) fn record_vote(&self, term: u64) {
        if term > self.term {
            self.first_vote_term.fetch_min(term, Ordering::AcqRel);
        }
    }

    /// Checks that the log was not missing acknowledged entries at startup. `term` is the term of the leader that sent
    /// the request, and `acknowledged` is the highest index that this node has acknowledged to that leader. Once a
    /// check has passed, later calls always succeed.
    ///
    /// # Errors
    ///
    /// Returns a message that describes the missing entries, and how to recover.
    pub(crate) fn check(&self, term: u64, acknowledged: u64) -> Result<(), String> {
        // Entries that were acknowledged to a leader of an earlier term may have been legitimately truncated since.
        if term < self.term || self.is_checked.load(Ordering::Acquire) {
            return Ok(());
        }
        let is_from_earlier_process = acknowledged > 0 && term < self.first_vote_term.load(Ordering::Acquire);
        if is_from_earlier_process && (term > self.term || acknowledged > self.last) {
            return Err(format!(
                "this node acknowledged entry {acknowledged} in term {term}, but started with a log that ends at \
                 entry {} in term {} or earlier: its data directory was restored from an older copy, or its disk \
                 lost fsynced data; remove this node from the cluster and rejoin it with an empty data directory",
                self.last, self.term
            ));
        }
        self.is_checked.store(true, Ordering::Release);
        Ok(())
    }
}
