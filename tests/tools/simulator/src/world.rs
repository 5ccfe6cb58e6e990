//! Runs one simulation: three machines, a network, clients and a nemesis, followed by the final checks.
//!
//! ```text
//!  form cluster ─► fault phase: clients ∥ nemesis ∥ operator ∥ auditor ─► heal ─► availability ─► checkers
//!                                                                        leader faults ◄─ old copies ◄──┘
//! ```
//!
//! The *nemesis* injects faults. The *operator* repairs the cluster as a person would, e.g. by adding a wiped machine
//! again. The *auditor* polls the nodes' health and samples their content hashes.
//!
//! Only safety is required during the fault phase. Liveness is checked afterward: once every machine is up and the
//! network is healed, the cluster must accept a write and all nodes must converge, within a bounded virtual time. The
//! network and the disks keep their [conditions](crate::conditions), in which the cluster must then pass a test of its
//! [availability].

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use cluster::secret::SecretRecord;
use inspect::ObservedState;
use parking_lot::Mutex;
use protocol::request::{RequestKind, Statement};
use store::member::{Leadership, MemberKind, Peer};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::client::SimClient;
use crate::clock::MachineClock;
use crate::conditions::{LAN_BYTES_PER_SECOND, pick_share};
use crate::consumer::FeedConsumer;
use crate::counts::EventCounts;
use crate::differences::monitor::{self, DifferenceMonitor};
use crate::differences::operator::ResultOperator;
use crate::differences::probes::{self, Probes};
use crate::history::{FinalState, HashSample, HistoryRecorder};
use crate::machine::{self, Machine, RunningNode};
use crate::maintenance::Maintenance;
use crate::nemesis::Nemesis;
use crate::network::{MachineId, Network, Route};
use crate::operations::{Administrator, write_pause};
use crate::oracle::{self, Oracle};
use crate::plan::{SimPlan, SimWorkload};
use crate::poison::{self, Poison};
use crate::rng::SeededRng;
use crate::trace::Trace;
use crate::workload::{self, IdBase};
use crate::write_budget::DiskWriteBudget;
use crate::{archive, checker, clones, differences, removal, roles, sql};

mod availability;
mod inspect;
mod key_eviction;
mod old_copies;
mod pauses;
mod time;

/// Number of machines in the cluster.
const MACHINE_COUNT: usize = 3;

/// Maximum virtual time for the cluster to form.
const CLUSTER_FORMATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum virtual time for each step after the fault phase, e.g. until the healed cluster has all its members and
/// accepts a write.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum time to wait for the current membership to commit. After this time, a fault that requires a committed
/// membership is skipped.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(1);

/// Interval at which the operator and the auditor check the nodes, in milliseconds.
const POLL_INTERVAL_MS: u64 = 300;

/// In a quiet period, the auditor samples content hashes in only one out of this many polls.
const QUIET_POLLS_PER_HASH: u64 = 10;

/// The complete state of a run.
pub struct World {
    /// The plan derived from the seed.
    pub plan: SimPlan,
    /// The trace of all events.
    pub trace: Trace,
    /// The network between the machines.
    pub network: Network,
    /// The machines, by number.
    pub machines: Vec<Machine>,
    /// The history of client operations.
    pub history: HistoryRecorder,
    /// Number of events of each kind.
    pub counts: EventCounts,
    /// The SQL oracle.
    pub oracle: Oracle,
    /// The state that pauses clients while the database is replaced.
    pub maintenance: Maintenance,
    /// Number of running or pending processes on cloned data directories.
    pub active_clones: AtomicU64,
    /// The directory for the simulator's own files.
    pub scratch: PathBuf,
    /// The state of the poison faults, which are writes that crash the process that executes them.
    pub poison: Arc<Poison>,
    /// The writes whose results differ between nodes.
    pub probes: Arc<Probes>,
    /// The checks of how the nodes handle those differences.
    pub difference_monitor: DifferenceMonitor,
    /// The limit on total bytes written.
    pub write_budget: Arc<DiskWriteBudget>,
    is_fault_phase: AtomicBool,
    /// Whether the cluster has recovered from the fault phase.
    is_healed: AtomicBool,
    /// Whether a node that starts now keeps only the newest idempotency key.
    pub evicts_keys: AtomicBool,
    /// The start of the fault phase, in virtual microseconds since the start of the run.
    fault_phase_start_us: AtomicU64,
    schema_index: AtomicU64,
    /// The last time at which a database was corrupt, in virtual microseconds since the start of the run.
    /// Zero if that never happened.
    last_corruption_us: AtomicU64,
    /// Whether a corrupt database spread to every node before it was detected, which leaves no correct copy.
    is_all_corrupt: AtomicBool,
    /// The state of each machine at the last poll.
    observed: Mutex<BTreeMap<MachineId, ObservedState>>,
    failures: Mutex<Vec<String>>,
    aborted: watch::Sender<bool>,
}

