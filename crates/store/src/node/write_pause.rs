//! One node's part in a pause of all writes. See docs/internals/writes.md#pausing-writes.
//!
//! The leader enforces the pause when it executes a write. That is too late for a queued write, which has been
//! acknowledged by then, and for a transaction, whose work would be lost. Each node therefore admits those itself, and
//! *drains* them before the pause: it rejects new ones, and reports how many are still open.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::error::Error;
use crate::raft::RaftNode;

/// Admits queued writes and write transactions, unless writes are paused or are being drained.
pub struct WritePause {
    raft_node: Arc<RaftNode>,
    drain: Mutex<Option<Drain>>,
    admitted: Arc<()>,
}

/// A drain ends automatically, because the leader that has requested it can fail.
#[derive(Clone, Copy)]
struct Drain {
    term: u64,
    expires_at: Instant,
    /// The entry from which the cluster setting replaces the drain.
    pause_index: Option<u64>,
}

/// Counts toward [`WritePause::admitted_count`] until dropped.
pub struct AdmittedWrite {
    _counted: Arc<()>,
}

impl WritePause {
    pub(super) fn new(raft_node: Arc<RaftNode>) -> Self {
        Self {
            raft_node,
            drain: Mutex::default(),
            admitted: Arc::default(),
        }
    }

    /// Returns whether writes are paused as of this node's applied index.
    pub fn is_paused(&self) -> bool {
        self.raft_node.state.applier.pauses_writes()
    }

    /// Admits a write, or returns [`Error::WritesPaused`].
    pub fn admit(&self) -> Result<AdmittedWrite, Error> {
        // The lock ensures that a drain counts every write that it does not reject.
        let drain = self.drain.lock();
        if drain.is_some_and(|drain| self.is_in_effect(drain)) || self.is_paused() {
            return Err(Error::WritesPaused);
        }
        Ok(AdmittedWrite {
            _counted: self.admitted.clone(),
        })
    }

    fn is_in_effect(&self, drain: Drain) -> bool {
        let applied = *self.raft_node.state.applied.borrow();
        drain.term == self.raft_node.term()
            && Instant::now() < drain.expires_at
            && drain.pause_index.is_none_or(|index| applied < index)
    }

    /// Returns the number of [`AdmittedWrite`]s.
    pub fn admitted_count(&self) -> usize {
        Arc::strong_count(&self.admitted) - 1
    }

    /// Admits no write for the next progress timeout, or until the term ends or this node has applied `pause_index`.
    pub fn extend_drain(&self, pause_index: Option<u64>) {
        *self.drain.lock() = Some(Drain {
            term: self.raft_node.term(),
            expires_at: Instant::now() + self.raft_node.timeouts.stall,
            pause_index,
        });
    }

    /// Ends a drain that no pause will follow.
    pub fn cancel_drain(&self) {
        *self.drain.lock() = None;
    }
}
