//! Takes automatic backups on the leader, and deletes expired backups.
//!
//! A new leader reads the time of the latest backup from the destination, and continues its [`schedule`]. Followers
//! poll the destination, so that every node can report the backup status.
//!
//! Each backup is stored with a revision, which identifies its content, and with its [history](store::history). After a
//! failover, for example, the new leader skips the upload if the stored backup already has the current revision. Only
//! the cluster's own ancestors are overwritten or expired. Any other backup, e.g. the newer backup that a node finds
//! after its volume was rolled back, is copied to another name first.
//!
//! While the database is known to be corrupt, the earlier backups may be the only intact copies. Each backup then gets
//! a new name that restores and the retention policy ignore, and no backup is replaced or deleted.

mod schedule;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, SystemTime};

use common::duration;
use futures_util::{StreamExt, stream};
use metrics::{Counter, Gauge, Registry, Scrape};
use service::BodyStream;
use service::backup_requests::BackupWaiter;
use service::message::{BackupFormat, BackupRequest};
use service::transfer::{BackupStream, stream_local_backup};
use service::{Service, TruncatedBody};
use store::Node;
use store::events::{Event, EventKind};
use store::history::{Lineage, Relation};
use store::member::Leadership;
use store::node::backup::Revision;
use store::problems::{ProblemKind, Watchdog};
use tokio::sync::watch;
use tokio::time::Instant as TokioInstant;
use tracing::{debug, info, warn};

use crate::config::AutoBackup;
use crate::error::Error;
use crate::inventory::{CORRUPT_MARKER, InventoryEntry, InventoryReader, REPLACED_MARKER, RelatedInventory};
use crate::local_database::{abort_on_stop, auto_backups_enabled, database_bytes, is_database_corrupt};
use crate::retention::{Retention, timestamped_name};
use crate::status::{AutoBackupState, BackupStatus, CompletedBackup};
use crate::storage::Destination;
use crate::storage::clock::ClockSource;
use crate::storage::object::{BackupMetadata, ObjectUpload, Stamp, StoredBackup};
use crate::uploader::schedule::Schedule;

#[cfg(test)]
mod tests {
    mod schedule;
    mod uploader;
}

/// Maximum time until the uploader notices that this node has gained or lost leadership.
const ROLE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The backup status is refreshed twice per backup interval, within these limits. On a follower, each refresh sends a
/// request to the destination.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_millis(250);
const REFRESH_INTERVAL_MAX: Duration = Duration::from_secs(60);

/// Maximum delay before a leader tries again to read the destination.
const READ_RETRY_DELAY_MAX: Duration = Duration::from_secs(5);

/// Maximum number of attempts to start copying the database.
const COPY_ATTEMPTS_MAX: usize = 10;

/// Delay between attempts to start copying the database.
const COPY_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Seconds between progress log messages during a long backup.
const PROGRESS_LOG_INTERVAL_S: u64 = 30;

/// How long `/status` keeps warning that two clusters share a backup destination, after this node last found the other
/// cluster's backup there.
const SHARED_DESTINATION_WARNING_DURATION: Duration = Duration::from_secs(3600);

/// The error reported while two clusters share a backup destination.
const SHARED_DESTINATION_MESSAGE: &str = "another cluster, a clone, or this cluster before a rollback has stored backups at the same location; they \
     have been kept (see quorlite backup list); configure a different backup name for each cluster";

/// The error reported while automatic backups are disabled for the cluster.
pub(crate) const BACKUPS_DISABLED_MESSAGE: &str = "automatic backups are disabled because this cluster may have started without restoring its backup; load that \
     backup if you need it, then allow new backups to replace it with: quorlite settings set auto_backups=on";

/// The error that `/status` reports after the uploader task has panicked, until the restarted task's first check for
/// changes.
const PANIC_MESSAGE: &str = "the backup task panicked; this is a bug, see the server log for details";

/// The error for a requested backup that this node can no longer take.
const LEADER_CHANGED_MESSAGE: &str = "the leader changed before the backup started; try again";

/// The task that takes a node's automatic backups.
pub struct Uploader {
    config: AutoBackup,
    node: Node,
    service: Service,
    status: BackupStatus,
    inventory: InventoryReader,
    last: Option<LastUpload>,
    schedule: Schedule,
    /// When the next backup is due, and the term for which that time was computed. `None` on a follower.
    due: Option<(TokioInstant, u64)>,
    /// The log index of the latest repair for which `due` accounts.
    repair_index: u64,
    /// When this leader last found a backup that conflicts with its history.
    foreign_backup_seen: Option<Instant>,
    /// Why the last backup could not be stored under the configured name, if it could not.
    name_problem: Option<String>,
    backup_watchdog: Watchdog,
    /// Watches a new leader's first read of the destination, which may be many hours before its first backup.
    read_watchdog: Watchdog,
    /// Whether that read has failed, and must be repeated.
    has_read_failed: bool,
    metrics: UploaderMetrics,
}

