//! Models the latency and availability of a route: the one-way network path from one machine to another.

use std::time::Duration;

use crate::rng::SeededRng;

/// The bandwidth of a healthy route, 100 MB/s.
const BANDWIDTH_BYTES_PER_MS: usize = 100_000;

/// The one-way network path from one machine to another.
#[derive(Debug, Clone)]
pub struct Route {
    /// Minimum delay of a frame.
    pub latency: Duration,
    /// Maximum random delay that is added to `latency`.
    pub jitter: Duration,
    /// The factor by which the route is slower than normal. It multiplies the latency and divides the bandwidth.
    pub slowdown: u32,
    /// Whether the route is partitioned, in which case it delivers nothing.
    pub is_partitioned: bool,
    /// Whether the process at either end is paused. If so, frames wait, but streams do not time out.
    pub is_paused: bool,
}

impl Default for Route {
    fn default() -> Route {
        Route {
            latency: Duration::from_millis(1),
            jitter: Duration::from_millis(1),
            slowdown: 1,
            is_partitioned: false,
            is_paused: false,
        }
    }
}

impl Route {
    /// Creates a route with a random latency between 0.1 ms (same rack) and 3 ms (a nearby city).
    pub fn new(rng: &mut SeededRng) -> Route {
        let latency = Duration::from_micros(rng.between(100, 3000));
        let jitter = Duration::from_micros(rng.between(100, 4000));
        Route {
            latency,
            jitter,
            ..Route::default()
        }
    }

    /// Picks a random delay for a frame that is `bytes` bytes long, including an occasional retransmission after packet
    /// loss.
    pub fn pick_delay(&self, rng: &mut SeededRng, bytes: usize) -> Duration {
        let jitter = rng.below(u64::try_from(self.jitter.as_micros()).unwrap_or(u64::MAX));
        let retransmission = if rng.one_in(200) {
            rng.millis(20, 250)
        } else {
            Duration::ZERO
        };
        let transfer = Duration::from_millis((bytes / BANDWIDTH_BYTES_PER_MS) as u64);
        (self.latency + Duration::from_micros(jitter) + transfer) * self.slowdown + retransmission
    }
}
