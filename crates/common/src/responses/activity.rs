//! The responses of `/quorlite/queries`, `/quorlite/statements`, `/quorlite/events` and `/quorlite/problems`. Durations
//! are in seconds, and times in RFC 3339.

use serde::{Deserialize, Serialize};

/// Data that a node has collected from the members of its cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Collected<T> {
    /// The combined data of the members that have responded.
    #[serde(flatten)]
    pub data: T,
    /// The members that were queried.
    pub nodes: Vec<QueriedNode>,
}

/// A member from which data was requested.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct QueriedNode {
    /// The node ID.
    pub id: String,
    /// Why the member's data is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The statements that are in progress in the cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct QueryList {
    /// The statements, with running writes first.
    pub queries: Vec<NodeQuery>,
    /// The number of statements, including unlisted statements.
    pub count: u64,
}

/// The statements that are in progress on one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LocalQueryList {
    /// All of the statements.
    pub queries: Vec<Query>,
}

/// A statement in a [`QueryList`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeQuery {
    /// The ID of the node that runs the statement.
    pub node: String,
    /// The statement.
    #[serde(flatten)]
    pub query: Query,
}

/// A statement that is in progress.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Query {
    /// The number that identifies the statement on its node.
    pub id: u64,
    /// `read`, `write` or `waiting_write`.
    pub kind: String,
    /// The start of the SQL.
    pub sql: String,
    /// The time since the statement started.
    pub age: f64,
    /// The client's address, or `None` if another node has forwarded the statement.
    pub client: Option<String>,
}

/// The statement statistics.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StatementList {
    /// The top statements, in the requested order.
    pub statements: Vec<StatementStatistics>,
    /// The number of statements, including unlisted statements.
    pub count: u64,
    /// How many statements were dropped from the statistics to limit their size.
    pub evictions: u64,
}

/// The statistics of all statements that have the same normalized SQL.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StatementStatistics {
    /// The hash of the normalized SQL, as 16 hexadecimal digits.
    pub id: String,
    /// The normalized SQL.
    pub sql: String,
    /// Number of executions.
    pub calls: u64,
    /// The duration of all executions.
    pub total_time: f64,
    /// The mean duration of an execution.
    pub mean_time: f64,
    /// The duration of the slowest execution.
    pub max_time: f64,
    /// When the slowest execution ended, in RFC 3339 format, or `None` if its node runs an earlier release.
    pub max_time_at: Option<String>,
    /// Number of rows that were returned or changed.
    pub rows: u64,
    /// Number of executions that failed.
    pub errors: u64,
    /// Number of executions with a full table scan.
    pub full_scans: u64,
    /// Whether `sql` can be passed to `EXPLAIN QUERY PLAN`.
    pub has_plan: bool,
}

/// The recent cluster events.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EventList {
    /// The events, newest first.
    pub events: Vec<Event>,
}

/// A cluster event, such as an election.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Event {
    /// When the event happened.
    pub time: String,
    /// The event's category.
    pub kind: String,
    /// `info` or `warning`.
    pub level: String,
    /// What happened.
    pub summary: String,
    /// The reason, which may be empty.
    pub detail: String,
    /// The IDs of the nodes that recorded the event.
    pub reported_by: Vec<String>,
}

/// The current problems.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HealthReport {
    /// The severity of the most urgent problem.
    pub status: Health,
    /// The problems, most urgent first.
    pub problems: Vec<Problem>,
}

impl HealthReport {
    /// Creates a report whose status is the highest severity of `problems`.
    pub fn from_problems(problems: Vec<Problem>) -> Self {
        let severities = problems.iter().map(|problem| problem.severity);
        let status = severities.max().unwrap_or_default();
        Self { status, problems }
    }
}

/// The severity of a problem, or of a report. The discriminant is the exit code of `quorlite doctor`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// There is no problem.
    #[default]
    Healthy = 0,
    /// The problem needs attention soon.
    Warning = 1,
    /// The problem needs attention now. A severity that only a later release knows also counts as critical.
    #[serde(other)]
    Critical = 2,
}

/// A condition that needs an operator.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Problem {
    /// The name of the condition, e.g. `no_leader`.
    pub name: String,
    /// How urgent the problem is.
    pub severity: Health,
    /// The affected node.
    pub node: String,
    /// When the problem started, or `None` for a problem that the shell has found.
    pub since: Option<String>,
    /// The condition in a few words.
    pub summary: String,
    /// The details of this occurrence.
    pub description: String,
    /// What the operator should do.
    pub remedy: String,
    /// The IDs of the nodes that report the problem.
    pub reported_by: Vec<String>,
}
