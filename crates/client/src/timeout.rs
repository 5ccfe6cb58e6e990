//! A timeout that derives from measured latency.
//!
//! No constant suits both a node on the same LAN, whose failure should be detected within seconds, and a node at the
//! other end of a satellite link, which needs that long to accept a TLS connection.

use std::time::Duration;

#[cfg(test)]
mod tests;

/// The timeout allows for this many times the recent latency, because a new TLS connection takes three round trips.
const LATENCY_FACTOR: u32 = 3;

/// A timeout that grows immediately after a slow response, and shrinks gradually after fast responses.
#[derive(Clone, Copy, Debug)]
pub struct AdaptiveTimeout {
    min: Duration,
    max: Duration,
    /// The highest recent latency. It decays by a quarter with each response.
    peak: Duration,
}

impl AdaptiveTimeout {
    /// Creates a timeout that starts at `min` and never exceeds `max`.
    pub const fn new(min: Duration, max: Duration) -> AdaptiveTimeout {
        let peak = Duration::ZERO;
        AdaptiveTimeout { min, max, peak }
    }

    /// Returns the timeout for the next request.
    pub fn current(&self) -> Duration {
        self.max.min(self.min + LATENCY_FACTOR * self.peak)
    }

    /// Records how long a response took. For a request that timed out, record how long it waited.
    pub fn record_latency(&mut self, latency: Duration) {
        self.peak = latency.min(self.max).max(self.peak / 4 * 3);
    }
}
