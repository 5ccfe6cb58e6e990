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

use std::slice;

use protocol::entry::{ClusterSettings, CommandAction};
use protocol::error::SqlError;
use protocol::fault;
use protocol::request::WriteReply;
use sqlite::{Error, Finality, RetryState, SavepointPolicy, reply_bytes};
use tokio::time::Instant;

use crate::applier::{Applier, REPLIES_BYTES_MAX, SqliteCommitResult, State};
use crate::entry::{Entry, EntryOutcome, as_load, as_write, runs_outside_transaction, with_entry_index};
use crate::hooks::MismatchCause;
use crate::idempotency::KeyLookup;
use crate::replica::ReplicaDatabase;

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
        let applied = match self.apply_entries(batch, replies) {
            Ok(()) => self.advance_checkpoint(),
            Err(error) => {
                // Keep only the replies of entries that committed before the failure.
                let through = self.applied().position;
                let done = batch.iter().take_while(|entry| Some(entry.position) <= through);
                replies.truncate(done.count());
                self.recover_from(&error).and(Err(error))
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

    /// Returns to the last published commit after applying entries has failed with `error`.
    fn recover_from(&mut self, error: &Error) -> Result<(), Error> {
        if self.is_stopped() {
            return Ok(());
        }
        // A commit is pending if it could not be published.
        self.state = State::Discarding;
        // After any other error, the node stops or replaces the database, which may be too corrupt to roll back.
        if !error.is_retryable() && !matches!(error, Error::Interrupted) {
            return Ok(());
        }
        match self.undo_transaction() {
            // The rollback is repeated before the next batch, unless a resync replaces the database first.
            Err(error) if error.is_retryable() || error.is_unreadable() => Ok(()),
            result => result,
        }
    }

    fn apply_entries(&mut self, batch: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
        let mut rest = batch;
        let mut bytes = 0;
        while let Some(first) = rest.first()
            && bytes < REPLIES_BYTES_MAX
        {
            let missing_extension = self.database.writer.options().extensions.check_none_missing().err();
            // While this node is missing an extension that the cluster has enabled, entries that access user data have
            // to wait, but other entries (such as a settings change that disables the extension) can proceed. Entries
            // are therefore checked one at a time.
            let count_max = if missing_extension.is_some() { 1 } else { rest.len() };
            if let Some(missing_extension) = missing_extension
                && first.runs_client_sql()
            {
                return Err(missing_extension);
            }
            // After a crash, the crash guard limits the batch size and blocks any entry that keeps crashing the
            // process.
            let admitted_count = match &self.crash_guard {
                Some(guard) => guard.allowed_batch_len(first.position.index, count_max)?,
                None => count_max,
            };
            if runs_outside_transaction(first) {
                replies.push(self.apply_outside_transaction(first)?);
                rest = &rest[1..];
                continue;
            }
            let shared = rest[..admitted_count]
                .iter()
                .take_while(|entry| !runs_outside_transaction(entry));
            let shared_count = shared.count();
            let applied_count = self.apply_in_shared_transaction(&rest[..shared_count], replies)?;
            bytes += replies[replies.len() - applied_count..]
                .iter()
                .map(reply_bytes)
                .sum::<usize>();
            rest = &rest[applied_count..];
        }
        Ok(())
    }

    /// Applies a prefix of `entries`, in one transaction if possible, and returns the length of that prefix.
    fn apply_in_shared_transaction(
        &mut self,
        entries: &[Entry],
        replies: &mut Vec<WriteReply>,
    ) -> Result<usize, Error> {
        debug_assert!(
            !entries.iter().any(runs_outside_transaction),
            "an entry needs its own transaction"
        );
        let replies_start = replies.len();
        let mut bytes = 0;
        self.record_in_crash_guard(entries);
        self.begin_transaction(Finality::Committed)?;
        for (earlier_count, entry) in entries.iter().enumerate() {
            match self.apply_committed_entry(entry, SavepointPolicy::AsNeeded, RetryState::default())? {
                EntryOutcome::Applied(reply) | EntryOutcome::Decided(reply, _) | EntryOutcome::Dropped(reply) => {
                    self.hashes.record_if_due(self.database.writer.state());
                    bytes += reply_bytes(&reply);
                    replies.push(reply);
                }
                EntryOutcome::Retry(savepoint_policy, retry_state) => {
                    // The rollback also discards the earlier entries of this transaction. Reapply and commit those
                    // entries one by one, so that another rollback by the current entry cannot discard them again.
                    self.undo_transaction()?;
                    replies.truncate(replies_start);
                    for earlier in &entries[..earlier_count] {
                        replies.push(self.apply_in_own_transaction(
                            earlier,
                            SavepointPolicy::Always,
                            RetryState::default(),
                        )?);
                    }
                    replies.push(self.apply_in_own_transaction(entry, savepoint_policy, retry_state)?);
                    return Ok(earlier_count + 1);
                }
            }
            if bytes >= REPLIES_BYTES_MAX || self.database.writer.needs_own_transaction() {
                return self.commit_shared_transaction(&entries[..=earlier_count], replies_start, replies);
            }
        }
        self.commit_shared_transaction(entries, replies_start, replies)
    }

    fn commit_shared_transaction(
        &mut self,
        entries: &[Entry],
        replies_start: usize,
        replies: &mut Vec<WriteReply>,
    ) -> Result<usize, Error> {
        debug_assert_eq!(
            replies.len(),
            replies_start + entries.len(),
            "every entry needs one reply"
        );
        let committed = self.commit()?;
        fault!(DeferredForeignKey, let committed = self.fail_whole_batch(committed, entries, replies)?);
        if matches!(committed, SqliteCommitResult::Committed) {
            return Ok(entries.len());
        }
        // Something failed only at commit time, e.g. a virtual table. Commit the entries separately to find out which
        // entry is responsible.
        self.undo_transaction()?;
        replies.truncate(replies_start);
        for entry in entries {
            replies.push(self.apply_in_own_transaction(entry, SavepointPolicy::Always, RetryState::default())?);
        }
        Ok(entries.len())
    }

    /// Fault injection for the simulator: treats a failed commit as a failure of every entry in the batch instead of
    /// retrying them separately. The replies to `entries` must be at the end of `replies`.
    #[cfg(all(debug_assertions, feature = "mutations"))]
    fn fail_whole_batch(
        &mut self,
        outcome: SqliteCommitResult,
        entries: &[Entry],
        replies: &mut Vec<WriteReply>,
    ) -> Result<SqliteCommitResult, Error> {
        let SqliteCommitResult::Failed(error) = outcome else {
            return Ok(outcome);
        };
        replies.truncate(replies.len() - entries.len());
        for entry in entries {
            replies.push(self.apply_as_failed(entry, error.clone())?);
        }
        Ok(SqliteCommitResult::Committed)
    }

    /// Applies one entry in its own transaction, retrying until it commits.
    fn apply_in_own_transaction(
        &mut self,
        entry: &Entry,
        mut savepoint_policy: SavepointPolicy,
        mut retry_state: RetryState,
    ) -> Result<WriteReply, Error> {
        self.record_in_crash_guard(slice::from_ref(entry));
        self.begin_transaction(Finality::Committed)?;
        loop {
            match self.apply_committed_entry(entry, savepoint_policy, retry_state)? {
                EntryOutcome::Applied(reply) | EntryOutcome::Decided(reply, _) | EntryOutcome::Dropped(reply) => {
                    return self.commit_entry(entry, reply);
                }
                EntryOutcome::Retry(next, next_state) => {
                    savepoint_policy = next;
                    retry_state = next_state;
                }
            }
            self.restart_transaction()?;
        }
    }

    /// Marks an entry as applied after its transaction failed to commit. The entry has no effect.
    fn apply_as_failed(&mut self, entry: &Entry, error: SqlError) -> Result<WriteReply, Error> {
        self.restart_transaction()?;
        self.begin_result(entry);
        self.set_applied(entry);
        let reply = match entry.action() {
            // The leader proposes a verdict only if its own commit has succeeded.
            Some(CommandAction::Transaction(transaction)) if entry.verdict().is_some() => {
                self.results
                    .add_mismatch(entry, self.database.writer.state(), MismatchCause::DroppedTransaction);
                self.database.writer.state_mut().advance_clock(transaction.clock_us);
                let executed = self.database.writer.make_unreproduced_result();
                self.database.finish_transaction(entry, transaction, executed)?
            }
            _ => with_entry_index(WriteReply::from(error), entry),
        };
        self.check_result(entry);
        match self.commit()? {
            SqliteCommitResult::Committed => Ok(reply),
            SqliteCommitResult::Failed(error) => Err(Error::NodeFailure {
                what: format!("commit entry {}", entry.position.index),
                message: error.message,
            }),
        }
    }

    /// Applies an entry that cannot share a transaction: a load, a settings change that affects the connection, or a
    /// write such as VACUUM. A VACUUM commits before the new applied index is stored, so a crash in between makes the
    /// VACUUM run twice, which is harmless.
    fn apply_outside_transaction(&mut self, entry: &Entry) -> Result<WriteReply, Error> {
        self.record_in_crash_guard(slice::from_ref(entry));
        self.status.report_applying(entry.position.index);
        if let Some(load) = as_load(entry) {
            return self.apply_load(entry, load);
        }
        let Some(write) = as_write(entry) else {
            // Once capture is off, startup no longer notices that earlier changes are missing.
            self.changes.flush()?;
            let reply = self.apply_in_own_transaction(entry, SavepointPolicy::AsNeeded, RetryState::default())?;
            self.reconfigure_connection()?;
            return Ok(reply);
        };
        // The key lookup uses a transaction, which must end before the statement can run.
        self.begin_transaction(Finality::Committed)?;
        let lookup = self.database.lookup_key(entry, write.key.as_ref())?;
        self.undo_transaction()?;
        let reply = match lookup {
            KeyLookup::Resolved(_) => {
                return self.apply_in_own_transaction(entry, SavepointPolicy::AsNeeded, RetryState::default());
            }
            KeyLookup::New => {
                let executed = self.database.writer.run_outside_transaction(write)?;
                self.status.report_vacuum(write);
                self.checkpoints.record_vacuum(self.database.writer.wal().position());
                self.begin_transaction(Finality::Committed)?;
                self.database.writer.state_mut().effect = executed.effect;
                with_entry_index(executed.reply, entry)
            }
        };
        self.database.store_key(entry, write.key.as_ref(), &reply)?;
        self.set_applied(entry);
        self.commit_entry(entry, reply)
    }

    /// Makes the connection match the cluster settings that the last entry has committed.
    fn reconfigure_connection(&mut self) -> Result<(), Error> {
        let settings = ClusterSettings::decode_stored(&self.database.writer.committed().settings);
        // The next entry must run on a connection that has loaded exactly the enabled extensions.
        let loaded = self.database.writer.options().extensions.enabled();
        if !self.database.writer.captures_changes() {
            self.changes.record_start(&self.database.writer);
        }
        if settings.as_ref().is_some_and(|settings| settings.extensions != loaded) {
            // Reopening fsyncs the WAL; see `make_durable`.
            self.changes.flush()?;
            self.reopen_database(ReplicaDatabase::reopen)?;
        }
        let writer = &mut self.database.writer;
        writer.set_change_capture(settings.is_some_and(|settings| settings.captures_changes));
        self.changes.resume(writer);
        self.status.report_applied(&self.database);
        Ok(())
    }

    /// Commits a transaction that contains only `entry`.
    pub(super) fn commit_entry(&mut self, entry: &Entry, reply: WriteReply) -> Result<WriteReply, Error> {
        debug_assert_eq!(
            self.last_executed(),
            Some(entry.position),
            "an entry must commit together with its index (D2)"
        );
        match self.commit()? {
            SqliteCommitResult::Committed => Ok(reply),
            SqliteCommitResult::Failed(error) => self.apply_as_failed(entry, error),
        }
    }

    /// Records in the crash guard that `entries` are about to be applied.
    fn record_in_crash_guard(&self, entries: &[Entry]) {
        if let Some(guard) = &self.crash_guard
            && let [first, ..] = entries
            && let [.., last] = entries
        {
            guard.begin_batch(first.position.index, last.position.index);
        }
    }
}
