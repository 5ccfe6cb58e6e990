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

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use protocol::rows::CellRef;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, ffi};
use sql_syntax::Setting;
use tracing::debug;

use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{CachedConnection, CachedStatement, INTERNAL_STATEMENT_TAG, SqlError, to_sql_error};
use crate::identifier::quote_identifier;
use crate::limits::{COMMITTED_STACK_BYTES_MAX, NESTED_STACK_BYTES_MAX, SQLITE_LENGTH_MAX};
use crate::open::{LengthLimitGuard, LengthLimits};
use crate::opened_tables::TableNames;
use crate::write::engine::authorizer_state::{Finality, StatementPhase};
use crate::write::engine::context::{MODULE_PRAGMA_TABLES, WriterContext};
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::schema_cache::VirtualTables;
use crate::write::engine::schema_summary::{Definition, SchemaSummary};
use crate::write::engine::settings::EnabledSettings;
use crate::{accounting, disk, error, fts5_layout, system_tables};

pub(crate) mod authorizer;
pub(crate) mod authorizer_state;
pub(crate) mod context;
pub(crate) mod history;
pub(crate) mod properties;
pub(crate) mod schema_cache;
pub(crate) mod schema_summary;
pub(crate) mod settings;

// These queries must not rely on LIKE being case-insensitive, because a request can enable `case_sensitive_like`.
const SELECT_VIRTUAL_TABLES: &str = "SELECT lower(name), lower(sql) FROM sqlite_schema \
                              WHERE type='table' AND lower(substr(sql, 1, 20))='create virtual table'";
const SELECT_TABLE_NAMES: &str = "SELECT name FROM sqlite_schema WHERE type='table'";
const SELECT_SHADOW_TABLES: &str = "SELECT lower(name) FROM pragma_table_list WHERE schema='main' AND type='shadow'";
const SELECT_PARENT_TABLES: &str =
    "SELECT f.\"table\" FROM sqlite_schema AS s, pragma_foreign_key_list(s.name, 'main') AS f WHERE s.type='table'";
const SELECT_DEFINITIONS: &str =
    "SELECT rowid, lower(type), lower(name), lower(tbl_name), lower(sql) FROM main.sqlite_schema WHERE rowid>=?1";
const SELECT_TEMP_DEFINITIONS: &str = "SELECT type, lower(sql) FROM sqlite_temp_schema";
const LIKE_IN_SCHEMA_MESSAGE: &str =
    "PRAGMA case_sensitive_like cannot be enabled, because an index or a generated column uses LIKE; use GLOB instead";
/// A DELETE that matches no rows. Running it resets the connection's `changes()` to zero.
const RESET_CHANGES_SQL: &str = "DELETE FROM sqlite_quorlite_windows WHERE incarnation IS NULL";

