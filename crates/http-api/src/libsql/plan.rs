//! Passes the statements of a libSQL request to an [`EntryPlanner`], in the groups in which the stream will run them.

use std::borrow::Cow;

use protocol::request::Statement;
use service::read::run_cpu_bound;
use service::session::{EntryPlanner, PlannedEntries, is_write};
use sql_syntax::{BeginMode, Control, StatementKind};

use crate::libsql::message::{BatchStep, HranaStatement, MESSAGE_BYTES_MAX, SqlSource, StreamRequest};
use crate::libsql::statement::ClassifiedStatement;
use crate::libsql::stored_sql::StoredSql;
use crate::libsql::stream::{HranaStream, ValidatedStep, atomic_block_length};
use crate::libsql::transport::Keyed;

/// Predicts the log entries of one HTTP request.
pub struct RequestPlanner<'s> {
    entries: EntryPlanner,
    stored_sql: Cow<'s, StoredSql>,
    /// The total size of the stored SQL that the request refers to.
    expanded_bytes: usize,
}

/// Sets the plan of a request that has an idempotency key and a body of `body_bytes` bytes. `add_statements` passes the
/// request's statements to the planner.
pub fn plan_request(
    keyed: Keyed,
    stream: &HranaStream<'_>,
    body_bytes: usize,
    add_statements: impl FnOnce(&mut RequestPlanner<'_>),
) -> Keyed {
    let mut keyed = keyed?;
    let mut planner = RequestPlanner::new(stream);
    run_cpu_bound(body_bytes as u64, || add_statements(&mut planner));
    keyed.set_plan(if planner.expanded_bytes > MESSAGE_BYTES_MAX {
        PlannedEntries::Several
    } else {
        planner.entries.finish()
    });
    Some(keyed)
}

/// Returns whether a pipeline with a body of `body_bytes` bytes closes its stream without ending the transaction that an
/// earlier request began. `before_close` are the requests that precede its `close`.
pub fn abandons_transaction(stream: &HranaStream<'_>, body_bytes: usize, before_close: &[StreamRequest]) -> bool {
    if stream.session_state().transaction().is_none() {
        return false;
    }
    let mut planner = RequestPlanner::new(stream);
    run_cpu_bound(body_bytes as u64, || planner.add_requests(before_close));
    // Beyond this size, the planner may have missed a COMMIT, which must not follow rejected writes.
    planner.expanded_bytes <= MESSAGE_BYTES_MAX && planner.entries.keeps_transaction_open()
}

impl<'s> RequestPlanner<'s> {
    fn new(stream: &'s HranaStream<'_>) -> Self {
        Self {
            entries: EntryPlanner::new(stream.session_state()),
            stored_sql: Cow::Borrowed(stream.stored_sql()),
            expanded_bytes: 0,
        }
    }

    /// Adds the requests of a pipeline.
    pub fn add_requests(&mut self, requests: &[StreamRequest]) {
        for request in requests {
            match request {
                StreamRequest::Execute(statement) => self.add_statement(&statement.text),
                StreamRequest::Batch(steps) => self.add_batch(steps),
                StreamRequest::Sequence(source) => {
                    let text = find_text(source, &self.stored_sql, &mut self.expanded_bytes);
                    sql_syntax::split_statements(text).for_each(|each| self.entries.add(&classify(each)));
                }
                // The stream reports the error when it runs the request.
                StreamRequest::StoreSql(id, text) => drop(self.stored_sql.to_mut().insert(*id, text.clone())),
                StreamRequest::CloseSql(id) => self.stored_sql.to_mut().remove(*id),
                StreamRequest::Close | StreamRequest::CloseStream => {
                    self.entries.add(&StatementKind::Control(Control::Rollback));
                }
                StreamRequest::Describe(_) | StreamRequest::GetAutocommit => {}
            }
        }
    }

    /// Adds a statement that runs separately.
    pub fn add_statement(&mut self, source: &SqlSource) {
        let kind = self.classify_source(source);
        self.entries.add(&kind);
    }

    /// Adds the steps of [`HranaStream::run_batch`].
    pub fn add_batch(&mut self, steps: &[BatchStep]) {
        let classify_step = |step: &BatchStep| {
            let statement = Statement::default();
            let kind = self.classify_source(&step.statement.text);
            (step.condition.clone(), Ok(ClassifiedStatement { statement, kind }))
        };
        let steps: Vec<ValidatedStep> = steps.iter().map(classify_step).collect();
        let mut index = 0;
        while let Some((condition, Ok(statement))) = steps.get(index) {
            let block_length = atomic_block_length(&steps[index..], index);
            match (block_length, condition) {
                (Some(length), _) => {
                    let mut block = steps[index..index + length].iter().flat_map(|(_, each)| each);
                    if block.any(|each| is_write(&each.kind)) {
                        self.entries.add_atomic_write()
                    } else {
                        // Inside a transaction, the BEGIN of the block fails, so its ROLLBACK runs.
                        self.entries.add(&StatementKind::Control(Control::Rollback))
                    }
                }
                (None, Some(_)) => self.entries.add_conditional(&statement.kind),
                (None, None) => self.entries.add(&statement.kind),
            }
            index += block_length.unwrap_or(1);
        }
    }

    /// Adds the statements of [`HranaStream::execute_atomically`].
    pub fn add_atomic_statements(&mut self, statements: &[HranaStatement]) {
        let kinds: Vec<_> = statements.iter().map(|each| self.classify_source(&each.text)).collect();
        let has_begin = kinds
            .iter()
            .any(|kind| matches!(kind, StatementKind::Control(Control::Begin(_))));
        let has_savepoint = kinds
            .iter()
            .any(|kind| matches!(kind, StatementKind::Control(Control::Savepoint(_))));
        let is_query = |kind: &StatementKind| matches!(kind, StatementKind::Query | StatementKind::Get(_));
        if has_begin {
            kinds.iter().for_each(|kind| self.entries.add(kind));
        } else if has_savepoint {
            let [begin, commit] = [Control::Begin(BeginMode::Deferred), Control::Commit].map(StatementKind::Control);
            let all = [&begin].into_iter().chain(&kinds).chain([&commit]);
            all.for_each(|kind| self.entries.add(kind));
        } else if !kinds.iter().all(is_query) {
            self.entries.add_atomic_write();
        }
    }

    /// Classifies the statement of `source`. Text that is not exactly one statement never runs, and counts as a query.
    fn classify_source(&mut self, source: &SqlSource) -> StatementKind {
        let mut statements =
            sql_syntax::split_statements(find_text(source, &self.stored_sql, &mut self.expanded_bytes));
        match (statements.next(), statements.next()) {
            (Some(only), None) => classify(only),
            _ => StatementKind::Query,
        }
    }
}

/// Returns the SQL of `source`, and adds the size of stored SQL to `expanded_bytes`. Once that total exceeds the size
/// of a request, stored SQL counts as empty, which bounds the time for planning.
fn find_text<'t>(source: &'t SqlSource, stored_sql: &'t StoredSql, expanded_bytes: &mut usize) -> &'t str {
    let SqlSource::Stored(id) = source else {
        return source.inline_text();
    };
    let text = stored_sql.by_id().get(id).map_or("", String::as_str);
    *expanded_bytes = expanded_bytes.saturating_add(text.len());
    if *expanded_bytes > MESSAGE_BYTES_MAX { "" } else { text }
}

fn classify(statement: &str) -> StatementKind {
    ClassifiedStatement::new(statement).kind
}
