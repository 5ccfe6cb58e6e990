//! Keeps the cluster's manifest equal to the data directory while the application runs.
//!
//! There is one operation: compare a path with its entry in the manifest, and store the difference. How the path was
//! changed does not matter. inotify events and periodic scans only select the paths to compare.
//!
//! The kernel queues an inotify event before the system call that caused it returns. [`FileReconciler::sync`] runs
//! before every commit and first drains that queue. For example, if the application writes `photo.jpg` and then inserts
//! a row that refers to it, the cluster has the file before it has the row. Large files would delay the commit for too
//! long, so they are *deferred* to a background upload ([`crate::replicator`]).

use std::collections::{BTreeSet, HashMap};
use std::ffi::OsStr;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::inotify::{CreateFlags, ReadFlags, Reader, WatchFlags, add_watch, init};
use rustix::io::Errno;
use serde_json::json;

use crate::chunks::{ChunkUpload, entry_statement};
use crate::database::{has_hot_journal, is_auxiliary_file};
use crate::manifest::{DataDir, Entry, EntryKind, Manifest, STATE_DIR, has_parent, skip_missing};
use crate::owner::{Owner, OwnerError};

/// Files up to this size are stored before the next commit.
const SMALL_FILE_BYTES_MAX: u64 = 1024 * 1024;
/// Maximum number of comparison rounds in one sync.
///
/// The application keeps running while paths are compared, so the comparison is repeated until no further inotify
/// events have arrived. The stored tree is then a state that really existed, e.g. a Git branch does not refer to a
/// missing object. This limit ensures progress if the application never pauses. Reaching the limit cannot store only
/// half of a rename, because the application's renames wait for the lock on the `Tracker`, which is held during a sync.
const SYNC_ROUNDS_MAX: usize = 8;
/// Number of entries that are changed atomically in one request.
const ENTRIES_PER_REQUEST: usize = 2000;
/// Number of unused chunks that are deleted in one request.
const DELETIONS_PER_REQUEST: usize = 100;
/// Size of the buffer for inotify events.
const EVENT_BUFFER_BYTES: usize = 16 * 1024;

/// A predicate that returns whether a path is a database whose commits are replicated.
pub type DatabaseFilter<'f> = &'f dyn Fn(&Path) -> bool;

/// Reconciles the cluster's manifest with the data directory. It must not be used after an error.
pub struct FileReconciler {
    /// The data directory.
    pub dir: DataDir,
    inotify: OwnedFd,
    /// The directory of each inotify watch descriptor.
    watches: HashMap<i32, PathBuf>,
    /// The cluster's manifest, including the `unsaved` changes.
    pub entries: Manifest,
    /// Hashes of the chunks that the cluster has.
    pub stored_chunks: BTreeSet<String>,
    /// Files that wait for a background upload.
    pub deferred: BTreeSet<PathBuf>,
    /// Paths that the next sync must compare with their manifest entries.
    dirty: BTreeSet<PathBuf>,
    unsaved: BTreeSet<PathBuf>,
    /// Inodes of changed files with several hard links. inotify reports only the link that was used for the change.
    changed_inodes: BTreeSet<u64>,
    /// The large files that the cluster has, keyed by [`Stamp::identity`](crate::manifest::Stamp). Without this index,
    /// a renamed large file would be missing from the cluster until it had been read again.
    large_files: HashMap<(u64, Option<SystemTime>), Entry>,
}

