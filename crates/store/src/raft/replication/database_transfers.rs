//! Connects the [transfers of whole databases](crate::raft::snapshot) to Raft: installs a snapshot that the leader
//! pushes, and runs both ends of a resync.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use net::{Channel, Duplex};
use protocol::Position;
use sqlite::PendingGeneration;
use tokio::sync::oneshot;
use tracing::info;

use crate::database::Databases;
use crate::error::error_chain;
use crate::jobs::{Job, JobKind, JobPhase};
use crate::member::{Leadership, NodeId, Peer};
use crate::raft::codec::VoteMessage;
use crate::raft::messages::{BulkFrameKind, ResyncRequest, SnapshotHeader};
use crate::raft::node::RaftNode;
use crate::raft::proposal::{AppendRequest, Membership, SnapshotMeta, Vote, log_id};
use crate::raft::snapshot::frames::{recv_message, send_message};
use crate::raft::snapshot::incoming::{Download, IncomingTransfers, ReceiveError};
use crate::raft::snapshot::outgoing::CopyRequirement;
use crate::raft::snapshot::send::DatabaseSender;
use crate::raft::snapshot::{Snapshot, SnapshotData, incoming};
use crate::raft::{codec, data_loss, membership, messages};

/// The database transfers of one node, except for the snapshots that openraft sends through the network.
pub(crate) struct DatabaseTransfers {
    pub(in crate::raft) node: Arc<RaftNode>,
    /// The database that this node is receiving.
    pub incoming: IncomingTransfers,
    pub(in crate::raft) sender: Arc<DatabaseSender>,
    pub(in crate::raft) databases: Arc<Databases>,
}

impl DatabaseTransfers {
    /// Serves one bulk stream from the node `from`. Either receives and installs a snapshot, or sends this node's
    /// database in response to a resync request.
    pub(in crate::raft) async fn serve(&self, from: NodeId, mut duplex: Duplex) -> io::Result<()> {
        let header = match recv_message(&mut duplex.rx).await? {
            BulkFrameKind::Resync(request) => {
                let peer = self
                    .node
                    .with_metrics(|metrics| find_peer(metrics.membership_config.membership(), from));
                return self.serve_resync(&peer, duplex, request).await;
            }
            BulkFrameKind::Header(header) => header,
            _ => return Err(messages::invalid_data("snapshot transfer does not start with a header")),
        };
        // A new node has no membership of its own yet.
        let source = find_peer(codec::decode_stored_membership(&header.membership)?.membership(), from);
        let jobs = &self.databases.jobs;
        let tx = duplex.tx.clone();
        let job = jobs.begin(JobKind::ReceiveDatabase, Some(&source.name));
        let installing = self.receive_and_install(&mut duplex, header, &job);
        let installed = incoming::report_progress(&tx, &job, installing).await;
        let result = installed.as_ref().map(|vote| Some(VoteMessage::from(vote)));
        incoming::report_result(&tx, result).await;
        installed.map(drop).map_err(io::Error::from)
    }

    async fn receive_and_install(
        &self,
        duplex: &mut Duplex,
        header: SnapshotHeader,
        job: &Job,
    ) -> Result<Vote, ReceiveError> {
        self.node.check_term(header.vote.as_ref())?;
        let vote = messages::required_vote(header.vote)?;
        let last_membership = codec::decode_stored_membership(&header.membership)?;
        let last = required_position(&header)?;
        data_loss::check_history(&self.node, &header.history).await?;
        let mut push = self.incoming.begin_push().await;
        if self.has_entry(vote, last).await? {
            // An earlier attempt has installed the database, but its response did not reach the leader.
            return Ok(vote);
        }
        let download = tokio::select! {
            biased;
            () = push.superseded() => {
                return Err(ReceiveError::Interrupted(io::Error::other("a newer transfer has begun")));
            }
            download = Download::receive(&self.incoming, duplex, &header, job) => download?,
        };
        let received = download.check(&self.incoming, last).await?;
        job.set_progress(JobPhase::Installing, 0, 0);
        self.truncate_conflicting_entry(vote, last).await?;
        let snapshot = Snapshot {
            meta: SnapshotMeta {
                last_log_id: Some(log_id(last)),
                last_membership,
            },
            snapshot: SnapshotData::Received(received),
        };
        let response = self.node.raft.install_full_snapshot(vote, snapshot).await;
        let response = response.map_err(io::Error::other)?;
        info!(index = last.index, "database installed");
        Ok(response.vote)
    }

