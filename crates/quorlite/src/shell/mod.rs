//! The shell: runs SQL and dot commands from a terminal, a pipe or the command line.
//!
//! ```text
//!  Options ──► Client ──► greeting ──► input ──► Session ──┬─ .word ──► commands
//!                                                          └─ SQL ────► transaction ──► statement ──► output
//! ```
//!
//! In a terminal, results are formatted for people. Scripts are described in [`script`].

pub mod commands;
mod copies;
mod doctor;
mod import;
mod input;
mod script;
mod statement;
mod transaction;

use std::fs::File;
use std::io::{self, BufWriter, IsTerminal as _, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::rc::Rc;

use crate::arguments::{Arguments, Flag, help};
use crate::client::options::{
    ALTERNATIVES, CA_CERT, CLIENT_CERT, CLIENT_KEY, HOST, INSECURE, PASSWORD_FILE, PORT, PREFIX, SCHEME, Target, USER,
    flag, settings, target,
};
use crate::client::{self, Client, Failure, Request};
use crate::output::table::{RED, colour};
use crate::output::{MODES, Mode, Pager, Screen};
use crate::results::{Cell, Element};
use crate::shell::input::Schema;
use crate::shell::script::{LineReader, Location};
use crate::shell::statement::{RequestOutcome, StatementBatch};
use crate::shell::transaction::Transaction;
use crate::{Error, sql};

#[cfg(test)]
mod tests;

/// The name under which the program was started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Name {
    /// `quorlite`
    Quorlite,
    /// `rqlite`, the shell that this one replaces.
    Rqlite,
}

/// Runs the shell with the words of its command line.
pub fn main(name: Name, words: &[String]) -> ExitCode {
    let options = match Options::parse(words) {
        Ok(options) => options,
        Err(error) => {
            let _ = writeln!(io::stderr(), "ERR! {error}");
            return exit_code(name == Name::Quorlite);
        }
    };
    let outcome = if options.is_help {
        say(&usage())
    } else if options.is_version {
        say(&version())
    } else if let (Name::Quorlite, Some(word)) = (name, options.words.first()) {
        let _ = writeln!(
            io::stderr(),
            "ERR! unexpected argument {word:?}: use -e to run a statement or a dot command, -H to name the node"
        );
        return ExitCode::FAILURE;
    } else {
        return run(name, options);
    };
    exit_code(outcome.is_err())
}

fn run(name: Name, options: Options) -> ExitCode {
    let source = match (options.statements.is_empty(), io::stdin().is_terminal(), name) {
        (true, true, _) => Source::Keys,
        (true, false, Name::Rqlite) => Source::Lines,
        _ => Source::Script,
    };
    match start(name, source, options) {
        Ok(has_failed) => exit_code(has_failed),
        // rqlite's shell prints errors to stdout and exits with 0.
        Err(failure) if name == Name::Rqlite && source != Source::Script => {
            let _ = writeln!(io::stdout(), "ERR! {failure}");
            ExitCode::SUCCESS
        }
        Err(failure) => {
            let _ = writeln!(io::stderr(), "ERR! {failure}");
            ExitCode::FAILURE
        }
    }
}

/// Runs the statements of the command line, or else standard input. Returns whether to exit with 1.
fn start(name: Name, source: Source, options: Options) -> Result<bool, Failure> {
    let client = Rc::new(Client::new(options.target, options.client)?);
    let has_statements = !options.statements.is_empty();
    let is_interactive =
        io::stdout().is_terminal() && (has_statements || (source == Source::Keys && input::can_edit()));
    if source != Source::Script {
        greet(&client, name, is_interactive)?;
    }
    let mut session = Session::new(client, name, options.mode, is_interactive, source);
    session.continues_on_error = options.continues_on_error || source == Source::Lines;
    if source == Source::Keys {
        session.client.learn();
        match is_interactive {
            true => input::run_editor(&mut session)?,
            false => input::run_plain(&mut session)?,
        }
        transaction::abandon(&mut session);
        return Ok(false);
    }
    for text in &options.statements {
        if !session.must_stop(0) {
            session.run(text);
        }
    }
    if !has_statements && let Err(failure) = script::run(&mut session, LineReader::stdin()?) {
        // The rest of the script did not run, even if the cause is only a closed stdout.
        session.is_aborted = true;
        session.complain(&failure);
    }
    transaction::end(&mut session);
    if source == Source::Lines {
        session.say("bye~")?;
        // Scripts written for rqlite expect 0 after an error, but statements that did not run are always reported.
        return Ok(session.is_aborted || session.transaction.has_failed());
    }
    Ok(session.is_aborted || session.error_count > 0)
}

