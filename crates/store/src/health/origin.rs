//! Remembers from which node a database was received, until a verification has confirmed that database.

use std::path::{Path, PathBuf};

use common::state_file::{self, StateFileFormat};
use prost::Message;
use tracing::{info, warn};

use crate::error::Error;
use crate::member::NodeId;

const ORIGIN_FILE: &str = "origin";
pub(crate) const ORIGIN_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLORG",
    version: 1,
};

/// The contents of the `origin` file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct OriginRecord {
    /// The node that sent the database, or 0 for an empty placeholder that replaces a lost database.
    #[prost(fixed64, tag = "1")]
    source: u64,
    /// Index of the last entry in the database.
    #[prost(uint64, tag = "2")]
    index: u64,
    /// See [`DatabaseOrigin::root`]. 0 stands for `source`.
    #[prost(fixed64, tag = "3")]
    root: u64,
}

/// Where the current database came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum OriginStatus {
    /// This node applied all entries itself, or a verification has confirmed the database.
    Local,
    /// Another node sent the database.
    Received(DatabaseOrigin),
    /// The database must not be served, for the given reason.
    Unusable(String),
}

/// The source of a database that was received from another node and has not been verified yet. Until the copy is
/// verified, the copy and its source count as one vote in consistency checks. Otherwise a diverged node and its copy
/// could outvote a correct node.
///
/// The origin is stored in the `origin` file in the generation's directory, so it takes effect atomically with the
/// switch to that generation. See docs/internals/formats.md for the file format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DatabaseOrigin {
    /// The node that sent the database.
    pub source: NodeId,
    /// The first node in the chain of unconfirmed copies. For example, if a sent its database to b, and b sent it to c,
    /// the root of both copies is a. Nodes a and c then count as one vote even after b has been removed.
    pub root: NodeId,
    path: PathBuf,
}

impl DatabaseOrigin {
    /// Records that the database in `dir` came from `source` and includes all entries through `index`. Must be called
    /// before the database becomes current. `root` is the root of the source's own database, if that is unconfirmed.
    pub(crate) fn record(dir: &Path, source: NodeId, root: Option<NodeId>, index: u64) -> Result<(), Error> {
        let source = source.0;
        let root = root.map_or(0, |root| root.0);
        Ok(ORIGIN_FORMAT.write(&dir.join(ORIGIN_FILE), &OriginRecord { source, index, root })?)
    }

    /// Records that the database in `dir` is an empty placeholder for a lost database. Must be called before the
    /// database becomes current.
    pub(crate) fn record_placeholder(dir: &Path) -> Result<(), Error> {
        Self::record(dir, NodeId(0), None, 0)
    }

    /// Reads the origin of the database in `dir`.
    ///
    /// # Errors
    ///
    /// Returns [`DataDirError::Invalid`](crate::error::DataDirError::Invalid) if a newer version wrote the file.
    pub(super) fn read(dir: &Path) -> Result<OriginStatus, Error> {
        let path = dir.join(ORIGIN_FILE);
        Ok(match ORIGIN_FORMAT.read::<OriginRecord>(&path) {
            Ok(None) => OriginStatus::Local,
            Ok(Some(OriginRecord { source: 0, .. })) => OriginStatus::Unusable(
                "this node's database could not be read and was replaced by an empty placeholder".to_owned(),
            ),
            Ok(Some(record)) => OriginStatus::Received(Self {
                source: NodeId(record.source),
                root: NodeId(if record.root == 0 { record.source } else { record.root }),
                path,
            }),
            Err(corruption @ state_file::Error::Corrupt { .. }) => OriginStatus::Unusable(format!(
                "{corruption}, so this database may be an empty placeholder; if this node cannot resync from \
                 another node, inspect the database and remove that file if the data is complete"
            )),
            Err(error) => return Err(error.into()),
        })
    }

    /// Deletes the origin file after a verification has confirmed the database.
    pub(super) fn remove(self) {
        info!("the database received from another node passed verification");
        if let Err(error) = state_file::remove(&self.path) {
            // The leftover origin file is harmless, because the next verification confirms the database again.
            warn!(%error, "could not remove the origin file of the verified database");
        }
    }
}
