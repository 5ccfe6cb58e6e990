//! Removes the values and comments from a statement, so that it can be counted and shown without revealing data.
//!
//! ```text
//!  SELECT * FROM pet WHERE nick IN ('Rex', :nick) LIMIT 10 -- page 1
//!  SELECT * FROM pet WHERE nick IN (?, ?, ?) LIMIT ?
//! ```
//!
//! Text in double quotes is ambiguous, because SQLite treats `"Rex"` as a string if no column has that name. Such a token
//! is kept only if the grammar requires a name at its position, or if it is known to name a column. When in doubt, it is
//! replaced.
//!
//! Source: <https://sqlite.org/quirks.html#double_quoted_string_literals_are_accepted>

use std::collections::HashSet;
use std::ops::Range;

use crate::token::{TokenKind, is_one_of, scan_token};

#[cfg(test)]
mod tests;

/// The end of a normalized statement that was too long to keep.
pub const TRUNCATION_MARK: char = '…';

/// Keywords after which a quoted token is always a name.
#[rustfmt::skip]
const KEYWORDS_BEFORE_NAME: [&str; 15] = [
    "AS", "TABLE", "INDEX", "VIEW", "TRIGGER", "EXISTS", "COLUMN", "CONSTRAINT", "REFERENCES", "COLLATE", "OVER", "WINDOW",
    "SAVEPOINT", "RELEASE", "TO",
];

/// Keywords that end a list of tables.
#[rustfmt::skip]
const KEYWORDS_AFTER_TABLES: [&str; 10] = [
    "SELECT", "WHERE", "ON", "SET", "GROUP", "HAVING", "WINDOW", "ORDER", "LIMIT", "RETURNING",
];

/// Keywords after DEFAULT that are not a value. SQLite treats any other word in that position as a string.
const KEYWORDS_AFTER_DEFAULT: [&str; 5] = ["VALUES", "ON", "CURRENT_TIME", "CURRENT_DATE", "CURRENT_TIMESTAMP"];

/// Returns `sql` without comments, and with `?` in place of each literal and parameter. Lists of values and rows have the
/// same form regardless of their length. A result longer than `bytes_max` is truncated and ends with
/// [`TRUNCATION_MARK`].
///
/// `is_column` returns whether a name, without its quotes, is a column that the statement uses.
///
/// `sql` must be a statement that SQLite has accepted. In invalid SQL, an unescaped quote can make a part of a string
/// look like a name.
pub fn normalize(sql: &str, bytes_max: usize, is_column: impl Fn(&str) -> bool) -> String {
    let mut normalizer = Normalizer::new(sql);
    while let Some(lexeme) = normalizer.rest.next() {
        normalizer.push(lexeme, &is_column);
        let out = &mut normalizer.out;
        if out.len() > bytes_max {
            out.truncate(out.floor_char_boundary(bytes_max.saturating_sub(TRUNCATION_MARK.len_utf8())));
            out.push(TRUNCATION_MARK);
            break;
        }
    }
    normalizer.out.trim_matches([';', ' ']).to_owned()
}

/// A token other than whitespace or a comment. Unlike a token of [`scan_token`], it covers a whole literal.
#[derive(Clone, Copy)]
struct Lexeme<'q> {
    kind: LexemeKind,
    text: &'q str,
    has_space_before: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LexemeKind {
    /// A literal or a parameter.
    Value,
    Word,
    /// Text in double quotes, backticks or brackets.
    Quoted,
    Symbol,
}

impl Lexeme<'_> {
    fn is_keyword(&self, keywords: &[&str]) -> bool {
        self.kind == LexemeKind::Word && is_one_of(self.text, keywords)
    }

    fn is_sign(&self) -> bool {
        matches!(self.text, "-" | "+")
    }
}

/// An iterator over the lexemes in SQL.
#[derive(Clone, Copy)]
struct Lexemes<'q>(&'q str);

impl<'q> Lexemes<'q> {
    fn peek(mut self) -> Option<Lexeme<'q>> {
        self.next()
    }
}

impl<'q> Iterator for Lexemes<'q> {
    type Item = Lexeme<'q>;

