//! A manifest describes a directory tree: the type, metadata and content hashes of every path in it.
//!
//! The cluster stores the data directory's manifest in `quorlite_run_entry`, and the content of ordinary files in
//! `quorlite_run_chunk`. Content is split into chunks that are named after their SHA-256 hash. Renaming a file
//! therefore uploads nothing, and appending a line to a file uploads only its last chunk. Databases have an entry for
//! their metadata, but their content is replicated commit by commit ([`crate::tracker`]).

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use base64::Engine as _;
use serde::{Deserialize, Serialize};

use crate::database::AUXILIARY_SUFFIXES;

#[cfg(test)]
mod tests;

/// Subdirectory of the data directory that is reserved for `quorlite run`.
pub const STATE_DIR: &str = ".quorlite";
/// Size of every chunk of a file except the last.
pub const CHUNK_BYTES: u64 = 64 * 1024;

/// Entries by path, relative to the data directory. The empty path is the data directory itself. Paths are ordered by
/// component, so each directory is directly followed by its descendants.
pub type Manifest = BTreeMap<PathBuf, Entry>;

/// The type of an [`Entry`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryKind {
    /// A directory.
    #[default]
    Directory,
    /// A symbolic link with this target.
    Symlink(OsString),
    /// An ordinary file.
    File,
    /// A database whose commits are replicated. In the cluster's manifest, it has no chunks.
    Database,
    /// A new file whose content is still being uploaded.
    Pending,
}

/// One path in a [`Manifest`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The type of the path.
    pub kind: EntryKind,
    /// Hashes of a file's chunks, in order.
    pub chunks: Vec<String>,
    /// Size of a file in bytes.
    pub bytes: u64,
    /// Permission bits, user ID and group ID.
    pub access: (u32, u32, u32),
    /// Modification time in seconds and nanoseconds since the Unix epoch.
    pub modified: (i64, i64),
    /// A number that is equal for all hard links to one file. `None` if the file has a single link.
    pub link_group: Option<u64>,
    /// The state of the local file when the entry was created.
    #[serde(skip)]
    pub stamp: Stamp,
}

/// Identifies a version of a local file, so that an unchanged file is not read twice by the same process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stamp {
    /// The inode number and creation time, which survive a rename and are not reused for another file.
    pub identity: (u64, Option<SystemTime>),
    /// Size and modification time.
    version: (u64, (i64, i64)),
    /// The inode change time, which programs cannot set. `None` forces the file to be read again.
    pub changed: Option<(i64, i64)>,
}

impl Entry {
    /// Returns the entry for the path `location` without reading its content. Returns `None` if the path does not
    /// exist, or is a socket, pipe or device.
    pub fn inspect(location: &Path) -> io::Result<Option<Entry>> {
        let Some(metadata) = skip_missing(location, location.symlink_metadata())? else {
            return Ok(None);
        };
        let kind = if metadata.is_symlink() {
            skip_missing(location, location.read_link())?.map(|target| EntryKind::Symlink(target.into()))
        } else if metadata.is_dir() {
            Some(EntryKind::Directory)
        } else {
            metadata.is_file().then_some(EntryKind::File)
        };
        Ok(kind.map(|kind| Entry::new(kind, &metadata)))
    }

    /// Reads the file at `location` and returns its entry, including the chunk hashes. Passes the hash and data of each
    /// chunk to `visit`. Returns `None` if there is no longer a regular file at that path.
    pub fn read<E: From<io::Error>>(
        location: &Path,
        visit: impl FnMut(&str, &[u8]) -> Result<(), E>,
    ) -> Result<Option<Entry>, E> {
        // The application may have replaced the file with a symbolic link or a pipe in the meantime.
        let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
        let Some(file) = skip_missing(location, File::options().read(true).custom_flags(flags).open(location))? else {
            return Ok(None);
        };
        let metadata = file.metadata()?;
        if !metadata.is_file() {
            return Ok(None);
        }
        Ok(Some(Entry {
            chunks: split_into_chunks(file.take(metadata.len()), visit)?,
            ..Entry::new(EntryKind::File, &metadata)
        }))
    }

    fn new(kind: EntryKind, metadata: &Metadata) -> Entry {
        let modified = (metadata.mtime(), metadata.mtime_nsec());
        Entry {
            kind,
            chunks: Vec::new(),
            bytes: if metadata.is_file() { metadata.len() } else { 0 },
            access: (metadata.mode() & 0o7777, metadata.uid(), metadata.gid()),
            modified,
            link_group: (metadata.is_file() && metadata.nlink() > 1).then_some(metadata.ino()),
            stamp: Stamp {
                // Some file systems do not record creation times.
                identity: (metadata.ino(), metadata.created().or_else(|_| metadata.modified()).ok()),
                version: (metadata.len(), modified),
                changed: Some((metadata.ctime(), metadata.ctime_nsec())),
            },
        }
    }

    /// Returns whether the entry is a directory.
    pub fn is_dir(&self) -> bool {
        self.kind == EntryKind::Directory
    }

    /// Returns whether the entry is an ordinary file or a database.
    pub fn is_file(&self) -> bool {
        matches!(self.kind, EntryKind::File | EntryKind::Database)
    }
}

