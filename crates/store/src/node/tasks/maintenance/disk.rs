//! The part of the maintenance loop that accesses the file system, or takes locks that are held during such an access.
//!
//! If the file system hangs, e.g. because a network volume is disconnected, so does every thread that accesses it. This
//! work therefore runs on another thread. The loop continues to check for problems and to log them, including
//! `disk_unresponsive`.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::environment::Runner;
use crate::node::Inner;
use crate::node::tasks::problem_checks::check_disk_usage;
use crate::node::tasks::retention;
use crate::problems::{ProblemKind, ProblemList, Reporter, Watchdog};

/// How long the loop waits for the work before it continues with the previous measurements.
const WAIT_TIME_MAX: Duration = Duration::from_millis(100);

/// When free disk space is less than this many bytes above the watermark, the oldest segments of the change log (the
/// captured row changes) are deleted so that writes can continue.
const CHANGES_HEADROOM_BYTES: u64 = 64 * 1024 * 1024;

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
pub(super) fn maintain(inner: &Inner, reporter: &Reporter) {
    // Check the free disk space on every iteration. At 100 MB/s, free space can fall below the watermark and run out
    // within a second.
    inner.disk_space.update();
    if inner.disk_space.headroom_bytes() < CHANGES_HEADROOM_BYTES && inner.changes.delete_oldest_segment() {
        inner.disk_space.update();
    }
    retention::review(inner, &inner.raft_node.status());
    inner.databases.readers().release_idle_snapshots();
    reporter.report(check_disk_usage(inner));
}
