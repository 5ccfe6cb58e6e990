//! Translates the requests on a stream, which is Hrana's equivalent of a database connection, to a [`Session`].
//!
//! The server keeps no state for a stream. The state is encoded in the baton, which the client receives with each
//! response and sends with its next request. The baton contains the session's state and the stream's stored SQL.
//!
//! A batch is run one step at a time, except that a block from BEGIN to COMMIT is sent as one atomic request. libSQL
//! clients send such a block for `client.batch()`. As an atomic request, it needs only one log entry and no interactive
//! transaction. Inside an interactive transaction, a *chain* of writes that each require the success of the previous one,
//! as in `executemany`, is passed to the transaction in groups, because a thread switch costs more than a small write.

use std::collections::BTreeMap;
use std::mem;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use memory::{OutputBuffer, Reservation, Share};
use prost::Message;
use protocol::error::{SQLITE_MISUSE, SqlError};
use protocol::request::{RequestKind, Statement};
use protocol::rows::RowEncoder;
use serde::{Deserialize, Serialize};
use service::read::run_cpu_bound;
use service::session::{AttemptError, KeyedRequest, Session, SessionState, SqlResponse, is_write};
use service::{Caller, Error, FailureKind, ReadConsistency, Service, SqlRequest, WriteOutcome};
use sql_syntax::{BeginMode, Control, Setting, StatementKind};
use store::Node;
use tokio::task::coop;

use crate::json::writer::push_string;
use crate::libsql::message::{self, BatchStep, HranaProtocolError, SqlSource, StepCondition, StreamRequest};
use crate::libsql::observed_index::ObservedIndex;
use crate::libsql::results::{
    GroupOutcome, HranaError, RESULTS_CAPACITY, ResultFormat, ResultWriter, RowEncoding, add_read_results, add_reply,
    add_request_error, evaluate_condition, write_batch_result, write_columns,
};
use crate::libsql::statement::ClassifiedStatement;
use crate::libsql::stored_sql::StoredSql;
use crate::request::ApiRequest;

const ABANDONED_TRANSACTION_MESSAGE: &str = "cannot write because this request closes its stream without COMMIT, which rolls back the open transaction; \
     commit before you close the stream, and in JavaScript use @libsql/client instead of the libsql package";

/// The maximum size of the statements in one group of a chain, which are copied.
const CHAIN_BYTES_MAX: usize = 256 * 1024;

/// How a group of statements runs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Grouping {
    /// A single statement. In autocommit mode, `OR FAIL` keeps the rows before the failure.
    Statement,
    /// Any number of statements in one transaction, which a failure rolls back.
    Transaction,
    /// Writes in an interactive transaction, of which only a prefix may run and receive results.
    Chain,
}

/// A Hrana stream, while one request is being handled.
pub struct HranaStream<'r> {
    session: Session<'r>,
    stored_sql: StoredSql,
    node: &'r Node,
    /// How the rows in the results of this HTTP request are encoded.
    pub encoding: RowEncoding,
    /// The log index to report in the response to this HTTP request.
    pub index: ObservedIndex,
    effects: RequestEffects,
    /// The memory reserved for the copies of stored SQL that the statements of this HTTP request refer to.
    expanded_sql_memory: Reservation,
    /// Set when a request is rejected for lack of memory. All later requests are rejected too: the first one may have
    /// been a BEGIN, and the statements that follow a BEGIN must not run outside their transaction.
    rejection: Option<HranaError>,
    is_closed: bool,
    /// Whether the stream is closed directly after the current request.
    pub is_closed_next: bool,
    /// Whether this HTTP request closes the stream in the middle of a transaction that an earlier request began. Its
    /// writes then fail. The npm package `libsql` sends such a request for a statement that was prepared before BEGIN.
    /// If the write succeeded, the client would not notice the rollback, and commit each later write separately.
    pub is_transaction_abandoned: bool,
}

/// Tracks whether an HTTP request can still be rejected as a whole, if the node is stopping or writes are paused.
enum RequestEffects {
    None,
    Possible,
    /// A statement failed with this error before any other could have an effect. No further statement runs.
    Rejected(Error),
}

