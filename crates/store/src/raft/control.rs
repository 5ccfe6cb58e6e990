//! Sends short requests to peers on control streams, and serves the streams that peers open.
//!
//! ```text
//!  ControlClient::call ───► ControlRequest ────► serve ──► RaftNode, openraft
//!                      ◄─── ControlResponse ◄────┘
//! ```
//!
//! [`serve`] also handles the append streams that `network` opens, and passes bulk streams to [`snapshot`].

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use net::{Channel, Duplex};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, StreamAppendError, TransferLeaderRequest, VoteRequest,
};
use parking_lot::Mutex;
use protocol::entry::{Command, CommandAction, ExtensionSet, SettingsChange};
use tokio::time::Instant;
use tracing::debug;

use crate::apply::state_hash::{HashKind, StateHash};
use crate::health::HealthReport;
use crate::member::{NodeId, Peer};
use crate::raft::messages::{
    self, AppendMessage, AppendResponse, ControlRequest, ControlRequestKind, ControlResponse, ControlResponseKind,
    ResetFeed, StateHashKind, StateHashMessage, StateHashesRequest, StateHashesResponse, StreamHeader,
    TransferResponse, VoteResponseMessage,
};
use crate::raft::network::{AbortOnDrop, PeerDialer, stream_closed_error};
use crate::raft::proposal::{Proposal, TypeConfig};
use crate::raft::{RaftNode, snapshot};

/// Number of consecutive timeouts that cause a reconnect.
const CONSECUTIVE_TIMEOUTS_MAX: u32 = 8;

/// Timeout for fetching a peer's health report, which includes its state hashes.
const HEALTH_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Timeout for the leader to commit an entry that resets the change feed.
const RESET_FEED_TIMEOUT: Duration = Duration::from_secs(5);

/// Interval for polling a peer until it has applied an entry.
const APPLY_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Timeout for probing whether a process is running at an address.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A request-response client for one peer. It connects on demand.
///
/// The stream stays open after a timeout, because reconnecting would slow down a slow peer even more. The late response
/// is identified by its sequence number and discarded. The client reconnects only after [`CONSECUTIVE_TIMEOUTS_MAX`]
/// consecutive timeouts.
///
/// A timeout does not cancel a connection attempt either, so calls eventually succeed even if their timeout is shorter
/// than the time needed to connect.
pub(crate) struct ControlClient {
    dialer: PeerDialer,
    peer: Peer,
    connection: ConnectionState,
    sequence: u64,
    consecutive_timeouts: u32,
}

/// The state of the connection to the peer.
enum ConnectionState {
    Down,
    Dialing(AbortOnDrop<io::Result<Duplex>>),
    Up(Duplex),
}

impl ControlClient {
    pub(crate) fn new(dialer: PeerDialer, peer: Peer) -> Self {
        Self {
            dialer,
            peer,
            connection: ConnectionState::Down,
            sequence: 0,
            consecutive_timeouts: 0,
        }
    }

    /// Sends a request and waits up to `timeout` for the response.
    ///
    /// # Errors
    ///
    /// Returns `TimedOut`, a connection error, or `Other` with the peer's message if the request failed there.
    pub(crate) async fn call(
        &mut self,
        request: ControlRequestKind,
        timeout: Duration,
    ) -> io::Result<ControlResponseKind> {
        // Count the call as a timeout in advance, and reset the count on success. This also covers calls whose future
        // is dropped by the caller.
        if matches!(self.connection, ConnectionState::Up(_)) {
            self.consecutive_timeouts += 1;
            if self.consecutive_timeouts > CONSECUTIVE_TIMEOUTS_MAX {
                self.connection = ConnectionState::Down;
                self.consecutive_timeouts = 0;
            }
        }
        let response = tokio::time::timeout(timeout, self.send_with_reconnect(request))
            .await
            .map_err(|_| io::Error::new(io::ErrorKind::TimedOut, format!("no response within {timeout:?}")))??;
        self.consecutive_timeouts = 0;
        match response {
            ControlResponseKind::Failed(reason) => Err(io::Error::other(reason)),
            response => Ok(response),
        }
    }

    /// Sends a request, and retries once on a new stream if the existing stream turns out to be broken.
    async fn send_with_reconnect(&mut self, kind: ControlRequestKind) -> io::Result<ControlResponseKind> {
        let reused = matches!(self.connection, ConnectionState::Up(_));
        match self.send_once(kind.clone()).await {
            Err(_) if reused => self.send_once(kind).await,
            result => result,
        }
    }

