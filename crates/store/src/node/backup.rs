//! Streams backups from a consistent snapshot of the local database, and identifies database revisions.
//!
//! An open snapshot prevents SQLite from resetting the WAL, so a slow client must not keep the snapshot open. If a
//! backup takes too long (see [`SPILL_DELAY`]), the rest of the backup is spilled to an anonymous temporary file at
//! disk speed. The snapshot is then released, and the client is served from that file.
//!
//! SQLite files are sent in large chunks without copying, and each buffer is reused once its chunk has been sent.

use std::fmt::Write;
use std::io::{Read, Seek, Write as _};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use net::BoxFuture;
use parking_lot::Mutex;
use protocol::Position;
use sqlite::{DatabaseStream, Dump, Generation, JournalMode, QueryCancelToken, SnapshotLimits, TemporaryFile};

use crate::apply::LastApplied;
use crate::database::Databases;
use crate::error::Error;
use crate::node::Node;
use crate::raft::{codec, membership};

/// Maximum chunk size for a backup in SQLite file format. Chunks are large because each chunk costs a few thread
/// switches regardless of its size. Memory use stays low because only a few chunks exist at a time.
const FILE_CHUNK_BYTES: usize = 256 * 1024;

/// Size of the first chunk. Later chunks double in size up to [`FILE_CHUNK_BYTES`]. Starting small lets the simulator,
/// whose databases are tiny, test backups that span several chunks with writes in between.
const FIRST_CHUNK_BYTES: usize = 32 * 1024;

/// Chunk size for reading a spilled SQL dump.
const DUMP_CHUNK_BYTES: usize = 64 * 1024;

/// How long a backup may run before its remaining data is spilled to a temporary file. A backup in SQLite file format
/// is spilled only if `DatabaseStream::should_spill` also reports that keeping the snapshot open has become expensive.
const SPILL_DELAY: Duration = Duration::from_secs(5);

/// Maximum lifetime of a backup's snapshot. The limit is high because dumping a large database as SQL is slow.
const SNAPSHOT_AGE_MAX: Duration = Duration::from_secs(3600);

impl Node {
    /// Streams a backup of the local database to `sink`. This call blocks, so do not make it on an async worker thread.
    ///
    /// # Errors
    ///
    /// Returns [`sqlite::Error::Interrupted`] if `sink` returns `ControlFlow::Break` or `cancel` is triggered. For
    /// [`BackupKind::Archive`], returns [`sqlite::Error::LoadInProgress`] while a `/db/load` import is in progress,
    /// because the backup would not include the chunks that the import has staged so far.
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
        self.check_quarantine()
            .map_err(|error| sqlite::Error::CorruptDatabase {
                what: "back up the database".to_owned(),
                message: error.to_string(),
            })?;
        open_snapshot(&self.inner.databases, kind, cancel)
    }

    /// Returns the revision of the local database. Waits for the entries that are already queued for the apply thread.
    pub fn fetch_revision(&self) -> BoxFuture<'_, Result<Revision, Error>> {
        Box::pin(async move {
            let databases = Arc::clone(&self.inner.databases);
            let revision = self
                .inner
                .executor
                .run(move |applier| Revision::from_applied(&applier.applied(), databases.current().number()));
            revision.await.map_err(|error| Error::Stopped(error.to_string()))
        })
    }

    /// Returns the database directory. It also contains the temporary files that buffer data for slow clients.
    pub fn database_dir(&self) -> PathBuf {
        self.inner.databases.current().db_dir().to_owned()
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
    generation: Generation,
}

