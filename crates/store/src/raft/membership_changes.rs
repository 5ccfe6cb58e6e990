//! Membership changes: adding, promoting, demoting and removing members, and automatically removing (reaping) unreachable
//! members.
//!
//! A new voter does not count toward the quorum until it has caught up. It joins as a learner, and
//! `node::tasks::maintenance` on the leader promotes it later. Otherwise, adding an empty node to a single-node cluster
//! would block writes until the node had received the whole database.
//!
//! Each change adds or removes at most one voter, so it takes a single log entry (Raft dissertation, §4.1). That entry
//! would make the write that the leader is executing start over. Joins, promotions and the removal of read replicas
//! therefore wait for that write. The removal of a voter does not, because it may be urgent.
//!
//! A voter's database may have the only copy of a result, so only a leader that has every result removes a voter
//! ([`rules::may_give_up_database`]). A leader therefore never removes itself, but hands over first. A read replica can be
//! reaped or resynced at any time, so the same rules apply to a demotion.
//!
//! Node identities are never reused. A wiped node rejoins with a new identity, and its old identity is removed first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, Registry};
use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::raft::Precondition;
use protocol::fault;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::config::ReapTimeouts;
use crate::error::{Error, MembershipError};
use crate::executor::Executor;
use crate::health::blocked::BlockedEntry;
use crate::health::rules;
use crate::member::{AddMemberOutcome, ClusterMember, Leadership, MemberKind, NodeId, Peer, RemovalPolicy};
use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::control;
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::errors::{convert_initialize_error, convert_write_error};
use crate::raft::membership::{cluster_id, is_openraft_leader, match_index, peer};
use crate::raft::node::{Raft, RaftNode};
use crate::raft::proposal::{MemberRecord, Membership, RaftMetrics, TypeConfig};
use crate::raft::read::index::ReadIndexes;

#[cfg(test)]
mod tests;

/// Maximum number of entries by which a learner may lag behind the leader when it is promoted. A single append request
/// can carry this many entries.
const PROMOTION_LAG_MAX: u64 = 512;

/// Minimum time to wait for the remaining voters to respond before a voter is removed.
const QUORUM_CHECK_TIME_MIN: Duration = Duration::from_secs(1);

/// Polling interval while a membership change waits for an earlier change to commit, or for voters to respond.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Minimum number of voters that must remain after an unreachable voter is automatically removed (reaped).
const VOTERS_AFTER_REAP_MIN: usize = 2;

/// Maximum time that one attempt to reap a read replica waits for the running write. No other member is reaped
/// meanwhile.
const REAP_WAIT_MAX: Duration = Duration::from_secs(1);

const JOIN_POSTPONED_ERROR: Error = Error::Overloaded("a write or another join is in progress; try again");

/// How a member gives up its role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Departure {
    Removal(RemovalPolicy),
    /// A voter becomes a read replica.
    Demotion,
}

impl Departure {
    const SAFE_REMOVAL: Self = Self::Removal(RemovalPolicy::PreserveQuorum);

    /// Returns the action for an error message, e.g. `remove n1`.
    pub(crate) fn describe(self, name: &str) -> String {
        match self {
            Self::Removal(_) => format!("remove {name}"),
            Self::Demotion => format!("demote {name}"),
        }
    }

    fn preserves_quorum(self) -> bool {
        self != Self::Removal(RemovalPolicy::Force)
    }
}

/// Changes the membership of the cluster. Except for [`Self::initialize`], this requires being the leader.
pub(crate) struct MembershipChanges {
    node: Arc<RaftNode>,
    reads: Arc<ReadIndexes>,
    transfers: Arc<LeadershipTransfers>,
    executor: Executor,
    /// Serializes membership changes.
    lock: Arc<Semaphore>,
    reaps: ReapMetrics,
}

impl MembershipChanges {
    pub(super) fn new(
        node: Arc<RaftNode>,
        reads: Arc<ReadIndexes>,
        transfers: Arc<LeadershipTransfers>,
        executor: Executor,
        registry: &Registry,
    ) -> Self {
        Self {
            node,
            reads,
            transfers,
            executor,
            lock: Arc::new(Semaphore::new(1)),
            reaps: ReapMetrics::register(registry),
        }
    }

