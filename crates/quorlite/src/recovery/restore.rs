//! `quorlite restore`, which restores a file, an automatic backup, or some tables to a point in time.

use std::fs::File;
use std::io::{self, BufReader, IsTerminal as _, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{anyhow, bail};
use flate2::read::MultiGzDecoder;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::client::completeness::GZIP_MAGIC;
use crate::client::files::{check_gzip_has_no_journal, inspect_file};
use crate::client::upload::{ProgressBar, ProgressCounter, ProgressUnit};
use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout, StatusCode, Upload};
use crate::output::text::format_row_count;
use crate::recovery::backup::{describe_owner, fetch_backups};
use crate::recovery::task::{
    CommonArguments, OutcomeUnknown, PointArguments, Report, StatusLine, TaskKind, as_list, as_text, build_path,
    format_time, print_lines, run_task,
};

const AGE_MAGIC: &[u8] = b"age-encryption.org/";

/// The text with which `/db/load` introduces the reason for rejecting a SQLite file. As in rqlite, that response has
/// status 500, like the response to a load with an unknown outcome.
const FILE_REJECTED_MARKER: &str = "error swapping databases: ";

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
    /// Replace the database with an automatic backup.
    Backup {
        /// The backup's name, as printed by quorlite backup list (default: the latest backup of this database).
        name: Option<String>,
        #[command(flatten)]
        options: ReplaceArguments,
    },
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
struct TablesArguments {
    /// The tables to restore; all later changes to them are lost.
    #[arg(required = true, value_name = "TABLE", value_parser = parse_table_name)]
    tables: Vec<String>,
    #[command(flatten)]
    point: PointArguments,
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
    /// Restore from the history of this cluster or history ID, instead of the history of this database.
    #[arg(long, value_name = "ID")]
    cluster: Option<String>,
    /// Restore without comparing the recorded hashes, and even from a suspect base backup.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    confirmation: ConfirmationArguments,
    #[command(flatten)]
    common: CommonArguments,
}

#[derive(clap::Args)]
struct ConfirmationArguments {
    /// Do not prompt for confirmation.
    #[arg(short, long)]
    yes: bool,
}

impl ConfirmationArguments {
    fn is_needed(&self) -> bool {
        !self.yes && io::stdin().is_terminal()
    }

    /// Prompts with `question` if confirmation is needed, and fails unless the user agrees.
    fn confirm(&self, question: &str) -> anyhow::Result<()> {
        if !self.is_needed() {
            return Ok(());
        }
        write!(io::stderr(), "{question} [y/N] ")?;
        let mut line = String::new();
        io::stdin().read_line(&mut line)?;
        match line.trim().to_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => bail!("not confirmed; nothing was changed"),
        }
    }
}

/// Rejects a name that would select other tables, because the node splits the list at commas and trims each name.
fn parse_table_name(name: &str) -> Result<String, &'static str> {
    if name.contains(',') {
        return Err("a table name cannot contain a comma; separate tables with spaces");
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
        RestoreCommand::Backup { name, options } => options
            .common
            .run(|client| restore_backup(client, name.as_deref(), options)),
        RestoreCommand::Tables(arguments) => arguments.common.run(|client| restore_tables(client, arguments)),
    }
}

fn restore_file(client: &ApiClient, file: &Path, options: &ReplaceArguments) -> anyhow::Result<Report> {
    let decompressed = decompress_if_needed(file)?;
    let path = decompressed.as_ref().map_or(file, NamedTempFile::path);
    let (is_sqlite, bytes) = inspect_file(path)?;
    let name = file.display().to_string();
    let url = client.url();
    options.confirmation.confirm(&if is_sqlite {
        format!("Replace the entire database at {url} with {name}?")
    } else {
        format!("Run the SQL in {name} on the database at {url}?")
    })?;
    client.catch_interrupts();
    let counter = ProgressCounter::new(Some(bytes), ProgressUnit::Bytes);
    let _progress = ProgressBar::show(&counter);
    let request = OutgoingRequest::post("db/load", Upload::file(path, "application/octet-stream", "", &counter));
    let response = client.fetch(&request.with_timeout(RequestTimeout::None));
    let response = response
        .and_then(|response| response.json())
        .map_err(|error| match error {
            ClientError::Status { status, body } if status == StatusCode::INTERNAL_SERVER_ERROR => {
                match body.split_once(FILE_REJECTED_MARKER) {
                    Some((_, reason)) => anyhow!("{reason}; nothing was changed"),
                    None => OutcomeUnknown(body).into(),
                }
            }
            error => TaskKind::Restore.convert_error(error),
        })?;
    match response["error"].as_str().or(response["results"][0]["error"].as_str()) {
        Some(error) if response["code"] == "outcome_unknown" => bail!(OutcomeUnknown(error.to_owned())),
        Some(error) => bail!("{error}; nothing was changed"),
        None => Ok(Report::new(
            json!({"file": name, "bytes": bytes}),
            format!("restored {name}"),
        )),
    }
}

