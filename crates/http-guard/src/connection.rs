//! Bounds the memory that one connection retains, above all before its client has authenticated.
//!
//! A request *head* is the request line and the headers. It arrives before the credentials can be checked, and hyper never
//! shrinks the buffer that it has grown for a head. For example, 110 idle connections that have each sent one head of
//! 900 kB would fill a node with 128 MB of memory. Therefore:
//!
//! * Reads are small until a handler requests the body, so that only a head can make the buffer grow.
//! * A head above 16 KiB is *large*. Its raw and parsed forms count toward [`Share::Headers`] until the connection closes,
//!   which happens after the response. Unless the client authenticates, a deadline ends the connection.
//! * A connection is not read while its input could only pile up in memory.
//!
//! A connection is *anonymous* until a handler [trusts](BusyGuard::trust) one of its requests.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use hyper::header::{CONNECTION, HeaderValue, UPGRADE};
use hyper::{Request, Response, StatusCode};
use memory::{Exhausted, Reservation, Share};
use parking_lot::Mutex;
use tracing::debug;

/// The minimum number of bytes that a client must send within each `-http-stall-timeout` period until its request is
/// complete. With the default timeout of 30 seconds, this is about 140 bytes per second, far below the slowest mobile
/// network.
pub const PROGRESS_BYTES_MIN: usize = 4 * 1024;

/// A head is large if it exceeds this size.
const SMALL_HEAD_BYTES_MAX: usize = 16 * 1024;

/// A head is also large if it has more than this many headers, which hyper accepts only over HTTP/2.
const SMALL_HEAD_HEADERS_MAX: usize = 100;

/// The memory that a parsed header uses in addition to its text.
const HEADER_OVERHEAD_BYTES: usize = 192;

/// The parsed size up to which a head can wait for a slow login without a reservation.
const UNCOUNTED_LOGIN_HEAD_BYTES: usize = 6 * 1024;

/// How long an anonymous client can keep a large head in memory, unless the stall timeout is shorter. Progress does not
/// extend this deadline, because a few slow clients could then occupy [`Share::Headers`] for hours.
const LARGE_HEAD_TIMEOUT_S: u32 = 10;

/// Maximum size of one read until a handler requests the body. Such reads never fill hyper's initial buffer.
const HEAD_READ_BYTES_MAX: usize = 4 * 1024;

/// Maximum size of one read of a body. hyper enlarges a connection's buffer whenever a read fills it, up to 1
/// MiB, and keeps that buffer while the connection is idle. With this limit, the buffer stays at 64 KiB.
const BODY_READ_BYTES_MAX: usize = 60 * 1024;

/// A client that stops reading its response for this many seconds is disconnected. A streamed query result has its own,
/// shorter timeout.
const WRITE_TIMEOUT_S: u32 = 600;

/// State shared by all connections of a port.
#[derive(Default)]
pub(crate) struct PortState {
    /// A coarse clock for deadlines, in seconds. The limiter advances it.
    pub(crate) now_s: AtomicU32,
    /// Within each such period, a client must either complete its head or send another [`PROGRESS_BYTES_MIN`] bytes.
    stall_max_s: u32,
}

/// The state of one connection, which its stream, its requests and the limiter share.
#[derive(Default)]
pub struct ConnectionState {
    port: Arc<PortState>,
    activity: Mutex<Activity>,
    /// Wakes the connection's task.
    waker: AtomicWaker,
}

/// What a connection is doing. All times are values of [`PortState::now_s`].
#[derive(Default)]
struct Activity {
    /// Set if the connection was evicted or aborted.
    is_closed: bool,
    is_http2: bool,
    is_trusted: bool,
    /// The number of [`BusyGuard`]s.
    guards: usize,
    /// The number of [`AdmittedRequest`]s.
    running_handlers: usize,
    /// The number of [`InputGuard`]s.
    input_consumers: usize,
    idle_since_s: u32,
    /// The bytes that have arrived since the last head, and that nothing has consumed.
    buffered_bytes: usize,
    large_head: Option<LargeHead>,
    /// The deadline for receiving more of an unfinished head.
    head_deadline_s: Option<u32>,
    /// The deadline for the client to read more, while a write is blocked.
    write_deadline_s: Option<u32>,
}

