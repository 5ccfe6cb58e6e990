//! The nemesis injects random faults, chosen according to the seed's fault profile.
//!
//! Most faults are healed later by a background task, so faults can overlap. For example, a node can lose power while
//! the leader is isolated. Faults that destroy data are injected only when the whole cluster is healthy, because losing
//! two of three copies would legitimately lose acknowledged writes.

use std::sync::Arc;
use std::time::Duration;

use store::member::{Leadership, MemberKind};

use crate::bit_rot::CorruptionKind;
use crate::differences::Redundancy;
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::operations::load;
use crate::plan::{SimFault, SimWorkload, corrupts_database};
use crate::process::CrashKind;
use crate::release::Release;
use crate::rng::SeededRng;
use crate::world::World;
use crate::{clones, differences, page_corruption, poison, recovery, rejoin, removal, resume, roles, takeover};

/// Timeout for an operation that the nemesis triggers or waits for, such as a snapshot, a leadership transfer or an
/// election.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for a graceful shutdown. The timeout is long because the process may be paused during the shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);

/// Poll interval while waiting for an election.
const ELECTION_POLL_INTERVAL: Duration = Duration::from_micros(500);

/// The offsets by which [`SimFault::WrongClock`] sets the leader's clock ahead, in microseconds: 30 seconds or one
/// year.
const WRONG_CLOCK_OFFSETS_US: [i64; 2] = [30_000_000, 365 * 24 * 3600 * 1_000_000];

/// How long [`Nemesis::stall_apply`] keeps a node from applying entries. The duration exceeds every timeout of the
/// server and its clients, to check that no timeout rolls back a committed entry (invariant D13).
const STALL_DURATION: Duration = Duration::from_secs(32);

/// Number of additional draws, before each fault, that count only if they pick a fault that corrupts a database. These
/// faults need three voters, a healthy cluster and no import in progress, so most draws of them have no effect. Higher
/// weights would make all other faults rarer.
const EXTRA_CORRUPTION_DRAWS: u32 = 2;

/// Injects faults until the fault phase ends.
pub struct Nemesis {
    world: Arc<World>,
    rng: SeededRng,
    /// The RNG for `/boot` imports.
    boot_rng: SeededRng,
    /// The RNG for the [`EXTRA_CORRUPTION_DRAWS`].
    corruption_rng: SeededRng,
}

impl Nemesis {
    /// Creates the nemesis for `world`.
    pub fn new(world: Arc<World>) -> Nemesis {
        let rng = SeededRng::new(world.plan.seed, "nemesis");
        let boot_rng = SeededRng::new(world.plan.seed, "boots");
        let corruption_rng = SeededRng::new(world.plan.seed, "corruption");
        Nemesis {
            world,
            rng,
            boot_rng,
            corruption_rng,
        }
    }

    /// Injects faults until the fault phase ends.
    pub async fn run(mut self) {
        while self.world.is_fault_phase() {
            let pause = self.rng.millis(10, self.world.plan.fault_interval_max_ms);
            self.world
                .sleep_scaled(pause * self.world.plan.conditions.slowness())
                .await;
            for _ in 0..EXTRA_CORRUPTION_DRAWS {
                let fault = self.corruption_rng.weighted(&self.world.plan.faults);
                if corrupts_database(fault) {
                    self.inject_fault(fault).await;
                }
            }
            let fault = self.rng.weighted(&self.world.plan.faults);
            self.inject_fault(fault).await;
        }
    }

