//! The half of the scheduler that takes backups, exports them, deletes what has expired, and watches for other histories.
//!
//! The schedule is derived from the latest stored backup, and not from a timer that starts with the process. Otherwise a
//! node that restarts every night would never reach an interval of 24 hours.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, SystemTime};

use service::Service;
use service::message::{BackupPurpose, TakeBackupRequest};
use store::events::{Event, EventKind};
use store::history::ClusterId;
use store::node::backup::Revision;
use store::problems::Watchdog;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::catalog::{Catalog, Export};
use crate::error::{Error, RejectionReason};
use crate::heads;
use crate::local_database::{auto_backups_enabled, database_trust};
use crate::log::Access;
use crate::names::{Backup, BackupKind, Location, Trust, identify_content};
use crate::planner::Planner;
use crate::retention::Retention;
use crate::scheduler::head_watch::HeadWatch;
use crate::scheduler::session::{DELETION_RETRY_DELAY, Notice, Session, View};
use crate::scheduler::unreproduced::UnreproducedBackups;
use crate::scheduler::upload::Uploader;
use crate::status::CompletedBackup;
use crate::target::Target;
use crate::timestamp::to_system_time;

/// Minimum delay after a failure. A slow attempt is followed by a delay of its own duration, up to the backup interval.
const RETRY_DELAY_MIN: Duration = Duration::from_secs(5);

const DISABLED_MESSAGE: &str =
    "automatic backups are turned off; turn them on with: quorlite settings set auto_backups=on";

/// When the next scheduled backup is due.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Schedule {
    /// The catalog, which shows the time of the last backup, has not been read.
    Unknown,
    DueAt(Instant),
}

/// The outcome of an export.
#[derive(PartialEq, Eq)]
enum Exported {
    Copied,
    /// The configured name already has the same bytes.
    Identical,
    /// Another cluster's history is a head, and its users may depend on the configured name.
    Blocked,
}

pub(super) struct BackupTaker<'s> {
    session: &'s Session<'s>,
    uploader: Uploader<'s>,
    /// When the cluster was formed.
    formed_at: SystemTime,
    /// The [`Backup::content`] of the last backup that this process has stored or skipped, in any term.
    uploaded_content: &'s AtomicU64,
    schedule: Schedule,
    retry_at: Instant,
    head_watch: HeadWatch,
    unreproduced: UnreproducedBackups<'s>,
    deletion_retry_at: Instant,
    /// The version of the catalog on which `latest`, `lacks_plan` and the notices are based.
    reviewed_version: u64,
    /// The cluster's latest scheduled or requested backup, unless it is unusable.
    latest: Option<Backup>,
    /// Whether a history without a log archive needs an extra backup.
    lacks_plan: bool,
    /// When this leader last found that the database had no changes to back up.
    unchanged_at: Option<SystemTime>,
    watchdog: &'s Watchdog,
}

impl<'s> BackupTaker<'s> {
    pub fn new(
        session: &'s Session<'s>,
        watchdog: &'s Watchdog,
        formed_at: SystemTime,
        uploaded_content: &'s AtomicU64,
    ) -> Self {
        Self {
            session,
            uploader: Uploader::new(session, watchdog),
            formed_at,
            uploaded_content,
            schedule: Schedule::Unknown,
            retry_at: Instant::now(),
            head_watch: HeadWatch::new(session.config.limits.head_check_interval),
            unreproduced: UnreproducedBackups::new(session),
            deletion_retry_at: Instant::now(),
            reviewed_version: 0,
            latest: None,
            lacks_plan: false,
            unchanged_at: None,
            watchdog,
        }
    }

    /// Serves the requests of `service`, and checks every `tick` whether anything is due, until the session stops.
    pub async fn run(mut self, service: &Service, tick: Duration) {
        let mut stop = self.session.stop.clone();
        let mut wake_at = Instant::now();
        loop {
            let request = tokio::select! {
                biased;
                _ = stop.changed() => return,
                request = service.backup_requests().receive() => Some(request),
                () = tokio::time::sleep_until(wake_at) => None,
            };
            let started = Instant::now();
            self.watchdog.start();
            let outcome = match &request {
                Some((request, _)) => self.serve(request).await,
                None => self.do_due_work().await.map(|()| 0),
            };
            if stop.has_changed().is_ok() {
                self.record_outcome(outcome.as_ref().err(), started);
            }
            let outcome = outcome.map_err(|error| service::Error::new(service::FailureKind::Failed, error.to_string()));
            for waiter in request.into_iter().flat_map(|(_, waiters)| waiters) {
                // An error means that the client has disconnected.
                waiter.send(outcome.clone()).ok();
            }
            wake_at = Instant::now() + tick;
            if let Schedule::DueAt(due) = self.schedule {
                wake_at = wake_at.min(due);
            }
            wake_at = wake_at.max(self.retry_at);
        }
    }

