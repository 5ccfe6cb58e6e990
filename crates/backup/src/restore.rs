//! Restores a backup into a new cluster when it first starts (`-auto-restore`).
//!
//! ```text
//!  start ──► has data? ──► download, decompress ──► leader? ──► yes: load the backup through the Raft log
//!               │ yes             │                   ▲  └────► no: the leader loads its own download, if any
//!               ▼                 │                   └──────── repeat until there is data, in case the leader crashes
//!         nothing to do           └─► failed with `continue_on_failure`: disable automatic backups
//! ```
//!
//! Invariants:
//! * A database that has ever been written to is never replaced.
//! * This node rejects writes until the load is complete, because they would be lost
//!   ([`store::node::writer::Writer::set_restoring`]).
//! * No node is ready until it has applied the load ([`Service::finish_restore`]).
//! * If several nodes start loading, only one load takes effect. A restore entry is rejected once anything has been
//!   written ([`LoadFormat::Restore`]).
//! * If a backup may exist but was not restored, the cluster does not overwrite it until an operator allows that.
//!   Only the log entry that completes a restore resumes automatic backups.

use std::convert::Infallible;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::{Backoff, duration};
use futures_util::StreamExt;
use metrics::{Counter, Registry};
use protocol::entry::{LoadChunk, LoadFormat, SettingsChange};
use protocol::request::ReadLevel;
use service::Service;
use store::Node;
use store::error::WriteOutcome;
use store::history::Point;
use store::jobs::{Job, JobKind, JobPhase};
use store::member::Leadership;
use store::node::ReadRequest;
use store::node::archive::RecoveryTarget;
use store::node::archive::timeline::RestoreSource;
use store::node::load::{INVALID_FILE_CODE, LoadRequest};
use store::problems::{ProblemKind, Watchdog};
use tracing::{info, warn};

use crate::archive::{Recovery, format_utc};
use crate::blocking::run_blocking;
use crate::config::AutoRestore;
use crate::download::{READ_BACKUP_CONTEXT, check_sqlite_header, consume_download, decompress_into_file};
use crate::error::Error;
use crate::history_selector::HistorySelector;
use crate::inventory::{InventoryReader, REPLACED_MARKER};
use crate::local_database::{SCRATCH_PREFIX, auto_backups_enabled};
use crate::status::BackupStatus;
use crate::uploader::BACKUPS_DISABLED_MESSAGE;

#[cfg(test)]
mod tests;

/// Maximum number of bytes of the backup that one log entry carries.
const LOAD_CHUNK_BYTES: u64 = 128 * 1024;

/// Default timeout for the download of a backup to begin. Afterward, each read has the timeout of the storage client.
const DOWNLOAD_START_TIMEOUT: Duration = Duration::from_secs(30);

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
    Backup(FetchedDatabase),
    /// A backup that has not been downloaded yet. Contains the restore configuration and the directory into which to
    /// download the backup if it is needed.
    Deferred(Box<AutoRestore>, PathBuf),
    /// An empty database, because the download failed and `continue_on_failure` is set. A backup may still exist, so
    /// automatic backups are disabled to avoid overwriting it.
    Empty,
}

/// A database that is ready to be loaded.
#[derive(Debug)]
struct FetchedDatabase {
    file: File,
    /// The stored state that the file contains, or `None` if the backup records no history.
    source: Option<RestoreSource>,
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
    /// Downloads the backup into an anonymous temporary file in `dir`. Returns `None` if this node already has data, or
    /// if no backup exists and `continue_on_failure` is set.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Invalid`] if the backup is not a SQLite database, and [`Error::Encryption`] if it cannot be
    /// decrypted. Download errors are returned unless `continue_on_failure` is set.
    pub async fn fetch(config: &AutoRestore, dir: &Path, node: &Node) -> Result<Option<Self>, Error> {
        let source = config.source.describe();
        let revision = node
            .backups()
            .fetch_revision()
            .await
            .map_err(|error| Error::Copy(error.to_string()))?;
        if !revision.is_pristine {
            info!(%source, "skipping restore because this node already has data");
            return Ok(None);
        }
        let error = match download_database(config, dir, node).await {
            Ok(mut fetched) => {
                check_sqlite_header(&mut fetched.file, &source)?;
                return Ok(Some(Self(InitialDatabase::Backup(fetched))));
            }
            Err(error) => error,
        };
        // Decryption errors are fatal even if `continue_on_failure` is set. Such an error proves that a backup exists,
        // and the first automatic backup of the new, empty database could overwrite that backup.
        if !config.continue_on_failure || matches!(error, Error::Encryption { .. }) {
            return Err(error);
        }
        warn!(%error, "restore failed; starting with an empty database because continue_on_failure is set");
        Ok((!error.is_not_found()).then_some(Self(InitialDatabase::Empty)))
    }