    /// Bootstraps a new cluster. See [`crate::node::membership::Membership::initialize`].
    pub(crate) async fn initialize(&self, voters: Vec<Peer>, cluster: u64) -> Result<(), Error> {
        let members = initial_members(voters, cluster);
        self.node
            .raft
            .initialize(members)
            .await
            .map_err(convert_initialize_error)?;
        // openraft updates its metrics asynchronously. Wait until they show the new membership instead of an empty one.
        let is_known = |metrics: &RaftMetrics| metrics.membership_config.membership().nodes().next().map(|_| ());
        let stopped = || Error::Stopped("consensus has stopped".to_owned());
        self.node.wait_for_metrics(is_known).await.ok_or_else(stopped)
    }

    /// Adds a member. See [`crate::node::membership::Membership::add_returning_member`].
    pub(crate) async fn add_member(
        &self,
        peer: Peer,
        kind: MemberKind,
        former: Option<NodeId>,
    ) -> Result<AddMemberOutcome, Error> {
        let voter = kind == MemberKind::Voter;
        self.rule_out_removal(peer.id.0).await?;
        let metrics = self.leader_metrics()?;
        let membership = metrics.membership_config.membership().clone();
        if let Some(record) = membership.get_node(&peer.id.0) {
            if record.address == peer.address && record.name == peer.name {
                return Ok(AddMemberOutcome::Unchanged);
            }
            fault!(
                KeepIdentity,
                return self
                    .update_member_record(peer, record.voter)
                    .await
                    .map(|()| AddMemberOutcome::Replaced)
            );
            return Err(Error::Membership(MembershipError::Rejected(format!(
                "node {} at {} already has this identity: the node at {} is running on a copy of that member's data \
                 directory",
                record.name, record.address, peer.address
            ))));
        }
        let replaced = find_replaced_member(&membership, &peer, kind, former)?;
        let prepare = async {
            self.wait_for_possible_override(kind).await?;
            // The lock also serializes joins.
            let executing = self.node.execution_lock.lock().await;
            let latest = self.leader_metrics()?.membership_config;
            if find_replaced_member(latest.membership(), &peer, kind, former)? != replaced {
                // The caller has not checked whether a node that has joined in the meantime may be replaced.
                return Err(JOIN_POSTPONED_ERROR);
            }
            // A voter that returns with its database loses no result, unless a sole voter overrides in between.
            let leaves_two_voters = count_voters_except(latest.membership(), replaced.as_slice()) >= 2;
            let returning = former.filter(|_| voter && leaves_two_voters);
            let term = match replaced.filter(|id| returning != Some(NodeId(*id))) {
                Some(id) => self.prepare_departure(id, Departure::SAFE_REMOVAL).await?,
                None => None,
            };
            Ok((executing, term, ClusterMembership(latest)))
        };
        // The wait is limited, so that the joining node learns that the leader is alive.
        let prepared = tokio::time::timeout(self.node.timeouts.stall, prepare).await;
        let (_executing, term, checked) = prepared.map_err(|_| JOIN_POSTPONED_ERROR)??;
        if let Some(id) = replaced {
            // A demotion does not take the lock, so the member's role can still change.
            match self
                .commit_departure(id, Departure::SAFE_REMOVAL, term, Some(checked))
                .await
            {
                Err(Error::Membership(MembershipError::ConcurrentChange)) => return Err(JOIN_POSTPONED_ERROR),
                removed => removed?,
            }
        }
        info!(node = %peer, voter, "adding node");
        self.commit_addition(&peer, kind).await?;
        Ok(replaced.map_or(AddMemberOutcome::Added, |_| AddMemberOutcome::Replaced))
    }

    /// Adds `peer` as a learner, unless a member has its name or address.
    ///
    /// A join that has timed out no longer holds the execution lock, but its change may still be waiting to be appended.
    /// The entry therefore requires that the membership which was checked is still the latest.
    async fn commit_addition(&self, peer: &Peer, kind: MemberKind) -> Result<(), Error> {
        loop {
            let checked = self.leader_metrics()?.membership_config;
            if !find_conflicting_members(checked.membership(), peer, None).is_empty() {
                return Err(JOIN_POSTPONED_ERROR);
            }
            let record = MemberRecord {
                name: peer.name.clone(),
                address: peer.address.clone(),
                voter: kind == MemberKind::Voter,
                cluster: cluster_id(checked.membership()),
            };
            let change = ChangeMembers::AddNodes(BTreeMap::from([(peer.id.0, record)]));
            let checked = ClusterMembership(checked);
            match self.change_membership(change, vec![checked.require_unchanged()]).await {
                Err(Error::Membership(MembershipError::ConcurrentChange)) => {}
                result => return result,
            }
        }
    }

