//! `quorlite backup`, which downloads a backup, or takes, lists, searches, verifies or retires automatic backups.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::bail;
use bytesize::ByteSize;
use common::responses::recovery::{DrillReport, Listing, RestorePoint, RetiredHistory, TakenBackup};
use common::restore_point::PointArguments;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::client::files::download_to_file;
use crate::client::{ApiClient, Method, OutgoingRequest, RequestTimeout};
use crate::recovery::search::{SearchArguments, run_search_command};
use crate::recovery::task::{ConfirmationArguments, TaskKind, build_path, run_task};
use crate::report::{CommonArguments, Received, Report, StatusLine, format_time};

/// Download a backup, or take, list, search, verify or retire automatic backups.
#[derive(clap::Args)]
#[command(
    after_help = "Exit status: 0 on success, 1 on failure, 2 for invalid arguments, 3 if list finds that a restore
would be refused, if search finds nothing, or if the drill of verify fails."
)]
pub struct BackupArguments {
    #[command(subcommand)]
    command: BackupCommand,
}

#[derive(clap::Subcommand)]
enum BackupCommand {
    /// Save a consistent copy of the database to a file.
    Download(DownloadArguments),
    /// Upload an automatic backup now, and wait until it is stored.
    Now(CommonArguments),
    /// List the times that can be restored, and the time and size of each backup.
    List {
        /// Also show history IDs, log indexes and file names.
        #[arg(long)]
        verbose: bool,
        #[command(flatten)]
        common: CommonArguments,
    },
    Search(SearchArguments),
    /// Make a node restore the newest state in a temporary directory, and check the result.
    Verify {
        /// Check only the backup with this time or name, as printed by list.
        name: Option<String>,
        /// Check the history with this ID, if the location contains several.
        #[arg(long, value_name = "ID")]
        history: Option<String>,
        #[command(flatten)]
        common: CommonArguments,
    },
    /// Resolve a conflict: make restores ignore a history, and let it expire after a week.
    Retire {
        /// The history's ID, as printed by list.
        id: String,
        #[command(flatten)]
        confirmation: ConfirmationArguments,
        #[command(flatten)]
        common: CommonArguments,
    },
}

#[derive(clap::Args)]
struct DownloadArguments {
    /// The file to write; an existing file is replaced only when the download is complete.
    file: PathBuf,
    /// Write a SQL dump instead of a SQLite file.
    #[arg(long)]
    sql: bool,
    /// Include only these tables in the SQL dump.
    #[arg(long, value_name = "TABLE,…", requires = "sql")]
    tables: Option<String>,
    /// Omit free pages.
    #[arg(long, conflicts_with = "sql")]
    vacuum: bool,
    /// Compress the file with gzip.
    #[arg(long)]
    gzip: bool,
    /// Copy the node's own database without contacting the leader; recent writes may be missing.
    #[arg(long, conflicts_with = "point")]
    local: bool,
    #[command(flatten)]
    point: PointArguments,
    /// Use the history with this ID, instead of the history of this database.
    #[arg(long, value_name = "ID", requires = "point")]
    history: Option<String>,
    #[command(flatten)]
    common: CommonArguments,
}

/// Runs `quorlite backup`.
pub fn run_backup_command(arguments: &BackupArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        BackupCommand::Download(arguments) => arguments.common.run(|client| download_backup(client, arguments)),
        BackupCommand::Now(common) => common.run(take_backup),
        BackupCommand::List { verbose, common } => {
            let path = build_path("quorlite/backups", &[("verbose", verbose.then_some(""))]);
            common.run(|client| list_backups(client, &path))
        }
        BackupCommand::Search(arguments) => run_search_command(arguments),
        BackupCommand::Verify { name, history, common } => {
            common.run(|client| verify_backup(client, name.as_deref(), history.as_deref()))
        }
        BackupCommand::Retire {
            id,
            confirmation,
            common,
        } => common.run(|client| retire_history(client, id, confirmation)),
    }
}

