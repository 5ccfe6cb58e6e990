//! Command-line parsing for `quorlite run`. The `run` crate implements the subcommand, which runs a SQLite application
//! on one of several machines with automatic failover.

#![cfg_attr(
    not(target_os = "linux"),
    expect(unused, reason = "only Linux can intercept system calls")
)]

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use client::Endpoints;

use crate::Error;
use crate::arguments::{CliArgs, CliFlag, format_help};
use crate::client::options::{
    CA_CERT_FLAG, CLIENT_CERT_FLAG, CLIENT_KEY_FLAG, INSECURE_FLAG, PASSWORD_FILE_FLAG, USER_FLAG, flag,
    parse_client_settings, parse_endpoints,
};

const FLAGS: &[CliFlag] = &[
    flag("help", Some('h'), None, "show this help"),
    flag(
        "name",
        None,
        Some("NAME"),
        "application name; must be the same on every machine",
    ),
    flag(
        "data",
        None,
        Some("DIR"),
        "directory that contains all of the application's databases and files",
    ),
    flag(
        "exclude",
        None,
        Some("PATTERN,…"),
        "paths in the data directory that are not replicated, e.g. '*.log,/cache'",
    ),
    flag(
        "port",
        None,
        Some("PORT"),
        "port that the application listens on; standby machines forward connections on this port to the active \
         machine",
    ),
    flag(
        "address",
        None,
        Some("HOST[:PORT]"),
        "address that other machines use to reach the application (default: auto-detected)",
    ),
    flag(
        "nodes",
        None,
        Some("[https://]HOST[:PORT],…"),
        "addresses of one or more cluster nodes (default: 127.0.0.1:4001); the remaining nodes are discovered \
         automatically",
    ),
    flag(
        "import",
        None,
        None,
        "replace the cluster's files with the changed files in the data directory",
    ),
    flag(
        "discard",
        None,
        None,
        "move the changed files in the data directory to .quorlite/kept-TIME, and use the cluster's files",
    ),
    flag(
        "to",
        None,
        Some("MACHINE"),
        "for move: host name or HOST:PORT of the standby (default: any standby)",
    ),
    flag("metrics", None, None, "for status: print Prometheus metrics"),
    USER_FLAG,
    PASSWORD_FILE_FLAG,
    INSECURE_FLAG,
    CA_CERT_FLAG,
    CLIENT_CERT_FLAG,
    CLIENT_KEY_FLAG,
];

const USAGE: &str = "usage: quorlite run --name NAME --data DIR [options] -- COMMAND [ARGUMENT…]\n       \
     quorlite run status [--metrics] [options]\n       \
     quorlite run move --name NAME [--to MACHINE] [options]\n       \
     quorlite run export --name NAME --data DIR [options]\n       \
     quorlite run remove --name NAME [options]\n\n\
     EXPERIMENTAL. Runs a SQLite application on one of several machines; use the same command on each. Every\n\
     commit is replicated to the cluster before it returns. If the active machine fails, a standby takes over.\n\
     A crash can lose recent changes to other files; see docs/guides/run.md for the exact guarantees.\n\n";

/// Each subcommand and the flags that it accepts in addition to the connection flags. The empty name runs an
/// application.
const SUBCOMMANDS: &[(&str, &[&str])] = &[
    ("", &["name", "data", "exclude", "port", "address", "import", "discard"]),
    ("status", &["metrics"]),
    ("move", &["name", "to"]),
    ("export", &["name", "data"]),
    ("remove", &["name"]),
];