impl BackupSnapshot {
    /// Streams the backup to `sink`. This call blocks. See [`Node::backup`] for errors.
    pub fn write(self, sink: BackupSink<'_>) -> Result<(), sqlite::Error> {
        match self.source {
            SnapshotSource::Database(database) => stream_file(*database, self.generation.db_dir(), sink),
            SnapshotSource::Text(dump) => stream_dump(*dump, self.generation.db_dir(), sink),
        }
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
    let (generation, options) = (databases.current(), databases.options());
    let limits = SnapshotLimits {
        age_max: SNAPSHOT_AGE_MAX,
        cancel: cancel.clone(),
    };
    let pin = |journal| {
        let clock = databases.clock();
        DatabaseStream::pin_stripped(&generation, options, clock, limits.clone(), journal)
    };
    let source = match kind {
        BackupKind::File(journal) => SnapshotSource::Database(Box::new(pin(*journal)?)),
        BackupKind::Compact => {
            let mut database = pin(JournalMode::Rollback)?;
            database.vacuum(generation.db_dir(), options, cancel.clone())?;
            SnapshotSource::Database(Box::new(database))
        }
        BackupKind::Sql(tables) => {
            let dump = Dump::pin(&generation, options, databases.clock(), limits.clone(), tables)?;
            SnapshotSource::Text(Box::new(dump))
        }
        BackupKind::Archive => {
            let clock = databases.clock();
            let database = DatabaseStream::pin(&generation, options, clock, limits.clone(), JournalMode::Wal)?;
            if !database.pending_loads().is_empty() {
                return Err(sqlite::Error::LoadInProgress);
            }
            SnapshotSource::Database(Box::new(database))
        }
    };
    let state = match &source {
        SnapshotSource::Database(database) => database.state(),
        SnapshotSource::Text(dump) => dump.state(),
    };
    Ok(BackupSnapshot {
        revision: Revision::from_state(state, generation.number()),
        source,
        generation,
    })
}

/// Streams a SQLite file. If keeping the snapshot open becomes expensive, spills the remainder to a file in `dir`.
fn stream_file(mut database: DatabaseStream, dir: &Path, sink: BackupSink<'_>) -> Result<(), sqlite::Error> {
    let started = Instant::now();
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
        if sink(BackupChunk::Large(chunk)).is_break() {
            return Err(sqlite::Error::Interrupted);
        }
        if started.elapsed() > SPILL_DELAY && database.should_spill() {
            database.spill(dir)?;
        }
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

/// Streams a SQL dump. If the client is slow, spills the remainder to a file in `dir` and streams it from there.
fn stream_dump(dump: Dump, dir: &Path, sink: BackupSink<'_>) -> Result<(), sqlite::Error> {
    let started = Instant::now();
    let what = || format!("write the SQL dump to a temporary file in {}", dir.display());
    let mut spill_file: Option<TemporaryFile> = None;
    let mut failed = None;
    let result = dump.write(&mut |chunk| {
        if spill_file.is_none() && started.elapsed() <= SPILL_DELAY {
            return sink(BackupChunk::Small(chunk));
        }
        match append_to_spill_file(&mut spill_file, dir, chunk) {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => {
                failed = Some(sqlite::Error::io(what())(error));
                ControlFlow::Break(())
            }
        }
    });
    if let Some(failed) = failed {
        return Err(failed);
    }
    result?;
    let Some(mut spilled) = spill_file else { return Ok(()) };
    let mut buffer = vec![0; DUMP_CHUNK_BYTES];
    spilled.rewind().map_err(sqlite::Error::io(what()))?;
    loop {
        let filled = spilled.read(&mut buffer).map_err(sqlite::Error::io(what()))?;
        if filled == 0 {
            return Ok(());
        }
        if sink(BackupChunk::Small(&buffer[..filled])).is_break() {
            return Err(sqlite::Error::Interrupted);
        }
    }
}

fn append_to_spill_file(spill_file: &mut Option<TemporaryFile>, dir: &Path, chunk: &[u8]) -> std::io::Result<()> {
    let spilled = match spill_file {
        Some(spilled) => spilled,
        None => spill_file.insert(sqlite::create_unlinked_file(dir)?),
    };
    spilled.write_all(chunk)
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
    /// The generation number of the local database file. It changes whenever the file is replaced, e.g. by a load or by
    /// a snapshot from the leader.
    pub generation: u64,
    /// Whether nothing has ever been written or loaded.
    pub is_pristine: bool,
    /// Timestamp of the latest write or load, in microseconds since the Unix epoch.
    pub clock_us: i64,
}

impl Revision {
    /// Returns whether `self` and `other` identify the same content. Both revisions must come from the same process,
    /// because generation numbers are local to a node.
    pub fn has_same_content(&self, other: &Self) -> bool {
        self.id == other.id && self.generation == other.generation
    }

    /// Returns whether the revision ID `id` belongs to the same cluster as this revision.
    pub fn is_same_cluster(&self, id: &str) -> bool {
        let cluster = |id: &str| id.split('-').next().map(str::to_owned);
        cluster(&self.id) == cluster(id)
    }

    pub(crate) fn from_applied(applied: &LastApplied, generation: u64) -> Self {
        let state = AppliedState {
            applied: applied.position,
            membership: applied.membership.as_deref().unwrap_or_default(),
            effect: applied.effect,
            clock_us: applied.clock_us,
        };
        Self::new(&state, generation)
    }

    fn from_state(state: &sqlite::ReplicaState, generation: u64) -> Self {
        let state = AppliedState {
            applied: state.applied,
            membership: &state.membership,
            effect: state.effect,
            clock_us: state.clock_us,
        };
        Self::new(&state, generation)
    }

    fn new(state: &AppliedState<'_>, generation: u64) -> Self {
        let stored = codec::decode_stored_membership(state.membership).unwrap_or_default();
        let mut id = String::with_capacity(50);
        // Writing to a string cannot fail.
        let _ = write!(
            id,
            "{:016x}-{:016x}-{:016x}",
            membership::cluster_id(stored.membership()),
            state.effect,
            state.clock_us
        );
        Self {
            index: state.applied.map_or(0, |at| at.index),
            id,
            generation,
            // `clock_us` starts at 0, and every write or load advances it.
            is_pristine: state.clock_us == 0,
            clock_us: state.clock_us,
        }
    }
}

/// The apply metadata from which a revision is derived.
struct AppliedState<'a> {
    applied: Option<Position>,
    membership: &'a [u8],
    effect: u64,
    clock_us: i64,
}
