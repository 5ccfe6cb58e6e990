//! Runs statements on the writer's connection, and decides whether a failure is a result or the node's (D4).
//!
//! | part | purpose |
//! | --- | --- |
//! | [`Engine`] | prepares users' statements under the authorizer, and runs our own past it |
//! | [`Context`] | the state that the engine and SQLite's callbacks share |
//! | [`StatementFlags`] | what is known of a statement once it is prepared |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU32};

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use command::rows::CellRef;
use parking_lot::Mutex;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, ffi};

use crate::check::{self, Depth};
use crate::error::Error;
use crate::ffi::statement::{CachedConnection, Statement, StatementError};
use crate::open::{self, BYTES_MAX, Options};
use crate::write::authorizer::{Setting, Settings};
use crate::write::budget::Budget;
use crate::write::changes::RowChanges;
use crate::{disk, limits, system_tables};

// These queries use no LIKE: a request may have changed its meaning.
const VIRTUAL_TABLES: &str = "SELECT lower(name), lower(sql) FROM sqlite_schema \
                              WHERE type='table' AND lower(substr(sql, 1, 20))='create virtual table'";
const TABLES: &str = "SELECT lower(name) FROM sqlite_schema WHERE type='table'";
const DEFERRED_KEYS: &str =
    "SELECT 1 FROM sqlite_schema WHERE type='table' AND lower(sql) LIKE '%initially%deferred%' LIMIT 1";
const SHADOW_TABLES: &str = "SELECT lower(name) FROM pragma_table_list WHERE schema='main' AND type='shadow'";
const OWN_REFERENCES: &str = "SELECT 1 FROM sqlite_schema AS s, pragma_foreign_key_list(s.name) AS f \
                              WHERE s.type='table' AND (lower(substr(f.\"table\", 1, 15))='sqlite_quorlite' \
                              OR lower(substr(f.\"table\", 1, 13))='quorlite_run_') LIMIT 1";
/// Returns what it costs to read the schema: the bytes of its definitions, and some for each.
const SCHEMA_BYTES: &str = "SELECT ifnull(sum(octet_length(sql)), 0) + 100 * count(*) FROM sqlite_schema";
/// Changes no row, and so sets the connection's `changes()` to zero.
const ZERO_CHANGES: &str = "DELETE FROM sqlite_quorlite_windows WHERE incarnation IS NULL";

/// The writer's connection, with the context that SQLite's callbacks share.
#[derive(Clone, Copy)]
pub(crate) struct Engine<'a> {
    pub(crate) cached_connection: &'a CachedConnection,
    pub(crate) context: &'a Context,
}

