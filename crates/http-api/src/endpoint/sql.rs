//! The SQL endpoints: `/db/execute` for writes, `/db/query` for reads, `/db/request` for a mix of both, and `/db/sql`
//! for syntax checks.
//!
//! A handler parses the body into statements, passes them to a [`Session`], and encodes the results as JSON. The
//! request's headers determine the session's state, e.g. the interactive transaction that the statements run in.

use std::time::Instant;

use hyper::{Method, StatusCode};
use protocol::request::{RESULTS_EXCEED_MEMORY, ReplyOutcome, RequestFailure, RequestKind, Statement, WriteReply};
use service::read::run_cpu_bound;
use service::session::{AttemptError, PlannedEntries, Session, SessionState, SqlResponse};
use service::{Error, FailureKind, Permission, Service, SqlRequest, SyntaxCheck};

use crate::endpoint::PathMatch::Prefix;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::statements::{
    QUERY_PATH, RawStatements, count_results, invalid_body_response, parse_json_statements, parse_mixed_request,
    parse_read_request, parse_write_request,
};
use crate::endpoint::{
    ApiRoute, GET_POST, HandlerResult, POST, json_route, lone_pragmas, queued, transaction, with_served_by,
};
use crate::failure;
use crate::json::results::{ElementShape, JsonRowEncoder, ResponseStyle, ResponseTail, ResultsWriter};
use crate::json::writer::{JsonWriter, Pretty};
use crate::request::{ApiRequest, start_keyed_request, to_nonzero_micros};
use crate::response::{self, ApiResponse};

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/db/execute", Prefix, POST, Permission::Execute, Open(|request, backend| Box::pin(handle_execute(request, &backend.service)))),
    json_route(QUERY_PATH, Prefix, GET_POST, Permission::Query, Open(|request, backend| Box::pin(handle_query(request, &backend.service)))),
    json_route("/db/request", Prefix, POST, Permission::Request, Open(|request, backend| Box::pin(handle_mixed_request(request, &backend.service)))),
    json_route("/db/sql", Prefix, GET_POST, Permission::Query, Open(|request, backend| Box::pin(handle_syntax_check(request, &backend.service)))),
];

const KEY_IN_TRANSACTION_MESSAGE: &str = "an idempotency key has no effect inside a transaction; if you do not receive a response, roll back and retry \
     the transaction";

async fn handle_execute(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let state = transaction::parse_session(request)?;
    if request.params.has_flag("queue") && state == SessionState::default() {
        return Box::pin(queued::execute(request, Some(service.node()))).await;
    }
    let body = request.read_body().await?;
    let source = if request.is_plain_text() {
        RawStatements::Text(body)
    } else {
        RawStatements::Json(body)
    };
    let sql = parse_write_request(request, &source)?;
    run_in_session(request, service, state, RequestKind::Execute, sql).await
}

async fn handle_query(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let mut sql = parse_read_request(request).await?;
    sql.atomic = request.params.has_flag("transaction");
    // A query needs a key only because it may run in the open transaction of a session.
    if !transaction::has_session(request) {
        sql.key = None;
    }
    let state = transaction::parse_session(request)?;
    run_in_session(request, service, state, RequestKind::Query, sql).await
}

