//! Restores old copies of data directories, and checks that no write is destroyed while a reachable node has it.
//!
//! This fault can make the cluster continue without acknowledged writes, which the other checkers never accept. It
//! therefore runs last, on the cluster that the other faults have left, and writes to a table of its own.
//!
//! | Fault | Required outcome |
//! | --- | --- |
//! | [`OldCopyFault::Witnessed`] | The cluster waits for the node that has the writes, and loses none. No node stops. |
//! | [`OldCopyFault::Unwitnessed`] | Each write is in the cluster, or can be recovered from a node that has stopped. |
//! | [`OldCopyFault::Staggered`] | The cluster continues from the newest copy. No node has the later writes. |
//!
//! Before that, each read replica starts from an old copy while the cluster keeps running, and must catch up.
//! Afterward, a cluster that is still complete is tested with [`leader_faults`].

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::request::{Statement, Value};
use store::member::{MemberKind, RecoveryMember};
use tokio::time::{sleep, timeout};

use super::{MACHINE_COUNT, POLL_INTERVAL_MS, RECOVERY_TIMEOUT, World};
use crate::conditions::LAN_BYTES_PER_SECOND;
use crate::machine::{Machine, VolumeSnapshot};
use crate::network::MachineId;
use crate::plan::OldCopyFault;
use crate::process::CrashKind;
use crate::rng::SeededRng;
use crate::{roles, sql};

mod leader_faults;

/// The time within which every running node must have stored the floors of a write, in the worst conditions.
const EVIDENCE_DELAY: Duration = Duration::from_secs(8);

/// How long the node with the last writes stays down. This outlasts every wait of a starting node.
const ABSENCE: Duration = Duration::from_secs(20);

impl World {
    /// Injects the seed's [`OldCopyFault`], unless the run has failed or a machine may still fail for another reason.
    pub(super) async fn check_old_copies(&self) {
        let Some(fault) = self.plan.old_copies else { return };
        let may_fail = |machine: &Machine| machine.has_any_corruption() || machine.recheck_page_corruption();
        let has_failed = !self.failures.lock().is_empty();
        if has_failed || self.is_all_corrupt() || self.has_clone() || self.machines.iter().any(may_fail) {
            return;
        }
        self.trace
            .record_line("sim", format_args!("restoring old copies: {fault:?}"));
        self.network
            .update_all_routes(|route| route.bytes_per_second = LAN_BYTES_PER_SECOND);
        let mut run = OldCopyRun {
            world: self,
            rng: SeededRng::new(self.plan.seed, "old copies"),
            next_id: 0,
            acknowledged: BTreeSet::new(),
            last_index: 0,
        };
        if let Err(error) = run.inject(fault).await {
            self.fail(format!("old copies ({fault:?}): {error}: {}", self.describe_nodes()));
            return;
        }
        for fault in self.plan.leader_faults {
            self.trace.record_line("sim", format_args!("leader fault: {fault:?}"));
            if let Err(error) = run.inject_leader_fault(*fault).await {
                self.fail(format!("leader fault ({fault:?}): {error}: {}", self.describe_nodes()));
                return;
            }
        }
    }
}

struct OldCopyRun<'w> {
    world: &'w World,
    rng: SeededRng,
    next_id: i64,
    /// The rows that must not be destroyed.
    acknowledged: BTreeSet<i64>,
    /// The log index of the latest acknowledged write.
    last_index: u64,
}

