//! Simulates a machine: its disk, files and clock, and the supervisor loop that restarts its process.
//!
//! ```text
//!  boot ──► process runs ──► crash (kill, power loss, wipe, or the node stops)
//!   ▲                          │ streams break, in-flight data is lost
//!   └── surviving disk data ◄──┘ after a random downtime
//! ```
//!
//! Corruption is injected after one process has crashed and before the next one starts, while no file is open. If a
//! node stops although no disk fault was injected, the run fails.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cluster::SecretFile;
use metrics::Registry;
use mutation::Mutation;
use parking_lot::Mutex;
use protocol::time_zone::TimeZone;
use raft_log::testing::MemDisk;
use store::config::Config;
use store::environment::crash_guard::CrashGuard;
use store::environment::{Environment, Runner};
use store::member::{Peer, RecoveryMember};
use store::node::status::NodeStatus;
use store::recovery::check::accept_database;
use store::{Node, StopCause};
use tokio::sync::watch;

use crate::bit_rot::CorruptionKind;
use crate::clock::{MachineClock, ProcessRandom};
use crate::clones::CloneRequest;
use crate::corruption::{Corruption, Trust};
use crate::differences::monitor;
use crate::disk::{ProcessDisk, copy_disk};
use crate::files::{MachineFiles, ProcessFiles};
use crate::front::Frontend;
use crate::network::MachineId;
use crate::plan::SimWorkload;
use crate::poison::PoisonTrigger;
use crate::process::{CrashKind, SimProcess};
use crate::release::InstalledRelease;
use crate::retained_changes::RetainedChanges;
use crate::rng::SeededRng;
use crate::world::World;
use crate::write_budget::STARTS_MAX;
use crate::{bit_rot, corruption, release};

/// The time after which a leader removes an unreachable member. No fault keeps a member down for this long.
pub const REAP_TIMEOUT: Duration = Duration::from_secs(600);

/// Maximum virtual time for shutting down the tasks of a crashed process.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum virtual time for a node to open.
const BOOT_TIMEOUT: Duration = Duration::from_secs(60);

/// A simulated machine.
pub struct Machine {
    /// The machine's number.
    pub id: MachineId,
    /// The user-assigned node name.
    pub name: String,
    /// The machine's address.
    pub address: String,
    /// The machine's clock.
    pub clock: Arc<MachineClock>,
    /// The pending or completed clone of the data directory.
    pub clone_request: Mutex<CloneRequest>,
    /// If set, the next process performs disaster recovery with this new membership.
    pub recovery: Mutex<Option<Vec<RecoveryMember>>>,
    dir: PathBuf,
    files: MachineFiles,
    state: Mutex<State>,
    running: watch::Sender<Option<RunningNode>>,
    /// Number of pause faults that are currently active. The process is paused while this is nonzero.
    pauses: watch::Sender<u64>,
    power: watch::Sender<Power>,
}

/// Whether a machine restarts its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Power {
    On,
    Off,
    /// The node has stopped to protect the last copy of a write.
    LastCopy,
}

/// A copy of everything that a machine has stored.
pub struct VolumeSnapshot {
    dir: PathBuf,
    disk: MemDisk,
}

struct State {
    /// Pending or injected corruption of the log or WAL.
    log_corruption: LogCorruption,
    /// Page corruption to inject the next time the machine is down.
    pending_page_corruption: Option<CorruptionKind>,
    /// Set while the database may be corrupt.
    corruption: Option<Corruption>,
    /// Whether a process ever crashed while a `/db/load` upload was staged on this machine.
    may_have_incomplete_load: bool,
    rng: SeededRng,
    disk: MemDisk,
    /// Number of processes started on this machine so far.
    starts: u64,
    /// Number of reboots after a power loss or a wipe. Processes see this number as the kernel's boot ID.
    boots: u64,
    /// Number of processes that crashed during a disk operation.
    io_crashes: u64,
    /// Whether the machine's node is being removed from the cluster. The machine is wiped after the removal.
    is_retiring: bool,
    /// Whether `quorlited check --accept` runs before the next start.
    accepts_database: bool,
    installed: InstalledRelease,
    /// The data that replaces the machine's data at the next start.
    pending_restore: Option<VolumeSnapshot>,
    /// Whether the node may stop to protect the last copy of a write, because the cluster may have lost writes.
    may_have_last_copy: bool,
    /// The change events that the previous process could serve when it crashed.
    retained_changes: RetainedChanges,
}

