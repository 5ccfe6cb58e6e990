//! The interface between a [workload client](crate::client) and the cluster under test.
//!
//! The client decides what to send, when to retry, and what to record in the history. A [`Transport`] only delivers
//! requests and reports what is known about their effect. The simulator's transport calls the store or an in-memory
//! HTTP API in virtual time, and the transport of the chaos tests uses sockets.

use std::time::Duration;

use protocol::request::{RequestKind, Statement};

use crate::counts::EventCounts;
use crate::history::{HistoryRecorder, Outcome};
use crate::identifiers::LogicalTime;
use crate::json::{Envelope, ResultRows};

#[cfg(test)]
mod tests;

/// One client's access to a cluster, and to the records of the test run.
pub trait Transport: Send {
    /// An open interactive transaction.
    type Transaction: Send;

    /// Returns the history that all clients share.
    fn history(&self) -> &HistoryRecorder;

    /// Returns the event counters of the run.
    fn counts(&self) -> &EventCounts;

    /// Returns a time that is later than every time that any client has obtained before.
    fn next_logical_time(&self) -> LogicalTime;

    /// Adds a line to the event log of the run.
    fn log_event(&self, message: &str);

    /// Reports a violation, which fails the run.
    fn fail(&self, message: String);

    /// Waits for `duration`.
    fn sleep(&mut self, duration: Duration) -> impl Future<Output = ()> + Send;

    /// Sends a write once.
    fn write(&mut self, attempt: WriteAttempt<'_>) -> impl Future<Output = AttemptResult> + Send;

    /// Runs queries in one snapshot on a random node. Returns `None` if the read fails or cannot be trusted.
    fn read(
        &mut self,
        statements: &[Statement],
        consistency: ReadConsistency,
    ) -> impl Future<Output = Option<ReadResults>> + Send;

    /// Begins a transaction in a random mode. `seen_index` is the highest log index that the client has observed.
    /// Returns `None` on failure.
    fn begin(
        &mut self,
        kind: TransactionKind,
        seen_index: u64,
    ) -> impl Future<Output = Option<Self::Transaction>> + Send;

    /// Runs statements in a transaction, then pauses as an application would between requests. Returns `None` if the
    /// transaction cannot continue.
    fn execute(
        &mut self,
        transaction: &mut Self::Transaction,
        statements: Vec<Statement>,
        kind: RequestKind,
    ) -> impl Future<Output = Option<StatementResults>> + Send;

    /// Commits a transaction. If the response is lost, tries to determine the outcome.
    fn commit(&mut self, transaction: Self::Transaction) -> impl Future<Output = Outcome> + Send;

    /// Ends a transaction without committing it.
    fn abandon(&mut self, transaction: Self::Transaction) -> impl Future<Output = ()> + Send;
}

/// One attempt to send a write.
#[derive(Debug, Clone, Copy)]
pub struct WriteAttempt<'a> {
    /// The node that receives the attempt.
    pub node: NodeChoice,
    /// The statements.
    pub statements: &'a [Statement],
    /// The endpoint.
    pub kind: RequestKind,
    /// Whether a statement error rolls back the whole request.
    pub is_atomic: bool,
    /// The idempotency key.
    pub key: Option<&'a str>,
    /// Whether to mark the request as a resend, because an earlier attempt may have taken effect.
    pub is_resend: bool,
}

/// Selects the node for a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeChoice {
    /// The node that is most likely to complete the write, e.g. because it completed the previous one.
    Preferred,
    /// A random node.
    Random,
}

/// The result of one attempt to send a write.
#[derive(Debug, Clone, PartialEq)]
pub enum AttemptResult {
    /// The node returned the final result of the request, which may be an error.
    Completed {
        /// The log index of the write, or 0 if it has none.
        index: u64,
        /// The results.
        results: StatementResults,
    },
    /// The write is committed, but its results are unavailable or may be wrong, e.g. because the leader's database may
    /// be corrupt.
    Untrusted {
        /// The log index of the write, or 0 if it is unknown.
        index: u64,
        /// Whether the results contain an error.
        has_error: bool,
    },
    /// The attempt definitely had no effect.
    Rejected,
    /// The attempt may or may not have taken effect.
    Unknown,
}

/// The results of the statements of one request.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct StatementResults {
    /// The rows that each statement returned.
    pub rows: Vec<ResultRows>,
    /// The error of the request or of its first failed statement.
    pub error: Option<String>,
}

/// The guarantee that a read requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadConsistency {
    /// Level `linearizable`.
    Linearizable,
    /// Level `strong`.
    Strong,
    /// Level `none`, on a node that has applied the client's own writes (a session read).
    Session {
        /// The highest log index that the client has observed.
        min_index: u64,
    },
}