/// Returns whether two paths are both missing, or have the same type and content. Metadata is ignored.
pub fn is_same_content(one: Option<&Entry>, other: Option<&Entry>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) if one.is_file() && other.is_file() => one.chunks == other.chunks,
        _ => one.map(|entry| &entry.kind) == other.map(|entry| &entry.kind),
    }
}

/// Returns whether `manifest` contains the parent directory of `path`.
pub fn has_parent(manifest: &Manifest, path: &Path) -> bool {
    path.parent()
        .is_none_or(|parent| manifest.get(parent).is_some_and(Entry::is_dir))
}

/// Returns whether `path` is relative and has no `..`, so that it cannot leave the directory that it is joined to.
pub fn is_contained(path: &Path) -> bool {
    path.components().all(|part| matches!(part, Component::Normal(_)))
}

/// Returns the hash of a chunk's `data`, which is used as the chunk's name.
pub fn hash_chunk(data: &[u8]) -> String {
    base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(ring::digest::digest(&ring::digest::SHA256, data))
}

/// Returns the hashes of the chunks of `content`, and passes the hash and data of each chunk to `visit`.
pub fn split_into_chunks<E: From<io::Error>>(
    mut content: impl Read,
    mut visit: impl FnMut(&str, &[u8]) -> Result<(), E>,
) -> Result<Vec<String>, E> {
    let (mut hashes, mut data) = (Vec::new(), Vec::with_capacity(CHUNK_BYTES as usize));
    while content.by_ref().take(CHUNK_BYTES).read_to_end(&mut data)? > 0 {
        let hash = hash_chunk(&data);
        visit(&hash, &data)?;
        hashes.push(hash);
        data.clear();
    }
    Ok(hashes)
}

/// Returns `None` if an operation on `location` failed because the path has been removed or has changed its type, which
/// is normal while the application is running. Adds the path to any other error.
pub fn skip_missing<T>(location: &Path, result: io::Result<T>) -> io::Result<Option<T>> {
    use libc::{EINVAL, ELOOP, ENOENT, ENOTDIR, ENXIO};
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) if matches!(error.raw_os_error(), Some(ENOENT | ENOTDIR | ELOOP | EINVAL | ENXIO)) => Ok(None),
        Err(error) => Err(io::Error::other(format!(
            "could not read {}: {error}; make the path readable, or skip it with --exclude",
            location.display()
        ))),
    }
}

/// The application's data directory.
#[derive(Debug, Clone)]
pub struct DataDir {
    /// The canonical path of the directory.
    pub root: PathBuf,
    /// The `--exclude` patterns.
    pub excludes: Vec<String>,
}

impl DataDir {
    /// Returns whether `path` or one of its parents is excluded from replication. As in `.gitignore`, a pattern with a
    /// slash is relative to the data directory, and any other pattern matches a name at any depth. Excluding
    /// a database also excludes its journal and WAL.
    pub fn is_excluded(&self, path: &Path) -> bool {
        let matches = |pattern: &String| {
            let pattern = pattern.trim_end_matches('/');
            let mut names = path.iter().map(|name| name.as_bytes());
            if !pattern.contains('/') {
                return names.any(|name| matches_name(pattern, name));
            }
            let mut parts = pattern.split('/').filter(|part| !matches!(*part, "" | "."));
            parts.all(|part| names.next().is_some_and(|name| matches_name(part, name)))
        };
        path.starts_with(STATE_DIR) || path.starts_with("lost+found") || self.excludes.iter().any(matches)
    }

    /// Returns the paths in the directory `path` that are not excluded.
    pub fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let location = self.root.join(path);
        let names = std::fs::read_dir(&location).and_then(|found| found.map(|name| Ok(name?.file_name())).collect());
        let names: Vec<OsString> = skip_missing(&location, names)?.unwrap_or_default();
        let paths = names.into_iter().map(|name| path.join(name));
        Ok(paths.filter(|path| !self.is_excluded(path)).collect())
    }

    /// Returns a manifest of the whole data directory. No file is read, so the entries have no chunk hashes.
    pub fn walk(&self) -> io::Result<Manifest> {
        let (mut manifest, mut paths) = (Manifest::new(), vec![PathBuf::new()]);
        while let Some(path) = paths.pop() {
            if let Some(entry) = Entry::inspect(&self.root.join(&path))? {
                if entry.is_dir() {
                    paths.extend(self.list(&path)?);
                }
                manifest.insert(path, entry);
            }
        }
        Ok(manifest)
    }
}

fn matches_name(pattern: &str, name: &[u8]) -> bool {
    let database = AUXILIARY_SUFFIXES
        .iter()
        .find_map(|end| name.strip_suffix(end.as_bytes()));
    [Some(name), database]
        .into_iter()
        .flatten()
        .any(|name| matches_wildcard(pattern.as_bytes(), name))
}

/// Returns whether `name` matches `pattern`, in which `*` matches any number of bytes.
fn matches_wildcard(pattern: &[u8], name: &[u8]) -> bool {
    match pattern.split_first() {
        Some((b'*', rest)) => (0..=name.len()).any(|skipped| matches_wildcard(rest, &name[skipped..])),
        Some((byte, rest)) => name.first() == Some(byte) && matches_wildcard(rest, &name[1..]),
        None => name.is_empty(),
    }
}
