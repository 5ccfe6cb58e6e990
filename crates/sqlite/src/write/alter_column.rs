//! Runs `ALTER TABLE … ALTER COLUMN … TO …`, which libSQL has and SQLite lacks. `drizzle-kit push` sends it.
//!
//! Replaces the definition of a column in the text of its table:
//!
//! ```text
//!  CREATE TABLE t(a TEXT, b)  ──  ALTER TABLE t ALTER COLUMN b TO b INT DEFAULT 7  ──►  CREATE TABLE t(a TEXT, b INT DEFAULT 7)
//! ```
//!
//! All writes wait meanwhile, so the rows are read or written only where the change needs it:
//!
//! | the new definition has | work on the rows |
//! | --- | --- |
//! | another DEFAULT | one read. If rows are older than the column, SQLite took its value from the DEFAULT: then all are written |
//! | NOT NULL, and had not | one read, up to the first NULL |
//! | a CHECK | one check |
//! | another type | values of another kind are converted, as an UPDATE does; the table's indexes are built anew, and it is checked |
//! | another COLLATE | the same without the conversion |
//!
//! Invariants:
//! * Only a text that SQLite has read as a table comes into the schema. A schema that it cannot read would stop every node.
//! * The rows fit the new definition, or the statement fails.

use std::ops::Range;

use command::rows::CellRef;
use command::sql::{self, unquoted};
use rusqlite::config::DbConfig;

use crate::error::Error;
use crate::ffi::statement::StatementError;
use crate::system_tables;
use crate::transfer::dump::quoted;
use crate::write::engine::{Engine, StatementFlags};
use crate::write::execute::{Answer, Entry, Failed, Guard, UNIT};

#[cfg(test)]
mod tests;

/// Words of a definition that make an index or a hidden column, which the schema's text alone cannot.
const FIXED: [&str; 4] = ["PRIMARY", "UNIQUE", "GENERATED", "AS"];

/// Words that begin a constraint of the whole table, where a column could stand.
const TABLE_CONSTRAINTS: [&str; 5] = ["CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN"];

/// The name under which the new text is tried.
const TRIAL: &str = "quorlite_altered";

const FIXED_COLUMN: &str = "ALTER COLUMN cannot change a column that is, or becomes, PRIMARY KEY, UNIQUE or GENERATED: create \
                            a new table, and copy the rows";
const RENAMES: &str = "ALTER COLUMN keeps the name of the column: use ALTER TABLE … RENAME COLUMN … TO … as well";

const TEXT_OF_TABLE: &str = "SELECT name, sql FROM sqlite_schema WHERE type='table' AND name=?1 COLLATE NOCASE";
const SET_TEXT: &str = "UPDATE sqlite_schema SET sql=?2 WHERE type='table' AND name=?1";
const COLUMN: &str = "SELECT type, \"notnull\", ifnull(dflt_value, 'NULL') FROM pragma_table_xinfo(?1) \
                      WHERE name=?2 COLLATE NOCASE";
const CHECK_ROWS: &str = "SELECT quick_check FROM pragma_quick_check(?1) WHERE quick_check<>'ok' LIMIT 1";

/// A default that no row has stored: who reads it reads a row that is older than the column.
const PROBE: &str = "x'71756f726c6974652070726f6265'";

/// A change of a column's definition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AlterColumn<'q> {
    table: &'q str,
    column: &'q str,
    /// The new definition, which begins with the column's name.
    definition: &'q str,
}

