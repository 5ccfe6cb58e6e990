//! Injects *differences*: writes that compute another result on some nodes than on the leader, as a bug in SQLite
//! would. The logged result must win, unless an operator gives it up or a sole voter has lost it (invariant D16).
//!
//! ```text
//!  probe ──► some nodes differ ──► they retry, or block and copy the holder ──► all nodes have the logged rows
//!              └─ aftermath: every holder loses the result ──► operator ──────► all nodes have the leader's new rows
//! ```
//!
//! Only a [probe](probes) can differ. It writes to a table that the history checkers do not read, so an override
//! excuses no lost write. The [`monitor`] checks the rows of that table, and every second try, block and override.

use std::sync::Arc;
use std::time::Duration;

use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, RequestKind, Statement};
use store::node::transaction::{BeginOptions, CommitOutcome, RequestOptions, TransactionMode};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::client::first_error;
use crate::machine::{Machine, RunningNode};
use crate::network::MachineId;
use crate::operations::{REQUEST_TIMEOUT, await_response};
use crate::process::CrashKind;
use crate::rng::SeededRng;
use crate::world::{World, make_filler_write};
use crate::{recovery, removal};
use probes::{Scope, Shape};

pub mod monitor;
pub mod operator;
pub mod probes;

/// How long the holder stays down in an idle cluster. A leader that overrides too eagerly does so within this time.
const HOLDER_ABSENCE: Duration = Duration::from_secs(12);

/// Maximum time for an idle cluster to converge.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a crash waits for a node to block, so that it can interrupt the copy or the override.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(10);

const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// One fault: a probe, and what happens to the cluster as soon as the leader has responded.
#[derive(Debug, Clone, Copy)]
pub struct Difference {
    /// Which nodes differ.
    pub scope: Scope,
    /// What differs.
    pub shape: Shape,
    /// The fault that follows.
    pub aftermath: Aftermath,
}

/// A fault that hits the leader that has executed a probe, before other nodes can copy its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Aftermath {
    /// No further fault.
    None,
    /// The leader is killed, and stays down for this long.
    HolderDown(Duration),
    /// The leader loses power, and with it the part of its WAL that was not flushed.
    HolderLosesPower,
    /// All voters lose power. The read replicas keep their results.
    VotersLosePower,
    /// The leader loses its disk.
    HolderLost,
    /// Like [`Self::HolderLost`], right after another voter has entered quarantine on request.
    HolderLostDuringResync,
    /// An operator removes the leader while the followers are still applying their logs, and wipes it if that succeeds.
    HolderRemoved,
    /// An operator requests a verification, and a resync of every voter, while the followers are still applying their
    /// logs.
    VotersResynced,
    /// The followers' disks are full for this long, so their copies fail.
    FollowerDisksFull(Duration),
    /// A follower loses its disk and joins again, and the leader is then down for this long.
    HolderDownDuringJoin(Duration),
}

impl Aftermath {
    /// Returns whether the fault can destroy a result. Otherwise, an intact cluster needs no operator.
    fn can_destroy_result(self) -> bool {
        matches!(
            self,
            Self::HolderLosesPower | Self::VotersLosePower | Self::HolderLost | Self::HolderLostDuringResync
        )
    }
}

impl Difference {
    /// No other voter can reproduce the result, and its only holder is down for a while. Writes must wait for it.
    pub const ABSENT_HOLDER: Difference = Difference {
        scope: Scope::Leader,
        shape: Shape::OtherValues,
        aftermath: Aftermath::HolderDown(HOLDER_ABSENCE),
    };

    /// An operator tries to remove the only holder of a result, which even that machine could not reproduce after a wipe.
    pub const REMOVED_HOLDER: Difference = Difference {
        scope: Scope::EveryProcess,
        aftermath: Aftermath::HolderRemoved,
        ..Self::ABSENT_HOLDER
    };

    /// No other voter can reproduce the result, and an operator tries to resync its only holder.
    pub const RESYNCED_HOLDER: Difference = Difference {
        aftermath: Aftermath::VotersResynced,
        ..Self::ABSENT_HOLDER
    };

    /// Every voter loses the result and cannot reproduce it, so it must be given up.
    pub const FORGOTTEN_RESULT: Difference = Difference {
        scope: Scope::Restart,
        shape: Shape::OtherValues,
        aftermath: Aftermath::VotersLosePower,
    };

