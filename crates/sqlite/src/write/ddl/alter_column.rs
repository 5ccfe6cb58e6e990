//! Implements `ALTER TABLE … ALTER COLUMN … TO …`, a libSQL extension that `drizzle-kit push` relies on.
//!
//! SQLite does not support this statement, so we replace the column's definition in the table's stored SQL:
//!
//! ```text
//!  before     CREATE TABLE t(a TEXT, b)
//!  statement  ALTER TABLE t ALTER COLUMN b TO b INT DEFAULT 7
//!  after      CREATE TABLE t(a TEXT, b INT DEFAULT 7)
//! ```
//!
//! The statement blocks all other writes, so rows are read or rewritten only when necessary:
//!
//! | Change | Work on existing rows |
//! | --- | --- |
//! | different DEFAULT or affinity | One scan. If any row predates the column, and so reads the default, all rows are rewritten. A WITHOUT ROWID table is always rewritten. |
//! | added NOT NULL | One scan, up to the first NULL. |
//! | new definition has a CHECK, or different type in a STRICT table | Rows are validated. |
//! | different affinity | Values are converted as by UPDATE, indexes are rebuilt, and rows are validated. |
//! | different COLLATE | Indexes are rebuilt and rows are validated. |
//!
//! A type change that keeps the affinity, e.g. from `INT` to `BIGINT`, does not touch any rows.
//!
//! Invariants:
//! * A definition enters the schema only after SQLite has created a table from it, and has reported the same keys and
//!   automatic indexes as before ([`structure`]).
//! * Existing rows satisfy the new definition, or the statement fails.
//! * Converting a value has no side effects: it runs no trigger, foreign key action or conflict clause.
//! * Every step that reads or writes rows can be interrupted, and its errors are the statement's errors.

mod structure;
mod syntax;

use protocol::fault;
use protocol::rows::CellRef;
use rusqlite::config::DbConfig;
use rusqlite::ffi::SQLITE_CORRUPT;
use sql_syntax::Setting;

use self::structure::{Affinity, Storage, TableStructure};
use self::syntax::ColumnText;
use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::integrity::pages;
use crate::schema::identifier::quote_identifier;
use crate::write::ddl::catalog::{increment_schema_version, read_table_definitions};
use crate::write::ddl::reload::reload_schema;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;

pub(crate) use self::syntax::AlterColumn;

const TEMP_TABLE_MESSAGE: &str =
    "ALTER COLUMN cannot change a TEMP table, or a table with the same name as a TEMP table";
const RENAME_UNSUPPORTED_MESSAGE: &str = "ALTER COLUMN cannot rename a column; use ALTER TABLE … RENAME COLUMN … TO …";

const SELECT_TABLE_SQL: &str = "SELECT name, sql FROM sqlite_schema WHERE type='table' AND name=?1 COLLATE NOCASE";
const UPDATE_TABLE_SQL: &str = "UPDATE sqlite_schema SET sql=?2 WHERE type='table' AND name=?1";
const DELETE_TABLE_SQL: &str = "DELETE FROM sqlite_schema WHERE tbl_name=?1 COLLATE NOCASE";

/// A sentinel default value that no row is expected to store. While the sentinel is installed as the column's default,
/// a row that returns it has no stored value for the column, which means that the row was written before the column was
/// added.
const SENTINEL_DEFAULT: &str = "x'71756f726c6974652070726f6265'";

