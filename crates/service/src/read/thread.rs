//! Runs a long read on a thread of its own, and streams its answer to the client.
//!
//! ```text
//!  reader's thread ── rows ──► ChunkSink ── chunks ──► BodySender ─┬─ channel ──► BodyReceiver ──► client
//!                                                                  └─ SpillFile, for a slow client ──┘
//! ```

use std::io::{self, Read, Seek, Write};
use std::mem;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::Bytes;
use command::rows::{CellRef, Columns, End, ReadEnd, RowSink};
use futures_util::Stream;
use sqlite::limits::{HeldMemory, held};
use sqlite::read::scheduler::{self, Work, step_back};
use sqlite::{Cancel, QueryOptions, TemporaryFile, disk};
use store::Node;
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::{SendTimeoutError, TrySendError};
use tokio::sync::{mpsc, oneshot};
use tracing::error;

use crate::error::{Error, FailureKind};
use crate::read::queries::{Running, log_statements};
use crate::read::{self, Body, Broken, CHUNK_BYTES, CHUNKS_MAX, Chunk, Encoder, Query, failed, lost, too_long};
use crate::{Backend, Service};

/// Divisor of [`read::Limits::stall_max`] that gives the time for which a read waits with its snapshot.
const PATIENCE_SHARE: u32 = 6;

/// Bytes of the file for a slow client per millisecond that it may stall.
const SPILL_BYTES_PER_MS: u64 = 32 * 1024;

/// Bytes from which on a chunk is long. Only one long chunk waits for the client, since each counts among the memory for reads.
const LONG_CHUNK_BYTES: usize = 1 << 20;

/// The error of an answer whose client has stalled.
const STALLED: &str = "the client took no data for too long";

/// Runs `query`. Resolves once the answer is complete, or its first chunk is full.
pub(super) async fn run<E: Encoder>(
    service: &Service,
    backend: &Backend,
    query: Query<'_>,
    encoder: E,
) -> Result<Body, Error> {
    let reads = service.reads();
    let cancel = CancelOnDrop(Cancel::new());
    let listed = reads.queries.admit(query.statements, query.caller, cancel.0.clone());
    let listed = listed.ok_or_else(|| failed(sqlite::Error::Busy))?;
    let permit = reads.admit(query.options.deadline).await?;
    let (tx, opening) = oneshot::channel();
    let sink = ChunkSink {
        encoder,
        chunks: BodySender {
            runtime: Handle::current(),
            bytes_max: reads.result_bytes_max(query.caller),
            stall_max: reads.limits.stall_max,
            waited: Duration::ZERO,
            service: service.clone(),
            node: backend.node.clone(),
            bytes: 0,
            state: State::Unopened(tx),
        },
        has_begun: false,
    };
    let (service, node, cancelled) = (service.clone(), backend.node.clone(), cancel.0.clone());
    let (options, index, client) = (query.options, query.index, query.caller.client);
    tokio::task::spawn_blocking(move || {
        step_back(Work::Query);
        let began = Instant::now();
        read(&node, &listed.query, &options, sink, index, &cancelled);
        if service.is_slow(began.elapsed()) {
            log_statements(&node, &listed.query.statements, began.elapsed(), client);
        }
        drop(permit);
    });
    match opening.await {
        Ok(Opening::Whole(bytes)) => Ok(Body::Whole(held(bytes))),
        Ok(Opening::Stream(chunks)) => Ok(Body::Stream(Box::pin(BodyReceiver {
            chunks,
            _cancel: cancel,
        }))),
        Ok(Opening::Failed(error)) => Err(error),
        Err(_) => Err(lost()),
    }
}

/// Runs the read, and ends the answer.
fn read<E: Encoder>(
    node: &Node,
    listed: &Running,
    options: &QueryOptions,
    mut sink: ChunkSink<E>,
    index: u64,
    cancel: &Cancel,
) {
    let error = match read::run_query(node, &listed.statements, options, &mut sink, cancel) {
        Ok(()) => None,
        Err(sqlite::Error::Interrupted) if listed.is_ended() => {
            let ended = "query was ended by an operator".to_owned();
            return sink.chunks.fail(Error::new(FailureKind::Refused, ended));
        }
        Err(sqlite::Error::Interrupted) => return,
        Err(error) if !sink.has_begun => return sink.chunks.fail(failed(error)),
        Err(error) => {
            error!(%error, "read failed");
            Some(error.to_string())
        }
    };
    match sink.encoder.finish(ReadEnd { error, index }) {
        Ok(rest) => sink.chunks.end(rest),
        Err(unencodable) => sink.chunks.fail(unencodable.into()),
    }
}

