//! Reads rows from CSV, TSV, JSON and JSON Lines files, and detects their format.

use std::borrow::Cow;
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use csv::{ErrorKind, StringRecord};
use serde::Deserialize as _;
use serde_json::value::RawValue;

use crate::client::ClientError;
use crate::client::files::InputFile;
use crate::output::export;
use crate::output::renderer::name_needs_quotes;
use crate::results::CellValue;
use crate::shell::import::encoding::ensure_utf8;
use crate::syntax::make_names_unique;

const READ_BUFFER_BYTES: usize = 256 * 1024;

/// A field of a row.
#[derive(Debug)]
pub enum Field<'t> {
    /// A CSV or TSV field that may be text, a number or a placeholder for a missing value.
    Untyped(&'t str),
    /// A value whose type is evident from the file's syntax.
    Typed(CellValue<'t>),
}

/// A file to import.
#[derive(Debug)]
pub struct ImportFile {
    input: InputFile,
    /// Length of the byte order mark.
    start: u64,
    format: Format,
    /// A string that means NULL in every column.
    pub null: Option<String>,
}

#[derive(Debug)]
enum Format {
    Delimited(Dialect),
    JsonArray,
    JsonLines,
}

impl ImportFile {
    /// Opens the file or pipe at `path`, and detects its format. The extensions `.json`, `.jsonl` and `.ndjson` select
    /// JSON, `.tsv` selects TSV, and `.csv` selects CSV. Otherwise, the content determines the format.
    ///
    /// `separator` is the shell's column separator. It is used if the header contains it.
    pub fn new(path: &str, null: Option<&str>, separator: Option<&str>) -> Result<ImportFile, ClientError> {
        let mut input = InputFile::open(Path::new(path))?;
        let extension = Path::new(path).extension().unwrap_or_default();
        let extension = extension.to_string_lossy().to_lowercase();
        if extension == "sql" {
            return Err(ClientError::Usage(format!("{path} is a SQL script; run it with .read")));
        }
        if extension == "md" {
            return Err(ClientError::Usage(format!(
                "cannot import the Markdown file {path}; export CSV or JSON instead"
            )));
        }
        let start = ensure_utf8(&mut input)?;
        let format = Format::detect(input.path(), start, &extension, separator).map_err(ClientError::file(path))?;
        Ok(ImportFile {
            input,
            start,
            format,
            null: null.map(str::to_owned),
        })
    }

    /// Opens the file at its first row.
    pub fn open(&self) -> Result<RowReader, ClientError> {
        let path = self.input.name.clone();
        let file = open_at(self.input.path(), self.start).map_err(ClientError::file(&path))?;
        let text = String::new();
        let (reader, line) = match self.format {
            Format::JsonArray => (Reader::Array { file, text }, 1),
            Format::JsonLines => (Reader::Lines { file, text }, 0),
            Format::Delimited(dialect) => {
                let reader = DelimitedReader::open(dialect, self.input.path(), self.start + dialect.preamble_bytes);
                let reader = Reader::Delimited(Box::new(reader.map_err(ClientError::file(&path))?));
                (reader, u64::from(dialect.preamble_bytes > 0))
            }
        };
        Ok(RowReader { path, reader, line })
    }
}

impl Format {
    /// Detects the format of the file at `path`, whose text begins at the offset `start`.
    fn detect(path: &Path, start: u64, extension: &str, separator: Option<&str>) -> io::Result<Format> {
        let mut sample = Vec::new();
        open_at(path, start)?.take(SAMPLE_BYTES).read_to_end(&mut sample)?;
        let symbols = sample.iter().copied().filter(|byte| !byte.is_ascii_whitespace());
        let symbols: Vec<u8> = symbols.take(2).collect();
        let header = find_unquoted_header_bytes(&sample);
        let separator = separator.filter(|it| !it.is_empty() && String::from_utf8_lossy(&header).contains(it));
        let is_tsv = match (extension, &symbols[..]) {
            ("tsv", _) => true,
            ("csv", _) => false,
            ("json" | "jsonl" | "ndjson", [b'[', ..]) | (_, b"[{" | b"[]") => return Ok(Format::JsonArray),
            ("json" | "jsonl" | "ndjson", _) | (_, b"{\"") => return Ok(Format::JsonLines),
            _ => separator.map_or(header.contains(&b'\t'), |it| it == "\t"),
        };
        let (separator, preamble_bytes) = match (parse_declared_separator(&sample), separator.map(str::as_bytes)) {
            _ if is_tsv => (b'\t', 0),
            (Some((separator, length)), _) => (separator, length as u64),
            (None, Some(&[separator])) => (separator, 0),
            (None, Some(_)) => {
                return Err(io::Error::other(
                    "the separator for .import must be one ASCII character",
                ));
            }
            (None, None) => (detect_separator(&sample, &header)?, 0),
        };
        Ok(Format::Delimited(Dialect {
            separator,
            has_quotes: !is_tsv || uses_quoting(&mut open_at(path, start)?)?,
            preamble_bytes,
        }))
    }
}

fn open_at(path: &Path, offset: u64) -> io::Result<BufReader<File>> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    Ok(BufReader::with_capacity(READ_BUFFER_BYTES, file))
}

