//! Quorlite's interface to SQLite: deterministic writes, streaming reads, and transfers of whole databases.
//!
//! ```text
//!  write      applies log entries on the single write connection
//!  read       streams rows from a pool of read connections
//!  fork       private copy-on-write views for interactive transactions
//!  transfer   snapshots, backups, dumps, loads
//!     │
//!     ▼
//!  open, extensions, limits                options, functions and limits of every connection
//!  opened_tables                           the tables in a statement's bytecode, for the authorizers
//!  system_tables, check, content_hash      internal tables, integrity checks, divergence detection
//!  generations, wal, disk                  database files, fsync, disk failures
//!  ffi                                     the only module with `unsafe`
//! ```
//!
//! This crate does not depend on consensus, networking or JSON.
//!
//! Invariants:
//!
//! * The result of a write depends only on the database and the log entry, never on the node or the connection
//!   (invariant D3).
//! * Quorlite's VFS records every failed file read, write and fsync. Such a failure never becomes the result of a write
//!   statement. Instead, the node stops, or pauses and retries if it has only run out of a resource such as disk space
//!   (invariants D4 and D5).

pub mod check;
pub mod clock;
mod content_hash;
pub mod disk;
pub mod error;
pub mod extensions;
mod ffi;
pub mod fork;
mod generations;
pub mod limits;
pub mod open;
mod opened_tables;
pub mod read;
pub mod system_tables;
pub mod transfer;
pub mod wal;
pub mod write;

pub use crate::content_hash::{ContentSnapshot, IntegrityStatus, SnapshotHash, VerificationResult, content_hash};
pub use crate::disk::{FileRemover, TemporaryFile, create_unlinked_file};
pub use crate::error::Error;
pub use crate::extensions::{Extensions, LocalExtension};
pub use crate::ffi::connection::CheckpointProgress;
pub use crate::ffi::mark_file_on_fatal_signal;
pub use crate::ffi::statement::{CachedConnection, CachedStatement, Execution, SqlError, StepStatus};
pub use crate::ffi::vfs::seed_randomness;
pub use crate::fork::{Fork, ForkError, ForkHandle, ForkOptions, ForkPool, ForkStatementResult};
pub use crate::generations::{Generation, GenerationStore, PendingGeneration};
pub use crate::open::{DatabaseOptions, SqlLimits};
pub use crate::read::authorizer::{ForbiddenStatement, SqlClass};
pub use crate::read::pool::{ReaderLease, ReaderPool, ReaderPoolOptions};
pub use crate::read::reader::{MonotonicClock, QueryCancelToken, QueryOptions, Reader};
pub use crate::system_tables::ReplicaState;
pub use crate::transfer::dump::Dump;
pub use crate::transfer::stream::{
    DatabaseReceiver, DatabaseStream, JournalMode, PendingLoad, SnapshotLimits, StreamDigest, StreamSummary,
};
pub use crate::write::changes::EncodedGroup;
pub use crate::write::execute::{AttemptOutcome, ExecutedEntry, RetryState, SavepointPolicy};
pub use crate::write::interrupt::Interrupt;
pub use crate::write::script::ScriptOutcome;
pub use crate::write::transaction::{CONFLICT_CODE, ReplayOutcome};
pub use crate::write::values::{reply_bytes, result_bytes};
pub use crate::write::writer::DatabaseWriter;

/// Returns the version of the bundled SQLite, such as `3.54.0`.
pub fn version() -> &'static str {
    rusqlite::version()
}
