//! Streams the change feed (`/db/changes`) and live query results (`/db/subscribe`), as Server-Sent Events or JSON
//! Lines.
//!
//! A stream produces data only as fast as its client reads it. The changes that a slow client has not read yet stay on
//! disk instead of in memory (invariant D12).

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use common::grants::TableAction;
use futures_util::stream;
use hyper::header::{ACCEPT, CACHE_CONTROL, HeaderMap, HeaderValue};
use hyper::{Method, StatusCode};
use memory::{OutputBuffer, Reservation};
use service::changes::{CapturedTables, ChangeItem, ChangeReader, EventId, EventIdSource};
use service::changes::{StreamCondition, describe_missing_capture, open_change_reader};
use service::read::{CHUNK_BYTES, INLINE_BYTES_MAX, run_cpu_bound};
use service::{
    AccessDenied, CallerIdentity, Error, Permission, ResponseBody, Service, Ticket, TruncatedBody, WriteOutcome,
};
use store::Node;
use tokio::time::Instant;

use crate::ApiState;
use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::{Always, Open};
use crate::endpoint::{ApiRoute, GET, GET_POST, HandlerResult, POST, json_route, statements};
use crate::failure;
use crate::json::changes::{CellFormat, ChangeView, FeedEncoder, FeedMessage, Framing};
use crate::live::{MessageSource, Subscription};
use crate::request::{ApiRequest, Params};
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/db/changes", Exactly, GET, Permission::Query, Open(|request, backend| Box::pin(handle_changes(request, &backend.service)))),
    json_route("/db/subscribe", Exactly, GET_POST, Permission::Query, Open(|request, backend| Box::pin(handle_subscribe(request, &backend.service)))),
    json_route("/db/ticket", Exactly, POST, Permission::Query, Always(|request| Box::pin(handle_ticket(request)))),
];

/// The lifetime of a ticket, unless the client sets `ttl`. A ticket is a short-lived credential that lets a browser's
/// `EventSource` open one stream without an `Authorization` header.
const TICKET_TTL_DEFAULT: Duration = Duration::from_secs(15 * 60);
const TICKET_TTL_MAX: Duration = Duration::from_secs(24 * 3600);

/// The URL parameters that a ticket is bound to, so that its holder cannot change them. `QUERY_TICKET_PARAMS` applies to a live
/// query, and `FEED_TICKET_PARAMS` to the change feed.
const QUERY_TICKET_PARAMS: &[&str] = &["q"];
const FEED_TICKET_PARAMS: &[&str] = &["tables", "values"];

/// Heartbeat interval of an idle stream. Most proxies close idle connections after 60 seconds, and some after 30.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);

/// How often an open stream rechecks the client's permission. Reloading the users file can take another second, and a
/// revoked stream must send its error before `logins` closes the connection.
const PERMISSION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a stream waits after a change arrives before it sends messages. The delay batches changes, so that a client
/// is not woken for every single write.
const BATCH_DELAY: Duration = Duration::from_millis(5);

/// A stream yields to other streams after reading this many bytes of changes, even if the changes produced no messages.
const TIME_SLICE_BYTES: u64 = 1024 * 1024;

/// The memory for the changes that a stream decodes at a time. Their JSON is up to about four times as large.
const SLICE_BYTES: usize = 256 * 1024;

/// The slice size while memory is short. Small reservations succeed even if stalled streams have filled the share.
const SMALL_SLICE_BYTES: usize = 4 * 1024;

/// The longest delay between two attempts while other requests occupy the memory that the next changes need.
const MEMORY_RETRY_DELAY: Duration = Duration::from_millis(200);

/// The reconnection delay for a browser's `EventSource`.
const RECONNECT_DELAY_MS: u32 = 1000;

const SSE_CONTENT_TYPE: &str = "text/event-stream";
const JSON_LINES_CONTENT_TYPE: &str = "application/jsonl";

