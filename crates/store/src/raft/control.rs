//! The control requests that this node sends to its peers and that are not part of Raft, e.g. for a health report.
//! [`super::server`] handles them at the other end.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{FutureExt, StreamExt};
use protocol::Position;
use protocol::entry::{Command, CommandAction, SettingsChange};
use tokio::time::Instant;
use tracing::debug;

use crate::error::Error;
use crate::health::report::{HealthReport, PeerReports};
use crate::member::{ClusterMember, Leadership, NodeId, Peer};
use crate::raft::dialer::{PeerDialer, stream_closed_error};
use crate::raft::link::PeerLink;
use crate::raft::messages::{self, ControlRequestKind, ControlResponseKind, HealthRequest, ResetFeed};
use crate::raft::node::RaftNode;
use crate::raft::proposal::Proposal;

/// Interval for polling a peer until it has applied an entry.
pub(super) const APPLY_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Requests that `leader` reset the change feed of the whole cluster, and waits until the reset is committed.
///
/// Consumers may have received rows that the cluster no longer has, and may have failed over to other nodes since. No
/// node can identify those consumers, so all consumers must rebuild their copies. A `repaired_node` may also have
/// stored incorrect backups and hashes, so the same entry records its repair in the lineage.
pub(crate) async fn request_feed_reset(
    raft_node: &RaftNode,
    leader: &Peer,
    repaired_node: Option<u64>,
) -> io::Result<()> {
    if leader.id == raft_node.id() {
        return propose_feed_reset(raft_node, repaired_node).await;
    }
    let link = raft_node.links.link_to(leader);
    let request = ControlRequestKind::ResetFeed(ResetFeed { repaired_node });
    tokio::time::timeout(raft_node.timeouts.stall, link.call(request))
        .await?
        .map(drop)
}

/// Commits an entry that resets the change feed, and records the repair of `repaired_node`.
///
/// The entry has the leader's running effect hash. After an override, that blocks every copy with other results, even
/// if no write follows.
///
/// # Errors
///
/// Fails if this node is not the leader, or cannot apply its log.
pub(super) async fn propose_feed_reset(raft_node: &RaftNode, repaired_node: Option<u64>) -> io::Result<()> {
    let state = &raft_node.state;
    let reset = async {
        let term = raft_node
            .require_leadership(Leadership::Active)
            .map_err(io::Error::other)?;
        // No write may come between the entry whose hash is read and the reset.
        let _executing = raft_node.execution_lock.lock().await;
        let base = raft_node.storage.last_position().unwrap_or_default();
        let applied = raft_node.wait_applied(base.index, raft_node.timeouts.stall).await;
        applied.map_err(io::Error::other)?;
        let position = Position {
            term: term.number,
            index: base.index + 1,
        };
        let mut command = Command::new(Some(CommandAction::ChangeSettings(SettingsChange {
            resets_change_feed: true,
            repaired_node,
            ..SettingsChange::default()
        })));
        command.stamp_version(state.applier.cluster_version());
        command.executed_at = Some(position);
        command.effect_hash = Some(state.applier.effect_hash());
        let proposal = Proposal::new(Arc::new(command), Instant::now());
        let result = raft_node.propose_batch(vec![proposal]).await.next().await;
        let (appended_at, _) = result.ok_or_else(stream_closed_error)?.map_err(io::Error::other)?;
        if appended_at != position {
            return Err(io::Error::other("another entry was appended before the reset"));
        }
        Ok(())
    };
    tokio::select! {
        biased;
        index = state.apply_wait.wait_until_blocked() => Err(io::Error::other(Error::Blocked { index })),
        result = tokio::time::timeout(raft_node.timeouts.stall, reset) => result?,
    }
}

