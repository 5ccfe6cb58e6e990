//! Parses JSON request bodies directly into statements, without building a tree.
//!
//! This is a custom parser because serde cannot reproduce rqlite's behavior:
//! * The form of a number literal determines its type, so `1` is an integer and `1.0` is a real.
//! * The first token determines the error, so `{` is an invalid request rather than invalid JSON.
//! * An unpaired surrogate becomes U+FFFD instead of an error.
//!
//! ```text
//!  [ "SQL", ["SQL", value, {"name": value}, [0,255]], {"sql": "SQL", "params": […], "rows": 1}, … ]
//!    └─ Statement::sql    └─ Parameter  └─ BLOB                                       └─ Statement::condition
//! ```

use std::borrow::Cow;
use std::collections::HashSet;

use bytes::Bytes;
use protocol::request::{Parameter, RowCondition, Statement, Value};

#[cfg(test)]
mod tests;

/// The hint that is appended to the error message for a body that is not a statement list. The example in the hint
/// shows a plain and a parameterized statement.
const STATEMENT_LIST_HINT: &str = "expected a JSON array of statements, with each parameterized statement in a nested array: [\"SELECT 1\", \
     [\"INSERT INTO t VALUES(?, ?)\", 7, \"x\"]]";

/// The hint for an unsupported parameter value. The usual cause is that the client wrapped all parameters in an array.
const PARAMETER_HINT: &str = "list the parameters directly after the SQL text, because a nested array is parsed as a BLOB of bytes (0 to \
     255): [[\"INSERT INTO t VALUES(?, ?)\", 7, \"x\"]]";

/// The hint for an object that is not a valid statement.
const STATEMENT_OBJECT_HINT: &str = "a statement object requires \"sql\" and may include \"params\" and either \"rows\" or \"min_rows\" (the number \
     of rows that the statement must change): {\"sql\": \"DELETE FROM t WHERE id=?\", \"params\": [7], \"rows\": 1}";

/// The reason why a request body is not a valid statement list.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    /// The body is not valid JSON.
    #[error("invalid JSON body")]
    Json,
    /// The body is not UTF-8. Replacing the bytes could make two different keys equal.
    #[error("invalid JSON body: the byte at offset {0} is not valid UTF-8; encode the body as UTF-8")]
    Encoding(usize),
    /// Text follows the statement list. It may contain statements that were meant to run.
    #[error("invalid request: text follows the closing bracket of the statement list at offset {0}")]
    TrailingText(usize),
    /// The JSON has an unexpected structure.
    #[error("invalid request")]
    Shape,
    /// An object is not a valid statement.
    #[error("invalid request")]
    Object,
    /// The statement list is empty.
    #[error("no statements")]
    Empty,
    /// A parameter has a type that SQLite does not support.
    #[error("unsupported type {0:.1000}")]
    Unsupported(String),
    /// A number is outside the range of a double.
    #[error("invalid number {0:.1000}")]
    Number(String),
}

impl ParseError {
    /// Returns the error message, followed by a hint about the expected format if there is one.
    pub fn message_with_hint(&self) -> String {
        match self {
            Self::Json | Self::Shape | Self::Empty => format!("{self}: {STATEMENT_LIST_HINT}"),
            Self::Object => format!("{self}: {STATEMENT_OBJECT_HINT}"),
            Self::Unsupported(_) => format!("{self}: {PARAMETER_HINT}"),
            Self::Encoding(_) | Self::TrailingText(_) | Self::Number(_) => self.to_string(),
        }
    }
}

