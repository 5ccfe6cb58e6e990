//! `quorlite restore`, which restores a file, an automatic backup, or some tables to a point in time.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::bail;
use common::responses::recovery::{PlanSummary, RestoreReport, TableRestoreReport};
use common::restore_point::PointArguments;
use serde_json::json;

use crate::client::{ApiClient, Method, SessionHeaders};
use crate::output::text::format_row_count;
use crate::recovery::backup::{describe_restore_point, fetch_from_catalog};
use crate::recovery::file::RestoreFile;
use crate::recovery::task::{ConfirmationArguments, TaskKind, build_path, run_task};
use crate::report::{CommonArguments, Received, Report, format_time, print_lines};

/// Restore a file, an automatic backup, or tables to a point in time.
#[derive(clap::Args)]
#[command(
    after_help = "Every restore is atomic. If standard input is a terminal, the command prompts for confirmation.
Exit status: 0 on success, 1 if nothing was changed, 2 for invalid arguments, 3 if there are warnings
about a table restore, 4 if it is unknown whether the restore took effect."
)]
pub struct RestoreArguments {
    #[command(subcommand)]
    command: RestoreCommand,
}

#[derive(clap::Subcommand)]
enum RestoreCommand {
    /// Replace the database with a SQLite file, or run a SQL dump.
    File {
        /// The file, which may be compressed with gzip.
        file: PathBuf,
        #[command(flatten)]
        options: ReplaceArguments,
    },
    /// Replace the database and its settings with a stored state; only an empty cluster defaults to the newest.
    Backup(BackupArguments),
    /// Restore tables to a point in time, without changing other tables or running triggers.
    #[command(mut_group("point", |group| group.required(true)))]
    Tables(TablesArguments),
}

#[derive(clap::Args)]
struct ReplaceArguments {
    #[command(flatten)]
    confirmation: ConfirmationArguments,
    #[command(flatten)]
    common: CommonArguments,
}

#[derive(clap::Args)]
struct BackupArguments {
    /// Restore the backup with this time or name, as printed by quorlite backup list.
    #[arg(conflicts_with = "point", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: Option<String>,
    #[command(flatten)]
    point: PointArguments,
    /// Restore the history with this ID, if the location contains several.
    #[arg(long, value_name = "ID")]
    history: Option<String>,
    /// Only show what would be restored.
    #[arg(long)]
    dry_run: bool,
    /// Accept a suspect backup, skip the recorded hashes, and continue if the current state cannot be stored first.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    options: ReplaceArguments,
}

#[derive(clap::Args)]
struct TablesArguments {
    /// The tables to restore; without --suffix, all later changes to them are lost.
    #[arg(required = true, value_name = "TABLE", value_parser = parse_table_name)]
    tables: Vec<String>,
    #[command(flatten)]
    point: PointArguments,
    /// Leave the tables alone, and create copies with this suffix, e.g. _old, without triggers or foreign keys.
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    suffix: Option<String>,
    /// Leave this virtual table alone, even if it becomes out of date; can be repeated.
    #[arg(long, value_name = "TABLE", value_parser = parse_table_name, conflicts_with = "suffix")]
    except: Vec<String>,
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
    /// Restore from the history with this ID, instead of the history of this database.
    #[arg(long, value_name = "ID")]
    history: Option<String>,
    /// Restore without comparing the recorded hashes, and even from a suspect backup.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    confirmation: ConfirmationArguments,
    #[command(flatten)]
    common: CommonArguments,
}

/// Rejects a name that would select other tables, because the node splits the list at commas and trims each name.
pub fn parse_table_name(name: &str) -> Result<String, &'static str> {
    if name.contains(',') {
        return Err("a table name cannot contain a comma; name each table separately");
    }
    if name.is_empty() || name.trim() != name {
        return Err("a table name cannot be empty, or start or end with whitespace");
    }
    Ok(name.to_owned())
}

/// Runs `quorlite restore`.
pub fn run_restore_command(arguments: &RestoreArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        RestoreCommand::File { file, options } => options.common.run(|client| restore_file(client, file, options)),
        RestoreCommand::Backup(arguments) => arguments.options.common.run(|client| restore_backup(client, arguments)),
        RestoreCommand::Tables(arguments) => arguments.common.run(|client| restore_tables(client, arguments)),
    }
}

fn restore_file(client: &ApiClient, path: &Path, options: &ReplaceArguments) -> anyhow::Result<Report> {
    let file = RestoreFile::open(path)?;
    let name = path.display().to_string();
    let url = client.url();
    options.confirmation.confirm(&if file.is_sqlite {
        format!("Replace the entire database at {url} with {name}?")
    } else {
        format!("Run the SQL in {name} on the database at {url}?")
    })?;
    client.catch_interrupts();
    if let Err(error) = file.load(client, &SessionHeaders::default(), "")? {
        bail!("{error}; nothing was changed");
    }
    Ok(Report::new(
        json!({"file": name, "bytes": file.bytes}),
        format!("restored {name}"),
    ))
}

