//! Divergence detection state: health reports, quarantine and database verification.
//!
//! Replicas that have applied the same entries should be identical (invariant D3), but a bug or a bad disk can make
//! them diverge. Nodes therefore compare hashes of their databases. For example, if two of three voters report the same
//! content hash at index 1000 and the third reports a different hash, the third node enters quarantine (stops serving)
//! and resyncs (downloads the leader's database).
//!
//! ```text
//!  apply ──► effect hash every 256 entries ──────┐
//!  Verify entries ──► range and content hashes,  ├─► state hashes ──► compared by all nodes ──► problem is reported
//!                     SQLite's integrity check ──┘                            │ node in the minority
//!                                                                             ▼
//!                            resume ◄── switch databases ◄── resync ◄── quarantine
//! ```
//!
//! Invariants:
//!
//! * Only hashes of the same kind at the same index are compared. A majority of all voters decides which hash is
//!   correct. Without a majority, the nodes only report a problem.
//! * A quarantined node still votes and acknowledges entries, because its log is unaffected. It does not serve reads,
//!   send its database to other nodes or apply entries. If it is the leader, it transfers leadership.
//! * Corruption quarantines a node only if another copy is intact. Otherwise the node reports it and keeps serving.
//! * A quarantine ends atomically with the durable switch to another database, even if the node crashes.
//! * When hashes are compared, a node that received its database from a peer and that peer together count as one vote,
//!   until a complete [`verification`] pass confirms the received database.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use apply::ApplyStatus;
use apply::state_hash::{HashKind, INTACT, StateHash, StateHashes};
use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use prost::Message;
use protocol::entry::ExtensionId;
use sqlite::Generation;
use tokio::time::Instant;
use tracing::{error, info, warn};

use crate::config::Config;
use crate::database::Databases;
use crate::environment::crash_guard::RequestCrash;
use crate::error::{Error, error_chain};
use crate::health::corruption::KnownCorruption;
use crate::health::verification::scan::HashRequests;
use crate::health::verification::{PassReport, ProgressEstimate, VerificationStatus, Verifier};
use crate::member::NodeId;

pub(crate) mod corruption;
pub mod verification;
#[cfg(test)]
mod tests {
    mod quarantine;
}

/// The results of the consistency checks of a node's database so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DatabaseHealth {
    /// Why this node is in quarantine, or `None` if it is not.
    pub quarantine: Option<String>,
    /// Number of times that this process has entered quarantine. Starting up in quarantine also counts.
    pub quarantines: u64,
    /// The reason for the most recent quarantine, or empty if there was none.
    pub last_quarantine: String,
    /// The corruption that the latest verification found in this node's database, or `None` if it found none. Unless
    /// the node is in quarantine, no intact copy is known. This state survives a restart.
    pub corruption: Option<String>,
    /// Number of resyncs that replaced this node's quarantined database.
    pub resyncs: u64,
    /// The latest effect hash, which covers the effects of all writes so far.
    pub effect: Option<StateHash>,
    /// The content hash of the last verification pass that this process has completed. It covers all user data.
    pub content: Option<StateHash>,
    /// The hash of Quorlite's system tables from the latest verification. It covers the replica state (e.g. membership
    /// and settings), idempotency keys with their replies, and unfinished `/db/load` imports.
    pub internal_state: Option<StateHash>,
    /// The result of SQLite's integrity check in the latest pass that has checked all tables or found corruption.
    pub integrity_check: Option<StateHash>,
    /// The progress and the age of the latest verification pass.
    pub verification: VerificationStatus,
    /// The progress of a client's request for the hash of the whole database, if one is running.
    pub hashing: Option<ProgressEstimate>,
    /// The SQLite versions of this node and its reachable peers. There is more than one during a rolling upgrade.
    pub sqlite_versions: BTreeSet<String>,
}

/// The reason for a quarantine that an operator has requested.
pub(crate) const REQUESTED_RESYNC_REASON: &str = "an operator requested a resync";

