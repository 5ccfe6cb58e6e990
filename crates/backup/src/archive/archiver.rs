//! Uploads committed log entries and base backups to the log archive on the leader, and deletes expired objects.
//!
//! ```text
//!  tick ──► leader? ──► find the end of the archive ──► upload segments until all applied entries are archived
//!                       (once per term)                   └─ gap in the log: take a base backup, continue after it
//! ```
//!
//! Base backups are uploaded in the background, so they do not delay log segments.
//!
//! A new cluster accepts writes without waiting for the archiver or the bucket. If the first base backup were a copy of
//! the live database, it would already contain those writes, so they could be neither listed nor used as a recovery
//! target. The first base backup is therefore the empty database at entry 0, which any leader can rebuild later from
//! its log (see `Archiver::archive_from_start`).

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use common::duration;
use futures_util::{StreamExt, stream};
use service::Service;
use service::activity::{Event, EventKind};
use service::counters::LogArchiveStatus as ArchiveStatus;
use service::transfer::BackupStream;
use store::Node;
use store::member::Leadership;
use store::node::archive::{ArchiveSegment, ClockRegression, NextSegment, release_versions};
use store::node::status::NodeStatus;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior};
use tracing::{info, warn};

use crate::archive::heartbeat::{HEARTBEAT_INTERVAL, record_heartbeat};
use crate::archive::names::{BASE_BACKUPS_DIR, BaseBackup, CLUSTERS_DIR, ClusterSpan, LogSegment};
use crate::archive::objects::Archive;
use crate::config::AutoBackup;
use crate::error::Error;
use crate::local_database::{SCRATCH_PREFIX, abort_on_stop, database_bytes, is_database_corrupt};
use crate::retention::{Retention, days_to_us};
use crate::storage::clock::ClockSource;

#[cfg(test)]
mod tests {
    mod archiver;
    mod retention;
}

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
    service: Service,
    state: Option<ArchiveState>,
    upload: Option<BaseBackupUpload>,
    /// The earliest start time for the next base backup.
    next_upload_at: Instant,
    /// The error from the last base backup attempt. Cleared on success.
    upload_error: Option<String>,
    /// The time and this node's applied log index when attempts to start a base backup began to fail, or `None` if they
    /// are not failing. Used to detect abandoned `/db/load` imports, which block base backups.
    blocked_since: Option<(Instant, u64)>,
    /// When to record the next heartbeat and check for other clusters.
    heartbeat_due: Instant,
    /// A description of the other clusters that are currently archiving to the same location, or `None` if there are
    /// none.
    concurrent_clusters: Option<String>,
}

/// The current leader's view of the archive. In each new term, the leader rebuilds this state from the stored objects.
#[derive(Debug)]
struct ArchiveState {
    term: u64,
    cluster: u64,
    /// All entries in `contiguous_after + 1..=last` are archived.
    contiguous_after: u64,
    last: u64,
    /// The time of the latest archived entry that changed the database, in microseconds since the Unix epoch.
    time_us: i64,
    /// The entries at which write timestamps go backward.
    clock_regressions: Vec<ClockRegression>,
    /// The latest base backup that is followed by a contiguous archived log.
    base: Option<BaseBackup>,
    /// Total size of the entries that this leader has archived since `base`. Setting it to `u64::MAX` forces a new base
    /// backup.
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
    task: JoinHandle<Result<u64, Error>>,
    /// Dropping this sender aborts the upload and deletes the parts uploaded so far.
    _stop_tx: watch::Sender<()>,
}

impl Archiver {
    /// Creates an archiver that uploads new log entries at intervals of `delay`.
    pub fn new(config: &AutoBackup, delay: Duration, node: Node, service: Service) -> Self {
        Self {
            archive: Archive::new(config.destination.clone()),
            delay,
            retention: config.retention,
            node,
            service,
            state: None,
            upload: None,
            next_upload_at: Instant::now(),
            upload_error: None,
            blocked_since: None,
            heartbeat_due: Instant::now(),
            concurrent_clusters: None,
        }
    }

