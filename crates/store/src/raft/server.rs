//! Serves the streams that peers open, and passes each request to the part of Raft that handles it.
//!
//! ```text
//!  PeerLink::call ───► ControlRequest ────► PeerServer ──► elections, transfers, reads, openraft
//!                 ◄─── ControlResponse ◄────┘
//! ```
//!
//! [`PeerServer`] also handles the append streams that `network` opens, and passes bulk streams to
//! [`DatabaseTransfers`].

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use apply::changes::ChangeLog;
use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, stream};
use net::{Channel, Duplex};
use protocol::entry::ExtensionSet;
use protocol::fault;
use tracing::debug;

use crate::database::Databases;
use crate::environment::crash_guard::CrashGuard;
use crate::health::report::HealthReport;
use crate::member::NodeId;
use crate::raft::codec::VoteMessage;
use crate::raft::dialer::stream_closed_error;
use crate::raft::election::Elections;
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::leadership::NO_CANDIDATE;
use crate::raft::messages::{
    AppendMessage, AppendResponse, ControlRequest, ControlRequestKind, ControlResponse, ControlResponseKind,
    StreamHeader, TransferResponse,
};
use crate::raft::node::RaftNode;
use crate::raft::proposal::{AppendRequest, AppendResult};
use crate::raft::read::index::ReadIndexes;
use crate::raft::replication::database_transfers::DatabaseTransfers;
use crate::raft::{control, data_loss, membership, messages};

/// Maximum number of requests from one control stream that are handled concurrently.
const CONCURRENT_REQUESTS_MAX: usize = 64;

/// Handles the requests of this node's peers.
pub(crate) struct PeerServer {
    pub(super) node: Arc<RaftNode>,
    pub(super) elections: Arc<Elections>,
    pub(super) transfers: Arc<LeadershipTransfers>,
    pub(super) reads: Arc<ReadIndexes>,
    pub(super) database_transfers: Arc<DatabaseTransfers>,
    // The remaining fields are sources of the health report.
    pub(super) databases: Arc<Databases>,
    pub(super) changes: ChangeLog,
    pub(super) crash_guard: Arc<CrashGuard>,
}

impl PeerServer {
    /// Serves one incoming stream until it is closed.
    ///
    /// Invariants:
    ///
    /// * A stream that is addressed to a different node identity is closed before any of its requests are read.
    /// * A malformed frame closes the stream and has no other effect (invariant D7).
    pub(crate) async fn serve(self: Arc<Self>, channel: Channel, duplex: Duplex) {
        if let Err(error) = self.serve_channel(channel, duplex).await {
            debug!(%error, ?channel, "peer stream ended");
        }
    }

    async fn serve_channel(self: &Arc<Self>, channel: Channel, mut duplex: Duplex) -> io::Result<()> {
        let header: StreamHeader = messages::decode_frame(duplex.rx.recv().await.ok_or_else(stream_closed_error)?)?;
        if header.to != self.node.id().0 {
            return Err(messages::invalid_data(format_args!(
                "stream is addressed to node {:016x}, but this is node {}",
                header.to,
                self.node.id()
            )));
        }
        if self.is_own_stream(&header) {
            return Err(messages::invalid_data("this process connected to itself"));
        }
        match channel {
            Channel::Control => {
                self.on_peer_connected(header.from).await;
                self.serve_control(header.from, duplex).await
            }
            Channel::Append => self.serve_appends(header.from, duplex).await,
            Channel::Bulk => self.database_transfers.serve(NodeId(header.from), duplex).await,
            Channel::Service | Channel::Admission => Err(messages::invalid_data(
                "peer opened a Raft stream on a channel that is not used for Raft",
            )),
        }
    }

