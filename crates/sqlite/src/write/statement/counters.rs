//! Makes `last_insert_rowid()`, `changes()` and `total_changes()` return a session's values.
//!
//! SQLite keeps these counters per connection, and internal statements change them too. All clients share the write
//! connection, so a session's values are loaded before its statements run, and read back afterward.

use std::sync::atomic::Ordering::Relaxed;

use protocol::request::{RowidState, SessionCounters};

use crate::ffi::connection;
use crate::ffi::connection::RowidKind;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;

/// The counters of the session whose statements are running. The last rowid and the total are kept in the connection.
pub(super) struct ChangeCounters<'a> {
    engine: Engine<'a>,
    /// The value of `changes()` that the client sees. Only INSERT, UPDATE and DELETE update this value.
    changes: i64,
    rowid_state: RowidState,
}

impl<'a> ChangeCounters<'a> {
    pub(super) fn load(engine: Engine<'a>, counters: SessionCounters) -> Self {
        connection::set_last_insert_rowid(engine.connection(), counters.last_insert_rowid);
        let offset = counters.total_changes.wrapping_sub(engine.total_changes());
        engine.context.callbacks.total_changes_offset.store(offset, Relaxed);
        Self {
            engine,
            changes: counters.changes,
            rowid_state: counters.rowid_state(),
        }
    }

    pub(super) fn read(&self) -> SessionCounters {
        let offset = self.engine.context.callbacks.total_changes_offset.load(Relaxed);
        SessionCounters {
            last_insert_rowid: self.engine.last_rowid(),
            changes: self.changes,
            total_changes: self.engine.total_changes().wrapping_add(offset),
            rowid_state: self.rowid_state.into(),
        }
    }

    /// Returns the value of `changes()` that the client sees.
    pub(super) fn changes(&self) -> i64 {
        self.changes
    }

    /// Updates `changes()` after an INSERT, UPDATE or DELETE, and returns the new value.
    pub(super) fn record_changes(&mut self) -> i64 {
        self.changes = self.engine.changes();
        self.changes
    }

    /// Prepares for [`Self::record_rowid`] before a statement runs.
    pub(super) fn watch_rowid(&self) {
        connection::swap_rowid_kind(self.engine.connection(), RowidKind::before_statement(self.rowid_state));
    }

    /// Returns the rowid that the statement has inserted, which even a failed statement can do. If that rowid is
    /// hidden, the session enters `hidden_rowid_state`.
    pub(super) fn record_rowid(&mut self, hidden_rowid_state: RowidState) -> Option<i64> {
        self.rowid_state = match connection::swap_rowid_kind(self.engine.connection(), RowidKind::Unchanged) {
            RowidKind::Unchanged | RowidKind::Unknown => return None,
            RowidKind::Visible => RowidState::Known,
            RowidKind::Hidden => hidden_rowid_state,
        };
        Some(self.engine.last_rowid())
    }

    /// Corrects the counters after a statement that violated a deferred foreign key. In autocommit mode, SQLite would
    /// fail the statement at commit and count only the rows changed by the statement's triggers.
    pub(super) fn revert_change_count(&mut self, flags: StatementFlags) {
        let offset = &self.engine.context.callbacks.total_changes_offset;
        offset.fetch_sub(self.engine.changes(), Relaxed);
        // When foreign keys are enforced, DROP TABLE first deletes the table's rows and adds them to `total_changes()`.
        // Its result still reports the previous statement's `changes()`, so `self.changes` must not be reset for a
        // schema change.
        if !flags.contains(StatementFlags::SCHEMA) {
            self.changes = 0;
        }
    }
}
