//! Owns the database's only write connection, and its state between transactions.
//!
//! Entries run in a [`WriteTransaction`](super::transaction::WriteTransaction). Its commit is *pending* until it is
//! published: only this connection sees it, and it does not survive a crash. See `ffi::head`.
//!
//! ```text
//!  open transaction ──commit──► pending ──publish──► published ──make_durable──► durable
//! ```
//!
//! There are two ways back: [`DatabaseWriter::rollback`] rolls back a transaction that has not committed, and
//! [`DatabaseWriter::discard_pending_commits`] also discards every pending commit. Pending commits belong to the head and
//! not to the connection, so a connection that cannot roll back is replaced without losing them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use protocol::capture::CapturedTables;
use protocol::time_zone::TimeZone;
use protocol::version::ClusterVersion;
use protocol::{Position, entry, fault};
use rusqlite::Connection;
use sql_syntax::Setting;

use crate::callbacks::time_zone::SharedTimeZone;
use crate::connection::extensions::FillRandom;
use crate::connection::open::DatabaseOptions;
use crate::connection::{allowlist, open};
use crate::durability::checkpoint::Checkpointer;
use crate::durability::{Wal, checksums, wal_validation};
use crate::error::Error;
use crate::ffi::database_lock::DatabaseLock;
use crate::ffi::head::{Commit, Head};
use crate::ffi::integer_hook::{IntegerHook, install_time_zone};
use crate::ffi::statement::{CachedConnection, to_sql_error};
use crate::ffi::{connection, functions, hooks};
use crate::limits::interrupt::{Interrupt, STEPS_PER_POLL};
use crate::statistics::normalized;
use crate::storage::checksums::PageChecksums;
use crate::storage::wal::{FileAccess, LastClosedBy};
use crate::storage::{disk, wal};
use crate::system_tables;
use crate::system_tables::{ReplicaState, SystemTableStatus};
use crate::write::ddl::checks::references_system_table;
use crate::write::ddl::reload::{close_temp_database, reload_schema, scan_schema};
use crate::write::engine::authorizer_state::{Finality, WriterMode};
use crate::write::engine::context::WriterContext;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;
use crate::write::engine::{Engine, authorizer};
use crate::write::rules::apply_rules;
use crate::write::system_rows::SystemTables;

#[cfg(test)]
mod tests;

/// Capacity of the prepared statement cache. Each statement takes a few KiB.
const CACHED_STATEMENTS_MAX: usize = 256;

/// The connection that applies log entries. Each database has exactly one.
pub struct DatabaseWriter {
    // Declared before `context` so that the connection is dropped first. Its callbacks refer to the context.
    cached_connection: CachedConnection,
    context: Arc<WriterContext>,
    wal: Wal,
    /// Set from the beginning of a transaction until it has committed or has been rolled back. Outside of a
    /// `WriteTransaction`, this means that the transaction has been abandoned, e.g. after an error.
    needs_rollback: bool,
    /// Set after a commit was discarded or a rollback failed, until the connection has been reopened.
    needs_reopen: bool,
    options: DatabaseOptions,
    path: PathBuf,
    /// The state as of the last commit, which may be pending.
    committed: TransactionalState,
    /// The state as of the last published commit.
    published: Arc<Mutex<TransactionalState>>,
    /// Whether a foreign key referenced a system table when the database was opened. SQL cannot create such a key,
    /// but a loaded file can contain one.
    references_system_table: bool,
}

/// The writer's state that commits and rolls back together with the data.
#[derive(Clone)]
pub(super) struct TransactionalState {
    /// The `sqlite_quorlite` row.
    pub(super) row: ReplicaState,
    /// The settings that each entry starts with.
    pub(super) settings: EnabledSettings,
    /// The time zone in the row's settings.
    pub(super) time_zone: Option<Arc<TimeZone>>,
}

impl TransactionalState {
    /// Makes reads use the cluster's time zone. Until there is one, they keep the node's own.
    fn share_time_zone(&self, read_time_zone: &SharedTimeZone) {
        fault!(OwnTimeZone, return);
        if let Some(zone) = &self.time_zone {
            read_time_zone.replace(Some(zone));
        }
    }
}

