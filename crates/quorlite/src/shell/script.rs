//! Runs scripts: piped input and the files of `.read`.
//!
//! As in `sqlite3` and `psql`, a statement ends with a semicolon and can span several lines. A script stops at its
//! first error, because later statements usually depend on earlier ones. For example, a table rebuild must not reach
//! its `DROP TABLE` if copying the rows failed.
//!
//! When the program is invoked as `rqlite`, piped input uses rqlite's line mode instead: each line is one statement,
//! and errors from the server do not stop the script. Line mode would run `DELETE FROM pet` without the `WHERE` on the
//! next line, so the shell looks ahead, rejects such a line, and stops.

use std::collections::VecDeque;
use std::fmt;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, IsTerminal as _};
use std::os::fd::AsFd as _;
use std::rc::Rc;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;

use crate::client::Failure;
use crate::shell::{Session, Source, commands, say};
use crate::sql;

#[cfg(test)]
mod tests;

/// How long line mode waits for the next line after a line without a semicolon. A pipe can deliver a script in chunks,
/// but a program that waits for each result before it writes more must not be blocked.
const LOOKAHEAD_TIMEOUT: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 50_000_000,
};

const CONTINUED_STATEMENT: &str = "statement continues on the next line, but rqlite's line mode runs each line \
    separately; write it on one line, or run the script with quorlite";

/// The position of a statement in a script, displayed as `migration.sql:12`.
#[derive(Debug, Clone)]
pub struct Location {
    path: Rc<str>,
    /// Line number, starting at 1.
    pub line: usize,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.path, self.line)
    }
}

/// Runs the statements and dot commands of a script, and reports their errors through `session`.
///
/// # Errors
///
/// The script cannot be read or is not UTF-8, stdout is closed, or the user pressed Ctrl-C.
pub fn run(session: &mut Session, mut reader: LineReader) -> Result<(), Failure> {
    let outer = session.location.take();
    let result = run_statements(session, &mut reader);
    session.location = outer;
    result
}

fn run_statements(session: &mut Session, reader: &mut LineReader) -> Result<(), Failure> {
    let is_line_mode = session.source == Source::Lines;
    // rqlite's shell prints its prompt into pipes and files, and scripts match on that output.
    let has_prompt = is_line_mode && !session.is_reading && !io::stdout().is_terminal();
    let errors_before = session.error_count;
    let mut statement = String::new();
    while !session.must_stop(errors_before) {
        if has_prompt {
            say(&format!("{}> ", session.client.host()))?;
        }
        let Some(line) = reader.next_line()? else {
            // As in sqlite3 and psql, the last statement does not need a semicolon.
            return run_sql(session, &statement);
        };
        if statement.is_empty() {
            session.location = (!is_line_mode).then(|| reader.location());
            if line.trim().is_empty() || line.trim_start().starts_with("--") {
                continue;
            }
            if commands::is_command(&line) {
                session.run(&line);
                continue;
            }
            if is_line_mode && !session.transaction.has_semicolons() {
                match reader.is_continued(&line)? {
                    true => report(session, &Failure::Usage(CONTINUED_STATEMENT.to_owned())),
                    false => run_sql(session, &line)?,
                }
                continue;
            }
        }
        statement.push_str(&line);
        // Splitting again after every line of a long INSERT would take quadratic time.
        let may_end = line.contains(';') || line.contains("*/");
        if may_end && sql::split(&statement).1 {
            run_sql(session, &std::mem::take(&mut statement))?;
        } else {
            statement.push('\n');
        }
    }
    Ok(())
}

fn run_sql(session: &mut Session, text: &str) -> Result<(), Failure> {
    match session.sql(text) {
        Err(failure @ (Failure::Interrupted | Failure::Output(_))) => return Err(failure),
        Err(failure) => report(session, &failure),
        Ok(()) => {}
    }
    Ok(())
}

/// Reports a failed statement. Line mode continues after errors from the server, but not after a statement that the
/// shell itself rejected: rqlite would have run it, so the rest of the script may depend on it.
pub fn report(session: &mut Session, failure: &Failure) {
    session.complain(failure);
    if session.source == Source::Lines && matches!(failure, Failure::Usage(_)) {
        session.is_aborted = true;
    }
}

/// Reads lines from a file or from standard input.
pub struct LineReader {
    input: BufReader<File>,
    path: Rc<str>,
    lookahead: VecDeque<String>,
    /// Number of lines read from `input`, including those in `lookahead`.
    line_count: usize,
}

impl LineReader {
    /// Creates a reader for `file`. Error messages refer to it as `path`.
    pub fn new(file: File, path: &str) -> LineReader {
        LineReader {
            input: BufReader::new(file),
            path: path.into(),
            lookahead: VecDeque::new(),
            line_count: 0,
        }
    }

    /// Creates a reader for standard input.
    ///
    /// # Errors
    ///
    /// The file descriptor cannot be duplicated.
    pub fn stdin() -> Result<LineReader, Failure> {
        let file = io::stdin().as_fd().try_clone_to_owned();
        Ok(LineReader::new(file.map_err(Failure::file("stdin"))?.into(), "stdin"))
    }

    /// Returns the next line without its line feed, or `None` at the end of the input.
    ///
    /// # Errors
    ///
    /// The input cannot be read, or the line is not UTF-8.
    pub fn next_line(&mut self) -> Result<Option<String>, Failure> {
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

    /// Returns whether the statement in `line` visibly continues in the following lines, ignoring comments.
    fn is_continued(&mut self, line: &str) -> Result<bool, Failure> {
        if sql::split(line).1 {
            return Ok(false);
        }
        let mut following: String = self.lookahead.iter().flat_map(|line| [line, "\n"]).collect();
        while sql::is_blank(&following) && self.is_readable()? {
            let Some(next) = self.read_line()? else { break };
            following.extend([&next, "\n"]);
            self.lookahead.push_back(next);
        }
        Ok(sql::goes_on(line, &following))
    }

    fn is_readable(&self) -> Result<bool, Failure> {
        if !self.input.buffer().is_empty() {
            return Ok(true);
        }
        let mut files = [PollFd::new(self.input.get_ref(), PollFlags::IN)];
        match retry_on_intr(|| poll(&mut files, Some(&LOOKAHEAD_TIMEOUT))) {
            Ok(count) => Ok(count > 0),
            Err(error) => Err(Failure::file(&*self.path)(error.into())),
        }
    }

    fn read_line(&mut self) -> Result<Option<String>, Failure> {
        let mut bytes = Vec::new();
        let count = self.input.read_until(b'\n', &mut bytes);
        if count.map_err(Failure::file(&*self.path))? == 0 {
            return Ok(None);
        }
        self.line_count += 1;
        bytes.pop_if(|last| *last == b'\n');
        let Ok(mut line) = String::from_utf8(bytes) else {
            return Err(Failure::Usage(format!(
                "{}:{}: invalid UTF-8; convert the script with iconv, or write binary data as x'…' literals",
                self.path, self.line_count
            )));
        };
        // Windows editors start files with a byte order mark, which SQLite skips too.
        if self.line_count == 1 && line.starts_with('\u{feff}') {
            line.remove(0);
        }
        Ok(Some(line))
    }
}
