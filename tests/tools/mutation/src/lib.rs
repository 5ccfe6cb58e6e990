//! Mutation testing for the simulator: disables one safeguard, to confirm that the checkers detect the resulting bug.
//!
//! For example, `quorlite-sim --mutate no-log-flush` skips the log's fsyncs. If no seed then reports a lost write, the
//! simulator has a blind spot.
//!
//! ```text
//!  quorlite-sim --mutate NAME ─► activate ─► production code checks is_active(…) and skips the safeguard
//! ```
//!
//! Only debug builds that include the simulator contain this code; see `protocol::fault!`. In those builds, every
//! safeguard is enabled until the simulator disables one.

pub mod differences;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

/// A deliberate bug that disables one safeguard. The comment on each variant describes the bug, and names the invariant
/// in ARCHITECTURE.md that it violates, if any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    /// Fsyncs of Raft log files report success without doing anything (invariant D1).
    NoLogFlush,
    /// Fsyncs of SQLite's WAL report success without doing anything, so Raft log entries are purged before their
    /// changes are durable in SQLite (invariant D6).
    NoSqliteSync,
    /// Fsyncs of the data staged for a load report success without doing anything (invariant D6).
    NoLoadFlush,
    /// A write is acknowledged shortly after it is proposed, without waiting for a quorum (invariant D1).
    AckBeforeMajority,
    /// The Raft log is purged without first fsyncing the SQLite database (invariant D6).
    PurgeBeforeDurable,
    /// The last applied entry is applied again after a restart (invariant D2).
    ApplyTwice,
    /// A Raft vote is not fsynced until the next log entry is fsynced (invariant D1).
    LoseVote,
    /// A linearizable read does not confirm leadership with a quorum (invariant D8).
    ReadWithoutIndex,
    /// A read reuses the previous read's SQLite transaction, and can therefore see stale data (invariant D8).
    OldTransaction,
    /// ALTER COLUMN does not check that the table's keys stay the same, so it can erase a column's values (invariant
    /// D13).
    NoStructureCheck,
    /// A request that fails partway keeps its earlier changes (invariant D4).
    NoSavepoint,
    /// A deferred foreign key violation is not detected at the end of its own request. It is detected only when the
    /// whole batch of log entries commits in SQLite, which fails the entire batch (invariant D3).
    DeferredForeignKey,
    /// A failed fsync of the Raft log is treated as a success (invariant D5).
    IgnoreFailedFlush,
    /// Nodes apply entries with their own random numbers instead of the replicated seed (invariant D3).
    LocalRandom,
    /// Nodes apply entries with their own clock instead of the replicated timestamp (invariant D3).
    LocalClock,
    /// A node that receives a copy of the database from another node discards the idempotency keys in that copy
    /// (invariant D2).
    ForgetKey,
    /// A database is opened even if its WAL has lost durable frames (invariant D7).
    NoWalFloor,
    /// Pages of the database file are not compared with their checksums (invariant D7).
    NoPageChecksums,
    /// WAL frames are not compared with their checksums (invariant D7).
    NoFrameChecksums,
    /// A checkpoint raises the WAL floor without verifying the frames that it is going to copy (invariant D7).
    NoCheckpointVerification,
    /// The page checksums are not fsynced with the database file, so a power loss makes intact pages look corrupt.
    NoChecksumSync,
    /// A node does not compare its result with the logged result, so it keeps serving other rows (invariant D3).
    NoComparison,
    /// A node publishes an entry before it compares its result with the logged result (invariant D3).
    PublishBeforeComparing,
    /// A blocked leader overrides the logged result although there is a second voter (invariant D16).
    OverrideWithTwoVoters,
    /// A leader removes a voter before it has applied the entries of earlier terms (invariant D16).
    RemovalByLaggingLeader,
    /// A leader enters quarantine on request, without handing over first (invariant D16).
    LeaderQuarantinesItself,
    /// An override does not mix the differing row hashes into the running effect hash, so a copy that has the logged
    /// rows is not blocked (invariant D3).
    UnchangedRunningHash,
    /// An override does not end with an entry that carries the leader's running effect hash, so a copy that has the
    /// logged rows is not blocked (invariant D3).
    NoFinalEntry,
    /// A node's identity is derived from its name, so a node that lost its disk rejoins with its old identity
    /// (invariant D1).
    ReuseNodeId,
    /// A process keeps the node identity that is stored in its data directory even when it starts at a different
    /// address. A process on a copied directory therefore impersonates the original node (invariant D1).
    KeepIdentity,
    /// When entries are applied, the idempotency keys that nodes attach to forwarded writes are ignored (invariant D9).
    IgnoreForwardKey,
    /// A node enforces foreign keys according to its own command-line flag instead of the cluster setting (invariant
    /// D3).
    OwnForeignKeys,
    /// A node loads the extensions that it was started with instead of the cluster's enabled extensions (invariant D3).
    OwnExtensions,
    /// A write uses the time zone of the node that applies it instead of the cluster's (invariant D3).
    OwnTimeZone,
    /// Idempotency keys expire by wall-clock time, so a forward jump of the clock expires them early (invariant D9).
    AgeByClock,
    /// A transaction commits even if its statements return different results when they are replayed (invariant D3).
    NoResultComparison,
    /// Every replica decides again whether a transaction commits, instead of following the leader's verdict (invariant
    /// D3).
    IgnoreVerdict,
    /// Row changes of rolled-back statements remain in the change feed (invariant D4).
    KeepRolledBackChanges,
    /// The row hash keeps the rows of rolled-back statements, which only the leader may have executed (invariant D3).
    KeepRolledBackRowHash,
    /// The row hash covers only the ID of a deleted row (invariant D16). The oracle's coverage test detects this, and
    /// the next three mutations.
    UnhashedDeletedValues,
    /// The row hash leaves out what SQL passes to a virtual table (invariant D16).
    UnhashedVirtualTables,
    /// The row hash leaves out `sqlite_sequence` (invariant D16).
    UnhashedSequences,
    /// The row hash leaves out the text of the schema (invariant D16).
    UnhashedSchema,
    /// A node keeps the commits whose row changes a power loss has destroyed, so those changes are never captured.
    NoRewind,
    /// The leader proposes writes until it has applied a pause, instead of checking the setting at its head.
    IgnorePendingPause,
    /// The leader publishes its SQLite commits before Raft has committed their entries (invariant D1).
    PublishBeforeQuorum,
    /// A pending commit has a valid checksum in the WAL, so crash recovery keeps entries that Raft did not commit
    /// (invariant D1).
    NoWithheldChecksum,
    /// The leader keeps the changes of its pending commits even if Raft commits different entries instead, e.g. after a
    /// loss of leadership (invariant D3).
    KeepPendingCommits,
    /// A transaction returns results that depend on a pending commit without waiting until it is published (invariant
    /// D14).
    NoPageGate,
    /// The leader proposes writes without executing them first. That first execution is what enforces a write's
    /// timeout, so the writes have no timeout (invariant D13).
    ProposeWithoutExecuting,
    /// A transaction that held the write lock but wrote nothing commits without confirming that its node is still the
    /// leader (invariant D8).
    NoFinalConfirmation,
    /// Corruption that a write finds before it is in the log quarantines or stops the leader instead of failing the
    /// statement, and the write is resent to the next leader (invariant D13).
    QuarantineOnStatementCorruption,
    /// A new leader serves `weak` reads before it has applied the entries of earlier terms (invariant D10).
    ReadBeforeCurrent,
    /// A leader that no quorum has acknowledged recently serves `weak` reads and transactions without a confirmation.
    ReadAfterStall,
    /// The leader takes a backup without confirming that it has every acknowledged write (invariant D8).
    BackupWithoutConfirmation,
    /// The vote of a voter that has lost acknowledged entries counts like any other vote (invariant D1).
    NoFloorCheck,
    /// A promoted read replica gets its vote before it has stored the floors of the other voters (invariant D1).
    UnstoredFloors,
    /// A node does not check that the leader's history contains its own entries, so a snapshot can replace the last
    /// copy of a write (invariant D1).
    NoSnapshotCheck,
    /// A leader does not hand over when the other voters cannot connect to it, so they cannot forward requests.
    KeepUnreachableLeader,
    /// An only voter elects itself without waiting for its identity check, so a clone stops the read replicas.
    ElectBeforeIdentityCheck,
    /// A leader admits a node whose committed entries it lacks, which stops that node.
    IgnoreJoinPosition,
    /// A voter confirms a leader for a read even though it reports another term (invariant D8). The tests of the
    /// `store` crate detect this, not the simulator.
    SkipTermCheck,
    /// A read replica's request for a read index counts toward the quorum (invariant D8). The tests of the `store`
    /// crate detect this, not the simulator.
    CountReadReplica,
    /// A read joins a confirmation round whose keepalives were sent before the read began (invariant D8). The tests of
    /// the `store` crate detect this, not the simulator.
    CountEarlierKeepalive,
    /// Backup retention ignores what other histories need. The tests of the `backup` crate detect this, not the
    /// simulator.
    ExpireSharedBackups,
    /// Any later timeline counts as the continuation of a history, even if it branched off before that history's end.
    /// The tests of the `backup` crate detect this, not the simulator.
    IgnoreBranchPoint,
}

