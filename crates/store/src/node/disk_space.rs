//! Monitors the free space on the data directory's disk.
//!
//! Writes that grow the database are rejected when free space falls below a watermark, before the disk is actually full.
//! All replicas store the same data, so their disks tend to fill up at the same time. Other writes are still accepted
//! while they are safe, so that an operator can delete data.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::config::Config;
use crate::error::Error;

/// Disk space that SQLite may use for a write without checking the free space, with a margin for other files.
const SMALL_WRITE_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Free space as last measured.
pub(crate) struct DiskSpace {
    dir: PathBuf,
    watermark: u64,
    /// The log may need a new segment for any write, and the node stops if that fails.
    log_segment_bytes: u64,
    free: AtomicU64,
}

impl DiskSpace {
    pub(crate) fn new(config: &Config) -> Self {
        let disk_space = Self {
            dir: config.dir.clone(),
            watermark: config.disk_watermark,
            log_segment_bytes: config.log.segment_bytes,
            free: AtomicU64::new(u64::MAX),
        };
        disk_space.update();
        disk_space
    }

    /// Returns whether free space is below the watermark.
    pub(crate) fn is_full(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.watermark
    }

    /// Returns the error for a write that is rejected because the disk [is full](Self::is_full).
    pub(crate) fn full_error(&self) -> Error {
        Error::DiskFull {
            free: self.free.load(Ordering::Relaxed),
            watermark: self.watermark,
        }
    }

    /// Returns whether the disk certainly has room for the log entry and the WAL frames of a small write whose command
    /// has `command_bytes` bytes. SQLite checks the space for a larger write as it writes the frames.
    pub(crate) fn fits_small_write(&self, command_bytes: usize) -> bool {
        self.update();
        self.free.load(Ordering::Relaxed) >= self.log_segment_bytes + SMALL_WRITE_BYTES_MAX + command_bytes as u64
    }

    /// Returns the number of free bytes above the watermark, or 0 if free space is below the watermark.
    pub(crate) fn headroom_bytes(&self) -> u64 {
        self.free.load(Ordering::Relaxed).saturating_sub(self.watermark)
    }

    /// Measures the free space.
    pub(crate) fn update(&self) {
        if let Ok(stat) = rustix::fs::statvfs(&self.dir) {
            let free = stat.f_bavail.saturating_mul(stat.f_frsize);
            self.free.store(free, Ordering::Relaxed);
        }
    }
}