    fn next(&mut self) -> Option<Lexeme<'q>> {
        let mut has_space_before = false;
        loop {
            let bytes = self.0.as_bytes();
            let (token_kind, length) = scan_token(bytes)?;
            let length_from = |start: usize| start + scan_token(&bytes[start..]).map_or(0, |(_, length)| length);
            let (kind, mut length) = match (token_kind, bytes) {
                (TokenKind::Space | TokenKind::Comment { .. }, _) => {
                    self.0 = &self.0[length..];
                    has_space_before = true;
                    continue;
                }
                (_, [b'x' | b'X', b'\'', ..] | [b'.', b'0'..=b'9', ..]) => (LexemeKind::Value, length_from(1)),
                (TokenKind::Number | TokenKind::Parameter, _) | (_, [b'\'', ..]) => (LexemeKind::Value, length),
                (TokenKind::Word, _) => (LexemeKind::Word, length),
                (TokenKind::Quoted, _) => (LexemeKind::Quoted, length),
                (TokenKind::Symbol, _) => (LexemeKind::Symbol, length),
            };
            // The sign of an exponent, as in `1e-5`, ends a token.
            if let ([b'0'..=b'9' | b'.', .., b'e' | b'E'], [b'-' | b'+', b'0'..=b'9', ..]) = bytes.split_at(length) {
                length = length_from(length + 1);
            }
            let (text, rest) = self.0.split_at(length);
            self.0 = rest;
            return Some(Lexeme {
                kind,
                text,
                has_space_before,
            });
        }
    }
}

/// The part of a statement that a lexeme is in.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Clause {
    /// Any part that can contain values.
    #[default]
    Expressions,
    /// The tables after FROM, JOIN or UPDATE, with their aliases.
    Tables,
    /// The table after INTO or WITH, which a list of columns can follow.
    Target,
    /// A list of column names in parentheses.
    Columns,
    /// The rows after VALUES.
    Rows,
}

/// The state of the whole statement, or of a part in parentheses.
#[derive(Default)]
struct Level {
    clause: Clause,
    /// The offset of the opening parenthesis in the output.
    start: usize,
    /// The position of the last row of a VALUES clause in the output.
    last_row: Option<Range<usize>>,
}

struct Normalizer<'q> {
    rest: Lexemes<'q>,
    out: String,
    /// The statement's first keyword.
    verb: &'q str,
    previous: Lexeme<'q>,
    level: Level,
    outer_levels: Vec<Level>,
    /// The quoted names that the statement has defined so far, e.g. with AS.
    defined_names: HashSet<&'q str>,
    /// Whether all lexemes since the last BY were column numbers, commas and sort orders.
    is_in_column_numbers: bool,
    /// Whether the statement is CREATE VIRTUAL TABLE.
    is_virtual_table: bool,
    /// Whether the current argument of a virtual table's module has had an `=`, as in `key=secret`.
    is_in_option_value: bool,
}

impl<'q> Normalizer<'q> {
    fn new(sql: &'q str) -> Self {
        Self {
            rest: Lexemes(sql),
            out: String::new(),
            verb: crate::token::tokenize(sql).next().unwrap_or_default(),
            previous: Lexeme {
                kind: LexemeKind::Symbol,
                text: ";",
                has_space_before: false,
            },
            level: Level::default(),
            outer_levels: Vec::new(),
            defined_names: HashSet::new(),
            is_in_column_numbers: false,
            is_virtual_table: false,
            is_in_option_value: false,
        }
    }

    fn push(&mut self, mut lexeme: Lexeme<'q>, is_column: &impl Fn(&str) -> bool) {
        if lexeme.has_space_before {
            self.out.push(' ');
        }
        let is_unary = self.previous.kind == LexemeKind::Symbol && self.previous.text != ")";
        if is_unary
            && lexeme.is_sign()
            && let Some(value) = self.rest.peek().filter(|next| next.kind == LexemeKind::Value)
        {
            self.rest.next();
            lexeme = value;
        }
        // `ORDER BY 2` refers to a column, so the query plan depends on the number.
        let is_column_number =
            self.is_in_column_numbers && lexeme.text.len() <= 2 && lexeme.text.bytes().all(|b| b.is_ascii_digit());
        self.is_in_column_numbers = lexeme.is_keyword(&["BY"])
            || self.is_in_column_numbers
                && (is_column_number || lexeme.text == "," || lexeme.is_keyword(&["ASC", "DESC"]));
        match lexeme.text {
            "(" if self.previous.is_keyword(&["IN"]) && self.skip_value_list() => {
                self.out.push_str("(?, ?, ?)");
                lexeme.text = ")";
            }
            "(" => self.open_parenthesis(),
            ")" => self.close_parenthesis(),
            _ if !is_column_number && self.is_value(lexeme, is_column) => {
                self.out.push('?');
                lexeme.kind = LexemeKind::Value;
            }
            text => {
                self.out.push_str(text);
                self.update_clause(lexeme);
            }
        }
        self.is_virtual_table |= self.previous.is_keyword(&["VIRTUAL"]) && lexeme.is_keyword(&["TABLE"]);
        match lexeme.text {
            "=" => self.is_in_option_value = self.is_virtual_table,
            "," if self.outer_levels.len() == 1 => self.is_in_option_value = false,
            _ => {}
        }
        self.previous = lexeme;
    }

