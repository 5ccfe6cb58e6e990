//! The staging files of loads. The database records how much of each file is valid, and commits that with the chunks.

use std::path::PathBuf;
use std::sync::Arc;

use protocol::entry::LoadChunk;
use protocol::request::WriteReply;
use sqlite::transfer::staging::LoadFiles;
use sqlite::{
    DatabaseWriter, Error, Generation, PendingGeneration, ReplicaState, StoredLoad, SystemTables, WriteTransaction,
};

use crate::replay::LoadEntries;
use crate::replica::ReplicaDatabase;

/// Maximum number of loads in progress. At this limit, a new load evicts the load that has gone longest without a
/// chunk.
const LOADS_MAX: usize = 2;

const CHUNK_OUT_OF_SEQUENCE_MESSAGE: &str =
    "load chunk is out of sequence: the load was abandoned or an earlier chunk is missing";

/// Error code for a rejected load.
pub(crate) const LOAD_REJECTED_CODE: &str = "load_rejected";

/// Stores a node's database generations, each in its own directory. A load or a snapshot replaces the database by
/// creating a new generation.
pub trait Generations: Send + Sync {
    /// Returns the directory that contains all generations.
    fn root_dir(&self) -> PathBuf;
    /// Creates an empty directory for the next generation.
    fn begin(&self) -> Result<PendingGeneration, Error>;
    /// Durably makes `pending` the current generation.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Io`]. If the cause is resource exhaustion, such as a full disk, nothing has changed. Any other
    /// error is fatal.
    fn switch(&self, pending: PendingGeneration) -> Result<GenerationSwitch, Error>;
    /// Returns whether `membership`, as encoded by the Raft module, contains exactly one node.
    fn is_single_node(&self, membership: &[u8]) -> bool;
}

/// The result of switching to a new database generation.
pub struct GenerationSwitch {
    /// The new generation.
    pub current: Generation,
    /// The replaced generation. Its directory is not deleted while this handle exists.
    pub previous: Generation,
}

/// The part of the applier that stages loads. The default stores no files, so it cannot complete a load.
#[derive(Default)]
pub struct Loads {
    storage: Option<LoadStorage>,
    /// Loads whose staging files are no longer needed, as pairs of the load ID and the index of the entry that made the
    /// file obsolete.
    obsolete: Vec<(u64, u64)>,
    pub(crate) entries: LoadEntries,
}

/// The staging files, and the storage for the databases created from them.
struct LoadStorage {
    files: LoadFiles,
    generations: Arc<dyn Generations>,
}

impl Loads {
    /// Creates the part for a node whose databases are stored in `generations`.
    pub fn new(generations: Arc<dyn Generations>) -> Self {
        let files = LoadFiles::new(&generations.root_dir());
        Self {
            storage: Some(LoadStorage { files, generations }),
            ..Self::default()
        }
    }

    /// Returns whether any staging files exist or any loads are in progress. If so, the node must scan the log at
    /// startup and pass the chunks to [`Self::restage_chunk`].
    pub fn needs_recovery(&self, database: &ReplicaDatabase) -> Result<bool, Error> {
        let Some(storage) = &self.storage else { return Ok(false) };
        Ok(!storage.files.is_empty()? || !database.writer.system_tables().loads()?.is_empty())
    }

    /// Rewrites an already applied chunk from the log to its staging file after a restart.
    pub fn restage_chunk(&mut self, database: &ReplicaDatabase, chunk: &LoadChunk) -> Result<(), Error> {
        match database.staged_bytes(chunk.load_id)? {
            Some(bytes) if chunk_end(chunk) <= bytes => self.write_chunk(chunk),
            Some(_) | None => Ok(()),
        }
    }

    /// Schedules the deletion of staging files that are left over after a restart. A file is left over if its load is
    /// neither in progress nor listed in `pending_loads`, the loads whose final entry has not been applied yet.
    ///
    /// The files are kept until all entries applied so far are durable, because a power loss may revert the database to
    /// an earlier entry that still needs them.
    pub fn schedule_cleanup(&mut self, database: &ReplicaDatabase, pending_loads: &[u64]) -> Result<(), Error> {
        let Some(storage) = &self.storage else { return Ok(()) };
        let known = database.writer.system_tables().loads()?;
        let applied = database.applied().position.map_or(0, |at| at.index);
        let is_needed = |load: &u64| pending_loads.contains(load) || known.iter().any(|active| active.id == *load);
        let left_over = storage.files.list()?.into_iter().filter(|load| !is_needed(load));
        self.obsolete.extend(left_over.map(|load| (load, applied)));
        Ok(())
    }

