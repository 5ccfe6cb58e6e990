//! Maintains `db.sqlite` in the data directory, a symbolic link through which other programs read the database.
//!
//! The database moves to a new directory with every load or resync, so a program cannot be configured with its real path.
//! The link is relative, e.g. `db/7/db.sqlite`, so it stays correct if the data directory is moved or mounted elsewhere.
//! SQLite resolves the link before it derives the names of the `-wal` and `-shm` files.
//!
//! The node itself never uses the link, and `db/current` alone determines the current generation. The link therefore does
//! not have to be durable: every start repairs it.

use std::io::ErrorKind;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use tracing::warn;

use super::{DATABASE_FILE, DB_DIR, Generation};
use crate::storage::disk;

/// The name under which a new link is created, before it replaces the old link.
const NEW_LINK: &str = ".db.sqlite.new";

/// The suffixes of the files that make up a SQLite database.
const SQLITE_FILE_SUFFIXES: [&str; 4] = ["-wal", "-journal", "-shm", ""];

impl Generation {
    /// Atomically points `db.sqlite` in the data directory at this generation. Anything else that has this name is renamed.
    ///
    /// The write connection must be open. Its lock prevents a program that follows the link from deleting the WAL on
    /// close. A failure is only logged, e.g. if the file system has no symbolic links.
    pub fn update_link(&self) {
        let data_dir = self.db_dir().parent().unwrap_or(Path::new(""));
        let target = Path::new(DB_DIR).join(self.number().to_string()).join(DATABASE_FILE);
        if let Err(error) = replace_link(data_dir, &target) {
            warn!(
                %error,
                link = %data_dir.join(DATABASE_FILE).display(),
                database = %self.database().display(),
                "could not create the symbolic link to the database; other programs must use the database's own path"
            );
        }
    }
}

fn replace_link(data_dir: &Path, target: &Path) -> io::Result<()> {
    let link = data_dir.join(DATABASE_FILE);
    let old_target = fs::read_link(&link).ok();
    if old_target.as_deref() == Some(target) {
        return Ok(());
    }
    let new_link = data_dir.join(NEW_LINK);
    if new_link.is_symlink() {
        fs::remove_file(&new_link)?;
    }
    // Create the link first, so that nothing is renamed on a file system that has no symbolic links.
    symlink(target, &new_link)?;
    if !old_target.is_some_and(|old_target| is_generation_path(&old_target)) && has_entry(&link)? {
        let renamed = rename_foreign_database(&link)?;
        warn!(
            from = %link.display(),
            to = %renamed.display(),
            "renamed a file that is not this node's database; to import it, upload it to /db/load"
        );
    }
    fs::rename(new_link, link)
}

/// Returns whether `target` has the form `db/N/db.sqlite`.
fn is_generation_path(target: &Path) -> bool {
    let parts = Vec::from_iter(target.iter().map(|part| part.to_str()));
    matches!(parts[..], [Some(DB_DIR), Some(number), Some(DATABASE_FILE)] if number.parse::<u64>().is_ok())
}

/// Renames the file at `path` to an unused name such as `db.sqlite.saved-1`, and returns the new path. Its WAL and its
/// journal are renamed with it, because the database may be incomplete without them.
fn rename_foreign_database(path: &Path) -> io::Result<PathBuf> {
    let renamed = find_unused_path(path)?;
    for suffix in SQLITE_FILE_SUFFIXES {
        let file = disk::sidecar_path(path, suffix);
        if has_entry(&file)? {
            fs::rename(file, disk::sidecar_path(&renamed, suffix))?;
        }
    }
    // The new name must be durable before the link takes the old name.
    disk::sync_parent_dir(path, None)?;
    Ok(renamed)
}

fn find_unused_path(path: &Path) -> io::Result<PathBuf> {
    'candidates: for number in 1_u64.. {
        let candidate = disk::sidecar_path(path, &format!(".saved-{number}"));
        for suffix in SQLITE_FILE_SUFFIXES {
            if has_entry(&disk::sidecar_path(&candidate, suffix))? {
                continue 'candidates;
            }
        }
        return Ok(candidate);
    }
    Err(ErrorKind::AlreadyExists.into())
}

/// Returns whether a directory entry exists at `path`, even if it is a dangling symbolic link.
fn has_entry(path: &Path) -> io::Result<bool> {
    match fs::symlink_metadata(path) {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}
