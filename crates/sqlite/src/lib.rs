//! Quorlite's interface to SQLite: deterministic writes, streaming reads, and transfers of whole databases.
//!
//! ```text
//!  check, undo             inspects the files of a stopped node; reverts log entries
//!  transfer                snapshots, backups, dumps, loads
//!  fork                    private copy-on-write views for interactive transactions
//!  write                   applies log entries on the single write connection
//!  integrity               finds corruption and divergence
//!  read                    streams rows from a pool of read connections
//!  durability              fsyncs, checkpoints and validates the WAL
//!  connection              the options, functions, extensions and values of every connection
//!  system_tables, clock    internal tables, and timestamps
//!  ffi                     the only module with `unsafe`
//!  callbacks               the state that SQL functions and hooks update
//!  limits                  limits on the memory, size, nesting and duration of statements
//!  storage                 database files, page checksums, the format of the WAL, disk failures
//!  schema                  schema objects, quoting, and shadow tables that need special treatment
//!  statistics, error       the calls, time and rows of each normalized statement; the error type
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

mod callbacks;
pub mod check;
pub mod clock;
pub mod connection;
mod durability;
pub mod error;
mod ffi;
pub mod fork;
mod integrity;
pub mod limits;
pub mod read;
mod schema;
pub mod statistics;
pub mod storage;
pub mod system_tables;
pub mod transfer;
pub mod undo;
pub mod write;

pub use crate::callbacks::row_changes::EncodedGroup;
pub use crate::callbacks::time_zone::SharedTimeZone;
pub use crate::clock::MonotonicClock;
pub use crate::connection::extensions::{Extensions, LocalExtension};
pub use crate::connection::open::DatabaseOptions;
pub use crate::connection::patches::{MissingPatches, check_patches};
pub use crate::durability::Wal;
pub use crate::durability::checkpoint::Checkpointer;
pub use crate::durability::checksums::{RebuildReason, remove_checksums};
pub use crate::durability::flush_mark::{RewindOutcome, rewind_wal};
pub use crate::error::{CorruptionEvidence, Error};
pub use crate::ffi::connection::{CheckpointProgress, describe_estimates};
pub use crate::ffi::head::{WalGauge, WalPosition};
pub use crate::ffi::mark_file_on_fatal_signal;
pub use crate::ffi::platform::{limit_allocator_arenas, release_free_memory};
pub use crate::ffi::statement::{CachedConnection, CachedStatement, Execution, SqlError, StepStatus};
pub use crate::ffi::vfs::seed_randomness;
pub use crate::fork::{Fork, ForkError, ForkHandle, ForkOptions, ForkPool};
pub use crate::integrity::content_hash::fts5::HashedPostings;
pub use crate::integrity::content_hash::range::{HashedRange, IntegrityStatus};
pub use crate::integrity::content_hash::{ContentSnapshot, SnapshotHash};
pub use crate::limits::accounting::PageCacheBudget;
pub use crate::limits::interrupt::Interrupt;
pub use crate::limits::sizes::SqlLimits;
pub use crate::read::authorizer::{ForbiddenStatement, SqlClass};
pub use crate::read::monitor::QueryCancelToken;
pub use crate::read::pool::{ReaderLease, ReaderPool, ReaderPoolOptions};
pub use crate::read::reader::{QueryOptions, Reader, ReaderShared};
pub use crate::read::snapshot::SnapshotLimits;
pub use crate::storage::checksums::PageChecksums;
pub use crate::storage::disk::{FileRemover, TemporaryFile, create_unlinked_file};
pub use crate::storage::generations::{Generation, GenerationStore, PendingGeneration};
pub use crate::storage::read_ahead::ScanProgress;
pub use crate::system_tables::ReplicaState;
pub use crate::transfer::dump::{Dump, DumpProgress};
pub use crate::transfer::receiver::{DatabaseReceiver, StreamDigest, StreamSummary};
pub use crate::transfer::stream::{DatabaseStream, JournalMode, PendingLoad};
pub use crate::write::attempt::{AttemptOutcome, ExecutedEntry, RetryState};
pub use crate::write::engine::authorizer_state::Finality;
pub use crate::write::entry_scope::{EntryOptions, EntryScope};
pub use crate::write::interactive::replay::{
    ReplayOutcome, ValidationOutcome, apply_verdict, make_unreproduced_result, validate_transaction,
};
pub use crate::write::interactive::run::ForkStatementResult;
pub use crate::write::schema_guard::SchemaGuard;
pub use crate::write::script::ScriptOutcome;
pub use crate::write::statement::results::{RowSpool, UNRESERVED_ROWS_BYTES_MAX, reply_bytes, unreserved_result_bytes};
pub use crate::write::statement::unit::SavepointPolicy;
pub use crate::write::system_rows::{StoredKey, StoredLoad, StoredReply, StoredWindow, SystemTables, SystemTablesMut};
pub use crate::write::transaction::WriteTransaction;
pub use crate::write::writer::{DatabaseWriter, PendingCommit};

/// Returns the version of the bundled SQLite, such as `3.55.0`.
pub fn version() -> &'static str {
    rusqlite::version()
}
