//! Replicates a SQLite database with Raft: consensus, read consistency levels, membership and snapshots.
//!
//! [`Node`] is the entry point. A write is appended to the Raft log, committed once a quorum of voters has fsynced it,
//! and then applied by every node to its local database:
//!
//! ```text
//!  write ──► node ──► raft ──► log (one fsync per batch)
//!                      │ └───► peers, concurrently with the fsync
//!                  committed
//!                      ▼
//!                    apply (one SQLite transaction per batch) ──► reply
//! ```
//!
//! This crate opens no sockets and does not depend on HTTP. It reaches peers through [`environment::Transport`] and
//! gets time and randomness from [`environment::Environment`], so the simulator can run it unmodified.

pub mod config;
mod database;
pub mod environment;
pub mod error;
pub mod events;
mod executor;
pub mod foreign_keys_flag;
pub mod health;
pub mod history;
pub mod jobs;
mod last_copy;
mod logged_sql;
pub mod member;
pub mod node;
pub mod problems;
mod raft;
pub mod recovery;
mod restored_cluster;
mod running_upload;
mod state;
pub mod supervisor;
#[cfg(test)]
mod tests;
pub mod time_zone;

pub use crate::database::spill::SpillFile;
pub use crate::error::Error;
pub use crate::node::Node;
pub use crate::raft::log::latency::register_write_stage;
pub use crate::raft::replication::large_entries::SMALL_COMMAND_BYTES_MAX;
pub use crate::raft::testing::{MessageKind, reencode};
pub use crate::state::StopCause;
pub use apply::read_pause::ReadLength;
pub use protocol::Position;
pub use sqlite::LocalExtension;
pub use sqlite::connection::extensions::{BuiltIn, Library};
pub use sqlite::limits::sizes::STACK_BYTES;
pub use sqlite::storage::disk::{reserve_free_space, try_claim_space};
pub use sqlite::{PageCacheBudget, limit_allocator_arenas, release_free_memory};
