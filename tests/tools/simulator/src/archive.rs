//! Checks point-in-time recovery (PITR): archives the leader's log while faults are injected, and restores the archive
//! to earlier log indexes and times.
//!
//! ```text
//!  leader ──► base backup + log segments ──► replay to an index or a time ──► same content hash?
//!         └─► sampled content hashes ────────────────────────────────────────┘
//! ```
//!
//! The archive must stay valid across leader crashes and failovers. Object storage is tested separately, in the
//! `backup` crate. After injected corruption or an override, the content at earlier indexes is ambiguous, but
//! archiving continues. At the end of every run, the archive must restore the content of the healed cluster.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use sqlite::QueryCancelToken;
use store::environment::Runner;
use store::history::{Point, TimelineId, TimelineTree};
use store::node::archive::{
    ArchiveReplay, ArchiveSegment, ArchivedEntry, MonotonicRange, NextSegment, RecoveryTarget, ReplayChecks, ReplayStop,
};
use store::node::backup::BackupKind;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::differences::monitor;
use crate::machine::RunningNode;
use crate::plan::SimWorkload;
use crate::rng::SeededRng;
use crate::world::World;

/// Target size of an archive segment. The size is small enough to produce several segments per second.
const SEGMENT_BYTES: usize = 8 * 1024;

/// About one in this many polls of the leader is followed by a point-in-time recovery. Recoveries are kept rare because
/// each one replays the archive from its base backup.
const RESTORE_ONE_IN: u64 = 12;

/// How long one poll waits for the leader to begin a timeline or to discard a load.
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(5);

/// Delay between attempts to complete the archive at the end of a run.
const FINAL_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// An in-memory log archive: base backups, and the log entries that follow the first one without a gap.
#[derive(Default)]
pub struct Archive {
    tree: TimelineTree,
    /// The contents of the database files, oldest first.
    base_backups: Vec<Upload<Vec<u8>>>,
    /// The highest write timestamp since timestamps last jumped backward (a clock regression), in microseconds since
    /// the Unix epoch.
    latest_us: i64,
    /// The indexes of the writes at which timestamps jump backward.
    clock_regressions: Vec<u64>,
    segments: Vec<Upload<ArchiveSegment>>,
    /// Sampled pairs of a log index and a node's content hash at that index.
    samples: Vec<(u64, u64)>,
}

/// An object in the archive.
struct Upload<T> {
    content: T,
    /// The state after the object's last entry.
    point: Point,
    /// If corruption had been injected by the time of the upload, the identity of the uploading node and
    /// its number of resyncs.
    exposure: Option<(u64, u64)>,
}

impl<T> Upload<T> {
    fn new(content: T, point: Point, world: &World, leader: &RunningNode) -> Self {
        let status = leader.node.status();
        let exposure = world
            .was_corrupted()
            .then_some((status.peer.id.0, status.health.resyncs));
        Self {
            content,
            point,
            exposure,
        }
    }
}

/// Which uploads a restore does not rely on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Distrust {
    /// The uploads that the cluster has marked as suspect, as in an unattended restore.
    Marked,
    /// Also the uploads that may contain a divergence which the cluster never detected, e.g. because the node lost its
    /// disk first. An operator has to override the mismatch in that case. This excuses no node that has resynced since.
    Undetected,
}

/// Maintains and checks a log archive until the fault phase ends. Returns `None` if the run does not archive.
pub async fn run(world: Arc<World>) -> Option<Archive> {
    // Skip mutation runs, in which the history checkers must detect the bug without this check. Also skip oracle runs,
    // because the oracle already replays the whole log.
    if !world.plan.has_all_safeguards || world.plan.workload == SimWorkload::Oracle {
        return None;
    }
    let mut rng = SeededRng::new(world.plan.seed, "archive");
    let mut archive = Archive::default();
    loop {
        sleep(rng.millis(100, 1_500)).await;
        if !world.is_fault_phase() {
            return Some(archive);
        }
        let Some((_, leader)) = world.leader() else { continue };
        let sample = archive.catch_up(&world, &leader).await;
        monitor::observe_cluster(&world);
        if world.was_corrupted() || world.difference_monitor.override_count() > 0 {
            continue;
        }
        archive.samples.extend(sample);
        if rng.one_in(RESTORE_ONE_IN) && !archive.samples.is_empty() {
            let (index, hash) = *rng.pick(&archive.samples);
            match archive.restore(&world, RecoveryTarget::Index(index)) {
                Ok(restored) if restored == (index, hash) => world.counts.add("point-in-time restores by index"),
                Ok(restored) => world.fail(format!(
                    "restoring the archive to entry {index} produced (index, hash) {restored:x?} in hex, but the \
                     expected hash is {hash:x}"
                )),
                Err(error) => world.fail(format!("could not restore the archive to entry {index}: {error}")),
            }
            archive.check_restore_to_time(&world, index, hash);
        }
    }
}

