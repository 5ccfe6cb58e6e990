//! Transfers whole databases into and out of a node: Raft snapshots, backups, SQL dumps, loads and table restores.

pub(crate) mod dump;
pub mod load;
pub(crate) mod receiver;
pub mod staging;
pub(crate) mod stream;
pub(crate) mod strip;
pub mod table_restore;