/// The `--mutate` name of each mutation.
pub const MUTATION_NAMES: &[(&str, Mutation)] = &[
    ("no-log-flush", Mutation::NoLogFlush),
    ("no-sqlite-sync", Mutation::NoSqliteSync),
    ("no-load-flush", Mutation::NoLoadFlush),
    ("ack-before-majority", Mutation::AckBeforeMajority),
    ("purge-before-durable", Mutation::PurgeBeforeDurable),
    ("apply-twice", Mutation::ApplyTwice),
    ("lose-vote", Mutation::LoseVote),
    ("read-without-index", Mutation::ReadWithoutIndex),
    ("old-transaction", Mutation::OldTransaction),
    ("no-structure-check", Mutation::NoStructureCheck),
    ("no-savepoint", Mutation::NoSavepoint),
    ("deferred-foreign-key", Mutation::DeferredForeignKey),
    ("ignore-failed-flush", Mutation::IgnoreFailedFlush),
    ("local-random", Mutation::LocalRandom),
    ("local-clock", Mutation::LocalClock),
    ("forget-key", Mutation::ForgetKey),
    ("no-wal-floor", Mutation::NoWalFloor),
    ("no-page-checksums", Mutation::NoPageChecksums),
    ("no-frame-checksums", Mutation::NoFrameChecksums),
    ("no-checkpoint-verification", Mutation::NoCheckpointVerification),
    ("no-checksum-sync", Mutation::NoChecksumSync),
    ("no-comparison", Mutation::NoComparison),
    ("publish-before-comparing", Mutation::PublishBeforeComparing),
    ("override-with-two-voters", Mutation::OverrideWithTwoVoters),
    ("removal-by-lagging-leader", Mutation::RemovalByLaggingLeader),
    ("leader-quarantines-itself", Mutation::LeaderQuarantinesItself),
    ("unchanged-running-hash", Mutation::UnchangedRunningHash),
    ("no-final-entry", Mutation::NoFinalEntry),
    ("reuse-node-id", Mutation::ReuseNodeId),
    ("keep-identity", Mutation::KeepIdentity),
    ("ignore-forward-key", Mutation::IgnoreForwardKey),
    ("age-by-clock", Mutation::AgeByClock),
    ("own-foreign-keys", Mutation::OwnForeignKeys),
    ("own-extensions", Mutation::OwnExtensions),
    ("own-time-zone", Mutation::OwnTimeZone),
    ("no-result-comparison", Mutation::NoResultComparison),
    ("ignore-verdict", Mutation::IgnoreVerdict),
    ("no-final-confirmation", Mutation::NoFinalConfirmation),
    ("keep-rolled-back-changes", Mutation::KeepRolledBackChanges),
    ("keep-rolled-back-row-hash", Mutation::KeepRolledBackRowHash),
    ("no-rewind", Mutation::NoRewind),
    ("ignore-pending-pause", Mutation::IgnorePendingPause),
    ("publish-before-quorum", Mutation::PublishBeforeQuorum),
    ("no-withheld-checksum", Mutation::NoWithheldChecksum),
    ("keep-pending-commits", Mutation::KeepPendingCommits),
    ("read-before-current", Mutation::ReadBeforeCurrent),
    ("read-after-stall", Mutation::ReadAfterStall),
    ("backup-without-confirmation", Mutation::BackupWithoutConfirmation),
    ("no-floor-check", Mutation::NoFloorCheck),
    ("unstored-floors", Mutation::UnstoredFloors),
    ("no-snapshot-check", Mutation::NoSnapshotCheck),
    ("keep-unreachable-leader", Mutation::KeepUnreachableLeader),
    ("elect-before-identity-check", Mutation::ElectBeforeIdentityCheck),
    ("ignore-join-position", Mutation::IgnoreJoinPosition),
    ("no-page-gate", Mutation::NoPageGate),
    ("propose-without-executing", Mutation::ProposeWithoutExecuting),
    (
        "quarantine-on-statement-corruption",
        Mutation::QuarantineOnStatementCorruption,
    ),
];

