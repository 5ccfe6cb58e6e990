//! The supervisor, which is the main loop of `quorlite run` on one machine. It waits on standby while another machine,
//! the owner, runs the application. When the owner fails, the supervisor takes over and runs the application itself.
//!
//! ```text
//!  standby ──no owner, or no heartbeat for 3 s──► take over ──► catch up ──► run the application
//!     ▲                                                                              │
//!     └───────────── another machine took over: kill the application ◄───────────────┘
//! ```
//!
//! Ownership is a lease. The owner increments a heartbeat counter in the cluster once per second, and suspends its
//! application if no heartbeat has succeeded for 2 seconds. A standby takes over after it has seen the same counter
//! value for 3 seconds. Each machine measures these durations itself, so clocks of different machines are never
//! compared.
//!
//! The lease only limits how long a former owner can serve stale reads. Writes are safe without it: each owner has a
//! unique ID, its epoch, and the cluster accepts commits only from the current epoch (see [`crate::owner`]).

mod data_dir;

use std::io::IsTerminal as _;
use std::net::UdpSocket;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use client::NodePool;
use ring::rand::SecureRandom as _;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};

use crate::Error;
use crate::cluster::{ClusterClient, ClusterError, integer_column, log_message};
use crate::copy::{CopyError, LocalCopy, first_log_key};
use crate::forward::Forwarder;
use crate::guard::{Guard, GuardCommand, SuspensionState};
use crate::local::{Baseline, SavedState, StateDir};
use crate::manifest::{DataDir, Manifest};
use crate::owner::{Application, OwnerError, read_application, register_application, take_over};
use crate::replicator::{ReconcileScope, Replicator};
use crate::syscalls::SyscallHandler;
use crate::tracker::{Tracker, TrackerError};

/// Interval between heartbeats. The owner is the machine that runs the application, and each heartbeat renews its
/// lease.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// The owner suspends its application if no heartbeat has succeeded for this long.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);
/// A standby takes over after this long without a heartbeat. Must exceed [`HEARTBEAT_TIMEOUT`].
pub const LEASE_DURATION: Duration = Duration::from_secs(3);
/// How often a standby polls the cluster.
pub const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often the owner stores changes to small files, and checks for large files to upload and for a due compaction.
const BACKGROUND_INTERVAL: Duration = Duration::from_millis(200);
/// How often the owner scans the whole data directory.
const SCAN_INTERVAL: Duration = Duration::from_secs(10);
/// How often a standby reports its replication progress to the cluster, and downloads new chunks.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// How long to wait for the lock on `.quorlite/lock`. After a supervisor exits, its guard (the child process that
/// starts and kills the application) holds that lock until it has killed the application.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of threads that handle intercepted system calls. Several are needed because a thread blocks while its commit
/// is being stored.
const SYSCALL_THREADS: usize = 8;
/// Oldest Linux version that can keep an intercepted system call blocked while signals arrive.
const KERNEL_VERSION_MIN: (u32, u32) = (5, 19);

/// The message that is reported if the cluster does not have the last commit that this machine has seen.
const CLUSTER_BEHIND_MESSAGE: &str = "the cluster is missing commits that this machine has seen: either this is a different cluster, or the cluster \
     was restored from an older backup";

/// Command-line options of `quorlite run`.
pub struct RunOptions {
    /// Name of the application. Must be the same on every machine.
    pub name: String,
    /// Directory that contains the application's databases.
    pub dir: PathBuf,
    /// Patterns for paths in `dir` that are neither replicated nor modified.
    pub excludes: Vec<String>,
    /// Port that the application listens on.
    pub port: Option<u16>,
    /// Address that other machines use to reach the application. Detected automatically if `None`.
    pub address: Option<String>,
    /// What to do with local changes that the cluster does not have.
    pub local_changes: LocalChangePolicy,
    /// The application's command line.
    pub command: Vec<String>,
}

/// What to do with changes that were made to the data directory while `quorlite run` was not running the application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LocalChangePolicy {
    /// Adopt edits to ordinary files, and exit with an error if a database was changed or a file was deleted.
    Cautious,
    /// Replace the cluster's files with the local files (`--import`).
    Import,
    /// Move the changed files to `.quorlite/kept-TIME` and use the cluster's files (`--discard`).
    Discard,
}