/// A commit that readers and crash recovery cannot see yet.
#[must_use = "a pending commit must be published or discarded"]
pub struct PendingCommit {
    head: Arc<Head>,
    commit: Arc<Commit>,
    state: TransactionalState,
    published: Arc<Mutex<TransactionalState>>,
    read_time_zone: SharedTimeZone,
    has_changed_schema: bool,
}

impl PendingCommit {
    /// Returns the `sqlite_quorlite` row as of this commit.
    pub fn state(&self) -> &ReplicaState {
        &self.state.row
    }

    /// Returns whether the transaction ran a schema statement, such as REINDEX or DROP INDEX.
    pub fn has_changed_schema(&self) -> bool {
        self.has_changed_schema
    }

    /// Returns whether foreign keys are enforced at the start of each entry after this commit.
    pub fn enforces_foreign_keys(&self) -> bool {
        self.state.settings.has(Setting::ForeignKeys)
    }

    /// Makes the commit visible to readers and to crash recovery. It is not durable until
    /// [`DatabaseWriter::make_durable`] is called. Commits must be published in order, from any thread. This call does
    /// not wait for the writer.
    ///
    /// # Errors
    ///
    /// Fails if the WAL cannot be written, in which case the commit remains pending, or if it has been discarded.
    pub fn publish(&self) -> Result<(), Error> {
        self.head.publish(&self.commit)?;
        *self.published.lock() = self.state.clone();
        self.state.share_time_zone(&self.read_time_zone);
        Ok(())
    }
}

impl DatabaseWriter {
    /// Opens the database at `path`, creating the file and the system tables if necessary.
    ///
    /// # Errors
    ///
    /// Returns [`Error::UnrecognizedFile`] if the database was not created by Quorlite or was written by a newer
    /// release, [`Error::CorruptFile`] if the WAL has lost frames that were already checkpointed,
    /// [`Error::CorruptDatabase`] if a page that it needs is corrupt, and [`Error::Sqlite`] if SQLite cannot open the
    /// database.
    pub fn open(path: &Path, options: &DatabaseOptions) -> Result<Self, Error> {
        disk::clear_failure();
        // Count the writes made while opening as a new transaction. Small transactions skip the free disk space check,
        // so a node can start even if its disk is nearly full.
        disk::begin_transaction();
        // Another program may have changed the files, so the checksums cannot be trusted yet.
        let stopped = PageChecksums::find(path).filter(|checksums| checksums.stop_unless_newly_built());
        validate_wal(path)?;
        let _checkpoint_lock = match stopped {
            Some(stopped) => checksums::start_verifying(&stopped, path, options)?,
            None => None,
        };
        Self::open_validated(path, options).map_err(|error| disk::corrupt_page_error_or("open the database", error))
    }

    /// Opens the connections to a database whose files have been validated.
    fn open_validated(path: &Path, options: &DatabaseOptions) -> Result<Self, Error> {
        let anchor = open::open_writer(path, options)?;
        let state = read_or_create_system_tables(path, options, &anchor)?;
        let stored_settings = entry::ClusterSettings::decode_stored(&state.settings);
        if let Some(entry::ClusterSettings { extensions, .. }) = &stored_settings {
            fault!(OwnExtensions, let extensions = &options.extensions.available());
            options.extensions.set_enabled(extensions);
        }
        let page_bytes = anchor
            .pragma_query_value(None, "page_size", |row| row.get::<_, i64>(0))
            .map_err(Error::sqlite("read the page size"))?;
        // The anchor runs no more statements, so free its parsed schema and its page cache.
        open::set_pragma(&anchor, "writable_schema", "RESET")?;
        anchor.release_memory().map_err(Error::sqlite("free the page cache"))?;
        let applied_index = state.applied.map_or(0, |at| at.index);
        let head = Arc::new(Head::open(path, anchor, page_bytes as u64, applied_index)?);
        let context = Arc::new(WriterContext::new(options, WriterMode::Request(Finality::Committed)));
        let cached_connection = open_write_connection(path, options, &head, &context, None)?;
        options.extensions.log_loaded();
        let committed = TransactionalState {
            row: state,
            settings: context.settings(),
            time_zone: stored_settings.and_then(|settings| settings.time_zone).map(Arc::new),
        };
        committed.share_time_zone(&options.time_zone);
        let mut writer = Self {
            cached_connection,
            context,
            wal: Wal::new(path, head, page_bytes as u64),
            needs_rollback: false,
            needs_reopen: false,
            options: options.clone(),
            path: path.to_owned(),
            published: Arc::new(Mutex::new(committed.clone())),
            committed,
            references_system_table: false,
        };
        scan_schema(writer.engine())?;
        writer.references_system_table = references_system_table(writer.engine())?;
        Ok(writer)
    }

