//! Defines the RPC messages between nodes.
//!
//! Many requests share one connection. Each request has an ID, which every frame of its response repeats.
//!
//! * `Describe`, `Activity`, `Join`, `Notify`, `Reserve` and `Release` each get a single response frame.
//! * A join takes two requests. The first is sent without the cluster secret, and its response, `Admitted`, contains
//!   that secret. The node then repeats the request on a connection that is authenticated with the secret.
//! * The response to `Forward` is `Failed`, `NotLeader` or `Head`. A short result fits in the `Head` frame. A long
//!   result continues in `Fragment` frames, and finishes with `End` or `Aborted`.
//! * While it receives fragments, the requesting node sends `WindowUpdate` to allow more, or `Cancel` if it does not
//!   need the rest.
//!
//! Long responses use credit-based flow control. For example, the leader streams a large query result as a `Head` frame
//! followed by up to [`WINDOW_FRAGMENTS`] fragments, and then waits for a window update. A slow client therefore stalls
//! only its own response.
//!
//! Invariants:
//!
//! * Fields and variants may be added but are never renumbered. Unknown fields are skipped, and an unknown request is
//!   rejected explicitly instead of being ignored (invariant D11).
//! * At most [`WINDOW_FRAGMENTS`] unconsumed fragments of a response are in flight.

use std::io;

use bytes::Bytes;
use prost::Message;
use protocol::entry::ClusterSettings;
use service::activity::{ActivityRequest, NodeActivity};
use service::message::ForwardedRequest;
use service::peers::{NodeDescription, PeerRecord};
use service::{Credentials, Error, Permission};
use store::member::CommittedPosition;

use crate::secret::SecretRecord;

/// Flow control window: the maximum number of fragments of a response that may be sent but not yet consumed. When the
/// window is full, the sender waits for a [`PeerRequestKind::WindowUpdate`].
pub const WINDOW_FRAGMENTS: u32 = 8;

/// Maximum response payload per frame. This bounds how long one response can delay the others on its connection.
pub const FRAGMENT_BYTES_MAX: usize = 256 * 1024;

/// A request to another node.
#[derive(Clone, PartialEq, prost::Message)]
pub struct PeerRequest {
    /// The request, or `None` if this release does not recognize it.
    #[prost(oneof = "PeerRequestKind", tags = "3, 4, 5, 6, 7, 8, 10, 11, 20")]
    pub kind: Option<PeerRequestKind>,
    /// A sequence number assigned by the sender and repeated in each response frame.
    #[prost(uint64, tag = "9")]
    pub id: u64,
    /// The sending node's own credentials. A client's credentials are sent in [`ForwardedRequest`] instead.
    #[prost(message, optional, tag = "12")]
    pub credentials: Option<Credentials>,
}

/// The type and arguments of a [`PeerRequest`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum PeerRequestKind {
    /// Requests a description of the receiver, e.g. its identity, its cluster and its leader.
    #[prost(message, tag = "3")]
    Describe(DescribeRequest),
    /// Requests that the sender be added to the receiver's cluster.
    #[prost(message, tag = "4")]
    Join(JoinRequest),
    /// Announces that the sender is waiting to bootstrap a cluster.
    #[prost(message, tag = "5")]
    Notify(NotifyRequest),
    /// Reserves the receiver as an initial voter of this bootstrap attempt. A reserved node cannot take part in any
    /// other attempt.
    #[prost(message, tag = "6")]
    Reserve(BootstrapAttempt),
    /// Requests that the receiver abandon a bootstrap attempt that the receiver coordinates.
    #[prost(message, tag = "7")]
    Release(ReleaseRequest),
    /// Requests that the receiver execute an operation on behalf of a client of the sender.
    #[prost(message, tag = "8")]
    Forward(ForwardedRequest),
    /// Reports how many more fragments of a streamed response the sender has consumed, so that the receiver may send
    /// that many more. The request ID identifies the streamed response. A window update gets no response of its own.
    #[prost(uint32, tag = "10")]
    WindowUpdate(u32),
    /// Cancels the request with the same ID. Has no response.
    #[prost(message, tag = "11")]
    Cancel(CancelRequest),
    /// Requests the receiver's statement statistics or recent events. The sender has authorized its client.
    #[prost(message, tag = "20")]
    Activity(ActivityRequest),
}

/// Requests a [`NodeDescription`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct DescribeRequest {}

/// A request to cancel an earlier request; see [`PeerRequestKind::Cancel`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct CancelRequest {}

