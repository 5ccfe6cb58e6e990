//! The notation in which the shell writes values as CSV, TSV and JSON, so that `.import` can read them back.
//!
//! Neither CSV nor JSON can express all of SQLite's storage classes, so we use PostgreSQL's conventions for CSV: a
//! quoted field is always text, and the type of an unquoted field is inferred.
//!
//! | Value | CSV and TSV | JSON |
//! | --- | --- | --- |
//! | NULL | an empty field, or `\N` if the whole row is NULL | `null` |
//! | the empty string | `""` | `""` |
//! | `7`, `7.0` and `'7'` | `7`, `7.0` and `"7"` | `7`, `7.0` and `"7"` |
//! | `X'00FF'` | `\x00FF` | `{"$blob":"00FF"}` |
//!
//! A spreadsheet quotes the number `1,200.50` too, so `.import` converts it for a REAL column. In the rare case that such a
//! column contains this text, blank lines precede the first such row. They leave the values as they are for other programs.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io::{self, Write};

use crate::output::notation::{is_formatted_number, is_number_type};
use crate::output::renderer::{DETECTED_SEPARATORS, DelimitedRenderer, Renderer, Separators};
use crate::results::{CellValue, ResultSummary};

/// Represents NULL in a row that would otherwise be empty, because `.import` skips empty rows.
const NULL_FIELD: &str = r"\N";
/// The only key of a JSON object that represents a BLOB.
pub const BLOB_KEY: &str = "$blob";

/// The number of blank lines that mark the formatted numbers of a column as text. One blank line is common in other files.
pub const TEXT_MARKER_LINES: u64 = 2;

/// Positive and negative infinity, as SQLite formats them.
pub const INFINITIES: [&str; 2] = ["9.0e+999", "-9.0e+999"];

/// Returns whether `text` could be read back as NULL, a number or a BLOB, or be trimmed, unless it is quoted.
pub fn is_ambiguous_unquoted(text: &str) -> bool {
    let ([b'-', digits @ ..] | digits) = text.as_bytes();
    let has_leading_zero = matches!(digits, [b'0', b'0'..=b'9', ..]);
    let is_number = matches!(digits, [b'0'..=b'9' | b'.', ..]) && !has_leading_zero && text.parse::<f64>().is_ok();
    is_number
        || is_formatted_number(text)
        || text.trim().len() < text.len()
        || is_missing_marker(text)
        || parse_unquoted_field(text).is_some()
}

/// Parses the notation for NULL, BLOBs and infinity. Returns `None` for any other field.
pub fn parse_unquoted_field(text: &str) -> Option<CellValue<'_>> {
    match text.as_bytes() {
        [] | br"\N" => Some(CellValue::Null),
        [b'\\', b'x', digits @ ..] => hex::decode(digits).ok().map(CellValue::Blob),
        [.., b'+', _, _, _] if INFINITIES.contains(&text) => Some(CellValue::Number(text)),
        _ => None,
    }
}

/// Returns whether `text` is a common placeholder for a missing number.
pub fn is_missing_marker(text: &str) -> bool {
    matches!(
        text.as_bytes(),
        b"NA" | b"N/A" | b"n/a" | b"#N/A" | b"NULL" | b"null" | b"None" | b"NaN" | b"nan"
    )
}

/// Writes CSV or TSV in the notation of this module.
pub struct ExportRenderer {
    fields: DelimitedRenderer,
    /// Whether each column is declared for numbers. `.import` converts or rejects unquoted text in such a column.
    is_number_column: Vec<bool>,
    /// The columns whose formatted numbers have been marked as text.
    marked_columns: BTreeSet<usize>,
}

impl ExportRenderer {
    pub fn new(separator: &str) -> ExportRenderer {
        ExportRenderer {
            fields: DelimitedRenderer::new(separator),
            is_number_column: Vec::new(),
            marked_columns: BTreeSet::new(),
        }
    }
}

impl Renderer for ExportRenderer {
    fn hide_header(&mut self) {
        self.fields.hide_header();
    }

    fn set_separators(&mut self, separators: &Separators) {
        self.fields.set_separators(separators);
    }

    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()> {
        self.is_number_column = summary.types.iter().map(|sql_type| is_number_type(sql_type)).collect();
        self.fields.begin_table(summary, out)
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        let is_all_null = cells.iter().all(|cell| matches!(cell, CellValue::Null));
        for (at, cell) in cells.iter().enumerate() {
            let is_number_column = self.is_number_column.get(at) == Some(&true);
            if matches!(cell, CellValue::Text(text) if is_number_column && is_formatted_number(text))
                && self.marked_columns.insert(at)
            {
                self.fields.write_blank_lines(TEXT_MARKER_LINES, out)?;
            }
            let needs_quotes = |text: &str| {
                // The rows of a single column must not look like a table below a title.
                let has_separator = cells.len() == 1 && text.contains(DETECTED_SEPARATORS);
                has_separator || is_number_column || is_ambiguous_unquoted(text)
            };
            match cell {
                CellValue::Null if is_all_null => self.fields.push_cell(NULL_FIELD),
                CellValue::Text(text) if needs_quotes(text) => self.fields.push_field(text, true),
                CellValue::Blob(bytes) => self.fields.push_cell(&format!(r"\x{}", hex::encode_upper(bytes))),
                cell => self.fields.push_cell(&cell.to_text("")),
            }
        }
        self.fields.finish_line(out)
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
