//! Limits the memory that HTTP/2 streams use.
//!
//! A stream uses about as much memory as an HTTP/1.1 connection, and one connection can carry many streams. The limit
//! on connections therefore covers only one stream per connection. All further streams share a node-wide limit.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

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
pub(crate) type StreamPermit = OwnedSemaphorePermit;

impl StreamLimiter {
    pub(crate) fn new(shared: SharedStreams) -> Self {
        let own = Arc::new(Semaphore::new(1));
        Self { own, shared }
    }

    /// Returns a permit for a stream, or `None` if there are too many streams.
    pub(crate) fn admit(&self) -> Option<StreamPermit> {
        let acquire = |slots: &Arc<Semaphore>| Arc::clone(slots).try_acquire_owned().ok();
        acquire(&self.own).or_else(|| acquire(&self.shared.0))
    }
}
