//! The first pass of an import, which determines the columns, counts the rows, and rejects a malformed or ambiguous file.
//!
//! A clean file is read once. The pass is repeated if it shows that numbers must be converted, or that quotes are data.

use crate::client::ClientError;
use crate::output::notation::DecimalMark;
use crate::output::text::format_row_count;
use crate::shell::import::column::{Column, DeclaredColumn};
use crate::shell::import::decimal_marks::{Example, FileEvidence, Notation};
use crate::shell::import::delimited::{Dialect, RecordReader};
use crate::shell::import::numbers::ColumnType;
use crate::shell::import::source::{Format, ImportFile};
use crate::syntax;

/// Maximum number of cells per INSERT statement. Larger statements do not make the import any faster.
const CELLS_PER_INSERT_MAX: usize = 2_000;

/// The result of the first pass over a file: its columns, their types, and its row count.
#[derive(Debug)]
pub struct ImportPlan {
    pub columns: Vec<Column>,
    /// Number of data rows in the file, excluding any header.
    pub rows: u64,
    /// A string that means NULL in every column.
    pub null: Option<String>,
    /// Messages about the parts of the file that are skipped or converted.
    pub notes: Vec<String>,
    quote_evidence: QuoteEvidence,
}

/// The signs that the quotes in a TSV file are data.
#[derive(Debug, Default)]
struct QuoteEvidence {
    has_needless_quotes: bool,
    has_multiline_fields: bool,
    has_blank_lines: bool,
}

impl ImportPlan {
    /// Scans the whole file. `declared` lists the columns of the existing table. Corrects the dialect of `source` if needed.
    pub fn scan(source: &mut ImportFile, declared: &[DeclaredColumn]) -> Result<ImportPlan, ClientError> {
        let quoted = Self::scan_and_check(source, declared);
        let Format::Delimited(
            dialect @ Dialect {
                separator: b'\t',
                has_quoted_header: false,
                ..
            },
        ) = source.format
        else {
            return quoted;
        };
        // Many programs write TSV without quoting, so a leading quote may be part of the data.
        let evidence = quoted.as_ref().ok().map(|plan| &plan.quote_evidence);
        let is_quoting_unlikely = evidence.is_none_or(|evidence| evidence.has_needless_quotes);
        if !is_quoting_unlikely && !evidence.is_some_and(|evidence| evidence.has_multiline_fields) {
            return quoted;
        }
        source.format = Format::Delimited(Dialect {
            has_quotes: false,
            ..dialect
        });
        match Self::scan_and_check(source, declared) {
            // An export adds a blank line after a field whose lines look like rows.
            Ok(mut plan) if is_quoting_unlikely || !plan.quote_evidence.has_blank_lines => {
                plan.notes.push(
                    "the file does not follow the quoting rules of CSV, so its quotes are imported as text".to_owned(),
                );
                Ok(plan)
            }
            Ok(_) | Err(_) => {
                source.format = Format::Delimited(dialect);
                quoted
            }
        }
    }

    /// Scans the file in its current dialect, and checks that each column can store its cells.
    fn scan_and_check(source: &ImportFile, declared: &[DeclaredColumn]) -> Result<ImportPlan, ClientError> {
        let mut plan = Self::scan_rows(source, declared, &[])?;
        let Format::Delimited(dialect) = source.format else {
            return Ok(plan);
        };
        let file = FileEvidence::collect(plan.columns.iter().map(|column| &column.marks), dialect.separator);
        let chosen_mark = source.options.decimal_mark;
        let notations = Vec::from_iter(plan.columns.iter().map(|column| {
            // A date or JSON column keeps its text, and so does a new column that has other text too.
            let may_have_numbers = column.declared_type().is_empty() && column.marks.first_text.is_none();
            if column.is_skipped || !column.expects_numbers && !may_have_numbers {
                return Notation::Plain;
            }
            let is_integer = column.declared_type().contains("INT");
            column.marks.choose_notation(chosen_mark, file, is_integer)
        }));
        let marks = Vec::from_iter(notations.iter().map(|notation| match notation {
            Notation::Formatted(mark) => Some(*mark),
            Notation::Plain | Notation::AssumedPlain(_) | Notation::Ambiguous(_) => None,
        }));
        if marks.iter().any(Option::is_some) {
            plan = Self::scan_rows(source, declared, &marks)?;
        }
        let columns = plan.columns.iter_mut().zip(notations);
        for (column, notation) in columns.filter(|(column, _)| !column.is_skipped) {
            plan.notes.extend(apply_notation(source, column, notation)?);
            plan.notes.extend(check_text_in_number_column(source, column)?);
        }
        Ok(plan)
    }