/// Waits while the other voters catch up with the voter `node`, and returns an entry that none of them is known to have
/// applied, if there is one. Returns `None` if `node` is quarantined or does not respond.
///
/// Only an applied entry proves that its result has a second copy. A voter that is silent, or is still executing the
/// entry, may turn out to be blocked.
pub(crate) async fn find_only_copy_on(raft_node: &RaftNode, node: NodeId) -> Option<u64> {
    let mut reports = fetch_usable_voter_reports(raft_node).await;
    let mut last = reports.get(&node)?.applied;
    if node == raft_node.id() && raft_node.is_leader(Leadership::Elected) {
        // A leader acknowledges its remaining entries as soon as they commit.
        last = raft_node.storage.last_position().map_or(last, |at| at.index);
    }
    let mut furthest = None;
    let mut progress_at = Instant::now();
    loop {
        reports.remove(&node);
        let applied = reports.values().map(|report| report.applied).max();
        if applied >= Some(last) {
            return None;
        }
        if applied > furthest {
            furthest = applied;
            progress_at = Instant::now();
        }
        let are_all_blocked = reports.values().all(|report| report.blocked.is_some());
        if are_all_blocked || progress_at.elapsed() >= raft_node.timeouts.stall {
            return Some(furthest.map_or(last, |index| index + 1));
        }
        tokio::time::sleep(APPLY_POLL_INTERVAL).await;
        reports = fetch_usable_voter_reports(raft_node).await;
    }
}

/// Returns new reports of the voters, including this node, that respond and are not quarantined.
async fn fetch_usable_voter_reports(raft_node: &RaftNode) -> BTreeMap<NodeId, HealthReport> {
    let fetch = async |voter: Peer| Some((voter.id, fetch_report_promptly(raft_node, &voter).await?));
    let responses = join_all(raft_node.other_voters().into_iter().map(fetch)).await;
    let mut reports = BTreeMap::from_iter(responses.into_iter().flatten());
    if raft_node.membership().is_voter(raft_node.id().0) {
        reports.insert(raft_node.id(), raft_node.report_database());
    }
    reports.retain(|_, report| report.quarantine.is_none());
    reports
}

/// Requests a new report from `peer`, with a short timeout. A peer that hangs must not delay its own removal for long.
pub(crate) async fn fetch_report_promptly(raft_node: &RaftNode, peer: &Peer) -> Option<HealthReport> {
    let timeout = raft_node.timeouts.durable_step(raft_node.voter_latency());
    let link = raft_node.links.link_to(peer);
    let report = tokio::time::timeout(timeout, fetch_health_report(&link)).await;
    report.ok()?.ok()
}

/// The result of polling one peer.
enum PollOutcome {
    Report {
        report: Box<HealthReport>,
        requested_at: Instant,
        clock_offset_us: Option<i64>,
    },
    NoResponse,
    OfflineReplica,
}

/// Requests the health reports of the other members concurrently, and waits until each request has succeeded or failed.
pub(crate) async fn fetch_peer_reports(raft_node: &RaftNode) -> PeerReports {
    let previous = &*raft_node.health.peers();
    let mut round = PeerReports {
        requested_at: Some(Instant::now()),
        members: raft_node.polled_members(),
        ..PeerReports::default()
    };
    let others = round.members.iter().filter(|member| member.peer.id != raft_node.id());
    let polls = others.map(|member| async move { (member.peer.id, poll_member(raft_node, member, previous).await) });
    for (id, outcome) in join_all(polls).await {
        match outcome {
            PollOutcome::Report {
                report,
                requested_at,
                clock_offset_us,
            } => {
                round.reports.insert(id, *report);
                round.report_times.insert(id, requested_at);
                round
                    .clock_offsets_us
                    .extend(clock_offset_us.map(|offset_us| (id, offset_us)));
            }
            PollOutcome::OfflineReplica => {
                round.offline_replicas.insert(id);
            }
            PollOutcome::NoResponse => {}
        }
    }
    round
}

async fn poll_member(raft_node: &RaftNode, member: &ClusterMember, previous: &PeerReports) -> PollOutcome {
    let id = member.peer.id;
    let link = raft_node.links.link_to(&member.peer);
    if !member.voter && link.status.is_offline() {
        // Make the link reconnect, without delaying the other members' reports. The next round sees the result.
        fetch_health_report(&link).now_or_never();
        return PollOutcome::OfflineReplica;
    }
    if link.status.is_connected()
        && let Some(outcome) = reuse_idle_report(raft_node, member, previous)
    {
        return outcome;
    }
    let clocks = &raft_node.state.clocks;
    let requested_at = Instant::now();
    let sent_us = clocks.now_us();
    match refresh_health_report(&link, previous.get(id)).await {
        Ok(report) => PollOutcome::Report {
            clock_offset_us: clocks.estimate_peer_offset_us(sent_us, report.clock_us),
            report: Box::new(report),
            requested_at,
        },
        Err(error) => {
            // The peer is down, partitioned, or running a version that does not support this request.
            debug!(peer = %id, %error, "could not fetch health report from peer");
            PollOutcome::NoResponse
        }
    }
}