/// The state of a stream between requests.
#[derive(Clone, Debug)]
pub struct StreamState {
    pub(super) session: SessionState,
    pub(super) stored_sql: StoredSql,
}

/// The JSON inside a baton.
#[derive(Serialize, Deserialize)]
struct Baton<'b, S> {
    #[serde(rename = "s")]
    session: &'b str,
    #[serde(rename = "q")]
    stored_sql: S,
}

impl Default for StreamState {
    fn default() -> Self {
        // As in libSQL, foreign keys are enforced by default.
        let mut session = SessionState::new_connection();
        session.set(Setting::ForeignKeys, true);
        Self {
            session,
            stored_sql: StoredSql::default(),
        }
    }
}

impl StreamState {
    pub(super) fn from_baton(baton: &str) -> Option<Self> {
        let json = URL_SAFE_NO_PAD.decode(baton).ok()?;
        let Baton::<BTreeMap<i32, String>> { session, stored_sql } = message::parse_message(&json).ok()?;
        let session = session.parse().ok()?;
        Some(Self {
            session,
            stored_sql: stored_sql.into(),
        })
    }
}

impl<'r> HranaStream<'r> {
    /// Resumes a stream of protocol version 1 or 2 from its state. `consistency` applies to all reads, except in
    /// transactions that can write.
    pub fn resume(service: &'r Service, caller: &'r Caller, state: StreamState, consistency: ReadConsistency) -> Self {
        let mut session = Session::resume(service, caller, state.session);
        session.can_report_autocommit = false;
        session.consistency = consistency;
        let quota = service.ingress().find_request_quota(caller.identity.restricted_user());
        Self {
            session,
            stored_sql: state.stored_sql,
            node: service.node(),
            encoding: RowEncoding::Standard,
            index: ObservedIndex::default(),
            effects: RequestEffects::None,
            expanded_sql_memory: Reservation::with_quota(Share::Requests, quota),
            rejection: None,
            is_closed: false,
            is_closed_next: false,
            is_transaction_abandoned: false,
        }
    }

    /// Resumes the stream encoded in `baton`, or opens a new stream if there is no baton.
    pub fn open(
        request: &'r ApiRequest,
        service: &'r Service,
        baton: Option<&str>,
    ) -> Result<Self, HranaProtocolError> {
        let state = baton.map_or_else(|| Some(StreamState::default()), StreamState::from_baton);
        let invalid = || HranaProtocolError("invalid baton; open a new stream by omitting the baton".to_owned());
        let consistency = request.params.session_consistency();
        Ok(Self::resume(
            service,
            &request.caller,
            state.ok_or_else(invalid)?,
            consistency,
        ))
    }

    /// Switches to version 3 of the protocol, in which the client can check whether its transaction is still open.
    pub fn use_version_3(&mut self) {
        self.session.can_report_autocommit = true;
    }

    /// Records that the client will know whether a transaction is open before it sends another statement. It may then write
    /// after a failed BEGIN. Drivers would not send the ROLLBACK that is otherwise required.
    pub fn record_autocommit_report(&mut self) {
        self.session.state.has_unseen_rollback = false;
    }

    /// Makes the HTTP request safe to resend, if it has an idempotency key. The caller must call [`Self::finish`].
    pub fn with_key(mut self, keyed: Option<Box<KeyedRequest>>) -> Self {
        self.session.keyed = keyed;
        self
    }

    /// Ends the HTTP request. See [`Session::finish_keyed_request`] for the errors.
    pub async fn finish(&mut self) -> Result<(), AttemptError> {
        self.session.finish_keyed_request().await?;
        match &self.effects {
            RequestEffects::Rejected(error) => Err(AttemptError::NoEffect(error.clone())),
            RequestEffects::None | RequestEffects::Possible => Ok(()),
        }
    }

    /// Returns the state of the stream's session.
    pub fn session_state(&self) -> &SessionState {
        &self.session.state
    }

    /// Returns the SQL that the client has stored on the stream.
    pub fn stored_sql(&self) -> &StoredSql {
        &self.stored_sql
    }

