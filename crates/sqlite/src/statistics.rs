//! Statement statistics, like PostgreSQL's `pg_stat_statements`: the calls, time, rows, errors and full scans of each
//! normalized statement.
//!
//! ```text
//!  execution ──Sample──► StatementRecorder ──publish──► StatementStatistics
//!                        one per connection             one per node
//! ```
//!
//! Quorlite sometimes abandons an execution and starts it again, e.g. when an inline query turns out to be long. The
//! client has sent the statement only once, so a connection keeps its samples until its caller knows that they are final.
//!
//! Invariants:
//!
//! * The statistics contain no literals, comments or parameter values.
//! * Memory use is bounded, regardless of the number and size of the statements (invariant D12).
//! * Recording runs no SQL, so it cannot affect the result of a write (invariant D3).

pub(crate) mod normalized;
pub(crate) mod recorder;
mod table;

#[cfg(test)]
mod tests;

pub use crate::statistics::table::{StatementCounters, StatementStatistics, StatementSummary, StatisticsSnapshot};
