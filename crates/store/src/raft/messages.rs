//! The messages that members exchange on control, append and bulk streams. See
//! docs/internals/formats.md#raft-messages.
//!
//! Every stream starts with a [`StreamHeader`] that identifies both ends. A node closes a stream that is addressed to a
//! different identity, so a leader cannot mistake a wiped node for the member that used to have its address.

use std::io;

use apply::changes::transfer::{ChangesChunk, OfferedSegment};
use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, ConflictHint, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use prost::Message;
use protocol::Position;

use crate::health::report::HealthReport;
use crate::raft::codec::{self, VoteMessage};
use crate::raft::floors::Floor;
use crate::raft::proposal::{AppendResult, TypeConfig, Vote, log_id, position};
use crate::raft::startup::StartupPhase;
use crate::raft::terms::TermStart;

/// The first frame of every stream.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct StreamHeader {
    #[prost(fixed64, tag = "2")]
    pub from: u64,
    #[prost(fixed64, tag = "3")]
    pub to: u64,
    /// A random ID for the sending process.
    #[prost(fixed64, tag = "4")]
    pub process_id: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct VoteRequestMessage {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    pub last_log: Option<Position>,
    /// The vote of the leader that has chosen the candidate as its successor, if there is one.
    #[prost(message, optional, tag = "4")]
    pub transfer_from: Option<VoteMessage>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct VoteResponseMessage {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<VoteMessage>,
    #[prost(bool, tag = "2")]
    pub granted: bool,
    #[prost(message, optional, tag = "3")]
    pub last_log: Option<Position>,
    /// The floors that the responding node knows.
    #[prost(message, repeated, tag = "4")]
    pub floors: Vec<Floor>,
    /// The conditions under which a granted pre-vote counts.
    #[prost(enumeration = "StartupPhase", tag = "5")]
    pub phase: i32,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct EntryMessage {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    #[prost(uint64, tag = "2")]
    pub index: u64,
    #[prost(bytes = "bytes", tag = "3")]
    pub body: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct AppendMessage {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    pub prev: Option<Position>,
    #[prost(message, optional, tag = "3")]
    pub committed: Option<Position>,
    #[prost(message, repeated, tag = "4")]
    pub entries: Vec<EntryMessage>,
    /// The highest index that the receiver has acknowledged to this leader in this term, or 0 if it is unknown or the
    /// receiver is a read replica.
    #[prost(uint64, tag = "5")]
    pub acknowledged: u64,
    /// The leader's history, newest term first. The first request on a stream has all of it, and a heartbeat has only
    /// the current term.
    #[prost(message, repeated, tag = "6")]
    pub history: Vec<TermStart>,
    /// The voters' floors. Only set in a heartbeat, and for a read replica not in every heartbeat.
    #[prost(message, repeated, tag = "7")]
    pub floors: Vec<Floor>,
}

/// The response to an append. `kind` determines which other fields are set.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct AppendResponse {
    #[prost(enumeration = "AppendResponseKind", tag = "1")]
    pub kind: i32,
    /// The position through which the receiver's log matches the leader's or, for `Conflict`, the position at which the
    /// logs differ. Not set in every response.
    #[prost(message, optional, tag = "2")]
    pub position: Option<Position>,
    #[prost(message, optional, tag = "3")]
    pub vote: Option<VoteMessage>,
    /// Set for `Conflict`. It saves the leader a binary search for the end of the receiver's log.
    #[prost(message, optional, tag = "4")]
    pub hint: Option<ConflictHintMessage>,
}

/// Some positions in a follower's log, in ascending order. The last position is the end of the log.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ConflictHintMessage {
    #[prost(message, repeated, tag = "1")]
    pub positions: Vec<Position>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum AppendResponseKind {
    Unset = 0,
    /// The receiver has fsynced the entries through `position`.
    Success = 1,
    /// The receiver's log does not match at `position`, which is the position of the entry that precedes the request's
    /// entries (`prevLogIndex` in the Raft paper).
    Conflict = 3,
    /// The receiver's `vote` is higher than the sender's vote.
    HigherVote = 4,
}

/// How much a leadership transfer is needed. The discriminants are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum TransferKind {
    /// The leader cannot continue, e.g. because its disk is full or it is shutting down.
    Necessary = 0,
    /// A necessary transfer that an operator has requested. The voters' priorities do not undo it.
    Manual = 1,
    /// The leader could continue, but another voter is preferred.
    Optional = 2,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct TransferRequest {
    #[prost(message, optional, tag = "1")]
    pub from: Option<VoteMessage>,
    #[prost(fixed64, tag = "2")]
    pub to: u64,
    #[prost(message, optional, tag = "3")]
    pub last_log: Option<Position>,
    #[prost(enumeration = "TransferKind", tag = "4")]
    pub kind: i32,
    /// Why the leader gives up leadership, for the list of events.
    #[prost(string, tag = "5")]
    pub reason: String,
}

/// A request that the receiver handles immediately, without waiting for its disk.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct KeepaliveRequest {
    /// The sender's term if it is the leader, and 0 if it only tests the connection.
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The leader's commit index.
    #[prost(uint64, tag = "2")]
    pub committed: u64,
    /// The start of the leader's term, which the receiver checks before it serves reads under that leader.
    #[prost(message, optional, tag = "3")]
    pub start: Option<TermStart>,
}

/// A request on a control stream.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ControlRequest {
    /// The request's sequence number on its stream, starting at 1. The response echoes it, because responses
    /// arrive in any order.
    #[prost(uint64, tag = "15")]
    pub sequence: u64,
    #[prost(oneof = "ControlRequestKind", tags = "1, 2, 3, 4, 5, 6, 7, 8")]
    pub kind: Option<ControlRequestKind>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum ControlRequestKind {
    #[prost(message, tag = "1")]
    Vote(VoteRequestMessage),
    #[prost(message, tag = "2")]
    PreVote(VoteRequestMessage),
    /// A heartbeat, i.e. an append request without entries.
    #[prost(message, tag = "3")]
    Heartbeat(AppendMessage),
    #[prost(message, tag = "4")]
    Transfer(TransferRequest),
    /// Requests the index that a linearizable read on the sender must wait for.
    #[prost(message, tag = "5")]
    ReadIndex(ReadIndexRequest),
    /// Requests the receiver's health report.
    #[prost(message, tag = "6")]
    Health(HealthRequest),
    /// Requests that the leader commit an entry that records a repair and resets the change feed.
    #[prost(message, tag = "7")]
    ResetFeed(ResetFeed),
    #[prost(message, tag = "8")]
    Keepalive(KeepaliveRequest),
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct ResetFeed {
    /// The identity of the node whose database has been repaired, or `None` after an override.
    #[prost(fixed64, optional, tag = "1")]
    pub repaired_node: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct ReadIndexRequest {
    /// The sender's term, as of a time after the reads began.
    #[prost(message, required, tag = "1")]
    pub report: TermReport,
    /// The sender's commit index.
    #[prost(uint64, tag = "2")]
    pub committed: u64,
    /// The key of the leadership that wrote the sender's last entry, whose history the sender has checked.
    #[prost(fixed64, optional, tag = "3")]
    pub log_leadership: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct ReadIndexResponse {
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// The term of the leadership that was confirmed.
    #[prost(uint64, tag = "2")]
    pub term: u64,
    /// The leader's history, newest term first. Empty if the request shows that its sender has checked the history.
    #[prost(message, repeated, tag = "3")]
    pub history: Vec<TermStart>,
}

/// A node's statement that it has taken part in no election after `term`, by which it confirms that term's leader.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct TermReport {
    /// The highest term that the node has seen.
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The end of the node's log, which the leader compares with the node's floor.
    #[prost(message, optional, tag = "2")]
    pub last_log: Option<Position>,
    /// False if the node knows that it has lost data, or has stopped.
    #[prost(bool, tag = "3")]
    pub is_intact: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct HealthRequest {
    /// The [`HealthReport::digest_hashes`] of the receiver's previous report. If set, the receiver omits its hashes unless
    /// they have changed.
    #[prost(fixed64, optional, tag = "70")]
    pub known_hashes: Option<u64>,
}

/// A response on a control stream.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ControlResponse {
    /// The sequence number of the request.
    #[prost(uint64, tag = "15")]
    pub sequence: u64,
    #[prost(oneof = "ControlResponseKind", tags = "1, 2, 3, 4, 5, 6, 7, 8")]
    pub kind: Option<ControlResponseKind>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
#[expect(clippy::large_enum_variant, reason = "a response is encoded or consumed at once")]
pub(crate) enum ControlResponseKind {
    /// The request failed with the given error message.
    #[prost(string, tag = "1")]
    Failed(String),
    #[prost(message, tag = "2")]
    Vote(VoteResponseMessage),
    #[prost(message, tag = "3")]
    Append(AppendResponse),
    #[prost(message, tag = "4")]
    Transfer(TransferResponse),
    #[prost(message, tag = "5")]
    ReadIndex(ReadIndexResponse),
    #[prost(message, tag = "6")]
    Health(HealthReport),
    #[prost(message, tag = "7")]
    ResetFeed(ResetFeed),
    #[prost(message, tag = "8")]
    Keepalive(TermReport),
}

/// The response to a leadership transfer.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct TransferResponse {
    /// Why the receiver rejected the transfer, or empty if it accepted.
    #[prost(string, tag = "1")]
    pub rejection: String,
}

/// A frame on a bulk stream, which transfers a whole database.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct BulkFrame {
    #[prost(oneof = "BulkFrameKind", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11")]
    pub kind: Option<BulkFrameKind>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum BulkFrameKind {
    /// The first frame of a database transfer.
    #[prost(message, tag = "1")]
    Header(SnapshotHeader),
    /// The next bytes of the database file.
    #[prost(bytes = "bytes", tag = "2")]
    Chunk(Bytes),
    /// The last frame of a database transfer, containing the XXH3 hash of the whole file.
    #[prost(fixed64, tag = "3")]
    End(u64),
    /// A chunk of the data of an unfinished `/db/load` import. That data is staged in a file outside the database.
    #[prost(message, tag = "4")]
    LoadData(LoadDataChunk),
    /// Requests the other node's database. That node responds with a normal snapshot transfer or with `Rejected`.
    #[prost(message, tag = "5")]
    Resync(ResyncRequest),
    /// The sender rejects the request for its database, or aborts a transfer in progress. Contains the reason.
    #[prost(string, tag = "6")]
    Rejected(String),
    /// A DEFLATE-compressed chunk of the database file.
    #[prost(bytes = "bytes", tag = "7")]
    Compressed(Bytes),
    /// The receiver's response to the header.
    #[prost(message, tag = "8")]
    Start(StartRequest),
    /// A chunk of the captured row changes.
    #[prost(message, tag = "9")]
    Changes(ChangesChunk),
    /// The receiver's progress. It is sent periodically, and therefore also serves as a keepalive.
    #[prost(message, tag = "10")]
    Progress(ReceiverProgress),
    /// The receiver's last frame.
    #[prost(message, tag = "11")]
    Done(InstallResponse),
}

/// Names the data that the receiver of a database is missing.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct StartRequest {
    /// Number of bytes of this copy of the database that earlier attempts have delivered.
    #[prost(uint64, tag = "1")]
    pub offset: u64,
    /// The index after which the receiver needs the captured row changes, or `u64::MAX` for none.
    #[prost(uint64, tag = "2")]
    pub changes_from: u64,
}

/// What the receiver of a database is doing.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct ReceiverProgress {
    /// The number of a [`crate::jobs::JobPhase`].
    #[prost(uint32, tag = "1")]
    pub phase: u32,
    /// The part of the phase that is complete.
    #[prost(uint64, tag = "2")]
    pub done_bytes: u64,
    /// The size of the phase, or 0 if it is unknown.
    #[prost(uint64, tag = "3")]
    pub total_bytes: u64,
    /// A counter that advances while the receiver is working, even if `done_bytes` does not.
    #[prost(uint64, tag = "4")]
    pub steps: u64,
}

/// A request for the leader's database, sent by a node that is in quarantine or has a blocked entry.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct ResyncRequest {
    /// The minimum index that the database must have applied. This is the requester's applied index, or the index of
    /// its blocked entry.
    #[prost(uint64, tag = "1")]
    pub index_min: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct LoadDataChunk {
    /// The load's ID.
    #[prost(fixed64, tag = "1")]
    pub load: u64,
    /// Offset of this chunk within the load.
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    #[prost(bytes = "bytes", tag = "3")]
    pub bytes: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct SnapshotHeader {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<VoteMessage>,
    /// The last applied entry in the database.
    #[prost(message, optional, tag = "2")]
    pub last: Option<Position>,
    /// The membership at that entry, encoded by [`crate::raft::codec::encode_stored_membership`].
    #[prost(bytes = "bytes", tag = "3")]
    pub membership: Bytes,
    /// Size of the database file, in bytes.
    #[prost(uint64, tag = "4")]
    pub bytes: u64,
    /// A random number that identifies this copy of the database. Two transfers with the same ID send the same bytes.
    #[prost(fixed64, tag = "5")]
    pub copy_id: u64,
    /// The sender's history, newest term first.
    #[prost(message, repeated, tag = "7")]
    pub history: Vec<TermStart>,
    /// See [`sqlite::PageChecksums::is_unconfirmed`]. A copy of an unconfirmed database is unconfirmed too.
    #[prost(bool, tag = "8")]
    pub is_unconfirmed: bool,
    /// The captured row changes from which the receiver can choose, oldest first.
    #[prost(message, repeated, tag = "9")]
    pub changes: Vec<OfferedSegment>,
}

/// The response to a complete snapshot transfer.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct InstallResponse {
    /// The receiver's error message, or empty on success.
    #[prost(string, tag = "1")]
    pub error: String,
    /// The receiver's vote. It is absent after an error or a resync.
    #[prost(message, optional, tag = "2")]
    pub vote: Option<VoteMessage>,
    /// Whether the error is that the database failed its checksum or its integrity check.
    #[prost(bool, tag = "3")]
    pub is_database_invalid: bool,
}

/// Returns an `InvalidData` error for a malformed or unexpected frame.
pub(crate) fn invalid_data(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.to_string())
}

