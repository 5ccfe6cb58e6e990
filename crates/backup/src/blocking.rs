//! Keeps disk I/O and compression off the threads that serve requests and run consensus.

use std::fs::File;
use std::io::{self, Read};

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};

/// Number of bytes that are read from a file at a time, and therefore that one log entry of a restore carries.
const FILE_CHUNK_BYTES: u64 = 128 * 1024;

/// Runs blocking disk I/O on Tokio's blocking pool.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}

/// Streams `file` from its current position.
pub(crate) fn read_chunks(file: File) -> BoxStream<'static, io::Result<Bytes>> {
    let read_next = |file: File| {
        run_blocking(move || {
            let mut chunk = Vec::new();
            (&file).take(FILE_CHUNK_BYTES).read_to_end(&mut chunk)?;
            Ok((!chunk.is_empty()).then(|| (chunk.into(), file)))
        })
    };
    stream::try_unfold(file, read_next).boxed()
}
