//! Reads statements and dot commands from a terminal. A statement ends with a semicolon.
//!
//! [`run_with_line_editor`] provides a line editor with history, colors and completion. [`run_without_line_editor`] is
//! the fallback for terminals that cannot move the cursor.

use std::borrow::Cow;
use std::fs::{File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use rustyline::completion::{Completer, FilenameCompleter, Pair};
use rustyline::config::{CompletionType, Config};
use rustyline::error::ReadlineError;
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::hint::Hinter;
use rustyline::history::{History as _, MemHistory, SearchDirection};
use rustyline::validate::Validator;
use rustyline::{Context, Editor, Helper};
use sql_syntax::{Token, TokenKind, lex};

use crate::client::ClientError;
use crate::output::text::{CYAN, GRAY, colorize};
use crate::shell::commands::{self, COMMANDS, DotCommand};
use crate::shell::schema::{SchemaCache, SchemaNames};
use crate::shell::script::LineReader;
use crate::shell::session::{Session, print_and_flush};
use crate::syntax::{self, FUNCTIONS, KEYWORDS, is_keyword};

#[cfg(test)]
mod tests {
    mod complete;
    mod entry;
    mod history;
}

/// Maximum number of history entries in memory.
const HISTORY_ENTRIES_MAX: usize = 10_000;

/// Values of `TERM` that identify a terminal that cannot move the cursor.
const DUMB_TERMINALS: &[&str] = &["", "dumb", "cons25"];

/// Returns whether the terminal supports the cursor movement that line editing requires.
pub fn supports_line_editing() -> bool {
    std::env::var("TERM").is_ok_and(|term| !DUMB_TERMINALS.contains(&term.as_str()))
}

/// Reads and runs input with the line editor until the session ends.
pub fn run_with_line_editor(session: &mut Session) -> Result<(), ClientError> {
    let mut editor = create_editor(session).map_err(convert_readline_error)?;
    for entry in load_history() {
        let _ = editor.add_history_entry(entry);
    }
    // While the line editor is reading input, it handles Ctrl-C itself. At all other times, Ctrl-C raises SIGINT, which
    // must not terminate the shell.
    session.client.catch_interrupts();
    let mut pending = PendingInput::default();
    while !session.should_exit {
        let prompt = pending.prompt(&prompt_label(session));
        if let Some(completions) = editor.helper_mut() {
            completions.earlier_lines.clone_from(&pending.text);
        }
        let draft = session.draft.take().unwrap_or_default();
        let text = match editor.readline_with_initial(&prompt, (&draft, "")) {
            Ok(text) => text,
            Err(ReadlineError::Interrupted) => {
                pending = PendingInput::default();
                continue;
            }
            Err(ReadlineError::Eof) => break,
            Err(error) => return Err(convert_readline_error(error)),
        };
        match pending.add_line(&text) {
            Ok(Some(text)) => {
                let _ = editor.add_history_entry(text.trim());
                commands::run(session, &text);
            }
            Ok(None) => {}
            Err(message) => session.print(message)?,
        }
    }
    save_history(editor.history());
    session.print("bye~")
}

fn create_editor(session: &Session) -> rustyline::Result<Editor<Completions, MemHistory>> {
    let config = Config::builder()
        .max_history_size(HISTORY_ENTRIES_MAX)?
        .history_ignore_dups(true)?
        .completion_type(CompletionType::List)
        .completion_show_all_if_ambiguous(true)
        .build();
    let mut editor = Editor::with_history(config.clone(), MemHistory::with_config(&config))?;
    editor.set_helper(Some(Completions {
        schema: Rc::clone(&session.schema),
        earlier_lines: String::new(),
    }));
    Ok(editor)
}

fn convert_readline_error(error: ReadlineError) -> ClientError {
    ClientError::Output(match error {
        ReadlineError::Io(error) => error,
        other => io::Error::other(other),
    })
}

/// Completion and syntax highlighting for the line editor.
struct Completions {
    schema: Rc<SchemaCache>,
    /// Earlier lines of the current statement. They may name the tables whose columns should be completed.
    earlier_lines: String,
}

impl Helper for Completions {}

impl Hinter for Completions {
    type Hint = String;
}

impl Validator for Completions {}

impl Highlighter for Completions {
    fn highlight<'l>(&self, line: &'l str, _position: usize) -> Cow<'l, str> {
        Cow::Owned(highlight_line(line))
    }

    fn highlight_prompt<'b, 's: 'b, 'p: 'b>(&'s self, prompt: &'p str, _is_default: bool) -> Cow<'b, str> {
        Cow::Owned(colorize(prompt, CYAN))
    }

    fn highlight_char(&self, _line: &str, _position: usize, kind: CmdKind) -> bool {
        kind != CmdKind::MoveCursor
    }
}

