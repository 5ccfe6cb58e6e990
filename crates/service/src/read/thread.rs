//! Runs a long read on its own thread and streams the response to the client.
//!
//! ```text
//!  reader thread ── rows ──► ChunkSink ── chunks ──► BodySender ─┬─ channel ──► BodyReceiver ──► client
//!                                                                └─ SpillFile, for a slow client ──┘
//! ```
//!
//! A read that waits for its client keeps a SQLite snapshot open. To limit that time, a read that has waited too long
//! *spills*: it writes the rest of its result to a temporary file, releases the snapshot, and then sends the file as
//! fast as the client accepts it. If the result does not fit in the file, the snapshot stays open while the file is
//! sent.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{io, mem};

use bytes::Bytes;
use memory::Share;
use protocol::rows::{CellRef, Columns, ReadEnd, ResultEnd, RowSink};
use sqlite::read::scheduler;
use sqlite::storage::disk;
use sqlite::{QueryCancelToken, QueryOptions};
use store::environment::Runner;
use store::{Node, ReadLength, SpillFile};
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tracing::error;

use crate::body::{BodyChunk, BodyReceiver, CHUNKS_MAX, ResponseBody, TruncatedBody};
use crate::error::{Error, FailureKind};
use crate::read::admission::{AdmittedRead, Reads};
use crate::read::encoder::{MeteredEncoder, ResultEncoder, result_too_large_error};
use crate::read::queries::{QueryRegistration, RunningQuery};
use crate::read::query::{ConfirmedRead, canceled_error, read_error, run_query, thread_exited_error};
use crate::read::query_log::{QueryLog, ReadEnds};

/// A read spills its result to a file once its total time waiting for the client exceeds the stall timeout
/// ([`super::ReadLimits::stall_timeout`]) divided by this value.
const STALL_TIMEOUT_DIVISOR_FOR_SPILL: u32 = 6;

/// A spill file may hold this many bytes for each millisecond of [`super::ReadLimits::stall_timeout`], so a longer
/// timeout allows a larger file.
const SPILL_BYTES_PER_STALL_TIMEOUT_MS: u64 = 32 * 1024;

/// A chunk of at least this many bytes counts as large. A read buffers only one large chunk at a time, because buffered
/// chunks count toward [`Share::Results`].
const LARGE_CHUNK_BYTES_MIN: usize = 1 << 20;

/// How often a read that waits for its client checks whether it must release its snapshot or temporary files.
const REVOCATION_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The error message for a client that has stopped reading its response.
const STALLED_CLIENT_MESSAGE: &str = "timed out waiting for the client to read the response";

/// The error message for a query that was canceled so that the WAL can restart.
pub const WAL_LIMIT_MESSAGE: &str = "query canceled because the WAL grew too large while it was running; try again";

/// Runs `query` on a reader thread. Returns as soon as the response is complete or its first chunk is full.
pub(super) async fn run<E: ResultEncoder>(
    reads: &Arc<Reads>,
    node: &Node,
    mut query: ConfirmedRead<'_>,
    encoder: E,
) -> Result<ResponseBody, Error> {
    query.wait_for_pause(node, ReadLength::Unbounded).await;
    let id = node.proposal_queue().next_query_id();
    let statements = mem::take(&mut query.statements);
    let AdmittedRead {
        registration,
        permit,
        cancel,
        charge: _charge,
    } = reads
        .admit_read(id, statements, query.caller, query.options.deadline)
        .await?;
    let running = Arc::clone(&registration.query);
    // A pause may have begun while this read was waiting for a thread.
    query.wait_for_pause(node, ReadLength::Unbounded).await;
    let (tx, start) = oneshot::channel();
    let sink = ChunkSink {
        metered: MeteredEncoder::new(encoder),
        chunks: BodySender {
            registration: Some(registration),
            cancel: cancel.0.clone(),
            runtime: Handle::current(),
            bytes_max: reads.result_bytes_max(query.caller),
            stall_timeout: reads.limits.stall_timeout,
            waited: Duration::ZERO,
            reads: Arc::clone(reads),
            node: node.clone(),
            bytes: 0,
            state: SenderState::NotStarted(tx),
        },
        ends: reads.query_log.begin_read(),
        has_begun: false,
    };
    let query_log = reads.query_log.clone();
    let node = node.clone();
    let cancel_token = cancel.0.clone();
    let options = query.options;
    let index = query.index;
    let client = query.caller.client;
    node.storage().runner().start_low_priority(move || {
        let started_at = Instant::now();
        execute_read(&node, &running, &options, sink, index, &cancel_token);
        if query_log.is_slow(started_at.elapsed()) {
            QueryLog::log_slow(&node, &running.statements, started_at.elapsed(), client);
        }
        drop(permit);
    });
    match start.await {
        Ok(ResponseStart::Complete(bytes)) => Ok(ResponseBody::Complete(bytes)),
        Ok(ResponseStart::Stream(chunks)) => Ok(ResponseBody::Stream(Box::pin(BodyReceiver {
            chunks,
            _cancel: cancel,
        }))),
        Ok(ResponseStart::Failed(error)) => Err(error),
        Err(_) => Err(thread_exited_error()),
    }
}