    /// Returns the baton for the next request; `None` once the stream is closed.
    pub fn baton(&self) -> Option<String> {
        if self.is_closed {
            return None;
        }
        let session = self.session.state.to_string();
        let baton = Baton {
            session: &session,
            stored_sql: self.stored_sql.by_id(),
        };
        // Serialization cannot fail. JSON requires string keys, but `serde_json` converts the integer keys of
        // `stored_sql` to strings.
        Some(URL_SAFE_NO_PAD.encode(serde_json::to_vec(&baton).unwrap_or_default()))
    }

    /// Returns whether `steps` are certain to leave the stream's state unchanged. If so, the baton for the next request
    /// can be computed before the steps run.
    pub fn is_unchanged_by(&self, steps: &[BatchStep]) -> bool {
        let is_query =
            |step: &BatchStep| sql_syntax::classify(step.statement.text.inline_text()) == StatementKind::Query;
        self.session.state.is_unchanged_by_queries()
            && run_cpu_bound(batch_cost_bytes(steps), || steps.iter().all(is_query))
    }

    /// Replaces the IDs of stored SQL in `sources` with the SQL; see [`StoredSql::expand`].
    pub fn expand_stored_sql<'s>(
        &mut self,
        sources: impl IntoIterator<Item = &'s mut SqlSource>,
    ) -> Result<(), HranaError> {
        self.stored_sql.expand(sources, &mut self.expanded_sql_memory)
    }

    /// Returns the stream's state, which [`Self::resume`] accepts for the next request.
    pub fn into_state(self) -> StreamState {
        StreamState {
            session: self.session.state,
            stored_sql: self.stored_sql,
        }
    }

    fn is_autocommit(&self) -> bool {
        self.session.state.transaction().is_none()
    }

    /// Runs a request and appends its response to `out`. On error, `out` is unchanged.
    pub async fn handle_request(
        &mut self,
        mut request: StreamRequest,
        out: &mut OutputBuffer,
    ) -> Result<(), HranaError> {
        // Many requests complete without waiting for anything, so let other tasks run now and then.
        coop::consume_budget().await;
        if self.rejection.is_none() {
            self.rejection = match out.check_can_grow() {
                Ok(()) => self.expand_stored_sql(request.sql_sources()).err(),
                // `RESPONSE_TOO_LARGE` would report that a write was applied.
                Err(denial) => Some(HranaError::new(
                    "SQLITE_NOMEM",
                    format!("the request was not executed: {denial}"),
                )),
            };
        }
        if let Some(rejection) = self.rejection.clone()
            && request != StreamRequest::Close
        {
            return Err(rejection);
        }
        let start = out.len();
        out.extend_from_slice(b"{\"type\":\"");
        out.extend_from_slice(request.name().as_bytes());
        out.push(b'"');
        let result = self.write_response_fields(request, out).await;
        match result {
            Ok(()) => out.push(b'}'),
            Err(_) => out.truncate(start),
        }
        result
    }

    /// Runs a request, and appends the fields of its response.
    async fn write_response_fields(
        &mut self,
        request: StreamRequest,
        out: &mut OutputBuffer,
    ) -> Result<(), HranaError> {
        match request {
            StreamRequest::Execute(statement) => {
                let result = self.execute(statement).await?;
                out.extend_from_slice(b",\"result\":");
                out.extend_from_slice(&result);
            }
            StreamRequest::Batch(steps) => {
                let mut results = ResultWriter::new(ResultFormat::Pipeline);
                results.encoding = self.encoding;
                self.run_batch(steps, &mut results).await;
                out.extend_from_slice(b",\"result\":");
                write_batch_result(&results, out);
            }
            StreamRequest::Sequence(text) => {
                let text = into_text(text)?;
                let mut skipped_error = None;
                for statement in sql_syntax::split_statements(&text) {
                    let mut results = ResultWriter::new(ResultFormat::Pipeline);
                    let outcome = self
                        .run_group(
                            vec![ClassifiedStatement::new(statement)],
                            Grouping::Statement,
                            &mut results,
                        )
                        .await;
                    // A sequence returns no rows, so it continues even if a statement's rows are unavailable.
                    match (outcome, results.into_json()) {
                        (GroupOutcome::Applied, Err(error)) => skipped_error = Some(error),
                        (_, json) => drop(json?),
                    }
                }
                // A sequence stops at its first error. Only the commit of its own transaction therefore proves that
                // the statements succeeded in the attempt that committed.
                if let Some(error) = skipped_error
                    && self.session.is_skipping_transaction()
                {
                    return Err(error);
                }
            }
            StreamRequest::Describe(text) => self.describe(&into_text(text)?, out).await?,
            StreamRequest::StoreSql(id, text) => self.stored_sql.insert(id, text)?,
            StreamRequest::CloseSql(id) => self.stored_sql.remove(id),
            StreamRequest::GetAutocommit => {
                // Report the state in which the client will continue. Python's `libsql` closes the stream after a
                // SAVEPOINT that begins a transaction, which rolls the transaction back. If the driver considered the
                // transaction open, it would omit its own BEGIN, and each later write would be committed separately.
                let is_autocommit = self.is_autocommit() || self.is_closed_next;
                out.extend_from_slice(b",\"is_autocommit\":");
                out.extend_from_slice(if is_autocommit { b"true" } else { b"false" });
            }
            StreamRequest::Close | StreamRequest::CloseStream => self.close().await,
        }
        Ok(())
    }

    /// Closes the stream and rolls back any open transaction.
    pub async fn close(&mut self) {
        self.is_closed = true;
        self.session.close().await;
    }

    /// Runs one statement and returns its result as JSON.
    pub async fn execute(&mut self, statement: message::HranaStatement) -> Result<OutputBuffer, HranaError> {
        self.run_statement(validate_statement(statement)?).await
    }

    async fn run_statement(&mut self, statement: ClassifiedStatement) -> Result<OutputBuffer, HranaError> {
        let mut results = ResultWriter::new(ResultFormat::Pipeline);
        results.encoding = self.encoding;
        self.run_group(vec![statement], Grouping::Statement, &mut results).await;
        results.into_json()
    }

    /// Runs statements atomically and returns their results as comma-separated JSON. The caller must call
    /// [`Self::close`] afterward.
    ///
    /// # Errors
    ///
    /// Returns the error of the first failed statement, or of the COMMIT.
    pub async fn execute_atomically(
        &mut self,
        statements: Vec<message::HranaStatement>,
    ) -> Result<OutputBuffer, HranaError> {
        let group = statements.into_iter().map(validate_statement);
        let group = group.collect::<Result<Vec<_>, _>>()?;
        let mut results = ResultWriter::new(ResultFormat::Pipeline);
        let has = |is_match: fn(&StatementKind) -> bool| group.iter().any(|statement| is_match(&statement.kind));
        let has_begin = has(|kind| matches!(kind, StatementKind::Control(Control::Begin(_))));
        if !has_begin && !has(|kind| matches!(kind, StatementKind::Control(Control::Savepoint(_)))) {
            self.session.is_last_request = true;
            self.run_group(group, Grouping::Transaction, &mut results).await;
            return results.into_json();
        }
        // Savepoints need an interactive transaction. A client that sends its own BEGIN must also send the COMMIT.
        if !has_begin {
            self.run_statement(ClassifiedStatement::new("BEGIN")).await?;
        }
        let count = group.len();
        for (index, statement) in group.into_iter().enumerate() {
            self.session.is_last_request = index + 1 == count;
            self.run_group(vec![statement], Grouping::Statement, &mut results).await;
            if !results.has_succeeded(results.outcomes.len() - 1) {
                return results.into_json();
            }
        }
        if !has_begin && !self.is_autocommit() {
            self.run_statement(ClassifiedStatement::new("COMMIT")).await?;
        }
        if !self.is_autocommit() {
            let message =
                "BEGIN without COMMIT: the transaction was rolled back; send the whole transaction in one request";
            return Err(HranaError::new("SQLITE_UNKNOWN", message));
        }
        results.into_json()
    }

    /// Runs the steps of a batch in order, skipping any step whose condition is false.
    pub async fn run_batch(&mut self, steps: Vec<BatchStep>, results: &mut ResultWriter) {
        let cost = batch_cost_bytes(&steps);
        let validate = |step: BatchStep| (step.condition, validate_statement(step.statement));
        let steps: Vec<ValidatedStep> = run_cpu_bound(cost, || steps.into_iter().map(validate).collect());
        let mut steps = steps.into_iter();
        // A group can end early, e.g. at each RETURNING, so its length follows the length of the previous one.
        let mut chain_length_max = 16;
        while let Some((condition, _)) = steps.as_slice().first() {
            let index = results.outcomes.len();
            let is_autocommit = self.is_autocommit();
            let should_run = |condition: &StepCondition| evaluate_condition(condition, results, is_autocommit);
            if !condition.as_ref().is_none_or(should_run) {
                if steps.next().as_ref().is_some_and(is_write_step) {
                    self.session.record_skipped_write();
                }
                results.record_skipped();
            } else if is_autocommit && let Some(length) = atomic_block_length(steps.as_slice(), index) {
                let block = steps.by_ref().take(length).filter_map(|(_, statement)| statement.ok());
                let block = block.collect();
                self.session.is_last_request = self.is_closed_next && !steps.as_slice().iter().any(is_write_step);
                self.run_atomic_block(block, results).await;
                self.session.is_last_request = false;
            } else if self.session.can_run_chain()
                && let Some(chain) = copy_chain(steps.as_slice(), index, chain_length_max)
            {
                self.run_group(chain, Grouping::Chain, results).await;
                let count = results.outcomes.len() - index;
                steps.nth(count - 1);
                chain_length_max = 2 * count;
            } else if let Some((_, statement)) = steps.next() {
                match statement {
                    Ok(statement) => drop(self.run_group(vec![statement], Grouping::Statement, results).await),
                    Err(error) => results.record_error(error),
                }
            }
        }
    }

    /// Runs the steps that [`atomic_block_length`] found as one request, and adds a result for each step.
    async fn run_atomic_block(&mut self, mut block: Vec<ClassifiedStatement>, results: &mut ResultWriter) {
        // The final ROLLBACK is not sent, because an atomic request rolls back by itself if a statement fails.
        block.pop();
        self.session.state.has_unseen_rollback = false;
        let body = 1..block.len() - 1;
        let outcome = if block[body.clone()].iter().all(ClassifiedStatement::is_query) {
            // Read-only connections do not accept BEGIN or COMMIT, so report an empty result instead of running them.
            // The block is still isolated, because all queries of a request run on one snapshot.
            results.push_empty_result();
            let requested = self.session.consistency;
            if block[0].kind == StatementKind::Control(Control::Begin(BeginMode::Immediate)) {
                // The client has requested a write transaction, which no level weakens.
                self.session.consistency = ReadConsistency::linearizable();
            }
            let outcome = self
                .run_group(block.drain(body).collect(), Grouping::Transaction, results)
                .await;
            self.session.consistency = requested;
            match outcome {
                GroupOutcome::Applied => results.push_empty_result(),
                GroupOutcome::NotApplied | GroupOutcome::Unknown(_) => results.record_skipped(),
            }
            outcome
        } else {
            // Use a plain BEGIN. The transaction mode has no effect when the whole block is one log entry, and SQLite
            // does not support every mode that Quorlite accepts, e.g. READONLY.
            block[0] = ClassifiedStatement::new("BEGIN");
            self.run_group(block, Grouping::Transaction, results).await
        };
        match outcome {
            GroupOutcome::Applied => results.record_skipped(),
            GroupOutcome::NotApplied => results.push_empty_result(),
            GroupOutcome::Unknown(error) => results.record_error(error),
        }
    }

    /// Runs statements as one request, and adds a result for each statement.
    async fn run_group(
        &mut self,
        group: Vec<ClassifiedStatement>,
        grouping: Grouping,
        results: &mut ResultWriter,
    ) -> GroupOutcome {
        if group.is_empty() {
            return GroupOutcome::Applied;
        }
        coop::consume_budget().await;
        let kind = match (
            group.iter().all(ClassifiedStatement::is_query),
            group.iter().any(ClassifiedStatement::is_query),
        ) {
            (true, _) => RequestKind::Query,
            (false, true) => RequestKind::Request,
            (false, false) => RequestKind::Execute,
        };
        let (statements, mut kinds): (Vec<Statement>, Vec<StatementKind>) =
            group.into_iter().map(|each| (each.statement, each.kind)).unzip();
        let sql = SqlRequest {
            atomic: grouping == Grouping::Transaction,
            statements,
            read: Some(self.session.consistency),
            ..SqlRequest::default()
        };
        if let RequestEffects::Rejected(error) = &self.effects {
            return add_request_error(error.clone(), &kinds, results);
        }
        if self.is_transaction_abandoned && kinds.iter().any(is_write) {
            let error = SqlError::with_code(SQLITE_MISUSE, ABANDONED_TRANSACTION_MESSAGE);
            return add_request_error(error.into(), &kinds, results);
        }
        let encoder = || RowEncoder {
            bytes: Vec::with_capacity(RESULTS_CAPACITY),
            is_timed: false,
        };
        self.session.is_chain = grouping == Grouping::Chain;
        let served = self.session.run(kind, sql, encoder).await;
        if mem::take(&mut self.session.is_chain) {
            // The conditions of the remaining steps decide whether they run.
            kinds.truncate(match served.as_ref().map(|served| &served.response) {
                Ok(SqlResponse::Reply(reply)) => reply.outcomes.len().max(1),
                Err(error) if error.outcome() == WriteOutcome::Unknown => kinds.len(),
                Ok(SqlResponse::Rows(_)) | Err(_) => 1,
            });
        }
        self.record_effects(&kinds, served.as_ref().err());
        self.index.record(self.node, &served);
        match served.map(|served| served.response) {
            Ok(SqlResponse::Reply(reply)) => run_cpu_bound(service::reply_bytes(&reply) as u64, || {
                add_reply(&reply, &kinds, results)
            }),
            Ok(SqlResponse::Rows(rows)) => add_read_results(rows.body, kinds.len(), results).await,
            Err(error) => add_request_error(error, &kinds, results),
        }
    }

    /// Records that statements of `kinds` have run, or have failed as a whole with `error`.
    fn record_effects(&mut self, kinds: &[StatementKind], error: Option<&Error>) {
        let may_have_effect = |kind: &StatementKind| is_write(kind) || matches!(kind, StatementKind::Control(_));
        match (&self.effects, error) {
            (RequestEffects::None, Some(error))
                if matches!(error.kind(), FailureKind::Stopping | FailureKind::WritesPaused) =>
            {
                self.effects = RequestEffects::Rejected(error.clone());
            }
            _ if kinds.iter().any(may_have_effect) => self.effects = RequestEffects::Possible,
            _ => {}
        }
    }

    /// Describes the first statement of `text`.
    async fn describe(&mut self, text: &str, out: &mut OutputBuffer) -> Result<(), HranaError> {
        let first = ClassifiedStatement::new(sql_syntax::split_statements(text).next().unwrap_or_default());
        let description = self.session.describe(&first.statement.sql).await?;
        out.extend_from_slice(b",\"result\":{\"params\":[");
        for (index, name) in description.parameters.iter().enumerate() {
            out.extend_from_slice(if index > 0 { b",{\"name\":" } else { b"{\"name\":" });
            match name.as_str() {
                "" => out.extend_from_slice(b"null"),
                name => push_string(out, name.as_bytes()),
            }
            out.push(b'}');
        }
        out.extend_from_slice(b"],\"cols\":[");
        write_columns(out, &description.names, &description.types);
        let flags = format!(
            "],\"is_explain\":{},\"is_readonly\":{}}}",
            description.is_explain, description.is_readonly
        );
        out.extend_from_slice(flags.as_bytes());
        Ok(())
    }
}

