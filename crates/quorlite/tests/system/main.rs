//! Tests that need more than Rust and a C compiler: Python, curl and seccomp notifications. `cargo test --workspace`
//! omits them. `.ci/run` installs the tools and runs them with `--test system`.

#![allow(clippy::unwrap_used, reason = "tests should panic at the point of failure")]

#[expect(dead_code, reason = "the `it` tests use the remaining helpers")]
#[path = "../it/node.rs"]
mod node;
mod run;
