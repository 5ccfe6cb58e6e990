//! Flushes the write queue in batches, with one proposal per batch.
//!
//! ```text
//!  next batch ─► attempt ─┬─ applied ──────────────────────────────────► notify waiters
//!                   ▲     ├─ not appended: wait, use a new key ──┐
//!                   └─────┼─ unknown: wait, keep the same key ───┘
//!                         ├─ rejected: give up ────────────────────────► notify waiters
//!                         └─ timeout, out of resources or crash ───────► retry each request separately
//! ```
//!
//! Invariants:
//!
//! * A batch that may have been applied keeps its idempotency key, so it is applied at most once (invariant D9).
//! * All requests in a batch have the same caller identity, so the leader can check their permissions.
//! * A batch is retried only after a temporary failure. A permanent failure drops the batch, so that it does not block
//!   later batches.

use std::collections::BTreeMap;
use std::mem;
use std::sync::{Arc, Weak};
use std::time::Duration;

use auth::CallerIdentity;
use common::Backoff;
use protocol::error::SQLITE_CORRUPT;
use protocol::request::{IdempotencyKey, ReplyOutcome, SessionContext, Statement, WriteReply};
use store::error::WriteOutcome;
use store::problems::{Finding, ProblemKind, Watchdog};
use store::supervisor::stop_on_panic;
use tokio::time::Instant;
use tracing::{debug, error, warn};

use crate::caller::{Caller, OnRevocation};
use crate::error::{Error, FailureKind, NOT_APPENDED, OUTCOME_UNKNOWN};
use crate::message::SqlRequest;
use crate::outcome::Outcome;
use crate::queue::{Batch, BatchReceiver, BatchedRequest, QueueResult};
use crate::route::EarlierAttempts;
use crate::service::{Service, ServiceInner};
use crate::sql::Execute;

#[cfg(test)]
mod tests;

/// Timeout for one attempt to send a batch.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);

/// Delay between attempts to send a batch.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Maximum delay before a discarded request is retried.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(15);

/// Number of retries after a request has run out of memory or disk space, or has read a corrupt page, on the leader.
/// The delay starts at [`RETRY_DELAY`] and doubles, so the request is dropped only if it keeps failing for 25 seconds.
const RESOURCE_RETRIES_MAX: u32 = 8;

/// Number of retries after a request has exceeded its timeout or the memory limit for one write. The request itself is
/// almost always the cause, and each retry delays all other writes.
const LIMIT_RETRIES_MAX: u32 = 1;

/// Starts the task that flushes `batches` through `service`. The task ends when the write queue has been dropped, and
/// does not keep the service alive while it is idle.
pub fn spawn(service: &Service, batches: BatchReceiver) {
    let problems = service.node().monitor().problems();
    let watchdog = problems.add_watchdog(ProblemKind::QueuedWritesStalled, "submitting a batch of queued writes");
    tokio::spawn(stop_on_panic(
        "queued writes",
        run(Arc::downgrade(&service.0), batches, watchdog),
    ));
}

async fn run(service: Weak<ServiceInner>, mut batches: BatchReceiver, watchdog: Watchdog) {
    while let Some(batch) = batches.receive().await
        && let Some(service) = service.upgrade().map(Service)
    {
        watchdog.start();
        flush_batch(&service, batch).await;
        watchdog.clear();
    }
}

/// Who has queued a batch, when, and how.
struct BatchOrigin {
    identity: CallerIdentity,
    queued_at: Instant,
    is_atomic: bool,
}

/// Proposes a batch, and sends the result to the clients that are waiting for it.
async fn flush_batch(service: &Service, batch: Batch) {
    let queue = service.queue();
    queue.flushed_statements.inc_by(batch.statements.len() as u64);
    let count = batch.requests.len();
    let origin = BatchOrigin {
        identity: batch.identity,
        queued_at: batch.queued_at.unwrap_or_else(Instant::now),
        is_atomic: batch.is_atomic || queue.options.transaction,
    };
    match propose_batch(service, batch.statements, &origin).await {
        // The leader has discarded the whole batch, possibly because of a single request. Propose each request
        // separately, so that only the requests that fail again are dropped.
        Err(discarded) if count > 1 => {
            let mut statements = discarded.statements.into_iter();
            for request in batch.requests {
                let own = statements.by_ref().take(request.statement_count).collect();
                let attempt = propose_batch(service, own, &origin).await;
                let result = retry_while_discarded(service, attempt, &origin).await;
                record_batch_result(service, &result, std::slice::from_ref(&request));
                queue.finish(request, 0, &result);
            }
        }
        attempt => {
            let result = retry_while_discarded(service, attempt, &origin).await;
            record_batch_result(service, &result, &batch.requests);
            let mut position = 0;
            for request in batch.requests {
                let end = position + request.statement_count;
                queue.finish(request, mem::replace(&mut position, end), &result);
            }
        }
    }
}

