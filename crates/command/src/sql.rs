//! A minimal SQL tokenizer for quick checks of SQL text that do not need a database connection, e.g. whether a
//! statement starts with `PRAGMA`.
//!
//! Such checks are heuristics, which only select a fast path or reject a statement early. SQLite always decides what a
//! statement actually does.
//!
//! Whitespace, comments, quoting and identifier characters follow SQLite's tokenizer, except that a doubled quote
//! (`'it''s'`) yields two adjacent strings.

/// An iterator over the words and punctuation in SQL text. It skips whitespace, comments and leading semicolons. Quoted
/// tokens keep their quotes.
#[derive(Clone, Debug)]
pub struct Tokens<'q>(&'q str);

/// Splits `sql` into tokens.
pub fn tokenize(sql: &str) -> Tokens<'_> {
    let mut tokens = Tokens(sql);
    while let Some(tail) = tokens.rest().strip_prefix(';') {
        tokens = Tokens(tail);
    }
    tokens
}

/// Returns whether the first token of `sql` is one of `keywords`, ignoring case.
pub fn begins_with(sql: &str, keywords: &[&str]) -> bool {
    let first = tokenize(sql).next();
    first.is_some_and(|first| keywords.iter().any(|keyword| first.eq_ignore_ascii_case(keyword)))
}

/// Returns whether `word` occurs in `sql` outside comments and quotes, ignoring case.
pub fn contains_word(sql: &str, word: &str) -> bool {
    tokenize(sql).any(|found| found.eq_ignore_ascii_case(word))
}

/// Name prefix of the tables in which `quorlite run` stores an application's files. Clients other than `quorlite run`
/// cannot access these tables.
pub const APPLICATION_TABLE_PREFIX: &str = "quorlite_run_";

/// Removes the quotes around a token.
pub fn unquoted(word: &str) -> &str {
    word.trim_matches(['"', '\'', '`', '[', ']'])
}

impl<'q> Tokens<'q> {
    /// Returns the remaining text, starting at the next token.
    pub fn rest(&self) -> &'q str {
        let mut text = self.0;
        loop {
            text = text.trim_start_matches([' ', '\t', '\n', '\r', '\u{c}', '\u{feff}']);
            text = if let Some(comment) = text.strip_prefix("--") {
                comment.split_once('\n').map_or("", |(_, tail)| tail)
            } else if let Some(comment) = text.strip_prefix("/*") {
                comment.split_once("*/").map_or("", |(_, tail)| tail)
            } else {
                return text;
            };
        }
    }

    /// Consumes the next token if it equals `word`, ignoring case and any quotes. Returns whether the token was
    /// consumed.
    pub fn accept(&mut self, word: &str) -> bool {
        let mut lookahead = self.clone();
        let is_next = lookahead
            .next()
            .is_some_and(|next| unquoted(next).eq_ignore_ascii_case(word));
        if is_next {
            *self = lookahead;
        }
        is_next
    }
}

impl<'q> Iterator for Tokens<'q> {
    type Item = &'q str;

    fn next(&mut self) -> Option<&'q str> {
        let text = self.rest();
        let first = text.chars().next()?;
        let length = match first {
            '"' | '\'' | '`' => text[1..].find(first).map_or(text.len(), |end| end + 2),
            '[' => text.find(']').map_or(text.len(), |end| end + 1),
            _ if is_identifier_char(first) => text
                .find(|character| !is_identifier_char(character))
                .unwrap_or(text.len()),
            punctuation => punctuation.len_utf8(),
        };
        let (word, tail) = text.split_at(length);
        self.0 = tail;
        Some(word)
    }
}

fn is_identifier_char(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '$') || !character.is_ascii()
}

#[cfg(test)]
mod tests;
