//! The files in the data directory of an open node: their disk usage, and closing them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use apply::read_pause::ReadLength;
use net::BoxFuture;
use parking_lot::Mutex;
use raft_log::Log;
use sqlite::storage::disk::SpaceFloor;
use sqlite::{QueryCancelToken, SnapshotLimits};
use tracing::warn;

use crate::database::Databases;
use crate::database::budget::DiskBudgetStatus;
use crate::database::spill::SpillFile;
use crate::environment::Runner;
use crate::error::Error;
use crate::executor::Executor;
use crate::node::backup::BackupSource;
use crate::node::checkpoints::Checkpoints;
use crate::node::components::Components;
use crate::node::disk_space::{DiskSpace, ReclaimableSpace};
use crate::node::log_space::LogSpace;
use crate::node::snapshots::Snapshots;
use crate::recovery::directory::DirectoryCheck;
use crate::recovery::identity::DirectoryLock;
use crate::state::NodeState;

/// The distance that a scratch directory keeps from the disk watermark. It allows for the bytes that SQLite appends
/// between two checks of the free space, and for the node's own writes in the meantime.
const SCRATCH_MARGIN_BYTES: u64 = 16 << 20;

/// What an open node owns exclusively, and releases at shutdown.
pub(super) struct Resources {
    /// The thread that writes and fsyncs the log, or `None` in the simulator.
    pub flush_thread: Option<JoinHandle<()>>,
    pub lock: DirectoryLock,
}

/// The log, the databases and the other files of a node.
pub struct Storage {
    pub(super) snapshots: Snapshots,
    pub(super) log_space: Arc<LogSpace>,
    pub(super) backups: BackupSource,
    pub(crate) executor: Executor,
    checkpoints: Checkpoints,
    log: Log,
    pub(crate) databases: Arc<Databases>,
    directory: Arc<DirectoryCheck>,
    dir: PathBuf,
    state: Arc<NodeState>,
    runner: Runner,
    disk_space: Arc<DiskSpace>,
    disk_watermark: u64,
    flush_thread: Mutex<Option<JoinHandle<()>>>,
    lock: Mutex<Option<DirectoryLock>>,
}

impl Storage {
    pub(super) fn new(components: &Components, resources: Resources) -> Self {
        Self {
            snapshots: Snapshots::new(components),
            log_space: Arc::new(LogSpace::new(components)),
            backups: BackupSource::new(components),
            executor: components.executor.clone(),
            checkpoints: Checkpoints::new(components),
            log: components.log.clone(),
            databases: components.databases.clone(),
            directory: components.directory.clone(),
            dir: components.config.dir.clone(),
            state: components.state.clone(),
            runner: components.environment.runner,
            disk_space: components.disk_space.clone(),
            disk_watermark: components.config.disk_watermark,
            flush_thread: Mutex::new(resources.flush_thread),
            lock: Mutex::new(Some(resources.lock)),
        }
    }

    /// Returns how much free disk space remained above the watermark at the last measurement, in bytes. The watermark is
    /// the minimum free space that is required to accept writes. This includes the space that the log releases as the
    /// disk fills up.
    pub fn disk_headroom_bytes(&self) -> u64 {
        self.log_space.headroom_after_compaction()
    }

    /// Returns the [headroom](Self::disk_headroom_bytes) if it is less than `needed_bytes`, or `None` if they fit.
    ///
    /// The last measurement can include the files of a task that has just finished, so insufficient space is confirmed
    /// with a new measurement, which blocks if the file system hangs.
    pub fn find_insufficient_headroom(&self, needed_bytes: u64) -> Option<u64> {
        if needed_bytes > self.disk_headroom_bytes() {
            self.disk_space.update();
        }
        let available_bytes = self.disk_headroom_bytes();
        (needed_bytes > available_bytes).then_some(available_bytes)
    }

    /// Measures the free disk space now. The last periodic measurement can precede e.g. the end of a load.
    pub async fn measure_free_space(&self) -> Result<(), Error> {
        let disk_space = self.disk_space.clone();
        self.runner.run_blocking(move || disk_space.update()).await
    }

