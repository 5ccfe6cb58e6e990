//! Turns changes of a node's state into [events](crate::events).
//!
//! The maintenance loop calls [`EventObserver::observe`] several times per second. The observer compares the state and the
//! counters that the node publishes anyway with their previous values, so the code that changes them needs no knowledge of
//! events. [Problems](crate::problems) record their own events.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::Position;

use crate::environment::Clock;
use crate::events::{Event, EventKind};
use crate::health::ReplicaHealth;
use crate::member::{ClusterMember, Peer};
use crate::node::components::Components;
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::{RaftNode, RaftStatus};
use crate::state::NodeState;

/// A leader that this node has observed.
struct ObservedLeader {
    id: u64,
    name: String,
    term: u64,
}

/// The state of the node at the previous observation.
pub(super) struct EventObserver {
    peer: Peer,
    raft_node: Arc<RaftNode>,
    transfers: Arc<LeadershipTransfers>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    clock: Arc<dyn Clock>,
    committed_at_start: u64,
    leader: Option<ObservedLeader>,
    /// The latest committed membership entry, and its members.
    membership: Option<Position>,
    members: Vec<ClusterMember>,
    installed_count: u64,
    quarantine_count: u64,
    was_quarantined: bool,
}

impl EventObserver {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            peer: components.peer.clone(),
            raft_node: components.consensus.node.clone(),
            transfers: components.consensus.transfers.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            clock: components.environment.clock.clone(),
            committed_at_start: components.committed_at_start,
            leader: None,
            membership: None,
            members: Vec::new(),
            installed_count: 0,
            quarantine_count: 0,
            was_quarantined: false,
        }
    }

    /// Records an event for each change since the last call.
    pub(super) fn observe(&mut self, status: &RaftStatus) {
        self.observe_leader(status);
        self.observe_members(status);
        self.observe_health();
    }

    fn observe_leader(&mut self, status: &RaftStatus) {
        let Some(id) = status.leader else {
            return;
        };
        let term = status.leader_term;
        let is_known = self
            .leader
            .as_ref()
            .is_some_and(|known| (known.id, known.term) == (id, term));
        if is_known {
            return;
        }
        let Some(name) = status.membership.peer(id).map(|peer| peer.name) else {
            return;
        };
        let summary = format!("{name} was elected leader in term {term}");
        let previous = self.leader.replace(ObservedLeader { id, name, term });
        // A read replica is not notified of a leadership transfer, so it would report a wrong reason.
        if !status.membership.is_voter(self.peer.id.0) {
            return;
        }
        let transfer = self.transfers.last();
        self.state.events.record(match previous {
            // The election took place before this node started.
            None if id != self.peer.id.0 => return,
            None => Event::info(EventKind::Election, summary).with_detail("no leader was known after startup"),
            Some(previous) if (previous.term..term).contains(&transfer.term) => {
                // The reason is in the previous leader's words, e.g. "this node is shutting down".
                let reason = transfer.reason.replace("this node", &previous.name);
                let detail = format!("{} transferred leadership because {reason}", previous.name);
                Event::info(EventKind::Election, summary).with_detail(detail)
            }
            Some(previous) => {
                let detail = format!("the voters lost contact with the previous leader, {}", previous.name);
                Event::warning(EventKind::Election, summary).with_detail(detail)
            }
        });
    }

    fn observe_members(&mut self, status: &RaftStatus) {
        let config = &status.committed_membership;
        if config.position() == self.membership {
            return;
        }
        self.membership = config.position();
        let previous = std::mem::replace(&mut self.members, config.members());
        // A node that starts or joins replays old changes. Its first membership is a change only in a new cluster.
        let replayed_index = self
            .committed_at_start
            .max(self.raft_node.last_leader_contact().first_committed);
        let is_replayed = self.membership.is_none_or(|at| at.index <= replayed_index);
        if is_replayed || previous.is_empty() && replayed_index > 0 {
            return;
        }
        let record = |summary: String| self.state.events.record(Event::info(EventKind::Membership, summary));
        let is_member = |old: &&ClusterMember| self.members.iter().any(|new| new.peer.id == old.peer.id);
        for removed in previous.iter().filter(|old| !is_member(old)) {
            record(format!("{} was removed from the cluster", removed.peer.name));
        }
        for member in &self.members {
            let name = &member.peer.name;
            let old = previous.iter().find(|old| old.peer.id == member.peer.id);
            let role = if member.voter { "voter" } else { "read replica" };
            match old {
                None => record(format!("{} joined the cluster as a {role}", member.peer)),
                Some(old) if old.peer != member.peer => record(format!("{} is now {}", old.peer, member.peer)),
                Some(old) if old.voter != member.voter => record(format!("{name} is now a {role}")),
                Some(old) if old.catching_up && member.is_active_voter() => {
                    record(format!("{name} caught up and now counts toward the quorum"));
                }
                Some(_) => {}
            }
        }
    }

    /// Observes quarantines and database transfers, in the order in which one causes the next.
    fn observe_health(&mut self) {
        let events = &self.state.events;
        let name = &self.peer.name;
        let health = self.health.summary(self.clock.now_us());
        // Compare the counts, because a whole quarantine can fit between two observations.
        if std::mem::replace(&mut self.quarantine_count, health.quarantines) < health.quarantines {
            self.was_quarantined = true;
            let summary = format!("{name} entered quarantine");
            events.record(Event::warning(EventKind::Quarantine, summary).with_detail(&health.last_quarantine));
        }
        let installed_count = self.health.installs.load(Ordering::Relaxed);
        if std::mem::replace(&mut self.installed_count, installed_count) < installed_count {
            let summary = format!("{name} installed a copy of the database from another node");
            events.record(Event::info(EventKind::Transfer, summary));
        }
        if self.was_quarantined && health.quarantine.is_none() {
            self.was_quarantined = false;
            events.record(Event::info(EventKind::Quarantine, format!("{name} left quarantine")));
        }
    }
}
