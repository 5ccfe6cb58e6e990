//! Restores a backup into a new cluster when it first starts (`-auto-restore`).
//!
//! ```text
//!  start ──► has data? ──► download, decompress ──► leader? ──► yes: load the backup through the Raft log
//!               │ yes             │                   ▲  └────► no: the leader loads its own download, if any
//!               ▼                 │                   └──────── repeat until there is data, in case the leader crashes
//!         nothing to do           └─► absent or unreachable, with `continue_on_failure`: start empty
//! ```
//!
//! Invariants:
//! * A database that has ever been written to is never replaced.
//! * This node rejects writes until the load is complete, because they would be lost
//!   ([`store::node::writer::Writer::set_restoring`]).
//! * No node is ready until it has applied the load and, with `continuous`, the leader has waited for the first backup.
//! * If several nodes start loading, only one load takes effect. A restore entry is rejected once anything has been
//!   written ([`LoadFormat::Restore`]).
//! * A rejection is always fatal. A cluster that starts empty only adds another history to the repository.
//! * Throttling is not absence. After it, only a location that is known to have no backup lets a node start empty.

mod own_location;

use std::fs::File;
use std::io;
use std::io::{ErrorKind, Seek};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use common::responses::task::Stage;
use common::{Backoff, duration};
use futures_util::TryStreamExt;
use metrics::{Counter, Registry};
use protocol::entry::{LoadChunk, LoadFormat};
use protocol::history as wire;
use protocol::request::ReadLevel;
use service::Caller;
use sqlite::DatabaseOptions;
use sqlite::connection::open::open_reader;
use sqlite::system_tables::{SystemTableStatus, read_status};
use store::Node;
use store::error::WriteOutcome;
use store::events::{Event, EventKind};
use store::history::{HistoryId, Origin, Point, RestoreRecord, Timeline};
use store::jobs::{JobKind, JobPhase};
use store::member::Leadership;
use store::node::ReadRequest;
use store::node::load::{INVALID_FILE_CODE, LoadRequest};
use store::problems::{ProblemKind, Watchdog};
use tracing::{info, warn};

use crate::auto_restore::own_location::{RestoredState, check_heads};
use crate::blocking::{read_chunks, run_blocking};
use crate::catalog::{Catalog, CorruptObjects, Export};
use crate::config::AutoRestore;
use crate::download::save_database;
use crate::error::{Error, RejectionReason};
use crate::executor::Reader;
use crate::heads;
use crate::local_database::{create_scratch_dir, is_unused};
use crate::log::{Log, find_last_write_us};
use crate::names::{Backup, BackupKind, Location, Record, parse_stamped_name};
use crate::operations::Backups;
use crate::planner::{Goal, Plan};
use crate::reports::{Progress, RestoreRequest};
use crate::repository::{CHANGES_UNKNOWN_WARNING, Settings};
use crate::storage::bucket::COLD_KIND;
use crate::storage::mount::UNMOUNTED_KIND;
use crate::storage::transport::RETRY_DURATION;
use crate::target::{Selector, Target};
use crate::timestamp::now_us;

#[cfg(test)]
mod tests;

/// Default timeout for the first response of the storage service. Afterward, each read has the timeout of the storage client.
const DOWNLOAD_START_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for checking whether the storage is reachable after a download has failed.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Timeout for committing one log entry of a restore. It does not cover the validation and the installation of the
/// file.
const LOG_ENTRY_TIMEOUT: Duration = Duration::from_secs(600);

/// How often to check whether this node is the leader and whether the database has been written to.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Maximum delay between attempts to load a backup or a chunk. The delay starts at [`POLL_INTERVAL`] and doubles.
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// A pending restore of a new cluster's initial database.
#[derive(Debug)]
pub struct Restore {
    config: AutoRestore,
    /// `None` while the download is deferred.
    fetched: Option<FetchedDatabase>,
}

/// A database that is ready to be loaded.
#[derive(Debug)]
struct FetchedDatabase {
    /// The file, which has no name any more.
    file: File,
    record: RestoreRecord,
    /// What the file contains, for the event.
    target: String,
    settings: Settings,
    /// The ends of the heads in the node's own backup location that the restore replaces.
    obsolete_heads: Vec<Point>,
}

