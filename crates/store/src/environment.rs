//! The dependencies that are injected into a node: disk, network, time, randomness and threads.
//!
//! The server provides real implementations. The simulator provides deterministic ones and runs all work inline, so
//! both execute the same node code.
//!
//! This module also contains the threads for low-priority work, and clock skew detection.

pub mod crash_guard;
mod suspend;
mod threads;

use std::collections::BTreeMap;
use std::fs::{DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{future, io, thread};

use apply::ClockObserver;
use metrics::Registry;
use net::Dial;
use parking_lot::Mutex;
use sqlite::limits::sizes::STACK_BYTES;
use sqlite::read::scheduler::{BackgroundWork, is_priority_lowered, lower_thread_priority};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;
use tracing::warn;

use crate::config::LOG_DIR;
use crate::environment::crash_guard::CrashGuard;
use crate::environment::suspend::Suspensions;
use crate::error::Error;
use crate::member::{ClusterMember, NodeId, Peer};

pub use net::{BoxFuture, Channel, Duplex, FRAME_BYTES_MAX, QUEUED_FRAMES_MAX};
pub use threads::{THREADS_MAX, ThreadLimits};

#[cfg(test)]
pub(crate) mod tests;

/// The external dependencies of a node.
#[derive(Clone)]
pub struct Environment {
    /// Connections to peers.
    pub transport: Arc<dyn Transport>,
    /// The disk that stores the log.
    pub disk: Arc<dyn raft_log::LogDisk>,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// The source of random numbers.
    pub random: Arc<dyn Random>,
    /// Whether the node applies entries and fsyncs its log on dedicated threads, or inline on the async runtime.
    pub runner: Runner,
    /// The machine on which the node runs.
    pub machine: HostMachine,
    /// Detects log entries and requests that crash the process. Code that exits the process deliberately must call
    /// [`CrashGuard::expect_exit`] first, so that the exit is not counted as a crash.
    pub crash_guard: Arc<CrashGuard>,
    /// The registry in which the components of this node register their metrics.
    pub metrics: Registry,
}

/// Opens connections to peers. Each connection is an ordered stream of frames on one channel.
///
/// The server uses TCP and the simulator uses a simulated network. Neither inspects the frames.
pub trait Transport: Send + Sync + 'static {
    /// Opens a connection to `peer` on `channel`, and returns the local end.
    ///
    /// Does not retry. The caller decides whether and when to try again.
    fn connect(&self, peer: &Peer, channel: Channel) -> BoxFuture<'static, io::Result<Duplex>>;

    /// Sets this node's cluster ID, which new connections present to peers.
    fn set_cluster_id(&self, _cluster: u64) {}
}

/// Any [`Dial`] implementation is a transport that connects to a peer's address.
impl<T: Dial> Transport for T {
    fn connect(&self, peer: &Peer, channel: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        self.dial(&peer.address, channel)
    }

    fn set_cluster_id(&self, cluster: u64) {
        Dial::set_cluster_id(self, cluster);
    }
}

/// The wall clock.
pub trait Clock: Send + Sync + 'static {
    /// Returns the current time in microseconds since the Unix epoch.
    fn now_us(&self) -> i64;

    /// Returns the time, in microseconds, of a clock that keeps running during system suspend. A test in virtual time
    /// must not use the real wall clock for this, because slow work would look like a suspend.
    fn now_including_suspend_us(&self) -> i64 {
        self.now_us()
    }

    /// Returns the simulated duration of a log fsync, derived from the arbitrary number `random`. Only used with
    /// [`Runner::Inline`].
    fn simulated_flush_delay(&self, random: u64) -> Duration {
        Duration::from_micros(100 + random % 2_000)
    }

    /// Returns the simulated delay between sending the last client reply for a batch of entries and notifying Raft that
    /// the batch is applied. The same delay separates executing a batch on the leader from proposing it. Always zero
    /// outside the simulator and tests.
    fn simulated_apply_delay(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns how much longer than usual it takes to apply a batch of committed entries, e.g. because it has a slow
    /// statement. Always zero outside the simulator and tests.
    fn simulated_apply_lag(&self) -> Duration {
        Duration::ZERO
    }

    /// Decides from the arbitrary number `random` whether a request is treated as slow, and is therefore interrupted for
    /// delaying the earlier requests of its batch. Always false outside the simulator and tests.
    fn simulates_slow_request(&self, _random: u64) -> bool {
        false
    }
}

/// A source of random numbers, e.g. for node identities and for the seed of SQL's `random()` in each write.
/// The server's source must be cryptographically secure, because transaction tokens come from it too.
pub trait Random: Send + Sync + 'static {
    /// Returns a uniformly distributed random number.
    fn next(&self) -> u64;
}