/// Statements that the leader has discarded instead of proposing them. No attempt has taken effect.
struct DiscardedStatements {
    error: Error,
    statements: Vec<Statement>,
}

/// Returns the result of `attempt`. If the leader discarded that attempt, first retries its statements, which belong to
/// a single request.
///
/// Retrying matters because the request has already been acknowledged, and the cause may be temporary, e.g. a backup
/// that has filled the leader's disk. The number of retries is limited, because a request that can never succeed would
/// block the queue.
async fn retry_while_discarded(
    service: &Service,
    mut attempt: Result<QueueResult, DiscardedStatements>,
    origin: &BatchOrigin,
) -> QueueResult {
    let mut resource_retries = 0;
    let mut limit_retries = 0;
    let mut backoff = Backoff::new(RETRY_DELAY, RETRY_DELAY_MAX);
    loop {
        let DiscardedStatements { error, statements } = match attempt {
            Ok(result) => return result,
            Err(discarded) => discarded,
        };
        // A leader with a corrupt page hands over to an intact voter.
        let is_temporary = error.kind() == FailureKind::WriteOutOfResources || error.sqlite_code == SQLITE_CORRUPT;
        let retries = match error.kind() {
            _ if is_temporary && resource_retries < RESOURCE_RETRIES_MAX => &mut resource_retries,
            FailureKind::WriteTimeout | FailureKind::WriteExceedsMemoryLimit if limit_retries < LIMIT_RETRIES_MAX => {
                &mut limit_retries
            }
            // Give up: the request was canceled, is too large, has already crashed two server processes, or has no
            // retries left.
            _ => return to_failed_result(&error),
        };
        record_retry(service, &error);
        tokio::time::sleep(backoff.next_delay()).await;
        *retries += 1;
        attempt = propose_batch(service, statements, origin).await;
    }
}

/// Counts the result of one proposal, and logs a failure.
fn record_batch_result(service: &Service, result: &QueueResult, requests: &[BatchedRequest]) {
    service.queue().count_batch(result);
    let QueueResult::Failed { message, code } = result else {
        return;
    };
    let first_sequence = requests.first().map(|request| request.sequence);
    error!(%message, %code, first_sequence, requests = requests.len(), "dropping queued writes after a permanent failure");
    // The message is not included, because it may quote SQL.
    let description = if code.is_empty() {
        "writes that had been acknowledged were rolled back".to_owned()
    } else {
        format!("writes that had been acknowledged failed with the code {code}")
    };
    let finding = Finding::new(ProblemKind::QueuedWritesDropped, description);
    service.node().monitor().problems().report_incident(finding);
}

