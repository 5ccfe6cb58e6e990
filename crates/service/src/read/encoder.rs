//! The interface between a read and the format in which its client receives the results.

use std::ops::ControlFlow;
use std::time::Duration;

use bytes::Bytes;
use memory::{Exhausted, Share};
use protocol::error::{SQLITE_NOMEM, SqlError};
use protocol::rows::{CellRef, Columns, ReadEnd, ResultEnd, RowEncoder, RowSink};
use tokio::runtime::{Handle, RuntimeFlavor};

use crate::error::{Error, FailureKind};

/// Target size in bytes of each chunk of a response body. It is large enough to amortize the cost of sending a chunk,
/// and small enough that the first row arrives early.
pub const CHUNK_BYTES: usize = 32 * 1024;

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
    if bytes <= INLINE_BYTES_MAX || has_one_thread() {
        work()
    } else {
        tokio::task::block_in_place(work)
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

pub(super) fn total_value_bytes(cells: &[CellRef<'_>]) -> usize {
    cells.iter().map(CellRef::bytes).fold(0, usize::saturating_add)
}

/// Wraps an encoder whose output is sent in chunks. Returns `Break` after a row or result that has filled a chunk, so
/// that the caller can send the chunk before it continues.
///
/// If a large row does not fit in memory, its statement fails and the remaining rows of that statement are dropped.
pub(super) struct MeteredEncoder<E> {
    pub encoder: E,
    denial: Option<Exhausted>,
    /// The total size of the values in all large rows so far, which is a lower bound on the size of the response. With
    /// this bound, a response that exceeds its size limit can fail before any part of the offending row is sent.
    pub large_rows_bytes: u64,
}

impl<E: ResultEncoder> MeteredEncoder<E> {
    pub fn new(encoder: E) -> Self {
        Self {
            encoder,
            denial: None,
            large_rows_bytes: 0,
        }
    }

    fn pause_if_full(&self) -> ControlFlow<()> {
        if self.encoder.has_full_chunk() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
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

/// Returns the error for a result that exceeds `bytes_max`.
pub(super) fn result_too_large_error(bytes_max: u64) -> Error {
    Error::new(
        FailureKind::Rejected,
        format!("result exceeds the limit of {bytes_max} bytes"),
    )
}