/// Handles `/db/changes`: streams the changes after the position in `Last-Event-ID` or `from`. Without either, streams
/// only future changes.
async fn handle_changes(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let after = request.header("last-event-id").map(Cow::Borrowed);
    let after = after
        .or_else(|| request.params.text("from"))
        .map(|text| EventId::parse(&text));
    if after == Some(None) {
        let error = "invalid resume position: the from parameter and the Last-Event-ID header must be the id of the last \
             message that you have received, or a log index such as the raft_index of a write";
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, error).into());
    }
    let condition = admit_stream(request, service)?;
    let tables = parse_tables(&request.params);
    let needed = list_needed_tables(&tables, &request.caller.identity);
    let opening = pin!(open_change_reader(
        service.node(),
        &request.caller,
        &needed,
        after.flatten()
    ));
    let (reader, ids) = match request.watch_permission().guard(opening).await.flatten() {
        Ok(opened) => opened,
        Err(error) if client_should_reconnect(request, &error) => return Ok(make_reconnect_response()),
        Err(error) => return Err(failure::operation_error(request, "", &error).into()),
    };
    let is_exact = request.params.has_flag("exact");
    let mut source = ChangeSource {
        state: Arc::clone(&request.state),
        sent_id: ids.make_id(reader.position()),
        reader,
        memory_denied_at: None,
        ids,
        tables,
        node: service.node().clone(),
        needed: needed.clone(),
        hides_schema: is_exact || parse_ticket(request).is_some(),
        reports_backlog_end: is_exact,
        row_ids_only: request.params.text("values").is_some_and(|value| value == "false"),
        format: if is_exact {
            CellFormat::Exact
        } else {
            request.params.style().into()
        },
        feed: FeedEncoder::new(ChangeView::all()),
    };
    source.restrict_to(&request.caller.identity);
    Ok(make_streaming_response(
        request,
        service.node(),
        condition,
        source,
        HEARTBEAT_INTERVAL,
    ))
}

/// Checks that this node can keep a new stream current.
pub(crate) fn admit_stream(request: &ApiRequest, service: &Service) -> Result<StreamCondition, Box<ApiResponse>> {
    match StreamCondition::admit(service.node(), &request.caller, request.params.query_consistency()) {
        Ok(condition) => Ok(condition),
        Err(error) if client_should_reconnect(request, &error) => Err(make_reconnect_response().into()),
        Err(error) => Err(failure::operation_error(request, "", &error).into()),
    }
}

/// Returns the names in the `tables` parameter, in lowercase.
fn parse_tables(params: &Params) -> BTreeSet<String> {
    let list = params.text("tables").unwrap_or_default();
    let names = list.split(',').map(|name| name.trim().to_ascii_lowercase());
    names.filter(|name| !name.is_empty()).collect()
}

/// Returns the tables that must be captured for a feed of the `requested` tables, or of all if there are none.
fn list_needed_tables(requested: &BTreeSet<String>, identity: &CallerIdentity) -> CapturedTables {
    let is_requested = |table: &&str| requested.is_empty() || requested.contains(&table.to_ascii_lowercase());
    match identity.tables() {
        Some(allowed) => CapturedTables::from_names(allowed.tables(TableAction::Select).filter(is_requested)),
        None if requested.is_empty() => CapturedTables::all(),
        None => CapturedTables::from_names(requested),
    }
}

/// Handles `/db/subscribe`: streams a query's full result, and then the differences whenever the result changes.
async fn handle_subscribe(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    if request.method == Method::GET && request.params.bytes("q").unwrap_or_default().is_empty() {
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, "missing query; send it in the q parameter").into());
    }
    let read = statements::parse_read_request(request).await?;
    let key = request.params.text("key").unwrap_or_default().into_owned();
    let condition = admit_stream(request, service)?;
    let subscribing = pin!(Subscription::subscribe(
        service,
        &request.state.live_queries,
        &request.caller,
        read,
        &key,
        request.params.style().into(),
    ));
    match request.watch_permission().guard(subscribing).await.flatten() {
        Ok(subscription) => Ok(make_streaming_response(
            request,
            service.node(),
            condition,
            subscription,
            HEARTBEAT_INTERVAL,
        )),
        Err(error) if client_should_reconnect(request, &error) => Ok(make_reconnect_response()),
        Err(error) => Err(failure::sql_error(request, &error).into()),
    }
}

