//! The state of a running shell: its settings, its transaction, where its output goes, and the errors so far.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use crate::client::{ApiClient, ClientError};
use crate::output::OutputMode;
use crate::output::display::DisplayOptions;
use crate::output::pager::Pager;
use crate::output::renderer::{Separators, TerminalSize};
use crate::output::text::{RED, colorize};
use crate::results::{CellValue, ResultSummary};
use crate::shell::schema::SchemaCache;
use crate::shell::transaction_state::{Location, ShellTransaction};

/// The name that the program was invoked as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgramName {
    /// Invoked as `quorlite`, or under any other name except `rqlite`.
    Quorlite,
    /// Invoked as `rqlite`, which enables compatibility with rqlite's shell.
    Rqlite,
}

impl ProgramName {
    /// Returns the prefix of an error that is not the result of a statement. rqlite's shell uses a separate prefix for
    /// these errors, and scripts match on it.
    pub fn error_prefix(self) -> &'static str {
        match self {
            ProgramName::Quorlite => "Error:",
            ProgramName::Rqlite => "ERR!",
        }
    }
}

/// Read consistency levels.
pub const CONSISTENCY_LEVELS: &[&str] = &["none", "weak", "linearizable", "strong"];

/// Settings that dot commands change.
pub struct ShellSettings {
    /// Output format.
    pub mode: OutputMode,
    /// Whether the user has selected `mode`.
    pub is_mode_selected: bool,
    /// The separators for CSV, TSV, `list` and `quote`. Selecting a mode resets them.
    pub separators: Separators,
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
    /// Whether tables, CSV, TSV and lists start with the column names, or `None` for the default of the output mode.
    pub headers: Option<bool>,
    /// The text to show for NULL, or `None` for the default of the output mode.
    pub null_text: Option<String>,
}

