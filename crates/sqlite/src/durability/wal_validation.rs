//! Compares a database's WAL with its [floor](crate::storage::wal::WalFloor) before SQLite reads the WAL (invariant
//! D7).

use std::fs;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;

use protocol::fault;

use crate::connection::open;
use crate::error::Error;
use crate::ffi::vfs;
use crate::ffi::vfs::VfsClock;
use crate::storage::disk;
use crate::storage::wal::index::IndexHeader;
use crate::storage::wal::{
    FileAccess, LastClosedBy, WalFrameReader, corrupt_file_error, floor_path, invalid_header_error, read_floor,
};
use crate::system_tables;
use crate::system_tables::SystemTableStatus;

/// Verifies that all WAL frames up to the floor are intact, and returns which program last closed `database`. No
/// connection may be writing to the database, or be able to delete its WAL.
///
/// # Errors
///
/// [`Error::CorruptFile`] if frames are missing, and [`Error::UnrecognizedFile`] if a newer version wrote the floor
/// file.
pub(crate) fn verify_floor(database: &Path, access: FileAccess) -> Result<LastClosedBy, Error> {
    fault!(NoWalFloor, return Ok(LastClosedBy::Quorlite));
    let wal = disk::sidecar_path(database, "-wal");
    // On a clean close, SQLite removes both the WAL and the WAL index (`-shm`). If only the WAL is missing, something
    // other than SQLite deleted it.
    let is_wal_removed = database.exists() && !wal.exists() && !disk::sidecar_path(database, "-shm").exists();
    let floor = read_floor(&floor_path(database))?;
    let Some(floor) = floor else {
        if is_wal_removed {
            return Ok(LastClosedBy::OtherProgram);
        }
        return Ok(LastClosedBy::Quorlite);
    };
    if is_wal_removed || is_wal_recreated(database, access)? {
        if is_file_behind(database, floor.applied_index)? {
            let detail = format!(
                "the WAL was lost before log entry {} was checkpointed, and the database is inconsistent without it",
                floor.applied_index
            );
            return Err(corrupt_file_error(&wal, 0, detail));
        }
        return Ok(LastClosedBy::OtherProgram);
    }
    let read_error = || Error::io(format!("read {}", wal.display()));
    let Some(mut frames) = WalFrameReader::open(&wal).map_err(read_error())? else {
        return Err(invalid_header_error(&wal));
    };
    if frames.salts() != floor.salts || frames.read_valid_frames(floor.frames).map_err(read_error())? == floor.frames {
        return Ok(LastClosedBy::Quorlite);
    }
    let detail = format!(
        "only {} WAL frames are valid, but a checkpoint may already have copied {} frames into the database",
        frames.read_valid_frames(floor.frames).map_err(read_error())?,
        floor.frames
    );
    Err(corrupt_file_error(&wal, frames.offset(), detail))
}

/// Returns whether SQLite has replaced the WAL of `database` with an empty one. For example, one run of the `sqlite3`
/// shell checkpoints and deletes the WAL, and `sqlite3 -readonly` then leaves an empty WAL and an empty index behind. If
/// the WAL has instead lost its content, the index still lists its frames.
fn is_wal_recreated(database: &Path, access: FileAccess) -> Result<bool, Error> {
    if !fs::metadata(disk::sidecar_path(database, "-wal")).is_ok_and(|wal| wal.len() == 0) {
        return Ok(false);
    }
    // Closing the index releases this process's POSIX locks on it. The process has none, because it removes the floor
    // before it opens an empty WAL.
    let path = disk::sidecar_path(database, "-shm");
    let mut bytes = [0; size_of::<IndexHeader>()];
    let header = match File::open(&path).and_then(|mut file| file.read_exact(&mut bytes)) {
        Ok(()) => IndexHeader::decode(&bytes),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof) => None,
        Err(error) => return Err(Error::io(format!("read {}", path.display()))(error)),
    };
    // A program that is opening the database creates the WAL before the index.
    Ok(header.map_or(access == FileAccess::Shared, |header| header.frames() == 0))
}

/// Returns whether the file at `path`, read without a WAL, has not reached `applied_index`. Modifies no file.
fn is_file_behind(path: &Path, applied_index: u64) -> Result<bool, Error> {
    if applied_index == 0 {
        return Ok(false);
    }
    match read_status_without_wal(path) {
        Ok(SystemTableStatus::Present(state)) => Ok(state.applied.is_none_or(|at| at.index < applied_index)),
        Ok(SystemTableStatus::Empty) => Ok(true),
        // Startup rejects these files, whereas it would replace a file that is reported as corrupt.
        Ok(SystemTableStatus::Foreign | SystemTableStatus::Unsupported(_)) => Ok(false),
        // A partial checkpoint can leave the header and the schema inconsistent with the other pages.
        Err(error) if error.is_corruption() => Ok(true),
        Err(error) => Err(error),
    }
}

/// Reads the system tables from the file at `path`, ignoring its WAL. Modifies no file.
fn read_status_without_wal(path: &Path) -> Result<SystemTableStatus, Error> {
    // The read-only VFS does not track locks, so closing its file would release this process's lock on the database.
    let vfs = vfs::ensure_registered(path, VfsClock::Wall)?;
    system_tables::read_status(&open::open_immutable(path, &vfs)?)
}
