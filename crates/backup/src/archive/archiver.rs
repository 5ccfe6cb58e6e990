//! Uploads committed log entries and base backups to the log archive on the leader.
//!
//! ```text
//!  tick ──► leader? ──► begin a timeline, and find the ──► upload segments until all applied entries are archived
//!                       end of its history (once per term)  └─ gap in the log: take a base backup, continue after it
//! ```
//!
//! Base backups are uploaded in the background, so they do not delay log segments.
//!
//! A new cluster accepts writes without waiting for the archiver or the bucket. If the first base backup were a copy of
//! the live database, it would already contain those writes, so they could be neither listed nor used as a recovery
//! target. The first base backup is therefore the empty database at entry 0, which any leader can rebuild later from
//! its log (see `Archiver::archive_from_start`).

use std::time::{Duration, SystemTime};

use common::{Backoff, duration};
use futures_util::TryStreamExt;
use service::transfer::{BackupStream, stream_base_backup};
use store::Node;
use store::history::{Histories, History, Lineage, Point, StoredPoint, Timeline};
use store::member::Leadership;
use store::node::archive::{ArchiveSegment, ClockRegression, NextSegment, release_versions};
use store::node::backup::Revision;
use store::problems::{ProblemKind, Watchdog};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior};
use tracing::{info, warn};

use crate::archive::contents::{ArchiveContents, store_missing_records};
use crate::archive::expiry::remove_expired_objects;
use crate::archive::names::{BaseBackup, LogSegment, Record};
use crate::archive::objects::{Archive, Stored};
use crate::config::AutoBackup;
use crate::error::Error;
use crate::history_selector::describe_heads;
use crate::local_database::{SCRATCH_PREFIX, abort_on_stop, auto_backups_enabled, database_bytes, is_database_corrupt};
use crate::retention::Retention;
use crate::status::{BackupStatus, LogArchiveStatus as ArchiveStatus};

#[cfg(test)]
mod tests;

/// How often the leader records in the archive that its cluster is still running.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(600);

/// The leader looks for other histories once in this many upload intervals, which takes one listing.
const DELAYS_PER_CHECK: u32 = 5;

/// How long a conflict is reported after the other history was last active, in microseconds.
const CONFLICT_DURATION_US: i64 = 3 * 600_000_000;

/// Target size of the entries in one log segment, before compression. Compressing a segment takes a few times this much
/// memory.
const SEGMENT_TARGET_BYTES: usize = 8 * 1024 * 1024;

/// A new base backup is due when the total size of the entries archived since the previous base backup exceeds both the
/// database size and this minimum. The minimum avoids frequent base backups of a small database, and a log of this size
/// can still be replayed within seconds.
const BASE_BACKUP_LOG_BYTES_MIN: u64 = 16 * 1024 * 1024;

/// A new base backup is due when the latest base backup is older than this and the database has been written to since.
/// Regular base backups allow old log segments to expire.
const BASE_BACKUP_AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// Minimum delay between attempts to start a base backup.
const BASE_BACKUP_RETRY_DELAY: Duration = Duration::from_secs(10);

/// How long shutdown waits for a base backup in progress if the archived log cannot be restored without it.
const SHUTDOWN_GRACE_PERIOD: Duration = Duration::from_secs(3);

/// The largest backward jump in write timestamps that is treated as normal jitter, in microseconds. A larger jump is
/// recorded as a clock regression.
const CLOCK_JITTER_MAX_US: i64 = 1_000_000;

/// How long an unfinished `/db/load` import may go without receiving a chunk before the archiver aborts it. An
/// unfinished import blocks base backups.
const LOAD_IDLE_TIMEOUT: Duration = Duration::from_secs(600);

