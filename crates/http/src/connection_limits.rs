//! Shares the places for connections among the clients' addresses, and ends connections that make no progress.
//!
//! ```text
//!  accept ──► Places::take ──┬─ a place is free ────────────────────────────────────► ConnectionPlace
//!                            ├─ an idle connection closes: the address's with the most ─► ConnectionPlace
//!                            └─ all of them have requests ──────────────────────────► refused
//!  each second ──► Places::sweep ──► ends heads that never end, and answers that nobody reads
//! ```
//!
//! Bodies have a time limit of their own: [`Body`](crate::request::Body).
//!
//! Invariant: a connection is closed for another one only between two requests. [`Busy`] exists as long as a request does.

use std::collections::HashMap;
use std::convert::Infallible;
use std::io::{self, IoSlice};
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use service::network;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, interval};
use tracing::{debug, warn};

use crate::request::PROGRESS_BYTES;
use crate::server::refusal;

#[cfg(test)]
mod tests;

/// The part of all places, an eighth, that no single address gets: otherwise its requests could keep all others out.
const RESERVED_PART: usize = 8;

/// Bytes of a request's head that are always allowed.
const HEAD_BYTES_FREE: usize = 16 * 1024;

/// Bytes beyond [`HEAD_BYTES_FREE`] that all heads together may have in memory. A request that needs more is refused.
const HEADS_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A client that reads nothing of an answer for so many seconds is cut off. Results that are streamed have a shorter limit.
const UNREAD_TIME_MAX_S: u32 = 600;

/// Minimum interval between two warnings about refused connections.
const WARNING_INTERVAL_S: u32 = 60;

/// The bit of [`Activity::requests`] that is set once the connection closes for another one.
const CLOSING: u32 = 1 << 31;

/// The places of a port.
pub struct Places {
    count_max: usize,
    shared: Arc<Shared>,
    taken: Mutex<Taken>,
    began: Instant,
    /// Connections refused since the last warning.
    refused: AtomicUsize,
    warned_s: AtomicU32,
}

#[derive(Default)]
struct Taken {
    count: usize,
    by_address: HashMap<IpAddr, Vec<Arc<Activity>>>,
}

/// Figures that all connections of a port share.
#[derive(Default)]
struct Shared {
    /// Seconds since the port was opened, from 1; advanced by [`Places::sweep`].
    now_s: AtomicU32,
    /// Seconds in which a client must send [`PROGRESS_BYTES`] of a head.
    stall_max_s: u32,
    /// Bytes of all heads beyond [`HEAD_BYTES_FREE`].
    heads_bytes: AtomicUsize,
}

/// The place of a connection; free again when dropped.
#[derive(Default)]
pub struct ConnectionPlace {
    /// The port's places and the client's address; `None` for a connection that has a port for itself.
    among: Option<(Arc<Places>, IpAddr)>,
    activity: Arc<Activity>,
}

/// The state of one connection. Its task writes it, [`Places`] reads it.
pub struct Activity {
    shared: Arc<Shared>,
    /// Number of [`Busy`], and [`CLOSING`].
    requests: AtomicU32,
    idle_since_s: AtomicU32,
    /// Bytes of the head that is being received.
    head_bytes: AtomicUsize,
    /// Bytes that this connection has in [`Shared::heads_bytes`].
    room_bytes: AtomicUsize,
    /// The second by which more of a head must have come; 0 between requests.
    head_due_s: AtomicU32,
    /// The second by which the client must have read something; 0 while it does.
    write_due_s: AtomicU32,
    is_cut: AtomicBool,
    waker: AtomicWaker,
}

/// Keeps a connection from being closed for another one: while a request is read, run or answered.
///
/// Code that takes a connection over, for a WebSocket for example, keeps one until that has ended.
pub struct Busy(Arc<Activity>);

/// A connection's stream, which notes in [`Activity`] what passes through.
pub struct Watched<S> {
    stream: S,
    activity: Arc<Activity>,
    /// The stream carries one request after the other, so that all bytes between two requests are a head's.
    is_http1: bool,
    /// Goes with the stream to whoever takes the connection over.
    _place: ConnectionPlace,
}

impl Places {
    /// Makes `count_max` places. A client must send [`PROGRESS_BYTES`] of a head within `stall_max`, or all of it.
    pub fn new(count_max: usize, stall_max: Duration) -> Self {
        let stall_max_s = u32::try_from(stall_max.as_secs()).unwrap_or(u32::MAX).max(1);
        Self {
            count_max,
            shared: Arc::new(Shared {
                now_s: 1.into(),
                stall_max_s,
                heads_bytes: 0.into(),
            }),
            taken: Mutex::default(),
            began: Instant::now(),
            refused: 0.into(),
            warned_s: 0.into(),
        }
    }

