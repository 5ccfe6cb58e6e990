//! The `quorlite` command-line tool.
//!
//! The program name (`rqlite`, `rqbench`) or the first argument (e.g. `bench`, `proxy`) selects a subcommand. The
//! default is the SQL shell. Each subcommand defines its own options and writes its own output.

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
use std::io::{self, Write as _};
use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};

use crate::arguments::UsageError;
use crate::shell::{ProgramName, ShellArguments};

/// Run SQL and dot commands on a Quorlite or rqlite cluster.
#[derive(Parser)]
#[command(
    version,
    disable_version_flag = true,
    disable_help_subcommand = true,
    args_conflicts_with_subcommands = true
)]
struct CommandLine {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    shell: ShellArguments,
}

#[derive(Subcommand)]
enum Command {
    Bench(bench::BenchOptions),
    /// Print a man page or a tab completion script.
    Generate {
        /// What to print.
        #[arg(value_parser = ["man", "bash", "zsh", "fish"])]
        format: String,
        /// Print the man page of this subcommand.
        subcommand: Option<String>,
    },
    Migrate(migrate::MigrateArguments),
    Proxy(proxy::ProxyArguments),
    RollingRestart(admin::RestartArguments),
    Run(run::RunArguments),
    Settings(admin::SettingsArguments),
}

fn main() -> ExitCode {
    let mut args = std::env::args_os();
    let program = args.next().unwrap_or_default();
    // Reject invalid UTF-8 instead of converting it lossily, because an argument may be SQL or a password.
    let args: Result<Vec<String>, OsString> = args.map(OsString::into_string).collect();
    let Ok(args) = args else {
        let _ = writeln!(io::stderr(), "quorlite: the arguments must be UTF-8");
        return ExitCode::from(2);
    };
    let result = match (
        Path::new(&program).file_stem().and_then(|name| name.to_str()),
        &args[..],
    ) {
        (Some("rqlite"), _) => return shell::main(ProgramName::Rqlite, ShellArguments::command(), &args),
        (Some("rqbench"), _) => bench::run_rqbench(&args),
        (_, [command, flag, rest @ ..]) if command == "bench" && flag == "--rqbench" => bench::run_rqbench(rest),
        #[cfg(target_os = "linux")]
        (_, [command, flag, descriptor, _, rest @ ..]) if command == "run" && flag == ::run::GUARD_FLAG => {
            ::run::guard(descriptor, rest)
                .map(|()| ExitCode::SUCCESS)
                .map_err(Into::into)
        }
        (_, [command, ..]) if Command::has_subcommand(command) => run_subcommand(),
        _ => return shell::main(ProgramName::Quorlite, CommandLine::command(), &args),
    };
    result.unwrap_or_else(|error| {
        let _ = writeln!(io::stderr(), "quorlite: {error:#}");
        ExitCode::from(if error.is::<UsageError>() { 2 } else { 1 })
    })
}

fn run_subcommand() -> anyhow::Result<ExitCode> {
    match CommandLine::parse().command {
        Some(Command::Bench(options)) => bench::main(options),
        Some(Command::Generate { format, subcommand }) => generate(&format, subcommand.as_deref()),
        Some(Command::Migrate(arguments)) => migrate::main(&arguments),
        Some(Command::Proxy(arguments)) => proxy::main(&arguments),
        Some(Command::RollingRestart(arguments)) => admin::run_rolling_restart_command(&arguments),
        Some(Command::Run(arguments)) => run::main(arguments),
        Some(Command::Settings(arguments)) => admin::run_settings_command(&arguments),
        None => unreachable!("the first argument is the name of a subcommand"),
    }
}

/// Runs `quorlite generate`. `format` is `man` or the name of a shell.
fn generate(format: &str, subcommand: Option<&str>) -> anyhow::Result<ExitCode> {
    let (mut command, mut text) = (CommandLine::command(), Vec::new());
    match (format.parse::<clap_complete::Shell>(), subcommand) {
        (Ok(shell), None) => clap_complete::generate(shell, &mut command, "quorlite", &mut text),
        (Ok(_), Some(_)) => return Err(UsageError("only `generate man` takes a subcommand".to_owned()).into()),
        (Err(_), None) => clap_mangen::Man::new(command.after_long_help(shell::manual_text())).render(&mut text)?,
        (Err(_), Some(name)) => {
            command.build();
            let unknown = || UsageError(format!("unknown subcommand {name:?}; see quorlite --help"));
            clap_mangen::Man::new(command.find_subcommand(name).ok_or_else(unknown)?.clone()).render(&mut text)?;
        }
    }
    io::stdout().write_all(&text)?;
    Ok(ExitCode::SUCCESS)
}
