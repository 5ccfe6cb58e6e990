//! The SQL shell. It runs SQL and dot commands from a terminal, a pipe or the command line.
//!
//! ```text
//!  input or script ──┬─ .command ──► commands
//!                    └─ SQL ───────► transaction ──► statement ──► output
//! ```
//!
//! In a terminal, results are formatted for reading. See [`script`] for non-interactive use.

mod activity;
mod command_arguments;
pub mod commands;
mod doctor;
mod hints;
mod import;
mod input;
mod query;
mod schema;
mod script;
mod session;
mod sqlite3_commands;
mod statement;
mod transaction;
mod transaction_route;
mod transaction_state;
mod transfer;
mod web;

use std::io::{self, IsTerminal as _, Write};
use std::process::ExitCode;
use std::rc::Rc;
use std::time::Duration;

use clap::error::{ContextKind, ErrorKind};
use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use client::ClientSettings;
use common::secrets::hide_secrets;

use crate::arguments::{ConnectionArguments, UsageError, is_url, parse_duration};
use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout};
use crate::output::{OUTPUT_MODE_NAMES, OutputMode};
use crate::shell::script::LineReader;
use crate::shell::session::{InputSource, Session, print_and_flush};

pub use crate::shell::session::ProgramName;

#[cfg(test)]
mod tests;

/// Run SQL and dot commands on a Quorlite or rqlite cluster.
#[derive(Parser)]
#[command(name = "rqlite")]
pub struct ShellArguments {
    /// Run SQL or a dot command and exit; repeat the flag to run several commands in order; the shell exits with code 1
    /// at the first error.
    #[arg(short = 'e', long = "execute", value_name = "SQL", allow_hyphen_values = true)]
    statements: Vec<String>,
    /// Output format: auto, box, column, csv, insert, json, jsonl, line, list, markdown, quote, table or tsv.
    #[arg(short, long, value_parser = parse_mode, default_value_ifs([("csv", "true", "csv"), ("json", "true", "json")]))]
    mode: Option<OutputMode>,
    /// Same as --mode csv.
    #[arg(long)]
    csv: bool,
    /// Same as --mode json.
    #[arg(long)]
    json: bool,
    /// Continue a script after an error; the exit code is still 1.
    #[arg(long = "continue-on-error")]
    continues_on_error: bool,
    /// Timeout for an HTTP response, e.g. 10s or 2m (default: 30s for queries, no timeout for writes).
    #[arg(short = 't', long, value_name = "DURATION", value_parser = parse_duration)]
    http_timeout: Option<Duration>,
    /// Print the version.
    #[arg(short = 'v', long = "version")]
    is_version: bool,
    /// URL of the node, e.g. `https://db.example.com:4001`.
    #[arg(
        value_name = "URL",
        help = "URL of the node, e.g. https://db.example.com:4001; same as --host"
    )]
    positional: Vec<String>,
    #[command(flatten)]
    connection: ConnectionArguments,
}

impl ShellArguments {
    /// Parses `args` using the clap definition `command`, which must include the options of [`ShellArguments`]. As in
    /// rqlite's shell, a repeated option overrides the earlier value.
    fn parse_with_command(command: clap::Command, args: &[String]) -> Result<Self, clap::Error> {
        let program = command.get_name().to_owned();
        let matches = command
            .args_override_self(true)
            .try_get_matches_from([&program].into_iter().chain(args))?;
        Self::from_arg_matches(&matches)
    }

    /// Takes the node's URL from the positional arguments, and rejects any other argument. When the shell is invoked as
    /// `rqlite`, it ignores them instead.
    fn apply_positional(&mut self, name: ProgramName) -> Result<(), UsageError> {
        let arguments = std::mem::take(&mut self.positional);
        if name != ProgramName::Quorlite {
            return Ok(());
        }
        for (position, argument) in arguments.into_iter().enumerate() {
            let is_url = is_url(&argument);
            if position > 0 || !is_url {
                // A second URL is not quoted, because it may contain a password.
                let shown = if is_url { "URL" } else { &format!("{argument:?}") };
                return Err(UsageError(format!(
                    "unexpected argument {shown}; use -e to run a statement or dot command, or -H to set the host"
                )));
            }
            self.connection.set_url(argument)?;
        }
        Ok(())
    }

