//! Operating system integration: the clock, random numbers, resource limits, signals, systemd notifications
//! and the command line.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use parking_lot::Mutex;
use rustix::fs::Mode;
use rustix::process::{Resource, getrlimit, setrlimit, umask};
use store::environment::crash_guard::CrashGuard;
use store::environment::{Clock, HostMachine, Random, THREADS_MAX};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tracing::{info, warn};

mod platform;

/// The wall clock.
#[derive(Clone, Copy, Debug)]
pub struct WallClock;

impl Clock for WallClock {
    fn now_us(&self) -> i64 {
        // Clamp a clock that is set before 1970 to the Unix epoch.
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        i64::try_from(since.as_micros()).unwrap_or(i64::MAX)
    }
}

/// Returns the identity of this machine, which consists of the kernel's boot ID. The boot ID is empty if it cannot be
/// read.
pub fn detect_host_machine() -> HostMachine {
    HostMachine {
        boot_id: platform::read_boot_id().unwrap_or_default(),
    }
}

/// A cryptographically secure random number generator: ChaCha20 with a key from the operating system.
///
/// Clients see some of its output, e.g. in transaction tokens and through `random()`, and must not be able to predict
/// the rest.
pub struct SecureRandom(Mutex<ChaCha20Rng>);

impl SecureRandom {
    /// Creates a generator with a key from `/dev/urandom`.
    pub fn from_system() -> io::Result<Self> {
        let mut key = [0; 32];
        File::open("/dev/urandom")?.read_exact(&mut key)?;
        Ok(Self(Mutex::new(ChaCha20Rng::from_seed(key))))
    }
}

impl Random for SecureRandom {
    fn next(&self) -> u64 {
        self.0.lock().next_u64()
    }
}

/// Upper bound on the number of file descriptors that [`FileDescriptorBudget`] distributes. It applies if the process's
/// open file limit is higher or unlimited, and is far more than a node needs in practice.
const OPEN_FILES_MAX: usize = 1 << 24;

/// Divides the process's file descriptor limit among the server's components.
///
/// HTTP connections get three eighths of the limit, and the change log files that their streams read get a quarter.
/// Database readers get an eighth, and downloads and inter-node connections a sixteenth each. The remaining eighth is
/// reserved for the store. Without this reserve, a flood of clients could use up every descriptor, and the store could
/// not read the log entries that it must apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileDescriptorBudget {
    /// Maximum number of HTTP connections.
    pub http: usize,
    /// Maximum number of inbound connections from other nodes.
    pub inter_node: usize,
    /// Maximum number of read-only database connections. Each uses two descriptors.
    pub readers: usize,
    /// Maximum number of change feeds and live queries. Each keeps one file open. A restricted user can have half of the
    /// HTTP connections, which must not be enough to take all streams.
    pub streams: usize,
    /// Maximum number of backups that clients are downloading. Each uses up to four descriptors: the database, its WAL
    /// and two temporary files.
    pub downloads: usize,
}

impl FileDescriptorBudget {
    fn from_limit(files: u64) -> Self {
        let files = usize::try_from(files).unwrap_or(usize::MAX).min(OPEN_FILES_MAX);
        Self {
            http: files / 8 * 3,
            inter_node: files / 16,
            readers: files / 16,
            streams: files / 4,
            downloads: files / 16 / 4,
        }
    }
}

/// Adds the permissions of other users to the umask. The group keeps what the inherited umask allows.
pub fn hide_new_files_from_other_users() {
    let inherited = umask(Mode::RWXO);
    umask(inherited | Mode::RWXO);
}

/// Raises the soft limit on open files as far as possible, and returns each component's share of the resulting limit.
pub fn raise_open_file_limit() -> FileDescriptorBudget {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = platform::highest_open_file_limit(limit);
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        warn!(%error, "could not raise the open file limit");
    }
    // `getrlimit` returns `None` if there is no limit.
    FileDescriptorBudget::from_limit(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}

