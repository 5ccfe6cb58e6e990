//! Turns a download into a database file, without holding the backup in memory.
//!
//! The chunks arrive on the async runtime, while decompression and file writes block. A bounded channel connects the
//! two, so a slow disk slows down the download.

use std::fs::File;
use std::io::{self, BufReader, Cursor, ErrorKind, Read};
use std::path::Path;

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

/// Writes `download` to a new file at `path`, and decompresses it if it is gzipped. `object` names the download in
/// errors.
///
/// # Errors
///
/// Returns [`Error::Corrupt`] unless the result is a SQLite file.
pub(crate) async fn save_database(mut download: Download, object: &str, path: &Path) -> Result<(), Error> {
    let (tx, chunks) = mpsc::channel(DOWNLOAD_QUEUE_CHUNKS_MAX);
    let chunk = Bytes::new();
    let file = path.to_owned();
    let writer = tokio::task::spawn_blocking(move || decompress_into_file(DownloadReader { chunks, chunk }, &file));
    while let Some(chunk) = download.next().await {
        if tx
            .send(chunk.map_err(Error::bucket(format!("read {object}")))?)
            .await
            .is_err()
        {
            // The writer has failed. Its error is returned below.
            break;
        }
    }
    drop(tx);
    let reason = match writer.await.unwrap_or_else(|error| Err(io::Error::other(error))) {
        Ok(header) if is_database(&header) => return Ok(()),
        Ok(_) => "is not a SQLite database or a gzip-compressed SQLite database".to_owned(),
        Err(error) => match error.kind() {
            ErrorKind::InvalidData | ErrorKind::InvalidInput | ErrorKind::UnexpectedEof => {
                format!("could not be decompressed: {error}")
            }
            _ => return Err(Error::file(format!("write {}", path.display()))(error)),
        },
    };
    let object = object.to_owned();
    Err(Error::Corrupt { object, reason })
}

/// Writes the received bytes to `path`, and returns the start of the file.
fn decompress_into_file(mut reader: DownloadReader, path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::create(path)?;
    let mut start = Vec::new();
    reader.by_ref().take(GZIP_MAGIC.len() as u64).read_to_end(&mut start)?;
    let is_gzipped = start == GZIP_MAGIC;
    let input = Cursor::new(start).chain(reader);
    if is_gzipped {
        io::copy(&mut MultiGzDecoder::new(BufReader::new(input)), &mut file)?
    } else {
        io::copy(&mut BufReader::new(input), &mut file)?
    };
    let mut header = Vec::new();
    File::open(path)?
        .take(SQLITE_HEADER_PREFIX_BYTES)
        .read_to_end(&mut header)?;
    Ok(header)
}

/// Adapts a channel of chunks to a blocking [`Read`].
struct DownloadReader {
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
