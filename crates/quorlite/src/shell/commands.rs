//! The dot commands, in one table that also serves `.help`, completion and the man page.
//!
//! Behind the table stand the functions that read arguments, then the commands: about nodes, about tables and queries,
//! and about the shell itself. Longer commands have files of their own.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{BufRead as _, BufReader, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command as Program;
use std::time::Duration;

use serde_json::{Value, json};

use crate::client::{Failure, Limit, Method, Request, StatusCode, Upload};
use crate::output::{MODES, Mode};
use crate::shell::statement::{self, StatementBatch, rows};
use crate::shell::{LEVELS, Session, Source, copies, doctor, import};
use crate::sql;

/// A dot command.
pub struct Command {
    /// Name with the dot.
    pub name: &'static str,
    /// Arguments for the usage; completion offers the words of `[a|b]`.
    pub arguments: &'static str,
    /// A line of help.
    pub help: &'static str,
    /// Runs it with the rest of the line.
    pub run: fn(&mut Session, &str) -> Result<(), Failure>,
}

/// All dot commands, sorted.
#[rustfmt::skip]
pub const COMMANDS: &[Command] = &[
    Command { name: ".backup", arguments: "FILE", help: "Write a copy of the database to FILE", run: copies::backup },
    Command { name: ".blobarray", arguments: "[on|off]", help: "Show BLOBs as arrays of numbers", run: blobarray },
    Command { name: ".boot", arguments: "FILE", help: "Replace the database of a lone node by the SQLite file FILE", run: copies::boot },
    Command { name: ".changes", arguments: "[on|off]", help: "Show the last insert ID after writes", run: changes },
    Command { name: ".consistency", arguments: "[none|weak|linearizable|strong]", help: "Show or set the consistency of reads", run: consistency },
    Command { name: ".doctor", arguments: "", help: "Ask every node how it is, and say what to do", run: doctor::doctor },
    Command { name: ".dump", arguments: "FILE [TABLE,…]", help: "Write the database, or some tables, to FILE as SQL", run: copies::dump },
    Command { name: ".edit", arguments: "", help: "Edit the last statement in $EDITOR", run: edit },
    Command { name: ".exit", arguments: "", help: "End this shell", run: exit },
    Command { name: ".export", arguments: "FILE TABLE|QUERY", help: "Write rows to FILE: .csv, .tsv, .json, .jsonl or .sql", run: copies::export },
    Command { name: ".expvar", arguments: "[KEY]", help: "Show the node's counters", run: expvar },
    Command { name: ".extensions", arguments: "", help: "Show the loaded SQLite extensions", run: extensions },
    Command { name: ".forcewrites", arguments: "[on|off]", help: "Send all statements to /db/execute", run: forcewrites },
    Command { name: ".help", arguments: "", help: "Show this list", run: help },
    Command { name: ".import", arguments: "FILE TABLE [NULL]", help: "Insert the rows of a CSV, TSV or JSON lines FILE; the word NULL, if given, means NULL", run: import::import },
    Command { name: ".indexes", arguments: "", help: "Show the definitions of all indexes", run: indexes },
    Command { name: ".leader", arguments: "", help: "Show the leader", run: leader },
    Command { name: ".mode", arguments: "[auto|box|column|csv|insert|json|jsonl|line|markdown|quote|tsv]", help: "Show or set the form of results", run: mode },
    Command { name: ".nodes", arguments: "[all]", help: "Show the nodes; with all, read replicas too", run: nodes },
    Command { name: ".output", arguments: "[FILE]", help: "Send results to FILE, or back to stdout", run: output },
    Command { name: ".plan", arguments: "[QUERY]", help: "Show how SQLite runs a query, or the last one", run: plan },
    Command { name: ".quit", arguments: "", help: "End this shell", run: exit },
    Command { name: ".read", arguments: "FILE", help: "Run the SQL in FILE", run: copies::read },
    Command { name: ".ready", arguments: "", help: "Show whether the node is ready", run: ready },
    Command { name: ".reap", arguments: "", help: "Remove old snapshots", run: reap },
    Command { name: ".remove", arguments: "NODEID", help: "Take a node out of the cluster", run: remove },
    Command { name: ".restore", arguments: "FILE", help: "Load FILE, a SQLite database or SQL text, into the cluster", run: copies::restore },
    Command { name: ".schema", arguments: "[TABLE]", help: "Show the definitions of everything, or of a table and what belongs to it", run: schema },
    Command { name: ".show", arguments: "", help: "Show the settings", run: show },
    Command { name: ".snapshot", arguments: "[TRAILINGLOGS]", help: "Take a snapshot and shorten the node's log", run: snapshot },
    Command { name: ".status", arguments: "[KEY]", help: "Show the node's status", run: status },
    Command { name: ".stepdown", arguments: "[NODEID]", help: "Hand leadership over, to a node if one is named", run: stepdown },
    Command { name: ".sysdump", arguments: "FILE", help: "Write what all nodes say of themselves to FILE", run: sysdump },
    Command { name: ".tables", arguments: "[PATTERN]", help: "Show the names of all tables, or of those like PATTERN (pet%)", run: tables },
    Command { name: ".timer", arguments: "[on|off]", help: "Show how long statements take", run: timer },
    Command { name: ".watch", arguments: "[SECONDS]", help: "Repeat the last query whenever its result changes, or every SECONDS, until Ctrl-C", run: watch },
];

