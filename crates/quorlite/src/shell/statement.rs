//! Sends statements, and prints their results and errors.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::io::{self, Write};
use std::rc::Rc;
use std::time::Duration;

use serde_json::Value;
use sql_syntax::{StatementKind, TimeoutPragma};

use crate::client::{ClientError, OutgoingRequest, RequestTimeout};
use crate::output::OutputMode;
use crate::output::display::DisplayOptions;
use crate::output::renderer::{Renderer, TerminalSize};
use crate::output::text::{RED, colorize};
use crate::results::{self, CellValue, ResultSink, ResultSummary};
use crate::shell::query::make_json_body;
use crate::shell::session::{InputSource, ProgramName, Session};
use crate::shell::transaction_state::Location;
use crate::syntax::{self, ErrorSubject, FUNCTIONS, KEYWORDS, is_keyword};

/// The largest `db_timeout` that the server can parse, which is about 292 years.
const STATEMENT_TIMEOUT_MAX: Duration = Duration::from_nanos(i64::MAX.unsigned_abs());

/// The outcome of a request.
#[derive(Debug)]
pub struct RequestOutcome {
    /// The error of the first failed statement.
    pub error: Option<StatementError>,
    /// Whether the error rolled back earlier writes in the batch.
    pub is_rolled_back: bool,
}

/// The error of one statement in a request.
#[derive(Debug)]
pub struct StatementError {
    /// The index of the statement in the request.
    pub position: usize,
    /// The name of SQLite's result code.
    pub code: String,
    /// The server's error message.
    pub message: String,
}

/// Statements that are sent as one request.
#[derive(Debug)]
pub struct StatementBatch<'t> {
    /// The SQL strings. Each produces one result.
    pub texts: &'t [&'t str],
    /// Whether the shell sends no other SQL. Such a batch needs no session, so it can leave TEMP tables behind.
    pub is_whole_session: bool,
    /// The script position of each statement. Empty if all statements are at the session's current position.
    pub locations: &'t [Option<Location>],
    /// The client-side timeout. With [`RequestTimeout::None`], the shell also raises the server-side timeout from 30
    /// seconds to ten minutes.
    pub timeout: RequestTimeout,
}

impl<'t> StatementBatch<'t> {
    /// Creates a batch with the default timeout.
    pub fn new(texts: &'t [&'t str]) -> StatementBatch<'t> {
        StatementBatch {
            texts,
            is_whole_session: false,
            locations: &[],
            timeout: RequestTimeout::Default,
        }
    }
}

/// Sends `batch` as one request and prints its results.
///
/// # Errors
///
/// Fails if the request as a whole fails. An error in an individual statement is printed as that statement's result
/// instead.
pub fn send_batch(session: &mut Session, batch: &StatementBatch<'_>) -> Result<RequestOutcome, ClientError> {
    if batch.texts.iter().any(|text| syntax::changes_schema(text)) {
        session.schema.invalidate();
    }
    let is_read = !session.settings.forcewrites
        && batch
            .texts
            .iter()
            .all(|text| syntax::looks_like_query(text) || syntax::is_control(text));
    let path = if session.settings.forcewrites {
        "db/execute"
    } else if is_read && session.is_read_only_user {
        "db/query"
    } else {
        "db/request"
    };
    let result = send_and_print(session, path, batch);
    // A read-only user is not authorized to use `/db/request`, even for queries, so retry the query with
    // `/db/query`.
    if is_read && !session.is_read_only_user && matches!(result, Err(ClientError::Unauthorized(_))) {
        let result = send_and_print(session, "db/query", batch);
        session.is_read_only_user = result.is_ok();
        return result;
    }
    // If a write received no response, its outcome is unknown. The exception is a write inside an interactive
    // transaction, because the shell then rolls the transaction back.
    let is_outcome_unknown = session.transaction.token().is_none()
        && matches!(
            result,
            Err(ClientError::Interrupted | ClientError::ConnectionLost(_) | ClientError::Timeout(_))
        );
    if is_outcome_unknown && !is_read {
        session
            .print_error("The statement may still have taken effect. Check the data before you retry the statement.")?;
    }
    result
}

