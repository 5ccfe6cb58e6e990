//! Tracks how long a database is *suspect*, i.e. may still be affected by corruption that the simulator injected.
//!
//! The checkers must tolerate a corrupt node's errors, but only until the node is repaired. Tolerating them for longer
//! would hide real bugs. Page checksums keep the node's other results correct.
//!
//! ```text
//!  corruption ──► suspect ──┬─ new database generation (resync, snapshot) ──► healthy
//!                           ├─ disk wiped ──────────────────────────────────► healthy
//!                           └─ verified equal to a healthy node ────────────► healthy
//! ```

use std::ffi::OsString;
use std::path::Path;

use sqlite::GenerationStore;
use store::health::state_hash::INTACT;
use store::node::status::NodeStatus;

use crate::world::World;

#[cfg(test)]
mod tests;

/// How far the results of a database can be trusted, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trust {
    /// Any result may be wrong, because the page checksums were rebuilt from a corrupt file.
    Nothing,
    /// A statement may fail because of a corrupt page. If it succeeds, its result must be right.
    Successes,
    /// Every result must be right.
    Full,
}

impl Trust {
    /// Returns the trust in a request that any node may end up executing.
    pub fn of_cluster(world: &World) -> Trust {
        world
            .machines
            .iter()
            .map(|machine| machine.trust())
            .min()
            .unwrap_or(Trust::Full)
    }

    /// Returns whether the checkers can rely on a result that has an error or not.
    pub fn covers(self, has_error: bool) -> bool {
        self == Trust::Full || self == Trust::Successes && !has_error
    }
}

/// Injected corruption that may still affect a database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Corruption {
    /// How far the results of the database can be trusted.
    pub trust: Trust,
    /// The directory name of the affected database generation, or `None` if it is not yet known. A node starts a new
    /// generation whenever it replaces its database.
    pub generation: Option<OsString>,
    /// Only hashes and verification passes that began after this log index can prove that the database is healthy. `u64::MAX` if the index is not
    /// yet known.
    pub through_index: u64,
}

/// Returns the directory name of the current database generation in the data directory `dir`.
pub fn read_current_generation(dir: &Path) -> Option<OsString> {
    let (current, _) = GenerationStore::inspect(dir).ok()?;
    Some(current?.number().to_string().into())
}

/// Returns the directory name of the database generation that a running node has open.
pub fn active_generation(status: &NodeStatus) -> Option<OsString> {
    status.database.parent()?.file_name().map(OsString::from)
}

impl Corruption {
    /// Creates the record of page corruption that was injected into the database in `dir`.
    pub fn of_pages(dir: &Path, trust: Trust) -> Corruption {
        Corruption {
            trust,
            generation: read_current_generation(dir),
            through_index: u64::MAX,
        }
    }

    /// Returns whether the database has been repaired, given the status of its node and of a healthy node.
    pub fn is_repaired(&mut self, status: &NodeStatus, healthy: Option<&NodeStatus>) -> bool {
        if status.health.quarantine.is_some() {
            // A quarantined node has only an empty placeholder database.
            return false;
        }
        if self.generation.is_none() {
            self.generation = active_generation(status);
        }
        if self.through_index == u64::MAX {
            // A pass continues after a restart, and may have verified the affected rows before the fault.
            self.through_index = status.applied.index.max(status.health.verification.pass_index);
        }
        self.generation != active_generation(status)
            || healthy.is_some_and(|healthy| self.matches_healthy_node(status, healthy))
    }

    /// Returns whether `status` and `healthy` report the same hashes at the same log indexes, the hashes were taken
    /// after `through_index`, and the integrity check has passed.
    fn matches_healthy_node(&self, status: &NodeStatus, healthy: &NodeStatus) -> bool {
        let mine = &status.health;
        let theirs = &healthy.health;
        let pass_index = mine.verification.pass_index;
        let verified = mine
            .content
            .filter(|mark| mark.index >= pass_index && pass_index > self.through_index);
        let is_intact = verified.is_some_and(|verified| {
            mine.integrity_check
                .is_some_and(|check| (check.index, check.hash) == (verified.index, INTACT))
        });
        mine.content == theirs.content
            && mine.internal_state == theirs.internal_state
            && mine.integrity_check == theirs.integrity_check
            && is_intact
    }
}
