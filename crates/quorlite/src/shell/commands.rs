//! Dot commands such as `.tables`. The [`COMMANDS`] table drives dispatch, `.help`, completion and the man page.
//!
//! This file also implements the smaller commands, in three groups: cluster administration, schema
//! and query inspection, and shell settings. Larger commands, such as `.import` and `.doctor`, have their own modules.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{BufRead as _, BufReader, ErrorKind, Write as _};
use std::process::Command as Program;
use std::time::Duration;

use serde_json::{Value, json};

use crate::admin::node::{self, RemovalOutcome, RemovalPolicy, RoleChange};
use crate::admin::status::select_key;
use crate::arguments::parse_duration;
use crate::client::files::check_is_not_pg_dump_directory;
use crate::client::{ClientError, OutgoingRequest, RequestTimeout, StatusCode, Upload};
use crate::output::plan::format_plan;
use crate::output::renderer::Separators;
use crate::output::text::{format_on_off, replace_control_chars};
use crate::output::tree::format_key_value_lines;
use crate::output::{OUTPUT_MODE_NAMES, OutputMode};
use crate::shell::command_arguments::{
    parse_on_off, parse_path, parse_table_name, reject_option, require_argument, split_first_word,
};
use crate::shell::query::{query_plan, query_rows_at_level};
use crate::shell::script::{self, LineReader};
use crate::shell::session::{CONSISTENCY_LEVELS, InputSource, Session, print_and_flush};
use crate::shell::statement::{self, StatementBatch};
use crate::shell::{activity, doctor, import, sqlite3_commands, transaction, transfer, web};
use crate::syntax;

/// A dot command.
pub struct DotCommand {
    /// Name, including the dot.
    pub name: &'static str,
    /// Argument synopsis, e.g. `FILE` or `[on|off]`. Tab completion suggests the alternatives that are listed in
    /// brackets.
    pub arguments: &'static str,
    /// One-line description.
    pub help: &'static str,
    /// Runs the command with the rest of the line as its argument.
    pub run: fn(&mut Session, &str) -> Result<(), ClientError>,
}

