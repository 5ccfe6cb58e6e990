//! Serves the streams that peers open, and implements the control requests that are not part of Raft.
//!
//! ```text
//!  PeerLink::call ───► ControlRequest ────► serve ──► RaftNode, openraft
//!                 ◄─── ControlResponse ◄────┘
//! ```
//!
//! [`serve`] also handles the append streams that `network` opens, and passes bulk streams to [`snapshot`].

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, stream};
use net::{Channel, Duplex};
use openraft::raft::TransferLeaderRequest;
use protocol::entry::{Command, CommandAction, ExtensionSet, SettingsChange};
use tokio::time::Instant;
use tracing::debug;

use crate::health::report::{HealthReport, PeerReports};
use crate::member::{NodeId, Peer};
use crate::raft::codec::VoteMessage;
use crate::raft::dialer::{PeerDialer, stream_closed_error};
use crate::raft::link::PeerLink;
use crate::raft::messages::{
    self, AppendMessage, AppendResponse, ControlRequest, ControlRequestKind, ControlResponse, ControlResponseKind,
    HealthRequest, ResetFeed, StreamHeader, TransferRequest, TransferResponse,
};
use crate::raft::proposal::{AppendRequest, Proposal};
use crate::raft::{RaftNode, snapshot};
use crate::state::TransferKind;

/// Maximum number of requests from one control stream that are handled concurrently.
const CONCURRENT_REQUESTS_MAX: usize = 64;

/// Interval for polling a peer until it has applied an entry.
pub(super) const APPLY_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Serves one incoming stream until it is closed.
///
/// Invariants:
///
/// * A stream that is addressed to a different node identity is closed before any of its requests are read.
/// * A malformed frame closes the stream and has no other effect (invariant D7).
pub(crate) async fn serve(raft_node: Arc<RaftNode>, channel: Channel, duplex: Duplex) {
    if let Err(error) = serve_channel(raft_node, channel, duplex).await {
        debug!(%error, ?channel, "peer stream ended");
    }
}

async fn serve_channel(raft_node: Arc<RaftNode>, channel: Channel, mut duplex: Duplex) -> io::Result<()> {
    let header: StreamHeader = messages::decode_frame(duplex.rx.recv().await.ok_or_else(stream_closed_error)?)?;
    if header.to != raft_node.id().0 {
        return Err(messages::invalid_data(format_args!(
            "stream is addressed to node {:016x}, but this is node {}",
            header.to,
            raft_node.id()
        )));
    }
    if raft_node.is_own_stream(&header) {
        return Err(messages::invalid_data("this process connected to itself"));
    }
    match channel {
        Channel::Control => {
            raft_node.on_peer_connected(header.from).await;
            serve_control(&raft_node, header.from, duplex).await
        }
        Channel::Append => serve_appends(&raft_node, header.from, duplex).await,
        Channel::Bulk => snapshot::serve(&raft_node, NodeId(header.from), duplex).await,
        Channel::Service | Channel::Admission => Err(messages::invalid_data(
            "peer opened a Raft stream on a channel that is not used for Raft",
        )),
    }
}

/// Handles the requests of the node `sender` concurrently, so that a keepalive never waits behind a slow request.
async fn serve_control(raft_node: &RaftNode, sender: u64, mut duplex: Duplex) -> io::Result<()> {
    let mut running = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            Some(response) = running.next() => duplex.tx.send(response).await.map_err(|_| stream_closed_error())?,
            frame = duplex.rx.recv(), if running.len() < CONCURRENT_REQUESTS_MAX => {
                let Some(frame) = frame else { return Ok(()) };
                running.push(respond(raft_node, sender, messages::decode_frame(frame)?));
            }
            () = duplex.tx.closed() => return Ok(()),
        }
    }
}

async fn respond(raft_node: &RaftNode, sender: u64, request: ControlRequest) -> Bytes {
    let kind = match request.kind {
        Some(kind) => handle_request(raft_node, sender, kind)
            .await
            .unwrap_or_else(|error| ControlResponseKind::Failed(error.to_string())),
        None => {
            ControlResponseKind::Failed("unknown request type; this node may be running an older version".to_owned())
        }
    };
    messages::encode_frame(&ControlResponse {
        sequence: request.sequence,
        kind: Some(kind),
    })
}

