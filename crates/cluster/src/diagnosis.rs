//! Diagnoses why a node has no cluster or no leader, and reports the cause as a [problem](store::problems).
//!
//! The store reports a missing leader, but cannot distinguish the causes, which need different remedies:
//!
//! ```text
//!  no data yet ──► the node has not joined: report what it is waiting for
//!  no leader ──► query every voter ─┬─ most have an empty data directory ──► only a recovery helps
//!                                   ├─ one has a leader but does not list this node ──► this node was removed
//!                                   ├─ one is incompatible ──► report the cause, e.g. its release
//!                                   ├─ too few respond ──► quorum is lost: list the unreachable voters
//!                                   └─ enough respond ──► report nothing: a leader is about to be elected
//! ```
//!
//! A removed node does not rejoin automatically, because an operator may have removed it on purpose. For the
//! exception, see [`crate::rejoin`].

use std::time::Duration;

use futures_util::future::join_all;
use service::Service;
use service::peers::{NodeDescription, PeerError};
use store::Node;
use store::member::{ClusterMember, Peer};
use store::problems::{Finding, ProblemKind};
use tokio::time::Instant;
use tracing::info;

use crate::client::PeerClient;
use crate::search::wait_for_leader;
use crate::search_status::ClusterSearchStatus;

/// How often to check for a leader.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// How long a normal election may take. After this long without a leader, the voters are queried to find out why, and the
/// query is repeated at the same interval.
const DIAGNOSIS_DELAY: Duration = Duration::from_secs(2);

/// Watches whether a node has a cluster and a leader.
pub struct LeaderWatch {
    /// The local node.
    pub node: Node,
    /// Sends requests to the voters.
    pub client: PeerClient,
    /// Describes the voters.
    pub service: Service,
    /// Receives the reason for `/readyz` and `/status`.
    pub search_status: ClusterSearchStatus,
    /// Where the node looks for its cluster; see [`crate::FormationPlan::location`].
    pub location: String,
}

/// Whether [`crate::Formation::run`] has returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FormationPhase {
    /// The node is looking for its cluster, and that search provides the reason for `/readyz`.
    Searching,
    /// The node has formed, joined or resumed its cluster.
    Finished,
}

/// Why a member has no leader.
struct Diagnosis {
    reason: String,
    /// `None` if the store's [`ProblemKind::NoLeader`] is specific enough.
    kind: Option<ProblemKind>,
}

