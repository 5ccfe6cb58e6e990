//! The result of a statement, and what the code that validates it needs to know.

use std::time::Instant;

use protocol::request::{OutcomeKind, StatementResult, WriteCounters};
use rusqlite::ffi::{SQLITE_CONSTRAINT, SQLITE_CONSTRAINT_DATATYPE, SQLITE_CONSTRAINT_FOREIGNKEY, SQLITE_READONLY};

use crate::ffi::statement::SqlError;
use crate::write::engine::properties::StatementFlags;
use crate::write::statement::results::CollectedRows;

/// The result of a statement. Node failures are reported separately (invariant D4).
pub(crate) type StatementOutcome = Result<StatementOutput, StatementFailure>;

/// The output of a successful statement.
pub(crate) struct StatementOutput {
    pub(crate) outcome: OutcomeKind,
    /// Whether the rows come from a RETURNING clause.
    pub(super) is_returning: bool,
}

/// A statement's error, with any rows that it returned before failing.
pub(crate) struct StatementFailure {
    pub(crate) error: SqlError,
    pub(super) partial_rows: Option<Box<CollectedRows>>,
}

/// A statement that has ended.
pub(crate) struct ExecutedStatement {
    pub(crate) outcome: StatementOutcome,
    /// The number of rows that the statement has returned or changed.
    pub(super) row_count: u64,
    /// The rows that the last INSERT, UPDATE or DELETE of the SQL string has affected, if there was one.
    pub(crate) changed_rows: Option<i64>,
    /// The last rowid that the SQL string has inserted outside of triggers.
    pub(crate) inserted_rowid: Option<i64>,
    /// Whether the statement failed because the reply exceeded its size limit. SQLite has then kept its changes.
    pub(super) is_reply_truncated: bool,
}

impl ExecutedStatement {
    /// Returns a statement that has succeeded without a result, such as SQL that contains only comments.
    pub(super) fn empty() -> Self {
        Self {
            outcome: Ok(StatementOutput {
                outcome: OutcomeKind::Changes(WriteCounters::default()),
                is_returning: false,
            }),
            row_count: 0,
            changed_rows: None,
            inserted_rowid: None,
            is_reply_truncated: false,
        }
    }

    /// Returns a statement that has failed before it could change anything.
    pub(super) fn failed(error: SqlError) -> Self {
        Self {
            outcome: Err(error.into()),
            ..Self::empty()
        }
    }

    /// Replaces the result with `error`.
    pub(crate) fn fail(&mut self, error: SqlError) {
        self.outcome = Err(error.into());
    }

    pub(crate) fn error(&self) -> Option<&SqlError> {
        self.outcome.as_ref().err().map(|failure| &failure.error)
    }

    /// Adds what is still relevant about `earlier`, the previous statement of the same SQL string.
    pub(super) fn follow(&mut self, earlier: &Self) {
        self.changed_rows = self.changed_rows.or(earlier.changed_rows);
        self.inserted_rowid = self.inserted_rowid.or(earlier.inserted_rowid);
    }

    /// Returns whether the changes that the statement, which had `flags`, has left in the database should be kept. If
    /// not, the caller must roll them back.
    ///
    /// After most constraint violations, SQLite has already rolled back whatever must not be kept. `OR FAIL` and
    /// `RAISE(FAIL)` deliberately keep the rows written before the failing row.
    ///
    /// Any other error requires a rollback to a savepoint. Inside a transaction, SQLite can roll back a single
    /// statement only if it expected that the statement might fail. It does not expect an error from `json_each`, for
    /// example, a wrong type in a STRICT table, or a cascade that leaves a child behind.
    pub(crate) fn should_keep_changes(&self, flags: StatementFlags) -> bool {
        let may_keep_rows = |error: &SqlError| {
            error.primary_code() == SQLITE_CONSTRAINT
                && ![SQLITE_CONSTRAINT_DATATYPE, SQLITE_CONSTRAINT_FOREIGNKEY].contains(&error.code)
                && !flags.contains(StatementFlags::SCHEMA)
        };
        !self.is_reply_truncated && self.error().is_none_or(may_keep_rows)
    }

    /// Returns the result for the client, with the time since `started_at`.
    pub(crate) fn into_timed_result(self, started_at: Instant) -> StatementResult {
        StatementResult {
            elapsed_ns: u64::try_from(started_at.elapsed().as_nanos()).unwrap_or(u64::MAX),
            ..StatementResult::new(self.into_result_kind())
        }
    }

    /// Returns the rows, the counters or the error for the client.
    pub(crate) fn into_result_kind(self) -> OutcomeKind {
        match self.outcome {
            Ok(output) => output.outcome,
            Err(StatementFailure {
                error,
                partial_rows: Some(rows),
            }) => OutcomeKind::Rows(rows.into_result_set(Some(error))),
            Err(StatementFailure { error, .. }) => OutcomeKind::Error(error),
        }
    }
}

impl From<SqlError> for StatementFailure {
    fn from(error: SqlError) -> Self {
        Self {
            error,
            partial_rows: None,
        }
    }
}

/// Returns SQLite's error for a write on a connection that may only read.
pub(crate) fn read_only_error() -> SqlError {
    SqlError::with_code(SQLITE_READONLY, "attempt to write a readonly database")
}
