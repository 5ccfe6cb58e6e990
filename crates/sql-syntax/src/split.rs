//! Finds the end of each statement in a script.
//!
//! A semicolon ends a statement unless it is inside a comment, a quoted token or the body of a trigger. A trigger ends
//! with `; END ;`.

use crate::token::{TokenKind, lex, tokenize};

#[cfg(test)]
mod tests;

/// The state machine that detects the end of a statement. Use it directly to split input that arrives in chunks.
///
/// Source: `sqlite3_complete()`, <https://sqlite.org/c3ref/complete.html>
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SplitState {
    /// Between two statements.
    #[default]
    Start,
    /// Inside a statement that ends at the next semicolon.
    Normal,
    /// After `EXPLAIN`.
    Explain,
    /// After `CREATE` or `CREATE TEMP`.
    Create,
    /// Inside `CREATE TRIGGER`.
    Trigger,
    /// After a semicolon in a trigger body.
    TriggerSemicolon,
    /// After the `END` of a trigger body.
    TriggerEnd,
}

impl SplitState {
    /// Returns the state after `token`, which must not be whitespace or a comment.
    pub fn after(self, token: &[u8]) -> Self {
        let is = |keyword: &str| token.eq_ignore_ascii_case(keyword.as_bytes());
        match self {
            Self::Trigger | Self::TriggerSemicolon if is(";") => Self::TriggerSemicolon,
            _ if is(";") => Self::Start,
            Self::Start if is("EXPLAIN") => Self::Explain,
            Self::Explain if is("QUERY") || is("PLAN") => Self::Explain,
            Self::Start | Self::Explain if is("CREATE") => Self::Create,
            Self::Create if is("TEMP") || is("TEMPORARY") => Self::Create,
            Self::Create if is("TRIGGER") => Self::Trigger,
            Self::TriggerSemicolon if is("END") => Self::TriggerEnd,
            Self::Trigger | Self::TriggerSemicolon | Self::TriggerEnd => Self::Trigger,
            Self::Start | Self::Normal | Self::Explain | Self::Create => Self::Normal,
        }
    }
}

/// Splits `sql` into statements, and skips empty ones. A statement includes its comments, but not its semicolon. The
/// last statement does not need a semicolon.
pub fn split_statements(sql: &str) -> impl Iterator<Item = &str> {
    let mut tokens = lex(sql).filter(|token| !token.kind.is_blank());
    let mut start = 0;
    std::iter::from_fn(move || {
        // Most SQL is one statement without a semicolon, whose end can be found without scanning its tokens.
        let rest = &sql[start..];
        if !rest.contains(';') {
            start = sql.len();
            return (!tokenize(rest).rest().is_empty()).then(|| rest.trim_ascii());
        }
        let mut state = SplitState::Start;
        for token in tokens.by_ref() {
            let is_empty = state == SplitState::Start;
            state = state.after(token.text.as_bytes());
            if state == SplitState::Start {
                let statement = &sql[std::mem::replace(&mut start, token.end())..token.start];
                if !is_empty {
                    return Some(statement.trim_ascii());
                }
            }
        }
        let last = &sql[std::mem::replace(&mut start, sql.len())..];
        (state != SplitState::Start).then(|| last.trim_ascii())
    })
}

/// Removes the comments and empty statements that follow the semicolon of the last statement.
pub fn trim_after_last_statement(sql: &str) -> &str {
    if sql.find(';').is_none_or(|first| first + 1 == sql.len()) {
        return sql;
    }
    let tokens = lex(sql).filter(|token| !token.kind.is_blank());
    let end = tokens.fold(None, |end, token| {
        (token.text == ";").then(|| end.unwrap_or(token.end()))
    });
    &sql[..end.unwrap_or(sql.len())]
}

/// Returns whether `sql` ends between two statements, i.e. not inside a statement or a block comment.
pub fn is_complete(sql: &str) -> bool {
    let end = lex(sql).fold(SplitState::Start, |state, token| match token.kind {
        TokenKind::Comment { is_unterminated: true } => SplitState::Normal,
        kind if kind.is_blank() => state,
        _ => state.after(token.text.as_bytes()),
    });
    end == SplitState::Start
}