impl<'a> Engine<'a> {
    pub(crate) fn connection(&self) -> &'a Connection {
        self.cached_connection.connection()
    }

    /// Prepares the first statement of a user's text. Returns it with its flags and the text after it.
    pub(crate) fn prepare<'q>(
        &self,
        sql: &'q str,
    ) -> Result<(Option<Statement<'a>>, StatementFlags, &'q str), StatementError> {
        self.context.begin_prepare();
        let prepared = self.cached_connection.prepare(sql);
        let flags = self.context.end_prepare();
        let (statement, tail) = prepared?;
        let Some(mut statement) = statement else {
            return Ok((None, flags, tail));
        };
        let flags = match statement.note() {
            Some(system_tables::OWN_NOTE) => {
                // It was cached when we ran the same text, past the authorizer: prepare it again.
                drop(statement);
                self.cached_connection.forget();
                return self.prepare(sql);
            }
            Some(flags) => StatementFlags(flags),
            None => {
                statement.set_note(flags.0);
                // The authorizer must see these each time. And the COMMIT that it has turned into nothing must not be
                // taken for ours.
                let is_checked = StatementFlags::PRAGMA
                    .and(StatementFlags::APPLICATIONS)
                    .and(StatementFlags::DROPS)
                    .and(StatementFlags::SAVEPOINT);
                if flags.has_any(is_checked) || flags.is_transaction() {
                    statement.release();
                }
                flags
            }
        };
        Ok((Some(statement), flags, tail))
    }

    /// Runs a statement of our own that must not fail.
    ///
    /// # Errors
    ///
    /// [`Error::Node`]: this node cannot go on, whatever the reason.
    pub(crate) fn own(&self, sql: &'static str) -> Result<(), Error> {
        self.own_with(sql, &[])?;
        self.context.row_changes.follow_savepoint(sql);
        Ok(())
    }

    /// Runs a statement of our own with values, like [`Self::own`].
    pub(crate) fn own_with(&self, sql: &'static str, values: &[CellRef<'_>]) -> Result<(), Error> {
        self.ours(sql, |cached_connection| {
            system_tables::run(cached_connection, sql, values)
        })
    }

    /// Runs a statement of our own that may fail because of what users did.
    pub(crate) fn try_own(&self, sql: &'static str) -> Result<Result<(), StatementError>, Error> {
        let result = self.unwatched(|cached_connection| system_tables::run(cached_connection, sql, &[]));
        match &result {
            Ok(()) => self.context.row_changes.follow_savepoint(sql),
            Err(error) => self.judge(error)?,
        }
        Ok(result)
    }

    /// Runs `act`, which must not fail, past the authorizer.
    ///
    /// # Errors
    ///
    /// [`Error::Unsound`] when the pages are damaged; [`Error::Node`] for all else.
    pub(crate) fn ours<T>(
        &self,
        what: &str,
        act: impl FnOnce(&CachedConnection) -> Result<T, StatementError>,
    ) -> Result<T, Error> {
        self.unwatched(act).map_err(|error| {
            if let Err(seen) = disk::check(what) {
                return seen;
            }
            let (what, code, message) = (what.to_owned(), error.primary(), error.message);
            match code {
                // The pages of our tables may be damaged like any others. The damage may also have been found by a
                // user's statement before, although SQLite's check finds none: SQLite then refuses all writes of the
                // transaction.
                ffi::SQLITE_CORRUPT | ffi::SQLITE_NOTADB => Error::Unsound { what, message },
                _ if self.unwatched(system_tables::has_damaged_definition) => Error::Unsound { what, message },
                _ => Error::Node { what, message },
            }
        })
    }

    /// Runs `act`, which may fail, past the authorizer.
    pub(crate) fn unwatched<T>(&self, act: impl FnOnce(&CachedConnection) -> T) -> T {
        self.context.ours.store(true, Relaxed);
        let result = act(self.cached_connection);
        self.context.ours.store(false, Relaxed);
        result
    }

    /// Reads the schema again if a statement with `flags` has changed it or the statistics. The connection then knows
    /// what a new one would.
    ///
    /// Without this, the connection may have lost statistics (ALTER TABLE), may have those of an index that is gone,
    /// and has its tables in a hash table whose order depends on the number of tables that there have been.
    pub(crate) fn reload_schema(&self, flags: StatementFlags) -> Result<(), Error> {
        if flags.has(StatementFlags::SCHEMA) {
            self.context.schema_changed.store(true, Relaxed);
        }
        if flags.has(StatementFlags::SCHEMA) || flags.has(StatementFlags::STATISTICS) {
            self.cached_connection.forget();
            self.own("PRAGMA writable_schema=RESET")?;
            self.survey()?;
        }
        Ok(())
    }

    /// Reads the schema again after a savepoint was undone. SQLite forgets the schema then if any entry of the
    /// transaction has changed it before.
    pub(crate) fn reload_undone_schema(&self, flags: StatementFlags) -> Result<(), Error> {
        if self.context.schema_changed.load(Relaxed) {
            self.reload_schema(flags.and(StatementFlags::SCHEMA))
        } else {
            self.reload_schema(flags)
        }
    }

    /// Puts `wanted` in force. SQLite itself prepares cached statements again if they depend on a changed setting.
    pub(crate) fn set(&self, wanted: Settings) -> Result<(), Error> {
        let now = self.context.settings();
        if now == wanted {
            return Ok(());
        }
        for setting in Setting::ALL {
            let on = wanted.has(setting);
            if now.has(setting) != on {
                self.switch(setting, on)?;
            }
        }
        self.context.set_settings(wanted);
        Ok(())
    }

    fn switch(&self, setting: Setting, on: bool) -> Result<(), Error> {
        self.own(match (setting, on) {
            // The PRAGMA has no effect inside a transaction.
            (Setting::ForeignKeys, _) => {
                self.context.has_enforced_keys.fetch_or(on, Relaxed);
                let key = DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY;
                let set = self.connection().set_db_config(key, on);
                return set.map(drop).map_err(Error::sqlite("configure the writer"));
            }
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

    /// Reads which tables of the schema are virtual, and connects them.
    ///
    /// A table is otherwise connected when a statement first names it. Its module then prepares statements of its own,
    /// which the authorizer would take for the user's.
    pub(crate) fn survey(&self) -> Result<(), Error> {
        self.context.row_changes.forget_columns();
        let mut found = VirtualTables::default();
        self.ours("read the schema", |cached_connection| {
            system_tables::visit(cached_connection, VIRTUAL_TABLES, &[], |row| {
                if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
                    found.definitions.insert(text(name), text(sql));
                }
            })
        })?;
        let is_slow = |sql: &String| sql.contains("fts3") || sql.contains("fts4");
        let needs_own_transaction = found.definitions.values().any(is_slow);
        self.context.needs_own_transaction.store(needs_own_transaction, Relaxed);
        let mut has_deferred_keys = false;
        self.ours("read the foreign keys", |cached_connection| {
            system_tables::visit(cached_connection, DEFERRED_KEYS, &[], |_| has_deferred_keys = true)
        })?;
        self.context.has_deferred_keys.store(has_deferred_keys, Relaxed);
        self.unwatched(|cached_connection| {
            for name in found.definitions.keys() {
                // Ignores a table whose module is missing: the statements of users fail as well.
                let sql = format!("SELECT 1 FROM \"{}\"", name.replace('"', "\"\""));
                if let Ok((Some(mut statement), _)) = cached_connection.prepare(&sql) {
                    statement.release();
                }
            }
        });
        if !found.definitions.is_empty() {
            self.ours("read the names of tables", |cached_connection| {
                system_tables::visit(cached_connection, TABLES, &[], |row| {
                    if let [CellRef::Text(name)] = row {
                        let name = String::from_utf8_lossy(name);
                        if found.may_own(&name) {
                            found.neighbours.insert(name.into_owned());
                        }
                    }
                })
            })?;
        }
        if self.context.virtual_tables.lock().is_like(&found) {
            return Ok(());
        }
        if !found.neighbours.is_empty() {
            // Expands every view of the schema, which may take a tenth of a second.
            self.ours("read the shadow tables", |cached_connection| {
                system_tables::visit(cached_connection, SHADOW_TABLES, &[], |row| {
                    if let [CellRef::Text(name)] = row {
                        found.shadows.insert(String::from_utf8_lossy(name).into_owned());
                    }
                })
            })?;
        }
        *self.context.virtual_tables.lock() = found;
        Ok(())
    }

    /// Returns the bytes of the schema, which is read anew after each change.
    pub(crate) fn schema_bytes(&self) -> Result<u64, Error> {
        let mut bytes = 0;
        self.ours("measure the schema", |cached_connection| {
            system_tables::visit(cached_connection, SCHEMA_BYTES, &[], |row| {
                if let [CellRef::Integer(sum)] = row {
                    bytes = sum.unsigned_abs();
                }
            })
        })?;
        Ok(bytes)
    }

    /// Checks whether a foreign key of the schema refers to one of our tables, or to those of `quorlite run`, whose rows it would
    /// keep from being deleted.
    pub(crate) fn has_own_reference(&self) -> Result<bool, Error> {
        let mut found = false;
        self.ours("read the foreign keys", |cached_connection| {
            system_tables::visit(cached_connection, OWN_REFERENCES, &[], |_| found = true)
        })?;
        Ok(found)
    }

    /// Returns the error for statements with `flags` if they have made the schema too large, or a view that nests too deeply.
    ///
    /// # Errors
    ///
    /// A shortage if this node has too little memory for the schema.
    pub(crate) fn check_schema(&self, flags: StatementFlags) -> Result<Option<StatementError>, Error> {
        if !flags.has_any(
            StatementFlags::SCHEMA
                .and(StatementFlags::VIEWS)
                .and(StatementFlags::STATISTICS),
        ) {
            return Ok(None);
        }
        self.ours("check the schema", |cached_connection| {
            let connection = cached_connection.connection();
            if let Err(message) = limits::check_schema_size(connection)? {
                return Ok(Some(StatementError::new(message)));
            }
            if !limits::admit_schema(crate::ffi::connection::schema_bytes(connection)) {
                return Err(StatementError {
                    code: rusqlite::ffi::SQLITE_NOMEM,
                    message: "out of memory".to_owned(),
                });
            }
            let view = match flags.has(StatementFlags::VIEWS) {
                true => limits::deepest_view(connection)?,
                false => None,
            };
            let message =
                |view| format!("view {view} nests too deeply: it reads too many views, one through the other");
            Ok(view.map(message).map(StatementError::new))
        })
    }

    /// Resets the connection's own `changes()` to zero. A statement can then tell whether it was set since.
    pub(crate) fn zero_changes(&self) -> Result<(), StatementError> {
        self.unwatched(|cached_connection| system_tables::run(cached_connection, ZERO_CHANGES, &[]))
    }

    /// Allows values and texts as long as SQLite does, until the result is dropped: for values that were loaded from a
    /// file.
    pub(crate) fn allow_long_values(&self) -> Result<LongValues<'a>, Error> {
        let connection = self.connection();
        let before = open::lengths(connection)?;
        open::limit_lengths(connection, (BYTES_MAX, BYTES_MAX))?;
        Ok(LongValues { connection, before })
    }

    /// Begins to count the steps of a user's statement, and lets it be interrupted.
    pub(crate) fn arm(&self, flags: StatementFlags) {
        self.context.row_changes.begin_statement();
        self.context.budget.begin(flags);
        self.context.budget.interrupt.begin(self.connection());
    }

    /// Ends what [`Self::arm`] began.
    pub(crate) fn disarm(&self) {
        self.context.budget.end();
        self.context.budget.interrupt.end();
    }

    /// Checks whether there is no transaction: SQLite may have rolled it back by itself.
    pub(crate) fn is_rolled_back(&self) -> bool {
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

    /// Decides whether the failure of a statement is a result, which is `Ok`, or the node's (D4).
    ///
    /// # Errors
    ///
    /// [`Error::Node`] when our VFS or allocator saw a failure, when the database is damaged, or when another process
    /// holds it.
    pub(crate) fn judge(&self, error: &StatementError) -> Result<(), Error> {
        disk::check("run a statement")?;
        match error.primary() {
            ffi::SQLITE_BUSY | ffi::SQLITE_PROTOCOL => Err(Error::Node {
                what: "run a statement".to_owned(),
                message: format!("{}: another process uses the database", error.message),
            }),
            // Wrong content of a virtual table or of `sqlite_sequence`, from a loaded file: the same on every replica.
            _ if [ffi::SQLITE_CORRUPT_VTAB, ffi::SQLITE_CORRUPT_SEQUENCE].contains(&error.code) => Ok(()),
            ffi::SQLITE_CORRUPT | ffi::SQLITE_NOTADB => self.inspect(error),
            _ => Ok(()),
        }
    }

    /// Checks whether the pages of this node are damaged, as SQLite says.
    ///
    /// A statement can also make it say so, for instance by nonsense in the statistics. Then all replicas return the
    /// same error, and it is a result.
    fn inspect(&self, error: &StatementError) -> Result<(), Error> {
        let checked =
            self.unwatched(|cached_connection| check::check(cached_connection.connection(), Depth::Indexes, 1));
        let damage = checked.map(|checked| checked.damage);
        match damage {
            Ok(damage) if damage.is_empty() => Ok(()),
            damage => Err(Error::Unsound {
                what: "read the database".to_owned(),
                message: format!("{}: {}", error.message, damage.unwrap_or_default().join("; ")),
            }),
        }
    }
}

/// Restores the limits on lengths when it is dropped; see [`Engine::allow_long_values`].
pub(crate) struct LongValues<'a> {
    connection: &'a Connection,
    before: (i32, i32),
}

