//! What the two halves of the scheduler share during one term: the catalog, and the timeline to which they write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use store::Node;
use store::history::Lineage;
use store::node::backup::Revision;
use store::problems::{Finding, ProblemKind, Reporter, Watchdog};
use tokio::sync::{self, MutexGuard, Notify, watch};
use tokio::time::Instant;
use tracing::warn;

use crate::catalog::{Catalog, CorruptObjects, DatabasePosition};
use crate::config::AutoBackup;
use crate::error::Error;
use crate::local_database::{database_trust, is_unused};
use crate::log::Access;
use crate::names::{Backup, Record, Trust};
use crate::repository::Repository;
use crate::scheduler::counters::SchedulerMetrics;
use crate::status::BackupStatus;
use crate::storage::object::Chunks;

/// How often a leader reads the whole catalog if nothing else makes it do so.
const REFRESH_INTERVAL: Duration = Duration::from_secs(3600);

/// How long to wait before a failed deletion is tried again.
pub(super) const DELETION_RETRY_DELAY: Duration = Duration::from_secs(30);

pub(super) struct Session<'s> {
    pub config: &'s AutoBackup,
    pub node: &'s Node,
    pub status: &'s BackupStatus,
    pub metrics: &'s SchedulerMetrics,
    /// Closed when this node is no longer the leader, or is shutting down.
    pub stop: watch::Receiver<()>,
    /// Makes the log uploader run before its `delay` has passed.
    pub wake_log: Notify,
    view: sync::Mutex<View>,
    /// Whether a statement is known to have changed the database.
    was_used: AtomicBool,
    /// The errors and the problems that `last_error` reports, most important first.
    notices: Mutex<BTreeMap<Notice, String>>,
    reporter: Reporter,
}

/// The leader's picture of the repository. The leader adds its own uploads, so it rarely needs to list anything.
#[derive(Default)]
pub(super) struct View {
    pub catalog: Catalog,
    /// When the catalog was read, or `None` if it has to be read before it is used.
    pub read_at: Option<Instant>,
    /// Increases whenever the catalog changes.
    pub version: u64,
    /// The newest revision that either half of the scheduler has seen.
    revision: Option<Revision>,
    /// The backups in the last listing, without the uploads since then.
    listed_backups: BTreeSet<Backup>,
    /// Whether this session has found or stored the marker, which may have been lost.
    has_marker: bool,
    /// Whether anything has been uploaded since the last check for other histories.
    pub has_uploaded: bool,
    /// Why the log archive needs an extra backup, if it does.
    pub extra_reason: Option<&'static str>,
    /// The state in the backup that is being uploaded. After a gap, the log continues from there.
    pub started_backup: Option<Cursor>,
}

/// A state after which the log can be archived.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cursor {
    pub index: u64,
    /// The time of the last write at or before `index`.
    pub clock_us: i64,
}

impl Cursor {
    pub fn new(index: u64, clock_us: i64) -> Self {
        Self { index, clock_us }
    }

    pub fn at(backup: &Backup) -> Self {
        Self::new(backup.point.index, backup.clock_us)
    }
}

/// A cause of `last_error`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Notice {
    Failure,
    Conflict,
    UnsortedListings,
    FailedDrill,
    Unrestorable,
    DeferredBackup,
    Retention,
    Compaction,
}

impl Notice {
    fn problem(self) -> Option<ProblemKind> {
        match self {
            // The watchdog reports it.
            Self::Failure => None,
            Self::Conflict => Some(ProblemKind::BackupConflict),
            Self::UnsortedListings | Self::FailedDrill | Self::Unrestorable | Self::DeferredBackup => {
                Some(ProblemKind::BackupUnrestorable)
            }
            Self::Retention | Self::Compaction => Some(ProblemKind::BackupDeletionFailing),
        }
    }
}

impl<'s> Session<'s> {
    pub fn new(
        config: &'s AutoBackup,
        node: &'s Node,
        status: &'s BackupStatus,
        metrics: &'s SchedulerMetrics,
        stop: watch::Receiver<()>,
    ) -> Self {
        Self {
            config,
            node,
            status,
            metrics,
            stop,
            wake_log: Notify::new(),
            view: sync::Mutex::default(),
            was_used: AtomicBool::new(false),
            notices: Mutex::default(),
            reporter: node.monitor().problems().add_reporter(),
        }
    }