impl OldCopyRun<'_> {
    async fn inject(&mut self, fault: OldCopyFault) -> Result<(), String> {
        let create = Statement::new("CREATE TABLE IF NOT EXISTS copied(id INTEGER PRIMARY KEY)");
        within("create the table", self.world.write_until_success(vec![create])).await?;
        self.write_everywhere().await?;
        let world = self.world;
        for replica in world.machines.iter().filter(|machine| !world.plan.is_voter(machine.id)) {
            self.restore_replica(replica).await?;
        }
        match fault {
            OldCopyFault::Witnessed => self.restore_beside_witness().await,
            OldCopyFault::Unwitnessed => self.restore_all_but_one().await,
            OldCopyFault::Staggered => self.restore_all().await,
        }
    }

    async fn restore_replica(&mut self, replica: &Machine) -> Result<(), String> {
        self.world.counts.add("old copy of a read replica");
        let copy = take_copy(replica)?;
        self.write_everywhere().await?;
        replica.power_off(CrashKind::PowerLoss);
        replica.schedule_restore(copy);
        sleep(self.rng.millis(100, 2_000)).await;
        replica.power_on();
        self.write_everywhere().await?;
        self.check_every_node()
    }

    async fn restore_beside_witness(&mut self) -> Result<(), String> {
        let world = self.world;
        world.counts.add("old copy with a witness");
        let [restored, witness, holder] = self.shuffle_machines().map(|id| &world.machines[id]);
        let copy = take_copy(restored)?;
        self.maybe_restart_leader().await;
        // A witness that has only just been promoted must have stored its evidence too.
        let is_promoted = self.rng.one_in(2);
        if is_promoted {
            self.assign_role(witness, MemberKind::ReadReplica).await?;
        }
        self.write_everywhere().await?;
        sleep(EVIDENCE_DELAY).await;
        if is_promoted {
            self.write_everywhere().await?;
            self.assign_role(witness, MemberKind::Voter).await?;
        }
        witness.power_off(self.pick_crash());
        self.write_rows().await?;
        holder.power_off(self.pick_crash());
        restored.power_off(CrashKind::PowerLoss);
        restored.schedule_restore(copy);
        self.start_without(holder).await?;
        if timeout(ABSENCE, self.write_row()).await.is_ok() {
            return Err("an old copy completed a quorum, although a voter had the evidence".to_owned());
        }
        holder.power_on();
        self.write_everywhere().await?;
        self.check_every_node()
    }

    /// Changes the role of `machine`, and keeps the simulated operator from reverting that.
    async fn assign_role(&self, machine: &Machine, kind: MemberKind) -> Result<(), String> {
        machine.set_retiring(kind == MemberKind::ReadReplica);
        let assign = async {
            while !roles::change_role(self.world, machine, kind).await {
                sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
            }
        };
        within("change a role", assign).await
    }

    async fn restore_all_but_one(&mut self) -> Result<(), String> {
        let world = self.world;
        world.counts.add("old copies without a witness");
        // The restored nodes need a quorum, so the holder is a read replica unless there are three voters.
        let has_replica = world.plan.voters < MACHINE_COUNT;
        let first_holder = if has_replica { world.plan.voters } else { 0 };
        let holder = &world.machines[first_holder + self.rng.index(MACHINE_COUNT - first_holder)];
        let mut copies = Vec::new();
        for machine in world.machines.iter().filter(|machine| machine.id != holder.id) {
            copies.push((machine, take_copy(machine)?));
        }
        // The restored nodes reuse the terms of these elections.
        self.maybe_restart_leader().await;
        self.maybe_restart_leader().await;
        self.write_everywhere().await?;
        // A power loss can make a node forget that its last entries are committed, until it has stored their floors.
        // A read replica never stores them.
        let crash = if has_replica {
            CrashKind::Kill
        } else {
            self.pick_crash()
        };
        if crash == CrashKind::PowerLoss {
            sleep(EVIDENCE_DELAY).await;
        }
        holder.power_off(crash);
        for (machine, copy) in copies {
            machine.power_off(CrashKind::PowerLoss);
            machine.schedule_restore(copy);
        }
        self.start_without(holder).await?;
        self.maybe_restart_leader().await;
        self.write_rows().await?;
        if self.rng.one_in(2) {
            self.compact_past_holder().await?;
        }
        world.machines.iter().for_each(Machine::allow_last_copy_stop);
        holder.power_on();
        // The two histories conflict, so either some node stops, or writes are missing.
        let stopped = wait_until("stop any node", || world.machines.iter().any(Machine::has_last_copy)).await;
        let rows = self.recover_every_node().await?;
        match Vec::from_iter(self.acknowledged.difference(&rows)).as_slice() {
            [] => stopped,
            lost => Err(format!("no node has the acknowledged rows {lost:?}")),
        }
    }

    async fn restore_all(&mut self) -> Result<(), String> {
        let world = self.world;
        world.counts.add("old copies of all nodes");
        let mut order = self.shuffle_machines();
        // A read replica cannot be elected, so the newest copy must be a voter's.
        order.sort_by_key(|id| world.plan.is_voter(*id));
        let mut copies = Vec::new();
        let mut in_newest_copy = BTreeSet::new();
        for machine in order.map(|id| &world.machines[id]) {
            copies.push((machine, take_copy(machine)?));
            in_newest_copy.clone_from(&self.acknowledged);
            self.write_everywhere().await?;
            sleep(EVIDENCE_DELAY).await;
        }
        self.acknowledged = in_newest_copy;
        for (machine, copy) in copies {
            machine.power_off(CrashKind::PowerLoss);
            machine.schedule_restore(copy);
        }
        for id in self.shuffle_machines() {
            world.machines[id].power_on();
            sleep(self.rng.millis(0, 5_000)).await;
        }
        self.write_everywhere().await?;
        self.check_every_node()
    }

    fn shuffle_machines(&mut self) -> [MachineId; MACHINE_COUNT] {
        let mut ids = std::array::from_fn(|id| id);
        for last in 1..MACHINE_COUNT {
            ids.swap(last, self.rng.index(last + 1));
        }
        ids
    }

    fn pick_crash(&mut self) -> CrashKind {
        *self.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss])
    }

    async fn maybe_restart_leader(&mut self) {
        if let Some((_, leader)) = self.world.leader()
            && self.rng.one_in(2)
        {
            leader.process.crash_now(self.pick_crash());
            sleep(self.rng.millis(100, 3_000)).await;
        }
    }

    /// Starts all machines except `absent`, in a random order.
    async fn start_without(&mut self, absent: &Machine) -> Result<(), String> {
        for id in self.shuffle_machines().into_iter().filter(|id| *id != absent.id) {
            let machine = &self.world.machines[id];
            sleep(self.rng.millis(0, 2_000)).await;
            machine.power_on();
            within("restart a node", machine.wait_running()).await?;
        }
        Ok(())
    }

    async fn write_row(&mut self) {
        self.next_id += 1;
        let insert = Statement::new(format!("INSERT OR IGNORE INTO copied VALUES({})", self.next_id));
        self.last_index = self.world.write_until_success(vec![insert]).await;
        self.acknowledged.insert(self.next_id);
    }

    async fn write_rows(&mut self) -> Result<(), String> {
        for _ in 0..self.rng.between(1, 5) {
            within("write a row", self.write_row()).await?;
        }
        Ok(())
    }

    /// Writes a few rows, and waits until every node has applied them.
    async fn write_everywhere(&mut self) -> Result<(), String> {
        self.write_rows().await?;
        for machine in &self.world.machines {
            self.wait_until_current(machine).await?;
        }
        Ok(())
    }

    /// Waits until `machine` has applied the latest acknowledged write.
    async fn wait_until_current(&self, machine: &Machine) -> Result<(), String> {
        let running = within("restart a node", machine.wait_running()).await?;
        let applied = running.node.wait_applied(self.last_index, RECOVERY_TIMEOUT).await;
        applied.map_err(|error| format!("{} did not catch up: {error}", machine.name))?;
        Ok(())
    }

    /// Purges the running nodes' logs beyond the end of the holder's log, so that the holder needs a snapshot.
    async fn compact_past_holder(&mut self) -> Result<(), String> {
        // This is more than the holder can have appended since the copies were taken.
        for _ in 0..30 {
            within("write a row", self.write_row()).await?;
        }
        for running in self.world.machines.iter().filter_map(Machine::running) {
            // A node that is catching up may have nothing to purge.
            let _ = within("take a snapshot", running.node.snapshots().take(Some(1))).await?;
        }
        Ok(())
    }

    /// Checks that every node has every acknowledged row.
    fn check_every_node(&self) -> Result<(), String> {
        self.world
            .machines
            .iter()
            .try_for_each(|machine| self.check_node(machine))
    }

    fn check_node(&self, machine: &Machine) -> Result<(), String> {
        let rows = read_rows(machine)?;
        let lost = Vec::from_iter(self.acknowledged.difference(&rows));
        if !lost.is_empty() {
            return Err(format!("{} has lost the acknowledged rows {lost:?}", machine.name));
        }
        Ok(())
    }

    /// Recovers each node as a cluster of its own, as an operator would, and returns their combined rows.
    async fn recover_every_node(&self) -> Result<BTreeSet<i64>, String> {
        let machines = &self.world.machines;
        // Recovery rejects a quarantined node, e.g. an old copy with a torn load. The other nodes must have all rows.
        let mut recoverable = Vec::new();
        for machine in machines {
            if !may_restart_in_quarantine(machine) {
                recoverable.push(machine);
            }
            machine.power_off(CrashKind::Kill);
        }
        let mut rows = BTreeSet::new();
        for machine in recoverable {
            *machine.recovery.lock() = Some(vec![RecoveryMember {
                name: machine.name.clone(),
                address: machine.address.clone(),
                voter: true,
                discard_from: None,
            }]);
            machine.power_on();
            let running = within("recover a node", machine.wait_running()).await?;
            let ready = running.node.wait_ready(RECOVERY_TIMEOUT).await;
            ready.map_err(|error| format!("could not recover {}: {error}", machine.name))?;
            rows.extend(read_rows(machine)?);
        }
        Ok(rows)
    }
}

