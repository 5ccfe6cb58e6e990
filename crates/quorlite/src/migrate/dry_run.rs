//! `quorlite migrate --dry-run`, which executes all pending migrations in one `dry_run` request.
//!
//! Queries at the start and the end of the request capture the schema and the row counts, so the states before and
//! after the migrations are based on the same snapshot. A row count query fails if its table does not exist at that
//! point, e.g. because a migration drops the table. The request is therefore not atomic, which lets it continue after
//! such an error.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use serde::Serialize;
use sql_syntax::{is_one_of, unquoted};

use crate::client::{ApiClient, OutgoingRequest, StatusCode};
use crate::migrate::files::Migration;
use crate::migrate::request::{Batch, Options, query};
use crate::results::{StatementResult, text_at};
use crate::syntax::quote_identifier;

const SELECT_DEFINITIONS: &str = "SELECT name, sql FROM sqlite_schema WHERE sql IS NOT NULL \
                                  AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND name <> 'quorlite_migrations'";
const SELECT_TABLES: &str = "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'virtual') \
                             AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND name <> 'quorlite_migrations'";
/// A virtual table whose module is missing would fail this query. Only such a table still has no `ncol` after the row
/// count queries have used all tables.
const SELECT_COLUMNS: &str = "SELECT t.name, c.name FROM pragma_table_list t, pragma_table_info(t.name, 'main') c \
                              WHERE t.schema = 'main' AND t.type IN ('table', 'virtual') AND t.ncol > 0 \
                              AND t.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND t.name <> 'quorlite_migrations'";

/// What the pending migrations would change.
#[derive(Default, Serialize)]
pub struct Changes {
    schema: Vec<Change<String>>,
    rows: Vec<Change<u64>>,
    warnings: Vec<String>,
}

/// The definition or the row count of a schema object, before and after the migrations. `None` means that the object
/// does not exist at that point.
#[derive(Serialize)]
struct Change<T> {
    name: String,
    before: Option<T>,
    after: Option<T>,
}

/// Identifies the queries that capture a [`DatabaseState`], by their indexes in the request's list of statements.
struct StateQueries {
    definitions: usize,
    columns: usize,
    /// The index of each table's row count query, keyed by the table name in lower case.
    counts: BTreeMap<String, usize>,
}

#[derive(Default)]
struct DatabaseState {
    definitions: BTreeMap<String, String>,
    columns: BTreeMap<String, Vec<String>>,
    rows: BTreeMap<String, u64>,
}

/// Maps the old name of each table or column that ALTER TABLE renames to its new name. Names are in lower case, and the
/// key for a column is `table.column`.
type Renames = BTreeMap<String, String>;

/// Executes the `pending` migrations in a fork, and returns what they would change. Appends the execution time of each
/// successful migration to `durations`, in seconds.
///
/// # Errors
///
/// Fails at the first migration that fails, or if the server cannot complete the dry run.
pub fn run(
    client: &ApiClient,
    options: &Options,
    pending: &[&Migration],
    durations: &mut Vec<f64>,
) -> anyhow::Result<Changes> {
    // Check that the server supports `dry_run`, because a server that ignores the parameter would commit the
    // migrations. A server that supports the parameter rejects it on `/db/query` with status 400.
    let status = client
        .send(&OutgoingRequest::get("db/query?dry_run&q=SELECT+1"))?
        .status();
    ensure!(
        status == StatusCode::BAD_REQUEST,
        "the server does not support dry runs; no migration was executed"
    );
    let existing = query(client, SELECT_TABLES)?;
    let mut tables: BTreeSet<String> = existing
        .iter()
        .map(|row| text_at(row, 0).to_ascii_lowercase())
        .collect();
    let mut batch = Batch::default();
    let before = StateQueries::push(&mut batch, &tables);
    let mut positions = Vec::new();
    let mut renames = Renames::new();
    for migration in pending {
        positions.push(batch.push_migration(migration, options.foreign_key_check)?);
        for (_, statement) in migration.statements()? {
            record_new_names(statement, &mut tables, &mut renames);
        }
    }
    let after = StateQueries::push(&mut batch, &tables);
    let results = batch.send(client, "dry_run&atomic=false", options)?;
    for (migration, positions) in pending.iter().zip(positions) {
        durations.push(batch.check_results(migration, positions, &results)?);
    }
    let before = before.read(&results)?;
    let after = after.read(&results)?;
    let mut schema = pair_before_and_after(&before.definitions, &after.definitions);
    schema.retain(|change| change.before != change.after);
    Ok(Changes {
        schema,
        rows: pair_before_and_after(&before.rows, &after.rows),
        warnings: find_data_loss(client, &before, &after, &renames)?,
    })
}

/// Returns a warning for each table that loses rows, and for each dropped column that contains data.
fn find_data_loss(
    client: &ApiClient,
    before: &DatabaseState,
    after: &DatabaseState,
    renames: &Renames,
) -> anyhow::Result<Vec<String>> {
    let mut warnings = Vec::new();
    for (table, &rows) in before.rows.iter().filter(|(_, rows)| **rows > 0) {
        let Some(successor) = find_name_after_migration(table, table, after.rows.keys(), renames) else {
            warnings.push(format!("table {table} would be dropped with its {rows} row(s)"));
            continue;
        };
        if after.rows[successor] < rows {
            let lost = rows - after.rows[successor];
            warnings.push(format!("table {table} would lose {lost} of its {rows} row(s)"));
        }
        for column in &before.columns[table] {
            let mut keys = [table, successor].into_iter().map(|table| format!("{table}.{column}"));
            if keys
                .any(|key| find_name_after_migration(column, &key, after.columns[successor].iter(), renames).is_some())
            {
                continue;
            }
            let count = format!(
                "SELECT count({}) FROM {}",
                quote_identifier(column),
                quote_identifier(table)
            );
            if let Some(values @ 1..) = first_cell_as_u64(&query(client, &count)?) {
                warnings.push(format!(
                    "column {table}.{column} would be dropped with its {values} value(s)"
                ));
            }
        }
    }
    Ok(warnings)
}

