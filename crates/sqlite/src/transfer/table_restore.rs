//! Plans the restore of some tables from a past state of the database, and writes the script that performs it.
//!
//! For example, this script restores `customers` after an accidental DELETE:
//!
//! ```text
//!  PRAGMA foreign_keys=OFF
//!  DROP TABLE IF EXISTS "customers"
//!  CREATE TABLE customers(…)
//!  INSERT … VALUES(?, ?)               once per row, with the stored values as parameters
//!  CREATE INDEX …,  CREATE TRIGGER …
//!  INSERT INTO search(search) VALUES('rebuild')     for each full-text index whose external content is restored
//! ```
//!
//! The script is loaded like a SQL dump, and is therefore atomic. It runs no foreign key action, because enforcement is
//! off. It runs no trigger, because DROP TABLE fires none, and the triggers are created after the rows. The resulting
//! tables are the same no matter what was written to them after the plan was made.
//!
//! With a suffix such as `_old`, the script leaves `customers` alone, and creates `customers_old` with its past rows.
//!
//! The plan compares the two states on one read connection, to which the past state is attached. It is only a report.

mod copy;
mod schema_check;

use std::io::Write;
use std::path::{Path, PathBuf};

use common::responses::recovery::{ForeignKeyViolations, TableChange, TableRestorePlan};
use protocol::rows::CellRef;
use rusqlite::Connection;
use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;

use crate::clock::MonotonicClock;
use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::connection::use_placeholder_collations;
use crate::ffi::statement::{CachedConnection, to_sql_error};
use crate::limits::accounting;
use crate::read::monitor::QueryCancelToken;
use crate::read::snapshot::{SnapshotGuard, SnapshotLimits};
use crate::schema::identifier::quote_identifier;
use crate::schema::maintenance::format_rebuild;
use crate::schema::objects::{
    MIGRATIONS_TABLE, ObjectKind, SELECT_COLUMNS, SELECT_PRIMARY_KEY, SELECT_STORED_COLUMNS, TableList, contains_name,
    find_rowid_name, list_objects, query_names, query_rows, quote_string, read_encoding,
};
use crate::schema::virtual_tables;
use crate::storage::disk::ScratchDir;
use crate::storage::generations::Generation;
use crate::transfer::table_restore::copy::{TextForm, copy_table, copy_table_as};
use crate::transfer::table_restore::schema_check::check_schema;
use crate::write::script::restore_script::RestoreScriptWriter;

#[cfg(test)]
mod tests;

/// The schema names of the two states.
const CURRENT: &str = "main";
const PAST: &str = "past";

/// Number of columns per parenthesized group in a row comparison. Without groups, the comparison of a wide table would
/// exceed SQLite's limit on the depth of an expression.
const COMPARED_COLUMNS_PER_GROUP: usize = 50;

/// The start of the item in [`TableChange::schema_changes`] that shows that the table's own definition differs.
const REDEFINED_TABLE_PREFIX: &str = "redefine table ";

const DISABLE_FOREIGN_KEYS: &str = "PRAGMA foreign_keys=OFF";
/// The past rows may have been stored while CHECK constraints were ignored.
const IGNORE_CHECK_CONSTRAINTS: &str = "PRAGMA ignore_check_constraints=ON";

const SELECT_TABLES: &str = "SELECT name, type FROM pragma_table_list \
                             WHERE schema=?1 AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name";
const SELECT_FOREIGN_KEYS: &str =
    "SELECT \"table\", \"from\", \"to\", CAST(seq AS TEXT) FROM pragma_foreign_key_list(?1, ?2) ORDER BY id, seq";
const SELECT_UNIQUE_INDEXES: &str =
    "SELECT name, origin FROM pragma_index_list(?1, ?2) WHERE \"unique\" AND NOT partial";
const SELECT_INDEX_COLUMNS: &str = "SELECT name, coll FROM pragma_index_xinfo(?1, ?2) WHERE \"key\"";
const SELECT_INTERNAL_TABLE: &str = "SELECT name FROM main.sqlite_schema WHERE name=?1";
const SELECT_STATISTICS: &str = "SELECT tbl FROM main.sqlite_stat1 WHERE tbl=?1 COLLATE NOCASE";