/// An event that the supervisor handles while the application is running.
#[derive(Debug)]
pub enum SupervisorEvent {
    /// The application has exited.
    Exited(std::io::Result<ExitStatus>),
    /// Replication failed or another machine has taken over, so the application must be killed.
    Failed(TrackerError),
    /// An operator has run `quorlite run move`.
    MoveRequested,
    /// The supervisor received a signal, and forwards it with this command.
    Signal(SignalKind, GuardCommand),
}

/// What the supervisor does after the application has exited.
enum NextStep {
    /// Exit with this code.
    Exit(i32),
    /// Become a standby.
    Standby,
}

/// Runs the application whenever this machine is the owner. Returns the exit code when the application exits or the
/// supervisor is terminated by a signal.
pub fn run(nodes: &NodePool, options: &RunOptions) -> Result<i32, Error> {
    check_kernel_version()?;
    let file_limit = raise_file_limit();
    let dir = create_data_dir(&options.dir)?;
    let state_dir = lock_state_dir(&dir)?;
    let cluster = ClusterClient::new(nodes)?;
    cluster.discover_nodes();
    let app = register_application(&cluster, &options.name)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .map_err(Error::system("start the async I/O runtime"))?;
    let (events, received) = mpsc::channel();
    let is_running = Arc::new(AtomicBool::new(false));
    forward_signals(&runtime, &events, &is_running);
    let mut supervisor = Supervisor {
        nodes,
        options,
        dir: DataDir {
            root: dir,
            excludes: options.excludes.clone(),
        },
        state_dir,
        cluster,
        app,
        epoch: generate_epoch()?,
        runtime,
        baseline: Baseline::Unknown,
        local: Manifest::new(),
        is_cluster_behind: false,
        previous_state: None,
        is_running,
        file_limit,
    };
    let copy = supervisor.run_standby()?;
    let result = supervisor.run_as_owner(copy, &events, &received);
    if result.is_err() {
        supervisor.release_ownership();
    }
    match result? {
        NextStep::Exit(code) => Ok(code),
        NextStep::Standby => {
            // Re-execute this program to restart as a standby. This also terminates the threads that are still waiting
            // for the killed application's system calls.
            drop(supervisor);
            let _ = setrlimit(Resource::Nofile, file_limit);
            // `--import` and `--discard` apply only to the files that existed when the operator passed them.
            let args: Vec<String> = std::env::args().skip(1).collect();
            let (flags, command) = args.split_at(args.iter().position(|arg| arg == "--").unwrap_or(args.len()));
            let flags = flags
                .iter()
                .filter(|flag| !matches!(flag.split('=').next(), Some("--import" | "--discard")));
            let error = Command::new("/proc/self/exe").args(flags).args(command).exec();
            Err(Error::system("restart as a standby")(error))
        }
    }
}

/// The supervisor's state, both as a standby and as the owner.
struct Supervisor<'a> {
    nodes: &'a NodePool,
    options: &'a RunOptions,
    dir: DataDir,
    state_dir: StateDir,
    cluster: ClusterClient,
    app: i64,
    /// Random ID of this supervisor process. It serves as the fencing token: the cluster accepts commits only from the
    /// current owner's epoch. Epochs are compared for equality and have no order.
    epoch: i64,
    runtime: Runtime,
    baseline: Baseline,
    /// The data directory as of the last call to [`Supervisor::plan_takeover`].
    local: Manifest,
    /// Whether the cluster was missing commits that this machine had seen when this process started.
    is_cluster_behind: bool,
    /// The state that the previous supervisor on this machine saved.
    previous_state: Option<SavedState>,
    /// Whether the application has been started. From then on, signals do not interrupt the final synchronization.
    is_running: Arc<AtomicBool>,
    /// The original open file limit, which the application inherits.
    file_limit: Rlimit,
}

