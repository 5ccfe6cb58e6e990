//! Transaction handling in the shell.
//!
//! When a user types `BEGIN`, the shell opens an interactive transaction on the server and runs each statement as it is
//! entered. A script does not react to intermediate results, so the shell buffers its transaction and sends it as one
//! request at `COMMIT`. That saves a round trip per statement, and supports `sqlite3` dumps with their PRAGMAs and
//! virtual tables.
//!
//! ```text
//!        BEGIN in a script        COMMIT
//!  None ───────────► Buffering ─────────► one atomic request
//!    │                    ├─ ROLLBACK or end of input: nothing is sent
//!    │                    └─ error: statements are discarded until COMMIT or ROLLBACK
//!    │ typed BEGIN                         COMMIT
//!    └───────────► Open: each statement runs ─────► committed, or a conflict
//!                    └─ BEGIN fails or the server aborts: Failed, nothing runs until COMMIT, ROLLBACK or BEGIN
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use crate::client::{ClientError, OutgoingRequest, RequestTimeout, StatusCode, Upload};
use crate::shell::script::{self, Location};
use crate::shell::statement::StatementBatch;
use crate::shell::{InputSource, Session, transfer};
use crate::syntax::{self, TransactionControl};

#[cfg(test)]
mod tests;

/// Dot commands that are allowed in a buffered transaction. Any other command would run out of order, before the
/// buffered statements.
const COMMANDS_ALLOWED_WHILE_BUFFERING: &[&str] = &[".read", ".exit", ".quit"];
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

/// The transaction state of a session.
#[derive(Debug, Default)]
pub struct ShellTransaction {
    state: State,
    /// The latest statement that set each session PRAGMA (e.g. `PRAGMA foreign_keys=OFF`), by PRAGMA name. On the
    /// server, a PRAGMA lasts for only one request, so the shell resends these statements with each transaction and
    /// with each write in a script.
    pragmas: BTreeMap<String, String>,
    has_failed: bool,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    None,
    Buffering(BufferedTransaction),
    Open(ServerTransaction),
    /// BEGIN failed, or the transaction was aborted. The statements that follow were meant to be part of the
    /// transaction, and must not run in autocommit mode.
    Failed,
}

/// An interactive transaction that is open on the server.
#[derive(Debug, Default)]
struct ServerTransaction {
    token: String,
    /// Savepoint names, outermost first.
    savepoints: Vec<String>,
    /// Whether a SAVEPOINT started the transaction. Releasing that savepoint commits.
    started_by_savepoint: bool,
}

/// A script's transaction, which the shell buffers until COMMIT.
#[derive(Debug, Default)]
struct BufferedTransaction {
    statements: Vec<String>,
    /// The script position of each statement.
    locations: Vec<Option<Location>>,
    bytes: usize,
    /// The open savepoints, outermost first. Each has its name and the number of statements that were buffered when the
    /// savepoint was created.
    savepoints: Vec<(String, usize)>,
    /// Whether a SAVEPOINT started the transaction. Releasing that savepoint commits.
    started_by_savepoint: bool,
    /// Whether the transaction was started with `BEGIN READONLY` or `BEGIN READ ONLY`.
    is_read_only: bool,
    /// Whether BEGIN ended with a semicolon. If so, every statement of the transaction must end with a semicolon and
    /// may span several lines, even in [`InputSource::LineMode`].
    uses_semicolons: bool,
    /// The first error, which prevents the COMMIT.
    error: Option<String>,
}

impl ShellTransaction {
    /// Returns whether any transaction in the input failed or was left open. In [`InputSource::LineMode`], this makes
    /// the shell exit with code 1.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Returns the token that identifies the session's interactive transaction on the server, or `None` if no such
    /// transaction is open.
    pub fn token(&self) -> Option<&str> {
        match &self.state {
            State::Open(open) => Some(&open.token),
            State::None | State::Buffering(_) | State::Failed => None,
        }
    }

