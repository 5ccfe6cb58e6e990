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
//! | different DEFAULT | One scan. If any row predates the column, and so reads the default, all rows are rewritten. |
//! | different DEFAULT, WITHOUT ROWID table | All rows are always rewritten. |
//! | added NOT NULL | One scan, up to the first NULL. |
//! | new definition has a CHECK | Rows are validated. |
//! | different type affinity | Values are converted as by UPDATE, indexes are rebuilt, and rows are validated. |
//! | different COLLATE | Indexes are rebuilt and rows are validated. |
//!
//! A type change that keeps the affinity, e.g. from `INT` to `BIGINT`, does not touch any rows.
//!
//! Invariants:
//! * A definition enters the schema only after SQLite has parsed it. An unparsable schema would stop every node.
//! * Existing rows satisfy the new definition, or the statement fails.

use std::ops::Range;

use protocol::rows::CellRef;
use rusqlite::config::DbConfig;
use sql_syntax::unquoted;

use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::identifier::{self, quote_identifier};
use crate::write::context::StatementFlags;
use crate::write::engine::Engine;

#[cfg(test)]
mod tests;

/// Keywords in a column definition that create an index or a generated column. Neither can be added or changed by
/// editing the stored SQL, so ALTER COLUMN rejects a definition that contains one of these keywords.
const UNSUPPORTED_KEYWORDS: [&str; 4] = ["PRIMARY", "UNIQUE", "GENERATED", "AS"];

/// Keywords that start a table constraint instead of a column definition.
const TABLE_CONSTRAINT_KEYWORDS: [&str; 5] = ["CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN"];

/// A placeholder table name. The new table definition is first prepared under this name, to test whether SQLite can
/// parse it.
const TRIAL_TABLE_NAME: &str = "quorlite_altered";

const UNSUPPORTED_COLUMN_MESSAGE: &str = "ALTER COLUMN cannot change a column that is or would become PRIMARY KEY, UNIQUE or GENERATED; create a new \
     table and copy the rows";
const TEMP_TABLE_MESSAGE: &str =
    "ALTER COLUMN cannot change a TEMP table, or a table with the same name as a TEMP table";
const RENAME_UNSUPPORTED_MESSAGE: &str = "ALTER COLUMN cannot rename a column; use ALTER TABLE … RENAME COLUMN … TO …";

const SELECT_TABLE_SQL: &str = "SELECT name, sql FROM sqlite_schema WHERE type='table' AND name=?1 COLLATE NOCASE";
const UPDATE_TABLE_SQL: &str = "UPDATE sqlite_schema SET sql=?2 WHERE type='table' AND name=?1";
const SELECT_COLUMN_PROPERTIES: &str = "SELECT type, \"notnull\", ifnull(dflt_value, 'NULL') FROM pragma_table_xinfo(?1) \
                      WHERE name=?2 COLLATE NOCASE";
const SELECT_FIRST_VIOLATION: &str = "SELECT quick_check FROM pragma_quick_check(?1) WHERE quick_check<>'ok' LIMIT 1";

/// A sentinel default value that no row is expected to store. While the sentinel is installed as the column's default,
/// a row that returns it has no stored value for the column, which means that the row was written before the column was
/// added.
const SENTINEL_DEFAULT: &str = "x'71756f726c6974652070726f6265'";

/// A parsed ALTER COLUMN statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AlterColumn<'q> {
    table: &'q str,
    column: &'q str,
    /// The new definition, which begins with the column's name.
    definition: &'q str,
}

impl<'q> AlterColumn<'q> {
    /// The flags that the authorizer reports for SQLite's own ALTER TABLE statements.
    pub(crate) const FLAGS: StatementFlags = StatementFlags::SCHEMA
        .union(StatementFlags::ALTER_TABLE)
        .union(StatementFlags::ADDS_FOREIGN_KEY)
        .union(StatementFlags::MAY_REWRITE_ROWS);