impl Drop for LongValues<'_> {
    fn drop(&mut self) {
        // Cannot fail: SQLite has accepted these numbers before.
        let _ = open::limit_lengths(self.connection, self.before);
    }
}

/// The virtual tables of the schema. All names and definitions are in lower case.
#[derive(Default)]
struct VirtualTables {
    /// The definition of each, by its name.
    definitions: BTreeMap<String, String>,
    /// Names of the tables that may hold the data of one, by their names.
    neighbours: BTreeSet<String>,
    /// Names of the tables that do.
    shadows: BTreeSet<String>,
}

impl VirtualTables {
    /// Checks whether `table` may hold the data of a virtual table: its name begins with the other's.
    fn may_own(&self, table: &str) -> bool {
        let mut prefixes = table.match_indices('_').map(|(end, _)| &table[..end]);
        prefixes.any(|name| self.definitions.contains_key(name))
    }

    /// Checks whether `other`, whose shadow tables are not known, must have the same ones.
    fn is_like(&self, other: &Self) -> bool {
        self.definitions == other.definitions && self.neighbours == other.neighbours
    }
}

/// State of the running log entry that the writer shares with SQLite's callbacks: random numbers, counters, the budget,
/// and what the callbacks report on the statement that is being prepared.
///
/// Each writer has one, and shares it with the authorizer, the functions and the hooks of its connection. All of them
/// run on the writer's thread. The fields are atomic because SQLite's callbacks must be `Send`.
pub(crate) struct Context {
    /// The settings in force.
    settings: AtomicU8,
    /// The settings that the PRAGMA being prepared asks for.
    wanted_settings: AtomicU8,
    /// Set while a statement of ours is prepared or runs: nothing is refused then.
    pub(crate) ours: AtomicBool,
    /// Set while the statements of a transaction run that lasts over several requests: they may use savepoints.
    pub(crate) has_savepoints: AtomicBool,
    /// Set while a VACUUM runs, whose internal statements are allowed.
    pub(crate) vacuuming: AtomicBool,
    /// Set while a user's statement is prepared. SQLite also calls back while one runs.
    pub(crate) preparing: AtomicBool,
    /// Set once the running transaction has changed the schema.
    pub(crate) schema_changed: AtomicBool,
    /// Flags of the statement being prepared.
    flags: AtomicU32,
    /// The reason why the authorizer refused, which replaces SQLite's `not authorized`.
    refusal: Mutex<Option<&'static str>>,
    /// Set when entries on this schema need a transaction each: FTS3 and FTS4 do work at commit that depends on it.
    needs_own_transaction: AtomicBool,
    /// Whether a table has a foreign key that is checked at the end of a transaction.
    has_deferred_keys: AtomicBool,
    /// Whether foreign keys were enforced since the writer's transaction began.
    pub(crate) has_enforced_keys: AtomicBool,
    virtual_tables: Mutex<VirtualTables>,
    /// Frames in the WAL after the last commit.
    pub(crate) wal_frames: AtomicU32,
    /// Resources that the running entry has used, and may still use.
    pub(crate) budget: Budget,
    random: Mutex<ChaCha8Rng>,
    /// Result of `changes()` where no statement of this entry has changed it yet.
    pub(crate) changes: AtomicI64,
    /// Number to add to the connection's `total_changes()` to get the replicated one.
    pub(crate) total_changes_offset: AtomicI64,
    /// Set once a row was stored at the largest rowid.
    pub(crate) last_rowid_used: AtomicBool,
    /// The table that the running statement drops.
    pub(crate) dropped: Dropped,
    /// The row changes of the running entry.
    pub(crate) row_changes: RowChanges,
    /// Set while the bytes of changed rows are counted.
    pub(crate) counts_bytes: AtomicBool,
    /// Set while an entry runs that may use the tables of `quorlite run`.
    pub(crate) application_tables: AtomicBool,
}

