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
use std::sync::Arc;

use protocol::entry::{LoadEntry, LoadFormat};
use protocol::request::WriteReply;
use sqlite::transfer::load::{adopt, link_or_copy};
use sqlite::transfer::staging::LoadFilesLock;
use sqlite::{Error, PendingGeneration, ScriptOutcome, WriteTransaction, clock};

use crate::entry::{Entry, with_entry_index};
use crate::idempotency::KeyLookup;
use crate::settings;
use crate::staging::{Generations, LOAD_REJECTED_CODE, find_staged_bytes};
use crate::transaction::ApplyTransaction;

const LOAD_INCOMPLETE_MESSAGE: &str = "the data for this load is missing or incomplete; start the load again";
const STALE_UNDO_MESSAGE: &str =
    "another undo, restore or load has succeeded since this undo was planned; repeat the undo";
const NOT_SINGLE_NODE_MESSAGE: &str = "not single-node";
const DATABASE_NOT_EMPTY_MESSAGE: &str = "could not restore from the backup: the database has already been written to";

/// Part of the error message for a missing load file. A `/boot` import bypasses the log, so other nodes never receive
/// its file.
pub const BOOT_FILE_HINT: &str = "only the node that received the /boot request has this file";

/// What the final entry of a load must do.
enum LoadPlan {
    /// Nothing more, because the load is a duplicate, or has been canceled or rejected. The entry is marked as applied.
    Resolved(WriteReply),
    /// Execute an SQL dump or a table restore.
    RunScript,
    /// Make the staging file a new generation of the database.
    Replace(Arc<dyn Generations>),
}

/// The outcome of [`apply_committed_load`].
#[expect(clippy::large_enum_variant, reason = "there is one value per load")]
pub(crate) enum LoadOutcome<'a> {
    /// The load does not replace the database, e.g. because it is an SQL dump. The reply is valid once the transaction
    /// commits.
    InTransaction(ApplyTransaction<'a>, WriteReply),
    /// The transaction has ended, and the caller must switch to this database.
    Prepared(LoadedDatabase),
    /// The transaction has ended, because the file cannot become a database for this reason. The caller must pass the
    /// reason to [`reject_load`].
    InvalidFile(String),
}

/// A staging file that has received the replicated state as of its load's final entry.
pub(crate) struct LoadedDatabase {
    pub generations: Arc<dyn Generations>,
    pub pending: PendingGeneration,
    /// The timestamp of the entry, in microseconds since the Unix epoch.
    pub clock_us: i64,
    /// Keeps others from opening the staging file until it has been removed.
    pub lock: LoadFilesLock,
}

/// Applies the final entry of a load, which Raft has committed. `transaction` must be empty.
pub(crate) fn apply_committed_load<'a>(
    mut transaction: ApplyTransaction<'a>,
    entry: &Entry,
    load: &LoadEntry,
) -> Result<LoadOutcome<'a>, Error> {
    let scope = transaction.begin_committed_entry(entry);
    let (mut transaction, reply) = match plan_load(&mut transaction, entry, load)? {
        LoadPlan::Resolved(reply) => (transaction, reply),
        LoadPlan::RunScript => run_script(transaction, entry, load)?,
        LoadPlan::Replace(generations) => return prepare_database(transaction, entry, load, generations),
    };
    transaction.check_result(entry, scope)?;
    Ok(LoadOutcome::InTransaction(transaction, reply))
}

/// Executes the final entry of an SQL dump or a table restore on the leader. `transaction` must be empty.
pub(super) fn execute_tentative_load<'a>(
    mut transaction: ApplyTransaction<'a>,
    entry: &Entry,
    load: &LoadEntry,
) -> Result<(ApplyTransaction<'a>, WriteReply), Error> {
    match plan_load(&mut transaction, entry, load)? {
        LoadPlan::Resolved(reply) => Ok((transaction, reply)),
        LoadPlan::RunScript => run_script(transaction, entry, load),
        LoadPlan::Replace(_) => unreachable!("only a committed entry may replace the database (D14)"),
    }
}

