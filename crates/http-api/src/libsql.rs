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
mod observed_index;
mod plan;
mod rejection;
mod results;
pub mod socket;
mod statement;
mod stored_sql;
mod stream;
mod surrogates;
mod transport;
pub mod watch;

use futures_util::stream::{iter, unfold};
use futures_util::{Stream, StreamExt};
use hyper::StatusCode;
use memory::{OutputBuffer, Share};
use service::read::Spool;
use service::session::AttemptError;
use service::{Permission, ResponseBody, Service};
use tokio::sync::mpsc;

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::{Always, Open};
use crate::endpoint::{ApiRoute, GET, POST, json_route, plain_route};
use crate::libsql::message::{BatchStep, CursorBody, HranaProtocolError, PipelineBody, StreamRequest};
use crate::libsql::observed_index::ObservedIndex;
use crate::libsql::plan::{abandons_transaction, plan_request};
use crate::libsql::results::{CursorChunk, ResultWriter, RowEncoding};
use crate::libsql::stream::HranaStream;
use crate::libsql::transport::{JSON_CONTENT_TYPE, Keyed, ok_response, protocol_error_response, serve_request};
use crate::request::ApiRequest;
use crate::response::{ApiResponse, Payload};

pub use self::rejection::{has_other_namespace, namespace_response, reject_request, unavailable_response};

#[cfg(test)]
mod tests;

/// Converts a function with the arguments of a [`transport::BodyHandler`] to the handler of a route.
macro_rules! body_route {
    ($handler:path) => {
        Open(|request, backend| {
            Box::pin(serve_request(
                request,
                &backend.service,
                |request, service, body, keyed| Box::pin($handler(request, service, body, keyed)),
            ))
        })
    };
}

/// The libSQL endpoints.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/v2/pipeline", Exactly, POST, Permission::Query, body_route!(handle_pipeline)),
    json_route("/v3/pipeline", Exactly, POST, Permission::Query, body_route!(handle_pipeline)),
    json_route("/v3/cursor", Exactly, POST, Permission::Query, body_route!(handle_cursor)),
    json_route("/v1/execute", Exactly, POST, Permission::Query, body_route!(legacy::handle_execute)),
    json_route("/v1/batch", Exactly, POST, Permission::Query, body_route!(legacy::handle_batch)),
    plain_route("/version", Exactly, GET, Permission::Public, Always(|request| Box::pin(async { Ok(legacy::version_response(request)) }))),
    plain_route("/v2", Exactly, GET, Permission::Public, Always(|_| Box::pin(async { Ok(version_probe_response("2")) }))),
    plain_route("/v3", Exactly, GET, Permission::Public, Always(|_| Box::pin(async { Ok(version_probe_response("3")) }))),
    plain_route("/health", Exactly, GET, Permission::Public, Always(|_| Box::pin(async { Ok(ApiResponse::empty(StatusCode::OK)) }))),
];

/// The legacy `POST /` endpoint. Requests to `/` with other methods go to the web console.
pub const ROOT_ROUTES: &[ApiRoute] = &[json_route(
    "/",
    Exactly,
    POST,
    Permission::Query,
    body_route!(legacy::handle_statements),
)];

/// The content type of a cursor response, which has one JSON object per line.
const CURSOR_CONTENT_TYPE: &str = "text/plain";

/// The initial size in bytes of the buffer for a pipeline response, which is enough for a small result and a baton.
const PIPELINE_RESPONSE_CAPACITY: usize = 1024;

/// Returns whether `route_path` is the path of a libSQL endpoint.
pub fn has_route(route_path: &str) -> bool {
    ROUTES.iter().chain(ROOT_ROUTES).any(|route| route.path == route_path)
}

/// Responds to a client's probe for a protocol version.
fn version_probe_response(version: &str) -> ApiResponse {
    ApiResponse::text(
        StatusCode::OK,
        format!("this server supports Hrana over HTTP version {version}\n"),
    )
}

/// Returns the encoding that the `plain_rows` parameter selects.
fn requested_row_encoding(request: &ApiRequest) -> RowEncoding {
    if request.params.has_flag("plain_rows") {
        RowEncoding::Plain
    } else {
        RowEncoding::Standard
    }
}

