//! Applies log entries to SQLite, deterministically and within resource limits.
//!
//! Start with [`writer`], which owns the write connection and its transactions. `execute` runs an ordinary write,
//! `script` loads an SQL dump, and `commit` replays an interactive transaction. All three run their statements
//! through the loop in `statement`.

pub(crate) mod alter_column;
pub(crate) mod authorizer;
pub(crate) mod changes;
pub(crate) mod checkpoint;
pub(crate) mod commit;
pub(crate) mod context;
mod determinism;
mod dump_parser;
pub(crate) mod engine;
pub(crate) mod execute;
pub(crate) mod idempotency;
pub mod inspection;
mod recording;
pub(crate) mod restore_script;
pub(crate) mod results;
mod schema_summary;
mod schema_update;
pub(crate) mod script;
mod shadow_tables;
mod statement;
pub(crate) mod transaction;
pub mod writer;
