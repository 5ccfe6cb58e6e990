//! The SQL shell. It runs SQL and dot commands from a terminal, a pipe or the command line.
//!
//! ```text
//!  input or script ──┬─ .command ──► commands
//!                    └─ SQL ───────► transaction ──► statement ──► output
//! ```
//!
//! In a terminal, results are formatted for reading. See [`script`] for non-interactive use.

mod command_arguments;
pub mod commands;
mod doctor;
mod import;
mod input;
mod query;
mod schema;
mod script;
mod session;
mod statement;
mod temp_tables;
mod transaction;
mod transaction_state;
mod transfer;

use std::io::{self, IsTerminal as _, Write};
use std::process::ExitCode;
use std::rc::Rc;

use crate::Error;
use crate::arguments::{CliArgs, CliFlag, format_help};
use crate::client::options::{
    ALTERNATIVES_FLAG, CA_CERT_FLAG, CLIENT_CERT_FLAG, CLIENT_KEY_FLAG, HOST_FLAG, INSECURE_FLAG, PASSWORD_FILE_FLAG,
    PORT_FLAG, PREFIX_FLAG, SCHEME_FLAG, USER_FLAG, flag, parse_client_settings, parse_endpoints,
};
use crate::client::{ApiClient, ClientError, OutgoingRequest};
use crate::output::{OUTPUT_MODE_NAMES, OutputMode};
use crate::shell::script::LineReader;
use crate::shell::session::{InputSource, Session, print_and_flush};

pub use crate::shell::session::ProgramName;

#[cfg(test)]
mod tests;

/// Runs the shell with the given command-line arguments.
pub fn main(name: ProgramName, args: &[String]) -> ExitCode {
    let options = match Options::parse(args) {
        Ok(options) => options,
        Err(error) => {
            let _ = writeln!(io::stderr(), "ERR! {error}");
            return exit_code(name == ProgramName::Quorlite);
        }
    };
    let result = if options.is_help {
        print_and_flush(&usage_text())
    } else if options.is_version {
        print_and_flush(&version_text())
    } else if let (ProgramName::Quorlite, Some(arg)) = (name, options.positional.first()) {
        let _ = writeln!(
            io::stderr(),
            "ERR! unexpected argument {arg:?}; use -e to run a statement or dot command, or -H to set the host"
        );
        return ExitCode::FAILURE;
    } else {
        return run(name, options);
    };
    exit_code(result.is_err())
}