/// All dot commands, sorted by name.
#[rustfmt::skip]
pub const COMMANDS: &[DotCommand] = &[
    DotCommand { name: ".backup", arguments: "FILE", help: "Back up the database to FILE", run: transfer::backup_database },
    DotCommand { name: ".bail", arguments: "[on|off]", help: "Stop a script at its first error", run: configure_bail },
    DotCommand { name: ".blobarray", arguments: "[on|off]", help: "Show BLOBs as arrays of numbers", run: configure_blobarray },
    DotCommand { name: ".boot", arguments: "FILE", help: "Replace the database of a single-node cluster with the SQLite file FILE", run: transfer::boot_node },
    DotCommand { name: ".cancel", arguments: "ID", help: "Cancel a running statement, given its ID from .queries", run: activity::cancel_query },
    DotCommand { name: ".changes", arguments: "[on|off]", help: "Show the last insert ID after writes", run: configure_changes },
    DotCommand { name: ".consistency", arguments: "[none|weak|linearizable|strong]", help: "Show or set the read consistency level", run: configure_consistency },
    DotCommand { name: ".dbconfig", arguments: "[OPTION [on|off]]", help: "Show or set a connection option of SQLite", run: sqlite3_commands::configure_connection },
    DotCommand { name: ".demote", arguments: "NODEID", help: "Make a voter a read replica", run: |session, id| change_role(session, id, RoleChange::Demote) },
    DotCommand { name: ".doctor", arguments: "", help: "Check the health of every node and suggest fixes", run: doctor::check_cluster_health },
    DotCommand { name: ".dump", arguments: "[FILE [TABLE,…]]", help: "Show the database as SQL, or write it, or some tables, to FILE", run: transfer::dump_database },
    DotCommand { name: ".edit", arguments: "", help: "Edit the last statement in $EDITOR", run: edit_last_statement },
    DotCommand { name: ".events", arguments: "[COUNT]", help: "Show recent elections, membership changes, problems, backups and other events", run: activity::show_events },
    DotCommand { name: ".exit", arguments: "", help: "Exit the shell", run: exit_shell },
    DotCommand { name: ".export", arguments: "FILE TABLE|QUERY", help: "Write rows to FILE: .csv, .tsv, .json, .jsonl, .md or .sql", run: transfer::export_rows },
    DotCommand { name: ".expvar", arguments: "[KEY]", help: "Show the node's counters", run: show_expvar },
    DotCommand { name: ".extensions", arguments: "", help: "Show the loaded SQLite extensions", run: show_extensions },
    DotCommand { name: ".forcewrites", arguments: "[on|off]", help: "Send all statements to /db/execute", run: configure_forcewrites },
    DotCommand { name: ".headers", arguments: "[on|off]", help: "Show column names in tables, lists, CSV and TSV", run: configure_headers },
    DotCommand { name: ".help", arguments: "", help: "Show this list", run: show_help },
    DotCommand { name: ".import", arguments: "[OPTIONS] FILE TABLE [NULL]", help: "Import a CSV, TSV or JSON FILE into TABLE; NULL is the text that represents \
         NULL (e.g. NA); the options are --encoding NAME and --decimal-mark point|comma", run: import::import_file },
    DotCommand { name: ".indexes", arguments: "", help: "Show the definitions of all indexes", run: show_indexes },
    DotCommand { name: ".leader", arguments: "", help: "Show the leader", run: show_leader },
    DotCommand { name: ".mode", arguments: "[auto|box|column|csv|insert|json|jsonl|line|list|markdown|quote|table|tsv]", help: "Show or set the output format", run: configure_mode },
    DotCommand { name: ".nodes", arguments: "[all]", help: "Show the nodes; all includes read replicas", run: show_nodes },
    DotCommand { name: ".nullvalue", arguments: "TEXT", help: "Show NULL as TEXT, except in JSON and SQL", run: configure_nullvalue },
    DotCommand { name: ".once", arguments: "FILE", help: "Send the next result to FILE", run: configure_once },
    DotCommand { name: ".output", arguments: "[FILE]", help: "Send results to FILE, or back to stdout", run: configure_output },
    DotCommand { name: ".plan", arguments: "[QUERY]", help: "Show the query plan for QUERY, an ID from .statements, or the last query", run: show_query_plan },
    DotCommand { name: ".print", arguments: "[TEXT]", help: "Write TEXT to the output", run: sqlite3_commands::print_text },
    DotCommand { name: ".promote", arguments: "NODEID", help: "Make a read replica a voter", run: |session, id| change_role(session, id, RoleChange::Promote) },
    DotCommand { name: ".queries", arguments: "", help: "Show the statements that are running or waiting on any node", run: activity::show_queries },
    DotCommand { name: ".quit", arguments: "", help: "Exit the shell", run: exit_shell },
    DotCommand { name: ".read", arguments: "FILE", help: "Run the SQL in FILE", run: run_script_file },
    DotCommand { name: ".ready", arguments: "", help: "Show whether the node is ready", run: show_readiness },
    DotCommand { name: ".reap", arguments: "", help: "Remove old snapshots", run: reap_snapshots },
    DotCommand { name: ".remove", arguments: "NODEID", help: "Remove a node from the cluster", run: remove_node },
    DotCommand { name: ".restore", arguments: "FILE", help: "Load FILE, a SQLite database or SQL text, into the cluster", run: transfer::restore_database },
    DotCommand { name: ".schema", arguments: "[TABLE]", help: "Show the whole schema, or the schema of TABLE and its indexes and triggers", run: show_schema },
    DotCommand { name: ".separator", arguments: "COLUMN [ROW]", help: "Set the separators for .import and the list, csv, tsv and quote modes", run: sqlite3_commands::configure_separators },
    DotCommand { name: ".show", arguments: "", help: "Show the shell's current settings", run: show_settings },
    DotCommand { name: ".snapshot", arguments: "[TRAILINGLOGS]", help: "Take a snapshot and compact the node's log", run: take_snapshot },
    DotCommand { name: ".statements", arguments: "[total|mean|max|calls|rows|errors|scans|reset]", help: "Show the top statements by total time or another counter, or reset the statistics", run: activity::show_statements },
    DotCommand { name: ".status", arguments: "[KEY]", help: "Show the node's status", run: show_status },
    DotCommand { name: ".stepdown", arguments: "[NODEID]", help: "Transfer leadership, optionally to NODEID", run: transfer_leadership },
    DotCommand { name: ".sysdump", arguments: "FILE", help: "Write diagnostics from all nodes to FILE", run: write_sysdump },
    DotCommand { name: ".tables", arguments: "[PATTERN]", help: "List all tables and views, or the names that match the LIKE pattern PATTERN (e.g. pet%)", run: list_tables },
    DotCommand { name: ".timeout", arguments: "[DURATION]", help: "Show or set the execution time limit, e.g. 10m; 0 selects the default", run: configure_timeout },
    DotCommand { name: ".timer", arguments: "[on|off]", help: "Show how long statements take", run: configure_timer },
    DotCommand { name: ".watch", arguments: "[SECONDS]", help: "Rerun the last query whenever its result changes, or every SECONDS seconds; press Ctrl-C to stop", run: watch_query },
    DotCommand { name: ".web", arguments: "", help: "Open the web console in a browser", run: web::open_console },
];

