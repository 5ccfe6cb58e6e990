//! Recognizes the statements that affect a session, and selects the execution path for all others.
//!
//! Transaction control and session settings are carried out without SQLite, so they are recognized only if the whole
//! statement matches SQLite's grammar. For example, `COMMIT these words` is [`StatementKind::Other`], and SQLite
//! rejects it as a syntax error.
//!
//! Source: <https://sqlite.org/lang_transaction.html>, <https://sqlite.org/lang_savepoint.html>,
//! <https://sqlite.org/pragma.html#syntax>

use crate::pragma_table::{self, PragmaClass, SessionAction};
use crate::token::{TokenKind, Tokens, is_one_of, lex, tokenize, unquoted};

#[cfg(test)]
mod tests;

/// The keywords that SQLite does not accept as an unquoted name.
#[rustfmt::skip]
const RESERVED_KEYWORDS: &[&str] = &[
    "ADD", "ALL", "ALTER", "AND", "AS", "AUTOINCREMENT", "BETWEEN", "CASE", "CHECK", "COLLATE", "COMMIT", "CONSTRAINT",
    "CREATE", "DEFAULT", "DEFERRABLE", "DELETE", "DISTINCT", "DROP", "ELSE", "ESCAPE", "EXCEPT", "EXISTS", "FOREIGN",
    "FROM", "GROUP", "HAVING", "IN", "INDEX", "INSERT", "INTERSECT", "INTO", "IS", "ISNULL", "JOIN", "LIMIT", "NOT",
    "NOTHING", "NOTNULL", "NULL", "ON", "OR", "ORDER", "PRIMARY", "REFERENCES", "RETURNING", "SELECT", "SET", "TABLE",
    "THEN", "TO", "TRANSACTION", "UNION", "UNIQUE", "UPDATE", "USING", "VALUES", "WHEN", "WHERE",
];

/// Length of the longest keyword that [`classify`] recognizes at the start of a statement.
const VERB_BYTES_MAX: usize = "SAVEPOINT".len();

/// The kind of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatementKind {
    /// Begins or ends a transaction or a savepoint.
    Control(Control),
    /// `PRAGMA name=value` for a [`Setting`].
    Set(Setting, bool),
    /// `PRAGMA name` for a [`Setting`].
    Get(Setting),
    /// A PRAGMA that reads or sets one of the session's timeouts.
    Timeout(TimeoutPragma),
    /// SELECT, VALUES, EXPLAIN, or a PRAGMA that only returns information.
    Query,
    /// INSERT or REPLACE.
    Insert,
    /// UPDATE or DELETE.
    UpdateOrDelete,
    /// Creates a table, view, index or trigger in the `temp` schema.
    CreateTemp,
    /// Any other statement, including text that is not valid SQL.
    Other,
}

/// A PRAGMA for a timeout, with the new value in milliseconds, or `None` if the statement only reads the timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeoutPragma {
    /// `PRAGMA db_timeout`, which limits the execution time of a statement. SQLite does not have this PRAGMA.
    Statement(Option<u64>),
    /// `PRAGMA busy_timeout`, which limits the wait for the write lock.
    Busy(Option<u32>),
}

/// A transaction control statement. Savepoint names are unquoted, and are compared without regard to ASCII case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Control {
    /// `BEGIN`.
    Begin(BeginMode),
    /// `COMMIT` or `END`.
    Commit,
    /// `ROLLBACK` of the whole transaction.
    Rollback,
    /// `SAVEPOINT name`.
    Savepoint(String),
    /// `RELEASE name`.
    Release(String),
    /// `ROLLBACK TO name`.
    RollbackTo(String),
}

/// The mode of a `BEGIN` statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BeginMode {
    /// `BEGIN` or `BEGIN DEFERRED`.
    Deferred,
    /// `BEGIN IMMEDIATE` or `BEGIN EXCLUSIVE`.
    Immediate,
    /// `BEGIN CONCURRENT`, which standard SQLite does not support.
    Concurrent,
    /// `BEGIN READONLY` or `BEGIN TRANSACTION READONLY`, which libSQL clients send.
    ReadOnly,
}