    /// Applies the chunk in entry `index`.
    pub(crate) fn apply_chunk(
        &mut self,
        write: &mut WriteTransaction<'_>,
        index: u64,
        chunk: &LoadChunk,
    ) -> Result<WriteReply, Error> {
        let mut known = write.system_tables().loads()?;
        let staged_bytes = known
            .iter()
            .find(|load| load.id == chunk.load_id)
            .map(|load| load.bytes);
        if chunk.offset > staged_bytes.unwrap_or(0) {
            return Ok(WriteReply::failed(CHUNK_OUT_OF_SEQUENCE_MESSAGE, LOAD_REJECTED_CODE));
        }
        if staged_bytes.is_none() {
            known.sort_by_key(|load| load.last_index);
            let excess = (known.len() + 1).saturating_sub(LOADS_MAX);
            for load in &known[..excess] {
                self.end(write, index, load.id)?;
            }
        }
        self.entries.record_entry(chunk.load_id, index);
        let staged_bytes = staged_bytes.unwrap_or(0);
        if chunk_end(chunk) > staged_bytes {
            self.write_chunk(chunk)?;
        }
        write.system_tables_mut().save_load(&StoredLoad {
            id: chunk.load_id,
            bytes: chunk_end(chunk).max(staged_bytes),
            last_index: index,
        })?;
        Ok(WriteReply::default())
    }

    fn write_chunk(&mut self, chunk: &LoadChunk) -> Result<(), Error> {
        let Some(storage) = &mut self.storage else {
            return Ok(());
        };
        storage.files.write(chunk.load_id, chunk.offset, &chunk.bytes)
    }

    /// Ends `load` at entry `index`. Its staging file is deleted later.
    pub(crate) fn end(&mut self, write: &mut WriteTransaction<'_>, index: u64, load: u64) -> Result<(), Error> {
        write.system_tables_mut().delete_load(load)?;
        self.entries.record_entry(load, index);
        // An earlier attempt at a lower index may have been discarded.
        self.obsolete.retain(|(known, _)| *known != load);
        self.obsolete.push((load, index));
        Ok(())
    }

    /// Fsyncs the staging files. Must be called before the database is made durable, because from then on the log
    /// entries that contain the chunks may be purged.
    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        self.storage.as_mut().map_or(Ok(()), |storage| storage.files.sync())
    }

    /// Returns whether any staging file is waiting for [`Self::remove_obsolete`].
    pub(crate) fn has_obsolete(&self) -> bool {
        !self.obsolete.is_empty()
    }

    /// Deletes obsolete staging files after the database has been made durable through `index`.
    pub(crate) fn remove_obsolete(&mut self, writer: &DatabaseWriter, index: u64) -> Result<(), Error> {
        if self.obsolete.is_empty() {
            return Ok(());
        }
        let known = writer.system_tables().loads()?;
        let removable: Vec<_> = self.obsolete.extract_if(.., |(_, since)| *since <= index).collect();
        for (load, _) in removable {
            // Keep the file if a delayed duplicate of the first chunk has started the same load again.
            if !known.iter().any(|active| active.id == load) {
                self.remove_file(load)?;
            }
        }
        Ok(())
    }

    /// Returns the path of the staging file of `load`, which may not exist.
    pub(crate) fn path(&self, load: u64) -> PathBuf {
        let path = self.storage.as_ref().map(|storage| storage.files.path(load));
        path.unwrap_or_default()
    }

    pub(crate) fn close_file(&mut self, load: u64) -> Result<(), Error> {
        self.storage
            .as_mut()
            .map_or(Ok(()), |storage| storage.files.close(load))
    }

    pub(crate) fn remove_file(&mut self, load: u64) -> Result<(), Error> {
        self.storage
            .as_mut()
            .map_or(Ok(()), |storage| storage.files.remove(load))
    }

    pub(crate) fn generations(&self) -> Option<Arc<dyn Generations>> {
        self.storage.as_ref().map(|storage| Arc::clone(&storage.generations))
    }

    /// Returns whether the cluster has exactly one node as of `state`.
    pub(crate) fn is_single_node(&self, state: &ReplicaState) -> bool {
        self.generations()
            .is_some_and(|generations| generations.is_single_node(&state.membership))
    }
}

impl ReplicaDatabase {
    /// Returns the number of bytes received for a load, or `None` if the load is not in progress.
    pub fn staged_bytes(&self, load: u64) -> Result<Option<u64>, Error> {
        find_staged_bytes(self.writer.system_tables(), load)
    }

    /// Returns the loads in progress that have not received a chunk since entry `index`.
    pub fn loads_idle_since(&self, index: u64) -> Result<Vec<u64>, Error> {
        let loads = self.writer.system_tables().loads()?.into_iter();
        Ok(loads
            .filter(|load| load.last_index <= index)
            .map(|load| load.id)
            .collect())
    }

    /// Returns whether any load in progress has received a chunk since entry `index`.
    pub fn has_chunks_after(&self, index: u64) -> Result<bool, Error> {
        Ok(self
            .writer
            .system_tables()
            .loads()?
            .iter()
            .any(|load| load.last_index > index))
    }
}

/// Returns the number of bytes received for a load, or `None` if the load is not in progress.
pub(crate) fn find_staged_bytes(tables: SystemTables<'_>, load: u64) -> Result<Option<u64>, Error> {
    let loads = tables.loads()?;
    Ok(loads.iter().find(|known| known.id == load).map(|known| known.bytes))
}

fn chunk_end(chunk: &LoadChunk) -> u64 {
    chunk.offset.saturating_add(chunk.bytes.len() as u64)
}