    /// Picks a random difference.
    pub fn pick(rng: &mut SeededRng) -> Difference {
        let scope = rng.weighted(&[
            (3, Scope::FollowerConnection),
            (3, Scope::Follower),
            (3, Scope::Leader),
            (1, Scope::EveryNode),
            (3, Scope::Restart),
            (2, Scope::EveryProcess),
        ]);
        let shape = rng.weighted(&[
            (3, Shape::OtherValues),
            (1, Shape::OtherReturnedRows),
            (1, Shape::OtherRowCount),
            (2, Shape::Transaction),
        ]);
        let downtime = rng.millis(0, 6_000);
        let aftermath = rng.weighted(&[
            (6, Aftermath::None),
            (1, Aftermath::HolderDown(downtime)),
            (2, Aftermath::HolderLosesPower),
            (2, Aftermath::VotersLosePower),
            (2, Aftermath::HolderLost),
            (1, Aftermath::HolderLostDuringResync),
            (2, Aftermath::HolderRemoved),
            (2, Aftermath::VotersResynced),
            (1, Aftermath::FollowerDisksFull(downtime)),
            (1, Aftermath::HolderDownDuringJoin(downtime)),
        ]);
        Difference {
            scope,
            shape,
            aftermath,
        }
    }
}

/// Whether a fault may destroy one node's data without endangering acknowledged writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Redundancy {
    /// Every member is present and intact.
    Full,
    /// Some member is missing or may be corrupt.
    Reduced,
}

/// Injects a random difference during the fault phase. In half of the cases, a crash also interrupts the repair.
pub async fn inject_random(world: &Arc<World>, redundancy: Redundancy, rng: &mut SeededRng) {
    // A file load that is in progress would discard the probe's rows.
    let Ok(Some(_permit)) = timeout(POLL_INTERVAL, world.client_permit()).await else {
        return;
    };
    let difference = Difference::pick(rng);
    if rng.one_in(2) {
        let rng = SeededRng::new(rng.next_u64(), "interrupted repair");
        tokio::spawn(interrupt_repair(world.clone(), rng));
    }
    inject(world, difference, redundancy, rng).await;
}

/// Sends a probe to the leader, and then injects its aftermath. Returns the probe's index if it was acknowledged.
async fn inject(
    world: &Arc<World>,
    difference: Difference,
    redundancy: Redundancy,
    rng: &mut SeededRng,
) -> Option<u64> {
    let (holder, leader) = world.leader()?;
    let machine_count = world.machines.len();
    let follower = &world.machines[(holder + 1 + rng.index(machine_count - 1)) % machine_count];
    let id = world.probes.add(world, difference.scope, &leader, follower);
    let line = format!("fault: probe {id}, {difference:?}, follower {}", follower.name);
    world.trace.record_line(&leader.process.name, line);
    if matches!(
        difference.aftermath,
        Aftermath::HolderRemoved | Aftermath::VotersResynced
    ) {
        for machine in world.machines.iter().filter(|machine| machine.id != holder) {
            machine.clock.delay_apply(rng.millis(0, 3_000));
        }
    }
    let sending = timeout(REQUEST_TIMEOUT, send_probe(&leader, id, difference.shape));
    let index = await_response(world, holder, &leader, sending).await?.ok()??;
    world.probes.record_acknowledgment(id, index);
    world.counts.add(difference.scope.event_name());
    let line = format!("probe {id} is entry {index}");
    world.trace.record_line(&leader.process.name, line);
    // Record the acknowledged rows before the leader can lose them.
    monitor::observe_cluster(world);
    inject_aftermath(world, holder, difference.aftermath, redundancy, rng).await;
    Some(index)
}

/// Returns the index of the probe's entry, if it is known to have committed.
async fn send_probe(leader: &RunningNode, id: u64, shape: Shape) -> Option<u64> {
    let statements = vec![Statement::new(probes::format_sql(id, shape))];
    let node = &leader.node;
    if shape != Shape::Transaction {
        let write = node.writer().stamp(statements, RequestKind::Request, true);
        let reply = node.writer().write(write, REQUEST_TIMEOUT).await.ok()?;
        return first_error(&reply).is_none().then_some(reply.index);
    }
    let transactions = node.transactions();
    let begun = transactions.begin(TransactionMode::Write, BeginOptions::default(), REQUEST_TIMEOUT);
    let mut transaction = begun.await.ok()?;
    let options = RequestOptions::new(RequestKind::Request, REQUEST_TIMEOUT);
    let results = transaction.run(statements, options).await.ok()?;
    if results.iter().any(|result| result.error().is_some()) {
        return None;
    }
    let key = ClientKey {
        key: format!("probe {id}"),
        since_index: node.applied(),
        ..ClientKey::default()
    };
    let origin = Some(KeyOrigin::Client(key));
    let outcome = transaction.commit(IdempotencyKey { origin }, REQUEST_TIMEOUT).await;
    let Ok(CommitOutcome::Committed(index)) = outcome else {
        return None;
    };
    Some(index)
}