/// Parses a JSON body into statements.
///
/// # Errors
///
/// Returns the first error in the body.
pub fn parse_statements(body: &[u8]) -> Result<Vec<Statement>, ParseError> {
    let text = str::from_utf8(body).map_err(|error| ParseError::Encoding(error.valid_up_to()))?;
    let mut scanner = Scanner::new(text);
    let kind = scanner.peek()?;
    scanner.skip_token()?;
    // Go encodes an empty list as `null`.
    if !matches!(kind, JsonKind::Array | JsonKind::Null) {
        return Err(ParseError::Shape);
    }
    let mut statements = Vec::new();
    while kind == JsonKind::Array && scanner.next_item(b']', statements.is_empty())? {
        statements.push(parse_statement(&mut scanner)?);
    }
    let end = scanner.at;
    if scanner.peek_non_whitespace().is_ok() {
        return Err(ParseError::TrailingText(end - 1));
    }
    if statements.is_empty() {
        Err(ParseError::Empty)
    } else {
        Ok(statements)
    }
}

/// Estimates the number of array items and object members by counting the commas, opening brackets and opening braces
/// outside of strings.
pub fn count_items(json: &[u8]) -> usize {
    let mut count = 0;
    let mut rest = json;
    while let [byte, tail @ ..] = rest {
        rest = if *byte == b'"' { skip_string(tail) } else { tail };
        count += usize::from(matches!(byte, b',' | b'{' | b'['));
    }
    count
}

/// Like [`count_items`] for a body that [`parse_statements`] reads, but omits the bytes of BLOBs. A parsed byte needs less
/// memory than its text.
pub fn count_statement_items(json: &[u8]) -> usize {
    let mut count = 0;
    // The statement list is at depth 1. A statement object adds a level, because its parameters are in `params`.
    let mut depth = 0_usize;
    let mut parameter_depth = 2;
    let mut rest = json;
    while let [byte, tail @ ..] = rest {
        rest = tail;
        count += usize::from(matches!(byte, b',' | b'{' | b'['));
        match byte {
            b'"' => rest = skip_string(tail),
            b']' | b'}' => depth = depth.saturating_sub(1),
            b'[' | b'{' => {
                if depth == 1 {
                    parameter_depth = if *byte == b'[' { 2 } else { 3 };
                } else if depth >= parameter_depth && *byte == b'[' {
                    let is_in_blob = |byte: &&u8| byte.is_ascii_digit() || byte.is_ascii_whitespace() || **byte == b',';
                    rest = &tail[tail.iter().take_while(is_in_blob).count()..];
                }
                depth += 1;
            }
            _ => {}
        }
    }
    count
}

/// Returns the text after the first unescaped quote, or nothing if there is no such quote.
fn skip_string(mut text: &[u8]) -> &[u8] {
    while let Some(at) = memchr::memchr2(b'"', b'\\', text) {
        if text[at] == b'"' {
            return &text[at + 1..];
        }
        text = text.get(at + 2..).unwrap_or_default();
    }
    &[]
}

fn parse_statement(scanner: &mut Scanner<'_>) -> Result<Statement, ParseError> {
    match scanner.peek()? {
        JsonKind::String => Ok(Statement::new(scanner.read_string()?)),
        JsonKind::Array => parse_array_statement(scanner),
        JsonKind::Object => parse_object_statement(scanner),
        JsonKind::Number | JsonKind::Bool | JsonKind::Null => {
            scanner.skip_value()?;
            Err(ParseError::Shape)
        }
    }
}

fn parse_array_statement(scanner: &mut Scanner<'_>) -> Result<Statement, ParseError> {
    scanner.consume_opening_bracket();
    if !scanner.next_item(b']', true)? || scanner.peek()? != JsonKind::String {
        return Err(ParseError::Shape);
    }
    let mut statement = Statement::new(scanner.read_string()?);
    while scanner.next_item(b']', false)? {
        parse_parameter(scanner, &mut statement.parameters)?;
    }
    Ok(statement)
}

/// Parses a positional parameter or an object of named parameters.
fn parse_parameter(scanner: &mut Scanner<'_>, parameters: &mut Vec<Parameter>) -> Result<(), ParseError> {
    if scanner.peek()? == JsonKind::Object {
        return parse_named_parameters(scanner, parameters);
    }
    parameters.push(Parameter::positional(parse_value(scanner)?));
    Ok(())
}

