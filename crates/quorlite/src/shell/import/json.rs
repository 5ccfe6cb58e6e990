//! Reads the rows of JSON and JSON Lines files.

use std::collections::HashMap;
use std::io::{self, BufRead};

use serde::Deserialize as _;
use serde_json::value::RawValue;

use crate::output::export;
use crate::results::CellValue;
use crate::shell::import::field::Field;
use crate::syntax::make_names_unique;

/// Reads the next element of a JSON array into `text`, and advances `line` to the line on which the element starts.
/// Returns false at the end of the array. `text` must contain the previous element, or be empty before the first.
pub fn read_array_element(file: &mut impl BufRead, text: &mut String, line: &mut u64) -> io::Result<bool> {
    *line += text.matches('\n').count() as u64;
    let mut punctuation = Vec::new();
    while let Some(&byte) = file.fill_buf()?.first().filter(|byte| b"[,] \t\r\n".contains(byte)) {
        *line += u64::from(byte == b'\n');
        punctuation.extend(Some(byte).filter(|byte| !byte.is_ascii_whitespace()));
        file.consume(1);
    }
    match (text.is_empty(), punctuation.as_slice(), file.fill_buf()?.first()) {
        (true, b"[]", None) | (false, b"]", None) => return Ok(false),
        (true, b"[", Some(b'{')) | (false, b",", Some(b'{')) => {}
        _ => return Err(io::Error::other("expected a JSON array of objects")),
    }
    let element =
        Box::<RawValue>::deserialize(&mut serde_json::Deserializer::from_reader(file)).map_err(describe_error)?;
    element.get().clone_into(text);
    Ok(true)
}

/// Parses an object into fields in the order of `columns`, to which it appends any new keys.
pub fn parse_json_row<'t>(text: &'t str, columns: &mut Vec<String>) -> io::Result<Vec<Field<'t>>> {
    let JsonObjectMembers(mut names, values) = serde_json::from_str(text).map_err(describe_error)?;
    make_names_unique(&mut names);
    let mut members: Vec<Option<&RawValue>> = vec![None; columns.len()];
    for (name, value) in names.into_iter().zip(values) {
        if let Some(at) = columns.iter().position(|column| column.eq_ignore_ascii_case(&name)) {
            members[at] = Some(value);
        } else {
            columns.push(name);
            members.push(Some(value));
        }
    }
    let fields = members.into_iter().map(|member| {
        Ok(match member.map(RawValue::get) {
            None => Field::Missing,
            Some(json) if let Some(bytes) = parse_json_blob(json) => Field::Typed(CellValue::Blob(bytes)),
            // Nested values are stored as JSON text, which SQLite's JSON functions can read.
            Some(json) if json.starts_with(['{', '[']) => Field::Typed(CellValue::Text(json.into())),
            Some(json) => Field::Typed(CellValue::parse(json)?),
        })
    });
    fields.collect()
}

/// Removes the position from a syntax error. It is relative to the row, whose line in the file the caller adds.
fn describe_error(error: serde_json::Error) -> io::Error {
    if error.is_io() {
        return error.into();
    }
    let position = format!(" at line {} column {}", error.line(), error.column());
    io::Error::other(format!(
        "invalid JSON in this row: {}",
        error.to_string().trim_end_matches(&position)
    ))
}

/// Parses a BLOB in the format of JSON exports: an object whose only member, [`export::BLOB_KEY`], contains the bytes
/// in hexadecimal. Returns `None` for any other JSON value.
fn parse_json_blob(json: &str) -> Option<Vec<u8>> {
    if !json.starts_with('{') {
        return None;
    }
    let members: HashMap<&str, &str> = serde_json::from_str(json).ok()?;
    if members.len() != 1 {
        return None;
    }
    hex::decode(members.get(export::BLOB_KEY)?).ok()
}

/// The keys and the values of a JSON object, in their original order. A key may be repeated.
struct JsonObjectMembers<'t>(Vec<String>, Vec<&'t RawValue>);

impl<'de> serde::Deserialize<'de> for JsonObjectMembers<'de> {
    fn deserialize<D: serde::Deserializer<'de>>(json: D) -> Result<JsonObjectMembers<'de>, D::Error> {
        struct Visitor;
        impl<'de> serde::de::Visitor<'de> for Visitor {
            type Value = JsonObjectMembers<'de>;

            fn expecting(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                out.write_str("an object")
            }

            fn visit_map<A: serde::de::MapAccess<'de>>(self, mut map: A) -> Result<JsonObjectMembers<'de>, A::Error> {
                let (mut names, mut values) = (Vec::new(), Vec::new());
                while let Some((name, value)) = map.next_entry()? {
                    names.push(name);
                    values.push(value);
                }
                Ok(JsonObjectMembers(names, values))
            }
        }
        json.deserialize_map(Visitor)
    }
}
