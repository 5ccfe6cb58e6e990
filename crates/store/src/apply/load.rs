//! Applies loads, which import a database file or an SQL dump through the log. A database file replaces the current
//! database, and an SQL dump is executed against it.
//!
//! A load can be much larger than a log entry, so it arrives as a series of `LoadChunk` entries followed by one `Load`
//! entry. Every node appends the chunks to a staging file. Only the final entry changes the user's data, so an upload
//! that is abandoned halfway has no effect. See
//! docs/internals/design-decisions.md#load-databases-through-the-log-in-chunks.
//!
//! ```text
//!  Chunk ──► written to the staging file ──► the file's valid length commits with the batch
//!  Load  ──► SQL text or table restore: executed in its own transaction
//!            database file: replicated state is copied in, then the file becomes the current database
//! ```
//!
//! Invariants:
//!
//! * The valid part of a staging file depends only on the log (invariant D3). The node that proposes a load has checked
//!   the file's integrity.
//! * A staging file is deleted only after the entry that made it obsolete is durable.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protocol::entry::{CommandAction, LoadChunk, LoadEntry, LoadFormat, SettingsChange};
use protocol::fault;
use protocol::request::WriteReply;
use sqlite::transfer::load;
use sqlite::transfer::staging::{self, LoadFiles, StoredLoad};
use sqlite::{Error, Generation, PendingGeneration, ScriptOutcome, clock};

use crate::apply::changes::ChangeWriter;
use crate::apply::checkpoint::{Checkpoints, DEFAULT_THRESHOLD_FRAMES};
use crate::apply::idempotency::KeyLookup;
use crate::apply::{Applier, Entry, OpenDatabase, with_entry_index};

/// Maximum number of loads in progress. At this limit, a new load evicts the load that has gone longest without a
/// chunk.
const LOADS_MAX: usize = 2;

const CHUNK_OUT_OF_SEQUENCE_MESSAGE: &str =
    "load chunk is out of sequence: the load was abandoned or an earlier chunk is missing";
const LOAD_INCOMPLETE_MESSAGE: &str = "the data for this load is missing or incomplete; start the load again";
const NOT_SINGLE_NODE_MESSAGE: &str = "not single-node";
const DATABASE_NOT_EMPTY_MESSAGE: &str = "could not restore from the backup: the database has already been written to";

/// Part of the error message for a missing load file. A `/boot` import bypasses the log, so other nodes never receive
/// its file.
pub const BOOT_FILE_HINT: &str = "only the node that received the /boot request has this file";

/// Error code for a rejected load.
const LOAD_REJECTED_CODE: &str = "load_rejected";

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

/// The outcome of the final entry of a load.
pub(super) enum LoadOutcome {
    /// The load's file has replaced the database, and no transaction is open.
    Replaced(WriteReply),
    /// The load did not replace the database, e.g. because it is an SQL dump or was rejected. The reply is valid once
    /// the open transaction commits.
    InTransaction(WriteReply),
}

/// The staging files of loads, and the storage for the databases created from them.
pub(super) struct Loads {
    staging: LoadFiles,
    generations: Arc<dyn Generations>,
    /// Loads whose staging files are no longer needed, as pairs of the load ID and the index of the entry that made the
    /// file obsolete.
    obsolete: Vec<(u64, u64)>,
}

impl Applier {
    /// Enables support for loads. Databases that are loaded from a file are created in `generations`.
    pub fn enable_loads(&mut self, generations: Arc<dyn Generations>) {
        self.loads = Some(Loads {
            staging: LoadFiles::new(&generations.root_dir()),
            generations,
            obsolete: Vec::new(),
        });
    }

    /// Returns whether any staging files exist or any loads are in progress. If so, the node must scan the log at
    /// startup and pass the chunks to [`Self::restage_chunk`].
    pub fn has_loads(&self) -> Result<bool, Error> {
        let files = self.loads.as_ref().map(|loads| loads.staging.is_empty()).transpose()?;
        Ok(files == Some(false) || !self.database().writer.loads()?.is_empty())
    }

