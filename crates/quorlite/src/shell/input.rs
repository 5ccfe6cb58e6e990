//! Reads statements and dot commands: from a terminal, or from a pipe or file.
//!
//! * In a terminal, [`run_editor`] has a line editor with history, colours and completion. A statement ends with a
//!   semicolon.
//! * In a pipe, [`run_plain`] takes each line as one statement or command.
//! * [`run_file`] runs the SQL of a file for `.read`.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, IsTerminal as _, Write as _};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustyline::completion::{Completer, FilenameCompleter, Pair};
use rustyline::config::{CompletionType, Config};
use rustyline::error::ReadlineError;
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::hint::Hinter;
use rustyline::history::{History as _, MemHistory, SearchDirection};
use rustyline::validate::Validator;
use rustyline::{Context, Editor, Helper};

use crate::client::{Client, Failure, Limit};
use crate::output::table::{CYAN, GREY, colour};
use crate::shell::commands::{self, COMMANDS, Command};
use crate::shell::statement::rows;
use crate::shell::{Session, Source, transaction};
use crate::sql::{self, FUNCTIONS, KEYWORDS, Kind, Token, is_keyword, tokens};

#[cfg(test)]
mod tests {
    mod complete;
    mod entry;
    mod history;
    mod plain;
}

/// Entries that one session remembers.
const HISTORY_ENTRIES_MAX: usize = 10_000;

/// Terminals that cannot move the cursor.
const BARE_TERMINALS: &[&str] = &["", "dumb", "cons25"];

/// Returns whether the terminal can move the cursor, as editing needs.
pub fn can_edit() -> bool {
    std::env::var("TERM").is_ok_and(|term| !BARE_TERMINALS.contains(&term.as_str()))
}

/// Runs the lines that are typed in a terminal, until the end of the session.
///
/// # Errors
///
/// The terminal is gone.
pub fn run_editor(session: &mut Session) -> Result<(), Failure> {
    let mut editor = editor(session).map_err(broken)?;
    for entry in load_history() {
        let _ = editor.add_history_entry(entry);
    }
    // Between two lines the terminal makes a signal of Ctrl-C, which must not end the shell.
    session.client.catch_interrupts();
    let mut entry = Entry::default();
    while !session.is_over {
        let prompt = entry.prompt(&name(session));
        if let Some(assistant) = editor.helper_mut() {
            entry.text().clone_into(&mut assistant.earlier);
        }
        let draft = session.draft.take().unwrap_or_default();
        let text = match editor.readline_with_initial(&prompt, (&draft, "")) {
            Ok(text) => text,
            Err(ReadlineError::Interrupted) => {
                entry = Entry::default();
                continue;
            }
            Err(ReadlineError::Eof) => break,
            Err(error) => return Err(broken(error)),
        };
        match entry.add(&text) {
            Ok(Some(text)) => {
                let _ = editor.add_history_entry(text.trim());
                session.run(&text);
            }
            Ok(None) => {}
            Err(advice) => session.say(advice)?,
        }
    }
    save_history(editor.history());
    session.say("bye~")
}

fn editor(session: &Session) -> rustyline::Result<Editor<Assistant, MemHistory>> {
    let config = Config::builder()
        .max_history_size(HISTORY_ENTRIES_MAX)?
        .history_ignore_dups(true)?
        .completion_type(CompletionType::List)
        .completion_show_all_if_ambiguous(true)
        .build();
    let mut editor = Editor::with_history(config.clone(), MemHistory::with_config(&config))?;
    editor.set_helper(Some(Assistant {
        schema: Rc::clone(&session.schema),
        earlier: String::new(),
    }));
    Ok(editor)
}

fn broken(error: ReadlineError) -> Failure {
    Failure::Output(match error {
        ReadlineError::Io(error) => error,
        other => io::Error::other(other),
    })
}

