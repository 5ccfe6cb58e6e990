//! Responds to requests that need the store while the node is still starting; see [`crate::Phase`].
//!
//! Most requests are rejected with status 503 and `store not open`, so that the client tries again. The exceptions:
//!
//! * `/status` and `/readyz` report what is known so far.
//! * A queued write with `noleader` is accepted, and is applied once the node has a leader.
//! * Some endpoints report the error in the form that their clients expect.

use hyper::{Method, StatusCode};
use service::session::SessionState;
use service::{Error, FailureKind};

use crate::endpoint::{HandlerResult, READYZ_PATH, changes, cluster, sql, status, transaction};
use crate::request::{ApiRequest, ChunkReader};
use crate::response::{self, ApiResponse};
use crate::{failure, libsql};

#[cfg(test)]
mod tests;

/// Handles a request for the route `route_path`.
pub async fn handle(request: &mut ApiRequest, route_path: &str) -> HandlerResult {
    match route_path {
        "/status" => status::handle_status(request, None).await,
        READYZ_PATH => cluster::handle_readyz(request, None).await,
        "/db/execute" if is_queued_write(request) => sql::execute_queued(request, None).await,
        _ => reject(request, route_path).await,
    }
}

fn is_queued_write(request: &ApiRequest) -> bool {
    let is_stateless = transaction::parse_session(request).is_ok_and(|state| state == SessionState::default());
    request.params.has_flag("queue") && is_stateless
}

/// Rejects a request for the route `route_path`.
pub async fn reject(request: &mut ApiRequest, route_path: &str) -> HandlerResult {
    // Most clients read the response only after they have sent the whole body.
    ChunkReader::new(request.body.take()).drain().await;
    let error = Error::from(FailureKind::NotOpen);
    let unavailable = |prefix| ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, format!("{prefix}: {error}"));
    let response = match route_path {
        // These messages match rqlite's.
        "/nodes" => unavailable("store nodes"),
        "/leader" if request.method == Method::POST => unavailable("stepdown"),
        "/leader" => response::retry_later(Error::from(FailureKind::NoLeader)),
        "/db/changes" | "/db/subscribe" if changes::accepts_event_stream(request) => changes::make_reconnect_response(),
        // An earlier request may have committed the transaction, so the response must not suggest otherwise.
        "/db/transaction/commit" | "/db/transaction/rollback" => {
            let text =
                format!("the outcome of this COMMIT is not known yet ({error}); retry the COMMIT to learn its outcome");
            failure::sql_error(request, &Error::new(FailureKind::Unknown, text))
        }
        _ if libsql::has_route(route_path) => libsql::unavailable_response(error),
        _ => response::retry_later(error),
    };
    Err(response.into())
}

/// Rejects a WebSocket upgrade.
pub fn reject_upgrade() -> ApiResponse {
    libsql::unavailable_response(FailureKind::NotOpen.into())
}
