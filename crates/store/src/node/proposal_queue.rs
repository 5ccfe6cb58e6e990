//! The leader's proposal queue, through which every command reaches the log.
//!
//! A committed entry is final, so it must be safe to apply. For example, an INSERT that never terminates would stop
//! every replica forever. The leader therefore executes each write *before* it proposes the write, while the write can
//! still be discarded (invariant D13):
//!
//! ```text
//!  requests ──► queue ──► execute a batch, and commit it in SQLite without publishing it
//!                           ├─ timeout, cancellation, out of memory or disk ──► error for that request; nothing is logged
//!                           └─ propose one entry per request ──► Raft commits ──► publish ──► replies
//! ```
//!
//! This file tracks the requests, [`batch`] executes them on the apply thread, and [`proposer`] proposes them. The next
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
//!   that is shutting down; see [`expedite`].

mod active;
mod batch;
mod expedite;
pub(super) mod proposer;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::mem;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use memory::{Reservation, Share};
use parking_lot::Mutex;
use protocol::entry::{Command, CommandAction, LoadFormat};
use protocol::request::{KeyOrigin, Statement, WriteReply};
use sqlite::Interrupt;
use tokio::sync::{Notify, oneshot, watch};
use tokio::task::JoinError;
use tokio::time::{Instant, timeout_at};

use crate::error::Error;
use crate::member::{Leadership, Peer};
use crate::node::write_lock::{LOCK_TIMEOUT_ERROR, WriteAccess, WriteLockGuard, busy_deadline};
use crate::node::{Inner, Node};
use crate::raft::control;
use crate::raft::large_entries::SMALL_COMMAND_BYTES_MAX;
use crate::raft::proposal::{COMMAND_BYTES_MAX, command_size};

pub use active::ActiveWrite;

/// How often a request that is past its deadline checks whether its statements are still running. The request times out
/// only while they are not running.
const RUNNING_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Maximum number of requests in the queue. The node can apply this many small writes in about 200 ms.
const REQUESTS_MAX: usize = 16 * 1024;

/// Approximate size of a task that waits for the write lock.
const WAITING_TASK_BYTES: usize = 2048;

/// A node accepts a command from a peer if its memory limit for a write is this many times the size of the command.
const COMMAND_COPIES: usize = 8;

const QUEUE_FULL_ERROR: Error = Error::Overloaded("too many writes in progress; try again later");

/// How the leader schedules a write.
#[derive(Clone, Copy, Debug)]
pub struct WriteOptions {
    /// Maximum execution time of the whole request, over all attempts; see [`Node::execution_time_max`].
    pub execution_time_max: Duration,
    /// The client's limit on the wait for the write lock. When it expires, the write fails with
    /// [`Error::TransactionBusy`].
    pub busy_timeout_ms: Option<u32>,
    /// An arbitrary number that is the same for all requests of one client. Clients are served round-robin.
    pub client_id: u64,
    /// The client's address, for [`Node::active_writes`].
    pub client: Option<SocketAddr>,
}

impl Default for WriteOptions {
    fn default() -> Self {
        Self {
            execution_time_max: Duration::MAX,
            busy_timeout_ms: None,
            client_id: 0,
            client: None,
        }
    }
}

/// The result of a request, together with its command. The command is handed back so that the caller can send it to
/// another node.
pub(super) type Completion = (Result<WriteReply, Error>, Arc<Command>);

/// The requests that this node has accepted as the leader and has not responded to yet.
pub(crate) struct ProposalQueue {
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
    unqueued: BTreeMap<u64, active::UnqueuedWrite>,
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

/// The request that the apply thread is executing.
struct RunningRequest {
    ticket: Ticket,
    interrupt: Interrupt,
    started_at: Instant,
    time_max: Duration,
    /// Whether the request runs again after an interrupt, as opposed to failing with a timeout.
    is_preemptible: bool,
}

/// Cancels a request when the future that waits for it is dropped, e.g. because the client has disconnected.
struct CancelOnDrop<'q>(Option<(&'q ProposalQueue, Ticket)>);

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        if let Some((queue, ticket)) = self.0 {
            queue.state.lock().complete(ticket, Err(Error::WriteCanceled));
        }
    }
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
    fn reserve(&self, bytes: usize) -> Result<Reservation, Error> {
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

    fn next_id(&self) -> u64 {
        self.last_id.fetch_add(1, Ordering::Relaxed) + 1
    }
}