/// Sends a request to `/db/load`. The inner `Result` contains the last statement's result (JSON null if a SQLite file
/// was loaded), or the error message of the statement that failed.
///
/// # Errors
///
/// Fails if there is no response, or if the request as a whole fails.
pub fn send_load_request(
    session: &Session,
    request: &OutgoingRequest<'_>,
) -> Result<Result<Value, String>, ClientError> {
    let response = session.client.fetch(request)?.json()?;
    session.schema.invalidate();
    if let Some(error) = response["error"].as_str() {
        return Err(ClientError::Request(error.to_owned()));
    }
    let result = &response["results"][0];
    Ok(match result["error"].as_str() {
        Some(error) => Err(error.to_owned()),
        None => Ok(result.clone()),
    })
}

/// Sends `batch` to the API endpoint `path` and prints its results.
///
/// # Errors
///
/// Fails if there is no response, or if the request as a whole fails. An error in an individual statement is printed
/// and returned in the [`RequestOutcome`] instead.
pub fn send_and_print(
    session: &mut Session,
    path: &str,
    batch: &StatementBatch<'_>,
) -> Result<RequestOutcome, ClientError> {
    let client = Rc::clone(&session.client);
    let texts = batch.texts;
    let (statements, db_timeout) = apply_timeout_pragmas(session, texts);
    let statements: Vec<&str> = statements.iter().map(|text| &**text).collect();
    let path = path_with_parameters(session, path, batch, db_timeout);
    let timeout = http_timeout(session, batch, db_timeout);
    let mut request = OutgoingRequest::post(&path, make_json_body(&statements)).with_timeout(timeout);
    if !batch.is_whole_session {
        request = request.in_session(&session.transaction.headers);
    }
    let response = client.send(&request)?;
    if let Some(headers) = response.session_headers() {
        session.transaction.update(headers);
    }
    let response = response.error_for_status()?;
    let source = session.source;
    let screen = session.terminal_size();
    let mode = session.settings.mode.clone();
    let shows_timer = session.settings.timer;
    let shows_last_insert_id = session.settings.changes;
    let mut printer = ResultPrinter {
        texts,
        preserves_values: session.preserves_values(),
        name: session.name,
        display: session.display_options(),
        out: session.result_writer(),
        mode,
        screen,
        source,
        shows_timer,
        shows_last_insert_id,
        renderer: None,
        errors: Vec::new(),
        warnings: Vec::new(),
        result_count: 0,
        row_count_lines: Vec::new(),
        has_successful_write: false,
    };
    let outcome = results::parse_response(response, &mut printer);
    printer
        .flush_row_count_lines()
        .and_then(|()| printer.out.flush())
        .map_err(ClientError::Output)?;
    let errors = std::mem::take(&mut printer.errors);
    let warnings = std::mem::take(&mut printer.warnings);
    let is_rolled_back = printer.has_successful_write && !errors.is_empty();
    drop(printer);
    report_statement_errors(session, batch, &errors)?;
    for warning in warnings {
        session.print_error(&format!("Warning: {warning}"))?;
    }
    match outcome? {
        0 => Err(ClientError::Request("the server returned no results".to_owned())),
        _ => Ok(RequestOutcome {
            error: errors.into_iter().next(),
            is_rolled_back,
        }),
    }
}

/// Carries out each `PRAGMA db_timeout` in `texts` like the `.timeout` command. Returns the statements to send, and the
/// timeout for their request, which is the longest timeout that is set for any of the other statements.
///
/// The server accepts this PRAGMA only as a separate request, which would split an atomic batch. The PRAGMA is
/// therefore replaced with a query that returns the same result, e.g. `SELECT 600000 AS db_timeout`.
pub fn apply_timeout_pragmas<'t>(session: &mut Session, texts: &[&'t str]) -> (Vec<Cow<'t, str>>, Duration) {
    let mut statements = Vec::new();
    let mut longest = Duration::ZERO;
    for &text in texts {
        if let StatementKind::Timeout(TimeoutPragma::Statement(milliseconds)) = sql_syntax::classify(text) {
            let timeout = milliseconds.map_or(session.settings.timeout, Duration::from_millis);
            session.settings.timeout = timeout.min(STATEMENT_TIMEOUT_MAX);
            let query = format!("SELECT {} AS db_timeout", session.settings.timeout.as_millis());
            statements.push(Cow::Owned(query));
        } else {
            longest = longest.max(session.settings.timeout);
            statements.push(Cow::Borrowed(text));
        }
    }
    (statements, longest)
}

