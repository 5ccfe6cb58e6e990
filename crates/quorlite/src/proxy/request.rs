//! Prepares a client's request so that it can be sent to one node after another.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use client::{ATTEMPT_HEADER, KEY_SINCE_HEADER, Retry, RetryPolicy};
use futures_util::{StreamExt as _, stream};
use http_body_util::{BodyExt as _, StreamBody};
use http_guard::body::{BodyError, RequestBody};
use http_guard::connection::BusyGuard;
use http_guard::host::{PROXY_HOST_HEADER, requested_host};
use hyper::Method;
use hyper::body::{Body, Frame, Incoming};
use hyper::header::{
    self, CONNECTION, CONTENT_LENGTH, EXPECT, HeaderMap, HeaderName, HeaderValue, TE, TRAILER, TRANSFER_ENCODING,
    UPGRADE,
};
use hyper::http::request::Parts;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::client::{SESSION_HEADER, TRANSACTION_HEADER};

#[cfg(test)]
mod tests;

/// Maximum size of a request body that is buffered for retries. A larger request is sent only once. This is also the
/// size of the largest libSQL request that a node accepts, so every libSQL request can be retried.
const BUFFER_BYTES_MAX: usize = 32 * 1024 * 1024;

/// This much of each body is buffered without a reservation, so that large requests cannot keep ordinary ones from being
/// retried.
const UNRESERVED_BODY_BYTES: usize = 32 * 1024;

/// How long a client may stall while it sends a request. This is the default of a node's `-http-stall-timeout`.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The header in which a client sends its own idempotency key, which makes its write safe to retry.
static IDEMPOTENCY_KEY_HEADER: HeaderName = HeaderName::from_static("idempotency-key");
/// The header that carries an idempotency key that the proxy generated. A write with such a key is still canceled if
/// the client disconnects, unlike a write with the client's own key.
static PROXY_KEY_HEADER: HeaderName = HeaderName::from_static("x-quorlite-proxy-key");
/// The header that carries the number of earlier attempts, so that a node can identify the latest attempt.
static ATTEMPT_NUMBER_HEADER: HeaderName = HeaderName::from_static("x-quorlite-attempt-number");

/// The libSQL endpoints that run statements.
const LIBSQL_PATHS: [&str; 6] = [
    "/",
    "/v1/execute",
    "/v1/batch",
    "/v2/pipeline",
    "/v3/pipeline",
    "/v3/cursor",
];

/// Path prefixes of the endpoints whose POST requests can be repeated harmlessly.
const REPEATABLE_PATHS: [&str; 6] = [
    "/db/query",
    "/db/sql",
    "/db/subscribe",
    "/db/ticket",
    "/db/transaction",
    "/db/watch",
];

/// Path prefixes of the other endpoints that run statements.
const LEADER_PATHS: [&str; 4] = ["/db/execute", "/db/query", "/db/request", "/db/transaction"];

/// A request that is being forwarded.
pub struct PendingRequest {
    /// The method and the URL, and the headers to send to the node.
    pub head: Parts,
    /// When the request can be resent.
    pub policy: RetryPolicy,
    /// The whole body, or only its beginning if the body is too large to buffer.
    buffered: Bytes,
    /// The rest of a body that is too large to buffer, until it is sent.
    rest: Option<Box<RequestBody>>,
    /// Whether the whole body is buffered, so that the request can be sent more than once.
    pub is_buffered: bool,
    /// The memory that is reserved for `buffered`.
    _permit: Option<OwnedSemaphorePermit>,
}

impl PendingRequest {
    /// Buffers the body if it is small enough. `budget` has one permit for each byte that may be buffered. If the
    /// request needs an idempotency key and has none, `generate_key` provides the key. It returns `None` if the nodes may not support keys.
    pub async fn read(
        mut head: Parts,
        body: Incoming,
        busy: &BusyGuard,
        budget: &Arc<Semaphore>,
        generate_key: impl FnOnce() -> Option<HeaderValue>,
    ) -> Result<PendingRequest, BodyError> {
        let mut policy = choose_retry_policy(&head);
        let is_websocket = is_websocket_upgrade(&head);
        let host = HeaderValue::from_bytes(requested_host(&head).as_bytes());
        head.headers = upstream_headers(&head.headers);
        if is_websocket {
            head.headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
            head.headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        }
        if let Ok(host) = host {
            head.headers.append(PROXY_HOST_HEADER.clone(), host);
        }
        let length = body.size_hint().exact();
        let mut rest = RequestBody::wrap(body, head.version, STALL_TIMEOUT, busy);
        let (buffered, permit) = match length {
            Some(length) if length > BUFFER_BYTES_MAX as u64 => (Bytes::new(), None),
            _ => buffer_body(&mut rest, budget).await?,
        };
        if let Some(length) = length.filter(|_| rest.is_some()) {
            head.headers.insert(CONTENT_LENGTH, length.into());
        }
        if policy == RetryPolicy::WithIdempotencyKey && !head.headers.contains_key(&IDEMPOTENCY_KEY_HEADER) {
            policy = RetryPolicy::IfNoEffect;
            // A request that is sent only once needs no key.
            if rest.is_none()
                && let Some(key) = generate_key()
            {
                head.headers.insert(PROXY_KEY_HEADER.clone(), key);
                policy = RetryPolicy::WithPrivateKey;
            }
        }
        Ok(PendingRequest {
            head,
            policy,
            buffered,
            is_buffered: rest.is_none(),
            rest,
            _permit: permit,
        })
    }

