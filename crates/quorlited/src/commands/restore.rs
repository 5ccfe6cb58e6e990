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
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use backup::archive::{DEFAULT_LIST_WINDOW_US, ListedEntry, Recovery, format_utc, parse_time as time};
use net::{NodeSecrets, TcpTransport};
use store::config::EXTENSIONS_DIR;
use store::environment::{self, Environment, HostMachine, Runner, open_log_disk};
use store::error::error_chain;
use store::node::archive::RecoveryTarget;

use crate::extensions;
use crate::process::{SecureRandom, WallClock};

#[cfg(test)]
mod tests;

const USAGE: &str = "\
Usage: quorlited restore --from FILE [--at TIME | --index N] <data directory>
       quorlited restore --from FILE --list [--since TIME] [--at TIME | --index N]

Restores the database to a point in time, as a new single-node cluster in an empty data directory. Requires a log
archive, which is enabled by \"continuous\": true in the -auto-backup configuration. Running clusters are not affected.

  --from FILE
    \tpath to the -auto-backup configuration file
  --at TIME
    \trestore to this time, e.g. \"2026-12-01 10:15:00\"; UTC unless it ends with an offset such as +01:00
  --index N
    \trestore up to and including this log entry
  --list
    \tlist the index, time and statements of archived entries, to help you find the last good entry
  --since TIME
    \tstart the list at this time; defaults to one hour before the end of the list
  --cluster ID
    \tcluster to restore, if several clusters wrote to the archive at the same time
  --extensions-path PATH
    \tpath to a SQLite extension that the cluster uses; can be repeated

Without --at or --index, the latest archived state is restored.
";

/// The subdirectory of the target data directory in which the restored node is assembled.
const STAGING_DIR: &str = "restoring";

/// The name of the node's identity file, which is the last file to be moved into the data directory. A node does not
/// start if its directory contains data but no identity file, so an interrupted restore cannot be mistaken for a
/// complete one.
const IDENTITY_FILE: &str = "identity";

/// Minimum time between progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// The log archive to restore from.
#[derive(Debug, PartialEq, Eq)]
struct ArchiveSource {
    /// The `-auto-backup` configuration file.
    config_path: PathBuf,
    /// The cluster ID given with `--cluster`.
    cluster: Option<String>,
}

/// The parsed arguments of `quorlited restore`.
#[derive(Debug, PartialEq, Eq)]
enum RestoreCommand {
    Help,
    List {
        source: ArchiveSource,
        since_us: Option<i64>,
        until: RecoveryTarget,
    },
    Restore {
        source: ArchiveSource,
        until: RecoveryTarget,
        dir: PathBuf,
        extensions: Vec<PathBuf>,
    },
}

/// Runs `quorlited restore` and returns its exit code: 0 on success, 1 on failure, 2 for a usage error. Returns `None`
/// if the arguments do not select this subcommand.
pub fn run(args: &[String]) -> Option<ExitCode> {
    let (first, rest) = args.split_first()?;
    if first != "restore" {
        return None;
    }
    // Ignore write errors: if stderr is closed, the exit code still reports the result.
    let print_stderr = |text: &str| drop(write!(io::stderr(), "{text}"));
    Some(match parse_args(rest) {
        Ok(RestoreCommand::Help) => {
            print_stderr(USAGE);
            ExitCode::SUCCESS
        }
        Err(message) => {
            print_stderr(&format!("{message}\n\n{USAGE}"));
            ExitCode::from(2)
        }
        Ok(command) => match execute_command(command) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                print_stderr(&format!("failed: {error:#}\n"));
                ExitCode::FAILURE
            }
        },
    })
}

