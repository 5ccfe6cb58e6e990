//! Decides when this node runs for election, and when it grants a vote to another node.
//!
//! openraft has one fixed timeout for elections, vote requests and the leader's lease. It must be long for distant
//! voters and slow disks, but short for a fast failover. openraft's timers are therefore disabled. It still decides
//! whether a vote is *safe*, and this module decides whether the vote is *timely*, from measured latencies:
//!
//! ```text
//!  leader is silent ──► lease expires ──► random delay ──► pre-vote ──► openraft's election ──► heartbeats::lead
//!                                              ▲              │ no quorum       │ no winner
//!                                              └──────────────┴─────────────────┘
//! ```
//!
//! A pre-vote checks whether the voters would grant a vote, without raising any term. A node that was partitioned
//! therefore cannot depose a healthy leader (Raft dissertation, §9.6). [`pre_vote`] decides which of
//! the responses count.
//!
//! A random delay alone prevents split votes only if it is much longer than an election, and with 500 ms fsyncs an
//! election takes seconds. Two more rules keep the delay short. A node that grants a pre-vote postpones its own
//! campaign, and a node that has just voted denies pre-votes until that election has had time to finish.

pub(super) mod heartbeats;
pub(super) mod pre_vote;
pub(crate) mod successor;
pub(crate) mod transfer;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::raft::VoteRequest;
use parking_lot::Mutex;
use protocol::fault;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};
use tracing::{debug, warn};

use crate::config::Config;
use crate::environment::Random;
use crate::events::{Event, EventKind};
use crate::member::{Leadership, Peer};
use crate::raft::codec::VoteMessage;
use crate::raft::election::pre_vote::{Ballot, ElectionBasis, PreVote};
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::errors::RaftStopped;
use crate::raft::floors::Floors;
use crate::raft::leadership::NO_CANDIDATE;
use crate::raft::messages::{ControlRequestKind, ControlResponseKind, VoteRequestMessage, VoteResponseMessage};
use crate::raft::node::{RaftNode, ServerMetricsWatcher};
use crate::raft::proposal::{RaftMetrics, TypeConfig};
use crate::raft::startup::{Startup, StartupPhase};
use crate::raft::{control, membership, messages};

/// The range of the random delay doubles with each election that has no winner, up to this many times.
const BACKOFF_DOUBLINGS_MAX: u32 = 3;

/// A node that is a bad choice as the leader waits for this many election timeouts before it runs for election. It must
/// run eventually, because it may have the only complete log.
pub(crate) const RELUCTANT_ELECTION_TIMEOUTS: u32 = 10;

/// How long an only voter waits for a response from its own address before it elects itself. Some networks silently drop
/// a machine's connections to its own public address.
const IDENTITY_CHECK_WAIT_MAX: Duration = Duration::from_secs(2);

/// The state that this node's campaigns share with its handling of other nodes' pre-votes.
#[derive(Debug, Default)]
struct CampaignState {
    is_pre_voting: bool,
    /// When this node last postponed its campaign in favor of another node.
    postponed_at: Option<Instant>,
    /// See [`Elections::set_election_delay`].
    delay: Duration,
    /// See [`Elections::outdated_voters`].
    outdated_voters: Vec<String>,
}

/// Runs this node's campaigns, and responds to the campaigns of other nodes.
pub(crate) struct Elections {
    node: Arc<RaftNode>,
    transfers: Arc<LeadershipTransfers>,
    random: Arc<dyn Random>,
    startup: Startup,
    campaign: Mutex<CampaignState>,
}

impl Elections {
    pub(super) fn new(
        node: Arc<RaftNode>,
        transfers: Arc<LeadershipTransfers>,
        random: Arc<dyn Random>,
        config: &Config,
    ) -> Self {
        Self {
            node,
            transfers,
            random,
            startup: Startup::new(config),
            campaign: Mutex::default(),
        }
    }

