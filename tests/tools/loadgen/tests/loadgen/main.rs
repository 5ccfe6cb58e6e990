//! Tests the `loadgen` binary: the load generator and the delaying proxy.

#![allow(clippy::unwrap_used, reason = "a panic is how a test reports failure")]

mod load;
mod servers;
