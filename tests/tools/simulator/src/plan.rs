//! Derives the plan for a run from its seed: the duration, the workload, the node configuration and the fault profile.
//!
//! Each seed enables a random subset of fault types and weights them differently (swarm testing). For example, one seed
//! may have no partitions but four times the usual rate of power losses. If every seed enabled every fault, all runs
//! would look alike.

use std::path::Path;
use std::time::Duration;

use mutation::Mutation;
use protocol::version::ClusterVersion;
use store::{BuiltIn, LocalExtension};

use crate::arguments::Switch;
use crate::bursts::BurstSchedule;
use crate::conditions::Conditions;
use crate::differences::Difference;
use crate::network::MachineId;
use crate::operations::{AdminOperation, OPERATION_WEIGHTS as WEIGHTS_OF_OPERATIONS};
use crate::rng::SeededRng;

/// A kind of fault, or a cluster operation that the nemesis triggers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SimFault {
    /// A process is killed.
    Kill,
    /// A process shuts down gracefully and restarts.
    Restart,
    /// A machine loses power.
    PowerLoss,
    /// All machines lose power together.
    Blackout,
    /// A machine is partitioned from all others.
    Isolation,
    /// One direction between two machines is partitioned.
    OneWayPartition,
    /// The traffic from one machine to another is slow.
    SlowRoute,
    /// The streams between two machines break.
    ConnectionReset,
    /// A machine's clock jumps.
    ClockJump,
    /// A machine's clock runs fast or slow from now on.
    ClockDrift,
    /// A process is paused for a while.
    Pause,
    /// Bits flip in the Raft log or in SQLite's WAL while the machine is down.
    BitRot,
    /// A write or an fsync fails.
    DiskError,
    /// Fsyncs are slow for a while.
    SlowDisk,
    /// A node takes a snapshot and purges nearly all of its log.
    Snapshot,
    /// The leader transfers leadership.
    LeadershipTransfer,
    /// A node is removed and comes back with an empty disk.
    Replacement,
    /// All nodes except the leader are removed and come back with empty disks.
    ShrinkToLeader,
    /// The leader crashes, its successor is isolated, and the remaining node crashes just after it may have voted for
    /// the successor.
    DisruptedElection,
    /// A machine's disk is wiped while its node is still a member.
    DiskLoss,
    /// A process crashes during a checkpoint, and the WAL loses some of the frames that the checkpoint copies.
    WalLoss,
    /// Bits flip in a database's pages while its machine is down.
    PageBitRot,
    /// A write has another result on some nodes than on the leader.
    Difference,
    /// A machine is upgraded to the simulated next release, or downgraded back to the current release.
    ReleaseChange,
    /// A block of the log or of SQLite's WAL is overwritten by another block while the machine is down.
    MisdirectedWrite,
    /// A block of the database file is overwritten by another block while the machine is down.
    MisdirectedPageWrite,
    /// A data directory is cloned, and a process starts on the clone at another address.
    ClonedDirectory,
    /// The leader's clock is 30 seconds or a year ahead, until it is corrected or the leader crashes.
    WrongClock,
    /// The disk that stores SQLite's files is full for a while.
    FullDisk,
    /// All processes crash, one machine is lost, and the other two recover the cluster without it.
    Recovery,
    /// A write crashes every leader that executes it, or one machine that applies it.
    Poison,
    /// The leader cannot apply committed entries for half a minute, while the other nodes apply and serve them.
    StalledLeader,
    /// The leader removes itself while it still accepts writes. In some cases, the remaining nodes cannot apply those
    /// writes for half a minute.
    LeaderRemoval,
    /// The leader crashes while it removes a follower, and the follower sends a join request to the next leader.
    InterruptedRemoval,
    /// A voter is demoted or a read replica is promoted, often while the leader crashes, and later gets its role back.
    RoleChange,
    /// The leader's fsyncs do not return for long enough that it gives up leadership.
    HungDisk,
    /// The network drops the leader's large packets, as with a wrong MTU, for long enough that it gives up leadership.
    LargePacketLoss,
    /// A follower needs the leader's database, and crashes or loses its connection in the middle of the transfer.
    InterruptedTransfer,
    /// The followers apply entries several seconds late, and one of them becomes the leader in the meantime.
    SlowApply,
    /// All processes are paused together, including their timers, and resume within a few seconds of each other.
    ClusterPause,
    /// A page of the database file or the WAL gets a flipped bit, old content or another page's content while the node
    /// runs.
    OpenFileCorruption,
}