impl AlterColumn<'_> {
    /// The flags that the authorizer reports for SQLite's own ALTER TABLE statements.
    pub(crate) const FLAGS: StatementFlags = StatementFlags::SCHEMA
        .union(StatementFlags::ALTER_TABLE)
        .union(StatementFlags::ADDS_FOREIGN_KEY)
        .union(StatementFlags::MAY_REWRITE_ROWS);

    /// Updates the schema and, where necessary, the rows. The caller must roll back on failure.
    ///
    /// The outer error is a node failure, and the inner error is the statement's result.
    pub(crate) fn run(&self, engine: Engine<'_>) -> Result<Result<(), SqlError>, Error> {
        let settings = engine.context.settings();
        let result = match self.try_run(engine) {
            Err(AlterError::Node(error)) => Err(error),
            Err(AlterError::Statement(error)) => engine.check_node_failure(&error).map(|()| Err(error)),
            Ok(()) => Ok(Ok(())),
        };
        let restored = engine.apply_settings(settings);
        result.and_then(|result| restored.map(|()| result))
    }

    fn try_run(&self, engine: Engine<'_>) -> Result<(), AlterError> {
        let table = Table::find(engine, self)?;
        let old = table.read_structure()?;
        let position = old
            .columns
            .iter()
            .position(|column| column.name.eq_ignore_ascii_case(&self.column));
        let position = position.ok_or_else(|| SqlError::new(format!("no such column: \"{}\"", self.column)))?;
        if self.renames_column() {
            return Err(SqlError::new(RENAME_UNSUPPORTED_MESSAGE).into());
        }
        let text =
            ColumnText::find(&table.original_sql, position).ok_or_else(|| unparsable_table_error(&table.name))?;
        let new_sql = text.replace(self.definition);
        let new = table.try_definition(&new_sql)?;
        let incompatibility = old.find_incompatibility(&new, position);
        fault!(NoStructureCheck, let incompatibility = None);
        if let Some(change) = incompatibility {
            let message = format!("ALTER COLUMN cannot {change}; create a new table and copy the rows");
            return Err(SqlError::new(message).into());
        }

        let column = quote_identifier(&self.column);
        let old_column = &old.columns[position];
        let new_column = &new.columns[position];
        let old_affinity = old.affinity(position);
        let new_affinity = new.affinity(position);
        let affinity_changed = old_affinity != new_affinity;
        if affinity_changed || old_column.default != new_column.default {
            table.store_defaults(&old, &column, &text)?;
        }
        table.set_schema_sql(&new_sql)?;
        let comparisons_changed = affinity_changed || old_column.collation != new_column.collation;
        if comparisons_changed {
            table.for_each_row(&format!("REINDEX main.{}", table.quoted_name), |_| {})?;
            table.convert_values(&new, &column, old_affinity, new_affinity)?;
        }
        if comparisons_changed
            || new.is_strict && old_column.declared_type != new_column.declared_type
            || sql_syntax::tokenize(self.definition).any(|word| word.eq_ignore_ascii_case("CHECK"))
        {
            return table.validate_rows();
        }
        // The query uses `typeof` because SQLite optimizes `IS NULL` away for a NOT NULL column.
        let adds_not_null = new_column.is_not_null && !old_column.is_not_null;
        if adds_not_null && table.has_matching_row(&format!("typeof({column}) = 'null'"))? {
            return Err(table.violation_error(&format!("NULL value in {}.{}", table.name, self.column)));
        }
        Ok(())
    }
}

fn unparsable_table_error(table: &str) -> SqlError {
    SqlError::new(format!("could not parse the definition of table {table}"))
}

/// Why ALTER COLUMN failed.
enum AlterError {
    Node(Error),
    /// A SQL error. It becomes the statement's result, unless [`Engine::check_node_failure`] finds that a disk or
    /// memory failure on this node caused the error.
    Statement(SqlError),
}

impl From<Error> for AlterError {
    fn from(error: Error) -> Self {
        Self::Node(error)
    }
}

impl From<SqlError> for AlterError {
    fn from(error: SqlError) -> Self {
        Self::Statement(error)
    }
}

/// The table being altered.
struct Table<'e> {
    engine: Engine<'e>,
    /// The name as stored in the schema.
    name: String,
    quoted_name: String,
    /// The table's SQL before the change.
    original_sql: String,
}

