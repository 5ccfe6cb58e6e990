//! `.import`: atomically inserts the rows of a file into a table.
//!
//! The file is read twice. The first pass infers the column types. The second pass generates multi-row INSERT
//! statements, which are sent in one request if they fit. A larger file is loaded into a staging table, which is
//! renamed or copied into the target at the end. What fits depends on the memory of the nodes, so the shell sends
//! smaller requests after status 413. It never does so after another error, because the rows may have been inserted.
//!
//! ```text
//!  ImportFile ──scan──► ImportPlan ──► Batch ──► one request: CREATE TABLE, INSERT …
//!                                        └─► too large: several requests into a staging table
//! ```

mod encoding;
mod source;

use std::io;
use std::sync::Arc;
use std::time::Instant;

use crate::admin::settings::fetch_settings;
use crate::client::upload::{ProgressBar, ProgressCounter, ProgressUnit, Upload};
use crate::client::{ClientError, OutgoingRequest, RequestTimeout, WRITE_BYTES_MAX};
use crate::output::OutputMode;
use crate::output::export::{INFINITIES, MISSING_VALUE_MARKERS};
use crate::output::renderer::LIST_SEPARATOR;
use crate::output::text::format_row_count;
use crate::results::{self, CellValue, ResultSink, ResultSummary};
use crate::shell::command_arguments::{reject_option, require_argument, split_first_word};
use crate::shell::import::source::{Field, ImportFile, RowReader};
use crate::shell::query::{make_json_body, query_rows};
use crate::shell::session::Session;
use crate::syntax;

#[cfg(test)]
mod tests;

/// The text that separates the target table's name from the shell's process ID in the name of a staging table. For
/// example, an import into `pets` uses a staging table such as `pets: unfinished import 4711`.
const STAGING_TABLE_INFIX: &str = ": unfinished import ";
/// Approximate size of each request to a staging table, until the server rejects one as too large. Other clients'
/// writes can run between these requests.
const STAGED_BATCH_BYTES: usize = 8 * 1024 * 1024;

/// Runs `.import FILE TABLE [NULL]`. The optional third argument is the text that represents NULL in the file.
pub fn import_file(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let after_csv_option = argument.strip_prefix("--csv ").map(str::trim_start);
    let argument = require_argument(after_csv_option.unwrap_or(argument), "a file and a table")?;
    reject_option(argument)?;
    let (path, rest) = split_first_word(argument);
    reject_option(rest)?;
    let (table, null) = split_first_word(rest);
    // The text for NULL can start with one dash, as in `-inf`.
    if null.starts_with("--") {
        reject_option(null)?;
    }
    let table = table.as_str();
    require_argument(table, "the table to import into")?;
    session.check_input_is_not_script(&path)?;
    let list_separator = (session.settings.mode == OutputMode::List).then_some(LIST_SEPARATOR);
    let selected_separator = session.settings.separators.column.as_deref().or(list_separator);
    let separator = after_csv_option.and(Some(",")).or(selected_separator);
    let source = ImportFile::new(&path, Some(null).filter(|null| !null.is_empty()), separator)?;
    for staging_table in fetch_staging_tables(session, RequestTimeout::Default)?
        .iter()
        .filter(|staging_table| staging_table.split(STAGING_TABLE_INFIX).next() == Some(table))
    {
        session.print(&staging_table_cleanup_hint(staging_table))?;
    }
    let started = Instant::now();
    let declared = fetch_existing_columns(session, table)?;
    let plan = ImportPlan::scan(&source, &declared)?;
    print_plan(session, &plan, table, declared.is_empty())?;
    let import = Import {
        source: &source,
        plan: &plan,
        counter: ProgressCounter::new(Some(plan.rows), ProgressUnit::Rows),
    };
    let outcome = if declared.is_empty() {
        import.import_in_one_request(session, table, Some(plan.create_table_sql(table)))?
    } else if plan.rows > 0 {
        // A row may reference a row that a later INSERT of the same import adds.
        let setup = references_itself(session, table)?.then(|| "PRAGMA defer_foreign_keys=ON".to_owned());
        import.import_in_one_request(session, table, setup)?
    } else {
        BatchOutcome::Inserted
    };
    if outcome == BatchOutcome::TooLarge {
        session.print("the file is too large for one write, so its rows are collected in a staging table first")?;
        import.import_through_staging_table(session, table, declared.is_empty())?;
    }
    session.schema.invalidate();
    let seconds = started.elapsed().as_secs_f64();
    let rate = plan.rows as f64 / seconds;
    session.print(&format!(
        "{} imported into {table} in {seconds:.1} s, {rate:.0} rows/s",
        format_row_count(plan.rows)
    ))
}