/// A table that is being dropped, and the number of its rows.
#[derive(Default)]
pub(crate) struct Dropped {
    name: Mutex<Vec<u8>>,
    is_watched: AtomicBool,
    rows: AtomicI64,
}

/// State of the random numbers and of the budget at some point of an entry's run.
pub(crate) struct Spent {
    /// Words that were drawn from the entry's random stream.
    random_words: u128,
    ticks_left: u64,
}

/// Flags of a statement, set while it is prepared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StatementFlags(pub(crate) u32);

impl StatementFlags {
    /// INSERT, UPDATE or DELETE: it sets `changes()`, unless it is also [`Self::SCHEMA`].
    pub(crate) const COUNTS: Self = Self(1);
    /// The statement changes the schema.
    pub(crate) const SCHEMA: Self = Self(1 << 1);
    /// The statement changes the planner's statistics.
    pub(crate) const STATISTICS: Self = Self(1 << 2);
    /// The statement calls `changes()` or `total_changes()`.
    pub(crate) const ASKS_CHANGES: Self = Self(1 << 3);
    /// The statement touches a virtual table.
    pub(crate) const VIRTUAL: Self = Self(1 << 4);
    /// The statement sets `defer_foreign_keys`.
    pub(crate) const DEFERS: Self = Self(1 << 5);
    /// The statement may bring a foreign key into the schema.
    pub(crate) const REFERENCES: Self = Self(1 << 6);
    /// The statement changes the schema, and cannot be done in parts: all such statements but `CREATE TABLE … AS`.
    pub(crate) const INDIVISIBLE: Self = Self(1 << 7);
    /// The statement is a PRAGMA: it may act while it is prepared, and expire itself.
    pub(crate) const PRAGMA: Self = Self(1 << 8);
    /// The statement computes an FTS5 rank.
    pub(crate) const RANKS: Self = Self(1 << 9);
    /// The statement is ALTER TABLE, which itself reads what users may not.
    pub(crate) const ALTERS: Self = Self(1 << 10);
    /// The statement is BEGIN.
    pub(crate) const BEGINS: Self = Self(1 << 11);
    /// The statement is COMMIT or END.
    pub(crate) const COMMITS: Self = Self(1 << 12);
    /// The statement is ROLLBACK.
    pub(crate) const ROLLS_BACK: Self = Self(1 << 13);
    /// The statement is a PRAGMA that changes a [`Setting`].
    pub(crate) const SETS: Self = Self(1 << 14);
    /// The statement is DROP TABLE.
    pub(crate) const DROPS: Self = Self(1 << 15);
    /// The statement has a trigger that deletes rows. It may delete all rows of a table at once, which no hook reports.
    pub(crate) const CLEARS: Self = Self(1 << 16);
    /// The statement is CREATE VIEW.
    pub(crate) const VIEWS: Self = Self(1 << 17);
    /// The statement is SAVEPOINT, RELEASE or ROLLBACK TO.
    pub(crate) const SAVEPOINT: Self = Self(1 << 18);
    /// The statement is ROLLBACK TO.
    pub(crate) const ROLLS_BACK_TO: Self = Self(1 << 19);
    /// The result of the statement holds for this node alone, if it succeeds.
    pub(crate) const LOCAL: Self = Self(1 << 20);
    /// The statement uses tables of `quorlite run`.
    pub(crate) const APPLICATIONS: Self = Self(1 << 21);

