//! Fsyncs a large file in chunks while it is being written.

use std::fs::File;
use std::io;

/// Number of written bytes that makes [`IncrementalSync`] fsync the file.
const SYNC_CHUNK_BYTES: usize = 2 << 20;

/// Fsyncs a large file incrementally while it is being written, to avoid stalling other fsyncs on the same disk.
///
/// An fsync writes all of a file's dirty pages, and other fsyncs on the disk wait for it: about 250 ms per gigabyte.
/// Syncing in chunks limits that stall to 10 ms and barely increases the total time
/// (docs/internals/design-decisions.md#build-network-and-file-optimizations).
#[derive(Debug, Default)]
pub struct IncrementalSync {
    unsynced_bytes: usize,
}

impl IncrementalSync {
    /// Records that `bytes` were written to `file`, and fsyncs the file once a full chunk has accumulated.
    ///
    /// # Errors
    ///
    /// If the fsync fails, the file's content must not be used.
    pub fn record_write(&mut self, file: &File, bytes: usize) -> io::Result<()> {
        self.unsynced_bytes += bytes;
        if self.unsynced_bytes < SYNC_CHUNK_BYTES {
            return Ok(());
        }
        self.unsynced_bytes = 0;
        file.sync_data()
    }
}
