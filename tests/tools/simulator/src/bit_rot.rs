//! Corrupts the Raft log while its machine is down, with bit flips and misdirected writes.
//!
//! The tail of the log, including the last batch, is never corrupted. Recovery could not distinguish corruption there
//! from an incomplete write that was never synced.

use std::collections::BTreeMap;

use raft_log::recovery::{self, LogCheckItem};
use raft_log::testing::MemDisk;

use crate::rng::SeededRng;

/// Minimum number of bytes at the end of the log that are never corrupted. This is enough for a few batches of the
/// workload's log entries.
const INTACT_TAIL_BYTES: usize = 8 * 1024;

/// Maximum number of bits flipped per fault.
pub const FLIPPED_BITS_MAX: u64 = 4;

/// The size of a disk block. A misdirected write overwrites one block.
pub const BLOCK_BYTES: usize = 4096;

/// A kind of disk corruption.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CorruptionKind {
    /// Up to [`FLIPPED_BITS_MAX`] nearby bits flip, as in a bad sector.
    BitFlips,
    /// One block is overwritten with the content of another.
    MisdirectedWrite,
}

/// A log segment's file name and its used length, which is the offset in bytes of the end of its last record.
type Segment = (String, usize);

/// Corrupts the log on `disk`. Returns false if the log is too short.
pub fn corrupt_log(disk: &MemDisk, kind: CorruptionKind, rng: &mut SeededRng) -> bool {
    corrupt_segments(disk, &used_segments(disk), kind, rng)
}

/// Returns the log's segments that contain records, in order, each with its used length.
///
/// A recycled segment file has stale data after its last record. Log recovery detects a corrupt record only if later
/// records prove that it was synced, and stale data is no such proof. The used length therefore excludes the stale
/// data.
fn used_segments(disk: &MemDisk) -> Vec<Segment> {
    let mut ends = BTreeMap::new();
    let checked = recovery::check(disk, &mut |item| {
        if let LogCheckItem::Record(file, offset, record) = item {
            ends.insert(file.to_owned(), offset as usize + record.bytes.len());
        }
    });
    checked.map_or_else(|_| Vec::new(), |_| ends.into_iter().collect())
}

fn corrupt_segments(disk: &MemDisk, segments: &[Segment], kind: CorruptionKind, rng: &mut SeededRng) -> bool {
    let used: usize = segments.iter().map(|(_, used)| used).sum();
    let mut limit = used.saturating_sub(INTACT_TAIL_BYTES);
    let mut start = 0;
    for (name, used) in segments {
        if start + used > limit {
            limit = limit.min(start + disk.last_fsync_start_offset(name));
        }
        start += used;
    }
    if limit == 0 {
        return false;
    }
    match kind {
        CorruptionKind::BitFlips => flip_bits(disk, segments, limit, rng),
        CorruptionKind::MisdirectedWrite => misdirect_write(disk, segments, limit, rng),
    }
}

/// Flips a few bits within the first `limit` bytes of the log, treating the used parts of `segments` as one sequence of
/// bytes.
fn flip_bits(disk: &MemDisk, segments: &[Segment], limit: usize, rng: &mut SeededRng) -> bool {
    let start = rng.index(limit);
    for _ in 0..=rng.below(FLIPPED_BITS_MAX) {
        let mut offset = (start + rng.index(64)).min(limit - 1);
        for (name, used) in segments {
            if offset < *used {
                disk.flip_bit(name, offset, u8::try_from(rng.below(8)).unwrap_or(0));
                break;
            }
            offset -= used;
        }
    }
    true
}

/// Overwrites a block within the first `limit` bytes of the log with the content of another block. Returns false if the
/// log is too short.
fn misdirect_write(disk: &MemDisk, segments: &[Segment], limit: usize, rng: &mut SeededRng) -> bool {
    let mut blocks = Vec::new();
    let mut targets = 0;
    let mut before = 0;
    for (name, used) in segments {
        for offset in (0..*used).step_by(BLOCK_BYTES) {
            blocks.push((name, offset));
            if before + offset + BLOCK_BYTES <= limit {
                targets = blocks.len();
            }
        }
        before += used;
    }
    if targets == 0 || blocks.len() < 2 {
        return false;
    }
    let target = rng.index(targets);
    let (name, offset) = blocks[target];
    let (source, from) = blocks[(target + 1 + rng.index(blocks.len() - 1)) % blocks.len()];
    let bytes = disk.file_content(source);
    disk.overwrite(name, offset, &bytes[from..bytes.len().min(from + BLOCK_BYTES)]);
    true
}

#[cfg(test)]
mod tests;
