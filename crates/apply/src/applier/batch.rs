//! Applies a batch of committed entries, in one SQLite transaction if possible.
//!
//! Sharing a transaction amortizes the cost of the commit, but it must not be observable, because replicas batch the
//! same entries differently. For example, suppose that entries 7, 8 and 9 form a batch and entry 8 fires a trigger that
//! calls `RAISE(ROLLBACK)`. SQLite rolls back the whole transaction, including entry 7. The [`Applier`] therefore
//! reapplies entries 7 and 8 in separate transactions, and then continues with entry 9.
//!
//! ```text
//!  batch ──► begin ──► entry, entry, entry … ──► commit ──► replies
//!                        │ needs a rollback
//!                        ▼
//!                     rollback ──► reapply each entry so far in its own transaction
//! ```
//!
//! An entry whose result differs from the logged one also ends its transaction; see [`crate::result_check`].

use std::slice;

use protocol::entry::{ClusterSettings, LoadEntry};
use protocol::error::SqlError;
use protocol::fault;
use protocol::request::WriteReply;
use sqlite::write::vacuum;
use sqlite::write::vacuum::VacuumRequest;
use sqlite::{Error, RetryState, SavepointPolicy, reply_bytes};
use tokio::time::Instant;
use tracing::warn;

use crate::applier::Applier;
use crate::entry::{Entry, EntryOutcome, as_load, as_write, runs_outside_transaction, with_entry_index};
use crate::idempotency::KeyLookup;
use crate::participants::Participants;
use crate::publisher::Publication;
use crate::replica::ReplicaDatabase;
use crate::result_check::DifferencePolicy;
use crate::transaction::entry::{apply_committed_entry, record_vacuum, skip_failed_entry};
use crate::transaction::load::{LoadOutcome, LoadedDatabase, apply_committed_load, reject_load};
use crate::transaction::{ApplyTransaction, REPLIES_BYTES_MAX};

impl Applier {
    /// Applies `batch`, which must directly follow the last published entry, and returns one reply per entry. Any
    /// pending commits are discarded first.
    ///
    /// On return, the entries are committed in SQLite but not necessarily fsynced. They are still durable, because they
    /// can be reapplied from the Raft log. This method can block on disk I/O, e.g. for a page cache miss or a
    /// checkpoint.
    ///
    /// # Errors
    ///
    /// Any error is a failure of this node, which must stop applying. Entries before the failing entry may have been
    /// applied. To get their replies after running out of disk space or memory, use [`Self::apply_prefix`].
    ///
    /// # Panics
    ///
    /// If `batch` does not follow the last applied entry. Continuing would lose an entry, apply it twice, or let the
    /// database contradict the log.
    pub fn apply(&mut self, batch: &[Entry]) -> Result<Vec<WriteReply>, Error> {
        let mut replies = Vec::with_capacity(batch.len());
        while replies.len() < batch.len() {
            let mut prefix_replies = Vec::new();
            self.apply_prefix(&batch[replies.len()..], &mut prefix_replies)?;
            replies.append(&mut prefix_replies);
        }
        Ok(replies)
    }

    /// Like [`Self::apply`], but may apply only a prefix of `batch`: stops once the total size of the replies reaches
    /// `REPLIES_BYTES_MAX`. The replies are appended to `replies`, which must be empty.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`]. If [`Error::is_retryable`] is true, `replies` covers the entries that were applied. The
    /// remaining entries had no effect and can be retried.
    ///
    /// # Panics
    ///
    /// See [`Self::apply`].
    pub fn apply_prefix(&mut self, batch: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
        debug_assert!(replies.is_empty(), "the replies must line up with the batch");
        #[cfg(all(debug_assertions, feature = "mutations"))]
        crate::batch_listener::notify_batch_listener(batch);
        self.discard_pending_commits()?;
        self.publisher.take_failure().map_or(Ok(()), Err)?;
        self.checkpoints.is_executing_ahead = false;
        let started_at = Instant::now();
        let applied = match apply_entries(self, batch, replies) {
            Ok(()) => self.advance_checkpoint(),
            Err(error) => {
                // Keep only the replies of entries that committed before the failure.
                replies.truncate(count_applied(self, batch));
                recover_from(self, &error).and(Err(error))
            }
        };
        self.status.report_apply_time(started_at);
        if applied.is_err()
            && let Some(guard) = &self.crash_guard
        {
            guard.on_batch_failed();
        }
        applied
    }
}