/// The error from one attempt to initialize the cluster's database.
enum AttemptError {
    /// A retry may succeed.
    Transient(Error),
    /// Retrying will not help.
    Permanent(Error),
}

struct RestoreMetrics {
    downloads_ok: Counter,
    downloads_failed: Counter,
    downloaded_bytes: Counter,
    attempts: Counter,
    failures: Counter,
    skips: Counter,
}

impl RestoreMetrics {
    fn register(registry: &Registry) -> Self {
        let downloads = registry.counter_family(
            "quorlite_auto_restore_downloads_total",
            "Total number of attempts to download the backup for an automatic restore, by outcome.",
        );
        Self {
            downloads_ok: downloads.with_labels(&[("outcome", "ok")]),
            downloads_failed: downloads.with_labels(&[("outcome", "failed")]),
            downloaded_bytes: registry.counter(
                "quorlite_auto_restore_downloaded_bytes_total",
                "Total number of bytes in the successful downloads for an automatic restore.",
            ),
            attempts: registry.counter(
                "quorlite_auto_restore_attempts_total",
                "Total number of attempts to load the downloaded backup into the cluster.",
            ),
            failures: registry.counter(
                "quorlite_auto_restore_failures_total",
                "Total number of failed attempts to load the downloaded backup into the cluster.",
            ),
            skips: registry.counter(
                "quorlite_auto_restore_skipped_total",
                "Total number of automatic restores that this node left to the leader.",
            ),
        }
    }
}

