//! Obtains read indexes for linearizable reads.
//!
//! A leader may have been deposed without knowing it. Before a linearizable read, it therefore confirms its leadership
//! with a quorum. The read then waits until the resulting *read index* is applied. See the Raft dissertation, §6.4.
//!
//! With three voters, that takes one round trip on every voter:
//!
//! ```text
//!  on the leader:   leader ──── keepalive ─────────────► follower ── its term ───► leader
//!  on a follower:   follower ── request with its term ─► leader ──── read index ─► follower
//! ```
//!
//! [`read::rounds`](crate::raft::read::rounds) batches the reads,
//! [`read::confirmation`](crate::raft::read::confirmation) sends the keepalives, and
//! [`read::quorum`](crate::raft::read::quorum) decides which terms count. A read is never confirmed by a lease, so its
//! correctness does not depend on clocks.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;

use crate::error::Error;
use crate::member::Leadership;
use crate::raft::messages::{ControlRequestKind, ControlResponseKind, ReadIndexRequest, ReadIndexResponse, TermReport};
use crate::raft::node::RaftNode;
use crate::raft::read::confirmation::{Confirmation, ReadIndex};
use crate::raft::read::recency::QuorumRecency;
use crate::raft::read::rounds::{ReadIndexSource, ReadRounds, limit_round};
use crate::raft::terms::{TERMS_MAX, TermStart};
use crate::raft::{data_loss, membership};

/// Delay before retrying a read index request, which gives the cluster time to elect a new leader.
const READ_INDEX_RETRY_DELAY: Duration = Duration::from_millis(10);

/// Obtains the read indexes of one node.
pub(crate) struct ReadIndexes {
    node: Arc<RaftNode>,
    /// Batches linearizable reads while this node is the leader, and confirms leadership once per batch.
    leader_rounds: Arc<ReadRounds<LeaderReadIndex>>,
    /// Batches linearizable reads while this node is a follower, and fetches one read index from the leader per batch.
    follower_rounds: Arc<ReadRounds<FollowerReadIndex>>,
    recency: QuorumRecency,
}

impl ReadIndexes {
    pub(in crate::raft) fn new(node: Arc<RaftNode>) -> Self {
        let timeout = node.timeouts.stall;
        Self {
            leader_rounds: ReadRounds::new(LeaderReadIndex { node: node.clone() }, timeout),
            follower_rounds: ReadRounds::new(FollowerReadIndex { node: node.clone() }, timeout),
            recency: QuorumRecency::new(),
            node,
        }
    }

    /// Returns whether a quorum has confirmed this leader so recently that no successor can be expected.
    pub(crate) fn is_recently_confirmed(&self) -> bool {
        self.recency.is_recent(&self.node)
    }

    /// Confirms this node's leadership, and returns the index that must be applied before a linearizable read may run.
    /// Fails unless this node is the leader.
    pub(crate) async fn confirm_read_index(&self) -> Result<u64, Error> {
        match self.single_voter_read_index() {
            Some(confirmed) => Ok(confirmed.index),
            None => Ok(self.leader_rounds.wait_for_read_index().await?.index),
        }
    }

    /// Responds to the request of the node `sender`. Fails unless this node is the leader.
    pub(in crate::raft) async fn handle_request(
        &self,
        sender: u64,
        request: ReadIndexRequest,
    ) -> Result<ReadIndexResponse, Error> {
        let ReadIndex { index, term } = match self.single_voter_read_index() {
            Some(confirmed) => confirmed,
            None => limit_round(self.node.timeouts.stall, self.confirm_with(sender, request.report)).await?,
        };
        if request.committed < index {
            // The append stream may postpone the commit index, or may be busy with a large entry. An error means that
            // Raft has stopped, which `RaftNode::wait_stopped` reports.
            self.node.raft.trigger().heartbeat().await.ok();
        }
        let evidence = &self.node.evidence;
        let leadership = evidence.describe_history(term, 1).first().map(TermStart::key);
        let history = if request.log_leadership == leadership {
            Vec::new()
        } else {
            evidence.describe_history(term, TERMS_MAX)
        };
        Ok(ReadIndexResponse { index, term, history })
    }

    /// Confirms this node's leadership for the reads that one request of the node `sender` serves.
    async fn confirm_with(&self, sender: u64, report: TermReport) -> Result<ReadIndex, Error> {
        let mut confirmation = Confirmation::begin(&self.node).await?;
        if confirmation.quorum.record(sender, report) {
            // The report may be older than any other read, so no other read can share this confirmation.
            return confirmation.complete().await;
        }
        self.leader_rounds.wait_for_read_index().await
    }