/// The state that a new process starts with.
struct StartState {
    process: Arc<SimProcess>,
    disk: MemDisk,
    dir: PathBuf,
    rng: SeededRng,
    boots: u64,
    /// The files that the simulator marked as written by a newer release, to test a downgrade. The current release must
    /// reject them.
    newer_files: Option<release::NewerFiles>,
}

/// The corruption state of the Raft log and SQLite's WAL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LogCorruption {
    /// Both are intact.
    None,
    /// The log or the WAL will be corrupted the next time the machine is down.
    Pending(CorruptionKind),
    /// The WAL will be truncated the next time the machine is down.
    PendingWalTruncation,
    /// The log is corrupt.
    Log,
    /// The WAL is corrupt. This state lasts until the database is replaced.
    Wal,
}

/// A process whose node is open and serving requests.
#[derive(Clone)]
pub struct RunningNode {
    /// The simulated process, which tracks whether it has crashed.
    pub process: Arc<SimProcess>,
    /// The node that the process runs.
    pub node: Node,
    /// The HTTP API, service and inter-node layers that run on top of `node`.
    pub front: Frontend,
    /// The process's view of SQLite's files.
    pub files: Arc<ProcessFiles>,
    /// The disk that stores the Raft log.
    pub disk: MemDisk,
    /// The process's crash guard, which lets the node detect that its previous process crashed. Call `expect_exit` on
    /// it before a graceful shutdown, so that the exit does not count as a crash.
    pub crash_guard: Arc<CrashGuard>,
}

impl RunningNode {
    /// Returns the value of the node's counter `name`, which has no labels.
    pub fn read_counter(&self, name: &str) -> u64 {
        self.node
            .metrics()
            .value(name, &[])
            .expect("an open node has registered its counters")
    }
}

async fn open_node(config: Config, environment: Environment) -> Result<Node, String> {
    match tokio::time::timeout(BOOT_TIMEOUT, Node::open(config, environment)).await {
        Ok(opened) => opened.map_err(|error| format_error_chain(&error)),
        Err(_) => Err("startup timed out".to_owned()),
    }
}

impl Machine {
    /// Creates a powered-off machine that stores its files under `dir`.
    pub fn new(id: MachineId, dir: PathBuf, clock: MachineClock, rng: SeededRng) -> Machine {
        let name = format!("n{}", id + 1);
        Machine {
            id,
            address: address(id),
            clock: Arc::new(clock),
            dir: dir.join(&name),
            name,
            files: MachineFiles::default(),
            state: Mutex::new(State {
                rng,
                disk: MemDisk::new(),
                starts: 0,
                boots: 0,
                io_crashes: 0,
                log_corruption: LogCorruption::None,
                is_retiring: false,
                accepts_database: false,
                pending_page_corruption: None,
                corruption: None,
                may_have_incomplete_load: false,
                installed: InstalledRelease::default(),
                pending_restore: None,
                may_have_last_copy: false,
                retained_changes: RetainedChanges::default(),
            }),
            clone_request: Mutex::default(),
            recovery: Mutex::default(),
            running: watch::Sender::new(None),
            pauses: watch::Sender::new(0),
            power: watch::Sender::new(Power::On),
        }
    }

    /// Returns the current process, if it is serving requests.
    pub fn running(&self) -> Option<RunningNode> {
        self.running
            .borrow()
            .clone()
            .filter(|running| running.process.is_alive())
    }

