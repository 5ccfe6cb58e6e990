//! Sends the shell's SQL to its session on the server.
//!
//! The server's session carries out BEGIN, savepoints and PRAGMAs as a SQLite connection does. This module adds two
//! rules of its own:
//!
//! * A script does not react to intermediate results, so the shell buffers a script's transaction and sends it as one
//!   request at COMMIT. That saves a round trip per statement, and supports `sqlite3` dumps of any size.
//!   [`choose_route`] has the exceptions. A command such as `.print` also ends the buffering.
//! * After a transaction has failed, its remaining statements are rejected. They must not run in autocommit mode.
//!
//! ```text
//!         BEGIN in a script        COMMIT
//!  Direct ───────────► Buffering ─────────► one atomic request, or a load
//!    │                     ├─ SAVEPOINT, ROLLBACK: BEGIN and the buffered statements are sent ──► Direct
//!    │                     └─ error ──┐
//!    └─ the transaction fails ────────┴──► Failed: nothing runs until COMMIT or ROLLBACK
//! ```

use std::time::Duration;

use sql_syntax::{Control, Pragma, SessionAction, Setting, StatementKind};

use crate::client::{ClientError, OutgoingRequest, RequestTimeout, StatusCode, Upload};
use crate::shell::query::query_rows;
use crate::shell::session::{InputSource, Session};
use crate::shell::statement::{RequestOutcome, StatementBatch, apply_timeout_pragmas, send_batch};
use crate::shell::transaction_route::{Origin, Route, choose_route};
use crate::shell::transaction_state::{BufferedTransaction, ScriptSyntax, State};
use crate::syntax;

/// Maximum number of attempts for a COMMIT whose outcome is unknown. Retrying is safe, because the server responds to a
/// repeated COMMIT with the outcome of the first one.
const COMMIT_ATTEMPTS_MAX: u32 = 5;
const COMMIT_RETRY_DELAY: Duration = Duration::from_millis(300);

const TRANSACTION_FAILED_MESSAGE: &str =
    "statement not run because the transaction failed and was rolled back; enter ROLLBACK and start again";
const NESTED_TRANSACTION_MESSAGE: &str = "cannot start a transaction within a transaction";
const NOT_LOADABLE_MESSAGE: &str = "the transaction was not run: it is too large to run from a script, because it returns rows or creates a TEMP \
     table; split it, or run the whole script with `quorlite restore file FILE`, which discards the results";
const LOAD_NEEDS_UPGRADE_MESSAGE: &str = "the transaction was not run: it must be sent as a load, which would not have this session's \
     last_insert_rowid() until every node runs Quorlite 0.4.0 or later; finish the upgrade, or run the whole script \
     with `quorlite restore file FILE`";
/// Returns a row if the cluster's version predates the loads that carry a session's counters. Fails on rqlite.
const OUTDATED_CLUSTER_QUERY: &str = "SELECT 1 FROM sqlite_quorlite WHERE format < 9";
/// A buffered transaction that is larger than this is sent without the normal request timeout.
const NO_TIMEOUT_THRESHOLD_BYTES: usize = 1_000_000;

/// Maximum number of characters of a failed statement to include in the error message.
const EXCERPT_CHARACTERS_MAX: usize = 100;

/// Runs the SQL in `text`.
///
/// # Errors
///
/// Fails if the request as a whole fails. An error in an individual statement is printed as that statement's result
/// instead.
pub fn run(session: &mut Session, text: &str) -> Result<(), ClientError> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(());
    }
    text.clone_into(&mut session.last_sql);
    let statements: Vec<&str> = sql_syntax::split_statements(text)
        .map(syntax::to_sqlite_syntax)
        .collect();
    let is_typed = session.is_typed();
    let origin = if is_typed { Origin::Terminal } else { Origin::Script };
    if session.transaction.is_autocommit() && choose_route(&statements, origin) == Route::AsEntered {
        return run_in_one_request(session, text, &statements);
    }
    let syntax = if sql_syntax::is_complete(text) {
        ScriptSyntax::Semicolons
    } else {
        ScriptSyntax::Lines
    };
    let errors_before = session.error_count;
    for statement in statements {
        // Statements that were typed or pasted together also stop at the first error, because a later COMMIT would
        // commit a partial transaction.
        if is_typed && session.error_count > errors_before {
            return session.print_error("The statements after the failed statement were not run.");
        }
        if session.should_stop_script(errors_before) {
            break;
        }
        if !is_typed && session.transaction.is_autocommit() && syntax::looks_like_begin(statement) {
            session.transaction.script_syntax = Some(syntax);
        }
        let outcome = run_statement(session, statement);
        if session.transaction.is_autocommit() {
            session.transaction.script_syntax = None;
        }
        session.report_unless_fatal(outcome)?;
    }
    Ok(())
}