/// A sink that sends chunks as they become full.
struct ChunkSink<E> {
    encoder: E,
    chunks: BodySender,
    has_begun: bool,
}

impl<E: Encoder> ChunkSink<E> {
    fn drain(&mut self) -> ControlFlow<()> {
        if self.encoder.pending() < CHUNK_BYTES {
            return ControlFlow::Continue(());
        }
        self.chunks.put(held(self.encoder.take()))
    }
}

impl<E: Encoder> RowSink for ChunkSink<E> {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.has_begun = true;
        self.encoder.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        self.encoder.row(cells)?;
        self.drain()
    }

    fn end(&mut self, end: End, elapsed: Duration) -> ControlFlow<()> {
        self.has_begun = true;
        self.encoder.end(end, elapsed)?;
        self.drain()
    }
}

/// The first part of an answer.
enum Opening {
    Whole(Vec<u8>),
    Stream(mpsc::Receiver<Chunk>),
    Failed(Error),
}

/// The sending end of a body, on the reader's thread.
struct BodySender {
    runtime: Handle,
    /// Maximum bytes of the answer; 0 = no limit.
    bytes_max: u64,
    stall_max: Duration,
    /// Time that the read has waited for its client.
    waited: Duration,
    service: Service,
    node: Node,
    /// Bytes that were sent or written to the file.
    bytes: u64,
    state: State,
}

/// The progress of an answer.
enum State {
    /// Nothing was sent.
    Unopened(oneshot::Sender<Opening>),
    /// Chunks are sent. `last_permit` reserves room in the channel for the last chunk or an error.
    Open {
        tx: mpsc::Sender<Chunk>,
        last_permit: mpsc::OwnedPermit<Chunk>,
    },
    /// The client is slow. Chunks go to a file, which is sent once the read has ended or the file is full.
    Spilling {
        tx: mpsc::Sender<Chunk>,
        last_permit: mpsc::OwnedPermit<Chunk>,
        spill_file: SpillFile,
    },
    /// The answer has ended, or the client has gone.
    Ended,
}

impl BodySender {
    /// Sends a full chunk, or writes it to the file if the client is slow.
    fn put(&mut self, chunk: Bytes) -> ControlFlow<()> {
        if self.is_too_long(chunk.len()) {
            return ControlFlow::Break(());
        }
        let is_long = chunk.len() >= LONG_CHUNK_BYTES;
        self.state = match mem::replace(&mut self.state, State::Ended) {
            State::Unopened(opening) => Self::open(opening, chunk),
            State::Open { tx, last_permit } => match self.send(&tx, chunk) {
                Ok(()) => State::Open { tx, last_permit },
                Err(Some(chunk)) => match SpillFile::new(&self.node, self.spill_bytes_max()) {
                    Ok(spill_file) => self.spill(&chunk, tx, last_permit, spill_file),
                    Err(error) => broken_off(last_permit, no_file(error)),
                },
                // The client has gone.
                Err(None) => State::Ended,
            },
            State::Spilling {
                tx,
                last_permit,
                spill_file,
            } => self.spill(&chunk, tx, last_permit, spill_file),
            State::Ended => State::Ended,
        };
        if let (State::Open { tx, .. }, true) = (&self.state, is_long) {
            let began = Instant::now();
            scheduler::rest(|| self.wait_until_empty(tx, self.patience()));
            self.waited += began.elapsed();
        }
        match self.state {
            State::Ended => ControlFlow::Break(()),
            State::Unopened(_) | State::Open { .. } | State::Spilling { .. } => ControlFlow::Continue(()),
        }
    }

    /// Sends the last chunk, which may be the only one.
    fn end(mut self, rest: Vec<u8>) {
        if self.is_too_long(rest.len()) {
            return;
        }
        match mem::replace(&mut self.state, State::Ended) {
            State::Unopened(opening) => drop(opening.send(Opening::Whole(rest))),
            State::Open { last_permit, .. } => drop(last_permit.send(Ok(held(rest)))),
            State::Spilling {
                tx,
                last_permit,
                mut spill_file,
            } => {
                self.service.reads().spilled.fetch_add(1, Ordering::Relaxed);
                if let Err(why) = spill_file
                    .write(&rest)
                    .map_err(no_file)
                    .and_then(|()| self.unspill(&tx, spill_file))
                {
                    last_permit.send(Err(why));
                }
            }
            State::Ended => {}
        }
    }

