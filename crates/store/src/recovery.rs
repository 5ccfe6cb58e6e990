//! Crash recovery at startup. Replaces an unusable database (`DatabaseRecovery`) and reconciles the log with the
//! database (`reconcile`).
//!
//! | Module | Purpose |
//! | --- | --- |
//! | [`check`] | checks the data directory of a stopped node |
//! | `directory` | detects that the data directory of a running node is gone or replaced |
//! | `identity` | decides which identity a process starts with |
//! | [`new_membership`] | replaces the membership of a cluster that has permanently lost its quorum |

pub mod check;
pub(crate) mod directory;
pub(crate) mod identity;
pub mod new_membership;

use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;

use apply::recovery_hints::RecoveryHints;
use apply::{LastApplied, ReplicaDatabase};
use bytes::Bytes;
use protocol::Position;
use tracing::{error, info, warn};

use crate::database::Databases;
use crate::error::{DataDirError, Error, error_chain};
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::health::corruption::CORRUPT_PAGE_HINT;
use crate::health::placeholder::mark_placeholder;
use crate::member::NodeId;
use crate::raft::ClusterMembership;
use crate::raft::log::storage;

/// The recovery hint for a node that cannot use its data directory. The hint advises the operator to keep the files,
/// because they may be the last copy of the data.
const REJOIN_HINT: &str = "move the data directory to a safe place and rejoin the node with an empty data directory";

/// Reconciles `log` with the database's `applied` state, before Raft reads either. All changes are durable on return.
///
/// An entry is applied as soon as it is committed, even if it is not yet durable on this node. Likewise, a received
/// snapshot is installed before the log below it is purged. After a crash, the log may therefore end before the last
/// applied entry, or contain a different entry at that index. The log is then out of date, and restarts after the
/// applied entry.
///
/// ```text
///  log contains the applied entry     ─► nothing to do
///  log ends earlier, or conflicts     ─► restart the log after the applied entry
///  log has a later term at that index ─► error: a later leader cannot have replaced a committed entry
///  log starts after the applied entry ─► already handled by DatabaseRecovery
///  vote is from an earlier term       ─► durable data was lost: error, unless this node is the only voter
/// ```
///
/// A crash cannot cause the last case. Raft fsyncs the vote for a term before it accepts an entry or a snapshot from
/// that term's leader, and before it responds to a candidate. A vote that is older than the applied entry therefore
/// means that the disk ignored an fsync, or that the log is an old copy. Such a node may also have lost later votes,
/// and entries that counted toward a quorum. It could vote twice in one term, or help elect a leader that is missing a
/// committed entry. The only voter in a cluster is exempt, because it cannot conflict with another node.
///
/// See the Raft dissertation, §3.8, "Persisted state and server restarts".
///
/// # Errors
///
/// Returns [`DataDirError::Invalid`] if a crash cannot explain the mismatch between the log and the database.
pub(crate) async fn reconcile(
    dir: &Path,
    id: NodeId,
    log: &raft_log::Log,
    executor: &Executor,
    applied: &LastApplied,
) -> Result<(), Error> {
    let Some(at) = applied.position else {
        return Ok(());
    };
    ensure_vote_is_current(dir, id, log, at, applied).await?;
    let log_term = log.position_at(at.index).map(|log_term| log_term.term);
    if let Some(what) = describe_term_conflict(log_term, at) {
        return Err(invalid_data_dir(dir, what));
    }
    if log_term == Some(at.term) {
        return Ok(());
    }
    let last = log.status().last.map_or(0, |at| at.index);
    info!(
        applied = at.index,
        last,
        "Raft log does not contain the database's last applied entry; resetting the log to continue after that \
             entry"
    );
    executor.make_durable_through(at).await.map_err(Error::io(format!(
        "could not make the database durable through entry {}",
        at.index
    )))?;
    storage::purge(log, at)
        .await
        .map_err(Error::io(format!("could not purge the log through entry {}", at.index)))
}

/// The parts of a stopped node's log and database that must be consistent with each other.
pub(crate) struct LogAndDatabase<'a> {
    pub id: NodeId,
    /// The last entry that was purged from the log.
    pub purged: Option<Position>,
    /// The term of the stored vote, or 0 if there is none.
    pub vote_term: u64,
    /// The term of the log entry at the applied index, or `None` if the log does not contain that index.
    pub log_term: Option<u64>,
    /// The last applied entry.
    pub applied: Option<Position>,
    /// The last applied membership, in encoded form.
    pub membership: Option<&'a [u8]>,
}

/// Returns the inconsistencies between the log and the database that would prevent startup.
///
/// # Errors
///
/// Returns `InvalidData` if the membership cannot be decoded.
pub(crate) fn find_inconsistencies(files: &LogAndDatabase<'_>) -> io::Result<Vec<String>> {
    let mut found = Vec::new();
    found.extend(describe_log_gap(files.purged, files.applied));
    if let Some(at) = files.applied {
        if files.vote_term < at.term && has_other_voters(files.id, files.membership)? {
            found.push(describe_stale_vote(files.vote_term, at));
        }
        found.extend(describe_term_conflict(files.log_term, at));
    }
    Ok(found)
}