/// Marks the final entry of a load as applied, after its file has turned out to be invalid for `reason`.
pub(crate) fn reject_load(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    load: &LoadEntry,
    reason: String,
) -> Result<WriteReply, Error> {
    let message = Error::InvalidDatabase(reason).to_string();
    finish_load(
        transaction,
        entry,
        load,
        WriteReply::failed(message, LOAD_REJECTED_CODE),
    )
}

fn plan_load(transaction: &mut ApplyTransaction<'_>, entry: &Entry, load: &LoadEntry) -> Result<LoadPlan, Error> {
    debug_assert_eq!(
        transaction.write.state().applied,
        transaction.write.writer().committed().applied,
        "a load must be the only entry in its transaction"
    );
    if let KeyLookup::Resolved(reply) = transaction.lookup_key(entry, load.key.as_ref())? {
        end_staging(transaction, entry, load)?;
        transaction.set_applied(entry);
        return Ok(LoadPlan::Resolved(reply));
    }
    let reply = match (find_rejection(transaction, load)?, load.form()) {
        (Some(message), _) => WriteReply::failed(message, LOAD_REJECTED_CODE),
        (None, LoadFormat::Cancel) => WriteReply::default(),
        (None, LoadFormat::Sql | LoadFormat::Tables) => return Ok(LoadPlan::RunScript),
        (None, LoadFormat::File | LoadFormat::Restore | LoadFormat::Boot) => {
            match transaction.participants.loads.generations() {
                Some(generations) => return Ok(LoadPlan::Replace(generations)),
                None => WriteReply::failed(LOAD_INCOMPLETE_MESSAGE, LOAD_REJECTED_CODE),
            }
        }
    };
    finish_load(transaction, entry, load, reply).map(LoadPlan::Resolved)
}

/// Returns the reason why `load` must not run, if there is one.
fn find_rejection(transaction: &ApplyTransaction<'_>, load: &LoadEntry) -> Result<Option<&'static str>, Error> {
    let state = transaction.write.state();
    let is_stale_undo = || {
        let undo = load.undo.as_ref();
        undo.is_some_and(|undo| settings::has_loaded_after(state, undo.planned_index))
    };
    Ok(match load.form() {
        // A restore requires an empty database. `clock_us`, the timestamp of the last write, is 0 only if nothing
        // has ever been written.
        LoadFormat::Restore if state.clock_us != 0 => Some(DATABASE_NOT_EMPTY_MESSAGE),
        LoadFormat::File | LoadFormat::Restore | LoadFormat::Sql | LoadFormat::Tables
            if find_staged_bytes(transaction.write.system_tables(), load.load_id)? != Some(load.bytes) =>
        {
            Some(LOAD_INCOMPLETE_MESSAGE)
        }
        LoadFormat::Boot if !transaction.participants.loads.is_single_node(state) => Some(NOT_SINGLE_NODE_MESSAGE),
        // Otherwise, two plans for the same entry could both put its rows back, with different IDs.
        LoadFormat::Tables if is_stale_undo() => Some(STALE_UNDO_MESSAGE),
        _ => None,
    })
}

fn run_script<'a>(
    mut transaction: ApplyTransaction<'a>,
    entry: &Entry,
    load: &LoadEntry,
) -> Result<(ApplyTransaction<'a>, WriteReply), Error> {
    let path = transaction.participants.loads.path(load.load_id);
    let file = File::open(&path).map_err(Error::io(format!("open {}", path.display())))?;
    let script = &mut file.take(load.bytes);
    let outcome = match load.form() {
        LoadFormat::Tables => transaction.write.run_restore_script(script, load.clock_us, load.seed)?,
        _ => transaction
            .write
            .run_script(script, load.clock_us, load.seed, load.counters.unwrap_or_default())?,
    };
    let executed = match outcome {
        ScriptOutcome::Done(executed) => executed,
        ScriptOutcome::RolledBack(executed) => {
            transaction = transaction.restart()?;
            executed
        }
    };
    transaction.write.state_mut().effect = executed.effect;
    let reply = finish_load(&mut transaction, entry, load, executed.reply)?;
    Ok((transaction, reply))
}

