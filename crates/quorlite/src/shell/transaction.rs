//! Sends the shell's SQL to its session on the server.
//!
//! The server's session carries out BEGIN, savepoints and PRAGMAs as a SQLite connection does. This module adds two
//! rules of its own:
//!
//! * A script does not react to intermediate results, so the shell buffers a script's transaction and sends it as one
//!   request at COMMIT. That saves a round trip per statement, and supports `sqlite3` dumps of any size. A transaction
//!   that uses savepoints or ends with ROLLBACK runs interactively instead.
//! * After a transaction has failed, its remaining statements are rejected. They must not run in autocommit mode.
//!
//! ```text
//!         BEGIN in a script        COMMIT
//!  Direct ───────────► Buffering ─────────► one atomic request
//!    │                     ├─ SAVEPOINT, ROLLBACK: BEGIN and the buffered statements are sent ──► Direct
//!    │                     └─ error ──┐
//!    └─ the transaction fails ────────┴──► Failed: nothing runs until COMMIT or ROLLBACK
//! ```

use std::time::Duration;

use sql::{BeginMode, Control, Pragma, StatementKind};

use crate::client::{ClientError, OutgoingRequest, RequestTimeout, SessionHeaders, StatusCode, Upload};
use crate::shell::script::{self, Location};
use crate::shell::statement::{RequestOutcome, StatementBatch};
use crate::shell::temp_tables::TempTables;
use crate::shell::{InputSource, Session, transfer};
use crate::syntax;

#[cfg(test)]
mod tests;

/// Dot commands that are allowed in a script's transaction. Any other command could run out of order, before the
/// buffered statements.
const COMMANDS_ALLOWED_IN_SCRIPT_TRANSACTION: &[&str] = &[".read", ".exit", ".quit"];
/// Dot commands that are rejected during an interactive transaction, because they would write outside the transaction,
/// or copy the database without the transaction's changes.
const NON_TRANSACTIONAL_COMMANDS: &[&str] = &[".backup", ".boot", ".dump", ".import", ".restore"];

/// Maximum number of attempts for a COMMIT whose outcome is unknown. Retrying is safe, because the server responds to a
/// repeated COMMIT with the outcome of the first one.
const COMMIT_ATTEMPTS_MAX: u32 = 5;
const COMMIT_RETRY_DELAY: Duration = Duration::from_millis(300);

const TRANSACTION_FAILED_MESSAGE: &str =
    "statement not run because the transaction failed and was rolled back; enter ROLLBACK and start again";
const NESTED_TRANSACTION_MESSAGE: &str = "cannot start a transaction within a transaction";
const TRANSACTION_TOO_LARGE_MESSAGE: &str = "the transaction is too large to run from a script; save its statements to a file and load that file with \
     .restore FILE";

/// Maximum size in bytes of the SQL in a script's transaction, which the shell keeps in memory until COMMIT.
const TRANSACTION_BYTES_MAX: usize = 256 << 20;

/// A buffered transaction that is larger than this, or that has more than [`LOAD_THRESHOLD_STATEMENTS`] statements, may
/// exceed the server's limits for one write. The shell therefore sends such a transaction to `/db/load` instead, unless
/// the transaction contains a query.
const LOAD_THRESHOLD_BYTES: usize = 32 << 20;
const LOAD_THRESHOLD_STATEMENTS: usize = 100_000;

/// A buffered transaction that is larger than this is sent without the normal request timeout.
const NO_TIMEOUT_THRESHOLD_BYTES: usize = 1_000_000;

/// Maximum number of characters of a failed statement to include in the error message.
const EXCERPT_CHARACTERS_MAX: usize = 100;

/// The shell's side of its session on the server.
#[derive(Debug)]
pub struct ShellTransaction {
    state: State,
    /// The headers for the next request.
    pub headers: SessionHeaders,
    /// The headers before the open transaction began. The shell returns to them if it abandons the transaction.
    autocommit_headers: SessionHeaders,
    /// Set from the start to the end of a transaction that a script began.
    script_syntax: Option<ScriptSyntax>,
    /// If SAVEPOINT began the transaction: the savepoint's name, and at most how many savepoints with that name are open.
    /// The shell needs this to recognize the end of the transaction even after the server has rolled it back.
    outer_savepoint: Option<(String, usize)>,
    temp_tables: TempTables,
    has_failed: bool,
}