/// Commands that affect only the output. In a script's transaction, they run after the preceding statements have been
/// sent, so that the output is in order.
const OUTPUT_COMMANDS: &[&str] = &[
    ".headers",
    ".mode",
    ".nullvalue",
    ".once",
    ".output",
    ".print",
    ".separator",
];

/// Commands that users may know from other shells, such as `sqlite3` and `psql`. Each has a hint that explains what to
/// do in this shell instead.
const OTHER_SHELL_COMMANDS: &[(&str, &str)] = &[
    ("?", "enter .help"),
    ("\\?", "enter .help"),
    ("\\e", "use .edit"),
    ("\\timing", "use .timer on"),
    ("\\x", "use .mode line"),
    ("help", "enter .help"),
];

/// Runs a dot command or SQL, and reports any error.
pub fn run(session: &mut Session, text: &str) {
    let text = text.trim();
    if text.is_empty() {
        return;
    }
    if session.is_interactive {
        session.client.catch_interrupts();
    }
    if session.source == InputSource::Terminal {
        session.client.discover_nodes();
    }
    let is_line_mode = session.source == InputSource::LineMode;
    let line = if is_line_mode { text } else { strip_semicolon(text) };
    let result = match find_command(line) {
        // A semicolon is part of the argument of these commands, as in `.separator ;`.
        Some((command, _)) if [".print", ".separator"].contains(&command.name) => run_command(
            session,
            command,
            find_command(text).map_or("", |(_, argument)| argument),
        ),
        Some((command, argument)) => run_command(session, command, argument),
        None if !is_line_mode && is_command(text) => Err(unknown_command_error(text)),
        None => transaction::run(session, text),
    };
    if let Err(error) = result {
        session.report_error(&error);
    }
}

fn run_command(session: &mut Session, command: &DotCommand, argument: &str) -> Result<(), ClientError> {
    let errors_before = session.error_count;
    if OUTPUT_COMMANDS.contains(&command.name) {
        transaction::stop_buffering(session)?;
    } else {
        session.transaction.check_command_allowed(command.name)?;
    }
    if session.error_count > errors_before && session.should_stop_script(errors_before) {
        return Ok(());
    }
    // These errors quote their arguments, and a URL may have been pasted in place of a file name.
    (command.run)(session, argument).map_err(|error| match error {
        ClientError::Usage(_) | ClientError::File { .. } => {
            let arguments = [argument, &split_first_word(argument).0];
            ClientError::Usage(common::secrets::hide_secrets(&error.to_string(), arguments))
        }
        error => error,
    })
}

/// Runs `line` if it is a dot command, and returns whether it was one.
pub fn run_if_command(session: &mut Session, line: &str) -> bool {
    let is_command = is_command(line);
    if is_command {
        run(session, line);
    }
    is_command
}

/// Finds the dot command that `line` begins with, and returns it together with the rest of the line. `quit` and `exit`
/// are also accepted without the dot, as are the most common commands of `psql`.
pub fn find_command(line: &str) -> Option<(&'static DotCommand, &str)> {
    let (word, argument) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let word = match word {
        "quit" | "exit" if argument.is_empty() => &format!(".{word}"),
        "\\d" if !argument.trim().is_empty() => ".schema",
        "\\d" | "\\dt" => ".tables",
        "\\q" => ".quit",
        ".header" => ".headers",
        word => word,
    };
    let command = COMMANDS
        .iter()
        .find(|command| command.name.eq_ignore_ascii_case(word))?;
    Some((command, argument.trim()))
}

/// Strips surrounding whitespace and trailing semicolons from `line`. Dot commands do not need a semicolon, but users
/// often type one.
pub fn strip_semicolon(line: &str) -> &str {
    line.trim().trim_end_matches(';').trim_end()
}

/// Returns whether `line` is a command rather than SQL. This includes mistyped commands and commands from other shells.
pub fn is_command(line: &str) -> bool {
    let line = strip_semicolon(line);
    line.starts_with(['.', '\\']) || find_command(line).is_some() || other_shell_command_hint(line).is_some()
}