/// Returns to the last published commit after applying entries has failed with `error`.
fn recover_from(applier: &mut Applier, error: &Error) -> Result<(), Error> {
    if applier.is_stopped() {
        return Ok(());
    }
    // A commit is pending if it could not be published.
    applier.participants.require_discard();
    // After any other error, the node stops or replaces the database, which may be too corrupt to roll back.
    if !error.is_retryable() && !matches!(error, Error::Interrupted) {
        return Ok(());
    }
    match applier.undo_transaction() {
        // The rollback is repeated before the next batch, unless a resync replaces the database first.
        Err(error) if error.is_retryable() || error.is_unreadable() => Ok(()),
        result => result,
    }
}

/// Applies a prefix of `batch`. An entry whose result differs from the logged one gets a second try.
fn apply_entries(applier: &mut Applier, batch: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
    // The offset in `batch` of the entry whose first try has failed.
    let mut differing = None;
    let mut bytes = 0;
    while replies.len() < batch.len() && bytes < REPLIES_BYTES_MAX {
        let start = replies.len();
        if differing.take_if(|offset| *offset == start).is_some() {
            retry_on_new_connection(applier, &batch[start], replies)?;
        } else {
            match apply_next_entries(applier, &batch[start..differing.unwrap_or(batch.len())], replies) {
                Err(Error::DifferentResult { index })
                    if applier.participants.results.policy != DifferencePolicy::Refuse =>
                {
                    applier.undo_transaction()?;
                    replies.truncate(count_applied(applier, batch));
                    differing = batch.iter().position(|entry| entry.position.index == index);
                }
                applied => applied?,
            }
        }
        bytes += replies[start..].iter().map(reply_bytes).sum::<usize>();
    }
    Ok(())
}

/// Returns how many entries at the start of `batch` have been published.
fn count_applied(applier: &Applier, batch: &[Entry]) -> usize {
    let through = applier.applied().position;
    batch.iter().take_while(|entry| Some(entry.position) <= through).count()
}

/// Reopens the write connection, and applies `entry`, which has had another result than the logged one.
fn retry_on_new_connection(applier: &mut Applier, entry: &Entry, replies: &mut Vec<WriteReply>) -> Result<(), Error> {
    applier.database.replace_connection()?;
    fault!(
        PublishBeforeComparing,
        return publish_despite_difference(applier, entry, replies)
    );
    apply_next_entries(applier, slice::from_ref(entry), replies)?;
    applier.retried_entries.inc();
    warn!(
        index = entry.position.index,
        "log entry had the leader's result only on a new connection; please report this as a bug"
    );
    Ok(())
}

/// Fault injection for the simulator: reports that `entry` has another result only after publishing that result.
#[cfg(all(debug_assertions, feature = "mutations"))]
fn publish_despite_difference(
    applier: &mut Applier,
    entry: &Entry,
    replies: &mut Vec<WriteReply>,
) -> Result<(), Error> {
    let difference = match apply_next_entries(applier, slice::from_ref(entry), replies) {
        Err(difference @ Error::DifferentResult { .. }) => difference,
        result => return result,
    };
    applier.undo_transaction()?;
    let keep_result = DifferencePolicy::OverrideThrough(entry.position);
    let policy = std::mem::replace(&mut applier.participants.results.policy, keep_result);
    let applied = apply_next_entries(applier, slice::from_ref(entry), replies);
    applier.participants.results.policy = policy;
    applied.and(Err(difference))
}

