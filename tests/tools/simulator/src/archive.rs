//! Checks point-in-time recovery (PITR): archives the leader's log while faults are injected, and restores the archive
//! to earlier log indexes and times.
//!
//! ```text
//!  leader ──► base backup + log segments ──► replay to an index or a time ──► same content hash?
//!         └─► sampled content hashes ────────────────────────────────────────┘
//! ```
//!
//! The archive must stay valid across leader crashes and failovers. Object storage is tested separately, in the
//! `backup` crate. The check stops once corruption or divergence has been injected, because the expected content is
//! then ambiguous.

use std::ops::ControlFlow;
use std::sync::Arc;

use sqlite::QueryCancelToken;
use store::Node;
use store::environment::Runner;
use store::node::archive::{
    ArchiveReplay, ArchiveSegment, ArchivedEntry, ClockRegression, MonotonicRange, NextSegment, RecoveryTarget,
    ReplayStop,
};
use store::node::backup::BackupKind;

use crate::clock::true_time_us;
use crate::machine::RunningNode;
use crate::plan::SimWorkload;
use crate::rng::SeededRng;
use crate::world::World;

/// Target size of an archive segment. The size is small enough to produce several segments per second.
const SEGMENT_BYTES: usize = 8 * 1024;

/// About one in this many polls of the leader is followed by a point-in-time recovery. Recoveries are kept rare because
/// each one replays the archive from its base backup.
const RESTORE_ONE_IN: u64 = 12;

/// An in-memory log archive: a base backup and the log entries that follow it.
struct Archive {
    cluster_id: u64,
    /// The log index of the last entry that the base backup includes, and the contents of the backup's database file.
    base_backup: (u64, Vec<u8>),
    /// The highest write timestamp since timestamps last jumped backward (a clock regression), in microseconds since
    /// the Unix epoch.
    latest_us: i64,
    segments: Vec<ArchiveSegment>,
    /// Sampled pairs of a log index and a node's content hash at that index.
    samples: Vec<(u64, u64)>,
}

