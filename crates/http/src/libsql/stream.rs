//! Runs requests on a stream, which is Hrana's equivalent of a database connection.
//!
//! The server keeps no state for a stream. The state is encoded in the baton, which the client receives with each
//! response and sends with its next request. The baton contains the stream's settings, its stored SQL and the token of
//! any open transaction. A stream therefore never expires, survives restarts, and can continue on any node.
//!
//! ```text
//!  no transaction open ─┬─ a single statement ──────────► Service: one write or read
//!                       ├─ BEGIN … COMMIT in one batch ─► Service: one atomic write
//!                       └─ BEGIN alone, SAVEPOINT ──────► Service: an interactive transaction
//! ```
//!
//! If the server aborts a transaction, e.g. after a timeout, the transaction stays open from the client's point of
//! view. As in PostgreSQL, every statement fails until ROLLBACK or COMMIT. Otherwise the transaction's remaining
//! statements would be committed individually.
//!
//! The baton is not signed, because it grants nothing that the client could not request directly.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use command::error::SqlError;
use command::request::{OutcomeKind, Parameter, ReadLevel, RequestKind, SessionCounters, Statement, StatementResult};
use command::rows::{CellRef, RowEncoder};
use serde::{Deserialize, Serialize};
use service::transaction::{BeginTransaction, SessionMode, TransactionReply, TransactionToken};
use service::{
    Caller, Error, FailureKind, MemoryReservation, OperationResponse, ReadConsistency, Service, SqlRequest,
    StatementDescription,
};
use sql::{parameter_names, split_statements};

use crate::json::writer::push_string;
use crate::libsql::message::{self, BatchStep, HranaProtocolError, SqlSource, StepCondition, StreamRequest};
use crate::libsql::results::{
    HranaError, ResultCounters, ResultFormat, ResultWriter, add_read_results, add_result, evaluate_condition,
    first_integer, write_batch_result, write_columns,
};
use crate::libsql::statement::{
    BeginMode, FOREIGN_KEYS, ReportedCounters, STREAM_SETTINGS, StatementClass, classify_sql, is_insert_with_returning,
    uses_connection_counters,
};

/// Maximum total size of a stream's stored SQL, which is sent in the baton with every request.
pub const STORED_SQL_BYTES_MAX: usize = 4 * 1024 * 1024;

const NESTED_TRANSACTION_ERROR: &str = "cannot start a transaction within a transaction";

/// The statement that is added after an INSERT with a RETURNING clause to fetch the last inserted rowid. It is needed
/// because the result of such an INSERT contains the returned rows, but no rowid.
const LAST_ROWID_SQL: &str = "SELECT last_insert_rowid()";

/// A Hrana stream, together with the service and the client that it uses while one request is being handled.
pub struct HranaStream<'r> {
    service: &'r Service,
    caller: &'r Caller,
    state: StreamState,
    is_closed: bool,
}

/// The stream state that is encoded in a baton.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamState {
    /// A bit mask of the enabled [`STREAM_SETTINGS`].
    #[serde(rename = "s")]
    settings: u8,
    /// Stored SQL by ID.
    #[serde(rename = "q", default, skip_serializing_if = "BTreeMap::is_empty")]
    stored_sql: BTreeMap<i32, String>,
    /// The token of the open transaction.
    #[serde(rename = "t", default, skip_serializing_if = "Option::is_none")]
    transaction: Option<String>,
    /// The names of the open savepoints, outermost first. Tracked only if SAVEPOINT started the transaction, because
    /// releasing the outermost savepoint then commits the transaction.
    #[serde(rename = "p", default, skip_serializing_if = "Vec::is_empty")]
    savepoints: Vec<String>,
    /// Whether the previous statement was a COMMIT that failed and ended the transaction. Clients send a ROLLBACK after
    /// a failed COMMIT, and that ROLLBACK must succeed even though no transaction is open.
    #[serde(rename = "f", default, skip_serializing_if = "std::ops::Not::not")]
    commit_failed: bool,
    /// The stream's values of `last_insert_rowid()`, `changes()` and `total_changes()`, in that order.
    #[serde(rename = "c", default, skip_serializing_if = "Option::is_none")]
    counters: Option<(i64, i64, i64)>,
}

impl Default for StreamState {
    fn default() -> Self {
        Self {
            settings: setting_bit(FOREIGN_KEYS),
            stored_sql: BTreeMap::new(),
            transaction: None,
            savepoints: Vec::new(),
            commit_failed: false,
            counters: None,
        }
    }
}

impl StreamState {
    /// Clears the transaction state.
    fn end_transaction(&mut self) {
        self.transaction = None;
        self.savepoints.clear();
    }

