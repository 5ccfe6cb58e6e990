//! Keeps SQLite's files from growing into the disk space that is reserved for the Raft log.

use std::cell::Cell;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

/// Bytes that a thread may append to files between two free space checks.
const SPACE_CHECK_INTERVAL_BYTES: u64 = 1 << 20;

/// Bytes that a write transaction may append before its first free space check.
const TRANSACTION_UNCHECKED_BYTES: u64 = 4 << 20;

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
/// can be applied as long as the disk has any space left.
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
    // If `statvfs` fails, allow the write. The write itself will fail if the disk is full.
    let has_space = reserved == 0
        || rustix::fs::statvfs(dir).map_or(true, |disk| {
            disk.f_bavail.saturating_mul(disk.f_frsize) >= reserved.saturating_add(bytes)
        });
    if has_space {
        UNCHECKED_BYTES_LEFT.set(SPACE_CHECK_INTERVAL_BYTES);
    }
    has_space
}