impl<'q> AlterColumn<'q> {
    /// Reads a text that is this statement and nothing else.
    pub(crate) fn of(text: &'q str) -> Option<Self> {
        let mut words = sql::words(text);
        if !(words.accept("ALTER") && words.accept("TABLE")) {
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
        let definition = words.rest();
        let items = items(definition, 0)?;
        let [item] = items.items.as_slice() else { return None };
        let rest = &definition[items.end..];
        (sql::words(rest).next().is_none()).then_some(Self {
            table: unquoted(table),
            column: unquoted(column),
            definition: &definition[item.clone()],
        })
    }

    /// Changes the schema, and the rows where they need it. The caller undoes a failure.
    ///
    /// # Errors
    ///
    /// The node's; the inner error is the statement's.
    pub(crate) fn run(&self, engine: &Engine<'_>) -> Result<Result<(), StatementError>, Error> {
        let done = self.try_run(engine);
        match done {
            Err(Stopped::Node(error)) => Err(error),
            Err(Stopped::Statement(error)) => {
                engine.judge(&error)?;
                Ok(Err(error))
            }
            Ok(()) => Ok(Ok(())),
        }
    }

    fn try_run(&self, engine: &Engine<'_>) -> Result<(), Stopped> {
        let table = Table::find(engine, self.table)?;
        let (trial, text) = self.replace(&table.text).map_err(StatementError::new)?;
        match engine.prepare(&trial)? {
            (Some(mut statement), _, tail) if tail.trim().is_empty() => statement.release(),
            _ => return Err(StatementError::new(FIXED_COLUMN).into()),
        }
        let before = table.column(self.column)?;
        table.set_text(&text)?;
        let after = table.column(self.column)?;
        let column = quoted(self.column);
        if before.default != after.default {
            let definition = format!("{column} ANY DEFAULT {PROBE}");
            let probe = AlterColumn {
                definition: &definition,
                ..*self
            };
            let (_, probe) = probe.replace(&table.text).map_err(StatementError::new)?;
            table.set_text(&probe)?;
            // SQLite reads an index for a table without rowids, whatever it is told. Its values are no defaults.
            let has_older_rows = table.has_no_rowids() || table.has_row(&format!("{column} IS {PROBE}"))?;
            if has_older_rows {
                table.set_text(&table.text)?;
                table.store(&column, "1")?;
            }
            table.set_text(&text)?;
        }
        let old = self.old(&table.text).map_err(StatementError::new)?;
        let has_other_order = collation(&table.text[old]) != collation(self.definition);
        let has_other_type = before.affinity() != after.affinity();
        if has_other_order || has_other_type {
            table.change(&format!("REINDEX {}", table.name))?;
        }
        if has_other_type {
            table.store(
                &column,
                &format!("typeof({column}) IN ({})", after.affinity().foreign_types()),
            )?;
        }
        if has_other_order
            || has_other_type
            || words_at_top(self.definition).any(|word| word.eq_ignore_ascii_case("CHECK"))
        {
            table.check()?;
        } else if after.is_not_null && !before.is_not_null && table.has_row(&format!("typeof({column}) = 'null'"))? {
            // SQLite would not look for `IS NULL` any more.
            return Err(table.objection(&format!("NULL value in {}.{}", self.table, self.column)));
        }
        Ok(())
    }

    /// Returns the text of the table with the new definition: under the name of the trial, and under its own.
    fn replace(&self, text: &str) -> Result<(String, String), String> {
        let old = self.old(text)?;
        let mut words = sql::words(self.definition);
        if !words
            .next()
            .is_some_and(|name| unquoted(name).eq_ignore_ascii_case(self.column))
        {
            return Err(RENAMES.to_owned());
        }
        if is_fixed(&text[old.clone()]) || is_fixed(self.definition) {
            return Err(FIXED_COLUMN.to_owned());
        }
        let name = name_of(text).ok_or_else(|| self.unreadable())?;
        let replaced = format!("{}{}{}", &text[..old.start], self.definition, &text[old.end..]);
        let trial = format!("{}{TRIAL}{}", &replaced[..name.start], &replaced[name.end..]);
        Ok((trial, replaced))
    }

    fn unreadable(&self) -> String {
        format!("cannot read the definition of {}", self.table)
    }

    /// Returns the place of the column's definition in the text of the table.
    fn old(&self, text: &str) -> Result<Range<usize>, String> {
        let changed = || self.unreadable();
        let open = text.find('(').ok_or_else(changed)?;
        // The name may be quoted, and have a parenthesis.
        let name = name_of(text).ok_or_else(changed)?;
        let open = if open < name.end {
            name.end + text[name.end..].find('(').ok_or_else(changed)?
        } else {
            open
        };
        let columns = items(text, open + 1).ok_or_else(changed)?;
        let is_column = |item: &&Range<usize>| {
            let first = sql::words(&text[(*item).clone()]).next().unwrap_or_default();
            let is_constraint = TABLE_CONSTRAINTS.iter().any(|word| first.eq_ignore_ascii_case(word));
            !is_constraint && unquoted(first).eq_ignore_ascii_case(self.column)
        };
        let old = columns.items.iter().find(is_column).cloned();
        old.ok_or_else(|| format!("no such column: \"{}\"", self.column))
    }
}

/// The reason why the statement ended early.
enum Stopped {
    /// The node failed.
    Node(Error),
    /// The statement failed, unless the engine judges otherwise.
    Statement(StatementError),
}

impl From<Error> for Stopped {
    fn from(error: Error) -> Self {
        Self::Node(error)
    }
}

impl From<StatementError> for Stopped {
    fn from(error: StatementError) -> Self {
        Self::Statement(error)
    }
}

/// The table that is changed.
struct Table<'e, 'c> {
    engine: &'e Engine<'c>,
    /// The name, in quotes.
    name: String,
    /// The name as the schema has it.
    plain_name: Vec<u8>,
    /// The text before the change.
    text: String,
}

/// A column as SQLite knows it.
struct Column {
    kind: String,
    is_not_null: bool,
    default: String,
}

/// The kind of values that a column prefers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Affinity {
    Text,
    Blob,
    Real,
    Integer,
    Numeric,
}