    /// Returns whether `name` resolves to the savepoint that started the transaction, and not to a nested savepoint
    /// with the same name.
    fn is_outermost_savepoint(&self, name: &str) -> bool {
        self.savepoints.iter().rposition(|open| open == name) == Some(0)
    }

    /// Updates the savepoint stack after a successful statement. The stack is only tracked if SAVEPOINT started the
    /// transaction.
    fn track_savepoints(&mut self, class: &StatementClass) {
        let (StatementClass::Savepoint(name) | StatementClass::Release(name) | StatementClass::RollbackTo(name)) =
            class
        else {
            return;
        };
        let index = self.savepoints.iter().rposition(|open| open == name);
        match (class, index) {
            (StatementClass::Savepoint(_), _) if !self.savepoints.is_empty() => self.savepoints.push(name.clone()),
            (StatementClass::Release(_), Some(index)) => self.savepoints.truncate(index),
            (StatementClass::RollbackTo(_), Some(index)) => self.savepoints.truncate(index + 1),
            _ => {}
        }
    }
}

/// A validated and classified statement.
#[derive(Clone, Debug)]
struct ClassifiedStatement {
    statement: Statement,
    class: StatementClass,
}

impl ClassifiedStatement {
    /// Returns whether the statement can run without an interactive transaction, alone or batched with others.
    fn is_batchable(&self) -> bool {
        self.class.runs_on_database() && !uses_connection_counters(&self.statement.sql)
    }
}

impl<'r> HranaStream<'r> {
    /// Opens a new stream.
    pub fn new(service: &'r Service, caller: &'r Caller) -> Self {
        Self::resume(service, caller, StreamState::default())
    }

    /// Resumes a stream from its state.
    pub fn resume(service: &'r Service, caller: &'r Caller, state: StreamState) -> Self {
        Self {
            service,
            caller,
            state,
            is_closed: false,
        }
    }

    /// Resumes the stream encoded in `baton`, or opens a new stream if there is no baton.
    pub fn open(service: &'r Service, caller: &'r Caller, baton: Option<&str>) -> Result<Self, HranaProtocolError> {
        let mut stream = Self::new(service, caller);
        if let Some(baton) = baton {
            let state = URL_SAFE_NO_PAD.decode(baton).ok();
            let state = state.and_then(|state| message::parse_message(&state).ok());
            stream.state = state.ok_or_else(|| {
                HranaProtocolError("invalid baton; open a new stream by omitting the baton".to_owned())
            })?;
        }
        Ok(stream)
    }

    /// Returns the baton for the next request; `None` once the stream is closed.
    pub fn baton(&self) -> Option<String> {
        // Serialization cannot fail. JSON requires string keys, but `serde_json` converts the integer keys of
        // `stored_sql` to strings.
        let state = serde_json::to_vec(&self.state).unwrap_or_default();
        (!self.is_closed).then(|| URL_SAFE_NO_PAD.encode(state))
    }

    /// Returns whether `steps` are certain to leave the stream's state unchanged. If so, the baton for the next request
    /// can be computed before the steps run.
    pub fn is_unchanged_by(&self, steps: &[BatchStep]) -> bool {
        let is_stateless = |step: &BatchStep| {
            let text = self.resolve_sql(step.statement.text.clone()).unwrap_or_default();
            let is_read = matches!(
                classify_sql(&text),
                StatementClass::Get(_) | StatementClass::Read | StatementClass::Ignored(_)
            );
            is_read && !uses_connection_counters(&text)
        };
        self.state.transaction.is_none() && !self.state.commit_failed && steps.iter().all(is_stateless)
    }

    /// Returns the stream's state, which [`Self::resume`] accepts for the next request.
    pub fn into_state(self) -> StreamState {
        self.state
    }

    /// Runs a request and appends its response to `out`. On error, `out` is unchanged.
    pub async fn handle_request(&mut self, request: StreamRequest, out: &mut Vec<u8>) -> Result<(), HranaError> {
        let start = out.len();
        out.extend_from_slice(format!("{{\"type\":\"{}\"", request.name()).as_bytes());
        let result = self.write_response_fields(request, out).await;
        match result {
            Ok(()) => out.push(b'}'),
            Err(_) => out.truncate(start),
        }
        result
    }

