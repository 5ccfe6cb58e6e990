//! Injects writes that crash the process that executes them, as a bug in SQLite would (invariant D13).
//!
//! ```text
//!  poisoned request ─► crashes each leader that executes it ─► never logged; rejected after two crashes
//!  poisoned entry ───► commits, and crashes only one machine ─► that node blocks the entry and resyncs
//! ```
//!
//! Production code needs no hook for this: the simulated disk crashes a process that writes a marker text to SQLite's
//! WAL.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use protocol::request::{RequestKind, Statement};
use store::environment::crash_guard::CrashGuard;
use store::health::blocked::{BlockCause, BlockedEntry};
use tokio::time::{sleep, timeout};

use crate::client::api::{HttpOutcome, make_request, send_request};
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::process::CrashKind;
use crate::rng::SeededRng;
use crate::world::World;

/// The texts that identify a poisoned request and a poisoned entry. No other write contains them.
const REQUEST_MARKER: &str = "this text crashes every writer";
const ENTRY_MARKER: &str = "this text crashes one writer";

/// Maximum number of times that a client sends the same poisoned request.
const REQUEST_ATTEMPTS_MAX: u32 = 12;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long to wait for a node to block a poisoned entry, i.e. to stop retrying it. The node's process crashes up to
/// three times before that.
const BLOCKED_ENTRY_TIMEOUT: Duration = Duration::from_secs(15);

/// Timeout for a write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// A node blocks an entry if it crashes repeatedly while applying it. If a machine has had at least this many random
/// crashes during disk operations, they may all have hit the same harmless entry by coincidence, so a blocked entry is
/// not a bug.
const COINCIDENTAL_CRASHES_MIN: u64 = 2;

/// Tracks the poisoned requests and entries that have been injected, i.e. the writes that crash the process that
/// executes them.
#[derive(Default)]
pub struct Poison {
    /// Whether a poisoned request has been sent. This flag is never cleared, because a node may resend the request at
    /// any later time.
    has_request: AtomicBool,
    /// The machine that crashes on a poisoned entry.
    victim: Mutex<Option<MachineId>>,
    /// Number of poisoned entries so far.
    entry_count: AtomicU64,
}

/// Decides whether a write to the WAL crashes one process.
pub struct PoisonTrigger {
    /// The poisoned requests and entries that are active in this run.
    pub poison: Arc<Poison>,
    /// The machine on which the process runs.
    pub machine: MachineId,
    /// The process's crash guard, which records a crash so that the node can detect it at its next startup.
    pub crash_guard: Arc<CrashGuard>,
}

impl PoisonTrigger {
    /// Returns whether writing `data` to the WAL must crash the process. If so, also records the crash in the crash
    /// guard, as a fatal signal would.
    pub fn record_crash_if_triggered(&self, data: &[u8]) -> bool {
        let is_triggered = self.poison.is_triggered_by(self.machine, data);
        if is_triggered {
            self.crash_guard.record_crash();
        }
        is_triggered
    }
}

impl Poison {
    fn is_triggered_by(&self, machine: MachineId, data: &[u8]) -> bool {
        let contains = |marker: &str| data.windows(marker.len()).any(|part| part == marker.as_bytes());
        self.has_request.load(Ordering::Relaxed) && contains(REQUEST_MARKER)
            || *self.victim.lock() == Some(machine) && contains(ENTRY_MARKER)
    }

    /// Stops poisoned entries from crashing the victim machine. Poisoned requests are not affected.
    pub fn disarm(&self) {
        *self.victim.lock() = None;
    }

    /// Returns whether a node may legitimately be blocked on an entry, given that its machine crashed `crashes` times
    /// during disk operations.
    pub fn explains_blocked_entry(&self, crashes: u64) -> bool {
        self.entry_count.load(Ordering::Relaxed) > 0 || crashes >= COINCIDENTAL_CRASHES_MIN
    }
}

/// Keeps sending a poisoned request to random nodes, as a careless client would, until the cluster rejects it.
pub async fn send_poisoned_request(world: Arc<World>, mut rng: SeededRng) {
    world.poison.has_request.store(true, Ordering::Relaxed);
    // The row is larger than the page cache, so it reaches the WAL while the leader executes the statement.
    let count = rng.between(100_000, 110_000);
    let sql = format!("INSERT INTO bulk(data) VALUES(replace(hex(zeroblob({count})), '00', '{REQUEST_MARKER}'))");
    let request = make_request("/db/execute?timeout=3s", &[Statement::new(sql)]);
    for _ in 0..REQUEST_ATTEMPTS_MAX {
        if !world.is_fault_phase() {
            break;
        }
        let machine = rng.index(world.machines.len());
        if let HttpOutcome::Response(response) = send_request(&world, machine, &request, WRITE_TIMEOUT).await {
            let body = response.text();
            if body.contains("has crashed the server twice") {
                return world.counts.add("poisoned requests rejected");
            }
            if body.contains("rows_affected") {
                return world.fail(format!("a poisoned request succeeded: {body}"));
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Writes an entry that crashes only `victim`, and waits until that machine is blocked on the entry. Does nothing if
/// another poisoned entry is still active.
pub async fn inject_poisoned_entry(world: Arc<World>, victim: MachineId) {
    let Some((_, leader)) = world.leader() else {
        return;
    };
    if world.poison.victim.lock().is_some() {
        return;
    }
    *world.poison.victim.lock() = Some(victim);
    world.poison.entry_count.fetch_add(1, Ordering::Relaxed);
    let statement = Statement::new(format!("INSERT INTO bulk(data) VALUES('{ENTRY_MARKER}')"));
    let write = leader.node.writer().stamp(vec![statement], RequestKind::Execute, true);
    // Ignore the result, because the leader itself may be the machine that crashes on this entry.
    let _ = timeout(WRITE_TIMEOUT, leader.node.writer().write(write, WRITE_TIMEOUT)).await;
    let is_blocked = |running: RunningNode| running.node.status().blocked_entry.is_some();
    let blocked = async {
        while !world.machines[victim].running().is_some_and(is_blocked) {
            sleep(POLL_INTERVAL).await;
        }
    };
    if timeout(BLOCKED_ENTRY_TIMEOUT, blocked).await.is_ok() {
        world.counts.add("poisoned entries blocked");
    }
    world.poison.disarm();
}

/// Restarts one node so that it retries its blocked entry, as an operator would. Does nothing if the fault is still
/// active, or if another voter has applied the entry and can supply its database.
pub fn restart_blocked_node(world: &World) {
    if world.poison.victim.lock().is_some() {
        return;
    }
    // The other nodes resync from the leader, so the retry must happen on a node that can become the leader.
    let running = world.machines.iter().filter_map(|machine| machine.running());
    let voters: Vec<_> = running.filter(|running| running.node.status().voter).collect();
    for RunningNode { node, process, .. } in &voters {
        let blocked = node.status().blocked_entry;
        // A restart is no remedy for a different result.
        let Some(BlockedEntry { index, .. }) = blocked.filter(|entry| entry.cause() != BlockCause::DifferentResult)
        else {
            continue;
        };
        if voters.iter().all(|other| other.node.applied() < index) {
            world.counts.add("blocked entries retried");
            world
                .trace
                .record_line("ops", format_args!("{} restarts to retry entry {index}", process.name));
            return process.crash_now(CrashKind::Kill);
        }
    }
}