    /// Reads all rows to infer the column types. The numbers of each column are converted from its entry in `marks`.
    fn scan_rows(
        source: &ImportFile,
        declared: &[DeclaredColumn],
        marks: &[Option<DecimalMark>],
    ) -> Result<ImportPlan, ClientError> {
        let mut rows = source.open()?;
        let mut names = rows.list_column_names();
        let describe_title = |line| format!("skipping the title above the header on line {line}");
        let mut plan = ImportPlan {
            columns: Vec::new(),
            rows: 0,
            null: source.options.null.clone(),
            notes: Vec::from_iter(source.line_after_title.map(describe_title)),
            quote_evidence: QuoteEvidence::default(),
        };
        loop {
            let row = rows.next_row(&mut names)?;
            for (at, name) in names.iter().enumerate().skip(plan.columns.len()) {
                let mut column = Column::new(name, declared);
                let chosen_mark = source.options.decimal_mark.filter(|_| column.expects_numbers);
                column.decimal_mark = chosen_mark.or(marks.get(at).copied().flatten());
                let may_have_numbers = column.expects_numbers || column.declared_type().is_empty();
                column.converts_quoted_numbers = source.options.decimal_mark.map(|_| may_have_numbers);
                plan.columns.push(column);
            }
            let Some(mut row) = row else { break };
            plan.rows += 1;
            for (column, field) in plan.columns.iter_mut().zip(&mut row.fields) {
                column.detect_quoted_numbers(field, row.follows_text_marker);
                column.convert(field, plan.null.as_deref());
                column.infer_type_from_cell(field, row.line);
            }
        }
        // The JSON export of an empty table has no column names, which only an existing table does not need.
        let is_empty_json = rows.records().is_none() && plan.rows == 0;
        if plan.columns.is_empty() && (declared.is_empty() || !is_empty_json) {
            let hint = if is_empty_json { "; create the table first" } else { "" };
            return Err(ClientError::Usage(format!(
                "the file contains no rows with column names{hint}"
            )));
        }
        if let Some(records) = rows.records() {
            plan.record_layout(records, &rows.header);
        }
        Ok(plan)
    }

    /// Records the empty rows, the unused columns and the quotes that `records` has seen.
    fn record_layout(&mut self, records: &RecordReader, header: &[Option<String>]) {
        if records.empty_rows > 0 {
            self.notes.push(format!(
                "skipping {} whose fields are all empty",
                format_row_count(records.empty_rows)
            ));
        }
        for (number, (column, name)) in (1..).zip(self.columns.iter_mut().zip(header)) {
            if name.is_none() && !column.has_values {
                column.is_skipped = true;
                self.notes
                    .push(format!("skipping column {number}, which is empty and has no name"));
            }
        }
        // An export quotes all text in a column for numbers.
        let is_for_text = |at: &usize| !self.columns[*at].expects_numbers && !self.columns[*at].has_numbers();
        self.quote_evidence = QuoteEvidence {
            has_needless_quotes: records.needlessly_quoted_columns.iter().any(is_for_text),
            has_multiline_fields: records.has_multiline_fields && header.len() > 1,
            has_blank_lines: records.has_blank_lines(),
        };
    }

