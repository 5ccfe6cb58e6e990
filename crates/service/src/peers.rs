//! The interface to the other nodes, and the messages in which a node describes itself to them.

use std::cmp::Reverse;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use net::{BoxFuture, ConnectionError};
use sqlite::statistics::StatisticsSnapshot;
use store::events::Event;
use store::member::{NodeId, Peer};
use store::problems::Problem;
use tokio::time::Instant;

use crate::body::ResponseBody;
use crate::error::RouteError;
use crate::message::ForwardedRequest;

/// Connections to the other nodes. This is the crate's only interface to the network.
///
/// The `cluster` crate implements this trait, and tests provide their own implementations to inject failures.
pub trait Peers: Send + Sync + 'static {
    /// Sends an operation to `leader` once, and resolves when the response begins. Rows are encoded with
    /// [`protocol::rows::RowEncoder`]. `attempts` is the number of earlier attempts. The outer error is a transport
    /// failure, and the inner error was returned by the peer.
    ///
    /// The implementation takes the operation out of `forwarded` to encode it, and puts it back for a possible retry.
    fn forward<'a>(
        &'a self,
        leader: &'a Peer,
        forwarded: &'a mut ForwardedRequest,
        attempts: u32,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Result<Payload, RouteError>, PeerError>>;
    /// Fetches the description of the node at an inter-node address.
    fn describe<'a>(&'a self, address: &'a str, timeout: Duration)
    -> BoxFuture<'a, Result<NodeDescription, PeerError>>;
    /// Carries out `request` on the node at an inter-node address.
    fn fetch_activity<'a>(
        &'a self,
        address: &'a str,
        request: ActivityRequest,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<NodeActivity, PeerError>>;
    /// Returns when a part of a slow request last reached the node at `address`; see [`net::DeliveryProgress`].
    fn last_delivery_at(&self, _address: &str) -> Option<Instant> {
        None
    }
    /// Returns the peer's address and the number of pending requests for each open connection to another node.
    fn connections(&self) -> Vec<(String, usize)>;
}

/// The encoded response to a forwarded operation. The operation determines how it is decoded.
#[derive(Debug)]
pub enum Payload {
    /// One protobuf message, such as the reply to a write.
    Message {
        /// The encoded message.
        bytes: Bytes,
        /// For a large message, a small message of the same type that reports the outcome without the results. The
        /// receiver uses it if it has too little memory for `bytes`.
        substitute: Option<Bytes>,
    },
    /// Rows or backup data, streamed as they are produced.
    Body {
        /// The data.
        body: ResponseBody,
        /// The [index of a read](crate::ReadResults::index), or 0 for a backup.
        index: u64,
    },
}

/// An error from a request to another node.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The request was definitely not delivered.
    #[error("could not reach {address}: {cause}")]
    Unreachable {
        /// The node's address.
        address: String,
        /// The underlying I/O error.
        cause: io::Error,
    },
    /// The request may have been delivered, and the node may have run the operation.
    #[error("no response from {address}: {cause}")]
    NoResponse {
        /// The node's address.
        address: String,
        /// The underlying I/O error.
        cause: io::Error,
    },
    /// The node rejected the request without running it.
    #[error("{address} rejected the request: {message}")]
    Rejected {
        /// The node's address.
        address: String,
        /// The node's error message.
        message: String,
    },
    /// The node sent a response that this release cannot interpret.
    #[error("unrecognized response from {0}")]
    InvalidResponse(String),
}

impl PeerError {
    /// Returns whether the request timed out, as opposed to e.g. a refused or closed connection.
    pub fn is_timeout(&self) -> bool {
        match self {
            Self::Unreachable { cause, .. } | Self::NoResponse { cause, .. } => cause.kind() == io::ErrorKind::TimedOut,
            Self::Rejected { .. } | Self::InvalidResponse(_) => false,
        }
    }