/// If `line` starts with one of the [`OTHER_SHELL_COMMANDS`], returns the hint for that command.
fn other_shell_command_hint(line: &str) -> Option<&'static str> {
    let word = line.split_whitespace().next()?;
    let found = OTHER_SHELL_COMMANDS
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(word))?;
    Some(found.1)
}

/// Returns the error for a line that looks like a command but matches none.
pub fn unknown_command_error(line: &str) -> ClientError {
    let line = strip_semicolon(line);
    let word = line.split_whitespace().next().unwrap_or_default();
    if let Some(hint) = other_shell_command_hint(line) {
        return ClientError::Usage(format!("unknown command {word}: {hint}"));
    }
    let nearest = common::closest_match(word, COMMANDS.iter().map(|command| command.name));
    let hint = nearest.map_or_else(|| "enter .help".to_owned(), |name| format!("did you mean {name}?"));
    ClientError::Usage(format!("unknown command {word}: {hint}"))
}

/// Runs a script file.
fn run_script_file(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    if session.is_reading_file {
        return Err(ClientError::Usage(".read cannot be nested".to_owned()));
    }
    let path = parse_path(argument, "an input file to read from")?;
    session.check_input_is_not_script(&path)?;
    check_is_not_pg_dump_directory(path.as_ref())?;
    let lines = LineReader::new(File::open(&path).map_err(ClientError::file(&path))?, &path);
    session.is_reading_file = true;
    let outcome = script::run(session, lines, run_if_command);
    session.is_reading_file = false;
    if session.source == InputSource::Terminal {
        transaction::discard_unfinished_transaction(session);
    }
    outcome
}

fn show_status(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    fetch_and_print_json(session, "status", argument)
}

fn show_expvar(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    fetch_and_print_json(session, "debug/vars", argument)
}

/// Fetches JSON from the API endpoint `path`, and prints it as `key: value` lines. If `key` is not empty, prints only
/// that member.
fn fetch_and_print_json(session: &mut Session, path: &str, key: &str) -> Result<(), ClientError> {
    let tree = session.client.fetch(&OutgoingRequest::get(path))?.json()?;
    let shown = if key.is_empty() {
        tree
    } else {
        json!({ key: select_key(&tree, key)? })
    };
    session.write_output(&format_key_value_lines(&shown))
}

fn show_nodes(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let path = match argument {
        "" => "nodes",
        "all" => "nodes?nonvoters",
        other => {
            return Err(ClientError::Usage(format!(
                "invalid argument '{other}'. Use .nodes or .nodes all"
            )));
        }
    };
    if session.terminal_size().is_some() {
        let mut members = session.client.fetch_members()?;
        members.retain(|member| argument == "all" || member.voter || member.catching_up);
        return doctor::print_node_table(session, &members);
    }
    let nodes = session.client.fetch(&OutgoingRequest::get(path))?.json()?;
    session.write_output(&format_key_value_lines(&nodes))
}

fn show_leader(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let nodes = session.client.fetch(&OutgoingRequest::get("nodes"))?.json()?;
    let mut entries = nodes.as_object().into_iter().flatten();
    let leader = entries.find(|(_, node)| node["leader"] == true);
    let (id, node) = leader.ok_or_else(|| ClientError::Usage("no leader found".to_owned()))?;
    session.write_output(&format_key_value_lines(&json!({ id: node })))
}

fn show_readiness(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let response = session.client.send(&OutgoingRequest::get("readyz"))?;
    match response.error_for_status().map(drop) {
        Ok(()) => session.print("ready"),
        Err(ClientError::Status { .. } | ClientError::ConnectionLost(_)) => session.print("not ready"),
        Err(error) => Err(error),
    }
}

fn show_extensions(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let found = session
        .client
        .fetch(&OutgoingRequest::get("status?key=extensions"))?
        .json()?;
    let names = found["names"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str);
    let names: String = names.map(|name| format!("{name}\n")).collect();
    session.write_output(&names)
}

fn take_snapshot(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let invalid = |_| ClientError::Usage(format!("invalid number of log entries '{argument}'"));
    let keep: u64 = if argument.is_empty() {
        0
    } else {
        argument.parse().map_err(invalid)?
    };
    let path = format!("snapshot?trailing_logs={keep}");
    let response = session.client.send(&OutgoingRequest::post(&path, None))?;
    if response.status() != StatusCode::NO_CONTENT {
        response.error_for_status()?;
    }
    Ok(())
}