    fn client_settings(&self) -> Result<ClientSettings, UsageError> {
        let mut settings = self.connection.resolve()?;
        settings.timeout = self.http_timeout.unwrap_or(settings.timeout);
        Ok(settings)
    }
}

fn parse_mode(name: &str) -> Result<OutputMode, String> {
    OutputMode::parse(name).ok_or_else(|| format!("expected one of {}", OUTPUT_MODE_NAMES.join(", ")))
}

/// Runs the shell. `command` defines the command line, and `args` are the arguments after the program name.
pub fn main(name: ProgramName, command: clap::Command, args: &[String]) -> ExitCode {
    let problem = match ShellArguments::parse_with_command(command, args) {
        Err(help) if !help.use_stderr() => return exit_code(help.print().is_err()),
        Err(error) => format_usage_error(&error),
        Ok(options) if options.is_version => return exit_code(print_and_flush(&version_text()).is_err()),
        Ok(mut options) => match options.apply_positional(name).and_then(|()| options.client_settings()) {
            Ok(settings) => return run(name, &options, settings, args),
            Err(error) => error.0,
        },
    };
    let _ = writeln!(io::stderr(), "{} {}", name.error_prefix(), hide_secrets(&problem, args));
    exit_code(name == ProgramName::Quorlite)
}

/// Formats an error on one line. The text for an unknown option matches rqlite's shell.
fn format_usage_error(error: &clap::Error) -> String {
    if let (ErrorKind::UnknownArgument, Some(option)) = (error.kind(), error.get(ContextKind::InvalidArg)) {
        let option = option.to_string();
        let command = ShellArguments::command();
        let names = command.get_arguments().filter_map(clap::Arg::get_long);
        let hint = common::closest_match(option.trim_start_matches('-'), names);
        let hint = hint.map_or(String::new(), |name| format!(": did you mean --{name}?"));
        return format!("undefined option {option}{hint}");
    }
    let text = error.to_string();
    let message = text.trim_start_matches("error: ").split("\n\n").next();
    message.unwrap_or_default().replace("\n ", "")
}

fn run(name: ProgramName, options: &ShellArguments, settings: ClientSettings, args: &[String]) -> ExitCode {
    let source = match (options.statements.is_empty(), io::stdin().is_terminal(), name) {
        (true, true, _) => InputSource::Terminal,
        (true, false, ProgramName::Rqlite) => InputSource::LineMode,
        _ => InputSource::Script,
    };
    match run_session(name, source, options, settings).map_err(|error| hide_secrets(&error.to_string(), args)) {
        Ok(has_failed) => exit_code(has_failed),
        // For compatibility with rqlite's shell, print the error to stdout and exit with code 0.
        Err(error) if name == ProgramName::Rqlite && source != InputSource::Script => {
            let _ = writeln!(io::stdout(), "{} {error}", name.error_prefix());
            ExitCode::SUCCESS
        }
        Err(error) => {
            let _ = writeln!(io::stderr(), "{} {error}", name.error_prefix());
            ExitCode::FAILURE
        }
    }
}

