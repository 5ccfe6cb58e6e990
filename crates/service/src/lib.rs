//! Runs client writes, queries, loads and backups, independently of the client's protocol.
//!
//! This crate contains what all front ends (the implementations of client protocols, such as the HTTP API) share:
//! routing to the leader, queued writes, limits and request metrics. It returns typed values and row streams, and does
//! not depend on HTTP, JSON or sockets.
//!
//! ```text
//!  front end ──► Session ──► Service ──► route ─┬─ runs on this node ──► sql, read, transaction ──► store
//!                                               └─ runs on the leader ──► Peers ══ network ══► the leader's Service
//! ```
//!
//! The modules form three layers. The lowest has the messages and the state, such as [`message`], [`queue`] and
//! [`read`], and does not know the [`Service`]. `service` combines that state, and `route` runs any `Operation` on it.
//! The modules of the top layer, such as [`sql`], [`transaction`] and [`transfer`], define the operations.
//!
//! Invariants:
//!
//! * Only `route` decides whether an operation runs locally or on the leader, and whether it is retried after a
//!   leader change. Queued writes and load chunks add their own retry loops on top of it.
//! * Only `outcome` decides whether a write took effect after an attempt with an unknown outcome (invariant D9).
//! * Memory use depends on chunk and row sizes, not on result size (invariant D12).

pub mod activity;
mod admin;
pub mod backup_storage;
mod body;
mod caller;
pub mod changes;
mod dispatch;
mod dry_run;
mod error;
mod flusher;
mod forward_keys;
mod inspect;
mod lifecycle;
pub mod message;
mod open_transactions;
mod operation;
mod outcome;
pub mod peers;
pub mod problems;
pub mod queue;
pub mod read;
pub mod recovery;
mod route;
mod service;
pub mod session;
pub mod sql;
pub mod status;
#[cfg(any(test, debug_assertions))]
pub mod testing;
pub mod transaction;
pub mod transfer;

pub use crate::body::{BodyStream, ResponseBody, TruncatedBody};
pub use crate::caller::{Caller, NonLeaderPolicy, Served, authorize};
pub use crate::error::{Error, FailureKind, NOT_APPENDED, OUTCOME_UNKNOWN, RouteError};
pub use crate::inspect::SyntaxCheck;
pub use crate::message::{ReadConsistency, SqlRequest};
pub use crate::read::{EncodeError, ResultEncoder};
pub use crate::service::{Service, ServiceOptions, VERSION};
pub use crate::transfer::{BootUpload, LoadUpload};
pub use auth::{
    AccessControl, AccessDenied, Authorization, CallerIdentity, Credentials, Permission, Permissions, Ticket,
    client_network,
};
pub use protocol::request::ReadLevel;
pub use sqlite::reply_bytes;
pub use sqlite::transfer::load::is_database;
pub use store::error::WriteOutcome;

/// Re-exports the store's status types for front ends.
pub mod node {
    pub use apply::KnownKeys;
    pub use apply::state_hash::{INTACT, StateHash};
    pub use sqlite::{check_patches as check_sqlite_patches, version as sqlite_version};
    pub use store::config::Config;
    pub use store::environment::free_disk_bytes;
    pub use store::health::DatabaseHealth;
    pub use store::health::verification::ProgressEstimate;
    pub use store::jobs::JobStatus;
    pub use store::member::{ClusterMember, NodeId, Peer};
    pub use store::member::{Leadership, Role};
    pub use store::node::active_write::ActiveWrite;
    pub use store::node::status::NodeStatus;
    pub use store::register_write_stage;
    pub use store::supervisor::{PanicCounts, panic_counts};
}
