//! Compacts the log before it uses up the node's disk space or memory.
//!
//! After a [snapshot](super::snapshots), the log normally keeps up to 256 MB of applied entries for slow followers and
//! for the log archive. That would fill a small volume even under a tiny database. The node therefore also purges
//! according to what it can afford; [`plan`] has the rules. A write that needs the space waits for the purge instead of
//! failing.
//!
//! Invariants:
//!
//! * These purges take the same path as all others, so the entries are durable in the database first (invariant D6), and
//!   the entries that follow a running database transfer stay for as long as the disk budget allows.
//! * An entry that the log archive may still need is discarded for disk space only if the archive makes no progress. That
//!   is reported as a problem.

mod plan;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use memory::{Reservation, Share};
use net::BoxFuture;
use parking_lot::Mutex;
use raft_log::{INDEX_BYTES_PER_RECORD, Log};
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::config::Config;
use crate::database::Databases;
use crate::environment::Runner;
use crate::error::Error;
use crate::health::ReplicaHealth;
use crate::node::checkpoints::Checkpoints;
use crate::node::components::Components;
use crate::node::disk_space::{DiskSpace, ReclaimableSpace};
use crate::node::log_space::plan::{CompactionGoal, CompactionPlan, LogResources};
use crate::node::snapshots::Snapshots;
use crate::problems::{Finding, ProblemKind, ProblemList};
use crate::raft::replication::compaction::LogCompaction;
use crate::state::NodeState;

/// The log's index may use this fraction of the memory limit.
const INDEX_MEMORY_DIVISOR: usize = 16;

/// A snapshot may have to write a small file, and the node stops if that fails.
const SNAPSHOT_FREE_BYTES_MIN: u64 = 1024 * 1024;

/// How long the log archive may be neither uploading nor advancing before the node discards unarchived entries.
const ARCHIVE_IDLE_MAX: Duration = Duration::from_secs(3);
const ARCHIVE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long a node waits for a purge while it can still accept other writes. Raft postpones the purge for as long as it
/// sends the entries to a slow follower.
const OPTIONAL_RELEASE_WAIT_MAX: Duration = Duration::from_secs(3);
const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Limits the disk space and the memory of one node's log.
pub(crate) struct LogSpace {
    config: Arc<Config>,
    log: Log,
    snapshots: Snapshots,
    checkpoints: Checkpoints,
    compaction: Arc<LogCompaction>,
    databases: Arc<Databases>,
    disk_space: Arc<DiskSpace>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    problems: ProblemList,
    runner: Runner,
    index_memory: Mutex<Reservation>,
    /// The highest index through which [`Self::release_disk_space`] has tried to purge. A write does not wait for
    /// the same purge twice.
    attempted_through: AtomicU64,
    /// The last index of the newest full segment when an upload was last requested. This limits the rate of requests
    /// while the archive is failing.
    upload_requested_through: AtomicU64,
}