    /// Ends the answer with an error.
    fn fail(mut self, error: Error) {
        self.fail_now(error);
    }

    fn fail_now(&mut self, error: Error) {
        match mem::replace(&mut self.state, State::Ended) {
            State::Unopened(opening) => drop(opening.send(Opening::Failed(error))),
            State::Open { last_permit, .. } | State::Spilling { last_permit, .. } => {
                last_permit.send(Err(Broken(error.to_string())));
            }
            State::Ended => {}
        }
    }

    /// Counts `bytes` that are to be sent, and fails the read if there are too many.
    fn is_too_long(&mut self, bytes: usize) -> bool {
        self.bytes += bytes as u64;
        let is_too_long = self.bytes_max > 0 && self.bytes > self.bytes_max;
        if is_too_long {
            self.fail_now(too_long(self.bytes_max));
        }
        is_too_long
    }

    /// Starts to stream the answer with its first chunk.
    fn open(opening: oneshot::Sender<Opening>, first: Bytes) -> State {
        // One place more, for the last chunk or an error.
        let (tx, rx) = mpsc::channel(CHUNKS_MAX + 1);
        let Ok(last_permit) = tx.clone().try_reserve_owned() else {
            return State::Ended;
        };
        let is_sent = tx.try_send(Ok(first)).is_ok() && opening.send(Opening::Stream(rx)).is_ok();
        if is_sent {
            State::Open { tx, last_permit }
        } else {
            State::Ended
        }
    }

    /// Sends a chunk. Waits while the channel is full, and lets others read meanwhile (D10).
    ///
    /// # Errors
    ///
    /// The chunk if the client is too slow to wait for; `None` if it has gone.
    fn send(&mut self, tx: &mpsc::Sender<Chunk>, chunk: Bytes) -> Result<(), Option<Bytes>> {
        if chunk.len() >= LONG_CHUNK_BYTES && self.patience().is_zero() && !tx.is_closed() {
            return Err(Some(chunk));
        }
        let chunk = match tx.try_send(Ok(chunk)) {
            Ok(()) => return Ok(()),
            Err(TrySendError::Closed(_)) => return Err(None),
            Err(TrySendError::Full(chunk)) => chunk,
        };
        let began = Instant::now();
        let sent = scheduler::rest(|| self.runtime.block_on(tx.send_timeout(chunk, self.patience())));
        self.waited += began.elapsed();
        sent.map_err(|unsent| match unsent {
            SendTimeoutError::Timeout(chunk) => chunk.ok(),
            SendTimeoutError::Closed(_) => None,
        })
    }

    /// Returns the time for which the read may still wait for its client with its snapshot.
    fn patience(&self) -> Duration {
        (self.stall_max / PATIENCE_SHARE).saturating_sub(self.waited)
    }

    /// Waits until the client has taken all chunks out of the channel, or has gone. Returns false if that takes longer than `timeout`.
    fn wait_until_empty(&self, tx: &mpsc::Sender<Chunk>, timeout: Duration) -> bool {
        let emptied = async { tokio::time::timeout(timeout, tx.reserve_many(CHUNKS_MAX)).await };
        self.runtime.block_on(emptied).is_ok()
    }

    /// Writes a chunk to the file. Once the file is full, sends it to the client while the read waits with its
    /// snapshot, as for a fast client.
    fn spill(
        &mut self,
        chunk: &[u8],
        tx: mpsc::Sender<Chunk>,
        last_permit: mpsc::OwnedPermit<Chunk>,
        mut spill_file: SpillFile,
    ) -> State {
        if let Err(error) = spill_file.write(chunk) {
            return broken_off(last_permit, no_file(error));
        }
        if !spill_file.is_full() {
            return State::Spilling {
                tx,
                last_permit,
                spill_file,
            };
        }
        match scheduler::rest(|| self.unspill(&tx, spill_file)) {
            Ok(()) => {
                self.waited = Duration::ZERO;
                State::Open { tx, last_permit }
            }
            Err(why) => broken_off(last_permit, why),
        }
    }

    /// Returns the size of the file for a slow client. It grows with the time that the client may stall: a gigabyte
    /// with the default.
    fn spill_bytes_max(&self) -> u64 {
        u64::try_from(self.stall_max.as_millis())
            .unwrap_or(u64::MAX)
            .saturating_mul(SPILL_BYTES_PER_MS)
    }

