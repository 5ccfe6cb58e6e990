//! Changes the membership: adds learners, promotes them, removes members, and transfers leadership. Also removes members that
//! have not answered for too long.
//!
//! A new voter does not count for the majority until it has caught up: it is added as a learner, and `node::maintenance`
//! promotes it on the leader. An identity is never used again: a wiped node comes back as another one, and the old one is
//! removed first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use command::fault;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::type_config::alias::ChangeMembershipErrorOf;
use openraft::{ChangeMembers, Instant as _, ServerState};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::config::SilenceLimits;
use crate::error::Error;
use crate::member::{Joined, Majority, Member, NodeId, Peer};
use crate::raft::proposal::{Membership, Record, TypeConfig};
use crate::raft::{Metrics, Raft, RaftNode, control, write_error};

#[cfg(test)]
mod tests;

/// Number of entries that a learner may lack and still be promoted: as many as one frame carries.
const PROMOTION_LAG_MAX: u64 = 512;

/// Time limit for a membership change. After this the caller gets an error: the change is not confirmed.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum time since the last answer of a node that counts as up.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// Interval at which a change checks whether another one, by an earlier leader, has been committed.
const CHANGE_PAUSE: Duration = Duration::from_millis(10);

/// Minimum number of voters that are left when a silent one is removed.
const VOTERS_MIN: usize = 2;

impl RaftNode {
    /// Adds a member; see [`crate::node::Node::add`].
    pub(crate) async fn add(&self, peer: Peer, voter: bool) -> Result<Joined, Error> {
        // One at a time: of two nodes that join under the same name, the second must find the first.
        let _permit = self
            .admission
            .acquire()
            .await
            .map_err(|e| Error::Stopped(e.to_string()))?;
        let metrics = self.leading_metrics()?;
        let membership = metrics.membership_config.membership().clone();
        if let Some(record) = membership.get_node(&peer.id.0) {
            if record.address == peer.address && record.name == peer.name {
                return Ok(Joined::Unchanged);
            }
            fault!(
                KeepIdentity,
                return self.set_record(peer, record.voter).await.map(|()| Joined::Replaced)
            );
            return Err(Error::Membership(format!(
                "node {} with this identity is a member at {}: {} runs on a copy of its directory",
                record.name, record.address, peer.address
            )));
        }
        let cluster = cluster(&membership);
        let replaced = self.make_room(&membership, &peer).await?;
        info!(node = %peer, voter, "adding node");
        let record = Record {
            name: peer.name,
            address: peer.address,
            voter,
            cluster,
        };
        self.change(ChangeMembers::AddNodes(BTreeMap::from([(peer.id.0, record)])), true)
            .await?;
        Ok(if replaced { Joined::Replaced } else { Joined::Added })
    }

    /// Writes the name and address of `peer` into the membership.
    async fn set_record(&self, peer: Peer, voter: bool) -> Result<(), Error> {
        let record = Record {
            name: peer.name,
            address: peer.address,
            voter,
            cluster: self.with_metrics(|metrics| cluster(metrics.membership_config.membership())),
        };
        let nodes = BTreeMap::from([(peer.id.0, record)]);
        self.change(ChangeMembers::SetNodes(nodes), true).await
    }

    /// Removes the members that have the name or the address of a node that is to be added.
    async fn make_room(&self, membership: &Membership, peer: &Peer) -> Result<bool, Error> {
        let taken: Vec<u64> = membership
            .nodes()
            .filter(|(_, record)| record.name == peer.name || record.address == peer.address)
            .map(|(id, _)| *id)
            .collect();
        for id in &taken {
            self.remove_id(*id).await?;
        }
        Ok(!taken.is_empty())
    }

    /// Removes a member; see [`crate::node::Node::remove`].
    pub(crate) async fn remove(&self, name: &str, majority: Majority) -> Result<(), Error> {
        let metrics = self.leading_metrics()?;
        let membership = metrics.membership_config.membership();
        let ids: Vec<u64> = membership
            .nodes()
            .filter(|(_, record)| record.name == name)
            .map(|(id, _)| *id)
            .collect();
        for id in ids {
            if majority == Majority::Keep {
                self.check_majority_without(id, name).await?;
            }
            self.remove_id(id).await?;
        }
        Ok(())
    }

