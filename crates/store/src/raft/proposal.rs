//! The [`Proposal`] that passes through Raft, and openraft's type configuration ([`TypeConfig`]).

use std::fmt;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use openraft::OptionalSend;
use openraft::impls::leader_id_std;
use openraft::storage::ApplyResponder;
use prost::Message;
use protocol::Position;
use protocol::entry::Command;
use protocol::request::WriteReply;
use tokio::time::Instant;

use crate::raft::entry_body::encode_command;
use crate::raft::runtime::BatchingRuntime;

pub(super) use openraft::EntryPayload;

/// Maximum [`Proposal::size`]. A limit is needed because an entry is always read, sent and applied as a whole.
pub(crate) const COMMAND_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A command and its encoding. The code that logs, replicates and applies the command shares both forms, which avoids
/// repeated encoding and decoding.
#[derive(Clone)]
pub(crate) struct Proposal {
    /// The body of the log record, including the kind byte.
    bytes: Bytes,
    command: Arc<Command>,
    /// When the command was proposed, or `None` if it was not proposed on this node.
    proposed_at: Option<Instant>,
}

impl Proposal {
    /// Encodes a command that was submitted at `proposed_at`.
    pub(crate) fn new(command: Arc<Command>, proposed_at: Instant) -> Self {
        Self {
            bytes: encode_command(&command),
            command,
            proposed_at: Some(proposed_at),
        }
    }

    /// Creates a proposal from a decoded command and the bytes that it was decoded from.
    pub(crate) fn from_decoded(bytes: Bytes, command: Command) -> Self {
        Self {
            bytes,
            command: Arc::new(command),
            proposed_at: None,
        }
    }

    /// Creates a proposal that only stands for a command in the log. It must not be logged, sent or applied.
    pub(crate) fn placeholder() -> Self {
        static PLACEHOLDER: LazyLock<Proposal> =
            LazyLock::new(|| Proposal::from_decoded(Bytes::new(), Command::default()));
        PLACEHOLDER.clone()
    }

    /// Returns whether this is a [`Self::placeholder`]. Every real encoding has at least its kind byte.
    pub(crate) fn is_placeholder(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Fault injection: appends an unknown field to the encoding, as a newer version might (invariant D11).
    #[cfg(all(debug_assertions, feature = "mutations"))]
    pub(crate) fn with_unknown_field(self) -> Self {
        let bytes = [&self.bytes[..], &mutation::UNKNOWN_FIELD].concat().into();
        Self { bytes, ..self }
    }

    /// Returns the time since the command was proposed, or `None` if it was not proposed on this node.
    pub(crate) fn age(&self) -> Option<Duration> {
        self.proposed_at.map(|proposed_at| proposed_at.elapsed())
    }

    pub(crate) fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the size in bytes that counts toward all memory limits. Actual memory use is about twice this, because
    /// the proposal is stored both encoded and decoded.
    pub(crate) fn size(&self) -> usize {
        self.bytes.len() + self.command.overhead_bytes()
    }

    pub(crate) fn command(&self) -> &Arc<Command> {
        &self.command
    }
}

/// Returns [`Proposal::size`] for a command that is not encoded yet, to within a few bytes.
pub(crate) fn command_size(command: &Command) -> usize {
    command.encoded_len() + command.overhead_bytes()
}

/// Compares the commands, ignoring when they were proposed.
impl PartialEq for Proposal {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes && self.command == other.command
    }
}

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.bytes.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The reply that the state machine sends through openraft to the proposer.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ProposalReply {
    pub reply: WriteReply,
    /// When the entry was committed in SQLite, for the latency metrics.
    pub applied_at: Option<Instant>,
}

impl fmt::Display for ProposalReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "reply for entry {}", self.reply.index)
    }
}

/// The description of a member that is stored in each membership entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct MemberRecord {
    /// The user-assigned node ID.
    pub name: String,
    /// The advertised inter-node address.
    pub address: String,
    /// True if the member is configured as a voter. A learner with this flag is promoted once it has caught up.
    pub voter: bool,
    /// The cluster ID, which is the same in all records of a membership.
    pub cluster: u64,
}

/// openraft's type configuration for Quorlite.
///
/// With the standard leader ID, a log ID contains only a term and an index. Log IDs are therefore `Copy`, and ordered
/// by term and then index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TypeConfig;

impl openraft::RaftTypeConfig for TypeConfig {
    type D = Proposal;
    type R = ProposalReply;
    type NodeId = u64;
    type Node = MemberRecord;
    type Term = u64;
    type LeaderId = leader_id_std::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Membership = openraft::Membership<u64, MemberRecord>;
    type MembershipEdit = openraft::ChangeMembers<u64, MemberRecord>;
    type Payload = EntryPayload<Proposal, Self::Membership>;
    type Entry = openraft::Entry<<Self::LeaderId as openraft::vote::RaftLeaderId>::Committed, Self::Payload>;
    type AsyncRuntime = BatchingRuntime;
    type Responder<T>
        = openraft::impls::ProgressResponder<Self, T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

pub(super) type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
pub(super) type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
pub(super) type RaftEntry = openraft::type_config::alias::EntryOf<TypeConfig>;
pub(super) type Membership = openraft::Membership<u64, MemberRecord>;
pub(super) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
pub(super) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;
pub(super) type AppendRequest = openraft::raft::AppendEntriesRequest<TypeConfig>;
pub(super) type AppendResult = openraft::raft::AppendResult<TypeConfig>;
pub(super) type RaftMetrics = openraft::RaftMetrics<TypeConfig>;
pub(super) type Responder = ApplyResponder<TypeConfig>;

/// Converts a position to an openraft log ID.
pub(super) fn log_id(position: Position) -> LogId {
    LogId {
        leader_id: position.term.into(),
        index: position.index,
    }
}

/// Converts an openraft log ID to a position.
pub(super) fn position(log_id: &LogId) -> Position {
    Position {
        term: log_id.leader_id.term,
        index: log_id.index,
    }
}
