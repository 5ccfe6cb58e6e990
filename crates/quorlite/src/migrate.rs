//! `quorlite migrate`, which applies a directory of SQL files exactly once each.
//!
//! Each file is sent as one atomic request that also inserts the file's row into the history table
//! `quorlite_migrations`. The table's primary key is the only coordination between clients. For example, if two
//! deployments send the same file, the second INSERT fails and rolls back its request. For the same reason, it is
//! always safe to run the command again after a crash or a lost connection.

mod affected_tables;
mod down;
mod dry_run;
mod files;
mod missing_keys;
mod request;

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, bail};
use serde::Serialize;

use crate::arguments::{ConnectionArguments, UsageError, parse_duration};
use crate::client::{ApiClient, ClientError};
use crate::migrate::files::Migration;
use crate::migrate::request::{Batch, ForeignKeyCheck, NeedsComparison, Options, ReplyNotKept, query};
use crate::results::text_at;

const USAGE: &str = "quorlite migrate [OPTIONS] DIRECTORY         apply the pending migrations
       quorlite migrate status [OPTIONS] DIRECTORY  list applied and pending migrations";

/// Apply schema migrations.
#[derive(clap::Args)]
#[command(override_usage = USAGE)]
pub struct MigrateArguments {
    /// The directory, optionally preceded by `status`. Options can appear anywhere among these arguments.
    #[arg(hide = true)]
    positional: Vec<String>,
    /// Report what the pending migrations would change, without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Record the migrations up to and including NAME as applied, without running them.
    #[arg(long, value_name = "NAME")]
    baseline: Option<String>,
    /// Print the result as a JSON object.
    #[arg(long)]
    json: bool,
    /// Skip the check for foreign key violations that a migration introduces.
    #[arg(long)]
    skip_foreign_key_check: bool,
    /// Time limit for each migration, or for a whole dry run.
    #[arg(short, long, value_name = "DURATION", default_value = "1h", value_parser = parse_duration)]
    timeout: Duration,
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// Runs `quorlite migrate`.
///
/// # Errors
///
/// Fails if a migration fails, or if an applied migration has changed. Earlier migrations stay applied.
pub fn main(arguments: &MigrateArguments) -> anyhow::Result<ExitCode> {
    let positional: Vec<&str> = arguments.positional.iter().map(String::as_str).collect();
    let (directory, action) = match (&positional[..], arguments.dry_run, &arguments.baseline) {
        (["status", directory], false, None) => (directory, Action::Status),
        (["status"], ..) => return Err(UsageError(format!("expected one directory\nUsage: {USAGE}")).into()),
        ([directory], false, None) => (directory, Action::Apply),
        ([directory], true, None) => (directory, Action::DryRun),
        ([directory], false, Some(name)) => (directory, Action::Baseline(name)),
        ([_] | ["status", _], ..) => {
            return Err(UsageError("status, --dry-run and --baseline cannot be combined".to_owned()).into());
        }
        _ => return Err(UsageError(format!("expected one directory\nUsage: {USAGE}")).into()),
    };
    let mut migrator = Migrator {
        client: ApiClient::new(arguments.connection.resolve()?)?,
        options: Options {
            timeout: arguments.timeout,
            foreign_key_check: match action {
                _ if arguments.skip_foreign_key_check => ForeignKeyCheck::Skip,
                Action::DryRun => ForeignKeyCheck::Compare,
                _ => ForeignKeyCheck::RequireNone,
            },
        },
        is_json: arguments.json,
        report: Report::default(),
    };
    // Ctrl-C closes the connection, which makes the server cancel the running migration.
    migrator.client.catch_interrupts();
    let result = migrator.run(Path::new(directory), &action);
    if migrator.is_json {
        migrator.report.error = result.as_ref().err().map(|error| format!("{error:#}"));
        writeln!(std::io::stdout(), "{}", serde_json::to_string_pretty(&migrator.report)?)?;
    }
    result.map(|()| ExitCode::SUCCESS)
}

enum Action<'a> {
    Apply,
    Status,
    DryRun,
    Baseline(&'a str),
}

/// The output of `--json`.
#[derive(Default, Serialize)]
struct Report {
    migrations: Vec<MigrationReport>,
    #[serde(flatten)]
    changes: Option<dry_run::Changes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Serialize)]
