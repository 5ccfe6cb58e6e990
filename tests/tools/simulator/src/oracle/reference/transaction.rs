//! Runs an interactive transaction on plain SQLite, between BEGIN and COMMIT.

use protocol::entry::TransactionCommit;
use protocol::request::{OutcomeKind, RequestKind, Statement, WriteReply};
use rusqlite::ffi::{SQLITE_CONSTRAINT, SQLITE_CONSTRAINT_DATATYPE, SQLITE_CONSTRAINT_FOREIGNKEY};

use super::{
    ReferenceDatabase, StatementError, clear_counters, error_message, error_outcome, make_reply, starts_with_keyword,
    updates_changes_counter,
};
use crate::oracle::rng::ReferenceRng;

impl ReferenceDatabase {
    /// Returns the results of the statements, or the error of the COMMIT.
    pub(super) fn run_transaction(&mut self, transaction: &TransactionCommit) -> WriteReply {
        self.advance_clock(transaction.clock_us);
        self.changes.set(transaction.changes);
        if let Err(error) = self.set_last_insert_rowid(transaction.last_insert_rowid) {
            return WriteReply::failed(error_message(error), "");
        }
        self.enforce_foreign_keys(transaction.foreign_keys);
        self.execute_ignoring_errors("BEGIN");
        let mut outcomes = Vec::new();
        for step in &transaction.statements {
            let Some(text) = &step.statement else { continue };
            *self.rng.lock() = ReferenceRng::new(step.seed);
            let mut outcome = sqlite::clock::with_sqlite_clock(step.clock_us, || self.run_step(text, step.kind()));
            if let Ok(OutcomeKind::Changes(changes)) = &mut outcome {
                changes.is_rowid_withheld = transaction.withholds_hidden_rowids;
            }
            outcomes.push(outcome.unwrap_or_else(error_outcome));
        }
        let committed = self.connection.execute_batch("COMMIT");
        self.roll_back();
        self.enforce_foreign_keys(self.foreign_keys);
        match committed {
            Ok(()) => make_reply(outcomes),
            Err(error) => WriteReply::failed(error_message(error), ""),
        }
    }

    /// Runs a write in a savepoint. SQLite alone would keep some rows of a statement that fails unexpectedly, e.g. in a
    /// function or a cascade. Only a constraint with `OR FAIL` may do that in Quorlite.
    fn run_step(&self, text: &Statement, kind: RequestKind) -> Result<OutcomeKind, StatementError> {
        if starts_with_keyword(&text.sql, &["SAVEPOINT", "RELEASE", "ROLLBACK"]) {
            self.connection.execute_batch(&text.sql)?;
            // The rollback may have restored earlier statistics.
            self.execute_ignoring_errors("PRAGMA writable_schema=RESET");
            return Ok(clear_counters(self.empty_result(kind)));
        }
        let prepared = self.connection.prepare(&text.sql)?;
        let is_read = prepared.readonly() || prepared.is_explain() != 0;
        drop(prepared);
        if is_read {
            return self.run_sql(text, kind).map(clear_counters);
        }
        self.execute_ignoring_errors("SAVEPOINT step");
        let total_changes = self.connection.total_changes();
        let mut outcome = self.run_sql(text, kind);
        if self.connection.total_changes() == total_changes {
            outcome = outcome.map(clear_counters);
        }
        if let Err(StatementError { error, .. }) = &outcome {
            let is_constraint = error.primary_code() == SQLITE_CONSTRAINT
                && ![SQLITE_CONSTRAINT_DATATYPE, SQLITE_CONSTRAINT_FOREIGNKEY].contains(&error.code);
            if !is_constraint || !updates_changes_counter(&text.sql) {
                self.execute_ignoring_errors("ROLLBACK TO step");
            }
        }
        // Quorlite makes virtual tables write their changes after each statement, and hides that FTS3 then resets the
        // last rowid.
        let rowid = self.connection.last_insert_rowid();
        self.execute_ignoring_errors("SAVEPOINT flush; RELEASE step");
        self.set_last_insert_rowid(rowid)?;
        outcome
    }
}
