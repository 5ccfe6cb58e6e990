//! Writes certificates, users and settings atomically and durably, with permissions that do not depend on the umask.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use common::setup_directory::DEFINITION_FILE;

use crate::process::file_error;

pub(super) const PUBLIC_MODE: u32 = 0o644;
pub(super) const SECRET_MODE: u32 = 0o600;
const PRIVATE_DIRECTORY_MODE: u32 = 0o700;

pub(super) fn is_setup_directory(dir: &Path) -> bool {
    dir.join(DEFINITION_FILE).exists()
}

/// Excludes other commands until the returned file is closed. Two commands could otherwise each create a CA, or lose
/// each other's users.
pub(super) fn lock_directory(dir: &Path) -> Result<File> {
    let file = File::open(dir).map_err(file_error("open", dir))?;
    file.lock().map_err(file_error("lock", dir))?;
    Ok(file)
}

/// Returns the target if `path` is a symbolic link, so that a write replaces the target and keeps the link.
pub(super) fn resolve_links(path: &Path) -> Result<PathBuf> {
    if path.is_symlink() {
        fs::canonicalize(path).map_err(file_error("resolve", path))
    } else {
        Ok(path.to_owned())
    }
}

pub(super) fn parent_directory(path: &Path) -> &Path {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

pub(super) fn read_text(path: &Path) -> Result<String> {
    common::text::read_file(path).map_err(file_error("read", path))
}

/// Returns the content of a file, or `None` if it does not exist.
pub(super) fn read_if_exists(path: &Path) -> Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(file_error("read", path)),
    }
}

/// Returns the paths in `dir`, in sorted order.
pub(super) fn list_directory(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(dir).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut paths: Vec<PathBuf> = entries.map_err(file_error("list", dir))?;
    paths.sort();
    Ok(paths)
}

/// Returns the hidden name under which `path` is prepared. The name is fixed, so the next run removes whatever an
/// interrupted run has left there.
pub(super) fn staging_path(path: &Path) -> PathBuf {
    let mut name = OsString::from(".");
    name.push(path.file_name().unwrap_or_default());
    name.push(".new");
    path.with_file_name(name)
}

/// Replaces a file atomically, because a running node may reload it at any time. Does not touch a file that
/// already has this content and mode.
pub(super) fn write_atomically(path: &Path, content: &[u8], mode: u32) -> Result<()> {
    let has_mode = fs::metadata(path).is_ok_and(|file| file.permissions().mode() & 0o777 == mode);
    if has_mode && fs::read(path).is_ok_and(|current| current == content) {
        return Ok(());
    }
    replace_file(path, content, |file| file.set_permissions(Permissions::from_mode(mode)))
}

/// Replaces a file atomically, and keeps its owner, group and mode. For example, the service must still be able to read
/// a users file that root has edited. A new file is accessible only to its owner.
pub(super) fn write_keeping_access(path: &Path, content: &[u8]) -> Result<()> {
    let old = match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return write_atomically(path, content, SECRET_MODE),
        found => found.map_err(file_error("read", path))?,
    };
    ensure!(old.is_file(), "{} is not a regular file", path.display());
    replace_file(path, content, |file| {
        let new = file.metadata()?;
        if (new.uid(), new.gid()) != (old.uid(), old.gid()) {
            fchown(file, Some(old.uid()), Some(old.gid())).map_err(|error| {
                io::Error::other(format!(
                    "could not keep the file's owner and group: {error}; run the command as root"
                ))
            })?;
        }
        file.set_permissions(old.permissions())
    })
}

fn replace_file(path: &Path, content: &[u8], set_access: impl FnOnce(&File) -> io::Result<()>) -> Result<()> {
    let staged = staging_path(path);
    let write = || {
        ignore_not_found(fs::remove_file(&staged))?;
        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(SECRET_MODE)
            .open(&staged)?;
        set_access(&file)?;
        file.write_all(content)?;
        file.sync_all()?;
        rename_durably(&staged, path)
    };
    write().map_err(file_error("write", path))
}

/// Deletes a file if it exists, and any copy that an interrupted write has left.
pub(super) fn remove_durably(path: &Path) -> Result<()> {
    for path in [&staging_path(path), path] {
        ignore_not_found(fs::remove_file(path).and_then(|()| sync_parent(path))).map_err(file_error("remove", path))?;
    }
    Ok(())
}

/// Creates a directory and its parents if necessary, and makes the directory accessible only to its owner.
pub(super) fn create_private_directory(path: &Path) -> Result<()> {
    let create = || {
        DirBuilder::new()
            .recursive(true)
            .mode(PRIVATE_DIRECTORY_MODE)
            .create(path)?;
        fs::set_permissions(path, Permissions::from_mode(PRIVATE_DIRECTORY_MODE))?;
        sync_parent(path)
    };
    create().map_err(file_error("create", path))
}

/// Creates a private directory that appears only after `fill` has written all of its files.
pub(super) fn create_directory_atomically(path: &Path, fill: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    let staged = staging_path(path);
    ignore_not_found(fs::remove_dir_all(&staged)).map_err(file_error("remove", &staged))?;
    create_private_directory(&staged)?;
    fill(&staged)?;
    rename_durably(&staged, path).map_err(file_error("create", path))
}

fn rename_durably(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(to)
}

fn sync_parent(path: &Path) -> io::Result<()> {
    File::open(parent_directory(path))?.sync_all()
}

fn ignore_not_found(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}
