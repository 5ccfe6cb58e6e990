//! The `.quorlite` subdirectory of the data directory, in which the supervisor (the main `quorlite run` process) keeps
//! its own files.
//!
//! | Path | Contents |
//! | --- | --- |
//! | `lock` | locked by the supervisor and its guard process, to exclude a second supervisor |
//! | `state` | the last commit seen on this machine ([`SavedState`]) |
//! | `manifest` | the files that this machine last synchronized ([`Baseline`]) |
//! | `copy/` | the local copy of the databases ([`crate::copy`]) |
//! | `chunks/` | cached content of ordinary files ([`crate::chunks`]) |
//! | `kept-TIME/` | local files that the cluster did not have ([`crate::plan`]) |

use std::cell::Cell;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};

use crate::manifest::{Entry, Manifest, STATE_DIR};

/// Minimum interval between periodic fsyncs of the state file. A power failure can lose the updates made since the last
/// fsync.
const STATE_SYNC_INTERVAL: Duration = Duration::from_secs(10);
/// Size of an atomic disk write. The state file is padded to a multiple of this size.
const SECTOR_BYTES: usize = 512;

/// The files that this machine last synchronized with the cluster.
#[derive(Debug)]
pub enum Baseline {
    /// The data directory has never been synchronized with this application's current history.
    Unknown,
    /// The application may have changed the files since they were synchronized, e.g. because the machine crashed while
    /// the application was running.
    Unclean(Manifest),
    /// The application had stopped and the cluster had all of the files. Any later change was made by an operator.
    Clean(Manifest),
}

impl Baseline {
    /// Returns the entry for `path`.
    pub fn get(&self, path: &Path) -> Option<&Entry> {
        match self {
            Baseline::Unknown => None,
            Baseline::Unclean(manifest) | Baseline::Clean(manifest) => manifest.get(path),
        }
    }

    /// Returns an [`Unclean`](Baseline::Unclean) baseline with the same entries.
    pub fn to_unclean(&self) -> Baseline {
        match self {
            Baseline::Unknown => Baseline::Unclean(Manifest::new()),
            Baseline::Unclean(manifest) | Baseline::Clean(manifest) => Baseline::Unclean(manifest.clone()),
        }
    }
}

/// Finds a process that has one of the databases at `locations` open, and returns its name and PID. After the databases
/// are replaced with the cluster's versions, such a process would keep writing to the old files.
pub fn find_process_using_databases(locations: &[PathBuf]) -> Option<String> {
    let processes = std::fs::read_dir("/proc").ok()?.flatten();
    processes
        .filter(|process| {
            process
                .file_name()
                .to_str()
                .is_some_and(|name| name.parse::<u32>().is_ok())
        })
        .find_map(|process| {
            let mut open = std::fs::read_dir(process.path().join("fd")).ok()?.flatten();
            open.find(|file| std::fs::read_link(file.path()).is_ok_and(|location| locations.contains(&location)))?;
            let name = std::fs::read_to_string(process.path().join("comm")).unwrap_or_default();
            Some(format!("{} (process {})", name.trim(), process.file_name().display()))
        })
}

/// The supervisor's `.quorlite` directory, locked for exclusive use.
#[derive(Debug)]
pub struct StateDir {
    dir: PathBuf,
    state_dir: PathBuf,
    /// The lock file, which excludes a second supervisor. The guard process, a child process that starts and kills the
    /// application, inherits this file. The lock is therefore held until both processes have exited.
    pub lock: File,
    state: File,
    last_sync: Cell<Instant>,
}

/// The contents of `.quorlite/state`, which the next supervisor on this machine reads at startup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedState {
    /// Name of the application.
    pub name: String,
    /// ID of the application. It is only meaningful within one cluster.
    pub app: i64,
    /// Key and epoch of the last `quorlite_run_log` row seen on this machine.
    pub last_row: (i64, i64),
    /// Epoch (the random ID of a supervisor process) of the last supervisor that ran the application on this machine,
    /// or 0 if there was none.
    pub epoch: i64,
}

