//! Limits the number of HTTP connections, shares them fairly among client addresses, and closes connections that stall.
//!
//! Each connection occupies a slot. When all slots are in use, a new connection evicts an idle one from the address
//! that has the most connections. For example, a client that leaks keep-alive connections loses its own idle
//! connections and cannot lock out other clients.
//!
//! ```text
//!  accept ──► acquire ──┬─ a slot is free ────────────────────► ConnectionSlot
//!                       ├─ an idle connection can be evicted ─► ConnectionSlot
//!                       └─ every connection is busy ──────────► rejected
//! ```
//!
//! Once per second, a background task aborts the connections whose client has stopped sending its request head or has
//! stopped reading its response. A request *head* is the request line and the headers. Bodies have their own timeout;
//! see [`RequestBody`](crate::body::RequestBody).
//!
//! Invariant: a connection is evicted only between requests. A [`BusyGuard`] exists for the whole lifetime of a
//! request.

use std::collections::HashMap;
use std::convert::Infallible;
use std::io::{self, IoSlice};
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use common::client_network;
use futures_util::task::AtomicWaker;
use memory::{Reservation, Share};
use parking_lot::{Mutex, MutexGuard};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, interval};
use tracing::{debug, warn};

/// The minimum number of bytes that a client must send within each `-http-stall-timeout` period until its request is
/// complete. With the default timeout of 30 seconds, this is about 140 bytes per second, far below the slowest mobile
/// network.
pub const PROGRESS_BYTES_MIN: usize = 4 * 1024;

/// Limits a single client address to all but `1 / RESERVED_SLOTS_DIVISOR` of the connection slots, i.e. to seven
/// eighths. Otherwise a client whose connections are all busy could lock out all other clients.
const RESERVED_SLOTS_DIVISOR: usize = 8;

/// A request head (request line and headers) up to this size is not counted against the memory budget for headers,
/// [`Share::Headers`].
pub const UNCOUNTED_HEAD_BYTES: usize = 16 * 1024;

/// Maximum size of one read from a connection. hyper enlarges a connection's buffer whenever a read fills it, up to 1
/// MiB, and keeps that buffer while the connection is idle. With this limit, the buffer stays at 64 KiB.
const READ_BYTES_MAX: usize = 60 * 1024;

/// A client that stops reading its response for this many seconds is disconnected. A streamed query result has its own,
/// shorter timeout.
const WRITE_TIMEOUT_S: u32 = 600;

/// Minimum interval between warnings about rejected connections.
const WARNING_INTERVAL_S: u32 = 60;

/// The bit of [`ConnectionState::requests`] that is set when the connection is evicted.
const EVICTED_BIT: u32 = 1 << 31;

/// Manages the connection slots of one port.
pub struct ConnectionLimiter {
    count_max: usize,
    shared: Arc<PortState>,
    occupied: Mutex<OccupiedSlots>,
    opened_at: Instant,
    /// Number of connections rejected since the last warning.
    rejected: AtomicUsize,
    last_warning_s: AtomicU32,
}

#[derive(Default)]
struct OccupiedSlots {
    count: usize,
    by_address: HashMap<IpAddr, Vec<Arc<ConnectionState>>>,
}

/// State shared by all connections of a port.
#[derive(Default)]
struct PortState {
    /// A coarse clock for connection deadlines: seconds since the port was opened, starting at 1 so that 0 can mean "no
    /// deadline". It is advanced by [`ConnectionLimiter::sweep_stalled_connections`].
    now_s: AtomicU32,
    /// The stall timeout in seconds. Within each such period, a client that is sending a request head must either
    /// complete the head or send another [`PROGRESS_BYTES_MIN`] bytes of it.
    stall_max_s: u32,
}

/// A connection's slot, which is released on drop.
#[derive(Default)]
pub struct ConnectionSlot {
    /// The limiter and the client's address, or `None` for a connection that is not subject to a limiter.
    owner: Option<(Arc<ConnectionLimiter>, IpAddr)>,
    state: Arc<ConnectionState>,
}

/// The state of one connection. The connection's task updates it, and the [`ConnectionLimiter`] reads it.
pub struct ConnectionState {
    shared: Arc<PortState>,
    /// The number of [`BusyGuard`]s for this connection. The highest bit is [`EVICTED_BIT`].
    requests: AtomicU32,
    idle_since_s: AtomicU32,
    /// Size of the request head received so far.
    head_bytes: AtomicUsize,
    /// The memory reserved for a request head that is larger than [`UNCOUNTED_HEAD_BYTES`].
    head_memory: Mutex<Reservation>,
    /// Deadline for receiving more of the request head, in the time scale of [`PortState::now_s`]. It is 0 unless a
    /// head is being received.
    head_deadline_s: AtomicU32,
    /// Deadline for the client to read more of the response, in the time scale of [`PortState::now_s`]. It is 0 unless
    /// a write is blocked.
    write_deadline_s: AtomicU32,
    is_aborted: AtomicBool,
    waker: AtomicWaker,
}

