//! Runs scripts, which come from piped input or from a file given to `.read`.
//!
//! As in `sqlite3` and `psql`, a statement ends with a semicolon and can span several lines. A script stops at its
//! first error, because later statements usually depend on earlier ones. For example, a table rebuild must not reach
//! its `DROP TABLE` if copying the rows failed.
//!
//! When the program is invoked as `rqlite`, piped input is run in "line mode" instead, as rqlite's shell does: each
//! line is one statement, and errors from the server do not stop the script. This is dangerous for multi-line
//! statements, because `DELETE FROM pet` would run without the `WHERE` clause on the next line. The shell therefore
//! reads ahead, and aborts the script if a statement appears to continue on the next line.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, IsTerminal as _, Seek as _, SeekFrom};
use std::os::fd::AsFd as _;
use std::rc::Rc;

use common::pg_dump;
use common::text::{MalformedText, TextReader, UTF_8};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use sql_syntax::{ScriptError, ScriptKind, ScriptScanner};

use crate::client::ClientError;
use crate::shell::session::{InputSource, Session, print_and_flush};
use crate::shell::transaction;
use crate::shell::transaction_state::Location;
use crate::syntax;

#[cfg(test)]
mod tests;

/// How long line mode waits for the next line after a line without a semicolon. Some waiting is needed, because a pipe
/// can deliver a script in chunks. The wait must be short, because the sending program may not write its next line
/// until it has received a result.
const LOOKAHEAD_TIMEOUT: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 50_000_000,
};

const CONTINUED_STATEMENT_MESSAGE: &str = "statement continues on the next line, but when the shell is invoked as rqlite, it runs each input line as a \
     separate statement; write the statement on one line, or run the script with the quorlite command";

/// Runs a line if it is a dot command, and returns whether it was one.
type CommandRunner = fn(&mut Session, &str) -> bool;

/// Runs the statements and dot commands of a script, and reports their errors through `session`.
///
/// # Errors
///
/// Fails if the script cannot be read or is malformed, if stdout is closed, or if the user presses Ctrl-C.
pub fn run(session: &mut Session, mut reader: LineReader, run_if_command: CommandRunner) -> Result<(), ClientError> {
    let outer = session.location.take();
    let result = reader
        .check_ahead()
        .and_then(|()| run_statements(session, &mut reader, run_if_command));
    session.location = outer;
    // If the script stopped with an error, its remaining statements did not run. Unless the user is typing in a
    // terminal, abort the session so that the exit code is 1, even if the only cause is a closed stdout.
    session.is_aborted |= result.is_err() && session.source != InputSource::Terminal;
    result
}

fn run_statements(
    session: &mut Session,
    reader: &mut LineReader,
    run_if_command: CommandRunner,
) -> Result<(), ClientError> {
    let is_line_mode = session.source == InputSource::LineMode;
    // rqlite's shell prints its prompt even when its output goes to a pipe or file. Do the same, because existing
    // scripts match on that output.
    let has_prompt = is_line_mode && !session.is_reading_file && !io::stdout().is_terminal();
    let errors_before = session.error_count;
    let mut statement = String::new();
    while !session.should_stop_script(errors_before) {
        if has_prompt {
            print_and_flush(&format!("{}> ", session.client.host()))?;
        }
        let Some(line) = reader.next_line()? else {
            // As in sqlite3 and psql, the last statement does not need a semicolon.
            return run_sql_and_report_error(session, &statement);
        };
        if statement.is_empty() {
            session.location = (!is_line_mode).then(|| reader.location());
            if line.trim().is_empty() || line.trim_start().starts_with("--") {
                continue;
            }
            if run_if_command(session, &line) {
                continue;
            }
            if is_line_mode && !session.transaction.uses_semicolons() {
                if reader.continues_on_next_line(&line)? {
                    session.report_statement_error(&ClientError::Usage(CONTINUED_STATEMENT_MESSAGE.to_owned()))
                } else {
                    run_sql_and_report_error(session, &line)?
                }
                continue;
            }
        }
        statement.push_str(&line);
        // Check for the end of the statement only if this line may complete it. Calling `is_complete` after every
        // line of a long INSERT would take quadratic time.
        let may_end = line.contains(';') || line.contains("*/");
        if may_end && sql_syntax::is_complete(&statement) {
            run_sql_and_report_error(session, &std::mem::take(&mut statement))?;
        } else {
            statement.push('\n');
        }
    }
    Ok(())
}

fn run_sql_and_report_error(session: &mut Session, text: &str) -> Result<(), ClientError> {
    let outcome = transaction::run(session, text);
    session.report_unless_fatal(outcome)
}