impl<'e, 'c> Table<'e, 'c> {
    fn find(engine: &'e Engine<'c>, name: &str) -> Result<Self, Stopped> {
        let mut found = None;
        engine.ours("read the schema", |connection| {
            system_tables::visit(connection, TEXT_OF_TABLE, &[CellRef::Text(name.as_bytes())], |row| {
                if let [CellRef::Text(name), CellRef::Text(sql)] = row {
                    found = Some((name.to_vec(), String::from_utf8_lossy(sql).into_owned()));
                }
            })
        })?;
        let is_protected = system_tables::is_own_table(name) || system_tables::is_application_table(name);
        let found = found.filter(|_| !is_protected);
        let (plain_name, text) = found.ok_or_else(|| StatementError::new(format!("no such table: {name}")))?;
        Ok(Self {
            engine,
            name: quoted(&String::from_utf8_lossy(&plain_name)),
            plain_name,
            text,
        })
    }

    /// Puts another text in the place of the table's, and reads the schema again.
    fn set_text(&self, text: &str) -> Result<(), Error> {
        open_schema(self.engine, true)?;
        let values = [CellRef::Text(&self.plain_name), CellRef::Text(text.as_bytes())];
        let set = self.engine.own_with(SET_TEXT, &values).and_then(|()| self.announce());
        open_schema(self.engine, false)?;
        set?;
        self.engine.reload_schema(StatementFlags::SCHEMA)
    }

    /// Has other connections read the schema again.
    fn announce(&self) -> Result<(), Error> {
        self.engine.ours("raise the schema's version", |connection| {
            let mut version = 0;
            system_tables::visit(connection, "PRAGMA schema_version", &[], |row| {
                if let [CellRef::Integer(found)] = row {
                    version = *found;
                }
            })?;
            // A number of 32 bits, which may begin anew.
            let next = (version as i32).wrapping_add(1);
            system_tables::run(connection, &format!("PRAGMA schema_version={next}"), &[])
        })
    }

    fn column(&self, name: &str) -> Result<Column, Stopped> {
        let mut column = None;
        let values = [CellRef::Text(&self.plain_name), CellRef::Text(name.as_bytes())];
        self.engine.ours("read the column", |connection| {
            system_tables::visit(connection, COLUMN, &values, |row| {
                if let [
                    CellRef::Text(kind),
                    CellRef::Integer(is_not_null),
                    CellRef::Text(default),
                ] = row
                {
                    column = Some(Column {
                        kind: String::from_utf8_lossy(kind).to_ascii_uppercase(),
                        is_not_null: *is_not_null != 0,
                        default: String::from_utf8_lossy(default).into_owned(),
                    });
                }
            })
        })?;
        Ok(column.ok_or_else(|| StatementError::new(format!("no such column: \"{name}\"")))?)
    }

    fn has_no_rowids(&self) -> bool {
        let mut words = sql::words(&self.text);
        while let Some(word) = words.next() {
            if word.eq_ignore_ascii_case("WITHOUT") && words.accept("ROWID") {
                return true;
            }
        }
        false
    }

    /// Checks whether a row has this property, by the rows themselves and not by an index, if the table has rowids.
    fn has_row(&self, property: &str) -> Result<bool, StatementError> {
        let sql = format!("SELECT 1 FROM {} NOT INDEXED WHERE {property} LIMIT 1", self.name);
        let mut is_found = false;
        self.engine
            .unwatched(|connection| system_tables::visit(connection, &sql, &[], |_| is_found = true))?;
        Ok(is_found)
    }

    /// Has rows with this property store the value of `column` as it is read now. No trigger sees it.
    fn store(&self, column: &str, property: &str) -> Result<(), Stopped> {
        let set = |is_on| {
            let set = self
                .engine
                .connection()
                .set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, is_on);
            set.map(drop).map_err(Error::sqlite("configure the writer"))
        };
        set(false)?;
        let stored = self.change(&format!("UPDATE {} SET {column}={column} WHERE {property}", self.name));
        set(true)?;
        Ok(stored?)
    }

    fn change(&self, sql: &str) -> Result<(), StatementError> {
        self.engine
            .unwatched(|connection| system_tables::run(connection, sql, &[]))
    }

    /// Checks the rows against the types, NOT NULL and CHECK of the table. All else that SQLite finds is damage of this node.
    fn check(&self) -> Result<(), Stopped> {
        let mut objection = None;
        self.engine.ours("check the rows", |connection| {
            system_tables::visit(connection, CHECK_ROWS, &[CellRef::Text(&self.plain_name)], |row| {
                if let [CellRef::Text(text)] = row {
                    objection = Some(String::from_utf8_lossy(text).into_owned());
                }
            })
        })?;
        match objection {
            None => Ok(()),
            Some(text) if text.contains(" value in ") || text.starts_with("CHECK constraint") => {
                Err(self.objection(&text))
            }
            Some(message) => Err(Stopped::Node(Error::Unsound {
                what: "check the rows".to_owned(),
                message,
            })),
        }
    }

    fn objection(&self, text: &str) -> Stopped {
        let name = String::from_utf8_lossy(&self.plain_name);
        StatementError::new(format!("the rows of {name} do not fit the new definition: {text}")).into()
    }
}