#[derive(Debug, Default)]
enum State {
    /// Statements are sent as they are entered, inside or outside a transaction.
    #[default]
    Direct,
    Buffering(BufferedTransaction),
    /// BEGIN failed, or the transaction was aborted. Contains the first error.
    Failed(String),
}

/// How the statements of a script's transaction end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ScriptSyntax {
    /// BEGIN ended with a semicolon. Every statement of the transaction must then end with a semicolon and may span
    /// several lines, even in [`InputSource::LineMode`].
    Semicolons,
    Lines,
}

/// A script's transaction, which the shell buffers until COMMIT.
#[derive(Debug, Default)]
struct BufferedTransaction {
    begin: String,
    statements: Vec<String>,
    /// The script position of each statement.
    locations: Vec<Option<Location>>,
    bytes: usize,
}

impl ShellTransaction {
    /// Starts a new session.
    pub fn new() -> Self {
        Self {
            state: State::Direct,
            headers: SessionHeaders::new_session(),
            autocommit_headers: SessionHeaders::new_session(),
            script_syntax: None,
            outer_savepoint: None,
            temp_tables: TempTables::default(),
            has_failed: false,
        }
    }

    /// Returns whether any transaction in the input failed or was left open. In [`InputSource::LineMode`], this makes
    /// the shell exit with code 1.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Returns the token that identifies the session's interactive transaction on the server, or `None` if no such
    /// transaction is open.
    pub fn token(&self) -> Option<&str> {
        self.headers.transaction.as_deref()
    }

    /// Stores the session state from a response.
    pub fn update(&mut self, headers: SessionHeaders) {
        if headers.transaction.is_none() {
            self.autocommit_headers = headers.clone();
        }
        self.headers = headers;
    }

    /// Returns the prompt marker: `*` for an open transaction and `!` for a failed one.
    pub fn prompt_marker(&self) -> &'static str {
        match (&self.state, self.token()) {
            (State::Failed(_), _) => "!",
            (_, Some(_)) => "*",
            (_, None) => "",
        }
    }

    /// Returns whether the next statement ends at a semicolon even in [`InputSource::LineMode`], where a statement
    /// normally ends with its line. This is the case inside a transaction whose BEGIN ended with a semicolon.
    pub fn uses_semicolons(&self) -> bool {
        self.script_syntax == Some(ScriptSyntax::Semicolons)
    }

    /// Fails if the dot command `name` is not allowed in the current transaction state.
    pub fn check_command_allowed(&self, name: &str) -> Result<(), ClientError> {
        let advice = match self.script_syntax {
            Some(_) if !COMMANDS_ALLOWED_IN_SCRIPT_TRANSACTION.contains(&name) => {
                "move it before BEGIN or after COMMIT"
            }
            None if !self.is_autocommit() && NON_TRANSACTIONAL_COMMANDS.contains(&name) => {
                "enter COMMIT or ROLLBACK first"
            }
            Some(_) | None => return Ok(()),
        };
        Err(ClientError::Usage(format!(
            "{name} cannot be part of a transaction; {advice}"
        )))
    }

    /// Notes that `control` is about to run. Returns COMMIT for a RELEASE that ends the transaction, and otherwise
    /// `control` itself.
    fn resolve_release(&mut self, control: Control) -> Control {
        let is_autocommit = self.is_autocommit();
        match (&control, &mut self.outer_savepoint) {
            (Control::Savepoint(name), outer) if is_autocommit => *outer = Some((name.clone(), 1)),
            (_, outer) if is_autocommit => *outer = None,
            (Control::Savepoint(name), Some((outer, count))) if name.eq_ignore_ascii_case(outer) => *count += 1,
            (Control::Release(name), Some((outer, 1))) if name.eq_ignore_ascii_case(outer) => return Control::Commit,
            (Control::Release(name), Some((outer, count))) if name.eq_ignore_ascii_case(outer) => *count -= 1,
            _ => {}
        }
        control
    }

    fn is_autocommit(&self) -> bool {
        matches!(self.state, State::Direct) && self.token().is_none()
    }
}