fn greet(client: &Client, name: Name, is_interactive: bool) -> Result<(), Failure> {
    let answer = client.send(&Request::get("status"))?;
    let version = answer.header("x-rqlite-version").unwrap_or("unknown").to_owned();
    drop(answer);
    let shell = if is_interactive && name == Name::Quorlite {
        "Welcome to the Quorlite shell."
    } else {
        "Welcome to the rqlite CLI."
    };
    let url = client.url();
    let text = format!("{shell}\nEnter \".help\" for usage hints.\nConnected to {url} running version {version}\n");
    say(&text)
}

fn say(text: &str) -> Result<(), Failure> {
    let mut out = io::stdout();
    out.write_all(text.as_bytes())
        .and_then(|()| out.flush())
        .map_err(Failure::Output)
}

fn version() -> String {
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
pub const FLAGS: &[Flag] = &[
    flag("help", Some('h'), None, "show this help"),
    ALTERNATIVES,
    SCHEME,
    HOST,
    PORT,
    PREFIX,
    INSECURE,
    CA_CERT,
    CLIENT_CERT,
    CLIENT_KEY,
    USER,
    PASSWORD_FILE,
    flag("version", Some('v'), None, "show the version"),
    flag(
        "http-timeout",
        Some('t'),
        Some("DURATION"),
        "longest wait for an answer (default 30s)",
    ),
    flag(
        "execute",
        Some('e'),
        Some("SQL"),
        "run this and end: SQL or a dot command; several run in order, up to the first that fails (exit code 1)",
    ),
    flag("mode", Some('m'), Some("MODE"), "form of the results, as .mode has it"),
    flag("csv", None, None, "the same as --mode csv"),
    flag("json", None, None, "the same as --mode json"),
    flag(
        "continue-on-error",
        None,
        None,
        "continue a script after an error; the exit code is still 1",
    ),
];

/// Options of the shell, from the command line and the environment.
struct Options {
    /// Show the help and end.
    is_help: bool,
    /// Show the version and end.
    is_version: bool,
    /// Scripts continue after an error.
    continues_on_error: bool,
    /// Addresses of the nodes.
    target: Target,
    /// Settings of the client.
    client: client::Settings,
    /// Form of the results, if it was given.
    mode: Option<Mode>,
    /// Statements to run instead of reading input.
    statements: Vec<String>,
    /// Arguments that are neither flags nor their values.
    words: Vec<String>,
}

impl Options {
    /// Parses the words after the program's name, and `RQLITE_HOST`.
    ///
    /// # Errors
    ///
    /// [`Error::Usage`] for a value that makes no sense.
    fn parse(words: &[String]) -> Result<Options, Error> {
        Options::resolve(words, std::env::var("RQLITE_HOST").ok().as_deref())
    }

    fn resolve(words: &[String], environment: Option<&str>) -> Result<Options, Error> {
        let arguments = Arguments::parse(FLAGS, words)?;
        Ok(Options {
            is_help: arguments.is_set("help"),
            is_version: arguments.is_set("version"),
            continues_on_error: arguments.is_set("continue-on-error"),
            target: target(&arguments, environment)?,
            client: settings(&arguments)?,
            mode: mode(&arguments)?,
            statements: arguments.all("execute").to_vec(),
            words: arguments.words,
        })
    }
}

/// Returns the text of `--help`.
fn usage() -> String {
    format!(
        "usage: quorlite [options]              a shell for SQL and dot commands\n       \
         quorlite bench --help           drive a node and report throughput and latency\n       \
         quorlite proxy --help           one address for an application, which survives the death of any node\n       \
         quorlite rolling-restart --help restart all nodes, one at a time, while the cluster serves\n       \
         quorlite run --help             run an SQLite application that survives a dead machine\n       \
         quorlite settings --help        show and change the settings of the cluster\n       \
         quorlite generate man | bash | zsh | fish\n\n{}",
        help(FLAGS)
    )
}

fn mode(arguments: &Arguments) -> Result<Option<Mode>, Error> {
    let name = match arguments.text("mode") {
        Some(name) => name,
        None if arguments.is_set("csv") => "csv",
        None if arguments.is_set("json") => "json",
        None => return Ok(None),
    };
    let unknown = || Error::Usage(format!("--mode: {name:?} is none of {}", MODES.join(", ")));
    Mode::parse(name).map(Some).ok_or_else(unknown)
}

/// Consistency levels of reads.
pub const LEVELS: &[&str] = &["none", "weak", "linearizable", "strong"];

/// Settings that dot commands change.
pub struct Settings {
    /// Form of results.
    pub mode: Mode,
    /// A level of [`LEVELS`].
    pub consistency: &'static str,
    /// Show how long statements take.
    pub timer: bool,
    /// Show the last insert id.
    pub changes: bool,
    /// Show BLOBs as arrays of numbers.
    pub blobarray: bool,
    /// Send statements to `/db/execute`.
    pub forcewrites: bool,
}

/// The destination of results.
enum Output {
    Stdout,
    File(PathBuf, BufWriter<File>),
}

/// The source of statements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// A user who types them.
    Keys,
    /// Piped input in rqlite's line mode: each line is one statement, and the output matches rqlite's.
    Lines,
    /// Piped input or `-e`: results go to stdout, and errors to stderr.
    Script,
}

