//! `quorlite undo`, which reverts selected writes and keeps all other writes.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{anyhow, bail};
use common::responses::undo::{
    ConflictRow, NewId, SelectedEntry, UNDO_ENTRIES_MAX, UndoReport, describe_unchecked, name_entries,
};
use common::restore_point::parse_previous_index;
use serde::Deserialize;
use serde_json::Value;

use crate::client::ApiClient;
use crate::output::text::format_row_count;
use crate::recovery::restore::parse_table_name;
use crate::recovery::task::{ConfirmationArguments, TaskKind, build_path, run_task, run_task_with_details};
use crate::report::{CommonArguments, OutcomeUnknown, Received, Report, format_time, print_lines};

/// Revert writes, e.g. an accidental DELETE, and keep all other writes.
#[derive(clap::Args)]
#[command(
    after_help = "An undo is atomic, and requires log archiving. If standard input is a terminal, the command shows a
preview and prompts for confirmation. Otherwise, several entries require --yes or --skip-conflicts,
and later statements that matched no rows require --yes.
While writes are paused, all voters must be up to date and run the same version of SQLite.
Exit status: 0 on success, 1 if nothing was changed, 2 for invalid arguments, 3 if rows were skipped or
need to be checked, 4 if it is unknown whether the undo took effect."
)]
pub struct UndoArguments {
    /// Up to 500 log entries to undo, as listed by quorlite backup search.
    #[arg(value_name = "INDEX", value_parser = parse_entry, required = true)]
    entries: Vec<String>,
    /// Give new IDs to rows whose IDs were reused, repoint declared foreign keys, and print the mapping.
    #[arg(long)]
    new_ids: bool,
    /// Keep the later values where they conflict, and save the skipped rows to this new file as JSON lines.
    #[arg(long, value_name = "FILE")]
    skip_conflicts: Option<PathBuf>,
    /// Leave this table alone, e.g. an audit log; can be repeated.
    #[arg(long, value_name = "TABLE", value_parser = parse_table_name)]
    except: Vec<String>,
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirmation: ConfirmationArguments,
    #[command(flatten)]
    common: CommonArguments,
}

/// An [`UndoDetail`](common::responses::undo::UndoDetail). No field is set if only a later release knows its kind.
#[derive(Deserialize)]
struct ReceivedDetail {
    skipped: Option<Received<ConflictRow>>,
    applied: Option<Received<UndoReport>>,
    new_id: Option<Received<NewId>>,
    raced: Option<Received<ConflictRow>>,
}

/// What the server has reported about an undo.
#[derive(Default)]
struct UndoOutput {
    report: Received<UndoReport>,
    new_ids: Vec<Received<NewId>>,
    raced_rows: Vec<Received<ConflictRow>>,
}

impl UndoOutput {
    fn add_warning(&mut self, warning: String) {
        self.report.parsed.warnings.push(warning);
    }

    fn into_json(self) -> Value {
        let mut json = self.report.json;
        json["warnings"] = self.report.parsed.warnings.into();
        json["new_ids"] = self.new_ids.into_iter().map(|new_id| new_id.json).collect();
        json["raced_rows"] = self.raced_rows.into_iter().map(|row| row.json).collect();
        json
    }
}

fn parse_entry(entry: &str) -> Result<String, &'static str> {
    parse_previous_index(entry).map(|_| entry.to_owned())
}

/// Runs `quorlite undo`.
pub fn run_undo_command(arguments: &UndoArguments) -> anyhow::Result<ExitCode> {
    arguments.common.run(|client| undo_entries(client, arguments))
}

