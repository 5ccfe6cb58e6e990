//! Serves Hrana, the libSQL wire protocol, alongside the rqlite-compatible API, so that unmodified libSQL clients can
//! connect.
//!
//! ```text
//!  /v2/pipeline, /v3/pipeline, /v3/cursor ────┐
//!  socket: WebSocket ─────────────────────────┼─► message ─► stream ─► service
//!  legacy: /, /v1/execute, /v1/batch ─────────┘                └─► results: Hrana's JSON format
//! ```
//!
//! `docs/connecting/connection-strings.md` lists the tested clients and the differences from libSQL.

mod legacy;
mod message;
mod results;
pub mod socket;
mod statement;
mod stream;

use std::sync::Arc;

use bytes::Bytes;
use command::request::KeyOrigin;
use futures_util::StreamExt;
use futures_util::stream::{iter, unfold};
use hyper::{Method, StatusCode};
use service::session::KeyedRequest;
use service::{Caller, Error, MemoryReservation, Permission, ResponseBody, WriteOutcome};
use tokio::sync::mpsc;
use xxhash_rust::xxh3::xxh3_64;

use crate::ApiState;
use crate::libsql::message::{BatchStep, CursorBody, HranaProtocolError, PipelineBody, StreamRequest};
use crate::libsql::results::{HranaError, ResultFormat, ResultWriter};
use crate::libsql::stream::HranaStream;
use crate::request::{ApiRequest, parse_idempotency_key, start_keyed_request};
use crate::response::ApiResponse;
use crate::route::PathMatch::Exactly;
use crate::route::{ApiRoute, json_route, plain_route};

#[cfg(test)]
mod tests;

/// The libSQL endpoints.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/v2/pipeline", Exactly, POST, Permission::Query, |request| Box::pin(handle_pipeline(request))),
    json_route("/v3/pipeline", Exactly, POST, Permission::Query, |request| Box::pin(handle_pipeline(request))),
    json_route("/v3/cursor", Exactly, POST, Permission::Query, |request| Box::pin(handle_cursor(request))),
    json_route("/v1/execute", Exactly, POST, Permission::Query, |request| Box::pin(legacy::handle_execute(request))),
    json_route("/v1/batch", Exactly, POST, Permission::Query, |request| Box::pin(legacy::handle_batch(request))),
    plain_route("/version", Exactly, GET, Permission::Public, |_| Box::pin(async { legacy::version_response() })),
    plain_route("/v2", Exactly, GET, Permission::Public, |_| Box::pin(async { version_probe_response("2") })),
    plain_route("/v3", Exactly, GET, Permission::Public, |_| Box::pin(async { version_probe_response("3") })),
    plain_route("/health", Exactly, GET, Permission::Public, |_| Box::pin(async { ApiResponse::empty(StatusCode::OK) })),
];

/// The legacy `POST /` endpoint. Requests to `/` with other methods go to the web console.
pub const ROOT_ROUTES: &[ApiRoute] = &[json_route("/", Exactly, POST, Permission::Query, |request| {
    Box::pin(legacy::handle_statements(request))
})];

const GET: &[Method] = &[Method::GET];
const POST: &[Method] = &[Method::POST];

/// The JSON content type. `@libsql/client` parses an error response only if it has exactly this content type.
const JSON_CONTENT_TYPE: &str = "application/json";

/// The content type of a cursor response, which has one JSON object per line.
const CURSOR_CONTENT_TYPE: &str = "text/plain";

/// Responds to a client's probe for a protocol version.
fn version_probe_response(version: &str) -> ApiResponse {
    ApiResponse::text(
        StatusCode::OK,
        format!("this server supports Hrana over HTTP version {version}\n"),
    )
}