/// Describes the problem if entries are missing between the last applied entry, `at`, and the start of the log.
fn describe_log_gap(purged: Option<Position>, at: Option<Position>) -> Option<String> {
    let purged = purged.filter(|purged| at.is_none_or(|at| purged.index > at.index))?;
    Some(format!(
        "contains a database that ends at entry {} and a log that starts after entry {}",
        at.map_or(0, |at| at.index),
        purged.index
    ))
}

/// Describes the problem if the log has a later term at the index of the last applied entry, `at`.
fn describe_term_conflict(log_term: Option<u64>, at: Position) -> Option<String> {
    let log_term = log_term.filter(|log_term| *log_term > at.term)?;
    Some(format!(
        "contains a database whose last entry, {}, has term {}, and a log in which that entry has term {log_term}: \
         the database and the log do not belong to the same node; restore both from the same point in time, or \
         {REJOIN_HINT}",
        at.index, at.term
    ))
}

/// Describes the problem of a vote that is older than the last applied entry, `at`, in a cluster with other voters.
fn describe_stale_vote(vote_term: u64, at: Position) -> String {
    format!(
        "contains a database at term {} and a log at term {vote_term}: the disk lost fsynced data, or the log was \
         restored from an older copy, so this node may have lost votes or acknowledged entries; {REJOIN_HINT}",
        at.term
    )
}

/// Ensures that the stored Raft vote is not from an earlier term than the last applied entry, `at`. If the vote is
/// older, a node that is its cluster's only voter repairs it by voting for itself in the entry's term. Any other node
/// fails to start.
async fn ensure_vote_is_current(
    dir: &Path,
    id: NodeId,
    log: &raft_log::Log,
    at: Position,
    applied: &LastApplied,
) -> Result<(), Error> {
    let vote_term = storage::voted_term(&log.status()).map_err(Error::io("could not read the vote"))?;
    if vote_term >= at.term {
        return Ok(());
    }
    if has_other_voters(id, applied.membership.as_deref()).map_err(Error::io("could not read the membership"))? {
        return Err(invalid_data_dir(dir, describe_stale_vote(vote_term, at)));
    }
    warn!(
        vote_term,
        applied_term = at.term,
        "Raft log has lost fsynced data; continuing because this node is the only voter"
    );
    storage::vote_for_self(log, id, at.term)
        .await
        .map_err(Error::io(format!("could not save a vote in term {}", at.term)))
}

/// Returns whether `applied`, the encoded form of the last applied membership, has a voter other than `id`.
///
/// Memberships that are in the log but have not been applied are ignored. This is safe if the log is behind the
/// database, e.g. if the log's stored vote is from an earlier term than the last applied entry, because such a log
/// cannot contain a newer membership.
pub(crate) fn has_other_voters(id: NodeId, applied: Option<&[u8]>) -> io::Result<bool> {
    let stored = applied.map(ClusterMembership::decode).transpose()?;
    Ok(stored.is_some_and(|stored| stored.has_other_voters(id)))
}

/// Recovers a node whose database cannot be opened, or is missing entries that have been purged from the log.
///
/// ```text
///  unusable database ─► log never purged? ─► create an empty database and replay the whole log
///                    └─► membership known, other voters exist, and the log has every acknowledged entry?
///      yes ─► create a placeholder at the purged index ─► switch, keeping the old files ─► quarantine
///      no  ─► fail with recovery instructions
/// ```
///
/// Raft can run without the data, because the vote and the entries are in the log, which is intact. The node uses an
/// empty *placeholder* database until it has resynced from the leader, whose database must include at least the purged
/// entries. The entries in the log are applied after that.
///
/// Invariants:
///
/// * A placeholder database is marked as such in its directory, and fsynced together with that marker. It is therefore
///   never served, even if the quarantine file is lost.
/// * A node fails to start if it may have acknowledged entries that existed only in the database, because it must not
///   vote (invariant D1).
pub(crate) struct DatabaseRecovery<'a> {
    pub id: NodeId,
    pub log: &'a raft_log::Log,
    pub databases: &'a Databases,
    pub health: &'a ReplicaHealth,
}

impl<'a> DatabaseRecovery<'a> {
    pub(crate) fn new(id: NodeId, log: &'a raft_log::Log, databases: &'a Databases, health: &'a ReplicaHealth) -> Self {
        Self {
            id,
            log,
            databases,
            health,
        }
    }

