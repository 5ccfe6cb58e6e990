//! Lists the errors of the SQLite boundary, one variant for each thing that a caller handles differently.
//!
//! These errors stop an operation of this node. The failure of a statement is none of them: it is a result of the request
//! (`command::request::StatementResult`), with SQLite's text unchanged.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use rusqlite::ErrorCode;

use crate::disk;

/// Number of tables that an error names.
const TABLES_SHOWN_MAX: usize = 30;

/// A failure of the SQLite boundary.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The node's disk or memory failed, as our VFS or SQLite's allocator saw it (D4): this node stops applying.
    #[error("node failure: {what}: {message}")]
    Node {
        /// The operation and its object.
        what: String,
        /// Message of the disk, the allocator or SQLite.
        message: String,
    },
    /// This node has no room, no memory or no descriptors now, or no right to a temporary file. Nothing is broken: the same
    /// operation succeeds once there is room.
    #[error("no room: {what}: {message}")]
    Shortage {
        /// The operation and its object.
        what: String,
        /// Description of what there is too little of.
        message: String,
    },
    /// The entry to be applied takes more memory than this node has for it.
    #[error("{0}")]
    NoMemory(String),
    /// The cluster uses extensions that this node does not have. Nothing is applied until the node is started with them.
    #[error("this node lacks extensions that the cluster uses: {missing}")]
    NoExtension {
        /// The names of these extensions.
        missing: String,
    },
    /// The entry to be applied has ended the process each time that it was tried, so it is held back.
    #[error("it has ended this node's process {ends} times while it was applied")]
    Held {
        /// Number of times that the entry has ended the process.
        ends: u32,
    },
    /// A flush of this file failed earlier; it is never retried (D5).
    #[error("sync {}: an earlier flush of this file failed, restart the node", path.display())]
    Poisoned {
        /// The file whose flush failed.
        path: PathBuf,
    },
    /// SQLite refused an operation that this crate itself issued.
    #[error("{what}")]
    Sqlite {
        /// The operation and its object.
        what: &'static str,
        /// SQLite's own error.
        #[source]
        source: rusqlite::Error,
    },
    /// The file is a database, but not one that this program made, or it is damaged.
    #[error("{}: {reason}", path.display())]
    Foreign {
        /// The database file.
        path: PathBuf,
        /// Description of what is wrong with the file.
        reason: String,
    },
    /// Bytes that were flushed are not what was written: the database must not be opened (D7).
    #[error("{} is damaged at offset {offset}: {found}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Offset of the first bad bytes.
        offset: u64,
        /// Description of what is wrong at the offset.
        found: String,
    },
    /// The database differs from what the log makes of it, or SQLite finds its pages damaged, with a disk that reported no
    /// failure: the database of another node must take its place.
    #[error("{what}: {message}")]
    Unsound {
        /// The operation and its object.
        what: String,
        /// Description of what is wrong.
        message: String,
    },
    /// Operating-system failure outside SQLite.
    #[error("{what}")]
    Io {
        /// The operation and its object.
        what: String,
        /// The operating system's error.
        #[source]
        source: io::Error,
    },
    /// All readers are in use, and none was returned in time.
    #[error("no read connection became free in time")]
    Busy,
    /// A snapshot was held for as long as one may be (D10).
    #[error("a snapshot was held for more than {age_max:?}")]
    Expired {
        /// The greatest age of a snapshot.
        age_max: Duration,
    },
    /// The database that arrived is not the one that was sent (D7).
    #[error("received database: {0}")]
    Transfer(String),
    /// A dump was requested of a table or view that does not exist.
    #[error("no such table: {missing}; {}", there_are(there))]
    NoTable {
        /// The table or view that was asked for and does not exist.
        missing: String,
        /// The names of the tables and views that exist.
        there: Vec<String>,
    },
    /// A database that is to be loaded cannot become that of a replica.
    #[error("invalid SQLite data: {0}")]
    Unfit(String),
    /// Chunks of a load wait beside the database, and a copy of the database would lack them.
    #[error("a load is under way: a copy for the archive has to wait for its end")]
    Loading,
    /// The operation was interrupted: its client went away, or the node stops.
    #[error("interrupted")]
    Interrupted,
}

impl Error {
    /// Wraps a rusqlite error of the operation `what`; for use with `map_err`.
    pub fn sqlite(what: &'static str) -> impl FnOnce(rusqlite::Error) -> Self {
        move |source| Self::Sqlite { what, source }
    }