    /// Checks that a majority of the voters without `id` is up. Otherwise nothing could be committed afterwards, not even the
    /// change itself.
    async fn check_majority_without(&self, id: u64, name: &str) -> Result<(), Error> {
        let votes = |metrics: &Metrics| {
            metrics
                .membership_config
                .membership()
                .voter_ids()
                .any(|voter| voter == id)
        };
        if !self.with_metrics(votes) {
            return Ok(());
        }
        let heartbeat = Duration::from_millis(self.raft().config().heartbeat_interval);
        let wait_max = SILENCE_MAX.max(heartbeat * 3);
        // Only answers from now on count: a node that answered a moment ago may have stopped since.
        let began = Instant::now();
        loop {
            let (left, silent) = self.with_metrics(|metrics| left_without(metrics, id, began.elapsed()));
            if left == 0 || silent.len() < left.div_ceil(2) {
                return Ok(());
            }
            if began.elapsed() >= wait_max {
                return Err(Error::Membership(format!(
                    "without {name} there would be no majority, and no write: of the {left} voters that are left, {} \
                     would be missing, not having answered within {wait_max:?}; start or remove those first, or force it",
                    silent.join(", ")
                )));
            }
            tokio::time::sleep(CHANGE_PAUSE).await;
        }
    }

    async fn remove_id(&self, id: u64) -> Result<(), Error> {
        let metrics = self.leading_metrics()?;
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let Some(record) = membership.get_node(&id) else {
            return Ok(());
        };
        info!(node = shown(&metrics, id), "removing node");
        if !voters.contains(&id) {
            return self
                .change(ChangeMembers::RemoveNodes(BTreeSet::from([id])), false)
                .await;
        }
        if voters.len() == 1 {
            let text = format!("need at least one voter in configuration: {} is the last", record.name);
            return Err(Error::Membership(text));
        }
        self.change(ChangeMembers::RemoveVoters(BTreeSet::from([id])), false)
            .await
    }

    /// Checks whether this node, `me`, leads and [`Self::finish`] has something to do.
    pub(crate) fn has_unfinished(&self, me: &Peer) -> bool {
        let is_unfinished =
            |metrics: &Metrics| is_half_way(metrics) || has_moved(metrics, me) || promotable(metrics).is_some();
        self.membership_lock.available_permits() > 0
            && self.with_metrics(|metrics| is_elected(metrics) && is_unfinished(metrics))
    }

    /// Does one of these, if it is due: completes a change that another leader began, writes the new address of this node,
    /// `me`, into the membership, or promotes a learner that is to vote and has caught up.
    pub(crate) async fn finish(&self, me: &Peer) {
        let Ok(metrics) = self.leading_metrics() else { return };
        if is_half_way(&metrics) {
            info!("finishing a change of membership that another leader began");
            // An empty change keeps the voters that the incomplete change was to lead to.
            self.try_change(
                ChangeMembers::AddVoterIds(BTreeSet::new()),
                false,
                "membership not finished",
            )
            .await;
            return;
        }
        if has_moved(&metrics, me) {
            info!(address = %me.address, "noting this node's new address in the membership");
            if let Err(error) = self.set_record(me.clone(), true).await {
                warn!(%error, "address not noted, will be tried again");
            }
            return;
        }
        // One at a time: no promotion may lose the quorum that it starts from.
        if let Some(id) = promotable(&metrics) {
            // Its log may hold a `/boot` whose file it never received. Until it is re-seeded, only the others have the data.
            let (last, membership) = (metrics.last_log_index, metrics.membership_config.membership());
            let Some(candidate) = membership.get_node(&id).map(|record| peer(id, record)) else {
                return;
            };
            if !control::has_applied(self, candidate, last.unwrap_or(0)).await {
                return;
            }
            info!(node = shown(&metrics, id), "promoting node to voter");
            self.try_change(
                ChangeMembers::AddVoterIds(BTreeSet::from([id])),
                true,
                "promotion failed",
            )
            .await;
        }
    }

    async fn try_change(&self, change: ChangeMembers<u64, Record>, retain: bool, failed: &str) {
        if let Err(error) = self.change(change, retain).await {
            warn!(%error, "{failed}, will be tried again");
        }
    }

