//! Makes other programs' connections to a replaced database fail.
//!
//! Deleting a file does not affect a program that has it open. A dashboard that reads `db.sqlite` directly would
//! therefore show the same rows forever once the node has installed a snapshot. SQLite checks the header of the `-shm`
//! file at the start of every transaction, and the other headers when it cannot use that file, so the node overwrites all
//! three. A transaction that is already open keeps its snapshot.
//!
//! Invariant: a file that has another hard link is never opened. A load links its staging file into a generation, so the
//! other link may be the current database.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{fs, io};

use tracing::warn;

use crate::storage::disk;
use crate::storage::wal::index::IndexHeader;

/// Covers the magic number at the start of a database or a WAL, and the salts of a WAL.
const INVALID_HEADER: [u8; 32] = [0; 32];

/// Overwrites the headers of `database` and its sidecar files. Its replacement must be durable, and this process must no
/// longer use it. A failure is only logged, because it does not affect the node.
pub(super) fn invalidate_database(database: &Path) {
    if let Err(error) = overwrite_headers(database) {
        warn!(
            %error,
            database = %database.display(),
            "could not invalidate the replaced database; other programs that have it open must reopen it"
        );
    }
}

fn overwrite_headers(database: &Path) -> io::Result<()> {
    overwrite_unless_linked(
        &disk::sidecar_path(database, "-shm"),
        &IndexHeader::encode_unsupported(),
    )?;
    // SQLite ignores an invalid WAL, and would silently return even older rows from a valid database file.
    if overwrite_unless_linked(database, &INVALID_HEADER)? {
        overwrite_unless_linked(&disk::sidecar_path(database, "-wal"), &INVALID_HEADER)?;
    }
    Ok(())
}

/// Writes `header` to the start of the file at `path` if that is the file's only name. Returns whether it has done so.
fn overwrite_unless_linked(path: &Path, header: &[u8]) -> io::Result<bool> {
    let is_only_link = match fs::symlink_metadata(path) {
        Ok(metadata) => metadata.is_file() && metadata.nlink() == 1,
        Err(error) if error.kind() == ErrorKind::NotFound => false,
        Err(error) => return Err(error),
    };
    if is_only_link {
        File::options().write(true).open(path)?.write_all(header)?;
    }
    Ok(is_only_link)
}