/// Returns the names of all staging tables. Such a table may belong to a running import or may have been left behind by
/// a shell that was killed; the two cases cannot be distinguished.
pub fn fetch_staging_tables(session: &Session, timeout: RequestTimeout) -> Result<Vec<String>, ClientError> {
    let query = format!(
        "SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE '%{STAGING_TABLE_INFIX}%' ORDER BY name"
    );
    let found = query_rows(&session.client, &query, timeout, None)?;
    Ok(found.into_iter().flatten().collect())
}

/// Returns a message that explains how to drop `staging_table`, one of the tables returned by [`fetch_staging_tables`].
pub fn staging_table_cleanup_hint(staging_table: &str) -> String {
    let name = syntax::quote_identifier(staging_table);
    format!("An interrupted import left a staging table. If the import is no longer running: DROP TABLE {name};")
}

/// A column of the existing table.
struct DeclaredColumn {
    name: String,
    sql_type: String,
    is_generated: bool,
}

/// Returns the table's columns. The list is empty if the table does not exist.
fn fetch_existing_columns(session: &Session, table: &str) -> Result<Vec<DeclaredColumn>, ClientError> {
    let query = format!(
        "SELECT name, type, hidden IN (2, 3) FROM pragma_table_xinfo({})",
        syntax::quote_literal(table)
    );
    let found = query_rows(&session.client, &query, RequestTimeout::Default, None)?;
    let columns = found.into_iter().filter_map(|row| {
        let [name, sql_type, is_generated]: [String; 3] = row.try_into().ok()?;
        Some(DeclaredColumn {
            name,
            sql_type,
            is_generated: is_generated == "1",
        })
    });
    Ok(columns.collect())
}

/// Returns whether `table` has a foreign key to itself.
fn references_itself(session: &Session, table: &str) -> Result<bool, ClientError> {
    let table = syntax::quote_literal(table);
    let query = format!("SELECT 1 FROM pragma_foreign_key_list({table}) WHERE \"table\" = {table} COLLATE NOCASE");
    Ok(!query_rows(&session.client, &query, RequestTimeout::Default, None)?.is_empty())
}

/// Returns false if the cluster setting `changes` is known to be off. Not every user may read the settings.
fn may_capture_changes(session: &Session) -> Result<bool, ClientError> {
    match fetch_settings(&session.client) {
        Ok(settings) => Ok(settings.changes),
        Err(ClientError::Interrupted) => Err(ClientError::Interrupted),
        Err(_) => Ok(true),
    }
}

/// Prints the row count and the inferred columns. If `is_new` is true (the import creates the table), also explains why
/// any column that looks numeric is stored as TEXT.
fn print_plan(session: &Session, plan: &ImportPlan, table: &str, is_new: bool) -> Result<(), ClientError> {
    let what = if is_new { "new table" } else { "existing table" };
    let columns: Vec<String> = plan.inserted_columns().map(Column::definition).collect();
    session.print(&format!(
        "importing {} into the {what} {table}({})",
        format_row_count(plan.rows),
        columns.join(", ")
    ))?;
    for column in plan.columns.iter().filter(|column| column.is_generated) {
        let name = syntax::quote_identifier(&column.name);
        session.print(&format!(
            "{name} is a generated column, so its values in the file are ignored"
        ))?;
    }
    if is_new {
        for hint in plan.columns.iter().filter_map(|column| column.type_hint()) {
            session.print(&hint)?;
        }
    }
    Ok(())
}

/// An import in progress.
struct Import<'a> {
    source: &'a ImportFile,
    plan: &'a ImportPlan,
    counter: Arc<ProgressCounter>,
}

#[derive(PartialEq, Eq)]
enum BatchOutcome {
    Inserted,
    /// The batch had no effect, and must be split. It has at least two rows.
    TooLarge,
}

