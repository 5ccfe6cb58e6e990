//! Executes SQL requests on this node, after `crate::route` has decided that they run here.

use std::mem;
use std::sync::Arc;
use std::time::{Duration, Instant};

use auth::{AccessControl, AccessDenied, Permission};
use metrics::{Histogram, Registry};
use protocol::request::{RequestKind, Statement, WriteReply};
use sql_syntax::Setting;
use sqlite::QueryOptions;
use store::Node;
use store::error::DiscardedWrite;
use store::node::ReadRequest;
use store::node::proposal_queue::WriteOptions;

use crate::body::ReadResults;
use crate::caller::Caller;
use crate::error::{Error, RouteError};
use crate::message::{ReadConsistency, SqlRequest};
use crate::read;
use crate::read::query::{ConfirmedRead, ExecutionPath, classify_execution_path, now};
use crate::read::{Reads, ResultEncoder};
use crate::revocation::PermissionWatch;

/// How often a write whose permission was revoked is canceled again, because it could not be canceled yet.
const CANCEL_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The longest that a user with a table restriction can occupy the writer, which all users share.
const RESTRICTED_WRITE_TIME_MAX: Duration = Duration::from_secs(5);

/// Proposes writes to the local store, runs reads on its database, and measures both.
pub(crate) struct SqlExecutor {
    node: Node,
    reads: Arc<Reads>,
    access: Arc<AccessControl>,
    durations: RequestDurations,
}

impl SqlExecutor {
    pub fn new(node: Node, reads: Arc<Reads>, access: Arc<AccessControl>) -> Self {
        let durations = RequestDurations::register(node.metrics());
        Self {
            node,
            reads,
            access,
            durations,
        }
    }

    /// Proposes a write and waits until it is applied. The statements and the idempotency key are moved out of `sql`.
    /// On failure, they are moved back, so that the request can be forwarded to another node.
    pub async fn run_write(
        &self,
        caller: &Caller,
        sql: &mut SqlRequest,
        kind: RequestKind,
    ) -> Result<WriteReply, RouteError> {
        let mut execution_time_max = sql.execution_time_max(&self.node);
        if caller.identity.write_grants().is_some() {
            check_restricted_session(sql).map_err(Error::from)?;
            execution_time_max = execution_time_max.min(RESTRICTED_WRITE_TIME_MAX);
        }
        let watch = PermissionWatch::new(&self.access, caller, Permission::Execute);
        let options = WriteOptions {
            query_id: watch.is_active().then(|| self.node.proposal_queue().next_query_id()),
            execution_time_max,
            busy_timeout_ms: sql.busy_timeout_ms,
            client_id: sql.client_id,
            client: caller.client,
            ignores_pause: false,
        };
        let write = sql.take_write(&self.node, kind);
        let mut writing = self
            .node
            .writer()
            .write_with_options(write, caller.to_author(), options, caller.timeout);
        let ((result, submitted), revocation) = match watch.guard(&mut writing).await {
            Ok(completion) => (completion, None),
            Err(error) => (
                Box::pin(self.cancel_write(options.query_id, writing)).await,
                Some(error),
            ),
        };
        match result {
            Ok(reply) => {
                let statements = || submitted.into_write().statements;
                let query_log = &self.reads.query_log;
                query_log.record_results(&self.node, statements, &reply.outcomes, caller.client);
                Ok(reply)
            }
            Err(error) => {
                let write = submitted.into_write();
                sql.statements = write.statements;
                sql.key = write.key;
                match (error, revocation) {
                    (store::Error::Discarded(DiscardedWrite::Canceled), Some(revocation)) => Err(revocation.into()),
                    (error, _) => Err(error.into()),
                }
            }
        }
    }

    /// Cancels the write `query_id` unless it has been proposed, and waits for its outcome in either case.
    async fn cancel_write<T>(&self, query_id: Option<u64>, mut writing: impl Future<Output = T> + Unpin) -> T {
        loop {
            // The write is not listed while it passes from the write lock to the proposal queue.
            if let Some(id) = query_id {
                self.node.proposal_queue().cancel_write(id);
            }
            if let Ok(completion) = tokio::time::timeout(CANCEL_RETRY_INTERVAL, &mut writing).await {
                return completion;
            }
        }
    }

