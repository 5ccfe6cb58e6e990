//! [`RaftNode`] wraps one openraft instance. It reports the state of Raft and accepts proposals, and is the base on
//! which the other parts of [`Consensus`](super::Consensus) are built.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::BoxStream;
use futures_util::{StreamExt, stream};
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{Fatal, RaftError};
use openraft::metrics::RaftServerMetrics;
use openraft::raft::WriteOption;
use openraft::type_config::alias::WatchReceiverOf;
use parking_lot::Mutex;
use protocol::Position;
use protocol::request::WriteReply;
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::warn;

use crate::error::{Error, error_chain};
use crate::health::ReplicaHealth;
use crate::health::condition::{Condition, IntegrityState, Progress, Voters};
use crate::health::report::HealthReport;
use crate::last_copy::LastCopyWriter;
use crate::member::{ClusterMember, Leadership, MemberKind, NodeId, Peer, Role};
use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::codec::VoteMessage;
use crate::raft::contact::{LeaderContact, LeaderContactState, PublishedLeadership};
use crate::raft::errors::{RaftStopped, convert_fatal_error, convert_write_error};
use crate::raft::link::PeerLinks;
use crate::raft::log::check::LogConsistencyCheck;
use crate::raft::log::evidence::Evidence;
use crate::raft::log::storage::LogStorage;
use crate::raft::proposal::{Membership, Proposal, RaftMetrics, TypeConfig, position};
use crate::raft::state_machine::StateMachine;
use crate::raft::status::RaftStatus;
use crate::raft::timeouts::Timeouts;
use crate::raft::{membership, messages};
use crate::state::NodeState;
use crate::state::apply_wait::ApplyRetryMode;

pub(super) type Raft = openraft::Raft<TypeConfig, StateMachine>;
/// The results of a proposed batch, one per proposal and in order. Each result is either the entry's log position and
/// its reply after it is applied, or an error. The stream ends early if Raft stops.
pub(crate) type ProposalResults = BoxStream<'static, Result<(Position, WriteReply), Error>>;
/// Signals changes of the vote, the role or the membership. The channel closes when Raft stops.
pub(super) type ServerMetricsWatcher = WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>;

/// Maximum amount by which a peer's term may exceed this node's term. Real elections never advance the term this far.
const TERMS_AHEAD_MAX: u64 = 1 << 32;

/// The openraft instance of one node, with its log and its links to the peers.
pub(crate) struct RaftNode {
    pub(super) id: NodeId,
    pub(super) raft: Raft,
    pub(super) metrics: WatchReceiverOf<TypeConfig, RaftMetrics>,
    pub(super) contact: LeaderContact,
    pub(super) leadership: watch::Sender<PublishedLeadership>,
    pub(super) log_check: LogConsistencyCheck,
    pub evidence: Arc<Evidence>,
    /// Locked because several requests can reveal a loss at the same time.
    pub(super) last_copy: Mutex<LastCopyWriter>,
    pub storage: LogStorage,
    /// Held while the leader executes and appends a batch of writes. Any other entry would interrupt the batch, so the
    /// membership changes that are not urgent take this lock too.
    pub execution_lock: tokio::sync::Mutex<()>,
    pub links: Arc<PeerLinks>,
    pub timeouts: Timeouts,
    pub state: Arc<NodeState>,
    pub health: Arc<ReplicaHealth>,
}

impl RaftNode {
    pub(crate) fn id(&self) -> NodeId {
        self.id
    }

    /// Returns this node and the members whose health reports it fetches.
    pub(crate) fn polled_members(&self) -> Vec<ClusterMember> {
        let config = self.with_metrics(|metrics| metrics.membership_config.clone());
        let mut members = membership::members(config.membership());
        members.retain(|member| member.peer.id == self.id || self.needs_link(config.membership(), member.peer.id.0));
        members
    }

    /// Returns whether this node keeps a link to the node `id`. Two read replicas have none, so that the number of
    /// connections in the cluster grows only linearly with the number of replicas.
    fn needs_link(&self, membership: &Membership, id: u64) -> bool {
        let is_replica = |id| membership.get_node(&id).is_some_and(|record| !record.voter);
        membership.get_node(&id).is_some() && !(is_replica(id) && is_replica(self.id.0))
    }

