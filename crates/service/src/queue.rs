//! Queued writes: buffers write requests in memory and proposes them in batches. A background task, the flusher, builds
//! the batches.
//!
//! ```text
//!  request ─► parse ─► reserve memory ─► reserve a slot ─► sequence number ─► flusher ─► one proposal ─► waiters
//!                            │ exhausted       │ queue full
//!                            ▼ 503             ▼ wait
//! ```
//!
//! Queuing trades durability for throughput. A queued write exists only in this node's memory until its batch is
//! committed. Unless the client waits for the batch, the response therefore confirms only that the write was queued,
//! not that it is durable (see invariant D1).
//!
//! Invariants:
//!
//! * Sequence numbers match the order in which requests are queued and applied.
//! * The requests of a batch do not share TEMP tables or settings; see [`Statement::begins_queued_request`].
//! * A request is reported as applied only if no request that was ahead of it in the queue has been dropped.
//! * Memory for a request is reserved before the request is queued, and released when its batch finishes (invariant
//!   D12).

use std::mem;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, SystemTime};

use auth::CallerIdentity;
use common::Backoff;
use memory::Reservation;
use protocol::request::{IdempotencyKey, OutcomeKind, ReplyOutcome, Statement, WriteReply};
use protocol::rows::RowEncoder;
use sql_syntax::{begins_with, contains_word};
use store::error::WriteOutcome;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;
use tracing::{debug, error, warn};

use crate::counters::{ServiceCounters, add, increment};
use crate::error::{Error, FailureKind, NOT_APPENDED, OUTCOME_UNKNOWN};
use crate::operation::{ForwardedRequest, Operation, SqlRequest};
use crate::outcome::{EarlierAttempts, Outcome};
use crate::{Caller, Service, ServiceInner, sql};

mod shutdown;
#[cfg(test)]
mod tests;

/// Maximum size of a queued write, including [`Statement::overhead_bytes`]. The write must fit in one log entry.
pub const BODY_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum total size of the requests in a batch.
const BATCH_BYTES_MAX: usize = BODY_BYTES_MAX;

/// A request larger than this many bytes is not batched with other requests. It gains nothing from batching, and
/// would delay the other requests.
const BATCHABLE_REQUEST_BYTES_MAX: usize = 1 << 20;

/// Timeout for one attempt to send a batch.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);

/// Delay between attempts to send a batch.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Maximum delay before a discarded request is retried.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(15);

/// Number of retries after a request has run out of memory or disk space on the leader. The delay starts at
/// [`RETRY_DELAY`] and doubles, so the request is dropped only if it keeps failing for 25 seconds.
const RESOURCE_RETRIES_MAX: u32 = 8;

/// Number of retries after a request has exceeded its timeout or the memory limit for one write. The request itself is
/// almost always the cause, and each retry delays all other writes.
const LIMIT_RETRIES_MAX: u32 = 1;

/// A node's write queue.
pub struct WriteQueue {
    /// The queue's configuration.
    pub options: QueueOptions,
    tx: mpsc::Sender<QueuedRequest>,
    state: Mutex<QueueState>,
    /// The sequence number of the last request in the most recently finished batch; 0 before the first batch finishes.
    flushed_sequence: AtomicU64,
    /// Wakes the flusher when a batch is full or the queue is draining.
    batch_ready: Notify,
    /// Whether the queue is draining, in which case partial batches are flushed immediately.
    is_draining: AtomicBool,
    counters: Arc<ServiceCounters>,
}

/// What has happened to the queued requests. A *write* is a request that has statements, as opposed to one that only
/// waits for earlier requests.
#[derive(Default)]
struct QueueState {
    /// The sequence number of the most recently queued request.
    last_sequence: u64,
    /// Number of writes that have been queued and have no result yet.
    unfinished_count: u64,
    /// Whether new requests are rejected.
    is_closed: bool,
    /// Number of writes that were dropped since the process started.
    dropped_count: u64,
    /// The sequence number of the most recently dropped write.
    last_dropped: u64,
}