/// Returns the SQL text of `source`. Fails if `source` is still an ID, because [`StoredSql::expand`] has already
/// replaced every ID that has stored SQL.
fn into_text(source: SqlSource) -> Result<String, HranaError> {
    match source {
        SqlSource::Inline(sql) => Ok(sql),
        SqlSource::Stored(id) => Err(HranaError::new(
            "SQL_NOT_STORED",
            format!("no SQL is stored with ID {id} on this stream; send a store_sql request first"),
        )),
    }
}

/// Validates and classifies a statement without accessing the database.
pub fn validate_statement(statement: message::HranaStatement) -> Result<ClassifiedStatement, HranaError> {
    let text = into_text(statement.text)?;
    run_cpu_bound(text.len() as u64, || {
        ClassifiedStatement::with_arguments(&text, statement.arguments)
    })
}

/// Estimates the cost of tokenizing `steps`, as a size in bytes to pass to [`run_cpu_bound`]. Each step counts as its
/// SQL length plus a fixed amount, because even short SQL can be expensive: `?32766` declares 32,766 parameters.
fn batch_cost_bytes(steps: &[BatchStep]) -> u64 {
    let step_cost = |step: &BatchStep| 128 + step.statement.text.inline_text().len() as u64;
    steps.iter().map(step_cost).sum()
}