    /// Closes the database and opens it again, e.g. to load other extensions. No commit may be pending.
    ///
    /// # Errors
    ///
    /// See [`Self::open`]. After an error, the writer cannot write anymore.
    pub fn reopen(&mut self) -> Result<(), Error> {
        debug_assert!(
            self.wal.pending_frames().is_none(),
            "reopening would lose a pending commit"
        );
        // A power loss can destroy one WAL frame and leave the later frames intact. Reapplying the entries rewrites the
        // lost frame, and SQLite's recovery would then treat the stale frames after it as committed.
        self.truncate_wal()?;
        // Readers remain active, so another program's checkpoint must not change pages without their checksums.
        let mut checkpoint_lock = self.wal.head().close();
        if let Some(lock) = &mut checkpoint_lock {
            lock.unlock();
        }
        *self = Self::open_validated(&self.path, &self.options)?;
        Ok(())
    }

    /// Returns the options with which the database was opened.
    pub fn options(&self) -> &DatabaseOptions {
        &self.options
    }

    /// Returns the path of the database file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns a handle that can interrupt the running statement from any thread.
    pub fn interrupt_handle(&self) -> Interrupt {
        self.context.interrupt.clone()
    }

    /// Returns the `sqlite_quorlite` row as of the last commit, which may be pending.
    pub fn committed(&self) -> &ReplicaState {
        &self.committed.row
    }

    /// Returns the `sqlite_quorlite` row as of the last published commit.
    pub fn published(&self) -> ReplicaState {
        self.published.lock().row.clone()
    }

    /// Returns the applied index as of the last published commit, or 0 if no entry has been applied.
    pub fn published_index(&self) -> u64 {
        self.published.lock().row.applied.map_or(0, |at| at.index)
    }

    /// Returns the write-ahead log.
    pub fn wal(&self) -> &Wal {
        &self.wal
    }

    /// Returns the write-ahead log for modification.
    pub fn wal_mut(&mut self) -> &mut Wal {
        &mut self.wal
    }

    /// Returns whether foreign keys are enforced at the start of each entry.
    pub fn enforces_foreign_keys(&self) -> bool {
        self.committed.settings.has(Setting::ForeignKeys)
    }

    /// Enables or disables foreign key enforcement for subsequent transactions. No commit may be pending.
    pub fn set_foreign_key_enforcement(&mut self, on: bool) -> Result<(), Error> {
        debug_assert!(
            self.engine().is_autocommit(),
            "an abandoned transaction must be rolled back first"
        );
        fault!(OwnForeignKeys, return Ok(()));
        let settings = self.committed.settings.with(Setting::ForeignKeys, on);
        self.committed.settings = settings;
        self.published.lock().settings = settings;
        self.engine().apply_settings(settings)
    }

    /// Enables or disables change capture for subsequent transactions.
    ///
    /// Clears the statement cache, because SQLite compiles some statements differently while changes are captured.
    pub fn set_change_capture(&mut self, is_on: bool) {
        debug_assert!(
            self.engine().is_autocommit(),
            "change capture must cover whole transactions"
        );
        let row_changes = &self.context.callbacks.row_changes;
        if row_changes.is_enabled() == is_on {
            return;
        }
        row_changes.set_enabled(is_on, self.path.parent().unwrap_or(Path::new("")));
        self.cached_connection.clear_cache();
        hooks::install_row_hooks(self.cached_connection.connection(), &self.context.callbacks);
    }

