//! The SQLite transaction in which a batch of log entries runs.
//!
//! The transaction also stores the index of its last entry. For example, if the node crashes while applying entries 41
//! to 50, the database afterward contains either all ten and index 50, or none of them and index 40. Apply resumes from
//! the stored index, so no entry takes effect twice.
//!
//! ```text
//!  begin ──► run, run, run … ──► commit                          the whole batch
//!               │
//!               └─ retry ──► rollback ──► begin, run, commit     entry by entry, with savepoints
//! ```
//!
//! Invariants:
//!
//! * User data and the `sqlite_quorlite` row, which holds the applied index, are committed together (invariant D2).
//! * An error returned while applying an entry is a node failure, such as a disk error. A statement's own failure, such
//!   as a constraint violation, is part of the reply instead (invariant D4).

use std::io;
use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use protocol::fault;
use protocol::request::{SessionCounters, WriteRequest};
use protocol::time_zone::TimeZone;
use protocol::version::ClusterVersion;
use sql_syntax::Setting;

use crate::callbacks::row_changes::EncodedGroup;
use crate::error::Error;
use crate::ffi::hooks;
use crate::ffi::statement::SqlError;
use crate::ffi::vfs::ClockGuard;
use crate::limits::accounting;
use crate::storage::disk;
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::write::attempt::{AttemptOutcome, ExecutedEntry, RetryState};
use crate::write::ddl::capture::cache_shadow_table_columns;
use crate::write::ddl::checks::check_settings;
use crate::write::ddl::schema_hash::hash_schema_changes;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;
use crate::write::entry_scope::{EntryOptions, EntryScope};
use crate::write::request::RequestAttempt;
use crate::write::script::{ScriptFormat, ScriptOutcome, ScriptRun};
use crate::write::statement::unit::SavepointPolicy;
use crate::write::system_rows::{SystemTables, SystemTablesMut};
use crate::write::writer::{DatabaseWriter, PendingCommit, TransactionalState};

/// An open transaction on the write connection.
///
/// Dropping it runs no SQL, because a rollback can fail, and a corrupt database must not be rolled back at all. The
/// transaction is then *abandoned*, and ends with [`DatabaseWriter::rollback`], or else before the next one begins.
pub struct WriteTransaction<'w> {
    writer: &'w mut DatabaseWriter,
    state: TransactionalState,
}

impl<'w> WriteTransaction<'w> {
    /// Begins a transaction on top of the last commit, which may be pending.
    ///
    /// # Errors
    ///
    /// Any error is a node failure, and abandons the transaction.
    pub fn begin(writer: &'w mut DatabaseWriter) -> Result<Self, Error> {
        let state = writer.begin_sqlite_transaction()?;
        Ok(Self { writer, state })
    }

    /// Returns the writer, for inspection.
    pub fn writer(&self) -> &DatabaseWriter {
        self.writer
    }

    /// Returns the `sqlite_quorlite` row, including the changes of this transaction.
    pub fn state(&self) -> &ReplicaState {
        &self.state.row
    }

    /// Returns the `sqlite_quorlite` row for modification. [`Self::commit`] writes it to the database.
    pub fn state_mut(&mut self) -> &mut ReplicaState {
        &mut self.state.row
    }

