//! The SQL oracle: replays the cluster's log on plain SQLite, entry by entry, and compares the results.
//!
//! Identical replicas can still all be wrong. For example, if the code that applies log entries kept the first half of
//! a failed atomic request, every node would agree, but plain SQLite would not.
//!
//! ```text
//!  clients ─ random requests ─► cluster, under faults ─┬─ replies ──────────────────┐
//!                                                      ├─ contents, sampled and     │
//!                                                      │  final, by SELECT ───────┐ │
//!                                                      └─ entries, in log order   ▼ ▼
//!                                                             └──► plain SQLite ──► equal?
//! ```
//!
//! Invariants:
//!
//! * The oracle replays the logged entries in order, with their timestamps and seeds. It does not rely on what clients
//!   sent.
//! * It shares only SQLite and the clock VFS with production code. It does not use the production code that executes
//!   writes, applies log entries or computes the content hash.
//! * The content includes the result of `integrity_check`, because plain SQL can leave an index stale.

mod alterations;
mod bytecode;
mod changes;
pub mod client;
mod compare;
mod contents;
mod definitions;
mod expression;
pub mod grammar;
mod model;
mod node_query;
mod objects;
mod operation;
mod queries;
mod record;
mod reference;
mod rng;
mod scenarios;
mod shrink;
mod standalone;

pub use contents::DatabaseContents;
pub use record::{ContentSample, Oracle};

#[cfg(test)]
mod tests;