impl FileReconciler {
    /// Creates a reconciler from the cluster's manifest and chunks. The first sync compares the whole directory.
    pub fn new(dir: DataDir, entries: Manifest, stored_chunks: BTreeSet<String>) -> io::Result<FileReconciler> {
        Ok(FileReconciler {
            dir,
            inotify: init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).map_err(inotify_error)?,
            watches: HashMap::new(),
            entries,
            stored_chunks,
            deferred: BTreeSet::new(),
            dirty: BTreeSet::from([PathBuf::new()]),
            unsaved: BTreeSet::new(),
            changed_inodes: BTreeSet::new(),
            large_files: HashMap::new(),
        })
    }

    /// Makes the next sync read `path`, even if its timestamps are unchanged. Timestamps can be too coarse to
    /// distinguish two writes.
    pub fn mark_dirty(&mut self, path: &Path) {
        if let Some(entry) = self.entries.get_mut(path) {
            entry.stamp.changed = None;
        }
        self.dirty.extend(path.parent().map(Path::to_owned));
        self.dirty.insert(path.to_owned());
    }

    /// Makes the next sync compare every path that differs from `found`, the result of [`DataDir::walk`].
    pub fn mark_differences(&mut self, found: &Manifest) {
        let differs = |path: &&PathBuf| {
            found.get(*path).map(|entry| entry.stamp) != self.entries.get(*path).map(|entry| entry.stamp)
        };
        let paths = found.keys().chain(self.entries.keys());
        self.dirty.extend(paths.filter(differs).cloned());
    }

    /// Stores all changes to the data directory in the cluster, except for the content of files that are deferred to a
    /// background upload. Returns whether the manifest changed.
    pub fn sync(&mut self, owner: &mut Owner, is_database: DatabaseFilter<'_>) -> Result<bool, OwnerError> {
        let mut upload = ChunkUpload::new(owner.lease());
        for _ in 0..SYNC_ROUNDS_MAX {
            self.read_events(is_database)?;
            if self.dirty.is_empty() {
                break;
            }
            while let Some(path) = self.dirty.pop_first() {
                if !self.dir.is_excluded(&path) {
                    let entry = self.compute_entry(&path, is_database, owner, &mut upload)?;
                    self.set_entry(&path, entry);
                }
            }
            self.mark_hard_links();
        }
        if self.unsaved.is_empty() {
            return Ok(false);
        }
        if !self.dir.root.join(STATE_DIR).exists() {
            // The state directory is gone, so the whole data directory has probably disappeared. Fail instead of
            // replicating that as a deletion of all files.
            let reason = format!("{} has been unmounted, moved or deleted", self.dir.root.display());
            return Err(io::Error::other(reason).into());
        }
        let paths = Vec::from_iter(std::mem::take(&mut self.unsaved));
        for batch in paths.chunks(ENTRIES_PER_REQUEST) {
            let mut statements = std::mem::take(&mut upload.unsent);
            let to_statement = |path: &PathBuf| entry_statement(owner.lease().0, path, self.entries.get(path));
            statements.extend(batch.iter().map(to_statement));
            owner.commit_statements(statements)?;
        }
        self.stored_chunks.extend(upload.hashes);
        Ok(true)
    }

    fn read_events(&mut self, is_database: DatabaseFilter<'_>) -> io::Result<()> {
        let mut buffer = [MaybeUninit::uninit(); EVENT_BUFFER_BYTES];
        let mut reader = Reader::new(&self.inotify, &mut buffer);
        let (mut paths, mut has_overflowed) = (BTreeSet::new(), false);
        loop {
            let event = match reader.next() {
                Err(Errno::AGAIN) => break,
                Err(Errno::INTR) => continue,
                event => event?,
            };
            has_overflowed |= event.events().contains(ReadFlags::QUEUE_OVERFLOW);
            if event.events().contains(ReadFlags::IGNORED) {
                self.watches.remove(&event.wd());
            }
            let Some(dir) = self.watches.get(&event.wd()) else {
                continue;
            };
            let name = event.file_name().map(|name| OsStr::from_bytes(name.to_bytes()));
            let path = name.map_or_else(|| dir.clone(), |name| dir.join(name));
            // Ignore SQLite's writes to replicated databases. They are already replicated as commits, and updating the
            // manifest as well would cost a second request per commit.
            let is_write = event.events().intersects(ReadFlags::MODIFY | ReadFlags::CLOSE_WRITE);
            let is_ignored = match self.entries.get(&path) {
                Some(entry) => is_write && entry.kind == EntryKind::Database && is_database(&path),
                None => is_auxiliary_file(&path, is_database),
            };
            if !is_ignored && !self.dir.is_excluded(&path) {
                paths.insert(path);
            }
        }
        for path in paths {
            self.mark_dirty(&path);
        }
        if has_overflowed {
            self.mark_differences(&self.dir.walk()?);
        }
        Ok(())
    }

    /// Returns the entry that the manifest should have for `path`, and adds any new content to `upload`.
    fn compute_entry(
        &mut self,
        path: &Path,
        is_database: DatabaseFilter<'_>,
        owner: &Owner,
        upload: &mut ChunkUpload,
    ) -> Result<Option<Entry>, OwnerError> {
        let location = self.dir.root.join(path);
        if !has_parent(&self.entries, path) || is_auxiliary_file(path, is_database) {
            return Ok(None);
        }
        let Some(mut entry) = Entry::inspect(&location)? else {
            return Ok(None);
        };
        let old = self.entries.get(path);
        if entry.is_dir() {
            self.watch_directory(path, &entry)?;
        } else if entry.is_file() && is_database(path) {
            entry.kind = EntryKind::Database;
        } else if let Some(old) = old.filter(|old| old.kind == EntryKind::File && old.stamp == entry.stamp) {
            entry.chunks.clone_from(&old.chunks);
        } else if entry.is_file() && (entry.bytes > SMALL_FILE_BYTES_MAX || has_hot_journal(&location)) {
            self.deferred.insert(path.to_owned());
            entry = self.make_placeholder(old, entry);
        } else if entry.is_file() {
            return Entry::read(&location, |hash, data| match self.stored_chunks.contains(hash) {
                true => Ok(()),
                false => upload.add(&owner.cluster, hash, data),
            });
        }
        Ok(Some(entry))
    }

    /// Returns the entry that represents the deferred file `found` until it has been uploaded.
    fn make_placeholder(&self, old: Option<&Entry>, found: Entry) -> Entry {
        let old = old.filter(|old| matches!(old.kind, EntryKind::File | EntryKind::Pending));
        let mut entry = match self.large_files.get(&found.stamp.identity).or(old) {
            Some(stored) => Entry {
                access: found.access,
                link_group: found.link_group,
                ..stored.clone()
            },
            None => Entry {
                kind: EntryKind::Pending,
                ..found
            },
        };
        entry.stamp.changed = None;
        entry
    }

    /// Adds an inotify watch for a directory. If the directory is new or has moved, no events were received for its
    /// content under this path, so that content is marked for comparison too.
    fn watch_directory(&mut self, path: &Path, found: &Entry) -> io::Result<()> {
        let changes = WatchFlags::MODIFY | WatchFlags::CLOSE_WRITE | WatchFlags::ATTRIB | WatchFlags::MOVE;
        let flags = changes | WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::ONLYDIR | WatchFlags::DONT_FOLLOW;
        let location = self.dir.root.join(path);
        let watch = match add_watch(&self.inotify, &location, flags) {
            Err(Errno::NOSPC) => return Err(inotify_error(Errno::NOSPC)),
            result => skip_missing(&location, result.map_err(Into::into))?,
        };
        let previous = watch.and_then(|watch| self.watches.insert(watch, path.to_owned()));
        let is_same = |old: &Entry| old.is_dir() && old.stamp.identity.0 == found.stamp.identity.0;
        if previous.as_deref() != Some(path) || !self.entries.get(path).is_some_and(is_same) {
            self.dirty.extend(self.dir.list(path)?);
            self.dirty.extend(self.descendants(path));
        }
        Ok(())
    }

    fn descendants(&self, dir: &Path) -> Vec<PathBuf> {
        let paths = self.entries.range(dir.to_owned()..).map(|(path, _)| path);
        let inside = paths.take_while(|path| path.starts_with(dir));
        inside.filter(|path| *path != dir).cloned().collect()
    }

    /// Sets or deletes the entry for `path`. The next sync stores the change. The cluster must have the entry's chunks
    /// by then.
    pub fn set_entry(&mut self, path: &Path, entry: Option<Entry>) {
        if !entry.as_ref().is_some_and(Entry::is_dir) {
            for descendant in self.descendants(path) {
                self.entries.remove(&descendant);
                self.unsaved.insert(descendant);
            }
        }
        let mut old = self.entries.remove(path);
        let linked = old.iter().chain(&entry).filter(|entry| entry.link_group.is_some());
        let inodes: Vec<u64> = linked.map(|entry| entry.stamp.identity.0).collect();
        if let (Some(old), Some(entry)) = (&mut old, &entry) {
            old.stamp = entry.stamp;
        }
        if old != entry {
            self.unsaved.insert(path.to_owned());
            self.changed_inodes.extend(inodes);
        }
        if let Some(entry) = entry {
            if is_stored_large_file(&entry) {
                self.large_files.insert(entry.stamp.identity, entry.clone());
            }
            self.entries.insert(path.to_owned(), entry);
        }
    }

    fn mark_hard_links(&mut self) {
        let inodes = std::mem::take(&mut self.changed_inodes);
        if inodes.is_empty() {
            return;
        }
        for (path, entry) in &mut self.entries {
            if entry.is_file() && inodes.contains(&entry.stamp.identity.0) {
                entry.stamp.changed = None;
                self.dirty.insert(path.clone());
            }
        }
    }

    /// Returns the stored chunks that no entry refers to. Must be called directly after a sync, and not during a
    /// background upload.
    pub fn find_unused_chunks(&mut self) -> Vec<String> {
        let large = self.entries.values().filter(|entry| is_stored_large_file(entry));
        self.large_files = large.map(|entry| (entry.stamp.identity, entry.clone())).collect();
        let used: BTreeSet<&String> = self.entries.values().flat_map(|entry| &entry.chunks).collect();
        let unused = self.stored_chunks.iter().filter(|hash| !used.contains(hash));
        let unused: Vec<String> = unused.cloned().collect();
        // Treat these chunks as missing from now on. If a new file needs one of them, the chunk is uploaded and added
        // to `stored_chunks` again, and `delete_chunks` then skips it.
        for hash in &unused {
            self.stored_chunks.remove(hash);
        }
        unused
    }

    /// Deletes one batch of the chunks that [`FileReconciler::find_unused_chunks`] returned, and removes the batch from
    /// `unused`.
    pub fn delete_chunks(&self, owner: &mut Owner, unused: &mut Vec<String>) -> Result<(), OwnerError> {
        let (sql, app) = ("DELETE FROM quorlite_run_chunk WHERE app=? AND hash=?", owner.lease().0);
        let batch = unused.drain(unused.len().saturating_sub(DELETIONS_PER_REQUEST)..);
        let batch = batch.filter(|hash| !self.stored_chunks.contains(hash));
        owner.commit_statements(batch.map(|hash| json!([sql, app, hash])).collect())
    }
}

fn is_stored_large_file(entry: &Entry) -> bool {
    entry.kind == EntryKind::File && entry.bytes > SMALL_FILE_BYTES_MAX
}

fn inotify_error(error: Errno) -> io::Error {
    io::Error::other(format!(
        "could not watch the data directory: {error}; raise the fs.inotify.max_user_watches and \
         fs.inotify.max_user_instances kernel parameters"
    ))
}