/// Handles `/db/ticket`: issues a ticket, which is a short-lived credential for one stream. The ticket is valid for the
/// live query in the `q` parameter or, without `q`, for the change feed of the tables in the `tables` parameter.
async fn handle_ticket(request: &mut ApiRequest) -> HandlerResult {
    let body = request.read_short_body().await?;
    let scope_params = validate_ticket_request(&request.params, &body)
        .map_err(|error| ApiResponse::failure(StatusCode::BAD_REQUEST, error))?;
    let ttl = request
        .params
        .text("ttl")
        .map_or(Some(TICKET_TTL_DEFAULT), |ttl| common::duration::parse(&ttl));
    let Some(ttl) = ttl.filter(|ttl| (Duration::from_secs(1)..=TICKET_TTL_MAX).contains(ttl)) else {
        return Err(ApiResponse::failure(
            StatusCode::BAD_REQUEST,
            "the ttl parameter must be a duration between 1s and 24h, such as 15m",
        )
        .into());
    };
    let scope = ticket_scope(request, scope_params);
    match request
        .state
        .ingress
        .access
        .issue_ticket(&request.caller.identity, &scope, SystemTime::now() + ttl)
    {
        Ok(ticket) => {
            let issued = serde_json::json!({"expires_in": ttl.as_secs(), "ticket": ticket});
            Ok(ApiResponse::json_value(&issued, request.params.has_flag("pretty")))
        }
        Err(denied) => Err(failure::access_denied(denied).into()),
    }
}

/// Returns the parameters that the requested ticket is bound to. Fails for any input that would be ignored, because the
/// ticket could then grant more than its requester intended.
fn validate_ticket_request(params: &Params, body: &[u8]) -> Result<&'static [&'static str], String> {
    // Some HTTP libraries send an empty object with every POST request.
    if !matches!(body.trim_ascii(), b"" | b"{}") {
        return Err("/db/ticket does not accept a request body; send q or tables as a URL parameter".to_owned());
    }
    let query = params.text("q");
    let scope_params = if query.is_some() {
        QUERY_TICKET_PARAMS
    } else {
        FEED_TICKET_PARAMS
    };
    let mut seen = BTreeSet::new();
    for name in params.names() {
        if !scope_params.contains(&name) && !matches!(name, "ttl" | "pretty") {
            return Err(format!(
                "unexpected parameter \"{name}\"; use q for a live query, or tables and values for the change feed, and \
                 ttl for either"
            ));
        }
        if !seen.insert(name) {
            return Err(format!("the {name} parameter is given more than once"));
        }
    }
    if params
        .text("values")
        .is_some_and(|values| values != "true" && values != "false")
    {
        return Err("the values parameter must be true or false".to_owned());
    }
    if query.is_none_or(|query| query.trim().is_empty()) && parse_tables(params).is_empty() {
        return Err("a ticket needs a query in the q parameter, or at least one table in tables".to_owned());
    }
    Ok(scope_params)
}

/// Returns the request's ticket, if it has one and its endpoint accepts tickets. A POST request cannot use a ticket,
/// because its query is in the body and would not be covered by the ticket's scope.
pub(crate) fn parse_ticket(request: &ApiRequest) -> Option<Ticket> {
    if request.method != Method::GET {
        return None;
    }
    let text = request.params.text("ticket")?.into_owned();
    let scope = match request.uri.path() {
        "/db/changes" => ticket_scope(request, FEED_TICKET_PARAMS),
        "/db/subscribe" => ticket_scope(request, QUERY_TICKET_PARAMS),
        _ => return None,
    };
    Some(Ticket { text, scope })
}

/// Builds the scope of a ticket: one `name=value` line for each URL parameter in `names`. A ticket is valid only for
/// requests that produce the same scope.
fn ticket_scope(request: &ApiRequest, names: &[&str]) -> String {
    let value = |name: &str| {
        request
            .params
            .bytes(name)
            .unwrap_or_default()
            .escape_ascii()
            .to_string()
    };
    // The values are escaped, so they cannot contain the newline that separates the pairs.
    let pairs: Vec<String> = names.iter().map(|name| format!("{name}={}", value(name))).collect();
    pairs.join("\n")
}