    /// Updates the members' addresses, and closes the links that are no longer needed, e.g. to former members. On a
    /// follower that may be elected, opens the streams that it would then need. Called periodically.
    pub(crate) fn maintain_links(&self) {
        let (config, is_openraft_leader) = self.with_metrics(|metrics| {
            (
                metrics.membership_config.clone(),
                membership::is_openraft_leader(metrics),
            )
        });
        let membership = config.membership();
        self.links.dialer.addresses.update(membership);
        self.links.close_unused(|id| self.needs_link(membership, id));
        if !is_openraft_leader && membership.voter_ids().any(|id| id == self.id.0) {
            let links = membership.voter_ids().filter_map(|id| self.links.find(id));
            links.for_each(|link| link.open_spare_stream());
        }
    }

    /// Returns a copy of the current metrics. This is too slow for per-request code, which should use
    /// [`Self::with_metrics`].
    pub(super) fn metrics(&self) -> RaftMetrics {
        self.metrics.borrow_watched().clone()
    }

    /// Passes the current metrics to `read` without copying them. `read` must not access the metrics again, because
    /// their lock is not reentrant.
    pub(super) fn with_metrics<T>(&self, read: impl FnOnce(&RaftMetrics) -> T) -> T {
        read(&self.metrics.borrow_watched())
    }

    /// Calls `condition` on every metrics change until it returns a value. Returns `None` if Raft has stopped.
    pub(super) async fn wait_for_metrics<T>(&self, mut condition: impl FnMut(&RaftMetrics) -> Option<T>) -> Option<T> {
        let mut metrics = self.raft.metrics();
        loop {
            // Clone the metrics to release their lock. The lock is not reentrant, and `condition` may take it again.
            let now = metrics.borrow_watched().clone();
            if let Some(found) = condition(&now) {
                return Some(found);
            }
            metrics.changed().await.ok()?;
        }
    }

    /// Waits until this node's role, vote or membership changes, or for `duration` at most.
    pub(super) async fn wait_for_role_change(
        &self,
        changes: &mut ServerMetricsWatcher,
        duration: Duration,
    ) -> Result<(), RaftStopped> {
        let Ok(changed) = tokio::time::timeout(duration, changes.changed()).await else {
            return Ok(());
        };
        changed.map_err(|_| RaftStopped)?;
        // openraft publishes the full metrics after the server metrics, so another thread can still see the old ones.
        let latest = changes.clone();
        let is_published = |metrics: &RaftMetrics| {
            let role = latest.borrow_watched();
            (metrics.vote, metrics.state) == (role.vote, role.state)
                && metrics.membership_config == role.membership_config
        };
        let published = self.wait_for_metrics(|metrics| is_published(metrics).then_some(()));
        published.await.ok_or(RaftStopped)
    }

    /// Waits until Raft has stopped on this node. Returns the reason, or `None` after a requested shutdown.
    pub(crate) async fn wait_stopped(&self) -> Option<String> {
        // The server metrics change less often than the full metrics, and their channel closes when Raft stops.
        let mut server_metrics = self.raft.server_metrics();
        while server_metrics.changed().await.is_ok() {}
        self.with_metrics(|metrics| match &metrics.running_state {
            Err(Fatal::Stopped) => None,
            Err(error) => Some(format!("consensus: {}", error_chain(error))),
            // openraft's task sets an error when it exits, unless it panics.
            Ok(()) => Some("consensus: the Raft task exited unexpectedly".to_owned()),
        })
    }

    /// Returns this node's role.
    pub(crate) fn role(&self) -> Role {
        self.with_metrics(|metrics| match metrics.state {
            ServerState::Leader if self.has_leadership(metrics, Leadership::Elected) => Role::Leader,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader | ServerState::Learner | ServerState::Follower => Role::Follower,
            ServerState::Shutdown => Role::Shutdown,
        })
    }

    /// Stops Raft on this node. The shutdown runs in its own task so that it cannot be canceled, because openraft would
    /// panic on the next call after a canceled shutdown.
    pub(crate) async fn shutdown(&self) {
        // openraft waits for the current batch to be applied. If that batch is paused and being retried, e.g. because
        // the disk is full, the retries must stop first.
        self.state.apply_wait.set_retry_mode(ApplyRetryMode::Closing);
        let raft = self.raft.clone();
        let stopping = tokio::spawn(async move { raft.shutdown().await });
        if let Err(error) = stopping.await.flatten() {
            warn!(%error, "Raft did not stop cleanly");
        }
        self.links.close_unused(|_| false);
        self.leadership.send_replace(PublishedLeadership::default());
    }

    /// Stores the [`Evidence`] if it has changed. Stops the node if an fsync fails.
    pub(crate) async fn store_evidence(&self) {
        if let Err(error) = self.evidence.store(&self.membership(), self.id.0).await {
            self.state.stop(error_chain(&error));
        }
    }