/// Runs `quorlite run` with the arguments that follow the subcommand name.
///
/// # Errors
///
/// Fails if the command line is invalid, or if the application's databases cannot be replicated safely.
#[cfg(target_os = "linux")]
pub fn main(args: &[String]) -> anyhow::Result<ExitCode> {
    if let [first, descriptor, _, command @ ..] = args
        && first == run::GUARD_FLAG
    {
        run::guard(descriptor, command)?;
        return Ok(ExitCode::SUCCESS);
    }
    let arguments = CliArgs::parse(FLAGS, args)?;
    arguments.reject_duplicates()?;
    if arguments.is_set("help") {
        std::io::stdout().write_all(format!("{USAGE}{}", format_help(FLAGS)).as_bytes())?;
        return Ok(ExitCode::SUCCESS);
    }
    // A word after `--` is the application's command, even if it is named like a subcommand.
    let subcommand = match &arguments.positional[..] {
        [word] if !args.iter().any(|arg| arg == "--") => SUBCOMMANDS.iter().find(|(name, _)| name == word),
        _ => None,
    };
    let (subcommand, allowed) = subcommand.unwrap_or(&SUBCOMMANDS[0]);
    let mut flags = SUBCOMMANDS.iter().flat_map(|(_, flags)| *flags);
    if let Some(flag) = flags.find(|flag| arguments.value(flag).is_some() && !allowed.contains(flag)) {
        return Err(Error::Usage(format!(
            "run: --{flag} does not apply to this command\n\n{}",
            USAGE.trim_end()
        ))
        .into());
    }
    let (access, name) = (build_cluster_access(&arguments)?, || required_value(&arguments, "name"));
    let output = match *subcommand {
        "status" if arguments.is_set("metrics") => run::status(&access, run::StatusFormat::Metrics)?,
        "status" => run::status(&access, run::StatusFormat::Text)?,
        "move" => run::move_application(&access, name()?, arguments.value("to"))?,
        "export" => run::export_application(&access, name()?, required_value(&arguments, "data")?.as_ref())?,
        "remove" => run::remove_application(&access, name()?)?,
        _ => {
            let code = run::run(&access, &parse_options(&arguments)?)?;
            return Ok(ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX)));
        }
    };
    std::io::stdout().write_all(output.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Always fails. `quorlite run` intercepts the application's system calls, which is supported only on Linux.
#[cfg(not(target_os = "linux"))]
pub fn main(_: &[String]) -> anyhow::Result<ExitCode> {
    Err(Error::Usage("run: only supported on Linux".to_owned()).into())
}

fn required_value<'a>(arguments: &'a CliArgs, flag: &str) -> Result<&'a str, Error> {
    let missing = || Error::Usage(format!("run: --{flag} is required\n\n{}", USAGE.trim_end()));
    arguments.value(flag).ok_or_else(missing)
}

#[cfg(target_os = "linux")]
fn parse_options(arguments: &CliArgs) -> Result<run::RunOptions, Error> {
    let patterns = arguments.value("exclude").into_iter().flat_map(|list| list.split(','));
    let excludes: Vec<String> = patterns.map(str::to_owned).collect();
    let is_valid = |pattern: &String| pattern.contains(|c| !matches!(c, '/' | '.')) && !pattern.contains("../");
    if let Some(pattern) = excludes.iter().find(|pattern| !is_valid(pattern)) {
        let text = format!("run: --exclude: invalid pattern {pattern:?}; name a path inside the data directory");
        return Err(Error::Usage(text));
    }
    if arguments.positional.is_empty() {
        let text = "run: missing application command; add it after two dashes, e.g. -- ./notes serve";
        return Err(Error::Usage(text.to_owned()));
    }
    Ok(run::RunOptions {
        name: required_value(arguments, "name")?.to_owned(),
        dir: PathBuf::from(required_value(arguments, "data")?),
        excludes,
        port: arguments.number("port")?,
        address: arguments.value("address").map(str::to_owned),
        local_changes: match (arguments.is_set("import"), arguments.is_set("discard")) {
            (false, false) => run::LocalChangePolicy::Cautious,
            (true, false) => run::LocalChangePolicy::Import,
            (false, true) => run::LocalChangePolicy::Discard,
            (true, true) => return Err(Error::Usage("run: cannot combine --import and --discard".to_owned())),
        },
        command: arguments.positional.clone(),
    })
}

/// Builds the cluster connection settings from the flags.
#[cfg(target_os = "linux")]
fn build_cluster_access(arguments: &CliArgs) -> anyhow::Result<Arc<run::ClusterAccess>> {
    let endpoints = match arguments.value("nodes") {
        Some(text) => Endpoints::parse(text).map_err(|reason| Error::Usage(format!("--nodes {text}: {reason}")))?,
        // Do not pass the arguments, because `--port` is the application's port here.
        None => parse_endpoints(&CliArgs::default(), std::env::var("RQLITE_HOST").ok().as_deref())?,
    };
    Ok(run::ClusterAccess::new(parse_client_settings(arguments, endpoints)?))
}
