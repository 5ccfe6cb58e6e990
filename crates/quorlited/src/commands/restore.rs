//! `quorlited restore`: restores a backup repository without a running cluster. With `--list`, prints what can be
//! restored instead.
//!
//! For example, `quorlited restore --from backup.json --at "2026-12-01 10:15:00" DIR` creates a single-node cluster in
//! `DIR` with the database as it was at that time:
//!
//! ```text
//!  repository ───► DIR/restoring/replay ──► DIR/restoring/node ──► DIR
//!                  backup + log entries     new cluster
//! ```
//!
//! Invariant: a node cannot mistake `DIR` for a valid data directory until the restore is complete and verified.

use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use backup::reports::{Detail, Progress, RestoreRequest, SearchRequest};
use backup::{Offline, check_target, parse_time};
use clap::builder::NonEmptyStringValueParser;
use common::responses::task::Stage;
use common::restore_point::PointArguments;
use metrics::Registry;
use net::{NodeSecrets, TcpTransport};
use store::config::EXTENSIONS_DIR;
use store::environment::{self, Environment, HostMachine, Runner, open_log_disk};
use store::error::error_chain;
use store::{BuiltIn, LocalExtension};

use crate::extensions;
use crate::process::{SecureRandom, WallClock};

#[cfg(test)]
mod tests;

/// The subdirectory of the target data directory in which the restored node is assembled.
const STAGING_DIR: &str = "restoring";

/// The name of the node's identity file, which is the last file to be moved into the data directory. A node does not
/// start if its directory contains data but no identity file, so an interrupted restore cannot be mistaken for a
/// complete one.
pub(crate) const IDENTITY_FILE: &str = "identity";

/// Minimum time between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// Maximum number of writes that `--list` prints. If there are more, it prints the latest.
const LISTED_WRITES_MAX: usize = 100_000;

/// The arguments of `quorlited restore`.
#[derive(Debug, clap::Args)]
#[command(
    override_usage = "quorlited restore --from <FILE> [--at <TIME|INDEX> | --before <INDEX> | --backup <NAME>] <DIRECTORY>
       quorlited restore --from <FILE> --list [--since <TIME>] [--at <TIME|INDEX> | --before <INDEX>]",
    after_help = "Only reads the backup storage, so running clusters are not affected. Without --at, --before or --backup, the
newest state is restored."
)]
#[command(mut_arg("at", |at| at.value_parser(check_point)))]
pub struct RestoreArguments {
    /// The new node's data directory, which must be empty or not exist yet.
    #[arg(required_unless_present = "list", conflicts_with_all = ["list", "since"])]
    directory: Option<PathBuf>,
    /// Path to the -auto-backup configuration file.
    #[arg(long, value_name = "FILE")]
    from: PathBuf,
    #[command(flatten)]
    point: PointArguments,
    /// Restore the backup with this time or name, as printed by --list.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["point", "list"], value_parser = NonEmptyStringValueParser::new())]
    backup: Option<String>,
    /// List the histories, their backups and the latest writes; with --since, --at or --before, only the writes.
    #[arg(long)]
    list: bool,
    /// Start the list of writes at this time; defaults to one hour before the end of the list.
    #[arg(long, value_name = "TIME", value_parser = check_time)]
    since: Option<String>,
    /// The history to restore, if the location contains several.
    #[arg(long, value_name = "ID")]
    history: Option<String>,
    /// With --list, also show history IDs, log indexes and file names.
    #[arg(long, conflicts_with = "directory")]
    verbose: bool,
    /// Restore without comparing the recorded hashes, and even from a suspect backup.
    #[arg(long, conflicts_with = "list")]
    force: bool,
    /// Path to a SQLite extension that the cluster uses; can be repeated.
    #[arg(long, value_name = "PATH")]
    extensions_path: Vec<PathBuf>,
}

fn check_time(text: &str) -> Result<String, String> {
    parse_time(text).map(|_| text.to_owned())
}

fn check_point(text: &str) -> Result<String, String> {
    if text.is_empty() {
        return Err("expected a time or a log index".to_owned());
    }
    check_target(text).map(|()| text.to_owned())
}