/// The version of Quorlite that this node reports to its peers.
pub(crate) const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// The hint for a node whose database is corrupt when there is no other voter to resync from.
const ONLY_VOTER_CORRUPT_HINT: &str = "there is no other voter to resync from, so this may be the last copy of the data: back up the data directory, \
     run `quorlited check --reindex` on it to rebuild corrupt indexes, and restart the node; if that does not help, \
     see docs/operations/disaster-recovery.md";

/// The health of this node's database, and the latest reports from its peers. Shared by the tasks that compare replicas
/// and report status.
#[derive(Debug, Default)]
pub(crate) struct ReplicaHealth {
    pub quarantine: Quarantine,
    pub corruption: KnownCorruption,
    pub pending_feed_reset: PendingFeedReset,
    pub state_hashes: Arc<StateHashes>,
    pub verifier: Verifier,
    pub hash_requests: HashRequests,
    /// Number of resyncs that replaced this node's quarantined database.
    pub resyncs: AtomicU64,
    /// Number of databases from other nodes that this node has installed, as a snapshot or in a resync.
    pub installs: AtomicU64,
    sqlite_version: String,
    /// Peer reports and other state that changes rarely.
    state: Mutex<State>,
    /// True while this node's database may be corrupt or may have diverged, so that the node requests a cluster-wide
    /// verification. See [`HealthReport::is_suspect`].
    is_suspect: AtomicBool,
    /// True if an operator has requested a verification while a pass was running.
    is_pass_queued: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    peers: BTreeMap<NodeId, HealthReport>,
    /// When this node last started a verification.
    last_verification: Option<Instant>,
    origin: Option<DatabaseOrigin>,
    fitness: Fitness,
}

/// How well a node could serve as the leader, in its own assessment. See `node::leadership`.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Fitness {
    /// The node's `-raft-leader-priority`.
    #[prost(sint64, tag = "1")]
    pub priority: i64,
    /// False if the node has any problem that makes it a bad leader, including those below, or is shutting down.
    #[prost(bool, tag = "2")]
    pub is_healthy: bool,
    /// How long the node has been healthy and in contact with a leader and a quorum, in milliseconds.
    #[prost(uint64, tag = "3")]
    pub healthy_for_ms: u64,
    #[prost(bool, tag = "4")]
    pub is_fsync_slow: bool,
    #[prost(bool, tag = "5")]
    pub is_disk_full: bool,
    /// True if the node's free disk space is far enough above the watermark to take over from a leader with a full disk.
    #[prost(bool, tag = "6")]
    pub has_disk_headroom: bool,
    /// True if the node is the leader, and its replication to a quorum makes no progress.
    #[prost(bool, tag = "7")]
    pub is_replication_stalled: bool,
    /// True if a quorum of voters responds on the connections that the node opens. Otherwise the node cannot request
    /// votes, even if it replicates normally.
    #[prost(bool, tag = "8")]
    pub reaches_quorum: bool,
}

/// A node's report on the state of its database.
#[derive(Clone, Debug, Default)]
pub(crate) struct HealthReport {
    pub state_hashes: Vec<StateHash>,
    /// Why the node is in quarantine, or `None` if it is not.
    pub quarantine: Option<String>,
    /// True if the node requests a cluster-wide verification, e.g. because it has read corrupt pages.
    pub is_suspect: bool,
    pub pass: PassReport,
    /// The peer from which the node received its database. `None` if the database was built locally or a verification
    /// has confirmed it.
    pub source: Option<NodeId>,
    /// See [`DatabaseOrigin::root`]. `None` whenever `source` is.
    pub root: Option<NodeId>,
    /// How far the node's clock is ahead of the requesting node's clock, or `None` if unknown.
    pub clock_offset_us: Option<i64>,
    /// The SQLite extensions that are available on the node, or `None` if it did not report them.
    pub extensions: Option<Vec<ExtensionId>>,
    /// The version of SQLite that the node runs, e.g. `3.51.3`.
    pub sqlite_version: String,
    /// The version of Quorlite that the node runs.
    pub release: String,
    /// Index of the last entry that the node has applied.
    pub applied: u64,
    /// Index of the entry that is blocked on the node, e.g. because it crashed the process.
    pub blocked_index: Option<u64>,
    /// Index of the last entry whose row changes have been delivered by change data capture (CDC), as far as the node
    /// knows.
    pub delivered: u64,
    /// True if the node needs row changes to be captured, and therefore wants the cluster to enable change capture.
    pub wants_changes: bool,
    /// The memory that the node allows for applying one entry, in bytes.
    pub entry_memory_max: i64,
    /// The longest time that the node's process has spent on one batch of entries, in milliseconds.
    pub apply_time_max_ms: u64,
    /// The node's applied index when it opened its current database. `apply_time_max_ms` covers only the entries after
    /// this index. The earlier entries were applied by a previous process, or were part of a received database.
    pub opened_at_index: u64,
    /// The requests that have recently crashed a leader, as far as the node knows.
    pub request_crashes: Vec<RequestCrash>,
    pub fitness: Fitness,
}

