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
//! * No node is ready until it has applied the load ([`Service::finish_restore`]).
//! * If several nodes start loading, only one load takes effect. A restore entry is rejected once anything has been
//!   written ([`LoadFormat::Restore`]).
//! * A rejection is always fatal. A cluster that starts empty only adds another history to the repository.

use std::convert::Infallible;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::Path;
use std::time::{Duration, Instant};

use common::{Backoff, duration};
use metrics::{Counter, Registry};
use protocol::entry::{LoadChunk, LoadFormat};
use protocol::request::ReadLevel;
use service::Service;
use sqlite::DatabaseOptions;
use sqlite::open::open_reader;
use sqlite::system_tables::{SystemTableStatus, read_status};
use store::Node;
use store::error::WriteOutcome;
use store::events::{Event, EventKind};
use store::history::{Origin, Point, RestoreRecord, Timeline};
use store::jobs::{JobKind, JobPhase};
use store::member::Leadership;
use store::node::ReadRequest;
use store::node::load::{INVALID_FILE_CODE, LoadRequest};
use store::problems::{ProblemKind, Watchdog};
use tracing::{info, warn};

use crate::blocking::run_blocking;
use crate::catalog::{CorruptObjects, Export, find_foreign_timeline};
use crate::config::AutoRestore;
use crate::download::save_database;
use crate::error::{Error, RejectionReason};
use crate::executor::{Reader, RestoreDetails};
use crate::heads::{self, Selector};
use crate::local_database::create_scratch_dir;
use crate::names::{Backup, BackupKind, Location, parse_stamped_name};
use crate::planner::target::Target;
use crate::planner::{self, Plan};
use crate::reports::{Progress, RestoreRequest};
use crate::storage::object::Hasher;

#[cfg(test)]
mod tests;

/// Maximum number of bytes of the backup that one log entry carries.
const LOAD_CHUNK_BYTES: u64 = 128 * 1024;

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
pub struct Restore(InitialDatabase);

#[derive(Debug)]
enum InitialDatabase {
    /// A downloaded backup.
    Backup(Box<FetchedDatabase>),
    /// A backup that has not been downloaded yet.
    Deferred(Box<AutoRestore>),
}

