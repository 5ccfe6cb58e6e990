//! Commands that copy data between the cluster and files: `.backup`, `.dump`, `.restore`, `.boot` and `.export`.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::Path;
use std::rc::Rc;

use crate::client::completeness::read_complete_backup;
use crate::client::files::{DEFAULT_MODE, InputFile, download_to_file, write_atomically};
use crate::client::upload::{FileFormat, ProgressBar, ProgressCounter, ProgressUnit, Upload};
use crate::client::{ClientError, OutgoingRequest, RequestTimeout};
use crate::output::OutputMode;
use crate::output::display::DisplayOptions;
use crate::output::renderer::Renderer;
use crate::output::text::format_row_count;
use crate::recovery::RestoreFile;
use crate::results::{self, CellValue, ResultSink, ResultSummary};
use crate::shell::command_arguments::{
    parse_path, parse_table_name, reject_option, require_argument, split_first_word,
};
use crate::shell::query::{make_json_body, query_rows, query_rows_at_level};
use crate::shell::session::Session;
use crate::syntax;

const EXPORT_BUFFER_BYTES: usize = 64 * 1024;

/// Backs up the database to a file.
pub fn backup_database(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    // In `sqlite3`, the name of a database can precede the file. It must not become part of the file's name.
    let argument = argument.strip_prefix("main ").map_or(argument, str::trim_start);
    let path = parse_path(argument, "an output file for the backup")?;
    download_to_file(&session.client, "db/backup", Path::new(&path))?;
    session.print("backup file written successfully")
}

/// Writes the database, or some tables, to a file as SQL. Without an argument, prints the whole database.
pub fn dump_database(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let mut path = "db/backup?fmt=sql".to_owned();
    if argument.is_empty() {
        let client = Rc::clone(&session.client);
        let response = client.fetch(&OutgoingRequest::get(&path).with_timeout(RequestTimeout::None))?;
        let mut out = session.result_writer();
        read_complete_backup(response, |chunk| Ok(out.write_all(chunk)?))?;
        return out.flush().map_err(ClientError::Output);
    }
    reject_option(argument)?;
    let (file, tables) = split_first_word(argument);
    check_file_is_not_table(session, &file)?;
    if !tables.is_empty() {
        let tables = form_urlencoded::byte_serialize(tables.as_bytes()).collect::<String>();
        path.push_str(&format!("&tables={tables}"));
    }
    download_to_file(&session.client, &path, Path::new(&file))?;
    session.print("SQL text file written successfully")
}

/// Fails if `file` names a table, a list of tables, or a LIKE pattern for tables. In `sqlite3`, `.dump users` prints
/// that table, so its users do not expect the command to overwrite a file.
fn check_file_is_not_table(session: &Session, file: &str) -> Result<(), ClientError> {
    if file.contains('/') {
        return Ok(());
    }
    let literal = syntax::quote_literal(file);
    let names: Vec<String> = file.split(',').chain([file]).map(syntax::quote_literal).collect();
    let query = format!(
        "SELECT name FROM sqlite_master WHERE type IN ('table', 'view') \
         AND (name COLLATE NOCASE IN ({}) OR instr({literal}, '%') AND name LIKE {literal}) ORDER BY name",
        names.join(", ")
    );
    let tables = match query_rows(&session.client, &query, RequestTimeout::Default, None) {
        // A user who may only take backups can still dump the database.
        Err(ClientError::Unauthorized(_)) => return Ok(()),
        rows => rows?.concat(),
    };
    let Some(first) = tables.first() else { return Ok(()) };
    let output = format!("{}.sql", first.replace(|c: char| !c.is_alphanumeric(), "_"));
    Err(ClientError::Usage(format!(
        "{first} is a table, but the first argument of .dump is the output file; to dump the table, enter: .dump {output} \
         {}; to write the whole database to a file with that name, use the path ./{file}",
        tables.join(",")
    )))
}

/// Loads a SQLite database or SQL text into the cluster.
pub fn restore_database(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let path = parse_path(argument, "an input file to restore from")?;
    session.check_input_is_not_script(&path)?;
    let file = RestoreFile::open(Path::new(&path))?;
    // A SQL dump usually starts with `PRAGMA foreign_keys=OFF`. On an rqlite server, that setting would stay in effect
    // on the connection that runs the dump. Append a PRAGMA that restores the server's configured setting.
    let status = session
        .client
        .fetch(&OutgoingRequest::get("status?key=store"))?
        .json()?;
    let suffix = if status["db_conf"]["fk_constraints"] == true {
        "\n;PRAGMA foreign_keys=ON;"
    } else {
        "\n;PRAGMA foreign_keys=OFF;"
    };
    let outcome = file.load(&session.client, &session.transaction.headers, suffix);
    session.schema.invalidate();
    match outcome.map_err(|error| ClientError::Request(error.to_string()))? {
        Ok(result) if result.is_null() => {}
        Ok(result) => {
            let number = |name: &str| result[name].as_i64().unwrap_or(0);
            session.print(&format!("last inserted ID: {}", number("last_insert_id")))?;
            session.print(&format!("rows affected: {}", number("rows_affected")))?;
        }
        Err(error) => {
            session.record_error();
            return session.print_error(&format!("Error: {error}"));
        }
    }
    session.print("Database restored successfully.")
}