/// Commands of other shells, each with the way to do the same here.
const ELSEWHERE: &[(&str, &str)] = &[
    (".header", "results always have a line of names"),
    (".headers", "results always have a line of names"),
    ("?", "enter .help"),
    ("\\?", "enter .help"),
    ("\\d", "enter .tables, or .schema TABLE"),
    ("\\dt", "enter .tables"),
    ("\\q", "enter .quit"),
    ("help", "enter .help"),
];

/// Finds the command that `line` begins with. Also returns its argument.
pub fn find(line: &str) -> Option<(&'static Command, &str)> {
    let (word, argument) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let word = match word {
        "quit" | "exit" if argument.is_empty() => &format!(".{word}"),
        word => word,
    };
    let command = COMMANDS
        .iter()
        .find(|command| command.name.eq_ignore_ascii_case(word))?;
    Some((command, argument.trim()))
}

/// Returns `line` without its semicolon, which a command does not need, but users type.
pub fn without_semicolon(line: &str) -> &str {
    line.trim().trim_end_matches(';').trim_end()
}

/// Returns whether a typed line is a command, a mistyped one, or one of another shell, and no SQL.
pub fn is_command(line: &str) -> bool {
    let line = without_semicolon(line);
    line.starts_with(['.', '\\']) || find(line).is_some() || elsewhere(line).is_some()
}

/// Returns the advice for a command of another shell.
fn elsewhere(line: &str) -> Option<&'static str> {
    let word = line.split_whitespace().next()?;
    let found = ELSEWHERE.iter().find(|(name, _)| name.eq_ignore_ascii_case(word))?;
    Some(found.1)
}

/// Returns the error for a typed line of which [`is_command`] is true, but which is no command.
pub fn unknown(line: &str) -> Failure {
    let line = without_semicolon(line);
    let word = line.split_whitespace().next().unwrap_or_default();
    if let Some(advice) = elsewhere(line) {
        return Failure::Usage(format!("unknown command {word}: {advice}"));
    }
    let nearest = sql::nearest(word, COMMANDS.iter().map(|command| command.name));
    let advice = nearest.map_or_else(|| "enter .help".to_owned(), |name| format!("did you mean {name}?"));
    Failure::Usage(format!("unknown command {word}: {advice}"))
}

