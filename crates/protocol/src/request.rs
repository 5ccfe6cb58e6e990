//! Write requests and their replies.
//!
//! ```text
//!  Statement ──────┐
//!  IdempotencyKey ─┴► WriteRequest ──► log ──► each replica executes it ──► WriteReply (one StatementResult per statement)
//! ```
//!
//! Reads also use [`Statement`], but their results are streamed; see [`crate::rows`].

use bytes::Bytes;

use crate::error::SqlError;
use crate::rows::{CellRef, Columns, MalformedRows, RowReader, encode_columns, encode_row};

/// Error code for a write that was executed, but whose results are not available.
pub const REPLY_NOT_KEPT: &str = "reply_not_kept";

/// Error code for a retried write whose idempotency key may have expired. An earlier attempt may have taken effect.
pub const KEY_EXPIRED: &str = "key_expired";

/// Error code for a write whose idempotency key was already used with a different request.
pub const KEY_REUSED: &str = "key_reused";

/// Error code for a write or transaction whose idempotency key was first used by an abort entry.
pub const ABORTED_CODE: &str = "transaction_aborted";

/// The reason for [`WriteReply::without_results`] if a node cannot send the results.
pub const RESULTS_EXCEED_MEMORY: &str = "its results need more memory than this node has left";

/// Maximum length of the error message in a [`ResultSummary`].
const SUMMARY_MESSAGE_BYTES_MAX: usize = 1024;

/// A write request, as it is proposed and stored in the log.
///
/// The proposing node sets `clock_us` and `seed` once. Every replica evaluates SQL's time and random functions from
/// these two fields, so all replicas compute the same values (invariant D3).
#[derive(Clone, PartialEq, prost::Message)]
pub struct WriteRequest {
    /// The statements, in order.
    #[prost(message, repeated, tag = "1")]
    pub statements: Vec<Statement>,
    /// Whether all statements succeed or fail together. This also affects a single statement, which then keeps no rows
    /// after `OR FAIL` or `RAISE(FAIL)`.
    #[prost(bool, tag = "2")]
    pub atomic: bool,
    /// A [`RequestKind`] that selects whether the statements follow the rules of `/db/execute` or `/db/request`.
    #[prost(enumeration = "RequestKind", tag = "3")]
    pub kind: i32,
    /// Proposal time, in microseconds since the Unix epoch. If this is earlier than the previous entry's time, replicas
    /// use the previous entry's time instead, so that SQL never sees the clock go backward.
    #[prost(sint64, tag = "4")]
    pub clock_us: i64,
    /// Seed for `random()` and `randomblob()`.
    #[prost(fixed64, tag = "5")]
    pub seed: u64,
    /// Idempotency key, which makes the request safe to retry.
    #[prost(message, optional, tag = "7")]
    pub key: Option<IdempotencyKey>,
    /// The settings and counters of the client's session. If absent, the write uses the cluster-wide settings and
    /// counters.
    #[prost(message, optional, tag = "12")]
    pub session: Option<SessionContext>,
    /// The statements that failed on the leader for a reason that other replicas might not reproduce. The leader sets
    /// this field when it executes the request.
    #[prost(message, repeated, tag = "13")]
    pub recorded_failures: Vec<RecordedFailure>,
}

/// The failure of one of a request's statements on the leader, e.g. because SQLite reported corruption.
///
/// Executing the statement again could succeed on another replica. Every replica therefore skips the statement, returns
/// this error, and continues from the state that the failure left on the leader (invariant D3).
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RecordedFailure {
    /// The statement's zero-based position in [`WriteRequest::statements`].
    #[prost(uint64, tag = "1")]
    pub position: u64,
    /// The statement's error.
    #[prost(message, required, tag = "2")]
    pub error: SqlError,
    /// The counters after the failure.
    #[prost(message, required, tag = "3")]
    pub counters: SessionCounters,
    /// Number of 32-bit words that had been consumed from the request's random number generator.
    #[prost(uint64, tag = "4")]
    pub random_position: u64,
    /// The settings that were enabled after the failure, with one bit per setting as in [`SessionContext`].
    #[prost(uint32, tag = "5")]
    pub settings: u32,
}

