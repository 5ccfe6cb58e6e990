//! Advances WAL checkpoints while no write does, because the apply thread otherwise runs them only between batches.

use std::sync::Arc;
use std::time::Duration;

use apply::Applier;
use apply::read_pause::ReadLength;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tracing::warn;

use crate::database::Databases;
use crate::error::error_chain;
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::node::components::Components;
use crate::node::disk_space::DiskSpace;
use crate::state::NodeState;

/// When free disk space is less than this many bytes above the watermark, the WAL is kept as small as possible.
const WAL_HEADROOM_BYTES: u64 = 16 * 1024 * 1024;

/// How often a checkpoint is attempted while it delays new reads.
const PAUSE_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// How long a write waits for the disk space of the WAL. This is enough for several pauses.
const RECLAIM_WAIT_MAX: Duration = Duration::from_secs(5);
const RECLAIM_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Wakes the apply thread to finish a WAL checkpoint.
#[derive(Clone)]
pub(super) struct Checkpoints {
    executor: Executor,
    databases: Arc<Databases>,
    disk_space: Arc<DiskSpace>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    closing: watch::Receiver<bool>,
}

impl Checkpoints {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            executor: components.executor.clone(),
            databases: components.databases.clone(),
            disk_space: components.disk_space.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            closing: components.closing.clone(),
        }
    }

    /// Delays a read that is about to take its snapshot, if a checkpoint is waiting for the open reads to finish (see
    /// [`apply::read_pause`]). Returns the delay, which leaves the read at least half of its `request_timeout`.
    pub(super) async fn wait_for_read_pause(&self, length: ReadLength, request_timeout: Duration) -> Duration {
        let pause = self.databases.read_pause();
        if !pause.delays(length) {
            return Duration::ZERO;
        }
        if pause.add_waiter() {
            // The last open read may end without a write, in which case nothing wakes the apply thread. Use a
            // task, because the error of a checkpoint must not be lost if this request is canceled (invariant D5).
            let checkpoints = self.clone();
            tokio::spawn(async move {
                let databases = &checkpoints.databases;
                let quarantine = &checkpoints.health.quarantine;
                while databases.read_pause().is_active() && !quarantine.is_active() {
                    let has_open_reads = databases.forks().has_open_snapshots() || databases.readers().has_leases();
                    if !has_open_reads || databases.read_pause().is_cancellation_due() {
                        checkpoints.finish().await;
                    }
                    tokio::time::sleep(PAUSE_POLL_INTERVAL).await;
                }
            });
        }
        let started_at = Instant::now();
        // The read proceeds in either case. The box keeps this future small for the reads that do not wait.
        let _ = Box::pin(timeout(request_timeout / 2, pause.wait(length))).await;
        started_at.elapsed()
    }

    /// Waits until the WAL has released the disk space that reads have made it use; see [`Applier::reclaim_wal`].
    pub(super) async fn reclaim_wal(&self) {
        let started_at = Instant::now();
        while started_at.elapsed() < RECLAIM_WAIT_MAX && !self.health.is_quarantined() {
            self.finish().await;
            if !matches!(self.executor.run(Applier::reclaim_wal).await, Ok(true)) {
                return;
            }
            tokio::time::sleep(RECLAIM_POLL_INTERVAL).await;
        }
    }

    /// Lets the apply thread finish checkpoints and delete obsolete staging files between batches.
    pub(super) async fn finish(&self) {
        let headroom_bytes = if self.state.apply_wait.is_disk_full() {
            0
        } else {
            self.disk_space.headroom_bytes()
        };
        let budget = self.databases.budget.clone();
        let advance = move |applier: &mut Applier| {
            applier.check_outside_readers();
            applier.set_disk_space_low(headroom_bytes < WAL_HEADROOM_BYTES);
            applier.set_wal_budget(budget.wal_budget(applier.database().writer().wal().bytes(), headroom_bytes));
            applier.remove_obsolete_loads()?;
            applier.advance_checkpoint()
        };
        self.run_or_stop(advance).await;
    }

    /// See [`Applier::request_wal_restart`].
    pub(super) async fn request_restart(&self) {
        // The next step of the checkpoint reports an apply thread that has stopped.
        self.executor.run(Applier::request_wal_restart).await.ok();
    }

    /// Copies the whole WAL into the database file, if pending commits and readers allow that.
    pub(super) async fn complete(&self) {
        if self.may_complete() {
            self.run_or_stop(Applier::complete_checkpoint).await;
        }
    }

    /// Like [`Self::complete`], so that the file of a stopped node has all of its data. Raft must have stopped.
    pub(super) async fn complete_at_shutdown(&self) {
        let complete = |applier: &mut Applier| {
            applier.discard_pending_commits()?;
            applier.complete_checkpoint()
        };
        if !self.may_complete() || self.run_or_stop(complete).await != Some(true) {
            warn!("stopping without a complete checkpoint; db.sqlite lacks the latest writes without its WAL");
        }
    }

    /// Looks for a corrupt WAL frame that no query has read. The page checksums report the result. Returns false if the
    /// WAL was not read, because the node is stopping.
    pub(super) async fn verify_wal(&self) -> bool {
        let verify = |applier: &mut Applier| Ok(applier.database().writer().wal().detect_corruption());
        self.run_or_stop(verify).await.is_some()
    }

    /// Returns false if the node is quarantined or corrupt, or has stopped itself. Its files may then be needed as they
    /// are. A corrupt WAL is the exception: a checkpoint can remove a replaced frame at which the next startup would fail.
    fn may_complete(&self) -> bool {
        let has_corrupt_frame = self.databases.checksums().get().has_corrupt_frame();
        !self.health.is_quarantined()
            && (has_corrupt_frame || self.health.describe_corruption().is_none())
            && self.state.stopped.borrow().is_none()
    }

    /// Runs a step of a checkpoint on the apply thread, and stops the node if it fails (invariant D5).
    async fn run_or_stop<T: Send + 'static>(
        &self,
        step: impl FnOnce(&mut Applier) -> Result<T, sqlite::Error> + Send + 'static,
    ) -> Option<T> {
        match self.executor.run(step).await {
            Ok(Ok(value)) => return Some(value),
            Ok(Err(error)) => {
                self.state.stop(format!("checkpoint failed: {}", error_chain(&error)));
            }
            // Outside of shutdown, an executor error means that the apply thread has crashed and no further entries can
            // be applied.
            Err(error) if !*self.closing.borrow() => self.state.stop(error_chain(&error)),
            Err(_) => {}
        }
        None
    }
}