/// The result of a run.
pub struct RunResult {
    /// The invariant violations. Empty if the run passed.
    pub failures: Vec<String>,
    /// The trace hash.
    pub hash: u64,
    /// The human-readable trace.
    pub lines: Vec<String>,
    /// Number of events of each kind.
    pub counts: std::collections::BTreeMap<&'static str, u64>,
}

impl World {
    /// Creates a world whose machines store their files under `dir`.
    pub fn new(plan: SimPlan, dir: &Path, prints_trace: bool) -> Arc<World> {
        let trace = Trace::new(dir, prints_trace);
        let seed = plan.seed;
        let addresses = (0..MACHINE_COUNT).map(machine::address).collect();
        let network = Network::new(addresses, trace.clone(), SeededRng::new(seed, "network"));
        network.set_conditions(plan.conditions, plan.voters);
        network.add_machine(clones::CLONE_MACHINE, clones::CLONE_ADDRESS);
        let machines = (0..MACHINE_COUNT)
            .map(|id| {
                let mut rng = SeededRng::new(seed, &format!("machine {id}"));
                let error = i64::try_from(rng.below(4_000_000)).unwrap_or(0) - 2_000_000;
                let sync_time = pick_share(plan.conditions.fsync_time, &mut rng);
                let clock = MachineClock::new(trace.clone(), error, sync_time, plan.apply_time);
                Machine::new(id, dir.to_owned(), clock, rng)
            })
            .collect();
        let oracle = Oracle::new(SeededRng::new(seed, "oracle"), plan.foreign_keys);
        Arc::new(World {
            plan,
            trace,
            network,
            machines,
            history: HistoryRecorder::default(),
            counts: EventCounts::default(),
            oracle,
            maintenance: Maintenance::default(),
            active_clones: AtomicU64::new(0),
            scratch: dir.to_owned(),
            poison: Arc::default(),
            probes: Arc::new(Probes::new(dir)),
            difference_monitor: DifferenceMonitor::default(),
            write_budget: Arc::default(),
            is_fault_phase: AtomicBool::new(false),
            is_healed: AtomicBool::new(false),
            evicts_keys: AtomicBool::new(false),
            fault_phase_start_us: AtomicU64::new(0),
            schema_index: AtomicU64::new(0),
            last_corruption_us: AtomicU64::new(0),
            is_all_corrupt: AtomicBool::new(false),
            observed: Mutex::default(),
            failures: Mutex::default(),
            aborted: watch::Sender::new(false),
        })
    }

    /// Runs the simulation to completion.
    pub async fn run(self: &Arc<World>) -> RunResult {
        for id in 0..MACHINE_COUNT {
            let world = self.clone();
            tokio::spawn(async move { world.machines[id].supervise(&world).await });
        }
        let mut aborted = self.aborted.subscribe();
        tokio::select! {
            biased;
            () = async { _ = aborted.wait_for(|is_aborted| *is_aborted).await.map(drop) } => {}
            reason = self.write_budget.wait_exhausted() => self.fail(reason),
            () = self.run_phases() => {}
        }
        self.record_final_counts();
        RunResult {
            failures: self.failures.lock().clone(),
            hash: self.trace.hash(),
            lines: self.trace.lines(),
            counts: self.counts.all(),
        }
    }