    /// Runs a request, and appends the fields of its response.
    async fn write_response_fields(&mut self, request: StreamRequest, out: &mut Vec<u8>) -> Result<(), HranaError> {
        match request {
            StreamRequest::Execute(statement) => {
                let result = self.execute(statement).await?;
                out.extend_from_slice(b",\"result\":");
                out.extend_from_slice(&result);
            }
            StreamRequest::Batch(steps) => {
                let mut results = ResultWriter::new(ResultFormat::Pipeline);
                self.run_batch(steps, &mut results).await;
                out.extend_from_slice(b",\"result\":");
                write_batch_result(&results, out);
            }
            StreamRequest::Sequence(text) => {
                let text = self.resolve_sql(text)?;
                for statement in split_statements(&text) {
                    let mut results = ResultWriter::new(ResultFormat::Pipeline);
                    self.run_statement(classify_statement(Statement::new(statement)), &mut results)
                        .await;
                    if let Some(Some(Err(error))) = results.outcomes.pop() {
                        return Err(error);
                    }
                }
            }
            StreamRequest::Describe(text) => {
                let text = self.resolve_sql(text)?;
                self.describe_statement(&text, out).await?;
            }
            StreamRequest::StoreSql(id, text) => {
                let bytes: usize = self.state.stored_sql.values().map(String::len).sum();
                if bytes + text.len() > STORED_SQL_BYTES_MAX {
                    return Err(HranaError::new(
                        "SQL_STORE_TOO_LARGE",
                        format!(
                            "stored SQL exceeds the limit of {STORED_SQL_BYTES_MAX} bytes per stream; send the SQL \
                             with the statement instead"
                        ),
                    ));
                }
                self.state.stored_sql.insert(id, text);
            }
            StreamRequest::CloseSql(id) => drop(self.state.stored_sql.remove(&id)),
            StreamRequest::GetAutocommit => {
                let is_autocommit = self.state.transaction.is_none();
                out.extend_from_slice(format!(",\"is_autocommit\":{is_autocommit}").as_bytes());
            }
            StreamRequest::Close | StreamRequest::CloseStream => self.close().await,
        }
        Ok(())
    }

    /// Closes the stream and rolls back any open transaction.
    pub async fn close(&mut self) {
        self.is_closed = true;
        if let Ok(Some(token)) = self.transaction_token() {
            // A failed rollback can be ignored, because the transaction eventually times out.
            self.service.rollback(self.caller, token).await.ok();
            self.state.end_transaction();
        }
    }

    /// Runs one statement and returns its result as JSON.
    pub async fn execute(&mut self, statement: message::HranaStatement) -> Result<Vec<u8>, HranaError> {
        let mut results = ResultWriter::new(ResultFormat::Pipeline);
        let classified = self.validate_statement(statement)?;
        self.run_statement(classified, &mut results).await;
        match results.outcomes.pop().flatten() {
            Some(Err(error)) => Err(error),
            Some(Ok(())) | None => Ok(results.json),
        }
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
    ) -> Result<Vec<u8>, HranaError> {
        let group = statements
            .into_iter()
            .map(|statement| self.validate_statement(statement));
        let group = group.collect::<Result<Vec<_>, _>>()?;
        let mut results = ResultWriter::new(ResultFormat::Pipeline);
        if group.iter().all(ClassifiedStatement::is_batchable) {
            self.run_autocommit(group, true, &mut results).await?;
            return results.into_json();
        }
        let begins_transaction = |classified: &ClassifiedStatement| {
            matches!(
                classified.class,
                StatementClass::Begin(_) | StatementClass::Savepoint(_)
            )
        };
        // A client that sends its own BEGIN is also responsible for the COMMIT.
        let has_begin = group.iter().any(begins_transaction);
        for classified in group {
            if !has_begin && classified.class.runs_on_database() && self.state.transaction.is_none() {
                self.begin(BeginMode::Deferred).await?;
            }
            self.run_statement(classified, &mut results).await;
            if !results.is_ok(results.outcomes.len() - 1) {
                break;
            }
        }
        let json = results.into_json()?;
        match self.transaction_token()? {
            Some(token) if !has_begin => self.commit(token).await.map(|()| json),
            _ => Ok(json),
        }
    }

    /// Runs the steps of a batch in order, skipping any step whose condition is false.
    pub async fn run_batch(&mut self, steps: Vec<BatchStep>, results: &mut ResultWriter) {
        // Each step gets its own copy of any stored SQL, so reserve memory for the copies.
        let stored = steps
            .iter()
            .map(|step| step.statement.text.stored_bytes(&self.state.stored_sql));
        let mut memory = MemoryReservation::default();
        if let Err(message) = memory.try_set(stored.sum()) {
            let error = HranaError::new("SQLITE_TOOBIG", message);
            return steps.iter().for_each(|_| results.record_error(error.clone()));
        }
        let (conditions, statements): (Vec<_>, Vec<_>) =
            steps.into_iter().map(|step| (step.condition, step.statement)).unzip();
        let mut classified: Vec<_> = statements
            .into_iter()
            .map(|statement| Some(self.validate_statement(statement)))
            .collect();
        let mut index = 0;
        while index < classified.len() {
            let is_autocommit = self.state.transaction.is_none();
            let condition = conditions[index].as_ref();
            if !condition.is_none_or(|condition| evaluate_condition(condition, results, is_autocommit)) {
                results.record_skipped();
            } else if is_autocommit
                && let Some(commit) = find_atomic_block_end(&conditions, &classified, index)
                && classified[index + 1..commit]
                    .iter()
                    .flatten()
                    .flatten()
                    .all(ClassifiedStatement::is_batchable)
            {
                // Fast path: run a whole BEGIN ... COMMIT block as one atomic write instead of an interactive
                // transaction.
                let group = classified[index + 1..commit]
                    .iter_mut()
                    .filter_map(|classified| classified.take()?.ok());
                self.run_atomic_block(group.collect(), results).await;
                index = commit + 1;
            } else {
                match classified[index].take() {
                    Some(Ok(classified)) => self.run_statement(classified, results).await,
                    Some(Err(error)) => results.record_error(error),
                    None => {
                        unreachable!("each batch step runs only once, so its statement cannot have been taken already")
                    }
                }
            }
            index += 1;
        }
    }

