//! The bounded table of counters that all connections of a node share.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::statistics::normalized::NormalizedStatement;

/// Maximum number of statements in a table.
pub(super) const STATEMENTS_MAX: usize = 1000;

/// Maximum total length of the statements in a table.
pub(super) const TEXT_BYTES_MAX: usize = 1 << 20;

/// The totals of all executions of a statement.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct StatementCounters {
    /// Number of executions, including those that failed.
    #[prost(uint64, tag = "1")]
    pub calls: u64,
    /// Total execution time, in nanoseconds.
    #[prost(uint64, tag = "2")]
    pub total_ns: u64,
    /// The longest execution time, in nanoseconds.
    #[prost(uint64, tag = "3")]
    pub max_ns: u64,
    /// Number of rows that were returned or changed.
    #[prost(uint64, tag = "4")]
    pub rows: u64,
    /// Number of executions that failed or were canceled.
    #[prost(uint64, tag = "5")]
    pub errors: u64,
    /// Number of executions that stepped through a table or an index without a search key, according to
    /// `SQLITE_STMTSTATUS_FULLSCAN_STEP`.
    #[prost(uint64, tag = "6")]
    pub full_scans: u64,
    /// When the longest execution ended, in microseconds since the Unix epoch, or 0 if that is unknown.
    #[prost(int64, tag = "7")]
    pub max_at_us: i64,
}

impl StatementCounters {
    pub(super) fn add(&mut self, other: &Self) {
        self.calls = self.calls.saturating_add(other.calls);
        self.total_ns = self.total_ns.saturating_add(other.total_ns);
        (self.max_ns, self.max_at_us) = (self.max_ns, self.max_at_us).max((other.max_ns, other.max_at_us));
        self.rows = self.rows.saturating_add(other.rows);
        self.errors = self.errors.saturating_add(other.errors);
        self.full_scans = self.full_scans.saturating_add(other.full_scans);
    }
}

/// A normalized statement and its counters.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StatementSummary {
    /// Identifies the statement on all nodes.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The statement, with `?` in place of each value.
    #[prost(string, tag = "2")]
    pub sql: String,
    /// The totals of the statement's executions.
    #[prost(message, required, tag = "3")]
    pub counters: StatementCounters,
}

/// A copy of [`StatementStatistics`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StatisticsSnapshot {
    /// The statements, ordered by ID.
    #[prost(message, repeated, tag = "1")]
    pub statements: Vec<StatementSummary>,
    /// Number of times that a statement was removed to make room for others.
    #[prost(uint64, tag = "2")]
    pub evictions: u64,
}

/// The counters of each normalized statement. Clones share the same table.
///
/// When the table is full, the statements with the lowest total time are evicted. A flood of unique statements therefore
/// cannot displace a slow statement that runs only once a day.
#[derive(Clone, Debug, Default)]
pub struct StatementStatistics(Arc<Mutex<Table>>);

#[derive(Debug, Default)]
struct Table {
    statements: BTreeMap<u64, StatementSummary>,
    text_bytes: usize,
    evictions: u64,
}

impl StatementStatistics {
    /// Returns a copy of the table.
    pub fn snapshot(&self) -> StatisticsSnapshot {
        let table = self.0.lock();
        StatisticsSnapshot {
            statements: table.statements.values().cloned().collect(),
            evictions: table.evictions,
        }
    }

    /// Adds the counters in `snapshot`, e.g. from another node.
    pub fn merge(&self, snapshot: &StatisticsSnapshot) {
        let mut table = self.0.lock();
        table.evictions = table.evictions.saturating_add(snapshot.evictions);
        for statement in &snapshot.statements {
            table.add(statement.id, &statement.sql, &statement.counters);
        }
    }

    /// Removes all statements.
    pub fn reset(&self) {
        *self.0.lock() = Table::default();
    }

    pub(super) fn add_all(&self, samples: &[(Arc<NormalizedStatement>, StatementCounters)]) {
        let mut table = self.0.lock();
        for (statement, counters) in samples {
            table.add(statement.id, &statement.sql, counters);
        }
    }
}

impl Table {
    fn add(&mut self, id: u64, sql: &str, counters: &StatementCounters) {
        if let Some(known) = self.statements.get_mut(&id) {
            return known.counters.add(counters);
        }
        if self.statements.len() >= STATEMENTS_MAX || self.text_bytes + sql.len() > TEXT_BYTES_MAX {
            self.evict();
        }
        self.text_bytes += sql.len();
        let sql = sql.to_owned();
        let counters = *counters;
        self.statements.insert(id, StatementSummary { id, sql, counters });
    }

    /// Frees a tenth of both limits. Evicting many statements at once amortizes the sort, and gives a new statement time
    /// to accumulate calls before the next eviction.
    #[cold]
    fn evict(&mut self) {
        let rank = |statement: &StatementSummary| (statement.counters.total_ns, statement.id);
        let mut ranked: Vec<(u64, u64)> = self.statements.values().map(rank).collect();
        ranked.sort_unstable();
        for (_, id) in ranked {
            if self.statements.len() <= STATEMENTS_MAX / 10 * 9 && self.text_bytes <= TEXT_BYTES_MAX / 10 * 9 {
                break;
            }
            self.text_bytes -= self.statements.remove(&id).map_or(0, |evicted| evicted.sql.len());
            self.evictions = self.evictions.saturating_add(1);
        }
    }
}
