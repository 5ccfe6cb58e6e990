//! Defines the messages between members on control, append and bulk streams. Drawn in docs/internals/formats.md, "Peers".
//!
//! Each stream begins with an [`Open`] that names both ends. A node closes a stream that is addressed to another identity, so
//! that a leader never appends to a wiped node at a known address by mistake.

use std::io;

use bytes::Bytes;
use command::Position;
use command::entry::ExtensionSet;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, StreamAppendError, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use prost::Message;

use crate::apply::changes::transfer::ChangesPiece;
use crate::health::HealthReport;
use crate::raft::codec::{self, VoteMessage};
use crate::raft::control;
use crate::raft::proposal::{LogId, TypeConfig, Vote, log_id, position};

/// The version of the protocol between nodes that this release uses.
pub(crate) const VERSION: u32 = 1;

/// The first frame of every stream.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Open {
    #[prost(uint32, tag = "1")]
    pub version: u32,
    #[prost(fixed64, tag = "2")]
    pub from: u64,
    #[prost(fixed64, tag = "3")]
    pub to: u64,
    /// A random number of the sender's process.
    #[prost(fixed64, tag = "4")]
    pub process: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct VoteAsk {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    pub last_log: Option<Position>,
    #[prost(bool, tag = "3")]
    pub transfer: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct VoteAnswer {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<VoteMessage>,
    #[prost(bool, tag = "2")]
    pub granted: bool,
    #[prost(message, optional, tag = "3")]
    pub last_log: Option<Position>,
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
pub(crate) struct AppendAsk {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    pub prev: Option<Position>,
    #[prost(message, optional, tag = "3")]
    pub committed: Option<Position>,
    #[prost(message, repeated, tag = "4")]
    pub entries: Vec<EntryMessage>,
    /// The index through which the receiver has acknowledged everything to this leader in this term; 0 when unknown.
    #[prost(uint64, tag = "5")]
    pub acknowledged: u64,
}

/// The answer to an append. `kind` says which of the other fields are set.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct AppendAnswer {
    #[prost(enumeration = "AppendKind", tag = "1")]
    pub kind: i32,
    /// Matched position, or the conflicting one.
    #[prost(message, optional, tag = "2")]
    pub position: Option<Position>,
    #[prost(message, optional, tag = "3")]
    pub vote: Option<VoteMessage>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum AppendKind {
    Unset = 0,
    /// The receiver has flushed everything that was sent.
    Success = 1,
    /// Flushed up to `position`.
    Partial = 2,
    /// `position` (the request's previous one) does not match.
    Conflict = 3,
    /// `vote` is higher than the sender's.
    HigherVote = 4,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct TransferAsk {
    #[prost(message, optional, tag = "1")]
    pub from: Option<VoteMessage>,
    #[prost(fixed64, tag = "2")]
    pub to: u64,
    #[prost(message, optional, tag = "3")]
    pub last_log: Option<Position>,
}

/// A request on a control stream.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ControlAsk {
    /// Number of the request on its stream, from 1. The answer repeats it, so that the sender recognizes a late answer.
    #[prost(uint64, tag = "15")]
    pub sequence: u64,
    #[prost(oneof = "ControlAskKind", tags = "1, 2, 3, 4, 5, 6")]
    pub kind: Option<ControlAskKind>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum ControlAskKind {
    #[prost(message, tag = "1")]
    Vote(VoteAsk),
    #[prost(message, tag = "2")]
    PreVote(VoteAsk),
    /// A heartbeat: an append without entries.
    #[prost(message, tag = "3")]
    Heartbeat(AppendAsk),
    #[prost(message, tag = "4")]
    Transfer(TransferAsk),
    /// The index that a linearizable read on the asking node must wait for.
    #[prost(message, tag = "5")]
    ReadIndex(ReadIndexAsk),
    /// A request for hashes of the receiver's database at some indexes, to compare them.
    #[prost(message, tag = "6")]
    StateHashes(StateHashesAsk),
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct ReadIndexAsk {}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct StateHashesAsk {}

/// A reply on a control stream.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ControlAnswer {
    /// The sequence number of the request.
    #[prost(uint64, tag = "15")]
    pub sequence: u64,
    #[prost(oneof = "ControlAnswerKind", tags = "1, 2, 3, 4, 5, 6")]
    pub kind: Option<ControlAnswerKind>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum ControlAnswerKind {
    /// The node could not do it; the text says why.
    #[prost(string, tag = "1")]
    Failed(String),
    #[prost(message, tag = "2")]
    Vote(VoteAnswer),
    #[prost(message, tag = "3")]
    Append(AppendAnswer),
    #[prost(message, tag = "4")]
    Transfer(TransferAnswer),
    #[prost(uint64, tag = "5")]
    ReadIndex(u64),
    #[prost(message, tag = "6")]
    StateHashes(StateHashesAnswer),
}

/// A node's report about its database.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct StateHashesAnswer {
    #[prost(message, repeated, tag = "1")]
    pub state_hashes: Vec<StateHashMessage>,
    /// The reason why the node is in quarantine; empty if it is not. During a quarantine its hashes mean nothing.
    #[prost(string, tag = "2")]
    pub quarantine: String,
    /// True if the node requests a verification of all databases, for example because it has read damaged pages.
    #[prost(bool, tag = "3")]
    pub is_suspect: bool,
    /// Number of times that the node's process has been in quarantine so far.
    #[prost(uint64, tag = "4")]
    pub quarantines: u64,
    /// The reason for the last quarantine; empty if there was none.
    #[prost(string, tag = "5")]
    pub last_quarantine: String,
    /// The node that sent its database, if no verification has confirmed that since; 0 otherwise.
    #[prost(fixed64, tag = "6")]
    pub source: u64,
    /// The last entry that its database has.
    #[prost(uint64, tag = "7")]
    pub applied: u64,
    /// Microseconds since 1970 UTC by its clock.
    #[prost(sint64, tag = "8")]
    pub clock_us: i64,
    /// The SQLite extensions that it was started with.
    #[prost(message, optional, tag = "9")]
    pub extensions: Option<ExtensionSet>,
    /// The entry that it holds since it cannot apply it; 0 for none.
    #[prost(uint64, tag = "10")]
    pub held: u64,
    /// The last entry whose row changes were delivered, as far as it knows; 0 for none.
    #[prost(uint64, tag = "11")]
    pub delivered: u64,
    /// True if row changes are to be captured.
    #[prost(bool, tag = "12")]
    pub wants_changes: bool,
    /// See [`HealthReport::led_term`].
    #[prost(uint64, tag = "13")]
    pub led_term: u64,
}

/// A hash of the database's state at one index, to be compared between nodes.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct StateHashMessage {
    #[prost(enumeration = "StateHashKind", tag = "1")]
    pub kind: i32,
    /// The log index.
    #[prost(uint64, tag = "2")]
    pub index: u64,
    #[prost(fixed64, tag = "3")]
    pub hash: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum StateHashKind {
    /// A kind that a later release has added; not compared.
    Unknown = 0,
    Effect = 1,
    Content = 2,
    Memory = 3,
    Check = 4,
}

/// The answer to a transfer of leadership.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct TransferAnswer {
    /// The reason for a refusal; empty if the receiver accepts.
    #[prost(string, tag = "1")]
    pub refused: String,
}

/// A frame on a bulk stream.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct BulkAsk {
    #[prost(oneof = "BulkAskKind", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9")]
    pub kind: Option<BulkAskKind>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum BulkAskKind {
    /// The first frame of a database.
    #[prost(message, tag = "1")]
    Head(SnapshotHead),
    /// The next bytes of the database file.
    #[prost(bytes = "bytes", tag = "2")]
    Chunk(Bytes),
    /// The last frame of a database: the XXH3 of all its bytes.
    #[prost(fixed64, tag = "3")]
    End(u64),
    /// A piece of the data that is gathered for a load, outside of the database.
    #[prost(message, tag = "4")]
    Gathered(GatheredPiece),
    /// A request for the receiver's database. The receiver sends the same frames as to a follower, or refuses.
    #[prost(message, tag = "5")]
    Seed(SeedAsk),
    /// The reason why the database, or the rest of it, is not sent.
    #[prost(string, tag = "6")]
    Refused(String),
    /// A chunk, compressed (DEFLATE).
    #[prost(bytes = "bytes", tag = "7")]
    Compressed(Bytes),
    /// The receiver's reply to a head: it wants the row changes after this entry, too.
    #[prost(uint64, tag = "8")]
    ChangesFrom(u64),
    /// A piece of the kept row changes.
    #[prost(message, tag = "9")]
    Changes(ChangesPiece),
}

/// The request of a node in quarantine, or of one that holds an entry, for a database.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct SeedAsk {
    /// The index that the database must have reached: the last one that the asking node has applied, or that of the entry
    /// that it holds.
    #[prost(uint64, tag = "1")]
    pub from: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct GatheredPiece {
    /// The number of the load.
    #[prost(fixed64, tag = "1")]
    pub load: u64,
    /// Offset of the piece within the whole load.
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    #[prost(bytes = "bytes", tag = "3")]
    pub bytes: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct SnapshotHead {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<VoteMessage>,
    /// The last applied entry in the database.
    #[prost(message, optional, tag = "2")]
    pub last: Option<Position>,
    /// The membership there, as [`crate::raft::codec::stored_membership_bytes`] writes it.
    #[prost(bytes = "bytes", tag = "3")]
    pub membership: Bytes,
    /// The file's size.
    #[prost(uint64, tag = "4")]
    pub bytes: u64,
}

/// The answer to a complete snapshot.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct SnapshotAnswer {
    /// The error of the receiver; empty on success.
    #[prost(string, tag = "1")]
    pub failed: String,
    /// The receiver's vote.
    #[prost(message, optional, tag = "2")]
    pub vote: Option<VoteMessage>,
}

/// Returns the error for a frame that is invalid or not expected.
pub(crate) fn invalid(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.to_string())
}

/// Encodes a message as a frame.
pub(crate) fn frame(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

/// Decodes a frame, sharing its bytes.
///
/// # Errors
///
/// `InvalidData` when it is no message of this kind.
pub(crate) fn read<M: Message + Default>(frame: Bytes) -> io::Result<M> {
    M::decode(frame).map_err(|e| invalid(format_args!("decode frame: {e}")))
}

/// Returns the vote that a message must contain.
///
/// # Errors
///
/// `InvalidData` when it is absent.
pub(crate) fn required_vote(vote: Option<VoteMessage>) -> io::Result<Vote> {
    vote.map(Vote::from).ok_or_else(|| invalid("a message carries no vote"))
}

impl From<&VoteRequest<TypeConfig>> for VoteAsk {
    fn from(ask: &VoteRequest<TypeConfig>) -> Self {
        Self {
            vote: Some(VoteMessage::from(&ask.vote)),
            last_log: ask.last_log_id.as_ref().map(position),
            transfer: ask.leadership_transfer,
        }
    }
}

impl TryFrom<VoteAsk> for VoteRequest<TypeConfig> {
    type Error = io::Error;

    fn try_from(ask: VoteAsk) -> io::Result<Self> {
        let mut request = Self::new(required_vote(ask.vote)?, ask.last_log.map(log_id));
        request.leadership_transfer = ask.transfer;
        Ok(request)
    }
}

impl From<&VoteResponse<TypeConfig>> for VoteAnswer {
    fn from(answer: &VoteResponse<TypeConfig>) -> Self {
        Self {
            vote: Some(VoteMessage::from(&answer.vote)),
            granted: answer.vote_granted,
            last_log: answer.last_log_id.as_ref().map(position),
        }
    }
}

impl TryFrom<VoteAnswer> for VoteResponse<TypeConfig> {
    type Error = io::Error;

    fn try_from(answer: VoteAnswer) -> io::Result<Self> {
        Ok(Self::new(
            required_vote(answer.vote)?,
            answer.last_log.map(log_id),
            answer.granted,
        ))
    }
}

impl From<&AppendEntriesRequest<TypeConfig>> for AppendAsk {
    fn from(ask: &AppendEntriesRequest<TypeConfig>) -> Self {
        let entries = ask.entries.iter().map(|entry| EntryMessage {
            term: entry.log_id.leader_id.term,
            index: entry.log_id.index,
            body: codec::entry_body(entry),
        });
        Self {
            vote: Some(VoteMessage::from(&ask.vote)),
            prev: ask.prev_log_id.as_ref().map(position),
            committed: ask.leader_commit.as_ref().map(position),
            entries: entries.collect(),
            acknowledged: 0,
        }
    }
}

impl TryFrom<AppendAsk> for AppendEntriesRequest<TypeConfig> {
    type Error = io::Error;

    fn try_from(ask: AppendAsk) -> io::Result<Self> {
        let entries = ask
            .entries
            .into_iter()
            .map(|e| {
                codec::entry(
                    Position {
                        term: e.term,
                        index: e.index,
                    },
                    e.body,
                )
            })
            .collect::<io::Result<_>>()?;
        Ok(Self {
            vote: required_vote(ask.vote)?,
            prev_log_id: ask.prev.map(log_id),
            entries,
            leader_commit: ask.committed.map(log_id),
        })
    }
}

impl From<&AppendEntriesResponse<TypeConfig>> for AppendAnswer {
    fn from(answer: &AppendEntriesResponse<TypeConfig>) -> Self {
        let (kind, at, vote) = match answer {
            AppendEntriesResponse::Success => (AppendKind::Success, None, None),
            AppendEntriesResponse::PartialSuccess(at) => (AppendKind::Partial, at.as_ref().map(position), None),
            AppendEntriesResponse::Conflict => (AppendKind::Conflict, None, None),
            AppendEntriesResponse::HigherVote(vote) => (AppendKind::HigherVote, None, Some(VoteMessage::from(vote))),
        };
        Self {
            kind: kind.into(),
            position: at,
            vote,
        }
    }
}

impl TryFrom<AppendAnswer> for AppendEntriesResponse<TypeConfig> {
    type Error = io::Error;

    fn try_from(answer: AppendAnswer) -> io::Result<Self> {
        Ok(match answer.kind() {
            AppendKind::Unset => return Err(invalid("an append answer of unknown kind")),
            AppendKind::Success => Self::Success,
            AppendKind::Partial => Self::PartialSuccess(answer.position.map(log_id)),
            AppendKind::Conflict => Self::Conflict,
            AppendKind::HigherVote => Self::HigherVote(required_vote(answer.vote)?),
        })
    }
}

/// Converts openraft's result for one request of a pipelined stream into the answer.
pub(crate) fn stream_answer(result: &Result<Option<LogId>, StreamAppendError<TypeConfig>>) -> AppendAnswer {
    let (kind, at, vote) = match result {
        Ok(at) => (AppendKind::Success, at.as_ref().map(position), None),
        Err(StreamAppendError::Conflict(at)) => (AppendKind::Conflict, Some(position(at)), None),
        Err(StreamAppendError::HigherVote(vote)) => (AppendKind::HigherVote, None, Some(VoteMessage::from(vote))),
    };
    AppendAnswer {
        kind: kind.into(),
        position: at,
        vote,
    }
}

/// Converts an answer of [`stream_answer`] back into openraft's result.
///
/// # Errors
///
/// `InvalidData` for an answer that a stream never gives.
pub(crate) fn stream_result(answer: AppendAnswer) -> io::Result<Result<Option<LogId>, StreamAppendError<TypeConfig>>> {
    Ok(match answer.kind() {
        AppendKind::Success | AppendKind::Partial => Ok(answer.position.map(log_id)),
        AppendKind::Conflict => {
            let at = answer
                .position
                .map(log_id)
                .ok_or_else(|| invalid("a conflict names no position"))?;
            Err(StreamAppendError::Conflict(at))
        }
        AppendKind::HigherVote => Err(StreamAppendError::HigherVote(required_vote(answer.vote)?)),
        AppendKind::Unset => return Err(invalid("an append answer of unknown kind")),
    })
}

impl From<&TransferLeaderRequest<TypeConfig>> for TransferAsk {
    fn from(ask: &TransferLeaderRequest<TypeConfig>) -> Self {
        Self {
            from: Some(VoteMessage::from(ask.from_leader())),
            to: *ask.to_node_id(),
            last_log: ask.last_log_id().map(position),
        }
    }
}

impl TryFrom<TransferAsk> for TransferLeaderRequest<TypeConfig> {
    type Error = io::Error;

    fn try_from(ask: TransferAsk) -> io::Result<Self> {
        Ok(Self::new(required_vote(ask.from)?, ask.to, ask.last_log.map(log_id)))
    }
}

/// The kind of message or record as which [`reread`] decodes its bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// The first frame of a stream.
    Open,
    /// A request on a control stream.
    ControlAsk,
    /// An answer on a control stream.
    ControlAnswer,
    /// A request on an append stream.
    AppendAsk,
    /// An answer on an append stream.
    StreamAnswer,
    /// A frame on a bulk stream.
    BulkAsk,
    /// An answer on a bulk stream.
    SnapshotAnswer,
    /// The body of an entry, in the log and in appends.
    Entry,
    /// A vote, in the log.
    Vote,
    /// A membership with its position, in the database and in snapshots.
    Membership,
}

/// Decodes `bytes` as a peer or a restart would, and encodes the result again. Only the fuzzer calls this.
///
/// # Errors
///
/// An error that would close the stream, or keep the node from starting.
///
/// # Panics
///
/// When a request loses a field on its way to consensus.
pub fn reread(kind: MessageKind, bytes: Bytes) -> io::Result<Bytes> {
    Ok(match kind {
        MessageKind::Open => frame(&read::<Open>(bytes)?),
        MessageKind::ControlAsk => frame(&reread_control_ask(read(bytes)?)?),
        MessageKind::ControlAnswer => frame(&reread_control_answer(read(bytes)?)?),
        MessageKind::AppendAsk => frame(&reread_append_ask(read(bytes)?)?),
        MessageKind::StreamAnswer => frame(&stream_answer(&stream_result(read(bytes)?)?)),
        MessageKind::BulkAsk => frame(&reread_bulk_ask(read(bytes)?)?),
        MessageKind::SnapshotAnswer => frame(&read::<SnapshotAnswer>(bytes)?),
        MessageKind::Entry => codec::entry_body(&codec::entry(Position { term: 1, index: 1 }, bytes)?),
        MessageKind::Vote => codec::vote_bytes(&codec::vote(&bytes)?),
        MessageKind::Membership => reread_membership(&bytes)?,
    })
}

fn reread_control_ask(ask: ControlAsk) -> io::Result<ControlAsk> {
    let kind = match ask.kind {
        Some(ControlAskKind::Vote(ask)) => Some(ControlAskKind::Vote(reread_vote_ask(ask)?)),
        Some(ControlAskKind::PreVote(ask)) => Some(ControlAskKind::PreVote(reread_vote_ask(ask)?)),
        Some(ControlAskKind::Heartbeat(ask)) => Some(ControlAskKind::Heartbeat(reread_append_ask(ask)?)),
        Some(ControlAskKind::Transfer(ask)) => {
            let again = TransferAsk::from(&TransferLeaderRequest::<TypeConfig>::try_from(ask.clone())?);
            assert_eq!(again, ask, "a transfer loses something");
            Some(ControlAskKind::Transfer(again))
        }
        Some(ControlAskKind::ReadIndex(ask)) => Some(ControlAskKind::ReadIndex(ask)),
        Some(ControlAskKind::StateHashes(ask)) => Some(ControlAskKind::StateHashes(ask)),
        None => None,
    };
    Ok(ControlAsk {
        sequence: ask.sequence,
        kind,
    })
}

fn reread_control_answer(answer: ControlAnswer) -> io::Result<ControlAnswer> {
    let kind = match answer.kind {
        Some(ControlAnswerKind::Vote(answer)) => {
            let again = VoteAnswer::from(&VoteResponse::<TypeConfig>::try_from(answer.clone())?);
            assert_eq!(again, answer, "an answer to a vote loses something");
            Some(ControlAnswerKind::Vote(again))
        }
        Some(ControlAnswerKind::Append(answer)) => {
            let response = AppendEntriesResponse::<TypeConfig>::try_from(answer)?;
            Some(ControlAnswerKind::Append(AppendAnswer::from(&response)))
        }
        Some(ControlAnswerKind::Failed(text)) => Some(ControlAnswerKind::Failed(text)),
        Some(ControlAnswerKind::Transfer(answer)) => Some(ControlAnswerKind::Transfer(answer)),
        Some(ControlAnswerKind::ReadIndex(index)) => Some(ControlAnswerKind::ReadIndex(index)),
        Some(ControlAnswerKind::StateHashes(answer)) => {
            let clock_us = answer.clock_us;
            let report = HealthReport::from(answer);
            Some(ControlAnswerKind::StateHashes(control::state_hashes_answer(
                report, clock_us,
            )))
        }
        None => None,
    };
    Ok(ControlAnswer {
        sequence: answer.sequence,
        kind,
    })
}

fn reread_vote_ask(ask: VoteAsk) -> io::Result<VoteAsk> {
    let again = VoteAsk::from(&VoteRequest::<TypeConfig>::try_from(ask.clone())?);
    assert_eq!(again, ask, "a vote loses something");
    Ok(again)
}

fn reread_append_ask(ask: AppendAsk) -> io::Result<AppendAsk> {
    let again = AppendAsk {
        acknowledged: ask.acknowledged,
        ..AppendAsk::from(&AppendEntriesRequest::<TypeConfig>::try_from(ask.clone())?)
    };
    let places = |ask: &AppendAsk| -> Vec<(u64, u64)> { ask.entries.iter().map(|at| (at.term, at.index)).collect() };
    assert_eq!(places(&again), places(&ask), "an append loses an entry");
    // Bodies may differ, for example in the order of the members.
    let without_entries = |ask: &AppendAsk| AppendAsk {
        entries: Vec::new(),
        ..ask.clone()
    };
    assert_eq!(
        without_entries(&again),
        without_entries(&ask),
        "an append loses something"
    );
    Ok(again)
}

fn reread_bulk_ask(ask: BulkAsk) -> io::Result<BulkAsk> {
    let Some(BulkAskKind::Head(mut head)) = ask.kind else {
        return Ok(ask);
    };
    required_vote(head.vote)?;
    head.membership = reread_membership(&head.membership)?;
    Ok(BulkAsk {
        kind: Some(BulkAskKind::Head(head)),
    })
}

fn reread_membership(bytes: &[u8]) -> io::Result<Bytes> {
    let stored = codec::stored_membership(bytes)?;
    Ok(match stored.log_id() {
        Some(at) => codec::stored_membership_bytes(stored.membership(), at),
        None => frame(&codec::membership_message(stored.membership(), None)),
    })
}
