//! Checks that a node that can win an election, but must not lead, leaves the healthy nodes available.
//!
//! | Fault | Required outcome |
//! | --- | --- |
//! | [`LeaderFault::Unreachable`] | Another voter takes over, and accepts writes. |
//! | [`LeaderFault::Clone`] | The clone stops. The read replicas keep following the original. |
//! | [`LeaderFault::Outdated`] | The old copy rejects the joins. The intact voters elect a leader, and lose no write. |
//!
//! These outcomes are guaranteed only without other faults, so the nemesis cannot check them. As in every phase, the run
//! fails if a node stops unexpectedly.

use std::time::Duration;

use store::member::RemovalPolicy;
use tokio::time::sleep;

use super::{OldCopyRun, take_copy, wait_until, within};
use crate::clones::{self, CLONE_MACHINE, CloneAddress};
use crate::machine::Machine;
use crate::network::Route;
use crate::plan::LeaderFault;
use crate::process::CrashKind;
use crate::world::{POLL_INTERVAL_MS, World, make_filler_write};

/// The longest delay from a clone to its original. The identity check takes up to six round trips, and protects the
/// read replicas only if it completes within two seconds.
const CLONE_DISTANCE_MAX_MS: u64 = 150;

impl OldCopyRun<'_> {
    /// Injects one fault into a complete cluster. Only [`LeaderFault::Outdated`] leaves the cluster incomplete.
    pub(super) async fn inject_leader_fault(&mut self, fault: LeaderFault) -> Result<(), String> {
        let world = self.world;
        let (leader, _) = within("become healthy", world.wait_until_settled()).await?;
        let leader = &world.machines[leader];
        match fault {
            LeaderFault::Unreachable => self.block_connections_to(leader).await,
            LeaderFault::Clone => self.clone_only_voter(leader).await,
            LeaderFault::Outdated => self.restore_single_node_copy(leader).await,
        }
    }

    async fn block_connections_to(&mut self, leader: &Machine) -> Result<(), String> {
        let world = self.world;
        world.counts.add("unreachable leader");
        world.network.block_incoming_streams(leader.id);
        self.write_rows().await?;
        let is_replaced = || world.leader().is_some_and(|(id, _)| id != leader.id);
        wait_until("replace the unreachable leader", is_replaced).await?;
        self.write_rows().await?;
        world.network.update_all_routes(Route::heal);
        self.write_everywhere().await?;
        self.check_every_node()
    }

    async fn clone_only_voter(&mut self, voter: &Machine) -> Result<(), String> {
        let world = self.world;
        voter.clone_request.lock().is_pending = true;
        voter.power_off(self.pick_crash());
        voter.power_on();
        self.write_everywhere().await?;
        let cloned = voter.clone_request.lock().cloned.take();
        let cloned = cloned.ok_or("the voter restarted without being cloned")?;
        // The clone is next to the read replicas, so its heartbeats would arrive before the original's response.
        let distance = self.rng.millis(0, CLONE_DISTANCE_MAX_MS);
        world.network.set_distance(CLONE_MACHINE, voter.id, distance);
        world.network.remove_lookup_delay();
        clones::run_clone_process(world, voter, cloned, CloneAddress::Original, &mut self.rng).await;
        self.write_everywhere().await?;
        self.check_every_node()
    }

    async fn restore_single_node_copy(&mut self, restored: &Machine) -> Result<(), String> {
        let world = self.world;
        world.counts.add("outdated leader");
        let intact = Vec::from_iter(world.machines.iter().filter(|machine| machine.id != restored.id));
        for machine in &intact {
            within("remove a voter", remove_voter(world, machine)).await?;
        }
        // This process may predate the last change of the configured extensions, and would then reject the new voters.
        restored.power_off(CrashKind::Kill);
        restored.power_on();
        self.write_rows().await?;
        let copy = take_copy(restored)?;
        for machine in &intact {
            machine.power_off(CrashKind::Wipe);
            machine.power_on();
            within("add a voter", join(machine, restored)).await?;
        }
        wait_until("promote the voters", || world.has_all_members()).await?;
        // With these restarts, the voters' last entries can be from before, in or after the copy's next term.
        self.maybe_restart_leader().await;
        self.maybe_restart_leader().await;
        self.write_everywhere().await?;

        // Do not cut the power, which can make a node forget that its last entries are committed.
        for machine in &world.machines {
            machine.power_off(CrashKind::Kill);
        }
        restored.schedule_restore(copy);
        restored.power_on();
        // The copy's log may grow beyond the voters' logs.
        for _ in 0..self.rng.below(30) {
            within(
                "write to the old copy",
                world.write_until_success(vec![make_filler_write()]),
            )
            .await?;
        }
        // One voter is not a quorum, so the old copy remains the only leader.
        intact[0].power_on();
        within("get a join rejected", expect_rejected_join(intact[0], restored)).await??;

        restored.allow_last_copy_stop();
        intact[1].power_on();
        wait_until("stop the old copy", || restored.has_last_copy()).await?;
        self.write_rows().await?;
        for machine in &intact {
            within("join the intact leader", join(machine, intact[0])).await?;
            self.wait_until_current(machine).await?;
            self.check_node(machine)?;
        }
        Ok(())
    }
}

/// Requests the removal of `machine` until a leader has committed a membership without it.
async fn remove_voter(world: &World, machine: &Machine) {
    loop {
        if let Some((_, leader)) = world.leader() {
            let membership = leader.node.membership();
            match membership
                .remove_member(&machine.name, RemovalPolicy::PreserveQuorum)
                .await
            {
                Ok(()) => return,
                Err(error) => world
                    .trace
                    .record_line("ops", format_args!("removal failed, retrying: {error}")),
            }
        }
        sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
    }
}

/// Sends join requests from `machine` to `target` until one succeeds.
async fn join(machine: &Machine, target: &Machine) {
    let running = machine.wait_running().await;
    while running.front.join_once(&target.address).await.is_err() {
        sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
    }
}

/// Sends join requests from `machine` until `old_copy` reports that it is outdated. Fails if a join succeeds.
async fn expect_rejected_join(machine: &Machine, old_copy: &Machine) -> Result<(), String> {
    let running = machine.wait_running().await;
    loop {
        match running.front.join_once(&old_copy.address).await {
            Ok(_) => return Err(format!("an old copy admitted {}, which has later writes", machine.name)),
            Err(cluster::Error::OutdatedLeader(_)) => return Ok(()),
            Err(_) => sleep(Duration::from_millis(POLL_INTERVAL_MS)).await,
        }
    }
}