/// Marks the final entry of a load that does not replace the database as applied, and returns its complete `reply`.
fn finish_load(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    load: &LoadEntry,
    reply: WriteReply,
) -> Result<WriteReply, Error> {
    let reply = with_entry_index(reply, entry);
    // An abandoned or rejected load must not advance `clock_us`, because a later restore relies on a value of 0 to
    // recognize an empty database.
    if load.form() != LoadFormat::Cancel && reply.error.is_none() {
        advance_clock(&mut transaction.write, load.clock_us);
        if !reply.has_error() {
            settings::record_load(transaction.write.state_mut(), entry);
        }
    }
    end_staging(transaction, entry, load)?;
    transaction.store_key(entry, load.key.as_ref(), &reply)?;
    transaction.set_applied(entry);
    Ok(reply)
}

fn end_staging(transaction: &mut ApplyTransaction<'_>, entry: &Entry, load: &LoadEntry) -> Result<(), Error> {
    let loads = &mut transaction.participants.loads;
    loads.end(&mut transaction.write, entry.position.index, load.load_id)
}

/// Turns the staging file into the next generation of the database.
///
/// The replicated state as of this entry (applied index, keys, clock) is built in `transaction`, on the old database.
/// It is then copied to the new file, and the transaction is rolled back.
fn prepare_database<'a>(
    mut transaction: ApplyTransaction<'a>,
    entry: &Entry,
    load: &LoadEntry,
    generations: Arc<dyn Generations>,
) -> Result<LoadOutcome<'a>, Error> {
    // Close the staging file now, because it is about to become the database. With POSIX locks, closing the file
    // later would release the locks of every connection to that database.
    transaction.participants.loads.close_file(load.load_id)?;
    let path = transaction.participants.loads.path(load.load_id);
    if !path.is_file() {
        return Err(missing_file_error(entry, &path));
    }
    let write = &mut transaction.write;
    advance_clock(write, load.clock_us);
    if let Some(restore) = &load.restore {
        settings::record_restore(write.state_mut(), entry, restore);
    }
    settings::record_load(write.state_mut(), entry);
    write.system_tables_mut().delete_load(load.load_id)?;
    transaction.store_key(
        entry,
        load.key.as_ref(),
        &with_entry_index(WriteReply::default(), entry),
    )?;
    transaction.set_applied(entry);
    let clock_us = transaction.write.state().clock_us;

    let lock = LoadFilesLock::acquire();
    let pending = generations.begin()?;
    link_or_copy(&path, &pending, lock.is_in_use(&path))?;
    transaction.keys.write_windows(&mut transaction.write)?;
    let adopted = adopt(
        &pending.database(),
        transaction.write.state(),
        transaction.write.writer(),
    );
    transaction.rollback()?;
    match adopted {
        Ok(()) => Ok(LoadOutcome::Prepared(LoadedDatabase {
            generations,
            pending,
            clock_us,
            lock,
        })),
        Err(Error::InvalidDatabase(reason)) => Ok(LoadOutcome::InvalidFile(reason)),
        Err(error) => Err(error),
    }
}

/// Advances the database clock to the load's timestamp. The new value is derived from the last committed clock
/// value, so the result is the same even if running an SQL dump has already advanced the clock. The load must be
/// the only entry in its transaction.
fn advance_clock(write: &mut WriteTransaction<'_>, clock_us: i64) {
    write.state_mut().clock_us = clock::next_timestamp(write.writer().committed().clock_us, clock_us);
}

/// Returns the error for a load whose file was deleted or never existed on this node.
fn missing_file_error(entry: &Entry, path: &Path) -> Error {
    let message = format!(
        "staging file {} is missing: {BOOT_FILE_HINT}, or the file was deleted; this node must resync from another node",
        path.display()
    );
    Error::corrupt_content(format!("load entry {}", entry.position.index), message)
}