impl Completer for Completions {
    type Candidate = Pair;

    fn complete(&self, line: &str, position: usize, _context: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        if line.starts_with('.') {
            return complete_command(line, position, &self.schema);
        }
        let before = self.earlier_lines.len();
        let statement = format!("{}{line}", self.earlier_lines);
        let (start, names) = complete_sql(&statement, before + position, &self.schema.load_names());
        Ok((
            start.saturating_sub(before),
            names.into_iter().map(make_candidate).collect(),
        ))
    }
}

/// Keywords that are followed by a table name.
const TABLE_KEYWORDS: &[&str] = &["FROM", "JOIN", "INTO", "UPDATE", "TABLE"];

/// Creates a completion candidate that uses `text` both as its label in the list of candidates and as the text to
/// insert.
fn make_candidate(text: String) -> Pair {
    Pair {
        display: text.clone(),
        replacement: text,
    }
}

/// Completes the name of a dot command, or an argument: a file, a table, or one of a fixed set of words.
fn complete_command(line: &str, position: usize, schema: &SchemaCache) -> rustyline::Result<(usize, Vec<Pair>)> {
    let typed = &line[..position];
    let Some((word, _)) = typed.split_once(char::is_whitespace) else {
        let found = COMMANDS.iter().filter(|command| command.name.starts_with(typed));
        let candidate = |command: &DotCommand| Pair {
            display: command.name.to_owned(),
            replacement: format!(
                "{}{}",
                command.name,
                if command.arguments.is_empty() { "" } else { " " }
            ),
        };
        return Ok((0, found.map(candidate).collect()));
    };
    let Some((command, _)) = commands::find_command(word) else {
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
        schema.load_names().tables().map(str::to_owned).collect()
    } else {
        argument
            .trim_matches(['[', ']'])
            .split('|')
            .map(str::to_owned)
            .collect()
    };
    // An upper-case word in a command's synopsis, such as `NODEID`, is a placeholder and must not be suggested.
    let is_choice = |choice: &String| choice.starts_with(&typed[start..]) && *choice != choice.to_uppercase();
    Ok((
        start,
        choices.into_iter().filter(is_choice).map(make_candidate).collect(),
    ))
}

/// Completes keywords, functions, tables, and the columns of the tables in the statement. Returns the offset of the
/// word being completed, and the candidates.
fn complete_sql(line: &str, position: usize, names: &SchemaNames) -> (usize, Vec<String>) {
    let before: Vec<Token<'_>> = lex(&line[..position]).collect();
    let (start, typed) = match before.last() {
        Some(token) if token.kind == TokenKind::Word => (token.start, token.text),
        Some(token) if matches!(token.kind, TokenKind::Quoted | TokenKind::Comment { .. }) => {
            return (position, Vec::new());
        }
        _ => (position, ""),
    };
    let earlier: Vec<&str> = before
        .iter()
        .filter(|token| token.end() <= start && token.kind != TokenKind::Space)
        .map(|token| token.text)
        .collect();
    let candidates: Vec<String> = match earlier.as_slice() {
        [.., table, "."] => names
            .columns(&resolve_alias(line, table, names))
            .map(syntax::quote_identifier)
            .collect(),
        [.., word] if TABLE_KEYWORDS.iter().any(|before| before.eq_ignore_ascii_case(word)) => {
            names.tables().map(syntax::quote_identifier).collect()
        }
        _ if typed.is_empty() => names
            .columns_for_statement(line)
            .map(syntax::quote_identifier)
            .collect(),
        _ => {
            let words = KEYWORDS.iter().map(|word| match_typed_case(word, typed));
            let functions = FUNCTIONS.iter().map(|function| format!("{function}("));
            let known = names
                .columns_for_statement(line)
                .chain(names.tables())
                .map(syntax::quote_identifier);
            known.chain(words).chain(functions).collect()
        }
    };
    let typed = typed.to_lowercase();
    let mut found: Vec<String> = Vec::new();
    for candidate in candidates {
        let has_prefix = candidate.trim_start_matches('"').to_lowercase().starts_with(&typed);
        if has_prefix && !found.contains(&candidate) {
            found.push(candidate);
        }
    }
    (start, found)
}