impl ReplicaHealth {
    /// Loads the quarantine state and the origin of the `current` generation from the data directory.
    pub(crate) fn open(config: &Config, current: &Generation) -> Result<Self, Error> {
        let quarantine = Quarantine::open(&config.dir, current.number())?;
        let origin = match DatabaseOrigin::read(current.dir())? {
            OriginStatus::Local => None,
            OriginStatus::Received(origin) => Some(origin),
            OriginStatus::Unusable(reason) => {
                quarantine.enter(current.number(), &reason);
                None
            }
        };
        Ok(Self {
            quarantine,
            corruption: KnownCorruption::open(&config.dir)?,
            pending_feed_reset: PendingFeedReset::open(&config.dir)?,
            verifier: Verifier::open(&config.dir, current.number()),
            sqlite_version: config.sqlite_version.clone(),
            state: Mutex::new(State {
                origin,
                ..State::default()
            }),
            ..Self::default()
        })
    }

    /// Returns whether this node is in quarantine. Cheap enough to call for every request.
    pub(crate) fn is_quarantined(&self) -> bool {
        self.quarantine.is_active()
    }

    /// Fails with [`Error::Quarantined`] if this node must not serve reads or accept writes.
    pub(crate) fn check_quarantine(&self) -> Result<(), Error> {
        match self.quarantine.reason() {
            Some(reason) => Err(Error::Quarantined(reason)),
            None => Ok(()),
        }
    }

    /// Handles a failure of the write connection. Enters quarantine if the database is corrupt and another voter can
    /// supply a copy. Ignores an interrupt if the node is already in quarantine.
    ///
    /// # Errors
    ///
    /// For any other failure, returns the reason with which the caller must stop the node (invariant D4).
    pub(crate) fn quarantine_if_corrupt(
        &self,
        error: &sqlite::Error,
        databases: &Databases,
        has_other_voters: bool,
    ) -> Result<(), String> {
        if matches!(error, sqlite::Error::Interrupted) && self.is_quarantined() {
            return Ok(());
        }
        let reason = format!("apply: {}", error_chain(error));
        if !matches!(error, sqlite::Error::CorruptDatabase { .. }) {
            return Err(reason);
        }
        if !has_other_voters {
            return Err(format!("{reason}; {ONLY_VOTER_CORRUPT_HINT}"));
        }
        self.quarantine.enter(databases.current().number(), &reason);
        Ok(())
    }

    /// Interrupts the committed entry that is being applied, if this node is in quarantine. The entry may never finish
    /// on a diverged database, and a resync replaces that database anyway.
    pub(crate) fn interrupt_if_quarantined(&self, applier: &ApplyStatus) {
        applier.interrupt_if(|| self.is_quarantined());
    }

