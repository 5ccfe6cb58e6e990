//! The application's folder on this machine: which databases are there, whether the cluster knows them, and how they are
//! replaced by the cluster's.
//!
//! | path | holds |
//! | --- | --- |
//! | `.quorlite/lock` | held by the supervisor and its guard, so that there is one of them |
//! | `.quorlite/state` | the last commit that was seen here, and when the application last ran here ([`Note`]) |
//! | `.quorlite/copy/` | the files as the cluster has them ([`crate::copy`]) |
//! | `.quorlite/replaced/` | the files that the last start has replaced |
//! | `.quorlite/kept-TIME/` | files that the cluster did not know when they were replaced |
//!
//! Invariant: data that the cluster does not know are never deleted, and never moved unless the operator says so.

use std::cell::Cell;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rustix::fs::{FlockOperation, flock};
use serde_json::{Value, json};

use crate::copy::Copy;
use crate::wal::read_at;

/// First bytes of every database.
pub const MAGIC: &[u8] = b"SQLite format 3\0";

/// Folder inside the application's that belongs to the supervisor.
pub const OWN_FOLDER: &str = ".quorlite";

/// Longest time between the last note of a supervisor that was killed and the last write of its application: a busy disk delays notes.
const NOTE_SLACK: Duration = Duration::from_secs(30);
/// The same where the application ended in good order.
const CLOCK_SLACK: Duration = Duration::from_secs(1);
/// Time between two flushes of the note: a power cut takes the newer ones.
const NOTE_FLUSH_PAUSE: Duration = Duration::from_secs(10);
/// Bytes that a disk writes as a whole. The note is as long, or a multiple.
const SECTOR_BYTES: usize = 512;
/// Changes with each start of the machine.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// A database in the application's folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalDatabase {
    /// Path inside the folder.
    pub path: String,
    /// Bytes of the file and its WAL.
    pub bytes: u64,
    /// Time of the last change.
    pub modified: SystemTime,
}

/// Returns whether the file is a database.
pub fn is_database(path: &Path) -> bool {
    let mut start = [0; 16];
    let is_file = path.metadata().is_ok_and(|metadata| metadata.is_file());
    is_file && File::open(path).is_ok_and(|file| read_at(&file, &mut start, 0).is_ok() && start == MAGIC)
}

/// Finds all databases in a folder and the folders inside it.
///
/// # Errors
///
/// A folder cannot be read.
pub fn databases(folder: &Path) -> io::Result<Vec<LocalDatabase>> {
    let mut found = Vec::new();
    for path in files(folder)? {
        let location = folder.join(&path);
        if !is_database(&location) {
            continue;
        }
        let metadata = location.metadata()?;
        let (mut bytes, mut modified) = (metadata.len(), metadata.modified()?);
        if let Ok(wal) = folder.join(format!("{path}-wal")).metadata() {
            bytes += wal.len();
            modified = modified.max(wal.modified()?);
        }
        found.push(LocalDatabase { path, bytes, modified });
    }
    Ok(found)
}

/// Lists all files in a folder and the folders inside it, without the supervisor's own.
///
/// # Errors
///
/// A folder cannot be read.
pub fn files(folder: &Path) -> io::Result<Vec<String>> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(current) = folders.pop() {
        let entries = match std::fs::read_dir(&current) {
            Ok(entries) => entries,
            // The application has removed it, or cannot read it either: `lost+found`.
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied) => continue,
            Err(error) => return Err(error),
        };
        for entry in entries {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            if kind.is_dir() && entry.file_name() != OWN_FOLDER {
                folders.push(path);
            } else if kind.is_file() || kind.is_symlink() && path.is_file() {
                let inside = path.strip_prefix(folder).ok().and_then(Path::to_str);
                found.extend(inside.map(str::to_owned));
            }
        }
    }
    found.sort();
    Ok(found)
}

/// Finds a database that is a symbolic link: its writes would go to a place that is not watched.
///
/// # Errors
///
/// A folder cannot be read.
pub fn linked_database(folder: &Path) -> io::Result<Option<String>> {
    let linked = |path: &String| {
        let location = folder.join(path);
        location.is_symlink() && is_database(&location)
    };
    Ok(files(folder)?.into_iter().find(linked))
}

/// Finds a process that has one of the databases open, and returns its name and number. It would go on to write into files that
/// have been replaced.
pub fn user_of(folder: &Path, databases: &[LocalDatabase]) -> Option<String> {
    let locations: Vec<PathBuf> = databases.iter().map(|database| folder.join(&database.path)).collect();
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

/// The supervisor's files in the application's folder.
#[derive(Debug)]
pub struct Local {
    folder: PathBuf,
    own: PathBuf,
    /// Held until this process ends; the guard inherits it.
    pub lock: File,
    state: File,
    /// Time when `state` was last flushed.
    flushed: Cell<Instant>,
}

/// The state of the application, as known on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// Name of the application.
    pub name: String,
    /// Id of the application, which is another one in another cluster.
    pub app: i64,
    /// Key and epoch of the last row of `quorlite_run_log` that was seen here.
    pub last: (i64, i64),
    /// Epoch of the last supervisor that ran the application here; 0 before the first one.
    pub epoch: i64,
    /// Time when that one was last alive.
    pub seen: SystemTime,
    /// Whether that was after the end of its application.
    pub is_over: bool,
}