fn reap_snapshots(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let reaped = session.client.fetch(&OutgoingRequest::post("reap", None))?.json()?;
    let snapshots = &reaped["snapshots_reaped"];
    let files = &reaped["wals_checkpointed"];
    session.print(&format!("snapshots reaped: {snapshots}, WALs checkpointed: {files}"))
}

fn transfer_leadership(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let id = Some(argument).filter(|id| !id.is_empty());
    print_confirmation(session, node::transfer_leadership(&session.client, id)?)
}

/// Prints a confirmation message. Prints nothing in line mode ([`InputSource::LineMode`]), because the output in that
/// mode must match rqlite's shell, which prints no confirmations.
fn print_confirmation(session: &Session, text: &str) -> Result<(), ClientError> {
    match session.source {
        InputSource::Terminal | InputSource::Script => session.print(text),
        InputSource::LineMode => Ok(()),
    }
}

fn remove_node(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let id = require_argument(argument, "the ID of the node to remove")?;
    match node::remove_node(&session.client, id, RemovalPolicy::PreserveQuorum)? {
        RemovalOutcome::Removed(message) => print_confirmation(session, &message),
        // As in rqlite's shell, this is not an error.
        RemovalOutcome::NotMember(message) => session.print(&message),
    }
}

fn change_role(session: &mut Session, argument: &str, change: RoleChange) -> Result<(), ClientError> {
    let id = require_argument(argument, &format!("the ID of the node to {}", change.verb()))?;
    print_confirmation(session, &node::change_role(&session.client, id, change)?)
}

fn write_sysdump(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let path = parse_path(argument, "an output file for the sysdump")?;
    let members = session.client.fetch_members()?;
    let mut out = File::create(&path).map_err(ClientError::file(&path))?;
    let addresses = members.iter().map(|member| &member.api_addr);
    for address in addresses.filter(|address| !address.is_empty()) {
        for page in ["/status?pretty", "/nodes?pretty", "/readyz", "/debug/vars"] {
            let url = format!("{address}{page}");
            // Record an unreachable node in the report instead of failing.
            let (status, body) = match session.client.send(&OutgoingRequest::get(&url)) {
                Ok(response) => (response.status().to_string(), response.text()?),
                Err(ClientError::Interrupted) => return Err(ClientError::Interrupted),
                Err(error) => (error.to_string(), String::new()),
            };
            let rule = "=".repeat(80);
            writeln!(out, "\n{rule}\nURL: {url}\nStatus: {status}\n\n{body}").map_err(ClientError::file(&path))?;
        }
    }
    Ok(())
}

/// Polling interval for `.watch` when live queries are unavailable.
const WATCH_POLL_INTERVAL: Duration = Duration::from_secs(2);

fn list_tables(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let pattern = if argument.is_empty() { "%" } else { argument };
    let query = format!(
        "SELECT name FROM sqlite_master WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' \
         AND name LIKE {} ORDER BY name",
        syntax::quote_literal(pattern)
    );
    statement::send_and_print(session, "db/query", &StatementBatch::new(&[&query])).map(drop)
}

fn show_indexes(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    if session.terminal_size().is_some() {
        return print_schema_definitions(session, "type = 'index'");
    }
    let query = "SELECT sql FROM sqlite_master WHERE type = 'index' ORDER BY rowid";
    statement::send_and_print(session, "db/query", &StatementBatch::new(&[query])).map(drop)
}

fn show_schema(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    if argument.is_empty() {
        return print_schema_definitions(session, "1");
    }
    reject_option(argument)?;
    let table = syntax::quote_literal(parse_table_name(argument).as_deref().unwrap_or(argument));
    // As in `sqlite3`, the argument can be a LIKE pattern, but an underscore alone does not make it one.
    let condition = format!("(tbl_name = {table} COLLATE NOCASE OR instr({table}, '%') AND tbl_name LIKE {table})");
    print_schema_definitions(session, &condition)
}

