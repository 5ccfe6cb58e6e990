//! Splits SQL text into statements, and identifies the statements that affect the Hrana stream itself: transaction
//! control and settings.
//!
//! Classification uses only the statement's tokens. A read that is misclassified as a write goes through the Raft log
//! instead of a read connection. That is slower but still correct, because SQLite decides what the statement does.

use sql::unquoted;

#[cfg(test)]
mod tests;

/// How a stream handles a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatementClass {
    /// `BEGIN` in any mode.
    Begin(BeginMode),
    /// `COMMIT` or `END`.
    Commit,
    /// `ROLLBACK` of the whole transaction.
    Rollback,
    /// `SAVEPOINT`, with its name in lower case.
    Savepoint(String),
    /// `RELEASE`, with the savepoint name.
    Release(String),
    /// `ROLLBACK TO`, with the savepoint name.
    RollbackTo(String),
    /// `PRAGMA name=value` for one of [`STREAM_SETTINGS`].
    Set(&'static str, bool),
    /// `PRAGMA name`, which reads the value of one of the [`STREAM_SETTINGS`].
    Get(&'static str),
    /// `PRAGMA name=value` for one of [`IGNORED_PRAGMAS`].
    Ignored(&'static str),
    /// A read-only statement.
    Read,
    /// Any other statement, with the counters that its result reports.
    Write(ReportedCounters),
}

impl StatementClass {
    /// Returns whether the statement is sent to the database for execution, as opposed to controlling a transaction or
    /// accessing a stream setting.
    pub fn runs_on_database(&self) -> bool {
        matches!(self, Self::Read | Self::Write(_) | Self::Ignored(_))
    }
}

/// The mode of a `BEGIN` statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BeginMode {
    /// `BEGIN` or `BEGIN DEFERRED`.
    Deferred,
    /// `BEGIN IMMEDIATE` or `BEGIN EXCLUSIVE`.
    Write,
    /// `BEGIN CONCURRENT`
    Concurrent,
    /// `BEGIN READONLY` or `BEGIN TRANSACTION READONLY`.
    Read,
}

/// Which counters a statement's result reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportedCounters {
    /// No counters, e.g. for a statement that changes the schema or a setting.
    Nothing,
    /// The number of changed rows.
    Rows,
    /// The number of changed rows, and the rowid of the last inserted row.
    RowsAndRowid,
}

/// The boolean PRAGMAs that a stream stores and applies to its writes. In SQLite they are per-connection settings.
pub const STREAM_SETTINGS: [&str; 5] = [
    FOREIGN_KEYS,
    "ignore_check_constraints",
    "legacy_alter_table",
    "recursive_triggers",
    "case_sensitive_like",
];

/// The PRAGMA that enables foreign key enforcement. As in libSQL, it is on by default.
pub const FOREIGN_KEYS: &str = "foreign_keys";