impl Local {
    /// Opens the folder. Returns `None` if another supervisor uses it.
    ///
    /// # Errors
    ///
    /// The folder cannot be written.
    pub fn open(folder: &Path) -> io::Result<Option<Local>> {
        let own = folder.join(OWN_FOLDER);
        std::fs::create_dir_all(&own)?;
        std::fs::set_permissions(&own, std::fs::Permissions::from_mode(0o700))?;
        let lock = File::create(own.join("lock"))?;
        let state = File::options()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(own.join("state"))?;
        match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(Local {
                folder: folder.to_owned(),
                own,
                lock,
                state,
                flushed: Cell::new(Instant::now()),
            })),
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the folder for the copy of the cluster's files.
    pub fn copy_folder(&self) -> PathBuf {
        self.own.join("copy")
    }

    /// Reads the note of the last supervisor.
    pub fn note(&self) -> Option<Note> {
        let text = std::fs::read_to_string(self.own.join("state")).ok()?;
        let value: Value = serde_json::from_str(&text).ok()?;
        let mut seen = UNIX_EPOCH + Duration::from_millis(value["seen"].as_u64()?);
        if value["boot"].as_str()? != boot_id() {
            seen += NOTE_FLUSH_PAUSE;
        }
        Some(Note {
            name: value["name"].as_str()?.to_owned(),
            app: value["app"].as_i64()?,
            last: (value["last"][0].as_i64()?, value["last"][1].as_i64()?),
            epoch: value["epoch"].as_i64()?,
            seen,
            is_over: value["over"].as_bool()?,
        })
    }

    /// Replaces the note, in place: a power cut leaves the old or the new one.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn write_note(&self, note: &Note) -> io::Result<()> {
        let seen = note.seen.duration_since(UNIX_EPOCH).unwrap_or_default();
        let last = [note.last.0, note.last.1];
        let mut text = json!({
            "name": note.name, "app": note.app, "last": last, "epoch": note.epoch, "seen": seen.as_millis() as u64,
            "over": note.is_over, "boot": boot_id()
        })
        .to_string();
        let length = (text.len() + 1).next_multiple_of(SECTOR_BYTES);
        text.push_str(&" ".repeat(length - 1 - text.len()));
        text.push('\n');
        self.state.write_all_at(text.as_bytes(), 0)?;
        self.state.set_len(length as u64)?;
        if self.flushed.get().elapsed() >= NOTE_FLUSH_PAUSE {
            self.flushed.set(Instant::now());
            let state = self.state.try_clone()?;
            // The disk may be busy, and the next note must not wait for it.
            std::thread::spawn(move || state.sync_data());
        }
        Ok(())
    }

    /// Waits until a power cut cannot take the note.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn flush_note(&self) -> io::Result<()> {
        self.state.sync_all()?;
        File::open(&self.own)?.sync_all()?;
        File::open(&self.folder)?.sync_all()
    }

    /// Returns the databases that have changed since the application last ran here under a supervisor, which has left `note`.
    ///
    /// # Errors
    ///
    /// A folder cannot be read.
    pub fn unknown_databases(&self, note: Option<&Note>) -> io::Result<Vec<LocalDatabase>> {
        let known_until = note.map(|note| note.seen + if note.is_over { CLOCK_SLACK } else { NOTE_SLACK });
        let mut found = databases(&self.folder)?;
        found.retain(|database| known_until.is_none_or(|until| database.modified > until));
        Ok(found)
    }

    /// Moves databases to a folder that nothing removes, and returns its path.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn keep(&self, databases: &[LocalDatabase]) -> io::Result<PathBuf> {
        let kept = self.kept();
        for database in databases {
            self.set_database_aside(&kept, &database.path)?;
        }
        Ok(kept)
    }

    fn kept(&self) -> PathBuf {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.own.join(format!("kept-{}", now.as_secs()))
    }

    fn set_database_aside(&self, aside: &Path, path: &str) -> io::Result<()> {
        ["", "-wal", "-shm", "-journal"]
            .iter()
            .try_for_each(|end| self.set_aside(aside, &format!("{path}{end}")))
    }

    /// Replaces the files in the folder by those of the copy. Files that the cluster does not have stay, except databases. The old
    /// ones are kept until the next time; for good if the application has never run here, `is_first`.
    ///
    /// # Errors
    ///
    /// The disk's.
    pub fn place(&self, copy: &Copy, is_first: bool) -> io::Result<()> {
        let mut replaced = self.own.join("replaced");
        if replaced.exists() {
            std::fs::remove_dir_all(&replaced)?;
        }
        if is_first {
            replaced = self.kept();
        }
        let live = copy.live();
        for path in databases(&self.folder)?.into_iter().map(|database| database.path) {
            self.set_database_aside(&replaced, &path)?;
        }
        for (path, id) in live {
            let Some(file) = copy.files.get(&id) else { continue };
            self.set_aside(&replaced, &path)?;
            let Some(length) = file.length else { continue };
            let target = self.folder.join(&path);
            if let Some(parent) = target.parent() {
                std::fs::create_dir_all(parent)?;
            }
            let new = self.own.join("new");
            std::fs::copy(copy.location(id), &new)?;
            File::options().write(true).open(&new)?.set_len(length)?;
            std::fs::set_permissions(&new, std::fs::Permissions::from_mode(file.mode))?;
            std::fs::rename(&new, &target)?;
            // What a journal without its database has left would be played back.
            for end in ["-wal", "-shm", "-journal"] {
                self.set_aside(&replaced, &format!("{path}{end}"))?;
            }
        }
        Ok(())
    }

    fn set_aside(&self, replaced: &Path, path: &str) -> io::Result<()> {
        let (from, to) = (self.folder.join(path), replaced.join(path));
        if from.symlink_metadata().is_err() {
            return Ok(());
        }
        if let Some(parent) = to.parent() {
            std::fs::create_dir_all(parent)?;
        }
        std::fs::rename(from, to)
    }
}

fn boot_id() -> String {
    std::fs::read_to_string(BOOT_ID).unwrap_or_default().trim().to_owned()
}
