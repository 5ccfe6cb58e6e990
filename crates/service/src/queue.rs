//! Queued writes: buffers write requests in memory and proposes them in batches. A background task, the flusher
//! (`crate::flusher`), proposes the batches.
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
//! * The requests of a batch do not share TEMP tables, counters or settings; see [`Statement::begins_queued_request`].
//! * A request is reported as applied only if no request that was ahead of it in the queue has been dropped.
//! * Memory for a request is reserved before the request is queued, and released when its batch finishes (invariant
//!   D12).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime};

use auth::CallerIdentity;
use memory::Reservation;
use metrics::{Counter, Registry, Scrape};
use parking_lot::Mutex;
use protocol::error::SqlError;
use protocol::request::Statement;
use sql_syntax::{begins_with, contains_word};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// Maximum size of a queued write, including [`Statement::overhead_bytes`]. The write must fit in one log entry.
pub const BODY_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum total size of the requests in a batch.
const BATCH_BYTES_MAX: usize = BODY_BYTES_MAX;

/// A request larger than this many bytes is not batched with other requests. It gains nothing from batching, and
/// would delay the other requests.
const BATCHABLE_REQUEST_BYTES_MAX: usize = 1 << 20;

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
    /// The requests through this sequence number are flushed immediately, even in a partial batch.
    urgent_sequence: AtomicU64,
    accepted_requests: Counter,
    applied_batches: Counter,
    failed_batches: Counter,
    pub(crate) flushed_statements: Counter,
    pub(crate) retries: Counter,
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
    /// Creates a queue and the receiver for its flusher. Sequence numbers start at the current Unix time in
    /// nanoseconds.
    pub(crate) fn new(options: QueueOptions, registry: &Registry) -> (Arc<Self>, BatchReceiver) {
        let (tx, rx) = mpsc::channel(options.capacity.clamp(1, tokio::sync::Semaphore::MAX_PERMITS));
        let since_epoch = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        let batch_outcomes = registry.counter_family(
            "quorlite_queue_batches_total",
            "Total number of batches of queued writes that were applied or failed permanently.",
        );
        let queue = Arc::new(Self {
            options,
            tx,
            state: Mutex::new(QueueState {
                last_sequence: u64::try_from(since_epoch.as_nanos()).unwrap_or_default(),
                ..QueueState::default()
            }),
            flushed_sequence: AtomicU64::new(0),
            batch_ready: Notify::new(),
            urgent_sequence: AtomicU64::new(0),
            accepted_requests: registry.counter(
                "quorlite_queue_accepted_requests_total",
                "Total number of requests that entered the write queue.",
            ),
            applied_batches: batch_outcomes.with_labels(&[("outcome", "applied")]),
            failed_batches: batch_outcomes.with_labels(&[("outcome", "failed")]),
            flushed_statements: registry.counter(
                "quorlite_queue_statements_total",
                "Total number of statements that have left the write queue.",
            ),
            retries: registry.counter(
                "quorlite_queue_retries_total",
                "Total number of failed attempts to submit queued writes that were retried.",
            ),
        });
        registry.collect_from(&queue, Self::report_metrics);
        let batches = BatchReceiver {
            rx,
            leftover: None,
            queue: Arc::downgrade(&queue),
        };
        (queue, batches)
    }

    /// Waits until the queue has a free slot, and then queues `statements` on behalf of `identity`. `memory` is the
    /// memory that was reserved for the statements from [`memory::Share::QueuedWrites`]. If `is_atomic`, they run in
    /// one transaction. Returns `None` if the queue is closed or the flusher has stopped.
    pub async fn push(
        &self,
        identity: CallerIdentity,
        mut statements: Vec<Statement>,
        is_atomic: bool,
        memory: Reservation,
    ) -> Option<QueuedWrite> {
        // An empty string has no result, so the results could not be assigned to their requests.
        statements.retain(|statement| !statement.sql.is_empty());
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
            let mut state = self.state.lock();
            if state.is_closed {
                return None;
            }
            self.accepted_requests.inc();
            state.unfinished_count += u64::from(!statements.is_empty());
            state.last_sequence += 1;
            slot.send(QueuedRequest {
                identity,
                is_atomic: is_atomic && statements.len() > 1,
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
        if self.pending_count() + 1 >= self.batch_size() {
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
        self.state.lock().dropped_count
    }

    fn report_metrics(&self, scrape: &mut Scrape<'_>) {
        scrape.gauge(
            "quorlite_queue_requests",
            "Number of writes waiting in the write queue.",
            self.pending_count(),
        );
        scrape.counter(
            "quorlite_queue_dropped_writes_total",
            "Total number of queued write requests that were accepted and then dropped.",
            self.dropped_count(),
        );
    }

    /// Counts the result of one proposed batch.
    pub(crate) fn count_batch(&self, result: &QueueResult) {
        match result {
            QueueResult::Applied(_)
            | QueueResult::ResultsLost(_)
            | QueueResult::StatementsFailed { .. }
            | QueueResult::EarlierWriteDropped { .. } => self.applied_batches.inc(),
            QueueResult::Failed { .. } => self.failed_batches.inc(),
        };
    }

    /// Makes the queue flush partial batches immediately from now on, instead of waiting for them to fill.
    pub fn begin_drain(&self) {
        self.flush_through(u64::MAX);
    }

    /// Like [`Self::begin_drain`], for only the requests that are queued now.
    pub(crate) fn flush(&self) {
        self.flush_through(self.state.lock().last_sequence);
    }

    fn flush_through(&self, sequence: u64) {
        self.urgent_sequence.fetch_max(sequence, Ordering::AcqRel);
        self.batch_ready.notify_one();
    }

    /// Rejects all further requests.
    pub fn close(&self) {
        self.state.lock().is_closed = true;
    }

    /// Returns the number of writes that were queued and are not known to be applied. It includes
    /// [`Self::dropped_count`].
    pub fn unapplied_count(&self) -> u64 {
        let state = self.state.lock();
        state.unfinished_count + state.dropped_count
    }

    /// Returns the number of writes that were queued and have no result yet.
    pub(crate) fn unfinished_count(&self) -> u64 {
        self.state.lock().unfinished_count
    }

    /// Records the `result` of the proposal in which the statements of `request` began at `position`, and sends the
    /// request's own result to its client. Must be called in the order of the sequence numbers.
    pub(crate) fn finish(&self, request: BatchedRequest, position: usize, result: &QueueResult) {
        let mut state = self.state.lock();
        state.unfinished_count -= u64::from(request.statement_count > 0);
        let result = match *result {
            QueueResult::Failed { .. } if request.statement_count > 0 => {
                state.dropped_count += 1;
                state.last_dropped = request.sequence;
                result.clone()
            }
            QueueResult::ResultsLost(_) if request.statement_count > 0 => result.clone(),
            QueueResult::Applied(index) | QueueResult::ResultsLost(index) => {
                state.result_after_earlier_writes(&request, index)
            }
            QueueResult::StatementsFailed {
                index,
                ref errors,
                is_rolled_back,
            } => {
                let own = errors.range(position..position + request.statement_count);
                let mut own = BTreeMap::from_iter(own.map(|(at, error)| (at - position, error.clone())));
                if is_rolled_back && own.is_empty() && request.statement_count > 0 {
                    own.extend(errors.values().map(|cause| (0, cause.for_rolled_back_statement())));
                }
                if own.is_empty() {
                    state.result_after_earlier_writes(&request, index)
                } else {
                    QueueResult::StatementsFailed {
                        index,
                        errors: own,
                        is_rolled_back,
                    }
                }
            }
            // A request without statements cannot fail itself.
            QueueResult::Failed { .. } | QueueResult::EarlierWriteDropped { .. } => {
                state.result_after_earlier_writes(&request, 0)
            }
        };
        drop(state);
        self.flushed_sequence.store(request.sequence, Ordering::Release);
        // Ignore send errors, which only mean that the client has stopped waiting and dropped its receiver.
        request.done.send(result).ok();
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
        if self.dropped_count > request.dropped_at_arrival {
            QueueResult::EarlierWriteDropped {
                sequence: self.last_dropped,
                index,
            }
        } else {
            QueueResult::Applied(index)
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
    /// The statements were executed, but some have failed.
    StatementsFailed {
        /// The log index, as in [`Self::Applied`].
        index: u64,
        /// The errors by the position of their statement.
        errors: BTreeMap<usize, SqlError>,
        /// Whether the other statements had no effect either.
        is_rolled_back: bool,
    },
    /// The batch was executed at this log index, but its results were not kept, and a statement may have failed.
    ResultsLost(u64),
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
struct QueuedRequest {
    /// The caller's identity, which the leader verifies.
    identity: CallerIdentity,
    statements: Vec<Statement>,
    /// Whether the statements need a transaction around them.
    is_atomic: bool,
    sequence: u64,
    /// [`WriteQueue::dropped_count`] when the request arrived.
    dropped_at_arrival: u64,
    queued_at: Instant,
    bytes: usize,
    done: oneshot::Sender<QueueResult>,
    memory: Reservation,
}

impl QueuedRequest {
    /// Returns whether the request must not be batched with others. This is the case if the request is atomic, or
    /// larger than [`BATCHABLE_REQUEST_BYTES_MAX`]. It is also the case if the request may set a PRAGMA, because the
    /// PRAGMA would affect all later statements in the same log entry. Some PRAGMAs cannot be reverted inside a
    /// transaction, and some take effect even under EXPLAIN.
    fn needs_own_entry(&self) -> bool {
        let may_set_pragma = |text: &str| {
            begins_with(text, &["PRAGMA", "EXPLAIN"]) || text.contains(';') && contains_word(text, "PRAGMA")
        };
        self.is_atomic
            || self.bytes > BATCHABLE_REQUEST_BYTES_MAX
            || self.statements.iter().any(|statement| may_set_pragma(&statement.sql))
    }
}

/// The receiving end of the queue, which groups requests into batches.
pub struct BatchReceiver {
    rx: mpsc::Receiver<QueuedRequest>,
    /// A dequeued request that did not fit in the previous batch.
    leftover: Option<QueuedRequest>,
    /// A weak reference, so that waiting for a request does not keep the queue's sender alive.
    queue: Weak<WriteQueue>,
}

impl BatchReceiver {
    /// Waits for the next batch. Returns `None` once the queue has been dropped.
    pub(crate) async fn receive(&mut self) -> Option<Batch> {
        // A request left over from the previous batch has already waited, so flush immediately.
        if let Some(leftover) = self.leftover.take() {
            let queue = self.queue.upgrade()?;
            return Some(self.next_batch(&queue, leftover));
        }
        let first = self.rx.recv().await?;
        let queue = self.queue.upgrade()?;
        wait_for_full_batch(&queue, &first).await;
        Some(self.next_batch(&queue, first))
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

/// Waits until the batch that begins with `first` is full or due.
async fn wait_for_full_batch(queue: &WriteQueue, first: &QueuedRequest) {
    let deadline = first.queued_at + queue.options.timeout;
    let is_urgent = || first.sequence <= queue.urgent_sequence.load(Ordering::Acquire);
    // Add one for the first request of the batch, which the flusher has already dequeued.
    while queue.pending_count() + 1 < queue.batch_size() && !is_urgent() {
        let batch_ready = queue.batch_ready.notified();
        if tokio::time::timeout_at(deadline, batch_ready).await.is_err() {
            return;
        }
    }
}

/// Requests that are sent as one proposal.
#[derive(Default)]
pub(crate) struct Batch {
    /// The identity shared by all requests in the batch.
    pub identity: CallerIdentity,
    /// When the first request was queued.
    pub queued_at: Option<Instant>,
    pub statements: Vec<Statement>,
    /// Whether the batch consists of one atomic request.
    pub is_atomic: bool,
    bytes: usize,
    /// Whether the batch contains a request that needs its own log entry.
    needs_own_entry: bool,
    pub requests: Vec<BatchedRequest>,
}

/// A request whose statements are in a [`Batch`].
pub(crate) struct BatchedRequest {
    pub sequence: u64,
    dropped_at_arrival: u64,
    pub statement_count: usize,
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
        self.is_atomic = item.is_atomic;
        self.identity = item.identity;
        self.queued_at.get_or_insert(item.queued_at);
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
