//! The replicated state of a node: its SQLite database, including the cluster settings and the idempotency keys.
//!
//! A node opens and validates the database before it creates the [`Applier`](crate::Applier). Tools that only need the
//! applied position do not create an applier.

use std::path::Path;

use bytes::Bytes;
use protocol::Position;
use protocol::entry::{ClusterSettings, SettingsChange};
use protocol::history::{RestoreRecord, Timeline};
use protocol::request::{IdempotencyKey, WriteReply};
use sqlite::{DatabaseOptions, DatabaseWriter, Error};

use crate::entry::Entry;
use crate::idempotency::{IdempotencyKeys, KeyLookup, KnownKeys};
use crate::lineage;
use crate::settings::encode_settings;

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
    /// The effect hash: a rolling hash over the effects of all applied entries. Replicas compare this hash to detect
    /// divergence.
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
        apply_stored_settings(&mut writer)?;
        let keys = IdempotencyKeys::load(&writer)?;
        Ok(Self { writer, keys })
    }

    /// See [`DatabaseWriter::reopen`].
    pub(crate) fn reopen(&mut self) -> Result<(), Error> {
        self.writer.reopen()?;
        apply_stored_settings(&mut self.writer)?;
        self.keys = IdempotencyKeys::load(&self.writer)?;
        Ok(())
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
            self.writer.state().applied.is_none(),
            "only an empty database can become a placeholder"
        );
        self.writer.begin()?;
        let state = self.writer.state_mut();
        state.applied = Some(at);
        state.membership = membership;
        state.membership_at = Some(membership_at);
        self.writer.commit()?.map_err(|error| Error::NodeFailure {
            what: "create a placeholder database".to_owned(),
            message: error.message,
        })?;
        self.writer.make_durable().map(drop)
    }

    /// See [`DatabaseWriter::rollback`].
    pub(crate) fn rollback(&mut self) -> Result<(), Error> {
        self.keys
            .on_rollback(self.writer.committed().applied.map_or(0, |at| at.index));
        self.writer.rollback()
    }

    /// See [`DatabaseWriter::discard_pending_commits`].
    pub(crate) fn discard_pending_commits(&mut self) -> Result<(), Error> {
        self.writer.discard_pending_commits()?;
        self.keys.reload(&self.writer)
    }

    pub(crate) fn lookup_key(&mut self, entry: &Entry, key: Option<&IdempotencyKey>) -> Result<KeyLookup, Error> {
        self.keys.check_key(&self.writer, entry.position.index, key)
    }

    pub(crate) fn store_key(
        &mut self,
        entry: &Entry,
        key: Option<&IdempotencyKey>,
        reply: &WriteReply,
    ) -> Result<(), Error> {
        self.keys.store_key(&self.writer, entry.position.index, key, reply)
    }

    /// Initializes the cluster settings, unless an earlier entry has done so.
    pub(crate) fn initialize_settings(&mut self, settings: &ClusterSettings) -> Result<WriteReply, Error> {
        if self.writer.state().settings.is_empty() {
            self.store_settings(settings)
        } else {
            Ok(WriteReply::default())
        }
    }

    /// Updates individual settings. The new values take effect from the next entry.
    pub(crate) fn change_settings(&mut self, entry: &Entry, change: &SettingsChange) -> Result<WriteReply, Error> {
        let stored = ClusterSettings::decode_stored(&self.writer.state().settings);
        // A repair is the only change that is proposed before the settings have been initialized. It must not
        // initialize them.
        if stored.is_none() && change.repaired_node.is_some() {
            return Ok(WriteReply::default());
        }
        let mut settings = stored.unwrap_or_default();
        // The clock stays at 0 until the first write, which shows that the database is empty.
        if change.clock_us != 0 && self.writer.state().clock_us != 0 {
            self.writer.state_mut().advance_clock(change.clock_us);
        }
        settings.foreign_keys = change.foreign_keys.unwrap_or(settings.foreign_keys);
        if let Some(set) = &change.extensions {
            settings.extensions = set.extensions.clone();
        }
        settings.auto_backups_off = change.auto_backups.map_or(settings.auto_backups_off, |on| !on);
        settings.captures_changes = change.captures_changes.unwrap_or(settings.captures_changes);
        settings.pauses_writes = change.pauses_writes.unwrap_or(settings.pauses_writes);
        if let Some(start) = &change.begins_timeline {
            lineage::begin_timeline(settings.lineage.get_or_insert_default(), start, entry.position);
        }
        if let (Some(node), Some(lineage)) = (change.repaired_node, &mut settings.lineage) {
            lineage::record_repair(lineage, node, entry.position.index);
        }
        self.store_settings(&settings)
    }

    /// Adds the settings and the ancestry of a restore to the state that the restored file adopts. The settings take
    /// effect when that file is opened, so a rejected file changes nothing.
    pub(crate) fn record_restore(&mut self, entry: &Entry, restore: &RestoreRecord) {
        let state = self.writer.state_mut();
        let mut settings = ClusterSettings::decode_stored(&state.settings).unwrap_or_default();
        settings.foreign_keys = restore.foreign_keys.unwrap_or(settings.foreign_keys);
        let timeline = Timeline {
            started_us: state.clock_us,
            ..restore.timeline
        };
        lineage::begin_restore(settings.lineage.get_or_insert_default(), timeline, entry.position);
        state.settings = encode_settings(&settings, &state.settings);
    }

    /// Records that the load `entry` has succeeded, which makes all planned undos stale.
    pub(crate) fn record_load(&mut self, entry: &Entry) {
        let state = self.writer.state_mut();
        if let Some(mut settings) = ClusterSettings::decode_stored(&state.settings) {
            settings.last_load_index = entry.position.index;
            state.settings = encode_settings(&settings, &state.settings);
        }
    }

    /// Returns whether a load has succeeded after the entry `index`.
    pub(crate) fn has_loaded_after(&self, index: u64) -> bool {
        let settings = ClusterSettings::decode_stored(&self.writer.state().settings);
        settings.is_some_and(|settings| settings.last_load_index > index)
    }

    /// Ends the open timeline if `entry` begins a new term. A term begins with a blank entry, or with the membership
    /// entry of a recovery.
    pub(crate) fn end_timeline(&mut self, entry: &Entry) {
        let state = self.writer.state_mut();
        if let Some(mut settings) = ClusterSettings::decode_stored(&state.settings)
            && let Some(lineage) = &mut settings.lineage
            && lineage::end_timeline(lineage, entry.position)
        {
            state.settings = encode_settings(&settings, &state.settings);
        }
    }

    fn store_settings(&mut self, settings: &ClusterSettings) -> Result<WriteReply, Error> {
        let state = self.writer.state_mut();
        state.settings = encode_settings(settings, &state.settings);
        self.writer.set_foreign_key_enforcement(settings.foreign_keys)?;
        Ok(WriteReply::default())
    }
}

