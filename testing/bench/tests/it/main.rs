//! Tests the `quorlite-bench` binary: the behavior of the baseline servers, and how the runner handles failing servers.

#![allow(clippy::unwrap_used, reason = "a panic is how a test reports failure")]

mod bare;
mod runner;