    /// Returns this node's report on its own database. Only the hashes, the SQLite version, the fitness and the
    /// quarantine and verification state are set. The caller fills in the other fields.
    pub(crate) fn report(&self) -> HealthReport {
        let fitness = self.state.lock().fitness;
        let origin = self.state.lock().origin.clone();
        HealthReport {
            fitness,
            state_hashes: self.state_hashes.all(),
            quarantine: self.quarantine.reason(),
            is_suspect: self.is_suspect.load(Ordering::Relaxed) || self.is_pass_queued(),
            pass: self.verifier.report(),
            source: origin.as_ref().map(|origin| origin.source),
            root: origin.as_ref().map(|origin| origin.root),
            sqlite_version: self.sqlite_version.clone(),
            release: RELEASE.to_owned(),
            entry_memory_max: i64::MAX,
            ..HealthReport::default()
        }
    }

    /// Returns the [`DatabaseOrigin::root`] of this node's database, or `None` if it is not an unconfirmed copy.
    pub(crate) fn origin_root(&self) -> Option<NodeId> {
        self.state.lock().origin.as_ref().map(|origin| origin.root)
    }

    /// Replaces the stored peer reports. This discards the previous reports of peers that did not respond.
    pub(crate) fn set_peer_reports(&self, reports: BTreeMap<NodeId, HealthReport>) {
        self.state.lock().peers = reports;
    }

    /// Sets the fitness that this node reports to its peers.
    pub(crate) fn set_fitness(&self, fitness: Fitness) {
        self.state.lock().fitness = fitness;
    }

    /// Returns the fitness in the last report of `peer`, or `None` if the peer did not respond.
    pub(crate) fn peer_fitness(&self, peer: NodeId) -> Option<Fitness> {
        self.state.lock().peers.get(&peer).map(|report| report.fitness)
    }

    /// Returns whether `peer` reported that it is in quarantine. Such a node must not become the leader.
    pub(crate) fn is_peer_quarantined(&self, peer: NodeId) -> bool {
        let state = self.state.lock();
        state.peers.get(&peer).is_some_and(|report| report.quarantine.is_some())
    }

    /// Returns whether `peer` reported that it is blocked on a log entry, e.g. because applying the entry crashed its
    /// process.
    pub(crate) fn has_blocked_entry(&self, peer: NodeId) -> bool {
        let state = self.state.lock();
        state
            .peers
            .get(&peer)
            .is_some_and(|report| report.blocked_index.is_some())
    }

    /// Returns whether the latest integrity check that `peer` reported found its database intact.
    pub(crate) fn is_known_intact(&self, peer: NodeId) -> bool {
        let state = self.state.lock();
        let hashes = state
            .peers
            .get(&peer)
            .into_iter()
            .flat_map(|report| &report.state_hashes);
        let checks = hashes.filter(|hash| hash.kind == HashKind::IntegrityCheck);
        checks
            .max_by_key(|hash| hash.index)
            .is_some_and(|hash| hash.hash == INTACT)
    }

    /// Returns whether any of `members` is able to apply entries, i.e. last reported neither a blocked entry nor a
    /// quarantine.
    pub(crate) fn can_any_apply_entries(&self, members: impl IntoIterator<Item = NodeId>) -> bool {
        let state = self.state.lock();
        let is_applying = |report: &HealthReport| report.blocked_index.is_none() && report.quarantine.is_none();
        members
            .into_iter()
            .any(|id| state.peers.get(&id).is_some_and(is_applying))
    }

    /// Returns whether `peer` has applied the entry at `index` and is not in quarantine, according to its last report.
    pub(crate) fn has_applied(&self, peer: NodeId, index: u64) -> bool {
        let state = self.state.lock();
        let has_entry = |report: &HealthReport| report.applied >= index && report.quarantine.is_none();
        state.peers.get(&peer).is_some_and(has_entry)
    }