/// The HTTP endpoint whose rules a request's statements follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum RequestKind {
    /// `/db/execute`: each statement returns a write result, or rows if it has a RETURNING clause.
    Execute = 0,
    /// `/db/request`: reads return rows and run in the same transaction as the writes.
    Request = 1,
    /// `/db/query`: reads return rows, and writes are rejected.
    Query = 2,
}

/// SQLite's per-connection counters. A client session preserves them from one transaction to the next, as a SQLite
/// connection would.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct SessionCounters {
    /// `last_insert_rowid()`.
    #[prost(sint64, tag = "1")]
    pub last_insert_rowid: i64,
    /// `changes()`.
    #[prost(sint64, tag = "2")]
    pub changes: i64,
    /// `total_changes()`.
    #[prost(sint64, tag = "3")]
    pub total_changes: i64,
    /// A [`RowidState`] that determines who may see `last_insert_rowid`.
    #[prost(enumeration = "RowidState", tag = "4")]
    pub rowid_state: i32,
}

impl SessionCounters {
    /// Returns the last rowid, unless results must withhold it.
    pub fn reported_rowid(&self) -> Option<i64> {
        (self.rowid_state() == RowidState::Known).then_some(self.last_insert_rowid)
    }

    /// Returns the counters that may leave a transaction, in which a withheld rowid is unknown.
    #[must_use]
    pub fn without_withheld_rowid(mut self) -> Self {
        if self.reported_rowid().is_none() {
            self.last_insert_rowid = 0;
            self.set_rowid_state(RowidState::Unknown);
        }
        self
    }
}

/// Who may see a session's last rowid.
///
/// Overlapping `BEGIN CONCURRENT` transactions that insert into one table choose the same rowid. If that rowid is
/// *hidden*, because the table has no `INTEGER PRIMARY KEY`, the clients do not receive it. It can then change at COMMIT
/// without a conflict. Each state lasts until an insert sets another rowid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum RowidState {
    /// Results report the rowid, and SQL can read it.
    Known = 0,
    /// The running transaction has inserted a hidden rowid. Results withhold it, but SQL can read it.
    Withheld = 1,
    /// An earlier transaction has withheld the rowid, or the request has no session. Results withhold it, and
    /// `last_insert_rowid()` fails.
    Unknown = 2,
}

/// The part of a client session's state that affects the results of statements.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct SessionContext {
    /// The counters before the first statement.
    #[prost(message, required, tag = "1")]
    pub counters: SessionCounters,
    /// The settings that the session has changed with a PRAGMA, with one bit for each `sql_syntax::Setting`.
    #[prost(uint32, tag = "2")]
    pub overridden_settings: u32,
    /// The values of the overridden settings, with the same bit layout as `overridden_settings`. A set bit means that
    /// the setting is on.
    #[prost(uint32, tag = "3")]
    pub enabled_settings: u32,
    /// Whether the session ends with this request. If not, the request must drop every TEMP table that it creates.
    #[prost(bool, tag = "4")]
    pub is_last_request: bool,
}

impl SessionContext {
    /// Returns the context of a request that has no session, and must not see the counters of other clients.
    pub fn for_single_request() -> Self {
        Self {
            counters: SessionCounters {
                rowid_state: RowidState::Unknown.into(),
                ..SessionCounters::default()
            },
            is_last_request: true,
            ..Self::default()
        }
    }

    /// Returns whether the session has turned a setting on or off, or `None` if the cluster's default applies. `bit` is
    /// the setting's bit mask in `overridden_settings`.
    pub fn setting(&self, bit: u32) -> Option<bool> {
        (self.overridden_settings & bit != 0).then_some(self.enabled_settings & bit != 0)
    }

    /// Turns a setting on or off for this session, overriding the cluster's default. `bit` is the setting's bit mask in
    /// `overridden_settings`.
    pub fn set(&mut self, bit: u32, is_on: bool) {
        self.overridden_settings |= bit;
        self.enabled_settings = self.enabled_settings & !bit | if is_on { bit } else { 0 };
    }
}

