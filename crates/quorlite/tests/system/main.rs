//! Tests that need more than Rust and a C compiler: Python, curl and seccomp notifications. `cargo test` omits them.
//! `.ci/run` installs the tools and runs them with `--test system`.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "tests should panic at the point of failure")]

#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support/node.rs"]
mod node;
mod run;