    /// Summarizes the health of this node's database for status reporting. `now_us` is the wall-clock time.
    pub(crate) fn summary(&self, now_us: i64) -> DatabaseHealth {
        let (quarantines, last_quarantine) = self.quarantine.history();
        let mut sqlite_versions = BTreeSet::from([self.sqlite_version.clone()]);
        sqlite_versions.extend(
            self.state
                .lock()
                .peers
                .values()
                .map(|report| report.sqlite_version.clone()),
        );
        DatabaseHealth {
            quarantine: self.quarantine.reason(),
            quarantines,
            last_quarantine,
            corruption: self.corruption.problem(),
            resyncs: self.resyncs.load(Ordering::Relaxed),
            effect: self.state_hashes.last(HashKind::Effect),
            content: self.state_hashes.last(HashKind::Content),
            internal_state: self.state_hashes.last(HashKind::InternalState),
            integrity_check: self.state_hashes.last(HashKind::IntegrityCheck),
            verification: self.verifier.status(now_us),
            hashing: self.hash_requests.progress(),
            sqlite_versions,
        }
    }

    /// Requests a cluster-wide verification, and logs `reason`.
    pub(crate) fn request_verification(&self, reason: &str) {
        if !self.is_suspect.swap(true, Ordering::Relaxed) {
            warn!(reason, "requesting verification on all nodes");
        }
    }

    /// Requests another pass after the running one, without the delay that applies to automatic requests.
    pub(crate) fn queue_pass(&self) {
        self.is_pass_queued.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_pass_queued(&self) -> bool {
        self.is_pass_queued.load(Ordering::Relaxed)
    }

    /// Records that a pass has started at the beginning of the database, which satisfies all earlier requests.
    fn record_verification_start(&self) {
        self.is_suspect.store(false, Ordering::Relaxed);
        self.is_pass_queued.store(false, Ordering::Relaxed);
        self.state.lock().last_verification = Some(Instant::now());
    }

    /// Returns when this node last started a verification.
    pub(crate) fn last_verification(&self) -> Option<Instant> {
        self.state.lock().last_verification
    }

    /// Resets the health state after `current` has durably replaced this node's database.
    pub(crate) fn reset_after_switch(&self, current: &Generation) -> Result<(), Error> {
        self.verifier.set_generation(current.number());
        {
            let mut state = self.state.lock();
            self.state_hashes.clear();
            state.origin = match DatabaseOrigin::read(current.dir())? {
                OriginStatus::Received(origin) => Some(origin),
                // The origin file was written just before the switch, so these cases are unexpected. If the file is
                // corrupt, the next startup detects that and enters quarantine.
                OriginStatus::Local | OriginStatus::Unusable(_) => None,
            };
            // A received database shares one vote with its source until it is verified. A new or lagging node waits for
            // the next scheduled pass, because every node has to read its whole database. After a quarantine, another
            // fault is more likely, and could be repaired automatically only with an independent vote.
            self.is_suspect.store(self.quarantine.is_active(), Ordering::Relaxed);
        }
        // A node that is not in quarantine had no intact copy to compare with, and may have received the same corruption.
        if self.quarantine.is_active() {
            self.corruption.clear();
        }
        if let Err(error) = self.quarantine.leave() {
            // The leftover quarantine file is harmless, because it refers to the previous generation.
            warn!(%error, "could not remove obsolete quarantine file");
        }
        Ok(())
    }

    /// Records that peers have confirmed this node's hashes, so that a received database counts as an independent vote
    /// in consistency checks from now on. `epoch` identifies the database from which the hashes were computed. Does
    /// nothing if that database has since been replaced.
    pub(crate) fn mark_confirmed(&self, epoch: u64) {
        let mut state = self.state.lock();
        if self.state_hashes.epoch() == epoch
            && let Some(origin) = state.origin.take()
        {
            origin.remove();
        }
    }
}

/// Describes a kind of hash for use in messages.
pub(crate) fn describe_hash_kind(kind: HashKind) -> &'static str {
    match kind {
        HashKind::Effect => "the effect hash",
        HashKind::Range | HashKind::Content => "the content hash",
        HashKind::InternalState => "the metadata hash (idempotency keys and loads)",
        HashKind::IntegrityCheck => "SQLite's integrity check",
    }
}

const QUARANTINE_FILE: &str = "quarantine";
pub(crate) const QUARANTINE_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLQTN",
    version: 1,
};