/// Returns a decompressed copy of `path` if the file is compressed with gzip. Rejects a file that cannot be restored.
fn decompress_if_needed(path: &Path) -> anyhow::Result<Option<NamedTempFile>> {
    let name = path.display();
    // The file is opened several times, which would drop the first bytes of a pipe.
    if path.exists() && !path.is_file() {
        bail!("{name} is not a regular file");
    }
    let open = || File::open(path).map_err(ClientError::file(path));
    let mut head = Vec::new();
    let read = open()?.take(AGE_MAGIC.len() as u64).read_to_end(&mut head);
    read.map_err(ClientError::file(path))?;
    if head.is_empty() {
        bail!("{name} is empty");
    }
    if head == AGE_MAGIC {
        bail!("{name} is encrypted; decrypt it with the age tool, or use quorlite restore backup");
    }
    if !head.starts_with(GZIP_MAGIC) {
        return Ok(None);
    }
    check_gzip_has_no_journal(path)?;
    let mut decoder = MultiGzDecoder::new(BufReader::new(open()?));
    let copy = StatusLine::show_during("decompressing", || {
        let mut copy = NamedTempFile::new()?;
        io::copy(&mut decoder, &mut copy).map(|_| Some(copy))
    });
    copy.map_err(|error| {
        anyhow!(
            "could not decompress {name} to {}: {error}",
            std::env::temp_dir().display()
        )
    })
}

fn restore_backup(client: &ApiClient, name: Option<&str>, options: &ReplaceArguments) -> anyhow::Result<Report> {
    // Select the backup here, so that a backup that is taken during the prompt is not restored in its place.
    let listing = fetch_backups(client)?;
    let Some(name) = name.or(listing["default"].as_str()) else {
        bail!("{}", as_text(&listing["no_default_reason"]));
    };
    let Some(backup) = as_list(&listing["backups"])
        .iter()
        .find(|backup| backup["name"] == name)
    else {
        bail!(
            "there is no backup called {name:?} at {}",
            as_text(&listing["destination"])
        );
    };
    let description = format!(
        "{name} from {} ({})",
        format_time(&backup["time"]),
        describe_owner(backup)
    );
    let question = format!("Replace the entire database at {} with {description}?", client.url());
    options.confirmation.confirm(&question)?;
    client.catch_interrupts();
    // The name is not enough, because a new backup may reuse it.
    let parameters = [("name", Some(name)), ("time", backup["time"].as_str())];
    let result = run_task(
        client,
        TaskKind::Restore,
        &build_path("quorlite/restore/backup", &parameters),
    )?;
    Ok(Report::new(result, format!("restored {description}")))
}

fn restore_tables(client: &ApiClient, arguments: &TablesArguments) -> anyhow::Result<Report> {
    let tables = arguments.tables.join(",");
    let at = arguments.point.to_parameter();
    let path = build_path(
        "quorlite/restore/tables",
        &[
            ("tables", Some(&tables)),
            ("at", at.as_deref()),
            ("cluster", arguments.cluster.as_deref()),
            ("force", arguments.force.then_some("")),
        ],
    );
    let mut confirmed = Vec::new();
    if !arguments.dry_run && arguments.confirmation.is_needed() {
        confirmed = format_plan(&run_task(client, TaskKind::Preview, &path)?);
        print_lines(io::stderr(), &confirmed)?;
        let question = format!(
            "Restore these tables at {}? All later changes to them are lost.",
            client.url()
        );
        arguments.confirmation.confirm(&question)?;
    }
    client.catch_interrupts();
    let kind = if arguments.dry_run {
        TaskKind::Preview
    } else {
        TaskKind::Restore
    };
    let json = run_task(client, kind, &path)?;
    let mut lines = format_plan(&json);
    // Repeat the plan only if writes have changed it since the prompt.
    if lines == confirmed {
        lines.clear();
    }
    lines.push(match json["index"].as_u64() {
        Some(index) => format!("restored; to revert this restore, repeat it with --before {index}"),
        None => "dry run: nothing was changed".to_owned(),
    });
    Ok(Report {
        needs_attention: !as_list(&json["foreign_key_violations"]).is_empty() || !as_list(&json["warnings"]).is_empty(),
        json,
        lines,
    })
}

fn format_plan(plan: &Value) -> Vec<String> {
    let point = &plan["restore_point"];
    let mut lines = vec![format!(
        "restore point: entry {}, {}",
        point["index"],
        format_time(&point["time"])
    )];
    let rows = |count: &Value| format_row_count(count.as_u64().unwrap_or(0));
    for table in as_list(&plan["tables"]) {
        let name = as_text(&table["name"]);
        let inserted = rows(&table["rows_inserted"]);
        let updated = &table["rows_updated"];
        let deleted = &table["rows_deleted"];
        lines.push(format!("{name}: insert {inserted}, update {updated}, delete {deleted}"));
        let changes = as_list(&table["schema_changes"]).iter();
        lines.extend(changes.map(|change| format!("{name}: {}", as_text(change))));
    }
    for violation in as_list(&plan["foreign_key_violations"]) {
        lines.push(format!(
            "warning: the restore leaves {} in {} without a parent row in {}",
            rows(&violation["rows"]),
            as_text(&violation["table"]),
            as_text(&violation["parent"])
        ));
    }
    for warning in as_list(&plan["warnings"]) {
        lines.push(format!("warning: {}", as_text(warning)));
    }
    for note in as_list(&plan["notes"]) {
        lines.push(format!("note: {}", as_text(note)));
    }
    for child in as_list(&plan["child_tables"]) {
        lines.push(format!(
            "child table {} may need a restore too: {} missing, {} changed",
            as_text(&child["name"]),
            rows(&child["rows_inserted"]),
            child["rows_updated"]
        ));
    }
    lines
}
