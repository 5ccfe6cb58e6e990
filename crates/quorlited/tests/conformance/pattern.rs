//! Patterns with placeholders in angle brackets, for values that a script cannot know in advance.
//!
//! In an expected response, everything outside a placeholder must match byte for byte:
//!
//! ```text
//! <int>         an integer                      <any>       any bytes, possibly none
//! <float>       a JSON number                   <nl>        a line feed
//! <text>        the contents of a JSON string   <lt>        a literal `<`
//! <duration>    a Go duration such as 412.3µs   <hex:FF00>  the given bytes
//! <time>        an RFC 3339 timestamp           <NAME>      a cluster value: leader.raft, here.id, …
//! ```
//!
//! The server escapes `<` in JSON as `\u003c`, so a real response cannot be mistaken for a placeholder. In a request,
//! only `<hex:…>`, `<lt>`, `<nl>` and cluster values are replaced, and other angle brackets are left unchanged.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

#[cfg(test)]
mod tests;

/// The values of the named placeholders, such as `leader.raft`.
pub type Placeholders = BTreeMap<String, String>;

/// The expected form of a response body or header.
#[derive(Debug)]
pub struct Pattern(Vec<Part>);

#[derive(Debug)]
enum Part {
    Bytes(Vec<u8>),
    Wildcard(Wildcard),
}

#[derive(Clone, Copy, Debug)]
enum Wildcard {
    Int,
    Float,
    Text,
    Duration,
    Time,
    Any,
}

impl Pattern {
    /// Parses a pattern, replacing each named placeholder with its value from `names`. Fails on an unknown placeholder.
    pub fn parse(text: &str, names: &Placeholders) -> Result<Self> {
        let mut parts = Vec::new();
        for token in tokenize(text) {
            match token {
                Token::Text(text) => push_literal(&mut parts, text.as_bytes()),
                Token::Placeholder(placeholder) => {
                    match (parse_wildcard(placeholder), literal_bytes(placeholder, names)?) {
                        (Some(kind), _) => parts.push(Part::Wildcard(kind)),
                        (None, Some(bytes)) => push_literal(&mut parts, &bytes),
                        (None, None) => bail!("unknown placeholder <{placeholder}>"),
                    }
                }
            }
        }
        Ok(Self(parts))
    }

    /// Returns whether all of `text` matches the pattern.
    pub fn matches(&self, text: &[u8]) -> bool {
        matches_parts(&self.0, text)
    }
}

/// Substitutes the placeholders in a request. Fails if a `<hex:…>` placeholder is malformed.
pub fn substitute(text: &str, names: &Placeholders) -> Result<Vec<u8>> {
    let mut filled = Vec::new();
    for token in tokenize(text) {
        match token {
            Token::Text(text) => filled.extend(text.as_bytes()),
            Token::Placeholder(placeholder) => match literal_bytes(placeholder, names)? {
                Some(bytes) => filled.extend(bytes),
                None => filled.extend(format!("<{placeholder}>").as_bytes()),
            },
        }
    }
    Ok(filled)
}

enum Token<'a> {
    Text(&'a str),
    Placeholder(&'a str),
}

/// Splits `text` into literals and placeholders. A placeholder cannot contain spaces, so `a < b and c > d` is a
/// literal.
fn tokenize(text: &str) -> Vec<Token<'_>> {
    let mut found = Vec::new();
    let mut rest = text;
    let mut from = 0;
    while let Some(at) = rest[from..].find('<').map(|at| at + from) {
        let placeholder = rest[at + 1..]
            .split_once('>')
            .map(|(placeholder, _)| placeholder)
            .filter(|placeholder| is_placeholder(placeholder));
        let Some(placeholder) = placeholder else {
            from = at + 1;
            continue;
        };
        found.push(Token::Text(&rest[..at]));
        found.push(Token::Placeholder(placeholder));
        rest = &rest[at + placeholder.len() + 2..];
        from = 0;
    }
    found.push(Token::Text(rest));
    found
}

fn is_placeholder(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b':' | b'_' | b'-');
    !text.is_empty() && text.bytes().all(is_allowed)
}

fn parse_wildcard(placeholder: &str) -> Option<Wildcard> {
    match placeholder {
        "int" => Some(Wildcard::Int),
        "float" => Some(Wildcard::Float),
        "text" => Some(Wildcard::Text),
        "duration" => Some(Wildcard::Duration),
        "time" => Some(Wildcard::Time),
        "any" => Some(Wildcard::Any),
        _ => None,
    }
}

