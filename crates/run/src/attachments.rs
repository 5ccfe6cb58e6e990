//! Stores the application's other files, such as keys and uploads, whenever they are closed.
//!
//! They are not held like commits: after a takeover each file is as it was when it was last closed. A new file that is empty
//! counts as missing.

use std::collections::HashMap;
use std::io;
use std::mem::MaybeUninit;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rustix::fd::OwnedFd;
use rustix::fs::inotify::{CreateFlags, ReadFlags, Reader, WatchFlags, add_watch, init};

use crate::local::{OWN_FOLDER, files};
use crate::tracker::{Tracker, Trouble, is_part};

/// Bytes for the events that are read at a time.
const BUFFER_BYTES: usize = 64 * 1024;

/// Changes of files in the application's folder, and in the folders inside it.
pub struct Attachments {
    folder: PathBuf,
    events: OwnedFd,
    /// Path inside the folder of each folder that is watched.
    watched: HashMap<i32, PathBuf>,
    tracker: Arc<Mutex<Tracker>>,
}

impl Attachments {
    /// Begins to watch a folder, whose files are stored as they are now.
    ///
    /// # Errors
    ///
    /// The system has no watches left.
    pub fn new(folder: &Path, tracker: &Arc<Mutex<Tracker>>) -> io::Result<Attachments> {
        let mut attachments = Attachments {
            folder: folder.to_owned(),
            events: init(CreateFlags::CLOEXEC)?,
            watched: HashMap::new(),
            tracker: Arc::clone(tracker),
        };
        attachments.watch(Path::new(""))?;
        Ok(attachments)
    }

    /// Stores changes until this process ends.
    ///
    /// # Errors
    ///
    /// [`Trouble`]; the application must be ended then.
    pub fn run(mut self) -> Result<(), Trouble> {
        self.store(Path::new(""))?;
        let mut buffer = vec![MaybeUninit::uninit(); BUFFER_BYTES];
        loop {
            let mut changed = Vec::new();
            let mut reader = Reader::new(&self.events, &mut buffer);
            loop {
                let event = reader.next().map_err(io::Error::from)?;
                let (flags, watch) = (event.events(), event.wd());
                let name = event.file_name().and_then(|name| name.to_str().ok()).map(str::to_owned);
                if flags.contains(ReadFlags::QUEUE_OVERFLOW) {
                    changed.push((PathBuf::new(), true));
                } else if let (Some(folder), Some(name)) = (self.watched.get(&watch), name) {
                    let is_folder = flags.contains(ReadFlags::ISDIR);
                    // A new file has no content before it is closed.
                    let is_new_file = flags.contains(ReadFlags::CREATE) && !is_folder;
                    if !is_new_file && !is_part(&self.folder.join(folder).join(&name)) {
                        changed.push((folder.join(name), is_folder));
                    }
                }
                if reader.is_buffer_empty() {
                    break;
                }
            }
            changed.dedup();
            for (path, is_folder) in changed.into_iter().filter(|(path, _)| !path.starts_with(OWN_FOLDER)) {
                if is_folder && self.folder.join(&path).is_dir() {
                    self.watch(&path)?;
                }
                self.store(&path)?;
            }
        }
    }

    fn watch(&mut self, path: &Path) -> io::Result<()> {
        let flags = WatchFlags::CLOSE_WRITE
            | WatchFlags::MOVED_TO
            | WatchFlags::MOVED_FROM
            | WatchFlags::DELETE
            | WatchFlags::CREATE
            | WatchFlags::ONLYDIR;
        let location = self.folder.join(path);
        match add_watch(&self.events, &location, flags) {
            Ok(watch) => self.watched.insert(watch, path.to_owned()),
            // The application has removed it, or cannot read it either.
            Err(rustix::io::Errno::NOENT | rustix::io::Errno::ACCESS) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        for entry in std::fs::read_dir(&location).into_iter().flatten().flatten() {
            if entry.file_type()?.is_dir() && entry.file_name() != OWN_FOLDER {
                self.watch(&path.join(entry.file_name()))?;
            }
        }
        Ok(())
    }

    /// Stores the file at `path`, or all files below that folder, one by one: commits wait for each.
    fn store(&self, path: &Path) -> Result<(), Trouble> {
        let location = self.folder.join(path);
        let found = if location.is_dir() {
            files(&location)?.iter().map(|file| path.join(file)).collect()
        } else if location.is_file() {
            vec![path.to_owned()]
        } else {
            Vec::new()
        };
        let tracker = || self.tracker.lock().unwrap_or_else(PoisonError::into_inner);
        for file in found
            .iter()
            .filter_map(|file| file.to_str())
            .filter(|file| !is_part(&self.folder.join(file)))
        {
            tracker().store_closed(file)?;
        }
        match path.to_str() {
            Some(path) => tracker().remove_missing(path),
            None => Ok(()),
        }
    }
}