    /// Returns the prompt marker: `*` for an open transaction and `!` for a failed one.
    pub fn prompt_marker(&self) -> &'static str {
        match self.state {
            State::Open(_) => "*",
            State::Failed => "!",
            State::None | State::Buffering(_) => "",
        }
    }

    /// Returns whether the next statement ends at a semicolon even in [`InputSource::LineMode`], where a statement
    /// normally ends with its line. This is the case inside a transaction whose BEGIN ended with a semicolon.
    pub fn uses_semicolons(&self) -> bool {
        matches!(&self.state, State::Buffering(open) if open.uses_semicolons)
    }

    /// Fails if the dot command `name` is not allowed in the current transaction state.
    pub fn check_command_allowed(&self, name: &str) -> Result<(), ClientError> {
        match self.state {
            State::Buffering(_) if !COMMANDS_ALLOWED_WHILE_BUFFERING.contains(&name) => Err(ClientError::Usage(
                format!("{name} cannot be part of a transaction; move it before BEGIN or after COMMIT"),
            )),
            State::Open(_) | State::Failed if NON_TRANSACTIONAL_COMMANDS.contains(&name) => Err(ClientError::Usage(
                format!("{name} cannot be part of a transaction; enter COMMIT or ROLLBACK first"),
            )),
            _ => Ok(()),
        }
    }

    /// If a transaction is being buffered, marks it as failed with `error`, so that it cannot commit.
    pub fn mark_failed(&mut self, error: &str) {
        if let State::Buffering(open) = &mut self.state {
            open.mark_failed(error);
        }
    }

    fn record_pragma(&mut self, statement: &str) {
        if let Some(name) = syntax::session_pragma_name(statement) {
            self.pragmas.insert(name, statement.to_owned());
        }
    }
}

impl BufferedTransaction {
    fn mark_failed(&mut self, error: &str) {
        self.error.get_or_insert_with(|| error.to_owned());
        self.statements.clear();
    }

    /// Returns whether the statement `control` commits the transaction. A COMMIT does, and so does a RELEASE of the
    /// savepoint that started the transaction.
    fn is_committed_by(&self, control: Option<TransactionControl<'_>>) -> bool {
        match control {
            Some(TransactionControl::Commit) => true,
            Some(TransactionControl::Release(name)) => {
                self.started_by_savepoint && self.savepoint_index(name).is_ok_and(|at| at == 0)
            }
            _ => false,
        }
    }

    /// Buffers a statement. Savepoint statements are emulated by editing the buffer.
    fn add_statement(&mut self, statement: &str, control: Option<TransactionControl<'_>>) -> Result<(), ClientError> {
        match control {
            Some(TransactionControl::Begin) => return Err(ClientError::Usage(NESTED_TRANSACTION_MESSAGE.to_owned())),
            Some(TransactionControl::InvalidBegin) => return Err(invalid_begin_error(statement)),
            Some(TransactionControl::Savepoint(name)) => self.savepoints.push((name.to_owned(), self.statements.len())),
            Some(TransactionControl::Release(name)) => self.savepoints.truncate(self.savepoint_index(name)?),
            Some(TransactionControl::RollbackTo(name)) => {
                let at = self.savepoint_index(name)?;
                self.statements.truncate(self.savepoints[at].1);
                self.savepoints.truncate(at + 1);
                self.bytes = self.statements.iter().map(String::len).sum();
            }
            _ if self.error.is_some() => {}
            _ if self.is_read_only && !syntax::is_read_only(statement) => {
                return Err(ClientError::Usage("attempt to write a readonly database".to_owned()));
            }
            _ => {
                self.bytes += statement.len();
                if self.bytes > TRANSACTION_BYTES_MAX {
                    return Err(ClientError::Usage(TRANSACTION_TOO_LARGE_MESSAGE.to_owned()));
                }
                self.statements.push(statement.to_owned());
            }
        }
        Ok(())
    }