    /// Waits until a process is serving requests.
    pub async fn wait_running(&self) -> RunningNode {
        let mut running = self.running.subscribe();
        loop {
            if let Some(running) = self.running() {
                return running;
            }
            // The sender lives as long as `self`, so this cannot fail.
            let _ = running.changed().await;
        }
    }

    /// Pauses the machine's process until [`Self::resume`]. Incoming data waits, and nothing is sent. Pauses can
    /// overlap.
    pub fn pause(&self) {
        self.pauses.send_modify(|pauses| *pauses += 1);
    }

    /// Ends one pause. The process continues once all overlapping pauses have ended.
    pub fn resume(&self) {
        self.pauses.send_modify(|pauses| *pauses = pauses.saturating_sub(1));
    }

    /// Waits until the process is not paused.
    pub async fn wait_unpaused(&self) {
        // The sender lives as long as `self`, so this cannot fail.
        let _ = self.pauses.subscribe().wait_for(|pauses| *pauses == 0).await.map(drop);
    }

    /// Crashes the process, and keeps the machine down until [`Self::power_on`].
    pub fn power_off(&self, crash: CrashKind) {
        self.power.send_replace(Power::Off);
        if let Some(running) = self.running() {
            running.process.crash_now(crash);
        }
    }

    /// Starts a machine that was powered off, or whose node has stopped to protect the last copy of a write.
    pub fn power_on(&self) {
        self.power.send_replace(Power::On);
    }

    /// Copies the data of the running process.
    pub fn take_volume_snapshot(&self) -> std::io::Result<VolumeSnapshot> {
        let state = self.state.lock();
        let dir = self.dir.join(format!("volume-snapshot-{}", state.starts));
        self.files.copy_to(&self.dir.join(state.starts.to_string()), &dir)?;
        let disk = copy_disk(&state.disk);
        Ok(VolumeSnapshot { dir, disk })
    }

    /// Replaces the machine's data with `snapshot` the next time the machine is down.
    pub fn schedule_restore(&self, snapshot: VolumeSnapshot) {
        self.state.lock().pending_restore = Some(snapshot);
    }

    /// Runs `quorlited check --accept` before the next start.
    pub fn schedule_accept(&self) {
        self.state.lock().accepts_database = true;
    }

    /// Allows the node to stop to protect the last copy of a write. The machine then stays down.
    pub fn allow_last_copy_stop(&self) {
        self.state.lock().may_have_last_copy = true;
    }

    /// Returns whether the machine is down because its node protects the last copy of a write.
    pub fn has_last_copy(&self) -> bool {
        *self.power.borrow() == Power::LastCopy
    }

    /// Makes the machine's next process run the other release: an upgrade from the current release, or a downgrade from
    /// the simulated next release.
    pub fn schedule_release_change(&self) {
        self.state.lock().installed.schedule_change();
    }

    /// Sets whether the machine is retiring, i.e. being removed from the cluster. A retiring machine must not be added
    /// again until it is wiped.
    pub fn set_retiring(&self, is_retiring: bool) {
        self.state.lock().is_retiring = is_retiring;
    }

    /// Returns whether the machine is being removed from the cluster, or has another role than planned.
    pub fn is_retiring(&self) -> bool {
        self.state.lock().is_retiring
    }

    /// Corrupts the log or the WAL the next time the machine is down.
    pub fn schedule_log_corruption(&self, kind: CorruptionKind) {
        self.state.lock().log_corruption = LogCorruption::Pending(kind);
    }

    /// Truncates the WAL the next time the machine is down.
    pub fn schedule_wal_truncation(&self) {
        self.state.lock().log_corruption = LogCorruption::PendingWalTruncation;
    }

    /// Records that the database was replaced. Returns whether the old database had a corrupt WAL.
    pub fn clear_wal_corruption(&self) -> bool {
        let log_corruption = &mut self.state.lock().log_corruption;
        let was_corrupt = *log_corruption == LogCorruption::Wal;
        if was_corrupt {
            *log_corruption = LogCorruption::None;
        }
        was_corrupt
    }

