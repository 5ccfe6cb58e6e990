//! Runs reads, and renders their results as bytes for the client.
//!
//! ```text
//!  calling thread ── short, fits into one chunk ──► whole body                      (run_at_once)
//!  reader's thread ── rows ──► Encoder ── chunks ──► body that streams              (thread)
//!  leader ══ rows ══► Encoder ──► body, whole or streaming                          (render)
//! ```
//!
//! Invariants:
//! * At most [`CHUNKS_MAX`] chunks wait for the client (D12). The read waits with them for a bounded time, and lets
//!   others run (D10).
//! * A slower client gets the rest from a file. No snapshot is held for it, unless too much is left.
//! * A body that broke off ends in an error, never like a complete one.
//! * A long row counts among the memory for reads before it is rendered, and until the client has taken it ([`Counted`]).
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
use command::request::{ReadLevel, Statement};
use command::rows::{CellRef, Columns, End, ReadEnd, Replayed, RowEncoder, RowSink, replay_part};
use futures_util::{Stream, StreamExt, stream};
use sqlite::limits::{HeldMemory, held};
use sqlite::{Cancel, Class, QueryOptions, StatementDescription};
use store::Node;
use store::environment::Runner;
use store::node::ReadRequest;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tracing::error;

use crate::error::{Error, FailureKind};
use crate::read::queries::Queries;
use crate::{Backend, Caller, Service, authorize};

#[cfg(test)]
mod tests;

/// Bytes of a chunk: enough that sending it costs little, and few enough that the first row arrives early.
pub const CHUNK_BYTES: usize = 32 * 1024;

/// Maximum number of chunks that wait for the client. While the channel is full, the read waits.
pub const CHUNKS_MAX: usize = 4;

/// Maximum number of threads that read. The rest of tokio's blocking threads (512 by default) are for snapshots,
/// backups and requests about the node itself.
const THREADS_MAX: usize = 384;

/// Maximum time that a read waits for a thread and a connection.
const ADMISSION_TIME_MAX: Duration = Duration::from_secs(10);

/// Bytes of changes or of results that a thread of the runtime may turn into JSON: that takes less than a millisecond as a rule.
pub const INLINE_BYTES_MAX: u64 = 32 * 1024;

/// Runs `work`, whose input has a length of `bytes`. Above [`INLINE_BYTES_MAX`], another thread takes over the tasks and sockets of
/// this one meanwhile, so that Raft's heartbeats are not delayed. A runtime of one thread has no other.
pub fn run_long<T>(bytes: u64, work: impl FnOnce() -> T) -> T {
    let has_one_thread =
        || Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::CurrentThread);
    match bytes <= INLINE_BYTES_MAX || has_one_thread() {
        true => work(),
        false => tokio::task::block_in_place(work),
    }
}

/// Runs `query`. Resolves once the answer is complete, or its first chunk is full.
///
/// # Errors
///
/// Nothing was sent to the client then.
pub(crate) async fn run<E: Encoder>(
    service: &Service,
    backend: &Backend,
    query: Query<'_>,
    encoder: impl Fn() -> E,
) -> Result<Body, Error> {
    let mut at_once = AtOnce(encoder());
    if !run_at_once(service, backend, &query, &mut at_once) {
        // Boxed to keep the future of the common case small.
        return Box::pin(thread::run(service, backend, query, Counted::new(encoder()))).await;
    }
    let took = query.caller.began.elapsed();
    if service.is_slow(took) {
        service.log_slow(backend, query.statements, took, query.caller);
    }
    let end = ReadEnd {
        error: None,
        index: query.index,
    };
    let bytes = at_once.0.finish(end)?;
    let bytes_max = service.reads().result_bytes_max(query.caller);
    if bytes_max > 0 && bytes.len() as u64 > bytes_max {
        return Err(too_long(bytes_max));
    }
    Ok(Body::Whole(bytes.into()))
}

/// A confirmed read, ready to run.
pub(crate) struct Query<'c> {
    pub statements: Vec<Statement>,
    pub options: QueryOptions,
    /// The log index of a strong read; 0 otherwise.
    pub index: u64,
    pub caller: &'c Caller,
}

