//! Runs SQL statements. Writes go through the Raft log. Reads run on the local database, after this node has confirmed
//! that it can satisfy the requested consistency level.
//!
//! ```text
//!  execute ─────────────► write ──► reply
//!  request ─ needs log? ─► write
//!              │ no
//!  query ──────┴────────► confirm ──► read ──► streamed rows
//! ```

use std::mem;
use std::pin::pin;
use std::time::{Duration, Instant};

use auth::Permission;
use protocol::error::{SQLITE_INTERRUPT, SqlError};
use protocol::request::{
    IdempotencyKey, KeyOrigin, OutcomeKind, ReadLevel, RequestKind, Statement, StatementResult, WriteReply,
};
use store::Node;

use crate::body::{ReadResults, ResponseBody};
use crate::caller::{Caller, Served, authorize};
use crate::error::{Error, FailureKind, RouteError};
use crate::executor::make_read_request;
use crate::message::{OperationMessage, SqlRequest, count_sql_bytes};
use crate::operation::{Operation, Policy, Resend, Response, RunsOn};
use crate::outcome::Outcome;
use crate::peers::Payload;
use crate::read::query::{ExecutionPath, now};
use crate::read::{self, ResultEncoder, run_cpu_bound};
use crate::service::Service;

#[cfg(test)]
mod tests;

const LEADER_FAILED_MESSAGE: &str =
    "the leader failed or changed while this request was in progress; the request had no effect and can be retried";

/// The results of a request.
#[derive(Debug)]
pub enum SqlResponse {
    /// The buffered results of statements that ran through the log or in a transaction, or that changed the session.
    Reply(WriteReply),
    /// The encoded results of statements that ran on a reader.
    Rows(ReadResults),
}

impl Response for SqlResponse {
    fn into_payload(self) -> Payload {
        match self {
            Self::Reply(reply) => reply.into_payload(),
            Self::Rows(rows) => rows.into_payload(),
        }
    }

    fn from_payload(payload: Payload) -> Option<Self> {
        match payload {
            Payload::Message { .. } => WriteReply::from_payload(payload).map(Self::Reply),
            Payload::Body { .. } => ReadResults::from_payload(payload).map(Self::Rows),
        }
    }

    fn clear_timings(&mut self) {
        if let Self::Reply(reply) = self {
            reply.clear_timings();
        }
    }

    fn body_mut(&mut self) -> Option<&mut ResponseBody> {
        match self {
            Self::Reply(_) => None,
            Self::Rows(rows) => rows.body_mut(),
        }
    }
}

/// Runs statements through the log.
pub(crate) struct Execute(pub SqlRequest);

impl Operation for Execute {
    type Response = WriteReply;

    fn policy(&self) -> Policy {
        Policy {
            wants_timings: self.0.timings,
            ..Policy::new(
                "Execute",
                Permission::Execute,
                Resend::Once.if_keyed(self.0.key.as_ref()),
            )
        }
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<WriteReply, RouteError> {
        let executor = &service.0.executor;
        let result = executor.run_write(caller, &mut self.0, RequestKind::Execute).await;
        executor.record_latency(RequestKind::Execute, caller, result)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Execute(mem::take(&mut self.0))
    }

    fn restore_message(&mut self, message: OperationMessage) {
        if let OperationMessage::Execute(taken) = message {
            self.0 = taken;
        }
    }

    fn key_mut(&mut self) -> Option<&mut Option<IdempotencyKey>> {
        Some(&mut self.0.key)
    }

    fn execution_time_max(&self, node: &Node) -> Duration {
        self.0.execution_time_max(node)
    }
}

/// Runs statements on a read connection. `encoder` creates the encoder for their results.
pub(crate) struct Query<F> {
    pub sql: SqlRequest,
    pub encoder: F,
}

impl<E: ResultEncoder, F: Fn() -> E> Operation for Query<F> {
    type Response = ReadResults;

