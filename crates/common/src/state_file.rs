//! Atomically replaces small files that contain a single checksummed record. The files are listed in
//! `docs/internals/formats.md`.
//!
//! ```text
//!  magic (8) | version (8) | record, a protobuf message | XXH3-64 of the preceding bytes (8)        little-endian
//! ```
//!
//! Invariants:
//! * A record is written to a temporary file, which is fsynced and renamed over the old file. The directory is then
//!   fsynced. A crash therefore leaves either the old record or the new one. [`StateFileFormat::write_unsynced`] skips
//!   the fsyncs for records that may be lost.
//! * A failed fsync is fatal (invariant D5), however its caller handles the error. It is recorded for
//!   [`take_fsync_failure`], which the node polls.
//! * A corrupt file and a file from another release produce different errors, so that the caller can decide how to
//!   handle corruption.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use prost::Message;
use xxhash_rust::xxh3::xxh3_64;

use crate::OLDER_RELEASE_HINT;

/// The description of each failed fsync, by path. A test runs several nodes in one process.
static FSYNC_FAILURES: Mutex<BTreeMap<PathBuf, String>> = Mutex::new(BTreeMap::new());

/// Identifies a type of state file by the magic number and version in its header.
#[derive(Clone, Copy, Debug)]
pub struct StateFileFormat {
    /// The magic number. It is unique to the record type, and the same in all versions.
    pub magic: [u8; 8],
    /// The only version that this release reads and writes.
    pub version: u64,
}

/// An error while reading, writing or removing a record.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file does not contain a valid record.
    #[error("{} {what}", path.display())]
    Corrupt {
        /// The path of the file.
        path: PathBuf,
        /// A description of the corruption, e.g. `has an unknown magic number`. The error message consists of the path
        /// followed by this text.
        what: String,
    },
    /// The file is intact, but an older or a newer release wrote it in another format version.
    #[error("{} {what}", path.display())]
    UnsupportedVersion {
        /// The path of the file.
        path: PathBuf,
        /// The file's version and a hint for the operator. The error message consists of the path followed by this
        /// text.
        what: String,
    },
    /// An I/O operation failed.
    #[error("could not {what}")]
    Io {
        /// The operation and the path, e.g. `write /data/identity`.
        what: String,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// An fsync failed. Unlike other I/O errors, this one is not temporary (invariant D5).
    #[error("could not {what}")]
    Fsync {
        /// The operation and the path, e.g. `fsync /data/identity.new`.
        what: String,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
}

impl StateFileFormat {
    /// Atomically and durably replaces the record at `path`. Blocks for two fsyncs.
    ///
    /// # Errors
    ///
    /// After an [`Error::Io`] for lack of space or file descriptors, the file still contains the old record. After any
    /// other error, it may contain either record.
    pub fn write(self, path: &Path, record: &impl Message) -> Result<(), Error> {
        // Open the directory first, so that only its fsync can fail after the rename.
        let dir_path = parent_dir(path);
        let dir = File::open(dir_path).map_err(Error::io("write", path))?;
        self.write_and_rename(path, record, sync_temporary_file)?;
        sync(&dir, dir_path)
    }

    /// Replaces the record at `path` without any fsync. Use this only for records that may be lost: after a power
    /// failure, the file may contain the old record, the new record, or corrupt data.
    pub fn write_unsynced(self, path: &Path, record: &impl Message) -> Result<(), Error> {
        self.write_and_rename(path, record, |_, _| Ok(()))
    }

    /// Writes `record` to a temporary file, calls `sync` on that file, and renames the file to `path`.
    fn write_and_rename(
        self,
        path: &Path,
        record: &impl Message,
        sync: fn(&File, &Path) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let temp_path = path.with_extension("new");
        // Restrict access to the file's owner, because only the node reads these files and some of them contain
        // secrets.
        let mut file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&temp_path)
            .map_err(Error::io("write", path))?;
        file.write_all(&self.encode(record)).map_err(Error::io("write", path))?;
        sync(&file, &temp_path)?;
        fs::rename(&temp_path, path).map_err(Error::io("write", path))
    }

    /// Reads the record at `path`, or returns `None` if the file does not exist.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Corrupt`] if the file is invalid, and [`Error::UnsupportedVersion`] if its version is unsupported.
    pub fn read<M: Message + Default>(self, path: &Path) -> Result<Option<M>, Error> {
        let bytes = match fs::read(path) {
            Ok(bytes) => bytes,
            // `NotADirectory` means that a parent of `path` is a regular file, so the record does not exist either. The
            // caller reports that problem later, when it tries to create the directory.
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
                return Ok(None);
            }
            Err(error) => return Err(Error::io("read", path)(error)),
        };
        let corrupt = |what: &str| Error::Corrupt {
            path: path.to_owned(),
            what: what.to_owned(),
        };
        if !bytes.starts_with(&self.magic) {
            return Err(corrupt("has an unknown magic number"));
        }
        let body = verify_checksum(&bytes).ok_or_else(|| corrupt("is corrupt: checksum mismatch"))?;
        let (version, record) = body[self.magic.len()..]
            .split_first_chunk()
            .ok_or_else(|| corrupt("is corrupt: the header is truncated"))?;
        let version = u64::from_le_bytes(*version);
        if version != self.version {
            let hint = if version < self.version {
                OLDER_RELEASE_HINT
            } else {
                "upgrade this node"
            };
            return Err(Error::UnsupportedVersion {
                path: path.to_owned(),
                what: format!(
                    "has version {version}, but this release supports only version {}; {hint}",
                    self.version
                ),
            });
        }
        let record = M::decode(record).map_err(|error| corrupt(&format!("could not be decoded: {error}")))?;
        Ok(Some(record))
    }

    fn encode(self, record: &impl Message) -> Vec<u8> {
        let mut bytes = self.magic.to_vec();
        bytes.extend_from_slice(&self.version.to_le_bytes());
        bytes.extend_from_slice(&record.encode_to_vec());
        bytes.extend_from_slice(&xxh3_64(&bytes).to_le_bytes());
        bytes
    }
}

