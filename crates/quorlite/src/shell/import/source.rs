//! Reads rows out of CSV, TSV and JSON lines.

use std::borrow::Cow;
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use csv::{ErrorKind, StringRecord};
use serde_json::value::RawValue;

use crate::client::Failure;
use crate::results::Cell;

/// Bytes that are read at a time.
const READ_BYTES: usize = 256 * 1024;

/// A file of rows.
#[derive(Debug, Clone)]
pub struct Source {
    path: PathBuf,
    /// `None` for JSON lines.
    format: Option<Format>,
    /// A word that means NULL wherever it stands.
    pub null: Option<String>,
}

impl Source {
    /// Examines the file at `path`. Its name tells its kind: `.tsv`, `.json`, `.jsonl`, `.ndjson`; anything else is
    /// CSV.
    ///
    /// # Errors
    ///
    /// The file cannot be read.
    pub fn new(path: &str, null: Option<&str>) -> Result<Source, Failure> {
        let path = Path::new(path).to_owned();
        let mut file = File::open(&path).map_err(Failure::file(&path))?;
        let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
        let format = match extension.as_str() {
            "json" | "jsonl" | "ndjson" => None,
            other => Some(Format::of(&mut file, other == "tsv").map_err(Failure::file(&path))?),
        };
        Ok(Source {
            path,
            format,
            null: null.map(str::to_owned),
        })
    }

    /// Opens the file at its first row.
    ///
    /// # Errors
    ///
    /// The file cannot be read.
    pub fn open(&self) -> Result<Rows, Failure> {
        let file = File::open(&self.path).map_err(Failure::file(&self.path))?;
        let (reader, line) = match &self.format {
            None => {
                let file = BufReader::with_capacity(READ_BYTES, file);
                let text = String::new();
                (Reader::Lines { file, text }, 0)
            }
            Some(format) => {
                let reader = format.reader(file, READ_BYTES).map_err(Failure::file(&self.path))?;
                let reader = Reader::Delimited(Box::new(reader), StringRecord::new());
                (reader, u64::from(format.preamble > 0))
            }
        };
        Ok(Rows {
            path: self.path.clone(),
            reader,
            line,
        })
    }
}

enum Reader {
    Delimited(Box<csv::Reader<File>>, StringRecord),
    Lines { file: BufReader<File>, text: String },
}

/// The rows of a file, one after the other.
pub struct Rows {
    path: PathBuf,
    reader: Reader,
    /// For JSON lines, the last one that was read. Otherwise the number of lines before the names.
    line: u64,
}

impl Rows {
    /// Returns the names in the first line, and `None` for JSON lines, where each row has its own.
    ///
    /// # Errors
    ///
    /// The line cannot be read.
    pub fn header(&mut self) -> Result<Option<Vec<String>>, Failure> {
        let Reader::Delimited(reader, _) = &mut self.reader else {
            return Ok(None);
        };
        let header = reader.headers().map_err(|error| bad(&self.path, self.line, &error))?;
        Ok(Some(header.iter().map(str::to_owned).collect()))
    }

    /// Returns the next row: the cells of `columns`, in their order. A row of JSON lines appends columns that are new.
    ///
    /// # Errors
    ///
    /// [`Failure::Usage`] names the line that makes no sense.
    pub fn next(&mut self, columns: &mut Vec<String>) -> Result<Option<Vec<Cell<'_>>>, Failure> {
        match &mut self.reader {
            Reader::Delimited(reader, record) => {
                if !reader
                    .read_record(record)
                    .map_err(|error| bad(&self.path, self.line, &error))?
                {
                    return Ok(None);
                }
                let cell = |text| match text {
                    "" => Cell::Null,
                    text => Cell::Text(Cow::Borrowed(text)),
                };
                Ok(Some(record.iter().map(cell).collect()))
            }
            Reader::Lines { file, text } => {
                text.clear();
                while text.trim().is_empty() {
                    text.clear();
                    self.line += 1;
                    if file.read_line(text).map_err(Failure::file(&self.path))? == 0 {
                        return Ok(None);
                    }
                }
                let line = self.line;
                object(text, columns)
                    .map(Some)
                    .map_err(|reason| failure_at(&self.path, line, &reason))
            }
        }
    }

    /// Skips the next `count` rows.
    ///
    /// # Errors
    ///
    /// The same as of [`Rows::next`].
    pub fn skip(&mut self, count: u64) -> Result<(), Failure> {
        let mut columns = Vec::new();
        for _ in 0..count {
            self.next(&mut columns)?;
        }
        Ok(())
    }

    /// Returns the line in which the next row begins.
    pub fn next_line(&mut self) -> u64 {
        match &mut self.reader {
            Reader::Delimited(reader, record) => {
                // The position before a row may be that of blank lines; its own is known once it is read.
                let _ = reader.read_record(record);
                self.line + record.position().map_or(0, csv::Position::line)
            }
            Reader::Lines { .. } => self.line + 1,
        }
    }
}

