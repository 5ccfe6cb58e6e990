//! What the administration and recovery commands share: `--json`, output, progress messages and exit codes.

use std::io::{self, IsTerminal as _, Write as _};
use std::ops::Deref;
use std::process::ExitCode;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use common::secrets::hide_secrets;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use crate::arguments::ConnectionArguments;
use crate::client::ApiClient;
use crate::output::text::replace_control_chars;

/// Exit code of a command that completed, but found something that needs attention.
pub const EXIT_ATTENTION: u8 = 3;

/// Exit code of a restore that may or may not have taken effect.
const EXIT_OUTCOME_UNKNOWN: u8 = 4;

/// Time between progress messages if stderr is not a terminal, e.g. in the log of a cron job.
const PROGRESS_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The options of every command that prints a [`Report`].
#[derive(clap::Args)]
pub struct CommonArguments {
    /// Print the result, or the error, as a JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// The result of a command that completed.
pub struct Report {
    /// The output with `--json`.
    pub json: Value,
    /// The output without `--json`.
    pub lines: Vec<String>,
    /// Whether the command found a problem, or found nothing, so that it exits with [`EXIT_ATTENTION`].
    pub needs_attention: bool,
}

impl Report {
    /// Creates a report of one line that needs no attention.
    pub fn new(json: Value, line: String) -> Self {
        Self::from_lines(json, vec![line])
    }

    /// Creates a report that needs no attention.
    pub fn from_lines(json: Value, lines: Vec<String>) -> Self {
        Self {
            json,
            lines,
            needs_attention: false,
        }
    }
}

/// A parsed response with its original JSON, so that `--json` also prints what only a later release knows.
#[derive(Default)]
pub struct Received<T> {
    /// The fields that this release knows.
    pub parsed: T,
    /// The response as the server sent it.
    pub json: Value,
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Received<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        let parsed = T::deserialize(&json).map_err(D::Error::custom)?;
        Ok(Self { parsed, json })
    }
}

impl<T: Serialize> From<T> for Received<T> {
    fn from(parsed: T) -> Self {
        let json = json!(parsed);
        Self { parsed, json }
    }
}

impl<T> Deref for Received<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.parsed
    }
}

/// A restore failed in a way that does not show whether it took effect. Contains the cause.
#[derive(Debug, thiserror::Error)]
#[error("{0}; the restore either took effect completely or not at all, so check the data before you repeat it")]
pub struct OutcomeUnknown(pub String);

impl CommonArguments {
    /// Runs `command`, prints its report or its error, and returns the exit code.
    pub fn run(&self, command: impl FnOnce(&ApiClient) -> anyhow::Result<Report>) -> anyhow::Result<ExitCode> {
        let settings = self.connection.resolve()?;
        let result = ApiClient::new(settings)
            .map_err(Into::into)
            .and_then(|client| command(&client));
        let error = match result {
            Ok(report) => {
                if self.json {
                    print_lines(io::stdout(), format!("{:#}", report.json).lines())?
                } else {
                    print_lines(io::stdout(), &report.lines)?
                }
                return Ok(ExitCode::from(if report.needs_attention { EXIT_ATTENTION } else { 0 }));
            }
            Err(error) => error,
        };
        // `main` has rejected arguments that are not UTF-8.
        let args = Vec::from_iter(std::env::args_os().skip(1).filter_map(|arg| arg.into_string().ok()));
        // Each message already includes its cause.
        let message = hide_secrets(&error.to_string(), &args);
        let is_unknown = error.is::<OutcomeUnknown>();
        if self.json {
            let report = json!({"error": message, "is_outcome_unknown": is_unknown});
            print_lines(io::stdout(), format!("{report:#}").lines())?;
        }
        print_lines(io::stderr(), [format!("Error: {message}")])?;
        Ok(ExitCode::from(if is_unknown { EXIT_OUTCOME_UNKNOWN } else { 1 }))
    }
}

/// Prints `lines`, which may contain the text of statements and names, without their control characters. A reader such
/// as `head` may exit early, which must not change the exit code of a completed restore.
pub fn print_lines(mut out: impl io::Write, lines: impl IntoIterator<Item = impl AsRef<str>>) -> io::Result<()> {
    let mut lines = lines.into_iter();
    match lines.try_for_each(|line| writeln!(out, "{}", replace_control_chars(line.as_ref()))) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// Prompts with `question`, and fails unless the user agrees.
pub fn prompt_for_confirmation(question: &str) -> anyhow::Result<()> {
    write!(io::stderr(), "{question} [y/N] ")?;
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    match line.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => anyhow::bail!("not confirmed; nothing was changed"),
    }
}

/// Prints a line on stderr, in place of any [`StatusLine`]. The command continues even if stderr is closed.
pub fn print_notice(text: &str) {
    let clear = if io::stderr().is_terminal() { "\r\x1b[K" } else { "" };
    let _ = writeln!(io::stderr(), "{clear}{}", replace_control_chars(text));
}

/// Shows progress on stderr. On a terminal, each message replaces the previous one, and dropping clears the line.
pub struct StatusLine {
    started: Instant,
    last_logged: Instant,
}

impl StatusLine {
    /// Shows `text` and the elapsed time while `work`, which reports no progress of its own, runs.
    pub fn show_during<T>(text: &str, work: impl FnOnce() -> T) -> T {
        std::thread::scope(|scope| {
            // Dropping the sender stops the thread.
            let (_stop, stopped) = mpsc::channel::<()>();
            scope.spawn(move || {
                let mut status = Self::new();
                while stopped.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
                    status.show(text);
                }
            });
            work()
        })
    }

    /// Starts measuring the elapsed time.
    pub fn new() -> Self {
        let now = Instant::now();
        Self {
            started: now,
            last_logged: now,
        }
    }

    /// Shows `text` and the elapsed time. The command continues even if stderr is closed.
    pub fn show(&mut self, text: &str) {
        let text = replace_control_chars(text);
        let seconds = self.started.elapsed().as_secs();
        if io::stderr().is_terminal() {
            let _ = write!(io::stderr(), "\r\x1b[K{text} ({seconds} s)");
        } else if self.last_logged.elapsed() >= PROGRESS_LOG_INTERVAL {
            self.last_logged = Instant::now();
            let _ = writeln!(io::stderr(), "{text} ({seconds} s)");
        }
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        if io::stderr().is_terminal() {
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
    }
}

/// Shortens an RFC 3339 time in UTC to whole seconds, e.g. `2026-12-01T10:15:00Z`.
pub fn format_time(time: &str) -> String {
    time.split_once('.')
        .map_or(time.to_owned(), |(seconds, _)| format!("{seconds}Z"))
}