/// Replaces the database of a single-node cluster with a SQLite file.
pub fn boot_node(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let path = parse_path(argument, "an input file to boot from")?;
    session.check_input_is_not_script(&path)?;
    let input = InputFile::open(Path::new(&path))?;
    let (is_sqlite, length) = input.inspect()?;
    if !is_sqlite {
        return Err(ClientError::Usage(format!("{path} is not a valid SQLite file")));
    }
    session.client.fetch(&OutgoingRequest::get("status"))?;
    let counter = ProgressCounter::new(Some(length), ProgressUnit::Bytes);
    let progress = ProgressBar::show(&counter);
    let upload = Upload::file(input.path(), FileFormat::Sqlite, &counter);
    let request = OutgoingRequest::post("boot", upload)
        .with_timeout(RequestTimeout::None)
        .in_session(&session.transaction.headers);
    let outcome = session.client.fetch(&request);
    drop(progress);
    session.schema.invalidate();
    match outcome {
        Ok(_) => session.print("Node booted successfully."),
        Err(ClientError::Status { status, body }) => {
            let reason = format!("boot failed, status code: {}: {body}", status.as_u16());
            Err(ClientError::Request(reason))
        }
        Err(error) => session.warn_if_outcome_is_unknown("boot", Err(error)),
    }
}

/// Writes the rows of a table or a query to a file.
pub fn export_rows(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let argument = require_argument(argument, "a file name, followed by a table or a query")?;
    let (path, what) = split_first_word(argument);
    let path = path.as_str();
    let what = require_argument(what.trim().trim_end_matches(';'), "a table or a query to export")?;
    let table = parse_table_name(what);
    let mode = export_mode_for_path(path, table.as_deref().unwrap_or("tab"))?;
    let query = match &table {
        Some(table) => make_table_query(session, table, &mode)?,
        None => what.to_owned(),
    };
    let mut url = format!("db/query?{}", session.query_parameters());
    let has_blob_literals = mode == OutputMode::Markdown;
    url.push_str(match mode {
        OutputMode::Markdown => "&lossy_text",
        _ => "&stored_values&blob_array",
    });
    let request = OutgoingRequest::post(&url, make_json_body(&[&query]))
        .with_timeout(RequestTimeout::None)
        .in_session(&session.transaction.headers);
    let response = session.client.fetch(&request)?;
    let counter = ProgressCounter::new(None, ProgressUnit::Rows);
    let progress = ProgressBar::show(&counter);
    let rows = write_atomically(Path::new(path), DEFAULT_MODE, |temp_path| {
        let mut writer = ExportWriter {
            out: BufWriter::with_capacity(
                EXPORT_BUFFER_BYTES,
                File::create(temp_path).map_err(ClientError::file(temp_path))?,
            ),
            renderer: DisplayOptions {
                has_blob_literals,
                ..DisplayOptions::default()
            }
            .apply(mode.create_export_renderer()),
            counter: &counter,
            rows: 0,
            error: None,
        };
        results::parse_response(response, &mut writer)?;
        writer.out.flush().map_err(ClientError::file(temp_path))?;
        match writer.error {
            Some(error) => Err(ClientError::Request(error)),
            None => Ok(writer.rows),
        }
    })?;
    drop(progress);
    session.print(&format!("{} written to {path}", format_row_count(rows)))
}

/// Returns the query that exports `table`. INSERT statements must not have values for generated columns.
fn make_table_query(session: &Session, table: &str, mode: &OutputMode) -> Result<String, ClientError> {
    let mut columns = Vec::new();
    if mode.writes_sql() {
        // `table_info` omits generated columns.
        let query = format!("SELECT name FROM pragma_table_info({})", syntax::quote_literal(table));
        let token = session.transaction.token();
        let rows = query_rows_at_level(&session.client, &query, session.settings.consistency, token)?;
        columns.extend(rows.iter().flatten().map(|name| syntax::quote_identifier(name)));
    }
    if columns.is_empty() {
        columns.push("*".to_owned());
    }
    let table = syntax::quote_identifier(table);
    Ok(format!("SELECT {} FROM {table}", columns.join(", ")))
}

/// Selects the output mode from the extension of `path`. `table` is the table name for the INSERT statements in a
/// `.sql` file.
fn export_mode_for_path(path: &str, table: &str) -> Result<OutputMode, ClientError> {
    let extension = Path::new(path)
        .extension()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    Ok(match extension.as_str() {
        "csv" => OutputMode::Csv,
        "tsv" => OutputMode::Tsv,
        "json" => OutputMode::Json,
        "jsonl" | "ndjson" => OutputMode::Jsonl,
        "sql" => OutputMode::Insert(table.to_owned()),
        "md" => OutputMode::Markdown,
        _ => {
            return Err(ClientError::Usage(format!(
                "{path}: unsupported file extension; use .csv, .tsv, .json, .jsonl, .md or .sql"
            )));
        }
    })
}

/// Writes the rows of an export to its file.
struct ExportWriter<'a> {
    out: BufWriter<File>,
    renderer: Box<dyn Renderer>,
    counter: &'a ProgressCounter,
    rows: u64,
    error: Option<String>,
}

impl ResultSink for ExportWriter<'_> {
    fn begin_table(&mut self, summary: &ResultSummary) -> io::Result<()> {
        self.renderer.begin_table(summary, &mut self.out)
    }

    fn push_row(&mut self, cells: &[CellValue<'_>]) -> io::Result<()> {
        self.rows += 1;
        self.counter.add(1);
        self.renderer.write_row(cells, &mut self.out)
    }

    fn end_result(&mut self, summary: ResultSummary) -> io::Result<()> {
        self.error = summary.error;
        if summary.is_table {
            self.renderer.end_table(&mut self.out)
        } else {
            Ok(())
        }
    }
}