#[derive(Debug)]
struct UploaderMetrics {
    checks: Counter,
    uploads_ok: Counter,
    uploads_failed: Counter,
    skipped_unchanged: Counter,
    skipped_already_stored: Counter,
    sent_bytes: Counter,
    last_size_bytes: Gauge,
    deletions_ok: Counter,
    deletions_failed: Counter,
}

impl UploaderMetrics {
    fn register(registry: &Registry) -> Self {
        let uploads = registry.counter_family(
            "quorlite_auto_backup_uploads_total",
            "Total number of attempts to upload an automatic backup, by outcome.",
        );
        let skipped = registry.counter_family(
            "quorlite_auto_backup_skipped_total",
            "Total number of automatic backups skipped because the database is unchanged since this process's last \
             backup, or because the destination already has an up-to-date backup from any node.",
        );
        let deletions = registry.counter_family(
            "quorlite_auto_backup_deletions_total",
            "Total number of attempts to delete an expired backup, by outcome.",
        );
        Self {
            checks: registry.counter(
                "quorlite_auto_backup_checks_total",
                "Total number of times that this node, as the leader, checked whether a backup is needed.",
            ),
            uploads_ok: uploads.with_labels(&[("outcome", "ok")]),
            uploads_failed: uploads.with_labels(&[("outcome", "failed")]),
            skipped_unchanged: skipped.with_labels(&[("reason", "unchanged")]),
            skipped_already_stored: skipped.with_labels(&[("reason", "already_stored")]),
            sent_bytes: registry.counter(
                "quorlite_auto_backup_sent_bytes_total",
                "Total size in bytes of the automatic backups that this node has uploaded.",
            ),
            last_size_bytes: registry.gauge(
                "quorlite_auto_backup_last_size_bytes",
                "Size in bytes of the last automatic backup that this node uploaded, or 0 if none.",
            ),
            deletions_ok: deletions.with_labels(&[("outcome", "ok")]),
            deletions_failed: deletions.with_labels(&[("outcome", "failed")]),
        }
    }
}

/// Reports the status of automatic backups, and on the leader the status of the log archive.
fn report_status(status: &AutoBackupState, scrape: &mut Scrape<'_>) {
    let unix_time = |last: CompletedBackup| last.time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    scrape.gauge(
        "quorlite_auto_backup_last_time_seconds",
        "Unix time of the cluster's latest automatic backup, or 0 if none.",
        status.last.map_or(0.0, |last| unix_time(last).as_secs_f64()),
    );
    scrape.gauge(
        "quorlite_auto_backup_uploaded_bytes",
        "Bytes uploaded so far for the backup in progress.",
        status.uploaded_bytes.unwrap_or(0),
    );
    scrape.flag(
        "quorlite_auto_backup_failing",
        "1 if the last automatic backup attempt failed.",
        status.error.is_some(),
    );
    scrape.flag(
        "quorlite_auto_backup_overdue",
        "1 if a change has gone without an automatic backup for two intervals.",
        status.is_overdue(SystemTime::now()),
    );
    let Some(archive) = &status.archive else { return };
    let age = |until: SystemTime| until.elapsed().unwrap_or_default().as_secs_f64();
    scrape.gauge(
        "quorlite_archive_age_seconds",
        "Age in seconds of the latest recoverable state in the log archive, or infinity if there is none.",
        archive.restorable_until.map_or(f64::INFINITY, age),
    );
    scrape.flag(
        "quorlite_archive_failing",
        "1 if the log archive is behind because of an error.",
        archive.error.is_some(),
    );
}

/// Where a backup is stored.
struct UploadTarget {
    name: String,
    /// The metadata of the backup that has this name and may be overwritten. If another backup takes its place during
    /// the upload, the upload fails.
    replaces: Option<BackupMetadata>,
}

/// The most recent backup that this node uploaded.
struct LastUpload {
    revision: Revision,
    /// The Raft term in which the backup was uploaded. In a later term, another leader may have uploaded a newer
    /// backup.
    term: u64,
    kind: BackupKind,
}

/// Whether a backup may replace earlier backups.
#[derive(Clone, Copy, PartialEq, Eq)]
enum BackupKind {
    Regular,
    /// The database is known to be corrupt, so the backup has a separate name.
    Corrupt,
}

