//! Quorlite's interface to SQLite: deterministic writes, streaming reads, and transfers of whole databases.
//!
//! ```text
//!  check, undo                                 inspects the files of a stopped node; reverts log entries
//!  transfer                                    snapshots, backups, dumps, loads
//!  fork                                        private copy-on-write views for interactive transactions
//!  content_hash                                finds divergence
//!  write                                       applies log entries on the single write connection
//!  read                                        streams rows from a pool of read connections
//!  integrity, flush_mark, wal_validation       detects corruption, and returns to the last fsync
//!  open, extensions, regexp                    options and functions of every connection
//!  values, opened_tables                       a statement's parameters and rows, and the tables in its bytecode
//!  allowlist                                   the functions and virtual tables that clients may use
//!  system_tables, clock, patches               internal tables, timestamps, and the check for SQLite's patches
//!  ffi                                         the only module with `unsafe`
//!  statistics                                  the calls, time and rows of each normalized statement
//!  accounting, limits, complexity, interrupt   limits on the memory, size, nesting and duration of statements
//!  callback_state, row_changes, row_hash       the state that SQL functions and hooks update
//!  generations, wal, disk, read_ahead          database files, fsync, disk failures
//!  fts5_layout, vector_chunks                  shadow tables that need special treatment
//!  error, identifier                           the error type, and quoting
//! ```
//!
//! A module imports only modules that are on the same line or below it. This crate does not depend on consensus,
//! networking or JSON.
//!
//! Invariants:
//!
//! * The result of a write depends only on the database and the log entry, never on the node or the connection
//!   (invariant D3).
//! * Quorlite's VFS records every failed file read, write and fsync. Such a failure never becomes the result of a write
//!   statement. Instead, the node stops, or pauses and retries if it has only run out of a resource such as disk space
//!   (invariants D4 and D5).

mod accounting;
mod allowlist;
mod callback_state;
pub mod check;
pub mod clock;
mod complexity;
mod content_hash;
pub mod disk;
pub mod error;
pub mod extensions;
mod ffi;
mod flush_mark;
pub mod fork;
mod fts5_layout;
mod generations;
mod identifier;
mod integrity;
mod interrupt;
pub mod limits;
pub mod open;
mod opened_tables;
mod patches;
pub mod read;
mod read_ahead;
mod regexp;
mod row_changes;
mod row_hash;
pub mod statistics;
pub mod system_tables;
pub mod transfer;
pub mod undo;
pub mod values;
mod vector_chunks;
mod wal;
mod wal_validation;
pub mod write;

pub use crate::accounting::PageCacheBudget;
pub use crate::clock::MonotonicClock;
pub use crate::content_hash::fts5::HashedPostings;
pub use crate::content_hash::range::{HashedRange, IntegrityStatus};
pub use crate::content_hash::{ContentSnapshot, SnapshotHash};
pub use crate::disk::{FileRemover, TemporaryFile, create_unlinked_file};
pub use crate::error::Error;
pub use crate::extensions::{Extensions, LocalExtension};
pub use crate::ffi::connection::{CheckpointProgress, describe_estimates};
pub use crate::ffi::head::{CheckpointGauge, WalPosition};
pub use crate::ffi::mark_file_on_fatal_signal;
pub use crate::ffi::platform::release_free_memory;
pub use crate::ffi::statement::{CachedConnection, CachedStatement, Execution, SqlError, StepStatus};
pub use crate::ffi::vfs::seed_randomness;
pub use crate::flush_mark::{RewindLimits, RewindOutcome, rewind_wal};
pub use crate::fork::{Fork, ForkError, ForkHandle, ForkOptions, ForkPool};
pub use crate::generations::{Generation, GenerationStore, PendingGeneration};
pub use crate::interrupt::Interrupt;
pub use crate::limits::SqlLimits;
pub use crate::open::DatabaseOptions;
pub use crate::patches::{MissingPatches, check_patches};
pub use crate::read::authorizer::{ForbiddenStatement, SqlClass};
pub use crate::read::monitor::QueryCancelToken;
pub use crate::read::pool::{ReaderLease, ReaderPool, ReaderPoolOptions};
pub use crate::read::reader::{QueryOptions, Reader};
pub use crate::read::snapshot::SnapshotLimits;
pub use crate::read_ahead::ScanProgress;
pub use crate::row_changes::EncodedGroup;
pub use crate::system_tables::ReplicaState;
pub use crate::transfer::dump::{Dump, DumpProgress};
pub use crate::transfer::receiver::{DatabaseReceiver, StreamDigest, StreamSummary};
pub use crate::transfer::stream::{DatabaseStream, JournalMode, PendingLoad};
pub use crate::write::attempt::{AttemptOutcome, ExecutedEntry, RetryState};
pub use crate::write::checkpoint::Checkpointer;
pub use crate::write::engine::authorizer_state::Finality;
pub use crate::write::interactive::replay::{ReplayOutcome, ValidationOutcome};
pub use crate::write::interactive::run::ForkStatementResult;
pub use crate::write::script::ScriptOutcome;
pub use crate::write::statement::results::{RowSpool, UNRESERVED_ROWS_BYTES_MAX, reply_bytes, unreserved_result_bytes};
pub use crate::write::statement::unit::SavepointPolicy;
pub use crate::write::system_rows::{StoredKey, StoredLoad, StoredReply, StoredWindow, SystemTables, SystemTablesMut};
pub use crate::write::writer::{DatabaseWriter, PendingCommit};

/// Returns the version of the bundled SQLite, such as `3.55.0`.
pub fn version() -> &'static str {
    rusqlite::version()
}