    /// Returns whether `message` reports corruption and the simulator did corrupt the log or the WAL.
    pub fn is_expected_corruption_error(&self, message: &str) -> bool {
        self.state.lock().log_corruption != LogCorruption::None && reports_corruption(message)
    }

    /// Corrupts database pages the next time the machine is down.
    pub fn schedule_page_corruption(&self, kind: CorruptionKind) {
        self.state.lock().pending_page_corruption = Some(kind);
    }

    /// Records that a page has been corrupt while the node is running.
    pub fn record_open_file_corruption(&self) {
        let state = &mut self.state.lock();
        state.corruption = Some(Corruption::of_pages(
            &self.dir.join(state.starts.to_string()),
            Trust::Successes,
        ));
    }

    /// Returns whether any corruption is pending or present.
    pub fn has_any_corruption(&self) -> bool {
        let state = self.state.lock();
        state.log_corruption != LogCorruption::None
            || state.pending_page_corruption.is_some()
            || state.corruption.is_some()
            || self.files.has_corrupt_wal(&self.dir.join(state.starts.to_string()))
    }

    /// Returns whether the database is *suspect*, i.e. may be corrupt because of an injected fault.
    pub fn is_suspect(&self) -> bool {
        self.state.lock().corruption.is_some()
    }

    /// Returns whether the database may be corrupt, or will be corrupted the next time the machine is down.
    pub fn may_become_suspect(&self) -> bool {
        let state = self.state.lock();
        state.pending_page_corruption.is_some() || state.corruption.is_some()
    }

    /// Returns whether a crash may have left a staged `/db/load` upload incomplete on disk. Any kind of crash counts,
    /// because a starting node cannot distinguish a killed process from a power loss.
    pub fn may_have_incomplete_load(&self) -> bool {
        self.state.lock().may_have_incomplete_load
    }

    /// Returns the number of processes that crashed during a disk operation.
    pub fn io_crashes(&self) -> u64 {
        self.state.lock().io_crashes
    }

    /// Returns how far this machine's results can be trusted. Corruption can stay on disk after a verification has passed,
    /// e.g. in a free page.
    pub fn trust(&self) -> Trust {
        let state = self.state.lock();
        let on_disk = self.files.trust(&self.dir.join(state.starts.to_string()));
        state
            .corruption
            .as_ref()
            .map_or(on_disk, |corruption| corruption.trust.min(on_disk))
    }

    /// Records that this machine received its database from the machine `from`. If that database is suspect, and its
    /// page checksums cannot reveal why, marks this machine's copy in the same way and returns true.
    pub fn inherit_corruption(&self, from: &Machine, status: &NodeStatus) -> bool {
        let theirs = from.state.lock().corruption.clone();
        let Some(corruption) = theirs.filter(|corruption| corruption.trust != Trust::Successes) else {
            return false;
        };
        self.state.lock().corruption = Some(Corruption {
            generation: corruption::active_generation(status),
            ..corruption
        });
        true
    }

    /// Clears the corruption state if the database has been repaired. `healthy` is the status of an unaffected node.
    pub fn clear_if_repaired(&self, status: &NodeStatus, healthy: Option<&NodeStatus>) {
        let corruption = &mut self.state.lock().corruption;
        if corruption
            .as_mut()
            .is_some_and(|corruption| corruption.is_repaired(status, healthy))
        {
            *corruption = None;
        }
    }

    /// Checks whether injected page corruption is still on disk. If so, marks the database as possibly corrupt again
    /// and returns true. Corruption can seem repaired while a newer version of the page is in the WAL, and reappear
    /// when the WAL is reset.
    pub fn recheck_page_corruption(&self) -> bool {
        let state = &mut self.state.lock();
        let dir = self.dir.join(state.starts.to_string());
        let trust = self.files.trust(&dir);
        if trust != Trust::Full {
            state.corruption = Some(Corruption::of_pages(&dir, trust));
        }
        trust != Trust::Full
    }

