//! Executes the statements of one SQL string, for requests, dumps and interactive transactions.

mod determinism;
pub(crate) mod results;
mod runner;
