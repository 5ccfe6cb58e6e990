//! Downloads, decrypts, decompresses and hashes an object, without holding it in memory.
//!
//! The chunks arrive on the async runtime, while decoding and file writes block. A bounded channel connects the two, so
//! a slow disk slows down the download.

use std::fs::File;
use std::io;
use std::io::{BufReader, Cursor, ErrorKind, Read};
use std::path::Path;

use bytes::Bytes;
use common::pg_dump;
use flate2::bufread::MultiGzDecoder;
use futures_util::TryStreamExt;
use ring::digest::{Context, SHA256};
use sqlite::storage::disk::FloorWriter;
use tokio::sync::mpsc;

use crate::blocking::run_blocking;
use crate::error::Error;
use crate::storage::Destination;
use crate::storage::encryption::{decrypt, read_start};
use crate::storage::object::Digest;

const GZIP_MAGIC: [u8; 3] = [0x1f, 0x8b, 0x08];

/// Number of bytes to read from the start of a file to recognize a SQLite database.
const SQLITE_HEADER_PREFIX_BYTES: usize = 32;

/// Capacity, in chunks, of the channel between the download and the decoding thread.
const DOWNLOAD_QUEUE_CHUNKS_MAX: usize = 16;

/// Passes the decoded content of the object `name` to `consume`, on the blocking pool. Returns the result, and the hash
/// of the stored bytes. `on_progress` is called with the number of stored bytes that have arrived.
///
/// # Errors
///
/// Returns [`Error::Corrupt`] if the object cannot be decoded, or if `consume` fails with [`ErrorKind::InvalidData`].
pub(crate) async fn download<T: Send + 'static>(
    destination: &Destination,
    name: &str,
    on_progress: impl Fn(u64),
    consume: impl FnOnce(&mut dyn Read) -> io::Result<T> + Send + 'static,
) -> Result<(T, Digest), Error> {
    let mut chunks = destination.get(name).await?;
    let (sender, receiver) = mpsc::channel(DOWNLOAD_QUEUE_CHUNKS_MAX);
    let keys = destination.keys.clone();
    let decoding = run_blocking(move || {
        let mut input = decrypt(&keys, ChannelReader(receiver, Bytes::new()))?;
        let start = read_start(&mut input, GZIP_MAGIC.len())?;
        let is_gzipped = start == GZIP_MAGIC;
        let mut input = BufReader::new(Cursor::new(start).chain(input));
        if is_gzipped {
            consume(&mut MultiGzDecoder::new(input))
        } else {
            consume(&mut input)
        }
    });
    let on_progress = &on_progress;
    let receiving = async move {
        let mut hasher = Context::new(&SHA256);
        let mut bytes = 0;
        while let Some(chunk) = chunks.try_next().await? {
            hasher.update(&chunk);
            bytes += chunk.len() as u64;
            on_progress(bytes);
            if sender.send(chunk).await.is_err() {
                break;
            }
        }
        Ok(Digest(hasher.finish()))
    };
    let (decoded, digest) = tokio::join!(decoding, receiving);
    // A failed download also truncates the decoder's input, so its error comes first.
    let digest = digest.map_err(destination.to_error("read", name))?;
    let decoded = decoded.map_err(|error| match error.kind() {
        ErrorKind::InvalidData | ErrorKind::InvalidInput | ErrorKind::UnexpectedEof => {
            Error::corrupt(name, format!("cannot be decoded: {error}"))
        }
        _ => Error::file(format!("save {name}"))(error),
    });
    Ok((decoded?, digest))
}

/// Like [`download`], for a SQLite database that is written to a new file at `path`.
pub(crate) async fn save_database(
    destination: &Destination,
    name: &str,
    on_progress: impl Fn(u64),
    path: &Path,
) -> Result<Digest, Error> {
    let path = path.to_owned();
    let save = move |input: &mut dyn Read| {
        let header = read_database_header(input)?;
        let mut output = FloorWriter::new(path.parent().unwrap_or(Path::new("")), File::create(&path)?);
        io::copy(&mut Cursor::new(header).chain(input), &mut output)
    };
    Ok(download(destination, name, on_progress, save).await?.1)
}

/// Returns the first bytes of `input`, and fails unless they begin a SQLite database.
pub(crate) fn read_database_header(input: &mut dyn Read) -> io::Result<Vec<u8>> {
    let header = read_start(&mut *input, SQLITE_HEADER_PREFIX_BYTES)?;
    if !service::is_database(&header) {
        let rest = read_start(input, pg_dump::HEAD_BYTES).unwrap_or_default();
        let reason = if pg_dump::is_dump(&[header, rest].concat()) {
            pg_dump::REJECTION_MESSAGE
        } else {
            "it is not a SQLite database or a gzip-compressed SQLite database"
        };
        return Err(io::Error::new(ErrorKind::InvalidData, reason));
    }
    Ok(header)
}

/// Adapts a channel of chunks to a blocking [`Read`]. The second field is the rest of the current chunk.
struct ChannelReader(mpsc::Receiver<Bytes>, Bytes);

impl Read for ChannelReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.1.is_empty()
            && let Some(chunk) = self.0.blocking_recv()
        {
            self.1 = chunk;
        }
        bytes::Buf::reader(&mut self.1).read(buffer)
    }
}
