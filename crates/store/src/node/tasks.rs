//! The node's background tasks.

pub(crate) mod divergence;
mod downtime;
mod leadership;
pub(super) mod maintenance;
mod observer;
mod problem_checks;
mod progress;
mod retention;
mod sqlite_versions;
