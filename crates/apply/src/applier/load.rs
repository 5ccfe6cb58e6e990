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
//! [`crate::staging`] applies the chunks, and this file applies the final entry.
//!
//! Invariants:
//!
//! * The valid part of a staging file depends only on the log (invariant D3). The node that proposes a load has checked
//!   the file's integrity.
//! * A staging file is deleted only after the entry that made it obsolete is durable.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use protocol::entry::{LoadEntry, LoadFormat};
use protocol::request::WriteReply;
use sqlite::transfer::load;
use sqlite::transfer::staging::with_exclusive_access;
use sqlite::{Error, Finality, ScriptOutcome, clock};

use crate::applier::{Applier, State};
use crate::entry::{Entry, with_entry_index};
use crate::idempotency::KeyLookup;
use crate::staging::LOAD_REJECTED_CODE;

const LOAD_INCOMPLETE_MESSAGE: &str = "the data for this load is missing or incomplete; start the load again";
const STALE_UNDO_MESSAGE: &str =
    "another undo, restore or load has succeeded since this undo was planned; repeat the undo";
const NOT_SINGLE_NODE_MESSAGE: &str = "not single-node";
const DATABASE_NOT_EMPTY_MESSAGE: &str = "could not restore from the backup: the database has already been written to";

/// Part of the error message for a missing load file. A `/boot` import bypasses the log, so other nodes never receive
/// its file.
pub const BOOT_FILE_HINT: &str = "only the node that received the /boot request has this file";

/// The outcome of the final entry of a load.
pub(super) enum LoadOutcome {
    /// The load's file has replaced the database, and no transaction is open.
    Replaced(WriteReply),
    /// The load did not replace the database, e.g. because it is an SQL dump or was rejected. The reply is valid once
    /// the open transaction commits.
    InTransaction(WriteReply),
}

impl Applier {
    /// Applies the final entry of a load in its own transaction, which no other entry shares.
    pub(super) fn apply_load(&mut self, entry: &Entry, load: &LoadEntry) -> Result<WriteReply, Error> {
        self.begin_transaction(Finality::Committed)?;
        self.begin_result(entry);
        match self.run_load(entry, load)? {
            LoadOutcome::Replaced(reply) => Ok(reply),
            LoadOutcome::InTransaction(reply) => {
                self.check_result(entry);
                self.commit_entry(entry, reply)
            }
        }
    }