async fn inject_aftermath(
    world: &Arc<World>,
    holder: MachineId,
    aftermath: Aftermath,
    redundancy: Redundancy,
    rng: &mut SeededRng,
) {
    let voters = &world.machines[..world.plan.voters];
    let mut nodes = world.machines.iter().filter_map(Machine::running);
    let is_any_quarantined = nodes.any(|running| running.node.integrity().check_quarantine().is_err());
    let can_lose_voter =
        redundancy == Redundancy::Full && voters.len() > 1 && !is_any_quarantined && world.has_all_members();
    let other_voter = &voters[(holder + 1) % voters.len()];
    match aftermath {
        Aftermath::HolderDown(downtime) => keep_down(world, holder, downtime),
        Aftermath::HolderLosesPower => crash(&world.machines[holder], CrashKind::PowerLoss),
        Aftermath::VotersLosePower => voters.iter().for_each(|voter| crash(voter, CrashKind::PowerLoss)),
        Aftermath::HolderLost if can_lose_voter => lose_holder(world, holder, rng),
        Aftermath::HolderLostDuringResync if can_lose_voter && voters.len() > 2 => {
            request_resync(world, other_voter.id).await;
            if world.has_all_members() {
                lose_holder(world, holder, rng);
            }
        }
        Aftermath::HolderRemoved if can_lose_voter => remove_holder(world, holder, other_voter, rng).await,
        Aftermath::VotersResynced if redundancy == Redundancy::Full => resync_voters(world).await,
        Aftermath::FollowerDisksFull(duration) => fill_follower_disks(world, holder, duration),
        Aftermath::HolderDownDuringJoin(downtime) if can_lose_voter && voters.len() > 2 => {
            crash(other_voter, CrashKind::Wipe);
            if wait_for_joining_voter(world).await {
                world.counts.add("holders down while a voter joins");
                keep_down(world, holder, downtime);
            }
        }
        _ => {}
    }
}

fn crash(machine: &Machine, kind: CrashKind) {
    if let Some(running) = machine.running() {
        running.process.crash_now(kind);
    }
}

fn keep_down(world: &Arc<World>, machine: MachineId, downtime: Duration) {
    world.machines[machine].power_off(CrashKind::Kill);
    let world = world.clone();
    tokio::spawn(async move {
        sleep(downtime).await;
        world.machines[machine].power_on();
    });
}

fn lose_holder(world: &Arc<World>, holder: MachineId, rng: &mut SeededRng) {
    world.counts.add("holders lost");
    if let [first, second] = &world.machines[..world.plan.voters] {
        // The quorum is lost, but both voters have every committed entry. The read replica joins the new cluster.
        let survivor = if first.id == holder { second.id } else { first.id };
        let lost = Vec::from_iter((0..world.machines.len()).filter(|id| *id != survivor));
        recovery::start_disaster_recovery(world, &lost, rng);
    } else {
        crash(&world.machines[holder], CrashKind::Wipe);
    }
}

/// Tries to remove `holder`. In half of the cases, the request goes to a `successor` that is still applying its log.
async fn remove_holder(world: &World, holder: MachineId, successor: &Machine, rng: &mut SeededRng) {
    let machine = &world.machines[holder];
    let Some(running) = machine.running() else { return };
    if rng.one_in(2) {
        let handover = running.node.handover();
        let transfer = handover.transfer_leadership(Some(&successor.name), REQUEST_TIMEOUT);
        // If the transfer fails, the holder receives the request itself.
        await_response(world, holder, &running, timeout(REQUEST_TIMEOUT, transfer)).await;
    }
    machine.set_retiring(true);
    if removal::remove_member(world, &machine.name).await {
        world.counts.add("holders removed after a second copy");
        machine.wait_running().await.process.crash_now(CrashKind::Wipe);
    } else {
        world.counts.add("holders not removed");
        machine.set_retiring(false);
    }
}

async fn resync_voters(world: &Arc<World>) {
    let mut requests = JoinSet::new();
    for voter in 0..world.plan.voters {
        let world = world.clone();
        requests.spawn(async move { request_resync(&world, voter).await });
    }
    if let Some((machine, leader)) = world.leader() {
        let verification = leader.node.integrity().verify(REQUEST_TIMEOUT);
        await_response(world, machine, &leader, timeout(REQUEST_TIMEOUT, verification)).await;
    }
    requests.join_all().await;
}

async fn request_resync(world: &World, machine: MachineId) {
    let Some(running) = world.machines[machine].running() else {
        return;
    };
    let request = timeout(2 * REQUEST_TIMEOUT, running.node.integrity().request_resync());
    let event = match await_response(world, machine, &running, request).await {
        Some(Ok(Ok(()))) => "resyncs granted during a difference",
        _ => "resyncs not granted during a difference",
    };
    world.counts.add(event);
    world.trace.record_line(&running.process.name, event);
}