impl Import<'_> {
    /// Imports the whole file in one atomic request.
    fn import_in_one_request(
        &self,
        session: &Session,
        table: &str,
        setup: Option<String>,
    ) -> Result<BatchOutcome, ClientError> {
        let _progress = ProgressBar::show(&self.counter);
        let mut rows = self.source.open()?;
        let target = TargetTable {
            name: table,
            plan: self.plan,
            setup,
        };
        // A batch that ends before the file does is too large to be sent.
        let limit = BatchLimit {
            bytes: WRITE_BYTES_MAX,
            rows: u64::MAX,
        };
        let batch = Batch::from_rows(&target, &mut rows, limit, None, &self.counter)?;
        session.warn_if_outcome_is_unknown("import", self.send_batch(session, &target, batch, 0))
    }

    /// Imports the rows into a staging table in several requests. Then renames the staging table, or copies its rows
    /// into the target.
    fn import_through_staging_table(&self, session: &Session, table: &str, is_new: bool) -> Result<(), ClientError> {
        self.counter.reset();
        let _progress = ProgressBar::show(&self.counter);
        let name = format!("{table}{STAGING_TABLE_INFIX}{}", std::process::id());
        let create = if is_new {
            self.plan.create_table_sql(&name)
        } else {
            // Declare the staging table's columns without types, so that SQLite does not convert the values before they
            // are copied into the existing table.
            format!(
                "CREATE TABLE {}({})",
                syntax::quote_identifier(&name),
                self.plan.column_list()
            )
        };
        let result = self.fill_staging_table(session, &name, create).and_then(|()| {
            let from = syntax::quote_identifier(&name);
            let to = syntax::quote_identifier(table);
            let columns = self.plan.column_list();
            let copy = format!("INSERT INTO {to}({columns}) SELECT {columns} FROM {from}");
            let remove = format!("DROP TABLE {from}");
            let outcome = if is_new && may_capture_changes(session)? {
                // A consumer that selects the target by its name would never receive the rows of a renamed table.
                run_atomically(session, &[&self.plan.create_table_sql(table), &copy, &remove])
            } else if is_new {
                // SQLite renames no table while any view or trigger is invalid, e.g. because it reads a missing table.
                match execute_transaction(
                    session,
                    make_json_body(&[&format!("ALTER TABLE {from} RENAME TO {to}")]),
                ) {
                    Ok(Some(_)) => run_atomically(session, &[&self.plan.create_table_sql(table), &copy, &remove]),
                    outcome => outcome.map(drop),
                }
            } else {
                run_atomically(session, &[&copy, &remove])
            };
            session.warn_if_outcome_is_unknown("import", outcome)
        });
        if result.is_err() {
            // Drop the staging table, and report the original error even if that fails. `.doctor` and later imports
            // recognize a leftover staging table by its name.
            session.client.catch_interrupts();
            let _ = run_atomically(
                session,
                &[&format!("DROP TABLE IF EXISTS {}", syntax::quote_identifier(&name))],
            );
        }
        result
    }

    fn fill_staging_table(&self, session: &Session, name: &str, create: String) -> Result<(), ClientError> {
        let mut rows = self.source.open()?;
        let mut target = TargetTable {
            name,
            plan: self.plan,
            setup: Some(create),
        };
        let mut done = 0;
        let mut limit = BatchLimit {
            bytes: STAGED_BATCH_BYTES,
            rows: u64::MAX,
        };
        while done < self.plan.rows {
            let batch = Batch::from_rows(&target, &mut rows, limit, None, &self.counter)?;
            let (count, bytes) = (batch.rows, batch.json.len());
            if self.send_batch(session, &target, batch, done)? == BatchOutcome::Inserted {
                target.setup = None;
                done += count;
                limit.rows = u64::MAX;
                continue;
            }
            // Halve the rows too, because the last row may account for most of the size. Only the lower size applies
            // to later batches, so that one large row does not slow down the rest of the import.
            limit = BatchLimit {
                bytes: limit.bytes.min(bytes / 2),
                rows: count / 2,
            };
            rows = self.open_at_row(done)?;
            self.counter.reset();
            self.counter.add(done);
        }
        Ok(())
    }

    fn open_at_row(&self, row: u64) -> Result<RowReader, ClientError> {
        let mut rows = self.source.open()?;
        rows.skip_rows(row)?;
        Ok(rows)
    }

    /// Returns the error that ends the import because of the row with index `row`.
    fn fail_at_row(&self, row: u64, error: &str) -> Result<BatchOutcome, ClientError> {
        let line = self.open_at_row(row)?.next_row_line_number();
        Err(ClientError::Request(format!(
            "line {line}: {error}. Nothing was imported"
        )))
    }

    /// Sends `batch`. `rows_before` is the number of rows in the file that precede the batch.
    ///
    /// If a multi-row INSERT fails, the batch is resent with that statement split into single-row INSERTs, to find the
    /// line of the file that caused the error. Resending is safe, because the first attempt was rolled back.
    fn send_batch(
        &self,
        session: &Session,
        target: &TargetTable<'_>,
        batch: Batch,
        rows_before: u64,
    ) -> Result<BatchOutcome, ClientError> {
        let setup_count = usize::from(target.setup.is_some());
        let reject_size = |advice: &str| match batch.rows {
            0 | 1 => self.fail_at_row(rows_before, &format!("the row is too large for one write; {advice}")),
            _ => Ok(BatchOutcome::TooLarge),
        };
        if batch.json.len() > WRITE_BYTES_MAX {
            return reject_size("shorten it to less than 64 MiB");
        }
        let (statement, error) = match execute_transaction(session, Upload::json(batch.json)) {
            Ok(None) => return Ok(BatchOutcome::Inserted),
            Ok(Some(failure)) => failure,
            Err(error) if error.is_too_large() => {
                return reject_size(&format!("shorten it, or raise the limit of the nodes ({error})"));
            }
            Err(error) => return Err(error),
        };
        let Some(chunk) = statement.checked_sub(setup_count) else {
            return Err(ClientError::Request(error));
        };
        let same_rows = BatchLimit {
            bytes: usize::MAX,
            rows: batch.rows,
        };
        let counter = ProgressCounter::new(None, ProgressUnit::Rows);
        let retry = Batch::from_rows(
            target,
            &mut self.open_at_row(rows_before)?,
            same_rows,
            Some(chunk),
            &counter,
        )?;
        let (statement, error) = match execute_transaction(session, Upload::json(retry.json)) {
            Ok(None) => return Ok(BatchOutcome::Inserted),
            Ok(Some(failure)) => failure,
            // Splitting the statement has made the batch larger.
            Err(rejection) if rejection.is_too_large() => (statement, format!("{error}, in this row or a later one")),
            Err(error) => return Err(error),
        };
        let row = self
            .plan
            .first_row_of_statement(statement.saturating_sub(setup_count), chunk);
        self.fail_at_row(rows_before + row, &error)
    }
}

