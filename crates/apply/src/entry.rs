//! Log entries as the applier sees them, independently of how Raft stores them.

use std::sync::Arc;

use bytes::Bytes;
use protocol::Position;
use protocol::entry::{Command, CommandAction, LoadEntry, SchemaPolicy, TransactionVerdict};
use protocol::request::{WriteReply, WriteRequest};
use sqlite::write::vacuum;
use sqlite::{RetryState, SavepointPolicy};

/// A committed log entry.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The entry's position in the log.
    pub position: Position,
    /// The entry's payload.
    pub body: EntryBody,
}

/// The payload of an entry.
#[derive(Clone, Debug)]
pub enum EntryBody {
    /// An empty entry, which a new leader appends at the start of its term.
    Blank,
    /// A cluster membership, encoded by the Raft module.
    Membership(Bytes),
    /// A command for the state machine, e.g. a write.
    Command(Arc<Command>),
}

/// The hashes that summarize what an entry has done on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EntryResult {
    /// See [`Command::effect_hash`].
    pub effect_hash: u64,
    /// See [`Command::row_hash`]. `None` if the rows were not hashed.
    pub row_hash: Option<u64>,
}

/// The outcome of applying an entry within a transaction.
pub(crate) enum EntryOutcome {
    /// The entry's effects are part of the transaction.
    Applied(WriteReply),
    /// Like `Applied`, for an interactive transaction that this node has validated. The leader must add the verdict to
    /// the entry before it proposes the entry.
    Decided(WriteReply, TransactionVerdict),
    /// Like `Applied`, for a committed transaction that this node could not apply as the leader did.
    Dropped(WriteReply),
    /// The transaction must be rolled back, and the entry retried with this savepoint policy and retry state.
    Retry(SavepointPolicy, RetryState),
}

impl Entry {
    /// Returns the entry's action, or `None` if the entry is not a command or the command is empty.
    pub fn action(&self) -> Option<&CommandAction> {
        match &self.body {
            EntryBody::Blank | EntryBody::Membership(_) => None,
            EntryBody::Command(command) => command.action.as_ref(),
        }
    }

    /// Returns the leader's decision, if the entry is a transaction that records one.
    pub(crate) fn verdict(&self) -> Option<&TransactionVerdict> {
        match &self.body {
            EntryBody::Blank | EntryBody::Membership(_) => None,
            EntryBody::Command(command) => command.verdict.as_deref(),
        }
    }

    /// Returns whether the leader lets the entry change the schema.
    pub(crate) fn schema_policy(&self) -> SchemaPolicy {
        match &self.body {
            EntryBody::Blank | EntryBody::Membership(_) => SchemaPolicy::AllowChanges,
            EntryBody::Command(command) => SchemaPolicy::for_author(command.author.as_ref()),
        }
    }

    /// Returns the leader's result, if the entry records one.
    pub(crate) fn leader_result(&self) -> Option<EntryResult> {
        let EntryBody::Command(command) = &self.body else {
            return None;
        };
        Some(EntryResult {
            effect_hash: command.effect_hash?,
            row_hash: command.row_hash,
        })
    }

    /// Returns whether the entry operates on user data, and may therefore need the cluster's extensions.
    pub(crate) fn runs_client_sql(&self) -> bool {
        matches!(
            self.action(),
            Some(CommandAction::Write(_) | CommandAction::Load(_) | CommandAction::Transaction(_))
        )
    }
}

pub(crate) fn runs_outside_transaction(entry: &Entry) -> bool {
    as_load(entry).is_some()
        || entry.action().is_some_and(reconfigures_connection)
        || as_write(entry).is_some_and(vacuum::is_vacuum)
}

pub(crate) fn as_write(entry: &Entry) -> Option<&WriteRequest> {
    let Some(CommandAction::Write(write)) = entry.action() else {
        return None;
    };
    Some(write)
}

/// Returns the `LoadEntry` if `entry` is the final entry of a load.
pub(crate) fn as_load(entry: &Entry) -> Option<&LoadEntry> {
    let Some(CommandAction::Load(load)) = entry.action() else {
        return None;
    };
    Some(load)
}

pub(crate) fn with_entry_index(mut reply: WriteReply, entry: &Entry) -> WriteReply {
    reply.index = entry.position.index;
    reply
}

/// Returns whether `action` may change the enabled extensions or turn change capture on or off.
pub(crate) fn reconfigures_connection(action: &CommandAction) -> bool {
    match action {
        CommandAction::Settings(_) => true,
        CommandAction::ChangeSettings(change) => change.extensions.is_some() || change.captures_changes.is_some(),
        _ => false,
    }
}