    /// Returns whether `lexeme` may be a value.
    fn is_value(&mut self, lexeme: Lexeme<'q>, is_column: &impl Fn(&str) -> bool) -> bool {
        let previous = self.previous;
        match lexeme.kind {
            LexemeKind::Value => true,
            LexemeKind::Symbol => false,
            _ if self.is_in_option_value => true,
            _ if is_one_of(self.verb, &["PRAGMA"]) => matches!(previous.text, "=" | "("),
            _ if previous.is_keyword(&["DEFAULT"]) => !lexeme.is_keyword(&KEYWORDS_AFTER_DEFAULT),
            LexemeKind::Word => {
                lexeme.is_keyword(&["NULL", "TRUE", "FALSE"]) && !previous.is_keyword(&["IS", "NOT", "SET"])
            }
            LexemeKind::Quoted if !lexeme.text.starts_with('"') => false,
            LexemeKind::Quoted => !self.is_name(lexeme.text, is_column),
        }
    }

    /// Returns whether the double-quoted `text` is known to be a name.
    fn is_name(&mut self, text: &'q str, is_column: &impl Fn(&str) -> bool) -> bool {
        let previous = self.previous;
        let is_qualified = previous.text == "." || self.rest.peek().is_some_and(|next| matches!(next.text, "." | "("));
        if is_qualified || matches!(self.level.clause, Clause::Tables | Clause::Target) {
            return true;
        }
        // Two operands in a row are an expression and its alias.
        let is_alias = matches!(previous.kind, LexemeKind::Quoted | LexemeKind::Value) || previous.text == ")";
        if is_alias || self.level.clause == Clause::Columns || previous.is_keyword(&KEYWORDS_BEFORE_NAME) {
            self.defined_names.insert(text);
            return true;
        }
        let name = text[1..].strip_suffix('"').unwrap_or_default();
        self.defined_names.contains(text) || is_column(&name.replace("\"\"", "\""))
    }

    fn update_clause(&mut self, lexeme: Lexeme<'q>) {
        let is_operator = lexeme.kind == LexemeKind::Symbol && !matches!(lexeme.text, "," | ".");
        // The FROM of `IS DISTINCT FROM` and the INTO of VACUUM are followed by an expression.
        let clause = if lexeme.is_keyword(&["FROM", "JOIN", "UPDATE"]) && !self.previous.is_keyword(&["DISTINCT"]) {
            Clause::Tables
        } else if lexeme.is_keyword(&["INTO", "WITH"]) && !is_one_of(self.verb, &["VACUUM"]) {
            Clause::Target
        } else if lexeme.is_keyword(&["VALUES"]) {
            Clause::Rows
        } else if is_operator || lexeme.is_keyword(&KEYWORDS_AFTER_TABLES) {
            Clause::Expressions
        } else {
            return;
        };
        self.level.clause = clause;
        self.level.last_row = None;
    }

    /// Consumes the rest of a list in parentheses if it contains only values. Returns whether it did.
    fn skip_value_list(&mut self) -> bool {
        let mut rest = self.rest;
        loop {
            let is_value = |next: Lexeme<'_>| next.kind == LexemeKind::Value || next.is_keyword(&["NULL"]);
            if !rest.find(|next| !next.is_sign()).is_some_and(is_value) {
                return false;
            }
            match rest.next().map(|next| next.text) {
                Some(",") => {}
                Some(")") => break,
                _ => return false,
            }
        }
        self.rest = rest;
        true
    }

    fn open_parenthesis(&mut self) {
        let follows_target = self.level.clause == Clause::Target && !self.previous.is_keyword(&["AS", "MATERIALIZED"]);
        let inner = Level {
            clause: if follows_target || self.previous.is_keyword(&["USING"]) {
                Clause::Columns
            } else {
                Clause::Expressions
            },
            start: self.out.len(),
            last_row: None,
        };
        self.outer_levels.push(std::mem::replace(&mut self.level, inner));
        self.out.push('(');
    }

    /// Ends a part in parentheses, and removes it if it is a row of VALUES that repeats the previous row.
    fn close_parenthesis(&mut self) {
        self.out.push(')');
        let part = self.level.start..self.out.len();
        self.level = self.outer_levels.pop().unwrap_or_default();
        if self.level.clause != Clause::Rows {
            return;
        }
        match self.level.last_row.clone() {
            Some(last) if self.out[last.clone()] == self.out[part.clone()] => self.out.truncate(last.end),
            Some(_) | None => self.level.last_row = Some(part),
        }
    }
}