/// Reads lines from a file or from standard input.
pub struct LineReader {
    text: TextReader<BufReader<File>>,
    scanner: ScriptScanner,
    path: Rc<str>,
    lookahead: VecDeque<String>,
    /// Number of lines read from `text`, including the lines that are buffered in `lookahead`.
    line_count: usize,
}

impl LineReader {
    /// Creates a reader for `file`. Error messages refer to it as `path`.
    pub fn new(file: File, path: &str) -> LineReader {
        LineReader {
            text: TextReader::new(BufReader::new(file), UTF_8),
            scanner: ScriptScanner::default(),
            path: path.into(),
            lookahead: VecDeque::new(),
            line_count: 0,
        }
    }

    /// Creates a reader for standard input.
    pub fn stdin() -> Result<LineReader, ClientError> {
        let file = io::stdin().as_fd().try_clone_to_owned();
        Ok(LineReader::new(
            file.map_err(ClientError::file("stdin"))?.into(),
            "stdin",
        ))
    }

    /// Checks a regular file to its end, so that no part of a malformed script runs. A pipe can only be checked as it is read.
    fn check_ahead(&self) -> Result<(), ClientError> {
        let mut file = self.text.input.get_ref();
        if !file.metadata().is_ok_and(|metadata| metadata.is_file()) {
            return Ok(());
        }
        let to_error = |error| ClientError::file(&*self.path)(error);
        let start = file.stream_position().map_err(to_error)?;
        let mut ahead = LineReader::new(file.try_clone().map_err(to_error)?, &self.path);
        while ahead.read_line()?.is_some() {}
        file.seek(SeekFrom::Start(start)).map(drop).map_err(to_error)
    }

    /// Returns the next line without its LF or CR LF, or `None` at the end of the input.
    ///
    /// # Errors
    ///
    /// Fails if the input cannot be read, if the line is malformed, or if the input ends inside a comment.
    pub fn next_line(&mut self) -> Result<Option<String>, ClientError> {
        match self.lookahead.pop_front() {
            Some(line) => Ok(Some(line)),
            None => self.read_line(),
        }
    }

    /// Returns the position of the line that [`LineReader::next_line`] returned last.
    fn location(&self) -> Location {
        Location {
            path: Rc::clone(&self.path),
            line: self.line_count - self.lookahead.len(),
        }
    }

    /// Looks ahead in the input, and returns whether the statement in `line` appears to continue on the following
    /// lines. Comments and blank lines are skipped.
    fn continues_on_next_line(&mut self, line: &str) -> Result<bool, ClientError> {
        if sql_syntax::is_complete(line) {
            return Ok(false);
        }
        let mut following: String = self.lookahead.iter().flat_map(|line| [line, "\n"]).collect();
        while syntax::is_blank(&following) && self.wait_until_readable()? {
            let Some(next) = self.read_line()? else { break };
            following.extend([&next, "\n"]);
            self.lookahead.push_back(next);
        }
        Ok(syntax::statement_continues_in(line, &following))
    }

    /// Waits up to [`LOOKAHEAD_TIMEOUT`] for more input, and returns whether a read would succeed without blocking.
    fn wait_until_readable(&self) -> Result<bool, ClientError> {
        if !self.text.buffer().is_empty() {
            return Ok(true);
        }
        let mut files = [PollFd::new(self.text.input.get_ref(), PollFlags::IN)];
        match retry_on_intr(|| poll(&mut files, Some(&LOOKAHEAD_TIMEOUT))) {
            Ok(count) => Ok(count > 0),
            Err(error) => Err(ClientError::file(&*self.path)(error.into())),
        }
    }

    fn read_line(&mut self) -> Result<Option<String>, ClientError> {
        if self.line_count == 0 {
            match self.text.input.fill_buf() {
                // A terminal reports the end of the input only once.
                Ok([]) => return Ok(None),
                Ok(head) if pg_dump::is_dump(head) => return Err(ClientError::PgDump((*self.path).into())),
                // The next read retries after a signal, and reports any other error.
                Ok(_) | Err(_) => {}
            }
        }
        let path = &self.path;
        let to_error = |ScriptError { line, problem }| ClientError::Usage(format!("{path}:{line}: {problem}"));
        let mut line = String::new();
        let count = self.text.read_line(&mut line).map_err(|error| match error.downcast() {
            Ok(MalformedText { line, encoding }) => ClientError::Usage(format!(
                "{path}:{line}: invalid {}; save the script as UTF-8, and write binary data as x'…' literals",
                encoding.name()
            )),
            Err(error) => ClientError::file(&**path)(error),
        })?;
        if count == 0 {
            return self.scanner.finish(ScriptKind::Script).map(|()| None).map_err(to_error);
        }
        self.line_count += 1;
        self.scanner.push(line.as_bytes()).map_err(to_error)?;
        // As in sqlite3, CR LF becomes LF even inside a string.
        Ok(line.lines().next().map(str::to_owned))
    }
}
