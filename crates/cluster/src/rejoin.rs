//! Brings a read replica back into its cluster after the leader has reaped it.
//!
//! With `-raft-reap-read-only-node-timeout`, a device that loses its network for a night is no longer a member in the
//! morning. It should follow the cluster again, but a replica that an operator has removed must stay out. The cluster
//! stores no reason for a removal, so the replica infers it, once, when it first learns of the removal:
//!
//! ```text
//!  no heartbeats ──► query the leader ──► not listed ──► out of contact for the leader's reap timeout?
//!                                                          ├─ yes ──► join again
//!                                                          └─ no ───► stay out
//! ```

use std::time::{Duration, SystemTime};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use service::peers::{NodeDescription, Peers};
use store::problems::{Finding, ProblemKind};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::error::Error;
use crate::formation::Formation;
use crate::join::{join_through, make_join_request};
use crate::membership::is_member;
use crate::plan::FormationPlan;

#[cfg(test)]
mod tests;

/// How often the time of the last contact with a leader is sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// Delay between two queries for the leader, and between two attempts to join.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// A replica gives up after this many rejections, e.g. because another node has taken its name.
const REJECTIONS_MAX: u32 = 10;

/// Watches whether a running read replica has been reaped.
pub struct ReplicaRejoin {
    /// The local node, which has finished [`Formation::run`].
    pub formation: Formation,
    /// How the node finds its cluster if all voters have been replaced in the meantime.
    pub plan: FormationPlan,
}

/// What a replica knows when it first learns of its removal.
struct Removal {
    /// How long the replica had been out of contact.
    outage: Duration,
    /// The leader's reap timeout, or zero if it reaps no replicas.
    reap_timeout: Duration,
}

impl ReplicaRejoin {
    /// Runs until it is dropped. Does nothing while the node is a voter, or without `-join` or discovery.
    pub async fn run(&self) -> ! {
        if matches!(self.plan, FormationPlan::Resume) {
            std::future::pending::<!>().await;
        }
        let node = &self.formation.node;
        let reporter = node.monitor().problems().add_reporter();
        loop {
            let Removal { outage, reap_timeout } = self.wait_for_removal().await;
            if !reap_timeout.is_zero() && outage >= reap_timeout {
                info!(?outage, "this read replica was removed while it was offline; rejoining");
                let Err(error) = self.join_again().await else { continue };
                let finding = Finding::new(ProblemKind::NodeRemoved, format!("could not rejoin: {error}"));
                reporter.report([finding.with_subject("rejoin")]);
            }
            // The decision stands unless a leader contacts this node again.
            self.wait_for_contact_after(Instant::now()).await;
            reporter.report(None);
        }
    }

    async fn wait_for_removal(&self) -> Removal {
        let node = &self.formation.node;
        let membership = node.membership();
        let mut contacts = RecentContacts::new(Timestamp::now());
        let mut is_voter = self.formation.is_voter;
        loop {
            sleep(SAMPLE_INTERVAL).await;
            contacts.record(membership.last_leader_contact().map(Timestamp::at));
            // A node that has received its removal keeps the role that it had last.
            if is_member(node) {
                is_voter = !membership.is_read_replica();
            }
            if is_voter {
                continue;
            }
            // Do not wait until the leader is presumed to have failed. That can take longer than the reap timeout.
            if contacts.latest().monotonic.elapsed() < membership.election_timeout() {
                continue;
            }
            let leader = tokio::select! {
                biased;
                leader = self.wait_for_leader_without_this_node() => leader,
                () = self.wait_for_contact_after(contacts.latest().monotonic) => continue,
            };
            // The leader may have replicated the removal. A node that is behind may only be replaying an earlier one.
            let has_received_removal =
                membership.is_initialized() && !is_member(node) && node.applied() >= node.committed();
            let learned_at = if has_received_removal {
                contacts.latest()
            } else {
                Timestamp::now()
            };
            return Removal {
                outage: contacts.longest_gap(learned_at),
                reap_timeout: Duration::from_millis(leader.replica_reap_timeout_ms),
            };
        }
    }

    async fn wait_for_contact_after(&self, time: Instant) {
        while self.formation.node.membership().last_leader_contact() <= Some(time) {
            sleep(SAMPLE_INTERVAL).await;
        }
    }