/// Configuration of the write queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueOptions {
    /// Maximum number of queued requests.
    pub capacity: usize,
    /// Maximum number of requests in a batch.
    pub batch_size: usize,
    /// How long the first request of a batch waits for the batch to fill.
    pub timeout: Duration,
    /// Whether each batch runs as a single transaction.
    pub transaction: bool,
}

impl WriteQueue {
    /// Creates a queue and the receiver for its [`QueueFlusher`]. Sequence numbers start at the current Unix time in
    /// nanoseconds.
    pub(crate) fn new(options: QueueOptions, counters: Arc<ServiceCounters>) -> (Self, mpsc::Receiver<QueuedRequest>) {
        let (tx, rx) = mpsc::channel(options.capacity.max(1));
        let since_epoch = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        let queue = Self {
            options,
            tx,
            state: Mutex::new(QueueState {
                last_sequence: u64::try_from(since_epoch.as_nanos()).unwrap_or_default(),
                ..QueueState::default()
            }),
            flushed_sequence: AtomicU64::new(0),
            batch_ready: Notify::new(),
            is_draining: AtomicBool::new(false),
            counters,
        };
        (queue, rx)
    }

    /// Waits until the queue has a free slot, and then queues `statements` on behalf of `identity`. `memory` is the
    /// memory that was reserved for the statements from [`memory::Share::QueuedWrites`]. Returns `None` if the queue
    /// is closed or the [`QueueFlusher`] task has stopped.
    pub async fn push(
        &self,
        identity: CallerIdentity,
        mut statements: Vec<Statement>,
        memory: Reservation,
    ) -> Option<QueuedWrite> {
        if let Some(first) = statements.first_mut() {
            first.begins_queued_request = true;
        }
        let dropped_at_arrival = self.dropped_count();
        let slot = self.tx.reserve().await.ok()?;
        let (done_tx, done) = oneshot::channel();
        let bytes = memory.bytes();
        let queued_at = Instant::now();
        let sequence = {
            // Send under the lock, so that queue order matches sequence number order.
            let mut state = self.lock_state();
            if state.is_closed {
                return None;
            }
            increment(&self.counters.queue.objects_rx);
            add(&self.counters.requests.queued_executions_num_stmts_rx, statements.len());
            state.unfinished_count += u64::from(!statements.is_empty());
            state.last_sequence += 1;
            slot.send(QueuedRequest {
                identity,
                statements,
                sequence: state.last_sequence,
                dropped_at_arrival,
                queued_at,
                bytes,
                done: done_tx,
                memory,
            });
            state.last_sequence
        };
        // Add one for the first request of the batch, which the flusher has already dequeued.
        if self.pending_count() + 1 >= self.batch_size() || self.is_draining.load(Ordering::Acquire) {
            self.batch_ready.notify_one();
        }
        Some(QueuedWrite { sequence, done })
    }

    /// Returns the sequence number of the last request in the most recently finished batch, or 0 if no batch has
    /// finished yet.
    pub fn flushed_sequence(&self) -> u64 {
        self.flushed_sequence.load(Ordering::Acquire)
    }

    /// Returns the number of queued requests that were dropped since the process started. This includes requests that
    /// the node gave up on while their outcome was unknown.
    pub fn dropped_count(&self) -> u64 {
        self.lock_state().dropped_count
    }

    /// Records the `result` of the proposal that contained `request`, and sends the request's own result to its client.
    /// Must be called in the order of the sequence numbers.
    fn finish(&self, request: BatchedRequest, result: &QueueResult) {
        let mut state = self.lock_state();
        state.unfinished_count -= u64::from(request.statement_count > 0);
        let result = match *result {
            QueueResult::Failed { .. } if request.statement_count > 0 => {
                state.dropped_count += 1;
                state.last_dropped = request.sequence;
                result.clone()
            }
            QueueResult::Applied(index) => state.result_after_earlier_writes(&request, index),
            // A request without statements cannot fail itself.
            QueueResult::Failed { .. } | QueueResult::EarlierWriteDropped { .. } => {
                state.result_after_earlier_writes(&request, 0)
            }
        };
        drop(state);
        increment(&self.counters.queue.objects_tx);
        self.flushed_sequence.store(request.sequence, Ordering::Release);
        // Ignore send errors, which only mean that the client has stopped waiting and dropped its receiver.
        request.done.send(result).ok();
    }