    fn policy(&self) -> Policy {
        Policy {
            runs_on: locate_read(&self.sql),
            is_read: true,
            is_cancelable: true,
            wants_timings: self.sql.timings,
            ..Policy::new("query", Permission::Query, Resend::Once)
        }
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<ReadResults, RouteError> {
        let executor = &service.0.executor;
        let result = executor.run_read(caller, &mut self.sql, &self.encoder).await;
        executor.record_latency(RequestKind::Query, caller, result)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Query(mem::take(&mut self.sql))
    }

    fn restore_message(&mut self, message: OperationMessage) {
        if let OperationMessage::Query(taken) = message {
            self.sql = taken;
        }
    }

    async fn convert_remote(
        &self,
        service: &Service,
        caller: &Caller,
        rows: ReadResults,
    ) -> Result<ReadResults, Error> {
        read::render(rows, (self.encoder)(), service.reads().result_bytes_max(caller)).await
    }
}

/// Runs statements like [`Query`] if all of them are reads, and otherwise like [`Execute`].
pub(crate) struct Request<F> {
    pub sql: SqlRequest,
    pub encoder: F,
}

impl<E: ResultEncoder, F: Fn() -> E> Operation for Request<F> {
    type Response = SqlResponse;

    fn policy(&self) -> Policy {
        Policy {
            runs_on: locate_read(&self.sql),
            wants_timings: self.sql.timings,
            ..Policy::new(
                "Request",
                Permission::Request,
                Resend::Once.if_keyed(self.sql.key.as_ref()),
            )
        }
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<SqlResponse, RouteError> {
        let Self { sql, encoder } = self;
        let executor = &service.0.executor;
        let watch = service.watch_permission(caller, Permission::Request);
        let path = watch.guard(pin!(executor.choose_execution_path(caller, sql))).await;
        let result = match path.flatten() {
            Ok(ExecutionPath::Readers) => {
                let rows = watch.guard(pin!(executor.run_read(caller, sql, &*encoder))).await?;
                rows.map(SqlResponse::Rows)
            }
            Ok(ExecutionPath::Log) => executor
                .run_write(caller, sql, RequestKind::Request)
                .await
                .map(SqlResponse::Reply),
            Err(error) => Err(error.into()),
        };
        executor.record_latency(RequestKind::Request, caller, result)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Request(mem::take(&mut self.sql))
    }

    fn restore_message(&mut self, message: OperationMessage) {
        if let OperationMessage::Request(taken) = message {
            self.sql = taken;
        }
    }

    async fn convert_remote(
        &self,
        service: &Service,
        caller: &Caller,
        response: SqlResponse,
    ) -> Result<SqlResponse, Error> {
        let SqlResponse::Rows(rows) = response else {
            return Ok(response);
        };
        let rendered = read::render(rows, (self.encoder)(), service.reads().result_bytes_max(caller));
        rendered.await.map(SqlResponse::Rows)
    }

    fn key_mut(&mut self) -> Option<&mut Option<IdempotencyKey>> {
        Some(&mut self.sql.key)
    }

    fn execution_time_max(&self, node: &Node) -> Duration {
        self.sql.execution_time_max(node)
    }
}

/// Returns where the reads of `sql` can run at their consistency level.
fn locate_read(sql: &SqlRequest) -> RunsOn {
    match sql.read.unwrap_or_default().level() {
        ReadLevel::None | ReadLevel::Auto | ReadLevel::Linearizable => RunsOn::AnyNode,
        ReadLevel::Weak | ReadLevel::Strong => RunsOn::Leader,
    }
}

impl Service {
    /// Runs write statements through the log, forwarding them to the leader if necessary.
    ///
    /// # Errors
    ///
    /// [`Error::outcome`] reports whether the statements may have taken effect.
    pub async fn execute(&self, caller: &Caller, sql: SqlRequest) -> Result<Served<WriteReply>, Error> {
        authorize(caller, Permission::Execute)?;
        check_pragmas_without_session(&sql)?;
        let client_id = caller.client_id();
        let started_at = now();
        let mut execute = Execute(SqlRequest { client_id, ..sql });
        let mut cause = None;
        let error = match self.run_keeping_cause(caller, &mut execute, &mut cause).await {
            Ok(served) => {
                self.node().reader().wait_for_own_write(served.response.index).await;
                return Ok(served);
            }
            Err(error) => error,
        };
        Box::pin(self.recover_write(caller, &execute.0, started_at, error, cause)).await
    }

