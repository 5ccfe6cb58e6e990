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
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use apply::ApplyStatus;
use apply::state_hash::{HashKind, INTACT, StateHash, StateHashes};
use parking_lot::Mutex;
use prost::Message;
use protocol::entry::ExtensionId;
use sqlite::Generation;
use tracing::warn;

use crate::config::Config;
use crate::database::Databases;
use crate::environment::crash_guard::RequestCrash;
use crate::error::{Error, error_chain};
use crate::health::corruption::KnownCorruption;
use crate::health::feed_reset::PendingFeedReset;
use crate::health::origin::{DatabaseOrigin, OriginStatus};
use crate::health::quarantine::Quarantine;
use crate::health::verification::scan::{HashRequests, ScanResults};
use crate::health::verification::{PassReport, ProgressEstimate, VerificationStatus, Verifier};
use crate::member::NodeId;

pub(crate) mod corruption;
pub(crate) mod feed_reset;
pub(crate) mod origin;
pub(crate) mod quarantine;
pub mod verification;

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
    pub corruption: Arc<KnownCorruption>,
    pub pending_feed_reset: PendingFeedReset,
    pub state_hashes: Arc<StateHashes>,
    pub verifier: Arc<Verifier>,
    pub hash_requests: HashRequests,
    /// Number of resyncs that replaced this node's quarantined database.
    pub resyncs: AtomicU64,
    /// Number of databases from other nodes that this node has installed, as a snapshot or in a resync.
    pub installs: AtomicU64,
    sqlite_version: String,
    /// Peer reports and other state that changes rarely.
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    peers: BTreeMap<NodeId, HealthReport>,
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
            corruption: Arc::new(KnownCorruption::open(&config.dir)?),
            pending_feed_reset: PendingFeedReset::open(&config.dir)?,
            verifier: Arc::new(Verifier::open(&config.dir, current.number())),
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
            is_suspect: self.verifier.is_pass_requested(),
            pass: self.verifier.report(),
            source: origin.as_ref().map(|origin| origin.source),
            root: origin.as_ref().map(|origin| origin.root),
            sqlite_version: self.sqlite_version.clone(),
            release: RELEASE.to_owned(),
            entry_memory_max: i64::MAX,
            ..HealthReport::default()
        }
    }

    /// Returns where the scan of a range records its results.
    pub(crate) fn scan_results(&self) -> ScanResults {
        ScanResults {
            verifier: self.verifier.clone(),
            corruption: self.corruption.clone(),
            state_hashes: self.state_hashes.clone(),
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
            self.verifier
                .is_suspect
                .store(self.quarantine.is_active(), Ordering::Relaxed);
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