fn run(name: ProgramName, options: Options) -> ExitCode {
    let source = match (options.statements.is_empty(), io::stdin().is_terminal(), name) {
        (true, true, _) => InputSource::Terminal,
        (true, false, ProgramName::Rqlite) => InputSource::LineMode,
        _ => InputSource::Script,
    };
    match run_session(name, source, options) {
        Ok(has_failed) => exit_code(has_failed),
        // For compatibility with rqlite's shell, print the error to stdout and exit with code 0.
        Err(error) if name == ProgramName::Rqlite && source != InputSource::Script => {
            let _ = writeln!(io::stdout(), "ERR! {error}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            let _ = writeln!(io::stderr(), "ERR! {error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a shell session: the `-e` statements, or the input from stdin if there are none. Returns whether the exit code
/// should be 1.
fn run_session(name: ProgramName, source: InputSource, options: Options) -> Result<bool, ClientError> {
    let client = Rc::new(ApiClient::new(options.client)?);
    let has_statements = !options.statements.is_empty();
    let is_interactive = io::stdout().is_terminal()
        && (has_statements || (source == InputSource::Terminal && input::supports_line_editing()));
    if source != InputSource::Script {
        print_greeting(&client, name, is_interactive)?;
    }
    let mut session = Session::new(client, name, options.mode, is_interactive, source);
    session.continues_on_error = options.continues_on_error || source == InputSource::LineMode;
    session.has_http_timeout = options.has_http_timeout;
    session.is_single_command = options.statements.len() == 1;
    if source == InputSource::Terminal {
        session.client.discover_nodes();
        match is_interactive {
            true => input::run_with_line_editor(&mut session)?,
            false => input::run_without_line_editor(&mut session)?,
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
        // the script was aborted or a transaction failed, because some statements then had no effect.
        return Ok(session.is_aborted || session.transaction.has_failed);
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

/// All flags of the shell, for parsing, help, the man page and completion.
pub const SHELL_FLAGS: &[CliFlag] = &[
    flag("help", Some('h'), None, "show this help"),
    ALTERNATIVES_FLAG,
    SCHEME_FLAG,
    HOST_FLAG,
    PORT_FLAG,
    PREFIX_FLAG,
    INSECURE_FLAG,
    CA_CERT_FLAG,
    CLIENT_CERT_FLAG,
    CLIENT_KEY_FLAG,
    USER_FLAG,
    PASSWORD_FILE_FLAG,
    flag("version", Some('v'), None, "show the version"),
    flag(
        "http-timeout",
        Some('t'),
        Some("DURATION"),
        "timeout for an HTTP response, e.g. 10s or 2m (default: 30s; none for a write)",
    ),
    flag(
        "execute",
        Some('e'),
        Some("SQL"),
        "run SQL or a dot command and exit; repeat the flag to run several commands in order; the shell exits with \
         code 1 at the first error",
    ),
    flag(
        "mode",
        Some('m'),
        Some("MODE"),
        "output format: auto, box, column, csv, insert, json, jsonl, line, markdown, quote or tsv",
    ),
    flag("csv", None, None, "same as --mode csv"),
    flag("json", None, None, "same as --mode json"),
    flag(
        "continue-on-error",
        None,
        None,
        "continue a script after an error; the exit code is still 1",
    ),
];

/// Options of the shell, from the command line and the environment.
struct Options {
    is_help: bool,
    is_version: bool,
    /// Whether a script continues after an error (`--continue-on-error`).
    continues_on_error: bool,
    has_http_timeout: bool,
    client: client::ClientSettings,
    /// The output mode, if a flag sets one.
    mode: Option<OutputMode>,
    /// The statements and dot commands given with `-e`. If there are any, the shell runs them instead of reading stdin.
    statements: Vec<String>,
    positional: Vec<String>,
}

impl Options {
    /// Parses the command-line arguments and `RQLITE_HOST`.
    fn parse(args: &[String]) -> Result<Options, Error> {
        Options::parse_with_rqlite_host(args, std::env::var("RQLITE_HOST").ok().as_deref())
    }

    /// Like [`Options::parse`], but takes the value of `RQLITE_HOST` as a parameter, so that tests can set it.
    fn parse_with_rqlite_host(args: &[String], rqlite_host: Option<&str>) -> Result<Options, Error> {
        let arguments = CliArgs::parse(SHELL_FLAGS, args)?;
        Ok(Options {
            is_help: arguments.is_set("help"),
            is_version: arguments.is_set("version"),
            continues_on_error: arguments.is_set("continue-on-error"),
            has_http_timeout: arguments.value("http-timeout").is_some(),
            client: parse_client_settings(&arguments, parse_endpoints(&arguments, rqlite_host)?)?,
            mode: parse_mode(&arguments)?,
            statements: arguments.values_of("execute").to_vec(),
            positional: arguments.positional,
        })
    }
}

/// Returns the text of `--help`.
fn usage_text() -> String {
    format!(
        "usage: quorlite [options]              run SQL and dot commands in a shell\n       \
         quorlite bench --help           generate load and report throughput and latency\n       \
         quorlite migrate --help         apply schema migrations\n       \
         quorlite proxy --help           forward requests to the cluster with automatic failover\n       \
         quorlite rolling-restart --help restart all nodes, one at a time, without downtime\n       \
         quorlite run --help             run a SQLite application with automatic failover (experimental)\n       \
         quorlite settings --help        show or change the cluster settings\n       \
         quorlite generate man | bash | zsh | fish\n\n\
         {}",
        format_help(SHELL_FLAGS)
    )
}

fn parse_mode(arguments: &CliArgs) -> Result<Option<OutputMode>, Error> {
    let name = match arguments.value("mode") {
        Some(name) => name,
        None if arguments.is_set("csv") => "csv",
        None if arguments.is_set("json") => "json",
        None => return Ok(None),
    };
    let unknown = || {
        Error::Usage(format!(
            "--mode: invalid mode {name:?}; expected one of {}",
            OUTPUT_MODE_NAMES.join(", ")
        ))
    };
    OutputMode::parse(name).map(Some).ok_or_else(unknown)
}