impl BufferedTransaction {
    fn push(&mut self, statement: &str, location: Option<Location>) -> Result<(), ClientError> {
        self.bytes += statement.len();
        if self.bytes > TRANSACTION_BYTES_MAX {
            return Err(ClientError::Usage(TRANSACTION_TOO_LARGE_MESSAGE.to_owned()));
        }
        self.statements.push(statement.to_owned());
        self.locations.push(location);
        Ok(())
    }

    /// Returns whether the transaction must be sent to `/db/load`. Unlike a normal write, a load is not subject to the
    /// size limits for one write, and it accepts the rows that a dump inserts into `sqlite_schema` to restore virtual
    /// tables. However, it returns no rows.
    fn needs_load(&self) -> bool {
        let is_large = self.bytes > LOAD_THRESHOLD_BYTES || self.statements.len() > LOAD_THRESHOLD_STATEMENTS;
        let is_query = |text: &String| sql::classify(text) == StatementKind::Query;
        let writes_schema = |text: &String| Pragma::parse(text).is_some_and(|pragma| pragma.name == "writable_schema");
        is_large && !self.statements.iter().any(is_query) || self.statements.iter().any(writes_schema)
    }
}

/// Runs the SQL in `text`.
///
/// # Errors
///
/// Fails if the request as a whole fails. An error in an individual statement is printed as that statement's result
/// instead.
pub fn run(session: &mut Session, text: &str) -> Result<(), ClientError> {
    let statements: Vec<&str> = sql::split_statements(text).map(syntax::to_sqlite_syntax).collect();
    let is_typed = session.source == InputSource::Terminal && !session.is_reading_file;
    if session.transaction.is_autocommit() && can_send_in_one_request(&statements) {
        if !is_typed {
            let temp_tables = &mut session.transaction.temp_tables;
            statements
                .iter()
                .try_for_each(|statement| temp_tables.check(statement))?;
            for statement in &statements {
                temp_tables.record(statement);
            }
        }
        return run_in_one_request(session, text, &statements);
    }
    let syntax = match sql::is_complete(text) {
        true => ScriptSyntax::Semicolons,
        false => ScriptSyntax::Lines,
    };
    let errors_before = session.error_count;
    for statement in statements {
        // Statements that were typed or pasted together also stop at the first error, because a later COMMIT would
        // commit a partial transaction.
        if is_typed && session.error_count > errors_before {
            return session.print_error("The statements after the failed one were not run.");
        }
        if session.should_stop_script(errors_before) {
            break;
        }
        if !is_typed && session.transaction.is_autocommit() {
            let checked = session.transaction.temp_tables.check(statement);
            // Stop even if errors are ignored, or the statements after a rejected BEGIN would run one by one.
            session.is_aborted |= checked.is_err() && session.source != InputSource::Terminal;
            checked?;
            if syntax::is_meant_to_begin(statement) {
                session.transaction.script_syntax = Some(syntax);
            }
        }
        if !is_typed {
            session.transaction.temp_tables.record(statement);
        }
        let outcome = run_statement(session, statement);
        if session.transaction.is_autocommit() {
            session.transaction.script_syntax = None;
        }
        match outcome {
            Err(error @ (ClientError::Interrupted | ClientError::Output(_))) => return Err(error),
            Err(error) => script::report_statement_error(session, &error),
            Ok(()) => {}
        }
    }
    Ok(())
}

