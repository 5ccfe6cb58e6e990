//! Runs transactions: typed ones on the server, statement by statement, and those of scripts as one request.
//!
//! ```text
//!         BEGIN in a script       COMMIT
//!  None ───────────► Collecting ─────────► one request, which succeeds or fails as a whole
//!    │                    ├─ ROLLBACK, or the end of the input: nothing is sent
//!    │                    └─ an error: nothing is sent, whatever follows until COMMIT or ROLLBACK
//!    │ typed BEGIN                         COMMIT
//!    └───────────► Open: each statement runs ─────► done, or a conflict
//!                    └─ BEGIN fails, or the server ends it: Lost, where nothing runs until COMMIT, ROLLBACK or BEGIN
//! ```
//!
//! Nobody reads the results of a script before it goes on. One request spares it a round trip for each statement, and takes the
//! dumps of `sqlite3`, with their settings and virtual tables.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::client::{Failure, Limit, Request, StatusCode, Upload};
use crate::shell::script::{self, Location};
use crate::shell::statement::StatementBatch;
use crate::shell::{Session, Source, copies};
use crate::sql::{self, Control};

#[cfg(test)]
mod tests;

/// Commands that may stand between BEGIN and COMMIT. The others run at once, the statements around them at COMMIT.
const ADMITTED: &[&str] = &[".read", ".exit", ".quit"];
/// Commands that would write outside of the open transaction, or write a copy without its changes.
const OUTSIDE: &[&str] = &[".backup", ".boot", ".dump", ".import", ".restore"];

/// Number of times that a COMMIT without an answer is sent. The server gives each the same answer.
const COMMITS_MAX: u32 = 5;
/// Pause before a COMMIT is sent again.
const COMMIT_PAUSE: Duration = Duration::from_millis(300);

const LOST: &str =
    "not run: the transaction has failed, and nothing of it took effect: enter ROLLBACK, and begin again";
const NESTED: &str = "cannot start a transaction within a transaction";
const TOO_LARGE: &str = "transaction is too large for a script; put it into a file and load it with .restore FILE";

/// Maximum size of a script's transaction, which the shell keeps in memory until COMMIT.
const TRANSACTION_BYTES_MAX: usize = 256 << 20;

/// A transaction above either threshold may exceed the server's limits for one write, so it is sent to `/db/load`.
const LOAD_THRESHOLD_BYTES: usize = 32 << 20;
const LOAD_THRESHOLD_STATEMENTS: usize = 100_000;

/// Size of a transaction above which the server may take longer than for a typed statement.
const LARGE_BYTES: usize = 1_000_000;

/// Characters of a failed statement that are shown.
const EXCERPT_CHARACTERS: usize = 100;

/// The open transaction of a session, if there is one.
#[derive(Debug, Default)]
pub struct Transaction {
    state: State,
    /// The last PRAGMA of each name that changes how statements work. The server applies them to their own request
    /// only, so they are sent again with each transaction and each write of a script.
    pragmas: BTreeMap<String, String>,
    has_failed: bool,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    None,
    Collecting(OpenTransaction),
    Open(ServerTransaction),
    /// BEGIN has failed, or the server has ended the transaction before its COMMIT. The statements that follow belong to it, and must
    /// not run by themselves.
    Lost,
}

/// A transaction on the server.
#[derive(Debug, Default)]
struct ServerTransaction {
    token: String,
    /// Names of the savepoints.
    savepoints: Vec<String>,
    /// The first savepoint began the transaction. Its RELEASE commits.
    is_savepoint: bool,
}

/// The statements since BEGIN.
#[derive(Debug, Default)]
struct OpenTransaction {
    statements: Vec<String>,
    /// The script position of each statement.
    locations: Vec<Option<Location>>,
    bytes: usize,
    /// Names of the savepoints, each with the number of statements before it.
    savepoints: Vec<(String, usize)>,
    /// A SAVEPOINT began the transaction. Its RELEASE commits.
    is_savepoint: bool,
    /// `BEGIN READONLY` began the transaction.
    is_read_only: bool,
    /// BEGIN ended with a semicolon. Then each statement does, and may take several lines.
    has_semicolons: bool,
    /// The first error, which prevents the COMMIT.
    error: Option<String>,
}

