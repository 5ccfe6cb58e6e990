//! Collects and stores the evidence by which a node detects that another node, or the node itself, has lost data.
//!
//! ```text
//!  leader ── heartbeats ─────────────────────► floors ──────► which votes count (pre_vote)
//!  peers ─── responses to votes, pre-votes ──►
//!  leader ── heartbeats, appends, snapshots ─► term starts ─► does the leader have this node's entries?
//! ```
//!
//! The [floors](crate::raft::floors) and the [term starts](crate::raft::terms) are written to the `evidence` file in
//! the background, so that no request waits for the file. Both consist of facts that remain true. If a crash loses the
//! latest facts, a loss can therefore go undetected, but no loss is ever reported falsely.
//!
//! A read replica keeps the floors only in memory. Storing them would triple the fsyncs of an occasional write.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use common::state_file;
use common::state_file::StateFileFormat;
use parking_lot::Mutex;
use prost::Message;
use protocol::{Position, fault};
use raft_log::{Log, LogStatus};
use tokio::sync::Notify;
use tracing::warn;

use crate::environment::Runner;
use crate::error::{Error, error_chain};
use crate::member::CommittedPosition;
use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::floors::{Floor, Floors};
use crate::raft::log::check::LogLoss;
use crate::raft::log::storage;
use crate::raft::proposal::{RaftMetrics, position};
use crate::raft::terms::{KnownTerms, TERMS_MAX, TermStart};
use crate::raft::{membership, terms};

const EVIDENCE_FILE: &str = "evidence";
pub(crate) const EVIDENCE_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLEVD",
    version: 1,
};

/// Minimum time between two writes of the file that only raise floors. Under load, the floors rise with every heartbeat.
const FLOOR_WRITE_INTERVAL: Duration = Duration::from_secs(2);

/// The contents of the `evidence` file.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct EvidenceRecord {
    #[prost(message, repeated, tag = "1")]
    floors: Vec<Floor>,
    #[prost(message, repeated, tag = "2")]
    terms: Vec<TermStart>,
}

/// What one node knows about the voters' floors and the leaders' histories.
pub(crate) struct Evidence {
    log: Log,
    runner: Runner,
    /// The last entry that was applied before this process started. The log's commit index can be older.
    applied_at_start: Option<Position>,
    /// The ID of this process's leaderships. A process leads each term at most once.
    leadership_id: u64,
    state: Mutex<State>,
    file: Arc<tokio::sync::Mutex<EvidenceFile>>,
    floors_changed: Notify,
    terms_changed: Notify,
}

#[derive(Default)]
struct State {
    floors: Floors,
    terms: KnownTerms,
    /// The last term in which this process was the leader, or 0.
    led_term: u64,
    /// The term of this node's election in which the votes count regardless of the floors, or 0.
    waived_term: u64,
}

struct EvidenceFile {
    path: PathBuf,
    stored: EvidenceRecord,
    /// Whether the last write has failed.
    is_failing: bool,
}

impl Evidence {
    /// Reads the evidence in the data directory `dir`. `log` must contain the entry at the index `applied`, and
    /// `leadership_id` must be random.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read. A corrupt file is ignored, because the node can relearn its contents.
    pub(in crate::raft) fn open(
        dir: &Path,
        log: Log,
        applied: u64,
        leadership_id: u64,
        runner: Runner,
    ) -> Result<Self, Error> {
        let path = dir.join(EVIDENCE_FILE);
        let stored: EvidenceRecord = match EVIDENCE_FORMAT.read(&path) {
            Err(error @ state_file::Error::Corrupt { .. }) => {
                warn!(%error, "ignoring corrupt state file");
                EvidenceRecord::default()
            }
            read => read?.unwrap_or_default(),
        };
        let mut state = State::default();
        state.floors.raise(stored.floors.iter().copied());
        state.terms.add(&stored.terms);
        let file = EvidenceFile {
            path,
            stored,
            is_failing: false,
        };
        Ok(Self {
            applied_at_start: log.position_at(applied),
            // Raft does not start with a vote that cannot be decoded.
            log,
            runner,
            leadership_id,
            state: Mutex::new(state),
            file: Arc::new(tokio::sync::Mutex::new(file)),
            floors_changed: Notify::new(),
            terms_changed: Notify::new(),
        })
    }

    /// Waits until the evidence should be stored again. Call this right after storing it.
    pub(crate) async fn wait_until_due(&self) {
        let floors_due = async {
            tokio::time::sleep(FLOOR_WRITE_INTERVAL).await;
            self.floors_changed.notified().await;
        };
        tokio::select! {
            biased;
            () = self.terms_changed.notified() => {}
            () = floors_due => {}
        }
    }

