//! Backups and loads of whole databases.
//!
//! A backup runs on its own thread and streams its bytes as they are read. To offload the leader, a follower that
//! receives a backup request takes the backup itself. The follower first applies everything that the leader had
//! committed at the time of the request. If catching up takes too long or the follower's database cannot be read, the
//! request is forwarded to the leader.
//!
//! Backup invariants:
//!
//! * At most `CHUNKS_MAX` chunks are buffered for the client. The backup thread waits while the buffer is full
//!   (invariant D12).
//! * A truncated response body always ends with an error, so it cannot be mistaken for a complete backup.
//! * Dropping the response body cancels the backup.

use std::io::{self, Write};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use auth::Permission;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use memory::{Reservation, Share};
use protocol::entry;
use protocol::history::RestoreRecord;
use protocol::request::{IdempotencyKey, SessionCounters, WriteReply};
use sqlite::{JournalMode, QueryCancelToken};
use store::error::error_chain;
use store::events::{Event, EventKind};
use store::jobs::{Job, JobKind, JobPhase};
use store::node::backup::{BackupChunk, BackupKind, BackupSnapshot, Revision};
use store::node::load;
use store::{Node, environment};
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::SendTimeoutError;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc, oneshot};
use tracing::{info, warn};

use crate::body::{BodyChunk, BodyReceiver, CHUNKS_MAX, CancelOnDrop, ResponseBody, TruncatedBody};
use crate::caller::{Caller, NonLeaderPolicy, Served, audit, authorize};
use crate::error::{Error, FailureKind, RouteError};
use crate::message::{BackupFormat, BackupRequest, FinishLoadRequest, OperationMessage};
use crate::operation::{Operation, Policy, Resend};
use crate::service::Service;

/// Size of the chunks in which a backup is sent. Smaller writes are buffered until they fill a chunk.
const CHUNK_BYTES: usize = 64 * 1024;

/// Approximate memory that a backup uses for its page cache, its buffered chunks and its compressor.
const BACKUP_MEMORY_BYTES: usize = 3 * 1024 * 1024;

/// Disk space needed for a vacuumed backup, as a multiple of the database size.
const VACUUM_SPACE_FACTOR: u64 = 2;

const AUTO_VACUUM_ADVICE: &str = "free some disk space, or take a backup that needs no copy: a SQL dump (--sql, or \
    fmt=sql in the API), or an automatic backup with `continuous`";

/// How long a follower may take to catch up with the leader before it forwards the backup request to the leader
/// instead.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a backup that is waiting for its client checks whether the node has canceled it.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Delay before retrying a chunk of a load.
const LOAD_CHUNK_RETRY_DELAY: Duration = Duration::from_millis(20);

/// The fixed part of the default timeout for finishing a load. [`LoadUpload::default_finish_timeout`] adds time in
/// proportion to the load's size.
const FINISH_TIMEOUT_BASE: Duration = Duration::from_secs(600);

/// Assumed minimum throughput for validating or executing a load. A slower load needs an explicit `timeout`.
const LOAD_BYTES_PER_SECOND_MIN: u64 = 1_000_000;

const FILE_LOADED_SUMMARY: &str = "a SQLite file replaced the database";

impl Service {
    /// Starts a backup. Returns its body and a log index; the backup includes at least all writes through that index.
    /// Returns as soon as the first bytes are ready, so nothing has been sent to the client if this function fails.
    pub async fn backup(
        &self,
        caller: &Caller,
        backup: BackupRequest,
        source: BackupSource,
    ) -> Result<(ResponseBody, u64), Error> {
        authorize(caller, Permission::Backup)?;
        let result = self.begin_backup(caller, backup, source).await;
        audit(self.access(), caller, "back up", &result);
        result
    }

