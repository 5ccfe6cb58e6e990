//! Applies log entries to SQLite, deterministically and within resource limits.
//!
//! All state belongs to a value that lives exactly as long as that state:
//!
//! ```text
//!  DatabaseWriter                        the connection, and its committed and published state
//!  └─ WriteTransaction                   one batch of entries, until `commit` or `rollback` consumes it
//!     └─ EntryScope                      one entry: its finality, memory limit and row hash
//!        └─ request, script, replay      one attempt to execute that entry
//!           └─ StatementRunner           its SQL strings, with their savepoints
//! ```
//!
//! A module imports only modules that are below it:
//!
//! | Module | Subject |
//! | --- | --- |
//! | `maintenance`, `vacuum`, `inspection` | Work between transactions |
//! | `interactive` | Interactive transactions, in a fork and at their commit |
//! | `transaction`, `entry_scope`, `schema_guard` | The open transaction, and the entry that is running in it |
//! | `writer`, `system_rows` | The write connection, and the system tables |
//! | `request`, `script`, `attempt` | Write requests and SQL dumps, and their outcomes |
//! | `statement` | The loop that executes every client statement |
//! | `ddl` | Schema changes |
//! | `engine` | Prepares statements, and distinguishes their errors from node failures |

pub(crate) mod attempt;
pub(crate) mod ddl;
pub(crate) mod engine;
pub(crate) mod entry_scope;
pub mod inspection;
pub(crate) mod interactive;
pub mod maintenance;
pub(crate) mod request;
pub(crate) mod rules;
pub(crate) mod schema_guard;
pub(crate) mod script;
pub(crate) mod statement;
pub(crate) mod system_rows;
pub(crate) mod transaction;
pub mod vacuum;
pub(crate) mod writer;
