//! Applies log entries on the database's only write connection.
//!
//! A batch of entries runs in one SQLite transaction, which also stores the index of the last entry. For example, if
//! the node crashes while applying entries 41 to 50, the database afterward contains either all ten and index 50, or
//! none of them and index 40. Apply resumes from the stored index, so no entry takes effect twice.
//!
//! ```text
//!  begin ──► run, run, run … ──► commit                          the whole batch
//!               │
//!               └─ retry ──► rollback ──► begin, run, commit     entry by entry, with savepoints
//! ```
//!
//! A commit is *pending* until it is published: only this connection sees it, and it does not survive a crash. See
//! `ffi::head`. There are two ways back: [`DatabaseWriter::rollback`] undoes the open transaction, and
//! [`DatabaseWriter::discard_pending_commits`] also discards every pending commit. Pending commits belong to the head and
//! not to the connection, so a connection that cannot roll back is replaced without losing them.
//!
//! Invariants:
//!
//! * User data and the `sqlite_quorlite` row, which holds the applied index, are committed together (invariant D2).
//! * An error returned while applying an entry is a node failure, such as a disk error. A statement's own failure, such
//!   as a constraint violation, is part of the reply instead (invariant D4).

use std::io;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use protocol::request::{OutcomeKind, StatementResult, WriteCounters, WriteReply, WriteRequest};
use protocol::version::ClusterVersion;
use protocol::{Position, entry, fault};
use rusqlite::Connection;
use sql_syntax::Setting;

use crate::callbacks::row_changes::EncodedGroup;
use crate::connection::extensions::FillRandom;
use crate::connection::open::DatabaseOptions;
use crate::connection::{allowlist, open};
use crate::durability::checkpoint::Checkpointer;
use crate::durability::{Wal, wal_validation};
use crate::error::Error;
use crate::ffi::database_lock::DatabaseLock;
use crate::ffi::head::{Commit, Head};
use crate::ffi::statement::{CachedConnection, SqlError, StepStatus, to_sql_error};
use crate::ffi::{connection, functions, hooks, vfs};
use crate::integrity::pages;
use crate::integrity::pages::CheckDepth;
use crate::limits::interrupt::{Interrupt, STEPS_PER_POLL};
use crate::limits::sizes::SqlLimits;
use crate::statistics::normalized;
use crate::storage::wal::{FileAccess, LastClosedBy};
use crate::storage::{disk, wal};
use crate::system_tables::{ReplicaState, SystemTableStatus};
use crate::write::attempt::{AttemptOutcome, ExecutedEntry, RetryState};
use crate::write::ddl::capture::cache_shadow_table_columns;
use crate::write::ddl::checks::{check_settings, references_system_table};
use crate::write::ddl::reload::{close_temp_database, reload_schema, scan_schema};
use crate::write::engine::authorizer::ATTACH_UNSUPPORTED_MESSAGE;
use crate::write::engine::authorizer_state::{Finality, WriterMode};
use crate::write::engine::context::WriterContext;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;
use crate::write::engine::{Engine, authorizer};
use crate::write::request::RequestAttempt;
use crate::write::script::{ScriptFormat, ScriptOutcome, ScriptRun};
use crate::write::statement::effect_hash::EffectHash;
use crate::write::statement::outcome::read_only_error;
use crate::write::statement::unit::SavepointPolicy;
use crate::write::system_rows::{SystemTables, SystemTablesMut};
use crate::{error, system_tables};

#[cfg(test)]
mod tests;

/// Capacity of the prepared statement cache. Each statement takes a few KiB.
const CACHED_STATEMENTS_MAX: usize = 256;
const VACUUM_IN_TRANSACTION_MESSAGE: &str = "cannot VACUUM from within a transaction";

