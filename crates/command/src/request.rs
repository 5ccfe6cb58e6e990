//! Defines write requests and their replies.
//!
//! ```text
//!  Statement ─┐
//!  Key ───────┴► WriteRequest ──► log ──► each replica runs it ──► WriteReply ──► one StatementResult for each statement
//! ```
//!
//! Reads use [`Statement`] too; their results are streamed, see [`crate::rows`].

use std::time::Duration;

use bytes::Bytes;

/// Steps of SQLite's virtual machine for each microsecond of a write's `db_timeout`: as many as a fast core runs in that time, so
/// that few writes end earlier than requested. Steps are counted, since every replica must stop at the same one.
pub const STEPS_PER_US: u64 = 100;

/// A write, as it is proposed and stored in the log.
///
/// The node that proposes the write sets `clock_us` and `seed`, once; every replica computes from them (D3).
#[derive(Clone, PartialEq, prost::Message)]
pub struct WriteRequest {
    /// The statements, in order.
    #[prost(message, repeated, tag = "1")]
    pub statements: Vec<Statement>,
    /// All statements succeed or fail together.
    #[prost(bool, tag = "2")]
    pub atomic: bool,
    /// The endpoint's rules.
    #[prost(enumeration = "Kind", tag = "3")]
    pub kind: i32,
    /// Time of the proposal, in microseconds since 1970 UTC; apply never lets the entry clock run backwards.
    #[prost(sint64, tag = "4")]
    pub clock_us: i64,
    /// Seed of `random()` and `randomblob()`.
    #[prost(fixed64, tag = "5")]
    pub seed: u64,
    /// Virtual-machine steps that the request may take, if its client limits them ([`steps_in`]); 0 means the usual number.
    #[prost(uint64, tag = "6")]
    pub steps_max: u64,
    /// Makes a retry harmless.
    #[prost(message, optional, tag = "7")]
    pub key: Option<Key>,
    /// The statements may use the tables in which `quorlite run` keeps the files of applications.
    #[prost(bool, tag = "8")]
    pub application_tables: bool,
}

/// The endpoint whose rules the statements follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum Kind {
    /// `/db/execute`: a write result per statement, rows only for RETURNING.
    Execute = 0,
    /// `/db/request`: reads answer rows and take part in the unit.
    Request = 1,
}

/// Returns the virtual-machine steps that a write with this `db_timeout` may take; at least one.
pub fn steps_in(db_timeout: Duration) -> u64 {
    let us = u64::try_from(db_timeout.as_micros()).unwrap_or(u64::MAX);
    us.saturating_mul(STEPS_PER_US).max(1)
}

/// The counters that SQLite keeps for a connection. A session passes them on from one transaction to the next.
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
}

/// SQL text (possibly several statements, run as one unit) and its parameters, in the order in which they were given.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Statement {
    /// The text as the client sent it.
    #[prost(string, tag = "1")]
    pub sql: String,
    /// The values; each member of a named-parameter object takes one place.
    #[prost(message, repeated, tag = "2")]
    pub parameters: Vec<Parameter>,
    /// The number of rows that the text must change; otherwise the whole request is undone.
    #[prost(message, optional, tag = "3")]
    pub condition: Option<RowCondition>,
}

impl Statement {
    /// Bytes that a statement counts with beyond its encoding. With its result it takes about twice as much in memory.
    pub const OVERHEAD_BYTES: usize = 128;

    /// Bytes that a parameter counts with beyond its encoding. It takes about twice as much in memory.
    pub const PARAMETER_OVERHEAD_BYTES: usize = 32;

    /// Returns the bytes that this statement and its parameters count with beyond their encoding.
    pub fn overhead_bytes(&self) -> usize {
        Self::OVERHEAD_BYTES + self.parameters.len() * Self::PARAMETER_OVERHEAD_BYTES
    }
}

/// A condition on the number of rows that a statement changes, as SQLite's `changes()` counts them.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct RowCondition {
    /// The smallest number.
    #[prost(uint64, tag = "1")]
    pub min: u64,
    /// The largest number, if there is one.
    #[prost(uint64, optional, tag = "2")]
    pub max: Option<u64>,
}

impl RowCondition {
    /// Returns the error for a request whose `statement`, counted from 1, has changed `rows` rows, if it may not.
    pub fn objection(&self, statement: usize, rows: u64) -> Option<String> {
        if rows >= self.min && self.max.is_none_or(|max| rows <= max) {
            return None;
        }
        let least = if self.max.is_none() { "at least " } else { "" };
        let wanted = self.min;
        Some(format!(
            "statement {statement} changed {rows} rows instead of {least}{wanted}: nothing of this request was done"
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

/// A parameter of a statement; positional if `name` is empty.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Parameter {
    /// The name without its prefix character; empty for a positional value.
    #[prost(string, tag = "5")]
    pub name: String,
    /// The value; `None` is NULL.
    #[prost(oneof = "Value", tags = "1, 2, 3, 4")]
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
    /// An IEEE 754 double, bit for bit.
    #[prost(double, tag = "2")]
    Real(f64),
    /// Text, always valid UTF-8.
    #[prost(string, tag = "3")]
    Text(String),
    /// Bytes.
    #[prost(bytes = "bytes", tag = "4")]
    Blob(Bytes),
}

/// The identity of a write among its retries.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Key {
    /// The issuer of the key: the client, or the node that forwarded the write.
    #[prost(oneof = "KeyOrigin", tags = "1, 2")]
    pub origin: Option<KeyOrigin>,
}

/// The issuer of a [`Key`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum KeyOrigin {
    /// The client, by `Idempotency-Key`.
    #[prost(message, tag = "1")]
    Client(ClientKey),
    /// A node that forwards to the leader.
    #[prost(message, tag = "2")]
    Forward(ForwardKey),
}

/// A client's `Idempotency-Key`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ClientKey {
    /// The header's value.
    #[prost(string, tag = "1")]
    pub key: String,
    /// XXH3 of the request body: the same key with another body is refused.
    #[prost(fixed64, tag = "2")]
    pub body_hash: u64,
    /// The write was first sent after this log index was applied; 0 when its client does not say.
    #[prost(uint64, tag = "3")]
    pub since_index: u64,
    /// Microseconds since 1970 UTC when the write was first sent, by its client's clock; 0 when it does not say.
    #[prost(sint64, tag = "4")]
    pub sent_us: i64,
    /// Microseconds for which keys are remembered, by the proposer's flag; 0 selects the default.
    #[prost(uint64, tag = "5")]
    pub age_max_us: u64,
    /// Bytes that keys and their replies may take in the database, by the proposer's flag; 0 means the usual number.
    #[prost(uint64, tag = "6")]
    pub bytes_max: u64,
}

