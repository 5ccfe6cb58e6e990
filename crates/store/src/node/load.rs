//! Imports whole databases (docs/internals/design-decisions.md#load-databases-through-the-log-in-chunks).
//!
//! A *load* goes through the log. Its data is split into chunks, one per entry, and every node stages them next to its
//! database. A final entry then replaces the database with the staged file, runs it as SQL, or discards it. Other
//! writes continue between the chunks.
//!
//! A *boot* bypasses the log and works only in a single-node cluster. The file is uploaded directly, and only the final
//! entry is logged.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use apply::staging::Loads;
use apply::{EntryBody, GenerationSwitch, Generations, ReplicaDatabase};
use net::BoxFuture;
use parking_lot::Mutex;
use protocol::entry::{Author, Command, CommandAction, LoadChunk, LoadEntry, LoadFormat, UndoRecord};
use protocol::history::RestoreRecord;
use protocol::request::{IdempotencyKey, SessionCounters, WriteReply};
use protocol::version::ClusterVersion;
use raft_log::Log;
use sqlite::transfer::load::DatabaseUpload;
use sqlite::transfer::staging::LoadFileGuard;
use sqlite::transfer::{load, staging};
use sqlite::{PendingGeneration, QueryCancelToken};
use tokio::time::Instant;
use tracing::info;

use crate::database::Databases;
use crate::environment::{Clock, Random, Runner};
use crate::error::{Error, MembershipError};
use crate::executor::Executor;
use crate::member::Leadership;
use crate::node::admission::Admission;
use crate::node::components::Components;
use crate::node::disk_space::{DiskSpace, ReclaimableSpace};
use crate::node::proposal_queue::WriteOptions;
use crate::node::snapshots::Snapshots;
use crate::node::write_lock::WriteAccess;
use crate::node::writer::Writer;
use crate::raft::replication::compaction::LogCompaction;
use crate::raft::state_machine::decode_apply_entry;
use crate::raft::{ClusterMembership, RaftNode};

/// Maximum number of bytes to read at a time when the log is scanned at startup.
const LOG_SCAN_BYTES: usize = 4 * 1024 * 1024;

/// How long a `/boot` import waits for the log to be purged. The import succeeds even if the wait times out.
const PURGE_TIMEOUT: Duration = Duration::from_secs(10);

/// While other clients are writing, a load pauses after each chunk. The pause is the time that it took to commit and
/// apply the chunk, multiplied by this factor. The load then occupies the log only about a third of the time, so most
/// other writes do not wait for a 128 KiB chunk to be fsynced.
const CHUNK_PAUSE_FACTOR: u32 = 2;

/// Maximum pause between chunks, so that a load still makes progress on a busy node.
const CHUNK_PAUSE_MAX: Duration = Duration::from_millis(100);

/// The reason that a node reports for entering quarantine if a power failure may have lost chunks of an unfinished
/// load.
pub const LOST_CHUNKS_REASON: &str = "data uploaded for an unfinished load may have been lost in a power failure, and the Raft log no longer \
     contains that data";

/// The error message for a `/boot` request in a multi-node cluster.
const NOT_SINGLE_NODE_MESSAGE: &str = "not single-node";

/// The error code for a load of an invalid file.
pub const INVALID_FILE_CODE: &str = "load_invalid";

/// How often a long-running validation logs its progress.
const VALIDATION_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Imports databases through loads and boots.
#[derive(Clone)]
pub struct Loader {
    writer: Writer,
    snapshots: Snapshots,
    admission: Admission,
    raft_node: Arc<RaftNode>,
    compaction: Arc<LogCompaction>,
    executor: Executor,
    databases: Arc<Databases>,
    disk_space: Arc<DiskSpace>,
    log_space: Arc<dyn ReclaimableSpace>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    runner: Runner,
    load_checks: Arc<LoadChecks>,
}

impl Loader {
    pub(super) fn new(
        components: &Components,
        writer: Writer,
        log_space: Arc<dyn ReclaimableSpace>,
        load_checks: Arc<LoadChecks>,
    ) -> Self {
        Self {
            writer,
            snapshots: Snapshots::new(components),
            admission: components.admission.clone(),
            raft_node: components.consensus.node.clone(),
            compaction: components.consensus.compaction.clone(),
            executor: components.executor.clone(),
            databases: components.databases.clone(),
            disk_space: components.disk_space.clone(),
            log_space,
            clock: components.environment.clock.clone(),
            random: components.environment.random.clone(),
            runner: components.environment.runner,
            load_checks,
        }
    }

