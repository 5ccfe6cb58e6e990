//! The health of this node's database: health reports, quarantine and verification.
//!
//! A database is replaced only on evidence about that database. Other nodes never outvote it, because the result that a
//! client has received may exist on a single node. The module `rules` describes the states of a node, and makes every
//! decision about them. The other modules hold the evidence.
//!
//! Invariants:
//!
//! * Only hashes of the same kind at the same index of the same history are compared.
//! * A [`blocked`] node has published nothing wrong, so its resync affects neither the change feed nor backups.
//! * A quarantined node still votes and acknowledges entries, because its log is unaffected. It does not serve reads,
//!   send its database to other nodes or apply entries. If it is the leader, it transfers leadership.
//! * Corruption quarantines a node only if another copy is intact. Otherwise the node reports it and keeps serving.
//! * A voter that can continue enters quarantine only while another node is the current leader.
//! * A quarantine ends atomically with the durable switch to another database, even if the node crashes. Otherwise
//!   only an operator ends it, by accepting the database, or by recovering the cluster from its last copy.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use apply::ApplyStatus;
use parking_lot::Mutex;
use sqlite::Generation;
use tokio::sync::watch;
use tracing::warn;

use crate::config::Config;
use crate::database::{CurrentChecksums, Databases};
use crate::error::{Error, error_chain};
use crate::health::blocked::BlockedEntry;
use crate::health::condition::{Condition, CopyFailure};
use crate::health::corruption::{CORRUPT_PAGE_HINT, KnownCorruption, describe_checksum_failure};
use crate::health::feed_reset::{PendingFeedReset, ResetCause};
use crate::health::former_database::FormerDatabase;
use crate::health::placeholder::{PLACEHOLDER_REASON, is_placeholder};
use crate::health::quarantine::Quarantine;
use crate::health::report::{BackupReport, Fitness, HealthReport, PeerReports};
use crate::health::rules::LocalFindings;
use crate::health::state_hash::{HashKind, StateHash, StateHashes};
use crate::health::unreproduced::UnreproducedCommit;
use crate::health::verification::scan::{HashRequests, ScanResults};
use crate::health::verification::{ProgressEstimate, VerificationStatus, Verifier};

pub mod blocked;
pub(crate) mod condition;
pub(crate) mod corruption;
pub(crate) mod feed_reset;
pub(crate) mod former_database;
pub(crate) mod placeholder;
pub(crate) mod quarantine;
pub(crate) mod report;
pub(crate) mod rules;
pub mod state_hash;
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
    /// Number of resyncs, each of which has ended a quarantine or got this node past a blocked entry.
    pub resyncs: u64,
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

/// The version of Quorlite that this node reports to its peers.
pub(crate) const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// The hint for a node whose database is corrupt when there is no other voter to resync from.
const ONLY_VOTER_CORRUPT_HINT: &str = "there is no other voter to resync from, so this may be the last copy of the data: back up the data directory, \
     run `quorlited check --reindex` on it to rebuild corrupt indexes, and restart the node; if that does not help, \
     see docs/operations/disaster-recovery.md";

/// Why a resync has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ResyncFailure {
    /// The leader's database does not fit next to this node's.
    NoSpace { missing_bytes: u64 },
    /// Any other failure, with its message.
    Other(String),
}