fn fill_follower_disks(world: &World, holder: MachineId, duration: Duration) {
    world.counts.add("full disks during a difference");
    let followers = world.machines.iter().filter(|machine| machine.id != holder);
    for running in followers.filter_map(Machine::running) {
        running.files.fill_disk();
        tokio::spawn(async move {
            sleep(duration).await;
            running.files.free_disk_space();
        });
    }
}

/// Waits until the leader has a voter that is still catching up. Returns false if that takes too long.
async fn wait_for_joining_voter(world: &World) -> bool {
    let has_joining_voter = || {
        let members = world.leader().map(|(_, leader)| leader.node.membership().members());
        members.unwrap_or_default().iter().any(|member| member.catching_up)
    };
    let joining = async {
        while !has_joining_voter() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(BLOCK_TIMEOUT, joining).await.is_ok()
}

/// Waits until a node is blocked, and then crashes that node or the leader during one of its next disk operations. A
/// blocked node writes little besides its copy or its override.
async fn interrupt_repair(world: Arc<World>, mut rng: SeededRng) {
    let find_blocked = async {
        loop {
            let mut nodes = world.machines.iter().filter_map(Machine::running);
            if let Some(blocked) = nodes.find(|running| running.node.status().blocked_entry.is_some()) {
                return blocked;
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    let Ok(blocked) = timeout(BLOCK_TIMEOUT, find_blocked).await else {
        return;
    };
    let victim = match world.leader() {
        Some((_, leader)) if rng.one_in(3) => leader,
        Some(_) | None => blocked,
    };
    if world.is_fault_phase() {
        world.counts.add("repairs interrupted");
        let crash = *rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]);
        let operations_max = *rng.pick(&[10, 40, 160]);
        victim.process.crash_after(rng.below(operations_max), crash);
    }
}

/// Injects `difference` into the healed cluster, and checks that all nodes converge although no client writes. Returns
/// the index of a write that follows.
pub async fn check_idle_repair(world: &Arc<World>, difference: Difference) -> Result<u64, String> {
    let mut rng = SeededRng::new(world.plan.seed, "idle difference");
    wait_until_converged(world, 0, "after all faults were healed").await?;
    let is_intact = !world.has_clone() && !world.machines.iter().any(Machine::has_any_corruption);
    let redundancy = if is_intact && world.wait_for_full_membership().await {
        Redundancy::Full
    } else {
        Redundancy::Reduced
    };
    let losses_before = world.difference_monitor.loss_count();
    let index = inject(world, difference, redundancy, &mut rng).await;
    wait_until_converged(world, index.unwrap_or(0), "after a difference in an idle cluster").await?;
    let is_harmless = redundancy == Redundancy::Full && !difference.aftermath.can_destroy_result();
    if is_harmless && world.difference_monitor.loss_count() > losses_before {
        return Err(format!(
            "{difference:?} needed an operator or an override, although no result was destroyed"
        ));
    }
    // An override is recorded before it takes effect, but the list of problems is updated only periodically.
    sleep(monitor::REPORT_DELAY_MAX).await;
    monitor::check_final_state(world);
    let finished = timeout(
        CONVERGENCE_TIMEOUT,
        world.write_until_success(vec![make_filler_write()]),
    )
    .await;
    finished.map_err(|_| "the cluster accepts no writes after a difference".to_owned())
}

async fn wait_until_converged(world: &World, index: u64, when: &str) -> Result<(), String> {
    let converging = async {
        while !world.has_all_members() || !monitor::is_converged(world, index) {
            sleep(4 * POLL_INTERVAL).await;
        }
    };
    let converged = timeout(CONVERGENCE_TIMEOUT, converging).await;
    converged.map_err(|_| format!("the nodes did not converge within {CONVERGENCE_TIMEOUT:?} {when}"))
}

/// Purges all probes from the logs, so that the later phases of the run never execute one.
pub async fn end_injection(world: &World) {
    if timeout(CONVERGENCE_TIMEOUT, purge_logs(world)).await.is_err() {
        world.fail("the nodes could not purge their logs after a difference".to_owned());
    }
}

async fn purge_logs(world: &World) {
    let index = world.write_until_success(vec![make_filler_write()]).await;
    for machine in &world.machines {
        loop {
            let node = machine.wait_running().await.node;
            let has_applied = node.wait_applied(index, REQUEST_TIMEOUT).await.is_ok();
            if has_applied && node.snapshots().take(Some(1)).await.is_ok() {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