    /// Stages a chunk of a load on every node (leader only). This call is idempotent. If other clients are writing, the
    /// call pauses before it returns, so that the load does not starve their writes.
    pub fn append_chunk(&self, chunk: LoadChunk, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            if self.disk_space.is_full() && self.log_space.can_make_room() {
                self.log_space.make_room().await;
            }
            if self.disk_space.is_full() {
                return Err(self.disk_space.full_error());
            }
            self.admission.check_not_paused()?;
            let started = Instant::now();
            let proposals_before = self.writer.proposal_queue().submitted_count();
            // A chunk runs no client SQL, so every version of SQLite applies it in the same way.
            let options = WriteOptions {
                ignores_pause: chunk.is_table_script,
                ..WriteOptions::default()
            };
            let command = Arc::new(Command::new(Some(CommandAction::Chunk(chunk))));
            let submitted = self
                .writer
                .submit(command, options, started + timeout, WriteAccess::default());
            let reply = submitted.await.0?;
            // This chunk accounts for one of the proposals made since the call began. Any others came from concurrent
            // writes.
            if self.writer.proposal_queue().submitted_count() > proposals_before + 1 {
                tokio::time::sleep((started.elapsed() * CHUNK_PAUSE_FACTOR).min(CHUNK_PAUSE_MAX)).await;
            }
            Ok(reply)
        })
    }

    /// Finishes a load by importing or discarding its staged chunks (leader only).
    ///
    /// A SQLite file is validated first, so that later writes can rely on its integrity. Validation does not block
    /// other writes, and is reported in [`NodeStatus::load_check`](crate::node::status::NodeStatus::load_check).
    ///
    /// # Errors
    ///
    /// See [`Writer::write`]. An invalid file is reported in the reply.
    pub fn finish_load(&self, request: LoadRequest, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            let term = self.raft_node.require_leadership(Leadership::Elected)?;
            if let LoadFormat::File | LoadFormat::Restore = request.form {
                // This empty entry is a barrier. It ensures that chunks staged under a previous leader have been
                // applied on this node.
                self.writer.propose(Command::new(None), timeout).await?;
                if let Some(reason) = term.run(self.validate_staged_file(&request)).await?? {
                    // Discard the load without the client's idempotency key. Otherwise, a retry of the request would
                    // receive the stored reply of the successful discard, and the load would appear to have succeeded.
                    let discard = LoadRequest {
                        form: LoadFormat::Cancel,
                        key: None,
                        ..request
                    };
                    self.propose_load(discard, timeout).await?;
                    return Ok(WriteReply::failed(reason, INVALID_FILE_CODE));
                }
            }
            self.propose_load(request, timeout).await
        })
    }

    /// Validates the staged file. Returns the reason if the file is invalid, and `None` otherwise. Also returns `None`
    /// if chunks are missing, because the reply to the load's final entry reports that error.
    async fn validate_staged_file(&self, request: &LoadRequest) -> Result<Option<String>, Error> {
        let guard = self.load_checks.begin(request.bytes).await;
        if !self.is_fully_staged(request).await? {
            return Ok(None);
        }
        let databases = self.databases.clone();
        let load = request.load_id;
        let progress_callback = guard.progress_callback();
        let checked = self.runner.run_low_priority(move || {
            let path = staging::staging_path(&databases.generations_dir(), load);
            let _use = LoadFileGuard::acquire(&path);
            load::validate(&path, databases.options(), progress_callback)
        });
        match checked.await? {
            Ok(file) => Ok(self.find_unsupported_content(&file)),
            // A concurrent request finished this load first and removed the file.
            Err(_) if !self.is_fully_staged(request).await? => Ok(None),
            Err(invalid @ sqlite::Error::InvalidDatabase(_)) => Ok(Some(invalid.to_string())),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns why the cluster's version does not allow the valid `file`, if it does not.
    fn find_unsupported_content(&self, file: &load::ValidatedFile) -> Option<String> {
        let table = file.table_with_largest_rowid.as_ref()?;
        (self.raft_node.state.applier.cluster_version() < ClusterVersion::V9).then(|| {
            format!("table {table} has a row at rowid {}, which requires that every node runs Quorlite 0.4.0 or later; finish the upgrade first", i64::MAX)
        })
    }

    /// Returns whether all chunks of a load are staged on this node.
    async fn is_fully_staged(&self, request: &LoadRequest) -> Result<bool, Error> {
        let load = request.load_id;
        let staged = self
            .executor
            .run(move |applier| applier.database().staged_bytes(load))
            .await;
        Ok(staged.map_err(|error| Error::Stopped(error.to_string()))?? == Some(request.bytes))
    }

    async fn propose_load(&self, mut request: LoadRequest, timeout: Duration) -> Result<WriteReply, Error> {
        self.writer.set_key_limits(request.key.as_mut());
        if let Some(restore) = &mut request.restore {
            restore.timeline.id = self.random.next().max(1);
            restore.timeline.cluster = self.raft_node.membership().cluster_id();
            restore.timeline.node = self.raft_node.id().0;
        }
        let load = LoadEntry {
            load_id: request.load_id,
            bytes: request.bytes,
            form: request.form.into(),
            clock_us: self.clock.now_us(),
            seed: self.random.next(),
            key: request.key,
            restore: request.restore,
            undo: request.undo,
            counters: request.counters,
        };
        let options = WriteOptions {
            execution_time_max: request.execution_time_max.unwrap_or(Duration::MAX),
            ignores_pause: request.ignores_pause,
            ..WriteOptions::default()
        };
        let command = Arc::new(Command::with_author(CommandAction::Load(load), request.author));
        let started_at = Instant::now();
        let (result, _) = self
            .writer
            .submit(command, options, started_at + timeout, WriteAccess::default())
            .await;
        self.writer.record_latency(started_at, &result);
        result
    }

    /// Discards loads that have received no chunk since log entry `index`, on the assumption that their clients have
    /// disconnected (leader only).
    pub fn discard_abandoned_loads(&self, index: u64, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let abandoned = self
                .executor
                .run(move |applier| applier.database().loads_idle_since(index))
                .await;
            for load in abandoned.map_err(|error| Error::Stopped(error.to_string()))?? {
                let discard = LoadRequest {
                    load_id: load,
                    bytes: 0,
                    form: LoadFormat::Cancel,
                    key: None,
                    execution_time_max: None,
                    restore: None,
                    undo: None,
                    counters: None,
                    author: None,
                    ignores_pause: false,
                };
                self.propose_load(discard, timeout).await?;
                info!(load, "discarded the uploaded data of an abandoned load");
            }
            Ok(())
        })
    }

    /// Runs the checks that precede a load on the SQLite file at `path`, which may change the file's journal mode.
    ///
    /// # Errors
    ///
    /// Returns [`sqlite::Error::InvalidDatabase`] if a load would reject the file.
    pub fn validate_database_file(
        &self,
        path: PathBuf,
        cancel: QueryCancelToken,
    ) -> BoxFuture<'_, Result<load::ValidatedFile, Error>> {
        Box::pin(async move {
            let databases = self.databases.clone();
            let validate = move || load::validate(&path, databases.options(), move || !cancel.is_cancelled());
            Ok(self.runner.run_low_priority(validate).await??)
        })
    }

    /// Starts an upload for [`Self::boot`].
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] or [`MembershipError::Rejected`] unless this node is the leader of a single-node
    /// cluster, [`Error::Restoring`] if a restore from backup is pending, and [`Error::WritesPaused`] during a pause.
    pub fn begin_boot(&self) -> Result<PendingBoot, Error> {
        self.ensure_single_node_leader()?;
        self.writer.check_not_restoring()?;
        self.writer.write_pause().admit()?;
        let load = self.random.next();
        let upload = DatabaseUpload::new(staging::staging_path(&self.databases.generations_dir(), load))?;
        Ok(PendingBoot {
            upload,
            restore: None,
            author: None,
            load_id: load,
        })
    }

    /// Replaces the database of a single-node cluster with the uploaded file, bypassing the log. The log is then
    /// purged, so that nodes that join later receive the new database as a snapshot.
    ///
    /// # Errors
    ///
    /// Like [`Self::begin_boot`] and [`Writer::write`]. Returns [`sqlite::Error::InvalidDatabase`] if the file is
    /// invalid.
    pub fn boot(&self, boot: PendingBoot, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.ensure_single_node_leader()?;
            let databases = self.databases.clone();
            let bytes = boot.upload.bytes();
            let guard = self.load_checks.begin(bytes).await;
            let progress_callback = guard.progress_callback();
            let checked = self
                .runner
                .run_low_priority(move || boot.upload.finish(databases.options(), progress_callback));
            checked.await??;
            drop(guard);
            let request = LoadRequest {
                load_id: boot.load_id,
                bytes,
                form: LoadFormat::Boot,
                key: None,
                execution_time_max: None,
                restore: boot.restore,
                undo: None,
                counters: None,
                author: boot.author,
                ignores_pause: false,
            };
            let reply = self.propose_load(request, timeout).await?;
            if let Some(failure) = reply.error {
                return Err(Error::Membership(MembershipError::Rejected(failure.message)));
            }
            info!(
                bytes,
                index = reply.index,
                "replaced the database with the file uploaded to /boot"
            );
            self.snapshots.purge_through(reply.index).await?;
            let purged = self.compaction.wait_for_purge(reply.index);
            // A timeout is harmless. If a new node replays the log before the purge, the new node cannot apply the
            // `/boot` entry, because the uploaded file is not in the log. That node then receives a snapshot.
            let _ = tokio::time::timeout(PURGE_TIMEOUT, purged).await;
            Ok(())
        })
    }

    fn ensure_single_node_leader(&self) -> Result<(), Error> {
        self.raft_node.require_leadership(Leadership::Active)?;
        if self.raft_node.membership().members().len() > 1 {
            return Err(Error::Membership(MembershipError::Rejected(
                NOT_SINGLE_NODE_MESSAGE.to_owned(),
            )));
        }
        Ok(())
    }
}

