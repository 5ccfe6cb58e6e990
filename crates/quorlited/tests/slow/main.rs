//! End-to-end tests of the `quorlited` binary that take several seconds each, because they move a lot of data, start
//! many clusters or wait for a timer. `cargo test` omits them. `.ci/run` runs them with `--test slow`.

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

mod archive;
mod auto_backup;
mod auto_restore;
mod changes;
mod copied_directories;
mod corrupt_files;
mod crashes;
mod differential;
mod discovery;
mod memory_limit;
mod nested_virtual_tables;
mod problems;
mod recovery;
mod shutdown;
mod stolen_tokens;
mod websockets;

#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support"]
mod support {
    pub mod cluster;
    pub mod extension;
    pub mod server;
    pub mod streams;
}