/// A way to start nodes from old copies of their data directories, such as volume snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OldCopyFault {
    /// One voter is restored, and starts with a voter that lacks the last writes, but has seen it get further.
    Witnessed,
    /// All nodes but one are restored, and start before that node, so nothing keeps them from electing a leader.
    Unwitnessed,
    /// All nodes are restored from copies that were taken one after another.
    Staggered,
}

/// A fault that lets a node win an election although it must not lead the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaderFault {
    /// The leader accepts no connections, while its own connections keep working.
    Unreachable,
    /// A clone of the only voter starts with the address of the original, which is still running.
    Clone,
    /// A voter is restored from a copy that predates the other members, and they send it join requests.
    Outdated,
}

/// The base weight of each fault, before the seed adjusts it.
const FAULT_WEIGHTS: &[(u64, SimFault)] = &[
    (10, SimFault::Kill),
    (10, SimFault::PowerLoss),
    (5, SimFault::Blackout),
    (10, SimFault::Isolation),
    (5, SimFault::OneWayPartition),
    (4, SimFault::SlowRoute),
    (4, SimFault::ConnectionReset),
    (3, SimFault::ClockJump),
    (2, SimFault::ClockDrift),
    (5, SimFault::Pause),
    (5, SimFault::BitRot),
    (3, SimFault::DiskError),
    (3, SimFault::SlowDisk),
    (6, SimFault::Snapshot),
    (4, SimFault::LeadershipTransfer),
    (4, SimFault::Replacement),
    (8, SimFault::ShrinkToLeader),
    (3, SimFault::DisruptedElection),
    (5, SimFault::PageBitRot),
    (4, SimFault::Difference),
    (5, SimFault::DiskLoss),
    (8, SimFault::WalLoss),
    (12, SimFault::ReleaseChange),
    (5, SimFault::MisdirectedWrite),
    (5, SimFault::MisdirectedPageWrite),
    (4, SimFault::Restart),
    (6, SimFault::ClonedDirectory),
    (6, SimFault::FullDisk),
    (4, SimFault::WrongClock),
];

/// In the seeds that enable disaster recovery, about one fault in this many is a [`SimFault::Recovery`].
const RECOVERY_ONE_IN: u64 = 12;

/// The maximum number of voters, which is the number of machines. Most seeds use this number.
const VOTERS_MAX: usize = 3;
/// In the seeds that enable poisoned entries, about one fault in this many is a [`SimFault::Poison`]. Each poisoned
/// write causes several crashes.
const POISON_ONE_IN: u64 = 12;

/// In the seeds that enable it, about one fault in this many is a [`SimFault::LeaderRemoval`].
const LEADER_REMOVAL_ONE_IN: u64 = 4;
/// In the seeds that enable it, about one fault in this many is a [`SimFault::StalledLeader`].
const STALLED_LEADER_ONE_IN: u64 = 24;
/// In the seeds that enable it, about one fault in this many is a [`SimFault::InterruptedRemoval`].
const INTERRUPTED_REMOVAL_ONE_IN: u64 = 8;

/// In a run that changes roles, about one in this many faults is a promotion or a demotion.
const ROLE_CHANGE_ONE_IN: u64 = 6;
/// In the seeds that enable it, about one fault in this many is a [`SimFault::InterruptedTransfer`].
const INTERRUPTED_TRANSFER_ONE_IN: u64 = 4;
/// In the seeds that favor it, about one fault in this many is an additional [`SimFault::DiskLoss`]. The fault requires a
/// healthy cluster, so its base weight alone can leave 80 seeds without it.
const DISK_LOSS_ONE_IN: u64 = 4;

/// In the seeds that enable them, about one fault in this many is a [`SimFault::HungDisk`], and as many are a
/// [`SimFault::LargePacketLoss`].
const LONG_STALL_ONE_IN: u64 = 12;