/// Where a node runs its blocking work, such as applying entries and fsyncing the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runner {
    /// On dedicated threads. Used in production.
    Threads,
    /// As tasks on the current runtime, one step at a time. Used by the simulator.
    Inline,
}

/// How long a query thread waits for more work before it exits.
///
/// Each thread keeps free memory that no other thread can release. The pool uses its idle threads in turn, so with Tokio's
/// default of 10 seconds, a few jobs per second keep all threads of the largest burst alive.
const QUERY_THREAD_IDLE_TIMEOUT: Duration = Duration::from_millis(50);

/// The low-priority threads for long queries and interactive transactions. Only the blocking pool of this runtime is
/// used.
///
/// A thread that has lowered its priority cannot raise it again, so these threads must never run other work. The main
/// runtime's blocking pool is unsuitable because Tokio also takes its worker threads from that pool, and a worker with
/// a lowered priority would delay Raft.
static QUERY_THREADS: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_current_thread()
        .thread_name("query")
        .max_blocking_threads(THREADS_MAX.queries)
        .thread_keep_alive(QUERY_THREAD_IDLE_TIMEOUT)
        .thread_stack_size(STACK_BYTES)
        .on_thread_start(|| lower_thread_priority(BackgroundWork::Query))
        .build()
});

impl Runner {
    /// Runs blocking work on Tokio's blocking pool, or inline in the simulator.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Stopped`] if `work` panics or the runtime is shutting down.
    pub async fn run_blocking<R: Send + 'static>(self, work: impl FnOnce() -> R + Send + 'static) -> Result<R, Error> {
        match self {
            Self::Inline => Ok(work()),
            Self::Threads => tokio::task::spawn_blocking(work)
                .await
                .map_err(|error| Error::Stopped(error.to_string())),
        }
    }

    /// Like [`Self::run_blocking`], but at a lower priority than the threads that apply entries and serve client
    /// requests. Use this for long-running work.
    pub(crate) async fn run_low_priority<R: Send + 'static>(
        self,
        work: impl FnOnce() -> R + Send + 'static,
    ) -> Result<R, Error> {
        match self {
            Self::Inline => Ok(work()),
            Self::Threads => spawn_low_priority(work)
                .await
                .map_err(|error| Error::Stopped(error.to_string())),
        }
    }

    /// Starts blocking work at a low priority, and does not wait for it unless it runs inline.
    pub fn start_low_priority(self, work: impl FnOnce() + Send + 'static) {
        match self {
            Self::Inline => work(),
            Self::Threads => drop(spawn_low_priority(work)),
        }
    }
}

/// Runs the blocking function `work` on a thread that has a lower priority than apply and client requests. `work`
/// must not spawn tasks, because the runtime of that thread does not poll them.
fn spawn_low_priority<R: Send + 'static>(work: impl FnOnce() -> R + Send + 'static) -> JoinHandle<R> {
    // New threads inherit the priority of the calling thread. A caller whose priority is already lowered, such as
    // the transfer runtime, therefore uses its own runtime's pool instead of adding threads to the query pool.
    match (!is_priority_lowered()).then(|| &*QUERY_THREADS) {
        Some(Ok(runtime)) => runtime.spawn_blocking(work),
        Some(Err(_)) | None => tokio::task::spawn_blocking(work),
    }
}

/// Properties of the machine that the process runs on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostMachine {
    /// An identifier that changes with every reboot.
    pub boot_id: String,
}

/// Opens the log directory inside the data directory `dir` on the real file system, creating it if necessary.
pub fn open_log_disk(dir: &Path) -> Result<Arc<dyn raft_log::LogDisk>, Error> {
    let failed = Error::io(format!("could not create data directory {}", dir.display()));
    let disk = create_data_dir(dir).and_then(|()| raft_log::FsDisk::new(dir.join(LOG_DIR)));
    Ok(Arc::new(disk.map_err(failed)?))
}

/// Creates the data directory `dir` so that only its owner and group can read it. An existing directory keeps its mode.
///
/// # Errors
///
/// Fails if the directory or one of its parents cannot be created.
pub fn create_data_dir(dir: &Path) -> std::io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o750).create(dir)
}

