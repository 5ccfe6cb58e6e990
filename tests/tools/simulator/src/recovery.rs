//! Simulates disaster recovery: one of three machines is lost while the other two are down, and those two recover as a
//! two-node cluster.
//!
//! No acknowledged write may be lost. Each such write was stored on at least two of the three machines, so at least one
//! survivor has it. Neither survivor can be elected without the other's vote, so the new leader has the write too.

use std::sync::Arc;

use store::member::RecoveryMember;

use crate::network::MachineId;
use crate::process::CrashKind;
use crate::rng::SeededRng;
use crate::world::World;

/// Crashes all processes. The machines in `lost` restart with empty disks. The other machines restart with a new
/// cluster membership that contains only those machines.
pub fn start_disaster_recovery(world: &Arc<World>, lost: &[MachineId], rng: &mut SeededRng) {
    let survivors: Vec<_> = world
        .machines
        .iter()
        .filter(|machine| !lost.contains(&machine.id))
        .collect();
    let member = |name: &str, address: &str| RecoveryMember {
        name: name.to_owned(),
        address: address.to_owned(),
        voter: true,
        discard_from: None,
    };
    let members: Vec<_> = survivors
        .iter()
        .map(|machine| member(&machine.name, &machine.address))
        .collect();
    let all: Vec<_> = world
        .machines
        .iter()
        .map(|machine| (machine.id, machine.running()))
        .collect();
    for machine in &survivors {
        *machine.recovery.lock() = Some(members.clone());
    }
    for (id, running) in all {
        let crash = *rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]);
        if let Some(running) = running {
            running
                .process
                .crash_now(if lost.contains(&id) { CrashKind::Wipe } else { crash });
        }
    }
    for machine in survivors {
        let world = world.clone();
        let id = machine.id;
        tokio::spawn(async move {
            // Once the node is running, its recovery is complete. Clear the setting, so that a later restart does not
            // repeat the recovery after other nodes have joined.
            world.machines[id].wait_running().await;
            *world.machines[id].recovery.lock() = None;
        });
    }
}