async fn handle_request(
    raft_node: &RaftNode,
    sender: u64,
    message: ControlRequestKind,
) -> io::Result<ControlResponseKind> {
    Ok(match message {
        ControlRequestKind::Vote(message) => {
            raft_node.check_term(message.vote.as_ref())?;
            ControlResponseKind::Vote(raft_node.handle_vote(message).await?)
        }
        ControlRequestKind::PreVote(message) => {
            raft_node.check_term(message.vote.as_ref())?;
            ControlResponseKind::Vote(raft_node.handle_pre_vote(&message)?)
        }
        ControlRequestKind::Heartbeat(message) => {
            let request = accept_append(raft_node, message).await?;
            let response = raft_node.raft().append_entries(request).await;
            ControlResponseKind::Append(AppendResponse::from(&response.map_err(io::Error::other)?))
        }
        ControlRequestKind::Keepalive(keepalive) => {
            raft_node.check_term(Some(&VoteMessage {
                term: keepalive.term,
                ..VoteMessage::default()
            }))?;
            if keepalive.term > 0 {
                raft_node.record_leader_contact(sender, keepalive.term, keepalive.committed);
            }
            ControlResponseKind::Keepalive(raft_node.highest_term())
        }
        ControlRequestKind::Transfer(message) => {
            let rejection = handle_transfer(raft_node, message).await?.unwrap_or_default();
            ControlResponseKind::Transfer(TransferResponse { rejection })
        }
        ControlRequestKind::ReadIndex(_) => {
            ControlResponseKind::ReadIndex(raft_node.confirm_read_index().await.map_err(io::Error::other)?)
        }
        ControlRequestKind::Health(_) => ControlResponseKind::Health(build_health_report(raft_node)),
        ControlRequestKind::ResetFeed(message) => {
            propose_feed_reset(raft_node, message.node).await?;
            ControlResponseKind::ResetFeed(message)
        }
    })
}

fn build_health_report(raft_node: &RaftNode) -> HealthReport {
    let state = &raft_node.state;
    let applied = *state.applied.borrow();
    let extensions = raft_node.databases.extensions().available();
    HealthReport {
        applied,
        clock_us: state.clocks.now_us(),
        extensions: ExtensionSet { extensions },
        blocked_index: state.apply_wait.blocked_index(),
        delivered: raft_node.changes.delivered(),
        wants_changes: raft_node.changes.is_capture_requested(),
        entry_memory_max: raft_node.databases.options().limits.entry_memory_max,
        apply_time_max_ms: state.applier.apply_time_max_ms(),
        opened_at_index: state.applier.opened_at_index(),
        request_crashes: state.crash_guard.request_crashes(),
        ..raft_node.health.report()
    }
}

/// Validates and decodes an append request or a heartbeat, and records the contact with its leader.
async fn accept_append(raft_node: &RaftNode, message: AppendMessage) -> io::Result<AppendRequest> {
    raft_node.check_term(message.vote.as_ref())?;
    let acknowledged = message.acknowledged;
    let request = AppendRequest::try_from(message)?;
    raft_node.check_log_consistency(&request, acknowledged).await?;
    let leader = request.vote.leader_id;
    let committed = request.leader_commit.map_or(0, |id| id.index);
    raft_node.record_leader_contact(leader.voted_for, leader.term, committed);
    Ok(request)
}

/// Handles the announcement of a leadership transfer. If this node is the successor, waits until it has the leader's
/// whole log, and starts an election. Returns the reason if the transfer is rejected.
async fn handle_transfer(raft_node: &RaftNode, message: TransferRequest) -> io::Result<Option<String>> {
    raft_node.check_term(message.from.as_ref())?;
    {
        // A delayed announcement must not replace a later transfer, which this node may be announcing itself.
        let mut known = raft_node.state.last_leadership_transfer.lock();
        let term = message.from.map_or(0, |from| from.term);
        if term >= known.term {
            known.term = term;
            known.successor = message.to;
            known.kind = message.kind();
            known.reason = message.reason.clone();
        }
    }
    if raft_node.health.is_quarantined() {
        return Ok(Some(
            "this node is in quarantine and cannot become the leader".to_owned(),
        ));
    }
    if message.kind() == TransferKind::Manual
        && let Some(from) = message.from
    {
        raft_node.manually_ended_term.fetch_max(from.term, Ordering::Relaxed);
    }
    let request = TransferLeaderRequest::try_from(message)?;
    let response = raft_node.raft().handle_transfer_leader(request).await;
    Ok(response.map_err(io::Error::other)?.err().map(|error| error.to_string()))
}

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

/// Passes the pipelined append requests of the node `sender` to openraft, and sends the responses in order.
async fn serve_appends(raft_node: &Arc<RaftNode>, sender: u64, duplex: Duplex) -> io::Result<()> {
    let Duplex { tx, rx, delivery } = duplex;
    let requests = stream::unfold((rx, raft_node.clone()), |(mut rx, raft_node)| async move {
        let message = messages::decode_frame(rx.recv().await?).ok()?;
        let request = accept_append(&raft_node, message).await;
        let request = request.inspect_err(|error| debug!(%error, "rejected append request"));
        Some((request.ok()?, (rx, raft_node)))
    });
    let respond = async {
        let mut responses = Box::pin(raft_node.raft().stream_append(requests));
        while let Some(result) = responses.next().await {
            let response = AppendResponse::from(&result.map_err(io::Error::other)?);
            let sent = tx.send(messages::encode_frame(&response)).await;
            sent.map_err(|_| stream_closed_error())?;
        }
        Ok(())
    };
    let observe_slow_requests = async {
        loop {
            delivery.wait_for_progress().await;
            raft_node.record_partial_request(sender);
        }
    };
    tokio::select! {
        biased;
        result = respond => result,
        result = observe_slow_requests => result,
    }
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
