//! Shares the [`Tracker`] between the threads that handle system calls and the background work: log compaction,
//! periodic scans of the data directory, and uploads of large files.
//!
//! Commits wait for the tracker's lock, so scans and uploads hold it only to read and update the manifest.

use std::path::Path;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use crate::chunks::ChunkUpload;
use crate::cluster::ClusterClient;
use crate::database::has_hot_journal;
use crate::manifest::{DataDir, Entry, Manifest};
use crate::owner::{OwnerError, compact_if_due};
use crate::tracker::{Tracker, TrackerError};

/// Between scans, a file that was deferred to a background upload is uploaded only if it has not been written for this
/// long. This avoids reading a growing file repeatedly.
const UPLOAD_IDLE_TIME_MIN: Duration = Duration::from_millis(500);
/// Pause between two requests that delete unused chunks.
const DELETION_PAUSE: Duration = Duration::from_millis(20);

/// Selects the work that [`Replicator::reconcile`] performs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReconcileScope {
    /// Upload the deferred files that are not being written at the moment.
    IdleFiles,
    /// Scan the directory for changes that inotify does not report, upload all deferred files, and delete unused
    /// chunks.
    Scan,
    /// Like `Scan`, but the application is not running, so no transaction is in progress.
    Stopped,
}

/// Replicates the data directory while this machine is the owner.
pub struct Replicator {
    /// The data directory.
    pub dir: DataDir,
    tracker: Mutex<Tracker>,
    /// Set when the tracker first returns an error. Contains the error message, or `None` if the error was that another
    /// machine has taken over.
    failure: OnceLock<Option<String>>,
    /// The connection for uploads. Its mutex also prevents chunks from being deleted during an upload.
    uploads: Mutex<ClusterClient>,
}

impl Replicator {
    /// Creates a replicator that uploads large files through `uploads`.
    pub fn new(dir: DataDir, tracker: Tracker, uploads: ClusterClient) -> Replicator {
        Replicator {
            dir,
            tracker: Mutex::new(tracker),
            failure: OnceLock::new(),
            uploads: Mutex::new(uploads),
        }
    }

    /// Runs `work` while holding the tracker's lock. An error can leave the tracker inconsistent with the cluster, so
    /// after one error, every later call fails too.
    pub fn with_tracker<T>(
        &self,
        work: impl FnOnce(&mut Tracker) -> Result<T, TrackerError>,
    ) -> Result<T, TrackerError> {
        let mut tracker = self.tracker.lock().unwrap_or_else(PoisonError::into_inner);
        match self.failure.get() {
            Some(Some(message)) => Err(TrackerError::Unsupported(message.clone())),
            Some(None) => Err(OwnerError::TakenOver.into()),
            None => work(&mut tracker).inspect_err(|error| {
                let is_takeover = matches!(error, TrackerError::Owner(OwnerError::TakenOver));
                let _ = self.failure.set((!is_takeover).then(|| error.to_string()));
            }),
        }
    }

    /// Returns the key of the last stored log row, or `None` if the tracker is locked, e.g. during a commit.
    pub fn try_last_key(&self) -> Option<i64> {
        Some(self.tracker.try_lock().ok()?.owner.copy.last_key)
    }

    /// Returns the key of the last stored log row, and the cluster's manifest.
    pub fn snapshot(&self) -> Result<(i64, Manifest), TrackerError> {
        self.with_tracker(|tracker| Ok((tracker.owner.copy.last_key, tracker.files.entries.clone())))
    }

    /// Compacts the commit log if a compaction is due.
    pub fn compact(&self, cluster: &ClusterClient) -> Result<(), TrackerError> {
        // Fail if the tracker has failed earlier. After a failed commit, the local copy contains pages that the cluster
        // does not have, and compaction must not upload them.
        self.with_tracker(|_| Ok(()))?;
        Ok(compact_if_due(cluster, &self.tracker, |tracker| &mut tracker.owner)?)
    }

    /// Stores all changes to ordinary files that `scope` covers.
    pub fn reconcile(&self, scope: ReconcileScope) -> Result<(), TrackerError> {
        let cluster = self.uploads.lock().unwrap_or_else(PoisonError::into_inner);
        let found = (scope != ReconcileScope::IdleFiles)
            .then(|| self.dir.walk())
            .transpose()?;
        let deferred = self.with_tracker(|tracker| {
            if let Some(found) = &found {
                tracker.files.mark_differences(found);
            }
            tracker.sync_files()?;
            Ok(tracker.files.deferred.clone())
        })?;
        for path in deferred {
            if found.is_some() || is_idle(&self.dir.root.join(&path)) {
                self.upload_file(&cluster, &path, scope)?;
            }
        }
        if found.is_some() {
            let mut unused = self.with_tracker(|tracker| {
                tracker.sync_files()?;
                Ok(tracker.files.find_unused_chunks())
            })?;
            while !unused.is_empty() {
                self.with_tracker(|tracker| Ok(tracker.files.delete_chunks(&mut tracker.owner, &mut unused)?))?;
                // The lock is not fair, so give waiting commits a chance to acquire it.
                std::thread::sleep(DELETION_PAUSE);
            }
        }
        Ok(())
    }

    fn upload_file(&self, cluster: &ClusterClient, path: &Path, scope: ReconcileScope) -> Result<(), TrackerError> {
        let location = self.dir.root.join(path);
        let is_outdated = |tracker: &Tracker| {
            let entry = tracker.files.entries.get(path);
            entry.is_some_and(|entry| entry.stamp.changed.is_none())
        };
        let (lease, is_needed) = self.with_tracker(|tracker| {
            tracker.files.deferred.remove(path);
            Ok((tracker.owner.lease(), is_outdated(tracker)))
        })?;
        if !is_needed {
            return Ok(());
        }
        let mut upload = ChunkUpload::new(lease);
        let entry = Entry::read(&location, |hash, data| {
            if !self.with_tracker(|tracker| Ok(tracker.files.stored_chunks.contains(hash)))? {
                upload.add(cluster, hash, data)?;
            }
            Ok::<_, TrackerError>(())
        })?;
        upload.flush(cluster)?;
        self.with_tracker(|tracker| {
            tracker.files.stored_chunks.extend(upload.hashes);
            // During the upload, the file may have been deleted, replaced by a small file, or become a database.
            tracker.sync_files()?;
            // A file with a hot journal is a database in the middle of its first transaction. Its content may be
            // inconsistent, so do not store its entry while the application is running.
            let is_usable = scope == ReconcileScope::Stopped || !has_hot_journal(&location);
            if let Some(mut entry) = entry.filter(|_| is_usable && is_outdated(tracker)) {
                if tracker.files.deferred.contains(path) {
                    // The file was written during the upload and must be read again.
                    entry.stamp.changed = None;
                }
                tracker.files.set_entry(path, Some(entry));
            }
            tracker.sync_files()
        })
    }
}

/// Returns whether the file at `location` was last written at least [`UPLOAD_IDLE_TIME_MIN`] ago.
fn is_idle(location: &Path) -> bool {
    let modified = location.metadata().and_then(|metadata| metadata.modified());
    !modified.is_ok_and(|modified| modified.elapsed().is_ok_and(|age| age < UPLOAD_IDLE_TIME_MIN))
}