/// Why a backup is taken.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trigger {
    /// The backup is skipped if nothing has changed.
    Schedule,
    /// The backup is taken even if nothing has changed, because the user may have found that the last one is invalid.
    Request,
}

impl Uploader {
    /// Creates an uploader for the database of `service`. The first backup is scheduled from `formed_at`, the time at
    /// which the cluster was formed.
    pub fn new(config: AutoBackup, service: Service, status: BackupStatus, formed_at: SystemTime) -> Self {
        let node = service.node().clone();
        let previous = status.current_state();
        // There already is a status only if the previous uploader panicked and this uploader replaces it.
        if previous.is_none() {
            let status = status.clone();
            node.metrics().collect(move |scrape| {
                if let Some(status) = status.current_state() {
                    report_status(&status, scrape);
                }
            });
        }
        status.set_initial_state(AutoBackupState {
            destination: config.destination.describe(),
            status_destination: config.destination.describe_for_status(),
            interval: config.interval,
            last: previous.as_ref().and_then(|status| status.last),
            changed_since: previous.as_ref().and_then(|status| status.changed_since),
            uploaded_bytes: None,
            error: previous.as_ref().map(|_| PANIC_MESSAGE.to_owned()),
            archive: previous.and_then(|status| status.archive),
        });
        let destination = config.destination.describe();
        let add_watchdog = |task| node.monitor().problems().add_watchdog(ProblemKind::BackupFailing, task);
        Self {
            backup_watchdog: add_watchdog(format!("the backup to {destination}")),
            read_watchdog: add_watchdog(format!("reading the backups at {destination}")),
            has_read_failed: false,
            metrics: UploaderMetrics::register(node.metrics()),
            schedule: Schedule::new(config.interval, formed_at),
            due: None,
            inventory: InventoryReader::new(&config),
            config,
            node,
            service,
            status,
            last: None,
            repair_index: 0,
            foreign_backup_seen: None,
            name_problem: None,
        }
    }

    /// Runs until the sender of `stop` is dropped. A backup in progress is then aborted and its partial upload deleted.
    pub async fn run(mut self, mut stop: watch::Receiver<()>) {
        let interval = self.config.interval;
        let destination = self.config.destination.describe();
        info!(%destination, interval = duration::format_duration(interval), "automatic backups enabled");
        let service = self.service.clone();
        loop {
            let (term, waiters) = tokio::select! {
                biased;
                _ = stop.changed() => return,
                waiters = service.backup_requests().receive() => (service.node().leader_term(Leadership::Current), waiters),
                term = self.wait_until_due() => (Some(term), Vec::new()),
            };
            let Some(term) = term else {
                send_outcome(waiters, &Err(Error::Invalid(LEADER_CHANGED_MESSAGE.to_owned())));
                continue;
            };
            let trigger = if waiters.is_empty() {
                Trigger::Schedule
            } else {
                Trigger::Request
            };
            let started = TokioInstant::now();
            let previous = self.schedule.latest.clone();
            let outcome = self.back_up(trigger, &stop).await;
            match &outcome {
                Ok(index) => self.record_success(*index),
                Err(Error::Stopped) => return,
                Err(error) => {
                    warn!(%error, %destination, "automatic backup failed; retrying later");
                    let event = Event::warning(EventKind::Backup, "automatic backup failed");
                    self.node.events().record(event.with_detail(error.to_string()));
                    self.update_status(|status| status.error = Some(error.to_string()));
                    self.backup_watchdog.record_failure(error);
                }
            }
            self.update_status(|status| status.uploaded_bytes = None);
            send_outcome(waiters, &outcome);
            let delay = if self.schedule.latest == previous {
                self.schedule.retry_delay()
            } else {
                interval
            };
            self.due = Some((started + delay, term));
        }
    }

    /// Records a backup at the log index `index`, or `None` for a skipped backup.
    fn record_success(&mut self, index: Option<u64>) {
        let shared = self
            .is_destination_shared()
            .then(|| SHARED_DESTINATION_MESSAGE.to_owned());
        let error = self.name_problem.clone().or(shared);
        match &error {
            Some(error) => self.backup_watchdog.record_failure(error),
            None => self.backup_watchdog.clear(),
        }
        self.update_status(|status| status.error = error);
        // The credentials may allow only writing, which is enough for timestamped backups.
        if index.is_some() {
            self.has_read_failed = false;
            self.read_watchdog.clear();
        }
    }

