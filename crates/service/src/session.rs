//! A session is Quorlite's equivalent of a SQLite connection. Every front end runs SQL through a [`Session`].
//!
//! A SQLite connection remembers its open transaction and savepoints, PRAGMAs such as `foreign_keys`, and counters such
//! as `last_insert_rowid()`. Quorlite has no such connection, because each statement may run on a different node. The
//! client therefore carries this [`SessionState`] and sends it with each request, so a session never expires, survives
//! restarts, and can continue on any node.
//!
//! ```text
//!  BEGIN, COMMIT, ROLLBACK, PRAGMA foreign_keys=… ──► change the state
//!  any other statement ─┬─ in a transaction ────────► the node that owns the transaction
//!                       └─ otherwise ───────────────► a reader or the log, with the session's settings and counters
//! ```
//!
//! Invariants:
//!
//! * If the server aborts a transaction, e.g. after a timeout, the transaction stays open in the session. As in
//!   PostgreSQL, every statement fails until ROLLBACK or COMMIT. Otherwise the transaction's remaining statements would
//!   be committed individually.
//! * A statement such as `INSERT OR ROLLBACK` ends its transaction, as in SQLite. If the client's protocol cannot
//!   report that, the rest of the transaction would likewise be committed, so writes fail until BEGIN, COMMIT or
//!   ROLLBACK. The same applies after a BEGIN that failed for any reason other than a lock conflict.
//! * ROLLBACK succeeds only if the transaction is certain to have had no effect (invariant D9).
//! * A TEMP table never vanishes while its session continues. It lasts only until its transaction commits, whereas
//!   SQLite would keep it, so a script that copies a table to a TEMP table and drops the original would lose both
//!   copies. COMMIT therefore fails while a TEMP table exists. Outside a transaction, `sqlite::write` rolls back a
//!   request that leaves a TEMP table behind.

mod plan;
mod pragmas;
mod retry;
mod state;

use std::mem;
use std::time::Duration;

use protocol::error::{SQLITE_ABORT, SQLITE_MISUSE, SqlError};
use protocol::request::{
    Cell, OutcomeKind, ReadLevel, RequestKind, ResultSet, ResultSummary, Row, SessionContext, Statement,
    StatementDescription, StatementResult, Value, WriteCounters, WriteReply,
};
use protocol::rows::{Columns, RowEncoder};
use sql_syntax::{BeginMode, Control, Setting, StatementKind, TimeoutPragma};

use crate::caller::{Caller, Served};
use crate::error::{Error, FailureKind};
use crate::message::transaction::is_read_only;
use crate::message::{ReadConsistency, SqlRequest, count_sql_bytes};
use crate::read::{self, ResultEncoder, run_cpu_bound};
use crate::service::Service;
use crate::session::pragmas::PragmaAdapter;
use crate::session::retry::LatestTransaction;
use crate::sql::{check_pragmas, make_rejected_reply};
use crate::transaction::{
    BeginTransaction, StatementsResponse, TransactionMode, TransactionStatements, TransactionToken,
};

pub use self::plan::{EntryPlanner, PlannedEntries, is_write};
pub use self::retry::{Attempt, AttemptError, KeyedRequest};
pub use self::state::SessionState;
pub use crate::sql::SqlResponse;

const TEMP_TABLE_EXISTS_MESSAGE: &str = "cannot commit while a TEMP table exists, because the table cannot outlast its transaction; move COMMIT after \
     the last use of the table, and drop the table before COMMIT";
const SAVEPOINT_NOT_SEPARATE_MESSAGE: &str = "in a transaction that SAVEPOINT started, SAVEPOINT, RELEASE and ROLLBACK TO cannot be combined with other \
     statements; send them separately";
const ABORTED_MESSAGE: &str = "transaction has ended: it was aborted and had no effect; run ROLLBACK and start again";
const ROLLED_BACK_MESSAGE: &str =
    "cannot write because an earlier statement rolled back the transaction; run ROLLBACK and start again";
const COMMITTED_EARLIER_MESSAGE: &str = "an earlier attempt of this request committed the transaction, but the results of its statements, including \
     any errors, are not stored";
const TOO_MANY_SAVEPOINTS_MESSAGE: &str =
    "too many open savepoints; release unused savepoints, or start the transaction with BEGIN";