    /// Runs until the sender of `stop` is dropped, and then archives the remaining entries.
    pub async fn run(mut self, mut stop: watch::Receiver<()>) {
        let archive = self.archive.describe();
        info!(%archive, delay = duration::format_duration(self.delay), "log archiving enabled");
        let mut ticks = tokio::time::interval(self.delay);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last_error = None;
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                _ = stop.changed() => break,
            }
            // Never cancel `tick`. While it runs, `tick` owns the `ArchiveState`, which is the only record of which
            // archived entries follow the base backup that is being uploaded.
            let error = self.tick().await.err().map(|error| error.to_string());
            // Log each distinct error once, not on every tick.
            match &error {
                Some(error) if last_error.as_ref() != Some(error) => {
                    warn!(%error, %archive, "log archiving failed; pending entries will be uploaded as soon as archiving works again");
                    let event = Event::warning(EventKind::Backup, "log archiving failed");
                    self.service.record_event(event.with_detail(error));
                }
                None if last_error.is_some() => {
                    info!(%archive, "log archiving resumed");
                    self.service
                        .record_event(Event::info(EventKind::Backup, "log archiving resumed"));
                }
                Some(_) | None => {}
            }
            if self.state.is_some() || error.is_some() {
                self.update_status(|status| status.error.clone_from(&error));
            }
            last_error = error;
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
        let shared_status = self.service.auto_backup();
        shared_status.update(|status| change(status.archive.get_or_insert_default()));
    }

    /// Brings the archive up to date if this node is the leader.
    async fn tick(&mut self) -> Result<(), Error> {
        if !self.node.is_leader(Leadership::Elected) || !self.node.is_ready() {
            self.state = None;
            self.upload = None;
            self.concurrent_clusters = None;
            self.heartbeat_due = Instant::now();
            self.service.auto_backup().update(|backup| backup.archive = None);
            return Ok(());
        }
        let status = self.node.status();
        let is_current = |state: &ArchiveState| state.term == status.term && state.cluster == status.cluster_id;
        let mut state = match self.state.take().filter(is_current) {
            Some(state) => state,
            None => self.load_archive_state(&status).await?,
        };
        let result = self.archive_pending_entries(&mut state).await;
        self.state = Some(state);
        result?;
        if let Some(error) = &self.upload_error {
            return Err(Error::Copy(error.clone()));
        }
        match &self.concurrent_clusters {
            Some(others) => Err(Error::Invalid(format!(
                "another cluster is archiving to the same location: {others}; configure a different backup name for \
                 each cluster"
            ))),
            None => Ok(()),
        }
    }

    /// Uploads log segments until all applied entries are archived. Also starts a base backup or records a heartbeat if
    /// one is due.
    async fn archive_pending_entries(&mut self, state: &mut ArchiveState) -> Result<(), Error> {
        self.poll_base_backup(state).await;
        if state.needs_initial_backup {
            let revision = self.node.fetch_revision().await?;
            // Archive nothing until the first write. Otherwise, restores would select this cluster's empty database
            // instead of the data that an earlier cluster archived to the same location.
            if revision.is_pristine {
                return Ok(());
            }
            state.base = self.archive_from_start(state, revision.index).await?;
            state.needs_initial_backup = false;
        }
        loop {
            if state.base.is_none() && self.upload.is_none() && !self.start_base_backup(state).await? {
                return Ok(());
            }
            let now = SystemTime::now();
            let next_segment = self.node.read_segment_after(state.last, SEGMENT_TARGET_BYTES).await?;
            let is_caught_up = match next_segment {
                NextSegment::UpToDate => true,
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
            self.update_status(|status| {
                status.index = state.last;
                if is_restorable {
                    status.restorable_until = Some(now);
                }
            });
            if is_caught_up {
                break;
            }
        }
        if self.upload.is_none() && self.is_base_backup_due(state) {
            self.start_base_backup(state).await?;
        }
        if Instant::now() >= self.heartbeat_due {
            self.heartbeat_and_check_archive(state).await?;
        }
        Ok(())
    }

    /// Uploads the log from its first entry through `applied`, and then a base backup of the initial, empty database.
    /// Returns that base backup, or `None` if the log is incomplete because of compaction or a `/boot` import, or if
    /// it overlaps another cluster's archive. On `None`, the caller falls back to a base backup of the live database.
    async fn archive_from_start(&self, state: &mut ArchiveState, applied: u64) -> Result<Option<BaseBackup>, Error> {
        let parent = self.node.database_dir();
        let scratch = tempfile::Builder::new().prefix(SCRATCH_PREFIX).tempdir_in(&parent);
        let scratch = scratch.map_err(Error::file(format!("create a directory in {}", parent.display())))?;
        let database = self.node.build_initial_backup(scratch.path().to_owned()).await;
        let Some(database) = database? else {
            return Ok(None);
        };
        let Some(time_us) = self.find_first_write_time_us().await? else {
            return Ok(None);
        };
        // Restores select the cluster with the latest base backup before the target. The initial base backup is dated
        // at this cluster's first write. If another cluster archived to this location after that write, restores would
        // therefore select the other cluster, even though this cluster is now the active one.
        let bases = self.archive.list_base_backups().await?;
        let spans = self.archive.list_cluster_spans().await?;
        let base_times = bases.iter().map(|base| (base.cluster, base.time_us));
        let mut times = base_times.chain(spans.iter().map(|span| (span.cluster, span.until_us)));
        if times.any(|(cluster, other_us)| cluster != state.cluster && other_us >= time_us) {
            return Ok(None);
        }
        // Upload the base backup last, because it makes this cluster visible to restores. If it were uploaded first, a
        // crash before the segments would leave an empty database as the latest restorable state, even for a cluster
        // that began with `-auto-restore`.
        while state.last < applied {
            match self.node.read_segment_after(state.last, SEGMENT_TARGET_BYTES).await? {
                NextSegment::Segment(segment) => self.upload_segment(state, segment).await?,
                NextSegment::UpToDate | NextSegment::Gap => return Ok(None),
            }
        }
        // Restores order clusters by the times of their base backups. The empty database has never been written to, so
        // its own timestamp is 0. Use the time of the cluster's first write instead.
        let base = BaseBackup {
            cluster: state.cluster,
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
        while let NextSegment::Segment(segment) = self.node.read_segment_after(last, SEGMENT_TARGET_BYTES).await? {
            for entry in &segment.entries {
                if let Some(time_us) = entry.describe()?.time_us {
                    return Ok(Some(time_us));
                }
            }
            last = segment.range().1;
        }
        Ok(None)
    }

    /// Records a heartbeat, checks for other clusters, and verifies that the current base backup still exists.
    async fn heartbeat_and_check_archive(&mut self, state: &mut ArchiveState) -> Result<(), Error> {
        let Some(base) = state.base else { return Ok(()) };
        let now_us = chrono::Utc::now().timestamp_micros();
        self.concurrent_clusters = record_heartbeat(&self.archive, state.cluster, now_us).await?;
        if !self.archive.list_base_backups().await?.contains(&base) {
            warn!(
                index = base.index,
                "latest base backup is missing from the log archive; taking a new one"
            );
            state.base = None;
        }
        self.heartbeat_due = Instant::now() + HEARTBEAT_INTERVAL;
        Ok(())
    }

    /// Determines from the stored objects where archiving should resume.
    async fn load_archive_state(&self, status: &NodeStatus) -> Result<ArchiveState, Error> {
        let cluster = status.cluster_id;
        let mut bases = self.archive.list_base_backups().await?;
        bases.retain(|base| base.cluster == cluster);
        bases.sort_unstable_by_key(|base| base.index);
        let mut object = None;
        let mut after = status.purged;
        while let Some(last) = self.archive.list_segments(cluster, after).await?.pop() {
            after = last.last;
            object = Some(last);
        }
        let mut state = ArchiveState {
            term: status.term,
            cluster,
            contiguous_after: 0,
            last: 0,
            time_us: 0,
            clock_regressions: Vec::new(),
            base: None,
            bytes_since_base: 0,
            needs_initial_backup: false,
            previous_release: None,
        };
        let segment = match &object {
            Some(object) => self.ignore_undecryptable(self.archive.fetch_segment(cluster, object).await)?,
            None => None,
        };
        if let Some((object, segment)) = object.zip(segment) {
            // If this node's log does not contain the last archived entry, appending to the archive would mix two
            // histories.
            let last = segment.entries.last().cloned().unwrap_or_default();
            if !self.node.contains_entry(last).await? {
                return Err(self.diverged_history_error(object.last));
            }
            state.contiguous_after = segment.contiguous_after;
            state.last = object.last;
            state.time_us = object.time_us;
            state.clock_regressions = segment.clock_regressions;
            if segment.release != release_versions() {
                // Another Quorlite release wrote the segment. Force a base backup, because this release may apply the
                // archived entries differently.
                state.bytes_since_base = u64::MAX;
                state.previous_release = Some(segment.release);
            }
        }
        let has_readable_log = state.last > 0;
        if bases.is_empty() {
            // A previous leader may have failed between uploading the first segments and the initial base backup.
            state.needs_initial_backup = match self.archive.list_segments(cluster, 0).await?.first() {
                Some(oldest) => oldest.first == 1 && has_readable_log && state.contiguous_after == 0,
                None => true,
            };
        }
        let is_followed_by_log =
            |base: &&BaseBackup| has_readable_log && (state.contiguous_after..=state.last).contains(&base.index);
        state.base = bases.iter().rfind(is_followed_by_log).copied();
        if state.base.is_none()
            && let Some(base) = bases.pop_if(|base| base.index > state.last)
        {
            // This base backup is newer than the archived log, so we do not know which entries followed it. Archiving
            // can resume from it only if nothing has been written since.
            let revision = self.node.fetch_revision().await?;
            if revision.clock_us == base.time_us
                && self
                    .ignore_undecryptable(self.archive.probe_base_backup(&base).await)?
                    .is_some()
            {
                state.contiguous_after = base.index;
                state.last = base.index;
                state.time_us = base.time_us;
                state.base = Some(base);
            }
        }
        info!(
            index = state.last,
            base = state.base.map_or(0, |base| base.index),
            "resuming log archiving"
        );
        Ok(state)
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

    fn diverged_history_error(&self, index: u64) -> Error {
        Error::Invalid(format!(
            "{} contains entry {index}, which this cluster does not have because the cluster's data was rolled back \
             to an earlier state; configure a different backup name to start a new archive",
            self.archive.describe()
        ))
    }

    async fn upload_segment(&self, state: &mut ArchiveState, mut segment: ArchiveSegment) -> Result<(), Error> {
        segment.contiguous_after = state.contiguous_after;
        if let Some(release) = &state.previous_release {
            segment.release.clone_from(release);
        }
        let time_us = segment.record_clock_regressions(&state.clock_regressions, state.time_us)?;
        let clock_regressions = segment.clock_regressions.clone();
        let (first, last) = segment.range();
        let bytes: usize = segment.entries.iter().map(|entry| entry.body.len()).sum();
        let object = LogSegment { last, first, time_us };
        self.archive.put_segment(state.cluster, &object, segment).await?;
        state.last = last;
        state.time_us = time_us;
        state.clock_regressions = clock_regressions;
        state.bytes_since_base = state.bytes_since_base.saturating_add(bytes as u64);
        Ok(())
    }

    fn is_base_backup_due(&self, state: &ArchiveState) -> bool {
        let Some(base) = &state.base else { return false };
        // Use the absolute difference, because the base backup's timestamp can be in the future if a leader's clock was
        // ahead.
        let age_us = chrono::Utc::now().timestamp_micros().abs_diff(base.time_us);
        let is_old = u128::from(age_us) > BASE_BACKUP_AGE_MAX.as_micros();
        state.bytes_since_base > BASE_BACKUP_LOG_BYTES_MIN.max(database_bytes(&self.service))
            || is_old && state.time_us != base.time_us
    }

    /// Starts uploading a base backup in the background. Returns false if the retry delay has not elapsed, the database
    /// has never been written to, or the database cannot be copied right now.
    async fn start_base_backup(&mut self, state: &mut ArchiveState) -> Result<bool, Error> {
        if Instant::now() < self.next_upload_at {
            return Ok(false);
        }
        let copy_error = |error: service::Error| Error::Copy(error.to_string());
        if self.service.revision().await.map_err(copy_error)?.is_pristine {
            return Ok(false);
        }
        self.next_upload_at = Instant::now() + BASE_BACKUP_RETRY_DELAY;
        let BackupStream { revision, body } = match self.service.stream_base_backup().await {
            Ok(stream) => stream,
            Err(error) => {
                self.upload_error = Some(error.to_string());
                // An unfinished `/db/load` import blocks base backups, so abort imports that have been idle for too
                // long.
                let (since, index) = *self.blocked_since.get_or_insert((Instant::now(), self.node.applied()));
                if since.elapsed() > LOAD_IDLE_TIMEOUT {
                    self.blocked_since = None;
                    let aborted = self.node.discard_abandoned_loads(index, BASE_BACKUP_RETRY_DELAY).await;
                    aborted?;
                }
                return Ok(false);
            }
        };
        self.blocked_since = None;
        let base = BaseBackup {
            cluster: state.cluster,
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
        state.bytes_since_base = 0;
        let (stop_tx, stop) = watch::channel(());
        // Do not delete expired objects while automatic backups are disabled. Backups are disabled after a failed
        // `-auto-restore`, in which case another cluster's objects may be the very data that this cluster failed to
        // restore. Likewise, the old base backups of a corrupt database may be its only intact copies.
        let is_enabled = self.service.auto_backups_enabled().await.map_err(copy_error)?;
        let retention = if is_enabled && !is_database_corrupt(&self.service) {
            self.retention
        } else {
            Retention::default()
        };
        let archive = self.archive.clone();
        let bytes = database_bytes(&self.service);
        let task = tokio::spawn(async move {
            let sent = archive.put_base_backup(&base, abort_on_stop(stop, body), bytes).await?;
            if let Err(error) = remove_expired_objects(&archive, base.cluster, retention).await {
                warn!(%error, "could not delete expired objects from the log archive");
            }
            Ok(sent)
        });
        self.upload = Some(BaseBackupUpload {
            base,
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
        let BaseBackupUpload { base, task, .. } = upload;
        match task.await.unwrap_or_else(|error| Err(Error::Copy(error.to_string()))) {
            Ok(bytes) => {
                info!(index = base.index, bytes, "uploaded base backup");
                self.upload_error = None;
                state.previous_release = None;
                if base.index >= state.contiguous_after {
                    state.base = Some(base);
                }
            }
            Err(error) => {
                self.upload_error = Some(error.to_string());
                // Force another attempt after the retry delay.
                state.bytes_since_base = u64::MAX;
            }
        }
    }
}

/// Maximum number of concurrent log segment deletions.
const CONCURRENT_DELETES_MAX: usize = 8;

/// Minimum number of days without a heartbeat or base backup before another cluster is assumed to no longer exist.
const INACTIVE_CLUSTER_DAYS_MIN: u64 = 7;

/// Deletes the expired objects of `cluster` and of earlier clusters in this location. Ages are computed from the
/// objects' modification times in storage instead of the timestamps in their names, because the leaders' clocks may
/// have been wrong.
async fn remove_expired_objects(archive: &Archive, cluster: u64, retention: Retention) -> Result<(), Error> {
    if retention == Retention::default() {
        return Ok(());
    }
    let clock = archive.destination.clock_source();
    let policy = ArchiveRetention { retention, clock };
    let mut clusters = BTreeMap::<u64, ClusterBackups>::new();
    // The listing is in name order, which is log order.
    for listed in archive.list_all(BASE_BACKUPS_DIR).await? {
        if let Some(base) = BaseBackup::parse(&listed.name) {
            clusters.entry(base.cluster).or_default().add(base, listed.modified_us);
        }
    }
    let mut spans = Vec::new();
    for listed in archive.list_all(CLUSTERS_DIR).await? {
        if let Some(span) = ClusterSpan::parse(&listed.name) {
            let backups = clusters.entry(span.cluster).or_default();
            backups.seen_us = backups.seen_us.max(listed.modified_us);
            spans.push(span);
        }
    }
    let own_us = clusters.get(&cluster).map_or(Vec::new(), |own| own.modified_us.clone());
    for (other, backups) in clusters {
        let own_spans = spans.iter().filter(|span| span.cluster == other);
        let is_obsolete = other != cluster && policy.is_obsolete(&own_us, backups.seen_us);
        let (expired, first) = if is_obsolete {
            (backups.bases.as_slice(), None)
        } else {
            let (expired, needed) = backups
                .bases
                .split_at(policy.count_expired_backups(&backups.modified_us));
            (expired, needed.first())
        };
        if expired.is_empty() {
            continue;
        }
        // Delete the segments before their base backups. If the deletion is interrupted, the next run still finds the
        // expired base backups and deletes the remaining segments.
        let segments = remove_segments(archive, other, first.map_or(u64::MAX, |first| first.index)).await?;
        for base in expired {
            archive.remove(&archive.base_backup_path(base)).await?;
        }
        if is_obsolete {
            for span in own_spans {
                archive.remove(&archive.span_path(span)).await?;
            }
        }
        let cluster = format!("{other:016x}");
        info!(
            cluster,
            is_obsolete,
            copies = expired.len(),
            segments,
            "deleted expired objects from the log archive"
        );
    }
    Ok(())
}

/// Deletes the log segments of `cluster` that end at or before entry `last`, and returns how many were deleted.
async fn remove_segments(archive: &Archive, cluster: u64, last: u64) -> Result<usize, Error> {
    let mut removed = 0;
    loop {
        let mut segments = archive.list_segments(cluster, 0).await?;
        segments.retain(|object| object.last <= last);
        if segments.is_empty() {
            return Ok(removed);
        }
        removed += segments.len();
        let remove = |object| async move { archive.remove(&archive.segment_path(cluster, &object)).await };
        let mut removals = stream::iter(segments)
            .map(remove)
            .buffer_unordered(CONCURRENT_DELETES_MAX);
        while let Some(result) = removals.next().await {
            result?;
        }
    }
}

/// The base backups of one cluster.
#[derive(Default)]
struct ClusterBackups {
    bases: Vec<BaseBackup>,
    /// When each base backup was stored, in microseconds since the Unix epoch.
    modified_us: Vec<i64>,
    /// When the cluster last stored a base backup or a heartbeat, in microseconds since the Unix epoch.
    seen_us: i64,
}

impl ClusterBackups {
    fn add(&mut self, base: BaseBackup, modified_us: i64) {
        self.bases.push(base);
        self.modified_us.push(modified_us);
        self.seen_us = self.seen_us.max(modified_us);
    }
}

/// The retention policy for base backups, and the clock that determines their ages.
struct ArchiveRetention {
    retention: Retention,
    clock: ClockSource,
}

impl ArchiveRetention {
    /// Returns how many of a cluster's oldest base backups have expired, given their modification times in log order.
    /// The last base backup before the retention window is kept, because restoring the oldest state in the window
    /// starts from that base backup.
    fn count_expired_backups(&self, modified_us: &[i64]) -> usize {
        let by_days = self.retention.days.map(|days| {
            let retention_us = days_to_us(days);
            let ages = self.clock.ages_us(modified_us, retention_us);
            ages.iter()
                .skip(1)
                .take_while(|age_us| **age_us >= retention_us)
                .count()
        });
        let by_last = self.retention.last.map(|last| {
            modified_us
                .len()
                .saturating_sub(usize::try_from(last).unwrap_or(usize::MAX))
        });
        // A base backup is kept if either rule retains it.
        by_days.into_iter().chain(by_last).min().unwrap_or(0)
    }

    /// Returns whether the whole archive of another cluster has expired. `seen_us` is when the other cluster last
    /// stored a base backup or heartbeat, and `own_us` lists when the current cluster stored its base backups. Two
    /// conditions must hold:
    ///
    /// * The other cluster has been inactive for the retention period, and for at least [`INACTIVE_CLUSTER_DAYS_MIN`]
    ///   days.
    /// * The current cluster's base backups alone satisfy the retention policy, e.g. they cover all of `keep_days`.
    fn is_obsolete(&self, own_us: &[i64], seen_us: i64) -> bool {
        let absent_us = days_to_us(self.retention.days.unwrap_or(0).max(INACTIVE_CLUSTER_DAYS_MIN));
        let later_us = own_us.iter().filter(|modified_us| **modified_us > seen_us);
        let since_us: Vec<i64> = std::iter::once(&seen_us).chain(later_us).copied().collect();
        let is_absent = self.clock.ages_us(&since_us, absent_us)[0] >= absent_us;
        let covers_days = self.retention.days.is_none_or(|days| {
            let ages = self.clock.ages_us(own_us, absent_us);
            ages.first().is_some_and(|first_us| *first_us >= days_to_us(days))
        });
        let covers_last = self.retention.last.is_none_or(|last| own_us.len() as u64 >= last);
        is_absent && covers_days && covers_last
    }
}