impl Node {
    /// Returns the size in bytes of the largest command that every known voter would accept as the leader.
    pub fn command_bytes_max(&self) -> usize {
        // A node's memory limit for one write is half of its memory, and `ProposalQueue::reserve` accepts commands of up
        // to 3.5% of its memory. One sixteenth of the limit (about 3.1% of the memory) stays below that.
        let smallest = self.inner.proposal_queue.smallest_memory_bytes.load(Ordering::Relaxed);
        COMMAND_BYTES_MAX.min(usize::try_from(smallest / 16).unwrap_or(usize::MAX))
    }

    /// Asks `peer` for the size in bytes of the largest command that it has enough memory to receive. There is no need
    /// to ask for a command of up to [`SMALL_COMMAND_BYTES_MAX`] bytes.
    ///
    /// # Errors
    ///
    /// Fails if the peer does not respond.
    pub async fn fetch_command_bytes_max(&self, peer: &Peer) -> io::Result<usize> {
        let write_bytes_max = if peer.id == self.peer().id {
            usize::try_from(self.inner.config.limits.entry_memory_max).unwrap_or(usize::MAX)
        } else {
            control::fetch_write_memory_limit(&self.inner.raft_node.links.link_to(peer)).await?
        };
        Ok(write_bytes_max / COMMAND_COPIES)
    }

    /// Rejects a command of `bytes` bytes if it could be committed only with a voter that has too little memory for it.
    /// The command would block all later writes.
    ///
    /// The limits from [`ProposalQueue::set_voter_memory_limits`] are not enough, because they are unknown for the first
    /// seconds after an election, and they include voters that are down.
    async fn check_quorum_can_receive(&self, bytes: usize) -> Result<(), Error> {
        let members = self.members();
        let voters = members.iter().filter(|member| member.is_active_voter());
        let mut limits: FuturesUnordered<_> = voters.map(|voter| self.fetch_command_bytes_max(&voter.peer)).collect();
        let mut missing_voters = limits.len() / 2 + 1;
        let mut exceeded_limit = None;
        while let Some(limit) = limits.next().await {
            match limit {
                Ok(limit) if limit < bytes => exceeded_limit = exceeded_limit.max(Some(limit)),
                Ok(_) if missing_voters == 1 => return Ok(()),
                Ok(_) => missing_voters -= 1,
                Err(_) => {}
            }
        }
        exceeded_limit.map_or(Ok(()), |limit| Err(Error::TooLarge { bytes, limit }))
    }
}