    /// Writes the file if the evidence has changed, and drops the floors of the nodes that are not in `membership`.
    /// `me` is this node. If the write fails, the error is logged, and the next write becomes due.
    ///
    /// # Errors
    ///
    /// Fails if an fsync has failed. The node must then stop (invariant D5).
    pub(in crate::raft) async fn store(
        &self,
        membership: &ClusterMembership,
        me: u64,
    ) -> Result<(), state_file::Error> {
        let mut file = self.file.clone().lock_owned().await;
        let record = {
            let mut state = self.state.lock();
            state.floors.retain(|id| membership.contains(id));
            EvidenceRecord {
                floors: if membership.is_read_replica(me) {
                    Vec::new()
                } else {
                    state.floors.to_vec()
                },
                terms: state.terms.to_vec(),
            }
        };
        if record == file.stored {
            return Ok(());
        }
        // The lock moves to the blocking thread, so that it outlives this future if that is canceled.
        let written = self.runner.run_blocking(move || file.write(record)).await;
        if !written.unwrap_or(Ok(false))? {
            self.floors_changed.notify_one();
        }
        Ok(())
    }
}

/// The floors.
impl Evidence {
    pub(in crate::raft) fn floors(&self) -> Floors {
        self.state.lock().floors.clone()
    }

    pub(in crate::raft) fn raise_floors(&self, floors: impl IntoIterator<Item = Floor>) {
        if self.state.lock().floors.raise(floors) {
            self.floors_changed.notify_one();
        }
    }

    /// Returns the end of the local log and the floor of `me`, which is this node, if the log is below that floor.
    pub(crate) fn find_own_loss(&self, me: u64) -> Option<(Position, Position)> {
        // Read the floors first, because both they and the log can advance in the meantime.
        let floors = self.floors();
        let status = self.log.status();
        let last = status.last.or(status.purged);
        Some((last.unwrap_or_default(), floors.find_missed(me, last)?))
    }

    /// Records the start of the term and the voters' floors, given the `metrics` of this node as the leader.
    pub(in crate::raft) fn observe_leadership(&self, metrics: &RaftMetrics) {
        self.begin_leadership(metrics.current_term);
        // An only voter needs no votes, so nothing would use its floor.
        if membership::is_only_voter(metrics) {
            return;
        }
        let floors = metrics.membership_config.membership().voter_ids().filter_map(|voter| {
            let acknowledged = metrics.replication.as_ref()?.get(&voter).copied()??;
            let position = position(&acknowledged.min(metrics.cluster_committed?));
            // An entry of an earlier term can be missing from the log of a deposed leader of a later term (Raft paper,
            // figure 8), so it could not be used to check that leader's history.
            (position.term == metrics.current_term).then_some(Floor { voter, position })
        });
        self.raise_floors(floors);
    }

    /// Makes all votes count in this node's election for `term`.
    pub(in crate::raft) fn waive_floors(&self, term: u64) {
        self.state.lock().waived_term = term;
    }

    /// Like [`Floors::counts_vote`], for a vote in this node's election for `term`.
    pub(in crate::raft) fn counts_vote(&self, term: u64, voter: u64, voter_log: Option<Position>) -> bool {
        let own_log = self.log.status().last;
        let state = self.state.lock();
        state.waived_term == term || state.floors.counts_vote(voter, voter_log, own_log)
    }
}

/// The histories.
impl Evidence {
    /// Returns the latest `terms_max` starts in the history of this node, which must have been elected in `term`.
    pub(in crate::raft) fn describe_history(&self, term: u64, terms_max: usize) -> Vec<TermStart> {
        self.begin_leadership(term);
        self.state.lock().terms.history(term).take(terms_max).collect()
    }

    /// Returns the history of this process's latest leadership.
    pub(in crate::raft) fn describe_latest_history(&self) -> Vec<TermStart> {
        let led_term = self.state.lock().led_term;
        self.describe_history(led_term, TERMS_MAX)
    }

    /// Returns the [key](TermStart::key) of the leadership that wrote the last entry in the local log, if it is known.
    ///
    /// A node accepts entries only after it has checked their leader's whole history. If two nodes return the same key,
    /// they have therefore applied the same entries, up to the lower of their applied indexes.
    pub(crate) fn identify_log_leadership(&self) -> Option<u64> {
        let state = self.state.lock();
        let status = self.log.status();
        let start = state.terms.history(status.last.or(status.purged)?.term).next();
        start.as_ref().map(TermStart::key)
    }

    /// Returns the [key](TermStart::key) and the first entry of the leadership that wrote the local entry at `index`.
    /// Returns `None` if the known history does not reach back that far.
    pub(crate) fn find_leadership(&self, index: u64) -> Option<(u64, Position)> {
        let state = self.state.lock();
        let status = self.log.status();
        let mut history = state.terms.history(status.last.or(status.purged)?.term);
        let start = history.find(|start| start.previous.index < index)?;
        Some((start.key(), start.first_entry()))
    }

    /// Records the start of `term`, in which this node was elected, unless it has been recorded.
    fn begin_leadership(&self, term: u64) {
        let mut state = self.state.lock();
        if term <= state.led_term {
            return;
        }
        let status = self.log.status();
        // Once this node has voted in a later term, another leader may have replaced its entries.
        if storage::voted_term(&status).ok() != Some(term) {
            return;
        }
        state.led_term = term;
        if let Some(previous) = self.find_last_entry_before(term, &status) {
            state.terms.add(&[TermStart {
                term,
                leadership_id: self.leadership_id,
                previous,
            }]);
            self.terms_changed.notify_one();
        }
    }

