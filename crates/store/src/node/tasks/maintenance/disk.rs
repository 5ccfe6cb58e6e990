//! The part of the maintenance loop that accesses the file system, or takes locks that are held during such an access.
//!
//! If the file system hangs, e.g. because a network volume is disconnected, so does every thread that accesses it. This
//! work therefore runs on another thread. The loop continues to check for problems and to log them, including
//! `disk_unresponsive`.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use apply::changes::ChangeLog;
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::debug;

use crate::database::Databases;
use crate::environment::Runner;
use crate::health::ReplicaHealth;
use crate::node::components::Components;
use crate::node::disk_space::{DiskSpace, ReclaimableSpace};
use crate::node::tasks::retention::Retention;
use crate::problems::{Finding, ProblemKind, ProblemList, Reporter, Watchdog};
use crate::recovery::directory::{DirectoryCheck, DirectoryState};
use crate::state::NodeState;

/// How long the loop waits for the work before it continues with the previous measurements.
const WAIT_TIME_MAX: Duration = Duration::from_millis(100);

/// When free disk space is less than this many bytes above the watermark, the oldest segments of the change log (the
/// captured row changes) are deleted so that writes can continue. The Raft log gives up its space first.
const CHANGES_HEADROOM_BYTES: u64 = 64 * 1024 * 1024;

/// How often the database's free pages are counted while the disk is full. Each count opens a connection.
const FREE_PAGES_INTERVAL: Duration = Duration::from_secs(1);

/// Runs one piece of blocking work at a time, and reports work that hangs.
pub(super) struct DiskWorker {
    runner: Runner,
    watchdog: Watchdog,
    reporter: Arc<Reporter>,
    running: Option<JoinHandle<()>>,
}

impl DiskWorker {
    pub(super) fn new(runner: Runner, problems: &ProblemList) -> Self {
        Self {
            runner,
            watchdog: problems.add_watchdog(ProblemKind::DiskUnresponsive, "accessing the data directory"),
            reporter: Arc::new(problems.add_reporter()),
            running: None,
        }
    }

    /// Starts `work` unless earlier work is still running, and then waits for at most [`WAIT_TIME_MAX`].
    pub(super) async fn run(&mut self, work: impl FnOnce(&Reporter) + Send + 'static) {
        if self.runner == Runner::Inline {
            return work(&self.reporter);
        }
        if self.running.as_ref().is_some_and(JoinHandle::is_finished) {
            self.running = None;
        }
        let task = self.running.get_or_insert_with(|| {
            self.watchdog.start();
            let reporter = self.reporter.clone();
            tokio::task::spawn_blocking(move || work(&reporter))
        });
        // The panic hook reports a panic of the work, and the next call starts over.
        if tokio::time::timeout(WAIT_TIME_MAX, task).await.is_ok() {
            self.running = None;
            self.watchdog.clear();
        }
    }
}

/// Measures the free disk space, and releases the space that is no longer needed.
pub(super) struct DiskCleanup {
    directory: Arc<DirectoryCheck>,
    disk_space: Arc<DiskSpace>,
    log_space: Arc<dyn ReclaimableSpace>,
    databases: Arc<Databases>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    changes: ChangeLog,
    retention: Retention,
    /// `None` unless the disk is full.
    free_pages_counted_at: Mutex<Option<Instant>>,
}

impl DiskCleanup {
    pub(super) fn new(components: &Components, log_space: Arc<dyn ReclaimableSpace>) -> Self {
        Self {
            directory: components.directory.clone(),
            disk_space: components.disk_space.clone(),
            log_space,
            databases: components.databases.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            changes: components.changes.clone(),
            retention: Retention::new(components),
            free_pages_counted_at: Mutex::default(),
        }
    }