/// Metadata about a statement, obtained by preparing it without running it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StatementDescription {
    /// The parameter names, including their prefix characters. A plain `?` has an empty name.
    #[prost(string, repeated, tag = "1")]
    pub parameters: Vec<String>,
    /// The names of the result columns.
    #[prost(string, repeated, tag = "2")]
    pub names: Vec<String>,
    /// The declared types of the result columns, in lower case; empty for a column without one.
    #[prost(string, repeated, tag = "3")]
    pub types: Vec<String>,
    /// Whether the statement is an EXPLAIN.
    #[prost(bool, tag = "4")]
    pub is_explain: bool,
    /// Whether the statement is read-only.
    #[prost(bool, tag = "5")]
    pub is_readonly: bool,
}

/// SQL text and its parameters. The text may contain several statements, which run as one unit.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Statement {
    /// The SQL text as sent by the client.
    #[prost(string, tag = "1")]
    pub sql: String,
    /// The parameters, in the order in which the client sent them. A JSON object of named parameters contributes one
    /// element per key.
    #[prost(message, repeated, tag = "2")]
    pub parameters: Vec<Parameter>,
    /// The allowed range for the number of rows that the statement changes, if the client specified one. If the actual
    /// number is outside this range, the whole request is rolled back.
    #[prost(message, optional, tag = "3")]
    pub condition: Option<RowCondition>,
    /// Whether this is the first statement of a queued request. Several queued requests share one [`WriteRequest`],
    /// and this flag marks where the TEMP tables of the previous request are discarded.
    #[prost(bool, tag = "4")]
    pub begins_queued_request: bool,
    /// Whether a query reports the source table of each result column. The rows of a RETURNING clause never do.
    #[prost(bool, tag = "5")]
    pub qualifies_columns: bool,
    /// Whether this is [`Self::visible_index_query`], which a node has added to the client's statements.
    #[prost(bool, tag = "6")]
    pub is_visible_index_query: bool,
}

impl Statement {
    /// The SQL of [`Self::visible_index_query`].
    pub const VISIBLE_INDEX_SQL: &str = "SELECT idx FROM sqlite_quorlite";

    /// Bytes counted against request size limits for each statement, in addition to its encoded size. The actual memory
    /// overhead of a statement and its result is about twice this value.
    pub const OVERHEAD_BYTES: usize = 128;

    /// Bytes counted against request size limits for each parameter, in addition to its encoded size. The actual memory
    /// overhead of a parameter is about twice this value.
    pub const PARAMETER_OVERHEAD_BYTES: usize = 32;

    /// Creates a query that returns the index of the last log entry that is visible in the database snapshot of a
    /// read. Unlike the same SQL from a client, it also works for a user who is restricted to other tables.
    pub fn visible_index_query() -> Self {
        Self {
            is_visible_index_query: true,
            ..Self::new(Self::VISIBLE_INDEX_SQL)
        }
    }

    /// Returns how many bytes are counted against request size limits for this statement and its parameters, in
    /// addition to their encoded size.
    pub fn overhead_bytes(&self) -> usize {
        Self::OVERHEAD_BYTES + self.parameters.len() * Self::PARAMETER_OVERHEAD_BYTES
    }
}

/// The expected number of rows changed by a statement, as counted by SQLite's `changes()`.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct RowCondition {
    /// Minimum number of rows, inclusive.
    #[prost(uint64, tag = "1")]
    pub min: u64,
    /// Maximum number of rows, inclusive; `None` for no limit.
    #[prost(uint64, optional, tag = "2")]
    pub max: Option<u64>,
}

impl RowCondition {
    /// Returns an error message if a statement that changed `rows` rows violates the condition, or `None` if the
    /// condition is met. `statement` is the statement's position in the request, counting from 1.
    pub fn violation_message(&self, statement: usize, rows: u64) -> Option<String> {
        if rows >= self.min && self.max.is_none_or(|max| rows <= max) {
            return None;
        }
        let qualifier = if self.max.is_none() { "at least " } else { "" };
        let expected = self.min;
        Some(format!(
            "statement {statement} changed {rows} rows instead of {qualifier}{expected}; the request was rolled back"
        ))
    }
}

impl Statement {
    /// Creates a statement without parameters.
    pub fn new(sql: impl Into<String>) -> Self {
        Self {
            sql: sql.into(),
            ..Self::default()
        }
    }
}

