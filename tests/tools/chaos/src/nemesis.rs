//! The nemesis (Jepsen's term) injects random faults from the round's plan and heals each one after a random delay.
//! Faults can overlap.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use checkers::rng::SeededRng;
use serde_json::json;

use crate::disk::{EIO, ENOSPC, PowerLossMode};
use crate::node::NodeProcess;
use crate::plan::FaultKind;
use crate::round::Round;
use crate::topology::NodeIndex;

/// Free space that the `LowDisk` fault leaves. The amount is below the nodes' `-disk-watermark`, but large enough that
/// writes to the disk still succeed.
const LOW_DISK_FREE_BYTES: u64 = 16 * 1024 * 1024;

/// A scheduled action, which usually ends a fault.
enum Repair {
    /// Starts the node's process.
    Start(NodeIndex),
    /// Resumes a paused process.
    Resume(NodeIndex),
    /// Stops dropping packets on these links.
    HealPartition(Vec<(NodeIndex, NodeIndex)>),
    /// Clears the faults that the proxy injects into traffic from the first node to the second.
    HealRoute(NodeIndex, NodeIndex),
    /// Removes the fsync delay.
    ClearDiskDelay(NodeIndex),
    /// Frees the space on a full disk.
    FreeDisk(NodeIndex),
    /// Starts a process on the copy of the node's directory.
    StartCopy(NodeIndex),
    /// Kills the process that runs on the copy of the node's directory, and deletes the copy.
    RemoveCopy(NodeIndex),
}

/// Injects faults during a round's fault phase.
pub struct FaultInjector {
    round: Arc<Round>,
    rng: SeededRng,
    repairs: Vec<(Instant, Repair)>,
    /// The round's first fault, until it is injected.
    first_fault: Option<FaultKind>,
}

impl FaultInjector {
    /// Creates the fault injector for a round.
    pub fn new(round: Arc<Round>) -> FaultInjector {
        let rng = SeededRng::new(round.seed, "nemesis");
        let first_fault = round.plan.least_injected_fault(&round.suite.counts.all());
        FaultInjector {
            round,
            rng,
            repairs: Vec::new(),
            first_fault,
        }
    }

    /// Waits for a random delay while running the repairs that are due, then injects one fault unless `end` has passed.
    pub fn inject_next_fault(&mut self, end: Instant) {
        let next = (Instant::now() + self.rng.millis(20, self.round.plan.fault_interval_ms_max)).min(end);
        while Instant::now() < next {
            self.run_repairs(|at| at <= Instant::now());
            let soonest = self.repairs.iter().map(|(at, _)| *at).min().unwrap_or(next);
            std::thread::sleep(soonest.min(next).saturating_duration_since(Instant::now()));
        }
        if Instant::now() < end {
            let random_fault = self.rng.weighted(&self.round.plan.faults);
            let fault = self.first_fault.take().unwrap_or(random_fault);
            if let Err(error) = self.inject_fault(fault) {
                self.round.suite.fail(format!("{}: {error:#}", fault.name()));
            }
        }
    }

    /// Heals all faults.
    pub fn heal_all(&mut self) {
        // Repairs run in the order in which they were added. A pending `StartCopy` therefore runs before the matching
        // `RemoveCopy`, which kills the process that `StartCopy` started.
        self.run_repairs(|_| true);
        let suite = &self.round.suite;
        suite.proxy.heal();
        for node in &suite.nodes {
            if let Err(error) = node.heal(self.round.seed) {
                suite.fail(format!("could not heal {}: {error:#}", node.name));
            }
        }
    }

    fn run_repairs(&mut self, is_due: impl Fn(Instant) -> bool) {
        let (due, later) = self.repairs.drain(..).partition(|(at, _)| is_due(*at));
        self.repairs = later;
        for (_, repair) in due {
            if let Err(error) = self.run_repair(&repair) {
                self.round.suite.fail(format!("could not heal a fault: {error:#}"));
            }
        }
    }

