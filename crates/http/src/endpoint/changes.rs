//! Streams row changes (`/db/changes`) and the results of live queries (`/db/subscribe`), as Server-Sent Events or as JSON
//! lines.
//!
//! A stream is written as fast as its client reads. What waits for a slow client is on the disk, and not in memory (D12).

use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use hyper::StatusCode;
use hyper::header::{ACCEPT, CACHE_CONTROL, HeaderMap, HeaderValue};
use service::changes::{ChangeReader, Kept};
use service::read::{INLINE_BYTES_MAX, run_long};
use service::{Body, Broken, Credentials, Error, FailureKind, HeldMemory, Identity, Permission};
use tokio::time::Instant;

use crate::ApiState;
use crate::endpoint::{GET, GET_POST, sql};
use crate::json::changes::{Feed, FeedMessage, View};
use crate::live::Subscription;
use crate::request::ApiRequest;
use crate::response::{self, ApiResponse};
use crate::route::Match::Exactly;
use crate::route::{Route, json_route};

/// The endpoints of this file.
#[rustfmt::skip]
pub const ROUTES: &[Route] = &[
    json_route("/db/changes", Exactly, GET, Permission::Query, |request| Box::pin(changes(request))),
    json_route("/db/subscribe", Exactly, GET_POST, Permission::Query, |request| Box::pin(subscribe(request))),
];

/// Interval at which a stream without messages shows that it is alive: proxies close silent connections after a minute, and
/// some after half of one.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);

/// Interval at which the permission of an open stream is checked again.
const PERMISSION_INTERVAL: Duration = Duration::from_secs(5);

/// Pause in which messages gather, so that a client is not woken for each of many writes.
const GATHER_TIME: Duration = Duration::from_millis(5);

/// Bytes from which messages are sent without waiting for more.
const CHUNK_BYTES: usize = 64 * 1024;

/// Bytes of changes after which a stream lets the next one read, even if none of them gave a message.
const TURN_BYTES: u64 = 1024 * 1024;

/// Milliseconds after which a browser connects again.
const RETRY_MS: u32 = 1000;

const EVENTS: &str = "text/event-stream";
const LINES: &str = "application/jsonl";

/// Streams the changes after an entry, or from now on.
async fn changes(request: &mut ApiRequest) -> ApiResponse {
    let after = match request
        .header("last-event-id")
        .map(Cow::Borrowed)
        .or_else(|| request.params.text("from"))
    {
        None => None,
        Some(text) => match text.parse() {
            Ok(index) => Some(index),
            Err(_) => {
                let error = "from is the index of the last entry that you have, such as raft_index of a write";
                return ApiResponse::failure(StatusCode::BAD_REQUEST, error);
            }
        },
    };
    let reader = match request.service().changes(&request.caller, after).await {
        Ok(reader) => reader,
        Err(error) if is_for_browser(request, &error) => return come_again(),
        Err(error) => return response::operation(request, "", &error),
    };
    let tables = request.params.text("tables").unwrap_or_default();
    let tables = tables.split(',').map(|name| name.trim().to_owned());
    let mut source = ChangeSource {
        state: Arc::clone(&request.state),
        reader,
        tables: tables.filter(|name| !name.is_empty()).collect(),
        row_ids_only: request.params.text("values").is_some_and(|value| value == "false"),
        feed: Feed::new(View::all()),
    };
    source.restrict(&request.caller.identity);
    stream(request, source)
}

/// Streams the result of a query, and then what changes in it.
async fn subscribe(request: &mut ApiRequest) -> ApiResponse {
    let read = match sql::read_statements(request).await {
        Ok(read) => read,
        Err(response) => return *response,
    };
    let key = request.params.text("key").unwrap_or_default().into_owned();
    match Subscription::begin(&request.state, &request.caller, read, &key).await {
        Ok(subscription) => stream(request, subscription),
        Err(error) if is_for_browser(request, &error) => come_again(),
        Err(error) => response::sql(request, &error),
    }
}

/// Returns whether a browser's `EventSource` asks, and should do so again: the node is starting, say, or there is no leader.
fn is_for_browser(request: &ApiRequest, error: &Error) -> bool {
    use FailureKind::{Busy, NoLeader, NotOpen, NotReady};
    wants_events(request) && matches!(error.kind(), Busy | NoLeader | NotOpen | NotReady)
}

