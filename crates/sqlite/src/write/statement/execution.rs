//! Binds one prepared statement, steps it to completion, and collects its rows and counters.

use protocol::request::{OutcomeKind, RequestKind, ResultSet};
use sql_syntax::{StatementKind, is_one_of, unescape_name};

use crate::connection::values::Bindings;
use crate::ffi::statement::{CachedStatement, Execution, SqlError, StepStatus};
use crate::write::engine::Engine;
use crate::write::engine::properties::{StatementFlags, StatementProperties};
use crate::write::statement::counters::ChangeCounters;
use crate::write::statement::options::RunOptions;
use crate::write::statement::outcome::ExecutedStatement;
use crate::write::statement::results::{CollectedRows, ReplyBudget};

const FTS_RANK_IN_WRITE_MESSAGE: &str =
    "a write cannot use FTS5 ranks, because their floating-point values can differ between CPUs";
const DROP_WOULD_CASCADE_MESSAGE: &str = "DROP TABLE would delete or change rows in other tables through foreign keys; to keep those rows, run the \
     migration on a separate connection with foreign_keys=false, or send PRAGMA foreign_keys=OFF before the \
     transaction begins (in the same request, if you use the HTTP API)";

/// One execution of a statement.
pub(super) struct StatementExecution<'r, 'a> {
    pub(super) engine: Engine<'a>,
    pub(super) options: &'r RunOptions,
    pub(super) counters: &'r mut ChangeCounters<'a>,
    pub(super) budget: &'r mut ReplyBudget,
    pub(super) info: StatementProperties,
    /// See [`Statement::qualifies_columns`](protocol::request::Statement::qualifies_columns).
    pub(super) qualifies_columns: bool,
}

impl StatementExecution<'_, '_> {
    pub(super) fn run(self, statement: &mut CachedStatement<'_>, bindings: &mut Bindings<'_>) -> ExecutedStatement {
        if self.info.flags.contains(StatementFlags::DROP_TABLE) {
            return self.drop_table(statement, bindings);
        }
        self.try_run(statement, bindings)
            .unwrap_or_else(ExecutedStatement::failed)
    }

    /// Executes DROP TABLE, and fails if foreign key actions modified other tables. This check protects users of
    /// migration tools. Such tools often send `PRAGMA foreign_keys=OFF` in an earlier request, where the pragma has no
    /// lasting effect, so the DROP TABLE would unexpectedly delete rows in other tables.
    fn drop_table(self, statement: &mut CachedStatement<'_>, bindings: &mut Bindings<'_>) -> ExecutedStatement {
        let engine = self.engine;
        let dropped = &engine.context.callbacks.dropped_table;
        let before = engine.total_changes();
        dropped.start_counting();
        let mut executed = self
            .try_run(statement, bindings)
            .unwrap_or_else(ExecutedStatement::failed);
        // Count the rows changed in the dropped table itself. Use the larger of two counts, because neither is
        // complete: the update hook misses WITHOUT ROWID tables, and `changes()` misses rows changed by a
        // self-referencing foreign key.
        let own_rows = dropped.finish_counting().max(engine.changes());
        if executed.outcome.is_ok() && engine.total_changes() - before > own_rows {
            executed.fail(SqlError::new(DROP_WOULD_CASCADE_MESSAGE));
        }
        executed
    }

    /// Runs the statement. Returns an error if it could not start.
    fn try_run(
        mut self,
        statement: &mut CachedStatement<'_>,
        bindings: &mut Bindings<'_>,
    ) -> Result<ExecutedStatement, SqlError> {
        let flags = self.info.flags;
        if flags.contains(StatementFlags::FTS_RANK) && flags.intersects(StatementFlags::DML | StatementFlags::SCHEMA) {
            return Err(SqlError::new(FTS_RANK_IN_WRITE_MESSAGE));
        }
        let is_dml =
            flags.contains(StatementFlags::DML) && !flags.contains(StatementFlags::SCHEMA) && !self.info.is_explain;
        let has_columns = statement.column_count() > 0;
        let collects_rows = match self.options.kind {
            RequestKind::Execute => is_dml && has_columns && !self.options.discards_returned_rows,
            RequestKind::Request | RequestKind::Query => has_columns,
        };

        let mut execution = statement.begin();
        bindings.bind(&mut execution)?;
        let mut rows = collects_rows.then(|| self.begin_rows());
        let mut executed = self.step_to_completion(&mut execution, rows.as_mut());
        executed.inserted_rowid = self.counters.record_rowid(self.options.hidden_rowid_state);
        if is_dml && executed.outcome.is_ok() && self.engine.context.callbacks.row_changes.is_recording() {
            self.record_for_undo(&execution);
        }
        drop(execution);

        if is_dml {
            let changes = self.counters.record_changes();
            executed.changed_rows = Some(changes);
            executed.row_count = changes.unsigned_abs();
        }
        match &mut executed.outcome {
            Ok(output) => {
                output.outcome = self.build_outcome(rows);
                output.is_returning = is_dml && has_columns;
            }
            Err(failure) if self.info.is_read && !executed.is_reply_truncated => {
                failure.partial_rows = rows.filter(CollectedRows::has_rows).map(Box::new);
            }
            Err(_) => {}
        }
        Ok(executed)
    }