/// The contents of the `quarantine` file.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct QuarantineRecord {
    /// The number of the database generation that is corrupt or has diverged. Each replacement of a node's database
    /// creates a new generation.
    #[prost(uint64, tag = "1")]
    generation: u64,
    /// A human-readable reason for the quarantine.
    #[prost(string, tag = "2")]
    reason: String,
}

/// Prevents a node with a corrupt or diverged database from serving requests until the database is replaced.
///
/// The state is persisted in the `quarantine` file in the data directory, which names the bad generation. Switching to
/// another generation therefore ends the quarantine atomically, even if the node crashes before it removes the file.
/// See docs/internals/formats.md for the file format.
///
/// ```text
///  problem detected ──► file written and fsynced ──► no reads, leadership or apply ──► new generation ──► file removed
///                                                    (a restart here resumes the quarantine)
/// ```
#[derive(Debug, Default)]
pub(crate) struct Quarantine {
    /// `None` in tests, which do not persist the state.
    path: Option<PathBuf>,
    /// Mirrors `reason.is_some()` without a lock, because every request checks it.
    is_active: AtomicBool,
    reason: Mutex<Option<String>>,
    /// How many times this process has entered quarantine, including at startup, and the most recent reason.
    history: Mutex<(u64, String)>,
    /// The generation named in the file, or `None` if the file is missing or unreadable.
    persisted_generation: Mutex<Option<u64>>,
}

impl Quarantine {
    /// Loads the quarantine state of `generation` from the data directory. Removes the file if it refers to a different
    /// generation.
    ///
    /// A corrupt file keeps the node in quarantine, because only a quarantined node writes that file.
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidDataDir`] if a newer version wrote the file.
    pub(crate) fn open(dir: &Path, generation: u64) -> Result<Self, Error> {
        let path = dir.join(QUARANTINE_FILE);
        let (reason, persisted_generation) = match QUARANTINE_FORMAT.read::<QuarantineRecord>(&path) {
            Ok(Some(record)) if record.generation == generation => (Some(record.reason), Some(generation)),
            Ok(Some(_)) => {
                state_file::remove(&path)?;
                (None, None)
            }
            Ok(None) => (None, None),
            Err(corruption @ state_file::Error::Corrupt { .. }) => (Some(reason_for_corrupt_file(&corruption)), None),
            Err(error) => return Err(error.into()),
        };
        if let Some(reason) = &reason {
            error!(%reason, "node is in quarantine and serves no requests until it has resynced");
        }
        let history = reason.clone().map_or((0, String::new()), |reason| (1, reason));
        Ok(Self {
            path: Some(path),
            is_active: AtomicBool::new(reason.is_some()),
            reason: Mutex::new(reason),
            history: Mutex::new(history),
            persisted_generation: Mutex::new(persisted_generation),
        })
    }

    /// Reads the quarantined generation and the reason from a stopped node's data directory, without modifying it.
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidDataDir`] if the file is corrupt or a newer version wrote it.
    pub(crate) fn read_offline(dir: &Path) -> Result<Option<(u64, String)>, Error> {
        let path = dir.join(QUARANTINE_FILE);
        match QUARANTINE_FORMAT.read::<QuarantineRecord>(&path) {
            Err(state_file::Error::Corrupt { path, what }) => Err(Error::InvalidDataDir {
                what: format!("{what}: the node will start in quarantine"),
                path,
            }),
            read => Ok(read?.map(|record| (record.generation, record.reason))),
        }
    }

    /// Returns whether the node is in quarantine.
    pub(crate) fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Acquire)
    }

    /// Returns the reason for the quarantine, or `None` if the node is not in quarantine.
    pub(crate) fn reason(&self) -> Option<String> {
        self.reason.lock().clone()
    }

    /// Returns how many times this process has been in quarantine, and the most recent reason.
    fn history(&self) -> (u64, String) {
        self.history.lock().clone()
    }

    /// Puts the node in quarantine because database generation `generation` is corrupt or has diverged. Does nothing if
    /// the node is already in quarantine.
    ///
    /// Blocks for two fsyncs. The quarantine is durable on return, unless the quarantine file could not be written.
    /// That failure is only logged.
    pub(crate) fn enter(&self, generation: u64, reason: &str) {
        if self.is_active() {
            return;
        }
        // Update the in-memory state first, so that the node stops serving before the slow file write.
        *self.reason.lock() = Some(reason.to_owned());
        self.is_active.store(true, Ordering::Release);
        {
            let mut history = self.history.lock();
            *history = (history.0 + 1, reason.to_owned());
        }
        error!(%reason, "entering quarantine; no requests are served until this node has resynced");
        self.persist(generation);
    }

    /// Ensures that the quarantine file names the current `generation`. Blocks if the file has to be written, and does
    /// nothing if the node is not in quarantine.
    ///
    /// The file can be out of date for two reasons: an earlier write of the file failed, or a `/db/load` that was
    /// already being applied has since replaced the quarantined database.
    pub(crate) fn persist(&self, generation: u64) {
        let mut persisted_generation = self.persisted_generation.lock();
        let Some(reason) = self.reason() else { return };
        if *persisted_generation == Some(generation) {
            return;
        }
        let Some(path) = self.path.as_deref() else {
            return;
        };
        match QUARANTINE_FORMAT.write(path, &QuarantineRecord { generation, reason }) {
            Ok(()) => *persisted_generation = Some(generation),
            Err(error) => {
                error!(%error, path = %path.display(), "could not write quarantine file; will retry, but a restart before the file is written would \
                     end the quarantine");
            }
        }
    }

    /// Ends the quarantine after another generation has durably replaced the database.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be removed. That is harmless, because the file refers to the previous generation.
    fn leave(&self) -> Result<(), Error> {
        // Keep the lock until the file is removed, so that `persist` cannot recreate the file concurrently.
        let mut persisted_generation = self.persisted_generation.lock();
        if !self.is_active() {
            return Ok(());
        }
        *self.reason.lock() = None;
        self.is_active.store(false, Ordering::Release);
        *persisted_generation = None;
        info!("leaving quarantine");
        Ok(self.path.as_deref().map_or(Ok(()), state_file::remove)?)
    }
}