/// `CREATE TABLE` statements by table name.
pub(crate) type TableDefinitions = BTreeMap<String, String>;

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
        match self.check_node_failure(&error) {
            // A virtual table writes during COMMIT, which the leader cannot try in advance, and SQL can leave a stale
            // index on a shadow table: FTS3 adopts an existing `_stat` table with its indexes. Every replica then
            // reports the same error, so it must not quarantine a node.
            Err(Error::CorruptDatabase { .. }) if error.code == ffi::SQLITE_CORRUPT_INDEX => {}
            checked => checked?,
        }
        Ok(Err(error))
    }

    /// Forces virtual tables to write out the changes that they buffer in memory, by opening a savepoint. Does nothing
    /// unless `flags` show that a virtual table was used. The inner error is a virtual table's error.
    pub(crate) fn flush_virtual_tables(&self, flags: StatementFlags) -> Result<Result<(), SqlError>, Error> {
        if !flags.contains(StatementFlags::VIRTUAL) {
            return Ok(Ok(()));
        }
        // FTS3 flushes with an INSERT of its own, which resets the last rowid.
        let last_rowid = self.last_rowid();
        let result = self.try_run_internal("SAVEPOINT quorlite_flush")?;
        connection::set_last_insert_rowid(self.connection(), last_rowid);
        if result.is_ok() {
            self.run_internal("RELEASE quorlite_flush")?;
            self.capture_column_names()?;
        }
        Ok(result)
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

    /// Increments the schema version, so that other connections reload the schema and the planner's statistics.
    pub(crate) fn increment_schema_version(&self) -> Result<(), Error> {
        self.set_schema_writable(true)?;
        let result = self.run_internal_operation("increment the schema version", |cached_connection| {
            // The version is a 32-bit integer that can wrap around.
            let next = cached_connection.schema_version()?.wrapping_add(1);
            let sql = format!("PRAGMA schema_version={next}");
            self.connection().execute_batch(&sql).map_err(to_sql_error)
        });
        self.set_schema_writable(false).and(result)
    }

    /// Returns the definition of each table by name. Reads the TEMP schema if `flags` has [`StatementFlags::TEMP`].
    pub(crate) fn read_table_definitions(&self, flags: StatementFlags) -> Result<TableDefinitions, Error> {
        let sql = if flags.contains(StatementFlags::TEMP) {
            "SELECT name, sql FROM sqlite_temp_schema WHERE type='table'"
        } else {
            "SELECT name, sql FROM sqlite_schema WHERE type='table'"
        };
        let mut tables = TableDefinitions::new();
        self.run_internal_operation("read the schema", |cached_connection| {
            cached_connection.for_each_row(sql, &[], |row| {
                if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
                    tables.insert(text(name), text(sql));
                }
            })
        })?;
        Ok(tables)
    }

    /// Returns whether SQLite has opened the connection's TEMP database.
    pub(crate) fn has_temp_database(&self) -> bool {
        connection::has_temp_database(self.connection())
    }

    /// Closes the TEMP database, which discards all TEMP tables. Must be called outside a transaction.
    ///
    /// DROP TABLE would not be enough, because it cannot remove `temp.sqlite_sequence`. That table would then hide the
    /// real `sqlite_sequence` on every replica that has not restarted (invariant D3).
    pub(crate) fn close_temp_database(&self) -> Result<(), Error> {
        debug_assert!(
            self.is_autocommit() || !self.has_temp_database(),
            "SQLite cannot close the TEMP database in a transaction"
        );
        if !self.has_temp_database() {
            return Ok(());
        }
        self.run_internal_operation("discard the TEMP tables", |_| {
            // SQLite closes the TEMP database whenever this setting changes.
            let sql = "PRAGMA temp_store=FILE; PRAGMA temp_store=DEFAULT";
            self.connection().execute_batch(sql).map_err(to_sql_error)
        })?;
        self.reload_schema(StatementFlags::SCHEMA)
    }

    /// Discards all TEMP tables inside a transaction, where [`Self::close_temp_database`] cannot be used. Their pages
    /// remain allocated until the TEMP database is closed.
    ///
    /// DROP TABLE would run foreign key actions, which can fail, and cannot remove `temp.sqlite_sequence`.
    pub(crate) fn clear_temp_schema(&self) -> Result<(), Error> {
        if !self.has_temp_database() || self.read_table_definitions(StatementFlags::TEMP)?.is_empty() {
            return Ok(());
        }
        self.set_schema_writable(true)?;
        let deleted = self.run_internal("DELETE FROM sqlite_temp_schema");
        self.set_schema_writable(false).and(deleted)?;
        self.reload_schema(StatementFlags::SCHEMA)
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
                return Error::CorruptDatabase { what, message };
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

    /// Reloads the schema if a statement with `flags` changed the schema or the planner statistics, so that this
    /// connection has the same state as a newly opened connection. A replica that has restarted then behaves like a
    /// replica that has not (invariant D3).
    ///
    /// Without the reload, the connection could lose statistics after ALTER TABLE, or keep the statistics of a dropped
    /// index. The order in which SQLite iterates over tables would also depend on how many tables existed in the past.
    /// [`crate::write::ddl::update`] skips the reload where it would change nothing.
    pub(crate) fn reload_schema(&self, flags: StatementFlags) -> Result<(), Error> {
        if flags.intersects(StatementFlags::SCHEMA | StatementFlags::STATISTICS) {
            self.context.history.record_schema_change();
            self.cached_connection.clear_cache();
            self.context.schema.count_reload();
            self.run_internal("PRAGMA writable_schema=RESET")?;
            self.scan_schema()?;
        }
        Ok(())
    }

    /// Reloads the schema, if necessary, after a rollback to a savepoint. SQLite discards its parsed schema on such a
    /// rollback if any statement in the transaction changed the schema, even a statement in an earlier log entry.
    pub(crate) fn reload_schema_after_rollback(&self, flags: StatementFlags) -> Result<(), Error> {
        if self.may_have_used_fts3(flags) {
            self.context.history.record_fts3_rollback();
        }
        if self.context.history.has_changed_schema() {
            self.reload_schema(flags | StatementFlags::SCHEMA)
        } else {
            self.reload_schema(flags)
        }
    }

    /// Returns whether statements with `flags` may have used an FTS3 or FTS4 table.
    pub(super) fn may_have_used_fts3(&self, flags: StatementFlags) -> bool {
        flags.contains(StatementFlags::VIRTUAL) && self.context.schema.summary().has_fts3_or_fts4_tables
    }

    /// Returns a statement error if the `wanted` settings enable `case_sensitive_like` while the schema uses LIKE.
    /// `flags` are the flags of the statements that have run so far.
    ///
    /// `PRAGMA case_sensitive_like` replaces LIKE with a function that is not allowed in an index or a generated
    /// column. SQLite would then fail to reload a schema that uses LIKE in either of them. An index that the current
    /// entry has dropped still counts, because a rollback would restore the index.
    pub(crate) fn check_settings(
        &self,
        wanted: EnabledSettings,
        flags: StatementFlags,
    ) -> Result<Option<SqlError>, Error> {
        let is_forbidden = wanted.has(Setting::CaseSensitiveLike)
            && (flags.contains(StatementFlags::CHANGES_SCHEMA_WITH_LIKE) || self.schema_uses_like()?);
        Ok(is_forbidden.then(|| SqlError::new(LIKE_IN_SCHEMA_MESSAGE)))
    }

    /// Returns whether an index or a generated column may use LIKE.
    pub(crate) fn schema_uses_like(&self) -> Result<bool, Error> {
        let mut uses_like = self.context.schema.summary().uses_like;
        if self.has_temp_database() {
            self.run_internal_operation("read the schema", |cached_connection| {
                cached_connection.for_each_row(SELECT_TEMP_DEFINITIONS, &[], |row| {
                    if let [CellRef::Text(kind), CellRef::Text(sql)] = row {
                        uses_like |=
                            schema_summary::uses_like(&String::from_utf8_lossy(kind), &String::from_utf8_lossy(sql));
                    }
                })
            })?;
        }
        Ok(uses_like)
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
            // The executor enforces this setting, because SQLite would also reject the internal writes.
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

    /// Summarizes the schema, scans it for virtual tables and shadow tables, and connects the virtual tables.
    ///
    /// SQLite normally connects a virtual table on first use. The table's module prepares its own statements at that
    /// point, and the authorizer would mistake those statements for part of the user's statement.
    pub(crate) fn scan_schema(&self) -> Result<(), Error> {
        self.context.callbacks.row_changes.invalidate_columns();
        *self.context.schema.restricted_tables() =
            self.run_internal_operation("read the schema", |cached_connection| {
                TableNames::load(cached_connection, system_tables::is_system_table, &MODULE_PRAGMA_TABLES)
            })?;
        let mut found = VirtualTables::default();
        self.run_internal_operation("read the schema", |cached_connection| {
            cached_connection.for_each_row(SELECT_VIRTUAL_TABLES, &[], |row| {
                if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
                    found.fts5_tables.add_if_fts5(&text(name), &text(sql));
                    found.definitions.insert(text(name), text(sql));
                }
            })
        })?;
        let is_fts3_or_fts4 = |sql: &String| sql.contains("fts3") || sql.contains("fts4");
        let mut summary = SchemaSummary {
            last_rowid: i64::MIN,
            has_fts3_or_fts4_tables: found.definitions.values().any(is_fts3_or_fts4),
            ..SchemaSummary::default()
        };
        self.for_each_definition(i64::MIN, |definition| summary.add(definition))?;
        self.without_authorizer(|cached_connection| {
            for name in found.definitions.keys() {
                // Preparing a query connects the virtual table. Errors, e.g. from a missing module, can be ignored
                // here, because user statements on that table will fail too.
                let sql = format!("SELECT 1 FROM main.{}", quote_identifier(name));
                match cached_connection.prepare(&sql) {
                    Ok((Some(mut statement), _)) => statement.exclude_from_cache(),
                    _ => summary.has_unconnected_virtual_table = true,
                }
            }
        });
        *self.context.schema.summary() = summary;
        if !found.definitions.is_empty() {
            self.run_internal_operation("read the names of tables", |cached_connection| {
                cached_connection.for_each_row(SELECT_TABLE_NAMES, &[], |row| {
                    if let [CellRef::Text(name)] = row {
                        let name = String::from_utf8_lossy(name);
                        if found.may_be_shadow_table(&name.to_ascii_lowercase()) {
                            found.shadow_candidates.insert(name.into_owned());
                        }
                    }
                })
            })?;
        }
        if self.context.schema.virtual_tables().has_same_shadow_candidates(&found) {
            return Ok(());
        }
        if !found.shadow_candidates.is_empty() {
            // This query expands every view in the schema and can take 100 ms, so it runs only when needed.
            self.run_internal_operation("read the shadow tables", |cached_connection| {
                cached_connection.for_each_row(SELECT_SHADOW_TABLES, &[], |row| {
                    if let [CellRef::Text(name)] = row {
                        found.shadow_tables.insert(String::from_utf8_lossy(name).into_owned());
                    }
                })
            })?;
        }
        self.context.callbacks.row_hash.lock().unhashed_tables = found.list_unhashed_tables();
        *self.context.schema.virtual_tables() = found;
        Ok(())
    }

    /// Calls `on_definition` for each row of `sqlite_schema` whose rowid is at least `first_rowid`.
    pub(super) fn for_each_definition(
        &self,
        first_rowid: i64,
        mut on_definition: impl FnMut(&Definition<'_>),
    ) -> Result<(), Error> {
        self.run_internal_operation("read the schema", |cached_connection| {
            cached_connection.for_each_row(SELECT_DEFINITIONS, &[CellRef::Integer(first_rowid)], |row| {
                if let &[CellRef::Integer(rowid), kind, name, table, sql] = row {
                    let [kind, name, table, sql] = &[kind, name, table, sql].map(|cell| match cell {
                        CellRef::Text(text) => String::from_utf8_lossy(text),
                        _ => "".into(),
                    });
                    on_definition(&Definition {
                        rowid,
                        kind,
                        name,
                        table,
                        sql,
                    });
                }
            })
        })
    }

    /// Returns whether any foreign key references a system table. Such a key could prevent Quorlite from
    /// deleting rows in the referenced table.
    pub(crate) fn references_system_table(&self) -> Result<bool, Error> {
        if !self.context.schema.summary().may_reference_system_table {
            return Ok(false);
        }
        let mut found = false;
        self.run_internal_operation("read the foreign keys", |cached_connection| {
            cached_connection.for_each_row(SELECT_PARENT_TABLES, &[], |row| {
                found |= matches!(row, [CellRef::Text(parent)] if system_tables::is_system_table(parent));
            })
        })?;
        Ok(found)
    }

    /// Returns a statement error if statements with `flags` have made the schema depend on the layout of an FTS5 index.
    pub(super) fn check_layout_dependencies(&self, flags: StatementFlags) -> Result<Option<SqlError>, Error> {
        if !flags.contains(StatementFlags::SCHEMA)
            || !self.context.schema.summary().may_depend_on_layout
            || self.context.schema.virtual_tables().fts5_tables.is_empty()
        {
            return Ok(None);
        }
        let message = self.run_internal_operation("check the schema", |_| {
            fts5_layout::find_dependency(self.connection()).map_err(to_sql_error)
        })?;
        // Only another definition or a reload can add a dependency, so the query need not run until then.
        self.context.schema.summary().may_depend_on_layout = message.is_some();
        Ok(message.map(SqlError::new))
    }

    /// Checks the schema after statements with `flags` have run. Returns a statement error if the schema is now too
    /// large, or if a new view is nested too deeply.
    pub(crate) fn check_schema(&self, flags: StatementFlags) -> Result<Option<SqlError>, Error> {
        if !flags.intersects(StatementFlags::SCHEMA | StatementFlags::CREATE_VIEW | StatementFlags::STATISTICS) {
            return Ok(None);
        }
        self.run_internal_operation("check the schema", |cached_connection| {
            let connection = cached_connection.connection();
            let cost = &mut self.context.schema.summary().cost;
            if let Err(message) = cost.check_size(connection).map_err(to_sql_error)? {
                return Ok(Some(SqlError::new(message)));
            }
            let view = if flags.contains(StatementFlags::CREATE_VIEW) {
                cost.find_too_deep_view(connection).map_err(to_sql_error)?
            } else {
                None
            };
            let message = |view| format!("view {view} is nested too deeply: reduce the number of nested views");
            Ok(view.map(message).map(SqlError::new))
        })
    }

    /// Checks that this node has enough memory for the schema after statements with `flags` have run.
    pub(crate) fn check_schema_memory(&self, flags: StatementFlags) -> Result<(), Error> {
        if !flags.intersects(StatementFlags::SCHEMA | StatementFlags::STATISTICS) {
            return Ok(());
        }
        self.run_internal_operation("check the schema", |cached_connection| {
            if accounting::check_schema_memory(connection::schema_bytes(cached_connection.connection())) {
                Ok(())
            } else {
                Err(SqlError::with_code(ffi::SQLITE_NOMEM, "out of memory"))
            }
        })
    }

    /// Resets SQLite's own `changes()` counter to zero. Called before a statement that uses the SQL function
    /// `changes()` or `total_changes()`.
    ///
    /// SQLite's counter may hold a value left by an internal statement. Quorlite overrides `changes()` with a function
    /// that treats zero as "not updated during this statement", and in that case returns the replicated value in
    /// `CallbackState::changes`.
    pub(crate) fn reset_change_count(&self) -> Result<(), SqlError> {
        self.without_authorizer(|cached_connection| cached_connection.run_statement(RESET_CHANGES_SQL, &[]))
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

    /// Makes the user statement that is about to run interruptible.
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
        Err(Error::CorruptDatabase {
            what: "read the database".to_owned(),
            message: error.message.clone(),
        })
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
        self.run_internal(RESET_CHANGES_SQL)
    }
}