/// Adapts the upper-case keyword `word` to the user's style. The keyword stays in upper case if `typed`, the prefix
/// that the user has typed, contains an upper-case letter. Otherwise, it is converted to lower case.
fn match_typed_case(word: &str, typed: &str) -> String {
    if typed.chars().any(char::is_uppercase) {
        word.to_owned()
    } else {
        word.to_lowercase()
    }
}

/// Returns the table that `alias` refers to in `line`, e.g. `pet` for `p` in `FROM pet AS p`. Returns `alias` itself if
/// there is no such table.
fn resolve_alias(line: &str, alias: &str, names: &SchemaNames) -> String {
    let is_table = |word: &str| names.tables().any(|table| table.eq_ignore_ascii_case(word));
    let words: Vec<&str> = lex(line)
        .filter(|token| token.kind != TokenKind::Space)
        .map(|token| token.text)
        .filter(|word| !word.eq_ignore_ascii_case("AS"))
        .collect();
    let pairs = words
        .windows(2)
        .find(|pair| pair[1].eq_ignore_ascii_case(alias) && is_table(pair[0]));
    pairs.map_or(alias, |pair| pair[0]).to_owned()
}

/// Color of string literals.
const GREEN: &str = "\x1b[32m";
/// Color of numbers.
const YELLOW: &str = "\x1b[33m";

/// Adds syntax highlighting to `line` without changing its display width.
fn highlight_line(line: &str) -> String {
    if line.starts_with('.') {
        let end = line.find(char::is_whitespace).unwrap_or(line.len());
        let (word, rest) = line.split_at(end);
        let is_known = commands::find_command(word).is_some();
        return if is_known {
            colorize(word, CYAN) + rest
        } else {
            line.to_owned()
        };
    }
    let colored = lex(line).map(|token| {
        let text = token.text;
        match token.kind {
            TokenKind::Word if is_keyword(text) => colorize(text, CYAN),
            TokenKind::Quoted if text.starts_with('\'') => colorize(text, GREEN),
            TokenKind::Number => colorize(text, YELLOW),
            TokenKind::Comment { .. } => colorize(text, GRAY),
            _ => text.to_owned(),
        }
    });
    colored.collect()
}

/// Default maximum number of entries in the history file. The environment variable `RQLITE_HISTFILESIZE` overrides it.
const HISTORY_FILE_ENTRIES_DEFAULT: usize = 100;

/// Reads the entries of earlier sessions from `~/.rqlite_history`.
fn load_history() -> Vec<String> {
    let Some((path, _)) = history_file_settings() else {
        return Vec::new();
    };
    // Ignore read errors, because the file does not exist until the first session has ended.
    let text = std::fs::read(path).unwrap_or_default();
    parse_history(&String::from_utf8_lossy(&text))
}

/// Overwrites the history file with the most recent entries. Errors are ignored, because the session is ending.
fn save_history(history: &MemHistory) {
    let Some((path, entries_max)) = history_file_settings() else {
        return;
    };
    let entries = (0..history.len()).filter_map(|at| history.get(at, SearchDirection::Forward).ok()?);
    let entries: Vec<String> = entries.map(|found| found.entry.into_owned()).collect();
    let _ = write_private_file(&path, &format_history(&entries, entries_max));
}

