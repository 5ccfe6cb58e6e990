//! Queued writes: `/db/execute?queue`.

use std::borrow::Cow;
use std::pin::pin;

use bytes::Bytes;
use hyper::StatusCode;
use memory::Share;
use protocol::request::{REPLY_NOT_KEPT, Statement};
use service::queue::{BODY_BYTES_MAX, QueueResult, QueuedWrite};
use service::{Error, FailureKind, OUTCOME_UNKNOWN};
use store::Node;

use crate::endpoint::statements::{count_results, invalid_body_response, parse_json_statements};
use crate::endpoint::{HandlerResult, lone_pragmas};
use crate::json::reader::ParseError;
use crate::json::results::ResponseTail;
use crate::next_step::NextStep;
use crate::request::{ApiRequest, parse_idempotency_key};
use crate::response::{self, ApiResponse};

#[cfg(test)]
mod tests;

/// The error message for a queued write with the `wait` parameter that times out before it is applied.
const WAIT_TIMEOUT_MESSAGE: &str = "queue wait timeout";

/// The error code for a request with the `wait` parameter if a write ahead of it in the queue was dropped.
const QUEUED_WRITE_DROPPED: &str = "queued_write_dropped";

/// The error message when the write queue is full.
const QUEUE_FULL_MESSAGE: &str = "too many queued writes; try again later";

const RESULTS_LOST_MESSAGE: &str = "the request was executed, but its results were not kept, and a statement may have failed; use a query \
     to check its effect";

const KEY_MESSAGE: &str = "a queued write cannot have an idempotency key; remove the key or the queue parameter";

/// Queues a write (`POST /db/execute?queue`). The response is sent before the write is applied, unless the client sets
/// `wait`. `node` is `None` while this node is starting.
pub async fn execute(request: &mut ApiRequest, node: Option<&Node>) -> HandlerResult {
    request.state.sql_metrics.queued_writes.inc();
    // A denial would come after the write has been acknowledged.
    if let Err(denied) = request.caller.identity.require_unrestricted_writes("queue writes") {
        return Err(ApiResponse::failure(StatusCode::UNAUTHORIZED, denied.to_string()).into());
    }
    let body = request.read_body().await?;
    if parse_idempotency_key(&request.headers, request.caller.identity.name(), || 0)?.is_some() {
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, KEY_MESSAGE).into());
    }
    if !request.params.has_flag("noleader") && node.and_then(Node::leader).is_none() {
        request.state.sql_metrics.leader_not_found.inc();
        return Err(response::retry_later(Error::from(FailureKind::NoLeader)).into());
    }
    // A queued write is acknowledged before it is proposed, so it must fit within the size limit of every voter that
    // could become the leader.
    let bytes_max = node.map_or(BODY_BYTES_MAX, |node| {
        node.proposal_queue().command_bytes_max().min(BODY_BYTES_MAX)
    });
    let too_long = || {
        let text = format!("queued write exceeds the limit of {bytes_max} bytes; split it into several requests");
        ApiResponse::failure(StatusCode::PAYLOAD_TOO_LARGE, text)
    };
    if body.len() > BODY_BYTES_MAX {
        return Err(too_long().into());
    }
    let statements = parse_queued_statements(request, &body)?;
    if let Some(node) = node {
        lone_pragmas::check_write(request, node, &statements)?;
    }
    // Measure the statements as the size check for log entries does. Otherwise a write could be acknowledged here, and
    // later be rejected as too large when its batch is proposed.
    let measure = |statement: &Statement| prost::Message::encoded_len(statement) + statement.overhead_bytes();
    let bytes = statements.iter().map(measure).sum::<usize>();
    if bytes > bytes_max {
        return Err(too_long().into());
    }
    let reservation = Share::QueuedWrites.reserve(bytes).map_err(ApiResponse::from)?;
    drop(body);
    let deadline = tokio::time::Instant::now() + request.params.timeout();
    let queue = &request.state.ingress.queue;
    if let Some(node) = node
        && !node.is_ready()
        && !request.params.has_flag("noleader")
    {
        // A node that is still catching up does not know whether writes are paused.
        node.wait_ready(request.params.timeout())
            .await
            .map_err(response::retry_later)?;
    }
    let admitted = match node {
        Some(node) if !statements.is_empty() => {
            Some(node.writer().write_pause().admit().map_err(response::retry_later)?)
        }
        Some(_) | None => None,
    };
    let statement_count = count_results(&statements);
    let is_atomic =
        request.params.has_flag("transaction") || request.params.has_flag("atomic") || spans_transaction(&statements);
    let push = queue.push(request.caller.identity.clone(), statements, is_atomic, reservation);
    let push = pin!(tokio::time::timeout_at(deadline, push));
    let pushed = request.watch_permission().guard(push).await;
    // From here on, a pause finds the write in the queue.
    drop(admitted);
    match pushed.map_err(response::revoked_response)? {
        Ok(Some(queued)) if request.params.has_flag("wait") => {
            let response = wait_for_queued_write(request, queued, statement_count, deadline).await;
            if let Some(node) = node {
                node.reader().wait_for_own_write(response.index).await;
            }
            Ok(response)
        }
        Ok(Some(queued)) => {
            let mut response = queued_write_response(request, queued.sequence, None);
            response.is_volatile = true;
            Ok(response)
        }
        Ok(None) => Err(response::retry_later("this node is stopping; send the request to another node").into()),
        Err(_) => Err(response::retry_later(QUEUE_FULL_MESSAGE).into()),
    }
}

