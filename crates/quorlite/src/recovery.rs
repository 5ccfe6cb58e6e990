//! The commands for backups and recovery: `quorlite backup`, `quorlite restore` and `quorlite undo`.
//!
//! The server does the work, so that the console can offer the same operations, and so that the user needs no access to
//! the backup storage. The commands add progress reports, confirmation prompts and exit codes.

mod backup;
mod file;
mod restore;
mod search;
mod task;
mod undo;

pub use crate::recovery::backup::{BackupArguments, run_backup_command, take_backup};
pub use crate::recovery::file::RestoreFile;
pub use crate::recovery::restore::{RestoreArguments, run_restore_command};
pub use crate::recovery::undo::{UndoArguments, run_undo_command};