/// In the seeds that enable it, about one fault in this many is a [`SimFault::SlowApply`].
const SLOW_APPLY_ONE_IN: u64 = 6;
/// In the seeds that enable it, about one fault in this many is a [`SimFault::ClusterPause`].
const CLUSTER_PAUSE_ONE_IN: u64 = 12;
/// In the seeds that enable it, about one fault in this many is a [`SimFault::OpenFileCorruption`].
const OPEN_FILE_CORRUPTION_ONE_IN: u64 = 4;

/// The weight of [`AdminOperation::BackupAfterTransfer`] in the seeds that enable it.
const BACKUP_AFTER_TRANSFER_WEIGHT: u64 = 4;
/// The weight of [`AdminOperation::PauseWrites`] in the seeds that enable it.
const PAUSE_WRITES_WEIGHT: u64 = 8;

/// The kind of requests that clients send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SimWorkload {
    /// Operations that the history checkers understand: inserts, counters, registers and reads.
    Mixed,
    /// Random SQL statements, whose results the oracle compares with plain SQLite.
    Oracle,
}

/// Duration of the fault phase for the mixed workload.
const FAULT_PHASE: Duration = Duration::from_secs(60);

/// The interval at which the set of configured SQLite extensions changes. It is long enough for most nodes to restart
/// and pick up the new set.
const EXTENSION_CHANGE_INTERVAL: Duration = Duration::from_secs(15);

/// How long after the start of the fault phase the newest release is installed, if the run upgrades the cluster.
const UPGRADE_DELAY: Duration = Duration::from_secs(8);

/// An interval that is longer than any run, used to disable a periodic task.
const DISABLED_INTERVAL_MS: u64 = 3_600_000;

/// The parameters of a run, all derived from its seed.
#[derive(Debug, Clone)]
pub struct SimPlan {
    /// The seed.
    pub seed: u64,
    /// The kind of requests that clients send.
    pub workload: SimWorkload,
    /// The properties of the network and the disks.
    pub conditions: Conditions,
    /// Duration of the fault phase, which is the part of the run in which clients send requests and faults are
    /// injected.
    pub fault_phase: Duration,
    /// The periods of the fault phase in which faults and requests are frequent.
    pub bursts: BurstSchedule,
    /// Maximum time between two faults during a burst, in milliseconds.
    pub fault_interval_max_ms: u64,
    /// The fault profile: the weight of each kind of fault.
    pub faults: Vec<(u64, SimFault)>,
    /// The weight of each administrative operation. Empty if this seed runs none.
    pub operations: Vec<(u64, AdminOperation)>,
    /// Number of voters. The machines with the lowest numbers are the voters, and the rest are read replicas.
    pub voters: usize,
    /// The simulated apply latency: the delay before Raft is notified that a batch of entries has been applied.
    pub apply_time: Duration,
    /// Number of concurrent clients.
    pub clients: u64,
    /// Maximum client think time, in milliseconds.
    pub think_time_max_ms: u64,
    /// Number of log entries between two snapshots.
    pub snapshot_entries: u64,
    /// The WAL size that triggers a checkpoint, in bytes.
    pub wal_bytes: u64,
    /// Size of a Raft log segment, in bytes.
    pub segment_bytes: u64,
    /// During the fault phase, about one in this many restarted processes is scheduled to crash during or shortly after
    /// startup.
    pub startup_crash_one_in: u64,
    /// Whether foreign keys are enforced.
    pub foreign_keys: bool,
    /// The difference that is injected into the healed, idle cluster. `None` if the run injects no differences at all.
    pub idle_difference: Option<Difference>,
    /// Whether interactive transactions use the write lock. Without the lock, their correctness depends only on the
    /// check at commit that their statements still return the same results.
    pub uses_write_lock: bool,
    /// True unless a mutation has disabled a safeguard. If true, diverged nodes must be detected and resynced, and all
    /// nodes must agree in the end. In a mutation run, the final check does not wait for such repairs, because a repair
    /// could hide the bug.
    pub has_all_safeguards: bool,
    /// Whether the run ends with a stall of the leader, instead of a random availability scenario.
    pub targets_stall: bool,
    /// Interval at which nodes exchange health reports, in milliseconds.
    pub compare_interval_ms: u64,
    /// Interval at which the leader starts a verification, in which every node hashes its full content, in
    /// milliseconds. Zero disables automatic verifications.
    pub verify_interval_ms: u64,
    /// The size of one range of a verification. With the smaller sizes, faults interrupt a pass between its ranges.
    pub verify_range_bytes: u64,
    /// How the run restores old copies of data directories after all other checks, if it does.
    pub old_copies: Option<OldCopyFault>,
    /// The faults that follow `old_copies`, in this order.
    pub leader_faults: &'static [LeaderFault],
}