    fn run_repair(&self, repair: &Repair) -> Result<()> {
        let suite = &self.round.suite;
        match repair {
            Repair::Start(node) => suite.nodes[*node].start_after(Duration::ZERO),
            Repair::Resume(node) => suite.nodes[*node].resume(),
            Repair::HealPartition(links) => {
                for (from, to) in links {
                    suite.topology.unblock(*from, *to)?;
                }
            }
            Repair::HealRoute(from, to) => suite.proxy.route(*from, *to).heal(),
            Repair::ClearDiskDelay(node) => suite.nodes[*node].disk.set_fsync_delay(0)?,
            Repair::FreeDisk(node) => suite.nodes[*node].free_disk_space()?,
            Repair::StartCopy(node) => suite.nodes[*node].copy.start()?,
            Repair::RemoveCopy(node) => {
                let node = &suite.nodes[*node];
                node.copy.remove()?;
                // The process on the copy may have replaced the original node in the cluster, even though the original
                // process is running. Restart the original node so that it rejoins.
                if node.kill()? {
                    node.start_after(Duration::ZERO);
                }
            }
        }
        Ok(())
    }

    /// Schedules `repair` to run after a random delay between `low_ms` and `high_ms` milliseconds.
    fn schedule_repair(&mut self, low_ms: u64, high_ms: u64, repair: Repair) {
        let at = Instant::now() + self.rng.millis(low_ms, high_ms);
        self.repairs.push((at, repair));
    }

    fn record_fault(&self, fault: FaultKind, what: &str) {
        self.round.suite.counts.add(fault.name());
        self.round.suite.log_event("***", &format!("{} {what}", fault.name()));
    }

    fn node(&self, node: NodeIndex) -> &NodeProcess {
        &self.round.suite.nodes[node]
    }

    fn random_node(&mut self) -> NodeIndex {
        self.rng.index(self.round.suite.nodes.len())
    }

    fn random_other_node(&mut self, node: NodeIndex) -> NodeIndex {
        let nodes = self.round.suite.nodes.len();
        (node + 1 + self.rng.index(nodes - 1)) % nodes
    }

    fn inject_fault(&mut self, fault: FaultKind) -> Result<()> {
        let node = self.random_node();
        match fault {
            FaultKind::Kill => self.kill_node(fault, node)?,
            FaultKind::KillLeader => {
                if let Some(leader) = self.round.suite.find_leader() {
                    self.kill_node(fault, leader)?;
                }
            }
            FaultKind::Restart => {
                if self.node(node).terminate() {
                    self.record_fault(fault, &self.node(node).name);
                }
            }
            FaultKind::Pause => {
                if self.node(node).pause() {
                    self.record_fault(fault, &self.node(node).name);
                    self.schedule_repair(50, 3000, Repair::Resume(node));
                }
            }
            FaultKind::PowerLoss => {
                if self.node(node).is_running() {
                    self.record_fault(fault, &self.node(node).name);
                    self.cut_power(&[node])?;
                }
            }
            FaultKind::Blackout => {
                self.record_fault(fault, "of all nodes");
                let all: Vec<NodeIndex> = (0..self.round.suite.nodes.len()).collect();
                self.cut_power(&all)?;
            }
            FaultKind::Isolation | FaultKind::OneWayPartition => self.partition_node(fault, node)?,
            FaultKind::SlowRoute | FaultKind::LossyRoute | FaultKind::Reset | FaultKind::BitFlip => {
                self.degrade_route(fault, node)
            }
            FaultKind::LowDisk | FaultKind::FullDisk => self.fill_disk(fault, node)?,
            FaultKind::SlowDisk | FaultKind::FailedFsync | FaultKind::FailedWrite => {
                self.inject_disk_fault(fault, node)?
            }
            FaultKind::ClockJump => {
                self.record_fault(fault, &self.node(node).name);
                let offset = i64::try_from(self.rng.below(20_000_000_000)).unwrap_or(0) - 10_000_000_000;
                self.node(node).disk.shift_clock(offset)?;
            }
            FaultKind::Replacement | FaultKind::Wipe => self.wipe_node(fault, node)?,
            FaultKind::Copy => self.copy_node(fault, node)?,
            FaultKind::Snapshot => self.trigger_snapshot(node),
            FaultKind::Transfer => self.transfer_leadership(node),
        }
        Ok(())
    }

    fn kill_node(&mut self, fault: FaultKind, node: NodeIndex) -> Result<()> {
        if self.node(node).kill()? {
            self.record_fault(fault, &self.node(node).name);
            self.schedule_repair(0, 1000, Repair::Start(node));
        }
        Ok(())
    }