/// Completes the archive that the task `archiver` returns, and checks that it restores the content of the healed cluster.
pub async fn check_final_restore(world: &World, archiver: JoinHandle<Option<Archive>>) {
    let mut archive = match archiver.await {
        Ok(Some(archive)) => archive,
        Ok(None) => return,
        Err(error) => return world.fail(format!("the archiver task failed: {error}")),
    };
    if world.is_all_corrupt() {
        return world.counts.add("final restores skipped because no copy is intact");
    }
    let expected = loop {
        if let Some((_, leader)) = world.leader() {
            // Only the node that has overridden remembers after a restart that the older backups lead to other rows.
            let members = leader.node.membership().members();
            let overriding = world.difference_monitor.last_overriding_node();
            if overriding.is_some_and(|id| members.iter().all(|member| member.peer.id != id)) {
                archive.start_over();
            }
            if let Some(sample) = archive.catch_up(world, &leader).await {
                break sample;
            }
            // An abandoned load blocks base backups. A failure is retried by the next attempt.
            let discarded = leader
                .node
                .loader()
                .discard_abandoned_loads(leader.node.applied(), PROPOSAL_TIMEOUT);
            discarded.await.ok();
        }
        sleep(FINAL_POLL_INTERVAL).await;
    };
    let Err(problem) = archive.check_trusted_base_backups(world, expected, Distrust::Marked) else {
        return world.counts.add("final restores");
    };
    match archive.check_trusted_base_backups(world, expected, Distrust::Undetected) {
        Ok(()) => world.counts.add("final restores that needed an override"),
        Err(_) => world.fail(format!(
            "could not restore the archive at the end of the run: {problem}"
        )),
    }
}

impl Archive {
    /// Archives the leader's newly applied entries, and takes a base backup if one is needed. Returns a log index that
    /// can be restored and the leader's content hash at that index, or `None` if a later poll has to continue.
    async fn catch_up(&mut self, world: &World, leader: &RunningNode) -> Option<(u64, u64)> {
        let node = &leader.node;
        let lineage = timeout(PROPOSAL_TIMEOUT, node.archive().ensure_timeline())
            .await
            .ok()?
            .ok()?;
        if !leader.process.is_alive() {
            return None;
        }
        let head = Point::from(lineage.head()?);
        let is_first = self.tree.timeline(TimelineId(lineage.timelines.first()?.id)).is_none();
        self.tree.add_lineage(&lineage);
        // A recovery from quorum loss can discard archived entries.
        if self.end().is_some_and(|end| !self.tree.log(head).contains(end)) {
            self.start_over();
        }
        if is_first && self.base_backups.is_empty() {
            self.base_backups
                .extend(build_initial_backup(world, leader, head).await);
        }
        if self.base_backups.is_empty() {
            self.take_base_backup(world, leader)?;
        }
        self.archive_new_entries(world, leader).await?;
        let unreproduced_index = node.backups().unreproduced_index().unwrap_or(0);
        if self.base_backups.last()?.point.index < lineage.last_repair_index().max(unreproduced_index) {
            self.take_base_backup(world, leader)?;
        }
        let content = node.integrity().content_hash().await.ok()?;
        let archived = self.base_backups.last()?.point.index..=self.end()?.index;
        (leader.process.is_alive() && archived.contains(&content.index)).then_some((content.index, content.hash))
    }