struct LargeHead {
    memory: Reservation,
    /// `None` once the request is trusted.
    deadline_s: Option<u32>,
}

/// How the stream may read next.
pub(crate) enum ReadPermit {
    /// Read up to this many bytes.
    UpTo(usize),
    /// Read up to this many bytes, and then let hyper pass the complete requests to their handlers.
    OnceUpTo(usize),
    Paused,
    Closed,
}

/// The reason why a request was rejected before it was executed. The message is the response body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The port has no slot for the connection.
    #[error("too many connections to this server; close idle connections")]
    TooManyConnections,
    /// The request's user already has its share of the slots.
    #[error("too many connections for this user; close idle WebSockets and streams, or use another node")]
    TooManyUserConnections,
    /// The request arrived while its connection was being evicted.
    #[error(
        "this idle connection is being closed to free a slot for another client; retry the request on a new connection"
    )]
    Evicted,
    /// [`Share::Headers`] is exhausted.
    #[error("too many large request headers in memory; try again later")]
    NoHeadMemory,
    /// A WebSocket would keep the buffer of its large head indefinitely.
    #[error("the URL and headers of a WebSocket request must not exceed {SMALL_HEAD_BYTES_MAX} bytes")]
    LargeUpgrade,
}

/// A request whose handler has not produced a response yet.
pub struct AdmittedRequest {
    busy: BusyGuard,
    /// The parsed size of the head, or 0 if the head is large and therefore already counted.
    uncounted_bytes: usize,
}

/// Marks a connection as not idle while a request is being read, executed or responded to.
pub struct BusyGuard(Arc<ConnectionState>);

/// Exempts a connection's input from the limits for heads, because the owner of the guard consumes the input and accounts
/// for its memory. The owner is a request body or a WebSocket.
pub struct InputGuard(BusyGuard);

impl PortState {
    pub(crate) fn new(stall_max: Duration) -> Self {
        Self {
            now_s: 1.into(),
            stall_max_s: u32::try_from(stall_max.as_secs()).unwrap_or(u32::MAX).max(1),
        }
    }

    fn now_s(&self) -> u32 {
        self.now_s.load(Ordering::Relaxed)
    }
}

impl Rejection {
    /// Returns the status of the response.
    pub fn status(self) -> StatusCode {
        match self {
            Self::TooManyConnections | Self::TooManyUserConnections | Self::Evicted | Self::NoHeadMemory => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            Self::LargeUpgrade => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
        }
    }

    /// Builds a raw 503 response for an HTTP/1.1 connection that is closed before its request has been read. It fits in
    /// an empty socket buffer.
    pub fn to_raw_response(self) -> String {
        let text = format!("{self}\n");
        format!(
            "HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nContent-Type: text/plain; charset=utf-8\r\n\
             Content-Length: {}\r\nX-Rqlite-Version: v{}\r\nX-Quorlite-Next: retry\r\nConnection: close\r\n\r\n{text}",
            text.len(),
            env!("CARGO_PKG_VERSION")
        )
    }
}

impl Activity {
    fn is_idle(&self) -> bool {
        self.guards == 0 && self.head_deadline_s.is_none() && self.write_deadline_s.is_none()
    }

    /// Checks whether the next bytes may belong to a head. HTTP/2 interleaves heads and bodies, so its bytes are counted
    /// only while the connection is anonymous.
    fn counts_input(&self) -> bool {
        self.input_consumers == 0 && !(self.is_http2 && self.is_trusted)
    }

    /// Marks the connection as having received a large head, and returns the reservation for that head.
    fn begin_large_head(&mut self, port: &PortState) -> &mut Reservation {
        // The deadline would also end the other requests of a trusted HTTP/2 connection.
        let has_deadline = !(self.is_http2 && self.is_trusted);
        let large_head = self.large_head.get_or_insert_with(|| LargeHead {
            memory: Reservation::new(Share::Headers),
            deadline_s: has_deadline.then(|| port.now_s() + LARGE_HEAD_TIMEOUT_S.min(port.stall_max_s)),
        });
        &mut large_head.memory
    }
}