    /// Keeps the backup status up to date until this node is the leader and a backup is due. Returns the leader's term.
    async fn wait_until_due(&mut self) -> u64 {
        let refresh_interval = (self.config.interval / 2).clamp(REFRESH_INTERVAL_MIN, REFRESH_INTERVAL_MAX);
        let mut refresh_at = TokioInstant::now();
        loop {
            // Until a leader is current, its database may be older than the stored backup.
            let leader_term = self.node.leader_term(Leadership::Current);
            if leader_term.is_some() && self.has_new_repair().await {
                // The latest backup may have become suspect, so compute the schedule again.
                self.due = None;
            }
            let has_role_changed = leader_term != self.due.map(|(_, term)| term);
            if (has_role_changed || TokioInstant::now() >= refresh_at) && self.refresh_status(leader_term).await {
                let delay_max = if self.has_read_failed {
                    READ_RETRY_DELAY_MAX
                } else {
                    Duration::MAX
                };
                refresh_at = TokioInstant::now() + refresh_interval.min(delay_max);
            }
            let mut delay = ROLE_POLL_INTERVAL.min(self.config.interval);
            if let Some((due, term)) = self.due.filter(|(_, term)| Some(*term) == leader_term) {
                delay = delay.min(due.saturating_duration_since(TokioInstant::now()));
                if delay.is_zero() {
                    return term;
                }
            }
            tokio::time::sleep(delay).await;
        }
    }

    /// Returns whether a node has been repaired since the previous call.
    async fn has_new_repair(&mut self) -> bool {
        let Ok(revision) = self.node.backups().fetch_revision().await else {
            return false;
        };
        let index = revision.lineage.last_repair_index();
        std::mem::replace(&mut self.repair_index, index) != index
    }

    /// Updates the schedule and the shared status. Returns false if this node cannot do so yet, e.g. because it has not
    /// joined a cluster.
    async fn refresh_status(&mut self, leader_term: Option<u64>) -> bool {
        let revision = self.node.backups().fetch_revision().await;
        let Some(revision) = revision.ok().filter(|revision| revision.index > 0) else {
            return false;
        };
        if leader_term.is_none() {
            self.backup_watchdog.clear();
            self.read_watchdog.clear();
        }
        // A leader takes all backups of its term, so it needs to read the destination only once.
        let is_scheduled = leader_term.is_some() && leader_term == self.due.map(|(_, term)| term);
        let mut is_known = true;
        if !is_scheduled || self.has_read_failed {
            is_known = self.load_latest_backup(&revision, leader_term).await;
            self.has_read_failed = leader_term.is_some() && !is_known;
            if !is_scheduled || is_known {
                let due = TokioInstant::now() + self.schedule.time_until_due(SystemTime::now());
                self.due = leader_term.map(|term| (due, term));
            }
        }
        let tag = self.config.destination.revision_tag(&revision);
        let changed_since = self.schedule.observe_revision(&revision, &tag, SystemTime::now());
        // A directory may be local to each machine, in which case a follower does not see the leader's backups.
        let sees_all_backups = is_known && self.config.destination.clock_source() == ClockSource::Bucket;
        self.update_status(|status| {
            status.changed_since = if leader_term.is_some() || sees_all_backups {
                changed_since
            } else {
                None
            };
            if !self.node.is_leader(Leadership::Active) {
                status.error = None;
            }
        });
        true
    }

    /// Reads this cluster's latest trusted backup from the destination into the schedule and the shared status. Returns false
    /// if the destination cannot be read.
    async fn load_latest_backup(&mut self, revision: &Revision, leader_term: Option<u64>) -> bool {
        let reading = self.read_inventory(revision);
        let inventory = match leader_term {
            Some(_) => self.read_watchdog.watch(reading).await,
            None => reading.await,
        };
        let latest = match inventory {
            Ok(inventory) => self.find_latest_backup(&inventory).map(|latest| StoredBackup {
                metadata: latest.metadata.clone(),
                time: latest.object.time(),
            }),
            Err(error) => {
                debug!(%error, "could not read the metadata of the latest backup");
                return false;
            }
        };
        self.update_status(|status| {
            // Only the node that took a backup knows its duration.
            let own = |index| status.last.filter(|last| last.index == index);
            status.last = latest.as_ref().map(|latest| {
                own(latest.metadata.index).unwrap_or(CompletedBackup {
                    time: latest.time,
                    duration: Duration::ZERO,
                    index: latest.metadata.index,
                })
            });
        });
        self.schedule.latest = latest;
        true
    }

    fn update_status(&self, change: impl FnOnce(&mut AutoBackupState)) {
        self.status.update(change);
    }

