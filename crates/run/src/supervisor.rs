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

use std::io::IsTerminal as _;
use std::net::UdpSocket;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use ring::rand::SecureRandom as _;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};

use crate::Error;
use crate::cluster::{ClusterAccess, ClusterClient, ClusterError, integer_column, log_message};
use crate::copy::{CopyError, LocalCopy, first_log_key};
use crate::file_watcher::FileWatcher;
use crate::forward::Forwarder;
use crate::guard::{Guard, GuardCommand};
use crate::local::{
    LocalDatabase, SavedState, StateDir, find_databases, find_process_using_databases, find_symlinked_database,
};
use crate::owner::{Application, Owner, OwnerError, compact_if_due, read_application, register_application, take_over};
use crate::syscalls::SyscallHandler;
use crate::tracker::{Tracker, TrackerError, has_hot_journal};

/// Interval between heartbeats. The owner is the machine that runs the application, and each heartbeat renews its
/// lease.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// The owner suspends its application if no heartbeat has succeeded for this long.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);
/// A standby takes over after this long without a heartbeat. Must exceed [`HEARTBEAT_TIMEOUT`].
const LEASE_DURATION: Duration = Duration::from_secs(3);
/// How often a standby polls the cluster.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often the owner checks whether compaction is due.
const COMPACTION_CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How often a standby reports its replication progress to the cluster.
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
    /// Port that the application listens on.
    pub port: Option<u16>,
    /// Address that other machines use to reach the application. Detected automatically if `None`.
    pub address: Option<String>,
    /// What to do with local databases that the cluster does not recognize.
    pub unknown_databases: UnknownDatabasePolicy,
    /// The application's command line.
    pub command: Vec<String>,
}

/// What to do with local databases that the cluster does not recognize: databases that it does not have, or that were
/// modified while `quorlite run` was not supervising the application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnknownDatabasePolicy {
    /// Exit with an error.
    Reject,
    /// Replace the cluster's databases with the local databases (`--import`).
    Import,
    /// Move the local databases to `.quorlite/kept-TIME` and use the cluster's databases (`--discard`).
    Discard,
}

/// An event that the supervisor handles while the application is running.
#[derive(Debug)]
pub enum SupervisorEvent {
    /// The application has exited.
    Exited(std::io::Result<ExitStatus>),
    /// Replication failed, so the application must be killed.
    Failed(TrackerError),
    /// Another machine has taken over.
    OwnershipLost,
    /// The supervisor received a signal.
    Signal(GuardCommand),
}

/// What the supervisor does after the application has exited.
enum NextStep {
    /// Exit with this code.
    Exit(i32),
    /// Become a standby of the machine that took over.
    Standby,
}

/// Runs the application whenever this machine is the owner. Returns the exit code when the application exits or the
/// supervisor is terminated by a signal.
pub fn run(access: &Arc<ClusterAccess>, options: &RunOptions) -> Result<i32, Error> {
    check_kernel_version()?;
    let file_limit = raise_file_limit();
    let dir = create_data_dir(&options.dir)?;
    let state_dir = lock_state_dir(&dir)?;
    let cluster = ClusterClient::new(access)?;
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
        access,
        options,
        dir,
        state_dir,
        cluster,
        app,
        epoch: generate_epoch()?,
        runtime,
        is_import: false,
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
            let error = Command::new("/proc/self/exe").args(std::env::args_os().skip(1)).exec();
            Err(Error::system("restart as a standby")(error))
        }
    }
}

/// The supervisor's state, both as a standby and as the owner.
struct Supervisor<'a> {
    access: &'a Arc<ClusterAccess>,
    options: &'a RunOptions,
    dir: PathBuf,
    state_dir: StateDir,
    cluster: ClusterClient,
    app: i64,
    /// Random ID of this supervisor process. It serves as the fencing token: the cluster accepts commits only from the
    /// current owner's epoch. Epochs are compared for equality and have no order.
    epoch: i64,
    runtime: Runtime,
    /// Whether the local databases replace the cluster's databases.
    is_import: bool,
    /// The state that the previous supervisor on this machine saved.
    previous_state: Option<SavedState>,
    /// Whether the application is running. Signals are forwarded to the application only while this is `true`.
    is_running: Arc<AtomicBool>,
    /// The original open file limit, which the application inherits.
    file_limit: Rlimit,
}

