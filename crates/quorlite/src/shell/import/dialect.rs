//! Detects the separator, the header and the quoting of a CSV or TSV file from its first records.
//!
//! The header selects the separator. The rows matter only if the header contains several candidates, so a malformed row is
//! reported as such, and does not turn the file into a single column.

use std::io;
use std::path::Path;

use common::text::Encoding;

use crate::output::export::{is_missing_marker, parse_unquoted_field};
use crate::output::notation::{is_formatted_number, is_plain_number};
use crate::output::renderer::{DETECTED_SEPARATORS, name_needs_quotes};
use crate::shell::import::delimited::{Dialect, Record, RecordReader};

const SAMPLE_RECORDS_MAX: usize = 100;

/// Maximum number of lines of a title. A longer run of lines with one field is a table with one column.
const TITLE_RECORDS_MAX: usize = 10;

/// What is known about a file before its dialect is detected.
pub struct Clues<'a> {
    pub path: &'a Path,
    pub encoding: &'static Encoding,
    pub first_line: &'a str,
    /// The file's extension in lower case.
    pub extension: &'a str,
    /// The shell's column separator, which is used if the header contains it.
    pub separator: Option<&'a str>,
    /// The columns of the target table, if it exists.
    pub column_names: &'a [&'a str],
}

/// The first records of a file, as one separator splits them.
struct Sample {
    separator: u8,
    /// The records that appear to be a title.
    title: Vec<Record>,
    /// The header and the rows.
    records: Vec<Record>,
}

/// The evidence for a separator, with the strongest kind first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_preferred: bool,
    /// A quote inside an unquoted name suggests that this separator has split a quoted name.
    has_no_stray_quote: bool,
    is_even: bool,
    has_no_title: bool,
    /// A separator that a space follows is probably punctuation, so the field after it does not count.
    column_count: usize,
}

/// Detects the dialect of a file. Also returns the line of the header if a title precedes it.
///
/// # Errors
///
/// Fails if the separator or the header is ambiguous.
pub fn detect_dialect(clues: &Clues<'_>) -> io::Result<(Dialect, Option<u64>)> {
    let sample = match (
        clues.first_line.trim_matches('"').to_ascii_lowercase().as_bytes(),
        clues.extension,
    ) {
        // Spreadsheets write such a line to declare the separator.
        (&[b's', b'e', b'p', b'=', separator], _) => Sample::read(clues, separator, 1)?,
        (_, "tsv") => Sample::read(clues, b'\t', 0)?,
        // The name of the table's only column may contain a separator, as in `max(a,b)`.
        _ if is_column_name(clues.first_line, clues.column_names) && clues.first_line.contains(',') => {
            Sample::read(clues, b'\t', 0)?
        }
        _ if is_column_name(clues.first_line, clues.column_names) => Sample::read(clues, b',', 0)?,
        _ => choose_sample(clues)?,
    };
    let title_end = sample.check_title(clues.column_names)?;
    Ok((sample.describe_dialect(), title_end))
}

fn choose_sample(clues: &Clues<'_>) -> io::Result<Sample> {
    let preferred = match clues.separator.map(str::as_bytes) {
        Some(&[separator]) => separator,
        _ if clues
            .separator
            .is_some_and(|it| !it.is_empty() && clues.first_line.contains(it)) =>
        {
            return Err(io::Error::other(
                "the separator for .import must be one ASCII character",
            ));
        }
        _ => b'\t',
    };
    let has_preference = clues.separator.is_some() || clues.extension != "csv";
    let mut separators = DETECTED_SEPARATORS.map(|separator| separator as u8).to_vec();
    separators.retain(|separator| *separator != preferred);
    separators.push(preferred);
    let mut ranked = Vec::new();
    for separator in separators {
        let sample = Sample::read(clues, separator, 0)?;
        if let Some(rank) = sample.rank(has_preference.then_some(preferred)) {
            ranked.push((rank, sample));
        }
    }
    ranked.sort_by(|(one, _), (other, _)| other.cmp(one));
    if let [(rank, best), (next_rank, next), ..] = &ranked[..]
        && rank == next_rank
        && rank.is_even
    {
        let [best, next] = [best, next].map(|sample| sample.separator.escape_ascii());
        return Err(io::Error::other(format!(
            "ambiguous separator: the file could use either '{best}' or '{next}'; add a first line that declares \
             the separator, such as sep={next}"
        )));
    }
    match ranked.into_iter().next() {
        Some((_, best)) => Ok(best),
        None => Sample::read(clues, b',', 0),
    }
}