    /// Like [`Self::set_change_capture`], but keeps only the row changes of `tables`. `None` disables capture.
    pub fn set_captured_tables(&mut self, tables: Option<CapturedTables>) {
        self.set_change_capture(tables.is_some());
        if let Some(tables) = tables {
            self.context.callbacks.row_changes.select_tables(tables);
        }
    }

    /// Returns the last argument of [`Self::set_captured_tables`].
    pub fn captured_tables(&self) -> Option<Arc<CapturedTables>> {
        self.context.callbacks.row_changes.selected_tables()
    }

    /// Returns whether row changes are captured.
    pub fn captures_changes(&self) -> bool {
        self.context.callbacks.row_changes.is_enabled()
    }

    /// Counts the tentative writes since the last call in the statement statistics.
    pub fn publish_statistics(&self) {
        self.context.recorder.lock().publish();
    }

    /// Leaves the tentative writes since the last call out of the statement statistics, because they will run again.
    pub fn discard_statistics(&self) {
        self.context.recorder.lock().discard();
    }

    /// Returns whether SQLite has reported corruption since the last call.
    pub fn take_corruption_flag(&self) -> bool {
        self.context.has_seen_corruption.swap(false, Relaxed)
    }

    /// Returns whether the last transaction has written pages to the WAL, which remain there if it does not commit.
    pub fn has_written_frames(&self) -> bool {
        connection::has_written_pages(self.cached_connection.connection())
    }

    /// Returns the size of the database, including the changes of the current transaction, in bytes.
    pub fn file_bytes(&self) -> Result<u64, Error> {
        measure_pages(self, "page_count")
    }

    /// Returns the size of the database without its free pages, in bytes.
    pub fn used_bytes(&self) -> Result<u64, Error> {
        Ok(self
            .file_bytes()?
            .saturating_sub(measure_pages(self, "freelist_count")?))
    }

    /// Begins SQLite's transaction, after discarding any TEMP tables of the previous transaction. Returns the state
    /// that the transaction starts with.
    pub(super) fn begin_sqlite_transaction(&mut self) -> Result<TransactionalState, Error> {
        self.roll_back_if_abandoned()?;
        self.needs_rollback = true;
        disk::clear_failure();
        disk::begin_transaction();
        self.reopen_if_needed()?;
        self.wal.head().observe_checkpoints();
        connection::reset_write_count(self.cached_connection.connection());
        let engine = self.engine();
        close_temp_database(engine)?;
        if self.context.history.has_rolled_back_fts3() {
            reload_schema(engine, StatementFlags::SCHEMA)?;
        }
        self.apply_committed_rules()?;
        self.context.history.begin_write_transaction();
        // Restoring the settings after the previous entry may have failed because the disk was full.
        self.restore_settings(self.committed.settings)?;
        engine.run_internal("BEGIN IMMEDIATE")?;
        Ok(self.committed.clone())
    }

    /// Makes the connection follow the cluster version and the time zone of the last commit.
    pub(super) fn apply_committed_rules(&self) -> Result<(), Error> {
        fault!(
            OwnTimeZone,
            return apply_rules(
                self.engine(),
                self.committed.row.version,
                self.options.time_zone.get().as_ref()
            )
        );
        apply_rules(
            self.engine(),
            self.committed.row.version,
            self.committed.time_zone.as_ref(),
        )
    }

    /// Records that SQLite has committed a transaction that ended with `state`.
    pub(super) fn record_commit(&mut self, state: TransactionalState) -> Result<PendingCommit, Error> {
        let index = state.row.applied.map_or(0, |at| at.index);
        let commit = self.wal.head().record_commit(index, state.row.content_id())?;
        self.wal.start_writeback()?;
        self.context.callbacks.row_changes.record_commit();
        self.committed = state.clone();
        self.needs_rollback = false;
        Ok(PendingCommit {
            head: Arc::clone(self.wal.head()),
            commit,
            state,
            published: Arc::clone(&self.published),
            read_time_zone: self.options.time_zone.clone(),
            has_changed_schema: self.context.history.has_changed_schema(),
        })
    }

    /// Rolls back a transaction that was dropped without a commit or a rollback.
    pub(super) fn roll_back_if_abandoned(&mut self) -> Result<(), Error> {
        if self.needs_rollback { self.rollback() } else { Ok(()) }
    }