/// The health of this node's database, and the latest reports from its peers. Shared by the tasks that compare replicas
/// and report status.
#[derive(Debug, Default)]
pub(crate) struct ReplicaHealth {
    pub quarantine: Quarantine,
    pub former_database: FormerDatabase,
    pub corruption: Arc<KnownCorruption>,
    /// Whether the files in the data directory have been deleted, moved or replaced.
    pub is_directory_missing: AtomicBool,
    pub checksums: CurrentChecksums,
    /// Whether this node must not accept writes as the leader; see [`rules::must_await_successor`].
    pub awaits_successor: AtomicBool,
    /// Whether this node must not accept client writes as the leader; see [`rules::needs_blocked_voter`].
    pub needs_blocked_voter: AtomicBool,
    /// See [`LocalFindings::has_failed_verification`].
    pub awaits_quarantine: AtomicBool,
    pub pending_feed_reset: PendingFeedReset,
    pub unreproduced_commit: UnreproducedCommit,
    pub state_hashes: Arc<StateHashes>,
    pub verifier: Arc<Verifier>,
    pub hash_requests: HashRequests,
    /// See [`DatabaseHealth::resyncs`].
    pub resyncs: AtomicU64,
    /// Number of databases from other nodes that this node has installed, as a snapshot or in a resync.
    pub installs: AtomicU64,
    sqlite_version: String,
    /// See [`HealthReport::cluster_version_max`].
    cluster_version_max: u32,
    /// Why the last attempt to resync has failed, while a resync is needed.
    pub resync_failure: Mutex<Option<ResyncFailure>>,
    /// The index of the last entry that has blocked this process, or 0.
    pub last_blocked_index: AtomicU64,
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
    /// Loads the state of the current generation from the data directory.
    pub(crate) fn open(config: &Config, databases: &Databases) -> Result<Self, Error> {
        let current = databases.current();
        let quarantine = Quarantine::open(&config.dir, current.number())?;
        if is_placeholder(&current)? {
            quarantine.enter(current.number(), PLACEHOLDER_REASON);
        }
        Ok(Self {
            quarantine,
            corruption: Arc::new(KnownCorruption::open(&config.dir, &current)?),
            checksums: databases.checksums().clone(),
            pending_feed_reset: PendingFeedReset::open(&config.dir)?,
            unreproduced_commit: UnreproducedCommit::open(&config.dir)?,
            verifier: Arc::new(Verifier::open(&config.dir, current.number())),
            sqlite_version: config.sqlite_version.clone(),
            cluster_version_max: config.cluster_version_max.number(),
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

    /// Returns the parts of this node's health report that describe its database, which is in `condition`.
    pub(crate) fn report(&self, condition: &Condition) -> HealthReport {
        let quarantine_reason = self.quarantine.reason().unwrap_or_default();
        let mut report = HealthReport::new(condition, self.state_hashes.all(), quarantine_reason);
        report.fitness = *self.fitness.lock();
        report.users_digest = *self.users_digest.lock();
        report.wants_verification = self.verifier.is_pass_requested();
        report.unreproduced_index = self.unreproduced_index();
        report.last_pass = self.verifier.last_pass();
        report.pass = self.verifier.report();
        report.sqlite_version = self.sqlite_version.clone();
        report.cluster_version_max = self.cluster_version_max;
        report.release = RELEASE.to_owned();
        report.backup = self.backup_report.lock().clone();
        report
    }

    /// Returns what this node knows about its database, but does not report.
    pub(crate) fn local_findings(&self) -> LocalFindings {
        LocalFindings {
            has_corrupt_page: self.checksums.get().has_corrupt_page(),
            has_failed_verification: self.awaits_quarantine.load(Ordering::Relaxed),
        }
    }

    /// See [`Condition::copy_failure`].
    pub(crate) fn copy_failure(&self) -> Option<CopyFailure> {
        self.resync_failure.lock().as_ref().map(|failure| match failure {
            ResyncFailure::NoSpace { .. } => CopyFailure::NoSpace,
            ResyncFailure::Other(_) => CopyFailure::Other,
        })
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

    /// Returns the last entry through `applied` that has blocked this node or a voter, or that one of them has
    /// overridden. A voter that is still joining counts too.
    pub(crate) fn find_unreproduced_index(&self, applied: u64) -> Option<u64> {
        let peers = self.peers();
        let voters = peers.members.iter().filter(|member| member.voter);
        let reported = voters.filter_map(|member| Some(peers.get(member.peer.id)?.unreproduced_index));
        let indexes = reported.chain([self.unreproduced_index()]);
        indexes.filter(|index| (1..=applied).contains(index)).max()
    }

    /// See [`HealthReport::unreproduced_index`].
    fn unreproduced_index(&self) -> u64 {
        let last_blocked_index = self.last_blocked_index.load(Ordering::Relaxed);
        last_blocked_index.max(self.unreproduced_commit.last_index())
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
            content: self.state_hashes.last(HashKind::Content),
            internal_state: self.state_hashes.last(HashKind::InternalState),
            integrity_check: self.state_hashes.last(HashKind::IntegrityCheck),
            verification: self.verifier.status(now_us),
            hashing: self.hash_requests.progress(),
            sqlite_versions,
        }
    }

    /// Prepares to replace the current database, which has applied the entries through `last_index`. Keeps that
    /// database if it is quarantined, or if it has computed another result for the `blocked` entry. Blocks on the disk.
    ///
    /// Returns the description of the repair, which must be passed to [`Self::reset_after_switch`].
    ///
    /// # Errors
    ///
    /// Fails on a disk error, in which case the database must not be replaced.
    pub(crate) fn prepare_switch(
        &self,
        databases: &Databases,
        last_index: u64,
        blocked: Option<BlockedEntry>,
    ) -> Result<Option<String>, sqlite::Error> {
        let differing = blocked.filter(|blocked| blocked.has_different_result());
        let reason = match (self.quarantine.reason(), differing) {
            (Some(reason), _) => reason,
            (None, Some(BlockedEntry { index, .. })) => sqlite::Error::DifferentResult { index }.to_string(),
            (None, None) => return Ok(blocked.map(|entry| format!("this node could not apply entry {}", entry.index))),
        };
        if matches!(is_placeholder(&databases.current()), Ok(true)) {
            return Ok(Some(reason));
        }
        let kept = FormerDatabase::keep(databases, last_index)?;
        Ok((!self.quarantine.is_requested()).then(|| format!("{reason}; {kept}")))
    }

    /// Resets the health state after `current` has durably replaced this node's database. `repair` is the result of
    /// [`Self::prepare_switch`].
    pub(crate) fn reset_after_switch(&self, current: &Generation, repair: Option<String>) {
        self.verifier.set_generation(current.number());
        self.state_hashes.clear();
        // A verification shows whether a repair has worked. Any other node waits for the next scheduled pass, because
        // every node has to read its whole database.
        let is_quarantined = self.quarantine.is_active();
        self.verifier.wants_pass.store(is_quarantined, Ordering::Relaxed);
        // A node that is not in quarantine had no intact copy to compare with, and may have received the same corruption.
        if is_quarantined {
            self.corruption.clear();
        }
        self.corruption.store_corrupt_pages(current);
        *self.resync_failure.lock() = None;
        if let Some(description) = repair {
            self.former_database.record_repair(description);
        }
        if let Err(error) = self.quarantine.leave() {
            // The leftover quarantine file is harmless, because it refers to the previous generation.
            warn!(%error, "could not remove obsolete quarantine file");
        }
    }

    /// Ends any quarantine of the `current` database, which has the last copy of a write and is now the cluster's only
    /// copy. Like any database without an intact copy, it is verified, and corruption is reported as a problem.
    pub(crate) fn release_last_copy(&self, current: &Generation) -> Result<(), Error> {
        let Some(reason) = self.quarantine.reason() else {
            return Ok(());
        };
        if is_placeholder(current)? {
            return Ok(());
        }
        warn!(%reason, "ending the quarantine because the cluster was recovered from this node; check its data");
        self.verifier.request_pass("this node's database was in quarantine");
        self.quarantine.leave()
    }

    /// Durably records that this node is about to apply the entries from `index` through `last_index` with its own
    /// results. Blocks for four fsyncs.
    ///
    /// # Errors
    ///
    /// Fails if a file cannot be written, in which case the override must not begin.
    pub(crate) fn record_override(&self, index: u64, last_index: u64) -> Result<(), Error> {
        self.unreproduced_commit.record(index, last_index)?;
        self.pending_feed_reset.record(ResetCause::Override)
    }
}

/// Describes a kind of hash for use in messages.
pub(crate) fn describe_hash_kind(kind: HashKind) -> &'static str {
    match kind {
        HashKind::Range | HashKind::Content => "the content hash",
        HashKind::InternalState => "the metadata hash (idempotency keys and loads)",
        HashKind::IntegrityCheck | HashKind::FullTextCheck => "SQLite's integrity check",
    }
}