    async fn send_once(&mut self, kind: ControlRequestKind) -> io::Result<ControlResponseKind> {
        self.sequence += 1;
        let request = ControlRequest {
            sequence: self.sequence,
            kind: Some(kind),
        };
        let result = send_and_await_response(self.ensure_connected().await?, request).await;
        if result.is_err() {
            self.connection = ConnectionState::Down;
        }
        result
    }

    /// Returns the stream, connecting if necessary. If this future is dropped, the connection attempt continues for the
    /// next call.
    async fn ensure_connected(&mut self) -> io::Result<&mut Duplex> {
        if matches!(self.connection, ConnectionState::Down) {
            let (dialer, peer) = (self.dialer.clone(), self.peer.clone());
            let dialing = tokio::spawn(async move { dialer.dial(&peer, Channel::Control).await });
            self.connection = ConnectionState::Dialing(AbortOnDrop(dialing));
        }
        if let ConnectionState::Dialing(task) = &mut self.connection {
            let dialed = (&mut task.0).await.map_err(io::Error::other).flatten();
            self.connection = ConnectionState::Down;
            self.connection = ConnectionState::Up(dialed?);
        }
        match &mut self.connection {
            ConnectionState::Up(duplex) => Ok(duplex),
            ConnectionState::Down | ConnectionState::Dialing(_) => Err(stream_closed_error()),
        }
    }
}

async fn send_and_await_response(duplex: &mut Duplex, request: ControlRequest) -> io::Result<ControlResponseKind> {
    let sequence = request.sequence;
    duplex
        .tx
        .send(messages::encode_frame(&request))
        .await
        .map_err(|_| stream_closed_error())?;
    loop {
        let response: ControlResponse =
            messages::decode_frame(duplex.rx.recv().await.ok_or_else(stream_closed_error)?)?;
        if response.sequence == sequence {
            return response.kind.ok_or_else(|| {
                messages::invalid_data("unknown response type; the peer may be running a newer version")
            });
        }
    }
}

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
    if header.version != messages::PROTOCOL_VERSION {
        return Err(messages::invalid_data(format_args!(
            "peer uses protocol version {}, but this node uses version {}",
            header.version,
            messages::PROTOCOL_VERSION
        )));
    }
    if raft_node.is_own_stream(&header) {
        return Err(messages::invalid_data("this process connected to itself"));
    }
    match channel {
        Channel::Control => {
            raft_node.on_peer_connected(header.from).await;
            serve_control(&raft_node, duplex).await
        }
        Channel::Append => serve_appends(&raft_node, duplex).await,
        Channel::Bulk => snapshot::serve(&raft_node, duplex).await,
        Channel::Service | Channel::Admission => Err(messages::invalid_data(
            "peer opened a Raft stream on a channel that is not used for Raft",
        )),
    }
}

async fn serve_control(raft_node: &RaftNode, mut duplex: Duplex) -> io::Result<()> {
    while let Some(frame) = duplex.rx.recv().await {
        let request: ControlRequest = messages::decode_frame(frame)?;
        let kind = match request.kind {
            Some(kind) => handle_request(raft_node, kind)
                .await
                .unwrap_or_else(|error| ControlResponseKind::Failed(error.to_string())),
            None => ControlResponseKind::Failed(
                "unknown request type; this node may be running an older version".to_owned(),
            ),
        };
        let response = ControlResponse {
            sequence: request.sequence,
            kind: Some(kind),
        };
        duplex
            .tx
            .send(messages::encode_frame(&response))
            .await
            .map_err(|_| stream_closed_error())?;
    }
    Ok(())
}