    /// Starts to check this node's identity, and elects the node if it is the only voter. Call this once, before
    /// [`Self::run_timer`].
    ///
    /// An only voter with other members is elected only after the check. If it is a clone, its first heartbeat would
    /// stop all members that have later entries from the original.
    pub(crate) async fn start(self: &Arc<Self>) {
        let identity_check = tokio::spawn(stop_if_identity_in_use(self.node.clone()));
        let has_other_members = self.node.membership().ids().any(|id| id != self.node.id.0);
        if !has_other_members || !self.node.with_metrics(membership::is_only_voter) {
            return self.elect_if_only_voter().await;
        }
        fault!(ElectBeforeIdentityCheck, return self.elect_if_only_voter().await);
        self.startup.begin_identity_check();
        // Do not wait here. The check normally reaches this process, which responds only once the node is open.
        let elections = self.clone();
        tokio::spawn(async move {
            // After a timeout, the check continues in the background.
            let _ = tokio::time::timeout(IDENTITY_CHECK_WAIT_MAX, identity_check).await;
            elections.startup.end_identity_check();
            if elections.node.check_running().is_ok() && !elections.has_live_leader() {
                elections.elect_if_only_voter().await;
            }
        });
    }

    /// Runs for election when the leader is silent, and sends heartbeats after winning. Returns when Raft stops.
    pub(crate) async fn run_timer(self: Arc<Self>) {
        let mut changes = self.node.raft.server_metrics();
        loop {
            let result = if self.node.with_metrics(membership::is_openraft_leader) {
                self.startup.record_leadership();
                heartbeats::lead(&self.node, &self.transfers, &mut changes).await
            } else {
                ElectionTimer::new(&self).run(&mut changes).await
            };
            if result.is_err() {
                return;
            }
        }
    }

    /// Starts an election immediately if this node is the only voter, instead of waiting for the election timeout.
    async fn elect_if_only_voter(&self) {
        if !self.node.membership().voter_ids().eq([self.node.id.0]) || self.is_held_back() {
            return;
        }
        if let Err(error) = self.node.raft.trigger().elect(false).await {
            warn!(%error, "could not start an election");
        }
        let elected = self.node.wait_for_metrics(|metrics| metrics.current_leader);
        // A timeout is harmless, because the election timer keeps running.
        let _ = tokio::time::timeout(Duration::from_secs(1), elected).await;
    }

    /// Ends the wait that [`Config::waits_to_lead_alone`] requests. Returns whether this node has elected itself.
    pub(crate) async fn allow_leading_alone(&self) -> bool {
        let was_waiting = self.startup.allow_leading_alone();
        if !was_waiting || self.has_live_leader() {
            return false;
        }
        self.elect_if_only_voter().await;
        self.node.is_leader(Leadership::Elected)
    }

    /// Describes the voters whose votes did not count in the latest pre-vote, because they have lost entries.
    pub(crate) fn outdated_voters(&self) -> Vec<String> {
        self.campaign.lock().outdated_voters.clone()
    }

    /// Makes this node wait until the leader has been silent for `delay` before it runs for election, so that a better
    /// candidate can win first.
    pub(crate) fn set_election_delay(&self, delay: Duration) {
        self.campaign.lock().delay = delay;
    }

    /// Returns when the lease of the last known leader expires, unless this node has since moved to a later term.
    fn lease_end(&self) -> Option<Instant> {
        let contact = self.node.last_leader_contact();
        let at = contact.at?;
        if contact.term < self.node.highest_term() {
            return None;
        }
        Some(at + self.node.timeouts.lease(self.node.links.latency(contact.leader)))
    }

    /// Returns whether this node is the leader, or its leader's lease is valid.
    fn has_live_leader(&self) -> bool {
        self.node.is_leader(Leadership::Elected) || self.lease_end() > Some(Instant::now())
    }

    /// Returns whether this node is the only voter in its log, but must not elect itself yet.
    fn is_held_back(&self) -> bool {
        self.node.with_metrics(membership::is_only_voter) && !self.startup.may_lead_alone()
    }