    /// Simulates a power loss on all `nodes`, as close to simultaneously as signals allow, and schedules their restart.
    fn cut_power(&mut self, nodes: &[NodeIndex]) -> Result<()> {
        for node in nodes {
            self.node(*node).send_kill()?;
        }
        let suite = self.round.suite.clone();
        let mut pick_mode = || {
            let mode = if self.rng.one_in(2) {
                PowerLossMode::Drop
            } else {
                PowerLossMode::Mix
            };
            (mode, self.rng.below(u64::from(u32::MAX)))
        };
        let modes: Vec<(NodeIndex, (PowerLossMode, u64))> = nodes.iter().map(|node| (*node, pick_mode())).collect();
        let lost: Result<Vec<u64>> = std::thread::scope(|scope| {
            let lose = |(node, (mode, seed)): (NodeIndex, (PowerLossMode, u64))| {
                let node = &suite.nodes[node];
                scope.spawn(move || node.simulate_power_loss(mode, seed))
            };
            let threads: Vec<_> = modes.into_iter().map(lose).collect();
            let panicked = |_| anyhow::anyhow!("a power loss thread panicked");
            threads
                .into_iter()
                .map(|thread| thread.join().map_err(panicked)?)
                .collect()
        });
        suite.counts.add_amount("bytes lost in power cuts", lost?.iter().sum());
        for node in nodes {
            self.schedule_repair(0, 800, Repair::Start(*node));
        }
        Ok(())
    }

    /// Drops a node's packets: in both directions, outbound only, inbound only, or only to one other node.
    fn partition_node(&mut self, fault: FaultKind, node: NodeIndex) -> Result<()> {
        let one = self.random_other_node(node);
        let others = (0..self.round.suite.nodes.len()).filter(|other| *other != node);
        let outbound: Vec<(NodeIndex, NodeIndex)> = others.map(|other| (node, other)).collect();
        let inbound: Vec<(NodeIndex, NodeIndex)> = outbound.iter().map(|(from, to)| (*to, *from)).collect();
        let links = match (fault, self.rng.below(4)) {
            (FaultKind::Isolation, _) => [outbound, inbound].concat(),
            (_, 0) => outbound,
            (_, 1) => inbound,
            (_, _) => vec![(node, one)],
        };
        let named = |(from, to): &(NodeIndex, NodeIndex)| format!("{}>{}", self.node(*from).name, self.node(*to).name);
        self.record_fault(fault, &links.iter().map(named).collect::<Vec<_>>().join(" "));
        for (from, to) in &links {
            self.round.suite.topology.block(*from, *to)?;
        }
        self.schedule_repair(100, 3000, Repair::HealPartition(links));
        Ok(())
    }

    /// Injects a proxy fault into the traffic from `node` to a random other node.
    fn degrade_route(&mut self, fault: FaultKind, node: NodeIndex) {
        let to = self.random_other_node(node);
        let from = self.round.suite.proxy.source_index(&self.round.suite.topology, node);
        self.record_fault(fault, &format!("{}>{}", self.node(node).name, self.node(to).name));
        let suite = self.round.suite.clone();
        let route = suite.proxy.route(from, to);
        match fault {
            FaultKind::SlowRoute => {
                route.set_delay(u32::try_from(self.rng.between(5, 300)).unwrap_or(5));
                self.schedule_repair(200, 4000, Repair::HealRoute(from, to));
            }
            FaultKind::LossyRoute => {
                route.set_loss(u32::try_from(self.rng.between(20, 400)).unwrap_or(20));
                self.schedule_repair(200, 4000, Repair::HealRoute(from, to));
            }
            FaultKind::BitFlip => route.flip_bit(),
            _ => route.reset(),
        }
    }

    fn fill_disk(&mut self, fault: FaultKind, node: NodeIndex) -> Result<()> {
        if self.node(node).allow_exit_on_full_disk() {
            self.record_fault(fault, &self.node(node).name);
            let left = if fault == FaultKind::LowDisk {
                LOW_DISK_FREE_BYTES
            } else {
                0
            };
            self.node(node).disk.fill(left)?;
            self.schedule_repair(300, 3000, Repair::FreeDisk(node));
        }
        Ok(())
    }

