//! The complete command line of `quorlite`, from which clap also generates the man pages and completion scripts.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};

use crate::arguments::UsageError;
use crate::shell::{self, ShellArguments};
use crate::{admin, bench, migrate, proxy, run};

/// Run SQL and dot commands on a Quorlite or rqlite cluster.
#[derive(Parser)]
#[command(
    version,
    disable_version_flag = true,
    disable_help_subcommand = true,
    args_conflicts_with_subcommands = true
)]
pub struct CommandLine {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    shell: ShellArguments,
}

#[derive(Subcommand)]
pub enum Command {
    Bench(bench::BenchOptions),
    /// Print a man page or a tab completion script.
    Generate {
        /// What to print: the man page, or the completion script for a shell.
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

/// Parses the process's command line, which must start with the name of a subcommand, and runs that subcommand.
pub fn run_subcommand() -> anyhow::Result<ExitCode> {
    match CommandLine::parse().command {
        Some(Command::Bench(options)) => bench::main(options),
        Some(Command::Generate { format, subcommand }) => generate(&format, subcommand.as_deref()),
        Some(Command::Migrate(arguments)) => migrate::main(&arguments),
        Some(Command::Proxy(arguments)) => proxy::main(&arguments),
        Some(Command::RollingRestart(arguments)) => admin::run_rolling_restart_command(&arguments),
        Some(Command::Run(arguments)) => run::main(arguments),
        Some(Command::Settings(arguments)) => admin::run_settings_command(&arguments),
        None => unreachable!("`run_subcommand` is called only if the first argument is the name of a subcommand"),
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
