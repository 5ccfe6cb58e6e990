//! Limits the memory that HTTP/2 streams use.
//!
//! A stream uses about as much memory as an HTTP/1.1 connection, and one connection can carry many streams. The limit
//! on connections therefore covers only one stream per connection. All further streams share a node-wide limit.

use std::sync::Arc;

use hyper::Request;
use memory::{Reservation, Share};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use http_guard::connection::UNCOUNTED_HEAD_BYTES;

#[cfg(test)]
mod tests;

/// The node allows one additional stream for each this many bytes of its memory limit.
const MEMORY_BYTES_PER_STREAM: usize = 128 * 1024;

/// The streams that all connections of a listener share; cheap to clone.
#[derive(Clone)]
pub(crate) struct SharedStreams(Arc<Semaphore>);

impl SharedStreams {
    /// Creates the limit for a node with `memory_bytes` bytes of memory.
    pub(crate) fn new(memory_bytes: usize) -> Self {
        Self(Arc::new(Semaphore::new(memory_bytes / MEMORY_BYTES_PER_STREAM)))
    }
}

/// Admits the streams of one connection.
pub(crate) struct StreamLimiter {
    /// The connection's own stream, which other clients cannot take away.
    own: Arc<Semaphore>,
    shared: SharedStreams,
}

/// Counts a stream toward the limits until it is dropped.
pub(crate) struct StreamPermit {
    _slot: OwnedSemaphorePermit,
    _head_memory: Reservation,
}

impl StreamLimiter {
    pub(crate) fn new(shared: SharedStreams) -> Self {
        let own = Arc::new(Semaphore::new(1));
        Self { own, shared }
    }

    /// Returns a permit for the stream of `request`, or `None` if there are too many streams or large request heads.
    pub(crate) fn admit<B>(&self, request: &Request<B>) -> Option<StreamPermit> {
        let acquire = |slots: &Arc<Semaphore>| Arc::clone(slots).try_acquire_owned().ok();
        let target_bytes = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
        let headers = request.headers().iter();
        let header_bytes: usize = headers.map(|(name, value)| name.as_str().len() + value.len()).sum();
        let counted_bytes = (target_bytes + header_bytes).saturating_sub(UNCOUNTED_HEAD_BYTES);
        Some(StreamPermit {
            _slot: acquire(&self.own).or_else(|| acquire(&self.shared.0))?,
            _head_memory: Share::Headers.reserve(counted_bytes).ok()?,
        })
    }
}
