//! Transfers whole databases into and out of a node: Raft snapshots, backups, SQL dumps and loads.

pub(crate) mod dump;
pub mod load;
pub(crate) mod receiver;
pub mod staging;
pub(crate) mod stream;
pub(crate) mod strip;