/// Handles `/v2/pipeline` and `/v3/pipeline`: runs the requests on one stream, in order. A failed request does not stop
/// later requests.
async fn handle_pipeline(
    request: &ApiRequest,
    service: &Service,
    body: &[u8],
    keyed: Keyed,
) -> Result<ApiResponse, AttemptError> {
    let parsed = message::parse_message(body).and_then(|message: PipelineBody<'_>| {
        let stream = HranaStream::open(request, service, message.baton.as_deref())?;
        let requests = message.into_requests()?;
        let keyed = plan_request(keyed, &stream, body.len(), |planner| planner.add_requests(&requests));
        Ok((stream.with_key(keyed), requests))
    });
    let (mut stream, requests) = match parsed {
        Ok(parsed) => parsed,
        Err(protocol_error) => return Ok(protocol_error_response(&protocol_error)),
    };
    stream.encoding = requested_row_encoding(request);
    if request.uri.path().starts_with("/v3") {
        stream.use_version_3();
    }
    let mut out = OutputBuffer::new(Share::Results, PIPELINE_RESPONSE_CAPACITY);
    out.extend_from_slice(b"{\"results\":[");
    let ends_with_get_autocommit = requests.last() == Some(&StreamRequest::GetAutocommit);
    let close_index = requests.iter().position(|request| *request == StreamRequest::Close);
    stream.is_transaction_abandoned =
        close_index.is_some_and(|index| abandons_transaction(&stream, body.len(), &requests[..index]));
    for (index, request) in requests.into_iter().enumerate() {
        stream.is_closed_next = close_index == Some(index + 1);
        if index > 0 {
            out.push(b',');
        }
        let start = out.len();
        out.extend_from_slice(b"{\"type\":\"ok\",\"response\":");
        if let Err(error) = stream.handle_request(request, &mut out).await {
            out.truncate(start);
            out.extend_from_slice(b"{\"type\":\"error\",\"error\":");
            error.write(&mut out);
        }
        out.push(b'}');
    }
    if ends_with_get_autocommit {
        stream.record_autocommit_report();
    }
    stream.finish().await?;
    out.extend_from_slice(b"],\"baton\":");
    match stream.baton() {
        // Base64 needs no escaping.
        Some(baton) => {
            out.push(b'"');
            out.extend_from_slice(baton.as_bytes());
            out.push(b'"');
        }
        None => out.extend_from_slice(b"null"),
    }
    out.extend_from_slice(b",\"base_url\":null}");
    Ok(results_response(JSON_CONTENT_TYPE, out, &stream.index))
}

/// Handles `/v3/cursor`: runs a batch and responds with newline-delimited JSON, in which each row has its own line.
async fn handle_cursor(
    request: &ApiRequest,
    service: &Service,
    body: &[u8],
    keyed: Keyed,
) -> Result<ApiResponse, AttemptError> {
    let parsed = message::parse_message(body).and_then(|message: CursorBody<'_>| {
        let mut stream = HranaStream::open(request, service, message.baton.as_deref())?;
        let mut steps = message.into_steps()?;
        let expanded = stream.expand_stored_sql(steps.iter_mut().map(|step| &mut step.statement.text));
        expanded.map_err(|error| HranaProtocolError(error.message))?;
        Ok((stream, steps))
    });
    let (stream, steps) = match parsed {
        Ok(parsed) => parsed,
        Err(error) => return Ok(protocol_error_response(&error)),
    };
    if stream.is_unchanged_by(&steps) {
        return stream_cursor_response(request, service, stream.into_state(), keyed, steps).await;
    }
    let keyed = plan_request(keyed, &stream, body.len(), |planner| planner.add_batch(&steps));
    let mut stream = stream.with_key(keyed);
    stream.use_version_3();
    let (spool, mut rest) = run_spooled_batch(request, service, &mut stream, steps).await;
    stream.finish().await?;
    let mut lines = cursor_first_line(&stream);
    rest.extend_from_slice(CURSOR_LAST_LINE);
    if spool.is_empty() {
        lines.extend_from_slice(&rest);
        return Ok(results_response(CURSOR_CONTENT_TYPE, lines, &stream.index));
    }
    let chunks = iter([Ok(lines.take())]).chain(spool.into_stream());
    Ok(cursor_response(chunks.chain(iter([Ok(rest.take())])), &stream.index))
}