/// Returns the reason to report when the quarantine file is corrupt.
fn reason_for_corrupt_file(corruption: &state_file::Error) -> String {
    format!(
        "{corruption}, so the original reason for the quarantine is unknown; if this node cannot resync from \
         another node, remove that file"
    )
}

const FEED_RESET_FILE: &str = "feed-reset";
pub(crate) const FEED_RESET_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLFRS",
    version: 1,
};

/// A durable flag that is set while this node must still request a change feed reset from the leader, because its
/// quarantine ended without one. The flag is the existence of the `feed-reset` file in the data directory.
#[derive(Debug, Default)]
pub(crate) struct PendingFeedReset {
    /// `None` in tests, which do not persist the state.
    path: Option<PathBuf>,
    /// Number of quarantines that have ended since the file was created. The lock is held while the file changes.
    count: Mutex<u64>,
}

impl PendingFeedReset {
    fn open(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(FEED_RESET_FILE);
        let is_pending = match FEED_RESET_FORMAT.read::<()>(&path) {
            Err(state_file::Error::Corrupt { .. }) => true,
            read => read?.is_some(),
        };
        Ok(Self {
            path: Some(path),
            count: Mutex::new(u64::from(is_pending)),
        })
    }

    /// Durably records that a reset is needed. Blocks for two fsyncs, and fails if the file cannot be written.
    pub(crate) fn record(&self) -> Result<(), Error> {
        let mut count = self.count.lock();
        if let Some(path) = &self.path {
            FEED_RESET_FORMAT.write(path, &())?;
        }
        *count += 1;
        Ok(())
    }

    /// Returns the number of quarantines that still need a reset. One reset covers all of them.
    pub(crate) fn count(&self) -> u64 {
        *self.count.lock()
    }

    /// Removes the reminder after a reset was committed, unless another quarantine has ended since [`Self::count`]
    /// returned `count_before_reset`.
    pub(crate) fn clear(&self, count_before_reset: u64) {
        let mut count = self.count.lock();
        if *count != count_before_reset {
            return;
        }
        *count = 0;
        if let Err(error) = self.path.as_deref().map_or(Ok(()), state_file::remove) {
            warn!(%error, "could not remove the feed-reset file; a restart will reset the change feed again");
        }
    }
}