    /// Returns the state up to which the log is archived.
    fn end(&self) -> Option<Point> {
        let last = self.segments.last().map(|segment| segment.point);
        last.or(self.base_backups.first().map(|base| base.point))
    }

    fn start_over(&mut self) {
        *self = Self {
            tree: std::mem::take(&mut self.tree),
            ..Self::default()
        };
    }

    /// Returns `None` if a load is in progress or the node is crashing.
    fn take_base_backup(&mut self, world: &World, leader: &RunningNode) -> Option<()> {
        let begun = leader
            .node
            .backups()
            .begin_backup(&BackupKind::Archive, &QueryCancelToken::new())
            .ok()?;
        let point = begun.revision.point()?;
        let clock_us = begun.revision.clock_us;
        let mut bytes = Vec::new();
        let written = begun.write(&mut |chunk| {
            bytes.extend_from_slice(chunk.as_ref());
            ControlFlow::Continue(())
        });
        if written.is_err() || !leader.process.is_alive() {
            return None;
        }
        if self.base_backups.is_empty() {
            self.latest_us = clock_us;
        }
        self.base_backups.push(Upload::new(bytes, point, world, leader));
        Some(())
    }

    /// Returns `None` unless all applied entries have been archived.
    async fn archive_new_entries(&mut self, world: &World, leader: &RunningNode) -> Option<()> {
        loop {
            let following = leader
                .node
                .archive()
                .read_segment_after(self.end()?.index, SEGMENT_BYTES)
                .await;
            if !leader.process.is_alive() {
                return None;
            }
            match following.ok()? {
                NextSegment::UpToDate => return Some(()),
                NextSegment::Segment(mut segment) => {
                    let (start_us, end_us) = segment.truncate_at_clock_regression(self.latest_us).ok()?;
                    let (first, index) = segment.range();
                    let timeline = self.tree.timeline(TimelineId(segment.timeline))?.id;
                    let point = Point { timeline, index };
                    self.clock_regressions
                        .extend((start_us < self.latest_us).then_some(first));
                    self.latest_us = end_us;
                    self.segments.push(Upload::new(segment, point, world, leader));
                }
                NextSegment::Gap => {
                    self.start_over();
                    return None;
                }
            }
        }
    }

    fn is_trusted<T>(&self, world: &World, upload: &Upload<T>, distrust: Distrust) -> bool {
        let has_resynced = |(node, resyncs)| {
            let mut statuses = world.machines.iter().filter_map(|it| Some(it.running()?.node.status()));
            statuses.any(|status| status.peer.id.0 == node && status.health.resyncs > resyncs)
        };
        let may_be_wrong = distrust == Distrust::Undetected && upload.exposure.is_some_and(|it| !has_resynced(it));
        !self.tree.is_suspect(upload.point) && !may_be_wrong
    }

    /// Checks that replays from the first and from the last trusted base backup produce `expected`, which is a log index
    /// and a content hash. After an override, a replay may be rejected unless it starts at the last backup.
    fn check_trusted_base_backups(
        &self,
        world: &World,
        expected: (u64, u64),
        distrust: Distrust,
    ) -> Result<(), String> {
        let mut trusted = self
            .base_backups
            .iter()
            .filter(|base| self.is_trusted(world, base, distrust));
        let ends = [trusted.next(), trusted.next_back()];
        if distrust == Distrust::Marked && ends[0].is_none() {
            return Err("every base backup is suspect".to_owned());
        }
        let last_index = ends.iter().flatten().map(|base| base.point.index).max();
        for base in ends.into_iter().flatten() {
            let restored = self.replay(world, base, RecoveryTarget::Index(expected.0), distrust);
            let may_be_refused = world.difference_monitor.override_count() > 0 && Some(base.point.index) != last_index;
            if may_be_refused && restored.is_err() {
                world.counts.add("restores refused after an override");
                continue;
            }
            if restored.as_ref().ok() != Some(&expected) {
                let index = base.point.index;
                return Err(format!(
                    "the replay from entry {index} gave {restored:x?}, expected {expected:x?}"
                ));
            }
        }
        Ok(())
    }