/// Prints the schema definitions that match the SQL `condition`, as a script that recreates them. Tables that SQLite
/// creates by itself, such as `sqlite_sequence` and the shadow tables of a virtual table, are commented out.
fn print_schema_definitions(session: &mut Session, condition: &str) -> Result<(), ClientError> {
    // sqlite-vec does not declare tables such as `photo_vector_chunks00` as shadow tables.
    let query = format!(
        "SELECT sql, name LIKE 'sqlite\\_%' ESCAPE '\\' \
         OR name IN (SELECT name FROM pragma_table_list WHERE type = 'shadow') \
         OR name GLOB '*_vector_chunks[0-9][0-9]' \
         AND substr(name, 1, length(name) - 16) IN (SELECT name FROM pragma_table_list WHERE type = 'virtual') \
         FROM sqlite_master WHERE sql IS NOT NULL AND {condition} ORDER BY rowid"
    );
    let level = session.settings.consistency;
    let found = query_rows_at_level(&session.client, &query, level, session.transaction.token())?;
    let mut text = match session.terminal_size() {
        Some(_) if found.is_empty() => return session.print("No matching schema objects."),
        Some(_) => String::new(),
        // Scripts written for rqlite's shell search the output for `sql`, the name of the column that it prints.
        None => "-- sql\n".to_owned(),
    };
    for row in &found {
        let [sql, is_implicit] = &row[..] else { continue };
        // The definition of a view or an index can end inside a comment.
        let mut statements = [";", "\n;", "*/;"].into_iter().map(|end| format!("{sql}{end}"));
        let statement = statements.find(|statement| sql_syntax::is_complete(statement));
        let prefix = if is_implicit == "1" { "-- " } else { "" };
        for line in statement.as_ref().unwrap_or(sql).split('\n') {
            let _ = writeln!(text, "{prefix}{line}");
        }
    }
    session.write_output(&text)
}

const NO_STATISTICS_HINT: &str = "The database has no planner statistics. If this plan uses the wrong index or join order, \
     run ANALYZE, which blocks writes for about 11 seconds per GB.";
const SCAN_HINT: &str = "If this plan should use an index instead of a scan, the planner statistics may be out of date. \
     To refresh them, run ANALYZE, which blocks writes for about 11 seconds per GB.";

fn show_query_plan(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let query = if argument.is_empty() {
        session.last_sql.clone()
    } else if let Some(sql) = activity::find_statement(session, argument)? {
        session.print(&replace_control_chars(&sql))?;
        sql
    } else {
        argument.to_owned()
    };
    let query = sql_syntax::split_statements(&query).last().unwrap_or_default();
    let steps = query_plan(
        &session.client,
        require_argument(query, "a query")?,
        session.settings.consistency,
        &session.transaction.headers,
    )?;
    session.write_output(&format_plan(&steps))?;
    if lacks_planner_statistics(session) {
        session.print(NO_STATISTICS_HINT)?;
    } else if steps
        .iter()
        .filter_map(|step| step.last())
        .any(|detail| is_scan(detail))
    {
        session.print(SCAN_HINT)?;
    }
    Ok(())
}

/// Returns whether the step of a query plan scans anything other than the rows of a VALUES clause.
fn is_scan(detail: &str) -> bool {
    let constant_sources = [" CONSTANT ROW", " CONSTANT ROWS", "-ROW VALUES CLAUSE"];
    detail.starts_with("SCAN ") && !constant_sources.iter().any(|source| detail.ends_with(source))
}

/// Returns false if this cannot be determined, e.g. because the user may read only some tables.
fn lacks_planner_statistics(session: &Session) -> bool {
    let has_no_rows = |query| {
        let transaction = session.transaction.headers.transaction.as_deref();
        let rows = query_rows_at_level(&session.client, query, session.settings.consistency, transaction);
        rows.is_ok_and(|rows| rows.is_empty())
    };
    has_no_rows("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat1'")
        || has_no_rows("SELECT 1 FROM sqlite_stat1 LIMIT 1")
}

fn watch_query(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let seconds = argument.parse().ok();
    let interval = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    if interval.is_none() && !argument.is_empty() {
        return Err(ClientError::Usage(format!("invalid number of seconds '{argument}'")));
    }
    let query = session.last_sql.clone();
    require_argument(&query, "a query to watch: run the query first, and then enter .watch")?;
    if !syntax::looks_like_query(&query) {
        return Err(ClientError::Usage(
            ".watch can repeat only queries, and the last statement was not a query".to_owned(),
        ));
    }
    session.uses_pager = false;
    let result = match interval {
        Some(interval) => watch_by_polling(session, &query, interval),
        None => watch_with_live_query(session, &query),
    };
    session.uses_pager = true;
    match result {
        Err(ClientError::Interrupted) => Ok(()),
        result => result,
    }
}

