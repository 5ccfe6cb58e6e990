//! `quorlite backup`, which downloads a backup, or takes, lists or verifies automatic backups.

use std::path::PathBuf;
use std::process::ExitCode;

use serde_json::{Value, json};

use crate::client::files::download_to_file;
use crate::client::{ApiClient, OutgoingRequest};
use crate::recovery::task::{
    CommonArguments, PointArguments, Report, TaskKind, as_list, as_text, build_path, format_bytes, format_time,
    run_task,
};

/// Download a backup, or take, list or verify automatic backups.
#[derive(clap::Args)]
#[command(
    after_help = "Exit status: 0 on success, 1 on failure, 2 for invalid arguments, 3 if list finds no backup or
verify finds that the backup or the log archive cannot be restored."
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
    /// List the automatic backups and whose they are, oldest first.
    List(CommonArguments),
    /// Make a node restore a backup and the log archive in a temporary directory, and check the results.
    Verify {
        /// Check only this backup, as printed by list (default: the latest backup and the log archive).
        name: Option<String>,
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
    /// Use the history of this cluster or history ID, instead of the history of this database.
    #[arg(long, value_name = "ID", requires = "point")]
    cluster: Option<String>,
    #[command(flatten)]
    common: CommonArguments,
}

/// Runs `quorlite backup`.
pub fn run_backup_command(arguments: &BackupArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        BackupCommand::Download(arguments) => arguments.common.run(|client| download_backup(client, arguments)),
        BackupCommand::Now(common) => common.run(take_backup),
        BackupCommand::List(common) => common.run(list_backups),
        BackupCommand::Verify { name, common } => common.run(|client| verify_backup(client, name.as_deref())),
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
        ("cluster", arguments.cluster.as_deref()),
    ];
    // Ctrl-C then removes the partial file.
    client.catch_interrupts();
    let download = download_to_file(client, &build_path("db/backup", &parameters), &arguments.file)?;
    let file = arguments.file.display().to_string();
    let json = json!({"file": file, "bytes": download.bytes, "index": download.index});
    let mut report = Report::new(json, format!("wrote {} to {file}", format_bytes(download.bytes)));
    // The file may be a pipe that is also standard output, as in `quorlite backup download /dev/stdout | …`.
    if !arguments.file.is_file() {
        report.lines.clear();
    }
    Ok(report)
}

fn take_backup(client: &ApiClient) -> anyhow::Result<Report> {
    let result = run_task(client, TaskKind::Maintenance, "quorlite/backups")?;
    let line = match result["index"].as_u64() {
        Some(index) => format!("stored a backup of the database at entry {index}"),
        None => "nothing to back up, because the database has never been written to".to_owned(),
    };
    Ok(Report::new(result, line))
}

/// Fetches the list of automatic backups.
pub fn fetch_backups(client: &ApiClient) -> anyhow::Result<Value> {
    Ok(client.fetch(&OutgoingRequest::get("quorlite/backups"))?.json()?)
}

fn list_backups(client: &ApiClient) -> anyhow::Result<Report> {
    let json = fetch_backups(client)?;
    let format_backup = |backup: &Value| {
        let size = format_bytes(backup["bytes"].as_u64().unwrap_or(0));
        format!(
            "{}  {size:>9}  {:<42}  {}",
            format_time(&backup["time"]),
            describe_owner(backup),
            as_text(&backup["name"])
        )
    };
    let mut lines: Vec<String> = as_list(&json["backups"]).iter().map(format_backup).collect();
    let needs_attention = lines.is_empty();
    if needs_attention {
        lines.push(format!("there is no backup at {}", as_text(&json["destination"])));
    }
    Ok(Report {
        json,
        lines,
        needs_attention,
    })
}

/// Describes whose a listed backup is.
pub fn describe_owner(backup: &Value) -> String {
    let cluster = as_text(&backup["cluster_id"]);
    let owner = match as_text(&backup["relation"]) {
        "own" => "this cluster".to_owned(),
        "ancestor" => format!("ancestor cluster {cluster}"),
        "branch" => "clone or rolled-back history".to_owned(),
        _ if cluster.is_empty() => "unknown cluster".to_owned(),
        _ => format!("other cluster {cluster}"),
    };
    if backup["is_suspect"] == true {
        format!("{owner}, suspect")
    } else {
        owner
    }
}

fn verify_backup(client: &ApiClient, name: Option<&str>) -> anyhow::Result<Report> {
    let path = build_path("quorlite/backups/verify", &[("name", name)]);
    let json = run_task(client, TaskKind::Maintenance, &path)?;
    let mut lines = vec![match (json["backup"]["name"].as_str(), json["problem"].as_str()) {
        (Some(name), None) => format!("ok: {name} can be restored"),
        (Some(name), Some(problem)) => format!("{name} cannot be restored: {problem}"),
        (None, _) => "this database has no automatic backup yet".to_owned(),
    }];
    let archive = &json["archive"];
    if let Some(problem) = archive["problem"].as_str() {
        lines.push(format!("the log archive cannot be restored: {problem}"));
    } else if archive.is_object() {
        lines.push(format!(
            "ok: the log archive can be restored up to entry {} at {}; recorded hashes matched: {}",
            archive["index"],
            format_time(&archive["time"]),
            archive["matched_hashes"]
        ));
    }
    lines.push(format!("took {:.1} s", json["seconds"].as_f64().unwrap_or(0.0)));
    Ok(Report {
        needs_attention: json["is_valid"] != true,
        json,
        lines,
    })
}
