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
use std::time::{Duration, Instant};

use auth::Permission;
use protocol::error::{SQLITE_INTERRUPT, SqlError};
use protocol::request::{KeyOrigin, OutcomeKind, RequestKind, Statement, StatementResult, WriteReply, WriteRequest};
use protocol::rows::RowEncoder;
use sqlite::QueryOptions;
use store::node::ReadRequest;
use store::node::write_queue::WriteOptions;

use crate::counters::increment;
use crate::error::{Error, FailureKind};
use crate::operation::{ForwardedRequest, Operation, OperationResponse, SqlRequest};
use crate::outcome::Outcome;
use crate::read::{self, ConfirmedRead, ExecutionPath, ResponseBody, ResultEncoder};
use crate::route::RouteError;
use crate::{Backend, Caller, Served, Service, authorize};

#[cfg(test)]
mod tests;

const LEADER_FAILED_MESSAGE: &str =
    "the leader failed or changed while this request was in progress; the request had no effect and can be retried";

impl Service {
    /// Runs write statements through the log, forwarding them to the leader if necessary.
    ///
    /// # Errors
    ///
    /// [`Error::outcome`] reports whether the statements may have taken effect.
    pub async fn execute(&self, caller: &Caller, sql: SqlRequest) -> Result<Served<WriteReply>, Error> {
        let served = self.run_statements(caller, RequestKind::Execute, sql, RowEncoder::default);
        served.await?.try_map(into_reply)
    }

