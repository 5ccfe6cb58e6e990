//! Command-line parsing for `quorlite run`. The `supervisor` crate implements the subcommand, which runs a SQLite application
//! on one of several machines with automatic failover.

#![cfg_attr(
    not(target_os = "linux"),
    expect(unused, reason = "only Linux can intercept system calls")
)]

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use client::NodePool;

use crate::arguments::{CONNECTION_HEADING, SecurityArguments, UsageError, env_var, parse_endpoints};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Run a SQLite application with automatic failover (experimental).
#[derive(Args)]
#[command(
    subcommand_negates_reqs = true,
    override_usage = "quorlite run --name <NAME> --data <DIR> [OPTIONS] -- <APPLICATION>...
       quorlite run <COMMAND> [OPTIONS]",
    after_help = "Run the same command on each of several machines. Every commit is replicated to the cluster before it
returns. If the active machine fails, a standby takes over. A crash can lose recent changes to other files; see
docs/reference/run.md for the exact guarantees.",
    // The subcommands inherit the connection options.
    mut_args(|arg| match arg.get_help_heading() {
        Some(CONNECTION_HEADING) => arg.global(true),
        _ => arg,
    })
)]
pub struct RunArguments {
    #[command(subcommand)]
    operation: Option<Operation>,
    #[command(flatten)]
    application: Option<ApplicationArguments>,
    /// Addresses of one or more cluster nodes (default: 127.0.0.1:4001); the remaining nodes are discovered
    /// automatically.
    #[arg(long, value_name = "[https://]HOST[:PORT],…", help_heading = CONNECTION_HEADING)]
    nodes: Option<String>,
    #[command(flatten, next_help_heading = CONNECTION_HEADING)]
    security: SecurityArguments,
}

#[derive(Args)]
struct ApplicationArguments {
    /// Application name; must be the same on every machine.
    #[arg(long)]
    name: String,
    /// Directory that contains all of the application's databases and files.
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Paths in the data directory that are not replicated, e.g. '*.log,/cache'.
    #[arg(long, value_name = "PATTERN,…", value_delimiter = ',', value_parser = parse_exclude_pattern)]
    exclude: Vec<String>,
    /// Port that the application listens on; standby machines forward connections on this port to the active machine.
    #[arg(long)]
    port: Option<u16>,
    /// Address that other machines use to reach the application (default: auto-detected).
    #[arg(long, value_name = "HOST[:PORT]")]
    address: Option<String>,
    /// Replace all of the application's files in the cluster with the contents of the local data directory.
    #[arg(long)]
    import: bool,
    /// Use the cluster's files, and move any local files that differ from them to .quorlite/kept-TIME.
    #[arg(long, conflicts_with = "import")]
    discard: bool,
    /// The application's command line, e.g. -- ./notes serve.
    #[arg(last = true, required = true, value_name = "APPLICATION")]
    command: Vec<String>,
}

#[derive(Subcommand)]
enum Operation {
    /// List the applications, with their active and standby machines.
    Status {
        /// Print the status as Prometheus metrics.
        #[arg(long)]
        metrics: bool,
    },
    /// Move an application to a standby machine.
    Move {
        /// Application name.
        #[arg(long)]
        name: String,
        /// Host name or HOST:PORT of the standby (default: any standby).
        #[arg(long, value_name = "MACHINE")]
        to: Option<String>,
    },
    /// Copy an application's files from the cluster to a directory.
    Export {
        /// Application name.
        #[arg(long)]
        name: String,
        /// Directory to write the files to.
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
    },
    /// Delete a stopped application's files from the cluster.
    Remove {
        /// Application name.
        #[arg(long)]
        name: String,
    },
}

fn parse_exclude_pattern(pattern: &str) -> Result<String, &'static str> {
    let is_valid = pattern.contains(|c| !matches!(c, '/' | '.')) && !pattern.contains("../");
    is_valid
        .then(|| pattern.to_owned())
        .ok_or("the pattern must name a path inside the data directory")
}

/// Runs `quorlite run`.
///
/// # Errors
///
/// Fails if the command line is invalid, or if the application's databases cannot be replicated safely.
#[cfg(target_os = "linux")]
pub fn main(arguments: RunArguments) -> anyhow::Result<ExitCode> {
    let endpoints = match (&arguments.nodes, env_var("RQLITE_HOST")) {
        (None, Some(text)) => parse_endpoints("RQLITE_HOST", &text)?,
        (nodes, _) => parse_endpoints("--nodes", nodes.as_deref().unwrap_or("127.0.0.1"))?,
    };
    let access = NodePool::new(arguments.security.resolve(endpoints)?, CONNECT_TIMEOUT)?;
    let output = match (arguments.operation, arguments.application) {
        (Some(Operation::Status { metrics: true }), None) => {
            supervisor::status(&access, supervisor::StatusFormat::Metrics)?
        }
        (Some(Operation::Status { metrics: false }), None) => {
            supervisor::status(&access, supervisor::StatusFormat::Text)?
        }
        (Some(Operation::Move { name, to }), None) => supervisor::move_application(&access, &name, to.as_deref())?,
        (Some(Operation::Export { name, data }), None) => supervisor::export_application(&access, &name, &data)?,
        (Some(Operation::Remove { name }), None) => supervisor::remove_application(&access, &name)?,
        (None, Some(application)) => {
            let options = supervisor::RunOptions {
                name: application.name,
                dir: application.data,
                excludes: application.exclude,
                port: application.port,
                address: application.address,
                local_changes: match (application.import, application.discard) {
                    (true, _) => supervisor::LocalChangePolicy::Import,
                    (_, true) => supervisor::LocalChangePolicy::Discard,
                    _ => supervisor::LocalChangePolicy::Cautious,
                },
                command: application.command,
            };
            return Ok(ExitCode::from(
                u8::try_from(supervisor::run(&access, &options)?).unwrap_or(u8::MAX),
            ));
        }
        _ => return Err(UsageError("run: put the options after the name of the subcommand".to_owned()).into()),
    };
    std::io::stdout().write_all(output.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Always fails. `quorlite run` intercepts the application's system calls, which is supported only on Linux.
#[cfg(not(target_os = "linux"))]
pub fn main(_: RunArguments) -> anyhow::Result<ExitCode> {
    Err(UsageError("run: this command requires Linux; use a Linux container or virtual machine".to_owned()).into())
}