    fn savepoint_index(&self, name: &str) -> Result<usize, ClientError> {
        let found = self
            .savepoints
            .iter()
            .rposition(|(savepoint, _)| savepoint.eq_ignore_ascii_case(name));
        found.ok_or_else(|| no_such_savepoint_error(name))
    }
}

/// Runs the SQL in `text`. Statements inside a script's transaction are buffered until COMMIT, and all other statements
/// run immediately.
///
/// # Errors
///
/// Fails if the request as a whole fails. An error in an individual statement is printed as that statement's result
/// instead.
pub fn run(session: &mut Session, text: &str) -> Result<(), ClientError> {
    let statements: Vec<&str> = sql::split_statements(text).collect();
    let is_complete = sql::is_complete(text);
    if matches!(session.transaction.state, State::None) && can_send_in_one_request(&statements) {
        return run_immediately(session, text, &statements);
    }
    let is_typed = session.source == InputSource::Terminal && !session.is_reading_file;
    if is_typed || matches!(session.transaction.state, State::Open(_) | State::Failed) {
        return run_typed_statements(session, &statements);
    }
    let errors_before = session.error_count;
    for statement in statements {
        if session.should_stop_script(errors_before) {
            break;
        }
        match run_script_statement(session, statement, is_complete) {
            Err(error @ (ClientError::Interrupted | ClientError::Output(_))) => return Err(error),
            Err(error) => script::report_statement_error(session, &error),
            Ok(()) => {}
        }
    }
    Ok(())
}

/// Runs statements that were typed or pasted together. Stops at the first error, because a later COMMIT would commit a
/// partial transaction.
fn run_typed_statements(session: &mut Session, statements: &[&str]) -> Result<(), ClientError> {
    for (index, statement) in statements.iter().enumerate() {
        let errors_before = session.error_count;
        let outcome = run_typed_statement(session, statement);
        let has_failed = outcome.is_err() || session.error_count > errors_before;
        if has_failed && index + 1 < statements.len() {
            session.print_error("The statements after the failed one were not run.")?;
        }
        if has_failed {
            return outcome;
        }
    }
    Ok(())
}

/// Runs a statement that the user typed. If a transaction is open on the server, the statement runs inside that
/// transaction.
fn run_typed_statement(session: &mut Session, statement: &str) -> Result<(), ClientError> {
    let control = syntax::parse_transaction_control(statement);
    if matches!(session.transaction.state, State::Failed) {
        return match control {
            // Reject every statement from a file run by `.read`, because the file must not end a failed transaction
            // that the user started.
            _ if session.is_reading_file => Err(ClientError::Usage(TRANSACTION_FAILED_MESSAGE.to_owned())),
            Some(TransactionControl::Rollback) => {
                session.transaction.state = State::None;
                Ok(())
            }
            Some(TransactionControl::Commit) => {
                session.transaction.state = State::None;
                Err(ClientError::Usage(
                    "nothing was committed because the transaction had already failed".to_owned(),
                ))
            }
            Some(TransactionControl::Begin) => begin_server_transaction(session, syntax::transaction_mode(statement)),
            _ => Err(ClientError::Usage(TRANSACTION_FAILED_MESSAGE.to_owned())),
        };
    }
    let State::Open(open) = &session.transaction.state else {
        return match control {
            Some(TransactionControl::Begin) => begin_server_transaction(session, syntax::transaction_mode(statement)),
            Some(TransactionControl::InvalidBegin) => {
                session.transaction.state = State::Failed;
                Err(invalid_begin_error(statement))
            }
            Some(TransactionControl::Savepoint(_)) => {
                begin_server_transaction(session, "deferred")?;
                if let State::Open(open) = &mut session.transaction.state {
                    open.started_by_savepoint = true;
                }
                run_in_transaction(session, statement, control)
            }
            Some(TransactionControl::Release(name) | TransactionControl::RollbackTo(name)) => {
                Err(no_such_savepoint_error(name))
            }
            _ => run_immediately(session, statement, &[statement]),
        };
    };
    match control {
        Some(TransactionControl::Begin) if session.is_reading_file => {
            // Abort the transaction. Otherwise, the COMMIT in the `.read` file would also commit the statements that
            // the user typed earlier.
            abort_server_transaction(session);
            Err(ClientError::Usage(format!(
                "{NESTED_TRANSACTION_MESSAGE}; the open transaction was rolled back"
            )))
        }
        Some(TransactionControl::Begin) => Err(ClientError::Usage(NESTED_TRANSACTION_MESSAGE.to_owned())),
        Some(TransactionControl::Commit) => commit_server_transaction(session),
        Some(TransactionControl::Release(name))
            if open.started_by_savepoint && open.savepoint_index(name) == Some(0) =>
        {
            commit_server_transaction(session)
        }
        Some(TransactionControl::Rollback) => rollback_server_transaction(session),
        _ => run_in_transaction(session, statement, control),
    }
}