impl LogSpace {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            config: components.config.clone(),
            log: components.log.clone(),
            snapshots: Snapshots::new(components),
            checkpoints: Checkpoints::new(components),
            compaction: components.consensus.compaction.clone(),
            databases: components.databases.clone(),
            disk_space: components.disk_space.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            problems: components.problems.clone(),
            runner: components.environment.runner,
            index_memory: Mutex::new(Reservation::new(Share::Caches)),
            attempted_through: AtomicU64::new(0),
            upload_requested_through: AtomicU64::new(0),
        }
    }

    /// Counts the log's index toward the memory limit, and compacts the log if it is too large. Called several times per
    /// second.
    pub(super) async fn review(&self) -> Result<(), Error> {
        let resources = self.observe();
        self.index_memory.lock().resize(resources.usage.index_bytes);
        if let Some(newest) = resources.usage.full_segments.last()
            && resources.needs_upload()
            && self.upload_requested_through.swap(newest.last_index, Ordering::Relaxed) != newest.last_index
        {
            self.state.archive_upload.notify_one();
        }
        if resources.plan(CompactionGoal::Routine) != CompactionPlan::default() {
            self.wait_for_archive().await?;
            self.compact(CompactionGoal::Routine).await?;
        }
        Ok(())
    }

    /// Makes the log as small as possible, and waits until the file system has the space.
    pub(super) async fn release_disk_space(&self) -> Result<(), Error> {
        self.wait_for_archive().await?;
        let planned = self.observe().plan(CompactionGoal::Minimal).purge_through;
        self.attempted_through.fetch_max(planned, Ordering::Relaxed);
        let through = match self.compact(CompactionGoal::Minimal).await {
            // This purge was the first to find the corrupt frame, so the node now needs its whole log.
            Err(Error::CorruptWal) => return Ok(()),
            compacted => compacted?,
        };
        let started_at = Instant::now();
        while started_at.elapsed() < self.release_wait_max() && !self.needs_whole_log() {
            sleep(RELEASE_POLL_INTERVAL).await;
            self.snapshots.continue_purge().await?;
            let resources = self.measure().await?;
            // The disk budget soon cancels a transfer that retains the log on a full disk.
            let is_retained = self.compaction.outgoing.purged_through() < through && !self.disk_space.is_full();
            let oldest = resources.usage.full_segments.first();
            if resources.plan(CompactionGoal::Minimal).deletes_spares {
                self.log.delete_spare_segments();
            } else if is_retained || oldest.is_none_or(|segment| segment.last_index > through) {
                break;
            }
        }
        Ok(())
    }

    fn release_wait_max(&self) -> Duration {
        if self.disk_space.is_full() {
            self.config.progress_timeout()
        } else {
            OPTIONAL_RELEASE_WAIT_MAX
        }
    }

    /// Postpones the last resort for as long as the log archive makes progress. This slows writes down to its speed.
    ///
    /// A running upload counts as progress, but a retry does not, because a storage that hangs is always being retried.
    async fn wait_for_archive(&self) -> Result<(), Error> {
        let mut archived = None;
        let mut first_attempt = None;
        let mut advanced_at = Instant::now();
        while advanced_at.elapsed() < ARCHIVE_IDLE_MAX {
            let resources = self.measure().await?;
            if !resources.is_last_resort() {
                break;
            }
            if resources.archived != archived {
                archived = resources.archived;
                first_attempt = None;
                advanced_at = Instant::now();
                self.state.archive_upload.notify_one();
            }
            if let Some(attempt) = self.find_upload_attempt()
                && attempt == *first_attempt.get_or_insert(attempt)
            {
                advanced_at = Instant::now();
            }
            sleep(ARCHIVE_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns the attempt number of the upload that is running on this node or on a peer, i.e. on the leader.
    fn find_upload_attempt(&self) -> Option<u64> {
        let peers = self.health.peers();
        let reported = peers.reports.values().find_map(|report| report.upload_attempt);
        self.state.running_upload.attempt().or(reported)
    }

    /// Starts to compact the log, and returns the index through which it will be purged.
    async fn compact(&self, goal: CompactionGoal) -> Result<u64, Error> {
        let plan = self.measure().await?.plan(goal);
        if plan.deletes_spares {
            self.log.delete_spare_segments();
        }
        if self.needs_whole_log() {
            return Ok(0);
        }
        let mut through = self.snapshots.purge_covered(plan.purge_through).await?;
        // Raft takes no snapshot while it waits for an entry to be applied.
        let can_snapshot =
            self.state.apply_wait.reason().is_none() && self.disk_space.free_bytes() >= SNAPSHOT_FREE_BYTES_MIN;
        if through < plan.purge_through && can_snapshot {
            self.snapshots.ensure_snapshot(plan.purge_through).await?;
            through = self.snapshots.purge_covered(plan.purge_through).await?;
        }
        if let Some(archived) = self.archived_index()
            && through > archived
        {
            let description = format!(
                "the node was short of disk space or memory, and discarded its log through entry {through}, \
                 but the log archive is only known to contain entry {archived}"
            );
            self.problems
                .report_incident(Finding::new(ProblemKind::UnarchivedLogDiscarded, description));
        }
        Ok(through)
    }

    /// Like [`Self::observe`], with the current free space.
    async fn measure(&self) -> Result<LogResources, Error> {
        // Observe the log first. A segment that is deleted in between is then counted twice, instead of being missed,
        // which could make the disk look so full that unarchived entries are discarded.
        let mut resources = self.observe();
        let disk_space = self.disk_space.clone();
        self.runner.run_blocking(move || disk_space.update()).await?;
        resources.free_bytes = self.disk_space.free_bytes();
        Ok(resources)
    }

    /// Returns the state of the log, and the free space as last measured.
    fn observe(&self) -> LogResources {
        let log = self.log.status();
        LogResources {
            usage: self.log.usage(),
            free_bytes: self.disk_space.free_bytes(),
            watermark_bytes: self.config.disk_watermark,
            entries_max: (memory::limit() / INDEX_MEMORY_DIVISOR / INDEX_BYTES_PER_RECORD) as u64,
            purged: log.purged.map_or(0, |at| at.index),
            applied: if self.needs_whole_log() {
                0
            } else {
                // A received database is ahead of the log until Raft has purged the log.
                log.last.map_or(0, |at| at.index).min(*self.state.applied.borrow())
            },
            archived: self.archived_index(),
        }
    }

    /// Returns whether the database cannot replace any entry, because the node is quarantined or its WAL is corrupt. A
    /// full disk then rejects writes.
    fn needs_whole_log(&self) -> bool {
        self.health.is_quarantined() || self.snapshots.check_can_purge().is_err()
    }

    /// Returns the index through which the log archive is known to be complete, or `None` if archiving is disabled.
    fn archived_index(&self) -> Option<u64> {
        if self.config.retained_log_bytes == 0 {
            return None;
        }
        let peers = self.health.peers();
        let reported = peers.reports.values().map(|report| report.archived).max().unwrap_or(0);
        Some(reported.max(self.state.archived_index.fetch_max(reported, Ordering::Relaxed)))
    }

    fn can_compact(&self) -> bool {
        let plan = self.observe().plan(CompactionGoal::Minimal);
        plan.purge_through > self.attempted_through.load(Ordering::Relaxed) || plan.deletes_spares
    }

    /// Releases the space of the log or, if there is none, that of the database from before the last repair.
    async fn release_space_for_write(&self) -> Result<(), Error> {
        if !self.can_compact() && self.can_make_room() {
            let databases = self.databases.clone();
            self.runner.run_blocking(move || databases.discard_kept()).await?;
        }
        self.release_disk_space().await
    }
}

impl ReclaimableSpace for LogSpace {
    fn can_make_room(&self) -> bool {
        self.can_compact() || self.databases.kept_bytes() > 0 && !self.databases.budget.has_large_queries()
    }

    fn headroom_after_compaction(&self) -> u64 {
        self.observe().headroom_after_compaction()
    }

    fn reclaim_wal(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.checkpoints.reclaim_wal())
    }

    fn make_room(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Err(error) = self.release_space_for_write().await {
                // The write runs again, and reports either the full disk or that this node has stopped.
                debug!(%error, "could not compact the log");
            }
        })
    }
}