/// A statement parameter. It is positional if `name` is empty.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Parameter {
    /// The name without its `:`, `@` or `$` prefix; empty for a positional parameter.
    #[prost(string, tag = "5")]
    pub name: String,
    /// The value; `None` is NULL.
    #[prost(oneof = "Value", tags = "1, 2, 3, 4, 6")]
    pub value: Option<Value>,
}

impl Parameter {
    /// Creates a positional parameter.
    pub fn positional(value: impl Into<Option<Value>>) -> Self {
        Self {
            name: String::new(),
            value: value.into(),
        }
    }

    /// Creates a named parameter; `name` is given without its prefix character.
    pub fn named(name: impl Into<String>, value: impl Into<Option<Value>>) -> Self {
        Self {
            name: name.into(),
            value: value.into(),
        }
    }
}

/// A value that SQLite can store; NULL is `Option::None`.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Value {
    /// A 64-bit signed integer.
    #[prost(sint64, tag = "1")]
    Integer(i64),
    /// An IEEE 754 double, preserved bit for bit.
    #[prost(double, tag = "2")]
    Real(f64),
    /// Text that is valid UTF-8.
    #[prost(string, tag = "3")]
    Text(String),
    /// A BLOB.
    #[prost(bytes = "bytes", tag = "4")]
    Blob(Bytes),
    /// Text that is not valid UTF-8, e.g. the result of `CAST(x'ff' AS TEXT)`.
    #[prost(bytes = "bytes", tag = "6")]
    InvalidText(Bytes),
}

impl Value {
    /// Copies a value of SQLite's storage class TEXT, which can contain any bytes.
    pub fn from_text(bytes: &[u8]) -> Self {
        match str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.to_owned()),
            Err(_) => Self::InvalidText(Bytes::copy_from_slice(bytes)),
        }
    }
}

/// An idempotency key. All retries of a write carry the same key, so the write is applied at most once.
#[derive(Clone, PartialEq, prost::Message)]
pub struct IdempotencyKey {
    /// The issuer of the key: the client, or the node that forwarded the write.
    #[prost(oneof = "KeyOrigin", tags = "1, 2")]
    pub origin: Option<KeyOrigin>,
}

/// The issuer of an [`IdempotencyKey`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum KeyOrigin {
    /// The client, through the `Idempotency-Key` header.
    #[prost(message, tag = "1")]
    Client(ClientKey),
    /// A node that forwards the write to the leader.
    #[prost(message, tag = "2")]
    Forward(ForwardKey),
}

/// An idempotency key that a client sent in the `Idempotency-Key` header, with the data needed to validate and expire
/// the key.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ClientKey {
    /// The header's value. If the client is authenticated, its user name comes first, so that each user has separate
    /// keys.
    #[prost(string, tag = "1")]
    pub key: String,
    /// XXH3 hash of the request body. Reusing the key with a different body is rejected.
    #[prost(fixed64, tag = "2")]
    pub body_hash: u64,
    /// A log index that the client knows was applied before it first sent the write; 0 if the client did not provide
    /// one. Replicas use this index to detect a retry that arrives so late that its key may already have expired.
    #[prost(uint64, tag = "3")]
    pub since_index: u64,
    /// How long keys are retained, in microseconds; 0 selects the default. Copied from the proposing node's flags, so
    /// that all replicas expire the same keys.
    #[prost(uint64, tag = "5")]
    pub age_max_us: u64,
    /// Maximum database space for stored keys and replies, in bytes; 0 selects the default. Copied from the proposing
    /// node's flags.
    #[prost(uint64, tag = "6")]
    pub bytes_max: u64,
    /// Whether `quorlite proxy` generated the key on behalf of a client. That client does not know the key and cannot
    /// retry with it, so the write is canceled if the client disconnects.
    #[prost(bool, tag = "7")]
    pub is_from_proxy: bool,
    /// Identifies the attempt, if each attempt of the request runs its own transaction and commits it with this key, or
    /// if [`Self::is_single_attempt`] is set; otherwise 0. An attempt can then distinguish its own entry from the entry
    /// of another attempt.
    #[prost(fixed64, tag = "8")]
    pub attempt_id: u64,
    /// Whether only the attempt that stored the key receives the stored reply. Any other attempt fails with
    /// [`KEY_REUSED`]. This stops a request that would otherwise continue with further entries, which have no key.
    #[prost(bool, tag = "9")]
    pub is_single_attempt: bool,
}