impl Transaction {
    /// Returns whether a transaction of the input failed, or did not end. The exit code reports it.
    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Returns the token of the transaction that is open on the server.
    pub fn token(&self) -> Option<&str> {
        match &self.state {
            State::Open(open) => Some(&open.token),
            State::None | State::Collecting(_) | State::Lost => None,
        }
    }

    /// Returns the mark of the prompt: for an open transaction, and for one that has failed.
    pub fn mark(&self) -> &'static str {
        match self.state {
            State::Open(_) => "*",
            State::Lost => "!",
            State::None | State::Collecting(_) => "",
        }
    }

    /// Returns whether the next piped statement ends with a semicolon, not with its line.
    pub fn has_semicolons(&self) -> bool {
        matches!(&self.state, State::Collecting(open) if open.has_semicolons)
    }

    /// Checks whether the dot command `name` may run now.
    ///
    /// # Errors
    ///
    /// [`Failure::Usage`] if it may not.
    pub fn admit(&self, name: &str) -> Result<(), Failure> {
        match self.state {
            State::Collecting(_) if !ADMITTED.contains(&name) => Err(Failure::Usage(format!(
                "{name} cannot be part of a transaction: move it before BEGIN or behind COMMIT"
            ))),
            State::Open(_) | State::Lost if OUTSIDE.contains(&name) => Err(Failure::Usage(format!(
                "{name} cannot be part of a transaction: enter COMMIT or ROLLBACK first"
            ))),
            _ => Ok(()),
        }
    }

    /// Prevents the COMMIT of the open transaction, since something in it failed.
    pub fn fail(&mut self, error: &str) {
        if let State::Collecting(open) = &mut self.state {
            open.fail(error);
        }
    }

    fn remember(&mut self, statement: &str) {
        if let Some(name) = sql::switch(statement) {
            self.pragmas.insert(name, statement.to_owned());
        }
    }
}

impl OpenTransaction {
    fn fail(&mut self, error: &str) {
        self.error.get_or_insert_with(|| error.to_owned());
        self.statements.clear();
    }

    /// Returns whether `control` ends the transaction and keeps its work.
    fn is_committed_by(&self, control: Option<Control<'_>>) -> bool {
        match control {
            Some(Control::Commit) => true,
            Some(Control::Release(name)) => self.is_savepoint && self.find(name).is_ok_and(|at| at == 0),
            _ => false,
        }
    }

    /// Adds a statement, or changes the savepoints as it says.
    fn add(&mut self, statement: &str, control: Option<Control<'_>>) -> Result<(), Failure> {
        match control {
            Some(Control::Begin) => return Err(Failure::Usage(NESTED.to_owned())),
            Some(Control::InvalidBegin) => return Err(invalid_begin(statement)),
            Some(Control::Savepoint(name)) => self.savepoints.push((name.to_owned(), self.statements.len())),
            Some(Control::Release(name)) => self.savepoints.truncate(self.find(name)?),
            Some(Control::RollbackTo(name)) => {
                let at = self.find(name)?;
                self.statements.truncate(self.savepoints[at].1);
                self.savepoints.truncate(at + 1);
                self.bytes = self.statements.iter().map(String::len).sum();
            }
            _ if self.error.is_some() => {}
            _ if self.is_read_only && !sql::only_reads(statement) => {
                return Err(Failure::Usage("attempt to write a readonly database".to_owned()));
            }
            _ => {
                self.bytes += statement.len();
                if self.bytes > TRANSACTION_BYTES_MAX {
                    return Err(Failure::Usage(TOO_LARGE.to_owned()));
                }
                self.statements.push(statement.to_owned());
            }
        }
        Ok(())
    }

    fn find(&self, name: &str) -> Result<usize, Failure> {
        let found = self
            .savepoints
            .iter()
            .rposition(|(savepoint, _)| savepoint.eq_ignore_ascii_case(name));
        found.ok_or_else(|| no_savepoint(name))
    }
}

