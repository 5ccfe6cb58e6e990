//! Streams backups from a consistent snapshot of the local database, and identifies database revisions.
//!
//! A backup has no deadline. Its open snapshot prevents SQLite from resetting the WAL, so the growth of the WAL counts
//! toward the node's disk budget. Once the WAL has grown too much, the rest of the backup is
//! spilled to a temporary file at disk speed. The snapshot is then released, and the client is served from that file.
//!
//! SQLite files are sent in large chunks without copying, and each buffer is reused once its chunk has been sent.

use std::fmt::Write;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use apply::LastApplied;
use bytes::Bytes;
use net::BoxFuture;
use parking_lot::Mutex;
use protocol::Position;
use protocol::entry::{ClusterSettings, ExtensionId};
use protocol::time_zone::TimeZone;
use sqlite::{DatabaseStream, Dump, Generation, JournalMode, QueryCancelToken, SnapshotLimits};
use tokio::time::Instant;
use tracing::debug;

use crate::database::Databases;
use crate::database::budget::DiskClaim;
use crate::database::spill::SpillFile;
use crate::error::Error;
use crate::executor::Executor;
use crate::health::ReplicaHealth;
pub use crate::health::report::BackupReport;
use crate::history::{Lineage, Point, TimelineId};
use crate::jobs::{Job, JobKind, JobPhase};
use crate::member::ClusterMember;
use crate::node::components::Components;
use crate::raft::ClusterMembership;
use crate::state::NodeState;

/// Maximum chunk size for a backup in SQLite file format. Chunks are large because each chunk costs a few thread
/// switches regardless of its size. Memory use stays low because only a few chunks exist at a time.
const FILE_CHUNK_BYTES: usize = 256 * 1024;

/// Size of the first chunk. Later chunks double in size up to [`FILE_CHUNK_BYTES`]. Starting small lets the simulator,
/// whose databases are tiny, test backups that span several chunks with writes in between.
const FIRST_CHUNK_BYTES: usize = 32 * 1024;

/// Chunk size for reading a spilled backup.
const SPILLED_CHUNK_BYTES: usize = 64 * 1024;

/// While a backup is being spilled, the client receives one chunk per interval, so that it does not time out.
const TRICKLE_INTERVAL: Duration = Duration::from_secs(1);

/// Takes backups of the local database.
#[derive(Clone)]
pub struct BackupSource {
    executor: Executor,
    databases: Arc<Databases>,
    health: Arc<ReplicaHealth>,
    state: Arc<NodeState>,
}

