//! Executes a [`Plan`]: writes the cluster's files into the data directory.
//!
//! An interrupted installation is harmless. Only files that the cluster has or had are deleted, and the next start
//! treats the directory as it would after a crash.

use std::collections::HashMap;
use std::fs::{File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _, lchown, symlink};
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, utimensat};

use crate::Error;
use crate::chunks::ChunkCache;
use crate::cluster::{ClusterClient, log_message};
use crate::copy::LocalCopy;
use crate::database::{AUXILIARY_SUFFIXES, with_suffix};
use crate::manifest::{Entry, EntryKind, Manifest, STATE_DIR, is_same_content};
use crate::plan::Plan;

/// Maximum number of paths that are listed in a message.
const LISTED_PATHS_MAX: usize = 20;

/// Writes files from the cluster to a directory.
pub struct Installer<'i> {
    /// The directory to write to.
    pub root: &'i Path,
    /// The connection for downloading chunks.
    pub cluster: &'i ClusterClient,
    /// The source of ordinary files.
    pub cache: &'i ChunkCache,
    /// The source of databases.
    pub copy: &'i LocalCopy,
}

impl Installer<'_> {
    /// Changes the directory, which currently matches `local`, to match `plan.target`. Updates the `stamp` of each
    /// entry in `plan.target` to describe the installed file.
    pub fn install(&self, local: &Manifest, plan: &mut Plan) -> Result<(), Error> {
        let is_in_place = |path: &PathBuf| match (local.get(path), plan.target.get(path)) {
            (Some(_), Some(_)) if plan.adopted.contains(path) => true,
            (Some(old), Some(new)) if old.kind != EntryKind::Database && old.kind == new.kind => {
                old.link_group == new.link_group && is_same_content(Some(old), Some(new))
            }
            _ => false,
        };
        let (in_place, missing): (Vec<_>, Vec<_>) = plan.target.iter().partition(|(path, _)| is_in_place(path));
        let files = missing.iter().filter(|(_, entry)| entry.kind == EntryKind::File);
        self.cache
            .fetch(self.cluster, files.flat_map(|(_, entry)| &entry.chunks))?;

        for (path, entry) in local.iter().filter(|(_, entry)| entry.is_dir()) {
            // Make read-only directories writable until their content is complete. Ignore errors here, because a later
            // write to the directory would fail and report the problem.
            if entry.access.0 & 0o200 == 0 {
                let _ = std::fs::set_permissions(self.root.join(path), Permissions::from_mode(entry.access.0 | 0o200));
            }
        }
        self.move_to_kept_dir(&plan.kept, local)?;
        for (path, entry) in local.iter().rev().filter(|(path, _)| !is_in_place(path)) {
            for location in with_auxiliary_files(&self.root.join(path), entry) {
                remove_path(&location, entry).map_err(Error::file(&location))?;
            }
        }
        // A target path may still be occupied, e.g. by a socket or by a directory that contains excluded files. Move
        // such paths aside.
        let paths = missing.iter().map(|(path, _)| (*path).clone());
        let obstacles = Vec::from_iter(paths.filter(|path| self.root.join(path).symlink_metadata().is_ok()));
        self.move_to_kept_dir(&obstacles, &Manifest::new())?;

        let link_key = |entry: &Entry| entry.link_group.map(|group| (group, entry.chunks.clone()));
        let linked = in_place
            .iter()
            .filter_map(|(path, entry)| Some((link_key(entry)?, self.root.join(path))));
        let mut links: HashMap<_, _> = linked.collect();
        let databases = self.copy.live_files();
        for (path, entry) in missing {
            let location = self.root.join(path);
            if let Some(first) = link_key(entry).and_then(|key| links.get(&key)) {
                std::fs::hard_link(first, &location).map_err(Error::file(&location))?;
            } else {
                self.create(
                    &location,
                    entry,
                    path.to_str().and_then(|path| databases.get(path)).copied(),
                )?;
                links.extend(link_key(entry).map(|key| (key, location)));
            }
        }
        for (path, entry) in plan.target.iter_mut().rev() {
            let location = self.root.join(path);
            set_metadata(&location, entry).map_err(Error::file(&location))?;
        }
        Ok(())
    }

    /// Creates the file, directory or symbolic link that `entry` describes. For a database, `database` is its file ID
    /// in the local copy.
    fn create(&self, location: &Path, entry: &Entry, database: Option<i64>) -> Result<(), Error> {
        match &entry.kind {
            EntryKind::Directory => return std::fs::create_dir(location).map_err(Error::file(location)),
            EntryKind::Symlink(target) => return symlink(target, location).map_err(Error::file(location)),
            _ => {}
        }
        let created = File::options().write(true).create_new(true).mode(0o600).open(location);
        let mut file = created.map_err(Error::file(location))?;
        if let Some(id) = database {
            let copied = File::open(self.copy.local_path(id)).and_then(|mut copy| io::copy(&mut copy, &mut file));
            return copied.map(drop).map_err(Error::file(location));
        }
        for hash in &entry.chunks {
            let data = self.cache.read(self.cluster, hash)?;
            file.write_all(&data).map_err(Error::file(location))?;
        }
        Ok(())
    }

    /// Moves `paths` to a new `.quorlite/kept-TIME` directory, which is never deleted automatically.
    fn move_to_kept_dir(&self, paths: &[PathBuf], local: &Manifest) -> Result<(), Error> {
        if paths.is_empty() {
            return Ok(());
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let name = format!("kept-{}.{:06}", now.as_secs(), now.subsec_micros());
        let kept = self.root.join(STATE_DIR).join(name);
        for path in paths {
            for path in with_auxiliary_files(path, local.get(path).unwrap_or(&Entry::default())) {
                let (from, to) = (self.root.join(&path), kept.join(&path));
                if from.symlink_metadata().is_ok() {
                    let created = std::fs::create_dir_all(to.parent().unwrap_or(&kept));
                    created
                        .and_then(|()| std::fs::rename(&from, &to))
                        .map_err(Error::file(&from))?;
                }
            }
        }
        log_message(&format!(
            "moved local files that differ from the cluster's files to {}:{}",
            kept.display(),
            format_paths(paths)
        ));
        Ok(())
    }
}