/// Completion, colours and hints for the line editor.
struct Assistant {
    schema: Rc<Schema>,
    /// The lines above of the same statement: they may name the tables whose columns are wanted.
    earlier: String,
}

impl Helper for Assistant {}

impl Hinter for Assistant {
    type Hint = String;
}

impl Validator for Assistant {}

impl Highlighter for Assistant {
    fn highlight<'l>(&self, line: &'l str, _position: usize) -> Cow<'l, str> {
        Cow::Owned(highlight_line(line))
    }

    fn highlight_prompt<'b, 's: 'b, 'p: 'b>(&'s self, prompt: &'p str, _is_default: bool) -> Cow<'b, str> {
        Cow::Owned(colour(prompt, CYAN))
    }

    fn highlight_char(&self, _line: &str, _position: usize, kind: CmdKind) -> bool {
        kind != CmdKind::MoveCursor
    }
}

impl Completer for Assistant {
    type Candidate = Pair;

    fn complete(&self, line: &str, position: usize, _context: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        if line.starts_with('.') {
            return complete_command(line, position, &self.schema);
        }
        let before = self.earlier.len();
        let statement = format!("{}{line}", self.earlier);
        let (start, names) = complete_sql(&statement, before + position, &self.schema.names());
        Ok((start.saturating_sub(before), names.into_iter().map(pair).collect()))
    }
}

/// Keywords after which a table comes.
const BEFORE_TABLES: &[&str] = &["FROM", "JOIN", "INTO", "UPDATE", "TABLE"];

/// Returns a candidate that is shown as it is inserted.
fn pair(text: String) -> Pair {
    Pair {
        display: text.clone(),
        replacement: text,
    }
}

/// Completes a dot command: its name, and then the files, tables or words that its arguments allow.
///
/// # Errors
///
/// A folder cannot be read.
fn complete_command(line: &str, position: usize, schema: &Schema) -> rustyline::Result<(usize, Vec<Pair>)> {
    let typed = &line[..position];
    let Some((word, _)) = typed.split_once(char::is_whitespace) else {
        let found = COMMANDS.iter().filter(|command| command.name.starts_with(typed));
        let candidate = |command: &Command| Pair {
            display: command.name.to_owned(),
            replacement: format!(
                "{}{}",
                command.name,
                if command.arguments.is_empty() { "" } else { " " }
            ),
        };
        return Ok((0, found.map(candidate).collect()));
    };
    let Some((command, _)) = commands::find(word) else {
        return Ok((position, Vec::new()));
    };
    let start = typed.rfind(char::is_whitespace).map_or(0, |at| at + 1);
    let arguments: Vec<&str> = command.arguments.split(' ').collect();
    let at = typed[..start].split_whitespace().count().saturating_sub(1);
    let argument = arguments.get(at).copied().unwrap_or_default();
    if argument.contains("FILE") {
        return FilenameCompleter::new().complete_path(line, position);
    }
    let choices: Vec<String> = if argument.contains("TABLE") {
        schema.names().tables().map(str::to_owned).collect()
    } else {
        argument
            .trim_matches(['[', ']'])
            .split('|')
            .map(str::to_owned)
            .collect()
    };
    // A word in capitals is a placeholder, and no choice.
    let is_choice = |choice: &String| choice.starts_with(&typed[start..]) && *choice != choice.to_uppercase();
    Ok((start, choices.into_iter().filter(is_choice).map(pair).collect()))
}