/// The mutation that is active in this process.
static ACTIVE_MUTATION: OnceLock<Mutation> = OnceLock::new();

impl Mutation {
    /// Looks up a mutation by its `--mutate` name.
    pub fn from_name(name: &str) -> Option<Mutation> {
        let known = MUTATION_NAMES.iter().find(|(known, _)| *known == name);
        known.map(|(_, mutation)| *mutation)
    }

    /// Returns the `--mutate` name.
    pub fn name(self) -> &'static str {
        let known = MUTATION_NAMES.iter().find(|(_, mutation)| *mutation == self);
        known.map_or("", |(name, _)| name)
    }
}

/// Disables a safeguard for the rest of this process. Only the first call has an effect.
pub fn activate(mutation: Mutation) {
    ACTIVE_MUTATION.get_or_init(|| mutation);
}

/// Returns whether `mutation` is active, which means that the caller must skip the corresponding safeguard.
pub fn is_active(mutation: Mutation) -> bool {
    ACTIVE_MUTATION.get() == Some(&mutation)
}

/// Data directories of the nodes that behave as if they ran a newer Quorlite release. See [`start_simulating_upgrade`].
static UPGRADED_DIRS: DirSet = DirSet::new();

/// An encoded protobuf field that this release does not recognize: field number 1000, value 1.
pub const UNKNOWN_FIELD: [u8; 3] = [0xc0, 0x3e, 0x01];