    fn record_outcome(&mut self, error: Option<&Error>, started: Instant) {
        self.session.set_notice(Notice::Failure, error.map(ToString::to_string));
        let Some(error) = error else {
            self.retry_at = Instant::now();
            return self.watchdog.clear();
        };
        warn!(%error, "automatic backup failed; retrying later");
        let event = Event::warning(EventKind::Backup, "automatic backup failed");
        self.session.node.events().record(event.with_detail(error.to_string()));
        // The log may be waiting for this backup.
        self.session.wake_log.notify_one();
        self.watchdog.record_failure(error);
        self.retry_at = Instant::now() + started.elapsed().max(RETRY_DELAY_MIN).min(self.session.config.interval);
    }

    /// Serves a request, and returns the index of its backup, or 0 if there is none.
    async fn serve(&mut self, request: &TakeBackupRequest) -> Result<u64, Error> {
        match request.purpose() {
            BackupPurpose::Requested => self.take_regular_backup(BackupKind::Requested).await,
            BackupPurpose::Undo => {
                let revision = self.session.fetch_revision(self.watchdog).await?;
                if !self.session.is_used(&revision).await? {
                    return Ok(0);
                }
                Ok(self.uploader.upload(BackupKind::Undo).await?.point.index)
            }
            BackupPurpose::Repair => {
                let notice = format!("a restore drill failed: {}", request.reason);
                self.session.set_notice(Notice::FailedDrill, Some(notice));
                self.session.invalidate().await;
                Ok(0)
            }
            BackupPurpose::Refresh => {
                self.session.invalidate().await;
                self.session.wake_log.notify_one();
                self.review().await.map(|_| 0)
            }
        }
    }

    async fn do_due_work(&mut self) -> Result<(), Error> {
        let extra_reason = self.review().await?;
        let started = Instant::now();
        let is_unreproduced_due = self.unreproduced.check_due();
        let extra_reason = extra_reason.or(is_unreproduced_due.then_some("a node could not reproduce an entry"));
        let has_failed_drill = self.session.has_notice(Notice::FailedDrill);
        // An extra backup comes first, because it is taken even while scheduled backups are turned off.
        if let Some(reason) = extra_reason.or(has_failed_drill.then_some("a restore drill has failed")) {
            info!(reason, "taking an extra backup");
            self.uploader.upload(BackupKind::Extra).await?;
            if is_unreproduced_due {
                self.unreproduced.record_backup(started);
            }
            self.session.set_notice(Notice::FailedDrill, None);
            self.remove_expired_objects().await;
        }
        if self.session.has_notice(Notice::Retention) && self.deletion_retry_at <= started {
            self.remove_expired_objects().await;
        }
        if let Schedule::DueAt(due) = self.schedule
            && due <= started
        {
            self.take_regular_backup(BackupKind::Scheduled).await?;
            self.schedule = Schedule::DueAt(started + self.session.config.interval);
        }
        Ok(())
    }

