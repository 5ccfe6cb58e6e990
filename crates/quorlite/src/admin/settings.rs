//! `quorlite settings`, which shows or changes the cluster settings.

use std::process::ExitCode;

use anyhow::{anyhow, bail};
use common::responses::cluster::{CurrentSettings, WriteMode};
use serde::Deserialize as _;
use serde_json::json;

use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout, Upload};
use crate::output::text::format_on_off;
use crate::report::{CommonArguments, Received, Report, StatusLine};

/// Show or change the cluster settings.
#[derive(clap::Args)]
#[command(
    override_usage = "quorlite settings [OPTIONS] [set NAME=on|off | set changes=[+]TABLE,... | set time_zone=ZONE | set writes=on|paused]",
    after_help = "Settings:
  foreign_keys  enforce foreign keys on all nodes
  auto_backups  take automatic backups
  changes       capture the row changes of all or some tables; + adds tables (docs/guides/change-data-capture.md)
  time_zone     the zone of 'localtime', e.g. Asia/Tokyo (docs/guides/types.md)
  writes        accept writes, or pause them (docs/operations/upgrades.md)"
)]
pub struct SettingsArguments {
    #[arg(hide = true, value_parser = ["set"], requires = "change")]
    action: Option<String>,
    #[arg(hide = true, value_name = "NAME=on|off", value_parser = parse_setting)]
    change: Option<SettingChange>,
    #[command(flatten)]
    common: CommonArguments,
}