/// The idempotency key that a node generates when it forwards a write to the leader, so that the node can safely resend
/// the write. Replicas keep a window of recent keys for each forwarding node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct ForwardKey {
    /// The internal Raft node ID of the forwarding node, also called its incarnation.
    #[prost(fixed64, tag = "1")]
    pub incarnation: u64,
    /// Random ID of the series of sequence numbers that this key belongs to. Each process has its own series for
    /// forwarded writes and for queued writes.
    #[prost(fixed64, tag = "2")]
    pub series_id: u64,
    /// Sequence number within the series, starting at 1.
    #[prost(uint64, tag = "3")]
    pub sequence: u64,
    /// The forwarding node's commit index when the node issued the key. The write is always appended at a higher log
    /// index, so this index gives replicas an upper bound on the age of the key.
    #[prost(uint64, tag = "4")]
    pub issued_at: u64,
}

impl ForwardKey {
    /// Number of consecutive sequence numbers of a series that replicas remember. A write is rejected if a key of its
    /// series that is higher by this much has already been applied.
    pub const WINDOW_SIZE: u64 = 4096;
}

/// The outcome of a write request. The reply is identical on every replica, and is stored so that a retry with the same
/// idempotency key receives the same reply.
#[derive(Clone, PartialEq, prost::Message)]
pub struct WriteReply {
    /// One result per statement, in order. Empty statements have no result.
    #[prost(message, repeated, tag = "1")]
    pub outcomes: Vec<StatementResult>,
    /// A request-level failure. Use [`Self::outcome`] to find out whether the request was executed.
    #[prost(message, optional, tag = "2")]
    pub error: Option<RequestFailure>,
    /// The log index at which the request was applied; 0 if it never reached the log.
    #[prost(uint64, tag = "3")]
    pub index: u64,
    /// In a stored reply, the [`ClientKey::attempt_id`] of the entry that produced the reply; otherwise 0.
    #[prost(fixed64, tag = "4")]
    pub attempt_id: u64,
}

/// What a [`WriteReply`] reports about the execution of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyOutcome {
    /// The reply has the request's results, or the error that rolled the request back.
    Complete,
    /// The request was executed, and the reply has only a [`ResultSummary`].
    Summarized,
    /// The idempotency key was used, but its reply has been evicted. The request may have succeeded, failed or been
    /// aborted.
    Evicted,
    /// An abort entry used the idempotency key first, so no attempt of the request takes effect.
    Aborted,
    /// The request was not executed, but an earlier attempt may have used its idempotency key, which has since expired.
    KeyExpired,
    /// The request was not executed, because a different request has used its idempotency key.
    KeyReused,
}

impl WriteReply {
    /// Corrects the results of a [single request](SessionContext::for_single_request), which has no rowid to withhold.
    pub fn clear_withheld_rowids(&mut self) {
        for result in &mut self.outcomes {
            if let Some(OutcomeKind::Changes(changes)) = &mut result.kind {
                changes.is_rowid_withheld = false;
            }
        }
    }

    /// Calls [`StatementResult::clear_stale_counters`] for each result. `before` is the session's counters before the
    /// request.
    pub fn clear_stale_counters(&mut self, mut before: SessionCounters) {
        for result in &mut self.outcomes {
            if let Some(after) = result.counters {
                result.clear_stale_counters(before, after);
                before = after;
            }
        }
    }

    /// Creates the reply for a request that failed as a whole.
    pub fn failed(message: impl Into<String>, code: impl Into<String>) -> Self {
        Self {
            outcomes: Vec::new(),
            error: Some(RequestFailure {
                message: message.into(),
                code: code.into(),
                ..RequestFailure::default()
            }),
            ..Self::default()
        }
    }

