//! Runs reads and encodes their results for the client.
//!
//! ```text
//!  inline      short read whose result fits in one chunk ──► complete body             (try_run_inline)
//!  threaded    reader thread ── rows ──► Encoder ── chunks ──► streaming body          (thread)
//!  forwarded   leader ══ rows ══► Encoder ──► complete or streaming body               (render)
//! ```
//!
//! A read is first tried inline, on the calling thread, which avoids a thread switch for queries such as a primary key
//! lookup. If it runs too long or its result exceeds one chunk, the attempt is discarded and the read restarts on its
//! own thread.
//!
//! Invariants:
//!
//! * At most [`CHUNKS_MAX`] chunks, plus the final chunk, are buffered for the client (invariant D12). When the buffer
//!   is full, the read waits for a bounded time and lets other reads run (invariant D10).
//! * If the client is still not keeping up after that time, the rest of the result is spilled to a temporary file. The
//!   read can then finish and release its SQLite snapshot without waiting for the client, unless the file fills up.
//! * A truncated body always ends with an error, so it cannot be mistaken for a complete body.
//! * A large row counts toward the node's memory limit for reads from just before it is encoded until the client
//!   consumes it ([`MeteredEncoder`]).
//! * Dropping a body cancels its read.

pub mod queries;
pub(crate) mod thread;

use std::fmt;
use std::ops::ControlFlow;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use auth::Permission;
use bytes::Bytes;
use command::error::{SQLITE_NOMEM, SqlError};
use command::request::{ReadLevel, Statement, StatementDescription};
use command::rows::{CellRef, Columns, ReadEnd, ReplayProgress, ResultEnd, RowEncoder, RowSink, replay_resumable};
use futures_util::{Stream, StreamExt, stream};
use sqlite::limits::{MemoryReservation, into_reserved_bytes};
use sqlite::{QueryCancelToken, QueryOptions, SqlClass};
use store::Node;
use store::environment::Runner;
use store::node::ReadRequest;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tracing::error;

use crate::error::{Error, FailureKind};
use crate::read::queries::QueryRegistry;
use crate::{Backend, Caller, Service, authorize};

#[cfg(test)]
mod tests;

/// Target size in bytes of each chunk of a response body. It is large enough to amortize the cost of sending a chunk,
/// and small enough that the first row arrives early.
pub const CHUNK_BYTES: usize = 32 * 1024;

/// Maximum number of chunks that are buffered for the client, not counting the final chunk. The read waits while this
/// buffer is full.
pub const CHUNKS_MAX: usize = 4;

/// Maximum number of reader threads. The rest of Tokio's blocking pool (512 threads by default) is left for snapshots,
/// backups and status requests.
const READER_THREADS_MAX: usize = 384;

/// Maximum time that a read waits for a thread and a connection.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum input size that a Tokio worker thread may convert to JSON inline. Converting this much usually takes less
/// than a millisecond.
pub const INLINE_BYTES_MAX: u64 = 32 * 1024;

/// Runs CPU-bound `work`, whose input is `bytes` bytes long, without stalling other tasks.
///
/// If the input is larger than [`INLINE_BYTES_MAX`], `work` runs in `block_in_place`, so that another thread takes over
/// this worker's tasks and Raft heartbeats are not delayed. On a single-threaded runtime, `work` always runs inline.
pub fn run_cpu_bound<T>(bytes: u64, work: impl FnOnce() -> T) -> T {
    let has_one_thread =
        || Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::CurrentThread);
    match bytes <= INLINE_BYTES_MAX || has_one_thread() {
        true => work(),
        false => tokio::task::block_in_place(work),
    }
}

/// Runs `query`, inline if possible. Returns as soon as the response is complete or its first chunk is full, so nothing
/// has been sent to the client if this function fails.
pub(crate) async fn run<E: ResultEncoder>(
    service: &Service,
    backend: &Backend,
    query: ConfirmedRead<'_>,
    encoder: impl Fn() -> E,
) -> Result<ResponseBody, Error> {
    let mut inline_sink = SingleChunkSink(encoder());
    if !try_run_inline(service, backend, &query, &mut inline_sink) {
        // Box the future for a threaded read, so that it does not enlarge this function's future in the common, inline
        // case.
        return Box::pin(thread::run(service, backend, query, MeteredEncoder::new(encoder()))).await;
    }
    let elapsed = query.caller.started_at.elapsed();
    if service.is_slow(elapsed) {
        service.log_slow_in_background(backend, query.statements, elapsed, query.caller);
    }
    let end = ReadEnd {
        error: None,
        index: query.index,
    };
    let bytes = inline_sink.0.finish(end)?;
    let bytes_max = service.reads().result_bytes_max(query.caller);
    if bytes_max > 0 && bytes.len() as u64 > bytes_max {
        return Err(result_too_large_error(bytes_max));
    }
    Ok(ResponseBody::Complete(bytes.into()))
}