/// A batch step's condition, and its statement or the reason why the statement is invalid.
pub type ValidatedStep = (Option<StepCondition>, Result<ClassifiedStatement, HranaError>);

fn is_write_step(step: &ValidatedStep) -> bool {
    let (_, statement) = step;
    statement.as_ref().is_ok_and(|statement| is_write(&statement.kind))
}

/// Copies the first statements of `steps`, if at least two of them form a chain. `first_index` is the position of
/// `steps[0]` in its batch.
fn copy_chain(steps: &[ValidatedStep], first_index: usize, length_max: usize) -> Option<Vec<ClassifiedStatement>> {
    let mut chain = Vec::new();
    let mut bytes = 0;
    for (offset, (condition, statement)) in steps.iter().take(length_max).enumerate() {
        let Ok(statement) = statement else { break };
        let requires_previous = |condition| matches_condition(condition, &StepCondition::Ok(first_index + offset - 1));
        bytes += statement.statement.encoded_len() + statement.statement.overhead_bytes();
        if !matches!(statement.kind, StatementKind::Insert | StatementKind::UpdateOrDelete)
            || (offset > 0 && !condition.as_ref().is_some_and(requires_previous))
            || bytes > CHAIN_BYTES_MAX
        {
            break;
        }
        chain.push(statement.clone());
    }
    (chain.len() > 1).then_some(chain)
}

