//! Applies the commit or abort of an interactive transaction.
//!
//! The `Transaction` entry (the commit) and the `Abort` entry both carry the transaction's idempotency key, so
//! whichever comes first in the log decides the outcome. For example, if the response to a COMMIT is lost, an abort
//! with the same key either returns the stored result of the COMMIT or guarantees that the COMMIT never takes effect.
//!
//! ```text
//!  Transaction ──► key stored? ──yes──► return the stored outcome
//!                      │ no
//!                      ▼
//!          validate (leader), or follow the verdict ──► committed, or a conflict with no effect
//!
//!  Abort ────────► key stored? ──yes──► return the stored outcome
//!                      │ no
//!                      └──► aborted: a later COMMIT with this key has no effect
//! ```

use protocol::entry::{AbortTransaction, TransactionCommit};
use protocol::request::{ABORTED_CODE, IdempotencyKey, WriteReply};
use sqlite::{Error, ExecutedEntry, ReplayOutcome, RetryState, SavepointPolicy, ValidationOutcome};

use crate::entry::{Entry, EntryOutcome, with_entry_index};
use crate::idempotency::KeyLookup;
use crate::replica::ReplicaDatabase;

const ABORTED_MESSAGE: &str = "the transaction was aborted before its COMMIT and had no effect";

impl ReplicaDatabase {
    /// Decides whether an interactive transaction commits, by replaying it within the current SQLite transaction.
    pub(crate) fn validate_transaction(
        &mut self,
        entry: &Entry,
        transaction: &TransactionCommit,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        if let KeyLookup::Resolved(reply) = self.lookup_key(entry, transaction.key.as_ref())? {
            return Ok(EntryOutcome::Applied(reply));
        }
        self.keys.make_room(&self.writer, transaction.key.as_ref())?;
        let is_unchanged = self.writer.state().content_id() == transaction.base;
        match self
            .writer
            .validate_transaction(transaction, is_unchanged, retry_state)?
        {
            ValidationOutcome::Decided(executed, verdict) => {
                let reply = self.finish_transaction(entry, transaction, executed)?;
                Ok(EntryOutcome::Decided(reply, verdict))
            }
            ValidationOutcome::RolledBack(retry_state) => Ok(EntryOutcome::Retry(SavepointPolicy::Always, retry_state)),
        }
    }

    /// Applies an interactive transaction as the leader has decided.
    pub(crate) fn follow_verdict(
        &mut self,
        entry: &Entry,
        transaction: &TransactionCommit,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        // The leader records a verdict exactly if the key is new. Otherwise, the two nodes store different keys.
        let outcome = match (self.lookup_key(entry, transaction.key.as_ref())?, entry.verdict()) {
            (KeyLookup::New, Some(verdict)) => {
                self.keys.make_room(&self.writer, transaction.key.as_ref())?;
                self.writer.apply_verdict(transaction, verdict, retry_state)?
            }
            (KeyLookup::New, None) => ReplayOutcome::NotReproduced(self.writer.make_unreproduced_result()),
            (KeyLookup::Resolved(reply), Some(_)) => return Ok(EntryOutcome::Dropped(reply)),
            (KeyLookup::Resolved(reply), None) => return Ok(EntryOutcome::Applied(reply)),
        };
        Ok(match outcome {
            ReplayOutcome::Reproduced(executed) => {
                EntryOutcome::Applied(self.finish_transaction(entry, transaction, executed)?)
            }
            ReplayOutcome::NotReproduced(executed) => {
                EntryOutcome::Dropped(self.finish_transaction(entry, transaction, executed)?)
            }
            ReplayOutcome::RolledBack(retry_state) => EntryOutcome::Retry(SavepointPolicy::Always, retry_state),
        })
    }

    /// Records the effect hash and the outcome of a transaction, and returns the stored reply.
    pub(crate) fn finish_transaction(
        &mut self,
        entry: &Entry,
        transaction: &TransactionCommit,
        executed: ExecutedEntry,
    ) -> Result<WriteReply, Error> {
        self.writer.state_mut().effect = executed.effect;
        self.store_outcome(entry, transaction.key.as_ref(), executed.reply)
    }

    /// Aborts an interactive transaction by storing its key, so that a later COMMIT is treated as a duplicate.
    pub(crate) fn apply_abort(&mut self, entry: &Entry, abort: &AbortTransaction) -> Result<EntryOutcome, Error> {
        let reply = match self.lookup_key(entry, abort.key.as_ref())? {
            KeyLookup::Resolved(reply) => reply,
            KeyLookup::New => {
                let reply = WriteReply::failed(ABORTED_MESSAGE, ABORTED_CODE);
                self.store_outcome(entry, abort.key.as_ref(), reply)?
            }
        };
        Ok(EntryOutcome::Applied(reply))
    }

    /// Stores the outcome of a transaction under its idempotency key, and returns the stored reply.
    fn store_outcome(
        &mut self,
        entry: &Entry,
        key: Option<&IdempotencyKey>,
        reply: WriteReply,
    ) -> Result<WriteReply, Error> {
        let reply = with_entry_index(reply, entry);
        self.store_key(entry, key, &reply)?;
        Ok(reply)
    }
}
