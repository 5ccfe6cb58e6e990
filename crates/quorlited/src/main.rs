//! The `quorlited` binary. Parses the command line and runs a subcommand or the server.

use std::io::{self, Write};
use std::process::ExitCode;

use quorlited::config::Config;
use quorlited::flags::{self, FlagError, HELP_HINT, HELP_INTRO};
use quorlited::{process, run_subcommand, server};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Exit code for an invalid configuration or a fatal error.
const EXIT_FAILURE: u8 = 1;

/// Exit code for flags that could not be parsed.
const EXIT_USAGE: u8 = 2;

fn main() -> ExitCode {
    process::raise_main_stack_limit();
    let args: Vec<String> = std::env::args_os()
        .skip(1)
        .map(|arg| arg.to_string_lossy().into_owned())
        .collect();
    if args.is_empty() {
        let fatal = "fatal: the data directory path argument is missing";
        return print_stderr(&format!("{fatal}\n\n{HELP_INTRO}\n{HELP_HINT}"), EXIT_FAILURE);
    }
    if let Some(code) = run_subcommand(&args) {
        return code;
    }
    let parsed = match flags::parse(args) {
        Ok(parsed) => parsed,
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
    match run_server(config) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => print_stderr(&format!("fatal: {error}"), EXIT_FAILURE),
    }
}

fn run_server(config: Config) -> anyhow::Result<()> {
    process::start_logging(&config.log_level)?;
    // Any of the Tokio runtime's threads may run SQLite, which needs a large stack for deeply nested statements.
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.thread_stack_size(store::STACK_BYTES).enable_all().build()?;
    let result = runtime.block_on(server::run_quorlited(config));
    // Do not wait for remaining tasks: the shutdown sequence has already given them time to stop.
    runtime.shutdown_background();
    Ok(result?)
}

/// Prints `text` to standard output and returns a successful exit code.
fn print_stdout(text: &str) -> ExitCode {
    let _ = writeln!(io::stdout(), "{}", text.trim_end());
    ExitCode::SUCCESS
}

/// Prints `text` to standard error and returns `code`. Write errors are ignored, because the exit code still reports
/// the result.
fn print_stderr(text: &str, code: u8) -> ExitCode {
    let _ = writeln!(io::stderr(), "{}", text.trim_end());
    ExitCode::from(code)
}