/// PRAGMAs that only the server may set. If a client tries to set one of them, the statement changes nothing and
/// returns the PRAGMA's current value.
const IGNORED_PRAGMAS: [&str; 18] = [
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

/// Keywords that make a `WITH` statement a write.
const WRITE_KEYWORDS: [&str; 4] = ["INSERT", "REPLACE", "UPDATE", "DELETE"];

/// SQL functions that return per-connection counters.
const COUNTER_FUNCTIONS: [&str; 3] = ["last_insert_rowid", "changes", "total_changes"];

/// Classifies `text`, which must contain a single statement.
pub fn classify_sql(text: &str) -> StatementClass {
    let mut words = sql::tokenize(text);
    let first = words.next().unwrap_or_default().to_ascii_uppercase();
    match first.as_str() {
        "SELECT" | "VALUES" | "EXPLAIN" => StatementClass::Read,
        "INSERT" | "REPLACE" => StatementClass::Write(ReportedCounters::RowsAndRowid),
        "UPDATE" | "DELETE" => StatementClass::Write(ReportedCounters::Rows),
        "WITH" => match find_write_keyword(words) {
            None => StatementClass::Read,
            Some(keyword) if keyword.eq_ignore_ascii_case("INSERT") => {
                StatementClass::Write(ReportedCounters::RowsAndRowid)
            }
            Some(_) => StatementClass::Write(ReportedCounters::Rows),
        },
        "BEGIN" => StatementClass::Begin(parse_begin_mode(words)),
        "COMMIT" | "END" => StatementClass::Commit,
        "ROLLBACK" if words.any(|word| word.eq_ignore_ascii_case("TO")) => {
            StatementClass::RollbackTo(parse_savepoint_name(words))
        }
        "ROLLBACK" => StatementClass::Rollback,
        "SAVEPOINT" => StatementClass::Savepoint(parse_savepoint_name(words)),
        "RELEASE" => StatementClass::Release(parse_savepoint_name(words)),
        "PRAGMA" => classify_pragma(words),
        _ => StatementClass::Write(ReportedCounters::Nothing),
    }
}

/// Returns the first of the [`WRITE_KEYWORDS`] in `words`, or `None` if there is none. `REPLACE` counts only if `INTO`
/// follows it, because `replace()` is also a function.
fn find_write_keyword(mut words: sql::Tokens<'_>) -> Option<&str> {
    loop {
        let word = words.next()?;
        let is_function = word.eq_ignore_ascii_case("REPLACE") && !words.accept("INTO");
        if !is_function && WRITE_KEYWORDS.iter().any(|keyword| word.eq_ignore_ascii_case(keyword)) {
            return Some(word);
        }
    }
}

/// Returns whether a statement mentions a per-connection counter function such as `last_insert_rowid()`. A column with
/// the same name also matches.
pub fn uses_connection_counters(text: &str) -> bool {
    COUNTER_FUNCTIONS
        .iter()
        .any(|function| sql::contains_word(text, function))
}

fn parse_begin_mode(mut words: sql::Tokens<'_>) -> BeginMode {
    words.accept("TRANSACTION");
    let mode = words.next().unwrap_or_default().to_ascii_uppercase();
    match mode.as_str() {
        "IMMEDIATE" | "EXCLUSIVE" => BeginMode::Write,
        "CONCURRENT" => BeginMode::Concurrent,
        "READONLY" => BeginMode::Read,
        _ => BeginMode::Deferred,
    }
}

/// Parses a savepoint name and converts it to lower case, because savepoint names are case-insensitive.
fn parse_savepoint_name(mut words: sql::Tokens<'_>) -> String {
    words.accept("SAVEPOINT");
    unquoted(words.next().unwrap_or_default()).to_ascii_lowercase()
}

/// Returns whether `text` is an INSERT or REPLACE with a RETURNING clause.
pub fn is_insert_with_returning(text: &str) -> bool {
    let mut words = sql::tokenize(text);
    (words.accept("INSERT") || words.accept("REPLACE")) && words.any(|word| word.eq_ignore_ascii_case("RETURNING"))
}

fn classify_pragma(mut words: sql::Tokens<'_>) -> StatementClass {
    let mut name = words.next().unwrap_or_default();
    if words.accept(".") {
        name = words.next().unwrap_or_default();
    }
    let name = unquoted(name);
    let known = |names: &[&'static str]| names.iter().find(|known| known.eq_ignore_ascii_case(name)).copied();
    let is_set = words.accept("=") || words.accept("(");
    match (known(&STREAM_SETTINGS), known(&IGNORED_PRAGMAS)) {
        (Some(setting), _) if is_set => {
            StatementClass::Set(setting, parse_pragma_bool(words.next().unwrap_or_default()))
        }
        (Some(setting), _) => StatementClass::Get(setting),
        (None, Some(name)) if is_set => StatementClass::Ignored(name),
        // For any other PRAGMA, an argument is either an object name, as in `table_info(t)`, or a value to store, as in
        // `user_version=5`. Only the second form is a write.
        _ if is_set && !is_introspection_pragma(name) => StatementClass::Write(ReportedCounters::Nothing),
        _ if name.eq_ignore_ascii_case("optimize") => StatementClass::Write(ReportedCounters::Nothing),
        _ => StatementClass::Read,
    }
}

/// Returns whether a PRAGMA is read-only even though it takes an argument.
fn is_introspection_pragma(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let suffixes = ["_info", "_xinfo", "_list", "_check"];
    suffixes.iter().any(|suffix| name.ends_with(suffix))
}

/// Parses a boolean PRAGMA value. As in SQLite, `on`, `yes`, `true` and nonzero integers are true.
fn parse_pragma_bool(value: &str) -> bool {
    let value = unquoted(value).to_ascii_lowercase();
    matches!(value.as_str(), "on" | "yes" | "true") || value.parse::<i64>().is_ok_and(|number| number != 0)
}
