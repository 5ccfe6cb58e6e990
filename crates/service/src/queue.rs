//! Queues writes, and proposes them in batches.
//!
//! ```text
//!  request ─► room? ─► parsed ─► place? ─► sequence ─► queue ─► flusher ─► one proposal ─► waiters
//!               │ none              │ none
//!               ▼ 503               ▼ waits for one
//! ```
//!
//! Queued writes are in this node's memory only, and the reply to them says so (D1).
//!
//! Invariants:
//! * Sequence numbers have the order of the queue, and of the effects.
//! * Room for a request is taken before it is read, and returned when its batch has ended (D12).

use std::mem;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, SystemTime};

use auth::Identity;
use command::request::{OutcomeKind, Statement, WriteReply};
use command::rows::RowEncoder;
use command::sql::{begins_with, mentions};
use store::error::WriteOutcome;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tracing::{debug, error, warn};

use crate::counters::{Counters, add, count};
use crate::error::{Error, FailureKind, NOT_APPENDED, OUTCOME_UNKNOWN};
use crate::operation::{ForwardedRequest, Operation, Sql};
use crate::{Caller, Inner, Service, sql};

/// Maximum bytes of the bodies that wait in the queue or for a place in it. Further requests are refused at once.
const BYTES_MAX: usize = 64 * 1024 * 1024;

/// Bytes that a request needs in addition to its body.
const OVERHEAD_BYTES: usize = 512;

/// The longest body of a queued write. A batch must fit into one log entry, in which it may take three times the room.
pub const BODY_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum bytes of the bodies in a batch: a quarter of the queue, so that clients can continue meanwhile.
const BATCH_BYTES_MAX: usize = BYTES_MAX / 4;

/// Maximum bytes of a request that shares a batch. An entry with a long value gets far fewer steps, and a longer
/// request must not take them from the statements of others.
const SHARED_BYTES_MAX: usize = 1 << 20;

/// Time limit for one try of a batch.
const TRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Pause between two tries of a batch.
const PAUSE: Duration = Duration::from_millis(100);

/// The error code of a repeated write whose reply is no longer stored. It was applied.
pub(crate) const REPLY_NOT_KEPT: &str = "reply_not_kept";

/// The queue of a node.
pub struct Queue {
    /// Options for flushing the queue.
    pub options: Options,
    tx: mpsc::Sender<Item>,
    /// The sequence number of the request that was queued last.
    last_sequence: Mutex<u64>,
    /// The sequence number whose batch ended last; 0 before the first.
    ended: AtomicU64,
    room: Arc<Semaphore>,
    is_full: Notify,
    /// Whether the queue is being drained: batches no longer wait to fill.
    is_draining: AtomicBool,
    counters: Arc<Counters>,
}

/// Options for flushing the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Maximum number of requests that wait.
    pub capacity: usize,
    /// Maximum number of requests in a batch.
    pub batch_size: usize,
    /// Time that the first request of a batch waits for others.
    pub timeout: Duration,
    /// Whether a batch is one transaction.
    pub transaction: bool,
}

impl Queue {
    /// Creates a queue whose sequence numbers begin at the present time, and the receiving end for a [`QueueSender`].
    pub(crate) fn new(options: Options, counters: Arc<Counters>) -> (Self, mpsc::Receiver<Item>) {
        let (tx, rx) = mpsc::channel(options.capacity.max(1));
        let since = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        let queue = Self {
            options,
            tx,
            last_sequence: Mutex::new(u64::try_from(since.as_nanos()).unwrap_or_default()),
            ended: AtomicU64::new(0),
            room: Arc::new(Semaphore::new(BYTES_MAX)),
            is_full: Notify::new(),
            is_draining: AtomicBool::new(false),
            counters,
        };
        (queue, rx)
    }

    /// Takes room for a body of `bytes`; `None` if too many bytes wait already.
    pub fn room(&self, bytes: usize) -> Option<Room> {
        let cost = u32::try_from(bytes + OVERHEAD_BYTES).ok()?;
        Arc::clone(&self.room).try_acquire_many_owned(cost).ok().map(Room)
    }