/// Runs `quorlited restore`.
pub async fn run(arguments: RestoreArguments) -> anyhow::Result<()> {
    let repository = Offline::open(&arguments.from)?;
    let request = RestoreRequest {
        name: arguments.backup.unwrap_or_default(),
        at: arguments.point.to_parameter().unwrap_or_default(),
        history: arguments.history.unwrap_or_default(),
        is_forced: arguments.force,
    };
    let detail = if arguments.verbose {
        Detail::Verbose
    } else {
        Detail::Brief
    };
    let progress = Progress::default();
    let work = async {
        match arguments.directory {
            Some(dir) => {
                restore_into_data_dir(&repository, &request, &dir, &arguments.extensions_path, &progress).await
            }
            None => list(&repository, request, arguments.since, detail, &progress).await,
        }
    };
    let result = tokio::select! {
        result = work => result,
        never = show_progress(&progress) => never,
    };
    // The caller prints only the outermost message, so include the causes in it.
    result.map_err(|error| anyhow::anyhow!("{error:#}"))
}

async fn show_progress(progress: &Progress) -> ! {
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        let text = match progress.stage() {
            Stage::Downloading { bytes, total_bytes } => format!("downloaded {bytes} of {total_bytes} bytes"),
            Stage::Searching { bytes, total_bytes } => format!("searched {bytes} of {total_bytes} bytes"),
            Stage::Replaying { index } => format!("replayed the log archive up to entry {index}"),
            Stage::Checking => "checking the restored database".to_owned(),
            _ => "reading the list of backups".to_owned(),
        };
        let end = if io::stderr().is_terminal() { "\x1b[K\r" } else { "\n" };
        // Keep restoring even if standard error is closed.
        let _ = write!(io::stderr(), "{text}{end}");
    }
}

/// Prints what can be restored, and the position, time and statements of the writes up to the target of `request`.
async fn list(
    repository: &Offline,
    request: RestoreRequest,
    since: Option<String>,
    detail: Detail,
    progress: &Progress,
) -> anyhow::Result<()> {
    if since.is_none() && request.at.is_empty() {
        let listing = repository.list(detail).await?;
        ensure!(
            !listing.histories.is_empty(),
            "{}",
            listing.no_default_reason.unwrap_or_default()
        );
        print_lines(listing.summary)?;
        if request.history.is_empty() && listing.default.is_none() {
            return Ok(());
        }
    }
    let search = SearchRequest {
        since: since.unwrap_or_default(),
        at: request.at,
        contains: String::new(),
        history: request.history,
        count_max: LISTED_WRITES_MAX,
    };
    let found = repository.search(&search, progress).await?;
    print_lines(found.entries.iter().map(|entry| {
        let mark = if entry.has_error { "(returned an error) " } else { "" };
        let text = entry.text.replace(['\n', '\r'], " ");
        format!("{:>12}  {}  {mark}{text}", entry.position, format_time(&entry.time))
    }))?;
    if found.has_more {
        writeln!(
            io::stderr(),
            "warning: only the last {LISTED_WRITES_MAX} writes are listed"
        )?;
    }
    for gap in found.gaps {
        writeln!(io::stderr(), "warning: {}", gap.message)?;
    }
    Ok(())
}

/// Converts a time in RFC 3339 to the form that the examples of `--at` have.
fn format_time(time: &str) -> String {
    time.trim_end_matches('Z').replace('T', " ")
}