    /// Runs the statements between BEGIN and COMMIT as one atomic write. Adds results for the BEGIN, each statement,
    /// the COMMIT, and the conditional ROLLBACK step after the COMMIT.
    async fn run_atomic_block(&mut self, block: Vec<ClassifiedStatement>, results: &mut ResultWriter) {
        results.push_empty_result(ResultCounters::default());
        let statements = results.outcomes.len()..results.outcomes.len() + block.len();
        let commit = statements.end;
        let committed = self.run_autocommit(block, true, results).await;
        match committed {
            Err(error) => results.record_error(error),
            Ok(()) if statements.into_iter().all(|index| results.is_ok(index)) => {
                results.push_empty_result(ResultCounters::default())
            }
            Ok(()) => results.record_skipped(),
        }
        if results.is_ok(commit) {
            results.record_skipped();
        } else {
            results.push_empty_result(ResultCounters::default());
        }
    }

    /// Runs one statement, and adds its result.
    async fn run_statement(&mut self, classified: ClassifiedStatement, results: &mut ResultWriter) {
        let commit_just_failed = std::mem::take(&mut self.state.commit_failed);
        let token = match self.transaction_token() {
            Ok(token) => token,
            Err(error) => return results.record_error(error.into()),
        };
        let result = match (&classified.class, token) {
            (StatementClass::Get(name), _) => {
                let is_on = self.state.settings & setting_bit(name) != 0;
                return results.push_single_value(name, CellRef::Integer(is_on.into()));
            }
            // As in SQLite, `PRAGMA foreign_keys` has no effect inside a transaction.
            (StatementClass::Set(FOREIGN_KEYS, _), Some(_)) => Ok(()),
            (StatementClass::Set(name, is_on), token) => {
                let bit = setting_bit(name);
                self.state.settings = if *is_on {
                    self.state.settings | bit
                } else {
                    self.state.settings & !bit
                };
                match token {
                    Some(token) => return self.run_in_transaction(token, classified, results).await,
                    None => Ok(()),
                }
            }
            (StatementClass::Begin(_), Some(_)) => {
                Err(HranaError::from_sqlite(&SqlError::new(NESTED_TRANSACTION_ERROR)))
            }
            (StatementClass::Begin(mode), None) => self.begin(*mode).await,
            (StatementClass::Commit, Some(token)) => self.commit(token).await,
            (StatementClass::Release(name), Some(token)) if self.state.is_outermost_savepoint(name) => {
                self.commit(token).await
            }
            (StatementClass::Rollback, Some(token)) => self.rollback(token).await,
            (_, Some(token)) => return self.run_in_transaction(token, classified, results).await,
            (StatementClass::Savepoint(_), None) => return self.begin_savepoint(classified, results).await,
            (StatementClass::Rollback | StatementClass::RollbackTo(_), None) if commit_just_failed => Ok(()),
            (StatementClass::Rollback, None) => Err(HranaError::from_sqlite(&SqlError::new(
                "cannot rollback - no transaction is active",
            ))),
            (StatementClass::Commit, None) => Err(HranaError::from_sqlite(&SqlError::new(
                "cannot commit - no transaction is active",
            ))),
            (StatementClass::Release(name) | StatementClass::RollbackTo(name), None) => Err(HranaError::from_sqlite(
                &SqlError::new(format!("no such savepoint: {name}")),
            )),
            (StatementClass::Read | StatementClass::Write(_) | StatementClass::Ignored(_), None) => {
                let sent = match classified.is_batchable() {
                    true => self.run_autocommit(vec![classified], false, results).await,
                    false => self.run_in_own_transaction(classified, results).await,
                };
                return sent.unwrap_or_else(|error| results.record_error(error));
            }
        };
        match result {
            Ok(()) => results.push_empty_result(ResultCounters::default()),
            Err(error) => results.record_error(error),
        }
    }

    /// Returns the token of the open transaction.
    fn transaction_token(&self) -> Result<Option<TransactionToken>, Error> {
        self.state.transaction.as_deref().map(str::parse).transpose()
    }

