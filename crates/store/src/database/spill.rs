//! Buffers data on disk for a slow reader.
//!
//! A transfer, a backup or a query that waits for its reader keeps a snapshot open, which makes the WAL grow. It can
//! *spill* instead: it writes the rest of its output to a [`SpillFile`] at disk speed, releases the snapshot, and serves
//! the reader from that file.

use std::io;
use std::os::unix::fs::FileExt;

use sqlite::TemporaryFile;
use sqlite::storage::disk::IncrementalSync;

use crate::database::budget::DiskClaim;

/// A temporary file that counts toward the node's disk budget. It is unlinked, so it disappears when it is dropped or
/// the process exits.
pub struct SpillFile {
    file: TemporaryFile,
    claim: DiskClaim,
    bytes: u64,
    incremental_sync: IncrementalSync,
    has_lost_data: bool,
}

impl SpillFile {
    pub(crate) fn create(claim: DiskClaim) -> io::Result<Self> {
        Ok(Self {
            file: sqlite::create_unlinked_file(claim.dir())?,
            claim,
            bytes: 0,
            incremental_sync: IncrementalSync::default(),
            has_lost_data: false,
        })
    }

    /// Returns the size of the file.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Appends `data`. Blocks on the disk.
    ///
    /// # Errors
    ///
    /// Returns [`io::ErrorKind::StorageFull`] if the disk budget or the disk is exhausted. The earlier data then
    /// remains readable. After a failed fsync, [`Self::read`] fails too.
    pub fn append(&mut self, data: &[u8]) -> io::Result<()> {
        let bytes = data.len() as u64;
        if !self.claim.try_add_spill(bytes) {
            return Err(io::Error::new(
                io::ErrorKind::StorageFull,
                "the disk budget is exhausted",
            ));
        }
        let written = self.file.write_all_at(data, self.bytes).and_then(|()| {
            let synced = self.incremental_sync.record_write(&self.file, data.len());
            synced.inspect_err(|_| self.has_lost_data = true)
        });
        match written {
            Ok(()) => self.bytes += bytes,
            Err(_) => self.claim.remove_spill(bytes),
        }
        written
    }

    /// Reads `bytes_max` bytes at `offset`, or fewer at the end of the file. Blocks on the disk.
    pub fn read(&self, offset: u64, bytes_max: usize) -> io::Result<Vec<u8>> {
        if self.has_lost_data {
            return Err(io::Error::other("an fsync of the temporary file has failed"));
        }
        let left = usize::try_from(self.bytes.saturating_sub(offset)).unwrap_or(usize::MAX);
        let mut data = vec![0; bytes_max.min(left)];
        self.file.read_exact_at(&mut data, offset)?;
        Ok(data)
    }
}

impl Drop for SpillFile {
    fn drop(&mut self) {
        self.claim.remove_spill(self.bytes);
    }
}