enum Reader {
    Delimited(Box<DelimitedReader>),
    Lines { file: BufReader<File>, text: String },
    Array { file: BufReader<File>, text: String },
}

/// Reads CSV or TSV records, and determines which of their fields are quoted.
struct DelimitedReader {
    dialect: Dialect,
    records: csv::Reader<File>,
    record: StringRecord,
    /// A second reader of the same file, because the `csv` crate does not report whether a field was quoted.
    raw: BufReader<File>,
    /// Number of bytes read from `raw`.
    raw_offset: u64,
    /// Whether a quoted field is always imported as text, even if it looks like a number, e.g. `"42"`. False if a name
    /// in the header has unnecessary quotes, because that shows that the exporting program quotes fields of any type.
    quotes_mean_text: bool,
}

impl DelimitedReader {
    /// Opens a reader at the first row after the header, which begins at the offset `start`.
    fn open(dialect: Dialect, path: &Path, start: u64) -> io::Result<DelimitedReader> {
        let raw = open_at(path, start)?;
        let mut records = csv::ReaderBuilder::new()
            .delimiter(dialect.separator)
            .quoting(dialect.has_quotes)
            .buffer_capacity(READ_BUFFER_BYTES)
            .from_reader(open_at(path, start)?.into_inner());
        let header = StringRecord::from_byte_record_lossy(records.byte_headers()?.clone());
        let mut reader = DelimitedReader {
            dialect,
            records,
            record: StringRecord::new(),
            raw,
            raw_offset: 0,
            quotes_mean_text: false,
        };
        let separator = char::from(dialect.separator).to_string();
        let mut names = header.iter().zip(reader.find_quoted_fields()?);
        reader.quotes_mean_text =
            dialect.has_quotes && names.all(|(name, is_quoted)| !is_quoted || name_needs_quotes(name, &separator));
        Ok(reader)
    }

    /// Returns whether each field of the record that was just read is quoted. Fails if a quote is not closed.
    fn find_quoted_fields(&mut self) -> io::Result<Vec<bool>> {
        let end = self.records.position().byte();
        let mut raw = vec![0; (end - std::mem::replace(&mut self.raw_offset, end)) as usize];
        self.raw.read_exact(&mut raw)?;
        let mut is_quoted = vec![false];
        let mut is_in_quotes = false;
        let mut is_at_start = true;
        for &byte in raw.iter().skip_while(|byte| b"\r\n".contains(byte)) {
            if let (b'"', Some(is_field_quoted)) = (byte, is_quoted.last_mut()) {
                *is_field_quoted |= is_at_start && self.dialect.has_quotes;
                is_in_quotes ^= *is_field_quoted;
            }
            is_at_start = byte == self.dialect.separator && !is_in_quotes;
            if is_at_start {
                is_quoted.push(false);
            }
        }
        // The `csv` crate would silently put the rest of the file into this field.
        if is_in_quotes {
            return Err(io::Error::other("a quoted field has no closing quote"));
        }
        Ok(is_quoted)
    }

    /// Returns the fields of the record that was just read.
    fn fields(&mut self) -> io::Result<Vec<Field<'_>>> {
        let is_quoted = self.find_quoted_fields()?;
        let fields = self.record.iter().enumerate().map(|(at, text)| {
            if self.quotes_mean_text && is_quoted.get(at) == Some(&true) {
                return Field::Typed(CellValue::Text(Cow::Borrowed(text)));
            }
            export::parse_unquoted_field(text).map_or(Field::Untyped(text), Field::Typed)
        });
        Ok(fields.collect())
    }
}