/// Returns the argument, or an error if it is missing.
pub fn required<'a>(argument: &'a str, what: &str) -> Result<&'a str, Failure> {
    if argument.is_empty() {
        return Err(Failure::Usage(format!("please specify {what}")));
    }
    Ok(argument)
}

/// Splits `text` after its first word. Quotes and backslashes keep blanks in a word, as completion writes them.
pub fn word(text: &str) -> (String, &str) {
    let text = text.trim_start();
    let (mut word, mut quote) = (String::new(), None);
    let mut characters = text.char_indices();
    while let Some((at, c)) = characters.next() {
        match (c, quote) {
            (c, Some(open)) if c == open => quote = None,
            ('"' | '\'', None) => quote = Some(c),
            ('\\', None) => word.extend(characters.next().map(|(_, c)| c)),
            (c, None) if c.is_whitespace() => return (word, text[at..].trim()),
            (c, _) => word.push(c),
        }
    }
    (word, "")
}

/// Returns the file that a whole argument names. Scripts write blanks in it as they are.
pub fn file(argument: &str, what: &str) -> Result<String, Failure> {
    let argument = required(argument, what)?;
    let is_quoted = argument.starts_with(['"', '\'']) || argument.contains('\\');
    Ok(if is_quoted {
        word(argument).0
    } else {
        argument.to_owned()
    })
}

/// Calls `write` with a file beside `path`, and renames that to `path` at the end. A write that fails leaves the old
/// file.
pub fn replace<T>(path: &Path, write: impl FnOnce(&Path) -> Result<T, Failure>) -> Result<T, Failure> {
    if path.exists() && !path.is_file() {
        return write(path);
    }
    let mut part = path.as_os_str().to_owned();
    part.push(".part");
    let part = PathBuf::from(part);
    let outcome = write(&part).and_then(|value| {
        std::fs::rename(&part, path).map_err(Failure::file(path))?;
        Ok(value)
    });
    if outcome.is_err() {
        let _ = std::fs::remove_file(&part);
    }
    outcome
}

fn status(session: &mut Session, argument: &str) -> Result<(), Failure> {
    part(session, "status", argument)
}

fn expvar(session: &mut Session, argument: &str) -> Result<(), Failure> {
    part(session, "debug/vars", argument)
}

/// Prints the JSON at `path`, or one of its members.
fn part(session: &mut Session, path: &str, key: &str) -> Result<(), Failure> {
    let tree = session.client.send(&Request::get(path))?.ok()?.json()?;
    let shown = match tree.get(key) {
        Some(member) => json!({ key: member }),
        None if key.is_empty() => tree,
        None => return Err(Failure::Usage(format!("there is no key {key}"))),
    };
    write(session, &key_value_lines(&shown))
}

/// Prints `text` as results are printed.
fn write(session: &mut Session, text: &str) -> Result<(), Failure> {
    let mut out = session.results();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(Failure::Output)
}

/// Formats JSON as indented `key: value` lines: two blanks per level, keys sorted, nothing for null.
fn key_value_lines(value: &Value) -> String {
    let mut text = String::new();
    write_value(value, 0, &mut text);
    text
}

fn write_value(value: &Value, depth: usize, text: &mut String) {
    let indent = "  ".repeat(depth);
    match value {
        Value::Object(members) => {
            let mut members: Vec<_> = members.iter().filter(|(_, member)| !member.is_null()).collect();
            members.sort_by_key(|(name, _)| name.as_str());
            for (name, member) in members {
                if let Some(scalar) = scalar(member) {
                    let _ = writeln!(text, "{indent}{name}: {scalar}");
                } else {
                    let _ = writeln!(text, "{indent}{name}:");
                    write_value(member, depth + 1, text);
                }
            }
        }
        Value::Array(items) => items.iter().for_each(|item| write_value(item, depth, text)),
        value => {
            let _ = writeln!(text, "{indent}{}", scalar(value).unwrap_or_default());
        }
    }
}