/// The connection that applies log entries. Each database has exactly one.
pub struct DatabaseWriter {
    // Declared before `context` so that the connection is dropped first. Its callbacks refer to the context.
    cached_connection: CachedConnection,
    context: Arc<WriterContext>,
    wal: Wal,
    /// Set after a commit was discarded or a rollback failed, until the connection has been reopened.
    needs_reopen: bool,
    options: DatabaseOptions,
    limits: SqlLimits,
    path: PathBuf,
    /// The `sqlite_quorlite` row, including uncommitted changes.
    state: ReplicaState,
    /// The `sqlite_quorlite` row as of the last commit, which may be pending.
    committed: ReplicaState,
    /// The `sqlite_quorlite` row and the settings as of the last published commit.
    published: Arc<Mutex<(ReplicaState, EnabledSettings)>>,
    /// The settings that each entry starts with, including uncommitted changes.
    settings: EnabledSettings,
    committed_settings: EnabledSettings,
    /// Whether a foreign key referenced a system table when the database was opened. SQL cannot create such a key,
    /// but a loaded file can contain one.
    references_system_table: bool,
    last_closed: LastClosedBy,
}

/// A commit that readers and crash recovery cannot see yet.
#[must_use = "a pending commit must be published or discarded"]
pub struct PendingCommit {
    head: Arc<Head>,
    commit: Arc<Commit>,
    state: ReplicaState,
    settings: EnabledSettings,
    published: Arc<Mutex<(ReplicaState, EnabledSettings)>>,
}

impl PendingCommit {
    /// Returns the `sqlite_quorlite` row as of this commit.
    pub fn state(&self) -> &ReplicaState {
        &self.state
    }

    /// Returns whether foreign keys are enforced at the start of each entry after this commit.
    pub fn enforces_foreign_keys(&self) -> bool {
        self.settings.has(Setting::ForeignKeys)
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
        *self.published.lock() = (self.state.clone(), self.settings);
        Ok(())
    }
}