fn watch_by_polling(session: &mut Session, query: &str, interval: Duration) -> Result<(), ClientError> {
    loop {
        show_watched_result(session, query, &format!("Every {} s", interval.as_secs_f64()))?;
        session.client.sleep(interval)?;
    }
}

/// Prints the result of `query` whenever it changes, using a live query.
fn watch_with_live_query(session: &mut Session, query: &str) -> Result<(), ClientError> {
    // The most recent result that the live query returned, used to detect whether the result has changed.
    let mut shown = None;
    loop {
        match wait_for_result_change(session, query, shown.as_ref()) {
            Ok(result) => shown = Some(result),
            Err(ClientError::Interrupted) => return Err(ClientError::Interrupted),
            // The first subscription failed, so fall back to polling. This is needed because rqlite does not support
            // live queries, and Quorlite does not support them for every query.
            Err(_) if shown.is_none() => return watch_by_polling(session, query, WATCH_POLL_INTERVAL),
            Err(error @ (ClientError::Request(_) | ClientError::Unauthorized(_))) => return Err(error),
            // The node is unreachable. The next request reconnects or fails over.
            Err(_) => {
                session.print_error("The node is unreachable. Retrying.")?;
                session.client.sleep(WATCH_POLL_INTERVAL)?;
                continue;
            }
        }
        show_watched_result(session, query, "Whenever it changes")?;
    }
}

/// Subscribes to `query` as a live query, waits until its result differs from `shown` (the previous result), and
/// returns the new result. If `shown` is `None`, returns the current result immediately.
fn wait_for_result_change(session: &Session, query: &str, shown: Option<&Value>) -> Result<Value, ClientError> {
    let path = format!("db/subscribe?level={}", session.settings.consistency);
    loop {
        let request =
            OutgoingRequest::post(&path, Upload::json(json!([query]).to_string())).with_timeout(RequestTimeout::None);
        let mut lines = BufReader::new(session.client.fetch(&request)?).lines();
        let mut next = || loop {
            let line = lines.next().unwrap_or_else(|| Err(ErrorKind::UnexpectedEof.into()))?;
            if !line.is_empty() {
                return serde_json::from_str::<Value>(&line).map_err(ClientError::Json);
            }
        };
        let mut message = next()?;
        let result = match message.get_mut("rows") {
            Some(rows) => rows.take(),
            None => {
                return Err(ClientError::Request(
                    message["error"].as_str().unwrap_or_default().to_owned(),
                ));
            }
        };
        if shown != Some(&result) {
            return Ok(result);
        }
        // The result is unchanged. Wait for the live query's next message, which signals a change, and then subscribe
        // again to get the full result.
        next()?;
    }
}

fn show_watched_result(session: &mut Session, query: &str, when: &str) -> Result<(), ClientError> {
    if session.terminal_size().is_some() {
        session.print(&format!("\x1b[2J\x1b[H{when}, until Ctrl-C: {query}\n"))?;
    }
    // Use `/db/query`, which rejects writes, so that a write that looks like a query is never repeated.
    statement::send_and_print(session, "db/query", &StatementBatch::new(&[query])).map(drop)
}

fn edit_last_statement(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let editor = std::env::var("VISUAL").or_else(|_| std::env::var("EDITOR"));
    let editor = editor
        .ok()
        .filter(|editor| !editor.trim().is_empty())
        .unwrap_or_else(|| "vi".to_owned());
    let file = tempfile::Builder::new().prefix("quorlite-").suffix(".sql").tempfile();
    let path = file.map_err(ClientError::Output)?.into_temp_path();
    std::fs::write(&path, &session.last_sql).map_err(ClientError::file(&*path))?;
    let line = format!("exec {editor} \"$1\"");
    let status = Program::new("sh").args(["-c", &line, "sh"]).arg(&*path).status();
    let text = common::text::read_file(&path).map_err(ClientError::file(&*path));
    match status {
        Ok(status) if status.success() => session.draft = Some(text?.trim_end().to_owned()),
        Ok(status) => return Err(ClientError::Usage(format!("{editor} failed with {status}"))),
        Err(error) => return Err(ClientError::Usage(format!("could not start {editor}: {error}"))),
    }
    Ok(())
}

/// Width of the column for names and arguments in `.help`.
const HELP_USAGE_COLUMN_WIDTH: usize = 45;

fn show_help(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    for command in COMMANDS {
        let mut usage = format!("{} {}", command.name, command.arguments);
        if usage.len() > HELP_USAGE_COLUMN_WIDTH {
            session.print(&usage)?;
            usage.clear();
        }
        session.print(&format!("{usage:HELP_USAGE_COLUMN_WIDTH$} {}", command.help))?;
    }
    Ok(())
}