    /// Checks that the database includes all entries that were purged from the log, and returns `database` if so. If
    /// the database is unconfirmed, e.g. because the `sqlite3` shell has changed its file, also requests a
    /// verification.
    ///
    /// # Errors
    ///
    /// Returns [`sqlite::Error::CorruptDatabase`] if entries are missing between the last applied entry and the start
    /// of the log.
    pub(crate) fn validate(&self, database: ReplicaDatabase) -> Result<ReplicaDatabase, sqlite::Error> {
        if let Some(message) = describe_log_gap(self.log.status().purged, database.applied().position) {
            return Err(sqlite::Error::corrupt_content("reconcile log and database", message));
        }
        // Startup reads this table later, when the database can no longer be replaced.
        database.writer().system_tables().loads()?;
        if self.health.checksums.get().is_unconfirmed() {
            warn!("the page checksums were rebuilt; the database is unconfirmed until it has been verified");
            self.health.verifier.forget_pass();
            self.health.verifier.request_pass("this node's database is unconfirmed");
            self.health.awaits_successor.store(true, Ordering::Relaxed);
        }
        Ok(database)
    }

    /// Replaces the unusable database with an empty one. `cause` is the error that made the database unusable.
    ///
    /// # Errors
    ///
    /// Returns [`DataDirError::Invalid`] with recovery instructions if the node cannot continue without its database.
    pub(crate) fn recover(&self, recovery_hints: &RecoveryHints, cause: &sqlite::Error) -> Result<(), Error> {
        let path = self.databases.path();
        self.health.corruption.store_corrupt_pages(&self.databases.current());
        let reject = |what: &str| invalid_data_dir(&path, format!("cannot be used: {}; {what}", error_chain(cause)));
        if !recovery_hints
            .received_snapshot_position()
            .is_none_or(|at| self.log_contains(at))
        {
            return Err(reject(REJOIN_HINT));
        }
        let Some(purged) = self.log.status().purged else {
            let (_, kept_dir) = self
                .databases
                .switch_keeping_previous(self.databases.begin_generation()?)?;
            error!(cause = error_chain(cause), kept = %kept_dir.display(), "database is unusable; rebuilding it from the Raft log");
            return Ok(());
        };
        let (membership, at) = recovery_hints.membership().ok_or_else(|| reject(REJOIN_HINT))?;
        let stored = ClusterMembership::decode(&membership).map_err(|_| reject(REJOIN_HINT))?;
        if !stored.has_other_voters(self.id) && self.health.checksums.get().has_corrupt_page() {
            return Err(reject(&format!("this node is the only voter, so {CORRUPT_PAGE_HINT}")));
        }
        if !stored.has_other_voters(self.id) {
            return Err(reject(&only_voter_hint(&path)));
        }
        if !self.log_contains(at) {
            return Err(reject(REJOIN_HINT));
        }
        self.install_placeholder(purged, membership, at, cause)
    }

    /// Returns whether the log contains the entry at `at`, or contained it before a purge.
    fn log_contains(&self, at: Position) -> bool {
        let is_purged = self.log.status().purged.is_some_and(|purged| purged.index >= at.index);
        is_purged
            || self
                .log
                .position_at(at.index)
                .is_some_and(|entry| entry.term == at.term)
    }

    /// Installs an empty placeholder database whose applied position is `purged`, and enters quarantine.
    fn install_placeholder(
        &self,
        purged: Position,
        membership: Bytes,
        membership_at: Position,
        cause: &sqlite::Error,
    ) -> Result<(), Error> {
        let pending = self.databases.begin_generation()?;
        let placeholder = ReplicaDatabase::open(&pending.database(), self.databases.options())?;
        placeholder.make_placeholder(purged, membership, membership_at)?;
        mark_placeholder(pending.dir())?;
        let (generation, kept_dir) = self.databases.switch_keeping_previous(pending)?;
        let reason = format!(
            "this node's database was unusable and has been kept in {}: {}",
            kept_dir.display(),
            error_chain(cause)
        );
        self.health.quarantine.enter(generation.number(), &reason);
        // If the old database was already quarantined, `enter` did nothing and the quarantine file still names the old
        // database's generation (its numbered directory). Rewrite the file so that it names the placeholder's
        // generation.
        self.health.quarantine.persist(generation.number());
        Ok(())
    }
}

/// Returns the hint for a cluster's only voter whose database is unusable.
fn only_voter_hint(database: &Path) -> String {
    format!(
        "this node is the only voter, so it cannot resync: move the data directory to a safe place, start the node \
         with an empty data directory, and load a backup; or try to salvage the remaining data by importing this \
         file with `quorlite restore file {}` (see docs/operations/disaster-recovery.md#salvage-rows)",
        database.display()
    )
}

/// Returns the error for files that prevent a node from starting.
fn invalid_data_dir(path: &Path, what: impl Into<String>) -> Error {
    Error::DataDir(DataDirError::Invalid {
        path: path.to_owned(),
        what: what.into(),
    })
}