/// Tries to run a read on the calling thread. Returns false if it must run elsewhere, from the start.
fn run_at_once(service: &Service, backend: &Backend, query: &Query<'_>, sink: &mut dyn RowSink) -> bool {
    match service.reads().limits.runner {
        Runner::Threads => {
            let readers = backend.node.readers();
            readers.query_at_once(&query.statements, &query.options, sink)
        }
        Runner::Inline => {
            let mut sink = Watched { sink, is_full: false };
            let cancel = Cancel::new();
            if let Err(error) = run_query(&backend.node, &query.statements, &query.options, &mut sink, &cancel) {
                // The error is the last part of the answer. It does not matter if the sink stops there.
                let _ = sink.end(End::Failed(error.to_string()), Duration::ZERO);
            }
            !sink.is_full
        }
    }
}

/// A sink that stops a read whose result does not fit into one chunk.
struct AtOnce<E>(E);

impl<E: Encoder> AtOnce<E> {
    fn room(&self) -> ControlFlow<()> {
        if self.0.pending() < CHUNK_BYTES {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }
}

impl<E: Encoder> RowSink for AtOnce<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        if columns.bytes() >= CHUNK_BYTES {
            return ControlFlow::Break(());
        }
        self.0.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        if values_bytes(cells) >= CHUNK_BYTES {
            return ControlFlow::Break(());
        }
        self.0.row(cells)?;
        self.room()
    }

    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()> {
        self.0.end(end, elapsed)?;
        self.room()
    }
}

/// A sink that records whether the sink within it has stopped the read.
struct Watched<'s> {
    sink: &'s mut dyn RowSink,
    is_full: bool,
}

impl Watched<'_> {
    fn note(&mut self, flow: ControlFlow<()>) -> ControlFlow<()> {
        self.is_full |= flow.is_break();
        flow
    }
}

impl RowSink for Watched<'_> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let flow = self.sink.columns(columns);
        self.note(flow)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let flow = self.sink.row(cells);
        self.note(flow)
    }

    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()> {
        let flow = self.sink.end(end, elapsed);
        self.note(flow)
    }
}

/// The reads of a node: their limits, and those that run.
#[derive(Debug)]
pub struct Reads {
    /// The limits.
    pub limits: Limits,
    /// The reads in progress.
    pub queries: Arc<Queries>,
    /// Number of reads whose clients got the rest from a file.
    pub spilled: AtomicU64,
    threads: Arc<Semaphore>,
}

/// The limits of reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum bytes of a result in the form that the client gets; 0 = no limit.
    pub result_bytes_max: u64,
    /// Maximum number of reads that run or wait.
    pub count_max: usize,
    /// Maximum number of read connections; 0 = no limit. Further reads wait for one, without occupying a thread.
    pub readers_max: usize,
    /// Time after which the answer to a client that takes no data is broken off. Once a read has waited for a sixth of
    /// it in total, the rest of its result goes to a file, so that it no longer holds a snapshot (D10).
    pub stall_max: Duration,
    /// Whether reads have threads of their own, or run on the calling thread (in the simulator).
    pub runner: Runner,
}

impl Reads {
    pub(crate) fn new(limits: Limits) -> Self {
        let threads = match limits.readers_max {
            0 => THREADS_MAX,
            most => most.min(THREADS_MAX),
        };
        Self {
            limits,
            queries: Arc::new(Queries::new(limits.count_max)),
            spilled: AtomicU64::new(0),
            threads: Arc::new(Semaphore::new(threads)),
        }
    }

    /// Waits, without occupying a thread, until a read may have a thread and a connection.
    pub(crate) async fn admit(&self, deadline: Option<Instant>) -> Result<OwnedSemaphorePermit, AdmissionError> {
        let (until, failure) = match (deadline, Instant::now() + ADMISSION_TIME_MAX) {
            (Some(deadline), longest) if deadline < longest => (deadline, AdmissionError::Late),
            (_, longest) => (longest, AdmissionError::Busy),
        };
        let permit = tokio::time::timeout_at(until.into(), Arc::clone(&self.threads).acquire_owned()).await;
        // The semaphore is never closed.
        permit.ok().and_then(Result::ok).ok_or(failure)
    }