/// Maintains and checks a log archive until the task is aborted.
pub async fn run(world: Arc<World>) {
    // Skip mutation runs, in which the history checkers must detect the bug without this check. Also skip oracle runs,
    // because the oracle already replays the whole log.
    if !world.plan.has_all_safeguards || world.plan.workload == SimWorkload::Oracle {
        return;
    }
    let mut rng = SeededRng::new(world.plan.seed, "archive");
    let mut archive = None;
    let mut is_first_archive = true;
    loop {
        tokio::time::sleep(rng.millis(100, 1_500)).await;
        if world.was_corrupted() {
            return;
        }
        let Some((_, leader)) = world.leader() else { continue };
        let current = match archive.take() {
            Some(current) => Some(current),
            None if std::mem::take(&mut is_first_archive) => start_from_initial_backup(&world, &leader).await,
            None => start_from_backup(&leader),
        };
        archive = match current {
            Some(current) => archive_new_entries(current, &leader).await,
            None => None,
        };
        if let Some(archive) = &archive
            && rng.one_in(RESTORE_ONE_IN)
            && !archive.samples.is_empty()
            && !world.was_corrupted()
        {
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

/// Starts an archive at entry 0, as the archiver of a new cluster does, so that replays cover the entire log. Returns
/// `None` if the log has been compacted or the node is crashing.
async fn start_from_initial_backup(world: &World, leader: &RunningNode) -> Option<Archive> {
    let scratch = world.scratch.join("initial-backup");
    std::fs::create_dir_all(&scratch).ok()?;
    let cluster_id = leader.node.status().cluster_id;
    let database = leader.node.build_initial_backup(scratch).await.ok()??;
    leader.process.is_alive().then_some(Archive {
        cluster_id,
        base_backup: (0, database),
        latest_us: 0,
        segments: Vec::new(),
        samples: Vec::new(),
    })
}

/// Starts an archive from a new base backup. Returns `None` if a load is in progress or the node is crashing.
fn start_from_backup(leader: &RunningNode) -> Option<Archive> {
    let mut bytes = Vec::new();
    let cancel = QueryCancelToken::new();
    let cluster_id = leader.node.status().cluster_id;
    let begun = leader.node.begin_backup(&BackupKind::Archive, &cancel).ok()?;
    let index = begun.revision.index;
    let latest_us = begun.revision.clock_us;
    let written = begun.write(&mut |chunk| {
        bytes.extend_from_slice(chunk.as_ref());
        ControlFlow::Continue(())
    });
    written.ok().filter(|()| leader.process.is_alive())?;
    Some(Archive {
        cluster_id,
        base_backup: (index, bytes),
        latest_us,
        segments: Vec::new(),
        samples: Vec::new(),
    })
}

/// Archives the leader's newly applied entries. Returns `None` if the archive cannot be continued, e.g. because the
/// leader belongs to a different cluster or there is a gap between the archive and the leader's log.
async fn archive_new_entries(mut archive: Archive, leader: &RunningNode) -> Option<Archive> {
    let node: &Node = &leader.node;
    if node.status().cluster_id != archive.cluster_id {
        return None;
    }
    loop {
        let last = archive
            .segments
            .last()
            .map_or(archive.base_backup.0, |segment| segment.range().1);
        let following = node.read_segment_after(last, SEGMENT_BYTES).await;
        if !leader.process.is_alive() {
            return Some(archive);
        }
        match following {
            Ok(NextSegment::Segment(mut segment)) => {
                archive.latest_us = segment
                    .record_clock_regressions(archive.clock_regressions(), archive.latest_us)
                    .ok()?;
                archive.segments.push(segment);
            }
            Ok(NextSegment::Gap) => return None,
            // There are no new entries to archive, or the leader could not read its log. A later poll continues from
            // the same point.
            Ok(NextSegment::UpToDate) | Err(_) => break,
        }
    }
    let last = archive
        .segments
        .last()
        .map_or(archive.base_backup.0, |segment| segment.range().1);
    if let Ok(content) = node.content_hash().await
        && leader.process.is_alive()
        && (archive.base_backup.0..=last).contains(&content.index)
    {
        archive.samples.push((content.index, content.hash));
    }
    Some(archive)
}

impl Archive {
    /// Returns the clock regressions: the log positions at which write timestamps jump backward.
    fn clock_regressions(&self) -> &[ClockRegression] {
        self.segments.last().map_or(&[], |segment| &segment.clock_regressions)
    }

    /// Picks a time at which `index` was the last entry, restores the archive to that time, and checks that the content
    /// hash is `hash`. The restore must work even if a leader's clock was wrong before or after that time.
    fn check_restore_to_time(&self, world: &World, index: u64, hash: u64) {
        let Some(time_us) = self.recovery_time_for_index(index) else {
            return;
        };
        let now_us = true_time_us(&world.trace);
        let contains_index = |range: &MonotonicRange| (range.first..range.end).contains(&index);
        let found = MonotonicRange::all_containing(time_us, self.clock_regressions(), now_us);
        let Some(range) = found.iter().find(|range| contains_index(range)) else {
            // `all_containing` omits ranges that appear to lie in the future. A valid range can look that way if the
            // leader's clock went wrong just after the write and the next leader's clock was behind. Fail only if the
            // range is still missing when the search ignores the current time.
            if !MonotonicRange::all_containing(time_us, self.clock_regressions(), i64::MAX)
                .iter()
                .any(contains_index)
            {
                world.fail(format!(
                    "the archive has no state for Unix time {time_us} (microseconds), at which entry {index} was \
                     written"
                ));
            }
            return;
        };
        match self.restore(world, RecoveryTarget::TimeIn(time_us, *range)) {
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
    fn recovery_time_for_index(&self, index: u64) -> Option<i64> {
        let regressions = self.clock_regressions();
        let first = regressions.iter().map(|step| step.index).rfind(|first| *first <= index);
        let proposed = |entry: &ArchivedEntry| Some((entry.index, entry.describe().ok()?.time_us?));
        let entries = self.segments.iter().flat_map(|segment| &segment.entries);
        let (before, after): (Vec<_>, Vec<_>) = entries.filter_map(proposed).partition(|(at, _)| *at <= index);
        let since = before.iter().filter(|(at, _)| Some(*at) >= first);
        let time_us = since.map(|(_, time_us)| *time_us).max()?;
        let is_last = after
            .first()
            .is_none_or(|(next, next_us)| *next_us > time_us || regressions.iter().any(|step| step.index == *next));
        is_last.then_some(time_us)
    }

    /// Restores the archive up to `until`, and returns the last applied index and the content hash.
    fn restore(&self, world: &World, until: RecoveryTarget) -> Result<(u64, u64), store::Error> {
        let dir = world.scratch.join("archive");
        // Remove the files of the previous restore, if any.
        std::fs::remove_dir_all(&dir).ok();
        let made = std::fs::create_dir_all(&dir);
        made.map_err(|source| store::Error::Io {
            what: "create a directory".to_owned(),
            source,
        })?;
        let mut replay = ArchiveReplay::begin(&dir, Vec::new(), Runner::Inline, &mut self.base_backup.1.as_slice())?;
        for segment in &self.segments {
            if replay.apply(segment, until)? == ReplayStop::TargetReached {
                break;
            }
        }
        Ok((replay.index(), replay.content_hash()?))
    }
}
