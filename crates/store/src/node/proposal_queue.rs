//! The leader's proposal queue, through which every command reaches the log.
//!
//! A committed entry is final, so it must be safe to apply. For example, an INSERT that never terminates would stop
//! every replica forever. The leader therefore executes each write *before* it proposes the write, while the write can
//! still be discarded (invariant D13):
//!
//! ```text
//!  requests ──► queue ──► execute a batch, and commit it in SQLite without publishing it
//!                           ├─ timeout, cancellation, no memory or disk, forbidden DDL ──► error; nothing is logged
//!                           └─ propose one entry per request ──► Raft commits ──► publish ──► replies
//! ```
//!
//! This file tracks the requests, `batch` executes them on the apply thread, and `proposer` proposes them. The next
//! batch is executed while the earlier batches are being replicated, so a write takes one round trip under any load.
//!
//! Invariants:
//!
//! * A request that fails with an SQL error is logged like any other. Otherwise a deposed leader could return an error
//!   that is based on stale data. If other replicas might not reproduce the error, e.g. because SQLite reported
//!   corruption, the entry includes the error ([`protocol::request::RecordedFailure`]).
//! * A request fails without being logged only if it ran on a published state (invariant D14).
//! * Each entry records the position at which the leader executed it, and has no effect at any other position
//!   ([`Command::executed_at`]). A batch is appended atomically, and only after the log ends with the previous batch,
//!   so an entry that is at its position follows exactly the entries that it followed on the leader.
//! * Clients take turns, so one client's backlog delays another client by at most one write. The exception is a node
//!   that is shutting down; see `expedite`.

mod active;
mod batch;
mod collection_backoff;
mod expedite;
pub(super) mod proposer;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use memory::{Reservation, Share};
use parking_lot::Mutex;
use protocol::entry::{Command, CommandAction};
use protocol::request::{KeyOrigin, WriteReply};
use sqlite::Interrupt;
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, timeout_at};

use crate::error::{DiscardedWrite, Error};
use crate::node::active_write::ActiveWrite;
use crate::node::write_lock::WriteAccess;
use crate::raft::proposal::COMMAND_BYTES_MAX;

/// Maximum number of requests in the queue. The node can apply this many small writes in about 200 ms.
const REQUESTS_MAX: usize = 16 * 1024;

/// A node accepts a command from a peer if its memory limit for a write is this many times the size of the command.
pub(super) const COMMAND_COPIES: usize = 8;

const QUEUE_FULL_ERROR: Error = Error::Overloaded("too many writes in progress; try again later");

/// How the leader schedules a write.
#[derive(Clone, Copy, Debug)]
pub struct WriteOptions {
    /// Maximum execution time of the whole request, over all attempts; see
    /// [`Writer::execution_time_max`](super::writer::Writer::execution_time_max).
    pub execution_time_max: Duration,
    /// The client's limit on the wait for the write lock. When it expires, the write fails with
    /// [`TransactionError::Busy`](crate::error::TransactionError::Busy).
    pub busy_timeout_ms: Option<u32>,
    /// An arbitrary number that is the same for all requests of one client. Clients are served round-robin.
    pub client_id: u64,
    /// The client's address, for [`ProposalQueue::active_writes`].
    pub client: Option<SocketAddr>,
    /// An unused ID from [`ProposalQueue::next_query_id`], if the submitter may call [`ProposalQueue::cancel_write`].
    pub query_id: Option<u64>,
    /// Whether the write is executed even while writes are paused.
    pub ignores_pause: bool,
}

impl Default for WriteOptions {
    fn default() -> Self {
        Self {
            execution_time_max: Duration::MAX,
            busy_timeout_ms: None,
            client_id: 0,
            client: None,
            query_id: None,
            ignores_pause: false,
        }
    }
}

/// The result of a request, together with its command. The command is handed back so that the caller can send it to
/// another node.
pub(super) type Completion = (Result<WriteReply, Error>, Arc<Command>);

/// The requests that this node has accepted as the leader and has not responded to yet.
pub struct ProposalQueue {
    state: Mutex<QueueState>,
    /// Wakes the proposer task.
    submitted: Notify,
    submitted_count: AtomicU64,
    last_id: AtomicU64,
    /// The largest memory limit for one write that a quorum of voters supports, in bytes.
    quorum_memory_bytes: AtomicI64,
    /// The lowest of the voters' memory limits for one write, in bytes.
    smallest_memory_bytes: AtomicI64,
    /// The key series whose writes are expedited, newest first.
    expedited_series: watch::Sender<Vec<u64>>,
}