/// Encodes a message as a frame.
pub(crate) fn encode_frame(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

/// Decodes a frame without copying its byte fields. Returns `InvalidData` if the frame is malformed.
pub(crate) fn decode_frame<M: Message + Default>(frame: Bytes) -> io::Result<M> {
    M::decode(frame).map_err(|e| invalid_data(format_args!("could not decode frame: {e}")))
}

/// Returns a message's mandatory vote, or `InvalidData` if it is missing.
pub(super) fn required_vote(vote: Option<VoteMessage>) -> io::Result<Vote> {
    vote.map(Vote::from)
        .ok_or_else(|| invalid_data("Raft message is missing the vote field"))
}

impl From<&VoteRequest<TypeConfig>> for VoteRequestMessage {
    fn from(request: &VoteRequest<TypeConfig>) -> Self {
        Self {
            vote: Some(VoteMessage::from(&request.vote)),
            last_log: request.last_log_id.as_ref().map(position),
            transfer_from: request.leadership_transfer_from.as_ref().map(VoteMessage::from),
        }
    }
}

impl TryFrom<VoteRequestMessage> for VoteRequest<TypeConfig> {
    type Error = io::Error;

    fn try_from(message: VoteRequestMessage) -> io::Result<Self> {
        let mut request = Self::new(required_vote(message.vote)?, message.last_log.map(log_id));
        request.leadership_transfer_from = message.transfer_from.map(Vote::from);
        Ok(request)
    }
}

impl From<&VoteResponse<TypeConfig>> for VoteResponseMessage {
    fn from(response: &VoteResponse<TypeConfig>) -> Self {
        Self {
            vote: Some(VoteMessage::from(&response.vote)),
            granted: response.vote_granted,
            last_log: response.last_log_id.as_ref().map(position),
            ..Self::default()
        }
    }
}

impl TryFrom<VoteResponseMessage> for VoteResponse<TypeConfig> {
    type Error = io::Error;

    fn try_from(message: VoteResponseMessage) -> io::Result<Self> {
        Ok(Self::new(
            required_vote(message.vote)?,
            message.last_log.map(log_id),
            message.granted,
        ))
    }
}

impl From<&AppendEntriesRequest<TypeConfig>> for AppendMessage {
    fn from(request: &AppendEntriesRequest<TypeConfig>) -> Self {
        let entries = request.entries.iter().map(|entry| EntryMessage {
            term: entry.log_id.leader_id.term,
            index: entry.log_id.index,
            body: codec::encode_entry(entry),
        });
        Self {
            vote: Some(VoteMessage::from(&request.vote)),
            prev: request.prev_log_id.as_ref().map(position),
            committed: request.leader_commit.as_ref().map(position),
            entries: entries.collect(),
            ..Self::default()
        }
    }
}

impl TryFrom<AppendMessage> for AppendEntriesRequest<TypeConfig> {
    type Error = io::Error;

    fn try_from(message: AppendMessage) -> io::Result<Self> {
        let entries = message
            .entries
            .into_iter()
            .map(|e| {
                codec::decode_entry(
                    Position {
                        term: e.term,
                        index: e.index,
                    },
                    e.body,
                )
            })
            .collect::<io::Result<_>>()?;
        Ok(Self {
            vote: required_vote(message.vote)?,
            prev_log_id: message.prev.map(log_id),
            entries,
            leader_commit: message.committed.map(log_id),
        })
    }
}

impl From<&AppendResult> for AppendResponse {
    fn from(result: &AppendResult) -> Self {
        match result {
            Ok(matched) => Self {
                kind: AppendResponseKind::Success.into(),
                position: matched.as_ref().map(position),
                ..Self::default()
            },
            Err(AppendError::Conflict { log_id, hint }) => Self {
                kind: AppendResponseKind::Conflict.into(),
                position: Some(position(log_id)),
                hint: hint.as_ref().map(|hint| ConflictHintMessage {
                    positions: hint.log_ids.iter().map(position).collect(),
                }),
                ..Self::default()
            },
            Err(AppendError::HigherVote(vote)) => Self {
                kind: AppendResponseKind::HigherVote.into(),
                vote: Some(VoteMessage::from(vote)),
                ..Self::default()
            },
        }
    }
}

/// Converts a response back to openraft's result. Returns `InvalidData` if the response is incomplete.
pub(super) fn to_append_result(message: AppendResponse) -> io::Result<AppendResult> {
    Ok(match message.kind() {
        AppendResponseKind::Success => Ok(message.position.map(log_id)),
        AppendResponseKind::Conflict => {
            let at = message.position.ok_or_else(|| {
                invalid_data("append response reports a log conflict but does not include the log position")
            })?;
            let to_hint =
                |hint: ConflictHintMessage| ConflictHint::new(hint.positions.into_iter().map(log_id).collect());
            Err(AppendError::Conflict {
                log_id: log_id(at),
                hint: message.hint.map(to_hint),
            })
        }
        AppendResponseKind::HigherVote => Err(AppendError::HigherVote(required_vote(message.vote)?)),
        AppendResponseKind::Unset => return Err(invalid_data("append response has an unknown kind")),
    })
}

impl From<&TransferLeaderRequest<TypeConfig>> for TransferRequest {
    fn from(request: &TransferLeaderRequest<TypeConfig>) -> Self {
        Self {
            from: Some(VoteMessage::from(request.from_leader())),
            to: *request.to_node_id(),
            last_log: request.last_log_id().map(position),
            kind: TransferKind::Necessary.into(),
            reason: String::new(),
        }
    }
}

impl TryFrom<TransferRequest> for TransferLeaderRequest<TypeConfig> {
    type Error = io::Error;

    fn try_from(message: TransferRequest) -> io::Result<Self> {
        Ok(Self::new(
            required_vote(message.from)?,
            message.to,
            message.last_log.map(log_id),
        ))
    }
}