    /// Runs read statements, and encodes their results with an encoder created by `encoder`. If this function fails,
    /// nothing has been sent to the client yet.
    pub async fn query<E: ResultEncoder>(
        &self,
        caller: &Caller,
        sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<ReadResults>, Error> {
        authorize(caller, Permission::Query)?;
        check_pragmas_without_session(&sql)?;
        check_no_row_conditions(&sql.statements, "row count conditions are not supported in a query")?;
        self.run(caller, &mut Query { sql, encoder }).await
    }

    /// Runs a mix of reads and writes. The statements bypass the log if all of them are reads.
    async fn request<E: ResultEncoder>(
        &self,
        caller: &Caller,
        sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<SqlResponse>, Error> {
        authorize(caller, Permission::Request)?;
        check_pragmas_without_session(&sql)?;
        let client_id = caller.client_id();
        let started_at = now();
        let sql = SqlRequest { client_id, ..sql };
        let mut request = Request { sql, encoder };
        let mut cause = None;
        let error = match self.run_keeping_cause(caller, &mut request, &mut cause).await {
            Ok(served) => {
                if let SqlResponse::Reply(WriteReply { index, .. }) = served.response {
                    self.node().reader().wait_for_own_write(index).await;
                }
                return Ok(served);
            }
            Err(error) => error,
        };
        let recovered = Box::pin(self.recover_write(caller, &request.sql, started_at, error, cause));
        Ok(recovered.await?.map(SqlResponse::Reply))
    }

    /// Runs statements under the rules of `kind`. Returns the same errors as [`Self::execute`].
    pub(crate) async fn run_statements<E: ResultEncoder>(
        &self,
        caller: &Caller,
        kind: RequestKind,
        sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<SqlResponse>, Error> {
        match kind {
            RequestKind::Execute => Ok(self.execute(caller, sql).await?.map(SqlResponse::Reply)),
            RequestKind::Query => Ok(self.query(caller, sql, encoder).await?.map(SqlResponse::Rows)),
            RequestKind::Request => self.request(caller, sql, encoder).await,
        }
    }

    /// Converts the `error` of a request that may write to a reply, if possible. A write timeout is reported as the
    /// error of each statement instead of as a failure of the request, as in rqlite. If the outcome is unknown, tries to
    /// determine it with [`Self::resolve_write`]. A write that had no effect then reports the `cause` for which its last
    /// attempt failed.
    async fn recover_write(
        &self,
        caller: &Caller,
        sql: &SqlRequest,
        started_at: Instant,
        error: Error,
        cause: Option<Box<Error>>,
    ) -> Result<Served<WriteReply>, Error> {
        let timeout = caller.timeout.saturating_sub(now() - started_at);
        // Resolve the outcome only if this node generated the idempotency key. Resolving aborts a write that has not
        // been applied, so a client could no longer retry the write with its own key.
        let key = sql
            .key
            .clone()
            .filter(|key| matches!(key.origin, Some(KeyOrigin::Forward(_))));
        let error = match key {
            Some(key) if error.kind() == FailureKind::Unknown && !timeout.is_zero() => {
                let caller = Caller {
                    timeout,
                    ..caller.clone()
                };
                match self.resolve_write(&caller, key).await {
                    Ok(Outcome::Executed(reply)) => return Ok(Served::locally(reply)),
                    Ok(Outcome::NoEffect) => cause.map_or_else(
                        || Error::new(FailureKind::NotAppended, LEADER_FAILED_MESSAGE),
                        |cause| *cause,
                    ),
                    Ok(Outcome::Undeterminable(_)) | Err(_) => error,
                }
            }
            Some(_) | None => error,
        };
        if error.kind() != FailureKind::WriteTimeout {
            return Err(error);
        }
        let reply = make_rejected_reply(sql, SqlError::with_code(SQLITE_INTERRUPT, error.to_string()));
        Ok(Served::locally(reply))
    }

    /// Waits until this node's own database satisfies the read consistency of `sql`, without forwarding anything.
    ///
    /// # Errors
    ///
    /// Fails with [`FailureKind::NoLeader`] if the level requires a leader and none can confirm the read.
    pub async fn confirm_local_read(&self, caller: &Caller, sql: &SqlRequest) -> Result<(), Error> {
        let request = make_read_request(caller, sql.read.unwrap_or_default());
        self.node().reader().confirm_read_on_any_node(request).await?;
        Ok(())
    }
}

/// Returns the reply for a request that had no effect, e.g. because it timed out. Every statement reports `error`,
/// except that an atomic request stops at its first error.
pub(crate) fn make_rejected_reply(sql: &SqlRequest, error: SqlError) -> WriteReply {
    let statements = sql.statements.iter().filter(|statement| !statement.sql.is_empty());
    let count = if sql.atomic { 1 } else { statements.count().max(1) };
    WriteReply {
        outcomes: vec![StatementResult::new(OutcomeKind::Error(error)); count],
        ..WriteReply::default()
    }
}

/// The error message for a blocked PRAGMA.
const BLOCKED_PRAGMA_MESSAGE: &str = "disallowed pragma";

/// PRAGMAs that rqlite lets clients read but not set.
const READ_ONLY_PRAGMAS: [&str; 4] = ["journal_mode", "wal_autocheckpoint", "synchronous", "query_only"];

/// Name prefix of the PRAGMAs that rqlite does not let clients use at all.
const FORBIDDEN_PRAGMA_PREFIX: &str = "wal_checkpoint";

/// Rejects a request that contains a disallowed PRAGMA.
pub fn check_pragmas(statements: &[Statement]) -> Result<(), Error> {
    let mut texts = statements
        .iter()
        .flat_map(|statement| sql_syntax::split_statements(&statement.sql));
    if run_cpu_bound(count_sql_bytes(statements), || texts.any(is_blocked_pragma)) {
        return Err(Error::new(FailureKind::Rejected, BLOCKED_PRAGMA_MESSAGE));
    }
    Ok(())
}

/// Like [`check_pragmas`], but accepts the request of a session, which has already adapted or rejected its PRAGMAs.
fn check_pragmas_without_session(sql: &SqlRequest) -> Result<(), Error> {
    match sql.session {
        Some(_) => Ok(()),
        None => check_pragmas(&sql.statements),
    }
}

/// Returns an error if any statement has a row count condition, which is a requirement on the number of rows that the
/// statement affects. `reason` becomes the start of the error message, and explains why conditions are not supported in
/// this context.
pub fn check_no_row_conditions(statements: &[Statement], reason: &str) -> Result<(), Error> {
    if statements.iter().all(|statement| statement.condition.is_none()) {
        return Ok(());
    }
    let text = format!("{reason}: a statement with a row count condition must be sent as a separate write");
    Err(Error::new(FailureKind::Rejected, text))
}

fn is_blocked_pragma(sql: &str) -> bool {
    // A PRAGMA can take effect even under EXPLAIN.
    let mut words = sql_syntax::tokenize(sql);
    let _ = words.accept_keyword("EXPLAIN") && words.accept_keyword("QUERY") && words.accept_keyword("PLAN");
    sql_syntax::Pragma::parse(words.rest()).is_some_and(|pragma| {
        pragma.name.starts_with(FORBIDDEN_PRAGMA_PREFIX)
            || pragma.value.is_some() && READ_ONLY_PRAGMAS.contains(&pragma.name.as_str())
    })
}