/// Protects a connection from eviction while a request is being read, executed or responded to.
///
/// Code that takes over a connection, e.g. for a WebSocket, keeps a guard for as long as it uses the connection.
pub struct BusyGuard(Arc<ConnectionState>);

/// A connection's stream, which records its read and write progress in [`ConnectionState`].
pub struct MonitoredStream<S> {
    stream: S,
    state: Arc<ConnectionState>,
    /// True for an HTTP/1.1 connection. Its requests are sequential, so all bytes received between requests belong to a
    /// request head.
    is_http1: bool,
    /// Stored here so that the slot moves with the stream when the connection is upgraded.
    _slot: ConnectionSlot,
}

impl ConnectionLimiter {
    /// Creates a limiter with `count_max` slots. While a client is sending a request head, it must either complete the
    /// head or send another [`PROGRESS_BYTES_MIN`] within each `stall_max` period.
    pub fn new(count_max: usize, stall_max: Duration) -> Self {
        let stall_max_s = u32::try_from(stall_max.as_secs()).unwrap_or(u32::MAX).max(1);
        Self {
            count_max,
            shared: Arc::new(PortState {
                now_s: 1.into(),
                stall_max_s,
            }),
            occupied: Mutex::default(),
            opened_at: Instant::now(),
            rejected: 0.into(),
            last_warning_s: 0.into(),
        }
    }