    /// Changes the membership after any change that is in progress, and waits up to [`CHANGE_TIMEOUT`] for a majority.
    ///
    /// A change of voters is two entries. The second is proposed even if the caller gives up.
    async fn change(&self, change: ChangeMembers<u64, Record>, retain: bool) -> Result<(), Error> {
        let changing = tokio::spawn(change_in_turn(
            self.raft().clone(),
            self.membership_lock.clone(),
            change,
            retain,
        ));
        match tokio::time::timeout(CHANGE_TIMEOUT, changing).await {
            Ok(Ok(changed)) => changed.map_err(|error| self.overtaken(error)),
            Ok(Err(error)) => Err(Error::Stopped(error.to_string())),
            Err(_) => Err(Error::Membership(format!(
                "no majority confirmed the change in {CHANGE_TIMEOUT:?}: it may or may not take effect; look at the \
                 members before you ask for it again"
            ))),
        }
    }

    /// Transfers leadership; see [`crate::node::Node::transfer`].
    pub(crate) async fn transfer(&self, target: Option<&str>, timeout: Duration) -> Result<(), Error> {
        match tokio::time::timeout(timeout, self.hand_over(target)).await {
            Ok(done) => done,
            Err(_) => Err(Error::Membership(format!(
                "nobody has taken over in {timeout:?}; the hand-over may still happen"
            ))),
        }
    }

    /// Asks the successor to take over, and asks again whenever this node is elected instead. openraft sends a single request,
    /// and the successor does not stand for election if it has not flushed all of the log by then.
    async fn hand_over(&self, target: Option<&str>) -> Result<(), Error> {
        loop {
            let metrics = self.leading_metrics()?;
            let successor = self.successor(&metrics, target)?;
            info!(to = shown(&metrics, successor), "handing over leadership");
            let asked = self.raft().trigger().transfer_leader(successor).await;
            asked.map_err(|e| Error::Stopped(e.to_string()))?;
            let decided = self.until(|now| now.current_leader.filter(|_| now.current_term > metrics.current_term));
            let leader = decided
                .await
                .ok_or_else(|| Error::Stopped("consensus has stopped".to_owned()))?;
            if leader == successor || (target.is_none() && leader != self.id().0) {
                return Ok(());
            }
            if leader != self.id().0 {
                return Err(Error::Membership(
                    "the chosen node did not take over, and a third was elected: ask that one".to_owned(),
                ));
            }
        }
    }

    /// Returns the voter to hand over to: the one named `target`, or else the most up to date.
    fn successor(&self, metrics: &Metrics, target: Option<&str>) -> Result<u64, Error> {
        let me = self.id().0;
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        if let Some(name) = target {
            let (id, _) = membership
                .nodes()
                .find(|(_, record)| record.name == name)
                .ok_or(Error::UnknownNode)?;
            if *id == me {
                return Err(Error::AlreadyLeader);
            }
            if !voters.contains(id) {
                return Err(Error::Membership(format!(
                    "node {name} does not vote, so it cannot lead"
                )));
            }
            if self.progress.health.is_in_quarantine(NodeId(*id)) {
                return Err(Error::Membership(format!(
                    "node {name} is in quarantine: choose another, or none"
                )));
            }
            if self.progress.health.holds_entry(NodeId(*id)) && self.progress.apply_wait.held().is_none() {
                return Err(Error::Membership(format!(
                    "node {name} holds an entry that it cannot apply: choose another, or none"
                )));
            }
            if !is_up(metrics, *id) {
                // The leader would step down for a node that is down, and no node would accept writes meanwhile.
                return Err(Error::Membership(format!(
                    "node {name} did not answer within the last {SILENCE_MAX:?}: choose another, or none"
                )));
            }
            return Ok(*id);
        }
        voters
            .into_iter()
            .filter(|id| *id != me && !self.progress.health.is_in_quarantine(NodeId(*id)))
            .max_by_key(|id| {
                let applies = !self.progress.health.holds_entry(NodeId(*id));
                (is_up(metrics, *id), applies, matched(metrics, *id))
            })
            .ok_or(Error::NoPeer)
    }

    /// Returns the voters besides this node.
    pub(crate) fn other_voters(&self) -> Vec<Peer> {
        self.with_metrics(|metrics| {
            let members = members(metrics.membership_config.membership()).into_iter();
            let others = members.filter(|member| member.voter && !member.catching_up && member.peer.id != self.id());
            others.map(|member| member.peer).collect()
        })
    }

    /// Checks that this node was elected and knows of no later leader. A majority may be out of its reach: see
    /// [`Self::ensure_leads`]. Cheap enough for every request.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`].
    pub(crate) fn ensure_elected(&self) -> Result<(), Error> {
        if self.with_metrics(is_elected) {
            return Ok(());
        }
        Err(Error::NotLeader { leader: self.leader() })
    }