    /// Checks whether all flags of `other` are set.
    pub(crate) fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Checks whether the statement's steps count.
    ///
    /// They do not for statements that touch virtual tables: these run statements of their own, whose steps were
    /// counted from another start on each replica. Nor do they for changes of the schema except `CREATE TABLE … AS`,
    /// which a user cannot do in parts.
    pub(crate) fn has_budget(self) -> bool {
        !self.has(Self::VIRTUAL) && !self.has(Self::INDIVISIBLE)
    }

    /// Checks whether the bytes that the statement stores count as well.
    pub(crate) fn has_byte_budget(self) -> bool {
        let is_excluded = self.has_any(Self::SCHEMA.and(Self::CLEARS).and(Self::INDIVISIBLE));
        self.has(Self::COUNTS) && !is_excluded
    }

    /// Returns the flags of both.
    pub(crate) fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Checks whether any flag of `other` is set.
    pub(crate) fn has_any(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    /// Checks whether the statement needs a savepoint, even alone, because its own rollback does not undo all of it.
    pub(crate) fn needs_savepoint(self) -> bool {
        self.has_any(Self::VIRTUAL.and(Self::BEGINS).and(Self::DROPS))
    }

    /// Checks whether the statement is BEGIN, COMMIT or ROLLBACK.
    pub(crate) fn is_transaction(self) -> bool {
        self.has_any(Self::BEGINS.and(Self::COMMITS).and(Self::ROLLS_BACK))
    }
}

impl Context {
    pub(crate) fn new(options: &Options) -> Self {
        let settings = Settings::default().with(Setting::ForeignKeys, options.foreign_keys);
        Self {
            settings: AtomicU8::new(settings.0),
            wanted_settings: AtomicU8::new(settings.0),
            ours: AtomicBool::new(false),
            has_savepoints: AtomicBool::new(false),
            vacuuming: AtomicBool::new(false),
            preparing: AtomicBool::new(false),
            schema_changed: AtomicBool::new(false),
            flags: AtomicU32::new(0),
            refusal: Mutex::new(None),
            needs_own_transaction: AtomicBool::new(false),
            has_deferred_keys: AtomicBool::new(false),
            has_enforced_keys: AtomicBool::new(false),
            virtual_tables: Mutex::default(),
            wal_frames: AtomicU32::new(0),
            budget: Budget::default(),
            random: Mutex::new(ChaCha8Rng::seed_from_u64(0)),
            changes: AtomicI64::new(0),
            total_changes_offset: AtomicI64::new(0),
            last_rowid_used: AtomicBool::new(false),
            dropped: Dropped::default(),
            row_changes: RowChanges::default(),
            counts_bytes: AtomicBool::new(false),
            application_tables: AtomicBool::new(false),
        }
    }