impl StateDir {
    /// Creates and locks the state directory inside `dir`. Returns `None` if another supervisor holds the lock.
    pub fn open(dir: &Path) -> io::Result<Option<StateDir>> {
        let state_dir = dir.join(STATE_DIR);
        std::fs::create_dir_all(&state_dir)?;
        std::fs::set_permissions(&state_dir, std::fs::Permissions::from_mode(0o700))?;
        let lock = File::create(state_dir.join("lock"))?;
        let state = File::options()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(state_dir.join("state"))?;
        match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(StateDir {
                dir: dir.to_owned(),
                state_dir,
                lock,
                state,
                last_sync: Cell::new(Instant::now()),
            })),
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the path of `name` inside the state directory.
    pub fn join(&self, name: &str) -> PathBuf {
        self.state_dir.join(name)
    }

    /// Reads the state that the previous supervisor saved. Returns `None` if the state file is empty, unreadable or
    /// invalid.
    pub fn read_state(&self) -> Option<SavedState> {
        serde_json::from_slice(&std::fs::read(self.join("state")).ok()?).ok()
    }

    /// Overwrites the state file in place. As long as the state fits in one disk sector, a power failure leaves either
    /// the old or the new state.
    pub fn write_state(&self, saved: &SavedState) -> io::Result<()> {
        let mut text = serde_json::to_string(saved)?;
        let length = (text.len() + 1).next_multiple_of(SECTOR_BYTES);
        text.push_str(&" ".repeat(length - 1 - text.len()));
        text.push('\n');
        self.state.write_all_at(text.as_bytes(), 0)?;
        self.state.set_len(length as u64)?;
        if self.last_sync.get().elapsed() >= STATE_SYNC_INTERVAL {
            self.last_sync.set(Instant::now());
            let state = self.state.try_clone()?;
            // Fsync in the background, so that a busy disk does not delay the next update.
            std::thread::spawn(move || state.sync_data());
        }
        Ok(())
    }

    /// Fsyncs the state file and its parent directories.
    pub fn sync_state(&self) -> io::Result<()> {
        self.state.sync_all()?;
        File::open(&self.state_dir)?.sync_all()?;
        File::open(&self.dir)?.sync_all()
    }

    /// Reads the baseline. A corrupt baseline file is treated as an empty, unclean baseline, so that no local changes
    /// are deleted.
    pub fn read_baseline(&self) -> io::Result<Baseline> {
        let bytes = match std::fs::read(self.join("manifest")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Baseline::Unknown),
            bytes => bytes?,
        };
        let (is_clean, entries): (bool, Vec<(OsString, Entry)>) = serde_json::from_slice(&bytes).unwrap_or_default();
        let manifest = entries.into_iter().map(|(path, entry)| (path.into(), entry)).collect();
        Ok(if is_clean {
            Baseline::Clean(manifest)
        } else {
            Baseline::Unclean(manifest)
        })
    }

    /// Replaces the baseline atomically and durably.
    pub fn write_baseline(&self, baseline: &Baseline) -> io::Result<()> {
        let (location, is_clean) = (self.join("manifest"), matches!(baseline, Baseline::Clean(_)));
        if is_clean {
            // Flush the application's files before marking the baseline as clean. Otherwise a power failure could
            // truncate a file, and the next start would mistake that for an operator's edit and replicate it.
            rustix::fs::syncfs(&self.state)?;
        }
        if let Baseline::Clean(manifest) | Baseline::Unclean(manifest) = baseline {
            let entries = Vec::from_iter(manifest.iter().map(|(path, entry)| (path.as_os_str(), entry)));
            let mut file = File::create(self.join("manifest.new"))?;
            file.write_all(&serde_json::to_vec(&(is_clean, entries))?)?;
            file.sync_all()?;
            std::fs::rename(self.join("manifest.new"), location)?;
        } else if location.exists() {
            std::fs::remove_file(location)?;
        }
        File::open(&self.state_dir)?.sync_all()
    }
}
