//! The half of the scheduler that uploads the Raft log, and compacts what it has uploaded.
//!
//! A new leader resumes where the stored log of its history ends. If the Raft log no longer has the next entry, the
//! leader requests an extra backup, and continues after it. Until a log has a backup from which it can be replayed, its
//! entries are held back, so that the newest stored state stays restorable. Such a wait is reported as a problem.
//!
//! A new cluster accepts writes without waiting for the storage. Its first backup is therefore the empty database at
//! entry 0, which is rebuilt from the log, so that even the first write can be found and undone.
//!
//! The node that began the last timeline uploads the remaining entries when its session ends, even if it is no longer the
//! leader. A successor needs a quorum to begin its own timeline, and has none if the whole cluster is stopping.

use std::time::{Duration, SystemTime};

use futures_util::{StreamExt, stream};
use store::history::{HistoryId, Point, TimelineId};
use store::node::LeaderTerm;
use store::node::archive::{ArchiveSegment, NextSegment, VerifiedContent};
use store::node::backup::Revision;
use store::problems::{Finding, ProblemKind, Reporter, Watchdog};
use tokio::time::{Instant, MissedTickBehavior};
use tracing::{info, warn};

use crate::catalog::CorruptObjects;
use crate::error::Error;
use crate::local_database::{create_scratch_dir, database_bytes, database_trust};
use crate::log::{Access, Log};
use crate::names::{Backup, BackupKind, Segment, Trust, identify_release};
use crate::planner::Planner;
use crate::repository::{ORDER_SAMPLE_OBJECTS, Settings, compress};
use crate::scheduler::session::{Cursor, DELETION_RETRY_DELAY, Notice, Session, View};
use crate::status::LogArchiveStatus;
use crate::timestamp::now_us;

/// Entries that change nothing are uploaded only with the next write or backup, or once there are this many.
const IDLE_ENTRIES_MAX: usize = 1000;

/// Small segments are compacted once the first is this old, or once there are this many.
const COMPACTION_AGE: Duration = Duration::from_secs(300);
const COMPACTION_COUNT: usize = 300;

/// An extra backup is due when the entries since the last backup are larger than both the database and this minimum,
/// which can be replayed within seconds.
const LOG_BYTES_MIN: u64 = 16 * 1024 * 1024;

/// How far the log has been archived.
#[derive(Clone, Copy)]
enum ArchiveState {
    /// The end of the stored log is unknown, or there is no state yet from which the log could start.
    Starting,
    /// The log is stored up to the cursor, and later entries may exist.
    Behind(Cursor),
    /// There is nothing to do until the catalog or the applied index changes.
    CaughtUp {
        cursor: Cursor,
        catalog_version: u64,
        applied_index: u64,
    },
}

impl ArchiveState {
    fn cursor(self) -> Option<Cursor> {
        match self {
            Self::Starting => None,
            Self::Behind(cursor) | Self::CaughtUp { cursor, .. } => Some(cursor),
        }
    }

    fn stored_index(self) -> Option<u64> {
        Some(self.cursor()?.index)
    }

    fn is_caught_up_with(self, view: &View, revision: &Revision) -> bool {
        match self {
            Self::CaughtUp {
                catalog_version,
                applied_index,
                ..
            } => catalog_version == view.version && applied_index == revision.index,
            Self::Starting | Self::Behind(_) => false,
        }
    }
}

/// The state of the stored log, according to the catalog.
#[derive(Clone, Copy, Default)]
struct Assessment {
    history: Option<HistoryId>,
    /// The index of the backup from which the entries after the cursor can be restored, if necessary with `--force`.
    base_index: Option<u64>,
    is_restorable: bool,
    /// Whether the next entries can be restored only once another backup has been stored.
    needs_backup: bool,
}

/// Contiguous segments of this leader that have not been compacted.
#[derive(Default)]
struct SmallSegments {
    /// Each segment with the time of its upload. Only an upload makes compaction due, so an idle cluster writes nothing.
    segments: Vec<(Segment, Instant)>,
    /// The revision of the last segment, and the hashes of all of them.
    revision: String,
    content_hashes: Vec<VerifiedContent>,
}