/// Checks whether to make the client reconnect instead of responding with `error`. This is the case if the client is a
/// browser's `EventSource` and the error is temporary, e.g. there is no leader.
fn client_should_reconnect(request: &ApiRequest, error: &Error) -> bool {
    accepts_event_stream(request) && error.outcome() != WriteOutcome::Rejected
}

pub(crate) fn accepts_event_stream(request: &ApiRequest) -> bool {
    request
        .header(ACCEPT)
        .is_some_and(|accepted| accepted.contains(SSE_CONTENT_TYPE))
}

/// Responds with an event stream that ends immediately, which makes the browser reconnect. An error status would not
/// work, because `EventSource` does not reconnect after an error status.
pub(crate) fn make_reconnect_response() -> ApiResponse {
    ApiResponse {
        content_type: SSE_CONTENT_TYPE,
        payload: format!("retry: {RECONNECT_DELAY_MS}\n\n").into_bytes().into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
}

struct ChangeSource {
    state: Arc<ApiState>,
    reader: ChangeReader,
    /// When the next changes were first denied memory.
    memory_denied_at: Option<Instant>,
    ids: EventIdSource,
    /// The last event ID that was sent.
    sent_id: EventId,
    /// The tables that the client requested, in lowercase; empty means all tables.
    tables: BTreeSet<String>,
    node: Node,
    /// The tables that the client receives.
    needed: CapturedTables,
    /// A ticket's holder receives no schema changes, because their SQL can describe other tables.
    hides_schema: bool,
    /// Whether a heartbeat is due as soon as the stream has caught up for the first time.
    reports_backlog_end: bool,
    row_ids_only: bool,
    format: CellFormat,
    feed: FeedEncoder,
}

impl ChangeSource {
    /// Reads the next changes and renders their messages. Stops once `bytes_max` bytes have been read from disk or
    /// [`CHUNK_BYTES`] bytes of messages are ready, but never in the middle of a slice.
    fn read_chunk(&mut self, bytes_max: u64, captured: &CapturedTables, framing: Framing) -> io::Result<Bytes> {
        let slice_bytes = self.memory_denied_at.map_or(SLICE_BYTES, |_| SMALL_SLICE_BYTES);
        self.reader.set_slice_bytes_max(slice_bytes);
        let mut chunk = OutputBuffer::default();
        let until = self.reader.bytes_read() + bytes_max;
        while chunk.len() < CHUNK_BYTES && self.reader.bytes_read() < until {
            // The encoder's part numbers must not advance unless the messages fit in the chunk.
            let mut feed = self.feed.clone();
            let mut omitted_through = None;
            let render = |item, item_memory: &mut Reservation| {
                let messages = match item {
                    ChangeItem::Group(ref group) if let Some(table) = feed.view.find_omitted_table(group) => {
                        // One gap covers everything until the table was added.
                        let to = captured.find_start(table).unwrap_or(0).max(group.index);
                        omitted_through = Some(to);
                        vec![feed.encode_gap(group.index, to)]
                    }
                    ChangeItem::Group(group) => feed.encode_group(&group)?,
                    ChangeItem::Gap { from, to } => vec![feed.encode_gap(from, to)],
                };
                item_memory.resize(0);
                framing.try_render(&messages, Some(&self.ids), &mut chunk)?;
                Ok(messages.last().and_then(|message| message.resumes_after))
            };
            match self.reader.encode_next(&*self.feed.view, render) {
                Ok(Some(resumes_after)) => {
                    self.sent_id = resumes_after.map_or(self.sent_id, |index| self.ids.make_id(index))
                }
                Ok(None) => break,
                // Deliver the messages that precede the error first.
                Err(_) if !chunk.is_empty() => break,
                Err(error) => return Err(error),
            }
            if let Some(index) = omitted_through {
                self.reader.skip_through(index);
            }
            self.feed = feed;
            self.memory_denied_at = None;
        }
        Ok(chunk.take())
    }
}

impl MessageSource for ChangeSource {
    async fn next(&mut self, framing: Framing) -> Result<Bytes, String> {
        loop {
            let captured = self.node.change_capture().tables();
            let Some(captured) = captured.filter(|captured| captured.includes(&self.needed)) else {
                return Err(describe_missing_capture(&self.needed));
            };
            let backlog = self.reader.backlog_bytes();
            let state = Arc::clone(&self.state);
            // Allow only one stream at a time to read a long backlog of changes. This limits all clients that are
            // catching up to one CPU core in total.
            let backlog_guard = if backlog > INLINE_BYTES_MAX {
                Some(state.feed_backlog_lock.lock().await)
            } else {
                None
            };
            let chunk = run_cpu_bound(backlog, || {
                self.read_chunk(backlog.clamp(1, TIME_SLICE_BYTES), &captured, framing)
            });
            drop(backlog_guard);
            match chunk {
                Ok(chunk) if chunk.is_empty() => {}
                Ok(chunk) => return Ok(chunk),
                Err(error) => {
                    // A stalled read releases its memory after the stall timeout, but a stalled stream never does.
                    let waited = self.memory_denied_at.get_or_insert_with(Instant::now).elapsed();
                    if error.kind() != ErrorKind::ResourceBusy || waited / 2 > state.ingress.options.reads.stall_timeout
                    {
                        return Err(format!("could not read row changes: {error}"));
                    }
                    tokio::time::sleep(waited.min(MEMORY_RETRY_DELAY)).await;
                    continue;
                }
            }
            if backlog > INLINE_BYTES_MAX {
                tokio::task::yield_now().await;
                continue;
            }
            if self.reader.backlog_bytes() == 0 && std::mem::take(&mut self.reports_backlog_end) {
                return Ok(render_heartbeat(self.heartbeat_id(), framing).into());
            }
            self.reader.wait_for_changes().await;
            tokio::time::sleep(BATCH_DELAY).await;
        }
    }

    fn heartbeat_id(&mut self) -> Option<EventId> {
        // A client may commit its copy whenever the ID changes, which must not happen between the parts of a write.
        if !self.feed.is_inside_entry() {
            self.sent_id = self.ids.make_id(self.reader.position());
        }
        Some(self.sent_id)
    }

    fn restrict_to(&mut self, identity: &CallerIdentity) -> bool {
        self.needed = list_needed_tables(&self.tables, identity);
        let requested = self.tables.clone();
        let allowed = identity.tables().cloned();
        self.feed.view = Arc::new(ChangeView {
            is_filtered: !requested.is_empty() || allowed.is_some(),
            includes_schema: allowed.is_none() && !self.hides_schema,
            tables: Box::new(move |table| {
                (requested.is_empty() || requested.contains(&table.to_ascii_lowercase()))
                    && allowed
                        .as_ref()
                        .is_none_or(|allowed| allowed.allows(table, TableAction::Select))
            }),
            row_ids_only: self.row_ids_only,
            format: self.format,
        });
        true
    }
}

/// Streams the messages of `source` until the client disconnects, the node stops, or `condition` no longer holds.
pub(crate) fn make_streaming_response(
    request: &ApiRequest,
    node: &Node,
    condition: StreamCondition,
    source: impl MessageSource,
    heartbeat_interval: Duration,
) -> ApiResponse {
    let (framing, content_type) = if accepts_event_stream(request) {
        (Framing::EventStream, SSE_CONTENT_TYPE)
    } else {
        (Framing::JsonLines, JSON_LINES_CONTENT_TYPE)
    };
    let open = OpenStream {
        state: Arc::clone(&request.state),
        node: node.clone(),
        condition,
        identity: request.caller.identity.clone(),
        checked_at: request.caller.started_at.into(),
        framing,
        heartbeat_interval,
        has_begun: false,
        source,
    };
    let chunks = stream::unfold(Some(open), |open| async move {
        let mut open = open?;
        let (chunk, continues) = open.next_chunk().await?;
        let chunk: Result<Bytes, TruncatedBody> = Ok(chunk);
        Some((chunk, continues.then_some(open)))
    });
    let mut headers = HeaderMap::new();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    // Prevent nginx from buffering the messages.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    ApiResponse {
        content_type,
        payload: ResponseBody::Stream(Box::pin(chunks)).into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
    .with_headers(headers)
}

/// The state of one client's stream.
struct OpenStream<S> {
    state: Arc<ApiState>,
    node: Node,
    condition: StreamCondition,
    identity: CallerIdentity,
    /// When the permission was last checked.
    checked_at: Instant,
    framing: Framing,
    heartbeat_interval: Duration,
    has_begun: bool,
    source: S,
}

impl<S: MessageSource> OpenStream<S> {
    /// Returns the next chunk and whether the stream continues after it, or `None` if the client must reconnect.
    async fn next_chunk(&mut self) -> Option<(Bytes, bool)> {
        if !std::mem::replace(&mut self.has_begun, true) {
            // Send a heartbeat immediately, because the response headers are only flushed with the first chunk.
            return Some((render_heartbeat(self.source.heartbeat_id(), self.framing).into(), true));
        }
        let mut stopping = self.state.subscribe_to_stop();
        let next_heartbeat = Instant::now() + self.heartbeat_interval;
        loop {
            if self.checked_at.elapsed() >= PERMISSION_CHECK_INTERVAL
                && let Err(error) = self.check_access().await
            {
                return Some((self.render_error(error), false));
            }
            let check_at = (self.checked_at + PERMISSION_CHECK_INTERVAL).min(next_heartbeat);
            tokio::select! {
                biased;
                // End the stream without an error, which would be final, so that the client reconnects to another node.
                _ = stopping.wait_for(|is_stopping| *is_stopping) => return None,
                () = self.condition.wait_until_outdated() => return None,
                chunk = self.source.next(self.framing) => return Some(match chunk {
                    Ok(chunk) => (chunk, true),
                    Err(error) => (self.render_error(&error), false),
                }),
                () = tokio::time::sleep_until(check_at) => {}
            }
            if Instant::now() >= next_heartbeat {
                return Some((render_heartbeat(self.source.heartbeat_id(), self.framing).into(), true));
            }
        }
    }

    /// Checks that change capture is still enabled and that the client still has permission. The cluster settings and
    /// the users file can change while a stream is open.
    async fn check_access(&mut self) -> Result<(), &'static str> {
        self.checked_at = Instant::now();
        if !self.node.change_capture().is_enabled() {
            return Err("row changes are no longer captured because the cluster setting \"changes\" was disabled");
        }
        let access = &self.state.ingress.access;
        let admitted = access.reauthorize(&self.identity, Permission::Query).await;
        if admitted == Err(AccessDenied::InvalidTicket) {
            return Err("the ticket has expired or was revoked; get a new one from /db/ticket");
        }
        if admitted.is_ok_and(|identity| self.source.restrict_to(&identity)) {
            Ok(())
        } else {
            Err("this user no longer has permission to read this stream")
        }
    }

    fn render_error(&self, error: &str) -> Bytes {
        let message = FeedMessage {
            json: serde_json::json!({ "error": error }).to_string().into(),
            resumes_after: None,
        };
        let mut chunk = OutputBuffer::default();
        self.framing.render(&[message], None, &mut chunk);
        chunk.take()
    }
}

/// Returns a heartbeat, which carries no message but includes the position from which the client can resume, if
/// there is one.
fn render_heartbeat(id: Option<EventId>, framing: Framing) -> Vec<u8> {
    match (id, framing) {
        (Some(id), Framing::EventStream) => format!("retry: {RECONNECT_DELAY_MS}\nid: {id}\n\n").into_bytes(),
        (Some(id), Framing::JsonLines) => format!("{{\"id\":\"{id}\",\"through\":{}}}\n", id.index).into_bytes(),
        (None, Framing::EventStream) => format!("retry: {RECONNECT_DELAY_MS}\n\n").into_bytes(),
        (None, Framing::JsonLines) => b"\n".to_vec(),
    }
}
