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
//! * A row that does not fit in [`Share::Results`] fails its statement ([`MeteredEncoder`]).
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
use futures_util::{Stream, StreamExt, stream};
use memory::{Exhausted, Share};
use protocol::error::{SQLITE_NOMEM, SqlError};
use protocol::request::{ReadLevel, Statement, StatementDescription};
use protocol::rows::{CellRef, Columns, ReadEnd, ReplayProgress, ResultEnd, RowEncoder, RowSink, replay_resumable};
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

/// Maximum number of reader threads. The rest of the 512 low-priority threads is left for interactive transactions,
/// loads and snapshots.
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
    let mut inline_sink = SingleChunkSink {
        encoder: encoder(),
        has_stopped: false,
    };
    if !try_run_inline(service, backend, &query, &mut inline_sink) || inline_sink.has_stopped {
        // Box the future for a threaded read, so that it does not enlarge this function's future in the common, inline
        // case.
        return Box::pin(thread::run(service, backend, query, encoder())).await;
    }
    let elapsed = query.caller.started_at.elapsed();
    if service.is_slow(elapsed) {
        service.log_slow_in_background(backend, query.statements, elapsed, query.caller);
    }
    let end = ReadEnd {
        error: None,
        index: query.index,
    };
    let bytes = inline_sink.encoder.finish(end)?;
    let bytes_max = service.reads().result_bytes_max(query.caller);
    if bytes_max > 0 && bytes.len() as u64 > bytes_max {
        return Err(result_too_large_error(bytes_max));
    }
    Ok(ResponseBody::Complete(bytes))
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

/// Tries to run a read on the calling thread. Returns false if the read took too long, or is not known to be short.
fn try_run_inline(service: &Service, backend: &Backend, query: &ConfirmedRead<'_>, sink: &mut dyn RowSink) -> bool {
    match service.reads().limits.runner {
        Runner::Threads => {
            let readers = backend.node.readers();
            readers.query_inline(&query.statements, &query.options, sink)
        }
        Runner::Inline => {
            let cancel = QueryCancelToken::new();
            if let Err(error) = run_query(&backend.node, &query.statements, &query.options, sink, &cancel) {
                // The error is the last thing that is passed to the sink, so ignore whether the sink requests a stop.
                let _ = sink.end(ResultEnd::Failed(SqlError::new(error.to_string())), Duration::ZERO);
            }
            true
        }
    }
}

/// A sink that stops a read as soon as its result exceeds one chunk.
struct SingleChunkSink<E> {
    encoder: E,
    has_stopped: bool,
}

impl<E: ResultEncoder> SingleChunkSink<E> {
    /// Calls `encode`, whose input is `bytes` bytes long. Stops the read if the input alone would fill a chunk, if the
    /// encoder requests a stop, or if the output has filled a chunk.
    fn encode(&mut self, bytes: usize, encode: impl FnOnce(&mut E) -> ControlFlow<()>) -> ControlFlow<()> {
        if bytes >= CHUNK_BYTES || encode(&mut self.encoder).is_break() || self.encoder.has_full_chunk() {
            self.has_stopped = true;
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }
}

impl<E: ResultEncoder> RowSink for SingleChunkSink<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.encode(columns.bytes(), |encoder| encoder.columns(columns))
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        self.encode(total_value_bytes(cells), |encoder| encoder.row(cells))
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        self.encode(0, |encoder| encoder.end(end, elapsed))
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
        if memory::is_under_pressure() {
            return Err(AdmissionError::MemoryPressure);
        }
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
    /// The memory use of the process is near its limit.
    MemoryPressure,
}