    /// Begins a transaction with this stream's settings.
    async fn begin(&mut self, mode: BeginMode) -> Result<(), HranaError> {
        let mode = match mode {
            BeginMode::Deferred => SessionMode::Deferred,
            BeginMode::Write => SessionMode::Write,
            BeginMode::Concurrent => SessionMode::Concurrent,
            BeginMode::Read => SessionMode::Read,
        };
        let counters = self
            .state
            .counters
            .map(|(last_insert_rowid, changes, total_changes)| SessionCounters {
                last_insert_rowid,
                changes,
                total_changes,
            });
        let begin = BeginTransaction {
            counters,
            foreign_keys: Some(self.state.settings & setting_bit(FOREIGN_KEYS) != 0),
            ..BeginTransaction::new(mode)
        };
        let reply = self.service.begin(self.caller, begin).await?.response;
        self.update_from_reply(&reply);
        // Skip the first PRAGMA, which sets `foreign_keys`, because that setting was already passed in
        // `BeginTransaction`.
        let settings: Vec<Statement> = self.setting_pragmas().into_iter().skip(1).collect();
        if let (Some(token), false) = (reply.token, settings.is_empty()) {
            let served = self
                .service
                .transact(self.caller, token, settings, RequestKind::Request);
            self.update_from_reply(&served.await?.response);
        }
        Ok(())
    }

    /// Handles a SAVEPOINT outside a transaction by beginning a transaction, as SQLite does.
    async fn begin_savepoint(&mut self, classified: ClassifiedStatement, results: &mut ResultWriter) {
        let StatementClass::Savepoint(name) = &classified.class else {
            return;
        };
        let name = name.clone();
        if let Err(error) = self.begin(BeginMode::Deferred).await {
            return results.record_error(error);
        }
        if let Ok(Some(token)) = self.transaction_token() {
            self.run_in_transaction(token, classified, results).await;
        }
        if results.is_ok(results.outcomes.len() - 1) {
            self.state.savepoints = vec![name];
        } else if let Ok(Some(token)) = self.transaction_token() {
            // A failed rollback can be ignored, because the transaction eventually times out.
            self.rollback(token).await.ok();
        }
    }

    /// Commits the transaction. After a failed commit, the transaction stays open only if the failure was a deferred
    /// foreign key violation.
    async fn commit(&mut self, token: TransactionToken) -> Result<(), HranaError> {
        match self.service.commit(self.caller, token).await {
            Ok(served) => {
                self.state.end_transaction();
                self.update_from_reply(&served.response);
                Ok(())
            }
            Err(error) => {
                if error.kind() != FailureKind::Rejected {
                    self.state.end_transaction();
                    self.state.commit_failed = true;
                }
                Err(error.into())
            }
        }
    }

    /// Rolls back the transaction. The stream returns to autocommit mode even if the rollback fails, e.g. because the
    /// node that runs the transaction is unreachable.
    async fn rollback(&mut self, token: TransactionToken) -> Result<(), HranaError> {
        self.state.end_transaction();
        let reply = self.service.rollback(self.caller, token).await?;
        self.update_from_reply(&reply);
        Ok(())
    }

    /// Runs a statement in the open transaction.
    async fn run_in_transaction(
        &mut self,
        token: TransactionToken,
        classified: ClassifiedStatement,
        results: &mut ResultWriter,
    ) {
        let statements = vec![classified.statement];
        let served = self
            .service
            .transact(self.caller, token, statements, RequestKind::Request);
        match served.await {
            Ok(served) => {
                let reply = served.response;
                self.update_from_reply(&reply);
                let rowid = reply.counters.map(|counters| counters.last_insert_rowid);
                match reply.results.first() {
                    Some(result) => add_result(result, &classified.class, rowid, results),
                    None => results.push_empty_result(ResultCounters::default()),
                }
                if results.is_ok(results.outcomes.len() - 1) {
                    self.state.track_savepoints(&classified.class);
                }
            }
            Err(error) => results.record_error(error.into()),
        }
    }