/// Overwrites a file that only its owner may read, because statements can contain secrets.
fn write_private_file(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(path)?;
    // The file may be from another shell. It may also be a link to /dev/null, whose mode must not change.
    if file.metadata()?.is_file() {
        file.set_permissions(Permissions::from_mode(0o600))?;
        file.set_len(0)?;
    }
    file.write_all(text.as_bytes())
}

/// Returns the history file's path and its maximum number of entries, or `None` if the file is disabled.
fn history_file_settings() -> Option<(PathBuf, usize)> {
    let size = std::env::var("RQLITE_HISTFILESIZE")
        .ok()
        .and_then(|size| size.trim().parse::<i64>().ok());
    let entries_max = size.map_or(HISTORY_FILE_ENTRIES_DEFAULT, |size| usize::try_from(size).unwrap_or(0));
    if entries_max == 0 {
        return None;
    }
    let home = std::env::home_dir()?;
    Some((home.join(".rqlite_history"), entries_max))
}

fn parse_history(text: &str) -> Vec<String> {
    text.lines().map(|line| line.replace('\x0c', "\n")).collect()
}

/// Formats the history file with one entry per line. Newlines within an entry are stored as form feeds, which SQLite
/// treats as whitespace, so other programs that read the file still get valid statements.
fn format_history(entries: &[String], entries_max: usize) -> String {
    let mut entries: Vec<String> = entries.iter().map(|entry| entry.replace('\n', "\x0c") + "\n").collect();
    entries.dedup();
    entries.split_off(entries.len().saturating_sub(entries_max)).concat()
}

/// Message for a dot command that is typed in the middle of a statement.
const INCOMPLETE_STATEMENT_MESSAGE: &str =
    "The previous statement is incomplete: end it with ; or cancel it with Ctrl-C.";

/// Returns the prompt text: the cluster's name and the current host, followed by `*` in an open transaction or `!` in a
/// failed one.
fn prompt_label(session: &Session) -> String {
    let mark = session.transaction.prompt_marker();
    let host = session.client.host();
    match &session.cluster_name {
        Some(name) => format!("[{name}] {host}{mark}"),
        None => format!("{host}{mark}"),
    }
}

/// Collects the lines of a statement until its semicolon.
#[derive(Debug, Default)]
struct PendingInput {
    /// The lines entered so far, including their newlines.
    text: String,
}

impl PendingInput {
    /// Returns the prompt for the next line, which is a continuation prompt while a statement is incomplete.
    fn prompt(&self, host: &str) -> String {
        let prompt = format!("{host}> ");
        if self.text.is_empty() {
            return prompt;
        }
        format!("{:>width$}", "...> ", width = prompt.chars().count())
    }

    /// Adds a line, and returns the accumulated input once it is complete. A dot command is complete after one line.
    /// SQL is complete only after its terminating semicolon.
    ///
    /// # Errors
    ///
    /// Returns a message for the user, and discards the line, if the line is a dot command in the middle of a
    /// statement.
    fn add_line(&mut self, line: &str) -> Result<Option<String>, &'static str> {
        if self.text.is_empty() {
            if line.trim().is_empty() || commands::is_command(line) {
                return Ok(Some(line.to_owned()));
            }
        } else if commands::find_command(commands::strip_semicolon(line)).is_some() {
            return Err(INCOMPLETE_STATEMENT_MESSAGE);
        }
        self.text.push_str(line);
        if sql_syntax::is_complete(&self.text) {
            return Ok(Some(std::mem::take(&mut self.text)));
        }
        self.text.push('\n');
        Ok(None)
    }
}

/// Reads and runs input from a terminal that does not support line editing.
pub fn run_without_line_editor(session: &mut Session) -> Result<(), ClientError> {
    let mut reader = LineReader::stdin()?;
    let mut pending = PendingInput::default();
    while !session.should_exit {
        print_and_flush(&pending.prompt(&prompt_label(session)))?;
        let Some(line) = reader.next_line()? else { break };
        match pending.add_line(&line) {
            Ok(Some(text)) => commands::run(session, &text),
            Ok(None) => {}
            Err(message) => session.print(message)?,
        }
    }
    session.print("bye~")
}
