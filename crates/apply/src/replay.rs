//! Determines which log entries a restart needs in order to repair a corrupt WAL frame.
//!
//! A restart drops a corrupt frame and all later commits, and applies their entries again. That normally takes every
//! entry since the WAL last restarted. The final entry of a load also needs all of its chunks, because the staging file
//! is deleted when the load ends:
//!
//! ```text
//!  log │ … │ chunk │ … │ chunk │ … │ chunk │ final entry │ … │
//!          ▲               ▲
//!          │               └ the WAL restarts
//!          └ needed from here, until the load is canceled or the WAL restarts after its final entry
//! ```

use std::collections::BTreeMap;

use protocol::entry::{LoadEntry, LoadFormat};

use crate::replica::ReplicaDatabase;

/// How far the log can be purged without losing the ability to repair the WAL.
#[derive(Clone, Copy, Debug, Default)]
pub struct PurgeLimits {
    /// The last entry that no commit in the WAL depends on. A restart of the WAL raises this limit.
    pub wal: u64,
    /// The last entry before the chunks of the loads that have ended in the WAL, or `u64::MAX` if there are none. `wal`
    /// never exceeds it.
    pub finished_loads: u64,
    /// The last entry before the chunks of the unfinished loads, or `u64::MAX` if there are none.
    pub unfinished_loads: u64,
}

/// The entries of the loads that a restart may have to apply again.
#[derive(Default)]
pub(crate) struct LoadEntries {
    /// The applied index when the database was opened. The WAL of that time may contain the end of any earlier load.
    opened_at_index: u64,
    by_load: BTreeMap<u64, LoadSpan>,
}

/// The entries of one load. They may belong to pending commits, so only the database shows whether the load has ended.
#[derive(Default)]
struct LoadSpan {
    /// The index of the first chunk, or 0 if it is unknown.
    first_index: u64,
    last_index: u64,
    /// The index of the last entry that has read the staging file, or 0.
    read_index: u64,
}

impl LoadEntries {
    /// Returns the state for a `database` that has just been opened.
    pub(crate) fn new(database: &ReplicaDatabase) -> Self {
        // A database whose loads cannot be read cannot finish them either.
        let unfinished = database.writer.system_tables().loads().unwrap_or_default();
        Self {
            opened_at_index: database.writer.published_index(),
            by_load: unfinished.iter().map(|load| (load.id, LoadSpan::default())).collect(),
        }
    }

    /// Records that the entry at `index` continues or ends `load`.
    pub(crate) fn record_entry(&mut self, load: u64, index: u64) {
        let span = self.by_load.entry(load).or_insert(LoadSpan {
            first_index: index,
            ..LoadSpan::default()
        });
        // An earlier attempt at a higher index may have been discarded.
        span.first_index = span.first_index.min(index);
        span.last_index = index;
    }

    /// Records that the entry at `index` is the final entry of `load`.
    pub(crate) fn record_final_entry(&mut self, load: &LoadEntry, index: u64) {
        if load.form() != LoadFormat::Cancel {
            self.by_load
                .entry(load.load_id)
                .and_modify(|span| span.read_index = index);
        }
    }

    /// Forgets the loads that no restart needs anymore, and returns the current limits. No transaction may be open.
    pub(crate) fn update_limits(&mut self, database: &ReplicaDatabase) -> PurgeLimits {
        let writer = &database.writer;
        let restart_index = writer.wal().index_before_restart();
        let mut limits = PurgeLimits {
            wal: if restart_index < self.opened_at_index {
                0
            } else {
                restart_index
            },
            finished_loads: u64::MAX,
            unfinished_loads: u64::MAX,
        };
        if self.by_load.is_empty() {
            return limits;
        }
        let stored = writer.system_tables().loads().ok();
        self.by_load.retain(|id, span| {
            let is_stored = stored
                .as_ref()
                .is_none_or(|loads| loads.iter().any(|load| load.id == *id));
            let is_unfinished = is_stored || span.last_index > writer.published_index();
            let is_in_wal = span.read_index > restart_index;
            let before_load = span.first_index.saturating_sub(1);
            if is_unfinished {
                limits.unfinished_loads = limits.unfinished_loads.min(before_load);
            }
            if is_in_wal {
                limits.finished_loads = limits.finished_loads.min(before_load);
            }
            is_unfinished || is_in_wal
        });
        limits.wal = limits.wal.min(limits.finished_loads);
        limits
    }
}
