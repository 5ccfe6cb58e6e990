//! The requests to a peer that do not use an append stream: votes, heartbeats, and the transfer of a whole database.

use std::io;
use std::sync::Arc;

use net::Channel;
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::{debug, warn};

use crate::error::error_chain;
use crate::raft::codec::VoteMessage;
use crate::raft::dialer::PeerDialer;
use crate::raft::election::transfer::LeadershipTransfer;
use crate::raft::link::PeerLink;
use crate::raft::log::check::AckedIndexes;
use crate::raft::log::evidence::Evidence;
use crate::raft::messages;
use crate::raft::messages::{
    AppendMessage, AppendResponse, AppendResponseKind, ControlRequestKind, ControlResponseKind, VoteRequestMessage,
    VoteResponseMessage,
};
use crate::raft::proposal::{AppendRequest, Vote};
use crate::raft::snapshot::outgoing::CopyRequirement;
use crate::raft::snapshot::send::DatabaseSender;

/// A client for one peer on one channel.
#[derive(Clone)]
pub(crate) struct RaftPeerClient {
    pub(in crate::raft) dialer: PeerDialer,
    pub(in crate::raft) link: Arc<PeerLink>,
    pub(in crate::raft) channel: Channel,
    /// openraft replaces a peer's clients when its record changes, e.g. in a promotion.
    pub(in crate::raft) is_read_replica: bool,
    pub(in crate::raft) sender: Arc<DatabaseSender>,
    pub(in crate::raft) evidence: Arc<Evidence>,
    pub(in crate::raft) last_transfer: Arc<Mutex<LeadershipTransfer>>,
}

impl RaftPeerClient {
    /// Returns where the peer's acknowledgments are recorded, or `None` for a read replica, which may lose entries.
    pub(in crate::raft) fn acked_indexes(&self) -> Option<&Arc<AckedIndexes>> {
        (!self.is_read_replica).then_some(&self.dialer.acknowledged)
    }

    /// Requests the peer's vote.
    ///
    /// # Errors
    ///
    /// Also fails if the peer grants a vote that does not count, so that openraft ignores the response.
    pub(in crate::raft) async fn request_vote(&self, request: VoteRequestMessage) -> io::Result<VoteResponseMessage> {
        let term = request.vote.map_or(0, |vote| vote.term);
        let ControlResponseKind::Vote(response) = self.link.call(ControlRequestKind::Vote(request)).await? else {
            return Err(messages::invalid_data("unexpected response to vote request"));
        };
        self.evidence.raise_floors(response.floors.iter().copied());
        if response.granted && !self.evidence.counts_vote(term, self.link.peer.id.0, response.last_log) {
            return Err(io::Error::other(
                "ignoring vote: the voter or this node is missing committed entries",
            ));
        }
        Ok(response)
    }

    /// Sends `request` without its entries on the control connection. Attaches the index that the peer has already
    /// acknowledged, so that the peer can detect lost entries after a restart.
    pub(in crate::raft) async fn send_without_entries(&self, request: &AppendRequest) -> io::Result<AppendResponse> {
        let term = request.vote.leader_id.term;
        let mut floors = self.evidence.floors().to_vec();
        if self.is_read_replica && !self.link.status.claim_floors_update(&floors) {
            floors.clear();
        }
        let message = AppendMessage {
            acknowledged: self
                .acked_indexes()
                .map_or(0, |acked| acked.acked_index(self.link.peer.id.0, term)),
            history: self.evidence.describe_history(term, 1),
            floors,
            ..AppendMessage::from(&AppendRequest {
                entries: Vec::new(),
                ..*request
            })
        };
        let sent_at = Instant::now();
        let ControlResponseKind::Append(response) = self.link.call(ControlRequestKind::Heartbeat(message)).await?
        else {
            return Err(messages::invalid_data("unexpected response to append request"));
        };
        if response.kind() != AppendResponseKind::HigherVote {
            self.link.status.record_accepted_request(term, sent_at);
        }
        Ok(response)
    }

    /// Sends this node's database to the peer, and returns the peer's vote.
    pub(in crate::raft) async fn send_snapshot(&self, vote: Vote, requirement: CopyRequirement) -> io::Result<Vote> {
        if self.sender.health.is_quarantined() {
            return Err(io::Error::other("could not send database: this node is in quarantine"));
        }
        let duplex = self.dialer.dial(&self.link.peer, Channel::Bulk).await?;
        // Start retaining log entries for the transfer only after connecting, so that a follower that is down cannot
        // block log purges.
        let _transfer = self.link.status.begin_transfer();
        let sent = self
            .sender
            .push(&self.link.peer, duplex, VoteMessage::from(&vote), requirement)
            .await;
        sent.and_then(messages::required_vote)
            .inspect_err(|error| self.report_send_failure(error))
    }

    /// Logs a failed snapshot transfer, which openraft will retry. Requests a cluster-wide verification if this node's
    /// database may be corrupt.
    fn report_send_failure(&self, error: &io::Error) {
        if error.kind() == io::ErrorKind::WouldBlock {
            return debug!(peer = %self.link.peer.name, %error, "database transfer postponed");
        }
        let source = error
            .get_ref()
            .and_then(|source| source.downcast_ref::<sqlite::Error>());
        if source.is_some_and(sqlite::Error::is_corruption) || error.kind() == io::ErrorKind::InvalidData {
            self.sender
                .health
                .verifier
                .request_pass("a peer found a problem in the database that this node sent");
        }
        warn!(peer = %self.link.peer.name, error = error_chain(error), "could not send database, will retry");
    }
}
