//! Serves libSQL's protocol, Hrana, beside rqlite's API: its clients find here what they expect of their own server.
//!
//! ```text
//!  /v2/pipeline, /v3/pipeline, /v3/cursor ─┐
//!  socket: WebSocket ──────────────────────┼─► message ─► stream ─► service
//!  old: /, /v1/execute, /v1/batch ─────────┘                └─► results: JSON as the clients read it
//! ```
//!
//! `docs/connecting/connection-strings.md` says which clients are known to work, and what differs.

mod message;
mod old;
mod results;
pub mod socket;
mod statement;
mod stream;

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::{iter, unfold};
use hyper::{Method, StatusCode};
use service::{Body, Caller, HeldMemory, Permission};
use tokio::sync::mpsc;

use crate::ApiState;
use crate::libsql::message::{Cursor, Invalid, Pipeline, Step, StreamRequest};
use crate::libsql::results::{Form, Results, StatementError};
use crate::libsql::stream::Stream;
use crate::request::ApiRequest;
use crate::response::ApiResponse;
use crate::route::Match::Exactly;
use crate::route::{Route, json_route, plain_route};

#[cfg(test)]
mod tests;

/// The endpoints of this folder.
#[rustfmt::skip]
pub const ROUTES: &[Route] = &[
    json_route("/v2/pipeline", Exactly, POST, Permission::Query, |request| Box::pin(pipeline(request))),
    json_route("/v3/pipeline", Exactly, POST, Permission::Query, |request| Box::pin(pipeline(request))),
    json_route("/v3/cursor", Exactly, POST, Permission::Query, |request| Box::pin(cursor(request))),
    json_route("/v1/execute", Exactly, POST, Permission::Query, |request| Box::pin(old::execute(request))),
    json_route("/v1/batch", Exactly, POST, Permission::Query, |request| Box::pin(old::batch(request))),
    plain_route("/version", Exactly, GET, Permission::Public, |_| Box::pin(async { old::version() })),
    plain_route("/v2", Exactly, GET, Permission::Public, |_| Box::pin(async { is_spoken("2") })),
    plain_route("/v3", Exactly, GET, Permission::Public, |_| Box::pin(async { is_spoken("3") })),
    plain_route("/health", Exactly, GET, Permission::Public, |_| Box::pin(async { ApiResponse::empty(StatusCode::OK) })),
];

/// The endpoint on the path of the console, which only this method reaches.
pub const ROOT: &[Route] = &[json_route("/", Exactly, POST, Permission::Query, |request| {
    Box::pin(old::statements(request))
})];

const GET: &[Method] = &[Method::GET];
const POST: &[Method] = &[Method::POST];

/// The content type of JSON. `@libsql/client` compares it exactly before it reads an error.
const JSON: &str = "application/json";

/// The content type of a cursor's lines.
const LINES: &str = "text/plain";

/// Answers a client that asks for a version of the protocol.
fn is_spoken(version: &str) -> ApiResponse {
    ApiResponse::text(
        StatusCode::OK,
        format!("this server speaks version {version} of Hrana over HTTP\n"),
    )
}

/// Runs requests on a stream, one after another. A failed one does not stop the others.
async fn pipeline(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let read = message::parse(&body).and_then(|message: Pipeline<'_>| {
        let stream = Stream::open(request.service(), &request.caller, message.baton.as_deref())?;
        Ok((stream, message.requests()?))
    });
    let (mut stream, requests) = match read {
        Ok(read) => read,
        Err(invalid) => return refused(&invalid),
    };
    let mut out = b"{\"results\":[".to_vec();
    let (mut memory, mut room) = (HeldMemory::default(), Ok(()));
    for (place, request) in requests.into_iter().enumerate() {
        // Once one request is refused, all are: it may have been a BEGIN.
        room = room.and_then(|()| memory.try_set(out.len()));
        if place > 0 {
            out.push(b',');
        }
        let start = out.len();
        out.extend_from_slice(b"{\"type\":\"ok\",\"response\":");
        let answered = match &room {
            Err(message) if request != StreamRequest::Close => Err(StatementError::new("RESPONSE_TOO_LARGE", message)),
            _ => stream.answer(request, &mut out).await,
        };
        if let Err(error) = answered {
            out.truncate(start);
            out.extend_from_slice(b"{\"type\":\"error\",\"error\":");
            error.write(&mut out);
        }
        out.push(b'}');
    }
    let baton = stream.baton().map_or("null".to_owned(), |baton| format!("\"{baton}\""));
    out.extend_from_slice(format!("],\"baton\":{baton},\"base_url\":null}}").as_bytes());
    answered(JSON, out)
}

