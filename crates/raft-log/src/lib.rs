//! The on-disk Raft log: appends records to segment files with group commit, and recovers them after a crash.
//!
//! The log is a single append-only stream of frames, split across preallocated, fixed-size segment files. Votes,
//! committed positions, truncations and purges are frames in the same stream as the entries, so one fsync makes all of
//! them durable in order. For example, a follower that replaces entries 8 and 9 appends a "truncate after 7" frame
//! followed by the new entries. It does not overwrite the old entries.
//!
//! This crate deals only with bytes, positions and disks. It does not depend on consensus types, an async runtime or
//! the network.
//!
//! ```text
//!  Log (handles) ──► LogState ──queue──► Flusher: one write, one fdatasync ──► callbacks, in order
//!        │              │                    ▲
//!        │              │                    │ the next segment, preallocated
//!        │              │                SegmentPool ◄── SegmentAllocator: creates, recycles, deletes
//!        └── read ◄─────┴─ pending records from memory, durable records from their segments
//! ```
//!
//! Invariants:
//!
//! * An operation's callback reports success only after the fsync that covers the operation (invariant D1). The
//!   callbacks of accepted operations run in submission order.
//! * After a failed write or fsync, every operation fails, and nothing is retried on the same file (invariant D5).
//! * A record that fails its checksum is never returned. If a later record proves that the invalid record had been
//!   fsynced, the log is corrupt and does not open. Otherwise the invalid record is part of a torn tail (an incomplete
//!   write at the end of the log), which is permanently discarded (invariant D7).
//! * Once a record is durable, only its location is kept in memory, not its content (invariant D12).
//!
//! The `codec` module defines the byte layout.

mod codec;
mod disk;
mod error;
mod flusher;
mod log;
mod options;
pub mod recovery;
mod segment;
mod state;
pub mod testing;

pub use crate::codec::{LogRecord, RECORD_BYTES_MAX, VOTE_BYTES_MAX};
pub use crate::disk::{FsDisk, LogDisk, LogFile};
pub use crate::error::{CORRUPT_LOG_HINT, Error};
pub use crate::flusher::{FlushStep, Flusher};
pub use crate::log::{FullSegment, Log, LogStatus, LogUsage, open};
pub use crate::options::{LogOptions, WorkNotifier};
pub use crate::state::{CompletionCallback, INDEX_BYTES_PER_RECORD};

#[cfg(test)]
mod tests;