/// A sequential reader for the rows of a file.
pub struct RowReader {
    path: PathBuf,
    reader: Reader,
    /// For JSON, the number of the last line that was read. For CSV and TSV, the number of lines before the
    /// header: 1 if the file starts with a `sep=` line, and 0 otherwise.
    line: u64,
}

impl RowReader {
    /// Returns the column names from the header, made unique, or `None` for JSON, where each row has its own keys.
    pub fn header(&mut self) -> Result<Option<Vec<String>>, ClientError> {
        let Reader::Delimited(reader) = &mut self.reader else {
            return Ok(None);
        };
        let header = reader
            .records
            .headers()
            .map_err(|error| csv_error(&self.path, self.line, &error))?;
        let mut names: Vec<String> = header.iter().map(str::to_owned).collect();
        make_names_unique(&mut names);
        Ok(Some(names))
    }

    /// Returns the next row's cells in the order of `columns`, or `None` at the end of the file. If a JSON Lines row
    /// has keys that are not in `columns` yet, they are appended to `columns`.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read. For a malformed row, returns [`ClientError::Usage`] with the line number in
    /// its message.
    pub fn next_row(&mut self, columns: &mut Vec<String>) -> Result<Option<Vec<Field<'_>>>, ClientError> {
        match &mut self.reader {
            Reader::Delimited(reader) => {
                let has_record = reader.records.read_record(&mut reader.record);
                if !has_record.map_err(|error| csv_error(&self.path, self.line, &error))? {
                    return Ok(None);
                }
                let line = self.line + reader.record.position().map_or(1, csv::Position::line);
                let fields = reader.fields().map(Some);
                fields.map_err(|error| make_line_error(&self.path, line, &error.to_string()))
            }
            Reader::Array { file, text } => {
                let row = match read_array_element(file, text, &mut self.line) {
                    Ok(true) => parse_json_row(text, columns).map(Some),
                    Ok(false) => Ok(None),
                    Err(error) => Err(error.to_string()),
                };
                row.map_err(|reason| make_line_error(&self.path, self.line, &reason))
            }
            Reader::Lines { file, text } => {
                text.clear();
                while text.trim().is_empty() {
                    text.clear();
                    self.line += 1;
                    if file.read_line(text).map_err(ClientError::file(&self.path))? == 0 {
                        return Ok(None);
                    }
                }
                let line = self.line;
                parse_json_row(text, columns)
                    .map(Some)
                    .map_err(|reason| make_line_error(&self.path, line, &reason))
            }
        }
    }

    /// Skips the next `count` rows.
    pub fn skip_rows(&mut self, count: u64) -> Result<(), ClientError> {
        let mut columns = Vec::new();
        for _ in 0..count {
            self.next_row(&mut columns)?;
        }
        Ok(())
    }

    /// Returns the number of the line on which the next row starts. For CSV and TSV, this consumes the row. For JSON
    /// Lines, the result is the number of the next unread line, even if that line is blank.
    pub fn next_row_line_number(&mut self) -> u64 {
        match &mut self.reader {
            Reader::Delimited(reader) => {
                // Blank lines may precede the next record, so read the record to find the line on which it starts.
                let _ = reader.records.read_record(&mut reader.record);
                self.line + reader.record.position().map_or(0, csv::Position::line)
            }
            Reader::Lines { .. } | Reader::Array { .. } => self.line + 1,
        }
    }
}

/// Reads the next element of a JSON array into `text`, and advances `line` to the line on which the element ends.
/// Returns false at the end of the array. `text` must contain the previous element, or be empty before the first.
fn read_array_element(file: &mut BufReader<File>, text: &mut String, line: &mut u64) -> io::Result<bool> {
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
    let element = Box::<RawValue>::deserialize(&mut serde_json::Deserializer::from_reader(file))?;
    element.get().clone_into(text);
    *line += text.matches('\n').count() as u64;
    Ok(true)
}

fn parse_json_row<'t>(text: &'t str, columns: &mut Vec<String>) -> Result<Vec<Field<'t>>, String> {
    let JsonObjectMembers(mut names, values) = serde_json::from_str(text).map_err(|error| error.to_string())?;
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
    let cells = members.into_iter().map(|member| match member {
        None => Ok(CellValue::Null),
        Some(value) if let Some(bytes) = parse_json_blob(value.get()) => Ok(CellValue::Blob(bytes)),
        // Nested values are stored as JSON text, which SQLite's JSON functions can read.
        Some(value) if value.get().starts_with(['{', '[']) => Ok(CellValue::Text(Cow::Borrowed(value.get()))),
        Some(value) => CellValue::parse(value.get()).map_err(|error| error.to_string()),
    });
    cells.map(|cell| cell.map(Field::Typed)).collect()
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