    async fn inject_fault(&mut self, fault: SimFault) {
        let machine = self.rng.index(self.world.machines.len());
        match fault {
            SimFault::Kill => self.crash_process(machine, CrashKind::Kill, "kill"),
            SimFault::Restart => self.restart_gracefully(machine),
            SimFault::PowerLoss => self.crash_process(machine, CrashKind::PowerLoss, "power loss"),
            SimFault::Blackout => self.cut_all_power(),
            SimFault::Isolation => self.partition_machine(machine, true),
            SimFault::OneWayPartition => self.partition_machine(machine, false),
            SimFault::SlowRoute => self.slow_down_route(machine),
            SimFault::ConnectionReset => {
                self.record_fault("reset", machine);
                let other = self.pick_other_machine(machine);
                self.world.network.reset_streams(machine, other);
            }
            SimFault::ClockJump => self.jump_clock(machine),
            SimFault::ClockDrift => self.drift_clock(machine),
            SimFault::Pause => self.pause_process(machine),
            SimFault::BitRot => self.corrupt_log(machine, CorruptionKind::BitFlips).await,
            SimFault::DiskError => self.inject_disk_error(machine),
            SimFault::SlowDisk => self.slow_down_disk(machine),
            SimFault::Snapshot => self.trigger_snapshot(machine).await,
            SimFault::LeadershipTransfer => self.transfer_leadership().await,
            SimFault::Replacement => self.replace_nodes(&[machine]).await,
            SimFault::ShrinkToLeader => self.shrink_cluster_to_leader().await,
            SimFault::DisruptedElection => self.disrupt_election().await,
            SimFault::DiskLoss => self.wipe_disk(machine).await,
            SimFault::WalLoss => self.truncate_wal(machine).await,
            SimFault::PageBitRot => self.corrupt_pages(machine, CorruptionKind::BitFlips).await,
            SimFault::Difference => self.inject_difference().await,
            SimFault::ReleaseChange => self.change_release(machine),
            SimFault::MisdirectedWrite => self.corrupt_log(machine, CorruptionKind::MisdirectedWrite).await,
            SimFault::MisdirectedPageWrite => self.corrupt_pages(machine, CorruptionKind::MisdirectedWrite).await,
            SimFault::ClonedDirectory => self.clone_directory(machine).await,
            SimFault::WrongClock => self.skew_leader_clock(),
            SimFault::FullDisk => self.fill_disk(machine),
            SimFault::Recovery => self.force_disaster_recovery(machine).await,
            SimFault::Poison => self.inject_poison_or_read_crash(machine).await,
            SimFault::StalledLeader => self.stall_leader_apply(),
            SimFault::LeaderRemoval => self.remove_leader().await,
            SimFault::InterruptedRemoval => self.interrupt_removal(machine).await,
            SimFault::RoleChange => self.change_role(machine).await,
            SimFault::HungDisk => self.hang_leader_disk(),
            SimFault::LargePacketLoss => self.drop_large_packets(),
            SimFault::InterruptedTransfer => self.interrupt_transfer(machine).await,
            SimFault::SlowApply => self.slow_down_apply(machine).await,
            SimFault::ClusterPause => self.pause_cluster().await,
            SimFault::OpenFileCorruption => {
                if self.can_lose_one_node().await {
                    page_corruption::corrupt_open_file(&self.world, machine, &mut self.rng);
                }
            }
        }
    }

    fn record_fault(&self, kind: &'static str, machine: MachineId) {
        self.world.counts.add(kind);
        self.world
            .trace
            .record_line(&self.world.machines[machine].name, format_args!("fault: {kind}"));
    }

    /// Crashes a process immediately, or during one of its next disk operations.
    fn crash_process(&mut self, machine: MachineId, crash: CrashKind, kind: &'static str) {
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault(kind, machine);
        if self.rng.one_in(3) {
            running.process.crash_now(crash);
        } else {
            running.process.crash_after(self.rng.below(40), crash);
        }
    }

