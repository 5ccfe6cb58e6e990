//! The second pass of an import, which sends the rows in one request or through a staging table.

use std::sync::Arc;

use crate::admin::settings::fetch_settings;
use crate::client::upload::{ProgressBar, ProgressCounter, ProgressUnit, Upload};
use crate::client::{ClientError, OutgoingRequest, RequestTimeout, WRITE_BYTES_MAX};
use crate::results::SqlResponse;
use crate::shell::import::batch::{Batch, BatchLimit, TargetTable};
use crate::shell::import::plan::ImportPlan;
use crate::shell::import::source::{ImportFile, RowReader};
use crate::shell::query::make_json_body;
use crate::shell::session::Session;
use crate::syntax;

/// The text that separates the target table's name from the shell's process ID in the name of a staging table. For
/// example, an import into `pets` uses a staging table such as `pets: unfinished import 4711`.
pub const STAGING_TABLE_INFIX: &str = ": unfinished import ";
/// Approximate size of each request to a staging table, until the server rejects one as too large. Other clients'
/// writes can run between these requests.
const STAGED_BATCH_BYTES: usize = 8 * 1024 * 1024;

/// An import in progress.
pub struct Import<'a> {
    pub source: &'a ImportFile,
    pub plan: &'a ImportPlan,
    pub counter: Arc<ProgressCounter>,
}

#[derive(PartialEq, Eq)]
pub enum BatchOutcome {
    Inserted,
    /// The batch had no effect, and must be split. It has at least two rows.
    TooLarge,
}

