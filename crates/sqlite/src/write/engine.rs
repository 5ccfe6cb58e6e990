//! Runs statements on the write connection and classifies their failures (invariant D4).
//!
//! Two kinds of statement share the connection. *User statements* come from clients and are checked by the authorizer.
//! *Internal statements*, such as `SAVEPOINT quorlite_unit` or an update of `sqlite_quorlite`, bypass the authorizer.
//!
//! There are also two kinds of failure. A UNIQUE violation happens on every replica, so the violation is the
//! statement's result. A disk error happens on only one node, and recording it as a result would make the replicas
//! diverge. Such an error is a *node failure*, which stops the node from applying entries. Many functions in `write`
//! therefore return a nested `Result`: the outer error is a node failure, and the inner error belongs to the statement.
//!
//! Corruption can be of either kind. A bad disk corrupts one replica, but SQL can also leave a stale index on all of
//! them. While a write is *tentative*, i.e. not in the log, such a failure is [`Error::Unrepeatable`]: it fails the
//! statement, and no replica executes that statement again. A committed entry therefore contains only statements that
//! found no corruption on the leader, and a replica on which one of them does has a bad copy.

use std::sync::atomic::Ordering::Relaxed;

use protocol::rows::CellRef;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, ffi};
use sql_syntax::Setting;
use tracing::debug;

use crate::connection::open::{LengthLimitGuard, LengthLimits};
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{CachedConnection, CachedStatement, INTERNAL_STATEMENT_TAG, SqlError};
use crate::limits::sizes::{COMMITTED_STACK_BYTES_MAX, NESTED_STACK_BYTES_MAX, SQLITE_LENGTH_MAX};
use crate::storage::disk;
use crate::write::engine::authorizer_state::{Finality, StatementPhase};
use crate::write::engine::context::WriterContext;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;
use crate::{error, system_tables};

pub(crate) mod authorizer;
pub(crate) mod authorizer_state;
pub(crate) mod context;
pub(crate) mod history;
pub(crate) mod properties;
pub(crate) mod schema_cache;
pub(crate) mod schema_summary;
pub(crate) mod settings;

/// A write that matches no rows.
const EMPTY_WRITE_SQL: &str = "DELETE FROM sqlite_quorlite_windows WHERE incarnation IS NULL";

/// A borrowed write connection, together with the state that it shares with SQLite's callbacks.
#[derive(Clone, Copy)]
pub(crate) struct Engine<'a> {
    pub(crate) cached_connection: &'a CachedConnection,
    pub(crate) context: &'a WriterContext,
}