/// A database that is ready to be loaded.
#[derive(Debug)]
struct FetchedDatabase {
    /// The file, which has no name any more.
    file: File,
    record: RestoreRecord,
    /// What the file contains, for the event.
    target: String,
    /// `None` for a file without a repository.
    details: Option<RestoreDetails>,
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
        if !node.backups().fetch_revision().await?.is_pristine {
            let source = config.repository.destination.describe();
            info!(%source, "skipping restore because this node already has data");
            return Ok(None);
        }
        match download_database(config, node).await {
            Ok(fetched) => Ok(Some(Self(InitialDatabase::Backup(Box::new(fetched))))),
            Err(error) if config.continue_on_failure && is_storage_failure(&error) => {
                let marker = tokio::time::timeout(PROBE_TIMEOUT, config.repository.has_marker());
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
        Self(InitialDatabase::Deferred(Box::new(config.clone())))
    }

    /// Loads the backup if this node becomes the leader before anything has been written, and then enables writes.
    ///
    /// # Errors
    ///
    /// Fails if the backup can never be loaded, e.g. because it is corrupt. Nothing has been written in that case, so a
    /// restart downloads the backup again.
    pub async fn install(self, node: Node, service: Service) -> Result<(), Error> {
        let metrics = RestoreMetrics::register(node.metrics());
        let mut was_follower = false;
        let mut delay = POLL_INTERVAL;
        let mut last_logged = String::new();
        let initial_backoff = Backoff::new(POLL_INTERVAL * 2, BACKOFF_MAX);
        let mut backoff = initial_backoff;
        let watchdog = node
            .monitor()
            .problems()
            .add_watchdog(ProblemKind::RestoreStalled, "restoring the backup");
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
                if is_pristine(&node).await {
                    continue;
                }
                break;
            }
            metrics.attempts.inc();
            let error = match self.initialize_database(&node).await {
                Ok(()) => break,
                Err(AttemptError::Transient(error)) => error,
                Err(AttemptError::Permanent(error)) => {
                    metrics.failures.inc();
                    return Err(error);
                }
            };
            metrics.failures.inc();
            watchdog.record_failure(&error);
            delay = backoff.next_delay();
            let message = error.to_string();
            if last_logged != message {
                warn!(
                    error = message,
                    "could not restore backup; retrying (writes are rejected until the restore completes)"
                );
                last_logged = message;
            }
        }
        service.directory().finish_restore();
        Ok(())
    }

    /// Initializes the cluster's database, unless it has been written to in the meantime.
    async fn initialize_database(&self, node: &Node) -> Result<(), AttemptError> {
        let barrier = ReadRequest::new(ReadLevel::Strong, LOG_ENTRY_TIMEOUT);
        // Wait until this node has applied all committed entries, because a previous leader may already have restored
        // the backup.
        node.reader().confirm_read(barrier).await?;
        if !node.backups().fetch_revision().await?.is_pristine {
            info!("skipping restore because the cluster already has data");
            return Ok(());
        }
        let downloaded;
        let fetched = match &self.0 {
            InitialDatabase::Backup(fetched) => &**fetched,
            InitialDatabase::Deferred(config) => match download_database(config, node).await {
                Ok(fetched) => {
                    downloaded = fetched;
                    &downloaded
                }
                Err(error) if config.continue_on_failure && error.is_not_found() => {
                    warn!(%error, "no backup exists; skipping restore because continue_on_failure is set");
                    return Ok(());
                }
                // Retry even if `continue_on_failure` is set. Another node may have downloaded the backup, and would
                // discard it after the first write.
                Err(error) if is_storage_failure(&error) => return Err(AttemptError::Transient(error)),
                Err(error) => return Err(AttemptError::Permanent(error)),
            },
        };
        if let Some(details) = &fetched.details {
            let checked = details.check_extensions(|name| node.backups().is_extension_available(name));
            checked.map_err(AttemptError::Permanent)?;
        }
        let started = Instant::now();
        let bytes = load_through_log(fetched.file.try_clone().map_err(read_error)?, fetched.record, node).await?;
        let target = &fetched.target;
        info!(
            source = target,
            bytes,
            took = duration::format_duration(started.elapsed()),
            "restored backup"
        );
        let event = Event::info(EventKind::Restore, "a backup was restored");
        node.events()
            .record(event.with_detail(format!("by -auto-restore: {target}")));
        Ok(())
    }
}

/// Returns whether `error` means that the storage is absent or unreachable, as opposed to unusable.
fn is_storage_failure(error: &Error) -> bool {
    matches!(error, Error::Bucket { .. }) || error.is_not_found()
}

async fn is_pristine(node: &Node) -> bool {
    node.backups()
        .fetch_revision()
        .await
        .is_ok_and(|revision| revision.is_pristine)
}

fn read_error(error: io::Error) -> AttemptError {
    AttemptError::Permanent(Error::file("read the downloaded backup")(error))
}

impl From<store::Error> for AttemptError {
    fn from(error: store::Error) -> Self {
        Self::Transient(error.into())
    }
}

/// Rebuilds the database to restore, and reports the progress and the outcome.
async fn download_database(config: &AutoRestore, node: &Node) -> Result<FetchedDatabase, Error> {
    let destination = &config.repository.destination;
    let source = destination.describe();
    info!(%source, "downloading backup to restore");
    let metrics = RestoreMetrics::register(node.metrics());
    let problems = node.monitor().problems();
    let watchdog = problems.add_watchdog(ProblemKind::RestoreStalled, format!("downloading {source}"));
    let received_before = destination.received_bytes();
    let fetching = async {
        tokio::select! {
            biased;
            fetched = watchdog.watch(build_database(config, node, &watchdog)) => fetched,
            never = forward_download_progress(config, node, &watchdog) => match never {},
        }
    };
    let fetched = with_timeout(config, config.timeout.unwrap_or(Duration::MAX), fetching).await;
    let fetched = fetched.inspect_err(|_| {
        metrics.downloads_failed.inc();
    })?;
    metrics.downloads_ok.inc();
    metrics
        .downloaded_bytes
        .inc_by(destination.received_bytes() - received_before);
    Ok(fetched)
}