/// A read that is ready to run, because this node has confirmed that it can satisfy the read's consistency level.
pub(crate) struct ConfirmedRead<'c> {
    pub statements: Vec<Statement>,
    pub options: QueryOptions,
    /// For a `strong` read, the index of the log entry that was committed before the read could run; 0 for other
    /// levels.
    pub index: u64,
    pub caller: &'c Caller,
}

/// Tries to run a read on the calling thread. Returns false if the read must be restarted on its own thread.
fn try_run_inline(service: &Service, backend: &Backend, query: &ConfirmedRead<'_>, sink: &mut dyn RowSink) -> bool {
    match service.reads().limits.runner {
        Runner::Threads => {
            let readers = backend.node.readers();
            readers.query_inline(&query.statements, &query.options, sink)
        }
        Runner::Inline => {
            let mut sink = StopTrackingSink { sink, is_full: false };
            let cancel = QueryCancelToken::new();
            if let Err(error) = run_query(&backend.node, &query.statements, &query.options, &mut sink, &cancel) {
                // The error is the last thing that is passed to the sink, so ignore whether the sink requests a stop.
                let _ = sink.end(ResultEnd::Failed(SqlError::new(error.to_string())), Duration::ZERO);
            }
            !sink.is_full
        }
    }
}

/// A sink that stops a read as soon as its result exceeds one chunk.
struct SingleChunkSink<E>(E);

impl<E: ResultEncoder> SingleChunkSink<E> {
    fn check_capacity(&self) -> ControlFlow<()> {
        if self.0.pending_bytes() < CHUNK_BYTES {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }
}

impl<E: ResultEncoder> RowSink for SingleChunkSink<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        if columns.bytes() >= CHUNK_BYTES {
            return ControlFlow::Break(());
        }
        self.0.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        if total_value_bytes(cells) >= CHUNK_BYTES {
            return ControlFlow::Break(());
        }
        self.0.row(cells)?;
        self.check_capacity()
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        self.0.end(end, elapsed)?;
        self.check_capacity()
    }
}

/// A sink wrapper that records whether the inner sink stopped the read.
struct StopTrackingSink<'s> {
    sink: &'s mut dyn RowSink,
    is_full: bool,
}

impl StopTrackingSink<'_> {
    fn record_stop(&mut self, flow: ControlFlow<()>) -> ControlFlow<()> {
        self.is_full |= flow.is_break();
        flow
    }
}

impl RowSink for StopTrackingSink<'_> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let flow = self.sink.columns(columns);
        self.record_stop(flow)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let flow = self.sink.row(cells);
        self.record_stop(flow)
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        let flow = self.sink.end(end, elapsed);
        self.record_stop(flow)
    }
}

/// A node's reads in progress, and their limits.
#[derive(Debug)]
pub struct Reads {
    /// The configured limits.
    pub limits: ReadLimits,
    /// The reads in progress.
    pub queries: Arc<QueryRegistry>,
    /// Number of reads whose results were spilled to a file for a slow client.
    pub spilled: AtomicU64,
    /// One permit for each reader thread that may run at the same time.
    threads: Arc<Semaphore>,
}

/// Limits on reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadLimits {
    /// Maximum size of an encoded result; 0 means no limit.
    pub result_bytes_max: u64,
    /// Maximum number of running or waiting reads.
    pub count_max: usize,
    /// Maximum number of read connections; 0 means no limit. Additional reads wait without occupying a thread.
    pub readers_max: usize,
    /// How long a client may go without consuming data before its response is aborted. Once a read has waited for its
    /// client for a total of one sixth of this time, it writes the rest of its result to a temporary file, so that it
    /// can release its SQLite snapshot (invariant D10).
    pub stall_timeout: Duration,
    /// Whether reads run on their own threads or, in the simulator, on the calling thread.
    pub runner: Runner,
}