/// Runs on the reader thread: executes the statements, and then sends the last chunk or an error.
fn execute_read<E: ResultEncoder>(
    node: &Node,
    registered: &RunningQuery,
    options: &QueryOptions,
    mut sink: ChunkSink<E>,
    index: u64,
    cancel: &QueryCancelToken,
) {
    let result = run_query(node, &registered.statements, options, &mut sink, cancel);
    let query_log = &sink.chunks.reads.query_log;
    query_log.record_read(&registered.statements, &sink.ends, registered.client);
    let error = match result {
        Ok(()) => None,
        Err(sqlite::Error::Interrupted) if registered.is_canceled() => return sink.chunks.fail(canceled_error()),
        Err(sqlite::Error::Interrupted) if cancel.is_cancelled_for_wal() => {
            return sink.chunks.fail(Error::new(FailureKind::Busy, WAL_LIMIT_MESSAGE));
        }
        Err(sqlite::Error::Interrupted) => return,
        Err(error) if !sink.has_begun => return sink.chunks.fail(read_error(error)),
        Err(error) => {
            error!(%error, "read failed");
            Some(error.to_string())
        }
    };
    match sink.metered.encoder.finish(ReadEnd { error, index }) {
        Ok(rest) => sink.chunks.send_last_chunk(rest),
        Err(encode_error) => sink.chunks.fail(encode_error.into()),
    }
}

/// A sink that encodes rows and sends each chunk to the client when the chunk is full.
struct ChunkSink<E> {
    metered: MeteredEncoder<E>,
    chunks: BodySender,
    ends: ReadEnds,
    /// Whether the encoder has received any result. An error before the first result fails the whole request, whereas a
    /// later error is reported at the end of the response body.
    has_begun: bool,
}

impl<E: ResultEncoder> ChunkSink<E> {
    /// Sends all full chunks, and returns whether the read should continue. `flow` is the value that the encoder
    /// returned. If a chunk is full, `Break` only means that the encoder paused so that the chunk can be sent.
    /// Otherwise, `Break` stops the read.
    fn send_full_chunks(&mut self, mut flow: ControlFlow<()>) -> ControlFlow<()> {
        while self.metered.encoder.has_full_chunk() {
            if self.chunks.fail_if_too_large(self.metered.large_rows_bytes) {
                return ControlFlow::Break(());
            }
            self.chunks.push_chunk(self.metered.encoder.take())?;
            flow = ControlFlow::Continue(());
        }
        flow
    }
}

impl<E: ResultEncoder> RowSink for ChunkSink<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.has_begun = true;
        self.metered.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let flow = self.metered.row(cells);
        self.send_full_chunks(flow)
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        self.has_begun = true;
        self.ends.push(&end, elapsed);
        let flow = self.metered.end(end, elapsed);
        self.send_full_chunks(flow)
    }
}

/// The first message from the reader thread, which determines whether the response is complete, streamed or failed.
enum ResponseStart {
    Complete(Bytes),
    Stream(mpsc::Receiver<BodyChunk>),
    Failed(Error),
}

/// The sending half of a response body, owned by the reader thread.
struct BodySender {
    /// Dropped before the response ends, so that a client's next request does not find its previous read still listed
    /// and counted toward [`super::ReadLimits::count_max`].
    registration: Option<QueryRegistration>,
    cancel: QueryCancelToken,
    runtime: Handle,
    /// Maximum response size; 0 means no limit.
    bytes_max: u64,
    stall_timeout: Duration,
    /// Total time spent waiting for the client.
    waited: Duration,
    reads: Arc<Reads>,
    node: Node,
    /// Total bytes sent or spilled.
    bytes: u64,
    state: SenderState,
}