/// A request to finish a load.
#[derive(Clone, Debug)]
pub struct LoadRequest {
    /// The load ID.
    pub load_id: u64,
    /// Total size of all chunks, in bytes.
    pub bytes: u64,
    /// The type of the uploaded data, which determines how the data is applied.
    pub form: LoadFormat,
    /// An idempotency key that makes it safe to retry the request.
    pub key: Option<IdempotencyKey>,
    /// Maximum execution time of a SQL dump, or `None` for no limit.
    pub execution_time_max: Option<Duration>,
    /// The settings and the ancestry of a file that was restored from a backup repository.
    pub restore: Option<Box<RestoreRecord>>,
    /// Set if the data is the script of an undo.
    pub undo: Option<UndoRecord>,
    /// See [`LoadEntry::counters`].
    pub counters: Option<SessionCounters>,
    /// The user who has requested the load.
    pub author: Option<Author>,
    /// Whether the load is executed even while writes are paused. All voters must then run the same version of SQLite.
    pub ignores_pause: bool,
}

/// A file being uploaded for `/boot`.
pub struct PendingBoot {
    /// Receives the file's contents.
    pub upload: DatabaseUpload,
    /// The settings and the ancestry of a file that was restored from a backup repository.
    pub restore: Option<Box<RestoreRecord>>,
    /// The user who uploads the file.
    pub author: Option<Author>,
    load_id: u64,
}

