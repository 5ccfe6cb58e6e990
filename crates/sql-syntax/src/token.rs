//! Splits SQL text into tokens.
//!
//! Whitespace, comments, quotes, identifiers and parameters end where they end in SQLite's tokenizer. Operators are not
//! recognized, so `>=` is two tokens.
//!
//! Source: <https://sqlite.org/draft/tokenreq.html>

use std::collections::HashSet;

#[cfg(test)]
mod tests;

/// The highest parameter number that SQLite allows (`SQLITE_MAX_VARIABLE_NUMBER`).
const PARAMETERS_MAX: usize = 32_766;

/// The kind of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenKind {
    /// Whitespace, including newlines.
    Space,
    /// `-- …` or `/* … */`.
    Comment {
        /// Whether the closing `*/` is missing.
        is_unterminated: bool,
    },
    /// A keyword or an unquoted identifier.
    Word,
    /// A string literal, or an identifier in `"…"`, `` `…` `` or `[…]`.
    Quoted,
    /// A number.
    Number,
    /// `?`, `?7`, `:name`, `@name` or `$name`.
    Parameter,
    /// Any other single character.
    Symbol,
}

impl TokenKind {
    /// Returns whether the token is whitespace or a comment.
    pub fn is_blank(self) -> bool {
        matches!(self, Self::Space | Self::Comment { .. })
    }
}

/// Returns the kind and the length in bytes of the first token in `text`, or `None` if `text` is empty.
///
/// `text` does not have to be valid UTF-8. If it is only the start of a longer input, a token that extends to the end
/// of `text` may continue in the rest of that input.
pub fn scan_token(text: &[u8]) -> Option<(TokenKind, usize)> {
    let end_of = |start: usize, is_part: fn(u8) -> bool| {
        let length = text[start..].iter().position(|byte| !is_part(*byte));
        length.map_or(text.len(), |length| start + length)
    };
    Some(match text {
        [] => return None,
        [first, ..] if first.is_ascii_whitespace() => {
            // A vertical tab can continue whitespace, but cannot start it.
            let is_space = |byte: u8| byte.is_ascii_whitespace() || byte == 0x0b;
            (TokenKind::Space, end_of(1, is_space))
        }
        // SQLite treats the UTF-8 byte order mark as whitespace.
        [0xef, 0xbb, 0xbf, ..] => (TokenKind::Space, 3),
        [b'-', b'-', ..] => (
            TokenKind::Comment { is_unterminated: false },
            end_of(2, |byte| byte != b'\n'),
        ),
        [b'/', b'*', rest @ ..] => {
            let end = rest.windows(2).position(|pair| pair == b"*/");
            let is_unterminated = end.is_none();
            (
                TokenKind::Comment { is_unterminated },
                end.map_or(text.len(), |end| end + 4),
            )
        }
        [quote @ (b'\'' | b'"' | b'`'), ..] => (TokenKind::Quoted, quoted_length(text, *quote)),
        [b'[', ..] => (TokenKind::Quoted, text.len().min(end_of(1, |byte| byte != b']') + 1)),
        [b'0'..=b'9', ..] => (TokenKind::Number, end_of(1, |byte| is_word_byte(byte) || byte == b'.')),
        [b'?', ..] => (TokenKind::Parameter, end_of(1, |byte| byte.is_ascii_digit())),
        [b':' | b'@' | b'$' | b'#', ..] => (TokenKind::Parameter, named_parameter_length(text)),
        [first, ..] if is_word_byte(*first) => (TokenKind::Word, end_of(1, is_word_byte)),
        _ => (TokenKind::Symbol, 1),
    })
}

/// Returns whether `character` is an ASCII letter or is outside ASCII, as SQLite requires of a letter in an identifier.
///
/// Unlike [`char::is_alphabetic`], this does not depend on the compiler's version of Unicode (invariant D3).
pub fn is_letter(character: char) -> bool {
    character.is_ascii_alphabetic() || !character.is_ascii()
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$') || !byte.is_ascii()
}

/// Returns the length of the token that starts with `quote`. A doubled quote is an escape and does not end the token.
fn quoted_length(text: &[u8], quote: u8) -> usize {
    let mut end = 0;
    while text.get(end) == Some(&quote) {
        let Some(length) = text[end + 1..].iter().position(|byte| *byte == quote) else {
            return text.len();
        };
        end += length + 2;
    }
    end
}

/// Returns the length of the named parameter at the start of `text`. As in Tcl, a name can contain `::` and can end
/// with any text in parentheses, e.g. `$a::b(;)`.
fn named_parameter_length(text: &[u8]) -> usize {
    let mut end = 1;
    let mut has_name = false;
    loop {
        match &text[end..] {
            [byte, ..] if is_word_byte(*byte) => {
                end += 1;
                has_name = true;
            }
            [b':', b':', ..] => end += 2,
            [b'(', rest @ ..] if has_name => {
                let is_end = |byte: &u8| *byte == b')' || *byte == 0x0b || byte.is_ascii_whitespace();
                return rest.iter().position(is_end).map_or(text.len(), |at| end + at + 2);
            }
            _ => return end,
        }
    }
}

/// A token and its position in the SQL text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token<'q> {
    /// Kind of the token.
    pub kind: TokenKind,
    /// The token's text, including any quotes.
    pub text: &'q str,
    /// Offset of the token's first byte.
    pub start: usize,
}

impl Token<'_> {
    /// Returns the offset after the token's last byte.
    pub fn end(&self) -> usize {
        self.start + self.text.len()
    }
}

