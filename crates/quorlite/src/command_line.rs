//! The complete command line of `quorlite`, from which clap also generates the man pages and completion scripts.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};
use common::secrets::hide_secrets;

use crate::admin::{deploy, node, restart, settings, status, verify};
use crate::arguments::{UsageError, env_var, is_url, leaks_environment_credentials};
use crate::shell::{self, ShellArguments};
use crate::{bench, doctor, migrate, proxy, recovery, sync};

#[cfg(test)]
mod tests;

/// The introduction of `--help` and of the man page.
const PURPOSE: &str = "quorlite acts on a running cluster, and quorlited acts on files.
Without a command, quorlite is a SQL shell for Quorlite or rqlite.";

/// Run SQL on a Quorlite or rqlite cluster, and administer it.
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
    Bench(bench::BenchArguments),
    Deploy(deploy::DeployArguments),
    Doctor(doctor::DoctorArguments),
    Generate(common::cli_docs::GenerateArguments),
    Migrate(migrate::MigrateArguments),
    Node(node::NodeArguments),
    Proxy(proxy::ProxyArguments),
    Restore(recovery::RestoreArguments),
    RollingRestart(restart::RestartArguments),
    Settings(settings::SettingsArguments),
    Status(status::StatusArguments),
    Sync(sync::SyncArguments),
    Undo(recovery::UndoArguments),
    Verify(verify::VerifyArguments),
}

/// The headings of `--help`, each with its subcommands.
const COMMAND_GROUPS: [(&str, &[&str]); 5] = [
    ("Check the cluster", &["status", "doctor", "verify"]),
    ("Manage the cluster", &["deploy", "node", "rolling-restart", "settings"]),
    ("Back up and restore", &["backup", "restore", "undo"]),
    ("Run applications", &["migrate", "proxy", "sync", "bench"]),
    ("Install this tool", &["generate"]),
];

/// Returns the command line for the shell, whose `--help` groups the subcommands by task. clap can list them only under
/// one heading.
pub fn describe_command_line() -> clap::Command {
    let root = CommandLine::command();
    let style = *root.get_styles().get_header();
    let mut groups = String::new();
    for (heading, names) in COMMAND_GROUPS {
        groups.push_str(&format!("{style}{heading}:{style:#}\n"));
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            let about = command.get_about().unwrap_or_default();
            groups.push_str(&format!("  {:16} {about}\n", command.get_name()));
        }
        groups.push('\n');
    }
    root.mut_subcommands(|command| command.hide(true))
        .override_usage("quorlite [OPTIONS] [URL]...\n       quorlite <COMMAND>")
        .help_template(format!(
            "{PURPOSE}\n\n{{usage-heading}} {{usage}}\n\n{groups}{{all-args}}"
        ))
}

/// Moves the options that precede a subcommand behind its arguments, e.g. turns `-H db1 undo 7` into `undo 7 -H db1`.
/// Returns `None` if `args` have no subcommand.
pub fn move_subcommand_to_front(args: &[String]) -> Option<Vec<String>> {
    let shell = ShellArguments::command();
    let mut position = 0;
    while args.get(position)?.starts_with('-') {
        let has_value = shell
            .get_arguments()
            .any(|option| takes_next_argument(option, &args[position]));
        position += 1 + usize::from(has_value);
    }
    let (options, rest) = args.split_at(position);
    let (own_args, literal_args) = rest.split_at(rest.iter().position(|arg| arg == "--").unwrap_or(rest.len()));
    Command::has_subcommand(&rest[0]).then(|| [own_args, options, literal_args].concat())
}

/// Runs a subcommand. `args` must start with its name. `url` is the node's URL if it preceded that name.
pub fn run_subcommand(args: &[String], url: Option<&str>) -> anyhow::Result<ExitCode> {
    reject_single_dash(args)?;
    let args = convert_url_to_option(args, url, env_var)?;
    let command_line = match CommandLine::try_parse_from(["quorlite".to_owned()].iter().chain(&args)) {
        Ok(command_line) => command_line,
        Err(error) if error.use_stderr() => {
            write!(io::stderr(), "{}", hide_secrets(&error.to_string(), &args))?;
            // A monitoring system would take the usual 2 for a critical problem.
            let code = if args[0] == "doctor" { doctor::EXIT_UNKNOWN } else { 2 };
            return Ok(ExitCode::from(code));
        }
        Err(error) => error.exit(),
    };
    match command_line.command {
        Some(Command::Backup(arguments)) => recovery::run_backup_command(&arguments),
        Some(Command::Bench(arguments)) => bench::main(&arguments),
        Some(Command::Deploy(arguments)) => deploy::run_deploy_command(&arguments),
        Some(Command::Doctor(arguments)) => Ok(doctor::main(&arguments, &args)),
        Some(Command::Generate(arguments)) => {
            let command = CommandLine::command().long_about(PURPOSE);
            let script = arguments.run(command.after_long_help(shell::manual_text()))?;
            io::stdout().write_all(script.as_bytes())?;
            Ok(ExitCode::SUCCESS)
        }
        Some(Command::Migrate(arguments)) => migrate::main(&arguments),
        Some(Command::Node(arguments)) => node::run_node_command(&arguments),
        Some(Command::Proxy(arguments)) => proxy::main(&arguments),
        Some(Command::Restore(arguments)) => recovery::run_restore_command(&arguments),
        Some(Command::RollingRestart(arguments)) => restart::run_rolling_restart_command(&arguments),
        Some(Command::Settings(arguments)) => settings::run_settings_command(&arguments),
        Some(Command::Status(arguments)) => status::run_status_command(&arguments),
        Some(Command::Sync(arguments)) => sync::main(&arguments),
        Some(Command::Undo(arguments)) => recovery::run_undo_command(&arguments),
        Some(Command::Verify(arguments)) => verify::run_verify_command(&arguments),
        None => unreachable!("`run_subcommand` is called only if the first argument is the name of a subcommand"),
    }
}