impl QueueState {
    /// Sends a request's result and removes the request from the queue. Interrupts the request if it is running.
    fn complete(&mut self, ticket: Ticket, result: Result<WriteReply, Error>) {
        let Some(request) = self.requests.remove(&ticket) else {
            return;
        };
        self.waiting.remove(&ticket);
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

impl Node {
    /// Returns how long a request with `statements` may execute, or [`Duration::MAX`] for no limit. `requested` is the
    /// client's timeout, or `None` for the default.
    pub fn execution_time_max(&self, statements: &[Statement], requested: Option<Duration>) -> Duration {
        let config = &self.inner.config;
        let zero_as_unlimited = |time: Duration| if time.is_zero() { Duration::MAX } else { time };
        let time_max = requested.unwrap_or_else(|| match statements {
            [only] if is_single_maintenance_statement(&only.sql) => Duration::MAX,
            _ => zero_as_unlimited(config.write_timeout),
        });
        time_max.min(zero_as_unlimited(config.write_timeout_max))
    }

    /// Returns a new ID for a read. Reads and writes share one sequence of IDs, because they are listed together.
    pub fn next_query_id(&self) -> u64 {
        self.inner.proposal_queue.next_id()
    }

    /// Submits a write or COMMIT, and waits until it is applied. The write first waits for the write lock to be
    /// released, unless the caller holds the lock through `lock_guard`.
    pub(super) async fn submit_write(
        &self,
        command: Command,
        options: WriteOptions,
        lock_guard: Option<WriteLockGuard>,
        timeout: Duration,
    ) -> Completion {
        let command = Arc::new(command);
        let deadline = Instant::now() + timeout;
        if let Err(error) = self.inner.check_not_paused() {
            // A restore can itself fill the disk, so report the restore if there is one.
            return (Err(self.check_not_restoring().err().unwrap_or(error)), command);
        }
        let permit = self.inner.write_lock.try_acquire_permit();
        let access = WriteAccess { permit, lock_guard };
        if access.is_granted() || !self.is_leader(Leadership::Active) {
            return self.submit(command, options, deadline, access).await;
        }
        if !has_own_key(&command) {
            // Box the future, so that it does not enlarge the future of every write.
            return Box::pin(self.submit_after_lock(command, options, deadline, None)).await;
        }
        // This write must keep waiting if its client disconnects, so it needs its own task and its own memory.
        let bytes = command_size(&command).max(WAITING_TASK_BYTES);
        let memory = match self.inner.proposal_queue.reserve(bytes) {
            Ok(memory) => Some(memory),
            Err(error) => return (Err(error), command),
        };
        let node = self.clone();
        let task = tokio::spawn(async move { node.submit_after_lock(command, options, deadline, memory).await });
        match task.await.map_err(JoinError::try_into_panic) {
            Ok(completion) => completion,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down, and is about to drop this future too.
            Err(Err(_canceled)) => std::future::pending().await,
        }
    }

    /// Waits until no transaction holds the write lock, and then submits the command. The write can be listed and
    /// canceled while it waits. `memory` is released after the wait, because the queue makes its own reservation.
    async fn submit_after_lock(
        &self,
        command: Arc<Command>,
        options: WriteOptions,
        deadline: Instant,
        memory: Option<Reservation>,
    ) -> Completion {
        let waiting = ActiveWrite {
            client: options.client,
            is_running: false,
            ..self.make_active_write(command.statements())
        };
        // An expired busy timeout must not look like overload, because a proxy would resend the write and wait again.
        let (lock_deadline, timeout_error) = match busy_deadline(options.busy_timeout_ms, deadline) {
            Some(busy_deadline) => (busy_deadline, Error::TransactionBusy),
            None => (deadline, LOCK_TIMEOUT_ERROR),
        };
        let acquiring = async {
            tokio::select! {
                biased;
                permit = self.inner.write_lock.acquire_permit(lock_deadline) => permit.map(Some).ok_or(timeout_error),
                // At worst, this makes the transaction that holds the lock fail with a conflict.
                () = self.inner.proposal_queue.wait_until_expedited(&command) => Ok(None),
            }
        };
        let acquired = self.run_as_active_write(waiting, acquiring).await.flatten();
        drop(memory);
        match acquired {
            Ok(permit) => {
                let access = WriteAccess {
                    permit,
                    lock_guard: None,
                };
                self.submit(command, options, deadline, access).await
            }
            Err(error) => (Err(error), command),
        }
    }

    /// Submits a command, and waits until it is applied. The time that the command spends executing does not count
    /// toward `deadline`.
    ///
    /// Dropping the future cancels the command, unless the command [has its own key](has_own_key).
    pub(super) async fn submit(
        &self,
        command: Arc<Command>,
        options: WriteOptions,
        deadline: Instant,
        access: WriteAccess,
    ) -> Completion {
        let queue = &*self.inner.proposal_queue;
        let bytes = command_size(&command);
        let memory = match self.admit(&command, bytes, deadline).await {
            Ok(memory) => memory,
            Err(error) => return (Err(error), command),
        };
        let ticket = Ticket {
            client_id: options.client_id,
            id: queue.next_id(),
        };
        let mut cancel = CancelOnDrop((!has_own_key(&command)).then_some((queue, ticket)));
        let (completion, mut completed) = oneshot::channel();
        let is_expedited = queue.is_expedited(&command);
        let request = Request {
            command,
            options,
            bytes,
            submitted_at: Instant::now(),
            deadline,
            executed_for: Duration::ZERO,
            phase: Phase::Waiting,
            completion,
            access,
            _memory: memory,
        };
        {
            let mut state = queue.state.lock();
            if state.requests.len() >= REQUESTS_MAX {
                return (Err(QUEUE_FULL_ERROR), request.command);
            }
            state.requests.insert(ticket, Box::new(request));
            state.waiting.insert(ticket);
            if is_expedited {
                queue.expedite(&mut state, ticket);
            }
        }
        queue.submitted_count.fetch_add(1, Ordering::Relaxed);
        queue.submitted.notify_one();
        let mut check_at = deadline;
        loop {
            if let Ok(completion) = timeout_at(check_at, &mut completed).await {
                mem::take(&mut cancel.0);
                #[expect(clippy::expect_used, reason = "the queue outlives this future")]
                return completion.expect("a request should leave the queue only through `complete`");
            }
            self.inner.expire_unless_running(ticket);
            check_at = Instant::now() + RUNNING_POLL_INTERVAL;
        }
    }

    /// Checks that this node can accept `command`, and reserves memory for it.
    async fn admit(&self, command: &Command, bytes: usize, deadline: Instant) -> Result<Reservation, Error> {
        let memory = self.inner.proposal_queue.reserve(bytes)?;
        self.inner.check_can_propose()?;
        if bytes > SMALL_COMMAND_BYTES_MAX {
            // Box the future, so that it does not enlarge the future of every write.
            Box::pin(self.check_quorum_can_receive(bytes)).await?;
        }
        if conflicts_with_restore(command) {
            self.check_not_restoring()?;
        }
        let is_settings = matches!(command.action, Some(CommandAction::Settings(_)));
        if !is_settings && !self.inner.settings_initialized.initialized() {
            // The cluster settings must precede every other command in the log.
            let initialized = timeout_at(deadline, self.initialize_settings()).await;
            initialized.map_err(|_| Error::EnqueueTimeout)??;
        }
        Ok(memory)
    }
}

impl Inner {
    /// Fails a request that is past its deadline, unless its statements are running or its own entry is being sent over
    /// a slow link.
    fn expire_unless_running(&self, ticket: Ticket) {
        let applying = self.state.applying.lock().map(|(index, _)| index);
        let is_paused = self.state.apply_wait.reason().is_some();
        let applying = if is_paused { None } else { applying };
        let being_sent = self.raft_node.entries_being_delivered();
        let is_being_sent = |index| being_sent.iter().any(|entries| entries.contains(&index));
        let mut state = self.proposal_queue.state.lock();
        let expired = state
            .requests
            .get(&ticket)
            .filter(|request| request.deadline <= Instant::now());
        let error = match expired.map(|request| request.phase) {
            None | Some(Phase::Running) => return,
            Some(Phase::Waiting) => Error::EnqueueTimeout,
            // The entry is being applied, which also counts as running. VACUUM, for example, runs only after it is
            // committed.
            Some(Phase::Executed { index }) if applying == Some(index) || is_being_sent(index) => return,
            Some(Phase::Executed { .. }) => Error::ApplyTimeout,
        };
        state.complete(ticket, Err(error));
    }
}

/// Returns whether `command` counts as a write to the database, after which a restore from backup is skipped.
fn conflicts_with_restore(command: &Command) -> bool {
    match &command.action {
        Some(CommandAction::Write(_) | CommandAction::Transaction(_)) => true,
        Some(CommandAction::Load(load)) => !matches!(load.form(), LoadFormat::Restore | LoadFormat::Cancel),
        Some(_) | None => false,
    }
}

/// Returns whether `command` has an idempotency key that the client chose, rather than one that the proxy added. Such a
/// client is expected to retry after a disconnect, and then receives the stored reply.
fn has_own_key(command: &Command) -> bool {
    let origin = command.key().and_then(|key| key.origin.as_ref());
    matches!(origin, Some(KeyOrigin::Client(key)) if !key.is_from_proxy)
}

/// Returns whether `text` is one statement whose duration depends on the size of the database and that cannot be split
/// into smaller writes, such as CREATE INDEX. Such a statement has no default timeout.
fn is_single_maintenance_statement(text: &str) -> bool {
    let mut words = sql_syntax::tokenize(text);
    let verb = words.next().unwrap_or_default();
    let is_maintenance = if verb.eq_ignore_ascii_case("CREATE") {
        words.accept("UNIQUE");
        words.accept("INDEX")
    } else {
        sql_syntax::is_one_of(verb, &["ALTER", "DROP", "VACUUM", "REINDEX", "ANALYZE"])
    };
    is_maintenance && words.skip_while(|word| *word != ";").all(|word| word == ";")
}
