//! Replicates a SQLite database: consensus, apply, read levels, membership, snapshots.
//!
//! Gives the replicated log its meaning and keeps everything in order. Opens no socket and speaks no HTTP: peers are
//! reached through [`environment::Transport`], time and randomness come in through [`environment::Environment`].
//!
//! ```text
//!  write ──► node ──► raft ──► log (one flush per batch)
//!                      │ └───► peers, while the flush runs
//!                  committed
//!                      ▼
//!                    apply (one SQLite transaction per batch) ──► reply
//! ```

pub mod apply;
pub mod config;
mod database;
pub mod environment;
pub mod error;
pub mod health;
pub mod member;
pub mod metrics;
pub mod node;
mod raft;
pub mod recovery;
mod shape;
pub mod supervisor;

pub use crate::error::Error;
pub use crate::node::Node;
pub use crate::raft::messages::{MessageKind, reread};
pub use sqlite::Extension;
pub use sqlite::disk::{keep_free_space, take_free_space};
pub use sqlite::extensions::{BuiltIn, Library};
pub use sqlite::limits::{STACK_BYTES, share_memory};