    pub fn repository(&self) -> &'s Repository {
        &self.config.repository
    }

    /// Returns what the plans of the cluster's own history may use. A corrupt database can only yield suspect backups, so
    /// those have to do until it is repaired.
    pub fn access(&self) -> Access {
        Access {
            keys: Some(vec![self.repository().destination.key_id()]),
            accepts_suspect: database_trust(self.node) == Trust::Suspect,
        }
    }

    /// Sets or clears a notice, and the problem that belongs to it.
    pub fn set_notice(&self, notice: Notice, text: Option<String>) {
        let mut notices = self.notices.lock();
        notices.remove(&notice);
        notices.extend(text.map(|text| (notice, text)));
        let mut problems = Vec::from_iter(notices.iter().filter_map(|(it, text)| Some((it.problem()?, text))));
        problems.dedup_by_key(|(kind, _)| *kind);
        let findings = problems.into_iter().map(|(kind, text)| Finding::new(kind, text));
        self.reporter.report(findings);
        self.status.update(|status| {
            status.error = notices.values().next().cloned();
            status.failed_drill = notices.get(&Notice::FailedDrill).cloned();
        });
    }

    pub fn find_notice(&self, notice: Notice) -> Option<String> {
        self.notices.lock().get(&notice).cloned()
    }

    pub fn has_notice(&self, notice: Notice) -> bool {
        self.notices.lock().contains_key(&notice)
    }

    /// Makes `body` fail as soon as the session stops, which aborts its upload.
    pub fn abort_on_stop<'c>(&self, body: Chunks<'c>) -> Chunks<'c> {
        let chunks = stream::try_unfold((body, self.stop.clone()), |(mut body, mut stop)| async move {
            tokio::select! {
                biased;
                _ = stop.changed() => Err(std::io::Error::other("this node is no longer the leader, or is shutting down")),
                chunk = body.try_next() => Ok(chunk?.map(|chunk| (chunk, (body, stop)))),
            }
        });
        chunks.boxed()
    }

    /// Returns the database's revision. `watchdog` is suspended, because the wait for the writer has its own problem.
    pub async fn fetch_revision(&self, watchdog: &Watchdog) -> Result<Revision, Error> {
        Ok(watchdog.suspend_during(self.node.backups().fetch_revision()).await?)
    }

    /// Returns whether the database needs backups. That remains true if the database is emptied.
    pub async fn is_used(&self, revision: &Revision) -> Result<bool, Error> {
        if !self.was_used.load(Relaxed) && !is_unused(self.node, revision).await? {
            self.was_used.store(true, Relaxed);
        }
        Ok(self.was_used.load(Relaxed))
    }

    /// Makes the next call to [`Self::lock`] read the catalog.
    pub async fn invalidate(&self) {
        self.view.lock().await.read_at = None;
    }

    /// Fails if nothing can be stored, so that even an idle leader reports it. The location may be empty afterward.
    pub async fn check_destination(&self) -> Result<(), Error> {
        self.repository().destination.check_key()?;
        let checked = self.repository().destination.check_mounted().await;
        if checked.is_err() {
            self.invalidate().await;
        }
        checked
    }

    /// Returns the view, in which the database is at `revision` and all of its timelines are stored.
    pub async fn lock(&self, revision: &Revision) -> Result<MutexGuard<'_, View>, Error> {
        let mut view = self.view.lock().await;
        if view.read_at.is_none_or(|read_at| read_at.elapsed() >= REFRESH_INTERVAL) {
            self.read_catalog(&mut view).await?;
        }
        let had_no_records = view.catalog.records.is_empty();
        self.store_records(&mut view, revision).await?;
        // The disk may have been mounted after it was listed as empty.
        if had_no_records && !view.catalog.records.is_empty() {
            self.read_catalog(&mut view).await?;
            self.store_records(&mut view, revision).await?;
        }
        Ok(view)
    }

    async fn read_catalog(&self, view: &mut View) -> Result<(), Error> {
        // The old catalog may be large.
        view.read_at = None;
        view.catalog = Catalog::default();
        view.catalog = self.repository().read_catalog(&CorruptObjects::new()).await?;
        view.read_at = Some(Instant::now());
        if !view.listed_backups.is_empty() && view.listed_backups.is_disjoint(&view.catalog.backups) {
            warn!(
                destination = view.catalog.location,
                "found none of the earlier backups; check that the backup disk is mounted, and that nothing else \
                     deletes backups"
            );
        }
        view.listed_backups = view.catalog.backups.clone();
        view.has_marker &= !view.catalog.records.is_empty();
        view.has_uploaded = false;
        view.version += 1;
        Ok(())
    }

    async fn store_records(&self, view: &mut View, revision: &Revision) -> Result<(), Error> {
        // The other half may have begun a timeline while the caller was waiting for the view.
        let newer = view.revision.take().filter(|known| known.index > revision.index);
        let revision = view.revision.insert(newer.unwrap_or_else(|| revision.clone())).clone();
        let position = DatabasePosition::new(&revision, None);
        view.catalog.set_database(&revision.lineage, position);
        for record in Record::list_for(&revision.lineage) {
            // A repair or a retirement matters only as long as its timeline does.
            let is_relevant = view.catalog.tree.timeline(record.timeline()).is_some();
            if !is_relevant || view.catalog.records.contains_key(&record.name()) {
                continue;
            }
            let stored = self.store_record(view, record).await;
            // A disk that is not mounted lists as empty. Once it is back, that catalog would hide where the archive ends.
            if stored.is_err() && view.catalog.records.is_empty() {
                view.read_at = None;
            }
            stored?;
        }
        Ok(())
    }

    async fn store_record(&self, view: &mut View, record: Record) -> Result<(), Error> {
        if !view.has_marker {
            self.repository().put_marker().await?;
            view.has_marker = true;
        }
        self.repository().put_record(&record).await?;
        view.catalog.add_record(record);
        view.version += 1;
        Ok(())
    }

    /// Begins a timeline unless this term has one, and returns the revision afterward. `view` must have been locked for
    /// `revision`, because during an outage, elections would otherwise push unrecorded timelines out of the lineage.
    pub async fn ensure_timeline(&self, view: &mut View, revision: Revision) -> Result<Revision, Error> {
        if self.node.archive().leads_timeline(&revision.lineage) {
            return Ok(revision);
        }
        self.begin_timeline(view, &revision.lineage).await
    }

    pub async fn begin_timeline(&self, view: &mut View, previous: &Lineage) -> Result<Revision, Error> {
        self.node.archive().begin_timeline(previous).await?;
        let revision = self.node.backups().fetch_revision().await?;
        self.store_records(view, &revision).await?;
        Ok(revision)
    }
}
