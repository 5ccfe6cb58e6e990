//! What is known about a statement before it runs.

use crate::write::engine::context::StatementFlags;

/// When the connection must be in the same state as a new connection; see [`crate::write::ddl::update`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReloadPoint {
    /// After each statement.
    Statement,
    /// At the end of the dump that is being loaded.
    EndOfDump,
}

/// What is known about a statement before it runs.
#[derive(Clone, Copy)]
pub(crate) struct StatementProperties {
    pub(crate) flags: StatementFlags,
    pub(crate) is_explain: bool,
    /// Whether SQLite reports that the statement makes no direct changes. Always true for EXPLAIN.
    pub(crate) is_read: bool,
    /// Whether another statement follows in the same SQL string.
    pub(crate) has_more: bool,
}

impl StatementProperties {
    /// Returns whether the statement's result can differ between nodes. A schema change does not count. DROP TABLE, for
    /// example, reads root page numbers internally but does not return them to the client.
    pub(crate) fn is_node_local(self) -> bool {
        let reads_local_state = self
            .flags
            .has_any(StatementFlags::NODE_LOCAL.union(StatementFlags::FTS_RANK));
        self.is_explain || reads_local_state && !self.flags.has(StatementFlags::SCHEMA)
    }
}