/// Returns whether `statements` can be sent in one atomic request. This is the case if they leave no transaction open,
/// and use no savepoints or special transaction modes.
fn can_send_in_one_request(statements: &[&str]) -> bool {
    let mut is_open = false;
    for statement in statements {
        match sql::classify(statement) {
            StatementKind::Control(Control::Begin(BeginMode::Deferred | BeginMode::Immediate)) => is_open = true,
            StatementKind::Control(Control::Commit | Control::Rollback) => is_open = false,
            StatementKind::Control(_) => return false,
            _ if syntax::is_meant_to_begin(statement) => return false,
            _ => {}
        }
    }
    !is_open
}

/// Sends `statements`, which were split from `text`, as one request.
fn run_in_one_request(session: &mut Session, text: &str, statements: &[&str]) -> Result<(), ClientError> {
    if statements.is_empty() && session.source != InputSource::LineMode {
        return Ok(());
    }
    let is_transaction = statements.iter().any(|statement| syntax::is_control(statement));
    // If the input is piped to `rqlite` (line mode), send the whole line as one string, as rqlite's shell does. The
    // line then produces one result.
    let line = [text];
    let is_one_string = session.source == InputSource::LineMode && !is_transaction;
    let outcome = session.send_batch(&StatementBatch {
        is_whole_session: session.is_single_command && !session.is_reading_file,
        ..StatementBatch::new(if is_one_string { &line } else { statements })
    });
    let has_failed = !matches!(&outcome, Ok(result) if result.error.is_none());
    session.transaction.has_failed |= is_transaction && has_failed;
    if outcome?.is_rolled_back {
        session.print_error("Nothing was changed, because statements that are sent together are atomic.")?;
    }
    Ok(())
}

/// Runs, buffers or rejects one statement.
fn run_statement(session: &mut Session, statement: &str) -> Result<(), ClientError> {
    let control = match sql::classify(statement) {
        StatementKind::Control(control) => Some(session.transaction.resolve_release(control)),
        _ => None,
    };
    let is_script_transaction = session.transaction.script_syntax.is_some();
    if control.is_none() && syntax::is_meant_to_begin(statement) {
        let excerpt = statement_excerpt(statement);
        let message = format!("syntax error or missing semicolon in: {excerpt}");
        if session.transaction.is_autocommit() {
            session.transaction.outer_savepoint = None;
            session.transaction.state = State::Failed(message.clone());
        }
        return Err(ClientError::Usage(message));
    }
    let is_open = session.transaction.token().is_some();
    match (&mut session.transaction.state, control) {
        (State::Failed(_), control) => run_after_failure(session, statement, control),
        (State::Buffering(open), None) => open.push(statement, session.location.clone()),
        (State::Buffering(_), Some(Control::Begin(_))) => {
            Err(ClientError::Usage(NESTED_TRANSACTION_MESSAGE.to_owned()))
        }
        (State::Buffering(open), Some(control)) => {
            let open = std::mem::take(open);
            session.transaction.state = State::Direct;
            let outcome = match control {
                Control::Commit => commit_buffered_transaction(session, &open),
                _ => continue_interactively(session, &open, statement),
            };
            session.transaction.has_failed |= outcome.is_err();
            outcome
        }
        (State::Direct, Some(Control::Begin(_))) if is_open && session.is_reading_file => {
            // Abort the transaction. Otherwise, the COMMIT in the `.read` file would also commit the statements that
            // the user typed earlier.
            abort(session, NESTED_TRANSACTION_MESSAGE);
            Err(ClientError::Usage(format!(
                "{NESTED_TRANSACTION_MESSAGE}; the open transaction was rolled back"
            )))
        }
        // Only a read-only transaction makes SQLite reject a write, so such a transaction is not buffered.
        (State::Direct, Some(Control::Begin(mode)))
            if is_script_transaction && !is_open && mode != BeginMode::ReadOnly =>
        {
            session.transaction.state = State::Buffering(BufferedTransaction {
                begin: statement.to_owned(),
                ..BufferedTransaction::default()
            });
            Ok(())
        }
        (State::Direct, Some(Control::Commit)) if is_open => commit(session),
        (State::Direct, Some(Control::Rollback)) if is_open => roll_back(session),
        (State::Direct, Some(Control::Begin(_) | Control::Savepoint(_))) if !is_open => begin(session, statement),
        (State::Direct, _) if is_open => run_in_transaction(session, &StatementBatch::new(&[statement])),
        (State::Direct, _) => session.send_batch(&StatementBatch::new(&[statement])).map(drop),
    }
}