    /// Waits for a place in the queue, and puts statements of the caller `identity` there. Returns `None` if the queue
    /// is no longer flushed.
    pub async fn push(&self, identity: Identity, statements: Vec<Statement>, room: Room) -> Option<Queued> {
        let place = self.tx.reserve().await.ok()?;
        let (done_tx, done) = oneshot::channel();
        let bytes = room.0.num_permits();
        count(&self.counters.queue.objects_rx);
        add(&self.counters.requests.queued_executions_num_stmts_rx, statements.len());
        let came = Instant::now();
        let sequence = {
            // The lock gives sequence numbers and places in the queue the same order.
            let mut sequence = self.last_sequence.lock().unwrap_or_else(PoisonError::into_inner);
            *sequence += 1;
            place.send(Item {
                identity,
                statements,
                sequence: *sequence,
                came,
                bytes,
                done: Some(done_tx),
                room,
            });
            *sequence
        };
        // The flusher has already taken the first request of a batch out of the queue.
        if self.waiting() + 1 >= self.batch_size() || self.is_draining.load(Ordering::Acquire) {
            self.is_full.notify_one();
        }
        Some(Queued { sequence, done })
    }

    /// Waits until everything that is in the queue now has left it. From now on batches no longer wait to fill.
    pub async fn drain(&self) {
        self.is_draining.store(true, Ordering::Release);
        let room = Arc::clone(&self.room).acquire_many_owned(OVERHEAD_BYTES as u32).await;
        let Ok(room) = room.map(Room) else { return };
        if let Some(queued) = self.push(Identity::TRUSTED, Vec::new(), room).await {
            // An error means that the flusher has ended, and nothing leaves the queue any more.
            queued.done.await.ok();
        }
    }

    /// Returns the sequence number whose batch has ended last; 0 before the first.
    pub fn sequence(&self) -> u64 {
        self.ended.load(Ordering::Acquire)
    }

    /// Returns the number of requests that have a place in the queue, or are about to take one.
    pub fn waiting(&self) -> usize {
        self.tx.max_capacity() - self.tx.capacity()
    }

    /// Returns the bytes of the bodies that wait, with the overhead of their requests.
    pub fn bytes(&self) -> usize {
        BYTES_MAX - self.room.available_permits()
    }

    /// Returns the number of requests that fill a batch. A larger one than the queue could never fill.
    fn batch_size(&self) -> usize {
        self.options.batch_size.clamp(1, self.tx.max_capacity())
    }
}

/// Room for a request; returned when it is dropped.
#[derive(Debug)]
pub struct Room(OwnedSemaphorePermit);

/// A place in the queue.
pub struct Queued {
    /// The sequence number of the request.
    pub sequence: u64,
    /// Receives the result of the request's batch.
    pub done: oneshot::Receiver<QueueResult>,
}

/// The result of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueueResult {
    /// The batch was applied at this log index; 0 when there was nothing to apply.
    Applied(u64),
    /// The batch was given up.
    GivenUp {
        /// The reason.
        message: String,
        /// A machine-readable word.
        code: String,
    },
}

/// A request in the queue.
#[derive(Debug)]
pub(crate) struct Item {
    /// The identity of the caller, which the leader checks.
    identity: Identity,
    statements: Vec<Statement>,
    sequence: u64,
    came: Instant,
    bytes: usize,
    done: Option<oneshot::Sender<QueueResult>>,
    room: Room,
}

impl Item {
    /// Checks whether the request must not share an entry with others: it is long, or a PRAGMA of its own holds until
    /// the end of the entry.
    fn is_alone(&self) -> bool {
        let may_set = |text: &str| begins_with(text, &["PRAGMA"]) || text.contains(';') && mentions(text, "PRAGMA");
        self.bytes > SHARED_BYTES_MAX || self.statements.iter().any(|statement| may_set(&statement.sql))
    }
}

