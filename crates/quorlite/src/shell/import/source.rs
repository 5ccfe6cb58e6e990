//! Detects the format of an imported file, and reads its rows.

use std::io::{self, BufRead as _};
use std::path::{Path, PathBuf};

use common::sqlite_header;
use common::text::{Encoding, MalformedText, UTF_8};

use crate::client::ClientError;
use crate::client::completeness::GZIP_MAGIC;
use crate::client::files::InputFile;
use crate::output::notation::DecimalMark;
use crate::shell::import::delimited::{Dialect, FileText, RecordReader, open_text};
use crate::shell::import::dialect::{Clues, detect_dialect};
use crate::shell::import::field::Field;
use crate::shell::import::json::{parse_json_row, read_array_element};
use crate::syntax::make_names_unique;

const SPREADSHEET_ADVICE: &str = "is a workbook or a ZIP archive; save the sheet as CSV UTF-8, or extract the archive";

/// The magic bytes of formats that are not text, and what to do with such a file.
const BINARY_FORMATS: [(&[u8], &str); 4] = [
    (b"PK\x03\x04", SPREADSHEET_ADVICE),
    (b"\xd0\xcf\x11\xe0", SPREADSHEET_ADVICE),
    (GZIP_MAGIC, "is compressed with gzip; decompress it with gunzip first"),
    (sqlite_header::MAGIC, "is a SQLite database; load it with .restore"),
];

/// The user's description of a file.
#[derive(Debug, Default)]
pub struct FileOptions {
    /// The encoding of a file without a byte order mark. The default is UTF-8.
    pub encoding: Option<&'static Encoding>,
    pub decimal_mark: Option<DecimalMark>,
    /// The shell's column separator, which is used if the header contains it.
    pub separator: Option<String>,
    /// A string that means NULL in every column.
    pub null: Option<String>,
}

/// A file to import.
#[derive(Debug)]
pub struct ImportFile {
    input: InputFile,
    pub options: FileOptions,
    pub format: Format,
    /// The line of the header, if a title precedes it.
    pub line_after_title: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
pub enum Format {
    Delimited(Dialect),
    JsonArray,
    JsonLines,
}

impl ImportFile {
    /// Opens the file or pipe at `path`, and detects its format. The extensions `.json`, `.jsonl` and `.ndjson` select
    /// JSON, `.tsv` selects TSV, and `.csv` selects CSV. Otherwise, the content determines the format.
    ///
    /// `column_names` are the columns of the target table, which help to find the header.
    pub fn new(path: &str, options: FileOptions, column_names: &[&str]) -> Result<ImportFile, ClientError> {
        let input = InputFile::open(Path::new(path))?;
        let extension = Path::new(path).extension().unwrap_or_default();
        let extension = extension.to_string_lossy().to_lowercase();
        let magic = input.read_head(sqlite_header::MAGIC.len())?;
        let binary_format = BINARY_FORMATS.iter().find(|(start, _)| magic.starts_with(start));
        let advice = match extension.as_str() {
            "sql" => Some("is a SQL script; run it with .read"),
            "md" => Some("is a Markdown file; export CSV or JSON instead"),
            _ => binary_format.map(|(_, advice)| *advice),
        };
        if let Some(advice) = advice {
            return Err(ClientError::Usage(format!("{path} {advice}")));
        }
        let encoding = options.encoding.unwrap_or(UTF_8);
        let mut text = open_text(input.path(), encoding).map_err(ClientError::file(path))?;
        let head = text
            .fill_buf()
            .map_err(|error| make_line_error(&input.name, 1, error))?;
        // The buffer may end inside a character.
        let head = String::from_utf8_lossy(head);
        let first_line = head.split(['\r', '\n']).next().unwrap_or_default();
        if first_line.contains('\0') {
            let reason =
                "found a NUL character; if the file is UTF-16 without a byte order mark, add --encoding utf-16le";
            return Err(make_line_error(&input.name, 1, io::Error::other(reason)));
        }
        let symbols = Vec::from_iter(head.bytes().filter(|byte| !byte.is_ascii_whitespace()).take(2));
        let is_delimited = matches!(extension.as_str(), "csv" | "tsv");
        let (format, line_after_title) = match (extension.as_str(), &symbols[..]) {
            ("json" | "jsonl" | "ndjson", [b'[', ..]) | (_, b"[{" | b"[]") if !is_delimited => {
                (Format::JsonArray, None)
            }
            ("json" | "jsonl" | "ndjson", _) | (_, b"{\"") if !is_delimited => (Format::JsonLines, None),
            _ => {
                let clues = Clues {
                    path: input.path(),
                    encoding,
                    first_line,
                    extension: &extension,
                    separator: options.separator.as_deref(),
                    column_names,
                };
                let (dialect, line_after_title) = detect_dialect(&clues).map_err(ClientError::file(path))?;
                (Format::Delimited(dialect), line_after_title)
            }
        };
        Ok(ImportFile {
            input,
            options,
            format,
            line_after_title,
        })
    }