    /// Creates the reply for a request that was executed, and whose results are reduced to `summary`.
    pub fn summarized(message: impl Into<String>, summary: ResultSummary) -> Self {
        Self {
            error: Some(RequestFailure {
                message: message.into(),
                code: REPLY_NOT_KEPT.to_owned(),
                sqlite_code: summary.first_error.as_ref().map_or(0, |error| error.code),
                summary: Some(Box::new(summary)),
            }),
            ..Self::default()
        }
    }

    /// Returns a small substitute for a reply that cannot be stored or sent, as explained by `reason`. The substitute
    /// still reports whether a statement failed.
    #[must_use]
    pub fn without_results(&self, reason: &str) -> Self {
        if self.error.is_some() {
            return self.clone();
        }
        let mut results = (0..).zip(&self.outcomes);
        let failed = results.find_map(|(position, result)| Some((position, result.error()?)));
        let summary = ResultSummary {
            first_error: failed.map(|(_, error)| error.clone().truncated(SUMMARY_MESSAGE_BYTES_MAX)),
            first_error_position: failed.map_or(0, |(position, _)| position),
            counters: self.outcomes.last().and_then(|result| result.counters),
        };
        let message = match &summary.first_error {
            None => {
                format!("the request was applied, but {reason}; do not retry the request; use a query to read the rows")
            }
            Some(error) => format!(
                "the request was executed, but {reason}; statement {} failed, which rolled back the request if it was \
                 atomic: {error}",
                summary.first_error_position + 1
            ),
        };
        Self {
            index: self.index,
            ..Self::summarized(message, summary)
        }
    }

    /// Returns whether the request or any of its statements failed.
    pub fn has_error(&self) -> bool {
        self.error.is_some() || self.outcomes.iter().any(|outcome| outcome.error().is_some())
    }

    /// Returns whether a result has only the hash of its rows, because this node had too little memory for them. Such a
    /// reply must be replaced with [`Self::without_results`] before it is stored or sent.
    pub fn has_omitted_rows(&self) -> bool {
        let is_omitted = |kind: &OutcomeKind| matches!(kind, OutcomeKind::Rows(rows) if rows.omitted_hash.is_some());
        self.outcomes.iter().flat_map(|result| &result.kind).any(is_omitted)
    }

    /// Returns what this reply reports about the execution of its request.
    pub fn outcome(&self) -> ReplyOutcome {
        let Some(failure) = &self.error else {
            return ReplyOutcome::Complete;
        };
        match failure.code.as_str() {
            REPLY_NOT_KEPT if failure.summary.is_some() => ReplyOutcome::Summarized,
            REPLY_NOT_KEPT => ReplyOutcome::Evicted,
            ABORTED_CODE => ReplyOutcome::Aborted,
            KEY_EXPIRED => ReplyOutcome::KeyExpired,
            KEY_REUSED => ReplyOutcome::KeyReused,
            _ => ReplyOutcome::Complete,
        }
    }
}

impl From<SqlError> for WriteReply {
    /// Creates the reply for a request that was rolled back by an error outside its statements, e.g. a deferred foreign
    /// key violation.
    fn from(error: SqlError) -> Self {
        Self {
            error: Some(RequestFailure {
                message: error.message,
                sqlite_code: error.code,
                ..RequestFailure::default()
            }),
            ..Self::default()
        }
    }
}

/// A request-level failure.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RequestFailure {
    /// Human-readable message.
    #[prost(string, tag = "1")]
    pub message: String,
    /// A stable, machine-readable error code such as `key_reused`; empty if there is none.
    #[prost(string, tag = "2")]
    pub code: String,
    /// SQLite's extended result code if the failure is a SQL error; otherwise 0.
    #[prost(int32, tag = "3")]
    pub sqlite_code: i32,
    /// For [`REPLY_NOT_KEPT`], what is still known about the results. `None` if the stored reply has been evicted.
    #[prost(message, optional, boxed, tag = "4")]
    pub summary: Option<Box<ResultSummary>>,
}

/// The outcome of a request, without the results of its statements.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ResultSummary {
    /// The error of the first statement that failed, if any.
    #[prost(message, optional, tag = "1")]
    pub first_error: Option<SqlError>,
    /// The position of that statement among the results, starting at 0.
    #[prost(uint64, tag = "2")]
    pub first_error_position: u64,
    /// The session's counters after the request.
    #[prost(message, optional, tag = "3")]
    pub counters: Option<SessionCounters>,
}