/// Runs SQL: at once, or at the COMMIT of its transaction.
///
/// # Errors
///
/// [`Failure`] if there is no answer. A statement's error is shown as its result.
pub fn run(session: &mut Session, text: &str) -> Result<(), Failure> {
    let (statements, has_ended) = sql::split(text);
    if matches!(session.transaction.state, State::None) && is_whole(&statements) {
        return run_at_once(session, text, &statements);
    }
    let is_typed = session.source == Source::Keys && !session.is_reading;
    if is_typed || matches!(session.transaction.state, State::Open(_) | State::Lost) {
        return run_each_typed(session, &statements);
    }
    let errors_before = session.error_count;
    for statement in statements {
        if session.must_stop(errors_before) {
            break;
        }
        match step(session, statement, has_ended) {
            Err(failure @ (Failure::Interrupted | Failure::Output(_))) => return Err(failure),
            Err(failure) => script::report(session, &failure),
            Ok(()) => {}
        }
    }
    Ok(())
}

/// Runs statements that were typed or pasted together, up to the first that fails: a COMMIT behind it would commit the others.
fn run_each_typed(session: &mut Session, statements: &[&str]) -> Result<(), Failure> {
    for (place, statement) in statements.iter().enumerate() {
        let errors_before = session.error_count;
        let outcome = run_typed(session, statement);
        let has_failed = outcome.is_err() || session.error_count > errors_before;
        if has_failed && place + 1 < statements.len() {
            session.say_error("The statements behind the one that failed were not run.")?;
        }
        if has_failed {
            return outcome;
        }
    }
    Ok(())
}

/// Runs a typed statement: in the transaction on the server, if one is open.
fn run_typed(session: &mut Session, statement: &str) -> Result<(), Failure> {
    let control = sql::control(statement);
    if matches!(session.transaction.state, State::Lost) {
        return match control {
            // Only the user can end what was typed.
            _ if session.is_reading => Err(Failure::Usage(LOST.to_owned())),
            Some(Control::Rollback) => {
                session.transaction.state = State::None;
                Ok(())
            }
            Some(Control::Commit) => {
                session.transaction.state = State::None;
                Err(Failure::Usage(
                    "nothing was committed: the transaction had failed before".to_owned(),
                ))
            }
            Some(Control::Begin) => begin(session, sql::transaction_mode(statement)),
            _ => Err(Failure::Usage(LOST.to_owned())),
        };
    }
    let State::Open(open) = &session.transaction.state else {
        return match control {
            Some(Control::Begin) => begin(session, sql::transaction_mode(statement)),
            Some(Control::InvalidBegin) => {
                session.transaction.state = State::Lost;
                Err(invalid_begin(statement))
            }
            Some(Control::Savepoint(_)) => {
                begin(session, "deferred")?;
                if let State::Open(open) = &mut session.transaction.state {
                    open.is_savepoint = true;
                }
                run_within(session, statement, control)
            }
            Some(Control::Release(name) | Control::RollbackTo(name)) => Err(no_savepoint(name)),
            _ => run_at_once(session, statement, &[statement]),
        };
    };
    match control {
        Some(Control::Begin) if session.is_reading => {
            // The COMMIT of the file would commit what was typed.
            lose(session);
            Err(Failure::Usage(format!("{NESTED}: the open one was rolled back")))
        }
        Some(Control::Begin) => Err(Failure::Usage(NESTED.to_owned())),
        Some(Control::Commit) => commit_open(session),
        Some(Control::Release(name)) if open.is_savepoint && open.place(name) == Some(0) => commit_open(session),
        Some(Control::Rollback) => rollback_open(session),
        _ => run_within(session, statement, control),
    }
}

fn no_savepoint(name: &str) -> Failure {
    Failure::Usage(format!("no such savepoint: {name}"))
}

fn invalid_begin(statement: &str) -> Failure {
    Failure::Usage(format!(
        "syntax error, or a missing semicolon, in: {}",
        excerpt(statement)
    ))
}

/// Begins a transaction on the server, with the settings of the PRAGMAs that were entered before it.
fn begin(session: &mut Session, mode: &str) -> Result<(), Failure> {
    // This state remains if the request fails.
    session.transaction.state = State::Lost;
    let mut pragmas = session.transaction.pragmas.clone();
    // SQLite ignores this one within a transaction.
    let foreign_keys = pragmas.remove("foreign_keys").map(|pragma| sql::is_on(&pragma));
    let body = serde_json::json!({ "mode": mode, "foreign_keys": foreign_keys }).to_string();
    let answer = session
        .client
        .send(&Request::post("db/transaction", Upload::json(body)))?;
    let answer = answer.ok()?.json()?;
    let Some(token) = answer["transaction"].as_str() else {
        return Err(Failure::Request(error_in(&answer)));
    };
    session.transaction.state = State::Open(ServerTransaction {
        token: token.to_owned(),
        ..ServerTransaction::default()
    });
    let pragmas: Vec<&str> = pragmas.values().map(String::as_str).collect();
    if pragmas.is_empty() {
        return Ok(());
    }
    let outcome = session.request(&StatementBatch {
        hidden: pragmas.len(),
        ..StatementBatch::new(&pragmas)
    });
    outcome.map(drop)
}

