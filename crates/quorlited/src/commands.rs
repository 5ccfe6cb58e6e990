//! Offline subcommands, such as `quorlited check`, which work on files and do not need a running server.

pub mod cert;
mod check;
mod files;
pub mod recover;
pub(crate) mod restore;
mod setup;
mod user;
mod users_file;

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueHint};
use store::node::is_data_directory;

use crate::flags::{self, FlagType};
use crate::process::block_on;

#[cfg(test)]
mod tests;

/// An offline subcommand and its arguments.
#[derive(Debug, Parser)]
#[command(
    name = "quorlited",
    bin_name = "quorlited",
    no_binary_name = true,
    disable_help_subcommand = true
)]
pub enum Command {
    /// Test a backup configuration, or generate a key for encrypted backups.
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Generate a TLS certificate for each host.
    Cert(cert::CertArguments),
    /// Check a stopped node's identity, Raft log and database for corruption and for consistency with each other.
    Check(check::CheckArguments),
    /// Write the man pages, or print a tab completion script.
    Generate(common::cli_docs::GenerateArguments),
    /// Make a stopped node the only member of its cluster, after a majority of the voters is permanently lost.
    Recover(recover::RecoverArguments),
    /// Restore the database to a point in time, as a new single-node cluster.
    Restore(restore::RestoreArguments),
    /// Generate the certificates, users and settings of a secure cluster, or add hosts to it.
    Setup(setup::SetupArguments),
    /// Add, list or remove users, or rotate their passwords and tokens.
    #[command(
        subcommand,
        after_help = "A generated secret is printed once, on standard output. Copy the updated files to every node, e.g. with\n`quorlite deploy`; no restart is needed."
    )]
    User(user::UserCommand),
}

/// A subcommand of `quorlited backup`.
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Test a configuration: write, read, list and delete small objects for -auto-backup, or check that the backup exists
    /// for -auto-restore.
    Check {
        /// The -auto-backup or -auto-restore configuration file.
        file: PathBuf,
        /// The node's data directory. With it, the test fails if a backup directory has lost its backups.
        data_dir: Option<PathBuf>,
    },
    /// Generate a key for encrypted backups; set "key_file" in the backup configuration to its path.
    Key {
        /// The file to create.
        file: PathBuf,
    },
}

impl Command {
    /// Parses the arguments after the program name. Returns `None` if they should start a server instead.
    ///
    /// An existing data directory takes precedence over a subcommand with the same name. For example, `quorlited check`
    /// starts a node if `./check` is a data directory.
    pub fn from_args(args: &[String]) -> Option<Result<Self, clap::Error>> {
        let name = args.first()?;
        if args.len() == 1 && is_data_directory(Path::new(name)) {
            return None;
        }
        if let Some(message) = describe_removed_command(name, &args[1..]) {
            return Some(Err(clap::Error::raw(
                ErrorKind::InvalidSubcommand,
                format!("{message}\n"),
            )));
        }
        if !Self::has_subcommand(name) {
            return None;
        }
        // Like the server's flags, long options can be written with a single dash, e.g. `-json`.
        let mut is_after_options = false;
        Some(Self::parse_and_check(args.iter().map(|arg| {
            is_after_options |= arg == "--";
            match arg.as_bytes() {
                [b'-', b'a'..=b'z', _, ..] if !is_after_options => format!("-{arg}"),
                _ => arg.clone(),
            }
        })))
    }

    fn parse_and_check(args: impl Iterator<Item = String>) -> Result<Self, clap::Error> {
        let matches = Self::command().try_get_matches_from(args)?;
        if let Some(("setup", arguments)) = matches.subcommand() {
            setup::check_argument_order(arguments)?;
        }
        Self::from_arg_matches(&matches)
    }

