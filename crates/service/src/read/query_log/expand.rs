//! Formats a statement for the query log, with its parameter values as SQL literals.
//!
//! `sqlite3_expanded_sql` is not used, because it copies every value in full, and a blob can take a large part of a
//! node's memory.

use protocol::request::Parameter;
use protocol::rows::CellRef;
use sql_syntax::{TokenKind, lex};

/// A longer statement ends in `...`.
const SQL_BYTES_MAX: usize = 8 * 1024;

/// A longer text or blob is followed by a comment with the number of omitted bytes, as in SQLite's traces.
const VALUE_BYTES_MAX: usize = 256;

/// Returns the start of `sql`, in which each parameter that has one of the `values` is replaced with that value.
///
/// The values are assigned as in `sqlite::connection::values`: each statement in `sql` consumes as many as it has parameters, and a
/// named value applies to all statements.
pub(super) fn expand_sql(sql: &str, values: &[Parameter]) -> String {
    let mut text = String::new();
    let mut remaining = values;
    // The largest parameter number in the current statement, and its named parameters.
    let mut count = 0;
    let mut names = Vec::new();
    for token in lex(sql) {
        if token.text == ";" {
            remaining = remaining.get(count..).unwrap_or_default();
            count = 0;
            names.clear();
        }
        let mut literal = None;
        if token.kind == TokenKind::Parameter {
            let number = match token.text.strip_prefix('?') {
                Some(digits) => digits.parse().unwrap_or(count.saturating_add(1)),
                None => match names.iter().find(|(name, _)| *name == token.text) {
                    Some((_, number)) => *number,
                    None => names.push_mut((token.text, count.saturating_add(1))).1,
                },
            };
            count = count.max(number);
            let name = token.text.strip_prefix([':', '@', '$']);
            let named = name.and_then(|name| values.iter().rfind(|value| value.name == name));
            let positional = remaining
                .get(number.wrapping_sub(1))
                .filter(|value| value.name.is_empty());
            literal = named
                .or(positional)
                .map(|value| format_literal(value.value.as_ref().into()));
        }
        let part = literal.as_deref().unwrap_or(token.text);
        let room = SQL_BYTES_MAX - text.len();
        if part.len() > room {
            return format!("{text}{}...", &part[..part.floor_char_boundary(room)]);
        }
        text += part;
    }
    text
}

fn format_literal(value: CellRef<'_>) -> String {
    let shown_bytes = value.bytes().min(VALUE_BYTES_MAX);
    let literal = match value {
        CellRef::Null => "NULL".to_owned(),
        CellRef::Integer(integer) => integer.to_string(),
        CellRef::Real(real) => format!("{real:?}"),
        CellRef::Text(text) => format!(
            "'{}'",
            String::from_utf8_lossy(&text[..shown_bytes]).replace('\'', "''")
        ),
        CellRef::Blob(blob) => format!("x'{}'", hex::encode(&blob[..shown_bytes])),
    };
    match value.bytes() - shown_bytes {
        0 => literal,
        omitted => format!("{literal}/*+{omitted} bytes*/"),
    }
}