/// What a user wants to restore.
#[derive(Clone, Debug, Default)]
pub struct TableSelection {
    /// The names of the tables.
    pub names: Vec<String>,
    /// If not empty, the tables are left alone, and copies with this suffix are created.
    pub suffix: String,
    /// The virtual tables to leave alone, even if they become stale.
    pub excepted: Vec<String>,
}

/// The comparison of the current database with a past state, for the tables that a user wants to restore.
pub struct TableRestore {
    /// What the restore changes, as of the time of the comparison.
    pub plan: TableRestorePlan,
    past: PastDatabase,
    /// The statements before and after the copy of the past tables.
    prologue: Vec<String>,
    epilogue: Vec<String>,
    /// The suffix of the copies to create, or empty if the tables are replaced.
    suffix: String,
}

impl TableRestore {
    /// Compares `current` with the database file at `past`. Blocks while it reads the selected tables and the
    /// tables that are related to them by foreign keys.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NoSuchTable`] unless each name is an ordinary table in the past state, and is an ordinary table
    /// or unused in the current state. Returns [`Error::RestoreRefused`] if a virtual table would become stale.
    pub fn prepare(
        current: &Generation,
        options: &DatabaseOptions,
        clock: MonotonicClock,
        limits: SnapshotLimits,
        past: &Path,
        selection: &TableSelection,
    ) -> Result<Self, Error> {
        let TableSelection {
            names,
            suffix,
            excepted,
        } = selection;
        let cancel = limits.cancel.clone();
        let snapshot = SnapshotGuard::take(current, options, clock, limits)?;
        let connection = snapshot.connection();
        let convert = |error| snapshot.convert_error(to_sql_error(error));
        accounting::run_scan("comparing the tables", || {
            let encoding = read_encoding(connection).map_err(convert)?;
            let past = PastDatabase::open(past, encoding, options, current.db_dir(), &cancel)?;
            let mut comparison = Comparison::open(connection, &past.path).map_err(convert)?;
            if !suffix.is_empty() {
                return Ok(Self {
                    plan: comparison.plan_copies(names, suffix)?,
                    past,
                    prologue: Vec::new(),
                    epilogue: Vec::new(),
                    suffix: suffix.to_owned(),
                });
            }
            comparison.select_tables(names)?;
            let (prologue, mut epilogue) = comparison.build_statements().map_err(convert)?;
            let mut plan = comparison.build_plan().map_err(convert)?;
            let restored: Vec<String> = plan.tables.iter().map(|table| table.name.clone()).collect();
            let current_objects = list_objects(connection, CURRENT).map_err(convert)?;
            let past_objects = list_objects(connection, PAST).map_err(convert)?;
            let has_all_past_rows = |name: &str| comparison.has_all_past_rows(name).map_err(convert);
            let report = check_schema(
                options,
                &current_objects,
                &past_objects,
                &restored,
                excepted,
                has_all_past_rows,
            )?;
            epilogue.extend(report.rebuilt.iter().map(|name| format_rebuild(name)));
            plan.warnings.extend(report.warnings);
            let history_warning = comparison.check_migration_history(&plan.tables).map_err(convert)?;
            plan.warnings.extend(history_warning);
            plan.notes = report.notes;
            Ok(Self {
                plan,
                past,
                prologue,
                epilogue,
                suffix: String::new(),
            })
        })
    }

    /// Writes the script to `output`, for
    /// [`WriteTransaction::run_restore_script`](crate::WriteTransaction::run_restore_script). The past state must not
    /// have changed. Blocks while it reads the tables.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Interrupted`] if `cancel` is triggered, and [`Error::Io`] if `output` fails.
    pub fn write_script(&self, output: &mut dyn Write, cancel: &QueryCancelToken) -> Result<(), Error> {
        let to_error = |error| Error::io("write the script of a table restore")(error);
        let mut script = RestoreScriptWriter::begin(output, &self.past.encoding).map_err(to_error)?;
        let mut sink = |sql: &str, values: &[CellRef<'_>]| {
            if cancel.is_cancelled() {
                return Err(Error::Interrupted);
            }
            script.write_statement(sql, values).map_err(to_error)
        };
        accounting::run_scan("copying the tables", || {
            self.prologue.iter().try_for_each(|sql| sink(sql, &[]))?;
            let source = &self.past.connection;
            let table_list = TableList::read(source.connection()).map_err(Error::sqlite("read the past schema"))?;
            for table in &self.plan.tables {
                match table.name.strip_suffix(&self.suffix) {
                    Some(original) if !self.suffix.is_empty() => {
                        copy_table_as(source, &table_list, original, &table.name, &mut sink)?
                    }
                    _ => copy_table(source, &table_list, &table.name, TextForm::Stored, &mut sink)?,
                }
            }
            self.epilogue.iter().try_for_each(|sql| sink(sql, &[]))
        })
    }
}

