//! Runs and classifies statements on a read connection.

use std::time::{Duration, Instant};

use protocol::request::Statement;
use protocol::rows::RowSink;
use sqlite::{QueryCancelToken, QueryOptions, Reader, SqlClass};
use store::{Node, ReadLength};
use tracing::error;

use crate::caller::Caller;
use crate::error::{Error, FailureKind};

/// A read that is ready to run, because this node has confirmed that it can satisfy the read's consistency level.
pub(crate) struct ConfirmedRead<'c> {
    pub statements: Vec<Statement>,
    pub options: QueryOptions,
    /// For a `strong` read, the index of the log entry that was committed before the read could run; 0 for other
    /// levels.
    pub index: u64,
    pub caller: &'c Caller,
}

impl ConfirmedRead<'_> {
    /// Waits while `node` pauses new reads of this `length`. The wait does not count toward the read's `db_timeout`.
    pub(super) async fn wait_for_pause(&mut self, node: &Node, length: ReadLength) {
        let delay = node.storage().wait_for_read_pause(length, self.caller.timeout).await;
        self.options.deadline = self.options.deadline.and_then(|deadline| deadline.checked_add(delay));
    }
}

/// How the statements of a request must be executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExecutionPath {
    /// All statements can run on read connections.
    Readers,
    /// At least one statement is a write or could not be prepared, so the request must go through the log.
    Log,
}

/// Determines from the local schema whether `statements` can run on read connections or must go through the Raft log.
/// Blocks the calling thread.
pub(crate) fn classify_execution_path(reader: &Reader, statements: &[Statement]) -> ExecutionPath {
    let is_read = |statement: &Statement| match reader.classify(&statement.sql) {
        // A forbidden statement fails with the same error on a read connection as it would through the log, so treat it
        // as a read.
        SqlClass::Empty | SqlClass::Read | SqlClass::Forbidden(_) => true,
        SqlClass::Write | SqlClass::Unprepared(_) => false,
    };
    if statements.iter().all(is_read) {
        ExecutionPath::Readers
    } else {
        ExecutionPath::Log
    }
}

/// Runs `statements` on a read connection, and passes their results to `sink`, including the errors of individual
/// statements. Returns an error only if the read as a whole fails, e.g. because no connection is available or the read
/// is canceled. Blocks the calling thread.
pub(crate) fn run_query(
    node: &Node,
    statements: &[Statement],
    options: &QueryOptions,
    sink: &mut dyn RowSink,
    cancel: &QueryCancelToken,
) -> Result<(), sqlite::Error> {
    let wait = options
        .deadline
        .map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(now()));
    node.reader()
        .pool()
        .check_out_for_tables(options.tables.as_deref(), wait)?
        .query(statements, options, sink, cancel)
}

/// Converts the SQLite error of a read that could not run into a service [`Error`], and logs unexpected errors.
pub(crate) fn read_error(error: sqlite::Error) -> Error {
    match error {
        sqlite::Error::Busy => Error::new(FailureKind::Busy, "too many reads in progress"),
        error => {
            error!(%error, "read failed");
            Error::new(FailureKind::Rejected, error.to_string())
        }
    }
}

/// Returns the error for a read that an operator has canceled.
pub(crate) fn canceled_error() -> Error {
    Error::new(FailureKind::Rejected, "query was canceled by an operator")
}

/// Returns the error for a read whose thread exited without a result.
pub(crate) fn thread_exited_error() -> Error {
    Error::new(FailureKind::Failed, "read ended unexpectedly")
}

/// Returns the time on the clock that the deadlines of reads refer to. This is Tokio's clock, which is virtual in the
/// simulator.
pub(crate) fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}