/// Fault injection for the simulator.
#[cfg(all(debug_assertions, feature = "mutations"))]
impl ReplicaDatabase {
    /// Resets the applied position to `before`, so that the last entry counts as not applied.
    pub fn rewind_applied(&mut self, before: Position) -> Result<(), Error> {
        self.writer.begin()?;
        self.writer.state_mut().applied = Some(before);
        self.writer.commit().map(drop)
    }

    /// Deletes all client idempotency keys.
    pub(crate) fn delete_all_client_keys(&mut self) -> Result<(), Error> {
        self.writer.begin()?;
        while let Some(first) = self.writer.system_tables().first_key()? {
            self.writer.system_tables_mut().delete_key(first.index)?;
        }
        self.writer.commit().map(drop)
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
        self.writer.begin()?;
        *self.writer.state_mut() = before;
        self.writer.commit().map(drop)
    }
}

/// Configures a newly opened connection with the cluster settings that are stored in its database.
fn apply_stored_settings(writer: &mut DatabaseWriter) -> Result<(), Error> {
    if let Some(stored) = ClusterSettings::decode_stored(&writer.committed().settings) {
        writer.set_foreign_key_enforcement(stored.foreign_keys)?;
        writer.set_change_capture(stored.captures_changes);
    }
    Ok(())
}