/// The automatic key of a forwarded write, remembered as a window per forwarding node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct ForwardKey {
    /// The forwarding node's incarnation.
    #[prost(fixed64, tag = "1")]
    pub incarnation: u64,
    /// Random number of a series of keys. A process has one for forwarded writes, and one for queued writes.
    #[prost(fixed64, tag = "2")]
    pub boot: u64,
    /// Counts from 1 within a series.
    #[prost(uint64, tag = "3")]
    pub sequence: u64,
    /// The highest log index that the forwarding node knew to be committed when it issued the key: the write runs after it.
    #[prost(uint64, tag = "4")]
    pub issued_at: u64,
}

/// The reply to a write request: the same on every replica, and stored for retries.
#[derive(Clone, PartialEq, prost::Message)]
pub struct WriteReply {
    /// Results of the statements in order, without those of empty texts.
    #[prost(message, repeated, tag = "1")]
    pub outcomes: Vec<StatementResult>,
    /// Failure of the request as a whole; then nothing took effect.
    #[prost(message, optional, tag = "2")]
    pub error: Option<Failure>,
    /// The log index at which the request was applied; 0 when it never reached the log.
    #[prost(uint64, tag = "3")]
    pub index: u64,
}

impl WriteReply {
    /// Creates the reply for a request that failed as a whole.
    pub fn failed(message: impl Into<String>, code: impl Into<String>) -> Self {
        Self {
            outcomes: Vec::new(),
            error: Some(Failure {
                message: message.into(),
                code: code.into(),
            }),
            index: 0,
        }
    }
}

/// A request-level failure.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Failure {
    /// The text that the user sees.
    #[prost(string, tag = "1")]
    pub message: String,
    /// A stable machine-readable word, such as `key_reused`; empty when there is none.
    #[prost(string, tag = "2")]
    pub code: String,
}

/// The result of one statement.
#[derive(Clone, PartialEq, prost::Message)]
pub struct StatementResult {
    /// Counters, rows or an error.
    #[prost(oneof = "OutcomeKind", tags = "1, 2, 3")]
    pub kind: Option<OutcomeKind>,
    /// Time spent in SQLite on the answering node, in nanoseconds; never part of replicated state.
    #[prost(uint64, tag = "4")]
    pub elapsed_ns: u64,
}

impl StatementResult {
    /// Creates a result whose time is not yet known.
    pub fn new(kind: OutcomeKind) -> Self {
        Self {
            kind: Some(kind),
            elapsed_ns: 0,
        }
    }
}

/// The forms of a [`StatementResult`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum OutcomeKind {
    /// A write's counters; those of an earlier write where this is no INSERT, UPDATE or DELETE, as with rqlite.
    #[prost(message, tag = "1")]
    Changes(Changes),
    /// Rows of a read or of RETURNING.
    #[prost(message, tag = "2")]
    Rows(Rows),
    /// The statement failed before it could answer rows: SQLite's text, unchanged.
    #[prost(string, tag = "3")]
    Error(String),
}

/// A write's counters.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Changes {
    /// `last_insert_rowid()` after the statement.
    #[prost(sint64, tag = "1")]
    pub last_insert_id: i64,
    /// `changes()` after the statement.
    #[prost(sint64, tag = "2")]
    pub rows_affected: i64,
}

/// Rows, held in memory; only for what runs in apply.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Rows {
    /// SQLite's result-column names.
    #[prost(string, repeated, tag = "1")]
    pub names: Vec<String>,
    /// Declared types, lower-cased; empty where there is none.
    #[prost(string, repeated, tag = "2")]
    pub types: Vec<String>,
    /// The rows.
    #[prost(message, repeated, tag = "3")]
    pub rows: Vec<Row>,
    /// The statement failed while it ran; the rows before it stand in `rows`.
    #[prost(string, optional, tag = "4")]
    pub error: Option<String>,
}

/// A row, with as many cells as the result has columns.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Row {
    /// The cells.
    #[prost(message, repeated, tag = "1")]
    pub cells: Vec<Cell>,
}

/// A cell of a row.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Cell {
    /// The value; `None` is NULL.
    #[prost(oneof = "Value", tags = "1, 2, 3, 4")]
    pub value: Option<Value>,
}

/// The consistency level of a read: what must be confirmed before a node may answer it. The numbers are those in
/// messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum ReadLevel {
    /// The data of the node that believes that it leads. The default.
    Weak = 0,
    /// The data of the node that is asked, however old.
    None = 1,
    /// Every write that was acknowledged before the read began (D8).
    Linearizable = 2,
    /// The same as linearizable, but confirmed by an empty log entry.
    Strong = 3,
    /// Weak on a voter, none on a read replica.
    Auto = 4,
}