/// A run of the shell: runs each line, and stores the state between lines.
pub struct Session {
    /// The cluster.
    pub client: Rc<Client>,
    /// The name under which the program was started.
    name: Name,
    /// Settings that dot commands change.
    pub settings: Settings,
    /// The user sees the output: it is formatted for people, and Ctrl-C ends a statement.
    pub is_interactive: bool,
    /// The source of statements.
    pub source: Source,
    /// Names for completion and for advice.
    pub schema: Rc<Schema>,
    /// The open transaction.
    pub transaction: Transaction,
    /// Statements come from a file of `.read`.
    pub is_reading: bool,
    /// The user has the permission to read, but not to write, as an earlier request has shown.
    is_reader: bool,
    /// The last SQL that was run.
    pub last: String,
    /// Text that the next line begins with.
    pub draft: Option<String>,
    /// The session ends after this line.
    pub is_over: bool,
    /// Long results go through a pager.
    pub is_paged: bool,
    output: Output,
    /// The position of the current statement, if it comes from a script.
    location: Option<Location>,
    /// Scripts continue after an error.
    continues_on_error: bool,
    /// The script was stopped regardless of `continues_on_error`.
    is_aborted: bool,
    error_count: usize,
}

impl Session {
    /// Creates a session that shows results in `mode`, or else in the usual mode of a terminal or a script.
    pub fn new(client: Rc<Client>, name: Name, mode: Option<Mode>, is_interactive: bool, source: Source) -> Session {
        let usual = if is_interactive { Mode::Auto } else { Mode::Column };
        Session {
            schema: Rc::new(Schema::new(Rc::clone(&client))),
            client,
            name,
            settings: Settings {
                mode: mode.unwrap_or(usual),
                consistency: "weak",
                timer: false,
                changes: false,
                blobarray: false,
                forcewrites: false,
            },
            is_interactive,
            source,
            transaction: Transaction::default(),
            is_reading: false,
            is_reader: false,
            last: String::new(),
            draft: None,
            is_over: false,
            is_paged: true,
            output: Output::Stdout,
            location: None,
            continues_on_error: false,
            is_aborted: false,
            error_count: 0,
        }
    }

    /// Runs a dot command or SQL, and prints its error.
    pub fn run(&mut self, text: &str) {
        let text = text.trim();
        if text.is_empty() {
            return;
        }
        if self.is_interactive {
            self.client.catch_interrupts();
        }
        if self.source == Source::Keys {
            self.client.learn();
        }
        let is_piped = self.source == Source::Lines;
        let line = if is_piped {
            text
        } else {
            commands::without_semicolon(text)
        };
        let outcome = match commands::find(line) {
            Some((command, argument)) => {
                let admitted = self.transaction.admit(command.name);
                admitted.and_then(|()| (command.run)(self, argument))
            }
            None if !is_piped && commands::is_command(text) => Err(commands::unknown(text)),
            None => self.sql(text),
        };
        if let Err(failure) = outcome {
            self.complain(&failure);
        }
    }