    /// Runs a statement that calls a function such as `last_insert_rowid()` while no transaction is open. The statement
    /// gets its own interactive transaction, because only a transaction can be initialized with this stream's counters.
    ///
    /// # Errors
    ///
    /// Fails if the transaction fails, in which case nothing is added to `results`.
    async fn run_in_own_transaction(
        &mut self,
        classified: ClassifiedStatement,
        results: &mut ResultWriter,
    ) -> Result<(), HranaError> {
        let mode = match classified.class {
            StatementClass::Read => BeginMode::Read,
            _ => BeginMode::Deferred,
        };
        self.begin(mode).await?;
        let Some(token) = self.transaction_token()? else {
            return Ok(());
        };
        let statements = vec![classified.statement];
        let served = self
            .service
            .transact(self.caller, token, statements, RequestKind::Request);
        let reply = match served.await {
            Ok(served) => served.response,
            Err(error) => {
                self.rollback(token).await.ok();
                return Err(error.into());
            }
        };
        self.update_from_reply(&reply);
        let result = reply.results.into_iter().next().unwrap_or_default();
        let has_failed = matches!(result.kind, Some(OutcomeKind::Error(_)));
        // Commit even if the statement failed. In SQLite's autocommit mode, a failed statement such as `INSERT OR FAIL`
        // can also leave changes behind.
        let committed = self.commit(token).await;
        self.state.commit_failed = false;
        if let (Err(error), false) = (committed, has_failed) {
            // Roll back explicitly, because a COMMIT that fails with a foreign key violation leaves the transaction
            // open.
            self.rollback(token).await.ok();
            return Err(error);
        }
        let rowid = reply.counters.map(|counters| counters.last_insert_rowid);
        add_result(&result, &classified.class, rowid, results);
        Ok(())
    }

    /// Updates the stream's counters after a statement that ran outside a transaction, so that a later call to a
    /// function such as `last_insert_rowid()` returns the right value.
    fn update_counters(&mut self, outcome: &StatementResult, class: &StatementClass, rowid: Option<i64>) {
        let StatementClass::Write(reported @ (ReportedCounters::Rows | ReportedCounters::RowsAndRowid)) = class else {
            return;
        };
        let (changes, rowid) = match &outcome.kind {
            Some(OutcomeKind::Changes(changes)) => (changes.rows_affected, Some(changes.last_insert_id)),
            Some(OutcomeKind::Rows(rows)) => (i64::try_from(rows.rows.len()).unwrap_or(i64::MAX), rowid),
            Some(OutcomeKind::Error(_)) | None => return,
        };
        let (last_rowid, _, total) = self.state.counters.unwrap_or_default();
        let has_rowid = *reported == ReportedCounters::RowsAndRowid && changes > 0;
        let last_rowid = rowid.filter(|_| has_rowid).unwrap_or(last_rowid);
        self.state.counters = Some((last_rowid, changes, total.saturating_add(changes)));
    }

    /// Stores the transaction token and counters from a reply.
    fn update_from_reply(&mut self, reply: &TransactionReply) {
        if let Some(token) = reply.token {
            self.state.transaction = Some(token.to_string());
        }
        if let Some(counters) = reply.counters {
            self.state.counters = Some((counters.last_insert_rowid, counters.changes, counters.total_changes));
        }
    }

    /// Runs statements outside an interactive transaction, and adds a result for each statement. If `is_atomic` is
    /// true, the statements succeed or fail together.
    ///
    /// # Errors
    ///
    /// Fails only if the write failed as a whole, e.g. because its COMMIT violated a deferred constraint. All other
    /// errors are recorded in `results`.
    async fn run_autocommit(
        &mut self,
        group: Vec<ClassifiedStatement>,
        is_atomic: bool,
        results: &mut ResultWriter,
    ) -> Result<(), HranaError> {
        if group.is_empty() {
            return Ok(());
        }
        let end = results.outcomes.len() + group.len();
        let only_reads = group.iter().all(|classified| classified.class == StatementClass::Read);
        let sent = if only_reads {
            self.run_reads(group, results).await.map(|()| Ok(()))
        } else {
            self.run_writes(group, is_atomic, results).await
        };
        let committed = sent.unwrap_or_else(|error| {
            if results.outcomes.len() < end {
                results.record_error(error.into());
            }
            Ok(())
        });
        while results.outcomes.len() < end {
            results.record_skipped();
        }
        committed
    }

    /// Runs read-only statements on a single snapshot of the database.
    async fn run_reads(&self, group: Vec<ClassifiedStatement>, results: &mut ResultWriter) -> Result<(), Error> {
        let statements: Vec<Statement> = group.into_iter().map(|classified| classified.statement).collect();
        let sql = make_linearizable_request(statements);
        let served = self.service.query(self.caller, sql, RowEncoder::default).await?;
        add_read_results(served.response, results).await
    }

