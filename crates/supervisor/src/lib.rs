//! `quorlite run`: automatic failover for an unmodified SQLite application.
//!
//! The same command runs on several machines. One of them, the *owner*, runs the application, and the others are
//! standbys. The owner intercepts the application's system calls and blocks each commit until it is stored in a
//! Quorlite cluster. If the owner fails, a standby fetches the remaining commits and starts the application.
//!
//! ```text
//!  application ──system call──► syscalls ──► tracker ──► owner ──INSERT──► cluster
//!       │                                      │           ▲                  │
//!       └──────inotify, scans──────────────► files ────────┘                  ▼
//!                                                          copy, chunks ──► plan ──► install
//! ```
//!
//! This crate is a client of the HTTP API, and requires Linux.

// Only Linux can intercept system calls. On macOS, the crate is empty, so that the workspace builds.
#![cfg(target_os = "linux")]

mod admin;
mod chunks;
mod cluster;
mod copy;
mod database;
mod delta;
mod files;
mod forward;
mod guard;
mod install;
mod kernel;
mod local;
mod manifest;
mod owner;
mod plan;
mod replicator;
mod supervisor;
mod syscalls;
mod tracker;
mod wal;

use std::io;
use std::path::{Path, PathBuf};

pub use crate::admin::{StatusFormat, export_application, move_application, remove_application, status};
pub use crate::cluster::ClusterError;
pub use crate::guard::{GUARD_FLAG, main as guard};
pub use crate::supervisor::{LocalChangePolicy, RunOptions, run};

/// A fatal error of `quorlite run`. The message includes a hint if the operator can fix the cause.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A requirement for running the application safely is not met, e.g. the kernel is too old.
    #[error("{0}")]
    Precondition(String),
    /// A request to the cluster failed.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The local copy of the replicated files could not be updated.
    #[error(transparent)]
    Copy(#[from] copy::CopyError),
    /// A change could not be replicated, so the application was killed.
    #[error(transparent)]
    Tracker(#[from] tracker::TrackerError),
    /// A file operation failed.
    #[error("{}: {source}", path.display())]
    File {
        /// The file or directory.
        path: PathBuf,
        /// The operating system error.
        source: io::Error,
    },
    /// A system call failed.
    #[error("could not {action}: {source}")]
    System {
        /// The operation that failed, as a verb phrase such as "restart as a standby".
        action: &'static str,
        /// The operating system error.
        source: io::Error,
    },
}

impl Error {
    /// Returns a function for `map_err` that converts an I/O error on `path` into [`Error::File`].
    fn file(path: &Path) -> impl FnOnce(io::Error) -> Error {
        let path = path.to_owned();
        move |source| Error::File { path, source }
    }

    /// Returns a function for `map_err` that converts an I/O error into [`Error::System`]. `action` describes the
    /// operation that failed.
    fn system(action: &'static str) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::System { action, source }
    }
}