impl ConnectionState {
    pub(crate) fn new(port: Arc<PortState>) -> Self {
        Self {
            activity: Mutex::new(Activity {
                idle_since_s: port.now_s(),
                ..Activity::default()
            }),
            waker: AtomicWaker::new(),
            port,
        }
    }

    /// Marks the connection as busy until the returned guard is dropped.
    pub fn mark_busy(self: &Arc<Self>) -> BusyGuard {
        self.activity.lock().guards += 1;
        BusyGuard(Arc::clone(self))
    }

    /// Admits a request whose head has arrived. In either case, pass the response to [`Self::prepare_response`].
    ///
    /// # Errors
    ///
    /// Fails if the connection is closing, or if it cannot keep a large head.
    pub fn admit<B>(self: &Arc<Self>, request: &Request<B>) -> Result<AdmittedRequest, Rejection> {
        let headers = request.headers();
        let text_bytes = measure_head(request);
        let mut uncounted_bytes = text_bytes + headers.len() * HEADER_OVERHEAD_BYTES;
        let mut activity = self.activity.lock();
        if activity.is_closed {
            return Err(Rejection::Evicted);
        }
        activity.buffered_bytes = 0;
        activity.head_deadline_s = None;
        if text_bytes > SMALL_HEAD_BYTES_MAX || headers.len() > SMALL_HEAD_HEADERS_MAX {
            let reserved = activity.begin_large_head(&self.port).try_grow(uncounted_bytes);
            self.waker.wake();
            reserved.map_err(|_| Rejection::NoHeadMemory)?;
            uncounted_bytes = 0;
        }
        let is_websocket = |protocol: &HeaderValue| protocol.as_bytes().eq_ignore_ascii_case(b"websocket");
        if activity.large_head.is_some() && headers.get(UPGRADE).is_some_and(is_websocket) {
            return Err(Rejection::LargeUpgrade);
        }
        activity.running_handlers += 1;
        activity.guards += 1;
        Ok(AdmittedRequest {
            busy: BusyGuard(Arc::clone(self)),
            uncounted_bytes,
        })
    }

    /// Makes `response` the last one of an HTTP/1.1 connection if the connection has received a large head, or if the
    /// status is 507. pyrqlite does not read the body of that response, and would then send its next write twice.
    pub fn prepare_response<B>(&self, response: &mut Response<B>) {
        let activity = self.activity.lock();
        let is_last = activity.large_head.is_some() || response.status() == StatusCode::INSUFFICIENT_STORAGE;
        if is_last && !activity.is_http2 {
            response
                .headers_mut()
                .insert(CONNECTION, HeaderValue::from_static("close"));
        }
    }

    /// Waits until a large head has arrived, after which an HTTP/2 connection must be shut down. Only the connection's
    /// own task may call this method.
    pub async fn wait_for_large_head(&self) {
        self.wait_until(|activity| activity.large_head.is_some()).await;
    }

    /// Waits until the connection is aborted. Only the connection's own task may call this method.
    pub async fn wait_for_abort(&self) {
        self.wait_until(|activity| activity.is_closed).await;
    }

    async fn wait_until(&self, is_done: fn(&Activity) -> bool) {
        let check = |context: &mut Context<'_>| {
            self.register_waker(context);
            if is_done(&self.activity.lock()) {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        };
        poll_fn(check).await;
    }

    /// Registers the connection's task to be woken when the state changes.
    pub(crate) fn register_waker(&self, context: &Context<'_>) {
        self.waker.register(context.waker());
    }

    pub(crate) fn switch_to_http2(&self) {
        self.activity.lock().is_http2 = true;
    }

    /// Checks whether a raw response would be taken as the response to the unfinished head, and not to an earlier request.
    pub(crate) fn is_receiving_http1_head(&self) -> bool {
        self.activity.lock().head_deadline_s.is_some()
    }