    /// Returns the statement that creates a table for these columns.
    pub fn create_table_sql(&self, table: &str) -> String {
        let columns = Vec::from_iter(self.inserted_columns().map(Column::definition)).join(", ");
        format!("CREATE TABLE {}({columns})", syntax::quote_identifier(table))
    }

    pub fn inserted_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| !column.is_skipped)
    }

    /// Returns the quoted, comma-separated names of the inserted columns.
    pub fn column_list(&self) -> String {
        let quote_name = |column: &Column| syntax::quote_identifier(&column.name);
        Vec::from_iter(self.inserted_columns().map(quote_name)).join(",")
    }

    /// Returns the number of rows per INSERT statement.
    pub fn rows_per_statement(&self) -> usize {
        (CELLS_PER_INSERT_MAX / self.columns.len().max(1)).max(1)
    }

    /// Maps a statement in a resent batch to a row: returns the index, within the batch, of the first row that the
    /// INSERT with index `statement` inserts.
    ///
    /// `chunk` is the index of the multi-row INSERT that failed in the first attempt. In the resent batch, that INSERT
    /// is split into one statement per row, which shifts the indexes of the later statements.
    pub fn first_row_of_statement(&self, statement: usize, chunk: usize) -> u64 {
        let rows_per_chunk = self.rows_per_statement();
        let row = if statement < chunk {
            statement * rows_per_chunk
        } else {
            chunk * rows_per_chunk + statement - chunk
        };
        row as u64
    }
}

/// Makes a column TEXT if it cannot be converted from `notation`, and returns a note about any conversion. Fails if the
/// numbers of an existing column are ambiguous.
fn apply_notation(source: &ImportFile, column: &mut Column, notation: Notation) -> Result<Option<String>, ClientError> {
    let name = syntax::quote_identifier(&column.name);
    Ok(match notation {
        Notation::Plain => None,
        Notation::AssumedPlain(Example { text, .. }) => Some(format!(
            "{text} in the column {name} is read as a decimal fraction; if its point groups thousands, import the file with --decimal-mark comma instead"
        )),
        // A column that ends up as text keeps the spelling in the file.
        Notation::Formatted(_) if column.is_text() && !column.expects_numbers => {
            column.decimal_mark = None;
            None
        }
        Notation::Formatted(DecimalMark::Point) => {
            Some(format!("{name} has commas between thousands, so 1,200 means 1200"))
        }
        Notation::Formatted(DecimalMark::Comma) => Some(format!(
            "{name} has decimal commas, so 1,5 means 1.5 and 1.200 means 1200"
        )),
        Notation::Ambiguous(Example { line, text }) => {
            let reason = format!(
                "{text} in the column {name} could have either a decimal mark or a thousands separator; add --decimal-mark point or --decimal-mark comma"
            );
            if column.declared.is_some() {
                return Err(source.reject(line, reason));
            }
            column.kind = ColumnType::Text;
            Some(format!("{name} is TEXT because {reason}"))
        }
    })
}

/// Fails if a column for numbers would receive unquoted text. Returns a note if it receives other text.
fn check_text_in_number_column(source: &ImportFile, column: &Column) -> Result<Option<String>, ClientError> {
    let name = syntax::quote_identifier(&column.name);
    let sql_type = column.declared_type();
    match (&column.first_unquoted_text, &column.first_quoted_text) {
        _ if !column.expects_numbers => Ok(None),
        // Many schemas declare their dates as NUMERIC.
        (Some(Example { line, text }), _) if sql_type != "NUMERIC" => Err(source.reject(
            *line,
            format!(
                "{text:?} is not a valid value for the {sql_type} column {name}; correct it, quote it to store it as text, or pass it as the third argument if it means NULL"
            ),
        )),
        (Some(Example { line, text }), _) | (None, Some(Example { line, text })) => {
            Ok(Some(format!("the {sql_type} column {name} receives text, such as {text:?} on line {line}")))
        }
        (None, None) => Ok(None),
    }
}
