//! `POST /db/watch`, the form of a live query on which the drivers build `watch()`.
//!
//! ```text
//!  /db/watch?after=5e1f09a2c4b7d803-812   {"stmt":{"sql":"SELECT name FROM flag WHERE team = ?","args":[…]}}
//!  {"index":815,"cluster_id":"5e1f09a2c4b7d803","columns":["name"],"types":["text"],"rows":[["sale"]]}
//! ```
//!
//! Unlike `/db/subscribe`, it binds and encodes values as the libSQL protocol does, and every message is a whole result
//! in the query's order. A driver therefore merges no differences, and converts values as for any other query.
//! `docs/internals/retries.md` specifies how a driver reconnects.

use std::pin::pin;
use std::time::Duration;

use hyper::StatusCode;
use service::changes::EventId;
use service::{FailureKind, Permission, Service, SqlRequest, WriteOutcome};

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::changes::{admit_stream, make_streaming_response};
use crate::endpoint::{ApiRoute, HandlerResult, POST, json_route};
use crate::failure;
use crate::json::changes::CellFormat;
use crate::libsql::message::{ExecuteBody, parse_message};
use crate::libsql::stream::validate_statement;
use crate::libsql::surrogates::replace_unpaired_surrogates;
use crate::live::Subscription;
use crate::request::ApiRequest;
use crate::response::{ApiResponse, retry_later};

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/db/watch", Exactly, POST, Permission::Query, Open(|request, backend| Box::pin(handle_watch(request, &backend.service)))),
];

/// A driver leaves a node after it has missed three heartbeats, so it needs no health checks while it waits.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);

async fn handle_watch(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let reject = |message: String| ApiResponse::failure(StatusCode::BAD_REQUEST, message);
    let body = request.read_libsql_body().await?;
    let statement = parse_message(&replace_unpaired_surrogates(&body)).and_then(ExecuteBody::into_statement);
    let statement = validate_statement(statement.map_err(|error| reject(error.to_string()))?);
    let read = SqlRequest {
        statements: vec![statement.map_err(|error| reject(error.message))?.statement],
        read: Some(request.params.session_consistency()),
        ..SqlRequest::default()
    };
    let node = service.node();
    if let Some(text) = request.params.text("after") {
        let after = EventId::parse(&text);
        let after =
            after.ok_or_else(|| reject("the after parameter must have the form CLUSTER_ID-INDEX".to_owned()))?;
        // A restore or a recovery creates a new cluster ID, whose indexes are not comparable with the earlier indexes.
        let is_same_cluster = after.cluster.is_none_or(|id| id == node.membership().cluster_id());
        if is_same_cluster && node.status().applied.index < after.index {
            return Err(retry_later("this node is behind the previous result; connect to another node").into());
        }
    }
    let condition = admit_stream(request, service)?;
    let subscribing = pin!(Subscription::subscribe(
        service,
        &request.state.live_queries,
        &request.caller,
        read,
        "",
        CellFormat::Plain,
    ));
    let subscribed = request.watch_permission().guard(subscribing).await.flatten();
    let subscription = subscribed.map_err(|error| match error.kind() {
        _ if error.outcome() != WriteOutcome::Rejected => retry_later(error),
        FailureKind::Rejected | FailureKind::TooLarge => reject(error.to_string()),
        _ => failure::operation_error(request, "", &error),
    })?;
    Ok(make_streaming_response(
        request,
        node,
        condition,
        subscription,
        HEARTBEAT_INTERVAL,
    ))
}