fn wants_events(request: &ApiRequest) -> bool {
    request.header(ACCEPT).is_some_and(|accepted| accepted.contains(EVENTS))
}

/// Answers with a stream that ends at once. After any other status than 200 a browser would not connect again.
fn come_again() -> ApiResponse {
    ApiResponse {
        content_type: EVENTS,
        payload: format!("retry: {RETRY_MS}\n\n").into_bytes().into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
}

/// A source of messages for one client.
pub(crate) trait Source: Send + 'static {
    /// Waits for the next messages. Nothing is lost if the future is dropped.
    ///
    /// # Errors
    ///
    /// The last message of the stream.
    fn next(&mut self) -> impl Future<Output = Result<Vec<FeedMessage>, String>> + Send;

    /// Returns the entry after which the client can go on; `None` if it has to begin anew.
    fn position(&self) -> Option<u64>;

    /// Shows only what `identity` may see, from now on.
    ///
    /// Returns false if the stream has to end for that.
    fn restrict(&mut self, identity: &Identity) -> bool;
}

struct ChangeSource {
    state: Arc<ApiState>,
    reader: ChangeReader,
    /// The tables that the client asks for; all if there are none.
    tables: Vec<String>,
    row_ids_only: bool,
    feed: Feed,
}

impl ChangeSource {
    /// Returns the messages for the next changes. Stops after the group with which `bytes_max` bytes of the files have been read.
    fn read(&mut self, bytes_max: u64) -> Result<Vec<FeedMessage>, String> {
        let mut messages = Vec::new();
        let (mut bytes, until) = (0, self.reader.bytes_read() + bytes_max);
        while bytes < CHUNK_BYTES && self.reader.bytes_read() < until {
            let mut memory = HeldMemory::default();
            let more = match self.reader.read_next(&self.feed.view, &mut memory) {
                Ok(Some(Kept::Group(group))) => self.feed.messages(&group),
                Ok(Some(Kept::Gap { from, to })) => vec![self.feed.gap(from, to)],
                Ok(None) => break,
                // The client gets the messages before the error first.
                Err(_) if !messages.is_empty() => break,
                Err(error) => return Err(format!("read row changes: {error}")),
            };
            bytes += more.iter().map(|message| message.json.len()).sum::<usize>();
            messages.extend(more);
        }
        Ok(messages)
    }
}

impl Source for ChangeSource {
    async fn next(&mut self) -> Result<Vec<FeedMessage>, String> {
        loop {
            let (backlog, state) = (self.reader.backlog_bytes(), Arc::clone(&self.state));
            let turn = match backlog > INLINE_BYTES_MAX {
                true => Some(state.feed_turn.lock().await),
                false => None,
            };
            let messages = run_long(backlog, || self.read(backlog.clamp(1, TURN_BYTES)))?;
            drop(turn);
            if !messages.is_empty() {
                return Ok(messages);
            }
            if backlog > INLINE_BYTES_MAX {
                tokio::task::yield_now().await;
                continue;
            }
            self.reader.wait().await;
            tokio::time::sleep(GATHER_TIME).await;
        }
    }

    fn position(&self) -> Option<u64> {
        Some(self.reader.position())
    }

    fn restrict(&mut self, identity: &Identity) -> bool {
        let (wanted, allowed) = (self.tables.clone(), identity.tables().cloned());
        let has = |names: &[String], table: &str| names.iter().any(|name| name.eq_ignore_ascii_case(table));
        self.feed.view = View {
            has_schema: allowed.is_none(),
            tables: Box::new(move |table| {
                (wanted.is_empty() || has(&wanted, table)) && allowed.as_ref().is_none_or(|allowed| has(allowed, table))
            }),
            row_ids_only: self.row_ids_only,
        };
        true
    }
}

/// Answers with the messages of `source`, until the client goes or the node stops.
fn stream(request: &ApiRequest, source: impl Source) -> ApiResponse {
    let is_events = wants_events(request);
    let open = OpenStream {
        state: Arc::clone(&request.state),
        credentials: request.caller.identity.credentials().cloned(),
        client: request.caller.client,
        checked: Instant::now(),
        is_events,
        has_begun: false,
        source,
    };
    let chunks = stream::unfold(Some(open), |open| async move {
        let mut open = open?;
        let (chunk, goes_on) = open.next_chunk().await?;
        let chunk: Result<Bytes, Broken> = Ok(service::held(chunk));
        Some((chunk, goes_on.then_some(open)))
    });
    let mut headers = HeaderMap::new();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    // nginx would collect the messages otherwise.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    ApiResponse {
        content_type: if is_events { EVENTS } else { LINES },
        payload: Body::Stream(Box::pin(chunks)).into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
    .with_headers(headers)
}

