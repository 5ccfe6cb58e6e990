//! Splits SQL text into statements, and recognises those that concern the stream: transactions and settings.
//!
//! Looks at the words of a text only. A text that is misjudged runs through the log instead of on a reader, which is slower
//! and not wrong: SQLite decides what it does.

use std::collections::HashSet;

use command::sql::{self, unquoted};

#[cfg(test)]
mod tests;

/// The role of a statement on its stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatementClass {
    /// `BEGIN`, of whatever kind.
    Begin(BeginMode),
    /// `COMMIT`, `END`
    Commit,
    /// `ROLLBACK` of the whole transaction.
    Rollback,
    /// `SAVEPOINT`, with its name in lower case.
    Savepoint(String),
    /// `RELEASE`, with the name of the savepoint.
    Release(String),
    /// `ROLLBACK TO`, with the name of the savepoint.
    RollbackTo(String),
    /// `PRAGMA name=value` for one of [`SETTINGS`].
    Set(&'static str, bool),
    /// `PRAGMA name` for one of [`SETTINGS`].
    Get(&'static str),
    /// `PRAGMA name=value` for one of [`WITHOUT_EFFECT`].
    Ignored(&'static str),
    /// A statement that only reads.
    Read,
    /// Any other statement, with the counters that its result has.
    Write(Counts),
}

impl StatementClass {
    /// Checks whether the statement concerns the database, and not its stream.
    pub fn is_for_database(&self) -> bool {
        matches!(self, Self::Read | Self::Write(_) | Self::Ignored(_))
    }
}

/// The kind of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BeginMode {
    /// `BEGIN`, `BEGIN DEFERRED`
    Deferred,
    /// `BEGIN IMMEDIATE`, `BEGIN EXCLUSIVE`
    Write,
    /// `BEGIN CONCURRENT`
    Concurrent,
    /// `BEGIN READONLY`, `BEGIN TRANSACTION READONLY`
    Read,
}

/// The counters that belong to a statement's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counts {
    /// None: the statement changes the schema or a setting.
    Nothing,
    /// The number of changed rows.
    Rows,
    /// The number of changed rows, and the last rowid.
    RowsAndRowid,
}

/// Settings that a stream keeps, and that hold for its writes. SQLite keeps them for a connection.
pub const SETTINGS: [&str; 5] = [
    FOREIGN_KEYS,
    "ignore_check_constraints",
    "legacy_alter_table",
    "recursive_triggers",
    "case_sensitive_like",
];

/// The setting that decides whether foreign keys are enforced. On when a stream begins, as in libSQL.
pub const FOREIGN_KEYS: &str = "foreign_keys";

/// PRAGMAs whose value the node chooses. Setting one changes nothing, and returns the present value.
const WITHOUT_EFFECT: [&str; 18] = [
    "analysis_limit",
    "auto_vacuum",
    "busy_timeout",
    "cache_size",
    "cache_spill",
    "encoding",
    "journal_mode",
    "journal_size_limit",
    "locking_mode",
    "mmap_size",
    "page_size",
    "read_uncommitted",
    "secure_delete",
    "synchronous",
    "temp_store",
    "threads",
    "trusted_schema",
    "wal_autocheckpoint",
];

/// Words that make a statement with `WITH` a write.
const CHANGES: [&str; 4] = ["INSERT", "REPLACE", "UPDATE", "DELETE"];

/// Functions whose results belong to a connection.
const COUNTERS: [&str; 3] = ["last_insert_rowid", "changes", "total_changes"];

/// Returns the class of the only statement in `text`.
pub fn classify(text: &str) -> StatementClass {
    let mut words = sql::words(text);
    let first = words.next().unwrap_or_default().to_ascii_uppercase();
    match first.as_str() {
        "SELECT" | "VALUES" | "EXPLAIN" => StatementClass::Read,
        "INSERT" | "REPLACE" => StatementClass::Write(Counts::RowsAndRowid),
        "UPDATE" | "DELETE" => StatementClass::Write(Counts::Rows),
        "WITH" => match change(words) {
            None => StatementClass::Read,
            Some(change) if change.eq_ignore_ascii_case("INSERT") => StatementClass::Write(Counts::RowsAndRowid),
            Some(_) => StatementClass::Write(Counts::Rows),
        },
        "BEGIN" => StatementClass::Begin(begin_mode(words)),
        "COMMIT" | "END" => StatementClass::Commit,
        "ROLLBACK" if words.any(|word| word.eq_ignore_ascii_case("TO")) => StatementClass::RollbackTo(savepoint(words)),
        "ROLLBACK" => StatementClass::Rollback,
        "SAVEPOINT" => StatementClass::Savepoint(savepoint(words)),
        "RELEASE" => StatementClass::Release(savepoint(words)),
        "PRAGMA" => pragma(words),
        _ => StatementClass::Write(Counts::Nothing),
    }
}

/// Returns the word that makes a statement a write. `replace()` is a function, too.
fn change(mut words: sql::Words<'_>) -> Option<&str> {
    loop {
        let word = words.next()?;
        let is_function = word.eq_ignore_ascii_case("REPLACE") && !words.accept("INTO");
        if !is_function && CHANGES.iter().any(|change| word.eq_ignore_ascii_case(change)) {
            return Some(word);
        }
    }
}