/// Runs a request's statements in the session whose state is `state`, and builds the response.
async fn run_in_session(
    request: &ApiRequest,
    service: &Service,
    state: SessionState,
    kind: RequestKind,
    mut sql: SqlRequest,
) -> HandlerResult {
    let is_in_transaction = state.transaction().is_some();
    let has_session = transaction::has_session(request);
    if is_in_transaction && sql.key.is_some() && !has_session {
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, KEY_IN_TRANSACTION_MESSAGE).into());
    }
    let mut keyed = start_keyed_request(request, service.node(), sql.key.take())?;
    if let Some(keyed) = &mut keyed {
        keyed.set_plan(PlannedEntries::for_whole_request(&state, &sql.statements));
    }
    let (mut warnings, mut implicit_transaction) = (Vec::new(), None);
    match kind {
        _ if is_in_transaction || has_session => {}
        RequestKind::Query => warnings = lone_pragmas::list_warnings(service.node(), &sql.statements),
        RequestKind::Execute | RequestKind::Request => {
            lone_pragmas::check_write(request, service.node(), &sql.statements)?;
            implicit_transaction = measure_implicit_transaction(request, &sql);
        }
    }
    let wants_visible_index =
        kind == RequestKind::Query && !is_in_transaction && request.params.has_flag("visible_index");
    if wants_visible_index {
        // Read the last visible log index in the same transaction as the client's statements, so that the index
        // describes the same database snapshot as their results.
        sql.statements.insert(0, Statement::visible_index_query());
        sql.atomic = true;
    }
    let style = request.params.style();
    let began = request.caller.started_at;
    let shape = match kind {
        RequestKind::Query => ElementShape::Query,
        RequestKind::Execute | RequestKind::Request => ElementShape::Mixed,
    };
    let make_encoder = || {
        let encoder = JsonRowEncoder::new(style, shape, began).with_warnings(warnings.clone());
        if wants_visible_index {
            encoder.with_visible_index()
        } else {
            encoder
        }
    };
    let mut session = Session::resume(service, &request.caller, state);
    session.keyed = keyed;
    session.consistency = request.params.session_consistency();
    let served = session.run(kind, sql, make_encoder).await;
    // In all other cases, the result of the only call of `run` already reports why the attempt failed.
    let response = match (session.finish_keyed_request().await, served) {
        (Err(AttemptError::Unavailable(error)), _) => ApiResponse {
            status: StatusCode::GATEWAY_TIMEOUT,
            ..error_response(request, &error)
        },
        (_, Ok(served)) => {
            let response = match served.response {
                SqlResponse::Reply(reply) => {
                    let effect = match session.state.transaction() {
                        Some(_) => WriteEffect::InOpenTransaction,
                        None => WriteEffect::Committed,
                    };
                    make_write_response(style, &reply, effect, began, implicit_transaction)
                }
                SqlResponse::Rows(rows) => ApiResponse {
                    index: rows.index,
                    ..ApiResponse::json(rows.body)
                },
            };
            with_served_by(request, response, served.served_by.as_deref())
        }
        (_, Err(error)) => error_response(request, &error),
    };
    if has_session {
        Ok(transaction::with_session_headers(response, &session.state))
    } else {
        Ok(response)
    }
}

/// Handles `/db/request`, which mixes reads and writes. As in rqlite, this endpoint parses even `text/plain` bodies as
/// JSON and ignores the `queue` parameter.
async fn handle_mixed_request(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let sql = parse_mixed_request(request).await?;
    let state = transaction::parse_session(request)?;
    run_in_session(request, service, state, RequestKind::Request, sql).await
}

/// What has become of the changes of a request that was executed.
#[derive(Clone, Copy)]
pub enum WriteEffect {
    /// The changes are durable.
    Committed,
    /// The changes belong to an interactive transaction that is still open.
    InOpenTransaction,
    /// The changes were rolled back, because the request was a dry run.
    DryRun,
}

impl WriteEffect {
    /// Corrects a `failure` that stands in for missing results, because it describes the request as committed.
    fn describe_missing_results(self, failure: &RequestFailure) -> RequestFailure {
        let mut failure = failure.clone();
        let has_failed_statement = failure.sqlite_code != 0;
        match self {
            Self::InOpenTransaction if !has_failed_statement => {
                failure.message = format!(
                    "the request was executed in the transaction, which is still open and not committed, but \
                     {RESULTS_EXCEED_MEMORY}; use a query to read the rows"
                );
            }
            Self::DryRun => {
                failure.message = format!("the dry run had no effect, and {RESULTS_EXCEED_MEMORY}; return fewer rows");
                failure::WRITE_DISCARDED_CODE.clone_into(&mut failure.code);
            }
            Self::Committed | Self::InOpenTransaction => {}
        }
        failure
    }
}

/// Returns the number of results of `sql` if it runs in a transaction that its client has not requested.
pub fn measure_implicit_transaction(request: &ApiRequest, sql: &SqlRequest) -> Option<usize> {
    let is_requested = request.params.has_flag("transaction") || request.params.has_flag("atomic");
    (sql.atomic && !is_requested).then(|| count_results(&sql.statements))
}

