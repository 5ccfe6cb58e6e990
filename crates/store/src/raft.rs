//! Raft consensus, implemented with openraft.
//!
//! This is the only module that depends on openraft. The rest of the node uses [`RaftNode`] and Quorlite's own types.
//! The compiler enforces that: openraft's types are instantiated with [`TypeConfig`], which is private to this module.
//!
//! The submodules implement openraft's storage, network and state machine traits:
//!
//! ```text
//!  node ──► RaftNode ──► openraft ──► log_storage ──► log
//!                           ├───────► network ──► control, snapshot (on the other nodes)
//!                           └───────► state_machine ──► apply
//! ```
//!
//! All timing is handled outside openraft, by [`election`] and [`heartbeats`].
//!
//! See "openraft pitfalls" in docs/internals/consensus.md for the behaviors that this module works around.

#![deny(private_interfaces, private_bounds)]

mod cluster_membership;
pub(crate) mod codec;
mod contact;
pub(crate) mod control;
pub(crate) mod dialer;
pub(crate) mod election;
mod entry_body;
mod errors;
mod heartbeats;
pub(crate) mod large_entries;
pub(crate) mod latency;
mod leadership;
pub(crate) mod link;
mod log_check;
pub(crate) mod log_storage;
mod membership;
mod messages;
mod network;
mod peer_client;
pub(crate) mod proposal;
mod read_index;
mod runtime;
pub(crate) mod snapshot;
mod start;
pub(crate) mod state_machine;
mod status;
pub(crate) mod successor;
pub(crate) mod testing;
pub(crate) mod timeouts;
pub(crate) mod transfer;

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use apply::changes::ChangeLog;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use metrics::Registry;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{Fatal, RaftError};
use openraft::metrics::RaftServerMetrics;
use openraft::raft::WriteOption;
use openraft::type_config::alias::WatchReceiverOf;
use parking_lot::Mutex;
use protocol::request::WriteReply;
use protocol::{Position, fault};
use tokio::sync::Semaphore;
use tracing::warn;

use crate::database::Databases;
use crate::environment::{Random, Runner};
use crate::error::{Error, error_chain};
use crate::health::ReplicaHealth;
use crate::member::{ClusterMember, Leadership, NodeId, Peer, Role};
use crate::raft::codec::VoteMessage;
use crate::raft::contact::LeaderContactState;
use crate::raft::election::CampaignState;
use crate::raft::errors::{RaftStopped, convert_fatal_error, convert_initialize_error, convert_write_error};
use crate::raft::heartbeats::PendingTransfer;
use crate::raft::link::PeerLinks;
use crate::raft::log_check::LogConsistencyCheck;
use crate::raft::log_storage::LogStorage;
use crate::raft::membership::ReapMetrics;
use crate::raft::messages::StreamHeader;
use crate::raft::network::NetworkFactory;
use crate::raft::proposal::{AppendRequest, Membership, Proposal, RaftMetrics, TypeConfig, position};
use crate::raft::read_index::{ConfirmationRounds, FollowerReadIndex, LeaderReadIndex};
use crate::raft::snapshot::incoming::IncomingTransfers;
use crate::raft::snapshot::outgoing::OutgoingTransfers;
use crate::raft::state_machine::StateMachine;
use crate::raft::timeouts::Timeouts;
use crate::state::{ApplyRetryMode, NodeState};

pub(crate) use cluster_membership::ClusterMembership;
pub(crate) use start::RaftParts;
pub(crate) use status::RaftStatus;

#[cfg(test)]
mod tests;

type Raft = openraft::Raft<TypeConfig, StateMachine>;
/// The results of a proposed batch, one per proposal and in order. Each result is either the entry's log position and
/// its reply after it is applied, or an error. The stream ends early if Raft stops.
pub(crate) type ProposalResults = BoxStream<'static, Result<(Position, WriteReply), Error>>;
/// Signals changes of the vote, the role or the membership. The channel closes when Raft stops.
type ServerMetricsWatcher = WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>;

/// Delay before retrying a read index request, which gives the cluster time to elect a new leader.
const READ_INDEX_RETRY_DELAY: Duration = Duration::from_millis(10);

