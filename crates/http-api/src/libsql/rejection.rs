//! Rejects libSQL requests as a whole, without running any of their statements.

use hyper::header::HeaderName;
use hyper::{HeaderMap, StatusCode};
use service::{Error, FailureKind};

use crate::libsql::message::{CursorBody, HranaProtocolError, PipelineBody, StreamRequest, parse_message};
use crate::libsql::stream::StreamState;
use crate::libsql::transport::{error_response, protocol_error_response};
use crate::response::ApiResponse;

/// The header with which a client selects one of the databases of libSQL's server.
static NAMESPACE_HEADER: HeaderName = HeaderName::from_static("x-namespace");

/// Returns whether a request is meant for another database. It must not run against the cluster's only database.
pub fn has_other_namespace(headers: &HeaderMap) -> bool {
    headers.get_all(&NAMESPACE_HEADER).iter().any(|name| name != "default")
}

/// Returns the response for a request that [is meant for another database](has_other_namespace).
pub fn namespace_response() -> ApiResponse {
    let message = "namespaces other than \"default\" are not supported; use a separate cluster for each database, and \
                   remove the x-namespace header";
    protocol_error_response(&HranaProtocolError(message.to_owned()))
}

/// Returns the response for a request that was not executed because of a temporary `error`.
pub fn unavailable_response(error: Error) -> ApiResponse {
    error_response(StatusCode::SERVICE_UNAVAILABLE, &error.into())
}

/// Like [`unavailable_response`], but reports an unknown outcome if the request with the given `body` would end the
/// transaction of its stream.
pub fn reject_request(body: &[u8], cause: Error) -> ApiResponse {
    let error = match parse_continuation(body) {
        Some((stream, requests)) => reject_on_stream(stream, requests, cause),
        None => cause,
    };
    match error.kind() {
        FailureKind::Unknown => error_response(StatusCode::GATEWAY_TIMEOUT, &error.into()),
        _ => unavailable_response(error),
    }
}

/// Returns the stream that a pipeline or a cursor continues, and its requests. Returns `None` for any other body.
fn parse_continuation(body: &[u8]) -> Option<(StreamState, Vec<StreamRequest>)> {
    let pipeline: PipelineBody<'_> = parse_message(body).ok()?;
    let stream = StreamState::from_baton(pipeline.baton.as_deref()?)?;
    let mut requests = pipeline.into_requests().ok()?;
    if let Ok(steps) = parse_message(body).and_then(CursorBody::into_steps) {
        requests.push(StreamRequest::Batch(steps));
    }
    Some((stream, requests))
}

fn reject_on_stream(mut stream: StreamState, mut requests: Vec<StreamRequest>, cause: Error) -> Error {
    // Any stored SQL counts as executed, so that each text is examined once, however many statements refer to it.
    let mut scripts: Vec<&str> = stream.stored_sql.by_id().values().map(String::as_str).collect();
    for request in &mut requests {
        match request {
            StreamRequest::StoreSql(_, text) => scripts.push(text),
            other => scripts.extend(other.sql_sources().into_iter().map(|source| source.inline_text())),
        }
    }
    stream.session.reject_request(&scripts, cause)
}