/// Parses a statement in object form, e.g. `{"sql": "DELETE FROM t", "rows": 1}`. The optional `rows` or `min_rows`
/// member specifies how many rows the statement must change.
fn parse_object_statement(scanner: &mut Scanner<'_>) -> Result<Statement, ParseError> {
    let mut statement = Statement::default();
    let mut has_sql = false;
    let mut is_first = true;
    scanner.consume_opening_bracket();
    while scanner.next_item(b'}', is_first)? {
        is_first = false;
        let name = scanner.read_member_name()?;
        match (name.as_ref(), scanner.peek()?) {
            ("sql", JsonKind::String) => {
                statement.sql = scanner.read_string()?.into_owned();
                has_sql = true;
            }
            ("params", JsonKind::Object) => parse_named_parameters(scanner, &mut statement.parameters)?,
            ("params", JsonKind::Array) => {
                scanner.consume_opening_bracket();
                let mut is_first = true;
                while scanner.next_item(b']', is_first)? {
                    is_first = false;
                    parse_parameter(scanner, &mut statement.parameters)?;
                }
            }
            (name @ ("rows" | "min_rows"), JsonKind::Number) if statement.condition.is_none() => {
                let min = scanner.read_number()?.parse().map_err(|_| ParseError::Object)?;
                let max = (name == "rows").then_some(min);
                statement.condition = Some(RowCondition { min, max });
            }
            _ => {
                scanner.skip_value()?;
                return Err(ParseError::Object);
            }
        }
    }
    if has_sql {
        Ok(statement)
    } else {
        Err(ParseError::Object)
    }
}

/// Parses each member of an object as a named parameter. For duplicate names, the last value wins.
fn parse_named_parameters(scanner: &mut Scanner<'_>, parameters: &mut Vec<Parameter>) -> Result<(), ParseError> {
    let begin = parameters.len();
    scanner.consume_opening_bracket();
    while scanner.next_item(b'}', parameters.len() == begin)? {
        let name = scanner.read_member_name()?;
        parameters.push(Parameter::named(name, parse_value(scanner)?));
    }
    remove_duplicate_names(parameters, begin);
    Ok(())
}

/// Deduplicates `parameters[begin..]`, keeping only the last parameter with each name.
fn remove_duplicate_names(parameters: &mut Vec<Parameter>, begin: usize) {
    let names: HashSet<&str> = parameters[begin..]
        .iter()
        .map(|parameter| parameter.name.as_str())
        .collect();
    if names.len() == parameters.len() - begin {
        return;
    }
    let mut seen = HashSet::new();
    let mut kept: Vec<Parameter> = parameters
        .drain(begin..)
        .rev()
        .filter(|last| seen.insert(last.name.clone()))
        .collect();
    kept.reverse();
    parameters.append(&mut kept);
}

fn parse_value(scanner: &mut Scanner<'_>) -> Result<Option<Value>, ParseError> {
    Ok(Some(match scanner.peek()? {
        JsonKind::Null => {
            scanner.skip_value()?;
            return Ok(None);
        }
        JsonKind::Bool => Value::Integer(i64::from(scanner.read_boolean()?)),
        JsonKind::Number => number_to_value(scanner.read_number()?)?,
        JsonKind::String => string_to_value(scanner.read_string()?),
        JsonKind::Array => Value::Blob(parse_byte_array(scanner)?),
        JsonKind::Object => {
            scanner.skip_value()?;
            return Err(ParseError::Unsupported("map[string]interface {}".to_owned()));
        }
    }))
}

/// Converts a number literal to an integer if possible, and to a double otherwise.
fn number_to_value(literal: &str) -> Result<Value, ParseError> {
    if let Ok(value) = literal.parse() {
        return Ok(Value::Integer(value));
    }
    match literal.parse::<f64>() {
        Ok(value) if value.is_finite() => Ok(Value::Real(value)),
        Ok(_) | Err(_) => Err(ParseError::Number(literal.to_owned())),
    }
}