impl SimPlan {
    /// Derives the plan for `seed`.
    ///
    /// If `mutation` can only be detected when a specific fault occurs, that fault makes up at least half of all
    /// faults.
    pub fn new(seed: u64, workload: SimWorkload, mutation: Option<Mutation>, differences: Option<Switch>) -> SimPlan {
        let mut rng = SeededRng::new(seed, "plan");
        // Features that were added to the simulator later have their own RNGs. Sharing an RNG would change the other
        // random choices for existing seeds.
        let mut later_rng = SeededRng::new(seed, "later");
        let mut faults = pick_fault_weights(seed, &mut rng, &mut later_rng);
        // Oracle runs and mutation runs always use a LAN and no apply delay. They need many requests.
        let (voters, apply_time, conditions) = if mutation.is_none() && workload == SimWorkload::Mixed {
            (pick_voter_count(seed), pick_apply_time(seed), Conditions::new(seed))
        } else if mutation.is_some_and(needs_read_replicas) {
            (1, Duration::ZERO, Conditions::LAN)
        } else if mutation == Some(Mutation::OverrideWithTwoVoters) {
            (2, Duration::ZERO, Conditions::LAN)
        } else {
            (VOTERS_MAX, Duration::ZERO, Conditions::LAN)
        };
        // Do not corrupt databases in oracle runs, which expect exact content. Do not corrupt them in mutation runs
        // either, where any violation must come from the mutation. The exceptions are the mutations that can only be
        // detected if a database is corrupt.
        let is_compared = mutation.is_none_or(|mutation| fault_that_exposes(mutation).is_some_and(corrupts_database));
        let idle_difference = pick_idle_difference(seed, workload, mutation, differences);
        // The checks of differences do not observe a clone, which could become the leader and override.
        let excluded = match idle_difference {
            Some(_) => SimFault::ClonedDirectory,
            None => SimFault::Difference,
        };
        let is_allowed = |(_, fault): &(u64, SimFault)| {
            let may_corrupt = workload != SimWorkload::Oracle && is_compared;
            let is_survivable = voters == VOTERS_MAX || !destroys_data(*fault);
            (may_corrupt || !corrupts_database(*fault)) && is_survivable && *fault != excluded
        };
        faults.retain(is_allowed);
        if faults.iter().all(|(weight, _)| *weight == 0) {
            faults = FAULT_WEIGHTS.iter().copied().filter(is_allowed).collect();
        }
        if mutation.is_none() {
            add_optional_faults(&mut faults, seed, workload, voters);
            if idle_difference.is_some() {
                // Most differences bring a crash of their own, so they can make up half of all faults.
                faults.push((faults.iter().map(|(weight, _)| weight).sum(), SimFault::Difference));
            } else if workload == SimWorkload::Mixed && !SeededRng::new(seed, "roles").one_in(3) {
                // The checks of differences assume the planned roles.
                let all: u64 = faults.iter().map(|(weight, _)| weight).sum();
                faults.push((all / ROLE_CHANGE_ONE_IN + 1, SimFault::RoleChange));
            }
        }
        if let Some(fault) = mutation.and_then(fault_that_exposes) {
            faults.push((faults.iter().map(|(weight, _)| weight).sum(), fault));
        }
        let burst_total = rng.millis(6_000, 15_000);
        // An oracle run is a single burst without quiet periods. The oracle only checks the SQL that clients send, and
        // clients send few requests in a quiet period.
        let (fault_phase, bursts) = match workload {
            SimWorkload::Mixed => (
                FAULT_PHASE,
                BurstSchedule::random(FAULT_PHASE, burst_total, &mut SeededRng::new(seed, "weather")),
            ),
            SimWorkload::Oracle => (burst_total, BurstSchedule::single(burst_total)),
        };
        // Discarding this random number keeps the later choices of existing seeds.
        later_rng.next_u64();
        let needs_reports = idle_difference.is_some() || mutation == Some(Mutation::KeepUnreachableLeader);
        let old_copies = pick_old_copy_fault(seed, workload, mutation, voters);
        SimPlan {
            seed,
            workload,
            conditions,
            fault_phase,
            bursts,
            fault_interval_max_ms: *rng.pick(&[300, 800, 1500]),
            faults,
            operations: match workload {
                SimWorkload::Mixed => pick_operation_weights(seed, mutation),
                SimWorkload::Oracle => Vec::new(),
            },
            voters,
            apply_time,
            clients: rng.between(3, 9),
            think_time_max_ms: *rng.pick(&[20, 60, 150]),
            snapshot_entries: *rng.pick(&[25, 60, 150, 400]),
            wal_bytes: *rng.pick(&[64 * 1024, 256 * 1024, 4 * 1024 * 1024]),
            segment_bytes: *rng.pick(&[16 * 1024, 32 * 1024, 128 * 1024, 1024 * 1024]),
            startup_crash_one_in: *rng.pick(&[4, 12, 1_000_000]),
            foreign_keys: rng.one_in(2),
            idle_difference,
            uses_write_lock: !SeededRng::new(seed, "turns").one_in(3),
            has_all_safeguards: mutation.is_none(),
            targets_stall: mutation == Some(Mutation::ReadAfterStall),
            compare_interval_ms: if is_compared || needs_reports {
                *later_rng.pick(&[50, 200, 700])
            } else {
                DISABLED_INTERVAL_MS
            },
            verify_interval_ms: if is_compared {
                *later_rng.pick(&[2_000, 5_000, 12_000])
            } else {
                0
            },
            verify_range_bytes: *SeededRng::new(seed, "ranges").pick(&[4 << 10, 16 << 10, 64 << 20]),
            old_copies,
            leader_faults: list_leader_faults(old_copies, mutation, voters),
        }
    }
}