    /// Searches backward, because a leader records its start as soon as it has been elected.
    fn find_last_entry_before(&self, term: u64, status: &LogStatus) -> Option<Position> {
        let indexes = (0..=status.last?.index).rev();
        let mut entries = indexes.map_while(|index| self.log.position_at(index));
        entries.find(|entry| entry.term < term)
    }

    /// Returns the last local entry that is known to be committed.
    fn find_last_committed(&self, floors: &Floors) -> Option<Position> {
        let is_in_log = |entry: &Position| self.log.position_at(entry.index) == Some(*entry);
        let floor = floors.positions().filter(is_in_log).max();
        let status = self.log.status();
        status
            .committed
            .max(status.purged)
            .max(self.applied_at_start)
            .max(floor)
    }

    /// Describes the last committed entry of this node, whose cluster is `cluster_id`.
    pub(crate) fn describe_committed(&self, cluster_id: u64) -> Option<CommittedPosition> {
        let state = self.state.lock();
        let position = self.find_last_committed(&state.floors)?;
        let start = state.terms.history(position.term).next();
        Some(CommittedPosition {
            cluster_id,
            position,
            leadership_id: start.map(|start| start.leadership_id),
        })
    }

    /// Returns whether the history of this node, which must have been elected in `term`, provably lacks `committed`.
    pub(crate) fn excludes(&self, term: u64, committed: &CommittedPosition) -> bool {
        fault!(IgnoreJoinPosition, return false);
        let entry = committed.position;
        let status = self.log.status();
        let last_index = status.last.or(status.purged).map_or(0, |last| last.index);
        let has_other_entry = self.log.position_at(entry.index).is_some_and(|own| own != entry);
        if entry.term > term || entry.index > last_index || has_other_entry {
            return true;
        }
        let history = self.describe_history(term, TERMS_MAX);
        let reuses_term = |start: &TermStart| {
            start.term == entry.term && committed.leadership_id.is_some_and(|id| id != start.leadership_id)
        };
        history.iter().any(reuses_term) || terms::find_excluding_start(&history, entry).is_some()
    }

    /// Checks that a leader's `history` contains the entries that are committed on this node, and then remembers it.
    ///
    /// The check needs no confirmation from a quorum. Whichever node is elected in a term has every entry that was
    /// committed up to that term, and this node cannot know of later commits without having voted in a later term.
    ///
    /// # Errors
    ///
    /// Fails if the leader has lost entries.
    pub(in crate::raft) fn accept_history(&self, history: &[TermStart]) -> Result<(), LogLoss> {
        fault!(NoSnapshotCheck, return Ok(()));
        let Some(term) = history.first().map(|start| start.term) else {
            return Ok(());
        };
        let mut state = self.state.lock();
        let is_in_log = |entry: &Position| self.log.position_at(entry.index) == Some(*entry);
        let committed = self.find_last_committed(&state.floors);
        // Read the vote last, so that it is at least as recent as every commit that is compared.
        let status = self.log.status();
        if storage::voted_term(&status).is_ok_and(|voted| voted > term) {
            // openraft rejects the requests of this leader.
            return Ok(());
        }
        if let Some(entry) = committed.filter(|entry| entry.term <= term)
            && let Some(start) = terms::find_excluding_start(history, entry)
        {
            return Err(LogLoss::Leader(format!(
                "entry {} was committed on this node in term {}, but in the log of the leader of term {term}, term {} \
                 begins after entry {} from term {}",
                entry.index, entry.term, start.term, start.previous.index, start.previous.term
            )));
        }
        // Even uncommitted entries of a reused term are fatal, because Raft would take them for the leader's entries.
        let has_entries = |start: &TermStart| {
            is_in_log(&start.first_entry()) || status.purged.is_some_and(|purged| purged.term >= start.term)
        };
        if let Some(start) = state.terms.find_reused(history).find(has_entries) {
            return Err(LogLoss::Leader(format!(
                "this node has entries of term {} from entry {} on, but the leader of term {term} has the entries of \
                 another leadership with the same term",
                start.term,
                start.first_entry().index
            )));
        }
        if state.terms.add(history) {
            self.terms_changed.notify_one();
        }
        Ok(())
    }
}

impl EvidenceFile {
    /// Replaces the file, and returns whether that has succeeded. Blocks for two fsyncs, and fails only if one of them
    /// fails.
    fn write(&mut self, record: EvidenceRecord) -> Result<bool, state_file::Error> {
        let written = EVIDENCE_FORMAT.write(&self.path, &record);
        let was_failing = std::mem::replace(&mut self.is_failing, written.is_err());
        match written {
            Ok(()) => self.stored = record,
            Err(error @ state_file::Error::Fsync { .. }) => return Err(error),
            Err(_) if was_failing => {}
            Err(error) => warn!(
                error = error_chain(&error),
                "could not store the voters' progress; will retry"
            ),
        }
        Ok(!self.is_failing)
    }
}