impl From<AdmissionError> for Error {
    fn from(error: AdmissionError) -> Self {
        match error {
            AdmissionError::DeadlineExceeded => Self::new(FailureKind::Rejected, "context deadline exceeded"),
            AdmissionError::MemoryPressure => {
                Self::new(FailureKind::Busy, "the node is low on memory; try again later")
            }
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
    /// Returns whether at least [`CHUNK_BYTES`] bytes of output are pending. As long as this returns true, the caller
    /// must call [`Self::take`] before it passes anything else to the encoder. Returns false once the encoder has
    /// stopped a read.
    fn has_full_chunk(&self) -> bool;
    /// Like [`RowSink::row`], for a row whose values total `bytes` bytes, which is at least [`CHUNK_BYTES`].
    ///
    /// # Errors
    ///
    /// Fails without encoding anything if the row does not fit in memory.
    fn large_row(&mut self, cells: &[CellRef<'_>], bytes: usize) -> Result<ControlFlow<()>, Exhausted>;
    /// Removes and returns the next chunk of output.
    fn take(&mut self) -> Bytes;
    /// Finishes the response and returns the remaining bytes.
    ///
    /// # Errors
    ///
    /// Returns [`EncodeError`] if a value could not be encoded. This is only possible before the first call to
    /// [`Self::take`], while nothing has been sent to the client.
    fn finish(self, end: ReadEnd) -> Result<Bytes, EncodeError>;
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
    fn has_full_chunk(&self) -> bool {
        self.bytes.len() >= CHUNK_BYTES
    }

    fn large_row(&mut self, cells: &[CellRef<'_>], bytes: usize) -> Result<ControlFlow<()>, Exhausted> {
        // This reservation is needed only while the row is encoded. The row fills the chunk, so `take` is called next,
        // and charges the encoded bytes to `Share::Results` again.
        let _memory = Share::Results.reserve(bytes)?;
        Ok(self.row(cells))
    }

    fn take(&mut self) -> Bytes {
        Share::Results.track(std::mem::take(&mut self.bytes))
    }

    fn finish(mut self, end: ReadEnd) -> Result<Bytes, EncodeError> {
        self.encode_read_end(&end);
        Ok(self.take())
    }
}

fn total_value_bytes(cells: &[CellRef<'_>]) -> usize {
    cells.iter().map(CellRef::bytes).sum()
}

/// Wraps an encoder whose output is sent in chunks. Returns `Break` after a row or result that has filled a chunk, so
/// that the caller can send the chunk before it continues.
///
/// If a large row does not fit in memory, its statement fails and the remaining rows of that statement are dropped.
struct MeteredEncoder<E> {
    encoder: E,
    denial: Option<Exhausted>,
    /// The total size of the values in all large rows so far, which is a lower bound on the size of the response. With
    /// this bound, a response that exceeds its size limit can fail before any part of the offending row is sent.
    large_rows_bytes: u64,
}

impl<E: ResultEncoder> MeteredEncoder<E> {
    fn new(encoder: E) -> Self {
        Self {
            encoder,
            denial: None,
            large_rows_bytes: 0,
        }
    }

    fn pause_if_full(&self) -> ControlFlow<()> {
        match self.encoder.has_full_chunk() {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    }
}

impl<E: ResultEncoder> RowSink for MeteredEncoder<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.encoder.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        match total_value_bytes(cells) {
            _ if self.denial.is_some() => ControlFlow::Continue(()),
            ..CHUNK_BYTES => self.encoder.row(cells),
            bytes => match self.encoder.large_row(cells, bytes) {
                Ok(flow) => {
                    self.large_rows_bytes += bytes as u64;
                    flow
                }
                Err(denial) => {
                    self.denial = Some(denial);
                    ControlFlow::Continue(())
                }
            },
        }?;
        self.pause_if_full()
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        let failed = |denial: Exhausted| ResultEnd::Failed(SqlError::with_code(SQLITE_NOMEM, denial.to_string()));
        self.encoder.end(self.denial.take().map_or(end, failed), elapsed)?;
        self.pause_if_full()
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
        sink: Some(MeteredEncoder::new(encoder)),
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
    sink: Option<MeteredEncoder<E>>,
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
            if sink.encoder.has_full_chunk() {
                break self.sink.insert(sink).encoder.take();
            }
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
                ReplayProgress::Stopped if sink.encoder.has_full_chunk() => {
                    // Keep only the rows that have not been converted yet. If there are none, this frees the underlying
                    // buffer.
                    self.unread = self.unread.slice_ref(rest);
                }
                // The encoder stopped the conversion, e.g. because it could not encode a value. `finish` returns the
                // encoder's error.
                ReplayProgress::Stopped => break sink.encoder.finish(ReadEnd::default())?,
                ReplayProgress::Ended(end) => break sink.encoder.finish(end)?,
            }
        };
        self.bytes += chunk.len() as u64;
        let large_rows_bytes = self.sink.as_ref().map_or(0, |sink| sink.large_rows_bytes);
        if self.bytes_max > 0 && self.bytes.max(large_rows_bytes) > self.bytes_max {
            return Err(result_too_large_error(self.bytes_max));
        }
        Ok(Some(chunk))
    }

    /// Waits for the next rows from the leader.
    async fn receive_rows(&mut self) -> Result<Bytes, Error> {
        let rows = match &mut self.rows {
            Some(rows) => rows.next().await,
            None => None,
        };
        let rows =
            rows.ok_or_else(|| Error::new(FailureKind::Failed, "response from the leader ended unexpectedly"))?;
        // This node is low on memory or has lost its connection to the leader. A read can always be retried.
        rows.map_err(|error| Error::new(FailureKind::Busy, error.to_string()))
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
            is_internal: true,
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
        let linearizable = ReadRequest::new(ReadLevel::Linearizable, caller.timeout);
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