/// Maximum amount by which a peer's term may exceed this node's term. Real elections never advance the term this far.
const TERMS_AHEAD_MAX: u64 = 1 << 32;

/// The openraft instance of one node, and the state that Quorlite keeps alongside it.
pub(crate) struct RaftNode {
    id: NodeId,
    raft: Raft,
    metrics: WatchReceiverOf<TypeConfig, RaftMetrics>,
    /// Batches linearizable reads while this node is the leader, and confirms leadership once per batch.
    leader_rounds: Arc<ConfirmationRounds<LeaderReadIndex>>,
    /// Batches linearizable reads while this node is a follower, and fetches one read index from the leader per batch.
    follower_rounds: Arc<ConfirmationRounds<FollowerReadIndex>>,
    leader_contact: Mutex<LeaderContactState>,
    /// This node must not act as the leader in this term or an earlier one, because it has stepped down or has seen
    /// another leader. openraft learns that only after an fsync, which may never finish.
    ended_term: AtomicU64,
    campaign: Mutex<CampaignState>,
    pending_transfer: Mutex<Option<PendingTransfer>>,
    /// The last term whose leader reported that an operator ended it, or 0.
    manually_ended_term: AtomicU64,
    pub(crate) storage: LogStorage,
    /// The source of the health report's fields on change capture.
    changes: ChangeLog,
    log_check: LogConsistencyCheck,
    random: Arc<dyn Random>,
    /// Held while the leader executes and appends a batch of writes. Any other entry would interrupt the batch, so the
    /// membership changes that are not urgent take this lock too.
    pub(crate) execution_lock: tokio::sync::Mutex<()>,
    /// Serializes membership changes.
    membership_lock: Arc<Semaphore>,
    reaps: ReapMetrics,
    pub(crate) links: Arc<PeerLinks>,
    pub(crate) timeouts: Timeouts,
    pub(crate) state: Arc<NodeState>,
    pub(crate) health: Arc<ReplicaHealth>,
    /// The copies of the database that this node is sending, and the log entries that it retains for their receivers.
    pub(crate) outgoing: Arc<OutgoingTransfers>,
    /// The database that this node is receiving.
    pub(crate) incoming: IncomingTransfers,
    pub(crate) databases: Arc<Databases>,
    pub(crate) runner: Runner,
}

impl RaftNode {
    /// Wraps `raft`, which must have been started with a clone of `network`.
    fn new(
        raft: Raft,
        network: NetworkFactory,
        storage: LogStorage,
        changes: ChangeLog,
        log_check: LogConsistencyCheck,
        registry: &Registry,
    ) -> Self {
        let links = network.links;
        let timeouts = links.dialer.timeouts;
        let leader_source = LeaderReadIndex {
            raft: raft.clone(),
            timeout: timeouts.stall,
        };
        let follower_source = FollowerReadIndex {
            raft: raft.clone(),
            links: links.clone(),
        };
        Self {
            id: links.dialer.me,
            metrics: raft.metrics(),
            raft,
            leader_rounds: ConfirmationRounds::new(leader_source, timeouts.stall),
            follower_rounds: ConfirmationRounds::new(follower_source, timeouts.stall),
            leader_contact: Mutex::default(),
            ended_term: AtomicU64::new(0),
            campaign: Mutex::default(),
            pending_transfer: Mutex::default(),
            manually_ended_term: AtomicU64::new(0),
            storage,
            changes,
            log_check,
            random: network.random,
            execution_lock: tokio::sync::Mutex::default(),
            membership_lock: Arc::new(Semaphore::new(1)),
            reaps: ReapMetrics::register(registry),
            links,
            timeouts,
            state: network.state,
            health: network.health,
            outgoing: network.outgoing,
            incoming: IncomingTransfers::new(registry),
            databases: network.databases,
            runner: network.runner,
        }
    }

    pub(crate) fn id(&self) -> NodeId {
        self.id
    }

