//! Reads the records of CSV and TSV files.
//!
//! The `csv` crate accepts any quotes, so that two stray quotes merge the rows between them, and it does not report whether
//! a field was quoted. The reader therefore compares each record with the text from which it was parsed.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader, Read as _};
use std::path::Path;

use common::text::{Encoding, TextReader};
use csv::{ErrorKind, StringRecord};

use crate::output::export::{TEXT_MARKER_LINES, is_ambiguous_unquoted, parse_unquoted_field};
use crate::output::renderer::DETECTED_SEPARATORS;
use crate::shell::import::field::Field;

const READ_BUFFER_BYTES: usize = 64 * 1024;

/// The decoded content of a file.
pub type FileText = BufReader<TextReader<BufReader<File>>>;

/// Opens a file that is in `encoding`, unless it has a byte order mark.
pub fn open_text(path: &Path, encoding: &'static Encoding) -> io::Result<FileText> {
    let file = BufReader::with_capacity(READ_BUFFER_BYTES, File::open(path)?);
    Ok(BufReader::with_capacity(
        READ_BUFFER_BYTES,
        TextReader::new(file, encoding),
    ))
}

/// The syntax of a CSV or TSV file.
#[derive(Debug, Clone, Copy)]
pub struct Dialect {
    pub separator: u8,
    /// Whether quotes around a field are syntax rather than data.
    pub has_quotes: bool,
    /// Whether a quoted field is always text, even `"42"`. False for a program that quotes fields of any type.
    pub quotes_mean_text: bool,
    /// Whether the spaces around unquoted fields only serve the layout, as in `id, name`.
    pub is_padded: bool,
    /// Whether a name in the header is quoted, which proves that the quotes are syntax.
    pub has_quoted_header: bool,
    /// The number of records above the header, such as a title.
    pub header_index: u64,
}

/// One record of a file.
#[derive(Clone, Default)]
pub struct Record {
    pub fields: StringRecord,
    pub is_quoted: Vec<bool>,
    /// The number of records that precede this one.
    pub index: u64,
    /// The line on which the record starts.
    pub line: u64,
    /// Whether [`TEXT_MARKER_LINES`] blank lines precede the record.
    pub follows_text_marker: bool,
}

/// Reads records, and checks their quotes.
pub struct RecordReader {
    dialect: Dialect,
    parser: csv::Reader<FileText>,
    /// A second reader of the same file, and its text of the current record.
    source: FileText,
    source_text: Vec<u8>,
    /// The record that was read last.
    pub record: Record,
    /// The number of records that were skipped because all of their fields were empty.
    pub empty_rows: u64,
    /// The indexes of the columns of a TSV file in which a field is quoted for no reason, as in the song title `"Heroes"`.
    pub needlessly_quoted_columns: BTreeSet<usize>,
    /// Whether a quoted field of a TSV file spans several lines.
    pub has_multiline_fields: bool,
}

impl RecordReader {
    /// Opens a reader whose first record is the header.
    pub fn open(path: &Path, encoding: &'static Encoding, dialect: Dialect) -> io::Result<RecordReader> {
        let mut builder = csv::ReaderBuilder::new();
        builder
            .delimiter(dialect.separator)
            .quoting(dialect.has_quotes)
            .has_headers(false)
            .flexible(true);
        Ok(RecordReader {
            dialect,
            parser: builder.from_reader(open_text(path, encoding)?),
            source: open_text(path, encoding)?,
            source_text: Vec::new(),
            record: Record::default(),
            empty_rows: 0,
            needlessly_quoted_columns: BTreeSet::new(),
            has_multiline_fields: false,
        })
    }