impl Supervisor<'_> {
    /// Runs as a standby: keeps a local copy of the replicated files up to date, and takes over when the owner's lease
    /// expires. Returns the copy once this machine is the owner.
    fn run_standby(&mut self) -> Result<LocalCopy, Error> {
        self.load_saved_state()?;
        let address = self.advertised_address();
        let forwarder = self
            .options
            .port
            .map(|port| Forwarder::start(self.runtime.handle(), port));
        let mut copy = self.fetch_copy_with_retry()?;
        let is_import = self.check_data_dir(&copy)?;
        // If the cluster has lost commits, do not start the application from the older state, unless an operator has
        // chosen that state or another machine is seen running the application.
        let is_cautious = self.options.local_changes == LocalChangePolicy::Cautious;
        let mut needs_operator = self.is_cluster_behind && is_cautious;
        let _prefetch = self.start_chunk_prefetch()?;
        let mut monitor = LeaseMonitor::default();
        let mut reported: Option<Instant> = None;
        loop {
            match read_application(&self.cluster, self.app) {
                // An earlier takeover request succeeded, although its response was lost.
                Ok(seen) if seen.epoch == self.epoch => return Ok(copy),
                Ok(seen) => {
                    let is_available =
                        self.is_previous_supervisor_owner(&seen) || monitor.observe_and_check_expiry(&seen, self.epoch);
                    // Record this outside the monitor, which is reset after a failed takeover.
                    needs_operator &= !monitor.has_seen_live_owner;
                    check_takeover_allowed(&seen, is_import && monitor.has_seen_live_owner)?;
                    if let Some(forwarder) = &forwarder {
                        // Never forward to this machine's own address. Only the forwarder listens there, so the
                        // connection would loop.
                        let target = Some(seen.owner_field("address")).filter(|target| *target != address);
                        forwarder.set_target((seen.epoch, target.unwrap_or_default()));
                    }
                    monitor.log_owner_if_changed(&seen);
                    if is_available && seen.is_importing && is_cautious {
                        monitor.log_manual_start_required("an import was interrupted");
                    } else if is_available && needs_operator {
                        monitor.log_manual_start_required("the cluster has lost commits");
                    } else if is_available && !self.is_cluster_behind(self.app, copy.last_row())? {
                        let owner = json!({"machine": machine_name(), "address": address, "since": unix_seconds_now()});
                        match take_over(&self.cluster, &seen, self.epoch, &owner) {
                            Ok(()) => return Ok(copy),
                            Err(failure @ ClusterError::Denied(_)) => return Err(failure.into()),
                            // Either another machine took over first, or the outcome is unknown and the next poll will
                            // reveal the owner.
                            Err(_) => monitor = LeaseMonitor::default(),
                        }
                        continue;
                    }
                }
                Err(ClusterError::Unknown(_)) => monitor.restart_timer(),
                Err(failure) => return Err(failure.into()),
            }
            match copy.fetch_commits(&self.cluster) {
                Ok(true) => continue,
                Ok(false) | Err(CopyError::Cluster(ClusterError::Unknown(_))) => {}
                Err(CopyError::Stale) => {
                    if self.is_cluster_behind(self.app, copy.last_row())? {
                        log_message(CLUSTER_BEHIND_MESSAGE);
                        (needs_operator, monitor) = (true, LeaseMonitor::after_lost_commits(copy.last_row().1));
                        // The cluster may no longer have the files that this machine synchronized. Clear the baseline,
                        // so that the next takeover preserves local files that differ from the cluster's files.
                        self.save_baseline(Baseline::Unclean(Manifest::new()))?;
                    }
                    copy = self.fetch_copy_with_retry()?;
                }
                Err(error) => return Err(error.into()),
            }
            if reported.is_none_or(|at| at.elapsed() > REPORT_INTERVAL) {
                self.report_progress(&address, copy.last_key);
                if !needs_operator {
                    self.save_standby_state(copy.last_row());
                }
                reported = Some(Instant::now());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn fetch_copy_with_retry(&self) -> Result<LocalCopy, CopyError> {
        LocalCopy::fetch_with_retry(&self.cluster, self.app, &self.state_dir.join("copy"))
    }

    /// Queries the cluster and returns whether it is missing the last commit that this machine has seen. That commit is
    /// identified by its application ID (`app`), its log key (`last`) and its epoch. The commit also counts as missing
    /// if `app` differs from the application's current ID in the cluster.
    fn is_cluster_behind(&self, app: i64, (last, epoch): (i64, i64)) -> Result<bool, Error> {
        if app != self.app {
            return Ok(true);
        }
        let rows = self.cluster.query_with_retry(&[
            json!(["SELECT fold FROM quorlite_run_app WHERE id=?", self.app]),
            // Compaction never deletes the first row of an epoch, so this finds the epoch that wrote row `last`.
            json!([
                "SELECT k, epoch FROM quorlite_run_log WHERE k BETWEEN ? AND ? ORDER BY k DESC LIMIT 1",
                first_log_key(app),
                last
            ]),
        ])?;
        let compacted_through = rows[0].first().map_or(0, |row| integer_column(row, 0));
        let [found_key, found_epoch] = [0, 1].map(|at| rows[1].first().map_or(0, |row| integer_column(row, at)));
        Ok(found_key != last && last > compacted_through || epoch != 0 && found_epoch != epoch)
    }

    /// Returns whether the cluster still lists the previous supervisor of this data directory as the owner. In that
    /// case, there is no need to wait for the lease to expire: this process holds the lock file, which proves that the
    /// previous supervisor and its application have exited.
    fn is_previous_supervisor_owner(&self, seen: &Application) -> bool {
        let is_same = |former: &SavedState| former.epoch == seen.epoch && seen.owner_field("machine") == machine_name();
        self.previous_state.as_ref().is_some_and(is_same)
    }

    /// Saves the position of this standby's local copy in the state file. `last` is the key and epoch of the last log
    /// row in the copy.
    fn save_standby_state(&self, last: (i64, i64)) {
        self.save_state(last, self.previous_state.as_ref().map_or(0, |former| former.epoch));
    }

    fn save_state(&self, last_row: (i64, i64), epoch: i64) {
        let state = SavedState {
            name: self.options.name.clone(),
            app: self.app,
            last_row,
            epoch,
        };
        if let Err(error) = self.state_dir.write_state(&state) {
            log_message(&format!("could not write the supervisor state file: {error}"));
        }
    }

    /// Fsyncs the state file so that it survives a power failure.
    fn sync_state(&self) {
        if let Err(error) = self.state_dir.sync_state() {
            log_message(&format!("could not fsync the supervisor state file: {error}"));
        }
    }

    /// Reports `last`, the key of the last log row in this machine's copy, to the cluster. `quorlite run status` uses
    /// the key to show replication lag.
    fn report_progress(&self, address: &str, last: i64) {
        let row = json!([
            "INSERT OR REPLACE INTO quorlite_run_copy SELECT id, ?, ?, ?, ?, unixepoch() FROM quorlite_run_app WHERE id=?",
            machine_name(),
            address,
            self.epoch,
            last,
            self.app
        ]);
        // Ignore failures, because the report is repeated periodically.
        let _ = self.cluster.execute(&[row]);
    }

    /// Synchronizes the data directory with the cluster, and then runs the application until the application exits or
    /// this machine loses ownership.
    fn run_as_owner(
        &mut self,
        copy: LocalCopy,
        events: &Sender<SupervisorEvent>,
        received: &Receiver<SupervisorEvent>,
    ) -> Result<NextStep, Error> {
        let suspension = Arc::new(Mutex::new(SuspensionState::default()));
        let heartbeat = Heartbeat {
            cluster: ClusterClient::new(self.nodes)?.with_timeout(HEARTBEAT_INTERVAL * 4 / 5),
            app: self.app,
            epoch: self.epoch,
            suspension: Arc::clone(&suspension),
            events: events.clone(),
        };
        // Start heartbeats first, because catching up and copying files can take longer than the lease.
        std::thread::spawn(move || heartbeat.run());
        let copy = self.catch_up(copy)?;
        let replicator = Arc::new(self.synchronize_data_dir(copy)?);
        let (started, listener) = Guard::start(&self.options.command, &self.state_dir.lock, self.file_limit)
            .map_err(|error| Error::Precondition(seccomp_error_message(&error)))?;
        let handler = Arc::new(SyscallHandler {
            listener,
            replicator: Arc::clone(&replicator),
            events: events.clone(),
            warned_paths: Mutex::default(),
        });
        for _ in 0..SYSCALL_THREADS {
            let handler = Arc::clone(&handler);
            std::thread::spawn(move || handler.serve());
        }
        self.start_background_threads(&replicator, events)?;
        let started = Arc::new(started);
        let (waiting, ended) = (Arc::clone(&started), events.clone());
        std::thread::spawn(move || ended.send(SupervisorEvent::Exited(waiting.wait())));
        self.is_running.store(true, Ordering::SeqCst);
        suspension
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .start_application(Arc::clone(&started));
        log_message(&format!("{} is running {}", machine_name(), self.options.name));
        self.supervise_application(&started, &replicator, received)
    }

    /// Applies the remaining log rows to the copy, up to and including the row that this machine's takeover inserted.
    fn catch_up(&self, mut copy: LocalCopy) -> Result<LocalCopy, Error> {
        loop {
            match copy.fetch_commits(&self.cluster) {
                Ok(true) => {}
                Ok(false) => break,
                Err(CopyError::Cluster(ClusterError::Unknown(_))) => std::thread::sleep(POLL_INTERVAL),
                Err(CopyError::Stale) if self.is_cluster_behind(self.app, copy.last_row())? => {
                    return Err(Error::Precondition(CLUSTER_BEHIND_MESSAGE.to_owned()));
                }
                Err(CopyError::Stale) => copy = self.fetch_copy_with_retry()?,
                Err(error) => return Err(error.into()),
            }
        }
        copy.truncate_files().map_err(Error::file(&self.dir.root))?;
        Ok(copy)
    }

    /// Starts one thread each for small files, large files and log compaction, so that none of them delays the others.
    fn start_background_threads(
        &self,
        replicator: &Arc<Replicator>,
        events: &Sender<SupervisorEvent>,
    ) -> Result<(), Error> {
        type Task = Box<dyn FnMut(&Replicator) -> Result<(), TrackerError> + Send>;
        let (cluster, mut scanned) = (ClusterClient::new(self.nodes)?, Instant::now());
        let tasks: [Task; 3] = [
            Box::new(|replicator| replicator.with_tracker(Tracker::sync_files)),
            Box::new(move |replicator| replicator.compact(&cluster)),
            Box::new(move |replicator| {
                if scanned.elapsed() < SCAN_INTERVAL {
                    return replicator.reconcile(ReconcileScope::IdleFiles);
                }
                replicator
                    .reconcile(ReconcileScope::Scan)
                    .map(|()| scanned = Instant::now())
            }),
        ];
        for mut task in tasks {
            let (replicator, events) = (Arc::clone(replicator), events.clone());
            std::thread::spawn(move || {
                loop {
                    std::thread::sleep(BACKGROUND_INTERVAL);
                    if let Err(error) = task(&replicator) {
                        return events.send(SupervisorEvent::Failed(error));
                    }
                }
            });
        }
        Ok(())
    }

    /// Forwards signals to the application until the application exits. Kills the application if ownership is lost or
    /// replication fails.
    fn supervise_application(
        &mut self,
        guard: &Guard,
        replicator: &Replicator,
        events: &Receiver<SupervisorEvent>,
    ) -> Result<NextStep, Error> {
        let (mut failure, mut is_moving, mut terminate_requests) = (None, false, 0);
        let status = loop {
            if let Some(last_key) = replicator.try_last_key() {
                self.save_state((last_key, self.epoch), self.epoch);
            }
            match events.recv_timeout(HEARTBEAT_INTERVAL) {
                Ok(SupervisorEvent::Exited(status)) => break status,
                Ok(SupervisorEvent::Signal(kind, GuardCommand::Terminate)) => {
                    terminate_requests += 1;
                    match terminate_requests {
                        // Ctrl-C has already sent the signal to the application.
                        1 if kind == SignalKind::interrupt() && std::io::stdin().is_terminal() => {}
                        1 | 2 => guard.send(GuardCommand::Terminate),
                        _ => guard.send(GuardCommand::Kill),
                    }
                }
                Ok(SupervisorEvent::Signal(_, command)) => guard.send(command),
                Ok(SupervisorEvent::MoveRequested) if !is_moving => {
                    log_message("stopping the application to move it to another machine");
                    is_moving = true;
                    guard.send(GuardCommand::Terminate);
                }
                Ok(SupervisorEvent::Failed(error)) if failure.is_none() => {
                    log_message(&format!("killing the application: {error}"));
                    failure = Some(error);
                    guard.send(GuardCommand::Kill);
                }
                Ok(_) | Err(RecvTimeoutError::Timeout) => {}
                Err(error) => return Err(Error::Precondition(error.to_string())),
            }
        };
        let status = status.map_err(Error::system(
            "read the application's exit status from the guard process",
        ))?;
        let result = failure.map_or_else(
            || {
                log_message(&format!("the application exited: {status}"));
                self.hand_over(replicator)
            },
            |failure| Err(failure.into()),
        );
        let is_stopping = terminate_requests > 0
            || events
                .try_iter()
                .any(|event| matches!(event, SupervisorEvent::Signal(_, GuardCommand::Terminate)));
        match result {
            Err(Error::Tracker(TrackerError::Owner(OwnerError::TakenOver))) if is_stopping => Ok(NextStep::Exit(0)),
            Err(Error::Tracker(TrackerError::Owner(OwnerError::TakenOver))) => Ok(NextStep::Standby),
            Err(error) => Err(error),
            Ok(()) if is_moving && !is_stopping => Ok(NextStep::Standby),
            Ok(()) => Ok(NextStep::Exit(match status.signal() {
                // The application was killed by a signal after the operator requested a shutdown, so this is not a
                // failure.
                Some(_) if is_stopping => 0,
                Some(signal) => 128 + signal,
                None => status.code().unwrap_or_default(),
            })),
        }
    }

    /// Gives up the lease so that a standby can take over immediately.
    fn release_ownership(&self) {
        let statement = json!([
            "UPDATE quorlite_run_app SET owner=NULL, beat=beat+1 WHERE id=? AND epoch=?",
            self.app,
            self.epoch
        ]);
        // If this request fails, the standbys wait for the lease to expire.
        let _ = self.cluster.execute(&[statement]);
    }

    /// Returns the `HOST:PORT` that other machines use to reach the application.
    fn advertised_address(&self) -> String {
        let port = self.options.port.unwrap_or_default();
        match &self.options.address {
            Some(address)
                if address
                    .rsplit_once(':')
                    .is_some_and(|(_, port)| port.parse::<u16>().is_ok()) =>
            {
                address.clone()
            }
            Some(host) => format!("{host}:{port}"),
            None => format!("{}:{port}", detect_local_host(&self.nodes.hosts())),
        }
    }
}

/// Fails if the application is being removed, or if `--import` would replace the files of a running application.
fn check_takeover_allowed(seen: &Application, is_import_conflict: bool) -> Result<(), Error> {
    let problem = if seen.epoch < 0 {
        "the application is being removed; if `quorlite run remove` was interrupted, run it again".to_owned()
    } else if is_import_conflict && !seen.owner.is_empty() {
        format!(
            "--import replaces the files in the cluster, but {} is running the application; stop `quorlite run` on all \
             other machines first",
            seen.owner_field("machine")
        )
    } else {
        return Ok(());
    };
    Err(Error::Precondition(problem))
}

/// Detects the expiry of the owner's lease, using only the local clock.
#[derive(Default)]
struct LeaseMonitor {
    /// The application's row in `quorlite_run_app` at the last poll, and when this machine first saw the row with those
    /// values.
    last: Option<(Application, Instant)>,
    /// The owner's epoch at the first poll.
    first_epoch: Option<i64>,
    /// Whether a heartbeat or a change of owner has been observed.
    has_seen_live_owner: bool,
    /// The epoch of an owner whose commits the cluster has lost. That owner keeps sending heartbeats until its next
    /// commit fails, so they do not show that an operator has chosen the cluster's state.
    outdated_epoch: Option<i64>,
    last_message: String,
}

impl LeaseMonitor {
    /// Creates a monitor for a cluster that has lost commits of the owner with `epoch`.
    fn after_lost_commits(epoch: i64) -> LeaseMonitor {
        LeaseMonitor {
            outdated_epoch: Some(epoch),
            ..LeaseMonitor::default()
        }
    }

    /// Records the latest poll result, `seen`. Returns whether the application has no owner, or its owner has sent no
    /// heartbeat for the whole lease duration. `epoch` identifies this supervisor. If `quorlite run move` has selected
    /// another standby as the successor, this supervisor waits for one lease duration even if there is no owner.
    fn observe_and_check_expiry(&mut self, seen: &Application, epoch: i64) -> bool {
        self.has_seen_live_owner |= *self.first_epoch.get_or_insert(seen.epoch) != seen.epoch;
        if seen.owner.is_empty() && seen.successor.is_none_or(|successor| successor == epoch) {
            return true;
        }
        match &self.last {
            Some((last, since)) if last == seen => since.elapsed() >= LEASE_DURATION,
            last => {
                self.has_seen_live_owner |= last.is_some() && self.outdated_epoch != Some(seen.epoch);
                self.last = Some((seen.clone(), Instant::now()));
                false
            }
        }
    }

    /// Restarts the lease timer after a failed poll, because the owner may have sent heartbeats while this machine
    /// could not reach the cluster.
    fn restart_timer(&mut self) {
        self.last = None;
    }

    fn log_manual_start_required(&mut self, reason: &str) {
        if self.last_message != reason {
            log_message(&format!(
                "no machine is running the application because {reason}; restart `quorlite run` with --import on the \
                 machine with the newest files, or with --discard on any machine to continue from the cluster's files"
            ));
            reason.clone_into(&mut self.last_message);
        }
    }

    fn log_owner_if_changed(&mut self, seen: &Application) {
        if !seen.owner.is_empty() && self.last_message != seen.owner {
            log_message(&format!(
                "{} is running the application; this machine is on standby",
                seen.owner_field("machine")
            ));
            self.last_message.clone_from(&seen.owner);
        }
    }
}

/// Renews the owner's lease.
struct Heartbeat {
    cluster: ClusterClient,
    app: i64,
    epoch: i64,
    suspension: Arc<Mutex<SuspensionState>>,
    events: Sender<SupervisorEvent>,
}

impl Heartbeat {
    /// Increments the heartbeat counter until ownership is lost. Suspends the application while the cluster is
    /// unreachable.
    fn run(&self) {
        let statement = [
            "UPDATE quorlite_run_app SET beat=beat+1 WHERE id=? AND epoch=?",
            // This statement changes no data. It matches a row only if `quorlite run move` has selected a successor, so
            // the owner detects a pending move without a second request.
            "UPDATE quorlite_run_app SET beat=beat WHERE id=? AND epoch=? AND successor IS NOT NULL",
        ]
        .map(|sql| json!([sql, self.app, self.epoch]));
        let suspension = || self.suspension.lock().unwrap_or_else(PoisonError::into_inner);
        let mut last_success = Instant::now();
        loop {
            let started = Instant::now();
            match self.cluster.execute(&statement) {
                Ok(results) if results[0]["rows_affected"] == 1 => {
                    // Measure the lease from when the request was sent, which is the earliest time at which a standby
                    // could have seen the new counter value.
                    last_success = started;
                    if results[1]["rows_affected"] == 1 {
                        let _ = self.events.send(SupervisorEvent::MoveRequested);
                    }
                    if suspension().is_suspended() {
                        log_message("the cluster is reachable again; resuming the application");
                        suspension().set_suspended(false);
                    }
                    std::thread::sleep(HEARTBEAT_INTERVAL.saturating_sub(started.elapsed()));
                    continue;
                }
                Ok(_) => {
                    let _ = self.events.send(SupervisorEvent::Failed(OwnerError::TakenOver.into()));
                    return;
                }
                Err(_) => {}
            }
            if !suspension().is_suspended() && last_success.elapsed() >= HEARTBEAT_TIMEOUT {
                log_message("the cluster is unreachable; suspending the application until the connection is restored");
                suspension().set_suspended(true);
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

fn check_kernel_version() -> Result<(), Error> {
    let kernel_release = rustix::system::uname().release().to_string_lossy().into_owned();
    let mut numbers = kernel_release
        .split(|character: char| !character.is_ascii_digit())
        .map(|number| number.parse().unwrap_or(0));
    let version = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    if version < KERNEL_VERSION_MIN {
        return Err(Error::Precondition(format!(
            "`quorlite run` requires Linux 5.19 or later, but this machine runs Linux {kernel_release}"
        )));
    }
    Ok(())
}

fn create_data_dir(dir: &Path) -> Result<PathBuf, Error> {
    std::fs::create_dir_all(dir).map_err(Error::file(dir))?;
    dir.canonicalize().map_err(Error::file(dir))
}

/// Opens and locks the state directory. Waits up to [`LOCK_TIMEOUT`], because after a previous supervisor exits, its
/// guard process holds the lock until it has killed the application.
fn lock_state_dir(dir: &Path) -> Result<StateDir, Error> {
    let deadline = Instant::now() + LOCK_TIMEOUT;
    loop {
        match StateDir::open(dir).map_err(Error::file(dir))? {
            Some(state_dir) => return Ok(state_dir),
            None if Instant::now() < deadline => std::thread::sleep(POLL_INTERVAL),
            None => {
                let text = format!(
                    "could not lock {}: another `quorlite run` is using this directory",
                    dir.display()
                );
                return Err(Error::Precondition(text));
            }
        }
    }
}

/// Explains why the seccomp filter could not be installed.
fn seccomp_error_message(error: &std::io::Error) -> String {
    match error.raw_os_error() {
        Some(libc::EBUSY) => {
            "could not intercept system calls: another program already intercepts them; start `quorlite run` \
             outside any sandbox that uses seccomp notifications"
                .to_owned()
        }
        Some(libc::EPERM | libc::EACCES | libc::ENOSYS) => {
            format!(
                "could not intercept system calls: {error}; check that the container's seccomp profile allows the \
                 `seccomp` system call"
            )
        }
        _ => format!("could not intercept system calls: {error}"),
    }
}

/// Passes signals to the supervisor's event loop, which forwards them to the application. While the application is not
/// running, SIGINT and SIGTERM make this process exit immediately, and other signals are ignored.
fn forward_signals(runtime: &Runtime, events: &Sender<SupervisorEvent>, is_running: &Arc<AtomicBool>) {
    let kinds = [
        (SignalKind::interrupt(), GuardCommand::Terminate),
        (SignalKind::terminate(), GuardCommand::Terminate),
        (SignalKind::hangup(), GuardCommand::Hangup),
        (SignalKind::user_defined1(), GuardCommand::User1),
        (SignalKind::user_defined2(), GuardCommand::User2),
    ];
    for (kind, command) in kinds {
        let (events, is_running) = (events.clone(), Arc::clone(is_running));
        runtime.spawn(async move {
            if let Ok(mut signals) = signal(kind) {
                while signals.recv().await.is_some() {
                    match is_running.load(Ordering::SeqCst) {
                        true => drop(events.send(SupervisorEvent::Signal(kind, command))),
                        false if command == GuardCommand::Terminate => std::process::exit(0),
                        false => {}
                    }
                }
            }
        });
    }
}

fn generate_epoch() -> Result<i64, Error> {
    let mut random = [0; 8];
    let filled = ring::rand::SystemRandom::new().fill(&mut random);
    filled.map_err(|_| {
        Error::Precondition(
            "could not generate an ID for this `quorlite run` process: the system's random number generator failed"
                .to_owned(),
        )
    })?;
    // Keep the epoch positive and nonzero, because epoch 0 means that there has been no owner yet.
    Ok((i64::from_le_bytes(random) & (i64::MAX >> 1)) | 1)
}

/// Returns the local IP address that is used to reach the cluster's nodes, or `127.0.0.1` if no node is reached through
/// a non-loopback IPv4 address.
fn detect_local_host(hosts: &[String]) -> String {
    let found = hosts.iter().find_map(|host| {
        let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
        // Connecting a UDP socket sends nothing. It only selects the source address.
        socket.connect(host).ok()?;
        let address = socket.local_addr().ok()?.ip();
        (!address.is_loopback()).then(|| address.to_string())
    });
    found.unwrap_or_else(|| "127.0.0.1".to_owned())
}

/// Raises the soft limit on open files to the hard limit, because every database needs a descriptor. Returns the
/// previous limit.
fn raise_file_limit() -> Rlimit {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    // Ignore a failure. If the limit turns out to be too low, a later "too many open files" error reports it.
    let _ = setrlimit(Resource::Nofile, raised);
    limit
}

fn machine_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

fn unix_seconds_now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_secs()
}
