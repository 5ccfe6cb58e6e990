//! An [`ApplyTransaction`] runs entries in one SQLite transaction, and commits their idempotency keys and row changes
//! together with their data (invariant D2).
//!
//! | Module | Subject |
//! | --- | --- |
//! | [`leader`] | A transaction of entries that are not in the log yet |
//! | [`load`] | The final entry of a load |
//! | [`entry`] | Every other entry |
//! | [`interactive`] | The commit or abort of an interactive transaction |

use protocol::error::SqlError;
use protocol::request::{IdempotencyKey, WriteReply};
use sqlite::{DatabaseWriter, EntryOptions, EntryScope, Error, WriteTransaction};

use crate::entry::{Entry, EntryBody};
use crate::idempotency::{IdempotencyKeys, KeyLookup};
use crate::participants::Participants;
use crate::publisher::Publication;
use crate::status::ApplyStatus;

pub(crate) mod entry;
pub(crate) mod interactive;
pub(crate) mod leader;
pub(crate) mod load;

/// Limit on the total size of buffered replies. Any entry can produce a large reply, so once this limit is reached, the
/// buffered replies are delivered before more entries are applied.
pub(crate) const REPLIES_BYTES_MAX: usize = 16 << 20;

/// An open transaction. Dropping it, e.g. after an error, leaves the rollback to [`Participants::undo`].
pub(crate) struct ApplyTransaction<'a> {
    write: WriteTransaction<'a>,
    keys: &'a mut IdempotencyKeys,
    participants: &'a mut Participants,
    status: &'a ApplyStatus,
}

impl<'a> ApplyTransaction<'a> {
    /// Begins a transaction, after undoing the previous one if it has not committed.
    pub(crate) fn begin(
        writer: &'a mut DatabaseWriter,
        keys: &'a mut IdempotencyKeys,
        participants: &'a mut Participants,
        status: &'a ApplyStatus,
    ) -> Result<Self, Error> {
        participants.begin(writer, keys)?;
        Ok(Self {
            write: WriteTransaction::begin(writer)?,
            keys,
            participants,
            status,
        })
    }

    /// Rolls back this transaction and begins another, in order to retry an entry.
    pub(crate) fn restart(self) -> Result<Self, Error> {
        Self::begin(self.write.abandon(), self.keys, self.participants, self.status)
    }

    /// Rolls back this transaction. Pending commits are kept.
    pub(crate) fn rollback(self) -> Result<(), Error> {
        self.participants.undo(self.write.abandon(), self.keys)
    }

    /// Commits the transaction, and returns what must become visible together with it.
    ///
    /// # Errors
    ///
    /// The outer error is a node failure. The inner error means that SQLite has rejected the commit, e.g. because of a
    /// virtual table.
    pub(crate) fn commit(mut self) -> Result<Result<Publication, SqlError>, Error> {
        self.keys.write_windows(&mut self.write)?;
        let previous_clock_us = self.write.writer().committed().clock_us;
        let captures_changes = self.write.writer().captures_changes();
        let changes = &mut self.participants.changes;
        let commit = match self.write.commit_with_hook(|write| changes.prepare_commit(write))? {
            Ok(commit) => commit,
            Err(error) => return Ok(Err(error)),
        };
        self.keys.on_commit();
        self.participants.record_commit();
        let index = commit.state().applied.map_or(0, |at| at.index);
        Ok(Ok(Publication {
            commit,
            known_keys: self.keys.known_keys(),
            previous_clock_us,
            changes: captures_changes
                .then(|| self.participants.changes.commit(index))
                .flatten(),
        }))
    }

    /// See [`WriteTransaction::must_commit`].
    pub(crate) fn must_commit(&self) -> bool {
        self.write.must_commit()
    }

    /// Advances the applied position and the cluster version to `entry`. Panics unless `entry` directly
    /// follows the last applied entry.
    pub(crate) fn set_applied(&mut self, entry: &Entry) {
        let index = entry.position.index;
        self.participants.changes.collect(&self.write, index);
        let state = self.write.state_mut();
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

    /// Checks whether `entry`, which has the idempotency key `key`, should run.
    pub(crate) fn lookup_key(&mut self, entry: &Entry, key: Option<&IdempotencyKey>) -> Result<KeyLookup, Error> {
        self.keys.check_key(self.write.system_tables(), entry, key)
    }

    fn store_key(&mut self, entry: &Entry, key: Option<&IdempotencyKey>, reply: &WriteReply) -> Result<(), Error> {
        self.keys.store_key(&mut self.write, entry.position.index, key, reply)
    }

    /// Begins `entry`, which Raft has committed. Rows are hashed only if the leader has hashed them too, because
    /// hashing needs memory that the leader has otherwise not counted when it accepted the entry.
    fn begin_committed_entry(&mut self, entry: &Entry) -> EntryScope {
        self.write.begin_entry(EntryOptions {
            hashes_rows: entry.leader_result().is_some_and(|result| result.row_hash.is_some()),
            ..EntryOptions::default()
        })
    }

    /// Ends `entry`, and fails with [`Error::DifferentResult`] if it must not commit with its result.
    fn check_result(&mut self, entry: &Entry, scope: EntryScope) -> Result<(), Error> {
        let results = &mut self.participants.results;
        results.check(entry, self.write.state_mut(), scope.finish())
    }

    /// Fails with [`Error::DifferentResult`] unless this node may drop `entry`, an interactive transaction that the
    /// leader has committed.
    fn check_may_drop(&self, entry: &Entry) -> Result<(), Error> {
        self.participants.results.check_overridden(entry)
    }
}