/// Makes the nodes whose data is stored under `dir` behave as if they ran a newer Quorlite release, by adding
/// [`UNKNOWN_FIELD`] to their proposals and rewording their errors. This tests invariant D11.
pub fn start_simulating_upgrade(dir: PathBuf) {
    UPGRADED_DIRS.add(dir);
}

/// Reverts [`start_simulating_upgrade`].
pub fn stop_simulating_upgrade(dir: &Path) {
    UPGRADED_DIRS.remove(dir);
}

/// Returns whether the node at `path` simulates the next release.
pub fn is_simulating_upgrade(path: &Path) -> bool {
    UPGRADED_DIRS.contains_ancestor_of(path)
}

/// Whether the next release rewords errors. See [`start_rewording_errors`].
static REWORDS_ERRORS: AtomicBool = AtomicBool::new(false);

/// Makes the next release reword every error for the rest of this process. The SQL oracle does not call this, because it
/// compares the messages with those of plain SQLite.
pub fn start_rewording_errors() {
    REWORDS_ERRORS.store(true, Ordering::Relaxed);
}

/// Changes the `message` of a failed statement if the database at `path` belongs to the next release.
pub fn reword_if_upgraded(path: &Path, message: &mut String) {
    if REWORDS_ERRORS.load(Ordering::Relaxed) && is_simulating_upgrade(path) {
        message.push_str(" (reworded)");
    }
}

/// A global set of directories.
struct DirSet {
    dirs: Mutex<BTreeSet<PathBuf>>,
    /// Whether a directory has ever been added. While this is false, lookups do not need to lock `dirs`.
    is_used: AtomicBool,
}

impl DirSet {
    const fn new() -> DirSet {
        DirSet {
            dirs: Mutex::new(BTreeSet::new()),
            is_used: AtomicBool::new(false),
        }
    }

    fn add(&self, dir: PathBuf) {
        self.dirs.lock().insert(dir);
        self.is_used.store(true, Ordering::Relaxed);
    }

    fn remove(&self, dir: &Path) {
        self.dirs.lock().remove(dir);
    }

    /// Returns whether `path` is below one of the directories.
    fn contains_ancestor_of(&self, path: &Path) -> bool {
        self.is_used.load(Ordering::Relaxed) && self.dirs.lock().iter().any(|dir| path.starts_with(dir))
    }
}