/// A client's session for the duration of one request: the session state, together with the service and the caller that
/// statements run with.
pub struct Session<'r> {
    service: &'r Service,
    caller: &'r Caller,
    /// The state to continue from in the client's next request.
    pub state: SessionState,
    /// Whether the session runs no writes after the current call of [`Self::run`], which may then leave TEMP tables
    /// behind.
    pub is_last_request: bool,
    /// Whether the current call of [`Self::run`] is for a [chain](store::node::transaction::RequestOptions::is_chain),
    /// which requires [`Self::can_run_chain`].
    pub is_chain: bool,
    /// Whether the client can find out that a failed statement has ended its transaction.
    pub can_report_autocommit: bool,
    /// The consistency of the read-only transactions that this request begins, and of the statements that it describes.
    pub consistency: ReadConsistency,
    /// If set, the request that is being handled can be resent without applying any of its writes twice.
    pub keyed: Option<Box<KeyedRequest>>,
}

/// The statements of a request that change the session state, each with the index of the request's SQL string that
/// contains it.
type SessionChanges = Vec<(usize, StatementKind)>;

impl<'r> Session<'r> {
    /// Continues the session whose state is `state`.
    pub fn resume(service: &'r Service, caller: &'r Caller, state: SessionState) -> Self {
        Self {
            service,
            caller,
            state,
            is_last_request: false,
            is_chain: false,
            can_report_autocommit: true,
            consistency: ReadConsistency::linearizable(),
            keyed: None,
        }
    }

    /// Returns whether the statements of the open transaction are skipped, because another attempt of the request has
    /// committed it; see [`KeyedRequest::skip_committed_transaction`].
    pub fn is_skipping_transaction(&self) -> bool {
        self.state.transaction.is_some() && self.keyed.as_ref().is_some_and(|keyed| keyed.is_committed_earlier())
    }

    /// Returns whether this node owns the open transaction, and would add no statements of its own to a request.
    pub fn can_run_chain(&self) -> bool {
        let is_owner = |token: TransactionToken| token.node == self.service.node().peer().id.0;
        self.state.transaction.is_some_and(is_owner) && !self.state.has_unsent_settings
    }

    /// Records that the front end has skipped a write because of its condition.
    pub fn record_skipped_write(&mut self) {
        // The condition was evaluated without the results of the attempt that committed, which may have run the write.
        if let Some(keyed) = self.keyed.as_mut().filter(|keyed| keyed.is_committed_earlier()) {
            keyed.stop_undeterminable();
        }
    }

    /// Ends a [`KeyedRequest`]. Does nothing for other requests.
    ///
    /// # Errors
    ///
    /// After an error, the results of the statements must not be sent to the client.
    pub async fn finish_keyed_request(&mut self) -> Result<(), AttemptError> {
        let Some(mut keyed) = self.keyed.take() else {
            return Ok(());
        };
        let finished = Box::pin(keyed.finish(self.service, self.caller, self.state.transaction)).await;
        // The client does not receive the token of a transaction that a failed attempt has begun.
        if finished.is_err() && keyed.transaction == LatestTransaction::Begun {
            Box::pin(self.close()).await;
        }
        finished
    }