/// Returns whether `statement` is a PRAGMA that the server accepts or explains only in a session.
fn needs_session(statement: &str) -> bool {
    Pragma::parse(statement)
        .is_some_and(|pragma| pragma.name == Setting::QueryOnly.name() || pragma.session_action() != SessionAction::Run)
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
    let outcome = send_batch(
        session,
        &StatementBatch {
            is_whole_session: session.is_single_command
                && !session.is_reading_file
                && !statements.iter().any(|statement| needs_session(statement)),
            ..StatementBatch::new(if is_one_string { &line } else { statements })
        },
    );
    let has_failed = !matches!(&outcome, Ok(result) if result.error.is_none());
    session.transaction.has_failed |= is_transaction && has_failed;
    if outcome?.is_rolled_back {
        session.print_error("Nothing was changed, because statements that are sent together are atomic.")?;
    }
    Ok(())
}

/// Runs, buffers or rejects one statement.
fn run_statement(session: &mut Session, statement: &str) -> Result<(), ClientError> {
    let control = match sql_syntax::classify(statement) {
        StatementKind::Control(control) => Some(session.transaction.track_savepoints(control)),
        _ => None,
    };
    let is_script_transaction = session.transaction.script_syntax.is_some();
    if control.is_none() && syntax::looks_like_begin(statement) {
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
        (State::Buffering(open), Some(_)) => {
            let open = std::mem::take(open);
            session.transaction.state = State::Direct;
            let outcome = end_buffering(session, &open, statement, Origin::Buffer);
            session.transaction.has_failed |= outcome.is_err();
            outcome
        }
        (State::Direct, Some(Control::Begin(_))) if is_open && session.is_reading_file => {
            // Abort the transaction. Otherwise, the COMMIT in the `.read` file would also commit the statements that
            // the user typed earlier.
            session.transaction.abort(&session.client, NESTED_TRANSACTION_MESSAGE);
            Err(ClientError::Usage(format!(
                "{NESTED_TRANSACTION_MESSAGE}; the open transaction was rolled back"
            )))
        }
        (State::Direct, Some(Control::Begin(_)))
            if is_script_transaction && !is_open && choose_route(&[statement], Origin::Script) == Route::Buffer =>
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
        (State::Direct, _) => send_batch(session, &StatementBatch::new(&[statement])).map(drop),
    }
}

