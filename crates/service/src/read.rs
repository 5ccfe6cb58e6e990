//! Runs reads and encodes their results for the client.
//!
//! ```text
//!  inline      short read whose result fits in one chunk ──► complete body             (run)
//!  threaded    reader thread ── rows ──► Encoder ── chunks ──► streaming body          (thread)
//!  forwarded   leader ══ rows ══► Encoder ──► complete or streaming body               (remote)
//! ```
//!
//! A read is first tried inline, on the calling thread, which avoids a thread switch for queries such as a primary key
//! lookup. If it runs too long or its result exceeds one chunk, the attempt is discarded and the read restarts on its
//! own thread.
//!
//! Invariants:
//!
//! * At most `CHUNKS_MAX` chunks, plus the final chunk, are buffered for the client (invariant D12). When the buffer
//!   is full, the read waits for a bounded time and lets other reads run (invariant D10).
//! * If the client is still not keeping up after that time, the rest of the result is spilled to a temporary file. The
//!   read can then finish and release its SQLite snapshot without waiting for the client, unless the file fills up.
//! * A row that does not fit in [`memory::Share::Results`] fails its statement (`encoder::MeteredEncoder`).

mod admission;
mod encoder;
mod inspection;
pub mod queries;
pub(crate) mod query;
mod query_log;
mod remote;
mod spool;
mod thread;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use protocol::rows::{CellRef, Columns, ReadEnd, ResultEnd, RowSink};
use store::{Node, ReadLength};

use self::encoder::{result_too_large_error, total_value_bytes};
use self::query::ConfirmedRead;
use self::query_log::ReadEnds;
use crate::body::ResponseBody;
use crate::error::Error;

pub use self::admission::{ReadLimits, Reads};
pub use self::encoder::{CHUNK_BYTES, EncodeError, INLINE_BYTES_MAX, ResultEncoder, run_cpu_bound};
pub(crate) use self::inspection::inspect;
pub(crate) use self::query_log::QueryLog;
pub use self::query_log::{QUERY_LOG_TARGET, QueryLogOptions};
pub(crate) use self::remote::render;
pub(crate) use self::spool::ResultSpool;
pub use self::spool::Spool;
pub use self::thread::WAL_LIMIT_MESSAGE;
pub use sqlite::clock::take_wall_clock_use;

#[cfg(test)]
mod tests;

/// Runs `query`, inline if possible. Returns as soon as the response is complete or its first chunk is full, so nothing
/// has been sent to the client if this function fails.
pub(crate) async fn run<E: ResultEncoder>(
    reads: &Arc<Reads>,
    node: &Node,
    mut query: ConfirmedRead<'_>,
    encoder: impl Fn() -> E,
) -> Result<ResponseBody, Error> {
    query.wait_for_pause(node, ReadLength::Inline).await;
    let mut inline_sink = SingleChunkSink {
        encoder: encoder(),
        ends: reads.query_log.begin_read(),
        has_stopped: false,
    };
    let is_done = node
        .reader()
        .pool()
        .query_inline(&query.statements, &query.options, &mut inline_sink);
    if !is_done || inline_sink.has_stopped {
        // Box the future for a threaded read, so that it does not enlarge this function's future in the common, inline
        // case.
        return Box::pin(thread::run(reads, node, query, encoder())).await;
    }
    let elapsed = query.caller.started_at.elapsed();
    let client = query.caller.client;
    reads
        .query_log
        .record_read(&query.statements, &inline_sink.ends, client);
    if reads.query_log.is_slow(elapsed) {
        QueryLog::log_slow_in_background(node, query.statements, elapsed, client);
    }
    let end = ReadEnd {
        error: None,
        index: query.index,
    };
    let bytes = inline_sink.encoder.finish(end)?;
    let bytes_max = reads.result_bytes_max(query.caller);
    if bytes_max > 0 && bytes.len() as u64 > bytes_max {
        return Err(result_too_large_error(bytes_max));
    }
    Ok(ResponseBody::Complete(bytes))
}

/// A sink that stops a read as soon as its result exceeds one chunk.
struct SingleChunkSink<E> {
    encoder: E,
    ends: ReadEnds,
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
        self.ends.push(&end, elapsed);
        self.encode(0, |encoder| encoder.end(end, elapsed))
    }
}
