//! Writes JSON piece by piece, in the texts of the specification: Go's escapes, indentation, numbers and times.

use std::time::{Duration, SystemTime};

use base64::Engine;
use command::rows::CellRef;
use serde_json::Value;

#[cfg(test)]
mod tests {
    mod json;
    mod number;
    mod timestamp;
}

/// Room that a document begins with: most answers fit, and grow no further.
const CAPACITY: usize = 512;

/// Writes one JSON document into a buffer that its owner may drain at any time.
///
/// Adds commas, indentation and escapes. It does not check that calls nest; its callers are few and tested.
#[derive(Debug, Default)]
pub struct Writer {
    /// Bytes that have been written and not yet drained.
    pub out: Vec<u8>,
    pretty: bool,
    depth: usize,
    /// Set while the current container has no item.
    is_first: bool,
    /// Set after a key, whose value comes next on the same line.
    after_key: bool,
}

/// A position of a [`Writer`], to return to.
#[derive(Clone, Copy, Debug)]
pub struct Mark {
    length: usize,
    depth: usize,
    is_first: bool,
}

impl Writer {
    /// Creates a writer that indents by four blanks, or writes compactly.
    pub fn new(style: Pretty) -> Self {
        Self {
            out: Vec::with_capacity(CAPACITY),
            pretty: style == Pretty::Yes,
            is_first: true,
            ..Self::default()
        }
    }

    /// Creates a writer that appends a compact document to `out`.
    pub fn appending_to(out: Vec<u8>) -> Self {
        Self {
            out,
            is_first: true,
            ..Self::default()
        }
    }

    /// Begins an object.
    pub fn begin_object(&mut self) {
        self.begin(b'{');
    }

    /// Ends an object.
    pub fn end_object(&mut self) {
        self.end(b'}');
    }

    /// Begins an array.
    pub fn begin_array(&mut self) {
        self.begin(b'[');
    }

    /// Ends an array.
    pub fn end_array(&mut self) {
        self.end(b']');
    }

    /// Writes an object's next key.
    pub fn key(&mut self, key: &str) {
        self.separate();
        push_string(&mut self.out, key.as_bytes());
        self.colon();
    }

    /// Writes an object's next key, like [`Self::key`], from JSON that [`push_string`] has already rendered.
    pub fn rendered_key(&mut self, key: &[u8]) {
        self.separate();
        self.out.extend_from_slice(key);
        self.colon();
    }

    /// Writes a string; bytes that are no UTF-8 become U+FFFD.
    pub fn string(&mut self, text: impl AsRef<[u8]>) {
        self.separate();
        push_string(&mut self.out, text.as_ref());
    }

    /// Writes an integer.
    pub fn integer(&mut self, value: impl itoa::Integer) {
        self.separate();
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
        self.separate();
        self.out.extend_from_slice(json);
    }

    /// Writes a value that `write` appends as JSON.
    pub fn value(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        self.separate();
        write(&mut self.out);
    }

