//! Integration tests that run the `quorlite` binary against fake servers and real nodes.

#![allow(clippy::unwrap_used, reason = "tests should panic at the point of failure")]

mod activity;
mod bench;
mod blocked;
mod command;
mod dialogues;
mod files;
mod imports;
mod later_release;
mod migrate;
#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support/node.rs"]
mod node;
mod pg_dump;
mod proxy;
#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support/proxy_process.rs"]
mod proxy_process;
mod roles;
mod rqbench;
mod scripts;
mod sync;
mod terminal;
mod tls;
mod transactions;
mod undo;
mod users;