/// Converts a JSON string to a SQLite value. A string of the form `x'HEX'` becomes a BLOB, and any other string becomes
/// text.
fn string_to_value(text: Cow<'_, str>) -> Value {
    match parse_blob_literal(&text) {
        Some(bytes) => Value::Blob(bytes.into()),
        None => Value::Text(text.into_owned()),
    }
}

fn parse_blob_literal(text: &str) -> Option<Vec<u8>> {
    let literal = text.trim();
    let digits = literal
        .strip_prefix(['x', 'X'])?
        .strip_prefix('\'')?
        .strip_suffix('\'')?;
    hex::decode(digits).ok()
}

/// Parses an array of integers from 0 to 255 as a BLOB.
fn parse_byte_array(scanner: &mut Scanner<'_>) -> Result<Bytes, ParseError> {
    scanner.consume_opening_bracket();
    let mut bytes = Vec::new();
    let mut is_first = true;
    // Read the whole array before reporting an invalid item, because a later JSON syntax error takes precedence.
    let mut first_invalid = None;
    while scanner.next_item(b']', is_first)? {
        is_first = false;
        let kind = scanner.peek()?;
        let item = match kind {
            JsonKind::Number => {
                let literal = scanner.read_number()?;
                literal.parse().map_err(|_| literal.to_owned())
            }
            JsonKind::String | JsonKind::Bool | JsonKind::Null | JsonKind::Array | JsonKind::Object => {
                scanner.skip_value()?;
                Err(kind.go_type_name().to_owned())
            }
        };
        match item {
            Ok(byte) => bytes.push(byte),
            Err(item) => first_invalid = first_invalid.or(Some(item)),
        }
    }
    match first_invalid {
        Some(item) => Err(ParseError::Unsupported(item)),
        None => Ok(bytes.into()),
    }
}

/// Maximum nesting depth of arrays and objects in a skipped value. [`Scanner::skip_value`] does not recurse, so this
/// limit bounds time and memory rather than stack use.
const NESTING_DEPTH_MAX: usize = 10_000;

/// The kind of a JSON value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JsonKind {
    /// An array, which starts with `[`.
    Array,
    /// An object, which starts with `{`.
    Object,
    /// A string, which starts with `"`.
    String,
    /// A number, which starts with `-` or a digit.
    Number,
    /// The literal `true` or `false`.
    Bool,
    /// The literal `null`.
    Null,
}

impl JsonKind {
    /// Returns the Go type name that rqlite uses for this kind in error messages.
    fn go_type_name(self) -> &'static str {
        match self {
            Self::Array => "[]interface {}",
            Self::Object => "map[string]interface {}",
            Self::String => "string",
            Self::Number => "json.Number",
            Self::Bool => "bool",
            Self::Null => "<nil>",
        }
    }
}