    /// Delays the join of a voter until a sole voter has applied its log. Otherwise a node that has just been recovered
    /// would no longer be the sole voter when it reaches the entry that it must override.
    async fn wait_for_possible_override(&self, kind: MemberKind) -> Result<(), Error> {
        let wait = &self.node.state.apply_wait;
        let may_override_soon = || {
            // The new voter may be able to take over from a leader that has paused for another reason.
            let can_advance =
                wait.reason().is_none() || wait.blocked_entry().is_some_and(BlockedEntry::has_different_result);
            can_advance && self.node.membership().count_voters_including_joining() == 1
        };
        while kind == MemberKind::Voter && !self.node.is_leader(Leadership::Current) && may_override_soon() {
            self.node.require_leadership(Leadership::Active)?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// If `id` is listed as a member, ensures that no other leader has removed it, or can still do so.
    async fn rule_out_removal(&self, id: u64) -> Result<(), Error> {
        let metrics = self.leader_metrics()?;
        if metrics.membership_config.membership().get_node(&id).is_none() {
            return Ok(());
        }
        // A deposed leader still lists a member that its successor has removed. The join of a listed member appends no
        // entry, so nothing else would detect that this node is no longer the leader.
        self.reads.confirm_read_index().await.map_err(|error| match error {
            Error::LeaderUnverified(_) => Error::NotLeader { leader: None },
            error => error,
        })?;
        // Until this leader has committed an entry, the previous leader can be reelected and commit a removal that this
        // leader's log does not contain.
        let decided = self.node.wait_for_metrics(|now| {
            let committed_term = now.cluster_committed.as_ref().map(|entry| entry.leader_id.term);
            (!is_openraft_leader(now) || committed_term == Some(now.current_term)).then_some(())
        });
        match tokio::time::timeout(self.node.timeouts.stall, decided).await {
            Ok(Some(())) => Ok(()),
            Ok(None) | Err(_) => Err(Error::NotLeader { leader: None }),
        }
    }

    /// Updates the name and address of `peer` in the membership.
    async fn update_member_record(&self, peer: Peer, voter: bool) -> Result<(), Error> {
        let record = MemberRecord {
            name: peer.name,
            address: peer.address,
            voter,
            cluster: self
                .node
                .with_metrics(|metrics| cluster_id(metrics.membership_config.membership())),
        };
        let nodes = BTreeMap::from([(peer.id.0, record)]);
        self.change_membership(ChangeMembers::SetNodes(nodes), Vec::new()).await
    }

    /// Makes the read replica `id` a voter that is catching up, which [`Self::run_pending_change`] then promotes. Does
    /// nothing to any other member.
    pub(crate) async fn admit_as_voter(&self, id: NodeId) -> Result<(), Error> {
        let _executing = self.node.execution_lock.lock().await;
        let checked = self.node.membership();
        if !checked.is_read_replica(id.0) {
            return Ok(());
        }
        let change = checked.assign_kind(id.0, MemberKind::Voter);
        self.change_membership(change, vec![checked.require_unchanged()]).await
    }

    /// Checks that the cluster can do without the vote of the member `id`.
    pub(crate) async fn check_departure(&self, id: NodeId, departure: Departure) -> Result<(), Error> {
        let membership = self.node.membership();
        let Some(member) = membership.peer(id.0).filter(|_| membership.is_voter(id.0)) else {
            return Ok(());
        };
        if !membership.has_other_voters(id) {
            let text = format!("need at least one voter in configuration: {} is the last", member.name);
            return Err(Error::Membership(MembershipError::Rejected(text)));
        }
        if !departure.preserves_quorum() {
            return Ok(());
        }
        // A former leader receives no responses, so it would report healthy voters as unreachable.
        let term = self.node.require_leadership(Leadership::Active)?;
        term.run(self.check_quorum_without(&member, departure)).await?
    }

    /// Removes or demotes the member `id`, which must not be this node. See
    /// [`crate::node::membership::Membership::remove_member`].
    pub(crate) async fn depart(&self, id: NodeId, departure: Departure) -> Result<(), Error> {
        let _executing = if self.node.membership().is_voter(id.0) {
            None
        } else {
            Some(self.node.execution_lock.lock().await)
        };
        // The preparation restarts the running write, which a rejected request must not do.
        self.check_departure(id, departure).await?;
        let term = self.prepare_departure(id.0, departure).await?;
        loop {
            // Two departures that each preserve the quorum can destroy it together.
            let checked = departure.preserves_quorum().then(|| self.node.membership());
            self.check_departure(id, departure).await?;
            match self.commit_departure(id.0, departure, term, checked).await {
                Err(Error::Membership(MembershipError::ConcurrentChange)) => {}
                result => return result,
            }
        }
    }

    /// If the member `id` is a voter or is joining as one, waits until this leader durably has every result of that
    /// member, and returns the term in which its departure must be appended.
    async fn prepare_departure(&self, id: u64, departure: Departure) -> Result<Option<u64>, Error> {
        let term = self.node.require_leadership(Leadership::Active)?;
        let membership = self.node.membership();
        let Some(member) = membership.peer(id).filter(|_| !membership.is_read_replica(id)) else {
            return Ok(None);
        };
        fault!(RemovalByLaggingLeader, return Ok(None));
        let prepare = async {
            let current = control::wait_for_current_leader(&self.node, member.id).await;
            current.map_err(|cause| cause.reject(&departure.describe(&member.name)))?;
            self.executor.sync_applied_urgently(&self.node.state).await
        };
        term.run(prepare).await??;
        Ok(Some(term.number))
    }

    /// Checks that a quorum of the voters other than `member` is reachable. Otherwise nothing could be committed after
    /// the departure, including the departure itself.
    async fn check_quorum_without(&self, member: &Peer, departure: Departure) -> Result<(), Error> {
        let wait_max =
            QUORUM_CHECK_TIME_MIN.max(3 * self.node.timeouts.heartbeat_interval) + 2 * self.node.voter_latency();
        // Count only responses that arrive from now on, because a node that responded a moment ago may have stopped
        // since.
        let started = Instant::now();
        let responded_at = |voter| self.node.links.find(voter)?.status.responded_at();
        loop {
            let (remaining, unreachable) = self.node.with_metrics(|metrics| {
                remaining_voter_status(metrics, member.id.0, |voter| responded_at(voter) > Some(started))
            });
            if remaining == 0 || unreachable.len() < remaining.div_ceil(2) {
                return Ok(());
            }
            if started.elapsed() >= wait_max {
                let alternative = match departure {
                    Departure::Removal(_) => ", or force the removal",
                    Departure::Demotion => "",
                };
                return Err(Error::Membership(MembershipError::Rejected(format!(
                    "cannot {} without losing quorum: of the {remaining} remaining voters, {} did not respond within \
                     {wait_max:.0?}; start or remove the unreachable nodes first{alternative}",
                    departure.describe(&member.name),
                    unreachable.join(", ")
                ))));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Removes or demotes the member `id`. `term` is the result of [`Self::prepare_departure`]. If the change was
    /// `checked` against a membership that is no longer the latest, returns [`MembershipError::ConcurrentChange`].
    async fn commit_departure(
        &self,
        id: u64,
        departure: Departure,
        term: Option<u64>,
        checked: Option<ClusterMembership>,
    ) -> Result<(), Error> {
        self.node.require_leadership(Leadership::Active)?;
        let membership = self.node.membership();
        if !membership.contains(id) {
            return Ok(());
        }
        let record_change = if departure == Departure::Demotion {
            info!(node = membership.describe_member(id), "demoting node to read replica");
            // A record that still says `voter` would make the leader promote the node again.
            membership.assign_kind(id, MemberKind::ReadReplica)
        } else {
            info!(node = membership.describe_member(id), "removing node");
            ChangeMembers::RemoveNodes(BTreeSet::from([id]))
        };
        let change = ChangeMembers::Batch(vec![ChangeMembers::RemoveVoters(BTreeSet::from([id])), record_change]);
        let same_term = term.map(|term| Precondition::CommittedLeaderId {
            committed_leader_id: term.into(),
        });
        let same_membership = checked.map(|checked| checked.require_unchanged());
        let preconditions = same_term.into_iter().chain(same_membership).collect();
        self.change_membership(change, preconditions).await
    }

    /// Returns whether this node (`me`) is the leader, no membership change is running, and
    /// [`Self::run_pending_change`] has work to do.
    pub(crate) fn has_pending_change(&self, me: &Peer) -> bool {
        let is_pending = |metrics: &RaftMetrics| {
            has_address_or_name_changed(metrics, me)
                || find_promotable_learner(metrics, |id| self.node.links.is_reachable(id)).is_some()
        };
        self.lock.available_permits() > 0
            && self
                .node
                .with_metrics(|metrics| is_openraft_leader(metrics) && is_pending(metrics))
    }

    /// Performs at most one pending membership change. It updates the address of this node (`me`), or else promotes a
    /// learner that has caught up.
    pub(crate) async fn run_pending_change(&self, me: &Peer) {
        // Read this before the metrics, whose log then includes a reset that commits in between.
        let pending_reset = self.node.health.pending_feed_reset.get();
        let Ok(metrics) = self.leader_metrics() else { return };
        if has_address_or_name_changed(&metrics, me) {
            info!(address = %me.address, "updating this node's address in the membership");
            if let Err(error) = self.update_member_record(me.clone(), true).await {
                warn!(%error, "could not update this node's address in the membership, will retry");
            }
            return;
        }
        // Until the reset that ends an override, a learner can apply the whole log with the results that were given up.
        // A blocked or quarantined leader cannot commit the reset, and may need the learner as its successor.
        if pending_reset.is_some() && self.node.condition().is_applying() {
            return;
        }
        // Promote one learner at a time, so that a promotion cannot cause the cluster to lose its quorum.
        if let Some(id) = find_promotable_learner(&metrics, |id| self.node.links.is_reachable(id)) {
            // Even if the learner's log matches the leader's, wait until the learner has also applied that log. The log
            // may contain a `/boot` entry whose database file the learner never received. The learner then does not
            // have the data until it has resynced.
            let last = metrics.last_log_index;
            let membership = metrics.membership_config.membership();
            let Some(candidate) = membership.get_node(&id).map(|record| peer(id, record)) else {
                return;
            };
            let timeout = self.node.timeouts.durable_step(self.node.links.latency(id));
            let applied = control::wait_for_peer_to_apply(&self.node, &candidate, last.unwrap_or(0), timeout);
            if applied.await.is_none() {
                return;
            }
            let _executing = self.node.execution_lock.lock().await;
            // The learner may have failed or been demoted during the wait.
            let latest = self.node.metrics();
            if find_promotable_learner(&latest, |other| other == id && self.node.links.is_reachable(id)).is_none() {
                return;
            }
            info!(
                node = self.node.membership().describe_member(id),
                "promoting node to voter"
            );
            let promotion = ChangeMembers::AddVoterIds(BTreeSet::from([id]));
            let unchanged = ClusterMembership(latest.membership_config).require_unchanged();
            if let Err(error) = self.change_membership(promotion, vec![unchanged]).await {
                warn!(%error, "could not promote node, will retry");
            }
        }
    }

    /// Changes the membership after any change in progress has finished, and waits up to the stall timeout
    /// for the commit. The change is appended only if the `preconditions` hold.
    ///
    /// The change runs in its own task, which holds the membership lock even if the caller is canceled.
    async fn change_membership(
        &self,
        change: ChangeMembers<u64, MemberRecord>,
        preconditions: Vec<Precondition<TypeConfig>>,
    ) -> Result<(), Error> {
        let timeout = self.node.timeouts.stall;
        let (raft, lock, transfers) = (self.node.raft.clone(), self.lock.clone(), self.transfers.clone());
        let changing = tokio::spawn(async move {
            let permit = lock.acquire().await;
            let _permit = permit.map_err(|error| Error::Stopped(error.to_string()))?;
            let changed = change_membership_under_lock(raft, change, preconditions, timeout).await;
            transfers.forget_removed_leader();
            changed
        });
        match tokio::time::timeout(timeout, changing).await {
            Ok(Ok(changed)) => changed.map_err(|error| self.node.attribute_to_quarantine(error)),
            Ok(Err(error)) => Err(Error::Stopped(error.to_string())),
            Err(_) => Err(Error::Membership(MembershipError::Rejected(format!(
                "membership change was not confirmed by a quorum within {timeout:?} and may or may not take \
                 effect; check the membership before you retry"
            )))),
        }
    }

    /// Returns openraft's metrics if this node is an active leader, or [`Error::NotLeader`] otherwise.
    fn leader_metrics(&self) -> Result<RaftMetrics, Error> {
        self.node.require_leadership(Leadership::Active)?;
        Ok(self.node.metrics())
    }

    /// Returns the name of a member that has been unreachable for too long (`-raft-reap-node-timeout` and related
    /// flags) and is safe to remove. `downtime` returns how long a member has been unreachable for this leader.
    ///
    /// A voter is removed only if at least [`VOTERS_AFTER_REAP_MIN`] voters remain and a quorum of them is reachable,
    /// so a leader without a quorum removes no voters.
    pub(crate) fn find_member_to_reap(
        &self,
        timeouts: ReapTimeouts,
        downtime: impl Fn(u64) -> Duration,
    ) -> Option<String> {
        if timeouts == ReapTimeouts::default() || !self.node.is_leader(Leadership::Elected) {
            return None;
        }
        let leader = [(self.node.id, Some(self.node.condition()))].into();
        let to_liveness = |member: ClusterMember| MemberLiveness {
            counts_for_quorum: member.is_active_voter(),
            is_voter: member.voter,
            is_reachable: member.peer.id == self.node.id || self.node.links.is_reachable(member.peer.id.0),
            may_leave: !member.voter || rules::may_give_up_database(member.peer.id, &leader),
            since_contact: downtime(member.peer.id.0),
            name: member.peer.name,
        };
        let members: Vec<MemberLiveness> = self.node.membership().members().into_iter().map(to_liveness).collect();
        choose_member_to_reap(&members, timeouts)
    }

    /// Removes the unreachable member `name`, which was chosen by [`Self::find_member_to_reap`]. Does nothing if the
    /// member responds in the meantime, if the `membership` from before that choice is no longer the latest, or if the
    /// member is a read replica and the running write does not end soon.
    pub(crate) async fn reap_member(&self, name: &str, membership: ClusterMembership) {
        let mut members = membership.members().into_iter();
        let Some(member) = members.find(|member| member.peer.name == name) else {
            return;
        };
        let id = member.peer.id.0;
        let chosen_at = Instant::now();
        let _executing = if member.is_active_voter() {
            None
        } else {
            let Ok(guard) = tokio::time::timeout(REAP_WAIT_MAX, self.node.execution_lock.lock()).await else {
                return;
            };
            Some(guard)
        };
        let prepare = async {
            let check = || self.check_departure(member.peer.id, Departure::SAFE_REMOVAL);
            check().await?;
            let term = self.prepare_departure(id, Departure::SAFE_REMOVAL).await?;
            check().await.map(|()| term)
        };
        let removed = match prepare.await {
            Ok(_) if self.node.links.find(id).and_then(|link| link.status.responded_at()) >= Some(chosen_at) => return,
            Ok(term) => {
                self.commit_departure(id, Departure::SAFE_REMOVAL, term, Some(membership))
                    .await
            }
            Err(error) => Err(error),
        };
        match removed {
            Ok(()) => {
                self.reaps.ok.inc();
                info!(node = %name, "removed unreachable member");
            }
            Err(Error::Membership(MembershipError::ConcurrentChange)) => {}
            Err(error) => {
                self.reaps.failed.inc();
                warn!(node = %name, %error, "could not remove unreachable member, will retry");
            }
        }
    }
}

/// Counts the attempts to remove an unreachable member.
struct ReapMetrics {
    ok: Counter,
    failed: Counter,
}

impl ReapMetrics {
    fn register(registry: &Registry) -> Self {
        let reaps = registry.counter_family(
            "quorlite_member_reaps_total",
            "Total number of attempts by this node to remove an unreachable member automatically, by outcome.",
        );
        Self {
            ok: reaps.with_labels(&[("outcome", "ok")]),
            failed: reaps.with_labels(&[("outcome", "failed")]),
        }
    }
}

/// Performs one membership change. The caller must hold the membership lock.
async fn change_membership_under_lock(
    raft: Raft,
    change: ChangeMembers<u64, MemberRecord>,
    preconditions: Vec<Precondition<TypeConfig>>,
    timeout: Duration,
) -> Result<(), Error> {
    let deadline = Instant::now() + timeout;
    loop {
        // A node that is being removed can still be elected, so that it can commit its own removal. Requesting a
        // membership change from such a leader makes openraft panic in debug builds, so reject the change first.
        // Nothing has been appended at this point.
        if !may_change_membership(&raft.metrics().borrow_watched()) {
            return Err(Error::NotLeader { leader: None });
        }
        let Err(error) = commit_membership_change(&raft, change.clone(), preconditions.clone()).await else {
            return Ok(());
        };
        // An earlier leader's change, or this leader's first entry, may not be committed yet. Nothing was appended, so
        // it is safe to retry.
        let in_progress = matches!(
            error,
            RaftError::APIError(ClientWriteError::ChangeMembershipError(
                ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_)
            ))
        );
        if !in_progress || Instant::now() >= deadline {
            return Err(convert_write_error(error));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Proposes `change`, and waits until openraft's metrics show that it is committed. No other change may be running.
///
/// openraft responds only after it has applied the entry, which can take minutes on a leader that is not
/// [`Leadership::Current`].
async fn commit_membership_change(
    raft: &Raft,
    change: ChangeMembers<u64, MemberRecord>,
    preconditions: Vec<Precondition<TypeConfig>>,
) -> Result<(), RaftError<TypeConfig, ClientWriteError<TypeConfig>>> {
    let before = raft.metrics().borrow_watched().clone();
    let is_committed = |now: &RaftMetrics| {
        let committed = *now.committed_membership_config.log_id();
        committed > *before.membership_config.log_id()
            && committed.is_some_and(|id| id.leader_id.term == before.current_term)
    };
    let wait = raft.wait(None);
    let response = tokio::select! {
        biased;
        response = raft.change_membership_if(change, true, preconditions) => response?,
        Ok(_) = wait.metrics(is_committed, "membership change") => return Ok(()),
    };
    // openraft can also respond before it updates its metrics, from which this node reads the membership. The wait
    // fails only if Raft has stopped, and the change is committed regardless.
    let is_visible = |now: &RaftMetrics| *now.membership_config.log_id() >= Some(response.log_id);
    let _ = wait.metrics(is_visible, "membership change").await;
    Ok(())
}

/// Returns the members that have the same name or address as `peer`, or are the `former` owner of its data directory.
fn find_conflicting_members(membership: &Membership, peer: &Peer, former: Option<NodeId>) -> Vec<u64> {
    let is_conflicting = |(id, record): &(&u64, &MemberRecord)| {
        record.name == peer.name || record.address == peer.address || former == Some(NodeId(**id))
    };
    membership.nodes().filter(is_conflicting).map(|(id, _)| *id).collect()
}

/// Returns the member that `peer` replaces by joining as `kind`, if there is one.
///
/// # Errors
///
/// A join replaces at most one member, and only with the same role. Otherwise a user who may only add read replicas could
/// remove a voter that is restarting.
fn find_replaced_member(
    membership: &Membership,
    peer: &Peer,
    kind: MemberKind,
    former: Option<NodeId>,
) -> Result<Option<u64>, Error> {
    let conflicting = find_conflicting_members(membership, peer, former);
    let records = Vec::from_iter(conflicting.iter().filter_map(|id| membership.get_node(id)));
    let reason = match records[..] {
        [] => return Ok(None),
        [record] if record.voter == (kind == MemberKind::Voter) => return Ok(Some(conflicting[0])),
        [MemberRecord { name, voter, .. }] => format!(
            "join would replace node of different suffrage: {name} is a {}; choose another -node-id and address, start \
             with -raft-non-voter={}, or remove {name} first",
            if *voter { "voter" } else { "read replica" },
            !voter
        ),
        _ => format!(
            "join would replace more than one node: {}; remove the obsolete members first",
            Vec::from_iter(
                records
                    .iter()
                    .map(|record| format!("{} at {}", record.name, record.address))
            )
            .join(", ")
        ),
    };
    Err(Error::Membership(MembershipError::Rejected(reason)))
}

/// Returns the number of voters that are not `excluded`, including the voters that are still joining.
fn count_voters_except(membership: &Membership, excluded: &[u64]) -> usize {
    let others = membership.nodes().filter(|(id, _)| !excluded.contains(id));
    others.filter(|(_, record)| record.voter).count()
}

/// Returns the records for the initial voters of a new cluster.
///
/// `cluster` is the random cluster ID. A cluster that is bootstrapped from the data of an earlier cluster gets a new
/// ID, and therefore rejects the earlier cluster's nodes.
fn initial_members(voters: Vec<Peer>, cluster: u64) -> BTreeMap<u64, MemberRecord> {
    let record = |peer: Peer| {
        let record = MemberRecord {
            name: peer.name,
            address: peer.address,
            voter: true,
            cluster,
        };
        (peer.id.0, record)
    };
    voters.into_iter().map(record).collect()
}

/// Returns whether this node is a voter in the latest membership in its log, committed or not. Only such a node may
/// request a membership change from openraft.
pub(super) fn may_change_membership(metrics: &RaftMetrics) -> bool {
    let membership = metrics.membership_config.membership();
    membership.voter_ids().any(|id| id == metrics.id)
}

/// Returns the number of voters other than `id`, and the names of any of them that have not responded.
fn remaining_voter_status(metrics: &RaftMetrics, id: u64, has_responded: impl Fn(u64) -> bool) -> (usize, Vec<String>) {
    let membership = metrics.membership_config.membership();
    let remaining: BTreeSet<u64> = membership.voter_ids().filter(|voter| *voter != id).collect();
    let unreachable = remaining
        .iter()
        .filter(|voter| **voter != metrics.id && !has_responded(**voter));
    let name = |voter: &u64| membership.get_node(voter).map(|record| record.name.clone());
    (remaining.len(), unreachable.filter_map(name).collect())
}

/// Returns whether this node (`me`) is the leader and its address or name differs from its membership record. This
/// happens when a cluster's only voter is restarted with a new address or node ID.
fn has_address_or_name_changed(metrics: &RaftMetrics, me: &Peer) -> bool {
    let record = metrics.membership_config.membership().get_node(&me.id.0);
    is_openraft_leader(metrics) && record.is_some_and(|record| record.address != me.address || record.name != me.name)
}

/// Returns a learner that is awaiting promotion, has caught up and is reachable. Promoting an unreachable node could
/// cause quorum loss.
pub(super) fn find_promotable_learner(metrics: &RaftMetrics, is_reachable: impl Fn(u64) -> bool) -> Option<u64> {
    let membership = metrics.membership_config.membership();
    let voters: BTreeSet<u64> = membership.voter_ids().collect();
    let last = metrics.last_log_index.unwrap_or(0);
    membership
        .nodes()
        .filter(|(id, record)| record.voter && !voters.contains(id))
        .filter(|(id, _)| match_index(metrics, **id).is_some_and(|at| at + PROMOTION_LAG_MAX >= last))
        .find(|(id, _)| is_reachable(**id))
        .map(|(id, _)| *id)
}

/// A member's role and liveness, as seen by the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
struct MemberLiveness {
    name: String,
    /// True if the member counts toward the quorum.
    counts_for_quorum: bool,
    /// True if the member is a voter or is awaiting promotion.
    is_voter: bool,
    is_reachable: bool,
    /// False for a voter that must keep its database.
    may_leave: bool,
    since_contact: Duration,
}

fn choose_member_to_reap(members: &[MemberLiveness], timeouts: ReapTimeouts) -> Option<String> {
    let is_overdue = |member: &&MemberLiveness| {
        let limit = if member.is_voter {
            timeouts.voter
        } else {
            timeouts.replica
        };
        !limit.is_zero() && member.since_contact > limit && member.may_leave
    };
    let is_removable = |member: &&MemberLiveness| {
        let remaining = || {
            members
                .iter()
                .filter(|other| other.counts_for_quorum && other.name != member.name)
        };
        let reachable = remaining().filter(|other| other.is_reachable).count();
        !member.counts_for_quorum || remaining().count() >= VOTERS_AFTER_REAP_MIN && reachable > remaining().count() / 2
    };
    // Prefer a voter, because its removal does not wait for the running write.
    let candidates = members.iter().filter(is_overdue).filter(is_removable);
    let found = candidates.min_by_key(|member| !member.counts_for_quorum);
    found.map(|member| member.name.clone())
}