/// Runs `statements` in one transaction. Fails with the error of the first statement that fails.
fn run_atomically(session: &Session, statements: &[&str]) -> Result<(), ClientError> {
    match execute_transaction(session, make_json_body(statements))? {
        Some((_, error)) => Err(ClientError::Request(error)),
        None => Ok(()),
    }
}

/// Sends the statements in `upload` as one transaction. Returns the index and error message of the first failed
/// statement, if any.
fn execute_transaction(session: &Session, upload: Upload) -> Result<Option<(usize, String)>, ClientError> {
    // The session carries PRAGMAs such as `foreign_keys` and `query_only`, which also apply to an import.
    let request = OutgoingRequest::post("db/execute?transaction", upload)
        .with_timeout(RequestTimeout::None)
        .in_session(&session.transaction.headers);
    let mut first = FirstErrorSink::default();
    results::parse_response(session.client.fetch(&request)?, &mut first)?;
    Ok(first.error)
}

/// Records the first error in a response.
#[derive(Default)]
struct FirstErrorSink {
    result_count: usize,
    error: Option<(usize, String)>,
}

impl ResultSink for FirstErrorSink {
    fn push_row(&mut self, _cells: &[CellValue<'_>]) -> io::Result<()> {
        Ok(())
    }

    fn end_result(&mut self, summary: ResultSummary) -> io::Result<()> {
        if let (None, Some(error)) = (&self.error, summary.error) {
            self.error = Some((self.result_count, error));
        }
        self.result_count += 1;
        Ok(())
    }
}

/// The table that a batch inserts into: either the user's table or a staging table.
struct TargetTable<'a> {
    name: &'a str,
    plan: &'a ImportPlan,
    /// A statement that precedes the INSERT statements of the next batch, such as CREATE TABLE.
    setup: Option<String>,
}

/// The INSERT statements for one request.
struct Batch {
    /// The request body.
    json: Vec<u8>,
    rows: u64,
}

/// A batch ends with the row that reaches either limit.
#[derive(Clone, Copy)]
struct BatchLimit {
    bytes: usize,
    rows: u64,
}