    fn startup_phase(&self) -> StartupPhase {
        self.startup.phase(self.node.last_leader_contact().at)
    }

    /// Requests the voters' pre-votes, and returns the responses. The read replicas receive the request too, because
    /// they may know higher floors.
    async fn hold_pre_vote(&self) -> PreVote {
        let node = &self.node;
        let term = node.term();
        let members = node.membership();
        let last_log = node.storage.last_position();
        let request = ControlRequestKind::PreVote(VoteRequestMessage {
            vote: Some(VoteMessage {
                term: term + 1,
                node: node.id.0,
                committed: false,
            }),
            last_log,
            transfer_from: None,
        });
        let ask = |peer: Peer| {
            let link = node.links.link_to(&peer);
            let request = request.clone();
            async move { (peer.id.0, link.call(request).await) }
        };
        let peers = members.members().into_iter().map(|member| member.peer);
        let mut responses: FuturesUnordered<_> = peers.filter(|peer| peer.id != node.id).map(ask).collect();
        // Do not wait long for an unreachable voter, because a voter that has denied the pre-vote may soon grant it.
        let deadline = Instant::now() + node.timeouts.lease(2 * node.voter_latency());
        let own = Ballot {
            is_granted: true,
            last_log,
            term,
            phase: self.startup_phase(),
        };
        let mut pre_vote = PreVote::new(members, node.id.0, own);
        while pre_vote.decide(&node.evidence.floors()).is_none() {
            let Ok(Some((id, response))) = timeout_at(deadline, responses.next()).await else {
                pre_vote.close();
                break;
            };
            match response.and_then(|response| self.read_ballot(response)) {
                Ok(ballot) => pre_vote.record(id, ballot),
                Err(error) => debug!(member = id, %error, "pre-vote request failed"),
            }
        }
        pre_vote
    }

    /// Validates the response to a pre-vote, and adopts its floors.
    fn read_ballot(&self, response: ControlResponseKind) -> io::Result<Ballot> {
        let ControlResponseKind::Vote(response) = response else {
            return Err(messages::invalid_data("unexpected response to pre-vote request"));
        };
        self.node.check_term(response.vote.as_ref())?;
        self.node.evidence.raise_floors(response.floors.iter().copied());
        Ok(Ballot {
            is_granted: response.granted,
            last_log: response.last_log,
            term: response.vote.map_or(0, |vote| vote.term),
            phase: response.phase(),
        })
    }

    /// Makes the votes of outdated voters count in this node's next election, and records that as an event.
    fn waive_floors(&self, pre_vote: &PreVote, floors: &Floors) {
        let term = self.node.highest_term() + 1;
        self.node.evidence.waive_floors(term);
        let outdated = pre_vote.list_outdated_voters(floors).join(", ");
        warn!(
            term,
            outdated, "too few voters are intact, but all have responded; electing the most up-to-date log"
        );
        let summary = format!(
            "{} runs for election in term {term} with the most up-to-date log of all voters",
            pre_vote.describe_candidate()
        );
        let detail = format!("the votes of old copies count, because every voter has responded: {outdated}");
        let event = Event::warning(EventKind::Election, summary).with_detail(detail);
        self.node.state.events.record(event);
    }

    /// Responds to a pre-vote request, without waiting for openraft or the disk.
    pub(super) fn handle_pre_vote(&self, request: &VoteRequestMessage) -> io::Result<VoteResponseMessage> {
        let candidate = messages::required_vote(request.vote)?.leader_id.voted_for;
        let last_log = self.node.storage.last_position();
        let is_busy = self.has_live_leader() || self.node.election_end() > Some(Instant::now());
        if request.last_log > last_log {
            self.startup.record_better_candidate();
        }
        let granted = !is_busy && request.last_log >= last_log;
        if granted {
            self.node.contact.record_pre_vote();
            let contact_at = self.node.last_leader_contact().at;
            let mut campaign = self.campaign.lock();
            // Of two simultaneous campaigns, the one with the longer log or the higher identity continues. Postpone
            // only once in a row, because the other node may be unable to reach a quorum.
            let wins_tie = campaign.is_pre_voting && (last_log, self.node.id.0) > (request.last_log, candidate);
            if !wins_tie && campaign.postponed_at.is_none_or(|at| Some(at) < contact_at) {
                campaign.postponed_at = Some(Instant::now());
            }
        }
        let vote = VoteMessage {
            term: self.node.highest_term(),
            node: NO_CANDIDATE,
            committed: false,
        };
        Ok(VoteResponseMessage {
            vote: Some(vote),
            granted,
            last_log,
            floors: self.node.evidence.floors().to_vec(),
            phase: self.startup_phase().into(),
        })
    }