    async fn wait_for_leader_without_this_node(&self) -> NodeDescription {
        let me = self.formation.node.peer().id.0;
        loop {
            match self.find_leader().await {
                Some(leader) if !leader.members.contains(&me) => return leader,
                Some(_) | None => sleep(RETRY_INTERVAL).await,
            }
        }
    }

    /// Tries to join for as long as the cluster is unavailable, and returns the last error after repeated rejections.
    async fn join_again(&self) -> Result<(), Error> {
        let Formation {
            node,
            bootstrap,
            client,
            ..
        } = &self.formation;
        let mut rejections = 0;
        loop {
            if let Some(leader) = self.find_leader().await.and_then(|leader| leader.peer) {
                let request = make_join_request(node, false);
                let Err(error) = join_through(node, bootstrap, client, &leader.address, &request).await else {
                    info!(leader = leader.address, "joined cluster");
                    return Ok(());
                };
                warn!(%error, "could not rejoin the cluster");
                rejections += u32::from(!error.is_cluster_unavailable());
                if rejections == REJECTIONS_MAX {
                    return Err(error);
                }
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Returns the leader's description of itself. Tries the voters that this node knows, and then the plan.
    async fn find_leader(&self) -> Option<NodeDescription> {
        let Formation { node, client, .. } = &self.formation;
        let voters = node.membership().members().into_iter().filter(|member| member.voter);
        let mut queries: FuturesUnordered<_> = voters
            .map(|voter| self.describe_leader_of(voter.peer.address))
            .collect();
        while let Some(leader) = queries.next().await {
            if leader.is_some() {
                return leader;
            }
        }
        self.describe_leader_of(self.plan.find_cluster(node, client).await?)
            .await
    }

    /// Describes the leader that the node at `address` follows, if it leads this node's cluster.
    async fn describe_leader_of(&self, address: String) -> Option<NodeDescription> {
        let Formation { node, client, .. } = &self.formation;
        let timeout = node.membership().progress_timeout();
        let mut described = client.describe(&address, timeout).await.ok()?;
        if !described.is_leader {
            described = client.describe(&described.leader?.address, timeout).await.ok()?;
        }
        // A node that went offline before it had received the database does not know its cluster ID.
        let own_cluster = node.membership().cluster_id();
        let is_own_cluster = own_cluster == 0 || described.cluster == own_cluster;
        (described.is_leader && is_own_cluster).then_some(described)
    }
}

/// A time on both clocks, because the monotonic clock stands still while the machine is suspended.
#[derive(Clone, Copy)]
struct Timestamp {
    monotonic: Instant,
    wall: SystemTime,
}

impl Timestamp {
    fn now() -> Self {
        Self::at(Instant::now())
    }

    fn at(monotonic: Instant) -> Self {
        let wall = SystemTime::now() - monotonic.elapsed();
        Self { monotonic, wall }
    }

    fn duration_since(self, earlier: Self) -> Duration {
        let on_wall_clock = self.wall.duration_since(earlier.wall).unwrap_or_default();
        on_wall_clock.max(self.monotonic - earlier.monotonic)
    }
}

/// The last few distinct samples of the time of the last contact with a leader, oldest first.
///
/// The latest contact alone can hide an outage. When a suspended machine resumes, it first receives the requests that
/// have been waiting in its sockets since before it was reaped.
struct RecentContacts([Timestamp; 4]);

impl RecentContacts {
    fn new(joined_at: Timestamp) -> Self {
        Self([joined_at; 4])
    }

    fn latest(&self) -> Timestamp {
        let [.., latest] = self.0;
        latest
    }

    fn record(&mut self, contact: Option<Timestamp>) {
        if let Some(at) = contact.filter(|at| at.monotonic > self.latest().monotonic) {
            self.0[0] = at;
            self.0.rotate_left(1);
        }
    }

    /// Returns the longest time without contact between the oldest sample and `end`.
    fn longest_gap(&self, end: Timestamp) -> Duration {
        let gaps = self.0.windows(2).map(|pair| pair[1].duration_since(pair[0]));
        gaps.fold(end.duration_since(self.latest()), Duration::max)
    }
}
