//! The `quorlite` command-line tool.
//!
//! The program name (`rqlite`, `rqbench`) or the first argument (e.g. `bench`, `proxy`) selects a subcommand. The
//! default is the SQL shell. Each subcommand parses its own options and writes its own output.

mod admin;
mod arguments;
mod bench;
mod client;
mod migrate;
mod output;
mod proxy;
mod results;
mod run;
mod shell;
mod syntax;

use std::ffi::OsString;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

fn main() -> ExitCode {
    let mut args = std::env::args_os();
    let program = args.next().unwrap_or_default();
    // Reject invalid UTF-8 instead of converting it lossily, because an argument may be SQL or a password.
    let args: Result<Vec<String>, OsString> = args.map(OsString::into_string).collect();
    let Ok(args) = args else {
        let _ = writeln!(std::io::stderr(), "quorlite: the arguments must be UTF-8");
        return ExitCode::from(2);
    };
    let name = Path::new(&program).file_stem().unwrap_or_default();
    let result = match (name.to_str(), args.split_first()) {
        (Some("rqlite"), _) => return shell::main(shell::ProgramName::Rqlite, &args),
        (Some("rqbench"), _) => bench::run_rqbench(&args),
        (_, Some((command, rest))) if command == "bench" => bench::main(rest),
        (_, Some((command, rest))) if command == "generate" => arguments::run_generate_command(rest),
        (_, Some((command, rest))) if command == "migrate" => migrate::main(rest),
        (_, Some((command, rest))) if command == "proxy" => proxy::main(rest),
        (_, Some((command, rest))) if command == "rolling-restart" => admin::run_rolling_restart_command(rest),
        (_, Some((command, rest))) if command == "run" => run::main(rest),
        (_, Some((command, rest))) if command == "settings" => admin::run_settings_command(rest),
        _ => return shell::main(shell::ProgramName::Quorlite, &args),
    };
    result.unwrap_or_else(|error| {
        let _ = writeln!(std::io::stderr(), "quorlite: {error:#}");
        error.downcast_ref().map_or(ExitCode::FAILURE, Error::exit_code)
    })
}

/// An error that terminates a subcommand.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The command line is invalid.
    #[error("{0}")]
    Usage(String),
    /// The benchmark could not connect to a node, or could not create or populate its tables.
    #[error("could not prepare the benchmark tables at {address}: {failure}")]
    Setup {
        /// The node addresses given to the benchmark, separated by commas.
        address: String,
        /// The failure of the underlying request.
        failure: bench::BenchFailure,
    },
    /// After the run, `quorlite bench` could not drain the write queues or could not count the acknowledged rows for
    /// `--verify`.
    #[error("could not count the acknowledged writes: {0}")]
    Verify(bench::BenchFailure),
}

impl Error {
    /// Returns the process exit code: 2 for a usage error and 1 for any other error.
    pub fn exit_code(&self) -> ExitCode {
        match self {
            Error::Usage(_) => ExitCode::from(2),
            Error::Setup { .. } | Error::Verify(_) => ExitCode::FAILURE,
        }
    }
}
