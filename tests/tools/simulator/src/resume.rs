//! Interrupts a database transfer, so that the next attempt has to resume it.
//!
//! The simulated databases are so small that a transfer takes milliseconds, and other faults rarely hit one. This fault
//! therefore causes a transfer, and slows it down. Clients keep writing, so the leader's database no longer matches the
//! copy when the transfer resumes. The checks at the end of the run detect a database that mixes two versions, and a
//! follower that skips the entries after the copy.

use std::time::Duration;

use store::jobs::{JobKind, JobPhase, JobStatus};
use tokio::time::{sleep, timeout};

use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::process::CrashKind;
use crate::rng::SeededRng;
use crate::world::World;

/// Timeout for each step. Earlier faults can keep any of them from finishing.
const STEP_TIMEOUT: Duration = Duration::from_secs(3);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The bandwidth from the leader to the follower until the interruption.
const SLOW_BYTES_PER_SECOND: u64 = 256 * 1024;

/// Makes the follower on `machine` fall behind the log of the node on `leader`, and interrupts the resulting transfer.
pub async fn interrupt_transfer(world: &World, leader: MachineId, machine: MachineId, rng: &mut SeededRng) {
    let (Some(sender), Some(receiver)) = (world.machines[leader].running(), world.machines[machine].running()) else {
        return;
    };
    let network = &world.network;
    network.update_route(leader, machine, |route| route.is_partitioned = true);
    let purged = timeout(STEP_TIMEOUT, purge_needed_entries(&sender, &receiver)).await;
    network.reset_streams(leader, machine);
    network.update_route(leader, machine, |route| route.is_partitioned = false);
    if purged != Ok(true) {
        return;
    }
    let mut bytes_per_second = SLOW_BYTES_PER_SECOND;
    network.update_route(leader, machine, |route| {
        bytes_per_second = route.bytes_per_second;
        route.bytes_per_second = bytes_per_second.min(SLOW_BYTES_PER_SECOND);
    });
    let has_partial_copy = wait_until(|| receiver.node.status().jobs.iter().any(is_partial_copy)).await;
    network.update_route(leader, machine, |route| route.bytes_per_second = bytes_per_second);
    if !has_partial_copy {
        return;
    }
    world.counts.add("transfers interrupted");
    match *rng.pick(&[None, Some(CrashKind::Kill), Some(CrashKind::PowerLoss)]) {
        Some(crash) => receiver.process.crash_now(crash),
        None => network.reset_streams(leader, machine),
    }
    let resumed = |running: &RunningNode| running.read_counter("quorlite_transfers_resumed_total");
    let resumed_before = resumed(&receiver);
    let has_resumed = |running: RunningNode| {
        if running.process.name == receiver.process.name {
            resumed(&running) > resumed_before
        } else {
            resumed(&running) > 0
        }
    };
    if wait_until(|| world.machines[machine].running().is_some_and(has_resumed)).await {
        world.counts.add("transfers resumed");
    }
}

/// Waits until `receiver` is missing entries, and purges them on `sender`. Returns whether that succeeded.
async fn purge_needed_entries(sender: &RunningNode, receiver: &RunningNode) -> bool {
    let is_behind = wait_until(|| sender.node.applied() > receiver.node.status().last_log.index + 1).await;
    is_behind && sender.node.snapshots().take(Some(0)).await.is_ok()
}

fn is_partial_copy(job: &JobStatus) -> bool {
    job.kind == JobKind::ReceiveDatabase && job.phase == JobPhase::Copying && job.done_bytes > 0
}

/// Returns whether `condition` became true within [`STEP_TIMEOUT`].
async fn wait_until(condition: impl Fn() -> bool) -> bool {
    let polling = async {
        while !condition() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(STEP_TIMEOUT, polling).await.is_ok()
}