impl BackupSource {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            executor: components.executor.clone(),
            databases: components.databases.clone(),
            health: components.health.clone(),
            state: components.state.clone(),
        }
    }

    /// Streams a backup of the local database to `sink`. This call blocks, so do not make it on an async worker thread.
    ///
    /// # Errors
    ///
    /// Returns [`sqlite::Error::Interrupted`] if `sink` returns `ControlFlow::Break` or `cancel` is triggered. For
    /// [`BackupKind::Archive`], returns [`sqlite::Error::LoadInProgress`] while a `/db/load` import is in progress,
    /// because the backup would not include the chunks that the import has staged so far.
    ///
    /// If the backup exceeds the disk budget, the node triggers `cancel` itself, and the error is
    /// [`sqlite::Error::ResourceExhausted`]. A `sink` that can block should therefore watch `cancel` too.
    pub fn backup(
        &self,
        kind: &BackupKind,
        cancel: &QueryCancelToken,
        sink: BackupSink<'_>,
    ) -> Result<(), sqlite::Error> {
        self.begin_backup(kind, cancel)?.write(sink)
    }

    /// Opens the snapshot for a backup. This call blocks. For [`BackupKind::Compact`], the call returns only after
    /// SQLite has vacuumed a copy of the database.
    ///
    /// # Errors
    ///
    /// See [`Self::backup`].
    pub fn begin_backup(&self, kind: &BackupKind, cancel: &QueryCancelToken) -> Result<BackupSnapshot, sqlite::Error> {
        self.health
            .check_quarantine()
            .map_err(|error| sqlite::Error::corrupt_content("back up the database", error.to_string()))?;
        open_snapshot(&self.databases, kind, cancel)
    }

    /// Sets what this node reports to its peers about its automatic backups.
    pub fn publish_report(&self, report: BackupReport) {
        *self.health.backup_report.lock() = report;
    }

    /// Returns the latest reports of the peers that responded.
    pub fn peer_reports(&self) -> Vec<(ClusterMember, BackupReport)> {
        let round = self.health.peers();
        let report_of = |member: &ClusterMember| Some((member.clone(), round.get(member.peer.id)?.backup.clone()));
        round.members.iter().filter_map(report_of).collect()
    }

    /// Returns the last entry that this node has applied, and that has blocked a voter or was covered by an override. A
    /// replay of the log may be unable to get past that entry, so only a later backup makes the newest state
    /// restorable.
    pub fn unreproduced_index(&self) -> Option<u64> {
        let applied = *self.state.applied.borrow();
        self.health.find_unreproduced_index(applied)
    }

    /// Returns whether this node and all peers that responded were started with the extension `name`.
    pub fn is_extension_available(&self, name: &str) -> bool {
        let has_extension = |available: &[ExtensionId]| available.iter().any(|extension| extension.name == name);
        let round = self.health.peers();
        let mut reports = round.reports.values();
        has_extension(&self.databases.extensions().available())
            && reports.all(|report| has_extension(&report.extensions.extensions))
    }

    /// Returns the revision of the local database. Waits for the entries that are already queued for the apply thread.
    pub fn fetch_revision(&self) -> BoxFuture<'_, Result<Revision, Error>> {
        Box::pin(async move {
            let revision = self.executor.run(|applier| Revision::from_applied(&applier.applied()));
            revision.await.map_err(|error| Error::Stopped(error.to_string()))
        })
    }
}

/// What a backup contains, and in which format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupKind {
    /// A SQLite file.
    File(JournalMode),
    /// A vacuumed SQLite file, in rollback journal mode.
    Compact,
    /// A SQL dump of the named tables, or of all tables if the list is empty.
    Sql(Vec<String>),
    /// A base backup for the log archive. It includes Quorlite's internal tables, so that log entries can be applied to
    /// it.
    Archive,
}

/// A chunk of backup data.
#[derive(Clone, Debug)]
pub enum BackupChunk<'p> {
    /// A large buffer that can be forwarded without copying.
    Large(Bytes),
    /// A slice of any length. The receiver should combine consecutive slices into larger chunks before sending them.
    Small(&'p [u8]),
}

impl AsRef<[u8]> for BackupChunk<'_> {
    fn as_ref(&self) -> &[u8] {
        match self {
            Self::Large(bytes) => bytes,
            Self::Small(bytes) => bytes,
        }
    }
}