    /// Returns a message if the peer is incompatible with this node because of a different release, cluster, secret or
    /// TLS configuration. Retrying does not help in that case.
    pub fn incompatibility_reason(&self) -> Option<String> {
        match self {
            Self::Unreachable { address, cause } if cause.kind() == io::ErrorKind::InvalidData => {
                Some(format!("node at {address} is incompatible: {cause}"))
            }
            _ => None,
        }
    }

    /// Returns the peer's cluster ID if the connection failed because the peer belongs to a different cluster.
    pub fn foreign_cluster_id(&self) -> Option<u64> {
        let Self::Unreachable { cause, .. } = self else {
            return None;
        };
        match cause.get_ref()?.downcast_ref() {
            Some(ConnectionError::ClusterMismatch {
                remote: remote_cluster_id,
                ..
            }) => Some(*remote_cluster_id),
            _ => None,
        }
    }
}

/// The status that a node reports to its peers.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct NodeDescription {
    /// The node's identity.
    #[prost(message, optional, tag = "1")]
    pub peer: Option<PeerRecord>,
    /// The URL of the node's HTTP API, with scheme.
    #[prost(string, tag = "2")]
    pub api_url: String,
    /// The node's release version.
    #[prost(string, tag = "3")]
    pub version: String,
    /// The last index that the node knows to be committed.
    #[prost(uint64, tag = "4")]
    pub commit_index: u64,
    /// Whether the node is the leader.
    #[prost(bool, tag = "5")]
    pub is_leader: bool,
    /// The leader, if the node knows one.
    #[prost(message, optional, tag = "6")]
    pub leader: Option<PeerRecord>,
    /// Whether the node is or was part of a cluster.
    #[prost(bool, tag = "7")]
    pub initialized: bool,
    /// Why the node is in quarantine (has stopped serving because its data is corrupt or has diverged), or an empty
    /// string if it is not in quarantine.
    #[prost(string, tag = "8")]
    pub quarantine: String,
    /// The node's applied index.
    #[prost(uint64, tag = "9")]
    pub applied_index: u64,
    /// The incarnations (internal node IDs) of the members known to the node; empty until it has joined a cluster.
    #[prost(fixed64, repeated, tag = "10")]
    pub members: Vec<u64>,
    /// The node's cluster ID; 0 if it is not in a cluster.
    #[prost(fixed64, tag = "11")]
    pub cluster: u64,
    /// A node that has not applied this index lacks the backup that `-auto-restore` loads. `u64::MAX` while this node
    /// has a restore pending, and 0 if it never had one.
    #[prost(uint64, tag = "12")]
    pub restore_index: u64,
    /// The entry that the node cannot apply, or 0 if the node is not blocked.
    #[prost(uint64, tag = "13")]
    pub blocked_index: u64,
    /// The node's place in its cluster. Only set in the response to a probe, which does not list the members.
    #[prost(enumeration = "Standing", tag = "21")]
    pub standing: i32,
    /// A random number that identifies the node's process. Only set in the response to a probe.
    #[prost(fixed64, tag = "22")]
    pub process_id: u64,
    /// How long a read replica may be unreachable before this node, as the leader, removes it, in milliseconds. 0 means
    /// that it is never removed.
    #[prost(uint64, tag = "70")]
    pub replica_reap_timeout_ms: u64,
}

/// A node's place in its cluster, according to its own log. The discriminants are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Standing {
    /// The node has no cluster yet, or was removed from it.
    NotMember = 0,
    /// The node is one of several members.
    Member = 1,
    /// The node is a single-node cluster.
    OnlyMember = 2,
}

/// A node's identity, as it is encoded in messages between nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct PeerRecord {
    /// The node's incarnation: the internal ID that Raft uses, as opposed to the user-assigned `name`.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The user-assigned node ID.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The advertised inter-node address.
    #[prost(string, tag = "3")]
    pub address: String,
}

