//! Creates a cluster, adds and removes members, and changes their roles.

use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, Registry};
use net::BoxFuture;
use protocol::entry::ClusterSettings;
use protocol::version::ClusterVersion;
use raft_log::Log;
use tokio::time::Instant;
use tracing::info;

use crate::config::ReapTimeouts;
use crate::database::Databases;
use crate::environment::Random;
use crate::error::{Error, MembershipError};
use crate::member::{
    AddMemberOutcome, ClusterMember, CommittedPosition, Leadership, MemberKind, NodeId, Peer, RemovalPolicy,
};
use crate::node::admission::Admission;
use crate::node::components::Components;
use crate::node::extensions;
use crate::node::handover::Handover;
use crate::node::promotion::Promotions;
use crate::node::rejoin::RejoinPurge;
use crate::raft::control::KeepDatabaseCause;
use crate::raft::election::Elections;
use crate::raft::election::successor::TransferReason;
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::membership_changes::{Departure, MembershipChanges};
use crate::raft::{RaftNode, control};
use crate::recovery::identity::NodeIdentity;

/// Reports and changes the cluster's members.
#[derive(Clone)]
pub struct Membership {
    raft_node: Arc<RaftNode>,
    changes: Arc<MembershipChanges>,
    transfers: Arc<LeadershipTransfers>,
    elections: Arc<Elections>,
    admission: Admission,
    log: Log,
    databases: Arc<Databases>,
    handover: Handover,
    rejoin_purge: RejoinPurge,
    promotions: Promotions,
    promotion_counters: RoleCounters,
    demotion_counters: RoleCounters,
    random: Arc<dyn Random>,
    progress_timeout: Duration,
    report_interval: Duration,
    reap_timeouts: ReapTimeouts,
    stops_when_removed: bool,
    former_member: Option<Peer>,
    former_cluster_ids: Vec<u64>,
}

/// Counts the requests for one role.
#[derive(Clone)]
struct RoleCounters {
    changed: Counter,
    unchanged: Counter,
}

impl RoleCounters {
    fn register(registry: &Registry, name: &'static str) -> Self {
        let help =
            "Total number of these requests that this node completed as the leader, by whether the role changed.";
        let requests = registry.counter_family(name, help);
        Self {
            changed: requests.with_labels(&[("outcome", "changed")]),
            unchanged: requests.with_labels(&[("outcome", "unchanged")]),
        }
    }
}