    pub(crate) fn is_trusted(&self) -> bool {
        self.activity.lock().is_trusted
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.activity.lock().is_closed
    }

    /// Checks whether the connection is between two requests.
    pub fn is_idle(&self) -> bool {
        self.activity.lock().is_idle()
    }

    /// Returns when the last request ended, or when the connection was opened.
    pub fn idle_since_s(&self) -> u32 {
        self.activity.lock().idle_since_s
    }

    /// Closes an idle connection. Returns false if a request has started in the meantime.
    pub fn try_evict(&self) -> bool {
        let mut activity = self.activity.lock();
        if activity.is_idle() {
            activity.is_closed = true;
            self.waker.wake();
        }
        activity.is_closed
    }

    pub(crate) fn is_overdue(&self, now_s: u32) -> bool {
        let activity = self.activity.lock();
        let large_head_deadline_s = activity.large_head.as_ref().and_then(|head| head.deadline_s);
        let deadlines = [
            activity.head_deadline_s,
            activity.write_deadline_s,
            large_head_deadline_s,
        ];
        deadlines.into_iter().flatten().any(|deadline_s| deadline_s < now_s)
    }

    /// Aborts the connection, even in the middle of a request.
    pub(crate) fn abort(&self) {
        debug!("aborting a stalled or anonymous HTTP connection");
        self.activity.lock().is_closed = true;
        self.waker.wake();
    }

    pub(crate) fn permit_read(&self) -> ReadPermit {
        let activity = self.activity.lock();
        if activity.is_closed {
            ReadPermit::Closed
        } else if !activity.counts_input() {
            ReadPermit::UpTo(BODY_READ_BYTES_MAX)
        } else if activity.write_deadline_s.is_some() {
            // More requests would only add to the responses that the client is not reading.
            ReadPermit::Paused
        } else if !activity.is_http2 {
            ReadPermit::UpTo(HEAD_READ_BYTES_MAX)
        } else if activity.running_handlers > 0 {
            // hyper would buffer a whole flow control window of 1 MiB while a wrong password is being delayed.
            ReadPermit::Paused
        } else {
            ReadPermit::OnceUpTo(HEAD_READ_BYTES_MAX)
        }
    }

    /// Records that `count` bytes were received. Fails if they belong to a large head that does not fit in memory.
    pub(crate) fn record_read(&self, count: usize) -> Result<(), Rejection> {
        let mut activity = self.activity.lock();
        if count == 0 || !activity.counts_input() {
            return Ok(());
        }
        let before = activity.buffered_bytes;
        let bytes = before + count;
        activity.buffered_bytes = bytes;
        // Extend the deadline only once per `PROGRESS_BYTES_MIN`, so that a client cannot keep the connection open by
        // sending one byte at a time. An idle HTTP/2 connection also receives frames that do not start a request.
        let has_progressed =
            activity.head_deadline_s.is_none() || before / PROGRESS_BYTES_MIN < bytes / PROGRESS_BYTES_MIN;
        if has_progressed && activity.guards == 0 && !activity.is_http2 {
            activity.head_deadline_s = Some(self.port.now_s().saturating_add(self.port.stall_max_s));
        }
        // Compare the size before this read with the threshold. The read that completes a head can also contain the
        // start of the body, and those body bytes must not make a small head count as large.
        if before < SMALL_HEAD_BYTES_MAX {
            return Ok(());
        }
        let memory = activity.begin_large_head(&self.port);
        let reserved = memory.try_resize(bytes.max(memory.bytes()));
        reserved.map_err(|_| Rejection::NoHeadMemory)
    }

    /// Starts the write deadline when a write blocks, and clears the deadline when a write completes.
    pub(crate) fn record_write<T>(&self, written: &Poll<T>) {
        let deadline_s = &mut self.activity.lock().write_deadline_s;
        if written.is_pending() {
            deadline_s.get_or_insert(self.port.now_s() + WRITE_TIMEOUT_S);
        } else if deadline_s.take().is_some() {
            // Reading may have been paused.
            self.waker.wake();
        }
    }
}