impl Reads {
    pub(crate) fn new(limits: ReadLimits) -> Self {
        let threads = match limits.readers_max {
            0 => READER_THREADS_MAX,
            limit => limit.min(READER_THREADS_MAX),
        };
        Self {
            limits,
            queries: Arc::new(QueryRegistry::new(limits.count_max)),
            spilled: AtomicU64::new(0),
            threads: Arc::new(Semaphore::new(threads)),
        }
    }

    /// Waits until a thread and a connection are available for a read. The read must keep the returned permit until it
    /// finishes.
    pub(crate) async fn admit(&self, deadline: Option<Instant>) -> Result<OwnedSemaphorePermit, AdmissionError> {
        let (until, failure) = match (deadline, Instant::now() + ADMISSION_TIMEOUT) {
            (Some(deadline), longest) if deadline < longest => (deadline, AdmissionError::DeadlineExceeded),
            (_, longest) => (longest, AdmissionError::Busy),
        };
        let permit = tokio::time::timeout_at(until.into(), Arc::clone(&self.threads).acquire_owned()).await;
        // The semaphore is never closed.
        permit.ok().and_then(Result::ok).ok_or(failure)
    }

    /// Returns the result size limit for `caller`, where 0 means no limit. Forwarded reads have no limit here, because
    /// the node that the client is connected to enforces it.
    pub(crate) fn result_bytes_max(&self, caller: &Caller) -> u64 {
        caller.client.map_or(0, |_| self.limits.result_bytes_max)
    }
}

/// Why a read could not get a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdmissionError {
    /// The read's own deadline expired first.
    DeadlineExceeded,
    /// No thread became available within [`ADMISSION_TIMEOUT`].
    Busy,
}

impl From<AdmissionError> for Error {
    fn from(error: AdmissionError) -> Self {
        match error {
            AdmissionError::DeadlineExceeded => Self::new(FailureKind::Rejected, "context deadline exceeded"),
            AdmissionError::Busy => read_error(sqlite::Error::Busy),
        }
    }
}

/// An encoded response body.
pub enum ResponseBody {
    /// The complete body.
    Complete(Bytes),
    /// A body that is streamed in chunks as they are produced.
    Stream(BodyStream),
}

/// One chunk of a body. An `Err` means that the body is truncated.
pub type BodyChunk = Result<Bytes, TruncatedBody>;

/// The chunks of a streaming body; see [`ResponseBody::Stream`].
pub type BodyStream = Pin<Box<dyn Stream<Item = BodyChunk> + Send>>;

/// The error for a streaming body that ended before it was complete. Contains the reason.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("response was truncated: {0}")]
pub struct TruncatedBody(pub String);

impl fmt::Debug for ResponseBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Complete(bytes) => write!(f, "a body of {} bytes", bytes.len()),
            Self::Stream(_) => f.write_str("a streaming body"),
        }
    }
}

