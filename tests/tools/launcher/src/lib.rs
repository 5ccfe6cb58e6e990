//! Starts and stops `quorlited` processes for integration tests and fault injection.
//!
//! | Type | Use it for |
//! | --- | --- |
//! | [`TestServer`] | asynchronous tests of the HTTP API, which choose the data directory and the addresses |
//! | [`Node`] | blocking tests, e.g. of the shell, with a temporary directory and free ports |
//! | [`SupervisedNode`] | a [`Node`] that is restarted whenever it exits |
//! | [`ServerProcess`] | tools that build their own command line, and must not panic |
//!
//! Each of them kills its processes when it is dropped or the test run is killed, and prints their logs if the test
//! fails. The system tests that are written in Python use their own fixtures instead.

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

mod node;
mod ports;
mod process;
mod programs;
mod supervisor;
mod test_server;
mod watcher;

pub use rustix::process::Signal;

pub use node::{Node, rqlite_command};
pub use ports::{Addresses, free_port};
pub use process::{MISMATCH_MESSAGE, ServerProcess, find_alarm, is_ready};
pub use programs::find_program;
pub use supervisor::SupervisedNode;
pub use test_server::{TestResponse, TestServer};