/// Returns the text of a value that fits on one line.
fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Object(_) => None,
        Value::Array(items) => {
            let items: Option<Vec<String>> = items.iter().map(scalar).collect();
            Some(format!("[{}]", items?.join(" ")))
        }
        value => Some(value.to_string()),
    }
}

fn nodes(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let path = match argument {
        "" => "nodes",
        "all" => "nodes?nonvoters",
        other => {
            return Err(Failure::Usage(format!(
                "'{other}' makes no sense here. Use .nodes or .nodes all"
            )));
        }
    };
    if session.screen().is_some() {
        let mut members = session.client.members()?;
        members.retain(|member| argument == "all" || member.voter || member.catching_up);
        return doctor::overview(session, members);
    }
    let nodes = session.client.send(&Request::get(path))?.ok()?.json()?;
    write(session, &key_value_lines(&nodes))
}

fn leader(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    let nodes = session.client.send(&Request::get("nodes"))?.ok()?.json()?;
    let mut entries = nodes.as_object().into_iter().flatten();
    let leader = entries.find(|(_, node)| node["leader"] == true);
    let (id, node) = leader.ok_or_else(|| Failure::Usage("no leader found".to_owned()))?;
    write(session, &key_value_lines(&json!({ id: node })))
}

fn ready(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    match session.client.send(&Request::get("readyz"))?.status() {
        StatusCode::OK => session.say("ready"),
        StatusCode::UNAUTHORIZED => Err(Failure::Unauthorized),
        _ => session.say("not ready"),
    }
}

fn extensions(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    let found = session
        .client
        .send(&Request::get("status?key=extensions"))?
        .ok()?
        .json()?;
    let names = found["names"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str);
    let names: String = names.map(|name| format!("{name}\n")).collect();
    write(session, &names)
}

fn snapshot(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let invalid = |_| Failure::Usage(format!("'{argument}' is not a number of log entries"));
    let keep: u64 = if argument.is_empty() {
        0
    } else {
        argument.parse().map_err(invalid)?
    };
    let path = format!("snapshot?trailing_logs={keep}");
    let answer = session.client.send(&Request::post(&path, None))?;
    if answer.status() != StatusCode::NO_CONTENT {
        answer.ok()?;
    }
    Ok(())
}

fn reap(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    let reaped = session.client.send(&Request::post("reap", None))?.ok()?.json()?;
    let (snapshots, files) = (&reaped["snapshots_reaped"], &reaped["wals_checkpointed"]);
    session.say(&format!("snapshots reaped: {snapshots}, WALs checkpointed: {files}"))
}

fn stepdown(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let upload = (!argument.is_empty()).then(|| Upload::json(json!({ "id": argument }).to_string()));
    session.client.send(&Request::post("leader?wait=true", upload))?.ok()?;
    done(session, "Another node leads now.")
}

/// Prints that something was done, but not in line mode: rqlite prints nothing there.
fn done(session: &Session, text: &str) -> Result<(), Failure> {
    match session.source {
        Source::Keys | Source::Script => session.say(text),
        Source::Lines => Ok(()),
    }
}

fn remove(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let id = required(argument, "the node ID of the node to remove")?;
    let request = Request {
        method: Method::DELETE,
        ..Request::post("remove", Upload::json(json!({ "id": id }).to_string()))
    };
    let told = session.client.send(&request)?.ok()?.text()?;
    if !told.trim().is_empty() {
        // There is no such node.
        return session.say(told.trim());
    }
    done(
        session,
        &format!("{id} no longer belongs to the cluster. Its process runs until you stop it."),
    )
}

