//! Shortens SQL for an operator who must recognize a write.
//!
//! An ORM that deletes 500 rows sends 500 placeholders, which would hide the rest of the SQL. Unlike
//! [`normalize`](crate::normalize()), this keeps the literals and comments, which distinguish one write from another.

use crate::token::{TokenKind, lex};

/// Maximum number of characters in a result, not counting the ellipsis at its end.
const CHARACTERS_MAX: usize = 1000;

/// A list is collapsed if at least this many placeholders follow its first.
const COLLAPSED_MIN: usize = 4;

/// Returns the start of `sql`, with lists of placeholders collapsed, e.g. to `IN (?, ... 499 more)`.
pub fn abbreviate(mut sql: &str) -> String {
    let mut text = String::new();
    while text.len() <= CHARACTERS_MAX * size_of::<char>() {
        let Some(token) = lex(sql).next() else { break };
        text.push_str(token.text);
        sql = &sql[token.end()..];
        if token.kind == TokenKind::Parameter
            && let (count @ COLLAPSED_MIN.., rest) = skip_placeholders(sql)
        {
            text += &format!(", ... {count} more");
            sql = rest;
        }
    }
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

/// Skips the placeholders that continue a list, also across the rows of VALUES. Returns their number and the remaining SQL.
fn skip_placeholders(sql: &str) -> (usize, &str) {
    let mut count = 0;
    let mut rest = sql;
    let mut depth = 0;
    for token in lex(sql) {
        match (token.kind, token.text) {
            (TokenKind::Parameter, _) if depth == 0 => {
                count += 1;
                rest = &sql[token.end()..];
            }
            (_, "(") => depth += 1,
            (_, ")") => depth -= 1,
            (_, ",") | (TokenKind::Space, _) => {}
            _ => break,
        }
    }
    (count, rest)
}