/// Runs a statement in the open transaction.
fn run_within(session: &mut Session, statement: &str, control: Option<Control<'_>>) -> Result<(), Failure> {
    match session.request(&StatementBatch::new(&[statement])) {
        Ok(result) => {
            if let (State::Open(open), None) = (&mut session.transaction.state, result.error) {
                open.follow(control);
            }
            Ok(())
        }
        // The server has ended the transaction, and says why.
        Err(Failure::Status { status, body }) if status == StatusCode::CONFLICT => {
            let answer: serde_json::Value = serde_json::from_str(&body).unwrap_or_default();
            session.transaction.state = match answer["code"] == "transaction_committed" {
                true => State::None,
                false => State::Lost,
            };
            Err(Failure::Request(error_in(&answer)))
        }
        Err(failure @ (Failure::Interrupted | Failure::Lost(_) | Failure::Timeout(_))) => {
            lose(session);
            session.say_error("The transaction was rolled back, since this statement had no answer.")?;
            Err(failure)
        }
        Err(failure) => Err(failure),
    }
}

/// Commits the open transaction. Sends the COMMIT again if it had no answer, which is harmless.
fn commit_open(session: &mut Session) -> Result<(), Failure> {
    let mut tries = 1;
    loop {
        let request = Request::post("db/transaction/commit", None).part_of(session.transaction.token());
        let answer = session.client.send(&request).and_then(|answer| {
            let status = answer.status();
            match status {
                StatusCode::OK | StatusCode::CONFLICT => Ok((status, answer.json()?)),
                _ => answer.ok()?.json().map(|json| (status, json)),
            }
        });
        let failure = match answer {
            Ok((_, json)) if json["error"].is_null() => {
                session.transaction.state = State::None;
                return Ok(());
            }
            Ok((status, json)) => {
                if status == StatusCode::CONFLICT {
                    session.transaction.state = State::None;
                }
                let failure = Failure::Request(error_in(&json));
                if json["code"] != "outcome_unknown" {
                    return Err(failure);
                }
                failure
            }
            Err(failure @ (Failure::Interrupted | Failure::Unauthorized)) => return Err(failure),
            Err(failure) => failure,
        };
        if tries == COMMITS_MAX {
            return Err(Failure::Request(format!(
                "{failure}. It is not known whether the transaction was committed: enter COMMIT again"
            )));
        }
        tries += 1;
        session.client.pause(COMMIT_PAUSE)?;
    }
}

/// Rolls the open transaction back. After a COMMIT that was cut off, the server may say that it is committed.
fn rollback_open(session: &mut Session) -> Result<(), Failure> {
    let request = Request::post("db/transaction/rollback", None).part_of(session.transaction.token());
    let answer = session.client.send(&request);
    session.transaction.state = State::None;
    let answer = answer?;
    match answer.status() {
        StatusCode::CONFLICT => Err(Failure::Request(error_in(&answer.json()?))),
        _ => answer.ok().map(drop),
    }
}

/// Rolls back the transaction that is open on the server, and refuses statements until the user ends it.
fn lose(session: &mut Session) {
    let request = Request::post("db/transaction/rollback", None)
        .within(Limit::Brief)
        .part_of(session.transaction.token());
    // Without an answer the server rolls it back later: nothing takes effect without a COMMIT.
    let _ = session.client.send(&request);
    session.transaction.state = State::Lost;
}

/// Ends the session: rolls back the transaction that is open on the server, if there is one.
pub fn abandon(session: &mut Session) {
    if session.transaction.token().is_some() {
        lose(session);
        // The terminal may be gone.
        let _ = session.say_error("The open transaction was rolled back.");
    }
}

fn error_in(answer: &serde_json::Value) -> String {
    answer["error"]
        .as_str()
        .unwrap_or("the server's answer makes no sense")
        .to_owned()
}