/// Empties a queue batch by batch. Each batch is one proposal.
///
/// ```text
///  next batch ─► try ─┬─ applied ───────────────────────────────► answer
///                 ▲   ├─ not appended: a pause, a new key ──┐
///                 └───┼─ unknown: a pause, the same key ────┘
///                     └─ refused: given up ─────────────────────► answer
/// ```
///
/// Invariants:
/// * A batch that may have been applied keeps its key, so that it is applied once (D9).
/// * A batch holds requests of one client only, so that the leader can check its permissions.
/// * A batch is tried again only if it may still succeed, so that it does not block those behind it for ever.
pub(crate) struct QueueSender {
    /// Upgraded only while a batch is being sent, so that the service is dropped once nobody can queue writes.
    service: Weak<Inner>,
    rx: mpsc::Receiver<Item>,
    /// A request that was taken out of the queue, but did not fit into the last batch.
    held: Option<Item>,
}

impl QueueSender {
    /// Creates a flusher of the queue of `service`, whose receiving end is `rx`.
    pub fn new(service: &Service, rx: mpsc::Receiver<Item>) -> Self {
        Self {
            service: Arc::downgrade(&service.0),
            rx,
            held: None,
        }
    }

    /// Flushes the queue until nothing can be queued any more.
    pub async fn run(mut self) {
        loop {
            let held = self.held.take();
            // The last batch was full, so this one need not wait.
            let is_due = held.is_some();
            let first = match held {
                Some(held) => held,
                None => match self.rx.recv().await {
                    Some(first) => first,
                    None => return,
                },
            };
            let Some(service) = self.service.upgrade().map(Service) else {
                return;
            };
            let queue = service.queue();
            if !is_due {
                until_full(queue, first.came + queue.options.timeout).await;
            }
            let batch = self.next_batch(queue, first);
            flush(&service, batch).await;
        }
    }

    /// Takes requests from the queue that can leave together with `first`.
    fn next_batch(&mut self, queue: &Queue, first: Item) -> Batch {
        let mut batch = Batch::default();
        batch.add(first);
        while batch.count < queue.batch_size() {
            let Ok(item) = self.rx.try_recv() else { break };
            if !batch.takes(&item) {
                self.held = Some(item);
                break;
            }
            batch.add(item);
        }
        batch
    }
}

/// Waits until a batch is full, but not beyond `deadline`.
async fn until_full(queue: &Queue, deadline: Instant) {
    // The first one has been taken out already.
    let is_draining = &queue.is_draining;
    while queue.waiting() + 1 < queue.batch_size() && !is_draining.load(Ordering::Acquire) {
        let is_full = queue.is_full.notified();
        if tokio::time::timeout_at(deadline, is_full).await.is_err() {
            count(&queue.counters.queue.num_timeout);
            return;
        }
    }
}

/// Sends a batch, and answers the requests that wait for it.
async fn flush(service: &Service, mut batch: Batch) {
    let counters = service.counters();
    count(&counters.queue.num_flush);
    let statements = batch.sql.statements.len();
    let result = if statements == 0 {
        QueueResult::Applied(0)
    } else {
        propose(service, mem::take(&mut batch.sql), &batch.identity).await
    };
    match &result {
        QueueResult::Applied(_) => {
            count(&counters.requests.queued_executions_ok);
            add(&counters.requests.queued_executions_num_stmts_tx, statements);
        }
        QueueResult::GivenUp { message, code } => {
            count(&counters.requests.queued_executions_failed);
            error!(%message, %code, requests = batch.count, "queued writes given up");
        }
    }
    add(&counters.queue.objects_tx, batch.count);
    service.queue().ended.store(batch.sequence, Ordering::Release);
    for waiter in batch.waiters {
        // A client that does not wait has dropped the receiving end.
        waiter.send(result.clone()).ok();
    }
}