/// The task that maintains the log archive while its node is the leader.
pub struct Archiver {
    archive: Archive,
    /// The interval between uploads of new log entries (`delay` in the configuration file).
    delay: Duration,
    retention: Retention,
    node: Node,
    status: BackupStatus,
    state: Option<ArchiveState>,
    upload: Option<BaseBackupUpload>,
    /// The earliest start time for the next base backup.
    next_upload_at: Instant,
    /// The error from the last base backup attempt. Cleared on success.
    upload_error: Option<String>,
    /// The time and this node's applied log index when attempts to start a base backup began to fail, or `None` if they
    /// are not failing. Used to detect abandoned `/db/load` imports, which block base backups.
    blocked_since: Option<(Instant, u64)>,
    /// When to record the next heartbeat.
    heartbeat_due: Instant,
    /// When to look for other histories next.
    check_due: Instant,
    /// Limits how often this leader begins a timeline to show that it has not been superseded.
    reassert_backoff: Backoff,
    /// A description of the other histories that an unattended restore could select, or `None` if there are none.
    conflict: Option<String>,
    watchdog: Watchdog,
}

/// The current leader's view of the archive. For each timeline, the leader rebuilds this state from the stored objects.
#[derive(Debug, Default)]
struct ArchiveState {
    timeline: Timeline,
    /// The history of `timeline` since the latest restore.
    log: History,
    /// The timelines and repairs that the archive and the database record.
    histories: Histories,
    /// The records that are known to be stored.
    records: Vec<Record>,
    /// The listing of records on which `Archiver::conflict` is based.
    checked_records: Vec<Stored<Record>>,
    /// All entries in `contiguous_after + 1..=last` are archived.
    contiguous_after: u64,
    last: u64,
    /// The time of the latest archived entry that changed the database, in microseconds since the Unix epoch.
    time_us: i64,
    /// The entries at which write timestamps go backward.
    clock_regressions: Vec<ClockRegression>,
    /// The latest base backup that is followed by a contiguous archived log.
    base: Option<BaseBackup>,
    /// Total size of the entries that have been archived since `base`. Each segment records it for the next leader.
    bytes_since_base: u64,
    /// True if the cluster has no base backup yet and the archiver should still try to archive the log from its first
    /// entry (see `Archiver::archive_from_start`).
    needs_initial_backup: bool,
    /// After an upgrade, the versions that the archived log was written with. Segments keep these versions until the new
    /// base backup is complete, so that the next leader takes the base backup if this leader fails first.
    previous_release: Option<String>,
}

/// A base backup upload in progress.
struct BaseBackupUpload {
    base: BaseBackup,
    /// The part of `ArchiveState::bytes_since_base` that the base backup includes.
    included_bytes: u64,
    task: JoinHandle<Result<u64, Error>>,
    /// Dropping this sender aborts the upload and deletes the parts uploaded so far.
    _stop_tx: watch::Sender<()>,
}

impl Archiver {
    /// Creates an archiver that uploads new log entries at intervals of `delay`.
    pub fn new(config: &AutoBackup, delay: Duration, node: Node, status: BackupStatus) -> Self {
        let archive = Archive::new(config.destination.clone());
        let task = format!("archiving the log to {}", archive.describe());
        Self {
            watchdog: node
                .monitor()
                .problems()
                .add_watchdog(ProblemKind::ArchiveFailing, task),
            archive,
            delay,
            retention: config.retention,
            node,
            status,
            state: None,
            upload: None,
            next_upload_at: Instant::now(),
            upload_error: None,
            blocked_since: None,
            heartbeat_due: Instant::now(),
            check_due: Instant::now(),
            reassert_backoff: Backoff::new(delay.min(HEARTBEAT_INTERVAL), HEARTBEAT_INTERVAL),
            conflict: None,
        }
    }

