//! Cluster members: their identities, names, addresses and roles.

use std::fmt;

use protocol::Position;

/// A node's identity in Raft. It is random, fsynced to the data directory before its first use, and never reused.
///
/// This is not the user-assigned node ID (`-node-id`), which is the `name` of a [`Peer`]. A node whose data directory
/// was wiped keeps its name but rejoins with a new identity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The identity, name and address by which other nodes know a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    /// The node's identity in Raft.
    pub id: NodeId,
    /// The user-assigned node ID (`-node-id`).
    pub name: String,
    /// The advertised inter-node address, as `host:port`. It is resolved on each connection attempt.
    pub address: String,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The name defaults to the address, so avoid printing it twice.
        if self.name == self.address {
            f.write_str(&self.address)
        } else {
            write!(f, "{} at {}", self.name, self.address)
        }
    }
}

/// Whether a member is configured to vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberKind {
    /// Includes a voter that is still joining.
    Voter,
    /// A member that never votes.
    ReadReplica,
}

/// A peer and its role in the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterMember {
    /// The member's identity, name and address.
    pub peer: Peer,
    /// True if the node is configured as a voter, even while it is still catching up as a learner; false for a read
    /// replica.
    pub voter: bool,
    /// True for a node that does not vote yet (a Raft learner), and becomes a voter once it has caught up with the log.
    pub catching_up: bool,
}

impl ClusterMember {
    /// Returns whether the member counts toward the quorum. A voter that is still catching up does not.
    pub fn is_active_voter(&self) -> bool {
        self.voter && !self.catching_up
    }
}

/// A member of the new cluster that an operator specifies to recover from quorum loss.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryMember {
    /// The user-assigned node ID.
    pub name: String,
    /// The inter-node address that the member will start with.
    pub address: String,
    /// True for a voter; false for a read replica.
    pub voter: bool,
    /// The first log entry that the member discards, together with all later entries, even if they are committed. Only
    /// valid if this is the only member.
    pub discard_from: Option<protocol::Position>,
}

/// Whether a member may be removed even if the cluster would then lose its quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalPolicy {
    /// Rejects the removal unless a quorum of the remaining voters is reachable.
    PreserveQuorum,
    /// Removes the member regardless. Writes may then fail until other nodes come back.
    Force,
}

/// The result of a join request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddMemberOutcome {
    /// The node was added as a non-voting member (a Raft learner). If it is configured as a voter, it is promoted once
    /// it has caught up.
    Added,
    /// The node was already a member with this identity and address.
    Unchanged,
    /// The node was added after removing a previous member with the same name or address.
    Replaced,
}

/// How far a leader has established its leadership. Each state includes the earlier ones.
///
/// No state proves that there is no newer leader. Code that promises every acknowledged write must confirm a linearizable
/// read instead (invariant D8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leadership {
    /// The node has won an election, has not stepped down, and knows of no newer leader.
    Elected,
    /// The node is also still a voter, and a quorum has responded to it recently. It accepts writes and membership changes.
    Active,
    /// The node has also applied every entry of earlier terms, so its database has the writes that earlier leaders
    /// acknowledged.
    Current,
}

/// Whether a node has an active leader and, if not, whether it can expect one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum LeaderState {
    /// This peer, which may be the node itself, was recently an active leader.
    Active(Peer),
    /// A leader has just failed or stepped down, or an election is running.
    Electing,
    /// The node has just stepped down without a quorum, so it may be unable to reach the next leader.
    Deposed,
    /// Like [`Self::Deposed`], after an election should have finished.
    Isolated,
    /// No leader can be expected.
    #[default]
    Absent,
}

impl LeaderState {
    /// All states without an active leader.
    pub const LEADERLESS: &[Self] = &[Self::Electing, Self::Deposed, Self::Isolated, Self::Absent];
}

/// A node's current Raft role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// The node is the leader.
    Leader,
    /// The node is a voter or a read replica that replicates the leader's log.
    #[default]
    Follower,
    /// A voter that is running for election.
    Candidate,
    /// Raft has stopped on this node.
    Shutdown,
}

/// The last entry that a node knows to be committed. A leader without that entry must not admit the node.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct CommittedPosition {
    /// The cluster that has committed the entry.
    #[prost(fixed64, tag = "1")]
    pub cluster_id: u64,
    /// The entry's term and index.
    #[prost(message, required, tag = "2")]
    pub position: Position,
    /// Identifies the leadership that wrote the entry, if it is known. An old copy can lead a term for the second time.
    #[prost(fixed64, optional, tag = "3")]
    pub leadership_id: Option<u64>,
}