/// Runs a cursor's batch, and returns its lines: the full chunks, and the rest. They cannot be sent while the batch
/// runs, because the response begins with the baton, which the batch may change.
async fn run_spooled_batch(
    request: &ApiRequest,
    service: &Service,
    stream: &mut HranaStream<'_>,
    steps: Vec<BatchStep>,
) -> (Spool, OutputBuffer) {
    let (sender, mut chunks) = mpsc::channel(BUFFERED_CHUNKS_MAX);
    let mut results = ResultWriter::streaming(sender);
    results.encoding = requested_row_encoding(request);
    // Dropping the rest of `results` closes the channel.
    let run = async move {
        stream.run_batch(steps, &mut results).await;
        results.json
    };
    let mut spool = Spool::new(service.node());
    let collect = async {
        while let Some(Ok(chunk)) = chunks.recv().await {
            spool.push(chunk);
        }
    };
    let (rest, ()) = tokio::join!(run, collect);
    (spool, rest)
}

/// Builds the response to a pipeline or a cursor.
fn results_response(content_type: &'static str, body: impl Into<Payload>, index: &ObservedIndex) -> ApiResponse {
    ApiResponse {
        index: index.get(),
        ..ok_response(content_type, body)
    }
}

/// The last line of a cursor response.
const CURSOR_LAST_LINE: &[u8] = b"{\"type\":\"replication_index\",\"replication_index\":null}\n";

/// Returns the first line of a cursor response, which contains the baton (the encoded stream state) for the next
/// request.
fn cursor_first_line(stream: &HranaStream<'_>) -> OutputBuffer {
    let baton = stream.baton().unwrap_or_default();
    format!("{{\"baton\":\"{baton}\",\"base_url\":null}}\n")
        .as_bytes()
        .into()
}

/// Maximum number of response chunks buffered for the client. Reads wait while the buffer is full.
const BUFFERED_CHUNKS_MAX: usize = 2;

/// Streams a cursor response while its rows are being read. The baton (the encoded state of the Hrana stream) is sent
/// before any step has run, so `steps` must not change that state.
async fn stream_cursor_response(
    request: &ApiRequest,
    service: &Service,
    stream: stream::StreamState,
    keyed: Keyed,
    steps: Vec<BatchStep>,
) -> Result<ApiResponse, AttemptError> {
    let (sender, mut chunks) = mpsc::channel(BUFFERED_CHUNKS_MAX);
    let mut results = ResultWriter::streaming(sender.clone());
    results.encoding = requested_row_encoding(request);
    let service = service.clone();
    let caller = request.caller.clone();
    let consistency = request.params.session_consistency();
    let index = ObservedIndex::default();
    let stream_index = index.clone();
    let mut work = Box::pin(async move {
        let mut stream = HranaStream::resume(&service, &caller, stream, consistency).with_key(keyed);
        stream.index = stream_index;
        results.json = cursor_first_line(&stream);
        stream.run_batch(steps, &mut results).await;
        results.json.extend_from_slice(CURSOR_LAST_LINE);
        (stream.finish().await, results.json)
    });
    // If the batch finishes before the first chunk is full, send a complete body instead of streaming.
    let first = tokio::select! {
        biased;
        (finished, mut rest) = &mut work => {
            finished?;
            if chunks.is_empty() {
                return Ok(results_response(CURSOR_CONTENT_TYPE, rest, &index));
            }
            // The batch queued chunks and then finished, without waiting in between.
            let queued: Vec<_> = std::iter::from_fn(|| chunks.try_recv().ok()).collect();
            return Ok(cursor_response(iter(queued).chain(iter([Ok(rest.take())])), &index));
        }
        first = chunks.recv() => first,
    };
    tokio::spawn(async move {
        // The response has already started with status 200, so an error from `work` cannot change the status. The body
        // reports the error of each failed step.
        let (_, mut rest) = work.await;
        // Sending fails only if the client has disconnected, so the error can be ignored.
        sender.send(Ok(rest.take())).await.ok();
    });
    let rest = unfold(chunks, |mut chunks| async move { Some((chunks.recv().await?, chunks)) });
    Ok(cursor_response(iter(first).chain(rest), &index))
}

fn cursor_response(chunks: impl Stream<Item = CursorChunk> + Send + 'static, index: &ObservedIndex) -> ApiResponse {
    results_response(CURSOR_CONTENT_TYPE, ResponseBody::Stream(Box::pin(chunks)), index)
}