    /// Checks whether the entry that has run must be the last of its transaction.
    ///
    /// Where a row has no parent from before, SQLite's number of violations can fall below zero. It would make up for those of the
    /// next entry, which would pass here and not where it is alone.
    pub(crate) fn needs_own_transaction(&self) -> bool {
        let has_enforced_keys = self.has_enforced_keys.load(Relaxed) || self.settings().has(Setting::ForeignKeys);
        self.needs_own_transaction.load(Relaxed) || self.has_deferred_keys.load(Relaxed) && has_enforced_keys
    }

    /// Returns the settings in force.
    pub(crate) fn settings(&self) -> Settings {
        Settings(self.settings.load(Relaxed))
    }

    /// Records the settings that the connection has now.
    fn set_settings(&self, settings: Settings) {
        self.settings.store(settings.0, Relaxed);
    }

    /// Records that the PRAGMA being prepared asks for `setting` to be on or off.
    pub(crate) fn want(&self, setting: Setting, on: bool) {
        let wanted = self.settings().with(setting, on);
        self.wanted_settings.store(wanted.0, Relaxed);
    }

    /// Returns the settings that the last PRAGMA with [`StatementFlags::SETS`] asked for.
    pub(crate) fn wanted_settings(&self) -> Settings {
        Settings(self.wanted_settings.load(Relaxed))
    }