/// Ignores a broken pipe, because a reader such as `head` may exit early.
fn print_lines(lines: impl IntoIterator<Item = String>) -> io::Result<()> {
    match lines.into_iter().try_for_each(|line| writeln!(io::stdout(), "{line}")) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// Restores the requested state into the data directory `dir`, and prints the command that starts the new node.
async fn restore_into_data_dir(
    repository: &Offline,
    request: &RestoreRequest,
    dir: &Path,
    extensions: &[PathBuf],
    progress: &Progress,
) -> anyhow::Result<()> {
    let staging = create_staging_dir(dir)?;
    let restored = restore_to_staging(repository, request, &staging, extensions, progress).await;
    if restored.is_err() {
        // Report the original error even if cleanup fails. The next attempt removes any leftovers.
        fs::remove_dir_all(&staging).ok();
    }
    let (mut lines, flags) = restored?;
    move_into_data_dir(&staging, dir)
        .with_context(|| format!("could not move the restored files into {}", dir.display()))?;
    lines.push(format!("start it:  quorlited{flags} {}", dir.display()));
    lines.push("This is a new single-node cluster. Other nodes must join it with empty data directories.".to_owned());
    Ok(print_lines(lines)?)
}

/// Rebuilds the requested state in `staging/replay`, and creates a single-node cluster from it in `staging/node`. Returns
/// the lines that describe the result, and the flags that the new node needs, each preceded by a space.
async fn restore_to_staging(
    repository: &Offline,
    request: &RestoreRequest,
    staging: &Path,
    extension_paths: &[PathBuf],
    progress: &Progress,
) -> anyhow::Result<(Vec<String>, String)> {
    let node_dir = staging.join("node");
    let libraries = extensions::extract_libraries(extension_paths, &node_dir.join(EXTENSIONS_DIR))?;
    let restored = repository
        .restore(request, &staging.join("replay"), libraries.clone(), progress)
        .await?;
    progress.set(Stage::Checking);
    for warning in &restored.warnings {
        writeln!(io::stderr(), "warning: {warning}")?;
    }
    let enabled = match &restored.settings {
        Some(settings) => {
            let built_in = settings.extensions.iter().filter_map(|name| BuiltIn::from_name(name));
            let libraries = libraries
                .into_iter()
                .filter(|it| settings.extensions.contains(&it.descriptor().name));
            built_in.map(LocalExtension::BuiltIn).chain(libraries).collect()
        }
        None => libraries,
    };
    let foreign_keys = if restored.record.foreign_keys == Some(true) {
        " -fk"
    } else {
        ""
    };
    let flags = format!(
        "{foreign_keys}{}",
        extensions::format_extension_flags(&enabled, extension_paths)
    );
    let environment = Environment {
        transport: Arc::new(TcpTransport::new(
            PROGRESS_INTERVAL,
            environment::transfer_runtime,
            NodeSecrets::default(),
        )),
        disk: open_log_disk(&node_dir).map_err(|error| anyhow::anyhow!(error_chain(&error)))?,
        clock: Arc::new(WallClock),
        random: Arc::new(SecureRandom::from_system()?),
        runner: Runner::Threads,
        machine: HostMachine::default(),
        crash_guard: Arc::default(),
        metrics: Registry::default(),
    };
    let hash = restored
        .replay
        .create_cluster(
            &node_dir,
            environment,
            restored.record,
            enabled,
            restored.settings_change,
        )
        .await;
    let hash = hash.map_err(|error| anyhow::anyhow!(error_chain(&error)))?;
    let time = format_time(&restored.point.time);
    let lines = vec![
        format!(
            "restored: entry {} at {time} UTC, content hash {hash:016x}",
            restored.point.index
        ),
        format!("source:    history {}", restored.history),
    ];
    Ok((lines, flags))
}

/// Creates the staging directory inside `dir`, after removing any leftovers from an earlier attempt. Fails if `dir`
/// contains other files.
fn create_staging_dir(dir: &Path) -> anyhow::Result<PathBuf> {
    let staging = dir.join(STAGING_DIR);
    let create = || format!("could not create {}", staging.display());
    environment::create_data_dir(dir).with_context(create)?;
    for entry in fs::read_dir(dir).with_context(|| format!("could not list {}", dir.display()))? {
        let name = entry?.file_name();
        // Allow `lost+found`, because a newly created file system contains that directory.
        if name != "lost+found" && name != STAGING_DIR {
            bail!(
                "{} contains {name:?}; restore into a new or empty directory",
                dir.display()
            );
        }
    }
    if staging.exists() {
        fs::remove_dir_all(&staging).with_context(|| format!("could not remove {}", staging.display()))?;
    }
    for part in ["replay", "node"] {
        environment::create_data_dir(&staging.join(part)).with_context(create)?;
    }
    Ok(staging)
}

/// Moves the new node's files from the staging directory into `dir`, and fsyncs `dir`.
fn move_into_data_dir(staging: &Path, dir: &Path) -> anyhow::Result<()> {
    let node_dir = staging.join("node");
    let mut names = Vec::new();
    for entry in fs::read_dir(&node_dir)? {
        names.push(entry?.file_name());
    }
    ensure!(
        names.iter().any(|name| name == IDENTITY_FILE),
        "the restored data directory has no identity file"
    );
    names.sort_by_key(|name| name == IDENTITY_FILE);
    for name in names {
        // Make the other renames durable before moving the identity file, so that a crash cannot leave the identity
        // file in `dir` without the data.
        if name == IDENTITY_FILE {
            File::open(dir)?.sync_all()?;
        }
        fs::rename(node_dir.join(&name), dir.join(&name))?;
    }
    File::open(dir)?.sync_all()?;
    fs::remove_dir_all(staging)?;
    Ok(())
}