async fn handle_request(raft_node: &RaftNode, message: ControlRequestKind) -> io::Result<ControlResponseKind> {
    let raft = raft_node.raft();
    Ok(match message {
        ControlRequestKind::Vote(message) => {
            raft_node.check_term(message.vote.as_ref())?;
            let response = raft
                .vote(VoteRequest::try_from(message)?)
                .await
                .map_err(io::Error::other)?;
            ControlResponseKind::Vote(VoteResponseMessage::from(&response))
        }
        ControlRequestKind::PreVote(message) => {
            raft_node.check_term(message.vote.as_ref())?;
            let response = raft
                .pre_vote(VoteRequest::try_from(message)?)
                .await
                .map_err(io::Error::other)?;
            ControlResponseKind::Vote(VoteResponseMessage::from(&response))
        }
        ControlRequestKind::Heartbeat(message) => {
            raft_node.check_term(message.vote.as_ref())?;
            let acknowledged = message.acknowledged;
            let request = AppendEntriesRequest::<TypeConfig>::try_from(message)?;
            raft_node.check_log_consistency(&request, acknowledged).await?;
            let (at, committed) = (Instant::now(), leader_commit(&request));
            let response = raft.append_entries(request).await.map_err(io::Error::other)?;
            if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
                raft_node.record_leader_contact(at, committed);
            }
            ControlResponseKind::Append(AppendResponse::from(&response))
        }
        ControlRequestKind::Transfer(message) => {
            raft_node.check_term(message.from.as_ref())?;
            if raft_node.progress.health.quarantine.is_active() {
                let rejection = "this node is in quarantine and cannot become the leader".to_owned();
                return Ok(ControlResponseKind::Transfer(TransferResponse { rejection }));
            }
            let request = TransferLeaderRequest::try_from(message)?;
            let response = raft.handle_transfer_leader(request).await.map_err(io::Error::other)?;
            let rejection = response.err().map(|error| error.to_string()).unwrap_or_default();
            ControlResponseKind::Transfer(TransferResponse { rejection })
        }
        ControlRequestKind::ReadIndex(_) => {
            ControlResponseKind::ReadIndex(raft_node.confirm_read_index().await.map_err(io::Error::other)?)
        }
        ControlRequestKind::StateHashes(_) => {
            let progress = &raft_node.progress;
            let (applied, clock_us) = (*progress.applied.borrow(), progress.apply_status.clocks.now_us());
            let report = HealthReport {
                extensions: Some(raft_node.databases.extensions().available()),
                applied,
                blocked_index: progress.apply_wait.blocked_index(),
                delivered: progress.apply_status.cdc_delivered_index.load(Ordering::Relaxed),
                wants_changes: progress.apply_status.wants_changes.load(Ordering::Relaxed),
                entry_memory_max: raft_node.databases.options().limits.entry_memory_max,
                apply_time_max_ms: progress.apply_status.apply_time_max_ms.load(Ordering::Relaxed),
                opened_at_index: progress.apply_status.opened_at_index.load(Ordering::Relaxed),
                request_crashes: progress.crash_guard.request_crashes(),
                ..progress.health.report()
            };
            ControlResponseKind::StateHashes(to_state_hashes_response(report, clock_us))
        }
        ControlRequestKind::ResetFeed(message) => {
            propose_feed_reset(raft_node).await?;
            ControlResponseKind::ResetFeed(message)
        }
    })
}

/// Requests that `leader` reset the change feed of the whole cluster, and waits until the reset is committed.
///
/// Before it entered quarantine, this node may have sent incorrect rows to change feed consumers, which may have failed
/// over to other nodes since. No node can identify those consumers, so all consumers must rebuild their copies.
pub(crate) async fn request_feed_reset(raft_node: &RaftNode, leader: &Peer) -> io::Result<()> {
    if leader.id == raft_node.id() {
        return tokio::time::timeout(RESET_FEED_TIMEOUT, propose_feed_reset(raft_node)).await?;
    }
    let mut control = ControlClient::new(raft_node.dialer.clone(), leader.clone());
    let request = ControlRequestKind::ResetFeed(ResetFeed {});
    control.call(request, RESET_FEED_TIMEOUT).await.map(drop)
}

/// Commits an entry that resets the change feed. Does nothing if change capture is disabled.
///
/// # Errors
///
/// Fails if this node is not the leader, or if it cannot apply the committed entries in time.
pub(super) async fn propose_feed_reset(raft_node: &RaftNode) -> io::Result<()> {
    let captures_changes = &raft_node.progress.apply_status.captures_changes;
    if !captures_changes.load(Ordering::Relaxed) {
        // Read the setting linearizably, because a committed entry that this node has not applied may enable capture.
        // The requesting node cannot supply the index to wait for, because it may have lost its database.
        let index = raft_node.confirm_read_index().await.map_err(io::Error::other)?;
        let applied = raft_node.wait_applied(index, RESET_FEED_TIMEOUT).await;
        applied.map_err(io::Error::other)?;
        if !captures_changes.load(Ordering::Relaxed) {
            return Ok(());
        }
    }
    let command = Command::new(Some(CommandAction::ChangeSettings(SettingsChange {
        resets_change_feed: true,
        ..SettingsChange::default()
    })));
    let proposal = Proposal::new(Arc::new(command), Instant::now());
    let result = raft_node.propose_batch(vec![proposal]).await.next().await;
    result
        .ok_or_else(stream_closed_error)?
        .map(drop)
        .map_err(io::Error::other)
}