    pub(super) fn run(&self, reporter: &Reporter) {
        // Check the free disk space on every iteration. At 100 MB/s, free space can fall below the watermark and run
        // out within a second.
        self.disk_space.update();
        if self.needs_space_of_kept_database() {
            self.databases.discard_kept();
            self.disk_space.update();
        }
        if self.log_space.headroom_after_compaction() < CHANGES_HEADROOM_BYTES && self.changes.delete_oldest_segment() {
            self.disk_space.update();
        }
        let budget = &self.databases.budget;
        budget.set_checkpoint_bytes(self.state.applier.wal_gauge().measure_checkpoint_bytes());
        if self.state.apply_wait.is_disk_full() {
            budget.cancel_large_queries();
        }
        self.retention.review();
        self.databases.readers().release_idle_snapshots();
        self.update_reusable_bytes();
        reporter.report(self.check_directory().into_iter().chain(self.check_disk_usage()));
    }

    /// Reports a data directory whose files are gone or replaced. The node can still use the files that it has open, so it keeps
    /// running: it may have the last readable copy of the data.
    fn check_directory(&self) -> Option<Finding> {
        let state = self.directory.run();
        self.health
            .is_directory_missing
            .store(state != DirectoryState::Intact, Ordering::Relaxed);
        self.directory.describe(state)
    }

    /// Counts the database's free pages if the disk is full.
    fn update_reusable_bytes(&self) {
        let mut counted_at = self.free_pages_counted_at.lock();
        // Without disk space for its log entry and its WAL frames, no write can reuse a page.
        if !self.disk_space.is_full() || !self.disk_space.fits_small_write(0, 0) {
            *counted_at = None;
            self.disk_space.set_reusable_bytes(0);
            return;
        }
        if counted_at.is_some_and(|at| at.elapsed() < FREE_PAGES_INTERVAL) {
            return;
        }
        *counted_at = Some(Instant::now());
        let bytes = self.databases.readers().measure_free_page_bytes();
        let bytes = bytes.inspect_err(|error| debug!(%error, "could not count the free pages"));
        self.disk_space.set_reusable_bytes(bytes.unwrap_or(0));
    }

    /// Returns whether to delete the database from before the last repair. A small one is kept for longer, because it
    /// would release little space. A quarantined node keeps it until a replacement is being received.
    fn needs_space_of_kept_database(&self) -> bool {
        let bytes = self.databases.kept_bytes();
        if bytes == 0 || self.health.is_quarantined() && !self.databases.jobs.is_receiving_database() {
            return false;
        }
        let is_low = self.log_space.headroom_after_compaction() < bytes.min(CHANGES_HEADROOM_BYTES);
        (is_low || self.state.apply_wait.is_disk_full()) && !self.databases.budget.has_large_queries()
    }

    /// Reports a WAL that cannot restart, and names the readers that have a snapshot open.
    fn check_wal(&self) -> Option<Finding> {
        let applier = &self.state.applier;
        // A quarantined node neither writes nor updates these flags.
        if self.health.is_quarantined() || !(applier.is_wal_pinned() || applier.is_wal_oversized()) {
            return None;
        }
        let mut holders = Vec::from_iter(self.databases.budget.list_wal_holders());
        if applier.is_wal_pinned() {
            holders.push("another process that has a read transaction open on db.sqlite");
        }
        if self.databases.forks().has_open_snapshots() {
            holders.push("an open transaction");
        }
        if self.databases.readers().has_leases() {
            holders.push("a running query");
        }
        if holders.is_empty() {
            holders.push("an unfinished checkpoint, which may lack disk space");
        }
        let description = format!(
            "every write grows the WAL, because it is held by {}",
            holders.join(" and ")
        );
        Some(Finding::new(ProblemKind::WalPinned, description))
    }

    /// Checks the WAL, the disk budget and the change log.
    fn check_disk_usage(&self) -> Vec<Finding> {
        let mut findings = Vec::from_iter(self.check_wal());
        if self.databases.budget.was_exceeded_recently() {
            let description = "a transfer or backup was canceled in the last 10 minutes";
            findings.push(Finding::new(ProblemKind::DiskBudgetExceeded, description));
        }
        if self.changes.has_delivery_backlog() {
            let description = "changes are kept beyond the size limit until CDC has delivered them";
            findings.push(Finding::new(ProblemKind::CdcBacklog, description));
        }
        findings
    }
}
