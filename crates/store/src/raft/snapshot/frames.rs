//! Sends and receives the frames of a database transfer.

use std::io::{self, Read as _};
use std::time::Duration;

use bytes::Bytes;
use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use tokio::sync::mpsc;

use crate::raft::dialer::stream_closed_error;
use crate::raft::messages::{self, BulkFrame, BulkFrameKind};

/// Maximum size of the chunks in which a database is sent. It is large enough to amortize the framing overhead, and
/// much smaller than a connection's buffer.
pub(super) const CHUNK_BYTES: usize = 256 * 1024;

/// A transfer is interrupted if no frame arrives for this long. The sender keeps receiving progress reports, however
/// long the receiver needs to check and install the database.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn compress_chunk(chunk: &Bytes) -> BulkFrameKind {
    let mut deflated = Vec::new();
    let mut reader = DeflateEncoder::new(&chunk[..], Compression::fast());
    match reader.read_to_end(&mut deflated) {
        Ok(_) => BulkFrameKind::Compressed(deflated.into()),
        // Compressing in memory cannot fail, but an uncompressed chunk is a valid fallback.
        Err(_) => BulkFrameKind::Chunk(chunk.clone()),
    }
}

/// Decompresses a chunk. Fails if `bytes` is malformed or expands to more than [`CHUNK_BYTES`].
pub(super) fn decompress_chunk(bytes: &[u8]) -> io::Result<Bytes> {
    let mut chunk = Vec::new();
    let limit = CHUNK_BYTES as u64 + 1;
    DeflateDecoder::new(bytes).take(limit).read_to_end(&mut chunk)?;
    if chunk.len() > CHUNK_BYTES {
        return Err(messages::invalid_data("decompressed chunk exceeds the maximum size"));
    }
    Ok(chunk.into())
}

pub(super) fn encode_bulk_frame(kind: BulkFrameKind) -> Bytes {
    messages::encode_frame(&BulkFrame { kind: Some(kind) })
}

pub(crate) async fn send_message(tx: &mpsc::Sender<Bytes>, kind: BulkFrameKind) -> io::Result<()> {
    send_frame(tx, encode_bulk_frame(kind)).await
}

pub(super) async fn send_frame(tx: &mpsc::Sender<Bytes>, frame: Bytes) -> io::Result<()> {
    tx.send(frame).await.map_err(|_| stream_closed_error())
}

pub(crate) async fn recv_message(rx: &mut mpsc::Receiver<Bytes>) -> io::Result<BulkFrameKind> {
    let frame = tokio::time::timeout(STALL_TIMEOUT, rx.recv()).await.map_err(|_| {
        let text = format!("peer sent nothing for {STALL_TIMEOUT:?} during a database transfer");
        io::Error::new(io::ErrorKind::TimedOut, text)
    })?;
    let message: BulkFrame = messages::decode_frame(frame.ok_or_else(stream_closed_error)?)?;
    message
        .kind
        .ok_or_else(|| messages::invalid_data("unknown frame type during snapshot transfer"))
}

pub(super) fn unexpected_frame_error() -> io::Error {
    messages::invalid_data("unexpected frame during snapshot transfer")
}
