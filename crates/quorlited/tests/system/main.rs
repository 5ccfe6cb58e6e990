//! Tests that need more than Rust and a C compiler: Linux namespaces, cgroups, and the tools that the documentation
//! uses. `cargo test --workspace` omits them. `.ci/run` installs the tools and runs them with `--test system`.

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

#[path = "../api/headers.rs"]
mod headers;
mod hostile;
mod mounts;
mod pages;
#[expect(dead_code, reason = "the `api` tests use the remaining helpers")]
#[path = "../api/server.rs"]
mod server;