    /// Returns the maximum bytes of a result; 0 = no limit. Only the node whose own client asks limits the result.
    pub(crate) fn result_bytes_max(&self, caller: &Caller) -> u64 {
        caller.client.map_or(0, |_| self.limits.result_bytes_max)
    }
}

/// The reason why a read got no thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdmissionError {
    /// The read's own time limit came first.
    Late,
    /// No thread became free.
    Busy,
}

impl From<AdmissionError> for Error {
    fn from(error: AdmissionError) -> Self {
        match error {
            AdmissionError::Late => Self::new(FailureKind::Refused, "context deadline exceeded"),
            AdmissionError::Busy => failed(sqlite::Error::Busy),
        }
    }
}

/// The bytes of an answer.
pub enum Body {
    /// The complete answer.
    Whole(Bytes),
    /// The answer in chunks, as they are produced.
    Stream(Chunks),
}

/// A chunk of a body. An `Err` says that the rest will not come.
pub type Chunk = Result<Bytes, Broken>;

/// See [`Body::Stream`].
pub type Chunks = Pin<Box<dyn Stream<Item = Chunk> + Send>>;

/// The rest of a body will not come.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the answer broke off: {0}")]
pub struct Broken(pub String);

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(bytes) => write!(f, "a body of {} bytes", bytes.len()),
            Self::Stream(_) => f.write_str("a body that streams"),
        }
    }
}