/// A callback that receives a backup chunk by chunk, and returns whether to continue.
pub type BackupSink<'s> = &'s mut dyn FnMut(BackupChunk<'_>) -> ControlFlow<()>;

/// An open snapshot from which a backup can be streamed. Later writes do not affect it.
pub struct BackupSnapshot {
    /// The database revision that the backup contains.
    pub revision: Revision,
    source: SnapshotSource,
    claim: DiskClaim,
    job: Job,
}

impl BackupSnapshot {
    /// Streams the backup to `sink`. This call blocks. See [`BackupSource::backup`] for errors.
    pub fn write(self, sink: BackupSink<'_>) -> Result<(), sqlite::Error> {
        let mut output = BackupOutput {
            sink,
            claim: &self.claim,
            job: &self.job,
            spill: Spill::NotNeeded,
        };
        let written = match self.source {
            SnapshotSource::Database(database) => stream_file(*database, &mut output),
            SnapshotSource::Text(dump) => stream_dump(*dump, &mut output),
        };
        self.claim.release_wal();
        let sent = written.and_then(|()| output.send_spilled_data());
        sent.map_err(|error| self.claim.explain_error(error))
    }
}

enum SnapshotSource {
    Database(Box<DatabaseStream>),
    Text(Box<Dump>),
}

/// Opens a backup snapshot of the current database.
pub(crate) fn open_snapshot(
    databases: &Databases,
    kind: &BackupKind,
    cancel: &QueryCancelToken,
) -> Result<BackupSnapshot, sqlite::Error> {
    let generation = databases.current();
    let claim = databases.budget.claim(cancel.clone());
    claim.pin_wal(&generation, "a backup");
    let job = match kind {
        BackupKind::Sql(_) => databases.jobs.begin(JobKind::Dump, None),
        BackupKind::File(_) | BackupKind::Compact | BackupKind::Archive => databases.jobs.begin(JobKind::Backup, None),
    };
    let source = pin_source(databases, &generation, kind, cancel).map_err(|error| claim.explain_error(error))?;
    let state = match &source {
        SnapshotSource::Database(database) => database.state(),
        SnapshotSource::Text(dump) => dump.state(),
    };
    if *kind == BackupKind::Compact {
        claim.release_wal();
    }
    Ok(BackupSnapshot {
        revision: Revision::from_state(state),
        source,
        claim,
        job,
    })
}

fn pin_source(
    databases: &Databases,
    generation: &Generation,
    kind: &BackupKind,
    cancel: &QueryCancelToken,
) -> Result<SnapshotSource, sqlite::Error> {
    let options = databases.options();
    let limits = SnapshotLimits {
        age_max: Duration::MAX,
        cancel: cancel.clone(),
    };
    let pin = |journal| {
        let clock = databases.clock();
        DatabaseStream::pin_stripped(generation, options, clock, limits.clone(), journal)
    };
    Ok(match kind {
        BackupKind::File(journal) => SnapshotSource::Database(Box::new(pin(*journal)?)),
        BackupKind::Compact => {
            let mut database = pin(JournalMode::Rollback)?;
            database.vacuum(generation.db_dir(), options, cancel.clone())?;
            SnapshotSource::Database(Box::new(database))
        }
        BackupKind::Sql(tables) => {
            let dump = Dump::pin(generation, options, databases.clock(), limits.clone(), tables)?;
            SnapshotSource::Text(Box::new(dump))
        }
        BackupKind::Archive => {
            let clock = databases.clock();
            let database = DatabaseStream::pin(generation, options, clock, limits.clone(), JournalMode::Wal)?;
            if !database.pending_loads().is_empty() {
                return Err(sqlite::Error::LoadInProgress);
            }
            SnapshotSource::Database(Box::new(database))
        }
    })
}

/// Passes a backup to its sink, either directly or through a spill file.
struct BackupOutput<'o> {
    sink: BackupSink<'o>,
    claim: &'o DiskClaim,
    job: &'o Job,
    spill: Spill,
}

enum Spill {
    NotNeeded,
    Active {
        file: SpillFile,
        /// Number of bytes of the file that the sink has received.
        sent_bytes: u64,
        sent_at: Instant,
    },
    /// The spill file could not be written. The backup continues from its snapshot at the pace of the sink.
    Failed,
}

