//! Stores a response of any size until it can be sent.
//!
//! A read outside a transaction sends its rows while it runs. That is not possible if the response begins with state that
//! is known only afterward, such as whether a transaction is still open. Such a response is written to a [`Spool`] first,
//! which keeps all but its beginning in a temporary file (invariant D12). The transaction is then also free for the next
//! statement, however slowly the client reads.

use std::io;
use std::mem;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use memory::Share;
use parking_lot::Mutex;
use protocol::error::{SQLITE_TOOBIG, SqlError};
use protocol::request::{OutcomeKind, StatementResult};
use protocol::rows::{Columns, ReadEnd, ResultEnd, RowEncoder, RowSink};
use sqlite::RowSpool;
use store::{Node, SpillFile};

use crate::body::{BodyStream, ResponseBody, TruncatedBody};
use crate::read::encoder::{result_too_large_error, run_cpu_bound};

/// The beginning of a response stays in memory up to this many bytes, so that most responses need no file.
const MEMORY_BYTES_MAX: usize = 1 << 20;

/// A row stream may be this many times larger than the result size limit. That limit applies to the client's format,
/// which can be shorter, e.g. for `1.5`, and is enforced exactly when the rows are converted.
const ROW_STREAM_SIZE_FACTOR: u64 = 4;

/// A sequence of chunks.
pub struct Spool {
    node: Node,
    file: Option<SpillFile>,
    parts: Vec<Part>,
    memory_bytes: usize,
}

enum Part {
    Memory(Bytes),
    File { offset: u64, bytes: usize },
}

impl Spool {
    /// Creates an empty spool.
    pub fn new(node: &Node) -> Self {
        Self {
            node: node.clone(),
            file: None,
            parts: Vec::new(),
            memory_bytes: 0,
        }
    }

    /// Returns whether the spool has no chunks.
    pub fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    fn bytes(&self) -> u64 {
        self.memory_bytes as u64 + self.file.as_ref().map_or(0, SpillFile::bytes)
    }

    /// Appends a chunk, which must count toward [`Share::Results`]. If the disk is full, the chunk stays in memory, and
    /// its producer fails once that share is exhausted.
    pub fn push(&mut self, chunk: Bytes) {
        if self.memory_bytes + chunk.len() > MEMORY_BYTES_MAX
            && let Ok(part) = run_file_io(|| self.write(&chunk))
        {
            return self.parts.push(part);
        }
        self.memory_bytes += chunk.len();
        self.parts.push(Part::Memory(chunk));
    }

    fn write(&mut self, chunk: &[u8]) -> io::Result<Part> {
        let file = match &mut self.file {
            Some(file) => file,
            empty => empty.insert(self.node.storage().create_spill_file()?),
        };
        let offset = file.bytes();
        file.append(chunk)?;
        let bytes = chunk.len();
        Ok(Part::File { offset, bytes })
    }

    /// Returns the chunks with their original boundaries. The file is deleted when the stream is dropped.
    pub fn into_stream(self) -> BodyStream {
        let file = self.file;
        let chunks = self.parts.into_iter().map(move |part| {
            read_part(file.as_ref(), part)
                .map_err(|error| TruncatedBody(format!("could not read the buffered response: {error}")))
        });
        Box::pin(stream::iter(chunks))
    }
}

fn read_part(file: Option<&SpillFile>, part: Part) -> io::Result<Bytes> {
    match part {
        Part::Memory(chunk) => Ok(chunk),
        Part::File { offset, bytes } => {
            let file = file.ok_or(io::ErrorKind::NotFound)?;
            let memory = Share::Results.reserve(bytes).map_err(io::Error::other)?;
            Ok(memory.into_bytes(run_file_io(|| file.read(offset, bytes))?))
        }
    }
}

/// Runs `work`, which may wait for the disk, without stalling other tasks.
fn run_file_io<T>(work: impl FnOnce() -> T) -> T {
    run_cpu_bound(u64::MAX, work)
}

/// Receives the large results of one request in a read-only transaction.
pub(crate) struct ResultSpool {
    spool: Mutex<Spool>,
    /// For each statement that has ended, the number of chunks in `spool` at that time.
    ends: Mutex<Vec<usize>>,
    /// The result size limit, or 0 if there is none.
    result_bytes_max: u64,
}

impl RowSpool for ResultSpool {
    fn push(&self, events: Bytes) -> Result<(), SqlError> {
        let mut spool = self.spool.lock();
        spool.push(events);
        if self.result_bytes_max > 0 && spool.bytes() / ROW_STREAM_SIZE_FACTOR > self.result_bytes_max {
            let message = result_too_large_error(self.result_bytes_max).to_string();
            return Err(SqlError::with_code(SQLITE_TOOBIG, message));
        }
        Ok(())
    }

    fn end_result(&self) {
        let count = self.spool.lock().parts.len();
        self.ends.lock().push(count);
    }
}

impl ResultSpool {
    pub fn new(node: &Node, result_bytes_max: u64) -> Self {
        Self {
            spool: Mutex::new(Spool::new(node)),
            result_bytes_max,
            ends: Mutex::default(),
        }
    }

    /// Combines the spooled rows with the rest of the request's `results` into a [row stream](protocol::rows). Returns
    /// `None` if nothing was spooled, so that `results` are complete.
    pub fn take_rows(&self, results: &[StatementResult], is_timed: bool) -> Option<ResponseBody> {
        let mut spool = self.spool.lock();
        if spool.is_empty() {
            return None;
        }
        let ends = self.ends.lock();
        let mut spooled = mem::take(&mut spool.parts).into_iter();
        let mut parts = Vec::new();
        let mut start = 0;
        let mut encoder = RowEncoder {
            is_timed,
            ..RowEncoder::default()
        };
        for (position, result) in results.iter().enumerate() {
            let end = ends.get(position).copied().unwrap_or(usize::MAX);
            parts.extend(spooled.by_ref().take(end - start));
            match &result.kind {
                Some(OutcomeKind::Rows(rows)) if !rows.encoded.is_empty() => {
                    parts.push(Part::Memory(rows.encoded.clone()));
                }
                _ if end > start || result.error().is_some() => {}
                _ => _ = encoder.columns(&Columns::default()),
            }
            let outcome = result.error().cloned().map_or(ResultEnd::Complete, ResultEnd::Failed);
            let _ = encoder.end(outcome, Duration::from_nanos(result.elapsed_ns));
            parts.push(Part::Memory(mem::take(&mut encoder.bytes).into()));
            start = end;
        }
        encoder.encode_read_end(&ReadEnd::default());
        parts.push(Part::Memory(encoder.bytes.into()));
        let complete = Spool {
            file: spool.file.take(),
            parts,
            ..Spool::new(&spool.node)
        };
        Some(ResponseBody::Stream(complete.into_stream()))
    }
}