/// Removes the permissions of other users from the subdirectories of `dir` that contain rows. The group keeps its
/// permissions, for direct reads. `dir` itself is left alone, because it may be a mount point that belongs to another user,
/// or a shared directory such as `/tmp`.
pub(crate) fn hide_rows_from_other_users(dir: &Path) {
    for name in [LOG_DIR, "db", apply::changes::CHANGES_DIR] {
        let path = dir.join(name);
        let mode = path.metadata().map_or(0, |metadata| metadata.permissions().mode());
        if mode & 0o007 != 0
            && let Err(error) = std::fs::set_permissions(&path, Permissions::from_mode(mode & !0o007))
        {
            tracing::warn!(%error, path = %path.display(), "could not keep other users from reading a directory");
        }
    }
}

/// Returns the free space on the file system that contains `dir`, or `None` if it is unavailable. May block.
pub fn free_disk_bytes(dir: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Returns the total size of the files below `dir`. Unreadable files count as empty.
pub fn measure_directory_bytes(dir: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(dir) else {
        return 0;
    };
    entries
        .flatten()
        .map(|entry| match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => measure_directory_bytes(&entry.path()),
            Ok(metadata) => metadata.len(),
            Err(_) => 0,
        })
        .sum()
}

/// The low-priority runtime for database transfers, started on first use.
///
/// Copying and checksumming a gigabyte takes seconds of CPU time at both ends, which would delay client requests if it
/// ran on their threads. All nodes in a process share this runtime, since they also share the CPUs.
static TRANSFER_RUNTIME: LazyLock<Option<Handle>> = LazyLock::new(|| {
    start_transfer_runtime()
        .inspect_err(|error| warn!(%error, "could not start background thread for database transfers; transfers will share threads with client \
             requests"))
        .ok()
});

/// Starts the transfer runtime. The runtime's thread is spawned here rather than by Tokio, so that a failure to spawn
/// it is an error instead of a panic.
fn start_transfer_runtime() -> io::Result<Handle> {
    let runtime = Builder::new_current_thread()
        .thread_name("transfer")
        .max_blocking_threads(THREADS_MAX.transfers)
        .thread_stack_size(STACK_BYTES)
        .on_thread_start(|| lower_thread_priority(BackgroundWork::Transfer))
        .enable_all()
        .build()?;
    let handle = runtime.handle().clone();
    let thread = thread::Builder::new().name("transfer".to_owned());
    thread.stack_size(STACK_BYTES).spawn(move || {
        lower_thread_priority(BackgroundWork::Transfer);
        runtime.block_on(future::pending::<()>());
    })?;
    Ok(handle)
}

/// Returns the low-priority runtime for database transfers, or the current runtime if it could not be started.
pub fn transfer_runtime() -> Handle {
    TRANSFER_RUNTIME.clone().unwrap_or_else(Handle::current)
}

/// Runs a blocking transfer step on [`transfer_runtime`], or inline in the simulator.
///
/// # Errors
///
/// Returns [`Error::Stopped`] if `work` panics.
pub(crate) async fn run_transfer_step<R: Send + 'static>(
    runner: Runner,
    work: impl FnOnce() -> R + Send + 'static,
) -> Result<R, Error> {
    match runner {
        Runner::Inline => Ok(work()),
        Runner::Threads => transfer_runtime()
            .spawn_blocking(work)
            .await
            .map_err(|error| Error::Stopped(error.to_string())),
    }
}

/// A clock counts as skewed if it differs from the median of all nodes' clocks by more than this many microseconds.
const SKEW_MAX_US: i64 = 1_000_000;

/// Maximum round-trip time for measuring a peer's clock offset. Slower responses make the estimate too imprecise.
const ROUND_TRIP_MAX_US: i64 = 500_000;

/// This node's clock, and its offsets from the other nodes' clocks.
///
/// Writes are stamped with the leader's time, which SQL functions such as `datetime('now')` return. A skewed clock can
/// therefore put incorrect timestamps into the data. Nodes exchange their current time in their health reports,
/// and treat the median clock as correct.
pub(crate) struct ClockMonitor {
    local: Arc<dyn Clock>,
    /// How far each node's clock was ahead of this node's clock when that node last responded, in microseconds.
    offsets_us: Mutex<BTreeMap<NodeId, i64>>,
    /// The nodes with skewed clocks, by name, and how far each is ahead of the median clock.
    skews_us: Mutex<BTreeMap<String, i64>>,
    suspensions: Mutex<Suspensions>,
}

impl ClockMonitor {
    pub(crate) fn new(local: Arc<dyn Clock>) -> Self {
        Self {
            suspensions: Mutex::new(Suspensions::new(local.now_including_suspend_us())),
            local,
            offsets_us: Mutex::default(),
            skews_us: Mutex::default(),
        }
    }

    /// Returns this node's current time in microseconds since the Unix epoch.
    pub(crate) fn now_us(&self) -> i64 {
        self.local.now_us()
    }