    /// Parses the first statement of `text`, and also returns the remaining SQL. Returns `None` unless the statement is
    /// ALTER COLUMN.
    pub(crate) fn parse(text: &'q str) -> Option<(Self, &'q str)> {
        let mut words = sql_syntax::tokenize(text);
        if !(words.accept_keyword("ALTER") && words.accept_keyword("TABLE")) {
            return None;
        }
        let mut table = words.next()?;
        if words.accept(".") {
            table = words.next()?;
        }
        if !words.accept("ALTER") {
            return None;
        }
        words.accept("COLUMN");
        let column = words.next()?;
        if !words.accept("TO") {
            return None;
        }
        let definition = words.rest().trim_end_matches('\0');
        let items = split_list(definition, 0)?;
        let [item] = items.items.as_slice() else { return None };
        let rest = &definition[items.end..];
        let change = Self {
            table: unquoted(table),
            column: unquoted(column),
            definition: &definition[item.clone()],
        };
        (!rest.starts_with(')')).then_some((change, &words.rest()[items.end..]))
    }

    /// Updates the schema and, where necessary, the rows. The caller must roll back on failure.
    ///
    /// The outer error is a node failure, and the inner error is the statement's result.
    pub(crate) fn run(&self, engine: &Engine<'_>) -> Result<Result<(), SqlError>, Error> {
        let result = self.try_run(engine);
        match result {
            Err(AlterError::Node(error)) => Err(error),
            Err(AlterError::Statement(error)) => {
                engine.check_node_failure(&error)?;
                Ok(Err(error))
            }
            Ok(()) => Ok(Ok(())),
        }
    }

    fn try_run(&self, engine: &Engine<'_>) -> Result<(), AlterError> {
        let table = Table::find(engine, self.table)?;
        let (trial_sql, text) = self.replace_definition(&table.original_sql).map_err(SqlError::new)?;
        // Prepare the new definition under a placeholder name, so that SQLite validates it before it enters the schema.
        match engine.prepare(&trial_sql)? {
            (Some(mut statement), _, tail) if tail.trim().is_empty() => statement.exclude_from_cache(),
            _ => return Err(SqlError::new(UNSUPPORTED_COLUMN_MESSAGE).into()),
        }
        let before = table.read_column(self.column)?;
        table.set_schema_sql(&text)?;
        let after = table.read_column(self.column)?;
        let column = quote_identifier(self.column);
        // A row that was written before ADD COLUMN stores no value for the column, so SQLite returns the column's
        // current default for it. Changing the default would change that row's value. Detect such rows by temporarily
        // installing a sentinel default, and if there are any, rewrite all rows so that they store their current
        // values.
        if before.default != after.default {
            let definition = format!("{column} ANY DEFAULT {SENTINEL_DEFAULT}");
            let probe = AlterColumn {
                definition: &definition,
                ..*self
            };
            let (_, probe) = probe.replace_definition(&table.original_sql).map_err(SqlError::new)?;
            table.set_schema_sql(&probe)?;
            // For a WITHOUT ROWID table, SQLite may use an index despite NOT INDEXED. An index stores actual values
            // instead of defaults, so the scan would never see the sentinel. For such a table, assume that some rows
            // were written before the column was added.
            let has_older_rows =
                table.is_without_rowid() || table.has_matching_row(&format!("{column} IS {SENTINEL_DEFAULT}"))?;
            if has_older_rows {
                table.set_schema_sql(&table.original_sql)?;
                table.rewrite_column(&column, "1")?;
            }
            table.set_schema_sql(&text)?;
        }
        let old = self.definition_range(&table.original_sql).map_err(SqlError::new)?;
        let collation_changed = parse_collation(&table.original_sql[old]) != parse_collation(self.definition);
        let affinity_changed = before.affinity() != after.affinity();
        if collation_changed || affinity_changed {
            table.execute(&format!("REINDEX {}", table.name))?;
        }
        if affinity_changed {
            table.rewrite_column(
                &column,
                &format!("typeof({column}) IN ({})", after.affinity().converted_types()),
            )?;
        }
        if collation_changed
            || affinity_changed
            || top_level_words(self.definition).any(|word| word.eq_ignore_ascii_case("CHECK"))
        {
            table.validate_rows()?;
        } else if after.is_not_null
            && !before.is_not_null
            && table.has_matching_row(&format!("typeof({column}) = 'null'"))?
        {
            // The query uses `typeof` because SQLite optimizes `IS NULL` away for a NOT NULL column.
            return Err(table.violation_error(&format!("NULL value in {}.{}", self.table, self.column)));
        }
        Ok(())
    }

