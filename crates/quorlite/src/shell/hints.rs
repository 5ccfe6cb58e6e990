//! Explains a failed statement in a terminal: underlines the error's position, and suggests a correction.
//!
//! A wrong suggestion is worse than none, and similar spelling alone is weak evidence: `now` is one letter away from
//! `pow`. Therefore:
//!
//! * A function or statement of PostgreSQL or MySQL gets a hint that names its equivalent.
//! * Any other function is corrected only if it looks like a typing error.
//! * A keyword is suggested only if SQLite's parser accepts it in that position.

use std::fmt::Write as _;

use sql_syntax::{Token, TokenKind, is_one_of, lex, tokenize};

use crate::client::ClientError;
use crate::output::text::{RED, colorize};
use crate::shell::query::check_syntax;
use crate::shell::session::Session;
use crate::syntax::{self, ErrorSubject, FUNCTIONS, KEYWORDS, is_keyword};

#[cfg(test)]
mod tests;

/// Maximum number of variants of a statement to parse when locating or correcting a syntax error.
const VARIANTS_MAX: usize = 20;

/// Functions of other databases, with what to use in SQLite.
#[rustfmt::skip]
const FUNCTION_EQUIVALENTS: &[(&[&str], &str)] = &[
    (&["now", "getdate", "sysdate", "clock_timestamp", "current_datetime", "utc_timestamp"], "datetime('now')"),
    (&["curdate", "today"], "date('now')"),
    (&["curtime"], "time('now')"),
    (&["unix_timestamp"], "unixepoch()"),
    (&["from_unixtime", "to_timestamp"], "datetime(seconds, 'unixepoch')"),
    (&["date_add", "date_sub", "dateadd", "adddate", "subdate"], "datetime(value, '+1 day')"),
    (&["datediff", "date_diff", "timestampdiff", "age"], "julianday(a) - julianday(b)"),
    (&["date_trunc"], "date(value, 'start of month')"),
    (&["date_format", "date_part", "datepart", "to_char", "year", "month", "day", "hour", "minute"], "strftime(format, value)"),
    (&["len", "char_length", "character_length"], "length(text)"),
    (&["lcase"], "lower(text)"),
    (&["ucase"], "upper(text)"),
    (&["btrim"], "trim(text)"),
    (&["chr"], "char(code)"),
    (&["ascii", "ord"], "unicode(text)"),
    (&["left", "right", "mid"], "substr(text, start, length)"),
    (&["lpad", "rpad"], "format('%10s', text)"),
    (&["strpos", "locate", "charindex", "position"], "instr(text, substring)"),
    (&["nvl"], "coalesce(a, b)"),
    (&["greatest"], "max(a, b)"),
    (&["least"], "min(a, b)"),
    (&["rand"], "random()"),
    (&["uuid", "gen_random_uuid", "uuid_generate_v4", "newid"], "lower(hex(randomblob(16)))"),
    (&["last_insert_id", "lastval", "currval", "scope_identity"], "last_insert_rowid()"),
    (&["array_agg", "json_agg", "jsonb_agg", "json_arrayagg"], "json_group_array(value)"),
    (&["json_object_agg", "jsonb_object_agg", "json_objectagg"], "json_group_object(name, value)"),
    (&["json_build_object", "jsonb_build_object"], "json_object(name, value)"),
    (&["json_build_array", "jsonb_build_array"], "json_array(value)"),
    (&["version"], "sqlite_version()"),
];

/// Prints the error for `statement`. If possible, also underlines the error's position and adds a hint.
pub fn print_error_details(session: &Session, statement: &str, error: &str) -> Result<(), ClientError> {
    let mut text = format!("{} {error}", colorize("Error:", RED));
    if let Some(subject) = syntax::parse_error_subject(error) {
        let span = locate_error(session, statement, subject);
        if let Some(span) = span {
            let _ = write!(text, "\n{}", syntax::underline_span(statement, span));
        }
        if let Some(hint) = find_hint(session, statement, subject, span) {
            let _ = write!(text, "\n  {hint}");
        }
    }
    session.print_error(&text)
}

/// Returns the byte range in `statement` that caused an error.
///
/// For a syntax error, SQLite reports only the offending token, which may occur several times. In that case, the shell
/// sends the prefix of the statement up to each occurrence to the server for parsing. The first prefix that cannot be
/// continued ends at the offending occurrence.
fn locate_error(session: &Session, statement: &str, subject: ErrorSubject<'_>) -> Option<(usize, usize)> {
    let spans = syntax::find_error_spans(statement, subject);
    if spans.len() < 2 || !matches!(subject, ErrorSubject::Syntax(_)) {
        return spans.first().copied();
    }
    let prefixes = spans.iter().take(VARIANTS_MAX).map(|(_, end)| &statement[..*end]);
    let first = check_prefixes(session, &prefixes.collect::<Vec<_>>())
        .into_iter()
        .position(|is_valid| !is_valid)?;
    spans.get(first).copied()
}

/// Returns whether each of `prefixes` is the start of a valid statement. The result is empty if the check fails.
fn check_prefixes(session: &Session, prefixes: &[&str]) -> Vec<bool> {
    let errors = check_syntax(&session.client, prefixes).unwrap_or_default();
    let is_valid = |error: Option<String>| error.is_none_or(|error| error == "incomplete input");
    errors.into_iter().map(is_valid).collect()
}