/// Returns the leader's commit index from an append request.
fn leader_commit(request: &AppendEntriesRequest<TypeConfig>) -> u64 {
    request.leader_commit.as_ref().map_or(0, |id| id.index)
}

/// Passes pipelined append requests to openraft, and sends the responses in order.
async fn serve_appends(raft_node: &Arc<RaftNode>, duplex: Duplex) -> io::Result<()> {
    let Duplex { tx, rx, .. } = duplex;
    // The arrival time and the leader's commit index for each request that has no response yet. The queue is bounded,
    // because openraft reads at most 64 requests ahead.
    let contacts = Arc::new(Mutex::new(VecDeque::new()));
    let (pending, serving) = (contacts.clone(), raft_node.clone());
    let requests = stream::unfold(rx, move |mut rx| {
        let (contacts, raft_node) = (pending.clone(), serving.clone());
        async move {
            let message: AppendMessage = messages::decode_frame(rx.recv().await?).ok()?;
            let acknowledged = message.acknowledged;
            let request = raft_node
                .check_term(message.vote.as_ref())
                .and_then(|()| AppendEntriesRequest::<TypeConfig>::try_from(message))
                .inspect_err(|error| debug!(%error, "rejected append request"))
                .ok()?;
            raft_node.check_log_consistency(&request, acknowledged).await.ok()?;
            contacts.lock().push_back((Instant::now(), leader_commit(&request)));
            Some((request, rx))
        }
    });
    let mut responses = Box::pin(raft_node.raft().stream_append(requests));
    while let Some(result) = responses.next().await {
        let result = result.map_err(io::Error::other)?;
        let contact = contacts.lock().pop_front();
        if let Some((at, committed)) = contact
            && !matches!(result, Err(StreamAppendError::HigherVote(_)))
        {
            raft_node.record_leader_contact(at, committed);
        }
        tx.send(messages::encode_frame(&messages::to_stream_response(&result)))
            .await
            .map_err(|_| stream_closed_error())?;
    }
    Ok(())
}

/// Persistent connections for polling the peers' health reports.
#[derive(Default)]
pub(crate) struct HealthPoller(BTreeMap<NodeId, ControlClient>);

impl HealthPoller {
    /// Fetches the health reports of `peers` concurrently. Peers that do not respond are omitted.
    pub(crate) async fn poll(&mut self, raft_node: &RaftNode, peers: Vec<Peer>) -> BTreeMap<NodeId, HealthReport> {
        self.0.retain(|id, _| peers.iter().any(|peer| peer.id == *id));
        for peer in peers {
            self.0
                .entry(peer.id)
                .or_insert_with(|| ControlClient::new(raft_node.dialer.clone(), peer));
        }
        let clocks = &raft_node.progress.apply_status.clocks;
        let requests = self.0.iter_mut().map(|(id, control)| async move {
            let sent_us = clocks.now_us();
            let response = fetch_health_report(control).await;
            // An error means that the peer is down, partitioned, or running a version that does not support this
            // request.
            let response = response
                .inspect_err(|error| debug!(peer = %id, %error, "could not fetch health report from peer"))
                .ok()?;
            let clock_offset_us = clocks.estimate_peer_offset_us(sent_us, response.clock_us);
            let report = HealthReport {
                clock_offset_us,
                ..HealthReport::from(response)
            };
            Some((*id, report))
        });
        join_all(requests).await.into_iter().flatten().collect()
    }
}

async fn fetch_health_report(control: &mut ControlClient) -> io::Result<StateHashesResponse> {
    match control
        .call(
            ControlRequestKind::StateHashes(StateHashesRequest {}),
            HEALTH_REPORT_TIMEOUT,
        )
        .await?
    {
        ControlResponseKind::StateHashes(response) => Ok(response),
        _ => Err(messages::invalid_data("unexpected response to health report request")),
    }
}

