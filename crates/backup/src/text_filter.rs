//! Matches the SQL of archived writes against a user's search text.
//!
//! The user rarely knows how an ORM spells a statement. For example, Prisma sends `DELETE FROM customers` as
//! ``DELETE FROM `main`.`customers` ``.

use sql_syntax::TokenKind;

#[cfg(test)]
mod tests;

/// The statements before a match are omitted if they are longer than this, so that the match is on the first line.
const CONTEXT_BYTES_MAX: usize = 60;

/// A search text.
pub(crate) struct TextFilter {
    characters: String,
    tokens: String,
}

impl TextFilter {
    pub fn new(text: &str) -> Self {
        Self {
            characters: normalize_characters(text),
            tokens: normalize_tokens(text),
        }
    }

    /// Returns whether `sql` contains the search text. Both forms are needed, because the text may also be part of a
    /// comment or a string, where SQL's tokens have no meaning.
    pub fn matches(&self, sql: &str) -> bool {
        normalize_characters(sql).contains(&self.characters)
            || !self.tokens.is_empty() && normalize_tokens(sql).contains(&self.tokens)
    }

    /// Abbreviates `sql` such that the first matching statement remains visible.
    pub fn format_match(&self, sql: &str) -> String {
        let mut statements = sql_syntax::split_statements(sql).enumerate();
        if let Some((count @ 1.., statement)) = statements.find(|(_, statement)| self.matches(statement)) {
            let start = statement.as_ptr().addr() - sql.as_ptr().addr();
            if start > CONTEXT_BYTES_MAX {
                let noun = if count == 1 { "statement" } else { "statements" };
                return format!("(after {count} {noun}) {}", sql_syntax::abbreviate(&sql[start..]));
            }
        }
        sql_syntax::abbreviate(sql)
    }
}

/// Converts SQL to lower case, removes identifier quotes and collapses whitespace.
fn normalize_characters(sql: &str) -> String {
    let mut normalized = String::with_capacity(sql.len());
    for character in sql.chars() {
        match character {
            '"' | '`' | '[' | ']' => {}
            _ if !character.is_whitespace() => normalized.extend(character.to_lowercase()),
            _ if !normalized.ends_with(' ') => normalized.push(' '),
            _ => {}
        }
    }
    normalized
}

/// Like [`normalize_characters`], but also removes comments and schema names, and puts a space between all tokens.
fn normalize_tokens(sql: &str) -> String {
    let mut normalized = String::with_capacity(sql.len());
    let mut tokens = sql_syntax::lex(sql).filter(|token| !token.kind.is_blank()).peekable();
    while let Some(token) = tokens.next() {
        let is_name = matches!(token.kind, TokenKind::Word | TokenKind::Quoted);
        let is_schema = is_name && sql_syntax::is_one_of(sql_syntax::unquoted(token.text), &["main", "temp"]);
        if is_schema && tokens.next_if(|next| next.text == ".").is_some() {
            continue;
        }
        if !normalized.is_empty() {
            normalized.push(' ');
        }
        normalized.push_str(token.text);
    }
    normalize_characters(&normalized)
}