/// A JSON tokenizer over valid UTF-8 text.
///
/// Methods that read a token expect leading whitespace to have been skipped, and leave the scanner just after the
/// token.
struct Scanner<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Scanner<'a> {
    fn new(text: &'a str) -> Self {
        Self { text, at: 0 }
    }

    /// Skips whitespace and returns the kind of the next value.
    fn peek(&mut self) -> Result<JsonKind, ParseError> {
        match self.peek_non_whitespace()? {
            b'[' => Ok(JsonKind::Array),
            b'{' => Ok(JsonKind::Object),
            b'"' => Ok(JsonKind::String),
            b'-' | b'0'..=b'9' => Ok(JsonKind::Number),
            b't' | b'f' => Ok(JsonKind::Bool),
            b'n' => Ok(JsonKind::Null),
            _ => Err(ParseError::Json),
        }
    }

    /// Reads one token: an opening bracket or a complete scalar.
    fn skip_token(&mut self) -> Result<(), ParseError> {
        match self.peek()? {
            JsonKind::Array | JsonKind::Object => self.consume_opening_bracket(),
            JsonKind::String => drop(self.read_string()?),
            JsonKind::Number => drop(self.read_number()?),
            JsonKind::Bool => drop(self.read_boolean()?),
            JsonKind::Null => self.expect_keyword("null")?,
        }
        Ok(())
    }

    /// Consumes the opening bracket of an array or object.
    fn consume_opening_bracket(&mut self) {
        self.at += 1;
    }

    /// Advances to the next item of an array or object, consuming the preceding comma unless `is_first` is true. If
    /// there are no more items, consumes the closing bracket `close` and returns false.
    fn next_item(&mut self, close: u8, is_first: bool) -> Result<bool, ParseError> {
        let byte = self.peek_non_whitespace()?;
        if byte == close {
            self.at += 1;
            return Ok(false);
        }
        if is_first {
            return Ok(true);
        }
        if byte != b',' {
            return Err(ParseError::Json);
        }
        self.at += 1;
        // JSON does not allow a trailing comma.
        if self.peek_non_whitespace()? == close {
            Err(ParseError::Json)
        } else {
            Ok(true)
        }
    }

    /// Reads a member's name and the colon after it.
    fn read_member_name(&mut self) -> Result<Cow<'a, str>, ParseError> {
        if self.peek_non_whitespace()? != b'"' {
            return Err(ParseError::Json);
        }
        let name = self.read_string()?;
        if self.peek_non_whitespace()? != b':' {
            return Err(ParseError::Json);
        }
        self.at += 1;
        Ok(name)
    }

    /// Reads a string, borrowing it from the input if it contains no escapes.
    fn read_string(&mut self) -> Result<Cow<'a, str>, ParseError> {
        let begin = self.at + 1;
        let (plain, at) = self.scan_unescaped_text(begin)?;
        if self.text.as_bytes()[at] == b'"' {
            self.at = at + 1;
            return Ok(Cow::Borrowed(plain));
        }
        let mut text = plain.to_owned();
        self.at = at;
        loop {
            self.read_escape(&mut text)?;
            let (plain, at) = self.scan_unescaped_text(self.at)?;
            text.push_str(plain);
            self.at = at;
            if self.text.as_bytes()[at] == b'"' {
                self.at += 1;
                return Ok(Cow::Owned(text));
            }
        }
    }

    /// Reads a number literal.
    fn read_number(&mut self) -> Result<&'a str, ParseError> {
        let begin = self.at;
        if self.peek_byte() == Some(b'-') {
            self.at += 1;
        }
        match self.peek_byte() {
            Some(b'0') => self.at += 1,
            _ => self.skip_digits()?,
        }
        if self.peek_byte() == Some(b'.') {
            self.at += 1;
            self.skip_digits()?;
        }
        if let Some(b'e' | b'E') = self.peek_byte() {
            self.at += 1;
            if let Some(b'+' | b'-') = self.peek_byte() {
                self.at += 1;
            }
            self.skip_digits()?;
        }
        Ok(&self.text[begin..self.at])
    }

    /// Reads `true` or `false`.
    fn read_boolean(&mut self) -> Result<bool, ParseError> {
        let value = self.peek_byte() == Some(b't');
        self.expect_keyword(if value { "true" } else { "false" })?;
        Ok(value)
    }

    /// Skips a value of any kind, validating its syntax.
    fn skip_value(&mut self) -> Result<(), ParseError> {
        // An explicit stack of closing brackets replaces recursion, so deep nesting cannot overflow the call stack.
        let mut closers: Vec<u8> = Vec::new();
        loop {
            let kind = self.peek()?;
            self.skip_token()?;
            let mut is_first = false;
            if let JsonKind::Array | JsonKind::Object = kind {
                closers.push(if kind == JsonKind::Array { b']' } else { b'}' });
                is_first = true;
            }
            if closers.len() > NESTING_DEPTH_MAX {
                return Err(ParseError::Json);
            }
            loop {
                let Some(close) = closers.last().copied() else {
                    return Ok(());
                };
                if self.next_item(close, is_first)? {
                    if close == b'}' {
                        self.read_member_name()?;
                    }
                    break;
                }
                closers.pop();
                is_first = false;
            }
        }
    }

    /// Returns the text from `begin` up to the next quote or backslash, and the position of that character.
    fn scan_unescaped_text(&self, begin: usize) -> Result<(&'a str, usize), ParseError> {
        let rest = &self.text.as_bytes()[begin..];
        let length = memchr::memchr2(b'"', b'\\', rest).ok_or(ParseError::Json)?;
        // Control characters must be escaped. Unlike `any`, `fold` compiles to vector instructions.
        if rest[..length].iter().fold(false, |found, byte| found | (*byte < 0x20)) {
            return Err(ParseError::Json);
        }
        Ok((&self.text[begin..begin + length], begin + length))
    }

    /// Reads an escape sequence and appends its character to `text`.
    fn read_escape(&mut self, text: &mut String) -> Result<(), ParseError> {
        self.at += 1;
        let byte = self.peek_byte().ok_or(ParseError::Json)?;
        self.at += 1;
        text.push(match byte {
            b'"' | b'\\' | b'/' => char::from(byte),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => self.read_unicode_escape()?,
            _ => return Err(ParseError::Json),
        });
        Ok(())
    }

    /// Reads the four hexadecimal digits of a `\u` escape. If they are a high surrogate, also reads the low surrogate
    /// that follows. An unpaired surrogate becomes U+FFFD.
    fn read_unicode_escape(&mut self) -> Result<char, ParseError> {
        let unit = self.read_code_unit()?;
        if !(0xd800..0xdc00).contains(&unit) {
            return Ok(char::from_u32(unit).unwrap_or(char::REPLACEMENT_CHARACTER));
        }
        let after_first = self.at;
        if self.text.as_bytes()[after_first..].starts_with(b"\\u") {
            self.at += 2;
            let second = self.read_code_unit()?;
            if (0xdc00..0xe000).contains(&second) {
                let scalar = 0x10000 + ((unit - 0xd800) << 10) + (second - 0xdc00);
                return Ok(char::from_u32(scalar).unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            self.at = after_first;
        }
        Ok(char::REPLACEMENT_CHARACTER)
    }

    fn read_code_unit(&mut self) -> Result<u32, ParseError> {
        let digits = self.text.as_bytes().get(self.at..self.at + 4).ok_or(ParseError::Json)?;
        let unit = digits.iter().try_fold(0, |unit, digit| {
            let digit = char::from(*digit).to_digit(16).ok_or(ParseError::Json)?;
            Ok(unit << 4 | digit)
        })?;
        self.at += 4;
        Ok(unit)
    }

    /// Skips one or more digits. Fails if there is no digit.
    fn skip_digits(&mut self) -> Result<(), ParseError> {
        let rest = &self.text.as_bytes()[self.at..];
        let count = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        self.at += count;
        if count == 0 { Err(ParseError::Json) } else { Ok(()) }
    }

    fn expect_keyword(&mut self, keyword: &str) -> Result<(), ParseError> {
        if !self.text[self.at..].starts_with(keyword) {
            return Err(ParseError::Json);
        }
        self.at += keyword.len();
        Ok(())
    }

    /// Skips whitespace and returns the next byte without consuming it.
    fn peek_non_whitespace(&mut self) -> Result<u8, ParseError> {
        while let Some(b' ' | b'\t' | b'\n' | b'\r') = self.peek_byte() {
            self.at += 1;
        }
        self.peek_byte().ok_or(ParseError::Json)
    }

    fn peek_byte(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }
}