/// Completes SQL: keywords, functions, tables, and the columns of the statement's tables. Returns the start of the
/// word, and its candidates.
fn complete_sql(line: &str, position: usize, names: &Names) -> (usize, Vec<String>) {
    let before: Vec<Token> = tokens(&line[..position]).collect();
    let (start, typed) = match before.last() {
        Some(token) if token.kind == Kind::Word => (token.start, token.text(line)),
        Some(token) if matches!(token.kind, Kind::Quoted { .. } | Kind::Comment { .. }) => {
            return (position, Vec::new());
        }
        _ => (position, ""),
    };
    let earlier: Vec<&str> = before
        .iter()
        .filter(|token| token.end <= start && token.kind != Kind::Space)
        .map(|token| token.text(line))
        .collect();
    let candidates: Vec<String> = match earlier.as_slice() {
        [.., table, "."] => names.columns(&resolve(line, table, names)).map(sql::name).collect(),
        [.., word] if BEFORE_TABLES.iter().any(|before| before.eq_ignore_ascii_case(word)) => {
            names.tables().map(sql::name).collect()
        }
        _ if typed.is_empty() => names.columns_in(line).map(sql::name).collect(),
        _ => {
            let words = KEYWORDS.iter().map(|word| cased(word, typed));
            let functions = FUNCTIONS.iter().map(|function| format!("{function}("));
            let known = names.columns_in(line).chain(names.tables()).map(sql::name);
            known.chain(words).chain(functions).collect()
        }
    };
    let typed = typed.to_lowercase();
    let mut found: Vec<String> = Vec::new();
    for candidate in candidates {
        let is_like = candidate.trim_start_matches('"').to_lowercase().starts_with(&typed);
        if is_like && !found.contains(&candidate) {
            found.push(candidate);
        }
    }
    (start, found)
}

/// Returns a keyword in the case in which its beginning was typed.
fn cased(word: &str, typed: &str) -> String {
    if typed.chars().any(char::is_uppercase) {
        word.to_owned()
    } else {
        word.to_lowercase()
    }
}

/// Returns the table that `alias` stands for in `line`: the name before it.
fn resolve(line: &str, alias: &str, names: &Names) -> String {
    let is_table = |word: &str| names.tables().any(|table| table.eq_ignore_ascii_case(word));
    let words: Vec<&str> = tokens(line)
        .filter(|token| token.kind != Kind::Space)
        .map(|token| token.text(line))
        .filter(|word| !word.eq_ignore_ascii_case("AS"))
        .collect();
    let pairs = words
        .windows(2)
        .find(|pair| pair[1].eq_ignore_ascii_case(alias) && is_table(pair[0]));
    pairs.map_or(alias, |pair| pair[0]).to_owned()
}

/// Colour of texts.
const GREEN: &str = "\x1b[32m";
/// Colour of numbers.
const YELLOW: &str = "\x1b[33m";

/// Returns `line` in colours, as wide as before.
fn highlight_line(line: &str) -> String {
    if line.starts_with('.') {
        let end = line.find(char::is_whitespace).unwrap_or(line.len());
        let (word, rest) = line.split_at(end);
        let is_known = commands::find(word).is_some();
        return if is_known {
            colour(word, CYAN) + rest
        } else {
            line.to_owned()
        };
    }
    let coloured = tokens(line).map(|token| {
        let text = token.text(line);
        match token.kind {
            Kind::Word if is_keyword(text) => colour(text, CYAN),
            Kind::Quoted { .. } if text.starts_with('\'') => colour(text, GREEN),
            Kind::Number => colour(text, YELLOW),
            Kind::Comment { .. } => colour(text, GREY),
            _ => text.to_owned(),
        }
    });
    coloured.collect()
}

/// Default number of entries in the history file; `RQLITE_HISTFILESIZE` sets another.
const FILE_ENTRIES_MAX: usize = 100;

/// Reads the entries of earlier sessions from `~/.rqlite_history`.
fn load_history() -> Vec<String> {
    let Some((path, _)) = history_file() else {
        return Vec::new();
    };
    // The first session finds no file.
    let text = std::fs::read(path).unwrap_or_default();
    parse_history(&String::from_utf8_lossy(&text))
}

