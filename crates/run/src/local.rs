//! Manages the application's data directory: finds its databases, detects whether the cluster has them, and replaces
//! them with the cluster's versions.
//!
//! The supervisor, which is the main `quorlite run` process, keeps its own files in the `.quorlite` subdirectory. The
//! guard is the child process that starts and kills the application for the supervisor.
//!
//! | Path | Contents |
//! | --- | --- |
//! | `.quorlite/lock` | locked by the supervisor and its guard, to exclude a second supervisor |
//! | `.quorlite/state` | the last commit seen on this machine, and when the application last ran here ([`SavedState`]) |
//! | `.quorlite/copy/` | the local copy of the replicated files ([`crate::copy`]) |
//! | `.quorlite/replaced/` | files that were replaced at the last start |
//! | `.quorlite/kept-TIME/` | replaced files that the cluster did not have |
//!
//! Invariant: data that the cluster does not have is never deleted, and is moved only at the operator's request.

use std::cell::Cell;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rustix::fs::{FlockOperation, flock};
use serde_json::{Value, json};

use crate::copy::LocalCopy;
use crate::wal::read_at;

/// First bytes of every SQLite database.
pub const DATABASE_MAGIC: &[u8] = b"SQLite format 3\0";

/// Subdirectory of the data directory that is reserved for the supervisor.
pub const STATE_DIR: &str = ".quorlite";

/// How long the application may have kept writing after the last update of the state file, if the supervisor was
/// killed. If a database was modified later than that, another program is assumed to have modified it. The margin is
/// generous because a busy disk can delay state file updates.
const MTIME_MARGIN_AFTER_CRASH: Duration = Duration::from_secs(30);
/// If a database was modified at most this long after the application's recorded exit, the application is assumed to
/// have modified it.
const MTIME_MARGIN_AFTER_EXIT: Duration = Duration::from_secs(1);
/// Minimum interval between periodic fsyncs of the state file. A power failure can lose the updates made since the last
/// fsync.
const STATE_SYNC_INTERVAL: Duration = Duration::from_secs(10);
/// Size of an atomic disk write. The state file is padded to a multiple of this size.
const SECTOR_BYTES: usize = 512;
/// Path of the kernel file that contains a random ID, which changes at every reboot.
const BOOT_ID_PATH: &str = "/proc/sys/kernel/random/boot_id";

/// A database in the data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalDatabase {
    /// Path relative to the data directory.
    pub path: String,
    /// Combined size in bytes of the database file and its WAL.
    pub bytes: u64,
    /// Latest modification time of the file and its WAL.
    pub modified: SystemTime,
}

/// Returns whether `path` is a regular file that starts with SQLite's header string.
pub fn is_database(path: &Path) -> bool {
    let mut start = [0; 16];
    let is_file = path.metadata().is_ok_and(|metadata| metadata.is_file());
    is_file && File::open(path).is_ok_and(|file| read_at(&file, &mut start, 0).is_ok() && start == DATABASE_MAGIC)
}

/// Finds all databases below `dir`, recursively.
pub fn find_databases(dir: &Path) -> io::Result<Vec<LocalDatabase>> {
    let mut found = Vec::new();
    for path in list_files(dir)? {
        let location = dir.join(&path);
        if !is_database(&location) {
            continue;
        }
        let metadata = location.metadata()?;
        let (mut bytes, mut modified) = (metadata.len(), metadata.modified()?);
        if let Ok(wal) = dir.join(format!("{path}-wal")).metadata() {
            bytes += wal.len();
            modified = modified.max(wal.modified()?);
        }
        found.push(LocalDatabase { path, bytes, modified });
    }
    Ok(found)
}

/// Lists all files below `dir` recursively, except for the supervisor's state directory.
pub fn list_files(dir: &Path) -> io::Result<Vec<String>> {
    let mut found = Vec::new();
    let mut dirs = vec![dir.to_owned()];
    while let Some(current) = dirs.pop() {
        let entries = match std::fs::read_dir(&current) {
            Ok(entries) => entries,
            // Skip the directory. Either it has been deleted, or this process cannot read it (e.g. `lost+found`). In
            // the second case, the application cannot read it either, because it runs as the same user.
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied) => continue,
            Err(error) => return Err(error),
        };
        for entry in entries {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            if kind.is_dir() && entry.file_name() != STATE_DIR {
                dirs.push(path);
            } else if kind.is_file() || kind.is_symlink() && path.is_file() {
                let inside = path.strip_prefix(dir).ok().and_then(Path::to_str);
                found.extend(inside.map(str::to_owned));
            }
        }
    }
    found.sort();
    Ok(found)
}

/// Finds a database below `dir` that is a symbolic link. Writes to the link's target would not be replicated.
pub fn find_symlinked_database(dir: &Path) -> io::Result<Option<String>> {
    let linked = |path: &String| {
        let location = dir.join(path);
        location.is_symlink() && is_database(&location)
    };
    Ok(list_files(dir)?.into_iter().find(linked))
}