    async fn run_phases(self: &Arc<World>) {
        self.trace
            .record_line("sim", format_args!("{:?}", self.plan.conditions));
        if self.plan.workload == SimWorkload::Oracle {
            self.oracle.start_recording();
        }
        match timeout(CLUSTER_FORMATION_TIMEOUT, self.form_cluster()).await {
            Ok(()) => {
                let observer = self.plan.has_differences().then(|| {
                    mutation::differences::install(self.probes.clone());
                    tokio::spawn(monitor::run(self.clone()))
                });
                let archiver = tokio::spawn(archive::run(self.clone()));
                let (administrator, consumer) = self.run_fault_phase().await;
                if self.heal_and_check(administrator).await {
                    consumer.finish();
                    if timeout(RECOVERY_TIMEOUT, archive::check_final_restore(self, archiver))
                        .await
                        .is_err()
                    {
                        self.fail("the log archive did not catch up after all faults were healed".to_owned());
                    }
                    if let Some(observer) = observer {
                        differences::end_injection(self).await;
                        observer.abort();
                    }
                    self.machines.iter().for_each(|machine| machine.set_retiring(false));
                    self.is_healed.store(true, Ordering::Relaxed);
                    self.check_old_copies().await;
                }
            }
            Err(_) => self.fail("could not form a cluster".to_owned()),
        }
    }

    /// Records an invariant violation and aborts the run.
    pub fn abort(&self, what: String) {
        self.fail(what);
        self.aborted.send_replace(true);
    }

    /// Records an invariant violation. The run continues.
    pub fn fail(&self, what: String) {
        self.trace.record_line("!!!", &what);
        self.failures.lock().push(what);
    }

    /// Records that a database is, or is about to be, corrupt, so that replicas may differ.
    pub fn record_corruption(&self) {
        self.last_corruption_us.store(self.trace.now_us(), Ordering::Relaxed);
    }

    /// Returns whether corruption has been injected into any database at any point in the run, or is scheduled.
    pub fn was_corrupted(&self) -> bool {
        self.last_corruption_us.load(Ordering::Relaxed) != 0 || self.machines.iter().any(Machine::may_become_suspect)
    }

    /// Returns whether every copy of the database has been corrupted, so that the cluster's content is undefined.
    pub fn is_all_corrupt(&self) -> bool {
        self.is_all_corrupt.load(Ordering::Relaxed)
    }

    /// Returns whether a process on a cloned data directory is running or pending.
    pub fn has_clone(&self) -> bool {
        self.active_clones.load(Ordering::Relaxed) > 0
    }

    /// Returns whether the run is in its fault phase.
    pub fn is_fault_phase(&self) -> bool {
        self.is_fault_phase.load(Ordering::Relaxed)
    }

    /// Returns the time since the fault phase started.
    pub fn fault_phase_elapsed(&self) -> Duration {
        let since = self.fault_phase_start_us.load(Ordering::Relaxed);
        Duration::from_micros(self.trace.now_us().saturating_sub(since))
    }

    /// Sleeps for `pause`, or longer in a quiet period.
    pub async fn sleep_scaled(&self, pause: Duration) {
        sleep(self.plan.bursts.scale_pause(pause, self.fault_phase_elapsed())).await;
    }

    /// Returns the machine at `address`.
    pub fn machine_at(&self, address: &str) -> Option<MachineId> {
        self.machines.iter().position(|machine| machine.address == address)
    }

    /// Returns the running node that considers itself the leader. If several do, returns the node with the highest
    /// term.
    pub fn leader(&self) -> Option<(MachineId, RunningNode)> {
        let running = self
            .machines
            .iter()
            .filter_map(|machine| Some((machine.id, machine.running()?)));
        running
            .filter(|(_, running)| running.node.is_leader(Leadership::Elected))
            .max_by_key(|(_, running)| running.node.status().term)
    }

    /// Returns whether every machine is running and is a member in its planned role: a caught-up voter or a read
    /// replica.
    pub fn has_all_members(&self) -> bool {
        let Some((_, leader)) = self.leader() else { return false };
        let status = leader.node.status();
        let members = status.members;
        let is_complete = !status.is_changing_membership && members.len() == self.machines.len();
        is_complete
            && self.machines.iter().all(|machine| {
                machine.running().is_some_and(|running| {
                    let is_voter = self.plan.is_voter(machine.id);
                    members.iter().any(|member| {
                        let is_in_role = member.voter == is_voter && !member.catching_up;
                        is_in_role && member.peer.id == running.node.peer().id
                    })
                })
            })
    }