/// Writes the history file anew. An error is ignored, since the session ends.
fn save_history(history: &MemHistory) {
    let Some((path, entries_max)) = history_file() else {
        return;
    };
    let entries = (0..history.len()).filter_map(|at| history.get(at, SearchDirection::Forward).ok()?);
    let entries: Vec<String> = entries.map(|found| found.entry.into_owned()).collect();
    let _ = std::fs::write(path, format_history(&entries, entries_max));
}

/// Returns the path of the history file, and the number of its entries. There is none if the user wants no entries.
fn history_file() -> Option<(PathBuf, usize)> {
    let size = std::env::var("RQLITE_HISTFILESIZE")
        .ok()
        .and_then(|size| size.trim().parse::<i64>().ok());
    let entries_max = size.map_or(FILE_ENTRIES_MAX, |size| usize::try_from(size).unwrap_or(0));
    let home = std::env::home_dir().filter(|_| entries_max > 0)?;
    Some((home.join(".rqlite_history"), entries_max))
}

fn parse_history(text: &str) -> Vec<String> {
    text.lines().map(|line| line.replace('\x0c', "\n")).collect()
}

/// Formats the history file, with an entry a line. Line ends within an entry become form feeds: SQLite takes them for
/// blanks, so that other programs that read the file get a statement that runs.
fn format_history(entries: &[String], entries_max: usize) -> String {
    let mut entries: Vec<String> = entries.iter().map(|entry| entry.replace('\n', "\x0c") + "\n").collect();
    entries.dedup();
    entries.split_off(entries.len().saturating_sub(entries_max)).concat()
}

/// Message for a dot command that is typed in the middle of a statement.
const UNFINISHED: &str = "The statement before this is not finished: end it with ; or cancel it with Ctrl-C.";

/// Returns the name in the prompt: the node, with a star while a transaction is open.
fn name(session: &Session) -> String {
    let mark = session.transaction.mark();
    format!("{}{mark}", session.client.host())
}

/// A statement that is being typed: its lines until the semicolon.
#[derive(Debug, Default)]
struct Entry {
    text: String,
}

impl Entry {
    /// Returns the lines so far, each with its end.
    fn text(&self) -> &str {
        &self.text
    }

    /// Returns the prompt of the next line. It is different within a statement, which still needs its semicolon.
    fn prompt(&self, host: &str) -> String {
        let prompt = format!("{host}> ");
        if self.text.is_empty() {
            return prompt;
        }
        format!("{:>width$}", "...> ", width = prompt.chars().count())
    }

    /// Adds a line. Returns the whole text once it can run: a dot command at once, SQL only after its semicolon.
    ///
    /// # Errors
    ///
    /// A message for the user, who typed a dot command before the statement has ended. The line is left out.
    fn add(&mut self, line: &str) -> Result<Option<String>, &'static str> {
        if self.text.is_empty() {
            if line.trim().is_empty() || commands::is_command(line) {
                return Ok(Some(line.to_owned()));
            }
        } else if commands::find(commands::without_semicolon(line)).is_some() {
            return Err(UNFINISHED);
        }
        self.text.push_str(line);
        if sql::split(&self.text).1 {
            return Ok(Some(std::mem::take(&mut self.text)));
        }
        self.text.push('\n');
        Ok(None)
    }
}

/// Time for which a line without a semicolon waits for the next one. A pipe may bring a text in pieces. But a program
/// that waits for each answer before it writes more must get it.
const PATIENCE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 50_000_000,
};

/// Runs the lines of a pipe, each as one statement or command, or those of a terminal that cannot edit.
///
/// A piped line that the next one visibly continues is not run: `DELETE FROM pet`, with its `WHERE` in the line below,
/// would delete everything. Prompts are printed as rqlite does it: also into a pipe or file.
///
/// # Errors
///
/// Stdin cannot be read, or stdout is closed.
pub fn run_plain(session: &mut Session) -> Result<(), Failure> {
    let stdin = io::stdin();
    let file = stdin.as_fd().try_clone_to_owned().map_err(Failure::file("stdin"))?;
    let mut lines = Lines::new(file.into(), "stdin");
    if stdin.is_terminal() {
        typed(session, &mut lines)?;
    } else {
        piped(session, &mut lines)?;
    }
    session.say("bye~")
}

