//! The built `quorlite` against servers that the tests own, and against real nodes: what it says, counts and draws.

#![allow(clippy::unwrap_used, reason = "a test fails where it stands")]

mod bench;
mod command;
mod dialogues;
mod files;
mod node;
#[path = "../../../../testing/ports.rs"]
mod ports;
mod proxy;
mod rolling_restart;
mod rqbench;
mod run;
mod scripts;
mod server;
mod terminal;
mod tls;
mod transactions;
mod users;