fn no_such_savepoint_error(name: &str) -> ClientError {
    ClientError::Usage(format!("no such savepoint: {name}"))
}

fn invalid_begin_error(statement: &str) -> ClientError {
    ClientError::Usage(format!(
        "syntax error or missing semicolon in: {}",
        statement_excerpt(statement)
    ))
}

/// Begins a transaction on the server, and applies the session PRAGMAs to it.
fn begin_server_transaction(session: &mut Session, mode: &str) -> Result<(), ClientError> {
    // Enter the failed state first, so that later statements do not run in autocommit mode if the BEGIN request fails.
    session.transaction.state = State::Failed;
    let mut pragmas = session.transaction.pragmas.clone();
    // SQLite ignores `PRAGMA foreign_keys` inside a transaction, so pass it as an option of the BEGIN request.
    let foreign_keys = pragmas
        .remove("foreign_keys")
        .map(|pragma| syntax::pragma_enables_setting(&pragma));
    let body = serde_json::json!({ "mode": mode, "foreign_keys": foreign_keys }).to_string();
    let response = session
        .client
        .send(&OutgoingRequest::post("db/transaction", Upload::json(body)))?;
    let response = response.error_for_status()?.json()?;
    let Some(token) = response["transaction"].as_str() else {
        return Err(ClientError::Request(error_message(&response)));
    };
    session.transaction.state = State::Open(ServerTransaction {
        token: token.to_owned(),
        ..ServerTransaction::default()
    });
    let pragmas: Vec<&str> = pragmas.values().map(String::as_str).collect();
    if pragmas.is_empty() {
        return Ok(());
    }
    let outcome = session.send_batch(&StatementBatch {
        hidden_count: pragmas.len(),
        ..StatementBatch::new(&pragmas)
    });
    outcome.map(drop)
}

/// Runs a statement in the open transaction.
fn run_in_transaction(
    session: &mut Session,
    statement: &str,
    control: Option<TransactionControl<'_>>,
) -> Result<(), ClientError> {
    match session.send_batch(&StatementBatch::new(&[statement])) {
        Ok(result) => {
            if let (State::Open(open), None) = (&mut session.transaction.state, result.error) {
                open.track_savepoints(control);
            }
            Ok(())
        }
        // Status 409 means that the transaction has already ended on the server. The response body contains the reason.
        Err(ClientError::Status { status, body }) if status == StatusCode::CONFLICT => {
            let response: serde_json::Value = serde_json::from_str(&body).unwrap_or_default();
            session.transaction.state = match response["code"] == "transaction_committed" {
                true => State::None,
                false => State::Failed,
            };
            Err(ClientError::Request(error_message(&response)))
        }
        Err(error @ (ClientError::Interrupted | ClientError::ConnectionLost(_) | ClientError::Timeout(_))) => {
            abort_server_transaction(session);
            session.print_error("The transaction was rolled back because this statement received no response.")?;
            Err(error)
        }
        Err(error) => Err(error),
    }
}

