//! Lets a dump refill the shadow tables of the virtual tables that it has created.
//!
//! rqlite dumps a virtual table in this form, which preserves a full-text index even if it has no content:
//!
//! ```text
//! CREATE VIRTUAL TABLE memo USING fts5(body);
//! DELETE FROM "memo_config";
//! INSERT INTO "memo_config" VALUES('version',4);
//! ```
//!
//! SQLite's defensive mode rejects such writes, so it is turned off for each of them. The virtual table stays in the
//! schema, so the rules for the [layout of an FTS5 index](crate::schema::fts5_layout) apply. The module caches what it
//! has read from its shadow tables, and is therefore reconnected before any other statement runs.

use std::collections::BTreeSet;
use std::mem;

use protocol::version::ClusterVersion;
use rusqlite::config::DbConfig;

use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::write::ddl::capture::flush_virtual_tables;
use crate::write::ddl::reload::reload_schema;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;

const TRIGGER_MESSAGE: &str = "a write to a shadow table cannot run a trigger or read a view";

/// The virtual tables that one dump has created, by lowercase name.
pub(super) struct ShadowRefill<'a> {
    engine: Engine<'a>,
    created: BTreeSet<String>,
    /// The tables whose shadow tables have been written.
    refilled: BTreeSet<String>,
    /// Whether the last statement has written a shadow table.
    is_writing: bool,
}

impl<'a> ShadowRefill<'a> {
    pub(super) fn new(engine: Engine<'a>) -> Self {
        Self {
            engine,
            created: BTreeSet::new(),
            refilled: BTreeSet::new(),
            is_writing: false,
        }
    }

    pub(super) fn refilled(&self) -> &BTreeSet<String> {
        &self.refilled
    }

    /// Returns the existing virtual tables if `sql`, which is about to run, may create another that can be refilled.
    pub(super) fn list_earlier_tables(&self, sql: &str) -> Option<BTreeSet<String>> {
        let context = self.engine.context;
        let mut words = sql_syntax::tokenize(sql);
        let may_create = words.accept_keyword("CREATE")
            && words.accept_keyword("VIRTUAL")
            && context.callbacks.version() >= ClusterVersion::V9;
        may_create.then(|| context.schema.virtual_tables().definitions.keys().cloned().collect())
    }

    /// Records which virtual tables `sql` has created or removed, given the result of [`Self::list_earlier_tables`].
    pub(super) fn record_statement(&mut self, sql: &str, earlier_tables: Option<BTreeSet<String>>) {
        if self.created.is_empty() && earlier_tables.is_none() {
            return;
        }
        // A rollback can bring back an older table of the same name.
        if sql_syntax::begins_with(sql, &["ROLLBACK"]) {
            self.created.clear();
        }
        let tables = &self.engine.context.schema.virtual_tables().definitions;
        self.created.retain(|name| tables.contains_key(name));
        if let Some(earlier) = earlier_tables {
            self.created
                .extend(tables.keys().filter(|name| !earlier.contains(*name)).cloned());
        }
    }

    /// Returns whether `sql` inserts into or deletes from a shadow table that the dump may refill.
    pub(super) fn is_allowed_write(&mut self, sql: &str) -> bool {
        let owner = (!self.created.is_empty())
            .then(|| self.find_written_owner(sql))
            .flatten();
        match owner {
            Some(owner) if self.created.contains(&owner) => {
                self.refilled.insert(owner);
                true
            }
            Some(_) | None => false,
        }
    }

    /// Returns the virtual table that owns the table that `sql` writes, if that is a shadow table.
    fn find_written_owner(&self, sql: &str) -> Option<String> {
        let table = sql_syntax::find_inserted_or_deleted_table(sql)?.to_ascii_lowercase();
        let schema = &self.engine.context.schema;
        // The longest name wins, because `a_b_data` belongs to `a_b` even if there is a virtual table `a`.
        let mut prefixes = table.rmatch_indices('_').map(|(end, _)| &table[..end]);
        let owner = prefixes.find(|name| schema.is_virtual_table(name))?;
        schema.is_shadow_table(&table).then(|| owner.to_owned())
    }

    /// Prepares for a write to a shadow table, after statements with `flags`. The inner error aborts the dump.
    pub(super) fn begin_writes(&mut self, flags: StatementFlags) -> Result<Result<(), SqlError>, Error> {
        if mem::replace(&mut self.is_writing, true) {
            return Ok(Ok(()));
        }
        flush_virtual_tables(self.engine, flags)
    }

    /// Reconnects the virtual tables if the last statement has written a shadow table.
    pub(super) fn finish_writes(&mut self) -> Result<(), Error> {
        if mem::take(&mut self.is_writing) {
            reload_schema(self.engine, StatementFlags::SCHEMA)?;
        }
        Ok(())
    }
}

/// Calls `write`, which runs one statement that [`ShadowRefill::is_allowed_write`] has accepted.
pub(super) fn allow_shadow_writes<T>(engine: Engine<'_>, write: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    let set_defensive = |is_on| {
        let set = engine
            .connection()
            .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, is_on);
        set.map_err(Error::sqlite("configure the writer"))
    };
    set_defensive(false)?;
    let written = write();
    set_defensive(true)?;
    // A trigger could have written any other shadow table. The leader discards such a dump before it reaches the log.
    if written.is_ok() && engine.is_tentative() && engine.context.authorizer.has_flags(StatementFlags::TRIGGER_OR_VIEW)
    {
        return Err(Error::Unrepeatable(SqlError::new(TRIGGER_MESSAGE)));
    }
    written
}