    /// Checks that this node leads and that a majority has answered it recently, as a weak read requires.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`].
    pub(crate) fn ensure_leads(&self) -> Result<(), Error> {
        if self.is_leader()? {
            return Ok(());
        }
        Err(Error::NotLeader { leader: self.leader() })
    }

    /// Returns the metrics if this node leads and a majority has answered it recently.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`].
    fn leading_metrics(&self) -> Result<Metrics, Error> {
        let metrics = self.metrics();
        if is_elected(&metrics) && self.is_answered(&metrics) {
            return Ok(metrics);
        }
        Err(Error::NotLeader { leader: self.leader() })
    }

    /// Removes the member called `name`, which is [`overdue`].
    pub(crate) async fn reap(&self, name: &str) {
        let metrics = &self.progress.metrics;
        match self.remove(name, Majority::Keep).await {
            Ok(()) => {
                metrics.nodes_reaped.fetch_add(1, Ordering::Relaxed);
                info!(node = %name, "reaped a member that did not answer");
            }
            Err(error) => {
                metrics.reaps_failed.fetch_add(1, Ordering::Relaxed);
                warn!(node = %name, %error, "silent member not removed, will be tried again");
            }
        }
    }
}

/// Makes one change while it holds `membership_lock`: between the two entries of another change it would end that one early.
async fn change_in_turn(
    raft: Raft,
    membership_lock: Arc<Semaphore>,
    change: ChangeMembers<u64, Record>,
    retain: bool,
) -> Result<(), Error> {
    let _permit = membership_lock
        .acquire()
        .await
        .map_err(|e| Error::Stopped(e.to_string()))?;
    let deadline = Instant::now() + CHANGE_TIMEOUT;
    loop {
        // A node that was removed may still be elected, to commit its own removal. openraft panics in debug builds if it is
        // asked for a change then. Nothing was appended, for certain.
        if !may_change(&raft.metrics().borrow_watched()) {
            return Err(Error::NotLeader { leader: None });
        }
        let Err(error) = raft.change_membership(change.clone(), retain).await else {
            return Ok(());
        };
        // Nothing was appended, for certain, since an entry of an earlier leader is not committed yet.
        let in_progress = matches!(
            error,
            RaftError::APIError(ClientWriteError::ChangeMembershipError(
                ChangeMembershipError::InProgress(_)
            ))
        );
        if !in_progress || Instant::now() >= deadline {
            return Err(write_error(error));
        }
        tokio::time::sleep(CHANGE_PAUSE).await;
    }
}

/// Returns why consensus refuses a change of the membership, in words for an operator.
pub(crate) fn refusal(error: &ChangeMembershipErrorOf<TypeConfig>) -> String {
    let text = match error {
        ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_) => {
            "another change of the membership is not committed yet; try again"
        }
        ChangeMembershipError::EmptyMembership(_) => "a cluster needs at least one voter",
        ChangeMembershipError::LearnerNotFound(_) => "the node is not a member any more",
        ChangeMembershipError::UnsupportedMembershipTransition(_) | ChangeMembershipError::NodeMetadataChanged(_) => {
            "the membership has changed meanwhile; look at it, and try again"
        }
    };
    text.to_owned()
}

/// Returns the members, in order of name.
pub(crate) fn members(membership: &Membership) -> Vec<Member> {
    let voters: BTreeSet<u64> = membership.voter_ids().collect();
    let mut members: Vec<Member> = membership
        .nodes()
        .map(|(id, record)| Member {
            peer: peer(*id, record),
            voter: record.voter,
            catching_up: record.voter && !voters.contains(id),
        })
        .collect();
    members.sort_by(|a, b| a.peer.name.cmp(&b.peer.name));
    members
}

/// Returns the records of the founding voters. `cluster` is the random number that identifies the cluster. One that is founded
/// anew with the data of an earlier one gets another number, and refuses nodes of the earlier one.
pub(crate) fn founders(voters: Vec<Peer>, cluster: u64) -> BTreeMap<u64, Record> {
    let record = |peer: Peer| {
        let record = Record {
            name: peer.name,
            address: peer.address,
            voter: true,
            cluster,
        };
        (peer.id.0, record)
    };
    voters.into_iter().map(record).collect()
}

/// Returns the number of the cluster; 0 if there is none.
pub(crate) fn cluster(membership: &Membership) -> u64 {
    membership.nodes().next().map_or(0, |(_, record)| record.cluster)
}