fn typed(session: &mut Session, lines: &mut Lines) -> Result<(), Failure> {
    let mut entry = Entry::default();
    while !session.is_over {
        show(&entry.prompt(&name(session)))?;
        let Some(line) = lines.next()? else { break };
        match entry.add(&line) {
            Ok(Some(text)) => session.run(&text),
            Ok(None) => {}
            Err(advice) => session.say(advice)?,
        }
    }
    Ok(())
}

fn piped(session: &mut Session, lines: &mut Lines) -> Result<(), Failure> {
    let has_prompt = !io::stdout().is_terminal();
    while !session.is_over {
        if has_prompt {
            show(&format!("{}> ", session.client.host()))?;
        }
        let Some(line) = lines.next()? else { break };
        let is_command = !lines.is_within() && commands::find(line.trim()).is_some();
        if is_command {
            session.run(&line);
        } else if let Err(failure) = run_line(session, lines, &line) {
            session.complain(&failure);
        }
    }
    if let Err(failure) = session.sql(&lines.rest()) {
        session.complain(&failure);
    }
    transaction::end(session);
    Ok(())
}

/// Runs the lines of a file for `.read`: SQL, and dot commands between the statements.
///
/// # Errors
///
/// The file cannot be read, stdout is closed, or Ctrl-C was pressed. Other errors do not stop the rest of the file.
pub fn run_file(session: &mut Session, mut lines: Lines) -> Result<(), Failure> {
    while let Some(line) = lines.next()? {
        let is_blank = line.trim().is_empty() || line.trim_start().starts_with("--");
        if !lines.is_within() && line.starts_with(['.', '\\']) {
            session.run(&line);
        } else if !is_blank || lines.is_within() {
            run_line(session, &mut lines, &line)?;
        }
    }
    session.sql(&lines.rest())
}

/// Runs the statement that `line` completes, if it completes one.
fn run_line(session: &mut Session, lines: &mut Lines, line: &str) -> Result<(), Failure> {
    let has_semicolons = session.source != Source::Pipe || session.transaction.has_semicolons();
    let text = lines.complete(line, has_semicolons);
    if !lines.is_within() {
        transaction::skip(session, &std::mem::take(&mut lines.skipped));
    }
    match text.and_then(|text| session.sql(&text.unwrap_or_default())) {
        Err(failure @ (Failure::Interrupted | Failure::Output(_))) => Err(failure),
        Err(failure) => {
            session.complain(&failure);
            Ok(())
        }
        Ok(()) => Ok(()),
    }
}

fn show(prompt: &str) -> Result<(), Failure> {
    let mut out = io::stdout();
    out.write_all(prompt.as_bytes())
        .and_then(|()| out.flush())
        .map_err(Failure::Output)
}

/// Returns the error for the first line of a longer statement, which does not run.
fn unfinished() -> Failure {
    Failure::Usage(
        "not run: the statement goes on in the next line, but here each line is one statement. Write it in one line, \
         or run the file with quorlite -e '.read FILE'"
            .to_owned(),
    )
}

/// The role of a line in a script.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    /// A statement.
    Whole,
    /// The first line of a statement that goes on.
    Start,
    /// A further line of it.
    Rest,
}

/// The lines of a script. Reads ahead to find out whether a line completes its statement.
pub struct Lines {
    input: BufReader<File>,
    path: PathBuf,
    ahead: VecDeque<String>,
    /// The [`sql::stub`] of a statement that goes on.
    started: String,
    /// The lines so far of that statement, which does not run.
    skipped: String,
    /// The lines so far of a statement that a semicolon will end.
    statement: String,
    /// Whether the first line was read.
    has_begun: bool,
}