fn parse_args(args: &[String]) -> Result<RestoreCommand, String> {
    let (mut from, mut dir, mut is_list, mut since_us) = (None, None, false, None);
    let (mut until, mut extensions, mut cluster) = (RecoveryTarget::End, Vec::new(), None);
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let name = arg.trim_start_matches('-');
        let mut value = || args.next().ok_or(format!("{arg} requires a value"));
        match (arg.starts_with('-'), name) {
            (true, "h" | "help") => return Ok(RestoreCommand::Help),
            (true, "list") => is_list = true,
            (true, "from") => from = Some(PathBuf::from(value()?)),
            (true, "cluster") => cluster = Some(value()?.clone()),
            (true, "since") => since_us = Some(time(value()?)?),
            (true, "extensions-path") => extensions.push(PathBuf::from(value()?)),
            (true, "at" | "index") if until != RecoveryTarget::End => {
                return Err("specify either --at or --index, and only once".to_owned());
            }
            (true, "at") => until = RecoveryTarget::Time(time(value()?)?),
            (true, "index") => {
                let text = value()?;
                let index = text
                    .parse()
                    .map_err(|_| format!("invalid log index for --index: {text}"))?;
                until = RecoveryTarget::Index(index);
            }
            (true, _) => return Err(format!("unknown flag {arg}")),
            (false, _) if dir.is_some() => return Err("restore accepts only one data directory".to_owned()),
            (false, _) => dir = Some(PathBuf::from(arg)),
        }
    }
    let from = from.ok_or("restore requires --from FILE, the path to the -auto-backup configuration")?;
    let source = ArchiveSource {
        config_path: from,
        cluster,
    };
    match (is_list, dir) {
        (true, None) => Ok(RestoreCommand::List {
            source,
            since_us,
            until,
        }),
        (true, Some(_)) => Err("--list takes no data directory, because listing does not restore anything".to_owned()),
        (false, None) => Err("restore requires a data directory, which must be empty or not exist yet".to_owned()),
        (false, Some(_)) if since_us.is_some() => {
            Err("--since requires --list; use --at to choose the time to restore to".to_owned())
        }
        (false, Some(dir)) => Ok(RestoreCommand::Restore {
            source,
            until,
            dir,
            extensions,
        }),
    }
}

fn execute_command(command: RestoreCommand) -> anyhow::Result<()> {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.thread_stack_size(store::STACK_BYTES).enable_all().build()?;
    let result = runtime.block_on(async {
        match command {
            RestoreCommand::Help => Ok(()),
            RestoreCommand::List {
                source,
                since_us,
                until,
            } => list_archived_entries(&source, since_us, until).await,
            RestoreCommand::Restore {
                source,
                until,
                dir,
                extensions,
            } => restore_into_data_dir(&source, until, &dir, extensions).await,
        }
    });
    runtime.shutdown_background();
    result
}

/// Prints the index, time and statements of each archived entry from `since_us` (microseconds since the Unix epoch) to
/// `until`. If `since_us` is `None`, the list covers the hour before `until`.
async fn list_archived_entries(
    source: &ArchiveSource,
    since_us: Option<i64>,
    until: RecoveryTarget,
) -> anyhow::Result<()> {
    let recovery = Recovery::open(&source.config_path, source.cluster.as_deref()).await?;
    let end_us = match until.time_us() {
        Some(time_us) => time_us,
        None => recovery.fetch_end_time_us(until).await?,
    };
    let since_us = since_us.unwrap_or(end_us.saturating_sub(DEFAULT_LIST_WINDOW_US));
    let mut write_error = None;
    let mut print_entry = |entry: ListedEntry| {
        let text = entry.text.replace(['\n', '\r'], " ");
        let written = writeln!(
            io::stdout(),
            "{:>12}  {}  {text}",
            entry.index,
            format_utc(entry.time_us)
        );
        write_error = write_error.take().or(written.err());
    };
    recovery.list(since_us, until, &mut print_entry).await?;
    // Ignore a broken pipe: a reader such as `head` may exit early.
    let failed = write_error.filter(|error| error.kind() != io::ErrorKind::BrokenPipe);
    failed.map_or(Ok(()), |error| Err(error.into()))
}

/// Restores the database as of `until` into the data directory `dir`, and prints the command that starts the new node.
async fn restore_into_data_dir(
    source: &ArchiveSource,
    until: RecoveryTarget,
    dir: &Path,
    extensions: Vec<PathBuf>,
) -> anyhow::Result<()> {
    let recovery = Recovery::open(&source.config_path, source.cluster.as_deref()).await?;
    let staging = create_staging_dir(dir)?;
    let restored = restore_to_staging(&recovery, until, &staging, extensions).await;
    if restored.is_err() {
        // Report the original error even if cleanup fails. The next attempt removes any leftovers.
        fs::remove_dir_all(&staging).ok();
    }
    let restored = restored?;
    move_into_data_dir(&staging, dir)
        .with_context(|| format!("could not move the restored files into {}", dir.display()))?;
    let mut out = io::stdout().lock();
    let (index, time) = (restored.index, format_utc(restored.time_us));
    writeln!(
        out,
        "restored: entry {index} at {time} UTC, content hash {:016x}",
        restored.hash
    )?;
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
    let (replay_dir, node_dir) = (staging.join("replay"), staging.join("node"));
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
    };
    let hash = replay.create_cluster(&node_dir, environment).await;
    Ok(RestoreSummary {
        index: revision.index,
        time_us: revision.clock_us,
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
