//! [`ClusterMembership`] is a version of the membership, as the rest of the node sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use openraft::ChangeMembers;
use openraft::raft::Precondition;
use protocol::Position;

use crate::error::{Error, MembershipError};
use crate::member::{ClusterMember, MemberKind, NodeId, Peer};
use crate::raft::proposal::{MemberRecord, Membership, StoredMembership, TypeConfig, position};
use crate::raft::{codec, membership};

/// The members of a cluster, as of one membership entry. The default value has no members. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ClusterMembership(pub(super) Arc<StoredMembership>);

impl ClusterMembership {
    /// Creates a membership for the cluster with the ID `cluster`.
    ///
    /// # Errors
    ///
    /// Returns [`MembershipError::Rejected`] if `members` includes no voter.
    pub(crate) fn new(cluster: u64, members: &[ClusterMember]) -> Result<Self, Error> {
        let to_record = |member: &ClusterMember| MemberRecord {
            name: member.peer.name.clone(),
            address: member.peer.address.clone(),
            voter: member.voter,
            cluster,
        };
        let nodes: BTreeMap<u64, MemberRecord> = members
            .iter()
            .map(|member| (member.peer.id.0, to_record(member)))
            .collect();
        let voters = members.iter().filter(|member| member.is_active_voter());
        let voters: BTreeSet<u64> = voters.map(|member| member.peer.id.0).collect();
        let membership = Membership::new(vec![voters], nodes)
            .map_err(|error| Error::Membership(MembershipError::Rejected(error.to_string())))?;
        Ok(Self(Arc::new(StoredMembership::new(None, membership))))
    }

    /// Decodes the membership that is stored in a database. Returns `InvalidData` if `bytes` is malformed.
    pub(crate) fn decode(bytes: &[u8]) -> io::Result<Self> {
        Ok(Self(Arc::new(codec::decode_stored_membership(bytes)?)))
    }

    /// Returns the body of a log entry that contains this membership.
    pub(crate) fn encode_entry(&self) -> Bytes {
        codec::encode_membership(self.0.membership())
    }

    /// Returns the position of the membership's log entry, or `None` if it has none.
    pub(crate) fn position(&self) -> Option<Position> {
        self.0.log_id().as_ref().map(position)
    }

    /// Returns the cluster ID, or 0 if there are no members.
    pub(crate) fn cluster_id(&self) -> u64 {
        membership::cluster_id(self.0.membership())
    }

    /// Returns the members, sorted by name.
    pub(crate) fn members(&self) -> Vec<ClusterMember> {
        membership::members(self.0.membership())
    }

    /// Returns the identities of all members.
    pub(crate) fn ids(&self) -> impl Iterator<Item = u64> {
        self.0.nodes().map(|(id, _)| *id)
    }

    /// Returns the identities of the members that count toward the quorum.
    pub(crate) fn voter_ids(&self) -> impl Iterator<Item = u64> {
        self.0.get_joint_config().iter().flatten().copied()
    }

    /// Returns the number of members that are not read replicas.
    pub(crate) fn count_voters_including_joining(&self) -> usize {
        self.0.nodes().filter(|(_, record)| record.voter).count()
    }

    /// Returns the member `id`, or `None` if there is no such member.
    pub(crate) fn peer(&self, id: u64) -> Option<Peer> {
        self.0.get_node(&id).map(|record| membership::peer(id, record))
    }

    pub(crate) fn contains(&self, id: u64) -> bool {
        self.0.get_node(&id).is_some()
    }

    /// Returns whether `id` counts toward the quorum.
    pub(crate) fn is_voter(&self, id: u64) -> bool {
        self.voter_ids().any(|voter| voter == id)
    }

    /// Returns whether `id` is a read replica. A voter that is still catching up is not.
    pub(crate) fn is_read_replica(&self, id: u64) -> bool {
        self.0.get_node(&id).is_some_and(|record| !record.voter)
    }

    /// Returns whether `id` is a voter that is still catching up.
    pub(crate) fn is_joining_voter(&self, id: u64) -> bool {
        self.contains(id) && !self.is_read_replica(id) && !self.is_voter(id)
    }

    /// Returns whether there is a voter other than `me`.
    pub(crate) fn has_other_voters(&self, me: NodeId) -> bool {
        self.voter_ids().any(|voter| voter != me.0)
    }

    /// Returns whether the voters for which `counts` returns true form a quorum.
    pub(crate) fn is_quorum(&self, counts: impl Fn(u64) -> bool) -> bool {
        membership::quorum_value(self.0.membership(), counts) == Some(true)
    }

    /// Returns the change that records `kind` for the member `id`. It does not change who counts toward the quorum.
    pub(super) fn assign_kind(&self, id: u64, kind: MemberKind) -> ChangeMembers<u64, MemberRecord> {
        let voter = kind == MemberKind::Voter;
        let record = self.0.get_node(&id).cloned();
        ChangeMembers::SetNodes(BTreeMap::from_iter(
            record.map(|record| (id, MemberRecord { voter, ..record })),
        ))
    }

    /// Returns the condition that this is still the latest membership when a change is appended.
    pub(super) fn require_unchanged(&self) -> Precondition<TypeConfig> {
        Precondition::LastMembershipLogId {
            last_membership_log_id: *self.0.log_id(),
        }
    }

    /// Describes a member for log messages, e.g. `n2 at db2:4002`.
    pub(crate) fn describe_member(&self, id: u64) -> String {
        self.peer(id)
            .map_or_else(|| "a non-member node".to_owned(), |peer| peer.to_string())
    }
}