    /// Writes a whole tree. Keys have their order in the map, which is that of bytes.
    pub fn tree(&mut self, tree: &Value) {
        match tree {
            Value::Null => self.null(),
            Value::Bool(value) => self.boolean(*value),
            Value::Number(number) => match (number.as_i64(), number.as_u64(), number.as_f64()) {
                (Some(value), _, _) => self.integer(value),
                (None, Some(value), _) => self.integer(value),
                (None, None, value) => self.value(|out| push(out, value.unwrap_or(0.0))),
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

    /// Takes back everything since `mark`, none of which may have been drained.
    pub fn rewind(&mut self, mark: Mark) {
        self.out.truncate(mark.length);
        self.depth = mark.depth;
        self.is_first = mark.is_first;
        self.after_key = false;
    }

    fn begin(&mut self, bracket: u8) {
        self.separate();
        self.out.push(bracket);
        self.depth += 1;
        self.is_first = true;
    }

    fn end(&mut self, bracket: u8) {
        self.depth -= 1;
        if !self.is_first {
            self.break_line();
        }
        self.out.push(bracket);
        self.is_first = false;
    }

    fn colon(&mut self) {
        self.out.extend_from_slice(if self.pretty { b": " } else { b":" });
        self.after_key = true;
    }

    /// Writes the comma and the line break that belong before a value or a key.
    fn separate(&mut self) {
        if std::mem::take(&mut self.after_key) {
            return;
        }
        if !std::mem::take(&mut self.is_first) {
            self.out.push(b',');
        }
        if self.depth > 0 {
            self.break_line();
        }
    }

    fn break_line(&mut self) {
        if self.pretty {
            self.out.push(b'\n');
            self.out.resize(self.out.len() + 4 * self.depth, b' ');
        }
    }
}

/// The indentation of a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pretty {
    /// By four blanks.
    Yes,
    /// No white space at all.
    No,
}

impl From<bool> for Pretty {
    fn from(pretty: bool) -> Self {
        if pretty { Self::Yes } else { Self::No }
    }
}

/// The treatment that each byte needs: 0 = none, 1 = an escape, 2 = a look at the bytes around it.
static ESCAPES: [u8; 256] = {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < 0x20 {
        table[byte] = 1;
        byte += 1;
    }
    table[b'"' as usize] = 1;
    table[b'\\' as usize] = 1;
    table[b'<' as usize] = 1;
    table[b'>' as usize] = 1;
    table[b'&' as usize] = 1;
    let mut byte = 0x80;
    while byte < 0x100 {
        table[byte] = 2;
        byte += 1;
    }
    table
};

/// Returns the bytes that [`push_string`] appends at most for `text`.
pub fn string_bytes_max(text: &[u8]) -> usize {
    // The longest escapes are `\u0000` for one byte, `\u2028` for three, and `\ufffd` for one that is no UTF-8.
    let wide = if str::from_utf8(text).is_ok() { 2 } else { 6 };
    let bytes = text
        .iter()
        .map(|byte| [1, 6, wide][usize::from(ESCAPES[usize::from(*byte)])]);
    bytes.sum::<usize>() + 2
}

/// Returns the bytes that a value takes at most in JSON: a text as a string, a BLOB in base64. Includes room for the signs,
/// indentation and tags around it.
pub fn value_bytes_max(cell: CellRef<'_>) -> usize {
    const AROUND_BYTES: usize = 64;
    AROUND_BYTES
        + match cell {
            CellRef::Null | CellRef::Integer(_) | CellRef::Real(_) => 0,
            CellRef::Text(text) => string_bytes_max(text),
            CellRef::Blob(bytes) => bytes.len().div_ceil(3) * 4,
        }
}

/// Appends `bytes` as a JSON string in base64.
pub fn push_base64(out: &mut Vec<u8>, engine: &impl Engine, bytes: &[u8]) {
    out.push(b'"');
    let begin = out.len();
    out.resize(begin + bytes.len().div_ceil(3) * 4, 0);
    // The room is what padded base64 takes, so this cannot fail.
    let written = engine.encode_slice(bytes, &mut out[begin..]).unwrap_or(0);
    out.truncate(begin + written);
    out.push(b'"');
}

/// Appends `text` as a JSON string, quotes included.
pub fn push_string(out: &mut Vec<u8>, text: &[u8]) {
    out.reserve(text.len() + 2);
    out.push(b'"');
    let mut rest = text;
    while let Some(at) = rest.iter().position(|byte| ESCAPES[usize::from(*byte)] != 0) {
        let (plain, special) = rest.split_at(at);
        out.extend_from_slice(plain);
        rest = match special[0] {
            byte if byte < 0x80 => {
                push_escape(out, byte);
                &special[1..]
            }
            _ => push_wide(out, special),
        };
    }
    out.extend_from_slice(rest);
    out.push(b'"');
}

fn push_escape(out: &mut Vec<u8>, byte: u8) {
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

/// Appends a run of bytes from 0x80 up, and returns the text behind it.
fn push_wide<'a>(out: &mut Vec<u8>, text: &'a [u8]) -> &'a [u8] {
    let end = text.iter().position(|byte| *byte < 0x80).unwrap_or(text.len());
    let (run, rest) = text.split_at(end);
    for chunk in run.utf8_chunks() {
        push_valid(out, chunk.valid());
        for _ in chunk.invalid() {
            out.extend_from_slice(b"\\ufffd");
        }
    }
    rest
}

/// Appends `text`, and escapes U+2028 and U+2029 in it, which no script may see bare.
fn push_valid(out: &mut Vec<u8>, text: &str) {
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

/// Doubles from here up are written with an exponent.
const EXPONENT_FROM: f64 = 1e21;

/// Doubles below this are written with an exponent.
const EXPONENT_BELOW: f64 = 1e-6;

/// Appends a finite double in Go's form: the shortest digits that read back, no forced fraction, exponents only at the
/// far ends.
pub fn push(out: &mut Vec<u8>, value: f64) {
    let mut buffer = zmij::Buffer::new();
    let text = buffer.format_finite(value);
    if let Some(whole) = text.strip_suffix(".0") {
        out.extend_from_slice(whole.as_bytes());
        return;
    }
    let magnitude = value.abs();
    let has_exponent = text.contains('e');
    if !has_exponent && (EXPONENT_BELOW..EXPONENT_FROM).contains(&magnitude) {
        out.extend_from_slice(text.as_bytes());
        return;
    }
    let text = match text.strip_prefix('-') {
        Some(rest) => {
            out.push(b'-');
            rest
        }
        None => text,
    };
    let (digits, point) = digits(text);
    if (EXPONENT_BELOW..EXPONENT_FROM).contains(&magnitude) {
        push_fixed(out, &digits, point);
    } else {
        push_exponent(out, &digits, point);
    }
}

/// Converts a duration to seconds.
pub fn seconds(duration: Duration) -> f64 {
    duration.as_secs() as f64 + f64::from(duration.subsec_nanos()) / 1e9
}

/// Returns the significant digits of a positive decimal, and the position of its point: `0.d₁d₂… × 10^point`.
fn digits(text: &str) -> (Vec<u8>, i32) {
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

fn push_fixed(out: &mut Vec<u8>, digits: &[u8], point: i32) {
    match usize::try_from(point) {
        Ok(point) if point >= digits.len() => {
            out.extend_from_slice(digits);
            out.resize(out.len() + point - digits.len(), b'0');
        }
        Ok(point) if point > 0 => {
            out.extend_from_slice(&digits[..point]);
            out.push(b'.');
            out.extend_from_slice(&digits[point..]);
        }
        Ok(_) | Err(_) => {
            out.extend_from_slice(b"0.");
            out.resize(out.len() + point.unsigned_abs() as usize, b'0');
            out.extend_from_slice(digits);
        }
    }
}

fn push_exponent(out: &mut Vec<u8>, digits: &[u8], point: i32) {
    out.push(digits[0]);
    if digits.len() > 1 {
        out.push(b'.');
        out.extend_from_slice(&digits[1..]);
    }
    let exponent = point - 1;
    out.extend_from_slice(if exponent < 0 { b"e-" } else { b"e+" });
    out.extend_from_slice(itoa::Buffer::new().format(exponent.unsigned_abs()).as_bytes());
}

/// The time that stands for an unreadable text.
pub const NEVER: &str = "0001-01-01T00:00:00Z";

/// Integers of a greater magnitude count milliseconds, others seconds.
const SECONDS_MAX: u64 = 1_000_000_000_000;

const SECONDS_PER_DAY: i64 = 86_400;

/// A time outside of the years that RFC 3339 can write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Time.MarshalText: year outside of range [0,9999]")]
pub struct OutOfRange;

/// Formats the integer of a `date`, `datetime` or `timestamp` column: seconds or milliseconds since 1970.
///
/// # Errors
///
/// [`OutOfRange`].
pub fn time_from_integer(value: i64) -> Result<String, OutOfRange> {
    let (seconds, nanoseconds) = if value.unsigned_abs() > SECONDS_MAX {
        (value.div_euclid(1000), value.rem_euclid(1000) as u32 * 1_000_000)
    } else {
        (value, 0)
    };
    Ok(moment(seconds, nanoseconds)?.text())
}

/// Formats a time of this machine's clock, to the nanosecond.
pub fn time_text(time: SystemTime) -> String {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let seconds = i64::try_from(since.as_secs()).unwrap_or(i64::MAX);
    moment(seconds, since.subsec_nanos()).map_or_else(|_| NEVER.to_owned(), |moment| moment.text())
}

/// Formats the text of a `date`, `datetime` or `timestamp` column as Go's `time` package would. Reads the forms that
/// SQLite's users write; any other text becomes [`NEVER`].
pub fn time_from_text(text: &[u8]) -> String {
    let text = text.strip_suffix(b"Z").unwrap_or(text);
    Moment::read(text).map_or_else(|| NEVER.to_owned(), |moment| moment.text())
}

fn moment(seconds: i64, nanosecond: u32) -> Result<Moment, OutOfRange> {
    let (year, month, day) = civil_of(seconds.div_euclid(SECONDS_PER_DAY));
    if !(0..=9999).contains(&year) {
        return Err(OutOfRange);
    }
    let of_day = seconds.rem_euclid(SECONDS_PER_DAY) as u32;
    Ok(Moment {
        year: year as u32,
        month,
        day,
        hour: of_day / 3600,
        minute: of_day / 60 % 60,
        second: of_day % 60,
        nanosecond,
        zone: Zone::Utc,
    })
}

/// A date and time, with its zone.
struct Moment {
    year: u32,
    month: u32,
    day: u32,
    hour: u32,
    minute: u32,
    second: u32,
    nanosecond: u32,
    zone: Zone,
}

enum Zone {
    Utc,
    Offset { sign: u8, hour: u32, minute: u32 },
}

impl Moment {
    fn read(text: &[u8]) -> Option<Self> {
        let mut rest = Rest(text);
        let mut moment = Self {
            year: rest.number(4)?,
            month: rest.after(b"-")?.number(2)?,
            day: rest.after(b"-")?.number(2)?,
            hour: 0,
            minute: 0,
            second: 0,
            nanosecond: 0,
            zone: Zone::Utc,
        };
        if !rest.0.is_empty() {
            moment.read_time(rest.after(b" T")?)?;
        }
        (rest.0.is_empty() && moment.is_valid()).then_some(moment)
    }

    fn read_time(&mut self, rest: &mut Rest<'_>) -> Option<()> {
        self.hour = rest.hour()?;
        self.minute = rest.after(b":")?.number(2)?;
        if rest.0.is_empty() {
            return Some(());
        }
        self.second = rest.after(b":")?.number(2)?;
        self.nanosecond = rest.fraction();
        if let [sign @ (b'+' | b'-'), tail @ ..] = rest.0 {
            *rest = Rest(tail);
            let (hour, minute) = (rest.number(2)?, rest.after(b":")?.number(2)?);
            let is_utc = hour == 0 && minute == 0;
            self.zone = if is_utc {
                Zone::Utc
            } else {
                Zone::Offset {
                    sign: *sign,
                    hour,
                    minute,
                }
            };
        }
        Some(())
    }

    fn is_valid(&self) -> bool {
        let zone_ok = match self.zone {
            Zone::Utc => true,
            Zone::Offset { hour, minute, .. } => hour < 24 && minute < 60,
        };
        (1..=12).contains(&self.month)
            && (1..=days_in(self.year, self.month)).contains(&self.day)
            && self.hour < 24
            && self.minute < 60
            && self.second < 60
            && zone_ok
    }

    fn text(&self) -> String {
        let mut text = format!(
            "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}",
            self.year, self.month, self.day, self.hour, self.minute, self.second
        );
        if self.nanosecond > 0 {
            let digits = format!("{:09}", self.nanosecond);
            text.push('.');
            text.push_str(digits.trim_end_matches('0'));
        }
        match self.zone {
            Zone::Utc => text.push('Z'),
            Zone::Offset { sign, hour, minute } => {
                text.push(char::from(sign));
                text.push_str(&format!("{hour:02}:{minute:02}"));
            }
        }
        text
    }
}

/// The part of a text that is still to be read.
struct Rest<'a>(&'a [u8]);

impl<'a> Rest<'a> {
    /// Reads exactly `width` digits.
    fn number(&mut self, width: usize) -> Option<u32> {
        let (digits, rest) = self.0.split_at_checked(width)?;
        let value = digits.iter().try_fold(0, |value, byte| {
            byte.is_ascii_digit().then(|| value * 10 + u32::from(byte - b'0'))
        })?;
        self.0 = rest;
        Some(value)
    }

    /// Reads one or two digits.
    fn hour(&mut self) -> Option<u32> {
        self.number(2).or_else(|| self.number(1))
    }

    /// Skips one of `separators`.
    fn after(&mut self, separators: &[u8]) -> Option<&mut Rest<'a>> {
        let (first, rest) = self.0.split_first()?;
        self.0 = rest;
        separators.contains(first).then_some(self)
    }

    /// Reads a fraction of a second in nanoseconds, if there is one. Digits beyond the ninth do not count.
    fn fraction(&mut self) -> u32 {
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

fn days_in(year: u32, month: u32) -> u32 {
    let is_leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    match month {
        2 if is_leap => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// Returns the date of a day counted from 1970-01-01, in the proleptic Gregorian calendar.
///
/// Source: Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms", `civil_from_days`.
fn civil_of(days: i64) -> (i64, u32, u32) {
    let shifted = days + 719_468;
    let era = shifted.div_euclid(146_097);
    let day_of_era = shifted.rem_euclid(146_097);
    let year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let shifted_month = (5 * day_of_year + 2) / 153;
    let day = (day_of_year - (153 * shifted_month + 2) / 5 + 1) as u32;
    let month = (if shifted_month < 10 {
        shifted_month + 3
    } else {
        shifted_month - 9
    }) as u32;
    let year = year_of_era + era * 400 + i64::from(month <= 2);
    (year, month, day)
}
