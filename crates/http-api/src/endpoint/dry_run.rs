//! The `dry_run` parameter, which returns the results of a write without changing the database.
//!
//! The router sends every request with this parameter here, so an endpoint that does not support dry runs cannot
//! ignore the parameter and make a real change.

use std::pin::pin;

use hyper::StatusCode;
use protocol::request::RequestKind;
use service::session::SessionState;
use service::{Service, dry_run};

use crate::endpoint::sql::{WriteEffect, make_write_response, measure_implicit_transaction};
use crate::endpoint::statements::{RawStatements, parse_write_request};
use crate::endpoint::{HandlerResult, lone_pragmas, transaction};
use crate::failure;
use crate::request::{ApiRequest, Params};
use crate::response::ApiResponse;

/// Returns whether the query string requests a dry run.
pub fn is_requested(params: &Params) -> bool {
    params.has_flag("dry_run")
}

/// Builds the response to a request that does not support dry runs.
pub fn unsupported_response() -> ApiResponse {
    let text = "dry_run is supported only by /db/execute and /db/request, and cannot be used with the queue parameter or \
         in a transaction or session; the request was not executed";
    ApiResponse::failure(StatusCode::BAD_REQUEST, text)
}

/// Handles an authorized request for a dry run. `route_path` is the path of the route that matched the request.
pub async fn handle(request: &mut ApiRequest, service: &Service, route_path: &str) -> HandlerResult {
    let kind = match route_path {
        "/db/execute" => RequestKind::Execute,
        "/db/request" => RequestKind::Request,
        _ => return Err(unsupported_response().into()),
    };
    let is_stateless = transaction::parse_session(request).is_ok_and(|state| state == SessionState::default());
    if request.params.has_flag("queue") || !is_stateless {
        return Err(unsupported_response().into());
    }
    let body = request.read_body().await?;
    let source = if kind == RequestKind::Execute && request.is_plain_text() {
        RawStatements::Text(body)
    } else {
        RawStatements::Json(body)
    };
    let sql = parse_write_request(request, &source)?;
    lone_pragmas::check_write(request, service.node(), &sql.statements)?;
    let implicit_transaction = measure_implicit_transaction(request, &sql);
    let running = pin!(dry_run(service.node(), &request.caller, kind, sql));
    match request.watch_permission().guard(running).await.flatten() {
        Ok(reply) => Ok(make_write_response(
            request.params.style(),
            &reply,
            WriteEffect::DryRun,
            request.caller.started_at,
            implicit_transaction,
        )),
        Err(error) => Err(failure::sql_error(request, &error).into()),
    }
}