struct MigrationReport {
    name: String,
    status: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    applied_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seconds: Option<f64>,
}

/// The rows of the history table, by migration name.
type History = BTreeMap<String, HistoryRow>;

struct HistoryRow {
    checksum: String,
    applied_at: String,
}

struct Migrator {
    client: ApiClient,
    options: Options,
    is_json: bool,
    report: Report,
}

impl Migrator {
    fn run(&mut self, directory: &Path, action: &Action<'_>) -> anyhow::Result<()> {
        let migrations = files::read_migrations(directory)?;
        let history = self.fetch_history()?;
        if matches!(action, Action::Status) {
            self.print_status(&migrations, &history)?;
        }
        let mut pending = Vec::new();
        for migration in &migrations {
            if !is_applied(migration, &history)? {
                pending.push(migration);
            }
        }
        if matches!(action, Action::Apply | Action::DryRun) {
            // Reject an invalid file before applying the files that precede it.
            for migration in &pending {
                if !migration.statements()?.is_empty() {
                    check_is_not_renamed(migration, &migrations, &history)?;
                }
            }
        }
        match action {
            Action::Status => Ok(()),
            Action::Baseline(name) => self.record_baseline(&migrations, &history, name),
            Action::Apply | Action::DryRun if pending.is_empty() => self.print("no pending migrations"),
            Action::DryRun => self.dry_run(&pending),
            Action::Apply => pending
                .into_iter()
                .try_for_each(|migration| self.apply(migration, self.options.foreign_key_check)),
        }
    }

    fn fetch_history(&self) -> anyhow::Result<History> {
        let fetch = |sql| query(&self.client, sql).context("could not read the migration history");
        if fetch("SELECT 1 FROM sqlite_schema WHERE name = 'quorlite_migrations'")?.is_empty() {
            return Ok(History::new());
        }
        let rows = fetch("SELECT name, checksum, applied_at FROM quorlite_migrations")?;
        let entries = rows.iter().map(|row| {
            let [name, checksum, applied_at] = [0, 1, 2].map(|at| text_at(row, at).to_owned());
            (name, HistoryRow { checksum, applied_at })
        });
        Ok(entries.collect())
    }

    fn apply(&mut self, migration: &Migration, check: ForeignKeyCheck) -> anyhow::Result<()> {
        let mut batch = Batch::default();
        let positions = batch.push_migration(migration, check)?;
        let results = match batch.send(&self.client, "transaction", &self.options) {
            Ok(results) => results,
            // Only the history shows whether all statements have succeeded.
            Err(error) if error.is::<ReplyNotKept>() => {
                if is_applied(migration, &self.fetch_history()?)? {
                    return self.record(&migration.name, "applied", None, None);
                }
                bail!("{} was not applied: {error}", migration.name)
            }
            Err(error) => return Err(explain_failed_request(migration, error)),
        };
        match batch.check_results(migration, positions, &results) {
            Ok(seconds) => self.record(&migration.name, "applied", None, Some(seconds)),
            Err(error) if error.is::<NeedsComparison>() => self.apply(migration, ForeignKeyCheck::Compare),
            Err(error) => match self.fetch_history() {
                Ok(history) if is_applied(migration, &history)? => self.record(&migration.name, "skipped", None, None),
                _ => bail!("{error:#}; the migration was rolled back"),
            },
        }
    }

    fn dry_run(&mut self, pending: &[&Migration]) -> anyhow::Result<()> {
        let mut tested = Vec::new();
        let changes = dry_run::run(&self.client, &self.options, pending, &mut tested);
        for (migration, seconds) in pending.iter().zip(tested) {
            self.record(&migration.name, "tested", None, Some(seconds))?;
        }
        let text = self.report.changes.insert(changes?).format_text();
        self.print(&text)
    }

