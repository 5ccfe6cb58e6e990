//! `quorlited restore`: point-in-time recovery from the log archive. With `--list`, prints the archived entries
//! instead.
//!
//! For example, `quorlited restore --from backup.json --at "2026-12-01 10:15:00" DIR` creates a single-node cluster in
//! `DIR` with the database as it was at that time:
//!
//! ```text
//!  log archive ──► DIR/restoring/replay ──► DIR/restoring/node ──► DIR
//!                  base backup + entries    new cluster
//! ```
//!
//! Invariant: a node cannot mistake `DIR` for a valid data directory until the restore is complete and verified.

use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use backup::archive::{DEFAULT_LIST_WINDOW_US, ListedEntry, Recovery, format_utc, parse_time};
use metrics::Registry;
use net::{NodeSecrets, TcpTransport};
use store::config::EXTENSIONS_DIR;
use store::environment::{self, Environment, HostMachine, Runner, open_log_disk};
use store::error::error_chain;
use store::node::archive::RecoveryTarget;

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

/// The arguments of `quorlited restore`.
#[derive(Debug, clap::Args)]
#[command(
    override_usage = "quorlited restore --from <FILE> [--at <TIME> | --index <N>] <DIRECTORY>
       quorlited restore --from <FILE> --list [--since <TIME>] [--at <TIME> | --index <N>]",
    after_help = "Requires a log archive, which is enabled by \"continuous\": true in the -auto-backup configuration. Running
clusters are not affected. Without --at or --index, the latest archived state is restored."
)]
pub struct RestoreArguments {
    /// The new node's data directory, which must be empty or not exist yet.
    #[arg(required_unless_present = "list", conflicts_with_all = ["list", "since_us"])]
    directory: Option<PathBuf>,
    /// Path to the -auto-backup configuration file.
    #[arg(long, value_name = "FILE")]
    from: PathBuf,
    /// Restore to this time, e.g. "2026-12-01 10:15:00"; UTC unless it ends with an offset such as +01:00.
    #[arg(long = "at", value_name = "TIME", value_parser = parse_time)]
    at_us: Option<i64>,
    /// Restore up to and including this log entry.
    #[arg(long, value_name = "N", conflicts_with = "at_us")]
    index: Option<u64>,
    /// List the index, time and statements of archived entries, to help you find the last good entry.
    #[arg(long)]
    list: bool,
    /// Start the list at this time; defaults to one hour before the end of the list.
    #[arg(long = "since", value_name = "TIME", value_parser = parse_time)]
    since_us: Option<i64>,
    /// Cluster or history to restore, if the archive contains several.
    #[arg(long, value_name = "ID")]
    cluster: Option<String>,
    /// Restore without comparing the recorded hashes, and even from a suspect base backup.
    #[arg(long, conflicts_with = "list")]
    force: bool,
    /// Path to a SQLite extension that the cluster uses; can be repeated.
    #[arg(long, value_name = "PATH")]
    extensions_path: Vec<PathBuf>,
}

/// Runs `quorlited restore`.
pub async fn run(arguments: RestoreArguments) -> anyhow::Result<()> {
    let until = match (arguments.at_us, arguments.index) {
        (Some(time_us), _) => RecoveryTarget::Time(time_us),
        (None, Some(index)) => RecoveryTarget::Index(index),
        (None, None) => RecoveryTarget::End,
    };
    let mut recovery = Recovery::open(&arguments.from, arguments.cluster.as_deref()).await?;
    if arguments.force {
        recovery.skip_verification();
    }
    let result = match arguments.directory {
        Some(dir) => restore_into_data_dir(&recovery, until, &dir, arguments.extensions_path).await,
        None => list_archived_entries(&recovery, arguments.since_us, until).await,
    };
    // The caller prints only the outermost message, so include the causes in it.
    result.map_err(|error| anyhow::anyhow!("{error:#}"))
}

/// Prints the index, time and statements of each archived entry from `since_us` (microseconds since the Unix epoch) to
/// `until`. If `since_us` is `None`, the list covers the hour before `until`.
async fn list_archived_entries(
    recovery: &Recovery,
    since_us: Option<i64>,
    until: RecoveryTarget,
) -> anyhow::Result<()> {
    let end_us = match until.time_us() {
        Some(time_us) => time_us,
        None => recovery.fetch_end_time_us(until).await?,
    };
    let since_us = since_us.unwrap_or(end_us.saturating_sub(DEFAULT_LIST_WINDOW_US));
    let mut write_error = None;
    let mut print_entry = |entry: ListedEntry| {
        let text = entry.text.replace(['\n', '\r'], " ");
        let mark = if entry.has_error { "(returned an error) " } else { "" };
        let history = entry
            .history
            .map_or_else(String::new, |id| format!("(with --cluster {id:016x}) "));
        let written = writeln!(
            io::stdout(),
            "{:>12}  {}  {history}{mark}{text}",
            entry.index,
            format_utc(entry.time_us)
        );
        write_error = write_error.take().or(written.err());
    };
    let gaps = recovery.find_gaps(since_us, until, None).await?;
    recovery.list(since_us, until, &mut print_entry).await?;
    for gap in gaps {
        writeln!(io::stderr(), "warning: {}", gap.message)?;
    }
    // Ignore a broken pipe: a reader such as `head` may exit early.
    let failed = write_error.filter(|error| error.kind() != io::ErrorKind::BrokenPipe);
    failed.map_or(Ok(()), |error| Err(error.into()))
}

