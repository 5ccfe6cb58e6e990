//! Defines the members of a cluster: nodes, their names and addresses.

use std::fmt;

/// The identity of a node in consensus: random, flushed to the data directory before its first use, never reused.
///
/// The user's node id is the `name` of a [`Peer`]. A node whose data directory was wiped comes back under a new
/// identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A node and its address, as the other nodes know them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The node's identity in consensus.
    pub id: NodeId,
    /// The user's node id (`-node-id`).
    pub name: String,
    /// The advertised inter-node address, `host:port`, resolved when dialled.
    pub address: String,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A node without a name of its own is named after its address.
        match self.name == self.address {
            true => f.write_str(&self.address),
            false => write!(f, "{} at {}", self.name, self.address),
        }
    }
}

/// A peer and its part in the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The node.
    pub peer: Peer,
    /// True for a node that the user made a voter, also while it still catches up as a learner; false for a read
    /// replica.
    pub voter: bool,
    /// True for a learner that becomes a voter once it has caught up.
    pub catching_up: bool,
}

/// A member as an operator names it to recover a cluster that has lost its majority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedMember {
    /// The member's node id.
    pub name: String,
    /// The inter-node address under which it starts.
    pub address: String,
    /// True for a voter; false for a read replica.
    pub voter: bool,
}

/// Policy for a removal that may cost the voters their majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Majority {
    /// Refuses the removal unless a majority of the remaining voters answers.
    Keep,
    /// Removes the node in any case. Writes may then be impossible until other nodes are back.
    Risk,
}

/// Policy for skipping an entry that may already have taken effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SkipCheck {
    /// Refuses the skip if a voter has applied the entry or does not answer.
    AskVoters,
    /// Also refuses the skip if a former leader may have acknowledged the entry, or may still.
    Unacknowledged,
    /// Skips the entry in any case. Its sender may have been told that it succeeded.
    Force,
}

/// The result of a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Joined {
    /// Added as a learner; a voter is promoted once it has caught up.
    Added,
    /// Already a member with this identity and address.
    Unchanged,
    /// An older entry under this name or address was removed first.
    Replaced,
}

/// A node's part in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The leader.
    Leader,
    /// A voter or learner that follows the leader.
    Follower,
    /// A voter that stands for election.
    Candidate,
    /// Consensus has stopped on this node.
    Shutdown,
}