    /// Begins to prepare a statement, without flags and refusal yet.
    fn begin_prepare(&self) {
        self.flags.store(0, Relaxed);
        *self.refusal.lock() = None;
        self.preparing.store(true, Relaxed);
    }

    /// Ends what [`Self::begin_prepare`] began, and returns the flags of the statement.
    fn end_prepare(&self) -> StatementFlags {
        self.preparing.store(false, Relaxed);
        StatementFlags(self.flags.load(Relaxed))
    }

    /// Sets `flags` for the statement being prepared.
    pub(crate) fn add_flags(&self, flags: StatementFlags) {
        self.flags.fetch_or(flags.0, Relaxed);
    }

    /// Checks whether `flags` are set for the statement being prepared.
    pub(crate) fn has_flags(&self, flags: StatementFlags) -> bool {
        StatementFlags(self.flags.load(Relaxed)).has(flags)
    }

    /// Records why the authorizer refuses.
    pub(crate) fn refuse(&self, why: &'static str) {
        *self.refusal.lock() = Some(why);
    }

    /// Removes and returns the reason why the authorizer refused, if it did.
    pub(crate) fn take_refusal(&self) -> Option<&'static str> {
        self.refusal.lock().take()
    }

    /// Checks whether `table` is a virtual table of the schema.
    pub(crate) fn is_virtual(&self, table: &str) -> bool {
        let names = &self.virtual_tables.lock().definitions;
        !names.is_empty() && names.contains_key(&table.to_ascii_lowercase())
    }