    /// Runs statements that include at least one write. The outer error means that the request could not be run. The
    /// inner error means that the write failed as a whole, which is reported as a failed COMMIT.
    async fn run_writes(
        &mut self,
        group: Vec<ClassifiedStatement>,
        is_atomic: bool,
        results: &mut ResultWriter,
    ) -> Result<Result<(), HranaError>, Error> {
        // VACUUM must be the only statement in its request, so do not prepend the stream's PRAGMAs.
        let is_vacuum =
            matches!(group.as_slice(), [classified] if sql::begins_with(&classified.statement.sql, &["vacuum"]));
        let mut statements = if is_vacuum { Vec::new() } else { self.setting_pragmas() };
        let internal_count = statements.len();
        let mut needs_rows = false;
        let mut classes = Vec::with_capacity(group.len());
        for ClassifiedStatement { statement, class } in group {
            let is_returning = is_insert_with_returning(&statement.sql);
            needs_rows |= is_returning || class == StatementClass::Read;
            statements.push(statement);
            statements.extend(is_returning.then(|| Statement::new(LAST_ROWID_SQL)));
            classes.push((class, is_returning));
        }
        let sql = SqlRequest {
            atomic: is_atomic,
            ..make_linearizable_request(statements)
        };
        let reply = if needs_rows {
            match self
                .service
                .request(self.caller, sql, RowEncoder::default)
                .await?
                .response
            {
                OperationResponse::Reply(reply) => reply,
                OperationResponse::Body(body) => {
                    results.discard_next(internal_count);
                    return add_read_results(body, results).await.map(Ok);
                }
                OperationResponse::Transaction(_) => unreachable!(
                    "only a request to begin a transaction returns a transaction response, and this request \
                     executes SQL"
                ),
            }
        } else {
            self.service.execute(self.caller, sql).await?.response
        };
        if let Some(failure) = reply.error {
            classes
                .iter()
                .for_each(|_| results.push_empty_result(ResultCounters::default()));
            return Ok(Err(HranaError::from_rejection(failure.message, failure.sqlite_code)));
        }
        let mut outcomes = reply.outcomes.iter().skip(internal_count);
        for (class, is_returning) in &classes {
            let Some(outcome) = outcomes.next() else { break };
            let rowid = if *is_returning {
                outcomes.next().and_then(first_integer)
            } else {
                None
            };
            add_result(outcome, class, rowid, results);
            self.update_counters(outcome, class, rowid);
        }
        Ok(Ok(()))
    }

    /// Returns the PRAGMA statements that apply this stream's settings to a write.
    fn setting_pragmas(&self) -> Vec<Statement> {
        let is_on = |name: &str| self.state.settings & setting_bit(name) != 0;
        let changed = STREAM_SETTINGS
            .iter()
            .filter(|name| is_on(name) || **name == FOREIGN_KEYS);
        changed
            .map(|name| Statement::new(format!("PRAGMA {name}={}", if is_on(name) { "ON" } else { "OFF" })))
            .collect()
    }

    /// Describes the first statement of `text`.
    async fn describe_statement(&mut self, text: &str, out: &mut Vec<u8>) -> Result<(), HranaError> {
        if self.caller.identity.tables().is_some() {
            let text = "users restricted to specific tables cannot describe statements";
            return Err(Error::new(FailureKind::Unauthorized, text).into());
        }
        let first = split_statements(text).next().unwrap_or_default();
        let description = match classify_sql(first) {
            class if class.runs_on_database() => {
                let described = self.service.describe_statement(self.caller, first).await;
                match (described, self.transaction_token()?) {
                    // Retry inside the open transaction, because the statement may refer to a table that the
                    // transaction has created but not yet committed.
                    (Err(_), Some(token)) => self.describe_in_transaction(token, first, &class).await?,
                    (described, _) => described?,
                }
            }
            // Transaction control statements and settings have no parameters or columns.
            _ => StatementDescription {
                is_readonly: true,
                ..StatementDescription::default()
            },
        };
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
        write_columns(out, &description.columns);
        let flags = format!(
            "],\"is_explain\":{},\"is_readonly\":{}}}",
            description.is_explain, description.is_readonly
        );
        out.extend_from_slice(flags.as_bytes());
        Ok(())
    }

    /// Describes a statement using the open transaction's schema. For a write, only the parameters can be determined.
    async fn describe_in_transaction(
        &mut self,
        token: TransactionToken,
        text: &str,
        class: &StatementClass,
    ) -> Result<StatementDescription, HranaError> {
        let mut description = StatementDescription {
            parameters: parameter_names(text)
                .ok_or_else(|| HranaError::from_sqlite(&SqlError::new("too many SQL variables")))?
                .into_iter()
                .map(str::to_owned)
                .collect(),
            is_readonly: *class == StatementClass::Read,
            ..StatementDescription::default()
        };
        if description.is_readonly {
            let values = description.parameters.iter().map(|_| Parameter::default());
            let statement = Statement {
                parameters: values.collect(),
                ..Statement::new(format!("SELECT * FROM ({text}) LIMIT 0"))
            };
            let served = self
                .service
                .transact(self.caller, token, vec![statement], RequestKind::Request);
            let reply = served.await?.response;
            self.update_from_reply(&reply);
            match reply.results.into_iter().next().and_then(|result| result.kind) {
                Some(OutcomeKind::Rows(rows)) => {
                    description.columns.names = rows.names;
                    description.columns.types = rows.types;
                }
                Some(OutcomeKind::Error(error)) => return Err(HranaError::from_sqlite(&error)),
                Some(OutcomeKind::Changes(_)) | None => {}
            }
        }
        Ok(description)
    }