/// Runs the step `what`, and fails if it takes longer than [`RECOVERY_TIMEOUT`].
async fn within<T>(what: &str, step: impl Future<Output = T>) -> Result<T, String> {
    let done = timeout(RECOVERY_TIMEOUT, step).await;
    done.map_err(|_| format!("could not {what} within {RECOVERY_TIMEOUT:?}"))
}

/// Like [`within`], for a step that is complete once `is_done` returns true.
async fn wait_until(what: &str, is_done: impl Fn() -> bool) -> Result<(), String> {
    let polling = async {
        while !is_done() {
            sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    };
    within(what, polling).await
}

/// Returns whether the node is in quarantine, or may enter it if it crashes now. A node cannot verify a staged load if
/// its log ends before the last entry that it has applied.
fn may_restart_in_quarantine(machine: &Machine) -> bool {
    let Some(running) = machine.running() else {
        return false;
    };
    let status = running.node.status();
    let may_tear_load = running.files.has_staged_loads() && status.flushed < status.applied.index;
    may_tear_load || running.node.integrity().check_quarantine().is_err()
}

fn take_copy(machine: &Machine) -> Result<VolumeSnapshot, String> {
    let copy = machine.take_volume_snapshot();
    copy.map_err(|error| format!("could not copy {}: {error}", machine.name))
}

fn read_rows(machine: &Machine) -> Result<BTreeSet<i64>, String> {
    let running = machine.running().ok_or_else(|| format!("{} is down", machine.name))?;
    let results = sql::run_queries(&running.node, &[Statement::new("SELECT id FROM copied")])?;
    let to_id = |value| if let Value::Integer(id) = value { Some(id) } else { None };
    Ok(results.into_iter().flatten().flatten().filter_map(to_id).collect())
}
