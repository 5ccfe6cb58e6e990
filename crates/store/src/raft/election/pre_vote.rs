//! Decides from the responses to a pre-vote whether this node starts an election.
//!
//! In plain Raft, any quorum is enough. That loses acknowledged writes if the quorum includes an old copy of a data
//! directory, so two rules take precedence:
//!
//! * The vote of a voter whose log is below its [floor](crate::raft::floors) does not count. The cluster then waits for
//!   a voter that has the data.
//! * If every voter responds, all votes count for the most up-to-date log, because there is nothing left to wait for.
//!
//! Copies that were taken within a second or two have no floors that distinguish them. A node that has just started
//! therefore also gives the other voters a moment to start before it supports any candidate ([`StartupPhase`]).

use std::collections::BTreeMap;

use protocol::Position;

use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::floors::Floors;
use crate::raft::startup::StartupPhase;

/// One member's response to a pre-vote.
#[derive(Clone, Copy, Debug)]
pub(in crate::raft) struct Ballot {
    pub is_granted: bool,
    pub last_log: Option<Position>,
    /// The highest term that the member has seen.
    pub term: u64,
    pub phase: StartupPhase,
}

/// Why a node may start an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::raft) enum ElectionBasis {
    /// A quorum of intact voters would grant its vote.
    IntactQuorum,
    /// There is no such quorum, but every voter has responded, and the node has the most up-to-date log.
    MostUpToDateLog,
}

/// The responses to one pre-vote.
pub(in crate::raft) struct PreVote {
    membership: ClusterMembership,
    me: u64,
    own: Ballot,
    /// The ballots of the members, including this node.
    ballots: BTreeMap<u64, Ballot>,
    /// Whether no further responses are expected.
    is_closed: bool,
}

impl PreVote {
    /// Begins the pre-vote of the node `me`, whose ballot is `own`.
    pub(in crate::raft) fn new(membership: ClusterMembership, me: u64, own: Ballot) -> Self {
        Self {
            membership,
            me,
            own,
            ballots: BTreeMap::from([(me, own)]),
            is_closed: false,
        }
    }

    pub(in crate::raft) fn record(&mut self, member: u64, ballot: Ballot) {
        self.ballots.insert(member, ballot);
    }

    /// Records that every request has been answered, has failed or has timed out.
    pub(in crate::raft) fn close(&mut self) {
        self.is_closed = true;
    }

    /// Returns whether, and why, the responses so far allow an election.
    pub(in crate::raft) fn decide(&self, floors: &Floors) -> Option<ElectionBasis> {
        if !self.satisfies(self.own.phase) {
            return None;
        }
        let granted = |id| {
            let ballot = self.ballots.get(&id);
            ballot.filter(|ballot| ballot.is_granted && self.satisfies(ballot.phase))
        };
        let counts = |id| granted(id).is_some_and(|ballot| floors.counts_vote(id, ballot.last_log, self.own.last_log));
        if self.membership.is_quorum(counts) {
            return Some(ElectionBasis::IntactQuorum);
        }
        let is_best = self
            .membership
            .voter_ids()
            .all(|id| self.has_responded_with_no_more(id));
        (is_best && self.membership.is_quorum(|id| granted(id).is_some())).then_some(ElectionBasis::MostUpToDateLog)
    }

    /// Returns whether a node in `phase` supports this candidate.
    fn satisfies(&self, phase: StartupPhase) -> bool {
        // The first quorum is not enough, because a slower member may have more.
        let is_unsurpassed = || self.is_closed && self.ballots.keys().all(|id| self.has_responded_with_no_more(*id));
        match phase {
            StartupPhase::Over => true,
            StartupPhase::Yielding => is_unsurpassed(),
            StartupPhase::WaitingForVoters => {
                is_unsurpassed() && self.membership.voter_ids().all(|id| self.ballots.contains_key(&id))
            }
        }
    }

    /// Returns whether `member` has responded, and its log is not more up to date than the candidate's.
    fn has_responded_with_no_more(&self, member: u64) -> bool {
        let ballot = self.ballots.get(&member);
        ballot.is_some_and(|ballot| ballot.last_log <= self.own.last_log)
    }

    /// Returns the term that the election must exceed.
    pub(in crate::raft) fn highest_term(&self, floors: &Floors) -> u64 {
        let granted = self.ballots.values().filter(|ballot| ballot.is_granted);
        // If the entry at a floor is lost for good, only the entries of a later term can lift the logs above that floor.
        let floor_terms = floors.positions().map(|floor| floor.term);
        let terms = granted.map(|ballot| ballot.term).chain(floor_terms);
        terms.fold(self.own.term, u64::max)
    }

    /// Describes the voters whose logs are below their floors, including this node.
    pub(in crate::raft) fn list_outdated_voters(&self, floors: &Floors) -> Vec<String> {
        let ballots = self.ballots.iter();
        let outdated = ballots.filter(|(id, ballot)| floors.find_missed(**id, ballot.last_log).is_some());
        outdated.map(|(id, _)| self.membership.describe_member(*id)).collect()
    }

    /// Describes the node that holds the pre-vote.
    pub(in crate::raft) fn describe_candidate(&self) -> String {
        self.membership.describe_member(self.me)
    }
}
