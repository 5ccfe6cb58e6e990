//! `quorlite backup search`, which searches the writes in the log archive.

use std::io;
use std::process::ExitCode;

use common::responses::recovery::{FoundEntry, SearchGap, SearchGapKind, SearchReport};
use common::restore_point::parse_previous_index;

use crate::client::ApiClient;
use crate::recovery::task::{TaskKind, build_path, run_task};
use crate::report::{CommonArguments, Received, Report, format_time, print_lines};

/// Search the archived writes, e.g. for an accidental DELETE.
#[derive(clap::Args)]
#[command(
    after_help = "Prints the log index, the time, the user and the SQL of each write. Requires log archiving.
Exit status: 0 if a write matches, 1 on failure, 2 for invalid arguments, 3 if no write matches or
writes are missing from the log archive."
)]
pub struct SearchArguments {
    /// List only writes that contain this text, ignoring case, identifier quotes, schema names and spacing.
    text: Vec<String>,
    /// Start at this time, e.g. "2026-12-01 10:00" or "2d ago"; UTC unless it has an offset (default: one hour before the last
    /// write).
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// End at this time or log entry.
    #[arg(long, value_name = "TIME|INDEX")]
    until: Option<String>,
    /// Search the history with this ID, instead of the history of this database.
    #[arg(long, value_name = "ID")]
    history: Option<String>,
    #[command(flatten)]
    common: CommonArguments,
}

/// Runs `quorlite backup search`.
pub fn run_search_command(arguments: &SearchArguments) -> anyhow::Result<ExitCode> {
    arguments.common.run(|client| search_archive(client, arguments))
}

fn search_archive(client: &ApiClient, arguments: &SearchArguments) -> anyhow::Result<Report> {
    let text = arguments.text.join(" ");
    let parameters = [
        ("contains", Some(text.as_str())),
        ("since", arguments.since.as_deref()),
        ("at", arguments.until.as_deref()),
        ("history", arguments.history.as_deref()),
        ("progress", Some("")),
    ];
    let path = build_path("quorlite/archive", &parameters);
    let found: Received<SearchReport> = run_task(client, TaskKind::Preview, &path)?;
    let entries = &found.entries;
    let note = match entries.first() {
        None if arguments.since.is_some() => Some("no write matches".to_owned()),
        None => Some("no write matches in the last hour of writes; search further back with --since".to_owned()),
        Some(first) if found.has_more => Some(format!(
            "only the last {} matches are listed; list earlier matches with --until {}",
            entries.len(),
            parse_previous_index(&first.position).unwrap_or_default()
        )),
        Some(_) => None,
    };
    print_lines(io::stderr(), note)?;
    let gaps = &found.gaps;
    let warnings = gaps.iter().map(|gap| format!("warning: {}", gap.message));
    print_lines(io::stderr(), warnings)?;
    // These kinds also occur in a healthy archive.
    let is_incomplete = |gap: &SearchGap| !matches!(gap.kind, SearchGapKind::BeforeArchive | SearchGapKind::SqlDump);
    Ok(Report {
        lines: entries.iter().map(format_entry).collect(),
        needs_attention: entries.is_empty() || gaps.iter().any(is_incomplete),
        json: found.json,
    })
}

fn format_entry(entry: &FoundEntry) -> String {
    let mark = if entry.has_error { "(returned an error) " } else { "" };
    let user = entry
        .user
        .as_ref()
        .map_or(String::new(), |user| format!("(by {user}) "));
    let text = format!("{user}{mark}{}", entry.text).replace(['\n', '\r'], " ");
    format!("{}  {}  {text}", entry.position, format_time(&entry.time))
}
