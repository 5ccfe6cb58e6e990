//! Reads request bodies: JSON straight into statements.
//!
//! A reader of its own, and not serde's, because the rules look at texts: a number is an integer if its literal is one,
//! an error is judged by the first token, what follows the closing bracket does not count, and half a surrogate pair is
//! U+FFFD rather than an error. No tree is built.
//!
//! ```text
//!  [ "SQL", ["SQL", value, {"name": value}, [0,255]], {"sql": "SQL", "params": […], "rows": 1}, … ]  anything
//!    └─ Statement::sql    └─ Parameter  └─ BLOB                                       └─ Statement::condition
//! ```

use std::borrow::Cow;
use std::collections::HashSet;

use bytes::Bytes;
use command::request::{Parameter, RowCondition, Statement, Value};

#[cfg(test)]
mod tests;

/// The explanation for a body that is not a list of statements: the form, and an example of each kind of statement.
const EXPECTED: &str = "expected a JSON array of statements, and a statement with parameters as an array of its own: \
                        [\"SELECT 1\", [\"INSERT INTO t VALUES(?, ?)\", 7, \"x\"]]";

/// The explanation for a value that cannot be a parameter. Most often all parameters were put into a list of their own.
const PARAMETERS: &str = "parameters stand beside the text of their statement, not in a list of their own, which would be a BLOB of \
                          bytes (0 to 255): [[\"INSERT INTO t VALUES(?, ?)\", 7, \"x\"]]";

/// The explanation for an object that is no statement.
const MEMBERS: &str = "a statement as an object has \"sql\", \"params\" if there are any, and \"rows\" or \"min_rows\", the number of \
                       rows that it must change: {\"sql\": \"DELETE FROM t WHERE id=?\", \"params\": [7], \"rows\": 1}";

/// The most [`Statement::overhead_bytes`] of a request: half a million statements, or two million parameters.
pub const OVERHEAD_BYTES_MAX: usize = 64 << 20;

/// A body that is no list of statements.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// No JSON.
    #[error("invalid JSON body")]
    Json,
    /// JSON of another shape.
    #[error("invalid request")]
    Shape,
    /// An object that is no statement.
    #[error("invalid request")]
    Object,
    /// A list of nothing.
    #[error("no statements")]
    Empty,
    /// A parameter of a kind that SQLite has no place for.
    #[error("unsupported type {0:.1000}")]
    Unsupported(String),
    /// A number that no double can hold.
    #[error("invalid number {0:.1000}")]
    Number(String),
    /// More statements and parameters than [`OVERHEAD_BYTES_MAX`] allows.
    #[error("too many statements or parameters in one request: split it into several")]
    TooMany,
}

impl Malformed {
    /// Returns the text of the error, with the expected form where that explains it.
    pub fn explained(&self) -> String {
        match self {
            Self::Json | Self::Shape | Self::Empty => format!("{self}: {EXPECTED}"),
            Self::Object => format!("{self}: {MEMBERS}"),
            Self::Unsupported(_) => format!("{self}: {PARAMETERS}"),
            Self::Number(_) | Self::TooMany => self.to_string(),
        }
    }
}

/// Reads a JSON body.
///
/// # Errors
///
/// [`Malformed`]: the first thing that is wrong, in the order of the text.
pub fn statements(body: &[u8]) -> Result<Vec<Statement>, Malformed> {
    // Bytes that are no UTF-8 can only stand inside strings, where they become U+FFFD. Checking first avoids a copy.
    let text = str::from_utf8(body).map_or_else(|_| String::from_utf8_lossy(body), Cow::Borrowed);
    let mut scanner = Scanner::new(&text);
    if scanner.peek()? != Kind::Array {
        scanner.token()?;
        return Err(Malformed::Shape);
    }
    scanner.open();
    let mut statements = Vec::new();
    while scanner.next_item(b']', statements.is_empty())? {
        scanner.count(Statement::OVERHEAD_BYTES)?;
        statements.push(statement(&mut scanner)?);
    }
    if statements.is_empty() {
        Err(Malformed::Empty)
    } else {
        Ok(statements)
    }
}