/// Returns the literal bytes for a placeholder, or `None` if it is a wildcard or unknown.
fn literal_bytes(placeholder: &str, names: &Placeholders) -> Result<Option<Vec<u8>>> {
    if let Some(digits) = placeholder.strip_prefix("hex:") {
        return Ok(Some(hex::decode(digits)?));
    }
    Ok(match placeholder {
        "nl" => Some(b"\n".to_vec()),
        "lt" => Some(b"<".to_vec()),
        name => names.get(name).map(|value| value.clone().into_bytes()),
    })
}

fn push_literal(parts: &mut Vec<Part>, more: &[u8]) {
    match parts.last_mut() {
        Some(Part::Bytes(bytes)) => bytes.extend(more),
        _ if more.is_empty() => {}
        _ => parts.push(Part::Bytes(more.to_vec())),
    }
}

fn matches_parts(parts: &[Part], text: &[u8]) -> bool {
    let Some((part, rest)) = parts.split_first() else {
        return text.is_empty();
    };
    match part {
        Part::Bytes(bytes) => text
            .strip_prefix(bytes.as_slice())
            .is_some_and(|text| matches_parts(rest, text)),
        // Try the longest match first and backtrack, because the text after a wildcard's value may look like part of
        // the value.
        Part::Wildcard(kind) => (0..=kind.match_bytes_max(text))
            .rev()
            .any(|end| kind.accepts(&text[..end]) && matches_parts(rest, &text[end..])),
    }
}

impl Wildcard {
    /// Returns an upper bound on the number of bytes at the start of `text` that this wildcard can match.
    fn match_bytes_max(self, text: &[u8]) -> usize {
        let is_allowed = |byte: &u8| match self {
            Self::Int => byte.is_ascii_digit() || *byte == b'-',
            Self::Float => byte.is_ascii_digit() || b"+-.eE".contains(byte),
            Self::Duration => byte.is_ascii_digit() || "-.hmsnuµ".as_bytes().contains(byte),
            Self::Time => byte.is_ascii_digit() || b"-:.TZ+".contains(byte),
            Self::Text | Self::Any => true,
        };
        text.iter().take_while(|byte| is_allowed(byte)).count()
    }

    fn accepts(self, value: &[u8]) -> bool {
        let Ok(text) = std::str::from_utf8(value) else {
            return matches!(self, Self::Any);
        };
        match self {
            Self::Int => text.parse::<i64>().is_ok_and(|value| value.to_string() == text),
            Self::Float => serde_json::from_str::<f64>(text).is_ok(),
            Self::Text => serde_json::from_str::<String>(&format!("\"{text}\"")).is_ok(),
            Self::Duration => is_duration(text),
            Self::Time => is_timestamp(text),
            Self::Any => true,
        }
    }
}

/// Returns whether `text` is one or more numbers, each followed by a unit.
fn is_duration(text: &str) -> bool {
    let mut rest = text;
    let mut groups = 0;
    while !rest.is_empty() {
        let digits = rest
            .bytes()
            .take_while(|byte| byte.is_ascii_digit() || *byte == b'.')
            .count();
        let (number, after) = rest.split_at(digits);
        let unit = ["ns", "us", "µs", "ms", "s", "m", "h"]
            .into_iter()
            .find(|unit| after.starts_with(unit));
        let (Some(unit), Ok(_)) = (unit, number.parse::<f64>()) else {
            return false;
        };
        rest = &after[unit.len()..];
        groups += 1;
    }
    groups > 0
}

/// Returns whether `text` is `YYYY-MM-DDTHH:MM:SS[.frac]` followed by a time zone.
fn is_timestamp(text: &str) -> bool {
    let shape = "dddd-dd-ddTdd:dd:dd";
    let (Some(stem), Some(tail)) = (text.get(..shape.len()), text.get(shape.len()..)) else {
        return false;
    };
    let has_shape = stem.bytes().zip(shape.bytes()).all(|(byte, want)| match want {
        b'd' => byte.is_ascii_digit(),
        want => byte == want,
    });
    let zone = tail.trim_start_matches(|digit: char| digit == '.' || digit.is_ascii_digit());
    has_shape && (zone == "Z" || (zone.len() == 6 && zone.starts_with(['+', '-'])))
}
