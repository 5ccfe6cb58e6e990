//! The complete command line of `quorlite`, from which clap also generates the man pages and completion scripts.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};

use crate::arguments::UsageError;
use crate::shell::{self, ShellArguments};
use crate::{admin, bench, doctor, migrate, proxy, recovery};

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
    Backup(recovery::BackupArguments),
    Bench(bench::BenchOptions),
    Doctor(doctor::DoctorArguments),
    Generate(common::cli_docs::GenerateArguments),
    History(recovery::HistoryArguments),
    Migrate(migrate::MigrateArguments),
    Proxy(proxy::ProxyArguments),
    Restore(recovery::RestoreArguments),
    RollingRestart(admin::RestartArguments),
    Settings(admin::SettingsArguments),
}

/// Parses the process's command line and runs its subcommand. `args` are the arguments after the program name, and must
/// start with the name of a subcommand.
pub fn run_subcommand(args: &[String]) -> anyhow::Result<ExitCode> {
    reject_single_dash(args)?;
    match CommandLine::parse().command {
        Some(Command::Backup(arguments)) => recovery::run_backup_command(&arguments),
        Some(Command::Bench(options)) => bench::main(options),
        Some(Command::Doctor(arguments)) => Ok(doctor::main(&arguments)),
        Some(Command::Generate(arguments)) => {
            let script = arguments.run(CommandLine::command().after_long_help(shell::manual_text()))?;
            io::stdout().write_all(script.as_bytes())?;
            Ok(ExitCode::SUCCESS)
        }
        Some(Command::History(arguments)) => recovery::run_history_command(&arguments),
        Some(Command::Migrate(arguments)) => migrate::main(&arguments),
        Some(Command::Proxy(arguments)) => proxy::main(&arguments),
        Some(Command::Restore(arguments)) => recovery::run_restore_command(&arguments),
        Some(Command::RollingRestart(arguments)) => admin::run_rolling_restart_command(&arguments),
        Some(Command::Settings(arguments)) => admin::run_settings_command(&arguments),
        None => unreachable!("`run_subcommand` is called only if the first argument is the name of a subcommand"),
    }
}

/// Rejects a long option with one dash, which is how `quorlited` spells its flags. clap would read `-dry-run` as the
/// option `-d` with the value `ry-run`.
fn reject_single_dash(args: &[String]) -> Result<(), UsageError> {
    let root = CommandLine::command();
    let subcommand = args.first().and_then(|name| root.find_subcommand(name));
    let nested = subcommand
        .zip(args.get(1))
        .and_then(|(command, name)| command.find_subcommand(name));
    let options = subcommand
        .into_iter()
        .chain(nested)
        .flat_map(clap::Command::get_arguments);
    let long_names: Vec<&str> = options.filter_map(clap::Arg::get_long).collect();
    let own_args = args.iter().take_while(|arg| *arg != "--");
    let mut names = own_args.filter_map(|arg| arg.strip_prefix('-')?.split('=').next());
    match names.find(|name| long_names.contains(name)) {
        Some(name) => Err(UsageError(format!("unknown option -{name}; did you mean --{name}?"))),
        None => Ok(()),
    }
}