/// Counts the items of arrays and objects in a JSON text, by the commas and opening brackets outside of strings.
pub fn count_items(json: &[u8]) -> usize {
    let (mut count, mut is_in_string, mut bytes) = (0, false, json.iter());
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => drop(bytes.next()),
            b'"' => is_in_string = !is_in_string,
            b',' | b'{' | b'[' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

fn statement(scanner: &mut Scanner<'_>) -> Result<Statement, Malformed> {
    match scanner.peek()? {
        Kind::String => Ok(Statement::new(scanner.string()?)),
        Kind::Array => with_parameters(scanner),
        Kind::Object => with_members(scanner),
        Kind::Number | Kind::Bool | Kind::Null => {
            scanner.skip()?;
            Err(Malformed::Shape)
        }
    }
}

fn with_parameters(scanner: &mut Scanner<'_>) -> Result<Statement, Malformed> {
    scanner.open();
    if !scanner.next_item(b']', true)? || scanner.peek()? != Kind::String {
        return Err(Malformed::Shape);
    }
    let mut statement = Statement::new(scanner.string()?);
    while scanner.next_item(b']', false)? {
        parameter(scanner, &mut statement.parameters)?;
    }
    Ok(statement)
}

/// Reads a positional parameter, or an object of named ones.
fn parameter(scanner: &mut Scanner<'_>, parameters: &mut Vec<Parameter>) -> Result<(), Malformed> {
    if scanner.peek()? == Kind::Object {
        return named(scanner, parameters);
    }
    scanner.count(Statement::PARAMETER_OVERHEAD_BYTES)?;
    parameters.push(Parameter::positional(value(scanner)?));
    Ok(())
}

/// Reads a statement in the form of an object, which may have a condition.
fn with_members(scanner: &mut Scanner<'_>) -> Result<Statement, Malformed> {
    let mut statement = Statement::default();
    let mut has_sql = false;
    let mut is_first = true;
    scanner.open();
    while scanner.next_item(b'}', is_first)? {
        is_first = false;
        let name = scanner.member_name()?;
        match (name.as_ref(), scanner.peek()?) {
            ("sql", Kind::String) => {
                statement.sql = scanner.string()?.into_owned();
                has_sql = true;
            }
            ("params", Kind::Object) => named(scanner, &mut statement.parameters)?,
            ("params", Kind::Array) => {
                scanner.open();
                let mut is_first = true;
                while scanner.next_item(b']', is_first)? {
                    is_first = false;
                    parameter(scanner, &mut statement.parameters)?;
                }
            }
            (name @ ("rows" | "min_rows"), Kind::Number) if statement.condition.is_none() => {
                let min = scanner.number()?.parse().map_err(|_| Malformed::Object)?;
                let max = (name == "rows").then_some(min);
                statement.condition = Some(RowCondition { min, max });
            }
            _ => {
                scanner.skip()?;
                return Err(Malformed::Object);
            }
        }
    }
    if has_sql { Ok(statement) } else { Err(Malformed::Object) }
}

/// Reads the members of an object, each as a named parameter; the last of a name wins.
fn named(scanner: &mut Scanner<'_>, parameters: &mut Vec<Parameter>) -> Result<(), Malformed> {
    let begin = parameters.len();
    scanner.open();
    while scanner.next_item(b'}', parameters.len() == begin)? {
        let name = scanner.member_name()?;
        scanner.count(Statement::PARAMETER_OVERHEAD_BYTES)?;
        parameters.push(Parameter::named(name, value(scanner)?));
    }
    drop_overridden(parameters, begin);
    Ok(())
}

/// Removes the parameters from `begin` on whose name comes again later, so that only the last of each name stays.
fn drop_overridden(parameters: &mut Vec<Parameter>, begin: usize) {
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

fn value(scanner: &mut Scanner<'_>) -> Result<Option<Value>, Malformed> {
    Ok(Some(match scanner.peek()? {
        Kind::Null => {
            scanner.skip()?;
            return Ok(None);
        }
        Kind::Bool => Value::Integer(i64::from(scanner.boolean()?)),
        Kind::Number => number(scanner.number()?)?,
        Kind::String => text(scanner.string()?),
        Kind::Array => Value::Blob(bytes(scanner)?),
        Kind::Object => {
            scanner.skip()?;
            return Err(Malformed::Unsupported("map[string]interface {}".to_owned()));
        }
    }))
}

/// Converts a literal: to an integer if it is one, otherwise to a double.
fn number(literal: &str) -> Result<Value, Malformed> {
    if let Ok(value) = literal.parse() {
        return Ok(Value::Integer(value));
    }
    match literal.parse::<f64>() {
        Ok(value) if value.is_finite() => Ok(Value::Real(value)),
        Ok(_) | Err(_) => Err(Malformed::Number(literal.to_owned())),
    }
}

/// Converts a string: `x'HEX'` is a BLOB, anything else is text.
fn text(text: Cow<'_, str>) -> Value {
    match blob_literal(&text) {
        Some(bytes) => Value::Blob(bytes.into()),
        None => Value::Text(text.into_owned()),
    }
}

fn blob_literal(text: &str) -> Option<Vec<u8>> {
    let literal = text.trim();
    let hex = literal
        .strip_prefix(['x', 'X'])?
        .strip_prefix('\'')?
        .strip_suffix('\'')?;
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|digit| digit as u8);
    let pairs = hex.as_bytes().chunks_exact(2);
    if !pairs.remainder().is_empty() {
        return None;
    }
    pairs.map(|pair| Some(digit(pair[0])? << 4 | digit(pair[1])?)).collect()
}

/// Reads an array of integers from 0 to 255.
fn bytes(scanner: &mut Scanner<'_>) -> Result<Bytes, Malformed> {
    scanner.open();
    let mut bytes = Vec::new();
    let mut is_first = true;
    // The array is read to its end before its first wrong item is reported: it may yet turn out to be no JSON.
    let mut wrong = None;
    while scanner.next_item(b']', is_first)? {
        is_first = false;
        let kind = scanner.peek()?;
        let item = match kind {
            Kind::Number => {
                let literal = scanner.number()?;
                literal.parse().map_err(|_| literal.to_owned())
            }
            Kind::String | Kind::Bool | Kind::Null | Kind::Array | Kind::Object => {
                scanner.skip()?;
                Err(kind.go_name().to_owned())
            }
        };
        match item {
            Ok(byte) => bytes.push(byte),
            Err(item) => wrong = wrong.or(Some(item)),
        }
    }
    match wrong {
        Some(item) => Err(Malformed::Unsupported(item)),
        None => Ok(bytes.into()),
    }
}

/// Maximum depth of arrays and objects inside one another. Levels below the second are only skipped, without recursion,
/// so this bounds time and not the stack.
const DEPTH_MAX: usize = 10_000;

/// The kind of a JSON value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// `[`
    Array,
    /// `{`
    Object,
    /// `"`
    String,
    /// `-` or a digit.
    Number,
    /// `true`, `false`
    Bool,
    /// `null`
    Null,
}

