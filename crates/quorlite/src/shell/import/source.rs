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
use crate::output::export;
use crate::output::renderer::has_special_characters;
use crate::results::CellValue;

const READ_BUFFER_BYTES: usize = 256 * 1024;

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A field of a row.
#[derive(Debug)]
pub enum Field<'t> {
    /// A CSV or TSV field that may be text, a number or a placeholder for a missing value.
    Untyped(&'t str),
    /// A value whose type is evident from the file's syntax.
    Typed(CellValue<'t>),
}

/// A file to import.
#[derive(Debug, Clone)]
pub struct ImportFile {
    path: PathBuf,
    /// The CSV or TSV dialect, or `None` if the file is JSON or JSON Lines.
    dialect: Option<Dialect>,
    /// A string that means NULL in every column.
    pub null: Option<String>,
}

impl ImportFile {
    /// Detects the format of the file at `path`. The extensions `.json`, `.jsonl` and `.ndjson` select JSON,
    /// `.tsv` selects TSV, and anything else is CSV.
    pub fn new(path: &str, null: Option<&str>) -> Result<ImportFile, ClientError> {
        let path = Path::new(path).to_owned();
        let mut file = File::open(&path).map_err(ClientError::file(&path))?;
        let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
        let dialect = match extension.as_str() {
            "json" | "jsonl" | "ndjson" => None,
            other => Some(Dialect::detect(&mut file, other == "tsv").map_err(ClientError::file(&path))?),
        };
        Ok(ImportFile {
            path,
            dialect,
            null: null.map(str::to_owned),
        })
    }

    /// Opens the file at its first row.
    pub fn open(&self) -> Result<RowReader, ClientError> {
        let file = File::open(&self.path).map_err(ClientError::file(&self.path))?;
        let (reader, line) = match &self.dialect {
            None => {
                let mut file = BufReader::with_capacity(READ_BUFFER_BYTES, file);
                let start = file.fill_buf().map_err(ClientError::file(&self.path))?;
                let text = String::new();
                if start.trim_ascii_start().starts_with(b"[") {
                    (Reader::Array { file, text }, 1)
                } else {
                    (Reader::Lines { file, text }, 0)
                }
            }
            Some(dialect) => {
                let reader = DelimitedReader::open(*dialect, file, &self.path);
                let reader = Reader::Delimited(Box::new(reader.map_err(ClientError::file(&self.path))?));
                (reader, u64::from(dialect.preamble_bytes > 0))
            }
        };
        Ok(RowReader {
            path: self.path.clone(),
            reader,
            line,
        })
    }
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
    /// Opens a reader at the first row after the header. `file` must be the file at `path`.
    fn open(dialect: Dialect, mut file: File, path: &Path) -> io::Result<DelimitedReader> {
        let mut raw = BufReader::with_capacity(READ_BUFFER_BYTES, File::open(path)?);
        file.seek(SeekFrom::Start(dialect.preamble_bytes))?;
        raw.seek(SeekFrom::Start(dialect.preamble_bytes))?;
        let mut records = csv::ReaderBuilder::new()
            .delimiter(dialect.separator)
            .quoting(dialect.has_quotes)
            .buffer_capacity(READ_BUFFER_BYTES)
            .from_reader(file);
        let header = StringRecord::from_byte_record_lossy(records.byte_headers()?.clone());
        let mut reader = DelimitedReader {
            dialect,
            records,
            record: StringRecord::new(),
            raw,
            raw_offset: 0,
            quotes_mean_text: false,
        };
        let mut names = header.iter().zip(reader.find_quoted_fields()?);
        reader.quotes_mean_text = dialect.has_quotes
            && names.all(|(name, is_quoted)| !is_quoted || has_special_characters(name, dialect.separator));
        Ok(reader)
    }

    /// Returns whether each field of the record that was just read is quoted.
    fn find_quoted_fields(&mut self) -> io::Result<Vec<bool>> {
        let end = self.records.position().byte();
        let mut raw = vec![0; (end - std::mem::replace(&mut self.raw_offset, end)) as usize];
        self.raw.read_exact(&mut raw)?;
        let raw = raw.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&raw);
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
    /// Returns the column names from the header, or `None` for JSON Lines, where each row has its own keys.
    pub fn header(&mut self) -> Result<Option<Vec<String>>, ClientError> {
        let Reader::Delimited(reader) = &mut self.reader else {
            return Ok(None);
        };
        let header = reader
            .records
            .headers()
            .map_err(|error| csv_error(&self.path, self.line, &error))?;
        Ok(Some(header.iter().map(str::to_owned).collect()))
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
                reader.fields().map(Some).map_err(ClientError::file(&self.path))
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
    let members: Vec<(Cow<'t, str>, &'t RawValue)> = serde_json::from_str::<JsonObjectMembers<'t>>(text)
        .map_err(|error| error.to_string())?
        .0;
    for (name, _) in &members {
        if !columns.iter().any(|column| column == name) {
            columns.push(name.clone().into_owned());
        }
    }
    let members: HashMap<&str, &RawValue> = members.iter().map(|(name, value)| (name.as_ref(), *value)).collect();
    let cells = columns.iter().map(|column| match members.get(column.as_str()) {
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
    export::parse_hex(members.get(export::BLOB_KEY)?)
}

/// The members of a JSON object, in their original order.
struct JsonObjectMembers<'t>(Vec<(Cow<'t, str>, &'t RawValue)>);

impl<'de> serde::Deserialize<'de> for JsonObjectMembers<'de> {
    fn deserialize<D: serde::Deserializer<'de>>(json: D) -> Result<JsonObjectMembers<'de>, D::Error> {
        struct Visitor;
        impl<'de> serde::de::Visitor<'de> for Visitor {
            type Value = JsonObjectMembers<'de>;

            fn expecting(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                out.write_str("an object")
            }

            fn visit_map<A: serde::de::MapAccess<'de>>(self, mut map: A) -> Result<JsonObjectMembers<'de>, A::Error> {
                let mut members = Vec::new();
                while let Some((name, value)) = map.next_entry::<String, &RawValue>()? {
                    members.push((Cow::Owned(name), value));
                }
                Ok(JsonObjectMembers(members))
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
        ErrorKind::Utf8 { err, .. } => err.to_string(),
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

/// Number of bytes at the start of a file that are sampled to detect the separator.
const SEPARATOR_SAMPLE_BYTES: u64 = 1024 * 1024;

/// Candidate separators, most common first.
const SEPARATORS: [u8; 3] = [b',', b'\t', b';'];

/// The dialect of a CSV or TSV file.
///
/// A `.tsv` file is separated by tabs, and [`uses_quoting`] detects whether the file quotes its cells. In any other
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

impl Dialect {
    /// Detects the dialect of `file`. Fails if the separator is ambiguous.
    fn detect(file: &mut File, is_tsv: bool) -> io::Result<Dialect> {
        if is_tsv {
            return Ok(Dialect {
                separator: b'\t',
                has_quotes: uses_quoting(&mut BufReader::new(file))?,
                preamble_bytes: 0,
            });
        }
        let mut sample = Vec::new();
        let is_whole_file =
            file.take(SEPARATOR_SAMPLE_BYTES).read_to_end(&mut sample)? < SEPARATOR_SAMPLE_BYTES as usize;
        let (separator, preamble_bytes) = match parse_declared_separator(&sample) {
            Some((separator, length)) => (separator, length as u64),
            None => (detect_separator(&sample, is_whole_file)?, 0),
        };
        Ok(Dialect {
            separator,
            has_quotes: true,
            preamble_bytes,
        })
    }
}

/// Parses a first line such as `sep=;`, which spreadsheets write. Returns the separator and the length of the line.
fn parse_declared_separator(sample: &[u8]) -> Option<(u8, usize)> {
    let text = sample.strip_prefix(BYTE_ORDER_MARK).unwrap_or(sample);
    let line = text.split_inclusive(|byte| *byte == b'\n').next()?;
    let content: Vec<u8> = line.iter().copied().filter(|byte| !b"\"\r\n".contains(byte)).collect();
    let (word, separator) = content.split_at_checked(4)?;
    match separator {
        [separator] if word.eq_ignore_ascii_case(b"sep=") => Some((*separator, sample.len() - text.len() + line.len())),
        _ => None,
    }
}

/// Returns the separator that has the highest [`score_separator`] score for `sample`, or a comma if no separator has a
/// positive score. Fails if the two best separators have the same positive score.
fn detect_separator(sample: &[u8], is_whole_file: bool) -> io::Result<u8> {
    let mut ranked = SEPARATORS.map(|separator| {
        (
            score_separator(sample, separator, is_whole_file).unwrap_or(0),
            separator,
        )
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
fn score_separator(sample: &[u8], separator: u8, is_whole_file: bool) -> Option<usize> {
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
    if !is_whole_file {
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
