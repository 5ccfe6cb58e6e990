//! Keeps a database that is about to be replaced by a repair, because it may have the only copy of a write.
//!
//! The database is still open at that point, so its directory cannot be renamed. Instead, `db/corrupt-N` receives hard
//! links to the database and its WAL *before* the switch, so that no crash can lose them. The generation is then deleted
//! as usual, which leaves linked files intact. The `-shm` file is not linked, so that other programs that have the old
//! database open still get an error.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{CORRUPT_PREFIX, DATABASE_FILE, Generation, list_corrupt_dirs, remove_dir, sync_dir};
use crate::error::Error;
use crate::storage::disk;
use crate::storage::disk::FileRemover;

impl Generation {
    /// Durably keeps this database and its WAL in place of any older copy, and returns the path of the kept database.
    /// The caller must replace this generation next, without writing to it again.
    pub fn keep_copy(&self) -> Result<PathBuf, Error> {
        for old in list_corrupt_dirs(self.db_dir())? {
            remove_dir(&old, self.inner.remover)?;
        }
        let dir = self.kept_dir();
        let kept = dir.join(DATABASE_FILE);
        fs::create_dir(&dir).map_err(Error::io(format!("create {}", dir.display())))?;
        for suffix in ["", "-wal"] {
            let source = disk::sidecar_path(&self.database(), suffix);
            if let Err(error) = link_or_copy(&source, &disk::sidecar_path(&kept, suffix)) {
                remove_dir(&dir, FileRemover::Immediate)?;
                return Err(Error::io(format!("keep {}", source.display()))(error));
            }
        }
        sync_dir(&dir)?;
        sync_dir(self.db_dir())?;
        Ok(kept)
    }

    /// Returns the size in bytes of the database that is kept next to this generation, or 0 if there is none.
    pub fn measure_kept_copy(&self) -> u64 {
        let dirs = list_corrupt_dirs(self.db_dir()).unwrap_or_default();
        let files = dirs.iter().flat_map(fs::read_dir).flatten().flatten();
        files
            .flat_map(|file| file.metadata())
            .map(|metadata| metadata.len())
            .sum()
    }

    /// Deletes the database that is kept next to this generation, and returns its directory if there was one.
    pub fn remove_kept_copy(&self) -> Result<Option<PathBuf>, Error> {
        let mut dirs = list_corrupt_dirs(self.db_dir())?;
        for dir in &dirs {
            remove_dir(dir, FileRemover::Immediate)?;
        }
        Ok(dirs.pop())
    }

    pub(super) fn kept_dir(&self) -> PathBuf {
        self.db_dir().join(format!("{CORRUPT_PREFIX}{}", self.number()))
    }

    /// Removes the links that a crash before the switch has left. Opening them would modify the current database.
    pub(super) fn remove_unfinished_copy(&self) -> Result<(), Error> {
        let dir = self.kept_dir();
        match (fs::metadata(self.database()), fs::metadata(dir.join(DATABASE_FILE))) {
            (Ok(current), Ok(kept)) if current.ino() == kept.ino() => remove_dir(&dir, FileRemover::Immediate),
            _ => Ok(()),
        }
    }
}

/// Durably links `source`, if it exists, or copies it on a file system without hard links.
fn link_or_copy(source: &Path, target: &Path) -> io::Result<()> {
    match fs::hard_link(source, target) {
        Ok(()) => {}
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(_) => {
            fs::copy(source, target)?;
        }
    }
    fs::File::open(target)?.sync_all()
}