    /// Runs read statements, and encodes their results with an encoder created by `encoder`. If this function fails,
    /// nothing has been sent to the client yet.
    pub async fn query<E: ResultEncoder>(
        &self,
        caller: &Caller,
        sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<ResponseBody>, Error> {
        let served = self.run_statements(caller, RequestKind::Query, sql, encoder);
        served.await?.try_map(into_body)
    }

    /// Runs statements under the rules of `kind`. If all statements are reads and `kind` allows it, they bypass the log
    /// and the response is an [`OperationResponse::Body`]. Otherwise the response is an [`OperationResponse::Reply`].
    /// Returns the same errors as [`Self::execute`].
    pub(crate) async fn run_statements<E: ResultEncoder>(
        &self,
        caller: &Caller,
        kind: RequestKind,
        sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<OperationResponse>, Error> {
        let (permission, operation): (_, fn(SqlRequest) -> Operation) = match kind {
            RequestKind::Execute => (Permission::Execute, Operation::Execute),
            RequestKind::Request => (Permission::Request, Operation::Request),
            RequestKind::Query => (Permission::Query, Operation::Query),
        };
        authorize(caller, permission)?;
        check_request(caller, &sql)?;
        if kind == RequestKind::Query {
            check_no_row_conditions(&sql.statements, "row count conditions are not supported in a query")?;
            return self.run(caller, &mut operation(sql).into(), encoder).await;
        }
        let client_id = caller.client_id();
        self.route_write(caller, operation(SqlRequest { client_id, ..sql }), encoder)
            .await
    }

    /// Runs a request that may write. A write timeout is reported as the error of each statement instead of as a
    /// failure of the request, as in rqlite. If the outcome is unknown, tries to determine it with
    /// [`Self::resolve_write`].
    async fn route_write<E: ResultEncoder>(
        &self,
        caller: &Caller,
        operation: Operation,
        encoder: impl Fn() -> E,
    ) -> Result<Served<OperationResponse>, Error> {
        let started_at = tokio::time::Instant::now();
        let mut forwarded = ForwardedRequest::from(operation);
        let served = self.run(caller, &mut forwarded, encoder).await;
        let (Err(error), Some(Operation::Execute(sql) | Operation::Request(sql))) = (&served, forwarded.operation)
        else {
            return served;
        };
        let timeout = caller.timeout.saturating_sub(started_at.elapsed());
        // Resolve the outcome only if this node generated the idempotency key. Resolving aborts a write that has not
        // been applied, so a client could no longer retry the write with its own key.
        let key = sql
            .key
            .clone()
            .filter(|key| matches!(key.origin, Some(KeyOrigin::Forward(_))));
        let reply = match (error.kind(), key) {
            (FailureKind::WriteTimeout, _) => {
                make_rejected_reply(&sql, SqlError::with_code(SQLITE_INTERRUPT, error.to_string()))
            }
            (FailureKind::Unknown, Some(key)) if !timeout.is_zero() => {
                let caller = Caller {
                    timeout,
                    ..caller.clone()
                };
                match Box::pin(self.resolve_write(&caller, key)).await {
                    Ok(Outcome::Executed(reply)) => reply,
                    Ok(Outcome::NoEffect) => return Err(Error::new(FailureKind::NotAppended, LEADER_FAILED_MESSAGE)),
                    Ok(Outcome::Undeterminable(_)) | Err(_) => return served,
                }
            }
            _ => return served,
        };
        Ok(Served {
            response: OperationResponse::Reply(reply),
            served_by: None,
        })
    }

    /// Waits until this node's own database satisfies the read consistency of `sql`, without forwarding anything.
    ///
    /// # Errors
    ///
    /// Fails with [`FailureKind::NoLeader`] if the level requires a leader and none can confirm the read.
    pub async fn confirm_local_read(&self, caller: &Caller, sql: &SqlRequest) -> Result<(), Error> {
        let request = make_read_request(caller, sql);
        self.backend()?.node.confirm_read(request).await?;
        Ok(())
    }

    /// Runs the statements of `operation` on this node.
    pub(crate) async fn run_sql<E: ResultEncoder>(
        &self,
        backend: &Backend,
        caller: &Caller,
        operation: &mut Operation,
        encoder: impl Fn() -> E,
    ) -> Result<OperationResponse, RouteError> {
        match operation {
            Operation::Execute(sql) => self.run_write(backend, caller, sql, RequestKind::Execute).await,
            Operation::Query(sql) => self.run_read(backend, caller, sql, encoder).await,
            Operation::Request(sql) => match self.choose_execution_path(backend, sql).await? {
                ExecutionPath::Readers => self.run_read(backend, caller, sql, encoder).await,
                ExecutionPath::Log => self.run_write(backend, caller, sql, RequestKind::Request).await,
            },
            _ => unreachable!("only Execute, Query and Request operations are dispatched to the `sql` module"),
        }
    }

    /// Proposes a write and waits until it is applied. The statements and the idempotency key are moved out of `sql`.
    /// On failure, they are moved back, so that the request can be forwarded to another node.
    async fn run_write(
        &self,
        backend: &Backend,
        caller: &Caller,
        sql: &mut SqlRequest,
        kind: RequestKind,
    ) -> Result<OperationResponse, RouteError> {
        let options = WriteOptions {
            execution_time_max: sql.execution_time_max(&backend.node),
            busy_timeout_ms: sql.busy_timeout_ms,
            client_id: sql.client_id,
            client: caller.client,
        };
        let write = WriteRequest {
            key: sql.key.take(),
            application_tables: sql.application_tables,
            session: sql.session,
            ..backend.node.stamp(mem::take(&mut sql.statements), kind, sql.atomic)
        };
        let (result, submitted) = backend.node.write_with_options(write, options, caller.timeout).await;
        match result {
            Ok(reply) => {
                let ns = reply.outcomes.iter().map(|outcome| outcome.elapsed_ns).sum();
                let time = Duration::from_nanos(ns);
                if self.is_slow(time) {
                    self.log_slow_in_background(backend, submitted.into_write().statements, time, caller);
                }
                Ok(OperationResponse::Reply(reply))
            }
            Err(error) => {
                let write = submitted.into_write();
                (sql.statements, sql.key) = (write.statements, write.key);
                Err(error.into())
            }
        }
    }

    /// Waits until this node satisfies the requested consistency level, and then runs the reads locally.
    async fn run_read<E: ResultEncoder>(
        &self,
        backend: &Backend,
        caller: &Caller,
        sql: &mut SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<OperationResponse, RouteError> {
        let confirmed = backend.node.confirm_read(make_read_request(caller, sql)).await?;
        let (mut session, bit) = (sql.session.unwrap_or_default(), sql_syntax::Setting::ForeignKeys.bit());
        if session.setting(bit).is_none() {
            session.set(bit, backend.node.enforces_foreign_keys());
        }
        let query = ConfirmedRead {
            options: QueryOptions {
                first_only: false,
                transaction: sql.atomic,
                qualify_columns: sql.qualify_columns,
                deadline: query_deadline(sql),
                tables: caller.identity.tables().cloned(),
                application_tables: sql.application_tables,
                is_internal: false,
                session,
            },
            statements: mem::take(&mut sql.statements),
            index: confirmed.index,
            caller,
        };
        Ok(OperationResponse::Body(read::run(self, backend, query, encoder).await?))
    }

    /// Determines whether a request can run on read connections or must go through the log.
    async fn choose_execution_path(&self, backend: &Backend, sql: &mut SqlRequest) -> Result<ExecutionPath, Error> {
        if is_obvious_write(&sql.statements) {
            return Ok(ExecutionPath::Log);
        }
        if read::are_short_reads(&backend.node, self.reads().limits.runner, &sql.statements) {
            return Ok(ExecutionPath::Readers);
        }
        // Classifying prepares each statement, which needs a read connection and may block.
        let _permit = self.reads().admit(query_deadline(sql)).await?;
        let (node, statements) = (backend.node.clone(), mem::take(&mut sql.statements));
        let classified =
            tokio::task::spawn_blocking(move || (read::classify_execution_path(&node, &statements), statements));
        let (execution_path, statements) = classified.await.map_err(|_| read::thread_exited_error())?;
        sql.statements = statements;
        execution_path.map_err(read::read_error)
    }

    /// Increments the `db` counters for a SQL operation that runs on this node.
    pub(crate) fn count_local_operation(&self, operation: &Operation) {
        let db = &self.counters().db;
        let (requests, transactions, sql) = match operation {
            Operation::Execute(sql) => (&db.executions, &db.execute_transactions, sql),
            Operation::Query(sql) => (&db.queries, &db.query_transactions, sql),
            Operation::Request(sql) => (&db.requests, &db.request_transactions, sql),
            _ => return,
        };
        increment(requests);
        if sql.atomic {
            increment(transactions);
        }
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

/// Returns the [`WriteReply`] in `response`. Any other type of response causes an error instead of a panic, because the
/// response may come from another node.
pub(crate) fn into_reply(response: OperationResponse) -> Result<WriteReply, Error> {
    match response {
        OperationResponse::Reply(reply) => Ok(reply),
        OperationResponse::Body(_) | OperationResponse::Transaction(_) => {
            Err(Error::new(FailureKind::Unknown, "unexpected response type from leader"))
        }
    }
}

/// Extracts the body from the response to a read or a backup.
pub(crate) fn into_body(response: OperationResponse) -> Result<ResponseBody, Error> {
    match response {
        OperationResponse::Body(body) => Ok(body),
        OperationResponse::Reply(_) | OperationResponse::Transaction(_) => {
            Err(Error::new(FailureKind::Failed, "unexpected response type from leader"))
        }
    }
}

/// Returns whether any statement is recognizable as a write because of its first keyword or because it has a row count
/// condition. In the common case, this avoids preparing the statements to classify them.
fn is_obvious_write(statements: &[Statement]) -> bool {
    const WRITE_KEYWORDS: [&str; 7] = ["INSERT", "REPLACE", "UPDATE", "DELETE", "CREATE", "DROP", "ALTER"];
    let is_write = |statement: &Statement| {
        statement.condition.is_some() || sql_syntax::begins_with(&statement.sql, &WRITE_KEYWORDS)
    };
    statements.iter().any(is_write)
}

fn make_read_request(caller: &Caller, sql: &SqlRequest) -> ReadRequest {
    let read = sql.read.unwrap_or_default();
    ReadRequest {
        level: read.level(),
        freshness: (read.freshness_us > 0).then(|| Duration::from_micros(read.freshness_us)),
        freshness_strict: read.freshness_strict,
        min_index: read.min_index,
        timeout: match read.wait_us {
            0 => caller.timeout,
            wait_us => Duration::from_micros(wait_us),
        },
    }
}

/// Returns the deadline for a read that starts now, or `None` if the request has no `db_timeout`.
fn query_deadline(sql: &SqlRequest) -> Option<Instant> {
    match sql.db_timeout_us {
        0 => None,
        us => Instant::now().checked_add(Duration::from_micros(us)),
    }
}

/// The error message for a blocked PRAGMA.
const BLOCKED_PRAGMA_MESSAGE: &str = "disallowed pragma";

/// PRAGMAs that clients may read but not set.
const READ_ONLY_PRAGMAS: [&str; 4] = ["journal_mode", "wal_autocheckpoint", "synchronous", "query_only"];

/// Name prefix of the PRAGMAs that clients may not use at all.
const FORBIDDEN_PRAGMA_PREFIX: &str = "wal_checkpoint";

/// Rejects a request if any of its SQL strings begins with a disallowed PRAGMA.
///
/// This checks only the first statement of each string, ignoring any comments and semicolons before it. SQLite's
/// authorizer rejects the same PRAGMAs in later statements when they are prepared.
pub fn check_pragmas(statements: &[Statement]) -> Result<(), Error> {
    if statements.iter().any(|statement| is_blocked_pragma(&statement.sql)) {
        return Err(Error::new(FailureKind::Rejected, BLOCKED_PRAGMA_MESSAGE));
    }
    Ok(())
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

/// Rejects a request if one of its SQL strings begins with a disallowed PRAGMA. Also rejects a request for access to
/// the internal tables of `quorlite run`, unless the caller has [`Permission::Run`].
pub(crate) fn check_request(caller: &Caller, sql: &SqlRequest) -> Result<(), Error> {
    check_pragmas(&sql.statements)?;
    match sql.application_tables {
        true => authorize(caller, Permission::Run),
        false => Ok(()),
    }
}

fn is_blocked_pragma(sql: &str) -> bool {
    sql_syntax::Pragma::parse(sql).is_some_and(|pragma| {
        pragma.name.starts_with(FORBIDDEN_PRAGMA_PREFIX)
            || pragma.value.is_some() && READ_ONLY_PRAGMAS.contains(&pragma.name.as_str())
    })
}