fn sysdump(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let path = file(argument, "an output file for the sysdump")?;
    let members = session.client.members()?;
    let mut out = File::create(&path).map_err(Failure::file(&path))?;
    let addresses = members.iter().map(|member| &member.api_addr);
    for address in addresses.filter(|address| !address.is_empty()) {
        for page in ["/status?pretty", "/nodes?pretty", "/readyz", "/debug/vars"] {
            let url = format!("{address}{page}");
            // A node that does not answer is part of the report.
            let (status, body) = match session.client.send(&Request::get(&url)) {
                Ok(answer) => (answer.status().to_string(), answer.text()?),
                Err(Failure::Interrupted) => return Err(Failure::Interrupted),
                Err(failure) => (failure.to_string(), String::new()),
            };
            let rule = "=".repeat(80);
            writeln!(out, "\n{rule}\nURL: {url}\nStatus: {status}\n\n{body}").map_err(Failure::file(&path))?;
        }
    }
    Ok(())
}

/// Time between two runs of a watched query on a server that does not tell when its result changes.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Condition that leaves out the server's own tables.
const OURS: &str = "tbl_name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\'";

fn tables(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let pattern = if argument.is_empty() { "%" } else { argument };
    let query = format!(
        "SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE {} AND {OURS} ORDER BY name",
        sql::literal(pattern)
    );
    statement::run(session, "db/query", &StatementBatch::new(&[&query])).map(drop)
}

fn indexes(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    definitions(session, "type = 'index'")
}

fn schema(session: &mut Session, argument: &str) -> Result<(), Failure> {
    if argument.is_empty() {
        return definitions(session, "sql IS NOT NULL");
    }
    let table = sql::literal(argument);
    definitions(
        session,
        &format!("sql IS NOT NULL AND tbl_name = {table} COLLATE NOCASE"),
    )
}

/// Prints definitions: to scripts as a table, and to users as text that they can copy.
fn definitions(session: &mut Session, which: &str) -> Result<(), Failure> {
    let query = format!("SELECT sql FROM sqlite_master WHERE {which} AND {OURS} ORDER BY rowid");
    if session.screen().is_none() {
        return statement::run(session, "db/query", &StatementBatch::new(&[&query])).map(drop);
    }
    let found = rows(&session.client, &query, Limit::Usual, session.transaction.token())?;
    if found.is_empty() {
        return session.say("There is no such definition.");
    }
    let mut out = session.results();
    for definition in found.iter().flatten().filter(|definition| !definition.is_empty()) {
        writeln!(out, "{definition};").map_err(Failure::Output)?;
    }
    Ok(())
}

fn plan(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let query = if argument.is_empty() {
        session.last.clone()
    } else {
        argument.to_owned()
    };
    let (statements, _) = sql::split(&query);
    let query = statements.last().copied().unwrap_or_default();
    let steps = rows(
        &session.client,
        &format!("EXPLAIN QUERY PLAN {}", required(query, "a query")?),
        Limit::Usual,
        session.transaction.token(),
    )?;
    let steps: Vec<Step> = steps.iter().filter_map(|row| Step::parse(row)).collect();
    let mut text = String::from("QUERY PLAN\n");
    draw(&steps, "0", "", &mut text);
    session.results().write_all(text.as_bytes()).map_err(Failure::Output)
}

/// A row of `EXPLAIN QUERY PLAN`.
struct Step {
    id: String,
    parent: String,
    detail: String,
}

impl Step {
    fn parse(row: &[String]) -> Option<Step> {
        let [id, parent, _, detail] = row else { return None };
        Some(Step {
            id: id.clone(),
            parent: parent.clone(),
            detail: detail.clone(),
        })
    }
}

/// Writes the steps below `parent` as a tree.
fn draw(steps: &[Step], parent: &str, indent: &str, text: &mut String) {
    let children: Vec<&Step> = steps.iter().filter(|step| step.parent == parent).collect();
    for (at, step) in children.iter().enumerate() {
        let (branch, below) = if at + 1 == children.len() {
            ("└─ ", "   ")
        } else {
            ("├─ ", "│  ")
        };
        text.push_str(&format!("{indent}{branch}{}\n", step.detail));
        draw(steps, &step.id, &format!("{indent}{below}"), text);
    }
}

