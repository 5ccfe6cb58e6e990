//! Makes a follower the leader while it is still applying its log.
//!
//! Followers start a slow write only after the leader has acknowledged it. A new leader can therefore have an
//! acknowledged write in its log but not in its database.
//!
//! Invariant: neither a `weak` read nor a backup on the new leader misses such a write.

use std::time::Duration;

use protocol::request::{ReadLevel, RequestKind};
use store::member::Leadership;
use store::node::ReadRequest;
use tokio::time::{sleep, timeout};

use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::operations::{REQUEST_TIMEOUT, await_response};
use crate::rng::SeededRng;
use crate::world::{World, make_filler_write};

/// Timeout for a write and the transfer that follows it. Other faults can keep either from finishing.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(8);

/// A completed leadership transfer.
pub struct Takeover {
    /// The new leader's machine.
    pub machine: MachineId,
    /// The new leader.
    pub running: RunningNode,
    /// The index of a write that the previous leader has acknowledged.
    acknowledged_index: u64,
}

/// Slows down apply on all followers for a few seconds, and transfers leadership to one of them in the meantime.
/// Returns `None` if the transfer fails.
pub async fn transfer_to_slow_follower(world: &World, rng: &mut SeededRng) -> Option<Takeover> {
    let (old_machine, old) = world.leader()?;
    let term = old.node.leader_term(Leadership::Elected)?.number;
    let followers: Vec<MachineId> = (0..world.machines.len()).filter(|id| *id != old_machine).collect();
    for follower in &followers {
        world.machines[*follower].clock.delay_apply(rng.millis(500, 5_000));
    }
    let machine = *rng.pick(&followers);
    let running = world.machines[machine].running()?;
    // Let the clients' writes accumulate.
    sleep(rng.millis(0, 500)).await;
    let transfer = async {
        let write = old
            .node
            .writer()
            .stamp(vec![make_filler_write()], RequestKind::Execute, true);
        let reply = old.node.writer().write(write, REQUEST_TIMEOUT).await.ok()?;
        let name = &world.machines[machine].name;
        old.node
            .handover()
            .transfer_leadership(Some(name), REQUEST_TIMEOUT)
            .await
            .ok()?;
        Some(reply.index)
    };
    let acknowledged_index = await_response(world, old_machine, &old, timeout(TAKEOVER_TIMEOUT, transfer))
        .await?
        .ok()??;
    (running.node.status().term > term).then_some(Takeover {
        machine,
        running,
        acknowledged_index,
    })
}

/// Checks that a `weak` read on the new leader either fails or sees the writes of the previous leader.
pub async fn check_weak_read(world: &World, takeover: &Takeover) {
    let request = ReadRequest::new(ReadLevel::Weak, REQUEST_TIMEOUT);
    let confirm = async { takeover.running.node.reader().confirm_read(request).await.is_ok() };
    check_applied(world, takeover, "weak read", confirm).await;
}

/// Checks that a backup on the new leader does not start before it has applied the writes of the previous leader.
pub async fn check_backup_start(world: &World, takeover: &Takeover) {
    let confirm = async {
        takeover
            .running
            .node
            .reader()
            .confirm_backup(REQUEST_TIMEOUT)
            .await
            .is_ok()
    };
    check_applied(world, takeover, "backup", confirm).await;
}

/// Fails the run if `confirm` allows the `operation` while the new leader's database lacks the acknowledged write.
async fn check_applied(world: &World, takeover: &Takeover, operation: &str, confirm: impl Future<Output = bool>) {
    let applied = async { confirm.await.then(|| takeover.running.node.applied()) };
    let Some(Some(applied)) = await_response(world, takeover.machine, &takeover.running, applied).await else {
        return;
    };
    world.counts.add("reads after a transfer");
    if applied < takeover.acknowledged_index {
        world.fail(format!(
            "a {operation} on {} at index {applied} missed entry {}, which the previous leader had acknowledged",
            takeover.running.process.name, takeover.acknowledged_index
        ));
    }
}