/// A boolean PRAGMA that changes the behavior of later statements on the same connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    /// `PRAGMA case_sensitive_like`.
    CaseSensitiveLike,
    /// `PRAGMA foreign_keys`.
    ForeignKeys,
    /// `PRAGMA ignore_check_constraints`.
    IgnoreCheckConstraints,
    /// `PRAGMA legacy_alter_table`.
    LegacyAlterTable,
    /// `PRAGMA recursive_triggers`.
    RecursiveTriggers,
    /// `PRAGMA query_only`.
    QueryOnly,
}

impl Setting {
    /// All settings.
    pub const ALL: [Self; 6] = [
        Self::CaseSensitiveLike,
        Self::ForeignKeys,
        Self::IgnoreCheckConstraints,
        Self::LegacyAlterTable,
        Self::RecursiveTriggers,
        Self::QueryOnly,
    ];

    /// Returns the setting that `PRAGMA name` changes, ignoring case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|setting| setting.name().eq_ignore_ascii_case(name))
    }

    /// Returns this setting's bit in a bit mask of settings. The bits must not change, because they are stored in log
    /// entries.
    pub fn bit(self) -> u32 {
        1 << self as u32
    }

    /// Returns the name of the PRAGMA.
    pub fn name(self) -> &'static str {
        match self {
            Self::CaseSensitiveLike => "case_sensitive_like",
            Self::ForeignKeys => "foreign_keys",
            Self::IgnoreCheckConstraints => "ignore_check_constraints",
            Self::LegacyAlterTable => "legacy_alter_table",
            Self::RecursiveTriggers => "recursive_triggers",
            Self::QueryOnly => "query_only",
        }
    }
}

/// A PRAGMA statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pragma<'q> {
    /// The name in lower case, without quotes and without the schema.
    pub name: String,
    /// The argument of `PRAGMA name=value` or `PRAGMA name(value)`, without quotes.
    pub value: Option<&'q str>,
    /// Whether the text consists of exactly one well-formed PRAGMA, which is either unqualified or qualified with the
    /// `main` schema.
    pub is_exact: bool,
}

impl<'q> Pragma<'q> {
    /// Parses the PRAGMA at the start of `sql`. Returns `None` if `sql` starts with anything else.
    pub fn parse(sql: &'q str) -> Option<Self> {
        let mut words = tokenize(sql);
        words.accept_keyword("PRAGMA").then_some(())?;
        let mut name = words.next()?;
        let mut is_exact = true;
        if words.accept_keyword(".") {
            is_exact = unquoted(name).eq_ignore_ascii_case("main");
            name = words.next()?;
        }
        let is_call = words.accept_keyword("(");
        let mut value = None;
        if is_call || words.accept_keyword("=") {
            words.accept_keyword("+");
            let text = words.rest();
            words.accept_keyword("-");
            let last = words.next().unwrap_or_default();
            let is_number = last.starts_with(|first: char| first.is_ascii_digit());
            is_exact &= is_number || is_name(last) || last.eq_ignore_ascii_case("ON");
            // A negative number consists of two tokens, so take all text from the optional `-` through the last token.
            let end = text.find(last).map_or(0, |start| start + last.len());
            value = Some(unquoted(&text[..end]));
            is_exact &= !is_call || words.accept_keyword(")");
        }
        Some(Self {
            is_exact: is_exact && is_name(name) && words.is_at_end(),
            name: unquoted(name).to_ascii_lowercase(),
            value,
        })
    }