impl<'e> Table<'e> {
    /// Looks up the table that `change` names, and checks that it is an ordinary table that users may alter.
    fn find(engine: Engine<'e>, change: &AlterColumn<'_>) -> Result<Self, AlterError> {
        let name = change.table.as_str();
        let temp_tables = read_table_definitions(engine, StatementFlags::TEMP)?;
        if temp_tables.keys().any(|table| table.eq_ignore_ascii_case(name)) {
            return Err(SqlError::new(TEMP_TABLE_MESSAGE).into());
        }
        if let Some(schema) = change
            .schema
            .as_ref()
            .filter(|schema| !schema.eq_ignore_ascii_case("main"))
        {
            return Err(SqlError::new(format!("no such table: {schema}.{name}")).into());
        }
        let mut found = None;
        engine.run_internal_operation("read the schema", |connection| {
            connection.for_each_row(SELECT_TABLE_SQL, &[CellRef::Text(name.as_bytes())], |row| {
                if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                    found = Some((String::from_utf8_lossy(name).into_owned(), sql.to_vec()));
                }
            })
        })?;
        let (name, sql) = found.ok_or_else(|| SqlError::new(format!("no such table: {name}")))?;
        let context = engine.context;
        if name.starts_with("sqlite_")
            || context.schema.is_virtual_table(&name)
            || context.schema.is_shadow_table(&name)
        {
            return Err(SqlError::new(format!("table {name} may not be altered")).into());
        }
        Ok(Self {
            engine,
            quoted_name: quote_identifier(&name),
            original_sql: String::from_utf8(sql).map_err(|_| unparsable_table_error(&name))?,
            name,
        })
    }

    fn read_structure(&self) -> Result<TableStructure, SqlError> {
        self.engine
            .without_authorizer(|connection| TableStructure::read(connection, &self.name))
    }

    /// Returns the structure that the table would have with the definition `sql`. Hides the table, creates an empty one
    /// in its place, and rolls both steps back. The definition therefore passes all the checks of a user's CREATE TABLE.
    fn try_definition(&self, sql: &str) -> Result<TableStructure, AlterError> {
        let engine = self.engine;
        engine.run_internal("SAVEPOINT quorlite_trial")?;
        self.edit_schema(DELETE_TABLE_SQL, &[CellRef::Text(self.name.as_bytes())])?;
        let created = engine.prepare(sql).and_then(|(statement, ..)| {
            let mut statement = statement.ok_or_else(|| unparsable_table_error(&self.name))?;
            statement.exclude_from_cache();
            statement.begin().step().map(drop)
        });
        let structure = created.and_then(|()| self.read_structure());
        if !engine.is_autocommit() {
            engine.run_internal("ROLLBACK TO quorlite_trial")?;
            engine.run_internal("RELEASE quorlite_trial")?;
            reload_schema(engine, StatementFlags::SCHEMA)?;
        }
        Ok(structure?)
    }

    /// Replaces the table's SQL in `sqlite_schema`.
    fn set_schema_sql(&self, sql: &str) -> Result<(), Error> {
        let values = [CellRef::Text(self.name.as_bytes()), CellRef::Text(sql.as_bytes())];
        self.edit_schema(UPDATE_TABLE_SQL, &values)
    }

    /// Runs a statement that changes `sqlite_schema`, and reloads the schema.
    fn edit_schema(&self, sql: &'static str, values: &[CellRef<'_>]) -> Result<(), Error> {
        self.engine.set_schema_writable(true)?;
        let edited = self.engine.run_internal_with_values(sql, values);
        self.engine.set_schema_writable(false)?;
        edited?;
        increment_schema_version(self.engine)?;
        reload_schema(self.engine, StatementFlags::SCHEMA)
    }

    /// Makes every row store its value for `column`.
    ///
    /// A row that was written before ADD COLUMN stores no value for the column, so SQLite returns the column's current
    /// default for it. Changing the default would change that row's value. Such rows are detected by temporarily
    /// installing a sentinel default, which overrides any earlier DEFAULT clause.
    fn store_defaults(&self, old: &TableStructure, column: &str, text: &ColumnText<'_>) -> Result<(), AlterError> {
        // For a WITHOUT ROWID table, SQLite may use an index despite NOT INDEXED. An index stores actual values instead
        // of defaults, so the scan would never see the sentinel.
        if !old.is_without_rowid {
            self.set_schema_sql(&text.replace(&format!("{} DEFAULT {SENTINEL_DEFAULT}", text.definition)))?;
            if !self.has_matching_row(&format!("{column} IS {SENTINEL_DEFAULT}"))? {
                return Ok(());
            }
            self.set_schema_sql(&self.original_sql)?;
        }
        self.update_rows(&format!("{column}={column}"), "1")
    }

    /// Converts the values of `column` from the first affinity to the second, which the schema already has.
    ///
    /// Every value that SQLite would store differently must be converted now. Otherwise a later UPDATE of another column
    /// would convert it without updating the indexes on `column`.
    fn convert_values(
        &self,
        new: &TableStructure,
        column: &str,
        from: Affinity,
        to: Affinity,
    ) -> Result<(), AlterError> {
        let has_type = |name: &str| format!("typeof({column})='{name}'");
        let text = has_type("text");
        let real = has_type("real");
        let integer = has_type("integer");
        // A REAL column stores whole numbers below 2^47 as integers.
        let value = match from {
            Affinity::Real => format!("iif({integer}, CAST({column} AS REAL), {column})"),
            _ => column.to_owned(),
        };
        let has_stored_expression = new
            .columns
            .iter()
            .any(|column| column.storage == Storage::GeneratedStored);
        let predicate = match to {
            // A stored expression may compare the column, and so depend on its affinity and collation in every row.
            _ if has_stored_expression => "1".to_owned(),
            _ if from == to => return Ok(()),
            Affinity::Blob if from != Affinity::Real => return Ok(()),
            Affinity::Blob => integer,
            Affinity::Text => format!("{integer} OR {real}"),
            Affinity::Numeric => format!("{text} OR {real} AND {column}=CAST({column} AS INTEGER)"),
            Affinity::Real => format!("{text} OR {real} AND abs({column})>=1<<47"),
        };
        self.update_rows(&format!("{column}={value}"), &predicate)
    }

    /// Returns whether any row matches `predicate`. The query uses NOT INDEXED to force a table scan, but SQLite may
    /// still use an index if the table is WITHOUT ROWID.
    fn has_matching_row(&self, predicate: &str) -> Result<bool, SqlError> {
        let sql = format!(
            "SELECT 1 FROM {} NOT INDEXED WHERE {predicate} LIMIT 1",
            self.quoted_name
        );
        let mut is_found = false;
        self.for_each_row(&sql, |_| is_found = true)?;
        Ok(is_found)
    }

    /// Performs `assignment` in the rows that match `predicate`, without triggers, foreign key actions or CHECK
    /// constraints. `OR ABORT` overrides conflict clauses, which could delete or skip rows.
    fn update_rows(&self, assignment: &str, predicate: &str) -> Result<(), AlterError> {
        let enable_triggers = |is_on| {
            let set = self
                .engine
                .connection()
                .set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, is_on);
            set.map(drop).map_err(Error::sqlite("configure the writer"))
        };
        self.engine
            .apply_settings(EnabledSettings::default().with(Setting::IgnoreCheckConstraints, true))?;
        enable_triggers(false)?;
        let sql = format!(
            "UPDATE OR ABORT {} SET {assignment} WHERE {predicate}",
            self.quoted_name
        );
        let updated = self.for_each_row(&sql, |_| {});
        enable_triggers(true)?;
        Ok(updated?)
    }

    /// Runs a statement on the table's rows. Like a user's statement, it can be interrupted, and it can fail because it
    /// evaluates the user's expressions.
    fn for_each_row(&self, sql: &str, on_row: impl FnMut(&[CellRef<'_>])) -> Result<(), SqlError> {
        self.engine.begin_statement();
        let result = self
            .engine
            .without_authorizer(|connection| connection.for_each_row(sql, &[], on_row));
        self.engine.end_statement();
        result
    }

    /// Validates the rows against the table's types and its NOT NULL and CHECK constraints with `PRAGMA quick_check`,
    /// whatever settings the request has changed. Any other problem that the check reports is corruption.
    fn validate_rows(&self) -> Result<(), AlterError> {
        self.engine.apply_settings(EnabledSettings::default())?;
        let mut first_problem = None;
        self.for_each_row(&format!("PRAGMA main.quick_check({})", self.quoted_name), |row| {
            if let [CellRef::Text(text)] = row {
                first_problem.get_or_insert_with(|| String::from_utf8_lossy(text).into_owned());
            }
        })?;
        match first_problem.filter(|problem| problem != "ok") {
            None => Ok(()),
            Some(problem) if pages::is_value_problem(&problem) => Err(self.violation_error(&problem)),
            Some(problem) => Err(SqlError::with_code(SQLITE_CORRUPT, problem).into()),
        }
    }

    fn violation_error(&self, text: &str) -> AlterError {
        let name = &self.name;
        SqlError::new(format!("existing rows in {name} violate the new definition: {text}")).into()
    }
}