#[derive(Default)]
struct QueueState {
    /// Boxed, because the map moves its values on most insertions and removals.
    requests: BTreeMap<Ticket, Box<Request>>,
    /// Requests that have not started yet.
    waiting: BTreeSet<Ticket>,
    /// Requests from a discarded batch, which run before `waiting`. May contain requests that have since completed.
    requeued: VecDeque<Ticket>,
    /// Requests that run before both `requeued` and `waiting`; see [`expedite`].
    expedited: BTreeSet<Ticket>,
    /// The client that was served last.
    last_client_id: u64,
    running: Option<RunningRequest>,
    /// Writes that can be listed and canceled although they are not in the queue yet, by ID.
    unqueued: BTreeMap<u64, UnqueuedWrite>,
}

/// Identifies a request. Tickets are ordered by client and then by arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Ticket {
    client_id: u64,
    id: u64,
}

struct Request {
    command: Arc<Command>,
    options: WriteOptions,
    bytes: usize,
    submitted_at: Instant,
    /// When the request times out. The deadline is extended by the time that the request spends executing.
    deadline: Instant,
    /// The execution time of the attempts that have ended, e.g. because they were preempted.
    executed_for: Duration,
    /// Whether queries have had to give up their temporary files for this request.
    has_canceled_queries: bool,
    phase: Phase,
    completion: oneshot::Sender<Completion>,
    access: WriteAccess,
    _memory: Reservation,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Waiting,
    Running,
    /// The request has been added to a batch as the entry with log index `index`, and can no longer be canceled.
    Executed {
        index: u64,
    },
}

/// A write that [`ProposalQueue::active_writes`] reports although it is not in the proposal queue, e.g. because it is
/// waiting for the write lock.
struct UnqueuedWrite {
    write: ActiveWrite,
    listed_at: Instant,
    /// Dropping the sender cancels the write.
    _cancel: oneshot::Sender<()>,
}

/// The request that the apply thread is executing.
struct RunningRequest {
    ticket: Ticket,
    interrupt: Interrupt,
    started_at: Instant,
    time_max: Duration,
    /// Whether the request runs again after an interrupt, as opposed to failing with a timeout.
    is_preemptible: bool,
}

impl ProposalQueue {
    pub(super) fn new() -> Self {
        Self {
            state: Mutex::default(),
            submitted: Notify::new(),
            submitted_count: AtomicU64::new(0),
            last_id: AtomicU64::new(0),
            quorum_memory_bytes: AtomicI64::new(i64::MAX),
            smallest_memory_bytes: AtomicI64::new(i64::MAX),
            expedited_series: watch::Sender::default(),
        }
    }

    /// Returns the number of requests submitted so far. A caller can compare two readings to find out whether other
    /// clients are also writing.
    pub(super) fn submitted_count(&self) -> u64 {
        self.submitted_count.load(Ordering::Relaxed)
    }

    /// Returns whether no request is waiting, running or being replicated.
    pub(super) fn is_empty(&self) -> bool {
        self.state.lock().requests.is_empty()
    }

    /// Records each voter's memory limit for one write. Writes are then limited to the largest amount that a majority
    /// of the voters allow, so that a quorum can apply every write that this node proposes.
    pub(super) fn set_voter_memory_limits(&self, mut voter_limits: Vec<i64>) {
        voter_limits.sort_unstable();
        let median = voter_limits.get(voter_limits.len().saturating_sub(1) / 2);
        self.quorum_memory_bytes
            .store(median.copied().unwrap_or(i64::MAX), Ordering::Relaxed);
        self.smallest_memory_bytes
            .store(voter_limits.first().copied().unwrap_or(i64::MAX), Ordering::Relaxed);
    }

    /// Reserves memory for a command of `bytes` bytes. Twice that amount is reserved, because the command is kept both
    /// encoded and decoded.
    pub(super) fn reserve(&self, bytes: usize) -> Result<Reservation, Error> {
        // A follower receives, logs and decodes an entry as a whole, so a quorum of voters must have enough memory for
        // several copies of the entry.
        let quorum_bytes = usize::try_from(self.quorum_memory_bytes.load(Ordering::Relaxed)).unwrap_or(usize::MAX);
        let limit = COMMAND_BYTES_MAX
            .min(Share::Writes.reservation_max() / 2)
            .min(quorum_bytes / COMMAND_COPIES);
        if bytes > limit {
            return Err(Error::TooLarge { bytes, limit });
        }
        Share::Writes.reserve(2 * bytes).map_err(|_| QUEUE_FULL_ERROR)
    }