/// Handles a statement while the transaction is in [`State::Failed`].
fn run_after_failure(session: &mut Session, statement: &str, control: Option<Control>) -> Result<(), ClientError> {
    let is_script_transaction = session.transaction.script_syntax.is_some();
    // A file that is run by `.read` must not end a failed transaction that the user started.
    let may_end = is_script_transaction || !session.is_reading_file;
    match control.filter(|_| may_end) {
        Some(Control::Rollback) => session.transaction.state = State::Direct,
        Some(Control::Commit) => {
            if let State::Failed(error) = std::mem::take(&mut session.transaction.state) {
                return Err(ClientError::Usage(format!(
                    "nothing was committed because the transaction had already failed: {error}"
                )));
            }
        }
        // The script's error has already been reported.
        _ if is_script_transaction => {}
        Some(Control::Begin(_)) => {
            session.transaction.outer_savepoint = None;
            return begin(session, statement);
        }
        _ => return Err(ClientError::Usage(TRANSACTION_FAILED_MESSAGE.to_owned())),
    }
    Ok(())
}

/// Begins a transaction on the server with `statement`, which is a BEGIN or a SAVEPOINT.
fn begin(session: &mut Session, statement: &str) -> Result<(), ClientError> {
    session.transaction.state = State::Direct;
    let outcome = session.send_batch(&StatementBatch::new(&[statement]));
    if session.transaction.token().is_none() {
        session.transaction.state = State::Failed("the transaction could not be started".to_owned());
        session.transaction.has_failed = true;
        if outcome?.error.is_none() {
            let message = "the server did not return a transaction; check that no proxy removes X-Quorlite headers";
            return Err(ClientError::Request(message.to_owned()));
        }
    }
    Ok(())
}

/// Runs statements in the open transaction. In a script, an error fails the whole transaction.
fn run_in_transaction(session: &mut Session, batch: &StatementBatch<'_>) -> Result<(), ClientError> {
    let outcome = session.send_batch(batch);
    match &outcome {
        Ok(RequestOutcome {
            error: Some((_, error)),
            ..
        }) => fail_script_transaction(session, error),
        // Status 409 means that the transaction has ended on the server. The response body contains the reason.
        Err(ClientError::Status { status, body }) if *status == StatusCode::CONFLICT => {
            let response: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
            session.transaction.has_failed = true;
            if session.transaction.token().is_some() {
                abort(session, &error_message(&response));
            }
            return Err(ClientError::Request(error_message(&response)));
        }
        Err(error @ (ClientError::Interrupted | ClientError::ConnectionLost(_) | ClientError::Timeout(_))) => {
            if abort(session, &error.to_string()) {
                session.print_error("The transaction was rolled back because this statement received no response.")?;
            }
        }
        Ok(_) | Err(_) => {}
    }
    outcome.map(drop)
}

/// Commits the open transaction.
fn commit(session: &mut Session) -> Result<(), ClientError> {
    let response = match commit_until_outcome_is_known(session) {
        Ok(response) if response["error"].is_null() => return Ok(()),
        Ok(response) => response,
        Err(error) => {
            // Keep the transaction open, so that nothing reports it as rolled back and a user can repeat the COMMIT. A
            // script must not continue, because its later statements may depend on the outcome.
            session.transaction.script_syntax = None;
            session.is_aborted |= session.source != InputSource::Terminal;
            session.print_error("The outcome of the transaction is unknown. Enter COMMIT again to find out.")?;
            return Err(error);
        }
    };
    session.transaction.has_failed = true;
    // A deferred foreign key violation leaves the transaction open, but a script cannot repair it.
    if session.transaction.script_syntax.is_some() && session.transaction.token().is_some() {
        abort(session, "");
        session.transaction.state = State::Direct;
    }
    Err(ClientError::Request(error_message(&response)))
}