/// The state of a response.
enum SenderState {
    /// Nothing has been sent yet.
    NotStarted(oneshot::Sender<ResponseStart>),
    /// Chunks are being streamed. `last_permit` reserves a channel slot for the final chunk or an error.
    Streaming {
        tx: mpsc::Sender<BodyChunk>,
        last_permit: mpsc::OwnedPermit<BodyChunk>,
    },
    /// The client is slow. Chunks are written to a file, which is sent when the read ends or the file is full.
    Spilling {
        tx: mpsc::Sender<BodyChunk>,
        last_permit: mpsc::OwnedPermit<BodyChunk>,
        spill_file: SpilledChunks,
    },
    /// The response is finished, or the client has disconnected.
    Ended,
}

impl BodySender {
    /// Sends a full chunk, or spills it if the client is slow.
    fn push_chunk(&mut self, chunk: Bytes) -> ControlFlow<()> {
        if self.add_bytes_or_fail(chunk.len()) {
            return ControlFlow::Break(());
        }
        let is_large = chunk.len() >= LARGE_CHUNK_BYTES_MIN;
        self.state = match mem::replace(&mut self.state, SenderState::Ended) {
            SenderState::NotStarted(start) => self.start_streaming(start, chunk),
            SenderState::Streaming { tx, last_permit } => match self.send(&tx, chunk) {
                Ok(()) => SenderState::Streaming { tx, last_permit },
                Err(Some(chunk)) => match SpilledChunks::new(&self.node, self.spill_bytes_max()) {
                    Ok(spill_file) => self.spill_chunk(chunk, tx, last_permit, spill_file),
                    Err(error) => end_with_error(last_permit, spill_error(error)),
                },
                // The client has disconnected.
                Err(None) => SenderState::Ended,
            },
            SenderState::Spilling {
                tx,
                last_permit,
                spill_file,
            } => self.spill_chunk(chunk, tx, last_permit, spill_file),
            SenderState::Ended => SenderState::Ended,
        };
        // Let the client consume a large chunk before producing the next, to bound memory use.
        if is_large && let SenderState::Streaming { tx, .. } = &self.state {
            let started_at = Instant::now();
            scheduler::wait_without_slot(|| self.wait_until_empty(tx, self.time_until_spill()));
            self.waited += started_at.elapsed();
        }
        match self.state {
            SenderState::Ended => ControlFlow::Break(()),
            SenderState::NotStarted(_) | SenderState::Streaming { .. } | SenderState::Spilling { .. } => {
                ControlFlow::Continue(())
            }
        }
    }

    /// Sends the last chunk, which may be the only one.
    fn send_last_chunk(mut self, rest: Bytes) {
        if self.add_bytes_or_fail(rest.len()) {
            return;
        }
        // The read stays listed while its spill file is sent, which can take a long time.
        let mut registration = self.registration.take();
        if !matches!(self.state, SenderState::Spilling { .. }) {
            registration = None;
        }
        match mem::replace(&mut self.state, SenderState::Ended) {
            SenderState::NotStarted(start) => drop(start.send(ResponseStart::Complete(rest))),
            SenderState::Streaming { last_permit, .. } => drop(last_permit.send(Ok(rest))),
            SenderState::Spilling {
                tx,
                last_permit,
                mut spill_file,
            } => {
                self.reads.spilled.inc();
                spill_file.push(rest);
                let sent = self.send_spill_file(&tx, spill_file);
                drop(registration);
                if let Err(error) = sent {
                    last_permit.send(Err(error));
                }
            }
            SenderState::Ended => {}
        }
    }

    /// Ends the response with an error.
    fn fail(mut self, error: Error) {
        self.send_error(error);
    }

    fn send_error(&mut self, error: Error) {
        self.registration = None;
        match mem::replace(&mut self.state, SenderState::Ended) {
            SenderState::NotStarted(start) => drop(start.send(ResponseStart::Failed(error))),
            SenderState::Streaming { last_permit, .. } | SenderState::Spilling { last_permit, .. } => {
                last_permit.send(Err(TruncatedBody(error.to_string())));
            }
            SenderState::Ended => {}
        }
    }

    /// Adds `bytes` to the response size. If the size now exceeds the limit, ends the response with an error and
    /// returns true.
    fn add_bytes_or_fail(&mut self, bytes: usize) -> bool {
        self.bytes += bytes as u64;
        self.fail_if_too_large(self.bytes)
    }

    fn fail_if_too_large(&mut self, response_bytes: u64) -> bool {
        let is_too_large = self.bytes_max > 0 && response_bytes > self.bytes_max;
        if is_too_large {
            self.send_error(result_too_large_error(self.bytes_max));
        }
        is_too_large
    }