/// A stream that a client reads.
struct OpenStream<S> {
    state: Arc<ApiState>,
    credentials: Option<Credentials>,
    client: Option<SocketAddr>,
    /// When the permission was last checked.
    checked: Instant,
    is_events: bool,
    has_begun: bool,
    source: S,
}

impl<S: Source> OpenStream<S> {
    /// Returns the next bytes, and whether others follow; `None` when the node stops.
    async fn next_chunk(&mut self) -> Option<(Vec<u8>, bool)> {
        if !std::mem::replace(&mut self.has_begun, true) {
            // The head of the answer leaves with the first bytes.
            return Some((self.heartbeat(), true));
        }
        let mut stopping = self.state.stopping();
        let silent_until = Instant::now() + HEARTBEAT_INTERVAL;
        loop {
            if self.checked.elapsed() >= PERMISSION_INTERVAL
                && let Err(error) = self.check().await
            {
                return Some((self.failure(error), false));
            }
            let check_at = (self.checked + PERMISSION_INTERVAL).min(silent_until);
            tokio::select! {
                messages = self.source.next() => return Some(match messages.and_then(|messages| self.chunk(&messages)) {
                    Ok(chunk) => (chunk, true),
                    Err(error) => (self.failure(&error), false),
                }),
                () = tokio::time::sleep_until(check_at) => {}
                // A client connects again, to a node that goes on.
                _ = stopping.wait_for(|is_stopping| *is_stopping) => return None,
            }
            if Instant::now() >= silent_until {
                return Some((self.heartbeat(), true));
            }
        }
    }

    /// Checks that the stream can go on: the file of users or the cluster's settings may have changed.
    async fn check(&mut self) -> Result<(), &'static str> {
        self.checked = Instant::now();
        if self.state.service.captures_changes() == Ok(false) {
            return Err("the cluster's setting changes was switched off: row changes are no longer captured");
        }
        let access = self.state.service.access();
        let admitted = access
            .admit(self.credentials.clone(), Permission::Query, self.client)
            .await;
        match admitted.is_ok_and(|identity| self.source.restrict(&identity)) {
            true => Ok(()),
            false => Err("this user may no longer read this"),
        }
    }

    /// Renders messages, unless the memory for reads is used up: many clients that do not read would hold a copy each.
    fn chunk(&self, messages: &[FeedMessage]) -> Result<Vec<u8>, String> {
        let bytes = messages.iter().map(|message| message.json.len() as u64).sum::<u64>();
        // Rendering only copies, so it may have a higher threshold than encoding. The factor is an estimate.
        let chunk = run_long(bytes / 100, || self.render(messages));
        HeldMemory::default().try_set(chunk.len()).map(|()| chunk)
    }

    fn render(&self, messages: &[FeedMessage]) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(messages.iter().map(|message| message.json.len() + 32).sum());
        for message in messages {
            if self.is_events {
                if let Some(index) = message.resumes_after {
                    bytes.extend_from_slice(format!("id: {index}\n").as_bytes());
                }
                bytes.extend_from_slice(b"data: ");
            }
            bytes.extend_from_slice(&message.json);
            bytes.extend_from_slice(if self.is_events { b"\n\n" } else { b"\n" });
        }
        bytes
    }

    /// Returns bytes that carry no message, but the entry after which the client can go on.
    fn heartbeat(&self) -> Vec<u8> {
        match (self.source.position(), self.is_events) {
            (Some(index), true) => format!("retry: {RETRY_MS}\nid: {index}\n\n").into_bytes(),
            (Some(index), false) => format!("{{\"through\":{index}}}\n").into_bytes(),
            (None, true) => format!("retry: {RETRY_MS}\n\n").into_bytes(),
            (None, false) => b"\n".to_vec(),
        }
    }

    fn failure(&self, error: &str) -> Vec<u8> {
        let json = serde_json::json!({ "error": error }).to_string().into_bytes();
        self.render(&[FeedMessage {
            json,
            resumes_after: None,
        }])
    }
}