    async fn begin_backup(
        &self,
        caller: &Caller,
        mut backup: BackupRequest,
        source: BackupSource,
    ) -> Result<(ResponseBody, u64), Error> {
        let node = self.node();
        if source == BackupSource::Node {
            let result = start_local_backup(node, &backup).await?;
            return Ok((result.body, result.revision.index));
        }
        if self.wait_and_check_leadership(caller).await? {
            match start_confirmed_backup(node, &backup, caller.timeout).await {
                Ok(result) => return Ok((result.body, result.revision.index)),
                // Leadership is moving to another node.
                Err(store::Error::NotLeader { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        } else if let Some(result) = try_backup_on_follower(node, &backup, caller.timeout).await {
            return result;
        }
        // The leader's backup includes every committed entry, and therefore everything that this node has applied.
        let applied = node.applied();
        Ok((self.run(caller, &mut backup).await?.response, applied))
    }
}

impl Operation for BackupRequest {
    type Response = ResponseBody;

    fn policy(&self) -> Policy {
        Policy {
            is_read: true,
            is_cancelable: true,
            ..Policy::new("backup", Permission::Backup, Resend::Always)
        }
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<ResponseBody, RouteError> {
        Ok(start_confirmed_backup(service.require_leader()?, self, caller.timeout)
            .await?
            .body)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Backup(self.clone())
    }

    fn execution_time_max(&self, _: &Node) -> Duration {
        // The leader may have to vacuum the whole database before it responds.
        Duration::MAX
    }
}

/// Which copy of the database to back up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupSource {
    /// A copy that includes everything that the leader had committed at the time of the request.
    Cluster,
    /// The local copy, even if it is stale.
    Node,
}

/// A backup in progress, and its revision.
#[derive(Debug)]
pub struct BackupStream {
    /// The revision of the database that the backup contains.
    pub revision: Revision,
    /// The bytes of the backup.
    pub body: ResponseBody,
}

/// Starts a backup of the local database. Returns the backup's byte stream together with its revision, which
/// identifies the version of the database's content. Does not call [`check_vacuum_space`].
pub async fn stream_local_backup(node: &Node, backup: BackupRequest) -> Result<BackupStream, Error> {
    Ok(stream_backup(node.clone(), backup_kind(&backup), backup.compress, None).await?)
}

/// Like [`stream_local_backup`], for a backup to which the log archive can be applied. Ignores the format of `backup`.
///
/// # Errors
///
/// Fails if the database cannot be read, or if a load is in progress.
pub async fn stream_base_backup(node: &Node, backup: &BackupRequest) -> Result<BackupStream, Error> {
    Ok(stream_backup(node.clone(), BackupKind::Archive, backup.compress, None).await?)
}

/// Starts a backup of `origin` for a client. Returns as soon as the first bytes are ready.
pub async fn stream_backup_of(origin: impl BackupOrigin, backup: &BackupRequest) -> Result<BackupStream, store::Error> {
    let resources = reserve_backup_resources()?;
    stream_backup(origin, backup_kind(backup), backup.compress, Some(resources)).await
}

/// Takes a backup on a follower after catching up with the leader. Returns `None` if the leader must take the backup
/// instead.
async fn try_backup_on_follower(
    node: &Node,
    backup: &BackupRequest,
    timeout: Duration,
) -> Option<Result<(ResponseBody, u64), Error>> {
    // Leave half of the timeout for falling back to the leader.
    let catch_up_timeout = CATCH_UP_TIMEOUT.min(timeout / 2);
    // `confirm_backup` may wait several times, and applies its timeout to each wait separately. Limit the total time as
    // well.
    let confirmed = tokio::time::timeout(catch_up_timeout, node.reader().confirm_backup(catch_up_timeout)).await;
    confirmed.ok()?.ok()?;
    match start_local_backup(node, backup).await {
        Ok(result) => Some(Ok((result.body, result.revision.index))),
        // This node has caught up, so a table that is missing here is missing on the leader too. Forwarding the request
        // would not help.
        Err(missing @ store::Error::Sqlite(sqlite::Error::NoSuchTable { .. })) => Some(Err(missing.into())),
        Err(error) => {
            warn!(
                error = error_chain(&error),
                "could not take the backup on this node; forwarding the request to the leader"
            );
            None
        }
    }
}

/// Like [`start_local_backup`], but first waits until the local database has every acknowledged write.
async fn start_confirmed_backup(
    node: &Node,
    backup: &BackupRequest,
    timeout: Duration,
) -> Result<BackupStream, store::Error> {
    node.reader().confirm_backup(timeout).await?;
    start_local_backup(node, backup).await
}

/// Starts a backup of the local database for a client. Resolves when the first bytes are ready.
async fn start_local_backup(node: &Node, backup: &BackupRequest) -> Result<BackupStream, store::Error> {
    check_vacuum_space(node, backup).await?;
    stream_backup_of(node.clone(), backup).await
}

/// One permit for each backup that clients may download at a time. Threads and open files limit the whole process.
static BACKUP_SLOTS: Semaphore = Semaphore::const_new(environment::THREADS_MAX.backups);

/// Lowers the number of backups that clients may download at a time. Must be called once, at startup.
pub fn limit_downloads(count_max: usize) {
    BACKUP_SLOTS.forget_permits(BACKUP_SLOTS.available_permits().saturating_sub(count_max.max(1)));
}

/// The memory and the thread of one backup, which are released on drop.
pub struct BackupResources {
    _memory: Reservation,
    _thread: SemaphorePermit<'static>,
}

/// Reserves memory and a thread for a backup that a client has requested. The node's own backups need no reservation,
/// because there is a fixed number of them, and clients must not be able to prevent them.
pub fn reserve_backup_resources() -> Result<BackupResources, store::Error> {
    let memory = Share::Results.reserve(BACKUP_MEMORY_BYTES);
    let thread = BACKUP_SLOTS.try_acquire();
    Ok(BackupResources {
        _memory: memory
            .map_err(|_| store::Error::Overloaded("not enough memory for another backup; try again later"))?,
        _thread: thread.map_err(|_| store::Error::Overloaded("too many backups are running; try again later"))?,
    })
}

/// Rejects a backup if there is not enough disk space for its temporary copies of the database. Otherwise the copies
/// could fill the disk, and the node would start rejecting writes.
///
/// A SQLite file needs a copy if it is vacuumed, or if the database uses `auto_vacuum`. With both, the copy for
/// `auto_vacuum` is released before the vacuuming needs its second copy.
pub async fn check_vacuum_space(node: &Node, backup: &BackupRequest) -> Result<(), store::Error> {
    let copies = match backup.form() {
        BackupFormat::Sql => return Ok(()),
        BackupFormat::Compact => VACUUM_SPACE_FACTOR,
        BackupFormat::Wal | BackupFormat::Rollback => 1,
    };
    node.storage().measure_free_space().await?;
    let needed = copies * std::fs::metadata(node.status().database).map_or(0, |metadata| metadata.len());
    let Some(available) = node.storage().find_insufficient_headroom(needed) else {
        return Ok(());
    };
    let (subject, advice) = if node.storage().uses_auto_vacuum().await? {
        (
            "the temporary copy that a backup with auto_vacuum needs",
            AUTO_VACUUM_ADVICE,
        )
    } else if backup.form() == BackupFormat::Compact {
        ("a vacuumed backup", "retry without `vacuum`")
    } else {
        return Ok(());
    };
    Err(store::Error::ApplyOutOfDiskSpace(format!(
        "not enough disk space for {subject}: {needed} bytes needed, {available} available; {advice}"
    )))
}

fn backup_kind(backup: &BackupRequest) -> BackupKind {
    match backup.form() {
        BackupFormat::Wal => BackupKind::File(JournalMode::Wal),
        BackupFormat::Rollback => BackupKind::File(JournalMode::Rollback),
        BackupFormat::Compact => BackupKind::Compact,
        BackupFormat::Sql => BackupKind::Sql(backup.tables.clone()),
    }
}

/// Starts a backup of `origin` on a blocking thread, which keeps `origin` and `resources` alive until the backup
/// finishes. Returns as soon as the first bytes are ready.
async fn stream_backup(
    origin: impl BackupOrigin,
    form: BackupKind,
    compress: bool,
    resources: Option<BackupResources>,
) -> Result<BackupStream, store::Error> {
    let (tx, chunks) = mpsc::channel(CHUNKS_MAX);
    let (started_tx, started_rx) = oneshot::channel();
    let cancel = CancelOnDrop(QueryCancelToken::new());
    let cancel_token = cancel.0.clone();
    let runtime = match form {
        // A base backup for the log archive runs at low priority, because no client is waiting for it.
        BackupKind::Archive => environment::transfer_runtime(),
        BackupKind::File(_) | BackupKind::Compact | BackupKind::Sql(_) => Handle::current(),
    };
    runtime.spawn_blocking(move || {
        let _resources = resources;
        let backup = match origin.begin(&form, &cancel_token) {
            Ok(backup) => backup,
            // If the send fails, the client has disconnected.
            Err(error) => return drop(started_tx.send(Err(error))),
        };
        let mut sink = BackupSink {
            tx,
            cancel: cancel_token,
            begun: Some((started_tx, backup.revision.clone())),
            buffer: Vec::with_capacity(CHUNK_BYTES),
        };
        let result = if compress {
            write_compressed(backup, &mut sink)
        } else {
            write_uncompressed(backup, &mut sink)
        };
        sink.finish_body(result);
    });
    match started_rx.await {
        Ok(Ok(revision)) => Ok(BackupStream {
            revision,
            body: ResponseBody::Stream(Box::pin(BodyReceiver {
                chunks,
                _cancel: cancel,
            })),
        }),
        Ok(Err(error)) => Err(error.into()),
        Err(_) => Err(sqlite::Error::Interrupted.into()),
    }
}

/// A database that can be backed up: the live database, or a database rebuilt by point-in-time recovery.
pub trait BackupOrigin: Send + 'static {
    /// Opens a consistent snapshot of the database for the backup. Blocks the calling thread.
    fn begin(&self, kind: &BackupKind, cancel: &QueryCancelToken) -> Result<BackupSnapshot, sqlite::Error>;
}

impl BackupOrigin for Node {
    fn begin(&self, kind: &BackupKind, cancel: &QueryCancelToken) -> Result<BackupSnapshot, sqlite::Error> {
        self.backups().begin_backup(kind, cancel)
    }
}

fn write_uncompressed(backup: BackupSnapshot, sink: &mut BackupSink) -> Result<(), sqlite::Error> {
    backup.write(&mut |part| {
        stop_if_disconnected(match part {
            BackupChunk::Large(bytes) => sink.send_without_copying(bytes),
            BackupChunk::Small(bytes) => sink.write_all(bytes),
        })
    })
}

fn write_compressed(backup: BackupSnapshot, sink: &mut BackupSink) -> Result<(), sqlite::Error> {
    let mut gzip = GzEncoder::new(sink, Compression::fast());
    backup.write(&mut |part| stop_if_disconnected(gzip.write_all(part.as_ref())))?;
    gzip.finish().map(drop).map_err(|_| sqlite::Error::Interrupted)
}

/// Returns `Break`, which stops the backup, if the write failed. A failed write means that the client has disconnected.
fn stop_if_disconnected(written: io::Result<()>) -> ControlFlow<()> {
    match written {
        Ok(()) => ControlFlow::Continue(()),
        Err(_) => ControlFlow::Break(()),
    }
}

/// The sending half of a backup's body, owned by the backup thread.
struct BackupSink {
    tx: mpsc::Sender<BodyChunk>,
    cancel: QueryCancelToken,
    /// The channel on which `stream_backup` waits for the backup to start, and the database revision that is sent on
    /// that channel when the first chunk is ready. If the backup fails before its first chunk, the error is sent
    /// instead of the revision. `None` once the channel has been used.
    begun: Option<(oneshot::Sender<Result<Revision, sqlite::Error>>, Revision)>,
    buffer: Vec<u8>,
}

impl BackupSink {
    fn send(&mut self, mut chunk: BodyChunk) -> io::Result<()> {
        if let Some((begun, revision)) = self.begun.take() {
            // Ignore a failure here. It means that the client has disconnected, in which case sending the chunk below
            // fails too.
            begun.send(Ok(revision)).ok();
        }
        // Do not wait indefinitely, because a client that has stopped reading would keep the snapshot open.
        loop {
            chunk = match Handle::current().block_on(self.tx.send_timeout(chunk, CANCEL_POLL_INTERVAL)) {
                Ok(()) => return Ok(()),
                Err(SendTimeoutError::Timeout(unsent)) if !self.cancel.is_cancelled() => unsent,
                Err(_) => return Err(io::ErrorKind::BrokenPipe.into()),
            };
        }
    }

    fn finish_body(mut self, result: Result<(), sqlite::Error>) {
        // A response with a `Content-Length` ends at its last byte, so an empty chunk could no longer be sent.
        if result.is_ok() && self.buffer.is_empty() && self.begun.is_none() {
            return;
        }
        let result = result.and_then(|()| self.send_buffer().map_err(|_| sqlite::Error::Interrupted));
        match (result, self.begun.take()) {
            (Ok(()), _) => {}
            (Err(error), Some((begun, _))) => drop(begun.send(Err(error))),
            (Err(error), None) => {
                let reason = error_chain(&error);
                info!(reason, "backup failed while streaming");
                // The snapshot has been released, so wait for the client even if the backup was canceled.
                self.tx.blocking_send(Err(TruncatedBody(reason))).ok();
            }
        }
    }

    /// Flushes the buffer, and then sends `bytes` without copying them.
    fn send_without_copying(&mut self, bytes: Bytes) -> io::Result<()> {
        if !self.buffer.is_empty() {
            self.send_buffer()?;
        }
        self.send(Ok(bytes))
    }

    fn send_buffer(&mut self) -> io::Result<()> {
        let chunk = std::mem::replace(&mut self.buffer, Vec::with_capacity(CHUNK_BYTES));
        self.send(Ok(chunk.into()))
    }
}

impl Write for BackupSink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(CHUNK_BYTES - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..taken]);
        if self.buffer.len() == CHUNK_BYTES {
            self.send_buffer()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Service {
    /// Waits until a leader is known, and starts a `/db/load` import.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::NoLeader`] if there is no leader, or [`FailureKind::Redirect`] if another node is the
    /// leader and the caller requested a redirect.
    pub async fn begin_load(&self, caller: &Caller) -> Result<LoadUpload, Error> {
        authorize(caller, Permission::Load)?;
        self.wait_and_check_leadership(caller).await?;
        Ok(LoadUpload {
            service: self.clone(),
            // A client can be redirected to the leader only before the load starts. After that, its chunks are always
            // forwarded to the leader.
            caller: Caller {
                non_leader_policy: NonLeaderPolicy::Forward,
                ..caller.clone()
            },
            load_id: self.node().writer().generate_random_id(),
            bytes: 0,
            job: self.node().monitor().begin_job(JobKind::Restore),
            expected_bytes: 0,
            timings: false,
            db_timeout_us: 0,
            restore: None,
            target: String::new(),
            undo: None,
            counters: None,
            is_table_script: false,
        })
    }

    /// Starts a `/boot` import: receives a SQLite file that replaces the database of a single-node cluster.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] if the cluster has other nodes.
    pub fn begin_boot(&self, caller: &Caller) -> Result<BootUpload, Error> {
        authorize(caller, Permission::Load)?;
        let mut boot = self.node().loader().begin_boot()?;
        boot.author = caller.to_author();
        Ok(BootUpload {
            service: self.clone(),
            caller: caller.clone(),
            boot,
            job: self.node().monitor().begin_job(JobKind::Restore),
            expected_bytes: 0,
        })
    }
}

/// Fails with [`FailureKind::DiskFull`] unless the database's disk can store `bytes` more bytes without using the
/// space that is reserved for writes.
pub fn check_disk_space(node: &Node, bytes: u64) -> Result<(), Error> {
    let Some(available) = node.storage().find_insufficient_headroom(bytes) else {
        return Ok(());
    };
    Err(Error::new(
        FailureKind::DiskFull,
        format!(
            "not enough disk space on this node: {bytes} bytes needed, {available} available without using the \
             space reserved for writes"
        ),
    ))
}

/// A `/db/load` import in progress. The uploaded data is a SQLite file that replaces the cluster's database, or SQL
/// text that modifies the database.
///
/// ```text
///  append_chunk ──► replicated to every node, chunk by chunk ──► finish: loaded
///                        └── cancel
/// ```
///
/// Each request to the leader is safe to retry: storing a chunk twice has no effect, and the final request carries an
/// idempotency key whenever it is forwarded.
pub struct LoadUpload {
    service: Service,
    caller: Caller,
    load_id: u64,
    /// Total size of the chunks stored so far.
    bytes: u64,
    job: Job,
    /// The size of the whole upload for progress reports, or 0 if it is unknown.
    pub expected_bytes: u64,
    /// Whether to report the load's execution time.
    pub timings: bool,
    /// Maximum execution time of a SQL dump in microseconds, or 0 for no limit.
    pub db_timeout_us: u64,
    /// The settings and the ancestry of a file that was restored from a backup repository.
    pub restore: Option<Box<RestoreRecord>>,
    /// What is being restored, for the event. Empty for a client's upload.
    pub target: String,
    /// Set if the data is the script of an undo.
    pub undo: Option<entry::UndoRecord>,
    /// See [`entry::LoadEntry::counters`].
    pub counters: Option<SessionCounters>,
    /// See [`entry::LoadChunk::is_table_script`].
    pub is_table_script: bool,
}

impl LoadUpload {
    /// Replicates the next chunk to all nodes, retrying across leader changes. These retries are safe, because a node
    /// ignores a chunk that it has already stored.
    ///
    /// # Errors
    ///
    /// Fails immediately on an error that cannot be retried. Otherwise, returns the last error when the caller's
    /// timeout expires.
    pub async fn append_chunk(&mut self, chunk: Bytes) -> Result<(), Error> {
        let deadline = Instant::now() + self.caller.timeout;
        let offset = self.bytes;
        self.job.set_progress(JobPhase::Copying, offset, self.expected_bytes);
        self.bytes += chunk.len() as u64;
        loop {
            let operation = entry::LoadChunk {
                load_id: self.load_id,
                offset,
                bytes: chunk.clone(),
                is_table_script: self.is_table_script,
            };
            let error = match self.service.authorize_and_run(&self.caller, operation).await {
                Ok(served) => match served.response.error {
                    None => return Ok(()),
                    Some(failure) => return Err(Error::new(FailureKind::Rejected, failure.message)),
                },
                Err(error) => error,
            };
            let is_retryable = matches!(
                error.kind(),
                FailureKind::NoLeader
                    | FailureKind::Unreachable
                    | FailureKind::Busy
                    | FailureKind::NotAppended
                    | FailureKind::Unknown
            );
            if !is_retryable || Instant::now() >= deadline {
                return Err(error);
            }
            tokio::time::sleep(LOAD_CHUNK_RETRY_DELAY).await;
        }
    }

    /// Imports the stored chunks into the database.
    ///
    /// # Errors
    ///
    /// Fails like [`Service::execute`]. If the data itself cannot be loaded, the call succeeds and the reply contains
    /// the error.
    pub async fn finish(
        self,
        form: entry::LoadFormat,
        key: Option<IdempotencyKey>,
        timeout: Duration,
    ) -> Result<Served<WriteReply>, Error> {
        self.job.set_progress(JobPhase::Installing, 0, 0);
        let request = FinishLoadRequest {
            load_id: self.load_id,
            bytes: self.bytes,
            form: form.into(),
            key,
            timings: self.timings,
            db_timeout_us: self.db_timeout_us,
            restore: self.restore,
            target: self.target,
            undo: self.undo.clone(),
            counters: self.counters,
        };
        let caller = Caller { timeout, ..self.caller };
        let served = self.service.authorize_and_run(&caller, request).await?;
        self.service
            .node()
            .reader()
            .wait_for_own_write(served.response.index)
            .await;
        Ok(served)
    }

    /// Returns the default timeout for [`Self::finish`]. It grows with the load's size, because the file must be
    /// validated or the SQL executed.
    pub fn default_finish_timeout(&self) -> Duration {
        FINISH_TIMEOUT_BASE + Duration::from_secs(self.bytes / LOAD_BYTES_PER_SECOND_MIN)
    }

    /// Discards the stored chunks. If no leader is reachable, the chunks remain until a later load replaces them.
    pub async fn cancel(mut self) {
        self.caller = self.caller.for_cleanup();
        let load_id = self.load_id;
        let timeout = self.caller.timeout;
        if let Err(error) = self.finish(entry::LoadFormat::Cancel, None, timeout).await {
            info!(load = load_id, %error, "could not cancel the database load");
        }
    }
}

impl Operation for entry::LoadChunk {
    type Response = WriteReply;

    fn policy(&self) -> Policy {
        Policy::new("load", Permission::Load, Resend::Always)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<WriteReply, RouteError> {
        let node = service.require_leader()?;
        // The chunks of a client's load could evict the chunks of a pending restore.
        node.writer().check_not_restoring()?;
        Ok(node.loader().append_chunk(self.clone(), caller.timeout).await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::LoadChunk(self.clone())
    }
}

impl Operation for FinishLoadRequest {
    type Response = WriteReply;

    fn policy(&self) -> Policy {
        let resend = match self.form() {
            entry::LoadFormat::Sql | entry::LoadFormat::Tables => Resend::Once,
            _ => Resend::Always,
        };
        Policy {
            wants_timings: self.timings,
            ..Policy::new("load", Permission::Load, resend.if_keyed(self.key.as_ref()))
        }
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<WriteReply, RouteError> {
        let node = service.require_leader()?;
        let request = load::LoadRequest {
            author: caller.to_author(),
            ignores_pause: self.form() == entry::LoadFormat::Tables && node.writer().write_pause().is_paused(),
            ..(&*self).into()
        };
        if request.ignores_pause
            && let Err(error) = service.check_can_write_during_pause().await
        {
            // The chunks would keep backups from starting. The key belongs to the load itself, which may be retried.
            let discard = load::LoadRequest {
                form: entry::LoadFormat::Cancel,
                key: None,
                undo: None,
                ..request
            };
            if let Err(error) = node.loader().finish_load(discard, caller.timeout).await {
                info!(load = self.load_id, %error, "could not cancel the database load");
            }
            return Err(error.into());
        }
        let reply = node.loader().finish_load(request, caller.timeout).await?;
        let summary = match self.form() {
            entry::LoadFormat::Cancel => return Ok(reply),
            _ if self.restore.is_some() => "a backup was restored",
            _ if self.undo.is_some() => "a write was undone",
            entry::LoadFormat::Sql => "a SQL dump was loaded",
            entry::LoadFormat::Tables => "tables were restored",
            entry::LoadFormat::File | entry::LoadFormat::Restore | entry::LoadFormat::Boot => FILE_LOADED_SUMMARY,
        };
        // The error is not included, because it may quote data.
        let event = if reply.has_error() {
            Event::warning(EventKind::Restore, "a load failed")
        } else {
            Event::info(EventKind::Restore, summary)
        };
        let target = match self.target.as_str() {
            "" => format!("an upload of {} bytes", self.bytes),
            target => target.to_owned(),
        };
        let detail = format!("by {}: {target}, at log index {}", describe_user(caller), reply.index);
        node.events().record(event.with_detail(detail));
        Ok(reply)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Load(self.clone())
    }

    fn key_mut(&mut self) -> Option<&mut Option<IdempotencyKey>> {
        Some(&mut self.key)
    }

    fn execution_time_max(&self, _: &Node) -> Duration {
        // The leader validates the whole file, or executes the whole dump, before it responds.
        Duration::MAX
    }

    fn audit_description(&self) -> Option<String> {
        (self.form() != entry::LoadFormat::Cancel).then(|| format!("load {} bytes", self.bytes))
    }
}

/// Describes who sent a request, for an event, e.g. `user alice`.
pub fn describe_user(caller: &Caller) -> String {
    let name = caller.identity.name();
    name.map_or_else(|| "an anonymous user".to_owned(), |name| format!("user {name}"))
}

/// A file upload started by [`Service::begin_boot`].
pub struct BootUpload {
    service: Service,
    caller: Caller,
    boot: load::PendingBoot,
    job: Job,
    /// The size of the whole upload for progress reports, or 0 if it is unknown.
    pub expected_bytes: u64,
}

impl BootUpload {
    /// Appends `bytes` to the file on a blocking thread.
    pub async fn write(self, bytes: Bytes) -> Result<Self, Error> {
        self.job
            .set_progress(JobPhase::Copying, self.boot.upload.bytes(), self.expected_bytes);
        let written = tokio::task::spawn_blocking(move || {
            let mut boot = self;
            boot.boot.upload.write(&bytes).map(|()| boot)
        });
        match written.await {
            Ok(Ok(boot)) => Ok(boot),
            Ok(Err(error)) => Err(store::Error::from(error).into()),
            Err(error) => Err(Error::new(FailureKind::Failed, error.to_string())),
        }
    }

    /// Replaces the database with the uploaded file.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::InvalidDatabase`] if the file is not a database that this node can use.
    pub async fn finish(self) -> Result<(), Error> {
        let watch = self.service.watch_permission(&self.caller, Permission::Load);
        watch.check().await?;
        self.job.set_progress(JobPhase::Installing, 0, 0);
        let bytes = self.boot.upload.bytes();
        let booted = self.service.node().loader().boot(self.boot, self.caller.timeout).await;
        let booted = booted.map_err(Error::from);
        audit(self.service.access(), &self.caller, "boot", &booted);
        if booted.is_ok() {
            let detail = format!(
                "by {}: an upload of {bytes} bytes to /boot",
                describe_user(&self.caller)
            );
            let event = Event::info(EventKind::Restore, FILE_LOADED_SUMMARY);
            self.service.node().events().record(event.with_detail(detail));
        }
        booted
    }
}