fn watch(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let seconds = argument.parse().ok();
    let pause = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    if pause.is_none() && !argument.is_empty() {
        return Err(Failure::Usage(format!("'{argument}' is not a number of seconds")));
    }
    let query = session.last.clone();
    required(&query, "a query first: .watch repeats the last one")?;
    if !sql::may_only_read(&query) {
        return Err(Failure::Usage(
            ".watch repeats queries, and the last statement may write".to_owned(),
        ));
    }
    session.is_paged = false;
    let outcome = match pause {
        Some(pause) => repeat(session, &query, pause),
        None => follow(session, &query),
    };
    session.is_paged = true;
    match outcome {
        Err(Failure::Interrupted) => Ok(()),
        outcome => outcome,
    }
}

fn repeat(session: &mut Session, query: &str, pause: Duration) -> Result<(), Failure> {
    loop {
        show_watched(session, query, &format!("Every {} s", pause.as_secs_f64()))?;
        session.client.pause(pause)?;
    }
}

/// Shows the result of `query` each time that it changes.
fn follow(session: &mut Session, query: &str) -> Result<(), Failure> {
    // The result as the server told it before it was last shown.
    let mut shown = None;
    loop {
        match until_changed(session, query, shown.as_ref()) {
            Ok(result) => shown = Some(result),
            Err(Failure::Interrupted) => return Err(Failure::Interrupted),
            // rqlite has no live queries, and some queries cannot be one.
            Err(_) if shown.is_none() => return repeat(session, query, WATCH_INTERVAL),
            Err(failure @ (Failure::Request(_) | Failure::Unauthorized)) => return Err(failure),
            // The node has gone. The next request finds it again, or another one.
            Err(_) => {
                session.say_error("The node does not answer: trying again.")?;
                session.client.pause(WATCH_INTERVAL)?;
                continue;
            }
        }
        show_watched(session, query, "Whenever it changes")?;
    }
}

/// Waits until the result of `query` is another than `shown`, and returns it.
fn until_changed(session: &Session, query: &str, shown: Option<&Value>) -> Result<Value, Failure> {
    let path = format!("db/subscribe?level={}", session.settings.consistency);
    loop {
        let request = Request::post(&path, Upload::json(json!([query]).to_string())).within(Limit::None);
        let mut lines = BufReader::new(session.client.send(&request)?.ok()?).lines();
        let mut next = || loop {
            let line = lines.next().unwrap_or_else(|| Err(ErrorKind::UnexpectedEof.into()))?;
            if !line.is_empty() {
                return serde_json::from_str::<Value>(&line).map_err(Failure::Json);
            }
        };
        let mut message = next()?;
        let result = match message.get_mut("rows") {
            Some(rows) => rows.take(),
            None => {
                return Err(Failure::Request(
                    message["error"].as_str().unwrap_or_default().to_owned(),
                ));
            }
        };
        if shown != Some(&result) {
            return Ok(result);
        }
        next()?;
    }
}

fn show_watched(session: &mut Session, query: &str, when: &str) -> Result<(), Failure> {
    if session.screen().is_some() {
        session.say(&format!("\x1b[2J\x1b[H{when}, until Ctrl-C: {query}\n"))?;
    }
    // The server refuses what writes after all.
    statement::run(session, "db/query", &StatementBatch::new(&[query])).map(drop)
}

fn edit(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    let editor = std::env::var("VISUAL").or_else(|_| std::env::var("EDITOR"));
    let editor = editor
        .ok()
        .filter(|editor| !editor.trim().is_empty())
        .unwrap_or_else(|| "vi".to_owned());
    let file = tempfile::Builder::new().prefix("quorlite-").suffix(".sql").tempfile();
    let path = file.map_err(Failure::Output)?.into_temp_path();
    std::fs::write(&path, &session.last).map_err(Failure::file(&*path))?;
    let line = format!("exec {editor} \"$1\"");
    let status = Program::new("sh").args(["-c", &line, "sh"]).arg(&*path).status();
    let text = std::fs::read_to_string(&path).map_err(Failure::file(&*path));
    match status {
        Ok(status) if status.success() => session.draft = Some(text?.trim_end().to_owned()),
        Ok(status) => return Err(Failure::Usage(format!("{editor} ended with {status}"))),
        Err(error) => return Err(Failure::Usage(format!("start {editor}: {error}"))),
    }
    Ok(())
}