/// Applies at least the first of `entries`, and any further entries that can share its transaction.
fn apply_next_entries(applier: &mut Applier, entries: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
    let first = &entries[0];
    let missing_extension = applier.database.writer.options().extensions.check_none_missing().err();
    // While this node is missing an extension that the cluster has enabled, entries that access user data have to
    // wait, but other entries (such as a settings change that disables the extension) can proceed. Entries are
    // therefore checked one at a time.
    let count_max = if missing_extension.is_some() { 1 } else { entries.len() };
    if let Some(missing_extension) = missing_extension
        && first.runs_client_sql()
    {
        return Err(missing_extension);
    }
    // After a crash, the crash guard limits the batch size and blocks any entry that keeps crashing the process.
    let admitted_count = match &applier.crash_guard {
        Some(guard) => guard.allowed_batch_len(first.position.index, count_max)?,
        None => count_max,
    };
    if runs_outside_transaction(first) {
        replies.push(apply_outside_transaction(applier, first)?);
        return Ok(());
    }
    let shared_count = count_shareable(&entries[..admitted_count]);
    apply_in_shared_transaction(applier, &entries[..shared_count], replies)
}

/// Returns how many entries at the start of `entries` can share a transaction.
fn count_shareable(entries: &[Entry]) -> usize {
    // The leader logs no result if SQLite has rejected its commit. One of those entries will be skipped, so a later
    // entry would have another result if it ran before that is decided.
    let mut may_be_rejected = false;
    for (count, entry) in entries.iter().enumerate() {
        let is_compared = entry.leader_result().is_some();
        if runs_outside_transaction(entry) || may_be_rejected && is_compared {
            return count;
        }
        may_be_rejected |= entry.runs_client_sql() && !is_compared;
    }
    entries.len()
}

/// Applies a prefix of `entries`, in one transaction if possible.
fn apply_in_shared_transaction(
    applier: &mut Applier,
    entries: &[Entry],
    replies: &mut Vec<WriteReply>,
) -> Result<(), Error> {
    debug_assert!(
        !entries.iter().any(runs_outside_transaction),
        "an entry needs its own transaction"
    );
    let replies_start = replies.len();
    let mut bytes = 0;
    record_in_crash_guard(applier, entries);
    let mut transaction = begin_transaction(applier)?;
    for (earlier_count, entry) in entries.iter().enumerate() {
        match apply_committed_entry(
            &mut transaction,
            entry,
            SavepointPolicy::AsNeeded,
            RetryState::default(),
        )? {
            EntryOutcome::Applied(reply) | EntryOutcome::Decided(reply, _) | EntryOutcome::Dropped(reply) => {
                bytes += reply_bytes(&reply);
                replies.push(reply);
            }
            EntryOutcome::Retry(savepoint_policy, retry_state) => {
                // The rollback also discards the earlier entries of this transaction. Reapply and commit those
                // entries one by one, so that another rollback by the current entry cannot discard them again.
                transaction.rollback()?;
                replies.truncate(replies_start);
                apply_separately(applier, &entries[..earlier_count], replies)?;
                replies.push(apply_in_own_transaction(applier, entry, savepoint_policy, retry_state)?);
                return Ok(());
            }
        }
        if bytes >= REPLIES_BYTES_MAX || transaction.must_commit() {
            break;
        }
    }
    let executed = &entries[..replies.len() - replies_start];
    let committed = transaction.commit()?;
    if let Ok(publication) = &committed {
        return publish(applier, publication);
    }
    // Something failed only at commit time, e.g. a virtual table. Commit the entries separately to find out which entry
    // is responsible.
    applier.undo_transaction()?;
    replies.truncate(replies_start);
    fault!(
        DeferredForeignKey,
        if let Err(error) = &committed {
            return fail_whole_batch(applier, executed, error, replies);
        }
    );
    apply_separately(applier, executed, replies)
}

/// Fault injection for the simulator: treats a failed commit as a failure of every entry in the batch instead of
/// retrying them separately.
#[cfg(all(debug_assertions, feature = "mutations"))]
fn fail_whole_batch(
    applier: &mut Applier,
    entries: &[Entry],
    error: &SqlError,
    replies: &mut Vec<WriteReply>,
) -> Result<(), Error> {
    for entry in entries {
        replies.push(apply_as_failed(applier, entry, error.clone())?);
    }
    Ok(())
}

/// Applies each of `entries` in its own transaction, after their shared transaction has been rolled back.
fn apply_separately(applier: &mut Applier, entries: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
    for entry in entries {
        replies.push(apply_in_own_transaction(
            applier,
            entry,
            SavepointPolicy::Always,
            RetryState::default(),
        )?);
    }
    Ok(())
}