    fn raft(&self) -> &Raft {
        &self.raft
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
    fn metrics(&self) -> RaftMetrics {
        self.metrics.borrow_watched().clone()
    }

    /// Passes the current metrics to `read` without copying them. `read` must not access the metrics again, because
    /// their lock is not reentrant.
    fn with_metrics<T>(&self, read: impl FnOnce(&RaftMetrics) -> T) -> T {
        read(&self.metrics.borrow_watched())
    }

    /// Calls `condition` on every metrics change until it returns a value. Returns `None` if Raft has stopped.
    async fn wait_for_metrics<T>(&self, mut condition: impl FnMut(&RaftMetrics) -> Option<T>) -> Option<T> {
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
    async fn wait_for_role_change(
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

    /// Bootstraps a new cluster. See [`crate::node::membership::Membership::initialize`].
    pub(crate) async fn initialize(&self, voters: Vec<Peer>, cluster: u64) -> Result<(), Error> {
        let members = membership::initial_members(voters, cluster);
        self.raft.initialize(members).await.map_err(convert_initialize_error)?;
        // openraft updates its metrics asynchronously. Wait until they show the new membership instead of an empty one.
        let is_known = |metrics: &RaftMetrics| metrics.membership_config.membership().nodes().next().map(|_| ());
        let stopped = || Error::Stopped("consensus has stopped".to_owned());
        self.wait_for_metrics(is_known).await.ok_or_else(stopped)
    }

    /// Requests a snapshot at the applied index, without waiting for it to complete.
    pub(crate) async fn trigger_snapshot(&self) -> Result<(), Error> {
        self.raft
            .trigger()
            .snapshot()
            .await
            .map_err(|error| convert_fatal_error(&error))
    }

    /// Requests a log purge through `index`, which must be covered by a snapshot.
    pub(crate) async fn trigger_purge(&self, index: u64) -> Result<(), Error> {
        self.raft
            .trigger()
            .purge_log(index)
            .await
            .map_err(|error| convert_fatal_error(&error))
    }

    /// Resets the replication backoff for a peer that has just connected, and sends heartbeats immediately. A peer that
    /// was offline would otherwise wait for the next heartbeat, and even longer for entries.
    pub(crate) async fn on_peer_connected(&self, peer: u64) {
        if !self.with_metrics(membership::is_openraft_leader) {
            return;
        }
        let trigger = self.raft.trigger();
        if trigger.reset_backoff([peer]).await.is_ok() {
            // An error means that Raft has stopped, which `wait_stopped` reports.
            trigger.heartbeat().await.ok();
        }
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
    }

    /// Stops the node if it started with fewer entries than it had acknowledged to the leader, or if the leader's log
    /// conflicts with entries that were committed on this node.
    ///
    /// Raft is shut down before the reason is reported, so that a node that lost entries cannot help elect a leader
    /// that is missing them.
    ///
    /// # Errors
    ///
    /// Returns the reason for stopping. The request must then not be passed to openraft.
    async fn check_log_consistency(&self, request: &AppendRequest, acknowledged: u64) -> io::Result<()> {
        let applied = *self.state.applied.borrow();
        let checked = self.log_check.check(request, acknowledged, applied);
        let Err(reason) = checked else { return Ok(()) };
        self.shutdown().await;
        self.state.stop(reason.clone());
        Err(io::Error::other(reason))
    }

    /// Rejects a vote whose term is implausibly high. If a faulty peer raised the term to `u64::MAX`, no further
    /// election would be possible. A new node accepts any term, because it may be joining a cluster whose term jumped
    /// during quorum-loss recovery.
    ///
    /// # Errors
    ///
    /// Returns `InvalidData`. The request must then not be passed to openraft.
    pub(crate) fn check_term(&self, vote: Option<&VoteMessage>) -> io::Result<()> {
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

    /// Returns whether this process opened the stream itself, i.e. has connected to its own address.
    pub(crate) fn is_own_stream(&self, header: &StreamHeader) -> bool {
        header.from == self.id.0 && header.process_id == self.links.dialer.process_id
    }

    /// Stops this node if another process responds at this node's address with this node's identity. One of the two
    /// processes is then running on a copy of the data directory. This process must not vote, or the same member could
    /// vote twice in one term.
    pub(crate) async fn stop_if_identity_in_use(self: Arc<Self>) {
        fault!(KeepIdentity, return);
        let me = self.with_metrics(|metrics| {
            let record = metrics.membership_config.membership().get_node(&self.id.0)?;
            Some(membership::peer(self.id.0, record))
        });
        let Some(me) = me else { return };
        let address = me.address.clone();
        if !control::is_running_elsewhere(&self.links.dialer, me).await {
            return;
        }
        self.shutdown().await;
        self.state.stop(format!(
            "another process is running at {address} with this node's identity, so one of the two processes uses a \
         copy of the data directory; stop the other process first, or start this one with a new data directory \
         and its own address"
        ));
    }

    /// Confirms this node's leadership, and returns the index that must be applied before a linearizable read may run.
    /// Fails unless this node is the leader.
    pub(crate) async fn confirm_read_index(&self) -> Result<u64, Error> {
        match self.single_voter_read_index() {
            Some(index) => Ok(index),
            None => self.leader_rounds.wait_for_read_index().await,
        }
    }

    /// Returns the read index without a confirmation round, or `None` unless this node is the leader, is the only
    /// voter, and has applied an entry from the current term.
    ///
    /// This is safe for the following reasons:
    /// * No other node can commit an entry until this node steps down or adds a voter. Both require an entry or a vote
    ///   from this node, and openraft publishes its new state before it handles the next message.
    /// * An entry from the current term has been applied, so all entries that were acknowledged in earlier terms have
    ///   been applied too.
    /// * [`NodeState::applied`] covers every write that this process has acknowledged. openraft's metrics do not,
    ///   because openraft learns that a batch is applied only after the replies are sent.
    ///
    /// A read replica can apply a committed entry and return its data to a client before this node applies the entry.
    /// If there are replicas, the read must therefore wait for every entry that is durable on this node, since an entry
    /// is committed as soon as the only voter has fsynced it.
    fn single_voter_read_index(&self) -> Option<u64> {
        let has_replicas = self.with_metrics(|metrics| {
            let applied = metrics.last_applied.as_ref()?;
            let is_current_term = applied.committed_leader_id().term == metrics.current_term;
            let is_single_voter =
                membership::is_openraft_leader(metrics) && membership::is_only_voter(metrics) && is_current_term;
            is_single_voter.then(|| metrics.membership_config.membership().nodes().count() > 1)
        })?;
        let visible_index = if has_replicas {
            self.log_check.flushed_index()
        } else {
            0
        };
        Some(visible_index.max(*self.state.applied.borrow()))
    }

    /// Returns the highest index that this node knows to be committed.
    pub(crate) fn commit_index(&self) -> u64 {
        let leader_committed = self.with_metrics(|metrics| metrics.cluster_committed.as_ref().map_or(0, |id| id.index));
        let applied = *self.state.applied.borrow();
        applied.max(leader_committed).max(self.last_leader_contact().committed)
    }

    /// Like [`Self::confirm_read_index`], but works on any node. A follower requests the index from the leader. A
    /// leader that does not respond may have crashed, so the request is retried for as long as [`Self::expects_leader`]
    /// is true.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] only if no leader is known.
    pub(crate) async fn fetch_read_index_on_any_node(&self) -> Result<u64, Error> {
        match self.try_fetch_read_index().await {
            // Box the retry loop to keep the future small in the common case.
            Err(Error::LeaderUnverified(_)) if self.expects_leader() => Box::pin(self.retry_read_index()).await,
            result => result,
        }
    }

    async fn try_fetch_read_index(&self) -> Result<u64, Error> {
        if self.is_leader(Leadership::Active) {
            return self.confirm_read_index().await;
        }
        self.leader().ok_or(Error::NotLeader { leader: None })?;
        self.follower_rounds.wait_for_read_index().await
    }

    async fn retry_read_index(&self) -> Result<u64, Error> {
        loop {
            tokio::time::sleep(READ_INDEX_RETRY_DELAY).await;
            match self.try_fetch_read_index().await {
                Err(Error::LeaderUnverified(_)) if self.expects_leader() => {}
                result => return result,
            }
        }
    }

    /// Waits until this node has applied `index`, or returns [`Error::ReadTimeout`].
    pub(crate) async fn wait_applied(&self, index: u64, timeout: Duration) -> Result<(), Error> {
        if *self.state.applied.borrow() >= index {
            return Ok(());
        }
        let mut applied = self.state.applied.subscribe();
        let reached = applied.wait_for(|applied| *applied >= index);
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
