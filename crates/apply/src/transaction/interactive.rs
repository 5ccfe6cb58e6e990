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
use crate::transaction::ApplyTransaction;

const ABORTED_MESSAGE: &str = "the transaction was aborted before its COMMIT and had no effect";

/// Decides whether an interactive transaction commits, by replaying it within the current SQLite transaction.
pub(super) fn validate_transaction(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    commit: &TransactionCommit,
    retry_state: RetryState,
) -> Result<EntryOutcome, Error> {
    if let KeyLookup::Resolved(reply) = transaction.lookup_key(entry, commit.key.as_ref())? {
        return Ok(EntryOutcome::Applied(reply));
    }
    transaction
        .keys
        .make_room(&mut transaction.write, commit.key.as_ref())?;
    let is_unchanged = transaction.write.state().content_id() == commit.base;
    match sqlite::validate_transaction(&mut transaction.write, commit, is_unchanged, retry_state)? {
        ValidationOutcome::Decided(executed, verdict) => {
            let reply = finish_transaction(transaction, entry, commit, executed)?;
            Ok(EntryOutcome::Decided(reply, verdict))
        }
        ValidationOutcome::RolledBack(retry_state) => Ok(EntryOutcome::Retry(SavepointPolicy::Always, retry_state)),
    }
}

/// Applies an interactive transaction as the leader has decided.
pub(super) fn follow_verdict(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    commit: &TransactionCommit,
    retry_state: RetryState,
) -> Result<EntryOutcome, Error> {
    // The leader records a verdict exactly if the key is new. Otherwise, the two nodes store different keys.
    let outcome = match (transaction.lookup_key(entry, commit.key.as_ref())?, entry.verdict()) {
        (KeyLookup::New, Some(verdict)) => {
            transaction
                .keys
                .make_room(&mut transaction.write, commit.key.as_ref())?;
            sqlite::apply_verdict(&mut transaction.write, commit, verdict, retry_state)?
        }
        (KeyLookup::New, None) => {
            ReplayOutcome::NotReproduced(sqlite::make_unreproduced_result(transaction.write.state()))
        }
        (KeyLookup::Resolved(reply), Some(_)) => return Ok(EntryOutcome::Dropped(reply)),
        (KeyLookup::Resolved(reply), None) => return Ok(EntryOutcome::Applied(reply)),
    };
    Ok(match outcome {
        ReplayOutcome::Reproduced(executed) => {
            EntryOutcome::Applied(finish_transaction(transaction, entry, commit, executed)?)
        }
        ReplayOutcome::NotReproduced(executed) => {
            EntryOutcome::Dropped(finish_transaction(transaction, entry, commit, executed)?)
        }
        ReplayOutcome::RolledBack(retry_state) => EntryOutcome::Retry(SavepointPolicy::Always, retry_state),
    })
}

/// Records that a committed transaction has no effect on this node, and returns the stored reply.
pub(super) fn drop_transaction(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    commit: &TransactionCommit,
) -> Result<WriteReply, Error> {
    transaction.write.state_mut().advance_clock(commit.clock_us);
    let executed = sqlite::make_unreproduced_result(transaction.write.state());
    finish_transaction(transaction, entry, commit, executed)
}

/// Records the effect hash and the outcome of a transaction, and returns the stored reply.
fn finish_transaction(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    commit: &TransactionCommit,
    executed: ExecutedEntry,
) -> Result<WriteReply, Error> {
    transaction.write.state_mut().effect = executed.effect;
    store_outcome(transaction, entry, commit.key.as_ref(), executed.reply)
}

/// Aborts an interactive transaction by storing its key, so that a later COMMIT is treated as a duplicate.
pub(super) fn apply_abort(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    abort: &AbortTransaction,
) -> Result<EntryOutcome, Error> {
    let reply = match transaction.lookup_key(entry, abort.key.as_ref())? {
        KeyLookup::Resolved(reply) => reply,
        KeyLookup::New => {
            let reply = WriteReply::failed(ABORTED_MESSAGE, ABORTED_CODE);
            store_outcome(transaction, entry, abort.key.as_ref(), reply)?
        }
    };
    Ok(EntryOutcome::Applied(reply))
}

/// Stores the outcome of a transaction under its idempotency key, and returns the stored reply.
fn store_outcome(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    key: Option<&IdempotencyKey>,
    reply: WriteReply,
) -> Result<WriteReply, Error> {
    let reply = with_entry_index(reply, entry);
    transaction.store_key(entry, key, &reply)?;
    Ok(reply)
}