impl SimPlan {
    /// Returns the SQLite extensions for a process that starts `elapsed` after the start of the fault phase. The set
    /// changes periodically, as if an operator reconfigured it.
    pub fn extensions(&self, elapsed: Duration) -> Vec<LocalExtension> {
        let period = elapsed.as_micros() / EXTENSION_CHANGE_INTERVAL.as_micros();
        let mut rng = SeededRng::new(self.seed, &format!("extensions {period}"));
        let all = BuiltIn::ALL.iter().filter(|_| rng.one_in(2));
        match self.workload {
            SimWorkload::Mixed => all.copied().map(LocalExtension::BuiltIn).collect(),
            SimWorkload::Oracle => Vec::new(),
        }
    }

    /// Returns the newest cluster version of a process that starts `elapsed` after the start of the fault phase. In some
    /// runs, the faults thus perform a rolling upgrade.
    pub fn cluster_version_max(&self, elapsed: Duration) -> ClusterVersion {
        if self.upgrades_cluster() && elapsed < UPGRADE_DELAY {
            ClusterVersion::OLDEST
        } else {
            ClusterVersion::NEWEST
        }
    }

    /// Returns whether the cluster begins with the oldest version.
    pub fn upgrades_cluster(&self) -> bool {
        self.has_all_safeguards && self.workload == SimWorkload::Mixed && self.seed % 3 == 1
    }

    /// Returns whether the run injects writes whose results differ between nodes.
    pub fn has_differences(&self) -> bool {
        self.idle_difference.is_some()
    }

    /// Returns whether `machine` is a voter.
    pub fn is_voter(&self, machine: MachineId) -> bool {
        machine < self.voters
    }

    /// Returns the value of the foreign keys command-line flag for the process that runs in `dir`. The cluster takes
    /// this setting from its first leader and must ignore the flag afterward. To test that, some processes start with
    /// the opposite value once the cluster has formed.
    pub fn foreign_keys_flag(&self, dir: &Path, is_formed: bool) -> bool {
        let start = dir
            .components()
            .rev()
            .take(2)
            .map(|part| part.as_os_str().to_string_lossy());
        let start: Vec<_> = start.collect();
        let is_flipped = is_formed && SeededRng::new(self.seed, &format!("flags of {}", start.join(" "))).one_in(3);
        self.foreign_keys != is_flipped
    }
}

