//! Sends log entries and whole databases to the other nodes, and decides which entries the log must keep for them.

pub(crate) mod compaction;
pub(crate) mod database_transfers;
pub(crate) mod large_entries;
pub(super) mod network;
pub(super) mod peer_client;