/// The past state, in the text encoding of the current database.
struct PastDatabase {
    path: PathBuf,
    encoding: String,
    connection: CachedConnection,
    /// The directory of a converted copy. Declared after `connection`, so that it is removed afterward.
    _scratch: Option<ScratchDir>,
}

impl PastDatabase {
    /// Opens the database at `path`. A load may have changed the cluster's text encoding to `encoding` since then, and
    /// SQLite cannot attach a database with another encoding. In that case, the tables are converted to a file in `dir`.
    fn open(
        path: &Path,
        encoding: String,
        options: &DatabaseOptions,
        dir: &Path,
        cancel: &QueryCancelToken,
    ) -> Result<Self, Error> {
        let open_file = |path: &Path| {
            let connection = open::open_reader(path, options)?;
            use_placeholder_collations(&connection);
            virtual_tables::connect_in_name_order(&connection, "main");
            Ok::<_, Error>(CachedConnection::new(connection, 1))
        };
        let mut path = path.to_owned();
        let mut connection = open_file(&path)?;
        let mut scratch = None;
        if read_encoding(connection.connection()).map_err(Error::sqlite("read the text encoding"))? != encoding {
            path = scratch.insert(ScratchDir::new(dir)?).file_path("converted.sqlite");
            convert_tables(&connection, open::create_private(&path, options, &encoding)?, cancel)?;
            connection = open_file(&path)?;
        }
        Ok(Self {
            path,
            encoding,
            connection,
            _scratch: scratch,
        })
    }
}

/// Copies all ordinary tables to the empty database `destination`, which has another text encoding.
fn convert_tables(source: &CachedConnection, destination: Connection, cancel: &QueryCancelToken) -> Result<(), Error> {
    use_placeholder_collations(&destination);
    let destination = CachedConnection::new(destination, 1);
    let mut execute = |sql: &str, values: &[CellRef<'_>]| {
        if cancel.is_cancelled() {
            return Err(Error::Interrupted);
        }
        destination
            .run_statement(sql, values)
            .map_err(|error| Error::NodeFailure {
                what: "convert the past state to the current text encoding".to_owned(),
                message: error.message,
            })
    };
    for sql in [DISABLE_FOREIGN_KEYS, IGNORE_CHECK_CONSTRAINTS, "BEGIN"] {
        execute(sql, &[])?;
    }
    let objects = list_objects(source.connection(), "main").map_err(Error::sqlite("read the past schema"))?;
    let table_list = TableList::read(source.connection()).map_err(Error::sqlite("read the past schema"))?;
    for table in objects.iter().filter(|object| object.kind == ObjectKind::Table) {
        copy_table(source, &table_list, &table.name, TextForm::Utf8, &mut execute)?;
    }
    execute("COMMIT", &[])
}

/// A table in one of the two states.
#[derive(Clone)]
struct Table {
    schema: &'static str,
    name: String,
    /// False for a view, a virtual table and a shadow table.
    is_ordinary: bool,
}

impl Table {
    fn qualified_name(&self) -> String {
        format!("{}.{}", self.schema, quote_identifier(&self.name))
    }
}

struct ForeignKey {
    parent: String,
    columns: Vec<String>,
    /// Empty if the foreign key references the primary key.
    parent_columns: Vec<String>,
}

struct Comparison<'c> {
    connection: &'c Connection,
    current: Vec<Table>,
    past: Vec<Table>,
    /// The elements of `past` that are restored.
    restored: Vec<Table>,
}

