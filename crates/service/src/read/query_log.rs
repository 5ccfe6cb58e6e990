//! Logs the statements that this node executes for clients, and counts those that fail.
//!
//! | Flag | Threshold applies to | Logged with |
//! | --- | --- | --- |
//! | `-slow-query-threshold` | A request | The query plan, which takes a second query |
//! | `-query-log` | Each statement | The parameter values |

mod expand;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::time::Duration;

use metrics::{Counter, Registry};
use protocol::request::{OutcomeKind, SessionContext, Statement, StatementResult};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use sql_syntax::Setting;
use sqlite::{QueryCancelToken, QueryOptions};
use store::Node;
use tracing::field::display;
use tracing::{info, warn};

use crate::read::query::run_query;
use crate::read::query_log::expand::expand_sql;

/// The `tracing` target of the lines of `-query-log`, which is also their prefix in rqlite.
pub const QUERY_LOG_TARGET: &str = "db-query";

/// Maximum number of query plan lines to log.
const PLAN_LINES_MAX: usize = 64;

/// Which statements are logged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueryLogOptions {
    /// The execution time at which a request is logged with its query plans. Zero disables that.
    pub slow_threshold: Duration,
    /// The execution time at which a statement is logged. `None` disables that.
    pub statement_threshold: Option<Duration>,
    /// Whether such a statement is logged with its parameter values.
    pub shows_values: bool,
}

/// The query log of a node. Clones share the counters.
#[derive(Clone, Debug)]
pub(crate) struct QueryLog {
    options: QueryLogOptions,
    failed_reads: Counter,
    failed_writes: Counter,
}

/// How long a statement has run, or `None` if SQLite could not prepare it.
type ExecutionTime = Option<Duration>;

/// How the statements of a read have ended.
pub(crate) struct ReadEnds {
    /// `None` if the log does not need them.
    times: Option<Vec<ExecutionTime>>,
    failed_count: u64,
}

impl ReadEnds {
    pub fn push(&mut self, end: &ResultEnd, time: Duration) {
        self.failed_count += u64::from(*end != ResultEnd::Complete);
        if let Some(times) = &mut self.times {
            let has_run = !matches!(end, ResultEnd::Failed(error) if error.is_prepare_error);
            times.push(has_run.then_some(time));
        }
    }
}

impl QueryLog {
    pub fn new(options: QueryLogOptions, registry: &Registry) -> Self {
        let errors = registry.counter_family(
            "quorlite_statement_errors_total",
            "Total number of statements that failed on this node. Those of a transaction count as writes.",
        );
        Self {
            options,
            failed_reads: errors.with_labels(&[("kind", "read")]),
            failed_writes: errors.with_labels(&[("kind", "write")]),
        }
    }

    /// Returns the argument for [`Self::record_read`], which the read's sink fills.
    pub fn begin_read(&self) -> ReadEnds {
        ReadEnds {
            times: self.options.statement_threshold.map(|_| Vec::new()),
            failed_count: 0,
        }
    }

    /// Records statements that have run on a read connection.
    pub fn record_read(&self, statements: &[Statement], ends: &ReadEnds, client: Option<SocketAddr>) {
        if ends.failed_count > 0 {
            self.failed_reads.inc_by(ends.failed_count);
        }
        self.log_statements(statements, ends.times.iter().flatten().copied(), client);
    }

    /// Records the `results` of a write, or of a request in a transaction. Calls `statements` only if they may be
    /// logged.
    pub fn record_results(
        &self,
        node: &Node,
        statements: impl FnOnce() -> Vec<Statement>,
        results: &[StatementResult],
        client: Option<SocketAddr>,
    ) {
        for result in results {
            if matches!(result.kind, Some(OutcomeKind::Error(_))) {
                self.failed_writes.inc();
            }
        }
        let times = results.iter().map(|result| match &result.kind {
            Some(OutcomeKind::Error(error)) if error.is_prepare_error => None,
            _ => Some(Duration::from_nanos(result.elapsed_ns)),
        });
        let total = Duration::from_nanos(results.iter().map(|result| result.elapsed_ns).sum());
        if self.options.statement_threshold.is_none() && !self.is_slow(total) {
            return;
        }
        let statements = statements();
        self.log_statements(&statements, times, client);
        if self.is_slow(total) {
            Self::log_slow_in_background(node, statements, total, client);
        }
    }

    fn log_statements(
        &self,
        statements: &[Statement],
        times: impl Iterator<Item = ExecutionTime>,
        client: Option<SocketAddr>,
    ) {
        let Some(threshold) = self.options.statement_threshold else {
            return;
        };
        // An empty string has no result.
        let executed = statements.iter().filter(|statement| !statement.sql.is_empty());
        for (statement, time) in executed.zip(times) {
            if let Some(time) = time
                && time >= threshold
                && !statement.is_visible_index_query
            {
                let values: &[_] = if self.options.shows_values {
                    &statement.parameters
                } else {
                    &[]
                };
                let sql = expand_sql(&statement.sql, values);
                info!(target: QUERY_LOG_TARGET, %sql, duration = ?time, client = client.map(display), "statement");
            }
        }
    }

    /// Returns whether a request that has executed for `time` must be logged with its query plans.
    pub fn is_slow(&self, time: Duration) -> bool {
        !self.options.slow_threshold.is_zero() && time >= self.options.slow_threshold
    }

    /// Like [`Self::log_slow`], but on a thread of Tokio's blocking pool.
    pub fn log_slow_in_background(node: &Node, statements: Vec<Statement>, time: Duration, client: Option<SocketAddr>) {
        let node = node.clone();
        tokio::task::spawn_blocking(move || Self::log_slow(&node, &statements, time, client));
    }

    /// Logs slow statements with their query plans, but without parameter values. Blocks the calling thread.
    pub fn log_slow(node: &Node, statements: &[Statement], time: Duration, client: Option<SocketAddr>) {
        for statement in statements {
            let plan = explain_query_plan(node, statement);
            let client = client.map(display);
            warn!(sql = %statement.sql, duration = ?time, %plan, client, of = statements.len(), "slow query");
        }
    }
}

/// Returns the output of `EXPLAIN QUERY PLAN` for the first statement in the SQL text, or an empty string if SQLite
/// reports no plan.
fn explain_query_plan(node: &Node, statement: &Statement) -> String {
    let explain = Statement {
        sql: format!("EXPLAIN QUERY PLAN {}", statement.sql),
        parameters: statement.parameters.clone(),
        ..Statement::default()
    };
    let mut session = SessionContext::default();
    session.set(Setting::ForeignKeys.bit(), node.transactions().enforces_foreign_keys());
    // The EXPLAIN prefix only covers the first statement. Without `first_only`, any later statements in the text would
    // be executed.
    let options = QueryOptions {
        first_only: true,
        is_internal: true,
        session,
        ..QueryOptions::default()
    };
    let mut plan = QueryPlanSink::default();
    // Ignore errors: the slow statement is logged even without a plan.
    run_query(node, &[explain], &options, &mut plan, &QueryCancelToken::new()).ok();
    plan.0.join(" | ")
}

/// A sink that collects the `detail` column of `EXPLAIN QUERY PLAN`, which is the last column of each row.
#[derive(Default)]
struct QueryPlanSink(Vec<String>);

impl RowSink for QueryPlanSink {
    fn columns(&mut self, _columns: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        if let Some(CellRef::Text(detail)) = cells.last() {
            self.0.push(String::from_utf8_lossy(detail).into_owned());
        }
        if self.0.len() < PLAN_LINES_MAX {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    fn end(&mut self, _end: ResultEnd, _elapsed: Duration) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}