/// Reads the body of a request, and starts an attempt of the request if it has an idempotency key.
async fn read_keyed_body(request: &mut ApiRequest) -> Result<(Bytes, Option<Box<KeyedRequest>>), Box<ApiResponse>> {
    let body = request.read_body().await.map_err(Box::new)?;
    let key = parse_idempotency_key(&request.headers, || xxh3_64(&body))?;
    let keyed = match key.and_then(|key| key.origin) {
        Some(KeyOrigin::Client(key)) => Some(start_keyed_request(&request.headers, key)),
        _ => None,
    };
    Ok((body, keyed))
}

/// Handles `/v2/pipeline` and `/v3/pipeline`: runs the requests on one stream, in order. A failed request does not stop
/// later requests.
async fn handle_pipeline(request: &mut ApiRequest) -> ApiResponse {
    let (body, keyed) = match read_keyed_body(request).await {
        Ok(read) => read,
        Err(response) => return *response,
    };
    let parsed = message::parse_message(&body).and_then(|message: PipelineBody<'_>| {
        let stream = HranaStream::open(request.service(), &request.caller, message.baton.as_deref())?;
        Ok((stream.with_key(keyed), message.into_requests()?))
    });
    let (mut stream, requests) = match parsed {
        Ok(parsed) => parsed,
        Err(protocol_error) => return protocol_error_response(&protocol_error),
    };
    let mut out = b"{\"results\":[".to_vec();
    let (mut memory, mut reserved) = (MemoryReservation::default(), Ok(()));
    for (index, request) in requests.into_iter().enumerate() {
        // Once a memory reservation fails, reject all later requests too. The rejected request may have been a BEGIN,
        // and the statements that follow a BEGIN must not run outside their transaction.
        reserved = reserved.and_then(|()| memory.try_set(out.len()));
        if index > 0 {
            out.push(b',');
        }
        let start = out.len();
        out.extend_from_slice(b"{\"type\":\"ok\",\"response\":");
        let result = match &reserved {
            Err(message) if request != StreamRequest::Close => Err(HranaError::new("RESPONSE_TOO_LARGE", message)),
            _ => stream.handle_request(request, &mut out).await,
        };
        if let Err(error) = result {
            out.truncate(start);
            out.extend_from_slice(b"{\"type\":\"error\",\"error\":");
            error.write(&mut out);
        }
        out.push(b'}');
    }
    if let Err(error) = stream.finish().await {
        return stopped_response(error);
    }
    let baton = stream.baton().map_or("null".to_owned(), |baton| format!("\"{baton}\""));
    out.extend_from_slice(format!("],\"baton\":{baton},\"base_url\":null}}").as_bytes());
    ok_response(JSON_CONTENT_TYPE, out)
}

/// Handles `/v3/cursor`: runs a batch and responds with newline-delimited JSON, in which each row has its own line.
async fn handle_cursor(request: &mut ApiRequest) -> ApiResponse {
    let (body, keyed) = match read_keyed_body(request).await {
        Ok(read) => read,
        Err(response) => return *response,
    };
    let parsed = message::parse_message(&body).and_then(|message: CursorBody<'_>| {
        let stream = HranaStream::open(request.service(), &request.caller, message.baton.as_deref())?;
        Ok((stream, message.into_steps()?))
    });
    let (stream, steps) = match parsed {
        Ok(parsed) => parsed,
        Err(error) => return protocol_error_response(&error),
    };
    if stream.is_unchanged_by(&steps) {
        let (state, caller) = (Arc::clone(&request.state), request.caller.clone());
        return stream_cursor_response(state, caller, stream.into_state(), keyed, steps).await;
    }
    let mut stream = stream.with_key(keyed);
    let mut results = ResultWriter::new(ResultFormat::Cursor);
    stream.run_batch(steps, &mut results).await;
    if let Err(error) = stream.finish().await {
        return stopped_response(error);
    }
    let mut lines = cursor_first_line(&stream);
    lines.append(&mut results.json);
    lines.extend_from_slice(CURSOR_LAST_LINE);
    ok_response(CURSOR_CONTENT_TYPE, lines)
}

