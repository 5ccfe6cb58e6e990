//! Tracks the reads in progress on this node, and cancels them on request.
//!
//! A read is registered when it starts waiting for a reader thread, and stays registered until just before its
//! response ends. Short reads that complete on the calling thread, without a reader thread, are never registered.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use protocol::request::Statement;
use sqlite::QueryCancelToken;

use crate::caller::Caller;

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
        let mut running = self.running.lock();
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
        let Some(query) = self.running.lock().get(&id).cloned() else {
            return false;
        };
        query.is_canceled.store(true, Ordering::Release);
        query.cancel.cancel();
        true
    }

    /// Returns all registered reads, oldest first.
    pub fn all(&self) -> Vec<Arc<RunningQuery>> {
        let mut all: Vec<Arc<RunningQuery>> = self.running.lock().values().cloned().collect();
        all.sort_by_key(|query| query.id);
        all
    }

    /// Returns the number of registered reads.
    pub fn count(&self) -> usize {
        self.running.lock().len()
    }
}

/// A registered read.
#[derive(Debug)]
pub struct RunningQuery {
    /// Query ID, from [`store::node::proposal_queue::ProposalQueue::next_query_id`].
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
        self.queries.running.lock().remove(&self.query.id);
    }
}