    /// Runs the subcommand and returns its exit code. An error should end the process with exit code 1.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let output = match self {
            Self::Check(arguments) => return Ok(check::run(&arguments)),
            Self::Generate(arguments) => {
                let script = use_single_dashes(arguments.run(describe_command_line())?);
                io::stdout().write_all(script.as_bytes())?;
                return Ok(ExitCode::SUCCESS);
            }
            Self::Recover(arguments) => return block_on(recover::run(&arguments))?.map(|()| ExitCode::SUCCESS),
            Self::Restore(arguments) => return block_on(restore::run(arguments))?.map(|()| ExitCode::SUCCESS),
            Self::Backup(BackupCommand::Check { file, data_dir }) => {
                format!("ok: {}", block_on(backup::check(&file, data_dir.as_deref()))??)
            }
            Self::Backup(BackupCommand::Key { file }) => format!(
                "ok: wrote a new key to {} (public key: {}). Store a copy in a safe place, because the backups cannot \
                 be decrypted without this file",
                file.display(),
                backup::create_key_file(&file)?
            ),
            Self::Cert(arguments) => cert::run(&arguments)?,
            Self::Setup(arguments) => setup::run(&arguments)?,
            Self::User(command) => return user::run(&command).map(|()| ExitCode::SUCCESS),
        };
        writeln!(io::stdout(), "{output}")?;
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns the error for a command of a release candidate that no longer exists. Without it, `quorlited token` in an old
/// script would start a server in a new directory named `token`.
fn describe_removed_command(name: &str, args: &[String]) -> Option<&'static str> {
    let has_option = |option: &str| {
        let mut options = args
            .iter()
            .take_while(|arg| *arg != "--")
            .filter(|arg| arg.starts_with('-'));
        options.any(|arg| arg.trim_start_matches('-').split('=').next() == Some(option))
    };
    match name {
        "password" => {
            Some("`quorlited password` no longer exists; use `quorlited user add` or `quorlited user rotate`")
        }
        "token" => Some(
            "`quorlited token` no longer exists; use `quorlited user add` with --token, or generate a cluster secret \
             with `head -c 32 /dev/urandom | base64`",
        ),
        "cert" if has_option("cluster") => {
            Some("--cluster no longer exists; use `quorlited setup`, which accepts the same directory")
        }
        "restore" if has_option("index") => Some("--index no longer exists; use --at"),
        _ => None,
    }
}

/// Describes the subcommands and the server's flags for `quorlited generate`. The flags are parsed by [`flags::parse`],
/// not by clap.
fn describe_command_line() -> clap::Command {
    let server_flags = flags::ALL_FLAGS.iter().map(|flag| {
        let arg = Arg::new(flag.name).long(flag.name).help(flags::describe_flag(flag));
        match flag.kind {
            FlagType::Bool => arg.action(ArgAction::SetTrue),
            FlagType::Text => arg.value_name(flag.kind.value_name()).value_hint(ValueHint::FilePath),
            _ => arg.value_name(flag.kind.value_name()).value_hint(ValueHint::Other),
        }
    });
    let data_directory = Arg::new("DATA_DIRECTORY")
        .value_hint(ValueHint::DirPath)
        .help("directory for the node's database and Raft log");
    Command::command()
        .about("Replicate a SQLite database across a cluster and serve it over HTTP")
        .long_about(
            "Start a Quorlite node, or run a subcommand. The subcommands of quorlited act on files, and quorlite acts \
             on a running cluster. Flags can start with one or two dashes, and must come before the data directory.",
        )
        .version(env!("CARGO_PKG_VERSION"))
        .disable_version_flag(true)
        .subcommand_required(false)
        .args(server_flags)
        .arg(data_directory)
}

/// Makes a completion script offer the server's flags with one dash, as in the help text and the documentation. clap
/// supports only two dashes.
fn use_single_dashes(script: String) -> String {
    flags::ALL_FLAGS.iter().fold(script, |script, flag| {
        let name = flag.name;
        // fish declares an option with two dashes as `-l NAME`, and an option with one dash as `-o NAME`.
        script
            .replace(&format!("--{name}"), &format!("-{name}"))
            .replace(&format!(" -l {name} "), &format!(" -o {name} "))
    })
}
