//! Generates a round's fault plan from its seed.
//!
//! Each seed enables a random subset of fault types and weights them differently (swarm testing). It also sets the
//! fault rate and the client load.

use std::collections::BTreeMap;

use checkers::rng::SeededRng;

/// A type of fault, or an operator action that is worth combining with faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    /// Kills a random node with SIGKILL.
    Kill,
    /// Kills the leader with SIGKILL.
    KillLeader,
    /// Stops a node with SIGTERM and then restarts it.
    Restart,
    /// Suspends a node with SIGSTOP and later resumes it with SIGCONT.
    Pause,
    /// One node's machine loses power.
    PowerLoss,
    /// All machines lose power simultaneously.
    Blackout,
    /// A node is partitioned from all other nodes.
    Isolation,
    /// Packets are dropped in one direction between a node and one or all other nodes.
    OneWayPartition,
    /// The traffic from one node to another is delayed.
    SlowRoute,
    /// Some traffic from one node to another is delayed, as if packets were lost and retransmitted.
    LossyRoute,
    /// All connections between two nodes are reset.
    Reset,
    /// One bit is flipped in the traffic between two nodes.
    BitFlip,
    /// A disk's free space drops below the node's `-disk-watermark`.
    LowDisk,
    /// A disk is full.
    FullDisk,
    /// Fsyncs are delayed.
    SlowDisk,
    /// An fsync fails.
    FailedFsync,
    /// A disk write fails.
    FailedWrite,
    /// A node's wall clock jumps.
    ClockJump,
    /// A node is removed from the cluster and rejoins with an empty disk.
    Replacement,
    /// A node restarts with an empty disk without being removed first.
    Wipe,
    /// A second process starts on a copy of a node's directory, at another address, while the original node is
    /// restarted.
    Copy,
    /// A node takes a snapshot.
    Snapshot,
    /// Leadership is transferred.
    Transfer,
}

/// A prerequisite for injecting a fault type, e.g. packet filtering on the test host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Requirement {
    Nothing,
    /// Routing rules that drop packets.
    PacketFilter,
    /// Traffic must pass through the proxy.
    Proxy,
    /// A separate file system for each disk.
    DedicatedDisk,
}

/// Each fault type with its name, base weight and requirement.
const FAULT_KINDS: &[(FaultKind, &str, u64, Requirement)] = &[
    (FaultKind::Kill, "kill", 8, Requirement::Nothing),
    (FaultKind::KillLeader, "leader killed", 6, Requirement::Nothing),
    (FaultKind::Restart, "restart", 5, Requirement::Nothing),
    (FaultKind::Pause, "pause", 8, Requirement::Nothing),
    (FaultKind::PowerLoss, "power loss", 6, Requirement::Nothing),
    (FaultKind::Blackout, "blackout", 4, Requirement::Nothing),
    (FaultKind::Isolation, "isolation", 8, Requirement::PacketFilter),
    (
        FaultKind::OneWayPartition,
        "one-way partition",
        10,
        Requirement::PacketFilter,
    ),
    (FaultKind::SlowRoute, "slow route", 6, Requirement::Proxy),
    (FaultKind::LossyRoute, "lossy route", 6, Requirement::Proxy),
    (FaultKind::Reset, "reset", 6, Requirement::Proxy),
    (FaultKind::BitFlip, "bit flip", 5, Requirement::Proxy),
    (FaultKind::LowDisk, "low disk", 3, Requirement::DedicatedDisk),
    (FaultKind::FullDisk, "full disk", 3, Requirement::DedicatedDisk),
    (FaultKind::SlowDisk, "slow disk", 5, Requirement::Nothing),
    (FaultKind::FailedFsync, "failed fsync", 3, Requirement::Nothing),
    (FaultKind::FailedWrite, "failed write", 3, Requirement::Nothing),
    (FaultKind::ClockJump, "clock jump", 4, Requirement::Nothing),
    (FaultKind::Replacement, "replacement", 3, Requirement::Nothing),
    (FaultKind::Wipe, "wipe", 2, Requirement::Nothing),
    (FaultKind::Copy, "copied directory", 4, Requirement::Nothing),
    (FaultKind::Snapshot, "snapshot", 5, Requirement::Nothing),
    (FaultKind::Transfer, "transfer", 5, Requirement::Nothing),
];