fn object<'t>(text: &'t str, columns: &mut Vec<String>) -> Result<Vec<Cell<'t>>, String> {
    if text.trim_start().starts_with('[') {
        return Err(
            "this is an array, but JSON lines are expected, one object a line, as .export x.jsonl writes".to_owned(),
        );
    }
    let members: Vec<(Cow<'t, str>, &'t RawValue)> = serde_json::from_str::<Members<'t>>(text)
        .map_err(|error| error.to_string())?
        .0;
    for (name, _) in &members {
        if !columns.iter().any(|column| column == name) {
            columns.push(name.clone().into_owned());
        }
    }
    let members: HashMap<&str, &RawValue> = members.iter().map(|(name, value)| (name.as_ref(), *value)).collect();
    let cells = columns.iter().map(|column| match members.get(column.as_str()) {
        None => Ok(Cell::Null),
        // What is nested stays JSON, which SQLite can read.
        Some(value) if value.get().starts_with(['{', '[']) => Ok(Cell::Text(Cow::Borrowed(value.get()))),
        Some(value) => Cell::parse(value.get()).map_err(|error| error.to_string()),
    });
    cells.collect()
}

/// The members of an object in their order.
struct Members<'t>(Vec<(Cow<'t, str>, &'t RawValue)>);

impl<'de> serde::Deserialize<'de> for Members<'de> {
    fn deserialize<D: serde::Deserializer<'de>>(json: D) -> Result<Members<'de>, D::Error> {
        struct Visitor;
        impl<'de> serde::de::Visitor<'de> for Visitor {
            type Value = Members<'de>;

            fn expecting(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                out.write_str("an object")
            }

            fn visit_map<A: serde::de::MapAccess<'de>>(self, mut map: A) -> Result<Members<'de>, A::Error> {
                let mut members = Vec::new();
                while let Some((name, value)) = map.next_entry::<String, &RawValue>()? {
                    members.push((Cow::Owned(name), value));
                }
                Ok(Members(members))
            }
        }
        json.deserialize_map(Visitor)
    }
}

fn bad(path: &Path, lines_before: u64, error: &csv::Error) -> Failure {
    let line = lines_before + error.position().map_or(1, csv::Position::line);
    let reason = match error.kind() {
        ErrorKind::UnequalLengths { expected_len, len, .. } => {
            format!("{len} cells, where the first line has {expected_len}")
        }
        ErrorKind::Utf8 { err, .. } => err.to_string(),
        _ => error.to_string(),
    };
    failure_at(path, line, &reason)
}

fn failure_at(path: &Path, line: u64, reason: &str) -> Failure {
    Failure::Usage(format!(
        "{}, line {line}: {reason}. Nothing was imported",
        path.display()
    ))
}

/// Bytes at the start of a file that are searched for its separator.
const HEAD_BYTES: u64 = 1024 * 1024;

/// Separators, the usual one first.
const SEPARATORS: [u8; 3] = [b',', b'\t', b';'];

/// The form of a file of separated cells.
///
/// | file | separator | quotes |
/// | --- | --- | --- |
/// | `.tsv` | tab | around cells if all of them are used that way, else part of the values |
/// | others | the one that a first line `sep=;` names; else comma, tab or semicolon: the one that divides all lines into equally many cells | around cells |
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Format {
    /// The byte between two cells.
    separator: u8,
    /// Quotes around a cell are no part of its value.
    has_quotes: bool,
    /// Length of a first line that names the separator, in bytes.
    preamble: u64,
}

impl Format {
    /// Examines `file`.
    ///
    /// # Errors
    ///
    /// The file cannot be read, or does not tell its separator.
    fn of(file: &mut File, is_tsv: bool) -> io::Result<Format> {
        if is_tsv {
            return Ok(Format {
                separator: b'\t',
                has_quotes: has_quotes(&mut BufReader::new(file))?,
                preamble: 0,
            });
        }
        let mut head = Vec::new();
        let is_whole = file.take(HEAD_BYTES).read_to_end(&mut head)? < HEAD_BYTES as usize;
        let (separator, preamble) = match named_separator(&head) {
            Some((separator, length)) => (separator, length as u64),
            None => (separator(&head, is_whole)?, 0),
        };
        Ok(Format {
            separator,
            has_quotes: true,
            preamble,
        })
    }

    /// Reads `file` from its line of names on.
    ///
    /// # Errors
    ///
    /// The file cannot be read.
    fn reader(&self, mut file: File, buffer_bytes: usize) -> io::Result<csv::Reader<File>> {
        file.seek(SeekFrom::Start(self.preamble))?;
        Ok(csv::ReaderBuilder::new()
            .delimiter(self.separator)
            .quoting(self.has_quotes)
            .buffer_capacity(buffer_bytes)
            .from_reader(file))
    }
}

