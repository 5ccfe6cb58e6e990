//! Builds the request that applies a migration, and interprets its results.
//!
//! ```text
//!  PRAGMA foreign_keys=OFF         otherwise DROP TABLE in a table rebuild would cascade to the child rows
//!  INSERT INTO quorlite_migrations first, so that a client that lost the race for the migration fails immediately
//!  record the foreign key violations of the affected tables
//!  the statements of the file
//!  record them again, and fail if any of them is new
//! ```
//!
//! A row ID does not always identify a violation, e.g. after a table rebuild. If violations remain, the request is
//! therefore rolled back, and sent again with the statements that also compare the [missing keys](super::missing_keys).
//!
//! The temporary tables for these records make each node parse its whole schema again. Most files therefore start with a
//! cheaper attempt, which only requires that there is no violation at all; see [`ForeignKeyCheck`].
//!
//! Source: <https://sqlite.org/lang_altertable.html#otheralter>

use std::ops::Range;
use std::time::Duration;

use anyhow::{bail, ensure};
use serde_json::Value;

use crate::client::upload::{ProgressBar, ProgressCounter, ProgressUnit};
use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout, Upload, WRITE_BYTES_MAX};
use crate::migrate::affected_tables::{self, SELECT_VIOLATIONS};
use crate::migrate::files::Migration;
use crate::migrate::missing_keys::{self, Side};
use crate::results::{SqlResponse, StatementResult, text_at};
use crate::syntax::quote_literal;

const CREATE_HISTORY_TABLE: &str = "CREATE TABLE IF NOT EXISTS quorlite_migrations(name TEXT PRIMARY KEY NOT NULL, \
                              checksum TEXT NOT NULL, applied_at TEXT NOT NULL)";

/// Creates the temporary tables that are used to detect new foreign key violations.
///
/// * `quorlite_violations` has one row for each violation. `n` is -1 for a violation that was found before the
///   migration, and 1 for a violation that was found after it, so a violation that already existed sums to 0. A row with
///   a `missing_key` describes a violation by that key instead of its row ID.
/// * `quorlite_rowids` records the `definition` of each table with violations, once before and once after the
///   migration. If the two definitions are equal, the table's rowids are treated as unchanged, so its violations can be
///   matched by rowid.
/// * `quorlite_affected` has the tables to check, as they were found before the migration.
const CREATE_VIOLATION_TABLES: [&str; 3] = [
    "CREATE TEMP TABLE quorlite_affected(name COLLATE NOCASE)",
    "CREATE TEMP TABLE quorlite_violations(child COLLATE NOCASE, parent COLLATE NOCASE, row_id, missing_key, \
     n NOT NULL)",
    "CREATE TEMP TABLE quorlite_rowids(child COLLATE NOCASE, definition)",
];
/// Records the definition of each table with violations, to detect whether the migration may have changed its rowids.
///
/// Rebuilding a table (copying its rows to a new table) changes the rowids, unless the table has an INTEGER PRIMARY
/// KEY. The query recognizes such a key as the only kind of primary key that has no index. It records an empty
/// definition for these tables, so that they always count as unchanged.
const RECORD_DEFINITIONS: &str = "INSERT INTO temp.quorlite_rowids SELECT t.name, iif(\
    EXISTS(SELECT 1 FROM pragma_table_info(t.name, 'main') WHERE pk) \
    AND NOT EXISTS(SELECT 1 FROM pragma_index_list(t.name, 'main') WHERE origin = 'pk'), '', t.sql) \
    FROM main.sqlite_schema t \
    WHERE t.type = 'table' AND t.name COLLATE NOCASE IN (SELECT child FROM temp.quorlite_violations)";
