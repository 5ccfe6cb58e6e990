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
//! * Only hashes of the same kind at the same index of the same history are compared. A majority of all voters decides
//!   which hash is correct. Without a majority, the nodes only report a problem.
//! * A mismatch with the result that the leader has recorded in an entry quarantines no node. It starts a verification.
//! * A quarantined node still votes and acknowledges entries, because its log is unaffected. It does not serve reads,
//!   send its database to other nodes or apply entries. If it is the leader, it transfers leadership.
//! * Corruption quarantines a node only if another copy is intact. Otherwise the node reports it and keeps serving.
//! * A quarantine ends atomically with the durable switch to another database, even if the node crashes. Otherwise
//!   it ends only if the cluster is recovered from this node because it has the last copy of a write.
//! * When hashes are compared, a node that received its database from a peer and that peer together count as one vote,
//!   until a complete [`verification`] pass confirms the received database.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use apply::state_hash::{HashKind, StateHash, StateHashes};
use apply::{ApplyStatus, Mismatch};
use parking_lot::Mutex;
use sqlite::Generation;
use tokio::sync::watch;
use tracing::warn;

use crate::config::Config;
use crate::database::{CurrentChecksums, Databases};
use crate::error::{Error, error_chain};
use crate::health::corruption::{CORRUPT_PAGE_HINT, KnownCorruption, describe_checksum_failure};
use crate::health::feed_reset::PendingFeedReset;
use crate::health::former_database::FormerDatabase;
use crate::health::origin::{DatabaseOrigin, OriginStatus};
use crate::health::quarantine::Quarantine;
use crate::health::report::{BackupReport, Fitness, HealthReport, PeerReports};
use crate::health::unreproduced::{OwnMembership, UnreproducedCommit};
use crate::health::verification::scan::{HashRequests, ScanResults};
use crate::health::verification::{ProgressEstimate, VerificationStatus, Verifier};
use crate::member::NodeId;

pub(crate) mod corruption;
pub(crate) mod feed_reset;
pub(crate) mod former_database;
pub(crate) mod origin;
pub(crate) mod quarantine;
pub(crate) mod report;
pub(crate) mod unreproduced;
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
    /// Describes the corrupt pages of this node's database, or else the corruption that the latest verification found.
    /// Unless the node is in quarantine, no intact copy is known. This state survives a restart.
    pub corruption: Option<String>,
    /// The state of the page checksums.
    pub checksums: ChecksumStatus,
    /// Number of resyncs that replaced this node's quarantined database.
    pub resyncs: u64,
    /// The latest effect hash, which covers the effects of all writes so far.
    pub effect: Option<StateHash>,
    /// The content hash of the last verification pass that this process has completed. It covers all user data.
    pub content: Option<StateHash>,
    /// The hash of Quorlite's system tables from the latest verification. It covers the replica state (e.g. membership
    /// and settings), idempotency keys, and unfinished `/db/load` imports.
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

/// The state of a node's page checksums. See [`sqlite::PageChecksums`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChecksumStatus {
    /// Number of reads that have failed a checksum since the node was opened.
    pub mismatch_count: u64,
    /// Whether a page of the current database or a frame of its WAL is corrupt.
    pub has_corrupt_page: bool,
    /// Whether the checksums were rebuilt, and no other node has confirmed the content yet.
    pub is_unconfirmed: bool,
    /// Whether the database file is not verified, because the disk had no space for its checksums.
    pub is_unchecked: bool,
}

/// The reason for a quarantine that an operator has requested.
pub(crate) const REQUESTED_RESYNC_REASON: &str = "an operator requested a resync";

/// The beginning of the reason for a quarantine that only skips a blocked entry.
pub(crate) const BLOCKED_ENTRY_REASON: &str = "this node cannot apply entry";