    fn inject_disk_fault(&mut self, fault: FaultKind, node: NodeIndex) -> Result<()> {
        if fault == FaultKind::SlowDisk {
            self.record_fault(fault, &self.node(node).name);
            let delay_us = u32::try_from(self.rng.between(1_000, 300_000)).unwrap_or(1_000);
            self.node(node).disk.set_fsync_delay(delay_us)?;
            self.schedule_repair(200, 3000, Repair::ClearDiskDelay(node));
        } else if self
            .node(node)
            .allow_exit_on_disk_error(fault == FaultKind::FailedFsync)
        {
            self.record_fault(fault, &self.node(node).name);
            let number = u32::try_from(self.rng.between(1, 30)).unwrap_or(1);
            let disk = &self.node(node).disk;
            match fault {
                FaultKind::FailedFsync => disk.fail_fsync(number, EIO)?,
                _ => disk.fail_write(number, if number.is_multiple_of(2) { EIO } else { ENOSPC })?,
            }
        }
        Ok(())
    }

    /// Wipes a node's disk and lets the node rejoin. `FaultKind::Replacement` first removes the node from the cluster.
    /// Does nothing unless the cluster is healthy, so that at most one node is missing its data at a time.
    fn wipe_node(&mut self, fault: FaultKind, node: NodeIndex) -> Result<()> {
        let suite = self.round.suite.clone();
        if self.has_node_copy() || !suite.probe_cluster_stability() {
            return Ok(());
        }
        self.record_fault(fault, &self.node(node).name);
        if fault == FaultKind::Replacement {
            let contact = self.random_other_node(node);
            let body = json!({"id": self.node(node).name}).to_string();
            let status = suite
                .send_admin_request(contact, "DELETE", "/remove?timeout=1s", &body)
                .map(|response| response.status);
            suite.log_event("ops", &format!("remove {}: {status:?}", self.node(node).name));
        }
        self.node(node).wipe()?;
        self.schedule_repair(0, 500, Repair::Start(node));
        Ok(())
    }

    /// Returns whether a copy of any node's data directory exists. The process on that copy may have taken the original
    /// node's place in the cluster, and its data disappears when the copy is removed. No other node may lose its disk
    /// in the meantime.
    fn has_node_copy(&self) -> bool {
        self.round.suite.nodes.iter().any(|node| node.copy.exists())
    }

    /// Kills a node, copies its data directory and restarts the node. A second process starts on the copy after a
    /// random delay, whose upper bound is randomly chosen to be 100 ms or 2 seconds. Does nothing if a copy already
    /// exists or the cluster is not healthy.
    fn copy_node(&mut self, fault: FaultKind, node: NodeIndex) -> Result<()> {
        if self.has_node_copy() || !self.round.suite.probe_cluster_stability() {
            return Ok(());
        }
        self.record_fault(fault, &self.node(node).name);
        self.node(node).copy_directory()?;
        let latest = *self.rng.pick(&[100, 2000]);
        self.schedule_repair(0, 1500, Repair::Start(node));
        self.schedule_repair(0, latest, Repair::StartCopy(node));
        self.schedule_repair(latest + 200, latest + 4000, Repair::RemoveCopy(node));
        Ok(())
    }

    fn trigger_snapshot(&mut self, node: NodeIndex) {
        let trailing_logs = self.rng.below(20) + 1;
        let result =
            self.round
                .suite
                .send_admin_request(node, "POST", &format!("/snapshot?trailing_logs={trailing_logs}"), "");
        if result.is_some_and(|response| response.status < 300) {
            self.record_fault(FaultKind::Snapshot, &self.node(node).name);
        }
    }

    fn transfer_leadership(&mut self, node: NodeIndex) {
        let target = self.random_other_node(node);
        let body = if self.rng.one_in(2) {
            json!({"id": self.node(target).name}).to_string()
        } else {
            String::new()
        };
        let result = self
            .round
            .suite
            .send_admin_request(node, "POST", "/leader?wait&timeout=1s", &body);
        if result.is_some_and(|response| response.status == 200) {
            self.record_fault(FaultKind::Transfer, &body);
        }
    }
}
