//! Models one SQLite file: its synced content, its unsynced changes, and what survives a power loss.
//!
//! Data persists in 512-byte sectors, in any order. Size changes persist in order, as on a journaling file system. If a
//! new size persists but the data does not, the gap reads as zeros. For example, an unsynced 1,024-byte overwrite can
//! survive completely, not at all, or in just one of its two sectors.

use std::collections::BTreeMap;

use crate::bit_rot::{BLOCK_BYTES, CorruptionKind, FLIPPED_BITS_MAX};
use crate::corruption::Trust;
use crate::rng::SeededRng;

/// The unit in which unsynced data persists.
const SECTOR_BYTES: usize = 512;

/// A file's content and its changes since the last fsync.
#[derive(Debug, Clone, Default)]
pub struct FileImage {
    synced: Vec<u8>,
    current: Vec<u8>,
    /// The changes since the last fsync, in order.
    changes: Vec<Change>,
    /// Set after a failed fsync. Linux marks the dirty pages as clean in that case, so later fsyncs do not write them.
    has_failed_sync: bool,
    /// The injected corruptions, which may have been overwritten since.
    corruptions: Vec<CorruptBytes>,
    /// What the latest write of a whole block has replaced, by offset.
    replaced_blocks: BTreeMap<usize, Vec<u8>>,
}

/// The bytes that an injected corruption has left in a file.
#[derive(Debug, Clone)]
struct CorruptBytes {
    offset: usize,
    bytes: Vec<u8>,
    trust: Trust,
}

#[derive(Debug, Clone)]
enum Change {
    Write { offset: usize, bytes: Vec<u8> },
    Size(usize),
}

/// Which unsynced changes survive a power loss.
#[derive(Debug, Clone, Copy)]
enum SurvivingChanges {
    Nothing,
    Everything,
    /// Only a prefix of the changes survives.
    Prefix,
    /// Each sector independently keeps its content as of a random point in the sequence of changes.
    Torn,
}

impl FileImage {
    /// Creates a file whose content is fully synced.
    pub fn synced(bytes: Vec<u8>) -> FileImage {
        FileImage {
            current: bytes.clone(),
            synced: bytes,
            ..FileImage::default()
        }
    }

    /// Returns the content that a reader sees.
    pub fn current(&self) -> &[u8] {
        &self.current
    }

    /// Writes `bytes` at `offset`.
    pub fn write(&mut self, offset: usize, bytes: &[u8]) {
        if let Some(replaced) = self.current.get(offset..offset + BLOCK_BYTES)
            && bytes.len() == BLOCK_BYTES
        {
            self.replaced_blocks.insert(offset, replaced.to_vec());
        }
        write_at(&mut self.current, offset, bytes);
        self.changes.push(Change::Write {
            offset,
            bytes: bytes.to_vec(),
        });
    }

    /// Truncates or extends the file.
    pub fn resize(&mut self, size: usize) {
        self.current.resize(size, 0);
        self.changes.push(Change::Size(size));
    }

    /// Makes all changes durable, unless an earlier fsync failed.
    pub fn sync(&mut self) {
        if self.has_failed_sync {
            return;
        }
        self.changes.clear();
        self.synced.clone_from(&self.current);
    }

    /// Simulates a failed fsync: later fsyncs do not make the pending changes durable.
    pub fn fail_sync(&mut self) {
        self.has_failed_sync = !self.changes.is_empty();
    }

    /// Permanently corrupts the file, and treats the result as synced. Returns false if the file is too short.
    pub fn corrupt(&mut self, kind: CorruptionKind, rng: &mut SeededRng) -> bool {
        let size = self.current.len();
        let blocks = size / BLOCK_BYTES;
        let hit = match kind {
            CorruptionKind::BitFlips if size == 0 => return false,
            CorruptionKind::BitFlips => {
                let start = rng.index(size);
                for _ in 0..=rng.below(FLIPPED_BITS_MAX) {
                    let offset = (start + rng.index(64)).min(size - 1);
                    self.current[offset] ^= 1 << rng.below(8);
                }
                start..(start + 64).min(size)
            }
            CorruptionKind::MisdirectedWrite if blocks < 2 => return false,
            CorruptionKind::MisdirectedWrite => {
                let source = rng.index(blocks);
                let hit = (source + 1 + rng.index(blocks - 1)) % blocks;
                let block = source * BLOCK_BYTES..(source + 1) * BLOCK_BYTES;
                self.current.copy_within(block, hit * BLOCK_BYTES);
                hit * BLOCK_BYTES..(hit + 1) * BLOCK_BYTES
            }
        };
        self.record_corruption(hit.start, self.current[hit].to_vec());
        self.synced.clone_from(&self.current);
        self.changes.clear();
        true
    }