const UNREPRODUCED_REASON: &str = "a committed entry had another result than on the leader";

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
    pub former_database: FormerDatabase,
    pub corruption: Arc<KnownCorruption>,
    pub checksums: CurrentChecksums,
    /// Whether this node must not accept writes as the leader; see `node::tasks::leadership::write_gate`.
    pub awaits_successor: AtomicBool,
    pub pending_feed_reset: PendingFeedReset,
    pub unreproduced_commit: UnreproducedCommit,
    pub state_hashes: Arc<StateHashes>,
    pub verifier: Arc<Verifier>,
    pub hash_requests: HashRequests,
    /// Number of resyncs that replaced this node's quarantined database.
    pub resyncs: AtomicU64,
    /// Number of databases from other nodes that this node has installed, as a snapshot or in a resync.
    pub installs: AtomicU64,
    sqlite_version: String,
    /// See [`HealthReport::cluster_version_max`].
    cluster_version_max: u32,
    origin: Mutex<Option<DatabaseOrigin>>,
    /// The entry of this node's own term for which a majority has computed another result; see [`Self::is_outvoted`].
    outvoted_index: Mutex<Option<u64>>,
    /// See [`HealthReport::users_digest`].
    pub users_digest: Mutex<Option<u64>>,
    /// The fitness that this node reports to its peers.
    pub fitness: Mutex<Fitness>,
    pub backup_report: Mutex<BackupReport>,
    /// The peers' latest reports. Each round replaces the previous one, including the reports of peers that did not
    /// respond.
    pub peer_reports: watch::Sender<Arc<PeerReports>>,
}