    /// Returns whether this node accepts the leader's `vote` and already has the entry `last` as a committed entry.
    /// openraft would then ignore a snapshot that ends at `last`.
    async fn has_entry(&self, vote: Vote, last: Position) -> io::Result<bool> {
        if self.node.state.received_index.load(Ordering::Acquire) < last.index {
            return Ok(false);
        }
        let request = AppendRequest {
            vote,
            prev_log_id: Some(log_id(last)),
            entries: Vec::new(),
            leader_commit: None,
        };
        let response = self.node.raft.append_entries(request).await;
        Ok(response.map_err(io::Error::other)?.is_ok())
    }

    /// Truncates the local log if its last entry conflicts with a snapshot that ends at `last`. `vote` belongs to the
    /// leader that sent the snapshot.
    ///
    /// openraft assumes that a snapshot that ends after the local log never has a lower term than the log's last entry.
    /// Quorum-loss recovery can violate this assumption. Each surviving node appends the new membership to its own log
    /// with a high term, and the leader's longer log has a different entry at that index.
    async fn truncate_conflicting_entry(&self, vote: Vote, last: Position) -> io::Result<()> {
        let Some(index) = self.node.log_check.conflicting_index(last) else {
            return Ok(());
        };
        let term = last.term;
        let request = AppendRequest {
            vote,
            prev_log_id: Some(log_id(Position { term, index })),
            entries: Vec::new(),
            leader_commit: None,
        };
        // openraft detects that the logs differ at `index`, and truncates the local log from there.
        self.node
            .raft
            .append_entries(request)
            .await
            .map(drop)
            .map_err(io::Error::other)
    }

    /// Replaces this node's database with a copy from `leader`. Used when the node is in quarantine or has a blocked
    /// entry. The duration depends on the database size, and the caller may retry after an error.
    ///
    /// ```text
    ///  this node:  Resync(applied) ─►                        ─► new generation, verified, fsynced
    ///  leader:                       ─► Header, Chunk, …, End                  │
    ///                                                                          ▼
    ///                   apply the newer entries from the local log ◄─ switch, end quarantine
    /// ```
    ///
    /// openraft is not involved. The node has already acknowledged its log entries, and applies them once the database
    /// is replaced. The new database may be ahead of the entries that openraft has delivered to the state machine. That
    /// can also happen after any restart, and is safe because an entry that any node has applied is committed.
    ///
    /// Invariants:
    /// * The new database is at least as recent as this node's applied index. Its term is no higher than the term of
    ///   this node's last durable entry, so the log contains a vote for that term after a crash.
    /// * The leader's history contains the entries that are committed on this node. Otherwise the node stops.
    /// * A quarantined node never sends its database to another node.
    pub(crate) async fn resync(&self, leader: &Peer) -> Result<(), ReceiveError> {
        let blocked = self.node.state.apply_wait.blocked_entry();
        // The leader may send a copy that it has pinned for an earlier transfer. The local log must reach back to that
        // copy.
        let index_min = (*self.node.state.applied.borrow())
            .max(blocked.map_or(0, |blocked| blocked.index))
            .max(self.node.storage.purged_index());
        let mut duplex = self.node.links.dialer.dial(leader, Channel::Bulk).await?;
        send_message(&duplex.tx, BulkFrameKind::Resync(ResyncRequest { index_min })).await?;
        let header = match recv_message(&mut duplex.rx).await? {
            BulkFrameKind::Header(header) => header,
            BulkFrameKind::Rejected(reason) => return Err(io::Error::other(reason).into()),
            _ => return Err(messages::invalid_data("snapshot transfer does not start with a header").into()),
        };
        let position = required_position(&header)?;
        data_loss::check_history(&self.node, &header.history).await?;
        // The history of an earlier term's leader is not checked, and openraft, which would reject it, is not involved.
        let highest_term = self.node.highest_term();
        if header.history.first().is_some_and(|start| start.term < highest_term) {
            return Err(io::Error::other("the source node is the leader of an earlier term").into());
        }
        let tx = duplex.tx.clone();
        let job = self.databases.jobs.begin(JobKind::ReceiveDatabase, Some(&leader.name));
        let receiving = async {
            let download = Download::receive(&self.incoming, &mut duplex, &header, &job).await?;
            download.check(&self.incoming, position).await
        };
        let received = incoming::report_progress(&tx, &job, receiving).await;
        incoming::report_result(&tx, received.as_ref().map(|_| None)).await;
        let pending = received?;
        job.set_progress(JobPhase::Installing, 0, 0);
        self.install_resync(pending, position).await?;
        info!(index = position.index, "resync complete");
        Ok(())
    }