/// Returns the name of each follower, and the index through which its log is known to match that of `me`. Empty unless
/// `me` leads.
pub(crate) fn followers(metrics: &Metrics, me: NodeId) -> Vec<(String, u64)> {
    let name = |id: u64| {
        let mut nodes = metrics.membership_config.membership().nodes();
        nodes
            .find(|(known, _)| **known == id)
            .map(|(_, record)| record.name.clone())
    };
    metrics
        .replication
        .iter()
        .flatten()
        .filter(|(id, _)| **id != me.0)
        .filter_map(|(id, at)| Some((name(*id)?, at.as_ref().map_or(0, |at| at.index))))
        .collect()
}

/// Converts a member's record into a peer.
pub(crate) fn peer(id: u64, record: &Record) -> Peer {
    Peer {
        id: NodeId(id),
        name: record.name.clone(),
        address: record.address.clone(),
    }
}

/// Describes a member for log messages: `n2 at db2:4002`.
pub(crate) fn shown(metrics: &Metrics, id: u64) -> String {
    let record = metrics.membership_config.membership().get_node(&id);
    record.map_or_else(
        || "a node that is no member".to_owned(),
        |record| peer(id, record).to_string(),
    )
}

/// Checks whether this node was elected, and knows of no later leader.
///
/// openraft names a node as its own leader even after it was removed or shut down, so this checks its state as well.
pub(crate) fn is_elected(metrics: &Metrics) -> bool {
    metrics.current_leader == Some(metrics.id) && metrics.state == ServerState::Leader
}

/// Checks whether no other node votes.
pub(crate) fn is_alone(metrics: &Metrics) -> bool {
    // Does not call `voter_ids`, which builds a set: this runs with every request.
    let configs = metrics.membership_config.membership().get_joint_config();
    configs.iter().flatten().all(|id| *id == metrics.id)
}

/// Returns whether a node other than `me` votes.
pub(crate) fn others_vote(membership: &Membership, me: NodeId) -> bool {
    membership.voter_ids().any(|voter| voter != me.0)
}

/// Returns the leader that the metrics name, unless it is this node and [`leads`] is false.
pub(crate) fn leader(metrics: &Metrics) -> Option<Peer> {
    let id = metrics.current_leader?;
    if id == metrics.id && !is_elected(metrics) {
        return None;
    }
    let record = metrics.membership_config.membership().get_node(&id)?;
    Some(peer(id, record))
}

/// Returns the index through which a node's log is known to match the leader's.
fn matched(metrics: &Metrics, id: u64) -> Option<u64> {
    let replication = metrics.replication.as_ref()?;
    replication.get(&id)?.as_ref().map(|at| at.index)
}

/// Checks whether this node votes by the latest membership in its log, committed or not. Only then may openraft be asked to
/// change the membership.
pub(crate) fn may_change(metrics: &Metrics) -> bool {
    let membership = metrics.membership_config.membership();
    membership.voter_ids().any(|id| id == metrics.id)
}

/// Checks whether this node is a member by a membership that is committed, and votes if it is meant to.
pub(crate) fn has_joined(metrics: &Metrics) -> bool {
    let membership = metrics.committed_membership_config.membership();
    let votes = || {
        membership
            .get_joint_config()
            .iter()
            .all(|set| set.contains(&metrics.id))
    };
    membership
        .get_node(&metrics.id)
        .is_some_and(|record| !record.voter || votes())
}

/// Checks whether a committed membership has removed this node.
pub(crate) fn is_removed(metrics: &Metrics) -> bool {
    let membership = metrics.committed_membership_config.membership();
    membership.nodes().next().is_some() && membership.get_node(&metrics.id).is_none()
}

/// Returns the number of voters that would be left without `id`, and the names of those among them that have not answered
/// for longer than `silence`.
fn left_without(metrics: &Metrics, id: u64, silence: Duration) -> (usize, Vec<String>) {
    let membership = metrics.membership_config.membership();
    let left: BTreeSet<u64> = membership.voter_ids().filter(|voter| *voter != id).collect();
    let answered = |voter: &u64| {
        let at = metrics
            .heartbeat
            .as_ref()
            .and_then(|nodes| nodes.get(voter).copied().flatten());
        *voter == metrics.id || at.is_some_and(|at| at.elapsed() <= silence)
    };
    let silent = left.iter().filter(|voter| !answered(voter));
    let name = |voter: &u64| membership.get_node(voter).map(|record| record.name.clone());
    (left.len(), silent.filter_map(name).collect())
}