    /// Returns what [`classify`] returns for this statement.
    pub fn kind(&self) -> StatementKind {
        if self.name == "db_timeout" {
            return match self.value.map(str::parse).transpose() {
                Ok(milliseconds) if self.is_exact => StatementKind::Timeout(TimeoutPragma::Statement(milliseconds)),
                _ => StatementKind::Other,
            };
        }
        if self.name == "busy_timeout" && self.is_exact {
            return StatementKind::Timeout(TimeoutPragma::Busy(self.value.map(parse_busy_timeout)));
        }
        // The argument of these PRAGMAs selects what to report, as in `table_info(t)`, and is not a value to store.
        let class = PragmaClass::of(&self.name);
        let is_report = matches!(class, Some(PragmaClass::Report | PragmaClass::Check));
        let is_maintenance = matches!(class, Some(PragmaClass::Optimize | PragmaClass::IncrementalVacuum));
        let setting = if self.is_exact {
            Setting::from_name(&self.name)
        } else {
            None
        };
        match (setting, self.value) {
            (Some(setting), Some(value)) => StatementKind::Set(setting, parse_bool(value)),
            (Some(setting), None) => StatementKind::Get(setting),
            (None, value) if is_report || value.is_none() && !is_maintenance => StatementKind::Query,
            (None, _) => StatementKind::Other,
        }
    }

    /// Returns how a session handles this statement.
    pub fn session_action(&self) -> SessionAction {
        // SQLite applies `PRAGMA temp.query_only=ON` to the whole connection, but the session would not record it.
        if self.name == Setting::QueryOnly.name() && self.value.is_some() && !self.is_exact {
            return SessionAction::Reject("write it as PRAGMA query_only=ON or PRAGMA query_only=OFF");
        }
        pragma_table::choose_session_action(&self.name, self.value)
    }
}

/// Parses the unquoted argument of `PRAGMA busy_timeout`. As in SQLite, only the leading digits count, and a value that
/// is not a positive 32-bit integer means 0.
fn parse_busy_timeout(value: &str) -> u32 {
    let digits = value.split(|next: char| !next.is_ascii_digit()).next();
    digits
        .and_then(|digits| digits.parse().ok())
        .map_or(0, i32::unsigned_abs)
}

/// Parses the unquoted argument of a boolean PRAGMA. As in SQLite, `on`, `yes`, `true` and positive integers are true.
pub fn parse_bool(value: &str) -> bool {
    let hexadecimal = value.strip_prefix("0x").or_else(|| value.strip_prefix("0X"));
    let (number, radix) = hexadecimal.map_or((value, 10), |digits| (digits, 16));
    let digits = number.split(|next: char| !next.is_digit(radix)).next();
    is_one_of(value, &["on", "yes", "true"]) || digits.is_some_and(|digits| digits.contains(|digit| digit != '0'))
}

/// Classifies `statement`. If the text contains several statements, the kind describes the first, but is never
/// [`StatementKind::Control`], [`StatementKind::Set`], [`StatementKind::Get`] or [`StatementKind::Timeout`].
pub fn classify(statement: &str) -> StatementKind {
    let mut words = tokenize(statement);
    let mut verb = words.next().unwrap_or_default();
    if verb.eq_ignore_ascii_case("WITH") {
        verb = find_verb_after_ctes(&mut words).unwrap_or_default();
    }
    let mut buffer = [0; VERB_BYTES_MAX];
    let Some(uppercase) = buffer.get_mut(..verb.len()) else {
        return StatementKind::Other;
    };
    uppercase.copy_from_slice(verb.as_bytes());
    uppercase.make_ascii_uppercase();
    match &*uppercase {
        b"SELECT" | b"VALUES" | b"EXPLAIN" => StatementKind::Query,
        b"INSERT" | b"REPLACE" => StatementKind::Insert,
        b"UPDATE" | b"DELETE" => StatementKind::UpdateOrDelete,
        b"PRAGMA" => Pragma::parse(statement).map_or(StatementKind::Other, |pragma| pragma.kind()),
        b"CREATE" if creates_temp_object(words.clone()) => StatementKind::CreateTemp,
        verb => match parse_control(verb, &mut words) {
            Some(control) if words.is_at_end() => StatementKind::Control(control),
            Some(_) | None => StatementKind::Other,
        },
    }
}