    /// Runs the statements of `sql` under the rules of `kind`. `encoder` encodes any results that come from a reader.
    ///
    /// A statement that begins or ends an interactive transaction must be the only statement of its request. A request
    /// with several statements can instead contain a whole transaction, from BEGIN to COMMIT.
    ///
    /// # Errors
    ///
    /// The error of a statement is part of the response. This method fails if the request as a whole fails, and
    /// [`Error::outcome`] then reports whether it may have taken effect.
    pub async fn run<E: ResultEncoder>(
        &mut self,
        kind: RequestKind,
        sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<SqlResponse>, Error> {
        if let Some(keyed) = &mut self.keyed {
            let may_use_leader = || kind != RequestKind::Query && !is_local_read(&self.state, &sql);
            Box::pin(keyed.prepare_statement(self.service, self.caller, may_use_leader)).await?;
        }
        let served = if self.state.context.is_none() && self.state.transaction.is_none() {
            self.run_autocommit(kind, sql, encoder).await
        } else {
            // Box this future, so that it does not enlarge the future of a request that has no session state.
            Box::pin(self.run_with_state(kind, sql, encoder)).await
        };
        if let (Some(keyed), Err(error)) = (&mut self.keyed, &served) {
            keyed.record_error(error);
        }
        served
    }

    async fn run_with_state<E: ResultEncoder>(
        &mut self,
        kind: RequestKind,
        mut sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<SqlResponse>, Error> {
        // An empty SQL string produces no result. Remove such strings, so that the n-th result belongs to the n-th
        // string.
        sql.statements.retain(|statement| !statement.sql.is_empty());
        if sql.db_timeout_us == 0 {
            sql.db_timeout_us = self.state.db_timeout_ms.saturating_mul(1000);
        }
        let failed_commit = self.state.failed_commit.take();
        let only = match sql.statements.as_slice() {
            [only] if only.condition.is_none() => sql_syntax::classify(&only.sql),
            _ => StatementKind::Other,
        };
        if self.state.has_unseen_rollback
            && let Some(handled) = self.handle_after_unseen_rollback(kind, &only)
        {
            return handled;
        }
        match (only, self.state.transaction) {
            (StatementKind::Control(Control::Begin(mode)), None) => self.begin(mode).await,
            (StatementKind::Control(Control::Savepoint(name)), None) => self.begin_savepoint(name, sql).await,
            (StatementKind::Control(control), None) => {
                let ended = self.end_without_transaction(control, failed_commit).await;
                ended.map_err(report_loss_as_abort)
            }
            (StatementKind::Control(Control::Begin(_)), Some(_)) => {
                Ok(error_response("cannot start a transaction within a transaction"))
            }
            (StatementKind::Control(Control::Commit), Some(token)) => self.commit(token).await,
            (StatementKind::Control(Control::Release(name)), Some(token)) if self.state.is_ended_by_release(&name) => {
                self.commit(token).await
            }
            (StatementKind::Control(Control::Rollback), Some(token)) if self.state.is_aborted => {
                self.rollback(token).await.map_err(report_loss_as_abort)
            }
            (StatementKind::Control(Control::Rollback), Some(token)) => self.rollback(token).await,
            (StatementKind::Set(setting, is_on), None) => {
                self.state.set(setting, is_on);
                Ok(success_response(0, None))
            }
            (StatementKind::Timeout(pragma), _) if self.state.context.is_some() => Ok(self.run_timeout_pragma(pragma)),
            (_, transaction) => {
                let changes = match self.prepare_statements(kind, &mut sql.statements) {
                    Ok(changes) => changes,
                    Err(error) => return Ok(local_reply(make_rejected_reply(&sql, error))),
                };
                // A request waits for the write lock as a whole, so this PRAGMA must take effect before it runs.
                for (_, kind) in &changes {
                    if let StatementKind::Timeout(TimeoutPragma::Busy(milliseconds)) = kind {
                        self.state.busy_timeout_ms = *milliseconds;
                    }
                }
                sql.busy_timeout_ms = self.state.busy_timeout_ms;
                let served = match transaction {
                    Some(token) => self.run_in_transaction(token, kind, sql, encoder).await?,
                    None => self.run_autocommit(kind, sql, encoder).await?,
                };
                self.record_session_changes(changes, &served.response);
                Ok(served)
            }
        }
    }

    /// Changes a timeout if `pragma` has a value, and returns the timeout that is then in effect.
    fn run_timeout_pragma(&mut self, pragma: TimeoutPragma) -> Served<SqlResponse> {
        let (column, milliseconds) = match pragma {
            TimeoutPragma::Statement(milliseconds) => {
                self.state.db_timeout_ms = milliseconds.unwrap_or(self.state.db_timeout_ms);
                ("db_timeout", u128::from(self.state.db_timeout_ms))
            }
            TimeoutPragma::Busy(milliseconds) => {
                self.state.busy_timeout_ms = milliseconds.or(self.state.busy_timeout_ms);
                let request_timeout_ms = self.caller.timeout.as_millis();
                (
                    "timeout",
                    self.state.busy_timeout_ms.map_or(request_timeout_ms, u128::from),
                )
            }
        };
        single_value_response(column, i64::try_from(milliseconds).unwrap_or(i64::MAX))
    }

    /// Handles a statement from a client that does not know that its transaction was rolled back. Returns `None` if the
    /// statement runs as usual.
    fn handle_after_unseen_rollback(
        &mut self,
        kind: RequestKind,
        statement: &StatementKind,
    ) -> Option<Result<Served<SqlResponse>, Error>> {
        match statement {
            StatementKind::Control(control @ (Control::Begin(_) | Control::Commit | Control::Rollback)) => {
                self.state.has_unseen_rollback = false;
                // An error from ROLLBACK would hide the error that caused the rollback, e.g. in Drizzle.
                (*control == Control::Rollback).then(|| Ok(success_response(0, None)))
            }
            // SAVEPOINT counts as a write, because it would begin a new transaction that RELEASE commits.
            _ if kind != RequestKind::Query
                && (is_write(statement) || matches!(statement, StatementKind::Control(Control::Savepoint(_)))) =>
            {
                Some(Err(SqlError::with_code(SQLITE_ABORT, ROLLED_BACK_MESSAGE).into()))
            }
            _ => None,
        }
    }

    /// Describes the first statement of `text` without running it. Inside a transaction, the description reflects the
    /// transaction's own schema changes.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] with SQLite's error if the statement cannot be prepared.
    pub async fn describe(&mut self, text: &str) -> Result<StatementDescription, Error> {
        let mut described = self.describe_first_statement(text).await;
        if self.state.is_aborted {
            described = described.map_err(report_loss_as_abort);
        } else if let Err(error) = &described {
            self.state.is_aborted = error.kind() == FailureKind::TransactionLost;
        }
        if let (Some(keyed), Err(error)) = (&mut self.keyed, &described) {
            keyed.record_error(error);
        }
        described
    }

    async fn describe_first_statement(&self, text: &str) -> Result<StatementDescription, Error> {
        if self.caller.identity.tables().is_some() {
            return Err(auth::AccessDenied::Restricted("describe statements").into());
        }
        let first = sql_syntax::split_statements(text).next().unwrap_or_default();
        if let StatementKind::Control(_) | StatementKind::Set(..) | StatementKind::Timeout(_) =
            sql_syntax::classify(first)
        {
            return Ok(StatementDescription {
                is_readonly: true,
                ..StatementDescription::default()
            });
        }
        let replacement = self.make_pragma_adapter(RequestKind::Request).find_replacement(first)?;
        let first = replacement.as_deref().unwrap_or(first);
        if let Some(token) = self.state.transaction
            && let Some(description) = self.service.describe_in_transaction(self.caller, token, first).await?
        {
            return Ok(description);
        }
        let db_timeout = Some(Duration::from_millis(self.state.db_timeout_ms)).filter(|timeout| !timeout.is_zero());
        self.service
            .describe_statement(self.caller, first, self.consistency, db_timeout)
            .await
    }

    /// Rolls back the open transaction, if there is one.
    pub async fn close(&mut self) {
        // A request that has stopped must leave its transaction to the resend.
        let has_stopped = self.keyed.as_ref().is_some_and(|keyed| keyed.has_stopped());
        if let Some(token) = self.state.transaction
            && !has_stopped
        {
            // A failed rollback can be ignored, because the transaction eventually times out.
            self.rollback(token).await.ok();
        }
    }

    /// Runs statements outside an interactive transaction.
    async fn run_autocommit<E: ResultEncoder>(
        &mut self,
        kind: RequestKind,
        mut sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<SqlResponse>, Error> {
        sql.session = Some(match self.state.context {
            Some(context) => SessionContext {
                is_last_request: self.is_last_request,
                ..context
            },
            None => {
                check_pragmas(&sql.statements)?;
                SessionContext::for_single_request()
            }
        });
        let mut served = match &mut self.keyed {
            Some(keyed) => Box::pin(keyed.run_statements(self.service, self.caller, kind, sql, encoder)).await?,
            None => self.service.run_statements(self.caller, kind, sql, encoder).await?,
        };
        if let SqlResponse::Reply(reply) = &mut served.response {
            reply.clear_stale_counters(self.state.counters().unwrap_or_default());
            if self.state.context.is_none() {
                reply.clear_withheld_rowids();
            }
        }
        Ok(served)
    }

    /// Adapts the PRAGMAs in `statements`, and returns the result of [`Self::find_session_changes`].
    fn prepare_statements(&self, kind: RequestKind, statements: &mut [Statement]) -> Result<SessionChanges, SqlError> {
        if self.state.context.is_none() {
            return Ok(Vec::new());
        }
        let changes = self.find_session_changes(statements)?;
        self.make_pragma_adapter(kind).adapt_all(statements)?;
        Ok(changes)
    }

    fn make_pragma_adapter(&self, kind: RequestKind) -> PragmaAdapter {
        PragmaAdapter {
            is_query_only: self.state.is_query_only(),
            runs_on_reader: kind == RequestKind::Query && self.state.transaction.is_none(),
        }
    }

    /// Finds the statements that will change the session if they succeed. Fails if the session
    /// cannot run one of the statements.
    fn find_session_changes(&self, statements: &[Statement]) -> Result<SessionChanges, SqlError> {
        let mut kinds = statements.iter().enumerate().flat_map(|(position, statement)| {
            sql_syntax::split_statements(&statement.sql).map(move |text| (position, sql_syntax::classify(text)))
        });
        let mut changes = Vec::new();
        let mut is_in_transaction = self.state.transaction.is_some();
        let has_savepoints = !self.state.savepoints.is_empty();
        let is_single = || matches!(statements, [only] if sql_syntax::split_statements(&only.sql).nth(1).is_none());
        let check = |(position, kind)| {
            match &kind {
                StatementKind::Control(Control::Begin(_)) => is_in_transaction = true,
                StatementKind::Control(Control::Commit | Control::Rollback) => {
                    is_in_transaction = self.state.transaction.is_some();
                }
                StatementKind::Control(_) if !has_savepoints => {}
                StatementKind::Control(_) if !is_single() => return Err(SqlError::new(SAVEPOINT_NOT_SEPARATE_MESSAGE)),
                StatementKind::Control(Control::Savepoint(name)) if !self.state.can_add_savepoint(name) => {
                    return Err(SqlError::new(TOO_MANY_SAVEPOINTS_MESSAGE));
                }
                // As in SQLite, `PRAGMA foreign_keys` has no effect inside a transaction.
                StatementKind::Set(Setting::ForeignKeys, _) if is_in_transaction => {}
                StatementKind::Set(..)
                | StatementKind::Control(_)
                | StatementKind::Timeout(TimeoutPragma::Busy(Some(_))) => changes.push((position, kind)),
                _ => {}
            }
            Ok(())
        };
        run_cpu_bound(count_sql_bytes(statements), || kinds.try_for_each(check))?;
        Ok(changes)
    }

    /// Updates the session state after a request: applies the `changes` whose statements succeeded, and takes over
    /// counters such as `last_insert_rowid()` from the last result.
    fn record_session_changes(&mut self, changes: SessionChanges, response: &SqlResponse) {
        let reply = match response {
            SqlResponse::Reply(reply) => Some(reply),
            SqlResponse::Rows(_) => None,
        };
        let summary = reply.and_then(|reply| reply.error.as_ref()?.summary.as_deref());
        let has_succeeded = |position: usize| match (reply, summary) {
            (_, Some(summary)) => summary.has_succeeded(position),
            (Some(reply), None) => reply
                .outcomes
                .get(position)
                .is_some_and(|result| result.error().is_none()),
            (None, None) => true,
        };
        for (position, kind) in changes {
            match (kind, has_succeeded(position)) {
                (StatementKind::Set(setting, is_on), true) => self.state.set(setting, is_on),
                (StatementKind::Control(control), true) => self.state.track_savepoint(control),
                // The PRAGMA may have run before another statement in its SQL string failed. Keep the data protected,
                // and tell the transaction, which may have assumed otherwise.
                (StatementKind::Set(Setting::QueryOnly, is_on), false) => {
                    self.state.set(Setting::QueryOnly, is_on || self.state.is_query_only());
                    self.state.has_unsent_settings = self.state.transaction.is_some();
                }
                _ => {}
            }
        }
        let (Some(reply), Some(_)) = (reply, self.state.context) else {
            return;
        };
        self.state.record_counters(reply);
        if let Some(last) = reply.outcomes.last() {
            self.state.has_temp_table = last.has_temp_table && self.state.transaction.is_some();
        }
    }

    async fn begin(&mut self, mode: BeginMode) -> Result<Served<SqlResponse>, Error> {
        if self.keyed.as_ref().is_some_and(|keyed| keyed.is_committed_earlier()) {
            // This placeholder is never sent to a node or to the client.
            self.state.transaction = Some(TransactionToken::default());
            return Ok(success_response(0, None));
        }
        let mode = match mode {
            BeginMode::Deferred => TransactionMode::Deferred,
            // A session that cannot write must not block other writers.
            BeginMode::Immediate if self.state.is_query_only() => TransactionMode::Deferred,
            BeginMode::Immediate => TransactionMode::Write,
            BeginMode::Concurrent => TransactionMode::Concurrent,
            BeginMode::ReadOnly => TransactionMode::Read,
        };
        let begin = BeginTransaction {
            counters: self.state.context.map(|context| context.counters),
            foreign_keys: self.state.get(Setting::ForeignKeys),
            busy_timeout_ms: self.state.busy_timeout_ms,
            attempt: self.keyed.as_ref().map(|keyed| keyed.begin_attempt()),
            read: Some(self.consistency),
            ..BeginTransaction::new(mode)
        };
        let begun = self.service.begin(self.caller, begin).await;
        if let Some(keyed) = &mut self.keyed {
            keyed.transaction = match begun {
                Ok(_) => LatestTransaction::Begun,
                Err(_) => LatestTransaction::Lost,
            };
        }
        // A client may have sent the transaction's statements without waiting for BEGIN, and they must not be committed
        // individually. A lock conflict is the only failure that SQLite has too, so it keeps SQLite's behavior.
        self.state.has_unseen_rollback = begun
            .as_ref()
            .is_err_and(|error| error.kind() != FailureKind::TransactionConflict);
        let served = begun?;
        self.state.transaction = served.response.token;
        self.state.has_unsent_settings = true;
        Ok(success_response(0, served.served_by))
    }

    /// Handles a SAVEPOINT outside a transaction by beginning a transaction, as SQLite does.
    async fn begin_savepoint(&mut self, name: String, sql: SqlRequest) -> Result<Served<SqlResponse>, Error> {
        if !self.state.can_add_savepoint(&name) {
            return Ok(error_response(TOO_MANY_SAVEPOINTS_MESSAGE));
        }
        if let Some(keyed) = &self.keyed {
            keyed.check_can_begin_savepoint()?;
        }
        let begun = self.begin(BeginMode::Deferred).await?;
        let Some(token) = self.state.transaction else {
            return Ok(begun);
        };
        let served = self
            .run_in_transaction(token, RequestKind::Execute, sql, RowEncoder::default)
            .await;
        match served.as_ref().map(|served| &served.response) {
            Ok(SqlResponse::Reply(reply)) if reply.outcomes.iter().all(|result| result.error().is_none()) => {
                self.state.savepoints = vec![name];
            }
            Ok(_) | Err(_) => self.close().await,
        }
        served
    }

    async fn run_in_transaction<E: ResultEncoder>(
        &mut self,
        token: TransactionToken,
        kind: RequestKind,
        mut sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<SqlResponse>, Error> {
        if self.state.context.is_none() {
            check_pragmas(&sql.statements)?;
        }
        if self.state.is_aborted {
            return Err(Error::new(FailureKind::TransactionAborted, ABORTED_MESSAGE));
        }
        if self.is_skipping_transaction() {
            return Ok(already_committed_response());
        }
        // The settings are sent with the first statement instead of BEGIN, because running a statement takes the
        // transaction's snapshot.
        let mut settings = Vec::new();
        if self.state.has_unsent_settings {
            settings.extend(self.state.transaction_pragmas().into_iter().map(Statement::new));
        }
        // The results of a read-only transaction may be streamed, and those of the settings could then not be removed.
        if is_read_only(token.id()) && !settings.is_empty() {
            let setup = SqlRequest {
                statements: mem::take(&mut settings),
                ..SqlRequest::default()
            };
            Box::pin(self.send_to_transaction(token, kind, setup)).await?;
        }
        let settings_count = settings.len();
        sql.statements.splice(..0, settings);
        let Served { response, served_by } = self.send_to_transaction(token, kind, sql).await?;
        let response = match response {
            StatementsResponse::Reply(mut reply) => {
                reply.results.drain(..settings_count.min(reply.results.len()));
                if let Some(last) = reply.results.last_mut() {
                    last.counters = reply.counters;
                }
                SqlResponse::Reply(WriteReply {
                    outcomes: reply.results,
                    ..WriteReply::default()
                })
            }
            StatementsResponse::Rows(rows) => {
                let bytes_max = self.service.reads().result_bytes_max(self.caller);
                SqlResponse::Rows(Box::pin(read::render(rows, encoder(), bytes_max)).await?)
            }
        };
        Ok(Served { response, served_by })
    }

    /// Sends statements to the node that owns the transaction, and records whether the transaction is still open.
    async fn send_to_transaction(
        &mut self,
        token: TransactionToken,
        kind: RequestKind,
        sql: SqlRequest,
    ) -> Result<Served<StatementsResponse>, Error> {
        let number = self.state.next_statement_number();
        let request = TransactionStatements {
            token,
            statements: sql.statements,
            kind: kind.into(),
            describe: None,
            db_timeout_us: sql.db_timeout_us,
            busy_timeout_ms: self.state.busy_timeout_ms,
            number: self.keyed.as_ref().map_or(0, |_| number),
            timings: sql.timings,
            is_chain: self.is_chain,
        };
        let ran = if self
            .keyed
            .as_ref()
            .is_some_and(|keyed| keyed.attempt == Attempt::Resolve)
        {
            // The statements must not be executed. ROLLBACK fails if an earlier attempt has committed the transaction.
            let rolled_back = self.service.rollback(self.caller, token).await;
            rolled_back.and(Err(Error::new(FailureKind::TransactionAborted, ABORTED_MESSAGE)))
        } else {
            self.service.transact(self.caller, request).await
        };
        let served = ran.inspect_err(|error| match error.kind() {
            FailureKind::TransactionCommitted => self.state.set_transaction(None),
            FailureKind::TransactionAborted | FailureKind::TransactionLost => self.state.is_aborted = true,
            _ => {}
        })?;
        self.state.has_unsent_settings = false;
        if let StatementsResponse::Reply(reply) = &served.response {
            // The reply has no token if a statement such as `INSERT OR ROLLBACK` ended the transaction.
            self.state.set_transaction(reply.token);
            self.state.has_unseen_rollback = reply.token.is_none() && !self.can_report_autocommit;
            if let Some(keyed) = &mut self.keyed
                && reply.token.is_none()
            {
                keyed.transaction = LatestTransaction::Lost;
            }
        }
        Ok(served)
    }

    /// Commits the transaction. It stays open only if COMMIT was rejected, e.g. because of a deferred foreign key.
    async fn commit(&mut self, token: TransactionToken) -> Result<Served<SqlResponse>, Error> {
        if let Some(keyed) = self.keyed.as_mut().filter(|keyed| keyed.is_committed_earlier()) {
            keyed.record_skipped_commit();
            self.state.set_transaction(None);
            return Ok(success_response(0, None));
        }
        let committed = if self.state.is_aborted {
            self.close().await;
            Err(Error::new(FailureKind::TransactionAborted, ABORTED_MESSAGE))
        } else if self.state.has_temp_table && !self.is_last_request {
            Err(SqlError::with_code(SQLITE_MISUSE, TEMP_TABLE_EXISTS_MESSAGE).into())
        } else if let Some(keyed) = &mut self.keyed {
            // A COMMIT that repeats a failed COMMIT has no number, because the session has left the transaction.
            let number = self.state.transaction.map_or(0, |_| self.state.next_statement_number());
            keyed.commit(self.service, self.caller, token, number).await
        } else {
            self.service.commit(self.caller, token).await
        };
        let failure = committed.as_ref().err().map(Error::kind);
        if !matches!(failure, Some(FailureKind::Rejected | FailureKind::Unauthorized)) {
            self.state.set_transaction(None);
            self.state.failed_commit = failure.map(|_| token);
        }
        committed.map(|served| success_response(served.response.index, served.served_by))
    }

    /// Rolls back the transaction. The session returns to autocommit mode even if the rollback fails, e.g. because
    /// there is no leader.
    async fn rollback(&mut self, token: TransactionToken) -> Result<Served<SqlResponse>, Error> {
        if let Some(keyed) = self.keyed.as_mut().filter(|keyed| keyed.is_committed_earlier()) {
            return Err(keyed.stop_undeterminable());
        }
        self.state.set_transaction(None);
        self.service.rollback(self.caller, token).await?;
        Ok(success_response(0, None))
    }

    /// Handles COMMIT, ROLLBACK or RELEASE in autocommit mode. Directly after a failed COMMIT, these statements refer
    /// to the transaction of that COMMIT: clients send ROLLBACK to clean up, or COMMIT to resolve an unknown outcome.
    async fn end_without_transaction(
        &mut self,
        control: Control,
        failed_commit: Option<TransactionToken>,
    ) -> Result<Served<SqlResponse>, Error> {
        match (control, failed_commit) {
            (Control::Commit | Control::Release(_), Some(token)) => self.commit(token).await,
            (Control::Rollback | Control::RollbackTo(_), Some(token)) => {
                let rolled_back = self.rollback(token).await;
                self.state.failed_commit = rolled_back.is_err().then_some(token);
                rolled_back
            }
            (Control::Commit, None) => Ok(error_response("cannot commit - no transaction is active")),
            (Control::Release(name) | Control::RollbackTo(name), _) => {
                Ok(error_response(&format!("no such savepoint: {name}")))
            }
            _ => Ok(error_response("cannot rollback - no transaction is active")),
        }
    }
}

/// Converts an error that is not the first of its transaction. libSQL clients receive a loss as `SQLITE_BUSY`, so a loop
/// that repeats only the failed statement would never end if each repetition reported the loss again.
fn report_loss_as_abort(error: Error) -> Error {
    match error.kind() {
        FailureKind::TransactionLost => Error::new(FailureKind::TransactionAborted, error.message),
        _ => error,
    }
}

/// Returns whether `sql` only reads or prepares to read, at a level that a read replica serves without a leader.
fn is_local_read(state: &SessionState, sql: &SqlRequest) -> bool {
    if !matches!(sql.read.unwrap_or_default().level(), ReadLevel::None | ReadLevel::Auto) {
        return false;
    }
    if let Some(token) = state.transaction {
        return is_read_only(token.id());
    }
    sql.statements
        .iter()
        .all(|statement| match sql_syntax::classify(&statement.sql) {
            StatementKind::Control(control) => control == Control::Begin(BeginMode::ReadOnly),
            kind => !is_write(&kind),
        })
}

/// Returns the response to a statement that the session carried out itself. `index` is the log index of a COMMIT.
fn success_response(index: u64, served_by: Option<String>) -> Served<SqlResponse> {
    let reply = WriteReply {
        outcomes: vec![StatementResult::new(OutcomeKind::Changes(WriteCounters::default()))],
        index,
        ..WriteReply::default()
    };
    let response = SqlResponse::Reply(reply);
    Served { response, served_by }
}

/// Returns the response to a statement whose transaction was committed by an earlier attempt of the same request.
fn already_committed_response() -> Served<SqlResponse> {
    Served {
        response: SqlResponse::Reply(WriteReply::summarized(
            COMMITTED_EARLIER_MESSAGE,
            ResultSummary::default(),
        )),
        served_by: None,
    }
}

/// Returns the response to a statement that the session rejected.
fn error_response(message: &str) -> Served<SqlResponse> {
    single_result_response(OutcomeKind::Error(SqlError::new(message)))
}

/// Returns a response with one row and one column.
fn single_value_response(column: &str, value: i64) -> Served<SqlResponse> {
    let columns = Columns {
        names: vec![column.to_owned()],
        types: vec![String::new()],
        tables: Vec::new(),
    };
    let value = Some(Value::Integer(value));
    let cells = vec![Cell { value }];
    single_result_response(OutcomeKind::Rows(ResultSet::new(&columns, &[Row { cells }])))
}

fn single_result_response(outcome: OutcomeKind) -> Served<SqlResponse> {
    local_reply(WriteReply {
        outcomes: vec![StatementResult::new(outcome)],
        ..WriteReply::default()
    })
}

fn local_reply(reply: WriteReply) -> Served<SqlResponse> {
    Served {
        response: SqlResponse::Reply(reply),
        served_by: None,
    }
}
