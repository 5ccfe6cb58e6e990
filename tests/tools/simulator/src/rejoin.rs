//! Simulates a node that rejoins while its removal is incomplete.
//!
//! If the leader crashes before it has committed a removal, the next leader may or may not have the entry. A node that
//! restarts at that moment can still appear in the membership, although it is about to lose its place.
//!
//! Invariant: after a successful join request, a node remains a member until a new removal is requested.

use std::time::Duration;

use store::member::{MemberKind, Peer, RemovalPolicy};
use tokio::time::{sleep, timeout};

use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::process::CrashKind;
use crate::world::World;

/// Timeout for starting the removal, and for rejoining. Earlier faults can keep either step from finishing.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for a request to a node, which may have crashed.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Has `leader` remove the node on `machine`, and crashes the leader `crash_delay` after the removal has entered the
/// log. The node then rejoins. Reports a violation if the join succeeds and the node is removed anyway.
pub async fn rejoin_during_removal(world: &World, leader: &RunningNode, machine: MachineId, crash_delay: Duration) {
    let machine = &world.machines[machine];
    let Some(peer) = machine.running().map(|running| running.node.peer().clone()) else {
        return;
    };
    // Keep the simulated operator from adding the node, which would hide a violation.
    machine.set_retiring(true);
    let crash_time = async {
        while !leader.node.status().is_changing_membership {
            sleep(POLL_INTERVAL).await;
        }
        sleep(crash_delay).await;
    };
    tokio::select! {
        biased;
        _ = timeout(STEP_TIMEOUT, crash_time) => {}
        _ = leader.node.membership().remove_member(&peer.name, RemovalPolicy::PreserveQuorum) => {}
    }
    leader.process.crash_now(CrashKind::Kill);
    let rejoin = async {
        join(world, &peer).await;
        is_member_after_changes(world, &peer).await
    };
    match timeout(STEP_TIMEOUT, rejoin).await {
        Ok(true) => world.counts.add("rejoins during a removal"),
        Ok(false) => world.fail(format!("{} was removed after its join had succeeded", peer.name)),
        Err(_) => world.trace.record_line(&machine.name, "rejoin timed out"),
    }
    machine.set_retiring(false);
}

/// Sends join requests for `peer` to the current leader until one succeeds.
async fn join(world: &World, peer: &Peer) {
    loop {
        sleep(POLL_INTERVAL).await;
        if let Some((_, leader)) = world.leader()
            && let Ok(Ok(_)) = timeout(
                REQUEST_TIMEOUT,
                leader.node.membership().add_member(peer.clone(), MemberKind::Voter),
            )
            .await
            && leader.process.is_alive()
        {
            return;
        }
    }
}

/// Waits until a leader has committed its whole log and no voter change is in progress. Returns whether `peer` is then
/// a member.
async fn is_member_after_changes(world: &World, peer: &Peer) -> bool {
    loop {
        sleep(POLL_INTERVAL).await;
        let Some((_, leader)) = world.leader() else { continue };
        let status = leader.node.status();
        if !status.is_changing_membership && status.committed == status.last_log.index {
            return status.members.iter().any(|member| member.peer.id == peer.id);
        }
    }
}