/// Sends COMMIT and returns the response. COMMIT is idempotent, so it is retried while its outcome is unknown.
fn commit_until_outcome_is_known(session: &mut Session) -> Result<serde_json::Value, ClientError> {
    let mut attempts = 1;
    loop {
        let error = match send_end(session, "COMMIT") {
            Ok(response) if response["code"] == "outcome_unknown" => ClientError::Request(error_message(&response)),
            outcome @ (Ok(_) | Err(ClientError::Interrupted | ClientError::Unauthorized)) => return outcome,
            Err(error) => error,
        };
        if attempts == COMMIT_ATTEMPTS_MAX {
            return Err(error);
        }
        attempts += 1;
        session.client.sleep(COMMIT_RETRY_DELAY)?;
    }
}

/// Rolls back the open transaction. Fails if the server reports that the transaction has already committed, which can
/// happen after the user interrupted a COMMIT.
fn roll_back(session: &mut Session) -> Result<(), ClientError> {
    let response = send_end(session, "ROLLBACK");
    session.transaction.headers = session.transaction.autocommit_headers.clone();
    match response? {
        response if response["error"].is_null() => Ok(()),
        response => Err(ClientError::Request(error_message(&response))),
    }
}

/// Sends COMMIT or ROLLBACK, and returns the response. While the outcome is unknown, the transaction stays open in the
/// shell, so that the statement can be repeated.
fn send_end(session: &mut Session, statement: &str) -> Result<serde_json::Value, ClientError> {
    let client = std::rc::Rc::clone(&session.client);
    // Every user who can begin a transaction is authorized to use `/db/query`.
    let request = OutgoingRequest::post("db/query", Upload::sql(statement.to_owned()));
    let response = client.send(&request.in_session(&session.transaction.headers))?;
    let headers = response.session_headers();
    let json = match response.status() {
        StatusCode::CONFLICT => response.json()?,
        _ => response.error_for_status()?.json()?,
    };
    if let Some(headers) = headers.filter(|_| json["code"] != "outcome_unknown") {
        session.transaction.update(headers);
    }
    session.schema.invalidate();
    Ok(json)
}

/// Rolls back the server's transaction, if there is one, and enters the failed state. Returns whether the server
/// confirmed the rollback. A transaction that is merely abandoned has no effect either, and eventually times out.
fn abort(session: &mut Session, error: &str) -> bool {
    let transaction = &mut session.transaction;
    let is_confirmed = transaction.token().is_none_or(|token| {
        let request = OutgoingRequest::post("db/transaction/rollback", None).with_timeout(RequestTimeout::Short);
        let response = session.client.send(&request.in_transaction(Some(token)));
        let json = response.and_then(|response| response.error_for_status()?.json());
        json.is_ok_and(|json| json["error"].is_null())
    });
    transaction.headers = transaction.autocommit_headers.clone();
    transaction.state = State::Failed(error.to_owned());
    transaction.has_failed = true;
    is_confirmed
}

/// If a script's transaction is in progress, fails it with `error`, so that it cannot commit.
pub fn fail_script_transaction(session: &mut Session, error: &str) {
    let transaction = &session.transaction;
    if transaction.script_syntax.is_some() && !matches!(transaction.state, State::Failed(_)) {
        abort(session, error);
    }
}

/// Rolls back the server's transaction, if any, when the session ends.
pub fn rollback_on_exit(session: &mut Session) {
    if session.transaction.token().is_some() && abort(session, "the shell exited") {
        // Ignore a failure to print, because the terminal may already be closed.
        let _ = session.print_error("The open transaction was rolled back.");
    }
}

/// If a script's transaction has not ended at the end of the input, rolls it back and reports an error.
pub fn discard_unfinished_transaction(session: &mut Session) {
    fail_script_transaction(session, "the input ended before COMMIT");
    if session.transaction.script_syntax.take().is_some()
        && let State::Failed(error) = std::mem::take(&mut session.transaction.state)
    {
        session.transaction.has_failed = true;
        session.report_error(&ClientError::Usage(format!("{error}; the transaction was rolled back")));
    }
}