impl Lines {
    /// Creates a reader of the lines of `file`, which errors call `path`.
    pub fn new(file: File, path: impl Into<PathBuf>) -> Lines {
        Lines {
            input: BufReader::new(file),
            path: path.into(),
            ahead: VecDeque::new(),
            started: String::new(),
            skipped: String::new(),
            statement: String::new(),
            has_begun: false,
        }
    }

    /// Returns the next line without its end, and `None` after the last.
    ///
    /// # Errors
    ///
    /// The file cannot be read.
    fn next(&mut self) -> Result<Option<String>, Failure> {
        match self.ahead.pop_front() {
            Some(line) => Ok(Some(line)),
            None => self.read(),
        }
    }

    /// Returns whether the last line belongs to a statement that goes on.
    fn is_within(&self) -> bool {
        !self.started.is_empty() || !self.statement.is_empty()
    }

    /// Returns the statement that `line` completes, which [`Lines::next`] returned last. A statement ends with a
    /// semicolon, or else with its line.
    ///
    /// # Errors
    ///
    /// The line is half a statement, or the file cannot be read.
    fn complete(&mut self, line: &str, has_semicolons: bool) -> Result<Option<String>, Failure> {
        if has_semicolons || !self.statement.is_empty() {
            self.statement.push_str(line);
            // To split the text anew for each line of a long INSERT would take too long.
            if line.contains(';') && sql::split(&self.statement).1 {
                return Ok(Some(self.rest()));
            }
            self.statement.push('\n');
            return Ok(None);
        }
        let verdict = self.judge(line)?;
        if verdict != Verdict::Whole {
            self.skipped.extend([line, "\n"]);
        }
        match verdict {
            Verdict::Whole => Ok(Some(line.to_owned())),
            Verdict::Start => Err(unfinished()),
            Verdict::Rest => Ok(None),
        }
    }

    /// Takes the lines of a statement that lacks its semicolon.
    fn rest(&mut self) -> String {
        std::mem::take(&mut self.statement)
    }

    /// Decides the role of `line`, which [`Lines::next`] returned last.
    ///
    /// # Errors
    ///
    /// The file cannot be read.
    fn judge(&mut self, line: &str) -> Result<Verdict, Failure> {
        let is_rest = !self.started.is_empty();
        let mut text = std::mem::take(&mut self.started);
        text.push_str(line);
        let goes_on = !sql::split(&text).1 && self.peek()?.is_some_and(|next| sql::goes_on(&text, next));
        if goes_on {
            self.started = sql::stub(&text);
        }
        Ok(match (is_rest, goes_on) {
            (true, _) => Verdict::Rest,
            (false, true) => Verdict::Start,
            (false, false) => Verdict::Whole,
        })
    }

    /// Returns the next line that is neither blank nor a comment, if it comes in time.
    fn peek(&mut self) -> Result<Option<&str>, Failure> {
        let says_something = |line: &String| !line.trim().is_empty() && !line.trim_start().starts_with("--");
        while !self.ahead.iter().any(says_something) && self.is_ready()? {
            match self.read()? {
                Some(line) => self.ahead.push_back(line),
                None => break,
            }
        }
        Ok(self.ahead.iter().find(|line| says_something(line)).map(String::as_str))
    }

    fn is_ready(&self) -> Result<bool, Failure> {
        if !self.input.buffer().is_empty() {
            return Ok(true);
        }
        let mut files = [PollFd::new(self.input.get_ref(), PollFlags::IN)];
        match retry_on_intr(|| poll(&mut files, Some(&PATIENCE))) {
            Ok(count) => Ok(count > 0),
            Err(error) => Err(Failure::file(&self.path)(error.into())),
        }
    }