/// The fault injection features that this machine supports.
#[derive(Debug, Clone, Copy)]
pub struct Capabilities {
    /// Whether routing rules can drop packets.
    pub can_drop_packets: bool,
    /// Whether packets can travel directly between nodes. They cannot if the proxy has to add a round trip.
    pub can_bypass_proxy: bool,
    /// Whether each disk is a separate file system.
    pub has_dedicated_disks: bool,
}

/// The faults and the client load of one round.
#[derive(Debug, Clone)]
pub struct RoundPlan {
    /// Pairs of a weight and a fault type. A fault type with weight 0 is disabled in this round.
    pub faults: Vec<(u64, FaultKind)>,
    /// Whether packets travel directly between nodes instead of through the proxy.
    pub bypasses_proxy: bool,
    /// Maximum time between two faults, in milliseconds.
    pub fault_interval_ms_max: u64,
    /// Number of concurrent clients.
    pub clients: u64,
    /// Maximum think time between a client's requests, in milliseconds.
    pub think_time_ms_max: u64,
}

impl FaultKind {
    /// Returns the name of this fault type's counter in the report.
    pub fn name(self) -> &'static str {
        FAULT_KINDS
            .iter()
            .find(|(kind, ..)| *kind == self)
            .map_or("?", |(_, name, ..)| name)
    }
}

/// Returns the names of all faults that a machine with these capabilities can inject.
pub fn expected_fault_names(capabilities: Capabilities) -> impl Iterator<Item = &'static str> {
    let is_supported = move |requirement: Requirement| capabilities.satisfies(requirement);
    FAULT_KINDS
        .iter()
        .filter(move |(.., requirement)| is_supported(*requirement))
        .map(|(_, name, ..)| *name)
}

impl Capabilities {
    fn satisfies(self, requirement: Requirement) -> bool {
        match requirement {
            Requirement::Nothing | Requirement::Proxy => true,
            Requirement::PacketFilter => self.can_drop_packets,
            Requirement::DedicatedDisk => self.has_dedicated_disks,
        }
    }
}

impl RoundPlan {
    /// Generates the plan for `seed`.
    pub fn new(seed: u64, capabilities: Capabilities) -> RoundPlan {
        let mut rng = SeededRng::new(seed, "plan");
        let bypasses_proxy = capabilities.can_bypass_proxy && rng.one_in(3);
        let is_supported = |requirement: Requirement| {
            capabilities.satisfies(requirement) && !(bypasses_proxy && requirement == Requirement::Proxy)
        };
        let possible = FAULT_KINDS
            .iter()
            .filter(|(.., requirement)| is_supported(*requirement));
        let base_weights: Vec<(u64, FaultKind)> = possible.map(|(fault, _, weight, _)| (*weight, *fault)).collect();
        let mut reweight =
            |(weight, fault): &(u64, FaultKind)| (weight * rng.weighted(&[(2, 0), (5, 1), (2, 4)]), *fault);
        let faults: Vec<(u64, FaultKind)> = base_weights.iter().map(&mut reweight).collect();
        let is_empty = faults.iter().all(|(weight, _)| *weight == 0);
        RoundPlan {
            faults: if is_empty { base_weights } else { faults },
            bypasses_proxy,
            fault_interval_ms_max: *rng.pick(&[400, 1000, 2000]),
            clients: rng.between(8, 17),
            think_time_ms_max: *rng.pick(&[10, 30, 80]),
        }
    }

    /// Returns the enabled fault type with the lowest count in `counts`, which maps names to the number of injections
    /// so far. Ties go to the lowest weight.
    ///
    /// A round starts with this fault. Faults that destroy a disk require a healthy cluster, which is rare later in a
    /// round, so random choice alone can omit them from a whole run.
    pub fn least_injected_fault(&self, counts: &BTreeMap<&'static str, u64>) -> Option<FaultKind> {
        let enabled = self.faults.iter().filter(|(weight, _)| *weight > 0);
        let rarest = enabled.min_by_key(|(weight, fault)| (counts.get(fault.name()).copied().unwrap_or(0), *weight));
        rarest.map(|(_, fault)| *fault)
    }
}

#[cfg(test)]
mod tests;