    /// Notes what the row changes of a DELETE or an UPDATE that has just succeeded do not show.
    fn record_for_undo(&self, execution: &Execution<'_>) {
        let sql = execution.sql();
        if sql_syntax::classify(&sql) != StatementKind::UpdateOrDelete {
            return;
        }
        let callbacks = &self.engine.context.callbacks;
        // SQLite reports the table only when it compiles the statement, which may have been cached.
        let from_verb = sql_syntax::tokenize(&sql).skip_while(|token| !is_one_of(token, &["UPDATE", "DELETE"]));
        let tokens = Vec::from_iter(from_verb);
        let has_keyword = |keyword: &str| tokens.iter().any(|token| token.eq_ignore_ascii_case(keyword));
        if has_keyword("DELETE") && !has_keyword("WHERE") {
            // The leader may have truncated the table, and has then not hashed the rows that were just deleted one by one.
            callbacks.row_hash.lock().finish();
        }
        let target = match tokens.as_slice() {
            [_, or, _, target @ ..] if or.eq_ignore_ascii_case("OR") => target,
            [_, from, target @ ..] if from.eq_ignore_ascii_case("FROM") => target,
            [_, target @ ..] => target,
            [] => return,
        };
        if self.engine.changes() == 0
            && let [_, ".", table, ..] | [table, ..] = target
        {
            let expanded = execution.expanded_sql();
            let text = if expanded.is_empty() { &sql } else { &expanded };
            callbacks.row_changes.record_unmatched(
                &unescape_name(table),
                &sql_syntax::abbreviate(text.trim().trim_end_matches(';')),
            );
        }
    }

    fn begin_rows(&self) -> CollectedRows {
        let mut rows = self.budget.begin_rows(self.options.row_policy);
        // As in rqlite, the columns of a RETURNING clause are never qualified.
        rows.qualifies_columns = self.qualifies_columns && self.info.is_read;
        rows.is_in_transaction = self.engine.context.authorizer.mode().is_interactive();
        // The next statement of the same SQL string would replace this result.
        if !self.info.has_more {
            rows.spool.clone_from(&self.options.row_spool);
        }
        rows
    }

    /// Steps the statement until it ends, and appends its rows to `rows`. Returns its error and its number of rows.
    fn step_to_completion(
        &mut self,
        execution: &mut Execution<'_>,
        mut rows: Option<&mut CollectedRows>,
    ) -> ExecutedStatement {
        let mut unlimited = u64::MAX;
        let bytes_left = if self.is_exempt_from_reply_limit() {
            &mut unlimited
        } else {
            self.budget.bytes_left_mut()
        };
        let mut executed = ExecutedStatement::empty();
        self.engine.begin_statement();
        self.counters.watch_rowid();
        let step_result = loop {
            match execution.step() {
                Ok(StepStatus::Done) => break Ok(()),
                Ok(StepStatus::Row) => {
                    executed.row_count += 1;
                    if let Some(rows) = &mut rows
                        && let Err(error) = rows.append(execution, bytes_left)
                    {
                        executed.is_reply_truncated = true;
                        break Err(error);
                    }
                }
                Err(error) => break Err(error),
            }
        };
        self.engine.end_statement();
        let columns_result = rows.map_or(Ok(()), |rows| rows.set_columns(execution, bytes_left));
        executed.is_reply_truncated |= columns_result.is_err();
        if let Err(error) = step_result.and(columns_result) {
            executed.fail(error);
        }
        executed
    }

    /// Returns whether the statement's rows do not count toward the reply size limit.
    ///
    /// The size of a result that can differ between nodes must not decide whether a statement exceeds the limit on one
    /// replica but not on another (invariant D3). It therefore counts only while the write is tentative, and exceeding
    /// the limit is then [`Error::Unrepeatable`](crate::Error::Unrepeatable). A statement that fitted on the leader
    /// also fits on every other replica, where at least as much of the limit is left.
    fn is_exempt_from_reply_limit(&self) -> bool {
        self.info.is_node_local() && !self.engine.is_tentative()
    }

    fn build_outcome(&self, rows: Option<CollectedRows>) -> OutcomeKind {
        match (rows, self.options.kind) {
            (Some(rows), _) => OutcomeKind::Rows(rows.into_result_set(None)),
            (None, RequestKind::Request | RequestKind::Query) if self.info.is_read => {
                OutcomeKind::Rows(ResultSet::default())
            }
            (None, _) => OutcomeKind::Changes(self.counters.read().into()),
        }
    }
}