pub(super) struct LogUploader<'s> {
    session: &'s Session<'s>,
    /// The Raft term in which the session began.
    term: LeaderTerm<'s>,
    /// Number of segments that this session has uploaded.
    upload_count: usize,
    /// The timeline with which the log began after a restore, as long as the database records it.
    restore: Option<TimelineId>,
    state: ArchiveState,
    assessment: Assessment,
    small: SmallSegments,
    /// Compacted segments that could not be deleted.
    undeleted: Vec<Segment>,
    /// When their deletion was last attempted.
    deleted_at: Instant,
    /// Reports entries that cannot be restored until a backup has been stored.
    wait_reporter: Reporter,
    watchdog: &'s Watchdog,
}

impl<'s> LogUploader<'s> {
    pub fn new(session: &'s Session<'s>, term: LeaderTerm<'s>, watchdog: &'s Watchdog) -> Self {
        Self {
            session,
            term,
            upload_count: 0,
            restore: None,
            state: ArchiveState::Starting,
            assessment: Assessment::default(),
            small: SmallSegments::default(),
            undeleted: Vec::new(),
            deleted_at: Instant::now(),
            wait_reporter: session.node.monitor().problems().add_reporter(),
            watchdog,
        }
    }

    /// Uploads new entries every `delay` until the session stops, and then once more.
    pub async fn run(mut self, delay: Duration) {
        let mut stop = self.session.stop.clone();
        let mut ticks = tokio::time::interval(delay);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let is_last = tokio::select! {
                biased;
                _ = stop.changed() => true,
                _ = ticks.tick() => false,
                () = self.session.wake_log.notified() => false,
                () = self.session.node.archive().wait_for_upload_request() => false,
            };
            if is_last || !self.term.has_ended() {
                let error = self.tick().await.err().map(|error| error.to_string());
                match &error {
                    Some(error) if is_last => warn!(
                        error,
                        "could not archive the latest entries; the next leader will upload them"
                    ),
                    Some(error) => self.watchdog.record_failure(error),
                    None => self.watchdog.clear(),
                }
                let error = error.or_else(|| self.describe_failed_base());
                if let Some(error) = &error {
                    self.session.node.archive().report_upload(Err(error.clone()));
                }
                self.update_status(|status| status.error = error);
            }
            if is_last {
                return;
            }
        }
    }

    fn describe_failed_base(&self) -> Option<String> {
        let failure = self.session.find_notice(Notice::Failure)?;
        self.assessment
            .needs_backup
            .then(|| format!("the log archive needs a backup, which failed: {failure}"))
    }

    /// Reports the entries that `step` has held back, or has uploaded without a backup from which they can be replayed.
    fn report_wait(&self, step: &Step) {
        if !self.assessment.needs_backup {
            self.wait_reporter.report(None);
        } else if !matches!(step, Step::Reached(_)) {
            let location = self.session.repository().destination.describe();
            let description = format!("new writes cannot be restored until a backup has been stored at {location}");
            self.wait_reporter
                .report([Finding::new(ProblemKind::ArchiveWaiting, description)]);
        }
    }

    fn update_status(&self, change: impl FnOnce(&mut LogArchiveStatus)) {
        self.session
            .status
            .update(|status| change(status.archive.get_or_insert_default()));
    }

    async fn tick(&mut self) -> Result<(), Error> {
        let session = self.session;
        loop {
            let now = SystemTime::now();
            let revision = session.fetch_revision(self.watchdog).await?;
            let owns_timeline = self.owns_timeline(&revision);
            if !owns_timeline && self.term.has_ended() {
                return Ok(());
            }
            let mut view = session.lock(&revision).await?;
            if !session.is_used(&revision).await? {
                session.node.archive().report_upload(Ok(revision.index));
                return Ok(());
            }
            if !self.state.is_caught_up_with(&view, &revision) {
                let revision = if owns_timeline {
                    revision
                } else {
                    session.ensure_timeline(&mut view, revision).await?
                };
                let step = self.advance(&mut view, &revision).await?;
                self.report_wait(&step);
                self.state = match (step, self.state.cursor()) {
                    (Step::Continue, _) => continue,
                    (_, None) => ArchiveState::Starting,
                    (Step::Wait, Some(cursor)) => ArchiveState::Behind(cursor),
                    (Step::Reached(applied_index), Some(cursor)) => ArchiveState::CaughtUp {
                        cursor,
                        catalog_version: view.version,
                        applied_index,
                    },
                };
            }
            drop(view);
            self.publish_state(now);
            if !self.undeleted.is_empty() && self.deleted_at.elapsed() >= DELETION_RETRY_DELAY {
                self.remove_originals().await;
            }
            return self.compact_if_due(0).await;
        }
    }

    /// Returns whether the last timeline began in this session's term, which may have ended.
    fn owns_timeline(&self, revision: &Revision) -> bool {
        let last = revision.lineage.timelines.last();
        last.is_some_and(|last| last.node == self.session.node.peer().id.0 && last.term == self.term.number)
    }

    /// Updates the status. `checked_at` precedes the moment at which the applied index was read.
    fn publish_state(&self, checked_at: SystemTime) {
        self.update_status(|status| {
            status.history = self.assessment.history.map(|id| id.0);
            if let ArchiveState::CaughtUp { applied_index, .. } = self.state {
                self.session.node.archive().report_upload(Ok(applied_index));
                status.index = applied_index;
                status.restorable_until = Some(checked_at);
            } else {
                status.index = self.state.stored_index().unwrap_or(0);
            }
            if !self.assessment.is_restorable {
                status.restorable_until = None;
            }
        });
    }

    /// Uploads at most one segment.
    async fn advance(&mut self, view: &mut View, revision: &Revision) -> Result<Step, Error> {
        let restore = revision
            .lineage
            .timelines
            .iter()
            .rfind(|timeline| !timeline.continues_log());
        let restore = restore.map(|timeline| TimelineId(timeline.id));
        if matches!(self.state, ArchiveState::Starting) || self.restore != restore {
            self.state = self.resume(view, revision).await?;
            self.restore = restore;
            self.small = SmallSegments::default();
        }
        self.assess(view, revision);
        let Some(Cursor { index, clock_us }) = self.state.cursor() else {
            return Ok(self.skip_gap(view));
        };
        let archive = self.session.node.archive();
        let reading = archive.read_segment_after(index, self.segment_target_bytes());
        let segment = match self.watchdog.suspend_during(reading).await? {
            NextSegment::UpToDate => return Ok(Step::Reached(index)),
            NextSegment::Gap => return Ok(self.skip_gap(view)),
            NextSegment::Segment(segment) => segment,
        };
        if let (None, Some(end)) = (revision.point(), revision.lineage.head()) {
            return self
                .finish_timeline(view, revision, end.into(), clock_us, segment)
                .await;
        }
        // The timeline has ended since `revision` was fetched.
        if segment.timeline == 0 && self.owns_timeline(revision) {
            return Ok(Step::Continue);
        }
        let is_latest = segment.clock_us.is_some();
        // Another timeline has begun, which must be recorded first.
        if Some(TimelineId(segment.timeline)) != revision.point().map(|point| point.timeline) {
            return Ok(Step::Wait);
        }
        // The log must reach every backup, so that a restore can bypass that backup if it is corrupt.
        let is_optional = segment.entries.len() < IDLE_ENTRIES_MAX && self.assessment.base_index <= Some(index);
        if is_latest && is_optional && segment.is_idle() {
            return Ok(Step::Reached(segment.range().1));
        }
        // A backlog is uploaded even without a backup, or a long backup of a busy database would end in another gap.
        if is_latest && self.assessment.base_index.is_none() {
            return Ok(Step::Wait);
        }
        let last = segment.range().1;
        let uploaded = self.upload(view, clock_us, segment).await?;
        archive.record_stored(uploaded);
        self.assess(view, revision);
        self.check_listing_order().await?;
        Ok(if is_latest && uploaded == last {
            Step::Reached(last)
        } else {
            Step::Continue
        })
    }

    /// Uploads the entries of `segment` through `end`, where the next term has ended this session's timeline.
    async fn finish_timeline(
        &mut self,
        view: &mut View,
        revision: &Revision,
        end: Point,
        clock_us: i64,
        mut segment: ArchiveSegment,
    ) -> Result<Step, Error> {
        let is_last = segment.range().1 >= end.index;
        segment.truncate_after(end.index);
        segment.timeline = end.timeline.0;
        // An empty segment is idle too.
        if !self.owns_timeline(revision) || self.assessment.base_index.is_none() || (is_last && segment.is_idle()) {
            return Ok(Step::Wait);
        }
        let uploaded = self.upload(view, clock_us, segment).await?;
        self.session.node.archive().record_stored(uploaded);
        Ok(Step::Continue)
    }

    /// Lists the log after some of the first uploads. An empty bucket does not reveal its order, and the catalog may not
    /// be read again for an hour.
    async fn check_listing_order(&self) -> Result<(), Error> {
        let is_due = (2..=ORDER_SAMPLE_OBJECTS).contains(&self.upload_count) && self.upload_count.is_power_of_two();
        if is_due && self.session.stop.has_changed().is_ok() {
            self.session.repository().sample_log_order().await?;
        }
        Ok(())
    }

    /// Finds the end of the stored log, or starts the log of a new cluster.
    async fn resume(&self, view: &mut View, revision: &Revision) -> Result<ArchiveState, Error> {
        let planner = Planner::for_own_history(&view.catalog, self.session.access());
        let cursor = match planner.and_then(|planner| find_stored_end(planner.latest_log())) {
            Some(cursor) => Some(cursor),
            None => self.store_initial_backup(view, revision).await?,
        };
        info!(index = cursor.map(|cursor| cursor.index), "resuming log archiving");
        Ok(cursor.map_or(ArchiveState::Starting, ArchiveState::Behind))
    }

    /// Stores the empty database at entry 0, and returns that index and its time. Returns `None` if the Raft log does not
    /// reach from there to the first write.
    async fn store_initial_backup(&self, view: &mut View, revision: &Revision) -> Result<Option<Cursor>, Error> {
        let node = self.session.node;
        let scratch = create_scratch_dir(node)?;
        let database = node.archive().build_initial_backup(scratch.path().to_owned()).await?;
        let (Some(database), Some(point)) = (database, revision.point()) else {
            return Ok(None);
        };
        let Some(first_write_us) = self.find_first_write_time_us().await? else {
            return Ok(None);
        };
        let repository = self.session.repository();
        let backup = Backup {
            // No earlier time is part of the history.
            clock_us: first_write_us - 1,
            kind: BackupKind::Extra,
            is_replayable: true,
            ..Backup::new(Point { index: 0, ..point }, now_us())
        };
        let settings = Settings {
            changes: Some(false),
            ..Settings::default()
        };
        let (body, _) = compress(|| database).await?;
        let backup = repository.put_backup(backup, body, settings, || Trust::Trusted).await?;
        view.catalog.add_backup(backup);
        view.version += 1;
        Ok(Some(Cursor::at(&backup)))
    }

    async fn find_first_write_time_us(&self) -> Result<Option<i64>, Error> {
        let archive = self.session.node.archive();
        let mut last = 0;
        while let NextSegment::Segment(segment) = archive.read_segment_after(last, self.segment_target_bytes()).await? {
            for entry in &segment.entries {
                if let Some(time_us) = entry.describe()?.time_us {
                    return Ok(Some(time_us));
                }
            }
            last = segment.range().1;
        }
        Ok(None)
    }

    /// Moves the cursor to the first backup after it, or requests such a backup.
    fn skip_gap(&mut self, view: &mut View) -> Step {
        self.assessment.needs_backup = true;
        let planner = Planner::for_own_history(&view.catalog, self.session.access());
        let backups = planner.iter().flat_map(|planner| &planner.latest_log().backups);
        let bases = backups.filter(|backup| backup.is_replayable);
        let starts = bases.map(|base| Cursor::at(base)).chain(view.started_backup);
        let after = self.state.stored_index();
        let Some(next) = starts.filter(|start| Some(start.index) > after).min() else {
            view.extra_reason = Some("log entries were discarded or replaced before they were archived");
            return Step::Wait;
        };
        self.state = ArchiveState::Behind(next);
        Step::Continue
    }

    /// Determines whether the log has a backup, and whether it needs a newer one.
    fn assess(&mut self, view: &mut View, revision: &Revision) {
        let access = self.session.access();
        let Some(planner) = Planner::for_own_history(&view.catalog, access.clone()) else {
            return;
        };
        let log = planner.latest_log();
        let stored_index = self.state.stored_index().unwrap_or(u64::MAX);
        // After a key rotation, a backup with an older key serves until there is one with the new key.
        let all_keys = Access {
            keys: Some(self.session.repository().destination.list_key_ids(|_| true)),
            ..access
        };
        let base = log.find_base_for_archiving(stored_index, &all_keys);
        let is_outgrown = |base: &Backup| {
            let later = log.runs.iter().filter(|run| run.start() >= base.point.index);
            let bytes = later.map(|run| run.span.entry_bytes).fold(0, u64::saturating_add);
            bytes > LOG_BYTES_MIN && bytes > database_bytes(self.session.node)
        };
        let reason = match log.find_base_for_archiving(stored_index, &access) {
            None if base.is_some() => Some("the key has changed"),
            None => Some("the log archive has no usable backup"),
            // A newer backup would be suspect.
            Some(_) if access.accepts_suspect => None,
            Some(base) if base.point.index < revision.lineage.last_repair_index() => Some("a node was repaired"),
            // This release may apply the earlier entries differently.
            Some(base) if base.release != identify_release() => Some("the release has changed"),
            Some(base) => is_outgrown(base).then_some("the log has outgrown the database"),
        };
        self.assessment = Assessment {
            history: Some(planner.history.id),
            needs_backup: base.is_none(),
            base_index: base.map(|base| base.point.index),
            is_restorable: base.is_some_and(|base| view.catalog.trust_of(base) == Trust::Trusted),
        };
        view.extra_reason = reason;
    }

    /// Uploads the entries after the cursor, whose time is `clock_us`, and returns the last index that was uploaded.
    async fn upload(&mut self, view: &mut View, clock_us: i64, mut content: ArchiveSegment) -> Result<u64, Error> {
        let (start_us, end_us) = content.truncate_at_clock_regression(clock_us)?;
        if database_trust(self.session.node) == Trust::Suspect {
            content.discard_hashes();
        }
        let destination = &self.session.repository().destination;
        let (first, last) = content.range();
        let mut segment = Segment {
            timeline: TimelineId(content.timeline),
            first,
            last,
            key: destination.key_id(),
            entry_bytes: content.entries.iter().map(|entry| entry.body.len() as u64).sum(),
            start_us,
            end_us,
            hash: 0,
        };
        self.compact_if_due(segment.entry_bytes).await?;
        let revision = content.revision.clone();
        let content_hashes = content.content_hashes.clone();
        self.watchdog
            .begin_step(destination.upload_pause_max(segment.entry_bytes));
        let bytes = self.put_segment(&mut segment, content).await?;
        self.watchdog.record_progress();
        view.catalog
            .add_log_object(&segment.name(), bytes, &CorruptObjects::new());
        view.catalog.merge_runs();
        view.version += 1;
        view.has_uploaded = true;
        self.upload_count += 1;
        self.state = ArchiveState::Behind(Cursor::new(last, end_us));
        self.add_small_segment(segment, revision, content_hashes);
        Ok(last)
    }

    /// Stores a segment, and returns its size. A node with a full disk keeps its unarchived entries in the meantime.
    async fn put_segment(&self, segment: &mut Segment, content: ArchiveSegment) -> Result<u64, Error> {
        let repository = self.session.repository();
        let pause_max = repository.destination.upload_pause_max(segment.entry_bytes);
        let upload = repository.put_segment(segment, content);
        self.session.node.archive().track_upload(pause_max, upload).await
    }

    fn segment_target_bytes(&self) -> usize {
        self.session.config.limits.segment_target_bytes
    }

    fn add_small_segment(&mut self, segment: Segment, revision: String, content_hashes: Vec<VerifiedContent>) {
        // Other histories may need the segments of an earlier timeline, so those are never rewritten.
        let is_previous = |last: &Segment| {
            (last.timeline, last.last + 1, last.end_us) == (segment.timeline, segment.first, segment.start_us)
        };
        let small = &mut self.small;
        if !small.segments.last().is_some_and(|(last, _)| is_previous(last)) {
            *small = SmallSegments::default();
        }
        small.segments.push((segment, Instant::now()));
        small.revision = revision;
        small.content_hashes.extend(content_hashes);
        small.content_hashes.sort_by_key(|hash| hash.index);
        small.content_hashes.dedup();
    }

    /// Replaces the small segments with one segment, if an upload has made that due, or if `next_bytes` more bytes of
    /// entries would not fit.
    async fn compact_if_due(&mut self, next_bytes: u64) -> Result<(), Error> {
        let segments = &self.small.segments;
        let (Some(&(first, first_at)), Some(&(last, last_at))) = (segments.first(), segments.last()) else {
            return Ok(());
        };
        let entry_bytes: u64 = segments.iter().map(|(segment, _)| segment.entry_bytes).sum();
        let is_full =
            segments.len() >= COMPACTION_COUNT || entry_bytes + next_bytes > self.segment_target_bytes() as u64;
        if !is_full && last_at - first_at < COMPACTION_AGE {
            return Ok(());
        }
        let small = std::mem::take(&mut self.small);
        // While the storage denies deletions, compaction would only add objects.
        if !self.remove_originals().await || first == last {
            return Ok(());
        }
        let mut segment = Segment {
            first: first.first,
            start_us: first.start_us,
            entry_bytes,
            ..last
        };
        let archive = self.session.node.archive();
        let reading = archive.read_segment_after(segment.first - 1, 2 * self.segment_target_bytes());
        let NextSegment::Segment(mut content) = reading.await? else {
            return Ok(());
        };
        content.truncate_after(segment.last);
        if content.range() != (segment.first, segment.last) {
            return Ok(());
        }
        let content = ArchiveSegment {
            timeline: segment.timeline.0,
            revision: small.revision,
            content_hashes: small.content_hashes,
            ..content
        };
        self.put_segment(&mut segment, content).await?;
        self.undeleted = small.segments.into_iter().map(|(segment, _)| segment).collect();
        self.remove_originals().await;
        Ok(())
    }

    /// Deletes the segments that have been compacted, and returns whether none are left.
    async fn remove_originals(&mut self) -> bool {
        self.deleted_at = Instant::now();
        let segments = stream::iter(self.undeleted.clone()).map(Ok);
        let error = self.session.repository().remove_segments(segments).await.err();
        if error.is_none() {
            self.undeleted.clear();
        }
        self.session
            .set_notice(Notice::Compaction, error.map(|error| error.to_string()));
        self.undeleted.is_empty()
    }
}

/// Returns the state after which the archiving of `log` continues.
fn find_stored_end(log: &Log<'_>) -> Option<Cursor> {
    let ends = log.runs.iter().map(|run| match run.cut_after {
        None => Cursor::new(run.span.last, run.span.end_us),
        // A run in which this history branches off does not show the time of the branch, so repeat its entries.
        Some(_) => Cursor::new(run.start(), run.span.start_us),
    });
    if let Some(end) = ends.max() {
        return Some(end);
    }
    if let Some(base) = log.backups.iter().rfind(|backup| backup.is_replayable) {
        return Some(Cursor::at(base));
    }
    let restore = log.initial_restore()?;
    Some(Cursor::new(restore.first_index, restore.started_us))
}

/// The outcome of [`LogUploader::advance`].
enum Step {
    /// More entries can be uploaded immediately.
    Continue,
    /// The next entries have to wait, e.g. for a backup.
    Wait,
    /// All applied entries that change the database are stored. Contains the applied index.
    Reached(u64),
}
