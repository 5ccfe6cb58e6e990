//! Responds to requests that need the store while the node is still starting; see [`crate::Phase`].
//!
//! Most requests are rejected with status 503 and `store not open`, so that the client tries again. The exceptions:
//!
//! * `/status` and `/readyz` report what is known so far.
//! * A queued write with `noleader` is accepted, and is applied once the node has a leader.
//! * COMMIT and ROLLBACK report an unknown outcome, because an earlier COMMIT may have succeeded (invariant D9).
//! * Some endpoints report the error in the form that their clients expect.

use hyper::{Method, StatusCode};
use service::session::SessionState;
use service::{Error, FailureKind, SqlRequest};

use crate::endpoint::{HandlerResult, READYZ_PATH, changes, queued, readiness, statements, status, transaction};
use crate::request::{ApiRequest, ChunkReader};
use crate::response::{self, ApiResponse};
use crate::{failure, libsql};

#[cfg(test)]
mod tests;

/// Handles a request for the route `route_path`.
pub async fn handle(request: &mut ApiRequest, route_path: &str) -> HandlerResult {
    match route_path {
        "/status" => status::handle_status(request, None).await,
        READYZ_PATH => readiness::handle_readyz(request, None).await,
        "/db/execute" if is_queued_write(request) => queued::execute(request, None).await,
        "/db/execute" | "/db/query" if is_in_session(request) => {
            let sql = statements::parse_read_request(request).await?;
            reject_in_session(request, &sql)
        }
        "/db/request" if is_in_session(request) => {
            let sql = statements::parse_mixed_request(request).await?;
            reject_in_session(request, &sql)
        }
        _ => reject(request, route_path).await,
    }
}

fn is_queued_write(request: &ApiRequest) -> bool {
    request.params.has_flag("queue") && !is_in_session(request)
}

/// Returns whether `request` names a session or a transaction.
fn is_in_session(request: &ApiRequest) -> bool {
    !transaction::parse_session(request).is_ok_and(|state| state == SessionState::default())
}

/// Rejects the statements of a session. The response depends on whether they begin or end a transaction.
fn reject_in_session(request: &ApiRequest, sql: &SqlRequest) -> HandlerResult {
    let scripts: Vec<&str> = sql.statements.iter().map(|statement| statement.sql.as_str()).collect();
    let mut state = transaction::parse_session(request)?;
    let error = state.reject_request(&scripts, FailureKind::NotOpen.into());
    let mut response = failure::sql_error(request, &error);
    if error.kind() == FailureKind::Unknown {
        // This status makes clients send the statement to another node.
        response.status = StatusCode::GATEWAY_TIMEOUT;
    }
    if transaction::has_session(request) {
        Ok(transaction::with_session_headers(response, &state))
    } else {
        Ok(response)
    }
}

/// Rejects a request for the route `route_path`.
pub async fn reject(request: &mut ApiRequest, route_path: &str) -> HandlerResult {
    let error = Error::from(FailureKind::NotOpen);
    if libsql::has_route(route_path) {
        return Ok(libsql::reject_request(&request.read_libsql_body().await?, error));
    }
    // Most clients read the response only after they have sent the whole body.
    ChunkReader::new(request).drain().await;
    let response = match route_path {
        // These messages match rqlite's.
        "/nodes" => ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, format!("store nodes: {error}")),
        "/leader" if request.method == Method::GET => failure::membership_error(request, &FailureKind::NoLeader.into()),
        "/leader" | "/remove" | "/promote" | "/demote" => failure::membership_error(request, &error),
        "/db/changes" | "/db/subscribe" if changes::accepts_event_stream(request) => changes::make_reconnect_response(),
        // An earlier request may have committed the transaction, so the response must not suggest otherwise.
        "/db/transaction/commit" | "/db/transaction/rollback" => {
            failure::sql_error(request, &Error::unknown_commit(&error))
        }
        _ => response::retry_later(error),
    };
    Err(response.into())
}

/// Rejects a WebSocket upgrade.
pub fn reject_upgrade() -> ApiResponse {
    libsql::unavailable_response(FailureKind::NotOpen.into())
}