fn restore_backup(client: &ApiClient, arguments: &BackupArguments) -> anyhow::Result<Report> {
    let build_request = |at: Option<&str>, expected: Option<&str>| {
        let parameters = [
            ("name", arguments.name.as_deref()),
            ("at", at),
            ("history", arguments.history.as_deref()),
            ("force", arguments.force.then_some("")),
            ("expect", expected),
        ];
        build_path("quorlite/restore/backup", &parameters)
    };
    let at = arguments.point.to_parameter();
    let mut path = build_request(at.as_deref(), None);
    let confirmation = &arguments.options.confirmation;
    if arguments.dry_run || confirmation.is_needed() {
        let plan: Received<PlanSummary> = fetch_from_catalog(client, Method::GET, &path)?;
        let description = &plan.parsed.description;
        if arguments.dry_run {
            return Ok(Report::new(plan.json, format!("would restore {description}")));
        }
        confirmation.confirm(&format!(
            "Replace the entire database at {} with {description}?",
            client.url()
        ))?;
        // Neither a relative time nor a backup that is taken during the prompt may change what was confirmed.
        let confirmed = Some(plan.at.as_str());
        path = build_request(confirmed.filter(|_| at.is_some()), confirmed);
    }
    client.catch_interrupts();
    let restored: Received<RestoreReport> = run_task(client, TaskKind::Restore, &path)?;
    let mut lines = Vec::from_iter(restored.warnings.iter().map(|warning| format!("warning: {warning}")));
    let state = describe_restore_point(&restored.restore_point, &restored.history);
    lines.push(format!("restored {state}"));
    if let Some(name) = &restored.undo_backup {
        lines.push(format!(
            "to undo this restore within a week, run: quorlite restore backup {name}"
        ));
    }
    Ok(Report::from_lines(restored.json, lines))
}

fn restore_tables(client: &ApiClient, arguments: &TablesArguments) -> anyhow::Result<Report> {
    let tables = arguments.tables.join(",");
    let excepted = arguments.except.join(",");
    let build_request = |at: Option<&str>| {
        let parameters = [
            ("tables", Some(tables.as_str())),
            ("at", at),
            ("suffix", arguments.suffix.as_deref()),
            ("except", (!excepted.is_empty()).then_some(excepted.as_str())),
            ("history", arguments.history.as_deref()),
            ("force", arguments.force.then_some("")),
        ];
        build_path("quorlite/restore/tables", &parameters)
    };
    let mut path = build_request(arguments.point.to_parameter().as_deref());
    let mut confirmed = Vec::new();
    if !arguments.dry_run && arguments.confirmation.is_needed() {
        let preview: TableRestoreReport = run_task(client, TaskKind::Preview, &path)?;
        // A relative time would move on during the prompt.
        path = build_request(Some(&preview.restore_point.at));
        confirmed = format_plan(&preview);
        print_lines(io::stderr(), &confirmed)?;
        let url = client.url();
        arguments.confirmation.confirm(&match arguments.suffix {
            Some(_) => format!("Create these tables at {url}?"),
            None => format!("Restore these tables at {url}? All later changes to them are lost."),
        })?;
    }
    client.catch_interrupts();
    let kind = if arguments.dry_run {
        TaskKind::Preview
    } else {
        TaskKind::Restore
    };
    let report: Received<TableRestoreReport> = run_task(client, kind, &path)?;
    let mut lines = format_plan(&report);
    // Repeat the plan only if writes have changed it since the prompt.
    if lines == confirmed {
        lines.clear();
    }
    lines.push(match report.index {
        Some(_) if arguments.suffix.is_some() => {
            "created the copies; drop them when you no longer need them".to_owned()
        }
        Some(index) => format!("restored; to revert this restore, repeat it with --before {index}"),
        None => "dry run: nothing was changed".to_owned(),
    });
    Ok(Report {
        needs_attention: !report.plan.foreign_key_violations.is_empty() || !report.plan.warnings.is_empty(),
        json: report.json,
        lines,
    })
}

fn format_plan(report: &TableRestoreReport) -> Vec<String> {
    let point = &report.restore_point;
    let plan = &report.plan;
    let mut lines = vec![format!(
        "restore point: entry {}, {}",
        point.index,
        format_time(&point.time)
    )];
    for table in &plan.tables {
        let name = &table.name;
        lines.push(format!(
            "{name}: insert {}, update {}, delete {}",
            format_row_count(table.rows_inserted),
            table.rows_updated,
            table.rows_deleted
        ));
        lines.extend(table.schema_changes.iter().map(|change| format!("{name}: {change}")));
    }
    for violation in &plan.foreign_key_violations {
        lines.push(format!(
            "warning: the restore leaves {} in {} without a parent row in {}; to keep later rows, restore a copy with \
             --suffix _old instead, and repair the table from that copy",
            format_row_count(violation.rows),
            violation.table,
            violation.parent
        ));
    }
    lines.extend(plan.warnings.iter().map(|warning| format!("warning: {warning}")));
    lines.extend(plan.notes.iter().map(|note| format!("note: {note}")));
    for child in &plan.child_tables {
        lines.push(format!(
            "child table {} may need a restore too: {} missing, {} changed",
            child.name,
            format_row_count(child.rows_inserted),
            child.rows_updated
        ));
        let changes = child.schema_changes.iter();
        lines.extend(changes.map(|change| format!("  restoring {} would {change}", child.name)));
    }
    lines
}