impl Kind {
    /// Returns the name of this kind in error texts, which is the one in Go.
    fn go_name(self) -> &'static str {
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

/// Reads the tokens of JSON, over a text that is valid UTF-8.
///
/// Every method that reads begins where white space has been skipped, and leaves the scanner behind the token.
struct Scanner<'a> {
    text: &'a str,
    at: usize,
    /// The overhead of the statements and parameters so far.
    overhead_bytes: usize,
}

impl<'a> Scanner<'a> {
    /// Begins at the start of `text`.
    fn new(text: &'a str) -> Self {
        Self {
            text,
            at: 0,
            overhead_bytes: 0,
        }
    }

    /// Counts the overhead of a statement or parameter that is about to be read.
    fn count(&mut self, overhead_bytes: usize) -> Result<(), Malformed> {
        self.overhead_bytes += overhead_bytes;
        match self.overhead_bytes <= OVERHEAD_BYTES_MAX {
            true => Ok(()),
            false => Err(Malformed::TooMany),
        }
    }

    /// Skips white space, and returns the kind of the value that begins there.
    fn peek(&mut self) -> Result<Kind, Malformed> {
        match self.byte()? {
            b'[' => Ok(Kind::Array),
            b'{' => Ok(Kind::Object),
            b'"' => Ok(Kind::String),
            b'-' | b'0'..=b'9' => Ok(Kind::Number),
            b't' | b'f' => Ok(Kind::Bool),
            b'n' => Ok(Kind::Null),
            _ => Err(Malformed::Json),
        }
    }

