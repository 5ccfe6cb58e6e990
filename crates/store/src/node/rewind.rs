//! Recovers the row changes that a power loss has destroyed, by applying their entries again.
//!
//! Neither the WAL nor the change log is fsynced for each write. For example, after a power loss the database may end at
//! entry 50 and the change log at entry 42. If both were last fsynced at entry 40, the node drops the later commits from
//! the WAL. The power loss could have done the same, so the rest of the startup needs no special case.
//!
//! The change log also ends early for other reasons, e.g. after a full disk. Nothing is dropped unless the entries can be
//! applied again, and the missing changes are then a gap.

use apply::changes::CHANGES_DIR;
use apply::{ReplicaDatabase, changes};
use protocol::{Position, fault};
use sqlite::RewindOutcome;
use tracing::{info, warn};

use crate::config::Config;
use crate::error::Error;
use crate::last_copy::LastCopyFile;
use crate::node::disk_space;
use crate::raft::log::storage;
use crate::recovery;
use crate::recovery::DatabaseRecovery;

/// Returns `database`, after dropping its commits that were never made durable if some of their row changes are missing.
pub(super) fn rewind_if_changes_are_missing(
    database: ReplicaDatabase,
    database_recovery: &DatabaseRecovery<'_>,
    config: &Config,
) -> Result<ReplicaDatabase, Error> {
    fault!(NoRewind, return Ok(database));
    let applied = database.applied();
    let Some(at) = applied.position else {
        return Ok(database);
    };
    if !database.writer().captures_changes() || changes::reaches_index(&config.dir.join(CHANGES_DIR), at.index) {
        return Ok(database);
    }
    if let Some(reason) = find_obstacle(at, applied.membership.as_deref(), database_recovery, config)? {
        warn_not_rewound(reason);
        return Ok(database);
    }
    drop(database);
    let DatabaseRecovery { log, databases, .. } = database_recovery;
    let purged_index = log.status().purged.map_or(0, |purged| purged.index);
    match sqlite::rewind_wal(&databases.path(), purged_index)? {
        RewindOutcome::Rewound => info!(
            applied = at.index,
            "change log ends before the database; applying the latest entries again to capture their row changes"
        ),
        RewindOutcome::Skipped(reason) => warn_not_rewound(reason),
    }
    let database = ReplicaDatabase::open(&databases.path(), databases.options())?;
    Ok(database_recovery.validate(database)?)
}

fn warn_not_rewound(reason: &str) {
    warn!(reason, "could not capture the missing row changes again");
}

/// Returns why this node may be unable to apply the entries up to `at` again. `membership` is the applied membership.
fn find_obstacle(
    at: Position,
    membership: Option<&[u8]>,
    database_recovery: &DatabaseRecovery<'_>,
    config: &Config,
) -> Result<Option<&'static str>, Error> {
    let DatabaseRecovery { id, log, health, .. } = database_recovery;
    if health.is_quarantined() || LastCopyFile::new(&config.dir).read_cluster_id()?.is_some() {
        return Ok(Some("the database must stay unchanged until this node is repaired"));
    }
    if disk_space::is_exhausted(&config.dir) {
        return Ok(Some("the disk is full"));
    }
    let log_term = log.position_at(at.index).map(|stored| stored.term);
    if log_term == Some(at.term) {
        return Ok(None);
    }
    // A node can apply an entry before its own log has flushed it. The leader then sends the entry again. In the other
    // cases, the database may be the only copy of the entry, or the evidence that `recovery::reconcile` needs.
    let vote_term = storage::voted_term(&log.status()).map_err(Error::io("could not read the vote"))?;
    let has_other_voters =
        recovery::has_other_voters(*id, membership).map_err(Error::io("could not read the membership"))?;
    let is_explained_by_crash = vote_term >= at.term && log_term.is_none_or(|term| term < at.term);
    let will_be_resent = has_other_voters && is_explained_by_crash && config.recovery.is_none();
    Ok((!will_be_resent).then_some("the Raft log does not contain the entries"))
}