impl StateQueries {
    fn push(batch: &mut Batch, tables: &BTreeSet<String>) -> StateQueries {
        let mut count = |table| batch.push(&format!("SELECT count(*) FROM main.{}", quote_identifier(table)));
        StateQueries {
            counts: tables.iter().map(|table| (table.clone(), count(table))).collect(),
            definitions: batch.push(SELECT_DEFINITIONS),
            columns: batch.push(SELECT_COLUMNS),
        }
    }

    fn read(&self, results: &[StatementResult]) -> anyhow::Result<DatabaseState> {
        ensure!(
            self.columns < results.len(),
            "the server returned fewer results than the dry run has statements"
        );
        let rows_at = |at: usize| match &results[at].error {
            Some(error) => Err(anyhow::anyhow!("could not inspect the database: {error}")),
            None => Ok(&results[at].values),
        };
        let mut state = DatabaseState::default();
        for row in rows_at(self.definitions)? {
            state
                .definitions
                .insert(text_at(row, 0).to_owned(), text_at(row, 1).to_owned());
        }
        for row in rows_at(self.columns)? {
            let columns = state.columns.entry(text_at(row, 0).to_owned()).or_default();
            columns.push(text_at(row, 1).to_owned());
        }
        for table in state.columns.keys() {
            // Counting fails for some virtual tables, such as a contentless FTS5 table.
            let result = self.counts.get(&table.to_ascii_lowercase()).map(|at| &results[*at]);
            let rows = result.and_then(|result| first_cell_as_u64(&result.values));
            state.rows.extend(rows.map(|rows| (table.clone(), rows)));
        }
        Ok(state)
    }
}

impl Changes {
    /// Formats the changes for a terminal.
    pub fn format_text(&self) -> String {
        let mut lines = if self.schema.is_empty() {
            vec!["\nNo schema changes.".to_owned()]
        } else {
            vec!["\nSchema changes:".to_owned()]
        };
        for change in &self.schema {
            for (sign, sql) in [('-', &change.before), ('+', &change.after)] {
                lines.extend(
                    sql.iter()
                        .flat_map(|sql| sql.lines())
                        .map(|line| format!("{sign} {line}")),
                );
            }
        }
        lines.push("\nRow counts:".to_owned());
        let format_count = |count: Option<u64>| count.map_or_else(|| "none".to_owned(), |count| count.to_string());
        for Change { name, before, after } in &self.rows {
            lines.push(format!("{name}: {} -> {}", format_count(*before), format_count(*after)));
        }
        lines.push(String::new());
        lines.extend(self.warnings.iter().map(|warning| format!("warning: {warning}")));
        lines.push("dry run complete; nothing was changed".to_owned());
        lines.join("\n")
    }
}

fn pair_before_and_after<T: Clone>(before: &BTreeMap<String, T>, after: &BTreeMap<String, T>) -> Vec<Change<T>> {
    let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let changes = names.into_iter().map(|name| Change {
        name: name.clone(),
        before: before.get(name).cloned(),
        after: after.get(name).cloned(),
    });
    changes.collect()
}

fn first_cell_as_u64(rows: &[Vec<serde_json::Value>]) -> Option<u64> {
    rows.first()?.first()?.as_u64()
}

/// Returns the name that the table or column `name` has after the migrations, or `None` if it was dropped. `remaining`
/// lists the names that exist after the migrations. If `name` is not among them, its new name is looked up in `renames`
/// under `key`.
fn find_name_after_migration<'a>(
    name: &str,
    key: &str,
    remaining: impl Iterator<Item = &'a String> + Clone,
    renames: &Renames,
) -> Option<&'a String> {
    let find = |name: &str| remaining.clone().find(|other| other.eq_ignore_ascii_case(name));
    find(name).or_else(|| find(renames.get(&key.to_ascii_lowercase())?))
}

/// Adds the name of the table that `statement` creates or renames to `tables`, and records a renamed table or column in
/// `renames`. The names must be parsed from the SQL text, because the row count queries are built before SQLite
/// executes the statement.
fn record_new_names(statement: &str, tables: &mut BTreeSet<String>, renames: &mut Renames) {
    const IGNORED_TOKENS: [&str; 8] = ["VIRTUAL", "IF", "NOT", "EXISTS", "main", ".", "COLUMN", "TABLE"];
    if !sql_syntax::tokenize(statement)
        .take(3)
        .any(|word| is_one_of(word, &["TABLE"]))
    {
        return;
    }
    let words = sql_syntax::tokenize(statement)
        .filter(|word| !is_one_of(word, &IGNORED_TOKENS))
        .take(6);
    let words: Vec<String> = words.map(|word| unquoted(word).to_ascii_lowercase()).collect();
    match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["create", table, ..] => drop(tables.insert(table.to_owned())),
        ["alter", table, "rename", "to", new] => {
            tables.insert(new.to_owned());
            renames.insert(table.to_owned(), new.to_owned());
        }
        ["alter", table, "rename", column, "to", new] => {
            drop(renames.insert(format!("{table}.{column}"), new.to_owned()))
        }
        _ => {}
    }
}