/// Counts and prints the `errors` of `batch`, unless they were already printed among its results.
fn report_statement_errors(
    session: &mut Session,
    batch: &StatementBatch<'_>,
    errors: &[StatementError],
) -> Result<(), ClientError> {
    if !errors.is_empty() {
        session.record_error();
    }
    for error in errors {
        session.stop_if_temp_table_is_lost(&error.code);
        if let Some(location) = batch.locations.get(error.position) {
            session.location.clone_from(location);
        }
        if session.terminal_size().is_some() {
            let statement = batch.texts.get(error.position).copied().unwrap_or_default();
            print_error_details(session, statement, &error.message)?;
        } else if session.source == InputSource::Script {
            session.print_error(&format!("Error: {}", error.message))?;
        }
    }
    Ok(())
}

/// Returns the client-side timeout for `batch`. Unless the user set `--http-timeout`, writes have no client-side
/// timeout, because disconnecting would cancel a write that is still within the server's time limit. The same applies
/// to queries if the user has set a limit, `db_timeout`.
fn http_timeout(session: &Session, batch: &StatementBatch<'_>, db_timeout: Duration) -> RequestTimeout {
    let is_read = batch.texts.iter().all(|text| syntax::looks_like_query(text));
    if session.has_http_timeout || is_read && db_timeout.is_zero() {
        batch.timeout
    } else {
        RequestTimeout::None
    }
}

/// Returns `path` with the URL parameters that the session's settings and `batch` require.
fn path_with_parameters(session: &Session, path: &str, batch: &StatementBatch<'_>, db_timeout: Duration) -> String {
    let mut path = format!("{path}?{}&sqlite_code", session.query_parameters());
    if batch.texts.len() > 1 {
        // Quorlite makes a multi-statement request atomic by default, but rqlite does so only if the `transaction`
        // parameter is set.
        path.push_str("&transaction");
    }
    if batch.timeout == RequestTimeout::None {
        path.push_str("&timeout=10m");
    }
    if !db_timeout.is_zero() {
        path = format!("{path}&db_timeout={}us", db_timeout.as_micros());
    }
    if session.settings.timer {
        path.push_str("&timings");
    }
    if session.settings.blobarray || session.preserves_values() {
        path.push_str("&blob_array");
    }
    // Text that is not valid UTF-8 fails an export, but must not prevent the user from looking at a table.
    path.push_str(if session.preserves_values() {
        "&stored_values"
    } else {
        "&lossy_text"
    });
    path
}

/// Prints the results of a request as they arrive.
struct ResultPrinter<'s> {
    texts: &'s [&'s str],
    out: Box<dyn Write + 's>,
    mode: OutputMode,
    preserves_values: bool,
    name: ProgramName,
    display: DisplayOptions,
    screen: Option<TerminalSize>,
    source: InputSource,
    shows_timer: bool,
    shows_last_insert_id: bool,
    renderer: Option<Box<dyn Renderer>>,
    /// Statement errors. In a terminal, they are printed after all results, because
    /// finding an error's position in the SQL may take another request. In a script, they are also printed last, to
    /// stderr.
    errors: Vec<StatementError>,
    warnings: Vec<String>,
    result_count: usize,
    /// "N rows affected" lines. They are buffered until the next table or the end of the response, because a later
    /// error may roll the writes back.
    row_count_lines: Vec<u8>,
    has_successful_write: bool,
}

impl ResultPrinter<'_> {
    fn flush_row_count_lines(&mut self) -> io::Result<()> {
        self.out.write_all(&std::mem::take(&mut self.row_count_lines))
    }
}