/// Raises the main thread's stack limit to the stack size of the other threads that run SQLite, because subcommands run
/// SQLite on the main thread.
pub fn raise_main_stack_limit() {
    let mut limit = getrlimit(Resource::Stack);
    let wanted = store::STACK_BYTES as u64;
    if limit.current.is_some_and(|current| current < wanted) {
        limit.current = Some(limit.maximum.map_or(wanted, |maximum| maximum.min(wanted)));
        // Ignore errors: only very deeply nested statements need the larger stack.
        let _ = setrlimit(Resource::Stack, limit);
    }
}

/// Returns a `map_err` callback that produces a message such as `could not read ca.key: permission denied`.
pub(crate) fn file_error<E: std::fmt::Display>(operation: &str, path: &Path) -> impl FnOnce(E) -> anyhow::Error {
    move |error| anyhow::anyhow!("could not {operation} {}: {error}", path.display())
}

/// Runs `future` on a new Tokio runtime. Tasks that are still running when it completes are abandoned.
pub fn block_on<T>(future: impl Future<Output = T>) -> io::Result<T> {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    runtime.max_blocking_threads(THREADS_MAX.blocking);
    if let Some(workers_max) = THREADS_MAX.workers {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        runtime.worker_threads(cpus.min(workers_max));
    }
    // Any of the runtime's threads may run SQLite, which needs a large stack for deeply nested statements.
    let runtime = runtime.thread_stack_size(store::STACK_BYTES).enable_all().build()?;
    let output = runtime.block_on(future);
    runtime.shutdown_background();
    Ok(output)
}

/// The name of the signal that service managers send to stop a process.
pub const SIGTERM: &str = "SIGTERM";

/// Handlers for the graceful shutdown signals, SIGTERM and SIGINT.
pub struct ShutdownSignals {
    /// The crash guard, which detects writes that crash the process. It is notified of each shutdown signal, so that
    /// the next startup does not mistake an intentional exit for a crash caused by the log entry that was being
    /// applied.
    guard: Arc<CrashGuard>,
    terminate: Signal,
    interrupt: Signal,
}

impl ShutdownSignals {
    /// Installs both signal handlers. [`Self::next`] reports each signal to `guard`.
    pub fn install(guard: Arc<CrashGuard>) -> io::Result<Self> {
        Ok(Self {
            guard,
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Waits for the next signal, and returns its name.
    pub async fn next(&mut self) -> &'static str {
        let name = tokio::select! {
            _ = self.terminate.recv() => SIGTERM,
            _ = self.interrupt.recv() => "SIGINT",
        };
        self.guard.expect_exit();
        name
    }

    /// Spawns a task that logs all further signals and otherwise ignores them. Called once shutdown has begun.
    pub fn ignore_further_signals(mut self) {
        tokio::spawn(async move {
            loop {
                let name = self.next().await;
                info!(signal = name, "ignoring signal because shutdown is already in progress");
            }
        });
    }
}

/// A state change to report to systemd.
#[derive(Clone, Copy, Debug)]
pub enum ServiceState {
    /// The node has joined its cluster and accepts requests.
    Ready,
    /// Graceful shutdown has started.
    Stopping,
}

/// Reports `state` to systemd, if `NOTIFY_SOCKET` is set. See sd_notify(3).
///
/// systemd considers a `Type=notify` service started only after [`ServiceState::Ready`]. This function does not block,
/// and only logs failures.
pub fn notify_systemd(state: ServiceState) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else {
        return;
    };
    let text = match state {
        ServiceState::Ready => "READY=1",
        ServiceState::Stopping => "STOPPING=1",
    };
    let send = || -> io::Result<usize> {
        let sender = UnixDatagram::unbound()?;
        sender.set_nonblocking(true)?;
        sender.send_to_addr(text.as_bytes(), &platform::parse_socket_address(&socket)?)
    };
    if let Err(error) = send() {
        warn!(%error, socket = %socket.display(), text, "could not notify systemd (NOTIFY_SOCKET)");
    }
}

/// Returns the process's command line, including the program name, with secrets redacted. Redaction is needed because
/// the command line appears in the log, whose readers may not be authorized to see the secrets.
/// Invalid UTF-8 is replaced with U+FFFD.
pub fn redacted_command_line() -> Vec<String> {
    let args = std::env::args_os().map(|arg| arg.to_string_lossy().into_owned());
    args.map(|arg| common::secrets::hide_secrets(&arg, [&arg])).collect()
}