/// Commits the open transaction. COMMIT is idempotent, so it is retried while its outcome is unknown.
fn commit_server_transaction(session: &mut Session) -> Result<(), ClientError> {
    let mut attempts = 1;
    loop {
        let request = OutgoingRequest::post("db/transaction/commit", None).in_transaction(session.transaction.token());
        let response = session.client.send(&request).and_then(|response| {
            let status = response.status();
            match status {
                StatusCode::OK | StatusCode::CONFLICT => Ok((status, response.json()?)),
                _ => response.error_for_status()?.json().map(|json| (status, json)),
            }
        });
        let error = match response {
            Ok((_, json)) if json["error"].is_null() => {
                session.transaction.state = State::None;
                return Ok(());
            }
            Ok((status, json)) => {
                if status == StatusCode::CONFLICT {
                    session.transaction.state = State::None;
                }
                let error = ClientError::Request(error_message(&json));
                if json["code"] != "outcome_unknown" {
                    return Err(error);
                }
                error
            }
            Err(error @ (ClientError::Interrupted | ClientError::Unauthorized)) => return Err(error),
            Err(error) => error,
        };
        if attempts == COMMIT_ATTEMPTS_MAX {
            return Err(ClientError::Request(format!(
                "{error}; the outcome of the transaction is unknown; enter COMMIT again to retry"
            )));
        }
        attempts += 1;
        session.client.sleep(COMMIT_RETRY_DELAY)?;
    }
}

/// Rolls back the open transaction. Fails if the server reports that the transaction has already committed, which can
/// happen after the user interrupted a COMMIT.
fn rollback_server_transaction(session: &mut Session) -> Result<(), ClientError> {
    let request = OutgoingRequest::post("db/transaction/rollback", None).in_transaction(session.transaction.token());
    let response = session.client.send(&request);
    session.transaction.state = State::None;
    let response = response?;
    match response.status() {
        StatusCode::CONFLICT => Err(ClientError::Request(error_message(&response.json()?))),
        _ => response.error_for_status().map(drop),
    }
}

/// Rolls back the server's transaction and enters the failed state, which rejects further statements until the user
/// enters COMMIT, ROLLBACK or BEGIN.
fn abort_server_transaction(session: &mut Session) {
    let request = OutgoingRequest::post("db/transaction/rollback", None)
        .with_timeout(RequestTimeout::Short)
        .in_transaction(session.transaction.token());
    // Ignore a failure of this request. An abandoned transaction has no effect, and the server eventually rolls it
    // back.
    let _ = session.client.send(&request);
    session.transaction.state = State::Failed;
}

/// Rolls back the server's transaction, if any, when the session ends.
pub fn rollback_on_exit(session: &mut Session) {
    if session.transaction.token().is_some() {
        abort_server_transaction(session);
        // Ignore a failure to print, because the terminal may already be closed.
        let _ = session.print_error("The open transaction was rolled back.");
    }
}

fn error_message(response: &serde_json::Value) -> String {
    response["error"]
        .as_str()
        .unwrap_or("invalid response from the server")
        .to_owned()
}

impl ServerTransaction {
    /// Returns the index of the innermost savepoint called `name`.
    fn savepoint_index(&self, name: &str) -> Option<usize> {
        self.savepoints
            .iter()
            .rposition(|savepoint| savepoint.eq_ignore_ascii_case(name))
    }

    /// Updates the savepoint stack after a successful statement.
    fn track_savepoints(&mut self, control: Option<TransactionControl<'_>>) {
        match control {
            Some(TransactionControl::Savepoint(name)) => self.savepoints.push(name.to_owned()),
            Some(TransactionControl::Release(name)) => self
                .savepoints
                .truncate(self.savepoint_index(name).unwrap_or(usize::MAX)),
            Some(TransactionControl::RollbackTo(name)) => {
                let kept = self.savepoint_index(name).map_or(usize::MAX, |index| index + 1);
                self.savepoints.truncate(kept);
            }
            _ => {}
        }
    }
}