/// Tries a batch until it is applied or given up.
async fn propose(service: &Service, mut sql: Sql, identity: &Identity) -> QueueResult {
    sql.atomic = service.queue().options.transaction;
    let mut forwarded = ForwardedRequest::from(Operation::Execute(sql));
    // The failure of the first try that may have taken effect.
    let mut unknown: Option<Error> = None;
    loop {
        // Old keys are refused, so each try gets a new one, unless an earlier try may have taken effect.
        if unknown.is_none()
            && let Ok(backend) = service.backend()
            && let Some(key) = forwarded.operation.as_mut().and_then(Operation::key_mut)
        {
            *key = Some(backend.queue_keys.next(&backend.node));
        }
        if !service.leads() && service.leader().is_some() {
            count(&service.counters().requests.queued_executions_not_leader);
        }
        let caller = Caller {
            identity: identity.clone(),
            ..Caller::node(TRY_TIMEOUT)
        };
        let tried = service.run(&caller, &mut forwarded, RowEncoder::default).await;
        let error = match tried.and_then(|served| served.try_map(sql::reply)) {
            Ok(served) => match batch_result(served.answer) {
                Ok(result) => return result,
                Err(error) => error,
            },
            Err(error) => error,
        };
        let counters = &service.counters().requests;
        match error.outcome() {
            WriteOutcome::NotAppended => {
                if error.kind() == FailureKind::NoLeader {
                    count(&counters.queued_executions_no_leader);
                }
                warn!(%error, "queued writes not appended; trying again");
            }
            WriteOutcome::Unknown => {
                count(&counters.queued_executions_leadership_lost);
                warn!(%error, "outcome of queued writes unknown; trying again under the same key");
                unknown.get_or_insert(error);
            }
            WriteOutcome::Refused => {
                let (error, code) = match &unknown {
                    Some(unknown) => (error.after_unknown(unknown), OUTCOME_UNKNOWN),
                    None => (error, NOT_APPENDED),
                };
                return QueueResult::GivenUp {
                    message: error.to_string(),
                    code: code.to_owned(),
                };
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Converts the reply to a batch into the result of the whole batch.
///
/// # Errors
///
/// [`FailureKind::Unknown`] or [`FailureKind::NotAppended`] if the batch must be tried again.
fn batch_result(reply: WriteReply) -> Result<QueueResult, Error> {
    let Some(failure) = reply.error else {
        let is_failed = |kind: &&OutcomeKind| matches!(kind, OutcomeKind::Error(_));
        let kinds = reply.outcomes.iter().filter_map(|outcome| outcome.kind.as_ref());
        let failed = kinds.filter(is_failed).count();
        if failed > 0 {
            debug!(failed, index = reply.index, "statements of queued writes failed");
        }
        return Ok(QueueResult::Applied(reply.index));
    };
    match failure.code.as_str() {
        REPLY_NOT_KEPT => Ok(QueueResult::Applied(reply.index)),
        NOT_APPENDED => Err(Error::new(FailureKind::NotAppended, failure.message)),
        OUTCOME_UNKNOWN => Err(Error::new(FailureKind::Unknown, failure.message)),
        _ => Ok(QueueResult::GivenUp {
            message: failure.message,
            code: failure.code,
        }),
    }
}

/// Requests that leave as one proposal.
#[derive(Default)]
struct Batch {
    /// The identity of the caller, which is the same for all requests of the batch.
    identity: Identity,
    sql: Sql,
    sequence: u64,
    count: usize,
    bytes: usize,
    /// Whether the batch holds a request that must not share a batch.
    is_alone: bool,
    waiters: Vec<oneshot::Sender<QueueResult>>,
    /// Returned when the batch has ended.
    rooms: Vec<Room>,
}

impl Batch {
    /// Returns whether a request may leave together with those in the batch.
    fn takes(&self, item: &Item) -> bool {
        let is_apart = self.is_alone || item.is_alone() || item.identity != self.identity;
        !is_apart && self.bytes + item.bytes <= BATCH_BYTES_MAX
    }

    fn add(&mut self, item: Item) {
        self.is_alone = item.is_alone();
        self.identity = item.identity;
        self.sequence = item.sequence;
        self.count += 1;
        self.bytes += item.bytes;
        if self.sql.statements.is_empty() {
            self.sql.statements = item.statements;
        } else {
            self.sql.statements.extend(item.statements);
        }
        self.waiters.extend(item.done.filter(|waiter| !waiter.is_closed()));
        self.rooms.push(item.room);
    }
}