/// A request to join the receiver's cluster.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct JoinRequest {
    /// The joining node.
    #[prost(message, optional, tag = "1")]
    pub peer: Option<PeerRecord>,
    /// True for a voter, false for a read replica.
    #[prost(bool, tag = "2")]
    pub voter: bool,
    /// The node's settings that affect statement results, which must match the cluster's.
    #[prost(message, required, tag = "3")]
    pub settings: ClusterSettings,
    /// The member that last used the node's data directory. Set only if that member had a different address, e.g.
    /// because the directory was moved to another host.
    #[prost(message, optional, tag = "4")]
    pub former: Option<PeerRecord>,
    /// The node's last committed entry. Missing if the node is new.
    #[prost(message, optional, tag = "5")]
    pub committed: Option<CommittedPosition>,
    /// The number of the newest [cluster version](protocol::version) that the node supports.
    #[prost(uint32, tag = "6")]
    pub cluster_version_max: u32,
}

/// Announces a node that is waiting to bootstrap a cluster.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct NotifyRequest {
    /// The announcing node.
    #[prost(message, optional, tag = "1")]
    pub peer: Option<PeerRecord>,
    /// The node's `-bootstrap-expect`.
    #[prost(uint64, tag = "2")]
    pub expect: u64,
}

/// One attempt to form a cluster from a set of initial voters. One of the voters coordinates the attempt; see
/// [`crate::bootstrap`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct BootstrapAttempt {
    /// The coordinator's incarnation (the random ID of its data directory), which is the smallest incarnation in
    /// `voters`. Only the coordinator may initialize the cluster.
    #[prost(fixed64, tag = "1")]
    pub coordinator: u64,
    /// The attempt's sequence number. Each coordinator numbers its attempts from 1 and never reuses a number.
    #[prost(uint64, tag = "2")]
    pub number: u64,
    /// The initial voters, sorted by incarnation.
    #[prost(message, repeated, tag = "3")]
    pub voters: Vec<PeerRecord>,
    /// The cluster secret to use if the attempt succeeds.
    #[prost(message, optional, tag = "4")]
    pub secret: Option<SecretRecord>,
}

/// Requests that a coordinator abandon an attempt, which releases the reservations of its voters.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ReleaseRequest {
    /// The incarnation of the attempt's coordinator.
    #[prost(fixed64, tag = "1")]
    pub coordinator: u64,
    /// The attempt's sequence number.
    #[prost(uint64, tag = "2")]
    pub attempt_number: u64,
    /// The incarnation of the coordinator of a competing attempt, for which the sender wants to grant a reservation.
    /// The value is 0 if the sender instead wants to join an existing cluster or form a single-node cluster.
    #[prost(fixed64, tag = "3")]
    pub rival: u64,
}

/// One frame of the response to a [`PeerRequest`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct PeerResponse {
    /// The response, or `None` if this release does not recognize it.
    #[prost(
        oneof = "PeerResponseKind",
        tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 13, 14, 15, 16, 20"
    )]
    pub kind: Option<PeerResponseKind>,
    /// The ID of the corresponding request.
    #[prost(uint64, tag = "11")]
    pub id: u64,
}

/// The type and content of a [`PeerResponse`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum PeerResponseKind {
    /// The request was rejected and had no effect.
    #[prost(message, tag = "1")]
    Rejected(Rejection),
    /// The request must be sent to this leader instead.
    #[prost(message, tag = "2")]
    Redirect(PeerRecord),
    /// The responding node's description.
    #[prost(message, boxed, tag = "3")]
    Description(Box<NodeDescription>),
    /// The join, notification or reservation succeeded.
    #[prost(message, tag = "4")]
    Done(Done),
    /// The response to a [`ReleaseRequest`].
    #[prost(message, tag = "5")]
    Released(ReleaseResponse),
    /// The first frame of the response to a forwarded operation.
    #[prost(message, tag = "6")]
    Head(ResponseHead),
    /// A subsequent frame of the response to a forwarded operation.
    #[prost(message, tag = "7")]
    Fragment(Fragment),
    /// The streamed response is complete.
    #[prost(message, tag = "8")]
    End(Done),
    /// The streamed response ended early with this error.
    #[prost(string, tag = "9")]
    Aborted(String),
    /// No leader is known.
    #[prost(message, tag = "10")]
    NoLeader(Done),
    /// The forwarded operation failed.
    #[prost(message, tag = "12")]
    Failed(Error),
    /// The responding node is not the leader and did not execute the operation. Contains the leader, or an empty record
    /// if none is known.
    #[prost(message, tag = "13")]
    NotLeader(PeerRecord),
    /// The first request of a join passed validation. Contains the cluster secret, which the joining node needs for its
    /// second request. The membership has not changed yet.
    #[prost(message, tag = "14")]
    Admitted(SecretRecord),
    /// The join has waited for a running write, and had no effect. The joining node repeats its request.
    #[prost(message, tag = "15")]
    Postponed(Done),
    /// The join had no effect, because the leader lacks [`JoinRequest::committed`]. Another leader may accept it.
    #[prost(message, tag = "16")]
    OutdatedLeader(Done),
    /// The response to an [`ActivityRequest`].
    #[prost(message, boxed, tag = "20")]
    Activity(Box<NodeActivity>),
}

