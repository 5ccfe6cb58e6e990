//! Automatic backups, automatic restore, and the log archive for point-in-time recovery.
//!
//! ```text
//!  config ──► Uploader: backs up this node's database on a schedule ──► Destination: a bucket or a directory
//!         ├─► Restore: downloads a backup, which the first leader of a new cluster loads through the Raft log
//!         ├─► Backups: takes, lists, verifies and restores backups on request, for the HTTP API
//!         └─► archive: uploads the Raft log, from which any past state can be rebuilt
//! ```
//!
//! A module imports only modules that are on the same line or below it:
//!
//! ```text
//!  operations                     the tasks that an operator starts on a running node
//!  check, restore, catalog        `quorlited backup check`, `-auto-restore`, and the list of stored backups
//!  uploader                       scheduled backups
//!  inventory                      which backups are stored, and whose they are
//!  archive                        the log archive
//!  config, history_selector       the configuration files, and the choice of a history to restore
//!  retention                      which backups have expired
//!  local_database, download       the data before an upload, and after a download
//!  storage                        buckets and directories, with their credentials and encryption
//!  status, reports                the state of the tasks, and their results
//!  error, blocking, timestamp     errors, time formats, and disk I/O outside of the async runtime
//! ```
//!
//! Invariants:
//!
//! * Only the leader takes backups. A scheduled backup is skipped if the destination already has the current content.
//! * A database that has never been written to does not replace an existing backup.
//! * A cluster overwrites or expires only its own ancestors, as defined by [`store::history`].
//! * Uploads are atomic: a backup appears under its name completely or not at all.
//! * Memory use is independent of the database size (invariant D12); see `PARTS_IN_FLIGHT_MAX` in
//!   `storage::object_bucket`.
//! * If a key is configured, all uploaded database content is encrypted. Object names, timestamps and log indexes are
//!   not encrypted.
//! * Logs and errors never contain keys or the text of a configuration file.

pub mod archive;
mod blocking;
mod catalog;
mod check;
mod config;
mod download;
mod error;
mod history_selector;
mod inventory;
mod local_database;
mod operations;
pub mod reports;
mod restore;
mod retention;
pub mod status;
mod storage;
mod timestamp;
mod uploader;

pub use sqlite::transfer::table_restore::TableChange;

pub use crate::catalog::StoredBackups;
pub use crate::check::check;
pub use crate::config::{AutoBackup, AutoRestore};
pub use crate::error::Error;
pub use crate::operations::{Backups, DrillPlan, DrillReport, TableRestoreReport, TableRestoreRequest};
pub use crate::restore::Restore;
pub use crate::storage::encryption::create_key_file;
pub use crate::uploader::Uploader;