/// A subquery that returns the foreign key violations that the migration added. If a table's rowids are unchanged, its
/// violations before and after the migration are matched by rowid. Otherwise, the subquery compares the number of
/// violations for each pair of child and parent table. The missing keys are compared too, if they were recorded.
const NEW_VIOLATIONS: &str = "(SELECT child, parent, sum(n) AS n FROM temp.quorlite_violations \
    GROUP BY child, parent, missing_key, iif(child IN \
    (SELECT child FROM temp.quorlite_rowids GROUP BY child HAVING count(DISTINCT definition) = 1), row_id, NULL) \
    HAVING sum(n) > 0)";

/// Rolls the request back if any violation remains, by inserting NULL into a NOT NULL column.
const FAIL_ON_ANY_VIOLATION: &str =
    "INSERT INTO temp.quorlite_violations(n) SELECT NULL FROM temp.quorlite_violations WHERE n = 1";

/// The error for a request that was executed, but whose results the server could not return.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ReplyNotKept(String);

/// How a migration is checked for foreign key violations.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ForeignKeyCheck {
    Skip,
    /// Fails with [`NeedsComparison`] unless the affected tables have no violations, both before and after the migration.
    RequireNone,
    /// Fails only for a new violation, and describes it.
    Compare,
}

#[derive(Debug, thiserror::Error)]
#[error("the foreign key violations must be compared")]
pub struct NeedsComparison;

/// The purpose of a statement, which determines how its error is reported.
#[derive(Clone, Copy)]
enum StatementPurpose {
    Bookkeeping,
    /// A statement of the migration file, at this line.
    Line(usize),
    RequireNoViolations,
    FindViolations,
    FailOnNewViolations,
}

/// The positions of the statements that the second attempt of a migration replaces.
struct KeyCheck {
    /// The queries for the violated foreign keys, which become the statements that record the missing keys.
    before: usize,
    after: usize,
    /// [`FAIL_ON_ANY_VIOLATION`], which follows the statement that fails on new violations.
    guard: usize,
}

/// The statements of a request.
#[derive(Default)]
pub struct Batch {
    statements: Vec<String>,
    origins: Vec<StatementPurpose>,
    key_checks: Vec<KeyCheck>,
}

impl Batch {
    /// Appends a statement that is not part of a migration file, and returns its index in the batch.
    pub fn push(&mut self, sql: &str) -> usize {
        self.push_with_purpose(StatementPurpose::Bookkeeping, &[sql]);
        self.statements.len() - 1
    }

    fn push_with_purpose(&mut self, origin: StatementPurpose, statements: &[&str]) {
        self.statements.extend(statements.iter().map(|sql| (*sql).to_owned()));
        self.origins.resize(self.statements.len(), origin);
    }

    /// Appends the statements that record `migration` as applied. They fail if it is already recorded.
    pub fn push_history_row(&mut self, migration: &Migration) {
        self.push(CREATE_HISTORY_TABLE);
        self.push(&format!(
            "INSERT INTO quorlite_migrations VALUES({}, '{}', strftime('%Y-%m-%dT%H:%M:%SZ'))",
            quote_literal(&migration.name),
            migration.checksum
        ));
    }

