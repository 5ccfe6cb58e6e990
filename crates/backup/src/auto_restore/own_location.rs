//! Compares an automatic restore with the node's own `-auto-backup` location.
//!
//! Suppose that a cluster was migrated with `-auto-restore` from rqlite's path, has stored a year of backups under its own
//! path, and then loses its disks. The flag would silently return it to the day of the migration. Only the node's own
//! location shows that this state has been continued.

use store::history::{HistoryId, Point};

use crate::catalog::Catalog;
use crate::config::OnExistingHead;
use crate::error::Error;
use crate::heads::{self, History};
use crate::log::{Log, sum_stored_bytes};
use crate::names::{Backup, Location};

/// The state that an automatic restore is about to load.
#[derive(Clone, Copy)]
pub(super) struct RestoredState {
    pub point: Point,
    /// The end of the state's history in the source.
    pub history_end: Point,
    /// The ID that the new cluster inherits.
    pub history: HistoryId,
    /// The time of the last write of that history, if it is known.
    pub last_write_us: Option<i64>,
}

impl RestoredState {
    pub fn of_file(file: &Backup) -> Self {
        Self {
            point: file.point,
            history_end: file.point,
            history: HistoryId::for_timeline(file.point.timeline),
            last_write_us: Some(file.clock_us),
        }
    }
}

/// Returns the ends of the heads in `catalog`, the node's own location, that must be retired after the restore.
///
/// # Errors
///
/// Fails if a head has already continued `state`.
pub(super) fn check_heads(
    catalog: &Catalog,
    state: RestoredState,
    policy: OnExistingHead,
) -> Result<Vec<Point>, Error> {
    let mut heads = heads::list_heads(catalog);
    let end = state.history_end;
    let restores_head = heads
        .iter()
        .any(|head| head.end.timeline == end.timeline && head.end.index <= end.index);
    if restores_head {
        return Ok(Vec::new());
    }
    heads.retain(|head| !catalog.is_foreign(head.end.timeline));
    let mut obsolete = Vec::new();
    for head in heads {
        let logs = Log::list(catalog, head.end);
        if policy == OnExistingHead::Retire {
            obsolete.push(head.end);
        } else if has_continued(catalog, &head, &logs, state) {
            if sum_stored_bytes(&logs) > 0 {
                return Err(reject(catalog, &head));
            }
            // An earlier restore was lost before its first backup, so the source is still all there is.
            obsolete.push(head.end);
        }
    }
    Ok(obsolete)
}

fn has_continued(catalog: &Catalog, head: &History, logs: &[Log<'_>], state: RestoredState) -> bool {
    if let Some(last_index) = catalog.tree.path(head.end).end_of(state.point.timeline) {
        return state.point.index <= last_index;
    }
    // A plain file can be a copy of one of the head's backups.
    for backup in logs.iter().flat_map(|log| &log.backups) {
        if backup.point != head.end && Backup::foreign(Location::Configured, backup.hash).point == state.point {
            return true;
        }
    }
    // The record that names the state may have expired. The head still has the inherited ID, and all of its remaining
    // timelines are then newer than the state.
    let Some(oldest) = logs.iter().flat_map(|log| &log.timelines).next() else {
        return false;
    };
    oldest.history == state.history && state.last_write_us.is_none_or(|time_us| time_us < oldest.started_us)
}

fn reject(catalog: &Catalog, head: &History) -> Error {
    Error::Invalid(format!(
        "-auto-restore would return to an old state, which history {} ({}) at {} has already continued; to restore the \
         newest state, name that location in the -auto-restore file; to discard that history instead, set \
         \"retire_existing\": true in the file",
        head.id,
        heads::describe(catalog, head),
        catalog.location
    ))
}