/// Generates the seed's fault profile. Each fault is disabled, keeps its base weight, or gets four times that weight.
fn pick_fault_weights(seed: u64, rng: &mut SeededRng, later_rng: &mut SeededRng) -> Vec<(u64, SimFault)> {
    let mut latest_rng = SeededRng::new(seed, "latest");
    let reweight = |(weight, fault): &(u64, SimFault)| {
        let fault_rng = match fault {
            SimFault::ClonedDirectory | SimFault::FullDisk | SimFault::WrongClock => &mut latest_rng,
            fault if uses_later_rng(*fault) => &mut *later_rng,
            _ => &mut *rng,
        };
        (weight * fault_rng.weighted(&[(3, 0), (4, 1), (2, 4)]), *fault)
    };
    FAULT_WEIGHTS.iter().map(reweight).collect()
}

/// Adds the faults that only a third of the seeds enable. Each has its own RNG, so that it does not change the other
/// random choices that are made for a given seed.
fn add_optional_faults(faults: &mut Vec<(u64, SimFault)>, seed: u64, workload: SimWorkload, voters: usize) {
    let is_mixed = workload == SimWorkload::Mixed;
    let has_all_voters = voters == VOTERS_MAX;
    for (name, is_possible, one_in, fault) in [
        ("recovery", has_all_voters, RECOVERY_ONE_IN, SimFault::Recovery),
        ("poison", is_mixed, POISON_ONE_IN, SimFault::Poison),
        ("removal", is_mixed, LEADER_REMOVAL_ONE_IN, SimFault::LeaderRemoval),
        ("stall", is_mixed, STALLED_LEADER_ONE_IN, SimFault::StalledLeader),
        ("hang", is_mixed, LONG_STALL_ONE_IN, SimFault::HungDisk),
        ("slow apply", is_mixed, SLOW_APPLY_ONE_IN, SimFault::SlowApply),
        ("cluster pause", is_mixed, CLUSTER_PAUSE_ONE_IN, SimFault::ClusterPause),
        ("mtu", is_mixed, LONG_STALL_ONE_IN, SimFault::LargePacketLoss),
        (
            "resume",
            is_mixed,
            INTERRUPTED_TRANSFER_ONE_IN,
            SimFault::InterruptedTransfer,
        ),
        (
            "open file",
            is_mixed && has_all_voters,
            OPEN_FILE_CORRUPTION_ONE_IN,
            SimFault::OpenFileCorruption,
        ),
        ("wipe", is_mixed && has_all_voters, DISK_LOSS_ONE_IN, SimFault::DiskLoss),
        (
            "rejoin",
            is_mixed && has_all_voters,
            INTERRUPTED_REMOVAL_ONE_IN,
            SimFault::InterruptedRemoval,
        ),
    ] {
        if is_possible && SeededRng::new(seed, name).one_in(3) {
            let all: u64 = faults.iter().map(|(weight, _)| weight).sum();
            faults.push((all / one_in + 1, fault));
        }
    }
}

/// Decides whether the run injects differences. If so, picks the difference that follows the fault phase.
fn pick_idle_difference(
    seed: u64,
    workload: SimWorkload,
    mutation: Option<Mutation>,
    differences: Option<Switch>,
) -> Option<Difference> {
    let mut rng = SeededRng::new(seed, "differences");
    // A release build does not include the hook that makes results differ.
    let is_default = rng.one_in(3) && cfg!(debug_assertions);
    let is_enabled = differences.map_or(is_default, |switch| switch == Switch::On);
    match mutation {
        _ if workload == SimWorkload::Oracle => None,
        None => is_enabled.then(|| Difference::pick(&mut rng)),
        Some(Mutation::NoComparison | Mutation::PublishBeforeComparing) => Some(Difference::ABSENT_HOLDER),
        Some(Mutation::RemovalByLaggingLeader) => Some(Difference::REMOVED_HOLDER),
        Some(Mutation::LeaderQuarantinesItself) => Some(Difference::RESYNCED_HOLDER),
        Some(Mutation::UnchangedRunningHash | Mutation::NoFinalEntry | Mutation::OverrideWithTwoVoters) => {
            Some(Difference::FORGOTTEN_RESULT)
        }
        Some(_) => None,
    }
}

/// Returns whether `mutation` can only be detected in a cluster with one voter and read replicas.
fn needs_read_replicas(mutation: Mutation) -> bool {
    matches!(
        mutation,
        Mutation::ElectBeforeIdentityCheck | Mutation::UnchangedRunningHash | Mutation::NoFinalEntry
    )
}

