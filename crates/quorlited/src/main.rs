//! The `quorlited` binary. Parses the command line and runs a subcommand or the server.

use std::io::{self, Write};
use std::process::ExitCode;

use quorlited::allocator::ServerAllocator;
use quorlited::commands::Command;
use quorlited::config::Config;
use quorlited::flags::{self, FlagError, HELP_HINT, HELP_INTRO};
use quorlited::{logging, process, server};

#[global_allocator]
static ALLOCATOR: ServerAllocator = ServerAllocator;

/// Exit code for an invalid configuration or a fatal error.
const EXIT_FAILURE: u8 = 1;

/// Exit code for flags that could not be parsed.
const EXIT_USAGE: u8 = 2;

/// Exit code of a node that may have the last copy of acknowledged writes.
const EXIT_LAST_COPY: u8 = 3;

fn main() -> ExitCode {
    if let Err(error) = service::check_sqlite_patches() {
        return print_stderr(&format!("fatal: {error}"), EXIT_FAILURE);
    }
    process::raise_main_stack_limit();
    let args: Vec<String> = std::env::args_os()
        .skip(1)
        .map(|arg| arg.to_string_lossy().into_owned())
        .collect();
    if args.is_empty() {
        let fatal = "fatal: the data directory path argument is missing";
        return print_stderr(&format!("{fatal}\n\n{HELP_INTRO}\n{HELP_HINT}"), EXIT_FAILURE);
    }
    if let Some(command) = Command::from_args(&args) {
        let result = command.unwrap_or_else(|error| error.exit()).run();
        return result.unwrap_or_else(|error| print_stderr(&format!("failed: {error}"), EXIT_FAILURE));
    }
    let parsed = match flags::parse(args) {
        Ok(parsed) => parsed,
        Err(FlagError::ShortHelp) => return print_stdout(flags::SHORT_HELP),
        Err(FlagError::Help) => return print_stdout(&flags::format_help_text()),
        Err(FlagError::Usage(text)) => {
            let separator = if text.contains('\n') { " " } else { "\n" };
            return print_stderr(&format!("{text}{separator}{HELP_HINT}"), EXIT_USAGE);
        }
    };
    if parsed.bool("version") {
        return print_stderr(&flags::version_line(), 0);
    }
    if let Some(text) = flags::help_or_version_text(&parsed.positional) {
        return print_stdout(&text);
    }
    let config = match Config::from_args(&parsed) {
        Ok(config) => config,
        Err(config_error) => return print_stderr(&config_error.to_string(), EXIT_FAILURE),
    };
    let result = server::run(config);
    logging::finish(result.as_ref().err());
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if server::is_last_copy_error(&error) => ExitCode::from(EXIT_LAST_COPY),
        Err(_) => ExitCode::from(EXIT_FAILURE),
    }
}

/// Prints `text` to standard output and returns a successful exit code.
fn print_stdout(text: &str) -> ExitCode {
    let _ = writeln!(io::stdout(), "{}", text.trim_end());
    ExitCode::SUCCESS
}

/// Prints `text` to standard error and returns `code`. Ignores write errors, because `code` reports the result.
fn print_stderr(text: &str, code: u8) -> ExitCode {
    let text = common::secrets::hide_secrets(text, std::env::args_os());
    let _ = writeln!(io::stderr(), "{}", text.trim_end());
    ExitCode::from(code)
}
