//! Stores one backup of the local database: a claim if its name is timestamped, then its file, and last its manifest.

use std::io;
use std::time::Duration;

use common::duration::format_duration;
use futures_util::{StreamExt, TryStreamExt};
use service::message::{BackupFormat, BackupRequest};
use service::transfer::{BackupStream, check_vacuum_space, stream_base_backup, stream_local_backup};
use service::{FailureKind, ResponseBody};
use store::Node;
use store::events::{Event, EventKind};
use store::problems::Watchdog;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::error::Error;
use crate::local_database::{database_bytes, database_trust};
use crate::names::{Backup, BackupKind, Location, Trust, identify_content};
use crate::repository::Settings;
use crate::scheduler::session::{Cursor, Session};
use crate::storage::object::single_chunk;
use crate::timestamp::now_us;

/// Time between progress log messages during a long backup.
const PROGRESS_LOG_INTERVAL: Duration = Duration::from_secs(30);

/// How long an unfinished `/db/load` import may go without receiving a chunk before it is aborted. An unfinished import
/// blocks the backups of a log archive.
const LOAD_IDLE_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) const LEADER_CHANGED_MESSAGE: &str = "the leader changed before the backup started; try again";

pub(super) struct Uploader<'s> {
    session: &'s Session<'s>,
    watchdog: &'s Watchdog,
    /// The time and the applied index when the attempts to copy the database began to fail.
    blocked_since: Option<(Instant, u64)>,
}

impl<'s> Uploader<'s> {
    pub fn new(session: &'s Session<'s>, watchdog: &'s Watchdog) -> Self {
        Self {
            session,
            watchdog,
            blocked_since: None,
        }
    }

    /// Stores a backup, and adds it to the session's catalog.
    pub async fn upload(&mut self, kind: BackupKind) -> Result<Backup, Error> {
        let session = self.session;
        let node = session.node;
        let revision = node.backups().fetch_revision().await?;
        let mut view = session.lock(&revision).await?;
        session.ensure_timeline(&mut view, revision).await?;
        drop(view);
        let taken_us = now_us();
        let trust = database_trust(node);
        let watchdog = self.watchdog;
        // Vacuuming a large database takes minutes.
        let copy = watchdog.suspend_during(self.start_copy(kind, trust)).await?;
        let point = match copy.revision.point() {
            Some(point) if node.archive().leads_timeline(&copy.revision.lineage) => point,
            _ => return Err(Error::Invalid(LEADER_CHANGED_MESSAGE.to_owned())),
        };
        let backup = Backup {
            kind,
            trust,
            is_replayable: self.is_replayable(kind),
            clock_us: copy.revision.clock_us,
            content: identify_content(&copy.revision),
            bytes: database_bytes(node),
            ..Backup::new(point, taken_us)
        };
        let mut view = session.lock(&copy.revision).await?;
        if backup.is_replayable {
            view.started_backup = Some(Cursor::at(&backup));
        }
        drop(view);
        let stored = self.store(backup, copy).await;
        session.status.update(|status| status.uploaded_bytes = None);
        let mut view = session.lock(&node.backups().fetch_revision().await?).await;
        if let Ok(view) = &mut view {
            view.started_backup = None;
        }
        let backup = stored?;
        let mut view = view?;
        view.catalog.add_backup(backup);
        view.version += 1;
        view.has_uploaded = true;
        if backup.is_replayable && view.extra_reason.take().is_some() {
            session.wake_log.notify_one();
        }
        Ok(backup)
    }

    /// The state before a restore is never replayed, so an unfinished load need not block its backup.
    fn is_replayable(&self, kind: BackupKind) -> bool {
        self.session.config.archive_delay.is_some() && kind != BackupKind::Undo
    }