impl ShellSettings {
    /// Returns whether results start with the column names. As in `sqlite3`, lists do not by default.
    pub fn shows_headers(&self) -> bool {
        self.headers.unwrap_or(self.mode != OutputMode::List)
    }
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

/// A shell session. It keeps the state between lines of input.
pub struct Session {
    /// Client for the cluster.
    pub client: Rc<ApiClient>,
    /// The cluster's name, for the prompt.
    pub cluster_name: Option<String>,
    /// The name that the program was invoked as.
    pub name: ProgramName,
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
    pub is_single_command: bool,
    /// Whether the user set `--http-timeout`. If not, the shell applies no client-side timeout to writes, and relies on
    /// the server's timeout.
    pub has_http_timeout: bool,
    /// Whether the statements come from a pipe or a file on standard input.
    pub is_script_on_stdin: bool,
    /// Whether `.read` is running a file.
    pub is_reading_file: bool,
    /// Whether an earlier request showed that the user has permission to query but not to write. Queries are then sent
    /// directly to `/db/query`.
    pub is_read_only_user: bool,
    /// Whether the server has responded to a write of this session.
    pub has_completed_write: bool,
    /// The most recently run SQL.
    pub last_sql: String,
    /// Text that the next prompt starts with, so that the user can review and submit it. Set by `.edit`.
    pub draft: Option<String>,
    /// Whether the session ends after the current line.
    pub should_exit: bool,
    /// Whether long results go through a pager.
    pub uses_pager: bool,
    output: Output,
    /// The file that receives the next result in place of `output`. Set by `.once`.
    next_output: Option<File>,
    /// The position of the current statement, if it comes from a script.
    pub location: Option<Location>,
    /// Whether a script continues after an error.
    pub continues_on_error: bool,
    /// Whether the script hit a fatal error, such as unreadable input. A fatal error stops the script even if
    /// `continues_on_error` is set.
    pub is_aborted: bool,
    /// Number of errors since the shell started.
    pub error_count: usize,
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
            cluster_name: None,
            name,
            settings: ShellSettings {
                is_mode_selected: mode.is_some(),
                mode: mode.unwrap_or(default_mode),
                separators: Separators::default(),
                consistency: "weak",
                timer: false,
                timeout: Duration::ZERO,
                changes: false,
                blobarray: false,
                forcewrites: false,
                headers: None,
                null_text: None,
            },
            is_interactive,
            source,
            transaction: ShellTransaction::new(),
            is_single_command: false,
            has_http_timeout: false,
            is_script_on_stdin: false,
            is_reading_file: false,
            is_read_only_user: false,
            has_completed_write: false,
            last_sql: String::new(),
            draft: None,
            should_exit: false,
            uses_pager: true,
            output: Output::Stdout,
            next_output: None,
            location: None,
            continues_on_error: false,
            is_aborted: false,
            error_count: 0,
        }
    }

    /// Returns the URL parameters that are common to the user's SQL requests: the read consistency level and, if the
    /// shell was invoked as `quorlite`, the parameters that make the server return values as they are stored.
    pub fn query_parameters(&self) -> String {
        let mut parameters = format!("level={}", self.settings.consistency);
        if self.name == ProgramName::Quorlite {
            // An rqlite server ignores `stored_values`, but supports `blob_array`.
            parameters.push_str("&stored_values&blob_array");
        }
        parameters
    }

    /// Returns whether values are printed exactly as they are stored, which is the case in machine-readable output
    /// modes. When the shell is invoked as `rqlite`, CSV and JSON keep rqlite's format instead.
    pub fn preserves_values(&self) -> bool {
        self.settings.mode.writes_sql() || self.settings.mode.is_importable() && self.name == ProgramName::Quorlite
    }

    /// Returns how values are displayed in the current output mode.
    pub fn display_options(&self) -> DisplayOptions {
        let mode = &self.settings.mode;
        let has_null_syntax = mode.writes_sql() || matches!(mode, OutputMode::Json | OutputMode::Jsonl);
        DisplayOptions {
            hides_header: !self.settings.shows_headers(),
            separators: self.settings.separators.clone(),
            null_text: if has_null_syntax {
                None
            } else {
                self.settings.null_text.clone()
            },
            has_blob_literals: self.name == ProgramName::Quorlite
                && !self.settings.blobarray
                && !self.preserves_values(),
        }
    }

    /// Returns whether the user has typed the current statement, as opposed to running it from a script.
    pub fn is_typed(&self) -> bool {
        self.source == InputSource::Terminal && !self.is_reading_file
    }

    /// Fails if `path` is the standard input that the script comes from. The shell has already buffered an unknown part
    /// of that input, so a command would receive only the rest.
    pub fn check_input_is_not_script(&self, path: &str) -> Result<(), ClientError> {
        if self.is_script_on_stdin
            && let (Ok(input), Ok(stdin)) = (rustix::fs::stat(path), rustix::fs::fstat(io::stdin()))
            && (input.st_dev, input.st_ino) == (stdin.st_dev, stdin.st_ino)
        {
            return Err(ClientError::Usage(format!(
                "cannot read data from {path}, because the script is read from it; pass the command with -e instead"
            )));
        }
        Ok(())
    }

    /// Returns whether the current script must stop. `errors_before` is the session's error count when that script
    /// started.
    pub fn should_stop_script(&self, errors_before: usize) -> bool {
        self.should_exit || self.is_aborted || (self.error_count > errors_before && !self.continues_on_error)
    }

    /// Increments the session's error count without printing anything. The caller is responsible for printing any error
    /// message.
    pub fn record_error(&mut self) {
        self.error_count += 1;
    }

    /// Stops a script if `sqlite_code` means that the server rejected a commit because of a TEMP table. The script stops
    /// even if it ignores errors, because its next statement may drop the table that the TEMP table was a copy of.
    pub fn stop_if_temp_table_is_lost(&mut self, sqlite_code: &str) {
        self.is_aborted |= sqlite_code == "SQLITE_MISUSE" && self.source != InputSource::Terminal;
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

    /// Redirects only the next result to a file, truncating it.
    pub fn redirect_next_result(&mut self, path: &str) -> Result<(), ClientError> {
        self.next_output = Some(File::create(path).map_err(ClientError::file(path))?);
        Ok(())
    }

    /// Returns the terminal size, or `None` if results are not displayed interactively.
    pub fn terminal_size(&self) -> Option<TerminalSize> {
        if !self.is_interactive || self.next_output.is_some() || matches!(self.output, Output::File(..)) {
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
        if let Some(file) = self.next_output.take() {
            return Box::new(BufWriter::new(file));
        }
        let screen = if self.uses_pager { self.terminal_size() } else { None };
        match (&mut self.output, screen) {
            (Output::File(_, file), _) => Box::new(file),
            (Output::Stdout, Some(screen)) => Box::new(Pager::new(screen.height)),
            (Output::Stdout, None) => Box::new(BufWriter::new(io::stdout())),
        }
    }

    /// Writes `text` to the destination of results: stdout, or the file that `.output` selected.
    pub fn write_output(&mut self, text: &str) -> Result<(), ClientError> {
        let mut out = self.result_writer();
        out.write_all(text.as_bytes())
            .and_then(|()| out.flush())
            .map_err(ClientError::Output)
    }

    /// Prints a table that the shell generated, in the current output mode.
    pub fn print_table(&mut self, columns: &[&str], rows: &[Vec<String>]) -> Result<(), ClientError> {
        let rows = rows
            .iter()
            .map(|row| row.iter().map(|text| CellValue::Text(text.into())).collect());
        self.print_cells(columns, rows)
    }

    /// Like [`Self::print_table`], for a table that also contains numbers.
    pub fn print_cells<'c>(
        &mut self,
        columns: &[&str],
        rows: impl Iterator<Item = Vec<CellValue<'c>>>,
    ) -> Result<(), ClientError> {
        let summary = ResultSummary {
            is_table: true,
            columns: columns.iter().map(|name| (*name).to_owned()).collect(),
            ..ResultSummary::default()
        };
        let renderer = self.settings.mode.create_renderer(self.terminal_size());
        let mut renderer = self.display_options().apply(renderer);
        let mut out = self.result_writer();
        renderer.begin_table(&summary, &mut out).map_err(ClientError::Output)?;
        for cells in rows {
            renderer.write_row(&cells, &mut out).map_err(ClientError::Output)?;
        }
        renderer
            .end_table(&mut out)
            .and_then(|()| out.flush())
            .map_err(ClientError::Output)
    }

    /// Reports a failed statement. In line mode, the script continues after an error from the server, but is aborted if
    /// this shell rejected the statement without sending it. The reason is that rqlite's shell would have run that
    /// statement, so the rest of the script may depend on it.
    pub fn report_statement_error(&mut self, error: &ClientError) {
        self.report_error(error);
        if self.source == InputSource::LineMode && matches!(error, ClientError::Usage(_)) {
            self.is_aborted = true;
        }
    }

    /// Returns the `outcome` of a write, after a warning if the write has failed but may have taken effect. `operation`
    /// is a noun such as "statement".
    pub fn warn_if_outcome_is_unknown<T>(
        &self,
        operation: &str,
        outcome: Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        if outcome.as_ref().is_err_and(ClientError::is_outcome_unknown) {
            self.print_error(&format!(
                "The {operation} may still have taken effect. Check the data before you retry the {operation}."
            ))?;
        }
        outcome
    }

    /// Reports the error in `outcome`, if any, with [`Self::report_statement_error`]. Ctrl-C and output errors are
    /// returned instead, because they end the input.
    pub fn report_unless_fatal(&mut self, outcome: Result<(), ClientError>) -> Result<(), ClientError> {
        match outcome {
            Err(error @ (ClientError::Interrupted | ClientError::Output(_))) => return Err(error),
            Err(error) => self.report_statement_error(&error),
            Ok(()) => {}
        }
        Ok(())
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
        self.transaction
            .fail_script_transaction(&self.client, &error.to_string());
        let prefix = if self.is_interactive {
            colorize(self.name.error_prefix(), RED)
        } else {
            self.name.error_prefix().to_owned()
        };
        self.should_exit |= self.print_error(&format!("{prefix} {error}")).is_err();
    }
}

/// Writes `text` to stdout without a line feed, e.g. for a prompt.
pub fn print_and_flush(text: &str) -> Result<(), ClientError> {
    let mut out = io::stdout();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(ClientError::Output)
}