    /// Checks whether the machine was suspended since the last call. Must be called periodically.
    pub(crate) fn detect_suspend(&self) {
        let mut suspensions = self.suspensions.lock();
        suspensions.observe(self.local.now_including_suspend_us());
    }

    /// Returns for how long the machine was suspended during the last `elapsed` of the monotonic clock.
    pub(crate) fn time_suspended_within(&self, elapsed: Duration) -> Duration {
        self.detect_suspend();
        self.suspensions.lock().sum_within(elapsed)
    }

    /// Returns [`Clock::simulated_apply_lag`] of this node's clock.
    pub(crate) fn simulated_apply_lag(&self) -> Duration {
        self.local.simulated_apply_lag()
    }

    /// Returns [`Clock::simulated_apply_delay`] of this node's clock.
    pub(crate) fn simulated_apply_delay(&self) -> Duration {
        self.local.simulated_apply_delay()
    }

    /// Estimates how far a peer's clock is ahead of this node's clock, assuming that the peer read its clock halfway
    /// through the round trip.
    ///
    /// The request was sent at `sent_us`, and the response containing `peer_us` has just arrived. Returns `None` if the
    /// response was too slow.
    pub(crate) fn estimate_peer_offset_us(&self, sent_us: i64, peer_us: i64) -> Option<i64> {
        let round_trip_us = self.now_us().saturating_sub(sent_us);
        let is_measurable = (0..=ROUND_TRIP_MAX_US).contains(&round_trip_us);
        is_measurable.then(|| peer_us.saturating_sub(sent_us + round_trip_us / 2))
    }

    /// Returns the nodes with skewed clocks, and how many microseconds each is ahead of the median.
    pub(crate) fn skews_us(&self) -> Vec<(String, i64)> {
        let skews = self.skews_us.lock();
        skews
            .iter()
            .map(|(name, offset_us)| (name.clone(), *offset_us))
            .collect()
    }

    /// Stores the newly `measured` offsets of other clocks from the clock of this node (`me`). A member that
    /// is missing from `measured` keeps its previous offset.
    pub(crate) fn update_offsets(
        &self,
        me: NodeId,
        members: &[ClusterMember],
        measured: impl Iterator<Item = (NodeId, i64)>,
    ) {
        let skews = {
            let mut offsets = self.offsets_us.lock();
            offsets.extend(measured);
            offsets.insert(me, 0);
            offsets.retain(|id, _| members.iter().any(|member| member.peer.id == *id));
            find_skewed_clocks(&offsets, members)
        };
        *self.skews_us.lock() = skews;
    }
}

impl ClockObserver for ClockMonitor {
    /// Logs that write timestamps went backward at `index`, from `before_us` to `now_us`. If any nodes are known to
    /// have skewed clocks, the message names them as the likely cause.
    fn on_time_went_backward(&self, index: u64, before_us: i64, now_us: i64) {
        let skews = self.skews_us();
        let names: Vec<String> = skews
            .iter()
            .map(|(node, offset_us)| format!("{node} ({})", format_offset(*offset_us)))
            .collect();
        let suspect = if !names.is_empty() {
            names.join(", ")
        } else if self.offsets_us.lock().len() > 1 {
            "the previous or current leader".to_owned()
        } else {
            "this node's clock at the time of the previous write".to_owned()
        };
        let by = format_offset(before_us.saturating_sub(now_us));
        warn!(
            index,
            by, suspect, "write timestamps went backward because of clock skew"
        );
    }
}

/// Returns the nodes whose clocks differ too much from the median clock.
fn find_skewed_clocks(ahead_us: &BTreeMap<NodeId, i64>, members: &[ClusterMember]) -> BTreeMap<String, i64> {
    let mut sorted: Vec<i64> = ahead_us.values().copied().collect();
    sorted.sort_unstable();
    let median = sorted.get(sorted.len().saturating_sub(1) / 2).copied().unwrap_or(0);
    let find_member = |id: &NodeId| members.iter().find(|member| member.peer.id == *id);
    ahead_us
        .iter()
        .map(|(id, ahead_us)| (id, ahead_us.saturating_sub(median)))
        .filter(|(_, ahead_us)| ahead_us.saturating_abs() > SKEW_MAX_US)
        .filter_map(|(id, ahead_us)| Some((find_member(id)?.peer.name.clone(), ahead_us)))
        .collect()
}

/// Formats a clock offset, e.g. `+30s` or `-1.5s`.
pub(crate) fn format_offset(us: i64) -> String {
    let sign = if us < 0 { '-' } else { '+' };
    let milliseconds = us.unsigned_abs() / 1000;
    format!("{sign}{:?}", Duration::from_millis(milliseconds))
}