    /// Rewrites an already applied chunk from the log to its staging file after a restart.
    pub fn restage_chunk(&mut self, chunk: &LoadChunk) -> Result<(), Error> {
        let known = self.staged_bytes(chunk.load_id)?;
        match &mut self.loads {
            Some(loads) if known.is_some_and(|bytes| chunk_end(chunk) <= bytes) => {
                loads.staging.write(chunk.load_id, chunk.offset, &chunk.bytes)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Schedules the deletion of staging files that are left over after a restart. A file is left over if its load is
    /// neither in progress nor listed in `pending_loads`, the loads whose final entry has not been applied yet.
    ///
    /// The files are kept until all entries applied so far are durable, because a power loss may revert the database to
    /// an earlier entry that still needs them.
    pub fn schedule_load_cleanup(&mut self, pending_loads: &[u64]) -> Result<(), Error> {
        let known = self.database().writer.loads()?;
        let applied = self.applied().position.map_or(0, |at| at.index);
        let is_needed = |load: &u64| pending_loads.contains(load) || known.iter().any(|active| active.id == *load);
        if let Some(loads) = &mut self.loads {
            let files = loads.staging.list()?.into_iter();
            loads
                .obsolete
                .extend(files.filter(|load| !is_needed(load)).map(|load| (load, applied)));
        }
        Ok(())
    }

    /// Returns the number of bytes received for a load, or `None` if the load is not in progress.
    pub fn staged_bytes(&self, load: u64) -> Result<Option<u64>, Error> {
        let loads = self.database().writer.loads()?;
        Ok(loads.iter().find(|known| known.id == load).map(|known| known.bytes))
    }

    /// Returns the loads in progress that have not received a chunk since entry `index`.
    pub fn loads_idle_since(&self, index: u64) -> Result<Vec<u64>, Error> {
        let loads = self.database().writer.loads()?.into_iter();
        Ok(loads
            .filter(|load| load.last_index <= index)
            .map(|load| load.id)
            .collect())
    }

    /// Returns whether any load in progress has received a chunk since entry `index`.
    pub fn has_chunks_after(&self, index: u64) -> Result<bool, Error> {
        Ok(self
            .database()
            .writer
            .loads()?
            .iter()
            .any(|load| load.last_index > index))
    }

    /// Fsyncs the staging files. Must be called before the database is made durable, because from then on the log
    /// entries that contain the chunks may be purged.
    pub(super) fn flush_loads(&mut self) -> Result<(), Error> {
        self.loads.as_mut().map_or(Ok(()), |loads| loads.staging.sync())
    }

    /// Deletes obsolete staging files after the database has been made durable through `index`.
    pub(super) fn remove_obsolete_loads(&mut self, index: u64) -> Result<(), Error> {
        if self.loads.as_ref().is_none_or(|loads| loads.obsolete.is_empty()) || self.has_uncommitted_load() {
            return Ok(());
        }
        let known = self.database().writer.loads()?;
        let Some(loads) = &mut self.loads else { return Ok(()) };
        let (removable, retained) = loads.obsolete.drain(..).partition(|(_, since)| *since <= index);
        loads.obsolete = retained;
        let removable: Vec<(u64, u64)> = removable;
        for (load, _) in removable {
            // Keep the file if a delayed duplicate of the first chunk has started the same load again.
            if !known.iter().any(|active| active.id == load) {
                loads.staging.remove(load)?;
            }
        }
        Ok(())
    }

    /// Applies a chunk within the current transaction.
    pub(super) fn apply_chunk(&mut self, entry: &Entry, chunk: &LoadChunk) -> Result<WriteReply, Error> {
        let index = entry.position.index;
        let mut known = self.database().writer.loads()?;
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
                self.end_load(index, load.id)?;
            }
        }
        let staged_bytes = staged_bytes.unwrap_or(0);
        if chunk_end(chunk) > staged_bytes
            && let Some(loads) = &mut self.loads
        {
            loads.staging.write(chunk.load_id, chunk.offset, &chunk.bytes)?;
        }
        self.database().writer.save_load(&StoredLoad {
            id: chunk.load_id,
            bytes: chunk_end(chunk).max(staged_bytes),
            last_index: index,
        })?;
        Ok(WriteReply::default())
    }

    /// Applies the final entry of a load in its own transaction, which no other entry shares.
    pub(super) fn apply_load(&mut self, entry: &Entry, load: &LoadEntry) -> Result<WriteReply, Error> {
        self.begin_transaction()?;
        match self.run_load(entry, load)? {
            LoadOutcome::Replaced(reply) => Ok(reply),
            LoadOutcome::InTransaction(reply) => self.commit_entry(entry, reply),
        }
    }

    /// Runs the final entry of a load in the current transaction, which must be empty.
    pub(super) fn run_load(&mut self, entry: &Entry, load: &LoadEntry) -> Result<LoadOutcome, Error> {
        if let KeyLookup::Resolved(reply) = self.lookup_key(entry, load.key.as_ref())? {
            self.end_load(entry.position.index, load.load_id)?;
            self.set_applied(entry);
            return Ok(LoadOutcome::InTransaction(reply));
        }
        let reply = match load.form() {
            LoadFormat::Cancel => WriteReply::default(),
            // A restore requires an empty database. `clock_us`, the timestamp of the last write, is 0 only if nothing
            // has ever been written.
            LoadFormat::Restore if self.database().writer.committed().clock_us != 0 => {
                WriteReply::failed(DATABASE_NOT_EMPTY_MESSAGE, LOAD_REJECTED_CODE)
            }
            LoadFormat::File | LoadFormat::Restore | LoadFormat::Sql | LoadFormat::Tables
                if self.staged_bytes(load.load_id)? != Some(load.bytes) =>
            {
                WriteReply::failed(LOAD_INCOMPLETE_MESSAGE, LOAD_REJECTED_CODE)
            }
            LoadFormat::Boot if !self.is_single_node() => {
                WriteReply::failed(NOT_SINGLE_NODE_MESSAGE, LOAD_REJECTED_CODE)
            }
            LoadFormat::Sql | LoadFormat::Tables => self.run_script(load)?,
            LoadFormat::File | LoadFormat::Restore | LoadFormat::Boot => match self.swap_database(entry, load)? {
                replaced @ LoadOutcome::Replaced(_) => return Ok(replaced),
                LoadOutcome::InTransaction(reply) => reply,
            },
        };
        let reply = with_entry_index(reply, entry);
        // An abandoned or rejected load must not advance `clock_us`, because a later restore relies on a value of 0 to
        // recognize an empty database.
        if load.form() != LoadFormat::Cancel && reply.error.is_none() {
            self.advance_clock(load.clock_us);
        }
        self.end_load(entry.position.index, load.load_id)?;
        self.store_key(entry, load.key.as_ref(), &reply)?;
        self.set_applied(entry);
        Ok(LoadOutcome::InTransaction(reply))
    }

    fn run_script(&mut self, load: &LoadEntry) -> Result<WriteReply, Error> {
        let path = self.staging_path(load);
        let file = File::open(&path).map_err(Error::io(format!("open {}", path.display())))?;
        let writer = &mut self.database_mut().writer;
        let script = &mut file.take(load.bytes);
        let outcome = match load.form() {
            LoadFormat::Tables => writer.run_restore_script(script, load.clock_us, load.seed)?,
            _ => writer.run_script(script, load.clock_us, load.seed)?,
        };
        let executed = match outcome {
            ScriptOutcome::Done(executed) => executed,
            ScriptOutcome::RolledBack(executed) => {
                self.rollback()?;
                self.begin_transaction()?;
                executed
            }
        };
        self.database_mut().writer.state_mut().effect = executed.effect;
        Ok(executed.reply)
    }

    /// Replaces the database with the staging file, after copying the replicated state as of this entry into the file.
    /// If the file is rejected, leaves an empty transaction open.
    fn swap_database(&mut self, entry: &Entry, load: &LoadEntry) -> Result<LoadOutcome, Error> {
        let Some(loads) = &mut self.loads else {
            return Ok(LoadOutcome::InTransaction(WriteReply::failed(
                LOAD_INCOMPLETE_MESSAGE,
                LOAD_REJECTED_CODE,
            )));
        };
        // Close the staging file now, because it is about to become the database. With POSIX locks, closing the file
        // later would release the locks of every connection to that database.
        loads.staging.close(load.load_id);
        let path = loads.staging.path(load.load_id);
        let generations = Arc::clone(&loads.generations);
        if !path.is_file() {
            return Err(missing_file_error(entry, &path));
        }
        // Build the replicated state as of this entry (applied index, keys, clock) in a transaction on the old
        // database. `adopt` copies that state to the new file, and the transaction is then rolled back.
        let reply = with_entry_index(WriteReply::default(), entry);
        self.advance_clock(load.clock_us);
        if load.form() == LoadFormat::Restore {
            // An earlier leader may have suspended automatic backups because it could not download the backup. Resuming
            // them in an earlier entry would let an empty database overwrite the backup if the restore is interrupted.
            let change = SettingsChange {
                auto_backups: Some(true),
                ..SettingsChange::default()
            };
            self.apply_settings_change(entry, &change)?;
        }
        self.database().writer.delete_load(load.load_id)?;
        self.store_key(entry, load.key.as_ref(), &reply)?;
        self.set_applied(entry);
        staging::with_exclusive_access(&path, |is_used| {
            let pending = generations.begin()?;
            load::link_or_copy(&path, &pending, is_used)?;
            let open = self.database();
            open.keys.write_windows(&open.writer)?;
            let adopted = open.writer.adopt(&pending.database(), &self.options);
            self.rollback()?;
            match adopted {
                Ok(()) => {}
                Err(Error::InvalidDatabase(reason)) => {
                    self.begin_transaction()?;
                    let message = Error::InvalidDatabase(reason).to_string();
                    return Ok(LoadOutcome::InTransaction(WriteReply::failed(
                        message,
                        LOAD_REJECTED_CODE,
                    )));
                }
                Err(error) => return Err(error),
            }
            self.replace(|| generations.switch(pending))?;
            self.publish_reset(entry.position.index);
            self.record_effect_hash();
            self.publish_hashes();
            if let Some(loads) = &mut self.loads {
                loads.staging.remove(load.load_id).map_err(Error::into_fatal)?;
            }
            Ok(LoadOutcome::Replaced(reply))
        })
    }

    /// Ends a load within the current transaction. Its staging file is deleted later.
    fn end_load(&mut self, index: u64, load: u64) -> Result<(), Error> {
        self.database().writer.delete_load(load)?;
        if let Some(loads) = &mut self.loads {
            // An earlier attempt at a lower index may have been discarded.
            loads.obsolete.retain(|(known, _)| *known != load);
            loads.obsolete.push((load, index));
        }
        Ok(())
    }

    fn staging_path(&self, load: &LoadEntry) -> PathBuf {
        let staging = self.loads.as_ref().map(|loads| loads.staging.path(load.load_id));
        staging.unwrap_or_default()
    }

    fn is_single_node(&self) -> bool {
        let membership = &self.database().writer.state().membership;
        self.loads
            .as_ref()
            .is_some_and(|loads| loads.generations.is_single_node(membership))
    }

    /// Advances the database clock to the load's timestamp. The new value is derived from the last committed clock
    /// value, so the result is the same even if running an SQL dump has already advanced the clock. The load must be
    /// the only entry in its transaction.
    fn advance_clock(&mut self, clock_us: i64) {
        let writer = &mut self.database_mut().writer;
        writer.state_mut().clock_us = clock::next_timestamp(writer.committed().clock_us, clock_us);
    }

    /// Calls `switch` to install a new database generation, and then opens it.
    ///
    /// # Errors
    ///
    /// Errors from `switch` and [`sqlite::DatabaseWriter::open`]. If `switch` runs out of resources, nothing has
    /// changed. After any other error the applier is unusable, and the node must stop.
    pub fn replace(&mut self, switch: impl FnOnce() -> Result<GenerationSwitch, Error>) -> Result<(), Error> {
        self.applied_before_reopen = self.applied();
        // Remove unpublished row changes first. After a crash, the new database's applied index would make them look
        // committed. The old database may be corrupt, so it is rolled back only if it remains in use.
        if !self.publisher.take_pending().is_empty() {
            self.needs_rollback = true;
            self.needs_discard = true;
        }
        self.discard_pending_changes();
        self.changes.as_ref().map_or(Ok(()), ChangeWriter::check_sync_failure)?;
        let GenerationSwitch { current, previous } = switch()?;
        let checkpoints = self.close_database()?;
        // Dropping the handle deletes the previous generation's directory, unless readers are still using that
        // generation.
        drop(previous);
        self.open_database(&current.database(), checkpoints)?;
        fault!(ForgetKey, self.delete_all_client_keys()?);
        Ok(())
    }

    /// Closes and reopens the database.
    pub(super) fn reopen(&mut self) -> Result<(), Error> {
        self.applied_before_reopen = self.applied();
        let writer = &mut self.database_mut().writer;
        // A power loss can destroy one WAL frame and leave the later frames intact. Reapplying the entries rewrites the
        // lost frame, and SQLite would then treat the stale frames after it as committed. Truncate the stale frames
        // before reopening the database.
        writer.truncate_wal().map_err(Error::into_fatal)?;
        let path = writer.path().to_owned();
        let checkpoints = self.close_database()?;
        self.open_database(&path, checkpoints)
    }

    fn close_database(&mut self) -> Result<Checkpoints, Error> {
        // Closing the connection rolls back its transaction, and discards its pending commits.
        self.pending_hashes.clear();
        self.executed_ahead = None;
        self.needs_discard = false;
        match self.open.take() {
            Some(open) => open.checkpoints.join_and_reset(),
            None => Ok(Checkpoints::new(DEFAULT_THRESHOLD_FRAMES)),
        }
    }

    fn open_database(&mut self, path: &Path, checkpoints: Checkpoints) -> Result<(), Error> {
        let opened = OpenDatabase::new(path, &self.options, checkpoints);
        self.open = Some(opened.map_err(Error::into_fatal)?);
        self.publish_opened_database();
        Ok(())
    }

    /// Fault injection for the simulator: deletes all client idempotency keys.
    #[cfg(all(debug_assertions, feature = "mutations"))]
    fn delete_all_client_keys(&mut self) -> Result<(), Error> {
        self.begin_transaction()?;
        let open = self.database_mut();
        while let Some(first) = open.writer.first_key()? {
            open.writer.delete_key(first.index)?;
        }
        self.commit().map(drop)
    }
}

/// Returns the `LoadEntry` if `entry` is the final entry of a load.
pub(super) fn as_load(entry: &Entry) -> Option<&LoadEntry> {
    let Some(CommandAction::Load(load)) = entry.action() else {
        return None;
    };
    Some(load)
}

/// Returns the error for a load whose file was deleted or never existed on this node.
fn missing_file_error(entry: &Entry, path: &Path) -> Error {
    Error::CorruptDatabase {
        what: format!("load entry {}", entry.position.index),
        message: format!(
            "staging file {} is missing: {BOOT_FILE_HINT}, or the file was deleted; this node must resync from \
             another node",
            path.display()
        ),
    }
}

fn chunk_end(chunk: &LoadChunk) -> u64 {
    chunk.offset.saturating_add(chunk.bytes.len() as u64)
}