/// Picks how the run restores old copies.
fn pick_old_copy_fault(
    seed: u64,
    workload: SimWorkload,
    mutation: Option<Mutation>,
    voters: usize,
) -> Option<OldCopyFault> {
    let witnessed_weight = if voters == VOTERS_MAX { 2 } else { 0 };
    let weights = [
        (witnessed_weight, OldCopyFault::Witnessed),
        (2, OldCopyFault::Unwitnessed),
        (1, OldCopyFault::Staggered),
    ];
    match mutation {
        Some(Mutation::NoFloorCheck | Mutation::UnstoredFloors) => Some(OldCopyFault::Witnessed),
        Some(Mutation::NoSnapshotCheck) => Some(OldCopyFault::Unwitnessed),
        Some(Mutation::KeepUnreachableLeader | Mutation::ElectBeforeIdentityCheck | Mutation::IgnoreJoinPosition) => {
            Some(OldCopyFault::Staggered)
        }
        None if workload == SimWorkload::Mixed => Some(SeededRng::new(seed, "old copy fault").weighted(&weights)),
        Some(_) | None => None,
    }
}

/// Returns the faults that end the run.
fn list_leader_faults(
    old_copies: Option<OldCopyFault>,
    mutation: Option<Mutation>,
    voters: usize,
) -> &'static [LeaderFault] {
    // This fault leaves three separate clusters.
    if old_copies == Some(OldCopyFault::Unwitnessed) {
        return &[];
    }
    match (mutation, voters) {
        (None, VOTERS_MAX) => &[LeaderFault::Unreachable, LeaderFault::Outdated],
        (None, 1) | (Some(Mutation::ElectBeforeIdentityCheck), _) => &[LeaderFault::Clone],
        (Some(Mutation::KeepUnreachableLeader), _) => &[LeaderFault::Unreachable],
        (Some(Mutation::IgnoreJoinPosition), _) => &[LeaderFault::Outdated],
        _ => &[],
    }
}

/// Picks the number of voters.
fn pick_voter_count(seed: u64) -> usize {
    SeededRng::new(seed, "voters").weighted(&[(6, VOTERS_MAX), (1, 2), (3, 1)])
}

/// Picks the delay before Raft is notified that a batch of entries has been applied.
fn pick_apply_time(seed: u64) -> Duration {
    Duration::from_millis(*SeededRng::new(seed, "apply time").pick(&[0, 0, 2, 20]))
}

/// Returns whether a fault destroys a machine's data. Acknowledged writes survive such a fault only if the remaining
/// voters form a quorum.
fn destroys_data(fault: SimFault) -> bool {
    corrupts_database(fault)
        || matches!(
            fault,
            SimFault::BitRot
                | SimFault::MisdirectedWrite
                | SimFault::WalLoss
                | SimFault::DiskLoss
                | SimFault::ClonedDirectory
                | SimFault::Recovery
        )
}

/// Picks the weights of the administrative operations. The oracle does not support these operations.
fn pick_operation_weights(seed: u64, mutation: Option<Mutation>) -> Vec<(u64, AdminOperation)> {
    let mut rng = SeededRng::new(seed, "operations");
    let reweight =
        |(weight, operation): &(u64, AdminOperation)| (weight * rng.weighted(&[(2, 0), (4, 1), (1, 4)]), *operation);
    let mut weights: Vec<_> = WEIGHTS_OF_OPERATIONS.iter().map(reweight).collect();
    // This operation changes the leader, which would make most other mutations harder to detect.
    if mutation.map_or_else(
        || rng.one_in(3),
        |mutation| mutation == Mutation::BackupWithoutConfirmation,
    ) {
        weights.push((BACKUP_AFTER_TRANSFER_WEIGHT, AdminOperation::BackupAfterTransfer));
    }
    if mutation.map_or_else(|| rng.one_in(3), |mutation| mutation == Mutation::IgnorePendingPause) {
        weights.push((PAUSE_WRITES_WEIGHT, AdminOperation::PauseWrites));
    }
    weights.into_iter().filter(|(weight, _)| *weight > 0).collect()
}