impl ResultSink for ResultPrinter<'_> {
    fn begin_table(&mut self, summary: &ResultSummary) -> io::Result<()> {
        self.flush_row_count_lines()?;
        let renderer = if self.preserves_values {
            self.mode.create_export_renderer()
        } else {
            self.mode.create_renderer(self.screen)
        };
        let renderer = self.renderer.insert(self.display.apply(renderer));
        renderer.begin_table(summary, &mut self.out)
    }

    fn push_row(&mut self, cells: &[CellValue<'_>]) -> io::Result<()> {
        match &mut self.renderer {
            Some(renderer) => renderer.write_row(cells, &mut self.out),
            None => Ok(()),
        }
    }

    fn end_result(&mut self, summary: ResultSummary) -> io::Result<()> {
        self.result_count += 1;
        if let Some(mut renderer) = self.renderer.take() {
            renderer.end_table(&mut self.out)?;
        }
        if let Some(error) = summary.error {
            if self.screen.is_none() && self.source != InputSource::Script {
                writeln!(self.out, "Error: {error}")?;
            }
            self.errors.push(StatementError {
                position: self.result_count - 1,
                code: summary.sqlite_code,
                message: error,
            });
            self.row_count_lines.clear();
            return Ok(());
        }
        let text = self.texts.get(self.result_count - 1).copied().unwrap_or_default();
        if syntax::is_control(text) {
            return Ok(());
        }
        self.warnings.extend(summary.warning);
        let time = if self.shows_timer { summary.time } else { None };
        if summary.is_table {
            return match time {
                Some(time) => writeln!(self.out, "Run Time: {time:.6} seconds"),
                None => Ok(()),
            };
        }
        let count = match summary.rows_affected {
            0 => 0,
            _ if !syntax::changes_rows(text) => 0,
            count => count,
        };
        // rqlite's shell prints "0 row affected", and scripts match on that text. Therefore, print "0 rows affected"
        // only if no script written for rqlite can be reading the output.
        let is_rqlite_script = self.name == ProgramName::Rqlite && self.source != InputSource::Terminal;
        let is_plural = count > 1 || (count == 0 && !is_rqlite_script);
        let plural = if is_plural { "s" } else { "" };
        let time = time.map(|time| format!(" ({time:.6} sec)")).unwrap_or_default();
        self.has_successful_write = true;
        writeln!(self.row_count_lines, "{count} row{plural} affected{time}")?;
        if self.shows_last_insert_id {
            writeln!(self.row_count_lines, "last insert ID: {}", summary.last_insert_id)?;
        }
        Ok(())
    }
}

/// Maximum number of occurrences of a token to check when locating a syntax error.
const ERROR_CANDIDATES_MAX: usize = 20;

/// Prints the error for `statement`. If possible, also underlines the error's position and suggests a correction.
fn print_error_details(session: &Session, statement: &str, error: &str) -> Result<(), ClientError> {
    let mut text = format!("{} {error}", colorize("Error:", RED));
    if let Some(subject) = syntax::parse_error_subject(error) {
        if let Some(span) = locate_error(session, statement, subject) {
            let _ = write!(text, "\n{}", syntax::underline_span(statement, span));
        }
        if let Some(suggestion) = suggest_name(session, statement, subject) {
            let _ = write!(text, "\n  Did you mean {suggestion}?");
        }
    }
    session.print_error(&text)
}

/// Returns the byte range in `statement` that caused an error.
///
/// For a syntax error, SQLite reports only the offending token, which may occur several times. In that case, the shell
/// sends the prefix of the statement up to each occurrence to the server for parsing. The first prefix that fails with
/// an error other than "incomplete input" ends at the offending occurrence.
fn locate_error(session: &Session, statement: &str, subject: ErrorSubject<'_>) -> Option<(usize, usize)> {
    let spans = syntax::find_error_spans(statement, subject);
    if spans.len() < 2 || !matches!(subject, ErrorSubject::Syntax(_)) {
        return spans.first().copied();
    }
    let prefixes = spans
        .iter()
        .take(ERROR_CANDIDATES_MAX)
        .map(|(_, end)| &statement[..*end]);
    let prefixes: Vec<&str> = prefixes.collect();
    let request = OutgoingRequest::post("db/sql", make_json_body(&prefixes)).with_timeout(RequestTimeout::Short);
    let response = session.client.fetch(&request).ok()?.json().ok()?;
    let fails = |result: &Value| {
        result["error"]
            .as_str()
            .is_some_and(|error| error != "incomplete input")
    };
    let first = response["results"].as_array()?.iter().position(fails)?;
    spans.get(first).copied()
}

/// Suggests the name that the user probably meant.
fn suggest_name(session: &Session, statement: &str, subject: ErrorSubject<'_>) -> Option<String> {
    let names = session.schema.load_names();
    let found = match subject {
        ErrorSubject::Table(name) => common::closest_match(name, names.tables()),
        ErrorSubject::Column(name) => common::closest_match(name, names.columns_for_statement(statement)),
        ErrorSubject::Function(name) => common::closest_match(name, FUNCTIONS.iter().copied()),
        ErrorSubject::Syntax(word) if !is_keyword(word) => common::closest_match(word, KEYWORDS.iter().copied()),
        ErrorSubject::Syntax(_) | ErrorSubject::EndOfInput => None,
    };
    found.map(str::to_owned)
}
