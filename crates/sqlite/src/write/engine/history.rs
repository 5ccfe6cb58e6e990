//! Records what statements have left on a connection that a new connection would not have.
//!
//! Replicas restart at different times, and forks reuse connections, so none of it may affect a later transaction
//! (invariant D3). For example, a fork that has changed the schema must parse it again after its rollback.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// The traces on one connection.
#[derive(Default)]
pub(crate) struct ConnectionHistory {
    has_changed_schema: AtomicBool,
    has_enforced_foreign_keys: AtomicBool,
    has_rolled_back_fts3: AtomicBool,
    has_deferring_statements: AtomicBool,
    has_replaced_like: AtomicBool,
}

impl ConnectionHistory {
    /// Starts a transaction of the writer, which must have reloaded the schema if [`Self::has_rolled_back_fts3`].
    pub(crate) fn begin_write_transaction(&self) {
        self.has_rolled_back_fts3.store(false, Relaxed);
        self.has_changed_schema.store(false, Relaxed);
        self.has_enforced_foreign_keys.store(false, Relaxed);
    }

    /// Starts the transaction of a fork, whose parsed schema must be current.
    pub(crate) fn begin_fork_transaction(&self) {
        self.has_changed_schema.store(false, Relaxed);
    }

    /// Returns whether the current or last transaction has changed the schema.
    pub(crate) fn has_changed_schema(&self) -> bool {
        self.has_changed_schema.load(Relaxed)
    }

    pub(crate) fn record_schema_change(&self) {
        self.has_changed_schema.store(true, Relaxed);
    }

    /// Returns whether foreign keys were enforced at any point during the writer's current transaction.
    pub(crate) fn has_enforced_foreign_keys(&self) -> bool {
        self.has_enforced_foreign_keys.load(Relaxed)
    }

    pub(crate) fn record_foreign_key_enforcement(&self) {
        self.has_enforced_foreign_keys.store(true, Relaxed);
    }

    /// Returns whether a write to an FTS3 or FTS4 table may have been rolled back to a savepoint. The table then keeps
    /// an `automerge` setting that the database does not have.
    pub(crate) fn has_rolled_back_fts3(&self) -> bool {
        self.has_rolled_back_fts3.load(Relaxed)
    }

    pub(crate) fn record_fts3_rollback(&self) {
        self.has_rolled_back_fts3.store(true, Relaxed);
    }

    /// Returns whether a statement may have been compiled under `PRAGMA defer_foreign_keys` since the last call.
    /// ROLLBACK ends that setting, but does not expire the statement.
    pub(crate) fn take_deferring_statements_flag(&self) -> bool {
        self.has_deferring_statements.swap(false, Relaxed)
    }

    pub(crate) fn record_deferring_statement(&self) {
        self.has_deferring_statements.store(true, Relaxed);
    }

    /// Returns whether the connection has ever enabled `case_sensitive_like`. Even after that setting is disabled
    /// again, SQLite rejects LIKE in a new index, so the connection must not be used for another entry.
    pub(crate) fn has_replaced_like(&self) -> bool {
        self.has_replaced_like.load(Relaxed)
    }

    pub(crate) fn record_replaced_like(&self) {
        self.has_replaced_like.store(true, Relaxed);
    }

    /// Records that the writer has replaced its connection.
    pub(crate) fn record_reopen(&self) {
        self.has_replaced_like.store(false, Relaxed);
    }
}