/// The results of a successful read.
#[derive(Debug, Clone)]
pub struct ReadResults {
    /// The node that served the read, for error messages.
    pub node: String,
    /// The rows that each query returned.
    pub rows: Vec<ResultRows>,
}

/// What an interactive transaction does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionKind {
    /// Moves one unit between two accounts.
    Transfer,
    /// Appends to lists, and may read them.
    ListAppend,
    /// Only reads lists.
    ListRead,
}

impl<'a> WriteAttempt<'a> {
    /// Creates an atomic `/db/execute` request to the preferred node, without an idempotency key.
    pub fn new(statements: &'a [Statement]) -> Self {
        Self {
            node: NodeChoice::Preferred,
            statements,
            kind: RequestKind::Execute,
            is_atomic: true,
            key: None,
            is_resend: false,
        }
    }

    /// Returns the HTTP request target. `timeout` is the server-side timeout, e.g. `1s`.
    pub fn http_target(&self, timeout: &str) -> String {
        let endpoint = match self.kind {
            RequestKind::Execute => "execute",
            RequestKind::Request => "request",
            RequestKind::Query => "query",
        };
        // Omit the parameter from atomic requests, to check that they are the default.
        let atomic = if self.is_atomic { "" } else { "&atomic=false" };
        format!("/db/{endpoint}?timeout={timeout}{atomic}")
    }

    /// Returns the name and value of each HTTP header.
    pub fn http_headers(&self) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let key = self.key.map(|key| ("Idempotency-Key", key));
        key.into_iter()
            .chain(self.is_resend.then_some(("X-Quorlite-Attempt", "resend")))
    }

    /// Interprets the HTTP response to this attempt. `header` returns the value of a response header. Returns `None` if
    /// the API must not respond in this way, e.g. because the next step contradicts the status or the body.
    pub fn interpret_http_response<'h>(
        &self,
        status: u16,
        header: impl Fn(&str) -> Option<&'h str>,
        body: &[u8],
    ) -> Option<AttemptResult> {
        let result = self.interpret_status_and_body(status, header("X-Quorlite-Index"), body)?;
        let is_consistent = match header("X-Quorlite-Next")? {
            "done" => result != AttemptResult::Unknown,
            "retry" => result == AttemptResult::Rejected,
            "resend" | "resend-here" | "unknown" => result == AttemptResult::Unknown,
            _ => false,
        };
        is_consistent.then_some(result)
    }

    /// Interprets a response as documented in `docs/reference/error-codes.md`. `index` is its `X-Quorlite-Index`.
    fn interpret_status_and_body(&self, status: u16, index: Option<&str>, body: &[u8]) -> Option<AttemptResult> {
        let envelope = match status {
            // A resend must not receive status 503, which would deny that the earlier attempt had an effect.
            503 if !self.is_resend => return Some(AttemptResult::Rejected),
            504 if self.is_resend => return Some(AttemptResult::Unknown),
            200 => Envelope::parse(body)?,
            507 => Envelope::parse(body)
                .filter(|envelope| matches!(envelope.code.as_deref(), Some("not_appended" | "write_discarded")))?,
            // A leader that has lost its quorum reports the unknown outcome of an appended write with this status.
            504 => Envelope::parse(body).filter(|envelope| envelope.code.as_deref() == Some("outcome_unknown"))?,
            _ => return None,
        };
        let error_code = if envelope.error.is_some() {
            envelope.code.as_deref()
        } else {
            None
        };
        Some(match error_code {
            Some("not_appended" | "write_discarded") => AttemptResult::Rejected,
            Some("outcome_unknown" | "key_expired") => AttemptResult::Unknown,
            // The write was applied, but its results were not stored with the idempotency key.
            Some("reply_not_kept") => AttemptResult::Untrusted {
                index: 0,
                has_error: false,
            },
            Some(_) | None => AttemptResult::Completed {
                index: index.and_then(|index| index.parse().ok()).unwrap_or(0),
                results: StatementResults::from(&envelope),
            },
        })
    }
}

impl From<&Envelope> for StatementResults {
    fn from(envelope: &Envelope) -> Self {
        Self {
            rows: envelope.rows(),
            error: envelope.error.clone().or_else(|| envelope.statement_error()),
        }
    }
}

impl ReadConsistency {
    /// Returns the HTTP request target. `timeout` is the server-side timeout, e.g. `1s`.
    pub fn http_target(self, timeout: &str) -> String {
        let level = match self {
            Self::Linearizable => "linearizable".to_owned(),
            Self::Strong => "strong".to_owned(),
            Self::Session { min_index } => format!("none&min_index={min_index}"),
        };
        format!("/db/query?level={level}&transaction&timeout={timeout}&linearizable_timeout={timeout}")
    }
}