/// Tracks the validation of uploaded database files, and ensures that only one file is validated at a time. Validation
/// does not block writes.
#[derive(Default)]
pub(crate) struct LoadChecks {
    lock: tokio::sync::Mutex<()>,
    running: Mutex<Option<LoadCheck>>,
}

/// A running validation of an uploaded database file, as reported by `/status`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoadCheck {
    /// Size of the file, in bytes.
    pub bytes: u64,
    /// When the validation started.
    pub started: Instant,
}

/// Exclusive permission to validate a file. Dropping the guard cancels the validation, because nothing is waiting for
/// the result anymore.
struct LoadCheckGuard<'c> {
    checks: &'c LoadChecks,
    check: LoadCheck,
    is_needed: Arc<AtomicBool>,
    _guard: tokio::sync::MutexGuard<'c, ()>,
}

impl LoadChecks {
    /// Returns the running validation, if any.
    pub fn running(&self) -> Option<LoadCheck> {
        *self.running.lock()
    }

    /// Waits for any other validation to finish, then registers the validation of a file that is `bytes` bytes long.
    async fn begin(&self, bytes: u64) -> LoadCheckGuard<'_> {
        let guard = self.lock.lock().await;
        let check = LoadCheck {
            bytes,
            started: Instant::now(),
        };
        *self.running.lock() = Some(check);
        LoadCheckGuard {
            checks: self,
            check,
            is_needed: Arc::new(AtomicBool::new(true)),
            _guard: guard,
        }
    }
}