/// Runs a shell session: the `-e` statements, or the input from stdin if there are none. Returns whether the exit code
/// should be 1.
fn run_session(
    name: ProgramName,
    source: InputSource,
    options: &ShellArguments,
    settings: ClientSettings,
) -> Result<bool, ClientError> {
    let client = Rc::new(ApiClient::new(settings)?);
    let has_statements = !options.statements.is_empty();
    let is_interactive = io::stdout().is_terminal()
        && (has_statements || (source == InputSource::Terminal && input::supports_line_editing()));
    if source != InputSource::Script {
        print_greeting(&client, name, is_interactive)?;
    }
    let mut session = Session::new(client, name, options.mode.clone(), is_interactive, source);
    session.continues_on_error = options.continues_on_error || source == InputSource::LineMode;
    session.has_http_timeout = options.http_timeout.is_some();
    session.is_single_command = options.statements.len() == 1;
    session.is_script_on_stdin = !has_statements && source != InputSource::Terminal;
    if source == InputSource::Terminal {
        session.cluster_name = session.client.fetch_cluster_name()?;
        session.client.discover_nodes();
        if has_unenforced_foreign_keys(&session.client) {
            session.print(UNENFORCED_FOREIGN_KEYS_WARNING)?;
        }
        if is_interactive {
            input::run_with_line_editor(&mut session)?
        } else {
            input::run_without_line_editor(&mut session)?
        }
        transaction::rollback_on_exit(&mut session);
        return Ok(false);
    }
    for text in &options.statements {
        if !session.should_stop_script(0) {
            commands::run(&mut session, text);
        }
    }
    if !has_statements && let Err(error) = script::run(&mut session, LineReader::stdin()?, commands::run_if_command) {
        session.report_error(&error);
    }
    transaction::discard_unfinished_transaction(&mut session);
    if source == InputSource::LineMode {
        session.print("bye~")?;
        // Scripts written for rqlite expect exit code 0 even after a statement fails. However, the exit code is 1 if
        // the script was aborted, stopped by `.bail`, or a transaction failed, because some statements then had no
        // effect.
        let has_bailed = session.error_count > 0 && !session.continues_on_error;
        return Ok(session.is_aborted || has_bailed || session.transaction.has_failed);
    }
    Ok(session.is_aborted || session.error_count > 0)
}

fn print_greeting(client: &ApiClient, name: ProgramName, is_interactive: bool) -> Result<(), ClientError> {
    let response = client.send(&OutgoingRequest::get("status"))?;
    let version = response.header("x-rqlite-version").unwrap_or("unknown").to_owned();
    drop(response);
    let shell = if is_interactive && name == ProgramName::Quorlite {
        "Welcome to the Quorlite shell."
    } else {
        "Welcome to the rqlite CLI."
    };
    let url = client.url();
    let text = format!("{shell}\nEnter \".help\" for usage hints.\nConnected to {url} running version {version}\n");
    print_and_flush(&text)
}

const UNENFORCED_FOREIGN_KEYS_WARNING: &str = "Warning: this database has foreign keys, but they are not enforced.
To enforce them in this session, enter: PRAGMA foreign_keys=ON;
To enforce them for all clients, run: quorlite settings set foreign_keys=on";

/// Returns whether the schema declares foreign keys although the cluster does not enforce them. Returns false if the
/// check fails, e.g. because the user may not read the schema.
fn has_unenforced_foreign_keys(client: &ApiClient) -> bool {
    let sql = "SELECT 1 FROM pragma_foreign_keys AS setting, sqlite_master AS t, pragma_foreign_key_list(t.name) \
               WHERE NOT setting.foreign_keys AND t.type = 'table' LIMIT 1";
    query::query_rows(client, sql, RequestTimeout::Short, None).is_ok_and(|rows| !rows.is_empty())
}

fn version_text() -> String {
    let commit = option_env!("QUORLITE_COMMIT").unwrap_or("unknown");
    let time = option_env!("QUORLITE_BUILD_TIME").unwrap_or("unknown");
    format!(
        "Version v{}, commit {commit}, built on {time}\n",
        env!("CARGO_PKG_VERSION")
    )
}

fn exit_code(has_failed: bool) -> ExitCode {
    if has_failed {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    }
}

/// Returns the part of the man page that follows the options: the dot commands and the environment variables.
pub fn manual_text() -> String {
    let commands = commands::COMMANDS.iter();
    let commands = commands.map(|command| format!("{} {}: {}\n\n", command.name, command.arguments, command.help));
    format!("Dot commands:\n\n{}{ENVIRONMENT_HELP}", commands.collect::<String>())
}

const ENVIRONMENT_HELP: &str = "Environment variables:\n
QUORLITE_URL, RQLITE_HOST: URL or HOST[:PORT] of the node, unless set by a flag\n
QUORLITE_CA_CERT: path to the CA certificate, unless set by a flag\n
QUORLITE_USER, QUORLITE_PASSWORD, QUORLITE_TOKEN: default user name and password, or API token\n
RQLITE_HISTFILESIZE: number of entries to keep in ~/.rqlite_history (default 100); 0 disables the file\n
HTTP_PROXY, HTTPS_PROXY, NO_PROXY: proxy settings\n
PAGER, EDITOR: pager for long results, and editor for .edit";
