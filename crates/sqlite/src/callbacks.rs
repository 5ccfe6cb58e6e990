//! The state that SQL functions and SQLite's hooks update while a write runs.

pub(crate) mod row_changes;
pub(crate) mod row_hash;
pub(crate) mod state;
mod table_filter;
pub(crate) mod time_zone;