/// Renders the results of a read as bytes. Bytes that were taken can no longer be changed.
pub trait Encoder: RowSink + Sized + 'static {
    /// Returns the number of bytes that were rendered, but not taken.
    fn pending(&self) -> usize;
    /// Returns the bytes that rendering `cells` as the next row takes at most. Escapes and indentation may make that many
    /// times their length.
    fn row_bytes_max(&self, cells: &[CellRef<'_>]) -> usize;
    /// Allocates room for `bytes` more at once, so that a long row is not copied while it grows.
    fn reserve(&mut self, bytes: usize);
    /// Takes the rendered bytes.
    fn take(&mut self) -> Vec<u8>;
    /// Ends the answer, and returns the bytes that were not taken.
    ///
    /// # Errors
    ///
    /// [`Unencodable`], only if nothing was taken.
    fn finish(self, end: ReadEnd) -> Result<Vec<u8>, Unencodable>;
}

/// The results contain a value that the encoder cannot represent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unencodable(pub String);

impl From<Unencodable> for Error {
    fn from(unencodable: Unencodable) -> Self {
        Self::new(FailureKind::Failed, unencodable.0)
    }
}

/// Encodes rows for another node, which renders them for its client.
impl Encoder for RowEncoder {
    fn pending(&self) -> usize {
        self.bytes.len()
    }

    fn row_bytes_max(&self, cells: &[CellRef<'_>]) -> usize {
        // A tag and a variable-length integer for the row and for each cell.
        values_bytes(cells) + 11 * (cells.len() + 1)
    }

    fn reserve(&mut self, bytes: usize) {
        self.bytes.reserve(bytes);
    }

    fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    fn finish(mut self, end: ReadEnd) -> Result<Vec<u8>, Unencodable> {
        self.read_end(&end);
        Ok(self.bytes)
    }
}

/// Bytes of values from which on a row is counted before it is rendered.
const COUNTED_ROW_BYTES_MIN: usize = 4096;

/// Bytes that encoders take at most for each byte of the names and types of columns: they escape them, and keep copies.
pub const COLUMNS_FACTOR: usize = 20;

fn values_bytes(cells: &[CellRef<'_>]) -> usize {
    cells.iter().map(CellRef::bytes).sum()
}

/// An encoder that counts columns and long rows among the memory for reads before it renders them. A statement fails if there is too
/// little of that; its remaining rows are dropped.
struct Counted<E> {
    encoder: E,
    columns_memory: HeldMemory,
    /// The bytes that are not taken yet. Whoever takes them counts them from then on, with [`held`].
    pending_memory: HeldMemory,
    /// The error of the running statement, once it was refused memory.
    refusal: Option<String>,
}

impl<E: Encoder> Counted<E> {
    fn new(encoder: E) -> Self {
        Self {
            encoder,
            columns_memory: HeldMemory::default(),
            pending_memory: HeldMemory::default(),
            refusal: None,
        }
    }
}

impl<E: Encoder> RowSink for Counted<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.refusal = self.columns_memory.try_set(columns.bytes() * COLUMNS_FACTOR).err();
        match self.refusal {
            None => self.encoder.columns(columns),
            Some(_) => ControlFlow::Continue(()),
        }
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        if self.refusal.is_some() {
            return ControlFlow::Continue(());
        }
        if values_bytes(cells) >= COUNTED_ROW_BYTES_MIN {
            let bytes = self.encoder.row_bytes_max(cells);
            if let Err(refusal) = self.pending_memory.try_set(bytes) {
                self.refusal = Some(refusal);
                return ControlFlow::Continue(());
            }
            self.encoder.reserve(bytes);
        }
        self.encoder.row(cells)
    }

    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()> {
        self.encoder.end(self.refusal.take().map_or(end, End::Failed), elapsed)
    }
}

impl<E: Encoder> Encoder for Counted<E> {
    fn pending(&self) -> usize {
        self.encoder.pending()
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

    fn finish(self, end: ReadEnd) -> Result<Vec<u8>, Unencodable> {
        let error = end.error.or(self.refusal);
        self.encoder.finish(ReadEnd { error, ..end })
    }
}

/// Renders the rows that the leader sends, as the client takes them. Resolves once the answer is complete, or its first
/// chunk is full. A `bytes_max` of 0 is no limit.
///
/// Chunks end at the same rows as those of a read on this node, so that the answer is the same byte for byte.
///
/// # Errors
///
/// Nothing was sent to the client then.
pub(crate) async fn render<E: Encoder>(rows: Body, encoder: E, bytes_max: u64) -> Result<Body, Error> {
    let (unread, rows) = match rows {
        Body::Whole(rows) => (rows, None),
        Body::Stream(chunks) => (Bytes::new(), Some(chunks)),
    };
    let mut rendering = Rendering {
        unread,
        rows,
        sink: Some(UntilFull {
            encoder: Counted::new(encoder),
            is_full: false,
        }),
        bytes: 0,
        bytes_max,
    };
    let first = rendering.next().await?.unwrap_or_default();
    if rendering.sink.is_none() {
        return Ok(Body::Whole(first));
    }
    let rest = stream::unfold(Some(rendering), async |rendering| {
        let mut rendering = rendering?;
        match rendering.next().await {
            Ok(chunk) => Some((Ok(chunk?), Some(rendering))),
            Err(error) => Some((Err(Broken(error.to_string())), None)),
        }
    });
    Ok(Body::Stream(Box::pin(stream::iter([Ok(first)]).chain(rest))))
}

/// The rendering of an answer whose rows come from the leader.
struct Rendering<E> {
    /// The rows that have arrived and are not rendered yet. They may take many chunks: each may repeat the names of its columns.
    unread: Bytes,
    rows: Option<Chunks>,
    /// `None` once all rows are rendered.
    sink: Option<UntilFull<E>>,
    /// Bytes of all chunks so far.
    bytes: u64,
    bytes_max: u64,
}

impl<E: Encoder> Rendering<E> {
    /// Returns the next chunk; `None` at the end.
    async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        let Some(mut sink) = self.sink.take() else {
            return Ok(None);
        };
        let chunk = loop {
            let mut rest = &self.unread[..];
            // Only a long row makes a chunk much longer than usual.
            let replayed = run_long(rest.len() as u64 / 8, || replay_part(&mut rest, &mut sink));
            match replayed.map_err(|error| Error::new(FailureKind::Failed, error.to_string()))? {
                Replayed::More => {
                    self.unread = Bytes::new();
                    self.unread = self.receive().await?;
                }
                Replayed::Stopped if std::mem::take(&mut sink.is_full) => {
                    // An empty rest does not keep the rows in memory.
                    self.unread = self.unread.slice_ref(rest);
                    break self.sink.insert(sink).encoder.take();
                }
                // The encoder has stopped, and `finish` returns the reason.
                Replayed::Stopped => break sink.encoder.finish(ReadEnd::default())?,
                Replayed::Ended(end) => break sink.encoder.finish(end)?,
            }
        };
        self.bytes += chunk.len() as u64;
        if self.bytes_max > 0 && self.bytes > self.bytes_max {
            return Err(too_long(self.bytes_max));
        }
        Ok(Some(held(chunk)))
    }

    /// Waits for the next rows from the leader.
    async fn receive(&mut self) -> Result<Bytes, Error> {
        let rows = match &mut self.rows {
            Some(rows) => rows.next().await,
            None => None,
        };
        let rows = rows.ok_or_else(|| Error::new(FailureKind::Failed, "the leader's answer has no end"))?;
        rows.map_err(|broken| Error::new(FailureKind::Failed, broken.to_string()))
    }
}

/// A sink that pauses a replay whenever a chunk is full.
struct UntilFull<E> {
    encoder: Counted<E>,
    /// Whether the last stop was such a pause, and not the encoder's.
    is_full: bool,
}

impl<E: Encoder> UntilFull<E> {
    fn pause_if_full(&mut self) -> ControlFlow<()> {
        self.is_full = self.encoder.pending() >= CHUNK_BYTES;
        match self.is_full {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    }
}

impl<E: Encoder> RowSink for UntilFull<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.encoder.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        self.encoder.row(cells)?;
        self.pause_if_full()
    }

    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()> {
        self.encoder.end(end, elapsed)?;
        self.pause_if_full()
    }
}