/// Runs a batch, and answers with a line for each row.
async fn cursor(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let read = message::parse(&body).and_then(|message: Cursor<'_>| {
        let stream = Stream::open(request.service(), &request.caller, message.baton.as_deref())?;
        Ok((stream, message.steps()?))
    });
    let (mut stream, steps) = match read {
        Ok(read) => read,
        Err(invalid) => return refused(&invalid),
    };
    if stream.is_kept_by(&steps) {
        let (state, caller) = (Arc::clone(&request.state), request.caller.clone());
        return stream_cursor(state, caller, stream.into_state(), steps).await;
    }
    let mut results = Results::new(Form::Cursor);
    stream.batch(steps, &mut results).await;
    let mut lines = first_line(&stream);
    lines.append(&mut results.json);
    lines.extend_from_slice(LAST_LINE);
    answered(LINES, lines)
}

/// The last line of a cursor.
const LAST_LINE: &[u8] = b"{\"type\":\"replication_index\",\"replication_index\":null}\n";

/// Returns the first line of a cursor, which has the baton for the next request.
fn first_line(stream: &Stream<'_>) -> Vec<u8> {
    let baton = stream.baton().unwrap_or_default();
    format!("{{\"baton\":\"{baton}\",\"base_url\":null}}\n").into_bytes()
}

/// Parts of an answer that wait for the client. While there are more, its reads wait.
const CHUNKS_MAX: usize = 2;

/// Answers a cursor whose batch does not change the stream: a long answer leaves while its rows are read.
async fn stream_cursor(state: Arc<ApiState>, caller: Caller, stream: stream::State, steps: Vec<Step>) -> ApiResponse {
    let (sender, mut chunks) = mpsc::channel(CHUNKS_MAX);
    let mut results = Results::in_chunks(sender.clone());
    let mut work = Box::pin(async move {
        let mut stream = Stream::resume(&state.service, &caller, stream);
        results.json = first_line(&stream);
        stream.batch(steps, &mut results).await;
        results.json.extend_from_slice(LAST_LINE);
        results.json
    });
    let first = tokio::select! {
        biased;
        whole = &mut work => return answered(LINES, whole),
        first = chunks.recv() => first,
    };
    tokio::spawn(async move {
        let rest = work.await;
        // The client may have gone.
        sender.send(Ok(rest.into())).await.ok();
    });
    let rest = unfold(chunks, |mut chunks| async move { Some((chunks.recv().await?, chunks)) });
    ApiResponse {
        payload: Body::Stream(Box::pin(iter(first).chain(rest))).into(),
        ..answered(LINES, Vec::new())
    }
}

fn answered(content_type: &'static str, body: Vec<u8>) -> ApiResponse {
    ApiResponse {
        content_type,
        payload: body.into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
}

/// Answers a request that breaks the protocol. Clients look for the text in different fields.
fn refused(invalid: &Invalid) -> ApiResponse {
    let text = invalid.to_string();
    let body = serde_json::json!({ "error": text, "message": text, "code": "HRANA_PROTO_ERROR" });
    ApiResponse {
        status: StatusCode::BAD_REQUEST,
        ..answered(JSON, body.to_string().into_bytes())
    }
}