    /// Acquires a slot for a connection from `client`, evicting an idle connection if necessary. Returns `None` if no
    /// slot is available to this client and no connection can be evicted.
    pub fn acquire(self: &Arc<Self>, client: IpAddr) -> Option<ConnectionSlot> {
        let address = client_network(client);
        let mut occupied = self.lock();
        let address_connections = occupied.by_address.get(&address).map_or(0, Vec::len);
        // An address that has reached the per-address limit may only replace one of its own idle connections.
        let has_slot = if address_connections >= self.count_max - self.count_max / RESERVED_SLOTS_DIVISOR {
            occupied.evict_idle(Some(address))
        } else {
            occupied.count < self.count_max || occupied.evict_idle(None)
        };
        if !has_slot {
            self.rejected.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        let state = Arc::new(ConnectionState::new(Arc::clone(&self.shared)));
        occupied.count += 1;
        occupied.by_address.entry(address).or_default().push(Arc::clone(&state));
        Some(ConnectionSlot {
            owner: Some((Arc::clone(self), address)),
            state,
        })
    }

    /// Aborts stalled connections once per second, and never returns. This task also advances the clock that connection
    /// deadlines use, and logs a periodic warning if connections have been rejected.
    pub async fn sweep_stalled_connections(self: Arc<Self>) -> Infallible {
        let mut seconds = interval(Duration::from_secs(1));
        loop {
            seconds.tick().await;
            let now_s = u32::try_from(self.opened_at.elapsed().as_secs()).unwrap_or(u32::MAX - 1) + 1;
            self.shared.now_s.store(now_s, Ordering::Relaxed);
            self.lock()
                .by_address
                .values()
                .flatten()
                .filter(|state| state.is_overdue(now_s))
                .for_each(|state| state.abort());
            let is_due = now_s >= self.last_warning_s.load(Ordering::Relaxed) + WARNING_INTERVAL_S;
            if is_due && self.rejected.load(Ordering::Relaxed) > 0 {
                self.last_warning_s.store(now_s, Ordering::Relaxed);
                let rejected = self.rejected.swap(0, Ordering::Relaxed);
                warn!(
                    rejected,
                    slots = self.count_max,
                    "rejected new HTTP connections because the connection limit was reached and no idle connection \
                     could be closed"
                );
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, OccupiedSlots> {
        self.occupied.lock()
    }
}

impl OccupiedSlots {
    /// Evicts the longest-idle connection of `only_address`, and returns whether a connection was evicted. If
    /// `only_address` is `None`, tries all addresses, starting with the address that has the most connections.
    fn evict_idle(&mut self, only_address: Option<IpAddr>) -> bool {
        let mut candidates: Vec<(usize, IpAddr)> = match only_address {
            Some(address) => vec![(0, address)],
            None => self
                .by_address
                .iter()
                .map(|(address, connections)| (connections.len(), *address))
                .collect(),
        };
        candidates.sort_unstable_by(|a, b| b.cmp(a));
        candidates.into_iter().any(|(_, address)| {
            let connections = self.by_address.get(&address).map_or(&[][..], Vec::as_slice);
            let idle = connections.iter().filter(|state| state.is_idle());
            let oldest = idle
                .min_by_key(|state| state.idle_since_s.load(Ordering::Relaxed))
                .cloned();
            oldest.is_some_and(|state| state.try_evict() && self.remove(address, &state))
        })
    }

    /// Removes a connection and frees its slot. Returns false if the connection was already removed, e.g. by eviction.
    fn remove(&mut self, address: IpAddr, state: &Arc<ConnectionState>) -> bool {
        let Some(connections) = self.by_address.get_mut(&address) else {
            return false;
        };
        let Some(index) = connections.iter().position(|other| Arc::ptr_eq(other, state)) else {
            return false;
        };
        connections.swap_remove(index);
        if connections.is_empty() {
            self.by_address.remove(&address);
        }
        self.count -= 1;
        true
    }
}

impl ConnectionSlot {
    /// Returns the state of the connection in this slot.
    pub fn state(&self) -> Arc<ConnectionState> {
        Arc::clone(&self.state)
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        if let Some((limiter, address)) = &self.owner {
            limiter.lock().remove(*address, &self.state);
        }
    }
}

impl ConnectionState {
    fn new(shared: Arc<PortState>) -> Self {
        Self {
            requests: 0.into(),
            idle_since_s: shared.now_s.load(Ordering::Relaxed).into(),
            head_bytes: 0.into(),
            head_memory: Mutex::new(Reservation::new(Share::Headers)),
            head_deadline_s: 0.into(),
            write_deadline_s: 0.into(),
            is_aborted: false.into(),
            waker: AtomicWaker::new(),
            shared,
        }
    }

    /// Marks the connection as busy until the returned guard is dropped. Returns `None` if the connection has been
    /// evicted.
    pub fn begin_request(self: &Arc<Self>) -> Option<BusyGuard> {
        let busy = BusyGuard(Arc::clone(self));
        let is_evicted = self.requests.fetch_add(1, Ordering::AcqRel) & EVICTED_BIT != 0;
        self.head_deadline_s.store(0, Ordering::Relaxed);
        (!is_evicted).then_some(busy)
    }

    /// Checks whether the connection is between two requests.
    fn is_idle(&self) -> bool {
        let is_zero = |number: &AtomicU32| number.load(Ordering::Acquire) == 0;
        is_zero(&self.requests) && is_zero(&self.head_deadline_s) && is_zero(&self.write_deadline_s)
    }

    /// Marks the connection as evicted and wakes its task. Returns false if a request has started in the meantime.
    fn try_evict(&self) -> bool {
        let order = Ordering::AcqRel;
        let is_evicted = self
            .requests
            .compare_exchange(0, EVICTED_BIT, order, Ordering::Relaxed)
            .is_ok();
        if is_evicted {
            self.waker.wake();
        }
        is_evicted
    }

    fn is_overdue(&self, now_s: u32) -> bool {
        let is_past = |deadline_s: &AtomicU32| (1..now_s).contains(&deadline_s.load(Ordering::Relaxed));
        is_past(&self.head_deadline_s) || is_past(&self.write_deadline_s)
    }

    /// Aborts the connection, even in the middle of a request.
    fn abort(&self) {
        if !self.is_aborted.swap(true, Ordering::AcqRel) {
            debug!("aborting HTTP connection because the client has stalled");
            self.waker.wake();
        }
    }

    fn is_evicted_or_aborted(&self) -> bool {
        self.is_aborted.load(Ordering::Acquire) || self.requests.load(Ordering::Acquire) & EVICTED_BIT != 0
    }

    /// Records that `count` bytes were received. Returns false if the bytes belong to a request head that
    /// does not fit in memory.
    fn record_read(&self, count: usize) -> bool {
        if count == 0 || self.requests.load(Ordering::Relaxed) != 0 {
            return true;
        }
        let before = self.head_bytes.fetch_add(count, Ordering::Relaxed);
        let bytes = before + count;
        // Extend the deadline only once per `PROGRESS_BYTES_MIN`, so that a client cannot keep the connection open by
        // sending one byte at a time.
        if before == 0 || before / PROGRESS_BYTES_MIN < bytes / PROGRESS_BYTES_MIN {
            let deadline_s = self.shared.now_s.load(Ordering::Relaxed) + self.shared.stall_max_s;
            self.head_deadline_s.store(deadline_s, Ordering::Relaxed);
        }
        // Compare the size before this read with the threshold. The read that completes a head can also contain the
        // start of the body, and those body bytes must not make a small head count as large.
        before <= UNCOUNTED_HEAD_BYTES || self.lock_head_memory().try_resize(bytes).is_ok()
    }

    fn lock_head_memory(&self) -> MutexGuard<'_, Reservation> {
        self.head_memory.lock()
    }

    /// Starts the write deadline when a write blocks, and clears the deadline when a write completes.
    fn record_write(&self, has_completed: bool) {
        let deadline_s = self.write_deadline_s.load(Ordering::Relaxed);
        if has_completed && deadline_s != 0 {
            self.write_deadline_s.store(0, Ordering::Relaxed);
        } else if !has_completed && deadline_s == 0 {
            let deadline_s = self.shared.now_s.load(Ordering::Relaxed) + WRITE_TIMEOUT_S;
            self.write_deadline_s.store(deadline_s, Ordering::Relaxed);
        }
    }

    /// Releases the memory that was counted for the last request's head.
    fn release_head_memory(&self) {
        if self.head_bytes.swap(0, Ordering::Relaxed) > UNCOUNTED_HEAD_BYTES {
            self.lock_head_memory().resize(0);
        }
    }
}

/// Creates the state of a connection that is not managed by a [`ConnectionLimiter`].
impl Default for ConnectionState {
    fn default() -> Self {
        Self::new(Arc::default())
    }
}

impl Clone for BusyGuard {
    fn clone(&self) -> Self {
        self.0.requests.fetch_add(1, Ordering::AcqRel);
        Self(Arc::clone(&self.0))
    }
}

impl Drop for BusyGuard {
    fn drop(&mut self) {
        let state = &self.0;
        if state.requests.load(Ordering::Acquire) == 1 {
            state.release_head_memory();
            let now_s = state.shared.now_s.load(Ordering::Relaxed);
            state.idle_since_s.store(now_s, Ordering::Relaxed);
        }
        state.requests.fetch_sub(1, Ordering::AcqRel);
    }
}

impl<S> MonitoredStream<S> {
    /// Wraps an HTTP/1.1 stream.
    pub fn http1(stream: S, slot: ConnectionSlot) -> Self {
        Self {
            stream,
            state: slot.state(),
            is_http1: true,
            _slot: slot,
        }
    }

    /// Wraps an HTTP/2 connection. Its request heads are not tracked here, because hyper limits their size in HTTP/2.
    pub fn http2(stream: S, slot: ConnectionSlot) -> Self {
        Self {
            is_http1: false,
            ..Self::http1(stream, slot)
        }
    }

    /// Registers the connection's task to be woken when the connection is evicted or aborted.
    fn register_waker(&self, context: &Context<'_>) {
        self.state.waker.register(context.waker());
    }

    /// Records whether a write completed or blocked, and returns its result, `written`, unchanged.
    fn record_write(&self, context: &Context<'_>, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        self.state.record_write(written.is_ready());
        if written.is_pending() {
            self.register_waker(context);
        }
        written
    }

    fn check_not_aborted(&self) -> io::Result<()> {
        if self.state.is_aborted.load(Ordering::Acquire) {
            Err(io::ErrorKind::TimedOut.into())
        } else {
            Ok(())
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for MonitoredStream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();
        let read = if buffer.remaining() <= READ_BYTES_MAX {
            Pin::new(&mut this.stream).poll_read(context, buffer)
        } else {
            let mut part = ReadBuf::new(buffer.initialize_unfilled_to(READ_BYTES_MAX));
            let read = Pin::new(&mut this.stream).poll_read(context, &mut part);
            let count = part.filled().len();
            buffer.advance(count);
            read
        };
        if read.is_pending() {
            this.register_waker(context);
        }
        // If the connection was evicted or aborted, report end of file. hyper treats that as a client disconnect and
        // closes the connection, without interrupting work that has already started.
        if this.state.is_evicted_or_aborted() {
            buffer.set_filled(before);
            return Poll::Ready(Ok(()));
        }
        let count = buffer.filled().len() - before;
        if this.is_http1 && !this.state.record_read(count) {
            let rejection = raw_unavailable_response("too many large request headers in memory; try again later\n");
            // Send the rejection on a best-effort basis. It is small enough to fit in an empty socket buffer, and if
            // the write fails, the client just sees the connection close.
            let _ = Pin::new(&mut this.stream).poll_write(context, rejection.as_bytes());
            let _ = Pin::new(&mut this.stream).poll_flush(context);
            return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for MonitoredStream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.check_not_aborted()?;
        let written = Pin::new(&mut this.stream).poll_write(context, bytes);
        this.record_write(context, written)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.check_not_aborted()?;
        let written = Pin::new(&mut this.stream).poll_write_vectored(context, slices);
        this.record_write(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}

/// Builds a raw 503 response for a connection that is closed before its request has been read.
pub fn raw_unavailable_response(text: &str) -> String {
    format!(
        "HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: {}\r\n\
         X-Rqlite-Version: v{}\r\nX-Quorlite-Next: retry\r\nConnection: close\r\n\r\n{text}",
        text.len(),
        env!("CARGO_PKG_VERSION")
    )
}
