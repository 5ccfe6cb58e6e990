//! An incremental JSON writer whose output matches rqlite's byte for byte.
//!
//! rqlite is written in Go, so this module follows Go's conventions for escapes, indentation, numbers and timestamps.
//! For example, `<` is written as `\u003c`, the double 3.0 as `3`, and 10²¹ as `1e+21`.

use std::time::{Duration, SystemTime};

use base64::Engine;
use common::utc;
use jiff::SignedDuration;
use jiff::civil::{Date, DateTime, Time};
use memory::{Exhausted, OutputBuffer, Share};
use serde_json::Value;

#[cfg(test)]
mod tests {
    mod json;
    mod number;
    mod timestamp;
}

/// Initial buffer capacity, which is enough for most responses.
const INITIAL_CAPACITY: usize = 512;

/// Writes one JSON document into a buffer that the caller may drain at any time.
///
/// The writer adds commas, indentation and escapes. The caller is responsible for nesting the calls correctly; the
/// writer does not check this.
#[derive(Debug, Default)]
pub struct JsonWriter {
    /// Bytes that have been written and not yet drained.
    pub out: OutputBuffer,
    pretty: bool,
    depth: usize,
    /// Whether the current array or object is still empty.
    is_first: bool,
    /// Whether a key was just written, so that its value follows on the same line.
    after_key: bool,
}

/// A saved position that a [`JsonWriter`] can rewind to.
#[derive(Clone, Copy, Debug)]
pub struct Mark {
    length: usize,
    depth: usize,
    is_first: bool,
}

impl JsonWriter {
    /// Creates a writer with compact or indented output.
    pub fn new(style: Pretty) -> Self {
        Self {
            out: OutputBuffer::new(Share::Results, INITIAL_CAPACITY),
            pretty: style == Pretty::Yes,
            is_first: true,
            ..Self::default()
        }
    }

    /// Creates a writer that appends a compact document to `out`.
    pub fn appending_to(out: OutputBuffer) -> Self {
        Self {
            out,
            is_first: true,
            ..Self::default()
        }
    }

    /// Begins an object.
    pub fn begin_object(&mut self) {
        self.begin_container(b'{');
    }

    /// Ends an object.
    pub fn end_object(&mut self) {
        self.end_container(b'}');
    }

    /// Begins an array.
    pub fn begin_array(&mut self) {
        self.begin_container(b'[');
    }

    /// Ends an array.
    pub fn end_array(&mut self) {
        self.end_container(b']');
    }

    /// Writes the name of an object member. The member's value must follow, e.g. `json.key("id").integer(7)`.
    pub fn key(&mut self, key: &str) -> &mut Self {
        self.write_separator();
        push_string(&mut self.out, key.as_bytes());
        self.write_colon();
        self
    }

    /// Writes a duration as a number of seconds.
    pub fn seconds(&mut self, duration: Duration) {
        self.value(|out| push_float(out, duration.as_secs_f64()));
    }

    /// Like [`Self::key`], for a key that [`push_string`] has already encoded.
    pub fn encoded_key(&mut self, key: &[u8]) {
        self.write_separator();
        self.out.extend_from_slice(key);
        self.write_colon();
    }

    /// Writes a string. Invalid UTF-8 is replaced with U+FFFD.
    pub fn string(&mut self, text: impl AsRef<[u8]>) {
        self.write_separator();
        push_string(&mut self.out, text.as_ref());
    }

    /// Writes an integer.
    pub fn integer(&mut self, value: impl itoa::Integer) {
        self.write_separator();
        self.out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
    }

    /// Writes `true` or `false`.
    pub fn boolean(&mut self, value: bool) {
        self.raw(if value { b"true" } else { b"false" });
    }

    /// Writes `null`.
    pub fn null(&mut self) {
        self.raw(b"null");
    }

    /// Writes a value that is already JSON.
    pub fn raw(&mut self, json: &[u8]) {
        self.write_separator();
        self.out.extend_from_slice(json);
    }

    /// Writes a value by calling `write`, which must append valid JSON to the buffer.
    pub fn value(&mut self, write: impl FnOnce(&mut OutputBuffer)) {
        self.write_separator();
        write(&mut self.out);
    }