impl DatabaseWriter {
    /// Opens the database at `path`, creating the file and the system tables if necessary.
    ///
    /// # Errors
    ///
    /// Returns [`Error::UnrecognizedFile`] if the database was not created by Quorlite or was written by a newer
    /// release, [`Error::CorruptFile`] if the WAL has lost frames that were already checkpointed, and [`Error::Sqlite`]
    /// if SQLite cannot open the database.
    pub fn open(path: &Path, options: &DatabaseOptions) -> Result<Self, Error> {
        disk::clear_failure();
        // Count the writes made while opening as a new transaction. Small transactions skip the free disk space check,
        // so a node can start even if its disk is nearly full.
        disk::begin_transaction();
        let last_closed = validate_wal(path)?;
        let anchor = open::open_writer(path, options)?;
        let state = read_or_create_system_tables(path, options, &anchor)?;
        if let Some(entry::ClusterSettings { extensions, .. }) = entry::ClusterSettings::decode_stored(&state.settings)
        {
            fault!(OwnExtensions, let extensions = options.extensions.available());
            options.extensions.set_enabled(&extensions);
        }
        let page_bytes = anchor
            .pragma_query_value(None, "page_size", |row| row.get::<_, i64>(0))
            .map_err(Error::sqlite("read the page size"))?;
        // The anchor runs no more statements, so free its parsed schema and its page cache.
        open::set_pragma(&anchor, "writable_schema", "RESET")?;
        anchor.release_memory().map_err(Error::sqlite("free the page cache"))?;
        let head = Arc::new(Head::open(path, anchor, page_bytes as u64)?);
        let context = Arc::new(WriterContext::new(options, WriterMode::Request(Finality::Committed)));
        let cached_connection = open_write_connection(path, options, &head, &context, None)?;
        options.extensions.log_loaded();
        let settings = context.settings();
        let mut writer = Self {
            settings,
            committed_settings: settings,
            references_system_table: false,
            cached_connection,
            context,
            wal: Wal::new(path, head, page_bytes as u64),
            needs_reopen: false,
            options: options.clone(),
            limits: options.limits,
            path: path.to_owned(),
            committed: state.clone(),
            published: Arc::new(Mutex::new((state.clone(), settings))),
            state,
            last_closed,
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
        self.wal.head().close();
        *self = Self::open(&self.path, &self.options)?;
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

    /// Returns whether the database was last closed by another program, such as the `sqlite3` shell, which may have
    /// modified the data.
    ///
    /// Also true for a database that was just received from a peer, because such a file has never had a WAL.
    pub fn was_closed_by_another_program(&self) -> bool {
        self.last_closed == LastClosedBy::OtherProgram
    }

    /// Returns a handle that can interrupt the running statement from any thread.
    pub fn interrupt_handle(&self) -> Interrupt {
        self.context.interrupt.clone()
    }

    /// Returns the `sqlite_quorlite` row, including uncommitted changes.
    pub fn state(&self) -> &ReplicaState {
        &self.state
    }

    /// Returns the `sqlite_quorlite` row for modification. [`Self::commit`] writes the modified row to the database.
    pub fn state_mut(&mut self) -> &mut ReplicaState {
        &mut self.state
    }

    /// Returns the `sqlite_quorlite` row as of the last commit, which may be pending.
    pub fn committed(&self) -> &ReplicaState {
        &self.committed
    }

    /// Returns the `sqlite_quorlite` row as of the last published commit.
    pub fn published(&self) -> ReplicaState {
        self.published.lock().0.clone()
    }

    /// Returns the applied index as of the last published commit, or 0 if no entry has been applied.
    pub fn published_index(&self) -> u64 {
        self.published_position().map_or(0, |at| at.index)
    }

    fn published_position(&self) -> Option<Position> {
        self.published.lock().0.applied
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
        self.settings.has(Setting::ForeignKeys)
    }

    /// Enables or disables foreign key enforcement. Inside a transaction, the change commits or rolls back with the
    /// transaction. Outside a transaction, no commit may be pending.
    pub fn set_foreign_key_enforcement(&mut self, on: bool) -> Result<(), Error> {
        fault!(OwnForeignKeys, return Ok(()));
        self.settings = self.settings.with(Setting::ForeignKeys, on);
        if self.engine().is_autocommit() {
            self.committed_settings = self.settings;
            self.published.lock().1 = self.settings;
        }
        self.engine().apply_settings(self.settings)
    }

    /// Enables or disables change capture for subsequent entries. Must be called between transactions.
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

    /// Returns whether row changes are captured.
    pub fn captures_changes(&self) -> bool {
        self.context.callbacks.row_changes.is_enabled()
    }

    /// Drains the row changes captured since the last call, which belong to the entry at `index`, and passes them to
    /// `on_group` as encoded [`protocol::changes::ChangeGroup`]s.
    ///
    /// # Errors
    ///
    /// Fails if changes were lost during capture or if `on_group` fails. The entry's effect on the database is kept.
    pub fn take_changes(&self, index: u64, on_group: impl FnMut(EncodedGroup<'_>) -> io::Result<()>) -> io::Result<()> {
        if self.context.callbacks.row_changes.is_enabled() {
            self.context
                .callbacks
                .row_changes
                .drain_groups(index, self.state.clock_us, on_group)
        } else {
            Ok(())
        }
    }

    /// Starts the row hash of an entry, which summarizes the rows that the entry changes. A rollback restarts it.
    ///
    /// Does nothing while an undo records the changes, because a `DELETE` that has truncated its table on the leader then
    /// deletes row by row.
    pub fn start_row_hash(&mut self) {
        let callbacks = &self.context.callbacks;
        if !callbacks.row_changes.is_recording() {
            callbacks.row_hash.lock().start();
        }
    }

    /// Returns the row hash of the entry that has just run, or `None` if it was not [started](Self::start_row_hash). See
    /// docs/internals/formats.md#row-hash.
    pub fn finish_row_hash(&mut self) -> Option<u64> {
        self.context.callbacks.row_hash.lock().finish()
    }

    /// Begins a transaction, after discarding any TEMP tables of the previous transaction.
    pub fn begin(&mut self) -> Result<(), Error> {
        disk::clear_failure();
        disk::begin_transaction();
        self.reopen_if_needed()?;
        self.wal.head().observe_checkpoints();
        connection::reset_spill_count(self.cached_connection.connection());
        let engine = self.engine();
        close_temp_database(engine)?;
        if self.context.history.has_rolled_back_fts3() {
            reload_schema(engine, StatementFlags::SCHEMA)?;
        }
        self.context.history.begin_write_transaction();
        // Restoring the settings after the previous entry may have failed because the disk was full.
        self.restore_settings()?;
        engine.run_internal("BEGIN IMMEDIATE")
    }

    /// Sets the maximum memory that each subsequent write may use, in bytes.
    pub fn set_memory_limit(&mut self, bytes_max: i64) {
        self.limits.entry_memory_max = bytes_max;
    }

    /// Sets whether the subsequent writes are in the log. If a [`Finality::Tentative`] write finds corruption, it
    /// fails with [`Error::Unrepeatable`], or [`Self::run`] requests a retry without the failed statement; see
    /// [`RetryState::take_unrepeatable_failure`].
    pub fn set_finality(&mut self, finality: Finality) {
        fault!(QuarantineOnStatementCorruption, return);
        self.context.authorizer.set_mode(WriterMode::Request(finality));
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

    /// Returns whether the current or last transaction ran a schema statement, such as REINDEX or DROP INDEX.
    pub fn has_changed_schema(&self) -> bool {
        self.context.history.has_changed_schema()
    }

    /// Checks that no statement has left the transaction in a state in which [`Self::commit`] cannot write.
    ///
    /// # Errors
    ///
    /// Returns [`Error::CorruptDatabase`] if SQLite has found corruption in this transaction.
    pub fn check_writable(&self) -> Result<(), Error> {
        self.engine().check_writable()
    }

    /// Returns whether the current transaction has outgrown the page cache and written pages to the WAL.
    pub fn is_large_transaction(&self) -> bool {
        connection::has_spilled(self.cached_connection.connection())
    }

    /// Returns the size of the database, including the changes of the current transaction, in bytes.
    pub fn file_bytes(&self) -> Result<u64, Error> {
        self.measure_pages("page_count")
    }

    /// Returns the size of the database without its free pages, in bytes.
    pub fn used_bytes(&self) -> Result<u64, Error> {
        Ok(self.file_bytes()?.saturating_sub(self.measure_pages("freelist_count")?))
    }

    /// Returns the size in bytes of the pages that `pragma` counts.
    fn measure_pages(&self, pragma: &str) -> Result<u64, Error> {
        disk::clear_failure();
        let pages = self
            .engine()
            .run_internal_operation("measure the database", |cached_connection| {
                let connection = cached_connection.connection();
                connection
                    .pragma_query_value(None, pragma, |row| row.get::<_, i64>(0))
                    .map_err(to_sql_error)
            })?;
        Ok(pages.unsigned_abs() * self.wal.page_bytes())
    }

    /// Runs one write in the current transaction, and advances the clock and counters in [`Self::state`].
    ///
    /// # Errors
    ///
    /// Any error is a node failure, and the caller must stop applying entries.
    pub fn run(
        &mut self,
        request: &WriteRequest,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<AttemptOutcome, Error> {
        debug_assert!(
            !self.engine().is_autocommit(),
            "statements would commit without the applied index (D2)"
        );
        self.state.advance_clock(request.clock_us);
        let clock_us = self.state.clock_us;
        fault!(LocalClock, let clock_us = clock_us + i64::from(crate::write::statement::determinism::local_random() as u32));
        let _clock = vfs::ClockGuard::bind(clock_us);
        fault!(is_diverging(&self.path), let request = &WriteRequest { seed: crate::write::statement::determinism::local_random(), ..request.clone() });
        let engine = Engine {
            cached_connection: &self.cached_connection,
            context: &self.context,
        };
        let mut wanted = self.settings;
        if let Some(session) = &request.session {
            wanted = wanted.overridden_by(session);
            if let Some(error) = check_settings(engine, wanted, StatementFlags::default())? {
                let reply = error.into();
                let effect = self.state.effect;
                return Ok(AttemptOutcome::Done(ExecutedEntry {
                    has_node_local_rows: false,
                    reply,
                    effect,
                }));
            }
        }
        engine.apply_settings(wanted)?;
        let attempt = RequestAttempt {
            request,
            limits: &self.limits,
            counters: self.state.counters(),
            effect: self.state.effect,
            savepoint_policy,
            retry_state,
        };
        let outcome =
            self.cached_connection
                .with_memory_limit(self.limits.entry_memory_max, engine.stack_bytes_max(), || {
                    attempt.run(engine)
                });
        let (outcome, counters) = self.finish_write(outcome)?;
        self.state.set_counters(counters);
        Ok(outcome)
    }

    /// Runs an SQL dump atomically in the current transaction, and advances the clock and counters in [`Self::state`].
    /// Reads `text` one statement at a time, so memory use is bounded by the longest statement.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NodeFailure`], or [`Error::Io`] if `text` cannot be read. The caller must stop applying
    /// entries.
    pub fn run_script(&mut self, text: &mut dyn Read, clock_us: i64, seed: u64) -> Result<ScriptOutcome, Error> {
        self.run_script_in_format(text, ScriptFormat::Sql, clock_us, seed)
    }

    /// Like [`Self::run_script`], but for the script of a [table restore](crate::transfer::table_restore).
    pub fn run_restore_script(
        &mut self,
        script: &mut dyn Read,
        clock_us: i64,
        seed: u64,
    ) -> Result<ScriptOutcome, Error> {
        self.run_script_in_format(script, ScriptFormat::TableRestore, clock_us, seed)
    }

    fn run_script_in_format(
        &mut self,
        script: &mut dyn Read,
        format: ScriptFormat,
        clock_us: i64,
        seed: u64,
    ) -> Result<ScriptOutcome, Error> {
        debug_assert!(
            !self.engine().is_autocommit(),
            "statements would commit without the applied index (D2)"
        );
        self.state.advance_clock(clock_us);
        let _clock = vfs::ClockGuard::bind(self.state.clock_us);
        let engine = Engine {
            cached_connection: &self.cached_connection,
            context: &self.context,
        };
        engine.apply_settings(self.settings)?;
        let run = || ScriptRun::new(engine, &mut self.state, &self.options, &self.limits, seed).run(script, format);
        let outcome =
            self.cached_connection
                .with_memory_limit(self.limits.entry_memory_max, engine.stack_bytes_max(), run);
        self.finish_write(outcome)
    }

    /// Restores the settings after a write has ended with `outcome`, and returns that outcome unless the write has been
    /// interrupted.
    pub(super) fn finish_write<T>(&self, outcome: Result<T, Error>) -> Result<T, Error> {
        // Restore the settings on failure too: after running out of disk or memory, the batch is retried on this
        // connection.
        self.restore_settings()?;
        let outcome = outcome?;
        // Even a write that seems to have succeeded must not be committed. A virtual table may have ignored the error of
        // a nested statement, or the interrupt may be waiting for the next statement.
        self.engine().check_interrupt()?;
        Ok(outcome)
    }

    /// Returns whether `request` is a single VACUUM, which cannot run inside a transaction.
    pub fn runs_outside_transaction(request: &WriteRequest) -> bool {
        let mut statements = request.statements.iter().filter(|text| !text.sql.is_empty());
        match (statements.next(), statements.next()) {
            (Some(text), None) => sql_syntax::begins_with(&text.sql, &["VACUUM"]),
            (_, _) => false,
        }
    }

    /// Runs a VACUUM request (see [`Self::runs_outside_transaction`]), and advances the clock in [`Self::state`].
    ///
    /// VACUUM commits and is published on its own, before the applied index is stored. After a crash it may therefore
    /// run again, which is harmless. No commit may be pending.
    pub fn run_outside_transaction(&mut self, request: &WriteRequest) -> Result<ExecutedEntry, Error> {
        debug_assert!(
            self.wal.pending_frames().is_none(),
            "VACUUM would publish a pending commit (D1)"
        );
        debug_assert!(self.engine().is_autocommit(), "VACUUM cannot run in a transaction");
        disk::clear_failure();
        self.state.advance_clock(request.clock_us);
        let mut effect_hash = EffectHash::new(self.state.effect);
        let mut outcomes = Vec::new();
        for text in request.statements.iter().filter(|text| !text.sql.is_empty()) {
            let counters = request
                .session
                .map_or_else(|| self.state.counters(), |session| session.counters);
            let changes = WriteCounters::from(counters);
            let result = match request
                .session
                .and_then(|session| session.setting(Setting::QueryOnly.bit()))
            {
                Some(true) => Err(read_only_error()),
                Some(false) | None => self.run_vacuum(&text.sql)?,
            };
            self.wal.head().publish(&self.record_commit()?)?;
            match &result {
                Err(error) if !error::is_corruption_code(error.code) => effect_hash.add_error(error.primary_code()),
                // Corruption stays out of the hash. Otherwise a majority of corrupt replicas could outvote an intact
                // replica before the verification has finished.
                Ok(()) | Err(_) => effect_hash.add_changes(&changes),
            }
            let kind = result.map_or_else(OutcomeKind::Error, |()| OutcomeKind::Changes(changes));
            outcomes.push(StatementResult::new(kind));
        }
        Ok(ExecutedEntry {
            has_node_local_rows: false,
            reply: WriteReply {
                outcomes,
                ..WriteReply::default()
            },
            effect: effect_hash.finish(),
        })
    }

    /// Writes the `sqlite_quorlite` row, commits, and publishes the commit. No earlier commit may be pending. The commit
    /// is not guaranteed to be durable until [`Self::make_durable`] is called.
    ///
    /// The inner error is a failure that SQLite detects only at commit, e.g. in a virtual table. The caller must then
    /// roll back.
    pub fn commit(&mut self) -> Result<Result<(), SqlError>, Error> {
        match self.commit_pending(|_| {})? {
            Ok(commit) => commit.publish().map(Ok),
            Err(error) => Ok(Err(error)),
        }
    }

    /// Like [`Self::commit`], but leaves the commit pending.
    ///
    /// Calls `before_commit` after the transaction's last row change and before the commit takes effect. This is the
    /// earliest time at which [`Self::take_changes`] is complete, because a virtual table can write during COMMIT, e.g.
    /// for an FTS4 `automerge`. `before_commit` must not run SQL.
    pub fn commit_pending(
        &mut self,
        before_commit: impl FnOnce(&Self),
    ) -> Result<Result<PendingCommit, SqlError>, Error> {
        let engine = self.engine();
        engine.run_internal_operation("write sqlite_quorlite", |cached_connection| {
            system_tables::write_state(cached_connection, &self.state)
        })?;
        cache_shadow_table_columns(engine)?;
        let commit = || engine.try_commit();
        if let Err(error) = hooks::with_commit_hook(engine.connection(), || before_commit(self), commit)? {
            return Ok(Err(error));
        }
        // The commit succeeded, so SQLite recovered from any allocation or file creation that failed since the last
        // write ended. Clear the recorded failure.
        disk::take_exhaustion();
        disk::check_failure("commit")?;
        let commit = self.record_commit()?;
        self.wal.start_writeback()?;
        self.context.callbacks.row_changes.record_commit();
        self.committed = self.state.clone();
        self.committed_settings = self.settings;
        Ok(Ok(PendingCommit {
            head: Arc::clone(self.wal.head()),
            commit,
            state: self.state.clone(),
            settings: self.settings,
            published: Arc::clone(&self.published),
        }))
    }

    fn record_commit(&self) -> Result<Arc<Commit>, Error> {
        let index = self.state.applied.map_or(0, |at| at.index);
        self.wal.head().record_commit(index, self.state.content_id())
    }

    /// Undoes the open transaction, if there is one, including its changes to the state and the settings. Pending commits
    /// are kept. If ROLLBACK fails, closes the connection instead, and opens a new one on the same head.
    ///
    /// # Errors
    ///
    /// Returns a disk or memory failure. If resources are exhausted, the call can be repeated.
    pub fn rollback(&mut self) -> Result<(), Error> {
        self.end_transaction()?;
        self.return_to_last_commit()
    }

    /// Like [`Self::rollback`], but also discards all pending commits. None of them may be published concurrently or
    /// afterward.
    pub fn discard_pending_commits(&mut self) -> Result<(), Error> {
        self.end_transaction()?;
        if self.wal.pending_frames().is_some() {
            self.wal.head().discard();
            self.needs_reopen = true;
            (self.committed, self.committed_settings) = self.published.lock().clone();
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

    /// Resets the head, the state and the connection to the last commit that is pending or published.
    fn return_to_last_commit(&mut self) -> Result<(), Error> {
        self.needs_reopen |= self.wal.head().discard_unrecorded();
        self.state = self.committed.clone();
        self.settings = self.committed_settings;
        self.reopen_if_needed()?;
        reload_schema(self.engine(), StatementFlags::SCHEMA | StatementFlags::STATISTICS)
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

    /// Returns whether the caller must commit before applying the next entry. If the schema has FTS3 or FTS4 tables or
    /// enforced deferred foreign keys, an entry's effects could otherwise depend on how this replica batches entries,
    /// which would violate determinism (invariant D3). The same is true after an entry has used TEMP tables or
    /// `case_sensitive_like`, whose effects can be discarded only between transactions, or has raised the version.
    pub fn needs_own_transaction(&self) -> bool {
        self.context.needs_own_transaction()
            || self.state.version != self.committed.version
            || self.engine().has_temp_database()
            || self.context.history.has_replaced_like()
    }

    /// Fsyncs the WAL if necessary. Returns the position of the last entry that is now durable in the database, i.e.
    /// the last entry published before the fsync.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NodeFailure`] or [`Error::Poisoned`]. A failed fsync is never retried (invariant D5).
    pub fn make_durable(&mut self) -> Result<Option<Position>, Error> {
        self.wal.make_durable(self.published_position())
    }

    /// Fsyncs the WAL, and from now on records the position of each fsync for [`crate::rewind_wal`]. While another
    /// program's checkpoint is running, this removes the recorded position instead, and must be called again.
    ///
    /// # Errors
    ///
    /// See [`Self::make_durable`].
    pub fn enable_flush_mark(&mut self) -> Result<(), Error> {
        self.wal.enable_flush_mark(self.published_position())
    }

    /// Opens a connection that checkpoints this database.
    ///
    /// # Errors
    ///
    /// [`Error::ResourceExhausted`] if file descriptors or disk space run out, and [`Error::Sqlite`] otherwise.
    pub fn open_checkpointer(&self) -> Result<Checkpointer, Error> {
        Checkpointer::open(Arc::clone(self.wal.head()), &self.path, &self.options)
    }

    /// Replaces the progress handler with `on_step`, which SQLite calls at every virtual machine step.
    #[cfg(test)]
    pub(crate) fn observe_steps(&mut self, on_step: Option<impl FnMut() -> bool + Send + 'static>) {
        let connection = self.cached_connection.connection_mut();
        connection.progress_handler(1, on_step).unwrap();
    }

    /// Runs a checkpoint between two transactions.
    #[cfg(test)]
    pub(crate) fn checkpoint(&self) -> Result<Option<connection::CheckpointProgress>, Error> {
        self.open_checkpointer()?.finish(self.published_index())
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

    /// Commits a transaction that leaves the content unchanged. After a complete checkpoint, this makes SQLite restart
    /// the WAL without waiting for the next write. Must be called between batches, and no commit may be pending.
    pub fn restart_wal(&mut self) -> Result<(), Error> {
        debug_assert!(
            self.wal.pending_frames().is_none(),
            "the WAL cannot restart while a commit is pending"
        );
        // SQLite does not write a page if a row is replaced with identical bytes, so first write a different row.
        let different = ReplicaState {
            effect: !self.state.effect,
            ..self.state.clone()
        };
        let committed = self.begin().and_then(|()| {
            self.engine()
                .run_internal_operation("write sqlite_quorlite", |cached_connection| {
                    system_tables::write_state(cached_connection, &different)
                })?;
            self.commit()
        });
        if !matches!(committed, Ok(Ok(()))) {
            self.discard_pending_commits()?;
        }
        committed.map(drop)
    }

    /// Rebuilds all indexes, and commits durably if the database then passes the integrity check. Blocks until done.
    ///
    /// # Errors
    ///
    /// [`Error::CorruptDatabase`] if corruption remains, or [`Error::Sqlite`]. The database is then unchanged, and the
    /// writer must not be used again.
    pub fn rebuild_indexes(&mut self) -> Result<(), Error> {
        self.begin()?;
        let rebuilt = self.without_authorizer(|connection| {
            pages::reindex_all(connection)?;
            pages::check_integrity(connection, CheckDepth::Indexes, 1)
        });
        let report = rebuilt.map_err(Error::sqlite("rebuild the indexes"))?;
        let failed = |message| Error::CorruptDatabase {
            what: "rebuild the indexes".to_owned(),
            message,
        };
        if let Some(problem) = report.corruption.into_iter().next() {
            return Err(failed(problem));
        }
        self.commit()?.map_err(|error| failed(error.message))?;
        self.make_durable().map(drop)
    }

    /// Returns the system tables for reading.
    pub fn system_tables(&self) -> SystemTables<'_> {
        SystemTables::new(self.engine())
    }

    /// Returns the system tables for changing them in the open transaction.
    pub fn system_tables_mut(&self) -> SystemTablesMut<'_> {
        SystemTablesMut::new(self.engine())
    }

    /// Calls `read` with the authorizer disabled. Its queries see the uncommitted changes of the current transaction.
    pub(crate) fn without_authorizer<T>(&self, read: impl FnOnce(&Connection) -> T) -> T {
        self.engine()
            .without_authorizer(|cached_connection| read(cached_connection.connection()))
    }

    /// Resets the settings that an entry has changed, except for foreign key enforcement, which each entry sets for
    /// itself. Changing a setting discards all prepared statements, and libSQL sessions enable foreign keys in every
    /// entry. No internal statement depends on that setting, unless a foreign key references a system table.
    fn restore_settings(&self) -> Result<(), Error> {
        if self.references_system_table {
            return self.engine().apply_settings(self.settings);
        }
        let is_enforced = self.context.settings().has(Setting::ForeignKeys);
        self.engine()
            .apply_settings(self.settings.with(Setting::ForeignKeys, is_enforced))
    }

    /// Returns the settings that each entry starts with.
    pub(crate) fn settings(&self) -> EnabledSettings {
        self.settings
    }

    pub(super) fn limits(&self) -> &SqlLimits {
        &self.limits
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
        self.engine().apply_settings(self.settings)?;
        scan_schema(self.engine())?;
        self.context.history.record_reopen();
        self.needs_reopen = false;
        Ok(())
    }

    /// Runs VACUUM. The inner error is the statement's result.
    fn run_vacuum(&self, sql: &str) -> Result<Result<(), SqlError>, Error> {
        let engine = self.engine();
        // Discard the TEMP tables first. If a TEMP table had the same name as an ordinary table, VACUUM would recreate
        // the ordinary table's indexes on the TEMP table.
        close_temp_database(engine)?;
        let length_guard = engine.allow_long_values()?;
        let result = self
            .context
            .authorizer
            .run_in_mode(WriterMode::Vacuum, || run_vacuum_statement(engine, sql));
        drop(length_guard);
        // The leader cannot try a VACUUM in advance, so corruption may be found on every replica. The VACUUM then only
        // fails, and the verification decides which replicas are quarantined.
        match result
            .as_ref()
            .map_or_else(|error| engine.check_node_failure(error), |()| Ok(()))
        {
            Err(Error::CorruptDatabase { .. }) => {}
            checked => checked?,
        }
        reload_schema(engine, StatementFlags::SCHEMA | StatementFlags::STATISTICS)?;
        Ok(result.map_err(|mut error| {
            if let Some(reason) = self.context.authorizer.take_denial_reason() {
                error.message = reason.to_owned();
            }
            error
        }))
    }
}

impl Drop for DatabaseWriter {
    fn drop(&mut self) {
        self.wal.close(|| self.published.lock().0.applied);
    }
}

/// Runs `sql`, a VACUUM statement, to completion. Fails if `sql` contains more than one statement.
fn run_vacuum_statement(engine: Engine<'_>, sql: &str) -> Result<(), SqlError> {
    // Reject VACUUM INTO without running it. SQLite evaluates the file name expression before it calls the authorizer,
    // and that expression could run forever.
    if sql_syntax::tokenize(sql).any(|word| word.eq_ignore_ascii_case("INTO")) {
        return Err(SqlError::with_code(
            rusqlite::ffi::SQLITE_AUTH,
            ATTACH_UNSUPPORTED_MESSAGE,
        ));
    }
    let (statement, _, tail) = engine.prepare(sql)?;
    if !tail.trim().is_empty() {
        return Err(SqlError::new(VACUUM_IN_TRANSACTION_MESSAGE));
    }
    if let Some(mut statement) = statement {
        let mut execution = statement.begin();
        while execution.step()? == StepStatus::Row {}
    }
    Ok(())
}

/// Validates the WAL of the database at `path` while no other program can delete it, and removes an obsolete WAL floor.
fn validate_wal(path: &Path) -> Result<LastClosedBy, Error> {
    let lock = path.exists().then(|| DatabaseLock::acquire(path)).transpose()?;
    let access = lock.as_ref().map_or(FileAccess::Exclusive, DatabaseLock::access);
    let last_closed = wal_validation::verify_floor(path, access)?;
    if last_closed == LastClosedBy::OtherProgram {
        wal::remove_floor(path)?;
    }
    Ok(last_closed)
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
    let mut connection = open::open_head_writer(path, options, head)?;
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