/// Returns the size of the text in a request's head.
fn measure_head<B>(request: &Request<B>) -> usize {
    let uri = request.uri();
    let mut bytes = request.method().as_str().len();
    bytes += uri.authority().map_or(0, |authority| authority.as_str().len());
    bytes += uri.path_and_query().map_or(0, |target| target.as_str().len());
    for (name, value) in request.headers() {
        bytes += name.as_str().len() + value.len();
    }
    bytes
}

impl AdmittedRequest {
    /// Returns the request's guard. Keep a clone for as long as the response is being sent.
    pub fn busy(&self) -> &BusyGuard {
        &self.busy
    }

    /// Reserves the memory that the request retains during a slow login: the head and two copies of the credentials.
    ///
    /// # Errors
    ///
    /// Fails if [`Share::Headers`] is exhausted, except for a head of ordinary size.
    pub fn reserve_for_login(&self) -> Result<Reservation, Rejection> {
        let counted_bytes = 3 * self.uncounted_bytes.saturating_sub(UNCOUNTED_LOGIN_HEAD_BYTES);
        Share::Headers
            .reserve(counted_bytes)
            .map_err(|_| Rejection::NoHeadMemory)
    }

    /// Counts a large head toward the empty reservation that `reserve` returns from now on. This keeps the long queries
    /// of authenticated clients from filling the small share for headers.
    ///
    /// # Errors
    ///
    /// Fails if the head does not fit there. It then stays in [`Share::Headers`].
    pub fn move_head_to(&self, reserve: impl FnOnce() -> Reservation) -> Result<(), Exhausted> {
        if let Some(head) = &mut self.busy.0.activity.lock().large_head {
            let mut memory = reserve();
            memory.try_resize(head.memory.bytes())?;
            head.memory = memory;
        }
        Ok(())
    }
}

impl Drop for AdmittedRequest {
    fn drop(&mut self) {
        self.busy.update(|activity| activity.running_handlers -= 1);
    }
}

impl BusyGuard {
    /// Records that the client is entitled to this request, so that the connection is no longer anonymous.
    pub fn trust(&self) {
        self.update(|activity| {
            activity.is_trusted = true;
            if let Some(head) = &mut activity.large_head {
                head.deadline_s = None;
            }
        });
    }

    /// Checks whether the connection was aborted, which ends its input as if the client had disconnected.
    pub fn is_aborted(&self) -> bool {
        !self.0.is_open()
    }

    /// Makes the connection anonymous again.
    pub fn revoke_trust(&self) {
        self.update(|activity| activity.is_trusted = false);
    }

    /// Takes responsibility for the connection's input until the returned guard is dropped.
    pub fn consume_input(&self) -> InputGuard {
        self.update(|activity| {
            activity.input_consumers += 1;
            activity.buffered_bytes = 0;
        });
        InputGuard(self.clone())
    }

    /// Records that `count` bytes of a body were discarded.
    pub(crate) fn record_discarded(&self, count: usize) {
        self.update(|activity| activity.buffered_bytes = activity.buffered_bytes.saturating_sub(count));
    }

    /// Changes the connection's activity, and resumes an anonymous HTTP/2 connection that may be waiting for the change.
    fn update(&self, change: impl FnOnce(&mut Activity)) {
        let mut activity = self.0.activity.lock();
        let may_be_paused = activity.is_http2 && !activity.is_trusted;
        change(&mut activity);
        if may_be_paused {
            self.0.waker.wake();
        }
    }
}

impl Clone for BusyGuard {
    fn clone(&self) -> Self {
        self.0.mark_busy()
    }
}

impl Drop for BusyGuard {
    fn drop(&mut self) {
        let mut activity = self.0.activity.lock();
        activity.guards -= 1;
        activity.idle_since_s = self.0.port.now_s();
    }
}

impl Drop for InputGuard {
    fn drop(&mut self) {
        self.0.update(|activity| activity.input_consumers -= 1);
    }
}
