//! Tracks the reads in progress on this node, and cancels them on request.
//!
//! A read is registered when it starts waiting for a reader thread, and stays registered until just before its
//! response ends. Short reads that complete on the calling thread, without a reader thread, are never registered.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use memory::{Quota, Reservation, Share};
use parking_lot::Mutex;
use prost::Message;
use protocol::request::Statement;
use sqlite::QueryCancelToken;
use store::problems::{Finding, ProblemKind};
use tokio::sync::SetOnce;

use crate::caller::Caller;
use crate::read::query::now;

/// A read is reported as a problem if it is still running this long after its cancellation.
const CANCELED_TIME_MAX: Duration = Duration::from_secs(60);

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
            user: caller.identity.name().map(str::to_owned),
            canceled_by_operator: SetOnce::new(),
            canceled_at: OnceLock::new(),
            memory: OnceLock::new(),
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
        // This fails only if the read has already been canceled.
        query.canceled_by_operator.set(()).ok();
        query.cancel.cancel();
        true
    }

    /// Returns all registered reads, oldest first.
    pub fn all(&self) -> Vec<Arc<RunningQuery>> {
        let mut all: Vec<Arc<RunningQuery>> = self.running.lock().values().cloned().collect();
        all.sort_by_key(|query| query.id);
        all
    }

    /// Returns a finding for each user whose reads do not stop, because SQLite cannot interrupt a function call such as
    /// `LIKE`. Call this every few seconds, because a cancellation is timed from the first call that notices it.
    pub fn find_stuck_reads(&self) -> Vec<Finding> {
        let now = now();
        let mut counts = BTreeMap::<String, usize>::new();
        for query in self.all().into_iter().filter(|query| query.is_stuck(now)) {
            let user = query.user.as_ref();
            let user = user.map_or_else(|| "an anonymous user".to_owned(), |name| format!("user {name}"));
            *counts.entry(user).or_default() += 1;
        }
        let describe = |(user, count): (String, usize)| {
            let description =
                format!("reads of {user} that are still running a minute after their cancellation: {count}");
            Finding::new(ProblemKind::ReadStuck, description).with_subject(user)
        };
        counts.into_iter().map(describe).collect()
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
    user: Option<String>,
    canceled_by_operator: SetOnce<()>,
    /// When [`QueryRegistry::find_stuck_reads`] first noticed a cancellation.
    canceled_at: OnceLock<Instant>,
    /// The memory of `statements`, once their request no longer accounts for it.
    memory: OnceLock<Reservation>,
    cancel: QueryCancelToken,
}

impl RunningQuery {
    /// Returns whether the read was canceled through [`QueryRegistry::cancel`].
    pub fn is_canceled(&self) -> bool {
        self.canceled_by_operator.initialized()
    }

    /// Waits until [`Self::is_canceled`].
    pub(crate) async fn wait_until_canceled(&self) {
        self.canceled_by_operator.wait().await;
    }

    /// Returns whether the read has outlived its cancellation or its time limit by [`CANCELED_TIME_MAX`].
    fn is_stuck(&self, now: Instant) -> bool {
        let canceled_at = self
            .cancel
            .is_cancelled()
            .then(|| *self.canceled_at.get_or_init(|| now));
        let mut ends = canceled_at.into_iter().chain(self.cancel.expires_at());
        ends.any(|end| now.saturating_duration_since(end) >= CANCELED_TIME_MAX)
    }

    /// Returns the SQL of all statements, joined with semicolons.
    pub fn sql(&self) -> String {
        let texts: Vec<&str> = self.statements.iter().map(|statement| statement.sql.as_str()).collect();
        texts.join("; ")
    }
}

/// Counts the statements of a read toward `quota` from the time that this guard is dropped until the read ends. A
/// request releases its memory when its response starts or its client disconnects, but the read can continue for hours.
pub(crate) struct ChargeOnDrop {
    pub query: Weak<RunningQuery>,
    pub quota: Arc<Quota>,
}

impl Drop for ChargeOnDrop {
    fn drop(&mut self) {
        let Some(query) = self.query.upgrade() else { return };
        let statement_bytes = |statement: &Statement| statement.encoded_len() + statement.overhead_bytes();
        let mut memory = Reservation::with_quota(Share::Requests, Some(Arc::clone(&self.quota)));
        memory.resize(query.statements.iter().map(statement_bytes).sum());
        query.memory.get_or_init(|| memory);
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