fn undo_entries(client: &ApiClient, arguments: &UndoArguments) -> anyhow::Result<Report> {
    if arguments.entries.len() > UNDO_ENTRIES_MAX {
        bail!("cannot undo more than {UNDO_ENTRIES_MAX} entries together; start with the newest; nothing was changed");
    }
    // In a script, a search that was meant to find one write can also find good writes.
    let is_deliberate = arguments.entries.len() == 1 || arguments.dry_run || arguments.skip_conflicts.is_some();
    if !is_deliberate && arguments.confirmation.is_unavailable() {
        bail!(
            "to undo several entries without a terminal, check them with --dry-run, and add --yes; nothing was changed"
        );
    }
    let entries = arguments.entries.join(",");
    let excepted = arguments.except.join(",");
    let parameters = [
        ("entry", Some(entries.as_str())),
        ("new_ids", arguments.new_ids.then_some("")),
        ("skip_conflicts", arguments.skip_conflicts.as_ref().map(|_| "")),
        ("except", (!excepted.is_empty()).then_some(excepted.as_str())),
    ];
    let path = build_path("quorlite/undo", &parameters);
    let mut is_confirmed = arguments.confirmation.is_given();
    let mut confirmed = Vec::new();
    if arguments.dry_run || arguments.confirmation.is_needed() {
        let mut preview: Received<UndoReport> = run_task(client, TaskKind::Preview, &path)?;
        confirmed = format_plan(&preview);
        let warnings = format_warnings(&preview);
        if let Some(refusal) = preview.describe_refusal() {
            print_lines(io::stderr(), confirmed.iter().chain(&warnings))?;
            bail!("{refusal}; nothing was changed");
        }
        if arguments.dry_run {
            confirmed.push("dry run: nothing was changed".to_owned());
            confirmed.extend(warnings);
            return Ok(Report {
                needs_attention: !preview.warnings.is_empty(),
                json: preview.json,
                lines: confirmed,
            });
        }
        print_lines(io::stderr(), confirmed.iter().chain(&warnings))?;
        let writes = if preview.entries.len() == 1 {
            "this write"
        } else {
            "these writes"
        };
        arguments
            .confirmation
            .confirm(&format!("Undo {writes} at {}?", client.url()))?;
        is_confirmed = !preview.unmatched_statements.is_empty();
        // The result has no samples.
        for table in &mut preview.parsed.tables {
            table.samples.clear();
        }
        confirmed = format_plan(&preview);
    }
    let path = if is_confirmed { path + "&confirm" } else { path };
    client.catch_interrupts();
    let output = commit_undo(client, &path, arguments.skip_conflicts.as_deref())?;
    let mut lines = format_plan(&output.report);
    // Repeat the plan only if writes have changed it since the prompt.
    if lines == confirmed {
        lines.clear();
    }
    for new_id in &output.new_ids {
        let NewId { table, old, new } = &new_id.parsed;
        lines.push(format!("new ID in {table}: {old} -> {new}"));
    }
    for row in &output.raced_rows {
        lines.push(format!("check {} where {}: row {}", row.table, row.key, row.kind));
    }
    if let Some(file) = arguments
        .skip_conflicts
        .as_ref()
        .filter(|_| !output.report.conflicts.is_empty())
    {
        lines.push(format!("the skipped rows are in {}", file.display()));
    }
    if let Some(index) = output.report.index {
        let undone = output.report.list_undone_indexes();
        let verb = if undone.len() == 1 { "was" } else { "were" };
        lines.push(format!("{} {verb} undone by entry {index}", name_entries(&undone)));
    }
    // The warnings come last, because the new IDs can fill many screens.
    lines.extend(format_warnings(&output.report));
    Ok(Report {
        needs_attention: !output.report.warnings.is_empty(),
        json: output.into_json(),
        lines,
    })
}

