//! The limits and checks that protect an HTTP port. A node and `quorlite proxy` share them, so that the proxy is not an
//! easier target than the nodes behind it.
//!
//! ```text
//!  accept ──► limiter: a slot ──► stream: counted reads ──► hyper ──► connection: an admitted request ──► body
//! ```

pub mod body;
pub mod connection;
pub mod host;
pub mod limiter;
pub mod stream;