impl ResultSummary {
    /// Returns whether the statement at `position` and all earlier statements succeeded.
    pub fn has_succeeded(&self, position: usize) -> bool {
        self.first_error.is_none() || (position as u64) < self.first_error_position
    }
}

/// The result of one statement.
#[derive(Clone, PartialEq, prost::Message)]
pub struct StatementResult {
    /// Counters, rows or an error.
    #[prost(oneof = "OutcomeKind", tags = "1, 2, 3")]
    pub kind: Option<OutcomeKind>,
    /// Execution time in SQLite on the responding node, in nanoseconds. It is never part of the replicated state.
    #[prost(uint64, tag = "4")]
    pub elapsed_ns: u64,
    /// The session's counters after the statement. Present only if the request has a [`SessionContext`].
    #[prost(message, optional, tag = "12")]
    pub counters: Option<SessionCounters>,
    /// Whether a TEMP table exists after the statement. Reported only in an interactive transaction.
    #[prost(bool, tag = "13")]
    pub has_temp_table: bool,
}

impl StatementResult {
    /// Clears the counters of a statement that has changed no row, because SQLite still reports those of an earlier
    /// statement. Only for a result on its way to the client, because the hashes cover the original counters.
    pub fn clear_stale_counters(&mut self, before: SessionCounters, after: SessionCounters) {
        if let Some(OutcomeKind::Changes(changes)) = &mut self.kind
            && before.total_changes == after.total_changes
        {
            *changes = WriteCounters::default();
        }
    }

    /// Creates a result with no execution time recorded.
    pub fn new(kind: OutcomeKind) -> Self {
        Self {
            kind: Some(kind),
            ..Self::default()
        }
    }

    /// Returns the error if the statement failed, either before or after returning rows.
    pub fn error(&self) -> Option<&SqlError> {
        match self.kind.as_ref()? {
            OutcomeKind::Error(error) => Some(error),
            OutcomeKind::Rows(rows) => rows.error.as_ref(),
            OutcomeKind::Changes(_) => None,
        }
    }
}

/// The content of a [`StatementResult`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum OutcomeKind {
    /// The `last_insert_rowid()` and `changes()` values after a write. As in rqlite, a statement other than INSERT,
    /// UPDATE or DELETE (e.g. CREATE TABLE) leaves these values unchanged, so its result repeats the values from an
    /// earlier write.
    #[prost(message, tag = "1")]
    Changes(WriteCounters),
    /// The rows returned by a read or a RETURNING clause.
    #[prost(message, tag = "2")]
    Rows(ResultSet),
    /// The statement failed before returning any rows.
    #[prost(message, tag = "3")]
    Error(SqlError),
}

/// The values of SQLite's `last_insert_rowid()` and `changes()` after a write statement.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct WriteCounters {
    /// `last_insert_rowid()` after the statement.
    #[prost(sint64, tag = "1")]
    pub last_insert_id: i64,
    /// `changes()` after the statement.
    #[prost(sint64, tag = "2")]
    pub rows_affected: i64,
    /// Whether the rowid is withheld, in which case `last_insert_id` is 0; see [`RowidState`].
    #[prost(bool, tag = "3")]
    pub is_rowid_withheld: bool,
}

impl From<SessionCounters> for WriteCounters {
    fn from(counters: SessionCounters) -> Self {
        let rowid = counters.reported_rowid();
        Self {
            last_insert_id: rowid.unwrap_or_default(),
            rows_affected: counters.changes,
            is_rowid_withheld: rowid.is_none(),
        }
    }
}

