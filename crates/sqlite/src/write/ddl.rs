//! Keeps the write connection and the change feed in step with the schema.
//!
//! SQLite parses the schema once per connection, and then updates its parsed copy. That copy can differ from what a new
//! connection would load, and a replica that has restarted must behave like one that has not (invariant D3).

pub(crate) mod alter_column;
pub(crate) mod capture;
pub(crate) mod shadow_tables;
pub(crate) mod update;