    /// Starts streaming the response with its first chunk.
    fn start_streaming(&self, start: oneshot::Sender<ResponseStart>, first: Bytes) -> SenderState {
        let (tx, rx) = mpsc::channel(match self.node.storage().runner() {
            // One extra slot is reserved for the final chunk or an error.
            Runner::Threads => CHUNKS_MAX + 1,
            // The client runs on this thread too, so the read must never wait for it.
            Runner::Inline => Semaphore::MAX_PERMITS,
        });
        let Ok(last_permit) = tx.clone().try_reserve_owned() else {
            return SenderState::Ended;
        };
        let is_sent = tx.try_send(Ok(first)).is_ok() && start.send(ResponseStart::Stream(rx)).is_ok();
        if is_sent {
            SenderState::Streaming { tx, last_permit }
        } else {
            SenderState::Ended
        }
    }

    /// Sends a chunk to the client. While the channel is full, this read waits. It gives up its slot in the read
    /// scheduler, which limits how many reads run at a time, so that other reads can run in the meantime (invariant
    /// D10).
    ///
    /// # Errors
    ///
    /// Returns `Err(Some(chunk))` if the client is too slow and the chunk must be spilled, or `Err(None)` if the client
    /// has disconnected.
    fn send(&mut self, tx: &mpsc::Sender<BodyChunk>, chunk: Bytes) -> Result<(), Option<Bytes>> {
        if chunk.len() >= LARGE_CHUNK_BYTES_MIN && self.time_until_spill().is_zero() && !tx.is_closed() {
            return Err(Some(chunk));
        }
        let chunk = match tx.try_send(Ok(chunk)) {
            Ok(()) => return Ok(()),
            Err(TrySendError::Closed(_)) => return Err(None),
            Err(TrySendError::Full(chunk)) => chunk,
        };
        let started_at = Instant::now();
        let reserved = scheduler::wait_without_slot(|| self.wait_for_client(tx.reserve(), self.time_until_spill()));
        self.waited += started_at.elapsed();
        match reserved {
            Some(Ok(permit)) => {
                permit.send(chunk);
                Ok(())
            }
            Some(Err(_)) => Err(None),
            None => Err(chunk.ok()),
        }
    }

    /// Blocks until `progress` completes. Returns `None` after `timeout`, or if the query must release its snapshot or
    /// its temporary files.
    fn wait_for_client<T>(&self, progress: impl Future<Output = T>, timeout: Duration) -> Option<T> {
        self.runtime.block_on(async {
            let mut progress = std::pin::pin!(tokio::time::timeout(timeout, progress));
            while !disk::poll_revocation() && !self.cancel.is_cancelled_for_wal() {
                if let Ok(result) = tokio::time::timeout(REVOCATION_POLL_INTERVAL, &mut progress).await {
                    return result.ok();
                }
            }
            None
        })
    }

    /// Returns how much longer the read may wait for its client before it starts writing its result to a spill file.
    fn time_until_spill(&self) -> Duration {
        (self.stall_timeout / STALL_TIMEOUT_DIVISOR_FOR_SPILL).saturating_sub(self.waited)
    }

    /// Waits until the client has consumed all chunks in the channel or has disconnected. Returns false if neither
    /// happens within `timeout`.
    fn wait_until_empty(&self, tx: &mpsc::Sender<BodyChunk>, timeout: Duration) -> bool {
        tx.capacity() >= CHUNKS_MAX || self.wait_for_client(tx.reserve_many(CHUNKS_MAX), timeout).is_some()
    }

    /// Writes a chunk to the spill file. If that fills the file, sends the file's contents to the client and resumes
    /// normal streaming. The read keeps its snapshot open during that time.
    fn spill_chunk(
        &mut self,
        chunk: Bytes,
        tx: mpsc::Sender<BodyChunk>,
        last_permit: mpsc::OwnedPermit<BodyChunk>,
        mut spill_file: SpilledChunks,
    ) -> SenderState {
        spill_file.push(chunk);
        if !spill_file.is_full() {
            return SenderState::Spilling {
                tx,
                last_permit,
                spill_file,
            };
        }
        match scheduler::wait_without_slot(|| self.send_spill_file(&tx, spill_file)) {
            Ok(()) => {
                self.waited = Duration::ZERO;
                SenderState::Streaming { tx, last_permit }
            }
            Err(truncated) => end_with_error(last_permit, truncated),
        }
    }

    /// Returns the spill file's capacity in bytes. The capacity is proportional to the stall timeout, and is about 1 GB
    /// by default.
    fn spill_bytes_max(&self) -> u64 {
        u64::try_from(self.stall_timeout.as_millis())
            .unwrap_or(u64::MAX)
            .saturating_mul(SPILL_BYTES_PER_STALL_TIMEOUT_MS)
    }