    fn record_baseline(&mut self, migrations: &[Migration], history: &History, name: &str) -> anyhow::Result<()> {
        let Some(last) = migrations.iter().position(|migration| migration.name == name) else {
            bail!("--baseline: no migration is named {name}; quorlite migrate status lists the names");
        };
        let is_new = |migration: &&Migration| !history.contains_key(&migration.name);
        let adopted: Vec<&Migration> = migrations[..=last].iter().filter(is_new).collect();
        if adopted.is_empty() {
            return self.print("the baseline is already recorded");
        }
        let mut batch = Batch::default();
        adopted.iter().for_each(|migration| batch.push_history_row(migration));
        let results = batch.send(&self.client, "transaction", &self.options)?;
        if let Some(error) = results.into_iter().find_map(|result| result.error) {
            bail!("could not record the baseline: {error}");
        }
        adopted
            .iter()
            .try_for_each(|migration| self.record(&migration.name, "recorded", None, None))
    }

    fn print_status(&mut self, migrations: &[Migration], history: &History) -> anyhow::Result<()> {
        for (name, row) in history {
            if migrations.iter().all(|migration| migration.name != *name) {
                self.record(name, "missing", Some(row), None)?;
            }
        }
        for migration in migrations {
            let row = history.get(&migration.name);
            let status = match row {
                None => "pending",
                Some(row) if migration.has_checksum(&row.checksum) => "applied",
                Some(_) => "changed",
            };
            self.record(&migration.name, status, row, None)?;
        }
        Ok(())
    }

    /// Prints the status of one migration, and adds it to the report.
    fn record(
        &mut self,
        name: &str,
        status: &'static str,
        row: Option<&HistoryRow>,
        seconds: Option<f64>,
    ) -> anyhow::Result<()> {
        let applied_at = row.map(|row| row.applied_at.clone());
        let detail = applied_at.clone().or(seconds.map(|seconds| format!("{seconds:.3} s")));
        let detail = detail.map(|detail| format!(" ({detail})")).unwrap_or_default();
        let name = name.to_owned();
        self.print(&format!("{status:8} {name}{detail}"))?;
        self.report.migrations.push(MigrationReport {
            name,
            status,
            applied_at,
            seconds,
        });
        Ok(())
    }

    fn print(&self, line: &str) -> anyhow::Result<()> {
        if !self.is_json {
            writeln!(std::io::stdout(), "{line}")?;
        }
        Ok(())
    }
}

/// Adds the outcome and the next step to the error of a request that has failed as a whole.
fn explain_failed_request(migration: &Migration, error: anyhow::Error) -> anyhow::Error {
    let name = &migration.name;
    let advice = match error.downcast_ref::<ClientError>() {
        Some(rejection) if rejection.is_too_large() => {
            "split the file into smaller migrations, or load its rows with .import"
        }
        Some(ClientError::Unauthorized(_)) => "connect as a user who may query, write and change the schema",
        Some(rejection) if !rejection.is_outcome_unknown() => "retry after the cause has been resolved",
        Some(_) | None => {
            let outcome = "was either applied completely or not at all; run the command again to continue";
            return error.context(format!("{name} {outcome}"));
        }
    };
    anyhow::anyhow!("{name} was not applied: {error:#}; {advice}")
}

/// Fails if the pending `migration` has the content of an applied file that has the same number, or is no longer among
/// `migrations`.
fn check_is_not_renamed(migration: &Migration, migrations: &[Migration], history: &History) -> anyhow::Result<()> {
    let read_number = |name: &str| String::from_iter(name.chars().take_while(char::is_ascii_digit));
    for (name, row) in history.iter().filter(|(_, row)| migration.has_checksum(&row.checksum)) {
        let is_copy = !read_number(name).is_empty() && read_number(name) == read_number(&migration.name);
        if is_copy || migrations.iter().all(|other| other.name != *name) {
            bail!(
                "{} was already applied as {name} at {}; restore that name or delete the copy, or add a comment to the file if it must run again",
                migration.path.display(),
                row.applied_at
            );
        }
    }
    Ok(())
}

/// Returns whether `history` contains `migration`. Fails if the file has changed since it was applied.
fn is_applied(migration: &Migration, history: &History) -> anyhow::Result<bool> {
    match history.get(&migration.name) {
        Some(row) if !migration.has_checksum(&row.checksum) => bail!(
            "{} has changed since it was applied at {}; restore the original file, and make the change in a new \
             migration",
            migration.path.display(),
            row.applied_at
        ),
        row => Ok(row.is_some()),
    }
}
