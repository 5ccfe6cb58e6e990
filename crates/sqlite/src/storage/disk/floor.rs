//! Stops the files of one directory from filling the disk.
//!
//! An undo or a restore drill works on a private copy of the database, and cannot know in advance how much more space
//! it needs. The reserve for the Raft log is not enough to protect the node, which rejects writes long before that. A
//! [`SpaceFloor`] therefore makes the disk look full to the files below the copy's directory, while the node's own
//! files can still grow.

use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;

#[cfg(test)]
mod tests;

static FLOORS: RwLock<Vec<Arc<Floor>>> = RwLock::new(Vec::new());

struct Floor {
    dir: PathBuf,
    free_bytes_min: u64,
    is_reached: AtomicBool,
}

/// Until this is dropped, the files below one directory do not grow into the last free bytes of their disk.
pub struct SpaceFloor(Arc<Floor>);

impl SpaceFloor {
    /// Makes the files below `dir` leave `free_bytes_min` bytes free. SQLite's files do so automatically, and other
    /// files need a [`FloorWriter`].
    pub fn install(dir: &Path, free_bytes_min: u64) -> Self {
        let floor = Arc::new(Floor {
            dir: dir.to_owned(),
            free_bytes_min,
            is_reached: AtomicBool::new(false),
        });
        FLOORS.write().push(Arc::clone(&floor));
        Self(floor)
    }
}

impl Drop for SpaceFloor {
    fn drop(&mut self) {
        FLOORS.write().retain(|floor| !Arc::ptr_eq(floor, &self.0));
    }
}

fn find_floor(dir: &Path) -> Option<Arc<Floor>> {
    FLOORS.read().iter().find(|floor| dir.starts_with(&floor.dir)).cloned()
}

/// Returns whether a [`SpaceFloor`] covers `dir`, and has kept a file from growing. This identifies the cause of a
/// failure, regardless of which layers have converted the error.
pub fn has_reached_floor(dir: &Path) -> bool {
    find_floor(dir).is_some_and(|floor| floor.is_reached.load(Ordering::Relaxed))
}

/// Returns whether a file in `dir` may grow by `bytes`, which is always the case unless a [`SpaceFloor`] covers `dir`.
pub(super) fn fits_above_floor(dir: &Path, bytes: u64) -> bool {
    let Some(floor) = find_floor(dir) else { return true };
    let fits = measure_free_bytes(dir) >= floor.free_bytes_min.saturating_add(bytes);
    floor.is_reached.fetch_or(!fits, Ordering::Relaxed);
    fits
}

/// Fails like a full disk unless a file in `dir` may grow by `bytes`.
pub(crate) fn check_floor(dir: &Path, bytes: usize) -> io::Result<()> {
    if fits_above_floor(dir, bytes as u64) {
        Ok(())
    } else {
        Err(ErrorKind::StorageFull.into())
    }
}

pub(super) fn measure_free_bytes(dir: &Path) -> u64 {
    // If `statvfs` fails, allow the write. The write itself will fail if the disk is full.
    rustix::fs::statvfs(dir).map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Appends to a file, but fails with [`ErrorKind::StorageFull`] at the [`SpaceFloor`] of its directory.
pub struct FloorWriter<'d, W> {
    dir: &'d Path,
    file: W,
}

impl<'d, W: Write> FloorWriter<'d, W> {
    /// Wraps `file`, which is in `dir`.
    pub fn new(dir: &'d Path, file: W) -> Self {
        Self { dir, file }
    }
}

impl<W: Write> Write for FloorWriter<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        check_floor(self.dir, bytes.len())?;
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