impl ServerTransaction {
    /// Returns the place of a savepoint among those that are open.
    fn place(&self, name: &str) -> Option<usize> {
        self.savepoints
            .iter()
            .rposition(|savepoint| savepoint.eq_ignore_ascii_case(name))
    }

    /// Notes what a statement that succeeded did to the savepoints.
    fn follow(&mut self, control: Option<Control<'_>>) {
        match control {
            Some(Control::Savepoint(name)) => self.savepoints.push(name.to_owned()),
            Some(Control::Release(name)) => self.savepoints.truncate(self.place(name).unwrap_or(usize::MAX)),
            Some(Control::RollbackTo(name)) => {
                let kept = self.place(name).map_or(usize::MAX, |place| place + 1);
                self.savepoints.truncate(kept);
            }
            _ => {}
        }
    }
}

/// Ends the input: a transaction without COMMIT is not run.
pub fn end(session: &mut Session) {
    let is_collecting = matches!(session.transaction.state, State::Collecting(_));
    if is_collecting && let State::Collecting(open) = std::mem::take(&mut session.transaction.state) {
        session.transaction.has_failed = true;
        session.complain(&Failure::Usage(match open.error {
            Some(error) => format!("nothing of the transaction was run: {error}"),
            None => "the input ends before COMMIT: nothing of the transaction was run".to_owned(),
        }));
    }
}

/// Returns whether `statements` can be sent as they are: the server takes BEGIN and COMMIT within one request.
fn is_whole(statements: &[&str]) -> bool {
    let mut is_open = false;
    for statement in statements {
        match sql::control(statement) {
            Some(Control::Begin) if !matches!(sql::transaction_mode(statement), "deferred" | "write") => return false,
            Some(_) if sql::is_foreign(statement) => return false,
            Some(Control::Begin) => is_open = true,
            Some(Control::Commit | Control::Rollback) => is_open = false,
            Some(_) => return false,
            None => {}
        }
    }
    !is_open
}

fn run_at_once(session: &mut Session, text: &str, statements: &[&str]) -> Result<(), Failure> {
    if statements.is_empty() && session.source != Source::Lines {
        return Ok(());
    }
    let is_transaction = statements.iter().any(|statement| sql::control(statement).is_some());
    // A script's `PRAGMA foreign_keys=OFF` must still apply to its DROP TABLE, which would otherwise cascade.
    let is_script = session.source == Source::Script || session.location.is_some();
    let needs_pragmas = is_script && statements.iter().any(|statement| sql::depends_on_pragmas(statement));
    let pragmas: Vec<String> = match is_transaction || needs_pragmas {
        true => session.transaction.pragmas.values().cloned().collect(),
        false => Vec::new(),
    };
    // Only after the copy above: a PRAGMA in `statements` must not affect the statements before it.
    for statement in statements {
        session.transaction.remember(statement);
    }
    // One line of a script is one text, as from rqlite's shell, and has one result.
    let line = [text];
    let entered: &[&str] = if session.source == Source::Lines && !is_transaction {
        &line
    } else {
        statements
    };
    let texts: Vec<&str> = pragmas
        .iter()
        .map(String::as_str)
        .chain(entered.iter().copied())
        .collect();
    let outcome = session.request(&StatementBatch {
        hidden: pragmas.len(),
        ..StatementBatch::new(&texts)
    });
    let has_failed = !matches!(&outcome, Ok(result) if result.error.is_none());
    session.transaction.has_failed |= is_transaction && has_failed;
    if outcome?.is_undone {
        session.say_error("Nothing was changed: statements that are sent together succeed or fail together.")?;
    }
    Ok(())
}