/// Encodes the results of a read into a buffer. The caller removes encoded bytes with [`Self::take`] and sends them to
/// the client, after which the encoder can no longer change them.
pub trait ResultEncoder: RowSink + Sized + 'static {
    /// Returns the number of encoded bytes that have not yet been removed with [`Self::take`].
    fn pending_bytes(&self) -> usize;
    /// Returns an upper bound on the number of bytes that encoding `cells` as the next row would produce. Escaping and
    /// indentation can make the encoded row many times larger than its values.
    fn row_bytes_max(&self, cells: &[CellRef<'_>]) -> usize;
    /// Reserves buffer capacity for `bytes` additional bytes, so that the buffer is not reallocated repeatedly while a
    /// large row is encoded.
    fn reserve(&mut self, bytes: usize);
    /// Removes and returns the bytes that have been encoded so far.
    fn take(&mut self) -> Vec<u8>;
    /// Finishes the response and returns the remaining bytes.
    ///
    /// # Errors
    ///
    /// Returns [`EncodeError`] if a value could not be encoded. This is only possible before the first call to
    /// [`Self::take`], while nothing has been sent to the client.
    fn finish(self, end: ReadEnd) -> Result<Vec<u8>, EncodeError>;
}

/// The error for a result that contains a value that the encoder cannot represent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct EncodeError(pub String);

impl From<EncodeError> for Error {
    fn from(error: EncodeError) -> Self {
        Self::new(FailureKind::Failed, error.0)
    }
}

/// Encodes rows in the inter-node format. The receiving node converts them to the format that its client expects.
impl ResultEncoder for RowEncoder {
    fn pending_bytes(&self) -> usize {
        self.bytes.len()
    }

    fn row_bytes_max(&self, cells: &[CellRef<'_>]) -> usize {
        // The row itself and each of its cells add a 1-byte tag and a varint of up to 10 bytes.
        total_value_bytes(cells) + 11 * (cells.len() + 1)
    }

    fn reserve(&mut self, bytes: usize) {
        self.bytes.reserve(bytes);
    }

    fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    fn finish(mut self, end: ReadEnd) -> Result<Vec<u8>, EncodeError> {
        self.encode_read_end(&end);
        Ok(self.bytes)
    }
}

/// A row counts toward the node's memory limit for reads only if its values total at least this many bytes.
const METERED_ROW_BYTES_MIN: usize = 4096;

/// Upper bound on an encoder's memory use, in bytes per byte of column metadata (names and types). The factor is high
/// because encoders escape and copy these strings.
pub const ENCODER_BYTES_PER_COLUMN_BYTE: usize = 20;

fn total_value_bytes(cells: &[CellRef<'_>]) -> usize {
    cells.iter().map(CellRef::bytes).sum()
}

/// An encoder that reserves memory for column descriptions and large rows before it encodes them, so that they count
/// toward the node's memory limit for reads. If a reservation fails, the statement fails and its remaining rows are
/// dropped.
struct MeteredEncoder<E> {
    encoder: E,
    columns_memory: MemoryReservation,
    /// The memory reserved for a large row that is still in the encoder's buffer. [`ResultEncoder::take`] releases this
    /// reservation, so its caller must reserve memory for the returned bytes with [`into_reserved_bytes`].
    pending_memory: MemoryReservation,
    /// The current statement's error, set when a memory reservation fails.
    memory_error: Option<String>,
}

impl<E: ResultEncoder> MeteredEncoder<E> {
    fn new(encoder: E) -> Self {
        Self {
            encoder,
            columns_memory: MemoryReservation::default(),
            pending_memory: MemoryReservation::default(),
            memory_error: None,
        }
    }
}

impl<E: ResultEncoder> RowSink for MeteredEncoder<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.memory_error = self
            .columns_memory
            .try_set(columns.bytes() * ENCODER_BYTES_PER_COLUMN_BYTE)
            .err();
        match self.memory_error {
            None => self.encoder.columns(columns),
            Some(_) => ControlFlow::Continue(()),
        }
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        if self.memory_error.is_some() {
            return ControlFlow::Continue(());
        }
        if total_value_bytes(cells) >= METERED_ROW_BYTES_MIN {
            let bytes = self.encoder.row_bytes_max(cells);
            if let Err(memory_error) = self.pending_memory.try_set(bytes) {
                self.memory_error = Some(memory_error);
                return ControlFlow::Continue(());
            }
            self.encoder.reserve(bytes);
        }
        self.encoder.row(cells)
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        self.encoder.end(
            self.memory_error.take().map_or(end, |message| {
                ResultEnd::Failed(SqlError::with_code(SQLITE_NOMEM, message))
            }),
            elapsed,
        )
    }
}

impl<E: ResultEncoder> ResultEncoder for MeteredEncoder<E> {
    fn pending_bytes(&self) -> usize {
        self.encoder.pending_bytes()
    }

    fn row_bytes_max(&self, cells: &[CellRef<'_>]) -> usize {
        self.encoder.row_bytes_max(cells)
    }

    fn reserve(&mut self, bytes: usize) {
        self.encoder.reserve(bytes);
    }

    fn take(&mut self) -> Vec<u8> {
        self.pending_memory.set(0);
        self.encoder.take()
    }

    fn finish(self, end: ReadEnd) -> Result<Vec<u8>, EncodeError> {
        let error = end.error.or(self.memory_error);
        self.encoder.finish(ReadEnd { error, ..end })
    }
}

/// Converts `rows`, which the leader sent for a forwarded read, to the client's format with `encoder`. The rows are
/// converted only as fast as the client consumes them. `bytes_max` limits the size of the response, and 0 means no
/// limit. Returns as soon as the response is complete or its first chunk is full, so nothing has been sent to the
/// client if this function fails.
///
/// Chunks end at the same rows as they would for a local read, so the response is identical to a local read's response,
/// byte for byte.
pub(crate) async fn render<E: ResultEncoder>(
    rows: ResponseBody,
    encoder: E,
    bytes_max: u64,
) -> Result<ResponseBody, Error> {
    let (unread, rows) = match rows {
        ResponseBody::Complete(rows) => (rows, None),
        ResponseBody::Stream(chunks) => (Bytes::new(), Some(chunks)),
    };
    let mut renderer = RemoteRowRenderer {
        unread,
        rows,
        sink: Some(ChunkingSink {
            encoder: MeteredEncoder::new(encoder),
            is_full: false,
        }),
        bytes: 0,
        bytes_max,
    };
    let first = renderer.next_chunk().await?.unwrap_or_default();
    if renderer.sink.is_none() {
        return Ok(ResponseBody::Complete(first));
    }
    let rest = stream::unfold(Some(renderer), async |renderer| {
        let mut renderer = renderer?;
        match renderer.next_chunk().await {
            Ok(chunk) => Some((Ok(chunk?), Some(renderer))),
            Err(error) => Some((Err(TruncatedBody(error.to_string())), None)),
        }
    });
    Ok(ResponseBody::Stream(Box::pin(stream::iter([Ok(first)]).chain(rest))))
}

/// Converts the rows received from the leader into the client's format, one chunk at a time.
struct RemoteRowRenderer<E> {
    /// Rows received but not yet converted. They can expand to many chunks, because the client's format may repeat the
    /// column names in every row.
    unread: Bytes,
    rows: Option<BodyStream>,
    /// The sink that encodes the rows for the client, or `None` once all rows have been converted.
    sink: Option<ChunkingSink<E>>,
    /// Total size of the chunks produced so far.
    bytes: u64,
    bytes_max: u64,
}

impl<E: ResultEncoder> RemoteRowRenderer<E> {
    /// Returns the next chunk; `None` at the end.
    async fn next_chunk(&mut self) -> Result<Option<Bytes>, Error> {
        let Some(mut sink) = self.sink.take() else {
            return Ok(None);
        };
        let chunk = loop {
            let mut rest = &self.unread[..];
            // Report an eighth of the real input size to `run_cpu_bound`, so that input chunks of normal size are
            // converted inline. The reported size exceeds `INLINE_BYTES_MAX` only for unusually large input, such as a
            // chunk that contains a large row.
            let replayed = run_cpu_bound(rest.len() as u64 / 8, || replay_resumable(&mut rest, &mut sink));
            match replayed.map_err(|error| Error::new(FailureKind::Failed, error.to_string()))? {
                ReplayProgress::More => {
                    // Free the consumed rows before waiting for more.
                    self.unread = Bytes::new();
                    self.unread = self.receive_rows().await?;
                }
                ReplayProgress::Stopped if std::mem::take(&mut sink.is_full) => {
                    // Keep only the rows that have not been converted yet. If there are none, this frees the underlying
                    // buffer.
                    self.unread = self.unread.slice_ref(rest);
                    break self.sink.insert(sink).encoder.take();
                }
                // The encoder stopped the conversion, e.g. because it could not encode a value. `finish` returns the
                // encoder's error.
                ReplayProgress::Stopped => break sink.encoder.finish(ReadEnd::default())?,
                ReplayProgress::Ended(end) => break sink.encoder.finish(end)?,
            }
        };
        self.bytes += chunk.len() as u64;
        if self.bytes_max > 0 && self.bytes > self.bytes_max {
            return Err(result_too_large_error(self.bytes_max));
        }
        Ok(Some(into_reserved_bytes(chunk)))
    }

    /// Waits for the next rows from the leader.
    async fn receive_rows(&mut self) -> Result<Bytes, Error> {
        let rows = match &mut self.rows {
            Some(rows) => rows.next().await,
            None => None,
        };
        let rows =
            rows.ok_or_else(|| Error::new(FailureKind::Failed, "response from the leader ended unexpectedly"))?;
        rows.map_err(|error| Error::new(FailureKind::Failed, error.to_string()))
    }
}

/// A sink that pauses the decoding of the leader's rows (`replay_resumable`) whenever an output chunk is full.
struct ChunkingSink<E> {
    encoder: MeteredEncoder<E>,
    /// Whether decoding last stopped because the output chunk was full, and not because the encoder stopped it.
    is_full: bool,
}

impl<E: ResultEncoder> ChunkingSink<E> {
    fn pause_if_full(&mut self) -> ControlFlow<()> {
        self.is_full = self.encoder.pending_bytes() >= CHUNK_BYTES;
        match self.is_full {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    }
}

impl<E: ResultEncoder> RowSink for ChunkingSink<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.encoder.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        self.encoder.row(cells)?;
        self.pause_if_full()
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        self.encoder.end(end, elapsed)?;
        self.pause_if_full()
    }
}

impl Service {
    /// Runs `statements` on the local database without enforcing any consistency level, so it works even if there is no
    /// leader. Blocks the calling thread.
    ///
    /// # Errors
    ///
    /// The error of an individual statement is passed to `sink`. This method returns an error only if the read as a
    /// whole fails, e.g. because the store is not open.
    pub fn query_local(
        &self,
        statements: &[Statement],
        timeout: Option<Duration>,
        sink: &mut dyn RowSink,
    ) -> Result<(), Error> {
        let options = QueryOptions {
            deadline: timeout.and_then(|timeout| Instant::now().checked_add(timeout)),
            ..QueryOptions::default()
        };
        let result = run_query(
            &self.backend()?.node,
            statements,
            &options,
            sink,
            &QueryCancelToken::new(),
        );
        result.map_err(|error| Error::new(FailureKind::Rejected, error.to_string()))
    }

    /// Returns whether the database contains application files stored by `quorlite run`.
    pub async fn has_application_files(&self) -> Result<bool, Error> {
        let node = self.backend()?.node.clone();
        let result = tokio::task::spawn_blocking(move || {
            let reader = node.readers();
            let reader = reader.check_out(Duration::MAX)?;
            // Preparing the statement fails if the table is missing. Do not run the statement, because this connection
            // is not allowed to read the table.
            match reader.classify("SELECT id FROM quorlite_run_app") {
                SqlClass::Unprepared(error) if error.message == "out of memory" => Err(sqlite::Error::Busy),
                class => Ok(matches!(class, SqlClass::Read | SqlClass::Write)),
            }
        });
        result.await.map_err(|_| thread_exited_error())?.map_err(read_error)
    }

    /// Checks the syntax of `statements`. A reference to a table or column that does not exist is not an error. Returns
    /// the statements, and one result for each of them.
    pub async fn check_syntax(&self, statements: Vec<Statement>) -> Result<(Vec<Statement>, Vec<SyntaxCheck>), Error> {
        let node = self.backend()?.node.clone();
        let checked = tokio::task::spawn_blocking(move || {
            let syntaxes = check_syntax_of_each(&node, &statements)?;
            Ok((statements, syntaxes))
        });
        checked.await.map_err(|_| thread_exited_error())?.map_err(read_error)
    }

    /// Describes the first statement of `sql` without running it. The schema reflects every write acknowledged before
    /// the call.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] with SQLite's message if the statement cannot be prepared.
    pub(crate) async fn describe_statement(&self, caller: &Caller, sql: &str) -> Result<StatementDescription, Error> {
        authorize(caller, Permission::Query)?;
        // Wait until there is a leader, which the linearizable read below needs. This node does not have to be the
        // leader itself, so ignore the return value, which reports whether it is.
        self.wait_and_check_leadership(caller).await?;
        let node = self.backend()?.node.clone();
        let linearizable = ReadRequest {
            level: ReadLevel::Linearizable,
            freshness: None,
            freshness_strict: false,
            min_index: 0,
            timeout: caller.timeout,
        };
        node.confirm_read(linearizable).await?;
        let sql = sql.to_owned();
        let described = tokio::task::spawn_blocking(move || {
            let reader = node.readers().check_out(Duration::MAX).map_err(read_error)?;
            reader.describe(&sql).map_err(Error::from)
        });
        described.await.map_err(|_| thread_exited_error())?
    }

    /// Returns the number of open read connections and the configured maximum. A maximum of 0 means no limit.
    pub fn read_connection_counts(&self) -> Result<(usize, usize), Error> {
        let readers = self.backend()?.node.readers();
        Ok((readers.open_count(), readers.options().connections_max))
    }
}

/// The result of checking SQL text against SQLite's grammar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyntaxCheck {
    /// The text contains no statement.
    Empty,
    /// The syntax is valid.
    Valid,
    /// The syntax is invalid. Contains SQLite's message.
    Invalid(String),
}