/// Returns whether a BEGIN may begin a transaction that a later SQL string commits, which only an atomic request allows.
fn spans_transaction(statements: &[Statement]) -> bool {
    statements
        .iter()
        .any(|statement| sql_syntax::begins_with(&statement.sql, &["BEGIN"]))
}

/// Parses the statements of a queued write. With the `wait` parameter, the statement list may be empty; the request
/// then just waits until all earlier queued writes have been applied.
fn parse_queued_statements(request: &ApiRequest, body: &Bytes) -> Result<Vec<Statement>, Box<ApiResponse>> {
    let statements = match parse_json_statements(body) {
        Ok(statements) => statements,
        Err(ParseError::Empty) if request.params.has_flag("wait") => Vec::new(),
        Err(malformed) => return Err(invalid_body_response(&malformed)),
    };
    service::sql::check_pragmas(&statements)
        .and_then(|()| service::sql::check_no_row_conditions(&statements, "queued writes share a transaction"))
        .map_err(|error| Box::new(unqueued_write_response(request, error.to_string(), None)))?;
    Ok(statements)
}

async fn wait_for_queued_write(
    request: &ApiRequest,
    queued: QueuedWrite,
    statement_count: usize,
    deadline: tokio::time::Instant,
) -> ApiResponse {
    match tokio::time::timeout_at(deadline, queued.done).await {
        Ok(Ok(QueueResult::Applied(index))) => {
            let mut response = queued_write_response(request, queued.sequence, None);
            response.index = index;
            response
        }
        Ok(Ok(QueueResult::StatementsFailed {
            index,
            errors,
            is_rolled_back,
        })) => {
            let mut tail = make_tail(request, queued.sequence);
            if let Some((position, error)) = errors.first_key_value() {
                let executed_count = if is_rolled_back {
                    0
                } else {
                    statement_count - errors.len()
                };
                tail.sqlite_code = error.code;
                tail.error = Some(match executed_count {
                    0 => error.message.clone(),
                    _ => format!(
                        "{error}; this is the error of statement {}, and {executed_count} of the {statement_count} statements have succeeded",
                        position + 1
                    ),
                });
            }
            ApiResponse {
                index,
                ..response::failed_with_status(StatusCode::OK, request.params.style(), &tail)
            }
        }
        Ok(Ok(QueueResult::EarlierWriteDropped { sequence, index })) => {
            // Omit the reason, because the dropped write may belong to another user.
            let message = format!(
                "queued write {sequence} was ahead of this request and was dropped; see the node's log for the reason; \
                 do not resend the statements of this request, which were executed"
            );
            let failed = (message, QUEUED_WRITE_DROPPED.to_owned());
            let mut response = queued_write_response(request, queued.sequence, Some(failed));
            response.index = index;
            response
        }
        Ok(Ok(QueueResult::ResultsLost(index))) => {
            let failed = (RESULTS_LOST_MESSAGE.to_owned(), REPLY_NOT_KEPT.to_owned());
            ApiResponse {
                index,
                ..queued_write_response(request, queued.sequence, Some(failed))
            }
        }
        Ok(Ok(QueueResult::Failed { message, code })) => {
            queued_write_response(request, queued.sequence, Some((message, code)))
        }
        // The task that flushes the queue dropped this write without a result, which happens when the process is
        // exiting.
        Ok(Err(_)) => unqueued_write_response(request, "node is stopping".to_owned(), Some(OUTCOME_UNKNOWN)),
        Err(_) => ApiResponse {
            next_step: NextStep::Unknown,
            ..ApiResponse::failure(StatusCode::REQUEST_TIMEOUT, WAIT_TIMEOUT_MESSAGE)
        },
    }
}

/// Builds the response to a queued write that has failed without a sequence number.
fn unqueued_write_response(request: &ApiRequest, error: String, code: Option<&'static str>) -> ApiResponse {
    let tail = ResponseTail {
        error: Some(error),
        code: code.map(Cow::Borrowed),
        ..ResponseTail::default()
    };
    response::without_results(request.params.style(), &tail)
}

fn queued_write_response(request: &ApiRequest, sequence: u64, failed: Option<(String, String)>) -> ApiResponse {
    let (error, code) = failed.unzip();
    let tail = ResponseTail {
        error,
        code: code.filter(|code| !code.is_empty()).map(Cow::Owned),
        ..make_tail(request, sequence)
    };
    response::without_results(request.params.style(), &tail)
}

fn make_tail(request: &ApiRequest, sequence: u64) -> ResponseTail {
    ResponseTail {
        elapsed: request.caller.started_at.elapsed(),
        sequence,
        ..ResponseTail::default()
    }
}