/// The last line of a cursor response.
const CURSOR_LAST_LINE: &[u8] = b"{\"type\":\"replication_index\",\"replication_index\":null}\n";

/// Returns the first line of a cursor response, which contains the baton (the encoded stream state) for the next
/// request.
fn cursor_first_line(stream: &HranaStream<'_>) -> Vec<u8> {
    let baton = stream.baton().unwrap_or_default();
    format!("{{\"baton\":\"{baton}\",\"base_url\":null}}\n").into_bytes()
}

/// Maximum number of response chunks buffered for the client. Reads wait while the buffer is full.
const BUFFERED_CHUNKS_MAX: usize = 2;

/// Streams a cursor response while its rows are being read. The baton (the encoded state of the Hrana stream) is sent
/// before any step has run, so `steps` must not change that state.
async fn stream_cursor_response(
    state: Arc<ApiState>,
    caller: Caller,
    stream: stream::StreamState,
    keyed: Option<Box<KeyedRequest>>,
    steps: Vec<BatchStep>,
) -> ApiResponse {
    let (sender, mut chunks) = mpsc::channel(BUFFERED_CHUNKS_MAX);
    let mut results = ResultWriter::streaming(sender.clone());
    let mut work = Box::pin(async move {
        let mut stream = HranaStream::resume(&state.service, &caller, stream).with_key(keyed);
        results.json = cursor_first_line(&stream);
        stream.run_batch(steps, &mut results).await;
        results.json.extend_from_slice(CURSOR_LAST_LINE);
        (stream.finish().await, results.json)
    });
    // If the batch finishes before the first chunk is full, send a complete body instead of streaming.
    let first = tokio::select! {
        biased;
        (finished, body) = &mut work => {
            return finished.map_or_else(stopped_response, |()| ok_response(CURSOR_CONTENT_TYPE, body));
        }
        first = chunks.recv() => first,
    };
    tokio::spawn(async move {
        // It is too late to change the status. Each failed step has its error in the body.
        let (_, rest) = work.await;
        // Sending fails only if the client has disconnected, so the error can be ignored.
        sender.send(Ok(rest.into())).await.ok();
    });
    let rest = unfold(chunks, |mut chunks| async move { Some((chunks.recv().await?, chunks)) });
    ApiResponse {
        payload: ResponseBody::Stream(Box::pin(iter(first).chain(rest))).into(),
        ..ok_response(CURSOR_CONTENT_TYPE, Vec::new())
    }
}

fn ok_response(content_type: &'static str, body: Vec<u8>) -> ApiResponse {
    ApiResponse {
        content_type,
        payload: body.into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
}

/// Returns the response for a protocol violation.
fn protocol_error_response(error: &HranaProtocolError) -> ApiResponse {
    error_response(
        StatusCode::BAD_REQUEST,
        &HranaError::new("HRANA_PROTO_ERROR", error.to_string()),
    )
}

/// Returns the response for a request with an idempotency key that stopped before its end. Statuses 502 and 503 mean
/// that resending the request continues it, and 503 also means that this attempt had no effect.
fn stopped_response(error: Error) -> ApiResponse {
    match error.outcome() {
        WriteOutcome::NotAppended => error_response(StatusCode::SERVICE_UNAVAILABLE, &error.into()),
        WriteOutcome::Unknown => error_response(StatusCode::BAD_GATEWAY, &error.into()),
        WriteOutcome::Rejected => error_response(StatusCode::UNPROCESSABLE_ENTITY, &error.into()),
    }
}

/// Returns the response for a request that failed as a whole. The message appears in both `error` and `message`,
/// because different clients read different fields.
fn error_response(status: StatusCode, error: &HranaError) -> ApiResponse {
    let body = serde_json::json!({ "error": error.message, "message": error.message, "code": error.code });
    ApiResponse {
        status,
        ..ok_response(JSON_CONTENT_TYPE, body.to_string().into_bytes())
    }
}