/// Returns how many of `steps` form a block that can run as one atomic request, if they start with such a block.
/// `first_index` is the position of `steps[0]` in its batch. The block must have this form:
///
/// 1. BEGIN.
/// 2. Any number of statements, each conditional on the success of the previous step.
/// 3. COMMIT, conditional on the success of the previous step.
/// 4. ROLLBACK, conditional on the COMMIT not having succeeded.
pub fn atomic_block_length(steps: &[ValidatedStep], first_index: usize) -> Option<usize> {
    let kind = |offset: usize| Some(&steps.get(offset)?.1.as_ref().ok()?.kind);
    let has_condition = |offset: usize, expected: StepCondition| {
        let condition = steps.get(offset).and_then(|(condition, _)| condition.as_ref());
        condition.is_some_and(|condition| matches_condition(condition, &expected))
    };
    let StatementKind::Control(Control::Begin(mode)) = kind(0)? else {
        return None;
    };
    let mut offset = 1;
    while has_condition(offset, StepCondition::Ok(first_index + offset - 1)) {
        match kind(offset)? {
            StatementKind::Control(Control::Commit) => {
                let commit = first_index + offset;
                let rolls_back = has_condition(offset + 1, StepCondition::Not(Box::new(StepCondition::Ok(commit))))
                    || has_condition(offset + 1, StepCondition::Error(commit));
                let is_rollback = *kind(offset + 1)? == StatementKind::Control(Control::Rollback);
                return (rolls_back && is_rollback).then_some(offset + 2);
            }
            StatementKind::Query | StatementKind::Get(_) => offset += 1,
            StatementKind::Control(_) | StatementKind::Set(..) | StatementKind::Timeout(_) => {
                return None;
            }
            // In a read-only transaction, this statement must fail if it writes. An atomic request would allow the
            // write, so the steps must run one at a time.
            _ if *mode == BeginMode::ReadOnly => return None,
            _ => offset += 1,
        }
    }
    None
}

/// Returns whether `condition` is `expected`, optionally combined with a check that a transaction is open.
fn matches_condition(condition: &StepCondition, expected: &StepCondition) -> bool {
    let is_open = StepCondition::Not(Box::new(StepCondition::IsAutocommit));
    match condition {
        StepCondition::And(all) => {
            all.contains(expected) && all.iter().all(|inner| inner == expected || *inner == is_open)
        }
        inner => inner == expected,
    }
}