    /// Opens the file at its first row.
    pub fn open(&self) -> Result<RowReader, ClientError> {
        let (path, encoding) = (self.input.path(), self.options.encoding.unwrap_or(UTF_8));
        let text = String::new();
        let reader = match self.format {
            Format::JsonArray => open_text(path, encoding).map(|file| Reader::Array { file, text }),
            Format::JsonLines => open_text(path, encoding).map(|file| Reader::Lines { file, text }),
            Format::Delimited(dialect) => {
                RecordReader::open(path, encoding, dialect).map(|it| Reader::Delimited(Box::new(it)))
            }
        };
        let mut rows = RowReader {
            path: self.input.name.clone(),
            reader: reader.map_err(ClientError::file(&self.input.name))?,
            header: Vec::new(),
            line: u64::from(matches!(self.format, Format::JsonArray)),
        };
        rows.read_header()?;
        Ok(rows)
    }

    /// Returns the error that rejects the file because of its content on `line`.
    pub fn reject(&self, line: u64, reason: String) -> ClientError {
        make_line_error(&self.input.name, line, io::Error::other(reason))
    }
}

enum Reader {
    Delimited(Box<RecordReader>),
    Lines { file: FileText, text: String },
    Array { file: FileText, text: String },
}

/// A row, and the line on which it starts.
pub struct Row<'t> {
    pub fields: Vec<Field<'t>>,
    pub line: u64,
    pub follows_text_marker: bool,
}

/// A sequential reader for the rows of a file.
pub struct RowReader {
    path: PathBuf,
    reader: Reader,
    /// The name of each column of a CSV or TSV file, or `None` if its field in the header is empty.
    pub header: Vec<Option<String>>,
    /// The line on which the most recent row starts, or the header of a CSV or TSV file.
    line: u64,
}

impl RowReader {
    fn read_header(&mut self) -> Result<(), ClientError> {
        let Reader::Delimited(reader) = &mut self.reader else {
            return Ok(());
        };
        reader
            .read_record()
            .map_err(|error| make_line_error(&self.path, reader.record.line, error))?;
        self.line = reader.record.line;
        for (name, field) in reader.record.fields.iter().zip(reader.fields()) {
            let is_quoted = reader.record.is_quoted[self.header.len()];
            let name = if is_quoted { name } else { name.trim() };
            self.header
                .push((!name.is_empty() || matches!(field, Field::Quoted(_))).then(|| name.to_owned()));
        }
        Ok(())
    }

    /// Returns the names in the header, made unique. JSON has none, because each row has its own keys.
    pub fn list_column_names(&self) -> Vec<String> {
        let mut names = Vec::from_iter(self.header.iter().map(|name| name.clone().unwrap_or_default()));
        make_names_unique(&mut names);
        names
    }

    /// Returns the reader of the records of a CSV or TSV file.
    pub fn records(&self) -> Option<&RecordReader> {
        match &self.reader {
            Reader::Delimited(reader) => Some(reader),
            Reader::Lines { .. } | Reader::Array { .. } => None,
        }
    }

    /// Returns the next row, with its fields in the order of `columns`, or `None` at the end of the file. If a JSON row
    /// has keys that are not in `columns` yet, they are appended to `columns`.
    ///
    /// # Errors
    ///
    /// Fails with the line number if the row is malformed, or if the file cannot be read.
    pub fn next_row(&mut self, columns: &mut Vec<String>) -> Result<Option<Row<'_>>, ClientError> {
        let line = &mut self.line;
        let mut follows_text_marker = false;
        let fields = match &mut self.reader {
            Reader::Delimited(reader) => {
                let has_record = reader.read_record();
                (*line, follows_text_marker) = (reader.record.line, reader.record.follows_text_marker);
                let reader = &**reader;
                has_record
                    .and_then(|has_record| has_record.then(|| check_fields(reader, self.header.len())).transpose())
            }
            Reader::Array { file, text } => read_array_element(file, text, line)
                .and_then(|has_row| has_row.then(|| parse_json_row(text, columns)).transpose()),
            Reader::Lines { file, text } => loop {
                text.clear();
                *line += 1;
                match file.read_line(text) {
                    Ok(0) => break Ok(None),
                    Ok(_) if text.trim().is_empty() => {}
                    Ok(_) => break parse_json_row(text, columns).map(Some),
                    Err(error) => break Err(error),
                }
            },
        };
        let line = *line;
        let fields = fields.map_err(|error| make_line_error(&self.path, line, error))?;
        Ok(fields.map(|fields| Row {
            fields,
            line,
            follows_text_marker,
        }))
    }

    /// Skips the next `count` rows.
    pub fn skip_rows(&mut self, count: u64) -> Result<(), ClientError> {
        let mut columns = Vec::new();
        for _ in 0..count {
            self.next_row(&mut columns)?;
        }
        Ok(())
    }
}

fn check_fields(reader: &RecordReader, expected: usize) -> io::Result<Vec<Field<'_>>> {
    let found = reader.record.fields.len();
    if found == expected {
        return Ok(reader.fields());
    }
    let hint = if found > expected {
        "; quote any field that contains the separator, and remove any title above the header"
    } else {
        ""
    };
    let plural = if found == 1 { "" } else { "s" };
    Err(io::Error::other(format!(
        "found {found} field{plural}, but the header has {expected}{hint}"
    )))
}

fn make_line_error(path: &Path, line: u64, error: io::Error) -> ClientError {
    let path = path.display();
    ClientError::Usage(match error.downcast::<MalformedText>() {
        // Legacy encodings cannot be distinguished from each other, so a guess could garble text.
        Ok(malformed) => format!(
            "{path}, {malformed}. Nothing was imported. If the file is encoded in Windows-1252, as Excel's CSV files \
             often are, add --encoding windows-1252"
        ),
        Err(error) => format!("{path}, line {line}: {error}. Nothing was imported"),
    })
}
