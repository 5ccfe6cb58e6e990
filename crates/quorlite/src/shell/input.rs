//! Reads statements and dot commands from a terminal. A statement ends with a semicolon.
//!
//! [`run_editor`] provides a line editor with history, colors and completion. [`run_plain`] is the fallback for
//! terminals that cannot move the cursor.

use std::borrow::Cow;
use std::cell::RefCell;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::{Duration, Instant};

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
use crate::shell::script::LineReader;
use crate::shell::statement::rows;
use crate::shell::{Session, say};
use crate::sql::{self, FUNCTIONS, KEYWORDS, Kind, Token, is_keyword, tokens};

#[cfg(test)]
mod tests {
    mod complete;
    mod entry;
    mod history;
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

/// Runs the lines that are typed in a terminal without line editing.
///
/// # Errors
///
/// Stdin cannot be read, or stdout is closed.
pub fn run_plain(session: &mut Session) -> Result<(), Failure> {
    let mut reader = LineReader::stdin()?;
    let mut entry = Entry::default();
    while !session.is_over {
        say(&entry.prompt(&name(session)))?;
        let Some(line) = reader.next_line()? else { break };
        match entry.add(&line) {
            Ok(Some(text)) => session.run(&text),
            Ok(None) => {}
            Err(advice) => session.say(advice)?,
        }
    }
    session.say("bye~")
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