impl Service {
    /// Runs `statements` on this node's own database, whatever state the node is in. Blocks.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`], and errors that belong to no statement.
    pub fn look_up(
        &self,
        statements: &[Statement],
        timeout: Option<Duration>,
        sink: &mut dyn RowSink,
    ) -> Result<(), Error> {
        let options = QueryOptions {
            deadline: timeout.and_then(|timeout| Instant::now().checked_add(timeout)),
            ..QueryOptions::default()
        };
        let looked_up = run_query(&self.backend()?.node, statements, &options, sink, &Cancel::new());
        looked_up.map_err(|error| Error::new(FailureKind::Refused, error.to_string()))
    }

    /// Returns whether the database holds the files of applications that `quorlite run` runs.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`], or an error if no read connection was available.
    pub async fn holds_applications(&self) -> Result<bool, Error> {
        let node = self.backend()?.node.clone();
        let looked_up = tokio::task::spawn_blocking(move || {
            let reader = node.readers();
            let reader = reader.check_out(Duration::MAX)?;
            // A table that is missing fails when the statement is prepared. One that is there may not be read.
            match reader.classify("SELECT id FROM quorlite_run_app") {
                Class::Unprepared(error) if error.message == "out of memory" => Err(sqlite::Error::Busy),
                class => Ok(matches!(class, Class::Read | Class::Write)),
            }
        });
        looked_up.await.map_err(|_| lost())?.map_err(failed)
    }

    /// Checks the syntax of `statements`, whatever the database holds, and returns them with the results.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`], or an error if no read connection was available.
    pub async fn syntax(&self, statements: Vec<Statement>) -> Result<(Vec<Statement>, Vec<Syntax>), Error> {
        let node = self.backend()?.node.clone();
        let checked = tokio::task::spawn_blocking(move || {
            let syntaxes = syntaxes(&node, &statements)?;
            Ok((statements, syntaxes))
        });
        checked.await.map_err(|_| lost())?.map_err(failed)
    }

    /// Describes the first statement of `sql` without running it. Knows the schema of every write that was acknowledged
    /// before.
    ///
    /// # Errors
    ///
    /// [`FailureKind::Refused`] with SQLite's message when the statement cannot be prepared.
    pub async fn describe_statement(&self, caller: &Caller, sql: &str) -> Result<StatementDescription, Error> {
        authorize(caller, Permission::Query)?;
        // Waits until there is a leader.
        self.is_led_here(caller).await?;
        let node = self.backend()?.node.clone();
        let linearizable = ReadRequest {
            level: ReadLevel::Linearizable,
            freshness: None,
            freshness_strict: false,
            min_index: 0,
            timeout: caller.timeout,
        };
        node.confirm(linearizable).await?;
        let sql = sql.to_owned();
        let described = tokio::task::spawn_blocking(move || {
            let reader = node.readers().check_out(Duration::MAX).map_err(failed)?;
            reader
                .describe(&sql)
                .map_err(|error| Error::new(FailureKind::Refused, error.message))
        });
        described.await.map_err(|_| lost())?
    }