/// Proposes a batch, retrying until it is applied or fails permanently.
///
/// # Errors
///
/// Returns the statements if the leader has discarded them.
async fn propose_batch(
    service: &Service,
    statements: Vec<Statement>,
    origin: &BatchOrigin,
) -> Result<QueueResult, DiscardedStatements> {
    if statements.is_empty() {
        return Ok(QueueResult::Applied(0));
    }
    let caller = Caller {
        identity: origin.identity.clone(),
        // Use Tokio's clock, because a forwarded request states its age, and the simulator must be deterministic.
        started_at: Instant::now().into_std(),
        on_revocation: OnRevocation::CompleteQueued {
            waited_s: u16::try_from(origin.queued_at.elapsed().as_secs()).unwrap_or(u16::MAX),
        },
        ..Caller::internal(ATTEMPT_TIMEOUT)
    };
    let sql = SqlRequest {
        statements,
        atomic: origin.is_atomic,
        session: Some(SessionContext::for_single_request()),
        client_id: caller.client_id(),
        ..SqlRequest::default()
    };
    let mut execute = Execute(sql);
    let mut earlier = EarlierAttempts::default();
    loop {
        // The store rejects idempotency keys that are too old, so each attempt normally gets a new key. If an earlier
        // attempt may have taken effect, however, the key must stay the same, so that the batch is not applied twice.
        if earlier.lost().is_none() {
            // Only one batch is pending at a time, so no other key can overtake this key.
            execute.0.key = Some(service.0.queue_keys.next_key(service.node()).0);
        }
        let error = match service.run(&caller, &mut execute).await {
            Ok(served) => return Ok(reply_to_batch_result(served.response, origin)),
            Err(error) => error,
        };
        if error.is_discarded_write() || error.kind() == FailureKind::TooLarge {
            let Execute(sql) = &mut execute;
            // The statements may be proposed again with a new key, so an earlier attempt must never take effect.
            if let Some(key) = sql.key.take()
                && earlier.lost().is_some()
                && let Some(result) = resolve_batch(service, &caller, key, origin).await
            {
                return Ok(result);
            }
            let statements = mem::take(&mut sql.statements);
            return Err(DiscardedStatements { error, statements });
        }
        if error.outcome() == WriteOutcome::Rejected {
            return Ok(to_failed_result(&earlier.final_error(error)));
        }
        record_retry(service, &error);
        earlier.record(error);
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Returns the result of the batch with `key`, or `None` if the batch had no effect and never will.
async fn resolve_batch(
    service: &Service,
    caller: &Caller,
    key: IdempotencyKey,
    origin: &BatchOrigin,
) -> Option<QueueResult> {
    loop {
        match service.resolve_write(caller, key.clone()).await {
            Ok(Outcome::Executed(reply)) => return Some(reply_to_batch_result(reply, origin)),
            Ok(Outcome::NoEffect) => return None,
            Err(error) if error.outcome() != WriteOutcome::Rejected => record_retry(service, &error),
            Ok(Outcome::Undeterminable(_)) | Err(_) => {
                let text = "the leader can no longer determine whether the write was applied or discarded";
                return Some(to_failed_result(&Error::new(FailureKind::Unknown, text)));
            }
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Counts and logs a failed attempt to propose a batch that will be retried.
fn record_retry(service: &Service, error: &Error) {
    service.queue().retries.inc();
    if error.outcome() == WriteOutcome::Unknown {
        warn!(%error, "outcome of queued writes is unknown; retrying with the same idempotency key");
        return;
    }
    warn!(%error, "could not append queued writes to the Raft log; retrying");
}

fn to_failed_result(error: &Error) -> QueueResult {
    let code = match error.outcome() {
        WriteOutcome::Unknown => OUTCOME_UNKNOWN,
        WriteOutcome::NotAppended | WriteOutcome::Rejected => NOT_APPENDED,
    };
    QueueResult::Failed {
        message: error.to_string(),
        code: code.to_owned(),
    }
}

/// Converts a batch's reply to its overall result.
fn reply_to_batch_result(reply: WriteReply, origin: &BatchOrigin) -> QueueResult {
    // A batch is not sent again after an abort entry, so a used key means that the batch was executed.
    if matches!(reply.outcome(), ReplyOutcome::Summarized | ReplyOutcome::Evicted) {
        let summary = reply.error.and_then(|failure| failure.summary);
        return match summary {
            Some(summary) if summary.first_error.is_none() => QueueResult::Applied(reply.index),
            Some(_) | None => QueueResult::ResultsLost(reply.index),
        };
    }
    let Some(failure) = reply.error else {
        let results = reply.outcomes.iter().enumerate();
        let errors = BTreeMap::from_iter(results.filter_map(|(at, result)| Some((at, result.error()?.clone()))));
        if errors.is_empty() {
            return QueueResult::Applied(reply.index);
        }
        debug!(failed = errors.len(), index = reply.index, "queued statements failed");
        return QueueResult::StatementsFailed {
            index: reply.index,
            errors,
            is_rolled_back: origin.is_atomic,
        };
    };
    QueueResult::Failed {
        message: failure.message,
        code: failure.code,
    }
}
