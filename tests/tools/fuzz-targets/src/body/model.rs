//! A slow but simple reference parser for request bodies. It relies on serde_json to validate JSON and decode strings.

use http_api::json::reader::ParseError;
use protocol::request::{Parameter, RowCondition, Statement, Value};
use serde::de::{Deserialize, Deserializer, Error, IgnoredAny, Visitor};

/// The JSON nesting depth that the production parser must support. That parser may reject input that is nested more
/// deeply.
const SUPPORTED_NESTING_DEPTH: usize = 10_000;

type ParseResult<T> = Result<T, ParseError>;

/// Parses the statements in `text`. Returns `None` if `text` is not exactly one JSON value, or might exceed
/// [`SUPPORTED_NESTING_DEPTH`]. In that case, the parser under test must return an error, but any error is accepted.
pub fn parse_statements(text: &str) -> Option<ParseResult<Vec<Statement>>> {
    serde_json::from_str::<IgnoredAny>(text).ok()?;
    let (document, _) = split_first_value(text)?;
    let depth_upper_bound = document.bytes().filter(|byte| matches!(byte, b'[' | b'{')).count();
    if depth_upper_bound > SUPPORTED_NESTING_DEPTH {
        return None;
    }
    Some(parse_statement_list(document))
}

fn parse_statement_list(document: &str) -> ParseResult<Vec<Statement>> {
    if document == "null" {
        return Err(ParseError::Empty);
    }
    if !document.starts_with('[') {
        return Err(ParseError::Shape);
    }
    let items = split_array(document);
    if items.is_empty() {
        return Err(ParseError::Empty);
    }
    items.into_iter().map(parse_statement).collect()
}

fn parse_statement(item: &str) -> ParseResult<Statement> {
    if item.starts_with('"') {
        return Ok(Statement::new(decode_string(item)));
    }
    if item.starts_with('{') {
        return parse_object_statement(item);
    }
    if !item.starts_with('[') {
        return Err(ParseError::Shape);
    }
    let items = split_array(item);
    let Some((sql, values)) = items.split_first().filter(|(sql, _)| sql.starts_with('"')) else {
        return Err(ParseError::Shape);
    };
    let mut statement = Statement::new(decode_string(sql));
    statement.parameters = parse_parameters(values)?;
    Ok(statement)
}

/// Parses a statement of the form `{"sql": …, "params": …, "rows": …}`.
fn parse_object_statement(object: &str) -> ParseResult<Statement> {
    let mut sql = None;
    let mut statement = Statement::default();
    for (name, item) in split_object(object) {
        match (decode_string(name).as_str(), item.as_bytes()[0]) {
            ("sql", b'"') => sql = Some(decode_string(item)),
            ("params", b'{') => statement.parameters.extend(parse_named_parameters(item)?),
            ("params", b'[') => statement.parameters.extend(parse_parameters(&split_array(item))?),
            (name @ ("rows" | "min_rows"), _) if statement.condition.is_none() => {
                let min = item.parse().map_err(|_| ParseError::Object)?;
                let max = (name == "rows").then_some(min);
                statement.condition = Some(RowCondition { min, max });
            }
            _ => return Err(ParseError::Object),
        }
    }
    statement.sql = sql.ok_or(ParseError::Object)?;
    Ok(statement)
}

/// Parses positional parameters and objects of named parameters.
fn parse_parameters(items: &[&str]) -> ParseResult<Vec<Parameter>> {
    let mut parameters = Vec::new();
    for item in items {
        if item.starts_with('{') {
            parameters.extend(parse_named_parameters(item)?);
        } else {
            parameters.push(Parameter::positional(parse_value(item)?));
        }
    }
    Ok(parameters)
}

/// Parses named parameters. If a name appears twice, the last value wins.
fn parse_named_parameters(object: &str) -> ParseResult<Vec<Parameter>> {
    let mut parameters: Vec<Parameter> = Vec::new();
    for (name, item) in split_object(object) {
        let value = parse_value(item)?;
        let parameter = Parameter::named(decode_string(name), value);
        parameters.retain(|earlier| earlier.name != parameter.name);
        parameters.push(parameter);
    }
    Ok(parameters)
}

fn parse_value(item: &str) -> ParseResult<Option<Value>> {
    Ok(Some(match item.as_bytes()[0] {
        b'n' => return Ok(None),
        b't' => Value::Integer(1),
        b'f' => Value::Integer(0),
        b'"' => parse_text_or_hex_blob(decode_string(item)),
        b'[' => Value::Blob(parse_byte_array(item)?.into()),
        b'{' => return Err(ParseError::Unsupported("map[string]interface {}".to_owned())),
        _ => parse_number(item)?,
    }))
}