impl Batch {
    /// Reads rows and builds INSERT statements until the request reaches `limit`. If `split_chunk` is
    /// given, the INSERT with that index is replaced with one INSERT per row, so that an error can be traced to its
    /// row.
    fn from_rows(
        table: &TargetTable<'_>,
        rows: &mut RowReader,
        limit: BatchLimit,
        split_chunk: Option<usize>,
        counter: &ProgressCounter,
    ) -> Result<Batch, ClientError> {
        let plan = table.plan;
        let mut names: Vec<String> = plan.columns.iter().map(|column| column.name.clone()).collect();
        let mut json = vec![b'['];
        if let Some(setup) = &table.setup {
            push_json_string(setup, &mut json);
        }
        let mut statement = InsertBuilder::new(table);
        let mut count = 0;
        while let Some(cells) = rows.next_row(&mut names)? {
            statement.add_row(plan, &cells);
            let chunk = count / plan.rows_per_statement();
            count += 1;
            let is_full = count % plan.rows_per_statement() == 0;
            if is_full || split_chunk == Some(chunk) {
                statement.flush_statement(&mut json);
            }
            if is_full {
                counter.add(plan.rows_per_statement() as u64);
            }
            if json.len() + statement.text.len() >= limit.bytes || count as u64 >= limit.rows {
                break;
            }
        }
        counter.add((count % plan.rows_per_statement()) as u64);
        statement.flush_statement(&mut json);
        json.push(b']');
        Ok(Batch {
            json,
            rows: count as u64,
        })
    }
}

/// Builds a multi-row statement such as `INSERT INTO t(a,b) VALUES(1,'x'),(2,'y')`. The values are written as literals,
/// because the server processes literals about twice as fast as bound parameters.
struct InsertBuilder {
    insert: String,
    text: String,
}

impl InsertBuilder {
    fn new(table: &TargetTable<'_>) -> InsertBuilder {
        InsertBuilder {
            insert: format!(
                "INSERT INTO {}({}) VALUES(",
                syntax::quote_identifier(table.name),
                table.plan.column_list()
            ),
            text: String::new(),
        }
    }

    fn add_row(&mut self, plan: &ImportPlan, cells: &[Field<'_>]) {
        self.text
            .push_str(if self.text.is_empty() { &self.insert } else { ",(" });
        let start = self.text.len();
        for (at, column) in plan.columns.iter().enumerate().filter(|(_, it)| !it.is_generated) {
            if self.text.len() > start {
                self.text.push(',');
            }
            // A row from a JSON Lines file has cells only for the columns that had been seen when the row was read. The
            // remaining columns are NULL.
            match cells.get(at).unwrap_or(&Field::Typed(CellValue::Null)) {
                field if plan.is_null(column, field) => self.text.push_str("NULL"),
                Field::Untyped(text) if column.is_number(text, text_round_trips) => self.text.push_str(text),
                Field::Typed(CellValue::Number(text)) if column.is_number(text, value_round_trips) => {
                    self.text.push_str(text);
                }
                Field::Untyped(text) | Field::Typed(CellValue::Number(text)) => {
                    self.text.push_str(&syntax::quote_literal(text));
                }
                Field::Typed(cell) => self.text.push_str(&cell.to_sql()),
            }
        }
        self.text.push(')');
    }

    fn flush_statement(&mut self, json: &mut Vec<u8>) {
        if self.text.is_empty() {
            return;
        }
        if json.len() > 1 {
            json.push(b',');
        }
        push_json_string(&self.text, json);
        self.text.clear();
    }
}

/// Appends `text` as a JSON string.
fn push_json_string(text: &str, json: &mut Vec<u8>) {
    let quoted = serde_json::to_writer(json, text);
    debug_assert!(quoted.is_ok(), "writing a string to memory cannot fail");
}

/// Maximum number of cells per INSERT statement. Larger statements do not make the import any faster.
const CELLS_PER_INSERT_MAX: usize = 2_000;

/// Integers up to this magnitude can be represented exactly as REAL.
const EXACT_INTEGER_IN_REAL_MAX: u64 = 1 << 53;

/// The narrowest type that fits all cells of a column. The variants are ordered from narrowest to widest.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ColumnType {
    /// The column contains no values other than NULL and missing-value markers such as `NA`.
    #[default]
    Empty,
    Integer,
    Real,
    Text,
    Blob,
}

/// The number of digits after the decimal point in the numbers of a column.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Scale {
    /// The column has no numbers so far.
    #[default]
    Unknown,
    /// All numbers have this many decimals, and fit into a REAL. Trailing zeros, as in `135.20`, are then only
    /// formatting, whereas `1.1` and `1.10` in the same column may be different versions.
    Fixed(usize),
    Variable,
}