    /// Responds to a vote request. While there is a live leader, only the successor that it has chosen can get a vote.
    pub(super) async fn handle_vote(&self, message: VoteRequestMessage) -> io::Result<VoteResponseMessage> {
        let request = VoteRequest::<TypeConfig>::try_from(message)?;
        if request.leadership_transfer_from.is_none() && self.has_live_leader() {
            return Ok(VoteResponseMessage {
                vote: Some(self.node.with_metrics(|metrics| VoteMessage::from(&metrics.vote))),
                granted: false,
                last_log: self.node.storage.last_position(),
                ..VoteResponseMessage::default()
            });
        }
        let term = request.vote.leader_id.term;
        let response = self.node.vote_despite_lease(request).await.map_err(io::Error::other)?;
        if response.vote_granted {
            self.node.log_check.record_vote(term);
        }
        Ok(VoteResponseMessage {
            floors: self.node.evidence.floors().to_vec(),
            ..VoteResponseMessage::from(&response)
        })
    }
}

/// The state of the timer while this node is not the leader.
struct ElectionTimer<'a> {
    node: &'a Arc<RaftNode>,
    elections: &'a Elections,
    /// When this node started, or stopped being the leader.
    started_at: Instant,
    /// When the last campaign ended.
    campaigned_at: Instant,
    /// Number of elections that this node has started since its last contact with a leader.
    attempts: u32,
    /// Selects the random delay before the next campaign.
    random: u64,
    identity_check: Option<JoinHandle<()>>,
}

impl<'a> ElectionTimer<'a> {
    fn new(elections: &'a Elections) -> Self {
        Self {
            node: &elections.node,
            elections,
            started_at: Instant::now(),
            campaigned_at: Instant::now(),
            attempts: 0,
            random: elections.random.next(),
            identity_check: None,
        }
    }

    /// Returns once this node is the leader.
    async fn run(&mut self, changes: &mut ServerMetricsWatcher) -> Result<(), RaftStopped> {
        while !self.node.with_metrics(membership::is_openraft_leader) {
            self.node.publish_leadership();
            let delay = if self.node.with_metrics(may_run_for_election) {
                self.time_until_next_step()
            } else {
                Duration::MAX
            };
            if delay.is_zero() {
                self.campaign().await?;
            } else {
                self.node.wait_for_role_change(changes, delay).await?;
            }
        }
        Ok(())
    }

