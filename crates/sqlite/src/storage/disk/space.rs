//! Keeps SQLite's files from growing into the disk space that is reserved for the Raft log.
//!
//! The WAL also leaves room for its checkpoint. For example, while a reader pins the WAL, inserting 50 MB grows only the
//! WAL. That space is released only after the checkpoint has grown the database file by another 50 MB.

use std::cell::Cell;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::storage::disk::floor::{fits_above_floor, measure_free_bytes};

/// Bytes that a thread may append to files between two free space checks.
const SPACE_CHECK_INTERVAL_BYTES: u64 = 1 << 20;

/// Bytes that a write transaction may append before its first free space check.
const TRANSACTION_UNCHECKED_BYTES: u64 = 4 << 20;

/// Bytes of the reserve that even a checkpoint leaves free, so that the node can store votes and state files.
const CHECKPOINT_SPARE_BYTES: u64 = 1 << 20;

/// Bytes of free space on each disk that are reserved for the Raft log. SQLite's files must not grow into this space.
static RESERVED_BYTES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// Bytes that this thread may append before its next free space check.
    static UNCHECKED_BYTES_LEFT: Cell<u64> = const { Cell::new(0) };
}

/// Reserves the last `bytes` of free space on each disk for the Raft log.
///
/// Without a reserve, a single statement could fill the disk. The next log append would then fail and stop the node.
pub fn reserve_free_space(bytes: u64) {
    RESERVED_BYTES.store(bytes, Ordering::Relaxed);
}

/// Marks the start of a write transaction on this thread.
///
/// A transaction may append [`TRANSACTION_UNCHECKED_BYTES`] before its first free space check, so a small transaction
/// can use the reserve, as far as [`reserve_for_wal`] allows.
pub(crate) fn begin_transaction() {
    UNCHECKED_BYTES_LEFT.set(TRANSACTION_UNCHECKED_BYTES);
}

/// Marks the end of this thread's write transaction, so that the next append to a file checks the free space.
pub(crate) fn end_transaction() {
    UNCHECKED_BYTES_LEFT.set(0);
}

/// Returns whether a file in `dir` may grow by `bytes` without using the space reserved for the Raft log. To keep
/// writes cheap, this calls `statvfs` only about once per MiB.
pub fn try_claim_space(dir: &Path, bytes: u64) -> bool {
    if let Some(left) = UNCHECKED_BYTES_LEFT.get().checked_sub(bytes) {
        UNCHECKED_BYTES_LEFT.set(left);
        return true;
    }
    let reserved = RESERVED_BYTES.load(Ordering::Relaxed);
    let has_space =
        fits_above_floor(dir, bytes) && (reserved == 0 || measure_free_bytes(dir) >= reserved.saturating_add(bytes));
    if has_space {
        UNCHECKED_BYTES_LEFT.set(SPACE_CHECK_INTERVAL_BYTES);
    }
    has_space
}

/// Returns how much more free space a new file of `bytes` bytes in `dir` needs, so that it leaves the reserve free.
pub fn measure_missing_bytes(dir: &Path, bytes: u64) -> u64 {
    let needed = RESERVED_BYTES.load(Ordering::Relaxed).saturating_add(bytes);
    needed.saturating_sub(measure_free_bytes(dir))
}

/// Returns the part of the reserve that a WAL of `wal_bytes` bytes must leave free, even for small transactions. A short
/// WAL can thus record a DELETE on a nearly full disk, but a pinned WAL cannot use up the reserve bit by bit.
pub fn reserve_for_wal(wal_bytes: u64) -> u64 {
    RESERVED_BYTES.load(Ordering::Relaxed).min(wal_bytes)
}

/// Returns by how many bytes a WAL in `dir` may grow before the next call. It has `wal_bytes` bytes, and its checkpoint
/// needs `checkpoint_bytes`.
pub(crate) fn measure_wal_allowance(dir: &Path, wal_bytes: u64, checkpoint_bytes: u64) -> u64 {
    if !fits_above_floor(dir, checkpoint_bytes) {
        return 0;
    }
    let surplus = measure_free_bytes(dir).saturating_sub(checkpoint_bytes + reserve_for_wal(wal_bytes));
    // Each new byte can also add a byte to the checkpoint and to the reserve.
    (surplus / 3).min(SPACE_CHECK_INTERVAL_BYTES)
}

/// Returns whether a checkpoint that grows the database file in `dir` by `bytes` can complete by using the reserve. It
/// may then do so, because nothing else releases the space of the WAL.
pub(crate) fn fits_checkpoint(dir: &Path, bytes: u64) -> bool {
    fits_above_floor(dir, bytes) && measure_free_bytes(dir) >= bytes + CHECKPOINT_SPARE_BYTES
}
