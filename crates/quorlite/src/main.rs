//! The `quorlite` command-line tool.
//!
//! The program name (`rqlite`, `rqbench`) or the first argument (e.g. `bench`, `proxy`) selects a subcommand. The
//! default is the SQL shell. Each subcommand defines its own options and writes its own output.

mod admin;
mod arguments;
mod bench;
mod client;
mod command_line;
mod doctor;
mod migrate;
mod output;
mod proxy;
mod recovery;
mod report;
mod results;
mod rqbench;
mod shell;
mod sync;
mod syntax;

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory as _, Subcommand as _};
use common::secrets::hide_secrets;

use crate::arguments::{UsageError, is_url};
use crate::command_line::{Command, describe_command_line, move_subcommand_to_front, run_subcommand};
use crate::shell::{ProgramName, ShellArguments};

fn main() -> ExitCode {
    let mut args = std::env::args_os();
    let program = args.next().unwrap_or_default();
    // Reject invalid UTF-8 instead of converting it lossily, because an argument may be SQL or a password.
    let args: Result<Vec<String>, OsString> = args.map(OsString::into_string).collect();
    let Ok(args) = args else {
        let _ = writeln!(io::stderr(), "Error: the arguments must be UTF-8");
        return ExitCode::from(2);
    };
    let result = match (
        Path::new(&program).file_stem().and_then(|name| name.to_str()),
        &args[..],
    ) {
        (Some("rqlite"), _) => return shell::main(ProgramName::Rqlite, ShellArguments::command(), &args),
        (Some("rqbench"), _) => rqbench::main(&args),
        (_, [command, flag, rest @ ..]) if command == "bench" && flag == "--rqbench" => rqbench::main(rest),
        (_, [command, ..]) if Command::has_subcommand(command) => run_subcommand(&args, None),
        (_, [url, command, ..]) if is_url(url) && Command::has_subcommand(command) => {
            run_subcommand(&args[1..], Some(url))
        }
        _ if let Some(reordered) = move_subcommand_to_front(&args) => run_subcommand(&reordered, None),
        _ => return shell::main(ProgramName::Quorlite, describe_command_line(), &args),
    };
    result.unwrap_or_else(|error| {
        let _ = writeln!(io::stderr(), "Error: {}", hide_secrets(&format!("{error:#}"), &args));
        ExitCode::from(if error.is::<UsageError>() { 2 } else { 1 })
    })
}