const ORIGIN_FILE: &str = "origin";
pub(crate) const ORIGIN_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLORG",
    version: 1,
};

/// The contents of the `origin` file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct OriginRecord {
    /// The node that sent the database, or 0 for an empty placeholder that replaces a lost database.
    #[prost(fixed64, tag = "1")]
    source: u64,
    /// Index of the last entry in the database.
    #[prost(uint64, tag = "2")]
    index: u64,
    /// See [`DatabaseOrigin::root`]. 0 stands for `source`.
    #[prost(fixed64, tag = "3")]
    root: u64,
}

/// Where the current database came from.
#[derive(Clone, Debug, PartialEq, Eq)]
enum OriginStatus {
    /// This node applied all entries itself, or a verification has confirmed the database.
    Local,
    /// Another node sent the database.
    Received(DatabaseOrigin),
    /// The database must not be served, for the given reason.
    Unusable(String),
}

/// The source of a database that was received from another node and has not been verified yet. Until the copy is
/// verified, the copy and its source count as one vote in consistency checks. Otherwise a diverged node and its copy
/// could outvote a correct node.
///
/// The origin is stored in the `origin` file in the generation's directory, so it takes effect atomically with the
/// switch to that generation. See docs/internals/formats.md for the file format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DatabaseOrigin {
    /// The node that sent the database.
    pub source: NodeId,
    /// The first node in the chain of unconfirmed copies. For example, if a sent its database to b, and b sent it to c,
    /// the root of both copies is a. Nodes a and c then count as one vote even after b has been removed.
    pub root: NodeId,
    path: PathBuf,
}

impl DatabaseOrigin {
    /// Records that the database in `dir` came from `source` and includes all entries through `index`. Must be called
    /// before the database becomes current. `root` is the root of the source's own database, if that is unconfirmed.
    pub(crate) fn record(dir: &Path, source: NodeId, root: Option<NodeId>, index: u64) -> Result<(), Error> {
        let source = source.0;
        let root = root.map_or(0, |root| root.0);
        Ok(ORIGIN_FORMAT.write(&dir.join(ORIGIN_FILE), &OriginRecord { source, index, root })?)
    }

    /// Records that the database in `dir` is an empty placeholder for a lost database. Must be called before the
    /// database becomes current.
    pub(crate) fn record_placeholder(dir: &Path) -> Result<(), Error> {
        Self::record(dir, NodeId(0), None, 0)
    }

    /// Reads the origin of the database in `dir`.
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidDataDir`] if a newer version wrote the file.
    fn read(dir: &Path) -> Result<OriginStatus, Error> {
        let path = dir.join(ORIGIN_FILE);
        Ok(match ORIGIN_FORMAT.read::<OriginRecord>(&path) {
            Ok(None) => OriginStatus::Local,
            Ok(Some(OriginRecord { source: 0, .. })) => OriginStatus::Unusable(
                "this node's database could not be read and was replaced by an empty placeholder".to_owned(),
            ),
            Ok(Some(record)) => OriginStatus::Received(Self {
                source: NodeId(record.source),
                root: NodeId(if record.root == 0 { record.source } else { record.root }),
                path,
            }),
            Err(corruption @ state_file::Error::Corrupt { .. }) => OriginStatus::Unusable(format!(
                "{corruption}, so this database may be an empty placeholder; if this node cannot resync from \
                 another node, inspect the database and remove that file if the data is complete"
            )),
            Err(error) => return Err(error.into()),
        })
    }

    /// Deletes the origin file after a verification has confirmed the database.
    fn remove(self) {
        info!("the database received from another node passed verification");
        if let Err(error) = state_file::remove(&self.path) {
            // The leftover origin file is harmless, because the next verification confirms the database again.
            warn!(%error, "could not remove the origin file of the verified database");
        }
    }
}
