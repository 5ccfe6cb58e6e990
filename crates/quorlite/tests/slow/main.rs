//! Tests of the `quorlite` binary that take several seconds each, because they move a lot of data, or wait for
//! failovers and restarts. `cargo test` omits them. `.ci/run` runs them with `--test slow`.

#![allow(clippy::unwrap_used, reason = "tests should panic at the point of failure")]

mod admin;
mod large_scripts;
#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support/node.rs"]
mod node;
mod proxy;
#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support/proxy_process.rs"]
mod proxy_process;
mod recovery;
mod rolling_restart;
mod small_node;