/// Returns the previous report of `member` if no new report is due. A read replica may be on a metered link, so while
/// nothing happens, it exchanges reports with the voters only about once per election timeout.
fn reuse_idle_report(raft_node: &RaftNode, member: &ClusterMember, previous: &PeerReports) -> Option<PollOutcome> {
    let id = member.peer.id;
    let report = previous.get(id)?;
    let requested_at = *previous.report_times.get(&id)?;
    let applied = *raft_node.state.applied.borrow();
    let involves_replica = !member.voter || raft_node.is_read_replica();
    let is_idle = report.is_idle_at(applied) && raft_node.leader_id().is_some() && !raft_node.health.is_quarantined();
    let is_recent = requested_at.elapsed() < raft_node.timeouts.idle_report_interval();
    (involves_replica && is_idle && is_recent).then(|| PollOutcome::Report {
        report: Box::new(report.clone()),
        requested_at,
        clock_offset_us: previous.clock_offsets_us.get(&id).copied(),
    })
}

pub(super) async fn fetch_health_report(link: &PeerLink) -> io::Result<HealthReport> {
    refresh_health_report(link, None).await
}

/// Returns a complete report, but transfers its hashes only if they differ from those in the peer's `previous` report.
async fn refresh_health_report(link: &PeerLink, previous: Option<&HealthReport>) -> io::Result<HealthReport> {
    let request = HealthRequest {
        known_hashes: previous.map(HealthReport::digest_hashes),
    };
    let ControlResponseKind::Health(mut report) = link.call(ControlRequestKind::Health(request)).await? else {
        return Err(messages::invalid_data("unexpected response to health report request"));
    };
    if std::mem::take(&mut report.omits_hashes)
        && let Some(previous) = previous
    {
        report.state_hashes.clone_from(&previous.state_hashes);
    }
    Ok(report)
}

/// Returns the peer's current memory limit for one write, in bytes.
pub(crate) async fn fetch_write_memory_limit(link: &PeerLink) -> io::Result<usize> {
    let limit = fetch_health_report(link).await?.entry_memory_max;
    Ok(usize::try_from(limit).unwrap_or(usize::MAX))
}

/// Returns whether a process other than this one responds at the address of `peer` with the identity of `peer`.
pub(crate) async fn is_running_elsewhere(dialer: &PeerDialer, peer: Peer) -> bool {
    let link = PeerLink::new(dialer.clone(), peer);
    loop {
        match fetch_health_report(&link).await {
            // The connection attempt continues, e.g. after a slow DNS lookup.
            Err(error) if error.kind() == io::ErrorKind::NotConnected => {}
            result => return result.is_ok(),
        }
    }
}

/// Waits for `peer` to apply the entry at `index`. Returns false if the peer makes no progress, is blocked or in
/// quarantine, or does not respond.
pub(crate) async fn wait_for_peer_to_apply(raft_node: &RaftNode, peer: &Peer, index: u64) -> bool {
    let link = raft_node.links.link_to(peer);
    let mut applied = 0;
    let mut progress_at = Instant::now();
    while progress_at.elapsed() < raft_node.timeouts.durable_step(link.status.latency()) {
        match fetch_health_report(&link).await {
            Ok(response) if response.quarantine.is_some() || response.blocked.is_some() => return false,
            Ok(response) if response.applied >= index => return true,
            Ok(response) if response.applied > applied => {
                applied = response.applied;
                progress_at = Instant::now();
            }
            Ok(_) => {}
            Err(_) => return false,
        }
        tokio::time::sleep(APPLY_POLL_INTERVAL).await;
    }
    false
}
