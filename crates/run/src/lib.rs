//! `quorlite run`: runs an unchanged SQLite application on one of several machines.
//!
//! Each commit is stored in a Quorlite cluster before the application learns that it has succeeded. If the machine dies,
//! another one fetches the databases and starts the application there.
//!
//! ```text
//!  application ──system call──► calls ──► tracker ──► owner ──INSERT──► cluster
//!                                           │            │                 │
//!                                          wal      differences            ▼
//!                                                                  copy on each machine
//! ```
//!
//! This crate is a client of the HTTP API. It runs on Linux.

mod attachments;
mod calls;
mod cluster;
mod copy;
mod differences;
mod forward;
mod guard;
mod kernel;
mod local;
mod owner;
mod status;
mod supervisor;
mod tracker;
mod wal;

use std::io;
use std::path::{Path, PathBuf};

pub use crate::cluster::{Access, Failure};
pub use crate::guard::{GUARD_WORD, main as guard};
pub use crate::status::status;
pub use crate::supervisor::{Options, Unknown, run};

/// A reason to end that the operator must know. The texts say what to change.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Something that cannot be protected.
    #[error("{0}")]
    Refused(String),
    /// The cluster refuses.
    #[error(transparent)]
    Cluster(#[from] Failure),
    /// The copy of the cluster's files failed.
    #[error(transparent)]
    Copy(#[from] copy::CopyError),
    /// The application had to be ended.
    #[error(transparent)]
    Trouble(#[from] tracker::Trouble),
    /// A file cannot be used.
    #[error("{}: {source}", path.display())]
    File {
        /// The file or folder.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A system call failed.
    #[error("{action}: {source}")]
    System {
        /// The operation that failed.
        action: &'static str,
        /// The error of the operating system.
        source: io::Error,
    },
}

impl Error {
    /// Returns a function that adds a path to an error.
    fn file(path: &Path) -> impl FnOnce(io::Error) -> Error {
        let path = path.to_owned();
        move |source| Error::File { path, source }
    }

    /// Returns a function that adds the action to an error.
    fn system(action: &'static str) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::System { action, source }
    }
}