impl<'a> Engine<'a> {
    pub(crate) fn connection(&self) -> &'a Connection {
        self.cached_connection.connection()
    }

    /// Prepares the first statement in a user's SQL string. Returns the statement, its flags and the remaining SQL.
    pub(crate) fn prepare<'q>(
        &self,
        sql: &'q str,
    ) -> Result<(Option<CachedStatement<'a>>, StatementFlags, &'q str), SqlError> {
        // Check for an interrupt before each statement. A short statement finishes before SQLite calls the progress
        // handler, so a request that consists of many short statements would otherwise keep running after an interrupt.
        if self.context.interrupt.is_requested() {
            return Err(SqlError::with_code(ffi::SQLITE_INTERRUPT, "interrupted"));
        }
        // Compiling can take far longer than running, e.g. for a CASE with 100,000 branches.
        self.begin_statement();
        let (prepared, flags) = self.context.authorizer.collect_flags(|| {
            let (mut statement, tail) = self.cached_connection.prepare(sql)?;
            if let Some(statement) = statement.as_mut()
                && (self.context.authorizer.has_flags(StatementFlags::SELECT)
                    || self.context.authorizer.has_flags(StatementFlags::VIRTUAL))
            {
                self.authorize_opened_tables(statement, &sql[..sql.len() - tail.len()])?;
            }
            Ok::<_, SqlError>((statement, tail))
        });
        self.end_statement();
        // SQLite carries out `PRAGMA defer_foreign_keys` while preparing it, but expires the statements that were
        // compiled with the old setting only if the PRAGMA then runs, which it does not under EXPLAIN (invariant D3).
        if flags.contains(StatementFlags::DEFERS_FOREIGN_KEYS) {
            self.context.history.record_deferring_statement();
            self.cached_connection.clear_cache();
        }
        let (statement, tail) = prepared?;
        let Some(mut statement) = statement else {
            return Ok((None, flags, tail));
        };
        let flags = match statement.tag() {
            Some(INTERNAL_STATEMENT_TAG) => {
                // This SQL was cached as an internal statement, so the authorizer never checked it. Prepare it again.
                drop(statement);
                self.cached_connection.clear_cache();
                return self.prepare(sql);
            }
            // A cache hit does not call the authorizer, so the flags are stored in the cached statement's tag.
            Some(flags) => StatementFlags::from_bits_retain(flags),
            None => {
                statement.set_tag(flags.bits());
                // Do not cache statements that the authorizer must see every time. The authorizer also turns a user's
                // COMMIT into a no-op, which must not be reused for an internal COMMIT.
                let uncacheable = StatementFlags::PRAGMA | StatementFlags::DROP_TABLE | StatementFlags::SAVEPOINT;
                if flags.intersects(uncacheable) || flags.is_transaction_control() {
                    statement.exclude_from_cache();
                }
                flags
            }
        };
        Ok((Some(statement), flags, tail))
    }

    /// Checks access to the tables that the bytecode of a newly prepared statement opens. This catches reads that
    /// SQLite does not report to the authorizer, such as the columns compared by `JOIN ... USING`.
    fn authorize_opened_tables(&self, statement: &mut CachedStatement<'_>, sql: &str) -> Result<(), SqlError> {
        let restricted_tables = self.context.schema.restricted_tables();
        if !restricted_tables.may_hide_tables(sql) && !self.context.authorizer.has_flags(StatementFlags::NODE_LOCAL) {
            return Ok(());
        }
        let opened = restricted_tables.opened_by(statement)?;
        authorizer::authorize_opened_tables(self.context, &opened, sql).map_err(|reason| {
            statement.exclude_from_cache();
            SqlError {
                is_prepare_error: true,
                ..SqlError::with_code(ffi::SQLITE_AUTH, reason)
            }
        })
    }

    /// Runs an internal statement that is not expected to fail.
    ///
    /// # Errors
    ///
    /// Any failure is a node failure; see [`Self::run_internal_operation`].
    pub(crate) fn run_internal(&self, sql: &'static str) -> Result<(), Error> {
        self.run_internal_with_values(sql, &[])
    }

    /// Like [`Self::run_internal`], but binds `values` to the statement's parameters.
    pub(crate) fn run_internal_with_values(&self, sql: &'static str, values: &[CellRef<'_>]) -> Result<(), Error> {
        self.run_internal_operation(format_args!("run `{sql}`"), |cached_connection| {
            cached_connection.run_statement(sql, values)
        })
    }

    /// Runs an internal statement that can fail because of earlier user statements, e.g. COMMIT. The outer error is a
    /// node failure, and the inner error is the statement's error.
    pub(crate) fn try_run_internal(&self, sql: &'static str) -> Result<Result<(), SqlError>, Error> {
        let result = self.without_authorizer(|cached_connection| cached_connection.run_statement(sql, &[]));
        if let Err(error) = &result {
            self.check_node_failure(error)?;
        }
        Ok(result)
    }

    /// Runs COMMIT, like [`Self::try_run_internal`].
    pub(crate) fn try_commit(&self) -> Result<Result<(), SqlError>, Error> {
        let Err(error) = self.without_authorizer(|connection| connection.run_statement("COMMIT", &[])) else {
            return Ok(Ok(()));
        };
        let has_corrupt_page = disk::describe_checksum_failure().is_some();
        match self.check_node_failure(&error) {
            // A virtual table writes during COMMIT, which the leader cannot try in advance, and SQL can leave a stale
            // index on a shadow table: FTS3 adopts an existing `_stat` table with its indexes. Every replica then
            // reports the same error, so it must not quarantine a node.
            Err(Error::CorruptDatabase { .. }) if error.code == ffi::SQLITE_CORRUPT_INDEX && !has_corrupt_page => {}
            checked => checked?,
        }
        Ok(Err(error))
    }

    /// Allows or forbids internal writes to `sqlite_schema` and the schema version.
    pub(crate) fn set_schema_writable(&self, is_writable: bool) -> Result<(), Error> {
        for (setting, is_on) in [
            (DbConfig::SQLITE_DBCONFIG_DEFENSIVE, !is_writable),
            (DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, is_writable),
        ] {
            let set = self.connection().set_db_config(setting, is_on);
            set.map_err(Error::sqlite("configure the writer"))?;
        }
        Ok(())
    }

    /// Returns whether SQLite has opened the connection's TEMP database.
    pub(crate) fn has_temp_database(&self) -> bool {
        connection::has_temp_database(self.connection())
    }

    /// Runs `operation` with the authorizer disabled, and treats any error as a node failure. `what` names the
    /// operation in the error message, e.g. "read the schema".
    ///
    /// # Errors
    ///
    /// Returns the disk or memory failure that the VFS or the allocator recorded, if any. Otherwise returns
    /// [`Error::Interrupted`] after an interrupt, [`Error::CorruptDatabase`] if the database is corrupt,
    /// [`Error::Unrepeatable`] if a tentative write may have caused the error, or [`Error::NodeFailure`].
    pub(crate) fn run_internal_operation<T>(
        &self,
        what: impl std::fmt::Display,
        operation: impl FnOnce(&CachedConnection) -> Result<T, SqlError>,
    ) -> Result<T, Error> {
        self.without_authorizer(operation).map_err(|error| {
            let what = what.to_string();
            if let Err(cause) = disk::check_failure(&what).and_then(|()| self.check_interrupt()) {
                return cause;
            }
            let is_duplicate_key =
                [ffi::SQLITE_CONSTRAINT_PRIMARYKEY, ffi::SQLITE_CONSTRAINT_UNIQUE].contains(&error.code);
            // An internal INSERT always uses a new key, e.g. the current log index. If the key exists, the system table
            // contains rows that the log never wrote, e.g. after the disk wrote a page at the wrong offset.
            let is_corrupt = error::is_corruption_code(error.code)
                || is_duplicate_key
                || self.without_authorizer(system_tables::has_corrupt_definition);
            let code = error.code;
            let message = error.message;
            if is_corrupt {
                self.context.has_seen_corruption.store(true, Relaxed);
                return Error::corrupt_content(what, message);
            }
            // Internal statements read the user's schema, and can therefore fail because of what the write has added to
            // it. No allocation has failed here, so the same applies to `SQLITE_NOMEM`.
            if self.is_tentative() && (error::is_caused_by_sql(code) || code == ffi::SQLITE_NOMEM) {
                return Error::Unrepeatable(SqlError::with_code(code, format!("could not {what}: {message}")));
            }
            Error::NodeFailure { what, message }
        })
    }

    /// Runs `operation` with the authorizer disabled.
    pub(crate) fn without_authorizer<T>(&self, operation: impl FnOnce(&CachedConnection) -> T) -> T {
        self.context
            .authorizer
            .run_in_phase(StatementPhase::Internal, || operation(self.cached_connection))
    }

    /// Applies the `wanted` settings to the connection.
    pub(crate) fn apply_settings(&self, wanted: EnabledSettings) -> Result<(), Error> {
        let current = self.context.settings();
        if wanted.has(Setting::ForeignKeys) {
            self.context.history.record_foreign_key_enforcement();
        }
        if current == wanted {
            return Ok(());
        }
        // Clear the statement cache. After a setting has changed, SQLite would recompile a cached statement while
        // running it. A compilation error would then be reported as a runtime error here, but as a prepare error on a
        // replica that has not cached the statement (invariant D3).
        self.cached_connection.clear_cache();
        if wanted.has(Setting::CaseSensitiveLike) {
            self.context.history.record_replaced_like();
        }
        for setting in Setting::ALL {
            let on = wanted.has(setting);
            if current.has(setting) != on {
                self.apply_setting(setting, on)?;
                // Record each change separately, because the next one can fail.
                self.context.set_settings(self.context.settings().with(setting, on));
            }
        }
        Ok(())
    }

    fn apply_setting(&self, setting: Setting, on: bool) -> Result<(), Error> {
        self.run_internal(match (setting, on) {
            // `PRAGMA foreign_keys` is a no-op inside a transaction, so use the C API.
            (Setting::ForeignKeys, _) => {
                let key = DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY;
                let set = self.connection().set_db_config(key, on);
                return set.map(drop).map_err(Error::sqlite("configure the writer"));
            }
            // The statement runner enforces this setting, because SQLite would also reject the internal writes.
            (Setting::QueryOnly, _) => return Ok(()),
            (Setting::CaseSensitiveLike, true) => "PRAGMA case_sensitive_like=ON",
            (Setting::CaseSensitiveLike, false) => "PRAGMA case_sensitive_like=OFF",
            (Setting::IgnoreCheckConstraints, true) => "PRAGMA ignore_check_constraints=ON",
            (Setting::IgnoreCheckConstraints, false) => "PRAGMA ignore_check_constraints=OFF",
            (Setting::LegacyAlterTable, true) => "PRAGMA legacy_alter_table=ON",
            (Setting::LegacyAlterTable, false) => "PRAGMA legacy_alter_table=OFF",
            (Setting::RecursiveTriggers, true) => "PRAGMA recursive_triggers=ON",
            (Setting::RecursiveTriggers, false) => "PRAGMA recursive_triggers=OFF",
        })
    }

    /// Raises the length limits for values and SQL to SQLite's maximum until the returned [`LengthLimitGuard`] is
    /// dropped. This is needed because values that were loaded from a file can exceed the normal limits.
    pub(crate) fn allow_long_values(&self) -> Result<LengthLimitGuard<'a>, Error> {
        let limits = LengthLimits {
            value_bytes_max: SQLITE_LENGTH_MAX,
            sql_bytes_max: SQLITE_LENGTH_MAX,
        };
        LengthLimitGuard::set(self.connection(), limits)
    }

    /// Makes the user statement that is about to be prepared or run interruptible.
    pub(crate) fn begin_statement(&self) {
        self.context.interrupt.attach(self.connection());
    }

    /// Stops delivering interrupts to the connection after a user statement has finished.
    pub(crate) fn end_statement(&self) {
        self.context.interrupt.detach();
    }

    /// Returns [`Error::Interrupted`] if an interrupt has been requested.
    pub(crate) fn check_interrupt(&self) -> Result<(), Error> {
        if self.context.interrupt.is_requested() {
            return Err(Error::Interrupted);
        }
        Ok(())
    }

    /// Rolls back the transaction, unless SQLite has already done so. Returns false if the connection must be closed
    /// instead, because ROLLBACK has failed or a BLOB handle is still open; see [`crate::Interrupt`].
    ///
    /// # Errors
    ///
    /// Returns the disk or memory failure that made ROLLBACK fail.
    pub(crate) fn try_rollback(&self) -> Result<bool, Error> {
        if !self.is_autocommit()
            && let Err(error) = self.without_authorizer(|connection| connection.run_statement("ROLLBACK", &[]))
        {
            disk::check_failure("run `ROLLBACK`")?;
            debug!(error = %error.message, "closing a connection that could not roll back");
            return Ok(false);
        }
        Ok(!self.connection().is_busy())
    }

    /// Returns whether no transaction is open. While a batch is being applied, `true` means that SQLite has rolled back
    /// the transaction after an error.
    pub(crate) fn is_autocommit(&self) -> bool {
        self.connection().is_autocommit()
    }

    pub(crate) fn changes(&self) -> i64 {
        self.connection().changes() as i64
    }

    pub(crate) fn total_changes(&self) -> i64 {
        self.connection().total_changes() as i64
    }

    pub(crate) fn last_rowid(&self) -> i64 {
        self.connection().last_insert_rowid()
    }

    /// Classifies a statement's failure (invariant D4). Returns `Ok` if the error is deterministic and can be recorded
    /// as the statement's result.
    ///
    /// # Errors
    ///
    /// Fails if the VFS or the allocator recorded a failure, the database is corrupt, or another process has locked the
    /// database. Returns [`Error::Interrupted`] after an interrupt, whatever SQLite has reported. Corruption is
    /// [`Error::Unrepeatable`] in a tentative write.
    pub(crate) fn check_node_failure(&self, error: &SqlError) -> Result<(), Error> {
        disk::check_failure("run a statement")?;
        self.check_interrupt()?;
        match error.primary_code() {
            ffi::SQLITE_BUSY | ffi::SQLITE_PROTOCOL => Err(Error::NodeFailure {
                what: "run a statement".to_owned(),
                message: format!("{}: the database is in use by another process", error.message),
            }),
            _ if error::is_corruption_code(error.code) => self.classify_corruption(error),
            _ => Ok(()),
        }
    }

    fn classify_corruption(&self, error: &SqlError) -> Result<(), Error> {
        self.context.has_seen_corruption.store(true, Relaxed);
        if self.is_tentative() {
            return Err(Error::Unrepeatable(error.clone()));
        }
        // SQL can make a virtual table inconsistent, and a virtual table writes during COMMIT, which the leader cannot
        // try in advance. Every replica then reports the same error, so these codes must not quarantine a node.
        if [ffi::SQLITE_CORRUPT_VTAB, ffi::SQLITE_CORRUPT_SEQUENCE].contains(&error.code) {
            return Ok(());
        }
        Err(Error::corrupt_content("read the database", &error.message))
    }

    /// Returns whether the running statements are not in the log, so that they can still be failed.
    pub(crate) fn is_tentative(&self) -> bool {
        self.context.authorizer.mode().finality() == Finality::Tentative
    }

    /// Returns the stack limit for the nested statements of the running write.
    pub(crate) fn stack_bytes_max(&self) -> u64 {
        match self.context.authorizer.mode().finality() {
            Finality::Tentative => NESTED_STACK_BYTES_MAX,
            Finality::Committed => COMMITTED_STACK_BYTES_MAX,
        }
    }

    /// Converts `error` to the error of the running statement, if the statement is tentative and may have caused it.
    /// The caller must then roll back the whole transaction, in which SQLite may reject all further writes.
    ///
    /// # Errors
    ///
    /// Returns any other `error` unchanged.
    pub(crate) fn attribute_to_statement(&self, error: Error) -> Result<SqlError, Error> {
        match error {
            Error::Unrepeatable(error) => Ok(error),
            Error::CorruptDatabase { message, .. } if self.is_tentative() => {
                self.context.has_seen_corruption.store(true, Relaxed);
                Ok(SqlError::with_code(ffi::SQLITE_CORRUPT, message))
            }
            error => Err(error),
        }
    }

    /// Checks that SQLite still allows writes in the current transaction. It does not after `SQLITE_CORRUPT`, even if
    /// that error occurred in a nested statement and was never reported.
    pub(crate) fn check_writable(&self) -> Result<(), Error> {
        self.run_internal(EMPTY_WRITE_SQL)
    }
}