    fn lock_state(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of queue slots that are occupied or reserved by requests.
    pub fn pending_count(&self) -> usize {
        self.tx.max_capacity() - self.tx.capacity()
    }

    /// Returns the number of requests in a full batch. The configured size is capped at the queue's capacity, because a
    /// larger batch could never fill.
    fn batch_size(&self) -> usize {
        self.options.batch_size.clamp(1, self.tx.max_capacity())
    }
}

impl QueueState {
    /// Returns the result of `request`, whose own statements were applied at `index`.
    fn result_after_earlier_writes(&self, request: &BatchedRequest, index: u64) -> QueueResult {
        match self.dropped_count > request.dropped_at_arrival {
            true => QueueResult::EarlierWriteDropped {
                sequence: self.last_dropped,
                index,
            },
            false => QueueResult::Applied(index),
        }
    }
}

/// A handle to a queued request.
pub struct QueuedWrite {
    /// The sequence number of the request.
    pub sequence: u64,
    /// Receives the result of the request's batch.
    pub done: oneshot::Receiver<QueueResult>,
}

/// The result of a batch, or of one of its requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueueResult {
    /// The batch was applied at this log index; 0 if there was nothing to apply.
    Applied(u64),
    /// The request was applied, but a write that was in the queue when the request arrived was dropped.
    EarlierWriteDropped {
        /// The sequence number of the last such write.
        sequence: u64,
        /// The log index at which the request was applied, as in [`Self::Applied`].
        index: u64,
    },
    /// The batch failed and will not be retried.
    Failed {
        /// Human-readable message.
        message: String,
        /// Machine-readable error code.
        code: String,
    },
}

/// A request in the queue.
#[derive(Debug)]
pub(crate) struct QueuedRequest {
    /// The caller's identity, which the leader verifies.
    identity: CallerIdentity,
    statements: Vec<Statement>,
    sequence: u64,
    /// [`WriteQueue::dropped_count`] when the request arrived.
    dropped_at_arrival: u64,
    queued_at: Instant,
    bytes: usize,
    done: oneshot::Sender<QueueResult>,
    memory: Reservation,
}

impl QueuedRequest {
    /// Returns whether the request must not be batched with others. This is the case if the request is larger than
    /// [`BATCHABLE_REQUEST_BYTES_MAX`]. It is also the case if the request may set a PRAGMA, because the PRAGMA would
    /// affect all later statements in the same log entry. Some PRAGMAs cannot be reverted inside a transaction, and
    /// some take effect even under EXPLAIN.
    fn needs_own_entry(&self) -> bool {
        let may_set_pragma = |text: &str| {
            begins_with(text, &["PRAGMA", "EXPLAIN"]) || text.contains(';') && contains_word(text, "PRAGMA")
        };
        self.bytes > BATCHABLE_REQUEST_BYTES_MAX
            || self.statements.iter().any(|statement| may_set_pragma(&statement.sql))
    }
}

/// Flushes the queue in batches, with one proposal per batch.
///
/// ```text
///  next batch ─► attempt ─┬─ applied ──────────────────────────────────► notify waiters
///                   ▲     ├─ not appended: wait, use a new key ──┐
///                   └─────┼─ unknown: wait, keep the same key ───┘
///                         ├─ rejected: give up ────────────────────────► notify waiters
///                         └─ timeout, out of resources or crash ───────► retry each request separately
/// ```
///
/// Invariants:
///
/// * A batch that may have been applied keeps its idempotency key, so it is applied at most once (invariant D9).
/// * All requests in a batch have the same caller identity, so the leader can check their permissions.
/// * A batch is retried only after a temporary failure. A permanent failure drops the batch, so that it does not block
///   later batches.
pub(crate) struct QueueFlusher {
    /// A weak reference, so that an idle flusher does not keep the service alive. It is upgraded only while a batch is
    /// being collected and sent.
    service: Weak<ServiceInner>,
    rx: mpsc::Receiver<QueuedRequest>,
    /// A dequeued request that did not fit in the previous batch.
    leftover: Option<QueuedRequest>,
}

