//! Applies one entry within the open transaction. The result is the same whether Raft has committed the entry or the
//! leader is executing it ahead of the log.

use protocol::entry::{CommandAction, TransactionCommit};
use protocol::fault;
use protocol::request::{KeyOrigin, WriteReply, WriteRequest};
use sqlite::{AttemptOutcome, Error, RetryState, SavepointPolicy};

use crate::applier::{Applier, State};
use crate::entry::{Entry, EntryBody, EntryOutcome, EntryResult, with_entry_index};
use crate::hooks::MismatchCause;
use crate::idempotency::KeyLookup;

impl Applier {
    /// Applies an entry that Raft has committed within the current transaction, and compares its result with the
    /// leader's.
    pub(super) fn apply_committed_entry(
        &mut self,
        entry: &Entry,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        self.status.report_applying(entry.position.index);
        self.begin_result(entry);
        let outcome = self.apply_entry(entry, savepoint_policy, retry_state)?;
        if matches!(outcome, EntryOutcome::Dropped(_)) {
            self.results
                .add_mismatch(entry, self.database.writer.state(), MismatchCause::DroppedTransaction);
        }
        if !matches!(outcome, EntryOutcome::Retry(..)) {
            self.check_result(entry);
        }
        Ok(outcome)
    }

    /// Prepares for [`Self::check_result`]. Rows are hashed only if the leader has hashed them too, because hashing needs
    /// memory that an earlier release did not count when it accepted the entry.
    pub(super) fn begin_result(&mut self, entry: &Entry) {
        let writer = &mut self.database.writer;
        writer.finish_row_hash();
        if entry.leader_result().is_some_and(|result| result.row_hash.is_some()) {
            writer.start_row_hash();
        }
    }

    /// Returns the result of the entry that has just run.
    pub(super) fn finish_result(&mut self) -> EntryResult {
        let writer = &mut self.database.writer;
        EntryResult {
            effect_hash: writer.state().effect,
            row_hash: writer.finish_row_hash(),
        }
    }

    /// Compares the result of `entry`, which has just run, with the leader's.
    pub(super) fn check_result(&mut self, entry: &Entry) {
        let row_hash = self.database.writer.finish_row_hash();
        self.results.check(entry, self.database.writer.state(), row_hash);
    }

    /// Applies one entry within the current transaction.
    pub(super) fn apply_entry(
        &mut self,
        entry: &Entry,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        self.set_applied(entry);
        let reply = match &entry.body {
            EntryBody::Blank => {
                self.database.end_timeline(entry);
                WriteReply::default()
            }
            EntryBody::Membership(bytes) => {
                self.database.end_timeline(entry);
                let state = self.database.writer.state_mut();
                state.membership = bytes.clone();
                state.membership_at = Some(entry.position);
                WriteReply::default()
            }
            EntryBody::Command(command) => match &command.action {
                None | Some(CommandAction::RaiseVersion(_)) => WriteReply::default(),
                Some(CommandAction::Verify(_)) => {
                    self.hashes.record(self.database.writer.state());
                    WriteReply::default()
                }
                Some(CommandAction::Write(write)) => {
                    return self.apply_write(entry, write, savepoint_policy, retry_state);
                }
                Some(CommandAction::Settings(settings)) => self.database.initialize_settings(settings)?,
                Some(CommandAction::ChangeSettings(change)) => {
                    if change.resets_change_feed {
                        self.changes.append_reset(&self.database.writer, entry.position.index);
                    }
                    self.database.change_settings(entry, change)?
                }
                Some(CommandAction::Chunk(chunk)) => {
                    self.loads
                        .apply_chunk(&self.database.writer, entry.position.index, chunk)?
                }
                // Unreachable, because the final entry of a load is applied by `run_load` instead.
                Some(CommandAction::Load(_)) => WriteReply::default(),
                Some(CommandAction::Transaction(transaction)) => {
                    return self.apply_transaction(entry, transaction, retry_state);
                }
                Some(CommandAction::Abort(abort)) => return self.database.apply_abort(entry, abort),
            },
        };
        Ok(EntryOutcome::Applied(with_entry_index(reply, entry)))
    }

    fn apply_transaction(
        &mut self,
        entry: &Entry,
        transaction: &TransactionCommit,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        let is_leader = matches!(self.state, State::ExecutingAhead(_));
        fault!(IgnoreVerdict, let is_leader = true);
        if is_leader {
            return self.database.validate_transaction(entry, transaction, retry_state);
        }
        self.database.follow_verdict(entry, transaction, retry_state)
    }

    fn apply_write(
        &mut self,
        entry: &Entry,
        write: &WriteRequest,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        if let KeyLookup::Resolved(reply) = self.database.lookup_key(entry, write.key.as_ref())? {
            return Ok(EntryOutcome::Applied(reply));
        }
        let writer = &mut self.database.writer;
        self.database.keys.make_room(writer, write.key.as_ref())?;
        let attempt = writer.run(write, savepoint_policy, retry_state)?;
        let executed = match attempt {
            AttemptOutcome::Done(executed) => executed,
            AttemptOutcome::NeedsSavepoints => {
                return Ok(EntryOutcome::Retry(SavepointPolicy::Always, RetryState::default()));
            }
            AttemptOutcome::RolledBack(retry_state) => {
                return Ok(EntryOutcome::Retry(SavepointPolicy::Always, retry_state));
            }
        };
        writer.state_mut().effect = executed.effect;
        let reply = with_entry_index(executed.reply, entry);
        // The reply to a client key is replicated state, so it must be the same on every node (invariant D3).
        let origin = write.key.as_ref().and_then(|key| key.origin.as_ref());
        let summary = (executed.has_node_local_rows && matches!(origin, Some(KeyOrigin::Client(_))))
            .then(|| reply.without_results("its results differ between nodes and are not stored for a retry"));
        self.database
            .store_key(entry, write.key.as_ref(), summary.as_ref().unwrap_or(&reply))?;
        Ok(EntryOutcome::Applied(reply))
    }

    /// Advances the applied position and the cluster version to `entry` within the current transaction. Panics unless
    /// `entry` directly follows the last applied entry.
    pub(super) fn set_applied(&mut self, entry: &Entry) {
        let index = entry.position.index;
        self.changes.collect(&self.database.writer, index);
        let state = self.database.writer.state_mut();
        if let Some(applied) = state.applied {
            assert!(
                index == applied.index + 1 && entry.position.term >= applied.term,
                "entry {index} of term {} does not follow the last applied entry {} of term {}",
                entry.position.term,
                applied.index,
                applied.term
            );
        }
        state.applied = Some(entry.position);
        if let EntryBody::Command(command) = &entry.body {
            let Ok(version) = command.cluster_version() else {
                unreachable!("entry {index} was decoded although its version is unsupported")
            };
            state.version = state.version.max(version);
        }
    }
}