    /// Writes a `serde_json` value. Object keys are written in bytewise sorted order, which is how `serde_json` stores
    /// them.
    pub fn tree(&mut self, tree: &Value) {
        match tree {
            Value::Null => self.null(),
            Value::Bool(value) => self.boolean(*value),
            Value::Number(number) => match (number.as_i64(), number.as_u64(), number.as_f64()) {
                (Some(value), _, _) => self.integer(value),
                (None, Some(value), _) => self.integer(value),
                (None, None, value) => self.value(|out| push_float(out, value.unwrap_or(0.0))),
            },
            Value::String(text) => self.string(text),
            Value::Array(items) => {
                self.begin_array();
                items.iter().for_each(|item| self.tree(item));
                self.end_array();
            }
            Value::Object(members) => {
                self.begin_object();
                for (key, value) in members {
                    self.key(key);
                    self.tree(value);
                }
                self.end_object();
            }
        }
    }

    /// Returns the current position, for [`Self::rewind`].
    pub fn mark(&self) -> Mark {
        Mark {
            length: self.out.len(),
            depth: self.depth,
            is_first: self.is_first,
        }
    }

    /// Discards everything written since `mark`. The buffer must not have been drained in the meantime.
    pub fn rewind(&mut self, mark: Mark) {
        self.out.truncate(mark.length);
        self.depth = mark.depth;
        self.is_first = mark.is_first;
        self.after_key = false;
    }

    /// Calls `write`. If its output does not fit in the memory budget, discards that output and returns an error.
    pub fn try_write<T>(&mut self, write: impl FnOnce(&mut Self) -> T) -> Result<T, Exhausted> {
        let mark = self.mark();
        self.out.begin_attempt();
        let written = write(self);
        self.out
            .end_attempt()
            .map(|()| written)
            .inspect_err(|_| self.rewind(mark))
    }

    /// Returns the bytes that separate two items of the current array: a comma, followed in indented output by a line
    /// break and the indentation.
    pub(super) fn item_separator(&self) -> Vec<u8> {
        if self.pretty {
            format!(",\n{}", "    ".repeat(self.depth)).into_bytes()
        } else {
            b",".to_vec()
        }
    }

    fn begin_container(&mut self, bracket: u8) {
        self.write_separator();
        self.out.push(bracket);
        self.depth += 1;
        self.is_first = true;
    }

    fn end_container(&mut self, bracket: u8) {
        self.depth -= 1;
        if !self.is_first {
            self.write_line_break();
        }
        self.out.push(bracket);
        self.is_first = false;
    }

    fn write_colon(&mut self) {
        self.out.extend_from_slice(if self.pretty { b": " } else { b":" });
        self.after_key = true;
    }

    /// Writes the comma and, in indented output, the line break that precede a value or key, where they are needed.
    fn write_separator(&mut self) {
        if std::mem::take(&mut self.after_key) {
            return;
        }
        if !std::mem::take(&mut self.is_first) {
            self.out.push(b',');
        }
        if self.depth > 0 {
            self.write_line_break();
        }
    }

    fn write_line_break(&mut self) {
        if self.pretty {
            self.out.push(b'\n');
            self.out.extend_repeated(4 * self.depth, b' ');
        }
    }
}

/// Whether a document is indented.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pretty {
    /// Indent with four spaces.
    Yes,
    /// Write no whitespace.
    No,
}

impl From<bool> for Pretty {
    fn from(pretty: bool) -> Self {
        if pretty { Self::Yes } else { Self::No }
    }
}

/// Returns the position of the first byte that must be escaped, or that belongs to a multibyte UTF-8 sequence.
#[inline]
fn find_special_byte(text: &[u8]) -> Option<usize> {
    let is_special = |byte: &u8| !(0x20..0x80).contains(byte) | matches!(byte, b'"' | b'\\' | b'<' | b'>' | b'&');
    // The compiler turns a test of a whole block into vector instructions, but not a loop that can end at any byte.
    let is_plain = |block: &&[u8; 16]| block.iter().fold(0, |found, byte| found | u8::from(is_special(byte))) == 0;
    let skipped = text.as_chunks().0.iter().take_while(is_plain).count() * 16;
    text[skipped..].iter().position(is_special).map(|at| skipped + at)
}