/// Applies one entry in its own transaction, retrying until it commits.
fn apply_in_own_transaction(
    applier: &mut Applier,
    entry: &Entry,
    mut savepoint_policy: SavepointPolicy,
    mut retry_state: RetryState,
) -> Result<WriteReply, Error> {
    record_in_crash_guard(applier, slice::from_ref(entry));
    let mut transaction = begin_transaction(applier)?;
    loop {
        match apply_committed_entry(&mut transaction, entry, savepoint_policy, retry_state)? {
            EntryOutcome::Applied(reply) | EntryOutcome::Decided(reply, _) | EntryOutcome::Dropped(reply) => {
                let committed = transaction.commit()?;
                return publish_entry(applier, entry, reply, committed);
            }
            EntryOutcome::Retry(next_policy, next_state) => {
                savepoint_policy = next_policy;
                retry_state = next_state;
            }
        }
        transaction = transaction.restart()?;
    }
}

/// Marks an entry as applied after its transaction failed to commit. The entry has no effect.
fn apply_as_failed(applier: &mut Applier, entry: &Entry, error: SqlError) -> Result<WriteReply, Error> {
    let mut transaction = begin_transaction(applier)?;
    let reply = skip_failed_entry(&mut transaction, entry, error)?;
    let publication = transaction.commit()?.map_err(|error| Error::NodeFailure {
        what: format!("commit entry {}", entry.position.index),
        message: error.message,
    })?;
    publish(applier, &publication)?;
    Ok(reply)
}

/// Applies an entry that cannot share a transaction: a load, a VACUUM, or a settings change that affects the
/// connection.
fn apply_outside_transaction(applier: &mut Applier, entry: &Entry) -> Result<WriteReply, Error> {
    record_in_crash_guard(applier, slice::from_ref(entry));
    applier.status.report_applying(entry.position.index);
    if let Some(load) = as_load(entry) {
        return apply_load(applier, entry, load);
    }
    if let Some(vacuum) = as_write(entry).and_then(VacuumRequest::recognize) {
        return apply_vacuum(applier, entry, vacuum);
    }
    // Once capture is off, startup no longer notices that earlier changes are missing.
    applier.participants.changes.flush()?;
    let reply = apply_in_own_transaction(applier, entry, SavepointPolicy::AsNeeded, RetryState::default())?;
    reconfigure_connection(applier)?;
    Ok(reply)
}

/// Applies a VACUUM. It commits before the new applied index is stored, so a crash in between makes it run twice, which
/// is harmless.
fn apply_vacuum(applier: &mut Applier, entry: &Entry, vacuum: VacuumRequest<'_>) -> Result<WriteReply, Error> {
    let request = vacuum.request();
    // The key lookup uses a transaction, which must end before the statement can run.
    let mut transaction = begin_transaction(applier)?;
    let lookup = transaction.lookup_key(entry, request.key.as_ref())?;
    transaction.rollback()?;
    if let KeyLookup::Resolved(_) = lookup {
        return apply_in_own_transaction(applier, entry, SavepointPolicy::AsNeeded, RetryState::default());
    }
    let executed = vacuum::run_vacuum(&mut applier.database.writer, vacuum)?;
    applier.status.report_vacuum(request);
    applier
        .checkpoints
        .record_vacuum(applier.database.writer.wal().position());
    let mut transaction = begin_transaction(applier)?;
    let reply = record_vacuum(&mut transaction, entry, request.key.as_ref(), executed)?;
    let committed = transaction.commit()?;
    publish_entry(applier, entry, reply, committed)
}

/// Applies the final entry of a load.
fn apply_load(applier: &mut Applier, entry: &Entry, load: &LoadEntry) -> Result<WriteReply, Error> {
    applier
        .participants
        .loads
        .entries
        .record_final_entry(load, entry.position.index);
    let (transaction, reply) = match apply_committed_load(begin_transaction(applier)?, entry, load)? {
        LoadOutcome::InTransaction(transaction, reply) => (transaction, reply),
        LoadOutcome::InvalidFile(reason) => {
            let mut transaction = begin_transaction(applier)?;
            let reply = reject_load(&mut transaction, entry, load, reason)?;
            (transaction, reply)
        }
        LoadOutcome::Prepared(loaded) => {
            install_loaded_database(applier, entry, load, loaded)?;
            return Ok(with_entry_index(WriteReply::default(), entry));
        }
    };
    let committed = transaction.commit()?;
    publish_entry(applier, entry, reply, committed)
}

