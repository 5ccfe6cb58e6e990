//! The replicated state of a node: its SQLite database, including the cluster settings and the idempotency keys.
//!
//! A node opens and validates the database before it creates the [`Applier`](crate::Applier). Tools that only need the
//! applied position do not create an applier.

use std::path::Path;

use bytes::Bytes;
use protocol::Position;
use protocol::entry::ClusterSettings;
use sqlite::write::maintenance;
use sqlite::{DatabaseOptions, DatabaseWriter, Error, WriteTransaction};

use crate::idempotency::{IdempotencyKeys, KnownKeys};

/// The state as of the last entry that was applied and published.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LastApplied {
    /// The position of the last applied entry, or `None` if no entry has been applied.
    pub position: Option<Position>,
    /// The latest cluster membership, encoded by the Raft module.
    pub membership: Option<Bytes>,
    /// The position of the entry that set `membership`.
    pub membership_at: Option<Position>,
    /// The cluster settings, or `None` until they are initialized.
    pub settings: Option<ClusterSettings>,
    /// The effect hash: a rolling hash over the effects of all applied entries. Each node compares it with the hash
    /// that the leader has logged.
    pub effect: u64,
    /// The timestamp of the latest applied write, in microseconds since the Unix epoch, or 0 if nothing has been
    /// written.
    pub clock_us: i64,
}

/// The write connection, and the idempotency keys that are cached from it. Both commit and roll back together.
pub struct ReplicaDatabase {
    pub(crate) writer: DatabaseWriter,
    pub(crate) keys: IdempotencyKeys,
}

impl ReplicaDatabase {
    /// Opens the database at `path`, creating it if it does not exist.
    ///
    /// # Errors
    ///
    /// See [`DatabaseWriter::open`].
    pub fn open(path: &Path, options: &DatabaseOptions) -> Result<Self, Error> {
        let mut writer = DatabaseWriter::open(path, options)?;
        if writer.wal().looks_removed() {
            match maintenance::restart_wal(&mut writer) {
                // The node must start even on a full disk.
                Err(error) if error.is_retryable() => {}
                committed => committed?,
            }
        }
        apply_stored_settings(&mut writer)?;
        let keys = IdempotencyKeys::load(&writer)?;
        Ok(Self { writer, keys })
    }

    /// Reads the schema and the idempotency keys on a new connection, as [`Self::reopen`] does, but keeps the database
    /// open if one of their pages is corrupt.
    pub(crate) fn check_can_reopen(&mut self) -> Result<(), Error> {
        self.replace_connection()?;
        IdempotencyKeys::load(&self.writer).map(drop)
    }

    /// See [`DatabaseWriter::reopen`].
    pub(crate) fn reopen(&mut self) -> Result<(), Error> {
        self.writer.reopen()?;
        apply_stored_settings(&mut self.writer)?;
        self.keys = IdempotencyKeys::load(&self.writer)?;
        Ok(())
    }

    /// See [`sqlite::DatabaseWriter::replace_connection`].
    pub(crate) fn replace_connection(&mut self) -> Result<(), Error> {
        self.writer.replace_connection()?;
        apply_stored_settings(&mut self.writer)
    }

    /// Returns the state as of the last published commit, which is not necessarily durable.
    pub fn applied(&self) -> LastApplied {
        let state = self.writer.published();
        LastApplied {
            position: state.applied,
            membership: (!state.membership.is_empty()).then(|| state.membership.clone()),
            membership_at: state.membership_at,
            settings: ClusterSettings::decode_stored(&state.settings),
            effect: state.effect,
            clock_us: state.clock_us,
        }
    }

    /// Returns the range of client idempotency keys that are still stored.
    pub fn known_keys(&self) -> KnownKeys {
        self.keys.known_keys()
    }

    /// Returns the write connection, for inspection.
    pub fn writer(&self) -> &DatabaseWriter {
        &self.writer
    }

    /// Turns this empty database into a placeholder for a lost database that had applied all entries up to `at`. The
    /// placeholder has the position and the membership, but none of the content.
    pub fn make_placeholder(mut self, at: Position, membership: Bytes, membership_at: Position) -> Result<(), Error> {
        debug_assert!(
            self.writer.committed().applied.is_none(),
            "only an empty database can become a placeholder"
        );
        let mut transaction = WriteTransaction::begin(&mut self.writer)?;
        let state = transaction.state_mut();
        state.applied = Some(at);
        state.membership = membership;
        state.membership_at = Some(membership_at);
        transaction.commit_and_publish()?.map_err(|error| Error::NodeFailure {
            what: "create a placeholder database".to_owned(),
            message: error.message,
        })?;
        self.writer.make_durable().map(drop)
    }
}

/// Fault injection for the simulator.
#[cfg(all(debug_assertions, feature = "mutations"))]
impl ReplicaDatabase {
    /// Resets the applied position to `before`, so that the last entry counts as not applied.
    pub fn rewind_applied(&mut self, before: Position) -> Result<(), Error> {
        let mut transaction = WriteTransaction::begin(&mut self.writer)?;
        transaction.state_mut().applied = Some(before);
        transaction.commit_and_publish().map(drop)
    }

    /// Deletes all client idempotency keys.
    pub(crate) fn delete_all_client_keys(&mut self) -> Result<(), Error> {
        let mut transaction = WriteTransaction::begin(&mut self.writer)?;
        while let Some(first) = transaction.system_tables().first_key()? {
            transaction.system_tables_mut().delete_key(first.index)?;
        }
        transaction.commit_and_publish().map(drop)
    }

    /// Keeps the data of entries that Raft did not commit.
    pub(crate) fn publish_without_entries<'c>(
        &mut self,
        mut pending: impl ExactSizeIterator<Item = &'c sqlite::PendingCommit>,
    ) -> Result<(), Error> {
        if pending.len() == 0 {
            return Ok(());
        }
        let before = self.writer.published();
        self.writer.rollback()?;
        pending.try_for_each(sqlite::PendingCommit::publish)?;
        let mut transaction = WriteTransaction::begin(&mut self.writer)?;
        *transaction.state_mut() = before;
        transaction.commit_and_publish().map(drop)
    }
}

/// Configures a newly opened connection with the cluster settings that are stored in its database.
fn apply_stored_settings(writer: &mut DatabaseWriter) -> Result<(), Error> {
    if let Some(stored) = ClusterSettings::decode_stored(&writer.committed().settings) {
        writer.set_foreign_key_enforcement(stored.foreign_keys)?;
        writer.set_captured_tables(stored.find_captured_tables());
    }
    Ok(())
}
