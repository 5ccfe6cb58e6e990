//! JSON parsing and encoding that is compatible with rqlite.
//!
//! [`reader`] parses request bodies, and [`writer`] is the low-level encoder. [`results`] encodes statement results,
//! and [`changes`] encodes row changes.

pub mod changes;
mod large_row;
pub mod reader;
pub mod results;
pub mod writer;