    /// Returns whether the database uses `auto_vacuum`, which only a loaded SQLite file can have enabled.
    pub async fn uses_auto_vacuum(&self) -> Result<bool, Error> {
        let readers = self.databases.readers();
        let limits = SnapshotLimits {
            age_max: Duration::MAX,
            cancel: QueryCancelToken::new(),
        };
        let read = move || readers.pin_content(limits)?.uses_auto_vacuum();
        Ok(self.runner.run_blocking(read).await??)
    }

    /// Stops the files below `dir` from growing before the node has to reject writes, until the result is dropped.
    pub fn protect_watermark_from(&self, dir: &Path) -> SpaceFloor {
        SpaceFloor::install(dir, self.disk_watermark.saturating_add(SCRATCH_MARGIN_BYTES))
    }

    /// Releases as much of the log's disk space as possible, and waits for that. Keeps the entries that the database, a
    /// running database transfer or the log archive needs.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Stopped`] if this node has stopped.
    pub fn compact_log(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.log_space.release_disk_space())
    }

    /// Measures the disk space that transfers, backups and slow reads are using, and may use. Blocks if the file system
    /// hangs, and is therefore not part of [`Node::status`](super::Node::status).
    pub fn measure_disk_budget(&self) -> DiskBudgetStatus {
        self.databases.budget.status()
    }

    /// Waits while new reads of this `length` are paused so that the WAL can restart (invariant D10), but for at most
    /// half of `request_timeout`. Returns how long it has waited.
    pub async fn wait_for_read_pause(&self, length: ReadLength, request_timeout: Duration) -> Duration {
        self.checkpoints.wait_for_read_pause(length, request_timeout).await
    }

    /// Returns the database directory. It also contains the temporary files that buffer data for slow clients.
    pub fn database_dir(&self) -> PathBuf {
        self.databases.current().db_dir().to_owned()
    }

    /// Creates a temporary file that buffers a response for a slow client.
    pub fn create_spill_file(&self) -> io::Result<SpillFile> {
        SpillFile::create(self.databases.budget.claim_irrevocably())
    }

    /// Returns this node's SQLite extensions that are loaded from shared libraries.
    pub fn extensions(&self) -> Vec<sqlite::LocalExtension> {
        self.databases.extensions().present_extensions()
    }

    /// Returns where this node runs its blocking work.
    pub fn runner(&self) -> Runner {
        self.runner
    }

    /// Aborts all open transactions, which would otherwise keep the database open.
    pub(super) fn abort_forks(&self) {
        self.databases.forks().abort_before(u64::MAX);
    }

    /// Returns whether this node still has the lock on its data directory.
    #[cfg(test)]
    pub(crate) fn is_locked(&self) -> bool {
        self.lock.lock().is_some()
    }

    /// Makes the database durable, checkpoints it, closes all files and unlocks the data directory. Raft must have
    /// stopped.
    pub(super) async fn close(&self) {
        // A script can replace the directory and stop the node between two periodic checks.
        let directory = self.directory.clone();
        let _ = self.runner.run_blocking(move || directory.run()).await;
        // Only the first call distinguishes a failed fsync, which it records as the cause of the stop.
        let durable = match self.executor.sync_applied_urgently(&self.state).await {
            Ok(()) => self.executor.make_durable().await.map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        self.state.stop_after_failed_fsync(&self.dir);
        match durable {
            Ok(_) => self.checkpoints.complete_at_shutdown().await,
            Err(error) => {
                warn!(%error, "could not make the database durable; the log will be replayed at the next startup");
            }
        }
        self.executor.close().await;
        self.log.close();
        let flush_thread = self.flush_thread.lock().take();
        if let Some(flush_thread) = flush_thread {
            // The flush thread completes its pending writes before it exits. The data directory must stay locked
            // until then.
            let joined = self.runner.run_blocking(move || flush_thread.join()).await;
            if !matches!(joined, Ok(Ok(()))) {
                warn!("the log flush thread did not exit cleanly");
            }
        }
        // Wait until partially built databases have been cleaned up, because the next process builds its databases
        // in the same directories.
        self.databases.wait_for_pending_generations().await;
        drop(self.lock.lock().take());
    }
}