    /// Takes a backup if this node is the leader. Returns its log index, or `None` if the backup was skipped.
    async fn back_up(&mut self, trigger: Trigger, stop: &watch::Receiver<()>) -> Result<Option<u64>, Error> {
        if !self.node.is_leader(Leadership::Active) {
            return match trigger {
                Trigger::Schedule => Ok(None),
                Trigger::Request => Err(Error::Invalid(LEADER_CHANGED_MESSAGE.to_owned())),
            };
        }
        self.metrics.checks.inc();
        self.node
            .reader()
            .confirm_backup(self.node.membership().progress_timeout())
            .await
            .map_err(Error::copy)?;
        if !auto_backups_enabled(&self.node).await.map_err(Error::copy)? {
            return Err(Error::Invalid(BACKUPS_DISABLED_MESSAGE.to_owned()));
        }
        let revision = self.node.backups().fetch_revision().await.map_err(Error::copy)?;
        let term = self.node.status().term;
        let kind = if is_database_corrupt(&self.node) {
            BackupKind::Corrupt
        } else {
            BackupKind::Regular
        };
        if revision.is_pristine {
            self.metrics.skipped_unchanged.inc();
            return Ok(None);
        }
        // The earlier steps wait only for the writer and the leader, which have their own problems.
        self.backup_watchdog.start();
        // Check the destination even if nothing has changed, because another cluster may have overwritten the backup.
        let inventory = self.read_inventory(&revision).await;
        if let Ok(inventory) = &inventory {
            self.report_conflicts(inventory);
        }
        let inventory = inventory.as_ref().ok();
        if kind == BackupKind::Regular && inventory.is_some_and(RelatedInventory::is_displaced) {
            // A backup on a new timeline shows that this cluster is still running, even if it is idle.
            self.preserve_lineage(&revision.lineage).await?;
            self.node.archive().begin_timeline(&revision.lineage).await?;
        } else if trigger == Trigger::Schedule && self.skip_if_unchanged(&revision, term, kind, inventory) {
            return Ok(None);
        } else if revision.lineage.open_timeline().is_none_or(|open| open.term != term) {
            self.preserve_lineage(&revision.lineage).await?;
        }
        self.node.archive().ensure_timeline().await?;
        let revision = self.node.backups().fetch_revision().await.map_err(Error::copy)?;
        let target = self.prepare_target(kind, &revision).await?;
        let revision = self.upload_and_record(stop, term, kind, &target).await?;
        if kind == BackupKind::Regular && !is_database_corrupt(&self.node) {
            self.remove_expired_backups(&target.name, &revision).await;
        }
        Ok(Some(revision.index))
    }

    /// Calls [`InventoryReader::preserve_lineage`], which must precede a new timeline, and counts a failure.
    async fn preserve_lineage(&self, lineage: &Lineage) -> Result<(), Error> {
        let preserved = self.inventory.preserve_lineage(lineage).await;
        preserved.inspect_err(|_| {
            self.metrics.uploads_failed.inc();
        })
    }

    /// Returns whether a backup of `revision` is already stored, and counts the outcome. `inventory` is `None` if the
    /// destination cannot be read.
    fn skip_if_unchanged(
        &self,
        revision: &Revision,
        term: u64,
        kind: BackupKind,
        inventory: Option<&RelatedInventory>,
    ) -> bool {
        let last = self.last.as_ref().filter(|last| last.kind == kind);
        let was_uploaded = last.is_some_and(|last| last.revision.has_same_content(revision));
        let has_uploaded_in_term = last.is_some_and(|last| last.term == term);
        let is_stored = match (kind, inventory) {
            (BackupKind::Regular, Some(inventory)) => {
                let tag = self.config.destination.revision_tag(revision);
                self.find_latest_backup(inventory)
                    .is_some_and(|it| it.metadata.tag() == tag)
            }
            _ => was_uploaded,
        };
        if is_stored && was_uploaded {
            self.metrics.skipped_unchanged.inc();
            return true;
        }
        // If this leader's upload has the same tag but other content, the database file has been replaced since.
        if is_stored && !has_uploaded_in_term {
            self.metrics.skipped_already_stored.inc();
            return true;
        }
        false
    }

    /// Calls [`Self::upload_backup`], and records its outcome.
    async fn upload_and_record(
        &mut self,
        stop: &watch::Receiver<()>,
        term: u64,
        kind: BackupKind,
        target: &UploadTarget,
    ) -> Result<Revision, Error> {
        let uploaded = self.upload_backup(stop, term, kind, target).await;
        match &uploaded {
            Ok((metadata, revision)) => {
                self.metrics.uploads_ok.inc();
                let metadata = metadata.clone();
                let time = SystemTime::now();
                self.schedule.latest = Some(StoredBackup { metadata, time });
                let revision = revision.clone();
                self.last = Some(LastUpload { revision, term, kind });
            }
            Err(Error::Stopped) => {}
            Err(_) => {
                self.metrics.uploads_failed.inc();
            }
        }
        uploaded.map(|(_, revision)| revision)
    }