impl LoadCheckGuard<'_> {
    /// Returns a progress callback for the validation. The callback logs progress periodically, and returns whether the
    /// validation should continue.
    fn progress_callback(&self) -> impl FnMut() -> bool + Send + 'static {
        let is_needed = Arc::clone(&self.is_needed);
        let LoadCheck { bytes, started } = self.check;
        let mut logged = started;
        move || {
            if logged.elapsed() >= VALIDATION_LOG_INTERVAL {
                logged = Instant::now();
                info!(
                    bytes,
                    seconds = started.elapsed().as_secs(),
                    "still validating the uploaded database file"
                );
            }
            is_needed.load(Ordering::Relaxed)
        }
    }
}

impl Drop for LoadCheckGuard<'_> {
    fn drop(&mut self) {
        self.is_needed.store(false, Ordering::Relaxed);
        *self.checks.running.lock() = None;
        let LoadCheck { bytes, started } = self.check;
        info!(
            bytes,
            ms = started.elapsed().as_millis() as u64,
            "validation of the uploaded database file ended; any failure is reported to the client"
        );
    }
}

/// Writes the chunks of unfinished loads that are still in the log to their staging files again (restages them).
///
/// Returns a reason if this node must resync, i.e. download a fresh copy of the database. Staged chunks are fsynced
/// when the log is purged, and later chunks can normally be restaged from the log. After a power failure, however, the
/// log may end before SQLite's applied index. Chunks that the database records as staged may then be missing from both
/// the log and the staged file.
pub(crate) fn resume_loads(
    loads: &mut Loads,
    database: &ReplicaDatabase,
    log: &Log,
) -> Result<Option<&'static str>, Error> {
    if !loads.needs_recovery(database)? {
        return Ok(None);
    }
    let position = database.applied().position;
    let applied = position.map_or(0, |at| at.index);
    let state = log.status();
    let flushed = state.purged.map_or(0, |at| at.index);
    let is_in_log = position.is_none_or(|at| log.position_at(at.index).is_some_and(|stored| stored.term == at.term));
    let may_have_lost_chunks = !is_in_log && database.has_chunks_after(flushed)?;
    let mut next = state.purged.map_or(0, |at| at.index) + 1;
    let last = state.last.map_or(0, |at| at.index);
    let mut pending_loads = Vec::new();
    while next <= last {
        let records = log.read(next..last + 1, LOG_SCAN_BYTES)?;
        let Some(record) = records.last() else { break };
        next = record.position.index + 1;
        for record in records {
            let at = record.position;
            let entry = decode_apply_entry(at, record.bytes).map_err(|source| Error::Io {
                what: format!("could not decode log entry {}", at.index),
                source,
            })?;
            let EntryBody::Command(command) = entry.body else {
                continue;
            };
            // Restage applied chunks, which may not have been fsynced. Keep the files of loads whose final entry is
            // still to be applied.
            match &command.action {
                Some(CommandAction::Chunk(chunk)) if at.index <= applied => loads.restage_chunk(database, chunk)?,
                Some(CommandAction::Load(load)) if at.index > applied => pending_loads.push(load.load_id),
                _ => {}
            }
        }
    }
    loads.schedule_cleanup(database, &pending_loads)?;
    Ok(may_have_lost_chunks.then_some(LOST_CHUNKS_REASON))
}

impl Generations for Databases {
    fn root_dir(&self) -> PathBuf {
        self.generations_dir()
    }

    fn begin(&self) -> Result<PendingGeneration, sqlite::Error> {
        Self::begin_generation(self)
    }

    fn switch(&self, building: PendingGeneration) -> Result<GenerationSwitch, sqlite::Error> {
        Self::switch(self, building)
    }

    fn is_single_node(&self, membership: &[u8]) -> bool {
        // Treating a decoding error as `false` is safe. The membership was either encoded by this process or already
        // decoded successfully at startup.
        ClusterMembership::decode(membership).is_ok_and(|stored| stored.ids().count() == 1)
    }
}