    /// Sends the spill file's contents at the client's pace.
    fn send_spill_file(&self, tx: &mpsc::Sender<BodyChunk>, spill_file: SpilledChunks) -> Result<(), TruncatedBody> {
        let is_sent = spill_file.send(|chunk| {
            let is_large = chunk.len() >= LARGE_CHUNK_BYTES_MIN;
            let sent = self.wait_for_client(tx.send(Ok(chunk)), self.stall_timeout);
            matches!(sent, Some(Ok(()))) && (!is_large || self.wait_until_empty(tx, self.stall_timeout))
        });
        if is_sent.map_err(spill_error)? {
            Ok(())
        } else if self.cancel.is_cancelled_for_wal() {
            Err(TruncatedBody(WAL_LIMIT_MESSAGE.to_owned()))
        } else if disk::poll_revocation() {
            Err(TruncatedBody(disk::OVER_BUDGET_MESSAGE.to_owned()))
        } else {
            Err(TruncatedBody(STALLED_CLIENT_MESSAGE.to_owned()))
        }
    }
}

impl Drop for BodySender {
    /// Sends an error if the response is unfinished because the reader thread panicked or was canceled.
    fn drop(&mut self) {
        if let SenderState::Streaming { last_permit, .. } | SenderState::Spilling { last_permit, .. } =
            mem::replace(&mut self.state, SenderState::Ended)
        {
            last_permit.send(Err(TruncatedBody("read ended unexpectedly".to_owned())));
        }
    }
}

/// Ends a streaming response with an error.
fn end_with_error(last_permit: mpsc::OwnedPermit<BodyChunk>, error: TruncatedBody) -> SenderState {
    last_permit.send(Err(error));
    SenderState::Ended
}

/// Converts an I/O error on the spill file into the [`TruncatedBody`] error that ends the response.
#[expect(clippy::needless_pass_by_value, reason = "for use with `map_err`")]
fn spill_error(error: io::Error) -> TruncatedBody {
    TruncatedBody(format!("could not buffer the response for a slow client: {error}"))
}

/// Size of the length prefix of a chunk in [`SpilledChunks`].
const LENGTH_BYTES: usize = 8;

/// Buffers the rest of a response for a slow client in a [`SpillFile`].
///
/// Each chunk is stored with a length prefix so that it is sent with its original boundaries: the receiver decodes each
/// chunk independently, so a row must not span two chunks.
struct SpilledChunks {
    file: SpillFile,
    /// The offset at which the last complete chunk ends.
    end: u64,
    bytes_max: u64,
    /// A chunk that could not be written, e.g. because the disk budget is exhausted. It follows the chunks in the file.
    overflow: Option<Bytes>,
}

impl SpilledChunks {
    /// Creates an empty buffer. The file may grow beyond `bytes_max` by at most one chunk.
    fn new(node: &Node, bytes_max: u64) -> io::Result<Self> {
        Ok(Self {
            file: node.storage().create_spill_file()?,
            end: 0,
            bytes_max,
            overflow: None,
        })
    }

    /// Appends a chunk. The buffer must not be full.
    fn push(&mut self, chunk: Bytes) {
        let length = (chunk.len() as u64).to_le_bytes();
        match self.file.append(&length).and_then(|()| self.file.append(&chunk)) {
            Ok(()) => self.end = self.file.bytes(),
            Err(_) => self.overflow = Some(chunk),
        }
    }

    /// Returns whether the buffer has reached its capacity.
    fn is_full(&self) -> bool {
        self.overflow.is_some() || self.end >= self.bytes_max
    }

    /// Passes each stored chunk to `send`, and stops early if `send` returns false. Returns whether all chunks were
    /// accepted.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error, or if a chunk does not fit in memory.
    fn send(self, mut send: impl FnMut(Bytes) -> bool) -> io::Result<bool> {
        let mut offset = 0;
        while offset < self.end {
            let length = self.file.read(offset, LENGTH_BYTES)?.try_into();
            let length = u64::from_le_bytes(length.map_err(|_| io::ErrorKind::UnexpectedEof)?);
            let chunk_bytes = usize::try_from(length).unwrap_or(usize::MAX);
            let memory = Share::Results.reserve(chunk_bytes).map_err(io::Error::other)?;
            let chunk = self.file.read(offset + LENGTH_BYTES as u64, chunk_bytes)?;
            offset += LENGTH_BYTES as u64 + length;
            if !send(memory.into_bytes(chunk)) {
                return Ok(false);
            }
        }
        Ok(self.overflow.is_none_or(send))
    }
}