/// Checks whether a statement asks for the counters of its connection.
pub fn asks_counters(text: &str) -> bool {
    COUNTERS.iter().any(|function| sql::mentions(text, function))
}

fn begin_mode(mut words: sql::Words<'_>) -> BeginMode {
    words.accept("TRANSACTION");
    let mode = words.next().unwrap_or_default().to_ascii_uppercase();
    match mode.as_str() {
        "IMMEDIATE" | "EXCLUSIVE" => BeginMode::Write,
        "CONCURRENT" => BeginMode::Concurrent,
        "READONLY" => BeginMode::Read,
        _ => BeginMode::Deferred,
    }
}

/// Reads the name of a savepoint. Letters have no case in it.
fn savepoint(mut words: sql::Words<'_>) -> String {
    words.accept("SAVEPOINT");
    unquoted(words.next().unwrap_or_default()).to_ascii_lowercase()
}

/// Checks whether a text is an INSERT that returns rows.
pub fn is_returning_insert(text: &str) -> bool {
    let mut words = sql::words(text);
    (words.accept("INSERT") || words.accept("REPLACE")) && words.any(|word| word.eq_ignore_ascii_case("RETURNING"))
}

fn pragma(mut words: sql::Words<'_>) -> StatementClass {
    let mut name = words.next().unwrap_or_default();
    if words.accept(".") {
        name = words.next().unwrap_or_default();
    }
    let name = unquoted(name);
    let known = |names: &[&'static str]| names.iter().find(|known| known.eq_ignore_ascii_case(name)).copied();
    let is_set = words.accept("=") || words.accept("(");
    match (known(&SETTINGS), known(&WITHOUT_EFFECT)) {
        (Some(setting), _) if is_set => StatementClass::Set(setting, is_on(words.next().unwrap_or_default())),
        (Some(setting), _) => StatementClass::Get(setting),
        (None, Some(name)) if is_set => StatementClass::Ignored(name),
        // The names that are left are those of tables, or belong to the database: `PRAGMA table_info(t)`, `user_version=5`.
        _ if is_set && !is_question(name) => StatementClass::Write(Counts::Nothing),
        _ if name.eq_ignore_ascii_case("optimize") => StatementClass::Write(Counts::Nothing),
        _ => StatementClass::Read,
    }
}

/// Checks whether a PRAGMA with an argument asks for something.
fn is_question(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let endings = ["_info", "_xinfo", "_list", "_check"];
    endings.iter().any(|ending| name.ends_with(ending))
}

/// Reads a truth value like SQLite does in a PRAGMA.
fn is_on(value: &str) -> bool {
    let value = unquoted(value).to_ascii_lowercase();
    matches!(value.as_str(), "on" | "yes" | "true") || value.parse::<i64>().is_ok_and(|number| number != 0)
}

/// Returns the names of a statement's parameters, with their prefix characters; empty for a plain `?`.
///
/// Returns `None` if there are more than SQLite allows.
pub fn parameters(text: &str) -> Option<Vec<String>> {
    const PARAMETERS_MAX: usize = 32_766;
    let (mut found, mut names) = (Vec::new(), HashSet::new());
    let mut words = sql::words(text);
    while found.len() <= PARAMETERS_MAX {
        let at = text.len() - words.rest().len();
        let Some(word) = words.next() else { return Some(found) };
        let name = match word {
            "?" | ":" | "@" => {
                let follows = &text[at + word.len()..];
                let end = follows.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
                format!("{word}{}", &follows[..end.unwrap_or(follows.len())])
            }
            _ if word.starts_with('$') => word.to_owned(),
            _ => continue,
        };
        if name == "?" {
            found.push(String::new());
        } else if names.insert(name.clone()) {
            found.push(name);
        }
    }
    None
}

/// Splits `text` into its statements, without their semicolons.
///
/// Semicolons in the body of a trigger end nothing: a trigger ends with `;` `END` `;`.
pub fn split(text: &str) -> impl Iterator<Item = &str> {
    let mut words = sql::words(text);
    std::iter::from_fn(move || {
        let mut start = text.len() - words.rest().len();
        // The first three words of the statement, and the last two.
        let mut first: Vec<&str> = Vec::new();
        let mut last = ("", "");
        loop {
            let at = text.len() - words.rest().len();
            let Some(word) = words.next() else {
                return (!first.is_empty()).then(|| text[start..].trim_end());
            };
            let ends_trigger = last.0 == ";" && last.1.eq_ignore_ascii_case("END");
            if word == ";" && (!is_trigger(&first) || ends_trigger) {
                if !first.is_empty() {
                    return Some(text[start..at].trim_end());
                }
                start = text.len() - words.rest().len();
                continue;
            }
            if first.len() < 3 {
                first.push(word);
            }
            last = (last.1, word);
        }
    })
}

fn is_trigger(first: &[&str]) -> bool {
    let is = |at: usize, word: &str| first.get(at).is_some_and(|found| found.eq_ignore_ascii_case(word));
    is(0, "CREATE") && (is(1, "TRIGGER") || (is(1, "TEMP") || is(1, "TEMPORARY")) && is(2, "TRIGGER"))
}