    /// Wraps an operating-system error of the operation `what`; for use with `map_err`.
    pub fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            what: what.into(),
            source,
        }
    }

    /// Checks whether the disk holds something other than what was written there, so that trying again does not help.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Foreign { .. } | Self::Damaged { .. } | Self::Unsound { .. } => true,
            Self::Sqlite { source, .. } => {
                let code = source.sqlite_error_code();
                matches!(code, Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase))
            }
            Self::Node { .. }
            | Self::Shortage { .. }
            | Self::NoMemory(_)
            | Self::NoExtension { .. }
            | Self::Held { .. }
            | Self::Poisoned { .. }
            | Self::Io { .. }
            | Self::Busy
            | Self::Expired { .. }
            | Self::Transfer(_)
            | Self::NoTable { .. }
            | Self::Unfit(_)
            | Self::Loading
            | Self::Interrupted => false,
        }
    }

    /// Checks whether the same operation may succeed later: there is no room, memory, descriptor or extension now, or the entry
    /// is held back.
    pub fn may_succeed_later(&self) -> bool {
        match self {
            Self::Shortage { .. } | Self::NoMemory(_) | Self::NoExtension { .. } | Self::Held { .. } => true,
            Self::Io { source, .. } => disk::is_shortage(source),
            Self::Node { .. }
            | Self::Poisoned { .. }
            | Self::Sqlite { .. }
            | Self::Foreign { .. }
            | Self::Damaged { .. }
            | Self::Unsound { .. }
            | Self::Busy
            | Self::Expired { .. }
            | Self::Transfer(_)
            | Self::NoTable { .. }
            | Self::Unfit(_)
            | Self::Loading
            | Self::Interrupted => false,
        }
    }

    /// Turns a shortage into a failure of the node, for an operation that is half done and cannot be tried again.
    #[must_use]
    pub fn lasting(self) -> Self {
        if !self.may_succeed_later() {
            return self;
        }
        let cause = std::error::Error::source(&self).map_or_else(String::new, |cause| format!(": {cause}"));
        Self::Node {
            what: "finish what cannot be tried again".to_owned(),
            message: format!("{self}{cause}"),
        }
    }

    /// Checks whether the database, our own row in it or its WAL cannot be read, though the disk reported no failure.
    pub fn is_unreadable(&self) -> bool {
        match self {
            Self::Sqlite { source, .. } => self.is_damage() || source.sqlite_error_code().is_none(),
            Self::Damaged { .. } | Self::Unsound { .. } => true,
            Self::Foreign { .. }
            | Self::Node { .. }
            | Self::Shortage { .. }
            | Self::NoMemory(_)
            | Self::NoExtension { .. }
            | Self::Held { .. }
            | Self::Poisoned { .. }
            | Self::Io { .. }
            | Self::Busy
            | Self::Expired { .. }
            | Self::Transfer(_)
            | Self::NoTable { .. }
            | Self::Unfit(_)
            | Self::Loading
            | Self::Interrupted => false,
        }
    }
}

impl From<statefile::Error> for Error {
    fn from(error: statefile::Error) -> Self {
        match error {
            statefile::Error::Damaged { path, what: reason } | statefile::Error::Newer { path, what: reason } => {
                Self::Foreign { path, reason }
            }
            statefile::Error::Io { what, source } => Self::Io { what, source },
        }
    }
}

/// Lists the tables that the user may have meant, but not thousands of them.
fn there_are(tables: &[String]) -> String {
    let more = match tables.len().saturating_sub(TABLES_SHOWN_MAX) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    match tables {
        [] => "there are none".to_owned(),
        _ => format!(
            "there are {}{more}",
            tables[..tables.len().min(TABLES_SHOWN_MAX)].join(", ")
        ),
    }
}

/// Returns SQLite's text for a failure as users see it, without code prefix or position.
pub fn text(error: &rusqlite::Error) -> String {
    match error {
        rusqlite::Error::SqliteFailure(_, Some(message)) => message.clone(),
        rusqlite::Error::SqliteFailure(code, None) => rusqlite::ffi::code_to_str(code.extended_code).to_owned(),
        rusqlite::Error::SqlInputError { msg, .. } => msg.clone(),
        other => other.to_string(),
    }
}
