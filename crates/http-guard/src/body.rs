//! Receives request bodies, and times out a client that stalls.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body as _, Incoming};
use hyper::{StatusCode, Version};
use tokio::runtime::Handle;
use tokio::time::{Instant, timeout};

use crate::connection::{BusyGuard, InputGuard, PROGRESS_BYTES_MIN};

#[cfg(test)]
mod tests;

/// Maximum number of bytes to read and discard from a body that the endpoint did not consume. For a longer body, it is
/// cheaper to close the connection. Go's HTTP server, and therefore rqlite, uses the same limit.
const DRAIN_BYTES_MAX: usize = 256 * 1024;

/// Timeout for draining an unread body.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// An error while receiving a request body.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// The connection failed, or the body does not match its declared framing.
    #[error("could not read request body: {0}")]
    Broken(#[from] hyper::Error),
    /// The client reset its HTTP/2 stream before the end of the body.
    #[error("could not read request body: the stream was reset before the end of the body")]
    Reset,
    /// The client is sending too slowly or has stopped sending.
    #[error("could not read request body: received fewer than {PROGRESS_BYTES_MIN} bytes within {0:?}")]
    Stalled(Duration),
}

impl BodyError {
    /// Returns the status of the response.
    pub fn status(&self) -> StatusCode {
        match self {
            Self::Broken(_) | Self::Reset => StatusCode::BAD_REQUEST,
            Self::Stalled(_) => StatusCode::REQUEST_TIMEOUT,
        }
    }
}

/// A request body that is read incrementally. An endpoint may drop the body without reading it.
///
/// If a server responds and closes the connection while the client is still sending, the client sees a broken
/// connection instead of the response. The rest of a short body is therefore drained on drop, so that the connection
/// can serve the next request. If the unread part is long, the connection is closed.
///
/// There is no overall timeout as long as data keeps arriving. Uploading a gigabyte over a slow link succeeds, but a
/// stalled upload times out.
pub struct RequestBody {
    /// `None` after the end of the body or an error.
    incoming: Option<Incoming>,
    version: Version,
    stall_timer: StallTimer,
    busy: BusyGuard,
    /// Set by the first read.
    input: Option<InputGuard>,
}

/// Tracks how much time a client has left to send more data.
struct StallTimer {
    stall_max: Duration,
    /// Time spent waiting for the client. This field and `bytes` are reset whenever `bytes` reaches [`PROGRESS_BYTES_MIN`].
    waited: Duration,
    bytes: usize,
}

impl StallTimer {
    fn time_left(&self) -> Duration {
        self.stall_max.saturating_sub(self.waited)
    }

    fn record_progress(&mut self, bytes: usize, waited: Duration) {
        self.bytes += bytes;
        self.waited += waited;
        if self.bytes >= PROGRESS_BYTES_MIN {
            self.bytes = 0;
            self.waited = Duration::ZERO;
        }
    }
}

impl RequestBody {
    /// Wraps `incoming`, or returns `None` if the body is empty. The returned body keeps a clone of `busy`, which
    /// prevents the connection from being closed as idle while the body exists. Reading fails if the client stalls for
    /// longer than `stall_max`. The body is boxed to keep the request's future small.
    pub fn wrap(incoming: Incoming, version: Version, stall_max: Duration, busy: &BusyGuard) -> Option<Box<Self>> {
        let stall_timer = StallTimer {
            stall_max,
            waited: Duration::ZERO,
            bytes: 0,
        };
        (!incoming.is_end_stream()).then(|| {
            Box::new(Self {
                incoming: Some(incoming),
                version,
                stall_timer,
                busy: busy.clone(),
                input: None,
            })
        })
    }

    /// Returns the next bytes, or `None` at the end of the body or after an error.
    pub async fn next(&mut self) -> Result<Option<Bytes>, BodyError> {
        self.input.get_or_insert_with(|| self.busy.consume_input());
        while let Some(incoming) = self.incoming.as_mut().filter(|incoming| !incoming.is_end_stream()) {
            let began = Instant::now();
            let Ok(frame) = timeout(self.stall_timer.time_left(), incoming.frame()).await else {
                self.incoming = None;
                return Err(BodyError::Stalled(self.stall_timer.stall_max));
            };
            match frame {
                // Only data frames are returned. HTTP trailers are ignored.
                Some(Ok(frame)) => {
                    if let Ok(data) = frame.into_data() {
                        self.stall_timer.record_progress(data.len(), began.elapsed());
                        return Ok(Some(data));
                    }
                }
                Some(Err(error)) => {
                    self.incoming = None;
                    return Err(error.into());
                }
                // Some versions of hyper report RST_STREAM with the code NO_ERROR as the end of the body. Accepting
                // such a body would execute a prefix of the SQL, e.g. a DELETE without its WHERE clause.
                None if self.version == Version::HTTP_2 && !incoming.is_end_stream() => {
                    self.incoming = None;
                    return Err(BodyError::Reset);
                }
                None => self.incoming = None,
            }
        }
        Ok(None)
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        let unread = self.incoming.take().filter(|incoming| !incoming.is_end_stream());
        // If there is no runtime, the process is exiting and there is no need to drain.
        if let (Some(incoming), Ok(runtime)) = (unread, Handle::try_current()) {
            runtime.spawn(timeout(DRAIN_TIMEOUT, drain_body(incoming, self.busy.clone())));
        }
    }
}

async fn drain_body(mut incoming: Incoming, busy: BusyGuard) {
    let mut bytes = 0;
    while bytes <= DRAIN_BYTES_MAX
        && let Some(Ok(frame)) = incoming.frame().await
    {
        let count = frame.data_ref().map_or(0, Bytes::len);
        busy.record_discarded(count);
        bytes += count;
    }
}
