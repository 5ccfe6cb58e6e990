//! Tests that need more than Rust and a C compiler: Linux namespaces, cgroups, and the tools that the documentation
//! uses. `cargo test` omits them. `.ci/run` installs the tools and runs them with `--test host`.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

mod hostile;
mod mounts;
mod pages;

#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support"]
mod support {
    pub mod extension;
    pub mod server;
}
