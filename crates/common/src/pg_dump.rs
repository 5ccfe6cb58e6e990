//! Recognizes the output of PostgreSQL's `pg_dump`, so that an attempt to load it fails with a pointer to the migration
//! guide instead of a syntax error.

use std::io::Read as _;
use std::path::Path;

use flate2::bufread::GzDecoder;

/// The reason for rejecting a dump.
pub const REJECTION_MESSAGE: &str =
    "this is a PostgreSQL dump, which SQLite cannot load; to migrate the database, see docs/guides/postgresql.md";

/// Number of bytes from the start of a file that are enough for [`is_dump`].
pub const HEAD_BYTES: usize = 4096;

/// The start of the custom format, and of the table of contents in the tar and directory formats.
const ARCHIVE_MAGIC: &[u8] = b"PGDMP\x01";

const TABLE_OF_CONTENTS_FILE: &str = "toc.dat";

const TAR_HEADER_BYTES: usize = 512;

/// Returns whether `head` is the start of a dump in the plain, custom or tar format, with or without gzip compression.
pub fn is_dump(head: &[u8]) -> bool {
    let head = &head[..head.len().min(HEAD_BYTES)];
    let mut decompressed = Vec::new();
    // An error is expected, because `head` is truncated or not compressed. The output up to the error is kept.
    let _ = GzDecoder::new(head)
        .take(HEAD_BYTES as u64)
        .read_to_end(&mut decompressed);
    let head = if decompressed.is_empty() { head } else { &decompressed };
    head.starts_with(ARCHIVE_MAGIC) || is_tar_dump(head) || is_plain_dump(head)
}

/// Returns whether `path` is a dump in the directory format.
pub fn is_dump_directory(path: &Path) -> bool {
    path.join(TABLE_OF_CONTENTS_FILE).is_file()
}

fn is_tar_dump(head: &[u8]) -> bool {
    let first_file = head.get(TAR_HEADER_BYTES..).unwrap_or_default();
    head.starts_with(TABLE_OF_CONTENTS_FILE.as_bytes()) && first_file.starts_with(ARCHIVE_MAGIC)
}

/// The title alone is not enough, because a dump that was converted to SQLite's dialect may have kept its comments.
fn is_plain_dump(head: &[u8]) -> bool {
    let mut has_title = false;
    for line in String::from_utf8_lossy(head).lines() {
        if !line.is_empty() && !line.starts_with("--") {
            return has_title && (line.starts_with("SET ") || line.starts_with('\\'));
        }
        has_title |= line.starts_with("-- PostgreSQL database ");
    }
    false
}
