//! The suite's temporary directory. It is deleted when the suite exits, or by a later run if the suite was killed.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result};

use crate::shell;

const WORK_DIR_PREFIX: &str = "quorlite-chaos-";

/// Minimum age of a work directory that another run may delete. A newer directory may belong to a suite that has not
/// locked it yet.
const STALE_DIR_AGE_MIN: Duration = Duration::from_secs(60);

/// Where the logs and data of a failed run are saved.
const ARTIFACTS_DIR: &str = "target/suite";

/// A temporary directory that is locked while its suite is running.
pub struct WorkDir {
    path: PathBuf,
    _lock: File,
}

impl WorkDir {
    /// Creates and locks a new work directory, and deletes any work directories that killed runs left behind.
    pub fn new() -> Result<WorkDir> {
        let parent = std::env::temp_dir();
        remove_stale_dirs(&parent);
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
        let path = parent.join(format!("{WORK_DIR_PREFIX}{}", since.as_nanos()));
        std::fs::create_dir(&path).with_context(|| format!("could not create {}", path.display()))?;
        let lock = File::create(path.join("lock"))?;
        lock.try_lock().context("could not lock the work directory")?;
        Ok(WorkDir { path, _lock: lock })
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Saves the logs and data of a failed run, and returns their location.
    pub fn save_artifacts(&self, name: &str, nodes: usize) -> Result<PathBuf> {
        let to = Path::new(ARTIFACTS_DIR).join(name);
        std::fs::create_dir_all(&to)?;
        for node in 1..=nodes {
            let node_dir = self.path.join(format!("n{node}"));
            let copy = |from: PathBuf, name: String| -> Result<()> {
                let to = to.join(name);
                if from.exists() {
                    shell::run(&[
                        "cp",
                        "-a",
                        "--sparse=always",
                        &from.to_string_lossy(),
                        &to.to_string_lossy(),
                    ])?;
                }
                Ok(())
            };
            copy(self.path.join(format!("n{node}.log")), format!("n{node}.log"))?;
            copy(node_dir.join("mount/disk"), format!("n{node}.disk"))?;
            copy(node_dir.join("shadow"), format!("n{node}.shadow"))?;
        }
        Ok(to)
    }
}

impl Drop for WorkDir {
    fn drop(&mut self) {
        for entry in std::fs::read_dir(&self.path).into_iter().flatten().flatten() {
            for mount in ["mount", "shadow"] {
                let path = entry.path().join(mount);
                if path.is_dir() {
                    // This fails harmlessly if the path is not a mount point.
                    shell::succeeds(&["umount", "-l", &path.to_string_lossy()]);
                }
            }
        }
        _ = std::fs::remove_dir_all(&self.path);
    }
}

/// Deletes the work directories that earlier runs left behind in `parent`. Nothing needs to be unmounted, because a
/// run's mounts disappear with its mount namespace.
fn remove_stale_dirs(parent: &Path) {
    for entry in std::fs::read_dir(parent).into_iter().flatten().flatten() {
        let is_work_dir = entry.file_name().to_string_lossy().starts_with(WORK_DIR_PREFIX);
        let age = entry
            .metadata()
            .and_then(|metadata| metadata.modified())
            .ok()
            .and_then(|at| at.elapsed().ok());
        if !is_work_dir || age.is_none_or(|age| age < STALE_DIR_AGE_MIN) {
            continue;
        }
        let lock = File::open(entry.path().join("lock"));
        if lock.is_ok_and(|lock| lock.try_lock().is_ok()) {
            _ = std::fs::remove_dir_all(entry.path());
        }
    }
}