    /// Takes a place for a connection from `client`. If there is none, an idle connection is closed for it.
    pub fn take(self: &Arc<Self>, client: IpAddr) -> Option<ConnectionPlace> {
        let address = network(client);
        let mut taken = self.lock();
        let own = taken.by_address.get(&address).map_or(0, Vec::len);
        let is_free = if own >= self.count_max - self.count_max / RESERVED_PART {
            taken.close_idle(Some(address))
        } else {
            taken.count < self.count_max || taken.close_idle(None)
        };
        if !is_free {
            self.refused.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        let activity = Arc::new(Activity::new(Arc::clone(&self.shared)));
        taken.count += 1;
        taken.by_address.entry(address).or_default().push(Arc::clone(&activity));
        Some(ConnectionPlace {
            among: Some((Arc::clone(self), address)),
            activity,
        })
    }

    /// Ends connections that make no progress, each second.
    pub async fn sweep(self: Arc<Self>) -> Infallible {
        let mut seconds = interval(Duration::from_secs(1));
        loop {
            seconds.tick().await;
            let now_s = u32::try_from(self.began.elapsed().as_secs()).unwrap_or(u32::MAX - 1) + 1;
            self.shared.now_s.store(now_s, Ordering::Relaxed);
            self.lock()
                .by_address
                .values()
                .flatten()
                .filter(|activity| activity.is_overdue(now_s))
                .for_each(|activity| activity.cut());
            let is_due = now_s >= self.warned_s.load(Ordering::Relaxed) + WARNING_INTERVAL_S;
            if is_due && self.refused.load(Ordering::Relaxed) > 0 {
                self.warned_s.store(now_s, Ordering::Relaxed);
                let refused = self.refused.swap(0, Ordering::Relaxed);
                warn!(
                    refused,
                    places = self.count_max,
                    "HTTP connections refused: too many are in use"
                );
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Taken {
    /// Closes the connection that has been idle for longest, of the address that holds the most places and has an idle one; or of
    /// the address `only`.
    fn close_idle(&mut self, only: Option<IpAddr>) -> bool {
        let mut holders: Vec<(usize, IpAddr)> = match only {
            Some(address) => vec![(0, address)],
            None => self
                .by_address
                .iter()
                .map(|(address, held)| (held.len(), *address))
                .collect(),
        };
        holders.sort_unstable_by(|a, b| b.cmp(a));
        holders.into_iter().any(|(_, address)| {
            let held = self.by_address.get(&address).map_or(&[][..], Vec::as_slice);
            let idle = held.iter().filter(|activity| activity.is_idle());
            let oldest = idle
                .min_by_key(|activity| activity.idle_since_s.load(Ordering::Relaxed))
                .cloned();
            oldest.is_some_and(|activity| activity.close() && self.remove(address, &activity))
        })
    }

    /// Removes a connection; false if it was closed for another one before.
    fn remove(&mut self, address: IpAddr, activity: &Arc<Activity>) -> bool {
        let Some(held) = self.by_address.get_mut(&address) else {
            return false;
        };
        let Some(index) = held.iter().position(|other| Arc::ptr_eq(other, activity)) else {
            return false;
        };
        held.swap_remove(index);
        if held.is_empty() {
            self.by_address.remove(&address);
        }
        self.count -= 1;
        true
    }
}

impl ConnectionPlace {
    /// Returns the state of the connection that has this place.
    pub fn activity(&self) -> Arc<Activity> {
        Arc::clone(&self.activity)
    }
}

impl Drop for ConnectionPlace {
    fn drop(&mut self) {
        if let Some((places, address)) = &self.among {
            places.lock().remove(*address, &self.activity);
        }
    }
}

impl Activity {
    fn new(shared: Arc<Shared>) -> Self {
        Self {
            requests: 0.into(),
            idle_since_s: shared.now_s.load(Ordering::Relaxed).into(),
            head_bytes: 0.into(),
            room_bytes: 0.into(),
            head_due_s: 0.into(),
            write_due_s: 0.into(),
            is_cut: false.into(),
            waker: AtomicWaker::new(),
            shared,
        }
    }

    /// Marks the connection as busy; `None` if it is closing.
    pub fn begin(self: &Arc<Self>) -> Option<Busy> {
        let busy = Busy(Arc::clone(self));
        let is_closing = self.requests.fetch_add(1, Ordering::AcqRel) & CLOSING != 0;
        self.head_due_s.store(0, Ordering::Relaxed);
        (!is_closing).then_some(busy)
    }

    /// Checks whether the connection is between two requests.
    fn is_idle(&self) -> bool {
        let is_zero = |number: &AtomicU32| number.load(Ordering::Acquire) == 0;
        is_zero(&self.requests) && is_zero(&self.head_due_s) && is_zero(&self.write_due_s)
    }

    /// Closes the connection, unless a request has begun.
    fn close(&self) -> bool {
        let order = Ordering::AcqRel;
        let is_closed = self
            .requests
            .compare_exchange(0, CLOSING, order, Ordering::Relaxed)
            .is_ok();
        if is_closed {
            self.waker.wake();
        }
        is_closed
    }

    fn is_overdue(&self, now_s: u32) -> bool {
        let is_past = |due_s: &AtomicU32| (1..now_s).contains(&due_s.load(Ordering::Relaxed));
        is_past(&self.head_due_s) || is_past(&self.write_due_s)
    }

    /// Ends the connection, whatever it does.
    fn cut(&self) {
        if !self.is_cut.swap(true, Ordering::AcqRel) {
            debug!("connection cut: its client makes no progress");
            self.waker.wake();
        }
    }

    fn has_ended(&self) -> bool {
        self.is_cut.load(Ordering::Acquire) || self.requests.load(Ordering::Acquire) & CLOSING != 0
    }

    /// Notes `count` bytes that were received. Returns false if they are part of a head for which there is no memory.
    fn received(&self, count: usize) -> bool {
        if count == 0 || self.requests.load(Ordering::Relaxed) != 0 {
            return true;
        }
        let before = self.head_bytes.fetch_add(count, Ordering::Relaxed);
        let bytes = before + count;
        if before == 0 || before / PROGRESS_BYTES < bytes / PROGRESS_BYTES {
            let due_s = self.shared.now_s.load(Ordering::Relaxed) + self.shared.stall_max_s;
            self.head_due_s.store(due_s, Ordering::Relaxed);
        }
        let more = bytes.saturating_sub(before.max(HEAD_BYTES_FREE));
        if more == 0 {
            return true;
        }
        self.room_bytes.fetch_add(more, Ordering::Relaxed);
        self.shared.heads_bytes.fetch_add(more, Ordering::Relaxed) + more <= HEADS_BYTES_MAX
    }

    /// Notes whether the client takes what is written.
    fn wrote(&self, is_taken: bool) {
        let due_s = self.write_due_s.load(Ordering::Relaxed);
        if is_taken && due_s != 0 {
            self.write_due_s.store(0, Ordering::Relaxed);
        } else if !is_taken && due_s == 0 {
            let due_s = self.shared.now_s.load(Ordering::Relaxed) + UNREAD_TIME_MAX_S;
            self.write_due_s.store(due_s, Ordering::Relaxed);
        }
    }

    /// Forgets the head of the last request.
    fn forget_head(&self) {
        self.head_bytes.store(0, Ordering::Relaxed);
        if self.room_bytes.load(Ordering::Relaxed) > 0 {
            let room_bytes = self.room_bytes.swap(0, Ordering::Relaxed);
            self.shared.heads_bytes.fetch_sub(room_bytes, Ordering::Relaxed);
        }
    }
}

/// The state of a connection that has a port for itself.
impl Default for Activity {
    fn default() -> Self {
        Self::new(Arc::default())
    }
}

impl Drop for Activity {
    fn drop(&mut self) {
        self.forget_head();
    }
}

impl Clone for Busy {
    fn clone(&self) -> Self {
        self.0.requests.fetch_add(1, Ordering::AcqRel);
        Self(Arc::clone(&self.0))
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        let activity = &self.0;
        if activity.requests.load(Ordering::Acquire) == 1 {
            activity.forget_head();
            let now_s = activity.shared.now_s.load(Ordering::Relaxed);
            activity.idle_since_s.store(now_s, Ordering::Relaxed);
        }
        activity.requests.fetch_sub(1, Ordering::AcqRel);
    }
}

impl<S> Watched<S> {
    /// Watches a stream of HTTP/1.1.
    pub fn http1(stream: S, place: ConnectionPlace) -> Self {
        Self {
            stream,
            activity: place.activity(),
            is_http1: true,
            _place: place,
        }
    }

    /// Watches a stream of HTTP/2, which bounds heads by itself.
    pub fn http2(stream: S, place: ConnectionPlace) -> Self {
        Self {
            is_http1: false,
            ..Self::http1(stream, place)
        }
    }

    /// Has the connection's task polled again when the connection is to end.
    fn wait(&self, context: &Context<'_>) {
        self.activity.waker.register(context.waker());
    }

    /// Notes what came of writing.
    fn wrote(&self, context: &Context<'_>, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        self.activity.wrote(written.is_ready());
        if written.is_pending() {
            self.wait(context);
        }
        written
    }

    fn check_cut(&self) -> io::Result<()> {
        match self.activity.is_cut.load(Ordering::Acquire) {
            true => Err(io::ErrorKind::TimedOut.into()),
            false => Ok(()),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Watched<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();
        let read = Pin::new(&mut this.stream).poll_read(context, buffer);
        if read.is_pending() {
            this.wait(context);
        }
        // To hyper this is a client that has hung up: it closes, and interrupts nothing that it has begun.
        if this.activity.has_ended() {
            buffer.set_filled(before);
            return Poll::Ready(Ok(()));
        }
        let count = buffer.filled().len() - before;
        if this.is_http1 && !this.activity.received(count) {
            let refusal = refusal("too many long requests in memory; try again later\n");
            // There is room for it in an empty socket. A client that does not get it sees the connection close.
            let _ = Pin::new(&mut this.stream).poll_write(context, refusal.as_bytes());
            let _ = Pin::new(&mut this.stream).poll_flush(context);
            return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Watched<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.check_cut()?;
        let written = Pin::new(&mut this.stream).poll_write(context, bytes);
        this.wrote(context, written)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.check_cut()?;
        let written = Pin::new(&mut this.stream).poll_write_vectored(context, slices);
        this.wrote(context, written)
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