    /// Wipes the machine, as an operator would replace its disk, after its node has correctly reported corruption.
    fn replace_disk(&self, world: &World, process: &SimProcess, message: &str) {
        world.counts.add("corruption reported");
        world.trace.record_line(
            &self.name,
            format_args!("is wiped after reporting corruption: {message}"),
        );
        process.crash_now(CrashKind::Wipe);
    }

    /// Starts the machine's process and restarts it after every crash, until the run ends.
    pub async fn supervise(&self, world: &Arc<World>) {
        let mut crash = None;
        loop {
            let (process, opened) = self.start_process(world, crash).await;
            let node = match opened {
                Ok(running) => self.run(world, running).await,
                Err(message)
                    if process.is_alive()
                        && (self.trust() != Trust::Full || self.is_expected_corruption_error(&message)) =>
                {
                    self.replace_disk(world, &process, &message);
                    None
                }
                Err(message) if process.is_alive() => {
                    world.abort(format!("{} does not start: {message}", process.name));
                    process.crash_now(CrashKind::Kill);
                    None
                }
                Err(_) => None,
            };
            crash = Some(self.clean_up_after_crash(world, &process, node).await);
            // The sender lives as long as `self`, so this cannot fail.
            let _ = self
                .power
                .subscribe()
                .wait_for(|power| *power == Power::On)
                .await
                .map(drop);
        }
    }

    /// Starts a process on the data that survived the previous process. `crash` is how that process ended, or `None`
    /// for the first start.
    async fn start_process(
        &self,
        world: &Arc<World>,
        crash: Option<CrashKind>,
    ) -> (Arc<SimProcess>, Result<RunningNode, String>) {
        let StartState {
            process,
            disk,
            dir,
            rng,
            boots,
            newer_files,
        } = match self.prepare_start(world, crash) {
            Ok(start_state) => start_state,
            Err((process, message)) => return (process, Err(message)),
        };
        world
            .trace
            .record_line(&self.name, format_args!("starts as {}", process.name));
        if crash.is_some() {
            world.counts.add("restarts");
        }
        let guard = Arc::<CrashGuard>::default();
        let poison = PoisonTrigger {
            poison: world.poison.clone(),
            machine: self.id,
            crash_guard: guard.clone(),
        };
        let files = ProcessFiles::new(
            self.files.clone(),
            dir.clone(),
            process.clone(),
            world.trace.clone(),
            poison,
        );
        let files = Arc::new(files);
        sqlite::storage::disk::install_faults(dir.clone(), files.clone());
        world.network.listen(self.id, process.clone(), None);
        let transport = world.network.transport(self.id, process.clone());
        let environment = Environment {
            transport: Arc::new(transport.clone()),
            disk: Arc::new(ProcessDisk::new(disk.clone(), process.clone(), world.trace.clone())),
            clock: self.clock.clone(),
            random: Arc::new(ProcessRandom::new(rng)),
            runner: Runner::Inline,
            machine: store::environment::HostMachine {
                boot_id: boots.to_string(),
            },
            crash_guard: guard.clone(),
            metrics: Registry::default(),
        };
        let config = self.config(world, dir.clone());
        let secret = match SecretFile::open(&dir, process.secrets().clone()) {
            Ok(secret) => secret,
            Err(error) => return (process, Err(format_error_chain(&error))),
        };
        if let Some(newer_files) = newer_files {
            release::check_downgrade_rejected(world, &process, newer_files, &config, &environment).await;
        }
        let accepts_database = std::mem::take(&mut self.state.lock().accepts_database);
        if accepts_database && let Err(error) = accept_database(&dir) {
            return (process, Err(format_error_chain(&error)));
        }
        let opened = tokio::select! {
            biased;
            crash = process.crashed() => Err(format!("{crash:?} during startup")),
            opened = open_node(config.clone(), environment) => opened,
        };
        self.files.prune_deleted_files(&dir);
        let boot_id = SeededRng::new(world.plan.seed, &process.name).next_u64();
        let running = opened.and_then(|node| {
            let front = Frontend::new(&node, &config, transport, secret, boot_id)
                .map_err(|error| format_error_chain(&error))?;
            Ok(RunningNode {
                process: process.clone(),
                node,
                front,
                files,
                disk,
                crash_guard: guard,
            })
        });
        (process, running)
    }