/// Returns a sentence that helps to correct `statement`. `span` is the position of the error, if it is known.
fn find_hint(
    session: &Session,
    statement: &str,
    subject: ErrorSubject<'_>,
    span: Option<(usize, usize)>,
) -> Option<String> {
    let suggest = |name: &str| format!("Did you mean {name}?");
    match subject {
        ErrorSubject::Table(name) => common::closest_match(name, session.schema.load_names().tables()).map(suggest),
        ErrorSubject::Column(name) => {
            let names = session.schema.load_names();
            common::closest_match(name, names.columns_for_statement(statement)).map(suggest)
        }
        ErrorSubject::Function(name) => match find_equivalent_function(name) {
            Some(equivalent) => Some(format!("In SQLite, use {equivalent}.")),
            None => correct_function(name).map(suggest),
        },
        ErrorSubject::Syntax(_) => match explain_unsupported_statement(statement) {
            Some(hint) => Some(hint.to_owned()),
            None => correct_keyword(session, statement, span?.0).map(suggest),
        },
        ErrorSubject::EndOfInput => None,
    }
}

fn find_equivalent_function(name: &str) -> Option<&'static str> {
    let found = FUNCTION_EQUIVALENTS.iter().find(|(names, _)| is_one_of(name, names));
    found.map(|(_, equivalent)| *equivalent)
}

/// Returns the function that `name` is probably a typing error for.
fn correct_function(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    // A different first letter, or a different letter in a three-letter name, usually means a different function.
    let is_plausible = |function: &&str| {
        let has_same_letters = name.chars().all(|letter| function.contains(letter));
        has_same_letters || name.len() > 3 && function.get(..1) == name.get(..1)
    };
    find_similar_words(&name, FUNCTIONS).into_iter().find(is_plausible)
}

/// Returns the `words` that are within one typing error of `typed`, or two for a long word. The closest comes first.
fn find_similar_words(typed: &str, words: &[&'static str]) -> Vec<&'static str> {
    let distance_max = match typed.len() {
        0..=2 => return Vec::new(),
        3..=5 => 1,
        _ => 2,
    };
    let typed = typed.to_ascii_lowercase();
    let distance = |word: &str| strsim::osa_distance(&typed, &word.to_ascii_lowercase());
    let mut similar = words.to_vec();
    similar.retain(|word| (1..=distance_max).contains(&distance(word)));
    similar.sort_by_key(|word| distance(word));
    similar
}

/// Returns a hint if `statement` is a statement of another database that SQLite does not have.
fn explain_unsupported_statement(statement: &str) -> Option<&'static str> {
    let words: Vec<String> = tokenize(statement).take(2).map(str::to_ascii_uppercase).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    Some(match words[..] {
        ["CREATE" | "ALTER" | "DROP", "USER" | "ROLE"] | ["GRANT" | "REVOKE", ..] => {
            "Users and permissions are defined in the server's -auth file, not in SQL."
        }
        ["CREATE" | "DROP", "DATABASE" | "SCHEMA"] | ["SHOW", "DATABASES"] | ["USE", ..] => {
            "A cluster has exactly one database."
        }
        ["CREATE", "SEQUENCE"] => "In SQLite, use an INTEGER PRIMARY KEY column.",
        ["SHOW", "TABLES"] => "Enter .tables to list the tables.",
        ["SHOW", "COLUMNS" | "CREATE"] | ["DESC" | "DESCRIBE", ..] => {
            "Enter .schema TABLE to show a table's definition."
        }
        ["SHOW", "PROCESSLIST"] | ["KILL", ..] => {
            "Enter .queries to list the running statements, and .cancel to stop one."
        }
        ["TRUNCATE", ..] => "In SQLite, use DELETE FROM without a WHERE clause.",
        _ => return None,
    })
}

/// Returns the keyword that corrects the syntax error at the byte offset `error_start`.
fn correct_keyword(session: &Session, statement: &str, error_start: usize) -> Option<&'static str> {
    let corrections = list_corrections(statement, error_start);
    let prefixes: Vec<&str> = corrections.iter().map(|(_, prefix)| prefix.as_str()).collect();
    let first = check_prefixes(session, &prefixes)
        .into_iter()
        .position(|is_valid| is_valid)?;
    corrections.get(first).map(|(keyword, _)| *keyword)
}

/// Returns the keywords that may correct the syntax error at `error_start`, each with the corrected statement up to the
/// token after the error.
///
/// The misspelled word can also be the one before the error. In `SELECT a FORM t`, SQLite takes `FORM` for an alias, and
/// reports `t`.
fn list_corrections(statement: &str, error_start: usize) -> Vec<(&'static str, String)> {
    let tokens: Vec<Token<'_>> = lex(statement).filter(|token| !token.kind.is_blank()).collect();
    let Some(at) = tokens.iter().position(|token| token.start == error_start) else {
        return Vec::new();
    };
    let end = tokens.get(at + 1).unwrap_or(&tokens[at]).end();
    let mut corrections = Vec::new();
    for token in tokens[at.saturating_sub(1)..=at].iter().rev() {
        if token.kind != TokenKind::Word || is_keyword(token.text) {
            continue;
        }
        for keyword in find_similar_words(token.text, KEYWORDS) {
            let corrected = [&statement[..token.start], keyword, &statement[token.end()..end]].concat();
            corrections.push((keyword, corrected));
        }
    }
    corrections.truncate(VARIANTS_MAX);
    corrections
}