    /// Appends the statements that apply and record `migration`, and returns their positions.
    ///
    /// # Errors
    ///
    /// See [`Migration::statements`].
    pub fn push_migration(&mut self, migration: &Migration, check: ForeignKeyCheck) -> anyhow::Result<Range<usize>> {
        let start = self.push("PRAGMA foreign_keys=OFF");
        self.push_history_row(migration);
        let statements = migration.statements()?;
        let affected = affected_tables::define(statements.iter().map(|(_, sql)| *sql));
        // Only a temporary table can remember which tables a dropped index or trigger has affected.
        let has_drop = statements
            .iter()
            .any(|(_, sql)| sql_syntax::begins_with(sql, &["DROP"]));
        let (mut guard, mut keys_before) = (None, None);
        if check == ForeignKeyCheck::RequireNone && !has_drop {
            // A violation makes this statement insert NULL into a NOT NULL column.
            guard = Some(format!(
                "{affected} INSERT INTO main.quorlite_migrations(name) SELECT NULL FROM ({SELECT_VIOLATIONS})"
            ));
        } else if check != ForeignKeyCheck::Skip {
            self.push_with_purpose(StatementPurpose::Bookkeeping, &CREATE_VIOLATION_TABLES);
            self.push(&format!(
                "{affected} INSERT INTO temp.quorlite_affected SELECT name FROM quorlite_affected"
            ));
            keys_before = Some(self.push_violation_queries(Side::Before));
        }
        self.push_with_purpose(StatementPurpose::RequireNoViolations, guard.as_deref().as_slice());
        for (line, sql) in statements {
            self.push_with_purpose(StatementPurpose::Line(line), &[sql]);
        }
        self.push_with_purpose(StatementPurpose::RequireNoViolations, guard.as_deref().as_slice());
        if let Some(before) = keys_before {
            let describe = format!(
                "SELECT sum(n) || ' more row(s) in ' || child || ' refer to a missing row in ' || parent \
                 FROM {NEW_VIOLATIONS} GROUP BY child, parent"
            );
            let after = self.push_violation_queries(Side::After);
            self.push_with_purpose(StatementPurpose::FindViolations, &[&describe]);
            // If there is a new foreign key violation, this statement inserts NULL into a NOT NULL column. The
            // resulting error rolls back the request.
            let fail = format!("INSERT INTO temp.quorlite_violations(n) SELECT NULL FROM {NEW_VIOLATIONS}");
            self.push_with_purpose(StatementPurpose::FailOnNewViolations, &[&fail]);
            let guard = self.push(FAIL_ON_ANY_VIOLATION);
            self.key_checks.push(KeyCheck { before, after, guard });
            self.push("DROP TABLE temp.quorlite_violations; DROP TABLE temp.quorlite_rowids; DROP TABLE temp.quorlite_affected");
        }
        Ok(start..self.statements.len())
    }

    /// Appends the statements that record the violations, and returns the position of the query for their foreign keys.
    fn push_violation_queries(&mut self, side: Side) -> usize {
        let record = format!(
            "INSERT INTO temp.quorlite_violations SELECT [table], parent, [rowid], NULL, {} FROM ({SELECT_VIOLATIONS})",
            side as i8
        );
        self.push_with_purpose(
            StatementPurpose::FindViolations,
            &[&record, RECORD_DEFINITIONS, &missing_keys::select_violated_keys(side)],
        );
        self.statements.len() - 1
    }

    /// Sends the statements to `/db/request` with the additional query `parameters`, and shows a progress indicator
    /// while it waits. Sends them a second time if the missing keys must be compared.
    ///
    /// # Errors
    ///
    /// Fails if the request as a whole fails. The error of an individual statement is returned in that statement's
    /// result.
    pub fn send(
        &mut self,
        client: &ApiClient,
        parameters: &str,
        options: &Options,
    ) -> anyhow::Result<Vec<StatementResult>> {
        let results = self.send_once(client, parameters, options)?;
        let mut is_repeated = false;
        for KeyCheck { before, after, guard } in std::mem::take(&mut self.key_checks) {
            let has_only_guard_failed = results.get(guard).is_some_and(|result| result.error.is_some())
                && results[before..guard].iter().all(|result| result.error.is_none());
            if has_only_guard_failed {
                self.statements[before] = missing_keys::record(Side::Before, &results[before].values);
                self.statements[after] = missing_keys::record(Side::After, &results[after].values);
                self.statements[guard] = "SELECT 1".to_owned();
                is_repeated = true;
            }
        }
        if is_repeated {
            return self.send_once(client, parameters, options);
        }
        Ok(results)
    }

