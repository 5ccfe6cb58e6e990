//! Response bodies: the encoded rows of a read, or the bytes of a backup.
//!
//! Invariants:
//!
//! * A truncated body always ends with an error, so it cannot be mistaken for a complete body.
//! * Dropping a body cancels the read or backup that produces it.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::Stream;
use sqlite::QueryCancelToken;
use tokio::sync::mpsc;

/// Maximum number of chunks that are buffered for the client, not counting the final chunk. The producer waits while
/// this buffer is full.
pub const CHUNKS_MAX: usize = 4;

/// An encoded response body.
pub enum ResponseBody {
    /// The complete body.
    Complete(Bytes),
    /// A body that is streamed in chunks as they are produced.
    Stream(BodyStream),
}

/// The encoded results of a read.
#[derive(Debug)]
pub struct ReadResults {
    /// The results.
    pub body: ResponseBody,
    /// A committed log index that is not lower than any entry that the read had seen when its response began. A later
    /// read with this minimum index therefore cannot return older data.
    pub index: u64,
}

/// One chunk of a body. An `Err` means that the body is truncated.
pub type BodyChunk = Result<Bytes, TruncatedBody>;

/// The chunks of a streaming body; see [`ResponseBody::Stream`].
pub type BodyStream = Pin<Box<dyn Stream<Item = BodyChunk> + Send>>;

/// The error for a streaming body that ended before it was complete. Contains the reason.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("response was truncated: {0}")]
pub struct TruncatedBody(pub String);

impl TruncatedBody {
    /// Returns the error for a forwarded response whose connection was lost. Unlike after other errors, such as an
    /// exceeded limit, sending the request again is likely to succeed.
    pub fn leader_lost() -> Self {
        Self("lost connection to leader".to_owned())
    }
}

impl fmt::Debug for ResponseBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Complete(bytes) => write!(f, "a body of {} bytes", bytes.len()),
            Self::Stream(_) => f.write_str("a streaming body"),
        }
    }
}

/// The receiving half of a response body. Dropping the receiver cancels the read or backup that produces the body.
pub(crate) struct BodyReceiver {
    pub chunks: mpsc::Receiver<BodyChunk>,
    pub _cancel: CancelOnDrop,
}

impl Stream for BodyReceiver {
    type Item = BodyChunk;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<BodyChunk>> {
        self.chunks.poll_recv(context)
    }
}

/// Cancels a read or a backup when dropped.
pub struct CancelOnDrop(pub QueryCancelToken);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}