    /// Runs the final entry of a load in the current transaction, which must be empty.
    pub(super) fn run_load(&mut self, entry: &Entry, load: &LoadEntry) -> Result<LoadOutcome, Error> {
        debug_assert_eq!(
            self.last_executed(),
            self.database.writer.committed().applied,
            "a load must be the only entry in its transaction"
        );
        if let KeyLookup::Resolved(reply) = self.database.lookup_key(entry, load.key.as_ref())? {
            self.loads
                .end(&self.database.writer, entry.position.index, load.load_id)?;
            self.set_applied(entry);
            return Ok(LoadOutcome::InTransaction(reply));
        }
        let reply = match load.form() {
            LoadFormat::Cancel => WriteReply::default(),
            // A restore requires an empty database. `clock_us`, the timestamp of the last write, is 0 only if nothing
            // has ever been written.
            LoadFormat::Restore if self.database.writer.committed().clock_us != 0 => {
                WriteReply::failed(DATABASE_NOT_EMPTY_MESSAGE, LOAD_REJECTED_CODE)
            }
            LoadFormat::File | LoadFormat::Restore | LoadFormat::Sql | LoadFormat::Tables
                if self.database.staged_bytes(load.load_id)? != Some(load.bytes) =>
            {
                WriteReply::failed(LOAD_INCOMPLETE_MESSAGE, LOAD_REJECTED_CODE)
            }
            LoadFormat::Boot if !self.loads.is_single_node(&self.database.writer) => {
                WriteReply::failed(NOT_SINGLE_NODE_MESSAGE, LOAD_REJECTED_CODE)
            }
            // Otherwise, two plans for the same entry could both put its rows back, with different IDs.
            LoadFormat::Tables
                if load
                    .undo
                    .as_ref()
                    .is_some_and(|undo| self.database.has_loaded_after(undo.planned_index)) =>
            {
                WriteReply::failed(STALE_UNDO_MESSAGE, LOAD_REJECTED_CODE)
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
            if !reply.has_error() {
                self.database.record_load(entry);
            }
        }
        self.loads
            .end(&self.database.writer, entry.position.index, load.load_id)?;
        self.database.store_key(entry, load.key.as_ref(), &reply)?;
        self.set_applied(entry);
        Ok(LoadOutcome::InTransaction(reply))
    }

    fn run_script(&mut self, load: &LoadEntry) -> Result<WriteReply, Error> {
        let path = self.loads.path(load.load_id);
        let file = File::open(&path).map_err(Error::io(format!("open {}", path.display())))?;
        let writer = &mut self.database.writer;
        let script = &mut file.take(load.bytes);
        let outcome = match load.form() {
            LoadFormat::Tables => writer.run_restore_script(script, load.clock_us, load.seed)?,
            _ => writer.run_script(script, load.clock_us, load.seed)?,
        };
        let executed = match outcome {
            ScriptOutcome::Done(executed) => executed,
            ScriptOutcome::RolledBack(executed) => {
                self.restart_transaction()?;
                executed
            }
        };
        self.database.writer.state_mut().effect = executed.effect;
        Ok(executed.reply)
    }

    /// Replaces the database with the staging file, after copying the replicated state as of this entry into the file.
    /// If the file is rejected, leaves an empty transaction open.
    fn swap_database(&mut self, entry: &Entry, load: &LoadEntry) -> Result<LoadOutcome, Error> {
        debug_assert!(
            matches!(self.state, State::Applying),
            "only a committed entry may replace the database (D14)"
        );
        let Some(generations) = self.loads.generations() else {
            return Ok(LoadOutcome::InTransaction(WriteReply::failed(
                LOAD_INCOMPLETE_MESSAGE,
                LOAD_REJECTED_CODE,
            )));
        };
        // Close the staging file now, because it is about to become the database. With POSIX locks, closing the file
        // later would release the locks of every connection to that database.
        self.loads.close_file(load.load_id);
        let path = self.loads.path(load.load_id);
        if !path.is_file() {
            return Err(missing_file_error(entry, &path));
        }
        // Build the replicated state as of this entry (applied index, keys, clock) in a transaction on the old
        // database. `adopt` copies that state to the new file, and the transaction is then rolled back.
        let reply = with_entry_index(WriteReply::default(), entry);
        self.advance_clock(load.clock_us);
        if let Some(restore) = &load.restore {
            self.database.record_restore(entry, restore);
        }
        self.database.record_load(entry);
        self.database.writer.system_tables_mut().delete_load(load.load_id)?;
        self.database.store_key(entry, load.key.as_ref(), &reply)?;
        self.set_applied(entry);
        let clock_us = self.database.writer.state().clock_us;
        with_exclusive_access(&path, |is_used| {
            let pending = generations.begin()?;
            load::link_or_copy(&path, &pending, is_used)?;
            let writer = &self.database.writer;
            self.database.keys.write_windows(writer)?;
            let adopted = writer.adopt(&pending.database(), writer.options());
            self.undo_transaction()?;
            match adopted {
                Ok(()) => {}
                Err(Error::InvalidDatabase(reason)) => {
                    self.begin_transaction(Finality::Committed)?;
                    let message = Error::InvalidDatabase(reason).to_string();
                    return Ok(LoadOutcome::InTransaction(WriteReply::failed(
                        message,
                        LOAD_REJECTED_CODE,
                    )));
                }
                Err(error) => return Err(error),
            }
            self.changes
                .prepare_reset(&self.database.writer, entry.position.index, clock_us);
            self.replace_database(|| generations.switch(pending))?;
            if let Some(reset) = self.changes.commit(&self.database.writer) {
                reset.publish();
            }
            self.hashes.record_if_due(self.database.writer.state());
            self.hashes.commit().publish();
            self.loads.remove_file(load.load_id).map_err(Error::into_fatal)?;
            Ok(LoadOutcome::Replaced(reply))
        })
    }

    /// Advances the database clock to the load's timestamp. The new value is derived from the last committed clock
    /// value, so the result is the same even if running an SQL dump has already advanced the clock. The load must be
    /// the only entry in its transaction.
    fn advance_clock(&mut self, clock_us: i64) {
        let writer = &mut self.database.writer;
        writer.state_mut().clock_us = clock::next_timestamp(writer.committed().clock_us, clock_us);
    }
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