/// Returns the peer's current memory limit for one write, in bytes.
pub(crate) async fn fetch_write_memory_limit(control: &mut ControlClient) -> io::Result<usize> {
    let limit = fetch_health_report(control).await?.entry_memory_max;
    Ok(limit
        .and_then(|bytes| usize::try_from(bytes).ok())
        .unwrap_or(usize::MAX))
}

/// Returns whether a process other than this one responds at the address of `peer` with the identity of `peer`.
pub(crate) async fn is_running_elsewhere(dialer: &PeerDialer, peer: Peer) -> bool {
    let request = ControlRequestKind::StateHashes(StateHashesRequest {});
    ControlClient::new(dialer.clone(), peer)
        .call(request, PROBE_TIMEOUT)
        .await
        .is_ok()
}

/// Waits up to [`HEALTH_REPORT_TIMEOUT`] for `peer` to apply the entry at `index`. Returns false if the peer does not
/// catch up in time, is in quarantine, or does not respond.
pub(crate) async fn wait_for_peer_to_apply(raft_node: &RaftNode, peer: Peer, index: u64) -> bool {
    let mut control = ControlClient::new(raft_node.dialer.clone(), peer);
    let started = Instant::now();
    while started.elapsed() < HEALTH_REPORT_TIMEOUT {
        match fetch_health_report(&mut control).await {
            Ok(response) if !response.quarantine.is_empty() => return false,
            Ok(response) if response.applied >= index => return true,
            Ok(_) => {}
            Err(_) => return false,
        }
        tokio::time::sleep(APPLY_POLL_INTERVAL).await;
    }
    false
}

impl From<StateHashesResponse> for HealthReport {
    fn from(response: StateHashesResponse) -> Self {
        let state_hash = |message: &StateHashMessage| {
            let kind = match message.kind() {
                StateHashKind::Unknown => return None,
                StateHashKind::Effect => HashKind::Effect,
                StateHashKind::Content => HashKind::Content,
                StateHashKind::InternalState => HashKind::InternalState,
                StateHashKind::Check => HashKind::IntegrityCheck,
            };
            Some(StateHash {
                kind,
                index: message.index,
                hash: message.hash,
            })
        };
        Self {
            state_hashes: response.state_hashes.iter().filter_map(state_hash).collect(),
            quarantine: Some(response.quarantine).filter(|reason| !reason.is_empty()),
            quarantines: (response.quarantines, response.last_quarantine),
            is_suspect: response.is_suspect,
            source: Some(NodeId(response.source)).filter(|source| source.0 != 0),
            clock_offset_us: None,
            extensions: response.extensions.map(|set| set.extensions),
            sqlite_version: response.sqlite_version,
            applied: response.applied,
            blocked_index: Some(response.blocked_index).filter(|index| *index != 0),
            delivered: response.delivered,
            wants_changes: response.wants_changes,
            entry_memory_max: response.entry_memory_max.unwrap_or(i64::MAX),
            apply_time_max_ms: response.apply_time_max_ms,
            opened_at_index: response.opened_at_index,
            request_crashes: response.request_crashes,
        }
    }
}

/// Converts this node's health report and current time to their wire form.
pub(crate) fn to_state_hashes_response(report: HealthReport, clock_us: i64) -> StateHashesResponse {
    let message = |state_hash: &StateHash| {
        let kind = match state_hash.kind {
            HashKind::Effect => StateHashKind::Effect,
            HashKind::Content => StateHashKind::Content,
            HashKind::InternalState => StateHashKind::InternalState,
            HashKind::IntegrityCheck => StateHashKind::Check,
        };
        StateHashMessage {
            kind: kind.into(),
            index: state_hash.index,
            hash: state_hash.hash,
        }
    };
    StateHashesResponse {
        state_hashes: report.state_hashes.iter().map(message).collect(),
        quarantine: report.quarantine.unwrap_or_default(),
        is_suspect: report.is_suspect,
        quarantines: report.quarantines.0,
        last_quarantine: report.quarantines.1,
        source: report.source.map_or(0, |source| source.0),
        sqlite_version: report.sqlite_version,
        applied: report.applied,
        clock_us,
        extensions: report.extensions.map(|extensions| ExtensionSet { extensions }),
        blocked_index: report.blocked_index.unwrap_or(0),
        delivered: report.delivered,
        wants_changes: report.wants_changes,
        entry_memory_max: Some(report.entry_memory_max),
        apply_time_max_ms: report.apply_time_max_ms,
        opened_at_index: report.opened_at_index,
        request_crashes: report.request_crashes,
    }
}