impl Sample {
    fn read(clues: &Clues<'_>, separator: u8, skipped_records: u64) -> io::Result<Sample> {
        let dialect = Dialect {
            separator,
            has_quotes: true,
            quotes_mean_text: true,
            is_padded: false,
            has_quoted_header: false,
            header_index: skipped_records,
        };
        let mut reader = RecordReader::open(clues.path, clues.encoding, dialect)?;
        let mut records = Vec::new();
        // The first pass reports a malformed record.
        while records.len() < SAMPLE_RECORDS_MAX && reader.read_record().unwrap_or(false) {
            records.push(reader.record.clone());
        }
        let has_one_field = |record: &&Record| record.fields.iter().skip(1).all(|text| text.trim().is_empty());
        let title_length = records.iter().take(TITLE_RECORDS_MAX).take_while(has_one_field).count();
        let has_title = match &records[title_length..] {
            table @ [header, _, ..] if title_length > 0 && !has_one_field(&header) => {
                let is_first_line_header = is_column_name(&records[0].fields[0], clues.column_names);
                is_even(table) && !header.fields.iter().any(is_number) && !is_first_line_header
            }
            _ => false,
        };
        let title = records.drain(..if has_title { title_length } else { 0 }).collect();
        Ok(Sample {
            separator,
            title,
            records,
        })
    }

    /// Returns `None` if the header does not contain the separator.
    fn rank(&self, preferred: Option<u8>) -> Option<Rank> {
        let header = self.records.first().filter(|header| header.fields.len() > 1)?;
        Some(Rank {
            is_preferred: preferred == Some(self.separator) && self.title.is_empty(),
            has_no_stray_quote: !list_unquoted_fields(header).any(|name| name.contains('"')),
            is_even: is_even(&self.records),
            has_no_title: self.title.is_empty(),
            column_count: header.fields.iter().filter(|name| !name.starts_with(' ')).count(),
        })
    }

    /// Returns the line of the header if a title precedes it. Fails if the title could be the header itself.
    fn check_title(&self, column_names: &[&str]) -> io::Result<Option<u64>> {
        let (Some(title), [header, rows @ ..]) = (self.title.last(), &self.records[..]) else {
            return Ok(None);
        };
        let names_columns = header.fields.iter().any(|name| is_column_name(name, column_names));
        let differs_from_rows = rows.iter().any(|row| row.fields.iter().any(is_number));
        if names_columns || differs_from_rows || header.line > title.line + 1 {
            return Ok(Some(header.line));
        }
        Err(io::Error::other(format!(
            "line {} may be a title above the header on line {}; remove the title, or create the table first",
            self.title[0].line, header.line
        )))
    }

    fn describe_dialect(&self) -> Dialect {
        let header = self.records.first().cloned().unwrap_or_default();
        let is_value = |text: &str| parse_unquoted_field(text).is_none() && !is_missing_marker(text);
        let has_unquoted_values = self.records.iter().flat_map(list_unquoted_fields).any(is_value);
        let separator = char::from(self.separator).to_string();
        let quotes_everything = header.fields.iter().zip(&header.is_quoted).any(|(name, is_quoted)| {
            // sqlite3 quotes more names than it has to, but keeps `""` and NULL apart.
            let is_quoted_by_sqlite3 =
                name.contains(|character: char| !character.is_ascii_graphic() || character == '\'');
            *is_quoted && !name_needs_quotes(name, &separator) && !(is_quoted_by_sqlite3 && has_unquoted_values)
        });
        let mut later_names = header.fields.iter().zip(&header.is_quoted).skip(1);
        Dialect {
            separator: self.separator,
            has_quotes: true,
            quotes_mean_text: !quotes_everything,
            is_padded: header.fields.len() > 1
                && later_names.all(|(name, is_quoted)| !is_quoted && name.starts_with(' ')),
            has_quoted_header: header.is_quoted.contains(&true),
            header_index: header.index,
        }
    }
}

fn list_unquoted_fields(record: &Record) -> impl Iterator<Item = &str> {
    let fields = record.fields.iter().zip(&record.is_quoted);
    fields.filter_map(|(text, is_quoted)| (!is_quoted).then_some(text))
}

fn is_even(records: &[Record]) -> bool {
    records
        .iter()
        .all(|record| record.fields.len() == records[0].fields.len())
}

fn is_number(text: &str) -> bool {
    is_plain_number(text.trim()) || is_formatted_number(text.trim())
}

fn is_column_name(text: &str, column_names: &[&str]) -> bool {
    sql_syntax::is_one_of(text, column_names) || sql_syntax::is_one_of(text.trim(), column_names)
}
