//! Tests undos on one database, which is both the cluster's database and the private copy.

mod examples;
mod large_schemas;
mod oracle;
mod several_entries;

use std::io::Read as _;

use common::responses::undo::{ConflictRow, UndoDetail, UndoReport};
use protocol::request::{Statement, WriteRequest};
use tempfile::TempDir;

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::schema::objects::query_names;
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::undo::{EntryEffect, Undo, UndoOptions};
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::script::ScriptOutcome;
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::vacuum;
use crate::write::writer::DatabaseWriter;

/// What a test can apply.
#[derive(Clone)]
enum Entry {
    Sql(String),
    Undo { undone: Vec<u64>, script: Vec<u8> },
}

struct Database {
    writer: DatabaseWriter,
    encoding: &'static str,
    log: Vec<Entry>,
    /// The undo that observes the entries, or the reason for its refusal.
    undo: Result<Undo, String>,
    _dir: TempDir,
}

struct Plan {
    report: UndoReport,
    entry: Entry,
    skipped: Vec<ConflictRow>,
}

impl Database {
    fn new(encoding: &'static str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("db.sqlite");
        let options = DatabaseOptions {
            foreign_keys: true,
            ..DatabaseOptions::default()
        };
        system_tables::create(
            &open::create_private(&path, &options, encoding).unwrap(),
            &ReplicaState::default(),
        )
        .unwrap();
        Self {
            writer: DatabaseWriter::open(&path, &options).unwrap(),
            encoding,
            log: Vec::new(),
            undo: Err("not started".to_owned()),
            _dir: dir,
        }
    }

    /// Applies an entry, and returns its effect or its error.
    fn apply(&mut self, entry: Entry) -> Result<EntryEffect, String> {
        if let Ok(undo) = &mut self.undo {
            undo.prepare_entry(&mut self.writer, self.log.len() as u64 + 1).unwrap();
        }
        let result = self.run_entry(&entry);
        self.log.push(entry);
        let effect = result.clone().unwrap_or(EntryEffect::Ordinary);
        if let Ok(undo) = &mut self.undo
            && let Err(error) = undo.add_entry(&self.writer, self.log.len() as u64, &effect)
        {
            self.undo = Err(expect_refusal(error));
        }
        result
    }

    fn run_entry(&mut self, entry: &Entry) -> Result<EntryEffect, String> {
        let writer = &mut self.writer;
        let seed = self.log.len() as u64;
        let (transaction, executed, effect) = match entry {
            Entry::Sql(sql) => {
                let request = WriteRequest {
                    statements: vec![Statement::new(sql)],
                    seed,
                    ..WriteRequest::default()
                };
                if let Some(request) = vacuum::VacuumRequest::recognize(&request) {
                    assert!(!vacuum::run_vacuum(writer, request).unwrap().executed.reply.has_error());
                    return Ok(EntryEffect::Vacuum);
                }
                let mut transaction = WriteTransaction::begin(writer).unwrap();
                let outcome = transaction.run(&request, SavepointPolicy::Always, RetryState::default());
                let AttemptOutcome::Done(executed) = outcome.unwrap() else {
                    panic!("{sql} was rolled back")
                };
                (transaction, executed, EntryEffect::Ordinary)
            }
            Entry::Undo { undone, script } => {
                let mut transaction = WriteTransaction::begin(writer).unwrap();
                let outcome = transaction.run_restore_script(&mut &script[..], 0, seed);
                let ScriptOutcome::Done(executed) = outcome.unwrap() else {
                    panic!("the undo was rolled back")
                };
                (transaction, executed, EntryEffect::Undo(undone.clone()))
            }
        };
        transaction.commit_and_publish().unwrap().unwrap();
        executed.reply.outcomes[0]
            .error()
            .map_or(Ok(effect), |error| Err(error.message.clone()))
    }

    fn execute(&mut self, sql: &str) -> Result<EntryEffect, String> {
        self.apply(Entry::Sql(sql.to_owned()))
    }

    /// Applies `sql` as the entry to undo.
    fn cause_accident(&mut self, sql: &str, options: UndoOptions) -> Result<EntryEffect, String> {
        self.select([0], options);
        self.execute(sql)
    }

    /// Selects future entries to undo. The next entry has the offset 0.
    fn select(&mut self, offsets: impl IntoIterator<Item = usize>, options: UndoOptions) {
        let indexes = offsets.into_iter().map(|offset| (self.log.len() + 1 + offset) as u64);
        self.undo = Undo::new(&self.writer, indexes.collect(), options).map_err(expect_refusal);
    }

    /// Returns a database with the same log.
    fn replay(&self) -> Self {
        let mut copy = Self::new(self.encoding);
        for entry in &self.log {
            copy.apply(entry.clone()).ok();
        }
        copy
    }

    fn plan(&mut self) -> Result<Plan, String> {
        let undo = self.undo.as_mut().map_err(|reason| reason.clone())?;
        let (report, file) = undo.plan(&mut self.writer).map_err(expect_refusal)?;
        let mut file = file.ok_or_else(|| report.describe_refusal().unwrap())?;
        let mut script = Vec::new();
        file.read_to_end(&mut script).unwrap();
        let mut skipped = Vec::new();
        let mut add_row = |detail| {
            let UndoDetail::Skipped(row) = detail else {
                panic!("{detail:?}")
            };
            skipped.push(row);
            Ok(())
        };
        undo.list_skipped_rows(&mut add_row).unwrap();
        Ok(Plan {
            entry: Entry::Undo {
                undone: report.list_undone_indexes(),
                script,
            },
            report,
            skipped,
        })
    }

    /// Applies the script, and returns the new IDs, the raced rows and the rows that it has skipped.
    fn commit(&mut self, plan: &mut Plan) -> Result<Vec<UndoDetail>, String> {
        if let Ok(undo) = &mut self.undo {
            undo.check_races(&mut self.writer).unwrap();
        }
        self.apply(plan.entry.clone())?;
        let mut details = Vec::new();
        let mut add_detail = |detail| {
            details.push(detail);
            Ok(())
        };
        self.undo
            .as_ref()
            .unwrap()
            .finish(&mut plan.report, &mut add_detail)
            .unwrap();
        Ok(details)
    }

    /// Returns the values of a query with one column.
    fn query(&self, sql: &str) -> Vec<String> {
        let sql = format!("WITH q(v) AS ({sql}) SELECT CAST(v AS TEXT) FROM q");
        self.writer
            .without_authorizer(|connection| query_names(connection, &sql, ()))
            .unwrap()
    }
}

fn expect_refusal(error: Error) -> String {
    let Error::UndoRefused(reason) = error else {
        panic!("{error:?}")
    };
    reason
}