/// Returns whether a fault makes a database temporarily corrupt.
pub fn corrupts_database(fault: SimFault) -> bool {
    matches!(
        fault,
        SimFault::PageBitRot | SimFault::MisdirectedPageWrite | SimFault::OpenFileCorruption
    )
}

/// Returns whether a fault's weight comes from `later_rng` in [`pick_fault_weights`]. These faults were added after
/// seeds were already in use, and the separate RNG keeps the weights of the older faults unchanged.
fn uses_later_rng(fault: SimFault) -> bool {
    corrupts_database(fault)
        || matches!(
            fault,
            SimFault::DiskLoss
                | SimFault::Difference
                | SimFault::WalLoss
                | SimFault::MisdirectedWrite
                | SimFault::Restart
                | SimFault::ReleaseChange
        )
}

/// Returns the fault that exposes `mutation` most quickly, or `None` if it needs no specific fault.
fn fault_that_exposes(mutation: Mutation) -> Option<SimFault> {
    match mutation {
        Mutation::LoseVote => Some(SimFault::DisruptedElection),
        Mutation::ForgetKey => Some(SimFault::Replacement),
        Mutation::NoWalFloor => Some(SimFault::WalLoss),
        Mutation::NoRewind | Mutation::NoChecksumSync => Some(SimFault::PowerLoss),
        Mutation::NoPageChecksums | Mutation::NoFrameChecksums | Mutation::NoCheckpointVerification => {
            Some(SimFault::OpenFileCorruption)
        }
        Mutation::ReuseNodeId => Some(SimFault::DiskLoss),
        Mutation::KeepIdentity => Some(SimFault::ClonedDirectory),
        Mutation::NoComparison
        | Mutation::PublishBeforeComparing
        | Mutation::OverrideWithTwoVoters
        | Mutation::RemovalByLaggingLeader
        | Mutation::LeaderQuarantinesItself
        | Mutation::UnchangedRunningHash
        | Mutation::NoFinalEntry => Some(SimFault::Difference),
        Mutation::IgnoreFailedFlush => Some(SimFault::DiskError),
        Mutation::NoSqliteSync | Mutation::NoLoadFlush | Mutation::PurgeBeforeDurable => Some(SimFault::Snapshot),
        Mutation::IgnoreForwardKey => Some(SimFault::ConnectionReset),
        Mutation::AgeByClock => Some(SimFault::WrongClock),
        Mutation::NoFinalConfirmation | Mutation::NoPageGate => Some(SimFault::Isolation),
        Mutation::ReadBeforeCurrent => Some(SimFault::SlowApply),
        Mutation::IgnoreVerdict => Some(SimFault::ReleaseChange),
        Mutation::NoWithheldChecksum => Some(SimFault::Kill),
        Mutation::NoLogFlush
        | Mutation::AckBeforeMajority
        | Mutation::ApplyTwice
        | Mutation::ReadWithoutIndex
        | Mutation::ReadAfterStall
        | Mutation::OldTransaction
        | Mutation::NoSavepoint
        | Mutation::NoStructureCheck
        | Mutation::DeferredForeignKey
        | Mutation::OwnForeignKeys
        | Mutation::OwnExtensions
        | Mutation::OwnTimeZone
        | Mutation::LocalRandom
        | Mutation::LocalClock
        | Mutation::NoResultComparison
        | Mutation::PublishBeforeQuorum
        | Mutation::KeepPendingCommits
        | Mutation::ProposeWithoutExecuting
        | Mutation::QuarantineOnStatementCorruption
        | Mutation::BackupWithoutConfirmation
        | Mutation::NoFloorCheck
        | Mutation::UnstoredFloors
        | Mutation::NoSnapshotCheck
        | Mutation::KeepUnreachableLeader
        | Mutation::ElectBeforeIdentityCheck
        | Mutation::IgnoreJoinPosition
        | Mutation::KeepRolledBackChanges
        | Mutation::KeepRolledBackRowHash
        | Mutation::UnhashedDeletedValues
        | Mutation::UnhashedVirtualTables
        | Mutation::UnhashedSequences
        | Mutation::UnhashedSchema
        | Mutation::IgnorePendingPause
        | Mutation::SkipTermCheck
        | Mutation::CountReadReplica
        | Mutation::CountEarlierKeepalive
        | Mutation::ExpireSharedBackups
        | Mutation::IgnoreBranchPoint => None,
    }
}