impl Column {
    /// Returns the affinity by SQLite's rules, which look for parts of the type's name in this order.
    fn affinity(&self) -> Affinity {
        const RULES: [(&[&str], Affinity); 4] = [
            (&["INT"], Affinity::Integer),
            (&["CHAR", "CLOB", "TEXT"], Affinity::Text),
            (&["BLOB"], Affinity::Blob),
            (&["REAL", "FLOA", "DOUB"], Affinity::Real),
        ];
        let has = |parts: &[&str]| parts.iter().any(|part| self.kind.contains(part));
        let rule = RULES.iter().find(|(parts, _)| has(parts));
        match rule {
            Some((_, affinity)) => *affinity,
            None if self.kind.is_empty() => Affinity::Blob,
            None => Affinity::Numeric,
        }
    }
}

impl Affinity {
    /// Returns the types of values that a column of this affinity converts when they are stored.
    fn foreign_types(self) -> &'static str {
        match self {
            Self::Text => "'integer', 'real'",
            Self::Blob => "''",
            Self::Real | Self::Integer | Self::Numeric => "'text'",
        }
    }
}

/// Returns the words of a definition that stand in no parentheses, without the column's name.
fn words_at_top(definition: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0_usize;
    sql::words(definition).skip(1).filter(move |word| {
        match *word {
            "(" => depth += 1,
            ")" => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0
    })
}

/// Returns the order of a column's values, in upper case.
fn collation(definition: &str) -> String {
    let mut words = words_at_top(definition).skip_while(|word| !word.eq_ignore_ascii_case("COLLATE"));
    unquoted(words.nth(1).unwrap_or("BINARY")).to_ascii_uppercase()
}

impl Entry<'_> {
    /// Runs `sql` if it is this statement. Opens a savepoint, unless `inside` says that the caller has; the caller undoes a
    /// failure.
    pub(super) fn alter_column(
        &mut self,
        sql: &str,
        inside: bool,
        guard: &mut Guard,
    ) -> Result<Option<Result<Answer, Failed>>, Error> {
        let Some(change) = AlterColumn::of(sql) else {
            return Ok(None);
        };
        if !inside {
            self.engine.own(UNIT.open)?;
            (guard.is_open, guard.has_several) = (true, true);
        }
        let flags = StatementFlags::SCHEMA.and(StatementFlags::REFERENCES);
        self.flags = self.flags.and(flags);
        Ok(Some(match change.run(&self.engine)? {
            Ok(()) => {
                let mut answer = Answer::nothing();
                answer.flags = flags;
                Ok(answer)
            }
            Err(error) => Err(error.into()),
        }))
    }
}

/// Lets our own statements write into the schema, or forbids it again.
fn open_schema(engine: &Engine<'_>, open: bool) -> Result<(), Error> {
    for (setting, is_on) in [
        (DbConfig::SQLITE_DBCONFIG_DEFENSIVE, !open),
        (DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, open),
    ] {
        let set = engine.connection().set_db_config(setting, is_on);
        set.map(drop).map_err(Error::sqlite("configure the writer"))?;
    }
    Ok(())
}

/// Returns the place of the table's name in the text that SQLite keeps of it, which always begins with `CREATE TABLE`.
fn name_of(text: &str) -> Option<Range<usize>> {
    let mut words = sql::words(text);
    if !(words.accept("CREATE") && words.accept("TABLE")) {
        return None;
    }
    let start = text.len() - words.rest().len();
    let name = words.next()?;
    Some(start..start + name.len())
}

/// Checks whether a definition needs more than its text.
fn is_fixed(definition: &str) -> bool {
    words_at_top(definition).any(|word| FIXED.iter().any(|fixed| word.eq_ignore_ascii_case(fixed)))
}

/// Items that are separated by commas.
struct Items {
    items: Vec<Range<usize>>,
    /// The place behind the last one: that of a closing parenthesis, of a semicolon, or the end of the text.
    end: usize,
}

/// Splits `text` from `start` on at its commas, except for those in parentheses. `None` if an item is empty or a parenthesis is
/// left open.
fn items(text: &str, start: usize) -> Option<Items> {
    let mut words = sql::words(&text[start..]);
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
                    return Some(Items { items, end });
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
