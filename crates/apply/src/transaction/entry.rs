//! Applies one entry within the open transaction. The result is the same whether Raft has committed the entry or the
//! leader is executing it ahead of the log.

use protocol::entry::CommandAction;
use protocol::error::SqlError;
use protocol::fault;
use protocol::request::{IdempotencyKey, KeyOrigin, WriteReply, WriteRequest};
use sqlite::write::vacuum::ExecutedVacuum;
use sqlite::{AttemptOutcome, Error, Finality, RetryState, SavepointPolicy};

use crate::entry::{Entry, EntryBody, EntryOutcome, with_entry_index};
use crate::idempotency::KeyLookup;
use crate::settings;
use crate::transaction::{ApplyTransaction, interactive};

/// Applies an entry that Raft has committed, and compares its result with the leader's.
pub(crate) fn apply_committed_entry(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    savepoint_policy: SavepointPolicy,
    retry_state: RetryState,
) -> Result<EntryOutcome, Error> {
    transaction.status.report_applying(entry.position.index);
    let scope = transaction.begin_committed_entry(entry);
    let outcome = apply_entry(transaction, entry, Finality::Committed, savepoint_policy, retry_state)?;
    if matches!(outcome, EntryOutcome::Dropped(_)) {
        transaction.check_may_drop(entry)?;
    }
    if !matches!(outcome, EntryOutcome::Retry(..)) {
        transaction.check_result(entry, scope)?;
    }
    Ok(outcome)
}

/// Marks a committed entry as applied, after SQLite has rejected its commit with `error`. The entry has no effect.
pub(crate) fn skip_failed_entry(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    error: SqlError,
) -> Result<WriteReply, Error> {
    let scope = transaction.begin_committed_entry(entry);
    transaction.set_applied(entry);
    let reply = match entry.action() {
        // The leader proposes a verdict only if its own commit has succeeded.
        Some(CommandAction::Transaction(commit)) if entry.verdict().is_some() => {
            transaction.check_may_drop(entry)?;
            interactive::drop_transaction(transaction, entry, commit)?
        }
        _ => with_entry_index(WriteReply::from(error), entry),
    };
    transaction.check_result(entry, scope)?;
    Ok(reply)
}

/// Marks `entry`, whose VACUUM has run before this transaction began, as applied.
pub(crate) fn record_vacuum(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    key: Option<&IdempotencyKey>,
    vacuum: ExecutedVacuum,
) -> Result<WriteReply, Error> {
    let state = transaction.write.state_mut();
    state.clock_us = vacuum.clock_us;
    state.effect = vacuum.executed.effect;
    let reply = with_entry_index(vacuum.executed.reply, entry);
    transaction.store_key(entry, key, &reply)?;
    transaction.set_applied(entry);
    Ok(reply)
}

/// Makes one attempt to apply an entry. With [`Finality::Tentative`], this node is the leader, and decides whether an
/// interactive transaction commits.
pub(super) fn apply_entry(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    finality: Finality,
    savepoint_policy: SavepointPolicy,
    retry_state: RetryState,
) -> Result<EntryOutcome, Error> {
    transaction.set_applied(entry);
    let index = entry.position.index;
    let ApplyTransaction {
        write, participants, ..
    } = transaction;
    let reply = match &entry.body {
        EntryBody::Blank => {
            settings::end_timeline(write.state_mut(), entry);
            WriteReply::default()
        }
        EntryBody::Membership(bytes) => {
            let state = write.state_mut();
            settings::end_timeline(state, entry);
            state.membership = bytes.clone();
            state.membership_at = Some(entry.position);
            WriteReply::default()
        }
        EntryBody::Command(command) => match &command.action {
            None | Some(CommandAction::Verify(_)) => WriteReply::default(),
            Some(CommandAction::RaiseVersion(raise)) => settings::adopt_leader_settings(write, raise)?,
            Some(CommandAction::Write(request)) => {
                return apply_write(transaction, entry, request, savepoint_policy, retry_state);
            }
            Some(CommandAction::Settings(initial)) => settings::initialize_settings(write, initial)?,
            Some(CommandAction::ChangeSettings(change)) => {
                if change.resets_change_feed {
                    participants.changes.append_reset(write.writer(), index);
                }
                settings::change_settings(write, entry, change)?
            }
            Some(CommandAction::Chunk(chunk)) => participants.loads.apply_chunk(write, index, chunk)?,
            // Unreachable, because `load` applies the final entry of a load.
            Some(CommandAction::Load(_)) => WriteReply::default(),
            Some(CommandAction::Transaction(commit)) => {
                fault!(IgnoreVerdict, let finality = Finality::Tentative);
                return match finality {
                    Finality::Tentative => interactive::validate_transaction(transaction, entry, commit, retry_state),
                    Finality::Committed => interactive::follow_verdict(transaction, entry, commit, retry_state),
                };
            }
            Some(CommandAction::Abort(abort)) => return interactive::apply_abort(transaction, entry, abort),
        },
    };
    Ok(EntryOutcome::Applied(with_entry_index(reply, entry)))
}

fn apply_write(
    transaction: &mut ApplyTransaction<'_>,
    entry: &Entry,
    request: &WriteRequest,
    savepoint_policy: SavepointPolicy,
    retry_state: RetryState,
) -> Result<EntryOutcome, Error> {
    let key = request.key.as_ref();
    if let KeyLookup::Resolved(reply) = transaction.lookup_key(entry, key)? {
        return Ok(EntryOutcome::Applied(reply));
    }
    transaction.keys.make_room(&mut transaction.write, key)?;
    let executed = match transaction.write.run(request, savepoint_policy, retry_state)? {
        AttemptOutcome::Done(executed) => executed,
        AttemptOutcome::NeedsSavepoints => {
            return Ok(EntryOutcome::Retry(SavepointPolicy::Always, RetryState::default()));
        }
        AttemptOutcome::RolledBack(retry_state) => {
            return Ok(EntryOutcome::Retry(SavepointPolicy::Always, retry_state));
        }
    };
    transaction.write.state_mut().effect = executed.effect;
    let reply = with_entry_index(executed.reply, entry);
    // The reply to a client key is replicated state, so it must be the same on every node (invariant D3).
    let origin = key.and_then(|key| key.origin.as_ref());
    let summary = (executed.has_node_local_rows && matches!(origin, Some(KeyOrigin::Client(_))))
        .then(|| reply.without_results("its results differ between nodes and are not stored for a retry"));
    transaction.store_key(entry, key, summary.as_ref().unwrap_or(&reply))?;
    Ok(EntryOutcome::Applied(reply))
}