    /// Returns the read index without a confirmation round, or `None` unless this node is the leader, is the only
    /// voter, and has applied an entry from the current term.
    ///
    /// This is safe for the following reasons:
    /// * No other node can commit an entry until this node steps down or adds a voter. Both require an entry or a vote
    ///   from this node, and openraft publishes its new state before it handles the next message.
    /// * An entry from the current term has been applied, so all entries that were acknowledged in earlier terms have
    ///   been applied too.
    /// * `NodeState::applied` covers every write that this process has acknowledged. openraft's metrics do not,
    ///   because openraft learns that a batch is applied only after the replies are sent.
    ///
    /// A read replica can apply a committed entry and return its data to a client before this node applies the entry.
    /// If there are replicas, the read must therefore wait for every entry that is durable on this node, since an entry
    /// is committed as soon as the only voter has fsynced it.
    fn single_voter_read_index(&self) -> Option<ReadIndex> {
        let (term, has_replicas) = self.node.with_metrics(|metrics| {
            let applied = metrics.last_applied.as_ref()?;
            let is_current_term = applied.committed_leader_id().term == metrics.current_term;
            let is_single_voter =
                membership::is_openraft_leader(metrics) && membership::is_only_voter(metrics) && is_current_term;
            let members = metrics.membership_config.membership().nodes();
            is_single_voter.then(|| (metrics.current_term, members.count() > 1))
        })?;
        let visible_index = if has_replicas {
            self.node.log_check.flushed_index()
        } else {
            0
        };
        let index = visible_index.max(*self.node.state.applied.borrow());
        Some(ReadIndex { index, term })
    }

    /// Like [`Self::confirm_read_index`], but works on any node. A follower requests the index from the leader. A
    /// leader that does not respond may have crashed, so the request is retried for as long as
    /// [`RaftNode::expects_leader`] is true.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] only if no leader is known.
    pub(crate) async fn fetch_read_index_on_any_node(&self) -> Result<u64, Error> {
        match self.try_fetch_read_index().await {
            // Box the retry loop to keep the future small in the common case.
            Err(Error::LeaderUnverified(_)) if self.node.expects_leader() => Box::pin(self.retry_read_index()).await,
            result => result,
        }
    }

    async fn try_fetch_read_index(&self) -> Result<u64, Error> {
        if self.node.is_leader(Leadership::Active) {
            return self.confirm_read_index().await;
        }
        self.node.leader().ok_or(Error::NotLeader { leader: None })?;
        Ok(self.follower_rounds.wait_for_read_index().await?.index)
    }

    async fn retry_read_index(&self) -> Result<u64, Error> {
        loop {
            tokio::time::sleep(READ_INDEX_RETRY_DELAY).await;
            match self.try_fetch_read_index().await {
                Err(Error::LeaderUnverified(_)) if self.node.expects_leader() => {}
                result => return result,
            }
        }
    }
}

/// Obtains a read index on the leader, by confirming its leadership with a quorum.
struct LeaderReadIndex {
    node: Arc<RaftNode>,
}

impl ReadIndexSource for LeaderReadIndex {
    async fn obtain_read_index(&self) -> Result<ReadIndex, Error> {
        Confirmation::begin(&self.node).await?.complete().await
    }
}

/// Obtains a read index on a follower, by requesting it from the leader.
struct FollowerReadIndex {
    node: Arc<RaftNode>,
}

impl ReadIndexSource for FollowerReadIndex {
    async fn obtain_read_index(&self) -> Result<ReadIndex, Error> {
        let ReadIndexResponse { index, term, history } = self.send_request().await?;
        // An index means nothing in another history. A leader that was started from an old copy of its data directory
        // can respond before it has sent this node any request, and it can have an earlier term than this node.
        let checked = data_loss::check_history(&self.node, &history).await;
        checked.map_err(|error| Error::Stopped(error.to_string()))?;
        if term < self.node.highest_term() {
            return Err(make_leader_change_error());
        }
        Ok(ReadIndex { index, term })
    }
}

impl FollowerReadIndex {
    async fn send_request(&self) -> Result<ReadIndexResponse, Error> {
        let node = &self.node;
        let mut changes = node.raft.server_metrics();
        let vote = changes.borrow_watched().vote;
        // The caller may know of another leader that openraft has not recorded yet.
        let leader = node.with_metrics(membership::leader);
        let leader = leader
            .filter(|leader| leader.id != node.id)
            .ok_or_else(make_leader_change_error)?;
        let link = node.links.link_to(&leader);
        let request = ReadIndexRequest {
            report: node.report_term(),
            committed: node.storage.committed().unwrap_or(0),
            log_leadership: node.evidence.identify_log_leadership(),
        };
        let vote_changed = async { while changes.changed().await.is_ok() && changes.borrow_watched().vote == vote {} };
        let response = tokio::select! {
            biased;
            response = link.call(ControlRequestKind::ReadIndex(request)) => response,
            () = vote_changed => return Err(make_leader_change_error()),
        };
        match response {
            Ok(ControlResponseKind::ReadIndex(response)) => Ok(response),
            Ok(_) => Err(Error::LeaderUnverified(
                "unexpected response to read index request".to_owned(),
            )),
            Err(error) => Err(Error::LeaderUnverified(format!(
                "could not get read index from {}: {error}",
                leader.address
            ))),
        }
    }
}

/// Returns an error after which [`ReadIndexes::fetch_read_index_on_any_node`] retries.
fn make_leader_change_error() -> Error {
    Error::LeaderUnverified("the leader is changing".to_owned())
}
