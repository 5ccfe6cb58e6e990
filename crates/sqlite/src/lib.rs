//! Runs SQLite: opens databases so that replicas are equal, applies writes, streams reads, and moves whole databases.
//!
//! ```text
//!  write      runs log entries on the one connection that writes
//!  read       streams rows from a pool of read connections
//!  fork       private writable views, in which transactions over several requests run
//!  transfer   snapshots, backups, dumps, loads
//!     │
//!     ▼
//!  open, extensions, limits                options, functions and bounds of every connection
//!  system_tables, check, content_hash      our own tables; whether a database is sound, and equal to another
//!  generations, wal, disk                  files, and what the disk does with them
//!  ffi                                     the only module with `unsafe`
//! ```
//!
//! There is no consensus here, no socket and no JSON.
//!
//! Invariants:
//! * The result of a write depends on the database and the entry alone, never on this node or this connection (D3).
//! * Our VFS sees every failed read, write and sync, which stops the node instead of becoming a result (D4, D5).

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
pub mod read;
pub mod system_tables;
pub mod transfer;
pub mod wal;
pub mod write;

pub use crate::content_hash::{Content, ContentHash, Verdict, Verified, content_hash};
pub use crate::disk::{FileRemover, TemporaryFile, nameless_file};
pub use crate::error::Error;
pub use crate::extensions::{Extension, Extensions};
pub use crate::ffi::connection::Backfill;
pub use crate::ffi::statement::{CachedConnection, Execution, Statement, StatementError, Step};
pub use crate::ffi::vfs::seed_randomness;
pub use crate::fork::{Fork, ForkError, ForkHandle, ForkLimits, ForkOptions, ForkPool, RunLimits, ShownResult};
pub use crate::generations::{Building, Generation, GenerationStore};
pub use crate::open::{Limits, Options};
pub use crate::read::authorizer::{Class, Refusal, StatementDescription};
pub use crate::read::pool::{ReaderLease, Readers, ReadersOptions};
pub use crate::read::reader::{Cancel, Clock, QueryOptions, Reader};
pub use crate::system_tables::State;
pub use crate::transfer::dump::Dump;
pub use crate::transfer::stream::{DatabaseStream, Digest, Gathered, Incoming, Journal, Sent, SnapshotLimits};
pub use crate::write::changes::EncodedGroup;
pub use crate::write::execute::{Conclusion, Ran, RetryState, SavepointPolicy};
pub use crate::write::script::ScriptEnd;
pub use crate::write::transaction::{CONFLICT_CODE, TransactionEnd};
pub use crate::write::values::{reply_bytes, result_bytes};
pub use crate::write::writer::{Interrupt, Writer};

/// Returns the version of the SQLite that is compiled in, such as `3.54.0`.
pub fn version() -> &'static str {
    rusqlite::version()
}
