//! Defines the [`Proposal`] that passes through consensus, the limit on the memory of all proposals ([`Budget`]), and the types
//! that openraft is run with ([`TypeConfig`]).

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use command::Position;
use command::entry::Command;
use command::request::WriteReply;
use openraft::OptionalSend;
use openraft::impls::leader_id_std;
use openraft::storage::ApplyResponder;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::Instant;

use crate::error::Error;
use crate::raft::codec;
use crate::raft::runtime::Runtime;

pub(crate) use openraft::EntryPayload;

#[cfg(test)]
mod tests;

/// Time in microseconds after which a waiting proposal gets a new time: half of the step back in time that is tolerated.
const WAIT_MAX_US: i64 = sqlite::clock::BEHIND_MAX_US / 2;

/// The largest [`Proposal::size`]. One entry is read, sent and applied as a whole.
pub(crate) const COMMAND_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The size of all proposals that are not applied yet. Beyond this a write is refused at once instead of queued. A bulk
/// request of the largest size leaves as much again for others.
const PROPOSALS_BYTES_MAX: usize = 2 * COMMAND_BYTES_MAX;

/// Bytes that a proposal costs in addition to its own. They limit the number of small proposals to a fifth of a second of work
/// at full speed.
const OVERHEAD_BYTES: usize = 8 * 1024;

/// Number of small proposals with reserved room: for requests of an operator while the writes that wait behind an entry take
/// all other room.
const RESERVED_MAX: usize = 64;

/// A command with its bytes: encoded once, decoded at most once, shared by log, peers and apply.
#[derive(Clone)]
pub(crate) struct Proposal {
    /// The body of the log record, kind byte included.
    bytes: Bytes,
    /// The decoded command.
    command: Arc<Command>,
    /// Time of the proposal, if it was made on this node.
    born: Option<Instant>,
}

impl Proposal {
    /// Encodes a command.
    pub(crate) fn new(command: Command) -> Self {
        let bytes = codec::command_body(&command);
        Self {
            bytes,
            command: Arc::new(command),
            born: Some(Instant::now()),
        }
    }

    /// Creates a proposal from a command that was decoded, and the body from which it was decoded.
    pub(crate) fn decoded(bytes: Bytes, command: Command) -> Self {
        Self {
            bytes,
            command: Arc::new(command),
            born: None,
        }
    }

    /// Sets the time of the command to `clock_us` if it has waited for long since it got one: other writes have overtaken it.
    pub(crate) fn at(self, clock_us: i64) -> Self {
        let waited = |given: i64| clock_us.saturating_sub(given) > WAIT_MAX_US;
        if !self.command.clock_us().is_some_and(waited) {
            return self;
        }
        let mut command = Arc::unwrap_or_clone(self.command);
        command.set_clock(clock_us);
        Self {
            born: self.born,
            ..Self::new(command)
        }
    }

    /// Adds a field that this release does not know, as a next release may write it (D11).
    #[cfg(debug_assertions)]
    pub(crate) fn of_next_release(self) -> Self {
        let bytes = [&self.bytes[..], &mutation::UNKNOWN_FIELD].concat().into();
        Self { bytes, ..self }
    }

    /// Returns the time since the command was proposed, if that was on this node.
    pub(crate) fn age(&self) -> Option<Duration> {
        self.born.map(|born| born.elapsed())
    }

    pub(crate) fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the bytes that the proposal counts with in all limits on memory. It takes about twice as much: it is kept encoded and
    /// decoded.
    pub(crate) fn size(&self) -> usize {
        self.bytes.len() + self.command.overhead_bytes()
    }

    pub(crate) fn command(&self) -> &Arc<Command> {
        &self.command
    }

    pub(crate) fn into_command(self) -> Arc<Command> {
        self.command
    }
}

/// Compares the commands, and ignores the time of the proposal.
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

/// Limits the bytes and the number of proposals between clients and apply (D12).
///
/// ```text
///  write ──► permit ──► consensus queue ──► log queue ──► peers ──► apply ──► answer
///             └──────────── held until the entry is applied, or never will be ─┘
/// ```
///
/// Consensus releases the permit, not the waiting client: a client that gives up leaves its proposal behind.
#[derive(Debug)]
pub(crate) struct Budget {
    free: Arc<Semaphore>,
    reserved: Arc<Semaphore>,
    taken: AtomicU64,
}

/// A share of the budget, released when it is dropped.
#[derive(Debug)]
pub(crate) struct ProposalPermit {
    _held: OwnedSemaphorePermit,
}

