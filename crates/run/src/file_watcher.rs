//! Replicates the application's non-database files, such as key files and uploaded attachments, using inotify.
//!
//! A file is stored in the cluster after the application closes it. This replication is asynchronous: the application
//! waits until the cluster has stored a database commit, but it does not wait for these files. A new file that is empty
//! is not stored.

use std::collections::HashMap;
use std::io;
use std::mem::MaybeUninit;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rustix::fd::OwnedFd;
use rustix::fs::inotify::{CreateFlags, ReadFlags, Reader, WatchFlags, add_watch, init};

use crate::local::{STATE_DIR, list_files};
use crate::tracker::{Tracker, TrackerError, is_auxiliary_file};

/// Size of the buffer for inotify events.
const EVENT_BUFFER_BYTES: usize = 64 * 1024;

/// Watches the data directory and its subdirectories for changed files.
pub struct FileWatcher {
    dir: PathBuf,
    inotify: OwnedFd,
    /// Maps each watch descriptor to its directory, relative to the data directory.
    watched: HashMap<i32, PathBuf>,
    tracker: Arc<Mutex<Tracker>>,
}

impl FileWatcher {
    /// Starts watching `dir`. Fails if the inotify watch limit is reached.
    pub fn new(dir: &Path, tracker: &Arc<Mutex<Tracker>>) -> io::Result<FileWatcher> {
        let mut watcher = FileWatcher {
            dir: dir.to_owned(),
            inotify: init(CreateFlags::CLOEXEC)?,
            watched: HashMap::new(),
            tracker: Arc::clone(tracker),
        };
        watcher.watch_recursively(Path::new(""))?;
        Ok(watcher)
    }

    /// Stores all existing files in the cluster, then stores each change until this process exits. If this method
    /// returns an error, replication has stopped and the caller must kill the application.
    pub fn run(mut self) -> Result<(), TrackerError> {
        self.replicate_path(Path::new(""))?;
        let mut buffer = vec![MaybeUninit::uninit(); EVENT_BUFFER_BYTES];
        loop {
            let mut changed = Vec::new();
            let mut reader = Reader::new(&self.inotify, &mut buffer);
            loop {
                let event = reader.next().map_err(io::Error::from)?;
                let (flags, watch) = (event.events(), event.wd());
                let name = event.file_name().and_then(|name| name.to_str().ok()).map(str::to_owned);
                // If the inotify queue has overflowed, events were lost, so rescan the whole data directory.
                if flags.contains(ReadFlags::QUEUE_OVERFLOW) {
                    changed.push((PathBuf::new(), true));
                } else if let (Some(dir), Some(name)) = (self.watched.get(&watch), name) {
                    let is_dir = flags.contains(ReadFlags::ISDIR);
                    // Ignore the creation of a file, because a separate event follows when the file is closed.
                    let is_new_file = flags.contains(ReadFlags::CREATE) && !is_dir;
                    if !is_new_file && !is_auxiliary_file(&self.dir.join(dir).join(&name)) {
                        changed.push((dir.join(name), is_dir));
                    }
                }
                if reader.is_buffer_empty() {
                    break;
                }
            }
            changed.dedup();
            for (path, is_dir) in changed.into_iter().filter(|(path, _)| !path.starts_with(STATE_DIR)) {
                if is_dir && self.dir.join(&path).is_dir() {
                    self.watch_recursively(&path)?;
                }
                self.replicate_path(&path)?;
            }
        }
    }

    fn watch_recursively(&mut self, path: &Path) -> io::Result<()> {
        let flags = WatchFlags::CLOSE_WRITE
            | WatchFlags::MOVED_TO
            | WatchFlags::MOVED_FROM
            | WatchFlags::DELETE
            | WatchFlags::CREATE
            | WatchFlags::ONLYDIR;
        let location = self.dir.join(path);
        match add_watch(&self.inotify, &location, flags) {
            Ok(watch) => self.watched.insert(watch, path.to_owned()),
            // Skip the directory. Either it has been deleted, or this process cannot read it. In the second case, the
            // application cannot read it either, because it runs as the same user.
            Err(rustix::io::Errno::NOENT | rustix::io::Errno::ACCESS) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        for entry in std::fs::read_dir(&location).into_iter().flatten().flatten() {
            if entry.file_type()?.is_dir() && entry.file_name() != STATE_DIR {
                self.watch_recursively(&path.join(entry.file_name()))?;
            }
        }
        Ok(())
    }

    /// Replicates `path`, which is a file or a directory: stores its files in the cluster, and removes the files that
    /// no longer exist locally. The tracker's lock is released after each file, because the application's commits wait
    /// for the same lock.
    fn replicate_path(&self, path: &Path) -> Result<(), TrackerError> {
        let location = self.dir.join(path);
        let found = if location.is_dir() {
            list_files(&location)?.iter().map(|file| path.join(file)).collect()
        } else if location.is_file() {
            vec![path.to_owned()]
        } else {
            Vec::new()
        };
        let tracker = || self.tracker.lock().unwrap_or_else(PoisonError::into_inner);
        for file in found
            .iter()
            .filter_map(|file| file.to_str())
            .filter(|file| !is_auxiliary_file(&self.dir.join(file)))
        {
            tracker().store_closed_file(file)?;
        }
        match path.to_str() {
            Some(path) => tracker().remove_missing_files(path),
            None => Ok(()),
        }
    }
}
