//! Keeps one small record in a file of its own, replaced whole or not at all. Drawn in docs/internals/formats.md, "State files".
//!
//! ```text
//!  magic (8) | version (8) | record, a protobuf message | XXH3-64 of all before it (8)        little-endian
//! ```
//!
//! Invariants:
//! * A record is written beside the old one, flushed and renamed, and its folder is flushed: a crash leaves the old record or
//!   the new one. [`Format::write_unflushed`] is for what may get lost.
//! * A damaged file is told apart from one that a newer release wrote: its reader decides what the damage means.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use prost::Message;
use xxhash_rust::xxh3::xxh3_64;

/// The beginning of a file: the kind of its record and the version.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    /// The record's own, in all versions.
    pub magic: [u8; 8],
    /// The version that this release writes, the only one that it reads.
    pub version: u64,
}

/// An error while reading, writing or removing a record.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file holds no record any more.
    #[error("{} {what}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Description of the damage.
        what: String,
    },
    /// A newer release wrote the file.
    #[error("{} {what}", path.display())]
    Newer {
        /// The file.
        path: PathBuf,
        /// Version of the file, and the remedy.
        what: String,
    },
    /// The disk failed.
    #[error("{what}")]
    Io {
        /// Operation and object.
        what: String,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl Format {
    /// Replaces the record at `path`. Durable on return; blocks for two flushes.
    ///
    /// # Errors
    ///
    /// [`Error::Io`]: the old record may still be there, or the new one.
    pub fn write(self, path: &Path, record: &impl Message) -> Result<(), Error> {
        let write = || {
            self.replace(path, record, File::sync_all)?;
            flush_folder(path)
        };
        write().map_err(Error::io("write", path))
    }

    /// Replaces the record at `path`, one that its reader can do without: flushes nothing. After a power failure the old record
    /// may be there, the new one, or a damaged one.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn write_unflushed(self, path: &Path, record: &impl Message) -> Result<(), Error> {
        self.replace(path, record, |_| Ok(())).map_err(Error::io("write", path))
    }

    fn replace(self, path: &Path, record: &impl Message, flush: fn(&File) -> io::Result<()>) -> io::Result<()> {
        let beside = path.with_extension("new");
        // Some hold a secret, and none is for anybody but the node.
        let mut file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&beside)?;
        file.write_all(&self.encode(record))?;
        flush(&file)?;
        fs::rename(&beside, path)
    }

    /// Reads the record at `path`; `None` if there is no file.
    ///
    /// # Errors
    ///
    /// [`Error::Damaged`], [`Error::Newer`], [`Error::Io`].
    pub fn read<M: Message + Default>(self, path: &Path) -> Result<Option<M>, Error> {
        let bytes = match fs::read(path) {
            Ok(bytes) => bytes,
            // A path through a file has no record either; whoever creates the folder reports that.
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
                return Ok(None);
            }
            Err(error) => return Err(Error::io("read", path)(error)),
        };
        let damaged = |what: &str| Error::Damaged {
            path: path.to_owned(),
            what: what.to_owned(),
        };
        if !bytes.starts_with(&self.magic) {
            return Err(damaged("begins with an unknown magic"));
        }
        let body = checked(&bytes).ok_or_else(|| damaged("is damaged: its checksum does not match"))?;
        let (version, record) = body[self.magic.len()..]
            .split_first_chunk()
            .ok_or_else(|| damaged("is damaged: it ends before its version"))?;
        let version = u64::from_le_bytes(*version);
        if version != self.version {
            return Err(Error::Newer {
                path: path.to_owned(),
                what: format!(
                    "has version {version}, this release reads {}: upgrade this node",
                    self.version
                ),
            });
        }
        let record = M::decode(record).map_err(|error| damaged(&format!("does not decode: {error}")))?;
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

/// Removes the record at `path`, if there is one; durable on return.
///
/// # Errors
///
/// [`Error::Io`].
pub fn remove(path: &Path) -> Result<(), Error> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed
            .and_then(|()| flush_folder(path))
            .map_err(Error::io("remove", path)),
    }
}

/// Returns the bytes before the checksum if the checksum matches.
fn checked(bytes: &[u8]) -> Option<&[u8]> {
    let (body, sum) = bytes.split_last_chunk()?;
    (xxh3_64(body) == u64::from_le_bytes(*sum)).then_some(body)
}

fn flush_folder(path: &Path) -> io::Result<()> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    File::open(folder.unwrap_or(Path::new(".")))?.sync_all()
}

impl Error {
    fn io(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let what = format!("{operation} {}", path.display());
        move |source| Self::Io { what, source }
    }
}

#[cfg(test)]
mod tests;