/// Replaces the database with the file of `load`, and resets the change feed.
fn install_loaded_database(
    applier: &mut Applier,
    entry: &Entry,
    load: &LoadEntry,
    loaded: LoadedDatabase,
) -> Result<(), Error> {
    let LoadedDatabase {
        generations,
        pending,
        clock_us,
        lock: _lock,
    } = loaded;
    let index = entry.position.index;
    applier
        .participants
        .changes
        .prepare_reset(&applier.database.writer, index, clock_us);
    applier.replace_database(|| generations.switch(pending))?;
    let writer = &applier.database.writer;
    let Participants { changes, loads, .. } = &mut applier.participants;
    if writer.captures_changes()
        && let Some(reset) = changes.commit(index)
    {
        reset.publish();
    }
    loads.remove_file(load.load_id).map_err(Error::into_fatal)
}

/// Makes the connection match the cluster settings that the last entry has committed.
fn reconfigure_connection(applier: &mut Applier) -> Result<(), Error> {
    let settings = ClusterSettings::decode_stored(&applier.database.writer.committed().settings);
    // The next entry must run on a connection that has loaded exactly the enabled extensions.
    let loaded = applier.database.writer.options().extensions.enabled();
    if !applier.database.writer.captures_changes() {
        applier.participants.changes.record_start(&applier.database.writer);
    }
    if settings.as_ref().is_some_and(|settings| settings.extensions != loaded) {
        // Reopening fsyncs the WAL; see `make_durable`.
        applier.participants.changes.flush()?;
        // A node that finds a corrupt page now can still resync, whereas a failure to reopen stops it. No error is
        // retryable, because the entry has already committed.
        applier.database.check_can_reopen().map_err(Error::into_fatal)?;
        applier.reopen_database(ReplicaDatabase::reopen)?;
    }
    let writer = &mut applier.database.writer;
    writer.set_captured_tables(settings.and_then(|settings| settings.find_captured_tables()));
    applier.participants.changes.resume(writer);
    applier.status.report_applied(&applier.database);
    Ok(())
}

/// Begins a transaction for entries that Raft has committed.
fn begin_transaction(applier: &mut Applier) -> Result<ApplyTransaction<'_>, Error> {
    debug_assert!(
        !applier.has_pending_commits(),
        "committed entries must not run on top of pending commits (D14)"
    );
    let ReplicaDatabase { writer, keys } = &mut applier.database;
    ApplyTransaction::begin(writer, keys, &mut applier.participants, &applier.status)
}

/// Publishes the commit of a transaction that contains only `entry`, and returns `reply`. If SQLite has rejected that
/// commit, the entry fails instead.
fn publish_entry(
    applier: &mut Applier,
    entry: &Entry,
    reply: WriteReply,
    committed: Result<Publication, SqlError>,
) -> Result<WriteReply, Error> {
    let publication = match committed {
        Ok(publication) => publication,
        Err(error) => return apply_as_failed(applier, entry, error),
    };
    debug_assert_eq!(
        publication.commit.state().applied,
        Some(entry.position),
        "an entry must commit together with its index (D2)"
    );
    publish(applier, &publication)?;
    Ok(reply)
}

fn publish(applier: &mut Applier, publication: &Publication) -> Result<(), Error> {
    applier.publisher.publish(publication)?;
    applier.status.report_applied(&applier.database);
    Ok(())
}

/// Records in the crash guard that `entries` are about to be applied.
fn record_in_crash_guard(applier: &Applier, entries: &[Entry]) {
    if let Some(guard) = &applier.crash_guard
        && let [first, ..] = entries
        && let [.., last] = entries
    {
        guard.begin_batch(first.position.index, last.position.index);
    }
}