impl Membership {
    pub(super) fn new(components: &Components, identity: NodeIdentity, handover: Handover) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            changes: components.consensus.membership.clone(),
            transfers: components.consensus.transfers.clone(),
            elections: components.consensus.elections.clone(),
            admission: components.admission.clone(),
            log: components.log.clone(),
            databases: components.databases.clone(),
            handover,
            rejoin_purge: RejoinPurge::new(components),
            promotions: Promotions::new(components),
            promotion_counters: RoleCounters::register(&components.environment.metrics, "quorlite_promotions_total"),
            demotion_counters: RoleCounters::register(&components.environment.metrics, "quorlite_demotions_total"),
            random: components.environment.random.clone(),
            progress_timeout: components.config.progress_timeout(),
            report_interval: components.config.compare_interval,
            reap_timeouts: components.config.reap_timeouts,
            stops_when_removed: components.config.stops_when_removed,
            former_member: identity.former.map(Peer::from),
            former_cluster_ids: identity.former_clusters,
        }
    }

    /// Bootstraps a new cluster with exactly these voters, which must include this node.
    ///
    /// # Errors
    ///
    /// Returns [`MembershipError::Rejected`] if this node already belongs to a
    /// cluster.
    pub fn initialize(&self, voters: Vec<Peer>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let cluster = self.random.next().max(1);
            self.changes.initialize(voters, cluster).await
        })
    }

    /// Lets this node elect itself whenever it is the only voter, and does so now if it is. Only needed with
    /// [`Config::waits_to_lead_alone`](crate::config::Config::waits_to_lead_alone).
    pub fn allow_leading_alone(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.elections.allow_leading_alone().await && self.members().len() == 1 {
                // Repeat the work of the startup that needed a leader, such as enabling the node's extensions.
                let round = control::fetch_peer_reports(&self.raft_node).await;
                self.raft_node.health.peer_reports.send_replace(Arc::new(round));
            }
        })
    }

    /// Makes this node reject writes with `reason` while it is the only member of its cluster, or ends that with `None`.
    pub fn set_sole_member_refusal(&self, reason: Option<String>) {
        *self.admission.sole_member_refusal.lock() = reason;
    }

    /// Returns whether this node has ever been part of a cluster.
    ///
    /// A node has been part of a cluster if its log has ever contained an entry, because the first entry is always a
    /// membership. Raft's status is not used because it lags slightly behind, which could lead a caller to bootstrap
    /// a second cluster.
    pub fn is_initialized(&self) -> bool {
        let log = self.log.status();
        log.last.or(log.purged).is_some()
    }

    /// Adds a node as a learner (leader only). A voter is later promoted in the background. A member with the same name or
    /// address is removed first, if it is the only such member and has the same role.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Overloaded`] if the running write does not end within [`Self::progress_timeout`], or if a node
    /// with the same name or address joins in the meantime. The caller should then repeat the request. See
    /// [`Self::remove_member`] for the errors of a removal.
    pub fn add_member(&self, peer: Peer, kind: MemberKind) -> BoxFuture<'_, Result<AddMemberOutcome, Error>> {
        self.add_returning_member(peer, kind, None)
    }

    /// Like [`Self::add_member`], but also replaces the `former` member, whose data directory the node has taken over at
    /// another address. Even a blocked leader does so if two other voters remain, because the node may have the result
    /// that the leader is missing.
    pub fn add_returning_member(
        &self,
        peer: Peer,
        kind: MemberKind,
        former: Option<NodeId>,
    ) -> BoxFuture<'_, Result<AddMemberOutcome, Error>> {
        Box::pin(self.changes.add_member(peer, kind, former))
    }

    /// Removes a node by name (leader only). Removing an unknown node succeeds. The removal of a node that does not
    /// vote waits for the running write.
    ///
    /// # Errors
    ///
    /// If `name` is the leader itself, it hands over and returns [`Error::NotLeader`]. The caller must then repeat the
    /// request on the new leader.
    ///
    /// Returns [`MembershipError::Rejected`] if the node is the last voter, or if `policy` is
    /// [`RemovalPolicy::PreserveQuorum`] and too few of the remaining voters are reachable. With any policy, it is also
    /// returned for a voter unless another node becomes the current leader, because the voter may have the only copy of
    /// a result.
    pub fn remove_member<'a>(&'a self, name: &'a str, policy: RemovalPolicy) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.raft_node.require_leadership(Leadership::Active)?;
            let Some(member) = self.members().into_iter().find(|member| member.peer.name == name) else {
                return Ok(());
            };
            if member.peer.id != self.raft_node.id() {
                self.rejoin_purge.purge_before_removal(&member.peer).await;
            }
            self.depart(&member.peer, Departure::Removal(policy)).await
        })
    }

    /// Promotes or demotes the member `name` (leader only). A promotion waits until
    /// the node has caught up and counts toward the quorum.
    ///
    /// # Errors
    ///
    /// Returns [`MembershipError::UnknownNode`] if there is no such member. A demotion fails like [`Self::remove_member`].
    /// A promotion returns [`MembershipError::Rejected`] if the node does not catch up, or could not be the leader.
    pub fn change_role<'a>(&'a self, name: &'a str, kind: MemberKind) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let term = self.raft_node.require_leadership(Leadership::Active)?;
            // A new leader may have an uncommitted change of this role, and may not have applied the cluster version yet.
            let is_settled = || {
                let status = self.raft_node.status();
                status.membership == status.committed_membership && self.raft_node.is_leader(Leadership::Current)
            };
            let settled = tokio::time::timeout(self.progress_timeout, term.run(self.raft_node.wait_until(is_settled)));
            settled.await.map_err(|_| Error::NotReady)???;
            let member = self.members().into_iter().find(|member| member.peer.name == name);
            let member = member.ok_or(Error::Membership(MembershipError::UnknownNode))?;
            let (counters, has_role) = match kind {
                MemberKind::Voter => (&self.promotion_counters, member.is_active_voter()),
                MemberKind::ReadReplica => (&self.demotion_counters, !member.voter),
            };
            if has_role {
                counters.unchanged.inc();
                return Ok(());
            }
            if self.raft_node.state.applier.cluster_version() < ClusterVersion::V9 {
                let reason = "a role can be changed only after all nodes have been upgraded to 0.4.0 or later";
                return Err(Error::Membership(MembershipError::Rejected(reason.to_owned())));
            }
            match kind {
                MemberKind::Voter => term.run(self.promotions.promote(&member.peer)).await??,
                MemberKind::ReadReplica => self.depart(&member.peer, Departure::Demotion).await?,
            }
            counters.changed.inc();
            Ok(())
        })
    }

    /// Removes or demotes `member`. If that is this node, only hands over, and returns [`Error::NotLeader`].
    async fn depart(&self, member: &Peer, departure: Departure) -> Result<(), Error> {
        if member.id != self.raft_node.id() {
            return self.changes.depart(member.id, departure).await;
        }
        self.changes.check_departure(member.id, departure).await?;
        let reason = match departure {
            Departure::Removal(_) => TransferReason::Removal,
            Departure::Demotion => TransferReason::Demotion,
        };
        match self.handover.hand_over_to_up_to_date_voter(reason).await {
            Ok(()) => Err(self.raft_node.make_not_leader_error()),
            Err(Error::Membership(MembershipError::NoPeer)) => {
                Err(KeepDatabaseCause::NoSuccessor.reject(&departure.describe(&member.name)))
            }
            Err(error) => Err(error),
        }
    }

    /// Handles another member's report that this node was removed. A removed node does not receive that log entry. Stops
    /// Raft if this node was the leader when its removal was requested, and is configured to stop in that case.
    pub async fn handle_own_removal(&self) {
        let was_leader = self.transfers.has_handed_over_for_removal();
        if self.stops_when_removed && was_leader && self.raft_node.check_running().is_ok() {
            info!("this node was removed from the cluster while it was the leader; stopping Raft");
            self.raft_node.shutdown().await;
        }
    }

    /// Returns the cluster members according to this node's log.
    pub fn members(&self) -> Vec<ClusterMember> {
        self.raft_node.membership().members()
    }

    /// Returns whether this node is a read replica according to its log.
    pub fn is_read_replica(&self) -> bool {
        self.raft_node.is_read_replica()
    }

    /// Like [`Self::members`], but without a membership change that this node does not know to be committed.
    pub fn committed_members(&self) -> Vec<ClusterMember> {
        self.raft_node.status().committed_membership.members()
    }

    /// Checks whether a node's SQLite extensions allow it to join the cluster. `joiner` contains the settings derived
    /// from the joining node's flags.
    ///
    /// # Errors
    ///
    /// Returns [`MembershipError::Rejected`] with a hint on how to fix the
    /// mismatch.
    pub fn check_joiner(&self, joiner: &ClusterSettings) -> Result<(), Error> {
        extensions::check_joiner(self.databases.extensions(), joiner)
    }

    /// Returns the last entry that this node knows to be committed, or `None` on a new node.
    pub fn committed_position(&self) -> Option<CommittedPosition> {
        self.raft_node.evidence.describe_committed(self.cluster_id())
    }

    /// Returns whether this node leads the cluster that has `committed` an entry, but provably lacks that entry. This
    /// node has then started from an old copy of its data directory, or has been deposed.
    pub fn leads_without(&self, committed: &CommittedPosition) -> bool {
        let Some(term) = self.raft_node.leader_term(Leadership::Elected) else {
            return false;
        };
        committed.cluster_id == self.cluster_id() && self.raft_node.evidence.excludes(term, committed)
    }

    /// Returns the cluster ID, or 0 if this node is not in a cluster.
    pub fn cluster_id(&self) -> u64 {
        self.raft_node.membership().cluster_id()
    }

    /// Returns the IDs of the earlier clusters from whose data this cluster was rebuilt after quorum loss.
    pub fn former_cluster_ids(&self) -> &[u64] {
        &self.former_cluster_ids
    }

    /// Returns the member that previously owned this data directory at another address, or `None` if this node was
    /// already a member at startup. The former member must no longer be running when this node takes its place in the
    /// cluster.
    pub fn former_member(&self) -> Option<&Peer> {
        self.former_member.as_ref()
    }

    /// Returns a random number that identifies this process. It distinguishes nodes that run on copies of one data
    /// directory.
    pub fn process_id(&self) -> u64 {
        self.raft_node.links.dialer.process_id
    }

    /// Returns the time within which `peer` usually responds to a request, or zero if that is unknown.
    pub fn latency_to(&self, peer: &Peer) -> Duration {
        self.raft_node.links.latency(peer.id.0)
    }

    /// Returns whether `peer` has left this node's periodic requests unanswered for so long that it has probably failed.
    pub fn is_silent(&self, peer: &Peer) -> bool {
        let Some(link) = self.raft_node.links.find(peer.id.0) else {
            return false;
        };
        let timeouts = &self.raft_node.timeouts;
        let latency = link.status.latency();
        let mut silence_max = timeouts.silence(latency);
        // Only the leader sends heartbeats. The other nodes request health reports.
        if !self.raft_node.is_leader(Leadership::Elected) {
            silence_max = silence_max.max(self.report_interval + timeouts.lease(latency));
        }
        link.status.time_since_response() > silence_max
    }

    /// Returns when this node last received a request from a leader.
    pub fn last_leader_contact(&self) -> Option<Instant> {
        self.raft_node.last_leader_contact().at
    }

    /// Returns [`Config::election_timeout`](crate::config::Config::election_timeout).
    pub fn election_timeout(&self) -> Duration {
        self.raft_node.timeouts.election
    }

    /// Returns the timeouts after which this node, as the leader, removes unreachable members.
    pub fn reap_timeouts(&self) -> ReapTimeouts {
        self.reap_timeouts
    }

    /// Returns [`Config::progress_timeout`](crate::config::Config::progress_timeout).
    pub fn progress_timeout(&self) -> Duration {
        self.progress_timeout
    }
}
