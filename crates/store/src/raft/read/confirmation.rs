//! Confirms this node's leadership for a set of linearizable reads, and determines their read index.
//!
//! ```text
//!  openraft's state ──► a follower's request counts ──► keepalives to the other voters, unless there is a quorum
//! ```
//!
//! openraft's own confirmation uses heartbeats, of which only one per follower is in flight, and which wait for the
//! follower's disk. Keepalives have neither limit. Each confirmation sends its own, so a response can never count for a
//! read that began after the keepalive was sent (invariant D8).

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::{RaftState, ServerState};
use protocol::Position;

use crate::error::Error;
use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::errors::convert_fatal_error;
use crate::raft::link::PeerLink;
use crate::raft::messages::{KeepaliveRequest, TermReport};
use crate::raft::node::RaftNode;
use crate::raft::proposal::{TypeConfig, position};
use crate::raft::read::quorum::ReadQuorum;
use crate::raft::terms::TermStart;

/// Delay before another keepalive is sent to a voter that has not confirmed the leader, e.g. because it is restarting.
const KEEPALIVE_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The index that must be applied before a linearizable read may run, and the term of the leader that determined it.
#[derive(Clone, Copy, Debug)]
pub(in crate::raft) struct ReadIndex {
    pub index: u64,
    pub term: u64,
}

/// A confirmation in progress, for the reads that began before it did.
pub(in crate::raft) struct Confirmation<'a> {
    node: &'a RaftNode,
    read_index: ReadIndex,
    /// The position of the membership whose voters are counted.
    membership_at: Option<Position>,
    keepalive: KeepaliveRequest,
    pub quorum: ReadQuorum,
}

impl<'a> Confirmation<'a> {
    /// Begins a confirmation, in which only this node has been counted. Fails unless this node is the leader.
    pub(in crate::raft) async fn begin(node: &'a RaftNode) -> Result<Self, Error> {
        let floors = node.evidence.floors();
        let me = node.id.0;
        // openraft's metrics would not do, because a follower can apply an entry before they show it as committed.
        let state = node.raft.with_raft_state(move |state| LeaderState::read(state, me));
        let state = state.await.map_err(|error| convert_fatal_error(&error))?;
        let state = state.filter(|state| !node.contact.has_term_ended(state.term));
        let LeaderState {
            term,
            committed,
            membership,
        } = state.ok_or_else(|| node.make_not_leader_error())?;
        let start = node.evidence.describe_history(term, 1).pop();
        let index = choose_read_index(term, committed, start).ok_or_else(|| node.make_not_leader_error())?;
        Ok(Self {
            node,
            read_index: ReadIndex { index, term },
            membership_at: membership.position(),
            keepalive: KeepaliveRequest {
                term,
                committed: committed.index,
                start,
            },
            quorum: ReadQuorum::new(me, term, membership, floors),
        })
    }

    /// Waits for a quorum, and returns the read index. Fails once this node is no longer the leader.
    pub(in crate::raft) async fn complete(mut self) -> Result<ReadIndex, Error> {
        while !self.quorum.is_reached() {
            let node = self.node;
            let superseded = wait_until_superseded(node, self.read_index.term, self.membership_at);
            tokio::select! {
                biased;
                collected = self.collect_reports() => collected?,
                // A voter that has been removed may never respond.
                () = superseded => self = Self::begin(node).await?,
            }
        }
        Ok(self.read_index)
    }

    async fn collect_reports(&mut self) -> Result<(), Error> {
        let node = self.node;
        let keepalive = self.keepalive;
        let voters = self.quorum.list_missing_voters().into_iter();
        let mut responses: FuturesUnordered<_> = voters
            .map(|voter| request_report(node, node.links.link_to(&voter), keepalive, Duration::ZERO))
            .collect();
        while let Some(response) = responses.next().await {
            let (link, report) = response?;
            if !report.is_some_and(|report| self.quorum.record(link.peer.id.0, report)) {
                responses.push(request_report(node, link, keepalive, KEEPALIVE_RETRY_DELAY));
            }
            if self.quorum.is_reached() {
                return Ok(());
            }
        }
        Err(Error::LeaderUnverified("could not reach a quorum of voters".to_owned()))
    }
}

/// The parts of openraft's state that a confirmation needs, all from the same moment.
struct LeaderState {
    term: u64,
    committed: Position,
    membership: ClusterMembership,
}

impl LeaderState {
    /// Returns `None` unless the node `me` is the leader.
    fn read(state: &RaftState<TypeConfig>, me: u64) -> Option<Self> {
        let vote = state.vote_ref();
        let is_leader = state.server_state == ServerState::Leader && vote.committed && vote.leader_id.voted_for == me;
        let committed = state.cluster_committed().max(state.local_committed());
        is_leader.then(|| Self {
            term: vote.leader_id.term,
            committed: committed.map(position).unwrap_or_default(),
            membership: ClusterMembership(state.membership_state.effective().clone()),
        })
    }
}

/// Returns the read index of the leader of `term`. Until that leader has committed an entry of its own, it does not know
/// which earlier entries are committed, so reads wait for the first entry after its `start`. Returns `None` if that is
/// needed but unknown.
pub(in crate::raft) fn choose_read_index(term: u64, committed: Position, start: Option<TermStart>) -> Option<u64> {
    if committed.term == term {
        return Some(committed.index);
    }
    start.map(|start| start.first_entry().index)
}

/// Waits until `node` has a vote after `term` or a membership after `membership_at`, or until Raft has stopped.
async fn wait_until_superseded(node: &RaftNode, term: u64, membership_at: Option<Position>) {
    let mut changes = node.raft.server_metrics();
    loop {
        let is_superseded = {
            let role = changes.borrow_watched();
            role.vote.leader_id.term > term || role.membership_config.log_id().as_ref().map(position) > membership_at
        };
        if is_superseded || changes.changed().await.is_err() {
            return;
        }
    }
}

/// Sends `keepalive` on `link` after `delay`. The report is `None` if the request failed.
async fn request_report(
    node: &RaftNode,
    link: Arc<PeerLink>,
    keepalive: KeepaliveRequest,
    delay: Duration,
) -> Result<(Arc<PeerLink>, Option<TermReport>), Error> {
    if !delay.is_zero() {
        tokio::time::sleep(delay).await;
    }
    // A leader that has stepped down must not postpone the election of its successor.
    if node.contact.has_term_ended(keepalive.term) {
        return Err(node.make_not_leader_error());
    }
    let report = link.request_term(keepalive).await.ok();
    Ok((link, report))
}
