//! The SQL shell. It runs SQL and dot commands from a terminal, a pipe or the command line.
//!
//! ```text
//!  Options ──► ApiClient ──► greeting ──► input ──► Session ──┬─ .command ──► commands
//!                                                             └─ SQL ───────► transaction ──► statement ──► output
//! ```
//!
//! In a terminal, results are formatted for reading. See [`script`] for non-interactive use.

pub mod commands;
mod doctor;
mod import;
mod input;
mod script;
mod statement;
mod temp_tables;
mod transaction;
mod transfer;

use std::fs::File;
use std::io::{self, BufWriter, IsTerminal as _, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::rc::Rc;
use std::time::Duration;

use crate::arguments::{CliArgs, CliFlag, format_help};
use crate::client::options::{
    ALTERNATIVES_FLAG, CA_CERT_FLAG, CLIENT_CERT_FLAG, CLIENT_KEY_FLAG, HOST_FLAG, INSECURE_FLAG, PASSWORD_FILE_FLAG,
    PORT_FLAG, PREFIX_FLAG, SCHEME_FLAG, USER_FLAG, flag, parse_client_settings, parse_endpoints,
};
use crate::client::{ApiClient, ClientError, OutgoingRequest};
use crate::output::table::{RED, colorize};
use crate::output::{OUTPUT_MODE_NAMES, OutputMode, Pager, TerminalSize};
use crate::results::{CellValue, ResultSummary};
use crate::shell::input::SchemaCache;
use crate::shell::script::{LineReader, Location};
use crate::shell::statement::{RequestOutcome, StatementBatch};
use crate::shell::transaction::ShellTransaction;
use crate::{Error, syntax};

#[cfg(test)]
mod tests;

/// The name that the program was invoked as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgramName {
    /// Invoked as `quorlite`, or under any other name except `rqlite`.
    Quorlite,
    /// Invoked as `rqlite`, which enables compatibility with rqlite's shell.
    Rqlite,
}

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
            session.run(text);
        }
    }
    if !has_statements && let Err(error) = script::run(&mut session, LineReader::stdin()?) {
        session.report_error(&error);
    }
    transaction::discard_unfinished_transaction(&mut session);
    if source == InputSource::LineMode {
        session.print("bye~")?;
        // Scripts written for rqlite expect exit code 0 even after a statement fails. However, the exit code is 1 if
        // the script was aborted or a transaction failed, because some statements then had no effect.
        return Ok(session.is_aborted || session.transaction.has_failed());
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

fn print_and_flush(text: &str) -> Result<(), ClientError> {
    let mut out = io::stdout();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(ClientError::Output)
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

/// Read consistency levels.
pub const CONSISTENCY_LEVELS: &[&str] = &["none", "weak", "linearizable", "strong"];

/// Settings that dot commands change.
pub struct ShellSettings {
    /// Output format.
    pub mode: OutputMode,
    /// The read consistency level, which is one of [`CONSISTENCY_LEVELS`].
    pub consistency: &'static str,
    /// Whether to show how long statements take.
    pub timer: bool,
    /// The limit on the execution time of a request; zero selects the server's default.
    pub timeout: Duration,
    /// Whether to show the rowid of the last inserted row after each write.
    pub changes: bool,
    /// Whether to show BLOBs as arrays of numbers.
    pub blobarray: bool,
    /// Whether to send all statements, including queries, to `/db/execute`.
    pub forcewrites: bool,
}

/// The destination of results.
enum Output {
    Stdout,
    File(PathBuf, BufWriter<File>),
}

/// Where the shell reads statements from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InputSource {
    /// A user types the statements in a terminal.
    Terminal,
    /// "Line mode": input that is piped to the shell when the shell is invoked as `rqlite`. For compatibility with
    /// rqlite's shell, each line is one statement, and the output format matches rqlite's.
    LineMode,
    /// Input that is piped to `quorlite`, or statements from `-e`. Results go to stdout, and errors go to stderr.
    Script,
}

/// A shell session. It runs each line of input, and keeps the state between lines.
pub struct Session {
    /// Client for the cluster.
    pub client: Rc<ApiClient>,
    name: ProgramName,
    /// Settings that dot commands change.
    pub settings: ShellSettings,
    /// Whether results are displayed on a terminal. If so, they are formatted for reading, and Ctrl-C cancels the
    /// current statement.
    pub is_interactive: bool,
    /// Where statements come from.
    pub source: InputSource,
    /// Table and column names for completion and suggestions.
    pub schema: Rc<SchemaCache>,
    /// State of the current transaction.
    pub transaction: ShellTransaction,
    /// Whether the whole input is a single `-e` argument.
    is_single_command: bool,
    /// Whether the user set `--http-timeout`. Otherwise, the shell waits for as long as the server lets a write run.
    has_http_timeout: bool,
    /// Whether `.read` is running a file.
    pub is_reading_file: bool,
    /// Whether an earlier request showed that the user has permission to query but not to write. Queries are then sent
    /// directly to `/db/query`.
    is_read_only_user: bool,
    /// The most recently run SQL.
    pub last_sql: String,
    /// Text that the next prompt starts with, so that the user can review and submit it. Set by `.edit`.
    pub draft: Option<String>,
    /// Whether the session ends after the current line.
    pub should_exit: bool,
    /// Whether long results go through a pager.
    pub uses_pager: bool,
    output: Output,
    /// The position of the current statement, if it comes from a script.
    location: Option<Location>,
    /// Whether a script continues after an error.
    continues_on_error: bool,
    /// Whether the script hit a fatal error, such as unreadable input. A fatal error stops the script even if
    /// `continues_on_error` is set.
    is_aborted: bool,
    error_count: usize,
}

impl Session {
    /// Creates a session. `mode` defaults to `auto` in interactive sessions and to `column` otherwise.
    pub fn new(
        client: Rc<ApiClient>,
        name: ProgramName,
        mode: Option<OutputMode>,
        is_interactive: bool,
        source: InputSource,
    ) -> Session {
        let default_mode = if is_interactive {
            OutputMode::Auto
        } else {
            OutputMode::Column
        };
        Session {
            schema: Rc::new(SchemaCache::new(Rc::clone(&client))),
            client,
            name,
            settings: ShellSettings {
                mode: mode.unwrap_or(default_mode),
                consistency: "weak",
                timer: false,
                timeout: Duration::ZERO,
                changes: false,
                blobarray: false,
                forcewrites: false,
            },
            is_interactive,
            source,
            transaction: ShellTransaction::new(),
            is_single_command: false,
            has_http_timeout: false,
            is_reading_file: false,
            is_read_only_user: false,
            last_sql: String::new(),
            draft: None,
            should_exit: false,
            uses_pager: true,
            output: Output::Stdout,
            location: None,
            continues_on_error: false,
            is_aborted: false,
            error_count: 0,
        }
    }

    /// Runs a dot command or SQL, and reports any error.
    pub fn run(&mut self, text: &str) {
        let text = text.trim();
        if text.is_empty() {
            return;
        }
        if self.is_interactive {
            self.client.catch_interrupts();
        }
        if self.source == InputSource::Terminal {
            self.client.discover_nodes();
        }
        let is_line_mode = self.source == InputSource::LineMode;
        let line = if is_line_mode {
            text
        } else {
            commands::strip_semicolon(text)
        };
        let result = match commands::find_command(line) {
            Some((command, argument)) => {
                let allowed = self.transaction.check_command_allowed(command.name);
                allowed.and_then(|()| (command.run)(self, argument))
            }
            None if !is_line_mode && commands::is_command(text) => Err(commands::unknown_command_error(text)),
            None => self.run_sql(text),
        };
        if let Err(error) = result {
            self.report_error(&error);
        }
    }

    /// Runs SQL that the user entered.
    ///
    /// # Errors
    ///
    /// Fails if the request as a whole fails. An error in an individual statement is printed as that statement's result
    /// instead.
    pub fn run_sql(&mut self, text: &str) -> Result<(), ClientError> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(());
        }
        text.clone_into(&mut self.last_sql);
        transaction::run(self, text)
    }

    /// Sends `batch` as one request and prints its results.
    ///
    /// # Errors
    ///
    /// Fails if the request as a whole fails. An error in an individual statement is printed as that statement's result
    /// instead.
    pub fn send_batch(&mut self, batch: &StatementBatch<'_>) -> Result<RequestOutcome, ClientError> {
        if batch.texts.iter().any(|text| syntax::changes_schema(text)) {
            self.schema.invalidate();
        }
        let is_read = !self.settings.forcewrites
            && batch
                .texts
                .iter()
                .all(|text| syntax::looks_like_query(text) || syntax::is_control(text));
        let path = match self.settings.forcewrites {
            true => "db/execute",
            false if is_read && self.is_read_only_user => "db/query",
            false => "db/request",
        };
        let result = statement::send_and_print(self, path, batch);
        // A read-only user is not authorized to use `/db/request`, even for queries, so retry the query with
        // `/db/query`.
        if is_read && !self.is_read_only_user && matches!(result, Err(ClientError::Unauthorized)) {
            let result = statement::send_and_print(self, "db/query", batch);
            self.is_read_only_user = result.is_ok();
            return result;
        }
        // If a write received no response, its outcome is unknown. The exception is a write inside an interactive
        // transaction, because the shell then rolls the transaction back.
        let is_outcome_unknown = self.transaction.token().is_none()
            && matches!(
                result,
                Err(ClientError::Interrupted | ClientError::ConnectionLost(_) | ClientError::Timeout(_))
            );
        if is_outcome_unknown && !is_read {
            self.print_error(
                "The statement may still have taken effect. Check the data before you retry the statement.",
            )?;
        }
        result
    }

    /// Returns the URL parameters that are common to the user's SQL requests: the read consistency level and, if the
    /// shell was invoked as `quorlite`, `stored_dates`.
    pub fn query_parameters(&self) -> String {
        let mut parameters = format!("level={}", self.settings.consistency);
        if self.name == ProgramName::Quorlite {
            // By default, the API reformats DATE and DATETIME values as rqlite does. Request the stored values instead.
            parameters.push_str("&stored_dates");
        }
        parameters
    }

    /// Returns whether the current script must stop. `errors_before` is the session's error count when that script
    /// started.
    fn should_stop_script(&self, errors_before: usize) -> bool {
        self.should_exit || self.is_aborted || (self.error_count > errors_before && !self.continues_on_error)
    }

    /// Increments the session's error count without printing anything. The caller is responsible for printing any error
    /// message.
    pub fn record_error(&mut self) {
        self.error_count += 1;
    }

    /// Prints a message to stdout, even if results are redirected to a file.
    pub fn print(&self, text: &str) -> Result<(), ClientError> {
        writeln!(io::stdout(), "{text}").map_err(ClientError::Output)
    }

    /// Prints an error or a notice, prefixed with the current script position if there is one. With
    /// [`InputSource::Script`], the text goes to stderr, because another program may be parsing stdout. Otherwise, it
    /// goes to stdout.
    pub fn print_error(&self, text: &str) -> Result<(), ClientError> {
        let text = match &self.location {
            Some(location) => &format!("{location}: {text}"),
            None => text,
        };
        if self.source == InputSource::Script {
            return writeln!(io::stderr(), "{text}").map_err(ClientError::Output);
        }
        self.print(text)
    }

    /// Returns the name of the current output, for display.
    pub fn output_name(&self) -> String {
        match &self.output {
            Output::Stdout => "stdout".to_owned(),
            Output::File(path, _) => path.display().to_string(),
        }
    }

    /// Redirects results to a file, truncating it, or back to stdout if `path` is `None`.
    pub fn redirect_output(&mut self, path: Option<&str>) -> Result<(), ClientError> {
        self.output = match path {
            None => Output::Stdout,
            Some(path) => Output::File(
                path.into(),
                BufWriter::new(File::create(path).map_err(ClientError::file(path))?),
            ),
        };
        Ok(())
    }

    /// Returns the terminal size, or `None` if results are not displayed interactively.
    pub fn terminal_size(&self) -> Option<TerminalSize> {
        if !self.is_interactive || matches!(self.output, Output::File(..)) {
            return None;
        }
        let size = rustix::termios::tcgetwinsize(io::stdout()).ok();
        let size = size.filter(|size| size.ws_col > 0 && size.ws_row > 0);
        Some(TerminalSize {
            width: size.map_or(80, |size| size.ws_col.into()),
            height: size.map_or(24, |size| size.ws_row.into()),
        })
    }

    /// Returns a writer for results. In an interactive session, output that is longer than the screen goes through a
    /// pager, unless `uses_pager` is false or results are redirected to a file.
    pub fn result_writer(&mut self) -> Box<dyn Write + '_> {
        let screen = self.terminal_size().filter(|_| self.uses_pager);
        match (&mut self.output, screen) {
            (Output::File(_, file), _) => Box::new(file),
            (Output::Stdout, Some(screen)) => Box::new(Pager::new(screen.height)),
            (Output::Stdout, None) => Box::new(BufWriter::new(io::stdout())),
        }
    }

    /// Prints a table that the shell generated, in the current output mode.
    pub fn print_table(&mut self, columns: &[&str], rows: &[Vec<String>]) -> Result<(), ClientError> {
        let summary = ResultSummary {
            is_table: true,
            columns: columns.iter().map(|name| (*name).to_owned()).collect(),
            ..ResultSummary::default()
        };
        let mut renderer = self.settings.mode.create_renderer(self.terminal_size());
        let mut out = self.result_writer();
        renderer.begin_table(&summary, &mut out).map_err(ClientError::Output)?;
        for row in rows {
            let cells: Vec<CellValue<'_>> = row.iter().map(|text| CellValue::Text(text.into())).collect();
            renderer.write_row(&cells, &mut out).map_err(ClientError::Output)?;
        }
        renderer
            .end_table(&mut out)
            .and_then(|()| out.flush())
            .map_err(ClientError::Output)
    }

    /// Prints `error` and increments the session's error count. If a script's transaction is in progress, also
    /// fails that transaction, so that it cannot commit. A broken output pipe is not reported as an error, but it
    /// ends a non-interactive session.
    pub fn report_error(&mut self, error: &ClientError) {
        if let ClientError::Output(io_error) = error
            && io_error.kind() == io::ErrorKind::BrokenPipe
        {
            // The user quit the pager, or the program that reads our output exited.
            self.should_exit = !self.is_interactive;
            return;
        }
        self.error_count += 1;
        transaction::fail_script_transaction(self, &error.to_string());
        let prefix = if self.is_interactive {
            colorize("ERR!", RED)
        } else {
            "ERR!".to_owned()
        };
        self.should_exit |= self.print_error(&format!("{prefix} {error}")).is_err();
    }
}