/// If a script's transaction is still being buffered at the end of the input, discards the transaction and reports an
/// error.
pub fn discard_unfinished_transaction(session: &mut Session) {
    let is_buffering = matches!(session.transaction.state, State::Buffering(_));
    if is_buffering && let State::Buffering(open) = std::mem::take(&mut session.transaction.state) {
        session.transaction.has_failed = true;
        session.report_error(&ClientError::Usage(match open.error {
            Some(error) => format!("the transaction was not run: {error}"),
            None => "the input ended before COMMIT; the transaction was not run".to_owned(),
        }));
    }
}

/// Returns whether `statements` can be sent unchanged in one request. This is the case if they leave no transaction
/// open, and use no savepoints, special transaction modes or PostgreSQL syntax. The server accepts a BEGIN and its
/// COMMIT in the same request.
fn can_send_in_one_request(statements: &[&str]) -> bool {
    let mut is_open = false;
    for statement in statements {
        match syntax::parse_transaction_control(statement) {
            Some(TransactionControl::Begin) if !matches!(syntax::transaction_mode(statement), "deferred" | "write") => {
                return false;
            }
            Some(_) if syntax::uses_postgres_only_syntax(statement) => return false,
            Some(TransactionControl::Begin) => is_open = true,
            Some(TransactionControl::Commit | TransactionControl::Rollback) => is_open = false,
            Some(_) => return false,
            None => {}
        }
    }
    !is_open
}

/// Sends `statements`, which were split from `text`, as one request without buffering them.
fn run_immediately(session: &mut Session, text: &str, statements: &[&str]) -> Result<(), ClientError> {
    if statements.is_empty() && session.source != InputSource::LineMode {
        return Ok(());
    }
    let is_transaction = statements
        .iter()
        .any(|statement| syntax::parse_transaction_control(statement).is_some());
    // The server applies a PRAGMA to only one request, so resend the script's earlier PRAGMAs with each write. For
    // example, without the earlier `PRAGMA foreign_keys=OFF`, a DROP TABLE would cascade to child rows.
    let is_script = session.source == InputSource::Script || session.location.is_some();
    let needs_pragmas = is_script && statements.iter().any(|statement| syntax::depends_on_pragmas(statement));
    let pragmas: Vec<String> = match is_transaction || needs_pragmas {
        true => session.transaction.pragmas.values().cloned().collect(),
        false => Vec::new(),
    };
    // Record new PRAGMAs only after `pragmas` has been copied above, because a PRAGMA in `statements` must not affect
    // the statements that precede it.
    for statement in statements {
        session.transaction.record_pragma(statement);
    }
    // If the input is piped to `rqlite` (line mode), send the whole line as one string, as rqlite's shell does. The
    // line then produces one result.
    let line = [text];
    let entered: &[&str] = if session.source == InputSource::LineMode && !is_transaction {
        &line
    } else {
        statements
    };
    let texts: Vec<&str> = pragmas
        .iter()
        .map(String::as_str)
        .chain(entered.iter().copied())
        .collect();
    let outcome = session.send_batch(&StatementBatch {
        hidden_count: pragmas.len(),
        ..StatementBatch::new(&texts)
    });
    let has_failed = !matches!(&outcome, Ok(result) if result.error.is_none());
    session.transaction.has_failed |= is_transaction && has_failed;
    if outcome?.is_rolled_back {
        session.print_error("Nothing was changed, because statements that are sent together are atomic.")?;
    }
    Ok(())
}