    /// Rejects a vote whose term is implausibly high. If a faulty peer raised the term to `u64::MAX`, no further
    /// election would be possible. A new node accepts any term, because it may be joining a cluster whose term jumped
    /// during quorum-loss recovery.
    ///
    /// # Errors
    ///
    /// Returns `InvalidData`. The request must then not be passed to openraft.
    pub(super) fn check_term(&self, vote: Option<&VoteMessage>) -> io::Result<()> {
        let peer_term = vote.map_or(0, |vote| vote.term);
        let local_term = self.with_metrics(|metrics| metrics.current_term);
        if local_term == 0 || peer_term <= local_term.saturating_add(TERMS_AHEAD_MAX) {
            return Ok(());
        }
        Err(messages::invalid_data(format_args!(
            "rejected request from peer: its Raft term {peer_term} is too far ahead of this node's term \
             {local_term} to be the result of elections"
        )))
    }

    /// Returns the highest index that this node knows to be committed.
    pub(crate) fn commit_index(&self) -> u64 {
        let leader_committed = self.with_metrics(|metrics| metrics.cluster_committed.as_ref().map_or(0, |id| id.index));
        let applied = *self.state.applied.borrow();
        applied.max(leader_committed).max(self.last_leader_contact().committed)
    }

    /// Waits until this node has applied `index`, or returns [`Error::ReadTimeout`].
    pub(crate) async fn wait_applied(&self, index: u64, timeout: Duration) -> Result<(), Error> {
        if *self.state.applied.borrow() >= index {
            return Ok(());
        }
        let mut applied = self.state.applied.subscribe();
        let reached = applied.wait_for(|applied| {
            if *applied < index {
                self.state.apply_request.notify_one();
            }
            *applied >= index
        });
        match tokio::time::timeout(timeout, reached).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(Error::Stopped("this node has stopped applying log entries".to_owned())),
            Err(_) => Err(Error::ReadTimeout { index }),
        }
    }

    /// Proposes a batch. Raft either appends all proposals as consecutive entries or rejects them all, which
    /// [`protocol::entry::Command::executed_at`] relies on. If this future is dropped, nothing is appended.
    pub(crate) async fn propose_batch(&self, proposals: Vec<Proposal>) -> ProposalResults {
        let Ok(results) = self.raft.client_write_many(proposals, WriteOption::default()).await else {
            return stream::empty().boxed();
        };
        let reply_latency = self.storage.latency.reply.clone();
        let converted = results.map(move |result| {
            let result = result.map_err(|error| convert_fatal_error(&error))?;
            let written = result.map_err(|error| convert_write_error(RaftError::APIError(error)))?;
            if let Some(applied_at) = written.response.applied_at {
                reply_latency.observe(applied_at.elapsed());
            }
            Ok((position(&written.log_id), written.response.reply))
        });
        converted.fuse().boxed()
    }

    /// Converts [`Error::Stopped`] to [`Error::QuarantinedDuringWrite`] if an appended entry got no reply because this
    /// node entered quarantine, rather than because it stopped.
    pub(crate) fn attribute_to_quarantine(&self, error: Error) -> Error {
        let reason = self.health.quarantine.reason();
        match (error, reason) {
            (Error::Stopped(_), Some(reason)) if self.state.stopped.borrow().is_none() => {
                Error::QuarantinedDuringWrite(reason)
            }
            (error, _) => error,
        }
    }
}

/// The state of Raft, and of the links to the other voters.
impl RaftNode {
    /// Returns the current status. This is too slow for per-request code.
    pub(crate) fn status(&self) -> RaftStatus {
        let metrics = self.metrics();
        let followers = metrics
            .replication
            .iter()
            .flatten()
            .filter(|(id, _)| **id != metrics.id);
        RaftStatus {
            term: metrics.current_term,
            is_elected: self.has_leadership(&metrics, Leadership::Elected),
            leader: self.find_leader(&metrics),
            leader_term: metrics.current_term.max(self.last_leader_contact().term),
            last_log_index: metrics.last_log_index,
            committed: metrics.cluster_committed.map(|id| id.index),
            applied: metrics.last_applied.as_ref().map(position),
            membership: ClusterMembership(metrics.membership_config.clone()),
            committed_membership: ClusterMembership(metrics.committed_membership_config.clone()),
            match_indexes: followers.map(|(id, at)| (*id, at.map(|at| at.index))).collect(),
        }
    }