    /// Returns how long to sleep, or zero if a campaign is due.
    fn time_until_next_step(&mut self) -> Duration {
        let node = self.node;
        let now = Instant::now();
        let contact = node.last_leader_contact();
        if contact.at > Some(self.campaigned_at) {
            self.attempts = 0;
        }
        let latency = node.voter_latency();
        let (postponed_at, mut reluctance) = {
            let campaign = self.elections.campaign.lock();
            (campaign.postponed_at, campaign.delay)
        };
        let blocked_until = [
            self.elections.lease_end(),
            node.election_end(),
            postponed_at.map(|at| at + node.timeouts.lease(latency)),
        ];
        let blocked_until = blocked_until
            .into_iter()
            .flatten()
            .fold(self.campaigned_at, Instant::max);
        if now < blocked_until {
            return blocked_until - now;
        }
        // If another process uses this node's identity, the check normally stops this process during the delay.
        if self.identity_check.as_ref().is_none_or(JoinHandle::is_finished) {
            self.identity_check = Some(tokio::spawn(stop_if_identity_in_use(node.clone())));
        }
        if self.elections.transfers.has_started_after(contact.term) {
            // This node tried to give up leadership, and no other node has taken over yet.
            reluctance = reluctance.max(RELUCTANT_ELECTION_TIMEOUTS * node.timeouts.election);
        }
        let spread = match self.attempts {
            0 => node.timeouts.election / 2,
            failed => (node.timeouts.election / 2 + latency) * (1 << failed.min(BACKOFF_DOUBLINGS_MAX)),
        };
        let due = blocked_until + node.timeouts.election / 2 + spread * u32::from(self.random as u8) / 256;
        let leaderless_since = contact.at.map_or(self.started_at, |at| at.max(self.started_at));
        due.max(leaderless_since + reluctance).saturating_duration_since(now)
    }

    /// Holds a pre-vote, and starts an election if a quorum grants it. Does not wait for the result of the election.
    async fn campaign(&mut self) -> Result<(), RaftStopped> {
        let node = self.node;
        let started_at = Instant::now();
        self.elections.campaign.lock().is_pre_voting = true;
        let pre_vote = self.elections.hold_pre_vote().await;
        let floors = node.evidence.floors();
        let is_postponed = {
            let mut campaign = self.elections.campaign.lock();
            campaign.is_pre_voting = false;
            campaign.outdated_voters = pre_vote.list_outdated_voters(&floors);
            campaign.postponed_at.take_if(|at| *at < started_at);
            campaign.postponed_at.is_some()
        };
        self.campaigned_at = Instant::now();
        self.random = self.elections.random.next();
        let is_superseded = is_postponed || self.elections.has_live_leader() || node.is_election_running();
        if is_superseded || self.elections.is_held_back() {
            return Ok(());
        }
        let Some(basis) = pre_vote.decide(&floors) else {
            return Ok(());
        };
        let voter_term = pre_vote.highest_term(&floors);
        if voter_term > node.with_metrics(|metrics| metrics.current_term) {
            // Catch up first, because the voters would reject a term that they have already passed.
            node.abstain(voter_term).await?;
        }
        if basis == ElectionBasis::MostUpToDateLog {
            self.elections.waive_floors(&pre_vote, &floors);
        }
        self.attempts += 1;
        if self.attempts > 2 {
            warn!(
                elections = self.attempts - 1,
                hint = "if the network or the disks are slow, raise -raft-heartbeat-timeout on all nodes",
                "no leader was elected; starting another election"
            );
        }
        Ok(node.raft.trigger().elect(false).await?)
    }
}

/// Returns whether this node is a voter. A voter whose removal is not committed yet may be needed to commit it.
fn may_run_for_election(metrics: &RaftMetrics) -> bool {
    let configs = [&metrics.membership_config, &metrics.committed_membership_config];
    let mut voter_sets = configs
        .into_iter()
        .flat_map(|config| config.membership().get_joint_config());
    voter_sets.any(|voters| voters.contains(&metrics.id))
}

/// Stops this node if another process responds at this node's address with this node's identity. One of the two
/// processes is then running on a copy of the data directory. This process must not vote, or the same member could
/// vote twice in one term.
async fn stop_if_identity_in_use(node: Arc<RaftNode>) {
    fault!(KeepIdentity, return);
    let me = node.with_metrics(|metrics| {
        let record = metrics.membership_config.membership().get_node(&node.id.0)?;
        Some(membership::peer(node.id.0, record))
    });
    let Some(me) = me else { return };
    let address = me.address.clone();
    if !control::is_running_elsewhere(&node.links.dialer, me).await {
        return;
    }
    node.shutdown().await;
    node.state.stop(format!(
        "another process is running at {address} with this node's identity, so one of the two processes uses a \
         copy of the data directory; stop the other process first, or start this one with a new data directory \
         and its own address"
    ));
}
