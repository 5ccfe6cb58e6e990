//! Applies log entries to SQLite, deterministically and within resource limits.
//!
//! Start with [`writer`], which owns the write connection and its transactions. `execute` runs an ordinary write,
//! `script` loads an SQL dump, and `commit` replays an interactive transaction. All three run their statements
//! through the loop in `statement`.

pub(crate) mod attempt;
pub(crate) mod ddl;
pub(crate) mod engine;
pub mod inspection;
pub(crate) mod interactive;
pub(crate) mod request;
pub(crate) mod script;
pub(crate) mod statement;
pub(crate) mod system_rows;
pub mod writer;
