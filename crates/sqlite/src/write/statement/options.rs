//! The ways in which requests, dumps and interactive transactions run their statements differently.

use std::sync::Arc;

use protocol::request::{RequestKind, RowidState};

use crate::limits::sizes::SqlLimits;
use crate::write::engine::Engine;
use crate::write::engine::properties::ReloadPoint;
use crate::write::statement::results::{RowPolicy, RowSpool};

/// How a [`StatementRunner`](super::runner::StatementRunner) executes statements.
pub(crate) struct RunOptions {
    /// Determines which statements return rows.
    pub(crate) kind: RequestKind,
    pub(crate) row_policy: RowPolicy,
    /// Receives the rows of a large result, if the statement is the last of its SQL string.
    pub(crate) row_spool: Option<Arc<dyn RowSpool>>,
    /// The size limit for all rows that the runner returns.
    pub(crate) reply_bytes_max: u64,
    /// Whether [`RequestKind::Execute`] discards the rows of a RETURNING clause.
    pub(crate) discards_returned_rows: bool,
    pub(crate) reload_point: ReloadPoint,
    /// The session's state after the insert of a hidden rowid.
    pub(crate) hidden_rowid_state: RowidState,
    /// Whether `PRAGMA query_only` can be set. As in rqlite, that requires a session.
    pub(crate) can_set_query_only: bool,
    /// Whether the statements count toward the statement statistics. Only the node that first executes a client's
    /// statement counts it.
    pub(crate) is_measured: bool,
}

impl RunOptions {
    /// Returns the options for a write without a session that is about to run on `engine`.
    pub(crate) fn for_write(engine: Engine<'_>, kind: RequestKind, limits: &SqlLimits) -> Self {
        Self {
            kind,
            row_policy: if engine.is_tentative() {
                RowPolicy::Require
            } else {
                RowPolicy::KeepIfPossible
            },
            row_spool: None,
            reply_bytes_max: limits.reply_bytes_max,
            discards_returned_rows: false,
            reload_point: ReloadPoint::Statement,
            hidden_rowid_state: RowidState::Known,
            can_set_query_only: false,
            is_measured: false,
        }
    }
}