    /// Returns whether the cluster has all its members, after waiting up to [`MEMBERSHIP_TIMEOUT`] for that membership
    /// to commit. A voter whose addition is not committed cannot yet be relied on for a quorum.
    pub async fn wait_for_full_membership(&self) -> bool {
        let Some((_, leader)) = self.leader() else {
            return false;
        };
        if !self.has_all_members() {
            return false;
        }
        let last = leader.node.status().last_log.index;
        let committed = leader.node.wait_applied(last, MEMBERSHIP_TIMEOUT).await;
        committed.is_ok() && leader.process.is_alive() && self.has_all_members()
    }

    /// Bootstraps a cluster from the voters and creates the workload's tables. The operator adds the read replicas
    /// later.
    async fn form_cluster(&self) {
        // Derive the cluster secret from the seed. Frames that contain the secret are hashed into the trace, which must
        // be the same in every run of a seed.
        let secret = SecretRecord {
            bytes: self.plan.seed.to_le_bytes().repeat(4),
        };
        let mut voters: Vec<Peer> = Vec::new();
        for machine in &self.machines {
            let running = machine.wait_running().await;
            if self.plan.is_voter(machine.id) {
                if let Err(error) = running.front.store_secret(&secret) {
                    self.fail(format!("could not store the cluster secret: {error}"));
                }
                voters.push(running.node.peer().clone());
            }
        }
        let Some(first) = self.machines[0].running() else {
            return;
        };
        if let Err(error) = first.node.membership().initialize(voters).await {
            self.fail(format!("could not initialize the cluster: {error}"));
        }
        let mut schema = [
            workload::schema_statements(),
            IdBase::default().initial_row_statements(),
        ]
        .concat();
        if self.plan.workload == SimWorkload::Oracle {
            schema.extend(oracle::grammar::Grammar::setup_statements());
        }
        if self.plan.has_differences() {
            schema.push(Statement::new(probes::SCHEMA_SQL));
        }
        let index = self.write_until_success(schema).await;
        self.schema_index.store(index, Ordering::Relaxed);
    }

    /// Returns the log index at which the workload's tables were created, or 0 if the cluster has not formed yet.
    pub fn schema_index(&self) -> u64 {
        self.schema_index.load(Ordering::Relaxed)
    }