    /// Prepares the state for the next process. On failure, returns the process together with the error message.
    fn prepare_start(
        &self,
        world: &Arc<World>,
        crash: Option<CrashKind>,
    ) -> Result<StartState, (Arc<SimProcess>, String)> {
        let mut state = self.state.lock();
        state.starts += 1;
        let starts = state.starts;
        let process = Arc::new(SimProcess::new(
            format!("{}.{starts}", self.name),
            world.write_budget.clone(),
        ));
        if starts > STARTS_MAX {
            return Err((
                process,
                format!("the machine exceeded the limit of {STARTS_MAX} process starts"),
            ));
        }
        let dir = self.dir.join(starts.to_string());
        if let Err(message) = self.restore_surviving_data(&mut state, &dir, crash) {
            return Err((process, format!("simulator: {message}")));
        }
        let State {
            installed,
            disk: log,
            rng: machine_rng,
            log_corruption,
            ..
        } = &mut *state;
        // A corruption error would hide the expected version error, so test a rejected downgrade only if the log and
        // the WAL are intact.
        let may_reject = *log_corruption == LogCorruption::None;
        let newer_files = match installed.apply_pending_change(world, log, &dir, &self.dir, may_reject, machine_rng) {
            Ok(newer_files) => newer_files,
            Err(message) => return Err((process, format!("simulator: {message}"))),
        };
        process.set_release(installed.release);
        if world.is_fault_phase() && crash.is_some() && state.rng.one_in(world.plan.startup_crash_one_in) {
            let crash = *state.rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]);
            let operations = state.rng.below(80);
            process.crash_after(operations, crash);
        }
        let disk = state.disk.clone();
        disk.set_ignore_syncs(mutation::is_active(Mutation::NoLogFlush));
        let rng = SeededRng::new(state.rng.next_u64(), &process.name);
        Ok(StartState {
            process,
            disk,
            dir,
            rng,
            boots: state.boots,
            newer_files,
        })
    }

    /// Fills `dir` and the log's disk with the data that survived the crash, then injects any pending corruption.
    fn restore_surviving_data(&self, state: &mut State, dir: &Path, crash: Option<CrashKind>) -> std::io::Result<()> {
        std::fs::create_dir_all(dir)?;
        let Some(crash) = crash else { return Ok(()) };
        state.boots += u64::from(crash != CrashKind::Kill);
        let last = self.dir.join((state.starts - 1).to_string());
        state.may_have_incomplete_load |= self.files.has_staged_loads();
        // Disaster recovery keeps the database even if neither the log nor the change log has its last entries.
        if crash == CrashKind::Wipe || state.pending_restore.is_some() || self.recovery.lock().is_some() {
            state.retained_changes = RetainedChanges::default();
        }
        if let Some(snapshot) = state.pending_restore.take() {
            self.files.move_to(&last, dir, CrashKind::Wipe, &mut state.rng)?;
            self.files.copy_to(&snapshot.dir, dir)?;
            state.disk = snapshot.disk;
        } else {
            self.files.move_to(&last, dir, crash, &mut state.rng)?;
        }
        self.remove_old_process_dir(state.starts)?;
        match crash {
            CrashKind::Kill => state.disk.restart(),
            CrashKind::PowerLoss => {
                let State { rng, disk, .. } = state;
                disk.crash(&mut |bound| rng.below(bound));
            }
            CrashKind::Wipe => {
                state.disk = MemDisk::new();
                state.log_corruption = LogCorruption::None;
                state.is_retiring = false;
                state.accepts_database = false;
                state.pending_page_corruption = None;
                state.corruption = None;
            }
        }
        self.clone_request
            .lock()
            .clone_if_pending(dir, &state.disk, state.installed.release)?;
        let is_corrupted = match state.pending_page_corruption.take() {
            Some(kind) => self.files.corrupt_pages(dir, kind, &mut state.rng)?,
            None => false,
        };
        // A newer version of a corrupt page in the WAL hides the corruption. A power loss can drop that version if it
        // was not synced, which exposes the corruption again.
        self.files.record_rebuilds(dir);
        let trust = self.files.trust(dir);
        let is_uncovered = crash == CrashKind::PowerLoss && trust != Trust::Full;
        if is_corrupted || is_uncovered || trust == Trust::Nothing {
            state.corruption = Some(Corruption::of_pages(dir, trust));
        }
        if state.log_corruption == LogCorruption::None && self.files.has_corrupt_wal(dir) {
            state.log_corruption = LogCorruption::Wal;
        }
        let State {
            rng,
            disk,
            log_corruption,
            ..
        } = state;
        let (is_log_corrupt, place) = match log_corruption {
            LogCorruption::None | LogCorruption::Log | LogCorruption::Wal => return Ok(()),
            LogCorruption::Pending(kind) if rng.one_in(2) => {
                (bit_rot::corrupt_log(disk, *kind, rng), LogCorruption::Log)
            }
            LogCorruption::Pending(kind) => (self.files.corrupt_wal(dir, *kind, rng)?, LogCorruption::Wal),
            LogCorruption::PendingWalTruncation => (self.files.truncate_wal(dir, rng)?, LogCorruption::Wal),
        };
        *log_corruption = if is_log_corrupt { place } else { LogCorruption::None };
        Ok(())
    }

    /// Removes the data directory that was used two processes ago. The tasks of that process have stopped by now.
    fn remove_old_process_dir(&self, starts: u64) -> std::io::Result<()> {
        match std::fs::remove_dir_all(self.dir.join(starts.saturating_sub(2).to_string())) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Returns the configuration for a node in `dir`.
    pub fn config(&self, world: &World, dir: PathBuf) -> Config {
        let mut config = Config::new(dir, self.name.clone(), self.address.clone());
        config.voter = world.plan.is_voter(self.id);
        config.foreign_keys = world.plan.foreign_keys_flag(&config.dir, world.schema_index() > 0);
        config.extensions = world
            .plan
            .extensions(world.fault_phase_elapsed().min(world.plan.fault_phase));
        config.cluster_version_max = world.plan.cluster_version_max(world.fault_phase_elapsed());
        // The oracle's plain SQLite has no zone.
        if world.plan.workload == SimWorkload::Mixed {
            config.time_zone = TimeZone {
                name: self.name.clone(),
                period_starts_s: vec![0],
                period_offsets_s: vec![3600 * (self.id as i32 + 1)],
            };
        }
        config.snapshot_entries = world.plan.snapshot_entries;
        // Most runs retain nothing for absent members, so that database transfers stay frequent.
        if world.plan.seed % 4 != 3 {
            config.catch_up_bytes_max = 0;
        }
        config.snapshot_wal_bytes = world.plan.wal_bytes;
        config.compare_interval = Duration::from_millis(world.plan.compare_interval_ms);
        config.verify_interval = Duration::from_millis(world.plan.verify_interval_ms);
        // The final checks have a deadline, so they verify the database in one range.
        if world.fault_phase_elapsed() < world.plan.fault_phase {
            config.verify_range_bytes = world.plan.verify_range_bytes;
        }
        if world.evicts_keys.load(Ordering::Relaxed) {
            config.key_bytes_max = 1;
        }
        config.transactions.uses_write_lock = world.plan.uses_write_lock;
        config.log.segment_bytes = world.plan.segment_bytes;
        config.disk_watermark = 0; // Ignore the free space on the real disk.
        config.reap_timeouts.voter = REAP_TIMEOUT;
        config.reap_timeouts.replica = REAP_TIMEOUT;
        config.recovery = self.recovery.lock().clone();
        config
    }

    /// Serves requests until the process crashes or the node stops. Returns the node, which the caller must shut down.
    async fn run(&self, world: &Arc<World>, running: RunningNode) -> Option<Node> {
        let RunningNode {
            process, node, front, ..
        } = running.clone();
        world.network.listen(self.id, process.clone(), Some(front));
        let line = format!("is serving as node {}", node.peer().id);
        world.trace.record_line(&self.name, line);
        let retained_changes = std::mem::take(&mut self.state.lock().retained_changes);
        if !self.has_any_corruption() {
            retained_changes.check_after_restart(world, &process.name, &node);
        }
        monitor::observe_process(world, &running);
        let version_at_start = node.cluster_version();
        self.running.send_replace(Some(running.clone()));
        tokio::select! {
            biased;
            _ = process.crashed() => {}
            cause = node.wait_stopped() => if process.is_alive() {
                let reason = cause.to_string();
                if self.is_expected_corruption_error(&reason) {
                    self.replace_disk(world, &process, &reason);
                } else if matches!(cause, StopCause::LastCopy(_)) && self.state.lock().may_have_last_copy {
                    world.counts.add("last-copy stops");
                    world.trace.record_line(&self.name, format_args!("stopped by itself: {reason}"));
                    self.power.send_replace(Power::LastCopy);
                    process.crash_now(CrashKind::Kill);
                } else if process.may_stop() {
                    world.trace.record_line(&self.name, format_args!("stopped by itself: {reason}"));
                    process.crash_now(CrashKind::PowerLoss);
                } else {
                    world.abort(format!("{} stopped by itself without an injected fault: {reason}", process.name));
                    process.crash_now(CrashKind::Kill);
                }
            },
        }
        monitor::observe_process(world, &running);
        if version_at_start < node.cluster_version() && world.plan.upgrades_cluster() {
            world.counts.add("nodes that reached a new cluster version");
        }
        Some(node)
    }

    /// Disconnects and shuts down a crashed process, then sleeps until the machine is due to restart. Returns the kind
    /// of crash.
    async fn clean_up_after_crash(
        &self,
        world: &Arc<World>,
        process: &Arc<SimProcess>,
        node: Option<Node>,
    ) -> CrashKind {
        let crash = process.crashed().await;
        self.state.lock().io_crashes += u64::from(process.crashed_during_io());
        if let Some(node) = &node {
            // Reading fails if the crash has interrupted the replacement of a segment.
            self.state.lock().retained_changes = RetainedChanges::read(node).unwrap_or_default();
        }
        world.network.disconnect(self.id, crash);
        self.running.send_replace(None);
        let dir = self.dir.join(self.state.lock().starts.to_string());
        world.trace.record_line(&self.name, format_args!("is down: {crash:?}"));
        tokio::spawn(async move {
            if let Some(node) = node {
                // The process has crashed, so all of its I/O fails, and it does not matter if the shutdown times out.
                let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, node.shutdown()).await;
            }
            sqlite::storage::disk::remove_faults(&dir);
        });
        let pause = if world.is_fault_phase() {
            self.state.lock().rng.millis(20, 2500)
        } else {
            Duration::from_millis(20)
        };
        tokio::time::sleep(pause).await;
        crash
    }
}

/// Returns whether the error `message` reports corrupt files. Some of the patterns do not mention corruption: a bit
/// flip in a segment header can look like an unknown format, and a database whose WAL lost frames can be older than the
/// first entry in the log.
fn reports_corruption(message: &str) -> bool {
    const PATTERNS: [&str; 4] = [
        "is corrupt at offset",
        "has the unknown version",
        "has the unknown magic",
        "a log that starts after entry",
    ];
    PATTERNS.iter().any(|pattern| message.contains(pattern))
}

/// Returns the address of a machine.
pub fn address(id: MachineId) -> String {
    format!("n{}:4002", id + 1)
}

/// Formats a peer's name and node ID for the trace.
pub fn peer_label(peer: &Peer) -> String {
    format!("{} ({})", peer.name, peer.id)
}

/// Formats an error with its chain of causes.
pub fn format_error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}
