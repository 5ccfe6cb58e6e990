//! Converts openraft's errors to the store's [`Error`].

use openraft::errors::{
    ChangeMembershipError, ClientWriteError, Fatal, ForwardReason, ForwardToLeader, InitializeError,
    PreconditionFailed, RaftError,
};
use openraft::type_config::alias::ChangeMembershipErrorOf;

use crate::error::{Error, MembershipError};
use crate::member::Peer;
use crate::raft::membership;
use crate::raft::proposal::TypeConfig;

/// The error of a task that ends because Raft has stopped. `RaftNode::wait_stopped` reports the reason.
#[derive(Clone, Copy, Debug)]
pub(super) struct RaftStopped;

impl From<Fatal<TypeConfig>> for RaftStopped {
    fn from(_: Fatal<TypeConfig>) -> Self {
        Self
    }
}

/// Converts openraft's error for a failed write.
pub(super) fn convert_write_error(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> Error {
    match error {
        // The write was definitely not appended.
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => match forward.reason {
            ForwardReason::LeadershipTransfer => Error::TransferInProgress,
            // `LeaseExpired` means that no quorum has acknowledged this leader yet. The error must not redirect the
            // client back to this node. openraft names no leader in that case, so the error contains no redirect.
            ForwardReason::LeaseExpired | ForwardReason::NotLeader => Error::NotLeader {
                leader: forwarded_leader(&forward),
            },
        },
        // The entry was appended on this node and then replaced by another leader. Other nodes may still have the entry
        // and commit it, so the outcome is unknown.
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => Error::LeadershipLost,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
            Error::Membership(MembershipError::Rejected(describe_rejection(&error)))
        }
        RaftError::APIError(ClientWriteError::PreconditionFailed(
            PreconditionFailed::LastMembershipLogIdMismatch { .. },
        )) => Error::Membership(MembershipError::ConcurrentChange),
        RaftError::APIError(ClientWriteError::PreconditionFailed(_)) => Error::Membership(MembershipError::Rejected(
            "the Raft log changed while the request was being processed; try again".to_owned(),
        )),
        RaftError::Fatal(error) => convert_fatal_error(&error),
    }
}

/// Converts the error that stopped openraft.
pub(super) fn convert_fatal_error(error: &Fatal<TypeConfig>) -> Error {
    Error::Stopped(error.to_string())
}

/// Converts openraft's error for a rejected bootstrap.
pub(super) fn convert_initialize_error(error: RaftError<TypeConfig, InitializeError<TypeConfig>>) -> Error {
    match error {
        RaftError::APIError(InitializeError::NotAllowed(_)) => Error::Membership(MembershipError::Rejected(
            "this node already belongs to a cluster".to_owned(),
        )),
        RaftError::APIError(InitializeError::NotInMembers(_)) => Error::Membership(MembershipError::Rejected(
            "this node is not among the voters of the new cluster".to_owned(),
        )),
        RaftError::APIError(InitializeError::InvalidMembership(error)) => {
            Error::Membership(MembershipError::Rejected(error.to_string()))
        }
        RaftError::Fatal(error) => convert_fatal_error(&error),
    }
}

/// Returns the leader named in a `ForwardToLeader` error.
fn forwarded_leader(forward: &ForwardToLeader<TypeConfig>) -> Option<Peer> {
    let id = forward.leader_id?;
    let record = forward.leader_node.as_ref()?;
    Some(membership::peer(id, record))
}

/// Explains to an operator why openraft rejected a membership change.
fn describe_rejection(error: &ChangeMembershipErrorOf<TypeConfig>) -> String {
    let text = match error {
        ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_) => {
            "another membership change is still in progress; try again"
        }
        ChangeMembershipError::EmptyMembership(_) => "a cluster needs at least one voter",
        ChangeMembershipError::LearnerNotFound(_) => "the node is no longer a member",
        ChangeMembershipError::UnsupportedMembershipTransition(_) | ChangeMembershipError::NodeMetadataChanged(_) => {
            "the membership was changed concurrently; check the current members and try again"
        }
        // These concern custom quorum rules, which Quorlite does not use.
        ChangeMembershipError::UnprovenReadWriteIntersection(_)
        | ChangeMembershipError::WriteVoterWithoutReceiveLogs(_)
        | ChangeMembershipError::UserDefined(_) => return error.to_string(),
    };
    text.to_owned()
}