impl Scale {
    /// Returns the scale after the column has received the number `text`. `is_exact` is true if the number is already
    /// known to fit into a REAL.
    fn add_number(self, text: &str, is_exact: bool) -> Scale {
        if self == Scale::Variable {
            return self;
        }
        let scale = match text.split_once('.') {
            Some((_, decimals)) if !text.contains(['e', 'E']) && (is_exact || value_round_trips(text)) => {
                Scale::Fixed(decimals.len())
            }
            _ => Scale::Variable,
        };
        if self == Scale::Unknown || self == scale {
            scale
        } else {
            Scale::Variable
        }
    }
}

/// The inferred properties of a column in the file.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Column {
    name: String,
    kind: ColumnType,
    /// Whether the target table already has this column, with an affinity other than TEXT. Such a column can store both
    /// numbers and other values.
    accepts_numbers: bool,
    /// Whether the target table computes this column, so that it cannot be inserted.
    is_generated: bool,
    /// The first number that would be altered if SQLite stored it as a number, e.g. `9.50` in a CSV file, which reads
    /// back as `9.5`. A column that contains such a number is stored as TEXT, unless its scale is fixed.
    first_inexact_number: Option<String>,
    scale: Scale,
    /// The first integer that would lose precision in a REAL column.
    first_long_integer: Option<String>,
}

impl Column {
    fn infer_type_from_cell(&mut self, cell: &Field<'_>) {
        let (kind, text, is_exact) = match cell {
            Field::Typed(CellValue::Null) => return,
            Field::Untyped(text) if is_missing_marker(text) => return,
            // The JSON syntax already identifies this cell as a number, so only its value must be preserved, not its
            // formatting.
            Field::Typed(CellValue::Number(text)) => (
                numeric_type(text).unwrap_or(ColumnType::Real),
                *text,
                value_round_trips(text),
            ),
            Field::Untyped(text) => (
                numeric_type(text).unwrap_or(ColumnType::Text),
                *text,
                text_round_trips(text),
            ),
            Field::Typed(CellValue::Bool(_)) => (ColumnType::Integer, "", true),
            Field::Typed(CellValue::Text(_)) => (ColumnType::Text, "", true),
            Field::Typed(CellValue::Blob(_)) => (ColumnType::Blob, "", true),
        };
        self.kind = self.kind.max(kind);
        let is_number = matches!(kind, ColumnType::Integer | ColumnType::Real);
        if is_number {
            self.scale = self.scale.add_number(text, is_exact);
        }
        if is_number && !is_exact && self.first_inexact_number.is_none() {
            self.first_inexact_number = Some(text.to_owned());
        }
        let is_long = kind == ColumnType::Integer && text.len() > 15 && self.first_long_integer.is_none();
        if is_long
            && text
                .parse::<i64>()
                .is_ok_and(|number| number.unsigned_abs() > EXACT_INTEGER_IN_REAL_MAX)
        {
            self.first_long_integer = Some(text.to_owned());
        }
    }

    /// Returns whether the column is stored as TEXT.
    fn is_text(&self) -> bool {
        matches!(self.kind, ColumnType::Text | ColumnType::Empty) || self.example_of_altered_number().is_some()
    }

    /// Returns whether `text` is inserted as a number. If the column also contains text or BLOBs, `text` is inserted as
    /// a number only if the column can store numbers and `round_trips` confirms that the conversion is lossless.
    fn is_number(&self, text: &str, round_trips: fn(&str) -> bool) -> bool {
        if self.is_text() || self.kind == ColumnType::Blob {
            let is_number = numeric_type(text).is_some() || INFINITIES.contains(&text);
            return (self.accepts_numbers || self.kind == ColumnType::Blob) && is_number && round_trips(text);
        }
        true
    }

    /// If all cells are numbers, returns an example of a cell that would be altered if it were stored in a numeric
    /// column, e.g. `9.50`.
    fn example_of_altered_number(&self) -> Option<&str> {
        if self.kind >= ColumnType::Text || matches!(self.scale, Scale::Fixed(_)) {
            return None;
        }
        match &self.first_inexact_number {
            Some(number) => Some(number),
            None if self.kind == ColumnType::Real => self.first_long_integer.as_deref(),
            None => None,
        }
    }