#[derive(Clone)]
enum SettingChange {
    Switch { name: &'static str, is_on: bool },
    CapturedTables(String),
    TimeZone(String),
    Writes(WriteMode),
}

/// Names of the cluster settings that are either on or off.
const SETTING_NAMES: [&str; 3] = ["foreign_keys", "auto_backups", "changes"];

/// The JSON request body for a query that counts the foreign key violations in each table.
const FOREIGN_KEY_CHECK_QUERY: &str = r#"["SELECT \"table\", count(*) FROM pragma_foreign_key_check GROUP BY 1"]"#;

/// Returns the names in a JSON array that are not in the schema.
const UNKNOWN_TABLE_QUERY: &str =
    "SELECT value FROM json_each(?) WHERE lower(value) NOT IN (SELECT lower(name) FROM sqlite_schema)";

/// Runs `quorlite settings`, which shows the settings of a running cluster or changes one.
pub fn run_settings_command(arguments: &SettingsArguments) -> anyhow::Result<ExitCode> {
    arguments.common.run(|client| match &arguments.change {
        Some(SettingChange::Switch { name, is_on }) => change_setting(client, (name, *is_on)),
        Some(SettingChange::CapturedTables(list)) => change_captured_tables(client, list),
        Some(SettingChange::TimeZone(name)) => change_time_zone(client, name),
        Some(SettingChange::Writes(mode)) => change_write_mode(client, *mode),
        None => show_settings(client),
    })
}

pub(crate) fn fetch_settings(client: &ApiClient) -> Result<Received<CurrentSettings>, ClientError> {
    client.fetch(&OutgoingRequest::get("quorlite/settings"))?.parse()
}

fn show_settings(client: &ApiClient) -> anyhow::Result<Report> {
    let current = fetch_settings(client)?;
    let writes = match current.writes {
        WriteMode::On => "on",
        WriteMode::Paused => "paused",
    };
    let mut lines = vec![
        format!("foreign_keys={}", format_on_off(current.foreign_keys)),
        format!("auto_backups={}", format_on_off(current.auto_backups)),
        format_changes(&current),
    ];
    lines.extend(current.time_zone.as_ref().map(|name| format!("time_zone={name}")));
    lines.push(format!("writes={writes}"));
    Ok(Report::from_lines(current.json, lines))
}

fn format_changes(current: &CurrentSettings) -> String {
    match current.changes_tables.as_deref() {
        None => format!("changes={}", format_on_off(current.changes)),
        Some([]) => "changes=(live queries only)".to_owned(),
        Some(tables) => format!("changes={}", tables.join(",")),
    }
}

/// Captures the comma-separated tables in `list`. With a leading `+`, the other captured tables remain so.
fn change_captured_tables(client: &ApiClient, list: &str) -> anyhow::Result<Report> {
    let tables: Vec<&str> = list.trim_start_matches('+').split(',').map(str::trim).collect();
    let change = if list.starts_with('+') {
        json!({ "add_changes_tables": tables })
    } else {
        // A typo such as `changes=of` must not end the capture of all other tables.
        let query = Upload::json(json!([[UNKNOWN_TABLE_QUERY, json!(tables).to_string()]]).to_string());
        let response = client.fetch(&OutgoingRequest::post("db/query", query))?.json()?;
        if let Some(name) = response["results"][0]["values"][0][0].as_str() {
            bail!("no such table: {name}; to capture a table before it exists, use changes=+{name}");
        }
        json!({ "changes_tables": tables })
    };
    client.fetch(&OutgoingRequest::post(
        "quorlite/settings",
        Upload::json(change.to_string()),
    ))?;
    Ok(Report::new(change, format!("changes={list} is now in effect")))
}

/// Pauses or resumes writes. A pause has no timeout, because the server fails it if a voter makes no progress.
pub(super) fn set_write_mode(client: &ApiClient, mode: WriteMode) -> Result<(), ClientError> {
    let request = OutgoingRequest::post("quorlite/settings", Upload::json(json!({"writes": mode}).to_string()));
    match mode {
        WriteMode::On => client.fetch(&request).map(drop),
        WriteMode::Paused => {
            StatusLine::show_during("waiting for accepted writes, the log archive and all voters", || {
                client.fetch(&request.with_timeout(RequestTimeout::None)).map(drop)
            })
        }
    }
}

fn change_write_mode(client: &ApiClient, mode: WriteMode) -> anyhow::Result<Report> {
    if let Err(error) = set_write_mode(client, mode) {
        if error.is_outcome_unknown() {
            bail!("{error}; writes may or may not be paused, so repeat the command");
        }
        return Err(error.into());
    }
    let line = match mode {
        WriteMode::On => "writes=on is now in effect",
        WriteMode::Paused => "writes=paused is now in effect; resume with `quorlite settings set writes=on`",
    };
    Ok(Report::new(json!({"writes": mode}), line.to_owned()))
}

fn change_time_zone(client: &ApiClient, name: &str) -> anyhow::Result<Report> {
    let change = json!({ "time_zone": name });
    client.fetch(&OutgoingRequest::post(
        "quorlite/settings",
        Upload::json(change.to_string()),
    ))?;
    Ok(Report::new(
        change,
        format!("time_zone={name} is now in effect; stored times have not changed"),
    ))
}

fn change_setting(client: &ApiClient, (name, on): (&str, bool)) -> anyhow::Result<Report> {
    let change = json!({ name: on });
    client.fetch(&OutgoingRequest::post(
        "quorlite/settings",
        Upload::json(change.to_string()),
    ))?;
    let done = format!("{name}={} is now in effect", format_on_off(on));
    if name != "foreign_keys" {
        return Ok(Report::new(change, done));
    }
    let line = format!("{done} for new requests and connections; open connections keep their setting");
    let mut report = Report::new(change, line);
    if on {
        report_foreign_key_violations(client, &mut report)
            .map_err(|error| anyhow!("{done}, but could not check foreign keys: {error}"))?;
    }
    Ok(report)
}

/// Parses `NAME=on`, `NAME=off`, `changes=TABLE,...`, `time_zone=ZONE` or `writes=paused`.
fn parse_setting(assignment: &str) -> Result<SettingChange, &'static str> {
    let (name, value) = assignment.split_once('=').unwrap_or_default();
    match (SETTING_NAMES.into_iter().find(|known| *known == name), value) {
        (Some(name), "on" | "true" | "1") => Ok(SettingChange::Switch { name, is_on: true }),
        (Some(name), "off" | "false" | "0") => Ok(SettingChange::Switch { name, is_on: false }),
        (Some("changes"), list) if list.split(',').all(|table| !table.trim_matches([' ', '+']).is_empty()) => {
            Ok(SettingChange::CapturedTables(list.to_owned()))
        }
        (None, zone) if name == "time_zone" => Ok(SettingChange::TimeZone(zone.to_owned())),
        (None, "on") if name == "writes" => Ok(SettingChange::Writes(WriteMode::On)),
        (None, "paused") if name == "writes" => Ok(SettingChange::Writes(WriteMode::Paused)),
        _ => Err(
            "expected foreign_keys, auto_backups or changes, followed by =on or =off; changes=TABLE,...; time_zone=ZONE; or writes=on or writes=paused",
        ),
    }
}

/// Reports, for each table, how many existing rows violate a foreign key constraint. This check is needed because
/// SQLite does not check existing rows when foreign key enforcement is enabled. It checks only later writes.
fn report_foreign_key_violations(client: &ApiClient, report: &mut Report) -> anyhow::Result<()> {
    let response = client
        .fetch(&OutgoingRequest::post(
            "db/query?level=weak",
            Upload::json(FOREIGN_KEY_CHECK_QUERY),
        ))?
        .json()?;
    let result = &response["results"][0];
    if let Some(error) = response["error"].as_str().or(result["error"].as_str()) {
        bail!("{error}");
    }
    // A result without rows omits the values.
    let counts = Option::<Vec<(String, u64)>>::deserialize(&result["values"])?;
    let mut violations = Vec::new();
    for (table, count) in counts.unwrap_or_default() {
        let (noun, verb) = if count == 1 {
            ("row", "violates")
        } else {
            ("rows", "violate")
        };
        report.lines.push(format!(
            "{count} {noun} in {table} {verb} foreign keys; PRAGMA foreign_key_check({table}) lists them"
        ));
        violations.push(json!({"table": table, "rows": count}));
    }
    report.json["foreign_key_violations"] = violations.into();
    Ok(())
}