    /// Reads one token: a bracket, or a whole scalar.
    fn token(&mut self) -> Result<(), Malformed> {
        match self.peek()? {
            Kind::Array | Kind::Object => self.open(),
            Kind::String => drop(self.string()?),
            Kind::Number => drop(self.number()?),
            Kind::Bool => drop(self.boolean()?),
            Kind::Null => self.word("null")?,
        }
        Ok(())
    }

    /// Steps into the array or object that begins here.
    fn open(&mut self) {
        self.at += 1;
    }

    /// Steps to the next item before `close`, over the comma; false once `close` has been read.
    fn next_item(&mut self, close: u8, is_first: bool) -> Result<bool, Malformed> {
        let byte = self.byte()?;
        if byte == close {
            self.at += 1;
            return Ok(false);
        }
        if is_first {
            return Ok(true);
        }
        if byte != b',' {
            return Err(Malformed::Json);
        }
        self.at += 1;
        // An item must follow a comma.
        if self.byte()? == close {
            Err(Malformed::Json)
        } else {
            Ok(true)
        }
    }

    /// Reads a member's name and its colon.
    fn member_name(&mut self) -> Result<Cow<'a, str>, Malformed> {
        if self.byte()? != b'"' {
            return Err(Malformed::Json);
        }
        let name = self.string()?;
        if self.byte()? != b':' {
            return Err(Malformed::Json);
        }
        self.at += 1;
        Ok(name)
    }

    /// Reads a string; borrowed when it holds no escape.
    fn string(&mut self) -> Result<Cow<'a, str>, Malformed> {
        let begin = self.at + 1;
        let (plain, at) = self.plain(begin)?;
        if self.text.as_bytes()[at] == b'"' {
            self.at = at + 1;
            return Ok(Cow::Borrowed(plain));
        }
        let mut text = plain.to_owned();
        self.at = at;
        loop {
            self.escape(&mut text)?;
            let (plain, at) = self.plain(self.at)?;
            text.push_str(plain);
            self.at = at;
            if self.text.as_bytes()[at] == b'"' {
                self.at += 1;
                return Ok(Cow::Owned(text));
            }
        }
    }

    /// Reads the literal of a number.
    fn number(&mut self) -> Result<&'a str, Malformed> {
        let begin = self.at;
        if self.ahead() == Some(b'-') {
            self.at += 1;
        }
        match self.ahead() {
            Some(b'0') => self.at += 1,
            _ => self.digits()?,
        }
        if self.ahead() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }
        if let Some(b'e' | b'E') = self.ahead() {
            self.at += 1;
            if let Some(b'+' | b'-') = self.ahead() {
                self.at += 1;
            }
            self.digits()?;
        }
        Ok(&self.text[begin..self.at])
    }

    /// Reads `true` or `false`.
    fn boolean(&mut self) -> Result<bool, Malformed> {
        let value = self.ahead() == Some(b't');
        self.word(if value { "true" } else { "false" })?;
        Ok(value)
    }

    /// Reads any value, and drops it.
    fn skip(&mut self) -> Result<(), Malformed> {
        let mut closers: Vec<u8> = Vec::new();
        loop {
            let kind = self.peek()?;
            self.token()?;
            let mut is_first = false;
            if let Kind::Array | Kind::Object = kind {
                closers.push(if kind == Kind::Array { b']' } else { b'}' });
                is_first = true;
            }
            if closers.len() > DEPTH_MAX {
                return Err(Malformed::Json);
            }
            loop {
                let Some(close) = closers.last().copied() else {
                    return Ok(());
                };
                if self.next_item(close, is_first)? {
                    if close == b'}' {
                        self.member_name()?;
                    }
                    break;
                }
                closers.pop();
                is_first = false;
            }
        }
    }

    /// Returns the text from `begin` up to a quote or a backslash, and the position of that.
    fn plain(&self, begin: usize) -> Result<(&'a str, usize), Malformed> {
        let rest = &self.text.as_bytes()[begin..];
        match rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | 0..0x20)) {
            Some(length) if rest[length] >= 0x20 => Ok((&self.text[begin..begin + length], begin + length)),
            Some(_) | None => Err(Malformed::Json),
        }
    }

    /// Reads the escape that begins here, and appends its character to `text`.
    fn escape(&mut self, text: &mut String) -> Result<(), Malformed> {
        self.at += 1;
        let byte = self.ahead().ok_or(Malformed::Json)?;
        self.at += 1;
        text.push(match byte {
            b'"' | b'\\' | b'/' => char::from(byte),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => self.unicode()?,
            _ => return Err(Malformed::Json),
        });
        Ok(())
    }

    /// Reads the four digits of `\u`, and those of a second half if this is a first; a lone half is U+FFFD.
    fn unicode(&mut self) -> Result<char, Malformed> {
        let unit = self.unit()?;
        if !(0xd800..0xdc00).contains(&unit) {
            return Ok(char::from_u32(unit).unwrap_or(char::REPLACEMENT_CHARACTER));
        }
        let behind = self.at;
        if self.text.as_bytes()[behind..].starts_with(b"\\u") {
            self.at += 2;
            let second = self.unit()?;
            if (0xdc00..0xe000).contains(&second) {
                let scalar = 0x10000 + ((unit - 0xd800) << 10) + (second - 0xdc00);
                return Ok(char::from_u32(scalar).unwrap_or(char::REPLACEMENT_CHARACTER));
            }
            self.at = behind;
        }
        Ok(char::REPLACEMENT_CHARACTER)
    }

    fn unit(&mut self) -> Result<u32, Malformed> {
        let digits = self.text.as_bytes().get(self.at..self.at + 4).ok_or(Malformed::Json)?;
        let unit = digits.iter().try_fold(0, |unit, digit| {
            let digit = char::from(*digit).to_digit(16).ok_or(Malformed::Json)?;
            Ok(unit << 4 | digit)
        })?;
        self.at += 4;
        Ok(unit)
    }

    /// Reads one or more digits.
    fn digits(&mut self) -> Result<(), Malformed> {
        let rest = &self.text.as_bytes()[self.at..];
        let count = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        self.at += count;
        if count == 0 { Err(Malformed::Json) } else { Ok(()) }
    }

    fn word(&mut self, word: &str) -> Result<(), Malformed> {
        if !self.text[self.at..].starts_with(word) {
            return Err(Malformed::Json);
        }
        self.at += word.len();
        Ok(())
    }

    /// Returns the next byte behind white space.
    fn byte(&mut self) -> Result<u8, Malformed> {
        while let Some(b' ' | b'\t' | b'\n' | b'\r') = self.ahead() {
            self.at += 1;
        }
        self.ahead().ok_or(Malformed::Json)
    }

    fn ahead(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }
}