impl ReplicaHealth {
    /// Loads the quarantine state and the origin of the current generation from the data directory.
    pub(crate) fn open(config: &Config, databases: &Databases) -> Result<Self, Error> {
        let current = databases.current();
        let quarantine = Quarantine::open(&config.dir, current.number())?;
        let origin = match DatabaseOrigin::read(current.dir())? {
            OriginStatus::Local => None,
            OriginStatus::Received(origin) => Some(origin),
            OriginStatus::Unusable(reason) => {
                quarantine.enter(current.number(), &reason);
                None
            }
        };
        let verifier = Arc::new(Verifier::open(&config.dir, current.number()));
        let unreproduced_commit = UnreproducedCommit::open(&config.dir)?;
        // The previous process may have stopped before a verification could determine which node has diverged.
        if unreproduced_commit.description().is_some() {
            verifier.request_pass(UNREPRODUCED_REASON);
        }
        Ok(Self {
            quarantine,
            corruption: Arc::new(KnownCorruption::open(&config.dir, &current)?),
            checksums: databases.checksums().clone(),
            pending_feed_reset: PendingFeedReset::open(&config.dir)?,
            unreproduced_commit,
            verifier,
            sqlite_version: config.sqlite_version.clone(),
            cluster_version_max: config.cluster_version_max.number(),
            origin: Mutex::new(origin),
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
        self.corruption.store_corrupt_pages(&databases.current());
        if !has_other_voters && self.checksums.get().has_corrupt_page() {
            return Err(format!(
                "{reason}; there is no other voter to resync from, so {CORRUPT_PAGE_HINT}"
            ));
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
        let fitness = *self.fitness.lock();
        let origin = self.origin.lock().clone();
        HealthReport {
            fitness,
            users_digest: *self.users_digest.lock(),
            state_hashes: self.state_hashes.all().into_iter().map(Into::into).collect(),
            quarantine: self.quarantine.reason(),
            is_suspect: self.verifier.is_pass_requested(),
            is_corrupt: self.describe_corruption().is_some(),
            is_unconfirmed: self.checksums.get().is_unconfirmed(),
            mismatch: self.unreproduced_commit.report(),
            pass: self.verifier.report(),
            source: origin.as_ref().map(|origin| origin.source.0),
            root: origin.as_ref().map(|origin| origin.root.0),
            sqlite_version: self.sqlite_version.clone(),
            cluster_version_max: self.cluster_version_max,
            release: RELEASE.to_owned(),
            backup: self.backup_report.lock().clone(),
            ..HealthReport::default()
        }
    }

    /// See [`DatabaseHealth::corruption`].
    pub(crate) fn describe_corruption(&self) -> Option<String> {
        describe_checksum_failure(&self.checksums.get()).or_else(|| self.corruption.problem())
    }

    /// Returns where the scan of a range records its results.
    pub(crate) fn scan_results(&self) -> ScanResults {
        ScanResults {
            verifier: self.verifier.clone(),
            corruption: self.corruption.clone(),
            checksums: self.checksums.get(),
            state_hashes: self.state_hashes.clone(),
        }
    }

    /// Returns the [`DatabaseOrigin::root`] of this node's database, or `None` if it is not an unconfirmed copy.
    pub(crate) fn origin_root(&self) -> Option<NodeId> {
        self.origin.lock().as_ref().map(|origin| origin.root)
    }

    /// Returns the peers' latest reports.
    pub(crate) fn peers(&self) -> Arc<PeerReports> {
        self.peer_reports.borrow().clone()
    }

    /// Summarizes the health of this node's database for status reporting. `now_us` is the wall-clock time.
    pub(crate) fn summary(&self, now_us: i64) -> DatabaseHealth {
        let (quarantines, last_quarantine) = self.quarantine.history();
        let mut sqlite_versions = BTreeSet::from([self.sqlite_version.clone()]);
        sqlite_versions.extend(
            self.peers()
                .reports
                .values()
                .map(|report| report.sqlite_version.clone()),
        );
        let checksums = self.checksums.get();
        DatabaseHealth {
            quarantine: self.quarantine.reason(),
            quarantines,
            last_quarantine,
            corruption: self.describe_corruption(),
            checksums: ChecksumStatus {
                mismatch_count: checksums.mismatch_count(),
                has_corrupt_page: checksums.has_corrupt_page() || checksums.has_corrupt_frame(),
                is_unconfirmed: checksums.is_unconfirmed(),
                is_unchecked: checksums.is_unchecked(),
            },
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

    /// Returns whether `current` is quarantined because of its content, and is not the placeholder of a lost database.
    pub(crate) fn is_worth_keeping(&self, current: &Generation) -> bool {
        let is_suspect = self
            .quarantine
            .reason()
            .is_some_and(|reason| reason != REQUESTED_RESYNC_REASON && !reason.starts_with(BLOCKED_ENTRY_REASON));
        is_suspect && !matches!(describe_missing_data(current), Ok(Some(_)))
    }

    /// Resets the health state after `current` has durably replaced this node's database.
    pub(crate) fn reset_after_switch(&self, current: &Generation) -> Result<(), Error> {
        self.verifier.set_generation(current.number());
        {
            let mut origin = self.origin.lock();
            self.state_hashes.clear();
            *origin = match DatabaseOrigin::read(current.dir())? {
                OriginStatus::Received(origin) => Some(origin),
                // The origin file was written just before the switch, so these cases are unexpected. If the file is
                // corrupt, the next startup detects that and enters quarantine.
                OriginStatus::Local | OriginStatus::Unusable(_) => None,
            };
            // A received database shares one vote with its source until it is verified. A new or lagging node waits for
            // the next scheduled pass, because every node has to read its whole database. After a quarantine, another
            // fault is more likely, and could be repaired automatically only with an independent vote.
            let awaits_confirmation = self.unreproduced_commit.find_index_before_join().is_some();
            self.verifier
                .is_suspect
                .store(self.quarantine.is_active() || awaits_confirmation, Ordering::Relaxed);
        }
        self.unreproduced_commit.clear_report();
        *self.outvoted_index.lock() = None;
        // A node that is not in quarantine had no intact copy to compare with, and may have received the same corruption.
        if self.quarantine.is_active() {
            self.corruption.clear();
        }
        self.corruption.store_corrupt_pages(current);
        // A snapshot that only skips entries is not a repair, and may lack the leader's result too.
        let is_repair = |reason: String| !reason.starts_with(BLOCKED_ENTRY_REASON);
        if self.quarantine.reason().is_some_and(is_repair) {
            self.unreproduced_commit.clear();
        }
        if let Err(error) = self.quarantine.leave() {
            // The leftover quarantine file is harmless, because it refers to the previous generation.
            warn!(%error, "could not remove obsolete quarantine file");
        }
        Ok(())
    }

    /// Ends any quarantine of the `current` database, which has the last copy of a write and is now the cluster's only
    /// copy. Like any database without an intact copy, it is verified, and corruption is reported as a problem.
    pub(crate) fn release_last_copy(&self, current: &Generation) -> Result<(), Error> {
        let Some(reason) = self.quarantine.reason() else {
            return Ok(());
        };
        if describe_missing_data(current)?.is_some() {
            return Ok(());
        }
        warn!(%reason, "ending the quarantine because the cluster was recovered from this node; check its data");
        self.verifier.request_pass("this node's database was in quarantine");
        self.quarantine.leave()
    }

    /// Records that peers have confirmed this node's hashes in the pass that ended at `index`, so that a received database
    /// counts as an independent vote in consistency checks from now on. `epoch` identifies the database from which the
    /// hashes were computed. Does nothing if that database has since been replaced.
    pub(crate) fn mark_confirmed(&self, epoch: u64, index: u64) {
        let mut origin = self.origin.lock();
        if self.state_hashes.epoch() != epoch {
            return;
        }
        if let Some(origin) = origin.take() {
            origin.remove();
        }
        drop(origin);
        let pass = self.verifier.report();
        if pass.finished_index == index {
            self.unreproduced_commit.confirm(pass.pass_index);
        }
    }

    /// Records that this node could not reproduce the leader's result, and requests a verification. The node does not
    /// enter quarantine, because the leader may be the node that has diverged.
    pub(crate) fn record_mismatch(&self, mismatch: &Mismatch, membership: OwnMembership) -> Result<(), sqlite::Error> {
        if self.unreproduced_commit.record(mismatch, membership)? {
            self.verifier.request_pass(UNREPRODUCED_REASON);
        }
        Ok(())
    }

    /// Records that a majority of the voters agree with each other against this leader's result of the entry at `index`.
    pub(crate) fn mark_outvoted(&self, index: u64) {
        *self.outvoted_index.lock() = Some(index);
    }

    /// Returns whether this node has been [outvoted](Self::mark_outvoted), and the verification that decides which nodes
    /// have diverged has not ended yet. Writes that it acknowledged as the leader would probably be lost.
    pub(crate) fn is_outvoted(&self) -> bool {
        let mut outvoted_index = self.outvoted_index.lock();
        outvoted_index.take_if(|index| {
            let pass = self.verifier.report();
            pass.pass_index > *index && !pass.wants_range && pass.reads.is_none()
        });
        outvoted_index.is_some()
    }
}

/// Returns the reason if the `current` database may be an empty placeholder for a lost database.
pub(crate) fn describe_missing_data(current: &Generation) -> Result<Option<String>, Error> {
    Ok(match DatabaseOrigin::read(current.dir())? {
        OriginStatus::Unusable(reason) => Some(reason),
        OriginStatus::Local | OriginStatus::Received(_) => None,
    })
}

/// Describes a kind of hash for use in messages.
pub(crate) fn describe_hash_kind(kind: HashKind) -> &'static str {
    match kind {
        HashKind::Effect => "the effect hash",
        HashKind::Range | HashKind::Content => "the content hash",
        HashKind::InternalState => "the metadata hash (idempotency keys and loads)",
        HashKind::IntegrityCheck | HashKind::FullTextCheck => "SQLite's integrity check",
    }
}