    /// Rolls back a transaction that has not committed, if there is one, e.g. because its commit has failed. Pending
    /// commits are kept. If ROLLBACK fails, closes the connection instead, and opens a new one on the same head.
    ///
    /// # Errors
    ///
    /// Returns a disk or memory failure. If resources are exhausted, the call can be repeated.
    pub fn rollback(&mut self) -> Result<(), Error> {
        self.end_transaction()?;
        self.return_to_last_commit()
    }

    /// Like [`Self::rollback`], but always continues on a new connection. Unlike [`Self::reopen`], this keeps the files
    /// open, so a full disk or a corrupt page does not leave the writer unusable.
    pub fn replace_connection(&mut self) -> Result<(), Error> {
        self.needs_reopen = true;
        self.rollback()
    }

    /// Like [`Self::rollback`], but also discards all pending commits. None of them may be published concurrently or
    /// afterward.
    pub fn discard_pending_commits(&mut self) -> Result<(), Error> {
        self.end_transaction()?;
        if self.wal.pending_frames().is_some() {
            self.wal.head().discard();
            self.needs_reopen = true;
            self.committed = self.published.lock().clone();
        }
        self.return_to_last_commit()
    }

    /// Rolls back the open transaction, or else marks the connection for replacement.
    fn end_transaction(&mut self) -> Result<(), Error> {
        self.context.callbacks.row_changes.clear();
        self.context.callbacks.row_hash.lock().roll_back();
        // A failure may have interrupted a direct change of `sqlite_schema`.
        self.engine().set_schema_writable(false)?;
        self.needs_reopen |= !self.engine().try_rollback()?;
        Ok(())
    }

    /// Resets the head and the connection to the last commit that is pending or published.
    fn return_to_last_commit(&mut self) -> Result<(), Error> {
        self.needs_reopen |= self.wal.head().discard_unrecorded();
        self.reopen_if_needed()?;
        reload_schema(self.engine(), StatementFlags::SCHEMA | StatementFlags::STATISTICS)?;
        self.needs_rollback = false;
        Ok(())
    }

    /// Fsyncs the WAL and truncates it after the last committed frame. Uncommitted frames can be left by a power loss,
    /// or by a rolled-back transaction that may have filled the disk.
    pub fn truncate_wal(&mut self) -> Result<(), Error> {
        // Sync first. Otherwise a power loss could restore the header of an older WAL that had more frames.
        self.make_durable()?;
        let bytes = self.wal.length_bytes(self.wal.head().frames_to_keep());
        disk::clear_failure();
        if connection::truncate_wal(self.cached_connection.connection(), bytes) {
            return Ok(());
        }
        disk::check_failure("truncate the WAL")
    }

    /// Fsyncs the WAL if necessary. Returns the position of the last entry that is now durable in the database, i.e.
    /// the last entry published before the fsync.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NodeFailure`] or [`Error::Poisoned`]. A failed fsync is never retried (invariant D5).
    pub fn make_durable(&mut self) -> Result<Option<Position>, Error> {
        let published = self.published.lock().row.applied;
        self.wal.make_durable(published)
    }

    /// Fsyncs the WAL, and from now on records the position of each fsync for [`crate::rewind_wal`]. While another
    /// program's checkpoint is running, this removes the recorded position instead, and must be called again.
    ///
    /// # Errors
    ///
    /// See [`Self::make_durable`].
    pub fn enable_flush_mark(&mut self) -> Result<(), Error> {
        let published = self.published.lock().row.applied;
        self.wal.enable_flush_mark(published)
    }

    /// Opens a connection that checkpoints this database.
    ///
    /// # Errors
    ///
    /// [`Error::ResourceExhausted`] if file descriptors or disk space run out, and [`Error::Sqlite`] otherwise.
    pub fn open_checkpointer(&self) -> Result<Checkpointer, Error> {
        Checkpointer::open(Arc::clone(self.wal.head()), &self.path, &self.options)
    }