    /// Restarts a machine on the other release: an upgrade from the current release to the simulated next one, or a
    /// downgrade back. If some machine has already been upgraded, it is chosen instead of `machine` half the time, to
    /// force a downgrade.
    fn change_release(&mut self, machine: MachineId) {
        let is_next = |machine: &MachineId| {
            let running = self.world.machines[*machine].running();
            running.is_some_and(|running| running.process.release() == Release::Next)
        };
        let upgraded = (0..self.world.machines.len()).find(is_next);
        let machine = match upgraded {
            Some(upgraded) if self.rng.one_in(2) => upgraded,
            _ => machine,
        };
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault("change of release", machine);
        self.world.machines[machine].schedule_release_change();
        running
            .process
            .crash_now(*self.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]));
    }

    /// Shuts a process down gracefully, as on SIGTERM: the node transfers leadership and closes, and the process exits.
    fn restart_gracefully(&mut self, machine: MachineId) {
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault("orderly restart", machine);
        let crash = *self.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]);
        let world = self.world.clone();
        tokio::spawn(async move {
            let RunningNode {
                process,
                node,
                crash_guard: guard,
                ..
            } = running;
            guard.expect_exit();
            if node.is_leader(Leadership::Elected) {
                // Ignore a failed transfer. A node that is the only voter or is partitioned must still shut down.
                let _ = tokio::time::timeout(
                    OPERATION_TIMEOUT,
                    node.handover().transfer_leadership(None, OPERATION_TIMEOUT),
                )
                .await;
            }
            let is_closed = tokio::time::timeout(SHUTDOWN_TIMEOUT, node.shutdown()).await.is_ok();
            if !is_closed && process.is_alive() {
                world.fail(format!("{} did not shut down gracefully in time", process.name));
            }
            process.crash_now(crash);
        });
    }

    /// Cuts the power to all machines, either immediately or each within its next few disk operations.
    fn cut_all_power(&mut self) {
        self.record_fault("blackout", 0);
        let is_immediate = self.rng.one_in(2);
        for machine in &self.world.machines {
            let Some(running) = machine.running() else { continue };
            if is_immediate {
                running.process.crash_now(CrashKind::PowerLoss);
            } else {
                running.process.crash_after(self.rng.below(4), CrashKind::PowerLoss);
            }
        }
    }

    fn pick_other_machine(&mut self, machine: MachineId) -> MachineId {
        let machines = self.world.machines.len();
        (machine + 1 + self.rng.index(machines - 1)) % machines
    }

    /// Temporarily partitions a machine. If `is_full` is true, the machine is isolated from all peers. Otherwise, only
    /// its traffic to one random peer is blocked.
    fn partition_machine(&mut self, machine: MachineId, is_full: bool) {
        self.record_fault(if is_full { "isolation" } else { "one-way cut" }, machine);
        let mut routes = Vec::new();
        if is_full {
            for other in (0..self.world.machines.len()).filter(|other| *other != machine) {
                routes.extend([(machine, other), (other, machine)]);
            }
        } else {
            let other = self.pick_other_machine(machine);
            routes.push((machine, other));
        }
        for (from, to) in &routes {
            self.world
                .network
                .update_route(*from, *to, |route| route.is_partitioned = true);
        }
        let pause = self.rng.millis(100, 4000);
        let world = self.world.clone();
        tokio::spawn(async move {
            tokio::time::sleep(pause).await;
            for (from, to) in routes {
                world
                    .network
                    .update_route(from, to, |route| route.is_partitioned = false);
            }
        });
    }

    fn slow_down_route(&mut self, machine: MachineId) {
        self.record_fault("slow route", machine);
        let other = self.pick_other_machine(machine);
        self.slow_down_route_to(machine, other);
    }

    fn slow_down_route_to(&mut self, machine: MachineId, other: MachineId) {
        let slowdown = u32::try_from(self.rng.between(5, 60)).unwrap_or(5);
        self.world
            .network
            .update_route(machine, other, |route| route.slowdown = slowdown);
        let pause = self.rng.millis(200, 4000);
        let world = self.world.clone();
        tokio::spawn(async move {
            tokio::time::sleep(pause).await;
            world.network.update_route(machine, other, |route| route.slowdown = 1);
        });
    }

    fn jump_clock(&mut self, machine: MachineId) {
        self.record_fault("clock jump", machine);
        let error = i64::try_from(self.rng.below(20_000_000)).unwrap_or(0) - 10_000_000;
        self.world.machines[machine].clock.jump(error);
    }

    /// Sets the leader's clock far ahead, and corrects it after a while. In half of the cases, the leader is killed
    /// before its clock is corrected.
    fn skew_leader_clock(&mut self) {
        let Some((machine, running)) = self.world.leader() else {
            return;
        };
        self.record_fault("wrong clock", machine);
        let ahead = *self.rng.pick(&WRONG_CLOCK_OFFSETS_US);
        let fails_over = self.rng.one_in(2);
        let first = self.rng.millis(300, 4000);
        let then = self.rng.millis(300, 4000);
        self.world.machines[machine].clock.jump(ahead);
        let world = self.world.clone();
        tokio::spawn(async move {
            tokio::time::sleep(first).await;
            if fails_over {
                running.process.crash_now(CrashKind::Kill);
                tokio::time::sleep(then).await;
            }
            world.machines[machine].clock.jump(0);
        });
    }

    /// Makes a clock run up to 5% fast or slow.
    fn drift_clock(&mut self, machine: MachineId) {
        self.record_fault("clock drift", machine);
        let drift = i64::try_from(self.rng.below(100_000)).unwrap_or(0) - 50_000;
        self.world.machines[machine].clock.set_drift(drift);
    }

    /// Pauses a process: incoming data waits, fsyncs do not complete, and nothing is sent.
    fn pause_process(&mut self, machine: MachineId) {
        self.record_fault("pause", machine);
        self.world.pause_machine(machine, self.rng.millis(50, 4000));
    }

    async fn pause_cluster(&mut self) {
        self.record_fault("pause of all nodes", 0);
        let pause = self.rng.millis(1_000, 8_000);
        self.world.pause_all(pause, &mut self.rng).await;
    }

    /// Hands over to a follower that is still applying its log; see [`takeover`].
    async fn slow_down_apply(&mut self, machine: MachineId) {
        self.record_fault("slow apply", machine);
        if let Some(takeover) = takeover::transfer_to_slow_follower(&self.world, &mut self.rng).await {
            takeover::check_weak_read(&self.world, &takeover).await;
        }
    }

    /// Crashes a process, and corrupts its Raft log or SQLite's WAL before the next start. The node must either report
    /// the corruption, in which case its data is replaced, or not need the corrupt data.
    ///
    /// Only one machine is affected at a time. An acknowledged write may be stored on only two of the three voters, so
    /// corrupting two machines could legitimately lose the write.
    async fn corrupt_log(&mut self, machine: MachineId, corruption: CorruptionKind) {
        if !self.can_lose_one_node().await {
            return;
        }
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        let kind = match corruption {
            CorruptionKind::BitFlips => "bit rot",
            CorruptionKind::MisdirectedWrite => "misdirected write",
        };
        self.record_fault(kind, machine);
        self.world.machines[machine].schedule_log_corruption(corruption);
        running
            .process
            .crash_now(*self.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]));
    }

    /// Crashes a process during its next checkpoint, and truncates the WAL within the frames that the checkpoint
    /// copies. The node must either detect the truncation or not need the lost frames.
    async fn truncate_wal(&mut self, machine: MachineId) {
        if !self.can_lose_one_node().await {
            return;
        }
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault("lost WAL", machine);
        self.world.machines[machine].schedule_wal_truncation();
        let crash = *self.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]);
        running.files.schedule_crash_in_checkpoint(self.rng.below(30), crash);
        if tokio::time::timeout(OPERATION_TIMEOUT, running.process.crashed())
            .await
            .is_err()
        {
            running.process.crash_now(crash);
        }
    }

    /// Returns whether the cluster can tolerate losing one node's data: all members are present, no node has pending or
    /// injected corruption, and no process is running on a cloned data directory.
    async fn can_lose_one_node(&self) -> bool {
        let is_any_corrupt = self.world.machines.iter().any(|machine| machine.has_any_corruption());
        // A process on a cloned data directory may temporarily be a member, and could send its database to other nodes.
        let is_any_retiring = self.world.machines.iter().any(|machine| machine.is_retiring());
        !is_any_corrupt && !is_any_retiring && !self.world.has_clone() && self.world.wait_for_full_membership().await
    }

    /// Crashes a process, and corrupts pages of its database file before the next start. The node must either detect
    /// the corruption or not need the pages.
    async fn corrupt_pages(&mut self, machine: MachineId, corruption: CorruptionKind) {
        if !self.can_lose_one_node().await || !self.world.can_corrupt_database() {
            return;
        }
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        let kind = match corruption {
            CorruptionKind::BitFlips => "page rot",
            CorruptionKind::MisdirectedWrite => "misdirected page",
        };
        self.record_fault(kind, machine);
        self.world.record_corruption();
        self.world.machines[machine].schedule_page_corruption(corruption);
        running
            .process
            .crash_now(*self.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]));
    }

    /// Sends a write that has another result on some nodes; see [`differences`].
    async fn inject_difference(&mut self) {
        let redundancy = if self.can_lose_one_node().await {
            Redundancy::Full
        } else {
            Redundancy::Reduced
        };
        differences::inject_random(&self.world, redundancy, &mut self.rng).await;
    }

    /// Makes an upcoming write, fsync or file creation fail. The node is then allowed to stop, and its machine loses
    /// power when the node stops.
    fn inject_disk_error(&mut self, machine: MachineId) {
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault("disk error", machine);
        running.process.allow_stop();
        let count = self.rng.below(20);
        match self.rng.below(4) {
            0 => running.disk.fail_writes_after(count),
            1 => running.disk.fail_syncs_after(count),
            2 => running.disk.fail_creates_after(self.rng.below(2)),
            _ => running.files.fail_syncs_after(self.rng.below(3)),
        }
    }

    /// Temporarily fills the disk that stores SQLite's files. The node must wait for free space, and results must be
    /// unaffected.
    fn fill_disk(&mut self, machine: MachineId) {
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault("full disk", machine);
        running.files.fill_disk();
        let pause = self.rng.millis(100, 4000);
        tokio::spawn(async move {
            tokio::time::sleep(pause).await;
            running.files.free_disk_space();
        });
    }

    /// Keeps the leader from applying the entries that it commits. The other nodes apply those entries and expose them
    /// to reads and change feeds, so the entries must never be rolled back.
    fn stall_leader_apply(&mut self) {
        if let Some((leader, _)) = self.world.leader() {
            self.stall_apply(leader);
        }
    }

    /// Keeps a node from applying entries for [`STALL_DURATION`], by filling the disk that stores SQLite's files. Does
    /// nothing if the fault phase would end before the stall does.
    fn stall_apply(&mut self, machine: MachineId) {
        let has_time = self.world.fault_phase_elapsed() + STALL_DURATION < self.world.plan.fault_phase;
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        if !has_time {
            return;
        }
        self.record_fault("stalled apply", machine);
        running.files.fill_disk();
        tokio::spawn(async move {
            tokio::time::sleep(STALL_DURATION).await;
            running.files.free_disk_space();
        });
    }

    /// Removes the leader from the cluster, and wipes its disk. The leader's traffic to the other nodes is delayed, so
    /// that it acknowledges writes while it waits for a successor. Those writes must survive, even if no remaining node
    /// can apply them for a long time.
    async fn remove_leader(&mut self) {
        let Some((leader, _)) = self.world.leader() else {
            return;
        };
        if self.world.plan.voters <= 1 {
            return;
        }
        if !self.can_lose_one_node().await {
            return;
        }
        self.record_fault("leader removal", leader);
        let is_stalling = self.rng.one_in(4);
        for other in (0..self.world.machines.len()).filter(|other| *other != leader) {
            self.slow_down_route_to(leader, other);
            if is_stalling {
                self.stall_apply(other);
            }
        }
        self.remove_and_wipe(leader, &[leader]).await;
    }

    /// Crashes the leader while it removes the follower on `machine`; see [`rejoin`].
    async fn interrupt_removal(&mut self, machine: MachineId) {
        if !self.can_lose_one_node().await {
            return;
        }
        let Some((_, leader)) = self.world.leader().filter(|(leader, _)| *leader != machine) else {
            return;
        };
        self.record_fault("interrupted removal", machine);
        let crash_delay = self.rng.millis(0, 10);
        rejoin::rejoin_during_removal(&self.world, &leader, machine, crash_delay).await;
    }

    /// Makes the leader send its database to the follower on `machine`, and interrupts the transfer; see [`resume`].
    async fn interrupt_transfer(&mut self, machine: MachineId) {
        if let Some((leader, _)) = self.world.leader().filter(|(leader, _)| *leader != machine) {
            self.record_fault("interrupted transfer", machine);
            resume::interrupt_transfer(&self.world, leader, machine, &mut self.rng).await;
        }
    }

    /// Temporarily makes log fsyncs take up to a second.
    fn slow_down_disk(&mut self, machine: MachineId) {
        self.record_fault("slow disk", machine);
        let slowdown = u32::try_from(self.rng.between(10, 400)).unwrap_or(10);
        self.world.machines[machine].clock.set_sync_slowdown(slowdown);
        let pause = self.rng.millis(200, 4000);
        let world = self.world.clone();
        tokio::spawn(async move {
            tokio::time::sleep(pause).await;
            world.machines[machine].clock.set_sync_slowdown(1);
        });
    }

    /// Blocks the leader's fsyncs for about as long as it takes the leader to notice, or for longer.
    fn hang_leader_disk(&mut self) {
        let Some((machine, _)) = self.world.leader() else {
            return;
        };
        self.record_fault("hung disk", machine);
        self.world.machines[machine]
            .clock
            .stall_syncs(self.rng.millis(8_000, 20_000));
    }

    /// Drops the leader's large packets for about as long as it takes the leader to notice, or for longer.
    fn drop_large_packets(&mut self) {
        let Some((machine, _)) = self.world.leader() else {
            return;
        };
        self.record_fault("large packet loss", machine);
        let world = self.world.clone();
        let pause = self.rng.millis(8_000, 20_000);
        tokio::spawn(async move {
            let set_dropping = |is_dropping| {
                for other in 0..world.machines.len() {
                    let network = &world.network;
                    network.update_route(machine, other, |route| route.drops_large_packets = is_dropping);
                }
            };
            set_dropping(true);
            tokio::time::sleep(pause).await;
            set_dropping(false);
        });
    }

    async fn trigger_snapshot(&mut self, machine: MachineId) {
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault("snapshot", machine);
        let trailing = self.rng.below(10);
        let compaction = async {
            match trailing {
                // As on a full disk, purge whole segments and delete their files.
                7.. => running.node.storage().compact_log().await,
                _ => running.node.snapshots().take(Some(trailing)).await.map(drop),
            }
        };
        let made = tokio::time::timeout(OPERATION_TIMEOUT, compaction).await;
        match self.rng.below(6) {
            // Lose power right after the log was purged, to check that SQLite's data was made durable before the purge
            // (invariant D6).
            0 => self.crash_process(machine, CrashKind::PowerLoss, "power loss"),
            1 => self.cut_all_power(),
            _ => {}
        }
        if let Ok(Err(error)) = made
            && running.process.is_alive()
            && !running.process.may_stop()
        {
            self.world.trace.record_line(
                &self.world.machines[machine].name,
                format_args!("snapshot failed: {error}"),
            );
        }
    }

    async fn transfer_leadership(&mut self) {
        let Some((machine, running)) = self.world.leader() else {
            return;
        };
        self.record_fault("transfer", machine);
        let target = if self.rng.one_in(2) {
            Some(self.pick_other_machine(machine))
        } else {
            None
        };
        let target = target.map(|target| self.world.machines[target].name.clone());
        let transfer = running
            .node
            .handover()
            .transfer_leadership(target.as_deref(), OPERATION_TIMEOUT);
        if let Ok(result) = tokio::time::timeout(OPERATION_TIMEOUT, transfer).await {
            let summary = result.map_or_else(|error| error.to_string(), |()| "done".to_owned());
            self.world
                .trace
                .record_line("ops", format_args!("transfer to {target:?}: {summary}"));
        }
    }

    /// Crashes a process and clones its data directory before it restarts. A second process starts on the clone,
    /// immediately or much later.
    async fn clone_directory(&mut self, machine: MachineId) {
        if !self.can_lose_one_node().await {
            return;
        }
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault("copied directory", machine);
        self.world.machines[machine].clone_request.lock().is_pending = true;
        running.process.crash_now(CrashKind::Kill);
        let rng = SeededRng::new(self.rng.next_u64(), "copy");
        tokio::spawn(clones::run_clone(self.world.clone(), machine, rng));
    }

    /// Crashes all processes and wipes `machine`. The other machines then perform disaster recovery without it.
    async fn force_disaster_recovery(&mut self, machine: MachineId) {
        if self.can_lose_one_node().await {
            self.record_fault("recovery", machine);
            recovery::start_disaster_recovery(&self.world, &[machine], &mut self.rng);
        }
    }

    /// Injects one of three faults:
    ///
    /// * A poisoned request, which crashes each leader that executes it (see [`poison`]).
    /// * A poisoned entry, which commits and then crashes only `machine`.
    /// * A one-time crash on a page read, which the node must not mistake for a poisoned entry.
    async fn inject_poison_or_read_crash(&mut self, machine: MachineId) {
        if self.rng.one_in(3) {
            if let Some(running) = self.world.machines[machine].running() {
                self.record_fault("crash during a read", machine);
                running.files.schedule_crash_on_read();
            }
        } else if self.can_lose_one_node().await {
            if self.rng.one_in(2) {
                self.record_fault("poisoned request", machine);
                let rng = SeededRng::new(self.rng.next_u64(), "poison");
                tokio::spawn(poison::send_poisoned_request(self.world.clone(), rng));
            } else {
                self.record_fault("poisoned entry", machine);
                tokio::spawn(poison::inject_poisoned_entry(self.world.clone(), machine));
            }
        }
    }

    /// Crashes the leader, isolates the new leader as soon as it is elected, and crashes all remaining nodes, including
    /// the nodes that voted for the new leader. This exposes votes that were not fsynced.
    async fn disrupt_election(&mut self) {
        let Some((old, running)) = self.world.leader() else {
            return;
        };
        self.record_fault("disrupted election", old);
        running
            .process
            .crash_now(*self.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]));
        let elected = tokio::time::timeout(OPERATION_TIMEOUT, async {
            loop {
                if let Some((leader, _)) = self.world.leader() {
                    return leader;
                }
                tokio::time::sleep(ELECTION_POLL_INTERVAL).await;
            }
        });
        let Ok(leader) = elected.await else { return };
        self.partition_machine(leader, true);
        let voters = (0..self.world.machines.len()).filter(|voter| ![leader, old].contains(voter));
        for voter in voters.collect::<Vec<_>>() {
            if let Some(running) = self.world.machines[voter].running() {
                running
                    .process
                    .crash_now(*self.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]));
            }
        }
    }

    /// Removes all nodes except the leader from the cluster. The simulated operator adds their machines again later.
    async fn shrink_cluster_to_leader(&mut self) {
        // Keep the leader, because it is the node that performs the removals.
        let Some((leader, _)) = self.world.leader() else { return };
        let others = (0..self.world.machines.len()).filter(|other| *other != leader);
        self.replace_nodes(&others.collect::<Vec<_>>()).await;
    }

    /// Wipes a machine's disk while its node is still a cluster member.
    async fn wipe_disk(&mut self, machine: MachineId) {
        if !self.can_lose_one_node().await {
            return;
        }
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        self.record_fault("disk loss", machine);
        running.process.crash_now(CrashKind::Wipe);
    }

    /// Gives a machine the other role while further faults are injected. The simulated operator later reverts that.
    async fn change_role(&mut self, machine: MachineId) {
        if !self.can_lose_one_node().await {
            return;
        }
        self.record_fault("role change", machine);
        self.world.machines[machine].set_retiring(true);
        if let Some((leader, _)) = self.world.leader()
            && self.rng.one_in(2)
        {
            self.crash_process(leader, CrashKind::PowerLoss, "power loss");
        }
        let kind = if self.world.plan.is_voter(machine) {
            MemberKind::ReadReplica
        } else {
            MemberKind::Voter
        };
        let pause = self.rng.millis(0, 4000);
        let world = self.world.clone();
        tokio::spawn(async move {
            roles::change_role(&world, &world.machines[machine], kind).await;
            tokio::time::sleep(pause).await;
            world.machines[machine].set_retiring(false);
        });
    }

    /// Replaces the followers on `machines`; see [`Self::remove_and_wipe`].
    async fn replace_nodes(&mut self, machines: &[MachineId]) {
        // Two overlapping replacements could wipe two of the three voters, which may have the only copies of a write.
        if !self.can_lose_one_node().await {
            return;
        }
        let Some((leader, _)) = self.world.leader().filter(|(leader, _)| !machines.contains(leader)) else {
            return;
        };
        let kind = if machines.len() > 1 {
            "replacement of all followers"
        } else {
            "replacement"
        };
        self.record_fault(kind, machines[0]);
        self.remove_and_wipe(leader, machines).await;
    }

    /// Removes the nodes on `machines` from the cluster, and wipes each machine whose removal is confirmed.
    /// The simulated operator later adds the wiped machines as new nodes. If only the leader remains, a `/boot` import
    /// may run on the leader in between.
    async fn remove_and_wipe(&mut self, leader: MachineId, machines: &[MachineId]) {
        for machine in machines {
            self.world.machines[*machine].set_retiring(true);
        }
        let mut removed = 0;
        for machine in machines {
            if !removal::remove_member(&self.world, &self.world.machines[*machine].name).await {
                break;
            }
            removed += 1;
        }
        let (removed, kept) = machines.split_at(removed);
        for machine in kept {
            self.world.machines[*machine].set_retiring(false);
        }
        if machines.len() > 1 {
            // Run as a single-node cluster for a while.
            tokio::time::sleep(self.rng.millis(0, 1000)).await;
            if kept.is_empty() && self.world.plan.workload == SimWorkload::Mixed {
                load::run_boot_import(&self.world, leader, &mut self.boot_rng).await;
            }
        }
        for machine in removed {
            // If the machine is down, wait for it to restart. The simulator wipes a disk as part of crashing a process,
            // so it needs a running process.
            let running = self.world.machines[*machine].wait_running().await;
            running.process.crash_now(CrashKind::Wipe);
        }
    }
}