fn check_syntax_of_each(node: &Node, statements: &[Statement]) -> Result<Vec<SyntaxCheck>, sqlite::Error> {
    let readers = node.readers();
    let reader = readers.check_out(Duration::MAX)?;
    let syntax = |statement: &Statement| match reader.classify(&statement.sql) {
        SqlClass::Empty => SyntaxCheck::Empty,
        SqlClass::Read | SqlClass::Write | SqlClass::Forbidden(_) => SyntaxCheck::Valid,
        SqlClass::Unprepared(error) if is_syntax_error(&error.message) => SyntaxCheck::Invalid(error.message),
        // The statement could not be prepared for a reason other than its syntax, e.g. because it refers to a table
        // that does not exist.
        SqlClass::Unprepared(_) => SyntaxCheck::Valid,
    };
    Ok(statements.iter().map(syntax).collect())
}

/// Returns whether a SQLite error message reports a syntax error.
fn is_syntax_error(message: &str) -> bool {
    message.ends_with("syntax error") || message == "incomplete input" || message.starts_with("unrecognized token")
}

/// How the statements of a request must be executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExecutionPath {
    /// All statements can run on read connections.
    Readers,
    /// At least one statement is a write or could not be prepared, so the request must go through the log.
    Log,
}

/// Determines from the local schema whether `statements` can run on read connections or must go through the Raft log.
/// Blocks the calling thread.
pub(crate) fn classify_execution_path(node: &Node, statements: &[Statement]) -> Result<ExecutionPath, sqlite::Error> {
    let readers = node.readers();
    let reader = readers.check_out(Duration::MAX)?;
    let is_read = |statement: &Statement| match reader.classify(&statement.sql) {
        // A forbidden statement fails with the same error on a read connection as it would through the log, so treat it
        // as a read.
        SqlClass::Empty | SqlClass::Read | SqlClass::Forbidden(_) => true,
        SqlClass::Write | SqlClass::Unprepared(_) => false,
    };
    Ok(if statements.iter().all(is_read) {
        ExecutionPath::Readers
    } else {
        ExecutionPath::Log
    })
}