    /// Retries a write on the leader until it succeeds, and returns its index. The statements must be safe to repeat.
    pub async fn write_until_success(&self, statements: Vec<Statement>) -> u64 {
        loop {
            if let Some((_, leader)) = self.leader() {
                let write = leader
                    .node
                    .writer()
                    .stamp(statements.clone(), RequestKind::Execute, true);
                let done = leader.node.writer().write(write, Duration::from_secs(5)).await;
                match done {
                    Ok(reply) if reply.error.is_none() && leader.process.is_alive() => return reply.index,
                    Ok(reply) => self
                        .trace
                        .record_line("ops", format_args!("write failed, retrying: {:?}", reply.error)),
                    Err(error) => self
                        .trace
                        .record_line("ops", format_args!("write failed, retrying: {error}")),
                }
            }
            sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    }

    /// Runs the clients and the nemesis for the fault phase. Returns the administrator's task, which may still have an
    /// operation in progress, and the change feed consumer.
    async fn run_fault_phase(self: &Arc<World>) -> (JoinHandle<()>, FeedConsumer) {
        self.trace.record_line(
            "sim",
            format_args!("fault phase starts and lasts {:?}", self.plan.fault_phase),
        );
        self.fault_phase_start_us.store(self.trace.now_us(), Ordering::Relaxed);
        self.is_fault_phase.store(true, Ordering::Relaxed);
        let mut tasks = Vec::new();
        for id in 1..=self.plan.clients {
            let world = self.clone();
            tasks.push(match self.plan.workload {
                SimWorkload::Mixed => tokio::spawn(SimClient::new(world, id).run()),
                SimWorkload::Oracle => tokio::spawn(oracle::client::OracleClient::new(world, id).run()),
            });
        }
        let nemesis = tokio::spawn(Nemesis::new(self.clone()).run());
        let administrator = tokio::spawn(Administrator::new(self.clone()).run());
        let consumer = tokio::spawn(FeedConsumer::new(self.clone()).run());
        let monitors = [
            tokio::spawn(run_operator(self.clone())),
            tokio::spawn(run_auditor(self.clone())),
        ];
        sleep(self.plan.fault_phase).await;
        self.is_fault_phase.store(false, Ordering::Relaxed);
        nemesis.abort();
        for client in tasks {
            if timeout(RECOVERY_TIMEOUT, client).await.is_err() {
                self.fail("a client did not finish after the fault phase".to_owned());
            }
        }
        for task in monitors {
            task.abort();
        }
        let consumer = consumer.await;
        let consumer = consumer.unwrap_or_else(|_| {
            self.fail("the change feed consumer task failed".to_owned());
            FeedConsumer::new(self.clone())
        });
        (administrator, consumer)
    }

    /// Heals all faults, waits for the nodes to converge, and runs the checkers. Returns whether every node's content
    /// could be checked.
    async fn heal_and_check(self: &Arc<World>, administrator: JoinHandle<()>) -> bool {
        self.trace.record_line("sim", "healing all faults");
        self.network.update_all_routes(Route::heal);
        // The backlog and the database transfers that the faults have caused may not fit the bandwidth.
        self.network
            .update_all_routes(|route| route.bytes_per_second = LAN_BYTES_PER_SECOND);
        self.poison.disarm();
        let evicts_keys = self.plan.has_all_safeguards && self.plan.workload == SimWorkload::Mixed;
        self.evicts_keys.store(evicts_keys, Ordering::Relaxed);
        self.restart_all().await;
        let operator = tokio::spawn(run_operator(self.clone()));
        let progress = timeout(RECOVERY_TIMEOUT, async {
            while !self.has_all_members() {
                sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
            }
            if administrator.await.is_err() {
                self.fail("the administrator task failed".to_owned());
            }
            self.check_write_timestamp().await;
            self.write_until_success(vec![make_filler_write()]).await
        });
        let progress = progress.await;
        if evicts_keys && progress.is_ok() && timeout(RECOVERY_TIMEOUT, self.check_key_eviction()).await.is_err() {
            self.fail("the cluster accepts no writes with idempotency keys".to_owned());
        }
        let converged = match &progress {
            Ok(index) if !self.plan.has_all_safeguards => Some(*index),
            Ok(_) => timeout(RECOVERY_TIMEOUT, self.wait_for_convergence()).await.ok(),
            Err(_) => None,
        };
        let repaired = match (converged, self.plan.idle_difference) {
            (Some(_), Some(difference)) => Some(differences::check_idle_repair(self, difference).await),
            _ => None,
        };
        operator.abort();
        let Some(mut index) = converged else {
            let what = if progress.is_ok() {
                "replicas still differ"
            } else {
                "the cluster still accepts no writes or lacks members"
            };
            self.fail(format!(
                "{what} {RECOVERY_TIMEOUT:?} after all faults were healed: {}",
                self.describe_nodes()
            ));
            return false;
        };
        match repaired {
            Some(Ok(later_index)) => index = later_index,
            Some(Err(error)) => {
                self.fail(format!("{error}: {}", self.describe_nodes()));
                return false;
            }
            None => {}
        }
        if (self.plan.has_all_safeguards || self.plan.targets_stall) && self.plan.workload == SimWorkload::Mixed {
            index = self.check_availability().await.unwrap_or(index);
        }
        self.check_contents(index).await
    }

    /// Runs the checkers on the content of each node after it has applied `index`. Returns whether every node's content
    /// could be checked.
    async fn check_contents(&self, index: u64) -> bool {
        monitor::observe_cluster(self);
        let mut contents = Vec::new();
        for machine in &self.machines {
            contents.extend(self.wait_for_final_content(machine, index).await);
        }
        if contents.len() == self.machines.len() {
            let check = if self.is_all_corrupt() {
                checker::check_convergence
            } else {
                checker::check_history
            };
            let mut history = self.history.snapshot();
            let monitor = &self.difference_monitor;
            history.samples.retain(|sample| !monitor.is_ambiguous(sample.index));
            for violation in check(&history, &contents) {
                self.fail(violation);
            }
            if self.plan.workload == SimWorkload::Oracle {
                for violation in self.oracle.check(self.plan.foreign_keys, &self.counts) {
                    self.fail(violation);
                }
            }
        }
        contents.len() == self.machines.len()
    }

    /// Requests verifications, in which every node hashes its full content, until all nodes report the same content
    /// hash and none is in quarantine. Then commits one more write and returns its log index.
    async fn wait_for_convergence(&self) -> u64 {
        loop {
            if let Some((_, leader)) = self.leader()
                && let Ok(reply) = leader.node.integrity().verify(Duration::from_secs(5)).await
            {
                for running in self.machines.iter().filter_map(Machine::running) {
                    // A node that is still behind after this time fails the comparison below.
                    let _ = running.node.wait_applied(reply.index, Duration::from_secs(5)).await;
                }
                sleep(Duration::from_millis(
                    3 * self.plan.compare_interval_ms + POLL_INTERVAL_MS,
                ))
                .await;
                self.inspect_nodes();
                let running = self.machines.iter().filter_map(Machine::running);
                let found = running.map(|running| {
                    let health = running.node.status().health;
                    let pass_index = health.verification.pass_index;
                    let is_recent = health.quarantine.is_none() && pass_index >= reply.index;
                    health.content.filter(|mark| is_recent && mark.index >= pass_index)
                });
                let found: Vec<_> = found.collect();
                let is_same = found.windows(2).all(|pair| pair[0].is_some() && pair[0] == pair[1]);
                if found.len() == MACHINE_COUNT && is_same {
                    return self.write_until_success(vec![make_filler_write()]).await;
                }
                self.resolve_divergence().await;
            }
            sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    }

    /// Restarts every process one last time, which clears the faults that are still scheduled.
    async fn restart_all(&self) {
        for machine in &self.machines {
            let Ok(running) = timeout(RECOVERY_TIMEOUT, machine.wait_running()).await else {
                self.fail(format!("{} did not restart in time", machine.name));
                return;
            };
            running.process.crash_now(crate::process::CrashKind::Kill);
            // Give `Machine::supervise` time to detect the crash.
            sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    }

    /// Returns the content of `machine`'s database once the machine has applied `index`.
    async fn wait_for_final_content(&self, machine: &Machine, index: u64) -> Option<FinalState> {
        let Ok(running) = timeout(RECOVERY_TIMEOUT, machine.wait_running()).await else {
            self.fail(format!("{} did not restart in time", machine.name));
            return None;
        };
        if let Err(error) = running.node.wait_applied(index, RECOVERY_TIMEOUT).await {
            self.fail(format!(
                "{} did not catch up: {error}: {}",
                machine.name,
                self.describe_nodes()
            ));
            return None;
        }
        if self.plan.workload == SimWorkload::Oracle {
            match oracle::client::read_database_contents(&running) {
                Ok(Some(sample)) => self.oracle.record_hash_sample(sample),
                Ok(None) => self.fail(format!("{} has not applied any entry", machine.name)),
                Err(error) => self.fail(format!("could not sample the content of {}: {error}", machine.name)),
            }
        }
        let hash = match running.node.integrity().content_hash().await {
            Ok(hash) => hash,
            Err(error) => {
                self.fail(format!(
                    "could not compute the content hash of {}: {error}",
                    machine.name
                ));
                return None;
            }
        };
        match sql::read_content(&running.node, &machine.name, hash.hash) {
            Ok(content) => Some(content),
            Err(error) => {
                self.fail(format!("could not read the content of {}: {error}", machine.name));
                None
            }
        }
    }

    /// Describes the state of all nodes, for a failure message.
    fn describe_nodes(&self) -> String {
        let describe = |machine: &Machine| match machine.running() {
            None => format!("{} down", machine.name),
            Some(running) => {
                let status = running.node.status();
                let members: Vec<String> = status.members.iter().map(|m| machine::peer_label(&m.peer)).collect();
                format!(
                    "{} {:?} term {} last {} committed {} applied {} purged {} blocked {:?} members {members:?}",
                    machine::peer_label(&status.peer),
                    status.role,
                    status.term,
                    status.last_log,
                    status.committed,
                    status.applied.index,
                    status.purged,
                    status.blocked_entry,
                )
            }
        };
        self.machines.iter().map(describe).collect::<Vec<_>>().join("; ")
    }

    /// Adds the final statistics to the event counts.
    fn record_final_counts(&self) {
        for machine in &self.machines {
            if let Some(running) = machine.running() {
                self.counts.record_max("terms", running.node.status().term);
            }
        }
        let (frames, breaks) = self.network.counts();
        self.counts.add_amount("frames", frames);
        self.counts.add_amount("broken streams", breaks);
        self.counts
            .add_amount("megabytes written", self.write_budget.written() >> 20);
    }
}

/// Returns a write that advances the Raft log without changing any data that the checkers examine.
pub fn make_filler_write() -> Statement {
    Statement::new("INSERT INTO bulk(data) VALUES(zeroblob(1))")
}

/// The simulated operator: adds every running node that is not a member, restores the planned roles, keeps or gives up a result that no
/// node can copy, and restarts a node that has stopped applying an entry after repeated crashes.
async fn run_operator(world: Arc<World>) {
    let mut result_operator = ResultOperator::default();
    loop {
        sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        poison::restart_blocked_node(&world);
        result_operator.poll(&world);
        let Some((leader_id, leader)) = world.leader() else {
            continue;
        };
        // A delayed request can pause writes after the administrator has resumed them.
        if !world.is_fault_phase() && leader.node.writer().write_pause().is_paused() {
            write_pause::set_writes(&world, leader_id, "on").await;
        }
        let members = leader.node.membership().members();
        for machine in &world.machines {
            let Some(running) = machine.running() else { continue };
            let peer = running.node.peer().clone();
            let is_leaving =
                machine.is_retiring() && (world.is_fault_phase() || world.is_healed.load(Ordering::Relaxed));
            if is_leaving {
                continue;
            }
            let kind = if world.plan.is_voter(machine.id) {
                MemberKind::Voter
            } else {
                MemberKind::ReadReplica
            };
            let namesake = members.iter().find(|member| member.peer.name == peer.name);
            match namesake.filter(|member| member.voter != world.plan.is_voter(machine.id)) {
                Some(member) if member.peer.id == peer.id => _ = roles::change_role(&world, machine, kind).await,
                // A join does not replace a member with the other role.
                Some(_) => _ = removal::remove_member(&world, &peer.name).await,
                None => {}
            }
            if members.iter().any(|member| member.peer.id == peer.id) {
                continue;
            }
            // Copy the cluster secret to the node, as a join response would.
            let stored = leader.front.secret().map(|secret| running.front.store_secret(&secret));
            if let Some(Err(error)) = stored {
                world
                    .trace
                    .record_line("ops", format_args!("could not store the cluster secret: {error}"));
                continue;
            }
            let added = timeout(
                Duration::from_secs(5),
                leader.node.membership().add_member(peer.clone(), kind),
            )
            .await;
            let summary = match added {
                Ok(Ok(joined)) => format!("{joined:?}"),
                Ok(Err(error)) => error.to_string(),
                Err(_) => "timed out".to_owned(),
            };
            world
                .trace
                .record_line("ops", format_args!("add {}: {summary}", machine::peer_label(&peer)));
        }
    }
}

/// The auditor: periodically inspects the nodes, samples their content hashes and counts their snapshots.
async fn run_auditor(world: Arc<World>) {
    let mut polls = 0;
    loop {
        sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        world.inspect_nodes();
        polls += 1;
        // Content changes little in a quiet period, so hash it less often.
        let is_hashing =
            polls % QUIET_POLLS_PER_HASH == 0 || world.plan.bursts.is_in_burst(world.fault_phase_elapsed());
        for machine in &world.machines {
            let Some(running) = machine.running() else { continue };
            world.counts.record_max(
                "max snapshots per process",
                running.read_counter("quorlite_snapshots_total"),
            );
            world.counts.record_max(
                "max snapshot restores per process",
                running.read_counter("quorlite_snapshots_installed_total"),
            );
            if machine.is_suspect() || !is_hashing {
                continue;
            }
            if let Ok(hash) = running.node.integrity().content_hash().await
                && running.process.is_alive()
            {
                world.counts.add("content hashes");
                let node = running.process.name.clone();
                world.history.record_hash_sample(HashSample {
                    node,
                    index: hash.index,
                    hash: hash.hash,
                });
            }
        }
    }
}
