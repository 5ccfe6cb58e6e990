//! End-to-end tests of the `quorlited` binary: its command line, single nodes and three-node clusters.

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

mod access;
mod archive;
mod auto_backup;
mod auto_restore;
mod backup_and_load;
mod changes;
mod check;
mod cli;
mod cluster;
mod copied_directories;
mod corrupt_files;
mod crashes;
mod differential;
mod discovery;
mod divergence;
mod docker_entrypoint;
mod extensions;
mod headers;
mod memory_limit;
mod monitoring;
mod node;
mod peer_authentication;
mod reads;
mod recovery;
mod reference;
mod resource_exhaustion;
mod server;
mod slow_writes;
mod tls;
mod transactions;
mod users;
mod websockets;