impl QueueFlusher {
    /// Creates a flusher for the queue of `service`. `rx` is the queue's receiver.
    pub fn new(service: &Service, rx: mpsc::Receiver<QueuedRequest>) -> Self {
        Self {
            service: Arc::downgrade(&service.0),
            rx,
            leftover: None,
        }
    }

    /// Flushes batches until the service is dropped.
    pub async fn run(mut self) {
        loop {
            let leftover = self.leftover.take();
            // A request left over from the previous batch has already waited, so flush immediately.
            let has_waited = leftover.is_some();
            let first = match leftover {
                Some(leftover) => leftover,
                None => match self.rx.recv().await {
                    Some(first) => first,
                    None => return,
                },
            };
            let Some(service) = self.service.upgrade().map(Service) else {
                return;
            };
            let queue = service.queue();
            if !has_waited {
                wait_for_full_batch(queue, first.queued_at + queue.options.timeout).await;
            }
            let batch = self.next_batch(queue, first);
            flush_batch(&service, batch).await;
        }
    }

    /// Dequeues the requests that can share a batch with `first`.
    fn next_batch(&mut self, queue: &WriteQueue, first: QueuedRequest) -> Batch {
        let mut batch = Batch::default();
        batch.add(first);
        while batch.requests.len() < queue.batch_size() {
            let Ok(item) = self.rx.try_recv() else { break };
            if !batch.can_add(&item) {
                self.leftover = Some(item);
                break;
            }
            batch.add(item);
        }
        batch
    }
}

/// Waits until a batch is full or `deadline` passes.
async fn wait_for_full_batch(queue: &WriteQueue, deadline: Instant) {
    // Add one for the first request of the batch, which the flusher has already dequeued.
    let is_draining = &queue.is_draining;
    while queue.pending_count() + 1 < queue.batch_size() && !is_draining.load(Ordering::Acquire) {
        let batch_ready = queue.batch_ready.notified();
        if tokio::time::timeout_at(deadline, batch_ready).await.is_err() {
            increment(&queue.counters.queue.num_timeout);
            return;
        }
    }
}

/// Proposes a batch, and sends the result to the clients that are waiting for it.
async fn flush_batch(service: &Service, batch: Batch) {
    let (queue, counters) = (service.queue(), service.counters());
    increment(&counters.queue.num_flush);
    let count = batch.requests.len();
    match propose_batch(service, batch.statements, &batch.identity).await {
        // The leader has discarded the whole batch, possibly because of a single request. Propose each request
        // separately, so that only the requests that fail again are dropped.
        Err(discarded) if count > 1 => {
            let mut statements = discarded.statements.into_iter();
            for request in batch.requests {
                let own = statements.by_ref().take(request.statement_count).collect();
                let attempt = propose_batch(service, own, &batch.identity).await;
                let result = retry_while_discarded(service, attempt, &batch.identity).await;
                record_batch_result(counters, &result, std::slice::from_ref(&request));
                queue.finish(request, &result);
            }
        }
        attempt => {
            let result = retry_while_discarded(service, attempt, &batch.identity).await;
            record_batch_result(counters, &result, &batch.requests);
            for request in batch.requests {
                queue.finish(request, &result);
            }
        }
    }
}

/// Statements that the leader has discarded instead of proposing them. No attempt has taken effect.
struct DiscardedStatements {
    error: Error,
    statements: Vec<Statement>,
}