    /// Makes SQLite truncate the WAL file to the size of `frames` frames whenever the WAL restarts. This is safe
    /// against power loss, because SQLite fsyncs the new WAL header first.
    pub fn set_wal_size_limit(&mut self, frames: u32) -> Result<(), Error> {
        let bytes = self.wal.set_size_limit(frames);
        self.engine()
            .run_internal_operation("limit the size of the WAL", |cached_connection| {
                let connection = cached_connection.connection();
                Ok(open::set_pragma(connection, "journal_size_limit", &bytes.to_string()))
            })?
    }

    /// Returns the system tables, including the changes of the open transaction.
    pub fn system_tables(&self) -> SystemTables<'_> {
        SystemTables::new(self.engine())
    }

    /// Calls `read` with the authorizer disabled. Its queries see the uncommitted changes of the current transaction.
    pub(crate) fn without_authorizer<T>(&self, read: impl FnOnce(&Connection) -> T) -> T {
        self.engine()
            .without_authorizer(|cached_connection| read(cached_connection.connection()))
    }

    /// Returns to `settings` after an entry has changed them, except for foreign key enforcement, which each entry sets
    /// for itself. Changing a setting discards all prepared statements, and libSQL sessions enable foreign keys in
    /// every entry. No internal statement depends on that setting, unless a foreign key references a system table.
    pub(super) fn restore_settings(&self, settings: EnabledSettings) -> Result<(), Error> {
        if self.references_system_table {
            return self.engine().apply_settings(settings);
        }
        let is_enforced = self.context.settings().has(Setting::ForeignKeys);
        self.engine()
            .apply_settings(settings.with(Setting::ForeignKeys, is_enforced))
    }

    /// Returns the settings that the next transaction starts with.
    pub(crate) fn settings(&self) -> EnabledSettings {
        self.committed.settings
    }

    pub(super) fn context(&self) -> &Arc<WriterContext> {
        &self.context
    }

    pub(crate) fn engine(&self) -> Engine<'_> {
        Engine {
            cached_connection: &self.cached_connection,
            context: &self.context,
        }
    }

    /// Replaces the connection if it could not roll back, if it may have cached data from a discarded commit, or if
    /// `PRAGMA case_sensitive_like` has replaced its LIKE function, which cannot be reverted on an open connection.
    /// Closing the old connection undoes its transaction.
    fn reopen_if_needed(&mut self) -> Result<(), Error> {
        if !self.needs_reopen && !self.context.history.has_replaced_like() {
            return Ok(());
        }
        let opened = open_write_connection(
            &self.path,
            &self.options,
            self.wal.head(),
            &self.context,
            self.wal.bytes_max(),
        );
        self.cached_connection =
            opened.map_err(|error| disk::take_exhaustion_error_or("reopen the write connection", error))?;
        self.engine().apply_settings(self.committed.settings)?;
        scan_schema(self.engine())?;
        self.context.history.record_reopen();
        self.needs_reopen = false;
        Ok(())
    }
}

impl Drop for DatabaseWriter {
    fn drop(&mut self) {
        self.wal.close(|| self.published.lock().row.applied);
    }
}

/// Returns the size in bytes of the pages that `pragma` counts.
fn measure_pages(writer: &DatabaseWriter, pragma: &str) -> Result<u64, Error> {
    disk::clear_failure();
    let pages = writer
        .engine()
        .run_internal_operation("measure the database", |cached_connection| {
            let connection = cached_connection.connection();
            connection
                .pragma_query_value(None, pragma, |row| row.get::<_, i64>(0))
                .map_err(to_sql_error)
        })?;
    Ok(pages.unsigned_abs() * writer.wal.page_bytes())
}

/// Validates the WAL of the database at `path` while no other program can delete it, and removes an obsolete WAL floor.
fn validate_wal(path: &Path) -> Result<(), Error> {
    let lock = path.exists().then(|| DatabaseLock::acquire(path)).transpose()?;
    let access = lock.as_ref().map_or(FileAccess::Exclusive, DatabaseLock::access);
    if wal_validation::verify_floor(path, access)? == LastClosedBy::OtherProgram {
        wal::remove_floor(path)?;
    }
    Ok(())
}