/// Appends `bytes` as a base64-encoded JSON string.
pub fn push_base64(out: &mut OutputBuffer, engine: &impl Engine, bytes: &[u8]) {
    out.push(b'"');
    push_unquoted_base64(out, engine, bytes);
    out.push(b'"');
}

pub(super) fn push_unquoted_base64(out: &mut OutputBuffer, engine: &impl Engine, bytes: &[u8]) {
    let begin = out.len();
    // The slice is large enough for padded base64. Encoding therefore fails only if the buffer ran out of memory after
    // `OutputBuffer::begin_attempt`, in which case the output is discarded anyway.
    let written = engine.encode_slice(bytes, out.extend_repeated(bytes.len().div_ceil(3) * 4, 0));
    out.truncate(begin + written.unwrap_or(0));
}

/// Appends `text` as a JSON string, quotes included.
pub fn push_string(out: &mut OutputBuffer, text: &[u8]) {
    out.push(b'"');
    push_unquoted_string(out, text);
    out.push(b'"');
}

#[inline]
pub(super) fn push_unquoted_string(out: &mut OutputBuffer, text: &[u8]) {
    let mut rest = text;
    while !out.has_failed()
        && let Some(at) = find_special_byte(rest)
    {
        let (plain, special) = rest.split_at(at);
        out.extend_from_slice(plain);
        rest = match special[0] {
            byte if byte < 0x80 => {
                push_escape(out, byte);
                &special[1..]
            }
            _ => push_non_ascii(out, special),
        };
    }
    out.extend_from_slice(rest);
}

fn push_escape(out: &mut OutputBuffer, byte: u8) {
    const HEX: &[u8; 16] = b"0123456789abcdef";
    let short = match byte {
        b'"' | b'\\' => byte,
        0x08 => b'b',
        0x0c => b'f',
        b'\n' => b'n',
        b'\r' => b'r',
        b'\t' => b't',
        _ => {
            out.extend_from_slice(b"\\u00");
            out.extend_from_slice(&[HEX[usize::from(byte >> 4)], HEX[usize::from(byte & 15)]]);
            return;
        }
    };
    out.extend_from_slice(&[b'\\', short]);
}

/// Appends the non-ASCII bytes at the start of `text`, replacing each invalid UTF-8 byte with `\ufffd`. Returns the
/// rest of `text`.
fn push_non_ascii<'a>(out: &mut OutputBuffer, text: &'a [u8]) -> &'a [u8] {
    let end = text.iter().position(|byte| *byte < 0x80).unwrap_or(text.len());
    let (run, rest) = text.split_at(end);
    for chunk in run.utf8_chunks() {
        push_valid_utf8(out, chunk.valid());
        for _ in chunk.invalid() {
            out.extend_from_slice(b"\\ufffd");
        }
    }
    rest
}

/// Appends `text`, escaping U+2028 and U+2029, which are not safe in JavaScript source.
fn push_valid_utf8(out: &mut OutputBuffer, text: &str) {
    let mut rest = text;
    while let Some(at) = rest.find(['\u{2028}', '\u{2029}']) {
        out.extend_from_slice(&rest.as_bytes()[..at]);
        out.extend_from_slice(if rest[at..].starts_with('\u{2028}') {
            b"\\u2028"
        } else {
            b"\\u2029"
        });
        rest = &rest[at + '\u{2028}'.len_utf8()..];
    }
    out.extend_from_slice(rest.as_bytes());
}

/// Doubles of at least this magnitude are written with an exponent.
const FIXED_NOTATION_LIMIT: f64 = 1e21;

/// Nonzero doubles below this magnitude are written with an exponent.
const FIXED_NOTATION_MIN: f64 = 1e-6;

