//! Tracks the open transactions that clients have begun through this node, but that another node owns.
//!
//! A client that knows only this node's address cannot finish such a transaction once this node has stopped, so a
//! graceful shutdown waits for them. The list is only a hint: a client can end its transaction through another node, and
//! the entry then remains until it expires.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Maximum number of tracked transactions. This is the default limit on a node's open transactions.
const RELAYED_MAX: usize = 256;

/// A shutdown does not wait for a transaction that began longer ago than this.
const RELAYED_AGE_MAX: Duration = Duration::from_secs(30);

/// The ID of each transaction and the time when it began, oldest first.
#[derive(Default)]
pub(crate) struct RelayedTransactions(Mutex<VecDeque<(u128, Instant)>>);

impl RelayedTransactions {
    pub fn insert(&self, id: u128) {
        let mut relayed = self.0.lock();
        if relayed.len() == RELAYED_MAX {
            relayed.pop_front();
        }
        relayed.push_back((id, Instant::now()));
    }

    pub fn remove(&self, id: u128) {
        self.0.lock().retain(|(other, _)| *other != id);
    }

    /// Returns whether all tracked transactions have ended or expired.
    pub fn is_empty(&self) -> bool {
        let relayed = self.0.lock();
        relayed
            .back()
            .is_none_or(|(_, began_at)| began_at.elapsed() > RELAYED_AGE_MAX)
    }
}