    /// Switches to `pending`, which includes all entries through `at`, and starts applying the newer entries. Does not
    /// wait for them, because one of them can be blocked too, and only another resync gets the node past it.
    async fn install_resync(&self, pending: PendingGeneration, at: Position) -> io::Result<()> {
        let (result_sender, result) = oneshot::channel();
        // The state machine's task may be waiting at the blocked entry.
        self.node.state.apply_wait.abandon();
        // Both steps are one request to the state machine's task, so that no other entry is applied in between.
        let requested = self.node.raft.external_state_machine_request(move |state_machine| {
            Box::pin(async move {
                result_sender.send(state_machine.install_resync(pending, at).await).ok();
                state_machine.apply_dropped_entries().await;
            })
        });
        requested.await.map_err(io::Error::other)?;
        result.await.map_err(|_| io::Error::other("Raft has stopped"))?
    }

    /// Lets openraft send snapshots although this leader is blocked. openraft requests them from the state machine's
    /// task, which is waiting at the blocked entry, and resumes waiting afterward.
    pub(crate) async fn serve_snapshot_requests(&self) -> io::Result<()> {
        self.node.state.apply_wait.abandon();
        let raft = &self.node.raft;
        let requested = raft.external_state_machine_request(|machine| Box::pin(machine.apply_dropped_entries()));
        requested.await.map_err(io::Error::other)
    }

    /// Responds to a [`Self::resync`] request by sending this node's database, or the reason for rejecting the request.
    async fn serve_resync(&self, peer: &Peer, duplex: Duplex, request: ResyncRequest) -> io::Result<()> {
        let lease = async {
            self.check_resync_source(request)?;
            let term = self.node.with_metrics(|metrics| metrics.current_term);
            self.sender
                .lease_copy(peer, term, CopyRequirement::Includes(request.index_min))
                .await
        };
        match lease.await {
            Ok(lease) => self.sender.transfer(peer, duplex, lease, None).await.map(drop),
            Err(error) => send_message(&duplex.tx, BulkFrameKind::Rejected(error_chain(&error))).await,
        }
    }

    fn check_resync_source(&self, request: ResyncRequest) -> io::Result<()> {
        if self.node.health.is_quarantined() {
            return Err(io::Error::other("the source node is also in quarantine"));
        }
        if !self.node.is_leader(Leadership::Active) {
            return Err(io::Error::other("the source node is not the leader"));
        }
        // A copy from the middle of an override would be blocked again at its next entry.
        if !self.node.is_leader(Leadership::Current) && self.node.state.apply_wait.reason().is_none() {
            return Err(io::Error::other("the source node is still applying its log"));
        }
        let applied = *self.node.state.applied.borrow();
        if applied < request.index_min {
            return Err(io::Error::other(format!(
                "the source node has applied only through entry {applied}, but entry {} is required",
                request.index_min
            )));
        }
        Ok(())
    }
}

/// Returns the member `id`. A node that is not in `members` is named after its identity.
fn find_peer(members: &Membership, id: NodeId) -> Peer {
    let member = members.get_node(&id.0).map(|record| membership::peer(id.0, record));
    member.unwrap_or_else(|| Peer {
        id,
        name: id.to_string(),
        address: String::new(),
    })
}

fn required_position(header: &SnapshotHeader) -> io::Result<Position> {
    let missing = || messages::invalid_data("snapshot header is missing the log position");
    header.last.ok_or_else(missing)
}