/// A fully buffered result set. Used for statements that run as part of a log entry or in an interactive transaction.
/// Other reads stream their rows.
///
/// The rows stay encoded until they are rendered, one at a time. A result set therefore has the same size in memory as
/// on the wire, and a result set that is decoded from [`Bytes`] shares their memory and their reservation. As a
/// [`Row`], a small integer would need dozens of times as much memory.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ResultSet {
    /// The columns, followed by the rows, as events of a [row stream](crate::rows). Empty if there are no columns.
    #[prost(bytes = "bytes", tag = "5")]
    pub encoded: Bytes,
    /// The error, if the statement failed partway. `encoded` contains the rows returned before the failure.
    #[prost(message, optional, tag = "4")]
    pub error: Option<SqlError>,
    /// If the node has applied a committed entry without keeping these columns and rows, the hash of their encoding.
    /// Such a result must not be stored or sent; see [`WriteReply::has_omitted_rows`].
    #[prost(bytes = "vec", optional, tag = "6")]
    pub omitted_hash: Option<Vec<u8>>,
}

impl ResultSet {
    /// Encodes a small result. Each row must have one cell per column.
    pub fn new(columns: &Columns, rows: &[Row]) -> Self {
        let mut encoded = Vec::new();
        let mut put = |part: &[u8]| encoded.extend_from_slice(part);
        if !columns.names.is_empty() {
            encode_columns(columns, &mut put);
        }
        for row in rows {
            let cells: Vec<_> = row.cells.iter().map(CellRef::from).collect();
            encode_row(&cells, &mut put);
        }
        Self {
            encoded: encoded.into(),
            ..Self::default()
        }
    }

    /// Returns the columns, and a reader for the rows.
    ///
    /// # Errors
    ///
    /// Fails if the encoding is invalid, or if the rows are omitted.
    pub fn read(&self) -> Result<(Columns, RowReader<'_>), MalformedRows> {
        if self.omitted_hash.is_some() {
            return Err(MalformedRows);
        }
        RowReader::new(&self.encoded)
    }

    /// Copies the rows of a small result, e.g. in a test. Fails like [`Self::read`].
    pub fn to_rows(&self) -> Result<Vec<Row>, MalformedRows> {
        let (_, mut reader) = self.read()?;
        let mut rows = Vec::new();
        while let Some(cells) = reader.next_row()? {
            let cells = cells.iter().copied().map(Cell::from).collect();
            rows.push(Row { cells });
        }
        Ok(rows)
    }
}

/// A decoded result row, with one cell per column.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Row {
    /// The cells.
    pub cells: Vec<Cell>,
}

/// A single value in a row.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Cell {
    /// The value; `None` is NULL.
    #[prost(oneof = "Value", tags = "1, 2, 3, 4, 6")]
    pub value: Option<Value>,
}

impl<'a> From<&'a Cell> for CellRef<'a> {
    fn from(cell: &'a Cell) -> Self {
        cell.value.as_ref().into()
    }
}

/// `None` is NULL.
impl<'a> From<Option<&'a Value>> for CellRef<'a> {
    fn from(value: Option<&'a Value>) -> Self {
        match value {
            None => CellRef::Null,
            Some(Value::Integer(value)) => CellRef::Integer(*value),
            Some(Value::Real(value)) => CellRef::Real(*value),
            Some(Value::Text(text)) => CellRef::Text(text.as_bytes()),
            Some(Value::InvalidText(bytes)) => CellRef::Text(bytes),
            Some(Value::Blob(bytes)) => CellRef::Blob(bytes),
        }
    }
}

impl From<CellRef<'_>> for Cell {
    fn from(cell: CellRef<'_>) -> Self {
        let value = match cell {
            CellRef::Null => None,
            CellRef::Integer(value) => Some(Value::Integer(value)),
            CellRef::Real(value) => Some(Value::Real(value)),
            CellRef::Text(bytes) => Some(Value::from_text(bytes)),
            CellRef::Blob(bytes) => Some(Value::Blob(Bytes::copy_from_slice(bytes))),
        };
        Self { value }
    }
}

/// The consistency level of a read, which determines what a node must confirm before serving it. The discriminants are
/// part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum ReadLevel {
    /// Reads from the node that considers itself the leader, without confirming its leadership with a quorum. This is
    /// the default.
    Weak = 0,
    /// Reads from the node that received the request, however stale its data is.
    None = 1,
    /// Returns a result that reflects every write that was acknowledged before the read began (invariant D8).
    Linearizable = 2,
    /// The same guarantee as `Linearizable`, confirmed by committing an empty log entry.
    Strong = 3,
    /// `Weak` on a voter and `None` on a read replica.
    Auto = 4,
}