/// Returns `path` and, if `entry` is a database, the paths of its auxiliary files.
fn with_auxiliary_files(path: &Path, entry: &Entry) -> Vec<PathBuf> {
    let suffixes = AUXILIARY_SUFFIXES.iter().filter(|_| entry.kind == EntryKind::Database);
    let auxiliary = suffixes.map(|suffix| with_suffix(path, suffix));
    std::iter::once(path.to_owned()).chain(auxiliary).collect()
}

/// Removes a path if it exists. A directory is not removed if it contains files that are not replicated.
fn remove_path(location: &Path, entry: &Entry) -> io::Result<()> {
    let removed = match entry.is_dir() {
        true => std::fs::remove_dir(location),
        false => std::fs::remove_file(location),
    };
    match removed {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::DirectoryNotEmpty) => Ok(()),
        removed => removed,
    }
}

/// Gives a path the owner, mode and modification time of `entry`, and updates the entry's stamp.
fn set_metadata(location: &Path, entry: &mut Entry) -> io::Result<()> {
    // Like tar and rsync, an unprivileged process preserves only what it is allowed to.
    let if_permitted = |result: io::Result<()>| match result {
        Err(error) if error.raw_os_error() == Some(libc::EPERM) && !rustix::process::geteuid().is_root() => Ok(()),
        result => result,
    };
    let inspect = || Entry::inspect(location)?.ok_or_else(|| io::Error::from(io::ErrorKind::NotFound));
    let (found, (mode, user, group)) = (inspect()?, entry.access);
    if found.access != entry.access {
        // Change the owner first, because doing so clears the setuid bit.
        if_permitted(lchown(location, Some(user), Some(group)))?;
        if !matches!(entry.kind, EntryKind::Symlink(_)) {
            if_permitted(std::fs::set_permissions(location, Permissions::from_mode(mode)))?;
        }
    }
    if found.modified != entry.modified {
        let (tv_sec, tv_nsec) = entry.modified;
        let times = Timestamps {
            last_access: Timespec { tv_sec, tv_nsec },
            last_modification: Timespec { tv_sec, tv_nsec },
        };
        if_permitted(utimensat(CWD, location, &times, AtFlags::SYMLINK_NOFOLLOW).map_err(Into::into))?;
    }
    entry.stamp = inspect()?.stamp;
    Ok(())
}

/// Reports the files in the cluster's `manifest` that could not be installed because they were still being uploaded.
pub fn log_pending_files(manifest: &Manifest, installed: &Manifest) {
    let is_missing = |path: &&PathBuf| manifest[*path].kind == EntryKind::Pending && !installed.contains_key(*path);
    let paths = Vec::from_iter(manifest.keys().filter(is_missing));
    if !paths.is_empty() {
        log_message(&format!(
            "the following files are missing because their upload had not finished:{}",
            format_paths(&paths)
        ));
    }
}

/// Formats paths for a message, each on a new line.
pub fn format_paths(paths: &[impl AsRef<Path>]) -> String {
    let listed = paths.iter().take(LISTED_PATHS_MAX);
    let mut lines: Vec<String> = listed.map(|path| format!("\n  {}", path.as_ref().display())).collect();
    if paths.len() > LISTED_PATHS_MAX {
        lines.push(format!("\n  and {} more", paths.len() - LISTED_PATHS_MAX));
    }
    lines.concat()
}