    /// Returns the SQL text of `source`. If `source` is an ID, looks it up in the stream's stored SQL.
    fn resolve_sql(&self, source: SqlSource) -> Result<String, HranaError> {
        match source {
            SqlSource::Inline(sql) => Ok(sql),
            SqlSource::Stored(id) => self.state.stored_sql.get(&id).cloned().ok_or_else(|| {
                let message = format!("no SQL is stored with ID {id} on this stream");
                HranaError::new("SQL_NOT_STORED", message)
            }),
        }
    }

    /// Validates and classifies a statement without accessing the database.
    fn validate_statement(&self, statement: message::HranaStatement) -> Result<ClassifiedStatement, HranaError> {
        let text = self.resolve_sql(statement.text)?;
        if statement.has_mixed_arguments {
            return Err(HranaError::new(
                "ARGS_BOTH_POSITIONAL_AND_NAMED",
                "a statement cannot have both positional and named arguments",
            ));
        }
        match split_statements(&text).take(2).collect::<Vec<_>>().as_slice() {
            [] => Err(HranaError::new("SQL_NO_STATEMENT", "SQL text contains no statement")),
            [only] => Ok(classify_statement(Statement {
                parameters: statement.parameters,
                ..Statement::new(*only)
            })),
            _ => Err(HranaError::new(
                "SQL_MANY_STATEMENTS",
                "SQL text contains several statements; send them separately, or in a request of type \"sequence\"",
            )),
        }
    }
}

/// Returns a setting's bit in [`StreamState::settings`].
fn setting_bit(name: &str) -> u8 {
    let index = STREAM_SETTINGS.iter().position(|known| *known == name);
    index.map_or(0, |index| 1 << index)
}

/// Classifies a statement. A statement that sets a PRAGMA that only the server may set is rewritten to read that PRAGMA
/// instead.
fn classify_statement(mut statement: Statement) -> ClassifiedStatement {
    let mut class = classify_sql(&statement.sql);
    if let StatementClass::Ignored(name) = class {
        statement = Statement::new(format!("PRAGMA {name}"));
        class = StatementClass::Read;
    }
    ClassifiedStatement { statement, class }
}

/// Builds a request for `statements`. Reads are linearizable, so they see every write acknowledged earlier by any node.
fn make_linearizable_request(statements: Vec<Statement>) -> SqlRequest {
    SqlRequest {
        atomic: statements.len() > 1,
        statements,
        read: Some(ReadConsistency {
            level: ReadLevel::Linearizable.into(),
            ..ReadConsistency::default()
        }),
        ..SqlRequest::default()
    }
}

/// Returns the index of the COMMIT step if the steps starting at `begin` can run as one atomic write. The steps must
/// have this form:
///
/// 1. BEGIN.
/// 2. Any number of statements, each conditional on the success of the previous step.
/// 3. COMMIT, conditional on the success of the previous step.
/// 4. ROLLBACK, conditional on the COMMIT not having succeeded.
fn find_atomic_block_end(
    conditions: &[Option<StepCondition>],
    classified: &[Option<Result<ClassifiedStatement, HranaError>>],
    begin: usize,
) -> Option<usize> {
    let class = |index: usize| match classified.get(index) {
        Some(Some(Ok(classified))) => Some(&classified.class),
        _ => None,
    };
    if !matches!(class(begin), Some(StatementClass::Begin(_))) {
        return None;
    }
    let mut index = begin + 1;
    while matches_condition(conditions.get(index)?.as_ref(), &StepCondition::Ok(index - 1)) {
        match class(index)? {
            class if class.runs_on_database() => index += 1,
            StatementClass::Commit => {
                let failed = [
                    StepCondition::Not(Box::new(StepCondition::Ok(index))),
                    StepCondition::Error(index),
                ];
                let rollback = conditions.get(index + 1)?.as_ref();
                let rolls_back = failed.iter().any(|failed| matches_condition(rollback, failed));
                return (rolls_back && class(index + 1) == Some(&StatementClass::Rollback)).then_some(index);
            }
            _ => return None,
        }
    }
    None
}

/// Returns whether `condition` is `expected`, optionally combined with a check that a transaction is open.
fn matches_condition(condition: Option<&StepCondition>, expected: &StepCondition) -> bool {
    let is_open = StepCondition::Not(Box::new(StepCondition::IsAutocommit));
    match condition {
        Some(StepCondition::And(all)) => {
            all.contains(expected) && all.iter().all(|inner| inner == expected || *inner == is_open)
        }
        Some(inner) => inner == expected,
        None => false,
    }
}
