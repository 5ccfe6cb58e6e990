//! The backup repository: scheduled backups, the log archive, and every way to restore from them.
//!
//! ```text
//!  Scheduler (leader) ──► repository: a bucket or a directory ──► Catalog ──► planner ──► executor ──► a database
//!                                                                               └──► listing, search, retention
//! ```
//!
//! One function, the planner, sees everything that a storage location contains, and either returns how to rebuild the
//! requested state or rejects the request. docs/internals/backups.md explains the design, and lists its invariants.
//!
//! A module imports only modules that are on the same line or below it:
//!
//! ```text
//!  operations, offline, auto_restore, check   the entry points for the HTTP API and for `quorlited`
//!  scheduler                                  the task that writes to the repository
//!  config                                     the configuration files
//!  search, executor                           read what the planner selects
//!  repository                                 reads and writes the objects
//!  listing, retention, planner, heads         pure functions of the catalog
//!  log, catalog, names, target                what the location contains, and what a user requests
//!  local_database, download                   the source of an upload, and the decoding of a download
//!  storage                                    buckets and directories, with their credentials and encryption
//!  status, reports                            the state of the tasks, and their results
//!  error, blocking, timestamp, text_filter    utilities
//! ```
//!
//! Invariants:
//!
//! * Uploads are atomic: an object appears under its name completely or not at all.
//! * Memory use is independent of the database size (invariant D12); see `PARTS_IN_FLIGHT_MAX` in
//!   `storage::object_bucket`.
//! * If a key is configured, all uploaded database content is encrypted. Object names, which contain timestamps and log
//!   indexes, are not encrypted.
//! * Logs and errors never contain keys or the text of a configuration file.

mod auto_restore;
mod blocking;
mod catalog;
mod check;
mod config;
mod download;
mod error;
mod executor;
mod heads;
mod listing;
mod local_database;
mod log;
mod names;
mod offline;
mod operations;
mod planner;
pub mod reports;
mod repository;
mod retention;
mod scheduler;
mod search;
pub mod status;
mod storage;
mod target;
mod text_filter;
mod timestamp;

#[cfg(test)]
mod tests;

pub use sqlite::transfer::table_restore::TableSelection;
pub use sqlite::undo::UndoOptions;

pub use crate::auto_restore::Restore;
pub use crate::check::check;
pub use crate::config::{AutoBackup, AutoRestore};
pub use crate::error::{Error, ObjectFault, Rejection};
pub use crate::offline::{ArchiveEnd, Offline, OfflineRestore, fetch_archive_end};
pub use crate::operations::undo::UndoRequest;
pub use crate::operations::{Backups, TableRestoreRequest};
pub use crate::repository::Settings;
pub use crate::scheduler::Scheduler;
pub use crate::scheduler::shutdown::UNARCHIVED_WRITES_WARNING;
pub use crate::storage::encryption::create_key_file;
pub use crate::target::check_target;
pub use crate::timestamp::{format_utc, parse_time};