fn step(session: &mut Session, statement: &str, has_semicolons: bool) -> Result<(), Failure> {
    let control = sql::control(statement);
    match std::mem::take(&mut session.transaction.state) {
        State::None => match control {
            Some(Control::Begin | Control::InvalidBegin | Control::Savepoint(_)) => {
                let mut open = OpenTransaction {
                    is_savepoint: matches!(control, Some(Control::Savepoint(_))),
                    is_read_only: control == Some(Control::Begin) && sql::transaction_mode(statement) == "read",
                    has_semicolons,
                    ..OpenTransaction::default()
                };
                let outcome = match control {
                    Some(Control::Begin) => Ok(()),
                    _ => open.add(statement, control),
                };
                session.transaction.state = State::Collecting(open);
                outcome
            }
            _ => run_at_once(session, statement, &[statement]),
        },
        state @ (State::Open(_) | State::Lost) => {
            session.transaction.state = state;
            run_typed(session, statement)
        }
        State::Collecting(open) if open.is_committed_by(control) => commit(session, &open),
        State::Collecting(open) if control == Some(Control::Rollback) => match open.statements.len() {
            0 => Ok(()),
            1 => session.say_error("ROLLBACK: 1 statement was not run."),
            count => session.say_error(&format!("ROLLBACK: {count} statements were not run.")),
        },
        State::Collecting(mut open) => {
            let outcome = open.add(statement, control);
            open.locations.resize(open.statements.len(), session.location.clone());
            session.transaction.state = State::Collecting(open);
            outcome
        }
    }
}

fn commit(session: &mut Session, open: &OpenTransaction) -> Result<(), Failure> {
    let outcome = send(session, open);
    session.transaction.has_failed |= outcome.is_err();
    outcome
}

fn send(session: &mut Session, open: &OpenTransaction) -> Result<(), Failure> {
    if let Some(error) = &open.error {
        return Err(Failure::Usage(format!("nothing of the transaction was run: {error}")));
    }
    if open.statements.is_empty() {
        return Ok(());
    }
    let is_large = open.bytes > LOAD_THRESHOLD_BYTES || open.statements.len() > LOAD_THRESHOLD_STATEMENTS;
    // A load returns no rows, so it cannot replace a transaction that contains a query.
    let is_bulk_load = is_large && !open.statements.iter().any(|statement| sql::only_reads(statement));
    if is_bulk_load || open.statements.iter().any(|statement| sql::opens_schema(statement)) {
        return load(session, open);
    }
    let pragmas: Vec<String> = session.transaction.pragmas.values().cloned().collect();
    let texts: Vec<&str> = pragmas.iter().chain(&open.statements).map(String::as_str).collect();
    let batch = StatementBatch {
        texts: &texts,
        hidden: pragmas.len(),
        locations: &open.locations,
        limit: if open.bytes > LARGE_BYTES {
            Limit::None
        } else {
            Limit::Usual
        },
    };
    let result = session.request(&batch).map_err(|failure| match failure {
        Failure::Status { status, .. } if status == StatusCode::PAYLOAD_TOO_LARGE => {
            Failure::Usage(format!("nothing of the transaction was run: {TOO_LARGE}"))
        }
        failure => failure,
    })?;
    let Some((at, error)) = result.error else { return Ok(()) };
    let statement = texts.get(at).copied().unwrap_or_default();
    let advice = if error.starts_with("statement stopped") {
        ". In a file that .restore loads, each statement may take as much by itself"
    } else {
        ""
    };
    Err(Failure::Request(format!(
        "the transaction was undone, since this failed: {}{advice}",
        excerpt(statement)
    )))
}

/// Sends a transaction to `/db/load`, which accepts any size and the `sqlite_schema` rows of virtual tables.
fn load(session: &mut Session, open: &OpenTransaction) -> Result<(), Failure> {
    let pragmas = session.transaction.pragmas.values().map(|pragma| (pragma, &None));
    let (mut text, mut line) = (String::new(), 1);
    for (statement, location) in pragmas.chain(open.statements.iter().zip(&open.locations)) {
        // Keep each statement on its line in the script, because the server's errors include line numbers.
        let padding = location
            .as_ref()
            .map_or(0, |location| location.line.saturating_sub(line));
        // A trailing comment would hide a semicolon on the same line.
        text.extend([&"\n".repeat(padding), statement, "\n;"]);
        line += padding + statement.lines().count();
    }
    let request = Request::post("db/load", Upload::sql(text)).within(Limit::None);
    match copies::load(session, &request)? {
        Ok(_) => session.say_error("The dump was loaded."),
        Err(error) => Err(Failure::Request(format!("the transaction was undone: {error}"))),
    }
}

/// Returns the beginning of a statement, in one line.
fn excerpt(statement: &str) -> String {
    let words: Vec<&str> = statement.split_whitespace().collect();
    let text = words.join(" ");
    match text.char_indices().nth(EXCERPT_CHARACTERS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
