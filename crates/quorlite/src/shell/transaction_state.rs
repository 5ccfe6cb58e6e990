//! What the shell knows about its session on the server, and the statements of a script's transaction that it has not
//! sent yet. `transaction.rs` describes the states and implements the transitions.

use std::fmt;
use std::rc::Rc;

use sql_syntax::Control;

use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout, SessionHeaders};

#[cfg(test)]
mod tests;

/// Dot commands that are allowed while a script's transaction is buffered. Any other command could run out of order,
/// before the buffered statements.
const COMMANDS_ALLOWED_IN_SCRIPT_TRANSACTION: &[&str] = &[".bail", ".dbconfig", ".read", ".exit", ".quit"];
/// Dot commands that are rejected during an interactive transaction, because they would write outside the transaction,
/// or copy the database without the transaction's changes.
const NON_TRANSACTIONAL_COMMANDS: &[&str] = &[".backup", ".boot", ".dump", ".import", ".restore"];

const TRANSACTION_TOO_LARGE_MESSAGE: &str = "the transaction is too large to run from a script; save its statements to a file and load that file with \
     `quorlite restore file FILE`";

/// Maximum size in bytes of the SQL in a script's transaction, which the shell keeps in memory until COMMIT.
const TRANSACTION_BYTES_MAX: usize = 256 << 20;

/// The position of a statement in a script, displayed as `migration.sql:12`.
#[derive(Debug, Clone)]
pub struct Location {
    /// The name of the script.
    pub path: Rc<str>,
    /// Line number, starting at 1.
    pub line: usize,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.path, self.line)
    }
}

/// The client-side state of the shell's session on the server, including the current transaction.
#[derive(Debug)]
pub struct ShellTransaction {
    pub state: State,
    /// The session headers to send with the next request. They carry the session's state, such as the transaction
    /// token.
    pub headers: SessionHeaders,
    /// The session headers as they were before the open transaction began. The shell restores these headers if it
    /// aborts the transaction.
    pub autocommit_headers: SessionHeaders,
    /// If a script began the current transaction, how the transaction's statements are terminated. Otherwise, `None`.
    pub script_syntax: Option<ScriptSyntax>,
    /// If SAVEPOINT began the transaction, the savepoint's name and an upper bound on the number of open savepoints
    /// with that name.
    ///
    /// The shell uses this to recognize the RELEASE that ends the transaction, even after the server has rolled the
    /// transaction back.
    pub outer_savepoint: Option<(String, usize)>,
    /// Whether any transaction in the input failed or was left open. In line mode, the shell then exits with code 1.
    pub has_failed: bool,
}

#[derive(Debug, Default)]
pub enum State {
    /// Statements are sent as they are entered, inside or outside a transaction.
    #[default]
    Direct,
    Buffering(BufferedTransaction),
    /// BEGIN failed, or the transaction was aborted. Contains the first error.
    Failed(String),
}

/// How the statements of a script's transaction end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptSyntax {
    /// BEGIN ended with a semicolon. Every statement of the transaction must then end with a semicolon and may span
    /// several lines, even in line mode.
    Semicolons,
    Lines,
}

/// A script's transaction, which the shell buffers until COMMIT.
#[derive(Debug, Default)]
pub struct BufferedTransaction {
    pub begin: String,
    pub statements: Vec<String>,
    /// The script position of each statement.
    pub locations: Vec<Option<Location>>,
    pub bytes: usize,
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
            has_failed: false,
        }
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

    /// Returns whether the next statement ends at a semicolon even in line mode, where a statement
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

    /// Tracks savepoint nesting for the transaction control statement `control`, which is about to run. Returns
    /// `Control::Commit` if `control` is a RELEASE that ends the transaction, and otherwise returns `control`
    /// unchanged.
    pub fn track_savepoints(&mut self, control: Control) -> Control {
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

    /// Rolls back the server's transaction, if there is one, and enters the failed state. Returns whether the server
    /// confirmed the rollback. Even without a confirmation, the transaction has no effect: the shell never commits it,
    /// and it eventually times out on the server.
    pub fn abort(&mut self, client: &ApiClient, error: &str) -> bool {
        let is_confirmed = self.token().is_none_or(|token| {
            let request = OutgoingRequest::post("db/transaction/rollback", None).with_timeout(RequestTimeout::Short);
            let response = client.send(&request.in_transaction(Some(token)));
            let json = response.and_then(|response| response.error_for_status()?.json());
            json.is_ok_and(|json| json["error"].is_null())
        });
        self.headers = self.autocommit_headers.clone();
        self.state = State::Failed(error.to_owned());
        self.has_failed = true;
        is_confirmed
    }

    /// If a script's transaction is in progress, fails it with `error`, so that it cannot commit.
    pub fn fail_script_transaction(&mut self, client: &ApiClient, error: &str) {
        if self.script_syntax.is_some() && !matches!(self.state, State::Failed(_)) {
            self.abort(client, error);
        }
    }

    /// Returns whether no transaction is open, buffered or failed.
    pub fn is_autocommit(&self) -> bool {
        matches!(self.state, State::Direct) && self.token().is_none()
    }
}

impl BufferedTransaction {
    pub fn push(&mut self, statement: &str, location: Option<Location>) -> Result<(), ClientError> {
        self.bytes += statement.len();
        if self.bytes > TRANSACTION_BYTES_MAX {
            return Err(ClientError::Usage(TRANSACTION_TOO_LARGE_MESSAGE.to_owned()));
        }
        self.statements.push(statement.to_owned());
        self.locations.push(location);
        Ok(())
    }
}
