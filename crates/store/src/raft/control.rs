//! The control requests that this node sends to its peers and that are not part of Raft, e.g. for a health report.
//! [`super::server`] handles them at the other end.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use protocol::entry::{Command, CommandAction, SettingsChange};
use tokio::time::Instant;
use tracing::debug;

use crate::health::report::{HealthReport, PeerReports};
use crate::member::Peer;
use crate::raft::dialer::{PeerDialer, stream_closed_error};
use crate::raft::link::PeerLink;
use crate::raft::messages::{self, ControlRequestKind, ControlResponseKind, HealthRequest, ResetFeed};
use crate::raft::node::RaftNode;
use crate::raft::proposal::Proposal;

/// Interval for polling a peer until it has applied an entry.
pub(super) const APPLY_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Requests that `leader` reset the change feed of the whole cluster, and waits until the reset is committed.
///
/// Before it entered quarantine, this node may have sent incorrect rows to change feed consumers, which may have failed
/// over to other nodes since. No node can identify those consumers, so all consumers must rebuild their copies.
/// The node may also have stored incorrect backups and hashes, so the same entry records the repair in the lineage.
pub(crate) async fn request_feed_reset(raft_node: &RaftNode, leader: &Peer) -> io::Result<()> {
    let reset = async {
        if leader.id == raft_node.id() {
            return propose_feed_reset(raft_node, leader.id.0).await;
        }
        let request = ControlRequestKind::ResetFeed(ResetFeed { node: raft_node.id().0 });
        raft_node.links.link_to(leader).call(request).await.map(drop)
    };
    tokio::time::timeout(raft_node.timeouts.stall, reset).await?
}

/// Commits an entry that resets the change feed and records the repair of `node`.
///
/// # Errors
///
/// Fails if this node is not the leader.
pub(super) async fn propose_feed_reset(raft_node: &RaftNode, node: u64) -> io::Result<()> {
    let command = Command::new(Some(CommandAction::ChangeSettings(SettingsChange {
        resets_change_feed: true,
        repaired_node: Some(node),
        ..SettingsChange::default()
    })));
    let proposal = Proposal::new(Arc::new(command), Instant::now());
    let result = raft_node.propose_batch(vec![proposal]).await.next().await;
    result
        .ok_or_else(stream_closed_error)?
        .map(drop)
        .map_err(io::Error::other)
}

/// Requests the health reports of the other members concurrently, and waits until each request has succeeded or failed.
pub(crate) async fn fetch_peer_reports(raft_node: &RaftNode) -> PeerReports {
    let clocks = &raft_node.state.clocks;
    let mut round = PeerReports {
        requested_at: Some(Instant::now()),
        members: raft_node.polled_members(),
        ..PeerReports::default()
    };
    let peers = round.members.iter().map(|member| &member.peer);
    let requests = peers.filter(|peer| peer.id != raft_node.id()).map(|peer| async move {
        let sent_us = clocks.now_us();
        let report = fetch_health_report(&raft_node.links.link_to(peer)).await;
        // An error means that the peer is down, partitioned, or running a version that does not support this request.
        let report = report
            .inspect_err(|error| debug!(peer = %peer.id, %error, "could not fetch health report from peer"))
            .ok()?;
        let offset_us = clocks.estimate_peer_offset_us(sent_us, report.clock_us);
        Some((peer.id, report, offset_us))
    });
    for (id, report, offset_us) in join_all(requests).await.into_iter().flatten() {
        round.reports.insert(id, report);
        round
            .clock_offsets_us
            .extend(offset_us.map(|offset_us| (id, offset_us)));
    }
    round
}

pub(super) async fn fetch_health_report(link: &PeerLink) -> io::Result<HealthReport> {
    match link.call(ControlRequestKind::Health(HealthRequest {})).await? {
        ControlResponseKind::Health(report) => Ok(report),
        _ => Err(messages::invalid_data("unexpected response to health report request")),
    }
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

/// Waits for `peer` to apply the entry at `index`. Returns false if the peer makes no progress, is in quarantine, or
/// does not respond.
pub(crate) async fn wait_for_peer_to_apply(raft_node: &RaftNode, peer: &Peer, index: u64) -> bool {
    let link = raft_node.links.link_to(peer);
    let mut applied = 0;
    let mut progress_at = Instant::now();
    while progress_at.elapsed() < raft_node.timeouts.durable_step(link.status.latency()) {
        match fetch_health_report(&link).await {
            Ok(response) if response.quarantine.is_some() => return false,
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
