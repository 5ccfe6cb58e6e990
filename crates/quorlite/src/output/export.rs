//! The notation in which the shell writes values as CSV, TSV and JSON, so that `.import` can read them back.
//!
//! Neither CSV nor JSON can express all of SQLite's storage classes, so we use PostgreSQL's conventions for CSV: a
//! quoted field is always text, and the type of an unquoted field is inferred.
//!
//! | Value | CSV and TSV | JSON |
//! | --- | --- | --- |
//! | NULL | an empty field, or `\N` if the file has only one column | `null` |
//! | the empty string | `""` | `""` |
//! | `7`, `7.0` and `'7'` | `7`, `7.0` and `"7"` | `7`, `7.0` and `"7"` |
//! | `X'00FF'` | `\x00FF` | `{"$blob":"00FF"}` |

use std::borrow::Cow;
use std::io::{self, Write};

use crate::output::renderer::{DelimitedRenderer, Renderer, Separators};
use crate::results::{CellValue, ResultSummary};

/// Represents NULL in a file with only one column. There, an empty field would produce an empty line, which CSV readers
/// skip.
const NULL_FIELD: &str = r"\N";
const BLOB_PREFIX: &str = r"\x";
/// The only key of a JSON object that represents a BLOB.
pub const BLOB_KEY: &str = "$blob";

/// Common placeholders for a missing number.
pub const MISSING_VALUE_MARKERS: &[&str] = &["NA", "N/A", "NULL", "null", "NaN", "nan"];
/// Positive and negative infinity, as SQLite formats them.
pub const INFINITIES: [&str; 2] = ["9.0e+999", "-9.0e+999"];

/// Returns whether `text` could be read back as NULL, a number or a BLOB unless it is quoted.
pub fn is_ambiguous_unquoted(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text).as_bytes();
    let has_leading_zero = matches!(digits, [b'0', b'0'..=b'9', ..]);
    let is_number = matches!(digits, [b'0'..=b'9' | b'.', ..]) && !has_leading_zero && text.parse::<f64>().is_ok();
    is_number || MISSING_VALUE_MARKERS.contains(&text) || parse_unquoted_field(text).is_some()
}

/// Parses the notation for NULL, BLOBs and infinity. Returns `None` for any other field.
pub fn parse_unquoted_field(text: &str) -> Option<CellValue<'_>> {
    match text {
        "" | NULL_FIELD => Some(CellValue::Null),
        _ if INFINITIES.contains(&text) => Some(CellValue::Number(text)),
        _ => hex::decode(text.strip_prefix(BLOB_PREFIX)?).ok().map(CellValue::Blob),
    }
}

/// Writes CSV or TSV in the notation of this module.
pub struct ExportRenderer(pub DelimitedRenderer);

impl Renderer for ExportRenderer {
    fn hide_header(&mut self) {
        self.0.hide_header();
    }

    fn set_separators(&mut self, separators: &Separators) {
        self.0.set_separators(separators);
    }

    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()> {
        self.0.begin_table(summary, out)
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        for cell in cells {
            match cell {
                CellValue::Null if cells.len() == 1 => self.0.push_cell(NULL_FIELD),
                CellValue::Text(text) if is_ambiguous_unquoted(text) => self.0.push_field(text, true),
                CellValue::Blob(bytes) => self.0.push_cell(&format!("{BLOB_PREFIX}{}", hex::encode_upper(bytes))),
                cell => self.0.push_cell(&cell.to_text("")),
            }
        }
        self.0.finish_line(out)
    }
}

/// Encodes a value as JSON. A BLOB is encoded as an object such as `{"$blob":"00FF"}`, because `.import` would treat an
/// array of bytes as nested JSON.
pub fn encode_json<'c>(cell: &'c CellValue<'_>) -> Cow<'c, str> {
    match cell {
        CellValue::Blob(bytes) => format!(r#"{{"{BLOB_KEY}":"{}"}}"#, hex::encode_upper(bytes)).into(),
        cell => cell.to_json(),
    }
}