    /// Substitutes the new column definition into `text`, the table's stored SQL. Returns two versions of the result:
    /// one with the table renamed to [`TRIAL_TABLE_NAME`] for a trial parse, and one with the real name.
    fn replace_definition(&self, text: &str) -> Result<(String, String), String> {
        let old = self.definition_range(text)?;
        let mut words = sql_syntax::tokenize(self.definition);
        if !words
            .next()
            .is_some_and(|name| unquoted(name).eq_ignore_ascii_case(self.column))
        {
            return Err(RENAME_UNSUPPORTED_MESSAGE.to_owned());
        }
        if has_unsupported_keyword(&text[old.clone()]) || has_unsupported_keyword(self.definition) {
            return Err(UNSUPPORTED_COLUMN_MESSAGE.to_owned());
        }
        let name = table_name_range(text).ok_or_else(|| self.unparsable_table_message())?;
        let replaced = format!("{}{}{}", &text[..old.start], self.definition, &text[old.end..]);
        let trial_sql = format!("{}{TRIAL_TABLE_NAME}{}", &replaced[..name.start], &replaced[name.end..]);
        Ok((trial_sql, replaced))
    }

    fn unparsable_table_message(&self) -> String {
        format!("could not parse the definition of table {}", self.table)
    }

    /// Returns the byte range of the column's current definition in the table's SQL.
    fn definition_range(&self, text: &str) -> Result<Range<usize>, String> {
        let parse_error = || self.unparsable_table_message();
        let open = text.find('(').ok_or_else(parse_error)?;
        // A quoted table name can contain a parenthesis. In that case, look for the column list after the name.
        let name = table_name_range(text).ok_or_else(parse_error)?;
        let open = if open < name.end {
            name.end + text[name.end..].find('(').ok_or_else(parse_error)?
        } else {
            open
        };
        let columns = split_list(text, open + 1).ok_or_else(parse_error)?;
        let is_column = |item: &&Range<usize>| {
            let first = sql_syntax::tokenize(&text[(*item).clone()]).next().unwrap_or_default();
            let is_constraint = TABLE_CONSTRAINT_KEYWORDS
                .iter()
                .any(|word| first.eq_ignore_ascii_case(word));
            !is_constraint && unquoted(first).eq_ignore_ascii_case(self.column)
        };
        let old = columns.items.iter().find(is_column).cloned();
        old.ok_or_else(|| format!("no such column: \"{}\"", self.column))
    }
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
struct Table<'e, 'c> {
    engine: &'e Engine<'c>,
    /// The quoted name.
    name: String,
    /// The name as stored in the schema.
    unquoted_name: Vec<u8>,
    /// The table's SQL before the change.
    original_sql: String,
}

/// A column as reported by `pragma_table_xinfo`.
struct Column {
    declared_type: String,
    is_not_null: bool,
    default: String,
}

/// SQLite's type affinity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Affinity {
    Text,
    Blob,
    Real,
    Integer,
    Numeric,
}