impl LeaderWatch {
    /// Runs until it is dropped.
    pub async fn run(&self, phase: FormationPhase) -> ! {
        let reporter = self.node.monitor().problems().add_reporter();
        let search = &self.search_status;
        let mut last_check = Instant::now();
        let mut has_set_reason = false;
        loop {
            if !self.node.membership().is_initialized() {
                reporter.report(self.describe_wait(phase));
            } else if let Some(leader) = self.node.leader() {
                if std::mem::take(&mut has_set_reason) {
                    search.clear_waiting_reason();
                    info!(%leader, "leader is available again");
                }
                reporter.report(None);
                last_check = Instant::now();
            } else if last_check.elapsed() >= DIAGNOSIS_DELAY {
                let diagnosis = tokio::select! {
                    biased;
                    () = wait_for_leader(&self.node) => None,
                    diagnosis = self.diagnose(phase) => diagnosis,
                };
                reporter.report(
                    diagnosis
                        .as_ref()
                        .and_then(|it| Some(Finding::new(it.kind?, &it.reason))),
                );
                if diagnosis.as_ref().and_then(|it| it.kind) == Some(ProblemKind::NodeRemoved) {
                    self.node.membership().handle_own_removal().await;
                }
                if phase == FormationPhase::Finished
                    && let Some(diagnosis) = diagnosis
                {
                    search.set_waiting_reason(diagnosis.reason);
                    has_set_reason = true;
                }
                last_check = Instant::now();
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Describes what a node without any data is waiting for. Returns `None` while it is receiving a database.
    fn describe_wait(&self, phase: FormationPhase) -> Option<Finding> {
        if self.node.monitor().is_receiving_database() {
            return None;
        }
        let location = &self.location;
        let description = match (phase, self.search_status.waiting_reason()) {
            (FormationPhase::Searching, Some(reason)) => reason,
            (FormationPhase::Searching, None) => format!("waiting for a response from {location}"),
            (FormationPhase::Finished, _) => format!(
                "this node was admitted through {location}, but has received no data from the leader, which connects \
                 to it at {}",
                self.node.peer().address
            ),
        };
        Some(Finding::new(ProblemKind::NotJoined, description))
    }

    /// Returns `None` if no cause was found, e.g. because a quorum is reachable and an election is in progress. A voter
    /// counts as unreachable if it does not respond within the progress timeout.
    async fn diagnose(&self, phase: FormationPhase) -> Option<Diagnosis> {
        let voters = select_voters(self.node.membership().members());
        // During the search, a node that was removed is about to rejoin, and the search reports the other causes.
        let described = match phase {
            FormationPhase::Searching => &[],
            FormationPhase::Finished => voters.as_slice(),
        };
        let timeout = self.node.membership().progress_timeout();
        let requests = described
            .iter()
            .map(|voter| describe_voter(&self.service, voter.clone(), timeout));
        let (responses, data_loss) = tokio::join!(join_all(requests), self.find_data_loss(&voters));
        let results = || responses.iter().filter_map(|(_, result)| result.as_ref());
        if let Some(reason) = results().find_map(|result| removal_reason(result.as_ref().ok()?, self.node.peer())) {
            let kind = Some(ProblemKind::NodeRemoved);
            return Some(Diagnosis { reason, kind });
        }
        if let Some(reason) = data_loss {
            let kind = Some(ProblemKind::VoterDataLost);
            return Some(Diagnosis { reason, kind });
        }
        let incompatibility = results().find_map(|result| result.as_ref().err()?.incompatibility_reason());
        let reason = incompatibility.or_else(|| quorum_loss_reason(&responses))?;
        Some(Diagnosis { reason, kind: None })
    }

    /// Looks for lost data among the committed voters, and then among `latest_voters`.
    ///
    /// The two differ if an empty node asked to rejoin before the leader noticed that it had lost its quorum. The leader
    /// has then appended the removal of the node's old identity, which can never be committed.
    async fn find_data_loss(&self, latest_voters: &[Peer]) -> Option<String> {
        let committed_voters = select_voters(self.node.membership().committed_members());
        match self.describe_data_loss(&committed_voters).await {
            None if committed_voters != latest_voters => self.describe_data_loss(latest_voters).await,
            reason => reason,
        }
    }

    /// Returns a message if so many of `voters` have lost their data that the others are not a quorum.
    async fn describe_data_loss(&self, voters: &[Peer]) -> Option<String> {
        let others = voters.iter().filter(|voter| voter.address != self.node.peer().address);
        let probes = others.map(async |voter| self.has_lost_data(voter).await.then(|| voter.to_string()));
        let lost: Vec<String> = join_all(probes).await.into_iter().flatten().collect();
        let is_quorum_possible = voters.len() - lost.len() > voters.len() / 2;
        (!lost.is_empty() && !is_quorum_possible).then(|| {
            format!(
                "{} of {} voters no longer have this cluster's data ({}), so no leader can be elected; run `quorlited \
                 recover --single-node DATA_DIR` on a node that still has the data, after you have stopped all nodes",
                lost.len(),
                voters.len(),
                lost.join(", ")
            )
        })
    }

    /// Returns whether the node at the address of `voter` is empty, or belongs to another cluster.
    async fn has_lost_data(&self, voter: &Peer) -> bool {
        match self
            .client
            .probe(&voter.address, self.node.membership().progress_timeout())
            .await
        {
            // An initial voter is empty until the first leader contacts it, but already has its identity.
            Ok(other) => {
                other.peer.is_some_and(|peer| peer.id != voter.id.0)
                    && other.cluster != self.node.membership().cluster_id()
            }
            Err(error) => error.foreign_cluster_id().is_some(),
        }
    }
}

fn select_voters(members: Vec<ClusterMember>) -> Vec<Peer> {
    let voters = members.into_iter().filter(ClusterMember::is_active_voter);
    voters.map(|member| member.peer).collect()
}

/// The result of querying a voter for its description, or `None` if the request timed out.
type DescribeResult = Option<Result<NodeDescription, PeerError>>;

async fn describe_voter(service: &Service, voter: Peer, timeout: Duration) -> (Peer, DescribeResult) {
    let request = service.directory().describe_peer(&voter.address, timeout);
    let result = tokio::time::timeout(timeout, request).await;
    (voter, result.ok())
}

/// Returns a message stating that this node (`me`) was removed from its cluster, if the node described by `other` has a
/// leader but does not list `me` as a member.
fn removal_reason(other: &NodeDescription, me: &Peer) -> Option<String> {
    let leader = Peer::from(other.leader.as_ref()?);
    let is_removed = !other.members.is_empty() && !other.members.contains(&me.id.0);
    is_removed.then(|| {
        format!(
            "this node was removed from its cluster or replaced by another node; to rejoin, restart it with -join {}",
            leader.address
        )
    })
}

fn quorum_loss_reason(responses: &[(Peer, DescribeResult)]) -> Option<String> {
    let names = |is_reachable: bool| {
        let matching = responses
            .iter()
            .filter(|(_, result)| matches!(result, Some(Ok(_))) == is_reachable);
        matching.map(|(peer, _)| peer.to_string()).collect::<Vec<_>>()
    };
    let reachable = names(true);
    let unreachable = names(false);
    let needed = responses.len() / 2 + 1;
    (reachable.len() < needed && !responses.is_empty()).then(|| {
        let reachable = if reachable.is_empty() {
            "none".to_owned()
        } else {
            reachable.join(", ")
        };
        format!(
            "quorum lost: writes are unavailable until {needed} of {} voters are reachable; reachable: {reachable}; \
             unreachable: {}",
            responses.len(),
            unreachable.join(", ")
        )
    })
}
