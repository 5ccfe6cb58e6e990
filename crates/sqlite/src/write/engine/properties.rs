//! What is known about a statement before it runs.

use bitflags::bitflags;

bitflags! {
    /// Properties of a statement, collected by the authorizer while the statement is prepared. They are cached in the
    /// statement's `u32` tag.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub(crate) struct StatementFlags: u32 {
        /// The statement is INSERT, UPDATE or DELETE, and therefore updates `changes()`, unless [`Self::SCHEMA`] is
        /// also set.
        const DML = 1;
        /// The statement changes the schema.
        const SCHEMA = 1 << 1;
        /// The statement changes the planner's statistics.
        const STATISTICS = 1 << 2;
        /// The statement calls `changes()` or `total_changes()`.
        const READS_CHANGE_COUNT = 1 << 3;
        /// The statement accesses a virtual table.
        const VIRTUAL = 1 << 4;
        /// The statement may defer foreign key checks, e.g. by setting `defer_foreign_keys`.
        const DEFERS_FOREIGN_KEYS = 1 << 5;
        /// The statement may add a foreign key to the schema.
        const ADDS_FOREIGN_KEY = 1 << 6;
        /// The statement is a schema change other than CREATE TABLE, or is ANALYZE or REINDEX. Such a statement may
        /// rewrite existing rows, so the length limit for values does not apply. CREATE TABLE is excluded because
        /// `CREATE TABLE … AS` runs an arbitrary query.
        const MAY_REWRITE_ROWS = 1 << 7;
        /// The statement is a PRAGMA. Some PRAGMAs take effect while being prepared, so the statement is never cached.
        const PRAGMA = 1 << 8;
        /// The statement computes an FTS5 rank.
        const FTS_RANK = 1 << 9;
        /// The statement is ALTER TABLE. SQLite may query `pragma_quick_check` as part of ALTER TABLE, so the
        /// authorizer allows that table-valued function when this flag is set.
        const ALTER_TABLE = 1 << 10;
        /// The statement is BEGIN.
        const BEGIN = 1 << 11;
        /// The statement is COMMIT or END.
        const COMMIT = 1 << 12;
        /// The statement is ROLLBACK.
        const ROLLBACK = 1 << 13;
        /// The statement is a PRAGMA that changes a [`Setting`].
        const CHANGES_SETTING = 1 << 14;
        /// The statement is DROP TABLE.
        const DROP_TABLE = 1 << 15;
        /// The statement is `PRAGMA write_lock`.
        const WRITE_LOCK = 1 << 16;
        /// The statement is CREATE VIEW.
        const CREATE_VIEW = 1 << 17;
        /// The statement is SAVEPOINT, RELEASE or ROLLBACK TO.
        const SAVEPOINT = 1 << 18;
        /// The statement is ROLLBACK TO.
        const ROLLBACK_TO = 1 << 19;
        /// If the statement succeeds, its result may differ between nodes.
        const NODE_LOCAL = 1 << 20;
        /// The statement changes the TEMP schema instead of the main schema.
        const TEMP = 1 << 21;
        /// The statement or one of its triggers contains a query, and can therefore contain a join.
        const SELECT = 1 << 22;
        /// The statement is CREATE TRIGGER.
        const CREATE_TRIGGER = 1 << 23;
        /// The statement changes a schema in which an index or a generated column uses LIKE. Set when the statement
        /// runs.
        const CHANGES_SCHEMA_WITH_LIKE = 1 << 24;
        /// The statement creates a table, an index, a view or a trigger, but not a virtual table or a TEMP trigger.
        const CREATES_OBJECT = 1 << 25;
        /// The statement drops a table, an index, a view or a trigger, but not a virtual table.
        const DROPS_OBJECT = 1 << 26;
        /// The statement is `PRAGMA query_only`, with a value.
        const SETS_QUERY_ONLY = 1 << 27;
        /// The statement runs `integrity_check` or `quick_check` in a read-only transaction.
        const CHECKS_INTEGRITY = 1 << 28;
        /// The statement can fire a trigger, or uses a view.
        const TRIGGER_OR_VIEW = 1 << 31;
    }
}

impl StatementFlags {
    /// Returns whether the statement always needs a savepoint, because SQLite's automatic rollback of a failed
    /// statement would not revert all of the statement's effects.
    pub(crate) fn needs_savepoint(self) -> bool {
        self.intersects(Self::VIRTUAL | Self::BEGIN | Self::DROP_TABLE | Self::ALTER_TABLE)
    }

    /// Returns whether the statement is BEGIN, COMMIT or ROLLBACK.
    pub(crate) fn is_transaction_control(self) -> bool {
        self.intersects(Self::BEGIN | Self::COMMIT | Self::ROLLBACK)
    }
}

/// When the connection must be in the same state as a new connection; see [`crate::write::ddl::update`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReloadPoint {
    /// After each statement.
    Statement,
    /// At the end of the dump that is being loaded.
    EndOfDump,
    /// Like [`Self::EndOfDump`], for the script of a table restore or an undo, which Quorlite itself has generated.
    EndOfRestoreScript,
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
            .intersects(StatementFlags::NODE_LOCAL | StatementFlags::FTS_RANK);
        self.is_explain || reads_local_state && !self.flags.contains(StatementFlags::SCHEMA)
    }
}