    /// Brings the notices and the status up to date with the catalog. Returns why an extra backup is needed, if it is.
    async fn review(&mut self) -> Result<Option<&'static str>, Error> {
        let session = self.session;
        let revision = self.session.fetch_revision(self.watchdog).await?;
        let content = session.is_used(&revision).await?.then(|| identify_content(&revision));
        if content.is_some() {
            self.unreproduced.publish_index();
        }
        // A backup must become overdue even if the storage cannot be read.
        if self.schedule != Schedule::Unknown {
            self.update_status(content);
        } else if content.is_some() {
            let since = Some(SystemTime::now());
            session
                .status
                .update(|status| status.changed_since = status.changed_since.or(since));
        }
        session.check_destination().await?;
        self.check_for_other_histories(&revision).await?;
        let mut view = session.lock(&revision).await?;
        session.set_notice(Notice::UnsortedListings, session.repository().find_order_problem());
        if view.version != self.reviewed_version {
            self.review_heads(&mut view, &revision).await?;
            self.review_own_history(&view.catalog, &revision);
            self.reviewed_version = view.version;
        }
        if self.schedule == Schedule::Unknown {
            self.schedule = Schedule::DueAt(Instant::now() + self.find_initial_delay(&view.catalog));
        }
        self.update_status(content);
        Ok(view
            .extra_reason
            .or(self.lacks_plan.then_some("the newest state has no usable backup")))
    }

    /// Returns the time until the first scheduled backup of this term.
    fn find_initial_delay(&self, catalog: &Catalog) -> Duration {
        let start = match self.latest {
            Some(latest) => to_system_time(latest.taken_us),
            None => find_inherited_start(catalog).map_or(self.formed_at, |start| start.min(self.formed_at)),
        };
        match start.elapsed() {
            Ok(age) => self.session.config.interval.saturating_sub(age),
            // A start in the future comes from a wrong clock, and must not postpone backups.
            Err(_) => Duration::ZERO,
        }
    }

    /// `content` identifies the database's content, unless the database is unused.
    fn update_status(&mut self, content: Option<u64>) {
        let latest_at = self.latest.map(|latest| to_system_time(latest.taken_us));
        let start = latest_at.unwrap_or(self.formed_at);
        let is_unchanged = content.is_none() || content == self.latest.map(|latest| latest.content);
        if is_unchanged {
            self.unchanged_at = Some(SystemTime::now());
        }
        self.session.status.update(|status| {
            status.changed_since = if is_unchanged {
                None
            } else {
                self.unchanged_at.max(Some(start))
            };
            // Only the node that took a backup knows its duration.
            let known = |index| status.last.filter(|last| last.index == index);
            status.last = self.latest.zip(latest_at).map(|(latest, time)| {
                let (index, duration) = (latest.point.index, Duration::ZERO);
                known(index).unwrap_or(CompletedBackup { time, duration, index })
            });
        });
    }

    /// Invalidates the catalog if the records have changed recently, or if the file with the configured name cannot be
    /// an export.
    async fn check_for_other_histories(&mut self, revision: &Revision) -> Result<(), Error> {
        let repository = self.session.repository();
        let mut view = self.session.lock(revision).await?;
        self.head_watch.check(repository, &mut view).await?;
        if view.catalog.has_unknown_export() {
            drop(view);
            self.watchdog.suspend_during(repository.hash_export()).await?;
            self.session.invalidate().await;
        }
        Ok(())
    }

    async fn review_heads(&self, view: &mut View, revision: &Revision) -> Result<(), Error> {
        let mut heads = heads::list_heads(&view.catalog);
        let planner = Planner::for_own_history(&view.catalog, self.session.access());
        let has_stored = planner.is_some_and(|planner| planner.find_newest_state().is_some());
        if has_stored && !heads.iter().any(|head| head.is_own) {
            // An idle cluster leaves no trace, so a clone looks like its successor. A new timeline proves otherwise. A
            // leader that really has been replaced cannot commit one.
            warn!("another cluster has continued or retired this cluster's history; making it a head again");
            self.session.begin_timeline(view, &revision.lineage).await?;
            heads = heads::list_heads(&view.catalog);
        }
        // A cluster that has stored nothing yet may have lost the database that the location contains.
        let has_conflict = heads.len() > 1 || has_other_quorlite_head(&view.catalog);
        let conflict = has_conflict.then(|| heads::describe_conflict(&view.catalog, &heads));
        self.session.set_notice(Notice::Conflict, conflict);
        Ok(())
    }

    fn review_own_history(&mut self, catalog: &Catalog, revision: &Revision) {
        let access = self.session.access();
        let mut problem = catalog
            .unknown
            .as_ref()
            .map(|path| format!("{path} has an unknown format, so restores are rejected"));
        let planner = Planner::for_own_history(catalog, access.clone());
        self.unreproduced.review(planner.as_ref().map(Planner::latest_log));
        if let Some(planner) = planner {
            let log = planner.latest_log();
            let cluster = Some(ClusterId(revision.cluster_id));
            let mut regular = log.backups.iter().copied().filter(|backup| backup.kind.is_regular());
            let latest = regular.rfind(|backup| catalog.tree.cluster_of(backup.point.timeline) == cluster);
            // A backup is current only if it was taken in the database's present condition.
            let trust = database_trust(self.session.node);
            self.latest = latest
                .copied()
                .filter(|backup| log.is_readable(backup, &access) && catalog.trust_of(backup) == trust);
            let newest = planner.plan_target(&Target::Newest);
            // A foreign file does not record the settings with which it was restored.
            let lacks_plan = match &newest {
                Ok(plan) => plan.backup.kind == BackupKind::Foreign,
                // If a cluster that has begun timelines finds only another history, a clone has replaced its backups.
                Err(rejection) if rejection.reason == RejectionReason::Empty => {
                    revision.lineage.head().is_some() && has_other_quorlite_head(catalog)
                }
                Err(_) => true,
            };
            self.lacks_plan = lacks_plan && self.session.config.archive_delay.is_none();
            if newest.is_ok_and(|plan| catalog.trust_of(&plan.backup) == Trust::Suspect) {
                problem = Some("the newest state can be restored only from a suspect backup".to_owned());
            }
        }
        self.session.set_notice(Notice::Unrestorable, problem);
    }

    /// Takes a scheduled or requested backup. Returns its index, or 0 if the database has never been written to.
    async fn take_regular_backup(&mut self, kind: BackupKind) -> Result<u64, Error> {
        let Session { node, metrics, .. } = self.session;
        metrics.checks.inc();
        let confirming = node.reader().confirm_backup(node.membership().progress_timeout());
        self.watchdog.suspend_during(confirming).await.map_err(Error::copy)?;
        if !auto_backups_enabled(node).await? {
            return Err(Error::Invalid(DISABLED_MESSAGE.to_owned()));
        }
        let revision = self.session.fetch_revision(self.watchdog).await?;
        if !self.session.is_used(&revision).await? {
            metrics.skipped_unchanged.inc();
            return Ok(0);
        }
        // A requested backup is taken even if nothing has changed, because the last one may be corrupt.
        let content = identify_content(&revision);
        let trust = database_trust(node);
        let is_current =
            |backup: &Backup| kind == BackupKind::Scheduled && backup.content == content && backup.trust == trust;
        let published = match self.latest.filter(is_current) {
            Some(latest) => self.publish_unchanged(latest, &revision).await,
            None => self.upload_and_publish(kind).await,
        };
        if published.is_err() && self.session.stop.has_changed().is_ok() {
            metrics.uploads_failed.inc();
        }
        published
    }

    async fn upload_and_publish(&mut self, kind: BackupKind) -> Result<u64, Error> {
        let started = Instant::now();
        let backup = self.uploader.upload(kind).await?;
        self.latest = Some(backup);
        self.session.status.update(|status| {
            status.last = Some(CompletedBackup {
                time: SystemTime::now(),
                duration: started.elapsed(),
                index: backup.point.index,
            });
        });
        self.session.set_notice(Notice::FailedDrill, None);
        if backup.trust == Trust::Trusted
            && (self.session.config.is_timestamped || self.export(backup).await? != Exported::Blocked)
        {
            self.count_upload(&backup).await?;
        }
        self.schedule = Schedule::DueAt(started + self.session.config.interval);
        self.remove_expired_objects().await;
        self.review().await?;
        Ok(backup.point.index)
    }

    /// Counts a skipped backup, unless `latest` still has to be exported, e.g. after a crash or a conflict.
    async fn publish_unchanged(&mut self, latest: Backup, revision: &Revision) -> Result<u64, Error> {
        let session = self.session;
        let view = session.lock(revision).await?;
        let is_published = session.config.is_timestamped
            || latest.trust == Trust::Suspect
            || view.catalog.export == Export::Hashed(latest.hash)
            || has_other_quorlite_head(&view.catalog);
        drop(view);
        if !is_published && self.export(latest).await? == Exported::Copied {
            self.count_upload(&latest).await?;
            self.remove_expired_objects().await;
        } else if self.uploaded_content.swap(latest.content, Relaxed) == latest.content {
            session.metrics.skipped_unchanged.inc();
        } else {
            session.metrics.skipped_already_stored.inc();
        }
        Ok(latest.point.index)
    }

    /// Counts `backup`, which can now be read under its configured name.
    async fn count_upload(&self, backup: &Backup) -> Result<(), Error> {
        let destination = &self.session.repository().destination;
        if let Some(directory) = destination.directory() {
            let name = match backup.location {
                Location::Stamped(_) => backup.file_name(&destination.name),
                _ => destination.name.clone(),
            };
            directory.announce(&name, backup.point.index).await?;
        }
        self.uploaded_content.store(backup.content, Relaxed);
        let metrics = self.session.metrics;
        metrics.last_size_bytes.set(backup.bytes);
        metrics.sent_bytes.inc_by(backup.bytes);
        metrics.uploads_ok.inc();
        Ok(())
    }

    /// Reads the whole catalog again, and returns it with the revision that it describes.
    async fn read_fresh_catalog(&self) -> Result<(Catalog, Revision), Error> {
        let repository = self.session.repository();
        self.watchdog.suspend_during(repository.hash_export()).await?;
        self.session.invalidate().await;
        let revision = self.session.fetch_revision(self.watchdog).await?;
        let catalog = self.session.lock(&revision).await?.catalog.clone();
        Ok((catalog, revision))
    }

    /// Copies `backup` to the configured name.
    async fn export(&self, backup: Backup) -> Result<Exported, Error> {
        let (catalog, _) = self.read_fresh_catalog().await?;
        if let Export::Unread(_) = catalog.export {
            let location = &catalog.location;
            let reason = if catalog.is_export_cold {
                format!(
                    "could not replace {location}, because it is in an archive storage class and may be the only copy of \
                     another database; move it, or set \"timestamp\": true"
                )
            } else {
                format!("another program is writing to {location}")
            };
            return Err(Error::Invalid(reason));
        }
        if catalog.export == Export::Hashed(backup.hash) {
            return Ok(Exported::Identical);
        }
        if has_other_quorlite_head(&catalog) {
            return Ok(Exported::Blocked);
        }
        let wrap = |body| self.session.abort_on_stop(body);
        let exporting = self.session.repository().export(&backup, catalog.find_exported(), wrap);
        // A server-side copy reports no progress. The storage client's timeouts limit each request.
        self.watchdog.suspend_during(exporting).await?;
        self.session.invalidate().await;
        Ok(Exported::Copied)
    }

    /// Deletes what has expired. A failure is reported as a problem, and is retried.
    async fn remove_expired_objects(&mut self) {
        self.deletion_retry_at = Instant::now() + DELETION_RETRY_DELAY;
        let error = self
            .try_remove_expired_objects()
            .await
            .err()
            .map(|error| error.to_string());
        if let Some(error) = &error {
            self.session.metrics.deletions_failed.inc();
            warn!(error, "could not delete expired backups");
        }
        self.session.set_notice(Notice::Retention, error);
    }

    async fn try_remove_expired_objects(&self) -> Result<(), Error> {
        let Session { config, node, .. } = self.session;
        let (catalog, revision) = self.read_fresh_catalog().await?;
        // The old backups of a corrupt database may be its only intact copies.
        if database_trust(node) == Trust::Suspect || !auto_backups_enabled(node).await? {
            return Ok(());
        }
        let mut retention = config.retention;
        // Each backup under a fixed name replaces the previous backup, as in rqlite.
        if retention == Retention::default() && !config.is_timestamped && config.archive_delay.is_none() {
            retention.last = Some(1);
        }
        let expired = retention.select_expired(&catalog, config.interval, &revision.lineage);
        let steps = expired.list_steps(&catalog);
        let removing = config.repository.remove_expired(&expired, &steps);
        let removed = self.watchdog.suspend_during(removing).await;
        if !steps.is_empty() {
            self.session.invalidate().await;
        }
        removed?;
        self.session.metrics.deletions_ok.inc_by(expired.backups.len() as u64);
        Ok(())
    }
}

/// Returns when the first cluster since the history's last regular backup began. If each restore started the interval over,
/// a node that returns with `-auto-restore` more often than that would never take a backup that `keep_last` counts.
fn find_inherited_start(catalog: &Catalog) -> Option<SystemTime> {
    let planner = Planner::for_own_history(catalog, Access::default())?;
    let mut start = None;
    for log in planner.logs.iter().rev() {
        if log.backups.iter().any(|backup| backup.kind.is_regular()) {
            break;
        }
        if let Some(restore) = log.initial_restore() {
            start = Some(to_system_time(restore.started_us));
        }
    }
    start
}

fn has_other_quorlite_head(catalog: &Catalog) -> bool {
    let mut heads = heads::list_heads(catalog).into_iter();
    heads.any(|head| !head.is_own && !catalog.is_foreign(head.end.timeline))
}