/// Returns all tokens of `sql`, including whitespace and comments. Every byte belongs to exactly one token.
pub fn lex(sql: &str) -> impl Iterator<Item = Token<'_>> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end;
        let (kind, length) = scan_token(&sql.as_bytes()[start..])?;
        end += length;
        let text = &sql[start..end];
        Some(Token { kind, text, start })
    })
}

/// An iterator over the text of the tokens in SQL. It skips whitespace, comments and leading semicolons.
#[derive(Clone, Debug)]
pub struct Tokens<'q>(&'q str);

/// Returns the tokens of `sql` that SQLite's parser would see.
pub fn tokenize(sql: &str) -> Tokens<'_> {
    let mut tokens = Tokens(sql);
    while let Some(tail) = tokens.rest().strip_prefix(';') {
        tokens = Tokens(tail);
    }
    tokens
}

impl<'q> Tokens<'q> {
    /// Returns the remaining text, starting at the next token.
    pub fn rest(&self) -> &'q str {
        // Most statements start with a keyword, which does not have to be scanned.
        if self.0.as_bytes().first().is_some_and(u8::is_ascii_alphabetic) {
            return self.0;
        }
        let next = lex(self.0).find(|token| !token.kind.is_blank());
        next.map_or("", |token| &self.0[token.start..])
    }

    /// Consumes the next token if it equals `word`, ignoring case and any quotes. Returns whether the token was
    /// consumed.
    pub fn accept(&mut self, word: &str) -> bool {
        self.accept_if(|next| unquoted(next).eq_ignore_ascii_case(word))
    }

    /// Like [`Self::accept`], but does not match a quoted token, which is never a keyword.
    pub fn accept_keyword(&mut self, keyword: &str) -> bool {
        // Compare the prefix first, which rejects most tokens without scanning them.
        let prefix = self.rest().get(..keyword.len());
        prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case(keyword))
            && self.accept_if(|next| next.len() == keyword.len())
    }

    /// Consumes the next token if it satisfies `is_match`. Returns whether the token was consumed.
    pub fn accept_if(&mut self, is_match: impl FnOnce(&str) -> bool) -> bool {
        let mut lookahead = self.clone();
        let is_next = lookahead.next().is_some_and(is_match);
        if is_next {
            *self = lookahead;
        }
        is_next
    }

    /// Returns whether nothing but semicolons remains.
    pub fn is_at_end(&self) -> bool {
        self.clone().all(|token| token == ";")
    }
}

impl<'q> Iterator for Tokens<'q> {
    type Item = &'q str;

    fn next(&mut self) -> Option<&'q str> {
        let token = lex(self.0).find(|token| !token.kind.is_blank())?;
        self.0 = &self.0[token.end()..];
        Some(token.text)
    }
}

/// Returns whether `word` is one of `keywords`, ignoring case.
pub fn is_one_of(word: &str, keywords: &[&str]) -> bool {
    keywords.iter().any(|keyword| word.eq_ignore_ascii_case(keyword))
}

/// Returns whether the first token of `sql` is one of `keywords`, ignoring case.
pub fn begins_with(sql: &str, keywords: &[&str]) -> bool {
    let mut tokens = tokenize(sql);
    keywords.iter().any(|keyword| tokens.accept_keyword(keyword))
}

/// Returns whether `word` occurs in `sql` outside comments and quotes, ignoring case.
pub fn contains_word(sql: &str, word: &str) -> bool {
    tokenize(sql).any(|found| found.eq_ignore_ascii_case(word))
}

/// Removes the quotes around a token. Doubled quotes inside the token are left as they are.
pub fn unquoted(word: &str) -> &str {
    word.trim_matches(['"', '\'', '`', '[', ']'])
}

/// Returns the table of a statement that begins with `INSERT INTO` or `DELETE FROM`, as dumps write them. Returns `None`
/// for any other statement, and if the name of the table is qualified.
pub fn find_inserted_or_deleted_table(statement: &str) -> Option<String> {
    let mut words = tokenize(statement);
    let is_write = words.accept_keyword("INSERT") && words.accept_keyword("INTO")
        || words.accept_keyword("DELETE") && words.accept_keyword("FROM");
    let name = words.next()?;
    if !is_write || words.accept(".") {
        return None;
    }
    Some(unescape_name(name))
}

/// Returns the name that the token `word` represents. Unlike [`unquoted`], this resolves doubled quotes.
pub fn unescape_name(word: &str) -> String {
    for quote in ["\"", "'", "`"] {
        if let Some(name) = word.strip_prefix(quote).and_then(|rest| rest.strip_suffix(quote)) {
            return name.replace(&quote.repeat(2), quote);
        }
    }
    unquoted(word).to_owned()
}

/// Returns the name of each parameter of `statement`, in the order of SQLite's parameter numbers. A name includes its
/// prefix. A parameter without a name, such as `?` or the first two parameters of `SELECT ?3`, has an empty name.
///
/// Returns `None` if a parameter number is outside the range that SQLite allows.
pub fn parameter_names(statement: &str) -> Option<Vec<&str>> {
    let mut names = Vec::new();
    let mut seen = HashSet::new();
    for token in lex(statement).filter(|token| token.kind == TokenKind::Parameter) {
        match token.text.strip_prefix('?') {
            Some("") => names.push(""),
            Some(digits) => {
                let is_valid = |number: &usize| (1..=PARAMETERS_MAX).contains(number);
                let number = digits.parse().ok().filter(is_valid)?;
                names.resize(names.len().max(number), "");
                if names[number - 1].is_empty() {
                    names[number - 1] = token.text;
                }
            }
            None => names.extend(seen.insert(token.text).then_some(token.text)),
        }
        if names.len() > PARAMETERS_MAX {
            return None;
        }
    }
    Some(names)
}