impl Import<'_> {
    /// Imports the whole file in one atomic request.
    pub fn import_in_one_request(
        &self,
        session: &Session,
        table: &str,
        setup: Option<String>,
    ) -> Result<BatchOutcome, ClientError> {
        let _progress = ProgressBar::show(&self.counter);
        let mut rows = self.source.open()?;
        let target = TargetTable {
            name: table,
            plan: self.plan,
            setup,
        };
        // A batch that ends before the file does is too large to be sent.
        let limit = BatchLimit {
            bytes: WRITE_BYTES_MAX,
            rows: u64::MAX,
        };
        let batch = Batch::from_rows(&target, &mut rows, limit, None, &self.counter)?;
        session.warn_if_outcome_is_unknown("import", self.send_batch(session, &target, batch, 0))
    }

    /// Imports the rows into a staging table in several requests. Then renames the staging table, or copies its rows
    /// into the target.
    pub fn import_through_staging_table(
        &self,
        session: &Session,
        table: &str,
        is_new: bool,
    ) -> Result<(), ClientError> {
        self.counter.reset();
        let _progress = ProgressBar::show(&self.counter);
        let name = format!("{table}{STAGING_TABLE_INFIX}{}", std::process::id());
        let (from, to) = (syntax::quote_identifier(&name), syntax::quote_identifier(table));
        let columns = self.plan.column_list();
        let create = if is_new {
            self.plan.create_table_sql(&name)
        } else {
            // Declare the staging table's columns without types, so that SQLite does not convert the values before they
            // are copied into the existing table.
            format!("CREATE TABLE {from}({columns})")
        };
        let result = self.fill_staging_table(session, &name, create).and_then(|()| {
            let copy = format!("INSERT INTO {to}({columns}) SELECT {columns} FROM {from}");
            let remove = format!("DROP TABLE {from}");
            let create = self.plan.create_table_sql(table);
            let rename = make_json_body(&[&format!("ALTER TABLE {from} RENAME TO {to}")]);
            let outcome = if !is_new {
                run_atomically(session, &[&copy, &remove])
            } else if may_capture_changes(session)? {
                // A consumer that selects the target by its name would never receive the rows of a renamed table.
                run_atomically(session, &[&create, &copy, &remove])
            } else {
                match execute_transaction(session, rename) {
                    // SQLite renames no table while any view or trigger is invalid, e.g. because it reads a missing table.
                    Ok(Some(_)) => run_atomically(session, &[&create, &copy, &remove]),
                    outcome => outcome.map(drop),
                }
            };
            session.warn_if_outcome_is_unknown("import", outcome)
        });
        if result.is_err() {
            // Drop the staging table, and report the original error even if that fails. `.doctor` and later imports
            // recognize a leftover staging table by its name.
            session.client.catch_interrupts();
            let _ = run_atomically(session, &[&format!("DROP TABLE IF EXISTS {from}")]);
        }
        result
    }

    fn fill_staging_table(&self, session: &Session, name: &str, create: String) -> Result<(), ClientError> {
        let mut rows = self.source.open()?;
        let mut target = TargetTable {
            name,
            plan: self.plan,
            setup: Some(create),
        };
        let mut done = 0;
        let mut limit = BatchLimit {
            bytes: STAGED_BATCH_BYTES,
            rows: u64::MAX,
        };
        while done < self.plan.rows {
            let batch = Batch::from_rows(&target, &mut rows, limit, None, &self.counter)?;
            let (count, bytes) = (batch.rows, batch.json.len());
            if self.send_batch(session, &target, batch, done)? == BatchOutcome::Inserted {
                target.setup = None;
                done += count;
                limit.rows = u64::MAX;
                continue;
            }
            // Halve the rows too, because the last row may account for most of the size. Only the lower size applies
            // to later batches, so that one large row does not slow down the rest of the import.
            limit = BatchLimit {
                bytes: limit.bytes.min(bytes / 2),
                rows: count / 2,
            };
            rows = self.open_at_row(done)?;
            self.counter.reset();
            self.counter.add(done);
        }
        Ok(())
    }

    fn open_at_row(&self, row: u64) -> Result<RowReader, ClientError> {
        let mut rows = self.source.open()?;
        rows.skip_rows(row)?;
        Ok(rows)
    }

    /// Returns the error that ends the import because of the row with index `row`.
    fn fail_at_row(&self, row: u64, error: &str) -> Result<BatchOutcome, ClientError> {
        let mut rows = self.open_at_row(row)?;
        let line = rows.next_row(&mut Vec::new())?.map_or(0, |row| row.line);
        Err(ClientError::Request(format!(
            "line {line}: {error}. Nothing was imported"
        )))
    }

    /// Sends `batch`. `rows_before` is the number of rows in the file that precede the batch.
    ///
    /// If a multi-row INSERT fails, the batch is resent with that statement split into single-row INSERTs, to find the
    /// line of the file that caused the error. Resending is safe, because the first attempt was rolled back.
    fn send_batch(
        &self,
        session: &Session,
        target: &TargetTable<'_>,
        batch: Batch,
        rows_before: u64,
    ) -> Result<BatchOutcome, ClientError> {
        let setup_count = usize::from(target.setup.is_some());
        let reject_size = |advice: &str| match batch.rows {
            0 | 1 => self.fail_at_row(rows_before, &format!("the row is too large for one write; {advice}")),
            _ => Ok(BatchOutcome::TooLarge),
        };
        if batch.json.len() > WRITE_BYTES_MAX {
            return reject_size("shorten it to less than 64 MiB");
        }
        let (statement, error) = match execute_transaction(session, Upload::json(batch.json)) {
            Ok(None) => return Ok(BatchOutcome::Inserted),
            Ok(Some(failure)) => failure,
            Err(error) if error.is_too_large() => {
                return reject_size(&format!("shorten it, or raise the limit of the nodes ({error})"));
            }
            Err(error) => return Err(error),
        };
        let Some(chunk) = statement.checked_sub(setup_count) else {
            return Err(ClientError::Request(error));
        };
        let same_rows = BatchLimit {
            bytes: usize::MAX,
            rows: batch.rows,
        };
        let counter = ProgressCounter::new(None, ProgressUnit::Rows);
        let retry = Batch::from_rows(
            target,
            &mut self.open_at_row(rows_before)?,
            same_rows,
            Some(chunk),
            &counter,
        )?;
        let (statement, error) = match execute_transaction(session, Upload::json(retry.json)) {
            Ok(None) => return Ok(BatchOutcome::Inserted),
            Ok(Some(failure)) => failure,
            // Splitting the statement has made the batch larger.
            Err(rejection) if rejection.is_too_large() => (statement, format!("{error}, in this row or a later one")),
            Err(error) => return Err(error),
        };
        let row = self
            .plan
            .first_row_of_statement(statement.saturating_sub(setup_count), chunk);
        self.fail_at_row(rows_before + row, &error)
    }
}

/// Runs `statements` in one transaction. Fails with the error of the first statement that fails.
fn run_atomically(session: &Session, statements: &[&str]) -> Result<(), ClientError> {
    match execute_transaction(session, make_json_body(statements))? {
        Some((_, error)) => Err(ClientError::Request(error)),
        None => Ok(()),
    }
}

/// Sends the statements in `upload` as one transaction. Returns the index and error message of the first failed
/// statement, if any.
fn execute_transaction(session: &Session, upload: Upload) -> Result<Option<(usize, String)>, ClientError> {
    // The session carries PRAGMAs such as `foreign_keys` and `query_only`, which also apply to an import.
    let request = OutgoingRequest::post("db/execute?transaction", upload)
        .with_timeout(RequestTimeout::None)
        .in_session(&session.transaction.headers);
    let response: SqlResponse = session.client.fetch(&request)?.parse()?;
    if let Some(error) = response.error {
        return Err(ClientError::from_failed_request(error, response.code.as_deref()));
    }
    let mut results = response.results.into_iter().enumerate();
    Ok(results.find_map(|(index, result)| Some((index, result.error?))))
}

/// Returns false if the cluster setting `changes` is known to be off. Not every user may read the settings.
fn may_capture_changes(session: &Session) -> Result<bool, ClientError> {
    match fetch_settings(&session.client) {
        Ok(settings) => Ok(settings.changes),
        Err(ClientError::Interrupted) => Err(ClientError::Interrupted),
        Err(_) => Ok(true),
    }
}