impl Budget {
    pub(crate) fn new() -> Self {
        Self {
            free: Arc::new(Semaphore::new(PROPOSALS_BYTES_MAX)),
            reserved: Arc::new(Semaphore::new(RESERVED_MAX)),
            taken: AtomicU64::new(0),
        }
    }

    /// Takes room for a proposal of `bytes`.
    ///
    /// # Errors
    ///
    /// [`Error::TooLarge`]; [`Error::Overloaded`] when the proposals in progress leave too little room.
    pub(crate) fn take(&self, bytes: usize) -> Result<ProposalPermit, Error> {
        if bytes > COMMAND_BYTES_MAX {
            return Err(Error::TooLarge {
                bytes,
                limit: COMMAND_BYTES_MAX,
            });
        }
        let cost = u32::try_from(bytes + OVERHEAD_BYTES).unwrap_or(u32::MAX);
        let held = self.free.clone().try_acquire_many_owned(cost);
        let permit = held
            .map(|held| ProposalPermit { _held: held })
            .map_err(|_| Error::Overloaded("too many writes in progress; try again later"))?;
        self.taken.fetch_add(1, Ordering::Relaxed);
        Ok(permit)
    }

    /// Takes reserved room for a small proposal, whatever else is in progress.
    ///
    /// # Errors
    ///
    /// [`Error::Overloaded`] when all reserved room is taken.
    pub(crate) fn take_reserved(&self) -> Result<ProposalPermit, Error> {
        let held = self.reserved.clone().try_acquire_owned();
        held.map(|held| ProposalPermit { _held: held })
            .map_err(|_| Error::Overloaded("too many skips in progress; try again later"))
    }

    /// Returns the number of times that room was taken with [`Self::take`], which shows whether other clients write, too.
    pub(crate) fn taken(&self) -> u64 {
        self.taken.load(Ordering::Relaxed)
    }
}

/// The sender for a proposal's answer and its time, with the proposal's permit. openraft holds it until the entry is applied.
/// The receiver may have been dropped.
pub(crate) struct AnswerSender<T> {
    answer: oneshot::Sender<(T, Instant)>,
    _permit: ProposalPermit,
}

impl<T> AnswerSender<T> {
    pub(crate) fn new(permit: ProposalPermit) -> (Self, oneshot::Receiver<(T, Instant)>) {
        let (answer, receiver) = oneshot::channel();
        let sender = Self {
            answer,
            _permit: permit,
        };
        (sender, receiver)
    }
}

impl<T: Send + 'static> openraft::raft::responder::Responder<TypeConfig, T> for AnswerSender<T> {
    fn on_complete(self, result: T) {
        let _ = self.answer.send((result, Instant::now()));
    }
}

/// The reply as it travels from apply to the waiting writer.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Answer(pub WriteReply);

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "reply of index {}", self.0.index)
    }
}

/// A member's record, as stored in each membership entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Record {
    /// The user's node id.
    pub name: String,
    /// The advertised inter-node address.
    pub address: String,
    /// True if the member is to vote. A learner with this set is promoted once it has caught up.
    pub voter: bool,
    /// The number of the cluster, the same in all records of a membership.
    pub cluster: u64,
}

/// The type configuration with which Quorlite runs openraft.
///
/// The standard leader id holds only the term, so log ids are `Copy`, and ordered by term and index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypeConfig;

// Written out, since openraft's macro cannot set `Responder`.
impl openraft::RaftTypeConfig for TypeConfig {
    type D = Proposal;
    type R = Answer;
    type NodeId = u64;
    type Node = Record;
    type Term = u64;
    type LeaderId = leader_id_std::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Payload = EntryPayload<Proposal, u64, Record>;
    type Entry = openraft::Entry<<Self::LeaderId as openraft::vote::RaftLeaderId>::Committed, Self::Payload>;
    type AsyncRuntime = Runtime;
    type Responder<T>
        = AnswerSender<T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

pub(crate) type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
pub(crate) type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<u64, Record>;
pub(crate) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type AppendRequest = openraft::raft::AppendEntriesRequest<TypeConfig>;
pub(crate) type Responder = ApplyResponder<TypeConfig>;

/// Converts a position into openraft's log id.
pub(crate) fn log_id(position: Position) -> LogId {
    LogId {
        leader_id: position.term.into(),
        index: position.index,
    }
}

/// Converts openraft's log id into a position.
pub(crate) fn position(log_id: &LogId) -> Position {
    Position {
        term: log_id.leader_id.term,
        index: log_id.index,
    }
}