/// Columns of `.help` that names and arguments take.
const USAGE_WIDTH: usize = 45;

fn help(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    for command in COMMANDS {
        let mut usage = format!("{} {}", command.name, command.arguments);
        if usage.len() > USAGE_WIDTH {
            session.say(&usage)?;
            usage.clear();
        }
        session.say(&format!("{usage:USAGE_WIDTH$} {}", command.help))?;
    }
    Ok(())
}

fn exit(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    session.is_over = true;
    Ok(())
}

fn show(session: &mut Session, _argument: &str) -> Result<(), Failure> {
    let settings = &session.settings;
    let lines = [
        ("blobarray", on_off(settings.blobarray)),
        ("changes", on_off(settings.changes)),
        ("consistency", settings.consistency),
        ("forcewrites", on_off(settings.forcewrites)),
        ("mode", settings.mode.name()),
        ("output", &session.output()),
        ("timer", on_off(settings.timer)),
    ];
    lines
        .iter()
        .try_for_each(|(name, value)| session.say(&format!("  {name}: {value}")))
}

fn consistency(session: &mut Session, argument: &str) -> Result<(), Failure> {
    if argument.is_empty() {
        return session.say(session.settings.consistency);
    }
    let level = LEVELS.iter().find(|level| level.eq_ignore_ascii_case(argument));
    let invalid = || {
        Failure::Usage(format!(
            "invalid consistency '{argument}'. Use one of {}",
            LEVELS.join(", ")
        ))
    };
    session.settings.consistency = level.ok_or_else(invalid)?;
    Ok(())
}

fn mode(session: &mut Session, argument: &str) -> Result<(), Failure> {
    if argument.is_empty() {
        return session.say(session.settings.mode.name());
    }
    let invalid = || Failure::Usage(format!("invalid mode '{argument}'. Use one of {}", MODES.join(", ")));
    session.settings.mode = Mode::parse(argument).ok_or_else(invalid)?;
    Ok(())
}

fn output(session: &mut Session, argument: &str) -> Result<(), Failure> {
    if argument.is_empty() || argument == "stdout" {
        return session.redirect(None);
    }
    session.redirect(Some(&file(argument, "a file")?))
}

fn timer(session: &mut Session, argument: &str) -> Result<(), Failure> {
    switch(session, argument, |session| &mut session.settings.timer)
}

fn changes(session: &mut Session, argument: &str) -> Result<(), Failure> {
    switch(session, argument, |session| &mut session.settings.changes)
}

fn blobarray(session: &mut Session, argument: &str) -> Result<(), Failure> {
    switch(session, argument, |session| &mut session.settings.blobarray)
}

fn forcewrites(session: &mut Session, argument: &str) -> Result<(), Failure> {
    switch(session, argument, |session| &mut session.settings.forcewrites)
}

/// Shows or sets a setting that is on or off.
fn switch(session: &mut Session, argument: &str, setting: fn(&mut Session) -> &mut bool) -> Result<(), Failure> {
    match argument {
        "" => {
            let value = on_off(*setting(session));
            return session.say(value);
        }
        "on" => *setting(session) = true,
        "off" => *setting(session) = false,
        other => return Err(Failure::Usage(format!("invalid option '{other}'. Use 'on' or 'off'"))),
    }
    Ok(())
}

fn on_off(value: bool) -> &'static str {
    if value { "on" } else { "off" }
}