fn commit_undo(client: &ApiClient, path: &str, skipped_path: Option<&Path>) -> anyhow::Result<UndoOutput> {
    let mut skipped_file = skipped_path.map(create_skipped_file).transpose()?;
    let mut output = UndoOutput::default();
    let mut has_unknown_details = false;
    let mut add_detail = |detail: ReceivedDetail| -> io::Result<()> {
        if let Some(row) = detail.skipped {
            if let Some(file) = &mut skipped_file {
                file.write_all(format!("{}\n", row.json).as_bytes())?;
            }
        } else if let Some(report) = detail.applied {
            output.report = report;
            skipped_file.as_ref().map_or(Ok(()), File::sync_all)?;
        } else if let Some(new_id) = detail.new_id {
            output.new_ids.push(new_id);
        } else if let Some(row) = detail.raced {
            output.raced_rows.push(row);
        } else {
            has_unknown_details = true;
        }
        Ok(())
    };
    let result = run_task_with_details(client, TaskKind::Restore, path, |detail| {
        add_detail(detail).map_err(|error| OutcomeUnknown(format!("could not save the reported rows: {error}")).into())
    });
    match result {
        Ok(report) => output.report = report,
        Err(error) if output.report.index.is_some() => {
            let cause = error
                .downcast()
                .map_or_else(|error| error.to_string(), |OutcomeUnknown(cause)| cause);
            output.add_warning(describe_unchecked(cause));
        }
        Err(error) => {
            if let Some(path) = skipped_path.filter(|_| !error.is::<OutcomeUnknown>()) {
                // Nothing was skipped. If the file remains, the next attempt reports it.
                fs::remove_file(path).ok();
            }
            return Err(error);
        }
    }
    // The rows that were skipped inside the write arrive after the commit.
    if let Some(Err(error)) = skipped_file.as_ref().map(File::sync_all) {
        output.add_warning(format!("could not save the skipped rows: {error}"));
    }
    if has_unknown_details {
        output.add_warning("the server reported more details than this shell can show; upgrade the shell".to_owned());
    }
    Ok(output)
}

/// Never overwrites a file, which may have the rows that an earlier undo skipped.
fn create_skipped_file(path: &Path) -> anyhow::Result<File> {
    let created = File::options().write(true).create_new(true).mode(0o600).open(path);
    created.map_err(|error| anyhow!("could not create {}: {error}; nothing was changed", path.display()))
}

fn format_entry(entry: &SelectedEntry) -> String {
    let time = entry
        .time
        .as_ref()
        .map_or(String::new(), |time| format!(" at {}", format_time(time)));
    let user = entry.user.as_ref().map_or(String::new(), |user| format!(" by {user}"));
    let counts = if entry.has_changes() {
        format!(
            "inserted {}, updated {}, deleted {}",
            format_row_count(entry.rows_inserted),
            entry.rows_updated,
            entry.rows_deleted
        )
    } else {
        "changed no rows, ignored".to_owned()
    };
    format!("entry {}{time}{user} ({counts}): {}", entry.index, entry.sql).replace(['\n', '\r'], " ")
}

fn format_plan(report: &UndoReport) -> Vec<String> {
    let mut lines = Vec::from_iter(report.entries.iter().map(format_entry));
    for table in &report.tables {
        let mut inserted = format_row_count(table.rows_inserted);
        if table.rows_renumbered > 0 {
            inserted += &format!(" ({} with a new ID)", table.rows_renumbered);
        }
        lines.push(format!(
            "{}: insert {inserted}, update {}, delete {}",
            table.name, table.rows_updated, table.rows_deleted
        ));
        for sample in &table.samples {
            lines.push(format!("  {}", sample.replace(['\n', '\r'], " ")));
        }
    }
    // A refusal lists the conflicts itself.
    if report.required_flag.is_none() {
        lines.extend(report.conflicts.iter().map(|group| format!("skip {group}")));
    }
    lines.extend(report.notes.iter().map(|note| format!("note: {note}")));
    lines
}

fn format_warnings(report: &UndoReport) -> Vec<String> {
    let unmatched = report.unmatched_statements.iter();
    let unmatched = unmatched.map(|statement| format!("no rows matched in {statement}").replace(['\n', '\r'], " "));
    Vec::from_iter(unmatched.chain(report.warnings.iter().map(|warning| format!("warning: {warning}"))))
}
