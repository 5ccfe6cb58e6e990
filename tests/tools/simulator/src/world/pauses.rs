//! Pauses one process, or all of them together, as a hypervisor does.

use std::sync::Arc;
use std::time::Duration;

use super::World;
use crate::network::MachineId;
use crate::rng::SeededRng;

/// After a pause of all processes, the last one resumes at most this many milliseconds after the first.
const RESUME_SPREAD_MS: u64 = 3_000;

impl World {
    /// Pauses a process in the background: incoming data waits, fsyncs do not complete, and nothing is sent.
    pub fn pause_machine(self: &Arc<Self>, machine: MachineId, pause: Duration) {
        self.set_routes_paused(machine, true);
        self.machines[machine].pause();
        self.machines[machine].clock.stall_syncs(pause);
        let world = self.clone();
        tokio::spawn(async move {
            tokio::time::sleep(pause).await;
            world.machines[machine].resume();
            world.set_routes_paused(machine, false);
        });
    }

    pub(super) fn set_routes_paused(&self, machine: MachineId, is_paused: bool) {
        for other in (0..self.machines.len()).filter(|other| *other != machine) {
            for (from, to) in [(machine, other), (other, machine)] {
                self.network.update_route(from, to, |route| route.is_paused = is_paused);
            }
        }
    }

    /// Lets `pause` pass without running any task, so that every timer expires late. One machine that is not the leader
    /// then stays paused a little longer.
    pub async fn pause_all(self: &Arc<Self>, pause: Duration, rng: &mut SeededRng) {
        let leader = self.leader().map(|(machine, _)| machine);
        let others: Vec<MachineId> = (0..self.machines.len()).filter(|id| Some(*id) != leader).collect();
        self.pause_machine(*rng.pick(&others), pause + rng.millis(0, RESUME_SPREAD_MS));
        // The task that ends that machine's pause must start its timer before the time jumps.
        tokio::task::yield_now().await;
        tokio::time::advance(pause).await;
    }
}