    /// Returns the system tables for reading.
    pub fn system_tables(&self) -> SystemTables<'_> {
        SystemTables::new(self.writer.engine())
    }

    /// Returns the system tables for modification.
    pub fn system_tables_mut(&mut self) -> SystemTablesMut<'_> {
        SystemTablesMut::new(self.engine())
    }

    /// Returns the engine, for a change that belongs to this transaction.
    fn engine(&self) -> Engine<'_> {
        let engine = self.writer.engine();
        // The compiler cannot know that a statement such as `INSERT OR ROLLBACK` has ended the transaction.
        debug_assert!(!engine.is_autocommit(), "SQLite has rolled back this transaction (D2)");
        engine
    }

    /// Returns the settings that each entry starts with.
    pub(super) fn settings(&self) -> EnabledSettings {
        self.state.settings
    }

    /// Enables or disables foreign key enforcement for subsequent entries. The change commits or rolls back with this
    /// transaction.
    pub fn set_foreign_key_enforcement(&mut self, on: bool) -> Result<(), Error> {
        fault!(OwnForeignKeys, return Ok(()));
        self.state.settings = self.state.settings.with(Setting::ForeignKeys, on);
        self.writer.engine().apply_settings(self.state.settings)
    }

    /// Sets the time zone of subsequent transactions, which must also be in the settings of [`Self::state`].
    pub fn set_time_zone(&mut self, zone: Option<TimeZone>) {
        self.state.time_zone = zone.map(Arc::new);
    }

    /// Applies `options` until the returned scope ends, even if this transaction is replaced by another for a retry.
    pub fn begin_entry(&mut self, options: EntryOptions) -> EntryScope {
        EntryScope::begin(self.writer.context(), options)
    }

    /// Runs one write, and advances the clock and counters in [`Self::state`].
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
        self.state.row.advance_clock(request.clock_us);
        let clock_us = self.state.row.clock_us;
        fault!(LocalClock, let clock_us = clock_us + i64::from(crate::write::statement::determinism::local_random() as u32));
        let _clock = ClockGuard::bind(clock_us);
        let mut settings = self.state.settings;
        if let Some(session) = &request.session {
            settings = settings.overridden_by(session);
            if let Some(error) = check_settings(self.writer.engine(), settings, StatementFlags::empty())? {
                return Ok(AttemptOutcome::Done(ExecutedEntry {
                    has_node_local_rows: false,
                    reply: error.into(),
                    effect: self.state.row.effect,
                }));
            }
        }
        let attempt = RequestAttempt {
            request,
            limits: &self.writer.options().limits,
            counters: self.state.row.counters(),
            effect: self.state.row.effect,
            savepoint_policy,
            retry_state,
        };
        let (outcome, counters) = self.run_client_sql(settings, |engine| attempt.run(engine))?;
        self.state.row.set_counters(counters);
        Ok(outcome)
    }

    /// Runs an SQL dump atomically, and advances the clock and counters in [`Self::state`]. Reads `text` one statement
    /// at a time, so memory use is bounded by the longest statement.
    ///
    /// From version 9 on, the dump begins with the `counters` of the client's session, and its result has the new ones.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NodeFailure`], or [`Error::Io`] if `text` cannot be read. The caller must stop applying
    /// entries.
    pub fn run_script(
        &mut self,
        text: &mut dyn Read,
        clock_us: i64,
        seed: u64,
        counters: SessionCounters,
    ) -> Result<ScriptOutcome, Error> {
        self.run_script_in_format(text, ScriptFormat::Sql, clock_us, seed, counters)
    }

    /// Like [`Self::run_script`], but for the script of a [table restore](crate::transfer::table_restore).
    pub fn run_restore_script(
        &mut self,
        script: &mut dyn Read,
        clock_us: i64,
        seed: u64,
    ) -> Result<ScriptOutcome, Error> {
        self.run_script_in_format(
            script,
            ScriptFormat::TableRestore,
            clock_us,
            seed,
            SessionCounters::default(),
        )
    }

    fn run_script_in_format(
        &mut self,
        script: &mut dyn Read,
        format: ScriptFormat,
        clock_us: i64,
        seed: u64,
        session_counters: SessionCounters,
    ) -> Result<ScriptOutcome, Error> {
        let counters = if self.state.row.version >= ClusterVersion::V9 {
            session_counters
        } else {
            self.state.row.counters()
        };
        self.state.row.advance_clock(clock_us);
        let _clock = ClockGuard::bind(self.state.row.clock_us);
        let (outcome, counters) = self.run_client_sql(self.state.settings, |engine| {
            ScriptRun::new(engine, self.state.row.effect, counters, self.writer.options(), seed).run(script, format)
        })?;
        self.state.row.set_counters(counters);
        Ok(outcome)
    }

    /// Calls `execute` with `settings` and the entry's memory limit. Fails if the write has been interrupted.
    pub(super) fn run_client_sql<T>(
        &self,
        settings: EnabledSettings,
        execute: impl FnOnce(Engine<'_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let engine = self.engine();
        engine.apply_settings(settings)?;
        let mut bytes_max = engine.context.memory_bytes_max.load(Relaxed);
        if self.writer.options().limits.entry_memory_max < i64::MAX {
            let extra_kib = accounting::extra_dirty_kib(bytes_max);
            engine.run_internal_operation("size the page cache", |connection| {
                connection.set_extra_dirty_kib(extra_kib)
            })?;
            bytes_max += extra_kib * 1024;
        }
        let outcome = hash_schema_changes(engine, || {
            let connection = engine.cached_connection;
            connection.with_memory_limit(bytes_max, engine.stack_bytes_max(), || execute(engine))
        });
        // Restore the settings on failure too: after running out of disk or memory, the batch is retried on this
        // connection.
        self.writer.restore_settings(self.state.settings)?;
        let outcome = outcome?;
        // Even a write that seems to have succeeded must not be committed. A virtual table may have ignored the error
        // of a nested statement, or the interrupt may be waiting for the next statement.
        engine.check_interrupt()?;
        Ok(outcome)
    }

    /// Drains the row changes captured since the last call, which belong to the entry at `index`, and passes them to
    /// `on_group` as encoded [`protocol::changes::ChangeGroup`]s.
    ///
    /// # Errors
    ///
    /// Fails if changes were lost during capture or if `on_group` fails. The entry's effect on the database is kept.
    pub fn take_changes(&self, index: u64, on_group: impl FnMut(EncodedGroup<'_>) -> io::Result<()>) -> io::Result<()> {
        let row_changes = &self.writer.context().callbacks.row_changes;
        if row_changes.is_enabled() {
            row_changes.drain_groups(index, self.state.row.clock_us, on_group)
        } else {
            Ok(())
        }
    }

    /// Returns whether the caller must commit before applying the next entry. If the schema has FTS3 or FTS4 tables or
    /// enforced deferred foreign keys, an entry's effects could otherwise depend on how this replica batches entries,
    /// which would violate determinism (invariant D3). The same is true after an entry has used TEMP tables or
    /// `case_sensitive_like`, whose effects can be discarded only between transactions, or has changed the
    /// cluster version or the time zone.
    pub fn must_commit(&self) -> bool {
        let engine = self.writer.engine();
        engine.context.needs_own_transaction()
            || self.state.row.version != self.writer.committed().version
            || self.state.time_zone != engine.context.callbacks.time_zone.get()
            || engine.has_temp_database()
            || engine.context.history.has_replaced_like()
    }

    /// Checks that no statement has left the transaction in a state in which [`Self::commit`] cannot write.
    ///
    /// # Errors
    ///
    /// Returns [`Error::CorruptDatabase`] if SQLite has found corruption in this transaction.
    pub fn check_writable(&self) -> Result<(), Error> {
        self.writer.engine().check_writable()
    }

    /// Writes the `sqlite_quorlite` row and commits. The commit is pending until it is published, and is not guaranteed
    /// to be durable until [`DatabaseWriter::make_durable`] is called.
    ///
    /// # Errors
    ///
    /// The outer error is a node failure. The inner error is a failure that SQLite detects only at commit, e.g. in a
    /// virtual table. Either one abandons the transaction.
    pub fn commit(self) -> Result<Result<PendingCommit, SqlError>, Error> {
        self.commit_with_hook(|_| {})
    }

    /// Like [`Self::commit`], but calls `before_commit` after the last row change and before the commit takes effect.
    ///
    /// This is the earliest time at which [`Self::take_changes`] is complete, because a virtual table can write during
    /// COMMIT, e.g. for an FTS4 `automerge`. `before_commit` must not run SQL.
    pub fn commit_with_hook(self, before_commit: impl FnOnce(&Self)) -> Result<Result<PendingCommit, SqlError>, Error> {
        let engine = self.engine();
        write_state_row(engine, &self.state.row)?;
        cache_shadow_table_columns(engine)?;
        let commit = || engine.try_commit();
        if let Err(error) = hooks::with_commit_hook(engine.connection(), || before_commit(&self), commit)? {
            return Ok(Err(error));
        }
        // The commit succeeded, so SQLite recovered from any allocation or file creation that failed since the last
        // write ended. Clear the recorded failure.
        disk::take_exhaustion();
        disk::check_failure("commit")?;
        self.writer.record_commit(self.state).map(Ok)
    }

    /// Like [`Self::commit`], but also publishes the commit. No earlier commit may be pending.
    pub fn commit_and_publish(self) -> Result<Result<(), SqlError>, Error> {
        match self.commit()? {
            Ok(commit) => commit.publish().map(Ok),
            Err(error) => Ok(Err(error)),
        }
    }

    /// Rolls back the transaction; see [`DatabaseWriter::rollback`], which can repeat a rollback that has failed.
    pub fn rollback(self) -> Result<(), Error> {
        self.writer.rollback()
    }

    /// Abandons the transaction, and returns the writer, e.g. in order to roll back other state together with it.
    pub fn abandon(self) -> &'w mut DatabaseWriter {
        self.writer
    }
}

/// Stores `row` in `sqlite_quorlite`.
pub(super) fn write_state_row(engine: Engine<'_>, row: &ReplicaState) -> Result<(), Error> {
    engine.run_internal_operation("write sqlite_quorlite", |cached_connection| {
        system_tables::write_state(cached_connection, row)
    })
}
