//! Predicts which log entries a request can append, before any of its statements run.
//!
//! An idempotency key covers one entry, so a request can be resent only if it needs no more than one. The prediction
//! depends only on the request, so all attempts agree on it. It assumes the worst about conditions: a write counts as
//! an entry of its own unless it is certain to follow a BEGIN.
//!
//! ```text
//!  SELECT; BEGIN; INSERT                 None
//!  SELECT; INSERT                        Write
//!  BEGIN; INSERT; INSERT; COMMIT         Commit
//!  INSERT; INSERT                        Several
//! ```

use protocol::request::Statement;
use sql_syntax::{Control, StatementKind};

use crate::read::run_cpu_bound;
use crate::session::state::SessionState;

#[cfg(test)]
mod tests;

/// The log entries that a request can append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlannedEntries {
    /// The request only reads, or writes in a transaction that it does not commit.
    None,
    /// One autocommit statement or atomic batch.
    Write,
    /// The COMMIT of a transaction that the request itself begins.
    Commit,
    /// The COMMIT of a transaction that an earlier request began.
    CommitOfOpenTransaction,
    /// Possibly more than one entry.
    Several,
    /// All statements run in one call of [`super::Session::run`], which appends at most one entry.
    WholeRequest {
        /// Whether the entry can change data.
        may_write: bool,
    },
}

impl PlannedEntries {
    /// Returns the plan for `statements` that run together in a session with `state`.
    pub fn for_whole_request(state: &SessionState, statements: &[Statement]) -> Self {
        let texts = statements.iter().map(|statement| statement.sql.as_str());
        let bytes: usize = texts.clone().map(str::len).sum();
        let mut kinds = texts.flat_map(sql_syntax::split_statements).map(sql_syntax::classify);
        let is_logged = |kind: StatementKind| match kind {
            StatementKind::Control(control) => matches!(control, Control::Commit | Control::Release(_)),
            kind => state.transaction.is_none() && is_write(&kind),
        };
        let may_write = run_cpu_bound(bytes as u64, || kinds.any(is_logged));
        Self::WholeRequest { may_write }
    }
}

/// Computes [`PlannedEntries`] from the statements of a request, in order.
#[derive(Debug, Default)]
pub struct EntryPlanner {
    /// Whether the next statement may run outside a transaction.
    may_autocommit: bool,
    /// Whether the next COMMIT may have writes to commit.
    may_have_writes: bool,
    /// Whether SAVEPOINT may have started the transaction, so that RELEASE may commit it.
    may_commit_on_release: bool,
    /// Whether a BEGIN precedes the first COMMIT that has writes to commit.
    has_begin: bool,
    /// Whether a BEGIN or SAVEPOINT may have started a new transaction.
    may_have_begun: bool,
    has_transaction_write: bool,
    autocommit_writes: usize,
    commits: usize,
}

impl EntryPlanner {
    /// Starts the plan of a request in a session with `state`.
    pub fn new(state: &SessionState) -> Self {
        Self {
            may_autocommit: state.transaction.is_none(),
            may_have_writes: state.transaction.is_some() || state.failed_commit.is_some(),
            may_commit_on_release: !state.savepoints.is_empty() || state.failed_commit.is_some(),
            ..Self::default()
        }
    }

    /// Adds a statement.
    pub fn add(&mut self, kind: &StatementKind) {
        match kind {
            StatementKind::Control(Control::Begin(_)) => self.add_begin(),
            StatementKind::Control(Control::Savepoint(_)) if self.may_autocommit => {
                self.may_commit_on_release = true;
                self.add_begin();
            }
            StatementKind::Control(Control::Commit) => self.add_commit(),
            StatementKind::Control(Control::Release(_)) if self.may_commit_on_release => self.add_commit(),
            StatementKind::Control(Control::Rollback) => self.may_autocommit = true,
            kind if is_write(kind) && self.may_autocommit => self.autocommit_writes += 1,
            kind if is_write(kind) => {
                self.may_have_writes = true;
                self.has_transaction_write = true;
            }
            _ => {}
        }
    }

    /// Adds a statement that may be skipped.
    pub fn add_conditional(&mut self, kind: &StatementKind) {
        let may_autocommit = self.may_autocommit;
        self.add(kind);
        self.may_autocommit |= may_autocommit;
    }

    /// Adds statements that write, and that run as one atomic request.
    pub fn add_atomic_write(&mut self) {
        self.autocommit_writes += 1;
        self.may_autocommit = true;
    }

    fn add_begin(&mut self) {
        self.has_begin |= self.commits == 0;
        self.may_have_begun |= self.may_autocommit;
        self.may_autocommit = false;
    }

    fn add_commit(&mut self) {
        self.commits += usize::from(self.may_have_writes);
        self.may_autocommit = true;
        self.may_have_writes = false;
    }

    /// Returns whether an earlier request began a transaction that none of the added statements commits or rolls back.
    pub fn keeps_transaction_open(&self) -> bool {
        !self.may_autocommit && !self.may_have_begun
    }

    /// Returns the plan for the statements that were added.
    pub fn finish(&self) -> PlannedEntries {
        match (self.autocommit_writes, self.commits) {
            (0, 0) => PlannedEntries::None,
            (0, 1) if self.has_begin => PlannedEntries::Commit,
            (0, 1) => PlannedEntries::CommitOfOpenTransaction,
            // If BEGIN fails, a write that was meant for the transaction could be mistaken for the autocommit write.
            (1, 0) if !self.has_transaction_write => PlannedEntries::Write,
            _ => PlannedEntries::Several,
        }
    }
}

/// Returns whether a statement of this kind may change the database.
pub fn is_write(kind: &StatementKind) -> bool {
    matches!(
        kind,
        StatementKind::Insert | StatementKind::UpdateOrDelete | StatementKind::CreateTemp | StatementKind::Other
    )
}