/// Builds the response to a write. `implicit_transaction` is the result of [`measure_implicit_transaction`].
pub fn make_write_response(
    style: ResponseStyle,
    reply: &WriteReply,
    effect: WriteEffect,
    began: Instant,
    implicit_transaction: Option<usize>,
) -> ApiResponse {
    if let Some(failure) = &reply.error {
        if reply.outcome() == ReplyOutcome::Summarized {
            return response::rejected_write_response(style, &effect.describe_missing_results(failure));
        }
        return response::rejected_write_response(style, failure);
    }
    let mut results = ResultsWriter::new(style, ElementShape::Mixed);
    let write = || match implicit_transaction {
        Some(count) => results.write_rolled_back_reply(reply, count),
        None => results.write_reply(reply),
    };
    if run_cpu_bound(service::reply_bytes(reply) as u64, write).is_err() {
        // The encoded results do not fit in memory. The write has already been executed, so respond without its results
        // instead of rejecting the request.
        return self::make_write_response(
            style,
            &reply.without_results(RESULTS_EXCEED_MEMORY),
            effect,
            began,
            None,
        );
    }
    let tail = ResponseTail {
        elapsed: began.elapsed(),
        index: reply.index,
        ..ResponseTail::default()
    };
    let mut response = ApiResponse::json(results.finish(&tail));
    response.index = reply.index;
    response
}

fn error_response(request: &ApiRequest, error: &Error) -> ApiResponse {
    if matches!(error.kind(), FailureKind::NoLeader | FailureKind::NoRedirect) {
        request.state.sql_metrics.leader_not_found.inc();
    }
    failure::sql_error(request, error)
}

/// The error message for SQL text that contains no statement. rqlite returns the same message.
const NO_STATEMENT_MESSAGE: &str = "EOF";

/// Reports whether each statement is valid SQL (`/db/sql`). The statements are prepared against the current database
/// but never executed. The `rewritten` field of a valid statement repeats the original text, because Quorlite does not
/// rewrite SQL.
async fn handle_syntax_check(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let sql = SqlRequest {
        statements: read_statements_to_check(request).await?,
        db_timeout_us: request.params.db_timeout().map_or(0, to_nonzero_micros),
        ..SqlRequest::default()
    };
    match service.check_syntax(&request.caller, sql).await {
        Ok((statements, syntaxes)) => Ok(syntax_check_response(request, &statements, &syntaxes)),
        Err(error) => Err(failure::sql_error(request, &error).into()),
    }
}

async fn read_statements_to_check(request: &mut ApiRequest) -> Result<Vec<Statement>, Box<ApiResponse>> {
    if request.method == Method::GET {
        return match request.params.text("q") {
            Some(text) => Ok(vec![Statement::new(text)]),
            None => Err(Box::new(ApiResponse::failure(
                StatusCode::BAD_REQUEST,
                "query not specified",
            ))),
        };
    }
    let body = request.read_body().await?;
    parse_json_statements(&body).map_err(|error| invalid_body_response(&error))
}

fn syntax_check_response(request: &ApiRequest, statements: &[Statement], syntaxes: &[SyntaxCheck]) -> ApiResponse {
    let style = request.params.style();
    let mut json = JsonWriter::new(Pretty::from(style.pretty));
    json.begin_object();
    json.key("results").begin_array();
    json.out.begin_attempt();
    for (statement, syntax) in statements.iter().zip(syntaxes) {
        json.begin_object();
        json.key("original").string(&statement.sql);
        match syntax {
            SyntaxCheck::Valid => {
                json.key("rewritten").string(&statement.sql);
            }
            SyntaxCheck::Empty => {
                json.key("error").string(NO_STATEMENT_MESSAGE);
            }
            SyntaxCheck::Invalid(error) => {
                json.key("error").string(error);
            }
        }
        json.end_object();
    }
    if let Err(denial) = json.out.end_attempt() {
        return denial.into();
    }
    json.end_array();
    if style.timings {
        json.key("time").seconds(request.caller.started_at.elapsed());
    }
    json.end_object();
    ApiResponse::json(json.out)
}

#[cfg(test)]
mod tests {
    mod data;
}