    /// Defers the download, for a new node that is joining an existing cluster. The node downloads the backup into
    /// `dir` only if it becomes the leader before the database has been written to.
    pub fn deferred(config: &AutoRestore, dir: &Path) -> Self {
        Self(InitialDatabase::Deferred(Box::new(config.clone()), dir.to_owned()))
    }

    /// Loads the backup if this node becomes the leader before anything has been written, and then enables writes.
    ///
    /// # Errors
    ///
    /// Fails if the backup can never be loaded, e.g. because it is corrupt. Nothing has been written in that case, so a
    /// restart downloads the backup again.
    pub async fn install(self, node: Node, service: Service, status: BackupStatus) -> Result<(), Error> {
        let metrics = RestoreMetrics::register(node.metrics());
        let is_backup = !matches!(self.0, InitialDatabase::Empty);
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
                if !was_follower && is_backup {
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
            if is_backup {
                metrics.attempts.inc();
            }
            let error = match self.initialize_database(&node, &status).await {
                Ok(()) => break,
                Err(AttemptError::Transient(error)) => error,
                Err(AttemptError::Permanent(error)) => {
                    metrics.failures.inc();
                    return Err(error);
                }
            };
            if is_backup {
                metrics.failures.inc();
            }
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
    async fn initialize_database(&self, node: &Node, status: &BackupStatus) -> Result<(), AttemptError> {
        let barrier = ReadRequest::new(ReadLevel::Strong, LOG_ENTRY_TIMEOUT);
        // Wait until this node has applied all committed entries, because a previous leader may already have restored
        // the backup.
        node.reader().confirm_read(barrier).await?;
        if !node.backups().fetch_revision().await?.is_pristine {
            info!("skipping restore because the cluster already has data");
            return Ok(());
        }
        let (file, source) = match &self.0 {
            InitialDatabase::Backup(fetched) => (fetched.file.try_clone().map_err(read_error)?, fetched.source),
            InitialDatabase::Deferred(config, dir) => match download_database(config, dir, node).await {
                Ok(FetchedDatabase { mut file, source }) => {
                    check_sqlite_header(&mut file, &config.source.describe()).map_err(AttemptError::Permanent)?;
                    (file, source)
                }
                Err(error) if config.continue_on_failure && error.is_not_found() => {
                    warn!(%error, "no backup exists; skipping restore because continue_on_failure is set");
                    return Ok(());
                }
                Err(error @ Error::Encryption { .. }) => return Err(AttemptError::Permanent(error)),
                // Retry even if `continue_on_failure` is set. Another node may have downloaded the backup, and would
                // discard it after the first write.
                Err(error) => return Err(AttemptError::Transient(error)),
            },
            InitialDatabase::Empty => {
                suspend_auto_backups(node).await?;
                warn!("{BACKUPS_DISABLED_MESSAGE}");
                status.update(|status| status.error = Some(BACKUPS_DISABLED_MESSAGE.to_owned()));
                return Ok(());
            }
        };
        let started = Instant::now();
        let bytes = load_through_log(file, node).await?;
        // Without this entry, the cluster merely counts as unrelated to its source.
        if let Some(source) = source
            && let Err(error) = node.archive().record_restore(source).await
        {
            warn!(%error, "could not record which backup the cluster was restored from");
        }
        info!(
            bytes,
            took = duration::format_duration(started.elapsed()),
            "restored backup"
        );
        Ok(())
    }
}

/// Disables automatic backups for the cluster, unless they are already disabled.
async fn suspend_auto_backups(node: &Node) -> Result<(), store::Error> {
    if auto_backups_enabled(node).await? {
        let change = SettingsChange {
            auto_backups: Some(false),
            ..SettingsChange::default()
        };
        node.writer().change_settings(change, LOG_ENTRY_TIMEOUT).await?;
    }
    Ok(())
}

async fn is_pristine(node: &Node) -> bool {
    node.backups()
        .fetch_revision()
        .await
        .is_ok_and(|revision| revision.is_pristine)
}

fn read_error(error: io::Error) -> AttemptError {
    AttemptError::Permanent(Error::file(READ_BACKUP_CONTEXT)(error))
}

impl From<store::Error> for AttemptError {
    fn from(error: store::Error) -> Self {
        Self::Transient(error.into())
    }
}

/// Downloads the configured backup or log archive, and writes the database to an anonymous temporary file in `dir`.
async fn download_database(config: &AutoRestore, dir: &Path, node: &Node) -> Result<FetchedDatabase, Error> {
    let source = config.source.describe();
    info!(%source, archive = config.is_archive, "downloading backup to restore");
    let metrics = RestoreMetrics::register(node.metrics());
    let job = node.monitor().begin_job(JobKind::Restore);
    let watchdog = node
        .monitor()
        .problems()
        .add_watchdog(ProblemKind::RestoreStalled, format!("downloading {source}"));
    let downloading = async {
        if config.is_archive {
            build_from_archive(config, dir, node, &watchdog).await
        } else {
            download_backup(config, dir, job.clone()).await
        }
    };
    let fetching = async {
        tokio::select! {
            biased;
            fetched = watchdog.watch(downloading) => fetched,
            never = forward_download_progress(config, &watchdog) => match never {},
        }
    };
    let fetched = match config.timeout {
        Some(timeout) => with_timeout(config, timeout, fetching).await,
        None => fetching.await,
    };
    let (database, received) = fetched.inspect_err(|_| {
        metrics.downloads_failed.inc();
    })?;
    metrics.downloads_ok.inc();
    metrics.downloaded_bytes.inc_by(received as u64);
    Ok(database)
}

/// Restarts the timer of `watchdog` whenever data has arrived from the source of the restore.
async fn forward_download_progress(config: &AutoRestore, watchdog: &Watchdog) -> Infallible {
    loop {
        let count = config.source.received_chunk_count();
        tokio::time::sleep(POLL_INTERVAL).await;
        if config.source.received_chunk_count() > count {
            watchdog.record_progress();
        }
    }
}

async fn with_timeout<T>(
    config: &AutoRestore,
    timeout: Duration,
    download: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    tokio::time::timeout(timeout, download).await.map_err(|_| {
        Error::Invalid(format!(
            "download of {} timed out after {}; increase `timeout` in the -auto-restore file",
            config.source.describe(),
            duration::format_duration(timeout)
        ))
    })?
}

/// Downloads a backup. Returns the decompressed file and the number of bytes received.
async fn download_backup(config: &AutoRestore, dir: &Path, job: Job) -> Result<(FetchedDatabase, usize), Error> {
    let start_timeout = config.timeout.unwrap_or(DOWNLOAD_START_TIMEOUT);
    let start = async {
        let (name, source) = select_backup(config).await?;
        Ok((config.source.get(&name).await?, source))
    };
    let (chunks, source) = with_timeout(config, start_timeout, start).await?;
    let mut done_bytes = 0;
    let chunks = Box::pin(chunks.inspect(move |chunk| {
        done_bytes += chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
        job.set_progress(JobPhase::Downloading, done_bytes, 0);
    }));
    let what = format!("decompress a backup in {}", dir.display());
    let file = tempfile::tempfile_in(dir).map_err(Error::file(&what))?;
    let decompress = move |reader| decompress_into_file(reader, file);
    let (file, received) = consume_download(chunks, &format!("read {}", config.source.describe()), decompress).await?;
    let file = file.map_err(Error::file(what))?;
    Ok((FetchedDatabase { file, source }, received))
}

/// Returns the name of the backup to restore, and its place in its history. If other histories have used the configured
/// name too, their backups were preserved, and the backup that has the name now is only one of the candidates.
async fn select_backup(config: &AutoRestore) -> Result<(String, Option<RestoreSource>), Error> {
    let time_us = chrono::Utc::now().timestamp_micros();
    let name = config.source.name();
    let reader = InventoryReader::without_archive(Arc::clone(&config.source));
    let mut inventory = reader.read_one(name).await?;
    let Some(current) = inventory.backups.first().and_then(|backup| backup.stored) else {
        return Ok((name.to_owned(), None));
    };
    let preserved = format!("{name}{REPLACED_MARKER}");
    match reader
        .read(|found| found == name || found.starts_with(&preserved))
        .await
    {
        Ok(all) => inventory = all,
        // The credentials may only allow reading the configured object.
        Err(error) if config.selector == HistorySelector::Latest => {
            warn!(%error, "could not check whether other clusters have used the same backup name");
        }
        Err(error) => return Err(error),
    }
    let stored = Vec::from_iter(inventory.backups.iter().filter_map(|it| it.stored).chain([current]));
    // A backup records only the latest timelines, but always the first timeline of its cluster.
    let stamps = inventory.backups.iter().filter_map(|backup| backup.metadata.stamp());
    let first_timelines = stamps.filter_map(|stamp| stamp.lineage.timelines.first().map(|first| first.id));
    let starts = Vec::from_iter(first_timelines.map(|timeline| Point {
        timeline,
        index: u64::MAX,
    }));
    let location = config.source.describe();
    let point = config
        .selector
        .select_unattended(&inventory.histories, &stored, &starts, &location)?;
    let mut backups = inventory.backups.iter();
    let selected = backups.rfind(|backup| backup.stored.is_some_and(|stored| stored.point == point));
    let name = selected.map_or(name, |backup| &backup.object.name);
    Ok((name.to_owned(), Some(RestoreSource { point, time_us })))
}

/// Rebuilds the latest state from the log archive. Returns the database file and its size.
async fn build_from_archive(
    config: &AutoRestore,
    dir: &Path,
    node: &Node,
    watchdog: &Watchdog,
) -> Result<(FetchedDatabase, usize), Error> {
    let what = format!("build a database in {}", dir.display());
    let recovery = Recovery::for_auto_restore(config).await?;
    // The scratch directory and its contents are deleted when `scratch` is dropped.
    let scratch = tempfile::Builder::new()
        .prefix(SCRATCH_PREFIX)
        .tempdir_in(node.storage().database_dir());
    let scratch = scratch.map_err(Error::file(what.clone()))?;
    let mut file = tempfile::tempfile_in(dir).map_err(Error::file(what.clone()))?;
    let mut progress = |_, _| watchdog.record_progress();
    let extensions = node.storage().extensions();
    let replay = recovery
        .build(RecoveryTarget::End, scratch.path(), extensions, &mut progress)
        .await?;
    // Saving a large database takes minutes.
    watchdog.suspend();
    let revision = replay.revision();
    let source = Some(RestoreSource {
        point: replay.point(),
        time_us: recovery.opened_us(),
    });
    let saved = run_blocking(move || Ok(replay.save_database(&mut file).map(|bytes| (file, bytes))));
    let (file, bytes) = saved.await.map_err(Error::file(what))??;
    info!(
        index = revision.index,
        time = format_utc(revision.clock_us),
        "replayed log archive"
    );
    Ok((
        FetchedDatabase { file, source },
        usize::try_from(bytes).unwrap_or(usize::MAX),
    ))
}

/// Loads a database file on every node through the Raft log, and returns its size.
async fn load_through_log(mut file: File, node: &Node) -> Result<u64, AttemptError> {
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