/// Handles a statement while the transaction is in [`State::Failed`].
fn run_after_failure(session: &mut Session, statement: &str, control: Option<Control>) -> Result<(), ClientError> {
    let is_script_transaction = session.transaction.script_syntax.is_some();
    // A file that is run by `.read` must not end a failed transaction that the user started.
    let may_end = is_script_transaction || !session.is_reading_file;
    match control {
        Some(Control::Rollback) if may_end => session.transaction.state = State::Direct,
        Some(Control::Commit) if may_end => {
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
    let outcome = send_batch(session, &StatementBatch::new(&[statement]));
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
    let outcome = send_batch(session, batch);
    match &outcome {
        Ok(RequestOutcome { error: Some(error), .. }) => session
            .transaction
            .fail_script_transaction(&session.client, &error.message),
        // Status 409 means that the transaction has ended on the server. The response body contains the reason.
        Err(ClientError::Status { status, body }) if *status == StatusCode::CONFLICT => {
            session.transaction.has_failed = true;
            if session.transaction.token().is_some() {
                session.transaction.abort(&session.client, body);
            }
            return Err(ClientError::Request(body.clone()));
        }
        Err(error) if error.is_outcome_unknown() => {
            if session.transaction.abort(&session.client, &error.to_string()) {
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
            session.print_error(
                "The outcome of the transaction is unknown. Enter COMMIT again to find out whether it was committed.",
            )?;
            return Err(error);
        }
    };
    session.transaction.has_failed = true;
    session.stop_if_temp_table_is_lost(response["sqlite_code"].as_str().unwrap_or_default());
    // A deferred foreign key violation or a TEMP table leaves the transaction open, but a script cannot repair it.
    if session.transaction.script_syntax.is_some() && session.transaction.token().is_some() {
        session.transaction.abort(&session.client, "");
        session.transaction.state = State::Direct;
    }
    Err(ClientError::Request(error_message(&response)))
}

/// Sends COMMIT and returns the response. COMMIT is idempotent, so it is retried while its outcome is unknown.
fn commit_until_outcome_is_known(session: &mut Session) -> Result<serde_json::Value, ClientError> {
    let mut attempts = 1;
    loop {
        let error = match send_commit_or_rollback(session, "COMMIT") {
            Ok(response) if response["code"] == "outcome_unknown" => {
                // This node may be cut off from the others.
                session
                    .client
                    .try_next_host("could not determine the outcome of COMMIT");
                ClientError::Request(error_message(&response))
            }
            outcome @ (Ok(_) | Err(ClientError::Interrupted | ClientError::Unauthorized(_))) => return outcome,
            // A gateway has rejected this attempt, and would also reject the next one.
            Err(error @ ClientError::Gateway(status)) if !status.is_server_error() => return Err(error),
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
    let response = send_commit_or_rollback(session, "ROLLBACK");
    session.transaction.headers = session.transaction.autocommit_headers.clone();
    match response? {
        response if response["error"].is_null() => Ok(()),
        response => Err(ClientError::Request(error_message(&response))),
    }
}

/// Sends COMMIT or ROLLBACK, and returns the response. While the outcome is unknown, the transaction stays open in the
/// shell, so that the statement can be repeated.
fn send_commit_or_rollback(session: &mut Session, statement: &str) -> Result<serde_json::Value, ClientError> {
    let client = std::rc::Rc::clone(&session.client);
    // Send the statement to `/db/query`, because every user who can begin a transaction, including a read-only user, is
    // authorized to use that endpoint.
    let request = OutgoingRequest::post("db/query?sqlite_code", Upload::sql(statement.to_owned()));
    let response = client.send(&request.in_session(&session.transaction.headers))?;
    // Only a node can report the outcome. A gateway's status 409, for example, may follow an attempt that has committed.
    if !response.is_from_node() {
        return Err(ClientError::Gateway(response.status()));
    }
    let headers = response.session_headers();
    let json = match response.status() {
        StatusCode::CONFLICT => response.json()?,
        _ => response.error_for_status()?.json()?,
    };
    if let Some(headers) = headers
        && json["code"] != "outcome_unknown"
    {
        session.transaction.update(headers);
    }
    session.schema.invalidate();
    Ok(json)
}

/// Rolls back the server's transaction, if any, when the session ends.
pub fn rollback_on_exit(session: &mut Session) {
    if session.transaction.token().is_some() && session.transaction.abort(&session.client, "the shell exited") {
        // Ignore a failure to print, because the terminal may already be closed.
        let _ = session.print_error("The open transaction was rolled back.");
    }
}

/// If a script's transaction has not ended at the end of the input, rolls it back and reports an error.
pub fn discard_unfinished_transaction(session: &mut Session) {
    session
        .transaction
        .fail_script_transaction(&session.client, "the input ended before COMMIT");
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

/// If a script's transaction is being buffered, runs its statements so far, and continues it interactively.
pub fn stop_buffering(session: &mut Session) -> Result<(), ClientError> {
    let State::Buffering(open) = &mut session.transaction.state else {
        return Ok(());
    };
    let open = std::mem::take(open);
    continue_interactively(session, &open)
}

/// Begins the buffered transaction on the server, and runs its statements.
fn continue_interactively(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    let end_location = session.location.clone();
    let mut outcome = begin(session, &open.begin);
    for (text, location) in open.statements.iter().zip(&open.locations) {
        if outcome.is_err() || session.transaction.token().is_none() {
            break;
        }
        session.location.clone_from(location);
        outcome = run_in_transaction(session, &StatementBatch::new(&[text]));
    }
    session.report_unless_fatal(outcome)?;
    session.location = end_location;
    Ok(())
}

/// Sends the buffered statements, which are followed by the transaction control statement `last`.
fn end_buffering(
    session: &mut Session,
    open: &BufferedTransaction,
    last: &str,
    origin: Origin,
) -> Result<(), ClientError> {
    let buffered = open.statements.iter().map(String::as_str);
    let statements: Vec<&str> = [open.begin.as_str()]
        .into_iter()
        .chain(buffered)
        .chain([last])
        .collect();
    match choose_route(&statements, origin) {
        Route::Request => match send_as_request(session, open) {
            Err(error) if error.is_too_large() => end_buffering(session, open, last, Origin::RejectedRequest),
            outcome => outcome,
        },
        Route::Load => load_buffered_transaction(session, open),
        Route::Interactive => continue_interactively(session, open).and_then(|()| run_statement(session, last)),
        Route::TooLarge => Err(ClientError::Usage(NOT_LOADABLE_MESSAGE.to_owned())),
        Route::AsEntered | Route::Buffer => unreachable!("these routes are for new input"),
    }
}

/// Runs and commits a buffered transaction in one atomic request.
fn send_as_request(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    if open.statements.is_empty() {
        return Ok(());
    }
    // Send a plain BEGIN instead of the script's BEGIN statement. The transaction mode is irrelevant within a single
    // request, and SQLite cannot parse Quorlite's additional modes.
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
    let Some(error) = send_batch(session, &batch)?.error else {
        return Ok(());
    };
    // A timeout applies to the whole request, so the position of its error does not identify a statement.
    if error.code == "SQLITE_INTERRUPT" {
        let hint = "raise the statement timeout with a command such as .timeout 1h";
        return Err(ClientError::Request(format!("the transaction was rolled back; {hint}")));
    }
    let statement = texts.get(error.position).copied().unwrap_or_default();
    Err(ClientError::Request(format!(
        "the transaction was rolled back because this statement failed: {}",
        statement_excerpt(statement)
    )))
}

/// Runs a buffered transaction as a load.
fn load_buffered_transaction(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    match send_load_request(session, open) {
        Err(error @ ClientError::Unauthorized(_)) => Err(ClientError::Request(format!(
            "the transaction was not run: its {:.1} MB of SQL can only be sent as a load: {error}; run the script as a \
             user who may load, or split it into smaller transactions",
            open.bytes as f64 / 1e6
        ))),
        outcome => session.warn_if_outcome_is_unknown("transaction", outcome),
    }
}

/// Sends a buffered transaction to `/db/load`.
fn send_load_request(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    session.client.check_permission("db/load")?;
    let outdated = query_rows(&session.client, OUTDATED_CLUSTER_QUERY, RequestTimeout::Default, None);
    if outdated.is_ok_and(|rows| !rows.is_empty()) {
        return Err(ClientError::Usage(LOAD_NEEDS_UPGRADE_MESSAGE.to_owned()));
    }
    let texts: Vec<&str> = open.statements.iter().map(String::as_str).collect();
    let (statements, db_timeout) = apply_timeout_pragmas(session, &texts);
    let mut text = "BEGIN;".to_owned();
    let mut line = 1;
    for (statement, location) in statements.iter().zip(&open.locations) {
        // Pad with newlines so that each statement keeps its line number from the script, because the server's error
        // messages include line numbers.
        let padding = location
            .as_ref()
            .map_or(0, |location| location.line.saturating_sub(line));
        // Put the semicolon on a new line, because the statement may end with a `--` comment.
        text.extend(["\n".repeat(padding).as_str(), &**statement, "\n;"]);
        line += padding + statement.lines().count();
    }
    text.push_str("COMMIT;");
    let path = if db_timeout.is_zero() {
        "db/load".to_owned()
    } else {
        format!("db/load?db_timeout={}us", db_timeout.as_micros())
    };
    let request = OutgoingRequest::post(&path, Upload::sql(text)).with_timeout(RequestTimeout::None);
    let response = fetch_in_session(session, request)?;
    session.schema.invalidate();
    match (response["error"].as_str(), response["results"][0]["error"].as_str()) {
        (Some(error), _) => Err(ClientError::from_failed_request(
            error.to_owned(),
            response["code"].as_str(),
        )),
        (None, Some(error)) => Err(ClientError::Request(format!(
            "the transaction was rolled back: {error}"
        ))),
        (None, None) => {
            keep_settings(session, &texts)?;
            session.print_error("The dump was loaded.")
        }
    }
}

/// Applies the PRAGMAs among the `statements` of a load to the session, because their effect ends with the load.
fn keep_settings(session: &mut Session, statements: &[&str]) -> Result<(), ClientError> {
    for statement in statements {
        // As in SQLite, `PRAGMA foreign_keys` has no effect inside a transaction.
        if matches!(sql_syntax::classify(statement), StatementKind::Set(setting, _) if setting != Setting::ForeignKeys)
        {
            let request = OutgoingRequest::post("db/query", Upload::sql((*statement).to_owned()));
            fetch_in_session(session, request)?;
        }
    }
    Ok(())
}

/// Sends `request`, continues the session with the state in the response, and returns the response's body.
fn fetch_in_session(session: &mut Session, request: OutgoingRequest<'_>) -> Result<serde_json::Value, ClientError> {
    let response = session
        .client
        .fetch(&request.in_session(&session.transaction.headers))?;
    if let Some(headers) = response.session_headers() {
        session.transaction.update(headers);
    }
    response.json()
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
