//! The real binary, from outside: its command line, one node, three nodes.

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

mod access;
mod archive;
mod backups;
mod changes;
mod check;
mod cli;
mod cluster;
mod copies;
mod crashes;
mod damaged_files;
mod discovery;
mod divergence;
mod encryption;
mod extensions;
mod headers;
mod hostile;
mod image;
mod node;
#[path = "../../../../testing/ports.rs"]
mod ports;
mod reads;
mod recovery;
mod reference;
mod restores;
mod server;
mod shortage;
mod sockets;
mod strangers;
mod transactions;
mod users;
mod watched;
mod whole;