    /// If the column looks numeric but is stored as TEXT, returns a message that explains why.
    fn type_hint(&self) -> Option<String> {
        let text = self.example_of_altered_number()?;
        let number = text.parse::<f64>().unwrap_or_default();
        let name = syntax::quote_identifier(&self.name);
        Some(format!(
            "{name} is TEXT because {text} would be read back as {number:?}. To store numbers, create the table \
             before importing and declare the column as {name} REAL"
        ))
    }

    /// Returns the column's type in SQL.
    fn sql_type(&self) -> &'static str {
        match self.kind {
            _ if self.is_text() => "TEXT",
            ColumnType::Integer => "INTEGER",
            ColumnType::Blob => "BLOB",
            _ => "REAL",
        }
    }

    /// Formats the column definition, e.g. `dep_time INTEGER`.
    fn definition(&self) -> String {
        format!("{} {}", syntax::quote_identifier(&self.name), self.sql_type())
    }

    /// Returns whether `text` is a placeholder for a missing value, such as `NA`. Placeholders apply only to numeric
    /// columns. In a text column, `NA` may be real data, e.g. the country code of Namibia.
    fn is_missing_value(&self, text: &str) -> bool {
        matches!(self.kind, ColumnType::Integer | ColumnType::Real) && is_missing_marker(text)
    }
}

/// The result of the first pass over a file: its columns, their types, and its row count.
#[derive(Debug)]
struct ImportPlan {
    columns: Vec<Column>,
    /// Number of data rows in the file, excluding any header.
    rows: u64,
    /// A string that means NULL in every column.
    null: Option<String>,
}

impl ImportPlan {
    /// Returns whether `field` in `column` is a placeholder that is imported as NULL.
    fn is_null(&self, column: &Column, field: &Field<'_>) -> bool {
        is_null_marker(field, self.null.as_deref())
            || matches!(field, Field::Untyped(text) if column.is_missing_value(text))
    }

    /// Scans the whole file to infer the column types. `declared` lists the existing table's
    /// columns; a column that is declared with a text type remains TEXT.
    fn scan(source: &ImportFile, declared: &[DeclaredColumn]) -> Result<ImportPlan, ClientError> {
        let mut rows = source.open()?;
        let header = rows.header()?;
        let is_json = header.is_none();
        let mut names = header.unwrap_or_default();
        let mut columns: Vec<Column> = Vec::new();
        let mut count = 0;
        while let Some(cells) = rows.next_row(&mut names)? {
            count += 1;
            if columns.len() < cells.len() {
                columns.resize(cells.len(), Column::default());
            }
            for (column, cell) in columns.iter_mut().zip(&cells) {
                if !is_null_marker(cell, source.null.as_deref()) {
                    column.infer_type_from_cell(cell);
                }
            }
        }
        columns.resize(names.len(), Column::default());
        for (column, name) in columns.iter_mut().zip(names) {
            let found = declared
                .iter()
                .find(|declared| declared.name.eq_ignore_ascii_case(&name));
            // Apply SQLite's rules for determining whether a declared column type has TEXT affinity.
            let is_text = found.is_some_and(|declared| {
                let kind = declared.sql_type.to_uppercase();
                !kind.contains("INT") && ["CHAR", "CLOB", "TEXT"].iter().any(|word| kind.contains(word))
            });
            if is_text {
                column.kind = ColumnType::Text;
            }
            column.accepts_numbers = found.is_some() && !is_text;
            column.is_generated = found.is_some_and(|declared| declared.is_generated);
            column.name = name;
        }
        // The JSON export of an empty table has no column names, which only an existing table does not need.
        let is_empty_json = is_json && count == 0;
        if columns.is_empty() && (declared.is_empty() || !is_empty_json) {
            let hint = if is_empty_json { "; create the table first" } else { "" };
            return Err(ClientError::Usage(format!(
                "the file contains no rows with column names{hint}"
            )));
        }
        Ok(ImportPlan {
            columns,
            rows: count,
            null: source.null.clone(),
        })
    }

    /// Returns the statement that creates a table for these columns.
    fn create_table_sql(&self, table: &str) -> String {
        let columns: Vec<String> = self.columns.iter().map(Column::definition).collect();
        format!(
            "CREATE TABLE {}({})",
            syntax::quote_identifier(table),
            columns.join(", ")
        )
    }

