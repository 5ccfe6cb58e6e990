//! The slow query log (`-slow-query-threshold`), which covers both reads and writes.

use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::time::Duration;

use protocol::request::{SessionContext, Statement};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use sql_syntax::Setting;
use sqlite::{QueryCancelToken, QueryOptions};
use store::Node;
use tracing::field::display;
use tracing::warn;

use crate::read::query::run_query;

/// Maximum number of query plan lines to log.
const PLAN_LINES_MAX: usize = 64;

/// Logs the statements of slow requests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SlowQueryLog {
    /// The execution time at which a request is slow; zero disables the log.
    pub threshold: Duration,
}

impl SlowQueryLog {
    /// Returns whether a request that has executed for `time` must be logged.
    pub fn is_slow(self, time: Duration) -> bool {
        !self.threshold.is_zero() && time >= self.threshold
    }

    /// Like [`Self::log`], but on a thread of Tokio's blocking pool.
    pub fn log_in_background(node: &Node, statements: Vec<Statement>, time: Duration, client: Option<SocketAddr>) {
        let node = node.clone();
        tokio::task::spawn_blocking(move || Self::log(&node, &statements, time, client));
    }

    /// Logs slow statements with their query plans, but without parameter values. Blocks the calling thread.
    pub fn log(node: &Node, statements: &[Statement], time: Duration, client: Option<SocketAddr>) {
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