/// Returns the result of `attempt`. If the leader discarded that attempt, first retries its statements, which belong to
/// a single request.
///
/// Retrying matters because the request has already been acknowledged, and the cause may be temporary, e.g. a backup
/// that has filled the leader's disk. The number of retries is limited, because a request that can never succeed would
/// block the queue.
async fn retry_while_discarded(
    service: &Service,
    mut attempt: Result<QueueResult, DiscardedStatements>,
    identity: &CallerIdentity,
) -> QueueResult {
    let (mut resource_retries, mut limit_retries) = (0, 0);
    let mut backoff = Backoff::new(RETRY_DELAY, RETRY_DELAY_MAX);
    loop {
        let DiscardedStatements { error, statements } = match attempt {
            Ok(result) => return result,
            Err(discarded) => discarded,
        };
        let retries = match error.kind() {
            FailureKind::WriteTooExpensive if resource_retries < RESOURCE_RETRIES_MAX => &mut resource_retries,
            FailureKind::WriteTimeout | FailureKind::WriteExceedsMemoryLimit if limit_retries < LIMIT_RETRIES_MAX => {
                &mut limit_retries
            }
            // Give up: the request was canceled, is too large, has already crashed two server processes, or has no
            // retries left.
            _ => return to_failed_result(&error),
        };
        record_retry(service, &error);
        tokio::time::sleep(backoff.next_delay()).await;
        *retries += 1;
        attempt = propose_batch(service, statements, identity).await;
    }
}

/// Counts the result of one proposal, and logs a failure.
fn record_batch_result(counters: &ServiceCounters, result: &QueueResult, requests: &[BatchedRequest]) {
    let statements = requests.iter().map(|request| request.statement_count).sum();
    match result {
        QueueResult::Applied(_) | QueueResult::EarlierWriteDropped { .. } => {
            increment(&counters.requests.queued_executions_ok);
            add(&counters.requests.queued_executions_num_stmts_tx, statements);
        }
        QueueResult::Failed { message, code } => {
            increment(&counters.requests.queued_executions_failed);
            let first_sequence = requests.first().map(|request| request.sequence);
            error!(%message, %code, first_sequence, requests = requests.len(), "dropping queued writes after a permanent failure");
        }
    }
}

