//! The errors of this crate.

use std::fmt;
use std::io;
use std::path::PathBuf;

use service::peers::PeerError;
use store::member::Peer;

/// An error while forming, joining or leaving a cluster.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No leader is known.
    #[error("leader not found")]
    NoLeader,
    /// The leader cannot add this node until its running write has ended.
    #[error("the leader is executing a long write")]
    JoinPostponed,
    /// The leader at this address lacks an entry that is committed on this node.
    #[error(
        "the leader at {0} is missing writes that are committed on this node, and may have started from an old copy of \
         its data directory; keep this node's data, and start the other voters (docs/operations/rare-failures.md)"
    )]
    OutdatedLeader(String),
    /// A peer was unreachable or rejected the request.
    #[error(transparent)]
    Peer(#[from] PeerError),
    /// A `-join` address belongs to an HTTP API.
    #[error("{0} is an HTTP address: -join takes the inter-node addresses (-raft-addr) of other nodes")]
    HttpAddress(String),
    /// This node is a single-node cluster, which cannot be merged into another cluster.
    #[error(
        "this node already has its own data, and the node at {target} belongs to another cluster ({cluster}); \
         start without -join or -disco-mode to use the existing data, or move this data directory aside and start with \
         an empty one to join that cluster"
    )]
    SingleNodeCluster {
        /// The address of the node that belongs to another cluster.
        target: String,
        /// How that cluster relates to this node's cluster.
        cluster: OtherCluster,
    },
    /// A read replica was started without `-join` or discovery, so it has no cluster to join.
    #[error("a read replica cannot form a cluster; use -join or -disco-mode to join an existing cluster")]
    ReplicaWithoutCluster,
    /// This node's address has changed since its data directory was last used. Contains the member as it was recorded,
    /// with the old address.
    #[error(
        "this data directory belongs to node {} at {}; start the node at that address, or use -join if the node has \
         moved permanently",
        .0.name, .0.address
    )]
    AddressChanged(Peer),
    /// All attempts to join failed.
    #[error("could not join cluster through {targets}: {last_error}")]
    JoinFailed {
        /// The addresses that were tried.
        targets: String,
        /// The last failure.
        last_error: Box<Error>,
    },
    /// This node could not be removed from its cluster.
    #[error("could not leave cluster: {0}")]
    LeaveFailed(String),
    /// No cluster was formed or joined before the timeout.
    #[error("could not form or join a cluster within {seconds} s: {reason}")]
    FormationTimeout {
        /// The timeout, in seconds.
        seconds: u64,
        /// Why the node was still waiting.
        reason: String,
    },
    /// This node is reserved as an initial voter of another node's bootstrap attempt. That node, the coordinator, did
    /// not release the reservation, so this node must not form or join a different cluster.
    #[error(
        "this node is reserved for a bootstrap attempt by {coordinator}: {reason}; start the node at {coordinator}, \
         or delete {path} if that node is permanently gone"
    )]
    Reserved {
        /// The coordinator's address.
        coordinator: String,
        /// Why the reservation is still in effect.
        reason: String,
        /// The path of the reservation file.
        path: PathBuf,
    },
    /// An earlier join request may have succeeded, so this node must not form a new cluster. Contains the path of the
    /// reservation file, which records the request.
    #[error(
        "the outcome of an earlier join request is unknown; retry joining the same cluster, or delete {0} if that \
         cluster is permanently gone"
    )]
    JoinOutcomeUnknown(PathBuf),
    /// A peer did not provide the cluster secret.
    #[error(
        "peer did not provide a cluster secret: the peer runs a different release, or the file \"secret\" is \
         missing from its data directory"
    )]
    NoSecret,
    /// A state file, such as the bootstrap reservation file, is corrupt or was written by a newer release.
    #[error("{path} {what}; if no cluster was ever formed with this data directory, delete the file")]
    Corrupt {
        /// The path of the state file.
        path: PathBuf,
        /// What is wrong with the file.
        what: String,
    },
    /// A file operation failed.
    #[error("{what}")]
    Io {
        /// A description of the failed operation, including the file's path.
        what: String,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// The store returned an error.
    #[error(transparent)]
    Store(#[from] store::Error),
}

/// A cluster other than this node's, found at a `-join` or discovery address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtherCluster {
    /// The cluster has this ID, which differs from the ID of this node's cluster.
    Unrelated(u64),
    /// A single-node cluster with the same ID as this node's cluster.
    Clone,
}

impl fmt::Display for OtherCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unrelated(id) => write!(f, "cluster {id:016x}"),
            Self::Clone => f.write_str("a clone that was started from a copy of the same data directory"),
        }
    }
}

impl Error {
    /// Returns whether a join failed only because the cluster is unreachable or has no usable leader, as opposed to
    /// having rejected this node.
    pub(crate) fn is_cluster_unavailable(&self) -> bool {
        match self {
            Self::NoLeader | Self::OutdatedLeader(_) | Self::Peer(PeerError::NoResponse { .. }) => true,
            Self::Peer(error @ PeerError::Unreachable { .. }) => error.incompatibility_reason().is_none(),
            _ => false,
        }
    }
}

impl From<common::state_file::Error> for Error {
    fn from(error: common::state_file::Error) -> Self {
        match error {
            common::state_file::Error::Corrupt { path, what }
            | common::state_file::Error::UnsupportedVersion { path, what } => Self::Corrupt { path, what },
            common::state_file::Error::Io { what, source } | common::state_file::Error::Fsync { what, source } => {
                Self::Io {
                    what: format!("could not {what}"),
                    source,
                }
            }
        }
    }
}