    /// Runs SQL as it was typed.
    ///
    /// # Errors
    ///
    /// [`Failure`] if there is no answer. A statement's error is shown as its result.
    pub fn sql(&mut self, text: &str) -> Result<(), Failure> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(());
        }
        text.clone_into(&mut self.last);
        transaction::run(self, text)
    }

    /// Sends `batch` as one request and shows its results.
    ///
    /// # Errors
    ///
    /// [`Failure`] if there is no answer. A statement's error is shown as its result.
    pub fn request(&mut self, batch: &StatementBatch<'_>) -> Result<RequestOutcome, Failure> {
        if batch.texts.iter().any(|text| sql::changes_schema(text)) {
            self.schema.forget();
        }
        let is_read = !self.settings.forcewrites && batch.texts.iter().all(|text| sql::may_only_read(text));
        let path = match self.settings.forcewrites {
            true => "db/execute",
            false if is_read && self.is_reader => "db/query",
            false => "db/request",
        };
        let outcome = statement::run(self, path, batch);
        // Users who may only read may not use /db/request, even for queries.
        if is_read && !self.is_reader && matches!(outcome, Err(Failure::Unauthorized)) {
            let outcome = statement::run(self, "db/query", batch);
            self.is_reader = outcome.is_ok();
            return outcome;
        }
        // What had no answer is undone with its transaction.
        let has_no_answer = self.transaction.token().is_none()
            && matches!(
                outcome,
                Err(Failure::Interrupted | Failure::Lost(_) | Failure::Timeout(_))
            );
        if has_no_answer && !is_read {
            self.say_error("It may have taken effect all the same: look before you repeat it.")?;
        }
        outcome
    }

    /// Returns the parameters that all requests for rows have.
    pub fn parameters(&self) -> String {
        let mut parameters = format!("level={}", self.settings.consistency);
        if self.name == Name::Quorlite {
            // rqlite answers values of DATE and DATETIME columns in another form than they have.
            parameters.push_str("&stored_dates");
        }
        parameters
    }

    /// Returns whether a script must stop. `errors_before` is the error count at its start.
    fn must_stop(&self, errors_before: usize) -> bool {
        self.is_over || self.is_aborted || (self.error_count > errors_before && !self.continues_on_error)
    }

    /// Records that a line failed, after its error was printed.
    pub fn fail(&mut self) {
        self.error_count += 1;
    }

    /// Prints a message to stdout, even if results go to a file.
    ///
    /// # Errors
    ///
    /// Stdout is closed.
    pub fn say(&self, text: &str) -> Result<(), Failure> {
        writeln!(io::stdout(), "{text}").map_err(Failure::Output)
    }

    /// Prints an error message with its position in the script. Scripts use stderr, since a program may read stdout.
    ///
    /// # Errors
    ///
    /// The output is closed.
    pub fn say_error(&self, text: &str) -> Result<(), Failure> {
        let text = match &self.location {
            Some(location) => &format!("{location}: {text}"),
            None => text,
        };
        if self.source == Source::Script {
            return writeln!(io::stderr(), "{text}").map_err(Failure::Output);
        }
        self.say(text)
    }

    /// Names the destination of results, as `.output` shows it.
    pub fn output(&self) -> String {
        match &self.output {
            Output::Stdout => "stdout".to_owned(),
            Output::File(path, _) => path.display().to_string(),
        }
    }

    /// Sends results to a file, which is emptied, or back to stdout.
    ///
    /// # Errors
    ///
    /// The file cannot be written.
    pub fn redirect(&mut self, path: Option<&str>) -> Result<(), Failure> {
        self.output = match path {
            None => Output::Stdout,
            Some(path) => Output::File(
                path.into(),
                BufWriter::new(File::create(path).map_err(Failure::file(path))?),
            ),
        };
        Ok(())
    }

    /// Returns the terminal that results are shown on, if they are.
    pub fn screen(&self) -> Option<Screen> {
        if !self.is_interactive || matches!(self.output, Output::File(..)) {
            return None;
        }
        let size = rustix::termios::tcgetwinsize(io::stdout()).ok();
        let size = size.filter(|size| size.ws_col > 0 && size.ws_row > 0);
        Some(Screen {
            width: size.map_or(80, |size| size.ws_col.into()),
            height: size.map_or(24, |size| size.ws_row.into()),
        })
    }

    /// Returns the destination of the next results. Output that is longer than the screen goes through a pager.
    pub fn results(&mut self) -> Box<dyn Write + '_> {
        let screen = self.screen().filter(|_| self.is_paged);
        match (&mut self.output, screen) {
            (Output::File(_, file), _) => Box::new(file),
            (Output::Stdout, Some(screen)) => Box::new(Pager::new(screen.height)),
            (Output::Stdout, None) => Box::new(BufWriter::new(io::stdout())),
        }
    }

    /// Shows a table of the shell's own, in the current mode.
    ///
    /// # Errors
    ///
    /// The output failed.
    pub fn table(&mut self, columns: &[&str], rows: &[Vec<String>]) -> Result<(), Failure> {
        let element = Element {
            is_table: true,
            columns: columns.iter().map(|name| (*name).to_owned()).collect(),
            ..Element::default()
        };
        let mut renderer = self.settings.mode.renderer(self.screen());
        let mut out = self.results();
        renderer.head(&element, &mut out).map_err(Failure::Output)?;
        for row in rows {
            let cells: Vec<Cell<'_>> = row.iter().map(|text| Cell::Text(text.into())).collect();
            renderer.row(&cells, &mut out).map_err(Failure::Output)?;
        }
        renderer
            .end(&mut out)
            .and_then(|()| out.flush())
            .map_err(Failure::Output)
    }

    /// Prints `failure`, and records it.
    pub fn complain(&mut self, failure: &Failure) {
        if let Failure::Output(error) = failure
            && error.kind() == io::ErrorKind::BrokenPipe
        {
            // The user has left the pager, or the program that reads the output has ended.
            self.is_over = !self.is_interactive;
            return;
        }
        self.error_count += 1;
        self.transaction.fail(&failure.to_string());
        let mark = if self.is_interactive {
            colour("ERR!", RED)
        } else {
            "ERR!".to_owned()
        };
        self.is_over |= self.say_error(&format!("{mark} {failure}")).is_err();
    }
}