    /// Permanently replaces existing bytes at `offset`, while the file is open. Unlike [`Self::corrupt`], this syncs
    /// nothing.
    pub fn overwrite(&mut self, offset: usize, bytes: &[u8]) {
        for content in [&mut self.current, &mut self.synced] {
            if let Some(hit) = content.get_mut(offset..offset + bytes.len()) {
                hit.copy_from_slice(bytes);
            }
        }
        self.record_corruption(offset, bytes.to_vec());
    }

    fn record_corruption(&mut self, offset: usize, bytes: Vec<u8>) {
        let trust = Trust::Successes;
        self.corruptions.push(CorruptBytes { offset, bytes, trust });
    }

    /// Returns what the block at `offset` would contain if its latest write had been lost, unless it has never been
    /// overwritten.
    pub fn stale_block(&self, offset: usize) -> Option<&[u8]> {
        self.replaced_blocks.get(&offset).map(Vec::as_slice)
    }

    /// Returns the trust that the injected corruptions allow, as far as they have not been durably overwritten.
    pub fn trust(&self) -> Trust {
        let is_present = |corruption: &&CorruptBytes| {
            let range = corruption.offset..corruption.offset + corruption.bytes.len();
            [&self.synced, &self.current]
                .iter()
                .any(|content| content.get(range.clone()) == Some(&corruption.bytes))
        };
        let present = self.corruptions.iter().filter(is_present);
        present.map(|corruption| corruption.trust).min().unwrap_or(Trust::Full)
    }

    /// Records that the page checksums no longer reveal the injected corruptions.
    pub fn accept_corruptions(&mut self) {
        for corruption in &mut self.corruptions {
            corruption.trust = Trust::Nothing;
        }
    }

    /// Permanently truncates the file to `size` bytes.
    pub fn truncate_durably(&mut self, size: usize) {
        self.current.truncate(size);
        self.synced.clone_from(&self.current);
        self.changes.clear();
    }

    /// Simulates a power loss, which keeps a random part of the unsynced changes.
    pub fn lose_power(&mut self, rng: &mut SeededRng) {
        let kept = rng.weighted(&[
            (3, SurvivingChanges::Nothing),
            (2, SurvivingChanges::Everything),
            (2, SurvivingChanges::Prefix),
            (3, SurvivingChanges::Torn),
        ]);
        let count = self.changes.len();
        let survivor = match kept {
            SurvivingChanges::Nothing => std::mem::take(&mut self.synced),
            SurvivingChanges::Everything => std::mem::take(&mut self.current),
            SurvivingChanges::Prefix => {
                let kept = rng.index(count + 1);
                self.replay_changes(kept, &mut |_| kept)
            }
            SurvivingChanges::Torn => {
                let sizes = rng.index(count + 1);
                self.replay_changes(sizes, &mut |_| rng.index(count + 1))
            }
        };
        *self = FileImage {
            corruptions: std::mem::take(&mut self.corruptions),
            ..FileImage::synced(survivor)
        };
    }

    /// Rebuilds the file by applying a part of the unsynced changes to the synced content. `sizes` is the number of
    /// changes whose effect on the file size survives. `version(sector)` is the number of changes whose data survives
    /// in that sector.
    fn replay_changes(&self, sizes: usize, version: &mut dyn FnMut(usize) -> usize) -> Vec<u8> {
        let mut file = self.synced.clone();
        let mut versions = BTreeMap::new();
        for (at, change) in self.changes.iter().enumerate() {
            match change {
                Change::Size(size) if at < sizes => file.resize(*size, 0),
                Change::Size(_) => {}
                Change::Write { offset, bytes } => {
                    if at < sizes && file.len() < offset + bytes.len() {
                        file.resize(offset + bytes.len(), 0);
                    }
                    for (start, part) in split_into_sectors(*offset, bytes) {
                        let sector = start / SECTOR_BYTES;
                        let kept = *versions.entry(sector).or_insert_with(|| version(sector));
                        if at < kept && start < file.len() {
                            let part = &part[..part.len().min(file.len() - start)];
                            file[start..start + part.len()].copy_from_slice(part);
                        }
                    }
                }
            }
        }
        file
    }
}

/// Splits a write of `bytes` at `offset` into parts that do not cross a sector boundary. Returns each part with its
/// file offset.
fn split_into_sectors(offset: usize, bytes: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    let mut start = offset;
    let mut rest = bytes;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let remaining = SECTOR_BYTES - start % SECTOR_BYTES;
        let (part, after) = rest.split_at(remaining.min(rest.len()));
        let item = (start, part);
        start += part.len();
        rest = after;
        Some(item)
    })
}

fn write_at(file: &mut Vec<u8>, offset: usize, bytes: &[u8]) {
    let end = offset + bytes.len();
    if file.len() < end {
        file.resize(end, 0);
    }
    file[offset..end].copy_from_slice(bytes);
}

#[cfg(test)]
mod tests;
