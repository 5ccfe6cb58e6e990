//! Generates the idempotency keys that a node attaches to the writes that it forwards or queues.
//!
//! A key is a sequence number in a series. Replicas remember only the last [`ForwardKey::WINDOW_SIZE`] numbers of each
//! series, and cannot determine whether a write with an older number was applied. The leader does not apply writes in
//! the order of their keys, however, because it serves clients round-robin. For example, if one client has 300 writes
//! waiting and 40 other clients are active, 12,000 writes overtake the last of those 300.
//!
//! Invariant: a series never advances so far that a pending write leaves its window. The generator continues with
//! another series instead, and reuses the first series once that write has finished.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use protocol::request::{ForwardKey, IdempotencyKey, KeyOrigin};
use store::Node;
use xxhash_rust::xxh3::xxh3_64_with_seed;

#[cfg(test)]
mod tests;

/// Generates unique idempotency keys.
pub(crate) struct KeyGenerator {
    /// A random number that distinguishes this generator from all others on this node, including generators from before
    /// a restart.
    id: u64,
    state: Mutex<GeneratorState>,
}

#[derive(Default)]
struct GeneratorState {
    series: Vec<Series>,
    /// The position in `series` of the series that was used last.
    current: usize,
}

#[derive(Default)]
struct Series {
    last_sequence: u64,
    /// The sequence numbers of the writes that have not finished.
    pending: BTreeSet<u64>,
}

/// Keeps a key inside the window of its series until this guard is dropped.
pub(crate) struct PendingKey<'g> {
    generator: &'g KeyGenerator,
    position: usize,
    sequence: u64,
}

impl Series {
    fn can_advance(&self) -> bool {
        let is_in_window = |oldest: &u64| self.last_sequence + 1 - oldest < ForwardKey::WINDOW_SIZE;
        self.pending.first().is_none_or(is_in_window)
    }
}

impl KeyGenerator {
    pub fn new(id: u64) -> Self {
        Self {
            id,
            state: Mutex::default(),
        }
    }

    /// Returns a new key for a write sent by `node`, and a guard to hold until the write has finished.
    pub fn next_key(&self, node: &Node) -> (IdempotencyKey, PendingKey<'_>) {
        let pending = self.next_sequence();
        let key = ForwardKey {
            incarnation: node.peer().id.0,
            series_id: self.series_id(pending.position),
            sequence: pending.sequence,
            // Record the commit index, not the applied index, as the index at which the key was issued. On a lagging
            // node, the applied index would make the key look older than it is, and the store rejects keys that are too
            // old.
            issued_at: node.committed(),
        };
        let origin = Some(KeyOrigin::Forward(key));
        (IdempotencyKey { origin }, pending)
    }

    /// Returns the ID of the series of the most recent key.
    pub fn current_series_id(&self) -> u64 {
        self.series_id(self.state.lock().current)
    }

    fn series_id(&self, position: usize) -> u64 {
        xxh3_64_with_seed(&(position as u64).to_le_bytes(), self.id)
    }

    fn next_sequence(&self) -> PendingKey<'_> {
        let mut state = self.state.lock();
        if !state.series.get(state.current).is_some_and(Series::can_advance) {
            let count = state.series.len();
            state.current = state.series.iter().position(Series::can_advance).unwrap_or(count);
            if state.current == count {
                state.series.push(Series::default());
            }
        }
        let position = state.current;
        let series = &mut state.series[position];
        series.last_sequence += 1;
        series.pending.insert(series.last_sequence);
        PendingKey {
            generator: self,
            position,
            sequence: series.last_sequence,
        }
    }
}

impl Drop for PendingKey<'_> {
    fn drop(&mut self) {
        let mut state = self.generator.state.lock();
        state.series[self.position].pending.remove(&self.sequence);
    }
}
