//! Limits on the number of threads, which keep their stacks within the address space (invariant D12).
//!
//! Every thread that may run SQLite reserves [`crate::STACK_BYTES`]. The size is the same everywhere, because all nodes
//! must accept the same statements. A 32-bit process usually has 3 GiB of address space, of which the memory limit takes
//! up to 1 GiB. Its pools therefore have 96 threads in total, or 1.5 GiB of stacks.
//!
//! Work waits while its pool is full. Work that holds a thread while it waits for the network has a lower limit of its
//! own, so that it cannot occupy a whole pool.

/// The maximum number of threads for each purpose.
#[derive(Clone, Copy, Debug)]
pub struct ThreadLimits {
    /// The main runtime's worker threads, or `None` for one per CPU.
    pub workers: Option<usize>,
    /// The main runtime's blocking pool, which Raft needs too.
    pub blocking: usize,
    /// The part of `blocking` that streams backups to clients.
    pub backups: usize,
    /// The part of `blocking` or `transfers` that decodes archived log segments for one restore or search.
    pub segment_downloads: usize,
    /// The low-priority pool for reads, interactive transactions, loads and content hashes.
    pub queries: usize,
    /// The part of `queries` that runs reads.
    pub reads: usize,
    /// The blocking pool of [`super::transfer_runtime`].
    pub transfers: usize,
}

/// The thread limits of this platform.
pub const THREADS_MAX: ThreadLimits = if cfg!(target_pointer_width = "32") {
    ThreadLimits {
        workers: Some(8),
        blocking: 28,
        backups: 8,
        segment_downloads: 4,
        queries: 48,
        // Fewer than the usual 32 read connections, so that short jobs in the blocking pool need not wait for one.
        reads: 24,
        transfers: 12,
    }
} else {
    ThreadLimits {
        workers: None,
        blocking: 512,
        backups: 384,
        segment_downloads: 16,
        queries: 512,
        reads: 384,
        transfers: 512,
    }
};