    /// Returns the headers and the body for the next attempt. `key_since` is the latest [`KEY_SINCE_HEADER`] that a node
    /// has sent.
    pub fn start_attempt(&mut self, retry: &Retry, key_since: u64) -> (HeaderMap, reqwest::Body) {
        if self.takes_new_index(retry) {
            self.head.headers.insert(KEY_SINCE_HEADER.clone(), key_since.into());
        }
        let mut headers = self.head.headers.clone();
        if self.is_buffered && self.policy != RetryPolicy::IfNoEffect {
            let attempt = match (retry.must_only_look_up_outcome(), retry.may_have_taken_effect()) {
                (true, _) => "resolve",
                (false, true) => "resend",
                (false, false) => "first",
            };
            headers.insert(ATTEMPT_HEADER.clone(), HeaderValue::from_static(attempt));
            headers.insert(ATTEMPT_NUMBER_HEADER.clone(), retry.failed_attempts().into());
        }
        let Some(rest) = self.rest.take() else {
            return (headers, self.buffered.clone().into());
        };
        let rest = stream::try_unfold(rest, |mut body| async move {
            Ok::<_, BodyError>(body.next().await?.map(|chunk| (Frame::data(chunk), body)))
        });
        let frames = stream::iter([Ok(Frame::data(self.buffered.clone()))]).chain(rest);
        (headers, reqwest::Body::wrap(StreamBody::new(frames)))
    }

    /// Returns whether the next attempt sends the latest log index. The index must precede every attempt that may have
    /// had an effect, so it no longer changes after the first such attempt.
    pub fn takes_new_index(&self, retry: &Retry) -> bool {
        self.policy == RetryPolicy::WithPrivateKey && !retry.may_have_taken_effect()
    }

    /// Returns whether the client has marked the request as a resend, so that its earlier attempt may have taken
    /// effect.
    pub fn is_resent_by_client(&self) -> bool {
        is_marked_as_resend(&self.head.headers)
    }

    /// Returns the path, without its leading slash, and the query string to send to a node. The `redirect` parameter is
    /// removed, because a redirect to the leader would make the client bypass the proxy.
    pub fn target(&self) -> String {
        let path = self.head.uri.path();
        let path = path.strip_prefix('/').unwrap_or(path);
        let Some(query) = self.head.uri.query() else {
            return path.to_owned();
        };
        let parameters = query
            .split('&')
            .filter(|pair| pair.split('=').next() != Some("redirect"));
        format!("{path}?{}", parameters.collect::<Vec<_>>().join("&"))
    }

    /// Returns whether the request uploads a database, which a node reads only as fast as it can replicate it.
    pub fn is_upload(&self) -> bool {
        let path = self.head.uri.path();
        path.starts_with("/db/load") || path.starts_with("/boot")
    }

    /// Returns whether the request is for an endpoint that accesses the database. Only these requests are retried on
    /// another node after an error response. Other endpoints, such as `/status`, describe one specific node, so their
    /// responses are returned unchanged.
    pub fn accesses_database(&self) -> bool {
        let path = self.head.uri.path();
        path.starts_with("/db/") || path == "/dump" || LIBSQL_PATHS.contains(&path)
    }
}

/// Buffers a request body, and reserves its bytes from `budget` as they arrive. Sets `rest` to `None` at the end of the body.
///
/// Stops early if the body is too large or the budget is exhausted. Waiting for memory would let anonymous clients block
/// all others, and several partly received bodies would wait for each other.
async fn buffer_body(
    rest: &mut Option<Box<RequestBody>>,
    budget: &Arc<Semaphore>,
) -> Result<(Bytes, Option<OwnedSemaphorePermit>), BodyError> {
    let mut buffered = BytesMut::new();
    let mut reserved: Option<OwnedSemaphorePermit> = None;
    while buffered.len() <= BUFFER_BYTES_MAX
        && let Some(body) = rest
    {
        let Some(chunk) = body.next().await? else {
            *rest = None;
            break;
        };
        buffered.extend_from_slice(&chunk);
        if buffered.len() <= UNRESERVED_BODY_BYTES {
            continue;
        }
        let Ok(permit) = Arc::clone(budget).try_acquire_many_owned(chunk.len() as u32) else {
            break;
        };
        match &mut reserved {
            Some(reserved) => reserved.merge(permit),
            None => reserved = Some(permit),
        }
    }
    Ok((buffered.freeze(), reserved))
}