    /// Checks whether a virtual table keeps its data in `table`.
    pub(crate) fn is_shadow(&self, table: &str) -> bool {
        let names = &self.virtual_tables.lock().shadows;
        !names.is_empty() && names.contains(&table.to_ascii_lowercase())
    }

    /// Starts the entry's random stream.
    pub(crate) fn seed(&self, seed: u64) {
        *self.random.lock() = ChaCha8Rng::seed_from_u64(seed);
    }

    /// Returns the next number of the entry's random stream. Like that of SQLite's `random()`, it is never the smallest
    /// integer.
    pub(crate) fn random(&self) -> i64 {
        match self.random.lock().next_u64() as i64 {
            number if number < 0 => -(number & i64::MAX),
            number => number,
        }
    }

    /// Returns what the entry has used up so far.
    pub(crate) fn spent(&self) -> Spent {
        Spent {
            random_words: self.random.lock().get_word_pos(),
            ticks_left: self.budget.left(),
        }
    }

    /// Continues from the state `spent` of an earlier run of the entry.
    pub(crate) fn restore_spent(&self, spent: &Spent) {
        self.random.lock().set_word_pos(spent.random_words);
        self.budget.set_left(spent.ticks_left);
    }

    /// Fills `bytes` from the entry's random stream.
    pub(crate) fn fill_random(&self, bytes: &mut [u8]) {
        self.random.lock().fill_bytes(bytes);
    }
}

impl Dropped {
    /// Sets the table that the statement being prepared drops.
    pub(crate) fn set_table(&self, table: &str) {
        *self.name.lock() = table.as_bytes().to_vec();
    }

    /// Begins to count the rows of the table.
    pub(crate) fn watch(&self) {
        self.rows.store(0, Relaxed);
        self.is_watched.store(true, Relaxed);
    }

    /// Checks whether rows are counted now.
    pub(crate) fn is_watched(&self) -> bool {
        self.is_watched.load(Relaxed)
    }

    /// Counts a row that was changed or deleted, if `table` is the one that is dropped.
    pub(crate) fn count_row(&self, table: &[u8]) {
        if *self.name.lock() == table {
            self.rows.fetch_add(1, Relaxed);
        }
    }

    /// Ends the count, and returns it. It is 0 for a table without rowids.
    pub(crate) fn end(&self) -> i64 {
        self.is_watched.store(false, Relaxed);
        self.rows.load(Relaxed)
    }
}
