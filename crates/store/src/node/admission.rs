//! Decides whether this node is in a condition to propose commands.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;

use crate::error::Error;
use crate::health::{ReplicaHealth, rules};
use crate::member::Leadership;
use crate::raft::RaftNode;
use crate::state::NodeState;

/// The checks that a node must pass before it accepts a command, and again before it appends the command.
#[derive(Clone)]
pub(crate) struct Admission {
    raft_node: Arc<RaftNode>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    /// See [`Membership::set_sole_member_refusal`](super::membership::Membership::set_sole_member_refusal).
    pub(super) sole_member_refusal: Arc<Mutex<Option<String>>>,
}

impl Admission {
    pub(super) fn new(raft_node: Arc<RaftNode>, state: Arc<NodeState>, health: Arc<ReplicaHealth>) -> Self {
        Self {
            raft_node,
            state,
            health,
            sole_member_refusal: Arc::default(),
        }
    }

    /// Checks that this node is a leader that can commit and apply entries.
    ///
    /// # Errors
    ///
    /// Unless the node has stopped, the error guarantees that nothing was appended.
    pub(super) fn check_can_propose(&self) -> Result<(), Error> {
        let raft_node = &self.raft_node;
        raft_node.check_running()?;
        raft_node.require_leadership(Leadership::Active)?;
        if self.health.is_quarantined() {
            // A quarantined leader is about to transfer leadership.
            return Err(Error::TransferInProgress);
        }
        if self.health.awaits_successor.load(Ordering::Relaxed) && !raft_node.other_voters().is_empty() {
            return Err(Error::TransferInProgress);
        }
        self.check_not_paused()
    }

    /// Checks that a quorum of voters could apply a client's write, and that a sole member may act as that quorum.
    pub(super) fn check_quorum_can_apply(&self) -> Result<(), Error> {
        if self.health.needs_blocked_voter.load(Ordering::Relaxed) {
            return Err(Error::QuorumBlocked);
        }
        let refusal = self.sole_member_refusal.lock().clone();
        match refusal {
            Some(reason) if self.raft_node.membership().ids().count() == 1 => Err(Error::ApplyPaused(reason)),
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that this node has not paused applying entries.
    ///
    /// # Errors
    ///
    /// Returns [`Error::TransferInProgress`] if this node is blocked, and another leader could accept the command. For
    /// any other pause, returns [`Error::ApplyOutOfDiskSpace`] or [`Error::ApplyPaused`].
    pub(super) fn check_not_paused(&self) -> Result<(), Error> {
        match self.state.apply_wait.reason() {
            Some(_) if self.is_blocked_in_minority() => Err(Error::TransferInProgress),
            Some(reason) if self.state.apply_wait.is_disk_full() => Err(Error::ApplyOutOfDiskSpace(reason)),
            Some(reason) => Err(Error::ApplyPaused(reason)),
            None => Ok(()),
        }
    }

    /// Checks that this node still has its data directory. Otherwise a restart would lose the command, and the node
    /// would exit at its next snapshot, although it may have the last readable copy of the data.
    pub(super) fn check_has_directory(&self) -> Result<(), Error> {
        if self.health.is_directory_missing.load(Ordering::Relaxed) {
            let reason = "the data directory is unavailable; do not restart this node, and run `quorlite doctor`";
            return Err(Error::ApplyPaused(reason.to_owned()));
        }
        Ok(())
    }

    /// Returns whether this node is blocked, but the other voters can continue without it.
    fn is_blocked_in_minority(&self) -> bool {
        let is_blocked = self.state.apply_wait.blocked_entry().is_some();
        is_blocked && !rules::needs_blocked_voter(&self.raft_node.list_voter_conditions())
    }
}