impl Supervisor<'_> {
    /// Runs as a standby: keeps a local copy of the replicated files up to date, and takes over when the owner's lease
    /// expires. Returns the copy once this machine is the owner.
    fn run_standby(&mut self) -> Result<LocalCopy, Error> {
        let mut dir_state = self.inspect_data_dir()?;
        let address = self.advertised_address();
        let mut forwarder = self
            .options
            .port
            .map(|port| Forwarder::start(self.runtime.handle(), port));
        let mut copy = self.fetch_copy_with_retry()?;
        let mut monitor = LeaseMonitor::default();
        let mut reported: Option<Instant> = None;
        loop {
            match read_application(&self.cluster, self.app) {
                // An earlier takeover request succeeded, although its response was lost.
                Ok(seen) if seen.epoch == self.epoch => break,
                Ok(seen) => {
                    let is_available =
                        self.is_previous_supervisor_owner(&seen) || monitor.observe_and_check_expiry(&seen);
                    self.check_unknown_databases(&dir_state.unknown, &monitor, &seen, copy.latest_files().is_empty())?;
                    if let Some(forwarder) = &forwarder {
                        let target = parse_owner_address(&seen.owner);
                        // Never forward to this machine's own address. Only the forwarder listens there, so the
                        // connection would loop.
                        forwarder.set_target(if target == address { "" } else { &target });
                    }
                    monitor.log_owner_if_changed(&seen);
                    if is_available && dir_state.needs_operator && !monitor.has_seen_live_owner {
                        monitor.log_manual_start_required();
                    } else if is_available && self.cluster_has_all_commits(&copy)? {
                        let owner = json!({"machine": machine_name(), "address": address, "since": unix_seconds_now()});
                        match take_over(&self.cluster, &seen, self.epoch, &owner) {
                            Ok(()) => break,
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
                        (dir_state.needs_operator, monitor) = (true, LeaseMonitor::default());
                    }
                    copy = self.fetch_copy_with_retry()?;
                }
                Err(error) => return Err(error.into()),
            }
            if reported.is_none_or(|at| at.elapsed() > REPORT_INTERVAL) {
                self.report_progress(copy.last_key);
                if !dir_state.needs_operator || monitor.has_seen_live_owner {
                    self.save_standby_state(copy.last_row());
                }
                reported = Some(Instant::now());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        if let Some(forwarder) = forwarder.take() {
            forwarder.stop(self.runtime.handle());
        }
        Ok(copy)
    }

    /// Queries the cluster and returns whether it still has every commit in `copy`.
    fn cluster_has_all_commits(&self, copy: &LocalCopy) -> Result<bool, Error> {
        Ok(!self.is_cluster_behind(self.app, copy.last_row())?)
    }

    /// Downloads a new local copy of the replicated files. Retries if the cluster does not respond, or if log rows that
    /// the copy still needs are deleted during the download.
    fn fetch_copy_with_retry(&self) -> Result<LocalCopy, Error> {
        loop {
            match LocalCopy::fetch(&self.cluster, self.app, &self.state_dir.copy_dir()) {
                Err(CopyError::Stale | CopyError::Cluster(ClusterError::Unknown(_))) => {}
                fetched => return Ok(fetched?),
            }
        }
    }

    /// Checks that the data directory can be replicated, loads the previous supervisor's saved state, and finds the
    /// local databases that the cluster does not recognize. If `--discard` was given, moves those databases to
    /// `.quorlite/kept-TIME`.
    fn inspect_data_dir(&mut self) -> Result<DataDirState, Error> {
        let dir = self.dir.display();
        if let Some(link) = find_symlinked_database(&self.dir).map_err(Error::file(&self.dir))? {
            return Err(Error::Precondition(format!(
                "{dir}/{link} is a symbolic link, so commits to that database would not be replicated; move the \
                 database into this directory"
            )));
        }
        let found = find_databases(&self.dir).map_err(Error::file(&self.dir))?;
        if let Some(process) = find_process_using_databases(&self.dir, &found) {
            return Err(Error::Precondition(format!(
                "{process} has a database in {dir} open, and its writes would not be replicated; stop that process first"
            )));
        }
        let state = self
            .state_dir
            .read_state()
            .filter(|state| state.name == self.options.name);
        let is_cluster_behind = match &state {
            Some(state) => self.is_cluster_behind(state.app, state.last_row)?,
            None => false,
        };
        self.previous_state = state.filter(|state| state.app == self.app && !is_cluster_behind);
        let unknown = if is_cluster_behind {
            log_message(CLUSTER_BEHIND_MESSAGE);
            found
        } else {
            let unknown = self.state_dir.find_unreplicated_databases(self.previous_state.as_ref());
            unknown.map_err(Error::file(&self.dir))?
        };
        if self.options.unknown_databases != UnknownDatabasePolicy::Discard {
            return Ok(DataDirState {
                needs_operator: is_cluster_behind && unknown.is_empty(),
                unknown,
            });
        }
        if !unknown.is_empty() {
            let kept = self
                .state_dir
                .preserve_databases(&unknown)
                .map_err(Error::file(&self.dir))?;
            log_message(&format!("moved the local databases to {}", kept.display()));
        }
        self.save_standby_state((first_log_key(self.app), 0));
        self.sync_state();
        Ok(DataDirState::default())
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
            json!(["SELECT epoch FROM quorlite_run_log WHERE k=?", last]),
        ])?;
        let compacted_through = rows[0].first().map_or(0, |row| integer_column(row, 0));
        Ok(match rows[1].first() {
            Some(row) => epoch != 0 && integer_column(row, 0) != epoch,
            // A missing row is expected if compaction has deleted it.
            None => last > compacted_through,
        })
    }

    /// Decides whether to import `unknown`, the local databases that the cluster does not recognize, and sets
    /// `is_import` accordingly. They are imported if `--import` was given or the cluster has no files yet
    /// (`is_cluster_empty`). Fails if there are such databases and neither condition is met, or if they cannot be
    /// imported safely.
    fn check_unknown_databases(
        &mut self,
        unknown: &[LocalDatabase],
        monitor: &LeaseMonitor,
        seen: &Application,
        is_cluster_empty: bool,
    ) -> Result<(), Error> {
        if unknown.is_empty() {
            return Ok(());
        }
        self.is_import = is_cluster_empty || self.options.unknown_databases == UnknownDatabasePolicy::Import;
        if !self.is_import {
            return Err(Error::Precondition(unknown_databases_message(&self.dir, unknown)));
        }
        if let Some(database) = unknown.iter().find(|found| has_hot_journal(&self.dir, &found.path)) {
            let path = self.dir.join(&database.path);
            return Err(Error::Precondition(format!(
                "{path} was not closed cleanly and has a hot journal; run `sqlite3 {path} .tables` to roll it back, \
                 or start the application once without `quorlite run`",
                path = path.display()
            )));
        }
        if !is_cluster_empty && monitor.has_seen_live_owner && !seen.owner.is_empty() {
            let machine = parse_owner_machine(&seen.owner);
            return Err(Error::Precondition(format!(
                "--import replaces the databases in the cluster, but {machine} is running the application; stop \
                 `quorlite run` on all other machines first"
            )));
        }
        Ok(())
    }

    /// Returns whether the cluster still lists the previous supervisor of this data directory as the owner. In that
    /// case, there is no need to wait for the lease to expire: this process holds the lock file, which proves that the
    /// previous supervisor and its application have exited.
    fn is_previous_supervisor_owner(&self, seen: &Application) -> bool {
        let is_same =
            |former: &SavedState| former.epoch == seen.epoch && parse_owner_machine(&seen.owner) == machine_name();
        self.previous_state.as_ref().is_some_and(is_same)
    }

    /// Saves the position of this standby's local copy in the state file. `last` is the key and epoch of the last log
    /// row in the copy.
    fn save_standby_state(&self, last: (i64, i64)) {
        let former = self.previous_state.as_ref();
        let state = SavedState {
            name: self.options.name.clone(),
            app: self.app,
            last_row: last,
            epoch: former.map_or(0, |former| former.epoch),
            last_alive: former.map_or(UNIX_EPOCH, |former| former.last_alive),
            has_exited: former.is_none_or(|former| former.has_exited),
        };
        self.save_state(&state);
    }

    fn save_state(&self, state: &SavedState) {
        if let Err(error) = self.state_dir.write_state(state) {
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
    fn report_progress(&self, last: i64) {
        let row = json!([
            "INSERT OR REPLACE INTO quorlite_run_copy VALUES(?, ?, ?, unixepoch())",
            self.app,
            machine_name(),
            last
        ]);
        // Ignore failures, because the report is repeated periodically.
        let _ = self.cluster.execute(&[row]);
    }

    /// Installs the cluster's databases in the data directory, or imports the local databases into the cluster. Then
    /// runs the application until the application exits or this machine loses ownership.
    fn run_as_owner(
        &mut self,
        copy: LocalCopy,
        events: &Sender<SupervisorEvent>,
        received: &Receiver<SupervisorEvent>,
    ) -> Result<NextStep, Error> {
        let last = Arc::new(AtomicI64::new(copy.last_key));
        let guard = Arc::new(OnceLock::new());
        let heartbeat = Heartbeat {
            cluster: ClusterClient::new(self.access)?.with_timeout(HEARTBEAT_INTERVAL * 4 / 5),
            app: self.app,
            epoch: self.epoch,
            guard: Arc::clone(&guard),
            events: events.clone(),
        };
        // Start heartbeats first, because catching up and copying files can take longer than the lease.
        std::thread::spawn(move || heartbeat.run());
        let copy = self.catch_up(copy)?;
        let machine = machine_name();
        if self.is_import
            && self.options.unknown_databases != UnknownDatabasePolicy::Import
            && !copy.latest_files().is_empty()
        {
            return Err(Error::Precondition(
                "could not import the local databases: another machine has just imported its databases; run the \
                 command again with --import to replace the cluster's databases, or with --discard to use the \
                 cluster's databases"
                    .to_owned(),
            ));
        }
        if !self.is_import {
            // Save the state first. If replacing the files is interrupted, the next supervisor must know that the
            // modified files came from the cluster.
            self.save_owner_state(last.load(Ordering::Relaxed), false);
            self.sync_state();
            let is_first_run = self.previous_state.as_ref().is_none_or(|former| former.epoch == 0);
            let placed = self.state_dir.install_copy(&copy, is_first_run);
            placed.map_err(Error::file(&self.dir))?;
        }
        let owner = Owner::new(ClusterClient::new(self.access)?, self.app, self.epoch, copy);
        let mut tracker = Tracker::new(&self.dir, owner).map_err(Error::file(&self.dir))?;
        if self.is_import {
            let count = tracker.import()?;
            log_message(&format!("imported {count} local databases into the cluster"));
        }
        last.store(tracker.owner.copy.last_key, Ordering::Relaxed);
        self.save_owner_state(last.load(Ordering::Relaxed), false);
        self.sync_state();
        let (started, listener) = Guard::start(&self.options.command, &self.state_dir.lock, self.file_limit)
            .map_err(|error| Error::Precondition(seccomp_error_message(&error)))?;
        let tracker = Arc::new(Mutex::new(tracker));
        let handler = Arc::new(SyscallHandler {
            listener,
            dir: self.dir.clone(),
            tracker: Arc::clone(&tracker),
            events: events.clone(),
            warned_paths: Mutex::default(),
        });
        for _ in 0..SYSCALL_THREADS {
            let handler = Arc::clone(&handler);
            std::thread::spawn(move || handler.serve());
        }
        self.start_compaction_thread(&tracker, &last, events)?;
        let file_watcher = FileWatcher::new(&self.dir, &tracker).map_err(Error::file(&self.dir))?;
        let failed = events.clone();
        std::thread::spawn(move || {
            if let Err(failure) = file_watcher.run() {
                let _ = failed.send(SupervisorEvent::Failed(failure));
            }
        });
        let waiting = started.try_clone().map_err(Error::system("wait for the application"))?;
        let ended = events.clone();
        std::thread::spawn(move || ended.send(SupervisorEvent::Exited(waiting.wait())));
        self.is_running.store(true, Ordering::SeqCst);
        started.send(GuardCommand::Start);
        log_message(&format!("{machine} is running {}", self.options.name));
        let guard = guard.get_or_init(|| started);
        self.supervise_application(guard, &last, received)
    }

    /// Applies the remaining log rows to the copy, up to and including the row that this machine's takeover inserted.
    fn catch_up(&self, mut copy: LocalCopy) -> Result<LocalCopy, Error> {
        loop {
            match copy.fetch_commits(&self.cluster) {
                Ok(true) | Err(CopyError::Cluster(ClusterError::Unknown(_))) => {}
                Ok(false) => break,
                Err(CopyError::Stale) if self.is_cluster_behind(self.app, copy.last_row())? => {
                    return Err(Error::Precondition(CLUSTER_BEHIND_MESSAGE.to_owned()));
                }
                Err(CopyError::Stale) => copy = self.fetch_copy_with_retry()?,
                Err(error) => return Err(error.into()),
            }
        }
        copy.truncate_files().map_err(Error::file(&self.dir))?;
        Ok(copy)
    }

    /// Starts the thread that compacts the commit log. The thread also keeps `last` set to the key of the last stored
    /// log row.
    fn start_compaction_thread(
        &self,
        tracker: &Arc<Mutex<Tracker>>,
        last: &Arc<AtomicI64>,
        events: &Sender<SupervisorEvent>,
    ) -> Result<(), Error> {
        let cluster = ClusterClient::new(self.access)?;
        let (tracker, last, events) = (Arc::clone(tracker), Arc::clone(last), events.clone());
        std::thread::spawn(move || {
            loop {
                std::thread::sleep(COMPACTION_CHECK_INTERVAL);
                if let Err(error) = compact_if_due(&cluster, &tracker, |tracker| &mut tracker.owner) {
                    let _ = events.send(SupervisorEvent::Failed(error.into()));
                    return;
                }
                if let Ok(tracker) = tracker.try_lock() {
                    last.store(tracker.owner.copy.last_key, Ordering::Relaxed);
                }
            }
        });
        Ok(())
    }

    /// Forwards signals to the application until the application exits. Kills the application if ownership is lost or
    /// replication fails.
    fn supervise_application(
        &self,
        guard: &Guard,
        last: &AtomicI64,
        events: &Receiver<SupervisorEvent>,
    ) -> Result<NextStep, Error> {
        let mut next = None;
        let mut terminate_requests = 0;
        loop {
            self.save_owner_state(last.load(Ordering::Relaxed), false);
            match events.recv_timeout(HEARTBEAT_INTERVAL) {
                Ok(SupervisorEvent::Exited(status)) => {
                    self.is_running.store(false, Ordering::SeqCst);
                    self.save_owner_state(last.load(Ordering::Relaxed), true);
                    self.sync_state();
                    match next {
                        Some(Ok(NextStep::Standby)) if terminate_requests > 0 => return Ok(NextStep::Exit(0)),
                        Some(next) => return next,
                        None => {}
                    }
                    self.release_ownership();
                    let status = status.map_err(Error::system(
                        "read the application's exit status from the guard process",
                    ))?;
                    let code = match status.signal() {
                        // The application was killed by a signal after the operator requested a shutdown, so this is
                        // not a failure.
                        Some(_) if terminate_requests > 0 => 0,
                        Some(signal) => 128 + signal,
                        None => status.code().unwrap_or_default(),
                    };
                    log_message(&format!("the application exited: {status}"));
                    return Ok(NextStep::Exit(code));
                }
                Ok(SupervisorEvent::Signal(GuardCommand::Terminate)) => {
                    terminate_requests += 1;
                    // If standard input is a terminal, assume that the first termination request came from Ctrl-C. The
                    // terminal has then already sent the signal to the application.
                    let is_delivered = terminate_requests == 1 && std::io::stdin().is_terminal();
                    if !is_delivered {
                        guard.send(if terminate_requests > 2 {
                            GuardCommand::Kill
                        } else {
                            GuardCommand::Terminate
                        });
                    }
                }
                Ok(SupervisorEvent::Signal(command)) => guard.send(command),
                Ok(
                    SupervisorEvent::OwnershipLost
                    | SupervisorEvent::Failed(TrackerError::Owner(OwnerError::TakenOver)),
                ) => {
                    log_message("another machine has taken over; killing the local application");
                    next = Some(Ok(NextStep::Standby));
                    guard.send(GuardCommand::Kill);
                }
                Ok(SupervisorEvent::Failed(failure)) => {
                    log_message(&format!("killing the application: {failure}"));
                    next = Some(Err(failure.into()));
                    guard.send(GuardCommand::Kill);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(error) => return Err(Error::Precondition(error.to_string())),
            }
        }
    }

    /// Records in the state file that the application is running on this machine or, if `has_exited` is true, that the
    /// application has exited. `last` is the key of the last log row that was stored in the cluster.
    fn save_owner_state(&self, last: i64, has_exited: bool) {
        let state = SavedState {
            name: self.options.name.clone(),
            app: self.app,
            last_row: (last, self.epoch),
            epoch: self.epoch,
            last_alive: SystemTime::now(),
            has_exited,
        };
        self.save_state(&state);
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
            None => format!("{}:{port}", detect_local_host(&self.cluster.nodes())),
        }
    }
}

/// What the supervisor found in the data directory at startup.
#[derive(Default)]
struct DataDirState {
    /// Databases that the cluster does not have, or that are newer than the cluster's version.
    unknown: Vec<LocalDatabase>,
    /// Whether the cluster is missing commits that this machine has seen, and this machine has no databases to import.
    /// The machine then does not start the application from the cluster's older state, unless it first sees another
    /// machine run the application. An operator must start the application with `--import` or `--discard`.
    needs_operator: bool,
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
    last_message: String,
}

impl LeaseMonitor {
    /// Records the latest poll result, `seen`. Returns whether the application has no owner, or its owner has sent no
    /// heartbeat for the whole lease duration.
    fn observe_and_check_expiry(&mut self, seen: &Application) -> bool {
        self.has_seen_live_owner |= *self.first_epoch.get_or_insert(seen.epoch) != seen.epoch;
        if seen.owner.is_empty() {
            return true;
        }
        match &self.last {
            Some((last, since)) if last == seen => since.elapsed() >= LEASE_DURATION,
            last => {
                self.has_seen_live_owner |= last.is_some();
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

    fn log_manual_start_required(&mut self) {
        let text = "no machine is running the application; restart `quorlite run` with --import on the machine with the \
             newest databases, or with --discard on any machine to continue from the databases in the cluster";
        if self.last_message != text {
            log_message(text);
            text.clone_into(&mut self.last_message);
        }
    }

    fn log_owner_if_changed(&mut self, seen: &Application) {
        if !seen.owner.is_empty() && self.last_message != seen.owner {
            log_message(&format!(
                "{} is running the application; this machine is on standby",
                parse_owner_machine(&seen.owner)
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
    guard: Arc<OnceLock<Guard>>,
    events: Sender<SupervisorEvent>,
}

impl Heartbeat {
    /// Increments the heartbeat counter until ownership is lost. Suspends the application while the cluster is
    /// unreachable.
    fn run(&self) {
        let statement = [json!([
            "UPDATE quorlite_run_app SET beat=beat+1 WHERE id=? AND epoch=?",
            self.app,
            self.epoch
        ])];
        let command = |command| {
            if let Some(guard) = self.guard.get() {
                guard.send(command);
            }
        };
        let mut last_success = Instant::now();
        let mut is_suspended = false;
        loop {
            let started = Instant::now();
            match self.cluster.execute(&statement) {
                Ok(results) if results[0]["rows_affected"] == 1 => {
                    // Measure the lease from when the request was sent, which is the earliest time at which a standby
                    // could have seen the new counter value.
                    last_success = started;
                    if is_suspended {
                        log_message("the cluster is reachable again; resuming the application");
                        command(GuardCommand::Resume);
                        is_suspended = false;
                    }
                    std::thread::sleep(HEARTBEAT_INTERVAL.saturating_sub(started.elapsed()));
                    continue;
                }
                Ok(_) => {
                    let _ = self.events.send(SupervisorEvent::OwnershipLost);
                    return;
                }
                Err(_) => {}
            }
            if !is_suspended && last_success.elapsed() >= HEARTBEAT_TIMEOUT {
                log_message("the cluster is unreachable; suspending the application until the connection is restored");
                command(GuardCommand::Suspend);
                is_suspended = true;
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

fn create_data_dir(dir: &std::path::Path) -> Result<PathBuf, Error> {
    std::fs::create_dir_all(dir).map_err(Error::file(dir))?;
    dir.canonicalize().map_err(Error::file(dir))
}

/// Opens and locks the state directory. Waits up to [`LOCK_TIMEOUT`], because after a previous supervisor exits, its
/// guard process holds the lock until it has killed the application.
fn lock_state_dir(dir: &std::path::Path) -> Result<StateDir, Error> {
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

fn unknown_databases_message(dir: &std::path::Path, unknown: &[LocalDatabase]) -> String {
    use std::fmt::Write as _;
    let mut text = format!(
        "{} contains databases that the cluster does not recognize:\n",
        dir.display()
    );
    for database in unknown {
        let age = database.modified.elapsed().unwrap_or_default().as_secs();
        let _ = writeln!(
            text,
            "  {} ({} KB, modified {age} s ago)",
            database.path,
            database.bytes / 1024
        );
    }
    text.push_str(
        "use --import to replace the cluster's databases with these local databases, or --discard to move the local \
         databases into .quorlite and use the cluster's databases",
    );
    text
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
                        true => drop(events.send(SupervisorEvent::Signal(command))),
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
fn detect_local_host(nodes: &[String]) -> String {
    let found = nodes.iter().find_map(|url| {
        let host = url.split_once("://")?.1.split('/').next()?;
        let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
        // Connecting a UDP socket sends nothing. It only selects the source address.
        socket.connect(host).ok()?;
        let address = socket.local_addr().ok()?.ip();
        (!address.is_loopback()).then(|| address.to_string())
    });
    found.unwrap_or_else(|| "127.0.0.1".to_owned())
}

/// Raises the soft limit on open files to the hard limit, because every replicated file needs a descriptor. Returns the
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

fn parse_owner_machine(owner: &str) -> String {
    let owner: Value = serde_json::from_str(owner).unwrap_or_default();
    owner["machine"].as_str().unwrap_or("another machine").to_owned()
}

fn parse_owner_address(owner: &str) -> String {
    let owner: Value = serde_json::from_str(owner).unwrap_or_default();
    owner["address"].as_str().unwrap_or_default().to_owned()
}

fn unix_seconds_now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_secs()
}