impl<'e, 'c> Table<'e, 'c> {
    fn find(engine: &'e Engine<'c>, name: &str) -> Result<Self, AlterError> {
        let temp_tables = engine.read_table_definitions(StatementFlags::TEMP)?;
        if temp_tables.keys().any(|table| table.eq_ignore_ascii_case(name)) {
            return Err(SqlError::new(TEMP_TABLE_MESSAGE).into());
        }
        let mut found = None;
        engine.run_internal_operation("read the schema", |connection| {
            connection.for_each_row(SELECT_TABLE_SQL, &[CellRef::Text(name.as_bytes())], |row| {
                if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                    found = Some((name.to_vec(), String::from_utf8_lossy(sql).into_owned()));
                }
            })
        })?;
        let is_protected = identifier::is_system_table(name) || identifier::is_application_table(name);
        let found = found.filter(|_| !is_protected);
        let (unquoted_name, text) = found.ok_or_else(|| SqlError::new(format!("no such table: {name}")))?;
        Ok(Self {
            engine,
            name: quote_identifier(&String::from_utf8_lossy(&unquoted_name)),
            unquoted_name,
            original_sql: text,
        })
    }

    /// Replaces the table's SQL in `sqlite_schema` and reloads the schema.
    fn set_schema_sql(&self, text: &str) -> Result<(), Error> {
        self.engine.set_schema_writable(true)?;
        let values = [CellRef::Text(&self.unquoted_name), CellRef::Text(text.as_bytes())];
        let set = self.engine.run_internal_with_values(UPDATE_TABLE_SQL, &values);
        self.engine.set_schema_writable(false)?;
        set?;
        self.engine.increment_schema_version()?;
        self.engine.reload_schema(StatementFlags::SCHEMA)
    }

    fn read_column(&self, name: &str) -> Result<Column, AlterError> {
        let mut column = None;
        let values = [CellRef::Text(&self.unquoted_name), CellRef::Text(name.as_bytes())];
        self.engine.run_internal_operation("read the column", |connection| {
            connection.for_each_row(SELECT_COLUMN_PROPERTIES, &values, |row| {
                if let [
                    CellRef::Text(declared_type),
                    CellRef::Integer(is_not_null),
                    CellRef::Text(default),
                ] = row
                {
                    column = Some(Column {
                        declared_type: String::from_utf8_lossy(declared_type).to_ascii_uppercase(),
                        is_not_null: *is_not_null != 0,
                        default: String::from_utf8_lossy(default).into_owned(),
                    });
                }
            })
        })?;
        Ok(column.ok_or_else(|| SqlError::new(format!("no such column: \"{name}\"")))?)
    }

    fn is_without_rowid(&self) -> bool {
        let mut words = sql_syntax::tokenize(&self.original_sql);
        while let Some(word) = words.next() {
            if word.eq_ignore_ascii_case("WITHOUT") && words.accept("ROWID") {
                return true;
            }
        }
        false
    }

    /// Returns whether any row matches `predicate`. The query uses NOT INDEXED to force a table scan, but SQLite may
    /// still use an index if the table is WITHOUT ROWID.
    fn has_matching_row(&self, predicate: &str) -> Result<bool, SqlError> {
        let sql = format!("SELECT 1 FROM {} NOT INDEXED WHERE {predicate} LIMIT 1", self.name);
        let mut is_found = false;
        self.engine
            .without_authorizer(|connection| connection.for_each_row(&sql, &[], |_| is_found = true))?;
        Ok(is_found)
    }

    /// Rewrites `column` with its current value in the rows that match `predicate`, without firing triggers.
    fn rewrite_column(&self, column: &str, predicate: &str) -> Result<(), AlterError> {
        let set = |is_on| {
            let set = self
                .engine
                .connection()
                .set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, is_on);
            set.map(drop).map_err(Error::sqlite("configure the writer"))
        };
        set(false)?;
        let stored = self.execute(&format!("UPDATE {} SET {column}={column} WHERE {predicate}", self.name));
        set(true)?;
        Ok(stored?)
    }

    fn execute(&self, sql: &str) -> Result<(), SqlError> {
        self.engine
            .without_authorizer(|connection| connection.run_statement(sql, &[]))
    }

    /// Validates the rows against the table's types and its NOT NULL and CHECK constraints with `PRAGMA quick_check`.
    /// Any other problem that the check reports means that this node's database is corrupt.
    fn validate_rows(&self) -> Result<(), AlterError> {
        let mut violation = None;
        self.engine.run_internal_operation("check the rows", |connection| {
            connection.for_each_row(SELECT_FIRST_VIOLATION, &[CellRef::Text(&self.unquoted_name)], |row| {
                if let [CellRef::Text(text)] = row {
                    violation = Some(String::from_utf8_lossy(text).into_owned());
                }
            })
        })?;
        match violation {
            None => Ok(()),
            Some(text) if text.contains(" value in ") || text.starts_with("CHECK constraint") => {
                Err(self.violation_error(&text))
            }
            Some(message) => Err(AlterError::Node(Error::CorruptDatabase {
                what: "check the rows".to_owned(),
                message,
            })),
        }
    }

    fn violation_error(&self, text: &str) -> AlterError {
        let name = String::from_utf8_lossy(&self.unquoted_name);
        SqlError::new(format!("existing rows in {name} violate the new definition: {text}")).into()
    }
}