/// Reads the state from the system tables, or creates them if the database is new.
fn read_or_create_system_tables(
    path: &Path,
    options: &DatabaseOptions,
    connection: &Connection,
) -> Result<ReplicaState, Error> {
    match system_tables::read_status(connection)? {
        SystemTableStatus::Present(state) => Ok(state),
        SystemTableStatus::Empty => {
            let state = ReplicaState {
                version: options.initial_version.unwrap_or(ClusterVersion::NEWEST),
                ..ReplicaState::default()
            };
            system_tables::create(connection, &state)?;
            Ok(state)
        }
        SystemTableStatus::Foreign => Err(Error::UnrecognizedFile {
            path: path.to_owned(),
            reason: "this database was not created by Quorlite; move it out of the data directory, keep the file, and \
             import it with /db/load or /boot"
                .to_owned(),
        }),
        SystemTableStatus::Unsupported(version) => Err(system_tables::unsupported_version_error(connection, version)),
    }
}

/// Opens a write connection on `head`. The connection can be replaced after any transaction, so everything that must
/// outlast a transaction is configured here, except for the cluster's settings, which the caller applies.
pub(super) fn open_write_connection(
    path: &Path,
    options: &DatabaseOptions,
    head: &Arc<Head>,
    context: &Arc<WriterContext>,
    wal_bytes_max: Option<u64>,
) -> Result<CachedConnection, Error> {
    #[cfg(all(debug_assertions, feature = "mutations"))]
    mutation::differences::report_reopen(path);
    let opened = open::open_head_writer(path, options, head);
    let mut connection = opened.map_err(|error| disk::corrupt_page_error_or("open the write connection", error))?;
    if let Some(bytes) = wal_bytes_max {
        open::set_pragma(&connection, "journal_size_limit", &bytes.to_string())?;
    }
    install_callbacks(&mut connection, options, context)?;
    hooks::install_row_hooks(&connection, &context.callbacks);
    context.set_settings(EnabledSettings::default().with(Setting::ForeignKeys, options.foreign_keys));
    Ok(CachedConnection::new(connection, CACHED_STATEMENTS_MAX))
}

/// Installs the extensions, SQL functions, hooks, authorizer and progress handler, all of which share `context`.
pub(crate) fn install_callbacks(
    connection: &mut Connection,
    options: &DatabaseOptions,
    context: &Arc<WriterContext>,
) -> Result<(), Error> {
    let random = Arc::clone(&context.callbacks);
    let random: FillRandom = Arc::new(move |bytes| random.fill_random(bytes));
    hooks::install_collation_hook(connection, &context.callbacks);
    if context.authorizer.mode() == WriterMode::ReadOnlyTransaction {
        options.extensions.install(connection)?;
    } else {
        options.extensions.install_for_writes(connection, &random)?;
    }
    connection::set_bug_fixes(connection, context.callbacks.version());
    install_time_zone(connection, context.callbacks.time_zone.clone())?;
    let callbacks = Arc::clone(&context.callbacks);
    IntegerHook::RandomRowid
        .install(connection, move |candidate| callbacks.choose_random_rowid(candidate))
        .map_err(Error::sqlite("configure the writer"))?;
    functions::install_functions(connection, &context.callbacks)?;
    functions::install_build_functions(connection, &context.callbacks)
        .map_err(|error| disk::take_exhaustion_error_or("register the SQL functions", error))?;
    hooks::install_update_hook(connection, &context.callbacks);
    allowlist::remove_forbidden_modules(connection, context.authorizer.mode().role());
    if context.authorizer.mode() != WriterMode::ReadOnlyTransaction {
        connection::hide(connection, connection::Hideable::DatabasePaths)
            .map_err(Error::sqlite("configure the writer"))?;
    }
    let shared = Arc::clone(context);
    connection
        .authorizer(Some(move |action: rusqlite::hooks::AuthContext<'_>| {
            normalized::observe_action(&action.action);
            authorizer::authorize(&shared, &action)
        }))
        .map_err(Error::sqlite("set the authorizer"))?;
    let shared = Arc::clone(context);
    connection
        .progress_handler(STEPS_PER_POLL, Some(move || shared.interrupt.on_progress()))
        .map_err(Error::sqlite("set the progress handler"))
}