    /// Reads the backups that the next backup could replace or expire.
    async fn read_inventory(&self, revision: &Revision) -> Result<RelatedInventory, Error> {
        let inventory = if self.config.is_timestamped {
            self.inventory.read(|_| true).await?
        } else {
            self.inventory.read_one(self.config.destination.name()).await?
        };
        self.inventory.relate(inventory, revision).await
    }

    /// Returns this cluster's latest regular backup, unless it is suspect.
    fn find_latest_backup<'i>(&self, inventory: &'i RelatedInventory) -> Option<&'i InventoryEntry> {
        let mut own = inventory.select(Relation::Own);
        let latest = own.rfind(|backup| self.inventory.is_regular(&backup.object.name));
        latest.filter(|backup| !inventory.is_suspect(backup))
    }

    /// Chooses the name of the next backup, and preserves any backup with that name that this cluster must not overwrite.
    async fn prepare_target(&mut self, kind: BackupKind, revision: &Revision) -> Result<UploadTarget, Error> {
        let configured = self.config.destination.name();
        let timestamped = timestamped_name(configured, chrono::Utc::now());
        let suffix = match kind {
            BackupKind::Regular => String::new(),
            BackupKind::Corrupt => format!("{CORRUPT_MARKER}{}", revision.index),
        };
        let stem = if self.config.is_timestamped {
            &timestamped
        } else {
            configured
        };
        let name = format!("{stem}{suffix}");
        let error = match self.preserve_other_backup(&name, revision).await {
            Ok(replaces) => {
                self.name_problem = None;
                return Ok(UploadTarget { name, replaces });
            }
            Err(error) => error,
        };
        // The existing backup may be the only copy of other data. A timestamp makes a name that is very likely unused.
        let name = format!("{timestamped}{suffix}");
        warn!(%error, name, "could not check or preserve the existing backup; storing the new backup under another name");
        self.name_problem = (!self.config.is_timestamped).then(|| {
            format!("the backup was stored as {name}, because it may not be safe to overwrite {configured}: {error}")
        });
        Ok(UploadTarget { name, replaces: None })
    }

    /// Copies the backup called `name` to an unused name, unless it is this cluster's own ancestor. Returns the
    /// backup's metadata, or `None` if there is no such backup.
    async fn preserve_other_backup(&self, name: &str, revision: &Revision) -> Result<Option<BackupMetadata>, Error> {
        let destination = &self.config.destination;
        let inventory = self.inventory.read_one(name).await?;
        let inventory = self.inventory.relate(inventory, revision).await?;
        let Some(existing) = inventory.backups.first() else {
            return Ok(None);
        };
        let metadata = &existing.metadata;
        if inventory.relation(existing) == Relation::Own {
            return Ok(Some(metadata.clone()));
        }
        // Different histories can have backups with the same index.
        let first_name = format!("{name}{REPLACED_MARKER}{}", metadata.index);
        let mut copy_name = first_name.clone();
        for number in 2_u64.. {
            match destination.find_backup(&copy_name).await? {
                None => break,
                // An earlier attempt has made the copy.
                Some(copy) if existing.stored.is_some() && copy.metadata == *metadata => {
                    return Ok(Some(copy.metadata));
                }
                Some(_) => copy_name = format!("{first_name}-{number}"),
            }
        }
        let bytes = database_bytes(&self.node);
        let progress = |sent| self.backup_watchdog.begin_step(destination.upload_pause_max(sent));
        destination
            .copy(name, &copy_name, metadata.clone(), bytes, &progress)
            .await?;
        warn!(
            name = copy_name,
            "preserved a backup of another history under a new name"
        );
        Ok(Some(metadata.clone()))
    }

    /// Starts or extends the warning about a shared destination if `inventory` shows a conflict.
    fn report_conflicts(&mut self, inventory: &RelatedInventory) {
        // Timestamped backups stay, so an old one matters only until this cluster has stored a backup after it.
        // Compare when the backups were taken. An object's modification time changes when it is copied to another name, and
        // may belong to an earlier backup if the object was overwritten after the listing.
        let taken_us = |backup: &InventoryEntry| backup.stored.map(|stored| stored.time_us);
        let own_us = inventory.select(Relation::Own).filter_map(taken_us).max();
        let is_new = |backup: &&InventoryEntry| taken_us(backup) >= own_us;
        if !inventory
            .backups
            .iter()
            .filter(is_new)
            .any(|it| inventory.is_conflict(it))
        {
            return;
        }
        if !self.is_destination_shared() {
            warn!(
                destination = self.config.destination.describe(),
                "{SHARED_DESTINATION_MESSAGE}"
            );
        }
        self.foreign_backup_seen = Some(Instant::now());
    }

    /// Returns whether another cluster was found to use the same destination within the last
    /// [`SHARED_DESTINATION_WARNING_DURATION`]. A single check is not enough, because at any moment the latest backup
    /// may be from either cluster.
    fn is_destination_shared(&self) -> bool {
        self.foreign_backup_seen
            .is_some_and(|seen| seen.elapsed() < SHARED_DESTINATION_WARNING_DURATION)
    }

    /// Streams a backup to the destination as the leader of `term`. Returns the backup's metadata and revision.
    async fn upload_backup(
        &self,
        stop: &watch::Receiver<()>,
        term: u64,
        kind: BackupKind,
        target: &UploadTarget,
    ) -> Result<(BackupMetadata, Revision), Error> {
        let started = Instant::now();
        // Vacuuming a large database takes minutes.
        let copying = self.start_database_copy(kind);
        let BackupStream { revision, body } = self.backup_watchdog.suspend_during(copying).await?;
        let log_due = AtomicU64::new(PROGRESS_LOG_INTERVAL_S);
        let node = self.node.clone();
        let name = &target.name;
        if revision
            .lineage
            .open_timeline()
            .is_none_or(|timeline| timeline.term != term)
        {
            return Err(Error::Invalid(LEADER_CHANGED_MESSAGE.to_owned()));
        }
        let stamp = Stamp {
            time_us: chrono::Utc::now().timestamp_micros(),
            lineage: revision.lineage.clone(),
        };
        let metadata = BackupMetadata::new(revision.index, &self.config.destination.revision_tag(&revision), &stamp);
        let mut body = abort_on_stop(stop.clone(), body);
        body = fail_if_replaced(body, Arc::clone(&self.config.destination), target);
        if kind == BackupKind::Regular {
            body = fail_if_corrupt(body, self.node.clone());
        }
        let upload = ObjectUpload {
            metadata: Some(metadata.clone()),
            body: fail_if_leadership_lost(body, move || node.leader_term(Leadership::Active) == Some(term)),
            bytes: database_bytes(&self.node),
            progress: &|sent| {
                let pause_max = self.config.destination.upload_pause_max(sent);
                self.backup_watchdog.begin_step(pause_max);
                self.update_status(|backup| backup.uploaded_bytes = Some(sent));
                let seconds = started.elapsed().as_secs();
                if seconds >= log_due.load(Relaxed) {
                    log_due.store(seconds + PROGRESS_LOG_INTERVAL_S, Relaxed);
                    info!(name, sent, "backup in progress");
                }
            },
        };
        let result = self.config.destination.put(name, upload).await;
        let bytes = result.map_err(|error| match stop.has_changed() {
            Ok(_) => error,
            Err(_) => Error::Stopped,
        })?;
        self.metrics.last_size_bytes.set(bytes);
        self.metrics.sent_bytes.inc_by(bytes);
        let last = CompletedBackup {
            time: SystemTime::now(),
            duration: started.elapsed(),
            index: revision.index,
        };
        self.update_status(|backup| backup.last = Some(last));
        info!(
            name,
            bytes,
            index = revision.index,
            took = duration::format_duration(last.duration),
            "backup uploaded"
        );
        let detail = format!("{name}, {bytes} bytes, at log index {}", revision.index);
        self.node
            .events()
            .record(Event::info(EventKind::Backup, "backup uploaded").with_detail(detail));
        Ok((metadata, revision))
    }

    /// Starts copying the database. Retries on failure, because SQLite may be busy.
    async fn start_database_copy(&self, kind: BackupKind) -> Result<BackupStream, Error> {
        // VACUUM can fail on a corrupt database, and would discard pages from which data can still be salvaged.
        let backup_format = if self.config.is_vacuumed && kind == BackupKind::Regular {
            BackupFormat::Compact
        } else {
            BackupFormat::Wal
        };
        let mut request = BackupRequest {
            form: backup_format.into(),
            tables: Vec::new(),
            compress: self.config.is_compressed,
        };
        let mut attempts = 1;
        loop {
            match stream_local_backup(&self.node, request.clone()).await {
                Ok(copy) => return Ok(copy),
                Err(error)
                    if error.kind() == service::FailureKind::DiskFull && request.form() == BackupFormat::Compact =>
                {
                    warn!(
                        why = error.message,
                        "not enough disk space to vacuum the backup; taking the backup without vacuuming"
                    );
                    request.set_form(BackupFormat::Wal);
                    continue;
                }
                Err(error) if attempts == COPY_ATTEMPTS_MAX => return Err(Error::Copy(error.to_string())),
                Err(_) => attempts += 1,
            }
            tokio::time::sleep(COPY_RETRY_DELAY).await;
        }
    }

    /// Deletes expired backups. `newest` is the name of the backup that was just uploaded, and `revision` is its
    /// revision. If a deletion fails, the next call deletes the remaining backups.
    async fn remove_expired_backups(&self, newest: &str, revision: &Revision) {
        let destination = Arc::clone(&self.config.destination);
        let retention = self.config.retention;
        if !self.config.is_timestamped || retention == Retention::default() {
            return;
        }
        let failures = self.metrics.deletions_failed.clone();
        let report_failure = |error: Error| {
            failures.inc();
            warn!(%error, "could not delete expired backups");
        };
        let inventory = match self.read_inventory(revision).await {
            Ok(inventory) => inventory,
            Err(error) => return report_failure(error),
        };
        // A clone regards the backups from before the copy as its own too, and may have a longer retention period.
        let branches = Vec::from_iter(inventory.select(Relation::Branch).filter_map(|backup| backup.stored));
        let branches = inventory.histories.heads(&branches);
        let branches = Vec::from_iter(branches.iter().map(|head| inventory.histories.history(head.point)));
        let is_shared = |backup: &InventoryEntry| {
            let point = backup.stored.map(|stored| stored.point);
            point.is_some_and(|point| branches.iter().any(|branch| branch.contains(point)))
        };
        let own = inventory.select(Relation::Own).filter(|backup| !is_shared(backup));
        let own = own.map(|backup| backup.object.clone()).collect();
        for name in retention.select_expired(destination.name(), own, newest, destination.clock_source()) {
            if let Err(error) = destination.remove(&name).await {
                return report_failure(error);
            }
            self.backup_watchdog.record_progress();
            self.metrics.deletions_ok.inc();
            info!(name, "deleted expired backup");
        }
    }
}