    /// Picks a time at which `index` was the last entry, restores the archive to that time, and checks that the content
    /// hash is `hash`. The restore must work even if a leader's clock was wrong before or after that time.
    fn check_restore_to_time(&self, world: &World, index: u64, hash: u64) {
        let regressions = self.clock_regressions.iter().copied();
        let range = MonotonicRange {
            first: regressions.clone().rfind(|first| *first <= index).unwrap_or(0),
            end: regressions.clone().find(|end| *end > index).unwrap_or(u64::MAX),
        };
        let Some(time_us) = self.recovery_time_for_index(index, range) else {
            return;
        };
        match self.restore(world, RecoveryTarget::TimeIn(time_us, range)) {
            Ok((last, restored)) if last >= index && restored == hash => {
                world.counts.add("point-in-time restores by time")
            }
            Ok(restored) => world.fail(format!(
                "restoring the archive to time {time_us} produced {restored:x?}, expected {hash:x} from entry {index}"
            )),
            Err(error) => world.fail(format!("could not restore the archive to time {time_us}: {error}")),
        }
    }

    /// Returns a time at which `index` was the last entry: the highest write timestamp between the preceding clock
    /// regression and `index`. Returns `None` if there is no such write, or if a restore to that time would also
    /// include the next write.
    fn recovery_time_for_index(&self, index: u64, range: MonotonicRange) -> Option<i64> {
        let proposed = |entry: &ArchivedEntry| Some((entry.index, entry.describe().ok()?.time_us?));
        let entries = self.segments.iter().flat_map(|segment| &segment.content.entries);
        let (before, after): (Vec<_>, Vec<_>) = entries.filter_map(proposed).partition(|(at, _)| *at <= index);
        let since = before.iter().filter(|(at, _)| *at >= range.first);
        let time_us = since.map(|(_, time_us)| *time_us).max()?;
        let is_last = after
            .first()
            .is_none_or(|(next, next_us)| *next_us > time_us || *next == range.end);
        is_last.then_some(time_us)
    }

    /// Replays the archive from its first base backup up to `until`.
    fn restore(&self, world: &World, until: RecoveryTarget) -> Result<(u64, u64), store::Error> {
        self.replay(world, &self.base_backups[0], until, Distrust::Marked)
    }

    /// Replays the archive from `base` up to `until`, and returns the last applied index and the content hash.
    fn replay(
        &self,
        world: &World,
        base: &Upload<Vec<u8>>,
        until: RecoveryTarget,
        distrust: Distrust,
    ) -> Result<(u64, u64), store::Error> {
        let dir = world.scratch.join("archive");
        // Remove the files of the previous restore, if any.
        std::fs::remove_dir_all(&dir).ok();
        let file = dir.join("backup.sqlite");
        let made = std::fs::create_dir_all(&dir).and_then(|()| std::fs::write(&file, &base.content));
        made.map_err(|source| store::Error::Io {
            what: "save a base backup".to_owned(),
            source,
        })?;
        let mut replay = ArchiveReplay::begin(&dir, Vec::new(), Runner::Inline, &file)?;
        for upload in &self.segments {
            replay.checks = if self.is_trusted(world, upload, distrust) {
                ReplayChecks::All
            } else {
                ReplayChecks::LoggedResults
            };
            if replay.apply(&upload.content, until)? == ReplayStop::TargetReached {
                break;
            }
        }
        Ok((replay.index(), replay.content_hash()?))
    }
}

/// Builds the base backup at entry 0, as the archiver of a new cluster does, so that replays cover the entire log.
/// Returns `None` if the log has been compacted or the node is crashing.
async fn build_initial_backup(world: &World, leader: &RunningNode, head: Point) -> Option<Upload<Vec<u8>>> {
    let scratch = world.scratch.join("initial-backup");
    // Remove the files of an earlier attempt, if any.
    std::fs::remove_dir_all(&scratch).ok();
    std::fs::create_dir_all(&scratch).ok()?;
    let content = leader.node.archive().build_initial_backup(scratch).await.ok()??;
    leader.process.is_alive().then_some(Upload {
        content,
        point: Point { index: 0, ..head },
        exposure: None,
    })
}