/// Updates the node's job, and restarts the timer of `watchdog`, whenever data has arrived from the storage.
async fn forward_download_progress(config: &AutoRestore, node: &Node, watchdog: &Watchdog) -> Infallible {
    let destination = &config.repository.destination;
    let job = node.monitor().begin_job(JobKind::Restore);
    loop {
        let bytes = destination.received_bytes();
        job.set_progress(JobPhase::Downloading, bytes, 0);
        tokio::time::sleep(POLL_INTERVAL).await;
        if destination.received_bytes() > bytes {
            watchdog.record_progress();
        }
    }
}

async fn with_timeout<T>(
    config: &AutoRestore,
    timeout: Duration,
    download: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    tokio::time::timeout(timeout, download)
        .await
        .map_err(|_| Error::Bucket {
            what: format!("download {}", config.repository.destination.describe()),
            reason: format!(
                "timed out after {}; increase `timeout` in the -auto-restore file",
                duration::format_duration(timeout)
            ),
            status: 0,
        })?
}

async fn build_database(config: &AutoRestore, node: &Node, watchdog: &Watchdog) -> Result<FetchedDatabase, Error> {
    let scratch = create_scratch_dir(node)?;
    let open = |path: &Path| File::open(path).map_err(Error::file("read the downloaded backup"));
    let (mut reader, plan) = match plan_restore(config).await? {
        Source::Repository(planned) => *planned,
        Source::File { listing_error } => {
            let path = scratch.path().join("backup.sqlite");
            let record = download_plain_file(config, &path).await?;
            // A timestamped name selects the state in that file, so it needs no log.
            if let Some(error) = listing_error.filter(|_| parse_stamped_name(&config.file).is_none()) {
                check_has_no_log(config, &path, &error).await?;
            }
            return Ok(FetchedDatabase {
                record,
                file: open(&path)?,
                target: config.file.clone(),
                details: None,
            });
        }
    };
    let access = reader.access(&RestoreRequest::default());
    let extensions = node.storage().extensions();
    let restored = reader
        .execute(plan, &access, scratch.path(), extensions, &Progress::default())
        .await?;
    let details = restored.details.clone();
    // Saving a large database takes minutes.
    watchdog.suspend();
    Ok(FetchedDatabase {
        file: open(&restored.into_file().await?)?,
        record: details.record,
        target: format!("{}, from backup {}", details.plan.describe_target(), details.backup),
        details: Some(details),
    })
}

/// Downloads a file that has no repository, and returns the record that makes the new cluster continue its history.
async fn download_plain_file(config: &AutoRestore, path: &Path) -> Result<RestoreRecord, Error> {
    let destination = &config.repository.destination;
    let hasher = Hasher::new();
    save_database(destination.get(&config.file, &hasher).await?, &config.file, path).await?;
    let source = match parse_stamped_name(&config.file) {
        Some((stamp, name)) => Backup::foreign_stamped(find_foreign_timeline(name), stamp),
        None => Backup::foreign(Location::Configured, hasher.finish().prefix),
    };
    let timeline = Timeline {
        origin: Origin::Restore.into(),
        history: source.point.timeline,
        parent: Some(source.point),
        source: Some(source.point),
        ..Timeline::default()
    };
    let foreign_keys = None;
    Ok(RestoreRecord { timeline, foreign_keys })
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
        SystemTableStatus::Present(_) | SystemTableStatus::Newer(_) => Err(Error::Invalid(format!(
            "{name} was stored with `continuous`, so its log may contain newer writes, but the log cannot be read \
             ({listing_error}); allow the credentials to list the location and to read {name}.archive/, or load the \
             file without its log with `quorlite restore file`",
            name = config.file
        ))),
    }
}