/// Appends a double in Go's format: the shortest digits that round-trip, no trailing `.0`, and an exponent only for very
/// large or very small values. JSON has no infinity, so that is a string. SQLite has no NaN.
pub fn push_float(out: &mut OutputBuffer, value: f64) {
    if !value.is_finite() {
        return push_string(out, if value < 0.0 { b"-Infinity" } else { b"Infinity" });
    }
    let mut buffer = zmij::Buffer::new();
    let text = buffer.format_finite(value);
    if let Some(whole) = text.strip_suffix(".0") {
        out.extend_from_slice(whole.as_bytes());
        return;
    }
    let magnitude = value.abs();
    let has_exponent = text.contains('e');
    if !has_exponent && (FIXED_NOTATION_MIN..FIXED_NOTATION_LIMIT).contains(&magnitude) {
        out.extend_from_slice(text.as_bytes());
        return;
    }
    // Slow path: the `zmij` crate switches to exponent notation at different thresholds than Go, so reformat its
    // digits.
    let text = match text.strip_prefix('-') {
        Some(rest) => {
            out.push(b'-');
            rest
        }
        None => text,
    };
    let (digits, point) = significant_digits(text);
    if (FIXED_NOTATION_MIN..FIXED_NOTATION_LIMIT).contains(&magnitude) {
        push_fixed_notation(out, &digits, point);
    } else {
        push_exponent_notation(out, &digits, point);
    }
}