    /// Waits until this node satisfies the requested consistency level, and then runs the reads locally.
    pub async fn run_read<E: ResultEncoder>(
        &self,
        caller: &Caller,
        sql: &mut SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<ReadResults, RouteError> {
        let confirmed = self
            .node
            .reader()
            .confirm_read(make_read_request(caller, sql.read.unwrap_or_default()))
            .await?;
        let mut session = sql.session.unwrap_or_default();
        let bit = Setting::ForeignKeys.bit();
        if session.setting(bit).is_none() {
            session.set(bit, self.node.transactions().enforces_foreign_keys());
        }
        let query = ConfirmedRead {
            options: QueryOptions {
                first_only: false,
                transaction: sql.atomic,
                deadline: query_deadline(sql),
                tables: caller.identity.tables().cloned(),
                is_internal: sql.skips_statistics,
                session,
            },
            statements: mem::take(&mut sql.statements),
            index: confirmed.index,
            caller,
        };
        let body = read::run(&self.reads, &self.node, query, encoder).await?;
        // The read has opened its snapshot by now.
        let index = self.node.visible_index_max();
        Ok(ReadResults { body, index })
    }

    /// Determines whether a request can run on read connections or must go through the log.
    pub async fn choose_execution_path(&self, caller: &Caller, sql: &mut SqlRequest) -> Result<ExecutionPath, Error> {
        if is_obvious_write(&sql.statements) {
            return Ok(ExecutionPath::Log);
        }
        if self.node.reader().pool().are_all_short(&sql.statements) {
            return Ok(ExecutionPath::Readers);
        }
        // Classifying prepares each statement, which needs a read connection and may block.
        let deadline = query_deadline(sql);
        let statements = mem::take(&mut sql.statements);
        let inspecting = read::inspect(
            &self.reads,
            &self.node,
            caller,
            statements,
            deadline,
            classify_execution_path,
        );
        let (statements, execution_path) = Box::pin(inspecting).await?;
        sql.statements = statements;
        Ok(execution_path)
    }

    /// Records the latency of a request that has ended on this node with `result`, and returns `result`.
    pub fn record_latency<T>(
        &self,
        kind: RequestKind,
        caller: &Caller,
        result: Result<T, RouteError>,
    ) -> Result<T, RouteError> {
        if matches!(result, Ok(_) | Err(RouteError::Failed(_))) {
            self.durations.select(kind).observe(caller.started_at.elapsed());
        }
        result
    }
}

/// The latency of the SQL requests that ran on this node, by kind.
struct RequestDurations {
    execute: Histogram,
    query: Histogram,
    request: Histogram,
}

impl RequestDurations {
    fn register(registry: &Registry) -> Self {
        let durations = registry.histogram_family(
            "quorlite_request_duration_seconds",
            "Time in seconds until the response starts, for requests executed on this node.",
        );
        Self {
            execute: durations.with_labels(&[("operation", "execute")]),
            query: durations.with_labels(&[("operation", "query")]),
            request: durations.with_labels(&[("operation", "request")]),
        }
    }

    fn select(&self, kind: RequestKind) -> &Histogram {
        match kind {
            RequestKind::Execute => &self.execute,
            RequestKind::Query => &self.query,
            RequestKind::Request => &self.request,
        }
    }
}

/// Fails if the session has changed a setting with which a write could evade the schema's constraints or triggers.
fn check_restricted_session(sql: &SqlRequest) -> Result<(), AccessDenied> {
    let session = sql.session.unwrap_or_default();
    let is_harmless = |setting: Setting| {
        let is_stricter_if_on = matches!(setting, Setting::ForeignKeys | Setting::QueryOnly);
        match session.setting(setting.bit()) {
            None => true,
            Some(true) => is_stricter_if_on,
            Some(false) => setting != Setting::ForeignKeys,
        }
    };
    if Setting::ALL.into_iter().all(is_harmless) {
        Ok(())
    } else {
        Err(AccessDenied::Restricted("write after changing a PRAGMA"))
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

pub(crate) fn make_read_request(caller: &Caller, read: ReadConsistency) -> ReadRequest {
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
pub(crate) fn query_deadline(sql: &SqlRequest) -> Option<Instant> {
    match sql.db_timeout_us {
        0 => None,
        us => now().checked_add(Duration::from_micros(us)),
    }
}