/// Durably removes the record at `path`, if it exists.
pub fn remove(path: &Path) -> Result<(), Error> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(Error::io("remove", path)(error)),
        Ok(()) => {
            let dir = parent_dir(path);
            sync(&File::open(dir).map_err(Error::io("remove", path))?, dir)
        }
    }
}

/// Returns the bytes before the trailing checksum, or `None` if the checksum does not match.
fn verify_checksum(bytes: &[u8]) -> Option<&[u8]> {
    let (body, sum) = bytes.split_last_chunk()?;
    (xxh3_64(body) == u64::from_le_bytes(*sum)).then_some(body)
}

fn parent_dir(path: &Path) -> &Path {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    dir.unwrap_or(Path::new("."))
}

/// Returns the description of a failed fsync in the data directory `dir`, if there has been one since the last call.
pub fn take_fsync_failure(dir: &Path) -> Option<String> {
    let mut failures = FSYNC_FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    let (_, description) = failures.extract_if(.., |path, _| path.starts_with(dir)).last()?;
    Some(description)
}

fn sync(file: &File, path: &Path) -> Result<(), Error> {
    file.sync_all().map_err(|source| record_fsync_failure(path, source))
}

fn record_fsync_failure(path: &Path, source: io::Error) -> Error {
    let what = format!("fsync {}", path.display());
    let mut failures = FSYNC_FAILURES.lock().unwrap_or_else(PoisonError::into_inner);
    failures.insert(path.to_owned(), format!("could not {what}: {source}"));
    Error::Fsync { what, source }
}

/// Like [`sync`], but reports a full disk as an [`Error::Io`]. Some file systems detect that condition only in an fsync,
/// and the next attempt writes the whole file again.
fn sync_temporary_file(file: &File, path: &Path) -> Result<(), Error> {
    file.sync_all().map_err(|source| match source.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Error::io("fsync", path)(source),
        _ => record_fsync_failure(path, source),
    })
}

impl Error {
    fn io(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let what = format!("{operation} {}", path.display());
        move |source| Self::Io { what, source }
    }
}

#[cfg(test)]
mod tests;
