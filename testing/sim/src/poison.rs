//! Injects a poisoned entry, which crashes every process that applies it, as a bug in SQLite would (invariant D13).
//!
//! ```text
//!  poisoned write ─► log ─► each process crashes in apply ─► all nodes block ─┬─ an operator skips the entry
//!                                                                             └─ the fault is cleared; an operator retries
//! ```
//!
//! Production code needs no hook for this: the simulated disk crashes any process that writes the text `POISON_MARKER`
//! to SQLite's WAL.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use command::request::{RequestKind, Statement};
use store::Error;
use store::member::SkipCheck;
use tokio::time::{sleep, timeout};

use crate::machine::RunningNode;
use crate::rng::SeededRng;
use crate::world::World;

/// The text that identifies a poisoned entry. No other write contains it.
const POISON_MARKER: &str = "this text crashes the writer";

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Maximum time until all nodes are blocked on the entry. Each process crashes up to three times, and others may be
/// down in the meantime.
const ALL_BLOCKED_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for a write or a skip request.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(5);

/// The minimum number of crashes during disk operations that explains why a node is blocked on a harmless entry. By
/// coincidence, all of those crashes may have happened while the node applied the same entry.
const COINCIDENTAL_CRASHES_MIN: u64 = 2;

/// The state of the poisoned entry fault.
#[derive(Default)]
pub struct Poison {
    is_armed: AtomicBool,
    /// Number of poisoned entries so far.
    count: AtomicU64,
}

impl Poison {
    /// Returns whether writing `data` crashes the process.
    pub fn is_triggered_by(&self, data: &[u8]) -> bool {
        self.is_armed.load(Ordering::Relaxed)
            && data
                .windows(POISON_MARKER.len())
                .any(|part| part == POISON_MARKER.as_bytes())
    }

    /// Clears the fault, so that retrying the entry succeeds.
    pub fn disarm(&self) {
        self.is_armed.store(false, Ordering::Relaxed);
    }

    /// Returns whether a node may legitimately be blocked on an entry, given that its machine crashed `crashes` times
    /// during disk operations.
    pub fn explains_blocked_entry(&self, crashes: u64) -> bool {
        self.count.load(Ordering::Relaxed) > 0 || crashes >= COINCIDENTAL_CRASHES_MIN
    }
}

/// Writes a poisoned entry, waits until all nodes are blocked on it, and then either skips the entry or only clears the
/// fault. Does nothing if another poisoned entry is still active.
pub async fn inject_poisoned_entry(world: Arc<World>, mut rng: SeededRng) {
    let Some((_, leader)) = world.leader() else { return };
    if world.poison.is_armed.swap(true, Ordering::Relaxed) {
        return;
    }
    world.poison.count.fetch_add(1, Ordering::Relaxed);
    let statement = Statement::new(format!("INSERT INTO bulk(data) VALUES('{POISON_MARKER}')"));
    let write = leader.node.stamp(vec![statement], RequestKind::Execute, true);
    // Ignore the result. The node is expected to crash before it can reply.
    let _ = timeout(OPERATION_TIMEOUT, leader.node.write(write, OPERATION_TIMEOUT)).await;
    if let Ok(index) = timeout(ALL_BLOCKED_TIMEOUT, wait_all_blocked(&world)).await {
        world.counts.add("entries blocked on all nodes");
        check_writes_rejected(&world).await;
        if rng.one_in(2) {
            skip_blocked_entry(&world, index).await;
        }
    }
    world.poison.disarm();
}

/// Waits until all nodes are blocked on the same entry, and returns its index.
async fn wait_all_blocked(world: &World) -> u64 {
    loop {
        let blocked_index = |running: &RunningNode| running.node.status().blocked_entry;
        let running: Vec<_> = world.machines.iter().filter_map(|machine| machine.running()).collect();
        if let Some(index) = running.first().and_then(blocked_index)
            && running.len() == world.machines.len()
            && running.iter().all(|running| blocked_index(running) == Some(index))
        {
            return index;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Checks that a blocked leader rejects new writes instead of letting them wait.
async fn check_writes_rejected(world: &World) {
    let Some((_, RunningNode { process, node, .. })) = world.leader() else {
        return;
    };
    let write = node.stamp(vec![crate::world::make_filler_write()], RequestKind::Execute, true);
    let result = node.write(write, OPERATION_TIMEOUT).await;
    let is_rejected = matches!(
        result,
        Err(Error::ApplyPaused(_) | Error::TransferInProgress | Error::NotLeader { .. })
    );
    if !is_rejected && process.is_alive() && node.status().blocked_entry.is_some() {
        world.fail(format!(
            "{} is blocked on an entry, but did not reject a write: {result:?}",
            process.name
        ));
    }
}

/// Repeatedly requests a skip of entry `index`, with the usual safety checks, until all nodes are past the entry or the
/// fault phase ends.
async fn skip_blocked_entry(world: &World, index: u64) {
    while world.is_fault_phase() {
        if let Some((_, leader)) = world.leader() {
            let skipped = leader
                .node
                .skip_entry(index, SkipCheck::CheckVoters, OPERATION_TIMEOUT)
                .await;
            let summary = skipped.map_or_else(|error| error.to_string(), |reply| format!("by {}", reply.index));
            world.trace.record_line("ops", format_args!("skip {index}: {summary}"));
        }
        let running: Vec<_> = world.machines.iter().filter_map(|machine| machine.running()).collect();
        if running.len() == world.machines.len() && running.iter().all(|running| running.node.applied() >= index) {
            world.counts.add("blocked entries skipped");
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Makes one node retry its blocked entry, as an operator would. Does nothing if the fault is still active, or if
/// another node has applied the entry and can supply its database.
pub fn retry_blocked_entry(world: &World) {
    if world.poison.is_armed.load(Ordering::Relaxed) {
        return;
    }
    // The other nodes resync from the leader, so the retry must happen on a node that can become the leader.
    let running = world.machines.iter().filter_map(|machine| machine.running());
    let voters: Vec<_> = running.filter(|running| running.node.status().voter).collect();
    for RunningNode { node, process, .. } in &voters {
        let Some(index) = node.status().blocked_entry else {
            continue;
        };
        let is_applied = voters.iter().any(|other| other.node.applied() >= index);
        if !is_applied && node.retry_blocked_entry(index).is_ok() {
            world.counts.add("blocked entries retried");
            world
                .trace
                .record_line("ops", format_args!("{} retries entry {index}", process.name));
            // One retry is enough, because the other nodes resync from a node that has applied the entry.
            return;
        }
    }
}