    /// Advances to the next record that is not empty. Returns false at the end of the file.
    pub fn read_record(&mut self) -> io::Result<bool> {
        loop {
            let start = self.parser.position().clone();
            let outcome = self.parser.read_record(&mut self.record.fields);
            match outcome.map_err(csv::Error::into_kind) {
                Ok(true) => {}
                Ok(false) => return Ok(false),
                Err(ErrorKind::Io(error)) => return Err(error),
                Err(kind) => return Err(io::Error::other(format!("{kind:?}"))),
            }
            self.source_text
                .resize((self.parser.position().byte() - start.byte()) as usize, 0);
            self.source.read_exact(&mut self.source_text)?;
            let line_ends = self.source_text.iter().take_while(|byte| matches!(byte, b'\r' | b'\n'));
            let blank_lines = line_ends.clone().filter(|byte| **byte == b'\n').count() as u64;
            // After CR LF, the text starts with the line feed of the previous record.
            self.record.follows_text_marker = match line_ends.clone().filter(|byte| **byte == b'\r').count() {
                0 => blank_lines >= TEXT_MARKER_LINES,
                count => count as u64 >= TEXT_MARKER_LINES,
            };
            self.record.index = start.record();
            // The parser counts only line feeds.
            self.record.line = (start.line() + blank_lines).max(start.record() + 1);
            if self.record.index < self.dialect.header_index {
                continue;
            }
            self.find_quoted_fields(line_ends.count())?;
            let is_empty = |(text, is_quoted): (&str, &bool)| {
                !(*is_quoted && self.dialect.quotes_mean_text) && text.trim().is_empty()
            };
            if !self.record.fields.iter().zip(&self.record.is_quoted).all(is_empty) {
                return Ok(true);
            }
            self.empty_rows += 1;
        }
    }

    /// Locates each field in the source text, in which the record begins at the offset `start`.
    fn find_quoted_fields(&mut self, start: usize) -> io::Result<()> {
        let mut rest = &self.source_text[start..];
        self.record.is_quoted.clear();
        for (at, text) in self.record.fields.iter().enumerate() {
            let is_quoted = self.dialect.has_quotes && matches!(rest, [b'"', ..]);
            self.record.is_quoted.push(is_quoted);
            let mut length = text.len();
            if is_quoted {
                length = measure_quoted_field(rest, text).ok_or_else(|| {
                    io::Error::other("a quoted field has no closing quote, or a quote inside it is not doubled")
                })?;
            } else if self.dialect.is_padded && self.dialect.has_quotes && text.trim_start().starts_with('"') {
                return Err(io::Error::other(
                    "a space precedes the opening quote of a field; remove the space",
                ));
            }
            if is_quoted && self.dialect.separator == b'\t' {
                self.has_multiline_fields |= text.contains('\n');
                if !text.contains([' ', '"', '\r', '\n'])
                    && !text.contains(DETECTED_SEPARATORS)
                    && !is_ambiguous_unquoted(text)
                {
                    self.needlessly_quoted_columns.insert(at);
                }
            }
            rest = rest.get(length + 1..).unwrap_or_default();
        }
        Ok(())
    }

    /// Returns the fields of the current record.
    pub fn fields(&self) -> Vec<Field<'_>> {
        let mut fields = Vec::with_capacity(self.record.fields.len());
        for (text, &is_quoted) in self.record.fields.iter().zip(&self.record.is_quoted) {
            let is_padded = self.dialect.is_padded && !is_quoted;
            let text = if is_padded { text.trim() } else { text };
            fields.push(if is_quoted && self.dialect.quotes_mean_text {
                Field::Quoted(text)
            } else {
                parse_unquoted_field(text).map_or(Field::Untyped(text.into()), Field::Typed)
            });
        }
        fields
    }

    /// Returns whether the text so far has more lines than records with content.
    pub fn has_blank_lines(&self) -> bool {
        let position = self.parser.position();
        position.line() > position.record() + 1 || self.empty_rows > 0
    }
}

/// Returns the length of the quoted field at the start of `source`, or `None` if it is not exactly `text` in quotes.
fn measure_quoted_field(source: &[u8], text: &str) -> Option<usize> {
    // A doubled quote looks like the end of one quoted part and the start of the next.
    let mut rest = source;
    for part in text.split('"') {
        rest = rest
            .strip_prefix(b"\"")?
            .strip_prefix(part.as_bytes())?
            .strip_prefix(b"\"")?;
    }
    Some(source.len() - rest.len())
}