fn csv_error(path: &Path, lines_before: u64, error: &csv::Error) -> ClientError {
    let line = lines_before + error.position().map_or(1, csv::Position::line);
    let reason = match error.kind() {
        ErrorKind::UnequalLengths { expected_len, len, .. } => {
            format!("found {len} fields, but the header has {expected_len}")
        }
        _ => error.to_string(),
    };
    make_line_error(path, line, &reason)
}

fn make_line_error(path: &Path, line: u64, reason: &str) -> ClientError {
    ClientError::Usage(format!(
        "{}, line {line}: {reason}. Nothing was imported",
        path.display()
    ))
}

/// Number of bytes at the start of a file that are sampled to detect its format.
const SAMPLE_BYTES: u64 = 1024 * 1024;

/// Candidate separators, most common first.
const SEPARATORS: [u8; 3] = *b",\t;";

/// The dialect of a CSV or TSV file.
///
/// A TSV file is separated by tabs, and [`uses_quoting`] detects whether the file quotes its cells. In any other
/// file, quotes around a cell are always treated as CSV quoting, and the separator is taken from a first line such as
/// `sep=;`. Without that line, the separator is the character (comma, tab or semicolon) that splits every sampled line
/// into the same number of cells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Dialect {
    separator: u8,
    /// Whether quotes around a cell are syntax rather than data.
    has_quotes: bool,
    /// Length in bytes of the `sep=` line, or 0 if there is none.
    preamble_bytes: u64,
}

/// Returns the bytes of the first line of `sample` that are not in a quoted field, whatever the separator is.
fn find_unquoted_header_bytes(sample: &[u8]) -> Vec<u8> {
    let mut unquoted: Vec<u8> = Vec::new();
    let mut is_in_quotes = false;
    for &byte in sample.iter().skip_while(|byte| b"\r\n".contains(byte)) {
        match byte {
            // A quote after a letter or a digit is data, as in `5" disk`.
            b'"' if !unquoted.last().is_some_and(u8::is_ascii_alphanumeric) => is_in_quotes = !is_in_quotes,
            _ if is_in_quotes => {}
            b'\n' => break,
            _ => unquoted.push(byte),
        }
    }
    unquoted
}

/// Parses a first line such as `sep=;`, which spreadsheets write. Returns the separator and the length of the line.
fn parse_declared_separator(sample: &[u8]) -> Option<(u8, usize)> {
    let line = sample.split_inclusive(|byte| *byte == b'\n').next()?;
    let content: Vec<u8> = line.iter().copied().filter(|byte| !b"\"\r\n".contains(byte)).collect();
    let (word, separator) = content.split_at_checked(4)?;
    match separator {
        [separator] if word.eq_ignore_ascii_case(b"sep=") => Some((*separator, line.len())),
        _ => None,
    }
}

/// Returns the separator that has the highest [`score_separator`] score for `sample`, or a comma if no separator has a
/// positive score. Fails if the two best separators have the same positive score.
/// `header` contains the unquoted bytes of the first line.
fn detect_separator(sample: &[u8], header: &[u8]) -> io::Result<u8> {
    let mut ranked = SEPARATORS.map(|separator| {
        let score = header.contains(&separator).then(|| score_separator(sample, separator));
        (score.flatten().unwrap_or(0), separator)
    });
    ranked.sort_by_key(|(cells, _)| std::cmp::Reverse(*cells));
    let [(cells, best), (next_cells, next), _] = ranked;
    if cells > 0 && cells == next_cells {
        let best = best.escape_ascii();
        let next = next.escape_ascii();
        return Err(io::Error::other(format!(
            "ambiguous separator: the file could use either '{best}' or '{next}'; add a first line that declares \
             the separator, such as sep={next}"
        )));
    }
    Ok(best)
}

