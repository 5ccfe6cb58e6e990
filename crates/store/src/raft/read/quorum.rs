//! Counts the voters that confirm a leader for a set of linearizable reads (invariant D8).
//!
//! A later leader needs the votes of a quorum. If a quorum was still in the leader's term after the reads began, no later
//! leader can therefore have acknowledged a write before they began. It does not matter how a voter reports its term:
//! in response to a keepalive, or in its own request for a read index. With three voters, the leader and the requesting
//! follower are a quorum.
//!
//! A voter that has lost data may also have forgotten a vote. It does not count while its log is below its
//! [floor](crate::raft::floors), as in an election.

use std::collections::BTreeSet;

use protocol::fault;

use crate::member::Peer;
use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::floors::Floors;
use crate::raft::messages::TermReport;

/// The confirmations for one set of reads.
pub(in crate::raft) struct ReadQuorum {
    term: u64,
    membership: ClusterMembership,
    floors: Floors,
    confirmed: BTreeSet<u64>,
}

impl ReadQuorum {
    /// Begins the count on the node `leader`, which was the leader of `term` after the reads began. `membership` is the
    /// latest one in its log. The `floors` should be older than the reports, because a log can only be compared with a
    /// floor that it had already reached.
    pub(in crate::raft) fn new(leader: u64, term: u64, membership: ClusterMembership, floors: Floors) -> Self {
        Self {
            term,
            membership,
            floors,
            confirmed: BTreeSet::from([leader]),
        }
    }

    /// Records a `report` that `member` has generated after the reads began. Returns whether it counts.
    pub(in crate::raft) fn record(&mut self, member: u64, report: TermReport) -> bool {
        let is_voter = self.membership.is_voter(member);
        fault!(CountReadReplica, let is_voter = true);
        let is_in_term = report.term == self.term;
        fault!(SkipTermCheck, let is_in_term = true);
        let is_intact = report.is_intact && self.floors.find_missed(member, report.last_log).is_none();
        let counts = is_voter && is_in_term && is_intact;
        if counts {
            self.confirmed.insert(member);
        }
        counts
    }

    /// Returns whether a majority of the voters has confirmed the leader, in both halves of a joint membership.
    pub(in crate::raft) fn is_reached(&self) -> bool {
        fault!(
            CountReadReplica,
            return 2 * self.confirmed.len() > self.membership.voter_ids().count()
        );
        self.membership.is_quorum(|id| self.confirmed.contains(&id))
    }

    /// Returns the voters that have not confirmed the leader.
    pub(in crate::raft) fn list_missing_voters(&self) -> Vec<Peer> {
        let voters = BTreeSet::from_iter(self.membership.voter_ids());
        let missing = voters.difference(&self.confirmed);
        missing.filter_map(|id| self.membership.peer(*id)).collect()
    }
}