/// Finds a process that has one of the databases open, and returns its name and PID. After the databases are replaced
/// with the cluster's versions, such a process would keep writing to the old files.
pub fn find_process_using_databases(dir: &Path, databases: &[LocalDatabase]) -> Option<String> {
    let locations: Vec<PathBuf> = databases.iter().map(|database| dir.join(&database.path)).collect();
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
#[derive(Debug, Clone, PartialEq, Eq)]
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
    /// When the supervisor identified by `epoch` was last known to be alive.
    pub last_alive: SystemTime,
    /// Whether the application had exited by `last_alive`.
    pub has_exited: bool,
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

    /// Returns the directory for the local copy of the replicated files.
    pub fn copy_dir(&self) -> PathBuf {
        self.state_dir.join("copy")
    }

    /// Reads the state that the previous supervisor saved. Returns `None` if the state file is empty, unreadable or
    /// invalid.
    pub fn read_state(&self) -> Option<SavedState> {
        let text = std::fs::read_to_string(self.state_dir.join("state")).ok()?;
        let value: Value = serde_json::from_str(&text).ok()?;
        let mut seen = UNIX_EPOCH + Duration::from_millis(value["seen"].as_u64()?);
        // If the machine has rebooted, the updates since the last fsync may have been lost. The previous supervisor may
        // then have run for up to one fsync interval longer than the state file shows.
        if value["boot"].as_str()? != read_boot_id() {
            seen += STATE_SYNC_INTERVAL;
        }
        Some(SavedState {
            name: value["name"].as_str()?.to_owned(),
            app: value["app"].as_i64()?,
            last_row: (value["last"][0].as_i64()?, value["last"][1].as_i64()?),
            epoch: value["epoch"].as_i64()?,
            last_alive: seen,
            has_exited: value["over"].as_bool()?,
        })
    }

    /// Overwrites the state file in place. As long as the state fits in one disk sector, a power failure leaves either
    /// the old or the new state.
    pub fn write_state(&self, saved: &SavedState) -> io::Result<()> {
        let seen = saved.last_alive.duration_since(UNIX_EPOCH).unwrap_or_default();
        let last = [saved.last_row.0, saved.last_row.1];
        let mut text = json!({
            "name": saved.name, "app": saved.app, "last": last, "epoch": saved.epoch, "seen": seen.as_millis() as u64,
            "over": saved.has_exited, "boot": read_boot_id()
        })
        .to_string();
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

    /// Returns the databases that may contain changes that the cluster does not have. These are the databases that were
    /// modified after the application last ran under a supervisor, as recorded in `state`. Returns all databases if
    /// `state` is `None`.
    pub fn find_unreplicated_databases(&self, state: Option<&SavedState>) -> io::Result<Vec<LocalDatabase>> {
        let known_until = state.map(|state| {
            state.last_alive
                + if state.has_exited {
                    MTIME_MARGIN_AFTER_EXIT
                } else {
                    MTIME_MARGIN_AFTER_CRASH
                }
        });
        let mut found = find_databases(&self.dir)?;
        found.retain(|database| known_until.is_none_or(|until| database.modified > until));
        Ok(found)
    }

    /// Moves `databases` to a `.quorlite/kept-TIME` directory, which is never deleted automatically, and returns the
    /// path of that directory.
    pub fn preserve_databases(&self, databases: &[LocalDatabase]) -> io::Result<PathBuf> {
        let kept = self.new_kept_dir_path();
        for database in databases {
            self.move_database(&kept, &database.path)?;
        }
        Ok(kept)
    }

    fn new_kept_dir_path(&self) -> PathBuf {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.state_dir.join(format!("kept-{}", now.as_secs()))
    }

    fn move_database(&self, target_dir: &Path, path: &str) -> io::Result<()> {
        ["", "-wal", "-shm", "-journal"]
            .iter()
            .try_for_each(|end| self.move_file(target_dir, &format!("{path}{end}")))
    }

    /// Replaces the files in the data directory with the files in `copy`. Local files that are not in `copy` stay in
    /// place, unless they are databases, which are treated like replaced files.
    ///
    /// The replaced files are kept in `.quorlite/replaced` until the next call. If `is_first_run` is true, meaning that
    /// the application has never run under a supervisor on this machine, they are kept permanently in
    /// `.quorlite/kept-TIME` instead.
    pub fn install_copy(&self, copy: &LocalCopy, is_first_run: bool) -> io::Result<()> {
        let mut replaced = self.state_dir.join("replaced");
        if replaced.exists() {
            std::fs::remove_dir_all(&replaced)?;
        }
        if is_first_run {
            replaced = self.new_kept_dir_path();
        }
        let live = copy.latest_files();
        for path in find_databases(&self.dir)?.into_iter().map(|database| database.path) {
            self.move_database(&replaced, &path)?;
        }
        for (path, id) in live {
            let Some(file) = copy.files.get(&id) else { continue };
            self.move_file(&replaced, &path)?;
            let Some(length) = file.length else { continue };
            let target = self.dir.join(&path);
            if let Some(parent) = target.parent() {
                std::fs::create_dir_all(parent)?;
            }
            let new = self.state_dir.join("new");
            std::fs::copy(copy.local_path(id), &new)?;
            File::options().write(true).open(&new)?.set_len(length)?;
            std::fs::set_permissions(&new, std::fs::Permissions::from_mode(file.mode))?;
            std::fs::rename(&new, &target)?;
            // Move any leftover journal or WAL away, because SQLite would apply it to the new database.
            for end in ["-wal", "-shm", "-journal"] {
                self.move_file(&replaced, &format!("{path}{end}"))?;
            }
        }
        Ok(())
    }

    fn move_file(&self, replaced: &Path, path: &str) -> io::Result<()> {
        let (from, to) = (self.dir.join(path), replaced.join(path));
        if from.symlink_metadata().is_err() {
            return Ok(());
        }
        if let Some(parent) = to.parent() {
            std::fs::create_dir_all(parent)?;
        }
        std::fs::rename(from, to)
    }
}

fn read_boot_id() -> String {
    std::fs::read_to_string(BOOT_ID_PATH)
        .unwrap_or_default()
        .trim()
        .to_owned()
}
