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
//! A [`Service`] needs an open store. What a front end needs earlier, such as the write queue, is in [`Ingress`]. Code
//! that only uses the local store and never forwards, such as [`changes`] or [`dry_run()`], takes a [`store::Node`].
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
pub mod backup_requests;
mod body;
mod caller;
pub mod changes;
mod directory;
mod dispatch;
mod drain;
mod dry_run;
mod error;
mod executor;
pub mod flusher;
mod forward_keys;
mod forwarder;
mod ingress;
mod inspect;
pub mod message;
mod open_transactions;
mod operation;
mod outcome;
pub mod peers;
mod per_user;
pub mod problems;
pub mod queue;
pub mod read;
mod revocation;
mod route;
mod service;
pub mod session;
pub mod sql;
// A Cargo feature would make `cargo test` compile this crate and all its dependents again. The linker omits the module
// from the programs.
pub mod testing;
pub mod transaction;
pub mod transfer;
mod write_pause;

pub use crate::body::{BodyStream, CancelOnDrop, ReadResults, ResponseBody, TruncatedBody};
pub use crate::caller::{Caller, NonLeaderPolicy, OnRevocation, Served, audit, authorize};
pub use crate::directory::{NodeDirectory, VERSION};
pub use crate::dry_run::dry_run;
pub use crate::error::{Error, FailureKind, NOT_APPENDED, OUTCOME_UNKNOWN, RouteError};
pub use crate::ingress::{Ingress, ServiceOptions};
pub use crate::inspect::{SyntaxCheck, query_local};
pub use crate::message::{ReadConsistency, SqlRequest};
pub use crate::read::{EncodeError, ResultEncoder};
pub use crate::revocation::PermissionWatch;
pub use crate::service::Service;
pub use crate::transfer::{BootUpload, LoadUpload};
pub use auth::{
    AccessControl, AccessDenied, Authorization, CallerIdentity, Credentials, Permission, Permissions, Ticket,
    UsersRevision,
};
pub use protocol::request::ReadLevel;
pub use sqlite::transfer::load::is_database;
pub use sqlite::{check_patches as check_sqlite_patches, reply_bytes, version as sqlite_version};
pub use store::error::WriteOutcome;