fn exit_shell(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    // Scripts written for the `sqlite3` shell signal failure with `.exit 1`, so count a nonzero argument as an error.
    if !matches!(argument, "" | "0") {
        session.record_error();
    }
    session.should_exit = true;
    Ok(())
}

fn show_settings(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let settings = &session.settings;
    let lines = [
        ("blobarray", format_on_off(settings.blobarray)),
        ("changes", format_on_off(settings.changes)),
        ("consistency", settings.consistency),
        ("forcewrites", format_on_off(settings.forcewrites)),
        ("mode", settings.mode.name()),
        ("output", &session.output_name()),
        ("timer", format_on_off(settings.timer)),
    ];
    lines
        .iter()
        .try_for_each(|(name, value)| session.print(&format!("  {name}: {value}")))
}

fn configure_consistency(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    if argument.is_empty() {
        return session.print(session.settings.consistency);
    }
    let level = CONSISTENCY_LEVELS
        .iter()
        .find(|level| level.eq_ignore_ascii_case(argument));
    let invalid = || {
        ClientError::Usage(format!(
            "invalid consistency '{argument}'. Use one of {}",
            CONSISTENCY_LEVELS.join(", ")
        ))
    };
    session.settings.consistency = level.ok_or_else(invalid)?;
    Ok(())
}

fn configure_mode(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    if argument.is_empty() {
        return session.print(session.settings.mode.name());
    }
    let invalid = || {
        ClientError::Usage(format!(
            "invalid mode '{argument}'. Use one of {}",
            OUTPUT_MODE_NAMES.join(", ")
        ))
    };
    // In `sqlite3`, `tabs` is `list` with another separator. Unlike `tsv`, it neither quotes values nor prints a header.
    let is_tabs = argument.eq_ignore_ascii_case("tabs");
    session.settings.mode = OutputMode::parse(if is_tabs { "list" } else { argument }).ok_or_else(invalid)?;
    session.settings.is_mode_selected = true;
    session.settings.separators = Separators::default();
    session.settings.separators.column = is_tabs.then(|| "\t".to_owned());
    Ok(())
}

fn configure_output(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    if argument.is_empty() || argument == "stdout" {
        return session.redirect_output(None);
    }
    session.redirect_output(Some(&parse_path(argument, "a file")?))
}

fn configure_once(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    session.redirect_next_result(&parse_path(argument, "a file")?)
}

fn configure_headers(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let mut shows_headers = session.settings.shows_headers();
    configure_bool_setting(&mut shows_headers, argument)?;
    if !argument.is_empty() {
        session.settings.headers = Some(shows_headers);
    }
    Ok(())
}

fn configure_bail(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let mut stops_on_error = !session.continues_on_error;
    configure_bool_setting(&mut stops_on_error, argument)?;
    session.continues_on_error = !stops_on_error;
    Ok(())
}

fn configure_nullvalue(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let argument = require_argument(argument, "the text to show for NULL, e.g. NULL or ''")?;
    session.settings.null_text = Some(if argument.starts_with(['"', '\'']) {
        split_first_word(argument).0
    } else {
        argument.to_owned()
    });
    Ok(())
}

fn configure_timeout(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    if argument.is_empty() {
        return session.print(&format!("{}s", session.settings.timeout.as_secs_f64()));
    }
    let invalid = || ClientError::Usage(format!("invalid duration '{argument}'. Use a value such as 90s or 10m"));
    session.settings.timeout = parse_duration(argument).ok().ok_or_else(invalid)?;
    Ok(())
}

fn configure_timer(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    configure_bool_setting(&mut session.settings.timer, argument)
}

fn configure_changes(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    configure_bool_setting(&mut session.settings.changes, argument)
}

fn configure_blobarray(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    configure_bool_setting(&mut session.settings.blobarray, argument)
}

fn configure_forcewrites(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    configure_bool_setting(&mut session.settings.forcewrites, argument)
}

/// Prints the boolean `setting` if `argument` is empty. Otherwise, changes the setting to `on` or `off`.
fn configure_bool_setting(setting: &mut bool, argument: &str) -> Result<(), ClientError> {
    if argument.is_empty() {
        return print_and_flush(&format!("{}\n", format_on_off(*setting)));
    }
    *setting = parse_on_off(argument)?;
    Ok(())
}
