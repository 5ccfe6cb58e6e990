//! Keeps a log entry away from a follower that has too little memory for it (invariant D12).
//!
//! A follower receives, logs and decodes an entry as a whole. An entry that a larger leader has accepted could
//! therefore kill a small follower, and kill it again after each restart. Before the leader sends a large entry, it
//! requests the follower's memory limit. If the entry does not fit, the leader sends its database instead:
//!
//! ```text
//!  append request ─► fits? ── yes ─────────────────────────────────────────────────────────► sent unchanged
//!                      └─ no ─► the other voters commit it ─► apply ─► send the database ─► sent without entries
//! ```
//!
//! The request without entries names the last omitted entry as its predecessor. The follower accepts it only if it has
//! that entry in its log or its database, so openraft never counts the follower for an entry that it does not have.
//!
//! openraft cannot be asked to send a snapshot. Purging the entry would have that effect, but on every follower that
//! is behind.

use std::io;

use tracing::warn;

use crate::raft::control;
use crate::raft::messages::AppendResponseKind;
use crate::raft::proposal::{AppendRequest, EntryPayload, LogId};
use crate::raft::replication::peer_client::RaftPeerClient;
use crate::raft::snapshot::outgoing::CopyRequirement;

/// Every node has enough memory for a command of this size, so it can be sent without asking for the node's limit.
pub const SMALL_COMMAND_BYTES_MAX: usize = 4 * 1024 * 1024;

/// A follower receives an entry only if its memory limit for a write is this many times the size of the entry. This is
/// half of what the leader requires of a quorum when it accepts the entry.
const ENTRY_COPIES: usize = 4;

/// Decides which entries one follower receives.
pub(in crate::raft) struct LargeEntryFilter {
    pub client: RaftPeerClient,
}

impl LargeEntryFilter {
    /// Returns the request to send in place of `request`.
    ///
    /// # Errors
    ///
    /// Fails if the request has a large entry, and the follower can receive neither the entry nor the database yet.
    pub(in crate::raft) async fn filter(&self, request: AppendRequest) -> io::Result<AppendRequest> {
        let sizes = request.entries.iter().filter_map(|entry| match &entry.payload {
            EntryPayload::Normal(proposal) => Some(proposal.size()),
            _ => None,
        });
        match sizes.max().filter(|bytes| *bytes > SMALL_COMMAND_BYTES_MAX) {
            // Box the future, so that it does not enlarge the future of every request.
            Some(bytes) => Box::pin(self.filter_large(request, bytes)).await,
            None => Ok(request),
        }
    }

    async fn filter_large(&self, mut request: AppendRequest, bytes: usize) -> io::Result<AppendRequest> {
        let write_bytes_max = control::fetch_write_memory_limit(&self.client.link).await?;
        if bytes * ENTRY_COPIES <= write_bytes_max {
            return Ok(request);
        }
        let Some(last) = request.entries.last().map(|entry| entry.log_id) else {
            return Ok(request);
        };
        request.entries = Vec::new();
        request.prev_log_id = Some(last);
        // The database that replaced an earlier entry may already contain this one.
        if self.client.send_without_entries(&request).await?.kind() != AppendResponseKind::Success {
            // A node's memory limit for a write is half of its memory.
            warn!(
                peer = %self.client.link.peer.name,
                index = last.index,
                memory_mb = write_bytes_max >> 19,
                needed_memory_mb = (2 * ENTRY_COPIES * bytes).div_ceil(1 << 20),
                "a log entry is too large for the memory of a peer; the peer will receive the whole database once \
                 the other voters have committed the entry; give the peer more memory to avoid this"
            );
            self.client.sender.outgoing.withheld_entries.inc();
            self.send_database(&request, last).await?;
        }
        Ok(request)
    }

    /// Waits until this node has applied the entry `last`, and sends its database to the follower.
    async fn send_database(&self, request: &AppendRequest, last: LogId) -> io::Result<()> {
        let mut applied = self.client.sender.state.applied.subscribe();
        let is_applied = async { applied.wait_for(|applied| *applied >= last.index).await.is_ok() };
        // After a timeout, the request starts over, because the follower may have been restarted with more memory.
        let timeout = self
            .client
            .link
            .status
            .timeouts
            .durable_step(self.client.link.status.latency());
        if tokio::time::timeout(timeout, is_applied).await != Ok(true) {
            return Err(io::Error::other(format!(
                "entry {} is too large for the follower, and is not committed yet",
                last.index
            )));
        }
        let requirement = CopyRequirement::Includes(last.index);
        // If the follower has seen a higher term, it also rejects the append request that follows.
        self.client.send_snapshot(request.vote, requirement).await.map(drop)
    }
}