/// Returns whether all `statements` are already known to be short reads, so that they need not be classified on a
/// blocking thread.
pub(crate) fn are_short_reads(node: &Node, runner: Runner, statements: &[Statement]) -> bool {
    match runner {
        Runner::Threads => node.readers().are_all_short(statements),
        Runner::Inline => matches!(classify_execution_path(node, statements), Ok(ExecutionPath::Readers)),
    }
}

/// Runs `statements` on a read connection, and passes their results to `sink`, including the errors of individual
/// statements. Returns an error only if the read as a whole fails, e.g. because no connection is available or the read
/// is canceled. Blocks the calling thread.
fn run_query(
    node: &Node,
    statements: &[Statement],
    options: &QueryOptions,
    sink: &mut dyn RowSink,
    cancel: &QueryCancelToken,
) -> Result<(), sqlite::Error> {
    let wait = options.deadline.map_or(Duration::MAX, |deadline| {
        deadline.saturating_duration_since(Instant::now())
    });
    node.readers().check_out(wait)?.query(statements, options, sink, cancel)
}

/// Converts the SQLite error of a read that could not run into a service [`Error`], and logs unexpected errors.
pub(crate) fn read_error(error: sqlite::Error) -> Error {
    match error {
        sqlite::Error::Busy => Error::new(FailureKind::Busy, "too many reads in progress"),
        error => {
            error!(%error, "read failed");
            Error::new(FailureKind::Rejected, error.to_string())
        }
    }
}

/// Returns the error for a read whose thread exited without a result.
pub(crate) fn thread_exited_error() -> Error {
    Error::new(FailureKind::Failed, "read ended unexpectedly")
}

/// Returns the error for a result that exceeds `bytes_max`.
fn result_too_large_error(bytes_max: u64) -> Error {
    Error::new(
        FailureKind::Rejected,
        format!("result exceeds the limit of {bytes_max} bytes"),
    )
}