/// Reads `body` until it ends or more than `bytes_max` bytes have arrived. Returns these bytes, and the body if it has
/// not ended.
pub async fn read_body_prefix<B>(mut body: B, bytes_max: usize) -> Result<(Bytes, Option<B>), B::Error>
where
    B: Body<Data = Bytes> + Unpin,
{
    let mut beginning = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let Ok(chunk) = frame?.into_data() else { continue };
        if beginning.is_empty() && body.is_end_stream() {
            return Ok((chunk, None));
        }
        beginning.extend_from_slice(&chunk);
        if beginning.len() > bytes_max {
            return Ok((beginning.freeze(), Some(body)));
        }
    }
    Ok((beginning.freeze(), None))
}

fn choose_retry_policy(head: &Parts) -> RetryPolicy {
    let path = head.uri.path();
    let query = head.uri.query().unwrap_or_default();
    let find_parameter = |wanted: &str| form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == wanted);
    let is_dry_run = find_parameter("dry_run").is_some_and(|(_, value)| matches!(&*value, "" | "1" | "true"));
    let is_write =
        path.starts_with("/db/request") || (path.starts_with("/db/execute") && find_parameter("queue").is_none());
    let runs_statements = is_write || path.starts_with("/db/query");
    if is_retried_by_client(&head.headers) {
        // Only one party can count and number the attempts that may have had an effect.
        RetryPolicy::IfNoEffect
    } else if runs_statements && is_dry_run {
        RetryPolicy::Always
    } else if runs_statements && head.headers.contains_key(SESSION_HEADER) {
        // Even a query needs an idempotency key, because it may run in the session's open transaction.
        RetryPolicy::WithIdempotencyKey
    } else if runs_statements && head.headers.contains_key(TRANSACTION_HEADER) {
        // This request is part of a transaction but carries no session state. A node therefore cannot detect that it is
        // a retry, and would execute the statement twice.
        RetryPolicy::IfNoEffect
    } else if head.method.is_safe() || REPEATABLE_PATHS.iter().any(|prefix| path.starts_with(prefix)) {
        RetryPolicy::Always
    } else if head.method == Method::POST && (is_write || LIBSQL_PATHS.contains(&path)) {
        RetryPolicy::WithIdempotencyKey
    } else {
        RetryPolicy::IfNoEffect
    }
}

/// Returns whether `headers` mark a request as one whose earlier attempt may have taken effect.
pub fn is_marked_as_resend(headers: &HeaderMap) -> bool {
    headers.get(&ATTEMPT_HEADER).is_some_and(|attempt| attempt != "first")
}

/// Returns whether a request runs SQL that a follower would have to forward to the leader, or confirm with it.
pub fn prefers_leader(head: &Parts) -> bool {
    let path = head.uri.path();
    let runs_sql = LEADER_PATHS.iter().any(|prefix| path.starts_with(prefix))
        || (head.method == Method::POST && LIBSQL_PATHS.contains(&path))
        || is_websocket_upgrade(head);
    let mut parameters = form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes());
    let stays_on_node = |(name, value): (Cow<'_, str>, Cow<'_, str>)| match &*name {
        "level" => value.eq_ignore_ascii_case("none") || value.eq_ignore_ascii_case("auto"),
        // Each node has its own queue, so a move could reorder the writes.
        "queue" => true,
        _ => false,
    };
    runs_sql && !parameters.any(stays_on_node)
}

/// Returns whether the client implements the retry contract itself: it sends a key and marks its attempts.
fn is_retried_by_client(headers: &HeaderMap) -> bool {
    headers.contains_key(&ATTEMPT_HEADER)
        && (headers.contains_key(&IDEMPOTENCY_KEY_HEADER) || headers.contains_key(&PROXY_KEY_HEADER))
}

fn is_websocket_upgrade(head: &Parts) -> bool {
    let protocol = head.headers.get(UPGRADE);
    head.method == Method::GET && protocol.is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// Removes hop-by-hop headers, which apply only to a single connection.
pub fn remove_hop_by_hop_headers(headers: &mut HeaderMap) {
    let named: Vec<HeaderName> = headers
        .get_all(CONNECTION)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .filter_map(|name| name.trim().parse().ok())
        .collect();
    let always = [CONNECTION, TE, TRAILER, TRANSFER_ENCODING, UPGRADE];
    for name in named.iter().chain(&always) {
        headers.remove(name);
    }
    headers.remove("keep-alive");
}

/// Returns the client's headers to send to the node, excluding the headers that apply only to the connection between
/// the client and the proxy.
fn upstream_headers(headers: &HeaderMap) -> HeaderMap {
    let mut headers = headers.clone();
    remove_hop_by_hop_headers(&mut headers);
    for name in [&header::HOST, &CONTENT_LENGTH, &EXPECT] {
        headers.remove(name);
    }
    if !is_retried_by_client(&headers) {
        for name in [&PROXY_KEY_HEADER, &ATTEMPT_HEADER, &ATTEMPT_NUMBER_HEADER] {
            headers.remove(name);
        }
    }
    headers
}
