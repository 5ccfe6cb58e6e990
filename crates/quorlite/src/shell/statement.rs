//! Sends statements, and prints their results and errors.

use std::borrow::Cow;
use std::io::{self, Write};
use std::rc::Rc;
use std::time::Duration;

use sql_syntax::{StatementKind, TimeoutPragma};

use crate::client::{ClientError, OutgoingRequest, RequestTimeout};
use crate::output::OutputMode;
use crate::output::display::DisplayOptions;
use crate::output::plan::PlanRenderer;
use crate::output::renderer::{Renderer, TerminalSize};
use crate::results::{self, CellValue, ResultSink, ResultSummary};
use crate::shell::hints::print_error_details;
use crate::shell::query::{check_syntax, make_json_body};
use crate::shell::session::{InputSource, ProgramName, Session};
use crate::shell::transaction_state::Location;
use crate::syntax;

/// The largest `db_timeout` that the server can parse, which is about 292 years.
const STATEMENT_TIMEOUT_MAX: Duration = Duration::from_nanos(i64::MAX.unsigned_abs());

/// A larger request is sent without a syntax check, which would upload it twice.
const SYNTAX_CHECK_BYTES_MAX: usize = 256 * 1024;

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
    // `/db/request` would pass a query that it cannot prepare to the writer, e.g. because of a misspelled table.
    let is_single_select =
        session.transaction.token().is_none() && matches!(batch.texts, [text] if syntax::is_select(text));
    if is_read && (is_single_select || session.is_read_only_user) {
        return send_and_print(session, "db/query", batch);
    }
    if let Some(error) = find_syntax_error(session, batch)? {
        return report_syntax_error(session, batch, error);
    }
    let path = if session.settings.forcewrites {
        "db/execute"
    } else {
        "db/request"
    };
    let result = send_and_print(session, path, batch);
    session.has_completed_write |= !is_read && result.is_ok();
    // A read-only user is not authorized to use `/db/request`, even for queries, so retry the query with
    // `/db/query`.
    if is_read && matches!(result, Err(ClientError::Unauthorized(_))) {
        let result = send_and_print(session, "db/query", batch);
        session.is_read_only_user = result.is_ok();
        return result;
    }
    // Inside an interactive transaction, the outcome is never unknown, because the shell rolls the transaction back.
    if is_read || session.transaction.token().is_some() {
        return result;
    }
    session.warn_if_outcome_is_unknown("statement", result)
}

/// Returns the first syntax error in `batch`, without involving the writer.
///
/// The server parses a write only when it is that write's turn, so a typo would otherwise wait behind a slow write of
/// another client. The check takes a round trip. A script therefore omits it for queries and row changes after its first
/// write has completed.
fn find_syntax_error(session: &Session, batch: &StatementBatch<'_>) -> Result<Option<StatementError>, ClientError> {
    if batch.texts.iter().map(|text| text.len()).sum::<usize>() > SYNTAX_CHECK_BYTES_MAX {
        return Ok(None);
    }
    let checks_everything = session.is_typed() || !session.has_completed_write;
    let needs_check = |text: &str| match sql_syntax::classify(text) {
        _ if syntax::alters_column(text) => false,
        StatementKind::Other | StatementKind::CreateTemp => true,
        StatementKind::Query | StatementKind::Insert | StatementKind::UpdateOrDelete => checks_everything,
        // The server carries out these statements without SQLite, which rejects some of them, e.g. BEGIN CONCURRENT.
        StatementKind::Control(_) | StatementKind::Get(_) | StatementKind::Set(..) | StatementKind::Timeout(_) => false,
    };
    let checked = batch.texts.iter().enumerate().filter(|(_, text)| needs_check(text));
    let (positions, texts): (Vec<usize>, Vec<&str>) = checked.unzip();
    let errors = match check_syntax(&session.client, &texts) {
        Ok(errors) => errors,
        Err(error @ (ClientError::Interrupted | ClientError::Connect(_) | ClientError::NoHostAvailable)) => {
            return Err(error);
        }
        // The writer reports the same errors, so continue, e.g. if the user does not have the `query` permission.
        Err(_) => return Ok(None),
    };
    Ok(positions.into_iter().zip(errors).find_map(|(position, message)| {
        Some(StatementError {
            position,
            code: "SQLITE_ERROR".to_owned(),
            message: message?,
        })
    }))
}

/// Reports `error` as if `batch` had been sent.
fn report_syntax_error(
    session: &mut Session,
    batch: &StatementBatch<'_>,
    error: StatementError,
) -> Result<RequestOutcome, ClientError> {
    if session.terminal_size().is_none() && session.source != InputSource::Script {
        let mut out = session.result_writer();
        writeln!(out, "Error: {}", error.message)
            .and_then(|()| out.flush())
            .map_err(ClientError::Output)?;
    }
    report_statement_errors(session, batch, std::slice::from_ref(&error))?;
    let is_write = |text: &&str| !syntax::looks_like_query(text) && !syntax::is_control(text);
    Ok(RequestOutcome {
        is_rolled_back: batch.texts.iter().take(error.position).any(is_write),
        error: Some(error),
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
        let text = self.texts.get(self.result_count).copied().unwrap_or_default();
        // Scripts written for rqlite's shell expect a table.
        let renderer = if self.preserves_values {
            self.mode.create_export_renderer()
        } else if self.name == ProgramName::Quorlite && syntax::is_explain_query_plan(text) {
            Box::new(PlanRenderer::default())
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
        // Scripts written for `sqlite3` expect only rows in this mode.
        if self.mode == OutputMode::List && self.screen.is_none() && !self.shows_last_insert_id {
            return Ok(());
        }
        writeln!(self.row_count_lines, "{count} row{plural} affected{time}")?;
        if self.shows_last_insert_id && !summary.is_row_id_withheld {
            writeln!(self.row_count_lines, "last insert ID: {}", summary.last_insert_id)?;
        }
        Ok(())
    }
}