/// Runs or buffers one statement of a script. `has_semicolons` is true if the text that contained the statement ended
/// with a semicolon.
fn run_script_statement(session: &mut Session, statement: &str, has_semicolons: bool) -> Result<(), ClientError> {
    let control = syntax::parse_transaction_control(statement);
    match std::mem::take(&mut session.transaction.state) {
        State::None => match control {
            Some(TransactionControl::Begin | TransactionControl::InvalidBegin | TransactionControl::Savepoint(_)) => {
                let mut open = BufferedTransaction {
                    started_by_savepoint: matches!(control, Some(TransactionControl::Savepoint(_))),
                    is_read_only: control == Some(TransactionControl::Begin)
                        && syntax::transaction_mode(statement) == "read",
                    uses_semicolons: has_semicolons,
                    ..BufferedTransaction::default()
                };
                let outcome = match control {
                    Some(TransactionControl::Begin) => Ok(()),
                    _ => open.add_statement(statement, control),
                };
                session.transaction.state = State::Buffering(open);
                outcome
            }
            _ => run_immediately(session, statement, &[statement]),
        },
        state @ (State::Open(_) | State::Failed) => {
            session.transaction.state = state;
            run_typed_statement(session, statement)
        }
        State::Buffering(open) if open.is_committed_by(control) => commit_buffered_transaction(session, &open),
        State::Buffering(open) if control == Some(TransactionControl::Rollback) => match open.statements.len() {
            0 => Ok(()),
            1 => session.print_error("ROLLBACK: 1 statement was not run."),
            count => session.print_error(&format!("ROLLBACK: {count} statements were not run.")),
        },
        State::Buffering(mut open) => {
            let outcome = open.add_statement(statement, control);
            open.locations.resize(open.statements.len(), session.location.clone());
            session.transaction.state = State::Buffering(open);
            outcome
        }
    }
}

fn commit_buffered_transaction(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    let outcome = send_buffered_transaction(session, open);
    session.transaction.has_failed |= outcome.is_err();
    outcome
}

fn send_buffered_transaction(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    if let Some(error) = &open.error {
        return Err(ClientError::Usage(format!("the transaction was not run: {error}")));
    }
    if open.statements.is_empty() {
        return Ok(());
    }
    let is_large = open.bytes > LOAD_THRESHOLD_BYTES || open.statements.len() > LOAD_THRESHOLD_STATEMENTS;
    // `/db/load` returns no rows, so it cannot be used for a transaction that contains a query.
    let is_bulk_load = is_large && !open.statements.iter().any(|statement| syntax::is_read_only(statement));
    if is_bulk_load
        || open
            .statements
            .iter()
            .any(|statement| syntax::is_writable_schema_pragma(statement))
    {
        return send_buffered_transaction_as_load(session, open);
    }
    let pragmas: Vec<String> = session.transaction.pragmas.values().cloned().collect();
    let texts: Vec<&str> = pragmas.iter().chain(&open.statements).map(String::as_str).collect();
    let batch = StatementBatch {
        texts: &texts,
        hidden_count: pragmas.len(),
        locations: &open.locations,
        timeout: if open.bytes > NO_TIMEOUT_THRESHOLD_BYTES {
            RequestTimeout::None
        } else {
            RequestTimeout::Default
        },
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
        "; to run the script without a time limit, load it with .restore FILE"
    } else {
        ""
    };
    Err(ClientError::Request(format!(
        "the transaction was rolled back because this statement failed: {}{hint}",
        statement_excerpt(statement)
    )))
}

/// Sends a buffered transaction to `/db/load`. Unlike a normal write, a load is not subject to the size limits for one
/// write, and it can insert into `sqlite_schema`. SQL dumps use such inserts to restore virtual tables.
fn send_buffered_transaction_as_load(session: &mut Session, open: &BufferedTransaction) -> Result<(), ClientError> {
    let pragmas = session.transaction.pragmas.values().map(|pragma| (pragma, &None));
    let (mut text, mut line) = (String::new(), 1);
    for (statement, location) in pragmas.chain(open.statements.iter().zip(&open.locations)) {
        // Pad with newlines so that each statement keeps its line number from the script, because the server's error
        // messages include line numbers.
        let padding = location
            .as_ref()
            .map_or(0, |location| location.line.saturating_sub(line));
        // Put the semicolon on a new line, because the statement may end with a `--` comment.
        text.extend([&"\n".repeat(padding), statement, "\n;"]);
        line += padding + statement.lines().count();
    }
    let request = OutgoingRequest::post("db/load", Upload::sql(text)).with_timeout(RequestTimeout::None);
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