/// Returns the significant digits of a positive decimal number and the position of the decimal point relative to the
/// first of them. For example, `12.5` yields `125` and 2, and `0.03` yields `3` and -1.
fn significant_digits(text: &str) -> (Vec<u8>, i32) {
    let (mantissa, exponent) = text.split_once('e').unwrap_or((text, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = [whole.as_bytes(), fraction.as_bytes()].concat();
    let leading = all.iter().take_while(|digit| **digit == b'0').count();
    let trailing = all[leading..].iter().rev().take_while(|digit| **digit == b'0').count();
    let digits = all[leading..all.len() - trailing].to_vec();
    let point = whole.len() as i32 - leading as i32 + exponent;
    (digits, point)
}

fn push_fixed_notation(out: &mut OutputBuffer, digits: &[u8], point: i32) {
    match usize::try_from(point) {
        Ok(point) if point >= digits.len() => {
            out.extend_from_slice(digits);
            out.extend_repeated(point - digits.len(), b'0');
        }
        Ok(point) if point > 0 => {
            out.extend_from_slice(&digits[..point]);
            out.push(b'.');
            out.extend_from_slice(&digits[point..]);
        }
        Ok(_) | Err(_) => {
            out.extend_from_slice(b"0.");
            out.extend_repeated(point.unsigned_abs() as usize, b'0');
            out.extend_from_slice(digits);
        }
    }
}

fn push_exponent_notation(out: &mut OutputBuffer, digits: &[u8], point: i32) {
    out.push(digits[0]);
    if digits.len() > 1 {
        out.push(b'.');
        out.extend_from_slice(&digits[1..]);
    }
    let exponent = point - 1;
    out.extend_from_slice(if exponent < 0 { b"e-" } else { b"e+" });
    out.extend_from_slice(itoa::Buffer::new().format(exponent.unsigned_abs()).as_bytes());
}

/// Go's zero time, with which rqlite reports that something has never happened.
pub const ZERO_TIME: &str = "0001-01-01T00:00:00Z";

/// The largest magnitude at which an integer timestamp is interpreted as seconds. Larger values are interpreted as
/// milliseconds.
const TIMESTAMP_SECONDS_MAX: u64 = 1_000_000_000_000;

/// Formats an integer from a `date`, `datetime` or `timestamp` column as RFC 3339. The integer counts seconds since the
/// Unix epoch, or milliseconds if its magnitude exceeds `TIMESTAMP_SECONDS_MAX`. Returns `None` if the year does not have
/// four digits.
pub fn format_integer_timestamp(value: i64) -> Option<String> {
    let since_epoch = if value.unsigned_abs() > TIMESTAMP_SECONDS_MAX {
        SignedDuration::from_millis(value)
    } else {
        SignedDuration::from_secs(value)
    };
    let time = utc::from_duration(since_epoch).filter(|time| time.year() >= 0);
    Some(format_rfc3339(time?, "Z"))
}

/// Formats a system time as RFC 3339, with nanosecond precision.
pub fn format_time(time: SystemTime) -> String {
    format_rfc3339(utc::from_system_time(time), "Z")
}

/// Converts text from a `date`, `datetime` or `timestamp` column to RFC 3339, as Go's `time` package would. Accepts the
/// formats that are commonly used with SQLite, and returns `None` for any other text.
pub fn format_text_timestamp(text: &[u8]) -> Option<String> {
    let text = text.strip_suffix(b"Z").unwrap_or(text);
    let parsed = TimeParser(text).read_timestamp();
    parsed.map(|(time, zone)| format_rfc3339(time, zone))
}

/// Formats a time like Go's `RFC3339Nano`, which omits the trailing zeros of the fraction. `zone` is `Z` or an offset.
fn format_rfc3339(time: DateTime, zone: &str) -> String {
    format!("{time}{zone}")
}

/// A parser for timestamps, which contains the text that has not been read yet. The `jiff` crate's parser is not used
/// because it does not accept the same formats as Go's parser, e.g. for one-digit months.
struct TimeParser<'a>(&'a [u8]);

impl<'a> TimeParser<'a> {
    /// Reads all of the text. Returns the local time and its zone, which is `Z` or an offset such as `+01:00`.
    fn read_timestamp(&mut self) -> Option<(DateTime, &'a str)> {
        let year = self.read_number(4)?.try_into().ok()?;
        let month = self.skip_separator(b"-")?.read_number(2)?.try_into().ok()?;
        let day = self.skip_separator(b"-")?.read_number(2)?.try_into().ok()?;
        let date = Date::new(year, month, day).ok()?;
        if self.0.is_empty() {
            return Some((date.into(), "Z"));
        }
        let hour = self.skip_separator(b" T")?.read_hour()?;
        let minute = self.skip_separator(b":")?.read_number(2)?;
        let second = match self.0 {
            [] => 0,
            _ => self.skip_separator(b":")?.read_number(2)?,
        };
        let [hour, minute, second] = [hour, minute, second].map(|number| i8::try_from(number).unwrap_or(i8::MAX));
        let time = date.to_datetime(Time::new(hour, minute, second, self.read_fraction().cast_signed()).ok()?);
        if matches!(self.0, b"" | b"+00:00" | b"-00:00") {
            return Some((time, "Z"));
        }
        let zone = std::str::from_utf8(self.0).ok()?;
        let hours = self.skip_separator(b"+-")?.read_number(2)?;
        let minutes = self.skip_separator(b":")?.read_number(2)?;
        (hours < 24 && minutes < 60 && self.0.is_empty()).then_some((time, zone))
    }

    /// Reads exactly `width` digits.
    fn read_number(&mut self, width: usize) -> Option<u32> {
        let (digits, rest) = self.0.split_at_checked(width)?;
        let value = digits.iter().try_fold(0, |value, byte| {
            byte.is_ascii_digit().then(|| value * 10 + u32::from(byte - b'0'))
        })?;
        self.0 = rest;
        Some(value)
    }

    /// Reads one or two digits.
    fn read_hour(&mut self) -> Option<u32> {
        self.read_number(2).or_else(|| self.read_number(1))
    }

    /// Consumes the next byte, which must be one of `separators`.
    fn skip_separator(&mut self, separators: &[u8]) -> Option<&mut TimeParser<'a>> {
        let (first, rest) = self.0.split_first()?;
        self.0 = rest;
        separators.contains(first).then_some(self)
    }

    /// Reads an optional fractional second and returns it in nanoseconds. Digits after the ninth are ignored.
    fn read_fraction(&mut self) -> u32 {
        let [b'.' | b',', tail @ ..] = self.0 else {
            return 0;
        };
        let count = tail.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if count == 0 {
            return 0;
        }
        let (digits, rest) = tail.split_at(count);
        self.0 = rest;
        (0..9).fold(0, |value, at| {
            value * 10 + digits.get(at).map_or(0, |digit| u32::from(digit - b'0'))
        })
    }
}