    fn read(&mut self) -> Result<Option<String>, Failure> {
        let mut line = Vec::new();
        let count = self.input.read_until(b'\n', &mut line);
        if count.map_err(Failure::file(&self.path))? == 0 {
            return Ok(None);
        }
        if line.last() == Some(&b'\n') {
            line.pop();
        }
        let line = String::from_utf8_lossy(&line);
        // Windows begins texts with this mark, which SQLite skips.
        let mark = if std::mem::replace(&mut self.has_begun, true) {
            ""
        } else {
            "\u{feff}"
        };
        Ok(Some(line.strip_prefix(mark).unwrap_or(&line).to_owned()))
    }
}

/// Time after which the names of tables are fetched again: other clients may create some.
const SCHEMA_AGE_MAX: Duration = Duration::from_secs(10);

/// Lists all tables and views with their columns.
const SCHEMA_QUERY: &str = "SELECT m.name, c.name FROM sqlite_master m, pragma_table_info(m.name) c \
    WHERE m.type IN ('table', 'view') AND m.name NOT LIKE 'sqlite_%' ORDER BY m.name, c.cid";

/// Tables and views with their columns.
#[derive(Debug, Default)]
pub struct Names(Vec<(String, Vec<String>)>);

impl Names {
    /// Creates names for a test.
    #[cfg(test)]
    pub fn of(tables: &[(&str, &[&str])]) -> Names {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        Names(
            tables
                .iter()
                .map(|(table, columns)| ((*table).to_owned(), owned(columns)))
                .collect(),
        )
    }

    /// Returns the names of tables and views.
    pub fn tables(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(table, _)| table.as_str())
    }

    /// Returns the columns of one table.
    pub fn columns(&self, table: &str) -> impl Iterator<Item = &str> {
        let found = self.0.iter().find(|(name, _)| name.eq_ignore_ascii_case(table));
        found
            .into_iter()
            .flat_map(|(_, columns)| columns.iter().map(String::as_str))
    }

    /// Returns the columns of the tables that `statement` names, or of all tables if it names none.
    pub fn columns_in(&self, statement: &str) -> impl Iterator<Item = &str> {
        let words: Vec<&str> = tokens(statement)
            .filter(|token| matches!(token.kind, Kind::Word | Kind::Quoted { .. }))
            .map(|token| token.text(statement).trim_matches(|c| "\"`[]".contains(c)))
            .collect();
        let is_named = move |table: &str| words.iter().any(|word| word.eq_ignore_ascii_case(table));
        let has_any = self.tables().any(&is_named);
        let tables = self.0.iter().filter(move |(table, _)| !has_any || is_named(table));
        tables.flat_map(|(_, columns)| columns.iter().map(String::as_str))
    }
}

/// The names of tables and columns, for completion and for advice. Fetched from the server, and cached for a moment.
pub struct Schema {
    client: Rc<Client>,
    known: RefCell<Option<(Instant, Rc<Names>)>>,
}

impl Schema {
    /// Creates an empty cache.
    pub fn new(client: Rc<Client>) -> Schema {
        Schema {
            client,
            known: RefCell::new(None),
        }
    }

    /// Empties the cache, after a statement that may have changed the names.
    pub fn forget(&self) {
        *self.known.borrow_mut() = None;
    }

    /// Returns the names, or none if the server does not answer within a second.
    pub fn names(&self) -> Rc<Names> {
        if let Some((asked, names)) = &*self.known.borrow()
            && asked.elapsed() < SCHEMA_AGE_MAX
        {
            return Rc::clone(names);
        }
        let mut names = Names::default();
        for mut row in rows(&self.client, SCHEMA_QUERY, Limit::Brief, None).unwrap_or_default() {
            let column = row.pop().unwrap_or_default();
            let table = row.pop().unwrap_or_default();
            match names.0.last_mut() {
                Some((last, columns)) if *last == table => columns.push(column),
                _ => names.0.push((table, vec![column])),
            }
        }
        let names = Rc::new(names);
        *self.known.borrow_mut() = Some((Instant::now(), Rc::clone(&names)));
        names
    }
}