    /// Runs until the sender of `stop` is dropped, and then archives the remaining entries.
    pub async fn run(mut self, mut stop: watch::Receiver<()>) {
        let archive = self.archive.describe();
        info!(%archive, delay = duration::format_duration(self.delay), "log archiving enabled");
        let mut ticks = tokio::time::interval(self.delay);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                _ = stop.changed() => break,
            }
            // Never cancel `tick`. While it runs, `tick` owns the `ArchiveState`, which is the only record of which
            // archived entries follow the base backup that is being uploaded.
            self.watchdog.start();
            let error = self.tick().await.err().map(|error| error.to_string());
            match &error {
                Some(error) => self.watchdog.record_failure(error),
                None => self.watchdog.clear(),
            }
            if self.is_leading() || error.is_some() {
                self.update_status(|status| status.error.clone_from(&error));
            }
        }
        // Archive the remaining entries. The server limits how long shutdown waits for this task.
        if let Err(error) = self.tick().await {
            warn!(%error, %archive, "could not archive the latest entries before shutdown");
        }
        self.stop_base_backup().await;
    }

    /// At shutdown, aborts the base backup that is being uploaded. If the archived log has no earlier base backup and
    /// therefore depends on this upload, first waits up to [`SHUTDOWN_GRACE_PERIOD`] for the upload to finish.
    async fn stop_base_backup(&mut self) {
        let Some(BaseBackupUpload { mut task, _stop_tx, .. }) = self.upload.take() else {
            return;
        };
        let is_first = self.state.as_ref().is_some_and(|state| state.base.is_none());
        if is_first && tokio::time::timeout(SHUTDOWN_GRACE_PERIOD, &mut task).await.is_ok() {
            return;
        }
        drop(_stop_tx);
        // The task deletes its uploaded parts and then returns a shutdown error, which is expected.
        task.await.ok();
    }

    fn update_status(&self, change: impl FnOnce(&mut ArchiveStatus)) {
        let shared_status = &self.status;
        shared_status.update(|status| change(status.archive.get_or_insert_default()));
    }

    fn is_leading(&self) -> bool {
        self.node.is_leader(Leadership::Elected) && self.node.is_ready()
    }

    /// Brings the archive up to date if this node is the leader.
    async fn tick(&mut self) -> Result<(), Error> {
        if !self.is_leading() {
            self.state = None;
            self.upload = None;
            self.conflict = None;
            self.status.update(|backup| backup.archive = None);
            return Ok(());
        }
        let revision = self
            .watchdog
            .suspend_during(self.node.backups().fetch_revision())
            .await?;
        // Archive nothing until the first write. Otherwise, restores would select this cluster's empty database instead
        // of the data that an earlier cluster archived to the same location.
        if revision.is_pristine || self.node.writer().check_not_restoring().is_err() {
            return self.check_access().await;
        }
        let term = self.node.status().term;
        let is_current = |state: &ArchiveState| {
            revision.lineage.open_timeline() == Some(&state.timeline) && state.timeline.term == term
        };
        let mut state = match self.state.take().filter(is_current) {
            Some(state) => state,
            None => self.load_archive_state(&revision.lineage).await?,
        };
        let result = self.archive_pending_entries(&mut state).await;
        self.state = Some(state);
        result?;
        if let Some(error) = &self.upload_error {
            return Err(Error::Copy(error.clone()));
        }
        match &self.conflict {
            Some(others) => Err(Error::Invalid(format!(
                "another cluster, a clone, or this cluster before a rollback has archived to the same location: \
                 {others}; archiving continues, but a restore must name the history; configure a different backup \
                 name for each cluster"
            ))),
            None => Ok(()),
        }
    }

    /// Reports an unreachable archive before there is anything to upload.
    async fn check_access(&mut self) -> Result<(), Error> {
        if Instant::now() >= self.check_due {
            self.archive.list_records().await?;
            self.check_due = Instant::now() + HEARTBEAT_INTERVAL;
        }
        Ok(())
    }

    /// Uploads log segments until all applied entries are archived. Also starts a base backup or checks the archive if
    /// that is due.
    async fn archive_pending_entries(&mut self, state: &mut ArchiveState) -> Result<(), Error> {
        self.poll_base_backup(state).await;
        let revision = self
            .watchdog
            .suspend_during(self.node.backups().fetch_revision())
            .await?;
        store_missing_records(&self.archive, &revision.lineage, &mut state.records).await?;
        state.histories.add_lineage(&revision.lineage);
        if state.needs_initial_backup {
            state.base = self.archive_from_start(state, revision.index).await?;
            state.needs_initial_backup = false;
        }
        loop {
            if state.base.is_none() && self.upload.is_none() && !self.start_base_backup(state).await? {
                return Ok(());
            }
            let now = SystemTime::now();
            let reading = self.node.archive().read_segment_after(state.last, SEGMENT_TARGET_BYTES);
            let next_segment = self.watchdog.suspend_during(reading).await?;
            let is_caught_up = match next_segment {
                NextSegment::UpToDate => true,
                // The timeline has ended, so the entries may not belong to it.
                NextSegment::Segment(segment) if segment.timeline != state.timeline.id => return Ok(()),
                NextSegment::Segment(segment) => {
                    let is_latest = !segment.revision.is_empty();
                    self.upload_segment(state, segment).await?;
                    is_latest
                }
                NextSegment::Gap => {
                    warn!(
                        after = state.last,
                        "log entries were compacted or replaced before they were archived; taking a new base backup"
                    );
                    state.base = None;
                    if self.upload.is_some() {
                        // A base backup from before the gap is still being uploaded. Let it finish, because the state
                        // that it contains can still be restored. A later tick then starts the base backup that bridges
                        // the gap.
                        return Ok(());
                    }
                    continue;
                }
            };
            let is_restorable = is_caught_up && state.base.is_some();
            let is_suspect = state.base.is_some_and(|base| state.histories.is_suspect(base.point()));
            self.update_status(|status| {
                status.timeline = Some(state.timeline.id);
                status.index = state.last;
                if is_suspect {
                    // A restore may need --force until the base backup that follows the repair is complete.
                    status.restorable_until = None;
                } else if is_restorable {
                    status.restorable_until = Some(now);
                }
            });
            if is_caught_up {
                break;
            }
        }
        if self.upload.is_none() && self.is_base_backup_due(state, &revision) {
            self.start_base_backup(state).await?;
        }
        if Instant::now() >= self.heartbeat_due {
            self.record_heartbeat(state).await?;
        }
        if state.base.is_some() && Instant::now() >= self.check_due {
            self.check_other_histories(state, &revision.lineage).await?;
        }
        Ok(())
    }

    /// Uploads the log from its first entry through `applied`, and then a base backup of the initial, empty database.
    /// Returns that base backup, or `None` if the log is incomplete because of compaction or a `/boot` import. On
    /// `None`, the caller falls back to a base backup of the live database.
    async fn archive_from_start(&self, state: &mut ArchiveState, applied: u64) -> Result<Option<BaseBackup>, Error> {
        let parent = self.node.storage().database_dir();
        let scratch = tempfile::Builder::new().prefix(SCRATCH_PREFIX).tempdir_in(&parent);
        let scratch = scratch.map_err(Error::file(format!("create a directory in {}", parent.display())))?;
        let database = self
            .node
            .archive()
            .build_initial_backup(scratch.path().to_owned())
            .await;
        let Some(database) = database? else {
            return Ok(None);
        };
        let Some(time_us) = self.find_first_write_time_us().await? else {
            return Ok(None);
        };
        // Upload the base backup last, because it makes this cluster visible to restores. If it were uploaded first, a
        // crash before the segments would leave an empty database as the latest restorable state, even for a cluster
        // that began with `-auto-restore`.
        while state.last < applied {
            match self
                .node
                .archive()
                .read_segment_after(state.last, SEGMENT_TARGET_BYTES)
                .await?
            {
                NextSegment::Segment(segment) => self.upload_segment(state, segment).await?,
                NextSegment::UpToDate | NextSegment::Gap => return Ok(None),
            }
        }
        // A restore to a time selects a base backup by its time. The empty database has never been written to, so
        // its own timestamp is 0. Use the time of the cluster's first write instead.
        let base = BaseBackup {
            timeline: state.timeline.id,
            index: 0,
            time_us,
        };
        let name = self.archive.base_backup_path(&base);
        let bytes = self.archive.put_compressed(&name, move || database).await?;
        info!(bytes, "uploaded initial base backup");
        Ok(Some(base))
    }

    /// Returns the time of the cluster's first write or load, in microseconds since the Unix epoch. Returns `None` if
    /// there is no such entry, or if the log has a gap before it.
    async fn find_first_write_time_us(&self) -> Result<Option<i64>, Error> {
        let mut last = 0;
        while let NextSegment::Segment(segment) = self
            .node
            .archive()
            .read_segment_after(last, SEGMENT_TARGET_BYTES)
            .await?
        {
            for entry in &segment.entries {
                if let Some(time_us) = entry.describe()?.time_us {
                    return Ok(Some(time_us));
                }
            }
            last = segment.range().1;
        }
        Ok(None)
    }

    /// Records a heartbeat, and verifies that the current base backup still exists.
    async fn record_heartbeat(&mut self, state: &mut ArchiveState) -> Result<(), Error> {
        let Some(base) = state.base else { return Ok(()) };
        self.archive.put_record(&Record::Heartbeat(state.timeline.id)).await?;
        let bases = self.archive.list_base_backups().await?;
        if !bases.iter().any(|stored| stored.object == base) {
            warn!(
                index = base.index,
                "latest base backup is missing from the log archive; taking a new one"
            );
            state.base = None;
        }
        if self.conflict.is_some() {
            // The conflict may have expired.
            state.checked_records.clear();
        }
        self.heartbeat_due = Instant::now() + HEARTBEAT_INTERVAL;
        Ok(())
    }

    /// Checks whether an unattended restore would select this cluster's history, and no other.
    async fn check_other_histories(&mut self, state: &mut ArchiveState, lineage: &Lineage) -> Result<(), Error> {
        let own = state.timeline.id;
        let mut records = self.archive.list_records().await?;
        self.check_due = Instant::now() + self.delay.saturating_mul(DELAYS_PER_CHECK).min(HEARTBEAT_INTERVAL);
        // Store the records again if they have been deleted.
        state.records = records.iter().map(|record| record.object).collect();
        records.retain(|record| record.object != Record::Heartbeat(own));
        if records == state.checked_records {
            return Ok(());
        }
        let contents = ArchiveContents::read(&self.archive).await?;
        let archived = Point {
            timeline: own,
            index: state.last,
        };
        let stored = contents.fetch_stored_points(&self.archive, Some(archived)).await?;
        let mut others = contents.histories.candidates(&stored);
        let Some(position) = others.iter().position(|head| head.point.timeline == own) else {
            // An idle cluster leaves no trace, so a clone or a new cluster looks like its successor. A new timeline
            // proves otherwise. A leader that really has been replaced cannot commit one.
            self.check_due = Instant::now() + self.reassert_backoff.next_delay();
            self.node.archive().begin_timeline(lineage).await?;
            return Ok(());
        };
        others.remove(position);
        others.retain(|other| is_recent_conflict(&contents, state, other));
        if self.conflict.is_none() && !others.is_empty() {
            // The changed heartbeat makes the other leader check the archive too.
            self.heartbeat_due = Instant::now();
        }
        self.conflict = (!others.is_empty()).then(|| describe_heads(&contents.histories, &others));
        state.checked_records = records;
        Ok(())
    }

    /// Begins a timeline, and determines from the stored objects of its ancestors where archiving should resume.
    async fn load_archive_state(&mut self, previous: &Lineage) -> Result<ArchiveState, Error> {
        // Record the earlier timelines first. During an outage, elections would otherwise begin more timelines than the
        // lineage holds, and the archive could not be linked to the database afterward.
        let mut contents = ArchiveContents::read(&self.archive).await?;
        let mut records = contents.records.iter().map(|record| record.object).collect();
        store_missing_records(&self.archive, previous, &mut records).await?;
        contents.histories.add_lineage(previous);
        let lineage = self.node.archive().ensure_timeline().await?;
        contents.histories.add_lineage(&lineage);
        let (timeline, head) = lineage.open_timeline().zip(lineage.head()).ok_or(Error::Stopped)?;
        let log = contents.histories.log(head);
        let bases = contents.base_backups_in(&log);
        let mut state = ArchiveState {
            timeline: *timeline,
            log,
            histories: contents.histories,
            records,
            ..ArchiveState::default()
        };
        self.find_resume_point(&mut state, bases).await?;
        if state.base.is_none() {
            // The previous state was the only record of which entries follow a base backup that is being uploaded.
            self.upload = None;
        }
        self.heartbeat_due = Instant::now();
        self.check_due = self.check_due.min(Instant::now() + self.delay);
        info!(
            timeline = format!("{:016x}", timeline.id),
            index = state.last,
            base = state.base.map_or(0, |base| base.index),
            "resuming log archiving"
        );
        Ok(state)
    }

    /// Fills in `state` from the last segment of its log, and from the log's base backups, `bases`.
    async fn find_resume_point(&self, state: &mut ArchiveState, mut bases: Vec<BaseBackup>) -> Result<(), Error> {
        let purged = self.node.status().purged;
        let object = self
            .archive
            .find_last_segment_in(&state.log, purged.saturating_sub(1))
            .await?;
        let segment = match &object {
            Some(object) => self.ignore_undecryptable(self.archive.fetch_segment(object).await)?,
            None => None,
        };
        if let Some((object, segment)) = object.zip(segment) {
            if bases.last().is_none_or(|base| base.index == segment.base_index) {
                state.bytes_since_base = segment.bytes_since_base;
            }
            state.contiguous_after = segment.contiguous_after;
            state.last = object.last;
            state.time_us = object.time_us;
            state.clock_regressions = segment.clock_regressions;
            if segment.release != release_versions() {
                // Another Quorlite release wrote the segment. Force a base backup, because this release may apply the
                // archived entries differently.
                state.previous_release = Some(segment.release);
            }
        }
        let has_readable_log = state.last > 0;
        if bases.is_empty() {
            // A previous leader may have failed between uploading the first segments and the initial base backup.
            let oldest = self.archive.list_segments_in(&state.log, 0).try_next().await?;
            state.needs_initial_backup = match oldest {
                Some(oldest) => oldest.first == 1 && has_readable_log && state.contiguous_after == 0,
                None => true,
            };
        }
        let is_followed_by_log =
            |base: &&BaseBackup| has_readable_log && (state.contiguous_after..=state.last).contains(&base.index);
        state.base = bases.iter().rfind(is_followed_by_log).copied();
        if state.base.is_none()
            && let Some(base) = bases.pop_if(|base| base.index > state.last)
            && self
                .ignore_undecryptable(self.archive.probe_base_backup(&base).await)?
                .is_some()
        {
            // The previous leader archived nothing after this base backup.
            state.contiguous_after = base.index;
            state.last = base.index;
            state.time_us = base.time_us;
            state.base = Some(base);
        }
        Ok(())
    }

    /// Converts a decryption error to `Ok(None)` if the archiver should start over with a new base backup. There are
    /// two such cases:
    ///
    /// * The object was archived before encryption was enabled. A restore that uses the key rejects unencrypted
    ///   objects, so no later object may depend on the unencrypted one.
    /// * This node has only the public key, so it cannot decrypt any object.
    fn ignore_undecryptable<T>(&self, read: Result<T, Error>) -> Result<Option<T>, Error> {
        match read {
            Err(Error::Encryption {
                is_plaintext: is_unencrypted,
                ..
            }) if is_unencrypted || !self.archive.destination.can_decrypt() => Ok(None),
            read => read.map(Some),
        }
    }

    async fn upload_segment(&self, state: &mut ArchiveState, mut segment: ArchiveSegment) -> Result<(), Error> {
        if segment.timeline != state.timeline.id {
            return Err(Error::Invalid("the leader changed during an upload".to_owned()));
        }
        segment.contiguous_after = state.contiguous_after;
        if let Some(release) = &state.previous_release {
            segment.release.clone_from(release);
        }
        let time_us = segment.record_clock_regressions(&state.clock_regressions, state.time_us)?;
        let clock_regressions = segment.clock_regressions.clone();
        let (first, last) = segment.range();
        let bytes: usize = segment.entries.iter().map(|entry| entry.body.len()).sum();
        let bytes_since_base = state.bytes_since_base.saturating_add(bytes as u64);
        segment.base_index = state.base.map_or(0, |base| base.index);
        segment.bytes_since_base = bytes_since_base;
        let object = LogSegment {
            timeline: state.timeline.id,
            last,
            first,
            time_us,
        };
        let pause_max = self.archive.destination.upload_pause_max(bytes as u64);
        self.watchdog.begin_step(pause_max);
        self.archive.put_segment(&object, segment).await?;
        self.watchdog.record_progress();
        state.last = last;
        state.time_us = time_us;
        state.clock_regressions = clock_regressions;
        state.bytes_since_base = bytes_since_base;
        Ok(())
    }

    /// Returns whether a new base backup is due. Every condition derives from the archive or from replicated state, so
    /// a restart or an election does not postpone a base backup.
    fn is_base_backup_due(&self, state: &ArchiveState, revision: &Revision) -> bool {
        let Some(base) = &state.base else { return false };
        // The archive of the cluster from before a recovery expires as a whole, so do not depend on it.
        if state.histories.cluster_of(base.timeline) != Some(state.timeline.cluster) {
            return true;
        }
        // No verification can reveal any longer whether a former member had diverged, so do not depend on its uploads.
        let members = self.node.status().members;
        let is_member = |node| members.iter().any(|member| member.peer.id.0 == node);
        let ends_since_base = state.log.ends().iter().filter(|end| end.index >= base.index);
        let has_lost_leader = ends_since_base
            .filter_map(|end| state.histories.timeline(end.timeline))
            .any(|timeline| !is_member(timeline.node));
        if has_lost_leader || base.index < revision.lineage.last_repair_index() || state.previous_release.is_some() {
            return true;
        }
        // Use the absolute difference, because the base backup's timestamp can be in the future if a leader's clock was
        // ahead.
        let age_us = chrono::Utc::now().timestamp_micros().abs_diff(base.time_us);
        let is_old = u128::from(age_us) > BASE_BACKUP_AGE_MAX.as_micros();
        state.bytes_since_base > BASE_BACKUP_LOG_BYTES_MIN.max(database_bytes(&self.node))
            || is_old && revision.clock_us != base.time_us
    }

    /// Starts uploading a base backup in the background. Returns false if the retry delay has not elapsed, the timeline
    /// has ended, or the database cannot be copied right now.
    async fn start_base_backup(&mut self, state: &mut ArchiveState) -> Result<bool, Error> {
        if Instant::now() < self.next_upload_at {
            return Ok(false);
        }
        self.next_upload_at = Instant::now() + BASE_BACKUP_RETRY_DELAY;
        let BackupStream { revision, body } = match stream_base_backup(&self.node).await {
            Ok(stream) => stream,
            Err(error) => {
                self.upload_error = Some(error.to_string());
                // An unfinished `/db/load` import blocks base backups, so abort imports that have been idle for too
                // long.
                let (since, index) = *self.blocked_since.get_or_insert((Instant::now(), self.node.applied()));
                if since.elapsed() > LOAD_IDLE_TIMEOUT {
                    self.blocked_since = None;
                    let aborted = self
                        .node
                        .loader()
                        .discard_abandoned_loads(index, BASE_BACKUP_RETRY_DELAY)
                        .await;
                    aborted?;
                }
                return Ok(false);
            }
        };
        self.blocked_since = None;
        if revision.lineage.open_timeline() != Some(&state.timeline) {
            return Ok(false);
        }
        let base = BaseBackup {
            timeline: state.timeline.id,
            index: revision.index,
            time_us: revision.clock_us,
        };
        if state.base.is_none() {
            if state.time_us - base.time_us > CLOCK_JITTER_MAX_US {
                state.clock_regressions.push(ClockRegression {
                    index: base.index,
                    before_us: state.time_us,
                    after_us: base.time_us,
                });
            }
            state.contiguous_after = base.index;
            state.last = base.index;
            state.time_us = base.time_us;
        }
        let (stop_tx, stop) = watch::channel(());
        // Do not delete expired objects while automatic backups are disabled. Backups are disabled after a failed
        // `-auto-restore`, in which case another cluster's objects may be the very data that this cluster failed to
        // restore. Likewise, the old base backups of a corrupt database may be its only intact copies.
        let is_enabled = auto_backups_enabled(&self.node).await.map_err(Error::copy)?;
        let retention = if is_enabled && !is_database_corrupt(&self.node) {
            self.retention
        } else {
            Retention::default()
        };
        let archive = self.archive.clone();
        let bytes = database_bytes(&self.node);
        let task = format!("uploading a base backup to {}", archive.describe());
        let watchdog = self
            .node
            .monitor()
            .problems()
            .add_watchdog(ProblemKind::ArchiveFailing, task);
        let task = tokio::spawn(async move {
            let progress = |sent| watchdog.begin_step(archive.destination.upload_pause_max(sent));
            let upload = archive.put_base_backup(&base, abort_on_stop(stop, body), bytes, &progress);
            let sent = watchdog.watch(upload).await?;
            if let Err(error) = remove_expired_objects(&archive, &revision, retention).await {
                warn!(%error, "could not delete expired objects from the log archive");
            }
            Ok(sent)
        });
        self.upload = Some(BaseBackupUpload {
            base,
            included_bytes: state.bytes_since_base,
            task,
            _stop_tx: stop_tx,
        });
        Ok(true)
    }

    /// Records the result of the base backup upload if the upload has finished. Otherwise, returns immediately.
    async fn poll_base_backup(&mut self, state: &mut ArchiveState) {
        let Some(upload) = self.upload.take_if(|upload| upload.task.is_finished()) else {
            return;
        };
        let BaseBackupUpload {
            base,
            included_bytes,
            task,
            ..
        } = upload;
        match task.await.unwrap_or_else(|error| Err(Error::Copy(error.to_string()))) {
            Ok(bytes) => {
                info!(index = base.index, bytes, "uploaded base backup");
                self.upload_error = None;
                state.previous_release = None;
                state.bytes_since_base = state.bytes_since_base.saturating_sub(included_bytes);
                if base.index >= state.contiguous_after {
                    state.base = Some(base);
                }
            }
            // The base backup is still due, so there is another attempt after the retry delay.
            Err(error) => self.upload_error = Some(error.to_string()),
        }
    }
}

/// Returns whether the history that ends at `other` was active recently, or this cluster branched off from it recently.
fn is_recent_conflict(contents: &ArchiveContents, state: &ArchiveState, other: &StoredPoint) -> bool {
    let now_us = contents.last_seen_us(state.timeline.id);
    let active_us = other.time_us.max(contents.last_seen_us(other.point.timeline));
    let shared = contents.histories.log(other.point);
    let branch = state
        .log
        .ends()
        .iter()
        .find(|end| shared.end_of(end.timeline).is_none());
    let branch = branch.and_then(|end| contents.histories.timeline(end.timeline));
    let branched_us = branch.map_or(0, |timeline| timeline.started_us);
    now_us.saturating_sub(active_us.max(branched_us)) < CONFLICT_DURATION_US
}
