//! Workloads and consistency checkers, shared by the simulator (`sim`) and the fault suite (`chaos`).
//!
//! As in Jepsen, clients run random operations against a cluster and record each request and response in a *history*.
//! The checkers then verify that a correct database could have produced that history.
//!
//! ```text
//!  workload, edge_cases ─► client ─► history ─► checker ─┬─ linearizability: registers
//!                            │                           ├─ lists: list-append transactions
//!                        transport ─► cluster            └─ loads: atomicity of loads
//! ```
//!
//! The checkers treat the cluster as a black box: they see only SQL statements and responses.

pub mod checker;
pub mod client;
pub mod counts;
pub mod edge_cases;
pub mod history;
mod identifiers;
pub mod json;
pub mod linearizability;
pub mod lists;
pub mod loads;
pub mod rng;
pub mod transport;
pub mod workload;