    /// Returns the size in bytes of the largest command that every known voter would accept as the leader.
    pub fn command_bytes_max(&self) -> usize {
        // A node's memory limit for one write is half of its memory, and `reserve` accepts commands of up
        // to 3.5% of its memory. One sixteenth of the limit (about 3.1% of the memory) stays below that.
        let smallest = self.smallest_memory_bytes.load(Ordering::Relaxed);
        COMMAND_BYTES_MAX.min(usize::try_from(smallest / 16).unwrap_or(usize::MAX))
    }

    /// Returns a new ID for a read or a write. Both share one sequence of IDs, because they are listed together.
    pub fn next_query_id(&self) -> u64 {
        self.last_id.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Adds a command of `bytes` bytes to the queue. `memory` must come from [`Self::reserve`].
    ///
    /// # Errors
    ///
    /// Returns the request's completion if the queue is full.
    pub(super) fn push(
        &self,
        command: Arc<Command>,
        bytes: usize,
        memory: Reservation,
        options: WriteOptions,
        deadline: Instant,
        access: WriteAccess,
    ) -> Result<QueuedRequest<'_>, Completion> {
        let ticket = Ticket {
            client_id: options.client_id,
            id: options.query_id.unwrap_or_else(|| self.next_query_id()),
        };
        let cancels_on_drop = !has_own_key(&command);
        let (completion, completed) = oneshot::channel();
        let is_expedited = self.is_expedited(&command);
        let request = Request {
            command,
            options,
            bytes,
            submitted_at: Instant::now(),
            deadline,
            executed_for: Duration::ZERO,
            has_canceled_queries: false,
            phase: Phase::Waiting,
            completion,
            access,
            _memory: memory,
        };
        {
            let mut state = self.state.lock();
            if state.requests.len() >= REQUESTS_MAX {
                return Err((Err(QUEUE_FULL_ERROR), request.command));
            }
            debug_assert!(!state.requests.contains_key(&ticket), "a ticket was issued twice");
            state.requests.insert(ticket, Box::new(request));
            state.waiting.insert(ticket);
            if is_expedited {
                self.expedite(&mut state, ticket);
            }
        }
        self.submitted_count.fetch_add(1, Ordering::Relaxed);
        self.submitted.notify_one();
        Ok(QueuedRequest {
            queue: self,
            ticket,
            completed,
            cancels_on_drop,
        })
    }
}

/// The submitter's end of a request in the queue. Dropping it cancels the request, e.g. because the client has
/// disconnected, unless the command [has its own key](has_own_key).
pub(super) struct QueuedRequest<'q> {
    queue: &'q ProposalQueue,
    ticket: Ticket,
    completed: oneshot::Receiver<Completion>,
    cancels_on_drop: bool,
}

impl QueuedRequest<'_> {
    /// Waits until the request completes, or returns `None` at `deadline`.
    pub(super) async fn wait_until(&mut self, deadline: Instant) -> Option<Completion> {
        let completion = timeout_at(deadline, &mut self.completed).await.ok()?;
        self.cancels_on_drop = false;
        #[expect(clippy::expect_used, reason = "the queue outlives this future")]
        Some(completion.expect("a request should leave the queue only through `complete`"))
    }

    /// Fails the request if it is past its deadline, unless its statements are running, or it has been proposed and
    /// `is_progressing` returns true for its log index.
    pub(super) fn expire_unless(&self, is_progressing: impl FnOnce(u64) -> bool) {
        let mut state = self.queue.state.lock();
        let expired = state
            .requests
            .get(&self.ticket)
            .filter(|request| request.deadline <= Instant::now());
        let error = match expired.map(|request| request.phase) {
            None | Some(Phase::Running) => return,
            Some(Phase::Waiting) => Error::EnqueueTimeout,
            Some(Phase::Executed { index }) if is_progressing(index) => return,
            Some(Phase::Executed { .. }) => Error::ApplyTimeout,
        };
        state.complete(self.ticket, Err(error));
    }
}