/// Proposes a batch, retrying until it is applied or fails permanently.
///
/// # Errors
///
/// Returns the statements if the leader has discarded them.
async fn propose_batch(
    service: &Service,
    statements: Vec<Statement>,
    identity: &CallerIdentity,
) -> Result<QueueResult, DiscardedStatements> {
    if statements.is_empty() {
        return Ok(QueueResult::Applied(0));
    }
    let caller = Caller {
        identity: identity.clone(),
        ..Caller::internal(ATTEMPT_TIMEOUT)
    };
    let sql = SqlRequest {
        statements,
        atomic: service.queue().options.transaction,
        client_id: caller.client_id(),
        ..SqlRequest::default()
    };
    let mut forwarded = ForwardedRequest::from(Operation::Execute(sql));
    let mut earlier = EarlierAttempts::default();
    loop {
        // The store rejects idempotency keys that are too old, so each attempt normally gets a new key. If an earlier
        // attempt may have taken effect, however, the key must stay the same, so that the batch is not applied twice.
        if earlier.lost().is_none()
            && let Ok(backend) = service.backend()
            && let Some(key) = forwarded.operation.as_mut().and_then(Operation::key_mut)
        {
            // Only one batch is pending at a time, so no other key can overtake this key.
            *key = Some(backend.queue_keys.next_key(&backend.node).0);
        }
        if !service.is_leader() && service.leader().is_some() {
            increment(&service.counters().requests.queued_executions_not_leader);
        }
        let attempt = service.run(&caller, &mut forwarded, RowEncoder::default).await;
        let error = match attempt.and_then(|served| sql::into_reply(served.response)) {
            Ok(reply) => return Ok(reply_to_batch_result(reply)),
            Err(error) => error,
        };
        if let Some(Operation::Execute(sql)) = &mut forwarded.operation
            && (error.is_discarded_write() || error.kind() == FailureKind::TooLarge)
        {
            // The statements may be proposed again with a new key, so an earlier attempt must never take effect.
            if let Some(key) = sql.key.take().filter(|_| earlier.lost().is_some())
                && let Some(result) = resolve_batch(service, &caller, key).await
            {
                return Ok(result);
            }
            let statements = mem::take(&mut sql.statements);
            return Err(DiscardedStatements { error, statements });
        }
        if error.outcome() == WriteOutcome::Rejected {
            return Ok(to_failed_result(&earlier.final_error(error)));
        }
        record_retry(service, &error);
        earlier.record(error);
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Returns the result of the batch with `key`, or `None` if the batch had no effect and never will.
async fn resolve_batch(service: &Service, caller: &Caller, key: IdempotencyKey) -> Option<QueueResult> {
    loop {
        match service.resolve_write(caller, key.clone()).await {
            Ok(Outcome::Executed(reply)) => return Some(reply_to_batch_result(reply)),
            Ok(Outcome::NoEffect) => return None,
            Err(error) if error.outcome() != WriteOutcome::Rejected => record_retry(service, &error),
            Ok(Outcome::Undeterminable(_)) | Err(_) => {
                let text = "the leader can no longer determine whether the write was applied or discarded";
                return Some(to_failed_result(&Error::new(FailureKind::Unknown, text)));
            }
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Logs and counts a failed attempt to propose a batch that will be retried.
fn record_retry(service: &Service, error: &Error) {
    let counters = &service.counters().requests;
    if error.outcome() == WriteOutcome::Unknown {
        increment(&counters.queued_executions_leadership_lost);
        warn!(%error, "outcome of queued writes is unknown; retrying with the same idempotency key");
        return;
    }
    if error.kind() == FailureKind::NoLeader {
        increment(&counters.queued_executions_no_leader);
    }
    warn!(%error, "could not append queued writes to the Raft log; retrying");
}

fn to_failed_result(error: &Error) -> QueueResult {
    let code = match error.outcome() {
        WriteOutcome::Unknown => OUTCOME_UNKNOWN,
        WriteOutcome::NotAppended | WriteOutcome::Rejected => NOT_APPENDED,
    };
    QueueResult::Failed {
        message: error.to_string(),
        code: code.to_owned(),
    }
}

/// Converts a batch's reply to its overall result.
fn reply_to_batch_result(reply: WriteReply) -> QueueResult {
    // A batch is not sent again after an abort entry, so a used key means that the batch was executed.
    if matches!(reply.outcome(), ReplyOutcome::Summarized | ReplyOutcome::Evicted) {
        return QueueResult::Applied(reply.index);
    }
    let Some(failure) = reply.error else {
        let is_failed = |kind: &&OutcomeKind| matches!(kind, OutcomeKind::Error(_));
        let kinds = reply.outcomes.iter().filter_map(|outcome| outcome.kind.as_ref());
        let failed = kinds.filter(is_failed).count();
        if failed > 0 {
            debug!(failed, index = reply.index, "queued statements failed");
        }
        return QueueResult::Applied(reply.index);
    };
    QueueResult::Failed {
        message: failure.message,
        code: failure.code,
    }
}

/// Requests that are sent as one proposal.
#[derive(Default)]
struct Batch {
    /// The identity shared by all requests in the batch.
    identity: CallerIdentity,
    statements: Vec<Statement>,
    bytes: usize,
    /// Whether the batch contains a request that needs its own log entry.
    needs_own_entry: bool,
    requests: Vec<BatchedRequest>,
}

/// A request whose statements are in a [`Batch`].
struct BatchedRequest {
    sequence: u64,
    dropped_at_arrival: u64,
    statement_count: usize,
    done: oneshot::Sender<QueueResult>,
    _memory: Reservation,
}

impl Batch {
    /// Returns whether `item` can be added to this batch.
    fn can_add(&self, item: &QueuedRequest) -> bool {
        let is_incompatible = self.needs_own_entry || item.needs_own_entry() || item.identity != self.identity;
        !is_incompatible && self.bytes + item.bytes <= BATCH_BYTES_MAX
    }

    fn add(&mut self, item: QueuedRequest) {
        self.needs_own_entry = item.needs_own_entry();
        self.identity = item.identity;
        self.bytes += item.bytes;
        self.requests.push(BatchedRequest {
            sequence: item.sequence,
            dropped_at_arrival: item.dropped_at_arrival,
            statement_count: item.statements.len(),
            done: item.done,
            _memory: item.memory,
        });
        if self.statements.is_empty() {
            self.statements = item.statements;
        } else {
            self.statements.extend(item.statements);
        }
    }
}