    async fn start_copy(&mut self, kind: BackupKind, trust: Trust) -> Result<BackupStream, Error> {
        let Session { config, node, .. } = self.session;
        // VACUUM can fail on a corrupt database, and would discard pages from which data can still be salvaged.
        let is_vacuumed = config.is_vacuumed && kind.is_regular() && trust == Trust::Trusted;
        let format = if is_vacuumed {
            BackupFormat::Compact
        } else {
            BackupFormat::Wal
        };
        let mut request = BackupRequest {
            form: format.into(),
            tables: Vec::new(),
            compress: config.is_compressed,
        };
        let started = if self.is_replayable(kind) {
            stream_base_backup(node, &request).await
        } else {
            stream_plain_backup(node, request.clone(), kind).await
        };
        match started {
            Ok(copy) => {
                self.blocked_since = None;
                Ok(copy)
            }
            Err(error) if is_vacuumed && error.kind() == FailureKind::DiskFull => {
                warn!(%error, "not enough disk space to vacuum the backup; taking the backup without vacuuming");
                request.set_form(BackupFormat::Wal);
                stream_plain_backup(node, request, kind).await.map_err(Error::copy)
            }
            Err(error) => {
                let (since, index) = *self.blocked_since.get_or_insert((Instant::now(), node.applied()));
                if since.elapsed() > LOAD_IDLE_TIMEOUT {
                    self.blocked_since = None;
                    node.loader()
                        .discard_abandoned_loads(index, node.membership().progress_timeout())
                        .await?;
                }
                Err(Error::copy(error))
            }
        }
    }

    async fn store(&self, mut backup: Backup, copy: BackupStream) -> Result<Backup, Error> {
        let session = self.session;
        let (node, repository) = (session.node, session.repository());
        let started = Instant::now();
        let mut claim = None;
        if session.config.is_timestamped && backup.kind.is_regular() && backup.trust == Trust::Trusted {
            let (record, stamp) = repository.claim_name(backup.point).await?;
            claim = Some(record);
            backup.location = Location::Stamped(stamp);
        }
        let name = backup.file_name(repository.name());
        let body = match copy.body {
            ResponseBody::Complete(bytes) => single_chunk(bytes),
            ResponseBody::Stream(chunks) => {
                let to_error = |reason| io::Error::other(format!("could not copy the database: {reason}"));
                chunks.map_err(move |error| to_error(error.0)).boxed()
            }
        };
        let (mut sent, mut logged_at) = (0, started);
        let body = session.abort_on_stop(body).inspect_ok(|chunk| {
            sent += chunk.len() as u64;
            self.watchdog.begin_step(repository.destination.upload_pause_max(sent));
            session.status.update(|status| status.uploaded_bytes = Some(sent));
            if logged_at.elapsed() >= PROGRESS_LOG_INTERVAL {
                logged_at = Instant::now();
                info!(name, sent, "backup in progress");
            }
        });
        let check_trust = || database_trust(node);
        let stored = repository.put_backup(backup, body.boxed(), Settings::of(&copy.revision), check_trust);
        let backup = stored.await?;
        if let Some(claim) = claim {
            repository.release_claim(&claim).await;
        }
        let (kind, bytes, index) = (backup.kind.name(), backup.bytes, backup.point.index);
        let took = format_duration(started.elapsed());
        info!(name, kind, bytes, index, took, "backup uploaded");
        let detail = format!("{name}, {kind}, {bytes} bytes, at log index {index}");
        node.events()
            .record(Event::info(EventKind::Backup, "backup uploaded").with_detail(detail));
        Ok(backup)
    }
}

/// Starts a backup that cannot be replayed. The backup before a restore skips the check of the disk space, so that the
/// watermark cannot prevent a restore.
async fn stream_plain_backup(
    node: &Node,
    request: BackupRequest,
    kind: BackupKind,
) -> Result<BackupStream, service::Error> {
    if kind != BackupKind::Undo {
        check_vacuum_space(node, &request).await?;
    }
    stream_local_backup(node, request).await
}