    fn send_once(
        &self,
        client: &ApiClient,
        parameters: &str,
        options: &Options,
    ) -> anyhow::Result<Vec<StatementResult>> {
        // The server closes the connection during a much larger request, which would leave the outcome unknown.
        if self.statements.iter().map(String::len).sum::<usize>() > WRITE_BYTES_MAX {
            bail!(ClientError::WriteTooLarge);
        }
        client.check_permission("db/request")?;
        let body = serde_json::to_vec(&self.statements)?;
        let counter = ProgressCounter::new(Some(body.len() as u64), ProgressUnit::Bytes);
        counter.add(body.len() as u64);
        let _progress = ProgressBar::show(&counter);
        // `timeout` limits how long the request waits, e.g. for another client's migration, and `db_timeout` limits how
        // long its statements run.
        let ms = options.timeout.as_millis().max(1);
        let path = format!("db/request?{parameters}&timings&sqlite_code&timeout={ms}ms&db_timeout={ms}ms");
        let request = OutgoingRequest::post(&path, Upload::json(body)).with_timeout(RequestTimeout::None);
        fetch_results(client, &request)
    }

    /// Checks the results at `positions`, which [`Self::push_migration`] returned for `migration`. Returns their total
    /// execution time in seconds.
    ///
    /// # Errors
    ///
    /// Describes the first statement that failed.
    pub fn check_results(
        &self,
        migration: &Migration,
        positions: Range<usize>,
        results: &[StatementResult],
    ) -> anyhow::Result<f64> {
        let path = migration.path.display();
        let mut seconds = 0.0;
        for at in positions {
            ensure!(
                at < results.len(),
                "{path}: the server returned fewer results than the request has statements"
            );
            seconds += results[at].time;
            let Some(error) = &results[at].error else { continue };
            match self.origins[at] {
                StatementPurpose::Line(line) => bail!("{path}:{line}: {error}"),
                StatementPurpose::RequireNoViolations => bail!(NeedsComparison),
                StatementPurpose::FindViolations => bail!(
                    "{path}: could not check foreign keys: {error}; to migrate anyway, use --skip-foreign-key-check"
                ),
                StatementPurpose::FailOnNewViolations if !results[at - 1].values.is_empty() => {
                    let violations: Vec<&str> = results[at - 1].values.iter().map(|row| text_at(row, 0)).collect();
                    bail!(
                        "{path}: FOREIGN KEY constraint failed: {}; foreign key actions such as ON DELETE CASCADE do \
                         not run during a migration",
                        violations.join(", ")
                    )
                }
                StatementPurpose::Bookkeeping | StatementPurpose::FailOnNewViolations => bail!("{path}: {error}"),
            }
        }
        Ok(seconds)
    }
}

/// The options that affect how a migration is executed.
pub struct Options {
    pub timeout: Duration,
    pub foreign_key_check: ForeignKeyCheck,
}

/// Runs a linearizable query and returns its rows.
pub fn query(client: &ApiClient, sql: &str) -> anyhow::Result<Vec<Vec<Value>>> {
    // Use a long timeout, because a follower may need minutes to apply a large migration that has just been committed.
    let path = "db/query?level=linearizable&linearizable_timeout=10m";
    let request = OutgoingRequest::post(path, Upload::json(serde_json::to_vec(&[sql])?));
    let result = fetch_results(client, &request.with_timeout(RequestTimeout::None))?.pop();
    match result.unwrap_or_default() {
        StatementResult { error: Some(error), .. } => bail!(error),
        result => Ok(result.values),
    }
}

fn fetch_results(client: &ApiClient, request: &OutgoingRequest<'_>) -> anyhow::Result<Vec<StatementResult>> {
    let response: SqlResponse = client.fetch(request)?.parse()?;
    match (response.error, response.code.as_deref()) {
        (Some(error), Some("reply_not_kept")) => bail!(ReplyNotKept(error)),
        (Some(error), _) if response.sqlite_code.as_deref() == Some("SQLITE_AUTH") => {
            bail!(ClientError::Unauthorized(error))
        }
        (Some(error), code) => bail!(ClientError::from_failed_request(error, code)),
        (None, _) => Ok(response.results),
    }
}