fn download_backup(client: &ApiClient, arguments: &DownloadArguments) -> anyhow::Result<Report> {
    let at = arguments.point.to_parameter();
    let parameters = [
        ("fmt", arguments.sql.then_some("sql")),
        ("tables", arguments.tables.as_deref()),
        ("vacuum", arguments.vacuum.then_some("")),
        ("compress", arguments.gzip.then_some("")),
        ("noleader", arguments.local.then_some("")),
        ("at", at.as_deref()),
        ("history", arguments.history.as_deref()),
    ];
    // Ctrl-C then removes the partial file.
    client.catch_interrupts();
    let download = download_to_file(client, &build_path("db/backup", &parameters), &arguments.file)?;
    let file = arguments.file.display().to_string();
    let json = json!({"file": file, "bytes": download.bytes, "index": download.index});
    let mut report = Report::new(
        json,
        format!("wrote {} to {file}", ByteSize(download.bytes).display().si()),
    );
    // The file may be a pipe that is also standard output, as in `quorlite backup download /dev/stdout | …`.
    if !arguments.file.is_file() {
        report.lines.clear();
    }
    Ok(report)
}

/// Uploads an automatic backup, and waits until it is stored.
pub fn take_backup(client: &ApiClient) -> anyhow::Result<Report> {
    let taken: Received<TakenBackup> = run_task(client, TaskKind::Maintenance, "quorlite/backups")?;
    let line = match taken.index {
        Some(index) => format!("stored a backup of the database at entry {index}"),
        None => "nothing to back up, because the database has never been written to".to_owned(),
    };
    Ok(Report::new(taken.json, line))
}

/// Sends a request for which the node reads the catalog, which may include downloading a file to identify it.
pub fn fetch_from_catalog<T: DeserializeOwned>(client: &ApiClient, method: Method, path: &str) -> anyhow::Result<T> {
    let request = OutgoingRequest {
        method,
        ..OutgoingRequest::get(path).with_timeout(RequestTimeout::None)
    };
    Ok(StatusLine::show_during("reading the list of backups", || {
        client.fetch(&request)?.parse()
    })?)
}

fn list_backups(client: &ApiClient, path: &str) -> anyhow::Result<Report> {
    let listing: Received<Listing> = fetch_from_catalog(client, Method::GET, path)?;
    Ok(Report {
        json: listing.json,
        needs_attention: listing.parsed.default.is_none(),
        lines: listing.parsed.summary,
    })
}

fn retire_history(client: &ApiClient, id: &str, confirmation: &ConfirmationArguments) -> anyhow::Result<Report> {
    confirmation.confirm(&format!(
        "Retire history {id}? Its backups may be deleted after a week."
    ))?;
    let path = build_path("quorlite/backups/retire", &[("history", Some(id))]);
    let retired: Received<RetiredHistory> = fetch_from_catalog(client, Method::POST, &path)?;
    let line = format!("retired history {id}; for at least a week, you can still restore it with --history {id}");
    Ok(Report::new(retired.json, line))
}

fn verify_backup(client: &ApiClient, name: Option<&str>, history: Option<&str>) -> anyhow::Result<Report> {
    let path = build_path("quorlite/backups/verify", &[("name", name), ("history", history)]);
    let drill: Received<DrillReport> = run_task(client, TaskKind::Maintenance, &path)?;
    let outcome = match &drill.parsed {
        DrillReport {
            problem: Some(problem), ..
        } => format!("the restore drill failed: {problem}"),
        DrillReport {
            restore_point: Some(point),
            history: Some(history),
            backup: Some(backup),
            matched_hashes,
            ..
        } => {
            let state = describe_restore_point(point, history);
            let success = format!("ok: {state} can be restored from backup {backup}");
            // The replayed log has recorded hashes only if a verification ran during that time.
            match matched_hashes {
                0 => success,
                count => format!("{success}; recorded hashes matched: {count}"),
            }
        }
        _ => bail!("invalid response from the server: the drill reports neither a problem nor a restored state"),
    };
    Ok(Report {
        lines: vec![outcome, format!("took {:.1} s", drill.seconds)],
        needs_attention: !drill.is_valid,
        json: drill.json,
    })
}

/// Describes the state in the result of a restore or a drill.
pub fn describe_restore_point(point: &RestorePoint, history: &str) -> String {
    if point.at.starts_with("0000000000000000:") {
        return format!("a file without a manifest of history {history}");
    }
    format!(
        "entry {} ({}) of history {history}",
        point.index,
        format_time(&point.time)
    )
}