/// Scores `separator` by the total number of cells that it produces. Returns `None` if the lines have different cell
/// counts, or only one cell each. Cells that start with a space do not add to the score, because a comma followed by a
/// space is probably punctuation in a sentence.
fn score_separator(sample: &[u8], separator: u8) -> Option<usize> {
    let mut builder = csv::ReaderBuilder::new();
    let builder = builder.delimiter(separator).has_headers(false).flexible(true);
    let mut lines = Vec::new();
    for record in builder.from_reader(sample).byte_records() {
        let record = record.ok()?;
        lines.push((
            record.len(),
            record.iter().filter(|cell| !cell.starts_with(b" ")).count(),
        ));
    }
    if sample.len() as u64 == SAMPLE_BYTES {
        // The sample probably ends in the middle of a line, so ignore its last line.
        lines.pop();
    }
    let width = lines.first()?.0;
    let is_uniform = width > 1 && lines.iter().all(|(cells, _)| *cells == width);
    is_uniform.then(|| lines.iter().map(|(_, count)| count).sum())
}

/// The state of the scanner in [`uses_quoting`] within the current cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum QuoteState {
    Start,
    Unquoted,
    /// Inside a quoted cell.
    Quoted,
    /// After a quote inside a quoted cell. The quote either closes the cell or starts an escaped `""`.
    AfterQuote,
}

/// Returns whether a TSV file uses double quotes to enclose cells, as CSV does.
///
/// Many programs write TSV without quoting, so a leading quote may be part of the data, as in the song title
/// `"Heroes"`. Quotes are treated as data in any of these cases:
///
/// - A quoted cell is never closed, or text follows its closing quote.
/// - A cell is quoted although it contains no tab, line break, comma, space or quote, it is not
///   [ambiguous](export::is_ambiguous_unquoted), and the header is not quoted.
/// - A quoted cell spans lines although every line has the same number of tabs.
fn uses_quoting(file: &mut impl BufRead) -> io::Result<bool> {
    let mut state = QuoteState::Start;
    let mut needs_quotes = false;
    let mut has_quoted_header = false;
    let mut has_multiline_cells = false;
    // The content of the quoted cell, up to the first character that requires quotes.
    let mut content = Vec::new();
    let mut lines = 0_u64;
    let mut tabs = 0_u64;
    let mut tabs_before = 0;
    let mut is_uniform = true;
    loop {
        let bytes = file.fill_buf()?;
        if bytes.is_empty() {
            break;
        }
        for &byte in bytes {
            let ends_cell = matches!(byte, b'\t' | b'\n');
            state = match (state, byte) {
                (QuoteState::Start, b'"') => {
                    needs_quotes = false;
                    content.clear();
                    QuoteState::Quoted
                }
                (QuoteState::Quoted, b'"') => QuoteState::AfterQuote,
                (QuoteState::Quoted, _) => {
                    needs_quotes |= ends_cell || matches!(byte, b'\r' | b',' | b' ');
                    content.extend((!needs_quotes).then_some(byte));
                    has_multiline_cells |= byte == b'\n';
                    QuoteState::Quoted
                }
                (QuoteState::AfterQuote, b'"') => {
                    needs_quotes = true;
                    QuoteState::Quoted
                }
                (QuoteState::AfterQuote, b'\r') => QuoteState::AfterQuote,
                (QuoteState::AfterQuote, _) if !ends_cell => return Ok(false),
                // A cell that is quoted unnecessarily suggests that the quotes are data. The exception is a file with a
                // quoted header, which shows that the exporting program quotes every cell.
                (QuoteState::AfterQuote, _)
                    if !needs_quotes
                        && lines > 0
                        && !has_quoted_header
                        && !str::from_utf8(&content).is_ok_and(export::is_ambiguous_unquoted) =>
                {
                    return Ok(false);
                }
                (QuoteState::AfterQuote, _) => {
                    has_quoted_header |= lines == 0;
                    QuoteState::Start
                }
                (QuoteState::Start | QuoteState::Unquoted, _) if ends_cell => QuoteState::Start,
                (QuoteState::Start | QuoteState::Unquoted, _) => QuoteState::Unquoted,
            };
            if byte == b'\t' {
                tabs += 1;
            } else if byte == b'\n' {
                is_uniform &= tabs > 0 && (lines == 0 || tabs == tabs_before);
                lines += 1;
                tabs_before = tabs;
                tabs = 0;
            }
        }
        let count = bytes.len();
        file.consume(count);
    }
    Ok(state != QuoteState::Quoted && !(has_multiline_cells && is_uniform))
}