impl From<&Peer> for PeerRecord {
    fn from(peer: &Peer) -> Self {
        Self {
            id: peer.id.0,
            name: peer.name.clone(),
            address: peer.address.clone(),
        }
    }
}

impl From<&PeerRecord> for Peer {
    fn from(record: &PeerRecord) -> Self {
        Self {
            id: NodeId(record.id),
            name: record.name.clone(),
            address: record.address.clone(),
        }
    }
}

/// A request for the activity of one node.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ActivityRequest {
    /// Requests the statement statistics.
    #[prost(bool, tag = "1")]
    pub wants_statistics: bool,
    /// Requests the recent events.
    #[prost(bool, tag = "2")]
    pub wants_events: bool,
    /// Requests that the node reset its statement statistics.
    #[prost(bool, tag = "3")]
    pub resets_statistics: bool,
    /// Requests the current problems.
    #[prost(bool, tag = "4")]
    pub wants_problems: bool,
    /// Requests the reads and writes that are in progress.
    #[prost(bool, tag = "5")]
    pub wants_queries: bool,
    /// Requests that the node cancel the read or write with this ID.
    #[prost(uint64, optional, tag = "6")]
    pub cancels_query: Option<u64>,
    /// Requests the history of the number of reads.
    #[prost(bool, tag = "7")]
    pub wants_read_counts: bool,
}

/// The parts of one node's activity that an [`ActivityRequest`] has selected.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct NodeActivity {
    /// The statement statistics.
    #[prost(message, optional, tag = "1")]
    pub statistics: Option<StatisticsSnapshot>,
    /// The recent events, oldest first.
    #[prost(message, repeated, tag = "2")]
    pub events: Vec<Event>,
    /// The current problems.
    #[prost(message, repeated, tag = "3")]
    pub problems: Vec<Problem>,
    /// Some or all of the reads and writes that are in progress, in the order of [`QuerySummary::rank`].
    #[prost(message, repeated, tag = "4")]
    pub queries: Vec<QuerySummary>,
    /// The number of reads and writes in progress, including any that `queries` omits.
    #[prost(uint64, tag = "5")]
    pub query_count: u64,
    /// Whether the node found and canceled [`ActivityRequest::cancels_query`].
    #[prost(bool, tag = "6")]
    pub has_canceled_query: bool,
    /// The number of reads at each sample of the metrics history, oldest first.
    #[prost(message, repeated, tag = "7")]
    pub read_counts: Vec<ReadCount>,
}

/// How many reads a node has served between the start of its process and a point in time.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ReadCount {
    /// Microseconds since the Unix epoch.
    #[prost(int64, tag = "1")]
    pub time_us: i64,
    /// The number of reads.
    #[prost(uint64, tag = "2")]
    pub total: u64,
}

/// A read or write that is in progress on a node, and can still be canceled.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct QuerySummary {
    /// Identifies the query on its node, until the node restarts.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// What the query is doing.
    #[prost(enumeration = "QueryKind", tag = "2")]
    pub kind: i32,
    /// The SQL of all statements, joined with semicolons. It may be truncated.
    #[prost(string, tag = "3")]
    pub sql: String,
    /// How long the query has been waiting or executing, in nanoseconds.
    #[prost(uint64, tag = "4")]
    pub age_ns: u64,
    /// The client's address; `None` for a forwarded or internal query.
    #[prost(string, optional, tag = "5")]
    pub client: Option<String>,
}

impl QuerySummary {
    /// Returns a sort key that puts running writes first, because they block other writes, and then the oldest queries.
    pub fn rank(&self) -> impl Ord + use<> {
        (self.kind() != QueryKind::Write, Reverse(self.age_ns))
    }
}

/// The state of a [`QuerySummary`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum QueryKind {
    /// A read, which is executing or waiting for a reader thread.
    Read = 0,
    /// A write that is executing.
    Write = 1,
    /// A write that is waiting for other writes.
    WaitingWrite = 2,
}