impl Drop for QueuedRequest<'_> {
    fn drop(&mut self) {
        if self.cancels_on_drop {
            self.queue
                .state
                .lock()
                .complete(self.ticket, Err(Error::Discarded(DiscardedWrite::Canceled)));
        }
    }
}

impl QueueState {
    /// Sends a request's result and removes the request from the queue. Interrupts the request if it is running.
    fn complete(&mut self, ticket: Ticket, result: Result<WriteReply, Error>) {
        let Some(request) = self.requests.remove(&ticket) else {
            return;
        };
        self.waiting.remove(&ticket);
        debug_assert!(
            result.is_err() || !request.is_cancelable(),
            "only an executed request can succeed (D13)"
        );
        self.expedited.remove(&ticket);
        if let Some(running) = self.running.as_ref().filter(|running| running.ticket == ticket) {
            running.interrupt.request();
        }
        // The client may have disconnected.
        let _ = request.completion.send((result, request.command));
    }

    /// Lets the next transaction acquire the write lock, as far as the request `ticket` is concerned.
    fn release_access(&mut self, ticket: Ticket) {
        if let Some(request) = self.requests.get_mut(&ticket) {
            request.access = WriteAccess::default();
        }
    }

    fn is_abort(&self, ticket: Ticket) -> bool {
        let request = self.requests.get(&ticket);
        request.is_some_and(|request| matches!(request.command.action, Some(CommandAction::Abort(_))))
    }

    /// Fails all requests that are waiting or running.
    fn reject_unexecuted(&mut self, error: impl Fn() -> Error) {
        let unexecuted = self.requests.iter().filter(|(_, request)| request.is_cancelable());
        for ticket in unexecuted.map(|(ticket, _)| *ticket).collect::<Vec<_>>() {
            self.complete(ticket, Err(error()));
        }
    }

    /// Makes `tickets` the next requests to run, in the given order.
    fn requeue(&mut self, tickets: impl DoubleEndedIterator<Item = Ticket>) {
        for ticket in tickets.rev() {
            if let Some(request) = self.requests.get_mut(&ticket) {
                debug_assert_ne!(request.phase, Phase::Waiting, "a request would be queued twice (D2)");
                request.phase = Phase::Waiting;
                self.requeued.push_front(ticket);
            }
        }
    }

    /// Returns the request that runs next.
    fn peek(&mut self) -> Option<Ticket> {
        if let Some(ticket) = self.expedited.first() {
            return Some(*ticket);
        }
        while let Some(ticket) = self.requeued.front() {
            if self.requests.contains_key(ticket) {
                return Some(*ticket);
            }
            self.requeued.pop_front();
        }
        let after_last_client = Ticket {
            client_id: self.last_client_id,
            id: u64::MAX,
        };
        let next = self.waiting.range(after_last_client..).next();
        next.or(self.waiting.first()).copied()
    }

    /// Like [`Self::peek`], but first drops requests whose client has disconnected and whose deadline has passed. A
    /// write with an idempotency key is not canceled when its client disconnects, so the retries of such a write would
    /// otherwise pile up if it never terminates.
    fn peek_unexpired(&mut self) -> Option<Ticket> {
        loop {
            let ticket = self.peek()?;
            let request = self.requests.get(&ticket)?;
            if !request.completion.is_closed() || Instant::now() < request.deadline {
                return Some(ticket);
            }
            self.complete(ticket, Err(Error::EnqueueTimeout));
        }
    }

    /// Removes `ticket`, which [`Self::peek`] has returned, from the requests that are waiting.
    fn advance_past(&mut self, ticket: Ticket) {
        if !self.expedited.remove(&ticket) && !self.waiting.remove(&ticket) {
            debug_assert_eq!(
                self.requeued.front(),
                Some(&ticket),
                "requeued requests must run in order"
            );
            self.requeued.pop_front();
        }
        self.last_client_id = ticket.client_id;
    }
}

impl Request {
    fn is_cancelable(&self) -> bool {
        matches!(self.phase, Phase::Waiting | Phase::Running)
    }
}

/// Returns whether `command` has an idempotency key that the client chose, rather than one that the proxy added. Such a
/// client is expected to retry after a disconnect, and then receives the stored reply.
pub(super) fn has_own_key(command: &Command) -> bool {
    let origin = command.key().and_then(|key| key.origin.as_ref());
    matches!(origin, Some(KeyOrigin::Client(key)) if !key.is_from_proxy)
}