fn parse_number(literal: &str) -> ParseResult<Value> {
    if !literal.contains(['.', 'e', 'E'])
        && let Ok(value) = literal.parse()
    {
        return Ok(Value::Integer(value));
    }
    let value: f64 = literal.parse().unwrap_or(f64::NAN);
    if value.is_finite() {
        Ok(Value::Real(value))
    } else {
        Err(ParseError::Number(literal.to_owned()))
    }
}

fn parse_text_or_hex_blob(text: String) -> Value {
    let trimmed = text.trim().as_bytes();
    if let [b'x' | b'X', b'\'', digits @ .., b'\''] = trimmed
        && digits.len() % 2 == 0
        && digits.iter().all(u8::is_ascii_hexdigit)
    {
        let digits = String::from_utf8_lossy(digits);
        let pairs = (0..digits.len()).step_by(2).map(|at| &digits[at..at + 2]);
        let bytes: Vec<u8> = pairs.map(|pair| u8::from_str_radix(pair, 16).unwrap_or(0)).collect();
        return Value::Blob(bytes.into());
    }
    Value::Text(text)
}

fn parse_byte_array(array: &str) -> ParseResult<Vec<u8>> {
    let byte = |item: &str| {
        item.parse().map_err(|_| {
            let name = match item.as_bytes()[0] {
                b'"' => "string",
                b't' | b'f' => "bool",
                b'n' => "<nil>",
                b'[' => "[]interface {}",
                b'{' => "map[string]interface {}",
                _ => item,
            };
            ParseError::Unsupported(name.to_owned())
        })
    };
    split_array(array).into_iter().map(byte).collect()
}

/// Splits a valid JSON array into its elements.
fn split_array(array: &str) -> Vec<&str> {
    let mut items = Vec::new();
    let mut rest = array[1..].trim_start();
    while !rest.starts_with(']') {
        let (item, tail) = split_first_valid_value(rest.strip_prefix(',').unwrap_or(rest));
        items.push(item);
        rest = tail;
    }
    items
}

/// Splits a valid JSON object into its keys and values.
fn split_object(object: &str) -> Vec<(&str, &str)> {
    let mut members = Vec::new();
    let mut rest = object[1..].trim_start();
    while !rest.starts_with('}') {
        let (name, tail) = split_first_valid_value(rest.strip_prefix(',').unwrap_or(rest));
        let (item, tail) = split_first_valid_value(tail.strip_prefix(':').unwrap_or(tail));
        members.push((name, item));
        rest = tail;
    }
    members
}

fn split_first_valid_value(text: &str) -> (&str, &str) {
    split_first_value(text)
        .unwrap_or_else(|| panic!("serde_json accepted the document but rejected a part of it: {text}"))
}

/// Splits `text` into its first JSON value and the rest, without leading whitespace. Returns `None` for invalid JSON.
fn split_first_value(text: &str) -> Option<(&str, &str)> {
    let text = text.trim_start_matches([' ', '\t', '\r', '\n']);
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    let (value, rest) = text.split_at(values.byte_offset());
    Some((value, rest.trim_start_matches([' ', '\t', '\r', '\n'])))
}

/// Decodes a string literal, replacing unpaired surrogates with U+FFFD.
fn decode_string(literal: &str) -> String {
    let Wtf8String(bytes) = serde_json::from_str(literal).unwrap_or_else(|error| panic!("{literal}: {error}"));
    let mut text = String::new();
    let mut rest = bytes.as_slice();
    // serde_json encodes an unpaired surrogate as three bytes, as if it were a valid code point (WTF-8).
    while let Some(at) = rest
        .windows(3)
        .position(|three| matches!(three, [0xed, 0xa0..=0xbf, _]))
    {
        text.push_str(&String::from_utf8_lossy(&rest[..at]));
        text.push(char::REPLACEMENT_CHARACTER);
        rest = &rest[at + 3..];
    }
    text.push_str(&String::from_utf8_lossy(rest));
    text
}

/// A string that may contain unpaired surrogates.
struct Wtf8String(Vec<u8>);

impl<'de> Deserialize<'de> for Wtf8String {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct BytesVisitor;
        impl Visitor<'_> for BytesVisitor {
            type Value = Wtf8String;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("a string")
            }

            fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Wtf8String, E> {
                Ok(Wtf8String(bytes.to_vec()))
            }
        }
        deserializer.deserialize_bytes(BytesVisitor)
    }
}
