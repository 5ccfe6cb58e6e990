//! Tests the pure core of this crate: the catalog, the selection of a history, the planner and the retention policy.

mod examples;
mod invariants;
mod model;