impl BackupOutput<'_> {
    /// Accepts the next chunk, after which `read_bytes` of the database's `total_bytes` have been read.
    fn push(&mut self, chunk: BackupChunk<'_>, read_bytes: u64, total_bytes: u64) -> Result<(), sqlite::Error> {
        self.job.set_progress(JobPhase::Copying, read_bytes, total_bytes);
        if matches!(self.spill, Spill::NotNeeded) && self.claim.should_spill(total_bytes - read_bytes) {
            self.spill = SpillFile::create(self.claim.clone()).map_or(Spill::Failed, |file| Spill::Active {
                file,
                sent_bytes: 0,
                sent_at: Instant::now(),
            });
        }
        if let Spill::Active { file, sent_at, .. } = &mut self.spill {
            match file.append(chunk.as_ref()) {
                Ok(()) if sent_at.elapsed() < TRICKLE_INTERVAL => return Ok(()),
                Ok(()) => return self.send_spilled_chunk().map(drop),
                Err(error) => debug!(%error, "could not spill a backup; continuing from the snapshot"),
            }
            self.send_spilled_data()?;
            self.spill = Spill::Failed;
        }
        send_chunk(self.sink, chunk)
    }

    /// Sends the rest of the spill file, if there is one.
    fn send_spilled_data(&mut self) -> Result<(), sqlite::Error> {
        while let Some((sent_bytes, total_bytes)) = self.send_spilled_chunk()? {
            self.job.set_progress(JobPhase::Sending, sent_bytes, total_bytes);
        }
        Ok(())
    }

    /// Sends the next chunk of the spill file. Returns how many bytes of the file have been sent and the file's size,
    /// or
    /// `None` if there was nothing to send.
    fn send_spilled_chunk(&mut self) -> Result<Option<(u64, u64)>, sqlite::Error> {
        let Spill::Active {
            file,
            sent_bytes,
            sent_at,
        } = &mut self.spill
        else {
            return Ok(None);
        };
        if self.claim.is_revoked() {
            return Err(sqlite::Error::Interrupted);
        }
        let chunk = file.read(*sent_bytes, SPILLED_CHUNK_BYTES);
        let chunk = chunk.map_err(sqlite::Error::io("read the temporary copy of a backup"))?;
        if chunk.is_empty() {
            return Ok(None);
        }
        *sent_bytes += chunk.len() as u64;
        send_chunk(self.sink, BackupChunk::Large(chunk.into()))?;
        *sent_at = Instant::now();
        Ok(Some((*sent_bytes, file.bytes())))
    }
}

fn send_chunk(sink: BackupSink<'_>, chunk: BackupChunk<'_>) -> Result<(), sqlite::Error> {
    match sink(chunk) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => Err(sqlite::Error::Interrupted),
    }
}

fn stream_file(mut database: DatabaseStream, output: &mut BackupOutput<'_>) -> Result<(), sqlite::Error> {
    let mut read_bytes = 0;
    let buffer_pool = Arc::<BufferPool>::default();
    let mut chunk_bytes = FIRST_CHUNK_BYTES;
    loop {
        let mut buffer = buffer_pool.take();
        let filled = database.read_chunk(&mut buffer[..chunk_bytes])?;
        chunk_bytes = FILE_CHUNK_BYTES.min(2 * chunk_bytes);
        if filled == 0 {
            return Ok(());
        }
        let chunk = Bytes::from_owner(ChunkBuffer {
            buffer,
            filled,
            buffer_pool: Arc::clone(&buffer_pool),
        });
        read_bytes += filled as u64;
        output.push(BackupChunk::Large(chunk), read_bytes, database.bytes())?;
    }
}

/// Free buffers of [`FILE_CHUNK_BYTES`] each.
#[derive(Default)]
struct BufferPool(Mutex<Vec<Vec<u8>>>);

impl BufferPool {
    fn take(&self) -> Vec<u8> {
        let spare = self.0.lock().pop();
        spare.unwrap_or_else(|| vec![0; FILE_CHUNK_BYTES])
    }
}

/// The buffer of an in-flight chunk. The buffer goes back to the pool when the last reference to the chunk is dropped.
struct ChunkBuffer {
    buffer: Vec<u8>,
    filled: usize,
    buffer_pool: Arc<BufferPool>,
}

impl AsRef<[u8]> for ChunkBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.buffer[..self.filled]
    }
}

