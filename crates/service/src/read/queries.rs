//! Tracks the reads in progress on this node, cancels them on request, and logs slow statements.
//!
//! A read is registered when it starts waiting for a reader thread, and stays registered until just before its
//! response ends. Short reads that complete on the calling thread, without a reader thread, are never registered.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use protocol::request::Statement;
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use sqlite::{QueryCancelToken, QueryOptions};
use store::Node;
use tracing::field::display;
use tracing::warn;

use crate::{Backend, Caller, Service, read};

/// Maximum number of query plan lines to log.
const PLAN_LINES_MAX: usize = 64;

/// A bounded registry of running and waiting reads.
#[derive(Debug)]
pub struct QueryRegistry {
    running: Mutex<HashMap<u64, Arc<RunningQuery>>>,
    /// Maximum number of registered reads.
    count_max: usize,
}

impl QueryRegistry {
    /// Creates a registry for at most `count_max` reads.
    pub fn new(count_max: usize) -> Self {
        Self {
            running: Mutex::default(),
            count_max,
        }
    }

    /// Registers a read that can be stopped with `cancel`. Returns `None` if the registry is full.
    pub(crate) fn register(
        self: &Arc<Self>,
        id: u64,
        statements: Vec<Statement>,
        caller: &Caller,
        cancel: QueryCancelToken,
    ) -> Option<QueryRegistration> {
        let mut running = self.lock();
        if running.len() >= self.count_max {
            return None;
        }
        let query = Arc::new(RunningQuery {
            id,
            statements,
            client: caller.client,
            started_at: caller.started_at,
            is_canceled: AtomicBool::new(false),
            cancel,
        });
        running.insert(id, Arc::clone(&query));
        Some(QueryRegistration {
            queries: Arc::clone(self),
            query,
        })
    }

    /// Cancels the read with this ID. Returns false if there is no such read.
    pub fn cancel(&self, id: u64) -> bool {
        let Some(query) = self.lock().get(&id).cloned() else {
            return false;
        };
        query.is_canceled.store(true, Ordering::Release);
        query.cancel.cancel();
        true
    }

    /// Returns all registered reads, oldest first.
    pub fn all(&self) -> Vec<Arc<RunningQuery>> {
        let mut all: Vec<Arc<RunningQuery>> = self.lock().values().cloned().collect();
        all.sort_by_key(|query| query.id);
        all
    }

    /// Returns the number of registered reads.
    pub fn count(&self) -> usize {
        self.lock().len()
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, Arc<RunningQuery>>> {
        // Nothing panics under this lock, so the map is valid even if the lock is poisoned.
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A registered read.
#[derive(Debug)]
pub struct RunningQuery {
    /// Query ID, from [`Node::next_query_id`].
    pub id: u64,
    /// The read's statements.
    pub statements: Vec<Statement>,
    /// The client's address; `None` for a forwarded read.
    pub client: Option<SocketAddr>,
    /// When the request arrived.
    pub started_at: Instant,
    is_canceled: AtomicBool,
    cancel: QueryCancelToken,
}

impl RunningQuery {
    /// Returns whether the read was canceled through [`QueryRegistry::cancel`].
    pub fn is_canceled(&self) -> bool {
        self.is_canceled.load(Ordering::Acquire)
    }

    /// Returns the SQL of all statements, joined with semicolons.
    pub fn sql(&self) -> String {
        let texts: Vec<&str> = self.statements.iter().map(|statement| statement.sql.as_str()).collect();
        texts.join("; ")
    }
}

/// A guard that unregisters a read when dropped.
#[derive(Debug)]
pub(crate) struct QueryRegistration {
    queries: Arc<QueryRegistry>,
    pub query: Arc<RunningQuery>,
}

impl Drop for QueryRegistration {
    fn drop(&mut self) {
        self.queries.lock().remove(&self.query.id);
    }
}

impl Service {
    /// Returns whether the slow query log is enabled and the execution time `time` is at least the slow query
    /// threshold.
    pub(crate) fn is_slow(&self, time: Duration) -> bool {
        let threshold = self.options().slow_query_threshold;
        !threshold.is_zero() && time >= threshold
    }

    /// Logs `statements` as slow, in the background on a thread of Tokio's blocking pool. `time` is their total
    /// execution time.
    pub(crate) fn log_slow_in_background(
        &self,
        backend: &Backend,
        statements: Vec<Statement>,
        time: Duration,
        caller: &Caller,
    ) {
        let (node, client) = (backend.node.clone(), caller.client);
        tokio::task::spawn_blocking(move || log_slow_statements(&node, &statements, time, client));
    }
}

/// Logs slow statements with their query plans, but without parameter values. Blocks the calling thread.
pub(crate) fn log_slow_statements(node: &Node, statements: &[Statement], time: Duration, client: Option<SocketAddr>) {
    for statement in statements {
        let plan = explain_query_plan(node, statement);
        let client = client.map(display);
        warn!(sql = %statement.sql, duration = ?time, %plan, client, of = statements.len(), "slow query");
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
    // The EXPLAIN prefix only covers the first statement. Without `first_only`, any later statements in the text would
    // be executed.
    let options = QueryOptions {
        first_only: true,
        is_internal: true,
        ..QueryOptions::default()
    };
    let mut plan = QueryPlanSink::default();
    // Ignore errors: the slow statement is logged even without a plan.
    read::run_query(node, &[explain], &options, &mut plan, &QueryCancelToken::new()).ok();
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