    fn inserted_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| !column.is_generated)
    }

    /// Returns the quoted, comma-separated names of the inserted columns.
    fn column_list(&self) -> String {
        let names: Vec<String> = self
            .inserted_columns()
            .map(|column| syntax::quote_identifier(&column.name))
            .collect();
        names.join(",")
    }

    /// Returns the number of rows per INSERT statement.
    fn rows_per_statement(&self) -> usize {
        (CELLS_PER_INSERT_MAX / self.columns.len().max(1)).max(1)
    }

    /// Maps a statement in a resent batch to a row: returns the index, within the batch, of the first row that the
    /// INSERT with index `statement` inserts.
    ///
    /// `chunk` is the index of the multi-row INSERT that failed in the first attempt. In the resent batch, that INSERT
    /// is split into one statement per row, which shifts the indexes of the later statements.
    fn first_row_of_statement(&self, statement: usize, chunk: usize) -> u64 {
        let rows_per_chunk = self.rows_per_statement();
        let row = if statement < chunk {
            statement * rows_per_chunk
        } else {
            chunk * rows_per_chunk + statement - chunk
        };
        row as u64
    }
}

/// Returns whether `field` equals `null`, the optional string that the user passed to `.import` to represent NULL.
fn is_null_marker(field: &Field<'_>, null: Option<&str>) -> bool {
    match field {
        Field::Untyped(text) => null == Some(text),
        Field::Typed(CellValue::Text(text)) => null == Some(text),
        Field::Typed(_) => false,
    }
}

/// Returns whether `text` is one of [`MISSING_VALUE_MARKERS`]. Checking the first byte rules out most cells quickly.
fn is_missing_marker(text: &str) -> bool {
    matches!(text.as_bytes().first(), Some(b'N' | b'n')) && MISSING_VALUE_MARKERS.contains(&text)
}

/// Returns whether `text` is unchanged after SQLite stores it as a number and formats it again.
///
/// This is true for `4.25` and `3.0`, but not for `1.10` (a version or an amount) or `557e92` (a hexadecimal color). An
/// exponent is accepted only with an explicit sign, as in `1e+20`, because that is how programs format floating-point
/// numbers. Some programs omit the zero before the decimal point, so `.097` counts as `0.097`.
fn text_round_trips(text: &str) -> bool {
    if text.starts_with('.') || text.starts_with("-.") {
        return text_round_trips(&text.replacen('.', "0.", 1));
    }
    if text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-') {
        return text != "-0";
    }
    let Ok(number) = text.parse::<f64>() else { return false };
    let Some((mantissa, exponent)) = text.split_once(['e', 'E']) else {
        let written = number.to_string();
        return text == written || text.strip_suffix(".0") == Some(written.as_str());
    };
    let written = format!("{number:e}");
    let Some((written_mantissa, written_exponent)) = written.split_once('e') else {
        return false;
    };
    exponent.starts_with(['+', '-'])
        && mantissa.strip_suffix(".0").unwrap_or(mantissa) == written_mantissa
        && exponent.parse::<i32>().ok() == written_exponent.parse().ok()
}

/// Returns whether all significant digits of the number `text` are preserved when SQLite stores it as INTEGER or REAL.
fn value_round_trips(text: &str) -> bool {
    let Ok(number) = text.parse::<f64>() else { return false };
    INFINITIES.contains(&text)
        || text.parse::<i64>().is_ok()
        || significant_digits(text) == significant_digits(&number.to_string())
}

/// Returns the significant digits of a number.
fn significant_digits(text: &str) -> String {
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
    digits.trim_matches('0').to_owned()
}

/// Returns the numeric type of `text`, or `None` if `text` is not a number. A value with leading zeros, such as a
/// postal code, does not count as a number.
fn numeric_type(text: &str) -> Option<ColumnType> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    if !matches!(digits.as_bytes(), [b'0'..=b'9' | b'.', ..]) {
        return None;
    }
    let has_leading_zero = digits.len() > 1 && digits.starts_with('0') && digits.as_bytes()[1].is_ascii_digit();
    if has_leading_zero {
        return None;
    }
    if digits.bytes().all(|byte| byte.is_ascii_digit()) {
        // An integer that does not fit into an `i64`, such as a 20-digit identifier, is treated as text, because
        // storing it as REAL would lose its last digits.
        return (digits.len() < 19 || text.parse::<i64>().is_ok()).then_some(ColumnType::Integer);
    }
    let is_decimal = digits
        .bytes()
        .all(|byte| byte.is_ascii_digit() || b".eE+-".contains(&byte))
        && !digits.ends_with('.')
        && !digits.contains(".e")
        && !digits.contains(".E");
    (is_decimal && text.parse::<f64>().is_ok_and(f64::is_finite)).then_some(ColumnType::Real)
}