/// The reason why a request was rejected.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Rejection {
    /// A human-readable explanation.
    #[prost(string, tag = "1")]
    pub message: String,
}

/// An empty response.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Done {}

/// The response to a [`ReleaseRequest`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ReleaseResponse {
    /// The responding node's incarnation. If it differs from the attempt's coordinator, another incarnation has taken
    /// over the coordinator's address, and the coordinator no longer exists.
    #[prost(fixed64, tag = "1")]
    pub responder: u64,
    /// True if the coordinator has durably abandoned the attempt, which will therefore never be initialized.
    #[prost(bool, tag = "2")]
    pub released: bool,
}

/// The first frame of the response to a forwarded operation.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ResponseHead {
    /// How to decode the payload.
    #[prost(enumeration = "PayloadKind", tag = "1")]
    pub payload_kind: i32,
    /// The first fragment of the payload.
    #[prost(message, optional, tag = "2")]
    pub fragment: Option<Fragment>,
    /// True if no further frames follow.
    #[prost(bool, tag = "3")]
    pub is_complete: bool,
    /// The message to use if the receiver has too little memory for the payload; see `service::peers::Payload`.
    #[prost(bytes = "bytes", optional, tag = "4")]
    pub substitute: Option<Bytes>,
    /// The log index of a read, or 0; see `service::ReadResults`.
    #[prost(uint64, tag = "5")]
    pub index: u64,
}

/// The payload type of a forwarded response. The discriminants are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum PayloadKind {
    /// A protobuf message, as one chunk. Its type depends on the operation.
    Message = 0,
    /// Chunks of rows, or of a backup.
    Body = 1,
}

/// The part of a response chunk that fits in one frame. Chunks larger than [`FRAGMENT_BYTES_MAX`] are split into
/// several fragments.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Fragment {
    /// Up to [`FRAGMENT_BYTES_MAX`] bytes of payload.
    #[prost(bytes = "bytes", tag = "1")]
    pub bytes: Bytes,
    /// True if the next fragment belongs to the same chunk.
    #[prost(bool, tag = "2")]
    pub continues: bool,
}

impl PeerRequestKind {
    /// Returns the permission that the sending node needs for this request. A forwarded operation requires none from
    /// the node, because the client's credentials are checked instead.
    pub fn required_permission(&self) -> Permission {
        match self {
            Self::Join(join) if !join.voter => Permission::JoinReadReplica,
            Self::Join(_) | Self::Notify(_) | Self::Reserve(_) | Self::Release(_) => Permission::Join,
            Self::Describe(_) | Self::Activity(_) | Self::Forward(_) | Self::WindowUpdate(_) | Self::Cancel(_) => {
                Permission::Public
            }
        }
    }
}

impl PeerRequest {
    /// Encodes a request as a frame without credentials. Use it only for requests that need no permission.
    pub fn encode_frame(id: u64, kind: PeerRequestKind) -> Bytes {
        Self::encode_frame_with_credentials(None, id, kind)
    }

    /// Encodes a request as a frame, with the sending node's credentials.
    pub fn encode_frame_with_credentials(credentials: Option<Credentials>, id: u64, kind: PeerRequestKind) -> Bytes {
        let request = Self {
            kind: Some(kind),
            id,
            credentials,
        };
        request.encode_to_vec().into()
    }
}

impl PeerResponse {
    /// Encodes a response to request `id` as a frame.
    pub fn encode_frame(id: u64, kind: PeerResponseKind) -> Bytes {
        let kind = Some(kind);
        Self { kind, id }.encode_to_vec().into()
    }

    /// Decodes a frame into a request ID and a response.
    ///
    /// # Errors
    ///
    /// Fails if the frame is malformed or this release does not recognize the response type.
    pub fn decode_frame(frame: Bytes) -> io::Result<(u64, PeerResponseKind)> {
        let response = Self::decode(frame).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        let unknown = || io::Error::new(io::ErrorKind::InvalidData, "unknown response type");
        Ok((response.id, response.kind.ok_or_else(unknown)?))
    }
}

impl PeerResponseKind {
    /// Creates a [`Self::Rejected`] response.
    pub fn rejected(message: impl Into<String>) -> Self {
        Self::Rejected(Rejection {
            message: message.into(),
        })
    }
}