    /// Returns the number of open read connections, and their maximum; 0 = no limit.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub fn readers_open(&self) -> Result<(usize, usize), Error> {
        let readers = self.backend()?.node.readers();
        Ok((readers.open_count(), readers.options().connections_max))
    }
}

/// The result of checking a text against SQLite's grammar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Syntax {
    /// The text contains no statement.
    Nothing,
    /// The syntax is correct.
    Sound,
    /// The syntax is wrong, with SQLite's message.
    Wrong(String),
}

fn syntaxes(node: &Node, statements: &[Statement]) -> Result<Vec<Syntax>, sqlite::Error> {
    let readers = node.readers();
    let reader = readers.check_out(Duration::MAX)?;
    let syntax = |statement: &Statement| match reader.classify(&statement.sql) {
        Class::Empty => Syntax::Nothing,
        Class::Read | Class::Write | Class::Refused(_) => Syntax::Sound,
        Class::Unprepared(error) if is_grammar(&error.message) => Syntax::Wrong(error.message),
        // The syntax is correct, but the statement names something that does not exist.
        Class::Unprepared(_) => Syntax::Sound,
    };
    Ok(statements.iter().map(syntax).collect())
}

/// Returns whether a message of SQLite is about the syntax.
fn is_grammar(message: &str) -> bool {
    message.ends_with("syntax error") || message == "incomplete input" || message.starts_with("unrecognized token")
}

/// The way in which the statements of a request must run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// Readers can run all of them.
    Readers,
    /// At least one must go through the log.
    Log,
}

/// Returns whether `statements` can run on readers or need the log, as far as the database is known here. Blocks.
///
/// # Errors
///
/// No read connection was available.
pub(crate) fn need(node: &Node, statements: &[Statement]) -> Result<Need, sqlite::Error> {
    let readers = node.readers();
    let reader = readers.check_out(Duration::MAX)?;
    let is_read = |statement: &Statement| match reader.classify(&statement.sql) {
        // A refused statement fails with the same error on readers and in the log.
        Class::Empty | Class::Read | Class::Refused(_) => true,
        Class::Write | Class::Unprepared(_) => false,
    };
    Ok(if statements.iter().all(is_read) {
        Need::Readers
    } else {
        Need::Log
    })
}

/// Returns whether all `statements` are known to be reads that take little time.
pub(crate) fn are_brief(node: &Node, runner: Runner, statements: &[Statement]) -> bool {
    match runner {
        Runner::Threads => node.readers().are_brief(statements),
        Runner::Inline => matches!(need(node, statements), Ok(Need::Readers)),
    }
}

/// Runs reads, and passes their results to `sink`. Blocks.
///
/// # Errors
///
/// Errors that belong to no statement.
fn run_query(
    node: &Node,
    statements: &[Statement],
    options: &QueryOptions,
    sink: &mut dyn RowSink,
    cancel: &Cancel,
) -> Result<(), sqlite::Error> {
    let wait = options.deadline.map_or(Duration::MAX, |deadline| {
        deadline.saturating_duration_since(Instant::now())
    });
    node.readers().check_out(wait)?.query(statements, options, sink, cancel)
}

/// Returns the error of a read that could not run.
pub(crate) fn failed(error: sqlite::Error) -> Error {
    match error {
        sqlite::Error::Busy => Error::new(FailureKind::Busy, "too many reads in progress"),
        error => {
            error!(%error, "read failed");
            Error::new(FailureKind::Refused, error.to_string())
        }
    }
}

/// Returns the error of a read whose thread has ended without an answer.
pub(crate) fn lost() -> Error {
    Error::new(FailureKind::Failed, "the read broke off")
}

/// Returns the error of a result that is longer than `bytes_max`.
fn too_long(bytes_max: u64) -> Error {
    Error::new(FailureKind::Refused, format!("result is longer than {bytes_max} bytes"))
}
