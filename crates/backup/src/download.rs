//! Turns a download into a database file, without holding the backup in memory.
//!
//! The chunks arrive on the async runtime, while decompression and file writes block. A bounded channel connects the
//! two, so a slow disk slows down the download.

use std::fs::File;
use std::io::{self, BufReader, Cursor, Read, Seek, Write};

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use futures_util::StreamExt;
use service::is_database;
use tokio::sync::mpsc;

use crate::error::Error;
use crate::storage::object::Download;

const GZIP_MAGIC: [u8; 3] = [0x1f, 0x8b, 0x08];

/// Number of bytes to read from the start of a file to recognize a SQLite database.
const SQLITE_HEADER_PREFIX_BYTES: u64 = 32;

/// Capacity, in chunks, of the channel between the download and the decompression thread.
const DOWNLOAD_QUEUE_CHUNKS_MAX: usize = 16;

/// Completes the error message "could not …" when the downloaded backup cannot be read. The backup is in an anonymous
/// temporary file, so there is no path to report.
pub(crate) const READ_BACKUP_CONTEXT: &str = "read the downloaded backup";

/// Passes a download to `consume`, which runs on Tokio's blocking pool. Returns the result of `consume` and the number
/// of bytes received. `what` describes the operation for the error message "could not {what}".
pub(crate) async fn consume_download<T: Send + 'static>(
    mut download: Download,
    what: &str,
    consume: impl FnOnce(DownloadReader) -> T + Send + 'static,
) -> Result<(T, usize), Error> {
    let (tx, chunks) = mpsc::channel(DOWNLOAD_QUEUE_CHUNKS_MAX);
    let chunk = Bytes::new();
    let consumer = tokio::task::spawn_blocking(move || consume(DownloadReader { chunks, chunk }));
    let mut received = 0;
    while let Some(chunk) = download.next().await {
        let chunk = chunk.map_err(Error::bucket(what.to_owned()))?;
        received += chunk.len();
        if tx.send(chunk).await.is_err() {
            // `consume` has stopped reading, normally because it failed. Its result is returned below.
            break;
        }
    }
    drop(tx);
    let result = consumer.await.map_err(io::Error::other).map_err(Error::file(what))?;
    Ok((result, received))
}

/// Writes the received bytes to `file`, and decompresses them if they are gzipped.
pub(crate) fn decompress_into_file(mut reader: DownloadReader, mut file: File) -> io::Result<File> {
    let mut start = Vec::new();
    reader.by_ref().take(GZIP_MAGIC.len() as u64).read_to_end(&mut start)?;
    let is_gzipped = start == GZIP_MAGIC;
    let input = Cursor::new(start).chain(reader);
    if is_gzipped {
        io::copy(&mut MultiGzDecoder::new(BufReader::new(input)), &mut file)?
    } else {
        io::copy(&mut BufReader::new(input), &mut file)?
    };
    file.flush()?;
    Ok(file)
}

/// Adapts a channel of chunks to a blocking [`Read`].
pub(crate) struct DownloadReader {
    chunks: mpsc::Receiver<Bytes>,
    chunk: Bytes,
}

impl Read for DownloadReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            match self.chunks.blocking_recv() {
                Some(chunk) => self.chunk = chunk,
                None => return Ok(0),
            }
        }
        let length = buffer.len().min(self.chunk.len());
        buffer[..length].copy_from_slice(&self.chunk.split_to(length));
        Ok(length)
    }
}

/// Checks that `file` starts with a SQLite database header. `source` describes the backup's location for the error.
pub(crate) fn check_sqlite_header(file: &mut File, source: &str) -> Result<(), Error> {
    let mut header = Vec::new();
    let read = file
        .rewind()
        .and_then(|()| (&*file).take(SQLITE_HEADER_PREFIX_BYTES).read_to_end(&mut header));
    read.map_err(Error::file(READ_BACKUP_CONTEXT))?;
    if is_database(&header) {
        Ok(())
    } else {
        Err(Error::Invalid(format!(
            "{source} is not a SQLite database or a gzip-compressed SQLite database"
        )))
    }
}