/// Returns the separator that a first line such as `sep=;` names, as spreadsheets write it, and the length of that
/// line.
fn named_separator(head: &[u8]) -> Option<(u8, usize)> {
    let text = head.strip_prefix(b"\xef\xbb\xbf").unwrap_or(head);
    let line = text.split_inclusive(|byte| *byte == b'\n').next()?;
    let content: Vec<u8> = line.iter().copied().filter(|byte| !b"\"\r\n".contains(byte)).collect();
    let (word, separator) = content.split_at_checked(4)?;
    match separator {
        [separator] if word.eq_ignore_ascii_case(b"sep=") => Some((*separator, head.len() - text.len() + line.len())),
        _ => None,
    }
}

/// Returns the separator that divides all lines of `head` into equally many cells, more than one.
///
/// # Errors
///
/// Two separators do so equally well.
fn separator(head: &[u8], is_whole: bool) -> io::Result<u8> {
    let mut ranked = SEPARATORS.map(|separator| (cells(head, separator, is_whole).unwrap_or(0), separator));
    ranked.sort_by_key(|(cells, _)| std::cmp::Reverse(*cells));
    let [(cells, best), (next_cells, next), _] = ranked;
    if cells > 0 && cells == next_cells {
        let (best, next) = (best.escape_ascii(), next.escape_ascii());
        return Err(io::Error::other(format!(
            "both '{best}' and '{next}' could separate its cells: say which in a first line, such as sep={next}"
        )));
    }
    Ok(best)
}

/// Counts the cells that `separator` makes, if their number is the same in all lines. In a sentence a blank follows the
/// comma: cells that begin with one do not count.
fn cells(head: &[u8], separator: u8, is_whole: bool) -> Option<usize> {
    let mut builder = csv::ReaderBuilder::new();
    let builder = builder.delimiter(separator).has_headers(false).flexible(true);
    let mut lines = Vec::new();
    for record in builder.from_reader(head).byte_records() {
        let record = record.ok()?;
        lines.push((
            record.len(),
            record.iter().filter(|cell| !cell.starts_with(b" ")).count(),
        ));
    }
    if !is_whole {
        // The last line is cut.
        lines.pop();
    }
    let width = lines.first()?.0;
    let is_alike = width > 1 && lines.iter().all(|(cells, _)| *cells == width);
    is_alike.then(|| lines.iter().map(|(_, count)| count).sum())
}

/// Position of [`has_quotes`] within a cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum QuoteState {
    Start,
    Bare,
    /// Behind an opening quote.
    Quoted,
    /// Behind a quote within that: it ends the cell, or is doubled.
    Quote,
}

/// Returns whether quotes around the cells of a file with tabs are no part of the values. Many programs write none.
/// Then a quote at the start of a cell has no end, or the lines divide alike without regard to it, or nothing in the
/// cell needs quotes.
fn has_quotes(file: &mut impl BufRead) -> io::Result<bool> {
    let mut place = QuoteState::Start;
    let (mut needs_quotes, mut is_empty, mut has_quoted_names, mut has_long_cells) = (false, true, false, false);
    let (mut lines, mut tabs, mut tabs_before, mut is_alike) = (0_u64, 0_u64, 0, true);
    loop {
        let bytes = file.fill_buf()?;
        if bytes.is_empty() {
            break;
        }
        for &byte in bytes {
            let ends = matches!(byte, b'\t' | b'\n');
            place = match (place, byte) {
                (QuoteState::Start, b'"') => {
                    (needs_quotes, is_empty) = (false, true);
                    QuoteState::Quoted
                }
                (QuoteState::Quoted, b'"') => QuoteState::Quote,
                (QuoteState::Quoted, _) => {
                    is_empty = false;
                    needs_quotes |= ends || matches!(byte, b'\r' | b',' | b' ');
                    has_long_cells |= byte == b'\n';
                    QuoteState::Quoted
                }
                (QuoteState::Quote, b'"') => {
                    needs_quotes = true;
                    QuoteState::Quoted
                }
                (QuoteState::Quote, b'\r') => QuoteState::Quote,
                (QuoteState::Quote, _) if !ends => return Ok(false),
                (QuoteState::Quote, _) if !needs_quotes && !is_empty && lines > 0 && !has_quoted_names => {
                    return Ok(false);
                }
                (QuoteState::Quote, _) => {
                    has_quoted_names |= lines == 0;
                    QuoteState::Start
                }
                (QuoteState::Start | QuoteState::Bare, _) if ends => QuoteState::Start,
                (QuoteState::Start | QuoteState::Bare, _) => QuoteState::Bare,
            };
            if byte == b'\t' {
                tabs += 1;
            } else if byte == b'\n' {
                is_alike &= tabs > 0 && (lines == 0 || tabs == tabs_before);
                (lines, tabs_before, tabs) = (lines + 1, tabs, 0);
            }
        }
        let count = bytes.len();
        file.consume(count);
    }
    Ok(place != QuoteState::Quoted && !(has_long_cells && is_alike))
}
