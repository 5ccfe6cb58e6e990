//! Applies the limits of a [`ConnectionState`] to the connection's reads and writes.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::{Stream, TryStreamExt as _};
use hyper::server::conn::http1;
use hyper_util::rt::TokioTimer;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

use crate::connection::{ConnectionState, ReadPermit};
use crate::limiter::ConnectionSlot;

/// Maximum combined size of the request line and headers in HTTP/1.1. Larger requests receive status 431.
const HEAD_BYTES_MAX: usize = 1024 * 1024;

/// Returns the settings for serving HTTP/1.1 on a [`MonitoredStream`].
pub fn configure_http1() -> http1::Builder {
    let mut builder = http1::Builder::new();
    builder
        .timer(TokioTimer::new())
        .header_read_timeout(None)
        .title_case_headers(true)
        .max_buf_size(HEAD_BYTES_MAX);
    builder
}

/// Delays an error in the `chunks` of a response body, so that hyper first flushes what precedes it.
///
/// After an error, hyper discards its write buffer, which may still contain the response head. The client would then get
/// no response instead of a truncated one, and a gateway would conclude that the server has failed.
pub fn flush_before_error<T, E>(chunks: impl Stream<Item = Result<T, E>>) -> impl Stream<Item = Result<T, E>> {
    chunks.or_else(async |error| {
        // hyper flushes whenever the body is pending.
        tokio::task::yield_now().await;
        Err(error)
    })
}

/// A connection's stream, which records its read and write progress in [`ConnectionState`].
pub struct MonitoredStream<S> {
    stream: S,
    state: Arc<ConnectionState>,
    /// Set after a read with [`ReadPermit::OnceUpTo`]. hyper decodes HTTP/2 frames until a read is pending.
    must_yield: bool,
    /// Stored here so that the slot moves with the stream when the connection is upgraded.
    _slot: ConnectionSlot,
}

impl<S: Unpin> MonitoredStream<S> {
    /// Wraps the stream of the connection in `slot`.
    pub fn new(stream: S, slot: ConnectionSlot) -> Self {
        Self {
            stream,
            state: slot.state(),
            must_yield: false,
            _slot: slot,
        }
    }

    /// Calls `write`, and records whether it completed or blocked.
    fn monitor_write<T>(
        &mut self,
        context: &mut Context<'_>,
        write: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let written = write(Pin::new(&mut self.stream), context);
        self.state.record_write(&written);
        if written.is_pending() {
            self.state.register_waker(context);
            // The limiter no longer enforces the deadlines of a connection that it has closed.
            if !self.state.is_open() {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
        }
        written
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for MonitoredStream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if std::mem::take(&mut this.must_yield) {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        this.state.register_waker(context);
        let permit = this.state.permit_read();
        let bytes_max = match permit {
            ReadPermit::UpTo(bytes) | ReadPermit::OnceUpTo(bytes) => bytes,
            ReadPermit::Paused => return Poll::Pending,
            // Report end of file, which hyper treats as a client disconnect.
            ReadPermit::Closed => return Poll::Ready(Ok(())),
        };
        let before = buffer.filled().len();
        ready!(Pin::new(&mut (&mut this.stream).take(bytes_max as u64)).poll_read(context, buffer))?;
        this.must_yield = matches!(permit, ReadPermit::OnceUpTo(_));
        let Err(rejection) = this.state.record_read(buffer.filled().len() - before) else {
            return Poll::Ready(Ok(()));
        };
        if this.state.is_receiving_http1_head() {
            // If the write fails, the client just sees the connection close.
            let _ = Pin::new(&mut this.stream).poll_write(context, rejection.to_raw_response().as_bytes());
            let _ = Pin::new(&mut this.stream).poll_flush(context);
        }
        this.state.abort();
        buffer.set_filled(before);
        Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for MonitoredStream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut()
            .monitor_write(context, |stream, context| stream.poll_write(context, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.get_mut()
            .monitor_write(context, |stream, context| stream.poll_write_vectored(context, slices))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().monitor_write(context, S::poll_flush)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().monitor_write(context, S::poll_shutdown)
    }
}