/// Restores the database as of `until` into the data directory `dir`, and prints the command that starts the new node.
async fn restore_into_data_dir(
    recovery: &Recovery,
    until: RecoveryTarget,
    dir: &Path,
    extensions: Vec<PathBuf>,
) -> anyhow::Result<()> {
    let staging = create_staging_dir(dir)?;
    let restored = restore_to_staging(recovery, until, &staging, extensions).await;
    if restored.is_err() {
        // Report the original error even if cleanup fails. The next attempt removes any leftovers.
        fs::remove_dir_all(&staging).ok();
    }
    let restored = restored?;
    move_into_data_dir(&staging, dir)
        .with_context(|| format!("could not move the restored files into {}", dir.display()))?;
    let mut out = io::stdout().lock();
    let index = restored.index;
    let time = format_utc(restored.time_us);
    writeln!(
        out,
        "restored: entry {index} at {time} UTC, content hash {:016x}",
        restored.hash
    )?;
    writeln!(out, "source:    cluster {:016x}", restored.cluster_id)?;
    let mut flags = if restored.foreign_keys { " -fk" } else { "" }.to_owned();
    flags.push_str(&restored.extension_flags);
    writeln!(out, "start it:  quorlited{flags} {}", dir.display())?;
    writeln!(
        out,
        "This is a new single-node cluster. Other nodes must join it with empty data directories."
    )?;
    Ok(())
}

/// The state that was restored, and the settings that the new node needs.
struct RestoreSummary {
    /// The index of the last log entry that was replayed.
    index: u64,
    /// The time of the last replayed log entry, in microseconds since the Unix epoch.
    time_us: i64,
    /// The ID of the cluster that wrote that entry.
    cluster_id: u64,
    /// The content hash of the restored database.
    hash: u64,
    foreign_keys: bool,
    /// The command-line flags that load the cluster's SQLite extensions, each preceded by a space.
    extension_flags: String,
}

/// Replays the log archive up to `until` in `staging/replay`, and creates a single-node cluster from the result in
/// `staging/node`.
async fn restore_to_staging(
    recovery: &Recovery,
    until: RecoveryTarget,
    staging: &Path,
    extension_paths: Vec<PathBuf>,
) -> anyhow::Result<RestoreSummary> {
    let replay_dir = staging.join("replay");
    let node_dir = staging.join("node");
    let libraries = extensions::extract_libraries(&extension_paths, &node_dir.join(EXTENSIONS_DIR))?;
    let mut last_report = None::<Instant>;
    let mut progress = |index: u64, time_us: i64| {
        if last_report.is_none_or(|last_report| last_report.elapsed() >= PROGRESS_INTERVAL) {
            last_report = Some(Instant::now());
            let end = if io::stderr().is_terminal() { "\r" } else { "\n" };
            // Keep restoring even if standard error is closed.
            let _ = write!(
                io::stderr(),
                "replayed the log archive up to entry {index} ({} UTC){end}",
                format_utc(time_us)
            );
        }
    };
    let replay = recovery.build(until, &replay_dir, libraries, &mut progress).await?;
    let revision = replay.revision();
    let foreign_keys = replay.enforces_foreign_keys();
    let flags = extensions::format_extension_flags(&replay.extensions(), &extension_paths);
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
    let hash = replay
        .create_cluster(&node_dir, environment, recovery.opened_us())
        .await;
    Ok(RestoreSummary {
        index: revision.index,
        time_us: revision.clock_us,
        cluster_id: revision.cluster_id,
        hash: hash.map_err(|error| anyhow::anyhow!(error_chain(&error)))?,
        foreign_keys,
        extension_flags: flags,
    })
}

/// Creates the staging directory inside `dir`, after removing any leftovers from an earlier attempt. Fails if `dir`
/// contains other files.
fn create_staging_dir(dir: &Path) -> anyhow::Result<PathBuf> {
    let staging = dir.join(STAGING_DIR);
    let create = || format!("could not create {}", staging.display());
    fs::create_dir_all(dir).with_context(create)?;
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
        fs::create_dir_all(staging.join(part)).with_context(create)?;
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