/// Reports the outcome of [`Uploader::back_up`] to the clients that requested the backup.
fn send_outcome(waiters: Vec<BackupWaiter>, outcome: &Result<Option<u64>, Error>) {
    let outcome = match outcome {
        Ok(index) => Ok(index.unwrap_or(0)),
        Err(error) => Err(service::Error::new(service::FailureKind::Failed, error.to_string())),
    };
    for waiter in waiters {
        // An error means that the client has disconnected.
        waiter.send(outcome.clone()).ok();
    }
}

/// Appends an error to the end of `body` if another cluster has stored a backup at `target` by then, which aborts the
/// upload. The next attempt preserves that backup.
fn fail_if_replaced(body: BodyStream, destination: Arc<Destination>, target: &UploadTarget) -> BodyStream {
    let name = target.name.clone();
    let expected = target.replaces.clone();
    let end = stream::once(async move {
        // The name was safe when the upload began, so a failed request is no reason to discard the backup.
        let found = destination.find_backup(&name).await.ok().flatten()?;
        let problem = format!("another cluster stored {name} during the upload");
        (Some(found.metadata) != expected).then_some(Err(TruncatedBody(problem)))
    });
    Box::pin(body.chain(end.filter_map(std::future::ready)))
}

/// Appends an error to the end of `body` if the database is known to be corrupt by then, which aborts the upload.
fn fail_if_corrupt(body: BodyStream, node: Node) -> BodyStream {
    let corrupt = || {
        Err(TruncatedBody(
            "the database was found to be corrupt during the backup".to_owned(),
        ))
    };
    let end = stream::once(async move { is_database_corrupt(&node).then(corrupt) });
    Box::pin(body.chain(end.filter_map(std::future::ready)))
}

/// Appends an error to the end of `body` if this node has lost leadership by then, which aborts the upload. Otherwise a
/// slow upload could overwrite a newer backup from the next leader.
fn fail_if_leadership_lost(body: BodyStream, is_leading: impl FnOnce() -> bool + Send + 'static) -> BodyStream {
    let end = stream::once(async move { is_leading() });
    let deposed = || {
        Err(TruncatedBody(
            "this node is no longer the leader; the next leader will take the backup".to_owned(),
        ))
    };
    let end = end.filter_map(move |is_leader| std::future::ready((!is_leader).then(deposed)));
    Box::pin(body.chain(end))
}