/// Skips the common table expressions after WITH, and returns the keyword that starts the statement itself.
fn find_verb_after_ctes<'q>(words: &mut Tokens<'q>) -> Option<&'q str> {
    let mut depth = 0_usize;
    let mut previous = "";
    for word in words {
        match word {
            "(" => depth += 1,
            ")" => depth = depth.checked_sub(1)?,
            _ if depth == 0 && previous == ")" && !is_one_of(word, &[",", "AS"]) => {
                return is_one_of(word, &["SELECT", "VALUES", "INSERT", "REPLACE", "UPDATE", "DELETE"]).then_some(word);
            }
            _ => {}
        }
        previous = word;
    }
    None
}

/// Returns whether the tokens after CREATE describe a temporary object, as in `TEMP VIEW v` or `TABLE temp.t`.
fn creates_temp_object(mut words: Tokens<'_>) -> bool {
    if words.accept_if(|word| is_one_of(word, &["TEMP", "TEMPORARY"])) {
        return true;
    }
    let keywords = [
        "UNIQUE", "VIRTUAL", "TABLE", "VIEW", "INDEX", "TRIGGER", "IF", "NOT", "EXISTS",
    ];
    while words.accept_if(|word| is_one_of(word, &keywords)) {}
    words.accept("temp") && words.accept_keyword(".")
}

/// Parses the transaction control statement that starts with the uppercase keyword `verb`, if it is one.
fn parse_control(verb: &[u8], words: &mut Tokens<'_>) -> Option<Control> {
    // SQLite allows a name after TRANSACTION, and ignores it.
    let skip_transaction = |words: &mut Tokens<'_>| words.accept_keyword("TRANSACTION") && words.accept_if(is_name);
    Some(match verb {
        b"BEGIN" => {
            let mut libsql_form = words.clone();
            if libsql_form.accept_keyword("TRANSACTION") && libsql_form.clone().accept_keyword("READONLY") {
                *words = libsql_form;
            }
            let modes = [
                ("DEFERRED", BeginMode::Deferred),
                ("IMMEDIATE", BeginMode::Immediate),
                ("EXCLUSIVE", BeginMode::Immediate),
                ("CONCURRENT", BeginMode::Concurrent),
                ("READONLY", BeginMode::ReadOnly),
            ];
            let mode = modes.into_iter().find(|(keyword, _)| words.accept_keyword(keyword));
            skip_transaction(words);
            Control::Begin(mode.map_or(BeginMode::Deferred, |(_, mode)| mode))
        }
        b"COMMIT" | b"END" => {
            skip_transaction(words);
            Control::Commit
        }
        b"ROLLBACK" => {
            skip_transaction(words);
            if !words.accept_keyword("TO") {
                return Some(Control::Rollback);
            }
            words.accept_keyword("SAVEPOINT");
            Control::RollbackTo(parse_name(words.next()?)?)
        }
        b"SAVEPOINT" => Control::Savepoint(parse_name(words.next()?)?),
        b"RELEASE" => {
            words.accept_keyword("SAVEPOINT");
            Control::Release(parse_name(words.next()?)?)
        }
        _ => return None,
    })
}

fn is_name(token: &str) -> bool {
    parse_name(token).is_some()
}

/// Returns the unquoted name in `token`, or `None` if SQLite does not accept the token as a name.
fn parse_name(token: &str) -> Option<String> {
    match lex(token).next()?.kind {
        TokenKind::Word => (!is_one_of(token, RESERVED_KEYWORDS)).then(|| token.to_owned()),
        TokenKind::Quoted => match token.split_at(1) {
            ("[", rest) => rest.strip_suffix(']').map(str::to_owned),
            // A token with an odd number of quotes is not terminated.
            (quote, _) if token.matches(quote).count() % 2 == 1 => None,
            (quote, rest) => Some(rest.strip_suffix(quote)?.replace(&quote.repeat(2), quote)),
        },
        _ => None,
    }
}
