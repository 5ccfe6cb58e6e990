//! Authenticates and authorizes callers against the users file (`-auth`).
//!
//! This crate is independent of any protocol. A server passes in [`Credentials`], and receives a [`CallerIdentity`]
//! that accompanies the request.
//!
//! ```text
//!  credentials ──► authorize ──┬─ anonymous access is allowed ───► CallerIdentity
//!                      ▲       ├─ valid, and permitted ──────────► CallerIdentity
//!  users file,         │       ├─ missing, or not permitted ─────► AccessDenied
//!  reloaded on change ─┘       └─ invalid ──── after 1 second ───► AccessDenied; the address is throttled
//! ```
//!
//! Invariants:
//! * Passwords are compared in constant time and kept only as hashes.
//! * A wrong password is rejected after a delay, whether or not the user exists. A client address can test about
//!   one password per second.
//! * Secrets never appear in `Debug` output or errors.

pub mod access;
pub mod audit;
mod credentials;
mod permission;
mod tables;
mod ticket;
pub mod users;

pub use crate::access::{AccessControl, AccessDenied, Authorization, CallerIdentity, UsersRevision};
pub use crate::audit::AuditLog;
pub use crate::credentials::Credentials;
pub use crate::permission::{Permission, Permissions};
pub use crate::ticket::Ticket;
pub use crate::users::Error;