/// Returns the options of the subcommand that `args` start with, including those of a nested subcommand.
fn find_options(args: &[String]) -> Vec<clap::Arg> {
    let root = CommandLine::command();
    let subcommand = args.first().and_then(|name| root.find_subcommand(name));
    let nested = subcommand
        .zip(args.get(1))
        .and_then(|(command, name)| command.find_subcommand(name));
    let commands = subcommand.into_iter().chain(nested);
    commands.flat_map(clap::Command::get_arguments).cloned().collect()
}

/// Turns the node's URL into the option `--host`, so that every subcommand accepts a URL as the shell does. The URL is
/// either `leading_url` or one of `args`. `env_var` looks up an environment variable.
///
/// clap cannot do this, because most subcommands already have optional positional arguments.
fn convert_url_to_option(
    args: &[String],
    leading_url: Option<&str>,
    env_var: impl Fn(&str) -> Option<String>,
) -> Result<Vec<String>, UsageError> {
    if leading_url.is_none() && args[0] == "sync" {
        return Ok(args.to_vec());
    }
    let options = find_options(args);
    let expects_value = |arg: &str| options.iter().any(|option| takes_next_argument(option, arg));
    let (own_args, literal_args) = args.split_at(args.iter().position(|arg| arg == "--").unwrap_or(args.len()));
    let mut converted: Vec<String> = Vec::new();
    let mut url = leading_url;
    for arg in own_args {
        if arg.starts_with('-') || !is_url(arg) || converted.last().is_some_and(|previous| expects_value(previous)) {
            converted.push(arg.clone());
        } else if matches!(&converted[..], [command, action, ..] if command == "backup" && action == "search") {
            // Connecting to a URL that the user meant to search for would send the credentials to that site.
            let hint = "put the node's URL before the word backup, or put -- before a URL to search for";
            return Err(UsageError(format!("ambiguous URL argument; {hint}")));
        } else if takes_backup_name(args) && leaks_environment_credentials(arg, &env_var) {
            // The user may have meant the location of a backup, e.g. in a bucket.
            let hint = "put a node's URL before the subcommand, or name a backup as `quorlite backup list` prints it";
            return Err(UsageError(format!("ambiguous URL argument; {hint}")));
        } else if url.replace(arg).is_some() {
            return Err(UsageError(
                "more than one URL; separate several nodes with commas".to_owned(),
            ));
        }
    }
    converted.extend(url.map(|url| format!("--host={url}")));
    converted.extend_from_slice(literal_args);
    Ok(converted)
}

/// Returns whether the subcommand that `args` start with accepts the name of a backup.
fn takes_backup_name(args: &[String]) -> bool {
    let names = Vec::from_iter(args.iter().map(String::as_str).filter(|arg| !is_url(arg)));
    matches!(names[..], ["backup", "verify", ..] | ["restore", "backup", ..])
}

/// Returns whether `arg` is the name of `option`, and the option takes the next argument as its value.
fn takes_next_argument(option: &clap::Arg, arg: &str) -> bool {
    let longs = option.get_long_and_visible_aliases().unwrap_or_default();
    let shorts = option.get_short_and_visible_aliases().unwrap_or_default();
    let is_named =
        longs.iter().any(|long| arg == format!("--{long}")) || shorts.iter().any(|short| arg == format!("-{short}"));
    is_named && option.get_action().takes_values() && !option.is_require_equals_set()
}

/// Rejects a long option with one dash, which is how `quorlited` spells its flags. clap would read `-dry-run` as the
/// option `-d` with the value `ry-run`.
fn reject_single_dash(args: &[String]) -> Result<(), UsageError> {
    let options = find_options(args);
    let long_names: Vec<&str> = options.iter().filter_map(clap::Arg::get_long).collect();
    let own_args = args.iter().take_while(|arg| *arg != "--");
    let mut names = own_args.filter_map(|arg| arg.strip_prefix('-')?.split('=').next());
    match names.find(|name| long_names.contains(name)) {
        Some(name) => Err(UsageError(format!("unknown option -{name}; did you mean --{name}?"))),
        None => Ok(()),
    }
}
