//! Integration tests for the store's public API. Nodes use real files and an in-process transport.

mod archive;
mod changes;
mod check;
mod cluster;
mod copied_directories;
mod corrupt_database;
mod crashes;
mod disk_full;
mod disk_stalls;
mod divergence;
mod extensions;
mod flags;
mod idle;
mod load;
mod membership;
mod network;
mod plain_sqlite;
mod recovery;
mod restarts;
mod single_node;
mod statement_corruption;
mod support;
mod transactions;
mod upgrades;
mod wal_restart;
mod write_queue;