    /// Handles the requests of the node `sender` concurrently, so that a keepalive never waits behind a slow request.
    async fn serve_control(&self, sender: u64, mut duplex: Duplex) -> io::Result<()> {
        let mut running = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(response) = running.next() => duplex.tx.send(response).await.map_err(|_| stream_closed_error())?,
                frame = duplex.rx.recv(), if running.len() < CONCURRENT_REQUESTS_MAX => {
                    let Some(frame) = frame else { return Ok(()) };
                    running.push(self.respond(sender, messages::decode_frame(frame)?));
                }
                () = duplex.tx.closed() => return Ok(()),
            }
        }
    }

    async fn respond(&self, sender: u64, request: ControlRequest) -> Bytes {
        let kind = match request.kind {
            Some(kind) => self
                .handle_request(sender, kind)
                .await
                .unwrap_or_else(|error| ControlResponseKind::Failed(error.to_string())),
            None => ControlResponseKind::Failed(
                "unknown request type; this node may be running an older version".to_owned(),
            ),
        };
        messages::encode_frame(&ControlResponse {
            sequence: request.sequence,
            kind: Some(kind),
        })
    }

    async fn handle_request(&self, sender: u64, message: ControlRequestKind) -> io::Result<ControlResponseKind> {
        Ok(match message {
            ControlRequestKind::Vote(message) => {
                self.node.check_term(message.vote.as_ref())?;
                ControlResponseKind::Vote(self.elections.handle_vote(message).await?)
            }
            ControlRequestKind::PreVote(message) => {
                self.node.check_term(message.vote.as_ref())?;
                ControlResponseKind::Vote(self.elections.handle_pre_vote(&message)?)
            }
            ControlRequestKind::Heartbeat(message) => {
                let request = self.accept_append(message).await?;
                let response = self.node.raft.append_entries(request).await;
                ControlResponseKind::Append(make_append_response(sender, &response.map_err(io::Error::other)?))
            }
            ControlRequestKind::Keepalive(keepalive) => {
                self.node.check_term(Some(&VoteMessage {
                    term: keepalive.term,
                    ..VoteMessage::default()
                }))?;
                data_loss::check_history(&self.node, keepalive.start.as_slice()).await?;
                if keepalive.term > 0 {
                    self.record_leader_contact(sender, keepalive.term, keepalive.committed);
                }
                ControlResponseKind::Keepalive(self.node.report_term())
            }
            ControlRequestKind::Transfer(message) => {
                let rejection = self.transfers.handle_announcement(message).await?.unwrap_or_default();
                ControlResponseKind::Transfer(TransferResponse { rejection })
            }
            ControlRequestKind::ReadIndex(request) => {
                let response = self.reads.handle_request(sender, request).await;
                ControlResponseKind::ReadIndex(response.map_err(io::Error::other)?)
            }
            ControlRequestKind::Health(request) => {
                let mut report = self.build_health_report();
                self.store_evidence_before_first_vote().await;
                if request.known_hashes == Some(report.digest_hashes()) {
                    report.state_hashes.clear();
                    report.omits_hashes = true;
                }
                ControlResponseKind::Health(report)
            }
            ControlRequestKind::ResetFeed(message) => {
                control::propose_feed_reset(&self.node, message.repaired_node).await?;
                ControlResponseKind::ResetFeed(message)
            }
        })
    }

    /// The leader gives a node its vote only after a health report. A promoted read replica must have stored the floors by
    /// then, because it has so far kept them only in memory.
    async fn store_evidence_before_first_vote(&self) {
        fault!(UnstoredFloors, return);
        if self.node.membership().is_joining_voter(self.node.id.0) {
            self.node.store_evidence().await;
        }
    }

    fn build_health_report(&self) -> HealthReport {
        let state = &self.node.state;
        let extensions = self.databases.extensions().available();
        let mut report = self.node.report_database();
        report.clock_us = state.clocks.now_us();
        report.extensions = ExtensionSet { extensions };
        report.delivered = self.changes.delivered();
        report.archived = state.archived_index.load(Ordering::Relaxed);
        report.upload_attempt = state.running_upload.attempt();
        report.delivers_changes = self.changes.delivery_poll_interval().is_some();
        report.wanted_tables = self.changes.requested_tables();
        report.wants_changes = report.wanted_tables.is_some();
        report.entry_memory_max = self.databases.options().limits.entry_memory_max;
        report.apply_time_max_ms = state.applier.apply_time_max_ms();
        report.unreachable_voters = self.node.health.peers().list_unreachable_voters(self.node.id);
        report.request_crashes = self.crash_guard.request_crashes();
        report
    }

    /// Validates and decodes an append request or a heartbeat, and records the contact with its leader.
    ///
    /// Stops the node if it started with fewer entries than it had acknowledged to the leader, or if the leader is
    /// missing entries that were committed on this node.
    async fn accept_append(&self, mut message: AppendMessage) -> io::Result<AppendRequest> {
        self.node.check_term(message.vote.as_ref())?;
        data_loss::check_history(&self.node, &message.history).await?;
        let floors = std::mem::take(&mut message.floors);
        let acknowledged = message.acknowledged;
        let request = AppendRequest::try_from(message)?;
        let applied = *self.node.state.applied.borrow();
        if let Err(loss) = self.node.log_check.check(&request, acknowledged, applied) {
            return Err(data_loss::stop_node(&self.node, loss).await);
        }
        if !floors.is_empty() {
            self.node.evidence.raise_floors(floors);
        }
        let leader = request.vote.leader_id;
        let committed = request.leader_commit.map_or(0, |id| id.index);
        self.record_leader_contact(leader.voted_for, leader.term, committed);
        Ok(request)
    }

    /// Passes the pipelined append requests of the node `sender` to openraft, and sends the responses in order.
    async fn serve_appends(self: &Arc<Self>, sender: u64, duplex: Duplex) -> io::Result<()> {
        let Duplex { tx, rx, delivery } = duplex;
        let requests = stream::unfold((rx, self.clone()), |(mut rx, server)| async move {
            let message = messages::decode_frame(rx.recv().await?).ok()?;
            let request = server.accept_append(message).await;
            let request = request.inspect_err(|error| debug!(%error, "rejected append request"));
            Some((request.ok()?, (rx, server)))
        });
        let respond = async {
            let mut responses = Box::pin(self.node.raft.stream_append(requests));
            while let Some(result) = responses.next().await {
                let response = make_append_response(sender, &result.map_err(io::Error::other)?);
                let sent = tx.send(messages::encode_frame(&response)).await;
                sent.map_err(|_| stream_closed_error())?;
            }
            Ok(())
        };
        let observe_slow_requests = async {
            loop {
                delivery.wait_for_progress().await;
                let node = &self.node;
                node.contact
                    .record_partial_request(sender, node.highest_term(), node.timeouts.stall);
            }
        };
        tokio::select! {
            biased;
            result = respond => result,
            result = observe_slow_requests => result,
        }
    }

    /// Resets the replication backoff for a peer that has just connected, and sends heartbeats immediately. A peer that
    /// was offline would otherwise wait for the next heartbeat, and even longer for entries.
    async fn on_peer_connected(&self, peer: u64) {
        if !self.node.with_metrics(membership::is_openraft_leader) {
            return;
        }
        let trigger = self.node.raft.trigger();
        if trigger.reset_backoff([peer]).await.is_ok() {
            // An error means that Raft has stopped, which `RaftNode::wait_stopped` reports.
            trigger.heartbeat().await.ok();
        }
    }

    /// Returns whether this process opened the stream itself, i.e. has connected to its own address.
    fn is_own_stream(&self, header: &StreamHeader) -> bool {
        header.from == self.node.id.0 && header.process_id == self.node.links.dialer.process_id
    }

    /// Records that a request has just arrived from `leader`, unless its `term` is over.
    fn record_leader_contact(&self, leader: u64, term: u64, committed: u64) {
        if term >= self.node.highest_term() {
            let applied = *self.node.state.applied.borrow();
            self.node.contact.record_request(leader, term, committed, applied);
            self.node.publish_leader(leader);
        }
    }
}

/// Converts the result of a request from the node `leader`.
///
/// A leader that was started from an old copy of its data directory can be rejected with a vote for itself, from a term
/// that it has forgotten. openraft would resume that leadership without an election, so the response only names the term.
fn make_append_response(leader: u64, result: &AppendResult) -> AppendResponse {
    let mut response = AppendResponse::from(result);
    if let Some(vote) = response.vote.as_mut().filter(|vote| vote.node == leader) {
        vote.node = NO_CANDIDATE;
        vote.committed = false;
    }
    response
}