impl<'c> Comparison<'c> {
    fn open(connection: &'c Connection, past: &Path) -> rusqlite::Result<Self> {
        connection.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 1)?;
        let path = past.as_os_str().as_encoded_bytes();
        connection.execute(&format!("ATTACH ?1 AS {PAST}"), [ValueRef::Text(path)])?;
        for schema in [CURRENT, PAST] {
            virtual_tables::connect_in_name_order(connection, schema);
        }
        let list_tables = |schema| -> rusqlite::Result<Vec<Table>> {
            let rows = query_rows(connection, SELECT_TABLES, [schema])?.into_iter();
            let tables = rows.map(|[name, kind]| Table {
                schema,
                is_ordinary: kind == "table",
                name,
            });
            Ok(tables.collect())
        };
        Ok(Self {
            connection,
            current: list_tables(CURRENT)?,
            past: list_tables(PAST)?,
            restored: Vec::new(),
        })
    }

    fn select_tables(&mut self, names: &[String]) -> Result<(), Error> {
        let is_restorable = |table: &&Table| {
            table.is_ordinary && find_table(&self.current, &table.name).is_none_or(|it| it.is_ordinary)
        };
        for name in names {
            let Some(table) = find_table(&self.past, name).filter(is_restorable) else {
                let available = self.past.iter().filter(is_restorable);
                return Err(Error::NoSuchTable {
                    missing: name.clone(),
                    available: available.map(|table| table.name.clone()).collect(),
                });
            };
            if find_table(&self.restored, name).is_none() {
                self.restored.push(table.clone());
            }
        }
        Ok(())
    }

    /// Plans a copy of each of the past tables `names`, whatever has become of the table since.
    fn plan_copies(&mut self, names: &[String], suffix: &str) -> Result<TableRestorePlan, Error> {
        let existing = std::mem::take(&mut self.current);
        self.select_tables(names)?;
        let mut plan = TableRestorePlan::default();
        for table in &self.restored {
            let name = format!("{}{suffix}", table.name);
            if find_table(&existing, &name).is_some() {
                return Err(Error::CopyExists(name));
            }
            let rows = self.count_rows(&table.qualified_name());
            plan.tables.push(TableChange {
                rows_inserted: rows.map_err(Error::sqlite("count the past rows"))?,
                schema_changes: vec![format!("create table {name}")],
                name,
                ..TableChange::default()
            });
        }
        Ok(plan)
    }

    /// Returns the statements that go before and after the copy of the tables.
    fn build_statements(&self) -> rusqlite::Result<(Vec<String>, Vec<String>)> {
        let mut prologue = vec![DISABLE_FOREIGN_KEYS.to_owned(), IGNORE_CHECK_CONSTRAINTS.to_owned()];
        let mut epilogue = Vec::new();
        let has_row = |sql, name: &str| query_rows::<1>(self.connection, sql, [name]).map(|rows| !rows.is_empty());
        let has_counters = has_row(SELECT_INTERNAL_TABLE, "sqlite_sequence")?;
        let has_statistics = has_row(SELECT_INTERNAL_TABLE, "sqlite_stat1")?;
        for table in &self.restored {
            let is_autoincrement =
                |[kind, _, sql]: &[String; 3]| kind == "table" && sql_syntax::contains_word(sql, "autoincrement");
            if has_counters && self.list_definitions(table)?.iter().any(is_autoincrement) {
                // AUTOINCREMENT promises never to reuse an ID, so the counter must not go back. Hide the current counter
                // from DROP TABLE under a name that no table can have, and afterward keep the larger counter.
                let name = quote_string(&table.name);
                let hidden = quote_string(&format!("sqlite_restored_{}", table.name));
                prologue.push(format!(
                    "UPDATE sqlite_sequence SET name={hidden} WHERE name={name} COLLATE NOCASE"
                ));
                epilogue.push(format!("UPDATE sqlite_sequence SET name={name} WHERE name={hidden}"));
                epilogue.push(format!(
                    "DELETE FROM sqlite_sequence WHERE name={name} AND rowid<>\
                     (SELECT rowid FROM sqlite_sequence WHERE name={name} ORDER BY seq DESC, rowid LIMIT 1)"
                ));
            }
            let name = quote_identifier(&table.name);
            prologue.push(format!("DROP TABLE IF EXISTS {name}"));
            // DROP TABLE deletes the query planner's statistics.
            if has_statistics && has_row(SELECT_STATISTICS, &table.name)? {
                epilogue.push(format!("ANALYZE main.{name}"));
            }
        }
        Ok((prologue, epilogue))
    }

    fn build_plan(&self) -> rusqlite::Result<TableRestorePlan> {
        let mut plan = TableRestorePlan::default();
        for table in &self.restored {
            plan.tables.push(self.compare_table(table)?);
        }
        let children = self.list_child_tables()?;
        let related = children.iter().copied().chain(&self.restored);
        let related = Vec::from_iter(related.map(|table| table.name.clone()));
        for table in children {
            let change = self.compare_table(table)?;
            let is_redefined = |change: &String| change.starts_with(REDEFINED_TABLE_PREFIX);
            if change.rows_inserted > 0
                || change.schema_changes.iter().any(is_redefined)
                || change.rows_updated > 0 && self.has_changed_references(table, &related)?
            {
                plan.child_tables.push(change);
            }
        }
        self.check_foreign_keys(&mut plan)?;
        Ok(plan)
    }

    /// Returns whether a row of `past` now has another reference to one of the tables `parents`, e.g. because of
    /// `ON DELETE SET NULL`. The table must still have the same definition, and all of its past rows.
    fn has_changed_references(&self, past: &Table, parents: &[String]) -> rusqlite::Result<bool> {
        let mut keys = self.list_foreign_keys(past)?;
        keys.retain(|key| contains_name(parents, &key.parent));
        let references = Vec::from_iter(keys.into_iter().flat_map(|key| key.columns));
        let changed_rows = self.count_rows(&format!(
            "{} AS a WHERE EXISTS (SELECT 1 FROM {CURRENT}.{} AS b WHERE {} AND NOT ({}))",
            past.qualified_name(),
            quote_identifier(&past.name),
            match_keys(&self.list_key_columns(past)?),
            match_values(&references)
        ))?;
        Ok(changed_rows > 0)
    }

    /// Returns a warning if `changes` may revert a migration that still counts as applied. A later migration would then
    /// run against a schema that it was not written for.
    fn check_migration_history(&self, changes: &[TableChange]) -> rusqlite::Result<Option<String>> {
        if find_table(&self.restored, MIGRATIONS_TABLE).is_some() {
            return Ok(None);
        }
        let count_migrations = |tables| match find_table(tables, MIGRATIONS_TABLE) {
            Some(history) if history.is_ordinary => self.count_rows(&history.qualified_name()).map(Some),
            _ => Ok(None),
        };
        let applied = count_migrations(&self.current)?;
        // A table or an index is often dropped by hand, so its return counts only after a recorded migration.
        let has_later_migration = applied > count_migrations(&self.past)?;
        let is_suspect = |change: &String| has_later_migration || change.starts_with(REDEFINED_TABLE_PREFIX);
        let Some(table) = changes.iter().find(|table| table.schema_changes.iter().any(is_suspect)) else {
            return Ok(None);
        };
        let history = applied.map_or("your migration tool's history table", |_| MIGRATIONS_TABLE);
        Ok(Some(format!(
            "the restore changes the definition of {}; if that reverts a migration, {history} must be restored too, or \
             later migrations can destroy data; see docs/operations/undo.md#revert-a-bad-migration",
            table.name
        )))
    }

    /// Returns the past tables that directly or indirectly reference a restored table, and are not restored.
    fn list_child_tables(&self) -> rusqlite::Result<Vec<&Table>> {
        let mut candidates = Vec::new();
        for table in &self.past {
            if table.is_ordinary && find_table(&self.restored, &table.name).is_none() {
                candidates.push((table, self.list_foreign_keys(table)?));
            }
        }
        let mut parents: Vec<&Table> = self.restored.iter().collect();
        let mut children = Vec::new();
        while let Some(parent) = parents.pop() {
            let is_child = |(_, keys): &mut (&Table, Vec<ForeignKey>)| {
                keys.iter().any(|key| key.parent.eq_ignore_ascii_case(&parent.name))
            };
            for (child, _) in candidates.extract_if(.., is_child) {
                children.push(child);
                parents.push(child);
            }
        }
        Ok(children)
    }

    /// Returns whether `name` is an ordinary table in which no row has been updated or deleted since the past state.
    fn has_all_past_rows(&self, name: &str) -> rusqlite::Result<bool> {
        let find_ordinary = |tables| find_table(tables, name).filter(|table| table.is_ordinary);
        let (Some(current), Some(past)) = (find_ordinary(&self.current), find_ordinary(&self.past)) else {
            return Ok(false);
        };
        if self.list_names(SELECT_COLUMNS, current)? != self.list_names(SELECT_COLUMNS, past)? {
            return Ok(false);
        }
        let change = self.compare_table(past)?;
        Ok(change.rows_inserted + change.rows_updated == 0)
    }

    fn compare_table(&self, past: &Table) -> rusqlite::Result<TableChange> {
        let past_name = past.qualified_name();
        let mut change = TableChange {
            name: past.name.clone(),
            rows_inserted: self.count_rows(&past_name)?,
            ..TableChange::default()
        };
        let Some(current) = find_table(&self.current, &past.name).filter(|table| table.is_ordinary) else {
            change.schema_changes.push(format!("create table {}", past.name));
            return Ok(change);
        };
        let current_name = current.qualified_name();
        change.schema_changes = self.compare_definitions(current, past)?;
        change.rows_deleted = self.count_rows(&current_name)?;
        let key = self.list_key_columns(past)?;
        if key.is_empty() || key != self.list_key_columns(current)? {
            return Ok(change);
        }
        let same_key = match_keys(&key);
        let count_matches = |outer: &str, inner: &str, condition: &str| {
            self.count_rows(&format!(
                "{outer} AS a WHERE EXISTS (SELECT 1 FROM {inner} AS b WHERE {same_key} AND {condition})"
            ))
        };
        let mut columns = self.list_names(SELECT_STORED_COLUMNS, past)?;
        let current_columns = self.list_names(SELECT_COLUMNS, current)?;
        let is_missing = |column: &String| !contains_name(&current_columns, column);
        let restores_column = find_table(&self.restored, &past.name).is_some() && columns.iter().any(is_missing);
        columns.retain(|column| !is_missing(column));
        let same_values = match_values(&columns);
        let is_updated = format!("({} OR NOT ({same_values}))", u8::from(restores_column));
        change.rows_updated = count_matches(&past_name, &current_name, &is_updated)?;
        change.rows_inserted -= count_matches(&past_name, &current_name, "1")?;
        change.rows_deleted -= count_matches(&current_name, &past_name, "1")?;
        Ok(change)
    }

    /// Describes how the definitions of `current` and its indexes and triggers change to become those of `past`.
    fn compare_definitions(&self, current: &Table, past: &Table) -> rusqlite::Result<Vec<String>> {
        let list_objects = |table| -> rusqlite::Result<Vec<[String; 3]>> {
            let columns = self.list_names(SELECT_COLUMNS, table)?.into_iter();
            let columns = columns.map(|name| ["column".to_owned(), name, String::new()]);
            Ok(self.list_definitions(table)?.into_iter().chain(columns).collect())
        };
        let old = list_objects(current)?;
        let new = list_objects(past)?;
        let is_same = |a: &[String; 3], b: &[String; 3]| a[0] == b[0] && a[1].eq_ignore_ascii_case(&b[1]);
        let mut changes = Vec::new();
        for object @ [kind, name, sql] in &old {
            match new.iter().find(|other| is_same(object, other)) {
                None => changes.push(format!("drop {kind} {name}")),
                Some([.., past_sql]) if past_sql != sql => changes.push(format!("redefine {kind} {name}")),
                Some(_) => {}
            }
        }
        let added = new.iter().filter(|it| !old.iter().any(|other| is_same(it, other)));
        changes.extend(added.map(|[kind, name, _]| format!("create {kind} {name}")));
        Ok(changes)
    }

    /// Adds to `plan` what `PRAGMA foreign_key_check` would report after the restore, by reading each restored table
    /// from the past state and all other tables from the current state.
    fn check_foreign_keys(&self, plan: &mut TableRestorePlan) -> rusqlite::Result<()> {
        let is_restored = |name: &str| find_table(&self.restored, name).is_some();
        let unchanged = self
            .current
            .iter()
            .filter(|it| it.is_ordinary && !is_restored(&it.name));
        let tables: Vec<Table> = self.restored.iter().chain(unchanged).cloned().collect();
        for table in &tables {
            for key in self.list_foreign_keys(table)? {
                if !is_restored(&table.name) && !is_restored(&key.parent) {
                    continue;
                }
                let parent = find_table(&tables, &key.parent);
                if let Some(parent) = parent
                    && !self.has_parent_key(parent, &key)?
                {
                    plan.warnings.push(format!(
                        "the restore leaves a foreign key of {} without a unique parent key in {}, so writes can fail \
                         with \"foreign key mismatch\"; create the parent key afterward, or change the foreign key",
                        table.name, parent.name
                    ));
                }
                if parent.is_none() && !self.has_current_reference(&table.name, &key.parent)? {
                    plan.warnings.push(format!(
                        "the restore leaves a foreign key of {} without its parent table {}, so writes can fail; \
                         restore that table too, or change the foreign key",
                        table.name, key.parent
                    ));
                }
                let rows = self.count_orphans(table, &key, parent)?;
                if rows > 0 {
                    let table = table.name.clone();
                    let parent = key.parent;
                    plan.foreign_key_violations
                        .push(ForeignKeyViolations { table, parent, rows });
                }
            }
        }
        Ok(())
    }

    /// Returns whether `table` has a foreign key to `parent` in the current state.
    fn has_current_reference(&self, table: &str, parent: &str) -> rusqlite::Result<bool> {
        let Some(table) = find_table(&self.current, table) else {
            return Ok(false);
        };
        let keys = self.list_foreign_keys(table)?;
        Ok(keys.iter().any(|key| key.parent.eq_ignore_ascii_case(parent)))
    }

    /// Returns whether `parent` has the primary key or the unique index that `key` requires.
    ///
    /// Source: <https://sqlite.org/foreignkeys.html#fk_indexes>
    fn has_parent_key(&self, parent: &Table, key: &ForeignKey) -> rusqlite::Result<bool> {
        let primary_key = self.list_names(SELECT_PRIMARY_KEY, parent)?;
        if key.parent_columns.is_empty() {
            return Ok(primary_key.len() == key.columns.len());
        }
        // The index must use each column's default collation.
        let is_key_column = |[column, collation]: &[String; 2]| {
            let metadata = self
                .connection
                .column_metadata(Some(parent.schema), parent.name.as_str(), column.as_str());
            let default = metadata.ok().and_then(|metadata| metadata.1);
            contains_name(&key.parent_columns, column)
                && default.is_some_and(|default| default.to_bytes().eq_ignore_ascii_case(collation.as_bytes()))
        };
        let indexes = query_rows::<2>(self.connection, SELECT_UNIQUE_INDEXES, (&parent.name, parent.schema))?;
        for [index, _] in &indexes {
            let columns = query_rows::<2>(self.connection, SELECT_INDEX_COLUMNS, (index, parent.schema))?;
            if columns.len() == key.columns.len() && columns.iter().all(is_key_column) {
                return Ok(true);
            }
        }
        // An INTEGER PRIMARY KEY is the only primary key without an index.
        let has_primary_index = indexes.iter().any(|[_, origin]| origin == "pk");
        Ok(!has_primary_index
            && matches!(key.parent_columns.as_slice(), [column] if contains_name(&primary_key, column)))
    }

    /// Counts the rows of `table` that violate `key`. If the parent table or its key columns do not exist, that is every
    /// row without a NULL in the key.
    fn count_orphans(&self, table: &Table, key: &ForeignKey, parent: Option<&Table>) -> rusqlite::Result<u64> {
        let has_key = join_terms(&key.columns, |column| format!("c.{column} IS NOT NULL"));
        let mut rows = format!("{} AS c WHERE {has_key}", table.qualified_name());
        let Some(parent) = parent else {
            return self.count_rows(&rows);
        };
        let mut targets = if key.parent_columns.is_empty() {
            self.list_names(SELECT_PRIMARY_KEY, parent)?
        } else {
            key.parent_columns.clone()
        };
        let existing = self.list_names(SELECT_COLUMNS, parent)?;
        targets.retain(|target| contains_name(&existing, target));
        if targets.len() == key.columns.len() {
            // As in a foreign key, the parent column determines the collation (because it is on the left) and the
            // affinity (because `+` removes the child's).
            let terms = targets.iter().zip(&key.columns);
            let terms = terms.map(|(to, from)| format!("p.{}=+c.{}", quote_identifier(to), quote_identifier(from)));
            let parent = parent.qualified_name();
            let condition = terms.collect::<Vec<_>>().join(" AND ");
            rows += &format!(" AND NOT EXISTS (SELECT 1 FROM {parent} AS p WHERE {condition})");
        }
        self.count_rows(&rows)
    }

    fn list_foreign_keys(&self, table: &Table) -> rusqlite::Result<Vec<ForeignKey>> {
        let mut keys = Vec::new();
        for [parent, from, to, seq] in query_rows(self.connection, SELECT_FOREIGN_KEYS, (&table.name, table.schema))? {
            if seq == "0" {
                keys.push(ForeignKey {
                    parent,
                    columns: Vec::new(),
                    parent_columns: Vec::new(),
                });
            }
            if let Some(key) = keys.last_mut() {
                key.columns.push(from);
                key.parent_columns.extend(Some(to).filter(|to| !to.is_empty()));
            }
        }
        Ok(keys)
    }

    /// Returns the columns that identify a row. The list is empty if columns hide all names of the rowid.
    fn list_key_columns(&self, table: &Table) -> rusqlite::Result<Vec<String>> {
        let mut key = self.list_names(SELECT_PRIMARY_KEY, table)?;
        if key.is_empty() {
            key.extend(find_rowid_name(&self.list_names(SELECT_COLUMNS, table)?).map(str::to_owned));
        }
        Ok(key)
    }

    /// Returns the type, name and SQL of the table and of each of its indexes and triggers.
    fn list_definitions(&self, table: &Table) -> rusqlite::Result<Vec<[String; 3]>> {
        let sql = format!(
            "SELECT type, name, sql FROM {}.sqlite_schema WHERE tbl_name=?1 COLLATE NOCASE AND sql IS NOT NULL",
            table.schema
        );
        query_rows(self.connection, &sql, [&table.name])
    }

    fn list_names(&self, sql: &str, table: &Table) -> rusqlite::Result<Vec<String>> {
        query_names(self.connection, sql, (&table.name, table.schema))
    }

    fn count_rows(&self, source: &str) -> rusqlite::Result<u64> {
        let sql = format!("SELECT count(*) FROM {source}");
        let count: i64 = self.connection.query_row(&sql, [], |row| row.get(0))?;
        Ok(count.unsigned_abs())
    }
}

/// Returns the condition that the rows `a` and `b` have the same `key`.
fn match_keys(key: &[String]) -> String {
    join_terms(key, |column| format!("a.{column} IS b.{column}"))
}

/// Returns the condition that the rows `a` and `b` have the same types and bytes in `columns`.
fn match_values(columns: &[String]) -> String {
    join_terms(columns, |column| {
        format!("+a.{column} IS +b.{column} COLLATE BINARY AND typeof(a.{column})=typeof(b.{column})")
    })
}

/// Returns the conjunction of one term per column. `format_term` receives the quoted column name.
fn join_terms(columns: &[String], format_term: impl Fn(&str) -> String) -> String {
    let groups = columns.chunks(COMPARED_COLUMNS_PER_GROUP).map(|group| {
        let terms: Vec<String> = group.iter().map(|name| format_term(&quote_identifier(name))).collect();
        format!("({})", terms.join(" AND "))
    });
    groups
        .reduce(|all, group| all + " AND " + &group)
        .unwrap_or_else(|| "1".to_owned())
}

fn find_table<'t>(tables: &'t [Table], name: &str) -> Option<&'t Table> {
    tables.iter().find(|table| table.name.eq_ignore_ascii_case(name))
}