    /// Returns the condition of this node's database.
    pub(crate) fn condition(&self) -> Condition {
        let health = &self.health;
        let blocked = self.state.apply_wait.blocked_entry();
        let applied = *self.state.applied.borrow();
        Condition {
            progress: Progress::new(health.is_quarantined(), blocked),
            integrity: IntegrityState::new(health.describe_corruption().is_some(), &health.state_hashes.all()),
            is_confirmed: !health.checksums.get().is_unconfirmed(),
            applied,
            last_log: blocked.and_then(|_| self.storage.last_position()),
            is_current_leader: self.is_leader(Leadership::Current),
            copy_failure: health.copy_failure(),
        }
    }

    /// Returns the conditions of the voters that count toward the quorum, according to their latest reports.
    pub(crate) fn list_voter_conditions(&self) -> Voters {
        let membership = self.membership();
        let voters = membership.voter_ids().map(NodeId);
        self.health.peers().list_conditions(voters, self.id, self.condition())
    }

    /// Returns the parts of this node's health report that describe its database, and how far it has applied the log.
    pub(crate) fn report_database(&self) -> HealthReport {
        // Read this before the condition, so that a deposed leader never claims to be current in its successor's term.
        let log_leadership = self.evidence.identify_log_leadership();
        let mut report = self.health.report(&self.condition());
        report.log_leadership = log_leadership;
        report.is_executing_entry = self.state.applier.applying().is_some() && self.state.apply_wait.reason().is_none();
        report.opened_at_index = self.state.applier.opened_at_index();
        report
    }

    pub(crate) fn member_kind(&self) -> MemberKind {
        if self.is_read_replica() {
            MemberKind::ReadReplica
        } else {
            MemberKind::Voter
        }
    }

    /// Returns the latest membership in the log, committed or not.
    pub(crate) fn membership(&self) -> ClusterMembership {
        self.with_metrics(|metrics| ClusterMembership(metrics.membership_config.clone()))
    }

    pub(crate) fn is_read_replica(&self) -> bool {
        self.membership().is_read_replica(self.id.0)
    }

    pub(crate) fn term(&self) -> u64 {
        self.with_metrics(|metrics| metrics.current_term)
    }

    /// Returns whether this node is in the committed membership and, if it is configured as a voter, has been promoted.
    pub(crate) fn has_joined(&self) -> bool {
        self.with_metrics(membership::has_joined)
    }

    /// Returns [`Error::Stopped`] if Raft has stopped on this node.
    pub(crate) fn check_running(&self) -> Result<(), Error> {
        self.with_metrics(|metrics| metrics.running_state.as_ref().map_err(convert_fatal_error).copied())
    }

    /// Waits until `condition` is true, or fails with [`Error::Stopped`]. The condition is checked whenever Raft's
    /// state changes, e.g. when entries are applied.
    pub(crate) async fn wait_until(&self, condition: impl Fn() -> bool) -> Result<(), Error> {
        let reached = self.wait_for_metrics(|_| condition().then_some(())).await;
        reached.ok_or_else(|| Error::Stopped("consensus has stopped".to_owned()))
    }

    /// Returns all voters except this node.
    pub(crate) fn other_voters(&self) -> Vec<Peer> {
        self.with_metrics(|metrics| {
            let members = membership::members(metrics.membership_config.membership()).into_iter();
            let others = members.filter(|member| member.is_active_voter() && member.peer.id != self.id());
            others.map(|member| member.peer).collect()
        })
    }

    /// Returns the time of the last contact with a leader, and the commit indexes that leaders have reported.
    pub(crate) fn last_leader_contact(&self) -> LeaderContactState {
        self.contact.get()
    }

    /// Returns when this node last learned of a commit index that it has since applied.
    pub(crate) fn data_current_at(&self) -> Option<Instant> {
        let applied = *self.state.applied.borrow();
        self.contact.data_current_at(applied)
    }

    /// Returns the indexes of the entries in each slow append request that has recently made progress toward a voter.
    pub(crate) fn entries_being_delivered(&self) -> Vec<Range<u64>> {
        let membership = self.membership();
        let links = membership.voter_ids().filter_map(|id| self.links.find(id));
        links.filter_map(|link| link.status.entries_being_delivered()).collect()
    }

    /// Returns the highest latency to another voter.
    pub(crate) fn voter_latency(&self) -> Duration {
        let config = self.with_metrics(|metrics| metrics.membership_config.clone());
        let latencies = config.membership().voter_ids().map(|id| self.links.latency(id));
        latencies.max().unwrap_or_default()
    }
}