/// What an automatic restore loads.
pub(crate) enum Source<'c> {
    Repository(Box<(Reader<'c>, Plan)>),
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
            // The configured name can also stand for the newest of rqlite's timestamped files.
            Ok(catalog)
                if catalog.export == Export::Absent && config.file == catalog.name && !catalog.backups.is_empty() => {}
            Ok(_) => return Ok(Source::File { listing_error: None }),
            // The failure may be temporary, so it does not show that the file is all there is.
            Err(
                error @ Error::Bucket {
                    status: 0 | 408 | 429 | 500 | 502..=504,
                    ..
                },
            ) => return Err(error),
            // The credentials may allow nothing but reading the file.
            Err(error) => {
                return Ok(Source::File {
                    listing_error: Some(error),
                });
            }
        }
    }
    let reader = Reader::open(repository, None, config.selector).await?;
    let catalog = &reader.catalog;
    let target = if config.file == catalog.name {
        Target::Newest
    } else {
        Target::Backup(config.file.clone())
    };
    let plan = match planner::plan(
        catalog,
        config.selector,
        &target,
        &reader.access(&RestoreRequest::default()),
    ) {
        Ok(plan) => plan,
        Err(rejection) if rejection.reason == RejectionReason::Empty => {
            let what = format!("restore {}", catalog.location);
            return Err(Error::Bucket {
                what,
                reason: rejection.message,
                status: 404,
            });
        }
        Err(mut rejection) => {
            let ends = heads::list_ends(catalog)
                .into_iter()
                .filter(|end| end.retired_us.is_none());
            let lines = Vec::from_iter(ends.map(|end| format!("\"history\": \"{:016x}\"", end.id)));
            if matches!(
                rejection.reason,
                RejectionReason::SeveralHeads | RejectionReason::NoMatch
            ) && !lines.is_empty()
            {
                rejection.message = format!(
                    "{}; in the -auto-restore file, set {}",
                    rejection.message,
                    lines.join(" or ")
                );
            }
            return Err(rejection.into());
        }
    };
    let was_restored = |timeline: &Timeline| {
        let is_source = |source: Point| {
            source.index == plan.last.index && catalog.histories.log(source).contains(plan.backup.point)
        };
        // The record of a restore expires eventually, but a foreign file does not.
        let inherits_id =
            plan.backup.kind == BackupKind::Foreign && timeline.cluster != 0 && timeline.history == plan.last.timeline;
        timeline.source.is_some_and(is_source) || inherits_id
    };
    let problem = if target != Target::Newest && catalog.histories.timelines().any(was_restored) {
        format!(
            "{} has already been restored, and the history may contain newer writes; to restore the newest state, name {}",
            config.file, catalog.name
        )
    } else if plan.history.retired_us.is_some() {
        format!(
            "history {:016x} has been retired; remove or change the setting that selects it",
            plan.history.id
        )
    } else {
        return Ok(Source::Repository(Box::new((reader, plan))));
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
    let watchdog = node
        .monitor()
        .problems()
        .add_watchdog(ProblemKind::RestoreStalled, "replicating the backup");
    loop {
        job.set_progress(JobPhase::Copying, offset, total_bytes);
        let chunk = run_blocking(move || {
            let mut bytes = Vec::new();
            let read = (&file).take(LOAD_CHUNK_BYTES).read_to_end(&mut bytes);
            read.map(|_| (bytes, file))
        });
        let (bytes, read) = chunk.await.map_err(read_error)?;
        file = read;
        if bytes.is_empty() {
            break;
        }
        let length = bytes.len() as u64;
        let bytes = bytes.into();
        watchdog.start();
        append_chunk(node, LoadChunk { load_id, offset, bytes }).await?;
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