    /// Sends the contents of the file at the speed of the client.
    fn unspill(&self, tx: &mpsc::Sender<Chunk>, spill_file: SpillFile) -> Result<(), Broken> {
        let is_taken = spill_file.send(|chunk| {
            let is_long = chunk.len() >= LONG_CHUNK_BYTES;
            let sent = tx.send_timeout(Ok(chunk), self.stall_max);
            self.runtime.block_on(sent).is_ok() && (!is_long || self.wait_until_empty(tx, self.stall_max))
        });
        match is_taken.map_err(no_file)? {
            true => Ok(()),
            false => Err(Broken(STALLED.to_owned())),
        }
    }
}

impl Drop for BodySender {
    /// Sends an error if the answer has not ended, because the reader's thread panicked or was cancelled.
    fn drop(&mut self) {
        if let State::Open { last_permit, .. } | State::Spilling { last_permit, .. } =
            mem::replace(&mut self.state, State::Ended)
        {
            last_permit.send(Err(Broken("the read broke off".to_owned())));
        }
    }
}

/// Ends an answer with the reason why the rest will not come.
fn broken_off(last_permit: mpsc::OwnedPermit<Chunk>, why: Broken) -> State {
    last_permit.send(Err(why));
    State::Ended
}

/// Returns the reason why the rest of an answer could not be stored for a slow client.
#[expect(clippy::needless_pass_by_value, reason = "for use with `map_err`")]
fn no_file(error: io::Error) -> Broken {
    Broken(format!(
        "the client is slow, and this node could not keep the rest for it: {error}"
    ))
}

/// The receiving end of a body. Dropping it cancels the work.
pub(crate) struct BodyReceiver {
    pub chunks: mpsc::Receiver<Chunk>,
    pub _cancel: CancelOnDrop,
}

impl Stream for BodyReceiver {
    type Item = Chunk;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Chunk>> {
        self.chunks.poll_recv(context)
    }
}

/// Ends a read or a backup when this is dropped.
pub(crate) struct CancelOnDrop(pub Cancel);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// A file with the rest of an answer, for a client that is slower than the read.
///
/// The file has no name. It is beside the database, on the disk whose free space is watched. Each chunk stands behind its length:
/// whoever replays rows needs whole events in a chunk.
struct SpillFile {
    file: TemporaryFile,
    folder: PathBuf,
    bytes_left: u64,
}

impl SpillFile {
    /// Creates an empty file for `bytes_max`, or one chunk more.
    ///
    /// # Errors
    ///
    /// Errors of the file system.
    fn new(node: &Node, bytes_max: u64) -> io::Result<Self> {
        let folder = node.database_folder();
        let file = sqlite::nameless_file(&folder)?;
        Ok(Self {
            file,
            folder,
            bytes_left: bytes_max,
        })
    }

    /// Appends a chunk.
    ///
    /// # Errors
    ///
    /// Errors of the file system, also if the disk is nearly full.
    fn write(&mut self, chunk: &[u8]) -> io::Result<()> {
        if !disk::take_free_space(&self.folder, chunk.len() as u64) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.bytes_left = self.bytes_left.saturating_sub(chunk.len() as u64);
        self.file.write_all(&(chunk.len() as u64).to_le_bytes())?;
        self.file.write_all(chunk)
    }

    /// Returns whether no more chunks are to be written.
    fn is_full(&self) -> bool {
        self.bytes_left == 0
    }

    /// Passes the contents to `send`, chunk by chunk, until that returns false. Returns whether `send` took all chunks.
    ///
    /// # Errors
    ///
    /// Errors of the file system; too little memory for reads.
    fn send(mut self, mut send: impl FnMut(Bytes) -> bool) -> io::Result<bool> {
        let end = self.file.stream_position()?;
        self.file.rewind()?;
        while self.file.stream_position()? < end {
            let mut length = [0; 8];
            self.file.read_exact(&mut length)?;
            let length = usize::try_from(u64::from_le_bytes(length)).unwrap_or(usize::MAX);
            let mut memory = HeldMemory::default();
            memory.try_set(length).map_err(io::Error::other)?;
            let mut chunk = vec![0; length];
            self.file.read_exact(&mut chunk)?;
            drop(memory);
            if !send(held(chunk)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
