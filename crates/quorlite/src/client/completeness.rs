//! Proves from its content that a downloaded backup is complete.
//!
//! HTTP cannot always prove that. A SQL dump or a gzip file has no `Content-Length`, and a proxy that speaks HTTP/1.0 to
//! the node, as nginx does by default, ends its response normally if the node crashes. Every format marks its own end:
//!
//! | Format | Proof |
//! | --- | --- |
//! | SQLite file | The length matches the header. |
//! | SQL dump | The last statement is COMMIT, which occurs nowhere else. |
//! | gzip | The checksum in the trailer matches, and the decompressed content is complete. |

use std::io::{self, BufReader, Read, Write};

use common::sqlite_header::{self, HEADER_BYTES};
use flate2::read::MultiGzDecoder;
use sql_syntax::ScriptScanner;

use crate::client::error::ClientError;

#[cfg(test)]
mod tests;

/// The magic bytes of a gzip file (RFC 1952).
pub const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];

const DUMP_END: &[u8] = b";\nCOMMIT;\n";

const CHUNK_BYTES: usize = 256 * 1024;

/// Reads a backup in any format to its end, and passes each chunk to `on_chunk`.
///
/// # Errors
///
/// Returns [`ClientError::IncompleteBackup`] unless the backup is provably complete. Passes on the errors of `on_chunk`,
/// and any [`ClientError`] that `backup` wraps in an I/O error.
pub fn read_complete_backup(
    backup: impl Read,
    on_chunk: impl FnMut(&[u8]) -> Result<(), ClientError>,
) -> Result<(), ClientError> {
    let backup = BufReader::with_capacity(CHUNK_BYTES, ObservedReader { backup, on_chunk });
    check_backup(backup).map_err(|error| {
        error
            .downcast::<ClientError>()
            .unwrap_or_else(|error| ClientError::IncompleteBackup(error.to_string()))
    })
}

struct ObservedReader<R, F> {
    backup: R,
    on_chunk: F,
}

impl<R: Read, F: FnMut(&[u8]) -> Result<(), ClientError>> Read for ObservedReader<R, F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.backup.read(buffer)?;
        (self.on_chunk)(&buffer[..count]).map_err(io::Error::other)?;
        Ok(count)
    }
}

fn check_backup(mut backup: impl Read) -> io::Result<()> {
    let head = read_head(&mut backup)?;
    let backup = head.as_slice().chain(backup);
    if head.starts_with(GZIP_MAGIC) {
        check_uncompressed_backup(MultiGzDecoder::new(backup))
    } else {
        check_uncompressed_backup(backup)
    }
}

fn check_uncompressed_backup(mut backup: impl Read) -> io::Result<()> {
    let head = read_head(&mut backup)?;
    let mut backup = head.as_slice().chain(backup);
    if !head.starts_with(sqlite_header::MAGIC) {
        let mut scanner = DumpScanner::default();
        io::copy(&mut backup, &mut scanner)?;
        if !scanner.script.is_in_statement() || scanner.tail != DUMP_END {
            return Err(io::Error::other(
                "it is neither a SQLite file nor a SQL dump that ends with COMMIT",
            ));
        }
        return Ok(());
    }
    let bytes = io::copy(&mut backup, &mut io::sink())?;
    match head.first_chunk().and_then(sqlite_header::declared_bytes) {
        Some(declared) if declared == bytes => Ok(()),
        Some(declared) => Err(io::Error::other(format!("received {bytes} of {declared} bytes"))),
        None => Err(io::Error::other("its SQLite header contains no size")),
    }
}

fn read_head(backup: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    backup.take(HEADER_BYTES as u64).read_to_end(&mut head)?;
    Ok(head)
}

/// Tracks how a SQL dump ends, in constant memory. A string or a comment can contain the text of the last statement.
#[derive(Default)]
struct DumpScanner {
    script: ScriptScanner,
    /// The last bytes, up to the length of [`DUMP_END`].
    tail: Vec<u8>,
}

impl Write for DumpScanner {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.script.push(bytes).map_err(io::Error::other)?;
        self.tail.extend_from_slice(bytes);
        self.tail.drain(..self.tail.len().saturating_sub(DUMP_END.len()));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