fn error_message(response: &serde_json::Value) -> String {
    response["error"]
        .as_str()
        .unwrap_or("invalid response from the server")
        .to_owned()
}

/// Begins the buffered transaction on the server, and runs its statements followed by `statement`.
fn continue_interactively(
    session: &mut Session,
    open: &BufferedTransaction,
    statement: &str,
) -> Result<(), ClientError> {
    let end_location = session.location.clone();
    let mut outcome = begin(session, &open.begin);
    for (text, location) in open.statements.iter().zip(&open.locations) {
        if outcome.is_err() || session.transaction.token().is_none() {
            break;
        }
        session.location.clone_from(location);
        outcome = run_in_transaction(session, &StatementBatch::new(&[text]));
    }
    match outcome {
        Err(error @ (ClientError::Interrupted | ClientError::Output(_))) => return Err(error),
        Err(error) => script::report_statement_error(session, &error),
        Ok(()) => {}
    }
    session.location = end_location;
    run_statement(session, statement)
}

fn commit_buffered_transaction(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    if open.statements.is_empty() {
        return Ok(());
    }
    if open.needs_load() {
        return load_buffered_transaction(session, open);
    }
    // The mode is irrelevant for a single request, and SQLite does not know all of Quorlite's modes.
    let statements = open.statements.iter().map(String::as_str);
    let texts: Vec<&str> = ["BEGIN"].into_iter().chain(statements).chain(["COMMIT"]).collect();
    let batch = StatementBatch {
        locations: &[std::slice::from_ref(&session.location), &open.locations].concat(),
        timeout: if open.bytes > NO_TIMEOUT_THRESHOLD_BYTES {
            RequestTimeout::None
        } else {
            RequestTimeout::Default
        },
        ..StatementBatch::new(&texts)
    };
    let result = session.send_batch(&batch).map_err(|failure| match failure {
        ClientError::Status { status, .. } if status == StatusCode::PAYLOAD_TOO_LARGE => {
            ClientError::Usage(format!("the transaction was not run: {TRANSACTION_TOO_LARGE_MESSAGE}"))
        }
        failure => failure,
    })?;
    let Some((at, error)) = result.error else { return Ok(()) };
    let statement = texts.get(at).copied().unwrap_or_default();
    let hint = if error.starts_with("execute timeout") {
        "; raise the limit with a command such as .timeout 1h"
    } else {
        ""
    };
    Err(ClientError::Request(format!(
        "the transaction was rolled back because this statement failed: {}{hint}",
        statement_excerpt(statement)
    )))
}

/// Sends a buffered transaction to `/db/load`.
fn load_buffered_transaction(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    let (mut text, mut line) = ("BEGIN;".to_owned(), 1);
    for (statement, location) in open.statements.iter().zip(&open.locations) {
        // Pad with newlines so that each statement keeps its line number from the script, because the server's error
        // messages include line numbers.
        let padding = location
            .as_ref()
            .map_or(0, |location| location.line.saturating_sub(line));
        // Put the semicolon on a new line, because the statement may end with a `--` comment.
        text.extend([&"\n".repeat(padding), statement, "\n;"]);
        line += padding + statement.lines().count();
    }
    text.push_str("COMMIT;");
    let request = OutgoingRequest::post("db/load", Upload::sql(text))
        .with_timeout(RequestTimeout::None)
        .in_session(&session.transaction.headers);
    match transfer::send_load_request(session, &request)? {
        Ok(_) => session.print_error("The dump was loaded."),
        Err(error) => Err(ClientError::Request(format!(
            "the transaction was rolled back: {error}"
        ))),
    }
}

/// Returns the start of a statement on a single line.
fn statement_excerpt(statement: &str) -> String {
    let words: Vec<&str> = statement.split_whitespace().collect();
    let text = words.join(" ");
    match text.char_indices().nth(EXCERPT_CHARACTERS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