/// Checks whether a node has answered this leader recently.
fn is_up(metrics: &Metrics, id: u64) -> bool {
    let answered = metrics.heartbeat.as_ref().and_then(|nodes| nodes.get(&id).copied());
    answered.flatten().is_some_and(|at| at.elapsed() <= SILENCE_MAX)
}

/// Checks whether a change of voters is incomplete: the first of its two entries is committed, and the second is missing.
fn is_half_way(metrics: &Metrics) -> bool {
    let membership = &metrics.membership_config;
    membership.membership().get_joint_config().len() > 1
        && membership.log_id() == metrics.committed_membership_config.log_id()
}

/// Checks whether this node leads, and a change of voters is incomplete or a learner still has to become a voter.
pub(crate) fn is_changing(metrics: &Metrics) -> bool {
    let membership = metrics.membership_config.membership();
    let voters: BTreeSet<u64> = membership.voter_ids().collect();
    let mut nodes = membership.nodes();
    is_elected(metrics) && (is_half_way(metrics) || nodes.any(|(id, record)| record.voter && !voters.contains(id)))
}

/// Checks whether this node, `me`, leads under another address or name than the membership has. That happens when the only
/// voter has moved.
fn has_moved(metrics: &Metrics, me: &Peer) -> bool {
    let record = metrics.membership_config.membership().get_node(&me.id.0);
    is_elected(metrics) && record.is_some_and(|record| record.address != me.address || record.name != me.name)
}

/// Returns a learner that is to vote, has caught up, and is up. A voter that is down could cost the cluster its majority.
pub(crate) fn promotable(metrics: &Metrics) -> Option<u64> {
    let membership = metrics.membership_config.membership();
    let voters: BTreeSet<u64> = membership.voter_ids().collect();
    let last = metrics.last_log_index.unwrap_or(0);
    membership
        .nodes()
        .filter(|(id, record)| record.voter && !voters.contains(id))
        .filter(|(id, _)| matched(metrics, **id).is_some_and(|at| at + PROMOTION_LAG_MAX >= last))
        .find(|(id, _)| is_up(metrics, **id))
        .map(|(id, _)| *id)
}

/// Returns the name of a member that has not answered this leader for too long (`-raft-reap-node-timeout` and similar flags),
/// and may be removed. This node has led for `led_for`.
///
/// Invariant: a voter is removed only if [`VOTERS_MIN`] others are left, and a majority of those answers. A leader that is cut
/// off, or has only just been elected, removes no member.
pub(crate) fn overdue(metrics: &Metrics, limits: SilenceLimits, led_for: Duration) -> Option<String> {
    if limits == SilenceLimits::default() || !is_elected(metrics) {
        return None;
    }
    let config = metrics.membership_config.membership();
    let voters: BTreeSet<u64> = config.voter_ids().collect();
    let silence = |id: u64| {
        let answered = metrics.heartbeat.as_ref().and_then(|nodes| nodes.get(&id).copied());
        answered.flatten().map_or(led_for, |at| at.elapsed().min(led_for))
    };
    let seen = config.nodes().map(|(id, record)| Seen {
        name: record.name.clone(),
        votes: voters.contains(id),
        is_voter: record.voter,
        silence: if *id == metrics.id {
            Duration::ZERO
        } else {
            silence(*id)
        },
    });
    choose(&seen.collect::<Vec<_>>(), limits)
}

/// A member as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Seen {
    name: String,
    /// True if the member counts for the quorum.
    votes: bool,
    /// True if the member votes, or is to vote.
    is_voter: bool,
    silence: Duration,
}

fn choose(members: &[Seen], limits: SilenceLimits) -> Option<String> {
    let is_overdue = |member: &&Seen| {
        let limit = if member.is_voter { limits.voter } else { limits.replica };
        !limit.is_zero() && member.silence > limit
    };
    let may_go = |member: &&Seen| {
        let left = || members.iter().filter(|other| other.votes && other.name != member.name);
        let present = left().filter(|other| other.silence <= SILENCE_MAX).count();
        !member.votes || left().count() >= VOTERS_MIN && present > left().count() / 2
    };
    let found = members.iter().filter(is_overdue).find(may_go);
    found.map(|member| member.name.clone())
}