impl Column {
    /// Returns the affinity according to SQLite's rules, which match substrings of the type name in this order.
    fn affinity(&self) -> Affinity {
        const RULES: [(&[&str], Affinity); 4] = [
            (&["INT"], Affinity::Integer),
            (&["CHAR", "CLOB", "TEXT"], Affinity::Text),
            (&["BLOB"], Affinity::Blob),
            (&["REAL", "FLOA", "DOUB"], Affinity::Real),
        ];
        let has = |parts: &[&str]| parts.iter().any(|part| self.declared_type.contains(part));
        let rule = RULES.iter().find(|(parts, _)| has(parts));
        match rule {
            Some((_, affinity)) => *affinity,
            None if self.declared_type.is_empty() => Affinity::Blob,
            None => Affinity::Numeric,
        }
    }
}

impl Affinity {
    /// Returns the types of the values that SQLite converts when it stores them in a column with this affinity. The
    /// result is an SQL list of `typeof()` names.
    fn converted_types(self) -> &'static str {
        match self {
            Self::Text => "'integer', 'real'",
            Self::Blob => "''",
            Self::Real | Self::Integer | Self::Numeric => "'text'",
        }
    }
}

/// Returns the tokens of a column definition that are outside parentheses, skipping the column name.
fn top_level_words(definition: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0_usize;
    sql_syntax::tokenize(definition).skip(1).filter(move |word| {
        match *word {
            "(" => depth += 1,
            ")" => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0
    })
}

/// Returns the collation named in a column definition, in uppercase, or `BINARY` if there is no COLLATE clause.
fn parse_collation(definition: &str) -> String {
    let mut words = top_level_words(definition).skip_while(|word| !word.eq_ignore_ascii_case("COLLATE"));
    unquoted(words.nth(1).unwrap_or("BINARY")).to_ascii_uppercase()
}

/// Returns the byte range of the table name in its stored SQL, which always begins with `CREATE TABLE`.
fn table_name_range(text: &str) -> Option<Range<usize>> {
    let mut words = sql_syntax::tokenize(text);
    if !(words.accept("CREATE") && words.accept("TABLE")) {
        return None;
    }
    let start = text.len() - words.rest().len();
    let name = words.next()?;
    Some(start..start + name.len())
}

/// Returns whether a column definition contains one of the [`UNSUPPORTED_KEYWORDS`].
fn has_unsupported_keyword(definition: &str) -> bool {
    top_level_words(definition).any(|word| {
        UNSUPPORTED_KEYWORDS
            .iter()
            .any(|keyword| word.eq_ignore_ascii_case(keyword))
    })
}

/// The byte ranges of the items in a comma-separated list.
struct ListItems {
    items: Vec<Range<usize>>,
    /// The byte offset at which the list ends: at a closing parenthesis, after a semicolon, or at the end of the text.
    end: usize,
}

/// Splits `text`, starting at `start`, on commas outside parentheses. Returns `None` if an item is empty or a
/// parenthesis is unclosed.
fn split_list(text: &str, start: usize) -> Option<ListItems> {
    let mut words = sql_syntax::tokenize(&text[start..]);
    let mut items = Vec::new();
    let mut item: Option<Range<usize>> = None;
    let mut depth = 0_usize;
    loop {
        let at = text.len() - words.rest().len();
        let word = words.next();
        match word {
            None if depth > 0 => return None,
            None | Some(")" | "," | ";") if depth == 0 => {
                items.push(item.take()?);
                if word != Some(",") {
                    let end = if word == Some(";") { at + 1 } else { at };
                    return Some(ListItems { items, end });
                }
            }
            None => return None,
            Some(word) => {
                match word {
                    "(" => depth += 1,
                    ")" => depth -= 1,
                    _ => {}
                }
                let begin = item.map_or(at, |item| item.start);
                item = Some(begin..at + word.len());
            }
        }
    }
}
