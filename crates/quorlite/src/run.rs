//! Command-line parsing for `quorlite run`. The `run` crate implements the subcommand, which runs a SQLite application
//! on one of several machines with automatic failover.

#![cfg_attr(
    not(target_os = "linux"),
    expect(unused, reason = "only Linux can intercept system calls")
)]

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::Error;
use crate::arguments::{CliArgs, CliFlag, format_help};
use crate::client::options::{
    CA_CERT_FLAG, CLIENT_CERT_FLAG, CLIENT_KEY_FLAG, Endpoints, INSECURE_FLAG, PASSWORD_FILE_FLAG, USER_FLAG, flag,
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
        "directory that contains all of the application's databases",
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
        "if the data directory contains databases that did not come from the cluster, upload them and replace the \
         cluster's copies",
    ),
    flag(
        "discard",
        None,
        None,
        "if the data directory contains databases that did not come from the cluster, move them to a backup \
         directory and use the cluster's copies",
    ),
    USER_FLAG,
    PASSWORD_FILE_FLAG,
    INSECURE_FLAG,
    CA_CERT_FLAG,
    CLIENT_CERT_FLAG,
    CLIENT_KEY_FLAG,
];

const USAGE: &str = "usage: quorlite run --name NAME --data DIR [options] -- COMMAND [ARGUMENT…]\n       \
     quorlite run status [options]\n\n\
     Runs a SQLite application on one of several machines; use the same command on each. Every commit is\n\
     replicated to the cluster before it returns. If the active machine fails, a standby takes over.\n\n";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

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
    if arguments.positional == ["status"] && arguments.value("name").is_none() {
        std::io::stdout().write_all(run::status(&build_cluster_access(&arguments)?)?.as_bytes())?;
        return Ok(ExitCode::SUCCESS);
    }
    let options = parse_options(&arguments)?;
    let code = run::run(&build_cluster_access(&arguments)?, &options)?;
    Ok(ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX)))
}

/// Always fails. `quorlite run` intercepts the application's system calls, which is supported only on Linux.
#[cfg(not(target_os = "linux"))]
pub fn main(_: &[String]) -> anyhow::Result<ExitCode> {
    Err(Error::Usage("run: only supported on Linux".to_owned()).into())
}

#[cfg(target_os = "linux")]
fn parse_options(arguments: &CliArgs) -> Result<run::RunOptions, Error> {
    let required = |flag: &str| {
        let missing = || Error::Usage(format!("run: --{flag} is required\n\n{}", USAGE.trim_end()));
        arguments.value(flag).map(str::to_owned).ok_or_else(missing)
    };
    if arguments.positional.is_empty() {
        let text = "run: missing application command; add it after two dashes, e.g. -- ./notes serve";
        return Err(Error::Usage(text.to_owned()));
    }
    Ok(run::RunOptions {
        name: required("name")?,
        dir: PathBuf::from(required("data")?),
        port: arguments.number("port")?,
        address: arguments.value("address").map(str::to_owned),
        unknown_databases: match (arguments.is_set("import"), arguments.is_set("discard")) {
            (false, false) => run::UnknownDatabasePolicy::Reject,
            (true, false) => run::UnknownDatabasePolicy::Import,
            (false, true) => run::UnknownDatabasePolicy::Discard,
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
        None => parse_endpoints(arguments, std::env::var("RQLITE_HOST").ok().as_deref())?,
    };
    let settings = parse_client_settings(arguments)?;
    let (scheme, tls) = (endpoints.scheme, settings.tls);
    let url = |host: &String| format!("{}://{host}{}", scheme.name(), endpoints.prefix);
    Ok(Arc::new(run::ClusterAccess {
        nodes: Mutex::new(endpoints.hosts.iter().map(url).collect()),
        user: settings.user,
        create_client: Box::new(move || {
            tls.build_client(scheme, CONNECT_TIMEOUT)
                .map_err(|error| error.to_string())
        }),
    }))
}
