//! The description of an unfinished write, as `/quorlite/queries` lists it.

use std::net::SocketAddr;
use std::time::Duration;

/// A write that is waiting or executing on this node, and can still be canceled.
#[derive(Clone, Debug)]
pub struct ActiveWrite {
    /// The ID for [`ProposalQueue::cancel_write`](super::proposal_queue::ProposalQueue::cancel_write).
    pub id: u64,
    /// The SQL of all statements, joined with semicolons and truncated to 4 KiB.
    pub sql: String,
    /// The client's address; `None` for a forwarded or internal write.
    pub client: Option<SocketAddr>,
    /// How long the write has been waiting or executing.
    pub age: Duration,
    /// False while the write is waiting for other writes.
    pub is_running: bool,
    /// True for a statement of a read-only transaction, which is listed here because it also runs in a fork.
    pub is_read_only: bool,
    /// True for a batch of queued requests (`/db/execute?queue`), which their clients consider accepted.
    pub is_acknowledged: bool,
}