impl Drop for ChunkBuffer {
    fn drop(&mut self) {
        let buffer = std::mem::take(&mut self.buffer);
        self.buffer_pool.0.lock().push(buffer);
    }
}

fn stream_dump(dump: Dump, output: &mut BackupOutput<'_>) -> Result<(), sqlite::Error> {
    let progress = dump.progress();
    let mut pushed = Ok(());
    let written = dump.write(&mut |chunk| {
        pushed = output.push(BackupChunk::Small(chunk), progress.read_bytes(), progress.total_bytes());
        match pushed {
            Ok(()) => ControlFlow::Continue(()),
            Err(_) => ControlFlow::Break(()),
        }
    });
    pushed.and(written)
}

/// Identifies a version of the database content. Comparing two revisions does not read the database, which makes it
/// cheap to skip a backup when nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revision {
    /// The applied index. It also advances for entries that do not change the content.
    pub index: u64,
    /// The content ID, which consists of the cluster ID, the effect hash and the timestamp of the last write. At a
    /// given log index, the ID is the same on every node and across restarts. It changes with every write or load that
    /// is executed.
    pub id: String,
    /// Whether nothing has ever been written or loaded.
    pub is_pristine: bool,
    /// Timestamp of the latest write or load, in microseconds since the Unix epoch.
    pub clock_us: i64,
    /// The ID of the cluster as of `index`.
    pub cluster_id: u64,
    /// What the database descends from.
    pub lineage: Lineage,
    /// Whether the cluster enforces foreign keys.
    pub foreign_keys: bool,
    /// The cluster's time zone, or `None` before cluster version 9.
    pub time_zone: Option<TimeZone>,
    /// Whether the cluster captures row changes.
    pub captures_changes: bool,
    /// The names of the enabled extensions.
    pub extensions: Vec<String>,
}

impl Revision {
    /// Returns the point that identifies this state in a storage location, or `None` if no timeline is open.
    pub fn point(&self) -> Option<Point> {
        Some(Point {
            timeline: TimelineId(self.lineage.open_timeline()?.id),
            index: self.index,
        })
    }

    pub(crate) fn from_applied(applied: &LastApplied) -> Self {
        let state = AppliedState {
            applied: applied.position,
            membership: applied.membership.as_deref().unwrap_or_default(),
            effect: applied.effect,
            clock_us: applied.clock_us,
            settings: applied.settings.clone(),
        };
        Self::new(state)
    }

    fn from_state(state: &sqlite::ReplicaState) -> Self {
        let state = AppliedState {
            applied: state.applied,
            membership: &state.membership,
            effect: state.effect,
            clock_us: state.clock_us,
            settings: ClusterSettings::decode_stored(&state.settings),
        };
        Self::new(state)
    }

    fn new(state: AppliedState<'_>) -> Self {
        let stored = ClusterMembership::decode(state.membership).unwrap_or_default();
        let cluster_id = stored.cluster_id();
        let settings = state.settings.unwrap_or_default();
        let mut id = String::with_capacity(50);
        // Writing to a string cannot fail.
        let _ = write!(id, "{cluster_id:016x}-{:016x}-{:016x}", state.effect, state.clock_us);
        Self {
            index: state.applied.map_or(0, |at| at.index),
            id,
            // `clock_us` starts at 0, and every write or load advances it.
            is_pristine: state.clock_us == 0,
            clock_us: state.clock_us,
            cluster_id,
            lineage: settings.lineage.unwrap_or_default(),
            foreign_keys: settings.foreign_keys,
            time_zone: settings.time_zone,
            captures_changes: settings.captures_changes,
            extensions: settings.extensions.into_iter().map(|it| it.name).collect(),
        }
    }
}

/// The apply metadata from which a revision is derived.
struct AppliedState<'a> {
    applied: Option<Position>,
    membership: &'a [u8],
    effect: u64,
    clock_us: i64,
    settings: Option<ClusterSettings>,
}