impl Restore {
    /// Rebuilds the database to restore in an anonymous temporary file. Returns `None` if this node already has data, or
    /// if the storage is absent or unreachable and `continue_on_failure` is set.
    ///
    /// # Errors
    ///
    /// A rejection, a corrupt backup and a missing key are errors even with `continue_on_failure`.
    pub async fn fetch(config: &AutoRestore, node: &Node) -> Result<Option<Self>, Error> {
        let revision = node.backups().fetch_revision().await?;
        if !revision.is_pristine {
            let source = config.repository.destination.describe();
            if matches!(is_unused(node, &revision).await, Ok(true)) {
                warn!(%source, "skipping restore because this empty database has already received statements; to restore \
                     it, run: quorlite restore backup");
            } else {
                info!(%source, "skipping restore because this node already has data");
            }
            return Ok(None);
        }
        // A share that is not mounted lists as empty, which would hide its backups from the restore.
        if let Some(own) = &config.own_repository {
            own.destination.check_writable()?;
        }
        match download_with_retries(config, node).await {
            Ok(fetched) => Ok(Some(Self {
                config: config.clone(),
                fetched: Some(fetched),
            })),
            Err(error) if config.continue_on_failure && is_storage_failure(&error) => {
                let failed = match (&error, &config.own_repository) {
                    (Error::OwnLocation(_), Some(own)) => own,
                    _ => &config.repository,
                };
                if !error.is_not_found() && failed.destination.was_throttled() {
                    warn!("ignoring continue_on_failure because the storage is overloaded, and may contain a backup");
                    return Err(error);
                }
                let marker = tokio::time::timeout(PROBE_TIMEOUT, failed.has_marker());
                // The storage is reachable and has backups, so the cause is e.g. the timeout or a missing permission.
                if !error.is_not_found() && matches!(marker.await, Ok(Ok(true))) {
                    return Err(error);
                }
                warn!(%error, "restore failed; starting with an empty database because continue_on_failure is set");
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Defers the download, for a new node that is joining an existing cluster. The node reads the storage only if it
    /// becomes the leader before the database has been written to.
    pub fn deferred(config: &AutoRestore) -> Self {
        let config = config.clone();
        Self { config, fetched: None }
    }

    /// Loads the backup if this node becomes the leader before anything has been written, and then enables writes.
    ///
    /// # Errors
    ///
    /// Fails if the backup can never be loaded, e.g. because it is corrupt. Nothing has been written in that case, so a
    /// restart downloads the backup again.
    pub async fn install(mut self, backups: Backups) -> Result<(), Error> {
        let node = backups.service.node().clone();
        let metrics = RestoreMetrics::register(node.metrics());
        let mut was_follower = false;
        let mut delay = POLL_INTERVAL;
        let mut last_logged = String::new();
        let initial_backoff = Backoff::new(POLL_INTERVAL * 2, BACKOFF_MAX);
        let mut backoff = initial_backoff;
        let watchdog = add_watchdog(&node, "restoring the backup");
        // A deferred download must notice if the source is unmounted from now on. The task ends with its one check, which
        // must not delay a follower if the file system hangs.
        let source = self.config.repository.clone();
        tokio::spawn(async move { source.destination.check_mounted().await });
        loop {
            tokio::time::sleep(delay).await;
            if !node.is_ready() {
                continue;
            }
            if !node.is_leader(Leadership::Active) {
                delay = POLL_INTERVAL;
                backoff = initial_backoff;
                watchdog.clear();
                if !was_follower {
                    metrics.skips.inc();
                    info!(
                        "another node is the leader and is responsible for the restore; keeping the downloaded \
                         backup in case the leader fails before it completes the restore"
                    );
                }
                was_follower = true;
                if node.backups().fetch_revision().await.is_ok_and(|it| it.is_pristine) {
                    continue;
                }
                break;
            }
            metrics.attempts.inc();
            let Err(failure) = self.initialize_database(&node).await else {
                break;
            };
            metrics.failures.inc();
            let error = match failure {
                AttemptError::Transient(error) => error.to_string(),
                AttemptError::Permanent(error) => return Err(error),
            };
            watchdog.record_failure(&error);
            delay = backoff.next_delay();
            if last_logged != error {
                warn!(
                    error,
                    "could not restore backup; retrying (writes are rejected until it is restored)"
                );
                last_logged = error;
            }
        }
        watchdog.clear();
        self.complete(&backups).await?;
        backups.service.directory().finish_restore();
        Ok(())
    }

    /// Records the restore in the node's backup location. Every node that has downloaded the restored state does so, because
    /// the leader may fail before it is done.
    async fn complete(&self, backups: &Backups) -> Result<(), Error> {
        let node = backups.service.node();
        let revision = node.backups().fetch_revision().await?;
        let Some(fetched) = &self.fetched else { return Ok(()) };
        let timelines = &revision.lineage.timelines;
        let source = fetched.record.timeline.source;
        let Some(restore) = timelines.iter().find(|timeline| timeline.source == source) else {
            return Ok(());
        };
        if let Some(own) = &self.config.own_repository {
            for end in fetched.obsolete_heads.iter().copied() {
                // A node that starts late may have seen the head of its own cluster.
                if timelines.iter().any(|timeline| timeline.id == end.timeline.0) {
                    continue;
                }
                // The scheduler reports the conflict that a failure leaves.
                if let Err(error) = own.put_record(&Record::Retirement { end, time_us: now_us() }).await {
                    warn!(%error, "could not retire the previous history");
                }
            }
        }
        let caller = Caller::internal(LOG_ENTRY_TIMEOUT);
        info!("completing the restore; with `continuous`, the node is ready after its first backup");
        if let Err(warning) = backups.store_restore(&caller, restore.first_index).await {
            warn!(warning, "the restore has no backup yet");
            node.events()
                .record(Event::warning(EventKind::Restore, "the restore has no backup yet").with_detail(warning));
        }
        Ok(())
    }

    /// Initializes the cluster's database, unless it has been written to in the meantime.
    async fn initialize_database(&mut self, node: &Node) -> Result<(), AttemptError> {
        let barrier = ReadRequest::new(ReadLevel::Strong, LOG_ENTRY_TIMEOUT);
        // Wait until this node has applied all committed entries, because a previous leader may already have restored
        // the backup.
        node.reader().confirm_read(barrier).await?;
        if !node.backups().fetch_revision().await?.is_pristine {
            info!("skipping restore because the cluster already has data");
            return Ok(());
        }
        let fetched = match &mut self.fetched {
            Some(fetched) => fetched,
            deferred => match download_database(&self.config, node).await {
                Ok(fetched) => deferred.insert(fetched),
                Err(error) if self.config.continue_on_failure && error.is_not_found() => {
                    warn!(%error, "no backup exists; skipping restore because continue_on_failure is set");
                    return Ok(());
                }
                // Retry even if `continue_on_failure` is set. Another node may have downloaded the backup, and would
                // discard it after the first write.
                Err(error) if is_storage_failure(&error) => return Err(AttemptError::Transient(error)),
                Err(Error::File { what, cause }) if cause.kind() == UNMOUNTED_KIND => {
                    return Err(AttemptError::Transient(Error::File { what, cause }));
                }
                Err(error) => return Err(AttemptError::Permanent(error)),
            },
        };
        let is_available = |name: &str| node.backups().is_extension_available(name);
        let checked = fetched.settings.check_extensions(is_available);
        checked.map_err(AttemptError::Permanent)?;
        // The load keeps this setting. If the setting came second, a crash between the two entries would lose it.
        match fetched.settings.changes {
            Some(true) => node.change_capture().enable(LOG_ENTRY_TIMEOUT).await?,
            Some(false) => {}
            None => warn!("{CHANGES_UNKNOWN_WARNING}"),
        }
        let started = Instant::now();
        let bytes = load_through_log(
            fetched.file.try_clone().map_err(read_error)?,
            fetched.record.clone(),
            node,
        )
        .await?;
        let (target, took) = (&fetched.target, duration::format_duration(started.elapsed()));
        info!(source = target, bytes, took, "restored backup");
        let event = Event::info(EventKind::Restore, "a backup was restored");
        let detail = format!("by -auto-restore: {target}");
        node.events().record(event.with_detail(detail));
        Ok(())
    }
}

/// Returns whether `error` means that the storage is absent or unreachable, as opposed to unusable.
fn is_storage_failure(error: &Error) -> bool {
    let is_cold = error.bucket_kind() == Some(COLD_KIND);
    (matches!(error, Error::Bucket { .. } | Error::OwnLocation(_)) && !is_cold) || error.is_not_found()
}

fn add_watchdog(node: &Node, task: &str) -> Watchdog {
    let problems = node.monitor().problems();
    problems.add_watchdog(ProblemKind::RestoreStalled, task)
}

fn read_error(error: io::Error) -> AttemptError {
    AttemptError::Permanent(Error::file("read the downloaded backup")(error))
}

impl From<store::Error> for AttemptError {
    fn from(error: store::Error) -> Self {
        Self::Transient(error.into())
    }
}

/// Repeats [`download_database`] after a transient failure, e.g. because the network is not up yet.
async fn download_with_retries(config: &AutoRestore, node: &Node) -> Result<FetchedDatabase, Error> {
    let retry_duration = config.timeout.unwrap_or(Duration::MAX).min(RETRY_DURATION);
    let mut backoff = Backoff::new(POLL_INTERVAL, BACKOFF_MAX);
    let mut failing_since = None;
    loop {
        match download_database(config, node).await {
            Err(error)
                if error.bucket_kind() == Some(ErrorKind::Other)
                    && failing_since.get_or_insert_with(Instant::now).elapsed() < retry_duration =>
            {
                warn!(%error, "could not download the backup; retrying");
            }
            outcome => return outcome,
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

/// Rebuilds the database to restore, and reports the progress and the outcome.
async fn download_database(config: &AutoRestore, node: &Node) -> Result<FetchedDatabase, Error> {
    let destination = &config.repository.destination;
    let source = destination.describe();
    info!(%source, "downloading backup to restore");
    let metrics = RestoreMetrics::register(node.metrics());
    let watchdog = add_watchdog(node, &format!("downloading {source}"));
    let received_before = destination.received_bytes.load(Relaxed);
    let progress = Progress::default();
    let building = watchdog.watch(async {
        // This comes first, because both locations may be the same, and another node of the new cluster may complete the
        // same restore in the meantime.
        let own_catalog = read_own_catalog(config).await?;
        let timeout = config.timeout.unwrap_or(Duration::MAX);
        let building = Box::pin(build_database(config, &own_catalog, node, &progress));
        with_timeout(config, timeout, building).await
    });
    let fetched = tokio::select! {
        biased;
        fetched = building => fetched,
        never = forward_progress(config, node, &progress, &watchdog) => never,
    };
    if fetched.is_ok() {
        let received = destination.received_bytes.load(Relaxed) - received_before;
        metrics.downloads_ok.inc();
        metrics.downloaded_bytes.inc_by(received);
    } else {
        metrics.downloads_failed.inc();
    }
    fetched
}

/// Updates the node's job, and restarts the timer of `watchdog` whenever data has arrived from the storage.
async fn forward_progress(config: &AutoRestore, node: &Node, progress: &Progress, watchdog: &Watchdog) -> ! {
    let received_bytes = &config.repository.destination.received_bytes;
    let job = node.monitor().begin_job(JobKind::Restore);
    loop {
        let bytes = received_bytes.load(Relaxed);
        job.set_progress(JobPhase::Downloading, bytes, 0);
        tokio::time::sleep(POLL_INTERVAL).await;
        // Checking or saving a large database takes minutes, and cannot report its progress.
        if received_bytes.load(Relaxed) > bytes || progress.stage() == Stage::Checking {
            watchdog.record_progress();
        }
    }
}

async fn with_timeout<T>(
    config: &AutoRestore,
    timeout: Duration,
    download: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    tokio::time::timeout(timeout, download).await.unwrap_or_else(|_| {
        let timeout = duration::format_duration(timeout);
        let reason = format!("timed out after {timeout}; increase `timeout` in the -auto-restore file");
        Err(storage_error(config, ErrorKind::TimedOut, reason))
    })
}

/// Returns an error that `continue_on_failure` covers.
fn storage_error(config: &AutoRestore, kind: ErrorKind, reason: String) -> Error {
    Error::Bucket {
        what: format!("download {}", config.repository.destination.describe()),
        cause: io::Error::new(kind, reason),
    }
}

async fn build_database(
    config: &AutoRestore,
    own_catalog: &Catalog,
    node: &Node,
    progress: &Progress,
) -> Result<FetchedDatabase, Error> {
    let scratch = create_scratch_dir(node)?;
    let open = |path| File::open(path).map_err(Error::file("read the downloaded backup"));
    match plan_restore(config).await? {
        Source::Repository(reader, plan) => {
            let history_end = plan.history.end;
            let state = RestoredState {
                point: match plan.goal {
                    Goal::State(point) => point,
                    Goal::Time(_) => plan.last,
                },
                history_end,
                history: reader.catalog.inherited_history_id(history_end.timeline),
                last_write_us: find_last_write_us(&Log::list(&reader.catalog, history_end)),
            };
            let obsolete_heads = check_heads(own_catalog, state, config.on_existing_head)?;
            let extensions = node.storage().extensions();
            let restored = reader.execute(&plan, scratch.path(), &extensions, progress).await?;
            progress.set(Stage::Checking);
            Ok(FetchedDatabase {
                file: open(restored.database.into_file().await?)?,
                record: restored.record,
                target: format!("{}, from backup {}", plan.describe_target(), restored.backup),
                settings: restored.settings.unwrap_or_default(),
                obsolete_heads,
            })
        }
        Source::File { listing_error } => {
            let path = scratch.path().join("backup.sqlite");
            let state = download_plain_file(config, &path, listing_error).await?;
            let timeline = wire::Timeline {
                origin: Origin::Restore.into(),
                history: state.history.0,
                parent: Some(state.point.into()),
                source: Some(state.point.into()),
                ..wire::Timeline::default()
            };
            Ok(FetchedDatabase {
                file: open(path)?,
                record: RestoreRecord {
                    timeline,
                    ..RestoreRecord::default()
                },
                target: config.file.clone(),
                settings: Settings::default(),
                obsolete_heads: check_heads(own_catalog, state, config.on_existing_head)?,
            })
        }
    }
}

/// Reads the node's own backup location. The result is empty if there is none.
async fn read_own_catalog(config: &AutoRestore) -> Result<Catalog, Error> {
    let Some(own) = &config.own_repository else {
        return Ok(Catalog::default());
    };
    let start_timeout = config.timeout.unwrap_or(DOWNLOAD_START_TIMEOUT);
    let catalog = match tokio::time::timeout(start_timeout, own.has_marker()).await {
        Ok(Ok(_)) => own.read_catalog(&CorruptObjects::new()).await,
        Ok(Err(error)) => Err(error),
        Err(elapsed) => Err(own.destination.to_error("read", own.name())(elapsed.into())),
    };
    match catalog {
        Err(error) if error.is_not_found() => Ok(Catalog::default()),
        catalog => catalog.map_err(|error| Error::OwnLocation(Box::new(error))),
    }
}

/// Downloads a file that has no repository.
async fn download_plain_file(
    config: &AutoRestore,
    path: &Path,
    listing_error: Option<Error>,
) -> Result<RestoredState, Error> {
    let digest = save_database(&config.repository.destination, &config.file, drop, path).await?;
    let source = match parse_stamped_name(&config.file) {
        Some((stamp, name)) => Backup::foreign_stamped(name, stamp),
        None => Backup::foreign(Location::Configured, digest.to_prefix()),
    };
    // A timestamped name selects the state in that file, so it needs no log.
    if let (Some(error), Location::Configured) = (listing_error, source.location) {
        check_has_no_log(config, path, &error).await?;
    }
    Ok(RestoredState::of_file(&source))
}

/// Rejects the downloaded file at `path` if it has the system tables, which a backup has only as the start of a log.
async fn check_has_no_log(config: &AutoRestore, path: &Path, listing_error: &Error) -> Result<(), Error> {
    let path = path.to_owned();
    let status = run_blocking(move || {
        let connection = open_reader(&path, &DatabaseOptions::default()).map_err(io::Error::other)?;
        read_status(&connection).map_err(io::Error::other)
    });
    match status.await.map_err(Error::file("read the downloaded backup"))? {
        SystemTableStatus::Empty | SystemTableStatus::Foreign => Ok(()),
        SystemTableStatus::Present(_) | SystemTableStatus::Unsupported(_) => Err(Error::Invalid(format!(
            "{name} was stored with `continuous`, so its log may contain newer writes, but the log cannot be read \
             ({listing_error}); allow the credentials to list the location and to read {name}.archive/, or load the \
             file without its log with `quorlite restore file`",
            name = config.file
        ))),
    }
}

/// What an automatic restore loads.
pub(crate) enum Source<'c> {
    Repository(Box<Reader<'c>>, Box<Plan>),
    /// The file as it is, because no repository was found.
    File {
        /// Why a repository may exist nevertheless.
        listing_error: Option<Error>,
    },
}

/// Plans the restore that `config` requests.
pub(crate) async fn plan_restore(config: &AutoRestore) -> Result<Source<'_>, Error> {
    let repository = &config.repository;
    let start_timeout = config.timeout.unwrap_or(DOWNLOAD_START_TIMEOUT);
    if !with_timeout(config, start_timeout, repository.has_marker()).await? && config.selector == Selector::Only {
        match repository.read_catalog(&CorruptObjects::new()).await {
            // The marker may have been lost.
            Ok(catalog) if catalog.has_repository() => {}
            // The configured name can also mean the newest of rqlite's timestamped files.
            Ok(catalog)
                if catalog.export == Export::Absent && config.file == catalog.name && !catalog.backups.is_empty() => {}
            Ok(_) => return Ok(Source::File { listing_error: None }),
            // The failure may be temporary, so it does not show that the file is all there is.
            Err(Error::Bucket { what, cause }) if cause.kind() == ErrorKind::Other => {
                return Err(Error::Bucket { what, cause });
            }
            // The credentials may allow nothing but reading the file.
            Err(error) => {
                let listing_error = Some(error);
                return Ok(Source::File { listing_error });
            }
        }
    }
    let mut reader = Reader::new(repository, &RestoreRequest::default(), config.selector)?;
    if config.file != repository.name() {
        reader.target = Target::Backup(config.file.clone());
    }
    let reader = reader.open().await?;
    let plan = reader.plan().map_err(|rejection| {
        let heads = heads::list_heads(&reader.catalog);
        let lines = Vec::from_iter(heads.iter().map(|head| format!("\"history\": \"{}\"", head.id)));
        match rejection.reason {
            RejectionReason::Empty if reader.catalog.is_export_cold => storage_error(
                config,
                COLD_KIND,
                "the object is in an archive storage class".to_owned(),
            ),
            RejectionReason::Empty => storage_error(config, ErrorKind::NotFound, rejection.message),
            RejectionReason::SeveralHeads | RejectionReason::NoMatch if !lines.is_empty() => Error::Invalid(format!(
                "{rejection}; in the -auto-restore file, set {}",
                lines.join(" or ")
            )),
            _ => rejection.into(),
        }
    })?;
    check_setting_is_current(&reader, &plan)?;
    Ok(Source::Repository(Box::new(reader), Box::new(plan)))
}

/// Rejects a plan that results from a name or a history that was left behind in the configuration file.
fn check_setting_is_current(reader: &Reader<'_>, plan: &Plan) -> Result<(), Error> {
    let catalog = &reader.catalog;
    let was_restored = |timeline: &Timeline| {
        let is_source =
            |source: Point| source.index == plan.last.index && catalog.tree.log(source).contains(plan.backup.point);
        // The record of a restore expires eventually, but a foreign file does not.
        let inherits_id = plan.backup.kind == BackupKind::Foreign
            && timeline.cluster.is_some()
            && timeline.history == HistoryId::for_timeline(plan.last.timeline);
        timeline.source.is_some_and(is_source) || inherits_id
    };
    let problem = match &reader.target {
        Target::Backup(name) if catalog.tree.timelines().any(was_restored) => format!(
            "{name} has already been restored, and the history may contain newer writes; to restore the newest state, \
             name {}",
            catalog.name
        ),
        _ if plan.history.is_head() => return Ok(()),
        _ => format!(
            "history {} has been retired; remove or change the setting that selects it",
            plan.history.id
        ),
    };
    Err(Error::Invalid(format!("{problem} in the -auto-restore file")))
}

/// Loads a database file on every node through the Raft log, and returns its size.
async fn load_through_log(mut file: File, record: RestoreRecord, node: &Node) -> Result<u64, AttemptError> {
    let load_id = node.writer().generate_random_id();
    let mut offset = 0;
    let job = node.monitor().begin_job(JobKind::Restore);
    let total_bytes = file.metadata().map_err(read_error)?.len();
    file.rewind().map_err(read_error)?;
    let watchdog = add_watchdog(node, "replicating the backup");
    let mut chunks = read_chunks(file);
    while let Some(bytes) = chunks.try_next().await.map_err(read_error)? {
        job.set_progress(JobPhase::Copying, offset, total_bytes);
        let length = bytes.len() as u64;
        watchdog.start();
        append_chunk(
            node,
            LoadChunk {
                load_id,
                offset,
                bytes,
                is_table_script: false,
            },
        )
        .await?;
        watchdog.clear();
        offset += length;
    }
    job.set_progress(JobPhase::Installing, 0, 0);
    let request = LoadRequest {
        load_id,
        bytes: offset,
        form: LoadFormat::Restore,
        key: None,
        execution_time_max: None,
        restore: Some(Box::new(record)),
        undo: None,
        counters: None,
        author: None,
        ignores_pause: false,
    };
    match node.loader().finish_load(request, LOG_ENTRY_TIMEOUT).await?.error {
        None => Ok(offset),
        Some(failure) if failure.code == INVALID_FILE_CODE => Err(AttemptError::Permanent(Error::Invalid(format!(
            "could not restore the backup: {}; nothing was written, and the backup will be downloaded again at the \
             next startup",
            failure.message
        )))),
        Some(failure) => Err(AttemptError::Transient(Error::Invalid(failure.message))),
    }
}

/// Proposes one chunk of the backup as a log entry. Retries with backoff while this node is the leader.
async fn append_chunk(node: &Node, chunk: LoadChunk) -> Result<(), AttemptError> {
    let mut backoff = Backoff::new(POLL_INTERVAL, BACKOFF_MAX);
    loop {
        let error = match node.loader().append_chunk(chunk.clone(), LOG_ENTRY_TIMEOUT).await {
            Ok(reply) => match reply.error {
                None => return Ok(()),
                // The load was aborted, so the caller must start over.
                Some(failure) => return Err(AttemptError::Transient(Error::Invalid(failure.message))),
            },
            Err(error) => error,
        };
        if !node.is_leader(Leadership::Active) || error.outcome() == WriteOutcome::Rejected {
            return Err(error.into());
        }
        let delay = backoff.next_delay();
        if delay == POLL_INTERVAL {
            warn!(%error, offset = chunk.offset, "could not append backup chunk; retrying");
        }
        tokio::time::sleep(delay).await;
    }
}
